"""What each transaction of replicas and claims does to the rows. See also test_fences.py."""

import json
from collections.abc import Callable, Iterator

import pytest
from releases.direct_tables import HELD, Columns, DirectTables, direct_tables

from effactor.errors import RunStuck
from effactor_interpreters.durable.machine.held_exceptions import RunRaised
from effactor_interpreters.durable.records.damage import LARGEST_COUNT
from effactor_interpreters.durable.sql import routing, run_ownership
from effactor_interpreters.durable.sql.routing import DueRuns
from effactor_interpreters.durable.sql.run_ownership import (
    Claim,
    LostRun,
    Ownership,
    PollResult,
    QueueHead,
    Refusal,
    Renewal,
)
from effactor_interpreters.storage.transactions import Transaction, execute

NOW = 100.0
LEASE = 30.0
OWNED = Ownership("r", "ada", 1)
MISFIT = RunStuck("r", "it does not fit", "2.1", "pay()", "ship()")
DIFFERENCE = json.dumps({"position": "2.1", "stored": "pay()", "found": "ship()"})
RAISED = RunRaised("r", HELD)
DAMAGED_STATE = "its row is damaged, in state; restore the row, or terminate the run"


@pytest.fixture
def tables() -> Iterator[DirectTables]:
    """The replica "ada" lives, and there is no run."""
    with direct_tables() as made:
        made.insert("replicas", name="ada", expires=LEASE)
        yield made


def add_run(tables: DirectTables, run: str = "r", **columns: object) -> None:
    usual: Columns = {"state": "running", "started": 0, "state_changed": 0, "epoch": 1}
    tables.insert("runs", id=run, program="order", **usual | columns)


def join(name: str = "eve") -> Transaction[None]:
    return run_ownership.join(name, LEASE, is_alone=False)


def take_over() -> Transaction[list[RunStuck]]:
    return run_ownership.take_over(NOW)


def leave() -> Transaction[list[RunStuck]]:
    return run_ownership.leave("bob", NOW, is_orderly=True)


def crash() -> Transaction[list[RunStuck]]:
    return run_ownership.leave("bob", NOW, is_orderly=False)


def refuse(error: RunStuck = MISFIT, *, is_suspect: bool = False) -> Transaction[Refusal]:
    return run_ownership.refuse(OWNED, error, inbox_read=2, now=NOW, is_suspect=is_suspect)


type Change = Callable[[], Transaction[object]]
type Removal = Callable[[], Transaction[list[RunStuck]]]


# ---------------------------------------------------------------- replicas


@pytest.mark.parametrize(("is_alone", "names"), [(True, ["eve"]), (False, ["ada", "eve"])])
def test_a_replica_that_joins_alone_removes_all_others(
    tables: DirectTables, is_alone: bool, names: list[str]
) -> None:
    tables.write(run_ownership.join("eve", LEASE, is_alone=is_alone))
    assert tables.column("replicas", "name") == names


def test_a_run_is_stuck_when_a_worker_of_another_workflow_removes_the_last_one_to_try_it(
    tables: DirectTables,
) -> None:
    tables.insert("replicas", name="bob", expires=-1)
    add_run(tables, wake=0, refused_by="ada")
    workflows = routing.Workflows(["order", "render"], ["render"])
    tables.write(run_ownership.join("eve", LEASE, workflows, is_alone=False))
    renewal = tables.write(run_ownership.renew("ada", LEASE))
    assert renewal is not None
    if renewal.has_orphans:
        tables.write(take_over())
    assert tables.value("runs", "state") == "stuck"


@pytest.mark.parametrize("change", [join, take_over, leave, refuse])
def test_whoever_counts_or_changes_the_replicas_first_takes_their_lock(change: Change) -> None:
    first = next(change())
    assert (first.sql, first.values) == ("SELECT {LOCK $1}", ("effactor replicas",))


@pytest.mark.parametrize(("change", "crashes"), [(join, 2), (take_over, 2), (crash, 2), (leave, 0)])
def test_the_run_of_a_removed_replica_is_due_and_has_crashed_unless_it_was_handed_over(
    tables: DirectTables, change: Change, crashes: int
) -> None:
    tables.insert("replicas", name="bob", expires=-1)
    add_run(tables, owner="bob", crashes=1)
    tables.write(change())
    expected = {"owner": None, "epoch": 2, "wake": 0, "crashes": crashes}
    assert tables.row_like("runs", expected) == expected


@pytest.mark.parametrize("change", [join, take_over])
@pytest.mark.parametrize("damaged", [None, -1, "text", 2**63 - 1])
def test_a_damaged_count_fails_no_takeover(
    tables: DirectTables, change: Change, damaged: object
) -> None:
    add_run(tables, owner="bob", epoch=damaged, crashes=damaged)
    tables.write(change())
    expected = {"owner": None, "epoch": 1, "crashes": 1}
    assert tables.row_like("runs", expected) == expected


@pytest.mark.parametrize(
    ("row", "expected"),
    [
        ({"state": "stuck"}, {"wake": 0}),
        ({"state": "running"}, {"wake": None}),
        ({"state": "lost"}, {"wake": 0, "state": "stuck", "reason": DAMAGED_STATE}),
        ({"wake": "text"}, {"wake": 0}),
        ({"wake": NOW}, {"wake": NOW}),
    ],
    ids=str,
)
def test_a_new_replica_wakes_the_runs_that_are_stuck_or_that_no_claim_would_find(
    tables: DirectTables, row: Columns, expected: Columns
) -> None:
    add_run(tables, **row)
    tables.write(join())
    assert tables.row_like("runs", expected) == expected


@pytest.mark.parametrize("change", [join, take_over, leave])
def test_a_change_of_the_replicas_wakes_the_first_run_in_the_line_of_a_limit(
    tables: DirectTables, change: Change
) -> None:
    tables.insert("limits", name="api", waiting=2)
    for run in ("first", "second"):
        add_run(tables, run)
        tables.insert("tickets", limit_name="api", run=run)
    tables.write(change())
    assert tables.column("runs", "wake") == [0, None]


@pytest.mark.parametrize("removal", [take_over, leave])
def test_refused_runs_become_stuck_when_the_last_replica_that_might_fit_is_removed(
    tables: DirectTables, removal: Removal
) -> None:
    tables.insert("replicas", name="bob", expires=-1)
    refused: Columns = {"wake": 0, "refused_by": "ada", "reason": MISFIT.reason}
    add_run(tables, "s", **refused)
    add_run(tables, "r", **refused, difference=DIFFERENCE)
    add_run(tables, "logged", **refused, exception=HELD.dumps())
    errors = tables.write(removal())
    assert [vars(error) for error in errors] == [vars(MISFIT), vars(RunStuck("s", MISFIT.reason))]
    assert tables.column("runs", "state") == ["stuck"] * 3
    assert tables.column("runs", "state_changed") == [NOW] * 3


def test_a_damaged_id_fails_no_takeover(tables: DirectTables) -> None:
    add_run(tables, wake=0, refused_by="ada")
    tables.insert("runs", id=b"bytes", epoch=1, wake=0, refused_by="ada")
    assert len(tables.write(take_over())) == 2


def test_the_error_of_a_stuck_run_has_its_stored_exception() -> None:
    error = run_ownership.stuck_error("r", "", "", HELD.dumps())
    assert vars(error) == vars(RAISED)


def test_the_error_of_a_stuck_run_leaves_out_a_damaged_difference() -> None:
    error = run_ownership.stuck_error("r", "why", "damaged", "")
    assert vars(error) == vars(RunStuck("r", "why"))


def test_each_run_that_became_stuck_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    run_ownership.report_stuck([MISFIT, RAISED])
    assert caplog.messages == [str(MISFIT), str(RAISED)]


@pytest.mark.parametrize(
    ("name", "stored", "renewal"),
    [
        ("ada", LEASE, Renewal(60, 0, has_orphans=False, replicas=frozenset({"ada"}))),
        ("ada", LEASE + 1, None),
        ("bob", LEASE, None),
    ],
)
def test_a_lease_is_renewed_only_if_its_row_has_the_last_renewal(
    tables: DirectTables, name: str, stored: float, renewal: Renewal | None
) -> None:
    assert tables.write(run_ownership.renew(name, 60, stored)) == renewal


@pytest.mark.parametrize(("name", "is_living"), [("ada", True), ("bob", False)])
def test_a_replica_lives_while_it_has_its_row(
    tables: DirectTables, name: str, is_living: bool
) -> None:
    assert tables.write(run_ownership.is_living(name)) is is_living


@pytest.mark.parametrize(("expires", "lacking"), [(1, None), (-1, "order")])
def test_a_replica_whose_lease_has_ended_performs_no_runs(
    tables: DirectTables, expires: float, lacking: str | None
) -> None:
    tables.update("replicas", expires=expires)
    add_run(tables)
    assert tables.write(routing.program_without_worker("r")) == lacking


# ---------------------------------------------------------------- polls

NO_NEWS = PollResult([], [], {}, has_terminations=False)


@pytest.mark.parametrize(
    ("row", "poll"),
    [
        ({"wake": 5}, NO_NEWS._replace(begun=[QueueHead(5)])),
        ({"wake": 0.5}, NO_NEWS._replace(begun=[QueueHead(0.5)])),
        ({"wake": 5, "epoch": 0}, NO_NEWS._replace(new=[QueueHead(5)])),
        ({"wake": -1e300}, NO_NEWS._replace(begun=[QueueHead(0)])),
        ({"wake": "text"}, NO_NEWS),
        ({"wake": 5, "refused_by": "ada"}, NO_NEWS),
        ({"owner": "ada", "inbox_count": 1}, NO_NEWS._replace(inbox_counts={"r": 1})),
        (
            {"owner": "ada", "inbox_count": LARGEST_COUNT},
            NO_NEWS._replace(inbox_counts={"r": LARGEST_COUNT}),
        ),
        ({"owner": "ada", "inbox_count": LARGEST_COUNT + 1}, NO_NEWS),
        ({"owner": "ada", "inbox_count": "text"}, NO_NEWS),
        ({"owner": "ada", "inbox_count": 1, "inbox_read": 1}, NO_NEWS),
        ({"owner": "bob", "inbox_count": 1}, NO_NEWS),
    ],
    ids=str,
)
def test_a_poll_finds_what_a_replica_may_claim_and_the_new_items_of_its_runs(
    tables: DirectTables, row: Columns, poll: PollResult
) -> None:
    add_run(tables, **row)
    assert tables.write(run_ownership.poll("ada")) == poll


def test_a_replica_learns_once_of_the_termination_of_its_run(tables: DirectTables) -> None:
    tables.insert("terminations", owner="ada", run="r", epoch=1)
    tables.insert("terminations", owner="bob", run="s", epoch=1)
    assert tables.write(run_ownership.poll("ada")).has_terminations
    assert tables.write(run_ownership.take_terminations("ada")) == [OWNED]
    assert not tables.write(run_ownership.poll("ada")).has_terminations


@pytest.mark.parametrize(
    ("begun_wake", "new_wake", "due"),
    [
        (None, None, DueRuns(None, has_freed=False)),
        (5, 7, DueRuns(5, has_freed=False)),
        (7, 5, DueRuns(5, has_freed=False)),
        (0, 7, DueRuns(7, has_freed=True)),
        ("text", 7, DueRuns(7, has_freed=False)),
    ],
)
def test_the_due_runs_have_their_earliest_time_and_freed_ones_have_none(
    tables: DirectTables, begun_wake: object, new_wake: object, due: DueRuns
) -> None:
    add_run(tables, "begun", wake=begun_wake)
    add_run(tables, "new", wake=new_wake, epoch=0)
    assert tables.write(routing.due_runs()) == {"order": due}


# ---------------------------------------------------------------- claims


def claimed_runs(tables: DirectTables, most: int, *, are_new: bool = False) -> list[str]:
    claims = tables.write(run_ownership.claim("ada", NOW, most, are_new=are_new))
    return [claim.ownership.run for claim in claims]


def test_a_claim_takes_either_the_runs_that_have_begun_or_the_new_ones(
    tables: DirectTables,
) -> None:
    add_run(tables, "begun", wake=NOW)
    add_run(tables, "new", wake=NOW, epoch=0)
    add_run(tables, "of a damaged epoch", wake=NOW, epoch=None)
    add_run(tables, "not due", wake=NOW + 1)
    add_run(tables, "owned", wake=NOW, owner="bob")
    assert claimed_runs(tables, 9) == ["begun"]
    assert claimed_runs(tables, 9, are_new=True) == ["new", "of a damaged epoch"]


def test_runs_are_claimed_by_their_time_and_then_by_their_start(tables: DirectTables) -> None:
    add_run(tables, "a", wake=3)
    add_run(tables, "b", wake=2, started=9)
    add_run(tables, "c", wake=2, started=8)
    add_run(tables, "d", wake=2, started=None)
    add_run(tables, "e", wake=1, started=10)
    assert claimed_runs(tables, 4) == ["e", "d", "c", "b"]


CLAIM = Claim(Ownership("r", "ada", 2))
COUNTS: Columns = {"generation": 3, "inbox_count": 4, "crashes": 5, "strikes": 6}
TEXTS: Columns = {"difference": DIFFERENCE}


def damaged_in(columns: str) -> Claim:
    damage = f"its row is damaged, in {columns}; restore the row, or terminate the run"
    return CLAIM._replace(damage=damage)


@pytest.mark.parametrize(
    ("row", "claim"),
    [
        (COUNTS | TEXTS, CLAIM._replace(**COUNTS)),
        ({"state": "stuck"}, CLAIM._replace(was_refused=True, was_stuck=True)),
        ({"reason": run_ownership.REPAIRED}, CLAIM._replace(was_refused=True, was_stuck=True)),
        ({"refused_by": "bob"}, CLAIM._replace(was_refused=True)),
        ({"reason": None}, CLAIM._replace(was_refused=True)),
        ({"difference": "no JSON"}, damaged_in("difference")),
        ({"difference": None}, damaged_in("difference")),
        ({"inbox_count": None, "crashes": -1}, damaged_in("inbox_count, crashes")),
        (COUNTS | {"strikes": None}, damaged_in("strikes")._replace(inbox_count=4)),
    ],
)
def test_a_claim_has_the_columns_of_its_run_or_says_which_are_damaged(
    tables: DirectTables, row: Columns, claim: Claim
) -> None:
    add_run(tables, wake=NOW, **row)
    assert tables.write(run_ownership.claim("ada", NOW, 1)) == [claim]


@pytest.mark.parametrize(
    ("crashes", "was_refused", "is_takeover"),
    [(0, False, False), (1, False, True), (1, True, False)],
)
def test_a_claim_is_a_takeover_after_a_crash_unless_a_refusal_came_later(
    crashes: int, was_refused: bool, is_takeover: bool
) -> None:
    assert CLAIM._replace(crashes=crashes, was_refused=was_refused).is_takeover is is_takeover


@pytest.mark.parametrize(
    ("row", "wake"),
    [({"inbox_count": 2}, 500), ({"inbox_count": 3}, NOW), ({"epoch": 2}, None)],
    ids=str,
)
def test_a_released_run_wakes_at_its_time_or_at_once_for_an_unseen_item(
    tables: DirectTables, row: Columns, wake: float | None
) -> None:
    add_run(tables, owner="ada", **row)
    assert tables.write(run_ownership.release(OWNED, 500, inbox_read=2, now=NOW)) == wake


@pytest.mark.parametrize(
    ("row", "wake"),
    [
        ({}, NOW),
        ({"wake": NOW + 1}, NOW),
        ({"wake": NOW - 1}, NOW - 1),
        ({"owner": "ada"}, None),
        ({"state": "stuck"}, None),
    ],
    ids=str,
)
def test_only_a_run_that_waits_outside_of_memory_is_woken_up(
    tables: DirectTables, row: Columns, wake: float | None
) -> None:
    add_run(tables, **row)
    assert tables.write(run_ownership.wake_up("r", NOW)) is (wake == NOW)
    assert tables.value("runs", "wake") == wake


@pytest.mark.parametrize(
    ("change", "strikes"),
    [(run_ownership.attribute_crash, 3), (run_ownership.reset_attributed_crashes, 0)],
)
def test_a_replica_changes_the_strikes_only_of_the_named_runs_that_it_owns(
    tables: DirectTables, change: Callable[[str, list[str]], Transaction[None]], strikes: int
) -> None:
    add_run(tables, "named", owner="ada", strikes=2)
    add_run(tables, "not named", owner="ada", strikes=2)
    add_run(tables, "of bob", owner="bob", strikes=2)
    tables.write(change("ada", ["named", "of bob"]))
    assert tables.column("runs", "strikes") == [strikes, 2, 2]


# ---------------------------------------------------------------- refusals


@pytest.mark.parametrize("row", [{"owner": "bob"}, {"owner": "ada", "epoch": 2}], ids=str)
def test_only_its_owner_refuses_a_run(tables: DirectTables, row: Columns) -> None:
    add_run(tables, **row)
    with pytest.raises(LostRun, match=r"^r$"):
        tables.write(refuse())


LEFT_TO_BOB: Columns = {"state": "running", "state_changed": 0, "wake": 0, "refused_by": "ada"}
STUCK: Columns = {"state": "stuck", "state_changed": NOW, "wake": None, "refused_by": "ada bob"}


@pytest.mark.parametrize(
    ("row", "expected"),
    [
        ({}, LEFT_TO_BOB),
        ({"refused_by": "gone"}, LEFT_TO_BOB),
        ({"refused_by": None}, LEFT_TO_BOB),
        ({"refused_by": "gone bob"}, STUCK),
        ({"refused_by": "bob", "inbox_count": 2}, STUCK),
        ({"refused_by": "bob", "inbox_count": "text"}, STUCK),
        ({"refused_by": "bob", "inbox_count": 3}, STUCK | {"wake": 0, "refused_by": ""}),
    ],
    ids=str,
)
def test_a_refused_run_is_due_while_a_replica_has_not_tried_it_or_its_latest_item(
    tables: DirectTables, row: Columns, expected: Columns
) -> None:
    tables.insert("replicas", name="bob", expires=LEASE)
    add_run(tables, owner="ada", **row)
    refusal = tables.write(refuse())
    assert tables.row_like("runs", expected) == expected
    assert refusal == Refusal(is_last=expected["state"] == "stuck", is_new_exception=False)


@pytest.mark.parametrize(
    "error",
    [MISFIT, RunStuck("r", "why", position="2.1"), RunStuck("r", "why", stored="pay()")],
    ids=["both", "only a position", "only a stored entry"],
)
def test_a_refusal_stores_its_reason_and_the_difference(
    tables: DirectTables, error: RunStuck
) -> None:
    add_run(tables, owner="ada")
    tables.write(refuse(error))
    texts = [str(tables.value("runs", name)) for name in ("reason", "difference", "exception")]
    assert vars(run_ownership.stuck_error("r", *texts)) == vars(error)


@pytest.mark.parametrize(("is_suspect", "crashes"), [(True, 2), (False, 0)])
def test_only_a_suspect_keeps_its_crashes_when_it_is_refused(
    tables: DirectTables, is_suspect: bool, crashes: int
) -> None:
    add_run(tables, owner="ada", crashes=2)
    tables.write(refuse(RunStuck("r", "why"), is_suspect=is_suspect))
    expected = {"crashes": crashes, "difference": "", "exception": ""}
    assert tables.row_like("runs", expected) == expected


WITH_FRAMES = HELD._replace(traceback="the frames of the step")
HOLDS: Columns = {"state": "stuck", "reason": HELD.reason, "difference": ""}


@pytest.mark.parametrize(
    ("stored", "kept", "is_new"),
    [
        ("", HELD.dumps(), True),
        (HELD._replace(event=0).dumps(), HELD.dumps(), True),
        (WITH_FRAMES.dumps(), WITH_FRAMES.dumps(), False),
    ],
    ids=["none", "another", "the same"],
)
def test_an_exception_makes_a_run_stuck_at_once_and_is_new_only_once(
    tables: DirectTables, stored: str, kept: str, is_new: bool
) -> None:
    tables.insert("replicas", name="bob", expires=LEASE)
    tables.insert("events", run="r", n=0, is_settled=False)
    add_run(tables, owner="ada", exception=stored)
    assert tables.write(refuse(RAISED)) == Refusal(is_last=False, is_new_exception=is_new)
    expected = HOLDS | {"exception": kept}
    assert tables.row_like("runs", expected) == expected


@pytest.mark.parametrize(
    ("is_alone", "is_settled", "expected"),
    [
        (False, False, HOLDS | {"exception": HELD.dumps()}),
        (False, True, {"state": "running", "reason": MISFIT.reason, "exception": ""}),
        (True, False, {"state": "stuck", "reason": MISFIT.reason, "exception": ""}),
    ],
)
def test_code_that_does_not_fit_hides_an_unsettled_exception_only_if_its_replica_is_alone(
    tables: DirectTables, is_alone: bool, is_settled: bool, expected: Columns
) -> None:
    if not is_alone:
        tables.insert("replicas", name="bob", expires=LEASE)
    tables.insert("events", run="r", n=HELD.event, is_settled=is_settled)
    add_run(tables, owner="ada", exception=HELD.dumps())
    tables.write(refuse())
    assert tables.row_like("runs", expected) == expected


@pytest.mark.parametrize("program", [None, "order"])
def test_polls_and_claims_use_indexes_on_sqlite(tables: DirectTables, program: str | None) -> None:
    transactions: list[Transaction[object]] = [
        run_ownership.poll("ada", by_program=program is not None),
        run_ownership.claim("ada", NOW, 1, program=program),
        run_ownership.claim("ada", NOW, 1, program=program, are_new=True),
    ]
    for statement in map(next, transactions):
        plan = tables.write(execute(f"EXPLAIN QUERY PLAN {statement.sql}", *statement.values))
        assert "SCAN runs" not in str(plan)
