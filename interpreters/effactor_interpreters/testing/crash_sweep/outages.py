"""`Outages`: make all attempts of a step fail, and resume the run that gets stuck as a result.

In an outage, a step of a cleanup fails without its effect. Its error looks like the error that
triggered the cleanup, because that is the error that an `except` in the workflow would swallow by
mistake. To reach that cleanup, a retried step of the body may first lose its answer in all
attempts.

Invariants:

* An outage ends when a run is resumed, or after `MAX_ATTEMPTS`, so no `retry` hangs the sweep.
* The sweep resumes a run only if it may itself have made the run stuck: by an injected error, or by
  a delay that has let a cleanup time out.

Rejected: failing the sweep if the check rejects an outage that the workflow handles, as with
`ensure(close.exit())`. The workflow has chosen that outcome, so the verdict only warns.
"""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import closing
from types import NoneType
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor._internal.errors import EffactorError
from effactor._internal.quoting import class_of
from effactor.actors._ask_tell_stop import Ask, AskEphemeral
from effactor.programs._call import Call
from effactor.programs._effects import Perform
from effactor.programs._errors import Timeout
from effactor.programs._exits import Died
from effactor.topics._errors import Unencodable
from effactor_interpreters.durable.machine.held_exceptions import RunRaised
from effactor_interpreters.durable.machine.state_machine import Machine
from effactor_interpreters.durable.performing.performer import StepOutcome, causes_of
from effactor_interpreters.durable.records.steps import DurableStep
from effactor_interpreters.fibers import frames
from effactor_interpreters.fibers.ancestry import fiber_and_ancestors, frames_of
from effactor_interpreters.fibers.catching import is_caught
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.outcomes import DEFECT, FAILURE, INTERRUPT
from effactor_interpreters.fibers.synchronous import error_of
from effactor_interpreters.fibers.timeouts import TimeoutWait
from effactor_interpreters.testing.crash_sweep.lost_answers import (
    ask_timeout_of,
    errors_of,
    loss_of,
)
from effactor_interpreters.testing.crash_sweep.subject import run_suffix

if TYPE_CHECKING:
    from effactor_interpreters.testing.crash_sweep.history import Generation
    from effactor_interpreters.testing.crash_sweep.lost_answers import Loss
    from effactor_interpreters.testing.crash_sweep.trials import Trial

MAX_ATTEMPTS: Final = 20
"""The maximum number of attempts of one step that we make fail.

It also limits how many times we resume a run whose cleanup keeps timing out.
"""
_TEXT: Final = "crash_sweep has let this step fail"
_CAN_FAIL: Final = frozenset({Call, Perform, Ask, AskEphemeral})


class CleanupStep(NamedTuple):
    """A step that was started inside a cleanup.

    Attributes:
        number: The value of `Trial.outage` that makes this step fail.
        place: Identifies the step and the cleanup's trigger, in the same way in every trial.
        steps_before: How many steps had succeeded earlier. More steps mean more to undo.
    """

    number: int
    place: str
    steps_before: int


@final
class _Outage:
    """An injected failure of a step and its retries, which have the same idempotency key."""

    def __init__(self, run: str, step: DurableStep, loss: Loss) -> None:
        self.run: Final = run
        self.step: Final = step
        self.loss: Final = loss
        self.failed_attempts: int = 0
        self.is_over: bool = False

    def applies_to(self, step: DurableStep) -> bool:
        return step.key == self.step.key and not self.is_over

    def describe_attempts(self) -> str:
        return "1 attempt" if self.failed_attempts == 1 else f"{self.failed_attempts} attempts"


@final
class Outages:
    """Injects the step failures that one trial has planned.

    Attributes:
        cleanup_steps: The cleanup steps that started after the trial's last crash or cancellation.
    """

    def __init__(self, trial: Trial, send_late_signals: Callable[[], None]) -> None:
        self.cleanup_steps: list[CleanupStep] = []
        self._trial = trial
        self._send_late_signals = send_late_signals
        self._cleanup_keys: set[str] = set()
        self._returned_steps = 0
        self._of_answer: _Outage | None = None
        self._of_cleanup: _Outage | None = None
        self._before_cleanup_step: Generation | None = None
        # Runs into which we have injected an error, and which we have not resumed since.
        self._runs_with_error: set[str] = set()
        self._resumed: list[RunRaised] = []

    @property
    def has_begun_in_cleanup(self) -> bool:
        """Whether the trial has reached the cleanup step that it planned to fail."""
        return self._of_cleanup is not None

    def on_crash_or_cancel(self) -> None:
        """Clear `cleanup_steps`, because the run has just crashed or been cancelled.

        Later trials repeat this trial, and each makes one step in `cleanup_steps` fail. Only steps
        after the crash or cancellation are suitable. Failing an earlier step would change the run's
        path, so the crash or cancellation would hit a different place.
        """
        self.cleanup_steps.clear()

    # ------------------------------------------------------------ making steps fail

    async def before_effect(
        self, machine: Machine, step: DurableStep, generation: Generation
    ) -> StepOutcome | None:
        """Return a failure if this attempt should fail before it has any effect, or else None."""
        fiber = machine.fiber_at(step.position)
        can_fail = fiber.cleanup and class_of(step.operation) in _CAN_FAIL
        if can_fail and step.key not in self._cleanup_keys:
            number = len(self._cleanup_keys)
            self._cleanup_keys.add(step.key)
            place = _place_of(machine, step)
            self.cleanup_steps.append(CleanupStep(number, place, self._returned_steps))
            if number == self._trial.outage:
                self._of_cleanup = _Outage(machine.run, step, _error_for(step, fiber))
                journal = generation.journal[: machine.next_number]
                self._before_cleanup_step = generation._replace(journal=journal)
        if self._of_cleanup is None or not self._of_cleanup.applies_to(step):
            return None
        return await self._fail_attempt(machine, self._of_cleanup)

    def start_losing_answers(self, machine: Machine, step: DurableStep, loss: Loss) -> None:
        """Start an outage in which *step* takes effect, but its answer is replaced by *loss*.

        The trial determines whether the step's retries lose their answers too.
        """
        self._of_answer = _Outage(machine.run, step, loss)

    async def after_effect(self, machine: Machine, step: DurableStep) -> StepOutcome | None:
        """Simulate losing a step's response after the step has had its effect.

        Return the failure that replaces the step's result, or None to keep the result.
        """
        self._returned_steps += 1
        outage = self._of_answer
        if outage is None or not outage.applies_to(step):
            return None
        outage.is_over = not self._trial.loses_all
        return await self._fail_attempt(machine, outage)

    async def _fail_attempt(self, machine: Machine, outage: _Outage) -> StepOutcome | None:
        outage.failed_attempts += 1
        if outage.failed_attempts >= MAX_ATTEMPTS:
            outage.is_over = True
        self._runs_with_error.add(machine.run)
        if outage.loss == "silence":
            await asyncio.Event().wait()  # hang until the step's timeout cancels us
            return None
        try:
            return StepOutcome(machine.values.dumps_exit(outage.loss))
        except Unencodable:
            return None

    # ------------------------------------------------------------ stuck runs

    def can_resume(self, raised: RunRaised) -> bool:
        """Return whether the sweep may resume a stuck run.

        The run must be resumable, and our injected faults must be a possible reason why it is
        stuck.
        """
        held = raised.held
        if held.plain_answer:
            return False
        if not held.is_resumable or not (held.is_in_cleanup or self._trial.loses_all):
            return False
        if raised.id in self._runs_with_error:
            return True
        trial = self._trial
        has_delays = trial._replace(cancel=None) != trial.without_faults()
        has_timed_out = held.is_in_cleanup and _is_timeout(raised)
        return has_delays and has_timed_out and len(self._resumed) < MAX_ATTEMPTS

    def on_resumed(self, raised: RunRaised) -> None:
        """End all outages. If the run had timed out, also send the signals that we withheld."""
        self._resumed.append(raised)
        self._runs_with_error.discard(raised.id)
        for outage in self._of_answer, self._of_cleanup:
            if outage is not None:
                outage.is_over = True
        if _is_timeout(raised):
            self._send_late_signals()

    # ------------------------------------------------------------ after the trial

    def handled_by_workflow(self) -> str:
        """Describe the injected step failure if the workflow itself handles it, or return ""."""
        outage = self._of_cleanup
        if outage is not None:
            assert self._before_cleanup_step is not None
            if _is_tolerated(outage, self._before_cleanup_step):
                return f"a cleanup handles the failure of its step {_text_of(outage)}"
        elif self._of_answer is not None and self._trial.loses_all:
            return f"the step {_text_of(self._of_answer)} loses its answer in all attempts"
        return ""

    def story(self) -> Iterator[str]:
        """Yield report lines about the steps that we made fail, and the run that we resumed."""
        outage = self._of_answer
        if outage is not None and self._trial.loses_all:
            attempts = outage.describe_attempts()
            yield f"the step {_text_of(outage)} had its effect, but lost its answer in {attempts}"
        outage = self._of_cleanup
        if outage is not None:
            how = "got no answer"
            if outage.loss != "silence":
                how = f"failed with {type(error_of(outage.loss)).__name__}"
            how += f" in {outage.describe_attempts()}"
            yield f"in a cleanup, the step {_text_of(outage)} had no effect, and {how}"
        if self._resumed:
            last = self._resumed[-1]
            yield f"the sweep resumed the stuck program{run_suffix(last.id)}: {last.held.cause}"
        elif outage is not None:
            yield "no run got stuck because of that failure"


def has_cleanup_around(waiting: Fiber) -> bool:
    """Return whether an error in this fiber would trigger a cleanup."""
    kinds = {kind for fiber in fiber_and_ancestors(waiting) for kind, _ in frames_of(fiber)}
    return not kinds.isdisjoint({frames.ON_ERROR, frames.ENSURE, frames.RELEASE})


def _place_of(machine: Machine, step: DurableStep) -> str:
    """Return a key for a cleanup step and the reason it runs. The key is the same in all trials.

    The key has the program's name instead of the run's id, because a child run's id may vary.
    """
    cause = _cause_of_cleanup(machine.fiber_at(step.position))
    is_cancelled = machine.fiber is not None and machine.fiber.interrupted
    return f"{machine.program}: {step.text} after {cause.__name__}, cancelled={is_cancelled}"


def _text_of(outage: _Outage) -> str:
    return f"`{outage.step.text}`{run_suffix(outage.run)}"


def _is_timeout(raised: RunRaised) -> bool:
    assert raised.live is not None
    return any(isinstance(link, Timeout) for link in causes_of(raised.live.error))


def _cause_of_cleanup(waiting: Fiber) -> type[object]:
    """Return the class of the error that triggered the cleanup, or `NoneType` if none did."""
    for fiber in fiber_and_ancestors(waiting):
        for frame_kind, payload in frames_of(fiber):
            if frame_kind == frames.CLEANUP:
                kind, value, _ = payload
                if kind == INTERRUPT:
                    return asyncio.CancelledError
                cause: type[object] = class_of(value) if kind in {FAILURE, DEFECT} else NoneType
                return cause
    return NoneType


def _timeout_in_cleanup(waiting: Fiber) -> Fiber | None:
    """Return the fiber of the innermost timeout inside the current cleanup, or None.

    Timeouts outside of the cleanup don't count, because they cannot interrupt it.
    """
    for fiber in fiber_and_ancestors(waiting):
        if isinstance(fiber.pending, TimeoutWait) and fiber.cleanup == waiting.cleanup:
            return fiber
    return None


def _error_for(step: DurableStep, waiting: Fiber) -> Loss:
    """Choose the error to inject into a step that is part of a cleanup.

    We prefer the kind of error that triggered the cleanup, unless the step's `retry` expects a
    different kind. The first of these cases that applies decides:

    * An ask fails with `AskTimeout`.
    * A step with a `retry` fails as that `retry` expects, if possible with the triggering class.
    * If an exception of the user's code or of a library triggered the cleanup, the step raises an
      exception of that class.
    * A step with a timeout inside the cleanup never answers.
    * Any other step raises `ConnectionError`.
    """
    ask_timeout = ask_timeout_of(step, _TEXT)
    if ask_timeout is not None:
        return ask_timeout
    retried = loss_of(step, waiting, _TEXT)
    cause = _cause_of_cleanup(waiting)
    if issubclass(cause, Exception) and not issubclass(cause, EffactorError):
        like_body = errors_of((cause,), _TEXT)[-1]
        if retried is None or _is_named_by_retry(like_body, waiting):
            return Died(like_body)
    if retried is not None:
        return retried
    if _timeout_in_cleanup(waiting) is not None:
        return "silence"
    return Died(ConnectionError(_TEXT))


def _is_named_by_retry(error: BaseException, waiting: Fiber) -> bool:
    return any(
        kind == frames.RETRY and payload.takes(error, is_defect=True)
        for fiber in fiber_and_ancestors(waiting)
        for kind, payload in frames_of(fiber)
    )


def _is_tolerated(outage: _Outage, before: Generation) -> bool:
    """Return whether the cleanup itself catches the error of the step's last attempt.

    The only way to find out is to throw the error into the workflow's generators, which destroys
    their state. So we do that on a copy, which we rebuild from the journal.
    """
    with closing(Machine(before.run, before.environment, before.journal, is_silent=True)) as copy:
        for _ in copy.replay():
            pass
        fiber = copy.fiber_at(outage.step.position)
        for each in fiber_and_ancestors(fiber):
            _remove_retries(each)
        loss = outage.loss
        if loss == "silence":
            fiber = _timeout_in_cleanup(fiber) or fiber
            return bool(is_caught(fiber, FAILURE, Timeout(0.0, _TEXT), may_run_user_code=True))
        kind = DEFECT if isinstance(loss, Died) else FAILURE
        return bool(is_caught(fiber, kind, error_of(loss), may_run_user_code=True))


def _remove_retries(fiber: Fiber) -> None:
    """Remove a fiber's `retry` frames, so that an error propagates as after the last attempt."""
    kept = [(kind, payload) for kind, payload in frames_of(fiber) if kind != frames.RETRY]
    fiber.frames = None
    for kind, payload in reversed(kept):
        fiber.frames = (kind, payload, fiber.frames)
