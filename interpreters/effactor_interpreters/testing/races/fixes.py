"""The usual fix for each kind of finding, in the words of the user's ORM."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from effactor_interpreters.testing.races.findings import Finding
    from effactor_interpreters.testing.races.pairs import PairName

GUIDE: Final = "https://effactor.example/docs/testing/fix-races.html"


class Remedy(NamedTuple):
    """A section of the guide.

    Attributes:
        advice: Has `{}` where the code of an ORM belongs.
    """

    section: str
    advice: str
    django: str = ""
    sqlalchemy: str = ""
    sql: str = ""


ONCE: Final = Remedy(
    "a-coupon-or-a-token-is-accepted-twice",
    "check and change in one statement, and refuse the request that changes no row: {}",
    "filter(<it is still unused>).update(...), and its result",
    "update(...).where(<it is still unused>), and its rowcount",
    "UPDATE ... WHERE <it is still unused>",
)
CALCULATE: Final = Remedy(
    "an-update-is-lost",
    "let the database calculate, or lock the row before you read it: {}",
    'update(n=F("n") + 1), or select_for_update()',
    "update(...).values(n=Model.n + 1), or with_for_update()",
    "UPDATE ... SET n = n + 1, or SELECT ... FOR UPDATE",
)
OWN_COLUMNS: Final = Remedy(
    "one-edit-undoes-another",
    "write only the columns that the request changes: {}",
    "save(update_fields=[...])",
    "update(...).values(...), or a version_id_col",
    "UPDATE ... SET only_that = ?",
)
LOCK: Final = Remedy(
    "the-last-item-is-sold-twice",
    "lock the row that the requests share, before you check anything: {}",
    "select_for_update() in atomic()",
    "session.get(..., with_for_update=True)",
    "SELECT ... FOR UPDATE",
)
UNIQUE: Final = Remedy(
    "a-row-is-created-twice-or-an-integrityerror-answers-500",
    "let a unique constraint refuse the second row, and handle that: {}",
    "UniqueConstraint with get_or_create(), or except IntegrityError",
    "UniqueConstraint, and except IntegrityError",
    "UNIQUE, and INSERT ... ON CONFLICT",
)
WRITE_FIRST: Final = Remedy(
    "on-sqlite-database-is-locked",
    "SQLite fails a transaction that reads before it writes; test on Postgres, or use {}",
    'the option "transaction_mode": "IMMEDIATE"',
    "a write as the first statement",
    "BEGIN IMMEDIATE",
)
SAME_ORDER: Final = Remedy("two-requests-deadlock", "lock the rows in the same order everywhere")
ONE_COMMAND: Final = Remedy(
    "a-value-in-redis-is-lost", "read and write in one command, such as INCR, or hold a lock"
)

_OF_ERRORS: Final = {"unique": UNIQUE, "deadlock": SAME_ORDER, "database is locked": WRITE_FIRST}
"""By a part of the database's message."""


class Fix(NamedTuple):
    """A line of advice, and where the guide has more."""

    text: str
    link: str


def usual_fix(finding: Finding, name: PairName, failed: Sequence[str]) -> Fix:
    """Choose one. *failed* are the errors of the statements that have failed."""
    remedy = _remedy(finding, name, " ".join(failed).lower())
    if "django.db" in sys.modules and sys.modules["django.conf"].settings.configured:
        code = remedy.django
    else:
        code = remedy.sqlalchemy if "sqlalchemy" in sys.modules else remedy.sql
    return Fix(remedy.advice.format(code), f"{GUIDE}#{remedy.section}")


def _remedy(finding: Finding, name: PairName, errors: str) -> Remedy:
    if finding.kind == "error":
        return next((each for words, each in _OF_ERRORS.items() if words in errors), LOCK)
    if finding.kind == "response":
        return ONCE
    if all(column.startswith("redis:") for column in finding.columns):
        return ONE_COMMAND
    changes = [{each.text for each in operation.changes} for operation in name.operations]
    updated = set[str]().union(*changes).intersection(finding.columns)
    if not updated:
        return UNIQUE if len(name.operations) == 1 else LOCK
    if not name.refusal and not all(updated <= each for each in changes):
        return OWN_COLUMNS
    return CALCULATE
