"""confluent-kafka's serializers for Avro, Protobuf and JSON Schema, with its mock registry."""

import asyncio
import json
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from dataclasses import asdict, dataclass
from importlib import import_module
from typing import Any, Final

import pytest
from kafka_node import KafkaAddress
from kafka_servers import new_name
from waiting import until

from effactor.brokers import KafkaBroker, MemoryBroker
from effactor.errors import Unencodable
from effactor.stream_agents import App, Serde, StreamT
from effactor.topics import Broker, StoredDeadLetter

pytestmark = pytest.mark.process  # the serializers are not in the dependency group `test`

AVRO: Final = json.dumps(
    {"type": "record", "name": "User", "fields": [{"name": "city", "type": "string"}]}
)
JSON_SCHEMA: Final = json.dumps(
    {"title": "User", "type": "object", "properties": {"city": {"type": "string"}}}
)


@dataclass
class User:
    city: str


@dataclass
class UserFormat:
    """A `Serde`, and the class of its values, which have the attribute `city`."""

    serde: Serde
    cls: Any


def confluent(module: str) -> Any:
    return import_module(f"confluent_kafka.{module}")


def to_dict(user: User, _context: object) -> dict[str, str]:
    return asdict(user)


def from_dict(fields: dict[str, str], _context: object) -> User:
    return User(**fields)


def avro(registry: Any, **conf: object) -> UserFormat:
    module = confluent("schema_registry.avro")
    serializer = module.AvroSerializer(registry, AVRO, to_dict, conf)
    return UserFormat(Serde(serializer, module.AvroDeserializer(registry, None, from_dict)), User)


def avro_with_ids_in_headers(registry: Any) -> UserFormat:
    in_header = confluent("schema_registry").header_schema_id_serializer
    return avro(registry, **{"schema.id.serializer": in_header})


def json_schema(registry: Any) -> UserFormat:
    module = confluent("schema_registry.json_schema")
    serializer = module.JSONSerializer(JSON_SCHEMA, registry, to_dict)
    return UserFormat(Serde(serializer, module.JSONDeserializer(None, from_dict, registry)), User)


def protobuf(registry: Any) -> UserFormat:
    file = import_module("google.protobuf.descriptor_pb2").FileDescriptorProto(
        name="user.proto", syntax="proto3"
    )
    file.message_type.add(name="User").field.add(name="city", number=1, type="TYPE_STRING")
    pool = import_module("google.protobuf.descriptor_pool").DescriptorPool()
    described = pool.AddSerializedFile(file.SerializeToString()).message_types_by_name["User"]
    cls = import_module("google.protobuf.message_factory").GetMessageClass(described)
    cls.__module__ = "user_pb2"  # as in the code that protoc generates
    module = confluent("schema_registry.protobuf")
    serializer = module.ProtobufSerializer(cls, registry)
    return UserFormat(Serde(serializer, module.ProtobufDeserializer(cls, None, registry)), cls)


@pytest.fixture
def registry() -> Any:
    return confluent("schema_registry").SchemaRegistryClient.new_client({"url": "mock://"})


async def dead_letters_of(broker: Broker, topic: str, number: int) -> list[StoredDeadLetter]:
    async with asyncio.timeout(100):
        while len(found := await broker.dead_letters(topic)) < number:  # noqa: ASYNC110
            await asyncio.sleep(0.02)
    return found


@pytest.mark.parametrize(
    ("new_format", "new_broker"),
    [
        (avro, MemoryBroker),
        (json_schema, MemoryBroker),
        (protobuf, MemoryBroker),
        (avro_with_ids_in_headers, MemoryBroker),
    ],
)
async def test_serialized_events_are_asked_for_grouped_and_sent_again(
    registry: Any, new_format: Callable[[Any], UserFormat], new_broker: Callable[[], Broker]
) -> None:
    users, broker = new_format(registry), new_broker()
    module = confluent("schema_registry.avro")
    keys = Serde(module.AvroSerializer(registry, '"long"'), module.AvroDeserializer(registry))
    app = App("shop", broker=broker)
    topic = app.topic(
        "users", value_type=users.cls, value_serializer=users.serde, key_serializer=keys
    )
    seen: list[tuple[object, object]] = []
    failures = [OSError()]
    counts = app.Table("counts", default=int)

    @app.agent(topic, name="reads", max_attempts=1)
    async def reads(stream: StreamT[Any]) -> AsyncIterator[str]:
        async for key, user in stream.filter(lambda _: True).group_by("city").items():
            if failures:
                raise failures.pop()
            counts[key] += 1
            seen.append((key, user))
            yield key

    async with app:
        await topic.send(value=users.cls(city="Lisbon"))
        assert await reads.ask(users.cls(city="Zagreb"), key=1) == "Zagreb"
        await topic.send(key=1000, value=None)  # the bytes of this key are not UTF-8
        (dead_letter,) = await dead_letters_of(broker, f"{reads.group}.by-city", 1)
        await broker.resend(dead_letter)
        await until(lambda: len(seen) == 3)
    assert dict(seen) == {
        "Zagreb": users.cls(city="Zagreb"),
        1000: None,
        "Lisbon": users.cls(city="Lisbon"),
    }
    assert sorted(registry.get_subjects()) == ["users-key", "users-value"]


async def test_other_programs_share_serialized_records_on_kafka(
    registry: Any, kafka_server: KafkaAddress
) -> None:
    name, broker = new_name(), KafkaBroker(kafka_server.address)
    serde: Any = avro(registry).serde
    context = confluent("serialization").SerializationContext
    app = App(name, broker=broker)
    users = app.topic(f"{name}-users", value_serializer=Serde(deserializer=serde.deserializer))
    cities = app.topic(f"{name}-cities", value_serializer=Serde(serde.serializer))

    @app.agent(users, name="shouts", sink=[cities])
    async def shouts(stream: StreamT[User]) -> AsyncIterator[User]:
        async for user in stream.group_by("city"):
            yield User(user.city.upper())

    written: list[bytes] = []

    @app.agent(app.topic(cities.name, value_type="raw"), name="hears")
    async def hears(stream: StreamT[bytes]) -> None:
        async for data in stream:
            written.append(data)  # noqa: PERF401 - one by one

    lisbon = serde.serializer(User("Lisbon"), context(users.name, "value"))
    of_unknown_schema = b"\0\0\0\xff\xff" + lisbon[5:]
    async with app:
        for data in (b"{}", of_unknown_schema, lisbon):
            await app.topic(users.name, value_type="raw").send(value=data)
        await until(lambda: written)
        dead_letters = await dead_letters_of(broker, users.name, 2)
    assert written == [serde.serializer(User("LISBON"), context(cities.name, "value"))]
    assert {each.message.data for each in dead_letters} == {b"{}", of_unknown_schema}


async def test_through_serializes_for_its_own_topic_and_a_map_may_leave_the_format(
    registry: Any,
) -> None:
    app = App("shop")
    users = app.topic("users", value_serializer=avro_with_ids_in_headers(registry).serde)
    copies = app.topic("copies", value_serializer=json_schema(registry).serde)

    @app.agent(users, name="reads")
    async def reads(stream: StreamT[User]) -> AsyncIterator[str]:
        async for city in stream.through(copies).map(lambda user: user.city).group_by(len):
            yield city

    async with app:
        assert await reads.ask(User("Lisbon")) == "Lisbon"


def refused_connection() -> Exception:
    error: Exception = import_module("httpx").ConnectError("refused")
    return error


def status(http: int, code: int) -> Callable[[], Exception]:
    return lambda: confluent("schema_registry.error").SchemaRegistryError(http, code, "no")


@pytest.mark.parametrize(
    ("method", "new_error"),
    [
        ("get_schema", refused_connection),
        ("get_schema", status(401, 40101)),
        ("get_schema", status(404, -1)),  # of a proxy
        ("register_schema_full_response", status(503, -1)),
    ],
    ids=["refused", "credentials", "proxy", "writing"],
)
async def test_an_outage_of_the_registry_costs_no_attempt_and_blocks_the_loop_once(
    registry: Any, monkeypatch: pytest.MonkeyPatch, method: str, new_error: Callable[[], Exception]
) -> None:
    broker = MemoryBroker()
    app = App("shop", broker=broker)
    users = app.topic("users", value_serializer=avro(registry).serde)
    copies = app.topic("copies", value_serializer=avro(registry).serde)
    cities: list[str] = []
    failed_in: list[threading.Thread] = []
    answer = getattr(registry, method)

    def fail_twice(*arguments: object, **options: object) -> object:
        if len(failed_in) == 2:
            return answer(*arguments, **options)
        failed_in.append(threading.current_thread())
        raise new_error()

    @app.agent(users, name="reads", max_attempts=1)
    async def reads(stream: StreamT[User]) -> None:
        async for user in stream:
            await copies.send(value=user)
            cities.append(user.city)

    await app.start()
    await users.send(value=User("Lisbon"))
    await users.send(value=User("Zagreb"))
    monkeypatch.setattr(registry, method, fail_twice)
    await until(lambda: len(cities) == 2)
    await app.stop()
    assert cities == ["Lisbon", "Zagreb"]
    assert await broker.dead_letters() == []
    assert [thread is threading.current_thread() for thread in failed_in] == [True, False]


async def test_an_agent_that_catches_an_outage_and_begins_a_new_loop_loses_no_event() -> None:
    outages = [ConnectionError()]
    seen: list[bytes] = []

    def deserialize(data: bytes, _context: object) -> bytes:
        if outages:
            raise outages.pop()
        return data

    app = App("shop")

    @app.agent(app.topic("in", value_serializer=Serde(deserializer=deserialize)), name="reads")
    async def reads(stream: StreamT[bytes]) -> None:
        for _loop in range(2):
            with suppress(ConnectionError):
                async for data in stream:
                    seen.append(data)  # noqa: PERF401 - one by one

    async with app:
        for data in (b"1", b"2"):
            await app.topic("in", value_type="raw").send(value=data)
        await until(lambda: b"2" in seen)
    assert seen == [b"1", b"2"]


async def test_what_does_not_fit_a_serde_is_refused_with_the_way_out(registry: Any) -> None:
    serde: Any = avro(registry).serde
    broker = MemoryBroker()
    app = App("shop", broker=broker)
    users = app.topic("users", value_type=dict[str, object], value_serializer=serde)

    async def reads(stream: StreamT[Any]) -> None:
        async for _ in stream:
            pass

    async def deserialize(_data: bytes, _context: object) -> None:
        pass

    agent = app.agent(users)(reads)
    with pytest.raises(TypeError, match="the serializer comes first"):
        Serde(serde.deserializer, serde.serializer)
    with pytest.raises(TypeError, match="must not be async"):
        Serde(deserializer=deserialize)
    with pytest.raises(TypeError, match=r"value_serializer must be Serde\(serializer, deser"):
        app.topic("users", value_serializer=serde.serializer)
    with pytest.raises(TypeError, match="its value_serializer has no deserializer"):
        app.agent(app.topic("out", value_serializer=Serde(serde.serializer)), name="b")(reads)
    async with app:
        read_only = app.topic("in", value_serializer=Serde(deserializer=serde.deserializer))
        with pytest.raises(Unencodable, match="has only a deserializer"):
            await read_only.send(value=User("Lisbon"))
        with pytest.raises(Unencodable, match="its serializer raised TypeError"):
            await users.send(value={"city": 7})
        with pytest.raises(ValueError, match="has a Serde, but a reply is JSON"):
            await agent.ask({}, reply_to=users)
        await app.topic("users", value_serializer=serde).send(value=User("Lisbon"))
        (dead_letter,) = await dead_letters_of(broker, "users", 1)
    assert "give it from_dict=, or correct value_type=" in dead_letter.reason


async def test_a_key_serializer_whose_output_varies_is_refused() -> None:
    nonces = iter(range(10))

    def encrypt(key: str, _context: object) -> bytes:
        return f"{next(nonces)}{key}".encode()

    app = App("shop")
    users = app.topic("users", value_type=str, key_serializer=Serde(encrypt))
    async with app:
        for key in ("ada", "bob"):
            with pytest.raises(Unencodable, match=r"key_serializer .* differently in each call"):
                await users.send(key=key, value="Paris")
