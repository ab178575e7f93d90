"""Let `time` and `datetime` show virtual time, and `random`, `os.urandom`, `uuid` use the seed.

`time`'s functions are replaced, and so are `now`, `utcnow` and `today` in the classes of `datetime`
themselves. So all modules of a process read one clock, and all other threads read the real one.

This uses private names of `random`, which `install` checks, and those of `uuid` that this Python
has.

Rejected:

* The library time-machine: it moves the clock of all threads, and leaves `time.monotonic` real.
* A subclass in place of the name `datetime`: libraries that ask for the exact class must keep the
  real one, and with it a second clock.
"""

from __future__ import annotations

import asyncio
import datetime as dt
import os
import random
import time
import uuid
from _random import Random as Generator
from functools import lru_cache, partial
from hashlib import sha512
from typing import TYPE_CHECKING, Any, Final

from effactor._internal.private_names import PYTHON, Defined, PrivateNames, Used
from effactor_interpreters.simulation.internals.patches import Patches, added
from effactor_interpreters.simulation.sandbox.threads.scheduler import (
    SimulatedThreads,
    current_threads,
)
from effactor_interpreters.simulation.world.actor_clocks import current_clocks
from effactor_interpreters.simulation.world.randomness import current_randomness

if TYPE_CHECKING:
    from effactor_interpreters.simulation.world.actor_clocks import Clocks
    from effactor_interpreters.simulation.world.randomness import Randomness

_RANDOM: Final = PrivateNames(
    "the simulator", PYTHON, Defined("random", "_inst"), Used("random:SystemRandom", "_urandom")
)


_REAL_NOW: Final = vars(dt.datetime)["now"]
_WALL: Final = getattr(time, "CLOCK_REALTIME", 0)


def _seconds(clocks: Clocks) -> float:
    return clocks.monotonic_nanoseconds() / 1_000_000_000


def _nanoseconds(clocks: Clocks) -> int:
    return clocks.monotonic_nanoseconds()


def install(patches: Patches) -> None:
    """Put all clocks on virtual time and draw from the seed, where a simulation runs."""
    _RANDOM.check()
    patches.put_inside(current_clocks, time, "time", partial(_of_machine, clock=_WALL))
    patches.put_inside(current_clocks, time, "time_ns", partial(_of_machine_ns, clock=_WALL))
    for name in ("monotonic", "perf_counter", "process_time", "thread_time"):
        patches.put_inside(current_clocks, time, name, _seconds)
        patches.put_inside(current_clocks, time, f"{name}_ns", _nanoseconds)
    patches.put_inside(current_clocks, time, "clock_gettime", _of_machine)
    patches.put_inside(current_clocks, time, "clock_gettime_ns", _of_machine_ns)
    for name in ("localtime", "gmtime", "ctime"):
        patches.put_inside(current_clocks, time, name, partial(_broken_down, getattr(time, name)))
    patches.put_inside(current_clocks, time, "asctime", partial(_asctime, time.asctime))
    patches.put_inside(current_clocks, time, "strftime", partial(_strftime, time.strftime))
    patches.put_inside(current_threads, time, "sleep", SimulatedThreads.sleep)
    patches.put_in_c_class(dt.datetime, "now", classmethod(_now))
    patches.put_in_c_class(dt.datetime, "utcnow", classmethod(_utcnow))
    patches.put_in_c_class(dt.date, "today", classmethod(_today))
    _install_entropy(patches)


def _of_machine(clocks: Clocks, clock: int) -> float:
    return clocks.wall_seconds() if clock == _WALL else _seconds(clocks)


def _of_machine_ns(clocks: Clocks, clock: int) -> int:
    return clocks.wall_nanoseconds() if clock == _WALL else _nanoseconds(clocks)


def _asctime(real: Any, _: Clocks, *moment: Any) -> Any:
    return real(*(moment or (time.localtime(),)))


def _strftime(real: Any, _: Clocks, form: str, *moment: Any) -> Any:
    return real(form, *(moment or (time.localtime(),)))


def _broken_down(real: Any, clocks: Clocks, seconds: float | None = None) -> Any:
    return real(clocks.wall_seconds() if seconds is None else seconds)


def _now(cls: type[dt.datetime], tz: dt.tzinfo | None = None) -> dt.datetime:
    clocks = current_clocks.get()
    if clocks is None:
        real: dt.datetime = _REAL_NOW.__get__(None, cls)(tz)
        return real
    seconds, nanoseconds = divmod(clocks.wall_nanoseconds(), 1_000_000_000)
    return cls.fromtimestamp(seconds, tz).replace(microsecond=nanoseconds // 1000)


def _utcnow(cls: type[dt.datetime]) -> dt.datetime:
    return _now(cls, dt.UTC).replace(tzinfo=None)


def _today(cls: type[dt.date]) -> dt.date:
    """Do what the real one does up to Python 3.14; later, it reads the clock in C."""
    return cls.fromtimestamp(time.time())


_GREGORIAN: Final = 0x01B21DD213814000
"""Intervals of 100 ns between the epochs of UUIDs and of Unix (RFC 9562, 5.1)."""

_MULTICAST: Final = 1 << 40
"""The bit that tells a node number drawn at random from that of a network card (6.10)."""

_SEED_BITS: Final = 256
"""Drawn for a generator that would take its seed from the operating system."""

_generator: Any = vars(random).get("_inst")  # If it is missing, `install` says so.
_seed_generator: Any = Generator.seed


# Versions 6 and 7 (Python 3.14) continue where the latest one ended, also in the next run.
_LATEST: Final = vars(uuid).keys() & {"_last_timestamp", "_last_timestamp_v6", "_last_timestamp_v7"}


def _install_entropy(patches: Patches) -> None:
    patches.put_inside(current_randomness, os, "urandom", _bytes)
    patches.put(random, "_urandom", os.urandom)
    patches.put_inside(current_randomness, os, "getrandom", _bytes)
    patches.put_inside(
        current_randomness, random.Random, "seed", partial(_seed, random.Random.seed)
    )
    # The module's own is bound to its generator: it would not see the one above.
    patches.put_inside(current_randomness, random, "seed", partial(_seed_module, random.seed))
    patches.put_inside(current_randomness, uuid, "uuid1", _uuid1)
    patches.put_inside(
        current_randomness, asyncio, "as_completed", partial(_as_completed, asyncio.as_completed)
    )
    patches.put_inside(
        current_randomness, asyncio, "all_tasks", partial(_all_tasks, asyncio.all_tasks)
    )


def _all_tasks(real: Any, _: Randomness, loop: Any = None) -> set[Any]:
    """Insert tasks by their numbers: where hashes collide, asyncio's order depends on past runs."""
    return set(sorted(real(loop), key=hash))  # noqa: C414


def _as_completed(real: Any, _: Randomness, fs: Any, *, timeout: float | None = None) -> Any:
    """Begin bare coroutines in their order: asyncio's is that of their addresses."""
    if not asyncio.iscoroutine(fs):
        fs = [asyncio.ensure_future(each) for each in dict.fromkeys(fs)]
    return real(fs, timeout=timeout)


def begin_run(seed: int) -> None:
    """Let nothing of an earlier run show in this one."""
    added.clear()
    for name in _LATEST:
        setattr(uuid, name, None)
    _seed_random(seed)


def _seed_random(seed: int) -> None:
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
    _seed_random(seed)
    number: int = _generator.getrandbits(64)
    return number


def _bytes(chance: Randomness, size: int, *_flags: int) -> bytes:
    return chance.generator("entropy").randbytes(size)


def _seed(real: Any, chance: Randomness, self: Any, a: Any = None, version: int = 2) -> None:
    _seed_module(partial(real, self), chance, a, version)


def _seed_module(real: Any, chance: Randomness, a: Any = None, version: int = 2) -> None:
    real(chance.generator("entropy").getrandbits(_SEED_BITS) if a is None else a, version)


def _uuid1(chance: Randomness, node: int | None = None, clock_seq: int | None = None) -> uuid.UUID:
    draw = chance.generator("entropy").getrandbits
    # Time stands still within a step: chance alone tells its UUIDs apart.
    # The widths of the fields are those of RFC 9562, 5.1.
    node = draw(48) | _MULTICAST if node is None else node
    clock_seq = draw(14) if clock_seq is None else clock_seq
    clocks = current_clocks.get()
    assert clocks is not None
    ticks = clocks.wall_nanoseconds() // 100 + _GREGORIAN
    moment = ticks & 0xFFFFFFFF, (ticks >> 32) & 0xFFFF, (ticks >> 48) & 0x0FFF
    return uuid.UUID(fields=(*moment, (clock_seq >> 8) & 0x3F, clock_seq & 0xFF, node), version=1)
