"""SQL for people: a statement in one short line, and what in it the simulator cannot control.

Invariants:

* No text value is shown, whether it is a literal or a parameter, and no value at all of a statement
  that names a password. So a report can go into the log of a public build.
* Apart from its numbers, the line is the same in each run, whatever a driver or a server counts.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Sequence

_WIDTH: Final = 72
_END: Final = 24
"""So many characters stay at the end of a statement that is cut: `FOR UPDATE` is there."""

_COLUMNS: Final = 24
"""A list of columns with more characters is left out."""

_HIDDEN: Final = re.compile(
    r"""
    (?P<comment> --[^\n]* | /\*.*?\*/ )
    | (?P<name> "[^"]*" )
    | \b[eE]'(?:[^'\\]|\\.|'')*'
    | '(?:[^']|'')*(?:'|\Z)
    | (?P<tag>\$(?:[^\W\d]\w*)?\$) .*? (?:(?P=tag)|\Z)
    """,
    re.DOTALL | re.VERBOSE,
)
_SECRET: Final = re.compile(r"(?i)passw|secret|token|\bpin\b|pragma\s+\w*key")
_NUMBER: Final = re.compile(r"(?<![\w$])\d[\w.]*")
_BEFORE_NAME: Final = re.compile(r"(?i)(?:\.|\b(?:(?<!distinct )from|into|join|set|update) )\Z")
_CONTEXT: Final = len("distinct from ")
_PLAIN_NAME: Final = re.compile(r"[a-z_][a-z0-9_]*")
_CAST: Final = re.compile(r"::\w+(?: WITH(?:OUT)? TIME ZONE| PRECISION)?(?:\([\d, ]*\))?")
_LABEL: Final = re.compile(r"(\w+)\.(\w+) AS \1_\2\b")
_ONE_TABLE: Final = re.compile(r"\b(?:FROM|UPDATE|INTO) (\w+)")
_SELECT_LIST: Final = re.compile(r"(?i)^(SELECT) (.+?) (FROM\b)")
_PARAMETER: Final = re.compile(r"\$(\d+)|\?")
_NUMBER_OR_CHARACTER: Final = re.compile(r"\d+|.")

_GENERATED: Final = re.compile(r"(__asyncpg_[a-z]+_|\bc_(?=[0-9a-f]{6,}_))[0-9a-f_]+")
"""asyncpg's savepoints and SQLAlchemy's cursors have a hexadecimal counter or address as a name."""

_NAMED: Final = r"\b(?:column|constraint|database|index|relation|role|schema|table|type|user) "
_QUOTED: Final = re.compile(rf'(?P<name>{_NAMED}"[^"]*")|"(?:.*"(?=: syntax error$)|.*)')
"""In an error, the name of an object; or else a value, which may have quotes of its own."""

_ROUTINE: Final = re.compile(
    r"(?i)\s*(?:;|show |deallocate |select (?:current_schema\(|pg_advisory_unlock_all\(|1\W*$)|$)"
    r"|\s*(?:select|with)\b.*(?:pg_catalog\.|\bpg_type\b|set_config\('(?:jit|TimeZone)')"
    r"|\s*pragma\b",
    re.DOTALL,
)
"""What drivers and SQLAlchemy ask when they connect, or when a pool checks a connection."""

_CHANGES_ROWS: Final = re.compile(r"(?i)[\s(]*(?:insert|update|delete|merge|with|select)\b")
_ONLY_READS: Final = re.compile(r"(?is)\s*select\b(?!.*(?:\(|\bfor\b|\binto\b))")
"""A SELECT without a call of a function, a lock of rows, or a new table."""

_CHANCE: Final = re.compile(
    r"(?i)\b(?:random\w*|gen_random_\w+|gen_salt|uuidv4|uuid_generate_v4)(?=\s*\()|\btablesample\b"
)


def short_sql(sql: str, parameters: Sequence[object] = (), *, quotes_names: bool = False) -> str:
    """Write a statement in one short line, with those parameters that are numbers.

    Args:
        quotes_names: Whether double quotes always hold a name, as in Postgres. SQLite takes "text"
            for a value if no column has that name, so there the place decides.
    """
    text = _without_values(sql, quotes_names=quotes_names)
    if not _SECRET.search(sql):
        text = _with_numbers(text, parameters)
    if len(text) <= _WIDTH:
        return text
    # A number counts as one character, so that a longer id does not move the cut.
    parts = _NUMBER_OR_CHARACTER.findall(text)
    if len(parts) > _WIDTH:
        parts[_WIDTH - _END - 3 : -_END] = ["..."]
    return "".join(parts)


@lru_cache(maxsize=1024)
def _without_values(sql: str, *, quotes_names: bool) -> str:
    def shown(found: re.Match[str]) -> str:
        name = found["name"]
        if name is None:
            return " " if found["comment"] else "'...'"
        if not (quotes_names or _cannot_be_value(found)):
            return "..." if has_secret else name
        # Django quotes all names, and most need no quotes.
        return name[1:-1] if _PLAIN_NAME.fullmatch(name[1:-1]) else name

    has_secret = names_secret(sql)
    text = _HIDDEN.sub(shown, sql)
    if has_secret:
        text = _NUMBER.sub("...", text)
    text = " ".join(text.split()).removesuffix(";")
    text = _GENERATED.sub(r"\1...", text)
    text = _LABEL.sub(r"\1.\2", _CAST.sub("", text))
    tables = set(_ONE_TABLE.findall(text))
    if len(tables) == 1 and " JOIN " not in text:
        text = re.sub(rf"\b{tables.pop()}\.", "", text)
    columns = _SELECT_LIST.match(text)
    if columns is not None and len(columns[2]) > _COLUMNS:
        text = f"{columns[1]} ... {text[columns.start(3) :]}"
    return text


def _cannot_be_value(quoted: re.Match[str]) -> bool:
    """Tell whether something in double quotes stands where SQLite takes only a name."""
    sql = quoted.string
    before = sql[max(0, quoted.start() - _CONTEXT) : quoted.start()]
    return sql.startswith(".", quoted.end()) or _BEFORE_NAME.search(before) is not None


def _with_numbers(text: str, parameters: Sequence[object]) -> str:
    unnumbered = iter(range(len(text)))

    def value_of(found: re.Match[str]) -> str:
        index = next(unnumbered) if found[1] is None else int(found[1]) - 1
        value = parameters[index] if 0 <= index < len(parameters) else None
        return str(value) if isinstance(value, int | float) else found[0]

    return _PARAMETER.sub(value_of, text) if parameters else text


def names_secret(text: str) -> bool:
    """Tell whether a statement or a name is about a password or the like."""
    return _SECRET.search(text) is not None


def short_error(sql: str, message: str) -> str:
    """Write the error of a statement without the values that it may quote."""
    first_line = message.partition("\n")[0]
    if _SECRET.search(sql):
        return first_line.partition('"')[0].rstrip(": ")
    first_line = first_line.partition(': "')[0]  # as in `invalid input syntax for type date: "..."`
    return _QUOTED.sub(lambda found: found["name"] or '"..."', first_line)


@lru_cache(maxsize=1024)
def is_routine(sql: str) -> bool:
    """Tell whether drivers send a statement by themselves."""
    return _ROUTINE.match(sql) is not None


@lru_cache(maxsize=1024)
def may_change_rows(sql: str) -> bool:
    """Tell whether statements of Postgres may change or lock rows, and do nothing else.

    Such statements mean the same between BEGIN and COMMIT. VACUUM, CALL and LOCK do not.
    """
    statements = [each for each in _HIDDEN.sub(" ", sql).split(";") if each.strip()]
    return all(map(_CHANGES_ROWS.match, statements)) and not all(map(_ONLY_READS.match, statements))


@lru_cache(maxsize=1024)
def use_of_chance(sql: str) -> str:
    """Name the first function in a statement that draws the server's random numbers, or ""."""
    found = _CHANCE.search(sql)
    return "" if found is None else found[0].lower()
