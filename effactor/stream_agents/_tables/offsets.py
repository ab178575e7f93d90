"""`ReplayDetector`: detects events that were already applied to a table, by their offsets.

A broker remembers what a group has handled, but not forever: offsets expire, and operators reset
them. The events would then change a table a second time. So for each path (see `Route`), each store
has a metadata entry with the offsets of the last event. It is written with every acknowledgement.

A deployment may change the path from a source partition by adding, renaming or removing a topic on
it. The old path is drained before the new path is used, so its source offset applies to both.
"""

from collections import deque
from collections.abc import Iterable
from operator import le
from typing import Final, NamedTuple, final

from effactor.stream_agents._loop.routes import Route, format_offsets, parse_offsets
from effactor.stream_agents._records.keys import MARK
from effactor.stream_agents._tables.stores import Entries, TableStore

_OFFSETS: Final = f"{MARK}offsets "


def marks_of(routes: Iterable[Route]) -> Entries:
    """Return the changelog entries that record the offsets in *routes* as already handled."""
    return {_OFFSETS + path: format_offsets(offsets).encode() for path, offsets in routes}


def _handled_offsets(path: str, stores: Iterable[TableStore]) -> tuple[int, ...]:
    """Return the offsets of the last event that reached *stores* through *path*.

    *path* lists the partitions that the event has passed through, such as "orders/3 by-customer/0".
    The result has one offset for each, or fewer if some are unknown. A new event must have higher
    offsets.
    """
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
    """Remove the partition from one element of a path: "orders/3/ID" becomes "orders/ID"."""
    name, _, partition_and_id = step.partition("/")
    _, _, topic_id = partition_and_id.partition("/")
    return f"{name}/{topic_id}"


class _TakenRoute(NamedTuple):
    number: int  # the consumer's sequence number for the event
    route: Route


@final
class ReplayDetector:
    """Tracks the offsets that one consumer has applied to its tables, or is about to apply."""

    def __init__(self) -> None:
        # Maps each route to the offsets of the latest event that took it. A route lists the
        # partitions that an event has passed through, as in "orders/3 by-customer/0".
        self._latest: dict[str, tuple[int, ...]] = {}
        self._unacknowledged: deque[_TakenRoute] = deque()

    def take(self, number: int, route: Route, stores: Iterable[TableStore]) -> Route | None:
        """Check whether event *number* is a duplicate, and record its offsets if it is not.

        Returns:
            None for a new event. For a duplicate, the route of the last event handled on its path.
        """
        path, offsets = route
        latest = self._latest.get(path)
        if latest is None:
            latest = _handled_offsets(path, stores)
        if any(map(le, offsets, latest, strict=False)):
            return Route(path, latest)
        # If the event's offsets are unknown, keep the previous offsets.
        self._latest[path] = offsets or latest
        self._unacknowledged.append(_TakenRoute(number, Route(path, offsets or latest)))
        return None

    def pop_acknowledged(self, start: int, end: int) -> list[Route]:
        """Stop tracking the acknowledged events, numbered from `start + 1` to *end*.

        Return their newest offsets, as one `Route` for each sequence of partitions that they passed
        through.
        """
        latest: dict[str, Route] = {}
        while self._unacknowledged and self._unacknowledged[0].number <= end:
            number, route = self._unacknowledged.popleft()
            if number > start:
                latest[route.path] = route
        if not self._unacknowledged:
            # All offsets are now saved in the stores' metadata, so we no longer need this cache.
            self._latest.clear()
        return list(latest.values())

    def on_redelivery(self, handled: int | None = None) -> None:
        """Forget the offsets of events that will be redelivered, so they are accepted again.

        If *handled* is given, forget the events whose sequence numbers are greater than *handled*.
        """
        self._latest.clear()
        while handled is not None and self._unacknowledged:
            if self._unacknowledged[-1].number <= handled:
                return
            self._unacknowledged.pop()
