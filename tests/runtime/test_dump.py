"""`system.dump()` and SIGUSR1 tell who waits for whom, for how long and at which line."""

import asyncio
import io
import re
import signal
import socket
import threading
from collections.abc import AsyncIterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    Middleware,
    Program,
    SendOptions,
    free_ask,
    free_call,
    free_sleep,
    free_wait_for_signal,
    pool,
    program,
    recurs,
    traverse,
    zip_,
)
from effactor.actors import CancellationToken, MemoryMailbox
from effactor.brokers import MemoryBroker
from effactor.durable import Durable
from effactor.interpreters import Simulation, simulate
from effactor.middleware import RetryMiddleware
from effactor.topics import Subscription, free_publish, topic

LINES = Path(__file__).read_text(encoding="utf-8").splitlines()


def at(mark: str) -> str:
    """Name the line of this file that ends with the comment *mark*."""
    [number] = [n for n, line in enumerate(LINES, 1) if line.endswith(f"# {mark}")]
    return f"at test_dump.py:{number} in"


def dumped(system: ActorSystem) -> str:
    text = io.StringIO()
    system.dump(text)
    return text.getvalue()


def timeless(system: ActorSystem) -> str:
    return re.sub(r"for \d+\.\d s", "for T", dumped(system))


@dataclass(frozen=True)
class Get(Message[None]):
    password: str = "hunter2"  # noqa: S105 - it must not be shown


class Locked(Actor[Any]):
    async def on_receive(self, message: Any) -> None:
        lock = asyncio.Lock()
        async with lock:  # noqa: SIM117
            async with lock:  # lock
                pass


class Front(Actor[Any]):
    def __init__(self, back: ActorRef[Any]) -> None:
        self.back = back

    async def on_receive(self, message: Any) -> None:
        await asyncio.sleep(2)  # nap
        await self.back.ask(message)  # asks


async def client(ref: ActorRef[Any]) -> None:
    await ref.ask(Get())  # client


async def flood(ref: ActorRef[Any]) -> None:
    while True:
        await ref.tell(Get())  # flood


async def log_in(password: str) -> None:
    await asyncio.Event().wait()  # event


@program
def part(ref: ActorRef[Any]) -> Do[None, Any]:
    yield from free_sleep(1)
    yield from free_ask(ref, Get()).timeout(100)  # part


@program
def checkout(ref: ActorRef[Any]) -> Do[None, Any]:
    yield from free_sleep(50).fork()
    yield from zip_(part(ref).named("stock"), free_call(log_in, "hunter2"))  # both


async def end(system: ActorSystem, *tasks: asyncio.Task[Any]) -> None:
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
    await system.shutdown("now")


def test_a_chain_of_waits_is_shown_from_the_oldest_wait_on(
    capsys: pytest.CaptureFixture[str],
) -> None:
    async def scenario(sim: Simulation) -> None:
        back = await sim.system.spawn(Locked, "back")
        front = await sim.system.spawn(partial(Front, back), "front")
        await sim.system.spawn(Locked, "idle")
        await back.tell(Get())
        await asyncio.sleep(1)
        task = asyncio.create_task(client(front))
        await asyncio.sleep(1)
        assert f"/front waits for sleep() for 1.0 s {at('nap')}" in dumped(sim.system)
        await asyncio.sleep(8)
        sim.system.dump()
        await end(sim.system, task)

    assert simulate(scenario).error is None
    assert capsys.readouterr().out.splitlines() == [
        "/sim (actors: 3, waiting messages: 1)",
        f"  /back waits for Lock.acquire() for 10.0 s {at('lock')} Locked.on_receive",
        f"  a task waits for /sim/front (Get) for 9.0 s {at('client')} client",
        f"  /front waits for /sim/back (Get) for 7.0 s {at('asks')} Front.on_receive",
        "  mailbox of /back: 1",
    ]


@pytest.mark.parametrize("who", ["the program checkout", "/shop"])
def test_each_branch_and_fork_of_a_program_has_its_line_and_its_time(who: str) -> None:
    class Shop(Actor[Any]):
        def on_receive(self, message: ActorRef[Any]) -> Program[None, Any]:
            return checkout(message)

    async def scenario(sim: Simulation) -> str:
        back = await sim.system.spawn(Locked, "back")
        shop = await sim.system.spawn(Shop, "shop")
        work = shop.ask(back) if who == "/shop" else sim.system.run_free(checkout(back))
        task = asyncio.ensure_future(work)
        await asyncio.sleep(5)
        text = dumped(sim.system)
        await end(sim.system, task)
        return text

    text = str(simulate(scenario).value)
    name = re.escape(who) + r"( \(.*\))? waits for "
    assert re.search(rf"{who} \(.*stock.*/sim/back \(Get\) for 4.0 s {at('part')} part\n", text)
    assert re.search(rf"{name}call log_in for 5.0 s {at('both')} checkout\n", text)
    assert re.search(rf"{name}the end of a sleep of 50 s for 5.0 s", text)
    assert f"a task waits for Event.wait() {at('event')} log_in\n" in text
    assert "hunter2" not in text


def test_a_publish_that_waits_for_room_does_not_show_its_message() -> None:
    passwords = topic("passwords", str)

    async def scenario() -> str:
        async with ActorSystem(broker=MemoryBroker(capacity=1)) as system:
            system.messages(Subscription(passwords, "slow"))
            await system.publish(passwords, "first")
            task = asyncio.ensure_future(system.run_free(free_publish(passwords, "hunter2")))
            await asyncio.sleep(1)
            text = dumped(system)
            await end(system, task)
            return text

    text = str(simulate(scenario).value)
    assert "waits for publish str to passwords" in text
    assert "hunter2" not in text


@program
def saga(password: str) -> Do[None, Any]:
    yield from free_sleep(10)
    payment = free_wait_for_signal("paid")
    yield from zip_(payment, free_call(log_in, password).named("login"))  # saga


def test_a_durable_run_has_its_id_its_lines_and_the_time_since_before_its_resume() -> None:
    async def scenario() -> tuple[str, str]:
        async with (
            ActorSystem() as system,
            Durable(system, "shop.db", [saga], grace_period=0) as durable,
        ):
            await durable.start(saga("hunter2"), id="order-7")
            await asyncio.sleep(30)
        async with ActorSystem() as system:
            async with Durable(system, "shop.db", [saga]):
                await asyncio.sleep(100)
                text = dumped(system)
            return text, dumped(system)

    value: Any = simulate(scenario).value
    text, after = value
    run = "the run 'order-7'"
    rest = rf"for 120.0 s {at('saga')} saga\n"
    assert re.search(rf"{run}.* waits for signal paid {rest}", text)
    assert re.search(rf"{run} \(.*login.* waits for call log_in {rest}", text)
    assert "hunter2" not in text
    assert run not in after


async def test_pools_overlapping_handlers_and_full_mailboxes_are_shown(system: ActorSystem) -> None:
    refs = [
        await system.spawn(pool(Locked, 2), "pool", mailbox=MemoryMailbox(3)),
        await system.spawn(Locked, "wide", concurrency=2, mailbox=MemoryMailbox(4)),
    ]
    tasks = [asyncio.create_task(flood(ref)) for ref in refs]
    await asyncio.sleep(0.01)
    text = timeless(system)
    await end(system, *tasks)
    waiting = re.findall(rf"(\S+) waits for Lock.acquire\(\)(?: for T)? {at('lock')}", text)
    assert sorted(waiting) == ["/pool/1", "/pool/2", "/wide", "/wide"]
    assert f"/pool (room in its mailbox) for T {at('flood')}" in text
    assert "mailbox of /pool: " in text


def test_a_dump_does_not_change_a_simulation() -> None:
    async def scenario(sim: Simulation, *, dumps: bool) -> None:
        task = asyncio.create_task(sim.system.run_free(checkout(await sim.system.spawn(Locked))))
        await asyncio.sleep(5)
        if dumps:
            dumped(sim.system)
        await end(sim.system, task)

    assert len({simulate(partial(scenario, dumps=dumps)).digest for dumps in (False, True)}) == 1


@pytest.mark.search
@pytest.mark.parametrize("count", [2_000, pytest.param(100_000, marks=pytest.mark.campaign)])
async def test_the_length_does_not_grow_with_the_number_of_actors(count: int) -> None:
    async with ActorSystem() as system:
        refs = [await system.spawn(Locked) for _ in range(count)]
        task = asyncio.create_task(system.run_free(traverse(refs[:1000] * 2, ask_for_ever)))
        while sum(system.waiting_messages().values()) < 1000:  # noqa: ASYNC110
            await asyncio.sleep(0.01)
        text = dumped(system)
        await end(system, task)
    assert text.startswith(f"/{system.name} (actors: {count:,}, waiting messages: 1,000)\n")
    assert "... and 995 more at this line" in text
    assert len(text.splitlines()) < 40


def ask_for_ever(ref: ActorRef[Any]) -> Program[None, Any]:
    return free_ask(ref, Get())


class Blocking(Actor[Any]):
    def on_receive(self, message: Any) -> None:
        begun, free = message
        begun.set()
        # Python handles a signal that comes just before a wait only when that wait ends.
        _ = free.wait(0.5) or free.wait(60)  # blocks


async def test_a_handler_in_a_thread_has_its_line_and_the_next_one_waits_for_the_thread() -> None:
    begun = threading.Event()
    free = threading.Event()
    async with ActorSystem(dispatchers={"one": 1}) as system:
        for name in "ab":
            await (await system.spawn(Blocking, name, dispatcher="one")).tell((begun, free))
        await asyncio.to_thread(begun.wait)
        text = timeless(system)
        free.set()
    assert f"/a runs in a thread for T {at('blocks')} Blocking.on_receive" in text
    assert "/b waits for a free thread for T\n" in text


def test_a_handler_on_a_host_waits_for_its_host() -> None:
    async def scenario(sim: Simulation) -> str:
        await (await sim.system.spawn(Locked, "far", dispatcher="process")).tell(Get())
        await asyncio.sleep(3)
        text = dumped(sim.system)
        await end(sim.system)
        return text

    assert "/far waits for its host for 3.0 s" in str(simulate(scenario).value)


async def test_a_handler_that_reads_a_socket_is_shown() -> None:
    class Reading(Actor[Any]):
        async def on_receive(self, message: asyncio.StreamReader) -> None:
            await message.readline()  # socket

    one, other = socket.socketpair()
    reader, writer = await asyncio.open_connection(sock=one)
    async with ActorSystem() as system:
        reply = (await system.spawn(Reading, "reader")).ask_nowait(reader)
        await asyncio.sleep(0)
        text = timeless(system)
        other.close()
        await reply
    writer.close()
    await writer.wait_closed()
    assert f"/reader waits for StreamReader.readline() for T {at('socket')}" in text


@pytest.mark.parametrize("by", ["signal", "thread"])
async def test_a_handler_that_blocks_the_event_loop_is_named(
    by: str, capfd: pytest.CaptureFixture[str]
) -> None:
    begun = threading.Event()
    free = threading.Event()
    main = threading.get_ident()
    seen: list[str] = []

    def operate() -> None:
        begun.wait()
        if by == "signal":
            signal.pthread_kill(main, signal.SIGUSR1)  # its own handler frees the actor
        else:
            seen.append(dumped(system))
            free.set()

    def users_handler(*_: object) -> None:
        seen.append(capfd.readouterr().err)
        threading.Thread(target=free.set).start()  # this thread may hold the event's lock

    before = signal.signal(signal.SIGUSR1, users_handler)
    try:
        async with ActorSystem() as system:
            serving = asyncio.create_task(system.serve())
            await asyncio.sleep(0)
            operator = threading.Thread(target=operate)
            operator.start()
            await (await system.spawn(Blocking, "slow")).ask((begun, free))
            operator.join()
            assert not serving.done()
        await serving
        assert signal.getsignal(signal.SIGUSR1) is users_handler
    finally:
        signal.signal(signal.SIGUSR1, before)
    assert f"/slow runs {at('blocks')} Blocking.on_receive" in seen[0]
    assert f"the event loop runs {at('blocks')}" in seen[0]


def test_a_system_that_has_not_started_has_a_dump() -> None:
    assert dumped(ActorSystem("new")) == "/new (actors: 0, waiting messages: 0)\n"


class Passes(Middleware):
    async def on_receive(self, ctx: Any, message: Any, next_fn: Any) -> Any:
        return await next_fn(ctx, message)


class SavedLocked(Locked, persistent="locked"):
    def save_state(self) -> int:
        return 0

    def load_state(self, state: int) -> None:
        pass


class StreamsLocked(Actor[Any]):
    async def on_receive(self, message: Any) -> AsyncIterator[None]:
        yield await Locked().on_receive(message)


class RunsProgram(Actor[Any]):
    @program
    def on_receive(self, message: Any) -> Do[None]:
        yield from free_sleep(1000)  # program


class AwaitsProgram(Actor[Any]):
    async def on_receive(self, message: Any) -> None:
        await self.context.run_free(free_sleep(1000))  # awaits


@pytest.mark.parametrize("system_options", [{"slow": 10}, {}, {"slow": 10, "propagate": True}])
@pytest.mark.parametrize(
    ("actor", "options", "mark"),
    [
        (Locked, {}, "lock"),
        (Locked, {"middlewares": [Passes(), RetryMiddleware(recurs(1), OSError)]}, "lock"),
        (Locked, {"concurrency": 2}, "lock"),
        (Locked, {"reentrant": True}, "lock"),
        (pool(Locked, 2), {}, "lock"),
        (SavedLocked, {}, "lock"),
        (StreamsLocked, {}, "lock"),
        (RunsProgram, {}, "program"),
        (AwaitsProgram, {}, "awaits"),
    ],
)
def test_the_line_of_a_handler_is_shown_whatever_wraps_the_handler(
    system_options: dict[str, Any], actor: Any, options: dict[str, Any], mark: str
) -> None:
    async def scenario() -> str:
        async with ActorSystem(store="state.db", **system_options) as system:
            ref = await system.spawn(actor, "teller", **options)
            limited = SendOptions(id="1", time_to_live=100, cancellation=CancellationToken())
            asking = asyncio.ensure_future(ref.ask(Get(), timeout=100, options=limited))
            await asyncio.sleep(1)
            text = dumped(system)
            await end(system, asking)
        return text

    run = simulate(scenario)
    assert run.error is None
    assert re.search(rf"^  /teller\S* waits .* {at(mark)}", run.value, re.MULTILINE)
