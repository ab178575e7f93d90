"""Tables of stream applications: values by key that are kept when a process ends.

The changes of an event become visible to others when the event has been handled. If the event is
delivered again, it changes nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, MutableMapping
from datetime import datetime
from functools import partial
from inspect import isclass
from typing import TYPE_CHECKING, Any, Generic, final, get_origin, overload

from typing_extensions import TypeVar, override

from effactor._arguments import check_type
from effactor._quoting import quoted
from effactor.programs._structure import a_function
from effactor.stream_agents._changes import NONE, Store, can_change, copied
from effactor.stream_agents._table_rules import Entry
from effactor.streams._windows import Windows
from effactor.topics._topic import Key, topic

if TYPE_CHECKING:
    from effactor_interpreters.runtime.system.system import System

V = TypeVar("V")
W = TypeVar("W")


@final
class Table(MutableMapping["Key", V]):
    """A table of values by key. A key is a string or an integer. `app.Table(...)` creates it.

    All code can read the table. Only an agent that handles an event can change it, also in place.
    Reading a missing key returns the default and does not add the key.
    """

    def __init__(self, store: Store) -> None:
        self._store = store

    @override
    def __getitem__(self, key: Key) -> V:
        store = self._store
        value: Any = store.value(key)
        if value is NONE:
            if store.default is None:
                raise KeyError(key)
            value = store.default()
        if can_change(value) and store.changed().get(key) is not value:
            before, value = value, copied(store.name, value)
            store.lend(key, before, value)
        return value  # type: ignore[no-any-return]

    @override
    def __setitem__(self, key: Key, value: V) -> None:
        self._store.change(key, value)

    @override
    def __delitem__(self, key: Key) -> None:
        if key not in self:
            raise KeyError(key)
        self._store.change(key, NONE)

    # As of a `dict`, these do not ask for the default of the table.

    @overload
    def get(self, key: Key, default: None = None) -> V | None: ...
    @overload
    def get(self, key: Key, default: V | W) -> V | W: ...
    @override
    def get(self, key: Key, default: Any = None) -> Any:
        return self[key] if key in self else default  # noqa: SIM401 - this is `get`

    @overload
    def pop(self, key: Key) -> V: ...
    @overload
    def pop(self, key: Key, default: V | W) -> V | W: ...
    @override
    def pop(self, key: Key, default: Any = NONE) -> Any:
        if key not in self and default is not NONE:
            return default
        value = self[key]
        del self[key]
        return value

    @override
    def setdefault(self, key: Key, default: Any = None) -> V:
        if key not in self:
            self[key] = default
        return self[key]

    @override
    def __contains__(self, key: Any) -> bool:
        return self._store.has(key)

    @override
    def __iter__(self) -> Iterator[Key]:
        keys = dict.fromkeys([*self._store.entries, *self._store.changed()])
        return iter([key for key in keys if key in self])

    @override
    def __len__(self) -> int:
        return sum(1 for _ in self)

    @override
    def __repr__(self) -> str:
        return f"<Table {self._store.name}>"


@final
class Values(dict[datetime, V]):
    """The values of a key in the windows of an event, by the starts of the windows."""

    def map(self, function: Callable[[V], W]) -> Values[W]:
        """Change the value in each window."""
        return Values({start: function(value) for start, value in self.items()})

    def __iadd__(self, other: Any) -> Values[V]:
        return self.map(lambda value: value + other)

    def __isub__(self, other: Any) -> Values[V]:
        return self.map(lambda value: value - other)

    def __imul__(self, other: Any) -> Values[V]:
        return self.map(lambda value: value * other)


@final
class WindowedTable(Collection["Key"], Generic[V]):
    """A table of values by key and time window. `app.Table(..., windows=...)` creates it.

    `table[key]` contains the values in the windows of the current event, and `table[key] += 1`
    changes each of them. Closed windows are not included. The table contains the keys that have a
    value in an open window.
    """

    def __init__(self, store: Store, windows: Windows, default: Callable[[], V]) -> None:
        self._store = store
        self._windows = windows
        self._default = default

    def __getitem__(self, key: Key) -> Values[V]:
        """Return the values in the open windows of the event, the oldest window first."""
        known, changes = self._known(key), self._store.changes()
        _, starts = self._store.windows_of(changes)
        if not starts and changes.concurrency == 1 and can_change(self._default()):
            changes.late[self._store] = None  # there is nothing that it could change in place
        values = Values(
            (start, known[start] if start in known else self._default()) for start in starts
        )
        if any(map(can_change, values.values())) and key not in self._store.changed():
            before, values = values, values.map(partial(copied, self._store.name))
            self._store.lend(key, known | before, known | values)
        return values

    def __setitem__(self, key: Key, values: Values[V]) -> None:
        """Change the values in the windows of the event. An event without open windows is late."""
        if not isinstance(values, Values):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                f"table {self._store.name!r} has a value for each window, got {quoted(values)}; "
                "write table[key] += ..., or table[key] = table[key].map(...)"
            )
        changes = self._store.changes()
        _, starts = self._store.windows_of(changes)
        if starts:
            self._store.change(key, self._known(key) | values)
        else:
            self._store.check(changes, key)
            changes.late[self._store] = None

    def windows(self, key: Key) -> dict[datetime, V]:
        """Return the values of a key in all open windows, by the start of the window."""
        store = self._store
        entry = store.entries.get(key)
        if entry is None:
            return {}
        clock = store.contents.clocks[entry.partition]
        if self._windows.time is None and store.system is not None:
            clock = max(clock, store.system.world.now())  # also if no event has come since
        return self._windows.open_in(entry.value, clock)

    def _known(self, key: Key) -> dict[datetime, V]:
        value = self._store.value(key)
        return {} if value is NONE else value

    @override
    def __contains__(self, key: Any) -> bool:
        return bool(self.windows(key))

    @override
    def __iter__(self) -> Iterator[Key]:
        return iter([key for key in self._store.entries if key in self])

    @override
    def __len__(self) -> int:
        return sum(1 for _ in self)

    @override
    def __repr__(self) -> str:
        return f"<WindowedTable {self._store.name}>"


@final
class Tables:
    """The tables of an app in one process: it listens to their changelogs."""

    def __init__(self, app: str) -> None:
        """Begin without tables; *app* is the id of the app."""
        self._app = app
        self._stores: dict[str, Store] = {}  # by the name of the changelog
        self._detach: list[Callable[[], None]] = []  # while it listens

    @overload
    def table(self, name: str, *, type: Any = None) -> Table[Any]: ...
    @overload
    def table(self, name: str, *, default: Callable[[], V], type: Any = None) -> Table[V]: ...
    @overload
    def table(
        self, name: str, *, default: Callable[[], V], windows: Windows, type: Any = None
    ) -> WindowedTable[V]: ...
    def table(
        self,
        name: str,
        *,
        default: Callable[[], Any] | None = None,
        windows: Windows | None = None,
        type: Any = None,  # noqa: A002 - as of `topic`
    ) -> Table[Any] | WindowedTable[Any]:
        """Define a table, before the app starts.

        Args:
            default: A function that returns the value of a missing key, such as `int`. None to
                raise `KeyError`.
            type: The type of the values, for a broker on a server. None for *default*, if it is a
                class.
        """
        where = f"table {name!r}"
        if self._detach:
            hint = "define it before that"
            raise RuntimeError(f"{where}: tables are read when the app starts; {hint}")
        check_type(where, "windows", windows, Windows | None, "windows", "; write tumbling(60)")
        if default is not None or windows is not None:
            a_function(where, "default", default, "the value of a key that has none")
        if type is None:
            type = default if isclass(default) or get_origin(default) else Any  # noqa: A001
        if name in [store.name for store in self._stores.values()]:
            raise ValueError(f"{where}: the app has a table of this name already")
        kind: Any = int | float if type is int else type
        of: Any = Entry
        entry = of[kind if windows is None else dict[datetime, kind]]
        suffix = "changelog" if windows is None else "windows-changelog"
        changelog = topic(f"{self._app}-{name}-{suffix}", entry | None, compact=True)
        store = self._stores[changelog.name] = Store(name, changelog, default, windows)
        if windows is None or default is None:
            return Table(store)
        return WindowedTable(store, windows, default)

    def __len__(self) -> int:
        return len(self._stores)

    async def restore(self, system: System) -> None:
        """Read all tables from their changelogs, before the first event is handled."""
        broker = system.topics.broker
        self._detach = [
            broker.attach(self),
            *(broker.listen(s.changelog) for s in self._stores.values()),
        ]
        for store in self._stores.values():
            await store.restore(system)

    def close(self) -> None:
        """Follow the changelogs no longer. The tables keep what they have."""
        while self._detach:
            self._detach.pop(0)()

    def wants(self, name: str) -> bool:
        """Tell whether a topic is the changelog of a table."""
        return name in self._stores

    def receive(self, name: str, message: Any, key: Key | None, sender: Any) -> None:
        """Take an entry of a changelog."""
        store = self._stores.get(name)
        if store is not None and key is not None:
            store.receive(key, message)

    def lost(self, topic: str, message: Any, reason: str) -> None:
        """Nothing is lost here: a compact topic keeps what tables need."""
