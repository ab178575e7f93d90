"""No order keeps the customer's money. `order_ledger` and `order_shop` have the oracle."""

import asyncio
import json
import multiprocessing
from asyncio.subprocess import PIPE, Process
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from itertools import count
from typing import Any, Final
from uuid import uuid4

import pytest
from durable.generated.order_drawing import Setting, draw_orders
from durable.generated.order_ledger import Record, report_wrong_orders
from durable.generated.order_provider import Provider, here
from durable.generated.order_shop import Shop
from durable.generated.order_simulation import (
    create_bookings,
    simulate_shop,
    simulate_shop_without_durable,
)
from effort import SEED, scaled, seeds
from run_module import command_for

from effactor import ActorSystem


def assert_none_is_wrong(records: list[Record]) -> None:
    if report := report_wrong_orders(records):
        pytest.fail(report, pytrace=False)


# ------------------------------------------------------------ in the simulator

IN_GATE_AND_CAMPAIGN: Final = [
    (0, 8),
    pytest.param(8, 32, marks=pytest.mark.campaign),
    *(pytest.param(first, 25, marks=pytest.mark.campaign) for first in range(1000, 5000, 1000)),
]


@pytest.mark.search
@pytest.mark.parametrize(("first", "shops"), IN_GATE_AND_CAMPAIGN)
def test_no_simulated_order_ends_wrongly(first: int, shops: int) -> None:
    for seed in seeds(shops, gate=1):
        assert_none_is_wrong(simulate_shop(first + seed))


@pytest.mark.search
@pytest.mark.parametrize(("first", "shops"), IN_GATE_AND_CAMPAIGN)
def test_no_order_keeps_money_silently_without_durable(first: int, shops: int) -> None:
    for seed in seeds(shops, gate=1):
        assert_none_is_wrong(simulate_shop_without_durable(first + seed))


# ------------------------------------------------------------ with real processes


class RealWorkers:
    def __init__(self, where: str, database: str, port: int) -> None:
        self._arguments = where, database, port
        self._has_bugs = True
        self._numbers = count(1)
        self._serving: dict[str, Process] = {}
        self._all: list[Process] = []

    async def start(self) -> None:
        from durable.generated import order_worker

        name = f"worker-{next(self._numbers)}"
        settings = json.dumps(order_worker.Settings(name, *self._arguments, self._has_bugs))
        command = *command_for(order_worker.__name__), settings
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
    from durable.generated.order_worker import AUTHKEY, TICK, ProviderManager

    ProviderManager.register("provider", _the_provider)
    _providers.append(Provider(SEED))
    fork = multiprocessing.get_context("fork")  # the manager's process inherits the provider
    manager: Any = ProviderManager(("127.0.0.1", 0), AUTHKEY, ctx=fork)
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
    from durable.generated.order_worker import durable_of, use_database
    from durable.temporal_worker import short_timeouts

    where = postgres_url
    if kind == "temporal":
        server = request.getfixturevalue("temporal_server")
        where = await asyncio.to_thread(server.url_in_new_namespace)
    engine = use_database(postgres_url)
    request.addfinalizer(engine.dispose)
    create_bookings(engine)
    names = [uuid4().hex for _ in range(scaled(15))]
    orders = draw_orders(SEED, names, Setting(is_durable=True, is_live=True, has_database=True))
    async with (
        real_workers(where, postgres_url) as workers,
        ActorSystem(store=postgres_url) as system,
    ):
        durable = durable_of(system, where, postgres_url)
        with short_timeouts():
            records = await Shop(system, durable, workers, SEED, is_live=True).run(orders)
    assert_none_is_wrong(records)
