"""One sender is slow at one moment, however many ticks have come before."""

import asyncio
import math
from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest

from effactor import Actor, ActorRef, Do, free_ask, free_sleep, free_tell, gather, program
from effactor.errors import AskTimeout
from effactor.interpreters import Simulation
from effactor_interpreters.simulation.exploration.search_loop import SearchOutcome, search
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import as_scenario
from effactor_interpreters.simulation.strategies.stalling import Stalling
from effactor_interpreters.simulation.strategies.timeline import RecordingDefault

pytestmark = pytest.mark.search


def stalling(test: Any, runs: int, **conditions: Any) -> SearchOutcome:
    """Run the default order, and then make *runs* stalls."""
    trials = Trials(as_scenario("explore", test), 0, 10_000).with_conditions(**conditions)
    first = RecordingDefault()
    with guarded():
        trials.run_once(first, 0)
    found = search(Stalling(0, first.timeline), trials, runs)
    assert found.failing is None, found.failing
    return found


def results_of(test: Callable[[Simulation], Any], runs: int, **conditions: Any) -> Counter[Any]:
    results: Counter[Any] = Counter()

    def counted(sim: Simulation) -> None:
        results[test(sim)] += 1

    stalling(counted, runs, **conditions)
    return results


class Log(Actor[str]):
    text = ""

    def on_receive(self, message: str) -> str:
        self.text += message
        return self.text


class Beacon(Actor[str]):
    def __init__(self, log: ActorRef[str], letter: str) -> None:
        self.log = log
        self.letter = letter

    def on_started(self) -> None:
        self.context.every(1, "tick")

    def on_receive(self, message: str) -> None:
        self.log.tell_nowait(self.letter)


def test_the_one_stall_of_a_run_can_begin_in_any_round() -> None:
    rounds = range(1, 7)

    def late_rounds(sim: Simulation) -> tuple[int, ...]:
        log = sim.spawn(Log)
        late: list[int] = []
        for number in rounds:
            sim.advance(1)
            try:
                sim.run(free_ask(log, "ping", timeout=0.1))
            except AskTimeout:
                late.append(number)
        return tuple(late)

    results = results_of(late_rounds, 40)
    assert {late[0] for late in results if late} == set(rounds)
    assert all(late == tuple(range(late[0], late[-1] + 1)) for late in results if late)


def test_the_tick_before_a_rare_event_gets_more_runs_than_the_other_ticks() -> None:
    def is_last_report_late(sim: Simulation) -> bool:
        log = sim.spawn(Log)
        sim.spawn(partial(Beacon, log, "a"))
        sim.run(free_ask(log, "x").delayed(40.5))
        sim.advance(0.1)
        return sim.actor(log).text.endswith("xa")

    # With equal weights, each of the 80 messages would get half a run.
    assert results_of(is_last_report_late, 40, delivery="network")[True] >= 3


def test_a_stall_can_delay_one_ping_or_several_in_a_row() -> None:
    @program
    def ping(log: ActorRef[str]) -> Do[int, Any]:
        missed = 0
        for _ in range(6):
            try:
                yield from free_ask(log, "ping", timeout=0.2)
            except AskTimeout:
                missed += 1
            yield from free_sleep(0.1)
        return missed

    assert {1, 3} <= results_of(lambda sim: sim.run(ping(sim.spawn(Log))), 30).keys()


def test_a_stall_can_end_between_two_later_events() -> None:
    def order(sim: Simulation) -> str:
        log = sim.spawn(Log)
        opened = free_ask(log, "(").delayed(0.2)
        closed = free_ask(log, ")").delayed(0.4)
        sim.run_all([free_ask(log, "x"), opened, closed])
        return sim.actor(log).text

    assert {"x()", "(x)", "()x"} <= results_of(order, 300, delivery="network").keys()


def test_a_sender_often_stalls_when_it_has_reached_some_of_its_receivers() -> None:
    def copies_reached(sim: Simulation) -> int:
        logs = [sim.spawn(Log) for _ in range(3)]
        write = gather([free_ask(log, "x") for log in logs])
        read = gather([free_ask(log, "") for log in logs])
        _, texts = sim.run_all([write, read])
        return texts.count("x")

    results = results_of(copies_reached, 100)
    # Without the preference for such moments, that is 17 runs.
    assert results[1] + results[2] >= 30


def test_the_ticks_of_two_nodes_can_cross() -> None:
    class Candidate(Actor[str]):
        other: ActorRef[str]

        def __init__(self) -> None:
            self.ticks = 0
            self.claims = 0
            self.rounds_led: set[int] = set()

        def on_started(self) -> None:
            self.context.every(1, "tick")

        def on_receive(self, message: str) -> None:
            if message == "claim":
                self.claims += 1
                return
            self.ticks += 1
            self.other.tell_nowait("claim")
            if self.claims < self.ticks:
                self.rounds_led.add(self.ticks)

    def ties(sim: Simulation) -> int:
        ada = sim.spawn(Candidate, "ada")
        bob = sim.spawn(Candidate, "bob")
        sim.actor(ada).other = bob
        sim.actor(bob).other = ada
        sim.advance(4.5)
        return len(sim.actor(ada).rounds_led & sim.actor(bob).rounds_led)

    # The stall alone can cause only one tie.
    assert max(results_of(ties, 30, max_delay=0)) > 1


def test_the_sleep_of_a_task_can_be_slow_after_many_ticks() -> None:
    texts: set[str] = set()

    async def test(sim: Simulation) -> None:
        log = await sim.system.spawn(Log)

        async def beat() -> None:
            for _ in range(8):
                await asyncio.sleep(1)
                await log.tell("a")

        await asyncio.gather(beat(), sim.system.run_free(free_tell(log, "x").delayed(8.5)))
        texts.add(await log.ask(""))

    stalling(test, 20)
    assert "aaaaaaaxa" in texts


def test_a_stall_ends_although_the_delay_has_no_limit() -> None:
    def test(sim: Simulation) -> None:
        sim.spawn(partial(Beacon, sim.spawn(Log), "a"))
        sim.run(free_ask(sim.spawn(Log), "x"))

    assert stalling(test, 4, max_delay=math.inf).steps < 4 * 600


def test_a_sender_that_polls_starves_nobody() -> None:
    @program
    def poll(log: ActorRef[str]) -> Do[None, Any]:
        while not (yield from free_ask(log, "")):
            pass

    def test(sim: Simulation) -> None:
        log = sim.spawn(Log)
        sim.run_all([free_ask(log, "x"), poll(log)])

    assert stalling(test, 8).steps < 8 * 1000


@pytest.mark.parametrize("winner", ["a", "b"])
def test_stalls_reach_a_path_that_only_some_orders_take(winner: str) -> None:
    def missed_ping(sim: Simulation) -> int | None:
        log = sim.spawn(Log)
        sim.run_all([free_ask(log, "a"), free_ask(log, "b")])
        sim.run(free_ask(log, sim.actor(log).text))
        if sim.actor(log).text[0] != winner:
            return None
        for number in range(4):
            try:
                sim.run(free_ask(log, "ping", timeout=0.1))
            except AskTimeout:
                return number
        return None

    assert results_of(missed_ping, 150).keys() == {None, 0, 1, 2, 3}


def test_a_stall_holds_back_all_of_a_broadcast() -> None:
    def timeouts(sim: Simulation) -> int:
        asks = [free_ask(sim.spawn(Log), "x", timeout=0.1).exit() for _ in range(3)]
        return sum("AskTimeout" in repr(ended) for ended in sim.run(gather(asks)))

    assert 3 in results_of(timeouts, 60)


def test_a_stall_can_outlast_many_ticks_of_a_long_run() -> None:
    def has_timed_out(sim: Simulation) -> bool:
        sim.spawn(partial(Beacon, sim.spawn(Log), "a"))
        ended = sim.run(free_ask(sim.spawn(Log), "x", timeout=200).exit())
        sim.advance(250)
        return "AskTimeout" in repr(ended)

    assert True in results_of(has_timed_out, 25, max_delay=201)


def test_the_work_of_each_timer_can_be_late_while_the_test_settles() -> None:
    class Countdown(Actor[int]):
        has_timed_out = False

        def __init__(self, log: ActorRef[str]) -> None:
            self.log = log

        async def on_receive(self, left: int) -> None:
            if left:
                self.context.schedule_once(1, left - 1)
                return
            try:
                await self.log.ask("x", timeout=0.3)
            except AskTimeout:
                self.has_timed_out = True

    def has_timed_out(sim: Simulation) -> bool:
        countdown = sim.spawn(partial(Countdown, sim.spawn(Log)))
        sim.run(free_ask(countdown, 2))
        sim.settle()
        return sim.actor(countdown).has_timed_out

    assert True in results_of(has_timed_out, 15)
