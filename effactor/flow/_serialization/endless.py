"""Reject documents that contain themselves, or expand without a limit.

Aliases of aliases double with each line of YAML: the "billion laughs" attack.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

MOST_REPEATED: Final = 100_000
"""How much may be repeated. Without a bound, forty lines can be more than any machine can read."""


class Endless(NamedTuple):
    """A part that no reader comes to the end of.

    Attributes:
        part: The part.
        is_in_itself: Whether it contains itself; else it repeats too much.
    """

    part: Any
    is_in_itself: bool


def endless(
    whole: Any, inside: Callable[[Any], Iterable[Any]], size: Callable[[Any], int]
) -> Endless | None:
    """Look for a part that no reader comes to the end of.

    Returns:
        The first that was found; None if there is none.
    """
    sizes: dict[int, int] = {}  # of the parts as they would be if each object stood in one place
    written = 0
    around: set[int] = set()
    work = [(whole, False)]
    while work:
        part, ready = work.pop()
        if ready:
            around.discard(id(part))
            own = size(part)
            written += own
            sizes[id(part)] = own + sum(sizes[id(each)] for each in inside(part))
            if sizes[id(part)] > written + MOST_REPEATED:
                return Endless(part, is_in_itself=False)
        elif id(part) in around:
            return Endless(part, is_in_itself=True)
        elif id(part) not in sizes:
            around.add(id(part))
            work.append((part, True))
            work += [(each, False) for each in inside(part)]
    return None
