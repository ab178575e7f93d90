"""`UnreachedCalls`: stops a repeated step before a new call that may replace a stored call.

A checkpoint with other arguments gets another idempotency key, so it could pay a second time. So a
new checkpoint does not begin while a stored checkpoint of its name is unreached. Another task of
the step may still reach that checkpoint, so the new call waits. If it waits in vain, the run is
stuck. That *stop* is identified by the unreached checkpoints. The engine stores a `resume` under
that identity, and the step then passes this stop, and no other.

A call is not new, and never waits, in two cases:

* An earlier attempt has begun it, so it has its old key. It has no stored outcome because it was in
  flight, was cancelled, or has raised. Each row of a checkpoint lists such calls, which costs no
  further write.
* Another task has reached an equal call. Equal calls are numbered in the order of their arrival,
  so the two tasks may have swapped their numbers.

A checkpoint that began while the exception of another was handled is not expected once that other
checkpoint has succeeded.

The exception of a checkpoint may cancel other tasks, as in a `TaskGroup`, and a stored exception
comes much sooner than the first time. So it waits while those tasks are on their way to the
checkpoints that were stored before it.

Checkpoints are compared only within one scope. Those that `PydanticAgent` makes in the scope of a
run have no arguments, so the marks of `BegunCalls` check them. The rule above holds for whole runs
instead: a new run calls no tool while an earlier run that had called that tool is unreached. But
a correct step may start its runs in any order. So if another task still works, or waits for a lock,
the new run proceeds at the end of its wait.

Invariants:

* No function of a new checkpoint is called while a stored checkpoint of its name is expected.
* Neither a restart, a signal, nor a `resume` of another problem lets a step pass a stop.
* A step that is deterministic in each of its tasks is not stopped, unless a task needs longer than
  the limits below to come to its next stored checkpoint, is cancelled before it, or waits for the
  task of the new call.

Rejected: stopping at a new checkpoint whose name is new too. A deployment may have added that call
before the stored calls, which the step then still reaches.

Rejected: letting a loop continue in another order. Before the call, that looks exactly like an
argument that a deployment has changed.
"""

import asyncio
import sys
from typing import TYPE_CHECKING, Any, Final, final

from effactor._internal.quoting import quoted
from effactor._steps.checkpoints import CheckpointId, agent_run_of
from effactor._steps.executions import ScopeExecution
from effactor._steps.expected_calls import ExpectedCalls, agent_run_as_call, is_agent_run
from effactor._steps.scopes import KeyScope
from effactor.programs._exits import Exit, Succeeded
from effactor_interpreters.durable.performing.awaited_tasks import Activity, activity_of

if TYPE_CHECKING:
    from effactor_interpreters.durable.performing.checkpoints import StepCheckpoints

_POLL_SECONDS: Final = 0.05
# For how many polls a new call waits after the step has last come to a checkpoint. We count polls,
# so that a blocked event loop or a paused process does not use up the time.
_POLLS: Final = {
    Activity.BLOCKED: 1,
    Activity.SYNCHRONIZING: 40,
    Activity.ACQUIRING: 40,
    Activity.WORKING: 400,
}
_POLLS_PER_INSPECTION: Final = 10  # an inspection looks at each task of the event loop
# For how many polls without progress the exceptions of one execution wait, in all. The unreached
# checkpoints may as well follow the exception in its own task, and then the wait is in vain.
_POLLS_OF_EXCEPTIONS: Final = 40


@final
class UnreachedCalls:
    """The `RepetitionCheck` for runs of format 7 and later."""

    def __init__(
        self, records: StepCheckpoints, scope: KeyScope, execution: ScopeExecution
    ) -> None:
        self._records = records
        self._scope = scope
        self._execution = execution

    def describe(self, checkpoint: CheckpointId) -> CheckpointId:
        scope = self._scope
        error = sys.exception()
        return checkpoint._replace(
            scope="" if scope.path == scope.within else scope.path,
            handles="" if error is None else scope.work.source_of(error, scope.within),
        )

    async def reach(self, checkpoint: CheckpointId, identity: str) -> Exit[Any, Any] | None:
        self._execution.reached.add(checkpoint.path)
        outcome = await self._records.load(checkpoint)
        self._expected.remove(checkpoint)
        is_known = outcome is not None or self._records.has_begun(checkpoint)
        if is_known and self._expected.like(checkpoint):
            self._expected.add_caller(identity, self._records.current_task())
        if outcome is not None and not isinstance(outcome, Succeeded):
            # The end of the attempt may delete the stored exception.
            self._records.on_call_begun(checkpoint)
        return outcome

    async def before_call(self, new: CheckpointId, identity: str, arguments: object) -> None:
        if self._must_wait(new, identity):
            await self._wait(new, identity)
            await self._records.confirm()
        self._records.on_call_begun(new)

    async def before_raising(self, checkpoint: CheckpointId) -> None:
        expected = self._expected
        while expected.has_earlier_call(checkpoint) and await self._does_another_task_work():
            if expected.polls_of_exceptions >= _POLLS_OF_EXCEPTIONS:
                return
            reached = len(self._execution.reached)
            await asyncio.sleep(_POLL_SECONDS)
            if len(self._execution.reached) == reached:
                expected.polls_of_exceptions += 1

    def on_succeeded(self, checkpoint: CheckpointId) -> None:
        for handler in self._expected.take_dependents_of(checkpoint.path):
            self._stop_expecting(handler)

    async def reach_agent_run(self) -> None:
        await self._records.list_stored(self._scope.work.id)
        for run in self._expected.take_dependents_of(self._scope.path):
            self._records.on_call_begun(run)
            self._stop_expecting(run)
        self._execution.reached.add(self._scope.path)

    async def before_tool_call(self, mark: CheckpointId) -> None:
        run = agent_run_as_call(mark)
        if self._must_wait(run, run.path):
            await self._wait(run, run.path)
            await self._records.confirm()

    @property
    def _expected(self) -> ExpectedCalls:
        execution = self._execution
        if execution.expected is None:
            stored = self._records.stored_within(self._scope.work.id, self._scope.within)
            execution.expected = ExpectedCalls(stored, execution.reached)
        return execution.expected

    def _stop_expecting(self, call: CheckpointId) -> None:
        self._execution.reached.add(call.path)
        self._expected.remove(call)

    def _must_wait(self, new: CheckpointId, identity: str) -> bool:
        if not self._expected.like(new) or self._records.has_begun(new):
            return False
        return not self._expected.has_other_caller(identity, self._records.current_task())

    async def _wait(self, new: CheckpointId, identity: str) -> None:
        """Wait until *new* may begin, or stop the step. The first waiting task decides for all."""
        task = self._records.current_task()
        waiting = self._expected.waiting
        waiting[task] = None
        idle_polls = 0
        try:
            while self._must_wait(new, identity):
                activity = await self._activity_if_in_vain(idle_polls)
                if activity is not None:
                    if is_agent_run(new) and activity >= Activity.ACQUIRING:
                        self._records.on_call_begun(new)
                    else:
                        await self._stop_unless_resumed(new, identity)
                    continue
                reached = len(self._execution.reached)
                await asyncio.sleep(_POLL_SECONDS)
                self._records.stop_if_ended()
                if self._has_outlived_attempt():
                    raise asyncio.CancelledError
                is_idle = next(iter(waiting)) is task and len(self._execution.reached) == reached
                idle_polls = idle_polls + 1 if is_idle else 0
        finally:
            del waiting[task]

    async def _activity_if_in_vain(self, idle_polls: int) -> Activity | None:
        """Return what the other tasks do, if the new call has waited long enough for them."""
        if not idle_polls or (idle_polls > 1 and idle_polls % _POLLS_PER_INSPECTION):
            return None
        activity = None
        # Look twice, because a task that has just ended wakes others only in the next iteration.
        for _ in range(2):
            activity = activity_of(self._execution, self._records.task, self._expected.waiting)
            if idle_polls < _POLLS[activity]:
                return None
            await asyncio.sleep(0)
        return activity

    async def _does_another_task_work(self) -> bool:
        idle = {*self._expected.waiting, self._records.current_task()}
        # Look twice, as in `_activity_if_in_vain`.
        for _ in range(2):
            if activity_of(self._execution, self._records.task, idle) is Activity.WORKING:
                return True
            await asyncio.sleep(0)
        return False

    def _has_outlived_attempt(self) -> bool:
        """Return whether the attempt of this task has failed, so that the next makes its calls."""
        scope: KeyScope | None = self._scope
        while scope is not None and scope.work is self._scope.work:
            if scope.has_failed_attempt:
                return True
            scope = scope.outer
        return False

    async def _stop_unless_resumed(self, new: CheckpointId, identity: str) -> None:
        paths = sorted(self._expected.like(new))
        stop = self._records.digest([self._records.record_name(new.work), paths])
        if await self._records.was_resumed_at(stop):
            for path in paths:
                self._stop_expecting(new._replace(path=path))
            for stored in self._records.stored_within(new.work, new.within):
                if agent_run_of(stored) in paths:
                    await self._records.load(stored)  # or `BegunCalls` would miss this mark
        elif self._must_wait(new, identity) and len(self._expected.like(new)) == len(paths):
            self._records.refuse_step(_reason(new), stop)


def _reason(new: CheckpointId) -> str:
    way_out = "or check what the step has done, and resume the run to make the new calls"
    if is_agent_run(new):
        return (
            "a new run of its agent calls a tool, but it has not reached an earlier run that had "
            "called that tool, and could repeat that call with a new key; give concurrent runs the "
            f"same prompts in each attempt, {way_out}"
        )
    return (
        f"it begins a new checkpoint {quoted(new.name)}, but has not reached its stored "
        "checkpoints of that name, and could make their calls again with new keys; make the same "
        "calls in the same order in each attempt, without a random argument such as the id of a "
        f"message, {way_out}"
    )
