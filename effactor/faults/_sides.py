"""The groups of a network partition, as text."""

from __future__ import annotations

from typing import Any, Final

from effactor._quoting import quoted
from effactor.actors._ref import ActorRef
from effactor.faults._fault import path_of

ONE_WAY: Final = ">"
BOTH_WAYS: Final = "|"


def sides_of(where: str, sides: tuple[Any, ...], *, one_way: bool) -> str:
    """Write down who cannot reach whom.

    Args:
        where: The function that received it, for the error.
        sides: Groups of actors.
        one_way: Whether later groups reach earlier ones all the same.

    Returns:
        The sides, such as `/a | /b /c`.

    Raises:
        TypeError: If a side is not a group of actors.
        ValueError: If there are fewer than two sides, or one is empty.
    """
    groups: list[str] = []
    for side in sides:
        if isinstance(side, str) and side != "*":
            msg = (
                f"{where}: each side is a list of actors, as in [{quoted(side)}], got "
                f"{quoted(side)}"
            )
            raise TypeError(msg)
        if isinstance(side, ActorRef):
            msg = f"{where}: each side is a list of actors, as in [ref], got one actor"
            raise TypeError(msg)
        paths = ["*" if actor == "*" else path_of(where, actor) for actor in side]
        if not paths:
            msg = f"{where}: a side must not be empty"
            raise ValueError(msg)
        groups.append(" ".join(paths))
    if len(groups) < 2:  # noqa: PLR2004
        msg = f"{where}: expected two or more sides, as in (['/a'], ['/b']), got {len(groups)}"
        raise ValueError(msg)
    named = [path for group in groups for path in group.split(" ")]
    twice = next((path for path in named if named.count(path) > 1), None)
    if twice is not None:
        msg = f"{where}: {twice} cannot be on two sides"
        raise ValueError(msg)
    return f" {ONE_WAY if one_way else BOTH_WAYS} ".join(groups)
