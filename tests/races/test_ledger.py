"""Findings, partners and routes of `pytest --races`, on plain values."""

import tomllib
from base64 import urlsafe_b64encode
from collections.abc import Iterable, Sequence
from typing import Any, Final
from unittest.mock import AsyncMock

import pytest

from effactor_interpreters.testing.races import ledger as reasons
from effactor_interpreters.testing.races.capture.child_process import Inherited
from effactor_interpreters.testing.races.capture.operations import Change, Operation, TargetRow
from effactor_interpreters.testing.races.capture.recording import RecordedRequest, SkipReason, State
from effactor_interpreters.testing.races.capture.requests import Content, Credentials, SentRequest
from effactor_interpreters.testing.races.capture.routes import leads_to
from effactor_interpreters.testing.races.comparing.outcomes import Response
from effactor_interpreters.testing.races.ledger import Entry, Ledger
from effactor_interpreters.testing.races.racing.findings import (
    Finding,
    KnownSymptoms,
    read_accepted,
)
from effactor_interpreters.testing.races.racing.pairs import (
    Pair,
    PairResult,
    RequestHistory,
    pairs_across_tests,
    pairs_of_two_users,
    twice,
)
from effactor_interpreters.testing.races.summary import Summary

UUID: Final = "12345678-1234-1234-1234-123456789abc"
VISITS: Final = "middleware shop.count visits.n"

# ---------------------------------------------------------------- findings


def finding(*symptoms: str, kind: str = "data") -> Finding:
    return Finding(kind, frozenset(map(read_accepted, symptoms)))


def ledger_of(findings: Sequence[tuple[str, Finding]], *accepted: str) -> Ledger:
    """Add each finding for an operation, which is named like its test, and report what is new."""
    ledger = Ledger([read_accepted(line) for line in accepted])
    for test, found in findings:
        name = twice(Operation(f"POST {test}", ()))
        new = ledger.known_for(name).to_report(found)
        reported = found.reporting_only(new)._replace(report="text") if new else found
        ledger.add(Pair(name, []), PairResult(name, findings=[reported]), test)
    return ledger


@pytest.mark.parametrize(
    ("line", "symptom", "is_accepted"),
    [
        ("POST  /a  t.x", "POST /a t.x", True),
        ("POST /a t.x", "POST /b t.x", False),
        ("POST /a t.x#why", "POST /a t.x", True),
        ("POST /a t.x#see the ticket", "POST /a t.x", True),
        ("POST /a count(t);why", "POST /a count(t)", True),
        ("error#why", "POST /a error(OSError)", True),
        ("POST /a;b#c t.x#why", "POST /a;b#c t.x", True),
        ("POST /a t.x#1", "POST /a t.x#1", True),
        ("POST /a t.x", "POST /a t.xy", False),
        ("POST /a count(t)", "POST /a t.x", False),
        ("POST /a t", "POST /a t.x", True),
        ("POST /a t", "POST /a count(t)", True),
        ("POST /a t", "POST /a tt.x", False),
        (VISITS, "POST /a visits.n", False),
        ("POST /a error(KeyError)", "POST /a error(OSError)", False),
        ("POST /a error", "POST /a error(OSError)", True),
        ("POST /a error", "POST /b error(OSError)", False),
        ("error", "POST /b error(OSError)", True),
        ("error", "POST /b error.x", False),
        ("error", "POST /b response", False),
        ("POST /a response", "POST /a response.x", False),
    ],
)
def test_what_a_line_of_the_baseline_accepts(line: str, symptom: str, is_accepted: bool) -> None:
    ledger = ledger_of([("/a", finding(symptom))], line)
    assert bool(ledger.accepted) is is_accepted
    assert bool(ledger.unused_lines()) is not is_accepted


@pytest.mark.parametrize("line", ["t.x", "t", "count(t)", "response"])
def test_a_line_without_an_owner_is_refused_with_its_replacement(line: str) -> None:
    replacement = (
        f"'{line}' would also accept .* 'METHOD /route {line}' or 'middleware NAME {line}'"
    )
    with pytest.raises(ValueError, match=replacement.replace("(", ".").replace(")", ".")):
        read_accepted(line)


def test_a_pair_has_a_row_for_its_endpoint_and_one_for_a_middleware() -> None:
    ledger = ledger_of([("/a", finding(VISITS)), ("/a", finding("POST /a t.x"))])
    assert sum(line.text.startswith("data") for line in Summary(ledger, is_toml=False).lines()) == 2


def test_a_line_without_a_symptom_is_refused() -> None:
    with pytest.raises(ValueError, match="got 'POST /a'"):
        read_accepted("POST /a")


@pytest.mark.parametrize(
    ("test", "second", "accepted", "folded"),
    [
        ("/b", [VISITS], [], [["/b"]]),
        ("/b", [VISITS, "POST /b t.x"], [], [[], []]),
        ("/b", ["POST /b t.x"], [], [[], []]),
        ("/b", ["POST /a t.x", "POST /a count(log)"], [], [["/b"]]),
        ("/b", ["POST /a count(log)"], [], [[], []]),
        ("/a", ["POST /a count(log)"], [], [["/a"]]),
        ("/a", ["POST /a count(log)"], ["POST /a t.x"], [[], []]),
    ],
)
def test_a_finding_is_folded_only_into_a_report_of_its_own_bug(
    test: str, second: list[str], accepted: list[str], folded: list[list[str]]
) -> None:
    first = finding(VISITS, "POST /a t.x")
    ledger = ledger_of([("/a", first), (test, finding(*second))], *accepted)
    tests = [[each.entry.test for each in ledger.folded_into(report)] for report in ledger.reported]
    assert tests == folded


def test_all_earlier_reports_are_known_and_each_has_its_own_folded_findings() -> None:
    symptoms = [VISITS, "POST /a t.x", "middleware shop.count visits.m", "POST /a t.y"]
    ledger = ledger_of([*(("/a", finding(each)) for each in symptoms), ("/b", finding(VISITS))])
    assert [len(ledger.folded_into(each)) for each in ledger.reported] == [2, 1]
    assert (
        not KnownSymptoms()
        .with_report(ledger.reported[1].finding)
        .to_report(finding("POST /a t.z"))
    )


def test_two_successes_are_worse_than_a_lost_update_more_rows_and_a_crash() -> None:
    findings = [finding(f"POST /a {what}") for what in ("response", "t.x", "count(t)")]
    findings.append(finding("POST /a error(OSError)", kind="error"))
    assert [each.rank for each in findings] == [0, 1, 2, 3]
    kinds = [each.reporting_only(each.symptoms).kind for each in findings]
    assert kinds == ["response", "data", "data", "error"]


def test_a_finding_ranks_by_its_worst_symptom() -> None:
    accepted_twice = finding("POST /a response", "POST /a count(t)")
    assert accepted_twice.rank == 0
    assert accepted_twice.reporting_only(accepted_twice.symptoms).kind == "data"
    assert finding("POST /a t.x", "POST /a count(t)").rank == 1


def test_a_line_of_the_baseline_is_in_use_if_it_accepts_one_of_several_symptoms() -> None:
    ledger = ledger_of([("/a", finding(VISITS, "POST /a t.x"))], VISITS, "POST /b t.x")
    assert ledger.unused_lines() == [read_accepted("POST /b t.x")]


def test_a_finding_that_a_marked_test_repeats_is_listed_once_with_its_folded_pairs() -> None:
    ledger = ledger_of([("/a", finding(VISITS)), ("/b", finding(VISITS)), ("/c", finding())])
    ledger.reported *= 2
    rows = [line.text.split()[:3] for line in Summary(ledger, is_toml=True).lines()]
    assert rows[:3] == [["data", "POST", "/a"], ["also", "POST", "/b"], ["response", "POST", "/c"]]
    assert len(ledger.harmless) == 1


def test_the_printed_baseline_accepts_what_was_found() -> None:
    wrong = ["POST /a count(t)", "POST /a error(OSError)", "POST /a response"]
    findings = [("/a", finding(each, VISITS)) for each in wrong]
    lines = [line.text for line in Summary(ledger_of(findings, VISITS), is_toml=True).lines()]
    start = lines.index("effactor_accepted_races = [")
    baseline = tomllib.loads("\n".join(lines[start:-1]))["effactor_accepted_races"]
    assert baseline == [VISITS, *wrong]
    assert ledger_of(findings, *baseline).reported == []


def test_a_copy_of_the_ledger_does_not_change_with_it() -> None:
    ledger = ledger_of([("/a", finding("POST /a t.x"))], VISITS)
    copy = ledger.copy()
    assert copy == ledger
    ledger.reported.clear()
    assert copy.reported


# ---------------------------------------------------------------- pairs across tests


def request(name: str, changed: str | None, key: str = "1") -> RecordedRequest:
    """It changes columns of a row, each named by one letter; None deletes the row."""
    changes = tuple(Change("t", "", column) for column in changed or "") or (Change("t", "-"),)
    content = Content("POST", f"/{key}/{name}", "", "")
    sent = SentRequest(content, {1: "id"}, Response(200), Inherited(AsyncMock()))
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
        tried.append(ledger.should_race(pair))
        ledger.add(pair, PairResult(pair.name), "test")
    assert tried == [True, True, False]


# ---------------------------------------------------------------- refusals and users


def sent(
    path: str, status: int = 201, *, adds: str = "", reads: str = "loan", token: str = ""
) -> RecordedRequest:
    credentials = Credentials.from_headers([("authorization", token), ("accept", path)])
    content = Content("POST", path, "", "", b"", credentials)
    answered = SentRequest(content, {}, Response(status), Inherited(AsyncMock()))
    operation = Operation(answered.route, (Change(adds, "+"),) if adds else ())
    statements = frozenset([f"SELECT {reads}"] if reads else [])
    return RecordedRequest(answered, operation, State({}, {}), statements=statements)


LOAN: Final = sent("/loans", adds="loan")
NOTE: Final = sent("/notes", adds="note", reads="note")


def pairs_of(*requests: RecordedRequest) -> list[Pair]:
    history = RequestHistory()
    return [pair for each in requests for pair in history.add(each)]


def reasons_in(entries: Iterable[Entry]) -> list[tuple[str, str, str]]:
    return [(result.name.text, result.problem, test) for result, test in entries]


def test_a_refusal_meets_the_latest_requests_that_have_changed_what_it_reads() -> None:
    loans = [sent("/loans", adds="loan") for _ in range(5)]
    refusals = [sent("/loans", 400)] * 5
    pairs = pairs_of(*loans, NOTE, *refusals)
    assert [each.own for each in pairs[-1].starts] == loans[::-1]
    assert sum(each.name.refusal is not None for each in pairs) == 5
    assert sum(each.name == twice(LOAN.operation) for each in pairs) == 3


def test_a_refusal_is_known_by_its_statements_without_their_values() -> None:
    conditions = ["loan WHERE name = 'a'", "loan WHERE name = 'b'", "count(*) FROM loan"]
    taken, again, full = (
        pairs_of(LOAN, sent("/loans", 400, reads=each))[-1] for each in conditions
    )
    ledger = Ledger([])
    ledger.add(taken, PairResult(taken.name), "taken")
    assert ledger.should_race(full)
    assert not ledger.should_race(again)
    ledger.on_skipped(again, "again")
    ledger.on_skipped(pairs_of(LOAN)[0], "no refusal")
    (lonely,) = pairs_of(sent("/loans", 400))
    assert not ledger.should_race(lonely)
    ledger.on_skipped(lonely, "lonely")
    assert reasons_in(ledger.left_out()) == [
        ("refused POST /loans", reasons.SAME_REFUSAL, "again"),
        ("refused POST /loans", reasons.ALWAYS_REFUSED, "lonely"),
    ]


def test_refusals_whose_statements_are_unknown_do_not_stand_in_for_each_other() -> None:
    refused = sent("/loans", 400, reads="")
    _, first, second = pairs_of(sent("/loans", adds="loan", reads=""), refused, refused)
    assert first.name != second.name


def test_bad_input_uses_up_no_attempt_of_a_limit_and_hides_no_reason() -> None:
    limit = pairs_of(LOAN, sent("/loans", 409))[-1]
    ledger = Ledger([])
    assert [ledger.should_race(limit, planned) for planned in (9, 10)] == [True, False]
    for _ in range(3):
        assert ledger.should_race(limit)
        ledger.add(limit, PairResult(limit.name, "a socket"), "limit")
        ledger.add(limit, PairResult(limit.name, "409", has_no_start=True), "input")
    assert not ledger.should_race(limit)
    assert reasons_in(ledger.not_raced()) == [(limit.name.text, "a socket", "limit")]
    assert reasons_in(ledger.left_out())[0][1:] == (reasons.ALWAYS_REFUSED, "input")


@pytest.mark.parametrize("last", [LOAN, sent("/other", 409)])
def test_other_pairs_have_three_attempts(last: RecordedRequest) -> None:
    pair = pairs_of(LOAN, last)[-1]
    ledger = Ledger([])
    for left in 3, 2, 1:
        assert ledger.should_race(pair)
        assert not ledger.should_race(pair, left)
        ledger.add(pair, PairResult(pair.name, "404", has_no_start=True), "test")
    assert not ledger.should_race(pair)


@pytest.mark.parametrize("index", [0, 1])
@pytest.mark.parametrize(
    ("tables", "problem", "should_race"),
    [("", "", False), ("loan note", "", True), ("loan note", "no", False)],
)
def test_two_operations_meet_if_one_writes_what_the_other_reads(
    index: int, tables: str, problem: str, should_race: bool
) -> None:
    *alone, both = pairs_of(LOAN, NOTE)
    reader = alone.pop(index)
    ledger = Ledger([])
    ledger.add(alone[0], PairResult(alone[0].name), "test")
    assert ledger.should_race(both)
    ledger.add(reader, PairResult(reader.name, problem, tables=frozenset(tables.split())), "test")
    assert ledger.should_race(both) is should_race
    assert ledger.should_race(reader) is bool(problem)


def test_a_refusal_is_tried_although_the_two_operations_seem_unrelated() -> None:
    pair = pairs_of(LOAN, sent("/other", 409))[-1]
    ledger = Ledger([])
    for name in map(twice, pair.name.operations):
        ledger.add(Pair(name, []), PairResult(name), "test")
    assert ledger.should_race(pair)


def test_a_pair_keeps_its_first_most_informative_result() -> None:
    pair = pairs_of(LOAN, NOTE)[-1]
    results = [
        PairResult(pair.name, "404", has_no_start=True),
        PairResult(pair.name, "a socket"),
        PairResult(pair.name, doubt="untried"),
        PairResult(pair.name, findings=[finding()]),
    ]
    ledger = Ledger([])
    for result, reason in zip(
        results, [reasons.NO_COMMON_START, "a socket", "untried", ""], strict=True
    ):
        ledger.add(pair, result, "first")
        ledger.add(pair, result, "again")
        ledger.add(pair, results[0], "worse")
        listed = reasons_in([*ledger.left_out(), *ledger.not_raced()])
        assert listed == ([(pair.name.text, reason, "first")] if reason else [])


def test_each_operation_and_route_without_a_result_is_listed() -> None:
    unchanged = SkipReason("no change", is_unchanged=True)
    edit = request("edit", "a")
    ledger = Ledger([])
    ledger.add_requests(
        [LOAN, NOTE, edit],
        dict.fromkeys(["POST /loans", "POST /notes", "POST /a"], unchanged),
        "first",
    )
    ledger.add_requests([LOAN], {"POST /notes": SkipReason("a socket")}, "second")
    ledger.add_requests([], {"POST /notes": unchanged}, "third")
    for pair in [*pairs_of(NOTE), *pairs_of(edit)]:
        ledger.add(pair, PairResult(pair.name), "first")
    assert reasons_in(ledger.not_raced()) == [
        ("POST /loans twice", "nothing has tried it", "first"),
        ("POST /notes twice", "a socket", "second"),
        ("POST /a twice", "no change", "first"),
    ]
    assert ledger.targets == {edit.operation: edit}


def table_of(ledger: Ledger, *, is_verbose: bool = False) -> list[str]:
    summary = Summary(ledger, is_toml=True, is_verbose=is_verbose)
    return [" ".join(line.text.split()) for line in summary.lines()]


def test_two_operations_of_one_route_have_different_labels() -> None:
    name, size, color = (Change("t", "", column) for column in ("name", "size", "color"))
    kinds = [(name,), (name, size), (size,), (size, color), (color,)]
    operations = [Operation("PUT /a", changes) for changes in kinds]
    ledger = Ledger([])
    ledger.operations.update(dict.fromkeys(operations, "test"))
    summary = Summary(ledger, is_toml=True)
    names = {summary.name_of(twice(each)) for each in operations}
    assert len(names) == len(operations)
    assert "PUT /a [sets t.name, sets t.size] twice" in names


def test_findings_and_operations_that_were_not_raced_come_first() -> None:
    findings = [("/a", finding()), ("/b", finding(VISITS)), ("/c", finding("POST /c t.x"))]
    ledger = ledger_of(findings, VISITS)
    (pair,) = pairs_of(LOAN)
    ledger.add(pair, PairResult(pair.name), "test")
    ledger.add_requests([], {"POST /d": SkipReason("a socket")}, "test")
    kinds = [line.split()[0] for line in table_of(ledger)]
    assert kinds[:6] == ["data", "not", "POST", "accepted", "response", "ok"]


def test_an_operation_that_was_not_raced_is_listed_once() -> None:
    ledger = Ledger([])
    for number, pair in enumerate(pairs_of(LOAN, NOTE, LOAN, sent("/loans", 409))):
        problem = "" if pair.name == twice(NOTE.operation) else f"socket {number}"
        ledger.add(pair, PairResult(pair.name, problem), f"test_{number}")
    ledger.add_requests([LOAN, NOTE], {"POST /loans": SkipReason("overlap")}, "test_overlap")
    table = table_of(ledger)
    assert [line for line in table if "/loans" in line] == ["POST /loans twice test_0"]
    assert "1 ok, 1 not raced" in table[-1]


def test_a_pair_that_was_not_raced_is_listed_once_if_its_operations_were_raced() -> None:
    ledger = Ledger([])
    for pair in pairs_of(LOAN, sent("/loans", 409), sent("/loans", 400)):
        ledger.add(pair, PairResult(pair.name, "a socket" if pair.name.refusal else ""), "test")
    assert table_of(ledger)[:3] == [
        "not raced: a socket",
        "POST /loans with refused POST /loans test",
        "ok POST /loans twice 0 schedules test",
    ]


def test_ordinary_refusals_are_counted_for_each_reason_and_listed_only_on_request() -> None:
    ledger = Ledger([])
    for path, status in ("/a", 401), ("/a", 404), ("/b", 404):
        ledger.on_skipped(pairs_of(sent(path, status))[0], f"test_{status}")
    ledger.on_skipped(pairs_of(LOAN, sent("/loans", 409))[-1], "test_409")
    both = pairs_of(LOAN, NOTE)[-1]
    ledger.add(both, PairResult(both.name, "404", has_no_start=True), "test_both")
    assert table_of(ledger)[:4] == [
        f"left out: {reasons.NO_COMMON_START}",
        "POST /loans with POST /notes test_both",
        f"left out: {reasons.ALWAYS_REFUSED} (3 requests; list with -v)",
        f"left out: {reasons.SAME_REFUSAL} (1 request; list with -v)",
    ]
    assert [line for line in table_of(ledger, is_verbose=True) if line.startswith("refused")] == [
        "refused POST /a test_401",
        "refused POST /a test_404",
        "refused POST /b test_404",
        "refused POST /loans test_409",
    ]


@pytest.mark.parametrize("order", [(True, False), (False, True)])
def test_a_reading_request_does_not_hide_one_of_its_route_that_may_write(
    order: tuple[bool, bool],
) -> None:
    ledger = Ledger([])
    for may_write in order:
        reason = SkipReason("no change", is_unchanged=True, may_write=may_write)
        ledger.add_requests([], {"POST /graphql": reason}, "test")
    assert ledger.has_writing_request()


def test_two_logins_of_one_user_are_no_two_users() -> None:
    claims = [b'{"sub": %d, "exp": %d}' % each for each in [(1, 5), (1, 6), (2, 7), (3, 8)]]
    tokens = [f"Bearer {urlsafe_b64encode(each).decode().rstrip('=')}.sign" for each in claims]
    ann, again, bob, cy = (sent("/loans", adds="loan", token=each) for each in tokens)
    assert pairs_of_two_users(again, [ann]) == []
    ledger = Ledger([])
    ledger.add_requests([LOAN, ann, again, bob, cy], {}, "test")
    assert ledger.users == {LOAN.operation: [ann, bob]}
    (pair,) = pairs_of_two_users(cy, [ann, bob])
    assert [own.user + other.user for own, other in pair.starts] == ["31", "32", "13"]
    ledger.add(pair, PairResult(pair.name, "401", has_no_start=True), "test")
    assert reasons_in(ledger.left_out()) == [
        ("POST /loans by two users", reasons.NO_SECOND_USER, "test")
    ]


def test_a_trailing_slash_is_no_parameter_of_another_route() -> None:
    assert leads_to("POST /notes/ann", "POST /notes/{name}")
    assert not leads_to("POST /notes/", "POST /notes/{name}")
