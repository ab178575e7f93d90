"""A steady load for the workers of `campaign_worker`, the faults that strike them, and the check.

Orders and payments are written in ticks. The event times of a tick lie within one second, and the
next tick begins only when Kafka has all of it. So no event is late, however slow the machine is,
and each result can be computed from what was sent.
"""

import json
import os
import signal
import subprocess
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import asdict, dataclass, field
from pathlib import Path
from time import monotonic
from typing import Any, Final

from brokers.campaign_worker import APP, WINDOW, ClosedWindow, Counted, Order, Pair, Payment
from kafka_cluster import SecuredCluster, acls_of_the_guide, kafka
from waiting import block_until

INPUTS: Final = {"orders": 6, "payments": 4}
OUTPUTS: Final = ("counts", "receipts", "windows", "pairs")

_FIRST_SECOND: Final = 1_700_000_000
_TICK: Final = 0.4  # seconds of real time
_ORDERS_IN_TICK: Final = 48
_MAX_BACKLOG: Final = 600  # orders; so a slow machine does not fall behind for good
_REGIONS: Final = 23
_CUSTOMERS: Final = 101
# The first orders give each partition of the changelog more bytes than a restore fetches ahead.
# So the rest of a paused restore has to come from the next leader.
_PADDED_ORDERS: Final = 240
_PADDING: Final = 6000


def order_of(number: int) -> Order:
    """Return the order with this id."""
    region = f"region {number % _REGIONS}"
    at = _FIRST_SECOND + number / _ORDERS_IN_TICK
    if number < _PADDED_ORDERS:
        return Order(number, f"large customer {number}", region, at, _PADDING)
    return Order(number, f"customer {number % _CUSTOMERS}", region, at)


def delay_of_payment(order: int) -> int | None:
    """Return the ticks after which an order is paid. Some are never paid, and some too late."""
    return {0: None, 1: 4, 2: 0}.get(order % 5, 1)


@dataclass
class Results:
    """What the workers have committed."""

    counts: list[Counted] = field(default_factory=list[Counted])
    receipts: list[int] = field(default_factory=list[int])
    windows: list[ClosedWindow] = field(default_factory=list[ClosedWindow])
    pairs: list[Pair] = field(default_factory=list[Pair])

    def add(self, topic: str, value: Any) -> None:
        match topic:
            case "counts":
                self.counts.append(Counted(**value))
            case "windows":
                self.windows.append(ClosedWindow(**value))
            case "pairs":
                self.pairs.append(Pair(**value))
            case _:
                self.receipts.append(value)

    def missing(self, orders: int) -> list[str]:
        """Name the results of so many first orders that have not come."""
        closed = {(each.region, each.start) for each in self.windows}
        with_window = {n for n in range(orders) if _window_of(order_of(n)) in closed}
        found = {
            "count": {each.order for each in self.counts},
            "receipt": set(self.receipts),
            "window": with_window,
            "pair": {each.order for each in self.pairs},
        }
        return [
            f"no {kind} for order {number}"
            for kind, numbers in found.items()
            for number in range(orders)
            if number not in numbers
        ]

    def errors(self, orders: int) -> list[str]:
        """Name the results that are wrong or repeated, if so many orders were sent."""
        errors: list[str] = []
        identities: dict[str, list[object]] = {
            "count": [each.order for each in self.counts],
            "receipt": list(self.receipts),
            "window": [(each.region, each.start) for each in self.windows],
            "pair": [each.order for each in self.pairs],
        }
        for kind, names in identities.items():
            errors += [
                f"{n} times the {kind} {name}" for name, n in Counter(names).items() if n > 1
            ]
        counts: defaultdict[str, list[int]] = defaultdict(list)
        for counted in self.counts:
            counts[order_of(counted.order).customer].append(counted.count)
        for customer, found in counts.items():
            if found != list(range(1, len(found) + 1)):
                errors.append(f"the counts of {customer} are {found}")
        sales = Counter(_window_of(order_of(number)) for number in range(orders))
        for window in self.windows:
            if window.count != (right := sales[window.region, window.start]):
                errors.append(f"{window} must have the count {right}")
        for pair in self.pairs:
            partner = pair.order if delay_of_payment(pair.order) in {0, 1} else None
            if pair.payment != partner:
                errors.append(f"{pair} must have the payment {partner}")
        return errors


def _window_of(order: Order) -> tuple[str, int]:
    return order.region, int(order.at // WINDOW * WINDOW)


class Load:
    """Writes orders and payments, and collects the results, on a thread."""

    def __init__(self, cluster: SecuredCluster) -> None:
        self.results: Final = Results()
        self.orders = 0  # how many have been begun to be sent
        self.is_wanted = True
        self._config = cluster.superuser

    def run(self) -> None:
        reading = {"group.id": "check", "enable.auto.commit": False, "fetch.wait.max.ms": 200}
        with (
            kafka.Producer(self._config | {"enable.idempotence": True}) as producer,
            kafka.Consumer(self._config | reading) as consumer,
        ):
            consumer.assign([kafka.TopicPartition(name, 0, 0) for name in OUTPUTS])
            while self.is_wanted:
                if self.orders < len(self.results.counts) + _MAX_BACKLOG:
                    self._send_tick(producer)
                end = monotonic() + _TICK
                while monotonic() < end:
                    for record in consumer.consume(5000, _TICK):
                        if not record.error():
                            self.results.add(record.topic(), json.loads(record.value()))

    def _send_tick(self, producer: Any) -> None:
        failures: list[object] = []

        def note_outcome(error: object, _record: object) -> None:
            failures.append(error)

        def send(topic: str, event: Order | Payment) -> None:
            producer.produce(
                topic,
                json.dumps(asdict(event)),
                partition=event.id % INPUTS[topic],
                on_delivery=note_outcome,
            )

        first = self.orders
        self.orders += _ORDERS_IN_TICK
        for number in range(first, self.orders):
            order = order_of(number)
            send("orders", order)
            for delay in (0, 1, 4):
                paid = number - delay * _ORDERS_IN_TICK
                if paid >= 0 and delay_of_payment(paid) == delay:
                    send("payments", Payment(paid, order.at))
        assert producer.flush(120) == 0
        assert not any(failures)


class Campaign:
    """The workers and their faults."""

    def __init__(self, cluster: SecuredCluster, folder: Path, stack: ExitStack) -> None:
        self.load: Final = Load(cluster)
        self._cluster = cluster
        self._folder = folder
        self._stack = stack
        self._running: list[subprocess.Popen[bytes]] = []  # those that must not end
        self._started = 0
        self._loading = stack.enter_context(ThreadPoolExecutor(1)).submit(self.load.run)
        stack.callback(setattr, self.load, "is_wanted", False)
        self._survivor = self._start_worker()
        self.complete(_PADDED_ORDERS)

    def strike(self) -> None:
        """Go from one worker to three and back, with the end of a node, a kill and a pause."""
        self._cluster.start()
        note = self._folder / f"restore-{self._started}.txt"
        killed = self._survivor
        paused = self._start_worker(PAUSE_IN_RESTORE=str(note))
        stopped = self._start_worker()

        self._wait_for(lambda: _has_paused(paused), "a worker has paused in its restore")
        changelog, partition = note.read_text(encoding="utf-8").split()
        leader = self._cluster.partitions()[changelog][int(partition)].leader
        self._cluster.nodes[leader].stop()
        paused.send_signal(signal.SIGCONT)
        self._until_served_by(killed, paused, stopped)

        self._running.remove(killed)
        killed.send_signal(signal.SIGUSR1)
        self._wait_for(lambda: killed.poll() == -signal.SIGKILL, "a worker has killed itself")
        self._until_served_by(paused, stopped)

        paused.send_signal(signal.SIGUSR2)
        self._wait_for(lambda: _has_paused(paused), "a worker has paused in an event")
        self._until_served_by(stopped)
        paused.send_signal(signal.SIGCONT)
        self._until_served_by(paused, stopped)

        self._running.remove(stopped)
        stopped.terminate()
        assert stopped.wait(60) == 0
        self._until_served_by(paused)
        self._survivor = paused

    def complete(self, orders: int) -> None:
        """Wait for all results of so many first orders."""
        results = self.load.results
        checked = 0.0

        def is_complete() -> bool:
            nonlocal checked
            if monotonic() < checked + 0.5:  # the check takes time from the workers
                return False
            checked = monotonic()
            return not results.missing(orders)

        try:
            self._wait_for(is_complete, "all results have come")
        except TimeoutError as error:
            error.add_note(f"{results.missing(orders)[:5]} {results.errors(self.load.orders)[:5]}")
            raise

    def _start_worker(self, **variables: str) -> subprocess.Popen[bytes]:
        self._started += 1
        variables["CAMPAIGN_SERVERS"] = self._cluster.address
        variables["CAMPAIGN_LOGIN"] = str(self._cluster.login())
        with (self._folder / f"worker-{self._started:03}.log").open("wb") as log:
            worker = subprocess.Popen(
                [
                    sys.executable,
                    "-X",
                    "faulthandler",
                    "-m",
                    "effactor",
                    "worker",
                    "brokers.campaign_worker",
                ],
                cwd=Path(__file__).parents[1],
                env=os.environ | variables,
                stdout=log,
                stderr=log,
            )
        self._stack.enter_context(worker)
        self._stack.callback(worker.kill)
        self._running.append(worker)
        return worker

    def _until_served_by(self, *workers: subprocess.Popen[bytes]) -> None:
        """Wait until each partition of the totals and each of these workers has had new events."""
        results = self.load.results
        first = self.load.orders
        pids = {worker.pid for worker in workers}

        def is_served() -> bool:
            counts = [each for each in results.counts[-2000:] if each.order >= first]
            pairs = [each for each in results.pairs[-2000:] if each.order >= first]
            customers = {each.order % _CUSTOMERS for each in counts if each.worker in pids}
            are_counting = pids <= {each.worker for each in counts}
            are_pairing = pids <= {each.worker for each in pairs}
            return are_counting and are_pairing and len(customers) == _CUSTOMERS

        self._wait_for(is_served, f"{len(workers)} workers share the events")

    def _wait_for(self, is_true: Callable[[], object], what: str) -> None:
        def is_reached() -> object:
            if self._loading.done():
                self._loading.result()
            for worker in self._running:
                assert worker.poll() is None, f"a worker has ended with {worker.returncode}"
            return is_true()

        began = monotonic()
        block_until(is_reached, what, 300)
        print(f"{monotonic() - began:5.1f} s until {what}")  # noqa: T201 - shown after a failure


def _has_paused(worker: subprocess.Popen[bytes]) -> bool:
    return os.waitid(os.P_PID, worker.pid, os.WSTOPPED | os.WNOHANG) is not None


@contextmanager
def new_campaign(cluster: SecuredCluster, folder: Path) -> Generator[Campaign]:
    """Run the load and one worker, which has the rights that the page lists."""
    cluster.allow(acls_of_the_guide(APP, INPUTS, OUTPUTS))
    cluster.create(INPUTS | dict.fromkeys(OUTPUTS, 1))
    with ExitStack() as stack:
        stack.callback(_print_logs, folder)
        yield Campaign(cluster, folder, stack)


def _print_logs(folder: Path) -> None:
    for file in sorted(folder.glob("worker-*.log")):
        print(file.name, file.read_text(encoding="utf-8"), sep="\n")  # noqa: T201 - as above
