"""Results and rows as plain data."""

import json
from dataclasses import dataclass
from decimal import Decimal
from types import SimpleNamespace
from typing import Any

import pytest

from effactor_interpreters.testing.races.comparing.outcomes import (
    ChangedRow,
    Column,
    Leaf,
    OperationResult,
    Outcome,
    Response,
    Table,
    changed_tables,
    leaves_of,
    observed_table,
)


@dataclass
class Cart:
    items: int


class Plain:
    def __init__(self) -> None:
        self.shown = 1
        self._hidden = 2


class Slotted:
    __slots__ = ()


def nested(depth: int) -> Any:
    return [nested(depth - 1)] if depth else 1


@pytest.mark.parametrize(
    ("value", "leaves"),
    [
        *((each, {"": each}) for each in (None, True, 1, 1.5, Decimal(2), "a", "{no json", " [1]")),
        (b"raw", {"": "b'raw'"}),
        (float("nan"), {"": "nan"}),
        (Decimal("nan"), {"": "NaN"}),
        ([], {"": "[]"}),
        (range(2), {"": "range(0, 2)"}),
        ('{"a": [1, 2]}', {"a [0]": 1, "a [1]": 2}),
        ("[1]", {"[0]": 1}),
        ((1,), {"[0]": 1}),
        ({"cart:17": 1}, {"cart:* (key)": "cart:17", "cart:*": 1}),
        ({"tea"}, {"tea": True}),
        (Cart(3), {"items": 3}),
        (Plain(), {"shown": 1}),
        (Slotted(), {"": f"<{__name__}.Slotted object>"}),
        (nested(9), {" ".join(["[0]"] * 8): "[1]"}),
    ],
)
def test_a_value_is_taken_apart(value: object, leaves: dict[str, object]) -> None:
    assert {" ".join(place): part for place, part in leaves_of((), value)} == leaves


def test_a_row_is_decoded_and_found_by_its_key() -> None:
    columns = [Column("note", decode=json.loads), Column("id")]
    table = Table("t", columns, (("5", 1), (None, 2)), "id")
    assert [table.leaves(row) for row in table.rows] == [
        [Leaf(("t", "note"), 5), Leaf(("t", "id"), 1)],
        [Leaf(("t", "note"), None), Leaf(("t", "id"), 2)],
    ]
    assert [table.row_with_key(key) for key in ("2", 1, 5)] == [(None, 2), ("5", 1), None]


def test_what_is_observed_is_one_row() -> None:
    table = Table("observe", [Column("a.b"), Column("c")], ((1, 2),))
    assert observed_table({"a": {"b": 1}, "c": 2}) == table


def table_of(name: str, *values: int, column: str = "n") -> dict[str, Table]:
    return {name: Table(name, [Column(column)], tuple((each,) for each in values))}


def test_rows_are_counted_and_their_order_means_nothing() -> None:
    before = table_of("moved", 1, 2) | table_of("more", 1, 2) | table_of("gone", 3)
    after = table_of("moved", 2, 1) | table_of("more", 1, 1) | table_of("new", 4)
    assert changed_tables(before | table_of("empty"), after) == ["more", "gone", "new"]
    assert Outcome({}, before, after).changed_rows == [
        ChangedRow(sign, name, [Leaf((name, "n"), value)])
        for sign, name, value in [(-1, "more", 2), (1, "more", 1), (-1, "gone", 3), (1, "new", 4)]
    ]


def test_a_renamed_column_changes_each_row() -> None:
    outcome = Outcome({}, table_of("t", 1), table_of("t", 1, column="other"))
    assert [row.sign for row in outcome.changed_rows] == [-1, 1]


@pytest.mark.parametrize(
    ("value", "result", "text"),
    [
        (Response(302, "/a"), OperationResult((Leaf(("result",), "/a"),), "", 302), "302 to /a"),
        (Response(200), OperationResult((Leaf(("result",), ""),), "", 200), "200"),
        (SimpleNamespace(status_code=201), OperationResult(status=201), "201"),
        (409, OperationResult(status=409), "its text"),
        (500, OperationResult(status=500), "its text"),
        (200, OperationResult((Leaf(("result",), 200),)), "its text"),
        (409.0, OperationResult((Leaf(("result",), 409.0),)), "its text"),
    ],
)
def test_what_an_operation_returns(value: object, result: OperationResult, text: str) -> None:
    made = OperationResult.of_value(value, "its text")
    assert (made, made.text) == (result, text)


@pytest.mark.parametrize(
    ("attributes", "status", "text"),
    [
        ({}, None, "OSError"),
        ({"status_code": "409"}, None, "OSError"),
        ({"status_code": 409}, 409, "OSError (409)"),
        ({"response": SimpleNamespace(status_code=404)}, 404, "OSError (404)"),
    ],
)
def test_what_an_operation_raises(
    attributes: dict[str, object], status: int | None, text: str
) -> None:
    error = OSError("a secret")
    vars(error).update(attributes)
    made = OperationResult.of_error(error)
    assert (made, made.text, made.raised) == (OperationResult((), "OSError", status), text, error)


@pytest.mark.parametrize(
    ("error", "status", "is_refusal", "is_failure"),
    [
        ("", None, False, False),
        ("", 499, False, False),
        ("", 500, False, True),
        ("", 503, True, False),
        ("OSError", None, False, True),
        ("OSError", 409, True, False),
    ],
)
def test_a_refusal_is_no_failure(
    error: str, status: int | None, is_refusal: bool, is_failure: bool
) -> None:
    result = OperationResult((), error, status)
    assert (result.is_refusal, result.is_failure) == (is_refusal, is_failure)
