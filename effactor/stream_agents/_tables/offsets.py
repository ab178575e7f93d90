"""`CountedOffsets` notices a replay.

A broker remembers what a group has handled, but not for ever: offsets expire, and operators reset
them. The events would then change a table a second time. So each store has a mark for each path,
with the offsets of its last event, which is stored with each acknowledgement.

A deployment may change the path of a source, by adding, renaming or removing a topic on it. The
former path is empty before the new one is used, so its offset in the source holds for both.
"""

from __future__ import annotations

from collections import deque
from operator import le
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor.stream_agents._loop.routes import Route, format_offsets, parse_offsets
from effactor.stream_agents._records.keys import MARK

if TYPE_CHECKING:
    from collections.abc import Iterable

    from effactor.stream_agents._tables.stores import Entries, TableStore


_OFFSETS: Final = f"{MARK}offsets "


def marks_of(routes: Iterable[Route]) -> Entries:
    """Return the marks which say that the events of these routes have counted."""
    return {_OFFSETS + path: format_offsets(offsets).encode() for path, offsets in routes}


def _counted_offsets(path: str, stores: Iterable[TableStore]) -> tuple[int, ...]:
    """Return the offsets that an event of a path must be after, perhaps fewer than its steps."""
    source, *later_steps = path.split()
    topics = set(map(_topic_of, later_steps))
    prefix = _OFFSETS + source
    own: tuple[int, ...] = ()
    former: tuple[int, ...] = ()
    for store in stores:
        for key in [key for key in store.marks if key.startswith(prefix)]:
            its_source, *its_steps = key.removeprefix(_OFFSETS).split()
            offsets = parse_offsets(store.marks[key].decode())
            if key == _OFFSETS + path:
                own = max(own, offsets)
            elif its_source == source and topics.isdisjoint(map(_topic_of, its_steps)):
                former = max(former, offsets[:1])
    return max(own[:1], former) + own[1:]


def _topic_of(step: str) -> str:
    """Return a step of a path without its partition."""
    name, _, partition_and_id = step.partition("/")
    _, _, topic_id = partition_and_id.partition("/")
    return f"{name}/{topic_id}"


class _TakenRoute(NamedTuple):
    number: int  # of the event in its consumer
    route: Route


@final
class CountedOffsets:
    """The offsets of the events that the stores of one consumer have counted, or are about to."""

    def __init__(self) -> None:
        # A path ends with its partition, so these are never mixed up.
        self._latest: dict[str, tuple[int, ...]] = {}
        self._unacknowledged: deque[_TakenRoute] = deque()

    def take(self, number: int, route: Route, stores: Iterable[TableStore]) -> Route | None:
        """Note that the event of this number is about to be handled, unless it has counted before.

        Returns:
            None for a new event; else the route of the last event that has counted.
        """
        path, offsets = route
        latest = self._latest.get(path)
        if latest is None:
            latest = _counted_offsets(path, stores)
        if any(map(le, offsets, latest)):
            return Route(path, latest)
        self._latest[path] = offsets or latest  # unknown offsets must not erase the mark
        self._unacknowledged.append(_TakenRoute(number, Route(path, offsets or latest)))
        return None

    def acknowledged(self, start: int, end: int) -> list[Route]:
        """Return the last route of each path among the events after *start* and up to *end*."""
        latest: dict[str, Route] = {}
        while self._unacknowledged and self._unacknowledged[0].number <= end:
            number, route = self._unacknowledged.popleft()
            if number > start:
                latest[route.path] = route
        if not self._unacknowledged:
            self._latest.clear()  # the marks say it from now on
        return list(latest.values())

    def forget(self, handled: int | None = None) -> None:
        """Learn that events will come again; with *handled*, all those after this number."""
        self._latest.clear()
        while handled is not None and self._unacknowledged:
            if self._unacknowledged[-1].number <= handled:
                return
            self._unacknowledged.pop()
