"""Messages that need no envelope mean the same, whatever mailbox or router they come through."""

import asyncio
import math
from functools import partial
from typing import Any

import pytest
from common import Slow
from worlds import FakeClockLoop, World

from effactor import Actor, ActorRef, ActorSystem, MemoryMailbox, handler, pool
from effactor.errors import ActorStopped, AskTimeout
from effactor.events import DeadLettered
from effactor_interpreters.runtime.actors.router import HANDLERS_TIMEOUT

SETTINGS: dict[str, dict[str, Any]] = {
    "plain": {},
    "bounded": {"mailbox": MemoryMailbox(50)},
    "concurrent": {"concurrency": 2},
    "reentrant": {"reentrant": True},
}
with_each = pytest.mark.parametrize("settings", SETTINGS.values(), ids=SETTINGS)


class Asking(Actor[int | str]):
    """Sleeps if the message is a number. A text it forwards as an ask, and notes the result."""

    def __init__(self, slow: ActorRef[str], ends: list[str]) -> None:
        self.slow = slow
        self.ends = ends

    @handler
    async def wait(self, message: int) -> None:
        await asyncio.sleep(message)

    @handler
    async def ask_slow(self, message: str) -> None:
        await asyncio.sleep(1)
        await self.slow.ask(message)
        self.ends.append(f"{message} ended")


@with_each
def test_a_deadline_limits_no_handler(world: World, settings: dict[str, Any]) -> None:
    ends: list[str] = []

    async def body(system: ActorSystem) -> None:
        slow = await system.spawn(partial(Slow, 30))
        first, second = [
            await system.spawn(lambda: Asking(slow, ends), **settings) for _ in range(2)
        ]
        limited = first.ask_nowait(2, timeout=10)
        await first.tell("told")
        await limited
        await second.tell(2)
        with pytest.raises(AskTimeout):
            await second.ask("asked", timeout=10)
        await asyncio.sleep(100)

    world.run(body)
    assert sorted(ends) == ["asked ended", "told ended"]


def test_an_ask_without_a_limit_waits_for_a_pool_as_long_as_it_takes() -> None:
    async def main() -> None:
        async with ActorSystem(ask_timeout=10) as system:
            ref = await system.spawn(pool(partial(Slow, 30), 1))
            await asyncio.gather(*(ref.ask("busy", timeout=math.inf) for _ in range(2)))

    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        runner.run(main())


class Lasting(Actor[float | ActorRef[Any]]):
    """Sleeps if the message is a number. If it is a ref, stops that actor."""

    @handler
    async def wait(self, message: float) -> float:
        await asyncio.sleep(message)
        return message

    @handler
    async def leave(self, message: ActorRef[Any]) -> str:
        await message.stop("after_current")
        with pytest.raises(ActorStopped):
            await message.ask(0.0)
        return "done"


OVERLAPPING: dict[str, tuple[Any, dict[str, Any]]] = {
    "pool": (pool(Lasting, 2), {}),
    "concurrency": (Lasting, {"concurrency": 2}),
}
with_both = pytest.mark.parametrize(("factory", "how"), OVERLAPPING.values(), ids=OVERLAPPING)


@with_both
def test_an_ask_that_is_refused_occupies_nobody(
    world: World, factory: Any, how: dict[str, Any]
) -> None:
    async def body(system: ActorSystem) -> float:
        ref = await system.spawn(factory, **how)
        for _ in range(3):
            with pytest.raises(ValueError, match="timeout"):
                await ref.ask(1.0, timeout=-1)
        answer: float = await ref.ask(2.0, timeout=3)
        return answer

    assert world.run(body) == 2


@with_both
def test_a_handler_that_stops_its_actor_gets_no_more_replies_from_it(
    world: World, factory: Any, how: dict[str, Any]
) -> None:
    async def body(system: ActorSystem) -> str:
        ref = await system.spawn(factory, **how)
        answer: str = await ref.ask(ref)
        return answer

    assert world.run(body) == "done"


async def test_long_chains_of_busy_pools_are_searched_for_deadlocks_once(
    system: ActorSystem,
) -> None:
    class Passing(Actor[str]):
        def __init__(self, to: ActorRef[Any] | None) -> None:
            self.to = to

        async def on_receive(self, message: str) -> Any:
            if self.to is not None:
                return await self.to.ask(message)
            await asyncio.sleep(1)
            return message

    last: ActorRef[Any] | None = None
    for _ in range(40):  # the time must not double with each round
        last = await system.spawn(pool(partial(Passing, last), 1))
    assert last is not None
    answer: str = await last.ask("through")
    assert answer == "through"


class Changing(Actor[int | str]):
    def __init__(self, log: list[Any]) -> None:
        self.log = log

    @handler
    def change(self, message: str) -> None:
        self.context.become(self.other)

    @handler
    def note(self, message: int) -> None:
        self.log.append(message)

    def other(self, message: int) -> None:
        self.log.append(("other", message))


@pytest.mark.parametrize("kind", [*SETTINGS, "pool"])
def test_become_concerns_the_messages_that_wait(world: World, kind: str) -> None:
    log: list[Any] = []

    async def body(system: ActorSystem) -> None:
        factory: Any = lambda: Changing(log)  # noqa: E731
        ref = await system.spawn(
            pool(factory, 1) if kind == "pool" else factory, **SETTINGS.get(kind, {})
        )
        for message in (1, "change", 2, 3):
            await ref.tell(message)
        await asyncio.sleep(1)

    world.run(body)
    assert log == [1, ("other", 2), ("other", 3)]


def test_a_dropped_message_may_be_none(world: World) -> None:
    async def body(system: ActorSystem) -> list[Any]:
        ref: ActorRef[Any] = await system.spawn(
            partial(Slow, 30), mailbox=MemoryMailbox(1, "drop_oldest")
        )
        await ref.tell("busy")
        await asyncio.sleep(1)
        dropped: list[Any] = []
        with system.events.subscribe(lambda event: dropped.append(event.message), DeadLettered):
            for message in (None, (1, 2), "last"):
                await ref.tell(message)
        assert not system.dead_letters
        return dropped

    assert world.run(body) == [None, (1, 2)]


class Waking(Actor[str]):
    """Tells itself to wake what waits."""

    def __init__(self, wakes: asyncio.Event) -> None:
        self.wakes = wakes

    async def on_receive(self, message: str) -> None:
        if message == "fail":
            raise OSError(message)
        if message == "wake":
            self.wakes.set()
            return
        await asyncio.sleep(2)
        await self.context.self_ref.tell("wake")
        await self.wakes.wait()


async def test_a_restart_lets_handlers_tell_their_own_actor(system: ActorSystem) -> None:
    wakes = asyncio.Event()
    ref = await system.spawn(lambda: Waking(wakes), concurrency=3)
    began = asyncio.get_running_loop().time()
    waits = ref.ask_nowait("wait")
    await asyncio.sleep(1)
    await ref.tell("fail")
    await waits
    assert asyncio.get_running_loop().time() - began < 5


def test_a_restart_lets_an_ask_come_back_through_bounded_mailboxes() -> None:
    class Passing(Actor[str]):
        def __init__(self, index: int) -> None:
            self.index = index

        async def on_receive(self, message: str) -> None:
            if message == "fail":
                raise OSError(message)
            if message != "pass it on":
                await failed.wait()
            if message == "be busy":
                await asyncio.sleep(0.01)
            elif message == "begin" or self.index:
                await ring[(self.index + 1) % len(ring)].ask("pass it on")

    async def main() -> None:
        async with ActorSystem() as system:
            ring.append(await system.spawn(partial(Passing, 0), reentrant=True))
            ring.append(await system.spawn(partial(Passing, 1), mailbox=MemoryMailbox(5)))
            ring.append(await system.spawn(partial(Passing, 2), mailbox=MemoryMailbox(5)))
            waits = ring[0].ask_nowait("begin")
            await ring[0].tell("fail")
            await ring[2].tell("be busy")
            await asyncio.sleep(0.01)
            failed.set()
            async with asyncio.timeout(HANDLERS_TIMEOUT / 2):
                await waits

    ring: list[ActorRef[str]] = []
    failed = asyncio.Event()
    asyncio.run(main(), debug=False)


class Beating(Actor[str]):
    """Its first handler leaves a task behind that keeps asking the actor."""

    def __init__(self, log: list[str]) -> None:
        self.log = log
        self.task: asyncio.Task[None] | None = None

    async def on_restart(self, error: BaseException) -> None:
        self.log.append("restarted")

    async def on_receive(self, message: str) -> None:
        if message == "fail":
            raise OSError(message)
        if message == "start":
            self.task = asyncio.create_task(self.beat())
        await asyncio.sleep(0.5)

    async def beat(self) -> None:
        for _ in range(50):
            _ = self.context.self_ref.ask_nowait("beat")
            await asyncio.sleep(0.1)


async def test_what_tasks_of_handlers_that_ended_send_holds_up_no_restart(
    system: ActorSystem,
) -> None:
    log: list[str] = []

    ref = await system.spawn(lambda: Beating(log), concurrency=8)
    await ref.ask("start")
    await ref.tell("fail")
    await asyncio.sleep(2)
    assert log == ["restarted"]
    await asyncio.sleep(10)


async def test_a_tell_on_another_loop_is_refused_and_not_delivered() -> None:
    heard: list[str] = []

    class Hears(Actor[str]):
        def on_receive(self, message: str) -> None:
            heard.append(message)

    async with ActorSystem() as system:
        mailbox = await system.spawn(Hears, mailbox=MemoryMailbox(5))
        concurrent = await system.spawn(Hears, concurrency=2)
        for ref in (mailbox, concurrent):

            async def tell(to: Any = ref) -> None:
                await to.tell("from elsewhere")

            with pytest.raises(RuntimeError, match="runs on another event loop"):
                await asyncio.to_thread(asyncio.run, tell())
            await ref.ask("from here")
    assert heard == ["from here"] * 2
