"""The app of `kafka_campaign`: `effactor worker campaign_worker` is one of its workers.

After SIGUSR1 it kills itself, and after SIGUSR2 it pauses, in the middle of a later event. With
the variable PAUSE_IN_RESTORE, it pauses after the first page of a restore of its totals.
"""

import os
import signal
from collections.abc import AsyncIterator, Mapping
from datetime import datetime
from pathlib import Path
from typing import Any, Final
from unittest.mock import patch

from effactor.brokers import KafkaBroker
from effactor.stream_agents import App, Record, StreamT, tumbling
from effactor.topics._changelog import Changelog, ChangelogPage, ReceivePage
from effactor_interpreters.brokers.kafka import scan
from effactor_interpreters.brokers.kafka.settings import checked_config

APP: Final = "campaign"
SESSION_TIMEOUT: Final = 6
WINDOW: Final = 5
WITHIN: Final = 2
LATE: Final = 2


class Order(Record):
    id: int
    customer: str
    region: str
    at: float
    padding: int = 0  # bytes that it adds to the entry of its customer


class Payment(Record):
    id: int
    at: float


class Total(Record):
    count: int = 0
    padding: str = ""


class Counted(Record):
    order: int
    count: int
    worker: int


class ClosedWindow(Record):
    region: str
    start: int
    count: int
    worker: int


class Pair(Record):
    order: int
    payment: int | None
    worker: int


login = checked_config(Path(os.environ.get("CAMPAIGN_LOGIN", os.devnull)))
broker = KafkaBroker(
    os.environ.get("CAMPAIGN_SERVERS", "localhost"),
    session_timeout=SESSION_TIMEOUT,
    config=login | {"batch.size": 2**15, "queued.max.messages.kbytes": 2**5},
    topic_config={"segment.ms": 20_000},  # so that changelogs are compacted while the test runs
)
app = App(APP, broker=broker)
orders = app.topic("orders", value_type=Order)
payments = app.topic("payments", value_type=Payment)
counts = app.topic("counts", value_type=Counted)
receipts = app.topic("receipts", value_type=int)
windows = app.topic("windows", value_type=ClosedWindow)
pairs = app.topic("pairs", value_type=Pair)
signals_to_come: list[int] = []  # each event sends the last one; signal 0 does nothing


async def report(region: str, start: datetime, count: int) -> None:
    await windows.send(value=ClosedWindow(region, int(start.timestamp()), count, os.getpid()))


totals = app.Table("totals", default=Total)
by_time = tumbling(WINDOW, time="at", late=LATE)
sales = app.Table("sales", default=int, windows=by_time, on_window_close=report)


@app.agent(orders, name="count", sink=[counts])
async def count(stream: StreamT[Order]) -> AsyncIterator[Counted]:
    async for order in stream.group_by("customer"):
        total = Total(totals[order.customer].count + 1, "x" * order.padding)
        totals[order.customer] = total
        await receipts.send(value=order.id)
        if signals_to_come:
            os.kill(os.getpid(), signals_to_come.pop())
        yield Counted(order.id, total.count, os.getpid())


@app.agent(orders, name="sell")
async def sell(stream: StreamT[Order]) -> None:
    async for order in stream.group_by("region"):
        sales[order.region] += 1


@app.agent(orders, name="pair", sink=[pairs])
async def pair(stream: StreamT[Order]) -> AsyncIterator[Pair]:
    both = stream & payments.stream()
    async for order, payment in both.join("id", within=WITHIN, time="at", late=LATE, how="left"):
        yield Pair(order.id, None if payment is None else payment.id, os.getpid())


@app.task
async def await_faults() -> None:
    def plan_fault(received: int, _frame: object) -> None:
        fault = signal.SIGKILL if received == signal.SIGUSR1 else signal.SIGSTOP
        signals_to_come.extend([fault, *[0] * 20])

    signal.signal(signal.SIGUSR1, plan_fault)
    signal.signal(signal.SIGUSR2, plan_fault)


def pause_in_restore(note: Path) -> None:
    """Pause once, when a partition of the totals is half read, and name it in a file."""
    restore = broker._backend.restore
    # With the broker's `config`, a restore now fetches less than 100 kB of a partition ahead.
    patch.object(scan, "_FETCH_BYTES", 2**14).start()

    async def watched(
        changelog: Changelog, positions: Mapping[int, Any], receive: ReceivePage
    ) -> dict[int, Any]:
        def receive_and_pause(page: ChangelogPage) -> bool:
            is_wanted = receive(page)
            is_half_read = is_wanted and bool(page.entries) and not page.is_last
            if is_half_read and "totals" in changelog.name and not note.exists():
                note.write_text(f"{changelog.name} {page.partition}", encoding="utf-8")
                os.kill(os.getpid(), signal.SIGSTOP)
            return is_wanted

        return await restore(changelog, positions, receive_and_pause)

    patch.object(broker._backend, "restore", watched).start()


if "PAUSE_IN_RESTORE" in os.environ:
    pause_in_restore(Path(os.environ["PAUSE_IN_RESTORE"]))
