"""What each transaction of a journal reads and stores. test_fences.py lets them meet others."""

import json
from collections.abc import Callable, Iterator
from unittest.mock import Mock, call

import pytest
from releases.direct_tables import HELD, DirectTables, direct_tables

from effactor_interpreters.durable.machine.state_machine import Ending
from effactor_interpreters.durable.records.events import JournalEvent, RunWait
from effactor_interpreters.durable.records.programs import ProgramCall
from effactor_interpreters.durable.sql import commands, inbox, journal
from effactor_interpreters.durable.sql.inbox import NewItem, UnknownRun
from effactor_interpreters.durable.sql.journal import Page, RunUpdate
from effactor_interpreters.durable.sql.marks import Mark
from effactor_interpreters.durable.sql.progress_log import Batch
from effactor_interpreters.durable.sql.run_ownership import LostRun, Ownership
from effactor_interpreters.runtime.system.run_status import LISTED_UNREAD
from effactor_interpreters.storage.transactions import Transaction, execute

STARTED = 50.0
NOW = 100.0
CALL = ProgramCall("main", "main()", "digest", "[arguments]")
NEXT_CALL = ProgramCall("next", "next()", "next digest", "[next arguments]")
START = JournalEvent(0, STARTED, "start", "main", "main()", "[arguments,7]")
STEP = JournalEvent(1, NOW, "step", "0", "pay()", "exit", "detail", "reaction", is_settled=True)
MARK = Mark(1, NOW, "takeover", "", "ada")
FAILURE = Ending("failed", "no money", "last exit")
UPDATE = RunUpdate(
    Ownership("r", "ada", 0),
    generation=0,
    events=[STEP],
    waits="waits",
    inbox_fed=[],
    inbox_read=0,
)


@pytest.fixture
def tables() -> Iterator[DirectTables]:
    """The replica "ada" owns the run "r", whose journal has only its start."""
    with direct_tables() as made:
        made.write(commands.create("r", CALL, STARTED, "ada"))
        yield made


def events_of(tables: DirectTables, run: str = "r") -> list[JournalEvent]:
    return tables.write(journal.read_page(run)).events


def steps(count: int, body: str = "") -> list[JournalEvent]:
    return [STEP._replace(number=number, body=body) for number in range(1, count + 1)]


def send_signal(tables: DirectTables, name: str) -> None:
    tables.write(inbox.send(NewItem("r", "signal", name, f"{name} body", f"{name} link"), STARTED))


def append(update: RunUpdate) -> Transaction[int]:
    return journal.append(update, NOW, resets_crashes=False)


def again(update: RunUpdate) -> Transaction[list[JournalEvent]]:
    return journal.continue_as_new(update, NEXT_CALL, [], NOW)


def end(update: RunUpdate) -> Transaction[list[str]]:
    return journal.end(update, FAILURE, 1 + len(update.events), [], NOW)


type Write = Callable[[RunUpdate], Transaction[object]]

ALL_WRITES = (journal.append_one, append, journal.store_last_events, again, end)


# ---------------------------------------------------------------- reading


def test_a_page_of_an_unknown_run_is_an_error_with_its_id(tables: DirectTables) -> None:
    with pytest.raises(UnknownRun, match=r"^nobody$"):
        tables.write(journal.read_page("nobody"))


@pytest.mark.parametrize(
    ("after", "limit", "page"),
    [
        (-1, 3, Page([START, STEP], 7, is_last=True)),
        (-1, 1, Page([START], 7, is_last=False)),
        (0, 2, Page([STEP], 7, is_last=True)),
        (1, 2, Page([], 7, is_last=True)),
    ],
)
def test_a_page_has_the_events_after_a_number_and_is_the_last_unless_it_is_full(
    tables: DirectTables, after: int, limit: int, page: Page
) -> None:
    tables.write(append(UPDATE))
    tables.update("runs", generation=7)
    assert tables.write(journal.read_page("r", after, limit)) == page


def test_a_page_does_not_hide_a_damaged_event(tables: DirectTables) -> None:
    tables.update("events", at=None)
    assert events_of(tables) == [START._replace(at=None)]


@pytest.mark.parametrize(("size", "limit"), [(0, 500), (2**18, 4), (2**18 + 1, 3), (2**20 + 1, 1)])
async def test_the_next_page_has_as_many_events_as_fit_into_a_megabyte(
    tables: DirectTables, monkeypatch: pytest.MonkeyPatch, size: int, limit: int
) -> None:
    read_page = Mock(wraps=journal.read_page)
    monkeypatch.setattr(journal, "read_page", read_page)
    first = Page(steps(3, body="x" * size), 0, is_last=False)
    await journal.read_events(tables.database, "r", first)
    assert read_page.call_args_list == [call("r", 3, limit)]


@pytest.mark.parametrize(
    "first",
    [None, Page([START], 7, is_last=False), Page([START, STEP], 6, is_last=False)],
    ids=["none", "of this generation", "of a replaced journal"],
)
async def test_a_whole_journal_has_each_event_once_whatever_page_was_read_first(
    tables: DirectTables, first: Page | None
) -> None:
    tables.write(journal.write_events("r", steps(30)))
    tables.update("runs", generation=7)
    whole = await journal.read_events(tables.database, "r", first)
    assert whole == Page([START, *steps(30)], 7, is_last=True)


def test_the_waits_are_followed_by_the_first_unread_signals_each_once() -> None:
    names = [f"signal {number}" for number in range(LISTED_UNREAD + 1)]
    encoded = journal.encode_waits([RunWait("0", "step", "pay()")], [names[0], *names])
    unread = [["", "unread", name, None, ""] for name in names[:-1]]
    assert json.loads(encoded) == [["0", "step", "pay()", None, ""], *unread]


# ---------------------------------------------------------------- what is refused


@pytest.mark.parametrize("write", ALL_WRITES)
@pytest.mark.parametrize("change", [{"owner": "bob"}, {"epoch": 1}, {"generation": 1}], ids=str)
def test_only_the_owner_of_a_generation_stores_events(
    tables: DirectTables, write: Write, change: dict[str, object]
) -> None:
    tables.update("runs", **change)
    with pytest.raises(LostRun, match=r"^r$"):
        tables.write(write(UPDATE))


@pytest.mark.parametrize("write", ALL_WRITES)
def test_an_owner_loses_a_run_that_lacks_the_event_before_its_own(
    tables: DirectTables, write: Write
) -> None:
    with pytest.raises(LostRun, match=r"^r$"):
        tables.write(write(UPDATE._replace(events=[STEP._replace(number=2)])))


@pytest.mark.parametrize("write", [journal.append_one, append])
@pytest.mark.parametrize(
    "change", [{"is_settled": True}, {"kind": "timer"}, {"key": "1"}, {"at": NOW + 1}], ids=str
)
def test_an_event_takes_the_place_neither_of_a_settled_nor_of_another_one(
    tables: DirectTables, write: Write, change: dict[str, object]
) -> None:
    stored = STEP._replace(is_settled=False)._replace(**change)
    tables.write(journal.write_events("r", [stored]))
    with pytest.raises(LostRun):
        tables.write(write(UPDATE))


def test_a_stuck_run_without_new_events_needs_its_owner_but_no_count(tables: DirectTables) -> None:
    no_events = UPDATE._replace(events=[])
    tables.update("runs", inbox_count="damaged")
    tables.write(journal.store_last_events(no_events))
    tables.update("runs", owner="bob")
    with pytest.raises(LostRun):
        tables.write(journal.store_last_events(no_events))


# ---------------------------------------------------------------- a run continues


@pytest.mark.parametrize("write", [journal.append_one, append, journal.store_last_events])
def test_an_event_is_stored_with_all_its_fields_and_the_waits(
    tables: DirectTables, write: Write
) -> None:
    tables.write(write(UPDATE._replace(events=[STEP._replace(what="pay\0")])))
    assert events_of(tables) == [START, STEP._replace(what="pay\\x00")]
    assert tables.column("events", "waits") == ["[]", "waits"]


def test_the_usual_step_is_one_statement_that_leaves_the_row_of_its_run_alone(
    tables: DirectTables,
) -> None:
    connection = tables.database.apply(lambda connection: connection)
    changes = connection.total_changes
    tables.write(journal.append_one(UPDATE))
    assert connection.total_changes == changes + 1

    transaction = journal.append_one(UPDATE)
    next(transaction)
    with pytest.raises(StopIteration):
        transaction.send([[0]])


@pytest.mark.parametrize("write", [journal.append_one, append])
def test_an_owner_learns_the_count_of_its_inbox(tables: DirectTables, write: Write) -> None:
    tables.update("runs", inbox_count=3)
    assert tables.write(write(UPDATE)) == 3


@pytest.mark.parametrize(("count", "waits"), [(0, ["waits"]), (2, ["[]", "[]", "waits"])])
def test_only_the_last_event_gets_the_waits(
    tables: DirectTables, count: int, waits: list[str]
) -> None:
    tables.write(append(UPDATE._replace(events=steps(count))))
    assert tables.column("events", "waits") == waits


@pytest.mark.parametrize("write", [append, again])
def test_an_update_makes_a_stuck_run_running_and_stores_its_progress(
    tables: DirectTables, write: Write
) -> None:
    tables.update("runs", state="stuck")
    tables.write(write(UPDATE._replace(inbox_read=3, progress=[Batch(1, ["\t0\thalf"])])))
    assert tables.value("progress", "latest") == "half"
    expected = {"state": "running", "state_changed": NOW, "inbox_read": 3}
    assert tables.row_like("runs", expected) == expected


@pytest.mark.parametrize("column", ["crashes", "strikes"])
@pytest.mark.parametrize(("resets_crashes", "count"), [(True, 0), (False, 2)])
def test_only_a_harmless_run_loses_its_crashes_and_strikes(
    tables: DirectTables, resets_crashes: bool, count: int, column: str
) -> None:
    tables.update("runs", **{column: 2})
    tables.write(journal.append(UPDATE, NOW, resets_crashes=resets_crashes))
    assert tables.value("runs", column) == count


@pytest.mark.parametrize("write", [append, journal.store_last_events, again])
def test_an_item_that_has_become_an_event_leaves_the_inbox_with_its_link(
    tables: DirectTables, write: Write
) -> None:
    send_signal(tables, "fed")
    send_signal(tables, "waiting")
    tables.write(write(UPDATE._replace(inbox_fed=[1])))
    assert tables.column("inbox", "body") == ["waiting link", "waiting body"]


@pytest.mark.parametrize("write", [append, journal.store_last_events, end])
def test_marks_are_stored_with_the_events(tables: DirectTables, write: Write) -> None:
    tables.write(write(UPDATE._replace(marks=[MARK])))
    assert tables.column("marks", "kind") == ["takeover"]


def test_the_starts_of_new_runs_are_stored_without_waits(tables: DirectTables) -> None:
    tables.insert("runs", id="s")
    tables.write(journal.write_one_for_each({"s": journal.start_event(CALL, STARTED)}))
    assert events_of(tables, "s") == [START]
    assert tables.column("events", "waits") == ["[]", "[]"]


# ---------------------------------------------------------------- answers


@pytest.mark.parametrize("answer", ["resume", "fail", "cancel"])
def test_an_answer_changes_only_the_event_at_which_the_run_is_stuck(
    tables: DirectTables, answer: str
) -> None:
    stuck = STEP._replace(reaction="{}", is_settled=False)
    later = stuck._replace(number=2)
    tables.write(journal.write_events("r", [stuck, later]))
    tables.write(journal.answer("r", HELD, answer))
    assert events_of(tables) == [START, HELD.apply_command(stuck, answer), later]


def test_an_answer_does_not_change_a_settled_event(tables: DirectTables) -> None:
    tables.write(append(UPDATE))
    tables.write(journal.answer("r", HELD, "resume"))
    assert events_of(tables) == [START, STEP]


# ---------------------------------------------------------------- again, and the end


def test_again_replaces_the_journal_by_a_start_and_the_unread_events(tables: DirectTables) -> None:
    tables.write(journal.write_events("r", steps(3)))
    unread = JournalEvent(3, STARTED, "signal", "go", "text", "value", "link", "old", True)
    update = UPDATE._replace(events=[STEP._replace(number=4)])
    returned = tables.write(journal.continue_as_new(update, NEXT_CALL, [unread], NOW))
    assert returned == [
        JournalEvent(0, NOW, "start", "next", "next()", "[next arguments,7]"),
        JournalEvent(1, NOW, "signal", "go", "text", "value", "link"),
    ]
    assert events_of(tables) == returned


def test_again_begins_a_generation_without_crashes_marks_or_checkpoints(
    tables: DirectTables,
) -> None:
    tables.write(append(UPDATE._replace(marks=[MARK])))
    tables.insert("checkpoints", run="r", work="work", path="path")
    tables.update("runs", crashes=2)
    tables.write(again(UPDATE._replace(events=[], marks=[MARK])))
    expected = {"program": "next", "generation": 1, "crashes": 0}
    assert tables.row_like("runs", expected) == expected
    assert tables.column("marks", "run") == []
    assert tables.column("checkpoints", "run") == []


def test_an_end_is_stored_in_the_journal_and_in_the_row_of_the_run(tables: DirectTables) -> None:
    tables.write(end(UPDATE._replace(progress=[Batch(1, ["\t0\tall"])])))
    assert tables.value("progress", "latest") == "all"
    assert events_of(tables) == [START, STEP, FAILURE.as_event(2, NOW)]
    expected = {"state": "failed", "state_changed": NOW, "reason": "no money"}
    assert tables.row_like("runs", expected) == expected


@pytest.mark.parametrize(("names", "fed"), [(["late"], []), (["fed", "late"], [1])])
def test_an_end_moves_the_signals_of_the_inbox_into_the_journal(
    tables: DirectTables, names: list[str], fed: list[int]
) -> None:
    for name in names:
        send_signal(tables, name)
    tables.write(journal.end(UPDATE._replace(inbox_fed=fed), FAILURE, 2, [], NOW))
    late = JournalEvent(2, NOW, "signal", "late", "signal 'late'", "late body", "late link")
    assert events_of(tables) == [START, STEP, late, FAILURE.as_event(3, NOW)]
    assert tables.column("inbox", "n") == []


def test_an_end_lists_all_unread_signals_and_no_cancellation(tables: DirectTables) -> None:
    tables.write(inbox.send(NewItem("r", "cancel"), NOW))
    send_signal(tables, "late")
    names = tables.write(journal.end(UPDATE, FAILURE, 2, ["early"], NOW))
    assert names == ["early", "late"]
    assert tables.column("events", "waits")[-1] == journal.encode_waits([], names)


@pytest.mark.parametrize(("keeps_inbox", "listed"), [(False, ["early"]), (True, [])])
def test_a_termination_lists_the_unread_signals_unless_they_are_back_in_the_inbox(
    tables: DirectTables, keeps_inbox: bool, listed: list[str]
) -> None:
    tables.update("events", waits=journal.encode_waits([], ["early"]))
    assert tables.write(commands.terminate("r", FAILURE, NOW, keeps_inbox=keeps_inbox))
    assert tables.column("events", "waits")[-1] == journal.encode_waits([], listed)


def test_a_run_that_has_lost_its_events_can_be_terminated(tables: DirectTables) -> None:
    tables.write(execute("DELETE FROM effactor_events"))
    assert tables.write(commands.terminate("r", FAILURE, NOW))
    assert tables.column("events", "n") == [0]
