"""Actors for the suite of hosts. None knows where it runs."""

import asyncio
import inspect
import os
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import Any

from effactor import Actor, ActorRef, AfterIdle, Message, Terminated, handler
from effactor.agents import AgentActor, AgentCard, Task
from effactor.topics import topic

NEWS = topic("news", str)


class TooMuch(Exception):
    def __init__(self, amount: int) -> None:
        super().__init__(f"{amount} is too much")


class TwoArguments(Exception):
    def __init__(self, a: int, b: int) -> None:
        super().__init__(f"{a} and {b}")


@dataclass(frozen=True)
class Add(Message[int, TooMuch]):
    amount: int


@dataclass(frozen=True)
class Do(Message[Any]):
    """Calls a function with the actor, in its handler."""

    function: Callable[[Any], Any]


@dataclass(frozen=True)
class Urgent(Message[int]):
    pass


@dataclass(frozen=True)
class Count(Message[list[int]]):
    upto: int


PID = Do(lambda _: os.getpid())


class Counter(Actor[Add | Do | Count | Urgent], persistent=None):
    envelopes = True

    def __init__(self, log: ActorRef[Any] | None = None) -> None:
        self.total = 0
        self.made = 0
        self.log = log
        self.seen: list[Any] = []

    @handler
    def add(self, message: Add) -> int:
        if message.amount > 1000:
            raise TooMuch(message.amount)
        self.total += message.amount
        return self.total

    @handler(priority=9)
    def urgent(self, message: Urgent) -> int:
        return self.total

    @handler
    async def count(self, message: Count) -> AsyncIterator[int]:
        for number in range(message.upto):
            self.made += 1
            yield number

    @handler
    async def do(self, message: Do) -> Any:
        result = message.function(self)
        if inspect.iscoroutine(result):
            return await result
        return result

    @handler
    async def ended(self, message: Terminated) -> None:
        if self.log is None:
            raise LookupError(message.ref.path)
        await self.log.tell(message.ref.path)

    async def block(self) -> None:
        """Say that the handler runs, and wait until it is cancelled."""
        assert self.log is not None
        try:
            await self.log.tell("blocks")
            await asyncio.Event().wait()
        finally:
            await self.log.tell("unblocked")

    def save_state(self) -> int:
        return self.total

    def load_state(self, state: int) -> None:
        self.total = state


class Hooked(Counter):
    async def say(self, *what: object) -> None:
        assert self.log is not None
        await self.log.ask(" ".join(map(str, what)))

    async def on_started(self) -> None:
        await self.say("started")

    async def on_stopped(self) -> None:
        await self.say("stopped", self.total)

    async def on_pre_restart(self, error: BaseException, message: Any) -> None:
        await self.say("pre_restart", type(error).__name__, type(message).__name__)

    async def on_restart(self, error: BaseException) -> None:
        await self.say("restart", type(error).__name__)


class Cart(Counter, dispatcher="far"):
    def stop_policy(self) -> AfterIdle:
        return AfterIdle(0.5)


class Account(Counter, dispatcher="far", persistent="account"):
    pass


class Reader(Actor[str]):
    def __init__(self, log: ActorRef[Any]) -> None:
        self.log = log

    @handler(topic=NEWS)
    async def read(self, message: str) -> None:
        await self.log.tell(f"{self.context.self_ref.path} read {message}")


class Shout(AgentActor[str, str]):
    card = AgentCard("shout")

    async def execute(self, input: str) -> str:
        if not input:
            raise TwoArguments(1, 2)
        for step in range(20):
            await self.emit_progress(step)
        return input.upper()


class FarShout(Shout, dispatcher="far"):
    pass


class Chief(AgentActor[Any, str]):
    async def execute(self, input: Any) -> str:
        result: Any = await self.context.ask(input, Task("hi"))
        return f"{result.output}!"


class FarChief(Chief, dispatcher="far"):
    pass
