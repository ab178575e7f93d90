"""What an agent knows of an event after `group_by`, and which keys of its tables it may use."""

from collections.abc import AsyncIterator
from typing import Any
from uuid import uuid4

import pytest
from kafka_node import KafkaAddress
from stream_agents import deployments
from stream_agents.deployments import Deploy, Deployment, brokers
from waiting import until

from effactor.stream_agents import App, Record, Serde, StreamT, tumbling
from effactor.stream_agents._loop.routes import Route


async def positions_after(steps: str, names: list[str], broker: str = "memory") -> list[Any]:
    """Send two events to partition 1 of each topic, and return where the agent says they were."""
    app = App(f"bank{uuid4().hex}", broker=broker)
    seen: list[tuple[str, int, int]] = []

    @app.agent(app.topic(*names, partitions=2), name="book")
    async def book(stream: StreamT[Any]) -> None:
        for number, step in enumerate(steps.split()):
            if step == "through":
                stream = stream.through(app.topic("other"))
            else:
                stream = stream.group_by(str, name=f"key{number}")
        async for event in stream.events():
            seen.append((event.topic, event.partition, event.offset))  # noqa: PERF401

    async with app:
        for value, name in enumerate(names * 2):
            await app.topic(name, partitions=2).send(value=value, partition=1)
        await until(lambda: len(seen) == 2 * len(names))
    return sorted(seen)


@pytest.mark.parametrize("names", [["in"], ["in", "out"]])
@pytest.mark.parametrize("steps", ["group_by", "group_by group_by"])
async def test_group_by_keeps_the_position_of_an_event(steps: str, names: list[str]) -> None:
    assert await positions_after(steps, names) == await positions_after("", names)


async def test_group_by_keeps_the_position_on_kafka(kafka_server: KafkaAddress) -> None:
    names = [f"{name}{uuid4().hex}" for name in ("in", "out")]
    expected = [(name, 1, offset) for name in names for offset in (0, 1)]
    assert await positions_after("group_by", names, kafka_server.url) == expected


@pytest.mark.parametrize("steps", ["through", "group_by through", "group_by through group_by"])
async def test_after_through_an_event_names_that_topic(steps: str) -> None:
    assert {topic for topic, _, _ in await positions_after(steps, ["in"])} == {"other"}


def test_an_event_that_has_lost_its_first_offset_keeps_its_topic_and_a_position_of_its_own() -> (
    None
):
    assert Route("in/1/id by-key/3", (0,)).step_from_end(2) == ("in", 3, -1)


async def test_topics_with_one_partition_each_allow_any_key_after_group_by() -> None:
    app = App("shop")
    totals = app.Table("totals", default=int)

    @app.agent(app.topic("web", "till", partitions=1), name="add")
    async def add(stream: StreamT[int]) -> AsyncIterator[int]:
        async for cents in stream.group_by().group_by(name="again"):
            totals["all"] += cents
            yield totals["all"]

    async with add.test_context() as agent:
        assert [await agent.put(5, key=key) for key in ("ann", "bob")] == [5, 10]


async def test_an_event_may_use_the_keys_that_it_has_listed_and_the_next_event_may_not() -> None:
    app = App("shop")
    totals = app.Table("totals", default=int)
    hours = app.Table("hours", default=int, windows=tumbling(3600))

    @app.agent(app.topic("orders"), name="add")
    async def add(stream: StreamT[str]) -> AsyncIterator[Any]:
        async for customer, command in stream.items():
            totals[customer] += 1
            hours[customer] += 1
            if command == "list":
                keys = list(hours)
                assert keys == list(totals)
                assert all(map(hours.windows, keys))
                yield dict(totals.items()), sum(totals.values())
            elif command == "clear":
                totals.clear()
            else:
                yield totals["ann"]

    async with add.test_context() as agent:
        await agent.put("list", key="ann")
        totals_by_name, total = await add.ask("list", key="bob")
        assert totals_by_name == {"ann": 1, "bob": 1}
        assert total == 2
        for command in ("peek", "clear"):
            with pytest.raises(ValueError, match="uses the key <str>"):
                await agent.put(command, key="bob")


async def test_through_refuses_a_key_of_bytes_that_would_arrive_as_text() -> None:
    app = App("shop")

    @app.agent(app.topic("orders", key_type=bytes), name="copy")
    async def copy(stream: StreamT[int]) -> None:
        async for _ in stream.through(app.topic("untyped")):
            pass

    async with copy.test_context() as agent:
        with pytest.raises(TypeError, match="key_type=bytes"):
            await agent.put(1, key=b"ann")


class Visit(Record):
    page: str


@pytest.fixture(params=brokers("kafka"))
def deploy(request: pytest.FixtureRequest) -> Deploy:
    return deployments.deploy(request)


async def regrouped_keys(
    app: App, field: str | None, key: object, **options: Any
) -> tuple[str, str]:
    """Return the keys of a visit and of a tombstone after `group_by(field)`, or their errors."""
    visits = app.topic(f"{app.id}-visits", value_type=Visit, partitions=1, **options)

    @app.agent(visits, name="count")
    async def count(stream: StreamT[Any]) -> AsyncIterator[str]:
        async for event in stream.group_by(field).events():
            yield repr(event.key)

    async def outcome(value: Visit | None) -> str:
        try:
            return await count.ask(value, key=key, timeout=90)
        except TypeError as error:
            return str(error)

    await app.start()
    return await outcome(Visit("home")), await outcome(None)


def serde_of(key: object) -> Serde:
    return Serde(lambda *_: b"\x00\xff", lambda *_: key)


@pytest.mark.parametrize("key", [b"\xff7", Visit("home")], ids=repr)
def test_group_by_keeps_the_key_of_a_serde_with_its_key_type(deploy: Deploy, key: object) -> None:
    async def scenario(deployment: Deployment) -> None:
        keys = await regrouped_keys(
            deployment.app(), None, key, key_type=type(key), key_serializer=serde_of(key)
        )
        assert keys == (repr(key), repr(key))

    deploy(scenario)


@pytest.mark.parametrize("key", [b"ann", ("ann", 7), Visit("home")], ids=repr)
def test_group_by_refuses_the_key_of_a_serde_that_would_arrive_as_text(
    deploy: Deploy, key: object
) -> None:
    async def scenario(deployment: Deployment) -> None:
        app = deployment.app()
        for error in await regrouped_keys(app, None, key, key_serializer=serde_of(key)):
            assert f"topic '{app.id}-visits' with key_type={type(key).__name__}" in error

    deploy(scenario)


@pytest.mark.parametrize("key", ["ann", 7])
def test_group_by_keeps_a_simple_key_of_a_serde_without_a_key_type(
    deploy: Deploy, key: object
) -> None:
    async def scenario(deployment: Deployment) -> None:
        keys = await regrouped_keys(deployment.app(), None, key, key_serializer=serde_of(key))
        assert keys == (repr(key), repr(key))

    deploy(scenario)


@pytest.mark.parametrize(("key", "text"), [(b"ann", "ann"), (Visit("ann"), '{"page":"ann"}')])
@pytest.mark.parametrize("has_serde", [False, True])
def test_group_by_of_a_field_forwards_the_key_of_a_tombstone_as_text(
    deploy: Deploy, key: object, text: str, has_serde: bool
) -> None:
    async def scenario(deployment: Deployment) -> None:
        options: dict[str, object] = {"key_type": type(key)}
        if has_serde:
            options = {"key_serializer": serde_of(key)}
        keys = await regrouped_keys(deployment.app(), "page", key, **options)
        assert keys == (repr("home"), repr(text))

    deploy(scenario)


def test_group_by_says_what_a_deserializer_must_return_in_place_of_a_dict(deploy: Deploy) -> None:
    async def scenario(deployment: Deployment) -> None:
        key = {"page": "home"}
        app = deployment.app()
        of_visit, error = await regrouped_keys(app, "page", key, key_serializer=serde_of(key))
        assert of_visit == repr("home")
        assert "from_dict=" in error

    deploy(scenario)


async def test_group_by_forwards_an_event_without_a_key() -> None:
    @App("shop").agent(name="copy")
    async def copy(stream: StreamT[int]) -> AsyncIterator[str]:
        async for event in stream.group_by().events():
            yield repr(event.key)

    async with copy.test_context() as agent:
        assert await agent.put(1) == "None"


async def test_through_keeps_a_dict_as_the_key_if_its_topic_has_a_serde() -> None:
    app = App("shop")
    key = {"page": "home"}
    checked = app.topic("checked", key_serializer=serde_of(key))

    @app.agent(app.topic("visits", key_serializer=serde_of(key)), name="copy")
    async def copy(stream: StreamT[int]) -> AsyncIterator[str]:
        async for event in stream.through(checked).events():
            yield repr(event.key)

    async with copy.test_context() as agent:
        assert await agent.put(1, key=key) == repr(key)
