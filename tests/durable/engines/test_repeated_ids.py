"""What a persistent actor does with an id that comes again, and which ids its own asks get."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from itertools import count
from typing import Any

import pytest
from durable.every_engine import on_every_engine
from format_6 import starting_in_format_6
from lives import Engine, simulated
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    Do,
    SendOptions,
    actormethod,
    free_ask,
    free_call,
    free_start,
    program,
    virtual,
)
from effactor.durable import Durable
from effactor.interpreters import Simulation, simulate
from effactor.middleware import RetryMiddleware
from effactor.programs import checkpoint, step_key
from effactor.schedules import recurs
from effactor_interpreters.runtime.persistence.stores import stores_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.transactions import execute

USED_ID = "give each message its own id"
CLOCK = count()
failures: list[Exception] = []


def fail_if_due() -> None:
    if failures:
        raise failures.pop()


def as_(message_id: str) -> SendOptions:
    return SendOptions(id=message_id)


class Other(Actor):
    @actormethod
    def read(self) -> int:
        return 0


class Clerk(Actor):
    @actormethod
    def key(self) -> str:
        return step_key()


class Wallet(Actor, persistent="wallet"):
    balance = 0

    def save_state(self) -> int:
        return self.balance

    def load_state(self, state: int) -> None:
        self.balance = state

    @actormethod
    def read(self) -> int:
        return self.balance

    @actormethod
    def deposit(self, cents: int, note: object = None) -> int:
        self.balance += cents
        return self.balance

    @actormethod
    async def pay(self, way: str, cents: int = 10) -> None:
        await WAYS[way](cents)
        fail_if_due()
        self.balance -= cents

    @actormethod
    @program
    def pay_with_retry(self) -> Do[None, Any]:
        yield from free_ask(BOB, Wallet.deposit(10)).retry(recurs(1))
        fail_if_due()

    @actormethod
    async def require_money(self) -> None:
        if not await BOB.ask(Wallet.read()):
            raise LookupError

    @actormethod
    async def send(self, cents: int, message_id: str) -> None:
        await BOB.tell(Wallet.deposit(cents), options=as_(message_id))

    @actormethod
    async def order_payment(self) -> None:
        await ADA.tell(Wallet.pay("step key"), options=as_("p"))

    @actormethod
    @program
    def start(self, cents: int) -> Do[None, Any]:
        yield from free_start(deposit_as(cents, "of the run"), id="run")


ADA = virtual(Wallet, "ada")
BOB = virtual(Wallet, "bob")


async def deposit(cents: int) -> None:
    await BOB.ask(Wallet.deposit(cents, note=next(CLOCK)))


async def in_halves(cents: int) -> None:
    await asyncio.gather(deposit(cents // 2), deposit(cents // 2))


async def with_checkpoint(cents: int) -> None:
    await checkpoint("first part", deposit, 3)
    await deposit(cents - 3)


clerk_keys: list[str] = []


async def ask_clerk(_cents: int) -> None:
    clerk_keys.append(await virtual(Clerk, "c").ask(Clerk.key()))


async def with_step_key(cents: int) -> None:
    await BOB.ask(Wallet.deposit(cents, note=next(CLOCK)), options=as_(f"{step_key()}/deposit"))


async def after_other_asks(cents: int) -> None:
    if failures:  # only the first call of the handler makes these
        await BOB.ask(Wallet.read())
        await virtual(Wallet, "cy").ask(Wallet.deposit(0))
    await deposit(cents)


WAYS: dict[str, Callable[[int], Awaitable[None]]] = {
    "once": deposit,
    "halves": in_halves,
    "checkpoint": with_checkpoint,
    "clerk": ask_clerk,
    "step key": with_step_key,
    "after others": after_other_asks,
}


async def repeat(message: object, message_id: str = "p") -> None:
    """Let Ada's handler fail at its end, and send the message again."""
    failures[:] = [ConnectionError()]
    with pytest.raises(ConnectionError):
        await ADA.ask(message, options=as_(message_id))
    await ADA.ask(message, options=as_(message_id))


async def rows(system: ActorSystem, sql: str) -> list[Any]:
    store = stores_of(system_of(system)).current
    assert store is not None
    return [value for [value] in await store.database.read(lambda: execute(sql))]


# ---------------------------------------------------------------- the asks of a repeated handler


@pytest.mark.thorough
@simulated
async def test_a_repeated_handler_pays_once_through_its_asks() -> None:
    async with ActorSystem(store="shop.db"):
        messages = [Wallet.pay("once"), Wallet.pay("halves"), Wallet.pay_with_retry()]
        for number, message in enumerate([*messages, *messages], 1):
            await repeat(message, f"payment {number}")
            assert await BOB.ask(Wallet.read()) == 10 * number


@simulated
async def test_asks_of_another_class_or_to_another_receiver_do_not_shift_an_id() -> None:
    async with ActorSystem(store="shop.db"):
        await repeat(Wallet.pay("after others"))
        assert await BOB.ask(Wallet.read()) == 10


@simulated
async def test_an_ordinary_receiver_gets_the_same_key_from_a_repeated_handler() -> None:
    async with ActorSystem(store="shop.db"):
        await repeat(Wallet.pay("clerk"))
        await ADA.ask(Wallet.pay("clerk"))
    first, repeated, of_next_message = clerk_keys[-3:]
    assert first == repeated
    assert first != of_next_message


@simulated
async def test_a_repeated_handler_reads_anew() -> None:
    async with ActorSystem(store="shop.db"):
        with pytest.raises(LookupError):
            await ADA.ask(Wallet.require_money(), options=as_("p"))
        await deposit(1)
        await ADA.ask(Wallet.require_money(), options=as_("p"))


@simulated
async def test_other_content_under_a_forgotten_id_makes_other_asks() -> None:
    async with ActorSystem(store="shop.db") as system:
        await ADA.ask(Wallet.pay("once", 1), options=as_("p"))
        await system.delete_state(ADA)
        await ADA.ask(Wallet.pay("once", 2), options=as_("p"))
        assert await BOB.ask(Wallet.read()) == 3


@program
def pay_twice() -> Do[int, Any]:
    yield from free_ask(ADA, Wallet.pay("checkpoint")).retry(recurs(1))
    return (yield from free_ask(BOB, Wallet.read()))


@simulated
async def test_a_skipped_checkpoint_does_not_shift_the_ids_of_later_asks() -> None:
    failures[:] = [ConnectionError()]
    async with ActorSystem() as system, Durable(system, "shop.db", [pay_twice]) as durable:
        assert await durable.run(pay_twice(), id="r") == 10


# ---------------------------------------------------------------- an id with other content


@simulated
async def test_methods_of_two_actors_are_different_messages() -> None:
    async with ActorSystem(store="shop.db"):
        await BOB.ask(Wallet.read(), options=as_("own"))
        with pytest.raises(ValueError, match=USED_ID):
            await BOB.ask(Other.read(), options=as_("own"))
        await BOB.ask(Wallet.deposit(1, Wallet.read()), options=as_("nested"))
        with pytest.raises(ValueError, match=USED_ID):
            await BOB.ask(Wallet.deposit(1, Other.read()), options=as_("nested"))


@simulated
async def test_the_fingerprint_of_a_method_is_that_of_format_6() -> None:
    async with ActorSystem(store="shop.db") as system:
        await BOB.ask(Wallet.deposit(1), options=as_("p"))
        assert await rows(system, "SELECT message FROM effactor_replies") == [
            "deposit de7043c3fb330363"
        ]


@program
def deposit_as(cents: int, message_id: str) -> Do[int, Any]:
    return (yield from free_ask(BOB, Wallet.deposit(cents), options=as_(message_id)))


@program
def deposit_both() -> Do[str, Any]:
    yield from deposit_as(1, "order")
    outcome = yield from deposit_as(2, "order").attempt()
    return str(outcome)


@on_every_engine
async def test_a_chosen_id_of_a_step_is_refused_unless_the_run_has_format_6(engine: Engine) -> None:
    async with engine.process(deposit_both, actors=[Wallet]) as durable:
        with starting_in_format_6():
            await durable.start(deposit_both(), id="old")
        assert "Success" in await durable.result("old")
        assert "Failure" in await durable.run(deposit_both(), id="new")


async def deposit_with_time() -> int:
    balance = await BOB.ask(Wallet.deposit(1, next(CLOCK)), options=as_(f"pay/{step_key()}"))
    fail_if_due()
    with suppress(ValueError):
        await BOB.ask(Wallet.deposit(500), options=as_(f"pay/{step_key()}"))
        return -1
    return balance


@program
def repeated_step() -> Do[int, Any]:
    return (yield from free_call(deposit_with_time).retry(recurs(1), on=ConnectionError))


@on_every_engine
async def test_a_step_key_is_refused_only_within_one_execution(engine: Engine) -> None:
    failures[:] = [ConnectionError()]
    async with engine.process(repeated_step, actors=[Wallet]) as durable:
        assert await durable.run(repeated_step(), id="r") == 1


@pytest.mark.parametrize("repeater", ["middleware", "outbox"])
def test_a_step_key_is_not_refused_when_effactor_repeats_a_handler(repeater: str) -> None:
    async def scenario(sim: Simulation) -> int:
        sim.allow(ConnectionError)
        failures[:] = [ConnectionError()]
        async with ActorSystem(store="shop.db") as system:
            payer = ADA
            if repeater == "outbox":
                await virtual(Wallet, "shop").ask(Wallet.order_payment())
            else:
                payer = await system.spawn(
                    Wallet, name="w", middlewares=[RetryMiddleware(recurs(1))]
                )
                await payer.ask(Wallet.pay("step key"), options=as_("p"))
            await until(lambda: payer.ask(Wallet.read()))
            return await BOB.ask(Wallet.read())

    ended = simulate(scenario)
    assert (ended.error, ended.value) == (None, 10)


@simulated
async def test_a_step_key_is_refused_when_the_user_repeats_a_failed_id_with_other_content() -> None:
    failures[:] = [ConnectionError()]
    async with ActorSystem(store="shop.db"):
        with pytest.raises(ConnectionError):
            await ADA.ask(Wallet.pay("step key"), options=as_("p"))
        with pytest.raises(ValueError, match=USED_ID):
            await ADA.ask(Wallet.pay("step key", 500), options=as_("p"))


@pytest.mark.thorough
@simulated
async def test_the_outbox_sets_aside_a_tell_and_a_start_with_a_used_id() -> None:
    async def are_set_aside() -> bool:
        return (
            len(await rows(system, "SELECT id FROM effactor_outbox WHERE state = 'set_aside'")) == 2
        )

    async with ActorSystem() as system, Durable(system, "shop.db", [deposit_as]) as durable:
        for cents in 1, 1, 2:
            await ADA.ask(Wallet.send(cents, "of the tell"))
            await ADA.ask(Wallet.start(cents))
        await until(are_set_aside)
        assert await rows(system, "SELECT attempts FROM effactor_outbox") == [1, 1]
        await durable.result("run")
        assert await BOB.ask(Wallet.read()) == 2
