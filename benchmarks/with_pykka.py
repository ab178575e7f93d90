"""pykka: an actor is a thread. Its asks block the thread that asks, and are no coroutines."""

from collections.abc import Sequence
from importlib import import_module
from typing import Any, Final, override

from benchmarks.actors import Get, Handled
from benchmarks.libraries import Library

# By name: type checkers need not find it.
pykka: Any = import_module("pykka")

TIMEOUT: Final = 60.0
"""Seconds after which a benchmark is stopped."""


class Counting(pykka.ThreadingActor):  # type: ignore[misc]  # see `pykka`
    def __init__(self) -> None:
        super().__init__()  # pyright: ignore[reportUnknownMemberType]  # see `pykka`
        self.handled_count = 0

    def on_receive(self, message: Any) -> Any:
        if type(message) is Handled:
            return self.handled_count
        self.handled_count += 1
        return message.number


class Forwarding(pykka.ThreadingActor):  # type: ignore[misc]  # see `pykka`
    def __init__(self, following: Any) -> None:
        super().__init__()  # pyright: ignore[reportUnknownMemberType]  # see `pykka`
        self.following = following

    def on_receive(self, message: Any) -> Any:
        return self.following.ask(message)


class Pykka(Library):
    """The library on PyPI."""

    name = "pykka"

    @override
    async def start(self, count: int) -> list[Any]:
        return [Counting.start() for _ in range(count)]

    @override
    async def stop(self, actors: Sequence[Any]) -> None:
        for stopping in [actor.stop(block=False) for actor in actors]:
            stopping.get(timeout=TIMEOUT)

    @override
    async def __aexit__(self, *_: object) -> None:
        pykka.ActorRegistry.stop_all(timeout=TIMEOUT)

    @override
    async def ask(self, actor: Any, times: int) -> None:
        message = Get(1)
        for _ in range(times):
            actor.ask(message)

    @override
    async def handled(self, actors: Sequence[Any]) -> int:
        return sum(actor.ask(Handled(), timeout=TIMEOUT) for actor in actors)
