"""`BegunCalls`: makes a run stuck if a repeated agent run passes by a tool call that it has begun.

Such a run could make the call again with a new idempotency key, and so pay twice. So
`PydanticAgent` stores a *mark* before each tool call. The mark must be reached before that agent
run sends a new request to the model, and before the run or its task ends. After a deployment, the
new code may not reach it, for example if the tool now needs an approval, or was removed.

A `RepetitionCheck` does the same for the checkpoints that users make.

Invariants:

* An agent run that has skipped a marked call sends no new request to the model, and returns no
  result. It therefore stores nothing that the old code would skip in turn, and the durable run
  can continue once the deployment is rolled back.
* A task that has skipped a marked call has no outcome, not even an exception. Otherwise the
  workflow could catch the exception and ask the agent again.

Rejected: checking only the tool calls whose outcome is stored. The call that was in flight may have
had its effect too, such as a payment.

Rejected: a mark before each checkpoint. It would double the writes, and a run whose first call has
failed because of a wrong argument could not continue after the fix.
"""

from typing import Final, final

from effactor._internal.quoting import quoted
from effactor._steps.checkpoints import (
    MARK_SEPARATOR,
    CheckpointId,
    CheckpointRecords,
    agent_run_of,
)
from effactor._steps.scopes import KeyScope, current_scope
from effactor.programs._exits import Succeeded

# Before each tool call we store an empty checkpoint, called a mark, to record that the call has
# begun. The mark's name is this prefix followed by the call's name.
_MARK: Final = "begin "
_SHOWN_NAMES: Final = 5


@final
class BegunCalls:
    """Checks that a repeated agent makes the same tool calls as its earlier attempts.

    An instance covers the calls of one scope, which is an agent's task or an agent run.
    """

    def __init__(self, scope: KeyScope, records: CheckpointRecords) -> None:
        self._scope = scope
        self._records = records
        self._check = records.check_for(scope)

    async def begin_run(self) -> None:
        """Record that this attempt has come to the agent run."""
        if self._check is not None:
            await self._check.reach_agent_run()

    async def mark(self, name: str) -> None:
        """Record in the database that the tool call *name* is about to begin."""
        work = self._scope.work
        caller = current_scope.get()
        assert caller is not None
        path = f"{self._scope.path}{MARK_SEPARATOR}{work.digest([caller.path, name])}"
        mark = CheckpointId(work.id, path, self._scope.within, _MARK + name)
        if await self._records.load(mark) is None:
            if self._check is not None:
                await self._check.before_tool_call(mark)
            await self._records.store(mark, Succeeded(None))

    async def mark_all_reached(self) -> None:
        """Make `require_all_reached` pass, even if this attempt has skipped earlier tool calls.

        Normally, a skipped call means that the agent's code has changed, so the durable run becomes
        stuck. Call this method after a timeout, which is a legitimate reason to skip calls.
        """
        for mark in await self._unreached_marks():
            await self._records.load(mark)

    async def _unreached_marks(self) -> list[CheckpointId]:
        return [
            checkpoint
            for checkpoint in await self._records.unreached(self._scope.work.id)
            if agent_run_of(checkpoint) and checkpoint.path.startswith(self._scope.path)
        ]

    async def require_all_reached(self) -> None:
        """Make the durable run stuck if it skipped a tool call that an earlier attempt began."""
        names = [mark.name.removeprefix(_MARK) for mark in await self._unreached_marks()]
        if names:
            self._records.refuse_step(
                f"its agent has not reached {len(names)} of the tool calls that it had begun "
                f"before, such as {some_of(names)}, and could make "
                "them again with new keys; restore the agent until this step has ended, with the "
                "names, parameters and requires_approval of its tools"
            )


def some_of(names: list[str]) -> str:
    """Quote a few of the *names* of checkpoints, for an error or a log line."""
    return quoted(sorted(set(names))[:_SHOWN_NAMES])
