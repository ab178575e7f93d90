"""`Forks`: the programs that a stream's step runs in the background, such as pulls and timers."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from typing_extensions import override

from effactor.programs._do import Do, program
from effactor.programs._errors import has_failed_cleanup
from effactor.programs._exits import Died, FailedWith, Succeeded
from effactor.programs._operation import InternalOperation
from effactor.programs._parallel import gather
from effactor.programs._program import Fail, Program
from effactor.programs._structure import slotted
from effactor.streams._running import Acknowledge, Chunk, Running

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable

    from effactor.programs._exits import Exit
    from effactor.programs._fork_and_join import Fiber


PULL: Final = "pull"
"""The key in `Forks` of the pull of a step's only source."""


class Forks:
    """The background programs of a stream, each with a key.

    Attributes:
        fibers: The running fibers, and ended fibers whose result is not yet read.
        ended: The key and the exit of each ended fiber, in the order in which they ended.
        wake: What the interpreter calls when the next fiber ends; or None.
    """

    def __init__(self) -> None:
        self.fibers: dict[Hashable, Fiber[Any, Any]] = {}
        self.ended: deque[tuple[Hashable, Exit[Any, Any]]] = deque()
        self.wake: Callable[[], None] | None = None
        # A pull in the background may already have taken items that the consumer has not seen. So
        # until its result is read, the progress from before the pull counts.
        self._before_pull: dict[Hashable, Acknowledge] = {}

    def start(self, key: Hashable, source: Program[Any, Any, Any]) -> Program[None, Any, Any]:
        """Start a program."""
        return StartFork(self, key, source, pulls=False)

    def pull(self, key: Hashable, run: Running) -> Program[None, Any, Any]:
        """Pull a source."""
        self._before_pull[key] = run.taken()
        return StartFork(self, key, run.pull, pulls=True)

    def taken(self, key: Hashable, run: Running) -> Acknowledge:
        """Return `run.taken()`, without the items of a pull whose result is not yet read."""
        if key in self._before_pull:
            return self._before_pull[key]
        return run.taken()

    def has_ended(self, key: Hashable) -> bool:
        """Tell whether a program has ended, and its result is not yet read."""
        return any(key == each for each, _ in self.ended)

    @program
    def next(self) -> Do[tuple[Any, Any], Any, Any]:
        """Wait for the next end, and return its key and result, or fail as that program did."""
        while not self.ended:
            yield from AwaitFork(self)
        key, end = self.ended.popleft()
        del self.fibers[key]
        self._before_pull.pop(key, None)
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
        self.ended = deque((key, end) for key, end in self.ended if key in self.fibers)
        ends = yield from gather([fiber.interrupt() for fiber in fibers])
        # Their results and errors are no longer needed. But nothing may hide a failed cleanup.
        for end in ends:
            if isinstance(end, Died) and has_failed_cleanup(end.defect):
                raise end.defect

    @program
    def close(self, *runs: Running) -> Do[None, Any, Any]:
        """Interrupt all programs, then close all sources."""
        closing: Program[Any, Any, Any] = self.stop(*self.fibers)
        for run in runs:
            closing = closing.ensure(run.close)
        yield from closing


@final
@slotted
class StartFork(InternalOperation[None]):
    """Start a background program. One that *pulls* has no scope, so what it opens stays open."""

    forks: Forks
    key: Hashable
    source: Program[Any, Any, Any]
    pulls: bool

    @override
    def describe(self) -> str:
        return "run a part of a stream"


@final
@slotted
class AwaitFork(InternalOperation[None]):
    """Wait until one of the background programs of a stream has ended."""

    forks: Forks

    @override
    def describe(self) -> str:
        return "wait for a part of a stream"


class ReadItem(NamedTuple):
    """An item of a source.

    Attributes:
        acknowledge_earlier: Acknowledges the items before it.
    """

    item: object
    acknowledge_earlier: Acknowledge


@final
class ItemReader:
    """Reads a source item by item, and pulls it in the background.

    Attributes:
        has_ended: Whether the source has no more items.
    """

    def __init__(self, forks: Forks, key: Hashable, source: Running) -> None:
        self.has_ended = False
        self._forks = forks
        self._key = key
        self._source = source
        self._items: Chunk = iter(())
        # From a pull until its first item is taken, the position before it: see `Running.taken`.
        self._before_pull: Acknowledge | None = None
        self._was_chunk_empty = False

    @property
    def is_pulling(self) -> bool:
        """Whether a pull runs, or its result is not yet read."""
        return self._key in self._forks.fibers

    @property
    def needs_pull(self) -> bool:
        """Whether a pull is due, after `take` has returned None."""
        return not (self.has_ended or self.is_pulling)

    def pull(self) -> Program[None, Any, Any]:
        """Start a pull. Give its result to `receive`."""
        self._before_pull = self._source.taken()
        return self._forks.pull(self._key, self._source)

    def receive(self, items: Chunk | None) -> None:
        """Take over the result of a pull."""
        self.has_ended = items is None
        self._items = items or iter(())
        self._was_chunk_empty = True

    def take(self) -> ReadItem | None:
        """Take the next item. Return None if that needs a pull first."""
        if self.is_pulling:
            return None
        acknowledge_earlier = self.taken()
        self._before_pull = None
        for item in self._items:
            self._was_chunk_empty = False
            return ReadItem(item, acknowledge_earlier)
        return None

    def skips_chunk(self) -> bool:
        """Tell, once, that the latest pull has brought no item.

        Then a step returns an empty chunk, so that its consumer can acknowledge what was filtered
        out before the next pull waits.
        """
        was_empty = self._was_chunk_empty
        self._was_chunk_empty = False
        return was_empty

    def taken(self) -> Acknowledge:
        """Return the function that acknowledges what `take` has returned so far."""
        return self._before_pull or self._source.taken()
