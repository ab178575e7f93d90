"""What the transactions of rounds and of routing do to the rows. They are quick to run."""

from collections.abc import Iterator, Sequence

import pytest
from releases.direct_tables import DirectTables, direct_tables

from effactor_interpreters.durable.engine import PendingRound
from effactor_interpreters.durable.machine.state_machine import Ending
from effactor_interpreters.durable.pruning import Cutoff
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.programs import ProgramCall
from effactor_interpreters.durable.records.signal_secrets import (
    SignalSecret,
    secret_in,
    with_secret,
)
from effactor_interpreters.durable.sql import (
    commands,
    inbox,
    journal,
    old_signal_keys,
    rounds,
    routing,
    run_ownership,
    signal_keys,
)
from effactor_interpreters.durable.sql.inbox import DeliveryOutcome, NewItem
from effactor_interpreters.durable.sql.round_secrets import PreviousRound

OLD = ProgramCall("old", "old()", "old digest", '["",[""]]')
NEW = ProgramCall("new", "new()", "new digest", '["",[]]')
FAILED = Ending("failed", "offline", "null")
CANCELLED = Ending("cancelled", "", "null")
LINK = with_secret("", SignalSecret("seed of a"))
UNREAD = JournalEvent(1, 4.0, "signal", "wanted", body="a", detail=LINK)
ROW_OF_NEW = {"program": "new", "call": "new()", "digest": "new digest", "next_round": "if_read"}


@pytest.fixture
def tables() -> Iterator[DirectTables]:
    """A round of `OLD` waits in the backlog, with the signal "a"."""
    with direct_tables() as made:
        assert send(made, "a", OLD, 1.0) == DeliveryOutcome(
            is_stored=True, number=1, has_begun_round=True
        )
        yield made


def send(
    tables: DirectTables, value: str, start: ProgramCall = NEW, now: float = 2.0, run: str = "r"
) -> DeliveryOutcome:
    item = NewItem(run, "signal", "wanted", value, secret=f"seed {value}")
    return tables.write(rounds.deliver(item, value, start, now))


def claim(tables: DirectTables) -> journal.RunUpdate:
    """Return the update with which an owner moves the first signal into the journal."""
    [claimed] = tables.write(run_ownership.claim("ada", 4.0, 1, are_new=True))
    return journal.RunUpdate(claimed.ownership, 0, [UNREAD], "[]", [1], 1, unread=[1])


def end(
    tables: DirectTables, unread: Sequence[JournalEvent] = (), *, has_read: bool = False
) -> list[JournalEvent]:
    signals = PreviousRound(unread, last_read=UNREAD if has_read else None)
    ended = rounds.RoundEnd(FAILED, 2, signals, "spare seed")
    return tables.write(rounds.end(claim(tables), ended, 5.0)).events


def waiting(tables: DirectTables) -> list[str]:
    return [item.body for item in tables.write(inbox.read_items("r"))]


def secrets(tables: DirectTables) -> list[SignalSecret | None]:
    return [secret_in(item.link) for item in tables.write(inbox.read_items("r"))]


def cancel(tables: DirectTables) -> None:
    tables.write(inbox.send(NewItem("r", "cancel"), 2.0))


def test_a_signal_to_an_unfinished_round_only_stores_its_start(tables: DirectTables) -> None:
    assert send(tables, "b") == DeliveryOutcome(is_stored=True, number=2)
    assert send(tables, "a", OLD) == DeliveryOutcome(is_stored=True)
    assert tables.write(rounds.pending()) == [PendingRound("r", NEW, [])]
    assert tables.value("events", "body") == '["seed a",[""],7]'
    assert secrets(tables) == [SignalSecret("seed a", 1), SignalSecret("seed b", 0)]
    assert tables.value("runs", "started") == 1
    assert [item.at for item in tables.write(inbox.read_items("r"))] == [1, 2]
    assert tables.column("signal_keys", "at") == [1, 2]
    assert tables.column("signal_keys", "n") == [1, 2]
    tables.write(rounds.deliver(NewItem("r", "signal", "wanted", "c"), None, NEW, 3.0))
    assert waiting(tables) == ["a", "b", "c"]


def test_an_id_without_rounds_stays_so(tables: DirectTables) -> None:
    tables.write(commands.create("order", OLD, 1.0))
    with pytest.raises(ValueError, match=r"'order' belongs to old\(\)"):
        send(tables, "b", run="order")
    for run in "order", "unknown":
        assert not tables.write(rounds.prepare_termination(run, CANCELLED, 5.0))


def test_the_next_round_begins_in_the_commit_of_the_end(tables: DirectTables) -> None:
    send(tables, "b")
    [start] = end(tables)
    assert (start.at, start.body) == (5, '["seed b",[],7]')
    expected = ROW_OF_NEW | {"started": 5, "owner": "ada"}
    assert tables.row_like("runs", expected) == expected
    counts = {"ended": 1, "failed": 1, "failed_at": 5, "failure": "offline"}
    assert tables.row_like("rounds", counts) == counts


def test_a_later_round_begins_with_its_signal(tables: DirectTables) -> None:
    assert end(tables, [UNREAD]) == []
    assert tables.value("runs", "state_changed") == 5
    assert tables.write(rounds.pending()) == [PendingRound("r", None, ["a"])]
    assert not tables.write(rounds.prepare_termination("r", CANCELLED, 5.0))
    assert send(tables, "b", now=6.0).has_begun_round
    expected = ROW_OF_NEW | {"started": 6, "wake": 6, "inbox_count": 2, "state": "running"}
    assert tables.row_like("runs", expected) == expected
    assert tables.value("events", "at") == 6
    assert tables.value("events", "body") == '["seed of a",[],7]'
    assert waiting(tables) == ["a", "b"]
    assert secrets(tables) == [SignalSecret("seed of a", 1), SignalSecret("seed b", 0)]


@pytest.mark.parametrize("is_cancelled", [False, True])
def test_a_signal_that_comes_after_the_end_of_its_round_is_stored_with_its_secret(
    tables: DirectTables, is_cancelled: bool
) -> None:
    if is_cancelled:
        cancel(tables)
    assert end(tables) == []
    ended = tables.write(rounds.lock("r"))
    assert ended is not None
    item = NewItem("r", "signal", "wanted", "b", secret="seed b")  # noqa: S106
    tables.write(rounds.deliver_after_end(item, "b", ended, 6.0))
    assert secrets(tables) == [SignalSecret("seed b", 0 if is_cancelled else 1)]
    assert [each.at for each in tables.write(inbox.read_items("r"))] == [6]
    assert tables.write(signal_keys.is_repetition("r", "wanted", "b"))


@pytest.mark.parametrize("is_at_once", [False, True])
def test_a_round_whose_first_signal_has_lost_its_secret_gets_a_new_one(
    tables: DirectTables, is_at_once: bool
) -> None:
    end(tables, [UNREAD._replace(detail="")], has_read=is_at_once)
    send(tables, "b")
    expected = '["spare seed",[""],7]' if is_at_once else '["seed b",[],7]'
    assert tables.column("events", "body")[0] == expected


@pytest.mark.parametrize("has_read", [False, True])
@pytest.mark.parametrize(
    ("before", "continues"),
    [
        ("", None),
        ("start", True),
        ("again", True),
        ("start cancel again", False),
        ("cancel start", True),
    ],
)
def test_whether_an_unread_signal_begins_the_next_round(
    tables: DirectTables, before: str, continues: bool | None, has_read: bool
) -> None:
    for action in before.split():
        if action == "start":
            send(tables, "b")
        elif action == "cancel":
            cancel(tables)
        else:
            tables.write(rounds.remember_read("r"))
    events = end(tables, [UNREAD], has_read=has_read)
    assert bool(events) == (has_read if continues is None else continues)
    assert tables.value("rounds", "unread") == ("1" if events else "")
    assert not tables.write(inbox.has_cancellation("r"))


def test_no_round_follows_without_a_signal(tables: DirectTables) -> None:
    assert end(tables, has_read=True) == []


def test_a_termination_puts_the_unread_signals_back(tables: DirectTables) -> None:
    for value in "bcd":
        send(tables, value)
    events = [UNREAD._replace(number=number, body=value) for number, value in enumerate("bcd", 1)]
    update = claim(tables)._replace(events=events, inbox_fed=[2, 3, 4], unread=[1, 3])
    tables.write(journal.append(update, 4.0, resets_crashes=False))
    assert tables.write(rounds.prepare_termination("r", CANCELLED, 5.0))
    assert waiting(tables) == ["b", "d", "a"]
    assert tables.value("rounds", "ended") == 1
    assert tables.value("rounds", "failed") == 0


@pytest.mark.parametrize("is_claimed", [False, True])
def test_a_cancelled_round_ends_at_once_only_in_the_backlog(
    tables: DirectTables, is_claimed: bool
) -> None:
    if is_claimed:
        claim(tables)
    cancel(tables)
    tables.write(rounds.end_if_never_begun("r", CANCELLED, 5.0))
    assert tables.value("runs", "state_changed") == (1 if is_claimed else 5)
    assert waiting(tables) == (["a", ""] if is_claimed else ["a"])


@pytest.mark.parametrize("state", ["running", "stuck"])
def test_prune_keeps_the_key_of_a_signal_that_an_unfinished_round_has_read(
    tables: DirectTables, state: str
) -> None:
    tables.write(journal.append(claim(tables), 4.0, resets_crashes=False))
    assert waiting(tables) == []
    tables.update("runs", state=state)
    tables.write(old_signal_keys.prune(Cutoff(9.0), ""))
    assert tables.column("signal_keys", "key") == ["a"]


def test_prune_stays_at_an_id_until_its_old_keys_are_gone(
    tables: DirectTables, monkeypatch: pytest.MonkeyPatch
) -> None:
    send(tables, "b")
    end(tables)
    monkeypatch.setattr(old_signal_keys, "_BATCH_SIZE", 1)
    batches = [tables.write(old_signal_keys.prune(Cutoff(9.0), after)) for after in ("", "", "r")]
    assert batches == [
        old_signal_keys.Batch(deleted=1, has_kept=False, after=""),
        old_signal_keys.Batch(deleted=0, has_kept=False, after="r"),
        None,
    ]
    assert tables.column("signal_keys", "key") == ["b"]


@pytest.mark.parametrize(
    ("known", "only", "is_taken"),
    [
        ([], None, True),
        (["new", "old"], ["new", "old"], True),
        (["new", "old"], ["new"], False),
        (["old", "older", "OLD"], ["older", "OLD"], False),
        (["older"], ["older"], True),
    ],
)
def test_which_replica_takes_a_run(
    tables: DirectTables, known: list[str], only: list[str] | None, is_taken: bool
) -> None:
    tables.write(run_ownership.join("ada", 9.0, routing.Workflows(known, only), is_alone=False))
    assert tables.write(routing.workers_of_run("r")) == ({"ada"} if is_taken else set())
    assert tables.write(routing.runs_without_worker()) == ({} if is_taken else {"old": 1})
    assert tables.write(routing.program_without_worker("r")) == (None if is_taken else "old")
    assert bool(tables.write(run_ownership.poll("ada", by_program=True)).new) == is_taken
