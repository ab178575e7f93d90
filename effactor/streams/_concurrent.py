"""Steps of streams with concurrency or time: `merge`, `traverse`, `batch` and `throttle`."""

from __future__ import annotations

from functools import partial
from itertools import count, islice
from typing import TYPE_CHECKING, Any, Final, Never, final

from typing_extensions import TypeVar, override

from effactor.programs._do import Do, program
from effactor.programs._environment import free_sleep
from effactor.programs._structure import a_program
from effactor.streams._forks import Forks
from effactor.streams._steps import After, Applying, one_by_one
from effactor.streams._stream import Running, Stream, unacknowledged

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from effactor.programs._program import Program

A_co = TypeVar("A_co", covariant=True)
E_co = TypeVar("E_co", covariant=True, default=Never)
F_co = TypeVar("F_co", covariant=True, default=Never)

_PULL: Final = "pull"
_TIME: Final = "time"


@final
class Merge(Stream[A_co, E_co, F_co]):
    """Return the items of several streams in order of arrival."""

    __slots__ = ("streams",)

    def __init__(self, streams: tuple[Stream[Any, Any, Any], ...]) -> None:
        self.streams: tuple[Stream[Any, Any, Any], ...] = streams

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

        def event() -> int | None:
            return last.event()

        every = runs.values()
        return Running(pull(), forks.close(*every), taken, event).of(*every)

    @override
    def describe(self) -> str:
        return " & ".join(f"({stream.describe()})" for stream in self.streams)


@final
class Traverse(Applying[A_co, E_co, F_co]):
    """Run a program for each item."""

    __slots__ = ("concurrency", "ordered")

    def __init__(
        self,
        source: Stream[Any, Any, Any],
        function: Callable[[Any], Program[Any, Any, Any]],
        concurrency: int,
        ordered: bool,  # noqa: FBT001 - a node's field
    ) -> None:
        super().__init__(source, function)
        self.concurrency: int = concurrency
        self.ordered: bool = ordered

    @override
    def step(self) -> str:
        many = "" if self.concurrency == 1 else f", {self.concurrency} at once"
        return f"{super().step()}{many}{'' if self.ordered else ', in any order'}"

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
        left: dict[int, tuple[Callable[[], object], int | None]] = {}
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
class Batches(After[A_co, E_co, F_co]):
    """Collect items into lists."""

    __slots__ = ("size", "within")

    def __init__(self, source: Stream[Any, Any, Any], size: int, within: float | None) -> None:
        """Keep all; *within* is in seconds."""
        super().__init__(source)
        self.size: int = size
        self.within: float | None = within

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
            while True:
                batch += islice(items, self.size - len(batch))
                if len(batch) == self.size:
                    break
                more = yield from (run.pull if self.within is None else soon(batch))
                if more is None:
                    break
                items = more
                batch += islice(items, self.size - len(batch))
                if not batch:
                    return iter(())  # so that the last list is acknowledged before a longer wait
            yield from forks.stop(_TIME)
            return iter((batch,)) if batch else None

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
class Throttle(After[A_co, E_co, F_co]):
    """Limit the number of items per time."""

    __slots__ = ("number", "per")

    def __init__(self, source: Stream[Any, Any, Any], number: int, per: float) -> None:
        """Keep all; *per* is in seconds."""
        super().__init__(source)
        self.number: int = number
        self.per: float = per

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
