"""`BegunCalls`: makes a run stuck if a repeated step passes by a call that it has made before.

Such a step could make the call again with a new idempotency key, and so pay twice. Skipping a
stored call proves nothing by itself, because a concurrent task may still reach it. So an attempt
also stores by when a repetition must have reached the call. There are two such rules:

* `PydanticAgent` stores a *mark* before each tool call. The mark must be reached before that agent
  run sends a new request to the model, and before the run or its task ends. After a deployment,
  the new code may not reach it, for example if the tool now needs an approval, or was removed.
* The first checkpoint of each name *comes first* in every attempt, if it began while its step
  waited for nothing else, and before any failure. Suppose that a new checkpoint comes first, that
  another of its name is stored as coming first, and that the step has no other task. Then either
  an argument is random, or the step makes its calls in another order, as in a loop over a `set`.
  To tell which, we abort the step before the call, and repeat it at once. A random argument then
  differs again, whereas the order stays the same within a process.

LangGraph writes its random ids into the caller's message objects, which may outlive an attempt. A
repetition proves nothing then, so a changed first call with such a message is stuck at once.

If a new call begins while other stored checkpoints are unreached, we cannot know whether it repeats
one of them. We log a warning before that call.

Invariants:

* A step that is deterministic in each of its tasks is never stopped, however they interleave. It
  may also begin with another call in each process, unless that call has a LangChain message.
* The check never waits for another task, which might in turn be waiting for the new call.
* An agent run that has skipped a marked call sends no new request to the model, and returns no
  result. It therefore stores nothing that the old code would skip in turn, and the durable run
  can continue once the deployment is rolled back.
* A task that has skipped a marked call has no outcome, not even an exception. Otherwise the
  workflow could catch the exception and ask the agent again.

Rejected: checking only the tool calls whose outcome is stored. The call that was in flight may have
had its effect too, such as a payment.

Rejected: a mark before each checkpoint. It would double the writes, and a run whose first call has
failed because of a wrong argument could not continue after the fix.

Rejected: stopping at a new checkpoint whose name is new too. A deployment may have added that call
before the stored calls, which the step then still reaches.
"""

from __future__ import annotations

import sys
from dataclasses import is_dataclass
from typing import TYPE_CHECKING, Any, Final, cast, final

from effactor._internal.quoting import quoted
from effactor.programs._exits import Succeeded
from effactor.programs._step_keys import CheckpointId, current_scope

if TYPE_CHECKING:
    from collections.abc import Iterable

    from effactor.programs._exits import Exit
    from effactor.programs._step_keys import CheckpointRecords, KeyScope, ScopeExecution

# Before each tool call we store an empty checkpoint, called a mark, to record that the call has
# begun. The mark's name is this prefix followed by the call's name.
_MARK: Final = "begin "
# The checkpoint that records the start of a tool call has the path `<agent run>/<tool call>`. No
# other checkpoint path contains a slash, so the slash also identifies these checkpoints.
_SEPARATOR: Final = "/"
_SHOWN_NAMES: Final = 5


@final
class BegunCalls:
    """Checks that a repeated step makes the same calls as its earlier attempts.

    An instance covers the calls of one scope, such as a step, an agent's task or an agent run.
    """

    def __init__(self, scope: KeyScope, records: CheckpointRecords) -> None:
        self._scope = scope
        self._records = records

    def comes_first(self, name: str) -> bool:
        """Return whether a checkpoint that begins now is the first of its name in every attempt."""
        execution = self._scope.execution
        return (
            execution is not None
            and name not in execution.names
            and self._has_own_calls()
            and execution.is_predictable
            and not execution.has_failed_attempt
            # The next attempt may not get this exception, and so may not come here.
            and sys.exception() is None
            and self._records.waits_only_for_caller(execution.task)
        )

    async def reach(self, checkpoint: CheckpointId) -> Exit[Any, Any] | None:
        """Record that this attempt has come to *checkpoint*, and return its stored outcome."""
        execution = self._scope.execution
        if execution is None:
            return await self._records.load(checkpoint)
        execution.reached.add(checkpoint.path)
        execution.names.add(checkpoint.name)
        outcome = await self._records.load(checkpoint)
        if outcome is not None:
            execution.has_recognized_call = True
        self._unreached_by(execution).pop(checkpoint.path, None)
        return outcome

    async def check_new_call(self, new: CheckpointId, arguments: object) -> None:
        """Stop the step if *new* repeats a stored call under a new key, and warn if it may."""
        execution = self._scope.execution
        if execution is None:
            return
        unreached = self._unreached_by(execution)
        first_names = (each.name for each in unreached.values() if each.comes_first)
        replaces_stored_call = new.comes_first and new.name in first_names
        # The step may have started several tasks, and now await them in another order.
        if replaces_stored_call and not self._records.has_concurrent_tasks(execution):
            await self._refuse_message_ids(new, arguments)
            self._refuse_random_arguments(new)
        # Once an agent run has recognized its first response, its marks decide.
        is_left_to_marks = execution.has_recognized_call and not self._has_own_calls()
        if execution.has_warned or is_left_to_marks:
            return
        names = [each.name for path, each in unreached.items() if path not in execution.reached]
        if names:
            execution.has_warned = True
            self._records.warn(
                f"it begins the new checkpoint {quoted(new.name)} before it has reached "
                f"{len(names)} of its stored checkpoints, such as {_some_of(names)}; that is "
                "harmless if it reaches them later, but if their names or arguments have changed, "
                "it now makes these calls again with new keys"
            )

    async def _refuse_message_ids(self, new: CheckpointId, arguments: object) -> None:
        """Make the run stuck if *arguments* have LangGraph's ids, now or in an earlier attempt.

        We store the refusal. Otherwise the deploy that removes the messages from the arguments
        would look like another order of the calls, and every stuck run would pay again.
        """
        path = self._scope.work.digest([new.work, new.within, "refusal", new.name])
        # It lies within itself, so that it never counts as a call that the step should reach.
        refusal = CheckpointId(new.work, path, path, f"refuse {new.name}")
        if await self._records.load(refusal) is None and not _has_message_with_id(arguments):
            return
        await self._records.store(refusal, Succeeded(None))
        self._records.refuse_step(
            f"it has recognized none of its stored checkpoints named {quoted(new.name)}, and would "
            "make their calls again with new keys, because LangGraph gives messages random ids; "
            "keep messages out of the arguments, as in checkpoint(name, lambda: handler(request)); "
            "then cancel this run, or give the checkpoint another name to make the calls again"
        )

    def _refuse_random_arguments(self, new: CheckpointId) -> None:
        if not self._records.recurs_in_repetition(new):
            self._records.refuse_step(
                f"it has recognized none of its stored checkpoints named {quoted(new.name)}, and "
                "begins with other arguments in each attempt; if only the order of its calls "
                "varies, sort them, and the run continues; if an argument is random, such as the "
                "id of a message, cancel this run before you fix that, or it will make its calls "
                "again with new keys"
            )

    def _has_own_calls(self) -> bool:
        """Return whether the user's code makes the checkpoints here, and not an agent run."""
        return self._scope.path == self._scope.within

    def _unreached_by(self, execution: ScopeExecution) -> dict[str, CheckpointId]:
        if execution.unreached is None:
            stored = self._records.stored_within(self._scope.work.id, self._scope.within)
            execution.unreached = {
                each.path: each
                for each in stored
                if each.path not in execution.reached and _SEPARATOR not in each.path
            }
        return execution.unreached

    async def mark(self, name: str) -> None:
        """Record in the database that the tool call *name* is about to begin."""
        work = self._scope.work
        caller = current_scope.get()
        assert caller is not None
        path = f"{self._scope.path}{_SEPARATOR}{work.digest([caller.path, name])}"
        mark = CheckpointId(work.id, path, self._scope.within, _MARK + name)
        if await self._records.load(mark) is None:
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
            if _SEPARATOR in checkpoint.path and checkpoint.path.startswith(self._scope.path)
        ]

    async def require_all_reached(self) -> None:
        """Make the durable run stuck if it skipped a tool call that an earlier attempt began."""
        names = [mark.name.removeprefix(_MARK) for mark in await self._unreached_marks()]
        if names:
            self._records.refuse_step(
                f"its agent has not reached {len(names)} of the tool calls that it had begun "
                f"before, such as {_some_of(names)}, and could make "
                "them again with new keys; restore the agent until this step has ended, with the "
                "names, parameters and requires_approval of its tools"
            )


def _has_message_with_id(arguments: object) -> bool:
    """Return whether *arguments* contain a LangChain message with an id, also in a request."""
    langchain = sys.modules.get("langchain_core.messages")
    if langchain is None:
        return False
    unvisited: list[Any] = [arguments]
    visited: set[int] = set()
    while unvisited:
        value = unvisited.pop()
        if id(value) in visited:
            continue
        visited.add(id(value))
        if isinstance(value, langchain.BaseMessage) and value.id is not None:
            return True
        unvisited += _parts_of(value)
    return False


def _parts_of(value: object) -> Iterable[object]:
    if isinstance(value, dict):
        return cast("dict[object, object]", value).values()
    if isinstance(value, list | tuple):
        return cast("Iterable[object]", value)
    # A graph's state may be a dataclass, like a request, or a model of pydantic.
    is_record = is_dataclass(type(value)) or hasattr(type(value), "model_fields")
    attributes: dict[str, object] = getattr(value, "__dict__", {}) if is_record else {}
    return attributes.values()


def _some_of(names: list[str]) -> str:
    return quoted(sorted(set(names))[:_SHOWN_NAMES])
