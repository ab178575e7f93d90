"""Correct nodes pass under all kinds of faults: on asyncio, on threads, with SQLite, over TLS."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from itertools import count
from pathlib import Path
from typing import Final

import pytest
from effort import SEED
from simulation.correct_nodes import ENTRIES, SERVICES, Disk, Entry, Service

from effactor import Actor
from effactor.faults import Faults
from effactor.interpreters import Simulation, Verdict, explore

# A node that crashes does not close its database.
pytestmark = pytest.mark.filterwarnings("ignore:unclosed database:ResourceWarning")

type Latency = tuple[float, float] | None

LATENCIES = pytest.mark.parametrize("latency", [None, (0.001, 0.3)], ids=["instant", "latency"])
WRITERS: Final = ("ann", "bob")
ALL_FAULTS: Final = Faults(
    3,
    crash=True,
    restart=True,
    pause=True,
    slow=True,
    drop=True,
    duplicate=True,
    delay=True,
    reorder=True,
    partition=True,
    clock=True,
    reset=True,
    refuse=True,
    heal=["/server", "/ann", "/bob"],
    lasting=5,  # longer than the writers' timeout
)


class Node(Actor):
    def __init__(self, main: Callable[[], Awaitable[None]]) -> None:
        self._main = main

    def on_started(self) -> None:
        self.task = asyncio.ensure_future(self._main())


def explore_service(service: Service, folder: Path, schedules: int, latency: Latency) -> Verdict:
    runs = count()

    def each_entry_is_stored_once(sim: Simulation) -> None:
        disk = Disk(folder / f"{next(runs)}.db")
        confirmed: list[Entry] = []
        sim.always(lambda: len({*disk.journal}) == len(disk.journal), name="none is stored twice")
        sim.always(lambda: {*confirmed} <= {*disk.journal}, name="a confirmed entry is stored")
        sim.goal(lambda: len(confirmed) == ENTRIES * len(WRITERS), name="all are confirmed")
        sim.spawn(partial(Node, partial(service.serve, disk)), "server")
        for name in WRITERS:
            sim.spawn(partial(Node, partial(service.write, name, confirmed)), name)
        sim.advance(4)

    return explore(each_entry_is_stored_once, schedules, SEED, faults=ALL_FAULTS, latency=latency)


@pytest.mark.search
@pytest.mark.parametrize("name", SERVICES)
@LATENCIES
def test_correct_nodes_pass_a_few_orders(name: str, latency: Latency, tmp_path: Path) -> None:
    verdict = explore_service(SERVICES[name], tmp_path, 6, latency)
    assert verdict.ok, str(verdict)
    assert any(verdict.injected.values())


@pytest.mark.campaign
@pytest.mark.parametrize("name", SERVICES)
@LATENCIES
def test_correct_nodes_pass_300_orders_with_all_kinds_of_faults(
    name: str, latency: Latency, tmp_path: Path
) -> None:
    verdict = explore_service(SERVICES[name], tmp_path, 300, latency)
    assert verdict.ok, str(verdict)
    of_packets = {"drop", "duplicate", "delay"} if name == "UDP" else {"reset", "refuse"}
    happened = {kind for kind, times in verdict.injected.items() if times}
    assert happened >= {"crash", "restart", "pause", "partition", "clock", *of_packets}
    assert not verdict.allowed  # a fault would excuse an error that these nodes should have caught
