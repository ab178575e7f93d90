"""Steps of streams with concurrency or time: `merge`, `traverse`, `batch` and `throttle`."""

from __future__ import annotations

from collections import deque
from functools import partial
from itertools import count, islice
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from typing_extensions import override

from effactor.programs._do import Do, program
from effactor.programs._exits import Died, FailedWith, Succeeded
from effactor.programs._operation import InternalOperation
from effactor.programs._parallel import gather
from effactor.programs._program import Fail, Program
from effactor.programs._structure import a_program, slotted
from effactor.programs._time_random_log import free_sleep
from effactor.programs._typevars import A_co, E_co, F_co
from effactor.streams._steps import After, Applying, one_by_one
from effactor.streams._stream import (
    Acknowledge,
    Chunk,
    Running,
    Stream,
    acknowledging_all,
    unacknowledged,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable

    from effactor.programs._exits import Exit
    from effactor.programs._fork_and_join import Fiber


class _ReadPosition(NamedTuple):
    """What `Running.taken` and `Running.event` returned at one moment."""

    acknowledge: Acknowledge
    event: object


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
        self._before_pull: dict[Hashable, _ReadPosition] = {}

    def start(self, key: Hashable, source: Program[Any, Any, Any]) -> Program[None, Any, Any]:
        """Start a program."""
        return StartFork(self, key, source, pulls=False)

    def pull(self, key: Hashable, run: Running) -> Program[None, Any, Any]:
        """Pull a source."""
        self._before_pull[key] = _ReadPosition(run.taken(), run.event())
        return StartFork(self, key, run.pull, pulls=True)

    def taken(self, key: Hashable, run: Running) -> Acknowledge:
        """Return `run.taken()`, without the items of a pull whose result is not yet read."""
        if key in self._before_pull:
            return self._before_pull[key].acknowledge
        return run.taken()

    def event(self, key: Hashable, run: Running) -> object:
        """Return `run.event()`, without the items of a pull whose result is not yet read."""
        if key in self._before_pull:
            return self._before_pull[key].event
        return run.event()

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
        yield from gather([fiber.interrupt() for fiber in fibers])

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


# Keys in `Forks`, beside the numbers of items and streams.
_PULL: Final = "pull"
_TIME: Final = "time"


@final
@slotted
class Merge(Stream[A_co, E_co, F_co]):
    """Return the items of several streams in order of arrival."""

    streams: tuple[Stream[Any, Any, Any], ...]

    @override
    def begin(self) -> Running:
        forks = Forks()
        runs: dict[Hashable, Running] = {
            number: stream.begin() for number, stream in enumerate(self.streams)
        }
        idle = list(runs)  # the numbers of the streams whose items have all been taken
        last = runs[0]  # the run that returned the last items
        is_app_stopping = False  # the app of the stream agent that reads this stream

        def must_wait() -> bool:
            if not is_app_stopping:
                return bool(forks.fibers)
            # Streams without messages to acknowledge, such as `every`, must not delay the stop.
            return any(runs[number].taken is not unacknowledged for number in forks.fibers)

        @program
        def pull() -> Do[Chunk | None, Any, Any]:
            nonlocal last, is_app_stopping
            while idle:
                number = idle.pop(0)
                yield from forks.pull(number, runs[number])
            while must_wait():
                items: Chunk | None
                number, items = yield from forks.next()
                last = runs[number]
                if items is not None:
                    idle.append(number)
                    return items
                if last.event() is None:
                    is_app_stopping = True
            return None

        def taken() -> Acknowledge:
            return acknowledging_all([forks.taken(number, run) for number, run in runs.items()])

        def event() -> object:
            return last.event()

        merged = Running(pull(), forks.close(*runs.values()), taken, event)
        return merged.simplified_for(*runs.values())

    @override
    def describe(self) -> str:
        return " & ".join(f"({stream.describe()})" for stream in self.streams)


@final
@slotted
class TraverseItems(Applying[A_co, E_co, F_co]):
    """Run a program for each item."""

    method = "traverse"

    concurrency: int
    ordered: bool

    @override
    def step(self) -> str:
        text = super(TraverseItems, self).step()  # noqa: UP008 - `slotted` replaces the class
        if self.concurrency != 1:
            text += f", {self.concurrency} at once"
        if not self.ordered:
            text += ", in any order"
        return text

    def program_for(self, item: object) -> Program[Any, Any, Any]:
        """Return the program for an item."""
        return a_program("traverse", "the result of function", self.function(item))

    @override
    def begin(self) -> Running:
        run = self.source.begin()
        if self.concurrency == 1:
            return _running_each(run, self.program_for)
        return _ConcurrentTraversal(self, run).running()


_NO_ITEM: Final = object()


@final
class _ConcurrentTraversal:
    """One run of a `traverse` with several programs at a time."""

    def __init__(self, step: TraverseItems[Any, Any, Any], source: Running) -> None:
        self._step = step
        self._source = source
        self._forks = Forks()
        self._items: Chunk = iter(())
        self._is_chunk_unused = False  # whether no item of the last pull has been taken
        self._has_source_ended = False
        self._numbers = count()
        # By number, the items whose results are not yet returned. Each has the function that
        # acknowledges the items before it, and its event.
        self._pending: dict[int, _ReadPosition] = {}
        self._results: dict[int, object] = {}  # those that wait for an earlier one
        self._last_event = source.event()

    def running(self) -> Running:
        close = self._forks.close(self._source)
        return Running(self.pull(), close, self._taken, self._event).simplified_for(self._source)

    @program
    def pull(self) -> Do[Chunk | None, Any, Any]:
        forks = self._forks
        while True:
            while len(self._pending) < self._step.concurrency and _PULL not in forks.fibers:
                acknowledge_earlier = self._source.taken()
                item = next(self._items, _NO_ITEM)
                if item is not _NO_ITEM:
                    self._is_chunk_unused = False
                    number = next(self._numbers)
                    self._pending[number] = _ReadPosition(acknowledge_earlier, self._source.event())
                    yield from forks.start(number, self._step.program_for(item))
                elif self._has_source_ended:
                    break
                elif self._is_chunk_unused and not self._pending:
                    # An empty result lets the consumer acknowledge before the next pull waits.
                    self._is_chunk_unused = False
                    return iter(())
                else:
                    yield from forks.pull(_PULL, self._source)

            oldest = next(iter(self._pending), None)
            if oldest in self._results:
                return self._finish(oldest, self._results.pop(oldest))
            if not forks.fibers:
                return None
            key, value = yield from forks.next()
            if key == _PULL:
                self._has_source_ended = value is None
                self._items = value or iter(())
                self._is_chunk_unused = True
            elif self._step.ordered:
                self._results[key] = value
            else:
                return self._finish(key, value)

    def _finish(self, number: int, result: object) -> Chunk:
        self._last_event = self._pending.pop(number).event
        return iter((result,))

    def _taken(self) -> Acknowledge:
        if self._pending:
            oldest = next(iter(self._pending.values()))
            return oldest.acknowledge
        return self._forks.taken(_PULL, self._source)

    def _event(self) -> object:
        source_event = self._source.event()
        if not source_event:  # there is no event, or the app is stopping
            return source_event
        return self._last_event


@final
@slotted
class Batches(After[A_co, E_co, F_co]):
    """Collect items into lists."""

    size: int
    within: float | None  # seconds

    @override
    def step(self) -> str:
        if self.within:
            return f"batch {self.size} within {self.within:g} s"
        return f"batch {self.size}"

    @override
    def begin(self) -> Running:
        forks = Forks()
        run = self.source.begin()
        items: Chunk = iter(())

        @program
        def pull() -> Do[Chunk | None, Any, Any]:
            nonlocal items
            batch: list[object] = []
            is_full = fill(batch)
            while not is_full:
                if self.within is None:
                    more = yield from run.pull
                else:
                    more = yield from pull_in_time(batch, self.within)
                if more is None:
                    break
                items = more
                is_full = fill(batch)
                if not batch:
                    # An empty result lets the consumer acknowledge before the next pull waits.
                    return iter(())
            yield from forks.stop(_TIME)
            return iter((batch,)) if batch else None

        def fill(batch: list[object]) -> bool:
            """Add the items that are there to the batch, and return whether it is complete."""
            if not batch:
                batch += islice(items, 1)
                # A stream agent's event (a `Handling`) is suspect if its handling has failed
                # before. It stays alone, so that another failure does not affect other events.
                if batch and getattr(run.event(), "is_suspect", False):
                    return True
            batch += islice(items, self.size - len(batch))
            return len(batch) == self.size

        @program
        def pull_in_time(batch: list[object], within: float) -> Do[Chunk | None, Any, Any]:
            """Pull; return None if the time limit of the batch comes first."""
            if _PULL not in forks.fibers:
                yield from forks.pull(_PULL, run)
            if batch and _TIME not in forks.fibers:
                yield from forks.start(_TIME, free_sleep(within))
            more: Chunk | None
            _, more = yield from forks.next()
            return more

        taken = partial(forks.taken, _PULL, run)
        event = partial(forks.event, _PULL, run)
        return Running(pull(), forks.close(run), taken, event).simplified_for(run)


@final
@slotted
class Throttle(After[A_co, E_co, F_co]):
    """Limit the number of items per time."""

    number: int
    per: float  # seconds

    @override
    def step(self) -> str:
        return f"throttle {self.number} per {self.per:g} s"

    @override
    def begin(self) -> Running:
        run = self.source.begin()
        forks = Forks()
        numbers = count()

        @program
        def let_through(item: object) -> Do[object, Any, Any]:
            # Each item starts a timer, so the running timers count the items of the last period.
            if len(forks.fibers) == self.number:
                yield from forks.next()
            yield from forks.start(next(numbers), free_sleep(self.per))
            return item

        return _running_each(run, let_through)._replace(close=forks.close(run))


def _running_each(run: Running, function: Callable[[object], Program[Any, Any, Any]]) -> Running:
    """Run a program for each item, one after another."""
    take = one_by_one(run)

    @program
    def pull() -> Do[Chunk | None, Any, Any]:
        next_item = yield from take
        if next_item is None:
            return None
        if not next_item:
            return iter(())
        result = yield from function(*next_item)
        return iter((result,))

    return run._replace(pull=pull())
