"""Which schedules each strategy tries, and what its verdict may claim."""

from dataclasses import dataclass
from typing import Any

import pytest
from common import Get
from effort import scaled

from effactor import (
    Actor,
    ActorRef,
    Do,
    Message,
    free_ask,
    free_sleep,
    free_tell,
    handler,
    program,
    race,
)
from effactor.interpreters import Simulation, explore, replay
from effactor.programs import every

SAMPLING = ("random", "pos", "portfolio")
ALL = (*SAMPLING, "deviations", "deviations(3)", "exhaustive")


@dataclass(frozen=True)
class Put(Message[None]):
    """Write."""

    value: int


class Cell(Actor[Get | Put]):
    """One value."""

    def __init__(self) -> None:
        super().__init__()
        self.value: int = 0

    @handler
    def get(self, message: Get) -> int:
        return self.value

    @handler
    def put(self, message: Put) -> None:
        self.value = message.value


@program
def increment(ref: ActorRef[Get | Put]) -> Do[None, Any]:
    value = yield from free_ask(ref, Get())
    yield from free_ask(ref, Put(value + 1))


def lost_update(sim: Simulation) -> None:
    cell = sim.spawn(Cell, "cell")
    sim.run_all([increment(cell), increment(cell)])
    assert sim.actor(cell).value == 2


def right(sim: Simulation) -> None:
    cells = [sim.spawn(Cell, f"cell{n}") for n in range(2)]
    sim.run_all([increment(cell) for cell in cells])
    assert [sim.actor(cell).value for cell in cells] == [1, 1]


@pytest.mark.search
@pytest.mark.parametrize("strategy", ALL)
def test_each_finds_a_race_that_its_token_replays(strategy: str) -> None:
    verdict = explore(lost_update, 300, strategy=strategy)
    assert verdict.failure is not None
    assert len(verdict.failure.deviations) == 1
    assert isinstance(replay(lost_update, verdict.failure.token).error, AssertionError)


@pytest.mark.search
@pytest.mark.parametrize("strategy", ALL)
def test_each_passes_what_is_right_and_tries_the_same_again(strategy: str) -> None:
    verdict = explore(right, scaled(60), seed=7, strategy=strategy)
    assert verdict.ok
    assert str(explore(right, scaled(60), seed=7, strategy=strategy)) == str(verdict)


def tolerant(sim: Simulation) -> None:
    cell = sim.spawn(Cell, "cell")
    sim.run_all([increment(cell), increment(cell)])


@pytest.mark.search
@pytest.mark.parametrize("strategy", ["exhaustive", "deviations"])
def test_what_enumerates_says_when_it_has_seen_all(strategy: str) -> None:
    verdict = explore(tolerant, 1000, strategy=strategy)
    assert verdict.exhausted
    assert not explore(tolerant, verdict.runs - 1, strategy=strategy).exhausted


@pytest.mark.search
def test_deviations_stop_at_their_bound() -> None:
    verdict = explore(right, 10_000, strategy="deviations(2)")
    assert (verdict.bound, verdict.exhausted) == (2, False)
    assert verdict.runs < explore(right, 10_000, strategy="deviations").runs


@pytest.mark.search
@pytest.mark.parametrize("strategy", [*SAMPLING, "deviations"])
def test_a_timer_that_never_ends_starves_nobody(strategy: str) -> None:
    def heartbeat(sim: Simulation) -> None:
        cell = sim.spawn(Cell, "cell")
        beats = every(1.0, free_tell(cell, Put(1)))
        sim.run(race(beats, increment(cell)))

    fair_soon = strategy == "pos"
    assert explore(heartbeat, 100, strategy=strategy, max_steps=400 if fair_soon else 5_000).ok


@pytest.mark.parametrize(
    "strategy", ["magic", "deviations(0)", "deviations(x)", "random(2)", 3, None]
)
def test_a_strategy_that_does_not_exist_is_refused(strategy: Any) -> None:
    with pytest.raises(ValueError, match="strategy must be one of portfolio, random, pos, dev"):
        explore(right, strategy=strategy)


# ------------------------------------------------------------ properties and looks at actors


def pair(sim: Simulation) -> tuple[ActorRef[Get | Put], ActorRef[Get | Put]]:
    return sim.spawn(Cell, "a"), sim.spawn(Cell, "b")


@pytest.mark.search
def test_a_property_over_two_actors_is_found_broken() -> None:
    def scenario(sim: Simulation) -> None:
        a, b = pair(sim)
        sim.always(lambda: (sim.actor(a).value, sim.actor(b).value) != (0, 1), name="a first")
        sim.run_all([free_ask(a, Put(1)), free_ask(b, Put(1))])

    verdict = explore(scenario, 100, strategy="deviations")
    assert verdict.failure is not None
    assert "a first" in str(verdict.failure.error)


@pytest.mark.thorough
def test_a_look_at_an_actor_before_all_is_quiet_depends_on_it() -> None:
    seen: set[int] = set()

    def scenario(sim: Simulation) -> None:
        a, _ = pair(sim)
        sim.run(free_tell(a, Put(1)).then(free_sleep(0)))
        seen.add(sim.actor(a).value)

    assert explore(scenario, 100, strategy="deviations").exhausted
    assert seen == {0, 1}
