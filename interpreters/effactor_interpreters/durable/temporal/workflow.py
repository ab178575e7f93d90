"""`RunWorkflow`: the Temporal workflow for all programs. It carries out a `Decider`'s decisions.

Only the run's earliest timer is a Temporal timer. When it fires, all overdue timers fire in order.
Separate Temporal timers would not keep that order after a downtime.

The sandbox is off: it would pass our modules through, and check nothing.
"""

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from contextlib import suppress
from datetime import timedelta
from functools import partial
from typing import Any, ClassVar, Final, Protocol

from temporalio import exceptions, workflow
from temporalio.common import RawValue, RetryPolicy, WorkflowIDReusePolicy

from effactor._internal.quoting import quoted
from effactor.programs._errors import RunStuck
from effactor_interpreters.durable.engine import report_unread
from effactor_interpreters.durable.machine.state_machine import Ending
from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.records.inbox_messages import StoredMessage, without_repetitions
from effactor_interpreters.durable.temporal import memo
from effactor_interpreters.durable.temporal.children import ChildOrder, exit_after
from effactor_interpreters.durable.temporal.payloads import (
    LARGEST_PAYLOAD,
    packed,
    payload_of,
    text_in,
)
from effactor_interpreters.durable.temporal.run_format import (
    BEFORE_FORMATS,
    memo_entry,
    why_unreadable,
)
from effactor_interpreters.durable.temporal.workflow_state import (
    DECIDE,
    START,
    STEP,
    CancelItem,
    StartItem,
    StepItem,
    StepOrder,
    WorkflowDecision,
    WorkflowState,
)
from effactor_interpreters.runtime.system.run_status import listed_unread

# Temporal considers a worker dead if it sends no heartbeat for this long.
HEARTBEAT_TIMEOUT: Final = timedelta(seconds=10)
_SHORTEST_TIMER: Final = 0.001  # the shortest timer that we set, in seconds
_FOREVER: Final = timedelta(days=3650)
_SUMMARY_WIDTH: Final = 150
# Half of Temporal's limits on the size of a history. We log a warning at this point. Update these
# numbers if Temporal's defaults change:
# https://docs.temporal.io/workflow-execution/limits
_HALF_EVENTS: Final = 25_600
_HALF_BYTES: Final = 25 << 20
# Retries an activity forever. `maximum_interval` bounds how long a stuck run waits after a worker
# with fixed code has started.
_RETRY_FOREVER: Final = RetryPolicy(
    timedelta(seconds=0.1), backoff_coefficient=1.3, maximum_interval=timedelta(seconds=5)
)
# The retry policy for a step's activity. Temporal must not retry the activity if its worker has
# died. Instead, `Decider` counts the crash, checks that the code still matches the run, and then
# restarts the step.
_RETRY_UNLESS_WORKER_DIED: Final = RetryPolicy(
    maximum_interval=timedelta(seconds=10), non_retryable_error_types=["TemporalTimeout:Heartbeat"]
)


class WorkflowHost(Protocol):
    """The part of `TemporalWorker` that a workflow uses.

    To keep the workflow deterministic, its commands never depend on what these methods return.
    """

    @property
    def has_codec(self) -> bool:
        """Whether the client has a payload codec. If so, user data may appear only in payloads."""
        ...

    def admit(self, run: str) -> int:
        """Register a workflow that has entered the cache, and return a handle for it."""
        ...

    def offer(self, handle: int, state: WorkflowState) -> None:
        """Store the state that the workflow's next local `DECIDE` activity will read.

        We pass it in memory, because it may be too large for a payload.
        """

    def release(self, handle: int) -> None:
        """Unregister a workflow that has ended or has left the cache."""

    def count_start(self, program: str) -> None:
        """Count the start of a run in the metrics."""

    def count_end(self, program: str, state: str) -> None:
        """Count the end of a run in the metrics."""

    def count_loss(self) -> None:
        """Count in the metrics that a worker has died during a step."""

    def report_undelivered(self, program: str, run: str, messages: list[StoredMessage]) -> None:
        """Make dead letters of the messages that have come after the run's last decision."""


class RunWorkflow:
    """The workflow of one run. Each worker registers a subclass whose `host` is that worker."""

    host: ClassVar[WorkflowHost]

    @workflow.init
    def __init__(self, inputs: Sequence[RawValue]) -> None:
        info = workflow.info()
        self._run = info.workflow_id
        is_awaited = memo.AWAITED in info.raw_memo
        self._format_in_memo = memo.format_in(info.raw_memo)
        self._state = WorkflowState.of_inputs(
            info.workflow_type, inputs, is_awaited=is_awaited, run_format=self._format_in_memo
        )
        self._activities: dict[str, asyncio.Task[RawValue]] = {}  # the running steps, by position
        # Holds references, so that the tasks are not garbage collected.
        self._child_tasks: set[asyncio.Task[None]] = set()
        self._alarm: asyncio.Task[None] | None = None
        self._alarm_due: float | None = None
        self._is_woken = False
        self._is_cancelled = False
        self._is_long = False

    @workflow.signal(dynamic=True)
    def signal(self, name: str, values: Sequence[RawValue]) -> None:
        self._state.receive_signal(name, values)
        self._is_woken = True

    @workflow.query
    def progress(self) -> RawValue:
        """Answer with the value of the latest `free_progress`, or null."""
        return workflow.memo_value(memo.PROGRESS, payload_of("null"), type_hint=RawValue)

    @workflow.run
    async def run(self, inputs: Sequence[RawValue]) -> RawValue:
        """Run the program whose name is this workflow's type."""
        if self._format_in_memo == BEFORE_FORMATS:
            # Code from before version 0.1 started this run, in a format that we cannot read.
            # Raising fails only the current Temporal workflow task, so a worker with that version
            # can still finish the run.
            raise RunStuck(self._run, why_unreadable(BEFORE_FORMATS))
        handle = self.host.admit(self._run)
        try:
            while True:
                decision = await self._decision(handle)
                self._count_if_first()
                self._carry_out(decision)
                if decision.ending is not None or decision.again is not None:
                    await self._wait(lambda: not self._activities)
                if decision.ending is not None:
                    return self._end(decision.ending, decision.unread)
                if decision.again is not None:
                    self._continue_as_new_if_possible()
                if self._needs_decision():
                    # Sleep briefly, so that the next decision goes into a new workflow task.
                    # Temporal limits the size of a task. Also, if one task both started and
                    # cancelled a step, the step would never appear in the history.
                    await self._wait_for_task(asyncio.create_task(workflow.sleep(_SHORTEST_TIMER)))
                await self._wait(self._needs_decision)
        finally:
            self.host.release(handle)

    def _needs_decision(self) -> bool:
        return self._is_woken or self._state.has_new_items

    async def _wait(self, is_ready: Callable[[], bool]) -> None:
        """Wait until *is_ready*. If the workflow is cancelled, only record that in the inbox."""
        while not is_ready():
            try:
                await workflow.wait_condition(is_ready)
            except asyncio.CancelledError:
                if self._is_cancelled or workflow.cancellation_reason() is None:
                    raise  # the worker is evicting this workflow from its cache
                self._is_cancelled = True
                self._state.receive_cancellation()

    async def _wait_for_task(self, task: asyncio.Task[RawValue] | asyncio.Task[None]) -> None:
        await self._wait(task.done)

    # ------------------------------------------------------------ getting and applying decisions

    async def _decision(self, handle: int) -> WorkflowDecision:
        self._warn_if_long()
        self._store_format()
        self._is_woken = False
        self.host.offer(handle, self._state.snapshot())
        local = workflow.start_local_activity(
            DECIDE,
            packed([handle, workflow.time()]),
            result_type=RawValue,
            activity_id=DECIDE,
            start_to_close_timeout=_FOREVER,
            retry_policy=RetryPolicy(maximum_attempts=1),
        )
        await self._wait_for_task(local)
        decision = None
        if not local.cancelled() and local.exception() is None:
            decision = WorkflowDecision.of_result(self._run, local.result())
        # This worker might have failed to make a decision, for example because its code does not
        # match the run, or the decision was too large for this task. Then let any worker try.
        while decision is None:
            request = payload_of("null", format=self._state.format)
            result = await self._from_any_worker(DECIDE, request)
            decision = WorkflowDecision.of_result(self._run, result)
        # Wait until our inbox has all the items that the decision consumed. If another worker made
        # the decision, it read the inbox from the server, and may have seen items that have not
        # reached us yet.
        taken = set(decision.taken)
        await self._wait(lambda: taken <= self._state.inbox.keys())
        return decision

    async def _from_any_worker(self, name: str, request: RawValue) -> RawValue:
        while True:
            remote = workflow.start_activity(
                name,
                request,
                result_type=RawValue,
                activity_id=name,
                start_to_close_timeout=_FOREVER,
                heartbeat_timeout=HEARTBEAT_TIMEOUT,
                retry_policy=_RETRY_FOREVER,
            )
            await self._wait_for_task(remote)
            # The activity can fail if an operator fails it by hand. The loop then starts it again.
            if remote.exception() is None:
                result: RawValue = remote.result()
                return result

    def _carry_out(self, decision: WorkflowDecision) -> None:
        self._state.apply(decision)
        self._store_format()
        for position in decision.cancelled:
            if position in self._activities:
                self._activities[position].cancel()
        for order in decision.started:
            self._start_step(order)
        for child in decision.cancelled_children:
            self._spawn(_cancel_child(child))
        for start in decision.children:
            self._spawn(self._follow_child(start))
        if decision.progress is not None:
            workflow.upsert_memo({memo.PROGRESS: payload_of(decision.progress)})
        self._set_alarm(decision.alarm)

    def _store_format(self) -> None:
        if self._state.format > self._format_in_memo:
            self._format_in_memo = self._state.format
            workflow.upsert_memo(memo_entry(self._state.format))

    def _count_if_first(self) -> None:
        info = workflow.info()
        is_first = self._state.decisions == 0 and memo.STARTED not in info.raw_memo
        if is_first and not workflow.unsafe.is_replaying():
            self.host.count_start(info.workflow_type)

    def _warn_if_long(self) -> None:
        info = workflow.info()
        has_many_events = info.get_current_history_length() > _HALF_EVENTS
        has_many_bytes = info.get_current_history_size() > _HALF_BYTES
        if not self._is_long and (has_many_events or has_many_bytes):
            self._is_long = True
            if not workflow.unsafe.is_replaying():
                text = "the run %s has used half of its history; return Again(...) before it fills"
                LOG.warning(text, quoted(self._run))

    # ------------------------------------------------------------ steps and timers

    def _start_step(self, order: StepOrder) -> None:
        operation = payload_of(
            order.operation,
            trace=order.trace,
            attempt=order.attempt,
            rejected_results=order.rejected_results,
            has_other_digest=order.has_other_digest,
            is_performable=order.is_performable,
            losses=order.losses,
            unstorable_at=order.unstorable_at,
            format=self._state.format,
        )
        escaped_text = ascii(order.text)[1:-1]  # without the quotes
        activity = workflow.start_activity(
            STEP,
            args=[order.key, operation],
            result_type=RawValue,
            activity_id=order.position,
            summary=escaped_text[:_SUMMARY_WIDTH],
            start_to_close_timeout=_FOREVER,
            heartbeat_timeout=HEARTBEAT_TIMEOUT,
            retry_policy=_RETRY_UNLESS_WORKER_DIED,
            cancellation_type=workflow.ActivityCancellationType.WAIT_CANCELLATION_COMPLETED,
        )
        activity.add_done_callback(partial(self._step_ended, order.position))
        self._activities[order.position] = activity

    def _step_ended(self, position: str, activity: asyncio.Task[RawValue]) -> None:
        del self._activities[position]
        if activity.cancelled():
            item = StepItem(position, "interrupted")
        elif (error := activity.exception()) is None:
            item = StepItem.of_result(position, activity.result())
        elif isinstance(error.__cause__, exceptions.TimeoutError):
            item = StepItem.of_timeout(position, error.__cause__.last_heartbeat_details)
        else:
            item = StepItem(position, "lost")
        if item.fate == "lost" and not workflow.unsafe.is_replaying():
            self.host.count_loss()
        self._state.receive_step(item)

    def _set_alarm(self, due: float | None) -> None:
        if due == self._alarm_due:
            return
        if self._alarm is not None:
            self._alarm.cancel()
        self._alarm_due = due
        self._alarm = None if due is None else asyncio.create_task(self._wake_at(due))

    async def _wake_at(self, due: float) -> None:
        await workflow.sleep(
            min(max(due - workflow.time(), _SHORTEST_TIMER), _FOREVER.total_seconds())
        )
        self._alarm_due = None
        self._is_woken = True

    # ------------------------------------------------------------ child runs

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self._child_tasks.add(task)
        task.add_done_callback(self._child_tasks.discard)

    async def _follow_child(self, order: ChildOrder) -> None:
        """Start a child workflow, and record its start and its end in the inbox."""
        # The parent close policy says what happens to the child when its parent ends. If the parent
        # awaits the child, the policy matters only when the parent is terminated.
        policy = workflow.ParentClosePolicy
        try:
            child: workflow.ChildWorkflowHandle[
                Any, RawValue
            ] = await workflow.start_child_workflow(
                order.call.name,
                payload_of(order.call.body),
                id=order.id,
                result_type=RawValue,
                memo=memo.first_memo(order.call, order.format, is_awaited=order.is_awaited),
                id_reuse_policy=WorkflowIDReusePolicy.REJECT_DUPLICATE,
                parent_close_policy=policy.REQUEST_CANCEL if order.is_awaited else policy.ABANDON,
            )
        except exceptions.WorkflowAlreadyStartedError:
            self._state.receive_start(order.id, "exists")
            return
        except exceptions.TemporalError, RuntimeError:
            self._state.receive_start(order.id, "refused")
            return
        self._state.receive_start(order.id, "started")
        try:
            body = text_in(await child)
        except exceptions.FailureError as error:
            body = exit_after(order.id, error.cause)
        self._state.receive_exit(order.id, body)
        # Request a new decision even if nothing awaited this child. Temporal limits the number of
        # running children, so a step may have been waiting for this child's slot.
        self._is_woken = True

    # ------------------------------------------------------------ ending the workflow

    def _continue_as_new_if_possible(self) -> None:
        """Continue as a new workflow, unless the inbox cannot be carried over.

        If the inbox holds a cancellation or too many signals, the call that follows `Again` runs in
        the current workflow instead.
        """
        inbox = self._state.inbox
        start = inbox[START]
        assert isinstance(start, StartItem)
        inputs = [payload_of(start.body), *self._state.carried_keys()]
        inputs += [signal.payload() for signal in self._state.carried_signals()]
        is_cancelled = any(isinstance(item, CancelItem) for item in inbox.values())
        size = sum(value.payload.ByteSize() for value in inputs)
        if not is_cancelled and size < LARGEST_PAYLOAD:
            info = workflow.info()
            next_memo: dict[str, object] = {memo.STARTED: info.workflow_start_time.isoformat()}
            # Copy the current memo. If it already has a `STARTED` entry from an earlier `Again`,
            # that entry wins, so the run keeps its original start time.
            next_memo |= {key: RawValue(payload) for key, payload in info.raw_memo.items()}
            next_memo |= memo_entry(self._state.format)
            workflow.continue_as_new(args=inputs, workflow=start.name, memo=next_memo)

    def _end(self, ending: Ending, unread: list[int]) -> RawValue:
        events = [self._state.journal[number] for number in unread]
        names = [event.key for event in events if event.kind == "signal"]
        names += [signal.name for signal in self._state.user_signals()]
        late = self._state.pending_messages()
        # A worker of format 6 takes a late message for a signal, and we must give its command too.
        if names or late:
            workflow.upsert_memo({memo.UNREAD: listed_unread(names)})
        if not workflow.unsafe.is_replaying():
            program = self._state.journal[0].key
            report_unread(self._run, names)
            self.host.count_end(program, ending.state)
            if late:
                known = [message.link for message in self._state.journaled_messages()]
                self.host.report_undelivered(program, self._run, without_repetitions(late, known))
        if ending.state == "succeeded":
            return payload_of(ending.body, format=self._format_in_memo)
        if ending.state == "cancelled" and self._is_cancelled:
            raise asyncio.CancelledError
        message = "the run has failed; see the details" if self.host.has_codec else ending.reason
        # Clients read these details by index, so add new details only at the end.
        details = payload_of(ending.body), ending.reason, ending.traceback
        raise exceptions.ApplicationError(message, *details, type="RunFailed", non_retryable=True)


async def _cancel_child(child: str) -> None:
    """Cancel a child by its id, because its original handle is stale after an `Again`."""
    with suppress(exceptions.FailureError):  # the child has already ended
        await workflow.get_external_workflow_handle(child).cancel()
