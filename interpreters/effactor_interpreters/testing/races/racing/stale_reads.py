"""Find the *stale read* in a race: the query whose result the other request made outdated."""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from effactor.traces._record import TraceRecord
from effactor_interpreters.simulation.reports.facts import RacingStatement
from effactor_interpreters.simulation.reports.statement_order import StatementCause
from effactor_interpreters.simulation.servers.requests import RequestRole
from effactor_interpreters.testing.races.comparing.serial_outcomes import NAMES
from effactor_interpreters.testing.races.comparing.statement_orders import operation_of
from effactor_interpreters.testing.races.comparing.statements import (
    is_read,
    names_table,
    written_tables,
)

_READ: Final = re.compile(r"(?i)(?:select|[hm]?get|hgetall|exists|smembers|[lz]range)\b")
# SQL that begins with a parenthesis is a query, such as `(SELECT ...) UNION (SELECT ...)`.
_NO_WRITE: Final = re.compile(r"(?i)begin|start|savepoint|release|rollback|commit|\(")


class Statement(NamedTuple):
    """A statement in the failing run.

    *text* is the shortened SQL, and *step* its trace position.
    """

    request: int
    sql: str
    text: str
    step: int


class StaleRead(NamedTuple):
    """A read by one request, and the other request's write to a table that the read used.

    Attributes:
        is_certain: Whether we are sure that this read causes the race. We are if reordering it made
            the race disappear, or if all stale reads concern the same table.
    """

    read: Statement
    write: Statement
    is_certain: bool

    def as_cause(self) -> StatementCause:
        """Convert to a `StatementCause` for the report, without a passing run to compare with."""
        pair = sorted([self.read, self.write], key=lambda each: each.step)
        described = [
            RacingStatement(NAMES[each.request], each.text, is_commit=False) for each in pair
        ]
        return StatementCause(tuple(described), tuple(each.step for each in pair), "")


def is_read_and_write(cause: StatementCause) -> bool:
    """Return whether the two statements that cause a race are one read and one write."""
    reads = [each for each in cause.statements if _READ.match(each.text)]
    return len(reads) == 1 and _has_write(cause)


def _has_write(cause: StatementCause) -> bool:
    statements = [each.text for each in cause.statements if not each.is_protocol_action]
    return not all(_READ.match(sql) or _NO_WRITE.match(sql) for sql in statements)


def cause_to_show(
    found: StatementCause | None, stale: StaleRead | None, errors: Sequence[str]
) -> StatementCause | None:
    """Choose the two statements that the report shows as the cause of a race.

    *found* is the pair whose reordering makes the race disappear. That pair can be unhelpful, such
    as two reads or a BEGIN, because those statements can take locks too. In that case, we prefer
    the stale read.
    """
    has_deadlock = any(each.startswith("deadlock") for each in errors)
    if found is not None and (has_deadlock or is_read_and_write(found)):
        return found
    if stale is not None:
        return stale.as_cause()
    return found if found is not None and _has_write(found) else None


def stale_read_in(records: Sequence[TraceRecord], cause: StatementCause | None) -> StaleRead | None:
    """Return the stale read among a failing run's statements, or None if there is none."""
    statements = [
        Statement(request, each.subject.sql, each.subject.text, each.step)
        for each in records
        if (request := operation_of(each.subject)) is not None
        if each.subject.role is RequestRole.STATEMENT
    ]
    writes = [each for each in statements if written_tables(each.sql)]
    conflicts = [
        StaleRead(read, write, is_certain=True)
        for read in statements
        if is_read(read.sql)
        for write in writes
        if write.request != read.request
        if any(names_table(read.sql, table) for table in written_tables(write.sql))
    ]
    if cause is not None and is_read_and_write(cause):
        deciding = [each for each in conflicts if each.read.step == cause.steps[0]]
        named = [each for each in deciding if each.write.text == cause.statements[1].text]
        if deciding:
            return (named or deciding)[0]
    # A read is stale only in this order: one request reads, the other request writes, and then the
    # first request writes.
    last_writes = {each.request: each.step for each in writes}
    stale = [
        each
        for each in conflicts
        if each.read.step < each.write.step < last_writes.get(each.read.request, 0)
    ]
    if not stale:
        return None
    tables = {table for each in stale for table in written_tables(each.write.sql)}
    return stale[-1]._replace(is_certain=len(tables) == 1)
