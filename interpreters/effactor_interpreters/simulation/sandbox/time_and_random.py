"""Patch `time` and `datetime` to use virtual time, and seed `random`, `os.urandom`, `uuid`.

`time`'s functions are replaced, and so are `now`, `utcnow` and `today` in the classes of `datetime`
themselves. So all simulated code reads the same clock, while threads outside of the simulation read
the real clock. The body of a durable workflow may use none of this: see `impure_bodies`.

This uses private names of `random`, which `install` checks, and the private timestamps of `uuid`
where they exist. We need them until these modules have public ways to replace their entropy source
and reset their state:
https://github.com/python/cpython/blob/v3.14.8/Lib/random.py
https://github.com/python/cpython/blob/v3.14.8/Lib/uuid.py

Rejected:

* The library time-machine: it moves the clock of all threads, and leaves `time.monotonic` real.
* A subclass in place of the name `datetime`: libraries that ask for the exact class must keep the
  real one, and with it a second clock.
"""

import asyncio
import datetime as dt
import os
import random
import time
import timeit
import uuid
from _random import Random as Generator
from collections import abc
from collections.abc import Callable
from functools import lru_cache, partial, update_wrapper
from hashlib import sha512
from typing import Any, Final, final, override

from effactor._internal.context_managers import contextmanager
from effactor._internal.private_names import PYTHON, Defined, PrivateNames, Used
from effactor_interpreters.simulation.internals.current import is_simulated
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.sandbox.impure_bodies import (
    CLOCK,
    RANDOM,
    SLEEP,
    refuse_in_durable_body,
)
from effactor_interpreters.simulation.sandbox.threads.calls import as_seconds
from effactor_interpreters.simulation.sandbox.threads.scheduler import (
    SimulatedThreads,
    current_threads,
)
from effactor_interpreters.simulation.world.actor_clocks import Clocks, current_clocks
from effactor_interpreters.simulation.world.randomness import Randomness, current_randomness

_RANDOM: Final = PrivateNames(
    "the simulator", PYTHON, Defined("random", "_inst"), Used("random:SystemRandom", "_urandom")
)


_WALL: Final = getattr(time, "CLOCK_REALTIME", 0)


def _seconds(clocks: Clocks) -> float:
    refuse_in_durable_body(CLOCK)
    return clocks.monotonic_nanoseconds() / 1_000_000_000


def _nanoseconds(clocks: Clocks) -> int:
    refuse_in_durable_body(CLOCK)
    return clocks.monotonic_nanoseconds()


def install(patches: Patches) -> None:
    """Patch the standard library so that simulated code gets virtual time and seeded randomness."""
    _RANDOM.check()
    patches.put_inside(current_clocks, time, "time", partial(_of_machine, clock=_WALL))
    patches.put_inside(current_clocks, time, "time_ns", partial(_of_machine_ns, clock=_WALL))
    for name in ("monotonic", "perf_counter", "process_time", "thread_time"):
        patches.put_inside(current_clocks, time, name, _seconds)
        patches.put_inside(current_clocks, time, f"{name}_ns", _nanoseconds)
    patches.put(timeit, "default_timer", time.perf_counter)
    patches.put_inside(current_clocks, time, "clock_gettime", _of_machine)
    patches.put_inside(current_clocks, time, "clock_gettime_ns", _of_machine_ns)
    for name in ("localtime", "gmtime", "ctime"):
        patches.put_inside(current_clocks, time, name, partial(_broken_down, getattr(time, name)))
    patches.put_inside(current_clocks, time, "asctime", partial(_asctime, time.asctime))
    patches.put_inside(current_clocks, time, "strftime", partial(_strftime, time.strftime))
    patches.put_inside(
        current_clocks, asyncio.Timeout, "when", partial(_deadline, asyncio.Timeout.when)
    )
    patches.put_inside(current_threads, time, "sleep", _sleep)
    patches.put_inside(current_clocks, os, "times", _times)
    now = _now_or(vars(dt.datetime)["now"])
    patches.put_in_c_class(dt.datetime, "now", classmethod(now))
    patches.put_in_c_class(dt.datetime, "utcnow", classmethod(partial(_utcnow, now)))
    patches.put_in_c_class(dt.date, "today", classmethod(_today))
    _install_entropy(patches)


def _of_machine(clocks: Clocks, clock: int) -> float:
    refuse_in_durable_body(CLOCK)
    return clocks.wall_seconds() if clock == _WALL else _seconds(clocks)


def _of_machine_ns(clocks: Clocks, clock: int) -> int:
    refuse_in_durable_body(CLOCK)
    return clocks.wall_nanoseconds() if clock == _WALL else _nanoseconds(clocks)


def _times(clocks: Clocks) -> os.times_result:
    seconds = _seconds(clocks)
    return os.times_result((seconds, 0.0, 0.0, 0.0, seconds))


def _deadline(real: Any, clocks: Clocks, timeout: asyncio.Timeout) -> Any:
    clocks.untried_delays.on_deadline_read()
    return real(timeout)


def _asctime(real: Any, _: Clocks, *moment: Any) -> Any:
    return real(*(moment or (time.localtime(),)))


def _strftime(real: Any, _: Clocks, form: str, *moment: Any) -> Any:
    return real(form, *(moment or (time.localtime(),)))


def _broken_down(real: Any, clocks: Clocks, seconds: float | None = None) -> Any:
    return real(_of_machine(clocks, _WALL) if seconds is None else seconds)


def _sleep(threads: SimulatedThreads, seconds: float) -> None:
    refuse_in_durable_body(SLEEP)
    threads.sleep(as_seconds(seconds))


def _now_or(real: classmethod[dt.datetime, ..., dt.datetime]) -> Callable[..., dt.datetime]:
    """Return a replacement of `datetime.now` that calls *real* outside of the simulation."""

    def now(cls: type[dt.datetime], tz: dt.tzinfo | None = None) -> dt.datetime:
        clocks = current_clocks.get()
        if clocks is None:
            return real.__get__(None, cls)(tz)
        refuse_in_durable_body(CLOCK)
        seconds, nanoseconds = divmod(clocks.wall_nanoseconds(), 1_000_000_000)
        return cls.fromtimestamp(seconds, tz).replace(microsecond=nanoseconds // 1000)

    return now


def _utcnow(now: Callable[..., dt.datetime], cls: type[dt.datetime]) -> dt.datetime:
    return now(cls, dt.UTC).replace(tzinfo=None)


def _today(cls: type[dt.date]) -> dt.date:
    """Implement `date.today` with `time.time`, so that it follows virtual time.

    After Python 3.14, the real `date.today` reads the system clock directly. We need this patch as
    long as it does:
    https://github.com/python/cpython/pull/130980
    """
    return cls.fromtimestamp(time.time())


_GREGORIAN: Final = 0x01B21DD213814000
"""The offset between the UUID epoch and the Unix epoch, in units of 100 ns (RFC 9562, 5.1)."""

_MULTICAST: Final = 1 << 40
"""The bit that marks a UUID's node as random instead of a MAC address (RFC 9562, 6.10)."""

_SEED_BITS: Final = 256
"""The size of the seed that we supply when a generator would seed itself from the OS."""

# The global `Random` instance. `install` raises a clear error if it is missing.
_generator: Any = vars(random).get("_inst")
_seed_generator: Any = Generator.seed


# `uuid` remembers the last timestamp that it used for each of the versions 1, 6 and 7. We reset
# these globals so that a run affects neither the next run nor the code around it.
# https://github.com/python/cpython/blob/v3.14.0/Lib/uuid.py
_UUID_TIMESTAMP_GLOBALS: Final = vars(uuid).keys() & {
    "_last_timestamp",
    "_last_timestamp_v6",
    "_last_timestamp_v7",
    "_last_counter_v7",
}


@final
class _CheckedDraw:
    """A method of the global generator, which the body of a durable workflow must not call.

    It has the method's name and is equal to it. So `free_call(random.random)` is the same step in a
    journal and for `sim.answer`, whether it was built before the patches or after.
    """

    def __init__(self, name: str) -> None:
        self.real: Final[Callable[..., float]] = getattr(Generator, name).__get__(
            _generator, Generator
        )
        update_wrapper(self, self.real)

    def __call__(self, *args: int) -> float:
        if is_simulated():
            refuse_in_durable_body(RANDOM)
        return self.real(*args)

    @override
    def __eq__(self, other: object) -> bool:
        return other is self or other == self.real

    @override
    def __hash__(self) -> int:
        return hash(self.real)


# All other functions of `random` are methods of the global generator that call these two.
_CHECKED_DRAWS: Final = {name: _CheckedDraw(name) for name in ("random", "getrandbits")}


def _install_entropy(patches: Patches) -> None:
    patches.put_inside(current_randomness, os, "urandom", _bytes)
    patches.put(random, "_urandom", os.urandom)
    patches.put_inside(current_randomness, os, "getrandom", _bytes)
    patches.put_inside(
        current_randomness, random.Random, "seed", partial(_seed, random.Random.seed)
    )
    # `random.seed` is an already bound method, so patching `Random.seed` does not affect it.
    patches.put_inside(current_randomness, random, "seed", partial(_seed_module, random.seed))
    for name, draw in _CHECKED_DRAWS.items():
        patches.put(_generator, name, draw)
        # Leave the function alone if a test has replaced it with a mock.
        if getattr(random, name) == draw.real:
            patches.put(random, name, draw)
    patches.put_inside(current_randomness, uuid, "uuid1", _uuid1)
    patches.put_inside(current_randomness, uuid, "getnode", _node)
    patches.put_inside(
        current_randomness, asyncio, "as_completed", partial(_as_completed, asyncio.as_completed)
    )
    patches.put_inside(
        current_randomness, asyncio, "all_tasks", partial(_all_tasks, asyncio.all_tasks)
    )


def _all_tasks(real: Any, _: Randomness, loop: Any = None) -> set[Any]:
    """Replace `asyncio.all_tasks` with a version whose iteration order is reproducible.

    When hashes collide, a set's order depends on insertion order, which in asyncio depends on
    earlier runs. We need this as long as asyncio keeps some tasks in a global set:
    https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/tasks.py
    """
    return set(sorted(real(loop), key=hash))  # noqa: C414


def _as_completed(real: Any, _: Randomness, fs: Any, *, timeout: float | None = None) -> Any:
    """Replace `asyncio.as_completed` with a version that starts coroutines in the given order.

    asyncio starts them in set order, which depends on memory addresses. This patch can be removed
    once asyncio keeps the order:
    https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/tasks.py
    """
    if not asyncio.iscoroutine(fs):
        fs = [asyncio.ensure_future(each) for each in dict.fromkeys(fs)]
    return real(fs, timeout=timeout)


def begin_run(seed: int) -> None:
    """Reset the global state of `random` and `uuid` for a new run."""
    for name in _UUID_TIMESTAMP_GLOBALS:
        setattr(uuid, name, None)
    # This is a faster, inlined version of `random.seed(text)`.
    _seed_generator(_generator, _seed_of_module(seed))
    _generator.gauss_next = None


@contextmanager
def separate_uuid_timestamps() -> abc.Generator[None]:
    """Keep the timestamps that `uuid` remembers in the block apart from those around it.

    `uuid` never goes back in time, so otherwise the later of the two clocks would win.
    """
    variables = uuid.__dict__
    outer = {name: variables[name] for name in _UUID_TIMESTAMP_GLOBALS}
    variables.update(dict.fromkeys(outer))
    try:
        yield
    finally:
        variables.update(outer)


def _seed_of_module(seed: int) -> int:
    """Derive the seed of the `random` module's global generator from the run's *seed*."""
    text = f"{seed}:module".encode()
    return int.from_bytes(text + sha512(text).digest(), "big")


def was_global_random_used(seed: int) -> bool:
    """Return whether the global `random` generator has been used since it was seeded.

    We compare its next number, which is faster than `getstate`. That consumes the number, so call
    this only at the end of a run.
    """
    return Generator.getrandbits(_generator, 64) != _first_number(seed)


@lru_cache(maxsize=4096)
def _first_number(seed: int) -> int:
    # Leave the global generator alone, because the hooks of the final stop may still use it.
    return Generator(_seed_of_module(seed)).getrandbits(64)


def _bytes(randomness: Randomness, size: int, *_flags: int) -> bytes:
    refuse_in_durable_body(RANDOM)
    return randomness.generator("entropy").randbytes(size)


def _seed(real: Any, randomness: Randomness, self: Any, a: Any = None, version: int = 2) -> None:
    _seed_module(partial(real, self), randomness, a, version)


def _seed_module(real: Any, randomness: Randomness, a: Any = None, version: int = 2) -> None:
    if a is None:
        refuse_in_durable_body(RANDOM)
        a = randomness.generator("entropy").getrandbits(_SEED_BITS)
    real(a, version)


def _node(_: Randomness) -> int:
    """Replace the hardware address, which `uuid6` contains and which differs between machines."""
    return _MULTICAST


def _uuid1(
    randomness: Randomness, node: int | None = None, clock_seq: int | None = None
) -> uuid.UUID:
    refuse_in_durable_body(RANDOM)
    draw = randomness.generator("entropy").getrandbits
    # Virtual time stands still within a step, so only the random fields make these UUIDs unique.
    # The field widths are from RFC 9562, 5.1.
    node = draw(48) | _MULTICAST if node is None else node
    clock_seq = draw(14) if clock_seq is None else clock_seq
    clocks = current_clocks.require()
    ticks = clocks.wall_nanoseconds() // 100 + _GREGORIAN
    moment = ticks & 0xFFFFFFFF, (ticks >> 32) & 0xFFFF, (ticks >> 48) & 0x0FFF
    return uuid.UUID(fields=(*moment, (clock_seq >> 8) & 0x3F, clock_seq & 0xFF, node), version=1)
