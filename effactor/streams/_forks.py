"""`Forks`: the programs that a stream's step runs in the background, such as pulls and timers."""

from collections import deque
from collections.abc import Callable, Hashable
from typing import Any, Final, NamedTuple, final, override

from effactor.programs._do import Do, program
from effactor.programs._errors import FiberInterrupted, has_failed_cleanup
from effactor.programs._exits import Died, Exit, FailedWith, Succeeded
from effactor.programs._fork_and_join import Fiber
from effactor.programs._operation import InternalOperation
from effactor.programs._parallel import gather
from effactor.programs._program import Fail, Program
from effactor.programs._structure import slotted
from effactor.streams._running import Acknowledge, Chunk, Running

PULL: Final = "pull"
"""The key under which a step with a single source registers its background pull in `Forks`."""


class Forks:
    """The programs that one stream step runs in the background, each under a key.

    Attributes:
        fibers: The fibers that are running, or whose result `next` has not returned yet.
        ended: The key and outcome of each finished fiber, in order of completion.
        wake: A callback that the interpreter calls when the next fiber finishes, or None.
        step_keys: What a durable run needs to give keys to the steps of these programs, or None.
    """

    def __init__(self) -> None:
        self.fibers: dict[Hashable, Fiber[Any, Any]] = {}
        self.ended: deque[tuple[Hashable, Exit[Any, Any]]] = deque()
        self.wake: Callable[[], None] | None = None
        self.step_keys: Any = None
        # A background pull may already have read items that the consumer has not seen, and these
        # must not be acknowledged. So for each pending pull, we keep a function that acknowledges
        # only the earlier items.
        self._before_pull: dict[Hashable, Acknowledge] = {}

    def start(self, key: Hashable, source: Program[Any, Any, Any]) -> Program[None, Any, Any]:
        """Run the program *source* in the background under *key*."""
        return StartFork(self, key, source, pulls=False)

    def pull(self, key: Hashable, run: Running) -> Program[None, Any, Any]:
        """Start fetching the next items of *run* in the background under *key*."""
        self._before_pull[key] = run.taken()
        return StartFork(self, key, run.pull, pulls=True)

    def taken(self, key: Hashable, run: Running) -> Acknowledge:
        """Return a function that acknowledges the items read from *run* so far.

        If a background pull is pending under *key*, its items are excluded, because nobody has
        handled them yet.
        """
        if key in self._before_pull:
            return self._before_pull[key]
        return run.taken()

    def has_ended(self, key: Hashable) -> bool:
        """Return whether the program *key* has finished, but `next` has not returned it yet."""
        return any(key == each for each, _ in self.ended)

    @program
    def next(self) -> Do[tuple[Any, Any], Any, Any]:
        """Wait for any background program to finish, and return its key and result.

        If that program failed, its error is propagated.
        """
        while not self.ended:
            yield from AwaitFork(self)
        key, end = self.ended.popleft()
        fiber = self.fibers.pop(key)
        self._before_pull.pop(key, None)
        match end:
            case Succeeded(value):
                return key, value
            case FailedWith(error):
                return (yield from Fail(error))
            case Died(defect):
                raise defect
            case _:
                # `stop` removes the fibers that it interrupts. So this fiber has met a refusal,
                # which has interrupted the run, and the stream is in an uninterruptible section.
                raise FiberInterrupted(fiber.name)

    @program
    def stop(self, *keys: Hashable) -> Do[None, Any, Any]:
        """Interrupt the programs with the given *keys* concurrently, and wait until they end."""
        fibers = [self.fibers.pop(key) for key in keys if key in self.fibers]
        self.ended = deque((key, end) for key, end in self.ended if key in self.fibers)
        ends = yield from gather([fiber.interrupt() for fiber in fibers])
        # Ignore the results and errors of the interrupted programs, but never hide an error from
        # cleanup code.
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
    """The operation that starts a stream's background program.

    `pulls` means that the program fetches items from a stream. Such a program gets no resource
    scope of its own, so that the stream's sources stay open after the program ends.
    """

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
    """An item that was read from a source.

    Attributes:
        acknowledge_earlier: A function that acknowledges all items before this item.
    """

    item: object
    acknowledge_earlier: Acknowledge


@final
class ItemReader:
    """Reads a source one item at a time, and fetches further items in the background.

    Attributes:
        has_ended: Whether the source has no more items.
    """

    def __init__(self, forks: Forks, key: Hashable, source: Running) -> None:
        self.has_ended = False
        self._forks = forks
        self._key = key
        self._source = source
        self._items: Chunk = iter(())
        # A function that acknowledges only the items from before the latest pull. We use it until
        # `take` returns that pull's first item. The source may already count that item as consumed,
        # and would acknowledge it too early.
        self._before_pull: Acknowledge | None = None
        self._was_chunk_empty = False

    @property
    def is_pulling(self) -> bool:
        """Whether a background pull is running, or has a result that was not collected yet."""
        return self._key in self._forks.fibers

    @property
    def needs_pull(self) -> bool:
        """Whether the caller should call `pull`. Meaningful only after `take` returned None."""
        return not (self.has_ended or self.is_pulling)

    def pull(self) -> Program[None, Any, Any]:
        """Start fetching more items in the background. Pass the result to `receive`."""
        self._before_pull = self._source.taken()
        return self._forks.pull(self._key, self._source)

    def receive(self, items: Chunk | None) -> None:
        """Store the items that a pull has returned. None means that the source has ended."""
        self.has_ended = items is None
        self._items = items or iter(())
        self._was_chunk_empty = True

    def take(self) -> ReadItem | None:
        """Return the next buffered item, or None if no item is available yet."""
        if self.is_pulling:
            return None
        acknowledge_earlier = self.taken()
        self._before_pull = None
        for item in self._items:
            self._was_chunk_empty = False
            return ReadItem(item, acknowledge_earlier)
        return None

    def consume_empty_pull(self) -> bool:
        """Return whether the latest pull produced no items. This is reported only once per pull.

        A filter may have dropped all the items. The caller should then emit an empty chunk instead
        of waiting for more, so that its consumer can acknowledge the dropped messages.
        """
        was_empty = self._was_chunk_empty
        self._was_chunk_empty = False
        return was_empty

    def taken(self) -> Acknowledge:
        """Return a function that acknowledges all items that `take` has returned so far."""
        return self._before_pull or self._source.taken()
