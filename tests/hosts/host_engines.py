"""The engines on which the suite of hosts runs. `EFFACTOR_TEST_HOSTS=process` selects some.

A test is an `async def` with the parameter `system`, under `@on_hosts`. The system has the
dispatcher `"far"`, of two hosts. On real processes, the tests of one file share the system, because
a host takes a second to start.
"""

import asyncio
import os
import signal
import tempfile
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final

import pytest

from effactor import ActorRef, ActorSystem
from effactor.hosts import ProcessHosts, RayHosts
from effactor.interpreters import Simulation, simulate
from effactor_interpreters.runtime.state.hosts import Hosts
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.simulation.stepping.outside import SimulatedHost

Body = Callable[[ActorSystem], Coroutine[Any, Any, None]]
Run = Callable[[Body], None]

REAL: Final[dict[str, Callable[[], Hosts]]] = {
    "process": lambda: ProcessHosts(2),
    "ray": lambda: RayHosts(2),
}
"""The engines with real processes, by name."""

MARKS: Final = {"process": [pytest.mark.process], "ray": [pytest.mark.campaign, pytest.mark.ray]}
SELECTED: Final = os.environ.get("EFFACTOR_TEST_HOSTS", "simulator,process,ray").split(",")


def _simulated(body: Body) -> None:
    async def scenario(sim: Simulation) -> None:
        sim.allow(BaseException)  # live, what actors raise on a tell fails no test either
        hosts = {"far": ProcessHosts(2)}
        async with ActorSystem("home", dispatchers=hosts, store="actors.db") as system:
            await body(system)

    for seed in range(3):
        run = simulate(scenario, seed=seed, jitter=0)
        if run.error is not None:
            raise run.error


async def _alone(system: ActorSystem, body: Body) -> None:
    """Run a test, and remove its actors."""
    try:
        async with asyncio.timeout(120):
            await body(system)
    finally:
        for ref in list(system.actors().values()):
            await ref.stop("now")
            await ref.join()
        system.dead_letters.clear()


@pytest.fixture(
    scope="module",
    params=[pytest.param(name, marks=MARKS.get(name, [])) for name in SELECTED],
)
def engine(request: pytest.FixtureRequest) -> Iterator[Run]:
    """A function that runs a test on one engine."""
    if request.param == "simulator":
        yield _simulated
        return
    with ExitStack() as stack:
        store = Path(stack.enter_context(tempfile.TemporaryDirectory())) / "actors.db"
        # With a factory, it does not become the current loop of other tests.
        runner = stack.enter_context(asyncio.Runner(loop_factory=asyncio.new_event_loop))
        system = ActorSystem("home", dispatchers={"far": REAL[request.param]()}, store=store)
        yield lambda body: runner.run(_alone(system, body))
        runner.run(system.shutdown())


def on_hosts(body: Body) -> Callable[[Run], None]:
    """Make a test that runs on each engine."""

    def test(engine: Run) -> None:
        engine(body)

    return test


def connection_of(system: ActorSystem, path: str) -> Any:
    """Return the connection to the host of an actor."""
    proxy: Any = system_of(system).cells[path].actor
    return proxy.connection


async def killer(
    system: ActorSystem, ref: ActorRef[Any], pid: Awaitable[Any]
) -> Callable[[], None]:
    """Return a function that kills the host of an actor, without telling its home."""
    process = await pid
    host = connection_of(system, ref.path).host
    if isinstance(host, SimulatedHost):  # it has no process of its own
        return host.kill
    return lambda: os.kill(process, signal.SIGKILL)
