"""What can go wrong between a process and a real Redis server.

What `RedisBroker` has in common with other brokers is in test_all_brokers.py and test_brokers.py.
"""

from __future__ import annotations

import asyncio
import logging
import socket
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import pytest
from redis_servers import RedisServer, VirtualTime, new_prefix
from worlds import FakeClockLoop

from effactor import Actor, ActorRef, ActorSystem, stream_agents
from effactor.interpreters import RedisBroker, RedisMailbox, RedisModel
from effactor.stream_agents import App
from effactor.topics import Codec, Subscription, topic

if TYPE_CHECKING:
    from collections.abc import Coroutine


@dataclass(frozen=True)
class Order:
    number: int


URL: Any = "redis://ali:sesame@host"

orders = topic("orders", Order)
billing = Subscription(orders, group="billing", lease=30)
audit = Subscription(orders, group="audit")


def run(main: Coroutine[Any, Any, Any]) -> Any:
    """Run it by a virtual clock, which waits for nobody but who connects by `VirtualTime`."""
    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        return runner.run(main)


@pytest.fixture
def server(start_redis: Callable[..., RedisServer]) -> RedisServer:
    """A server that may be stopped. It keeps its data."""
    return start_redis("--appendonly", "yes")


async def take(loop: Any, count: int) -> list[int]:
    return [(await anext(loop)).number for _ in range(count)]


# ---------------------------------------------------------------- the pitfalls of Redis Streams


def test_a_blocking_read_outlasts_the_socket_timeout_of_the_client(
    redis_server: RedisServer,
) -> None:
    async def main() -> Any:
        time = VirtualTime(redis_server, "?socket_timeout=1")
        broker = RedisBroker(time, prefix=new_prefix(), session_timeout=1000)
        async with ActorSystem("shop", broker=broker) as system:
            received = aiter(system.messages(orders))
            await asyncio.sleep(60)
            await system.publish(orders, Order(1))
            return await take(received, 1), time.connections

    assert run(main()) == ([1], 2)  # the two that it began with


@pytest.mark.parametrize("subscription", [Subscription(orders), billing])
def test_a_cancelled_read_hides_no_message(redis_server: RedisServer, subscription: Any) -> None:
    async def main() -> Any:
        time, seen = VirtualTime(redis_server), list[int]()
        async with ActorSystem("shop", broker=RedisBroker(time, prefix=new_prefix())) as system:
            received = aiter(system.messages(subscription))
            for number in range(100):
                reading = asyncio.ensure_future(anext(received))
                await asyncio.sleep(0)
                publishing = asyncio.ensure_future(system.publish(orders, Order(number)))
                for _ in range(number % 30):
                    await asyncio.sleep(0)
                reading.cancel()
                await asyncio.wait([reading, publishing])
                if not reading.cancelled():
                    seen.append(reading.result().number)
            return seen + await take(received, 100 - len(seen))

    assert run(main()) == list(range(100))


def test_trimming_loses_no_message_that_is_pending(redis_server: RedisServer) -> None:
    async def main() -> Any:
        broker = RedisBroker(VirtualTime(redis_server), prefix=new_prefix())
        async with ActorSystem("shop", broker=broker) as system:
            quick, slow = (aiter(system.messages(each)) for each in (billing, audit))
            for number in range(300):
                await system.publish(orders, Order(number))
            first = await take(slow, 1)
            assert await take(quick, 300) == list(range(300))
            await asyncio.sleep(20)
            return first + await take(slow, 299)

    assert run(main()) == list(range(300))


def test_a_full_partition_loses_its_oldest_message(redis_server: RedisServer) -> None:
    async def main() -> Any:
        broker = RedisBroker(
            VirtualTime(redis_server), prefix=new_prefix(), capacity=2, overflow="drop_oldest"
        )
        async with ActorSystem("shop", broker=broker) as system:
            waits, begins = aiter(system.messages(audit)), aiter(system.messages(billing))
            await system.publish(orders, Order(1))
            begun = await take(begins, 1)
            for number in (2, 3, 4, 5):
                await system.publish(orders, Order(number))
            dead_letters = [
                orders.codec.decode(dead_letter.message).number
                for dead_letter in system.dead_letters
            ]
            return dead_letters, begun + await take(begins, 2), await take(waits, 2)

    assert run(main()) == ([1, 2, 3], [1, 4, 5], [4, 5])


def test_nobody_takes_over_before_the_lease_is_over(redis_server: RedisServer) -> None:
    async def main() -> Any:
        time, prefix = VirtualTime(redis_server), new_prefix()
        one, two = (
            ActorSystem(name, broker=RedisBroker(time, prefix=prefix)) for name in ("one", "two")
        )
        async with one, two:
            slow = aiter(one.messages(billing))
            await one.publish(orders, Order(1))
            await take(slow, 1)
            began, other = time.loop.time(), aiter(two.messages(billing))
            return await take(other, 1), time.loop.time() - began

    assert run(main()) == ([1], pytest.approx(30, abs=0.1))


def test_acknowledged_messages_do_not_stay_in_memory(redis_server: RedisServer) -> None:
    async def main() -> Any:
        prefix = new_prefix()
        broker = RedisBroker(VirtualTime(redis_server), prefix=prefix)
        async with ActorSystem("shop", broker=broker) as system:
            everything, grouped = aiter(system.messages(orders)), aiter(system.messages(billing))
            for number in range(200):
                await system.publish(orders, Order(number))
            await take(everything, 200)
            await take(grouped, 200)
            reading = asyncio.ensure_future(anext(grouped))  # acknowledges the last one
            await asyncio.sleep(10)
            keys = f"{prefix}topic:orders:0", f"{prefix}inbox:{broker.session.process}"
            lengths = [redis_server.do("XLEN", key) for key in keys]
            reading.cancel()
            return lengths

    kept, in_inbox = run(main())
    assert kept == b":0"
    assert int(in_inbox[1:]) < 5


def test_a_server_that_forgets_the_script_learns_it_again(redis_server: RedisServer) -> None:
    async def main() -> Any:
        broker = RedisBroker(VirtualTime(redis_server), prefix=new_prefix())
        async with ActorSystem("shop", broker=broker) as system:
            received = aiter(system.messages(orders))
            redis_server.do("SCRIPT", "FLUSH")
            await system.publish(orders, Order(1))
            return await take(received, 1)

    assert run(main()) == [1]


@pytest.mark.parametrize("partitions", [1, 2])
def test_no_output_of_an_agent_is_lost_in_silence(
    partitions: int, caplog: pytest.LogCaptureFixture
) -> None:
    async def main() -> Any:
        broker = RedisBroker(RedisModel(), capacity=3, overflow="drop_oldest")
        app = stream_agents.App("shop", broker=broker)
        numbers = app.topic("numbers", value_type=int)
        doubles = topic("doubles", int, partitions=partitions)

        @app.agent(numbers, name="double", sink=[doubles])
        async def double(stream: stream_agents.StreamT[int]) -> AsyncIterator[int]:
            async for number in stream:
                yield 2 * number

        async with ActorSystem("slow", broker=broker) as slow:
            slow.messages(Subscription(topic("doubles", int), group="slow"))
            async with app:
                for number in range(3):
                    await numbers.send(value=number)
                await asyncio.sleep(60)
                for number in range(3, 5):
                    await numbers.send(value=number)
                    await asyncio.sleep(60)
                behind = {each.topic: sum(each.behind) for each in await broker.groups()}
                return behind, [dead_letter.target for dead_letter in slow.dead_letters]

    behind, lost = run(main())
    if partitions == 1:
        assert (behind, lost) == ({"numbers": 0, "doubles": 3}, ["doubles"] * 2)
    else:
        assert (behind, lost) == ({"numbers": 3, "doubles": 0}, ["numbers"] * 2)
        assert "topic 'doubles' has 1 partitions, not 2" in caplog.text


# ---------------------------------------------------------------- the connection


@pytest.mark.parametrize("listens", [False, True])
def test_without_a_server_the_start_fails_in_five_seconds(
    caplog: pytest.LogCaptureFixture, *, listens: bool
) -> None:
    async def main(port: int) -> Any:
        loop = asyncio.get_running_loop()
        began = loop.time()
        with pytest.raises(ConnectionError) as caught:
            async with ActorSystem("shop", broker=RedisBroker(f"redis://127.0.0.1:{port}")):
                pass
        return str(caught.value), loop.time() - began

    with socket.create_server(("127.0.0.1", 0)) as silent:
        port = silent.getsockname()[1]
        if not listens:
            silent.close()
        text, seconds = (run if listens else asyncio.run)(main(port))
    assert text.startswith(f"cannot connect to Redis at 127.0.0.1:{port}: ")
    assert text.count("\n") == 0
    assert text.endswith("no response" if listens else f"('127.0.0.1', {port}).")
    assert seconds == pytest.approx(5, abs=0.1) if listens else seconds < 5
    assert not caplog.records


def test_after_a_loss_it_connects_again_and_has_what_was_accepted(
    server: RedisServer, caplog: pytest.LogCaptureFixture
) -> None:
    async def main() -> Any:
        time = VirtualTime(server)
        async with ActorSystem("shop", broker=RedisBroker(time)) as system:
            everything, grouped = aiter(system.messages(orders)), aiter(system.messages(billing))
            await system.publish(orders, Order(1))
            server.stop()
            publishing = asyncio.ensure_future(system.publish(orders, Order(2)))
            before = time.connections
            await asyncio.sleep(60)
            tried = time.connections - before
            assert not publishing.done()
            server.start()
            await publishing
            await system.publish(orders, Order(3))
            return tried, await take(everything, 3), await take(grouped, 3)

    with caplog.at_level(logging.INFO):
        tried, *seen = run(main())
    assert seen == [[1, 2, 3]] * 2
    assert 60 <= tried <= 70  # 4 in a second while the lease lasts, and then each 2 seconds
    assert [record.message.partition(" is lost")[0] for record in caplog.records] == [
        "the connection to Redis at a model",
        "connected to Redis at a model again",
    ]


def test_with_another_server_that_knows_nothing_it_continues() -> None:
    async def main() -> Any:
        model = RedisModel()
        model.ahead = 1000  # the clock of the other server is behind
        async with ActorSystem("shop", broker=RedisBroker(model)) as system:
            everything, grouped = aiter(system.messages(orders)), aiter(system.messages(billing))
            await system.publish(orders, Order(1))
            before = await take(everything, 1), await take(grouped, 1)
            model.stop(forgets=True)
            model.ahead = 0
            await asyncio.sleep(1)
            model.start()
            await system.publish(orders, Order(2))
            return before, await take(everything, 1), await take(grouped, 1)

    assert run(main()) == (([1], [1]), [2], [2])


def test_a_server_that_has_lost_data_uses_no_id_again() -> None:
    ids: list[str] = []

    class Clerk(Actor[Order]):
        def subscriptions(self) -> list[Subscription[Any]]:
            return [billing]

        def on_receive(self, message: Order) -> None:
            ids.append(self.context.message.id)

    async def main() -> None:
        model = RedisModel()
        async with ActorSystem("shop", broker=RedisBroker(model)) as system:
            await system.spawn(Clerk)
            for _ in range(3):
                for number in range(3):
                    await system.publish(orders, Order(number))
                await asyncio.sleep(1)
                model.stop(forgets=True)
                model.start()

    run(main())
    assert len(ids) == 9
    assert [int(each.removeprefix("orders/0/")) for each in ids] == sorted(
        {int(each.removeprefix("orders/0/")) for each in ids}
    )


def test_it_does_not_wait_for_a_connection_that_says_nothing() -> None:
    async def main() -> Any:
        delays: list[float] = []
        model = RedisModel(delay=lambda: delays.pop() if delays else 0)
        async with ActorSystem("shop", broker=RedisBroker(model, session_timeout=10)) as system:
            received = aiter(system.messages(orders))
            await asyncio.sleep(1)
            delays.append(1e9)
            began = asyncio.get_running_loop().time()
            await system.publish(orders, Order(1))
            return await take(received, 1), asyncio.get_running_loop().time() - began

    seen, seconds = run(main())
    assert seen == [1]
    assert 2.5 < seconds < 5


def test_a_system_ends_without_its_server(server: RedisServer) -> None:
    async def main() -> float:
        time = VirtualTime(server)
        async with ActorSystem("shop", broker=RedisBroker(time)) as system:
            received = aiter(system.messages(billing))
            await system.publish(orders, Order(1))
            await take(received, 1)
            server.stop()
            publishing = asyncio.ensure_future(system.publish(orders, Order(2)))
            await asyncio.sleep(1)
            began = time.loop.time()
        with pytest.raises(ConnectionError, match=r"the connection to Redis at .* is closed"):
            await publishing
        return time.loop.time() - began  # type: ignore[no-any-return]

    assert run(main()) < 20


def test_one_broker_serves_one_event_loop_after_the_other() -> None:
    broker = RedisBroker(RedisModel())

    async def main() -> Any:
        async with ActorSystem("shop", broker=broker) as system:
            received = aiter(system.messages(orders))
            await system.publish(orders, Order(1))
            return await take(received, 1)

    async def beside() -> None:
        await broker.start()
        with pytest.raises(
            RuntimeError, match="in only one event loop, but another event loop already uses it"
        ):
            await asyncio.to_thread(run, main())

    assert [run(main()) for _ in range(2)] == [[1]] * 2
    asyncio.run(beside())


def test_a_broker_that_no_system_uses_has_no_connection() -> None:
    async def main() -> int:
        model = RedisModel()
        async with ActorSystem("shop", broker=RedisBroker(model)) as system:
            received = system.messages(orders)
        await received.aclose()
        await asyncio.sleep(1)
        return len(model.clients)

    assert run(main()) == 0


def test_an_ask_after_a_failed_start_gets_its_reply() -> None:
    class Clerk(Actor[int]):
        def on_receive(self, message: int) -> int:
            return message

    async def main() -> Any:
        model = RedisModel()
        model.stop()
        web = ActorSystem("web", broker=RedisBroker(model))
        with pytest.raises(ConnectionError, match="cannot connect to Redis"):
            await web.publish(orders, Order(1))
        model.start()
        async with ActorSystem("shop", broker=RedisBroker(model)) as shop:
            await shop.spawn(Clerk, "clerk")
            reply = await web.ask(ActorRef.at("redis://localhost/shop/clerk"), 1)
            await web.shutdown()
            return reply

    assert run(main()) == 1


class SlowLine:
    """A model of a server behind a line that takes a second for each 200 kB."""

    def __init__(self) -> None:
        self.model = RedisModel()

    def new_client(self) -> Any:
        client = self.model.new_client()
        send = client.send

        async def slowly(commands: Any) -> None:
            texts = [part for each in commands for part in each if isinstance(part, bytes)]
            await asyncio.sleep(sum(map(len, texts)) / 200_000)
            await send(commands)

        client.send = slowly
        return client


def test_a_process_that_sends_much_does_not_count_as_gone(caplog: pytest.LogCaptureFixture) -> None:
    async def main() -> Any:
        broker = RedisBroker(SlowLine(), session_timeout=30)
        async with ActorSystem("shop", broker=broker) as system:
            received = aiter(system.messages(texts))
            publishing = [system.publish(texts, "x" * 1_000_000) for _ in range(20)]
            await asyncio.gather(*publishing)
            return [len(await anext(received)) for _ in publishing]

    texts = topic("texts", str)
    assert run(main()) == [1_000_000] * 20
    assert not caplog.records


@pytest.mark.parametrize("publisher", [0, 1])
def test_a_message_that_comes_while_the_group_asks_the_server_is_received(publisher: int) -> None:
    async def main() -> None:
        model = RedisModel(delay=lambda: 0.1)
        systems = [ActorSystem(name, broker=RedisBroker(model)) for name in ("one", "two")]
        async with systems[0], systems[1]:
            received = aiter(systems[0].messages(billing))
            for step in range(30):
                taking = asyncio.create_task(take(received, 2))
                await systems[0].publish(orders, Order(1))
                await asyncio.sleep(step / 20)
                await systems[publisher].publish(orders, Order(2))
                async with asyncio.timeout(5):
                    assert await taking == [1, 2]

    run(main())


def test_what_cannot_be_sent_fails_alone() -> None:
    async def main() -> None:
        broker = RedisBroker(RedisModel())
        async with ActorSystem("shop", broker=broker) as system:
            with pytest.raises(UnicodeEncodeError):
                await broker.session.call(("GET", "\ud800"))
            await asyncio.wait_for(system.publish(orders, Order(1)), 1)

    run(main())


def test_an_error_that_no_new_connection_mends_ends_the_start() -> None:
    class Broken:
        def new_client(self) -> Any:
            client = RedisModel().new_client()
            client.connect = lambda: 1 / 0
            return client

    with pytest.raises(ConnectionError, match=r"cannot connect to Redis at .*: division by zero"):
        run(RedisBroker(Broken()).start())


@pytest.mark.parametrize("part", ["/notadb", "?foo=bar", ":port"])
def test_a_url_with_a_wrong_part_is_refused(part: str) -> None:
    with pytest.raises(ValueError, match="the URL has an invalid port, database number or option"):
        RedisBroker(f"redis://localhost{part}")


@pytest.mark.parametrize("setting", [{"prefix": None}, {"codec": Codec}])
def test_a_setting_of_a_wrong_type_is_refused(setting: Any) -> None:
    with pytest.raises(TypeError, match=r"RedisBroker: \w+ must be a \w+, got "):
        RedisBroker(RedisModel(), **setting)


def test_data_of_another_version_is_refused(redis_server: RedisServer) -> None:
    redis_server.do("SET", "later:format", 99)

    async def main() -> None:
        async with ActorSystem("shop", broker=RedisBroker(redis_server.url, prefix="later:")):
            pass

    with pytest.raises(PermissionError, match=r"99, not \d+; use the same version .* prefix="):
        asyncio.run(main())


# ---------------------------------------------------------------- credentials


def test_wrong_credentials_are_named_and_none_are_shown(
    start_redis: Callable[..., RedisServer], caplog: pytest.LogCaptureFixture
) -> None:
    server = start_redis("--requirepass", "open-sesame")
    address = f"127.0.0.1:{server.port}"
    shown: list[str] = []

    async def main(credentials: str) -> None:
        broker = RedisBroker(f"redis://{credentials}{address}")
        shown.append(repr(broker))
        async with ActorSystem("shop", broker=broker) as system:
            await system.publish(orders, Order(1))
            shown.extend(task.get_name() for task in asyncio.all_tasks())

    with caplog.at_level(logging.DEBUG):
        for credentials in ("", ":sesame@", "ali:sesame@"):
            with pytest.raises(PermissionError) as caught:
                asyncio.run(main(credentials))
            assert f"Redis at {address}: the user or the password in the URL is wrong" in str(
                caught.value
            )
            shown.append(str(caught.value))
        asyncio.run(main(":open-sesame@"))
    server.stop()
    with pytest.raises(ValueError, match="in a password, write %2F for /") as unread:
        RedisBroker("redis://:sesame/1@localhost")
    assert unread.value.__suppress_context__
    with pytest.raises(ValueError, match=r"must begin with redis://, .* not 'http'"):
        RedisBroker("http://:sesame@localhost")
    assert "sesame" not in " ".join([*shown, str(unread.value), caplog.text])


@pytest.mark.parametrize(
    "mistake",
    [
        lambda: RedisBroker(b"redis://ali:sesame@host"),
        lambda: RedisBroker("sesame@host:6379"),
        lambda: RedisBroker("redis://ali:1234#sesame@host"),
        lambda: ActorSystem(broker=URL),
        lambda: App("shop", broker=f"x{URL}"),
        lambda: RedisMailbox(RedisModel(), URL),
    ],
    ids=["bytes", "no scheme", "fragment", "system", "app", "name of a mailbox"],
)
def test_a_url_in_the_wrong_place_does_not_show_its_password(mistake: Any) -> None:
    with pytest.raises((TypeError, ValueError)) as error:
        mistake()
    assert "sesame" not in str(error.value)
