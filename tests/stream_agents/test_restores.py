"""No event is handled with a table that may be incomplete or stale, whatever the broker does."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, cast, override

import pytest
from opentelemetry.sdk.metrics import MeterProvider
from opentelemetry.sdk.metrics.export import InMemoryMetricReader
from stream_agents.deployments import Deployment, reason_for_end
from waiting import eventually
from worlds import World, in_one_of_each

from effactor.interpreters import trace_messages
from effactor.stream_agents import StreamT
from effactor.topics import Broker, Subscription, topic
from effactor.topics._broker import Batch, BrokerBackend, Member, Output
from effactor.topics._changelog import Changelog, ChangelogPage
from effactor_interpreters.brokers.memory import MemoryBackend

pytestmark = in_one_of_each


class Server(BrokerBackend):
    """A broker in memory that restores in slow pages, has positions, and fails on request.

    Attributes:
        restores: The positions that each restore was asked for.
        errors: What the next restores raise after their first page.
        refusals: How many of the next acknowledgements with outputs are refused.
        epoch: What is added to all epochs, or None during a rebalance.
    """

    def __init__(self) -> None:
        self.memory = MemoryBackend()
        self.restores: list[dict[int, Any]] = []
        self.errors: list[Exception] = []
        self.refusals = 0
        self.epoch = 0
        self.unanswered: list[Output] | None = None
        self.wakes: list[Callable[[], None]] = []
        self.followers: list[Callable[[ChangelogPage], bool]] = []
        for name in ("prepare", "prepare_entry", "open_changelog", "group", "count_partitions"):
            setattr(self, name, getattr(self.memory, name))
        self.dead_letters = self.memory.dead_letters  # type: ignore[method-assign]

    def rebalance(self) -> None:
        self.epoch += 1
        for wake in self.wakes:
            wake()

    @override
    def publish(self, *arguments: Any, **options: Any) -> Any:
        return self.memory.publish(*arguments, **options)

    @override
    def attach(self, listener: Any) -> Callable[[], None]:
        return self.memory.attach(listener)

    @override
    async def latest(self, topic: Any) -> dict[Any, Any]:
        return await self.memory.latest(topic)

    @override
    def join(
        self, subscription: Subscription[Any], wake: Callable[[], None], *, temporary: bool = False
    ) -> Any:
        self.wakes.append(wake)
        return ServersMember(self, self.memory.join(subscription, wake, temporary=temporary))

    @override
    async def restore(
        self,
        changelog: Changelog,
        positions: Mapping[int, Any],
        receive: Callable[[ChangelogPage], bool],
    ) -> dict[int, Any]:
        self.restores.append(dict(positions))
        whole: list[ChangelogPage] = []
        await self.memory.restore(changelog, positions, lambda page: not whole.append(page))  # type: ignore[func-returns-value]
        for page in whole:
            is_whole = positions[page.partition] is None
            entries = list(page.entries.items()) if is_whole else []
            receive(ChangelogPage(page.partition, {}, is_first=is_whole, remaining=len(entries)))
            for done, (key, data) in enumerate(entries, 1):
                await asyncio.sleep(1)
                receive(ChangelogPage(page.partition, {key: data}, remaining=len(entries) - done))
                if self.errors:
                    raise self.errors.pop(0)
            receive(ChangelogPage(page.partition, {}, is_last=True))
        return dict.fromkeys(positions, "end")

    @override
    async def follow(self, changelog: Changelog, receive: Callable[[ChangelogPage], bool]) -> None:
        await self.restore(changelog, dict.fromkeys(range(changelog.partitions)), receive)
        self.followers.append(receive)
        await eventually(lambda: bool(self.errors))
        raise self.errors.pop(0)


@dataclass
class ServersMember:
    server: Server
    member: Member

    def __getattr__(self, name: str) -> Any:
        return getattr(self.member, name)

    def assignment(self) -> dict[int, int]:
        epochs = self.member.assignment() or {}
        return {partition: epoch + self.server.epoch for partition, epoch in epochs.items()}

    def take(self, *, ahead: bool = False) -> Batch | None:
        batch = self.member.take(ahead=ahead)
        return batch and batch._replace(epoch=batch.epoch + self.server.epoch)

    def acknowledge(self, batch: Batch, handled: int, outputs: Sequence[Output] = ()) -> bool:
        server = self.server
        is_former = batch.epoch != self.assignment().get(batch.partition)
        if is_former or (outputs and server.refusals):
            server.refusals -= not is_former
            for output in outputs:
                output.done(False)
            # The events come again, and that is no attempt.
            rules = cast("Any", self.member)._group.rules
            rules.leave(self.member, is_tried=False)
            rules.join(self.member, 60)
            return False
        if server.unanswered is not None:
            server.unanswered += outputs
            outputs = [output._replace(done=bool) for output in outputs]
        return self.member.acknowledge(batch, handled, outputs)


class Counting:
    """Counts the keys of its events, and notes the size of the table that each event has seen."""

    def __init__(self, deployment: Deployment, *, is_global: bool = False, **options: Any) -> None:
        self.app = deployment.app(**options)
        self.counts = (self.app.GlobalTable if is_global else self.app.Table)("counts", default=int)
        self.sizes: list[int] = []

        @self.app.agent(name="count", max_attempts=1)
        async def count(stream: StreamT[str]) -> None:
            async for key in stream:
                self.sizes.append(len(self.counts))
                await asyncio.sleep(1 if key == "slow" else 0)
                self.counts[key] += 1

        self.cast = count.cast

    async def count(self, keys: str, expected: dict[str, int]) -> None:
        for key in keys:
            await self.cast(key)
        await asyncio.sleep(20)
        assert await self.counts.snapshot() == expected


def run(world: World, scenario: Callable[[Server, Deployment], Awaitable[None]]) -> None:
    """Run a scenario with a server whose table has the keys a, b and c."""

    async def prepared(deployment: Deployment) -> None:
        first = Counting(deployment)
        async with first.app:
            await first.count("abc", {"a": 1, "b": 1, "c": 1})
        server.restores.clear()
        await scenario(server, deployment)

    server = Server()
    world.run(lambda _: Deployment(lambda: Broker(server)).run(prepared))


def test_a_restore_that_is_cut_off_begins_anew_while_events_wait(world: World) -> None:
    async def scenario(server: Server, deployment: Deployment) -> None:
        server.errors = [ConnectionError(), TimeoutError()]
        worker = Counting(deployment)
        await worker.app.start()
        await worker.count("c", {"a": 1, "b": 1, "c": 2})
        assert worker.sizes == [3]
        assert server.restores[:3] == [{0: None}] * 3

    run(world, scenario)


def test_another_error_of_a_restore_ends_the_agent_and_costs_no_attempt(world: World) -> None:
    async def scenario(server: Server, deployment: Deployment) -> None:
        server.errors = [PermissionError("no right to read")]
        refused = Counting(deployment)
        async with refused.app:
            await refused.cast("a")
            assert "no right to read" in await reason_for_end(refused.app)
        worker = Counting(deployment)
        await worker.app.start()
        await worker.count("", {"a": 2, "b": 1, "c": 1})

    run(world, scenario)


@pytest.mark.parametrize("is_confirmed", [True, False])
def test_a_new_epoch_reads_only_the_tail_if_all_writes_were_confirmed(
    world: World, *, is_confirmed: bool
) -> None:
    async def scenario(server: Server, deployment: Deployment) -> None:
        server.unanswered = None if is_confirmed else []
        worker = Counting(deployment)
        await worker.app.start()
        await worker.count("a", {"a": 2, "b": 1, "c": 1})
        server.restores.clear()
        server.rebalance()
        await worker.count("a", {"a": 3, "b": 1, "c": 1})
        assert server.restores[0] == {0: "end" if is_confirmed else None}

    run(world, scenario)


def test_a_refused_commit_discards_the_store_and_its_events_come_again(world: World) -> None:
    async def scenario(server: Server, deployment: Deployment) -> None:
        server.refusals = 2
        worker = Counting(deployment)
        await worker.app.start()
        await worker.count("aad", {"a": 3, "b": 1, "c": 1, "d": 1})
        assert server.refusals == 0

    run(world, scenario)


def test_an_event_of_a_former_epoch_comes_again_without_an_attempt(world: World) -> None:
    async def scenario(server: Server, deployment: Deployment) -> None:
        worker = Counting(deployment)
        await worker.app.start()
        await worker.cast("slow")
        await eventually(lambda: len(worker.sizes), 1)
        server.rebalance()
        await worker.count("", {"a": 1, "b": 1, "c": 1, "slow": 1})
        assert len(worker.sizes) == 2

    run(world, scenario)


@pytest.mark.parametrize("use", ["before", "caught", "none"])
def test_an_event_whose_store_is_lost_meanwhile_comes_again_without_an_attempt(
    world: World, use: str
) -> None:
    async def scenario(server: Server, deployment: Deployment) -> None:
        app = deployment.app()
        counts = app.Table("counts", default=int)
        unanswered = server.unanswered = list["Output"]()
        calls: list[str] = []

        @app.agent(name="count", max_attempts=1)
        async def count(stream: StreamT[str]) -> None:
            async for key in stream:
                calls.append(key)
                if use == "before":
                    counts[key] += 1
                if calls == ["a", "b"]:
                    unanswered[0].done(False)
                    if use == "none":
                        raise OSError
                if use != "before":
                    with suppress(RuntimeError):
                        counts[key] += 1

        await app.start()
        for key in "ab":
            await count.cast(key)
            await asyncio.sleep(20)
        assert calls == ["a", "b", "b"]
        assert await counts.snapshot() == {"a": 2, "b": 2, "c": 1}

    run(world, scenario)


def test_a_deleted_changelog_is_not_created_again(world: World) -> None:
    async def scenario(server: Server, deployment: Deployment) -> None:
        server.memory._changelogs.clear()
        worker = Counting(deployment)
        with pytest.raises(LookupError, match=r"'counts' has lost its values.*new name"):
            await worker.app.start()
        with pytest.raises(LookupError, match="'counts' has lost its values"):
            await worker.counts.snapshot()

    run(world, scenario)


def test_a_changelog_that_was_created_again_ends_the_agent(world: World) -> None:
    async def scenario(server: Server, deployment: Deployment) -> None:
        server.memory._changelogs.clear()
        await server.open_changelog(Changelog("shop-counts-changelog", 1))
        worker = Counting(deployment)
        await worker.app.start()
        assert "is empty, but once had data" in await reason_for_end(worker.app)

    run(world, scenario)


def test_a_worker_that_was_replaced_during_a_pause_looks_for_the_other_version(
    world: World,
) -> None:
    async def scenario(server: Server, deployment: Deployment) -> None:
        paused = Counting(deployment)
        await paused.app.start()
        await paused.count("a", {"a": 2, "b": 1, "c": 1})
        # What a worker with `group_by` does while this one is no member.
        records = topic("shop-tables", str | None, compact=True)
        server.publish(records, None, "shop-counts-changelog/shop-count.events", None)
        server.publish(records, '["other"]', "shop-counts-changelog/other", None)
        server.memory.join(Subscription(topic("other", str), "shop-count"), print)
        server.rebalance()
        assert "other workers change it from 'other'" in await reason_for_end(paused.app)

    run(world, scenario)


def test_a_worker_sees_another_version_that_starts_at_the_same_moment(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scenario(server: Server, deployment: Deployment) -> None:
        records = topic("shop-tables", str | None, compact=True)
        own_writer = "shop-counts-changelog/shop-count.events"
        server.publish(records, None, own_writer, None)
        server.memory.join(Subscription(topic("other", str), "shop-count"), print)

        def publish(target: Any, value: Any, key: Any, *rest: Any) -> Any:
            if key == own_writer:  # it has read the records before, and seen no other
                server.memory.publish(records, '["other"]', "shop-counts-changelog/other", None)
            return server.memory.publish(target, value, key, *rest)

        monkeypatch.setattr(server, "publish", publish)
        worker = Counting(deployment)
        await worker.app.start()
        assert "other workers change it from 'other'" in await reason_for_end(worker.app)

    run(world, scenario)


def test_a_changelog_that_is_deleted_during_the_start_is_not_created_again(world: World) -> None:
    async def scenario(server: Server, deployment: Deployment) -> None:
        worker = Counting(deployment)
        await worker.app.start()
        server.memory._changelogs.clear()
        assert "has lost its values" in await reason_for_end(worker.app)
        assert not server.memory._changelogs

    run(world, scenario)


def test_a_replica_is_complete_at_the_start_and_while_it_is_read_anew(world: World) -> None:
    async def scenario(server: Server, deployment: Deployment) -> None:
        server.errors = [ConnectionError()]
        worker = Counting(deployment, is_global=True)
        await worker.app.start()
        assert dict(worker.counts) == {"a": 1, "b": 1, "c": 1}
        await eventually(lambda: len(server.followers), 1)
        (receive,) = server.followers
        receive(ChangelogPage(0, {"a": b"2"}, is_first=True))
        assert dict(worker.counts) == {"a": 1, "b": 1, "c": 1}
        receive(ChangelogPage(0, {"d": b"1"}, is_last=True))
        assert dict(worker.counts) == {"a": 2, "d": 1}

        await asyncio.sleep(20)  # the agent's own restore is over
        server.errors = [PermissionError("no right to read")]
        await asyncio.sleep(1)
        with pytest.raises(RuntimeError, match="cannot be kept up to date: no right to read"):
            worker.counts["a"]

    run(world, scenario)


def test_a_restore_shows_its_progress_in_the_log_and_as_a_metric(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    reader = InMemoryMetricReader()
    provider = MeterProvider([reader], shutdown_on_exit=False)

    def remaining() -> list[tuple[object, float]]:
        data: Any = reader.get_metrics_data()
        return [
            (point.attributes["effactor.table"], point.value)
            for resource in (data.resource_metrics if data else ())
            for scope in resource.scope_metrics
            for metric in scope.metrics
            if metric.name == "effactor.table.restore.remaining"
            for point in metric.data.data_points
        ]

    async def scenario(_: Server, deployment: Deployment) -> None:
        caplog.set_level(logging.INFO, "effactor")
        worker = Counting(deployment, on_system=partial(trace_messages, meter_provider=provider))
        await worker.app.start()
        await asyncio.sleep(1.5)
        assert remaining() == [("counts", 4)]  # two of the five entries are marks
        await asyncio.sleep(5)
        assert remaining() == [("counts", 0)]

    run(world, scenario)
    assert "table 'counts': restoring, 1 entries read and about 4 to come" in caplog.text
    assert "table 'counts': restored 5 entries of the partitions 0 in 5.0 s" in caplog.text
