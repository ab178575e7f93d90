"""Patch the clocks of the standard library, `time` and `datetime`, to show virtual time.

`time`'s functions are replaced. `datetime.datetime` is written in C and cannot be changed:
in the user's modules the name stands for `VirtualDatetime` during a campaign, which makes
and recognises ordinary datetimes, and differs in `now`, `utcnow` and `today` alone.
From Python 3.15, `date.today` no longer calls `time.time`, so `date` is replaced likewise.
"""

from __future__ import annotations

import datetime as dt
import sys
import time
from functools import partial
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor_interpreters.simulation.sandbox.patches import Patches, current_world
from effactor_interpreters.simulation.sandbox.sets import StandIn

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.simulation.world.world import SimulatedWorld

_REAL = dt.datetime  # that of the standard library, whatever the name stands for elsewhere
_REAL_DATE = dt.date


def _seconds(world: SimulatedWorld) -> float:
    return world.clocks.monotonic_nanoseconds() / 1_000_000_000


def _nanoseconds(world: SimulatedWorld) -> int:
    return world.clocks.monotonic_nanoseconds()


_COUNTERS: Final = ("monotonic", "perf_counter", "process_time", "thread_time")
_CLOCKS: Final[tuple[tuple[str, Callable[[SimulatedWorld], Any]], ...]] = (
    ("time", lambda w: w.clocks.wall_seconds()),
    ("time_ns", lambda w: w.clocks.wall_nanoseconds()),
    *((name, _seconds) for name in _COUNTERS),
    *((f"{name}_ns", _nanoseconds) for name in _COUNTERS),
)


def install(patches: Patches) -> None:
    """Put all clocks on virtual time, where a simulation runs."""
    for name, virtual in _CLOCKS:
        if hasattr(time, name):
            patches.put(time, name, _virtual(getattr(time, name), virtual))
    patches.put_inside(time, "clock_gettime", _of_machine)
    patches.put_inside(time, "clock_gettime_ns", _of_machine_ns)
    for name in ("localtime", "gmtime", "ctime"):
        patches.put_inside(time, name, partial(_broken_down, getattr(time, name)))
    patches.put_inside(time, "asctime", partial(_asctime, time.asctime))
    patches.put_inside(time, "strftime", partial(_strftime, time.strftime))
    patches.put_inside(time, "sleep", _sleep)
    for real, stand_in in _STAND_INS.items():
        patches.put_for_users(real, stand_in)
    patches.put_for_users(dt, _module)


def _virtual(real: Callable[[], Any], virtual: Callable[[SimulatedWorld], Any]) -> Any:
    def read() -> Any:
        world = current_world()
        return real() if world is None else virtual(world)

    return read


def _of_machine(world: SimulatedWorld, clock: int) -> float:
    return world.clocks.wall_seconds() if clock == time.CLOCK_REALTIME else _seconds(world)


def _of_machine_ns(world: SimulatedWorld, clock: int) -> int:
    return world.clocks.wall_nanoseconds() if clock == time.CLOCK_REALTIME else _nanoseconds(world)


def _sleep(world: SimulatedWorld, seconds: float) -> None:
    world.threads.sleep(seconds)


def _asctime(real: Any, _: SimulatedWorld, *moment: Any) -> Any:
    return real(*(moment or (time.localtime(),)))


def _strftime(real: Any, _: SimulatedWorld, form: str, *moment: Any) -> Any:
    return real(form, *(moment or (time.localtime(),)))


def _broken_down(real: Any, world: SimulatedWorld, seconds: float | None = None) -> Any:
    return real(world.clocks.wall_seconds() if seconds is None else seconds)


class VirtualDate(_REAL_DATE, metaclass=StandIn):
    """What the name `date` stands for in the user's modules, during a campaign."""

    @override
    def __new__(cls, *args: Any, **kwargs: Any) -> Any:
        """Make a real one; the inherited `today` still reads `time.time` for a subclass."""
        return _REAL_DATE.__new__(_REAL_DATE if cls is VirtualDate else cls, *args, **kwargs)


class VirtualDatetime(_REAL, metaclass=StandIn):
    """What the name `datetime` stands for in the user's modules, during a campaign."""

    @override
    def __new__(cls, *args: Any, **kwargs: Any) -> Any:
        """Make a real one."""
        return _REAL.__new__(_REAL if cls is VirtualDatetime else cls, *args, **kwargs)

    @override
    @classmethod
    def now(cls, tz: dt.tzinfo | None = None) -> Any:
        """Return the virtual time of day, in a time zone or in the machine's own."""
        world = current_world()
        if world is None:
            return super().now(tz)
        moment = world.now()
        local = moment.astimezone().replace(tzinfo=None) if tz is None else moment.astimezone(tz)
        return cls._like(local)

    @override
    @classmethod
    def today(cls) -> Any:
        """Return the virtual time of day, in the machine's own time zone."""
        return cls.now()

    @override
    @classmethod
    def utcnow(cls) -> Any:
        """Return the virtual time of day in UTC, without a time zone."""
        world = current_world()
        if world is None:
            return super().utcnow()  # pyright: ignore[reportDeprecated]
        return cls._like(world.now().replace(tzinfo=None))

    @classmethod
    def _like(cls, moment: dt.datetime) -> Any:
        if cls is VirtualDatetime:
            return moment
        return cls.combine(moment.date(), moment.timetz())


VirtualDatetime.__module__ = VirtualDate.__module__ = _REAL.__module__
VirtualDatetime.__name__ = VirtualDatetime.__qualname__ = _REAL.__qualname__
VirtualDate.__name__ = VirtualDate.__qualname__ = _REAL_DATE.__qualname__

_STAND_INS: Final[dict[type, type]] = {_REAL: VirtualDatetime}
if sys.version_info >= (3, 15):
    _STAND_INS[_REAL_DATE] = VirtualDate

_module: Final = ModuleType("datetime", dt.__doc__)
vars(_module).update(vars(dt) | {real.__name__: each for real, each in _STAND_INS.items()})
