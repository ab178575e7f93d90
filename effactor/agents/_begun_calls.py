"""`BegunCalls`: the tool calls that an agent has begun in a durable step, in any process.

New code may go another way after a stored response, for example if the tool now needs an approval,
or is gone. The call would then be made again in a later step, or after another response, with a new
key. So a mark is stored before each call of a tool, and a repetition must come to each mark.

Invariants:

* A run that has passed by one of its calls asks the model nothing new, and returns no result. So it
  stores nothing that the old code would pass by in turn, and a rollback continues.
* A task that has passed by a call has no outcome, not even an exception: its program could catch
  that, and ask again.

Rejected: looking only at stored outcomes. The call that was in flight may have paid, too.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, final

from effactor._internal.quoting import quoted
from effactor.programs._exits import Succeeded
from effactor.programs._step_keys import CheckpointId, current_scope

if TYPE_CHECKING:
    from effactor.programs._step_keys import CheckpointRecords, KeyScope

_MARK: Final = "begin "  # the name of a mark is this, and that of the call's checkpoint
_SEPARATOR: Final = "/"  # between the paths of a run and of its call; no other path has it
_SHOWN_NAMES: Final = 5


@final
class BegunCalls:
    """The marks of one run of an agent; for the outermost scope, those of all runs of the task."""

    def __init__(self, scope: KeyScope, records: CheckpointRecords) -> None:
        self._scope = scope
        self._records = records

    async def mark(self, name: str) -> None:
        """Store that the checkpoint of this name is to be called in the current scope."""
        work = self._scope.work
        caller = current_scope.get()
        assert caller is not None
        path = f"{self._scope.path}{_SEPARATOR}{work.digest([caller.path, name])}"
        mark = CheckpointId(work.id, path, self._scope.within, _MARK + name)
        if await self._records.load(mark) is None:
            await self._records.store(mark, Succeeded(None))

    async def excuse_unreached(self) -> None:
        """Count all calls as reached: the run's deadline has ended it, and not new code."""
        for mark in await self._unreached():
            await self._records.load(mark)

    async def _unreached(self) -> list[CheckpointId]:
        return [
            checkpoint
            for checkpoint in await self._records.unreached(self._scope.work.id)
            if _SEPARATOR in checkpoint.path and checkpoint.path.startswith(self._scope.path)
        ]

    async def require_all_reached(self) -> None:
        """Make the durable run stuck if the code has not come to a call that was begun."""
        names = [mark.name.removeprefix(_MARK) for mark in await self._unreached()]
        if names:
            self._records.refuse_step(
                f"its agent has not come to {len(names)} of the tool calls that it has begun "
                f"before, such as {quoted(sorted(set(names))[:_SHOWN_NAMES])}, and could make "
                "them again with new keys; restore the agent until this step has ended, with the "
                "names, parameters and requires_approval of its tools"
            )
