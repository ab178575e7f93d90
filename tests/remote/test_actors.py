"""Actors in other processes: ask, tell, stream, and how that ends."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import pytest
from redis_servers import RedisServer, new_prefix

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Message,
    SendOptions,
    free_ask,
    free_lookup,
    handler,
)
from effactor.actors import CancellationToken
from effactor.errors import (
    ActorNotFound,
    ActorStopped,
    AskCancelled,
    AskFailed,
    AskLost,
    AskTimeout,
    HandlerFailed,
    Undecodable,
    Unencodable,
    Unhandled,
)
from effactor.interpreters import RedisBroker, RedisMailbox

if TYPE_CHECKING:
    from remote.conftest import Connect, Run

SERVER = "redis://localhost"
INVENTORY = f"{SERVER}/shop/inventory"


class NoStock(Exception):
    """There are fewer than were asked for."""

    def __init__(self, item: str, left: int) -> None:
        super().__init__(f"only {left} of {item}")
        self.left = left


class SoldOut(NoStock):
    """There are none; the message declares the class above."""


@dataclass(frozen=True)
class Sealed:
    """A failure that is no exception."""

    item: str


@dataclass(frozen=True)
class Reserve(Message[int, NoStock | Sealed]):
    item: str
    count: int


@dataclass(frozen=True)
class List(Message[list[str]]):
    count: int


@dataclass(frozen=True)
class Wait(Message[None]):
    seconds: float


class Inventory(Actor[Reserve | List | Wait]):
    def __init__(self) -> None:
        self.left = 10
        self.log: list[object] = []

    @handler
    def reserve(self, message: Reserve) -> int:
        if message.item == "broken":
            raise ZeroDivisionError(message.item)
        if message.count > self.left:
            raise SoldOut(message.item, self.left)
        self.left -= message.count
        return self.left

    @handler
    async def list(self, message: List) -> AsyncIterator[str]:
        for number in range(message.count):
            self.log.append(number)
            yield f"item {number}"

    @handler
    async def wait(self, message: Wait) -> None:
        try:
            await asyncio.sleep(message.seconds)
            self.log.append("ended")
        except asyncio.CancelledError:
            self.log.append("cancelled")
            raise


def test_an_ask_reaches_another_process_and_its_failures_come_back(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        async with (
            ActorSystem("shop", broker=connect()) as shop,
            ActorSystem("web", broker=connect()) as web,
        ):
            await shop.spawn(Inventory, "inventory")
            inventory = await web.get_actor(INVENTORY)
            assert await inventory.ask(Reserve("tea", 3)) == 7
            await inventory.tell(Reserve("tea", 2))
            with pytest.raises(NoStock) as declared:
                await inventory.ask(Reserve("tea", 6))
            with pytest.raises(ZeroDivisionError, match="broken") as raised:
                await inventory.ask(Reserve("broken", 1))
            with pytest.raises(Unhandled):
                await inventory.ask(5)
            program = free_ask(ActorRef[Reserve].at(INVENTORY), Reserve("broken", 1))
            failure = (await web.run_free(program.attempt())).failure()
            return declared.value, raised.value.__notes__, failure

    declared, notes, failure = run(scenario)
    assert type(declared) is NoStock
    assert str(declared) == "only 5 of tea"
    assert declared.left == 5
    assert "in redis://localhost/shop/inventory, another process:" in notes[0]
    assert "in reserve\n" in notes[0]  # the traceback
    assert isinstance(failure, HandlerFailed)
    assert failure.target == INVENTORY


def test_ask_stream_names_the_way_out_and_ask_gives_the_items(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        broker = connect()
        async with (
            ActorSystem("shop", broker=broker) as shop,
            ActorSystem("web", broker=connect()) as web,
        ):
            await shop.spawn(Inventory, "inventory")
            stored = await shop.spawn(Inventory, mailbox=RedisMailbox(broker, "box"))
            for inventory in await web.get_actor(INVENTORY), stored:
                with pytest.raises(Exception, match="ask_stream does not work over Redis; use ask"):
                    await anext(inventory.ask_stream(List(2)))
                assert await inventory.ask(List(2)) == ["item 0", "item 1"]

    run(scenario)


def test_a_later_system_of_the_same_name_stays_in_reach(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        broker = connect()
        earlier = ActorSystem("shop", broker=broker)
        async with (
            earlier,
            ActorSystem("shop", broker=broker) as shop,
            ActorSystem("web", broker=connect()) as web,
        ):
            await shop.spawn(Inventory, "inventory")
            await earlier.shutdown()
            return (await web.get_actor(INVENTORY)).path

    assert run(scenario) == INVENTORY


def test_timeouts_and_cancellation_travel(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        async with (
            ActorSystem("shop", broker=connect()) as shop,
            ActorSystem("web", broker=connect()) as web,
        ):
            actor = Inventory()
            await shop.spawn(lambda: actor, "inventory")
            inventory = await web.get_actor(INVENTORY)
            with pytest.raises(AskTimeout):
                await inventory.ask(Wait(50), timeout=1)
            token = CancellationToken()
            asked = asyncio.ensure_future(
                inventory.ask(Wait(50), options=SendOptions(cancellation=token))
            )
            await asyncio.sleep(1)
            token.cancel("no need")
            with pytest.raises(AskCancelled, match="no need"):
                await asked
            left = asyncio.ensure_future(inventory.ask(Wait(50)))
            await asyncio.sleep(1)
            left.cancel()
            await asyncio.sleep(1)
            return actor.log

    # As in one process, only a token cancels a handler that has begun.
    assert run(scenario) == ["cancelled"]


def test_nobody_there_is_said_at_once(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        async with (
            ActorSystem("shop", broker=connect()) as shop,
            ActorSystem("web", broker=connect()) as web,
        ):
            await shop.spawn(Inventory, "inventory")
            nearly = f"{SERVER}/shop/inventry"
            with pytest.raises(ActorNotFound, match="inventry") as not_found:
                await web.get_actor(nearly)
            assert "inventory" not in str(not_found.value)
            lookup = await web.run_free(free_lookup(nearly).attempt())
            assert isinstance(lookup.failure(), ActorNotFound)
            errors: list[str] = []
            for path in (nearly, f"{SERVER}/store/inventory"):
                with pytest.raises(ActorStopped) as stopped:
                    await web.ask(ActorRef.at(path), Wait(1))
                errors.append(str(stopped.value))
            await web.tell(ActorRef.at(f"{SERVER}/store/inventory"), Wait(1))
            await asyncio.sleep(1)
            return errors, [dead_letter.reason for dead_letter in web.dead_letters]

    (missing, no_system), reasons = run(scenario)
    assert missing.startswith("/shop/inventry does not exist; the message")  # and no other name
    assert "no process has a system named 'store'" in no_system
    assert reasons == ["is unreachable: no process has a system named 'store'"]


async def test_among_many_actors_a_missing_one_is_compared_with_none(
    system: ActorSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    for number in range(50):
        await system.spawn(Inventory, f"session-{number}")
    monkeypatch.delattr("difflib.get_close_matches")
    await system.tell(ActorRef[Any].at("/session-50"), Wait(0))
    assert [dead_letter.reason for dead_letter in system.dead_letters] == ["does not exist"]


def test_two_systems_of_one_name_are_told_apart_by_nobody(run: Run) -> None:
    async def scenario(connect: Connect) -> None:
        async with (
            ActorSystem("shop", broker=connect()),
            ActorSystem("shop", broker=connect()),
            ActorSystem("web", broker=connect()) as web,
        ):
            with pytest.raises(
                ActorStopped, match="2 processes have a system named 'shop'; rename"
            ):
                await web.ask(ActorRef.at(INVENTORY), Wait(1))

    run(scenario)


def test_an_ask_whose_process_has_gone_ends(run: Run) -> None:
    async def scenario(connect: Connect) -> None:
        async with ActorSystem("web", broker=connect()) as web:
            broker = connect()
            shop = ActorSystem("shop", broker=broker)
            await shop.spawn(Inventory, "inventory")
            await asyncio.sleep(1)  # until it has connected
            asked = asyncio.ensure_future(web.ask(ActorRef.at(INVENTORY), Wait(10_000)))
            await asyncio.sleep(1)
            # From now on, the process neither sends nor receives.
            for task in broker.session._tasks:  # pyright: ignore[reportPrivateUsage]
                task.cancel()
            with pytest.raises(AskLost):
                await asked
            await shop.shutdown("now")

    run(scenario)


def test_what_needs_more_than_messages_is_refused(run: Run) -> None:
    async def scenario(connect: Connect) -> None:
        async with (
            ActorSystem("shop", broker=connect()) as shop,
            ActorSystem("web", broker=connect()) as web,
        ):
            await shop.spawn(Inventory, "inventory")
            inventory = await web.get_actor(INVENTORY)
            for use in (inventory.stop, inventory.join):
                with pytest.raises(RuntimeError, match="where only ask and tell"):
                    await use()
            with pytest.raises(RuntimeError, match="where only ask and tell"):
                assert inventory.is_alive
            with pytest.raises(Unencodable):
                await inventory.tell(print)
            with pytest.raises(Unencodable):
                await inventory.ask(print)

    run(scenario)


def test_an_address_at_home_is_an_actor_of_this_process(run: Run) -> None:
    async def scenario(connect: Connect) -> None:
        async with ActorSystem("shop", broker=connect()) as shop:
            ref = await shop.spawn(Inventory, "inventory")
            assert await shop.get_actor(INVENTORY) == ref
            assert await shop.ask(ActorRef.at(INVENTORY), Reserve("tea", 3)) == 7

    run(scenario)


@pytest.mark.parametrize(
    ("path", "hint"),
    [
        ("redis://user:secret@host/shop/inventory", "write redis://host/..."),
        ("redis://user:secret/1@host/shop/inventory", "write redis://host/..."),
        ("redis://host/shop/inventory?password=secret", "write redis://host/..."),
        ("redis://host/inventory", "must look like"),
        ("redis://host//inventory", "must look like"),
        ("http://host/shop/inventory", "must look like"),
    ],
)
def test_an_address_that_is_none_is_refused(path: str, hint: str) -> None:
    with pytest.raises(ValueError, match=hint) as error:
        ActorRef.at(path)
    assert "secret" not in str(error.value)


async def test_without_a_broker_that_reaches_other_processes_the_way_out_is_named() -> None:
    async with ActorSystem() as system:
        with pytest.raises(RuntimeError, match=r"broker=RedisBroker"):
            await system.ask(ActorRef.at(INVENTORY), Wait(1))


class Raiser(Actor[int]):
    """Raises the error of a number."""

    def on_receive(self, message: int) -> None:
        raise ERRORS[message]


ERRORS = [
    ExceptionGroup("two", [ValueError("one"), ExceptionGroup("inner", [KeyError((1, 2))])]),
    UnicodeDecodeError("utf-8", b"\xff", 0, 1, "invalid start byte"),
    FileNotFoundError(2, "No such file", "/nope"),
    SyntaxError("invalid syntax", ("f", 1, 3, "a b")),
    AskTimeout("/shop/another", "a message of the handler", 1),
    AskFailed(),
    Undecodable("a:Type", b"{}", "it is not known"),
    ValueError("a file name that is no text: \udcff"),
]


def test_errors_of_python_and_effactor_come_back_as_they_were_raised(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        async with (
            ActorSystem("shop", broker=connect()) as shop,
            ActorSystem("web", broker=connect()) as web,
        ):
            for number in range(len(ERRORS)):
                await shop.spawn(Raiser, f"r{number}")
            asks = (web.ask(ActorRef.at(f"{SERVER}/shop/r{n}"), n) for n in range(len(ERRORS)))
            return await asyncio.gather(*asks, return_exceptions=True)

    *same, escaped = run(scenario)
    assert [(repr(error), str(error)) for error in same] == [
        (repr(error), str(error)) for error in ERRORS[:-1]
    ]
    assert type(escaped) is ValueError
    assert str(escaped) == "a file name that is no text: \udcff"


def test_a_tell_without_waiting_is_confirmed_before_the_system_ends(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        async with ActorSystem("shop", broker=connect()) as shop:
            actor = Inventory()
            await shop.spawn(lambda: actor, "inventory")
            async with ActorSystem("web", broker=connect()) as web:
                inventory = await web.get_actor(INVENTORY)
                inventory.tell_nowait(Reserve("tea", 1))
        return actor.left, list(web.dead_letters)

    assert run(scenario) == (9, [])


async def test_an_address_at_another_server_is_no_actor_of_this_process(
    redis_server: RedisServer,
) -> None:
    broker = RedisBroker(redis_server.url, prefix=new_prefix())
    async with ActorSystem("shop", broker=broker) as shop:
        await shop.spawn(Inventory, "inventory")
        with pytest.raises(RuntimeError, match="uses the server elsewhere, but this system uses"):
            await shop.ask(ActorRef.at("redis://elsewhere/shop/inventory"), Wait(0))
