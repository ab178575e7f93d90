"""`WorkflowReader`: reads a workflow's state from the Temporal server, without a worker."""

import asyncio
import json
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self, final

from temporalio.api.common.v1 import Payload
from temporalio.api.enums.v1 import (
    EventType,
    PendingActivityState,
    StartChildWorkflowExecutionFailedCause,
)
from temporalio.api.workflowservice.v1 import GetWorkflowExecutionHistoryReverseRequest
from temporalio.common import RawValue
from temporalio.converter import (
    ActivitySerializationContext,
    DataConverter,
    WorkflowSerializationContext,
)

from effactor.programs._errors import RunStuck
from effactor_interpreters.durable.machine.held_exceptions import CodeMismatch, HeldException
from effactor_interpreters.durable.records.formats import RunTooNew
from effactor_interpreters.durable.temporal import memo
from effactor_interpreters.durable.temporal.children import exit_after, interrupted_exit
from effactor_interpreters.durable.temporal.connection import TemporalConnection
from effactor_interpreters.durable.temporal.executions import DescribedExecution
from effactor_interpreters.durable.temporal.payloads import text_in
from effactor_interpreters.durable.temporal.run_format import (
    check_format,
    is_readable,
    is_too_new,
)
from effactor_interpreters.durable.temporal.workflow_state import (
    DECIDE,
    STEP,
    Heartbeat,
    RepairItem,
    StepItem,
    WorkflowDecision,
    WorkflowState,
)
from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.runtime.system.run_status import listed_unread
from effactor_interpreters.storage.records import record_from

if TYPE_CHECKING:
    from temporalio.api.history.v1 import HistoryEvent


# The error type with which a worker reports that it cannot continue a run.
STUCK: Final = "RunStuck"
# The name of the history marker in which Temporal's SDK stores a local activity's result. The name
# is internal to the SDK's Rust core; we observed it in temporalio 1.38.0. This constant can be
# removed once the Python SDK exports the name.
# https://docs.rs/crate/temporalio-common/0.3.0/source/src/protos/constants.rs
_LOCAL_ACTIVITY: Final = "core_local_activity"
_EVENTS_PER_YIELD: Final = 200  # we yield to the event loop after this many events
_LATEST_EVENTS: Final = 30  # the page size for reading a history backwards
_LARGEST_PAGE: Final = 1000
# How many workflow tasks may fail before the run counts as stuck. We tolerate a few failures,
# because the worker may just be slow.
_TOLERATED_TASK_FAILURES: Final = 3
# We report a run as stuck only after workers have failed this often to continue it. During a
# deployment, a few attempts may go to workers whose code does not match the run.
_TOLERATED_REFUSALS: Final = 6


_ENDS_OF_CHILDREN: Final = frozenset(
    {
        EventType.EVENT_TYPE_CHILD_WORKFLOW_EXECUTION_COMPLETED,
        EventType.EVENT_TYPE_CHILD_WORKFLOW_EXECUTION_FAILED,
        EventType.EVENT_TYPE_CHILD_WORKFLOW_EXECUTION_CANCELED,
        EventType.EVENT_TYPE_CHILD_WORKFLOW_EXECUTION_TERMINATED,
        EventType.EVENT_TYPE_CHILD_WORKFLOW_EXECUTION_TIMED_OUT,
    }
)


class Refusal(NamedTuple):
    """Why a worker cannot continue a run. These fields are the details of a `STUCK` error."""

    reason: str
    is_misfit: bool = False
    verbs: str = ""  # as in `CodeMismatch`


class PendingStep(NamedTuple):
    """A step's pending activity, as the server reports it.

    Attributes:
        has_worker: Whether a worker has taken the activity.
        attempt: The attempt number, starting at 1.
        scheduled_at: When the workflow scheduled the activity.
        heartbeat: The latest heartbeat, if any.
        heartbeat_at: The time of that heartbeat.
    """

    has_worker: bool
    attempt: int
    scheduled_at: float
    heartbeat: Heartbeat | None
    heartbeat_at: float


class LatestDecision(NamedTuple):
    """A workflow's latest decision, and what has happened since.

    Attributes:
        decision: None if the workflow has not made a decision yet.
        later_signals: The names of the users' signals that have arrived since.
        is_repaired: Whether a `resume` or `fail` has arrived since.
        is_cancelled: Whether a cancellation has arrived since.
        has_ended_child: Whether a child workflow has ended since.
    """

    decision: WorkflowDecision | None
    later_signals: list[str]
    is_repaired: bool
    is_cancelled: bool
    has_ended_child: bool = False

    @property
    def unread_signals(self) -> tuple[str, ...]:
        """The names of the unread signals, as a status lists them."""
        earlier = [] if self.decision is None else self.decision.unread_names
        return tuple(listed_unread(earlier + self.later_signals))

    @property
    def waits_only_for_children(self) -> bool:
        """Whether the run is waiting for unfinished children, and for nothing else."""
        if self.decision is None or self.is_cancelled or self.has_ended_child:
            return False
        return self.decision.waits_only_for_children

    @property
    def held(self) -> HeldException | None:
        """The exception at which the run is stuck.

        None if the run is not stuck, or is about to continue.
        """
        decision = self.decision
        if decision is None or decision.held is None:
            return None
        is_interrupted = self.is_cancelled and decision.held.is_interruptible
        if self.is_repaired or is_interrupted or decision.alarm is not None:
            return None
        return decision.held


class SeenKeys(NamedTuple):
    """The first use of each key up to the event *last_event*, as in `WorkflowState.signal_keys`."""

    keys: dict[str, str | None]
    last_event: int


class _ScheduledActivity(NamedTuple):
    name: str
    id: str


@final
class WorkflowReader:
    """Reads one workflow execution. A run gets a new execution with each `Again`.

    Attributes:
        description: The execution's description, from when this reader was created.
    """

    def __init__(
        self,
        connection: TemporalConnection,
        converter: DataConverter,
        description: DescribedExecution,
    ) -> None:
        self.description: Final = description
        self._connection = connection
        self._converter = converter

    @classmethod
    async def of(
        cls, connection: TemporalConnection, run: str, execution: str | None = None
    ) -> Self:
        """Return a reader for an execution of *run*, by default the latest.

        Raise `LookupError` if there is none.
        """
        description = await connection.describe(run, execution)
        async with connection.client() as client:
            return cls(connection, client.data_converter, description)

    async def run_format(self) -> int:
        """Return the format version that a release must support to read the run."""
        stored = memo.format_of_run(self.description)
        if is_readable(stored) and self.has_failing_task:
            # The workflow task might be failing because a later release has just written a decision
            # in a newer format. The workflow's memo would not show that format yet, so read the
            # decision itself. Ignore any error but `RunTooNew`: a broken payload codec, for
            # example, would fail both the task and this read.
            with suppress(Exception):
                try:
                    await self.latest_decision()
                except RunTooNew as error:
                    return error.format
        return stored

    async def check_format(self) -> None:
        """Raise `RunTooNew` or `RunStuck` unless this release can read the run."""
        check_format(self.description.id, await self.run_format())

    # ------------------------------------------------------------ reading the workflow's history

    async def workflow_state(self) -> WorkflowState:
        """Rebuild the state from the history, including items that no worker has seen yet."""
        state = WorkflowState()
        async for state in self.workflow_states():  # noqa: B007 - the last one is returned
            pass
        return state

    async def workflow_states(self) -> AsyncIterator[WorkflowState]:
        """Yield the state after each event. We yield the same object each time, and mutate it."""
        state = WorkflowState()
        scheduled: dict[int, _ScheduledActivity] = {}  # by the id of the scheduling event
        description = self.description
        async with self._connection.workflow(description.id, description.run_id, None) as handle:
            async for event in handle.fetch_history_events():
                if event.event_type == EventType.EVENT_TYPE_WORKFLOW_EXECUTION_STARTED:
                    state = await self._first_state(event)
                else:
                    await self._add(event, state, scheduled)
                if event.event_id % _EVENTS_PER_YIELD == 0:
                    await asyncio.sleep(0)
                yield state

    async def takes_effect(self, repair: RepairItem) -> bool | None:
        """Return whether the operator's command *repair* takes effect.

        If several `resume`, `fail` or `cancel` commands reach a stuck run, only the first one
        counts. Return None if *repair* is not in the history yet.
        """
        counts = None
        async for state in self.workflow_states():
            if counts is None and repair in state.inbox.values():
                counts = state.first_command() == repair
        return counts

    async def _first_state(self, event: HistoryEvent) -> WorkflowState:
        started = event.workflow_execution_started_event_attributes
        inputs = await self._decoded(started.input.payloads)
        is_awaited = memo.AWAITED in started.memo.fields
        return WorkflowState.of_inputs(
            started.workflow_type.name,
            inputs,
            is_awaited=is_awaited,
            run_format=memo.format_in(started.memo.fields),
        )

    async def _add(
        self, event: HistoryEvent, state: WorkflowState, scheduled: dict[int, _ScheduledActivity]
    ) -> None:
        match event.event_type:
            case EventType.EVENT_TYPE_WORKFLOW_EXECUTION_SIGNALED:
                signal = event.workflow_execution_signaled_event_attributes
                values = await self._decoded(signal.input.payloads)
                state.receive_signal(signal.signal_name, values)
            case EventType.EVENT_TYPE_WORKFLOW_EXECUTION_CANCEL_REQUESTED:
                state.receive_cancellation()
            case EventType.EVENT_TYPE_MARKER_RECORDED:
                if (decision := await self._decision_in_marker(event)) is not None:
                    state.apply(decision)
            case EventType.EVENT_TYPE_ACTIVITY_TASK_SCHEDULED:
                task = event.activity_task_scheduled_event_attributes
                scheduled[event.event_id] = _ScheduledActivity(
                    task.activity_type.name, task.activity_id
                )
            case EventType.EVENT_TYPE_ACTIVITY_TASK_COMPLETED:
                completed = event.activity_task_completed_event_attributes
                activity = scheduled.pop(completed.scheduled_event_id)
                [result] = await self._decoded(completed.result.payloads, activity)
                _add_result(self.description.id, state, activity, result)
            case (
                EventType.EVENT_TYPE_ACTIVITY_TASK_TIMED_OUT
                | EventType.EVENT_TYPE_ACTIVITY_TASK_FAILED
                | EventType.EVENT_TYPE_ACTIVITY_TASK_CANCELED
            ):
                # These three event types keep their attributes in different protobuf fields.
                ended = getattr(event, str(event.WhichOneof("attributes")))
                activity = scheduled.pop(ended.scheduled_event_id)
                if activity.name == STEP:
                    # Only a timeout event includes the last heartbeat. For the other event types,
                    # protobuf returns an empty default for this field, so reading it is safe.
                    timeout = event.activity_task_timed_out_event_attributes.failure
                    details = timeout.timeout_failure_info.last_heartbeat_details.payloads
                    heartbeat = await self._decoded(details, activity, are_raw=False)
                    state.receive_step(StepItem.of_timeout(activity.id, heartbeat))
            case _:
                await self._add_of_child(event, state)

    async def _add_of_child(self, event: HistoryEvent, state: WorkflowState) -> None:
        match event.event_type:
            case EventType.EVENT_TYPE_CHILD_WORKFLOW_EXECUTION_STARTED:
                state.receive_start(_child_in(event), "started")
            case EventType.EVENT_TYPE_START_CHILD_WORKFLOW_EXECUTION_FAILED:
                refusal = event.start_child_workflow_execution_failed_event_attributes
                cause_name = StartChildWorkflowExecutionFailedCause.Name(refusal.cause)
                exists = cause_name.endswith("WORKFLOW_ALREADY_EXISTS")
                state.receive_start(refusal.workflow_id, "exists" if exists else "refused")
            case EventType.EVENT_TYPE_CHILD_WORKFLOW_EXECUTION_COMPLETED:
                child = _child_in(event)
                payloads = event.child_workflow_execution_completed_event_attributes.result.payloads
                [result] = await self._converter_of(child).decode(payloads, [RawValue])
                state.receive_exit(child, text_in(result))
            case EventType.EVENT_TYPE_CHILD_WORKFLOW_EXECUTION_FAILED:
                child = _child_in(event)
                failure = event.child_workflow_execution_failed_event_attributes.failure
                cause = await self._converter_of(child).decode_failure(failure)
                state.receive_exit(child, exit_after(child, cause))
            case (
                EventType.EVENT_TYPE_CHILD_WORKFLOW_EXECUTION_CANCELED
                | EventType.EVENT_TYPE_CHILD_WORKFLOW_EXECUTION_TERMINATED
            ):
                state.receive_exit(_child_in(event), interrupted_exit())
            case EventType.EVENT_TYPE_CHILD_WORKFLOW_EXECUTION_TIMED_OUT:
                child = _child_in(event)
                state.receive_exit(child, exit_after(child, None))
            case _:
                pass

    def _converter_of(self, run: str) -> DataConverter:
        namespace = self._connection.namespace
        context = WorkflowSerializationContext(namespace=namespace, workflow_id=run)
        return self._converter.with_context(context)

    async def _decision_in_marker(self, event: HistoryEvent) -> WorkflowDecision | None:
        marker = event.marker_recorded_event_attributes
        if marker.marker_name != _LOCAL_ACTIVITY or "result" not in marker.details:
            return None
        payloads = marker.details["result"].payloads
        [result] = await self._decoded(payloads, _ScheduledActivity(DECIDE, DECIDE), is_local=True)
        return WorkflowDecision.of_result(self.description.id, result)

    async def _decoded(
        self,
        payloads: Sequence[Payload],
        activity: _ScheduledActivity | None = None,
        *,
        is_local: bool = False,
        are_raw: bool = True,
    ) -> list[Any]:
        """Decode payloads in the serialization context of the workflow, or of *activity*.

        A codec may use a different encryption key for each context.
        """
        description = self.description
        converter = self._converter_of(description.id)
        if activity is not None:
            context = ActivitySerializationContext(
                namespace=self._connection.namespace,
                workflow_id=description.id,
                workflow_type=description.workflow_type,
                activity_type=activity.name,
                activity_id=activity.id,
                activity_task_queue=description.task_queue,
                is_local=is_local,
            )
            converter = self._converter.with_context(context)
        hints: list[type] | None = [RawValue] * len(payloads) if are_raw else None
        return await converter.decode(payloads, hints)

    async def latest_decision(self) -> LatestDecision:
        """Return the latest decision. This usually reads only the end of the history."""
        # The completion events of activities, by the id of their scheduling event.
        remote_results: dict[int, HistoryEvent] = {}
        names: list[str] = []  # signal names, newest first
        decision = None
        is_repaired = False
        is_cancelled = False
        has_ended_child = False
        async for event in self._events_backwards():
            if event.event_type == EventType.EVENT_TYPE_WORKFLOW_EXECUTION_SIGNALED:
                # `WorkflowState` knows how to filter out internal and invalid signals. To reuse
                # that logic, add the signal to an empty state, and see what the state keeps.
                alone = WorkflowState()
                await self._add(event, alone, {})
                names += [signal.name for signal in alone.user_signals()]
                is_repaired |= any(type(item) is RepairItem for item in alone.inbox.values())
            elif event.event_type == EventType.EVENT_TYPE_WORKFLOW_EXECUTION_CANCEL_REQUESTED:
                is_cancelled = True
            elif event.event_type in _ENDS_OF_CHILDREN:
                has_ended_child = True
            elif event.event_type == EventType.EVENT_TYPE_WORKFLOW_EXECUTION_STARTED:
                carried = (await self._first_state(event)).user_signals()
                names += [signal.name for signal in reversed(carried)]
            elif event.event_type == EventType.EVENT_TYPE_MARKER_RECORDED:
                decision = await self._decision_in_marker(event)
            elif event.event_type == EventType.EVENT_TYPE_ACTIVITY_TASK_COMPLETED:
                completed = event.activity_task_completed_event_attributes
                # This may be the result of a `DECIDE` activity, but only the event that scheduled
                # the activity says so. We are reading backwards, so save the result until we get
                # there.
                remote_results[completed.scheduled_event_id] = event
            elif event.event_id in remote_results:
                result = remote_results[event.event_id].activity_task_completed_event_attributes
                if event.activity_task_scheduled_event_attributes.activity_id == DECIDE:
                    activity = _ScheduledActivity(DECIDE, DECIDE)
                    [value] = await self._decoded(result.result.payloads, activity)
                    decision = WorkflowDecision.of_result(self.description.id, value)
            if decision is not None:
                break
        return LatestDecision(decision, names[::-1], is_repaired, is_cancelled, has_ended_child)

    async def keys_after(self, event_id: int) -> SeenKeys:
        """Read the keys of the signals that follow the event *event_id* in the history."""
        keys: dict[str, str | None] = {}
        last_event = event_id
        page_size = min(
            max(self.description.history_length - event_id, _LATEST_EVENTS), _LARGEST_PAGE
        )
        async for event in self._events_backwards(page_size):
            if event.event_id <= event_id:
                break
            last_event = max(last_event, event.event_id)
            if event.event_type == EventType.EVENT_TYPE_WORKFLOW_EXECUTION_SIGNALED:
                alone = WorkflowState()
                await self._add(event, alone, {})
                keys |= alone.signal_keys
            elif event.event_type == EventType.EVENT_TYPE_WORKFLOW_EXECUTION_STARTED:
                keys |= (await self._first_state(event)).signal_keys
        return SeenKeys(keys, last_event)

    async def _events_backwards(
        self, page_size: int = _LATEST_EVENTS
    ) -> AsyncIterator[HistoryEvent]:
        request = GetWorkflowExecutionHistoryReverseRequest(
            namespace=self._connection.namespace,
            execution=self.description.raw_info.execution,
            maximum_page_size=page_size,
        )
        while True:
            async with self._connection.client() as client:
                service = client.workflow_service
                page = await service.get_workflow_execution_history_reverse(request, retry=True)
            for event in page.history.events:
                yield event
            if not page.next_page_token:
                return
            request.next_page_token = page.next_page_token

    # ------------------------------------------------------------ pending activities and tasks

    async def pending_steps(self) -> dict[str, PendingStep]:
        """Return the activities of steps that have not ended, by position."""
        steps: dict[str, PendingStep] = {}
        for pending in self.description.raw_description.pending_activities:
            activity = _ScheduledActivity(pending.activity_type.name, pending.activity_id)
            details = await self._decoded(
                pending.heartbeat_details.payloads, activity, are_raw=False
            )
            steps[pending.activity_id] = PendingStep(
                pending.state != PendingActivityState.PENDING_ACTIVITY_STATE_SCHEDULED,
                pending.attempt,
                pending.scheduled_time.ToNanoseconds() / SECOND,
                record_from(Heartbeat, details) if details else None,
                pending.last_heartbeat_time.ToNanoseconds() / SECOND,
            )
        return steps

    async def stuck_reason(self) -> str:
        """Return why the workers cannot continue the run, or "" if they can."""
        error = await self.stuck_error()
        return "" if error is None else error.reason

    async def stuck_error(self) -> RunStuck | None:
        """Return an error that says why the workers cannot continue the run, or None.

        The error is a `CodeMismatch` if it is their code that cannot continue the run.
        """
        run = self.description.id
        if is_too_new(await self.run_format()):
            return None
        description = self.description.raw_description
        for pending in description.pending_activities:
            failure = pending.last_failure.application_failure_info
            if failure.type == STUCK and pending.attempt > _TOLERATED_REFUSALS:
                activity = _ScheduledActivity(pending.activity_type.name, pending.activity_id)
                details = await self._decoded(failure.details.payloads, activity, are_raw=False)
                refusal = record_from(Refusal, details)
                reason = str(refusal.reason)
                if refusal.is_misfit:
                    return CodeMismatch(run, reason).allowing(str(refusal.verbs))
                return RunStuck(run, reason)
        if self.has_failing_task:
            return RunStuck(run, await self._failure_of_workflow_task())
        return None

    @property
    def has_started_task(self) -> bool:
        """Whether a workflow task is running. New events stay out of the history until it ends."""
        return self.description.raw_description.pending_workflow_task.HasField("started_time")

    @property
    def has_failing_task(self) -> bool:
        """Whether Temporal's workflow task keeps failing, for example because of a codec error.

        An error in the user's program cannot make that task fail.
        """
        return (
            self.description.raw_description.pending_workflow_task.attempt
            > _TOLERATED_TASK_FAILURES
        )

    async def _failure_of_workflow_task(self) -> str:
        """Return why the workflow task keeps failing, for example because of a codec error."""
        async for event in self._events_backwards():
            if event.event_type == EventType.EVENT_TYPE_WORKFLOW_TASK_COMPLETED:
                break
            message = event.workflow_task_failed_event_attributes.failure.message
            if message:
                return f"Temporal cannot run its workflow: {json.dumps(message)}"
        return ""


def _child_in(event: HistoryEvent) -> str:
    attributes = getattr(event, str(event.WhichOneof("attributes")))
    return str(attributes.workflow_execution.workflow_id)


def _add_result(
    run: str, state: WorkflowState, activity: _ScheduledActivity, result: RawValue
) -> None:
    if activity.name == STEP:
        state.receive_step(StepItem.of_result(activity.id, result))
    elif (decision := WorkflowDecision.of_result(run, result)) is not None:
        state.apply(decision)
