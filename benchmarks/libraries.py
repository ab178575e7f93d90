"""What the benchmarks need of an actor library, and effactor's own.

The handlers are alike: `async def` where the library has it, a field of a message is
answered, what was handled is counted.
"""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import Any, Self, override

from benchmarks.actors import Counting, CountingBlocking, Get, Handled
from effactor import ActorSystem


class Library(ABC):
    """A library of actors; use it as `async with Library() as library`."""

    name: str

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        return None

    @abstractmethod
    async def start(self, count: int) -> list[Any]:
        """Start actors that count."""

    @abstractmethod
    async def stop(self, actors: Sequence[Any]) -> None:
        """Stop actors, and wait for their ends."""

    @abstractmethod
    async def ask(self, actor: Any, times: int) -> None:
        """Ask one by one."""

    @abstractmethod
    async def handled(self, actors: Sequence[Any]) -> int:
        """Return how many messages the actors have handled."""


class Effactor(Library):
    """This library."""

    name = "effactor"

    def __init__(self) -> None:
        self._system = ActorSystem("libraries")

    @override
    async def __aexit__(self, *_: object) -> None:
        await self._system.shutdown()

    @override
    async def start(self, count: int) -> list[Any]:
        return [await self._system.spawn(Counting) for _ in range(count)]

    @override
    async def stop(self, actors: Sequence[Any]) -> None:
        for ref in actors:
            await ref.stop()
        for ref in actors:
            await ref.join()

    @override
    async def ask(self, actor: Any, times: int) -> None:
        message = Get(1)
        for _ in range(times):
            await actor.ask(message)

    @override
    async def handled(self, actors: Sequence[Any]) -> int:
        return sum([await actor.ask(Handled()) for actor in actors])


class BlockingEffactor(Effactor):
    """This library in a synchronous program: each actor has a thread, and a plain thread asks."""

    @override
    async def start(self, count: int) -> list[Any]:
        return [await self._system.spawn(CountingBlocking) for _ in range(count)]

    @override
    async def ask(self, actor: Any, times: int) -> None:
        await asyncio.to_thread(self._ask_in_thread, actor, times)

    def _ask_in_thread(self, actor: Any, times: int) -> None:
        message = Get(1)
        for _ in range(times):
            actor.ask_threadsafe(message).result()


class EffactorWithBlockOn(BlockingEffactor):
    """The same, but the thread asks with `block_on`, which also needs a task."""

    name = "effactor with block_on"

    @override
    def _ask_in_thread(self, actor: Any, times: int) -> None:
        message = Get(1)
        for _ in range(times):
            self._system.block_on(actor.ask(message))
