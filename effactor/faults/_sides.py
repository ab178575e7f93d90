"""The groups of a network partition, as text."""

from __future__ import annotations

from typing import Any, Final

from effactor._quoting import quoted
from effactor.actors._ref import ActorRef
from effactor.faults._fault import path_of

ONE_WAY: Final = ">"
BOTH_WAYS: Final = "|"


def sides_of(where: str, sides: tuple[Any, ...], *, one_way: bool) -> str:
    """Write down who cannot reach whom."""
    groups: list[str] = []
    for side in sides:
        if isinstance(side, str) and side != "*":
            raise TypeError(
                f"{where}: each side is a list of actors, as in [{quoted(side)}], got "
                f"{quoted(side)}"
            )
        if isinstance(side, ActorRef):
            raise TypeError(f"{where}: each side is a list of actors, as in [ref], got one actor")
        paths = ["*" if actor == "*" else path_of(where, actor) for actor in side]
        if not paths:
            raise ValueError(f"{where}: a side must not be empty")
        groups.append(" ".join(paths))
    if len(groups) < 2:  # noqa: PLR2004
        raise ValueError(
            f"{where}: expected two or more sides, as in (['/a'], ['/b']), got {len(groups)}"
        )
    named = [path for group in groups for path in group.split(" ")]
    twice = next((path for path in named if named.count(path) > 1), None)
    if twice is not None:
        raise ValueError(f"{where}: {twice} cannot be on two sides")
    return f" {ONE_WAY if one_way else BOTH_WAYS} ".join(groups)
