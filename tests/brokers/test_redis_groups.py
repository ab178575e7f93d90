"""What consumer groups cost at a real Redis server, and what they do when it is full or damaged."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack
from typing import TYPE_CHECKING, Any

import pytest
from redis_servers import RedisServer, VirtualTime, new_prefix
from worlds import FakeClockLoop

from effactor import Actor, ActorSystem, stream_agents
from effactor._arguments import to_seconds
from effactor.errors import MailboxFull
from effactor.interpreters import MemoryBroker, RedisBroker, RedisMailbox
from effactor.topics import Group, Output, Subscription, topic

if TYPE_CHECKING:
    from collections.abc import Coroutine

    from effactor.topics import Batch, Broker

jobs = topic("jobs", int)
workers = Subscription(jobs, group="workers", lease=30)


def run(main: Coroutine[Any, Any, Any]) -> Any:
    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        return runner.run(asyncio.wait_for(main, 3600))


class Brokers:
    """Makes brokers as different processes have them, with keys of their own."""

    def __init__(self, server: RedisServer) -> None:
        self.server, self.prefix = server, new_prefix()
        self._time: VirtualTime | None = None

    def __call__(self, **options: Any) -> RedisBroker:
        self._time = self._time or VirtualTime(self.server)
        return RedisBroker(self._time, prefix=self.prefix, **options)


@pytest.fixture
def brokers(redis_server: RedisServer) -> Brokers:
    return Brokers(redis_server)


class Reader:
    """A member in a process of its own."""

    def __init__(self, broker: RedisBroker, subscription: Subscription[Any] = workers) -> None:
        self.broker, self.woken = broker, asyncio.Event()
        self.member: Any = broker.join(subscription, self.woken.set)

    async def take(self) -> Batch:
        while (batch := self.member.take()) is None:
            await self.woken.wait()
            self.woken.clear()
        return batch  # type: ignore[no-any-return]

    async def crash(self) -> None:
        await self.broker.finish()  # which does not leave the group


async def take(loop: Any, count: int) -> list[Any]:
    return [await anext(loop) for _ in range(count)]


def test_a_message_costs_at_most_15_commands_however_many_workers_there_are(
    brokers: Brokers,
) -> None:
    def commands() -> int:
        """Count the commands, also those inside scripts."""
        stats = brokers.server.do("INFO", "commandstats").decode()
        found = dict(re.findall(r"cmdstat_(\S+):calls=(\d+)", stats))
        return sum(int(count) for name, count in found.items() if name not in {"info", "ping"})

    async def measure(count: int) -> float:
        spread = topic(f"spread-{count}", int, key=lambda job: job, partitions=32)
        handled: asyncio.Queue[int] = asyncio.Queue()

        class Worker(Actor[int]):
            def subscriptions(self) -> list[Subscription[Any]]:
                return [Subscription(spread, group="workers", lease=600)]

            def on_receive(self, message: int) -> None:
                handled.put_nowait(message)

        async with AsyncExitStack() as stack:
            for _ in range(count):
                broker = RedisBroker(brokers.server.url, prefix=brokers.prefix, session_timeout=600)
                system = await stack.enter_async_context(ActorSystem(broker=broker))
                await system.spawn(Worker)
            before = 0
            for job in range(300):  # one by one, which is the dearest way
                before = commands() if job == 200 else before  # when all have their shares
                await system.publish(spread, job)  # pyright: ignore[reportPossiblyUnboundVariable]
                await handled.get()
            return (commands() - before) / 100

    one, many = (asyncio.run(measure(count)) for count in (1, 32))
    assert many <= min(15, 1.5 * one)


def test_a_batch_has_a_limit_in_bytes(brokers: Brokers) -> None:
    async def main() -> list[int]:
        texts = topic("texts", str)
        reader, sizes = Reader(brokers(), Subscription(texts, group="all")), list[int]()
        for size in (1, 1, 600_000, 600_000, 2_000_000, 1):
            await reader.broker.publish(texts, size * "x", None, None)
        while sum(sizes) < 6:
            batch = await reader.take()
            sizes.append(len(batch.messages))
            reader.member.acknowledge(batch, sizes[-1])
        await reader.crash()
        return sizes

    assert run(main()) == [4, 1, 1]


def test_a_crash_counts_as_an_attempt_of_the_first_message_alone_and_leaves_nothing(
    brokers: Brokers,
) -> None:
    async def main() -> Any:
        seen: list[tuple[int, int]] = []
        async with ActorSystem(broker=(broker := brokers())) as system:
            broker.begin(workers)
            for job in range(3):
                await system.publish(jobs, job)
            began = asyncio.get_running_loop().time()
            for _ in range(2):
                reader = Reader(brokers())
                batch = await reader.take()
                seen.append((len(batch.messages), batch.attempts))
                await reader.crash()
            reader = Reader(broker)
            for _ in range(3):
                batch = await reader.take()
                seen.append((len(batch.messages), batch.attempts))
                reader.member.acknowledge(batch, 1)
            await asyncio.sleep(5)
            stream = f"{brokers.prefix}topic:jobs:0"
            (consumers,) = await broker.session.call(("XINFO", "CONSUMERS", stream, "workers"))
            assert {each[1].decode() for each in consumers} == {"-", reader.member.name}
            seconds = asyncio.get_running_loop().time() - began
            assert seconds < to_seconds(workers.lease) + 5  # not two leases
            return seen, await broker.groups()

    seen, groups = run(main())
    assert seen == [(3, 0), (1, 1), (1, 2), (1, 0), (1, 0)]
    assert groups == [Group("jobs", "workers", 1, (0,), 0, groups[0].ends)]


def test_outputs_are_published_only_under_the_lease(brokers: Brokers) -> None:
    results = topic("results", str)

    async def main() -> Any:
        async with ActorSystem(broker=brokers()) as system:
            heard, late = system.messages(results), Reader(brokers())
            await late.broker.publish(jobs, 1, None, None)
            old = await late.take()
            other = Reader(brokers())
            for name, reader, batch in (("late", late, old), ("other", other, await other.take())):
                output = Output(reader.broker.prepare(results, name, None))
                reader.member.acknowledge(batch, 1, [output])
                await asyncio.sleep(1)
                await reader.crash()
        return [each async for each in heard]

    assert run(main()) == ["other"]


def test_a_handler_that_blocks_beyond_the_session_timeout_is_not_repeated(brokers: Brokers) -> None:
    handled: list[int] = []
    url, prefix = brokers.server.url, brokers.prefix

    class Worker(Actor[int]):
        def subscriptions(self) -> list[Subscription[Any]]:
            return [workers]

        def on_receive(self, message: int) -> None:
            time.sleep(1.0 if message == 1 else 0)
            handled.append(message)

    async def work(*, sends: bool) -> None:
        broker = RedisBroker(url, prefix=prefix, session_timeout=0.4)
        async with asyncio.timeout(60), ActorSystem(broker=broker) as system:
            await system.spawn(Worker)
            if sends:
                await asyncio.gather(*(system.publish(jobs, job) for job in (1, 2, 3)))
            while 3 not in handled:  # noqa: ASYNC110 - another thread adds it
                await asyncio.sleep(0.02)

    async def main() -> None:
        both = (asyncio.to_thread(asyncio.run, work(sends=sends)) for sends in (False, True))
        await asyncio.gather(*both)

    asyncio.run(main())
    assert handled == [1, 2, 3]


@pytest.mark.parametrize("entry", [("*", "{", "odd"), ("2-0", "null", b"\xff")])
def test_an_entry_of_somebody_else_is_a_dead_letter_and_stops_nothing(
    brokers: Brokers, entry: tuple[Any, ...]
) -> None:
    async def main() -> Any:
        async with ActorSystem(broker=(broker := brokers())) as system:
            received = aiter(system.messages(workers))
            await system.publish(jobs, 1)
            await broker.session.call(("XADD", f"{brokers.prefix}topic:jobs:0", *entry))
            for job in (2, 3):
                await system.publish(jobs, job)
            seen = await take(received, 3)
            await asyncio.sleep(1)
            return seen, len(await broker.dead_letters())

    assert run(main()) == ([1, 2, 3], 1)


def test_a_malformed_dead_letter_hides_no_others_and_can_be_dropped(brokers: Brokers) -> None:
    async def main() -> Any:
        async with ActorSystem(broker=(broker := brokers())):
            await broker.session.call(("XADD", f"{brokers.prefix}dead-letters", "*", "a", "b"))
            (dead_letter,) = await broker.dead_letters()
            return dead_letter.reason, await broker.drop(dead_letter), await broker.dead_letters()

    assert run(main()) == ("its entry is malformed", True, [])


def test_a_malformed_number_of_an_ask_does_not_stop_a_mailbox(brokers: Brokers) -> None:
    class Echo(Actor[int]):
        def on_receive(self, message: int) -> int:
            return message

    async def main() -> Any:
        async with ActorSystem(broker=(broker := brokers())) as system:
            echo = await system.spawn(Echo, mailbox=RedisMailbox(broker, "echo"))
            entry = "*", r'"{\"ask\":5}"', "int\n1"
            await broker.session.call(("XADD", f"{brokers.prefix}topic:echo:0", *entry))
            return await echo.ask(2)

    assert run(main()) == 2


# ---------------------------------------------------------------- what is stored


@pytest.mark.parametrize("starts_first", [False, True])
def test_the_first_send_of_a_process_is_stored_after_the_server_has_lost_its_keys(
    start_redis: Callable[..., RedisServer], starts_first: bool
) -> None:
    async def main(brokers: Brokers) -> Any:
        async with AsyncExitStack() as stack:
            system = ActorSystem(broker=brokers())
            if starts_first:
                await stack.enter_async_context(system)
            async with ActorSystem(broker=brokers()) as other:
                await other.messages(workers).aclose()
            if not starts_first:
                await stack.enter_async_context(system)
            await asyncio.sleep(1)
            brokers.server.do("FLUSHALL")
            await system.publish(jobs, 1)
            return await take(aiter(system.messages(workers)), 1)

    assert run(main(Brokers(start_redis()))) == [1]


def test_a_group_without_members_gets_what_is_sent_after_its_stream_was_lost(
    brokers: Brokers,
) -> None:
    async def main() -> Any:
        async with ActorSystem(broker=brokers()) as system:
            absent = Subscription(jobs, group="absent")
            await system.messages(absent).aclose()
            async with system.messages(workers) as received:
                await asyncio.sleep(1)
                brokers.server.do("DEL", f"{brokers.prefix}topic:jobs:0")
                for job in (1, 2):
                    await system.publish(jobs, job)
                await take(aiter(received), 2)
            await asyncio.sleep(5)
            return await take(aiter(system.messages(absent)), 2)

    assert run(main()) == [1, 2]


def test_a_send_is_stored_after_the_server_has_lost_its_keys(
    start_redis: Callable[..., RedisServer],
) -> None:
    async def main(brokers: Brokers) -> Any:
        async with ActorSystem(broker=brokers()) as other:
            await other.messages(workers).aclose()
        async with ActorSystem(broker=brokers()) as system:
            await system.publish(jobs, 1)
            await asyncio.sleep(1)
            brokers.server.do("FLUSHALL")
            other_group = Subscription(jobs, group="sooner")
            async with ActorSystem(broker=brokers()) as other:
                await other.messages(other_group).aclose()
            await system.publish(jobs, 2)
            return await take(aiter(system.messages(workers)), 1)

    assert run(main(Brokers(start_redis()))) == [2]


@pytest.mark.parametrize("in_memory", [False, True])
def test_a_send_begins_only_the_groups_of_the_agents_of_its_app(
    brokers: Brokers, *, in_memory: bool
) -> None:
    async def main() -> Any:
        broker: Broker = MemoryBroker() if in_memory else brokers()
        app, handled = stream_agents.App("shop", broker=broker), asyncio.Queue[int]()
        read, unread = (app.topic(name, value_type=int) for name in ("read", "unread"))

        @app.agent(read, name="reads")
        async def _(stream: stream_agents.StreamT[int]) -> None:
            async for number in stream:
                handled.put_nowait(number)

        for each in (read, unread):
            await each.send(value=1)
        groups = [each[:3] + (sum(each.behind),) for each in await broker.groups()]  # noqa: RUF005
        async with app:
            return groups, await handled.get()

    assert run(main()) == ([("read", "shop-reads", 0, 1)], 1)
    kept = brokers.server.do("XLEN", f"{brokers.prefix}topic:unread:0")  # for its first group
    assert kept == (b":0" if in_memory else b":1")


def test_a_subscriber_that_comes_later_hears_a_topic_with_a_group(brokers: Brokers) -> None:
    async def main() -> list[int]:
        seen: list[int] = []
        async with ActorSystem(broker=(broker := brokers())) as system:
            broker.begin(workers)
            for job, wanted in enumerate((Subscription(jobs), Subscription(lambda _: True))):
                await system.publish(jobs, -1)
                async with system.messages(wanted) as heard:
                    await system.publish(jobs, job)
                    seen += await take(aiter(heard), 1)
        return seen

    assert run(main()) == [0, 1]


# ---------------------------------------------------------------- full partitions


def test_a_full_partition_makes_senders_wait_in_order_and_names_the_group(
    brokers: Brokers, caplog: pytest.LogCaptureFixture
) -> None:
    async def main() -> Any:
        async with ActorSystem(broker=(broker := brokers(capacity=2))) as system:
            broker.begin(workers)
            quick = aiter(system.messages(Subscription(jobs, group="quick")))
            reading = asyncio.create_task(take(quick, 5))
            sends = [asyncio.create_task(system.publish(jobs, job)) for job in range(6)]
            await asyncio.sleep(9)
            assert ([each.done() for each in sends], caplog.messages) == (
                2 * [True] + 4 * [False],
                [],
            )
            await asyncio.sleep(11)
            sends[3].cancel()
            return await take(aiter(system.messages(workers)), 5), await reading

    assert run(main()) == ([0, 1, 2, 4, 5],) * 2
    assert caplog.messages == [
        "a sender has waited 10 s for room in jobs: the group workers has not handled 2 messages"
    ]


def test_a_full_partition_can_refuse_a_message_which_then_changes_nothing(brokers: Brokers) -> None:
    stock = topic("stock", int, compact=True)

    async def main() -> Any:
        async with ActorSystem(broker=(broker := brokers(capacity=1, overflow="reject"))) as system:
            broker.begin(Subscription(stock, group="all"))
            await system.publish(stock, 1, key="tea")
            with pytest.raises(MailboxFull, match="the topic stock"):
                await system.publish(stock, 2, key="tea")
            return (await broker.latest(stock))["tea"].data

    assert run(main()) == b"1"


def test_a_sender_that_waits_for_a_mailbox_is_logged(
    brokers: Brokers, caplog: pytest.LogCaptureFixture
) -> None:
    class Slow(Actor[int]):
        async def on_receive(self, message: int) -> None:
            await asyncio.sleep(message)

    async def main() -> None:
        async with ActorSystem(broker=(broker := brokers())) as system:
            ref = await system.spawn(Slow, mailbox=RedisMailbox(broker, "slow", 1))
            for seconds in (15, 0):
                await ref.tell(seconds)

    run(main())
    assert caplog.text.count("waited 10 s for room in slow: the group mailbox") == 1


@pytest.mark.parametrize("agents", [1, 2])
def test_agents_whose_outputs_lead_back_to_them_do_not_wait_for_ever(
    brokers: Brokers, agents: int
) -> None:
    async def main() -> None:
        app, ends = stream_agents.App("shop", broker=brokers(capacity=2)), asyncio.Queue[int]()
        ring = [app.topic(f"ring-{n}", value_type=int, partitions=1) for n in range(agents)]

        async def split(stream: stream_agents.StreamT[int]) -> AsyncIterator[int]:
            async for number in stream:
                for _ in range(2):
                    if number:
                        yield number - 1
                ends.put_nowait(number)

        for number, each in enumerate(ring):
            app.agent(each, name=f"split-{number}", sink=[ring[number - 1]])(split)
        async with app:
            await ring[0].send(value=4)
            for _ in range(31):
                await ends.get()

    run(main())


# ---------------------------------------------------------------- groups that are left


@pytest.mark.parametrize("in_memory", [False, True])
def test_a_group_without_members_can_be_removed_which_makes_room(
    brokers: Brokers, *, in_memory: bool
) -> None:
    async def main() -> None:
        broker: Broker = MemoryBroker(capacity=1) if in_memory else brokers(capacity=1)
        async with ActorSystem(broker=broker) as system:
            broker.begin(Subscription(jobs, group="old"))
            reading = asyncio.create_task(take(aiter(system.messages(workers)), 2))
            sending = asyncio.gather(system.publish(jobs, 1), system.publish(jobs, 2))
            await asyncio.sleep(1)
            groups = [each[1:4] for each in await broker.groups("jobs")]
            assert groups == [("old", 0, (1,)), ("workers", 1, (0,))]
            with pytest.raises(ValueError, match="has members"):
                await broker.remove_group("jobs", "workers")
            await broker.remove_group("jobs", "old")
            await sending
            assert await reading == [1, 2]
            with pytest.raises(LookupError, match="has no group 'old'"):
                await broker.remove_group("jobs", "old")

    run(main())


def test_a_start_warns_of_a_group_that_has_long_had_no_member_and_holds_messages_back(
    brokers: Brokers, caplog: pytest.LogCaptureFixture
) -> None:
    async def main() -> None:
        async with ActorSystem(broker=brokers()) as system:
            await system.messages(workers).aclose()
            await system.publish(jobs, 1)
            await system.messages(Subscription(jobs, group="needs nothing")).aclose()
        for seconds in (60, 660):
            await asyncio.sleep(seconds)
            async with ActorSystem(broker=brokers()):
                pass

    run(main())
    (warning,) = caplog.messages
    assert warning.startswith("the group workers has had no member for 12 minutes")
    assert warning.endswith("effactor topics remove-group jobs workers")


def test_the_temporary_group_of_a_crashed_process_goes_by_itself(brokers: Brokers) -> None:
    async def main() -> Any:
        reader = Reader(brokers(), Subscription(jobs, group="~mine", lease=30))
        async with ActorSystem(broker=brokers()) as system:
            await asyncio.sleep(1)
            await reader.crash()
            kept: list[bytes] = []
            for _ in range(2):
                await system.publish(jobs, 1)
                kept.append(brokers.server.do("EXISTS", f"{brokers.prefix}topic:jobs:0"))
                await asyncio.sleep(41)
            return kept

    assert run(main()) == [b":1", b":0"]
