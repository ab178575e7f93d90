"""A report with a fault says when the fault must come, and each of its claims holds in a replay.

The actors keep a diary, so the oracle does not depend on how the simulator counts its steps.
"""

import re
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

import pytest
from cronsim import CronSim

from effactor import Actor, ActorRef, free_tell
from effactor.errors import AskFailed
from effactor.faults import Faults
from effactor.interpreters import Simulation, SimulationFailure, explore, replay
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.exploration.explore import failure_with_racers
from effactor_interpreters.simulation.exploration.trials import Trials

pytestmark = pytest.mark.search

DIARY: list[str] = []
REFS: dict[str, ActorRef[Any]] = {}
EDGE = re.compile(
    r"if the restart comes (?P<side>before|after) (?P<event>.*?)"
    r"( for the (?P<number>\d+)\w\w time)?( \(but not at every \w+ moment\))?"
)


class Diarist(Actor[Any]):
    """Notes its starts and its messages in the words of a report. A message names its sender."""

    @property
    def name(self) -> str:
        return self.context.self_ref.name

    def __init__(self) -> None:
        # A restart makes the new instance at once, but `on_started` is an event of its own.
        DIARY.append(f"{type(self).__name__.lower()} starts")

    def send(self, receiver: str, word: str) -> None:
        message = f"{word} {self.name}"
        DIARY.append(f"{self.name} sends {message!r} to {receiver}")
        REFS[receiver].tell_nowait(message)

    def on_receive(self, message: str) -> None:
        word, _, sender = message.partition(" ")
        DIARY.append(f"{self.name} receives {message!r} from {sender or self.name}")
        self.on_word(word, sender)

    def on_word(self, word: str, sender: str) -> None:
        raise NotImplementedError


def spawn(sim: Simulation, factory: Callable[[], Diarist], name: str) -> ActorRef[Any]:
    REFS[name] = sim.spawn(factory, name)
    return REFS[name]


def failure_of(scenario: Any, seed: int = 0, **options: Any) -> SimulationFailure:
    failure = explore(scenario, 400, seed, **options).failure
    assert failure is not None
    return failure


def window_of(failure: SimulationFailure) -> list[str]:
    return [edge.text for edge in failure._details.window]


def assert_window_is_true(scenario: Any, failure: SimulationFailure, actor: str) -> None:
    """Replay each edge, and compare the diaries with what the report says."""
    assert replay(scenario, failure.token).error is not None
    failing = list(DIARY)
    for edge in failure._details.window:
        assert edge.text in failure.explain(1000)
        claim = EDGE.fullmatch(edge.text)
        assert claim is not None
        run = replay(scenario, edge.token)
        assert run.error is None
        assert len(run.faults) == len(failure._details.faults)
        wanted = int(claim["number"] or 1)
        in_passing = _before_last_start(DIARY, actor).count(claim["event"])
        in_failing = _before_last_start(failing, actor).count(claim["event"])
        if claim["side"] == "before":
            assert in_passing < wanted <= in_failing
        else:
            assert in_failing < wanted <= in_passing


def _before_last_start(diary: list[str], actor: str) -> list[str]:
    return diary[: max(n for n, line in enumerate(diary) if line == f"{actor} starts")]


# ---------------------------------------------------------------- a fault without a race


class Voter(Diarist):
    vote = ""

    def on_word(self, word: str, sender: str) -> None:
        self.vote = self.vote or sender
        self.send(sender, "granted" if self.vote == sender else "denied")


class Candidate(Diarist):
    is_elected = False

    def __init__(self, begins: float, attempts: int) -> None:
        self.begins = begins
        self.attempts = attempts

    def on_started(self) -> None:
        for attempt in range(self.attempts):
            self.context.schedule_once(self.begins + attempt, "run")

    def on_word(self, word: str, sender: str) -> None:
        if word == "run":
            self.send("voter", "elect")
        self.is_elected |= word == "granted"


def election(attempts: int = 1) -> Callable[[Simulation], None]:
    def one_vote(sim: Simulation) -> None:
        DIARY.clear()
        spawn(sim, Voter, "voter")
        ann = spawn(sim, lambda: Candidate(1, attempts), "ann")
        bob = spawn(sim, lambda: Candidate(10, attempts), "bob")
        sim.advance(20)
        assert not (sim.actor(ann).is_elected and sim.actor(bob).is_elected)

    return one_vote


RESTARTS = Faults(restart=["/voter"])


def test_the_report_says_between_which_events_the_fault_must_come() -> None:
    report = failure_of(election(), faults=RESTARTS).explain(1000)
    assert (
        "  passes:  without the restart of voter\n"
        "           if the restart comes before voter receives 'elect ann' from ann\n"
        "           if the restart comes after bob sends 'elect bob' to voter\n"
    ) in report
    assert "cause:" not in report
    assert "suspect:" not in report


@pytest.mark.parametrize("attempts", [1, 3])
@pytest.mark.parametrize("strategy", ["portfolio", "random"])
@pytest.mark.parametrize("seed", range(2))
def test_each_edge_of_the_window_holds_in_a_replay(attempts: int, strategy: str, seed: int) -> None:
    scenario = election(attempts)
    failure = failure_of(scenario, seed, faults=RESTARTS, strategy=strategy)
    assert len(failure._details.window) == 2
    assert_window_is_true(scenario, failure, "voter")


def test_an_event_that_recurs_is_told_by_its_number() -> None:
    failure = failure_of(election(3), faults=RESTARTS)
    assert window_of(failure) == [
        "if the restart comes before ann sends 'elect ann' to voter for the 3rd time",
        "if the restart comes after bob sends 'elect bob' to voter for the 3rd time",
    ]


def test_the_page_has_the_window() -> None:
    failure = failure_of(election(), faults=RESTARTS)
    page = failure.html()
    assert "<li>without the restart of voter</li>" in page
    assert "<li>if the restart comes before voter receives " in page


def test_the_report_of_a_saved_token_has_the_window() -> None:
    scenario = election()
    found = failure_of(scenario, faults=RESTARTS)
    trials = Trials(scenario, 0, 10_000, Conditions(faults=RESTARTS))
    failure = failure_with_racers(replay(scenario, found.token), trials)
    assert window_of(failure) == window_of(found)


class Lamp(Actor[str]):
    is_on = False

    def on_receive(self, message: str) -> bool:
        self.is_on = {"on": True, "off": False}.get(message, self.is_on)
        return self.is_on


def test_an_edge_admits_that_the_test_fails_again_beyond_it() -> None:
    async def twice(sim: Simulation) -> None:
        lamp = await sim.system.spawn(Lamp, "lamp")
        for _ in range(2):
            try:
                await lamp.ask("on")
                assert await lamp.ask("look")
                await lamp.ask("off")
            except AskFailed:
                continue

    first, second = window_of(failure_of(twice, faults=Faults(restart=True)))
    has_earlier = first.endswith(" (but not at every earlier moment)")
    has_later = second.endswith(" (but not at every later moment)")
    assert has_earlier != has_later


def test_of_two_faults_the_last_is_moved() -> None:
    async def three_lives(sim: Simulation) -> None:
        lamp = await sim.system.spawn(Lamp, "lamp")
        seen: list[object] = []
        for _ in range(2):
            try:
                await lamp.ask("on")
                seen.append(await lamp.ask("look"))
            except AskFailed:
                return
        assert any(seen)

    failure = failure_of(three_lives, faults=Faults(2, restart=True))
    assert window_of(failure)[0].startswith("if the last restart comes before lamp receives 'on'")
    for edge in failure._details.window:
        run = replay(three_lives, edge.token)
        assert run.error is None
        assert run.injected == {"restart": 2}


# ---------------------------------------------------------------- a fault and a race


class Worker(Diarist):
    """Its first life says "ready" through a relay, and later lives say "starting" directly."""

    def on_started(self) -> None:
        self.is_first = DIARY.count("worker starts") == 1
        self.context.schedule_once(0.1, "tick")

    def on_word(self, word: str, sender: str) -> None:
        self.send(*(("relay", "ready") if self.is_first else ("registry", "starting")))


class Relay(Diarist):
    def on_word(self, word: str, sender: str) -> None:
        self.send("registry", word)


class Registry(Diarist):
    state = ""

    def on_word(self, word: str, sender: str) -> None:
        self.state = word


def no_stale_readiness(sim: Simulation) -> None:
    DIARY.clear()
    registry = spawn(sim, Registry, "registry")
    spawn(sim, Relay, "relay")
    spawn(sim, Worker, "worker")
    sim.advance(3)
    assert DIARY.count("worker starts") == 1 or sim.actor(registry).state != "ready"


@pytest.mark.parametrize("seed", range(3))
def test_a_race_that_needs_a_fault_has_its_cause(seed: int) -> None:
    faults = Faults(restart=["/worker"])
    failure = failure_of(no_stale_readiness, seed, faults=faults, delivery="network")
    assert re.fullmatch(
        r"'starting worker' from .* came before 'ready relay' from .*", failure._details.race
    )
    assert_window_is_true(no_stale_readiness, failure, "worker")
    run = replay(no_stale_readiness, failure._details.passing_token)
    assert run.error is None
    assert run.injected == {"restart": 1}
    assert [line for line in DIARY if line.startswith("registry receives")] == [
        "registry receives 'ready relay' from relay",
        "registry receives 'starting worker' from worker",
    ]
    assert "registry" in failure.diagram()
    assert "relay" in failure.diagram()


class Pair(Diarist):
    def on_word(self, word: str, sender: str) -> None:
        pass


class Sender(Diarist):
    def on_started(self) -> None:
        self.context.schedule_once(1, "go")

    def on_word(self, word: str, sender: str) -> None:
        self.send("pair", self.name)


def test_an_order_that_only_moves_the_fault_out_of_its_window_is_no_cause() -> None:
    def between(sim: Simulation) -> None:
        DIARY.clear()
        spawn(sim, Pair, "pair")
        spawn(sim, Sender, "a")
        spawn(sim, Sender, "b")
        sim.advance(3)
        seen = [line.split()[-1] for line in DIARY if line.startswith("pair ")]
        assert seen != ["starts", "b", "starts", "a"]

    failure = failure_of(between, faults=Faults(restart=["/pair"]), delivery="network")
    assert "deviation" in failure.explain()
    assert "cause:" not in failure.explain()
    assert "suspect:" not in failure.explain()
    assert_window_is_true(between, failure, "pair")


# ---------------------------------------------------------------- the last step and the last line


class Clock(Actor[str]):
    ticks = 0

    def __init__(self, total: list[int]) -> None:
        self.total = total

    def on_started(self) -> None:
        self.context.every(1, "tick")

    def on_receive(self, message: str) -> None:
        self.ticks += 1
        self.total.append(self.ticks)


def test_the_step_that_breaks_an_invariant_is_never_folded() -> None:
    def counts(sim: Simulation) -> None:
        total: list[int] = []
        sim.spawn(lambda: Clock(total), "clock")
        sim.always(lambda: len(total) < 30 or total[-1] == len(total))
        sim.advance(31)

    failure = failure_of(counts, faults=Faults(restart=True), max_delay=0)
    assert re.search(r"\* tell 'tick' +<- breaks the invariant\n +x ", failure.explain(100))
    assert failure.diagram().endswith("breaks the invariant")


def test_with_a_fault_the_line_of_the_library_is_named_too() -> None:
    def scenario(sim: Simulation) -> None:
        lamp = sim.spawn(Lamp, "lamp")
        sim.run(free_tell(lamp, "on"))
        sim.settle()
        CronSim("* * * * *" if sim.actor(lamp).is_on else "*", datetime.now(UTC))

    failure = failure_of(scenario, faults=Faults(restart=True))
    lines = r"raised:  test_fault_reports.py:\d+: CronSim.*\n {11}cronsim/cronsim.py:\d+: raise "
    assert re.search(lines, failure.explain(1000))
    assert "<li>cronsim/cronsim.py:" in failure.html()


def test_without_faults_and_nodes_only_the_line_of_the_user_is_named() -> None:
    def scenario(sim: Simulation) -> None:
        CronSim("*", datetime.now(UTC))

    assert "cronsim/cronsim.py" not in failure_of(scenario).explain()
