"""Tables of stream applications: key-value state that survives a restart of the process.

A table belongs to one agent. While that agent handles an event, the table gives access to the
`Draft` of the event's partition. In all other code, a `Table` raises, even if this worker happens
to have the key. Otherwise a program could work with one worker and fail with two. A `GlobalTable`
reads from its replica instead.
"""

from collections.abc import Collection, Iterator, MutableMapping
from typing import Any, final, overload, override

from effactor.stream_agents._loop.failures import NotInEvent
from effactor.stream_agents._records.handling import active_attempt
from effactor.stream_agents._tables.app_tables import AppTables
from effactor.stream_agents._tables.changes import Changes, current_changes
from effactor.stream_agents._tables.drafts import NO_VALUE, Draft
from effactor.stream_agents._tables.replicas import TableReplica
from effactor.stream_agents._tables.stores import TableDefinition, TableStore


class BaseTable:
    """The base class of tables. It decides which data the calling code may read or change."""

    def __init__(self, table: TableDefinition, tables: AppTables) -> None:
        self._table = table
        self._tables = tables

    def _owners_changes(self) -> Changes:
        """Return the current event's changes. Raise if that event may not change this table."""
        changes = current_changes()
        if changes is None or not changes.owns(self._table):
            raise self._refusal()
        return changes

    def _refusal(self) -> NotInEvent:
        table = self._table
        owner = self._tables.owner_of(table)
        agent = "its agent" if owner is None else f"its agent, {owner.name!r},"
        verb = "change" if table.is_global else "use"
        what = f"{table.where}: only {agent} can {verb} it, while handling an event"
        event = active_attempt()
        group = None if event is None else event.group
        if owner is not None and group == owner.group:
            return NotInEvent(f"{what} after its last group_by or through")
        hint = "ask the agent, await table.snapshot(), or declare it with app.GlobalTable"
        if table.is_global:
            hint = "send that agent an event"
        if event is not None:
            hint += ". If this agent is to own it, write @app.agent(..., tables=[...])"
        return NotInEvent(f"{what}; {hint}")

    def _own_draft(self, key: Any, text: str) -> Draft:
        """Return the current event's writable view of the table. Raise if it may not use *key*."""
        table = self._table
        changes = current_changes()
        if changes is None:
            raise self._refusal()
        draft = changes.drafts.get(table)
        if draft is not None and text in draft.read:
            return draft
        if not changes.owns(table):
            raise self._refusal()
        return changes.draft_for(table, key)

    def _draft_to_read(self, key: Any, text: str) -> Draft:
        table = self._table
        if not table.is_global:
            return self._own_draft(key, text)
        changes = current_changes()
        if changes is not None and changes.owns(table) and changes.may_use(table, key):
            return changes.draft(table)
        return _replica_draft(self._replica(changes).store_with(text), changes)

    def _drafts_to_list(self) -> list[Draft]:
        """Return views of all partitions, for `len` and iteration. Raise if we cannot have all.

        Rejected: the partitions that this worker happens to have, as in Faust. A sum would be
        right with one worker, and silently wrong with two.
        """
        table = self._table
        if not table.is_global:
            own = self._owners_changes()
            draft = own.draft(table)
            if own.tables.partitions != 1:
                raise ValueError(
                    f"{table.where}: len and iteration need all its {own.tables.partitions} "
                    "partitions, and an event has only one; await table.snapshot(), declare it "
                    "with app.GlobalTable, or keep what belongs together in the value of one key"
                )
            return [draft]
        changes = current_changes()
        stores = self._replica(changes).stores
        drafts = {number: _replica_draft(stores[number], changes) for number in sorted(stores)}
        if changes is not None and changes.owns(table):
            drafts[changes.position.batch.partition] = changes.draft(table)
        return list(drafts.values())

    def _usable_keys(self, texts: Collection[str]) -> Iterator[Any]:
        """Decode the keys of an iteration, and let the current event use them."""
        if not self._table.is_global:
            self._owners_changes().allow_listed_keys(self._table, texts)
        return map(self._table.key_of, texts)

    def _replica(self, changes: Changes | None) -> TableReplica:
        replica = self._tables.replica(self._table)
        if replica.failure is not None:
            if changes is not None:
                changes.tables.fail(replica.failure)
            raise replica.failure.with_traceback(None)
        return replica

    def _key_in_snapshot(self, text: str) -> Any:
        key = self._table.key_of(text)
        try:
            hash(key)
        except TypeError:
            return text
        return key

    @override
    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._table.name}>"


def _replica_draft(store: TableStore, changes: Changes | None) -> Draft:
    return Draft(store) if changes is None else changes.replica_draft(store)


@final
class Table[V](BaseTable, MutableMapping[Any, V]):
    """A table of values by key. `app.Table(...)` and `app.GlobalTable(...)` create it.

    A key is a string, an integer, a tuple or a model. The table's agent uses it while it handles an
    event, with the key of that event or a tuple that begins with it. It may change values in place.
    `len` and iteration raise `ValueError`, unless the table is global or has one partition.
    Reading a missing key returns the default and does not add the key.

    Other code calls `snapshot`. It can also read a `GlobalTable`, whose changes it sees a moment
    after they were committed.

    Only the fields of a value are stored. An event fails in these cases:

    - It stores a value that would come back as another class, as a `defaultdict` would.
    - It leaves an object with an attribute that is no field, public or private, unless decoding
      makes that attribute again with the same content. A `cached_property` is left out.
    - It changes a copy: a value of a `GlobalTable` that it does not own, or the dict of a key's
      windows. You may change a snapshot.

    The app does not start if a dataclass in a table, at any depth, has a public class attribute
    that is no field, such as `items = []` without an annotation, or such a private list, dict, set
    or deque. Constants in capitals, a `ClassVar`, methods and properties are allowed.
    """

    async def snapshot(self) -> dict[Any, V]:
        """Read the committed values of all partitions from the broker, in any process.

        The time and the memory grow with the table. If the table is changing, the result does not
        reflect a single point in time. A key that is not hashable is given as its JSON text.

        Raises:
            Undecodable: If a value is not of the table's type.
            ConnectionError: If the broker cannot be reached.
        """
        return {
            self._key_in_snapshot(text): store.decode(data)
            for store in await self._tables.read(self._table)
            for text, data in store.visible().items()
        }

    @override
    def __getitem__(self, key: Any) -> V:
        table = self._table
        text = table.text_of(key)
        draft = self._draft_to_read(key, text) if table.is_global else self._own_draft(key, text)
        value: V = draft.get(text)
        if value is NO_VALUE:
            raise KeyError(key)
        return value

    @override
    def __setitem__(self, key: Any, value: V) -> None:
        text = self._table.text_of(key)
        self._own_draft(key, text).assign(text, value)

    @override
    def __delitem__(self, key: Any) -> None:
        if key not in self:
            raise KeyError(key)
        self[key] = NO_VALUE

    @override
    def __contains__(self, key: Any) -> bool:
        text = self._table.text_of(key)
        return self._draft_to_read(key, text).has(text)

    @override
    def __iter__(self) -> Iterator[Any]:
        return self._usable_keys(self._encoded_keys())

    def _encoded_keys(self) -> list[str]:
        return [text for draft in self._drafts_to_list() for text in draft.present_keys()]

    @override
    def __len__(self) -> int:
        return sum(draft.size() for draft in self._drafts_to_list())

    @override
    def clear(self) -> None:
        """Remove all keys, if the event may use them all."""
        for key in map(self._table.key_of, self._encoded_keys()):
            del self[key]

    @override
    def popitem(self) -> tuple[Any, V]:
        """Remove a key, and return it with its value, or raise `KeyError`."""
        draft = self._owners_changes().draft(self._table)
        while self:
            # Continue the previous call's iterator. Starting over in each call would scan all the
            # removed keys again.
            for key in draft.keys_to_pop:
                if key in self:
                    return key, self.pop(key)
            draft.keys_to_pop = map(self._table.key_of, self._encoded_keys())
        raise KeyError(f"{self._table.where} is empty")

    # As in a `defaultdict`, `get`, `pop` and `setdefault` ignore the table's default factory.

    @overload
    def get(self, key: Any, default: None = None) -> V | None: ...
    @overload
    def get[W](self, key: Any, default: V | W) -> V | W: ...
    @override
    def get(self, key: Any, default: Any = None) -> Any:
        """Return the value of a key, or *default* if it is missing.

        The table's default is unused.
        """
        return self[key] if key in self else default

    @overload
    def pop(self, key: Any) -> V: ...
    @overload
    def pop[W](self, key: Any, default: V | W) -> V | W: ...
    @override
    def pop(self, key: Any, default: Any = NO_VALUE) -> Any:
        """Remove a key and return its value. If it is missing, return *default* or raise."""
        if key not in self and default is not NO_VALUE:
            return default
        value = self[key]
        del self[key]
        return value

    @override
    def setdefault(self, key: Any, default: Any = None) -> V:
        """Return the value of a key. A missing key gets the value *default* first."""
        if key not in self:
            self[key] = default
        return self[key]
