"""`RunMetrics`: the per-process metrics of durable runs and their steps.

The gauges that all processes share are in `system_runs`. Without `trace_messages`, nothing is
recorded.

Invariants:

* Attributes are names from the code: of programs, functions and classes. They are never ids, paths
  or arguments, nor the names of signals, topics or limits, which may contain an id.
* A replay counts nothing.
* The series of a program begin at 0 before its first run, so that the first increase can be seen.
"""

from collections.abc import Generator, Iterable
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Final, final, override

from effactor._internal.context_managers import contextmanager
from effactor._internal.quoting import class_of
from effactor.actors._ask_tell_stop import Ask, AskEphemeral, Tell
from effactor.programs._call import Call
from effactor.programs._effects import Perform
from effactor.programs._errors import Timeout
from effactor.programs._exits import Died, Exit, FailedWith, Succeeded
from effactor.programs._names import name_of_function
from effactor.programs._structure import in_words
from effactor.topics._operations import Publish
from effactor_interpreters.fibers.context.spans import error_type_of
from effactor_interpreters.runtime.state.parts import Instruments, Part, Reading

if TYPE_CHECKING:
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
    """A running step whose duration we measure.

    Attributes:
        function: The step's label in the metrics.
        began: The start time, on the actor system's clock.
        outcome: Set by the `Performer`. It stays None if the step is interrupted.
    """

    function: str
    began: float
    outcome: Exit[Any, Any] | None = None


def run_metrics_of(system: System) -> RunMetrics:
    """Return the system's `RunMetrics`, and create it on first use."""
    return system.parts.find(RunMetrics) or system.parts.attach(RunMetrics(system))


@final
class RunMetrics(Part):
    """Records metrics for all `Durable`s of one system. Use it only on that system's event loop."""

    def __init__(self, system: System) -> None:
        self._system = system
        self._programs: dict[str, None] = {}
        self._in_flight: dict[MeasuredStep, None] = {}  # an ordered set, oldest step first

    def _count(self, name: str, amount: int, attributes: dict[str, str]) -> None:
        instruments = self._system.parts.find(Instruments)
        if instruments is not None:
            instruments.count(name, amount, attributes)

    # ------------------------------------------------------------ metrics for runs

    def add_programs(self, programs: Iterable[str]) -> None:
        """Register program names, so that their counters are exported as 0 before the first run."""
        self._programs |= dict.fromkeys(programs)
        self.on_metrics_enabled()

    @override
    def on_metrics_enabled(self) -> None:
        for program in self._programs:
            self._count(_STARTED, 0, {_PROGRAM: program})
            self._count(_STUCK, 0, {_PROGRAM: program})
            for state in _ENDINGS:
                self._count(_ENDED, 0, {_PROGRAM: program, _OUTCOME: state})
        self._count(_TAKEOVERS, 0, {})

    def run_started(self, program: str) -> None:
        """Count the start of a run. A run that continues with `Again` is not counted again."""
        self._count(_STARTED, 1, {_PROGRAM: program})

    def run_ended(self, program: str, state: str) -> None:
        self._count(_ENDED, 1, {_PROGRAM: program, _OUTCOME: state})

    def run_stuck(self, program: str) -> None:
        """Count a run that has stopped at an exception."""
        self._count(_STUCK, 1, {_PROGRAM: program})

    def count_takeover(self) -> None:
        """Count a run that we took over from a crashed or unreachable process.

        On Temporal we count steps instead of runs.
        """
        self._count(_TAKEOVERS, 1, {})

    # ------------------------------------------------------------ metrics for steps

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
            attributes = {_FUNCTION: step.function, _OUTCOME: self._classify_outcome(step)}
            instruments.record(_STEP_DURATION, self._system.time() - step.began, attributes)

    def _classify_outcome(self, step: MeasuredStep) -> str:
        """Return the metric label for the step's outcome, and count the step if it has failed."""
        match step.outcome:
            case Succeeded():
                return "succeeded"
            case FailedWith(error) | Died(error):
                self._count_failure(step.function, class_of(error))
                return "failed"
            case _:
                return "interrupted"

    def step_timed_out(self, operation: object) -> None:
        """Count a step that timed out as a failure.

        Steps that are cancelled for other reasons, such as losing a `race`, are not failures.
        """
        self._count_failure(function_of(operation), Timeout)

    def _count_failure(self, function: str, cls: type[object]) -> None:
        self._count(_STEP_FAILURES, 1, {_FUNCTION: function, "error.type": error_type_of(cls)})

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
    """Return a short label for a step, such as "charge_card" or "ask Charge"."""
    kind = class_of(operation)
    if kind is Call:
        function: object = operation.function
        while isinstance(function, partial):
            function = function.func
        if isinstance(getattr(function, "__qualname__", None), str):
            return name_of_function(function)
        # Use the class name of a callable object, because its repr may contain field values.
        return str(class_of(function).__name__)
    if kind is Perform:
        return f"perform {class_of(operation.effect).__name__}"
    if kind in _VERBS:
        return f"{_VERBS[kind]} {class_of(operation.message).__name__}"
    return in_words(kind)
