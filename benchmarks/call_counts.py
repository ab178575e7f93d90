"""Count the function calls of some work: unlike its time, that is the same on every machine.

A *call* is each time that the interpreter enters a function written in Python, in any thread. That
includes the event loop and the database driver, and each resumption of a generator or a coroutine.
Calls of built-in functions, such as `len` or `socket.send`, are counted separately. The counts
depend a little on the version of Python.
"""

import sys
import threading
from collections import Counter
from collections.abc import Awaitable
from typing import NamedTuple

from benchmarks.measuring import COUNT_MARGIN, Row, at_most


class Calls(NamedTuple):
    """The calls of one operation."""

    of_python: float
    of_built_ins: float

    def row(self, topic: str, what: str, baseline: float) -> Row:
        """Make the row that compares the calls with their *baseline*."""
        detail = f"of Python functions; {self.of_python + self.of_built_ins:,.0f} with built-ins"
        return Row(topic, what, self.of_python, "calls", detail, at_most(baseline, COUNT_MARGIN))


class CallCounter:
    """Sees the calls of this thread, and of all threads that start later.

    So create it first, in a process of its own. It stays active, and slows that process down.
    """

    def __init__(self) -> None:
        self._events: Counter[str] = Counter()
        threading.setprofile(self._on_event)
        sys.setprofile(self._on_event)

    def _on_event(self, _frame: object, event: str, _argument: object) -> None:
        self._events[event] += 1

    async def count(self, work: Awaitable[object], operations: int) -> Calls:
        """Await some work that has not begun, and return the calls of one of its operations."""
        self._events.clear()
        await work
        return Calls(self._events["call"] / operations, self._events["c_call"] / operations)
