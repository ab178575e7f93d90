"""`Expiring`: the store of a table whose keys expire."""

from collections import OrderedDict
from itertools import islice
from typing import Final, final, override

from effactor.stream_agents._tables.changes import Changes
from effactor.stream_agents._tables.drafts import Draft
from effactor.stream_agents._tables.stores import (
    CHANGED_AT,
    Entries,
    Now,
    TableDefinition,
    TimedStore,
)
from effactor.topics._changelog import Changelog

_MAX_DATED_PER_TICK: Final = 1000
"""When `expires=` is added to an existing table, its stored keys have no timestamps. Each cleanup
pass adds a timestamp to at most this many keys.
"""


@final
class Expiring(TimedStore):
    """A store that removes each key *expires* seconds after its last change."""

    def __init__(
        self,
        table: TableDefinition,
        changelog: Changelog,
        partition: int,
        now: Now,
        *,
        expires: float,
    ) -> None:
        super().__init__(table, changelog, partition, now)
        self._expires = expires
        # The unexpired entries, in order of expiry.
        self._alive: OrderedDict[str, bytes] = OrderedDict()
        # Expired keys that must still be deleted from the changelog.
        self._expired: dict[str, None] = {}
        # Keys that have no stored timestamp, because they were written before the table had
        # `expires=`.
        self._undated: dict[str, None] = {}
        self.entries = self._alive

    @override
    def entry_for(self, json: bytes) -> bytes:
        return b"%b%f %b" % (CHANGED_AT, self.now().timestamp(), json)

    @override
    def put(self, key: str, data: bytes | None) -> None:
        self._alive.pop(key, None)
        self._expired.pop(key, None)
        self._undated.pop(key, None)
        if data is None:
            return
        if data.startswith(CHANGED_AT):
            self._alive[key] = data
        else:
            self._alive[key] = self.entry_for(data)
            self._undated[key] = None

    @override
    def on_restored(self) -> None:
        # Sort by time of change, because not every broker returns the entries in that order.
        for key in sorted(self._alive, key=lambda key: _changed_at(self._alive[key])):
            self._alive.move_to_end(key)

    @override
    def visible(self) -> dict[str, bytes]:
        alive = self._alive
        oldest = self.now().timestamp() - self._expires
        while alive and _changed_at(next(iter(alive.values()))) <= oldest:
            key, _ = alive.popitem(last=False)
            self._expired[key] = None
            self._undated.pop(key, None)
        return alive

    @override
    def entries_of(self, draft: Draft, changes: Changes) -> Entries:
        entries = draft.encoded()
        if changes.is_tick:
            return {**self._expired, **self._dated_entries(), **entries}
        if entries:
            return {**self._expired, **entries}
        return entries

    def _dated_entries(self) -> Entries:
        """Return changelog entries that add a timestamp to some of the keys that lack one.

        Without a stored timestamp, a key's lifetime would start over after every restore.
        """
        keys = islice(self._undated, _MAX_DATED_PER_TICK)
        return {key: self.entry_for(self.json_of(self._alive[key])) for key in keys}

    @override
    def is_due(self) -> bool:
        self.visible()
        return bool(self._expired or self._undated)


def _changed_at(data: bytes) -> float:
    return float(data[len(CHANGED_AT) : data.index(b" ")])
