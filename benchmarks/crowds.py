"""Actors that count what they handle: a load tells whether a message was lost."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from benchmarks.actors import (
    Counting,
    CountingState,
    Get,
    Handled,
)
from benchmarks.classic import (
    ClassicActor,
    Direct,
    stop_all,
)
from effactor import ActorSystem


@dataclass(frozen=True, slots=True)
class Crowd:
    """Some actors of one kind.

    Attributes:
        to: Where to send to, one for each: refs, or classic actors.
        counts: What to await for the number of messages that one has handled.
    """

    to: list[Any]
    counts: list[Callable[[], Awaitable[int]]]

    async def handled(self) -> int:
        """Return how many messages they have handled."""
        return sum([await count() for count in self.counts])

    async def stop(self) -> None:
        """Stop them."""
        await stop_all(actor for actor in self.to if isinstance(actor, ClassicActor))
        for ref in self.to:
            if not isinstance(ref, ClassicActor):
                await ref.stop()


async def our_crowd(system: ActorSystem, size: int) -> Crowd:
    """Spawn *size* actors of effactor."""
    refs = [await system.spawn(Counting) for _ in range(size)]
    return Crowd(refs, [partial(ref.ask, Handled()) for ref in refs])


def classic_crowd(
    size: int, start: Callable[[Callable[[Get], Awaitable[int]]], ClassicActor] = Direct
) -> Crowd:
    """Start *size* classic actors, each by calling *start* with its handler."""
    states = [CountingState() for _ in range(size)]
    return Crowd([start(state.get) for state in states], [state.count for state in states])
