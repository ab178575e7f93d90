"""Gives a subtask the same id in each repetition of the step or handler that sends it.

A *subtask* is a `Task` without `SendOptions(id=...)`, sent by code that has an idempotency key. It
is known as a checkpoint is: by its receiver, its input, and a count of equal subtasks. Each way of
sending makes its envelope with `new_envelope`.

Invariants:

* The id has nothing that differs between processes, such as a generated name or `Task.id`.
* The attempts of a `retry` share the id, by the rules of `fibers.attempts`.
* If a durable step reaches an agent through an ask without an id, the agent's `step_key` raises.

Rejected: an id for every message of a step. A persistent actor would then answer a repeated read
with its stored reply.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, cast

from effactor.actors._envelope import SendOptions
from effactor.actors._task import Task
from effactor.actors._virtual import ROOT
from effactor.programs._step_keys import (
    KeylessWork,
    SubtaskId,
    current_scope,
    keyless_work,
    retried_subtasks,
)
from effactor_interpreters.runtime.handling.message_keys import class_in_keys, receiver_in_keys
from effactor_interpreters.runtime.state.envelope import MessageEnvelope

if TYPE_CHECKING:
    from effactor.actors._envelope import MessageKind
    from effactor.programs._step_keys import CheckpointRecords, KeyScope, StepKey
    from effactor_interpreters.fibers.attempts import Attempts, SharedKey
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.runs import Sender

TASK: Final = cast("Any", Task)
"""For `type(message) is TASK`, after which type checkers still see the message as an object."""


def is_subtask(message: object) -> bool:
    """Tell whether a message is a task, and the running code has a key to derive its id from."""
    return type(message) is Task and current_scope.get() is not None


def needs_envelope(message: object) -> bool:
    """Tell whether `new_envelope` would add something to a message, which must then not go bare."""
    return is_subtask(message) or _running_step() is not None


def new_envelope(
    cell: Cell,
    message: object,
    kind: MessageKind,
    sender: Sender | None,
    options: SendOptions | None,
    limit: float | None,
    key: StepKey | None = None,
    retry: Attempts | None = None,
) -> MessageEnvelope:
    """Make the envelope of a message that the running code sends."""
    if current_scope.get() is None and keyless_work.get() is None:
        return MessageEnvelope(cell, message, kind, sender, options, limit, key)
    options = with_subtask_id(options, cell, message, retry)
    envelope = MessageEnvelope(cell, message, kind, sender, options, limit, key)
    step = _running_step()
    is_task = type(message) is Task
    if step is not None and envelope.key is None and (is_task or kind == "ask"):
        envelope.keyless_work = KeylessWork(step, is_task)
        envelope.is_simple = False
    return envelope


def with_subtask_id(
    options: SendOptions | None, receiver: Cell, message: object, retry: Attempts | None
) -> SendOptions | None:
    """Add the id to the options of a subtask; return the options of other messages unchanged."""
    scope = current_scope.get()
    if scope is None or type(message) is not Task or (options is not None and options.id):
        return options
    task = cast("Task[object]", message)
    try:
        subject = scope.work.digest([_stable_name(receiver), task.input])
    except TypeError:  # a host has no copy of the system's codec; only `step_key` needs to fail
        return options
    shared = _shared_key(retry)
    retried = retried_subtasks()
    if shared is not None and isinstance(shared.text, SubtaskId):
        text = str(shared.text)
    elif retried is not None:
        text = retried.next_key(scope, subject)
    else:
        text = scope.next_subtask_key(subject)
    subtask_id = SubtaskId.of(text, subject, scope)
    if shared is not None:
        shared.text = subtask_id
    return replace(options or SendOptions(), id=subtask_id)


def is_one_step(retry: Attempts) -> bool:
    """Tell whether a `retry` and all those around it have had only one step in each attempt."""
    outermost = retry
    while outermost.outer is not None:
        outermost = outermost.outer
    return outermost.is_one_step


def check_retried_stream(message: object, options: SendOptions | None) -> None:
    """In a durable step, refuse a streamed subtask in a `retry`. Each read is a further step."""
    scope = current_scope.get()
    has_id = options is not None and bool(options.id)
    if scope is not None and scope.is_stored and is_subtask(message) and not has_id:
        raise TypeError(
            "retry: in a durable run, a retry cannot repeat a streamed subtask with its key; use "
            "free_ask, whose chunks reach the progress log, or set retries in the agent's class"
        )


def check_retried_subtask(scope: KeyScope, retry: Attempts) -> None:
    """In a durable step, refuse a `retry` whose next attempt would give a subtask a new id."""
    if scope.is_stored and not is_one_step(retry):
        raise TypeError(
            "retry: in a durable run, a retry repeats one subtask with one key, but this one has "
            "other steps too; give each step its own retry, or set retries in the agent's class"
        )


def _shared_key(retry: Attempts | None) -> SharedKey | None:
    return retry.key if retry is not None and retry.is_one_step else None


def _running_step() -> CheckpointRecords | None:
    """Return the durable step for which the running code works, unless that has ended."""
    scope = current_scope.get()
    work = keyless_work.get() if scope is None else scope.work
    if work is None or work.step is None or work.step.has_ended:
        return None
    return work.step


def _stable_name(receiver: Cell) -> object:
    """Return the path of an actor if a repetition finds the same path, and else its class."""
    actor_class = type(receiver.actor)
    path = receiver.ref.path
    # The cell of an actor in another process has no parents, so only its path shows their numbers.
    if "#" in path and not path.startswith(ROOT):
        return class_in_keys(actor_class)
    ancestor: Cell | None = receiver
    while ancestor is not None:
        extras = ancestor.extras_if_made
        if extras is not None and extras.ephemeral:  # such as `run-7` of `AgentSystem.run`
            return class_in_keys(actor_class)
        ancestor = ancestor.parent
    return receiver_in_keys(receiver, actor_class)
