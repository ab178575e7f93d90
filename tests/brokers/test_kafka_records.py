"""The records that effactor writes to Kafka, without a server."""

from dataclasses import dataclass, replace
from typing import Final

import pytest

from effactor.stream_agents import App
from effactor.topics._broker import Batch
from effactor.topics._metadata import MessageMetadata
from effactor_interpreters.brokers.kafka import records
from effactor_interpreters.brokers.kafka.records import Header, OutgoingRecord

USERS: Final = App("shop").topic("users", value_type=str).parts[0]
SENT_AT: Final = 1_000
STORED_AT: Final = 2_000


@dataclass
class Fetched:
    """A record as a consumer gets it from a topic that replaces timestamps."""

    written: OutgoingRecord

    def value(self) -> bytes | None:
        return self.written.value

    def key(self) -> bytes | None:
        return self.written.key

    def headers(self) -> list[Header]:
        return self.written.all_headers()

    def timestamp(self) -> tuple[int, int]:
        return 2, STORED_AT


def test_only_a_topic_that_others_read_gets_the_senders_timestamp_as_that_of_the_record() -> None:
    metadata = MessageMetadata(SENT_AT)
    public = records.write(USERS, "ada", None, None, None, metadata)
    internal = records.write(replace(USERS, source="orders"), "ada", None, None, None, metadata)
    assert public.timestamp == SENT_AT
    assert public.all_headers() == []
    assert internal.timestamp == 0
    assert records.read_timestamp(Fetched(internal)) == SENT_AT


@pytest.mark.parametrize("name", ["traceparent", "Traceparent"])
def test_the_current_trace_replaces_that_of_an_event_which_is_sent_on(name: str) -> None:
    metadata = MessageMetadata(headers=[(name, b"old"), ("a", b"1"), ("a", b"2")])
    record = records.write(USERS, "ada", None, None, {"traceparent": "new"}, metadata)
    assert record.all_headers() == [("a", b"1"), ("a", b"2"), ("traceparent", b"new")]


def test_a_tombstone_has_no_value_except_while_it_is_a_dead_letter() -> None:
    tombstone = records.write(USERS, None, "ada", None)
    assert tombstone.value is None

    batch = Batch("users", 0, 0, [(None, "ada")], 0, 1)
    topic = records.dead_letter_topic("users", "shop")
    stored = Fetched(records.write_dead_letter(topic, Fetched(tombstone), batch, 0, "all", "why"))
    assert stored.value() is not None

    dead_letter = records.read_dead_letter(stored)
    assert dead_letter is not None
    assert records.resent(stored, dead_letter).value is None
