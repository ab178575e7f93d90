"""Which simulation runs, and in which thread.

A replaced function of the standard library gets only the arguments of its caller. So it finds the
part of the simulation that it needs, such as the clocks, in a `Current` beside that part's class.

Rejected: context variables. The replaced functions must be fast for code outside of simulations.
"""

from __future__ import annotations

import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final, Generic, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

T = TypeVar("T")

_NO_THREAD: Final = 0

# The identity of the thread in which the simulation runs. Lockstep threads hand it to each other.
_owner: Final[list[int]] = [_NO_THREAD]


class Current(Generic[T]):
    """One part of each simulation that has begun and not ended; simulations may be nested.

    Attributes:
        push: Learns of the part of a simulation that begins.
        pop: Learns that the innermost simulation has ended.
    """

    def __init__(self) -> None:
        self._parts: list[T] = []  # the innermost last
        # The list's own methods, because each of thousands of runs calls them for each part.
        self.push: Callable[[T], None] = self._parts.append
        self.pop: Callable[[], object] = self._parts.pop

    def get(self) -> T | None:
        """Return the part of the innermost simulation; None unless that runs in this thread."""
        if self._parts and _owner[0] == threading.get_ident():
            return self._parts[-1]
        return None

    def latest(self) -> T | None:
        """Return the part of the innermost simulation, in whatever thread that runs."""
        return self._parts[-1] if self._parts else None


def is_simulated() -> bool:
    """Tell whether a simulation runs in this thread."""
    return _owner[0] == threading.get_ident()


def is_suspended() -> bool:
    """Tell whether the simulation runs in no thread."""
    return _owner[0] == _NO_THREAD


def move_to(thread: int) -> int:
    """Let the simulation run in the thread of that identity; return where it ran before."""
    outer = _owner[0]
    _owner[0] = thread
    return outer


@contextmanager
def moved_to(thread: int | None) -> Generator[None]:
    """The same for a block; with None, the simulation runs in no thread."""
    outer = move_to(_NO_THREAD if thread is None else thread)
    try:
        yield
    finally:
        _owner[0] = outer
