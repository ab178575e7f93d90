"""The random faults of a search fall anywhere in a run, and each kind gets its share."""

import asyncio
import os
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, override

import pytest

from effactor import Actor, ActorRef, free_call
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, replay
from effactor_interpreters.simulation.choices.script import RecordedFault, default
from effactor_interpreters.simulation.events.events import SimulatedEvent
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import as_scenario
from effactor_interpreters.simulation.stepping.simulated_world import running_world
from effactor_interpreters.simulation.strategies.stalling import Stalling
from effactor_interpreters.simulation.strategies.timeline import Timeline

pytestmark = pytest.mark.search


class Alarm:
    """A message that is sent only once."""


class Node(Actor[str | Alarm]):
    """Pings its peer every second."""

    def __init__(self, peer: ActorRef[str | Alarm] | None = None) -> None:
        self.peer = peer
        self.pings = 0

    def on_started(self) -> None:
        if self.peer is not None:
            self.context.every(1, "tick")

    def on_receive(self, message: str | Alarm) -> None:
        self.pings += 1
        if self.peer is not None:
            self.peer.tell_nowait("ping" if message == "tick" else message)


def pinging(sim: Simulation, seconds: float = 20.5) -> ActorRef[str | Alarm]:
    listener = sim.spawn(Node, "listener")
    pinger = sim.spawn(partial(Node, listener), "pinger")
    sim.advance(seconds)
    return pinger


class InOrder:
    """Keeps the default order, but counts as a random chooser, and so gets random faults."""

    draws = True

    def __call__(self, _position: int, _options: Sequence[SimulatedEvent]) -> int:
        return 0


class StallsAtStep(InOrder):
    sees_all = True

    def __init__(self, step: int) -> None:
        self.step = step
        self.has_stalled = False

    @override
    def __call__(self, _position: int, _options: Sequence[SimulatedEvent]) -> int:
        self.has_stalled = running_world().counters.steps >= self.step
        return 0


class Sample:
    """The faults of many random runs, after a first run in the default order."""

    def __init__(
        self,
        test: Callable[[Simulation], object],
        faults: Faults,
        chooser: Callable[[], InOrder] = InOrder,
        runs: int = 120,
    ) -> None:
        def scenario(sim: Simulation) -> None:
            test(sim)

        trials = Trials(as_scenario("explore", scenario), 0, 10_000)
        trials = trials.with_conditions(faults=faults, delivery="network")
        with guarded():
            self.steps = trials.run_once(default, 0).steps
            ended = [trials.run_once(chooser(), draw) for draw in range(1, runs + 1)]
        self.of_runs: list[Sequence[RecordedFault]] = [run.recorded.script.faults for run in ended]
        self.faults = [fault for faults in self.of_runs for fault in faults]
        self.in_words = [text for run in ended for text in run.faults]

    def share_between(self, start: float, end: float) -> float:
        """Return the share of the faults within these fractions of the first run's steps."""
        within = [fault for fault in self.faults if start <= fault.at / self.steps < end]
        return len(within) / len(self.faults)


@pytest.mark.parametrize("kind", ["restart", "pause", "drop", "partition"])
def test_each_quarter_of_a_run_gets_faults(kind: str) -> None:
    allowed: dict[str, Any] = {kind: True}
    sample = Sample(pinging, Faults(**allowed))
    shares = [sample.share_between(start, start + 0.25) for start in (0, 0.25, 0.5, 0.75)]
    assert min(shares) > 0.1


def test_faults_within_steps_reach_the_last_calls() -> None:
    def fetch() -> None:
        pass

    def test(sim: Simulation) -> None:
        sim.answer(fetch, None)
        for _ in range(40):
            sim.run(free_call(fetch).attempt())

    sample = Sample(test, Faults(external=True))
    assert sum(fault.at > 20 for fault in sample.faults) > len(sample.faults) / 3


def test_each_kind_gets_a_fair_share_however_often_it_is_offered() -> None:
    class Ticker(Node):
        def on_started(self) -> None:
            self.context.every(1, "tick")

    def late_message(sim: Simulation) -> None:
        sim.spawn(Ticker, "ticker")
        sim.advance(20)
        pinging(sim, 1.5)

    faults = Faults(restart=True, pause=True, drop="/listener", partition="/listener")
    counts = Counter(fault.kind for fault in Sample(late_message, faults).faults)
    assert len(counts) == 4
    assert min(counts.values()) > counts.total() / 7


def test_a_rare_message_gets_more_faults_than_a_heartbeat() -> None:
    def test(sim: Simulation) -> None:
        pinging(sim, 50.5).tell_nowait(Alarm())
        sim.advance(1)

    sample = Sample(test, Faults(drop="/listener"))
    # One of 52 messages would be hit twice.
    assert sum("Alarm" in text for text in sample.in_words) >= 7


def test_the_idle_rounds_of_settle_get_few_faults() -> None:
    async def wait_again_and_again() -> None:
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(1):
                    await asyncio.Event().wait()

    class Waiter(Node):
        def on_started(self) -> None:
            self.task = asyncio.create_task(wait_again_and_again())

    def test(sim: Simulation) -> None:
        sim.spawn(Waiter, "waiter")
        sim.advance(10)
        sim.settle()

    def advances_after_settle(sim: Simulation) -> None:
        sim.spawn(Waiter, "waiter")
        sim.settle()
        sim.advance(25)

    faults = Faults(pause=True)
    assert Sample(test, faults, runs=40).share_between(0.4, 2) < 0.25
    assert Sample(advances_after_settle, faults, runs=40).share_between(0.8, 2) > 0.3


def test_some_runs_put_a_fault_into_the_stall() -> None:
    faults = Faults(restart=True)
    plain = Sample(pinging, faults)
    stalled = Sample(pinging, faults, partial(StallsAtStep, plain.steps * 3 // 4))
    assert stalled.share_between(0.75, 0.9) > 2 * plain.share_between(0.75, 0.9)
    assert stalled.share_between(0, 0.75) > 0.3


def test_the_slow_sender_tells_when_its_stall_has_begun() -> None:
    chooser = Stalling(0, Timeline()).propose().chooser
    assert hasattr(chooser, "has_stalled")


def test_a_second_fault_often_comes_soon_after_the_first() -> None:
    sample = Sample(partial(pinging, seconds=60), Faults(2, restart=True))
    gaps = [faults[1].at - faults[0].at for faults in sample.of_runs if len(faults) == 2]
    # Of two independent moments, a tenth would be that close.
    assert sum(gap < sample.steps / 20 for gap in gaps) > len(gaps) / 3


def test_a_kind_with_a_limit_falls_anywhere_beside_a_kind_without() -> None:
    sample = Sample(pinging, Faults(None, drop=True, restart=1))
    restarts = [fault for fault in sample.faults if fault.kind == "restart"]
    assert sum(fault.at > sample.steps / 2 for fault in restarts) > len(restarts) / 5
    with_restart = [run for run in sample.of_runs if any(each in restarts for each in run)]
    assert max(len(run) for run in with_restart) > 5


def test_a_kind_that_the_first_run_was_not_offered_still_happens() -> None:
    # Only a message with another one behind it can be reordered, as after a pause.
    sample = Sample(pinging, Faults(2, pause="/listener", reorder=True, lasting=3))
    assert any(fault.kind == "reorder" for fault in sample.faults)


def late_restart_is_noticed(sim: Simulation) -> None:
    pinger = pinging(sim)
    assert not 1 <= sim.actor(pinger).pings <= 3, "the pinger has restarted near the end"


def search_in_words() -> str:
    verdict = explore(late_restart_is_noticed, 200, faults=Faults(restart=True, drop=True))
    assert verdict.failure is not None
    return f"{verdict.runs} {verdict.injected} {verdict.failure.token}"


@pytest.mark.process
def test_a_search_finds_the_same_late_fault_in_another_process_and_its_token_replays() -> None:
    code = "from faults.test_random_faults import search_in_words; print(search_in_words())"
    path = os.pathsep.join([str(Path(__file__).parents[1]), *sys.path])
    environment = {**os.environ, "PYTHONHASHSEED": "123", "PYTHONPATH": path}
    printed = subprocess.check_output([sys.executable, "-c", code], env=environment, text=True)
    assert printed.strip() == search_in_words()
    run = replay(late_restart_is_noticed, printed.split()[-1])
    assert isinstance(run.error, AssertionError)
