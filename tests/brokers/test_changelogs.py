"""What every broker promises to tables: changelogs by partition, epochs and fenced commits."""

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import AsyncExitStack
from dataclasses import replace
from functools import partial
from itertools import repeat
from typing import Any, Final

import pytest
from brokers.table_workers import Replica, Site
from kafka_servers import new_name
from waiting import until
from worlds import WORLDS, marks_of

from effactor.brokers import KafkaBroker, MemoryBroker
from effactor.topics import Broker, Subscription, topic

type Scenario = Callable[[Site], Coroutine[Any, Any, None]]
type Run = Callable[[Scenario], None]

BROKERS: Final = ["memory", "kafka"]
SERVERS: Final = {"kafka": "kafka_server"}


@pytest.fixture(
    params=[
        pytest.param(
            (world, name),
            id=f"{world.name}-{name}",
            marks=pytest.mark.process if name in SERVERS else marks_of(world),
        )
        for world in WORLDS
        for name in BROKERS
        if name not in SERVERS or world.name == "live"
    ]
)
def run(request: pytest.FixtureRequest) -> Run:
    """Run a scenario with a `Site`."""
    world, name = request.param
    server: Any = request.getfixturevalue(SERVERS[name]) if name in SERVERS else None

    async def body(scenario: Scenario, _: object = None) -> None:
        connect: Callable[[], Broker]
        if name == "kafka":
            connect = partial(KafkaBroker, server.address)
        else:
            connect = repeat(MemoryBroker(encode=True)).__next__
        async with AsyncExitStack() as stack:
            await scenario(Site(connect, stack, new_name() if name == "kafka" else "shop"))

    if name == "kafka":
        return lambda scenario: asyncio.run(body(scenario))
    return lambda scenario: world.run(partial(body, scenario))


def test_a_changelog_is_created_only_on_request_and_keeps_its_partitions(run: Run) -> None:
    async def scenario(site: Site) -> None:
        broker = await site.process()
        with pytest.raises(LookupError):
            await broker._backend.open_changelog(site.changelog, creates=False)
        with pytest.raises(LookupError):
            await broker._backend.restore(site.changelog, {0: None}, Replica().receive)
        assert await broker._backend.open_changelog(site.changelog) == 2
        assert await broker._backend.open_changelog(replace(site.changelog, partitions=5)) == 2

    run(scenario)


def test_a_restore_gives_the_last_value_of_each_key_of_the_wanted_partitions(run: Run) -> None:
    async def scenario(site: Site) -> None:
        worker = await site.worker()
        many = {f"key {number}": b"%d" % number for number in range(3000)}
        assert await worker.commit(0, many | {"gone": b"1", "\ud800\udcff": b"\xff"})
        assert await worker.commit(0, {"gone": None, "key 1": b"new"})
        assert await worker.commit(1, {"key 1": b"other"})
        replica = Replica()
        positions = await worker.broker._backend.restore(site.changelog, {0: None}, replica.receive)
        assert list(positions) == [0]
        assert replica.entries == {0: many | {"key 1": b"new", "\ud800\udcff": b"\xff"}}
        assert replica.pages[0].is_first
        assert [page for page in replica.pages if page.is_last] == replica.pages[-1:]

        replica = Replica(unwanted=[0])
        both = {0: None, 1: None}
        assert list(
            await worker.broker._backend.restore(site.changelog, both, replica.receive)
        ) == [1]
        assert [page.partition for page in replica.pages].count(0) == 1
        assert replica.entries[1] == {"key 1": b"other"}

        with pytest.raises(ZeroDivisionError):
            await worker.broker._backend.restore(site.changelog, both, lambda _: 1 / 0 > 0)

    run(scenario)


def test_the_next_owner_has_all_that_was_stored_and_the_former_one_is_refused(run: Run) -> None:
    async def scenario(site: Site) -> None:
        first = await site.worker()
        await site.publish(first.broker, 1, "a", 0)
        batch = await first.take()
        assert batch.epoch == first.epochs[0]
        assert not set(batch.topic_id) & {" ", "/"}
        outcomes: list[bool] = []
        first.member.acknowledge(batch, 1, first.outputs(0, {"a": b"1", "b": b"1"}, outcomes))
        await until(lambda: outcomes == [True, True])
        first.member.leave()

        second = await site.worker()
        assert second.table.entries[0] == {"a": b"1", "b": b"1"}
        assert await second.commit(0, {"a": b"2", "b": None})
        assert not await first.commit(0, {"a": b"stale"})
        second.member.leave()

        await first.join()  # with the positions and the entries that it has had
        assert first.table.entries[0] == {"a": b"2"}

    run(scenario)


def test_a_commit_of_another_epoch_is_refused(run: Run) -> None:
    async def scenario(site: Site) -> None:
        worker = await site.worker()
        outcomes: list[bool] = []
        worker.member.commit(0, worker.epochs[0] - 1, worker.outputs(0, {"a": b"1"}, outcomes))
        await until(lambda: outcomes)
        assert outcomes == [False]

    run(scenario)


def test_a_follower_has_the_whole_changelog_and_then_its_commits(run: Run) -> None:
    async def scenario(site: Site) -> None:
        worker = await site.worker()
        assert await worker.commit(0, {"a": b"1", "b": b"1"})
        replica = Replica()
        broker = await site.process()
        following = asyncio.create_task(broker._backend.follow(site.changelog, replica.receive))
        await until(lambda: {page.partition for page in replica.pages if page.is_last} == {0, 1})
        assert replica.entries[0] == {"a": b"1", "b": b"1"}
        assert await worker.commit(0, {"a": None})
        assert await worker.commit(1, {"c": b"1"})
        await until(lambda: replica.entries == {0: {"b": b"1"}, 1: {"c": b"1"}})
        following.cancel()
        await asyncio.wait([following])

    run(scenario)


def test_partition_of_says_where_a_key_is_published(run: Run) -> None:
    async def scenario(site: Site) -> None:
        worker = await site.worker()
        keys: list[str | int] = [*"abcdefgä", "", 7, 12]
        for key in keys:
            await site.publish(worker.broker, 1, key)
        found: dict[object, int] = {}
        while len(found) < len(keys):
            batch = await worker.take()
            found |= {key: batch.partition for _, key in batch.messages}
            worker.member.acknowledge(batch, len(batch.messages))
        assert found == {
            key: worker.broker._backend.partition_of(site.events, key, 2) for key in keys
        }

    run(scenario)


def test_a_group_counts_the_members_of_each_topic_also_those_without_partitions(run: Run) -> None:
    async def scenario(site: Site) -> None:
        broker = await site.process()
        other = topic(f"{site.name}-other", int)
        for events in (site.events, other, other):
            broker = await site.process()
            member = broker._backend.join(Subscription(events, site.group), lambda: None)
            site.stack.callback(member.leave)
        async with asyncio.timeout(100):
            while True:
                groups = [await broker.group(it.name, site.group) for it in (site.events, other)]
                counts = [group.members for group in groups if group is not None]
                if len(counts) == 2 and sum(counts) >= 3:
                    break
                await asyncio.sleep(0.05)
        assert counts == [1, 2]

    run(scenario)
