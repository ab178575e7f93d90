"""One worker of `on_kafka.py`: `python -P kafka_workers.py LIBRARY WORK SERVER TOPIC EVENTS`.

It reads JSON into a model, and adds a field to a dict ("read") or to a table with a changelog
("table"), whose values may be records that it changes in place ("records"). The time runs from the
end of a warm-up until the worker has committed and stopped.
Each library is imported only by its worker, because the others have an environment of their own.
"""

import asyncio
import json
import logging
import os
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import Any
from uuid import uuid4

LIBRARY, WORK, SERVER, TOPIC = sys.argv[1:5]
EVENTS = int(sys.argv[5])
WARM = EVENTS // 100
EARLY = EVENTS // 12
LATE = EVENTS * 10 // 12
MARKS = frozenset({WARM, EARLY, LATE, EVENTS})


class Meter:
    """Counts events. Memory is read while a backlog still fills the client's buffers."""

    def __init__(self) -> None:
        self.events = 0
        self.began = 0.0
        self.ended = 0.0
        self.memory: dict[int, int] = {}
        self.at_end: Callable[[], object] = list

    def count(self) -> None:
        self.events += 1
        if self.events in MARKS:
            pages = int(Path("/proc/self/statm").read_text(encoding="ascii").split()[1])
            self.memory[self.events] = pages * os.sysconf("SC_PAGE_SIZE")
            if self.events == WARM:
                self.began = time.process_time()
            elif self.events == EVENTS:
                self.at_end()

    def stop(self) -> None:
        self.ended = time.process_time()

    def report(self, total: int) -> None:
        seconds = (self.ended - self.began) / (EVENTS - WARM)
        memory = [self.memory[EARLY], self.memory[LATE]]
        print(json.dumps({"seconds": seconds, "total": total, "memory": memory}), flush=True)


@dataclass
class Account:
    cents: int = 0
    orders: int = 0


meter = Meter()


async def with_agent(app: Any, model: type) -> None:
    """Run an app of effactor or of Faust."""
    totals: Any = (
        app.Table("totals", default=int) if WORK == "table" else defaultdict[str, int](int)
    )
    if WORK == "records":
        totals = app.Table("accounts", default=Account)
    has_ended = asyncio.Event()
    meter.at_end = has_ended.set

    async def add(orders: Any) -> None:
        async for order in orders:
            totals[order.customer] += order.amount
            meter.count()

    async def add_in_place(orders: Any) -> None:
        async for order in orders:
            account = totals[order.customer]
            account.cents += order.amount
            account.orders += 1
            meter.count()

    app.agent(app.topic(TOPIC, value_type=model))(add_in_place if WORK == "records" else add)
    await app.start()
    await has_ended.wait()
    await app.stop()
    meter.stop()
    if LIBRARY == "effactor" and WORK != "read":  # only its agent can read the table itself
        values = (await totals.snapshot()).values()
        meter.report(sum(value.cents if WORK == "records" else value for value in values))
        await app.stop()
    else:
        meter.report(sum(totals.values()))


async def effactor() -> None:
    from effactor.stream_agents import App, Record

    class Order(Record):
        customer: str
        amount: int

    await with_agent(App(uuid4().hex, broker=f"kafka://{SERVER}"), Order)


async def faust() -> None:
    """Use its defaults, which have no transactions. It finds orjson and its compiled parts."""
    faust: Any = import_module("faust")

    class Order(faust.Record):  # type: ignore[misc]  # the type checkers do not have Faust
        customer: str
        amount: int

    app = faust.App(uuid4().hex, broker=f"kafka://{SERVER}", web_enabled=False, topic_partitions=4)
    app.finalize()
    await with_agent(app, Order)
    os._exit(0)  # it leaves threads behind


def quixstreams() -> None:
    """Use its defaults: a commit every 5 seconds. Its model is not validated."""

    @dataclass(slots=True)
    class Order:
        customer: str
        amount: int

    app: Any = import_module("quixstreams").Application(
        SERVER,
        consumer_group=uuid4().hex,
        auto_offset_reset="earliest",
        loglevel=None,
        processing_guarantee="at-least-once" if WORK == "read" else "exactly-once",
    )
    totals = defaultdict[str, int](int)
    meter.at_end = app.stop

    def read(value: Any) -> None:
        order = Order(**value)
        totals[order.customer] += order.amount
        meter.count()

    def add(value: Any, state: Any) -> None:
        order = Order(**value)
        total = totals[order.customer] = state.get("total", 0) + order.amount
        state.set("total", total)
        meter.count()

    def add_to_record(value: Any, state: Any) -> None:
        order = Order(**value)
        account = state.get("account", {"cents": 0, "orders": 0})  # its state holds plain JSON
        account["cents"] += order.amount
        account["orders"] += 1
        state.set("account", account)
        totals[order.customer] = account["cents"]
        meter.count()

    orders = app.dataframe(app.topic(TOPIC))
    handle = {"read": read, "table": add, "records": add_to_record}[WORK]
    orders.update(handle, stateful=WORK != "read")
    app.run()
    meter.stop()
    meter.report(sum(totals.values()))


logging.disable(logging.WARNING)
if LIBRARY == "quixstreams":
    quixstreams()
else:
    asyncio.run(effactor() if LIBRARY == "effactor" else faust())
