"""`WindowedTable`: a table with a value for each key and window of time."""

from collections.abc import Callable, Collection, Iterator
from datetime import datetime
from typing import TYPE_CHECKING, Any, NoReturn, cast, final, override

from effactor._internal.quoting import outlined
from effactor.stream_agents._tables.drafts import Draft
from effactor.stream_agents._tables.table import BaseTable
from effactor.stream_agents._tables.values import may_be_mutable
from effactor.stream_agents._windows.store import Windowed


@final
class WindowValues[V](dict[datetime, V]):
    """A key's value in each window of an event, as a dict keyed by the window's start time.

    Its values may be changed in place. To replace them, assign the result of `map` to the table.
    `+=`, `-=` and `*=` make new values, as for a number, so write them on `table[key]` itself.
    """

    def _refuse(self, *_args: object, **_kwargs: object) -> NoReturn:
        raise TypeError(
            "table[key] is a copy, and a change of its windows would not be stored; write "
            "table[key] += ..., or table[key] = table[key].map(...)"
        )

    def _refuse_attribute(self, name: str, _value: object) -> NoReturn:
        raise TypeError(
            f"table[key] has a value for each window, and its attribute {name!r} would not be "
            f"stored; write: for value in table[key].values(): value.{name} = ..."
        )

    if not TYPE_CHECKING:
        __setattr__ = _refuse_attribute
        __setitem__ = __delitem__ = __ior__ = _refuse
        clear = pop = popitem = setdefault = update = _refuse

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        # By default, copying a dict subclass uses `__setitem__`, which this class forbids.
        return WindowValues, (dict(self),)

    def map[W](self, function: Callable[[V], W]) -> WindowValues[W]:
        """Return new values, with *function* applied to the value in each window."""
        return WindowValues({start: function(value) for start, value in self.items()})

    def __iadd__(self, other: Any) -> WindowValues[V]:
        return self.map(lambda value: value + other)

    def __isub__(self, other: Any) -> WindowValues[V]:
        return self.map(lambda value: value - other)

    def __imul__(self, other: Any) -> WindowValues[V]:
        return self.map(lambda value: value * other)


@final
class WindowedTable[V](BaseTable, Collection[Any]):
    """A table of values by key and time window. `app.Table(..., windows=...)` creates it.

    `table[key]` contains the values in the windows of the current event, and `table[key] += 1`
    changes each of them. Closed windows are not included. The table contains the keys that have a
    value in an open window. The rules for keys and readers are those of `Table`.
    """

    async def snapshot(self) -> dict[Any, dict[datetime, V]]:
        """Read the open windows of each key by their starts, as `Table.snapshot` reads values."""
        return {
            self._key_in_snapshot(text): {
                start: store.decode(store.entries[windows[start]]) for start in sorted(windows)
            }
            for store in cast("list[Windowed]", await self._tables.read(self._table))
            for text, windows in store.by_key.items()
        }

    def __getitem__(self, key: Any) -> WindowValues[V]:
        """Return the values in the open windows of the event, the oldest window first."""
        text = self._table.text_of(key)
        draft = self._own_draft(key, text)
        windows = self._windows_of_event(draft, text)
        default = self._table.default
        if not windows and default is not None and may_be_mutable(default()):
            # All windows for this event's time are already closed. The agent may be about to modify
            # the values in place, and that update would be silently lost. So mark the event as
            # late, as an assignment would.
            self._owners_changes().late_for = self._table
        return WindowValues({start: draft.get(windows[start]) for start in windows})

    def __setitem__(self, key: Any, values: WindowValues[V]) -> None:
        """Set the values of *key* in the windows that contain the current event.

        If none of those windows is still open, the event counts as late.
        """
        if not isinstance(values, WindowValues):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                f"{self._table.where} has a value for each window, got {outlined(values)}; "
                "write table[key] += ..., or table[key] = table[key].map(...)"
            )
        text = self._table.text_of(key)
        draft = self._own_draft(key, text)
        windows = self._windows_of_event(draft, text)
        for start, value in values.items():
            if start not in windows:
                raise ValueError(
                    f"{self._table.where}: this event is not in the window from {start}; assign "
                    "only values that come from this event's table[key]"
                )
            draft.assign(windows[start], value)
        if not windows:
            self._owners_changes().late_for = self._table

    if not TYPE_CHECKING:

        def __delitem__(self, key: object) -> NoReturn:
            raise TypeError(
                f"{self._table.where}: a key ends when its windows close, and cannot be deleted; "
                "to reset its values, write table[key] = table[key].map(...)"
            )

    def _windows_of_event(self, draft: Draft, text: str) -> dict[datetime, str]:
        """Return `{window start: changelog key}` for the current event's open windows.

        *text* is the encoded table key.
        """
        changes = self._owners_changes()
        if changes.is_closing_windows:
            raise RuntimeError(
                f"{self._table.where}: on_window_close has no event whose windows it could use; "
                "send the value to a topic, and change the table in an agent of that topic"
            )
        return _store_of(draft).windows_of_event(changes, text)

    def windows(self, key: Any) -> dict[datetime, V]:
        """Return a read-only dict with a key's value in each open window, by window start."""
        text = self._table.text_of(key)
        draft = self._draft_to_read(key, text)
        windows = _store_of(draft).by_key.get(text, {}) | _changed_windows(draft).get(text, {})
        return draft.copies_of({start: windows[start] for start in sorted(windows)})

    @override
    def __contains__(self, key: Any) -> bool:
        text = self._table.text_of(key)
        draft = self._draft_to_read(key, text)
        return text in _store_of(draft).by_key or text in _changed_windows(draft)

    @override
    def __iter__(self) -> Iterator[Any]:
        texts: list[str] = []
        for draft in self._drafts_to_list():
            texts += _store_of(draft).by_key | _changed_windows(draft)
        return self._usable_keys(texts)

    @override
    def __len__(self) -> int:
        size = 0
        for draft in self._drafts_to_list():
            stored = _store_of(draft).by_key
            size += len(stored) + sum(text not in stored for text in _changed_windows(draft))
        return size


def _store_of(draft: Draft) -> Windowed:
    return cast("Windowed", draft.store)


def _changed_windows(draft: Draft) -> dict[str, dict[datetime, str]]:
    """Return the changelog keys of the windows changed in *draft*, by table key and start."""
    windows: dict[str, dict[datetime, str]] = {}
    for window_key in draft.changed_values():
        of_key = windows.setdefault(Windowed.text_in(window_key), {})
        of_key[Windowed.start_in(window_key)] = window_key
    return windows
