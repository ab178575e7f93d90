"""Which simulation runs, and in which thread.

A patched standard library function gets no reference to the simulation. So it looks up the
component that it needs, such as the clocks, in a global `Current` that is defined next to the
component's class.

Rejected: context variables. The replaced functions must be fast for code outside of simulations.
"""

import threading
from collections.abc import Callable, Generator
from typing import Final

from effactor._internal.context_managers import contextmanager

_NO_THREAD: Final = 0

# The id of the thread that is running simulated code. It changes at each simulated thread switch.
_owner: Final[list[int]] = [_NO_THREAD]


class Current[T]:
    """Global access to one component of the running simulation, such as its clocks.

    This is a stack, because simulations can be nested.

    Attributes:
        push: Registers the component when a simulation starts.
        pop: Removes the component when the innermost simulation ends.
    """

    def __init__(self) -> None:
        self._parts: list[T] = []  # one entry per nested simulation, innermost last
        # Bind the list's methods directly for speed, because each of thousands of runs calls them.
        self.push: Callable[[T], None] = self._parts.append
        self.pop: Callable[[], object] = self._parts.pop

    def get(self) -> T | None:
        """Return the component of the simulation that is running in this thread, or None."""
        if self._parts and _owner[0] == threading.get_ident():
            return self._parts[-1]
        return None

    def require(self) -> T:
        """Like `get`, for code that only runs inside a simulation."""
        part = self.get()
        assert part is not None
        return part

    def latest(self) -> T | None:
        """Return the innermost simulation's component, even if called from another thread."""
        return self._parts[-1] if self._parts else None


def is_simulated() -> bool:
    """Return whether a simulation is running in this thread."""
    return _owner[0] == threading.get_ident()


def is_suspended() -> bool:
    """Return whether no thread is running simulated code at the moment."""
    return _owner[0] == _NO_THREAD


def move_to(thread: int) -> int:
    """Make *thread* the thread that runs simulated code, and return the previous thread's id."""
    outer = _owner[0]
    _owner[0] = thread
    return outer


@contextmanager
def moved_to(thread: int | None) -> Generator[None]:
    """Make *thread* the thread that runs simulated code, for the duration of the block.

    With None, the simulation is suspended, so the block uses real clocks and sockets.
    """
    outer = move_to(_NO_THREAD if thread is None else thread)
    try:
        yield
    finally:
        _owner[0] = outer
