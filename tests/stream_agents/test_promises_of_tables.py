"""The promises of tables, and the two hazards that are noticed: the same on every broker.

The first promise, one owner, needs no broker and is in `test_owners_of_tables.py`. The last one,
that windows close and keys expire without an event, is in `test_time_in_tables.py`.
"""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from typing import Any, Literal

import pytest
from stream_agents import deployments
from stream_agents.deployments import Deploy, Deployment, reason_for_end
from waiting import eventually

from effactor.errors import Undecodable
from effactor.stream_agents import App, StreamT
from effactor.stream_agents._tables import registry
from effactor.topics import Subscription
from effactor.topics._broker import BrokerBackend
from effactor_interpreters.brokers.kafka.broker import KafkaBackend

KEYS = "abcdefgh"


@pytest.fixture(params=deployments.brokers("kafka"))
def deploy(request: pytest.FixtureRequest) -> Deploy:
    return deployments.deploy(request)


def broker_of(app: App) -> BrokerBackend:
    return app._connected().system.groups.broker


class Worker:
    """Adds the amounts of orders to the total of their key."""

    def __init__(
        self,
        deployment: Deployment,
        *,
        group_by: str | None = None,
        has_through: bool = False,
        partitions: int = 3,
        value_type: Any = int,
        **options: Any,
    ) -> None:
        self.app = deployment.app()
        self.orders = self.app.topic(f"{self.app.id}-orders", partitions=partitions)
        self.totals = self.app.Table("totals", default=int, type=value_type)

        options.setdefault("name", "add")

        @self.app.agent(self.orders, **options)
        async def add(stream: StreamT[int]) -> None:
            if has_through:
                stream = stream.through(self.app.topic(f"{self.app.id}-checked", partitions=3))
            if group_by is not None:
                stream = stream.group_by(name=group_by)
            async for key, amount in stream.items():
                self.totals[key] += amount

        self.agent = add

    async def send(self, keys: str = KEYS) -> None:
        await asyncio.gather(*(self.orders.send(value=1, key=key) for key in keys))

    async def until_each_is(self, total: int) -> None:
        await eventually(self.totals.snapshot, dict.fromkeys(KEYS, total))


def test_the_owner_uses_the_keys_of_its_event_and_others_ask_or_read_a_copy(deploy: Deploy) -> None:
    async def scenario(deployment: Deployment) -> None:
        app = deployment.app()
        totals = app.Table("totals", default=int)
        rates = app.GlobalTable("rates", default=list[int])

        @app.agent(app.topic(f"{app.id}-in", partitions=2), name="owner", tables=[totals, rates])
        async def owner(stream: StreamT[Any]) -> AsyncIterator[Any]:
            async for key, (action, used) in stream.items():
                if action == "add":
                    totals[key] += 1
                    totals[key, used] += 1
                    rates[key].append(1)
                if action == "read":
                    yield totals[used]
                if action == "change replica":
                    rates[used].append(2)
                if action == "count":
                    yield len(totals)
                if action == "sum":
                    yield sum(totals.values())
                yield sorted(rates)

        @app.agent(name="other")
        async def other(stream: StreamT[str]) -> AsyncIterator[Any]:
            async for key in stream:
                if key == "assign":
                    rates[key] = []
                yield totals["a"] if key == "totals" else rates[key]

        await app.start()
        partition_of = {key: broker_of(app).partition_of(owner.topic.plain, key, 2) for key in KEYS}
        far = next(key for key in KEYS if partition_of[key] != partition_of["a"])
        await owner.ask(["add", "x"], key="a")
        await eventually(lambda: dict(rates), {"a": [1]})
        assert await owner.ask(["add", "y"], key=far) == ["a", far]
        for action in ("count", "sum"):
            with pytest.raises(ValueError, match=r"need all its 2 partitions.*snapshot"):
                await owner.ask([action, ""], key="a")
        with pytest.raises(ValueError, match=r"key <str> uses the key <str>.*group_by"):
            await owner.ask(["read", "a"], key="z")
        with pytest.raises(ValueError, match="without a key uses the key <str>"):
            await owner.ask(["read", "a"])
        with pytest.raises(RuntimeError, match="replica was changed in place"):
            await owner.ask(["change replica", "a"], key=far)

        with pytest.raises(RuntimeError, match=r"'owner'.*ask the agent.*snapshot.*GlobalTable$"):
            totals["a"]
        with pytest.raises(RuntimeError, match=r"only its agent, 'owner', can use it.*tables="):
            await other.ask("totals")
        with pytest.raises(RuntimeError, match=r"only its agent, 'owner', can change it.*tables="):
            await other.ask("assign")
        assert await other.ask("a") == [1]
        await eventually(totals.snapshot, {"a": 1, ("a", "x"): 1, far: 1, (far, "y"): 1})

        late = deployment.app()
        replica = late.GlobalTable("rates", default=list[int])

        @late.agent(late.topic(f"{app.id}-in", partitions=2), name="owner", tables=[replica])
        async def idle(_: StreamT[Any]) -> None:
            await asyncio.Event().wait()

        await late.start()
        assert dict(replica) == {"a": [1], far: [1]}
        await late.stop(timeout=0)

    deploy(scenario)


@pytest.mark.search
@pytest.mark.parametrize("group_by", [None, "key"])
def test_each_event_counts_once_while_workers_come_and_go(
    deploy: Deploy, group_by: str | None
) -> None:
    async def scenario(deployment: Deployment) -> None:
        first = Worker(deployment, group_by=group_by)
        second = Worker(deployment, group_by=group_by)
        await first.send()
        await first.app.start()
        await first.until_each_is(1)
        await asyncio.gather(first.send(KEYS * 20), second.app.start())
        await second.until_each_is(21)
        await second.send(KEYS * 20)
        await first.app.stop()
        await second.send()
        await second.until_each_is(42)

    deploy(scenario)


def test_a_renamed_owner_and_another_number_of_partitions_are_refused(deploy: Deploy) -> None:
    async def scenario(deployment: Deployment) -> None:
        old = Worker(deployment)
        async with old.app:
            await old.send()
            await old.until_each_is(1)
        with pytest.raises(ValueError, match=r"'totals' belongs to the agent 'add'.*name='add'"):
            await Worker(deployment, name="add_orders").app.start()

        app = deployment.app()
        totals = app.Table("totals", partitions=4)
        app.agent(name="add", tables=[totals])(old.agent._function)
        with pytest.raises(ValueError, match="has 3 partitions, and that number cannot change"):
            await app.start()

    deploy(scenario)


def test_an_event_outside_the_partition_of_its_key_ends_the_agent_until_it_groups(
    deploy: Deploy,
) -> None:
    async def scenario(deployment: Deployment) -> None:
        old = Worker(deployment)
        await old.app.start()
        for partition in range(3):
            await old.orders.send(value=1, key="a", partition=partition)
        assert "write stream.group_by()" in await reason_for_end(old.app)
        await old.app.stop()

        new = Worker(deployment, group_by="key")
        await new.app.start()
        await eventually(new.totals.snapshot, {"a": 3})
        assert not await broker_of(new.app).dead_letters(new.orders.name)

    deploy(scenario)


def test_a_topic_that_allows_any_key_must_have_one_partition(deploy: Deploy) -> None:
    async def scenario(deployment: Deployment) -> None:
        await Worker(deployment, partitions=2).send("a")
        worker = Worker(deployment, partitions=1)
        await worker.app.start()
        assert "declared with one partition" in await reason_for_end(worker.app)

    deploy(scenario)


def test_a_value_that_cannot_be_read_ends_the_agent_and_is_not_overwritten(deploy: Deploy) -> None:
    """Also if the code only assigns, and however often that version is started."""

    async def scenario(deployment: Deployment) -> None:
        new = Worker(deployment)
        async with new.app:
            await new.send("aa")
            await eventually(new.totals.snapshot, {"a": 2})
        await new.send("a")

        for _ in range(1 if deployment.is_kafka else 3):
            old = deployment.app()
            totals = old.Table("totals", type=Literal[0, 1])

            @old.agent(old.topic(new.orders.name, partitions=3), name="add", max_attempts=1)
            async def add(stream: StreamT[int]) -> None:
                async for key, amount in stream.items():
                    totals[key] = amount  # noqa: B023 - the app ends within the loop

            async with old:
                assert "table 'totals'" in await reason_for_end(old)
                with pytest.raises(Undecodable, match="type="):
                    await totals.snapshot()

        again = Worker(deployment, max_attempts=1)
        await again.app.start()
        await eventually(again.totals.snapshot, {"a": 3})

    deploy(scenario)


@pytest.mark.parametrize(("old", "new"), [(None, "key"), ("key", None), ("key", "customer")])
def test_a_worker_whose_group_by_differs_ends_until_the_others_have_stopped(
    deploy: Deploy, old: str | None, new: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scenario(deployment: Deployment) -> None:
        running = Worker(deployment, group_by=old)
        await running.app.start()
        await running.send()
        await running.until_each_is(1)

        refused = Worker(deployment, group_by=new)
        with monkeypatch.context() as patches:
            patches.setattr(registry, "_WAIT_FOR_OTHERS", 1)
            await refused.app.start()
            await refused.send()
            assert "stop all workers of one version" in await reason_for_end(refused.app)
        await refused.app.stop()
        await running.until_each_is(2)
        await running.app.stop()

        later = Worker(deployment, group_by=new)
        await later.app.start()
        await later.send()
        await later.until_each_is(3)

    deploy(scenario)


async def expire_offsets(worker: Worker) -> None:
    broker = broker_of(worker.app)
    if isinstance(broker, KafkaBackend):  # whose `remove_group` refuses a group of several topics
        await broker._connection.admin.delete_group(worker.agent.group)
    else:
        await broker.remove_group(worker.orders.name, worker.agent.group)


@pytest.mark.parametrize("stage", [{}, {"group_by": "key"}, {"has_through": True}], ids=str)
def test_offsets_that_are_gone_end_the_agent_until_it_skips_what_has_counted(
    deploy: Deploy, stage: dict[str, Any]
) -> None:
    async def scenario(deployment: Deployment) -> None:
        first = Worker(deployment, **stage)
        async with first.app:
            broker = broker_of(first.app)
            if not deployment.is_kafka:  # which keeps records that no group needs
                broker.begin(Subscription(first.orders.parts[0], "keeps the events"))
            await first.send()
            await first.until_each_is(1)
        await first.send()
        await expire_offsets(first)

        refused = Worker(deployment, **stage)
        async with refused.app:
            reason = await reason_for_end(refused.app)
            assert "have expired or were reset" in reason
            assert "skip_replayed=True" in reason
        assert Counter((await refused.totals.snapshot()).values()) == {1: len(KEYS)}

        skipping = Worker(deployment, skip_replayed=True, **stage)
        await skipping.app.start()
        await skipping.send()
        await skipping.until_each_is(3)

    deploy(scenario)


def test_a_failing_event_holds_up_only_its_own_partition(deploy: Deploy) -> None:
    async def scenario(deployment: Deployment) -> None:
        app = deployment.app()
        handled: list[str] = []
        is_mended = False

        @app.agent(app.topic(f"{app.id}-in", partitions=2), name="reads", max_attempts=1000)
        async def reads(stream: StreamT[str]) -> None:
            async for text in stream:
                if text == "bad" and not is_mended:
                    raise ValueError(text)
                handled.append(text)

        await app.start()
        for text in ("before", "bad", "after"):
            await reads.cast(text, partition=0)
        await eventually(handled.copy, ["before"])
        await asyncio.gather(*(reads.cast("other", partition=1) for _ in range(250)))
        await eventually(handled.copy, ["before", *["other"] * 250])
        is_mended = True
        await eventually(lambda: handled[251:], ["bad", "after"])

    deploy(scenario)
