"""The checker of the oracle finds each planted fault, and accepts the right history next to it."""

from pathlib import Path

import pytest
from replicas.checker import Wrong, assert_is_right, violations
from replicas.drawing import draw_plan
from replicas.history import (
    Answered,
    Asked,
    Began,
    Deleted,
    Effect,
    Ended,
    Event,
    HistoryFile,
    Killed,
    Raised,
    Reply,
    TimerCancelled,
    TimerSet,
    Told,
)

# In these histories a letter names a message, and "a2" is the second run of the message "a".


def ask(message: str, call: str = "") -> Asked:
    return Asked(call or message, "r0", "ada", message, at=0)


def begin(run: str, effect: Effect = "write", at: float = 0, message_id: str = "") -> Began:
    return Began(run, "r0", "ada", run[0], message_id or run, effect, at)


def answer(run: str, log: str, call: str = "") -> Answered:
    return Answered(call or run[0], Reply(run, tuple(log.split())))


def handle(run: str, at: float = 0, message_id: str = "") -> list[Event]:
    return [begin(run, "write", at, message_id), Ended(run)]


def write(run: str, log: str, *steps: Event) -> list[Event]:
    return [ask(run[0]), begin(run), *steps, Ended(run), answer(run, log)]


def read(run: str, log: str, *steps: Event) -> list[Event]:
    return [ask(run[0]), begin(run, "read"), *steps, Ended(run), answer(run, log)]


def wrongs(
    history: list[Event], final_log: str, *, has_faults: bool = True, has_cycles: bool = False
) -> set[Wrong]:
    whole = [*history, *read("z1", final_log)]
    return {each.wrong for each in violations(whole, has_faults=has_faults, has_cycles=has_cycles)}


def test_only_a_fault_excuses_handlers_that_overlap() -> None:
    history = [ask("a"), begin("a1", "read"), *write("b1", "b1"), Ended("a1"), answer("a1", "")]
    assert wrongs(history, "b1", has_faults=False) == {Wrong.OVERLAP}
    assert wrongs(history, "b1") == set()


def test_only_a_fault_excuses_a_handler_that_runs_again() -> None:
    history = [ask("a"), *handle("a1"), *handle("a2"), answer("a2", "a2")]
    assert wrongs(history, "a2", has_faults=False) == {Wrong.REPEATED, Wrong.DISCARDED}
    assert wrongs(history, "a2") == set()


def test_a_message_must_not_be_applied_twice() -> None:
    history = [ask("a"), *handle("a1"), *handle("a2"), answer("a2", "a1 a2")]
    assert wrongs(history, "a1 a2") == {Wrong.TWICE}


def test_an_acknowledged_write_must_not_be_lost() -> None:
    history = [ask("b"), *write("a1", "a1"), *handle("b1"), answer("b1", "b1")]
    assert wrongs(history, "b1") == {Wrong.LOST}


@pytest.mark.parametrize("final_log", ["", "a1"])
def test_a_write_whose_ask_has_failed_may_be_applied_or_not(final_log: str) -> None:
    assert wrongs([ask("a"), *handle("a1"), Raised("a", "StoreFailed", 0)], final_log) == set()


def test_a_read_must_not_show_a_write_that_is_undone() -> None:
    history = [ask("a"), *handle("a1"), *read("b1", "a1"), *handle("a2"), answer("a2", "a2")]
    assert wrongs(history, "a2") == {Wrong.UNDONE}


def test_a_read_must_see_an_earlier_write() -> None:
    assert wrongs([*write("a1", "a1"), *read("b1", "")], "a1") == {Wrong.STALE}


def test_a_read_must_see_what_an_earlier_read_has_seen() -> None:
    history = [ask("a"), *handle("a1"), *read("b1", "a1"), *read("c1", ""), answer("a1", "a1")]
    assert wrongs(history, "a1") == {Wrong.STALE}


def test_a_write_must_be_ordered_behind_an_earlier_write() -> None:
    assert wrongs([*write("a1", "b1 a1"), *write("b1", "b1")], "b1 a1") == {Wrong.STALE}


def test_a_running_write_must_not_land_behind_a_later_read() -> None:
    history = [ask("a"), begin("a1"), Raised("a", "StoreFailed", 0), *read("b1", ""), Ended("a1")]
    assert wrongs(history, "a1") == {Wrong.LATE}
    assert wrongs(history, "") == set()


def test_a_handler_must_not_begin_after_its_sender_has_given_up() -> None:
    assert wrongs([ask("a"), Raised("a", "StoreFailed", 0), *handle("a1")], "a1") == {Wrong.LATE}


def test_a_repeated_id_must_get_the_first_reply_however_old() -> None:
    history = [*read("a1", ""), *write("b1", "b1"), ask("a", "again")]
    assert wrongs([*history, answer("a1", "", "again")], "b1") == set()
    history += [begin("a2", "read"), Ended("a2"), answer("a2", "b1", "again")]
    assert wrongs(history, "b1") == {Wrong.REPLY}


def test_an_ask_must_not_get_the_reply_of_another_message() -> None:
    assert wrongs([*read("a1", ""), ask("b"), answer("a1", "", "b")], "") == {Wrong.REPLY}


def test_a_refused_message_must_change_nothing() -> None:
    history: list[Event] = [ask("a"), begin("a1", "refuse"), Raised("a", "RefusedError", 0)]
    assert wrongs(history, "a1") == {Wrong.UNSENT}
    assert wrongs(history, "") == set()


def test_only_the_kill_of_its_own_replica_excuses_an_ask_that_never_ends() -> None:
    assert wrongs([ask("a"), Killed("r1")], "") == {Wrong.HANGS}
    assert wrongs([ask("a"), Killed("r0")], "") == set()


@pytest.mark.parametrize(
    ("error", "after", "timeout", "is_in_cycle", "is_allowed"),
    [
        ("AskTimeout", 1, 1, False, True),
        ("AskTimeout", 0.5, 1, False, False),
        ("AskTimeout", 30, None, True, True),
        ("AskTimeout", 29, None, True, False),
        ("AskTimeout", 30, None, False, False),
        ("Deadlock", 0, None, True, True),
        ("Deadlock", 0, None, False, False),
        ("StoreFailed", 0, None, True, False),
        ("RefusedError", 0, None, True, False),
        ("KeyError", 0, None, True, False),
    ],
)
def test_an_error_needs_a_cause(
    error: str, after: float, timeout: float | None, is_in_cycle: bool, is_allowed: bool
) -> None:
    nested = Asked("a", "r0", "ada", "a", 0, timeout, is_nested=True)
    history: list[Event] = [nested, Raised("a", error, after)]
    found = wrongs(history, "", has_faults=False, has_cycles=is_in_cycle)
    assert found == (set() if is_allowed else {Wrong.ERROR})


def test_only_a_fault_excuses_the_loss_of_a_clients_tell() -> None:
    assert wrongs([Told(None, "ada", "t")], "", has_faults=False) == {Wrong.LOST}
    assert wrongs([Told(None, "ada", "t")], "") == set()


@pytest.mark.parametrize(
    ("sent", "lost", "unsent"),
    [
        (Told("a1", "ada", "t"), Wrong.LOST, Wrong.UNSENT),
        (TimerSet("a1", "t", None, 0), Wrong.TIMER_LOST, Wrong.TIMER_UNSET),
    ],
)
def test_what_a_run_sends_must_arrive_if_and_only_if_the_run_is_committed(
    sent: Event, lost: Wrong, unsent: Wrong
) -> None:
    assert wrongs([*write("a1", "a1", sent), *handle("t1")], "a1 t1") == set()
    assert wrongs([*read("a1", "", sent), *handle("t1")], "t1") == set()
    assert wrongs(write("a1", "a1", sent), "a1") == {lost}
    assert wrongs(read("a1", "", sent), "") == {lost}
    discarded = [ask("a"), begin("a1"), sent, Ended("a1"), *handle("a2"), answer("a2", "a2")]
    assert wrongs(discarded, "a2") == set()
    assert wrongs([*discarded, *handle("t1")], "a2 t1") == {unsent}


def test_the_tells_of_an_actor_must_keep_their_order() -> None:
    history = write("a1", "a1", Told("a1", "ada", "s"), Told("a1", "ada", "t"))
    assert wrongs([*history, *handle("t1"), *handle("s1")], "a1 t1 s1") == {Wrong.REORDERED}


def test_a_timer_must_ring_once_and_not_early() -> None:
    history = write("a1", "a1", TimerSet("a1", "t", None, 5))
    assert wrongs([*history, *handle("t1", at=4)], "a1 t1") == {Wrong.TIMER_EARLY}
    history += [*handle("t1", at=5), *handle("t2", at=10)]
    assert wrongs(history, "a1 t1 t2") == {Wrong.TWICE, Wrong.TIMER_UNSET}


def test_a_timer_without_a_name_replaces_no_other() -> None:
    history = write("a1", "a1", TimerSet("a1", "s", None, 0), TimerSet("a1", "t", None, 0))
    assert wrongs([*history, *handle("t1")], "a1 t1") == {Wrong.TIMER_LOST}


def test_a_cancelled_timer_must_not_ring() -> None:
    history = write("a1", "a1", TimerSet("a1", "t", "end", 0))
    history += write("b1", "a1 b1", TimerCancelled("b1", "end"))
    assert wrongs(history, "a1 b1") == set()
    assert wrongs([*history, *handle("t1")], "a1 b1 t1") == {Wrong.TIMER_UNSET}


def test_a_replaced_timer_must_not_ring() -> None:
    history = write("a1", "a1", TimerSet("a1", "s", "end", 0))
    history += [*write("b1", "a1 b1", TimerSet("b1", "t", "end", 0)), *handle("t1")]
    assert wrongs(history, "a1 b1 t1") == set()
    assert wrongs([*history, *handle("s1")], "a1 b1 t1 s1") == {Wrong.TIMER_UNSET}


def test_a_periodic_timer_must_ring_once_in_each_period_until_it_is_cancelled() -> None:
    history = write("a1", "a1", TimerSet("a1", "t", "poll", 5, is_periodic=True))
    history += handle("t1", at=5)
    end: list[Event] = [TimerCancelled("t2", "poll"), Ended("t2")]
    assert wrongs([*history, begin("t2", at=10), *end], "a1 t1 t2", has_faults=False) == set()
    assert wrongs(history, "a1 t1") == {Wrong.TIMER_LOST}
    assert wrongs([*history, begin("t2", at=6), *end], "a1 t1 t2") == {Wrong.TIMER_EARLY}
    same_tick = begin("t2", at=10, message_id="t1")
    assert wrongs([*history, same_tick, *end], "a1 t1 t2") == {Wrong.TWICE}


def delete(run: str, log: str, *steps: Event) -> list[Event]:
    """Return a committed deletion, and a read of the archive, which shows its witness."""
    witness = run.upper()
    reading = f"read {witness}"
    deleted = Deleted(run, tuple(log.split()), witness)
    return [
        *write(run, log, Told(run, "archive", witness), deleted, *steps),
        Began(witness, "r0", "archive", witness, witness, "write", 0),
        Ended(witness),
        Asked(reading, "r0", "archive", reading, 0),
        Began(reading, "r0", "archive", reading, reading, "read", 0),
        Ended(reading),
        Answered(reading, Reply(reading, (witness,))),
    ]


def test_a_deletion_begins_a_new_log() -> None:
    history = [*read("a1", ""), *write("b1", "b1"), *delete("d1", "b1 d1"), *read("e1", "")]
    assert wrongs([*history, *write("f1", "f1")], "f1", has_faults=False) == set()


def test_no_message_after_a_deletion_may_see_the_old_state() -> None:
    history = [*write("a1", "a1"), *delete("d1", "a1 d1")]
    assert wrongs([*history, *read("e1", "a1")], "") == {Wrong.STALE}
    assert wrongs([*history, *read("e1", "a1 d1")], "") == {Wrong.UNDELETED}
    assert Wrong.UNDELETED in wrongs([*history, *write("e1", "a1 e1")], "a1 e1")


def test_a_deletion_must_not_erase_a_later_write() -> None:
    assert wrongs([*delete("d1", "d1"), *write("e1", "e1")], "") == {Wrong.LOST}


def test_a_state_must_not_be_gone_before_its_deletion() -> None:
    history = [*write("a1", "a1"), *read("b1", ""), *delete("d1", "a1 d1")]
    assert wrongs(history, "") == {Wrong.STALE}


def test_a_deletion_that_is_not_committed_must_delete_nothing() -> None:
    history = [*write("a1", "a1"), ask("d"), begin("d1", "refuse")]
    history += [Deleted("d1", ("a1", "d1"), "D1"), Raised("d", "RefusedError", 0)]
    assert wrongs(history, "a1") == set()
    assert Wrong.LOST in wrongs(history, "")


def test_a_message_must_not_be_applied_again_after_a_deletion() -> None:
    history = [*write("a1", "a1"), *delete("d1", "a1 d1"), ask("a", "again"), *handle("a2")]
    assert Wrong.TWICE in wrongs([*history, answer("a2", "a2", "again")], "a2")


TIMER = TimerSet("b1", "t", None, 0)


@pytest.mark.parametrize(
    "history",
    [
        [*write("b1", "b1", TIMER), *delete("d1", "b1 d1")],
        [*write("a1", "a1"), *read("b1", "a1", TIMER), *delete("d1", "a1 d1")],
        delete("b1", "b1", TIMER),
    ],
    ids=["of a write", "of a read", "of the deleting run"],
)
def test_a_timer_must_not_outlast_a_deletion(history: list[Event]) -> None:
    assert wrongs(history, "") == set()
    assert wrongs([*history, *handle("t1")], "t1") == {Wrong.TIMER_UNSET}


def test_a_timer_that_is_set_after_a_deletion_must_ring() -> None:
    history = [*delete("d1", "d1"), *write("b1", "b1", TIMER)]
    assert wrongs([*history, *handle("t1")], "b1 t1") == set()
    assert wrongs(history, "b1") == {Wrong.TIMER_LOST}


def test_a_wrong_history_fails_its_test_with_the_rule_and_the_event() -> None:
    with pytest.raises(AssertionError, match=r"an ask never ended: Asked\(call='a'"):
        assert_is_right([ask("a")], has_faults=True)


def test_an_event_that_a_kill_has_cut_short_does_not_spoil_the_next(tmp_path: Path) -> None:
    file = HistoryFile(tmp_path / "history")
    file.append(ask("a"))
    file.path.write_bytes(file.path.read_bytes()[:-9])
    file.append(Killed("r0"))
    assert file.read() == [Killed("r0")]


def test_a_seed_draws_the_same_plan_each_time() -> None:
    assert draw_plan(7, ["kill"], cycle_timeout=1) == draw_plan(7, ["kill"], cycle_timeout=1)
