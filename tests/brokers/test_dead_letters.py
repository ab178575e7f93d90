"""Attempts, pauses and dead letters, in memory and with every kind of consumer."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass, field, make_dataclass
from functools import partial
from itertools import pairwise
from typing import Any

import pytest
from worlds import ONE_OF_EACH, World

from effactor import Actor, ActorSystem
from effactor.brokers import MemoryBroker
from effactor.errors import MailboxFull, Undecodable
from effactor.schedules import spaced
from effactor.stream_agents import App, StreamT
from effactor.topics import Codec, Encoded, Subscription, topic

LIVE, SIMULATED = ONE_OF_EACH
jobs = topic("jobs", str)
CONSUMERS = ["actor", "loop", "agent", "stream"]


@dataclass
class Shop:
    """Processes over one broker, and what their handlers have seen."""

    connect: Callable[[], Any]
    stack: AsyncExitStack
    fails: Callable[[Any], bool] = lambda _: False
    tried: list[tuple[Any, float]] = field(default_factory=list[tuple[Any, float]])
    handled: list[Any] = field(default_factory=list[Any])
    ids: list[str] = field(default_factory=list[str])

    def handle(self, job: Any) -> None:
        self.tried.append((job, asyncio.get_running_loop().time()))
        if self.fails(job):
            raise OSError(job)
        self.handled.append(job)

    async def system(self, **options: Any) -> ActorSystem:
        return await self.stack.enter_async_context(ActorSystem(broker=self.connect(), **options))

    async def start(
        self, kind: str, of: Any = str, renames: Any = None, **rules: Any
    ) -> tuple[Callable[[Any], Awaitable[None]], Callable[[], Awaitable[None]]]:
        """Start a consumer of the topic "jobs"; return how to send, and to stop it."""
        shop, broker, source = self, self.connect(), topic("jobs", of)

        class Worker(Actor[of]):
            def subscriptions(self) -> Any:
                return [Subscription(source, "workers", **rules)] if kind == "actor" else []

            def on_receive(self, message: Any) -> None:
                shop.ids.append(self.context.message.id)
                shop.handle(message)

        async def work(stream: Any) -> None:
            async for job in stream:
                shop.handle(job)

        async def loops(new: Callable[[], Any]) -> None:
            while True:
                with suppress(OSError):
                    await work(new())
                    return

        if kind in {"agent", "stream"}:
            app = App("app", broker=broker, lease=rules.pop("lease", 60), renames=renames)
            events = app.topic("jobs", value_type=of)

            async def streams() -> None:
                await loops(lambda: events.stream(group="workers"))

            if kind == "agent":
                app.agent(events, name="workers", **rules)(work)
            else:
                app.task(streams)
            await self.stack.enter_async_context(app)
            await asyncio.sleep(0.01)
            return lambda job: events.send(value=job), app.stop
        system = await self.stack.enter_async_context(ActorSystem(broker=broker, renames=renames))
        if kind == "actor":
            await system.spawn(Worker)
        else:
            subscription = Subscription(source, "workers", **rules)
            task = asyncio.create_task(loops(lambda: system.messages(subscription)))
            self.stack.callback(task.cancel)
        await asyncio.sleep(0.01)
        return lambda job: system.publish(source, job), system.shutdown


def run(scenario: Callable[[Shop], Awaitable[Any]]) -> Any:
    """Run a scenario with a `Shop`."""

    async def body(_: ActorSystem) -> Any:
        memory = MemoryBroker(encode=True)
        async with AsyncExitStack() as stack:
            return await scenario(Shop(lambda: memory, stack))

    return SIMULATED.run(body)


async def operator(shop: Shop) -> Any:
    """Return the broker of a process that knows no topic."""
    broker = shop.connect()
    await shop.stack.enter_async_context(ActorSystem(broker=broker))
    return broker


@pytest.mark.search
@pytest.mark.parametrize("kind", CONSUMERS)
def test_the_default_outlasts_a_minute_and_then_the_message_is_kept(kind: str) -> None:
    async def scenario(shop: Shop) -> None:
        shop.fails = lambda job: job == "bad"
        send, _ = await shop.start(kind)
        others = aiter((await shop.system()).messages(Subscription(jobs, "others")))
        await asyncio.sleep(0.1)
        for job in ("first", "bad", "last"):
            await send(job)
        await asyncio.sleep(90)
        times = [time for job, time in shop.tried if job == "bad"]
        assert (len(times), shop.handled) == (15, ["first", "last"])
        assert 80 < times[-1] - times[0] < 85

        tool = await operator(shop)
        (dead_letter,) = await tool.dead_letters("jobs")
        is_of_app = kind in {"agent", "stream"}  # whose topics have plain text, as on Kafka
        stored = Encoded("", b"bad") if is_of_app else Encoded("str", b'"bad"')
        assert (dead_letter.topic, dead_letter.message) == ("jobs", stored)
        assert dead_letter.id in dead_letter.reason
        assert await tool.dead_letters("other") == await tool.dead_letters(group="others") == []
        shop.fails = lambda _: False
        assert [await tool.resend(dead_letter), await tool.resend(dead_letter)] == [True, False]
        await send("end")
        await asyncio.sleep(1)
        assert (shop.handled[2:], await tool.dead_letters()) == (["bad", "end"], [])
        assert shop.ids[-2:-1] in ([], [dead_letter.id])
        assert [await anext(others) for _ in range(4)] == ["first", "bad", "last", "end"]

    run(scenario)


@pytest.mark.parametrize("kind", ["actor", "loop", "agent"])
def test_a_member_keeps_its_lease_in_a_pause_and_stops_at_once(kind: str) -> None:
    async def scenario(shop: Shop) -> None:
        rules: dict[str, Any] = {"max_attempts": 3, "pause": spaced(20), "lease": 8}
        shop.fails = lambda job: job == "bad"
        clock = asyncio.get_running_loop().time
        send, stop = await shop.start(kind, **rules)
        await send("first")
        await send("bad")
        await asyncio.sleep(1)
        _, stop_other = await shop.start(kind, **rules)
        await asyncio.sleep(25)
        began = clock()
        await stop_other()
        await stop()
        assert clock() - began < 1
        times = [time for job, time in shop.tried if job == "bad"]
        assert [round(b - a) for a, b in pairwise(times)] == [20]
        assert shop.handled == ["first"]
        assert await (await operator(shop)).dead_letters() == []

    run(scenario)


@pytest.mark.parametrize("kind", ["actor", "loop", "agent"])
def test_the_next_process_keeps_counting_the_attempts(kind: str) -> None:
    async def scenario(shop: Shop) -> None:
        shop.fails = lambda job: job == "bad"
        send, stop = await shop.start(kind, max_attempts=5, pause=spaced(2))
        await send("first")
        await send("bad")
        await asyncio.sleep(5)
        # With another member, which reads nothing, the process does not drain its group.
        (group,) = await shop.connect().groups("jobs")
        async with (
            ActorSystem(broker=shop.connect()) as other,
            other.messages(Subscription(jobs, group.name)),
        ):
            await stop()
        assert len(shop.tried) == 1 + 3
        await shop.start(kind, max_attempts=5, pause=spaced(2))
        await asyncio.sleep(15)
        # A loop has had the message a fourth time, in the pause.
        assert len(shop.tried) == 1 + (4 if kind == "loop" else 5)
        assert len(await (await operator(shop)).dead_letters()) == 1

    run(scenario)


@pytest.mark.parametrize("kind", ["actor", "agent"])
def test_the_schedule_sees_the_error_and_may_end_the_attempts(kind: str) -> None:
    async def scenario(shop: Shop) -> None:
        shop.fails = lambda _: True
        send, _ = await shop.start(kind, max_attempts=3, pause=spaced(1).while_(is_worth_it))
        await send("again")
        await send("never")
        await asyncio.sleep(5)
        assert [job for job, _ in shop.tried] == ["again"] * 3 + ["never"]
        tool = await operator(shop)
        first, second = await tool.dead_letters()
        assert "OSError('again')" in first.reason
        assert [await tool.drop(first), await tool.drop(first)] == [True, False]
        assert await tool.dead_letters() == [second]

    def is_worth_it(error: Exception) -> bool:
        return error.args == ("again",)

    run(scenario)


def version(name: str, module: str, *fields: Any) -> Any:
    made = make_dataclass(name, [("order", str), *fields], frozen=True)
    made.__module__ = module
    return made


Paid, Refunded = version("Paid", "old"), version("Refunded", "new")


@pytest.mark.parametrize("kind", CONSUMERS)
def test_an_old_worker_keeps_what_it_cannot_decode_for_a_new_one(kind: str) -> None:
    async def scenario(shop: Shop) -> None:
        _, stop = await shop.start(kind, Paid | int)  # an app's one type is found by its fields
        key = "ada"
        await (await shop.system()).publish(topic("jobs", Refunded), Refunded("7"), key=key)
        await asyncio.sleep(1)
        await stop()
        tool = await operator(shop)
        (dead_letter,) = await tool.dead_letters()
        assert (dead_letter.key, dead_letter.message[:2]) == (
            key,
            ("new:Refunded", b'{"order":"7"}'),
        )
        await shop.start(kind, Paid | Refunded)
        await tool.resend(dead_letter)
        await asyncio.sleep(1)
        assert shop.handled == [Refunded("7")]

    run(scenario)


@pytest.mark.search
def test_dead_letters_of_a_group_that_is_gone_stay() -> None:
    async def scenario(shop: Shop) -> None:
        tool, system = await operator(shop), await shop.system()
        app = await shop.stack.enter_async_context(App("app", broker=shop.connect()))

        async def first() -> None:
            async for _ in app.topic("jobs", value_type=int).stream():  # in a group of its own
                return

        task = asyncio.create_task(first())
        await asyncio.sleep(0.1)
        for job in (*map(str, range(105)), 1):  # more than are listed in one call
            await system.publish(topic("jobs", object), job)
        await task
        await asyncio.sleep(1)
        dead_letters = await tool.dead_letters()
        assert [int(dead_letter.message.data[1:-1]) for dead_letter in dead_letters] == [
            *range(105)
        ]
        with pytest.raises(LookupError, match="has no group"):
            await tool.resend(dead_letters[0])
        assert await tool.dead_letters() == dead_letters

    run(scenario)


def test_an_event_that_is_sent_again_changes_tables() -> None:
    async def scenario(shop: Shop) -> None:
        app = App("app", broker=(broker := shop.connect()))
        sums = app.Table("sums", default=int)
        shop.fails = lambda number: number == 1

        @app.agent(max_attempts=1)
        async def adds(stream: StreamT[int]) -> None:
            async for number in stream:
                sums["all"] += number
                shop.handle(number)

        async with app:
            await adds.cast(1)
            await adds.cast(10)
            await asyncio.sleep(1)
            shop.fails = lambda _: False
            await broker.resend(*await broker.dead_letters())
            await asyncio.sleep(1)
            assert await sums.snapshot() == {"all": 11}

    run(scenario)


def test_a_test_context_does_not_wait_for_long_pauses(world: World) -> None:
    async def body(_: ActorSystem) -> None:
        app = App("app")

        @app.agent(pause=spaced(3600))
        async def inverts(stream: StreamT[int]) -> Any:
            async for number in stream:
                yield 1 / number

        async with inverts.test_context() as agent:
            await inverts.cast(0)
            assert await asyncio.wait_for(agent.put(2), 2) == 0.5

    world.run(body)


def test_max_attempts_and_pause_are_checked() -> None:
    wrong: Any = 5
    makers: list[Any] = [App("app").agent, partial(Subscription, jobs, "workers")]
    for make in makers:
        with pytest.raises(TypeError, match=r"pause must be a Schedule, such as spaced\(5\)"):
            make(pause=wrong)
        with pytest.raises(ValueError, match="max_attempts"):
            make(max_attempts=0)


# ------------------------------------------------------------ deployments


def test_a_class_may_move_and_gain_or_lose_a_field_with_a_default() -> None:
    moved = version("Paid", "new", ("cents", int, 0))
    assert Codec(moved).decode(Codec(Paid).encode(Paid("7"))) == moved("7")
    assert Codec(Paid).decode(Codec(moved).encode(moved("7", 5))) == Paid("7")
    for others in (Codec(moved, version("Paid", "bank")), Codec(Refunded)):
        with pytest.raises(Undecodable, match="no type with this name"):
            others.decode(Codec(Paid).encode(Paid("7")))


@pytest.mark.parametrize("kind", CONSUMERS)
def test_renames_reach_every_consumer(kind: str) -> None:
    async def scenario(shop: Shop) -> None:
        await shop.start(kind, Refunded, {"old.Paid": Refunded})
        await (await shop.system()).publish(topic("jobs", Paid), Paid("7"), key="ada")
        await asyncio.sleep(1)
        assert shop.handled == [Refunded("7")]

    run(scenario)


# ------------------------------------------------------------ a full partition in memory


def test_senders_wait_in_order_for_room_in_memory(caplog: pytest.LogCaptureFixture) -> None:
    async def body(_: ActorSystem) -> None:
        async with ActorSystem(broker=MemoryBroker(capacity=1)) as system:
            slow = aiter(system.messages(Subscription(jobs, "slow")))
            sends = [asyncio.create_task(system.publish(jobs, job)) for job in "abcde"]
            await asyncio.sleep(11)
            assert [each.done() for each in sends] == [True, False, False, False, False]
            assert "has waited 10 s for the group slow" in caplog.text
            sends[2].cancel()
            assert [await anext(slow) for _ in range(3)] == ["a", "b", "d"]
        with pytest.raises(RuntimeError, match="jobs is full"):
            await sends[4]

    LIVE.run(body)


def test_a_full_partition_in_memory_may_reject(world: World) -> None:
    async def body(_: ActorSystem) -> None:
        async with ActorSystem(broker=MemoryBroker(capacity=1, overflow="reject")) as system:
            await system.messages(Subscription(jobs, "slow")).aclose()
            await system.publish(jobs, "a")
            with pytest.raises(MailboxFull):
                await system.publish(jobs, "b")

    world.run(body)
