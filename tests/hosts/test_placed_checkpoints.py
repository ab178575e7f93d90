"""Checkpoints of placed actors. The rules are tested in the simulator, and kills on engines."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
import threading
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from host_engines import link_of
from lives import DAY, Book, BusyError, Note, as_main, simulated

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Middleware,
    SendOptions,
    free_ask,
    free_call,
    free_sleep,
    pool,
    virtual,
)
from effactor.actors import MiddlewareContext, Next
from effactor.errors import AskCancelled, RunStuck
from effactor.interpreters import Durable, ProcessHosts, RayHosts, crash_sweep
from effactor.programs import checkpoint, step_key
from effactor.topics import Codec
from effactor_interpreters.durable.sql.checkpoints import SqlCheckpoints
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.checkpoints import CheckpointRow

ONE = SendOptions(id="one")
FAR = "process"

Body = Callable[[Actor[Any]], Awaitable[object]]


@dataclass
class Bank:
    """What survives a process. Simulated hosts share it."""

    calls: list[object] = field(default_factory=list[object])
    keys: list[str] = field(default_factory=list[str])
    bodies: dict[str, Body] = field(default_factory=dict[str, Body])  # of the messages
    is_down: bool = True

    def reset(self, **bodies: Body) -> None:
        self.calls.clear()
        self.keys.clear()
        self.bodies = bodies
        self.is_down = True


BANK = Bank()


async def pay(invoice: object, seconds: float = 0) -> None:
    BANK.calls.append(invoice)
    BANK.keys.append(step_key())
    await asyncio.sleep(seconds)


def fail_while_down() -> str:
    if BANK.is_down:
        raise BusyError
    return "first bank"


class Teller(Actor[str]):
    handled = 0

    async def on_receive(self, message: str) -> object:
        self.handled += 1
        return self.handled if message == "count" else await BANK.bodies[message](self)


async def pay_two(_actor: object) -> None:
    for invoice in (1, 2):
        await checkpoint("pay", pay, invoice)


async def run(system: ActorSystem, step: Any, path: Any = "shop.db", **shared: object) -> Any:
    main = as_main(step)
    async with Durable(system, path, [main], shared=shared) as durable:
        return await durable.run(main(), id=uuid4().hex)


def twice(ref: ActorRef[Any], message: object = "go", **more: Any) -> Any:
    """Ask twice with one id. The second handler skips what the first has stored."""
    ask = free_ask(ref, message, options=ONE, **more)
    return ask.exit().then(free_sleep(60)).then(ask)


@asynccontextmanager
async def teller(kind: Any = Teller, **options: Any) -> AsyncGenerator[Shop]:
    async with ActorSystem() as system:
        yield Shop(system, await system.spawn(kind, "teller", dispatcher=FAR, **options))


@dataclass
class Shop:
    system: ActorSystem
    ref: ActorRef[Any]

    def kill_host(self) -> None:
        link_of(self.system, "/teller").host.kill()


# ---------------------------------------------------------------- keys


class Money:
    def __init__(self, cents: Any, memo: object = None) -> None:
        self.cents = cents
        self.memo = memo  # it is not stored


def cents_of(money: Money) -> int:
    return int(money.cents)


CODEC = Codec().with_(Money, encode=cents_of, decode=Money)


@dataclass
class Order:
    pass


class Parent(Actor[str | None]):
    async def on_receive(self, message: str | None) -> ActorRef[Any]:
        return await self.context.spawn(Teller, "named", dispatcher=message)


async def spawn_child(actor: Actor[Any]) -> ActorRef[Any]:
    return await actor.context.spawn(Teller, "child")


def other_of(actor: Actor[Any]) -> ActorRef[Any]:
    """Return a ref that leads over the link. One in a closure would bypass a simulated link."""
    cell = system_of(actor.context.system).at("/other")
    assert cell is not None
    return cell.ref


async def keys_of(where: str, dispatcher: str | None, *, is_durable: bool) -> list[str]:
    async def body(_actor: object) -> None:
        await checkpoint("pay", pay, [Money(5), Order()])

    BANK.reset(go=body, child=spawn_child)
    renames = {"shop.Purchase": Order, "shop.Clerk": Teller}
    async with ActorSystem(codec=CODEC, renames=renames) as system:
        ref: ActorRef[Any]
        if where == "pool":
            ref = await system.spawn(pool(Teller, 2), "pool", dispatcher=dispatcher)
        else:
            ref = await (await system.spawn(Parent)).ask(dispatcher)
        if where == "child":
            ref = await ref.ask("child")

        async def ask_twice() -> None:
            for _ in range(2):
                await ref.ask("go", options=ONE)

        await (run(system, free_call(ask_twice), it=ask_twice) if is_durable else ask_twice())
    return BANK.keys.copy()


@pytest.mark.search
@pytest.mark.parametrize("is_durable", [True, False])
@pytest.mark.parametrize("where", ["pool", "below a generated name", "child"])
@simulated
async def test_the_keys_are_those_that_the_actor_has_at_home(where: str, is_durable: bool) -> None:
    at_home = await keys_of(where, None, is_durable=is_durable)
    assert await keys_of(where, FAR, is_durable=is_durable) == at_home


@pytest.mark.search
@simulated
async def test_a_codec_that_cannot_travel_fails_only_checkpoints() -> None:
    BANK.reset(go=pay_two)
    lock = threading.Lock()
    codec = Codec().with_(Money, encode=lambda _: lock.locked(), decode=Money)
    async with ActorSystem(codec=codec) as system:
        ref = await system.spawn(Teller, "teller", dispatcher=FAR)
        assert await run(system, free_ask(ref, "count")) == 1
        with pytest.raises(TypeError, match="needs a copy of the system's codec and renames"):
            await run(system, free_ask(ref, "go"))


class Repeating(Middleware):
    """Catches an error of its own, and handles a message three times, once in a checkpoint."""

    async def on_receive(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> object:
        with suppress(BusyError):
            await checkpoint("first bank", fail_while_down)
            BANK.calls.append("first bank")
        await next_fn(ctx, message)
        await next_fn(ctx, message)
        return await checkpoint("all", lambda: next_fn(ctx, message))


@pytest.mark.search
@simulated
async def test_the_checkpoints_of_middleware_and_of_the_handler_count_together() -> None:
    async def body(actor: object) -> None:
        await pay_two(actor)
        if BANK.is_down:
            BANK.is_down = False
            raise LookupError

    keys: list[list[str]] = []
    for dispatcher in (None, FAR):
        BANK.reset(go=body)
        async with ActorSystem() as system:
            ref = await system.spawn(Teller, "t", dispatcher=dispatcher, middlewares=[Repeating()])
            await run(system, twice(ref))
        assert BANK.calls == [1, 2] * 3
        keys.append(BANK.keys.copy())
    assert keys[0] == keys[1]


class Rewriting(Middleware):
    async def on_receive(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> object:
        return await next_fn(ctx, "again" if BANK.calls else message)


@pytest.mark.search
@simulated
async def test_a_message_is_known_as_it_was_sent_whatever_middleware_makes_of_it() -> None:
    BANK.reset(go=pay_two, again=pay_two)
    async with teller(middlewares=[Rewriting()]) as shop:
        await run(shop.system, twice(shop.ref))
    assert BANK.calls == [1, 2]


# ---------------------------------------------------------------- outcomes


@pytest.mark.search
@simulated
async def test_a_caught_exception_is_stored_and_the_one_that_ends_the_handler_is_not() -> None:
    async def body(_actor: object) -> object:
        with suppress(BusyError):
            return await checkpoint("first", fail_while_down)
        try:
            return await checkpoint("second", fail_while_down), "at the second attempt"
        finally:
            await checkpoint("log", pay, 1)
            BANK.is_down = False

    BANK.reset(go=body)
    async with teller() as shop:
        assert await run(shop.system, twice(shop.ref)) == ("first bank", "at the second attempt")
    assert BANK.calls == [1]


@pytest.mark.search
@simulated
async def test_the_handler_gets_an_outcome_as_it_was_stored() -> None:
    async def body(_actor: object) -> object:
        return (await checkpoint("price", Money, 199, "a memo")).memo

    BANK.reset(go=body)
    async with ActorSystem(codec=CODEC) as system:
        ref = await system.spawn(Teller, "teller", dispatcher=FAR)
        assert await run(system, free_ask(ref, "go")) is None


@pytest.mark.search
@simulated
async def test_a_stored_outcome_that_cannot_reach_its_host_makes_the_run_stuck() -> None:
    def decode(cents: object) -> Money:
        return Money(cents, None if BANK.is_down else threading.Lock())

    async def body(_actor: object) -> None:
        with suppress(Exception):
            await checkpoint("price", Money, 199)
        BANK.is_down = False

    BANK.reset(go=body)
    async with ActorSystem(codec=Codec().with_(Money, encode=cents_of, decode=decode)) as system:
        ref = await system.spawn(Teller, "teller", dispatcher=FAR)
        with pytest.raises(RunStuck, match=r"'price' of .* cannot be read on its host"):
            await run(system, twice(ref))


class Unrebuildable(Exception):
    def __reduce__(self) -> Any:
        return int, ("no number",)


def raise_unrebuildable() -> None:
    raise Unrebuildable


@pytest.mark.search
@pytest.mark.parametrize(
    ("function", "reason"),
    [
        (threading.Lock, "cannot leave its host"),
        (raise_unrebuildable, "cannot leave its host: .*Unrebuildable has arrived as RuntimeError"),
        (object, "cannot be stored"),
    ],
)
@simulated
async def test_an_outcome_that_cannot_travel_or_be_stored_makes_the_run_stuck(
    function: Callable[[], object], reason: str
) -> None:
    async def body(actor: object) -> None:
        with suppress(Exception):
            await checkpoint("receipt", function)
        await pay_two(actor)

    BANK.reset(go=body)
    async with teller() as shop:
        with pytest.raises(RunStuck, match=f"'receipt' of .* has had its effect, .* {reason}"):
            await run(shop.system, free_ask(shop.ref, "go"))
        assert await shop.ref.ask("count") == 2
    assert BANK.calls == []


@pytest.mark.search
@pytest.mark.parametrize("helper", ["child", "at home", "on another host"])
@simulated
async def test_an_ask_from_a_host_passes_the_records_on(helper: str) -> None:
    async def delegate(actor: Actor[Any]) -> None:
        ref = await spawn_child(actor) if helper == "child" else other_of(actor)
        try:
            await ref.ask("pay", options=SendOptions(id=step_key()))
        finally:
            if helper == "child":
                await ref.stop()
                await ref.join()

    BANK.reset(go=delegate, pay=pay_two)
    async with teller() as shop:
        dispatcher = None if helper == "at home" else FAR
        await shop.system.spawn(Teller, "other", dispatcher=dispatcher)
        await run(shop.system, twice(shop.ref))
    assert BANK.calls == [1, 2]


class Cashier(Teller, persistent="placed cashier", dispatcher=FAR):
    def save_state(self) -> None:
        return None

    def load_state(self, state: None) -> None:
        pass


@pytest.mark.search
@simulated
async def test_a_persistent_actor_cannot_tell_inside_of_a_checkpoint() -> None:
    BANK.reset(go=lambda _: checkpoint("note", virtual(Book, "b").tell, Note("lost")))
    async with ActorSystem() as system:
        with pytest.raises(RuntimeError, match="a persistent actor sends only with its commit"):
            await run(system, free_ask(virtual(Cashier, "c"), "go"))


# ---------------------------------------------------------------- ends


def calls_so_far() -> list[object]:
    return BANK.calls.copy()


async def pay_slowly(_actor: object) -> None:
    for invoice in range(4):
        await checkpoint("pay", pay, invoice, 1)


@pytest.mark.search
@simulated
async def test_no_call_begins_after_the_step_and_the_one_in_flight_is_stored() -> None:
    BANK.reset(go=pay_slowly)
    async with teller() as shop:
        timed_out = free_ask(shop.ref, "go", options=ONE, timeout=1.5).exit()
        calls = timed_out.then(free_sleep(60)).then(free_call(calls_so_far))
        again = free_ask(shop.ref, "go", options=ONE)
        assert await run(shop.system, calls.bind(lambda first: again.map(lambda _: first))) == [
            0,
            1,
        ]
        assert BANK.calls == [0, 1, 2, 3]
        assert await shop.ref.ask("count") == 3  # it has kept its state


@pytest.mark.search
@simulated
async def test_a_task_that_outlives_its_handler_begins_no_call() -> None:
    tasks: list[asyncio.Future[Any]] = []

    async def leave_tasks(actor: Actor[Any]) -> None:
        tasks.append(asyncio.ensure_future(pay_slowly(actor)))
        tasks.append(asyncio.ensure_future(delegate_late(other_of(actor))))
        await asyncio.sleep(0.5)

    async def delegate_late(other: ActorRef[Any]) -> None:
        await asyncio.sleep(1)
        await other.ask("pay", options=SendOptions(id=step_key()))

    BANK.reset(go=leave_tasks, pay=pay_two)
    async with teller() as shop:
        await shop.system.spawn(Teller, "other")
        await run(shop.system, free_ask(shop.ref, "go").then(free_sleep(60)))
    assert BANK.calls == [0]
    assert tasks[0].cancelled()
    assert isinstance(tasks[1].exception(), AskCancelled)


@pytest.mark.search
@simulated
async def test_no_call_begins_when_the_link_has_ended_since_the_home_confirmed_it() -> None:
    async def in_a_task(actor: object) -> None:
        await asyncio.shield(pay_two(actor))

    def take_and_end(kind: str, number: int, packet: object) -> None:
        take_reply(kind, number, packet)
        replies.append(kind)
        if len(replies) == 2:  # to `load` and to `confirm`
            shop.kill_host()

    replies: list[str] = []
    BANK.reset(go=in_a_task)
    async with teller() as shop:
        at_host = link_of(shop.system, "/teller").host._system.link
        take_reply = at_host._take_reply
        at_host._take_reply = take_and_end
        await run(shop.system, free_ask(shop.ref, "go").exit().then(free_sleep(60)))
    assert len(replies) == 2
    assert BANK.calls == []


@pytest.mark.search
@simulated
async def test_an_outcome_that_has_reached_the_home_is_stored_although_its_host_is_lost() -> None:
    write = SqlCheckpoints.write

    async def slow_write(table: SqlCheckpoints, row: CheckpointRow) -> str:
        if BANK.is_down:
            BANK.is_down = False
            shop.kill_host()
            await asyncio.sleep(1)
        return await write(table, row)

    BANK.reset(go=pay_two)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(SqlCheckpoints, "write", slow_write)
        async with teller() as shop:
            await run(shop.system, twice(shop.ref))
    assert BANK.calls == [1, 2]


class FarTeller(Teller, dispatcher=FAR):
    pass


@pytest.mark.campaign
def test_the_sweep_finds_no_crash_that_repeats_a_stored_call() -> None:
    def is_paid_once() -> bool:
        return len(set(BANK.keys)) == 2 and len(BANK.calls) <= 3

    main = as_main(free_ask(FarTeller, "go"))
    assert crash_sweep(main(), is_paid_once, setup=partial(BANK.reset, go=pay_two)).ok


# ---------------------------------------------------------------- real processes


def pay_and_die_once(log: Path, invoice: int) -> int:
    with log.open("a") as file:
        file.write(f"{invoice} {step_key()}\n")
    if len(log.read_text().splitlines()) == 2:
        os.kill(os.getpid(), signal.SIGKILL)
    return invoice


class Mortal(Actor[str]):
    async def on_receive(self, message: str) -> list[int]:
        return [await checkpoint("pay", pay_and_die_once, Path(message), n) for n in range(3)]


def check_only_the_second_was_repeated(log: Path) -> None:
    lines = log.read_text().splitlines()
    assert [line.split()[0] for line in lines] == ["0", "1", "1", "2"]
    assert lines[1] == lines[2]


@pytest.mark.process
@pytest.mark.parametrize(
    "engine", [ProcessHosts, pytest.param(RayHosts, marks=[pytest.mark.campaign, pytest.mark.ray])]
)
async def test_a_killed_host_repeats_only_the_call_in_flight(engine: Any, tmp_path: Path) -> None:
    async with ActorSystem(dispatchers={FAR: engine(1)}) as system:
        ref = await system.spawn(Mortal, "mortal", dispatcher=FAR)
        ask = free_ask(ref, str(tmp_path / "log"), options=ONE, timeout=DAY)
        assert await run(system, ask.retry(1), tmp_path / "shop.db") == [0, 1, 2]
    check_only_the_second_was_repeated(tmp_path / "log")


SCRIPT = """
import asyncio, os, signal
from dataclasses import dataclass
from pathlib import Path
from effactor import Actor, ActorSystem, free_ask, program
from effactor.interpreters import Durable
from effactor.programs import checkpoint, step_key

@dataclass
class Receipt:
    invoice: int

async def pay(invoice):
    with open("log", "a") as file:
        print(invoice, step_key(), file=file)
    if len(Path("log").read_text().splitlines()) == 2:
        os.kill(os.getppid(), signal.SIGKILL)
    return Receipt(invoice)

class Payer(Actor[int], dispatcher="process"):
    async def on_receive(self, message):
        receipts = [await checkpoint("pay", pay, n) for n in range(message)]
        return receipts == [Receipt(n) for n in range(message)]

@program
def settle():
    return (yield from free_ask(Payer, 3))

async def main():
    async with ActorSystem() as system, Durable(system, "shop.db", [settle]) as durable:
        print(await durable.run(settle(), id="r"))

if __name__ == "__main__":
    asyncio.run(main())
"""


@pytest.mark.process
def test_a_killed_home_repeats_only_the_call_in_flight(tmp_path: Path) -> None:
    (tmp_path / "script.py").write_text(SCRIPT)
    command = [sys.executable, "script.py"]

    def start() -> subprocess.CompletedProcess[bytes]:
        return subprocess.run(command, cwd=tmp_path, capture_output=True, timeout=120, check=False)

    assert start().returncode == -signal.SIGKILL
    done = start()
    assert done.stdout == b"True\n", done.stderr
    check_only_the_second_was_repeated(tmp_path / "log")
