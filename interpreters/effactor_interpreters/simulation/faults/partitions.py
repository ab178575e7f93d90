"""List the ways to partition a network into two groups, for faults that a budget permits.

A few actors can be parted in few ways, and all are offered. The ways double with each further
actor, so of more actors some ways are drawn: random ones are halves more or less, which is what
Jepsen's tests of clusters cut, too.
"""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Final

from effactor.faults._sides import BOTH_WAYS, ONE_WAY
from effactor_interpreters.simulation.faults.state import Cut

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from effactor_interpreters.simulation.events.events import Event, Key

FEW: Final = 4
"""Actors of which all ways are offered."""

_DRAWN: Final = 3


def _drawn(ways: int, seed: str) -> list[int]:
    drawn = random.Random(seed)  # faults are no secrets
    return list(dict.fromkeys(drawn.randrange(1, ways) for _ in range(_DRAWN)))


def splits(
    actors: Sequence[str], messages: Sequence[Event], seed: str
) -> Iterator[tuple[str, tuple[Key, ...]]]:
    """List ways to part actors into two groups. Actors in neither group still reach all."""
    ways = 1 << max(0, len(actors) - 1)  # the last one's side needs no choice
    chosen = list(range(1, ways)) if len(actors) <= FEW else _drawn(ways, seed)
    for way in chosen:
        one = " ".join(path for n, path in enumerate(actors) if way >> n & 1)
        other = " ".join(path for n, path in enumerate(actors) if not way >> n & 1)
        for detail in (
            f"{one} {BOTH_WAYS} {other}",
            f"{one} {ONE_WAY} {other}",
            f"{other} {ONE_WAY} {one}",
        ):
            cut = Cut.read(detail)
            held = tuple(each.key for each in messages if cut.cuts(each.source, each.target))
            if held:
                yield detail, held
