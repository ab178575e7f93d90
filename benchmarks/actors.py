"""The actors that are measured, and the same handlers on the classic actor."""

import asyncio
from dataclasses import dataclass

from benchmarks.classic import Direct, Dispatching, PlainDirect
from effactor import Actor, Message, actormethod, handler


@dataclass(frozen=True, slots=True)
class Get(Message[int]):
    number: int


@dataclass(frozen=True, slots=True)
class Pause(Message[int]):
    number: int


@dataclass(frozen=True, slots=True)
class Handled(Message[int]):
    """Asks a counting actor how much it has handled."""


class Awaited(Actor[Get | Pause]):
    """Its handlers are `async def`."""

    @handler
    async def get(self, message: Get) -> int:
        return message.number

    @handler
    async def pause(self, message: Pause) -> int:
        await asyncio.sleep(0)
        return message.number


class Plain(Actor[Get]):
    """Its handler is `def`."""

    @handler
    def get(self, message: Get) -> int:
        return message.number


class WithMethod(Actor):
    """The same as `Plain`, but its message class is derived from the method."""

    @actormethod
    def get(self, number: int) -> int:
        return number


class Counting(Actor[Get | Handled]):
    """Its handler is `async def`, and counts what it has handled."""

    def __init__(self) -> None:
        self.handled = 0

    @handler
    async def get(self, message: Get) -> int:
        self.handled += 1
        return message.number

    @handler
    def count(self, message: Handled) -> int:
        return self.handled


class CountingBlocking(Actor[Get | Handled], dispatcher="thread"):
    """The same as `Counting`, but its handlers are `def`, and run in a thread of its own."""

    def __init__(self) -> None:
        self.handled = 0

    @handler
    def get(self, message: Get) -> int:
        self.handled += 1
        return message.number

    @handler
    def count(self, message: Handled) -> int:
        return self.handled


class AwaitedState:
    """What the user writes for a classic actor with `async def` handlers."""

    async def get(self, message: Get) -> int:
        return message.number

    async def pause(self, message: Pause) -> int:
        await asyncio.sleep(0)
        return message.number


class PlainState:
    """What the user writes for a classic actor with `def` handlers."""

    def get(self, message: Get) -> int:
        return message.number


class CountingState:
    """Counts what a classic actor with an `async def` handler has handled."""

    def __init__(self) -> None:
        self.handled = 0

    async def get(self, message: Get) -> int:
        self.handled += 1
        return message.number

    async def count(self) -> int:
        return self.handled


def classic() -> Dispatching:
    """Start a classic actor with `async def` handlers, found by the message's class."""
    state = AwaitedState()
    return Dispatching({Get: state.get, Pause: state.pause})


def classic_direct() -> Direct:
    """Start a classic actor with one `async def` handler and no dispatch."""
    return Direct(AwaitedState().get)


def classic_plain_direct() -> PlainDirect:
    """Start a classic actor with one `def` handler and no dispatch."""
    return PlainDirect(PlainState().get)


class Computing(Actor[Get]):
    """Its handler keeps a core busy."""

    @handler
    def get(self, message: Get) -> int:
        return sum(number * number for number in range(message.number))


def echo(message: Get) -> int:
    """Do what `Plain` does, for an executor."""
    return message.number


class Echo:
    """Does what `Plain` does, as a Ray actor."""

    def get(self, message: Get) -> int:
        return message.number
