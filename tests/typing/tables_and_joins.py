"""Joins return pairs of the streams' items; tables have values of their default's type."""

from collections.abc import AsyncIterable
from datetime import datetime
from typing import Any, assert_type

from effactor.stream_agents import App, AppTopic, JoinSides, StreamT, WindowedTable, tumbling
from effactor.streams import Stream, stream_of

names = stream_of(["Ada"])
ages = stream_of([36])
both = names & ages
assert_type(both.map(lambda item: item), Stream[str | int])
assert_type(both.join(str, within=1), Stream[tuple[str, int]])
assert_type(both.join(str, within=1, how="left"), Stream[tuple[str, int | None]])
assert_type(both.join(str, within=1, how="outer"), Stream[tuple[str | None, int | None]])
both.join(str, within=1, how="right")  # type: ignore[call-overload]  # pyright: ignore[reportCallIssue, reportArgumentType]

app = App("bank")
prices = app.topic("prices", value_type=int)
assert_type(prices, AppTopic[int])


async def durable(stream: StreamT[str]) -> None:
    with_prices = stream.filter(bool) & prices.stream()
    assert_type(with_prices, JoinSides[str, int])
    pairs = with_prices.join(str, within=1, how="left", ahead=60, name="prices")
    assert_type(pairs, AsyncIterable[tuple[str, int | None]])
    async for name, price in with_prices.join(str, within=1):
        assert_type(name, str)
        assert_type(price, int)


async def allowed(stream: StreamT[str]) -> None:
    assert_type(stream.map(len).filter(bool).group_by(str).through(prices), StreamT[int])
    assert_type(stream.items().batch(9), AsyncIterable[list[tuple[Any, str]]])
    assert_type(stream.take(9, within=1), AsyncIterable[list[str]])
    assert_type((prices.stream() & stream).join(str, within=1), AsyncIterable[tuple[int, str]])
    assert_type(prices.stream().take(9), Stream[int])


async def refused(stream: StreamT[str]) -> None:
    """An agent's stream is no `Stream`, and nothing follows `batch` or `join`."""
    _step: object
    _step = stream.flat_map  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    _step = stream.traverse  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    _step = stream.throttle  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    _step = stream.zip  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    _step = stream.scan  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    _step = stream.timeout  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    _step = stream.recover_with  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    _step = stream.take_while  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    _step = stream.merge  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    _step = stream.for_each  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    _step = stream.batch(9).map  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    _step = (stream & prices.stream()).join(str, within=1).filter  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    _general: Stream[str] = stream  # type: ignore[assignment]  # pyright: ignore[reportAssignmentType]
    _merged: AsyncIterable[object] = stream & prices.stream()  # type: ignore[assignment]  # pyright: ignore[reportAssignmentType]
    stream.take(9)  # type: ignore[call-overload]  # pyright: ignore[reportCallIssue]
    await anext(stream)  # type: ignore[call-overload]  # pyright: ignore[reportArgumentType]


sums = app.Table("sums", default=int)
assert_type(sums["Ada"], int)
sums["Ada"] += 1
recent = app.Table("recent", default=int, windows=tumbling(60))
assert_type(recent, WindowedTable[int])
assert_type(recent.windows("Ada"), dict[datetime, int])
recent["Ada"] += 1
rates = app.GlobalTable("rates", default=float)
assert_type(rates["GBP"], float)


async def read() -> None:
    assert_type(await sums.snapshot(), dict[Any, int])
    assert_type(await recent.snapshot(), dict[Any, dict[datetime, int]])
