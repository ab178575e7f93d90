"""`Operation`: a kind of HTTP request, identified by its route and its database changes.

One route may serve many operations, as with GraphQL, the grants of OAuth, a form with several
buttons, or a form that is refused and only notes that in the session.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Literal, NamedTuple

from effactor_interpreters.storage.schema import table_names
from effactor_interpreters.testing.races.comparing.outcomes import Row, Table, Tables


class Change(NamedTuple):
    """A change to a table: inserted rows (`+`), deleted rows (`-`), or an updated column."""

    table: str
    sign: Literal["+", "-", ""]
    column: str = ""

    @property
    def text(self) -> str:
        """The change as reports show it: `+table`, `-table` or `table.column`."""
        return f"{self.sign}{self.target}"

    @property
    def is_of_durable_runs(self) -> bool:
        """Whether the table is effactor's. Its changes depend on who admits a waiting request."""
        return self.table.rpartition(".")[2] in table_names()

    @property
    def target(self) -> str:
        return f"{self.table}.{self.column}" if self.column else self.table


class Operation(NamedTuple):
    """A kind of request. Requests with the same route and changes are raced only once.

    Attributes:
        route: The HTTP method and the path template, such as `POST /carts/{id}`.
        changes: The database changes, sorted. Empty for a request that was refused.
    """

    route: str
    changes: tuple[Change, ...]

    @property
    def tables(self) -> frozenset[str]:
        """The tables that the operation changes."""
        return frozenset(change.table for change in self.changes)


class TargetRow(NamedTuple):
    """The row that a request changed and that its URL identifies, such as cart 7 for `/carts/7`.

    Attributes:
        values: The row's values before the request, as strings, by column. The primary key comes
            first.
        changed: The columns that the request changed, or None if it deleted the row.
    """

    table: str
    values: dict[str, str]
    changed: frozenset[str] | None


class RowChange(NamedTuple):
    """An inserted row (*old* is None), a deleted row (*new* is None), or an updated row."""

    table: Table
    old: Row | None
    new: Row | None

    def columns(self) -> frozenset[str]:
        if self.old is None or self.new is None:
            return frozenset()
        values = zip(self.table.columns, self.old, self.new, strict=True)
        return frozenset(column.name for column, old, new in values if old != new)


def row_changes(before: Tables, after: Tables) -> Iterator[RowChange]:
    """Yield each row that differs between two database states."""
    for name in dict.fromkeys([*before, *after]):
        old = before.get(name)
        new = after.get(name)
        if old is not None and new is not None and old.columns == new.columns:
            yield from _changes_within(old, new) if old.rows != new.rows else ()
            continue
        if old is not None:
            yield from (RowChange(old, row, None) for row in old.rows)
        if new is not None:
            yield from (RowChange(new, None, row) for row in new.rows)


def _changes_within(old: Table, new: Table) -> Iterator[RowChange]:
    gone = _by_key(old, (Counter(old.rows) - Counter(new.rows)).elements())
    come = _by_key(new, (Counter(new.rows) - Counter(old.rows)).elements())
    for key in dict.fromkeys([*gone, *come]):
        yield RowChange(old, gone.get(key), come.get(key))


def _by_key(table: Table, rows: Iterable[Row]) -> dict[object, Row]:
    """Index rows by primary key, so that their old and new versions can be matched.

    If the table has no single-column primary key, the rows are indexed by position.
    """
    if not table.key:
        return dict(enumerate(rows))
    index = [column.name for column in table.columns].index(table.key)
    return {row[index]: row for row in rows}


def changes_between(before: Tables, after: Tables) -> tuple[Change, ...]:
    """Return the kinds of changes between two database states, sorted."""
    changes: set[Change] = set()
    for row in row_changes(before, after):
        if row.old is None or row.new is None:
            changes.add(Change(row.table.name, "+" if row.old is None else "-"))
        changes.update(Change(row.table.name, "", column) for column in row.columns())
    return tuple(sorted(changes))


def target_row(parameters: Sequence[str], before: Tables, after: Tables) -> TargetRow | None:
    """Find the updated or deleted row that one of the URL's path parameters identifies.

    The parameters are tried from right to left. Foreign key columns do not count as a match.
    """
    changed = [row for row in row_changes(before, after) if row.old is not None]
    tables = {row.table.name for row in changed}
    # A child that is deleted with its parent may have the same id, so the parent comes first.
    rows = sorted(changed, key=lambda row: _refers_to_other(row.table, tables))
    for parameter in reversed(parameters):
        for row in sorted(rows, key=lambda each: not _has_key(each, parameter)):
            assert row.old is not None
            columns = zip(row.table.columns, row.old, strict=True)
            ordered = sorted(columns, key=lambda each: each[0].name != row.table.key)
            values = {column.name: str(value) for column, value in ordered}
            own = (values[column.name] for column, _ in ordered if not column.target)
            if any(is_same_value(parameter, value) for value in own):
                return TargetRow(row.table.name, values, None if row.new is None else row.columns())
    return None


def _refers_to_other(table: Table, names: set[str]) -> bool:
    """Return whether *table* has a foreign key to another of the tables with these *names*."""
    others = names - {table.name}
    return any(column.target in others for column in table.columns)


def _has_key(row: RowChange, parameter: str) -> bool:
    assert row.old is not None
    values = zip(row.table.columns, row.old, strict=True)
    return any(c.name == row.table.key and is_same_value(parameter, str(v)) for c, v in values)


def is_same_value(parameter: str, stored: str) -> bool:
    """Return whether a path parameter equals a column value.

    The value may lack the parameter's hyphens, because UUIDs are stored without them in SQLite.
    """
    return stored in {parameter, parameter.replace("-", "")}
