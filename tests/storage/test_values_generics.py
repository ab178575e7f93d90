"""A generic model keeps its type arguments in a store."""

import json
import typing
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from typing import Annotated, Any, Literal, NewType, TypedDict, TypeVar

import pytest
from pydantic import BaseModel, Field, PositiveInt, RootModel, SecretStr

from effactor.errors import Undecodable, Unencodable
from effactor_interpreters.storage.values import Values, shown, unloaded_modules

HERE = __name__
U = TypeVar("U")


class Member(BaseModel):
    name: str


class Admin(Member):
    pin: str


class Guest(BaseModel):
    name: str


class Page[T](BaseModel):
    items: list[T] = []


class Pair[A, B](BaseModel):
    pass


class MemberPage(BaseModel):
    items: list[Member] = []


class Search[T](BaseModel):
    pattern: T


@dataclass
class Box[T]:
    content: T


class Row(TypedDict):
    id: int


class Color(Enum):
    RED = 1


class Pager:
    @classmethod
    def empty[T](cls):
        return Page[T]()


def empty_page[T: Member]():
    return Page[T]()


type People = Member | Guest
type Many[T] = list[T]
type Tree = dict[str, Tree]
UserId = NewType("UserId", int)
Name = Annotated[str, Field(min_length=1)]

ARGUMENTS = [
    *(int, Any, None, Member, Path, SecretStr, Row, Page, Page[Member], Box[float], Color),
    *(list[Member], typing.List[int], typing.List, tuple[int, ...], tuple[()]),  # noqa: UP006
    *(deque[int], Sequence[int], Mapping[str, list[int | None]], Member | Guest, Guest | Member),
    *(Literal["a:b, [c]/d", 1], Literal[True], Literal[Color.RED], Annotated[int, "cents"]),
    *(People, Many[int], Tree, UserId, Name, list[Name], PositiveInt, U),
]


def arrived(value, **options):
    return Values(**options).loads(Values().dumps(value))


@pytest.mark.parametrize("argument", ARGUMENTS, ids=str)
def test_a_model_arrives_with_its_type_argument(argument):
    assert type(arrived(Page[argument]())) is Page[argument]


@pytest.mark.parametrize(
    "make", [lambda: RootModel[int](1), Pair[int, Member], empty_page, Pager.empty]
)
def test_other_generic_models_arrive_with_their_class(make):
    value = make()
    assert type(arrived(value)) is type(value)


def test_a_model_dumps_only_the_fields_of_its_type_argument():
    page = Page[Member](items=[Admin(name="ada", pin="1234")])
    assert arrived(page).model_dump() == {"items": [{"name": "ada"}]}


def test_one_value_can_have_several_classes_of_a_model():
    pages = [Page[int](), Page[str](), Page(), Page[int]()]
    assert list(map(type, arrived(pages))) == list(map(type, pages))


def test_pydantic_serializes_a_field_by_its_type_argument():
    search = Search[typing.Pattern[str]](pattern="a+")
    assert arrived(search) == search


def test_the_tag_does_not_change():
    text = Values().dumps(Pair[list[Member], Literal["a b"] | None]())
    assert text.replace(HERE, "m") == (
        '{"$generic m/Pair[list[m/Member],typing/Union[typing/Literal[#%22a%20b%22],NoneType]]":{}}'
    )


def test_a_model_that_was_stored_without_arguments_is_read_without_them():
    assert type(Values().loads(f'{{"${HERE}:Page":{{"items":[1]}}}}')) is Page


def test_the_digest_ignores_the_arguments_as_in_format_7():
    assert Values().digest(Page[int](items=[1])) == Values().digest(Page(items=[1]))


def test_a_reader_sees_the_fields_without_the_class():
    assert shown(Values().dumps(Page[int](items=[1]))) == "Page(items=[1])"


@pytest.mark.thorough
def test_an_argument_without_a_name_is_refused():
    class Local(BaseModel):
        pass

    with pytest.raises(Unencodable, match=r"type argument Local is not found .* top level"):
        Values().dumps(Page[list[Local]]())
    with pytest.raises(Unencodable, match=r"type argument Annotated.* use an alias"):
        Values().dumps(Page[Annotated[int, Field(gt=7)]]())


@pytest.mark.parametrize(
    ("renames", "expected"),
    [
        ({f"{HERE}.Member": Guest}, Page[Guest]),
        ({f"{HERE}.Page": MemberPage}, MemberPage),
        ({f"{HERE}.Page": Page[Guest]}, Page[Guest]),
    ],
)
def test_renames_apply_to_the_model_and_to_its_arguments(renames, expected):
    assert type(arrived(Page[Member](), renames=renames)) is expected


def test_renames_apply_to_the_fields_of_a_generic_model():
    text = Values().dumps(Page[int](items=[1])).replace("items", "rows")
    with pytest.raises(Undecodable, match=rf"'{HERE}\.Page\.rows': 'new_name'"):
        Values().loads(text)
    page = Values({f"{HERE}.Page.rows": "items"}).loads(text)
    assert repr(page) == "Page[int](items=[1])"


@pytest.mark.parametrize(
    ("tag", "reason"),
    [
        ("m/Page[m/Gone]", "no class m:Gone is loaded"),
        ("m/Pair[int]", "Pair does not take the type arguments"),
        ("m/Page[m/Color[int]]", "Color does not take the type arguments"),
        ("m/Page[typing/Literal[m/Color[BLUE]]]", "Color lacks a member"),
        # pydantic would evaluate a text that stands for a type.
        ("m/Page[#%22print(1)%22]", "no class"),
        ("m/Page[typing/Annotated[#%22print(1)%22,#1]]", "no class"),
        ("m/Page[m/HERE]", "no class m:HERE is loaded"),
        ("m/Page[this/s]", "no class this:s is loaded"),
    ],
)
def test_a_tag_that_does_not_fit_the_code_is_undecodable(tag, reason):
    with pytest.raises(Undecodable) as raised:
        Values().loads(json.dumps({f"$generic {tag.replace('m/', f'{HERE}/')}": {}}))
    assert reason in raised.value.reason.replace(HERE, "m")


class BadPage(Exception):
    pass


@pytest.mark.parametrize("missing", ["Page", "Member"])
def test_an_exception_of_an_unloaded_library_may_hold_a_generic_model(missing):
    text = Values().dumps(BadPage(Page[Member]()))
    text = text.replace(f"{HERE}:", "library:").replace(
        f"{HERE}/{missing}", f"unloaded_models/{missing}"
    )
    error = Values().loads(text)
    assert repr(error.args) == "(Page(items=[]),)"
    assert Values().loads(Values().dumps(error)).args[0].__unloaded__.class_name in text
    assert "unloaded_models" in unloaded_modules(text)
