"""No order keeps the customer's money. `order_shop` has the oracle."""

from __future__ import annotations

import asyncio
import json
import logging
import sys
from asyncio.subprocess import PIPE, Process
from contextlib import asynccontextmanager
from itertools import count
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from uuid import uuid4

import pytest
from effort import SEED, scaled, seeds
from order_shop import Audit, Shop
from random_orders import PROGRAMS, SESSIONS, WORKER, Draw, Provider, Wallet, here
from sqlalchemy import NullPool, create_engine, text

from effactor import ActorSystem
from effactor.interpreters import Durable, Simulation, simulate

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Iterator
    from pathlib import Path

    from sqlalchemy import Engine

ORDERS_IN_A_SHOP: Final = 10
_CREATE_BOOKINGS: Final = text("CREATE TABLE bookings (name text, item integer)")


@pytest.fixture(autouse=True)
def _no_log() -> Iterator[None]:
    """Hundreds of runs get stuck by design."""
    logging.disable(logging.CRITICAL)
    yield
    logging.disable(logging.NOTSET)


def create_bookings(engine: Engine) -> None:
    with engine.begin() as connection:
        connection.execute(_CREATE_BOOKINGS)


# ------------------------------------------------------------ in the simulator


class SimulatedWorker(NamedTuple):
    name: str
    system: ActorSystem
    must_leave: asyncio.Event
    task: asyncio.Task[None]


class SimulatedWorkers:
    def __init__(self, sim: Simulation, where: str) -> None:
        self._sim = sim
        self._where = where
        self._numbers = count(1)
        self._serving: list[SimulatedWorker] = []
        self._tasks: list[asyncio.Task[None]] = []

    async def start(self) -> None:
        name = f"worker-{next(self._numbers)}"
        system = ActorSystem(name)
        is_ready = asyncio.Event()
        must_leave = asyncio.Event()

        async def serve() -> None:
            WORKER.set(name)
            durable = Durable(system, self._where, PROGRAMS, actors=[Wallet], grace_period=1)
            async with system, durable:
                is_ready.set()
                await must_leave.wait()

        self._tasks.append(asyncio.create_task(serve()))
        self._serving.append(SimulatedWorker(name, system, must_leave, self._tasks[-1]))
        await is_ready.wait()

    async def stop_oldest(self, *, is_killed: bool) -> None:
        worker = self._serving.pop(0)
        if is_killed:
            self._sim.kill_replica(worker.system)
            here.provider.forget_worker(worker.name)
        worker.must_leave.set()

    async def stop_all(self) -> None:
        while self._serving:
            await self.stop_oldest(is_killed=False)
        await asyncio.gather(*self._tasks)

    async def deploy_fix(self) -> None:
        await self.stop_all()  # they all share one copy of the code
        here.has_bugs = False
        for _ in range(2):
            await self.start()


def simulate_shop(seed: int, folder: Path) -> Audit:
    """Run some orders. Each eighth shop has a database of its own, which makes it slow."""
    has_database = seed % 8 == 0
    engine = create_engine(f"sqlite:///{folder}/{seed}.db", poolclass=NullPool)
    if has_database:
        create_bookings(engine)
    SESSIONS.configure(bind=engine)
    draw = Draw(seed, is_live=False, has_database=has_database)
    orders = [draw.order(f"order-{number}") for number in range(ORDERS_IN_A_SHOP)]
    where = "postgresql://db/shop" if seed % 3 else "shop.db"

    async def scenario(sim: Simulation) -> Audit:
        here.provider = Provider(seed)
        here.tick = 1.0
        here.has_bugs = True
        workers = SimulatedWorkers(sim, where)
        for _ in range(2):
            await workers.start()
        async with ActorSystem("office", store=where) as system:
            durable = Durable(system, where, PROGRAMS, actors=[Wallet])
            audit = await Shop(system, durable, workers, orders, seed, is_live=False).run()
        await workers.stop_all()
        return audit

    ended = simulate(scenario, seed, max_steps=500_000)
    if ended.error is not None:
        raise ended.error
    assert ended.value is not None
    return ended.value


@pytest.mark.search
@pytest.mark.parametrize(
    ("first", "shops"), [(0, 20), (20, 20), pytest.param(1000, 100, marks=pytest.mark.campaign)]
)
def test_no_simulated_order_ends_wrongly(first: int, shops: int, tmp_path: Path) -> None:
    for seed in seeds(shops):
        assert simulate_shop(first + seed, tmp_path).wrong == [], f"the shop {first + seed}"


ONCE_WRONG: Final = {
    238: "an interrupt replaces the error of an attempt while its permit returns",
    700540: "after a fix, the stored exception is raised in another branch",
}


@pytest.mark.search
@pytest.mark.parametrize("seed", ONCE_WRONG)
def test_nor_does_a_rare_one(seed: int, tmp_path: Path) -> None:
    assert simulate_shop(seed, tmp_path).wrong == []


# ------------------------------------------------------------ with real processes


class RealWorkers:
    def __init__(self, where: str, database: str, port: int) -> None:
        self._arguments = where, database, port
        self._has_bugs = True
        self._numbers = count(1)
        self._serving: dict[str, Process] = {}
        self._all: list[Process] = []

    async def start(self) -> None:
        import order_worker

        name = f"worker-{next(self._numbers)}"
        settings = json.dumps(order_worker.Settings(name, *self._arguments, self._has_bugs))
        command = sys.executable, order_worker.__file__, settings
        worker = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE)
        self._all.append(worker)
        assert worker.stdout is not None
        assert await worker.stdout.readline() == b"ready\n"
        self._serving[name] = worker

    async def stop_oldest(self, *, is_killed: bool) -> None:
        name = next(iter(self._serving))
        worker = self._serving.pop(name)
        if is_killed:
            worker.kill()
            await worker.wait()
            here.provider.forget_worker(name)
        assert worker.stdin is not None
        worker.stdin.close()

    async def deploy_fix(self) -> None:
        """Roll the fix out, so that old and new code run side by side."""
        self._has_bugs = False
        for _ in range(len(self._serving)):
            await self.start()
            await self.stop_oldest(is_killed=False)

    async def kill_all(self) -> None:
        for worker in self._all:
            if worker.returncode is None:
                worker.kill()
            await worker.communicate()


_providers: Final[list[Provider]] = []


def _the_provider() -> Provider:
    return _providers[-1]


@asynccontextmanager
async def real_workers(where: str, database: str) -> AsyncGenerator[RealWorkers]:
    from order_worker import AUTHKEY, TICK, ProviderManager

    ProviderManager.register("provider", _the_provider)
    _providers.append(Provider(SEED))
    manager: Any = ProviderManager(("127.0.0.1", 0), AUTHKEY)
    with manager:
        here.provider = manager.provider()
        here.tick = TICK
        workers = RealWorkers(where, database, manager.address[1])
        try:
            for _ in range(2):
                await workers.start()
            yield workers
        finally:
            await workers.kill_all()
            here.provider = Provider(0)


@pytest.mark.campaign
@pytest.mark.parametrize("kind", ["postgres", "temporal"])
async def test_no_order_ends_wrongly_while_real_workers_are_killed(
    kind: str, postgres_url: str, request: pytest.FixtureRequest
) -> None:
    from order_worker import durable_of, use_database
    from temporal_worker import short_timeouts

    where = postgres_url
    if kind == "temporal":
        server = request.getfixturevalue("temporal_server")
        where = await asyncio.to_thread(server.url_in_new_namespace)
    engine = use_database(postgres_url)
    request.addfinalizer(engine.dispose)
    create_bookings(engine)
    draw = Draw(SEED, is_live=True, has_database=True)
    orders = [draw.order(uuid4().hex) for _ in range(scaled(15))]
    async with (
        real_workers(where, postgres_url) as workers,
        ActorSystem(store=postgres_url) as system,
    ):
        durable = durable_of(system, where, postgres_url)
        with short_timeouts():
            audit = await Shop(system, durable, workers, orders, SEED, is_live=True).run()
    assert audit.wrong == []
