"""Steps of streams with concurrency or time: `merge`, `traverse`, `batch` and `throttle`."""

from collections.abc import Callable, Hashable
from functools import partial
from itertools import count, islice
from typing import Any, Final, final

from effactor.programs._do import Do, program
from effactor.programs._program import Program
from effactor.programs._time_random_log import free_sleep
from effactor.streams._forks import PULL, Forks, ItemReader, ReadItem
from effactor.streams._running import (
    Acknowledge,
    AcknowledgeAll,
    Chunk,
    Running,
)
from effactor.streams._steps import one_by_one

_TIMER_KEY: Final = "time"
"""The key under which `batch` registers its timer in `Forks`, its set of background tasks."""


def merge_runs(sources: list[Running]) -> Running:
    """Merge running streams into one stream that yields their items as they arrive."""
    forks = Forks()
    runs: dict[Hashable, Running] = dict(enumerate(sources))
    idle = list(runs)  # the indexes of the sources that need a new pull

    @program
    def pull() -> Do[Chunk | None, Any, Any]:
        while idle:
            number = idle.pop(0)
            yield from forks.pull(number, runs[number])
        while forks.fibers:
            ended: tuple[Hashable, Chunk | None] = yield from forks.next()
            number, items = ended
            if items is not None:
                idle.append(number)
                return items
        return None

    def taken() -> Acknowledge:
        return AcknowledgeAll([forks.taken(number, run) for number, run in runs.items()])

    merged = Running(pull(), forks.close(*runs.values()), taken)
    return merged.simplified_for(*runs.values())


@final
class ConcurrentTraversal:
    """One run of a `traverse` that processes several items concurrently."""

    def __init__(
        self,
        source: Running,
        program_for: Callable[[object], Program[Any, Any, Any]],
        concurrency: int,
        *,
        is_ordered: bool,
    ) -> None:
        self._program_for = program_for
        self._concurrency = concurrency
        self._is_ordered = is_ordered
        self._source = source
        self._forks = Forks()
        self._reader = ItemReader(self._forks, PULL, source)
        self._numbers = count()
        self._pending: dict[int, ReadItem] = {}  # the items whose results we have not emitted yet
        # Finished results that wait for an earlier item, to keep the order.
        self._results: dict[int, object] = {}

    def running(self) -> Running:
        close = self._forks.close(self._source)
        return Running(self.pull(), close, self._taken).simplified_for(self._source)

    @program
    def pull(self) -> Do[Chunk | None, Any, Any]:
        forks = self._forks
        reader = self._reader
        while True:
            while len(self._pending) < self._concurrency:
                read = reader.take()
                if read is not None:
                    number = next(self._numbers)
                    self._pending[number] = read
                    yield from forks.start(number, self._program_for(read.item))
                elif not reader.needs_pull:
                    break
                elif not self._pending and reader.consume_empty_pull():
                    return iter(())
                else:
                    yield from reader.pull()

            oldest = next(iter(self._pending), None)
            if oldest in self._results:
                return self._finish(oldest, self._results.pop(oldest))
            if not forks.fibers:
                return None
            key, value = yield from forks.next()
            if key == PULL:
                reader.receive(value)
            elif self._is_ordered:
                self._results[key] = value
            else:
                return self._finish(key, value)

    def _finish(self, number: int, result: object) -> Chunk:
        del self._pending[number]
        return iter((result,))

    def _taken(self) -> Acknowledge:
        if self._pending:
            oldest = next(iter(self._pending.values()))
            return oldest.acknowledge_earlier
        return self._reader.taken()


def batch_items(run: Running, size: int, within: float | None) -> Running:
    """Group the items of *run* into lists of up to *size* items.

    An incomplete list is emitted once it has waited *within* seconds for more items.
    """
    forks = Forks()
    items: Chunk = iter(())

    @program
    def pull() -> Do[Chunk | None, Any, Any]:
        nonlocal items
        batch: list[object] = []
        is_full = fill(batch)
        while not is_full:
            if within is None:
                more = yield from run.pull
            else:
                more = yield from pull_in_time(batch, within)
            if more is None:
                break
            items = more
            is_full = fill(batch)
            if not batch:
                # The source returned no items, perhaps because a filter dropped them all. Return an
                # empty chunk instead of waiting for more, so that our consumer can acknowledge the
                # dropped messages now.
                return iter(())
        yield from forks.stop(_TIMER_KEY)
        return iter((batch,)) if batch else None

    def fill(batch: list[object]) -> bool:
        """Add the already available items to *batch*, and return whether it is full."""
        batch += islice(items, size - len(batch))
        return len(batch) == size

    @program
    def pull_in_time(batch: list[object], within: float) -> Do[Chunk | None, Any, Any]:
        """Pull more items from the source. Return None if the batch's time runs out first."""
        if PULL not in forks.fibers:
            yield from forks.pull(PULL, run)
        if batch and _TIMER_KEY not in forks.fibers:
            yield from forks.start(_TIMER_KEY, free_sleep(within))
        ended: tuple[object, Chunk | None] = yield from forks.next()
        _, more = ended
        return more

    taken = partial(forks.taken, PULL, run)
    return Running(pull(), forks.close(run), taken).simplified_for(run)


def throttle_items(run: Running, number: int, per: float) -> Running:
    """Limit *run* to at most *number* items in any period of *per* seconds."""
    forks = Forks()
    numbers = count()

    @program
    def let_through(item: object) -> Do[object, Any, Any]:
        # Wait if `number` items have already passed in the last `per` seconds. Each item starts a
        # fiber that sleeps for `per` seconds, so we can count those fibers.
        if len(forks.fibers) == number:
            yield from forks.next()
        yield from forks.start(next(numbers), free_sleep(per))
        return item

    return traverse_sequentially(run, let_through)._replace(close=forks.close(run))


def traverse_sequentially(
    run: Running, function: Callable[[object], Program[Any, Any, Any]]
) -> Running:
    """Run the program `function(item)` for each item sequentially, and emit the results."""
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
