"""Notice that a test reads the real clock, through a function that was saved earlier.

The simulator replaces the clocks where they are looked up. But `default_factory=datetime.now` or
`clock=time.monotonic` has stored the real C function before. The code then compares the present
with the year 2000, so correct code fails, or nothing expires and a bug passes. We find such a
reading in two ways, each of which sees what the other misses:

* `ClockCalls` sees each call from Python, even if the time was used up in a calculation. It slows a
  run down, so a search uses it for the audit of its first run, and for one rerun of its failure.
  A call by the user's code fails a run that would pass. A failing run gets a note.
* `note_real_times` looks for a moment of the real present among the test's variables. It is cheap,
  so each failing run gets it. It also sees calls from C, as by pydantic. It only adds a note.

So a call that only a later schedule makes fails no search, and neither does a call from C or from a
library. `simulate` and tests with Hypothesis do not watch for calls. In a test,
`sim.allow(EscapedEffect)` allows the real clock, and no other escape.

`sys._getframe` is documented: https://docs.python.org/3/library/sys.html#sys._getframe

Rejected: replacing the C function inside the saved object, as time-machine does. Without an
extension module that takes a callback of `ctypes`, which crashes Python if Ctrl-C interrupts it.
"""

import datetime as dt
import gc
import sys
import time
from collections import deque
from collections.abc import Generator, Iterable, Iterator
from functools import partial
from traceback import walk_stack, walk_tb
from types import BuiltinFunctionType, CodeType, FrameType, FunctionType, MethodType, ModuleType
from typing import Final, NamedTuple

from effactor._internal.context_managers import contextmanager
from effactor._internal.shown_errors import notes_of
from effactor_interpreters.fibers.diagnosis.exception_notes import note
from effactor_interpreters.fibers.diagnosis.source_lines import line_of
from effactor_interpreters.fibers.diagnosis.user_code import is_stdlib_or_effactor, is_user_file
from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.simulation.errors import EscapedEffect
from effactor_interpreters.simulation.internals.current import is_simulated

_NOTE_BEGINS: Final = "the test has read the real clock"
_ADVICE: Final = (
    "a function that was saved before the test, as in default_factory={0}, does not follow "
    "virtual time; save lambda: {0}() instead"
)
_NOTE_WITHOUT_LINE: Final = f"{_NOTE_BEGINS}: {_ADVICE.format('datetime.now')}"
_OR_ALLOW: Final = "or call sim.allow(EscapedEffect) in the test if it does not depend on that time"

_CLOCKS: Final = frozenset(
    name + unit
    for name in (
        "time",
        "monotonic",
        "perf_counter",
        "process_time",
        "thread_time",
        "clock_gettime",
    )
    for unit in ("", "_ns")
)
_CLOCKS_WITHOUT_ARGUMENTS: Final = frozenset({"asctime", "ctime", "gmtime", "localtime"})
_CLOCKS_OF_DATETIME: Final = frozenset(
    # Before Python 3.15, `date.today` calls `time.time`, which we have replaced.
    ["datetime.now", "datetime.utcnow", *(["date.today"] if sys.version_info >= (3, 15) else [])]
)

_CALLERS_OF_DEFAULTS: Final = frozenset({"sqlalchemy.sql.schema", "django.db.models.fields"})
"""The modules that call the `default=` of a model's column, on behalf of the model."""

_TOOL_IDS: Final = (4, 3)
"""The ids of `sys.monitoring` that Python has not reserved for a kind of tool."""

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


def note_real_times(error: BaseException, actors: Iterable[object], began: RealMoment) -> None:
    """Add a note if an actor, or a variable in the traceback, holds a real time since *began*."""
    ended = RealMoment.now()
    roots = list(actors)
    for frame, _ in walk_tb(error.__traceback__):
        if is_user_file(frame.f_code.co_filename):
            roots += frame.f_locals.values()
    if any(_is_real_time(value, began, ended) for value in _reachable(roots)):
        note(error, _NOTE_WITHOUT_LINE)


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


class _ClockCall(NamedTuple):
    clock: str
    line: str


class ClockCalls:
    """Notices the first call of a real clock by simulated code.

    Attributes:
        has_watched: Whether `watching` has been used.
    """

    def __init__(self) -> None:
        self.has_watched: bool = False
        self._by_user: _ClockCall | None = None
        self._by_library: _ClockCall | None = None

    @contextmanager
    def watching(self) -> Generator[None]:
        """Watch all threads. Do nothing if other tools use all free ids of `sys.monitoring`."""
        self.has_watched = True
        monitoring = sys.monitoring
        tool = next((each for each in _TOOL_IDS if monitoring.get_tool(each) is None), None)
        if tool is None:
            yield
            return
        monitoring.use_tool_id(tool, "effactor")
        try:
            monitoring.register_callback(tool, monitoring.events.CALL, self._on_call)
            monitoring.set_events(tool, monitoring.events.CALL)
            yield
        finally:
            monitoring.free_tool_id(tool)

    def _on_call(self, code: CodeType, _offset: int, function: object, argument: object) -> object:
        if is_stdlib_or_effactor(code.co_filename):
            return sys.monitoring.DISABLE
        clock = _name_of_clock(function, has_argument=argument is not sys.monitoring.MISSING)
        if clock and self._by_user is None and is_simulated():
            caller = sys._getframe(1)
            file = code.co_filename
            if file.startswith("<"):  # generated code, such as the `__init__` of a dataclass
                file = str(caller.f_globals.get("__file__", file))
            call = _ClockCall(clock, line_of(_frame_to_show(caller)))
            if is_user_file(file) or caller.f_globals.get("__name__") in _CALLERS_OF_DEFAULTS:
                self._by_user = call
            elif not is_stdlib_or_effactor(file):
                self._by_library = self._by_library or call
        return None

    def escape(self) -> EscapedEffect | None:
        """Return the error for a call by the user's code, if there was one."""
        if self._by_user is None:
            return None
        clock, line = self._by_user
        advice = f"{_ADVICE.format(clock)}, {_OR_ALLOW}"
        return EscapedEffect(f"the real clock of {clock}", line, advice)

    def add_note_to(self, error: BaseException) -> None:
        if call := self._by_user or self._by_library:
            if _NOTE_WITHOUT_LINE in notes_of(error):
                error.__notes__.remove(_NOTE_WITHOUT_LINE)
            advice = _ADVICE.format(call.clock)
            note(error, f"{_NOTE_BEGINS}, with {call.clock} at {call.line}: {advice}")


def _name_of_clock(function: object, *, has_argument: bool) -> str:
    """Return a name such as `time.time`, or "" if this call reads no real clock."""
    # `isinstance` would evaluate lazy objects.
    if type(function) is partial:
        return _name_of_clock(function.func, has_argument=has_argument or bool(function.args))
    if type(function) is not BuiltinFunctionType:
        return ""
    name = function.__name__
    if function.__self__ is time:
        is_clock = name in _CLOCKS or (name in _CLOCKS_WITHOUT_ARGUMENTS and not has_argument)
        return f"time.{name}" if is_clock else ""
    return function.__qualname__ if function.__qualname__ in _CLOCKS_OF_DATETIME else ""


def _frame_to_show(caller: FrameType) -> FrameType:
    """Return the user's nearest frame that has a file; the `__init__` of a dataclass has none."""
    for frame, _ in walk_stack(caller):
        file = frame.f_code.co_filename
        if not file.startswith("<") and is_user_file(file):
            return frame
    return caller
