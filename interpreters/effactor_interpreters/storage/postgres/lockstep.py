"""`in_lockstep`: makes one transaction out of many, which needs about as many round trips as one.

A transaction is a generator of statements. We advance all members to their next statement, and
execute the statements that have the same SQL together, with one set of values for each member. So
a batch needs no SQL of its own. Like any transaction, this one does no I/O.

The driver returns the rows of all executions as one list. To tell whose each row is, we add the
member's number to the statement's columns.

Invariants:

* Each member gets its own rows, in the order that its statement asks for.
* A statement with `{AFTER_NEIGHBORS}` runs only when each member has ended, or has come to such a
  statement.
* Members with the same SQL execute it in the order in which they were given. With
  `{AFTER_NEIGHBORS}` they are first sorted by `$1`, which names the row that the statement locks.

shareable.py says which transactions may be members.

Rejected:

* Special statements for the usual start, step and end of many runs. They do nothing for children,
  actors or timers, and would be a second SQL for the same rules.
* Adding the number around the query, as in `SELECT *, 7 FROM (query)`. SQL does not promise that
  the order of a subquery's rows survives.
"""

import re
from collections.abc import Mapping, Sequence
from functools import cache
from typing import Final

from effactor_interpreters.storage.transactions import Row, Statement, Transaction, execute_many

type _Group = dict[int, Statement]
"""Statements with the same SQL, by the numbers of their members."""

_AFTER_NEIGHBORS: Final = "{AFTER_NEIGHBORS}"
_VERBS: Final = ("SELECT", "INSERT", "UPDATE", "DELETE")
_ENDS_OF_COLUMNS: Final = ("FROM", "WHERE", "GROUP", "ORDER", "LIMIT")
_TOKEN: Final = re.compile(r"'[^']*'|[()]|\w+")  # a string, a parenthesis or a word


def in_lockstep[A](members: Sequence[Transaction[A]]) -> Transaction[list[A]]:
    """Run all *members*, and return their results in order. If one of them raises, so does this."""
    results: dict[int, A] = {}
    waiting: dict[str, _Group] = {}
    # The members that can continue, with the rows of their last statements.
    ready: Mapping[int, Sequence[Row] | None] = dict.fromkeys(range(len(members)))
    while True:
        for number, rows in ready.items():
            member = members[number]
            try:
                statement = next(member) if rows is None else member.send(rows)
            except StopIteration as end:
                results[number] = end.value
            else:
                waiting.setdefault(statement.sql, {})[number] = statement
        if not waiting:
            return [results[number] for number in range(len(members))]
        sql = _next_sql(waiting)
        ready = yield from _execute_together(sql, waiting.pop(sql))


def _next_sql(waiting: Mapping[str, _Group]) -> str:
    """Choose the group that runs next.

    The smallest group has probably taken a detour. If it goes first, it can rejoin the others.
    """
    unmarked = [sql for sql in waiting if _AFTER_NEIGHBORS not in sql]
    return min(unmarked or waiting, key=lambda sql: len(waiting[sql]))


def _execute_together(sql: str, group: _Group) -> Transaction[dict[int, list[Row]]]:
    """Execute the statements of *group* in one round trip, and return the rows of each member."""
    numbers = sorted(group)
    if _AFTER_NEIGHBORS in sql:
        numbers.sort(key=lambda number: str(group[number].values[0]))
    parameter_count = len(group[numbers[0]].values)
    numbered_sql = _with_last_column(sql, f"CAST(${parameter_count + 1} AS integer)")
    executions: list[tuple[object, ...]] = []
    for number in numbers:
        statement = group[number]
        last_value = () if numbered_sql is None else (number,)
        executions += [values + last_value for values in (statement.values, *statement.more_values)]
    rows_of: dict[int, list[Row]] = {number: [] for number in numbers}
    for *row, number in (yield from execute_many(numbered_sql or sql, executions)):
        rows_of[number].append(row)
    return rows_of


@cache
def _with_last_column(sql: str, column: str) -> str | None:
    """Add *column* to the rows that *sql* returns. Return None if it returns no rows.

    Only the first part of a UNION would get the column, so the server refuses such a query.
    """
    words = _outermost_words(sql)
    verb = next(word[0] for word in words if word[0] in _VERBS)
    if verb == "SELECT":
        end = next((word.start() for word in words if word[0] in _ENDS_OF_COLUMNS), len(sql))
        return f"{sql[:end]}, {column} {sql[end:]}"
    if any(word[0] == "RETURNING" for word in words):
        return f"{sql}, {column}"
    return None


def _outermost_words(sql: str) -> list[re.Match[str]]:
    """Find the words of *sql* that are not inside of parentheses, as those of a subquery are."""
    words: list[re.Match[str]] = []
    depth = 0
    for token in _TOKEN.finditer(sql):
        if token[0] == "(":
            depth += 1
        elif token[0] == ")":
            depth -= 1
        elif depth == 0:
            words.append(token)
    return words
