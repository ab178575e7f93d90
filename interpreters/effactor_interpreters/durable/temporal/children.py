"""Child runs on Temporal: converts the start and end of a child workflow to outcomes.

The workflow performs `StartRun` and `CancelRun` as commands, which Temporal stores in the same
commit as their decision. So neither is ever repeated. However a child ends, Temporal records that
in the parent's history, and the workflow turns the record into the child's exit signal.

Invariants:

* A workflow has at most one pending start per child id, because the events name only the id.
* A workflow never has more unfinished children than Temporal allows, because all its tasks would
  then fail. Temporal also counts the runs from `free_start`, until the next `Again`.
* A signal from outside never counts as a child's exit.
"""

import json
from typing import Final, Literal, NamedTuple

from temporalio import exceptions

from effactor._internal.quoting import quoted
from effactor.programs._exits import Died, Interrupted
from effactor.programs._runs import id_taken_error
from effactor_interpreters.durable.performing.run_steps import died, succeeded
from effactor_interpreters.durable.records.formats import FIRST_FORMAT
from effactor_interpreters.durable.records.programs import ProgramCall
from effactor_interpreters.storage.values import Values

StartAnswer = Literal["started", "exists", "refused"]

COMMAND_BYTES: Final = 1_800
"""Roughly how many bytes Temporal adds to a command that starts an activity or a child."""


class ChildOrder(NamedTuple):
    """Tells the workflow to start a child workflow for a `StartRun` step.

    Attributes:
        position: The step's position.
        id: The new run's id.
        call: The new run's program call.
        is_awaited: True for `free_run_child`. Otherwise the child may outlive its parent.
        format: The storage format version with which the child run starts.
    """

    position: str
    id: str
    call: ProgramCall
    is_awaited: bool
    format: int = FIRST_FORMAT

    @property
    def size(self) -> int:
        """The estimated size of the start command in bytes, including Temporal's overhead."""
        return len(self.call.body.encode()) + len(self.call.text.encode()) + COMMAND_BYTES

    def outcome(self, answer: StartAnswer) -> str:
        """Convert Temporal's *answer* to the encoded outcome of the step that starts the child."""
        # The default encoder is enough, because the outcome is only an id or a built-in exception.
        # The user's codecs are not available here.
        values = Values()
        if answer == "refused":
            defect = RuntimeError(f"Temporal has refused to start the run {quoted(self.id)}")
            return died(values, defect).body
        if answer == "exists" and self.is_awaited:
            return died(values, id_taken_error(self.id)).body
        return succeeded(values, self.id).body


def exit_after(run: str, cause: BaseException | None) -> str:
    """Return the encoded outcome of a run whose workflow has ended with the error *cause*."""
    if isinstance(cause, exceptions.ApplicationError) and cause.details:
        return json.dumps(cause.details[0])
    if isinstance(cause, exceptions.CancelledError | exceptions.TerminatedError):
        return interrupted_exit()
    defect = RuntimeError(f"Temporal has ended the run {quoted(run)}; its status has the reason")
    return Values().dumps_exit(Died(defect))


def interrupted_exit() -> str:
    """Return the encoded outcome of a run whose workflow was cancelled or terminated."""
    return Values().dumps_exit(Interrupted())
