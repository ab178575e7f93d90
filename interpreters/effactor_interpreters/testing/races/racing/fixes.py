"""Suggest a fix for a race, with example code for the user's ORM.

The fix is chosen from the stale read: the query with which a request checked something that the
other request then changed. The rows that differ are a poor guide, because they may only belong to
an audit log.

| the other request has                       | and the check                  | fix           |
|---------------------------------------------|--------------------------------|---------------|
| inserted a row                              | looked for that very row       | `UNIQUE`      |
| inserted a row                              | counted, or searched a range   | `LOCK`        |
| deleted a row that this one saves again     |                                | `NO_INSERT`   |
| changed a column that this one only rewrote |                                | `OWN_COLUMNS` |
| changed another row than this one changes   |                                | `LOCK_BOTH`   |
| changed a number there, which ends wrong    | refuses the second of two      | `TAKE_LAST`   |
| changed or deleted the row that was read    | refuses the second of two      | `ONCE`        |
| changed a number in that row                | lets both pass                 | `CALCULATE`   |
| changed another value in that row           | lets both pass                 | `LOCK_ROW`    |

Invariant: if the stale read is uncertain, we suggest an SQL fix only for a database error.
"""

import sys
from collections.abc import Iterable, Sequence
from decimal import Decimal
from typing import Final, NamedTuple

from effactor_interpreters.testing.addresses import link_to_guide
from effactor_interpreters.testing.races.capture import django_support
from effactor_interpreters.testing.races.capture.operations import changes_between
from effactor_interpreters.testing.races.comparing.outcomes import Outcome, Row, SerialRun, Table
from effactor_interpreters.testing.races.comparing.statements import (
    aggregates_in,
    bare_name,
    shape_of,
    words_of_exact_match,
    written_tables,
)
from effactor_interpreters.testing.races.racing.findings import Finding
from effactor_interpreters.testing.races.racing.stale_reads import StaleRead


class Remedy(NamedTuple):
    """A standard fix for one kind of race.

    Attributes:
        section: The anchor of the section that explains the fix in the manual.
        advice: The advice text, with `{}` as a placeholder for ORM-specific code.
    """

    section: str
    advice: str
    sqlalchemy: str = ""
    sql: str = ""
    django: str = ""

    def example(self) -> str:
        """Return the example code for the ORM that the user's project has."""
        if django_support.is_configured():
            return self.django
        return self.sqlalchemy if "sqlalchemy" in sys.modules else self.sql


ONCE: Final = Remedy(
    "a-coupon-or-a-token-is-accepted-twice",
    "make the write conditional and refuse the request that changes no row, or lock the row: {}",
    "update(...).where(<the check>), and its rowcount",
    "UPDATE ... WHERE <the check>",
    django="filter(<the check>).update(...), and its result",
)
CALCULATE: Final = Remedy(
    "an-update-is-lost",
    "let the database calculate, or lock the row before you read it: {}",
    "update(...).values(n=Model.n + 1), or with_for_update()",
    "UPDATE ... SET n = n + 1, or SELECT ... FOR UPDATE",
    django='update(n=F("n") + 1), or select_for_update()',
)
LOCK_ROW: Final = Remedy(
    "an-update-is-lost-that-the-database-cannot-calculate",
    "lock the row before you read it: {}",
    "with_for_update()",
    "SELECT ... FOR UPDATE",
    django="select_for_update() in atomic()",
)
OWN_COLUMNS: Final = Remedy(
    "one-edit-undoes-another",
    "write only the columns that the request changes: {}",
    "update(...).values(...), or a version_id_col",
    "UPDATE ... SET only_that = ?",
    django="save(update_fields=[...])",
)
NO_INSERT: Final = Remedy(
    "a-deleted-row-comes-back",
    "update the row without inserting it, and refuse the request that changes no row: {}",
    "update(...) instead of merge(), and its rowcount",
    "UPDATE instead of INSERT ... ON CONFLICT",
    django="filter(pk=...).update(...) instead of save(), and its result",
)
LOCK: Final = Remedy(
    "the-last-item-is-sold-twice",
    "lock the row that the requests share, before you check anything: {}",
    "session.get(..., with_for_update=True)",
    "SELECT ... FOR UPDATE",
    django="select_for_update() in atomic()",
)
LOCK_BOTH: Final = LOCK._replace(section="two-changes-of-different-rows-break-a-rule")
TAKE_LAST: Final = ONCE._replace(section=LOCK.section)
UNIQUE: Final = Remedy(
    "a-row-is-created-twice-or-an-integrityerror-answers-500",
    "let a unique constraint refuse the second row, and handle that: {}",
    "UniqueConstraint, and except IntegrityError",
    "UNIQUE, and INSERT ... ON CONFLICT",
    django="UniqueConstraint with get_or_create(), or except IntegrityError",
)
WRITE_FIRST: Final = Remedy(
    "on-sqlite-database-is-locked",
    "SQLite fails a transaction that reads before it writes; test on Postgres, or use {}",
    "a write as the first statement",
    "BEGIN IMMEDIATE",
    django='the option "transaction_mode": "IMMEDIATE"',
)
SAME_ORDER: Final = Remedy("two-requests-deadlock", "lock the rows in the same order everywhere")
ONE_COMMAND: Final = Remedy(
    "a-value-in-redis-is-lost", "read and write in one command, such as INCR, or hold a lock"
)

_REMEDY_BY_ERROR: Final = {"deadlock": SAME_ORDER, "database is locked": WRITE_FIRST}
"""Maps a substring of a database error message to the fix for that error."""

_SECTION_OF_CRASHES: Final = "a-request-crashes-because-its-row-has-changed-or-is-gone"

_NO_ROW_LOCKS: Final = "; SQLite has no row locks, so lock with BEGIN IMMEDIATE or an early write"


class Fix(NamedTuple):
    """One line of advice, and a link to the section of the manual that explains it."""

    text: str
    link: str


class Evidence(NamedTuple):
    """The facts about a race from which we choose a fix.

    Attributes:
        serial_runs: One run of each serial order.
        concurrent: The outcome of the failing run, or None if its requests deadlocked.
        errors: The database's error messages in the failing run.
    """

    finding: Finding
    stale: StaleRead | None
    serial_runs: Sequence[SerialRun]
    concurrent: Outcome | None
    errors: Sequence[str]
    is_on_sqlite: bool


def fix_for(evidence: Evidence) -> Fix | None:
    """Return the fix for a race, or None if the evidence does not show which fix is right."""
    remedy = remedy_for(evidence)
    if remedy is None:
        return None
    text = remedy.advice.format(remedy.example())
    if evidence.is_on_sqlite and remedy in {CALCULATE, LOCK, LOCK_BOTH, LOCK_ROW}:
        text += _NO_ROW_LOCKS
    return Fix(text, link_to_guide("races/fix", _section_for(remedy, evidence)))


def _section_for(remedy: Remedy, evidence: Evidence) -> str:
    """Return the anchor of the section on the finding's kind.

    A crash can have the same fix as wrong rows, but the manual describes it in another section.
    """
    if remedy in {UNIQUE, ONE_COMMAND, *_REMEDY_BY_ERROR.values()}:
        return remedy.section
    if evidence.finding.kind != "error":
        return remedy.section
    return UNIQUE.section if _has_error(evidence, "unique") else _SECTION_OF_CRASHES


def remedy_for(evidence: Evidence) -> Remedy | None:
    """Choose a fix according to the table in the module docstring, or None if none applies."""
    for words, remedy in _REMEDY_BY_ERROR.items():
        if _has_error(evidence, words):
            return remedy
    if all(each.what.startswith("redis:") for each in evidence.finding.reported):
        return ONE_COMMAND
    stale = evidence.stale
    if stale is None or not stale.is_certain or evidence.concurrent is None:
        return None
    for table in evidence.concurrent.after.values():
        if bare_name(table.name) not in written_tables(stale.write.sql):
            continue
        if shape_of(stale.write.sql).startswith("insert") and _gains_rows(evidence, table):
            return _remedy_for_new_row(evidence, stale, table)
        if _has_revived_row(evidence, table):
            return NO_INSERT
        return _remedy_for_changed_row(evidence, stale, table)
    return None


def _has_error(evidence: Evidence, words: str) -> bool:
    return any(words in each.lower() for each in evidence.errors)


def _gains_rows(evidence: Evidence, table: Table) -> bool:
    """Return whether either request, run alone, adds rows to the table.

    An INSERT statement does not prove that, because an upsert may only update a row.
    """
    alone = [run.after_first for run in evidence.serial_runs]
    changes = [change for each in alone for change in changes_between(each.before, each.after)]
    return any(each.table == table.name and each.sign == "+" for each in changes)


def _has_revived_row(evidence: Evidence, table: Table) -> bool:
    """Return whether *table* still has a row that a request deletes, alone and in each order.

    If only both requests together delete the row, as when a count reaches zero, the row was never
    gone. If a request has failed, its deletion may only have been rolled back.
    """
    assert evidence.concurrent is not None
    before = evidence.concurrent.before.get(table.name)
    has_failure = any(each.is_failure for each in evidence.concurrent.results.values())
    if before is None or not table.key or has_failure:
        return False
    kept = set(before.values_of(table.key)) & set(table.values_of(table.key))
    runs = evidence.serial_runs
    for run in runs:
        kept -= _keys_after(run.after_both, table)
    return any(kept - _keys_after(run.after_first, table) for run in runs)


def _keys_after(outcome: Outcome, table: Table) -> set[object]:
    if table.name not in outcome.after:
        return set()
    return set(outcome.after[table.name].values_of(table.key))


def _remedy_for_new_row(evidence: Evidence, stale: StaleRead, table: Table) -> Remedy | None:
    words = words_of_exact_match(stale.read.sql)
    matched = [each for each in table.columns if each.name.lower() in words]
    aggregates = aggregates_in(stale.read.sql)
    if not aggregates and " where " not in shape_of(stale.read.sql):
        return UNIQUE if _has_error(evidence, "unique") else None
    if not matched or aggregates - {"count"}:
        return LOCK
    columns = [each.name for each in matched]
    # If sequential runs also create duplicates in these columns, the duplicates are intended, and a
    # unique constraint would be the wrong fix.
    if any(_has_duplicates(run.after_both, table, columns) for run in evidence.serial_runs):
        return LOCK
    # A query that counts rows by one foreign key probably enforces a limit, such as loans per
    # member. That needs a lock and not a unique constraint, even if the limit is 1 in this test.
    is_of_parent = len(matched) == 1 and bool(matched[0].target or columns[0].endswith("_id"))
    if _has_error(evidence, "unique"):
        return UNIQUE
    if aggregates and is_of_parent:
        return LOCK
    assert evidence.concurrent is not None
    return UNIQUE if _has_duplicates(evidence.concurrent, table, columns) else LOCK


def _has_duplicates(outcome: Outcome, table: Table, columns: Iterable[str]) -> bool:
    """Return whether two rows of the table have the same values in all of *columns*."""
    rows = list(zip(*map(outcome.after[table.name].values_of, columns), strict=True))
    return len(set(rows)) < len(rows)


def _remedy_for_changed_row(evidence: Evidence, stale: StaleRead, table: Table) -> Remedy | None:
    runs = evidence.serial_runs
    # The "reader" is the request that made the stale read. Find the sequential run in which it ran
    # first, and the run in which it ran second. If the two requests are identical, there is only
    # one sequential run, and we use it for both.
    reader_first = next((run for run in runs if run.second != stale.read.request), runs[0])
    reader_second = next((run for run in runs if run.second == stale.read.request), runs[0])
    alone = reader_first.after_first
    intended = {each.text for each in changes_between(alone.before, alone.after)}
    wrong = {each.what for each in evidence.finding.reported}
    lost = [each.name for each in table.columns if f"{table.name}.{each.name}" in wrong]
    own_rows = _old_rows(alone, table)
    # The two requests modify different rows. A conditional write would not notice the other
    # request's change, so they need a lock.
    if own_rows.isdisjoint(_old_rows(reader_second.after_first, table)):
        return LOCK_BOTH
    if evidence.finding.has_two_successes or table.name not in reader_second.tables_of_second():
        return TAKE_LAST if any(_is_quantity(table, each) for each in lost) else ONCE
    if not lost:
        return LOCK_ROW if evidence.finding.kind == "data" else None
    computed = [column for column in lost if f"{table.name}.{column}" in intended]
    if not computed:
        return OWN_COLUMNS
    return CALCULATE if all(_is_quantity(table, each) for each in computed) else LOCK_ROW


def _old_rows(outcome: Outcome, table: Table) -> set[Row]:
    """Return the original versions of the table's rows that the run updated or deleted."""
    if table.name not in outcome.before:
        return set()
    return set(outcome.before[table.name].rows) - set(outcome.after[table.name].rows)


def _is_quantity(table: Table, column: str) -> bool:
    is_id = column.endswith("_id") or any(c.target for c in table.columns if c.name == column)
    values = [each for each in table.values_of(column) if each is not None]
    return not is_id and all(type(each) in {int, float, Decimal} for each in values)
