"""`StepActivity`: performs the steps that Temporal gives to one worker.

The activity runs in the worker's thread. Only the step itself runs on the actor system's event
loop. If a step fails, its activity returns the failure as a result. The activity itself fails, so
that Temporal retries it, only if this worker or its store is not ready.

Invariants:

* Heartbeats continue while a step blocks the event loop, so blocking does not cause a repetition.
* An activity ends only after its step, even if it is cancelled.
* A step that was scheduled before this worker was started is not performed. The decider looks at it
  again: this code may not match the run, or a timeout may be overdue.
* Steps whose workers have died several times start one at a time, so that the next crash is
  attributed only to the step that causes it.
"""

import asyncio
import time
from collections.abc import Callable, Coroutine
from datetime import timedelta
from functools import cache, partial
from typing import Any, Final, NamedTuple, final

from temporalio import activity
from temporalio.common import RawValue
from temporalio.exceptions import ApplicationError, ApplicationErrorCategory

from effactor._internal.quoting import quoted
from effactor.topics._errors import Undecodable
from effactor_interpreters.durable.performing.performer import LOG, StepOutcome
from effactor_interpreters.durable.performing.run_steps import PermitStep
from effactor_interpreters.durable.records.events import JournalEvent, to_json
from effactor_interpreters.durable.records.formats import format_of, needs_later_release, rules_of
from effactor_interpreters.durable.records.step_errors import OutcomeUnstorable, StepStuck
from effactor_interpreters.durable.records.steps import DurableStep
from effactor_interpreters.durable.temporal.checkpoints import ActivityEnded, TemporalCheckpoints
from effactor_interpreters.durable.temporal.decider import WorkerState
from effactor_interpreters.durable.temporal.heartbeats import (
    FIRST_HEARTBEAT,
    HEARTBEAT_INTERVAL,
    Heartbeats,
)
from effactor_interpreters.durable.temporal.limits import no_store_error, run_of
from effactor_interpreters.durable.temporal.payloads import label_of, payload_of, text_in
from effactor_interpreters.durable.temporal.run_format import (
    format_in_label,
    is_too_new,
)
from effactor_interpreters.durable.temporal.system_loop import LoopCall, SystemLoop
from effactor_interpreters.durable.temporal.workflow_state import Heartbeat, StepFate, StepPhase
from effactor_interpreters.fibers.fiber import describe_operation
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.logged_errors import traceback_of

# The default delay before Temporal retries an activity that this worker has declined.
_RETRY_DELAY: Final = timedelta(seconds=1)
# How much the retry delay grows with each attempt, for an activity that only a newer effactor
# release can perform. `_LONGEST_DELAY` is the upper limit.
_DELAY_FOR_EACH_ATTEMPT: Final = timedelta(seconds=0.05)
_LONGEST_DELAY: Final = timedelta(seconds=5)
# How many workers must die during a step before we suspect the step of crashing them. Suspect steps
# start one at a time, so that we can see which step is to blame.
_SUSPECT_LOSSES: Final = 2
# Steps that are suspected of crashing workers start one at a time. This is how many seconds we wait
# for one such step to finish before we start another anyway.
_SUSPECT_TIMEOUT: Final = 2.0


class _Performed(NamedTuple):
    fate: StepFate
    body: str = ""
    traceback: str = ""
    stop: str = ""


type _StepWork = Callable[[], Coroutine[Any, Any, _Performed]]


def retry_later(why: str, delay: timedelta = _RETRY_DELAY) -> ApplicationError:
    """Return an error that makes Temporal retry the activity later, perhaps on another worker.

    *why* must not contain user data, because it bypasses the payload codec.
    """
    return ApplicationError(
        why,
        type="NotNow",
        next_retry_delay=delay,
        category=ApplicationErrorCategory.BENIGN,
    )


def later_release_error(run_format: int) -> ApplicationError:
    """Return the error for an activity that only a newer effactor release can perform.

    The error makes Temporal retry the activity later.
    """
    info = activity.info()
    delay = min(info.attempt * _DELAY_FOR_EACH_ATTEMPT, _LONGEST_DELAY)
    return retry_later(_report_once(info.task_queue, run_format), delay)


@cache
def _report_once(queue: str, run_format: int) -> str:
    text = f"a run of the task queue {quoted(queue)} {needs_later_release(run_format)}"
    LOG.warning("%s", text)
    return text


@final
class StepActivity:
    """Implements the Temporal activity that performs one step.

    Attributes:
        is_leaving: Whether the worker is shutting down, so that no new step may start.
    """

    def __init__(self, worker: WorkerState, loop: SystemLoop) -> None:
        self.is_leaving: bool = False
        self._worker = worker
        self._loop = loop
        self._opened = time.monotonic()
        self._suspects_turn = asyncio.Lock()

    def on_restart(self) -> None:
        """Leave the steps that have waited during the worker's downtime to the decider."""
        self._opened = time.monotonic()

    async def perform(self, key: str, operation: RawValue) -> RawValue:
        """Perform a step, and return its encoded result. `StepItem.of_result` decodes it."""
        info = activity.info()
        label = label_of(operation)
        began = time.monotonic()
        run_format = format_in_label(label)
        if is_too_new(run_format):
            raise later_release_error(run_format)
        if run_of(key) != info.workflow_id:
            raise ApplicationError("this is not a step of its workflow", non_retryable=True)
        if self._worker.opened_at <= label.get("unstorable_at", 0):
            raise retry_later("this step waits for a newer worker")
        performed = _Performed("interrupted")
        has_waited = True
        # Was the step scheduled after this worker started? We compare durations instead of times,
        # because the server's clock may differ from ours.
        queued_for = (info.started_time - info.scheduled_time).total_seconds()
        worker_age = began - self._opened
        if queued_for < worker_age:
            await _confirm_if_late(info)
            checkpoints = TemporalCheckpoints(
                self._worker.connection,
                self._worker.database,
                run_of(key),
                info.task_token,
                run_format,
            )
            work = partial(self._perform_in_system, key, operation, checkpoints)
            if label.get("losses", 0) >= _SUSPECT_LOSSES:
                loop_call = await self._begin_alone(work)
            else:
                loop_call = self._begin(work)
            performed = await self._follow(loop_call, checkpoints)
            has_waited = loop_call.has_waited
        at = info.started_time.timestamp() + time.monotonic() - began
        if performed.fate == "unstorable":
            # This worker could not store the step's outcome, and would fail again if it repeated
            # the step. A worker repeats the step only if the worker started after the time `at`. So
            # make sure that `at` is not before our own start time. That could happen if our clock
            # is ahead of the server's.
            at = max(at, self._worker.opened_at)
        text = performed.body if performed.fate == "outcome" else to_json(performed.body)
        events: list[JournalEvent] = []
        if performed.fate == "outcome":
            events.append(JournalEvent(0, at, "step", info.activity_id, body=text))
        return payload_of(
            text,
            fate=performed.fate,
            at=at,
            has_waited=has_waited,
            traceback=performed.traceback,
            stop=performed.stop,
            format=format_of(events),
        )

    def _begin(self, work: _StepWork) -> LoopCall[_Performed]:
        if self.is_leaving:
            raise retry_later("this worker is leaving")
        return LoopCall(self._loop, work)

    async def _begin_alone(self, work: _StepWork) -> LoopCall[_Performed]:
        turn = asyncio.create_task(self._suspects_turn.acquire())
        try:
            # While we wait for the lock, report this step as "queued", at least once. If another
            # step crashes the process, that heartbeat shows that this step was not the cause.
            heartbeats = Heartbeats()
            while True:
                heartbeats.send_if_due(Heartbeat("queued"))
                await asyncio.sleep(HEARTBEAT_INTERVAL)
                if turn.done():
                    break
            activity.heartbeat("first turn", 0.0)
            await asyncio.sleep(2 * FIRST_HEARTBEAT)  # give the SDK time to send the heartbeat
            loop_call = self._begin(work)
        except BaseException:
            # If `cancel` returns False, the task has already acquired the lock, so release it.
            if not turn.cancel():
                self._suspects_turn.release()
            raise
        alone = asyncio.create_task(asyncio.wait([loop_call.result], timeout=_SUSPECT_TIMEOUT))
        alone.add_done_callback(lambda _: self._suspects_turn.release())
        return loop_call

    async def _follow(
        self, loop_call: LoopCall[_Performed], checkpoints: TemporalCheckpoints
    ) -> _Performed:
        """Send heartbeats until a step has ended."""
        heartbeats = Heartbeats()
        while True:
            blocked_for = 0.0
            try:
                await asyncio.wait([loop_call.result], timeout=heartbeats.pause)
                if not loop_call.result.done():
                    blocked_for = await self._loop.blocked_for(heartbeats.ping_timeout)
            except asyncio.CancelledError:
                # Cancel the step, but keep waiting: the activity must not end before its step has
                # ended.
                loop_call.cancel()
            if loop_call.result.cancelled():
                return _Performed("interrupted")
            if loop_call.result.done():
                return loop_call.result.result()
            if loop_call.cancel_if_overdue():
                raise retry_later("the event loop of this worker is blocked")
            heartbeat = Heartbeat(_phase_of(loop_call), blocked_for, checkpoints.has_progress)
            heartbeats.send_if_due(heartbeat, checkpoints.confirmed_at)

    async def _perform_in_system(
        self, key: str, operation: RawValue, checkpoints: TemporalCheckpoints
    ) -> _Performed:
        if self.is_leaving:
            return _Performed("interrupted")
        try:
            outcome = await self._outcome_of(self._step(key, operation), checkpoints)
        except ActivityEnded:
            return _Performed("interrupted")
        except OutcomeUnstorable as stuck:
            return _Performed("unstorable", str(stuck))
        except (Undecodable, StepStuck) as stuck:
            self._worker.refused.add(key)
            stop = stuck.stop if isinstance(stuck, StepStuck) else ""
            return _Performed("refused", str(stuck), stop=stop)
        except StoreFailed as error:
            if activity.info().attempt == 1:
                LOG.error("the step %s tries again each second: %s", quoted(key), error)
            raise retry_later("the store of this worker fails; see its log") from None
        except Exception:
            LOG.exception("this worker could not run the step %s", quoted(key))
            raise ApplicationError("see the log of this worker", non_retryable=True) from None
        if outcome.error is None:
            return _Performed("outcome", outcome.body)
        self._worker.remember_error(key, outcome.error)
        with self._worker.environment.programs.values.naming_shared():
            return _Performed("outcome", outcome.body, traceback_of(outcome.error))

    async def _outcome_of(self, step: DurableStep, checkpoints: TemporalCheckpoints) -> StepOutcome:
        if not isinstance(step.operation, PermitStep):
            return await self._worker.environment.performer.perform(step, checkpoints)
        if self._worker.limits is None:
            raise no_store_error(step.operation)
        outcome = await self._worker.limits.perform(step.operation, step.key)
        if outcome.own_permit_reason:
            # Only the outcome's body reaches the run's machine, which would know the user's line.
            warnings = self._worker.environment.own_permit_warnings
            warnings.warn(run_of(step.key), outcome.own_permit_reason)
        return outcome

    def _step(self, key: str, operation: RawValue) -> DurableStep:
        environment = self._worker.environment
        label = label_of(operation)
        decoded = self._worker.step_codec.loads(text_in(operation))
        lack = environment.performer.why_not_performable(decoded)
        if lack is not None and label.get("is_performable"):
            raise StepStuck(lack)
        with environment.programs.values.naming_shared():
            text = describe_operation(decoded)
        position = activity.info().activity_id
        trace = label.get("trace", {})
        attempt = label.get("attempt", 1)
        rejected_results = label.get("rejected_results", 0)
        return DurableStep(
            position,
            key,
            decoded,
            text,
            trace,
            attempt,
            rejected_results,
            rules=rules_of(format_in_label(label)),
            has_other_digest=label.get("has_other_digest", False),
        )


def _phase_of(loop_call: LoopCall[Any]) -> StepPhase:
    if loop_call.has_waited:
        return "waiting"
    return "first turn" if loop_call.has_begun else "queued"


async def _confirm_if_late(info: activity.Info) -> None:
    """If the activity arrived late, check with the server that it is still assigned to us.

    Raise if it is not. This process may have been paused, and the step may have been repeated or
    undone in the meantime.
    """
    age = timedelta(seconds=time.time() - info.started_time.timestamp())
    if info.heartbeat_timeout is not None and age > info.heartbeat_timeout / 2:
        await activity.client().get_async_activity_handle(task_token=info.task_token).heartbeat()
