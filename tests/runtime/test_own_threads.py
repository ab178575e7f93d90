"""An actor with `dispatcher="thread"` has one thread, in which it can use its whole context."""

import asyncio
import sqlite3
import threading
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass
from functools import partial
from typing import Any, NoReturn, override

import pytest
from waiting import until

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Deadlock,
    Message,
    SendOptions,
    Terminated,
    VirtualActorRegistry,
    handler,
    pool,
    virtual,
)
from effactor.actors import stash
from effactor.agents import AgentActor, Task
from effactor.errors import ActorStopped, AskTimeout
from effactor.events import Delivered
from effactor.interpreters import Simulation, simulate

TENANT: ContextVar[str] = ContextVar("tenant", default="nobody")


@dataclass(frozen=True)
class Do(Message[Any, Deadlock]):
    """Call `what(actor)` in a `def` handler."""

    what: Callable[[Any], Any]


@dataclass(frozen=True)
class Await(Message[Any, Deadlock]):
    """Await `what(actor)` in an `async def` handler."""

    what: Callable[[Any], Any]


class Keeper(Actor[Any]):
    """Does what it is sent, and keeps all other messages."""

    def __init__(self) -> None:
        self.seen: list[Any] = []

    @handler
    def do(self, message: Do) -> Any:
        return message.what(self)

    @handler
    async def wait(self, message: Await) -> Any:
        return await message.what(self)

    @handler
    def terminated(self, notice: Terminated) -> None:
        self.seen.append(notice.ref.path)

    @override
    def on_receive(self, message: Any) -> Any:
        self.seen.append(message)
        return self.context.message.sender

    def closed(self, message: Any) -> Any:
        return message.what(self) if isinstance(message, Do) else stash()

    def block_on(self, work: Any) -> Any:
        return self.context.system.block_on(work)


class Blocking(Keeper, dispatcher="thread"): ...


def seen_by(ref: ActorRef[Any]) -> Any:
    return ref.ask(Do(lambda actor: list(actor.seen)))


def fail(_actor: object) -> NoReturn:
    raise KeyError("boom")


async def stop_and_join(ref: ActorRef[Any]) -> None:
    await ref.stop()
    await ref.join()


# ---------------------------------------------------------------- the thread


class Noting(Blocking):
    """Notes the thread of each hook, and uses a connection that refuses other threads."""

    def __init__(self, threads: list[tuple[str, int]]) -> None:
        super().__init__()
        self.threads = threads
        self.note("__init__")

    def note(self, what: str) -> None:
        self.threads.append((what, threading.get_ident()))

    @override
    def on_started(self) -> None:
        self.connection = sqlite3.connect(":memory:")
        self.note("on_started")

    @override
    def on_pre_restart(self, error: BaseException, message: Any) -> None:
        self.note("on_pre_restart")

    @override
    def on_restart(self, error: BaseException) -> None:
        self.note("on_restart")

    @override
    def on_stopped(self) -> None:
        self.connection.close()
        self.note("on_stopped")


def query(actor: Noting) -> int:
    actor.connection.execute("SELECT 1")
    return threading.get_ident()


async def test_hooks_and_handlers_have_one_thread_also_across_a_restart(
    system: ActorSystem,
) -> None:
    threads: list[tuple[str, int]] = []
    ref = await system.spawn(partial(Noting, threads))
    own = await ref.ask(Do(query))
    with pytest.raises(KeyError):
        await ref.ask(Do(fail))
    assert await ref.ask(Do(query)) == own
    await stop_and_join(ref)
    loop = threading.get_ident()
    assert own != loop
    assert threads == [
        ("__init__", loop),
        ("on_started", own),
        ("on_pre_restart", own),
        ("on_stopped", own),
        ("__init__", loop),
        ("on_restart", own),
        ("on_started", own),
        ("on_stopped", own),
    ]


async def test_each_worker_of_a_pool_has_a_thread_of_its_own(system: ActorSystem) -> None:
    threads: list[tuple[str, int]] = []
    workers = await system.spawn(pool(partial(Noting, threads), 3), dispatcher="thread")
    used = await asyncio.gather(*[workers.ask(Do(query)) for _ in range(9)])
    await stop_and_join(workers)
    own = {thread for what, thread in threads if what == "on_started"}
    assert len(own) == 3
    assert set(used) <= own
    assert {thread for what, thread in threads if what == "on_stopped"} == own


async def test_the_hooks_of_overlapping_handlers_stay_on_the_loop(system: ActorSystem) -> None:
    threads: list[tuple[str, int]] = []
    await stop_and_join(await system.spawn(partial(Noting, threads), concurrency=2))
    assert {thread for _, thread in threads} == {threading.get_ident()}


@pytest.mark.parametrize("workers", [0, 2])
async def test_a_def_hook_is_refused_if_the_system_takes_its_thread_away(workers: int) -> None:
    threads: list[tuple[str, int]] = []
    actor: Any = partial(Noting, threads)
    async with ActorSystem("bounded", dispatchers={"thread": 1}) as bounded:
        with pytest.raises(TypeError, match=r"Noting has .*`def on_started`.*block the event loop"):
            await bounded.spawn(pool(actor, workers) if workers else actor, dispatcher="thread")
    assert [what for what, _ in threads] == ["__init__"]


async def test_actors_without_such_a_hook_share_those_threads() -> None:
    async with ActorSystem("bounded", dispatchers={"thread": 1}) as bounded:
        refs = [await bounded.spawn(Blocking) for _ in range(3)]
        used = {await ref.ask(Do(lambda _: threading.get_ident())) for ref in refs}
    assert len(used) == 1


async def test_the_hooks_of_a_named_dispatcher_stay_on_the_loop(system: ActorSystem) -> None:
    threads: list[tuple[str, int]] = []
    async with ActorSystem("bounded", dispatchers={"io": 1}) as bounded:
        refs = [await bounded.spawn(partial(Noting, threads), dispatcher="io") for _ in range(3)]
        used = {await ref.ask(Do(lambda _: threading.get_ident())) for ref in refs}
    assert len(used) == 1
    assert {thread for _, thread in threads} == {threading.get_ident()}


async def test_an_async_hook_stays_on_the_loop(system: ActorSystem) -> None:
    class Mixed(Blocking):
        @override
        async def on_started(self) -> None:
            self.seen.append(threading.get_ident())

    assert await seen_by(await system.spawn(Mixed)) == [threading.get_ident()]


async def test_the_error_of_a_hook_in_the_thread_fails_the_spawn(system: ActorSystem) -> None:
    class Broken(Blocking):
        @override
        def on_started(self) -> None:
            fail(self)

    with pytest.raises(KeyError, match="boom"):
        await system.spawn(Broken)
    assert system.actors() == {}


async def test_a_variable_that_a_hook_sets_is_there_for_the_handlers(system: ActorSystem) -> None:
    class OfTenant(Blocking):
        @override
        def on_started(self) -> None:
            TENANT.set("ada")

    ref = await system.spawn(OfTenant)
    assert await ref.ask(Do(lambda _: TENANT.get())) == "ada"


async def test_more_actors_than_any_pool_has_threads_can_wait_for_each_other(
    system: ActorSystem,
) -> None:
    def pass_on(refs: list[ActorRef[Any]], _actor: Keeper) -> int:
        return 1 + refs[0].ask_threadsafe(Do(partial(pass_on, refs[1:]))).result() if refs else 0

    first, *others = [await system.spawn(Blocking) for _ in range(41)]
    assert await first.ask(Do(partial(pass_on, others))) == 40


async def test_an_agent_executes_in_its_own_thread(system: ActorSystem) -> None:
    class Reader(AgentActor[str, bool], dispatcher="thread"):
        @override
        def on_started(self) -> None:
            self.thread = threading.get_ident()

        @override
        def execute(self, input: str) -> Any:
            other = self.context.system.block_on(self.context.spawn(Keeper))
            sender = other.ask_threadsafe("who").result()
            return bool(self.thread == threading.get_ident() and sender == self.context.self_ref)

    reader = await system.spawn(Reader)
    assert (await reader.ask(Task("page"))).output is True


# ---------------------------------------------------------------- the context


async def test_a_thread_sets_and_cancels_timers(system: ActorSystem) -> None:
    def set_timers(actor: Keeper) -> None:
        context = actor.context
        assert context.schedule_once(1.0, "cancelled by its handle").cancel()
        context.schedule_once(1.0, "cancelled by its name", name="late")
        context.cancel_timer("late")
        context.every(1.0, "cancelled too").cancel()
        context.schedule_once(2.0, "due")

    keeper = Blocking()
    await (await system.spawn(lambda: keeper)).ask(Do(set_timers))
    await until(lambda: keeper.seen, seconds=float("inf"))
    assert keeper.seen == ["due"]


async def test_a_thread_watches_and_unwatches(system: ActorSystem) -> None:
    watched = await system.spawn(Keeper, "watched")
    unwatched = await system.spawn(Keeper, "unwatched")

    def watch(actor: Keeper) -> None:
        actor.context.watch(unwatched)
        actor.context.watch(watched)
        actor.context.unwatch(unwatched)

    keeper = Blocking()
    await (await system.spawn(lambda: keeper)).ask(Do(watch))
    await stop_and_join(unwatched)
    await stop_and_join(watched)
    await until(lambda: keeper.seen, seconds=float("inf"))
    assert keeper.seen == ["/watched"]


async def test_a_thread_changes_its_handlers_and_unstashes(system: ActorSystem) -> None:
    def reopen(actor: Keeper) -> int:
        actor.context.unbecome()
        return actor.context.unstash_all()

    ref = await system.spawn(Blocking)
    await ref.ask(Do(lambda actor: actor.context.become(actor.closed)))
    await ref.tell("early")
    assert await ref.ask(Do(reopen)) == 1
    assert await seen_by(ref) == ["early"]


async def test_a_thread_stops_another_actor_and_its_own(system: ActorSystem) -> None:
    other = await system.spawn(Keeper)

    def stop_both(actor: Keeper) -> str:
        other.stop_nowait()
        actor.context.self_ref.stop_nowait()
        return "done"

    ref = await system.spawn(Blocking)
    assert await ref.ask(Do(stop_both)) == "done"
    await other.join()
    await ref.join()


async def test_a_virtual_actor_ends_itself_from_its_thread(system: ActorSystem) -> None:
    threads: list[tuple[str, int]] = []
    VirtualActorRegistry(system, actors=[partial(Noting, threads)])
    await virtual(Noting, "a").ask(Do(lambda actor: actor.context.self_ref.stop_nowait()))
    await until(lambda: threads[-1][0] == "on_stopped", seconds=float("inf"))


async def test_the_error_of_a_call_that_was_handed_over_is_raised_in_the_thread(
    system: ActorSystem,
) -> None:
    other = Keeper()
    await system.spawn(lambda: other)

    def misuse(actor: Keeper) -> None:
        with pytest.raises(ValueError, match="every: interval"):
            actor.context.every(-1.0, "x")
        with pytest.raises(RuntimeError, match="only an actor's own handler can call this"):
            other.context.unbecome()

    await (await system.spawn(Blocking)).ask(Do(misuse))


def test_a_persistent_actor_stores_the_timer_that_its_thread_sets() -> None:
    rung = asyncio.Event()

    class Alarm(Actor[str], persistent="alarm", dispatcher="thread"):
        @override
        def on_receive(self, message: str) -> Any:
            if message == "set":
                self.context.schedule_once(5.0, "ring", name="alarm")
            else:
                self.context.system.block_on(ring())

        @override
        def save_state(self) -> int:
            return 0

        @override
        def load_state(self, state: int) -> None: ...

    async def ring() -> None:
        rung.set()

    async def scenario(sim: Simulation) -> None:
        alarm = await sim.system.spawn(Alarm, "alarm")
        await alarm.ask("set")
        sim.restart(alarm)  # only a stored timer survives this
        await rung.wait()

    assert simulate(scenario).value is None


# ---------------------------------------------------------------- messages


async def test_the_messages_of_a_thread_name_its_actor_as_their_sender(system: ActorSystem) -> None:
    other = await system.spawn(Keeper)
    senders: list[Any] = []

    def send(actor: Keeper) -> list[Any]:
        other.tell_threadsafe(Do(lambda other: senders.append(other.context.message.sender)))
        return [other.ask_threadsafe("who").result(), actor.block_on(other.ask("who"))]

    ref = await system.spawn(Blocking)
    assert await ref.ask(Do(send)) == [ref, ref]
    assert senders == [ref]


async def test_the_messages_of_a_thread_stay_in_order(system: ActorSystem) -> None:
    other = await system.spawn(Keeper)

    def send(actor: Keeper) -> None:
        for number in range(0, 30, 3):
            other.tell_threadsafe(number)
            other.ask_threadsafe(number + 1)
            actor.block_on(other.tell(number + 2))

    await (await system.spawn(Blocking)).ask(Do(send))
    assert await seen_by(other) == list(range(30))


async def test_what_a_thread_awaits_has_the_message_and_the_variables_of_the_thread(
    system: ActorSystem,
) -> None:
    async def look(actor: Keeper) -> Any:
        await asyncio.sleep(1.0)
        return actor.context.message.headers["n"], TENANT.get()

    def in_thread(actor: Keeper) -> Any:
        TENANT.set("ada")
        return actor.block_on(look(actor))

    ref = await system.spawn(Blocking)
    assert await ref.ask(Do(in_thread), options=SendOptions(headers={"n": 7})) == (7, "ada")
    assert await ref.ask(Await(look), options=SendOptions(headers={"n": 8})) == (8, "ada")


async def test_a_thread_spawns_a_child_of_its_actor(system: ActorSystem) -> None:
    ref = await system.spawn(Blocking, "parent")
    child = await ref.ask(Do(lambda actor: actor.block_on(actor.spawn(Blocking, "child"))))
    assert child.path == "/parent/child"


async def test_a_thread_waits_for_another_system(system: ActorSystem) -> None:
    async with ActorSystem("other") as other:
        far = await other.spawn(Keeper)
        ref = await system.spawn(Blocking)
        assert await ref.ask(Do(lambda _: other.block_on(far.ask(Do(lambda _: "tea"))))) == "tea"


async def test_a_handler_on_the_loop_cannot_block(system: ActorSystem) -> None:
    ref = await system.spawn(Keeper)
    with pytest.raises(RuntimeError, match=r'would freeze it; write await .* dispatcher="thread"'):
        await ref.ask(Do(lambda actor: actor.block_on(asyncio.sleep(0))))


# ---------------------------------------------------------------- deadlocks

WAITS: dict[str, Callable[[ActorRef[Any], Any], Any]] = {
    "result": lambda to, message: Do(lambda _: to.ask_threadsafe(message).result()),
    "block_on": lambda to, message: Do(lambda actor: actor.block_on(to.ask(message))),
    "await": lambda to, message: Await(lambda _: to.ask(message)),
}


@pytest.mark.parametrize("second", WAITS)
@pytest.mark.parametrize("first", WAITS)
async def test_a_cycle_of_waits_raises_deadlock(
    system: ActorSystem, first: str, second: str
) -> None:
    a = await system.spawn(Blocking, "a")
    b = await system.spawn(Blocking, "b")
    with pytest.raises(Deadlock, match=r"(?s)/sim/a.*/sim/b|/sim/b.*/sim/a"):
        await a.ask(WAITS[first](b, WAITS[second](a, "never")))
    assert await a.ask(Do(lambda _: "goes on")) == "goes on"


async def test_the_future_of_an_ask_to_oneself_holds_the_deadlock(system: ActorSystem) -> None:
    def ask_myself(actor: Keeper) -> Any:
        return actor.context.self_ref.ask_threadsafe("never").exception()

    ref = await system.spawn(Blocking)
    assert isinstance(await ref.ask(Do(ask_myself)), Deadlock)
    assert await seen_by(ref) == []


async def test_an_ask_to_oneself_is_no_deadlock_if_the_thread_does_not_wait_for_ever(
    system: ActorSystem,
) -> None:
    def ask_myself(actor: Keeper) -> None:
        myself = actor.context.self_ref
        with pytest.raises(AskTimeout):
            myself.ask_threadsafe("timed out", timeout=0.01).result()
        with pytest.raises(TimeoutError):
            myself.ask_threadsafe("later").result(0.01)

    ref = await system.spawn(Blocking)
    await ref.ask(Do(ask_myself))
    assert await seen_by(ref) == ["later"]


async def test_an_actor_that_has_replied_may_ask_back_at_once(system: ActorSystem) -> None:
    a = await system.spawn(Blocking)
    b = await system.spawn(Keeper)
    asked_back: list[Any] = []

    async def reply_and_ask_back(actor: Keeper) -> str:
        await asyncio.sleep(1.0)  # now the thread of `a` waits
        asked_back.append(b.ask_nowait(Await(lambda _: a.ask(Do(lambda _: "pong")))))
        return "ping"

    assert await a.ask(WAITS["result"](b, Await(reply_and_ask_back))) == "ping"
    assert await asked_back[0] == "pong"


# ---------------------------------------------------------------- cancellation


@pytest.mark.parametrize("wait", ["result", "block_on"])
async def test_a_stop_ends_the_wait_of_a_thread(system: ActorSystem, wait: str) -> None:
    asked = asyncio.Event()
    ends: list[type] = []

    async def never(_actor: Keeper) -> None:
        asked.set()
        await asyncio.Event().wait()

    def wait_for_ever(actor: Keeper) -> None:
        try:
            WAITS[wait](other, Await(never)).what(actor)
        except BaseException as error:
            ends.append(type(error))
            raise

    other = await system.spawn(Keeper)
    ref = await system.spawn(Blocking)
    reply = ref.ask_nowait(Do(wait_for_ever))
    await asked.wait()
    await ref.stop("now")
    with pytest.raises(ActorStopped):
        await reply
    await ref.join()
    await other.stop("now")
    assert ends == [asyncio.CancelledError]


async def test_a_cancelled_wait_for_a_reply_cancels_the_ask(system: ActorSystem) -> None:
    asked = asyncio.Event()
    futures: list[Any] = []

    async def never(_actor: Keeper) -> None:
        asked.set()
        await asyncio.Event().wait()

    def wait_for_ever(_actor: Keeper) -> None:
        futures.append(other.ask_threadsafe(Await(never)))
        futures[0].result()

    other = await system.spawn(Keeper)
    ref = await system.spawn(Blocking)
    await ref.tell(Do(wait_for_ever))
    await asked.wait()
    await ref.stop("now")
    await ref.join()
    was_cancelled = futures[0].cancelled()
    await other.stop("now")
    assert was_cancelled


async def test_a_cancellation_reaches_the_next_wait_once_and_no_other_call(
    system: ActorSystem,
) -> None:
    steps: list[str] = []

    async def note(step: str) -> None:
        steps.append(step)

    def work(actor: Keeper) -> None:
        actor.context.self_ref.stop_nowait("now")
        while actor.context.self_ref.is_alive:
            actor.context.cancel_timer("the simulator delivers the stop meanwhile")
        actor.context.cancel_timer("this is no wait")
        try:
            actor.block_on(note("never"))
        finally:
            actor.block_on(note("cleanup"))

    ref = await system.spawn(Blocking)
    with pytest.raises(ActorStopped):
        await ref.ask(Do(work))
    assert steps == ["cleanup"]


async def test_a_parent_restarts_while_the_thread_of_its_child_waits_for_it(
    system: ActorSystem,
) -> None:
    parent = await system.spawn(Keeper)
    child = await parent.ask(Await(lambda actor: actor.spawn(Blocking)))
    has_asked = asyncio.Event()

    def on_delivered(event: Delivered) -> None:
        if event.message is asks_parent:
            has_asked.set()

    async def fail_while_child_waits(actor: Keeper) -> None:
        await child.tell(asks_parent)
        await has_asked.wait()
        fail(actor)

    asks_parent = WAITS["result"](parent, "never")
    with system.events.subscribe(on_delivered, Delivered), suppress(KeyError):
        await parent.ask(Await(fail_while_child_waits))
    assert await parent.ask(Do(lambda actor: list(actor.context.children))) == []
