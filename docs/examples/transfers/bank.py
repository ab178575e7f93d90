"""A bank searches the transfers of a day for fraud: `python bank.py 100000`."""

import asyncio
import os
import sys
from collections.abc import AsyncIterator

from effactor.brokers import KafkaBroker, MemoryBroker
from effactor.stream_agents import App, Record, StreamT, tumbling
from transfers import Event, Payment, Transfer, a_day


class Finding(Record):
    what: str
    about: str


url = os.environ.get("EFFACTOR_BROKER", "")
broker = (
    KafkaBroker(url, session_timeout=6) if url.startswith("kafka://") else MemoryBroker(encode=True)
)
app = App("bank", broker=broker)
branches = app.topic("transfers", partitions=4)  # for senders, whose data is not checked
transfers = app.topic("transfers", value_type=Transfer, partitions=4)  # by account
payments = app.topic("payments", value_type=Payment, partitions=4)  # by order
findings = app.topic("findings", value_type=Finding, partitions=1)

# For each account, the transfers of ten minutes: amounts by id.
recent = app.Table(
    "recent", default=dict[int, int], windows=tumbling(600, time=Transfer.at, late=120)
)
open_orders = app.Table("open-orders", default=int)  # cents by order
found = app.Table("found", default=int)  # any key is allowed, because `findings` has one partition


@app.agent(transfers, sink=[findings])
async def watch(stream: StreamT[Transfer]) -> AsyncIterator[Finding]:
    async for transfer in stream:
        for known in recent[transfer.account].values():
            if transfer.id in known:
                yield Finding("repeated transfer", transfer.account)
                continue
            before = sum(known.values())
            known[transfer.id] = transfer.cents
            if len(known) == 8:
                yield Finding("8 transfers in 10 minutes", transfer.account)
            if before <= 1_000_000 < before + transfer.cents:
                yield Finding("10,000 euros in 10 minutes", transfer.account)
            if transfer.order is not None:
                paid = Payment(transfer.order, transfer.cents, transfer.at)
                await payments.send(key=paid.order, value=paid)


# Each order comes twice, in any order: as the shop expects it, and as it was paid.
@app.agent(payments, sink=[findings])
async def compare(stream: StreamT[Payment]) -> AsyncIterator[Finding]:
    async for payment in stream:
        if payment.order not in open_orders:
            open_orders[payment.order] = payment.cents
            continue
        yield Finding("orders paid", f"order {payment.order}")
        if open_orders.pop(payment.order) != payment.cents:
            yield Finding("wrong amount", f"order {payment.order}")


@app.agent(findings)
async def report(stream: StreamT[Finding]) -> None:
    async for finding in stream:
        found[finding.what] += 1


async def send(event: Event) -> None:
    if isinstance(event, Payment):
        await payments.send(key=event.order, value=event)
    elif isinstance(event, Transfer):
        await transfers.send(key=event.account, value=event)
    else:
        await branches.send(value=event)


async def all_is_handled() -> None:
    for name in "transfers", "payments", "findings":  # each agent sends to later ones
        while any(any(group.behind) for group in await broker.groups(name)):  # noqa: ASYNC110 - brokers have no event to wait for
            await asyncio.sleep(0.05)


async def show_progress(sent: int) -> None:
    totals = await found.snapshot()
    print(f"{sent:>9,} events, {sum(totals.values()):>6,} found", flush=True)


async def main(number: int) -> dict[str, int]:
    async with app:
        for sent, event in enumerate(a_day(number), 1):
            await send(event)
            if sent % 10_000 == 0:
                await all_is_handled()
                await show_progress(sent)
        await all_is_handled()
        return await found.snapshot()


if __name__ == "__main__":
    totals = asyncio.run(main(int(sys.argv[1])))
    for what in sorted(totals, key=lambda what: -totals[what]):
        print(f"{totals[what]:>9,} {what}")
