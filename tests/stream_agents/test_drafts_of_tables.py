"""A `Draft` notices each change of its event, and carries nothing over to the next event."""

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, cast

import pytest

from effactor.errors import Undecodable, Unencodable
from effactor.stream_agents._tables.drafts import Draft
from effactor.stream_agents._tables.stores import TableDefinition, TableStore
from effactor.stream_agents._tables.values import ValueCodec
from effactor.topics._changelog import Changelog


@dataclass
class Visit:
    """All visits are equal, and a new one cannot be encoded."""

    who: str = field(default=cast("Any", None), compare=False)


def draft_of(value_type: Any, default: Callable[[], Any] | None = None, **stored: bytes) -> Draft:
    table = TableDefinition(
        name="values",
        changelog="shop-values-changelog",
        default=default,
        key_type=None,
        values=ValueCodec("values", value_type),
        partitions=1,
        is_global=False,
        store_type=TableStore,
    )
    now = datetime(2000, 1, 1, tzinfo=UTC)
    store = TableStore(table, Changelog(table.changelog, 1), 0, lambda: now)
    store.load(stored)
    return Draft(store)


def test_a_default_that_was_filled_in_is_stored_although_it_equals_the_empty_one() -> None:
    draft = draft_of(Visit, default=Visit)
    draft.get("a").who = "Ada"
    assert draft.encoded() == {"a": b'{"who":"Ada"}'}


def test_an_optional_value_that_was_spoiled_in_place_is_not_stored_as_none() -> None:
    draft = draft_of(list[int] | None, a=b"[1]")
    draft.get("a").append(object())
    with pytest.raises(Unencodable, match="table 'values'"):
        draft.encoded()


def test_a_changed_copy_fails_only_its_own_event() -> None:
    draft = draft_of(list[int], a=b"[1]")
    draft.copies_of({"window": "a"}).clear()
    with pytest.raises(RuntimeError, match="only a copy"):
        draft.encoded()
    draft.reset()
    assert draft.encoded() == {}


def test_each_event_checks_anew_whether_an_assignment_would_lose_a_field() -> None:
    draft = draft_of(Visit, a=b'{"who":"Ada"}')
    draft.get("a")
    draft.reset()
    draft.store.put("a", b'{"who":"Ada","room":7}')
    draft.assign("a", Visit("Bob"))
    with pytest.raises(Undecodable, match="no field 'room'"):
        draft.encoded()


def commit(draft: Draft) -> None:
    draft.store.load(draft.encoded())
    draft.reset()


@pytest.mark.parametrize("assigns", [False, True])
def test_each_further_event_of_a_key_decodes_its_value_once(*, assigns: bool) -> None:
    decoded: list[int] = []

    @dataclass
    class Count:
        number: int

        def __post_init__(self) -> None:
            decoded.append(self.number)

    draft = draft_of(Count, a=b'{"number":0}')
    for _ in range(3):
        count = draft.get("a")
        count.number += 1
        if assigns:
            draft.assign("a", count)
        commit(draft)
    assert decoded == [0, 1, 2, 3]


@pytest.mark.parametrize("was_encoded", [False, True])
def test_the_next_event_sees_no_change_of_a_failed_event(*, was_encoded: bool) -> None:
    draft = draft_of(list[list[int]], a=b"[[1]]")
    draft.get("a")[0].append(2)
    commit(draft)
    draft.get("a")[0].append(3)
    if was_encoded:  # as when the value of another table fails the event
        draft.encoded()
    draft.reset()
    assert draft.get("a") == [[1, 2]]


def test_reading_is_no_change_although_the_decoded_value_has_other_json() -> None:
    draft = draft_of(list[float], default=list)
    draft.get("a").append(1)
    commit(draft)
    draft.get("a")
    assert draft.encoded() == {}


def test_the_spare_copies_of_many_keys_do_not_pile_up() -> None:
    draft = draft_of(list[str])
    for key in range(100):
        draft.assign(str(key), ["x" * 100_000])
        commit(draft)
    assert len(draft.store.spares.by_key) <= 3


def test_a_value_that_is_checked_twice_is_decoded_once() -> None:
    draft = draft_of(list[str])
    draft.assign("a", ["x"])
    draft.encoded()
    _, first = draft.store.spares.by_key["a"]
    draft.encoded()
    assert draft.store.spares.by_key["a"][1] is first
    draft.get("a").append("y")
    draft.encoded()
    assert draft.store.spares.by_key["a"][1] == ["x", "y"]
