"""Generated keys and values arrive as with real faust-streaming, or are refused with advice.

The oracle is what Faust does with the same sample. Each exception to it names one of `ROWS`, which
are samples too. They show the differences that the docstring of `App.topic` lists.
"""

import asyncio
import json
import re
import subprocess
import time
from contextlib import closing
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal
from importlib import import_module
from pathlib import Path
from typing import Any, Final, NamedTuple, get_origin
from uuid import UUID

import pytest
from effort import SEED, scaled
from kafka_node import PEERS, KafkaAddress
from kafka_servers import new_name
from run_module import command_for
from stream_agents.wire_samples import Sample, Seat, Ticket, arguments, evaluate, generate, show
from waiting import until

from effactor.brokers import KafkaBroker, MemoryBroker
from effactor.errors import Unencodable
from effactor.stream_agents import App, AppTopic, Record, StreamT
from effactor.topics import Broker

pytestmark = pytest.mark.campaign

REFUSED: Final = "refused"
UNTYPED: Final = ("value_type=None", "value_type='json'")
CLASS_NAME: Final = re.compile(rb',"__faust":\{"ns":"[\w.]+"\}')
JSON_STRING: Final = re.compile(r'"([^"\\\x00-\x1f]|\\["\\/bfnrt]|\\u[0-9a-fA-F]{4})*"')


class Row(NamedTuple):
    """An example of an intended difference from Faust, as source text.

    `where` is "written" for the bytes of the record, "read" for what an agent gets from a record
    that Faust has written, and "round trip" for what an agent gets from its own library.
    """

    difference: str
    topic: str
    sent: str
    where: str
    faust: str
    effactor: str


ROWS: Final = [
    Row("Text is not JSON.", "value_type=str", 'value="hi"', "written", "b'\"hi\"'", "b'hi'"),
    Row("Text is not JSON.", "value_type=str", 'value="hi"', "read", "'hi'", REFUSED),
    Row("Bytes are not JSON.", "value_type=bytes", "value=b'\"hi\"'", "read", "b'hi'", "b'\"hi\"'"),
    Row("An untyped key is text.", "key_type=None", 'key="ann"', "read", "b'ann'", "'ann'"),
    Row("None is a tombstone.", "value_type=None", "value=None", "written", "b'null'", "None"),
    Row(
        "The JSON names no class.",
        "key_type=Seat",
        "key=Seat(7)",
        "written",
        'b\'{"row":7,"__faust":{"ns":"shop.Seat"}}\'',
        "b'{\"row\":7}'",
    ),
    Row(
        "You get the declared type.",
        "value_type=Show",
        "value=Show(date(2030, 1, 2))",
        "read",
        "Show(day='2030-01-02')",
        "Show(day=date(2030, 1, 2))",
    ),
    Row(
        "You get the type that you sent.",
        "value_type=None",
        "value=(1, 2)",
        "round trip",
        "[1, 2]",
        "(1, 2)",
    ),
    Row(
        "Unknown fields are dropped.",
        "value_type=Seat",
        'value={"row": 7, "vip": 1}',
        "read",
        "Seat(row=7, vip=1)",
        "Seat(row=7)",
    ),
    Row(
        "A field of bytes is Base64.",
        "value_type=Photo",
        'value=Photo(b"hi")',
        "written",
        'b\'{"data":"b\\\'hi\\\'","__faust":{"ns":"shop.Photo"}}\'',
        'b\'{"data":"aGk="}\'',
    ),
    Row(
        "A Decimal keeps the digits.",
        "value_type=Decimal",
        "value=2.0",
        "read",
        "Decimal('2')",
        "Decimal('2.0')",
    ),
    Row(
        "Infinity and NaN are kept.",
        "value_type=float",
        "value=inf",
        "written",
        "b'null'",
        "b'\"Infinity\"'",
    ),
]


@dataclass
class Outcome:
    """What has become of a sample, as source text or `REFUSED`; None if it was never sent."""

    sample: Sample
    faust_wrote: str | None
    faust_read: str | None
    written: str | None
    read_from_faust: str | None
    through_kafka: str | None
    through_memory: str | None


class Exchange:
    """An app with a topic and an agent for each type of topic in the samples.

    The header `n` of a record has the number of its sample. The numbers of our records begin
    after those of Faust's records.
    """

    def __init__(self, broker: Broker, samples: list[Sample]) -> None:
        self.broker = broker
        self.samples = samples
        self.app = App(new_name(), broker=broker)
        self.received: dict[int, str] = {}
        self.topics: dict[str, AppTopic[Any]] = {}
        for declared in sorted({sample.topic for sample in samples}):
            name = f"{self.app.id}-{len(self.topics)}"
            self.topics[declared] = self.app.topic(name, **arguments(declared))
            self.app.agent(self.topics[declared], name=name, max_attempts=1)(self.receive)

    def sample(self, number: int) -> Sample:
        return self.samples[number % len(self.samples)]

    async def receive(self, stream: StreamT[Any]) -> None:
        async for event in stream.events():
            number = int(event.headers["n"] or b"")
            sample = self.sample(number)
            self.received[number] = show(getattr(event, sample.part))

    async def send(self) -> set[int]:
        """Send the samples, and return the numbers of those that were accepted."""
        accepted: set[int] = set()
        for number, sample in enumerate(self.samples, len(self.samples)):
            try:
                await self.topics[sample.topic].send(**sample.send_arguments(number))
                accepted.add(number)
            except (TypeError, Unencodable) as error:
                check_advice(sample, str(error))
        return accepted

    async def wait_for(self, sent: set[int]) -> None:
        async def has_all() -> bool:
            # A scan is slow, so scan only the topics whose records are not all accounted for.
            for declared in {self.sample(number).topic for number in sent - self.received.keys()}:
                for dead_letter in await self.broker.dead_letters(self.topics[declared].name):
                    number = int(dict(dead_letter.message.headers)["n"])
                    check_advice(self.sample(number), dead_letter.reason)
                    self.received[number] = REFUSED
            return self.received.keys() == sent

        await until(has_all, seconds=120, interval=0.2)

    def send_with_faust(self, server: KafkaAddress, folder: Path) -> list[str | None]:
        assert PEERS.exists(), "run `make faust`"
        printed = subprocess.check_output(
            [*command_for("stream_agents.faust_wire_peer", PEERS), new_name(), server.url],
            input=json.dumps([(self.topics[each.topic].name, each) for each in self.samples]),
            cwd=folder,
            text=True,
            timeout=300,
        )
        return list(json.loads(printed))

    def read_plainly(self, server: KafkaAddress) -> dict[int, str]:
        kafka = import_module("confluent_kafka")
        settings = {"bootstrap.servers": server.address, "group.id": new_name()}
        records: dict[int, str] = {}
        deadline = time.monotonic() + 60
        with closing(kafka.Consumer(settings)) as consumer:
            consumer.assign(
                [kafka.TopicPartition(each.name, 0, 0) for each in self.topics.values()]
            )
            while len(records) < len(self.received):
                assert time.monotonic() < deadline
                if (record := consumer.poll(1)) is not None:
                    number = int(dict(record.headers())["n"])
                    sample = self.sample(number)
                    records[number] = show(getattr(record, sample.part)())
        return records


def check_advice(sample: Sample, error: str) -> None:
    assert re.search(rf"{sample.part}_type=|(has messages|must have keys) of", error), error


@pytest.fixture(scope="module")
def outcomes(kafka_server: KafkaAddress, tmp_path_factory: pytest.TempPathFactory) -> list[Outcome]:
    """The outcomes of `ROWS`, and then those of the generated samples."""
    samples = [Sample(row.topic, row.sent) for row in ROWS]
    samples += dict.fromkeys(generate(SEED, 2 + scaled(1)))
    memory = Exchange(MemoryBroker(), samples)
    kafka = Exchange(KafkaBroker(kafka_server.address), samples)
    folder = tmp_path_factory.mktemp("faust")

    async def exchange() -> list[str | None]:
        async with memory.app:
            await memory.wait_for(await memory.send())
        async with kafka.app:
            accepted, faust_read = await asyncio.gather(
                kafka.send(), asyncio.to_thread(kafka.send_with_faust, kafka_server, folder)
            )
            accepted |= {number for number, read in enumerate(faust_read) if read is not None}
            await kafka.wait_for(accepted)
        return faust_read

    faust_read = asyncio.run(exchange())
    records = kafka.read_plainly(kafka_server)
    return [
        Outcome(
            sample,
            faust_wrote=records.get(number),
            faust_read=faust_read[number],
            written=records.get(len(samples) + number),
            read_from_faust=kafka.received.get(number),
            through_kafka=kafka.received.get(len(samples) + number),
            through_memory=memory.received.get(len(samples) + number),
        )
        for number, sample in enumerate(samples)
    ]


# ---------------------------------------------------------------- the oracle


def on_purpose(difference: str, expected: object) -> str:
    assert difference in [row.difference for row in ROWS]
    return show(expected)


def declared_class(sample: Sample) -> Any:
    [declared] = arguments(sample.topic).values()
    classes = {None: object, "json": object, "text": str, "raw": bytes}
    return classes.get(declared) or get_origin(declared) or declared


def is_string_in_json(text: object) -> bool:
    return type(text) is str and JSON_STRING.fullmatch(text) is not None


def can_be_sent(sample: Sample) -> bool:
    item = sample.item
    cls = declared_class(sample)
    if type(item) is dict and json.loads(json.dumps(item)) != item:
        return False
    if sample.topic == "value_type=str" and is_string_in_json(item):
        return False
    return item is None or type(item) is cls or (cls is object and type(item) is not bytes)


def expected_record(outcome: Outcome) -> str | None:
    sample = outcome.sample
    if not can_be_sent(sample):
        return None
    if sample.item is None:
        return on_purpose("None is a tombstone.", None)
    if sample.topic == "value_type=str":
        return on_purpose("Text is not JSON.", sample.item.encode())
    if outcome.faust_wrote is None:  # Faust needs a JSON serializer for integers and tuples as keys
        return show(json.dumps(sample.item, separators=(",", ":"), ensure_ascii=False).encode())
    if isinstance(sample.item, Record):
        without_names = CLASS_NAME.sub(b"", evaluate(outcome.faust_wrote))
        return on_purpose("The JSON names no class.", without_names)
    return outcome.faust_wrote


def expected_from_faust(outcome: Outcome) -> str | None:
    if outcome.faust_wrote is None:
        return None
    data = evaluate(outcome.faust_wrote)
    if data is None:
        return show(None)
    match outcome.sample.topic:
        case "key_type=None":
            return on_purpose("An untyped key is text.", data.decode(errors="surrogateescape"))
        case "value_type=str" if not data.startswith(b"\xff"):
            if is_string_in_json(data.decode()):
                return REFUSED
            return on_purpose("Text is not JSON.", data.decode())
        case "value_type=bytes":
            return on_purpose("Bytes are not JSON.", data)
        case _ if outcome.faust_read == REFUSED or not has_declared_type(outcome.sample, data):
            return REFUSED
        case "key_type=tuple[str, int]" | "value_type=dict":
            declared = declared_class(outcome.sample)(json.loads(data))
            return on_purpose("You get the declared type.", declared)
        case "value_type=Decimal" if type(outcome.sample.item) is float:
            return on_purpose("A Decimal keeps the digits.", Decimal(data.decode()))
        case _:
            return outcome.faust_read


def has_declared_type(sample: Sample, data: bytes) -> bool:
    """Model strict decoding. Faust converts or passes on what has another type of JSON."""
    accepted: dict[type, tuple[type, ...]] = {
        int: (int,),
        float: (int, float),
        Decimal: (int, float, str),
        tuple: (list,),
        dict: (dict,),
        Seat: (dict,),
        Ticket: (dict,),
    }
    cls = declared_class(sample)
    return cls not in accepted or type(json.loads(data)) in accepted[cls]


def expected_round_trip(outcome: Outcome) -> str | None:
    sample = outcome.sample
    if not can_be_sent(sample):
        return None
    if sample.topic == "key_type=None" and not isinstance(sample.item, int | None):
        return on_purpose("An untyped key is text.", evaluate(outcome.written or "").decode())
    if sample.topic in UNTYPED and not isinstance(sample.item, tuple | Decimal | UUID | datetime):
        return outcome.faust_read
    return on_purpose("You get the type that you sent.", sample.item)


# ---------------------------------------------------------------- the tests


def test_what_faust_sends_arrives_as_in_faust(outcomes: list[Outcome]) -> None:
    generated = outcomes[len(ROWS) :]
    assert [each for each in generated if each.read_from_faust != expected_from_faust(each)] == []


def test_a_plain_consumer_gets_the_bytes_that_faust_would_send(outcomes: list[Outcome]) -> None:
    generated = outcomes[len(ROWS) :]
    assert [each for each in generated if each.written != expected_record(each)] == []


def test_what_is_sent_in_memory_arrives_as_in_faust(outcomes: list[Outcome]) -> None:
    generated = outcomes[len(ROWS) :]
    assert [each for each in generated if each.through_memory != expected_round_trip(each)] == []


def test_the_broker_in_memory_does_what_kafka_does(outcomes: list[Outcome]) -> None:
    assert [each for each in outcomes if each.through_memory != each.through_kafka] == []


@pytest.mark.parametrize("row", ROWS, ids=lambda row: f"{row.topic}-{row.where}")
def test_each_intended_difference_from_faust_is_as_stated(
    outcomes: list[Outcome], row: Row
) -> None:
    outcome = outcomes[ROWS.index(row)]
    with_faust, with_effactor = {
        "written": (outcome.faust_wrote, outcome.written),
        "read": (outcome.faust_read, outcome.read_from_faust),
        "round trip": (outcome.faust_read, outcome.through_kafka),
    }[row.where]
    assert with_faust == row.faust.replace("shop.", "stream_agents.wire_samples.")
    assert with_effactor == (REFUSED if row.effactor == REFUSED else show(evaluate(row.effactor)))
