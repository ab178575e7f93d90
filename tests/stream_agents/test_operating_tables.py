"""What deployments and operators do to stored tables is noticed, and never counted wrongly."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import make_dataclass
from typing import Any

import pytest
from stream_agents.deployments import Deployment, reason_for_end
from waiting import eventually
from worlds import Simulated

from effactor.brokers import MemoryBroker
from effactor.stream_agents import StreamT, tumbling
from effactor.streams import received
from effactor.topics import Subscription
from effactor.topics._changelog import Changelog
from effactor_interpreters.brokers.memory import MemoryBackend

KEYS = "abcdefgh"
CHANGELOG = "shop-counts-changelog"


class Version:
    """Counts its events, which are texts.

    Args:
        deployment: Where it runs.
        group_by: The name of its `group_by`, or None.
        source: The topic that it reads.
        through: The topic through which its events go before that, or None.
        event_key: Makes the key of `group_by` from an event.
        table_key: Makes the key of the table from an event.
        skip_replayed: The agent's option.
        options: Those of the table.
    """

    def __init__(
        self,
        deployment: Deployment,
        group_by: str | None = None,
        *,
        source: str = "orders",
        through: str | None = None,
        event_key: Callable[[str], Any] = str,
        table_key: Callable[[str], Any] = str,
        skip_replayed: bool = False,
        **options: Any,
    ) -> None:
        self.app = deployment.app()
        self.orders = self.app.topic(source, value_type=str, partitions=3)
        self.counts: Any = self.app.Table("counts", default=int, **options)

        @self.app.agent(self.orders, name="count", max_attempts=1, skip_replayed=skip_replayed)
        async def count(stream: StreamT[str]) -> None:
            if through is not None:
                stream = stream.through(self.app.topic(through, value_type=str, partitions=3))
            if group_by is not None:
                stream = stream.group_by(event_key, name=group_by)
            async for text in stream:
                self.counts[table_key(text)] += 1

    async def send(self) -> None:
        for key in KEYS:
            await self.orders.send(value=key, key=key)
        await asyncio.sleep(5)

    async def count(self) -> None:
        async with self.app:
            await self.send()

    async def refusal(self) -> str:
        async with self.app:
            await self.send()
            return await reason_for_end(self.app)


def run(scenario: Callable[[Deployment, MemoryBroker], Awaitable[None]]) -> None:
    broker = MemoryBroker(encode=True)
    deployment = Deployment(lambda: broker)
    Simulated(0).run(lambda _: deployment.run(lambda _: scenario(deployment, broker)))


def keep_orders(version: Version, broker: MemoryBroker) -> None:
    broker._backend.begin(Subscription(version.orders.parts[0], "keeps the events"))


@pytest.mark.parametrize(("old", "new"), [(None, "key"), ("key", None), ("key", "customer")])
def test_a_replay_is_noticed_after_group_by_has_changed(old: str | None, new: str | None) -> None:
    async def scenario(deployment: Deployment, broker: MemoryBroker) -> None:
        first = Version(deployment, old)
        keep_orders(first, broker)
        await first.count()
        await broker.remove_group("orders", "shop-count")
        await Version(deployment, new, skip_replayed=True).count()
        assert await first.counts.snapshot() == dict.fromkeys(KEYS, 2)

    run(scenario)


@pytest.mark.parametrize("group_by", [None, "key"])
@pytest.mark.parametrize("old", ["checked", None])
def test_a_replay_that_begins_before_a_through_is_noticed(
    old: str | None, group_by: str | None
) -> None:
    async def scenario(deployment: Deployment, broker: MemoryBroker) -> None:
        first = Version(deployment, group_by if old else None, through=old)
        keep_orders(first, broker)
        await first.count()
        await broker.remove_group("orders", "shop-count")
        reason = await Version(deployment, group_by, through="checked").refusal()
        assert "have expired or were reset: the event orders/" in reason
        await Version(deployment, group_by, through="checked", skip_replayed=True).count()
        assert await first.counts.snapshot() == dict.fromkeys(KEYS, 3)

    run(scenario)


def test_others_write_and_read_the_topic_of_a_through() -> None:
    async def scenario(deployment: Deployment, _: MemoryBroker) -> None:
        version = Version(deployment, through="checked")
        checked = version.app.topic("checked", value_type=str, partitions=3)
        copies = version.app.Table("copies", default=int)

        @version.app.agent(version.orders, name="copy")
        async def copy(stream: StreamT[str]) -> None:
            async for text in stream.through(checked):
                copies[text] += 1

        async with version.app:
            system = version.app._connected().actor_system
            plain = received(checked.plain).take(3 * len(KEYS)).to_list()
            reading = asyncio.create_task(system.run_free(plain))
            await version.send()
            for key in KEYS:
                await checked.send(value=key, key=key)
            assert sorted(await reading) == sorted(3 * KEYS)
            await eventually(version.counts.snapshot, dict.fromkeys(KEYS, 3))
            await eventually(copies.snapshot, dict.fromkeys(KEYS, 3))

    run(scenario)


@pytest.mark.search
def test_a_replay_is_noticed_after_a_dead_letter_was_sent_again() -> None:
    async def scenario(deployment: Deployment, broker: MemoryBroker) -> None:
        failing = Version(deployment, "key", table_key=int)
        keep_orders(failing, broker)
        await failing.count()
        mended = Version(deployment, "key")
        async with mended.app:
            for dead_letter in await broker.dead_letters():
                await broker.resend(dead_letter)
            await eventually(mended.counts.snapshot, dict.fromkeys(KEYS, 1))
        await broker.remove_group("orders", "shop-count")
        await Version(deployment, "key", skip_replayed=True).count()
        assert await mended.counts.snapshot() == dict.fromkeys(KEYS, 2)

    run(scenario)


def test_a_changelog_that_was_created_again_under_a_running_worker_is_refused() -> None:
    async def scenario(deployment: Deployment, broker: MemoryBroker) -> None:
        running = Version(deployment)
        async with running.app:
            await running.send()
            broker._backend._changelogs.clear()
            await broker._backend.open_changelog(Changelog(CHANGELOG, 3))
            await running.send()
        assert "has lost its values" in await Version(deployment).refusal()
        with pytest.raises(LookupError, match="lacks its start"):
            await running.counts.snapshot()

    run(scenario)


def test_a_changelog_that_may_not_be_created_is_not_called_lost(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def refuse(_broker: MemoryBroker, changelog: Changelog, *, creates: bool) -> int:
        raise LookupError(f"create {changelog.name} yourself" if creates else "it is missing")

    async def scenario(deployment: Deployment, _: MemoryBroker) -> None:
        monkeypatch.setattr(MemoryBackend, "open_changelog", refuse)  # as Kafka with creates=False
        reason = await Version(deployment).refusal()
        assert reason.endswith("has ended: create shop-counts-changelog yourself")

    run(scenario)


def test_a_changelog_that_got_more_partitions_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    async def six_partitions(*_arguments: object, **_options: object) -> int:
        return 6

    async def scenario(deployment: Deployment, broker: MemoryBroker) -> None:
        await Version(deployment).count()
        monkeypatch.setattr(type(broker._backend), "open_changelog", six_partitions)
        with pytest.raises(LookupError, match="has 6 partitions, but its keys are in 3"):
            await Version(deployment, "key").app.start()

    run(scenario)


def pair(text: str) -> tuple[str, int]:
    return text, 1


@pytest.mark.parametrize("options", [{}, {"windows": tumbling(3600)}])
@pytest.mark.parametrize(("old", "new"), [(str, pair), (pair, str)])
def test_tuples_are_not_looked_for_in_another_partition(old: Any, new: Any, options: Any) -> None:
    async def scenario(deployment: Deployment, _: MemoryBroker) -> None:
        await Version(deployment, "old", event_key=old, table_key=pair, **options).count()
        changed = Version(deployment, "new", event_key=new, table_key=pair, **options)
        assert "would not be found now" in await changed.refusal()

    run(scenario)


@pytest.mark.parametrize("fields", [["name", "shop", "land"], ["shop", "name"], ["name"]])
def test_a_key_type_with_other_fields_is_refused(fields: list[str]) -> None:
    def version(deployment: Deployment, names: list[str]) -> Version:
        model = make_dataclass("Customer", [(name, str, "") for name in names], frozen=True)

        def key(text: str) -> object:
            return model(name=text)

        return Version(deployment, "key", event_key=key, table_key=key, key_type=model)

    async def scenario(deployment: Deployment, _: MemoryBroker) -> None:
        await version(deployment, ["name", "shop"]).count()
        assert "its key_type would not find" in await version(deployment, fields).refusal()

    run(scenario)


@pytest.mark.search
@pytest.mark.parametrize("group_by", [None, "key"])
def test_no_event_is_left_in_an_earlier_repartition_topic(group_by: str | None) -> None:
    async def scenario(deployment: Deployment, _: MemoryBroker) -> None:
        old = Version(deployment)
        app = deployment.app()
        counts = app.Table("counts", default=int)

        @app.agent(
            app.topic("orders", value_type=str, partitions=3), name="count", max_attempts=100
        )
        async def count(stream: StreamT[str]) -> None:
            async for text in stream.group_by(name="first").group_by(int, name="key"):
                counts[text] += 1

        async with app:
            await old.send()
        reason = await Version(deployment, group_by).refusal()
        assert "8 events still wait in 'shop-count.by-first'" in reason

    run(scenario)


@pytest.mark.search
@pytest.mark.parametrize("group_by", [None, "key"])
@pytest.mark.parametrize("through", [None, "other"])
def test_no_event_is_left_in_the_topic_of_an_earlier_through(
    through: str | None, group_by: str | None
) -> None:
    async def scenario(deployment: Deployment, broker: MemoryBroker) -> None:
        old = Version(deployment, group_by, through="checked")
        await old.count()
        await old.app.topic("checked", value_type=str, partitions=3).send(value="a", key="a")
        reason = await Version(deployment, group_by, through=through).refusal()
        assert "1 events still wait in 'checked'" in reason
        await broker.remove_group("checked", "shop-count")
        await Version(deployment, group_by, through=through).count()
        assert await old.counts.snapshot() == dict.fromkeys(KEYS, 3)

    run(scenario)


def test_an_agent_may_leave_events_in_a_source_that_it_no_longer_reads() -> None:
    async def scenario(deployment: Deployment, _: MemoryBroker) -> None:
        old = Version(deployment)
        await old.count()
        await old.send()
        await Version(deployment, source="purchases").count()
        assert await old.counts.snapshot() == dict.fromkeys(KEYS, 2)

    run(scenario)


def test_tables_of_two_apps_do_not_share_a_changelog() -> None:
    async def scenario(deployment: Deployment, _: MemoryBroker) -> None:
        deployment.id = "shop-eu"
        await Version(deployment).count()
        deployment.id = "shop"
        counts = deployment.app().Table("eu-counts", default=int)
        with pytest.raises(ValueError, match="is the changelog of another table, 'counts'"):
            await counts.snapshot()

    run(scenario)
