"""A `Record` behaves as that of Faust."""

from __future__ import annotations  # noqa: TID251 - these tests cover users who write it

from dataclasses import InitVar, dataclass, field, replace
from typing import Annotated, Any, ClassVar, Optional, Union

import pytest

from effactor.errors import Undecodable, Unencodable
from effactor.stream_agents import Record
from effactor.topics import Codec, Encoded


class Order(Record):
    kind: ClassVar[str] = "order"
    cents: int
    note: str = None  # type: ignore[assignment]


class Gift(Order):
    to: str  # type: ignore[misc]
    seen: int = field(default=0, compare=False)


def test_a_default_of_none_makes_a_field_optional() -> None:
    codec = Codec(Order)
    for order in Order(5), Order(5, "a"):
        assert codec.decode(codec.encode(order)) == order
    wrong: Any = None
    with pytest.raises(Unencodable):
        codec.encode(Order(wrong))


def test_a_subclass_may_add_a_required_field_which_comes_before_the_optional_ones() -> None:
    gift = Gift(5, "Ada")
    assert (gift.cents, gift.to, gift.note) == (5, "Ada", None)
    assert vars(Gift)["__match_args__"] == ("cents", "to", "note", "seen")
    codec = Codec(Gift)
    assert codec.decode(codec.encode(gift)) == gift == replace(gift, seen=1)
    untyped: Any = Gift
    with pytest.raises(TypeError, match=r"Gift.__init__\(\) missing .* 'to'"):
        untyped(5)


def test_a_required_field_after_an_optional_one_of_the_same_class_is_refused() -> None:
    with pytest.raises(TypeError, match="'receiver' follows the optional field 'sender'"):

        class Payment(Record):
            sender: str = "bank"
            receiver: str

    class Refund(Record):
        sender: str = "bank"
        receiver: str = field(kw_only=True)
        total: int = field(init=False)

    assert Refund(receiver="ann").sender == "bank"


def test_records_are_hashed_and_ordered_by_the_fields_that_are_compared() -> None:
    gifts: Any = [Gift(2, to="a"), Gift(1, to="b"), Gift(1, to="a"), Gift(1, to="a", seen=1)]  # type: ignore[call-arg]
    assert len(set(gifts)) == 3
    assert [(gift.cents, gift.to) for gift in sorted(gifts)] == [
        (1, "a"),
        (1, "a"),
        (1, "b"),
        (2, "a"),
    ]
    assert Order(1) <= Order(1) < Order(2) >= Order(2)
    with pytest.raises(TypeError, match="not supported"):
        sorted([Order(1), gifts[0]])


def test_what_a_record_defines_itself_is_kept() -> None:
    class Account(Record):  # noqa: PLW1641
        id: str
        bonus: InitVar[int] = 0
        cents: list[int] = field(default_factory=list[int])

        def __post_init__(self, bonus: int) -> None:
            self.cents.append(bonus)

        def __eq__(self, other: object) -> bool:
            return isinstance(other, Account) and self.id == other.id

    assert Account("a", 3).cents == [3]
    assert Account("a", 3) == Account("a")
    assert vars(Account)["__hash__"] is None


MaybeText = str | None


def record_with(annotation: object) -> Any:
    fields = {"note": annotation, "path": str}
    return type("Change", (Record,), {"__annotations__": fields, "__module__": __name__})


@pytest.mark.parametrize(
    "annotation",
    [
        Optional[str],  # noqa: UP045
        Union[int, None, str],  # noqa: UP007
        Annotated[str | None, "a note"],
        "Optional[Order]",
        "int | None | str",
        "Union[None, str]",
        "'str | None'",
        "Annotated[MaybeText, 'a note']",
    ],
)
def test_a_missing_optional_field_is_none(annotation: object) -> None:
    base = record_with(annotation)
    for cls in base, type("Subclass", (base,), {}):
        codec = Codec().with_(cls, name="change")
        assert codec.decode(Encoded("change", b'{"path": "a"}')).note is None
        assert cls(path="a").note is None


@pytest.mark.parametrize("annotation", [Any, list[str | None], "dict[str, str | None]", "Order"])
def test_any_other_field_is_required(annotation: object) -> None:
    codec = Codec().with_(record_with(annotation), name="change")
    with pytest.raises(Undecodable, match="note"):
        codec.decode(Encoded("change", b'{"path": "a"}'))


def test_an_optional_field_without_a_default_keeps_its_position() -> None:
    class Node(Record):
        id: int
        parent: Node | None

    class File(Node):
        path: str

    untyped: Any = Node
    assert untyped(1) == Node(1, None)
    assert File(1, Node(2, None), "a") == File(1, parent=Node(2, None), path="a")


def test_the_dataclass_decorator_is_refused_because_it_would_invent_defaults() -> None:
    with pytest.raises(TypeError, match=r"Payment: .* remove @dataclass"):
        dataclass(type("Payment", (Record,), {"__annotations__": {"cents": int}}))
