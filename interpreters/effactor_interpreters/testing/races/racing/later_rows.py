"""`LaterRows`: add to the state before a request the rows that its test has added afterwards.

A test lets one user redeem a code, creates a second user, and expects a refusal. The two requests
can only be raced from a state that has both the unused code and the second user.

We divide what happened between the two requests into *steps*: each writing request, and the test's
own code before and after it. A step is taken whole or not at all, because a part of it could break
an invariant of the service, such as a counter that matches a number of rows.

Invariant: a step is taken only if it could also have come before the earlier request:

* It alters no table, and changes or deletes no older row. Django's `last_login`, its deleted
  sessions, and a column that both raced requests update do not count.
* Its rows refer to no row that would be missing, by a foreign key or by a name such as `team_id`.
* It adds nothing to a table from which the earlier request has deleted.
* If it is a request, it reads no table that the earlier request has changed. A table that was only
  updated, and to which we add rows, is allowed: a login reads the table of users.

The database itself refuses rows that violate a unique constraint. `pair_race` also sends the two
requests sequentially from the new state. The first must leave the added rows alone, and the second
must be refused as in its test. If the refused request may need rows that we cannot take, the pair
is not raced. We cannot know a rule that only the service's code enforces, such as "one open round
at a time".

Rejected: undoing the earlier request in the state before the later one. That state may lack the
first user's session, because Django deletes it when the same client logs in again.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from effactor_interpreters.simulation.choices.servers import ServerUrl
from effactor_interpreters.testing.races.capture import django_support
from effactor_interpreters.testing.races.capture.operations import Change, RowChange, row_changes
from effactor_interpreters.testing.races.capture.recording import RecordedRequest, State
from effactor_interpreters.testing.races.capture.sqlite_copies import image_with, tables_in
from effactor_interpreters.testing.races.comparing.databases.snapshots import Snapshot
from effactor_interpreters.testing.races.comparing.outcomes import Column, Row, Table, Tables
from effactor_interpreters.testing.races.comparing.statements import (
    bare_name,
    is_plain_insert,
    names_table,
)
from effactor_interpreters.testing.races.racing.pairs import Start, has_unseen_statements

type _Database = ServerUrl | str
"""The URL of a server database, or the name of an SQLite database."""

_REDIS: Final = "redis:"


def not_combined(obstacle: str) -> str:
    """Return the reason why a pair is not raced, if *obstacle* keeps the later rows out."""
    return (
        "create both users first, and log them in; the rows from before the first request cannot "
        f"be combined with the later rows, because {obstacle}"
    )


class _Step(NamedTuple):
    """A request between the two raced requests, or the test's own code if *request* is None."""

    before: State
    after: State
    request: RecordedRequest | None = None


def _steps(start: Start, between: Sequence[RecordedRequest]) -> Iterator[_Step]:
    # A request's state has only the SQLite databases that it uses, so carry the others forward.
    state = start.own.after
    for request in between:
        before = request.before.completed_by(state)
        yield _Step(state, before)
        state = request.after.completed_by(before)
        yield _Step(before, state, request)
    yield _Step(state, start.other.before.completed_by(state))


class LaterRows:
    """The rows that were added between the two requests of *start*.

    Args:
        between: The writing requests that the test has sent between them, in order.

    Attributes:
        obstacle: Why we have left out rows that the later request may need, or "".
    """

    def __init__(self, start: Start, between: Sequence[RecordedRequest]) -> None:
        self.obstacle: str = ""
        self._start = start
        self._of_images: dict[bytes, Tables] = {}
        databases: list[_Database] = [*start.own.before.servers, *start.own.before.images]
        self._added: dict[_Database, dict[str, Table]] = {each: {} for each in databases}
        self._has_rows_of_test = False
        self._redis_sources: list[State] = []
        # Both the accepted and the refused request have made these changes. So they are the
        # bookkeeping of any request, such as a middleware's counter.
        self._routine = set(start.own.operation.changes) & set(start.other.operation.changes)
        for step in _steps(start, between):
            self._consider(step)

    @property
    def may_matter(self) -> bool:
        """Whether the later request may behave differently with the added rows."""
        tables = [table for each in self._added.values() for table in each.values() if table.rows]
        is_for_someone = self._has_rows_of_test or self._may_have_two_users()
        return is_for_someone and any(self._may_need(each.name) for each in tables)

    def start(self) -> Start:
        """Return the two requests, starting from the earlier rows plus the added rows.

        Raises:
            sqlite3.Error: If SQLite refuses the rows. Postgres does so only when it is restored.
        """
        own, other = self._start
        servers = {url: self._snapshot_of(url) for url in own.before.servers}
        images = {
            name: image_with(image, self._added[name].values())
            for name, image in own.before.images.items()
        }
        return Start(
            replace(own, before=own.before._replace(servers=servers, images=images)), other
        )

    def are_unchanged_in(self, tables: Tables) -> bool:
        """Return whether *tables* still has the added rows. It may lack whole databases."""
        added = [table for each in self._added.values() for table in each.values()]
        return all(
            Counter(each.rows) <= Counter(tables[each.name].rows)
            for each in added
            if each.name in tables
        )

    def _snapshot_of(self, url: ServerUrl) -> Snapshot:
        earlier = self._start.own.before.servers[url]
        added = self._added[url]
        tables = dict(earlier.tables)
        for name, table in added.items():
            old_rows = tables[name].rows if name in tables else ()
            tables[name] = replace(table, rows=old_rows + table.rows)
        # Use the later sequences, so that no new row gets the id of an added row.
        sequences = self._start.other.before.servers[url].sequences
        names = {row[0] for table in added.values() for row in table.rows}
        keys = {key.text: key for key in earlier.keys}
        for state in self._redis_sources:
            keys |= {key.text: key for key in state.servers[url].keys if key.text in names}
        return Snapshot(tables, sequences, list(keys.values()))

    def _tables(self, state: State, database: _Database) -> Tables:
        if not isinstance(database, str):
            return state.servers[database].tables
        image = state.images.get(database, b"")
        if image not in self._of_images:
            self._of_images[image] = tables_in(image, database)
        return self._of_images[image]

    # ------------------------------------------------------------ taking or leaving out a step

    def _consider(self, step: _Step) -> None:
        changes = {
            each: list(row_changes(self._tables(step.before, each), self._tables(step.after, each)))
            for each in self._added
        }
        grown = {row.table.name for rows in changes.values() for row in rows if _is_insert(row)}
        try:
            added = {each: self._added_after(step, each, rows) for each, rows in changes.items()}
            if step.request is not None:
                self._check_reads(step.request, added)
        except _Obstacle as obstacle:
            if self._may_prepare_rival(step, grown):
                self.obstacle = self.obstacle or str(obstacle)
            return
        self._added = added
        self._redis_sources.append(step.after)
        self._has_rows_of_test |= bool(grown) and step.request is None

    def _added_after(
        self, step: _Step, database: _Database, changes: Sequence[RowChange]
    ) -> dict[str, Table]:
        """Return the rows that we add to a database if we take the step, or raise `_Obstacle`."""
        earlier = self._tables(self._start.own.before, database)
        later = self._tables(step.after, database)
        added = dict(self._added[database])
        for change in changes:
            table = change.table
            is_altered = _columns_in(earlier, table) != _columns_in(later, table)
            if is_altered and not table.name.startswith(_REDIS):
                raise _Obstacle(
                    f"the table {table.name} was created, altered or dropped in between"
                )
            rows = list(added[table.name].rows) if table.name in added else []
            if change.old in rows:
                rows.remove(change.old)
            elif change.old is None:
                self._check_insert(change, database)
            elif self._can_do_without(change):
                continue
            else:
                raise _Obstacle(f"an older row of {table.name} was changed or deleted in between")
            if change.new is not None:
                rows.append(change.new)
            added[table.name] = replace(table, rows=tuple(rows))
        if changes:
            _check_references(earlier, added, later)
        return added

    def _check_insert(self, change: RowChange, database: _Database) -> None:
        own = self._start.own
        name = change.table.name
        of_first = row_changes(
            self._tables(own.before, database), self._tables(own.after, database)
        )
        if any(
            each.table.name == name and (each.new is None or each.old == change.new)
            for each in of_first
        ):
            raise _Obstacle(f"a new row of {name} may replace one that the first request removed")

    def _can_do_without(self, change: RowChange) -> bool:
        """Return whether a change of an older row is only the trace of a login or of a request."""
        if change.new is None:
            return django_support.holds_sessions(change.table.name)
        return all(
            column == django_support.LAST_LOGIN
            or Change(change.table.name, "", column) in self._routine
            for column in change.columns()
        )

    def _check_reads(
        self, request: RecordedRequest, added: Mapping[_Database, Mapping[str, Table]]
    ) -> None:
        """Raise if the service may have accepted *request* only because of the earlier request.

        A sign-up and a login read the table of users, in which the earlier request may have updated
        its own user. So we allow a table that has only been updated, if we add rows to it.
        """
        grown = {name for tables in added.values() for name in tables}
        for change in self._start.own.operation.changes:
            if change in self._routine or (change.column and change.table in grown):
                continue
            if not request.statements or _reads(request, change.table):
                route = request.sent.route
                raise _Obstacle(f"{route} may need the first request's change of {change.table}")

    def _may_need(self, table: str) -> bool:
        """Return whether the later request may need rows of *table* if it comes first.

        It then gets further than in its test. On the same route, the earlier request shows how far.
        """
        own, other = self._start
        if table.startswith(_REDIS) or has_unseen_statements(own) or _reads(other, table):
            return True
        if own.sent.route != other.sent.route:
            return False
        return _reads(own, table) or table in self._referenced_by_first()

    def _referenced_by_first(self) -> set[str]:
        """Return the tables to which the earlier request's rows have foreign keys."""
        own = self._start.own
        tables = [table for each in self._added for table in self._tables(own.after, each).values()]
        written = [table for table in tables if table.name in own.operation.tables]
        return {column.target for table in written for column in table.columns}

    def _may_have_two_users(self) -> bool:
        own, other = self._start
        return own.user != other.user or not other.user

    def _may_prepare_rival(self, step: _Step, grown: Collection[str]) -> bool:
        """Return whether the step may prepare a request that competes with the earlier request.

        Most steps that we leave out just continue the test's story, which needs no advice. *grown*
        names the tables to which the step adds rows.
        """
        own, other = self._start
        is_on_same_route = own.sent.route == other.sent.route
        if not any(map(self._may_need, grown)):
            return step.request is None and is_on_same_route and own.user != other.user
        if step.request is not None:
            is_on_other_route = step.request.sent.route != other.sent.route
            return is_on_same_route and is_on_other_route and self._may_have_two_users()
        has_only_added = all(each.sign == "+" for each in own.operation.changes)
        names_a_row = bool(other.sent.parameters)
        # If the earlier request has only created something, the later one usually works on that.
        return is_on_same_route or not (has_only_added and names_a_row)


class _Obstacle(Exception):
    """A step could not have come before the earlier request. The message says why."""


def _reads(request: RecordedRequest, table: str) -> bool:
    return any(names_table(sql, table) and not is_plain_insert(sql) for sql in request.statements)


def _is_insert(change: RowChange) -> bool:
    # Without a primary key, a deletion and an insert look like an update.
    return change.old is None or (change.new is not None and not change.table.key)


def _columns_in(tables: Tables, table: Table) -> Sequence[Column]:
    return tables[table.name].columns if table.name in tables else ()


def _check_references(earlier: Tables, added: Tables, in_test: Tables) -> None:
    """Raise if an added row refers to a row that the test had, and that the new state lacks."""
    for table in added.values():
        for column in table.columns:
            for target in in_test.values():
                key = _referenced_column(column, target)
                if not key:
                    continue
                kept = [each[target.name] for each in (earlier, added) if target.name in each]
                missing = _values(target, key).difference(*(_values(each, key) for each in kept))
                if missing & _values(table, column.name):
                    raise _Obstacle(
                        f"{table.name}.{column.name} refers to a row that did not exist by then"
                    )


def _referenced_column(column: Column, target: Table) -> str:
    """Return the column of *target* to which *column* may refer, or "".

    Many schemas declare no foreign keys, so we also take `team_id` to refer to the table `teams`,
    or to `league_team`.
    """
    stem, _, suffix = column.name.lower().rpartition("_")
    noun = (stem or suffix).removesuffix("y")
    endings = tuple(f"_{noun}{each}" for each in ("", "s", "es", "y", "ies"))
    is_named = not column.target and f"_{bare_name(target.name)}".endswith(endings)
    if not (is_named or column.target == target.name):
        return ""
    return suffix if any(each.name == suffix for each in target.columns) else target.key


def _values(table: Table, column: str) -> set[Hashable]:
    names = [each.name for each in table.columns]
    rows: Sequence[Row] = table.rows if column in names else ()
    return {row[names.index(column)] for row in rows} - {None}
