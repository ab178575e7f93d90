"""`tell_threadsafe` and `ask_threadsafe` take a virtual ref, live and simulated."""

import asyncio
import pickle
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextvars import Context
from functools import partial
from pathlib import Path
from typing import Any
from weakref import WeakKeyDictionary

import pytest
from live.test_tell_threadsafe import Run, has_blocked_sender, on_both, tell_all
from waiting import until

from effactor import (
    Actor,
    ActorRef,
    ActorStopped,
    ActorSystem,
    MemoryMailbox,
    VirtualActorRegistry,
    free_sleep,
    free_thread,
    virtual,
)
from effactor.errors import Deadlock, MailboxFull, UnboundRef, Unencodable
from effactor_interpreters.runtime.system import current_system

seen: list[object] = []


@pytest.fixture(autouse=True)
def _fresh(monkeypatch: pytest.MonkeyPatch) -> None:
    seen.clear()
    # Other tests may have left their systems open.
    monkeypatch.setattr(current_system, "_ALL_SYSTEMS", WeakKeyDictionary[Any, None]())


class Notes(Actor[Any]):
    def on_receive(self, message: object) -> tuple[str, int]:
        seen.append(message)
        return self.context.system.name, len(seen)


class Caller(Actor[Any], dispatcher="thread"):
    def on_receive(self, message: Callable[[], object]) -> object:
        return message()


NOTES = virtual(Notes, "eu/ada")


def tell_and_ask(ref: ActorRef[Any] = NOTES) -> Any:
    ref.tell_threadsafe("told")
    return ref.ask_threadsafe("asked").result()


async def in_thread_of(place: str, system: ActorSystem, function: Callable[[], Any]) -> Any:
    match place:
        case "handler":
            return await (await system.spawn(Caller)).ask(function)
        case "step":
            return await system.run_free(free_thread(function))
        case "to_thread":
            return await asyncio.to_thread(function)
        case _:  # it inherits nothing, like a `def` view of a web framework
            return await asyncio.to_thread(Context().run, function)


@on_both
@pytest.mark.parametrize("place", ["handler", "step", "to_thread", "no context"])
def test_a_thread_starts_the_actor(run: Run, place: str) -> None:
    async def scenario(system: ActorSystem) -> None:
        assert await in_thread_of(place, system, tell_and_ask) == (system.name, 2)
        stored = pickle.loads(pickle.dumps(NOTES))
        assert await in_thread_of(place, system, partial(tell_and_ask, stored)) == (system.name, 4)
        assert seen == ["told", "asked"] * 2

    run(scenario)


@on_both
def test_among_two_systems_only_a_handler_knows_its_own(run: Run) -> None:
    async def scenario(_: ActorSystem) -> None:
        async with ActorSystem("a") as first, ActorSystem("b"):
            assert await in_thread_of("handler", first, tell_and_ask) == ("a", 2)
            for place in ("to_thread", "no context"):
                with pytest.raises(UnboundRef, match=r"'a' or 'b'.*system\.block_on"):
                    await in_thread_of(place, first, tell_and_ask)

    run(scenario)


def test_a_program_without_async_uses_its_only_system() -> None:
    with pytest.raises(UnboundRef):
        NOTES.tell_threadsafe("early")
    system = ActorSystem("script")
    system.block_on(asyncio.sleep(0))
    assert tell_and_ask() == ("script", 2)
    system.block_on(system.shutdown())
    with pytest.raises(UnboundRef):
        NOTES.tell_threadsafe("late")


@on_both
def test_the_order_is_kept_while_the_actor_stops_and_starts(run: Run) -> None:
    class Restless(Notes):
        def on_receive(self, message: object) -> Any:
            seen.append(message)
            self.context.self_ref.stop_nowait("after_current")

    async def scenario(system: ActorSystem) -> None:
        await asyncio.to_thread(tell_all, virtual(Restless, "r"), 20, [])
        await until(lambda: len(seen) == 20)
        assert seen == list(range(20))

    run(scenario)


async def test_a_tell_does_not_need_the_event_loop_and_outlives_a_stop() -> None:
    async with ActorSystem():
        for message in ("to a new actor", "to a stopped one"):
            with ThreadPoolExecutor() as pool:
                pool.submit(NOTES.tell_threadsafe, message).result(60)
            NOTES.stop_nowait("now")
            await until(lambda: message in seen)  # noqa: B023


@on_both
def test_a_thread_waits_for_room_although_the_actor_was_not_in_memory(run: Run) -> None:
    gate = asyncio.Event()

    class Bounded(Actor[int], mailbox=MemoryMailbox(2)):
        async def on_receive(self, message: int) -> None:
            seen.append(message)
            await gate.wait()

    async def scenario(system: ActorSystem) -> None:
        ref = virtual(Bounded, "b")
        told: list[int] = []
        telling = asyncio.create_task(asyncio.to_thread(tell_all, ref, 10, told))
        await until(lambda: seen)
        await until(partial(has_blocked_sender, await system.get_actor(ref.path)))
        assert len(told) <= 3
        with pytest.raises(MailboxFull):
            ref.tell_threadsafe(-1)
        gate.set()
        await telling
        await until(lambda: len(seen) == 10)
        assert seen == list(range(10))

    run(scenario)


@on_both
def test_a_cycle_through_a_virtual_actor_is_a_deadlock(run: Run) -> None:
    def ask_itself() -> None:
        with pytest.raises(Deadlock):
            virtual(Caller, "c").ask_threadsafe(int).result()

    async def scenario(system: ActorSystem) -> None:
        await virtual(Caller, "c").ask(ask_itself)

    run(scenario)


async def test_an_actor_that_cannot_start_fails_the_ask_and_logs_the_tell(
    caplog: pytest.LogCaptureFixture,
) -> None:
    class Broken(Notes):
        def __init__(self) -> None:
            raise ConnectionError

    unknown = ActorRef[Any].at("/virtual/unknown/a")
    async with ActorSystem() as system:
        for ref, error in [(virtual(Broken, "b"), ConnectionError), (unknown, ActorStopped)]:
            with pytest.raises(error):
                await asyncio.to_thread(tell_and_ask, ref)
            assert ref.path in caplog.text
        assert [each.message for each in system.dead_letters] == ["told"] * 2


@on_both
@pytest.mark.parametrize("sender", ["handler", "cleanup"])
def test_a_thread_starts_the_actor_during_a_graceful_shutdown(run: Run, sender: str) -> None:
    async def scenario(system: ActorSystem) -> None:
        if sender == "handler":
            closing = threading.Event()
            caller = await system.spawn(Caller)
            await caller.tell(closing.wait)
            await caller.tell(tell_and_ask)
            asyncio.get_running_loop().call_soon(closing.set)
            await system.shutdown()
        else:
            waiting = free_sleep(3600).ensure(free_thread(tell_and_ask))
            ended = asyncio.gather(system.run_free(waiting), return_exceptions=True)
            await asyncio.sleep(0.001)
            await system.shutdown()
            await ended
        assert seen == ["told", "asked"]

    run(scenario)


class Till(Actor[str], persistent="till", dispatcher="thread"):
    def on_receive(self, message: str) -> None:
        NOTES.tell_threadsafe(threading.Lock() if message == "lock" else message)
        if message == "fail":
            raise LookupError

    def save_state(self) -> None: ...

    def load_state(self, state: None) -> None: ...


async def test_a_persistent_handler_tells_only_with_its_commit(tmp_path: Path) -> None:
    async with ActorSystem(store=tmp_path / "shop.db") as system:
        VirtualActorRegistry(system, actors=[Notes])
        till = virtual(Till, "t")
        with pytest.raises(LookupError):
            await till.ask("fail")
        with pytest.raises(Unencodable):
            await till.ask("lock")
        await till.ask("sale")
    assert seen == ["sale"]
