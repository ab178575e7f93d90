"""Transactions as generators, so that one text of SQL serves SQLite, Postgres and the simulator.

A transaction yields statements and gets their rows. It does no other I/O, and changes nothing
outside of the database, because a `Database` may run it more than once:

    def rename(old: str, new: str) -> Transaction[bool]:
        rows = yield from execute("UPDATE ... SET name = $2 WHERE name = $1 RETURNING 1", old, new)
        return bool(rows)

The text is that of Postgres. The words in braces stand for what the two databases spell
differently: see `_SPELLINGS`. SQLite has no row locks, as it has one writer at a time. Its tables
lack the prefix `effactor_`, because its file holds nothing else.
"""

from __future__ import annotations

import re
from collections.abc import Generator, Sequence
from functools import cache
from hashlib import sha256
from typing import Any, Final, NamedTuple, TypeAlias, TypeVar

A = TypeVar("A")

Row: TypeAlias = Sequence[Any]
"""A row as a database driver returns it. Only its query says what types the columns have."""


class Statement(NamedTuple):
    """SQL, and the values of its parameters `$1`, `$2` and so on. A list is for `{IN $n}`.

    It runs once more for each of *more_values*, and its rows are those of all these runs.
    """

    sql: str
    values: tuple[object, ...]
    more_values: Sequence[tuple[object, ...]] = ()


Transaction: TypeAlias = Generator[Statement, Sequence[Row], A]
"""A transaction, or a part of one, with a result of type `A`."""


class _Spelling(NamedTuple):
    """A word in braces. `%` stands for the parameter that follows the word."""

    postgres: str
    sqlite: str


_SERVER_TIME: Final = "extract(epoch FROM clock_timestamp())::float8"
_SPELLINGS: Final = {
    "FOR_UPDATE": _Spelling("FOR UPDATE", ""),
    "FOR_SHARE": _Spelling("FOR SHARE", ""),
    "FOR_KEY_SHARE": _Spelling("FOR KEY SHARE", ""),  # keeps a row from being deleted
    "SKIP_LOCKED": _Spelling("FOR UPDATE SKIP LOCKED", ""),
    "LOCK": _Spelling("pg_advisory_xact_lock(hashtext(%))", "%"),
    "IN": _Spelling("= ANY(%)", "IN (SELECT value FROM json_each(%))"),
    "POSITION": _Spelling("strpos", "instr"),  # of its second argument in its first; 0 if missing
    # The clock of leases. That of a file never ends, as its holder has the lock of the file.
    "NOW": _Spelling(_SERVER_TIME, "0"),
    "SERVER_STARTED": _Spelling("extract(epoch FROM pg_postmaster_start_time())::float8", "0"),
    # A time that has come for all processes, even if the clock that has told it is ahead.
    "AT_MOST_NOW": _Spelling(f"least(%::float8, {_SERVER_TIME})", "%"),
    "SERIAL": _Spelling(
        "bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY", "INTEGER PRIMARY KEY AUTOINCREMENT"
    ),
    "BYTEWISE": _Spelling('COLLATE "C"', ""),
    "WITHOUT_ROWID": _Spelling("", "WITHOUT ROWID"),
}
_WORD: Final = re.compile(r"\{(?P<word>[A-Z_]+)(?: (?P<parameter>\$\d+))?\}")
_LONGEST_KEY: Final = 1300  # bytes; an index of Postgres takes about 2,700 for two keys together


def execute(sql: str, *values: object) -> Transaction[Sequence[Row]]:
    """Run one statement, and return its rows."""
    return (yield Statement(sql, values))


def execute_many(sql: str, values: Sequence[tuple[object, ...]]) -> Transaction[Sequence[Row]]:
    """Run a statement for each of the *values*, with one round trip; return all rows in order."""
    if not values:
        return ()
    return (yield Statement(sql, values[0], values[1:]))


def lock(name: str) -> Transaction[None]:
    """Wait until no other transaction has the lock of this name, and keep it until the commit."""
    yield from execute("SELECT {LOCK $1}", f"effactor {name}")


@cache
def for_postgres(sql: str) -> str:
    """Spell a statement for Postgres."""
    return _WORD.sub(lambda match: _filled(_SPELLINGS[match["word"]].postgres, match), sql)


@cache
def for_sqlite(sql: str) -> str:
    """Spell a statement for SQLite."""
    spelled = _WORD.sub(lambda match: _filled(_SPELLINGS[match["word"]].sqlite, match), sql)
    return spelled.replace("effactor_", "")


def _filled(spelling: str, match: re.Match[str]) -> str:
    return spelling.replace("%", match["parameter"] or "")


def as_key(text: str) -> str:
    """Replace a name or an id that Postgres refuses: with a NUL, or too long for an index."""
    data = text.encode(errors="surrogatepass")
    if text.isprintable() and len(data) <= _LONGEST_KEY:
        return text
    # A tab is not printable, so the replacement cannot equal a key that was left unchanged.
    return f"{text[:100]!a}\t{sha256(data).hexdigest()}"


def as_text(text: str) -> str:
    """Escape what a database refuses in a text for readers: a NUL, or half of a surrogate pair."""
    if text.isprintable():
        return text
    return text.replace("\0", "\\x00").encode(errors="backslashreplace").decode()
