"""Run a script on asyncio and the live runtime, but with clocks that ignore the machine's speed.

The clocks advance by a fixed amount whenever they are read, and jump to the end of each wait. So a
timer of half a second never fires early on a busy machine, and waiting costs no time.

That needs a process with one thread, because the clocks would jump while another thread works.
SQLite's commits, for which effactor has a thread, happen at once instead.

Rejected: effactor's `VirtualLoop`. The scripts call `asyncio.run` as a user does, and a durable run
also reads the time of day.
"""

import asyncio
import math
import selectors
import sys
import time
from collections.abc import Callable
from datetime import UTC, datetime, tzinfo
from sqlite3 import Connection
from typing import Final

_EPOCH: Final = datetime(2030, 6, 1, tzinfo=UTC).timestamp()
_SECONDS_PER_READING: Final = 1e-5
"""Without it, a program that is always busy would never see its timers become due."""


class _Clock:
    def __init__(self, limit: float, stop: Callable[[], object]) -> None:
        self._seconds = 0.0
        self._limit = limit
        self._stop = stop

    def sleep(self, seconds: float) -> None:
        self._seconds += seconds
        if self._seconds > self._limit:
            self._stop()

    def monotonic(self) -> float:
        self.sleep(_SECONDS_PER_READING)
        return self._seconds

    def time(self) -> float:
        return _EPOCH + self.monotonic()

    def now(self, tz: tzinfo | None = None) -> datetime:
        return datetime.fromtimestamp(self.time(), tz)


class _CommitAtOnce:
    """Takes the place of effactor's `CommitThread`."""

    def commit(self, connection: Connection) -> asyncio.Future[None]:
        connection.commit()
        return asyncio.ensure_future(asyncio.sleep(0))

    def close(self) -> None:
        """Do nothing, because no commit is pending."""


def _replace_everywhere(real: object, replacement: object) -> None:
    """Replace a function in each module, also where `from time import ...` has bound it."""
    for module in list(sys.modules.values()):
        names = getattr(module, "__dict__", {})
        for name in [name for name, value in names.items() if value is real]:
            names[name] = replacement


def use_virtual_time(limit: float, stop: Callable[[], object]) -> None:
    """Replace the clocks for the rest of this process, and call *stop* after *limit* seconds.

    An event loop that waits without a timer would wait forever, so that also calls *stop*.
    """
    # `step_counter` must be ready before effactor is imported.
    from effactor_interpreters.simulation.internals.patches import Patches
    from effactor_interpreters.storage.sqlite import database as sqlite

    clock = _Clock(limit, stop)

    class Selector(selectors.DefaultSelector):
        def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
            events = super().select(0)
            if not events:
                clock.sleep(math.inf if timeout is None else timeout)
            return events

    _replace_everywhere(time.sleep, clock.sleep)
    _replace_everywhere(time.time, clock.time)
    _replace_everywhere(time.monotonic, clock.monotonic)
    _replace_everywhere(time.perf_counter, clock.monotonic)
    patches = Patches()
    patches.put_in_c_class(datetime, "now", staticmethod(clock.now))
    patches.put(selectors, "DefaultSelector", Selector)
    patches.put(sqlite, "CommitThread", _CommitAtOnce)
