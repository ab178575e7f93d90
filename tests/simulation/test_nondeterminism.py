"""A schedule that does not determine its run is found, and its likely cause is named."""

import os
import random
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from simulation.auditing import auditing

from effactor import Actor, Do, free_ask, free_tell, handler, program
from effactor.errors import EscapedEffect, NonDeterminism, Violation
from effactor.interpreters import Simulation, explore
from effactor_interpreters.simulation.exploration import audit
from effactor_interpreters.simulation.exploration.audit import ADDRESS, CHANCE, CLOCK, ORDER
from effactor_interpreters.simulation.servers.connections import LEFTOVER_STATE


class Echo(Actor[Any]):
    @handler
    def echo(self, message: Any) -> Any:
        return message


class Thing:
    """Has the hash of its address."""


calls: list[int] = []
cache: dict[str, str] = {}
generator = random.Random()
real_time = (time.time,)  # no global of its own: nothing makes it virtual
kept: list[Any] = []


def counts_runs() -> Any:
    calls.append(1)
    return len(calls)


def fills_a_cache() -> Any:
    if "tea" in cache:
        return cache["tea"]
    cache["tea"] = "cached"
    return "fresh"


def iterates_over_a_set() -> Any:
    things = [Thing() for _ in range(64)]
    kept.append(things)  # so that the next run has other addresses
    numbers = {thing: number for number, thing in enumerate(things)}
    return tuple(numbers[thing] for thing in set(things))


def tells_an_address() -> int:
    kept.append(Thing())
    return id(kept[-1])


def tells_reprs() -> list[str]:
    kept.append([Thing() for _ in range(3)])
    return [repr(thing) for thing in set(kept[-1])]


CAUSES: dict[str, tuple[Callable[[], Any], str]] = {
    "a counter": (counts_runs, LEFTOVER_STATE),
    "a cache": (fills_a_cache, LEFTOVER_STATE),
    "a set": (iterates_over_a_set, ORDER),
    "a generator": (generator.random, CHANCE),
    "bytes of a generator": (lambda: generator.randbytes(9), CHANCE),
    "a clock": (real_time[0], CLOCK),
    "a clock of whole nanoseconds": (lambda: int(real_time[0]() * 1e9), CLOCK),
    "an address": (tells_an_address, ADDRESS),
    "reprs in a list": (tells_reprs, ADDRESS),
}


@pytest.mark.parametrize("name", CAUSES)
def test_the_first_step_that_differs_and_its_likely_cause_are_named(name: str) -> None:
    function, likely = CAUSES[name]

    def scenario(sim: Simulation) -> None:
        sim.allow(EscapedEffect)
        echo = sim.spawn(Echo, "echo")
        sim.run(free_ask(echo, "before"))
        sim.run(free_ask(echo, function()))

    verdict = explore(scenario, schedules=20)
    assert not verdict.ok
    assert verdict.runs == 1, "the first run is always audited"
    assert verdict.failure is not None
    error = verdict.failure.error
    assert isinstance(error, NonDeterminism)
    assert error.likely == likely
    # Echo's reply to "before" is step 3.
    assert error.where == "step 5"
    assert error.expected.startswith("/ask#2: ask /echo ")
    assert error.expected != error.found
    assert likely in verdict.failure.explain()


def test_another_order_of_the_same_messages_is_an_order() -> None:
    def scenario(sim: Simulation) -> None:
        echo = sim.spawn(Echo, "echo")
        things = {Thing(): number for number in range(20)}
        kept.append(things)

        @program
        def tells() -> Do[None]:
            for thing in set(things):
                yield from free_tell(echo, things[thing])

        sim.run(tells())
        sim.settle()

    failure = explore(scenario, schedules=5).failure
    assert failure is not None
    assert isinstance(failure.error, NonDeterminism)
    assert failure.error.likely == ORDER


def test_another_order_of_programs_that_are_numbered_by_it_is_an_order() -> None:
    def scenario(sim: Simulation) -> None:
        echoes = {Thing(): sim.spawn(Echo, f"echo{number}") for number in range(20)}
        kept.append(echoes)
        for thing in set(echoes):
            sim.run(free_ask(echoes[thing], 1))

    failure = explore(scenario, schedules=5).failure
    assert failure is not None
    assert isinstance(failure.error, NonDeterminism)
    assert failure.error.likely == ORDER


def test_the_answer_of_the_scenario_is_compared_too() -> None:
    failure = explore(lambda _sim: counts_runs(), schedules=5).failure
    assert failure is not None
    assert isinstance(failure.error, NonDeterminism)
    assert failure.error.where == "the end of the run"
    assert failure.error.likely == LEFTOVER_STATE


@pytest.mark.search
def test_a_share_of_the_runs_is_audited() -> None:
    def runs(schedules: int, **options: Any) -> int:
        count: list[None] = []

        def scenario(sim: Simulation) -> None:
            count.append(None)
            echo = sim.spawn(Echo, "echo")
            sim.run_all([free_ask(echo, n) for n in range(5)])

        assert explore(scenario, schedules, **options).ok
        return len(count)

    assert runs(1) == 2
    assert runs(99) == 100
    assert runs(100) == 102
    assert runs(300) == 304
    assert runs(30, strategy="deviations") == 31


@pytest.mark.search
def test_a_schedule_that_passed_before_and_fails_now_is_no_finding_of_its_own() -> None:
    attempts: list[None] = []

    def scenario(sim: Simulation) -> None:
        attempts.append(None)
        sim.run_all([free_ask(sim.spawn(Echo, f"echo{n}"), n) for n in range(2)])
        assert len(attempts) < 4, "full"

    for strategy in ("exhaustive", "random"):
        attempts.clear()
        with auditing(0):
            failure = explore(scenario, strategy=strategy).failure
        assert failure is not None
        assert isinstance(failure.error, NonDeterminism)
        assert "first run: it passed; second run: it raised AssertionError: full" in str(
            failure.error
        )
        assert "state that remained from the first run" in str(failure.error)
        assert "it fails in the default order" not in failure.explain()
        assert 'assert len(attempts) < 4, "full"' in failure.explain()


def test_a_finding_that_does_not_come_again_says_so() -> None:
    attempts: list[None] = []

    def scenario(sim: Simulation) -> None:
        attempts.append(None)
        sim.always(lambda: len(attempts) % 3 != 2, name="lucky")
        sim.run(free_ask(sim.spawn(Echo, "echo"), 1))

    attempts.append(None)
    with auditing(0):
        failure = explore(scenario, schedules=10).failure
    assert failure is not None
    assert isinstance(failure.error, Violation)
    assert not hasattr(failure.error, "__notes__")
    attempts.clear()
    attempts.append(None)
    failure = explore(scenario, schedules=10).failure
    assert failure is not None
    assert isinstance(failure.error, Violation)
    assert "Some runs of this schedule do not fail like this" in failure.error.__notes__[0]
    assert "Some runs of this schedule do not fail like this" in failure.explain()


@pytest.mark.search
def test_runs_that_are_the_same_pass_with_clocks_chance_and_every_strategy() -> None:
    def scenario(sim: Simulation) -> Any:
        echo = sim.spawn(Echo, "echo")
        drawn = random.Random().random(), random.random(), time.time(), os.urandom(3)
        return sim.run_all([free_ask(echo, (n, drawn)) for n in range(3)])

    for strategy in ("portfolio", "random", "pos", "exhaustive", "deviations"):
        with auditing(1):
            assert explore(scenario, 40, strategy=strategy).ok, strategy


def test_a_broken_comparison_would_be_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each of these tests fails if texts are not compared."""

    def blind(_value: object) -> str:
        return ""

    monkeypatch.setattr(audit, "canonical", blind)
    monkeypatch.setattr(audit, "repeatable_end", blind)
    assert explore(lambda _sim: counts_runs(), schedules=3).ok


# What depends on the hash seed alone is equal in all runs of one process, where an audit looks.
_ELSEWHERE = """
import sys
sys.path[:0] = {path!r}
from simulation.test_nondeterminism import depends_on_the_hash_seed
from effactor.interpreters import explore
from effactor.interpreters import simulate
verdict = explore(depends_on_the_hash_seed, 60, strategy="random")
print(verdict.ok, simulate(depends_on_the_hash_seed).digest)
"""


def depends_on_the_hash_seed(sim: Simulation) -> Any:
    echo = sim.spawn(Echo, "echo")
    words = {"tea", "milk", "salt", "rice", "oats", "corn", "beans", "bread"}
    return sim.run_all([free_ask(echo, word) for word in words])


@pytest.mark.process
def test_what_depends_on_the_hash_seed_is_seen_between_processes_only() -> None:
    outputs: set[str] = set()
    for hash_seed in ("0", "1"):
        done = subprocess.run(
            [sys.executable, "-c", _ELSEWHERE.format(path=sys.path)],
            env={**os.environ, "PYTHONHASHSEED": hash_seed},
            cwd=Path(__file__).parents[2],
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stderr
        outputs.add(done.stdout)
    assert len(outputs) == 2
    assert all(text.startswith("True ") for text in outputs)
