"""Before a worker handles an event of a partition that is new to it, its tables are up to date."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import Any, Final

import pytest
from redis_servers import RedisServer, VirtualTime, new_prefix
from worlds import FakeClockLoop

from effactor.interpreters import RedisBroker, RedisModel
from effactor.stream_agents import App, StreamT
from effactor.topics import Broker, Subscription, topic

SESSION_TIMEOUT: Final = 10


class Shop:
    """One process. An event adds 1 to its item; "-tea" removes tea."""

    def __init__(self, name: str, broker: Broker, *, works: bool = True) -> None:
        self.broker = broker
        self.app = App(name, broker=broker)
        self.sales = self.app.topic(f"{name}-sales", value_type=str, partitions=1)
        self.sold = self.app.Table("sold", default=int)
        self.handled = 0
        if works:
            self.app.agent(self.sales, name="count")(self.count)

    async def count(self, stream: StreamT[str]) -> None:
        async for item in stream:
            if item.startswith("-"):
                del self.sold[item[1:]]
            else:
                self.sold[item] += 1
            self.handled += 1

    async def sell(self, *items: str) -> None:
        for item in items:
            await self.sales.send(value=item)


async def until(is_true: Callable[[], object]) -> None:
    async with asyncio.timeout(100):
        while not is_true():  # noqa: ASYNC110 - a table has no event
            await asyncio.sleep(0.05)


class Line:
    """The connections of one process to Redis. Its inbox can lag, and they can be cut."""

    def __init__(self, server: Any) -> None:
        self.server = server
        self.lag = 0.0
        self.is_cut = False

    def new_client(self) -> Any:
        client = self.server.new_client()
        send, receive, lags = client.send, client.receive, False

        async def sent(commands: Sequence[tuple[Any, ...]]) -> None:
            nonlocal lags
            if self.is_cut:
                raise ConnectionResetError("cut")
            lags = commands[0][0] == "XREAD"
            await send(commands)

        async def received() -> Any:
            reply = await receive()
            await asyncio.sleep(self.lag if lags else 0)
            if self.is_cut:
                raise ConnectionResetError("cut")
            return reply

        client.send, client.receive = sent, received
        return client


NewShop = Callable[..., tuple[Shop, Line]]


@pytest.fixture(
    params=[
        pytest.param("model", marks=pytest.mark.redis_model),
        pytest.param("redis", marks=pytest.mark.slow),
    ]
)
def on_redis(request: pytest.FixtureRequest) -> Callable[[Callable[[NewShop], Any]], Any]:
    """Run a scenario by a virtual clock. It makes processes that share a server."""
    real: RedisServer | None = None
    if request.param == "redis":
        real = request.getfixturevalue("redis_server")

    async def body(scenario: Callable[[NewShop], Any]) -> Any:
        server, prefix = RedisModel() if real is None else VirtualTime(real), new_prefix()

        def new_shop(*, works: bool = True) -> tuple[Shop, Line]:
            line = Line(server)
            broker = RedisBroker(line, prefix=prefix, session_timeout=SESSION_TIMEOUT)
            return Shop("shop", broker, works=works), line

        return await scenario(new_shop)

    def run(scenario: Callable[[NewShop], Any]) -> Any:
        with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
            return runner.run(body(scenario))

    return run


def test_a_new_owner_waits_for_a_changelog_that_lags_on_redis(on_redis: Any) -> None:
    async def scenario(new_shop: NewShop) -> None:
        (first, _), (second, line) = new_shop(), new_shop()
        await first.app.start()
        await first.sell("tea")
        await until(lambda: first.handled)
        async with second.app:
            line.lag = 2
            for count in range(2, 12):
                await first.sell("tea")
                await until(lambda: first.handled == count)  # noqa: B023 - it is used at once
            await first.app.stop()
            for _ in range(50):
                await second.sell("tea")
                await asyncio.sleep(0.3)
            await until(lambda: second.handled == 50)
            line.lag = 0
        async with (reader := new_shop(works=False)[0]).app:
            assert reader.sold["tea"] == 61

    on_redis(scenario)


@pytest.mark.parametrize("works", [True, False], ids=["worker", "reader"])
def test_a_process_that_redis_has_forgotten_reads_its_tables_again(
    on_redis: Any, works: bool
) -> None:
    async def scenario(new_shop: NewShop) -> None:
        (other, _), (away, line) = new_shop(), new_shop(works=works)
        async with other.app:  # each way in which a key becomes known: at the start, and later
            await other.sell("tea", "milk", "rum")
            await until(lambda: other.handled == 3)
            await asyncio.sleep(1)
            await away.app.start()
            await other.sell("salt")
            await until(lambda: "salt" in away.sold)
            line.is_cut = True
            await asyncio.sleep(4 * SESSION_TIMEOUT)
            await other.sell("tea", "-milk", "-salt", "rice", "tea")
            await until(lambda: other.sold["tea"] == 3)
        async with (last := new_shop(works=not works)[0]).app:
            await last.sell("tea", "milk")
            line.is_cut, line.lag = False, 1
            right = {"tea": 4, "rum": 1, "rice": 1, "milk": 1}
            await until(lambda: dict(last.sold) == dict(away.sold) == right)
            line.lag = 0
            await away.app.stop()

    on_redis(scenario)


def test_a_member_waits_also_if_its_process_has_not_noticed_that_it_is_forgotten(
    on_redis: Any,
) -> None:
    async def scenario(new_shop: NewShop) -> None:
        (other, _), (away, line) = new_shop(), new_shop(works=False)
        broker: Any = away.broker
        jobs = Subscription(topic("jobs", int, partitions=1), group="workers")
        async with other.app, away.app:
            broker.begin(jobs)
            await broker.publish(jobs.topics, 1, None, None)
            await broker.session.call(("DEL", broker.session.inbox.key))  # as after a pause
            await other.sell("tea")
            await until(lambda: other.handled)
            line.lag = 1
            member = broker.join(jobs, lambda: None)
            await until(member.take)
            assert away.sold["tea"] == 1
            line.lag = 0
            member.leave()

    on_redis(scenario)


def test_a_key_that_a_worker_has_stored_and_never_heard_of_is_removed_too(on_redis: Any) -> None:
    async def scenario(new_shop: NewShop) -> None:
        (away, line), (other, _) = new_shop(), new_shop()
        async with away.app:
            line.lag = 2
            await away.sell("tea")
            await until(lambda: away.handled)
            await asyncio.sleep(0.1)
            line.is_cut = True
            async with other.app:
                await other.sell("-tea", "milk")
                await until(lambda: "milk" in other.sold)
                await asyncio.sleep(2 * SESSION_TIMEOUT)
            line.is_cut, line.lag = False, 0
            await until(lambda: dict(away.sold) == {"milk": 1})

    on_redis(scenario)
