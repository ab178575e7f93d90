"""`Commit`: a request with which a database of the user may make changes permanent.

The text of a statement decides. If in doubt it counts, because one more point of a crash sweep does
no harm. So does each statement outside of a transaction: a SELECT may call a function that writes.
"""

from __future__ import annotations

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
    """Such a request.

    Attributes:
        database: Its kind, such as `Postgres`.
        text: The short form of the request.
        process: The replica that has sent it; None for the test.
    """

    database: str
    text: str
    process: System | None


def may_commit(sql: str, *, in_transaction: bool) -> bool:
    """Tell it of one or more statements."""
    if in_transaction:
        return _ENDS_TRANSACTION.search(sql) is not None
    return _CHANGES_NOTHING.match(sql) is None


def may_commit_in_sqlite(connection: Connection, sql: str, *, is_script: bool) -> bool:
    """Tell it of a call of `sqlite3`, which begins and commits some transactions by itself."""
    word = first_word(sql)
    if is_script or word == "RELEASE":  # the outermost savepoint may be the transaction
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
