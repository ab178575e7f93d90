"""Virtual actors of several processes: one instance, except for a moment around a failure."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
from contextlib import AsyncExitStack, closing
from itertools import cycle
from typing import TYPE_CHECKING, Any, ClassVar

import paused_cart
import pytest
from redis_servers import Proxy, RedisServer, new_prefix
from remote.test_losses import Network
from typing_extensions import override
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    MemoryMailbox,
    SendOptions,
    VirtualActorRegistry,
    free_tell,
    virtual,
)
from effactor.errors import ActorStopped, AskLost, MailboxFull, Unencodable
from effactor.interpreters import RedisBroker, RedisModel, RedisRegistryStore
from effactor.topics import Subscription, topic
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.runtime.topics.part import topics_of

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from worlds import World


class Cart(Actor[str]):
    made = 0

    def __init__(self) -> None:
        self.items: list[str] = []

    async def on_started(self) -> None:
        Cart.made += 1

    async def on_receive(self, message: str) -> list[str]:
        if message == "slow":
            await asyncio.sleep(1)
        self.items.append(message)
        return list(self.items)


def test_an_actor_lives_in_the_process_that_needs_it_first(world: World) -> None:
    async def scenario(_: ActorSystem) -> Any:
        server = RedisModel()
        async with AsyncExitStack() as stack:
            registries = [await _process(stack, server) for _ in range(3)]
            told = [
                await registry.ask(Cart, "ada", name)
                for registry, name in zip(registries, "abc", strict=True)
            ]
            await registries[1].tell(Cart, "ada", "slow")
            later = await asyncio.gather(
                *(registry.ask(Cart, "ada", "d") for registry in registries)
            )
            where = [registry.is_active(Cart, "ada") for registry in registries]
            return told, max(map(len, later)), where

    told, most, where = world.run(scenario)
    assert told == [["a"], ["a", "b"], ["a", "b", "c"]]
    assert most == 7
    assert where == [True, False, False]


def test_when_its_process_has_ended_it_starts_in_another(world: World) -> None:
    async def scenario(_: ActorSystem) -> Any:
        server = RedisModel()
        async with AsyncExitStack() as stack, AsyncExitStack() as first:
            one = await _process(first, server)
            other = await _process(stack, server)
            before = await one.ask(Cart, "ada", "a"), await other.ask(Cart, "ada", "b")
            await first.aclose()
            return before, await other.ask(Cart, "ada", "c"), other.is_active(Cart, "ada")

    assert world.run(scenario) == ((["a"], ["a", "b"]), ["c"], True)


def test_a_tell_that_cannot_travel_holds_up_no_other_message(world: World) -> None:
    async def scenario(_: ActorSystem) -> Any:
        server = RedisModel()
        async with AsyncExitStack() as stack:
            one = await _process(stack, server)
            other = await _process(stack, server)
            await one.ask(Cart, "ada", "a")
            unencodable: Any = print
            with pytest.raises(Unencodable):
                await other.tell(Cart, "ada", unencodable)
            await other.tell(Cart, "ada", "b")
            return await other.ask(Cart, "ada", "c")

    assert world.run(scenario) == ["a", "b", "c"]


async def _process(stack: AsyncExitStack, server: Any) -> VirtualActorRegistry:
    """Return the registry of a system that stands for a process."""
    broker = RedisBroker(server)
    system = await stack.enter_async_context(ActorSystem("shop", broker=broker))
    return VirtualActorRegistry(system, RedisRegistryStore())


class Noted(Actor[str]):
    """Notes what becomes of its instances. It needs a second to stop."""

    log: ClassVar[list[str]] = []

    def __init__(self) -> None:
        self.log.append("made")

    async def on_receive(self, message: str) -> str:
        if message == "slow":
            await asyncio.sleep(3)
        self.log.append(message)
        return self.context.message.id

    async def on_stopped(self) -> None:
        await asyncio.sleep(1)
        self.log.append("saved")


@pytest.fixture(autouse=True)
def _empty_log() -> None:
    Noted.log.clear()


ADA = virtual(Noted, "ada")


def _shop(server: Any, **options: Any) -> tuple[ActorSystem, VirtualActorRegistry]:
    system = ActorSystem("shop", broker=RedisBroker(server, **options))
    return system, VirtualActorRegistry(system, RedisRegistryStore(), actors=[Noted])


async def test_a_tell_that_has_returned_has_arrived_and_constructs_nothing(world: World) -> None:
    server = RedisModel()
    owner, _ = _shop(server)
    job, registry = _shop(server)
    async with owner:
        await owner.ask(ADA, "a")
        async with job:
            await registry.tell(Noted, "ada", "b")
            await job.tell(ADA, "c")
            await job.run_free(free_tell(ADA, "d"))
            server.stop(forgets=True)
            server.start()
        await owner.ask(ADA, "e")
    assert Noted.log == ["made", *"abcde", "saved"]


async def test_a_tell_raises_if_it_may_not_have_arrived(world: World) -> None:
    server = RedisModel()
    away = Network(server)
    owner, _ = _shop(away)
    other, _ = _shop(server)
    async with owner, other:
        await owner.ask(ADA, "a")
        outage = asyncio.ensure_future(away.cut(30))
        await asyncio.sleep(1)
        with pytest.raises(AskLost):
            await other.tell(ADA, "b")
        await outage
    with pytest.raises(ActorStopped, match="shut down"):
        await other.tell(ADA, "c")


async def test_the_first_tells_follow_the_rule_of_the_mailbox(world: World) -> None:
    system, registry = _shop(RedisModel())
    async with system:
        mailbox = MemoryMailbox(1, overflow="reject")
        tells = (registry.tell(Noted, "ada", text, mailbox=mailbox) for text in "ab")
        told = await asyncio.gather(*tells, return_exceptions=True)
    assert {type(outcome) for outcome in told} == {type(None), MailboxFull}


async def test_an_actor_whose_constructor_fails_is_not_kept_from_others(world: World) -> None:
    def fail() -> Cart:
        raise KeyError("no gateway")

    server = RedisModel()
    async with ActorSystem("shop", broker=RedisBroker(server)) as one, AsyncExitStack() as stack:
        registry = VirtualActorRegistry(one, RedisRegistryStore(), actors={Cart: fail})
        with pytest.raises(KeyError, match="no gateway"):
            await registry.ask(Cart, "ada", "a")
        assert await (await _process(stack, server)).ask(Cart, "ada", "b") == ["b"]


async def test_messages_during_a_shutdown_go_to_the_next_instance(world: World) -> None:
    server = RedisModel()
    old, _ = _shop(server)
    new, _ = _shop(server)
    async with old, new:
        await old.ask(ADA, "a")
        await old.tell(virtual(Noted, "bob"), "slow")  # for which "ada" does not wait
        leaving = asyncio.ensure_future(old.shutdown())
        await asyncio.sleep(0.1)
        await new.tell(ADA, "b")
        assert await new.ask(ADA, "c", options=SendOptions(id="third")) == "third"
        assert Noted.log == ["made", "a", "made", "saved", "made", "b", "c"]
        await leaving
    assert not old.dead_letters


async def test_messages_in_the_mailbox_outlast_an_urgent_shutdown(world: World) -> None:
    server = RedisModel()
    old, _ = _shop(server)
    new, _ = _shop(server)
    async with old, new:
        await old.tell(ADA, "slow")
        await new.tell(ADA, "told", options=SendOptions(id="first"))
        asked = asyncio.ensure_future(new.ask(ADA, "slow", options=SendOptions(id="second")))
        await asyncio.sleep(0.1)
        await old.shutdown("after_current")
        assert await asked == "second"
    assert Noted.log[:4] == ["made", "slow", "saved", "made"]
    assert sorted(Noted.log[4:]) == ["saved", "slow", "told"]


async def test_two_processes_that_end_together_make_a_dead_letter(world: World) -> None:
    server = RedisModel()
    shops = [_shop(server)[0] for _ in range(2)]
    for shop, name in zip(shops, "ab", strict=True):
        await shop.tell(virtual(Noted, name), "slow")
        await shop.tell(virtual(Noted, name), name)
    await asyncio.sleep(0.1)
    await asyncio.gather(*(shop.shutdown("after_current") for shop in shops))
    assert [[dead_letter.message for dead_letter in shop.dead_letters] for shop in shops] == [
        ["a"],
        ["b"],
    ]


def test_no_message_is_lost_in_a_rolling_deployment(world: World) -> None:
    async def scenario(_: ActorSystem) -> None:
        delays = cycle([0.001, 0.03, 0.002, 0.01, 0.0, 0.05, 0.004])
        server = RedisModel(delay=lambda: next(delays))
        web = _shop(server)[0]
        old = _shop(server)[0]

        async def customer(name: str) -> None:
            for number in range(12):
                send = web.ask if number % 2 else web.tell
                await send(virtual(Noted, name), f"{name}{number}")

        async with web, old:
            await asyncio.gather(*(old.ask(virtual(Noted, name), "") for name in "xyz"))
            customers = asyncio.gather(*map(customer, "xyz"))
            await asyncio.sleep(0.3)
            await old.shutdown()
            await customers

    world.run(scenario)
    for name in "xyz":
        handled = [line for line in Noted.log if line.startswith(name)]
        assert handled == [f"{name}{number}" for number in range(12)]


class SlowNetwork(Network):
    """Replies of the server take long."""

    @override
    def new_client(self) -> Any:
        client = super().new_client()
        receive = client.receive

        async def late() -> Any:
            return await asyncio.sleep(0.2, await receive())

        client.receive = late
        return client


# During `on_stopped`, and while the claim is released.
@pytest.mark.parametrize("after", [0.3, 0.9])
async def test_no_message_overtakes_a_tell_during_a_stop(world: World, after: float) -> None:
    server = RedisModel()
    one, here = _shop(SlowNetwork(server))
    two, _ = _shop(server)
    async with one, two:
        await one.ask(ADA, "0")
        stopping = asyncio.ensure_future(here.deactivate(Noted, "ada"))
        await asyncio.sleep(after)
        for number in "1234":
            await two.tell(ADA, number)
        await stopping
        await two.ask(ADA, "5")
    assert "".join(filter(str.isdigit, Noted.log)) == "012345"


async def test_after_a_loss_of_data_it_is_claimed_again_or_stopped(world: World) -> None:
    server = RedisModel()
    away = Network(server)
    one, here = _shop(away)
    two, there = _shop(server)
    async with one, two:
        await here.ask(Cart, "kept", "a")
        await one.ask(ADA, "a")
        outage = asyncio.ensure_future(away.cut(3))
        server.stop(forgets=True)
        server.start()
        await two.ask(ADA, "b")
        await outage
        await asyncio.sleep(3)
        assert await there.ask(Cart, "kept", "b") == ["a", "b"]
        await one.ask(ADA, "c")
        assert Noted.log == ["made", "a", "made", "b", "c"]
        assert not here.is_active(Noted, "ada")


async def test_one_instance_is_left_after_the_server_has_evicted_the_claims(world: World) -> None:
    server = RedisModel()
    one, here = _shop(server)
    two, there = _shop(server)
    async with one, two:
        await here.ask(Cart, "ada", "a")
        assert server.do(("DEL", "effactor:virtual:shop")) == 1
        assert await there.ask(Cart, "ada", "b") == ["b"]
        await asyncio.sleep(3)
        assert await here.ask(Cart, "ada", "c") == ["b", "c"]


async def test_on_stopped_is_interrupted_when_the_lease_ends(world: World) -> None:
    server = RedisModel()
    system, registry = _shop(server, session_timeout=0.5)
    async with system:
        await system.ask(ADA, "a")
        server.stop()
        await registry.deactivate(Noted, "ada")
        server.start()
    assert Noted.log == ["made", "a"]


async def test_after_a_failover_only_one_instance_is_left(
    start_redis: Callable[..., RedisServer],
) -> None:
    old = start_redis("--repl-diskless-sync-delay", "0")
    new = start_redis()
    with closing(Proxy(old.port)) as first, closing(Proxy(old.port)) as second:
        one, here = _shop(first.url, session_timeout=60)
        two, there = _shop(second.url, session_timeout=60)
        async with one, two:
            new.follow(old.port)
            new.promote()  # it has the processes, and misses the claim
            await here.ask(Cart, "ada", "a")
            second.target = new.port
            second.cut()
            assert await there.ask(Cart, "ada", "b") == ["b"]
            first.target = new.port
            old.stop()
            await until(lambda: not here.is_active(Cart, "ada"))
            assert await here.ask(Cart, "ada", "c") == ["b", "c"]


@pytest.mark.process
async def test_the_version_of_a_persistent_actor_refuses_a_process_that_was_paused(
    redis_server: RedisServer, tmp_path: Path
) -> None:
    where = redis_server.url, new_prefix(), str(tmp_path / "shop.db")
    command = sys.executable, paused_cart.__file__, *where
    with subprocess.Popen(command, stdout=subprocess.PIPE, encoding="utf-8") as paused:  # noqa: ASYNC220
        try:
            os.waitpid(paused.pid, os.WUNTRACED)  # noqa: ASYNC222 - in the handler of "late"
            inbox = f"return #redis.call('KEYS', '{where[1]}inbox:*')"
            await until(lambda: redis_server.do("EVAL", inbox, 0) == b":0")
            async with paused_cart.shop(*where, session_timeout=60) as system:
                assert await system.ask(paused_cart.CART, "jam") == ["tea", "jam"]
                paused.send_signal(signal.SIGCONT)
                printed, _ = await asyncio.to_thread(paused.communicate)
                # It has sent the message again with its id, and so has changed the cart once.
                assert await system.ask(paused_cart.CART, "milk") == ["tea", "jam", "late", "milk"]
        finally:
            paused.kill()
    assert printed == "continues with ['tea', 'late']\n"  # and not "on_stopped"


@pytest.mark.parametrize("survivor", ["shop", "web"])
async def test_what_a_crashed_process_has_left_goes_by_itself(world: World, survivor: str) -> None:
    server = RedisModel()
    away = Network(server)
    crashed, registry = _shop(away)
    broker = RedisBroker(server)
    async with crashed, ActorSystem(survivor, broker=broker) as other:
        others = VirtualActorRegistry(other, RedisRegistryStore())
        await crashed.spawn(Listener)
        if survivor == "shop":
            await other.spawn(Listener)
        await registry.ask(Cart, "lost", "a")
        await others.ask(Cart, "kept", "a")
        keys = [f"effactor:{key}" for key in ("system:shop", "subscribers:news", "virtual:shop")]
        asked = ("SMEMBERS", keys[0]), ("SMEMBERS", keys[1]), ("HGETALL", keys[2])
        crashed_broker: Any = topics_of(system_of(crashed)).broker
        dead = crashed_broker.session.process.encode()
        living = broker.session.process.encode()
        assert all(dead in names for names in await broker.session.call(*asked))
        outage = asyncio.ensure_future(away.cut(31))
        await asyncio.sleep(11)
        assert [known.id for known in await others.known_ids()] == ["kept"]
        await asyncio.sleep(19)
        left = [(dead in names, living in names) for names in await broker.session.call(*asked)]
        assert left == [(False, survivor == "shop")] * 3
        await outage


class Listener(Actor[str]):
    def subscriptions(self) -> list[Subscription[str]]:
        return [Subscription(topic("news", str))]

    def on_receive(self, message: str) -> None:
        pass


def test_it_needs_a_broker_that_reaches_other_processes(world: World) -> None:
    async def scenario(system: ActorSystem) -> None:
        VirtualActorRegistry(system, RedisRegistryStore())

    with pytest.raises(TypeError, match=r"write ActorSystem\(..., broker=RedisBroker"):
        world.run(scenario)


@pytest.mark.process
def test_a_script_names_its_actors_as_those_who_import_it_do(tmp_path: Path) -> None:
    (tmp_path / "carts.py").write_text("""
from effactor import Actor
from effactor.actors._virtual import name_of

class Cart(Actor[int]):
    def on_receive(self, message):
        return message

print(name_of("ask", Cart, "ada").kind)
""")
    for command in (["carts.py"], ["-m", "carts"], ["-c", "import carts"]):
        printed = subprocess.check_output(
            [sys.executable, *command], cwd=tmp_path, encoding="utf-8"
        )
        assert printed == "carts.Cart\n"
