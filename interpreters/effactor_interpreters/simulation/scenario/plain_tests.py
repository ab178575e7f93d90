"""`PlainTestThread`: a `def` test without `sim` runs in a thread of the simulation.

Outside of a simulation, no event loop runs in a plain test's thread, and Django refuses ORM calls
in a thread that has a running loop. The test may also wait for threads that need the simulated
loop, as an async view or a server in the test does.

Invariant: a test and its fixtures share one thread and one context, as they do without the
simulator.
"""

import re
from collections.abc import Callable
from contextvars import copy_context
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final, cast

from effactor._internal.quoting import text_of
from effactor._internal.shown_errors import notes_of
from effactor_interpreters.fibers.diagnosis.exception_notes import add_note
from effactor_interpreters.runtime.state.thread_turn import (
    OPEN_IN_ON_STARTED,
    SQLITE_IN_WRONG_THREAD,
)
from effactor_interpreters.simulation.sandbox.threads.calls import SimulatedPool

if TYPE_CHECKING:
    from effactor_interpreters.simulation.stepping.simulated_world import SimulatedWorld


_WRONG_THREAD: Final = re.compile(
    f"{SQLITE_IN_WRONG_THREAD}|only works in main thread|no current event loop in thread"
)
"""Matches the errors that `sqlite3`, `signal` and `asyncio` raise when used in the wrong thread.

We must match the messages until these errors get exception classes of their own. The last two come
from:
https://github.com/python/cpython/blob/v3.14.8/Modules/signalmodule.c
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/events.py
"""

_OWN_THREAD: Final = (
    "A plain `def` test runs in a thread of its own. Create what belongs to one thread inside of "
    "the test; or give the test the argument `sim`, which keeps it in the main thread; or make it "
    "`async def`."
)


def _may_be_about_test_thread(error: Exception) -> bool:
    is_of_actor = OPEN_IN_ON_STARTED in notes_of(error)
    return not is_of_actor and _WRONG_THREAD.search(text_of(error)) is not None


@dataclass(slots=True)
class _Outcome[T]:
    value: T | None = None
    error: BaseException | None = None


class PlainTestThread:
    """The thread in which the test function runs, during one simulated run.

    Args:
        pump: Runs the simulation until the given condition is true.
    """

    def __init__(self, world: SimulatedWorld, pump: Callable[[Callable[[], bool]], None]) -> None:
        self._world = world
        self._pump = pump
        self._context = copy_context()
        self._pool = world.threads.pools[self] = SimulatedPool("test", 1)

    def call[T](self, function: Callable[[], T]) -> T:
        """Call a function in the thread; return its result, or raise its exception."""
        if self._pool.calls:
            # The run has failed and left the test's thread blocked. The fixtures must still be torn
            # down, so call the function in the current thread instead.
            return function()
        outcome = _Outcome[T]()
        job = partial(self._run, function, outcome)
        self._world.stepper.run(partial(self._world.threads.begin_test, self._pool, job))
        if self._pool.calls:
            self._pump(lambda: not self._pool.calls)
        if isinstance(outcome.error, Exception) and _may_be_about_test_thread(outcome.error):
            add_note(outcome.error, _OWN_THREAD)
        if outcome.error is not None:
            raise outcome.error
        return cast("T", outcome.value)  # no error was raised, so `value` is set

    def _run[T](self, function: Callable[[], T], outcome: _Outcome[T]) -> None:
        try:
            outcome.value = self._context.run(function)
        except BaseException as error:
            outcome.error = error
