"""`HeldException`: the stored exception at which a run is stuck, and how operators resolve it.

The event at which the exception was raised stays unsettled. An operator's `resume`, `fail` or
`cancel` changes only that event, and the next replay then gets past it. A settled event never
changes.

Rejected: automatic retries. A step that raises after its effect would repeat the effect, although
nobody asked for that.
"""

import json
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, Literal, NamedTuple, Self, final

from effactor._internal.quoting import quoted
from effactor.programs._errors import RunStuck
from effactor.topics._errors import Undecodable
from effactor_interpreters.durable.performing.metrics import RunMetrics
from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.performing.traces import RunTrace
from effactor_interpreters.durable.records.damage import damaged_fields
from effactor_interpreters.durable.records.events import RESUMED, JournalEvent, Reaction, to_json
from effactor_interpreters.fibers.context.variables import using_values
from effactor_interpreters.fibers.synchronous import error_of
from effactor_interpreters.storage.records import record_from
from effactor_interpreters.storage.values import Values

Repair = Literal["resume", "fail"]
"""The operator commands that apply only to a stuck run."""

_BOUNDARY: Final = "; to pass the exception to the parent, declare it with refine inside the {}"
FORK_BOUNDARY: Final = _BOUNDARY.format("fork")
_CHILD_BOUNDARY: Final = _BOUNDARY.format("child run")
_NAMED_DESCENDANTS: Final = 5
_STARTED_BY_CLEANUP: Final = "a cleanup has started it, so it cannot be cancelled"


class HeldException(NamedTuple):
    """An exception that a run's program does not catch. Its JSON is a file format.

    Attributes:
        event: The number of the event that the program was reacting to.
        cause: Says which code raised which exception. All runs with this bug have the same text.
        way_out: Advice on what an operator can do.
        body: The encoded exception; empty if it cannot be encoded.
        traceback: The formatted traceback.
        position: The position of the step that `resume` would repeat; empty if there is none.
        step: That step's description.
        key: That step's idempotency key.
        retry_position: If a `retry` ran out of attempts, the position at which it ended.
        is_interruptible: Whether `cancel` can interrupt the run here. It cannot in a finalizer.
        is_resumable: Whether `resume` has a step, an attempt, a timeout or a handler's call to
            repeat, or can continue after a step that has changed its arguments.
        limits: The limit's name for each permit that the run holds or is waiting for.
        children: The ids of the child runs that the run is waiting for.
        is_in_cleanup: Whether a cleanup raised it. `fail` would then skip the rest of the cleanup.
        plain_answer: The call of an effect handler that has returned no program; empty if there is
            none. See `plain_answers`.
    """

    event: int
    cause: str
    way_out: str
    body: str
    traceback: str
    position: str
    step: str
    key: str
    retry_position: str
    is_interruptible: bool
    is_resumable: bool
    limits: list[str]
    children: list[str]
    is_in_cleanup: bool = False
    plain_answer: str = ""

    @property
    def reason(self) -> str:
        """Why the run is stuck, followed by advice for the operator."""
        return f"{self.cause}; {self.way_out}"

    def is_same_problem(self, other: HeldException | None) -> bool:
        """Return whether *other* describes the same problem, so that a replay found nothing new."""
        if other is None or other.event != self.event:
            return False
        if other.retry_position != self.retry_position:
            return False  # a deployment has added or removed the `retry`, on which `resume` acts
        if other.plain_answer != self.plain_answer:
            return False
        # Two errors from the same step count as the same problem, even if their texts differ. The
        # text can depend on the code's version: code that lacks the exception's class reports a
        # decoding error instead.
        is_of_same_step = bool(self.position) and other.position == self.position
        has_same_cause = is_of_same_step or other.cause == self.cause
        return has_same_cause and other.is_interruptible == self.is_interruptible

    def apply_command(
        self, event: JournalEvent, answer: Repair | Literal["cancel"]
    ) -> JournalEvent:
        """Return a copy of *event* that records the operator's command *answer*.

        *event* is the journal event at which the run is stuck.
        """
        # A used-up `retry` gets a whole attempt instead, which asks for its own permit.
        if answer == "resume" and self.position and not self.retry_position:
            return marked_as_held(event._replace(kind="set aside", detail=RESUMED, reaction="{}"))
        is_timeout_of_cleanup = self.is_in_cleanup and event.kind == "timeout"
        if answer == "resume" and is_timeout_of_cleanup and not self.retry_position:
            return marked_as_held(event._replace(kind="continued", detail=RESUMED, reaction="{}"))
        reaction = Reaction.loads(event.reaction)
        if answer == "fail":
            reaction.raises += 1
        elif answer == "cancel":
            reaction.interrupts = True
        elif self.plain_answer in reaction.plain_answers:
            reaction.plain_answers.remove(self.plain_answer)
        elif self.retry_position:
            reaction.granted_retries.append(self.retry_position)
        elif reaction.has_changed_arguments:
            reaction.has_changed_arguments = False
            reaction.was_held = True
        return event._replace(reaction=reaction.dumps())

    def dumps(self) -> str:
        return to_json(self._asdict())

    @classmethod
    def loads(cls, text: str) -> Self | None:
        """Decode the JSON. Return None if *text* is empty or damaged."""
        with suppress(ValueError, TypeError, RecursionError):
            held = record_from(cls, json.loads(text))
            return None if damaged_fields(held) else held
        return None


def marked_as_held(event: JournalEvent) -> JournalEvent:
    """Return a copy of *event* with a flag that says that the run got stuck at this event."""
    reaction = Reaction.loads(event.reaction)
    reaction.was_held = True
    return event._replace(reaction=reaction.dumps())


class LiveException(NamedTuple):
    """Details of an uncaught exception that only the process that raised it has.

    Attributes:
        error: The exception object, with its traceback.
        logged: A version of *error* without secrets, for the log.
        event: The event at which the run is stuck.
        program: The name of the program.
        trace: The run's trace, if tracing is on.
        is_from_fork: Whether the code of a forked fiber raised the exception.
        step: The outline of the step whose outcome the program was reacting to; empty if none.
    """

    error: BaseException
    logged: BaseException
    event: JournalEvent
    program: str
    trace: RunTrace | None
    is_from_fork: bool
    step: str


@final
class RunRaised(RunStuck):
    """Raised internally when a run is stuck at an uncaught exception.

    `for_caller` converts it to the plain `RunStuck` that users see.

    Attributes:
        held: The stored description of the exception.
        live: The exception object and its context; None if *held* was read from the store.
    """

    def __init__(self, run: str, held: HeldException, live: LiveException | None = None) -> None:
        super().__init__(run, held.reason, held.position)
        self.held: Final = held
        self.live: Final = live

    def of_child_run(self) -> RunRaised:
        """Return a copy whose advice also says how to pass the exception to the parent run.

        That advice does not apply in a cleanup or a fork, or to a plain answer, so there we return
        the error unchanged.
        """
        assert self.live is not None
        if self.held.is_in_cleanup or self.live.is_from_fork or self.held.plain_answer:
            return self
        held = self.held._replace(way_out=self.held.way_out + _CHILD_BOUNDARY)
        return RunRaised(self.id, held, self.live)

    def for_caller(self, values: Values) -> RunStuck:
        """Return the error that `Durable.result` raises.

        Its `__cause__` is the run's exception, if this process can decode that exception.
        """
        error = RunStuck(self.id, self.reason, self.position)
        if self.live is not None:
            error.__cause__ = self.live.error
            return error
        error.add_note(self.held.traceback)
        with suppress(Undecodable):
            error.__cause__ = error_of(values.loads_exit(self.held.body))
        return error

    def report(self, metrics: RunMetrics) -> None:
        """Log and count a run that has just become stuck."""
        live = self.live
        assert live is not None
        metrics.run_stuck(live.program)
        text = str(self)
        if self.held.step:
            text += f" (step `{live.step}`, key {quoted(self.held.key)})"
        trace_id = "" if live.trace is None else live.trace.trace_id()
        if trace_id:
            text += f" (trace_id={trace_id})"
        # Log inside the run's trace, because log handlers and filters may read the current span.
        with using_values({} if live.trace is None else live.trace.values()):
            LOG.error("%s", text, exc_info=live.logged)


@final
class CodeMismatch(RunStuck):
    """Raised internally when the current code cannot replay or continue a run.

    `for_caller` converts this error to the plain `RunStuck` that users see.

    Attributes:
        verbs: Which of "resume" and "cancel" still take effect on the run, separated by spaces.
            Neither does if the code cannot replay the run. See `stuck_reasons.stuck_at_step`.
        stop: As in `StepStuck`.
    """

    verbs: str = ""
    stop: str = ""

    def allowing(self, verbs: str) -> Self:
        """Set `verbs`, and return this error."""
        self.verbs = verbs
        return self

    def for_caller(self) -> RunStuck:
        """Return the plain `RunStuck` that `Durable.result` and `Durable.check` report."""
        return RunStuck(*self.args)


def stuck_descendants_error(run: str, descendants: Sequence[RunStuck]) -> RunStuck:
    """Return the error for a run that is waiting only for *descendants*, which are all stuck."""
    first = descendants[0]
    names = [quoted(error.id) for error in descendants[:_NAMED_DESCENDANTS]]
    if len(descendants) > len(names):
        names.append(f"{len(descendants) - len(names)} more")
    waits = f"it waits for the run {quoted(first.id)}, which is stuck"
    if len(descendants) > 1:
        waits = f"it waits for the stuck runs {', '.join(names)}; the first is stuck"
    whom = f"do that for the run {quoted(first.id)}, not for this one"
    if not isinstance(first, RunRaised):
        return RunStuck(run, f"{waits}: {first.reason}; {whom}")
    # Keep the descendant's exception, so that the caller sees it as `__cause__`.
    held = first.held._replace(
        cause=f"{waits}: {first.held.cause}", way_out=f"{first.held.way_out}; {whom}", position=""
    )
    return RunRaised(run, held)


class StoredState(NamedTuple):
    """The facts that decide whether an operator can resume, fail or cancel a run.

    Attributes:
        run: The run's id.
        state: As in `RunStatus`.
        held: The exception at which the run is stuck, or None.
        misfit: Why the workers' code cannot continue the run; empty unless all workers agree.
        is_cleanup: Whether the run is an unfinished child that a cleanup has started.
        stuck_descendants: If the run is waiting only for stuck descendants, their errors.
        later_format: The run's format, if this release cannot read it.
        verbs: The commands that take effect despite *misfit*, as in `CodeMismatch`.
    """

    run: str
    state: str
    held: HeldException | None = None
    misfit: str = ""
    is_cleanup: bool = False
    stuck_descendants: Sequence[RunStuck] = ()
    later_format: int | None = None
    verbs: str = ""

    def check_repair(self, repair: Repair) -> None:
        """Raise `ValueError` if *repair* is not possible in the run's current state."""
        if refusal := self.why_not_repairable(repair):
            raise ValueError(f"{repair}: {refusal}")

    def why_not_repairable(self, repair: Repair, *, with_reason: bool = True) -> str:
        """Explain why *repair* is not possible, or return "" if it is.

        With *with_reason*, the explanation may end with the reason why the run is stuck.
        """
        suffix = self._reason_suffix(with_reason=with_reason)
        if self.state == "running" and self.stuck_descendants:
            reason = stuck_descendants_error(self.run, self.stuck_descendants).reason
            why = f"is not stuck itself: {reason}"
        elif self.state == "running":
            why = "is running, and not stuck; wait for its end, or cancel it"
        elif self.state != "stuck":
            why = f"has ended as {self.state}, which is final; start a run with another id"
        elif repair == "fail" and self.held is None:
            end = "cancel" if "cancel" in self.verbs else "terminate"
            why = f"is stuck, but not at an exception; fix what its status names, or {end} it"
        elif self.misfit and repair not in self.verbs:
            why = f"stays stuck until a worker has code that fits it{suffix}"
        elif repair == "resume" and self.held is not None and not self.held.is_resumable:
            why = f"has no step to repeat, and stays stuck{suffix}"
        else:
            return ""
        return f"the run {quoted(self.run)} {why}"

    def check_can_be_cancelled(self) -> None:
        """Raise if this run was started by another run's cleanup code.

        Such a run cannot be cancelled, because cleanups must not be interrupted.
        """
        if not self.is_cleanup:
            return
        if self.state == "stuck":
            raise self._stuck_cleanup_error(with_reason=True)
        raise ValueError(f"cancel: {self.why_not_cancellable()}")

    def why_not_cancellable(self, *, with_reason: bool = True) -> str:
        """Like `why_not_repairable`, but for the cancellation of an unfinished run."""
        if not self.is_cleanup:
            return ""
        if self.state == "stuck":
            return str(self._stuck_cleanup_error(with_reason=with_reason))
        return (
            f"the run {quoted(self.run)} continues: {_STARTED_BY_CLEANUP}; wait for its end, or "
            "terminate it"
        )

    def _stuck_cleanup_error(self, *, with_reason: bool) -> RunStuck:
        suffix = self._reason_suffix(with_reason=with_reason)
        return RunStuck(self.run, _STARTED_BY_CLEANUP + suffix)

    def _reason_suffix(self, *, with_reason: bool) -> str:
        reason = self.misfit or (self.held and self.held.reason)
        if not reason:
            return ": see its status"
        return f": {reason}" if with_reason else ""

    def check_cancellation_not_blocked(self) -> None:
        """Raise `RunStuck` if the run's stored cancellation cannot take effect yet.

        That happens if this run or one of its descendants is stuck, and must be repaired first.
        """
        reason = "" if "cancel" in self.verbs else self.misfit
        if not reason and self.held is not None and not self.held.is_interruptible:
            reason = self.held.reason
        obstacles = list(filter(_blocks_cancellation, self.stuck_descendants))
        if obstacles:
            reason = stuck_descendants_error(self.run, obstacles).reason
        elif self.state != "stuck":
            return
        if reason:
            raise RunStuck(self.run, f"its cancellation is stored, but has to wait: {reason}")


def _blocks_cancellation(descendant: RunStuck) -> bool:
    """Return whether the stuck run *descendant* blocks the cancellation of its ancestor.

    It does so if it would stay stuck despite the cancellation.
    """
    if isinstance(descendant, RunRaised):
        return descendant.held.is_in_cleanup or not descendant.held.is_interruptible
    return isinstance(descendant, CodeMismatch) and "cancel" not in descendant.verbs
