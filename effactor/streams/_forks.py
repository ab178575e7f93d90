"""`Forks`: the background programs of a stream, such as pulls of its sources and timers."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, final

from typing_extensions import override

from effactor.programs._do import Do, program
from effactor.programs._exits import Died, FailedWith, Succeeded
from effactor.programs._operation import InternalOperation
from effactor.programs._parallel import gather
from effactor.programs._program import Fail, Program

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable

    from effactor.programs._exits import Exit
    from effactor.programs._fork import Fiber
    from effactor.streams._stream import Running


class Forks:
    """The background programs of a stream, each with a key.

    Attributes:
        fibers: The running fibers, and ended fibers whose result is not yet read.
        ended: Keys and ends, in the order in which they have come.
        wake: What the interpreter calls at the next end; or None.
    """

    def __init__(self) -> None:
        self.fibers: dict[Hashable, Fiber[Any, Any]] = {}
        self.ended: deque[tuple[Hashable, Exit[Any, Any]]] = deque()
        self.wake: Callable[[], None] | None = None
        # What `Running.taken` and `Running.event` have returned when each pull began.
        self._taken: dict[Hashable, tuple[Callable[[], object], int | None]] = {}

    def start(self, key: Hashable, source: Program[Any, Any, Any]) -> Program[None, Any, Any]:
        """Start a program."""
        return StartFork(self, key, source, pulls=False)

    def pull(self, key: Hashable, run: Running) -> Program[None, Any, Any]:
        """Pull a source."""
        self._taken[key] = run.taken(), run.event()
        return StartFork(self, key, run.pull, pulls=True)

    def taken(self, key: Hashable, run: Running) -> Callable[[], object]:
        """Do the same as `run.taken`, for what has been taken of that pull's result."""
        return self._taken[key][0] if key in self._taken else run.taken()

    def event(self, key: Hashable, run: Running) -> int | None:
        """Do the same as `run.event`, for what has been taken of that pull's result."""
        return self._taken[key][1] if key in self._taken else run.event()

    @program
    def next(self) -> Do[tuple[Any, Any], Any, Any]:
        """Wait for the next end, and return its key and result, or fail as that program did."""
        while not self.ended:
            yield from AwaitFork(self)
        key, end = self.ended.popleft()
        del self.fibers[key]
        self._taken.pop(key, None)
        match end:
            case Succeeded(value):
                return key, value
            case FailedWith(error):
                return (yield from Fail(error))
            case Died(defect):
                raise defect
            case _:
                raise AssertionError(end)  # `stop` forgets those that it interrupts

    @program
    def stop(self, *keys: Hashable) -> Do[None, Any, Any]:
        """Interrupt the running programs at once, and wait for their end."""
        fibers = [self.fibers.pop(key) for key in keys if key in self.fibers]
        self.ended = deque(end for end in self.ended if end[0] in self.fibers)
        yield from gather([fiber.interrupt() for fiber in fibers])

    @program
    def close(self, *runs: Running) -> Do[None, Any, Any]:
        """Interrupt all programs, then close all sources."""
        closing: Program[Any, Any, Any] = self.stop(*self.fibers)
        for run in runs:
            closing = closing.ensure(run.close)
        yield from closing


@final
class StartFork(InternalOperation[None]):
    """Start a background program of a stream."""

    __slots__ = ("forks", "key", "pulls", "source")

    def __init__(
        self, forks: Forks, key: Hashable, source: Program[Any, Any, Any], *, pulls: bool
    ) -> None:
        """Store the fields. With *pulls* there is no own scope, so opened resources stay open."""
        self.forks: Forks = forks
        self.key: Hashable = key
        self.source: Program[Any, Any, Any] = source
        self.pulls: bool = pulls

    @override
    def describe(self) -> str:
        return "run a part of a stream"


@final
class AwaitFork(InternalOperation[None]):
    """Wait until one of the background programs of a stream has ended."""

    __slots__ = ("forks",)

    def __init__(self, forks: Forks) -> None:
        self.forks: Forks = forks

    @override
    def describe(self) -> str:
        return "wait for a part of a stream"
