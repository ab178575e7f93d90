"""A `datetime` or a `time` keeps its zone, and its JSON has only the offset."""

import json
import struct
from dataclasses import make_dataclass
from datetime import UTC, datetime, time, timedelta, timezone
from io import BytesIO
from typing import Any
from zoneinfo import ZoneInfo

import pydantic
import pytest

from effactor.errors import Unencodable
from effactor.topics import Codec, Encoded

BERLIN = ZoneInfo("Europe/Berlin")
SLOT = datetime(2027, 3, 25, 9, tzinfo=BERLIN)
REPEATED = datetime(2027, 10, 31, 2, 30, tzinfo=BERLIN)
SKIPPED = datetime(2027, 3, 28, 2, 30, tzinfo=BERLIN)


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (datetime, SLOT),
        (time, time(9, tzinfo=BERLIN)),
        (time, time(2, 30, fold=1, tzinfo=BERLIN)),
        (datetime, SLOT.replace(tzinfo=ZoneInfo("Europe/London"))),
        (datetime, SLOT.replace(tzinfo=timezone(timedelta(hours=1), "fold zone:CET"))),
        (list[datetime], [REPEATED, REPEATED.replace(fold=1), SLOT.astimezone(UTC), SKIPPED]),
        (dict[datetime, datetime], {SLOT: REPEATED, REPEATED.replace(fold=1): SLOT}),
        (frozenset[datetime], frozenset([REPEATED])),
    ],
)
def test_a_time_keeps_its_zone(kind: Any, value: Any) -> None:
    dataclass = make_dataclass("Box", [("content", kind)])
    for cls in dataclass, pydantic.create_model("Box", content=kind):
        copy = Codec(cls).decode(Codec(cls).encode(cls(content=value))).content
        assert repr(copy).replace("TzInfo(0)", repr(UTC)) == repr(value)


def test_the_json_has_only_the_offset_and_is_read_so_without_the_detail() -> None:
    name, data, _ = Codec().encode(SLOT)
    assert data == b'"2027-03-25T09:00:00+01:00"'
    assert Codec().decode(Encoded(name, data)).tzinfo == timezone(timedelta(hours=1))


@pytest.mark.parametrize("zone", [UTC, timezone(timedelta(hours=1)), None])
def test_a_plain_offset_needs_no_detail(zone: timezone | None) -> None:
    assert Codec().encode(SLOT.replace(tzinfo=zone)).headers == ()


@pytest.mark.parametrize(
    "detail", ["zone:Asia/Tokyo", "zone:Mars/Gale", "zone:Europe", "zone:../UTC", "zone:", "later"]
)
def test_a_zone_that_is_unknown_or_has_another_offset_is_ignored(detail: str) -> None:
    encoded = Codec().encode(SLOT)
    headers = [("effactor-details", json.dumps(detail).encode())]
    copy = Codec().decode(encoded._replace(headers=headers))
    assert copy.isoformat() == SLOT.isoformat()
    assert type(copy.tzinfo) is timezone


@pytest.mark.parametrize("key", [None, "local"])
def test_a_zone_that_no_receiver_can_load_is_refused(key: str | None) -> None:
    # The smallest file of RFC 8536: no transitions, and one offset with its name.
    file = b"TZif" + bytes(16) + struct.pack(">6llbb", 0, 0, 0, 0, 1, 4, 3600, 0, 0) + b"CET\0"
    zone = ZoneInfo.from_file(BytesIO(file), key=key)
    with pytest.raises(Unencodable, match="its zone has no key"):
        Codec().encode(SLOT.replace(tzinfo=zone))
