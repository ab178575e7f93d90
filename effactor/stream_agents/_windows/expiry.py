"""`Expiring`: the store of a table whose keys expire."""

from __future__ import annotations

from collections import OrderedDict
from itertools import islice
from typing import TYPE_CHECKING, Final, final

from typing_extensions import override

from effactor.stream_agents._tables.stores import (
    CHANGED_AT,
    Entries,
    Now,
    TableDefinition,
    TimedStore,
)

if TYPE_CHECKING:
    from effactor.stream_agents._tables.changes import Changes
    from effactor.stream_agents._tables.drafts import Draft
    from effactor.topics._changelog import Changelog


_DATED_AT_ONCE: Final = 1000
"""How many keys get a time with one tick, after `expires` was added to a table."""


@final
class Expiring(TimedStore):
    """A store whose keys are gone when they have not been changed for some time."""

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
        self._alive: OrderedDict[str, bytes] = OrderedDict()  # the next to expire first
        self._expired: dict[str, None] = {}  # keys that the changelog still has
        self._undated: dict[str, None] = {}  # keys that it has from before the option `expires`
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
    def restored(self) -> None:
        # Not every broker returns the entries in the order of their changes.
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
        """Give some undated keys a time in the changelog. Else each restore would renew them."""
        keys = islice(self._undated, _DATED_AT_ONCE)
        return {key: self.entry_for(self.json_of(self._alive[key])) for key in keys}

    @override
    def is_due(self) -> bool:
        self.visible()
        return bool(self._expired or self._undated)


def _changed_at(data: bytes) -> float:
    return float(data[len(CHANGED_AT) : data.index(b" ")])
