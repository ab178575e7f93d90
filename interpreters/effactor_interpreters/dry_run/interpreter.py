"""`dry_run`: run a program with stubs, and return the trace of what it would do.

It follows the BehaviorTestKit of Pekko, which runs a behavior without an actor system and
returns what it would have done, as values.
"""

import sys
from collections import Counter, deque
from collections.abc import Generator, Mapping
from copy import copy
from typing import Any, Final, Never, override

from effactor._internal.arguments import count
from effactor._internal.context_managers import contextmanager
from effactor.actors._errors import Deadlock
from effactor.programs._again import in_rounds
from effactor.programs._call import call_lister
from effactor.programs._effects import Effect
from effactor.programs._errors import Livelock
from effactor.programs._exits import Died
from effactor.programs._names import name_of
from effactor.programs._program import AnyProgram, Handle, Program
from effactor.programs._structure import on_build, require_program
from effactor.traces._record import Kind, TraceRecord, describe_record
from effactor.traces._trace import Trace
from effactor_interpreters.current_test import report_or_warn
from effactor_interpreters.dry_run.answers import Answers
from effactor_interpreters.dry_run.errors import MissingAnswer
from effactor_interpreters.dry_run.operations import Operations
from effactor_interpreters.dry_run.sections import Sections
from effactor_interpreters.dry_run.shape_fiber import ShapeFiber
from effactor_interpreters.dry_run.unanswered import UnansweredStep
from effactor_interpreters.fibers.diagnosis.discarded_programs import DiscardWatcher, check_result
from effactor_interpreters.fibers.diagnosis.exception_notes import note
from effactor_interpreters.fibers.diagnosis.fiber_watcher import FiberWatcher
from effactor_interpreters.fibers.diagnosis.source_lines import line_of
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.outcomes import FUEL, Abandoned
from effactor_interpreters.fibers.synchronous import VirtualOwner


def dry_run(
    program: Program[Any, Any, Any],
    *,
    answers: Mapping[Any, Any] | None = None,
    limit: int = 10_000,
) -> Trace:
    """Show what a program would do, without running it.

    No actor, clock, random number or outside function is used. Each operation is recorded and gets
    a result immediately. The result comes from *answers*. If there is none, it is the zero value of
    the declared type, such as `0`, `""`, an empty list, or None for an optional type. The type is
    the reply type of the message, or for `free_call` the return annotation. With `@safe` and
    similar decorators, the zero value is wrapped in the decorator's container, as in `Success(0)`.
    Only sleeps and timeouts advance the time, which starts at 2000-01-01. Random numbers are 0.5,
    and UUIDs count from 1. A signal or a message for an inbox never comes unless it has an answer,
    so a timeout around it expires. The same holds for an answer that does not fit its type. Answers
    have no time of arrival, so in a `race` of signals, the first branch that has an answer wins.

    Every actor exists until the program stops it or its parent, in any mode. From then on its
    *answers* are not used: an ask fails with `ActorStopped`, a lookup fails with `ActorNotFound`,
    and a tell is only recorded. If the program spawns an actor under the same name, that is a new
    actor. A virtual actor starts again with its next message.

    The keys of *answers* are tried in this order: an operation, such as `free_ask(ref,
    Look("tea"))`; a message, an effect, a function of `free_call`, the name of a signal, or the
    declared type of an inbox; the class of a message or effect, or a base class; the class of an
    operation. For a task of an ephemeral agent, the class of the agent comes first. A method of a
    class, such as `Payments.charge`, stands for that method of every instance, also of subclasses;
    a key for one instance comes first. A key that can match no operation is refused, such as a
    function with `@program`, or the ref of an actor. An answer that is not used is a
    `RuntimeWarning`, unless it is a mock or the program ends with a defect. Under pytest, the
    summary names it if no test of the whole suite has used it.

    The values of *answers* can be:

    - A value: it is the result.
    - A function that returns the result. It is called with the message or effect. For `free_call`,
      it gets the arguments of the call (without `self`), for an agent the input, and for other
      operations the operation.
    - An exception, as a value, returned or raised: the actor's handler raises it. It is a failure
      if the message declares it or if it is an `AskFailed`. Otherwise the failure is
      `HandlerFailed`. For operations other than an ask, an exception is a defect.
    - `fail(error)`: like an exception, for errors that are not exceptions. Lookups and effects fail
      with it.
    - `pure(value)`: *value* is the result, even if it is a function or an exception.
    - `never()`: the step never answers. A timeout around it expires with `Timeout`, and the
      `timeout=` of an ask with `AskTimeout`.
    - For effects, any other program that computes the result, as in `handle`.

    Args:
        program: The program.
        answers: The results of operations, as a mapping.
        limit: Largest number of operations, at least 1.

    Returns:
        The trace of all operations and their results. Its last record and its `outcome` show how
        the program ended. Exceptions of the program are not raised. The trace is false unless the
        program has succeeded. Its pictures also show the timeouts, retries, permits, forks and
        cleanups, including the cleanups that did not run.

    Raises:
        MissingAnswer: If an operation needs a result and has none, or if nothing ends the wait
            for a signal, an inbox or `never()`. The error names the step. Programs cannot catch it.
        Livelock: If the program needs more than *limit* operations, or loops without operations.
        TypeError: If a key of *answers* can match no operation, if the result is a program, or if
            a statement builds a program and lacks its `yield from`.
        ValueError: If *limit* is below 1.
    """
    program = require_program("dry_run", "program", program)
    count("dry_run", "limit", limit)
    recorder = Recorder(f"/{name_of(program)}#1", limit)
    stubs = Answers(answers)
    operations = Operations(recorder, stubs)
    stubs.check_keys(operations.stubbable_operations())
    # Wrap the program in a catch-all effect handler. It gets every effect that the program does not
    # handle itself.
    handled: Program[Any, Any, Any] = Handle(in_rounds(program), ((Effect, operations.perform),))
    sections = Sections(recorder.records)
    watcher = DiscardWatcher(is_durable=False)
    watching = on_build.set(watcher.on_node_built)
    listing = call_lister.set(operations.list_call)
    try:
        with FiberWatcher():
            fiber = ShapeFiber.root(operations.table(), recorder, sections)  # copies the context
            outcome = recorder.run(fiber, handled)
    except Abandoned as abandoned:
        error = abandoned.error
        if (discard := watcher.first_discard()) is not None:
            note(error, str(discard.error()))
    else:
        if (discard := watcher.first_discard()) is not None:
            raise discard.error()
        check_result(outcome, program)
        warnings = stubs.warnings(_where(), has_defect=isinstance(outcome, Died))
        warnings.add(operations.warnings)
        report_or_warn(warnings, warnings.refuted)
        recorder.record("end", recorder.path, recorder.path, outcome)
        return Trace(tuple(recorder.records), outcome)._of_dry_run(sections.shape())
    finally:
        call_lister.reset(listing)
        on_build.reset(watching)
    # Raise outside the `except` block, so that `Abandoned` does not show in the traceback.
    raise error


def _where() -> str:
    """Name the current call of `dry_run`, with its line if the user has written it."""
    caller = sys._getframe(2)
    return f"dry_run at {line_of(caller)}" if is_user_file(caller.f_code.co_filename) else "dry_run"


MAX_IDLE_NODES: Final = 10_000_000
"""A program that evaluates this many nodes without any operation is reported as a livelock."""

_RECORDS_TO_FIND_A_LOOP: Final = 200
_RECORDS_IN_AN_ERROR: Final = 8

_CONTAINERS: Final = frozenset({list, dict, set, bytearray, deque})


class Recorder(VirtualOwner):
    """Runs the program's fibers, and records their operations.

    Attributes:
        path: The program's own path.
        records: The trace so far.
        fiber: The running fiber. Each record notes which `named` programs enclose that fiber.
        unanswered: The fibers that have come to a step that gets no answer.
    """

    description = "dry_run(program)"

    def __init__(self, path: str, limit: int) -> None:
        super().__init__()
        self.path = path
        self.records: list[TraceRecord] = []
        self.fiber: Fiber | None = None
        self.unanswered: list[Fiber] = []
        self._limit = limit
        self._operations = 0
        self._idle_nodes = 0

    def begin(self, kind: Kind, target: str, subject: object = None) -> None:
        """Record an operation.

        Raises:
            Abandoned: If the program exceeds its limit of operations.
        """
        self._operations += 1
        self._idle_nodes = 0
        if self._operations > self._limit:
            recent = self.records[-_RECORDS_TO_FIND_A_LOOP:]
            others = (record.target for record in recent if record.target != self.path)
            busiest = Counter(others).most_common(3) or [(self.path, 0)]
            self.abandon(
                Livelock(self._limit, tuple(path for path, _ in busiest)),
                f"dry_run stopped after limit={self._limit} operations; use answers that end the "
                "loop, or a larger limit",
            )
        self.record(kind, self.path, target, subject)

    def record(self, kind: Kind, source: str, target: str, subject: object) -> None:
        """Append a trace record, with its step number, time and enclosing `named` programs."""
        if type(subject) in _CONTAINERS:
            subject = copy(subject)  # the program may change the original later
        step = len(self.records) + 1
        time = self.clock()
        within = () if self.fiber is None else self.fiber.within
        self.records.append(TraceRecord(step, kind, source, target, subject, time, within))
        if isinstance(self.fiber, ShapeFiber):
            self.fiber.section.add_record(step)

    @contextmanager
    def recording_for(self, fiber: Fiber) -> Generator[None]:
        """Inside the block, add records to the sections of *fiber*, which is not running."""
        running = self.fiber
        self.fiber = fiber
        try:
            yield
        finally:
            self.fiber = running

    def abandon(self, error: Exception, *advice: str) -> Never:
        """End the dry run with an error, which the program cannot catch."""
        for text in advice:
            error.add_note(text)
        if self.records:
            last = [
                f"  {describe_record(record)}" for record in self.records[-_RECORDS_IN_AN_ERROR:]
            ]
            error.add_note("\n".join([f"the last of {len(self.records)} records:", *last]))
        raise Abandoned(error)

    # ------------------------------------------------------------ running the fibers

    @override
    def run_first(self, fiber: Fiber, program: AnyProgram) -> None:
        self.fiber = fiber
        super().run_first(fiber, program)

    @override
    def run_fiber(self, fiber: Fiber) -> None:
        self.fiber = fiber
        super().run_fiber(fiber)

    @override
    def on_deadlock(self, deadlock: Deadlock) -> Never:
        waits = [fiber.pending for fiber in dict.fromkeys(self.unanswered)]
        errors = [
            MissingAnswer(wait.step, wait.advice)
            for wait in waits
            if isinstance(wait, UnansweredStep)
        ]
        errors += [
            MissingAnswer(f"signal {name!r}", f"write answers={{{name!r}: ...}}")
            for name in self.coordination.awaited_signals()
        ]
        if not errors:
            self.abandon(deadlock)
        self.abandon(errors[0], *map(str, errors[1:_RECORDS_IN_AN_ERROR]))

    @override
    def out_of_fuel(self, fiber: Fiber) -> bool:
        """Let other fibers run, unless the program has run too long without an operation."""
        self._idle_nodes += FUEL
        if self._idle_nodes >= MAX_IDLE_NODES:
            self.abandon(
                Livelock(self._idle_nodes, (self.path,)), "the program loops without operations"
            )
        return super().out_of_fuel(fiber)
