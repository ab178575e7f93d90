"""`RunMetrics`: what one process counts of its durable runs and their steps.

The gauges that all processes share are in `system_runs`. Without `trace_messages`, nothing is
recorded.

Invariants:

* Attributes are names from the code: of programs, functions and classes. They are never ids, paths
  or arguments, nor the names of signals, topics or limits, which may contain an id.
* A replay counts nothing.
* The series of a program begin at 0 before its first run, so that the first increase can be seen.
"""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Final, final

from typing_extensions import override

from effactor._internal.quoting import class_of
from effactor.actors._ref import Ask, Tell
from effactor.actors._sending import AskEphemeral
from effactor.programs._call import Call
from effactor.programs._effects import Perform
from effactor.programs._exits import Died, FailedWith, Succeeded
from effactor.programs._names import name_of_function
from effactor.programs._structure import in_words
from effactor.topics._operations import Publish
from effactor_interpreters.runtime.state.parts import Instruments, Part, Reading

if TYPE_CHECKING:
    from collections.abc import Generator, Iterable

    from effactor.programs._exits import Exit
    from effactor_interpreters.runtime.state.system import System

_STARTED: Final = "effactor.runs.started"
_ENDED: Final = "effactor.runs.ended"
_STUCK: Final = "effactor.runs.stuck"
_TAKEOVERS: Final = "effactor.runs.takeovers"
_STEP_DURATION: Final = "effactor.step.duration"
_STEP_FAILURES: Final = "effactor.step.failures"
_STEP_AGE: Final = "effactor.step.age"

_PROGRAM: Final = "effactor.program"
_FUNCTION: Final = "effactor.function"
_OUTCOME: Final = "effactor.outcome"

_ENDINGS: Final = ("succeeded", "failed", "cancelled")
_VERBS: Final[dict[type[Any], str]] = {
    Ask: "ask",
    AskEphemeral: "ask",
    Tell: "tell",
    Publish: "publish",
}


@final
@dataclass(slots=True, eq=False)
class MeasuredStep:
    """A step in flight.

    Attributes:
        function: Its label.
        began: When, by the clock of the system.
        outcome: Its exit, which the performer sets; None if it has been interrupted.
    """

    function: str
    began: float
    outcome: Exit[Any, Any] | None = None


def run_metrics_of(system: System) -> RunMetrics:
    """Return the metrics of a system's runs. The first call attaches the part."""
    return system.parts.find(RunMetrics) or system.parts.attach(RunMetrics(system))


@final
class RunMetrics(Part):
    """Counts for all `Durable`s of one system. Call it on the event loop of that system."""

    def __init__(self, system: System) -> None:
        self._system = system
        self._programs: dict[str, None] = {}
        self._in_flight: dict[MeasuredStep, None] = {}  # the oldest first

    def _count(self, name: str, amount: int, attributes: dict[str, str]) -> None:
        instruments = self._system.parts.find(Instruments)
        if instruments is not None:
            instruments.count(name, amount, attributes)

    # ------------------------------------------------------------ runs

    def add_programs(self, programs: Iterable[str]) -> None:
        """Learn the names of programs whose runs this process may perform."""
        self._programs |= dict.fromkeys(programs)
        self.measured()

    @override
    def measured(self) -> None:
        for program in self._programs:
            self._count(_STARTED, 0, {_PROGRAM: program})
            self._count(_STUCK, 0, {_PROGRAM: program})
            for state in _ENDINGS:
                self._count(_ENDED, 0, {_PROGRAM: program, _OUTCOME: state})
        self._count(_TAKEOVERS, 0, {})

    def run_started(self, program: str) -> None:
        """Count a run whose program has begun for the first time. `Again` is no start."""
        self._count(_STARTED, 1, {_PROGRAM: program})

    def run_ended(self, program: str, state: str) -> None:
        """Count a run whose program has ended in this state."""
        self._count(_ENDED, 1, {_PROGRAM: program, _OUTCOME: state})

    def run_stuck(self, program: str) -> None:
        """Count a run that has stopped at an exception."""
        self._count(_STUCK, 1, {_PROGRAM: program})

    def taken_over(self) -> None:
        """Count a run, or on Temporal a step, whose process has crashed or was cut off."""
        self._count(_TAKEOVERS, 1, {})

    # ------------------------------------------------------------ steps

    @contextmanager
    def measuring(self, operation: object) -> Generator[MeasuredStep]:
        """Measure the step that the `with` block performs."""
        instruments = self._system.parts.find(Instruments)
        if instruments is None:
            yield MeasuredStep("", 0.0)
            return
        step = MeasuredStep(function_of(operation), self._system.time())
        self._in_flight[step] = None
        try:
            yield step
        finally:
            del self._in_flight[step]
            attributes = {_FUNCTION: step.function, _OUTCOME: self._judge(step)}
            instruments.record(_STEP_DURATION, self._system.time() - step.began, attributes)

    def _judge(self, step: MeasuredStep) -> str:
        """Name the outcome of a step, and count it if it is a failure."""
        match step.outcome:
            case Succeeded():
                return "succeeded"
            case FailedWith(error) | Died(error):
                self._count_failure(step.function, class_of(error).__name__)
                return "failed"
            case _:
                return "interrupted"

    def step_timed_out(self, operation: object) -> None:
        """Count a step that a timeout has interrupted. The loser of a race is no failure."""
        self._count_failure(function_of(operation), "Timeout")

    def _count_failure(self, function: str, error_type: str) -> None:
        self._count(_STEP_FAILURES, 1, {_FUNCTION: function, "error.type": error_type})

    @override
    def gauge_in_memory(self, name: str) -> list[Reading]:
        if name != _STEP_AGE:
            return []
        oldest: dict[str, float] = {}
        for step in list(self._in_flight):
            oldest.setdefault(step.function, step.began)
        return [
            Reading(self._system.time() - began, {_FUNCTION: function})
            for function, began in oldest.items()
        ]


def function_of(operation: Any) -> str:
    """Name a step by its function, as "charge_card", or by a class, as "ask Charge"."""
    kind = class_of(operation)
    if kind is Call:
        function: object = operation.function
        while isinstance(function, partial):
            function = function.func
        if isinstance(getattr(function, "__qualname__", None), str):
            return name_of_function(function)
        # The repr of a callable object may have its fields.
        return str(class_of(function).__name__)
    if kind is Perform:
        return f"perform {class_of(operation.effect).__name__}"
    if kind in _VERBS:
        return f"{_VERBS[kind]} {class_of(operation.message).__name__}"
    return in_words(kind)
