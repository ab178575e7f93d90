"""Requests and replies that are lost on their way: every ask ends, and no actor stays blocked."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any

import pytest
from redis_servers import RedisServer, VirtualTime
from worlds import FakeClockLoop

from effactor import Actor, ActorRef, ActorSystem, VirtualActorRegistry, handler
from effactor.errors import ActorStopped, AskLost
from effactor.interpreters import RedisBroker, RedisMailbox, RedisModel, RedisRegistryStore
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.runtime.topics.part import topics_of

if TYPE_CHECKING:
    from worlds import World

CLERK: ActorRef[Any] = ActorRef.at("redis://localhost/shop/clerk")


class Clerk(Actor[int]):
    def __init__(self) -> None:
        self.count = 0

    @handler
    async def wait(self, message: int) -> int:
        self.count += 1
        await asyncio.sleep(message)
        return self.count


class Network:
    """The way of one process to the server."""

    def __init__(self, server: RedisModel) -> None:
        self.server = server
        self._reached = server
        self._clients: list[Any] = []

    def new_client(self) -> Any:
        self._clients.append(self._reached.new_client())
        return self._clients[-1]

    async def cut(self, seconds: float) -> None:
        self._reached = RedisModel()
        self._reached.stop()
        for client in self._clients:
            client.lose()
        await asyncio.sleep(seconds)
        self._reached = self.server


@asynccontextmanager
async def process(name: str, server: Any) -> AsyncGenerator[ActorSystem]:
    async with ActorSystem(name, broker=RedisBroker(server)) as system:
        await system.spawn(Clerk, "clerk")
        yield system


def test_an_ask_is_lost_if_the_server_has_forgotten_it(world: World) -> None:
    async def scenario(_: ActorSystem) -> int:
        server = RedisModel()
        shop = Network(server)
        async with process("shop", shop), process("web", server) as web:
            await web.ask(CLERK, 0)
            outage = asyncio.ensure_future(shop.cut(1))
            await asyncio.sleep(0.1)
            asked = asyncio.ensure_future(web.ask(CLERK, 0))
            await asyncio.sleep(0.1)
            server.stop(forgets=True)
            server.start()  # both processes are back before they check their asks
            with pytest.raises(AskLost):
                await asked
            await outage
            return int(await web.ask(CLERK, 0))

    assert world.run(scenario) == 2


def test_an_ask_is_not_repeated_if_the_server_has_forgotten_that_it_was_sent(world: World) -> None:
    async def scenario(_: ActorSystem) -> tuple[int, int]:
        server = RedisModel()
        async with process("shop", server), process("web", server) as web:
            await web.ask(CLERK, 0)
            await asyncio.sleep(1)
            server.lose_next(done=True)
            asked = asyncio.ensure_future(web.ask(CLERK, 1))
            await asyncio.sleep(0.01)
            server.stop(forgets=True)
            server.start()
            return int(await asked), int(await web.ask(CLERK, 0))

    assert world.run(scenario) == (2, 3)


@pytest.mark.parametrize("later", [0, 3])
def test_in_a_long_outage_asks_are_lost_and_tells_wait(world: World, later: float) -> None:
    async def scenario(_: ActorSystem) -> Any:
        server = RedisModel()
        shop = Network(server)
        async with process("shop", shop), process("web", server) as web:
            await web.ask(CLERK, 0)
            server.stop()
            await asyncio.sleep(1)
            told = asyncio.ensure_future(web.tell(CLERK, 0))
            with pytest.raises(AskLost):
                await web.ask(CLERK, 3)
            server.start()
            await shop.cut(later)  # the receiver connects after the sender
            await told
            return await web.ask(CLERK, 0), list(web.dead_letters)

    assert world.run(scenario) == (3, [])


def test_a_message_is_not_sent_again_after_a_later_one_has_arrived(world: World) -> None:
    async def scenario(_: ActorSystem) -> Any:
        server = RedisModel()
        async with process("shop", server) as shop, process("web", server) as web:
            await web.ask(CLERK, 0)
            shop_broker: Any = topics_of(system_of(shop)).broker
            web_broker: Any = topics_of(system_of(web)).broker
            inbox = shop_broker.session.inbox
            session = web_broker.session
            clerk = await web.get_actor(CLERK.path)
            session.send(("DEL", inbox.key))  # it expires, and is there again a moment later
            first = clerk.ask_nowait(0)
            session.send(inbox.begin())
            return await asyncio.gather(first, clerk.ask_nowait(0), return_exceptions=True)

    first, second = world.run(scenario)
    assert type(first) is ActorStopped
    assert second == 2


async def test_a_process_without_its_server_stops_its_virtual_actors(world: World) -> None:
    server = RedisModel()
    away = Network(server)
    async with process("shop", away) as a, process("shop", server) as b:
        one = VirtualActorRegistry(a, RedisRegistryStore())
        other = VirtualActorRegistry(b, RedisRegistryStore())
        assert await one.ask(Clerk, "ada", 0) == 1
        assert await other.ask(Clerk, "ada", 0) == 2
        outage = asyncio.ensure_future(away.cut(60))
        await asyncio.sleep(10.1)
        assert not one.is_active(Clerk, "ada")
        assert await other.ask(Clerk, "ada", 0) == 1
        with pytest.raises(ConnectionError, match="cannot reach Redis"):
            await one.ask(Clerk, "ada", 0)
        await outage


def test_an_actor_does_not_begin_a_message_whose_lease_has_ended(world: World) -> None:
    class Slow(Clerk):
        async def on_started(self) -> None:
            await asyncio.sleep(30)

    async def scenario(_: ActorSystem) -> Any:
        server = RedisModel()
        slow = Slow()
        other = Clerk()
        away = Network(server)
        async with process("a", away) as a, process("b", server) as b:
            box_of_a = RedisMailbox(topics_of(system_of(a)).broker, "box", lease=4)
            box_of_b = RedisMailbox(topics_of(system_of(b)).broker, "box", lease=4)
            starting = asyncio.ensure_future(a.spawn(lambda: slow, "slow", mailbox=box_of_a))
            await asyncio.sleep(1)
            await a.tell("/slow", 0)
            await asyncio.sleep(1)
            await b.spawn(lambda: other, mailbox=box_of_b)
            await away.cut(60)
            await starting
        return slow.count, other.count

    assert world.run(scenario) == (0, 1)


def test_a_full_server_takes_the_reply_to_an_ask(start_redis: Callable[..., RedisServer]) -> None:
    server = start_redis()

    async def main() -> Any:
        time = VirtualTime(server)
        async with process("shop", time), process("web", time) as web:
            asked = asyncio.ensure_future(web.ask(CLERK, 1))
            await asyncio.sleep(0.5)
            server.do("CONFIG", "SET", "maxmemory", 1)
            assert not asked.done()
            return await asked

    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        assert runner.run(main()) == 1
