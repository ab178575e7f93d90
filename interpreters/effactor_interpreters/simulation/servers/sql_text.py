"""Shorten and redact SQL for reports, and classify statements.

Invariants:

* String values are never shown, whether they are literals or parameters. If a statement mentions a
  password, no values are shown at all. So a report can go into the log of a public build.
* Apart from numbers, a statement's short form is the same in each run, even if the driver or the
  server generates names from counters.
"""

import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

_WIDTH: Final = 72
_TAIL_LENGTH: Final = 24
"""How many trailing characters of a long statement we keep, so that `FOR UPDATE` stays visible."""

_MAX_COLUMNS_LENGTH: Final = 24
"""The longest SELECT column list that we show, in characters. A longer list becomes "..."."""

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
"""Matches the generated names of asyncpg's savepoints and SQLAlchemy's cursors, which contain a
hexadecimal counter or address.
"""

_NAMED: Final = r"\b(?:column|constraint|database|index|relation|role|schema|table|type|user) "
_QUOTED: Final = re.compile(rf'(?P<name>{_NAMED}"[^"]*")|"(?:.*"(?=: syntax error$)|.*)')
"""Matches quoted text in an error message. The group `name` matches the name of a table, column or
the like. Anything else is a value, which may itself contain quotes.
"""

_ROUTINE: Final = re.compile(
    r"(?i)\s*(?:;|show |deallocate |select (?:current_schema\(|pg_advisory_unlock_all\(|1\W*$)|$)"
    r"|\s*(?:select|with)\b.*(?:pg_catalog\.|\bpg_type\b|set_config\('(?:jit|TimeZone)')"
    r"|\s*pragma\b",
    re.DOTALL,
)
"""Matches the queries that drivers and SQLAlchemy send to set up or check a connection."""

_CHANGES_ROWS: Final = re.compile(r"(?i)[\s(]*(?:insert|update|delete|merge|with|select)\b")
_ONLY_READS: Final = re.compile(r"(?is)\s*select\b(?!.*(?:\(|\bfor\b|\binto\b))")
"""Matches a SELECT that does not call a function, lock rows, or create a table."""

_RANDOM: Final = re.compile(
    r"(?i)\b(?:random\w*|gen_random_\w+|gen_salt|uuidv4|uuid_generate_v4)(?=\s*\()|\btablesample\b"
)


def short_sql(sql: str, parameters: Sequence[object] = (), *, quotes_names: bool = False) -> str:
    """Shorten a statement to one line, filling in only its numeric parameters.

    Args:
        quotes_names: Whether double quotes always enclose an identifier, as in Postgres. SQLite
            treats "text" as a string if no column has that name, so there we go by the context.
    """
    text = _without_values(sql, quotes_names=quotes_names)
    if not _SECRET.search(sql):
        text = _with_numbers(text, parameters)
    if len(text) <= _WIDTH:
        return text
    # Count each number as one character, so that a longer id does not change where we truncate.
    parts = _NUMBER_OR_CHARACTER.findall(text)
    if len(parts) > _WIDTH:
        parts[_WIDTH - _TAIL_LENGTH - 3 : -_TAIL_LENGTH] = ["..."]
    return "".join(parts)


@lru_cache(maxsize=1024)
def _without_values(sql: str, *, quotes_names: bool) -> str:
    def shown(found: re.Match[str]) -> str:
        name = found["name"]
        if name is None:
            return " " if found["comment"] else "'...'"
        if not (quotes_names or _cannot_be_value(found)):
            return "..." if has_secret else name
        # Remove unnecessary quotes, which Django puts around every identifier.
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
    if columns is not None and len(columns[2]) > _MAX_COLUMNS_LENGTH:
        text = f"{columns[1]} ... {text[columns.start(3) :]}"
    return text


def _cannot_be_value(quoted: re.Match[str]) -> bool:
    """Return whether double-quoted text is in a position where SQLite requires an identifier."""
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
    """Return whether *text* mentions a password, token or similar secret."""
    return _SECRET.search(text) is not None


def short_error(sql: str, message: str) -> str:
    """Shorten a server's error *message*, and remove any values that it quotes."""
    first_line = message.partition("\n")[0]
    if _SECRET.search(sql):
        return first_line.partition('"')[0].rstrip(": ")
    # Drop a trailing value, as in `invalid input syntax for type date: "..."`.
    first_line = first_line.partition(': "')[0]
    return _QUOTED.sub(lambda found: found["name"] or '"..."', first_line)


@lru_cache(maxsize=1024)
def is_routine(sql: str) -> bool:
    """Return whether *sql* is a housekeeping statement that drivers send by themselves."""
    return _ROUTINE.match(sql) is not None


@lru_cache(maxsize=1024)
def may_change_rows(sql: str) -> bool:
    """Return whether *sql* may change or lock rows, and can safely be wrapped in a transaction.

    VACUUM, CALL and LOCK do not qualify, because they behave differently between BEGIN and COMMIT.
    """
    statements = [each for each in _HIDDEN.sub(" ", sql).split(";") if each.strip()]
    return all(map(_CHANGES_ROWS.match, statements)) and not all(map(_ONLY_READS.match, statements))


@lru_cache(maxsize=1024)
def random_function_in(sql: str) -> str:
    """Return the name of the first random function in *sql*, or "" if there is none."""
    found = _RANDOM.search(sql)
    return "" if found is None else found[0].lower()
