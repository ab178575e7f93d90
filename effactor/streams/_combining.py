"""Stream steps that read several streams concurrently: `zip`, and concurrent `flat_map`.

Invariant: a message of a consumer group is acknowledged only after every item derived from it has
been handled. Until then, no later message of the same source is acknowledged either.
"""

from collections.abc import Callable, Hashable
from dataclasses import dataclass
from itertools import count
from typing import Any, final

from effactor.programs._do import Do, program
from effactor.programs._program import Program
from effactor.streams._forks import PULL, Forks, ItemReader, ReadItem
from effactor.streams._running import (
    Acknowledge,
    AcknowledgeAll,
    Chunk,
    Running,
    nothing_to_acknowledge,
)


@final
class ZipRun:
    """One run of a `zip`. It pulls both sides concurrently, so it notices when either ends."""

    def __init__(self, *sources: Running) -> None:
        self._sources = sources
        self._forks = Forks()
        self._readers = [ItemReader(self._forks, side, run) for side, run in enumerate(sources)]
        self._unpaired: list[ReadItem | None] = [None for _ in sources]
        self._has_ended = False

    def running(self) -> Running:
        close = self._forks.close(*self._sources)
        return Running(self.pull(), close, self._taken).simplified_for(*self._sources)

    @program
    def pull(self) -> Do[Chunk | None, Any, Any]:
        if self._has_ended:
            if all(source.taken is nothing_to_acknowledge for source in self._sources):
                yield from self._forks.close(*self._sources)
            return None
        for side, reader in enumerate(self._readers):
            self._unpaired[side] = self._unpaired[side] or reader.take()
            if self._unpaired[side] is None and not reader.is_pulling:
                if reader.consume_empty_pull():
                    return iter(())
                yield from reader.pull()
        pair = [each for each in self._unpaired if each is not None]
        if len(pair) == len(self._readers):
            self._unpaired = [None for _ in self._readers]
            return iter([tuple(read.item for read in pair)])
        ended_side: int
        ended_side, items = yield from self._forks.next()
        self._readers[ended_side].receive(items)
        self._has_ended = items is None
        return iter(())

    def _taken(self) -> Acknowledge:
        sides = zip(self._readers, self._unpaired, strict=True)
        return AcknowledgeAll(
            [reader.taken() if held is None else held.acknowledge_earlier for reader, held in sides]
        )


@dataclass(frozen=True, slots=True)
class _InnerRun:
    """A running inner stream of `flat_map`, and the source item that it was created from."""

    origin: ReadItem
    run: Running


@final
class MergeMapRun:
    """One run of a `flat_map` that reads several inner streams concurrently."""

    def __init__(
        self, source: Running, begin_inner: Callable[[Any], Running], concurrency: int
    ) -> None:
        self._begin_inner = begin_inner
        self._concurrency = concurrency
        self._source = source
        self._forks = Forks()
        self._reader = ItemReader(self._forks, PULL, source)
        self._numbers = count()
        self._inner: dict[Hashable, _InnerRun] = {}  # the running inner streams, oldest first

    def running(self) -> Running:
        return Running(self.pull(), self.close(), self._taken)

    @program
    def pull(self) -> Do[Chunk | None, Any, Any]:
        forks = self._forks
        reader = self._reader
        self._begin_streams()
        if self._has_room() and reader.needs_pull:
            if reader.consume_empty_pull():
                return iter(())
            yield from reader.pull()
        for number, inner in self._inner.items():
            if number not in forks.fibers:
                yield from forks.pull(number, inner.run)
        if not forks.fibers:
            return None
        ended: tuple[Hashable, Chunk | None] = yield from forks.next()
        key, items = ended
        if key == PULL:
            reader.receive(items)
        elif items is None:
            yield from self._inner[key].run.close
            del self._inner[key]
        else:
            return items
        return iter(())

    def _has_room(self) -> bool:
        return len(self._inner) < self._concurrency

    def _begin_streams(self) -> None:
        while self._has_room() and (origin := self._reader.take()):
            self._inner[next(self._numbers)] = _InnerRun(origin, self._begin_inner(origin.item))

    @program
    def close(self) -> Do[None, Any, Any]:
        runs = [inner.run for inner in self._inner.values()]
        closing: Program[None, Any, Any] = self._forks.close(*runs, self._source)
        yield from closing

    def _taken(self) -> Acknowledge:
        oldest = next(iter(self._inner.values()), None)
        of_source = self._reader.taken() if oldest is None else oldest.origin.acknowledge_earlier
        of_inner = [self._forks.taken(number, inner.run) for number, inner in self._inner.items()]
        return AcknowledgeAll([of_source, *of_inner])
