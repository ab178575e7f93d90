"""`Changes`: what an event changes in tables; `Store`: what a table has in this process.

Every process of an app has all its tables whole. A change goes to all of them through the table's
changelog, a compact topic, and a process that starts reads it first.
"""

from __future__ import annotations

from copy import deepcopy
from dataclasses import dataclass, fields
from datetime import date, datetime, timedelta
from decimal import Decimal
from functools import partial
from typing import TYPE_CHECKING, Any, Final, final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.stream_agents._handling import Handling
from effactor.stream_agents._table_rules import Contents, Entry, Origin, origin_of
from effactor.streams._stream import HANDLED
from effactor.topics._broker import Output
from effactor.topics._codecs import Encoded
from effactor_interpreters.runtime.messages.dead_letters import LATE

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.streams._windows import Windows
    from effactor.topics._topic import Key, Topic
    from effactor_interpreters.runtime.system.system import System

NONE: Final[Any] = object()
"""Stands for the value of a key that has none."""


_FIXED: Final = {int, str, float, bool, type(None), bytes, Decimal, datetime, date, timedelta}


def can_change(value: Any) -> bool:
    """Tell whether a value may be changed in place: all but those of which we know better."""
    if type(value) in _FIXED:
        return False
    if isinstance(value, tuple | frozenset):
        return any(can_change(part) for part in value)  # pyright: ignore[reportUnknownVariableType]
    settings = getattr(value, "__dataclass_params__", None)
    if settings is None or not settings.frozen:
        return True
    return any(can_change(getattr(value, each.name)) for each in fields(value))


def copied(table: str, value: Any) -> Any:
    """Return a copy of a value, which code may change in place."""
    copy = deepcopy(value)
    if copy != value:
        what = "a change inside this value cannot be detected, because its copy is not equal"
        hint = "use a Record or a dataclass, or define __eq__"
        raise TypeError(f"table {table!r}: {quoted(value)}: {what}; {hint}")
    return copy


@final
class Changes(Handling):
    """What an event changes in tables. Nothing of it counts before `count`.

    A loop over events makes one for each. It calls `count` when the event has been handled, or
    `forget` if that has failed, and acknowledges the event together with the `outputs`.
    """

    def __init__(
        self, event: Any, time: datetime, name: str = "", group: str = "", *, concurrency: int = 1
    ) -> None:
        """Begin. From now on, this task changes tables for this event.

        Args:
            name: Its id, such as `orders/3/1207`; "" if it comes from no topic.
            group: The consumer group, if the event comes again until it is acknowledged; or "".
        """
        self.event: Final = event
        self.time: Final = time
        self.origin: Origin = origin_of(name, group)  # of the last event, if it stands for a list
        self.concurrency: Final = concurrency
        self.values: Final[dict[Store, dict[Key, Any]]] = {}  # also those that were lent
        # What the values were that code has got to read, or to change in place.
        self.lent: Final[dict[tuple[Store, Key], Any]] = {}
        self.read: Final[dict[tuple[Store, Key], Entry[Any] | None]] = {}  # what it has seen first
        # The latest event time, and the open windows of the event, for tables with windows.
        self.windows: Final[dict[Store, tuple[datetime, list[datetime]]]] = {}
        self.late: Final[dict[Store, None]] = {}  # for which all its windows have closed
        self.is_alone: Final = _current() is None
        super().__init__()

    def has_only_read(self, store: Store, key: Key) -> bool:
        """Tell whether a value that was lent is as it was."""
        return (store, key) in self.lent and self.lent[store, key] == self.values[store][key]

    @override
    def check(self) -> None:
        self._prepared()

    def _prepared(self) -> list[tuple[Store, Key, Entry[Any] | None, Output]]:
        """Do all that can fail, for all tables, and change nothing."""
        return [
            (store, key, entry, store.output(key, entry))
            for store, values in self.values.items()
            for key, entry in store.entries_of(self, values).items()
        ]

    @override
    def count(self) -> None:
        if self.is_over:
            return
        for store, key, entry, output in self._prepared():
            store.send(key, entry)
            self.outputs.append(output)
        self.is_over = True
        for store in self.late:
            store.refuse(self)


def _current() -> Changes | None:
    """Return what the event changes that this task handles; None if it handles none."""
    changes = HANDLED.get()
    return changes if type(changes) is Changes and not changes.is_over else None


@dataclass(eq=False, repr=False)
class Store:
    """What a table has in this process, with or without windows."""

    name: str
    changelog: Topic[Any]
    default: Callable[[], Any] | None
    windows: Windows | None

    def __post_init__(self) -> None:
        self.contents: Contents[Any] = Contents(self.name)
        self.system: System | None = None  # once the table has been restored
        self._early: list[tuple[Key, Any]] | None = None  # what comes while it is restored
        self._expiries: dict[int | None, datetime] = {}  # when to look for closed windows

    async def restore(self, system: System) -> None:
        """Read the changelog, as far as it has come; `receive` gets the rest."""
        self.contents, self._early, self._expiries = Contents(self.name), [], {}
        latest = await system.topics.broker.latest(self.changelog)
        for key, entry in (*latest.items(), *self._early):
            self._apply(key, entry)
        self._early, self.system = None, system

    def receive(self, key: Key, entry: Any) -> None:
        """Take an entry of the changelog, which may be `Encoded`."""
        if self._early is None:
            self._apply(key, entry)
        else:
            self._early.append((key, entry))

    def _apply(self, key: Key, entry: Any) -> None:
        decode = self.changelog.codec.decode
        self.contents.apply(key, decode(entry) if isinstance(entry, Encoded) else entry)

    @property
    def entries(self) -> dict[Key, Entry[Any]]:
        """What the changelog says of each key."""
        if self.system is None:
            raise RuntimeError(f"table {self.name!r} has no values before its app has started")
        return self.contents.entries

    # ------------------------------------------------------------ for the event that is handled

    def changes(self) -> Changes:
        """Return what the event changes."""
        changes = _current()
        if changes is None:
            where = f"table {self.name!r}"
            raise RuntimeError(f"{where}: only an agent that handles an event can do this")
        return changes

    def changed(self) -> dict[Key, Any]:
        """Return the values that the event has changed, and those that it may change in place."""
        changes = _current()
        return {} if changes is None else changes.values.get(self, {})

    def lend(self, key: Key, before: Any, value: Any) -> None:
        """Let the event read a value, or change it in place; *before* is an equal one."""
        changes = _current()
        if changes is not None:
            values = changes.values.setdefault(self, {})
            if key not in values:  # else it has been removed
                changes.lent[self, key] = before
            values[key] = value

    def value(self, key: Key) -> Any:
        """Return the value of a key as the event sees it, or `NONE`."""
        entry = self.entries.get(key)
        value = NONE if entry is None else entry.value
        changes = _current()
        if changes is None:
            return value
        changes.read.setdefault((self, key), entry)
        return self.changed().get(key, value)

    def has(self, key: Key) -> bool:
        """Tell whether a key has a value, as the event sees it. To read a key does not add it."""
        changes = _current()
        if changes is not None and changes.has_only_read(self, key):
            return key in self.entries
        return self.value(key) is not NONE

    def change(self, key: Key, value: Any) -> None:
        """Let the event change the value of a key, or remove it with `NONE`."""
        changes = self.changes()
        self.check(changes, key)
        changes.lent.pop((self, key), None)
        changes.values.setdefault(self, {})[key] = value

    def check(self, changes: Changes, key: Key) -> None:
        """Make sure that an event may change a key."""
        where = f"table {self.name!r}"
        if changes.concurrency > 1:
            raise RuntimeError(
                f"{where}: an agent with concurrency={changes.concurrency} can only read tables, "
                "because it handles events out of order"
            )
        if not changes.is_alone:
            raise RuntimeError(
                f"{where}: this code handles several events together, such as the events of a "
                "join; send the result to a topic, and change the table in an agent of that topic"
            )
        if not isinstance(key, str | int):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(f"{where}: a key must be a string or an integer, got {quoted(key)}")
        self.contents.check(key, changes.origin)

    def entries_of(self, changes: Changes, values: dict[Key, Any]) -> dict[Key, Entry[Any] | None]:
        """Return the new entries that the changes of an event make. This changes nothing."""
        contents, origin = self.contents, changes.origin
        clock = changes.windows[self][0] if self in changes.windows else None
        entries: dict[Key, Entry[Any] | None] = {}
        for key, value in values.items():
            if (self, key) in changes.lent:
                if changes.has_only_read(self, key):
                    continue
                self.check(changes, key)
            old = contents.entries.get(key)
            if contents.has_counted(origin, key):
                continue
            if changes.read.get((self, key), old) != old:
                raise RuntimeError(
                    f"table {self.name!r}: another agent has changed {quoted(key)} while this "
                    "event was handled; change a key in only one agent, or try again"
                )
            if self.windows is not None and clock is not None:
                value = self.windows.open_in(value, clock)  # noqa: PLW2901 - without the closed ones
            entries[key] = None if value is NONE else contents.changed(key, value, origin, clock)
        if entries and clock is not None:
            entries = self._expired(clock, origin) | entries
        return entries

    def output(self, key: Key, entry: Entry[Any] | None) -> Output:
        """Prepare an entry for the changelog, which refuses what cannot travel."""
        assert self.system is not None
        publication = self.system.topics.broker.prepare(self.changelog, entry, key)
        return Output(publication, partial(self.contents.settle, key, entry))

    def send(self, key: Key, entry: Entry[Any] | None) -> None:
        """Let an entry count. This cannot fail."""
        self.contents.send(key, entry)
        if self.windows is not None and entry is not None and entry.clock is not None:
            partition, clock = entry.partition, entry.clock
            if clock >= self._expiries.get(partition, clock):
                self._expiries[partition] = clock + self.windows.size + self.windows.late

    # ------------------------------------------------------------ windows

    def windows_of(self, changes: Changes) -> tuple[datetime, list[datetime]]:
        """Return the latest event time, and the open windows of the event, the oldest first."""
        windows = self.windows
        if self not in changes.windows and windows is not None:
            time = windows.time_of(changes.event, changes.time)
            clock = self.contents.clock(changes.origin.partition, time)
            starts = [start for start in windows.starts(time) if windows.is_open(start, clock)]
            changes.windows[self] = clock, starts
        return changes.windows[self]

    def _expired(self, clock: datetime, origin: Origin) -> dict[Key, Entry[Any] | None]:
        """Find the keys whose windows have closed, once in the time that a window is open."""
        windows, partition = self.windows, origin.partition
        if windows is None or clock < self._expiries.get(partition, clock):
            return {}
        return {
            key: None
            for key, entry in self.contents.entries.items()
            if entry.partition == partition
            and not any(windows.is_open(start, clock) for start in entry.value)
        }

    def refuse(self, changes: Changes) -> None:
        """Make a dead letter of an event that is late, unless it was counted before."""
        if self.system is not None and not self.contents.has_counted(changes.origin):
            clock, _ = changes.windows[self]
            reason = f"its windows were already closed at the event time {clock}"
            self.system.dead_letter(changes.event, f"table {self.name}", reason, LATE)
