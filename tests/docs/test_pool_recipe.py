"""The pool of the page "Wait for an actor" loses no device, whenever a job gives up."""

import sys
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest
from effort import SEED, scaled
from fragments import file_of

from effactor import ActorSystem, SendOptions, Succeeded, free_ask, free_call, gather
from effactor.interpreters import Simulation, explore, simulate
from effactor.testing import crash_sweep

pytestmark = pytest.mark.search

TIMEOUT_OF_JOB = 600


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    code = file_of("workflows/wait-for-an-actor.md", "lab.py")
    (tmp_path / "lab.py").write_text(code, encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    yield import_module("lab")
    del sys.modules["lab"]


def test_a_grant_that_crosses_a_timeout_returns_to_the_pool(lab: Any) -> None:
    phone = lab.Device("phone")
    outcomes: set[bool] = set()

    def scenario(sim: Simulation) -> None:
        add = free_ask(lab.pool, lab.Pool.add(phone)).delayed(TIMEOUT_OF_JOB)
        outcome, _ = sim.run(gather([lab.job().exit(), add]))
        outcomes.add(isinstance(outcome, Succeeded))
        assert sim.actor(lab.pool).save_state() == ([phone], [], {})

    verdict = explore(scenario, scaled(40), seed=SEED)
    assert verdict.ok, str(verdict)
    assert outcomes == {True, False}


def test_no_crash_or_cancellation_leaves_a_job_in_the_pool(lab: Any) -> None:
    async def add_phone(system: ActorSystem) -> None:
        message = lab.Pool.add(lab.Device("phone"))
        await system.ask(lab.pool, message, options=SendOptions(id="phone"))

    async def next_job_gets_the_phone(system: ActorSystem) -> None:
        await add_phone(system)
        assert await system.run_free(lab.job()) == "tested on phone"

    verdict = crash_sweep(
        lab.job(), next_job_gets_the_phone, actors=[lab.Pool], on_start=add_phone, seed=SEED
    )
    assert verdict.ok, str(verdict)


def test_a_job_leaves_although_the_first_commit_of_that_fails(
    lab: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    phone = lab.Device("phone")
    save_state = lab.Pool.save_state
    outages = [ConnectionError()]

    def fail_once(pool: Any) -> object:
        if outages and pool.idle:
            raise outages.pop()
        return save_state(pool)

    def scenario(sim: Simulation) -> None:
        sim.allow(ConnectionError)
        sim.run(free_ask(lab.pool, lab.Pool.add(phone)))
        breaking = free_call(monkeypatch.setattr, lab.Pool, "save_state", fail_once).delayed(1)
        sim.run_all([lab.job(), breaking])
        assert save_state(sim.actor(lab.pool)) == ([phone], [], {})

    run = simulate(scenario)
    assert run.ok, run.error
    assert not outages
