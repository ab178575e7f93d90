"""Inside `sim.no_faults()`, the search injects nothing."""

from contextlib import nullcontext, suppress
from typing import Any

import pytest

from effactor import Actor, faults, free_ask
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, replay, simulate
from effactor.programs import buggify

pytestmark = pytest.mark.search


class Counter(Actor[str]):
    count = 0

    def on_receive(self, message: str) -> int:
        self.count += 1 + buggify("count twice")
        return self.count


def counting(*, is_protected: bool) -> Any:
    def test(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")
        with sim.no_faults() if is_protected else nullcontext():
            with sim.no_faults() if is_protected else nullcontext():
                sim.run(free_ask(counter, "add"))
            assert sim.run(free_ask(counter, "add", timeout=5)) == 2
        sim.run(free_ask(counter, "add").attempt())

    return test


@pytest.mark.parametrize("kind", ["drop", "duplicate", "restart", "pause", "partition", "buggify"])
def test_faults_happen_only_after_the_outermost_block(kind: str) -> None:
    allowed: dict[str, Any] = {kind: True}
    verdict = explore(counting(is_protected=True), 20, faults=Faults(2, **allowed))
    assert verdict.ok, verdict
    assert verdict.injected[kind]


def test_an_exception_ends_the_block() -> None:
    def test(sim: Simulation) -> None:
        with suppress(KeyError), sim.no_faults():
            raise KeyError
        assert not buggify("site")

    failure = explore(test, faults=Faults(buggify=True)).failure
    assert failure is not None
    assert isinstance(failure.error, AssertionError)


def test_the_block_needs_no_faults() -> None:
    assert simulate(counting(is_protected=True)).ok


@pytest.mark.parametrize("kind", ["drop", "buggify"])
def test_an_older_token_puts_no_fault_into_the_block(kind: str) -> None:
    allowed: dict[str, Any] = {kind: True}
    failure = explore(counting(is_protected=False), faults=Faults(**allowed)).failure
    assert failure is not None
    assert replay(counting(is_protected=True), failure.token, mode="guided").ok


def test_a_planned_fault_happens_in_the_block_and_in_its_replay() -> None:
    test = counting(is_protected=True)
    run = simulate(test, faults=Faults(plan=faults.drop("/counter", before_event=2)))
    assert not run.ok
    assert replay(test, run.token).digest == run.digest


@pytest.mark.parametrize("names", ["a", "ab"])
def test_actors_that_rest_since_the_block_can_restart_after_it(names: str) -> None:
    def test(sim: Simulation) -> None:
        resting = [sim.spawn(Counter, name) for name in names]
        busy = sim.spawn(Counter, "busy")
        with sim.no_faults():
            for counter in (*resting, busy):
                sim.run(free_ask(counter, "add"))
        sim.run(free_ask(busy, "add").attempt())
        assert any(sim.actor(counter).count for counter in resting)

    failure = explore(test, faults=Faults(len(names), restart=True)).failure
    assert failure is not None
    assert isinstance(replay(test, failure.token).error, AssertionError)
