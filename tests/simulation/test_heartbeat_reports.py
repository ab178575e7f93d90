"""Among heartbeats, a report names only those that race, and folds the ticks that do not matter."""

import asyncio
import math
import re
import time
from collections.abc import Callable
from dataclasses import replace
from functools import cache, partial
from typing import Any

import pytest

from benchmarks.bugs.actorbugs import Bug
from benchmarks.bugs.heartbeats.catalogue import BESIDE_HEARTBEATS, MODELS
from effactor import Actor, ActorRef, ActorSystem, Do, free_sleep, free_tell, program, virtual
from effactor.interpreters import Simulation, SimulationFailure, explore, replay, simulate
from effactor_interpreters.simulation.reports.facts import RacingPoints
from effactor_interpreters.simulation.reports.failure_page import compare_runs
from effactor_interpreters.simulation.reports.ticks import heartbeats_of
from effactor_interpreters.simulation.shrinking import racers as racer_search

pytestmark = pytest.mark.search

in_each_way = pytest.mark.parametrize("way", ["every", "once", "program", "task"])


@program
def beat_in_program(node: ActorRef[str], period: float) -> Do[None, Any]:
    while True:
        yield from free_sleep(period)
        yield from free_tell(node, "tick")


async def beat_in_task(node: ActorRef[str], period: float) -> None:
    while True:
        await asyncio.sleep(period)
        await node.tell("tick")


class Node(Actor[str]):
    """Tells the manager at each tick that it is alive, until it leaves."""

    has_left = False

    def __init__(self, way: str, period: float) -> None:
        self.way = way
        self.period = period

    def on_started(self) -> None:
        me = self.context.self_ref
        if self.way == "every":
            self.context.every(self.period, "tick")
        elif self.way == "once":
            self.context.schedule_once(self.period, "tick")
        elif self.way == "task":
            self.loop = asyncio.create_task(beat_in_task(me, self.period))
        else:
            beating = self.context.system.run_free(beat_in_program(me, self.period))
            self.loop = asyncio.create_task(beating)

    async def on_receive(self, message: str) -> None:
        self.has_left |= message == "leave"
        if not self.has_left:
            await self.tell(MANAGER, ("alive", self.context.self_ref.name))
            if self.way == "once":
                self.context.schedule_once(self.period, "tick")


MANAGER = ActorRef[tuple[str, str]].at("/manager")


class Manager(Actor[tuple[str, str]]):
    def __init__(self) -> None:
        self.states: dict[str, str] = {}
        self.heard_at: dict[str, float] = {}

    def on_receive(self, message: tuple[str, str]) -> None:
        state, node = message
        self.states[node] = state
        self.heard_at[node] = time.monotonic()


def removal(way: str, at: float) -> Callable[[Simulation], None]:
    def remove_a_node(sim: Simulation) -> None:
        manager = sim.spawn(Manager, "manager")
        node = sim.spawn(partial(Node, way, 1), "node")
        sim.spawn(partial(Node, way, 0.8), "bystander")
        remove = free_tell(node, "leave").then(free_tell(manager, ("gone", "node")))
        sim.run(remove.delayed(at).named("remove"))
        sim.advance(0.1)
        assert sim.actor(manager).states["node"] == "gone"

    return remove_a_node


def failure_of(scenario: Any, **conditions: Any) -> SimulationFailure:
    failure = explore(scenario, 2000, **conditions).failure
    assert failure is not None
    return failure


@cache
def late_report(way: str) -> SimulationFailure:
    return failure_of(removal(way, 3.4), max_delay=0.4)


def unfolded_part_of_page(failure: SimulationFailure) -> str:
    return re.sub(r"(?s)<details.*?</details>", "", failure.html())


@in_each_way
def test_the_cause_is_the_late_report_and_nothing_else(way: str) -> None:
    cause = r"\('gone', 'node'\) from remove#1 came before \('alive', 'node'\) from [^;]*node[^;]*"
    assert re.fullmatch(cause, late_report(way)._details.race)


@in_each_way
def test_the_passing_run_has_the_two_messages_in_the_other_order(way: str) -> None:
    passing = replay(removal(way, 3.4), late_report(way)._details.passing_token)
    assert passing.ok
    received = [
        each.subject for each in passing.trace if each.kind == "tell" and each.target == "/manager"
    ]
    assert [state for state, node in received if node == "node"] == [*["alive"] * 3, "gone"]


@in_each_way
def test_the_report_says_what_was_late(way: str) -> None:
    assert re.search(r"\n  late: .*(node|beat_in).*, 0\.\d s late\n", late_report(way).explain(200))


@in_each_way
def test_each_diagram_folds_the_routine_ticks_and_says_so(way: str) -> None:
    failure = late_report(way)
    for report in (failure.explain(200), failure.diagram(), unfolded_part_of_page(failure)):
        assert "6 routine ticks of timers and loops are folded" in report
        assert "bystander" not in report


@in_each_way
def test_the_tick_that_the_cause_names_is_drawn_from_its_timer_on(way: str) -> None:
    text = late_report(way).explain(200)
    assert re.search(r"\n +3 s .*\* .*(fires|ends)", text)
    assert re.search(r"'alive', 'node'.*<- cause", text)


@in_each_way
def test_a_race_with_a_tick_at_the_same_time_names_no_bystander(way: str) -> None:
    failure = failure_of(removal(way, 4), max_delay=0)
    assert "remove#1" in failure._details.race
    assert "; and " not in failure._details.race
    assert "bystander" not in failure.explain(200)


def test_a_race_with_a_tick_is_explained_if_the_default_order_fails() -> None:
    def report_before_leaving(sim: Simulation) -> None:
        manager = sim.spawn(Manager, "manager")
        node = sim.spawn(partial(Node, "every", 1), "node")
        sim.spawn(partial(Node, "every", 0.8), "bystander")
        sim.run(free_tell(node, "leave").delayed(4).named("remove"))
        sim.advance(0.1)
        assert time.monotonic() - sim.actor(manager).heard_at["node"] < 1

    failure = failure_of(report_before_leaving)
    assert failure.deviations == ()
    assert failure._details.race == "node receives 'leave' from remove#1 before 'tick' from node"


def test_moving_whole_workflows_blames_no_tick_of_another_actor() -> None:
    failure = late_report("every")
    racers = failure._details.racers
    assert racers is not None
    assert failure._observe is not None
    firings = {each.source: each for each in failure.trace if each.kind == "timer"}
    pair = RacingPoints((), (), (firings["/bystander"], firings["/remove#1"]))
    racers = replace(
        racers, pairs=(*racers.pairs, pair), is_by_events=False, late=None, unrelated=1
    )
    changed = failure._with_details(racers=racers)
    story = compare_runs(changed, failure._observe).story
    assert story is not None
    assert story.sentence() == failure._details.race


def test_a_timer_that_only_lets_time_pass_is_not_blamed() -> None:
    def hear_in_time(sim: Simulation) -> None:
        manager = sim.spawn(Manager, "manager")
        sim.spawn(partial(Node, "every", 1), "node")
        start = time.monotonic()
        sim.spawn(partial(Node, "every", 0.8), "bystander")
        sim.advance(3.5)
        assert sim.actor(manager).heard_at["node"] - start < 3.1

    failure = failure_of(hear_in_time, max_delay=0.2)
    assert re.fullmatch(r"\w+ receives .* from node, 0.2 s late", failure._details.race)
    assert "bystander" not in failure.explain(200)


def test_a_clause_is_printed_once() -> None:
    failure = late_report("every")
    racers = failure._details.racers
    assert racers is not None
    assert failure._observe is not None
    details = replace(failure._details, racers=replace(racers, pairs=racers.pairs * 2))
    story = compare_runs(replace(failure, _details=details), failure._observe).story
    assert story is not None
    assert story.sentence() == failure._details.race


def test_without_a_cause_the_last_tick_of_each_heartbeat_is_drawn() -> None:
    def always_fails(sim: Simulation) -> None:
        sim.spawn(Manager, "manager")
        sim.spawn(partial(Node, "every", 1), "node")
        sim.spawn(partial(Node, "every", 0.7), "other")
        sim.advance(4.5)
        raise ValueError

    text = failure_of(always_fails, max_delay=0).explain(200)
    assert re.findall(r"([\d.]+) s .*timer of /(\w+) fires", text) == [
        ("4", "node"),
        ("4.2", "other"),
    ]
    assert "(8 routine ticks" in text


def report_without_analysis(scenario: Any) -> str:
    return failure_of(scenario, time_limit=1e-9).explain(200)


def test_the_first_tick_in_which_an_actor_fails_is_drawn() -> None:
    class Fragile(Manager):
        reports = 0

        def on_receive(self, message: tuple[str, str]) -> None:
            self.reports += message == ("alive", "node")
            if self.reports == 3:
                raise ValueError

    def fails_twice(sim: Simulation) -> None:
        sim.spawn(Fragile, "manager")
        sim.spawn(partial(Node, "every", 1), "node")
        sim.spawn(partial(Node, "every", 0.7), "other")
        sim.advance(7.5)

    text = report_without_analysis(fails_twice)
    assert re.findall(r"([\d.]+) s .*timer of /node fires", text) == ["3", "7"]
    assert text.count("* fails with ValueError") == 1


def test_a_tick_that_sends_an_unusual_message_is_drawn() -> None:
    class Complaining(Node):
        ticks = 0

        async def on_receive(self, message: str) -> None:
            self.ticks += 1
            await self.tell(MANAGER, ("full" if self.ticks == 3 else "alive", "node"))

    def always_fails(sim: Simulation) -> None:
        sim.spawn(Manager, "manager")
        sim.spawn(partial(Complaining, "every", 1), "node")
        sim.spawn(partial(Node, "every", 0.7), "other")
        sim.advance(6.5)
        raise ValueError

    text = report_without_analysis(always_fails)
    assert re.findall(r"([\d.]+) s .*timer of /node fires", text) == ["3", "6"]


class Reminder(Actor[str], persistent="heartbeat-reminder"):
    def on_receive(self, message: str) -> None:
        if message == "begin":
            self.context.every(1, "remind", name="reminders")

    def save_state(self) -> int:
        return 0

    def load_state(self, state: int) -> None:
        pass


def test_the_ticks_of_a_stored_timer_are_named_and_folded() -> None:
    async def always_fails() -> None:
        async with ActorSystem(store="sqlite:///reminders.db") as system:
            await system.spawn(Manager, "manager")
            await system.spawn(partial(Node, "every", 0.7), "node")
            await system.ask(virtual(Reminder, "ada"), "begin")
            await asyncio.sleep(6.5)
            raise ValueError

    text = report_without_analysis(always_fails)
    assert text.count("'remind'") == 1
    assert "(13 routine ticks" in text
    assert "periodic 'reminders' timer of heartbeat-reminder/ada fires" in text


def test_a_heartbeat_counts_as_one_workflow_however_often_it_ticks() -> None:
    async def lose_an_update() -> None:
        total = [0]

        async def add() -> None:
            seen = total[0]
            await asyncio.sleep(0)
            total[0] = seen + 1

        await asyncio.gather(add(), add(), add())
        assert total == [3]

    async def scenario(sim: Simulation) -> None:
        await sim.system.spawn(Manager, "manager")
        await sim.system.spawn(partial(Node, "every", 1), "node")
        await asyncio.sleep(4.5)
        await asyncio.create_task(lose_an_update())

    text = failure_of(scenario, max_delay=0).explain(200)
    assert "the timing of 2 more workflows does not matter" in text  # add#3 and the heartbeat


class FailingOnItsTimer(Actor[str]):
    """Sets its timer again after each restart."""

    def on_started(self) -> None:
        self.context.schedule_once(60, "close")

    def on_receive(self, message: str) -> None:
        raise AttributeError


@pytest.mark.parametrize(
    "actor", [FailingOnItsTimer, partial(Node, "every", 60)], ids=["restarts", "heartbeat"]
)
def test_the_analysis_of_a_plain_bug_takes_no_reruns_for_each_tick(actor: Any) -> None:
    def runs_for(ticks: int) -> int:
        runs: list[Simulation] = []

        def always_fails(sim: Simulation) -> None:
            runs.append(sim)
            sim.spawn(Manager, "manager")
            sim.spawn(actor, "node")
            sim.advance(60 * ticks + 1)
            raise ValueError

        failure_of(always_fails, max_delay=0)
        return len(runs)

    assert runs_for(60) == runs_for(20)


class Total(Actor[int | None]):
    total = 0

    def on_receive(self, message: int | None) -> int:
        self.total = self.total if message is None else message
        return self.total


def lost_update_in_last_tick(ticks: int, tasks: int) -> Callable[[Simulation], None]:
    """Each tick starts some tasks. Those of the last tick add to a total, and race."""

    class Job(Actor[str]):
        tick = 0

        def on_started(self) -> None:
            self.context.every(1, "tick")

        async def on_receive(self, message: str) -> None:
            self.tick += 1
            await asyncio.gather(*(self.add() for _ in range(tasks)))

        async def add(self) -> None:
            total = ActorRef[int | None].at("/total")
            seen = await self.ask(total, None)
            if self.tick == ticks:
                await self.ask(total, seen + 1)

    def count_all(sim: Simulation) -> None:
        total = sim.spawn(Total, "total")
        sim.spawn(Job, "job")
        sim.advance(ticks + 0.5)
        assert sim.actor(total).total == tasks

    return count_all


def expect_the_second_write_last(sim: Simulation) -> None:
    """Each tick has two writers, and the test fails if the first of them comes last."""
    total = sim.spawn(Total, "total")

    class Job(Actor[str]):
        def on_started(self) -> None:
            self.context.every(1, "tick")

        async def on_receive(self, message: str) -> None:
            await asyncio.gather(self.write(1), self.write(2))

        async def write(self, value: int) -> None:
            await self.ask(total, value)

    sim.spawn(Job, "job")
    sim.advance(12.5)
    assert sim.actor(total).total == 2


def expect_the_middle_write_last(sim: Simulation) -> None:
    """Each tick starts a worker. All workers wake at the same time, and three of them write."""
    total = sim.spawn(Total, "total")

    class Worker(Actor[int]):
        async def on_receive(self, message: int) -> None:
            await asyncio.sleep(13 - message)
            if message in (3, 5, 8):
                await self.ask(total, message)

    workers = [sim.spawn(Worker, f"worker-{tick}") for tick in range(1, 13)]

    class Job(Actor[str]):
        tick = 0

        def on_started(self) -> None:
            self.context.every(1, "tick")

        async def on_receive(self, message: str) -> None:
            self.tick += 1
            if self.tick <= len(workers):
                await self.tell(workers[self.tick - 1], self.tick)

    sim.spawn(Job, "job")
    sim.advance(13.5)
    assert sim.actor(total).total == 5


RACES_AMONG_TICKS = {
    "ticks whose work overlaps": expect_the_middle_write_last,
    "many tasks of one tick": lost_update_in_last_tick(1, 10),
    "two tasks of each tick": lost_update_in_last_tick(12, 2),
    "a race that fails in one order": expect_the_second_write_last,
    "a tick and a program": removal("every", 12),
}


@pytest.mark.parametrize("scenario", RACES_AMONG_TICKS.values(), ids=RACES_AMONG_TICKS)
def test_moving_what_many_ticks_cause_together_hides_no_race(
    scenario: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The experiments with single events might explain these races before any workflow is moved.
    monkeypatch.setattr(racer_search, "find_overtaking", lambda *_: None)
    together = failure_of(scenario, max_delay=0)._details.race
    monkeypatch.setattr(racer_search, "_MIN_SERIES", math.inf)
    assert together
    assert together == failure_of(scenario, max_delay=0)._details.race


def test_sleeps_that_stand_for_latency_are_no_heartbeat() -> None:
    class Database(Actor[str]):
        async def on_receive(self, message: str) -> None:
            await asyncio.sleep(1)

    async def client(database: ActorRef[str]) -> None:
        for _ in range(4):
            await database.ask("query")
        for _ in range(12):
            await asyncio.sleep(0.01)

    async def scenario(sim: Simulation) -> None:
        await asyncio.create_task(client(await sim.system.spawn(Database, "database")))

    run = simulate(scenario)
    assert run.ok
    assert heartbeats_of(run.recorded) == ()


BYSTANDERS = {
    "late_report": "west|CountCopies",
    "renewed_session": "desktop|stay_connected",
    **{bug.name: "dashboard|beacon|beat_in|alive" for bug in BESIDE_HEARTBEATS},
}
IN_THE_GATE = {
    "late_report",
    "unfenced_lease",
    "abort_after_vote",
    "renewed_session",
    "lost_update_beside_heartbeats",
    "double_charge_beside_heartbeats",
}


@pytest.mark.parametrize(
    "bug",
    [
        pytest.param(
            bug, id=bug.name, marks=() if bug.name in IN_THE_GATE else pytest.mark.campaign
        )
        for bug in (*MODELS, *BESIDE_HEARTBEATS)
    ],
)
def test_the_report_of_a_model_can_be_read(bug: Bug) -> None:
    failure = failure_of(bug.scenario, **bug.conditions)
    text = failure.explain(200)
    assert failure._details.race
    clauses = failure._details.race.split("; and ")
    assert len(clauses) == len(set(clauses))
    if bug.name in BYSTANDERS:
        assert not re.search(
            BYSTANDERS[bug.name], " ".join((failure._details.race, *failure._details.passing))
        )
    assert replay(bug.scenario, failure._details.passing_token).ok
    assert text.count("<- cause") == len(failure._details.cause_steps) > 0
    assert re.search("routine ticks|unrelated events", text)
