"""A bank searches the transfers of a day for fraud: `python bank.py 100000`."""

import asyncio
import sys
from collections import Counter
from collections.abc import AsyncIterator, Callable

from effactor.interpreters import MemoryBroker
from effactor.stream_agents import App, Record, StreamT, tumbling
from transfers import Payment, Transfer, a_day


class Alert(Record):
    rule: str
    transfer: Transfer


broker = MemoryBroker()
app = App("bank", broker=broker)
branches = app.topic("transfers")  # for senders, whose data is not checked
transfers = app.topic("transfers", value_type=Transfer)
payments = app.topic("payments", value_type=Payment)
alerts = app.topic("alerts", value_type=Alert)

# For each account, the transfers of ten minutes: amounts by id.
recent = app.Table(
    "recent", default=dict[int, int], windows=tumbling(600, time=Transfer.at, late=120)
)
found: Counter[str] = Counter()


@app.agent(transfers, sink=[alerts])
async def watch(stream: StreamT[Transfer]) -> AsyncIterator[Alert]:
    async for transfer in stream:
        for known in recent[transfer.account].values():
            if transfer.id in known:
                yield Alert("repeated transfer", transfer)
                continue
            before = sum(known.values())
            known[transfer.id] = transfer.cents
            if len(known) == 8:
                yield Alert("8 transfers in 10 minutes", transfer)
            if before <= 1_000_000 < before + transfer.cents:
                yield Alert("10,000 euros in 10 minutes", transfer)


# Each payment that a shop expects, together with its transfer.
orders = transfers.stream(group="shops").filter(lambda transfer: transfer.order is not None)
paid = (payments.stream(group="shops") & orders).join("order", within=300, time="at", late=120)


@app.task
async def compare() -> None:
    async for payment, transfer in paid:
        found["orders paid"] += 1
        if payment.cents != transfer.cents:
            await alerts.send(value=Alert("wrong amount", transfer))


@app.agent(alerts)
async def report(stream: StreamT[Alert]) -> None:
    async for alert in stream:
        found[alert.rule] += 1


async def main(number: int) -> None:
    async with app:
        # The join would miss events that are sent before it subscribes.
        await until(lambda: broker.members("transfers", "shops") > 0)
        for sent, event in enumerate(a_day(number), 1):
            if isinstance(event, Payment):
                await payments.send(value=event)
            else:
                await branches.send(value=event)
            if sent % 10_000 == 0:
                await until(all_is_handled)  # a MemoryBroker keeps a limited number of events
                print(f"{sent:>9,} events, {found.total():>6,} found", flush=True)
        await until(all_is_handled)


def all_is_handled() -> bool:
    return not any(broker.unacknowledged())


async def until(condition: Callable[[], bool]) -> None:
    while not condition():  # noqa: ASYNC110 - brokers have no event to wait for
        await asyncio.sleep(0.01)


if __name__ == "__main__":
    asyncio.run(main(int(sys.argv[1])))
    for what, times in found.most_common():
        print(f"{times:>9,} {what}")
