"""Bugs of `actorbugs`, beside three heartbeats that have nothing to do with them."""

import asyncio
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final, Never, cast

from benchmarks.bugs import actorbugs
from benchmarks.bugs.actorbugs import Bug, Scenario
from effactor import Actor, ActorRef, Do, free_sleep, free_tell, program
from effactor.errors import AskFailed
from effactor.interpreters import Simulation

_NAMES: Final = (
    "lost_update",
    "bluetooth_driver",
    "work_stealing",
    "stale_set",
    "espresso_machine",
    "late_reply",
    "double_charge",
    "late_vote",
    "broken_promise",
    "new_old_inversion",
)

_BEATS: Final = 10
"""The loops outlast each race, but they end, because `sim.settle` waits for programs."""


class Dashboard(Actor[str]):
    def on_receive(self, message: str) -> None:
        pass


class TimerBeacon(Actor[str]):
    def __init__(self, dashboard: ActorRef[str]) -> None:
        self.dashboard = dashboard

    def on_started(self) -> None:
        self.context.every(1, "tick")

    def on_receive(self, message: str) -> None:
        self.dashboard.tell_nowait("the timer is alive")


@program
def beat_in_program(dashboard: ActorRef[str]) -> Do[None, AskFailed]:
    for _ in range(_BEATS):
        yield from free_sleep(0.7)
        yield from free_tell(dashboard, "the program is alive")


async def beat_in_task(dashboard: ActorRef[str]) -> None:
    for _ in range(_BEATS):
        await asyncio.sleep(0.5)
        await dashboard.tell("the task is alive")


class LoopBeacons(Actor[Never]):
    """Runs both loops in the background, because the scenarios know nothing of them."""

    def __init__(self, dashboard: ActorRef[str]) -> None:
        self.dashboard = dashboard

    def on_started(self) -> None:
        self.loops = [
            asyncio.create_task(self.context.system.run_free(beat_in_program(self.dashboard))),
            asyncio.create_task(beat_in_task(self.dashboard)),
        ]

    def on_stopped(self) -> None:
        for loop in self.loops:
            loop.cancel()


def _beside_heartbeats(scenario: Scenario, name: str) -> Scenario:
    def with_heartbeats(sim: Simulation) -> None:
        dashboard = sim.spawn(Dashboard, "dashboard")
        sim.spawn(partial(TimerBeacon, dashboard), "timer-beacon")
        sim.spawn(partial(LoopBeacons, dashboard), "loop-beacons")
        sim.advance(3.2)
        # None of the chosen scenarios is an `async def`.
        cast("Callable[[Simulation], None]", scenario)(sim)

    with_heartbeats.__name__ = name
    with_heartbeats.__qualname__ = name
    return with_heartbeats


def _with_heartbeats(bug: Bug) -> Bug:
    name = f"{bug.name}_beside_heartbeats"
    scenario = _beside_heartbeats(bug.scenario, name)
    fixed = _beside_heartbeats(bug.fixed, f"{name}_fixed")
    return replace(bug, name=name, scenario=scenario, fixed=fixed)


BUGS: Final = tuple(_with_heartbeats(bug) for bug in actorbugs.BUGS if bug.name in _NAMES)
