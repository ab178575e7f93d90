"""`ReactionRecorder` on plain values. The scenarios are in `test_changes_of_code`."""

import re
from typing import Any, Final

import pytest

from effactor._internal.quoting import hiding_text
from effactor_interpreters.durable.machine.journal_comparison import Difference, ReactionRecorder
from effactor_interpreters.durable.records.events import (
    JournalEntry,
    JournalEvent,
    Reaction,
    Unwinding,
)


def call(position: str, name: str = "charge", **fields: Any) -> JournalEntry:
    return JournalEntry(position, "step", name, text=f"{name}()")._replace(**fields)


def begun(*entries: JournalEntry) -> dict[str, JournalEntry]:
    return {entry.position: entry for entry in entries}


def event(number: int, *, is_settled: bool = True, **stored: Any) -> JournalEvent:
    reaction = Reaction(**stored).dumps()
    return JournalEvent(number, 0, "step", "0", "look()", reaction=reaction, is_settled=is_settled)


def recorder_at(current: JournalEvent, *later: JournalEvent) -> ReactionRecorder:
    recorder = ReactionRecorder([current, *later])
    recorder.start(current)
    return recorder


def difference_of(recorder: ReactionRecorder) -> Difference | None:
    return recorder.difference(lambda position: f"step {position}", lambda: "waits")


def compare(current: JournalEvent, found: dict[str, Any]) -> Difference | None:
    recorder = recorder_at(current)
    for name, value in found.items():
        if name == "begun":
            for entry in value.values():
                recorder.begin(entry)
        else:
            setattr(recorder.found, name, value)
    return difference_of(recorder)


CHARGE: Final = {"begun": begun(call("1"))}


@pytest.mark.parametrize("is_settled", [False, True])
@pytest.mark.parametrize(
    ("stored", "found", "difference"),
    [
        (CHARGE, CHARGE, None),
        (CHARGE, {"begun": begun(call("1", text="other words"))}, None),
        (CHARGE, {}, ("1", "`charge()`", "waits")),
        (CHARGE, {"begun": begun(call("1", "ship"))}, ("1", "`charge()`", "begins `ship()`")),
        (
            CHARGE,
            {"begun": begun(call("1", "ship", text="charge()"))},
            ("1", "`charge`", "begins `ship`"),
        ),
        (
            CHARGE,
            {"begun": begun(call("1", kind="fork"))},
            ("1", "`charge()`", "begins it with other arguments"),
        ),
        (
            {"begun": begun(call("1", digest="a"))},
            {"begun": begun(call("1", digest="b"))},
            ("1", "`charge()`", "begins it with other arguments"),
        ),
        ({"cancelled": ["1", "2"]}, {"cancelled": ["2", "1"]}, None),
        ({"cancelled": ["1"]}, {}, ("1", "cancelled `step 1`", "does not cancel it")),
        ({"received": {"1": 4}}, {"received": {"1": 4}, "attempts": [2]}, None),
        (
            {"received": {"1": 4}},
            {"received": {"1": 5}},
            ("1", "given the signal of event 4 to this wait", "does not"),
        ),
        ({"set_aside": {"4": "a"}}, {"set_aside": {"4": "b"}}, None),
        (
            {"set_aside": {"4": "a"}},
            {},
            ("", "set aside the signal of event 4", "does not wait for it"),
        ),
    ],
)
def test_a_replay_must_do_what_the_journal_has(
    stored: dict[str, Any], found: dict[str, Any], difference: object, is_settled: bool
) -> None:
    assert compare(event(0, is_settled=is_settled, **stored), found) == difference


@pytest.mark.parametrize(
    ("stored", "found", "difference"),
    [
        ({}, CHARGE, ("1", "nothing", "begins `charge()`")),
        (
            CHARGE,
            {"begun": begun(call("1"), call("2", "ship"))},
            ("2", "nothing", "begins `ship()`"),
        ),
        ({}, {"cancelled": ["1"]}, ("1", "`step 1`", "cancels it, and waits")),
        ({}, {"received": {"1": 4}}, ("1", "a wait without a signal", "gives it one")),
        ({}, {"has_ended": True}, ("", "no end", "waits")),
        ({"has_ended": True}, {}, ("", "an end", "waits")),
        ({}, {"was_ignored": True}, ("0", "the end of `look()`", "does not wait for that")),
        ({"was_ignored": True}, {}, ("0", "the end of `look()`", "still waits for that")),
    ],
)
def test_it_may_do_more_only_until_the_event_is_settled(
    stored: dict[str, Any], found: dict[str, Any], difference: object
) -> None:
    assert compare(event(0, **stored), found) == difference
    assert compare(event(0, is_settled=False, was_held=True, **stored), found) is None


def test_an_ignored_end_is_described_for_the_log_without_the_arguments() -> None:
    text = "look('a card')"
    first = event(0, begun=begun(call("0", "look", text=text)))
    ended = event(1, was_ignored=True)._replace(what=text)
    recorder = recorder_at(first, ended)
    recorder.start(ended)
    with hiding_text():
        assert difference_of(recorder) == ("0", "the end of `look`", "still waits for that")


@pytest.mark.parametrize(
    ("is_cleaning_up", "way_out"),
    [
        (False, "restore the code.*; if the code is unchanged"),
        (True, "an operator has ended the run"),
    ],
)
def test_a_difference_has_the_way_out_that_fits(is_cleaning_up: bool, way_out: str) -> None:
    difference = Difference("1", "`charge()`", "waits")
    text = difference.describe("at event 2", is_cleaning_up=is_cleaning_up)
    assert re.match(
        rf"at event 2 its journal has `charge\(\)`, but this code waits; {way_out}", text
    )


def test_a_new_step_is_compared_with_what_the_journal_has_in_its_branch() -> None:
    stored = begun(call("1.1.0", "other"), call("1.0.1", "pause"))
    difference = compare(event(0, begun=stored), {"begun": begun(call("1.0.0"))})
    assert difference == ("1.0.0", "`pause()`", "begins `charge()`")


@pytest.mark.parametrize(
    ("kind", "positions", "branches", "has_moved"),
    [
        ("step", ("0.0.0", "0.1.0"), ("ab", "ab"), False),
        ("step", ("0.0.0", "0.1.0"), ("aa", "aa"), False),
        ("step", ("0.0.0", "0.1.0"), ("ab", "xy"), False),
        ("step", ("0.0.0", "0.1.0"), ("ab", "ba"), True),
        ("step", ("0.0.0", "0.1.0"), ("ab", "bx"), True),
        ("step", ("0.0.0", "0.1.0"), ("ab", "xa"), True),
        ("step", ("0.0.0", "0.1.0"), (["a", ""], ["", "x"]), False),
        ("step", ("0.0.0", "0.1.0"), (["", "a"], ["x", ""]), False),
        ("step", ("0.0.0", "1.0.0"), ("ab", "ba"), False),
        ("fork", ("0.0.0", "1.0.0"), ("ab", "ba"), True),
    ],
)
def test_a_call_must_not_move_to_a_concurrent_branch(
    kind: str, positions: tuple[str, str], branches: tuple[Any, Any], has_moved: bool
) -> None:
    def reaction(calls: Any) -> dict[str, Any]:
        firsts = (call(place, branch=each) for place, each in zip(positions, calls, strict=True))
        return {"begun": begun(call("0", kind=kind), *firsts)}

    moved = "has exchanged it with another branch that begins in the same way"
    difference = compare(event(0, **reaction(branches[0])), reaction(branches[1]))
    assert difference == ((positions[1], "`charge()`", moved) if has_moved else None)


@pytest.mark.parametrize("other", [{"name": "ship"}, {"digest": "b"}])
def test_branches_that_begin_differently_cannot_be_confused(other: dict[str, Any]) -> None:
    def reaction(first: str, second: str) -> dict[str, Any]:
        entries = call("0.0.0", branch=first), call("0.1.0", branch=second, **other)
        return {"begun": begun(*entries)}

    assert compare(event(0, **reaction("a", "b")), reaction("b", "a")) is None


def test_only_a_new_entry_is_described() -> None:
    recorder = recorder_at(event(0, begun=begun(call("1"))))
    for position, text in ("1", "charge()"), ("2", "described"):
        entry = recorder.begin(call(position, text=""), lambda e: e._replace(text="described"))
        assert entry == call(position, text=text)


def test_what_is_cancelled_as_it_begins_is_not_listed() -> None:
    recorder = recorder_at(event(0))
    recorder.begin(call("2"))
    recorder.begin(call("3", kind="pause"))
    assert [recorder.is_new(position) for position in "12"] == [False, True]
    for position in "123":
        recorder.cancel(position)
    assert recorder.found == Reaction(cancelled=["1"], cancelled_pauses=["3"])


@pytest.mark.parametrize(
    ("stored", "has_skipped"),
    [
        ({}, False),
        ({"begun": begun(call("2"))}, True),
        ({"begun": begun(call("1"), call("2"))}, False),
        ({"begun": begun(call("2")), "cancelled_pauses": ["1"]}, False),
    ],
)
def test_a_pause_is_skipped_if_the_run_has_continued_without_it(
    stored: dict[str, Any], has_skipped: bool
) -> None:
    assert recorder_at(event(0, **stored)).has_skipped("1", "2") == has_skipped


def test_the_verbs_of_an_operator_are_carried_into_the_replay() -> None:
    verbs: dict[str, Any] = {
        "raises": 2,
        "interrupts": True,
        "unwindings": {"1.0.": [Unwinding(3, "error")]},
        "was_held": True,
        "continued_at": 4.0,
        "renews_key": True,
    }
    assert recorder_at(event(0, **verbs, **CHARGE)).found == Reaction(**verbs)


def test_a_patch_is_false_only_where_old_code_has_got_past() -> None:
    recorder = recorder_at(event(0), event(1, patches=["stored", "later"]))
    assert [recorder.patched(name) for name in ("old", "stored", "stored")] == [False, True, True]
    assert recorder.found.patches == ["stored"]
    recorder.forget_journal()
    assert recorder.found == recorder.stored == Reaction()
    recorder.start(event(2, is_settled=False))
    assert [recorder.patched(name) for name in ("old", "later", "new")] == [False, True, True]
    assert recorder.found.patches == ["new"]


@pytest.mark.parametrize(
    ("position", "place"),
    [
        ("timeout", "at event 1"),
        ("step", "at event 2"),
        ("timer", "at event 3"),
        ("wait", "at event 4"),
        ("signal", "after event 1"),
        ("ended", "after event 1"),
    ],
)
def test_a_place_has_the_number_of_the_event_at_which_it_has_ended(
    position: str, place: str
) -> None:
    journal = [
        JournalEvent(0, 0, "step", "ended"),
        JournalEvent(1, 0, "timeout", "timeout"),
        JournalEvent(2, 0, "step", "step"),
        JournalEvent(3, 0, "timer", "timer"),
        JournalEvent(4, 0, "signal", "signal", reaction=Reaction(received={"wait": 4}).dumps()),
    ]
    recorder = ReactionRecorder(journal)
    recorder.start(journal[1])
    assert recorder.place_of(position) == place
    recorder.start(journal[4])
    assert recorder.place_of("signal") == "after event 4"
