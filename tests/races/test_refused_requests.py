"""Which requests `pytest --races` keeps, and which pairs it still tries."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Final
from unittest.mock import AsyncMock

import pytest

from effactor_interpreters.testing.races.ledger import Ledger
from effactor_interpreters.testing.races.named_databases import NamedDatabases
from effactor_interpreters.testing.races.outcomes import Response
from effactor_interpreters.testing.races.pair_race import PairResult
from effactor_interpreters.testing.races.pairs import Pair, pairs_in_test
from effactor_interpreters.testing.races.recording import RecordedRequest, Recorder
from effactor_interpreters.testing.races.requests import Content, SentRequest
from effactor_interpreters.testing.races.shared_connections import SharedConnections

LOAN: Final = Content("POST", "/loans", "", "")


def recorded(folder: Path, *statuses: int) -> list[RecordedRequest]:
    """Record one request for each status. Only those with 201 write a row."""
    recorder = Recorder(NamedDatabases([]), SharedConnections(), lambda *_: None)

    def sql(statement: str) -> None:
        with closing(sqlite3.connect(folder / "loans.db", isolation_level=None)) as db:
            db.execute(statement)

    sql("CREATE TABLE loan (number int)")
    with recorder.recording():
        for number, status in enumerate(statuses):
            request = recorder.begin()
            sql(f"INSERT INTO loan SELECT {number} WHERE {status} = 201")
            request.end(SentRequest(LOAN, {}, Response(status), AsyncMock()))
    return recorder.requests


def twice_and_limit(folder: Path) -> tuple[Pair, Pair]:
    loan, refused = recorded(folder, 201, 409)
    return pairs_in_test(loan, [])[0], pairs_in_test(refused, [loan])[0]


def test_three_requests_of_an_operation_are_kept_and_three_that_were_refused(
    tmp_path: Path,
) -> None:
    requests = recorded(tmp_path, 409, *[201] * 4, 500, *[409] * 4)
    assert [each.sent.response.status_code for each in requests] == [201] * 3 + [409] * 3


@pytest.mark.parametrize("problem", ["", "it uses a socket"])
def test_a_refusal_is_raced_if_its_operation_could_be_raced(tmp_path: Path, problem: str) -> None:
    twice, limit = twice_and_limit(tmp_path)
    ledger = Ledger([])
    ledger.add(twice, PairResult(twice.name, problem), "test")
    assert ledger.is_open(limit) == (not problem)


def test_bad_input_uses_up_no_attempt_and_hides_no_reason(tmp_path: Path) -> None:
    _, limit = twice_and_limit(tmp_path)
    ledger = Ledger([])
    for _ in range(3):
        assert ledger.is_open(limit)
        ledger.add(limit, PairResult(limit.name, "it uses a socket"), "test")
        ledger.add(limit, PairResult(limit.name, "it gives 409", has_no_start=True), "test")
    assert not ledger.is_open(limit)
    assert [each.result.problem for each in ledger.not_raced()] == ["it uses a socket"]


def test_an_operation_that_nothing_has_tried_is_listed(tmp_path: Path) -> None:
    ledger = Ledger([])
    ledger.add_requests(recorded(tmp_path, 201), {}, "test")
    assert [each.result.name.routes for each in ledger.not_raced()] == [("POST /loans",)]
