"""Real workers lose their packets to and from a real Postgres, and the ledger stays exact.

Unlike a kill, a partition closes no connection: the server keeps the worker's transactions open,
the worker continues, and its old packets arrive when the partition heals. The test and Postgres
share one network namespace, and each worker has its own.
"""

import asyncio
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from random import Random
from time import monotonic
from typing import Final, LiteralString, NamedTuple

import pytest
from effort import SEED
from postgres_node import new_postgres, with_search_path
from replicas.namespaces import Direction, Link, Namespace
from replicas.partitioned_shop import (
    CHARGES,
    HOLD_TRANSACTION,
    HOLD_TURN,
    IS_HELD,
    LEASE,
    TABLES,
    THREADS,
    WAREHOUSES,
    Receipt,
    Warehouse,
    sell,
    warehouse_of,
)
from waiting import TIMEOUT, block_until

from effactor import ActorSystem, virtual
from effactor.durable import DurableClient
from effactor_interpreters.storage.postgres.driver import STATEMENT_TIMEOUT

pytestmark = [pytest.mark.campaign, pytest.mark.process]

DIRECTIONS: Final = (Direction.TO_SERVER, Direction.FROM_SERVER, Direction.BOTH)
OPEN_ORDERS: Final = 30  # enough to occupy all threads of all workers
# Not `python -m`: the test and the workers must know the stored classes by the same names.
WORKER: Final = (sys.executable, "-c", "from replicas.partitioned_shop import main; main()")


@dataclass
class Worker:
    process: subprocess.Popen[bytes]
    link: Link
    folder: Path

    def shut_down(self) -> None:
        self.process.communicate(timeout=TIMEOUT)
        assert self.process.returncode == 0

    def charges(self) -> list[str]:
        return (self.folder / CHARGES).read_text(encoding="utf-8").splitlines()


class Shop:
    """Postgres, its workers and their orders. *stack* ends them, and leaves the namespace."""

    def __init__(self, stack: ExitStack, folder: Path) -> None:
        import psycopg  # here, because `make test` collects this file without it

        self.workers: list[Worker] = []
        self._orders = 0
        self._stack = stack
        self._folder = folder
        self._namespace = stack.enter_context(closing(Namespace()))
        stack.enter_context(self._namespace.entered())
        server = stack.enter_context(new_postgres(settings=["--listen_addresses=*"]))
        [access_rules] = server.sql("SHOW hba_file")
        Path(access_rules).write_text("host all all samenet scram-sha-256\n", encoding="utf-8")
        server.sql("SELECT pg_reload_conf()")
        server.sql(TABLES)
        self._url = server.url
        self._client = stack.enter_context(closing(DurableClient(server.url, [sell])))
        connection = psycopg.connect(with_search_path(server.url), autocommit=True)
        self._connection = stack.enter_context(connection)
        self._place_order()  # this creates effactor's tables

    def start_worker(self, hold: Path | None = None) -> Worker:
        number = len(self.workers)
        folder = self._folder / f"worker-{number}"
        folder.mkdir()
        (folder / CHARGES).touch()
        if hold is not None:
            (folder / hold).touch()
        namespace = self._stack.enter_context(closing(Namespace()))
        link = Link(self._namespace, namespace, number)
        command = [*WORKER, folder.name, self._url.replace("127.0.0.1", link.server_address)]
        environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
        with namespace.entered():
            process = subprocess.Popen(command, cwd=folder, env=environment, stdin=subprocess.PIPE)
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        worker = Worker(process, link, folder)
        self.workers.append(worker)
        return worker

    def _count(self, rows: LiteralString, *values: object) -> int:
        [[count]] = self._connection.execute(f"SELECT count(*) FROM {rows}", values)  # noqa: S608
        return int(count)

    def live_leases(self) -> int:
        return self._count("effactor_replicas WHERE expires > extract(epoch FROM now())")

    def threads_waiting_for_the_row(self, worker: Worker) -> int:
        return self._count(
            "pg_stat_activity WHERE client_addr = %s AND wait_event_type = 'Lock' "
            "AND starts_with(query, 'UPDATE product')",
            worker.link.worker_address,
        )

    def is_waited_for(self, warehouse: str) -> bool:
        name = f"warehouse/{warehouse}"
        return self._count("effactor_actors WHERE name = %s AND wanted IS NOT NULL", name) == 1

    def _open_orders(self) -> int:
        """Count the orders that have not ended. Fail at once if one is stuck or has failed."""
        wrong = "SELECT id, reason FROM effactor_runs WHERE state IN ('stuck', 'failed')"
        assert self._connection.execute(wrong).fetchall() == []
        return self._count("effactor_runs WHERE state <> 'succeeded'")

    def _place_order(self) -> None:
        self._client.start(sell(self._orders), id=str(self._orders))
        self._orders += 1

    def sell_until(self, is_true: Callable[[], object], what: str) -> None:
        """Keep the workers busy until a condition holds."""

        def order_and_check() -> object:
            for _ in range(OPEN_ORDERS - self._open_orders()):
                self._place_order()
            return is_true()

        block_until(order_and_check, what)

    def sell_until_all_work(self) -> None:
        """Wait until each worker has a lease, and has then made a further step."""
        block_until(lambda: self.live_leases() == len(self.workers), "each worker has a lease")
        earlier = [(worker, worker.charges()) for worker in self.workers]
        self.sell_until(
            lambda: all(worker.charges() != charges for worker, charges in earlier),
            "each worker has charged an order",
        )

    def finish_orders(self) -> None:
        block_until(lambda: self._open_orders() == 0, "all orders have succeeded")

    async def _shipments(self) -> dict[str, tuple[int, ...]]:
        async with ActorSystem(store=self._url) as system:
            return {name: await system.ask(virtual(Warehouse, name), None) for name in WAREHOUSES}

    def check_ledger(self) -> None:
        """Check that each step has had its effect once, and has returned just that to its run."""
        self.finish_orders()
        for worker in self.workers:
            worker.shut_down()  # so that no late step can follow the check
        orders = range(self._orders)
        receipts: list[Receipt] = [self._client.result(str(order)) for order in orders]

        serial_numbers = [receipt.serial_number for receipt in receipts]
        bookings = self._connection.execute("SELECT * FROM bookings ORDER BY 1").fetchall()
        assert bookings == list(enumerate(serial_numbers))
        assert sorted(serial_numbers) == list(range(1, len(orders) + 1))
        assert self._connection.execute("SELECT sold FROM product").fetchall() == [(len(orders),)]

        # A plain step may repeat, but only with the same key.
        charges = {line for worker in self.workers for line in worker.charges()}
        assert charges == {f"{order} {receipts[order].charge_key}" for order in orders}
        assert len({receipt.charge_key for receipt in receipts}) == len(orders)

        for name, shipped in asyncio.run(self._shipments()).items():
            assert sorted(shipped) == [order for order in orders if warehouse_of(order) == name]
            positions = [receipts[order].position_in_warehouse for order in shipped]
            assert positions == list(range(len(shipped)))


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[Shop]:
    """A shop with one order, and no worker yet."""
    with ExitStack() as stack:
        yield Shop(stack, tmp_path)


class Partition(NamedTuple):
    """*workers* are the numbers of those that are cut off, for at least *seconds*."""

    workers: list[int]
    direction: Direction
    seconds: float


def draw_partitions(random: Random, workers: int) -> list[Partition]:
    """Cut each direction for less than a lease and for more, and one until statements time out."""

    def draw(direction: Direction, shortest: float, longest: float) -> Partition:
        victims = random.sample(range(workers), random.randint(1, workers))
        return Partition(victims, direction, random.uniform(shortest, longest))

    partitions = [draw(random.choice(DIRECTIONS), STATEMENT_TIMEOUT, STATEMENT_TIMEOUT + LEASE)]
    for direction in DIRECTIONS:
        partitions.append(draw(direction, 0.1 * LEASE, 0.8 * LEASE))
        partitions.append(draw(direction, LEASE, 2 * LEASE))
    random.shuffle(partitions)
    return partitions


def sell_during(shop: Shop, partition: Partition) -> None:
    links = [shop.workers[number].link for number in partition.workers]
    for link in links:
        link.cut(partition.direction)
    end = monotonic() + partition.seconds
    if partition.seconds > LEASE:
        connected = len(shop.workers) - len(links)
        shop.sell_until(lambda: shop.live_leases() <= connected, "the leases have ended")
    shop.sell_until(lambda: monotonic() >= end, "the partition has its drawn length")
    for link in links:
        link.heal()


@pytest.mark.parametrize("seed", [SEED])
def test_the_ledger_stays_exact_through_random_partitions(shop: Shop, seed: int) -> None:
    for _ in range(3):
        shop.start_worker()
    shop.sell_until_all_work()
    for partition in draw_partitions(Random(seed), len(shop.workers)):
        print(partition, file=sys.stderr)  # noqa: T201 - a failure shows it among the workers' logs
        sell_during(shop, partition)
        shop.sell_until_all_work()
    shop.check_ledger()


@pytest.mark.parametrize("direction", [Direction.FROM_SERVER, Direction.BOTH])
def test_a_worker_cut_off_with_a_row_lock_does_not_stop_one_whose_threads_all_wait_for_that_row(
    shop: Shop, direction: Direction
) -> None:
    lost = shop.start_worker(hold=HOLD_TRANSACTION)
    block_until((lost.folder / IS_HELD).exists, "the row is locked")
    healthy = shop.start_worker()
    block_until(lambda: shop.live_leases() == 2, "both workers have a lease")
    shop.sell_until(
        lambda: shop.threads_waiting_for_the_row(healthy) == THREADS, "all threads wait for the row"
    )

    lost.link.cut(direction)
    (lost.folder / HOLD_TRANSACTION).unlink()
    shop.finish_orders()

    lost.link.heal()
    shop.sell_until_all_work()
    shop.check_ledger()


@pytest.mark.parametrize("direction", [Direction.TO_SERVER, Direction.FROM_SERVER])
def test_a_worker_cut_off_in_a_turn_of_an_actor_neither_keeps_the_actor_nor_overwrites_its_state(
    shop: Shop, direction: Direction
) -> None:
    """The turn ends during the partition, which drops either its request or the answer."""
    lost = shop.start_worker(hold=HOLD_TURN)
    block_until((lost.folder / IS_HELD).exists, "the turn has begun")
    shop.start_worker()
    block_until(lambda: shop.live_leases() == 2, "both workers have a lease")
    shop.sell_until(lambda: shop.is_waited_for(warehouse_of(0)), "the other worker wants the actor")

    lost.link.cut(direction)
    (lost.folder / HOLD_TURN).unlink()
    shop.finish_orders()

    lost.link.heal()
    shop.sell_until_all_work()
    shop.check_ledger()
