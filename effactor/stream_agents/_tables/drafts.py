"""`Draft`: the pending changes to one table partition, until their events are acknowledged.

The current event's changes are kept separately, so `reset` only has to drop them. When the event
commits, they go to the store, and replace the `unsaved` entries of their keys. So an
acknowledgement writes one record per key, however many events have changed that key.

We detect an in-place change by comparing the value's JSON. We cannot rely on `==`: a user's class
may compare only an id, and dicts ignore their order.

Rejected: encoding the values only at the acknowledgement. A value that cannot be stored would then
fail a whole batch, whose events have already replied, instead of the event that produced it.
"""

from collections.abc import Callable, Iterable, Mapping
from copy import deepcopy
from dataclasses import dataclass
from typing import Any, Final, NamedTuple, final

from effactor.stream_agents._tables.stores import Entries, TableStore
from effactor.stream_agents._tables.values import SCALARS, ValueCodec, may_be_mutable
from effactor.topics._errors import Undecodable, Unencodable

NO_VALUE: Final[Any] = object()
"""A sentinel for a key that is missing or deleted."""


@dataclass(slots=True, eq=False)
class _TrackedValue:
    """A mutable value given to user code, with a snapshot for detecting in-place changes.

    Attributes:
        json: The value's original JSON. None if it could not be encoded, which can happen with a
            default value that the agent has yet to fill in.
        copy: A deep copy of the original value, kept only if `json` is None.
    """

    value: Any
    json: bytes | None
    copy: Any = None

    def differs_from(self, json: bytes | None, codec: ValueCodec) -> bool:
        """Return whether the value was modified. *json* is its current encoding."""
        if json is None or self.json is None:
            return json != self.json or codec.differs_from_copy(self.value, self.copy)
        return json != self.json and not codec.is_unchanged(self.value, self.json, json)


class _Copies(NamedTuple):
    """A read-only dict given to user code, with snapshots for detecting any change to it."""

    given: dict[Any, Any]
    original: dict[Any, Any]
    parts: list[_TrackedValue]

    @property
    def has_same_items(self) -> bool:
        """Whether the dict still has the same keys and the same value objects.

        Values are compared by identity, because a user-defined `__eq__` could hide a change.
        """
        if self.given.keys() != self.original.keys():
            return False
        return all(self.given[name] is value for name, value in self.original.items())


@final
class Draft:
    """One table partition as the current event sees it, including its uncommitted changes.

    All keys are encoded as in the changelog.

    Args:
        store: The committed data, which the draft never changes.
        on_undecodable: Called before we raise `Undecodable` for a stored value, so that the agent
            ends even if it catches the error.

    Attributes:
        unsaved: The changes of committed events that are not yet sent to the changelog.
        checked_keys: The event keys that are already known to hash to this partition.
        read: The stored entries that the current event has accessed, as it first saw them.
    """

    def __init__(
        self, store: TableStore, on_undecodable: Callable[[Exception], None] | None = None
    ) -> None:
        self.store: Final = store
        self._on_undecodable = on_undecodable
        self.unsaved: Final[Entries] = {}
        self.checked_keys: Final[set[str]] = set()
        self.keys_to_pop: Iterable[Any] = ()  # the keys that `Table.popitem` has not visited yet
        self.read: Final[dict[str, bytes | None]] = {}
        # The current event's assignments; `NO_VALUE` means that the key was deleted.
        self._assigned: dict[str, Any] = {}
        self._tracked: dict[str, _TrackedValue] = {}
        # The missing keys for which the event has received a mutable default value.
        self._tracked_defaults: dict[str, None] = {}
        self._copies: list[_Copies] = []
        # Keys whose stored values were decoded without losing any field, and are therefore safe to
        # overwrite.
        self._read_whole: set[str] = set()
        self._growth = 0  # keys added minus keys removed by the current event's assignments

    def reset(self) -> None:
        """Clear the current event's state, after the event has committed or failed."""
        self.read.clear()
        self._read_whole.clear()
        self.keys_to_pop = ()
        if self._assigned:
            self._assigned.clear()
            self._growth = 0
        if self._tracked:
            self._tracked.clear()
        if self._tracked_defaults:
            self._tracked_defaults.clear()
        if self._copies:
            self._copies.clear()

    def _entry(self, key: str) -> bytes | None:
        if key not in self.read:
            self.read[key] = self.store.visible().get(key)
        return self.read[key]

    def get(self, key: str) -> Any:
        """Return the value of *key*, or else the table's default, or else `NO_VALUE`.

        A mutable value is tracked, so that in-place changes are saved.
        """
        if key in self._tracked:
            return self._tracked[key].value
        if key not in self._assigned:
            data = self._entry(key)
            if data is not None:
                return self._stored_value(key, data)
        elif self._assigned[key] is not NO_VALUE:
            return self._assigned[key]
        default = self.store.table.default
        if default is None:
            return NO_VALUE
        value = default()
        if not may_be_mutable(value):
            return value
        # Copy the default, because the default factory may return the same object each time.
        tracked = self._track(deepcopy(value))
        self._tracked[key] = tracked
        self._tracked_defaults[key] = None
        return tracked.value

    def _stored_value(self, key: str, data: bytes) -> Any:
        store = self.store
        json = store.json_of(data)
        value = store.spares.take(key, json) if key in store.spares.by_key else None
        is_spare = value is not None
        if not is_spare:
            value = self.decode(json)
        if type(value) in SCALARS:
            self._read_whole.add(key)
        elif may_be_mutable(value):
            # A decoded value can have other JSON than it came from, for example if a `float` field
            # was stored as `1`. Merely reading such a value must not count as a change.
            if store.table.values.writes_as(value, json, is_spare=is_spare):
                tracked = _TrackedValue(value, json)
            else:
                tracked = self._track(value)
            self._tracked[key] = tracked
            if tracked.json == json:
                self._read_whole.add(key)
        return value

    def copies_of[K](self, keys: Mapping[K, str]) -> dict[K, Any]:
        """Return `{name: copy of the value of key}` for each `name: key` pair in *keys*.

        The result is meant only for reading. If user code changes the dict or its values, the event
        fails.
        """
        values = {name: deepcopy(self.get(key)) for name, key in keys.items()}
        parts = [self._track(value) for value in values.values() if may_be_mutable(value)]
        self._copies.append(_Copies(values, dict(values), parts))
        return values

    def decode(self, json: bytes) -> Any:
        """Decode the JSON of a stored entry into a new object."""
        try:
            return self.store.table.values.decode(json)
        except Undecodable as error:
            self._report(error)
            raise

    def _report(self, error: Undecodable) -> None:
        if self._on_undecodable is not None:
            self._on_undecodable(error)

    def _json_of(self, value: Any, *, spare_for: str | None = None) -> bytes | None:
        """Return the JSON of *value*, or None if it cannot be encoded.

        Encoding also makes a copy, which we keep for the next event of the key *spare_for*.
        """
        spare = None if spare_for is None else self.store.spares.by_key.get(spare_for)
        try:
            json, copy = self.store.table.values.round_trip(value, spare)
        except Unencodable:
            return None  # not an error yet: the agent may fix the value before the event ends
        if spare_for is not None:
            self.store.spares.keep(spare_for, json, copy)
        return json

    def _track(self, value: Any) -> _TrackedValue:
        json = self._json_of(value)
        return _TrackedValue(value, json, deepcopy(value) if json is None else None)

    def _is_changed(self, tracked: _TrackedValue) -> bool:
        return tracked.differs_from(self._json_of(tracked.value), self.store.table.values)

    def check_copies(self) -> None:
        """Raise `RuntimeError` if user code has changed a read-only dict from `copies_of`."""
        for copies in self._copies:
            if not copies.has_same_items or any(map(self._is_changed, copies.parts)):
                raise RuntimeError(
                    f"{self.store.table.where}: the result of windows(key) was changed, but it is "
                    "only a copy; change table[key], or make a copy of your own"
                )

    def has(self, key: str) -> bool:
        """Return whether *key* has a value. Merely reading its default does not add the key."""
        if key in self._tracked_defaults:
            return self._is_changed(self._tracked[key])
        if key in self._assigned:
            return self._assigned[key] is not NO_VALUE
        return self._entry(key) is not None

    def assign(self, key: str, value: Any) -> None:
        """Set the value of *key*. Passing `NO_VALUE` deletes the key."""
        if key in self._assigned:
            had_value = self._assigned[key] is not NO_VALUE
        else:
            had_value = (self.read.get(key) or self._entry(key)) is not None
        self._growth += (value is not NO_VALUE) - had_value
        self._assigned[key] = value
        if key in self._tracked:
            del self._tracked[key]
            self._tracked_defaults.pop(key, None)

    def size(self) -> int:
        """Count the keys that have a value."""
        for key in list(self._tracked_defaults):
            if self._is_changed(self._tracked[key]):
                # The key was missing, but the agent has modified its default value, as in
                # `table[key].append(1)`. So the key now exists. Record an assignment, so that the
                # next call need not check the value again.
                self.assign(key, self._tracked[key].value)
        return max(0, len(self.store.visible()) + self._growth)

    def present_keys(self) -> list[str]:
        """List the keys that have a value."""
        values = self.store.visible() | self.changed_values()
        return [key for key, value in values.items() if value is not NO_VALUE]

    def changed_values(self) -> dict[str, Any]:
        """Return the values that the current event has assigned or modified in place, by key."""
        if not self._tracked:
            return self._assigned
        in_place = {
            key: tracked.value
            for key, tracked in self._tracked.items()
            if self._is_changed(tracked)
        }
        return self._assigned | in_place

    def encoded(self) -> Entries:
        """Encode the current event's changes as changelog entries.

        Raises:
            Unencodable: If a new value cannot be stored.
            Undecodable: If a change would overwrite a stored value that we cannot fully decode.
        """
        if self._copies:
            self.check_copies()
        values = self.store.table.values
        entries: Entries = {}
        for key, value in self._assigned.items():
            self._check_replaceable(key)
            if value is NO_VALUE:
                entries[key] = None
            else:
                json = None if type(value) in SCALARS else self._json_of(value, spare_for=key)
                entries[key] = self.store.entry_for(values.encode(value, json))
        for key, tracked in self._tracked.items():
            json = self._json_of(tracked.value, spare_for=key)
            if tracked.differs_from(json, values):
                self._check_replaceable(key)
                entries[key] = self.store.entry_for(values.encode(tracked.value, json))
        return entries

    def _check_replaceable(self, key: str) -> None:
        old = self.read[key]
        if old is None or key in self._read_whole:
            return
        try:
            self.store.table.values.check_replaceable(self.store.json_of(old))
        except Undecodable as error:
            self._report(error)
            raise
