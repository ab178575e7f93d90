"""Streams know the type of their items, their failures, and the effects that they need."""

from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Never, assert_type

from effactor import ActorRef, ActorSystem, Effect, Message, Program, fail, free_ask, perform, pure
from effactor.errors import AskFailed, Timeout
from effactor.streams import Channel, Stream, every, received, replies, stream_of
from effactor.topics import Subscription, topic


class TornPage(Exception):
    """A failure that the message declares."""


@dataclass(frozen=True)
class Read(Message[list[str], TornPage]):
    """Its items are texts."""


@dataclass(frozen=True)
class Size(Message[int]):
    """Its reply is a number."""


@dataclass(frozen=True)
class Sql(Effect[int]):
    """An effect of the user's own."""


prices = topic("prices", int)


def sources(ref: ActorRef[Read | Size], lines: AsyncIterator[str]) -> None:
    assert_type(stream_of([1, 2]), Stream[int])
    assert_type(stream_of(lines), Stream[str])
    assert_type(stream_of(Channel[bytes](1)), Stream[bytes])
    assert_type(received(prices), Stream[int])
    assert_type(received(Subscription(prices, group="a")), Stream[int])
    assert_type(replies(ref, Read()), Stream[str, AskFailed | TornPage])
    assert_type(every(1), Stream[int])
    stream_of(1)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


def steps(ref: ActorRef[Size], numbers: Stream[int], texts: Stream[str, TornPage]) -> None:
    assert_type(numbers.map(str), Stream[str])
    assert_type(numbers.filter(bool).take(3), Stream[int])
    assert_type(numbers.scan(lambda so_far, n: f"{so_far}{n}", ""), Stream[str])
    assert_type(numbers.batch(3), Stream[list[int]])
    assert_type(numbers.batch(3, within=1).batch(2), Stream[list[list[int]]])
    assert_type(numbers.flat_map(lambda _: texts), Stream[str, TornPage])
    assert_type(numbers.merge(texts), Stream[int | str, TornPage])
    assert_type((numbers & texts).map(repr), Stream[str, TornPage])
    assert_type(numbers.traverse(lambda _: free_ask(ref, Size())), Stream[int, AskFailed])
    assert_type(numbers.traverse(lambda _: perform(Sql())), Stream[int, Never, Sql])
    assert_type(texts.traverse(lambda _: pure(1), 3), Stream[int, TornPage])
    numbers.map(len)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


def ends(numbers: Stream[int], texts: Stream[str, TornPage], ref: ActorRef[int]) -> object:
    summed: Program[float] = numbers.fold(lambda so_far, n: so_far + n, 0.5)
    listed: Program[list[str], TornPage] = texts.to_list()
    counted: Program[int, TornPage | OSError] = texts.for_each(lambda _: fail(OSError()))
    sent: tuple[Program[int], ...] = (numbers.to(ref), numbers.to(prices), numbers.to(print))
    wrong = texts.to(prices)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    return summed, listed, counted, sent, wrong


async def loops(
    system: ActorSystem, texts: Stream[str, TornPage], needs: Stream[int, Never, Sql]
) -> None:
    async for text in texts:
        assert_type(text, str)
    async for line in system.items(texts.map(str.encode)):
        assert_type(line, bytes)
    # Nobody handles the effect in a loop.
    async for _ in needs:  # type: ignore[misc]  # pyright: ignore[reportGeneralTypeIssues, reportUnknownVariableType]
        pass


def endings(numbers: Stream[int], texts: Stream[str, KeyError]) -> None:
    assert_type(numbers.zip(texts), Stream[tuple[int, str], KeyError])
    assert_type(numbers.timeout(idle=1), Stream[int, Timeout])
    assert_type(texts.ensure(fail(TornPage())), Stream[str, KeyError])
    assert_type(numbers.ensure(perform(Sql()).timeout(5)), Stream[int, Never, Sql])
    assert_type(numbers.refine(OSError).take_while(bool), Stream[int, OSError])
    assert_type(texts.recover_with(lambda _: numbers), Stream[str | int])
