"""Tell a failing test that it has read the real clock, through a function that was saved earlier.

The simulator replaces the clocks where they are looked up. But `default_factory=datetime.now` or
`clock=time.monotonic` has stored the real C function before, and correct code then fails, because
it compares the present with the year 2000. We find such a reading in two ways, each of which sees
what the other misses:

* `note_real_times` looks for a moment of the real present among the test's variables. It is cheap,
  so each failing run gets it. It also sees calls from C, as by pydantic or `functools.partial`.
* `ClockCalls` sees each call from Python, even if the time was used up in a calculation. It slows a
  run down, so a search uses it for one rerun of its failure.

Both only add a note to an error, and never decide whether a test fails.

Rejected: replacing the C function inside the saved object, as time-machine does. Without an
extension module that takes a callback of `ctypes`, which crashes Python if Ctrl-C interrupts it.
"""

from __future__ import annotations

import datetime as dt
import gc
import sys
import threading
import time
from collections import deque
from traceback import walk_stack, walk_tb
from types import BuiltinFunctionType, FrameType, FunctionType, MethodType, ModuleType
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor._internal.context_managers import contextmanager
from effactor._internal.shown_errors import notes_of
from effactor_interpreters.fibers.diagnosis.exception_notes import note
from effactor_interpreters.fibers.diagnosis.source_lines import line_of
from effactor_interpreters.fibers.diagnosis.user_code import is_stdlib_or_effactor, is_user_file
from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.simulation.internals.current import is_simulated

if TYPE_CHECKING:
    from collections.abc import Generator, Iterable, Iterator

_NOTE_BEGINS: Final = "the test has read the real clock"
_ADVICE: Final = (
    "a function that was saved before the test, as in default_factory=datetime.now, does not "
    "follow virtual time; save lambda: datetime.now() instead"
)

_CLOCKS_OF_TIME: Final = frozenset(
    name + unit for name in ("time", "monotonic", "perf_counter") for unit in ("", "_ns")
)
_CLOCKS_OF_DATETIME: Final = frozenset({"now", "utcnow"})

_MAX_VISITED: Final = 2000
"""How many objects `note_real_times` looks at."""

_NOT_ENTERED: Final = (type, ModuleType, FunctionType, MethodType, FrameType)
_NOT_ENTERED_PACKAGES: Final = ("effactor_interpreters", "_pytest", "logging")

# These references stay real, because the patches leave effactor's own modules alone.
_wall_clock: Final = time.time
_monotonic_clock: Final = time.monotonic


class RealMoment(NamedTuple):
    """A reading of the real clocks, in seconds."""

    wall: float
    monotonic: float

    @staticmethod
    def now() -> RealMoment:
        return RealMoment(_wall_clock(), _monotonic_clock())


def has_note_of_real_clock(error: BaseException) -> bool:
    return any(text.startswith(_NOTE_BEGINS) for text in notes_of(error))


def note_real_times(error: BaseException, actors: Iterable[object], began: RealMoment) -> None:
    """Add a note if an actor, or a variable in the traceback, holds a real time since *began*."""
    ended = RealMoment.now()
    roots = list(actors)
    for frame, _ in walk_tb(error.__traceback__):
        if is_user_file(frame.f_code.co_filename):
            roots += frame.f_locals.values()
    if any(_is_real_time(value, began, ended) for value in _reachable(roots)):
        note(error, f"{_NOTE_BEGINS}: {_ADVICE}")


def _reachable(roots: Iterable[object]) -> Iterator[object]:
    """Yield *roots* and the data that they refer to, nearest first. No code of the user runs."""
    waiting = deque(roots)
    visited: set[int] = set()
    while waiting and len(visited) < _MAX_VISITED:
        value = waiting.popleft()
        if id(value) in visited:
            continue
        visited.add(id(value))
        yield value
        cls = type(value)
        is_machinery = str(cls.__module__).startswith(_NOT_ENTERED_PACKAGES)
        if not is_machinery and not issubclass(cls, _NOT_ENTERED):
            waiting.extend(gc.get_referents(value)[:_MAX_VISITED])


def _is_real_time(value: object, began: RealMoment, ended: RealMoment) -> bool:
    if type(value) is float:
        return began.wall <= value <= ended.wall or began.monotonic <= value <= ended.monotonic
    if type(value) is int:
        return began.wall * SECOND <= value <= ended.wall * SECOND
    if type(value) is time.struct_time:
        seconds = range(int(began.wall), int(ended.wall) + 1)
        return any(value in (time.gmtime(each), time.localtime(each)) for each in seconds)
    if type(value) is not dt.datetime or abs(value.year - time.gmtime(began.wall).tm_year) > 1:
        return False
    # A naive time is either local, or comes from `utcnow`.
    readings = [value, value.replace(tzinfo=dt.UTC)]
    return any(began.wall <= each.timestamp() <= ended.wall for each in readings)


class ClockCalls:
    """Notices the first call of a real clock by simulated code."""

    def __init__(self) -> None:
        self._first = ""

    @contextmanager
    def watching(self) -> Generator[None]:
        """Watch this thread, and those that start in the block. Leave a running profiler alone."""
        if sys.getprofile() is not None or threading.getprofile() is not None:
            yield
            return
        threading.setprofile(self._on_event)
        sys.setprofile(self._on_event)
        try:
            yield
        finally:
            sys.setprofile(None)
            threading.setprofile(None)

    def _on_event(self, frame: FrameType, event: str, function: object) -> None:
        if event != "c_call" or self._first:
            return
        name = _name_of_clock(function)
        if name and is_simulated() and not is_stdlib_or_effactor(frame.f_code.co_filename):
            self._first = f"{name} at {line_of(_frame_to_show(frame))}"

    def add_note_to(self, error: BaseException) -> None:
        if self._first:
            note(error, f"{_NOTE_BEGINS}, with {self._first}: {_ADVICE}")


def _name_of_clock(function: object) -> str:
    """Return a name such as `time.time`, or "" if *function* is no real clock."""
    if not isinstance(function, BuiltinFunctionType):
        return ""
    name = function.__name__
    if name in _CLOCKS_OF_TIME and function.__self__ is time:
        return f"time.{name}"
    if name in _CLOCKS_OF_DATETIME and function.__self__ is dt.datetime:
        return f"datetime.{name}"
    return ""


def _frame_to_show(caller: FrameType) -> FrameType:
    """Return the user's nearest frame that has a file; the `__init__` of a dataclass has none."""
    for frame, _ in walk_stack(caller):
        file = frame.f_code.co_filename
        if not file.startswith("<") and is_user_file(file):
            return frame
    return caller
