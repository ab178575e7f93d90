"""`tell_threadsafe` waits for room in a mailbox that blocks its senders, live and simulated."""

import asyncio
import threading
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import anyio.to_thread
import pytest
from waiting import eventually, until

from effactor import Actor, ActorRef, ActorSystem, MemoryMailbox, free_thread
from effactor.errors import ActorStopped, Deadlock, MailboxFull
from effactor.interpreters import Simulation, simulate
from effactor_interpreters.runtime.threads import from_threads

type Scenario = Callable[[ActorSystem], Awaitable[None]]
type Run = Callable[[Scenario], None]


class Gated(Actor[int]):
    """Records each message, and then waits until its gate is open."""

    def __init__(self) -> None:
        self.seen: list[int] = []
        self.gate = asyncio.Event()

    async def on_receive(self, message: int) -> None:
        self.seen.append(message)
        await self.gate.wait()


class Caller(Actor[Any]):
    def on_receive(self, message: Any) -> None:
        if callable(message):
            message()


def run_live(scenario: Scenario) -> None:
    async def main() -> None:
        async with asyncio.timeout(60), ActorSystem() as system:
            await scenario(system)

    asyncio.run(main())


def run_simulated(scenario: Scenario) -> None:
    async def main(sim: Simulation) -> None:
        await scenario(sim.system)

    error = simulate(main).error
    if error is not None:
        raise error


on_both = pytest.mark.parametrize("run", [run_live, run_simulated])


def tell_all(ref: ActorRef[Any], count: int, told: list[int]) -> None:
    for number in range(count):
        ref.tell_threadsafe(number)
        told.append(number)


def has_blocked_sender(ref: Any) -> bool:
    return bool(ref._binding.queue.blocked)


@on_both
@pytest.mark.parametrize("dispatcher", [None, "thread"])
def test_a_thread_waits_for_room_and_loses_nothing(run: Run, dispatcher: str | None) -> None:
    async def scenario(system: ActorSystem) -> None:
        actor = Gated()
        ref = await system.spawn(lambda: actor, mailbox=MemoryMailbox(2))
        told: list[int] = []
        if dispatcher is None:
            sending = asyncio.create_task(asyncio.to_thread(tell_all, ref, 20, told))
        else:
            caller = await system.spawn(Caller, dispatcher=dispatcher)
            sending = asyncio.create_task(caller.ask(lambda: tell_all(ref, 20, told)))
        await until(lambda: actor.seen and has_blocked_sender(ref))
        assert len(told) <= 4
        actor.gate.set()
        await sending
        await eventually(lambda: actor.seen, list(range(20)))
        assert not system.dead_letters

    run(scenario)


@on_both
def test_a_handler_that_would_wait_for_its_own_actor_gets_a_deadlock(run: Run) -> None:
    async def scenario(system: ActorSystem) -> None:
        ref = await system.spawn(Caller, dispatcher="thread", mailbox=MemoryMailbox(2))
        told: list[int] = []

        def fill() -> None:
            with pytest.raises(Deadlock):
                tell_all(ref, 3, told)

        await ref.ask(fill)
        assert told == [0, 1]

    run(scenario)


def test_the_thread_of_the_event_loop_does_not_wait() -> None:
    async def scenario(system: ActorSystem) -> None:
        actor = Gated()
        actor.gate.set()
        ref = await system.spawn(lambda: actor, mailbox=MemoryMailbox(2))
        with pytest.raises(MailboxFull):
            tell_all(ref, 3, [])
        await eventually(lambda: actor.seen, [0, 1])

    run_live(scenario)


def test_a_tell_with_room_needs_no_event_loop_and_survives_a_quicker_sender() -> None:
    async def scenario(system: ActorSystem) -> None:
        actor = Gated()
        ref = await system.spawn(lambda: actor, mailbox=MemoryMailbox(1))
        await ref.tell(1)
        await until(lambda: actor.seen)
        thread = threading.Thread(target=ref.tell_threadsafe, args=(3,))
        thread.start()
        thread.join(60)
        ref.tell_nowait(2)
        await until(lambda: has_blocked_sender(ref))
        actor.gate.set()
        await eventually(lambda: actor.seen, [1, 2, 3])

    run_live(scenario)


def test_a_waiting_thread_hears_that_the_actor_has_stopped() -> None:
    async def scenario(system: ActorSystem) -> None:
        actor = Gated()
        ref = await system.spawn(lambda: actor, mailbox=MemoryMailbox(1))
        await ref.tell(1)
        await until(lambda: actor.seen)
        await ref.tell(2)
        sending = asyncio.create_task(asyncio.to_thread(ref.tell_threadsafe, 3))
        await until(lambda: has_blocked_sender(ref))
        await ref.stop("now")
        with pytest.raises(ActorStopped):
            await sending

    run_live(scenario)


async def in_to_thread(job: Callable[[], None]) -> None:
    await asyncio.to_thread(job)


async def in_executor(job: Callable[[], None]) -> None:
    await asyncio.get_running_loop().run_in_executor(None, job)


async def in_gather(job: Callable[[], None]) -> None:
    await asyncio.gather(asyncio.to_thread(job), asyncio.sleep(0))


@pytest.mark.parametrize("start", [in_to_thread, in_executor, in_gather, free_thread])
def test_a_thread_that_the_receiver_awaits_gets_a_deadlock(start: Any) -> None:
    told: list[int] = []
    seen: list[int] = []

    class Loader(Actor[Any]):
        def on_receive(self, message: Any) -> Any:
            if message != "load":
                return seen.append(message)
            return start(partial(fill, self.context.self_ref))

    def fill(ref: ActorRef[Any]) -> None:
        with pytest.raises(Deadlock, match="room in its mailbox"):
            tell_all(ref, 3, told)

    async def scenario(system: ActorSystem) -> None:
        ref = await system.spawn(Loader, mailbox=MemoryMailbox(2))
        await ref.ask("load", timeout=5)
        await ref.ask(9)
        assert (told, seen) == ([0, 1], [0, 1, 9])

    run_live(scenario)


async def in_own_task(job: Callable[[], None]) -> None:
    await asyncio.create_task(in_to_thread(job))


@pytest.mark.parametrize("start", [in_own_task, anyio.to_thread.run_sync])
def test_a_deadlock_that_cannot_be_seen_is_logged_and_ends_with_the_actor(
    start: Any, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(from_threads, "_LONG_WAIT", 0.01)
    is_free = threading.Event()

    class Loader(Actor[Any]):
        async def on_receive(self, message: Any) -> None:
            await start(partial(fill, self.context.self_ref))

    def fill(ref: ActorRef[Any]) -> None:
        with pytest.raises(ActorStopped):
            tell_all(ref, 3, [])
        is_free.set()

    async def scenario(system: ActorSystem) -> None:
        ref = await system.spawn(Loader, "loader", mailbox=MemoryMailbox(2))
        await ref.tell("load")
        await until(lambda: "/loader: tell_threadsafe has waited" in caplog.text)
        await ref.stop("now")
        await until(is_free.is_set)

    run_live(scenario)


def test_a_cycle_that_closes_while_the_thread_waits_is_a_deadlock() -> None:
    async def scenario(system: ActorSystem) -> None:
        class Loader(Actor[str]):
            async def on_receive(self, message: str) -> None:
                if message == "load":
                    await asyncio.to_thread(tell_all, writer, 9, [])

        class Writer(Actor[int]):
            async def on_receive(self, message: int) -> None:
                if message == 0:
                    await until(lambda: has_blocked_sender(writer))
                    await loader.ask("status")

        loader = await system.spawn(Loader)
        writer = await system.spawn(Writer, mailbox=MemoryMailbox(1))
        with pytest.raises(Deadlock):
            await loader.ask("load", timeout=5)

    run_live(scenario)


def test_a_thread_waits_while_the_receiver_awaits_another_thread() -> None:
    release = threading.Event()
    seen: list[int] = []

    class Writer(Actor[int]):
        async def on_receive(self, message: int) -> None:
            seen.append(message)
            await asyncio.to_thread(release.wait, 60)

    async def scenario(system: ActorSystem) -> None:
        ref = await system.spawn(Writer, mailbox=MemoryMailbox(1))
        await ref.tell(-1)
        await until(lambda: seen)
        sending = asyncio.create_task(asyncio.to_thread(tell_all, ref, 3, []))
        await until(lambda: has_blocked_sender(ref) or sending.done())
        release.set()
        await sending
        await eventually(lambda: seen, [-1, 0, 1, 2])

    run_live(scenario)


def test_two_awaited_threads_that_wait_for_each_others_actor_are_a_deadlock() -> None:
    both_run = threading.Barrier(2, timeout=60)

    def flood(other: ActorRef[Any]) -> None:
        both_run.wait()
        tell_all(other, 3, [])

    class Peer(Actor[Any]):
        async def on_receive(self, message: Any) -> None:
            if isinstance(message, ActorRef):
                await asyncio.to_thread(flood, message)

    async def scenario(system: ActorSystem) -> None:
        one, other = [await system.spawn(Peer, mailbox=MemoryMailbox(1)) for _ in range(2)]
        asks = one.ask(other, timeout=5), other.ask(one, timeout=5)
        outcomes = await asyncio.gather(*asks, return_exceptions=True)
        assert Deadlock in map(type, outcomes)

    run_live(scenario)
