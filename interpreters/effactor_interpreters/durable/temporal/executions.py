"""`Execution`: what Temporal says about one workflow execution, in a list or a description.

We read the server's messages ourselves. The SDK's `WorkflowExecution` raises `ValueError` for a
status that its release does not know, so one paused run would break each listing. Its class can
replace this module once it accepts any status. See `_from_raw_info` in:
https://github.com/temporalio/sdk-python/blob/1.28.0/temporalio/client/_workflow.py
"""

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from temporalio.api.enums.v1 import WorkflowExecutionStatus as Status
from temporalio.api.workflowservice.v1 import DescribeWorkflowExecutionResponse
from temporalio.client import Client
from temporalio.converter import WorkflowSerializationContext

from effactor_interpreters.runtime.system.run_status import State

if TYPE_CHECKING:
    from temporalio.api.workflow.v1 import WorkflowExecutionInfo


class ClosedStatus(NamedTuple):
    """How a query spells a status of Temporal, and the state of a run that has this status."""

    name: str
    state: State


# The statuses of an execution that has closed. With any other, such as "running" or "paused", it is
# open. So a status that we do not know never costs a run its signals or its permits.
# https://github.com/temporalio/api/blob/master/temporal/api/enums/v1/workflow.proto
CLOSED: Final = {
    Status.WORKFLOW_EXECUTION_STATUS_COMPLETED: ClosedStatus("Completed", "succeeded"),
    Status.WORKFLOW_EXECUTION_STATUS_FAILED: ClosedStatus("Failed", "failed"),
    Status.WORKFLOW_EXECUTION_STATUS_TIMED_OUT: ClosedStatus("TimedOut", "failed"),
    Status.WORKFLOW_EXECUTION_STATUS_CANCELED: ClosedStatus("Canceled", "cancelled"),
    Status.WORKFLOW_EXECUTION_STATUS_TERMINATED: ClosedStatus("Terminated", "cancelled"),
    # The run continues in its next execution.
    Status.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW: ClosedStatus("ContinuedAsNew", "running"),
}


class Execution:
    """One workflow execution. A run gets a new one with each `Again`.

    Attributes:
        id: The id of our run, which Temporal calls the workflow id.
        run_id: Temporal's id of this execution.
        parent_id: The id of the run that has started this run, or "".
        close_time: None while the execution is open.
        state: The state of the run. Temporal cannot tell "stuck" from "running".
    """

    def __init__(self, client: Client, info: WorkflowExecutionInfo) -> None:
        closed = CLOSED.get(info.status)
        self.raw_info: Final = info
        self.id: Final = info.execution.workflow_id
        self.run_id: Final = info.execution.run_id
        self.parent_id: Final = info.parent_execution.workflow_id
        self.parent_run_id: Final = info.parent_execution.run_id
        self.workflow_type: Final = info.type.name
        self.task_queue: Final = info.task_queue
        self.history_length: Final = info.history_length
        self.start_time: Final = info.start_time.ToDatetime(UTC)
        self.close_time: Final[datetime | None] = (
            None if closed is None else info.close_time.ToDatetime(UTC)
        )
        self.state: Final[State] = "running" if closed is None else closed.state
        self.is_open: Final = closed is None
        self.is_paused: Final = info.status == Status.WORKFLOW_EXECUTION_STATUS_PAUSED
        self.is_terminated: Final = info.status == Status.WORKFLOW_EXECUTION_STATUS_TERMINATED
        self._client = client

    # The result is `Any`, because each key of the memo has its own type.
    async def memo_value(self, key: str, default: object, *, type_hint: type | None = None) -> Any:
        """Decode one value of the memo with the client's codec."""
        if key not in self.raw_info.memo.fields:
            return default
        client = self._client
        context = WorkflowSerializationContext(namespace=client.namespace, workflow_id=self.id)
        converter = client.data_converter.with_context(context)
        hints = None if type_hint is None else [type_hint]
        [value] = await converter.decode([self.raw_info.memo.fields[key]], hints)
        return value


@final
class DescribedExecution(Execution):
    """An execution with its pending activities, children and workflow task."""

    def __init__(self, client: Client, description: DescribeWorkflowExecutionResponse) -> None:
        super().__init__(client, description.workflow_execution_info)
        self.raw_description: Final = description
