"""Generated applications on three simulated replicas. checker.py says what must hold."""

import asyncio
from collections.abc import Sequence
from contextlib import AsyncExitStack
from typing import Final

import pytest
from effort import seeds
from lease_rows import store_of
from replicas.application import Ask, Replica, Tell, open_replica
from replicas.checker import Wrong, events_of, violations
from replicas.drawing import REPLICAS, Fault, FaultKind, draw_plan
from replicas.history import Began, Deleted, Event, Killed, Raised, TimerSet
from replicas.trial import run_trial

from effactor.interpreters import Simulation, simulate

STORES: Final = ("postgresql://db.example.com/shop", "shop.db")
FAULTS: Final[Sequence[Sequence[FaultKind]]] = (
    (),
    ("kill", "pause"),
    (),
    ("pause", "pause", "pause"),
    ("kill", "kill", "kill"),
)


class SimulatedCluster:
    def __init__(self, sim: Simulation, store: str, exits: AsyncExitStack) -> None:
        self._sim = sim
        self._store = store
        self._exits = exits
        self._history: list[Event] = []
        self._replicas: dict[int, Replica] = {}

    async def start(self, replica: int, name: str) -> None:
        opening = open_replica(name, self._store, self._history.append)
        self._replicas[replica] = await self._exits.enter_async_context(opening)

    def history(self) -> list[Event]:
        return list(self._history)

    async def send(self, replica: int, *requests: Ask | Tell) -> None:
        sender = self._replicas[replica]
        try:
            await asyncio.gather(*map(sender.send, requests))
            # No reply is this old, so we prune only the rows of deleted actors.
            await store_of(sender.system).prune(0)
        except Exception:
            if Killed(sender.name) not in self._history:
                raise

    async def inject(self, fault: Fault) -> None:
        victim = self._replicas[fault.replica]
        if fault.kind == "kill":
            self._sim.kill_replica(victim.system)
            self._history.append(Killed(victim.name))
            await self.start(fault.replica, f"{victim.name}-next")
        else:
            self._sim.pause_replica(victim.system)
            await asyncio.sleep(fault.seconds)
            self._sim.resume_replica(victim.system)

    async def is_outbox_empty(self) -> bool:
        # No command can look into a simulated store. So outlast the longest pause of a delivery.
        await asyncio.sleep(70)
        return True


def simulated_trial(seed: int, faults: Sequence[FaultKind]) -> list[Event]:
    plan = draw_plan(seed, faults, cycle_timeout=None)

    async def scenario(sim: Simulation) -> list[Event]:
        async with AsyncExitStack() as exits:
            cluster = SimulatedCluster(sim, STORES[seed % len(STORES)], exits)
            for replica in REPLICAS:
                await cluster.start(replica, f"r{replica}")
            return await run_trial(cluster, plan, seconds=3600)

    run = simulate(scenario, seed, max_steps=200_000)
    if run.error is not None:
        raise run.error
    assert run.value is not None
    return run.value


@pytest.mark.search
def test_healthy_replicas_take_turns_and_handle_each_message_and_timer_once() -> None:
    errors: set[str] = set()
    rings: set[int] = set()
    deletions = 0
    for seed in range(8):
        history = simulated_trial(seed, ())
        errors.update(raised.error for raised in events_of(Raised, history))
        handled = [run.message for run in events_of(Began, history)]
        rings.update(handled.count(timer.message) for timer in events_of(TimerSet, history))
        deletions += len(events_of(Deleted, history))
    assert deletions >= 20, "the plans lack deletions"
    assert errors == {"AskTimeout", "Deadlock", "RefusedError"}, "the plans have become too easy"
    assert rings >= {0, 1, 3}, "the plans lack cancelled, single or periodic timers"


@pytest.mark.search
@pytest.mark.parametrize("kind", ["kill", "pause"])
def test_failing_replicas_lose_nothing_and_apply_nothing_twice(kind: FaultKind) -> None:
    effects: set[Wrong] = set()
    for seed in range(6):
        history = simulated_trial(seed, (kind, kind))
        effects.update(
            each.wrong for each in violations(history, has_faults=False, has_cycles=True)
        )
    assert Wrong.DISCARDED in effects, "no fault has hit a running handler"


@pytest.mark.campaign
@pytest.mark.parametrize("seed", seeds(250))
def test_the_history_of_a_simulated_trial_is_right(seed: int) -> None:
    simulated_trial(seed, FAULTS[seed % len(FAULTS)])
