"""Steps of streams with concurrency or time: `merge`, `traverse`, `batch` and `throttle`."""

from __future__ import annotations

from collections import deque
from functools import partial
from itertools import count, islice
from typing import TYPE_CHECKING, Any, Final, final

from typing_extensions import override

from effactor.programs._do import Do, program
from effactor.programs._environment import free_sleep
from effactor.programs._exits import Died, FailedWith, Succeeded
from effactor.programs._operation import InternalOperation
from effactor.programs._parallel import gather
from effactor.programs._program import Fail, Program
from effactor.programs._structure import a_program, slotted
from effactor.programs._typevars import A_co, E_co, F_co
from effactor.streams._stream import After, Applying, Running, Stream, one_by_one, unacknowledged

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterator

    from effactor.programs._exits import Exit
    from effactor.programs._parallel import Fiber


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
        self._taken: dict[Hashable, tuple[Callable[[], object], object]] = {}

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

    def event(self, key: Hashable, run: Running) -> object:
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
        runs: dict[Any, Running] = dict(enumerate(stream.begin() for stream in self.streams))
        idle = list(runs)  # those whose items have been taken
        last, stops = runs[0], False  # what has given the last items; whether an agent's app stops

        @program
        def pull() -> Do[Iterator[Any] | None, Any, Any]:
            nonlocal last, stops
            while idle:
                number = idle.pop(0)
                yield from forks.pull(number, runs[number])
            # Then streams without messages, such as `every`, need not go on.
            while any(runs[key].taken is not unacknowledged or not stops for key in forks.fibers):
                number, items = yield from forks.next()
                last = runs[number]
                if items is not None:
                    idle.append(number)
                    found: Iterator[Any] = items
                    return found
                stops = stops or last.event() is None
            return None

        def taken() -> Callable[[], object]:
            each = [forks.taken(number, run) for number, run in runs.items()]
            return lambda: [acknowledge() for acknowledge in each]

        def event() -> object:
            return last.event()

        every = runs.values()
        return Running(pull(), forks.close(*every), taken, event).of(*every)

    @override
    def describe(self) -> str:
        return " & ".join(f"({stream.describe()})" for stream in self.streams)


@final
@slotted
class Traverse(Applying[A_co, E_co, F_co]):
    """Run a program for each item."""

    concurrency: int
    ordered: bool

    @override
    def step(self) -> str:
        many = "" if self.concurrency == 1 else f", {self.concurrency} at once"
        step = super(Traverse, self).step()  # noqa: UP008 - `slotted` replaces the class
        return f"{step}{many}{'' if self.ordered else ', in any order'}"

    def made(self, item: Any) -> Program[Any, Any, Any]:
        """Return the program for an item."""
        return a_program("traverse", "the result of function", self.function(item))

    @override
    def begin(self) -> Running:
        run = self.source.begin()
        return _running_each(run, self.made) if self.concurrency == 1 else self._at_once(run)

    def _at_once(self, run: Running) -> Running:
        forks, results = Forks(), dict[int, Any]()
        items: Iterator[Any] = iter(())
        # The items whose results are still to be returned. Each has what acknowledges those before,
        # and its event.
        left: dict[int, tuple[Callable[[], object], object]] = {}
        started, event = 0, run.event()
        is_new = is_over = False  # whether nothing of `items` was taken, and whether no more come

        @program
        def pull() -> Do[Iterator[Any] | None, Any, Any]:
            nonlocal items, started, event, is_new, is_over
            while True:
                while len(left) < self.concurrency and _PULL not in forks.fibers:
                    before = run.taken()
                    for item in items:
                        is_new = False
                        left[started] = before, run.event()
                        yield from forks.start(started, self.made(item))
                        started += 1
                        break
                    else:
                        if is_over:
                            break
                        if is_new and not left:
                            is_new = False
                            return iter(())  # so that all is acknowledged before a longer wait
                        yield from forks.pull(_PULL, run)
                first = next(iter(left), None)
                if first in results:
                    _, event = left.pop(first)
                    return iter((results.pop(first),))
                if not forks.fibers:
                    return None
                key, value = yield from forks.next()
                if key == _PULL:
                    is_over = value is None
                    items, is_new = value or iter(()), True
                elif self.ordered:
                    results[key] = value
                else:
                    _, event = left.pop(key)
                    return iter((value,))

        def taken() -> Callable[[], object]:
            for before, _ in left.values():
                return before
            return forks.taken(_PULL, run)

        return Running(pull(), forks.close(run), taken, lambda: run.event() and event).of(run)


@final
@slotted
class Batches(After[A_co, E_co, F_co]):
    """Collect items into lists."""

    size: int
    within: float | None  # seconds

    @override
    def step(self) -> str:
        return f"batch {self.size}" + (f" within {self.within:g} s" if self.within else "")

    @override
    def begin(self) -> Running:
        forks, run = Forks(), self.source.begin()
        items: Iterator[Any] = iter(())

        @program
        def pull() -> Do[Iterator[Any] | None, Any, Any]:
            nonlocal items
            batch: list[Any] = []
            is_full = fill(batch)
            while not is_full:
                more = yield from (run.pull if self.within is None else soon(batch))
                if more is None:
                    break
                items = more
                is_full = fill(batch)
                if not batch:
                    return iter(())  # so that the last list is acknowledged before a longer wait
            yield from forks.stop(_TIME)
            return iter((batch,)) if batch else None

        def fill(batch: list[Any]) -> bool:
            if not batch:
                batch += islice(items, 1)
                if batch and getattr(run.event(), "is_suspect", False):  # of an agent's `Handling`
                    return True
            batch += islice(items, self.size - len(batch))
            return len(batch) == self.size

        @program
        def soon(batch: list[Any]) -> Do[Iterator[Any] | None, Any, Any]:
            """Pull, but only until the time limit of the batch."""
            if _PULL not in forks.fibers:
                yield from forks.pull(_PULL, run)
            if batch and _TIME not in forks.fibers:
                yield from forks.start(_TIME, free_sleep(self.within or 0))
            more: Iterator[Any] | None
            _, more = yield from forks.next()
            return more

        taken, event = partial(forks.taken, _PULL, run), partial(forks.event, _PULL, run)
        return Running(pull(), forks.close(run), taken, event).of(run)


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
        run, forks, passed = self.source.begin(), Forks(), count()

        @program
        def let_through(item: Any) -> Do[Any, Any, Any]:
            if len(forks.fibers) == self.number:
                yield from forks.next()  # the time of the first one is over
            yield from forks.start(next(passed), free_sleep(self.per))
            return item

        return _running_each(run, let_through)._replace(close=forks.close(run))


def _running_each(run: Running, function: Callable[[Any], Program[Any, Any, Any]]) -> Running:
    """Run a program for each item, one after another."""
    take = one_by_one(run)

    @program
    def pull() -> Do[Iterator[Any] | None, Any, Any]:
        found = yield from take
        if not found:
            return None if found is None else iter(())
        return iter(((yield from function(*found)),))

    return run._replace(pull=pull())
