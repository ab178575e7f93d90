"""Apps on three nodes of Kafka with TLS, SASL and ACLs."""

import asyncio
import json
import os
import subprocess
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from dataclasses import replace
from pathlib import Path
from time import monotonic
from typing import Any, Final

import pytest
from brokers.campaign_worker import ClosedWindow, Counted, Pair
from brokers.kafka_campaign import Results, new_campaign, order_of
from effort import scaled
from kafka_cluster import (
    READER,
    Acl,
    SecuredCluster,
    acls_of_the_guide,
    kafka,
    new_secured_cluster,
)
from kafka_node import PASSWORD
from kafka_servers import new_name
from waiting import until

from effactor import ActorSystem
from effactor.brokers import KafkaBroker
from effactor.stream_agents import App, StreamT
from effactor.topics import Subscription, topic

pytestmark = pytest.mark.campaign


@pytest.fixture(scope="module")
def secured_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecuredCluster]:
    with new_secured_cluster(tmp_path_factory.mktemp("cluster")) as cluster:
        yield cluster


@pytest.fixture
def cluster(secured_cluster: SecuredCluster) -> SecuredCluster:
    secured_cluster.start()  # a test may have killed a node
    return secured_cluster


def new_names(count: int) -> list[str]:
    return [new_name() for _ in range(count)]


def write(cluster: SecuredCluster, name: str, *values: object) -> None:
    with kafka.Producer(cluster.superuser) as producer:
        for value in values:
            producer.produce(name, json.dumps(value))


def effactor_topics(*arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "effactor", "topics", *arguments]
    environment = os.environ | variables
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)


async def use_every_kind_of_topic(app: App, source: str, sink: str) -> None:
    """Run an app until each of its parts has worked."""
    numbers = app.topic(source, value_type=int)
    totals = app.Table("totals", default=int)
    last = app.GlobalTable("last", default=int)
    done: set[str] = set()

    @app.agent(numbers, name="add", sink=[app.topic(sink)], max_attempts=1)
    async def _(stream: StreamT[int]) -> AsyncIterator[int]:
        async for number in stream.group_by(str, name="text"):
            totals[str(number)] += 6 // number
            yield number

    @app.agent(name="remember")
    async def remember(stream: StreamT[int]) -> AsyncIterator[int]:
        async for number in stream:
            last["number"] = number
            yield number

    @app.timer(0.2, on_leader=True)
    async def _() -> None:
        done.add("leader")

    @app.task
    async def _() -> None:
        async for _ in numbers.stream(group="audit"):
            done.add("group")

    @app.task
    async def _() -> None:
        async for _ in app.topic(f"{app.id}-news").stream():
            done.add("no group")

    @app.timer(0.2)
    async def _() -> None:
        await app.topic(f"{app.id}-news").send(value=1)

    async with app, asyncio.timeout(120):
        assert await remember.ask(7, timeout=100) == 7
        await until(lambda: done == {"leader", "group", "no group"} and last["number"] == 7)
        while await totals.snapshot() != {"2": 3, "3": 2}:  # noqa: ASYNC110 - it has no event
            await asyncio.sleep(0.2)
        broker = app._connected().system.groups.broker
        while len(await broker.dead_letters()) < 2:  # noqa: ASYNC110 - as above
            await asyncio.sleep(0.2)


def test_an_app_runs_with_the_acls_of_the_guide_and_replicates_its_topics_like_their_source(
    cluster: SecuredCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    app_id, source, sink = new_names(3)
    cluster.allow(acls_of_the_guide(app_id, [source], [sink]))
    cluster.create({source: 2, sink: 1})
    write(cluster, source, 2, 0, "no number", 3)
    topics_before = set(cluster.partitions())
    denials_before = cluster.denials()
    url = f"kafka://{cluster.address}"
    monkeypatch.setenv("EFFACTOR_BROKER", url)
    monkeypatch.setenv("EFFACTOR_KAFKA_CONFIG", str(cluster.login()))

    asyncio.run(use_every_kind_of_topic(App(app_id), source, sink))

    listed = effactor_topics("dead-letters", "list", source, "--json")
    assert {row["message"] for row in json.loads(listed.stdout)} == {'"no number"'}
    monkeypatch.delenv("EFFACTOR_KAFKA_CONFIG")
    groups = effactor_topics("groups", source, "--kafka-config", str(cluster.login()))
    assert f"{app_id}-audit" in groups.stdout
    assert cluster.denials() == denials_before

    created = {
        name.removeprefix(f"{app_id}-"): partitions
        for name, partitions in cluster.partitions().items()
        if name not in topics_before and not name.startswith("__")
    }
    assert created.keys() == {
        "add.by-text",
        "add.by-text.dead-letters",
        f"{source}.dead-letters",
        "last-changelog",
        "leader",
        "news",
        "remember.events",
        "tables",
        "totals-changelog",
    }
    for name, partitions in created.items():
        assert {len(partition.replicas) for partition in partitions} == {3}, name
        assert cluster.config_of(f"{app_id}-{name}")["min.insync.replicas"] == "2", name


def test_internal_topics_are_replicated_like_their_own_source(cluster: SecuredCluster) -> None:
    app_id, source, other = new_names(3)
    cluster.allow(acls_of_the_guide(app_id, [source, other], []))
    cluster.create({source: 1}, replicas=2)
    cluster.create({other: 1}, replicas=3)
    write(cluster, source, "no number")
    broker: Any = KafkaBroker(cluster.address, config=cluster.login())
    app = App(app_id, broker=broker)
    totals = app.Table("totals", default=int)

    @app.agent(app.topic(source, value_type=int), name="add")
    async def _(stream: StreamT[int]) -> None:
        async for number in stream.group_by(str, name="text"):
            totals[str(number)] += 1

    @app.agent(app.topic(other), name="other")
    async def _(stream: StreamT[Any]) -> None:
        async for _ in stream:
            pass

    ends = ("add.by-text", "totals-changelog", f"{source}.dead-letters")
    names = [f"{app_id}-{end}" for end in ends]

    async def run() -> None:
        async with app:
            await until(lambda: broker._backend._connection.topics.known.keys() >= set(names))

    asyncio.run(run())
    partitions = cluster.partitions()
    for name in names:
        assert len(partitions[name][0].replicas) == 2, name
        assert cluster.config_of(name)["min.insync.replicas"] == "2", name


@pytest.mark.parametrize("may_describe", [True, False])
def test_the_switch_from_faust_needs_the_acls_of_the_guide_or_else_the_log_says_so(
    cluster: SecuredCluster, caplog: pytest.LogCaptureFixture, *, may_describe: bool
) -> None:
    app_id, source = new_names(2)
    acls = acls_of_the_guide(app_id, [source], [])
    cluster.allow(acl for acl in acls if may_describe or acl.name != app_id)
    cluster.create({source: 1})
    write(cluster, source, 1)
    write(cluster, source, 2)
    with kafka.Consumer(cluster.superuser | {"group.id": app_id}) as faust:
        faust.committed([kafka.TopicPartition(source, 0)], 60)  # waits for the coordinator
        faust.commit(offsets=[kafka.TopicPartition(source, 0, 1)], asynchronous=False)
    app = App(app_id, broker=KafkaBroker(cluster.address, config=cluster.login()))
    handled: list[int] = []

    @app.agent(app.topic(source), name="mail")
    async def _(stream: StreamT[int]) -> None:
        async for number in stream:
            handled.append(number)  # noqa: PERF401 - the stream does not end

    async def run() -> None:
        async with app:
            await until(lambda: 2 in handled)

    asyncio.run(run())
    assert handled == ([2] if may_describe else [1, 2])
    assert (f"Describe on the group '{app_id}'; if Faust" in caplog.text) != may_describe


_MISSING_RIGHTS: Final = {
    "READ TOPIC source": "Read on the topic '{source}'",
    "WRITE TOPIC sink": "Write on the topic '{sink}'",
    "CREATE TOPIC prefix": "Create on the topic '{app}-",
    "READ TOPIC prefix": "Read on the topic '{app}-",
    "WRITE TOPIC prefix": "Write on the topic '{app}-",
    "READ GROUP prefix": "Read on the group '{app}-",
    "WRITE TRANSACTIONAL_ID prefix": "Write on the transactional id '{app}-",
}


@pytest.mark.parametrize("missing", _MISSING_RIGHTS)
def test_a_missing_right_is_named_with_its_resource(
    cluster: SecuredCluster, caplog: pytest.LogCaptureFixture, missing: str
) -> None:
    app_id, source, sink = new_names(3)
    operation, resource, which = missing.split()
    name = {"source": source, "sink": sink, "prefix": f"{app_id}-"}[which]
    acls = acls_of_the_guide(app_id, [source], [sink])
    withheld = Acl(operation, resource, name, "PREFIXED" if which == "prefix" else "LITERAL")
    # With Describe, the app gets as far as the request that needs the right itself.
    acls[acls.index(withheld)] = withheld._replace(operation="DESCRIBE")
    cluster.allow(acls)
    cluster.create({source: 1, sink: 1})
    write(cluster, source, 1)
    app = App(app_id, broker=KafkaBroker(cluster.address, config=cluster.login()))
    totals = app.Table("totals", default=int)

    @app.agent(app.topic(source, partitions=1), name="add", sink=[app.topic(sink)])
    async def _(stream: StreamT[int]) -> AsyncIterator[int]:
        async for number in stream:
            totals["all"] += number
            yield number

    async def first_complaint() -> str:
        try:
            async with app:
                await until(lambda: caplog.text)
                return caplog.text
        except PermissionError as error:
            return str(error)

    complaint = asyncio.run(first_complaint())
    assert _MISSING_RIGHTS[missing].format(app=app_id, source=source, sink=sink) in complaint
    assert PASSWORD not in complaint


def test_a_user_that_may_only_read_can_subscribe_but_not_as_a_group(
    cluster: SecuredCluster, caplog: pytest.LogCaptureFixture
) -> None:
    numbers = topic(new_name(), int)
    acls = [Acl("READ", "TOPIC", numbers.name), Acl("READ", "GROUP", numbers.name, "PREFIXED")]
    cluster.allow(acls, READER)
    cluster.create({numbers.name: 1})

    async def read_and_write() -> None:
        broker = KafkaBroker(cluster.address, config=cluster.login(READER))
        async with ActorSystem(broker=broker) as system, asyncio.timeout(100):
            messages = aiter(system.messages(numbers))
            await broker._backend.start()  # waits until the subscription has begun
            write(cluster, numbers.name, 1)
            assert await anext(messages) == 1
            assert not caplog.text
            with pytest.raises(PermissionError, match=f"topic '{numbers.name}.dead-letters'"):
                await anext(aiter(system.messages(Subscription(numbers, numbers.name))))
            with pytest.raises(PermissionError, match=f"Write on the topic '{numbers.name}'"):
                await system.publish(numbers, 2)

    asyncio.run(read_and_write())


def test_a_group_does_not_start_until_it_may_write_its_dead_letters(
    cluster: SecuredCluster,
) -> None:
    numbers = topic(new_name(), int)
    name = numbers.name
    dead_letters = f"{name}.dead-letters"
    cluster.allow(
        [
            Acl("READ", "TOPIC", name, "PREFIXED"),
            Acl("READ", "GROUP", name, "PREFIXED"),
            Acl("WRITE", "TRANSACTIONAL_ID", name, "PREFIXED"),
        ]
    )
    cluster.create({name: 1, dead_letters: 1})
    write(cluster, name, 1)

    async def first_message() -> int:
        broker = KafkaBroker(cluster.address, config=cluster.login())
        async with ActorSystem(broker=broker) as system, asyncio.timeout(100):
            return await anext(aiter(system.messages(Subscription(numbers, name))))

    with pytest.raises(PermissionError, match=f"allows Write on the topic '{dead_letters}'"):
        asyncio.run(first_message())
    cluster.allow([Acl("WRITE", "TOPIC", dead_letters)])
    cluster.create({new_name(): 1})  # so that all nodes know the new right
    assert asyncio.run(first_message()) == 1


# ------------------------------------------------------------ the campaign


def right_results() -> Results:
    """Return the results of the orders 0 to 2, if no more are sent."""
    start = int(order_of(0).at)
    return Results(
        counts=[Counted(number, 1, 0) for number in range(3)],
        receipts=[0, 1, 2],
        windows=[ClosedWindow(f"region {number}", start, 1, 0) for number in range(3)],
        pairs=[Pair(0, None, 0), Pair(1, None, 0), Pair(2, 2, 0)],
    )


_FALSIFICATIONS: Final[dict[str, Callable[[Results], object]]] = {
    "a wrong count": lambda it: it.counts.append(replace(it.counts.pop(), count=2)),
    "a lost count": lambda it: it.counts.pop(),
    "a repeated receipt": lambda it: it.receipts.append(1),
    "a wrong window": lambda it: it.windows.append(replace(it.windows.pop(), count=2)),
    "a repeated window": lambda it: it.windows.append(it.windows[0]),
    "a lost window": lambda it: it.windows.pop(),
    "a lost partner": lambda it: it.pairs.append(replace(it.pairs.pop(), payment=None)),
    "a repeated pair": lambda it: it.pairs.append(it.pairs[0]),
}


@pytest.mark.parametrize("fault", _FALSIFICATIONS)
def test_the_check_of_the_results_notices(fault: str) -> None:
    results = right_results()
    assert results.errors(3) + results.missing(3) == []
    _FALSIFICATIONS[fault](results)
    assert results.errors(3) + results.missing(3) != []


@pytest.mark.timeout(scaled(900))
def test_a_campaign_of_faults_leaves_a_counter_windows_and_a_join_exact(
    cluster: SecuredCluster, tmp_path: Path
) -> None:
    with new_campaign(cluster, tmp_path) as campaign:
        load = campaign.load
        last_round_at = monotonic() + scaled(60) - 60  # so by default there is one round
        campaign.strike()
        while monotonic() < last_round_at:
            assert load.results.errors(load.orders) == []
            campaign.strike()
        campaign.complete(load.orders)
    assert load.results.errors(load.orders) == []
    ours = [name for name in cluster.partitions() if name.startswith("campaign-")]
    assert [name for name in ours if name.endswith(".dead-letters")] == []
