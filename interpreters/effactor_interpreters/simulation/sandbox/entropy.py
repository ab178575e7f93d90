"""Patch the randomness of the standard library, `random`, `os.urandom`, `uuid`, to use the seed."""

from __future__ import annotations

import asyncio
import os
import random
import uuid
from _random import Random as Generator
from functools import lru_cache, partial
from hashlib import sha512
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from effactor_interpreters.simulation.sandbox.patches import Patches
    from effactor_interpreters.simulation.world.world import SimulatedWorld


_GREGORIAN: Final = 0x01B21DD213814000
"""Intervals of 100 ns between the epochs of UUIDs and of Unix (RFC 9562, 5.1)."""

_MULTICAST: Final = 1 << 40
"""The bit that tells a node number drawn at random from that of a network card (6.10)."""

_SEED_BITS: Final = 256

_generator: Any = random._inst  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
_seed_generator: Any = Generator.seed

# Versions 6 and 7 (Python 3.14) go on where the latest one ended, also in the next run.
_LATEST: Final = tuple(
    name
    for name in ("_last_timestamp", "_last_timestamp_v6", "_last_timestamp_v7")
    if hasattr(uuid, name)
)


def install(patches: Patches) -> None:
    """Draw from the seed, where a simulation runs."""
    patches.put_inside(os, "urandom", _bytes)
    patches.put(random, "_urandom", os.urandom)
    patches.put_inside(os, "getrandom", _bytes)
    patches.put_inside(random.Random, "seed", partial(_seed, random.Random.seed))
    # The module's own is bound to its generator: it would not see the one above.
    patches.put_inside(random, "seed", partial(_seed_module, random.seed))
    patches.put_inside(uuid, "uuid1", _uuid1)
    patches.put_inside(asyncio, "as_completed", partial(_as_completed, asyncio.as_completed))
    patches.put_inside(asyncio, "all_tasks", partial(_all_tasks, asyncio.all_tasks))


def _all_tasks(real: Any, _: SimulatedWorld, loop: Any = None) -> set[Any]:
    """Insert tasks by their numbers: where hashes collide, asyncio's order depends on past runs."""
    return set(sorted(real(loop), key=hash))  # noqa: C414


def _as_completed(real: Any, _: SimulatedWorld, fs: Any, *, timeout: float | None = None) -> Any:
    """Begin bare coroutines in their order: asyncio's is that of their addresses."""
    if not asyncio.iscoroutine(fs):
        fs = [asyncio.ensure_future(each) for each in dict.fromkeys(fs)]
    return real(fs, timeout=timeout)


def seed_module(seed: int) -> None:
    """Let the functions of the module `random` draw from the seed of a run."""
    # What `random.seed` does with a text, without the calls on the way.
    text = f"{seed}:module".encode()
    _seed_generator(_generator, int.from_bytes(text + sha512(text).digest(), "big"))
    _generator.gauss_next = None


def module_was_drawn(seed: int) -> bool:
    """Tell whether anybody has drawn from the module `random` since it was seeded.

    To compare the next number takes less time than `getstate`. It is used up by that, so this
    is for the end of a run.
    """
    number: int = _generator.getrandbits(64)
    return number != _first_number(seed)


@lru_cache(maxsize=4096)
def _first_number(seed: int) -> int:
    seed_module(seed)
    number: int = _generator.getrandbits(64)
    return number


def forget() -> None:
    """Let the next UUID be the first of its run."""
    for name in _LATEST:
        setattr(uuid, name, None)


def _bytes(world: SimulatedWorld, size: int, *_flags: int) -> bytes:
    return world.chance.of_handlers.randbytes(size)


def _seed(real: Any, world: SimulatedWorld, self: Any, a: Any = None, version: int = 2) -> None:
    _seed_module(partial(real, self), world, a, version)


def _seed_module(real: Any, world: SimulatedWorld, a: Any = None, version: int = 2) -> None:
    real(world.chance.of_handlers.getrandbits(_SEED_BITS) if a is None else a, version)


def _uuid1(
    world: SimulatedWorld, node: int | None = None, clock_seq: int | None = None
) -> uuid.UUID:
    draw = world.chance.of_handlers.getrandbits
    # Time stands still within a step: chance alone tells its UUIDs apart.
    node = draw(48) | _MULTICAST if node is None else node
    clock_seq = draw(14) if clock_seq is None else clock_seq
    ticks = world.clocks.wall_nanoseconds() // 100 + _GREGORIAN
    return uuid.UUID(
        fields=(
            ticks & 0xFFFFFFFF,
            (ticks >> 32) & 0xFFFF,
            (ticks >> 48) & 0x0FFF,
            (clock_seq >> 8) & 0x3F,
            clock_seq & 0xFF,
            node,
        ),
        version=1,
    )
