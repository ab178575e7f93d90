"""`PastEvents`: keeps a run's events in memory, so that we can replay a copy of the run.

A run may stay in memory for weeks, and most runs never need a copy. So the events are compressed.
"""

import json
import zlib
from typing import Final, final

from effactor_interpreters.durable.records.events import JournalEvent, to_json

_PACKED_EVENTS: Final = 50
# The size in bytes of the largest batch of events that we compress. Compressing a larger batch
# would delay the run's steps.
_LARGEST_PACKED: Final = 100_000


@final
class PastEvents:
    """The events that a run has fully processed, in order."""

    def __init__(self) -> None:
        self._packs: list[bytes | list[JournalEvent]] = []
        self._latest: list[JournalEvent] = []

    def add(self, event: JournalEvent) -> None:
        self._latest.append(event)
        if len(self._latest) == _PACKED_EVENTS:
            self._packs.append(_packed(self._latest))
            self._latest = []

    def unpacked(self) -> list[JournalEvent]:
        events: list[JournalEvent] = []
        for pack in self._packs:
            if isinstance(pack, bytes):
                events += [JournalEvent(*fields) for fields in json.loads(zlib.decompress(pack))]
            else:
                events += pack
        return events + self._latest


def _packed(events: list[JournalEvent]) -> bytes | list[JournalEvent]:
    if sum(len(event.body) for event in events) > _LARGEST_PACKED:
        return events
    return zlib.compress(to_json(events).encode(), zlib.Z_BEST_SPEED)
