"""Runs random orders in the simulator, with `Durable` or without it.

    python tests/support/run_module.py durable.generated.order_simulation --orders 10000
    python tests/support/run_module.py durable.generated.order_simulation --without-durable
    python tests/support/run_module.py durable.generated.order_simulation --seed 17 --orders 10

Each seed is a shop of ten orders, and an order is named after its seed and its number.
"""

import argparse
import asyncio
import logging
import sys
import time
from collections import Counter
from collections.abc import Generator
from contextlib import contextmanager
from functools import partial
from itertools import count
from logging.handlers import BufferingHandler
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from durable.generated.order_drawing import FEATURES, Feature, Setting, draw_orders
from durable.generated.order_ledger import Record, check_ledger, report_wrong_orders
from durable.generated.order_provider import DAY, SESSIONS, WORKER, Provider, Wallet, here, sleep
from durable.generated.order_shop import Shop
from durable.generated.random_orders import PROGRAMS, Order, fulfil
from sqlalchemy import Engine, NullPool, create_engine, text

from effactor import ActorSystem
from effactor.durable import Durable
from effactor.interpreters import Simulation, simulate
from effactor.programs import Again

ORDERS_IN_A_SHOP: Final = 10
_MOST_STEPS: Final = 2_000_000


def create_bookings(engine: Engine) -> None:
    with engine.begin() as connection:
        connection.execute(text("CREATE TABLE bookings (name text, item integer)"))


@contextmanager
def _orders_of_shop(
    seed: int, features: tuple[Feature, ...], *, is_durable: bool
) -> Generator[list[Order]]:
    """Draw the orders of a shop. Each eighth shop has a database, which makes it slow."""
    setting = Setting(is_durable, is_live=False, has_database=seed % 8 == 0, features=features)
    names = [f"order-{seed}-{number}" for number in range(ORDERS_IN_A_SHOP)]
    with TemporaryDirectory() as folder:
        engine = create_engine(f"sqlite:///{folder}/bookings.db", poolclass=NullPool)
        if setting.has_database:
            create_bookings(engine)
        SESSIONS.configure(bind=engine)
        yield draw_orders(seed, names, setting)


@contextmanager
def captured_log() -> Generator[list[logging.LogRecord]]:
    """Collect what effactor logs, and show none of it. Hundreds of orders fail by design."""
    logger = logging.getLogger("effactor")
    handler = BufferingHandler(capacity=sys.maxsize)
    logger.addHandler(handler)
    logger.propagate = False
    try:
        yield handler.buffer
    finally:
        logger.propagate = True
        logger.removeHandler(handler)


def _reset_deployment(seed: int, *, has_bugs: bool) -> None:
    here.provider = Provider(seed)
    here.tick = 1.0
    here.has_bugs = has_bugs


# ------------------------------------------------------------ with Durable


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


def simulate_shop(seed: int, features: tuple[Feature, ...] = FEATURES) -> list[Record]:
    """Run the orders of a shop as durable runs, all at once."""
    where = "postgresql://db/shop" if seed % 3 else "shop.db"

    async def scenario(orders: list[Order], sim: Simulation) -> list[Record]:
        _reset_deployment(seed, has_bugs=True)
        workers = SimulatedWorkers(sim, where)
        for _ in range(2):
            await workers.start()
        async with ActorSystem("office", store=where) as system:
            durable = Durable(system, where, PROGRAMS, actors=[Wallet])
            records = await Shop(system, durable, workers, seed, is_live=False).run(orders)
        await workers.stop_all()
        return records

    with _orders_of_shop(seed, features, is_durable=True) as orders, captured_log() as log:
        ended = simulate(partial(scenario, orders), seed, max_steps=_MOST_STEPS)
    if ended.error is not None:
        ended.error.add_note(f"in the shop of the seed {seed}")
        raise ended.error
    assert ended.value is not None
    _check_log(ended.value, log)
    return ended.value


def _check_log(records: list[Record], log: list[logging.LogRecord]) -> None:
    """Check that the log of a shop has no false errors, and no error without a traceback."""
    for line in filter(_tells_of_cleanup, log):
        # A durable run is stuck at the error of a cleanup, so it never logs that error as lost.
        # The line may name no run, so we blame the first order.
        records[0].complain(f"its shop has logged: {line.getMessage()}")
    for record in records:
        failures = [
            line for line in log if f"run {record.order.id!r} has failed" in line.getMessage()
        ]
        if failures and record.state != "failed":
            record.complain("it has not failed, but the log says so")
        if len(failures) > 1:
            record.complain("its failure is logged more than once")
        if any(line.levelno >= logging.ERROR and not line.exc_info for line in failures):
            record.complain("its failure is logged without a traceback")


# ------------------------------------------------------------ without Durable


async def _be_customer(order: Order, system: ActorSystem) -> None:
    for name in order.signals():
        await sleep(1)
        await system.signal(name)
    await sleep(30)
    for name in order.approvals():
        await system.signal(name)


def _record_success(record: Record, result: list[int] | Again) -> Again | None:
    """Record the result inside the run, because a cancellation can still reach its caller later."""
    if isinstance(result, Again):
        return Again(result.program.map(partial(_record_success, record)))
    record.state = "succeeded"
    record.bought = result
    return None


async def _run_free(record: Record, system: ActorSystem) -> None:
    order = record.order
    workflow = fulfil(order.id, order.rounds).map(partial(_record_success, record))
    customer = asyncio.create_task(_be_customer(order, system))
    run = asyncio.create_task(system.run_free(workflow))
    if order.people.cancelled_at is not None:
        await sleep(order.people.cancelled_at)
        run.cancel()
    await asyncio.wait([run, customer], timeout=DAY)
    await sleep(DAY)  # for any step that has outlived the run
    if not run.done():
        record.complain("it has not ended")
    elif run.cancelled():
        if not record.bought:
            record.state = "cancelled"
    elif run.exception() is not None:
        record.state = "failed"
        record.reason = repr(run.exception())
        record.bought = []


def _tells_of_cleanup(line: logging.LogRecord) -> bool:
    is_error = line.name == "effactor.program" and line.levelno >= logging.ERROR
    return is_error and any(word in line.getMessage() for word in ("cleanup", "finalizer"))


def _check_failed_refunds(record: Record, log: list[logging.LogRecord]) -> None:
    """Check that a refund that has failed is not silent. Only then may its items stay paid."""
    order = record.order
    failed = here.provider.open_cases(order.id)
    if not failed:
        return
    is_reported = any(_tells_of_cleanup(line) for line in log)
    for sale in order.rounds:
        if sale.refund.claim(order.id, "case", sale.charges()) not in failed:
            continue
        # A cleanup that fails after a success raises its own error, as `with` does.
        if sale.guard == "release at the end of the run" and record.state == "failed":
            is_reported = True
        # `exit()` takes any error, and a time limit makes the sale a lost branch.
        may_succeed = sale.catch == "exit" or sale.time_limit is not None
        if record.state == "succeeded" and not may_succeed:
            record.complain("its `except` has taken the error of its refund")
    if is_reported:
        record.write_off_open_cases()
    else:
        record.complain("a refund has failed, and no error was logged")


def _simulate_order_without_durable(order: Order, seed: int, *, has_bugs: bool) -> Record:
    record = Record(order)
    is_checked = False

    async def scenario() -> None:
        nonlocal is_checked
        _reset_deployment(seed, has_bugs=has_bugs)
        async with ActorSystem(store="wallets.db") as system:
            await _run_free(record, system)
            _check_failed_refunds(record, log)
            await check_ledger(record, system)
        is_checked = True

    with captured_log() as log:
        ended = simulate(scenario, seed, max_steps=_MOST_STEPS)
    # The simulator reports a failed cleanup as a finding. The class is known only by its name here,
    # so that the generator also runs on releases that lack it.
    is_expected = ended.error is None or type(ended.error).__name__ == "CleanupFailed"
    if not is_checked or not is_expected:
        record.complain(f"its simulation has raised {ended.error!r}")
    record.diary.append(f"the code is {'buggy' if has_bugs else 'fixed'}")
    record.diary += [f"logged: {line.getMessage()}" for line in log]
    return record


def simulate_shop_without_durable(
    seed: int, features: tuple[Feature, ...] = FEATURES
) -> list[Record]:
    """Run the orders of a shop with `run_free`, each alone, so that each has its own log."""
    with _orders_of_shop(seed, features, is_durable=False) as orders:
        return [
            _simulate_order_without_durable(order, seed, has_bugs=number % 2 == 0)
            for number, order in enumerate(orders)
        ]


# ------------------------------------------------------------ the script


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--orders", type=int, default=400, help="how many orders to run")
    parser.add_argument("--seed", type=int, default=0, help="the seed of the first shop")
    parser.add_argument("--without-durable", action="store_true", help="use run_free")
    parser.add_argument(
        "--features", nargs="*", choices=FEATURES, default=FEATURES, help="draw only these"
    )
    options = parser.parse_args()
    run_shop = simulate_shop_without_durable if options.without_durable else simulate_shop
    shops = len(range(0, options.orders, ORDERS_IN_A_SHOP))
    records: list[Record] = []
    for seed in range(options.seed, options.seed + shops):
        of_shop = run_shop(seed, tuple(options.features))
        if report := report_wrong_orders(of_shop):
            print(report, end="\n\n", flush=True)  # noqa: T201
        records += of_shop
    wrong = sum(bool(record.faults) for record in records)
    overtaken = sum(record.is_overtaken for record in records)
    states = Counter(record.state for record in records)
    print(  # noqa: T201
        f"{wrong} of {len(records)} orders are wrong. Their states: {dict(states)}. A refund has "
        f"overtaken a request in {overtaken}. CPU time: {time.process_time():.0f} s."
    )
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
