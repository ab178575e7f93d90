"""How much one workflow task may send, because Temporal terminates a run whose task sends more.

A task sends the decision that its worker has made locally, and the commands that carry it out.
Temporal has these limits, which we can follow if it raises its defaults:

* One payload, and a run's whole memo, have at most 2 MiB. See `LARGEST_PAYLOAD`.
* The task's request has at most 4 MiB.
* Its events are stored in one batch of at most 4 MiB. That batch also gets the signals and results
  that have arrived during the task, up to 2 MiB. A task that closes its workflow has none of those,
  because Temporal repeats it if any have arrived.

So the commands of a task that leaves its workflow open stay below 2 MiB: its steps have a budget,
and a progress that does not fit beside them waits for the next decision. If the decision itself
does not fit beside its commands, a regular activity makes it again, and its result travels alone.
Neither changes which commands a workflow derives from its history.

https://docs.temporal.io/troubleshooting/blob-size-limit-error
https://github.com/temporalio/temporal/blob/3d5633b060526deb3c357ed5158a7518b1004c45/common/dynamicconfig/constants.go
"""

from typing import Final

from effactor_interpreters.durable.temporal.payloads import LARGEST_PAYLOAD
from effactor_interpreters.durable.temporal.workflow_state import WorkflowDecision
from effactor_interpreters.storage.values.vocabulary import MAX_BYTES

# Both are a little below Temporal's limits, to leave room for small commands and a codec.
_LARGEST_OPEN_TASK: Final = 2_000_000
_LARGEST_REQUEST: Final = 4_100_000
_CANCELLATION_BYTES: Final = 200  # roughly what it takes to cancel a step or a child, without an id


def fits_in_task(decision: WorkflowDecision, decision_bytes: int = 0) -> bool:
    """Return whether one task can send the commands of *decision*, and *decision_bytes* more."""
    size = decision_bytes + len((decision.progress or "").encode())
    size += sum(step.size for step in decision.started)
    size += sum(child.size for child in decision.children)
    for cancelled in *decision.cancelled, *decision.cancelled_children:
        size += len(cancelled.encode()) + _CANCELLATION_BYTES
    if decision.ending is not None:
        size += sum(len(text.encode()) for text in decision.ending)
    if decision.again is not None:
        # The decision knows neither all signals that the next workflow gets with its call, nor the
        # progress in its memo. So assume the largest of both.
        return size + LARGEST_PAYLOAD + MAX_BYTES <= _LARGEST_REQUEST
    return size <= _LARGEST_OPEN_TASK


def with_progress_that_fits(decision: WorkflowDecision) -> WorkflowDecision:
    """Leave the progress to another decision, right after this one, if it does not fit."""
    starts_steps = decision.started or decision.children
    if decision.progress is None or not starts_steps or fits_in_task(decision):
        return decision
    return decision._replace(progress=None, alarm=decision.at)
