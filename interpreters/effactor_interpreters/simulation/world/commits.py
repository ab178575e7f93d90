"""Detect which requests to the user's database may commit changes.

We decide from the statement's text. When in doubt we assume a commit, because an extra point in a
crash sweep does no harm. That includes queries outside of a transaction, since a SELECT may call a
function that writes.
"""

import re
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

if TYPE_CHECKING:
    from sqlite3 import Connection

    from effactor_interpreters.runtime.state.system import System

Side = Literal["before", "after"]

_ENDS_TRANSACTION: Final = re.compile(r"(?i)(?:^|;)\s*(?:commit|end)\b")
_CHANGES_NOTHING: Final = re.compile(
    r"(?i)\s*(?:(?:begin|start|savepoint|rollback|set|pragma)\b[^;]*)?;?\s*$"
)
_FIRST_WORD: Final = re.compile(r"\W*(\w*)")
_BEGIN_IMPLICITLY: Final = frozenset(("INSERT", "UPDATE", "DELETE", "REPLACE"))


class Commit(NamedTuple):
    """A database request that may make changes permanent.

    Attributes:
        database: The kind of database, such as `Postgres`.
        text: A short description of the request.
        process: The replica that sent the request, or None for the test.
    """

    database: str
    text: str
    process: System | None


def may_commit(sql: str, *, in_transaction: bool) -> bool:
    """Return whether any statement in *sql* may commit changes."""
    if in_transaction:
        return _ENDS_TRANSACTION.search(sql) is not None
    return _CHANGES_NOTHING.match(sql) is None


def may_commit_in_sqlite(connection: Connection, sql: str, *, is_script: bool) -> bool:
    """Return whether executing *sql* might commit.

    This takes into account that `sqlite3` implicitly begins a transaction before some statements.
    """
    word = first_word(sql)
    # Releasing the outermost savepoint can commit the transaction.
    if is_script or word == "RELEASE":
        return True
    is_implicit = connection.isolation_level is not None and word in _BEGIN_IMPLICITLY
    in_transaction = connection.in_transaction or is_implicit
    if not in_transaction and word in {"SELECT", "COMMIT"}:
        return False
    return may_commit(sql, in_transaction=in_transaction)


def first_word(sql: str) -> str:
    """Return the keyword with which a statement begins."""
    found = _FIRST_WORD.match(sql)
    return "" if found is None else found[1].upper()
