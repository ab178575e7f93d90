"""Findings, partners and routes of `pytest --races`, on plain values."""

from __future__ import annotations

import tomllib
from typing import Any, Final
from unittest.mock import AsyncMock

import pytest
from fragments import DOCS

from effactor_interpreters.testing.races import fixes
from effactor_interpreters.testing.races.findings import Finding, accepted_for, read_accepted
from effactor_interpreters.testing.races.ledger import Ledger
from effactor_interpreters.testing.races.operations import Change, Operation, TargetRow
from effactor_interpreters.testing.races.outcomes import Response
from effactor_interpreters.testing.races.pair_race import PairResult, _origin
from effactor_interpreters.testing.races.pairs import Pair, pairs_across_tests, twice
from effactor_interpreters.testing.races.recording import RecordedRequest, State
from effactor_interpreters.testing.races.requests import Content, SentRequest
from effactor_interpreters.testing.races.summary import Summary

UUID: Final = "12345678-1234-1234-1234-123456789abc"


def data(*columns: str, has_two_successes: bool = False) -> Finding:
    return Finding("data", columns, has_two_successes, "")


def error(raised: str) -> Finding:
    return Finding("error", (), has_two_successes=False, detail="", raised=raised)


def ledger_of(findings: dict[str, Finding], *accepted: str) -> Ledger:
    """Race each route twice, and report its finding if that is new."""
    ledger = Ledger([read_accepted(line) for line in accepted])
    for path, finding in findings.items():
        name = twice(Operation(f"POST {path}", ()))
        known = ledger.known_for(name)
        new = finding._replace(report="it", new_columns=tuple(known.new_columns(finding.columns)))
        result = PairResult(name, findings=[finding if known.covers(finding) else new])
        ledger.add(Pair(name, []), result, path)
    return ledger


@pytest.mark.parametrize(
    ("first", "second", "accepted", "folded"),
    [
        (data("t.x", "t.y"), data("t.x"), [], [["/b"]]),
        (data("t.x"), data("t.x", "t.y"), [], [[], []]),
        (data("t.x", "t.y"), data("t.x"), ["POST /a t.x"], [[], []]),
        (data("t.x"), data("t.x", has_two_successes=True), [], [[], []]),
        (data("t"), data("t.x"), ["count(t)"], [[]]),
        (data("t"), data("t.x"), ["t"], []),
        (error("one"), error("one"), [], [["/b"]]),
        (error("one"), error("other"), [], [[], []]),
        (error("one"), error("one"), ["POST /a error"], [[]]),
    ],
)
def test_a_finding_is_folded_only_into_one_that_was_reported_and_has_its_cause(
    first: Finding, second: Finding, accepted: list[str], folded: list[list[str]]
) -> None:
    ledger = ledger_of({"/a": first, "/b": second}, *accepted)
    assert [[entry.test for entry in each] for each in ledger.folded_by_cause()] == folded


def test_a_finding_that_a_marked_test_repeats_is_listed_once_with_its_folded_pairs() -> None:
    ledger = ledger_of({"/a": data("t.x"), "/b": data("t.x")})
    ledger.reported *= 2
    first, second, *_ = (line.text.split() for line in Summary(ledger, is_toml=True).lines())
    assert first[:3] == ["data", "POST", "/a"]
    assert second[:3] == ["also", "POST", "/b"]


def test_the_address_of_an_object_is_no_part_of_the_cause_of_an_exception() -> None:
    one, other = (KeyError(f"<Bill at {address}> is gone") for address in ("0x7fab", "0x7fcd"))
    assert _origin(one) == _origin(other)


def test_the_printed_baseline_accepts_what_was_found_and_no_more() -> None:
    findings = {"/a": data("t", "u.x", has_two_successes=True), "/b": error("one")}
    lines = [line.text for line in Summary(ledger_of(findings, "old.x"), is_toml=True).lines()]
    start = lines.index("effactor_accepted_races = [")
    baseline = tomllib.loads("\n".join(lines[start:-1]))["effactor_accepted_races"]
    assert baseline == ["old.x", "POST /a response", "POST /b error", "count(t)", "u.x"]
    assert ledger_of(findings, *baseline).reported == []
    known = accepted_for(twice(Operation("POST /a", ())), list(map(read_accepted, baseline)))
    assert not any(map(known.covers, [data("t.x"), data("u"), error("one")]))


def request(name: str, changed: str | None, key: str = "1") -> RecordedRequest:
    """It changes columns of a row, each named by one letter; None deletes the row."""
    changes = tuple(Change("t", "", column) for column in changed or "") or (Change("t", "-"),)
    content = Content("POST", f"/{key}/{name}", "", "")
    sent = SentRequest(content, {1: "id"}, Response(200), AsyncMock())
    columns = None if changed is None else frozenset(changed)
    target = TargetRow("t", {"id": key.replace("-", "")}, columns)
    return RecordedRequest(sent, Operation(sent.route, changes), State({}, {}), target)


def paths_of(pair: Pair) -> list[str]:
    return [each.sent.content.path for each in pair.starts[0]]


def test_an_edit_meets_the_request_with_the_most_other_columns_and_a_deletion() -> None:
    other_row = UUID.replace("abc", "def")
    known: Any = [("few", "ab"), ("many", "bcd"), ("delete", None), ("purge", None)]
    new = request("edit", "ab", UUID)
    pairs = pairs_across_tests(new, [request(*each, other_row) for each in known])
    assert [paths_of(pair) for pair in pairs if pair.chooser == new.operation] == [
        [f"/{UUID}/edit", f"/{UUID}/many"],
        [f"/{UUID}/edit", f"/{UUID}/delete"],
    ]


def test_an_operation_gets_at_most_two_partners() -> None:
    ledger = Ledger([])
    old = request("edit", "a")
    tried: list[bool] = []
    for columns in "b", "bc", "bcd":
        pairs = pairs_across_tests(request(columns, columns), [old])
        pair = next(each for each in pairs if each.chooser == old.operation)
        tried.append(ledger.is_open(pair))
        ledger.add(pair, PairResult(pair.name), "test")
    assert tried == [True, True, False]


def test_each_fix_links_a_section_of_the_guide() -> None:
    lines = (DOCS / "testing/fix-races.md").read_text(encoding="utf-8").lower().splitlines()
    titles = (
        "".join(c for c in line if c.isalnum() or c == " ") for line in lines if line[:2] == "##"
    )
    remedies = [each for each in vars(fixes).values() if isinstance(each, fixes.Remedy)]
    assert {each.section for each in remedies} <= {"-".join(each.split()) for each in titles}
