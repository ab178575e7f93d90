"""A process that uses each feature with ever new keys does not grow.

Each feature is a function that performs one cycle, with its errors, and cleans up as a user would.
We count the live objects after N and after 2N cycles. N exceeds each bounded cache of the runtime.
"""

import asyncio
import gc
import logging
from collections import Counter, deque
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import pytest
from worlds import FakeClockLoop

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    AfterIdle,
    Do,
    MemoryMailbox,
    OneForOneStrategy,
    SendOptions,
    StopPolicy,
    VirtualActorRegistry,
    bracket,
    fail,
    free_ask,
    free_call,
    free_run_child,
    free_self,
    free_sleep,
    free_spawn,
    free_start,
    free_thread,
    free_wait_for_signal,
    gather,
    pool,
    program,
    pure,
    race,
    recurs,
    scoped,
    virtual,
)
from effactor.actors import CancellationToken, SupervisorStrategy, stash
from effactor.agents import AgentActor, AgentSystem
from effactor.brokers import MemoryBroker
from effactor.coordination import Deferred, Limit, Queue, Semaphore
from effactor.errors import AskFailed, Deadlock, NoInterpreter
from effactor.flow import agent
from effactor.middleware import RateLimitMiddleware, RetryMiddleware
from effactor.programs import Operation, never
from effactor.topics import Subscription, free_subscribe, free_unsubscribe, topic
from effactor_interpreters.runtime.state import system as system_state
from effactor_interpreters.runtime.system import runs_in_memory

CYCLES: Final = 300
# A leak adds at least one object in each cycle. Less is noise, such as the up to 100 cancelled
# timers that asyncio keeps.
ALLOWED_GROWTH: Final = 200


class PlannedError(Exception):
    pass


@dataclass(frozen=True)
class Order:
    """Tells a `Worker` what to do. The key makes each message, and each error, a new one."""

    action: str
    key: str
    other: Any = None


class Worker(Actor[Any]):
    async def on_receive(self, message: Any) -> Any:
        if not isinstance(message, Order):
            return None
        key = message.key
        match message.action:
            case "raise":
                raise PlannedError(key)
            case "sleep":
                await asyncio.sleep(2)
            case "spawn":
                return await self.context.spawn(Worker, key)
            case "watch":
                self.context.watch(message.other)
            case "unwatch":
                self.context.unwatch(message.other)
            case "ask":
                await message.other.ask(Order("ask", key, self.context.self_ref))
            case "timers":
                self.context.schedule_once(0.5, "once", name=f"once-{key}")
                self.context.schedule_once(1e9, "never").cancel()
                self.context.every(0.4, "tick", name=key)
            case "remind":
                self.context.schedule_once(1000, "reminder", name=key)
            case "cancel":
                self.context.cancel_timer(key)
            case "become":
                self.context.become(self.waiting)
            case _:
                pass
        return key

    def waiting(self, message: Order) -> Any:
        if message.action != "unbecome":
            return stash()
        self.context.unbecome()
        return self.context.unstash_all()

    def supervisor_strategy(self) -> SupervisorStrategy:
        return OneForOneStrategy(max_restarts=1, within_seconds=60)


class FailsToStart(Worker):
    def on_started(self) -> None:
        raise PlannedError


class Idles(Worker):
    def stop_policy(self) -> StopPolicy:
        return AfterIdle(seconds=1)


class Saved(Worker, persistent="saved"):
    def save_state(self) -> int:
        return 1

    def load_state(self, state: int) -> None:
        pass


class Blocking(Actor[Order]):
    def on_receive(self, message: Order) -> None:
        if message.action == "raise":
            raise PlannedError(message.key)


class Streams(Actor[Order]):
    async def on_receive(self, message: Order) -> AsyncIterator[int]:
        for number in range(3):
            yield number
        if message.action == "raise":
            raise PlannedError(message.key)


class Echo(AgentActor[str, str]):
    async def execute(self, input: str) -> str:
        await self.emit_progress(input)
        if input.startswith("raise"):
            raise PlannedError(input)
        if input.startswith("sleep"):
            await asyncio.sleep(2)
        return input


class Unsupported(Operation[None]):
    pass


class Service:
    """What lives as long as the process."""

    def __init__(self, system: ActorSystem, broker: MemoryBroker) -> None:
        self.system = system
        self.broker = broker
        self.agents = AgentSystem(system)
        self.registry = VirtualActorRegistry(system, idle_seconds=1)
        self.jobs = Queue[str]()
        self._actors: dict[str, ActorRef[Any]] = {}
        self._server: asyncio.Task[Any] | None = None

    async def actor(self, name: str, actor: Any = Worker, **options: Any) -> ActorRef[Any]:
        if name not in self._actors:
            self._actors[name] = await self.system.spawn(actor, name, **options)
        return self._actors[name]

    async def submit(self, key: str) -> None:
        if self._server is None:
            self._server = asyncio.create_task(self.system.run_free(serve(self.jobs)))
        await self.system.run_free(self.jobs.put(key))
        await asyncio.sleep(1)

    async def close(self) -> None:
        if self._server is not None:
            self._server.cancel()
            await asyncio.gather(self._server, return_exceptions=True)


def explode(key: str) -> None:
    raise PlannedError(key)


@program
def serve(jobs: Queue[str]) -> Do[None, Any]:
    while True:
        key = yield from jobs.get()
        yield from pure(key).fork()
        yield from fail(key).fork()
        yield from pure(key).map(explode).fork()
        yield from (yield from fail(key).fork()).wait()
        yield from (yield from never().fork()).interrupt()
        yield from bracket(pure(key), fail, pure).attempt()


@program
def job(key: str) -> Do[str, Any]:
    yield from free_sleep(0.1)
    if key.startswith("raise"):
        raise PlannedError(key)
    return key


async def fails(work: Awaitable[object]) -> None:
    with pytest.raises((PlannedError, AskFailed, Deadlock, TimeoutError, NoInterpreter)):
        await work


async def uses(ref: ActorRef[Any], key: str) -> None:
    """Send an ask that succeeds, an ask that times out, and an ask that fails."""
    await ref.ask(Order("reply", key), options=SendOptions(id=key, headers={key: key}))
    await fails(ref.ask(Order("sleep", key), timeout=1))
    await fails(ref.ask(Order("raise", key)))


# ------------------------------------------------------------ the features


async def spawn_and_stop(service: Service, key: str) -> None:
    for mode in ("graceful", "after_current", "now"):
        ref = await service.system.spawn(Worker, f"{mode}-{key}")
        await ref.ask(Order("spawn", key))
        await ref.tell(Order("sleep", key))
        await ref.tell(Order("reply", key))
        await ref.stop(mode)
        await ref.join()
    await fails(service.system.spawn(FailsToStart, key))
    await (await service.system.spawn(Idles)).join()
    await service.system.run_free(scoped(free_spawn(Worker, key)))
    await service.system.run_free(free_ask(Worker, Order("reply", key)))
    await fails(service.system.run_free(free_ask(Worker, Order("raise", key))))


async def watches(service: Service, key: str) -> None:
    old = await service.actor("old")
    watched = await service.system.spawn(Worker, f"watched-{key}")
    watcher = await service.system.spawn(Worker, f"watcher-{key}")
    await old.ask(Order("watch", key, watched))
    await old.ask(Order("watch", key, watcher))
    await old.ask(Order("unwatch", key, watcher))
    await old.ask(Order("watch", key, ActorRef.at(f"/missing-{key}")))
    await watcher.ask(Order("watch", key, old))
    await fails(asyncio.wait_for(old.join(), 1))
    await watched.stop()
    await watcher.stop()


async def timers(service: Service, key: str) -> None:
    old = await service.actor("old")
    young = await service.system.spawn(Worker, key)
    await old.ask(Order("timers", key))
    await young.ask(Order("timers", key))
    await asyncio.sleep(1)
    await old.ask(Order("cancel", key))
    await young.stop()


async def stash_and_become(service: Service, key: str) -> None:
    ref = await service.actor("old")
    await ref.ask(Order("become", key))
    await ref.tell(Order("reply", key))
    await fails(ref.ask(Order("reply", key), timeout=1))
    await ref.ask(Order("unbecome", key))


async def asks(service: Service, key: str) -> None:
    ref = await service.actor("old")
    await uses(ref, key)
    await ref.ask(Order("reply", key), timeout=1e9)
    token = CancellationToken()
    asyncio.get_running_loop().call_later(1, token.cancel)
    await fails(ref.ask(Order("sleep", key), options=SendOptions(cancellation=token)))
    await fails(asyncio.wait_for(ref.ask_nowait(Order("sleep", key)), 1))
    await fails(ref.ask(Order("ask", key, await service.actor("other"))))  # a deadlock
    await asyncio.sleep(10)


async def dead_letters(service: Service, key: str) -> None:
    missing: ActorRef[Any] = ActorRef.at(f"/{key}")
    await service.system.tell(missing, key)
    await service.system.stop(missing)
    await fails(service.system.ask(missing, key))
    full = await service.actor("full", mailbox=MemoryMailbox(1, "drop_oldest", time_to_live=1))
    for _ in range(4):
        await full.tell(Order("sleep", key))
    await asyncio.sleep(10)


async def supervision(service: Service, key: str) -> None:
    parent = await service.system.spawn(Worker, key)
    child = await parent.ask(Order("spawn", key))
    await child.tell(Order("raise", key))
    await child.tell(Order("raise", key))  # exceeds the limit
    await child.join()
    await parent.stop()
    child = await (await service.actor("old")).ask(Order("spawn", key))
    await fails(child.ask(Order("raise", key)))
    await child.stop()
    await asyncio.sleep(10)


async def pools_and_routers(service: Service, key: str) -> None:
    await uses(await service.actor("pool", pool(Worker, 2)), key)
    await uses(await service.actor("concurrent", concurrency=2), key)
    await uses(await service.actor("reentrant", reentrant=True), key)
    young = await service.system.spawn(pool(Worker, 2), key)
    await young.ask(Order("reply", key))
    await young.stop()


MIDDLEWARES: Final = [
    RateLimitMiddleware(100, 100),
    RetryMiddleware(recurs(1), PlannedError, key=lambda _ctx, message: message.key, remember=10),
]


async def middleware(service: Service, key: str) -> None:
    old = await service.actor("old", middlewares=MIDDLEWARES)
    await old.ask(Order("reply", f"reply-{key}"))
    await fails(old.ask(Order("sleep", f"sleep-{key}"), timeout=1))
    await fails(old.ask(Order("raise", f"raise-{key}")))
    young = await service.system.spawn(Worker, key, middlewares=MIDDLEWARES)
    await young.ask(Order("reply", key))
    await young.stop()


async def dispatchers(service: Service, key: str) -> None:
    ref = await service.system.spawn(Blocking, key, dispatcher="thread")
    await ref.ask(Order("reply", key))
    await fails(ref.ask(Order("raise", key)))
    await ref.stop()
    await fails(service.system.run_free(free_thread(explode, key)))


async def virtual_actors(service: Service, key: str) -> None:
    await uses(virtual(Worker, key), key)
    await fails(virtual(FailsToStart, key).ask(key))
    await service.registry.ask(Idles, key, key)
    await service.registry.deactivate(Idles, key)


async def persistent_actors(service: Service, key: str) -> None:
    ref = virtual(Saved, key)
    await ref.ask(Order("reply", key), options=SendOptions(id=key))
    await fails(ref.ask(Order("raise", key)))
    await ref.ask(Order("remind", key))
    await service.system.delete_state(ref)
    await service.registry.deactivate(Saved, key)


ORDERS: Final = topic("orders", Order, key=lambda order: order.key)


async def topics(service: Service, key: str) -> None:
    system = service.system
    old = await service.actor("old")
    young = await system.spawn(Worker, key)
    own = topic(f"room-{key}", Order)
    await system.run_free(free_subscribe(own, old))
    await system.run_free(free_subscribe(own, young))
    await system.run_free(free_subscribe(ORDERS, young))
    async with system.messages(own) as messages:
        await system.publish(own, Order("reply", key))
        await anext(aiter(messages))
    await system.publish(ORDERS, Order("raise", key))
    await system.publish(topic(f"unheard-{key}", Order), Order("reply", key))
    await asyncio.sleep(10)
    await system.run_free(free_unsubscribe(own, old))
    await young.stop()


class Consumer(Worker):
    def subscriptions(self) -> list[Subscription]:
        return [Subscription(ORDERS, group="workers", max_attempts=2)]


async def consumer_groups(service: Service, key: str) -> None:
    await service.actor("old", Consumer)
    young = await service.system.spawn(Consumer, key)
    await service.system.publish(ORDERS, Order("reply", key))
    await service.system.publish(ORDERS, Order("raise", key))
    await asyncio.sleep(10)
    await young.stop()
    for dead_letter in await service.broker.dead_letters():
        await service.broker.drop(dead_letter)


async def streamed_replies(service: Service, key: str) -> None:
    ref = await service.actor("streams", Streams)
    async for _ in ref.ask_stream(Order("reply", key)):
        pass
    with pytest.raises(PlannedError):
        async for _ in ref.ask_stream(Order("raise", key)):
            pass
    left = ref.ask_stream(Order("reply", key), credits=1)
    await anext(left)
    await left.aclose()
    await asyncio.sleep(10)


async def signals(service: Service, key: str) -> None:
    system = service.system
    await system.signal(f"early-{key}", 1)
    await system.run_free(free_wait_for_signal(f"early-{key}"))
    await fails(system.run_free(free_wait_for_signal(f"never-{key}").timeout(1)))
    waiting = asyncio.create_task(system.run_free(free_wait_for_signal(f"late-{key}", int)))
    await asyncio.sleep(1)
    await system.signal(f"late-{key}", "no number")
    await system.signal(f"late-{key}", 1)
    await waiting


async def locks_and_limits(service: Service, key: str) -> None:
    run = service.system.run_free
    for lock in (Semaphore(1, name=key), Limit(key, 1), Limit(f"rate-{key}", 1, per=1)):
        await run(gather([lock.with_permit(job(key))] * 2))
        await fails(run(gather([lock.with_permit(never())] * 2).timeout(1)))
        await fails(run(lock.with_permit(job("raise"))))
    await fails(run(Deferred[None](name=key).get().timeout(1)))
    await run(Queue[str](name=key).put(key))
    await asyncio.sleep(10)


async def runs(service: Service, key: str) -> None:
    run = service.system.run_free
    await run(free_self().named(key))
    await run(race(job(key), never()))
    await run(gather([job(key), job("raise")], mode="collect"))
    await fails(run(free_call(explode, key).retry(recurs(1), on=PlannedError)))
    await fails(run(Unsupported()))
    await run(free_run_child(job(key), id=f"child-{key}"))
    await run(free_start(job(key), id=f"started-{key}"))
    await service.system.runs.start(free_run_child(job(key), id=f"leg-{key}"), id=key)
    await service.system.runs.signal(key, f"unread-{key}", key=key)
    await run(free_start(job("raise")))
    await asyncio.sleep(1)


async def forks(service: Service, key: str) -> None:
    await service.submit(key)


async def agents(service: Service, key: str) -> None:
    for action in ("reply", "raise", "sleep"):
        with suppress(PlannedError, TimeoutError):
            async for _ in service.agents.run(Echo, action, f"{action}-{key}", timeout=1):
                pass
    await (await service.agents.spawn(Echo, key)).stop()
    await asyncio.sleep(10)


async def flows(service: Service, key: str) -> None:
    flow = agent(Echo).zip(agent(Echo))
    await service.agents.run_flow(flow, (key, key))
    await fails(service.agents.run_flow(flow, ("sleep", f"raise-{key}")))
    async for _ in service.agents.run_flow_stream(agent(Echo), key, key):
        pass
    await asyncio.sleep(10)


FEATURES: Final = [
    spawn_and_stop,
    watches,
    timers,
    stash_and_become,
    asks,
    dead_letters,
    supervision,
    pools_and_routers,
    middleware,
    dispatchers,
    virtual_actors,
    persistent_actors,
    topics,
    consumer_groups,
    streamed_replies,
    signals,
    locks_and_limits,
    runs,
    forks,
    agents,
    flows,
]


class Census(Counter[str]):
    """The numbers of live objects. The second census does not count the entries of the first."""


def discard_record(_logger: logging.Logger, _record: logging.LogRecord) -> None:
    pass


def live_objects() -> Census:
    """Count objects by class, and the entries of containers, because strings are not tracked."""
    gc.collect()
    counts = Census()
    for each in gc.get_objects():
        counts[type(each).__qualname__] += 1
        # A dict that holds only strings and numbers is not tracked either, but its owner is.
        untracked = [part for part in gc.get_referents(each) if not gc.is_tracked(part)]
        for part in (each, *untracked):
            if issubclass(type(part), dict | list | set | deque) and type(part) is not Census:
                counts[f"entries of {type(part).__qualname__}"] += len(part)
    return counts


@pytest.mark.campaign
@pytest.mark.parametrize("feature", FEATURES)
def test_a_feature_that_is_used_with_ever_new_keys_leaves_nothing_in_memory(
    feature: Callable[[Service, str], Awaitable[None]],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    # pytest would keep each log record, and with it the traceback.
    monkeypatch.setattr(logging.Logger, "callHandlers", discard_record)
    monkeypatch.setattr(system_state, "_STOPPED_PATHS", 10)
    monkeypatch.setattr(runs_in_memory, "REMEMBERED_RUNS", 10)

    async def main() -> Counter[str]:
        store = str(tmp_path / "state.db") if feature is persistent_actors else None
        strategy = OneForOneStrategy(max_restarts=100, within_seconds=0.001)
        broker = MemoryBroker()
        system = ActorSystem(store=store, broker=broker, strategy=strategy, dead_letters=10)
        async with system:
            service = Service(system, broker)
            counts: list[Counter[str]] = []
            for number in range(1, 2 * CYCLES + 1):
                await feature(service, f"key-{number}")
                if number % CYCLES == 0:
                    counts.append(live_objects())
            await service.close()
        return counts[1] - counts[0]

    # By the fake clock, a thread takes for ever.
    has_threads = feature in {dispatchers, persistent_actors}
    with asyncio.Runner(loop_factory=None if has_threads else FakeClockLoop) as runner:
        growth = runner.run(main())
    assert {kind: more for kind, more in growth.items() if more > ALLOWED_GROWTH} == {}
