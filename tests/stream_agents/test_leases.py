"""Leases that end, pauses and stops lose no event, and blame none."""

import asyncio
from contextlib import suppress
from typing import Any

from heartbeats import without_heartbeats
from stream_agents.deployments import Deployment, reason_for_end
from waiting import eventually
from worlds import World, in_one_world

from effactor.brokers import MemoryBroker
from effactor.errors import Undecodable
from effactor.stream_agents import App, StreamT
from effactor.topics import Subscription, topic
from effactor.topics._broker import Output

pytestmark = in_one_world


async def test_a_list_whose_lease_ends_while_it_is_collected_counts_once(world: World) -> None:
    broker: Any = MemoryBroker()
    lists: list[list[str]] = []

    def worker(size: int) -> App:
        app = App("shop", broker=broker, lease=10)

        @app.agent(app.topic("in", partitions=1), name="reads")
        async def reads(stream: StreamT[str]) -> None:
            async for texts in stream.batch(size):
                lists.append(texts)  # noqa: PERF401 - one by one

        return app

    async with worker(2) as slow:
        await slow.agents["reads"].cast("a")
        await asyncio.sleep(1)
        rules: Any = broker._backend._logs["in"].groups[slow.agents["reads"].group].rules
        rules._partitions[0].until = 0  # its lease ends while "a" is in a list
        async with worker(1):
            await asyncio.sleep(0.5)
        await slow.agents["reads"].cast("b")
        await slow.agents["reads"].cast("c")
        await asyncio.sleep(20)
    assert lists == [["a"], ["b", "c"]]


async def test_a_stop_does_not_wait_for_a_stage_that_begins_during_it(world: World) -> None:
    app = App("shop")

    @app.agent(name="reads")
    async def reads(stream: StreamT[str]) -> None:
        await asyncio.sleep(1)
        async for _ in stream.group_by():
            pass

    await app.start()
    async with asyncio.timeout(5):
        await app.stop(timeout=None)


async def test_a_replay_is_noticed_after_a_dead_letter_was_sent_again(world: World) -> None:
    broker = MemoryBroker()

    async def scenario(deployment: Deployment) -> None:
        app = deployment.app()
        counts = app.Table("counts", default=int)
        errors = [OSError()]

        @app.agent(name="counts", max_attempts=1)
        async def count(stream: StreamT[str]) -> None:
            async for key in stream.group_by():
                if key == "b" and errors:
                    raise errors.pop()
                counts[key] += 1

        async with app:
            broker._backend.begin(Subscription(count.topic.parts[0], "keeps the events"))
            await count.cast("a")
            await count.cast("b")
            await asyncio.sleep(1)
            (dead_letter,) = await broker.dead_letters()
            await broker.resend(dead_letter)
            await eventually(counts.snapshot, {"a": 1, "b": 1})
        await broker.remove_group(count.topic.name, count.group)
        await app.start()
        assert "have expired or were reset" in await reason_for_end(app)

    await Deployment(lambda: broker).run(scenario)


async def test_a_pause_keeps_its_lease_and_its_attempts_count_in_the_next_worker(
    world: World,
) -> None:
    broker = MemoryBroker()
    attempts: list[str] = []

    def worker(name: str) -> App:
        app = App("shop", broker=broker, lease=0.2)

        @app.agent(app.topic("in", partitions=1), name="reads", max_attempts=12)
        async def reads(stream: StreamT[str]) -> None:
            async for text in stream:
                attempts.append(name)
                raise ValueError(text)

        return app

    async with worker("first") as first:
        await first.agents["reads"].cast("bad")
        await eventually(lambda: bool(attempts))
        async with worker("second"):
            await asyncio.sleep(40)  # the tenth pause lasts from 32.7 s to 42.7 s
            await first.stop()
            await asyncio.sleep(10)
    assert attempts == ["first"] * 10 + ["second"] * 2


async def test_each_event_of_a_partition_has_its_own_attempts(world: World) -> None:
    app = App("shop")
    calls: list[str] = []

    @app.agent(name="reads", max_attempts=2)
    async def reads(stream: StreamT[str]) -> None:
        async for text in stream:
            calls.append(text)
            if calls.count(text) == 1:
                raise ValueError(text)

    async with app:
        await reads.cast("a")
        await reads.cast("b")
        await asyncio.sleep(5)
    assert calls == ["a", "a", "b", "b"]


async def test_a_paused_partition_is_not_read_further(world: World) -> None:
    """Its events would fill the memory."""
    broker: Any = MemoryBroker()
    app = App("shop", broker=broker)
    handled: list[int] = []
    is_mended = False

    @app.agent(app.topic("in", partitions=1), name="reads", max_attempts=100)
    async def reads(stream: StreamT[int]) -> None:
        async for number in stream:
            if not is_mended:
                raise ValueError(number)
            handled.append(number)

    async with app:
        await reads.cast(0)
        await asyncio.sleep(1)
        await reads.cast(1)
        await asyncio.sleep(1)
        assert broker._backend._logs["in"].groups[reads.group].rules._partitions[0].taken == 1
        is_mended = True
        await eventually(handled.copy, [0, 1])


async def test_the_events_of_an_ended_lease_send_nothing_and_no_more_of_them_begin(
    world: World,
) -> None:
    broker = MemoryBroker()
    begun: list[str] = []
    heard: list[str] = []

    def worker(*, is_slow: bool) -> App:
        app = App("shop", broker=broker, lease=2)

        @app.agent(app.topic("in", partitions=1), name="reads")
        async def reads(stream: StreamT[str]) -> None:
            async for text in stream:
                if is_slow:
                    begun.append(text)
                    await asyncio.sleep(3 if text == "a" else 0)
                await app.topic("out").send(value=text)

        @app.agent(app.topic("out"), name="hears")
        async def hears(stream: StreamT[str]) -> None:
            async for text in stream:
                heard.append(text)  # noqa: PERF401 - one by one

        return app

    slow = worker(is_slow=True)
    for text in "abc":
        await slow.agents["reads"].cast(text)
    with without_heartbeats():
        async with slow:
            await asyncio.sleep(1)
            async with worker(is_slow=False):
                await asyncio.sleep(1.5)
            await slow.agents["reads"].cast("d")
            await asyncio.sleep(10)
    assert begun == ["a", "d"]
    assert sorted(heard) == ["a", "b", "c", "d"]


async def test_a_former_owner_of_a_partition_commits_nothing(world: World) -> None:
    broker = MemoryBroker()
    subscription = Subscription(topic("in", str, partitions=1), "reads")
    former = broker._backend.join(subscription, lambda: None)
    present = broker._backend.join(subscription, lambda: None)
    epoch = former.assignment()[0]
    broker._backend.publish(topic("in", str, partitions=1), "a", None, None)
    assert present.take() is not None
    stored: list[bool] = []
    former.commit(0, epoch, [Output(lambda: None, stored.append)])
    assert stored == [False]


async def test_a_version_without_group_by_leaves_no_event_in_its_topic(world: World) -> None:
    broker = MemoryBroker()

    def worker(deployment: Deployment, *, groups: bool) -> App:
        app = deployment.app()
        counts = app.Table("counts", default=int)

        @app.agent(name="counts")
        async def count(stream: StreamT[str]) -> None:
            async for key in stream.group_by() if groups else stream:
                await asyncio.sleep(10)
                counts[key] += 1

        return app

    async def scenario(deployment: Deployment) -> None:
        old = worker(deployment, groups=True)
        await old.start()
        await old.agents["counts"].cast("a")
        await asyncio.sleep(1)
        await old.stop(timeout=0)
        new = worker(deployment, groups=False)
        await new.start()
        assert "1 events still wait" in await reason_for_end(new)

    await Deployment(lambda: broker).run(scenario)


async def test_a_partition_whose_lease_ends_in_a_pause_is_read_when_it_returns(
    world: World,
) -> None:
    broker = MemoryBroker()
    app = App("shop", broker=broker)
    handled: list[str] = []
    errors = [OSError(), OSError()]

    @app.agent(app.topic("in", partitions=2), name="reads")
    async def reads(stream: StreamT[str]) -> None:
        async for text in stream:
            if text == "bad" and errors:
                raise errors.pop()
            handled.append(text)

    async with app:
        await reads.cast("good", partition=0)
        await reads.cast("bad", partition=1)
        await asyncio.sleep(0.001)
        other = broker._backend.join(Subscription(reads.topic.parts[0], reads.group), lambda: None)
        await asyncio.sleep(1)
        other.leave()
        await eventually(handled.copy, ["good", "bad"])


async def test_no_event_counts_after_its_code_has_caught_a_failure_of_a_table(world: World) -> None:
    broker = MemoryBroker()

    def worker(deployment: Deployment, value_type: type) -> App:
        app = deployment.app()
        counts = app.Table("counts", default=int, type=value_type)

        @app.agent(name="counts")
        async def count(stream: StreamT[str]) -> None:
            async for key in stream:
                with suppress(Undecodable):
                    counts[key] += 1

        return app

    async def scenario(deployment: Deployment) -> None:
        async with worker(deployment, int) as app:
            await app.agents["counts"].cast("a")
            await asyncio.sleep(1)
        async with worker(deployment, list) as app:
            await app.agents["counts"].cast("a")
            assert "table 'counts'" in await reason_for_end(app)
        assert [sum(group.behind) for group in await broker.groups()] == [1]

    await Deployment(lambda: broker).run(scenario)
