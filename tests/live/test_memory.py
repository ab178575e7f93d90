"""What a live system keeps in memory, and what it does not."""

import asyncio
import gc
import weakref
from collections.abc import Coroutine
from functools import partial
from typing import Any

import pytest
from worlds import FakeClockLoop

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    MemoryMailbox,
    SendOptions,
    VirtualActorRegistry,
    free_ask,
    handler,
    pool,
)
from effactor.actors import CancellationToken, stash

MANY = 1000


class Frame:
    """A message whose life can be followed."""


class Frames:
    """Makes messages, and counts those that something still refers to."""

    def __init__(self) -> None:
        self._made: list[weakref.ref[Frame]] = []

    def new(self) -> Frame:
        """Make one."""
        frame = Frame()
        self._made.append(weakref.ref(frame))
        return frame

    async def kept(self) -> int:
        """Count those that are still in memory."""
        await asyncio.sleep(0)  # the loop keeps the result that the caller has just waited for
        gc.collect()
        return sum(reference() is not None for reference in self._made)


class Hangs(Actor[Frame]):
    """Never ends its first message."""

    @handler
    async def show(self, _: Frame) -> None:
        await asyncio.Event().wait()


class SetsAside(Actor[Frame]):
    """Sets all messages aside."""

    @handler
    def show(self, _: Frame) -> Any:
        return stash()


class Shows(Actor[Frame]):
    """Handles all messages."""

    @handler
    async def show(self, _: Frame) -> str:
        await asyncio.sleep(0)
        return "shown"


def run(main: Coroutine[Any, Any, None]) -> None:
    """Run it on an event loop that does not wait for its timers."""
    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        runner.run(main)


async def by_timeout(system: ActorSystem, ref: ActorRef[Any], frame: Frame) -> None:
    await ref.ask(frame, timeout=1)


async def by_cancel(system: ActorSystem, ref: ActorRef[Any], frame: Frame) -> None:
    async with asyncio.timeout(1):
        await ref.ask(frame)


async def by_cancel_of_a_future(system: ActorSystem, ref: ActorRef[Any], frame: Frame) -> None:
    await asyncio.wait_for(ref.ask_nowait(frame), 1)


async def by_token(system: ActorSystem, ref: ActorRef[Any], frame: Frame) -> None:
    token = CancellationToken()
    asyncio.get_running_loop().call_later(1, token.cancel)
    await ref.ask(frame, options=SendOptions(cancellation=token))


async def by_time_to_live(system: ActorSystem, ref: ActorRef[Any], frame: Frame) -> None:
    await ref.ask(frame, timeout=9, options=SendOptions(time_to_live=1))


async def by_timeout_of_a_program(system: ActorSystem, ref: ActorRef[Any], frame: Frame) -> None:
    await system.run_free(free_ask(ref, frame).timeout(1))


async def by_timeout_of_a_stream(system: ActorSystem, ref: ActorRef[Any], frame: Frame) -> None:
    async for _ in ref.ask_stream(frame, timeout=1):
        pass


async def by_cancel_of_a_stream(system: ActorSystem, ref: ActorRef[Any], frame: Frame) -> None:
    async with asyncio.timeout(1):
        async for _ in ref.ask_stream(frame):
            pass


ENDS = [
    by_timeout,
    by_cancel,
    by_cancel_of_a_future,
    by_token,
    by_time_to_live,
    by_timeout_of_a_program,
    by_timeout_of_a_stream,
    by_cancel_of_a_stream,
]


@pytest.mark.search
@pytest.mark.parametrize("ask", ENDS)
@pytest.mark.parametrize(
    ("actor", "options"),
    [
        (Hangs, {}),
        (Hangs, {"mailbox": MemoryMailbox(100_000)}),
        (Hangs, {"mailbox": MemoryMailbox(100_000, order="priority")}),
        (Hangs, {"concurrency": 2}),
        (pool(Hangs, 2), {}),
        (SetsAside, {}),
    ],
    ids=["plain", "bounded", "priority", "concurrency", "pool", "stash"],
)
def test_asks_whose_askers_have_left_are_not_kept(ask: Any, actor: Any, options: Any) -> None:
    async def main() -> None:
        frames = Frames()
        async with ActorSystem(dead_letters=0) as system:
            ref = await system.spawn(actor, **options)
            for _ in range(2):
                await ref.tell(frames.new())
            await asyncio.sleep(0)  # both are being handled, or set aside
            asks = [ask(system, ref, frames.new()) for _ in range(MANY)]
            outcomes = await asyncio.gather(*asks, return_exceptions=True)
            assert all(isinstance(outcome, Exception) for outcome in outcomes)
            del asks, outcomes
            assert await frames.kept() < MANY / 20
            await system.shutdown("now")

    run(main())


@pytest.mark.search
def test_asks_that_came_before_their_actor_hung_are_not_kept_either() -> None:
    async def main() -> None:
        frames = Frames()
        async with ActorSystem() as system:
            ref = await system.spawn(Hangs)
            asks = [ref.ask_nowait(frames.new()) for _ in range(MANY)]
            limited = [asyncio.wait_for(ask, 1) for ask in asks]
            await asyncio.gather(*limited, return_exceptions=True)
            del asks, limited
            assert await frames.kept() < MANY / 20
            await system.shutdown("now")

    run(main())


@pytest.mark.search
def test_a_virtual_actor_that_hangs_in_its_start_keeps_no_asks_that_ended() -> None:
    class Starts(Hangs):
        async def on_started(self) -> None:
            await asyncio.Event().wait()

    async def main() -> None:
        frames = Frames()
        async with ActorSystem() as system:
            virtual = VirtualActorRegistry(system)
            asks = [virtual.ask(Starts, "one", frames.new(), timeout=1) for _ in range(MANY)]
            await asyncio.gather(*asks, return_exceptions=True)
            del asks
            assert await frames.kept() < MANY / 20
            await system.shutdown("now")

    run(main())


@pytest.mark.parametrize("how", [{}, {"concurrency": 2}, {"pool": 2}, {"reentrant": True}])
def test_who_is_idle_keeps_neither_message_nor_reply(how: dict[str, Any]) -> None:
    class Echo(Actor[Frame]):
        @handler
        async def show(self, frame: Frame) -> Frame:
            await asyncio.sleep(0)
            return frame

    async def main() -> None:
        frames = Frames()
        async with ActorSystem() as system:
            workers: int | None = how.get("pool")
            options: Any = {} if workers else how
            ref = await system.spawn(pool(Echo, workers) if workers else Echo, **options)
            await asyncio.gather(*(ref.ask(frames.new()) for _ in range(10)))
            await ref.tell(frames.new())
            await ref.ask(frames.new(), timeout=1)
            assert await frames.kept() == 0

    run(main())


def test_dead_letters_are_kept_up_to_a_number_and_a_size() -> None:
    async def kept(number: int, messages: list[Any], mailbox: Any = None) -> list[Any]:
        async with ActorSystem(dead_letters=number) as system:
            ref: ActorRef[Any] = await system.spawn(Hangs, mailbox=mailbox)
            if mailbox is None:
                await ref.stop()
            for message in messages:
                await ref.tell(message)
            dead_letters = [dead_letter.message for dead_letter in system.dead_letters]
            await system.shutdown("now")
            return dead_letters

    async def main() -> None:
        numbers = list(range(10))
        assert await kept(3, numbers) == [7, 8, 9]
        assert await kept(0, numbers) == []
        texts = [[str(n) * 400_000] for n in numbers]
        assert await kept(5, texts) == texts[-2:]
        assert await kept(5, [*texts, ["x" * 2_000_000]]) == []
        # What the rule of a full mailbox discards may be a thousand frames a second.
        assert await kept(5, numbers, MemoryMailbox(1, "drop_oldest")) == []

    run(main())


@pytest.mark.search
def test_a_loop_that_tells_lets_others_run() -> None:
    async def main() -> None:
        async with ActorSystem() as system:
            plain = await system.spawn(Shows)
            newest = await system.spawn(Shows, mailbox=MemoryMailbox(1, "drop_oldest"))
            gone = await system.spawn(Shows)
            await gone.stop()
            missing: ActorRef[Any] = ActorRef.at("/nobody")
            others = 0

            async def count() -> None:
                nonlocal others
                while True:
                    others += 1
                    await asyncio.sleep(0)

            tells: list[Any] = [plain.tell, newest.tell, gone.tell, partial(system.tell, missing)]
            tells.append(partial(plain.tell, options=SendOptions()))
            for tell in tells:
                counting = asyncio.ensure_future(count())
                before = others
                for _ in range(1000):
                    await tell(Frame())
                assert others - before >= 3
                counting.cancel()

    run(main())
