"""The keys of tables and events: their types, and what it costs to have many."""

from __future__ import annotations

import asyncio
import sys
from datetime import date
from typing import TYPE_CHECKING, Any

import pydantic
import pytest
from worlds import Simulated

from effactor.interpreters import MemoryBroker
from effactor.stream_agents import App, Record, StreamT, tumbling

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable
    from types import FrameType


class Seat(Record):
    row: int
    letter: str


class Car(pydantic.BaseModel):
    plate: str


@pytest.mark.parametrize(
    ("key_type", "keys"),
    [
        (None, [("a", 1), ("a", (1, 2)), '["a",1]', ' ["a",1]', "", 1, "1", "open 0"]),
        (Seat, [Seat(1, "A"), Seat(2, "A")]),
        (Car, [Car(plate="B 1")]),
        (tuple[date, Seat], [(date(2020, 1, 1), Seat(1, "A"))]),
    ],
)
def test_keys_keep_their_types_after_a_restart(key_type: Any, keys: list[Any]) -> None:
    async def body(_: object) -> Any:
        app = App("shop", broker=MemoryBroker(encode=True))
        plain = app.Table("plain", default=int, key_type=key_type)
        windowed = app.Table("windowed", default=int, windows=tumbling(60), key_type=key_type)

        @app.agent(app.topic("numbers", value_type=int, partitions=3))
        async def count(stream: StreamT[int]) -> None:
            async for number in stream.group_by(keys.__getitem__, name="key"):
                plain[keys[number]] += 1
                windowed[keys[number]] += 1

        for _run in range(2):
            async with app:
                for number in range(len(keys)):
                    await count.cast(number)
                await asyncio.sleep(1)
        async with app:
            return [sorted(map(repr, each)) for each in (plain, windowed)], list(plain.values())

    found, values = Simulated(0).run(body)
    assert found == [sorted(map(repr, keys))] * 2
    assert values == [2] * len(keys)


def test_the_key_of_an_event_may_be_a_model_and_a_table_asks_for_its_type() -> None:
    async def body(_: object) -> None:
        app = App("shop")
        seats = app.Table("seats", default=int)

        @app.agent(app.topic("bookings", key_type=Seat))
        async def book(stream: StreamT[int]) -> AsyncIterator[Any]:
            async for seat, number in stream.items():
                if number:
                    seats[seat] += number
                yield seat == Seat(1, "A")

        async with app:
            assert await book.ask(0, key=Seat(1, "A"))
            with pytest.raises(TypeError, match=r"after a restart.*app.Table\(key_type=...\)"):
                await book.ask(1, key=Seat(1, "A"))
            with pytest.raises(TypeError, match="must have keys of Seat"):
                await book.ask(0, key=(1, "A"))

    Simulated(0).run(body)


def calls_of(function: Callable[[], object]) -> int:
    """Count the calls that a function makes, with each step of a generator."""
    calls, before = 0, sys.getprofile()

    def count(_frame: FrameType, _event: str, _argument: object) -> None:
        nonlocal calls
        calls += 1

    sys.setprofile(count)
    try:
        function()
    finally:
        sys.setprofile(before)
    return calls


def empty_by_popitem(table: Any) -> None:
    while table:
        table.popitem()


@pytest.mark.parametrize("options", [{}, {"expires": 100}, {"windows": tumbling(60)}])
def test_the_effort_for_a_key_does_not_grow_with_the_table(options: dict[str, Any]) -> None:
    async def effort(size: int) -> list[float]:
        app, found = App("shop"), list[float]()
        table: Any = app.Table("table", default=int, **options)

        @app.agent(name="use")
        async def use(stream: StreamT[str]) -> AsyncIterator[None]:
            async for what in stream:
                if what == "fill":
                    for key in range(size):
                        table[key] += 1
                elif what == "look":
                    found.append(calls_of(lambda: (len(table), bool(table), 1 in table)))
                    found.append(calls_of(lambda: list(table)) / size)
                    assert len(table) == size
                elif "windows" not in options:
                    empty = table.clear if what == "clear" else lambda: empty_by_popitem(table)
                    found.append(calls_of(empty) / size)
                    assert not table
                yield

        async with app:
            for what in ("fill", "look", "clear", "fill", "popitem"):
                await use.ask(what)
        return found

    async def body(_: object) -> None:
        for small, large in zip(await effort(10), await effort(100), strict=True):
            assert large <= small

    Simulated(0).run(body)
