"""Tables of stream applications: values by key that are kept when a process ends.

The changes of an event become visible to others when the event has been handled. They are stored
together with its acknowledgement, so it counts once.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, MutableMapping
from contextlib import suppress
from copy import deepcopy
from dataclasses import replace
from datetime import datetime, timedelta
from inspect import isclass, signature
from typing import TYPE_CHECKING, Any, Generic, final, get_origin, overload

from typing_extensions import TypeVar, override

from effactor._arguments import Duration, check_callable, check_type, in_seconds
from effactor._quoting import quoted
from effactor._type_hints import unaliased
from effactor.programs._structure import a_function
from effactor.stream_agents._handling import Changes, current
from effactor.stream_agents._stores import (
    NONE,
    Entry,
    TableStore,
    can_change,
    check_key_type,
)
from effactor.stream_agents._timed_stores import Expiring, TimedStore, Windowed
from effactor.streams._event_time import LONGEST
from effactor.streams._windows import Windows
from effactor.topics._codecs import Codec
from effactor.topics._topic import Key, topic

if TYPE_CHECKING:
    from effactor_interpreters.runtime.interface.services import Services

V = TypeVar("V")
W = TypeVar("W")
D = TypeVar("D", default=Any)


def _changes(store: TableStore) -> Changes:
    changes = current()
    if changes is None:
        raise RuntimeError(f"{store.where}: only an agent that handles an event can do this")
    return changes


@final
class Table(MutableMapping[Any, V]):
    """A table of values by key. `app.Table(...)` creates it.

    A key is a string, an integer, a tuple or a model. All code can read the table. Only an agent
    that handles an event can change it, also in place. Reading a missing key returns the default
    and does not add the key.
    """

    def __init__(self, store: TableStore) -> None:
        self._store = store

    @override
    def __getitem__(self, key: Any) -> V:
        value: V = self._store.get(current(), self._store.text_of(key))
        if value is NONE:
            raise KeyError(key)
        return value

    @override
    def __setitem__(self, key: Any, value: V) -> None:
        store = self._store
        store.change(_changes(store), store.text_of(key), value)

    @override
    def __delitem__(self, key: Any) -> None:
        if key not in self:
            raise KeyError(key)
        self[key] = NONE

    @override
    def clear(self) -> None:
        for key in self:
            del self[key]

    @override
    def popitem(self) -> tuple[Any, V]:
        draft = _changes(self._store).drafts[self._store]
        while self:
            for key in draft.left:  # to begin anew each time would pass all removed keys
                if key in self:
                    return key, self.pop(key)
            draft.left = iter(self)
        raise KeyError(f"{self._store.where} is empty")

    # As of a `dict`, these do not ask for the default of the table.

    @overload
    def get(self, key: Any, default: None = None) -> V | None: ...
    @overload
    def get(self, key: Any, default: V | W) -> V | W: ...
    @override
    def get(self, key: Any, default: Any = None) -> Any:
        return self[key] if key in self else default  # noqa: SIM401 - this is `get`

    @overload
    def pop(self, key: Any) -> V: ...
    @overload
    def pop(self, key: Any, default: V | W) -> V | W: ...
    @override
    def pop(self, key: Any, default: Any = NONE) -> Any:
        if key not in self and default is not NONE:
            return default
        value = self[key]
        del self[key]
        return value

    @override
    def setdefault(self, key: Any, default: Any = None) -> V:
        if key not in self:
            self[key] = default
        return self[key]

    @override
    def __contains__(self, key: Any) -> bool:
        return self._store.has(current(), self._store.text_of(key))

    @override
    def __iter__(self) -> Iterator[Any]:
        store, changes = self._store, current()
        values = store.visible() | ({} if changes is None else changes.drafts[store].changed())
        return (store.key_of(text) for text, value in values.items() if value is not NONE)

    @override
    def __len__(self) -> int:
        return self._store.size(current())

    @override
    def __repr__(self) -> str:
        return f"<Table {self._store.name}>"


@final
class WindowValues(dict[datetime, V]):
    """The values of a key in the windows of an event, by the starts of the windows."""

    def map(self, function: Callable[[V], W]) -> WindowValues[W]:
        """Change the value in each window."""
        return WindowValues({start: function(value) for start, value in self.items()})

    def __iadd__(self, other: Any) -> WindowValues[V]:
        return self.map(lambda value: value + other)

    def __isub__(self, other: Any) -> WindowValues[V]:
        return self.map(lambda value: value - other)

    def __imul__(self, other: Any) -> WindowValues[V]:
        return self.map(lambda value: value * other)


@final
class WindowedTable(Collection[Any], Generic[V]):
    """A table of values by key and time window. `app.Table(..., windows=...)` creates it.

    `table[key]` contains the values in the windows of the current event, and `table[key] += 1`
    changes each of them. Closed windows are not included. The table contains the keys that have a
    value in an open window.
    """

    def __init__(self, store: Windowed) -> None:
        self._store = store

    def __getitem__(self, key: Any) -> WindowValues[V]:
        """Return the values in the open windows of the event, the oldest window first."""
        store, (changes, slots) = self._store, self._slots(key)
        if not slots and changes.consumer.concurrency == 1 and store.default:
            # There is nothing that it could change in place.
            changes.late = store if can_change(store.default()) else changes.late
        return WindowValues({start: store.get(changes, slot) for start, slot in slots.items()})

    def __setitem__(self, key: Any, values: WindowValues[V]) -> None:
        """Change the values in the windows of the event. An event without open windows is late."""
        if not isinstance(values, WindowValues):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                f"table {self._store.name!r} has a value for each window, got {quoted(values)}; "
                "write table[key] += ..., or table[key] = table[key].map(...)"
            )
        store, (changes, slots) = self._store, self._slots(key)
        for start, slot in slots.items():
            if start in values:
                store.change(changes, slot, values[start])
        if not slots:
            store.check(changes, "")
            changes.late = store

    def _slots(self, key: Any) -> tuple[Changes, dict[datetime, Key]]:
        store, changes, text = self._store, _changes(self._store), self._store.text_of(key)
        if changes.is_reporting:
            raise RuntimeError(
                f"{store.where}: on_window_close has no event whose windows it could use; send the "
                "value to a topic, and change the table in an agent of that topic"
            )
        return changes, {start: store.slot(text, start) for start in store.timing(changes).starts}

    def windows(self, key: Any) -> dict[datetime, V]:
        """Return copies of the values of a key in all open windows, by the start of the window."""
        store, changes, slots = self._store, current(), self._open(key)
        return {start: deepcopy(store.get(changes, slots[start])) for start in sorted(slots)}

    def _open(self, key: Any) -> dict[datetime, Key]:
        store, changes, text = self._store, current(), self._store.text_of(key)
        starts = changes.timings[store].starts if changes and store in changes.timings else ()
        own = {at: slot for at in starts if store.has(changes, slot := store.slot(text, at))}
        return store.open_windows().get(text, {}) | own

    def _added(self) -> list[Key]:
        store, changes, known = self._store, current(), self._store.open_windows()
        texts = map(store.text_in, changes.drafts[store].changed() if changes else ())
        return [text for text in dict.fromkeys(texts) if text not in known]

    @override
    def __contains__(self, key: Any) -> bool:
        return bool(self._open(key))

    @override
    def __iter__(self) -> Iterator[Any]:
        return map(self._store.key_of, [*self._store.open_windows(), *self._added()])

    @override
    def __len__(self) -> int:
        return len(self._store.open_windows()) + len(self._added())

    @override
    def __repr__(self) -> str:
        return f"<WindowedTable {self._store.name}>"


@final
class Tables:
    """The tables of an app in one process: it listens to their changelogs."""

    def __init__(self, app: str, codec: Codec | None = None) -> None:
        """Begin without tables; *app* is the id of the app, and *codec* has its own types."""
        self._app = app
        self._codec = codec or Codec()
        self._stores: dict[str, TableStore] = {}  # by the name of the changelog
        self.timed: list[TimedStore] = []
        self._detach: list[Callable[[], None]] = []  # while it listens

    @overload
    def table(
        self,
        name: str,
        *,
        default: Callable[[], D] | None = None,
        expires: Duration | None = None,
        type: Any = None,
        key_type: Any = None,
    ) -> Table[D]: ...
    @overload
    def table(
        self,
        name: str,
        *,
        default: Callable[[], V],
        windows: Windows,
        on_window_close: Callable[[Any, datetime, V], object] | None = None,
        type: Any = None,
        key_type: Any = None,
    ) -> WindowedTable[V]: ...
    def table(
        self,
        name: str,
        *,
        default: Callable[[], Any] | None = None,
        windows: Windows | None = None,
        on_window_close: Callable[[Any, datetime, Any], object] | None = None,
        expires: Duration | None = None,
        type: Any = None,  # noqa: A002 - as of `topic`
        key_type: Any = None,
    ) -> Table[Any] | WindowedTable[Any]:
        """Define a table, before the app starts.

        Args:
            name: Name of the table.
            default: A function that returns the value of a missing key, such as `int`. None to
                raise `KeyError`.
            windows: The result of `tumbling` or `hopping`, for a value in each window.
            on_window_close: A function, `def` or `async def`, that gets the key, the start and the
                value of each window that closes. What it sends and changes is part of the event
                that closes the window.
            expires: Seconds after its last change at which a key is removed; None for never.
            type: The type of the values. None for *default*, if it is a class.
            key_type: The type of the keys, if they are models, or tuples of more than strings and
                numbers.

        Raises:
            ValueError: If the name is in use, *on_window_close* is given without *windows*, or
                *expires* with them.
        """
        where = f"table {name!r}"
        if self._detach:
            hint = "define it before that"
            raise RuntimeError(f"{where}: tables are read when the app starts; {hint}")
        check_type(where, "windows", windows, Windows | None, "windows", "; write tumbling(60)")
        if default is not None or windows is not None:
            a_function(where, "default", default, "the value of a key that has none")
        check_callable(where, "on_window_close", on_window_close, "a function", optional=True)
        if windows is None and on_window_close is not None:
            raise ValueError(f"{where}: on_window_close needs windows; write windows=tumbling(60)")
        if windows is not None and expires is not None:
            hint = "to keep a window for longer, write tumbling(..., late=...)"
            raise ValueError(f"{where}: expires is for tables without windows; {hint}")
        with suppress(ValueError):  # a function in C may not tell its parameters
            try:
                signature(on_window_close or print).bind("key", "start", "value")
            except TypeError as error:
                what = "on_window_close must take the key, the start and the value of a window"
                raise TypeError(f"{where}: {what} ({error})") from None
        check_key_type(where, key_type)
        check_callable(where, "type", get_origin(type) or unaliased(type), "a type", optional=True)
        if type is None:
            type = default if isclass(default) or get_origin(default) else Any  # noqa: A001
        if name in [store.name for store in self._stores.values()]:
            raise ValueError(f"{where}: the app has a table of this name already")
        kind: Any = int | float if type is int else type
        of: Any = Entry
        suffix = "changelog" if windows is None else "windows-changelog"
        changelog = topic(f"{self._app}-{name}-{suffix}", of[kind] | datetime | None, compact=True)
        hint = f"declare the type of its values, as in app.Table({name!r}, type=list[Order])"
        codec = changelog.codec.including(self._codec).with_hint(hint)
        changelog = replace(changelog, codec=codec, external=True)
        common = name, changelog, default, type, key_type
        store: TableStore
        if windows is not None:
            store = Windowed(*common, windows, on_window_close)
        elif expires is not None:
            expires = in_seconds(where, "expires", expires, above=True, most=LONGEST)
            store = Expiring(*common, timedelta(seconds=expires))
        else:
            store = TableStore(*common)
        self._stores[changelog.name] = store
        self.timed += [store] if isinstance(store, TimedStore) else []
        return WindowedTable(store) if isinstance(store, Windowed) else Table(store)

    def __len__(self) -> int:
        return len(self._stores)

    async def restore(self, system: Services) -> None:
        """Read all tables from their changelogs, before the first event is handled."""
        broker = system.groups.broker
        changelogs = [store.changelog for store in self._stores.values()]
        self._detach = [broker.attach(self), *map(broker.listen, changelogs)]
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
