"""A snapshot sees each change that a store or a digest would see."""

import threading
from collections import OrderedDict, defaultdict, deque
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any

import pydantic
import pytest

from effactor_interpreters.storage.values import Values


@dataclass
class Line:
    content: Any


@dataclass
class OtherLine:
    content: Any


@dataclass(frozen=True, slots=True)
class Frozen:
    content: Any


@dataclass
class Cached:
    content: Any
    cache: Any = field(compare=False)


class Model(pydantic.BaseModel):
    size: int = 1
    _mood: str = "calm"


class Sizes(pydantic.RootModel[list[int]]):
    _mood: str = "calm"


@dataclass(eq=False)
class Tally:
    count: int


@dataclass
class WithSharedDefault:
    tally: Tally = field(init=False, default=Tally(0))


def new_state():
    return {
        "lines": [Line([1]), Line([1])],
        "frozen": Frozen(1),
        "model": Model(),
        "sizes": Sizes([1]),
        "number": 0.0,
        "price": Decimal("1.0"),
        "ordered": OrderedDict(a=1, b=1),
        "groups": defaultdict(list),
        "queue": deque([Line(1)]),
        "buffer": bytearray(b"a"),
        "error": ValueError("a"),
    }


CHANGES = [
    lambda state: state["lines"][1].content.append(1),
    lambda state: state["lines"][1].content.insert(0, state["lines"][0].content.pop()),
    lambda state: setattr(state["lines"][1], "content", [True]),
    lambda state: setattr(state["lines"][1], "content", state["lines"][0].content),
    lambda state: setattr(state["lines"][1], "__class__", OtherLine),
    lambda state: vars(state["lines"][1]).update(other=vars(state["lines"][1]).pop("content")),
    lambda state: object.__setattr__(state["frozen"], "content", 2),
    lambda state: setattr(state["model"], "size", 1),
    lambda state: setattr(state["model"], "_mood", "angry"),
    lambda state: state["sizes"].root.append(1),
    lambda state: setattr(state["sizes"], "_mood", "angry"),
    lambda state: state.update(number=-0.0),
    lambda state: state.update(price=Decimal("1.00")),
    lambda state: state["ordered"].move_to_end("a"),
    lambda state: setattr(state["groups"], "default_factory", set),
    lambda state: setattr(state["queue"][0], "content", 2),
    lambda state: state["buffer"].append(1),
    lambda state: setattr(state["error"], "__cause__", KeyError()),
]


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("is_copy", [False, True])
def test_a_snapshot_matches_until_a_part_changes(change, is_copy):
    state = new_state()
    snapshot = Values().snapshot(state)
    if is_copy:
        state = new_state()
    assert snapshot.matches(state)
    change(state)
    assert not snapshot.matches(state)


def test_a_snapshot_sees_a_change_in_the_second_place_of_a_repeated_part():
    state = [Line(1)] * 2
    snapshot = Values().snapshot(state)
    state[1] = Line(2)
    assert not snapshot.matches(state)


def test_a_snapshot_of_builtin_values_sees_a_change():
    state = {"sizes": [1]}
    snapshot = Values().snapshot(state)
    assert snapshot.matches({"sizes": [1]})
    assert not snapshot.matches({"sizes": [True]})


def test_a_part_with_hidden_state_has_no_snapshot_unless_it_is_shared():
    lock = threading.Lock()
    assert Values().snapshot(Line(lock)) is None
    assert Values(shared={"lock": lock}).snapshot(Line(lock)).matches(Line(lock))


def test_a_shared_dict_counts_by_its_identity_and_not_by_its_content():
    settings = {"size": 1}
    snapshot = Values(shared={"settings": settings}).snapshot([settings])
    assert not snapshot.matches([{"size": 1}])
    settings["size"] = 2
    assert snapshot.matches([settings])


def test_a_snapshot_sees_a_change_of_a_default_that_only_the_class_has():
    state = WithSharedDefault()
    snapshot = Values().snapshot(state)
    state.tally.count += 1
    assert not snapshot.matches(state)


def test_a_large_cache_in_an_argument_is_not_watched():
    text = "x" * 2000
    assert Values().watched_digest(Cached(text, []), with_owners=True).snapshot is not None
    assert Values().watched_digest(Cached(text, [0] * 100_000), with_owners=True).snapshot is None
