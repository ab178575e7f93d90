"""Which refused requests `pytest --races` keeps, and when it races them."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Final
from unittest.mock import AsyncMock

import pytest

from effactor_interpreters.testing.races.named_databases import NamedDatabases
from effactor_interpreters.testing.races.pairs import NOT_RACED, Ledger, PairResult
from effactor_interpreters.testing.races.recording import RecordedRequest, Recorder
from effactor_interpreters.testing.races.requests import SentRequest

ROUTE: Final = "POST /loans"
REFUSED: Final = "refused POST /loans"


def recorded(folder: Path, *statuses: int) -> list[RecordedRequest]:
    """Record one request for each status. Only those with 201 write a row."""
    file = folder / "loans.db"
    recorder = Recorder(NamedDatabases([f"sqlite:///{file}"], folder, lambda: folder))

    def sql(statement: str) -> None:
        with closing(sqlite3.connect(file, isolation_level=None)) as db:
            db.execute(statement)

    sql("CREATE TABLE loan (number int)")
    with recorder.recording():
        for number, status in enumerate(statuses):
            end = recorder.begin()
            sql(f"INSERT INTO loan SELECT {number} WHERE {status} = 201")
            end(SentRequest(ROUTE, str(number), status, AsyncMock()))
    return recorder.requests


def test_three_requests_of_a_route_are_kept_and_three_that_were_refused(tmp_path: Path) -> None:
    requests = recorded(tmp_path, *[201] * 4, *[409] * 4)
    assert [each.label for each in requests] == [ROUTE] * 3 + [REFUSED] * 3


def test_a_request_that_succeeds_without_a_change_is_no_refusal(tmp_path: Path) -> None:
    assert [each.label for each in recorded(tmp_path, 201, 200)] == [ROUTE]


@pytest.mark.parametrize(
    ("twice", "is_raced"),
    [
        ("ok", True),
        ("response", True),
        ("accepted", True),
        ("data", False),
        ("error", False),
        (NOT_RACED, False),
    ],
)
def test_a_refusal_is_raced_if_its_route_has_passed_when_sent_twice(
    tmp_path: Path, twice: str, *, is_raced: bool
) -> None:
    ledger = Ledger()
    ledger.add(PairResult((ROUTE,), twice))
    left = [pair.routes for pair in ledger.untried(recorded(tmp_path, 201, 409))]
    assert ((ROUTE, REFUSED) in left) == is_raced


def test_bad_input_does_not_hide_why_a_limit_was_not_raced() -> None:
    ledger = Ledger()
    limit = PairResult((ROUTE, REFUSED), NOT_RACED, "it uses a socket")
    ledger.add(limit)
    ledger.add(PairResult((ROUTE, REFUSED), NOT_RACED, "it gives 404", is_shown=False))
    assert list(ledger.results.values()) == [limit]
