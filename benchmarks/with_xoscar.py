"""xoscar: its pool of actors lives in this process and on this loop, without sub-processes."""

from collections.abc import Sequence
from importlib import import_module
from itertools import count as counting_from
from typing import Any, Self, override

from benchmarks.actors import Get
from benchmarks.libraries import Library

# By name: only the environment of the benchmarks has it.
xoscar: Any = import_module("xoscar")


class Counting(xoscar.Actor):  # type: ignore[misc]  # see `xoscar`
    def __init__(self) -> None:
        super().__init__()  # pyright: ignore[reportUnknownMemberType]  # see `xoscar`
        self.handled_count = 0

    async def get(self, message: Get) -> int:
        self.handled_count += 1
        return message.number

    def count(self) -> int:
        return self.handled_count


class Xoscar(Library):
    """The library on PyPI."""

    name = "xoscar"

    def __init__(self) -> None:
        self._numbers = counting_from()
        self._pool: Any = None

    @override
    async def __aenter__(self) -> Self:
        self._pool = await xoscar.create_actor_pool("127.0.0.1", n_process=0)
        return self

    @override
    async def __aexit__(self, *_: object) -> None:
        await self._pool.stop()

    async def _create(self, actor: Any, *arguments: Any) -> Any:
        return await xoscar.create_actor(
            actor,
            *arguments,
            address=self._pool.external_address,
            uid=f"actor-{next(self._numbers)}",
        )

    async def _local(self, actor: Any, *arguments: Any) -> Any:
        """Start an actor, and return the quicker ref, which skips the pool's messages."""
        return await xoscar.actor_ref(await self._create(actor, *arguments))

    @override
    async def start(self, count: int) -> list[Any]:
        return [await self._local(Counting) for _ in range(count)]

    @override
    async def stop(self, actors: Sequence[Any]) -> None:
        for actor in actors:
            await xoscar.destroy_actor(actor)

    @override
    async def ask(self, actor: Any, times: int) -> None:
        message = Get(1)
        for _ in range(times):
            await actor.get(message)

    @override
    async def handled(self, actors: Sequence[Any]) -> int:
        return sum([await actor.count() for actor in actors])
