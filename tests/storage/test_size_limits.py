"""Encoding stops as soon as a value passes its limit."""

import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated

import pydantic
import pytest

from effactor.errors import Unencodable
from effactor.topics import Codec
from effactor_interpreters.storage.values import Values

MIB = 1 << 20
UNSTORABLE = object()
KINDS_OF_THE_CAMPAIGN = (
    "tuples",
    "dicts",
    "numbered dicts",
    "objects",
    "bytes",
    "integers",
    "rows",
)


@pytest.mark.process
@pytest.mark.parametrize(
    "kind",
    [
        "lists",
        "texts",
        *(pytest.param(kind, marks=pytest.mark.campaign) for kind in KINDS_OF_THE_CAMPAIGN),
    ],
)
def test_each_border_refuses_a_value_of_gigabytes_under_a_cap(kind, tmp_path):
    script = Path(__file__).with_name("oversized_values.py")
    command = [sys.executable, script, tmp_path / "runs.db", kind]
    ended = subprocess.run(command, capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended.stdout + ended.stderr[-2000:]


class Text:
    """A registered type without `==`, so its value is encoded twice for a comparison."""

    def __init__(self, content):
        self.content = content


class Packed(pydantic.BaseModel):
    """Its field cannot be stored as it is, so pydantic serializes it."""

    parts: Annotated[
        list[object],
        pydantic.PlainSerializer(lambda parts: parts[0]),
        pydantic.BeforeValidator(lambda text: [text, UNSTORABLE]),
    ]


@dataclass
class Row:
    cells: list[str]


@dataclass
class Cached:
    cache: list[str] = field(compare=False)


def test_an_encoding_that_is_only_compared_does_not_count():
    codec = Codec().with_(Text, encode=lambda text: text.content, decode=Text)
    values = Values(conversions=codec._conversions)
    content = "x" * (MIB * 3 // 4)
    assert values.loads(values.dumps(Text(content))).content == content


def test_a_field_that_is_written_again_by_pydantic_counts_once():
    content = "x" * (MIB * 3 // 4)
    assert Values().loads(Values().dumps(Packed(parts=content))).parts[0] == content


def test_an_omitted_part_of_an_exception_does_not_count():
    error = ValueError("refused")
    error.payload = "x" * 2 * MIB
    _restored, content = Values().loads(Values().dumps([error, "y" * (MIB // 2)]))
    assert len(content) == MIB // 2


@pytest.mark.thorough
def test_only_repeated_parts_limit_a_message_and_a_digest():
    distinct = Row([letter * MIB for letter in "abcdefghijklmnopqrst"])
    assert Codec(Row).encode(distinct)
    assert Values().digest(distinct)

    repeated = Row(["a" * MIB] * 20)
    with pytest.raises(Unencodable, match="occur several times take over 16 MiB"):
        Codec(Row).encode(repeated)
    with pytest.raises(Unencodable, match="occur several times take over 16 MiB"):
        Values().digest(repeated)


def test_a_registered_class_counts_as_its_encoding():
    codec = Codec().with_(
        Row, encode=lambda row: len(row.cells), decode=lambda count: Row(["a" * MIB] * count)
    )
    assert Values(conversions=codec._conversions).digest(Row(["a" * MIB] * 20))


def test_a_field_that_is_not_compared_does_not_count_in_a_digest():
    assert Values().digest(Cached(["a" * MIB] * 20)) == Values().digest(Cached([]))


def test_a_shared_object_counts_as_its_name():
    table = ["a" * MIB] * 20
    assert Values(shared={"table": table}).digest([table])
