"""What a `Machine` promises to its engine, checked on single events."""

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, closing
from contextvars import copy_context
from typing import Any

import pytest
from lives import as_main, outsider, simulated

from effactor import (
    Do,
    Program,
    fail,
    free_call,
    free_sleep,
    free_wait_for_signal,
    gather,
    program,
    pure,
)
from effactor.errors import RunStuck, Undecodable
from effactor.programs import free_progress
from effactor.programs._exits import Died, FailedWith, Succeeded
from effactor_interpreters.durable.machine.state_machine import Ending, Machine
from effactor_interpreters.durable.performing.performer import StepOutcome
from effactor_interpreters.durable.records.events import (
    PERMIT_SIGNAL,
    RESUMED,
    JournalEvent,
    Reaction,
)
from effactor_interpreters.fibers.synchronous import error_of

NOW = 1e9


@asynccontextmanager
async def machine_of(body: Program[Any, Any, Any], *later: JournalEvent) -> AsyncGenerator[Machine]:
    """A machine that has not yet replayed its start and the *later* events."""
    main = as_main(body)
    async with outsider(main) as durable:
        environment = durable._environment
        call = environment.programs.call_of("start", main(), "seed").with_start_format()
        start = JournalEvent(0, NOW, "start", call.name, call.text, call.body)
        with closing(Machine("r", environment, [start, *later])) as machine:
            yield machine


@program
def raises() -> Do[None]:
    yield from free_wait_for_signal("go")
    raise KeyError


@pytest.mark.parametrize(
    "damage",
    [
        {"number": 2},
        {"at": "noon"},
        {"kind": "unknown"},
        {"key": None},
        {"body": b""},
        {"reaction": b"{}"},
        {"is_settled": 2},
    ],
    ids=str,
)
@simulated
async def test_a_damaged_column_makes_the_run_stuck_before_any_step(damage: dict[str, Any]) -> None:
    event = JournalEvent(1, NOW, "continued")._replace(**damage)
    async with machine_of(free_call(int), event) as machine:
        with pytest.raises(RunStuck, match=r"'r'.*its journal is damaged"):
            list(machine.replay())
        assert machine.take_steps() == []


@simulated
async def test_a_stuck_machine_hands_out_no_step_and_takes_no_further_event() -> None:
    async with machine_of(gather([free_call(int), raises()])) as machine:
        list(machine.replay())
        with pytest.raises(RunStuck, match="KeyError"):
            machine.signal("go", machine.values.dumps(None), NOW, "")
        assert machine.take_steps() == []
        with pytest.raises(RunStuck, match="KeyError"):
            machine.cancel(NOW)
        assert [event.kind for event in machine.take_events()] == ["start", "signal"]


@simulated
async def test_a_timer_that_an_earlier_event_has_cancelled_adds_no_event() -> None:
    async with machine_of(free_sleep(1)) as machine:
        list(machine.replay())
        timer = machine.timers.find_sleep("0")
        assert timer is not None
        machine.cancel(NOW)
        machine.fire(timer, NOW + 1)
        assert [event.kind for event in machine.take_events()] == ["start", "cancel"]


@pytest.mark.parametrize("kind", [Died, FailedWith])
@pytest.mark.parametrize(("size", "stored_as"), [(1, ValueError), (200_000, RuntimeError)])
@simulated
async def test_only_an_error_that_is_too_large_is_stored_as_its_text(
    kind: Any, size: int, stored_as: type[Exception]
) -> None:
    async with machine_of(free_wait_for_signal("go")) as machine:
        stored = machine.loads_error(machine.dumps_error(kind(ValueError("declined" + "!" * size))))
    assert type(stored) is kind
    assert type(error_of(stored)) is stored_as
    assert "declined!" in str(error_of(stored))


@simulated
async def test_an_exception_that_a_replay_does_not_repeat_is_blamed_on_the_body() -> None:
    errors = [KeyError()]

    @program
    def raises_once() -> Do[None]:
        if errors:
            raise errors.pop()
        yield from free_wait_for_signal("go")

    @program
    def catches() -> Do[None]:
        try:
            yield from gather([free_call(int), raises_once()])
        except KeyError:
            yield from free_wait_for_signal("repaired")

    async with machine_of(catches()) as machine:
        with pytest.raises(RunStuck, match="a replay of its program does not raise"):
            list(machine.replay())


def test_the_last_event_has_the_ending_and_needs_no_reaction() -> None:
    event = Ending("failed", "declined", "{}").as_event(7, NOW)
    assert event == JournalEvent(7, NOW, "end", "failed", "declined", "{}", is_settled=True)


@pytest.mark.parametrize(("events", "size", "pauses"), [(100, 0, 0), (400, 0, 2), (7, 80_000, 2)])
@simulated
async def test_a_replay_pauses_after_many_events_or_many_bytes(
    events: int, size: int, pauses: int
) -> None:
    later = [JournalEvent(n + 1, NOW, "set aside", body="x" * size) for n in range(events)]
    async with machine_of(free_wait_for_signal("go"), *later) as machine:
        assert len(list(machine.replay())) == pauses


@pytest.mark.parametrize("first", ["take_events", "take_steps"])
@simulated
async def test_a_machine_has_output_until_both_events_and_steps_are_taken(first: str) -> None:
    async with machine_of(free_call(int)) as machine:
        list(machine.replay())
        getattr(machine, first)()
        assert machine.has_output
        machine.take_events()
        machine.take_steps()
        assert not machine.has_output


@pytest.mark.parametrize(
    ("outcome", "state"), [(Succeeded(0), "succeeded"), (FailedWith("declined"), "failed")]
)
@simulated
async def test_the_event_of_a_step_names_the_step_and_its_outcome(outcome: Any, state: str) -> None:
    async with machine_of(free_call(int)) as machine:
        list(machine.replay())
        machine.complete("0", StepOutcome(machine.values.dumps_exit(outcome)), NOW)
        _start, event = machine.take_events()
    assert event.what == "call int()"
    assert event.detail == state
    assert event.is_settled


@simulated
async def test_only_the_event_that_ends_the_program_records_the_end() -> None:
    async with machine_of(free_wait_for_signal("go")) as machine:
        list(machine.replay())
        machine.signal("go", machine.values.dumps(None), NOW, "")
        machine.signal("late", machine.values.dumps(None), NOW, "")
        reactions = [Reaction.loads(event.reaction) for event in machine.take_events()]
    assert [reaction.has_ended for reaction in reactions] == [False, True, False]


@simulated
async def test_the_progress_of_several_events_is_kept_until_they_are_taken() -> None:
    body = free_progress(1).then(free_wait_for_signal("go")).then(free_progress(2))
    async with machine_of(body) as machine:
        list(machine.replay())
        machine.signal("go", machine.values.dumps(None), NOW, "")
        assert machine.unstored_progress == ["1", "2"]
        machine.take_events()
        assert machine.unstored_progress == []


@simulated
async def test_of_two_foreign_signals_only_the_undecodable_one_is_set_aside() -> None:
    async with machine_of(free_wait_for_signal("go")) as machine:
        list(machine.replay())
        machine.signal("go", "not JSON", NOW, "", is_foreign=True)
        machine.signal("go", "7", NOW, "link", is_foreign=True)
        assert machine.outcome == Succeeded(7)
        _start, set_aside, delivered = machine.take_events()
    assert (set_aside.kind, set_aside.key, set_aside.body) == ("set aside", "go", "not JSON")
    assert delivered.detail == "link"


@pytest.mark.parametrize(
    ("body", "kinds", "due"),
    [
        (free_wait_for_signal("go").timeout(5), ["start", "continued"], NOW * 3 + 5),
        (free_sleep(5), ["start"], NOW + 5),
    ],
)
@simulated
async def test_a_repair_restarts_timeouts_once_and_no_sleep(
    body: Program[Any, Any, Any], kinds: list[str], due: float
) -> None:
    async with machine_of(body) as machine:
        list(machine.replay())
        machine.continue_after_stuck(NOW * 3)
        machine.continue_after_stuck(NOW * 4)
        assert [event.kind for event in machine.take_events()] == kinds
        assert machine.timers.next_due() == due


@simulated
async def test_a_postponed_timeout_begins_at_the_latest_when_its_step_ends() -> None:
    async with machine_of(free_call(int).then(free_wait_for_signal("go")).timeout(5)) as machine:
        list(machine.replay())
        machine.postpone_timeouts("0", NOW)
        machine.complete("0", StepOutcome(machine.values.dumps_exit(Succeeded(0))), NOW + 60)
        assert machine.timers.next_due() == NOW + 65


@simulated
async def test_an_undecodable_error_is_replaced_by_the_reason() -> None:
    async with machine_of(free_wait_for_signal("go")) as machine:
        assert isinstance(error_of(machine.loads_error("not JSON")), Undecodable)


@pytest.mark.parametrize(("outcome", "is_held"), [(Succeeded(0), True), (Died(KeyError()), False)])
@simulated
async def test_the_event_of_a_stuck_run_is_marked_as_held_unless_its_step_has_raised(
    outcome: Any, *, is_held: bool
) -> None:
    async with machine_of(free_call(int).map(lambda zero: 1 / zero)) as machine:
        list(machine.replay())
        with pytest.raises(RunStuck):
            machine.complete("0", StepOutcome(machine.values.dumps_exit(outcome)), NOW)
        _start, event = machine.take_events()
    assert Reaction.loads(event.reaction).was_held == is_held


@pytest.mark.parametrize(
    ("kind", "detail"), [("step", ""), ("stopped", ""), ("timer", ""), ("set aside", RESUMED)]
)
@simulated
async def test_an_event_for_which_the_program_does_not_wait_is_recorded_as_ignored(
    kind: Any, detail: str
) -> None:
    stray = JournalEvent(1, NOW, kind, "7", detail=detail)
    async with machine_of(free_wait_for_signal("go"), stray) as machine:
        list(machine.replay())
        _start, event = machine.take_events()
    assert Reaction.loads(event.reaction).was_ignored


@pytest.mark.parametrize(
    ("changed", "found"),
    [(pure(7), "returns 7"), (fail(KeyError("gone")), "fails with KeyError.*gone")],
)
@simulated
async def test_a_mismatch_says_how_the_new_code_ends(
    changed: Program[Any, Any, Any], found: str
) -> None:
    async with machine_of(free_wait_for_signal("go").then(free_call(int))) as machine:
        list(machine.replay())
        machine.signal("go", "null", NOW, "")
        _start, signal = machine.take_events()
    async with machine_of(free_wait_for_signal("go").then(changed), signal) as machine:
        with pytest.raises(RunStuck, match=f"'r'.*{found}"):
            list(machine.replay())


@simulated
async def test_a_cancelled_run_hands_on_the_signals_of_users_and_its_cancellation() -> None:
    async with machine_of(free_wait_for_signal("go")) as machine:
        list(machine.replay())
        for name in ("other", f"{PERMIT_SIGNAL}mail", "other"):
            machine.signal(name, "null", NOW, "")
        machine.cancel(NOW)
        assert machine.count_unread("other") == 2
        assert [event.number for event in machine.unread()] == [1, 3, 4]
    assert machine.ending is not None
    assert machine.ending.state == "cancelled"


@simulated
async def test_a_signal_behind_the_event_of_a_stuck_run_counts_as_unread() -> None:
    later = [
        JournalEvent(1, NOW, "signal", "go", body="null"),
        JournalEvent(2, NOW, "continued"),
        JournalEvent(3, NOW, "signal", "go", body="null"),
    ]
    async with machine_of(raises(), *later) as machine:
        with pytest.raises(RunStuck, match="KeyError"):
            list(machine.replay())
        assert machine.numbers_of_unread() == [3]


@simulated
async def test_a_replay_keeps_the_stored_time_of_a_repair() -> None:
    reaction = Reaction(was_held=True, continued_at=NOW + 60).dumps()
    repair = JournalEvent(1, NOW, "continued", reaction=reaction, is_settled=True)
    async with machine_of(free_wait_for_signal("go").timeout(5), repair) as machine:
        list(machine.replay())
        assert machine.timers.next_due() == NOW + 65


@simulated
async def test_a_replay_leaves_no_trace_in_the_context_that_steps_inherit() -> None:
    async with machine_of(free_call(int)) as machine:
        before = dict(copy_context())
        list(machine.replay())
        [step] = machine.take_steps()
        assert dict(machine.context_of_step(step.position)) == before
