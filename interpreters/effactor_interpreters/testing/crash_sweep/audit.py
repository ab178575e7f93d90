"""`Audit`: replay the crash sweep's journals to detect nondeterministic workflow code.

The sweep's simulated processes all run in one real process, with one hash seed. And no choice of
downtimes would expose a workflow that treats one day of the year differently. So the audit looks
for the causes instead. The same replays show which lines the trials have reached.

A trial, like each simulation, has already refused a body that calls the clock or `random`. The
audit adds what the simulator's patches cannot see or let pass: `hash()`, a clock that is kept in a
default argument or an attribute, and the defaults of dataclasses.

A replay runs no steps. It happens outside of the simulation, with real clocks and real entropy. So
a body that uses those through a library will not match its journal.

Rejected: replaying with different set orders. We would have to overwrite the built-in `set` in
memory. And a run that depends on a set's order only gets stuck, with an error that names this
cause.
"""

import builtins
import datetime as dt
import os
import random
import sys
import time
import uuid
from collections.abc import Generator, Iterator
from dataclasses import fields, is_dataclass
from decimal import Decimal
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast, final

import effactor_interpreters
from effactor._internal.context_managers import contextmanager
from effactor._internal.quoting import class_of
from effactor.programs._errors import RunStuck
from effactor.programs._structure import is_program
from effactor_interpreters.durable.machine.state_machine import Machine
from effactor_interpreters.fibers.diagnosis.source_lines import line_of
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.sandbox.impure_bodies import (
    CLOCK,
    RANDOM,
    ImpureCall,
    is_generated_init,
    user_caller,
)
from effactor_interpreters.testing.crash_sweep.coverage import ProgramCoverage
from effactor_interpreters.testing.crash_sweep.hooks import profiled, traced

if TYPE_CHECKING:
    from effactor_interpreters.testing.crash_sweep.history import Generation, TrialHistory

_HASH: Final = hash
_CLOCKS: Final = frozenset(
    name + unit
    for name in ("time", "monotonic", "perf_counter", "process_time", "clock_gettime")
    for unit in ("", "_ns")
)
_SHARED_GENERATOR: Final[object] = getattr(random.choice, "__self__", None)
_CALL_OF_HASH: Final = ImpureCall(
    name="hash()",
    action="calls hash()",
    harm="and another process gets another value",
    way_out="use zlib.crc32 or hashlib",
)
_INTERPRETERS: Final = str(Path(effactor_interpreters.__file__).parent)
_THIS_PACKAGE: Final = str(Path(__file__).parent)


class Impurity(NamedTuple):
    """A reason why a workflow would behave differently when another process replays it.

    Attributes:
        cause: An explanation for the user, including how to fix the problem.
        error: The exception to report.
    """

    cause: str
    error: Exception


@final
class Audit:
    """Checks the workflows of one sweep for nondeterminism.

    Attributes:
        reach: The lines, error handlers and timeouts that the replayed runs have covered.
    """

    def __init__(self) -> None:
        self.reach: Final = ProgramCoverage()
        self._seen: set[int] = set()
        self._forbidden_call = ""

    def inspect(self, history: TrialHistory) -> Impurity | None:
        """Replay a trial's journals, skipping any that we have already seen."""
        for generation in history.generations:
            _run, journal, timeouts, environment = generation
            # Ignore timestamps when we look for duplicate journals, because most crashes change
            # nothing else.
            events = [event._replace(at=0) for event in journal]
            content = _HASH((*events, *environment.programs.functions()))
            if content not in self._seen:
                self._seen.add(content)
                self.reach.add_timeouts(journal, list(timeouts.values()))
                impurity = self._inspect(generation)
                if impurity is not None:
                    return impurity
        return None

    def _inspect(self, generation: Generation) -> Impurity | None:
        self._forbidden_call = ""
        with self._watching():
            stuck = _replay(generation)
        if self._forbidden_call:
            error = stuck or RunStuck(generation.run, self._forbidden_call)
            return Impurity(self._forbidden_call, error)
        if stuck is None:
            return None
        return Impurity(
            "a body behaves differently when it is replayed; it may depend on a clock, on random "
            "numbers or on a variable outside of it; get such values with free_call",
            stuck,
        )

    @contextmanager
    def _watching(self) -> Generator[None]:
        patches = Patches()
        patches.put(builtins, "hash", self._hash)
        try:
            with traced(self.reach.trace), profiled(self._on_profile_event):
                yield
        finally:
            patches.undo()

    # ------------------------------------------------------------ hooks that detect forbidden calls

    def _on_profile_event(self, frame: FrameType, event: str, argument: Any) -> None:
        if event == "c_call":
            forbidden = _why_forbidden(argument)
            if forbidden is not None:
                self._forbid(frame, forbidden)
        elif event == "return" and frame.f_code.co_name == "__init__" and frame.f_code.co_argcount:
            node = frame.f_locals.get(frame.f_code.co_varnames[0])
            if is_program(node) and (site := _site_of(frame.f_back)):
                self.reach.on_node_built(node, site)

    def _hash(self, value: object, /) -> int:
        caller = sys._getframe(1)
        is_for_a_dict = any(frame.f_code.co_name == "__hash__" for frame in _body_frames(caller))
        if not is_for_a_dict and not _has_fixed_hash(value):
            self._forbid(caller, _CALL_OF_HASH)
        return _HASH(value)

    def _forbid(self, frame: FrameType, forbidden: ImpureCall) -> None:
        """Record a nondeterministic call if user code made it.

        Calls from libraries are ignored, because a logger, for example, may read the clock.
        """
        caller = user_caller(frame)
        while caller is not None and is_generated_init(caller) and caller.f_back is not None:
            caller = user_caller(caller.f_back)
        if caller is not None and not self._forbidden_call:
            self._forbidden_call = forbidden.cause(caller)


def _why_forbidden(function: Any) -> ImpureCall | None:
    """Return why a workflow body must not call this builtin, or None if it may."""
    name: str = function.__name__
    owner = getattr(function, "__self__", None)
    is_date = isinstance(owner, type) and issubclass(owner, dt.date)
    if (owner is time and name in _CLOCKS) or (is_date and name in {"now", "utcnow", "today"}):
        return CLOCK
    if owner is _SHARED_GENERATOR or (name == "urandom" and function.__module__ == os.name):
        return RANDOM
    return None


def _has_fixed_hash(value: Any) -> bool:
    """Return whether a value has the same hash in every process."""
    if isinstance(value, int | float | Decimal | uuid.UUID):
        return True
    if isinstance(value, tuple):
        return all(map(_has_fixed_hash, cast("tuple[object, ...]", value)))
    cls = class_of(value)
    if is_dataclass(cls) and cls.__hash__ is not object.__hash__:
        return all(_has_fixed_hash(getattr(value, it.name)) for it in fields(cls) if it.compare)
    return False


def _body_frames(innermost: FrameType | None) -> Iterator[FrameType]:
    """Yield *innermost* and its callers, stopping at the interpreter that runs the workflow."""
    frame = innermost
    while frame is not None:
        file = frame.f_code.co_filename
        if not file.startswith(_THIS_PACKAGE):
            if file.startswith(_INTERPRETERS):
                return
            yield frame
        frame = frame.f_back


def _site_of(innermost: FrameType | None) -> str:
    """Return the file and line of the nearest user code on the stack, or ""."""
    for frame in _body_frames(innermost):
        if is_user_file(frame.f_code.co_filename):
            return line_of(frame)
    return ""


def _replay(generation: Generation) -> RunStuck | None:
    machine = Machine(generation.run, generation.environment, generation.journal, is_silent=True)
    try:
        for _ in machine.replay():
            pass
    except RunStuck as error:
        return error
    finally:
        machine.close()
    return None
