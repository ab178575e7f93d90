"""`FirstCalls`: the `RepetitionCheck` for runs of format 6. `unreached_calls` has that of format 7.

The first checkpoint of each name *comes first* in every attempt, if it began while its step waited
for nothing else, and before any failure. Suppose that a new checkpoint comes first, that another of
its name is stored as coming first, and that the step has no other task. Then either an argument is
random, or the step makes its calls in another order, as in a loop over a `set`. To tell which, we
abort the step before the call, and repeat it at once. A random argument then differs again, whereas
the order stays the same within a process.

LangGraph writes its random ids into the caller's message objects, which may outlive an attempt. A
repetition proves nothing then, so a changed first call with such a message is stuck at once.

Version 0.1 wrote values into the texts of errors. So a new call is stuck too if it gets such a
text from inside of its step, while a stored checkpoint of its name is unreached.

Before any other new call, while stored checkpoints are unreached, we only log a warning.

Invariants:

* A step that is deterministic in each of its tasks is never stopped, however they interleave. It
  may also begin with another call in each process. The exceptions are a call that has a LangChain
  message, or the text of an error.
* The check never waits for another task.
"""

import sys
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import is_dataclass
from typing import TYPE_CHECKING, Any, cast, final

from effactor._internal.attributes import variables_of
from effactor._internal.quoting import quoted
from effactor._steps.begun_calls import some_of
from effactor._steps.checkpoints import CheckpointId, agent_run_of
from effactor._steps.executions import ScopeExecution
from effactor._steps.scopes import KeyScope
from effactor.programs._exits import Exit, Succeeded
from effactor.topics._errors import Unencodable
from effactor_interpreters.durable.performing.awaited_tasks import (
    has_concurrent_tasks,
    waits_only_for,
)

if TYPE_CHECKING:
    from effactor_interpreters.durable.performing.checkpoints import StepCheckpoints


@final
class FirstCalls:
    """Stops a repeated step whose first checkpoint of a name has a random argument."""

    def __init__(
        self, records: StepCheckpoints, scope: KeyScope, execution: ScopeExecution
    ) -> None:
        self._records = records
        self._scope = scope
        self._execution = execution

    def describe(self, checkpoint: CheckpointId) -> CheckpointId:
        execution = self._execution
        comes_first = (
            checkpoint.name not in execution.names
            and self._has_user_calls()
            and execution.is_predictable
            and not execution.has_failed_attempt
            # The next attempt may not get this exception, and so may not come here.
            and sys.exception() is None
            and waits_only_for(execution.task, self._records.current_task())
        )
        return checkpoint._replace(comes_first=comes_first)

    async def reach(self, checkpoint: CheckpointId, identity: str) -> Exit[Any, Any] | None:
        self._execution.reached.add(checkpoint.path)
        self._execution.names.add(checkpoint.name)
        outcome = await self._records.load(checkpoint)
        if outcome is not None:
            self._execution.has_recognized_call = True
        self._unreached().pop(checkpoint.path, None)
        return outcome

    async def before_call(self, new: CheckpointId, identity: str, arguments: object) -> None:
        """Stop the step if *new* repeats a stored call under a new key, and warn if it may."""
        execution = self._execution
        unreached = self._unreached()
        if self._records.outlines and any(each.name == new.name for each in unreached.values()):
            await self._refuse_texts_of_errors(new, arguments)
        first_names = (each.name for each in unreached.values() if each.comes_first)
        replaces_stored_call = new.comes_first and new.name in first_names
        # The step may have started several tasks, and now await them in another order.
        if replaces_stored_call and not has_concurrent_tasks(execution, self._records.task):
            await self._refuse_message_ids(new, arguments)
            self._refuse_random_arguments(new)
        # Once an agent run has recognized its first response, its marks decide.
        is_left_to_marks = execution.has_recognized_call and not self._has_user_calls()
        if execution.has_warned or is_left_to_marks:
            return
        names = [each.name for path, each in unreached.items() if path not in execution.reached]
        if names:
            execution.has_warned = True
            self._records.warn(
                f"it begins the new checkpoint {quoted(new.name)} before it has reached "
                f"{len(names)} of its stored checkpoints, such as {some_of(names)}; that is "
                "harmless if it reaches them later, but if their names or arguments have changed, "
                "it now makes these calls again with new keys"
            )

    async def before_raising(self, checkpoint: CheckpointId) -> None:
        """Do nothing, because one recognized checkpoint is enough."""

    def on_succeeded(self, checkpoint: CheckpointId) -> None:
        """Do nothing, because a checkpoint that handles an exception never comes first."""

    async def reach_agent_run(self) -> None:
        """Do nothing. The marks of a skipped run are checked when the agent's task ends."""

    async def before_tool_call(self, mark: CheckpointId) -> None:
        """Do nothing, like `reach_agent_run`."""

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

    async def _refuse_texts_of_errors(self, new: CheckpointId, arguments: object) -> None:
        texts: list[str] = []

        def collect(text: str) -> str:
            texts.append(text)
            return text

        with suppress(Unencodable):  # it has visited all texts by then
            self._records.values.strict_digest(arguments, collect)
        if not any(outline in text for outline in list(self._records.outlines) for text in texts):
            return
        stop = self._records.digest([self._records.record_name(new.work), new.path])
        if not await self._records.was_resumed_at(stop):
            self._records.refuse_step(
                f"its checkpoint {quoted(new.name)} gets the text of an error, which an upgrade of "
                "effactor has changed, so it could make a stored call again with a new key; let "
                "the earlier release finish the step, or check what the step has done, and resume "
                "the run",
                stop,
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

    def _has_user_calls(self) -> bool:
        """Return whether the user's code makes the checkpoints here, and not an agent run."""
        return self._scope.path == self._scope.within

    def _unreached(self) -> dict[str, CheckpointId]:
        execution = self._execution
        if execution.unreached is None:
            stored = self._records.stored_within(self._scope.work.id, self._scope.within)
            execution.unreached = {
                each.path: each
                for each in stored
                if each.path not in execution.reached and not agent_run_of(each)
            }
        return execution.unreached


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
    return variables_of(value).values() if is_record else ()
