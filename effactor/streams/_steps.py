"""Steps of streams without concurrency: `map`, `filter`, `scan`, `take` and `flat_map`."""

from collections.abc import Callable
from itertools import islice
from typing import Any

from effactor.programs._do import Do, program
from effactor.programs._program import Program, Pure
from effactor.streams._running import (
    Acknowledge,
    AcknowledgeAll,
    Chunk,
    Running,
    nothing_to_acknowledge,
)


def scan_items(run: Running, function: Callable[[Any, Any], object], initial: object) -> Running:
    """Implement `Stream.scan`: emit each intermediate result of folding the items."""
    result = initial

    def scanned(items: Chunk) -> Chunk:
        nonlocal result
        for item in items:
            result = function(result, item)
            yield result

    return map_chunks(run, scanned)


def take_items(run: Running, number: int) -> Running:
    """Implement `Stream.take`: end *run* after *number* items."""
    remaining = number

    def limited(items: Chunk) -> Chunk:
        nonlocal remaining
        for item in islice(items, remaining):
            remaining -= 1
            yield item

    pull_limited = map_chunks(run, limited).pull

    def pull(_: None) -> Program[Chunk | None, Any, Any]:
        return pull_limited if remaining else end_stream(run)

    return run._replace(pull=Pure(None).bind(pull))


def end_stream(run: Running) -> Program[None, Any, Any]:
    """Return a program that signals the end of the stream.

    The program also closes *run*, unless *run*'s messages need to be acknowledged.
    """
    if run.taken is nothing_to_acknowledge:
        return run.close
    # Keep the source open until the whole stream ends, because its messages still have to be
    # acknowledged.
    return Pure(None)


def map_chunks(run: Running, change: Callable[[Chunk], Chunk]) -> Running:
    """Wrap the running stream *run*, applying *change* to each chunk of its items."""
    return run._replace(pull=run.pull.map(lambda items: None if items is None else change(items)))


def one_by_one(run: Running) -> Program[tuple[object, ...] | None, Any, Any]:
    """Return a program that reads one item from *run* each time it is executed.

    The program returns `(item,)`, or None at the end. If a pull produces no item, it returns `()`,
    so that the caller can acknowledge earlier items before the next pull blocks.
    """
    items: Chunk = iter(())

    @program
    def take() -> Do[tuple[object, ...] | None, Any, Any]:
        nonlocal items
        for item in items:
            return (item,)
        more = yield from run.pull
        if more is None:
            return None
        items = more
        return tuple(islice(items, 1))

    return take()


def flat_map_sequentially(run: Running, begin_inner: Callable[[Any], Running]) -> Running:
    """Implement a sequential `flat_map`. *begin_inner* starts the inner stream for an item."""
    take = one_by_one(run)
    inner: Running | None = None  # the inner stream that we are currently reading
    # A function that acknowledges the source items whose inner streams have finished.
    acknowledge_earlier = run.taken()

    @program
    def pull() -> Do[Chunk | None, Any, Any]:
        nonlocal acknowledge_earlier, inner
        current = inner
        if current is None:
            acknowledge_earlier = run.taken()
            next_item = yield from take
            if next_item is None:
                return None
            if not next_item:
                return iter(())
            current = begin_inner(*next_item)
            inner = current
        items: Chunk | None = yield from current.pull
        if items is not None:
            return items
        yield from current.close
        inner = None
        return iter(())

    @program
    def close() -> Do[None, Any, Any]:
        closing: Program[Any, Any, Any] = Pure(None) if inner is None else inner.close
        yield from closing.ensure(run.close)

    def taken() -> Acknowledge:
        if inner is None:
            return run.taken()
        return AcknowledgeAll([acknowledge_earlier, inner.taken()])

    return Running(pull(), close(), taken)
