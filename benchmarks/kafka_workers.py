"""One worker of `on_kafka.py`: `python -P kafka_workers.py LIBRARY WORK SERVER TOPIC EVENTS`.

It reads JSON into a model, and adds a field to a dict ("read") or to a table with a changelog
("table"). The table may have "windows". Its values may be "records" that the worker changes in
place, also in "batches", or long lists of "numbers" or "dataclasses". The work "calls" is that of
"records", but counts function calls. The time runs from the end of a warm-up until the worker has
committed and stopped.
Each library is imported only by its worker, because the others have an environment of their own.
"""

import asyncio
import json
import logging
import os
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable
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
COUNTED = range(EARLY, EVENTS // 2)  # ends early, because the last events were read in advance
ITEMS = 1000  # in a long list
BATCH = 1000
WINDOW = 365 * 86400  # seconds; no window closes
SLOWDOWN = 10 if WORK == "calls" else 1
"""Counting slows a worker down, so it would save its table after fewer events than it really does.

To make up for that, both libraries wait this many times longer between two saves.
"""


class Meter:
    """Counts events. Memory is read while a backlog still fills the client's buffers."""

    def __init__(self) -> None:
        self.events = 0
        self.began = 0.0
        self.ended = 0.0
        self.memory: dict[int, int] = {}
        self.at_end: Callable[[], object] = list
        self.profile = defaultdict[str, int](int)

    def count_calls(self) -> None:
        """Count calls as `call_counts.py` does, which the other libraries cannot import."""

        def on_event(_frame: object, event: str, _argument: object) -> None:
            if self.events in COUNTED:
                self.profile[event] += 1

        threading.setprofile(on_event)
        sys.setprofile(on_event)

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
        calls = [self.profile[event] / len(COUNTED) for event in ("call", "c_call")]
        result = {"seconds": seconds, "total": total, "memory": memory, "calls": calls}
        print(json.dumps(result), flush=True)


@dataclass
class Account:
    cents: int = 0
    orders: int = 0


meter = Meter()


async def add_to_numbers(totals: Any, orders: Any) -> None:
    async for order in orders:
        totals[order.customer] += order.amount
        meter.count()


async def add_to_records(accounts: Any, orders: Any) -> None:
    async for order in orders:
        account = accounts[order.customer]
        account.cents += order.amount
        account.orders += 1
        meter.count()


async def add_in_batches(accounts: Any, orders: Any) -> None:
    async for batch in orders.batch(BATCH, within=0.1):
        for order in batch:
            account = accounts[order.customer]
            account.cents += order.amount
            account.orders += 1
            meter.count()


async def add_to_first_number(lists: Any, orders: Any) -> None:
    async for order in orders:
        lists[order.customer][0] += order.amount
        meter.count()


async def add_to_first_record(lists: Any, orders: Any) -> None:
    async for order in orders:
        lists[order.customer][0].cents += order.amount
        meter.count()


def many_numbers() -> list[int]:
    return list(range(ITEMS))


def many_accounts() -> list[Account]:
    return [Account(number) for number in range(ITEMS)]


@dataclass
class Work:
    """A table, the loop that changes it, and how to read the sum of the amounts from a value."""

    table: Any
    loop: Callable[[Any, Any], Awaitable[None]]
    amount_in: Callable[[Any], int]


def work_of(app: Any) -> Work:
    match WORK:
        case "read":
            return Work(defaultdict[str, int](int), add_to_numbers, int)
        case "table":
            return Work(app.Table("totals", default=int), add_to_numbers, int)
        case "windows":
            from effactor.stream_agents import tumbling

            table = app.Table("totals", default=int, windows=tumbling(WINDOW))
            return Work(table, add_to_numbers, lambda windows: sum(windows.values()))
        case "numbers":
            table = app.Table("lists", type=list[int], default=many_numbers)
            return Work(table, add_to_first_number, lambda numbers: numbers[0])
        case "dataclasses":
            table = app.Table("lists", type=list[Account], default=many_accounts)
            return Work(table, add_to_first_record, lambda accounts: accounts[0].cents)
        case _:
            loop = add_in_batches if WORK == "batches" else add_to_records
            return Work(app.Table("accounts", default=Account), loop, lambda account: account.cents)


async def with_agent(app: Any, model: type) -> None:
    """Run an app of effactor or of Faust."""
    work = work_of(app)
    totals = work.table
    has_ended = asyncio.Event()
    meter.at_end = has_ended.set

    async def add(orders: Any) -> None:
        await work.loop(totals, orders)

    app.agent(app.topic(TOPIC, value_type=model))(add)
    await app.start()
    await has_ended.wait()
    await app.stop()
    meter.stop()
    if LIBRARY == "effactor" and WORK != "read":  # only its agent can read the table itself
        meter.report(sum(map(work.amount_in, (await totals.snapshot()).values())))
        await app.stop()
    else:
        meter.report(sum(totals.values()))


async def effactor() -> None:
    from effactor.stream_agents import App, Record

    class Order(Record):
        customer: str
        amount: int

    consumer: Any = import_module("effactor.stream_agents._loop.consumer")
    consumer._ACKNOWLEDGE_INTERVAL *= SLOWDOWN  # noqa: SLF001 - no option sets it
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
        commit_interval=5 * SLOWDOWN,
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

    def add_to_number_in_list(value: Any, state: Any) -> None:
        order = Order(**value)
        numbers = state.get("list") or many_numbers()
        numbers[0] += order.amount
        state.set("list", numbers)
        totals[order.customer] = numbers[0]
        meter.count()

    def add_to_record_in_list(value: Any, state: Any) -> None:
        order = Order(**value)
        accounts = state.get("list") or [vars(account) for account in many_accounts()]
        accounts[0]["cents"] += order.amount
        state.set("list", accounts)
        totals[order.customer] = accounts[0]["cents"]
        meter.count()

    def amount_of(value: Any) -> int:
        return Order(**value).amount

    def on_window(window: Any, key: str, _timestamp: int, _headers: object) -> None:
        totals[key] = window["value"]
        meter.count()

    orders = app.dataframe(app.topic(TOPIC))
    if WORK == "windows":
        sums = orders.apply(amount_of).tumbling_window(WINDOW * 1000).sum().current()
        sums.update(on_window, metadata=True)
    else:
        handlers = {
            "read": read,
            "table": add,
            "records": add_to_record,
            "calls": add_to_record,
            "numbers": add_to_number_in_list,
            "dataclasses": add_to_record_in_list,
        }
        orders.update(handlers[WORK], stateful=WORK != "read")
    app.run()
    meter.stop()
    meter.report(sum(totals.values()))


logging.disable(logging.WARNING)
if WORK == "calls":
    meter.count_calls()
if LIBRARY == "quixstreams":
    quixstreams()
else:
    asyncio.run(effactor() if LIBRARY == "effactor" else faust())
