"""`PastEvents`: the events that a machine has been fed, for a replayed copy of it.

A run may stay in memory for weeks, and most never need a copy. So the events are compressed.
"""

from __future__ import annotations

import json
import zlib
from typing import Final, final

from effactor_interpreters.durable.events import JournalEvent, to_json

_PACKED_EVENTS: Final = 50
_LARGEST_PACKED: Final = 100_000  # bytes of bodies; to compress more would slow the steps down


@final
class PastEvents:
    """The settled events of a run, in their order."""

    def __init__(self) -> None:
        self._packs: list[bytes | list[JournalEvent]] = []
        self._latest: list[JournalEvent] = []

    def add(self, event: JournalEvent) -> None:
        """Keep the next event."""
        self._latest.append(event)
        if len(self._latest) == _PACKED_EVENTS:
            self._packs.append(_packed(self._latest))
            self._latest = []

    def unpacked(self) -> list[JournalEvent]:
        """Return all events."""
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
