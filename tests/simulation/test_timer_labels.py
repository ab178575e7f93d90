"""The simulator knows the kind of a timer from the class of its label, not from its words."""

import asyncio
import pickle
from dataclasses import dataclass, replace
from enum import Enum

import pytest

from effactor import Actor, free_sleep, pure
from effactor.agents import AgentActor, AgentSystem
from effactor.errors import Deadlock
from effactor.interpreters import Simulation, replay, simulate
from effactor.traces import Trace
from effactor.traces._digest import digest
from effactor_interpreters.fibers.timer_labels import SleepLabel, TimeoutLabel, run_timer_label
from effactor_interpreters.simulation.events.timers import describe_firing


@pytest.mark.parametrize(
    ("label", "expected"),
    [
        (TimeoutLabel("deadline"), "deadline expires"),
        (SleepLabel("nap"), "nap ends"),
        ("timeout", "timeout fires"),
        ("sleep", "sleep fires"),
    ],
)
def test_the_words_of_a_label_do_not_decide_its_kind(label: str, expected: str) -> None:
    assert describe_firing(label) == expected


def test_labels_are_plain_strings_in_the_digest_and_the_json_of_a_trace() -> None:
    run = simulate(free_sleep(1).then(free_sleep(5)).timeout(2).or_else(pure(None)))
    timers = Trace(tuple(record for record in run.recorded.trace if record.kind == "timer"))
    assert [type(record.subject) for record in timers] == [SleepLabel, TimeoutLabel]
    plain = Trace(tuple(replace(record, subject=str(record.subject)) for record in timers))
    assert digest(timers) == digest(plain)
    assert timers.to_json() == plain.to_json()


def test_a_pickled_label_keeps_its_run() -> None:
    assert pickle.loads(pickle.dumps(run_timer_label("order-1"))).run == "order-1"


def test_the_timeout_of_an_agents_run_is_labelled_as_a_timeout() -> None:
    class Slow(AgentActor[str, str]):
        async def execute(self, input: str) -> str:
            return await asyncio.sleep(60, input)

    async def scenario(sim: Simulation) -> None:
        with pytest.raises(TimeoutError):
            await AgentSystem(sim.system).run(Slow, "text", timeout=1)

    trace = simulate(scenario).recorded.trace
    labels = [record.subject for record in trace if record.kind == "timer"]
    assert list(map(type, labels)) == [TimeoutLabel]


def test_a_deadlock_has_plain_strings_because_it_may_be_stored() -> None:
    async def scenario() -> None:
        await asyncio.create_task(asyncio.Event().wait())

    error = simulate(scenario).error
    assert isinstance(error, Deadlock)
    assert set(map(type, error.waiting)) == {str}


@dataclass(frozen=True)
class Beat:
    number: int


class Signal(Enum):
    PING = 1


@pytest.mark.parametrize(
    ("message", "name", "title"),
    [
        ("check", None, "'check'"),
        (("beat", 3), None, "'beat'"),
        (Beat(3), None, "Beat"),
        (Signal.PING, None, "Signal.PING"),
        ("key=4711", None, "str"),
        ((), None, "tuple"),
        (Beat(3), "lease", "'lease'"),
    ],
)
def test_a_timer_is_called_after_its_name_or_its_message(
    message: object, name: str | None, title: str
) -> None:
    class Clock(Actor[object]):
        def on_started(self) -> None:
            self.context.schedule_once(1, message, name=name)

        def on_receive(self, message: object) -> None:
            self.context.every(1, message, name=name)

    def scenario(sim: Simulation) -> None:
        sim.spawn(Clock, "clock")
        sim.advance(2.5)

    labels = [each.subject for each in simulate(scenario).trace if each.kind == "timer"]
    assert labels == [f"{title} timer of /clock", f"periodic {title} timer of /clock"]


class TwoTimers(Actor[str]):
    def __init__(self) -> None:
        self.log: list[str] = []

    def on_started(self) -> None:
        self.context.every(1, "tick")
        self.context.schedule_once(1, "alarm", name="wake")

    def on_receive(self, message: str) -> None:
        self.log.append(message)


def tick_comes_first(sim: Simulation) -> None:
    clock = sim.spawn(TwoTimers, "clock")
    sim.advance(1.5)
    assert sim.actor(clock).log[0] == "tick"


def test_a_token_from_before_timers_had_readable_names_still_replays() -> None:
    run = replay(tick_comes_first, "ef6:AGQBMOIDcwUBAQABAvzwAJgCJvzwANQB5QDRmQ")
    assert isinstance(run.error, AssertionError)
    assert run.deviations == (
        "the 'wake' timer of /clock fired before the periodic 'tick' timer of /clock fired",
    )
