"""`define_table`: turns the options of `App.Table` into a table of the right kind."""

from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from functools import partial
from inspect import isclass
from typing import Any, get_origin

from effactor._internal.arguments import Duration, check_callable, check_type, count, in_seconds
from effactor._internal.lazy_annotations import signature
from effactor._internal.type_aliases import unaliased
from effactor.programs._structure import require_function
from effactor.stream_agents._records.keys import check_key_type
from effactor.stream_agents._tables.app_tables import AppTables
from effactor.stream_agents._tables.stores import TableDefinition, TableStore
from effactor.stream_agents._tables.table import Table
from effactor.stream_agents._tables.values import ValueCodec
from effactor.stream_agents._windows.expiry import Expiring
from effactor.stream_agents._windows.kinds import Windows
from effactor.stream_agents._windows.store import Windowed
from effactor.stream_agents._windows.table import WindowedTable
from effactor.streams._event_fields import MAX_DURATION
from effactor.topics._topic import topic


def define_table(
    tables: AppTables,
    name: str,
    *,
    is_global: bool,
    default: Callable[[], Any] | None = None,
    windows: Windows | None = None,
    on_window_close: Callable[[Any, datetime, Any], object] | None = None,
    expires: Duration | None = None,
    type: Any = None,  # noqa: A002 - the same name as in `topic`
    key_type: Any = None,
    partitions: int | None = None,
) -> Table[Any] | WindowedTable[Any]:
    """Validate the arguments of `App.Table`, create the table and register it in *tables*."""
    where = f"table {name!r}"
    if tables.is_open:
        hint = "define it before that"
        raise RuntimeError(f"{where}: tables are read when the app starts; {hint}")
    _check_windows(where, windows, on_window_close, expires)
    if default is not None or windows is not None:
        require_function(where, "default", default, "the value of a key that has none")
    key_type = unaliased(key_type)
    check_key_type(where, key_type)
    value_type = unaliased(type)
    check_callable(where, "type", get_origin(value_type) or value_type, "a type", optional=True)
    if value_type is None:
        value_type = default if isclass(default) or get_origin(default) else Any
    if name in tables.definitions:
        raise ValueError(f"{where}: the app has a table of this name already")
    suffix = "changelog" if windows is None else "windows-changelog"
    table = TableDefinition(
        name=name,
        # `topic` validates the name.
        changelog=topic(f"{tables.app_id}-{name}-{suffix}", bytes).name,
        default=default,
        key_type=key_type,
        values=ValueCodec(name, value_type),
        partitions=None if partitions is None else count(where, "partitions", partitions),
        is_global=is_global,
        store_type=_store_type(where, windows, expires),
        on_close=on_window_close,
        has_windows=windows is not None,
    )
    tables.definitions[name] = table
    if windows is None:
        return Table(table, tables)
    return WindowedTable(table, tables)


def _check_windows(
    where: str, windows: Windows | None, on_close: Callable[..., object] | None, expires: object
) -> None:
    check_type(where, "windows", windows, Windows | None, "windows", "; write tumbling(60)")
    check_callable(where, "on_window_close", on_close, "a function", optional=True)
    if windows is not None and expires is not None:
        hint = "to keep a window for longer, write tumbling(..., late=...)"
        raise ValueError(f"{where}: expires is for tables without windows; {hint}")
    if on_close is None:
        return
    if windows is None:
        raise ValueError(f"{where}: on_window_close needs windows; write windows=tumbling(60)")
    with suppress(ValueError):  # a function written in C may have no signature
        try:
            signature(on_close).bind("key", "start", "value")
        except TypeError as error:
            what = "on_window_close must take the key, the start and the value of a window"
            raise TypeError(f"{where}: {what} ({error})") from None


def _store_type(
    where: str, windows: Windows | None, expires: Duration | None
) -> Callable[..., TableStore]:
    if windows is not None:
        return partial(Windowed, windows=windows)
    if expires is not None:
        seconds = in_seconds(where, "expires", expires, above=True, most=MAX_DURATION)
        return partial(Expiring, expires=seconds)
    return TableStore
