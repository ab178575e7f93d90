"""Simple heuristics with which `--races` inspects the text of SQL statements.

These functions match words and do not parse SQL. No verdict depends on them. They are used to
choose pairs, to find out who wrote a column, and to select advice.
"""

import re
from functools import lru_cache
from typing import Final

_WORD: Final = re.compile(r"\w+")
_VALUE_OR_COMMENT: Final = re.compile(r"(?s)'(?:[^']|'')*'|\b\d+\b|/\*.*?\*/|--[^\n]*")
_USES_ROWS: Final = re.compile(r"\(*(?:select|insert|replace|update|delete|merge|with)\b")
_WRITE: Final = re.compile(
    r"\b(?:into|delete from) (?P<rows>[\w.]+)"
    r"|\bupdate (?:or \w+ )?(?P<table>[\w.]+)(?: as)?(?: \w+)? set (?P<columns>[^;]*)"
)
_ASSIGNED: Final = re.compile(r"(?:^|,) ?(\w+) ?=")
_LOOKING: Final = ("select", "conflict")
_AGGREGATE: Final = re.compile(r"\b(count|sum|max|min|avg) ?\(")
_RANGE: Final = re.compile(r"(?<![-<>])[<>](?!>)|\b(?:between|overlaps)\b|&&")
_AFTER_CONDITION: Final = re.compile(r" (?:order by|group by|limit) ")


@lru_cache(maxsize=1024)
def shape_of(sql: str) -> str:
    """Return a statement in lower case, without its values, comments and quotes."""
    return " ".join(_VALUE_OR_COMMENT.sub(" ", sql).replace('"', "").lower().split())


@lru_cache(maxsize=1024)
def words_of(sql: str) -> frozenset[str]:
    """Return the words of a statement, in lower case."""
    return frozenset(_WORD.findall(sql.lower()))


def uses_rows(sql: str) -> bool:
    """Return whether a statement reads or changes rows, unlike BEGIN or SAVEPOINT."""
    return _USES_ROWS.match(shape_of(sql)) is not None


def is_read(sql: str) -> bool:
    """Return whether a statement reads rows without changing any."""
    return uses_rows(sql) and not written_tables(sql)


def is_plain_insert(sql: str) -> bool:
    """Return whether a statement adds rows without looking at any."""
    return shape_of(sql).startswith("insert into") and words_of(sql).isdisjoint(_LOOKING)


def bare_name(table: str) -> str:
    """Return the name of a table without its schema, in lower case."""
    return table.rpartition(".")[2].lower()


def names_table(sql: str, table: str) -> bool:
    """Return whether the table's name occurs in the statement."""
    return bare_name(table) in words_of(sql)


def written_tables(sql: str) -> set[str]:
    """Return the names of the tables that a statement changes, without their schemas."""
    return {bare_name(each["rows"] or each["table"]) for each in _WRITE.finditer(shape_of(sql))}


def writes_column(sql: str, table: str, column: str) -> bool:
    """Return whether a statement updates *column*, or inserts or deletes rows in *table*."""
    for write in _WRITE.finditer(shape_of(sql)):
        if bare_name(write["rows"] or write["table"]) != bare_name(table):
            continue
        if write["rows"] or column.lower() in _ASSIGNED.findall(write["columns"]):
            return True
    return False


def aggregates_in(sql: str) -> set[str]:
    """Return the aggregate functions that a query calls, such as `count`."""
    return set(_AGGREGATE.findall(shape_of(sql)))


def words_of_exact_match(sql: str) -> frozenset[str]:
    """Return the words in a query's WHERE clause, or an empty set if it has a range condition."""
    condition = _AFTER_CONDITION.split(shape_of(sql).partition(" where ")[2])[0]
    return frozenset() if _RANGE.search(condition) else words_of(condition)
