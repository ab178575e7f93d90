"""`FiberWatcher`: tells the warnings of the simulator and the dry run where a fiber is.

A running fiber keeps its frames in a local variable, for speed. If there is a watcher, the fiber
also passes them to that watcher. Production has none.
"""

from contextvars import ContextVar
from typing import TYPE_CHECKING, Final, final

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.fibers.frames import Frame

current_watcher: Final[ContextVar[FiberWatcher | None]] = ContextVar(
    "effactor_watcher", default=None
)
"""Set by `with FiberWatcher()`. `Fiber.start` and `running_fibers` read it."""

open_watchers: Final[list[FiberWatcher]] = []
"""The watchers of all threads. While there are none, fibers save the call of `current_watcher`."""


@final
class FiberWatcher:
    """Watches the fibers that run in its `with` block.

    Attributes:
        running: The fibers that are in `Fiber.start`, innermost last. Each has its frames, from the
            frame that has most recently received a result.
    """

    def __init__(self) -> None:
        self.running: Final[dict[Fiber, Frame]] = {}

    def __enter__(self) -> None:
        self._token = current_watcher.set(self)
        open_watchers.append(self)

    def __exit__(self, *_error: object) -> None:
        open_watchers.remove(self)
        current_watcher.reset(self._token)


def running_fibers() -> dict[Fiber, Frame]:
    """Return `running` of the current watcher. Without a watcher, it is empty."""
    watcher = current_watcher.get()
    return {} if watcher is None else watcher.running
