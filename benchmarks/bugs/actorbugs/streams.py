"""What people take for granted of streams: that events come in order, in time, and one by one."""

import asyncio
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from typing import Any

from benchmarks.bugs.actorbugs.bug import Bug
from effactor.stream_agents import App, Record, StreamT, tumbling

# ---------------------------------------------------------------- the last one to come


class Reading(Record):
    degrees: int
    at: int


async def latest_by_arrival(*, by_time: bool = False) -> None:
    app = App("weather")
    latest = app.Table("latest", default=lambda: Reading(0, at=0), type=Reading)

    @app.agent(app.topic("readings", value_type=Reading))
    async def keep(stream: StreamT[Reading]) -> None:
        async for reading in stream:
            # Bug: the reading that comes last may be an old one.
            if not by_time or reading.at > latest["roof"].at:
                latest["roof"] = reading

    async with app:
        readings = [Reading(18, at=1), Reading(21, at=2)]
        await asyncio.gather(*(keep.cast(reading, key="roof") for reading in readings))
        await asyncio.sleep(1)
        kept = await latest.snapshot()
        assert kept["roof"].degrees == 21, "an old reading has replaced the new one"


async def latest_by_arrival_fixed() -> None:
    await latest_by_arrival(by_time=True)


# ---------------------------------------------------------------- the minute of the clock


class Click(Record):
    at: datetime


async def window_of_the_clock(*, time: str | None = None) -> None:
    app = App("shop")
    # Bug: without `time=`, a click belongs to the minute in which it is sent.
    clicks = app.Table("clicks", default=int, windows=tumbling(60, time=time, late=60))

    @app.agent(app.topic("clicks", value_type=Click))
    async def count(stream: StreamT[Click]) -> None:
        async for _ in stream:
            clicks["home"] += 1

    await asyncio.sleep(max(0, 59 - datetime.now(UTC).second))  # until the minute is nearly over
    async with app:
        now = app._connected().system.now()  # noqa: SLF001 - the clock of the app
        end = now.replace(second=0, microsecond=0) + timedelta(minutes=1)
        left = (end - now).total_seconds()

        async def visit() -> None:
            await asyncio.sleep(left - 0.005)
            await count.cast(Click(end - timedelta(seconds=0.005)), key="home")

        await asyncio.gather(visit(), asyncio.sleep(left))
        await asyncio.sleep(1)
        counted = (await clicks.snapshot())["home"]
        assert list(counted) == [end - timedelta(minutes=1)], "a click is in the next minute"


async def window_of_the_clock_fixed() -> None:
    await window_of_the_clock(time="at")


# ---------------------------------------------------------------- a reply before the change


async def replied_too_early(*, asks_the_owner: bool = False) -> None:
    app = App("bank")
    balances = app.GlobalTable("balances", default=int)

    @app.agent(name="deposit", tables=[balances])
    async def deposit(stream: StreamT[int]) -> AsyncIterator[int]:
        async for cents in stream:
            balances["Ada"] += cents
            yield balances["Ada"]

    @app.agent(name="balance")
    async def balance(stream: StreamT[str]) -> AsyncIterator[int]:
        async for name in stream:
            # Bug: who has the reply may look before the change has reached this replica.
            yield balances[name]

    async with app:
        await deposit.ask(500)
        cents = await (deposit.ask(0) if asks_the_owner else balance.ask("Ada"))
        assert cents == 500, "the deposit is done, but the balance is old"


async def replied_too_early_fixed() -> None:
    await replied_too_early(asks_the_owner=True)


# ---------------------------------------------------------------- two topics, read as one


class Rate(Record):
    currency: str
    euros: int


class Price(Record):
    currency: str
    amount: int


async def rate_after_price(*, joins: bool = False) -> None:
    app = App("exchange")
    rates = app.topic("rates", value_type=Rate)
    prices = app.topic("prices", value_type=Price)
    known: dict[str, int] = {}
    euros: list[int] = []

    @app.task
    async def convert() -> None:
        both: Any = rates.stream() & prices.stream()
        if joins:
            async for rate, price in both.join("currency", within=60):
                euros.append(price.amount * rate.euros)
            return
        async for item in both:
            if isinstance(item, Rate):
                known[item.currency] = item.euros
            else:
                # Bug: nothing says that the rate comes first.
                euros.append(item.amount * known.get(item.currency, 0))

    async with app:
        await asyncio.sleep(1)
        await asyncio.gather(rates.send(value=Rate("GBP", 2)), prices.send(value=Price("GBP", 10)))
        await asyncio.sleep(1)
        assert euros == [20], f"10 pounds are {euros} euros"


async def rate_after_price_fixed() -> None:
    await rate_after_price(joins=True)


BUGS = (
    Bug(
        "latest_by_arrival",
        "the value that comes last is kept, though it is older than the one before",
        "event time and processing time; Akidau et al., The Dataflow Model (2015)",
        "order violation",
        None,
        1,
        latest_by_arrival,
        latest_by_arrival_fixed,
    ),
    Bug(
        "window_of_the_clock",
        "an event is counted in the minute in which it is sent",
        "event time and processing time; Akidau et al., The Dataflow Model (2015)",
        "timeout race",
        None,
        1,
        window_of_the_clock,
        window_of_the_clock_fixed,
    ),
    Bug(
        "replied_too_early",
        "an agent replies before its change has reached the replica that another reads",
        "read your writes; Terry et al., Session Guarantees (1994)",
        "atomicity violation",
        None,
        1,
        replied_too_early,
        replied_too_early_fixed,
    ),
    Bug(
        "rate_after_price",
        "of two topics that are read as one, the wrong one comes first",
        "joins of streams; Kleppmann, Designing Data-Intensive Applications (2017), chapter 11",
        "order violation",
        None,
        1,
        rate_after_price,
        rate_after_price_fixed,
    ),
)
