"""A placed actor has the keys that it would have at home, but no stored checkpoints."""

import asyncio
import threading
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from lives import Book, Note, as_main, let_fail, simulated

from effactor import Actor, ActorRef, ActorSystem, Middleware, SendOptions, free_ask, pool, virtual
from effactor.actors import MiddlewareContext, Next
from effactor.durable import Durable
from effactor.hosts import ProcessHosts, RayHosts
from effactor.programs import checkpoint, step_key
from effactor.testing import crash_sweep
from effactor.topics import Codec
from effactor_interpreters.runtime.system.actor_system import system_of

ONE = SendOptions(id="one")
FAR = "process"
REFUSAL = r"'pay' cannot be stored, .* on a host, .*; run these actors without a host, or make"

Body = Callable[[Actor[Any]], Awaitable[object]]


@dataclass
class Bank:
    """What survives a process. Simulated hosts share it."""

    calls: list[object] = field(default_factory=list[object])
    keys: list[str] = field(default_factory=list[str])
    bodies: dict[str, Body] = field(default_factory=dict[str, Body])  # of the messages

    def reset(self, **bodies: Body) -> None:
        self.calls.clear()
        self.keys.clear()
        self.bodies = bodies


BANK = Bank()


async def pay(invoice: object) -> None:
    BANK.calls.append(invoice)
    BANK.keys.append(step_key())


class Teller(Actor[str]):
    async def on_receive(self, message: str) -> object:
        return await BANK.bodies[message](self)


async def pay_one(_actor: object) -> None:
    await pay(1)


async def pay_two(_actor: object) -> None:
    for invoice in (1, 2):
        await checkpoint("pay", pay, invoice)


async def run(system: ActorSystem, step: Any, path: Any = "shop.db") -> Any:
    main = as_main(step)
    async with Durable(system, path, [main]) as durable:
        return await let_fail(durable, main(), uuid4().hex)


# ---------------------------------------------------------------- keys


class Money:
    def __init__(self, cents: Any) -> None:
        self.cents = cents


def cents_of(money: Money) -> int:
    return int(money.cents)


CODEC = Codec().with_(Money, encode=cents_of, decode=Money)


@dataclass
class Order:
    number: int = 0


class Parent(Actor[str | None]):
    async def on_receive(self, message: str | None) -> ActorRef[Any]:
        return await self.context.spawn(Teller, "named", dispatcher=message)


async def spawn_child(actor: Actor[Any]) -> ActorRef[Any]:
    return await actor.context.spawn(Teller, "child")


def other_of(actor: Actor[Any]) -> ActorRef[Any]:
    """Return a ref that leads over the connection. In a closure, it bypasses a simulated one."""
    cell = system_of(actor.context.system).at("/other")
    assert cell is not None
    return cell.ref


async def keys_of(where: str, dispatcher: str | None) -> list[str]:
    async def body(_actor: object) -> None:
        await checkpoint("pay", pay, [Money(5), Order(7)])

    BANK.reset(go=body, child=spawn_child)
    renames = {
        "shop.Purchase": Order,
        "shop.Clerk": Teller,
        f"{__name__}.Order.label": lambda old: {"id": int(old["label"])},
        f"{__name__}.Order.id": "number",
    }
    async with ActorSystem(codec=CODEC, renames=renames) as system:
        ref: ActorRef[Any]
        if where == "pool":
            ref = await system.spawn(pool(Teller, 2), "pool", dispatcher=dispatcher)
        else:
            ref = await (await system.spawn(Parent)).ask(dispatcher)
        if where == "child":
            ref = await ref.ask("child")
        for _ in range(2):
            await ref.ask("go", options=ONE)
    return BANK.keys.copy()


@pytest.mark.search
@pytest.mark.parametrize("where", ["pool", "below a generated name", "child"])
@simulated
async def test_the_keys_are_those_that_the_actor_has_at_home(where: str) -> None:
    assert await keys_of(where, FAR) == await keys_of(where, None)


@pytest.mark.search
@simulated
async def test_a_codec_that_cannot_travel_fails_only_checkpoints() -> None:
    BANK.reset(go=pay_two, plain=pay_one)
    lock = threading.Lock()
    codec = Codec().with_(Money, encode=lambda _: lock.locked(), decode=Money)
    async with ActorSystem(codec=codec) as system:
        ref = await system.spawn(Teller, "teller", dispatcher=FAR)
        await run(system, free_ask(ref, "plain"))
        with pytest.raises(TypeError, match="needs a copy of the system's codec and renames"):
            await ref.ask("go", options=ONE)
    assert BANK.calls == [1]


class Repeating(Middleware):
    """Handles a message three times, once in a checkpoint."""

    async def on_receive(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> object:
        await next_fn(ctx, message)
        await next_fn(ctx, message)
        return await checkpoint("all", lambda: next_fn(ctx, message))


async def keys_behind_middleware(dispatcher: str | None) -> list[str]:
    BANK.reset(go=pay_two)
    async with ActorSystem() as system:
        ref = await system.spawn(Teller, "teller", dispatcher=dispatcher, middlewares=[Repeating()])
        await ref.ask("go", options=ONE)
    return BANK.keys.copy()


@pytest.mark.search
@simulated
async def test_the_checkpoints_of_middleware_and_of_the_handler_count_together() -> None:
    keys = await keys_behind_middleware(FAR)
    assert len(set(keys)) == 6
    assert keys == await keys_behind_middleware(None)


class FarTeller(Teller, dispatcher=FAR):
    pass


@pytest.mark.search
def test_a_step_that_is_repeated_after_a_crash_has_the_same_key_on_its_host() -> None:
    def has_one_key() -> bool:
        return len(set(BANK.keys)) == 1

    main = as_main(free_ask(FarTeller, "go"))
    assert crash_sweep(main(), has_one_key, setup=partial(BANK.reset, go=pay_one)).ok


# ---------------------------------------------------------------- in a durable step


@pytest.mark.search
@simulated
async def test_a_checkpoint_of_a_durable_step_is_refused_before_its_call() -> None:
    BANK.reset(go=pay_two)
    async with ActorSystem() as system:
        ref = await system.spawn(Teller, "teller", dispatcher=FAR)
        with pytest.raises(RuntimeError, match=REFUSAL):
            await run(system, free_ask(ref, "go"))
    assert BANK.calls == []


@pytest.mark.search
@pytest.mark.parametrize("helper", ["child", "at home", "on another host"])
@simulated
async def test_an_ask_from_a_host_passes_the_refusal_on(helper: str) -> None:
    async def delegate(actor: Actor[Any]) -> None:
        ref = await spawn_child(actor) if helper == "child" else other_of(actor)
        await ref.ask("pay", options=SendOptions(id=step_key()))

    BANK.reset(go=delegate, pay=pay_two)
    async with ActorSystem() as system:
        teller = await system.spawn(Teller, "teller", dispatcher=FAR)
        await system.spawn(Teller, "other", dispatcher=None if helper == "at home" else FAR)
        with pytest.raises(RuntimeError, match=REFUSAL):
            await run(system, free_ask(teller, "go"))
    assert BANK.calls == []


@pytest.mark.search
@simulated
async def test_a_task_that_outlives_its_handler_may_ask_for_other_work() -> None:
    tasks: list[asyncio.Future[None]] = []

    async def leave_a_task(actor: Actor[Any]) -> None:
        tasks.append(asyncio.ensure_future(ask_later(other_of(actor))))

    async def ask_later(other: ActorRef[Any]) -> None:
        await asyncio.sleep(1)
        await other.ask("pay", options=ONE)

    BANK.reset(go=leave_a_task, pay=pay_two)
    async with ActorSystem() as system:
        teller = await system.spawn(Teller, "teller", dispatcher=FAR)
        await system.spawn(Teller, "other")
        await run(system, free_ask(teller, "go"))
        await tasks[0]
    assert BANK.calls == [1, 2]


class Cashier(Teller, persistent="placed cashier", dispatcher=FAR):
    def save_state(self) -> None:
        return None

    def load_state(self, state: None) -> None:
        pass


class InCheckpoint(Middleware):
    async def on_receive(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> object:
        return await checkpoint("all", lambda: next_fn(ctx, message))


@pytest.mark.search
@simulated
async def test_a_persistent_actor_cannot_tell_inside_of_a_checkpoint_of_its_middleware() -> None:
    BANK.reset(go=lambda _: virtual(Book, "b").tell(Note("lost")))
    async with ActorSystem(store="shop.db") as system:
        ref = await system.spawn(Cashier, "cashier", middlewares=[InCheckpoint()])
        with pytest.raises(RuntimeError, match="a persistent actor sends only with its commit"):
            await run(system, free_ask(ref, "go"))


# ---------------------------------------------------------------- real processes


class Scribe(Actor[str]):
    async def on_receive(self, message: str) -> object:
        if message == "key":
            return step_key()
        return await checkpoint("pay", Path(message).touch)


@pytest.mark.process
@pytest.mark.parametrize(
    "engine", [ProcessHosts, pytest.param(RayHosts, marks=[pytest.mark.campaign, pytest.mark.ray])]
)
async def test_a_real_host_has_the_key_of_the_step_and_refuses_its_checkpoint(
    engine: Any, tmp_path: Path
) -> None:
    database = tmp_path / "shop.db"
    effect = tmp_path / "paid"
    async with ActorSystem(dispatchers={FAR: engine(1)}) as system:
        ref = await system.spawn(Scribe, "scribe", dispatcher=FAR)
        assert await run(system, free_ask(ref, "key", options=ONE), database) == "one"
        with pytest.raises(RuntimeError, match=REFUSAL):
            await run(system, free_ask(ref, str(effect)), database)
    assert not effect.exists()
