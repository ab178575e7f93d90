"""Give an agent's subtask the same id each time that its sending step or handler is repeated.

A *subtask* is a `Task` without `SendOptions(id=...)`, sent by code that has an idempotency key.
Like a checkpoint, it is identified by its receiver, its input, and a count of equal subtasks. Each
way of sending makes its envelope with `new_envelope`.

Invariants:

* The id contains nothing that differs between processes, such as a generated name or `Task.id`.
* The attempts of a `retry` share the id, by the rules of `fibers.attempts`.
* If a durable step reaches an agent through a message without an id, the agent's `step_key` raises.
  The envelope's `step_cause` carries that fact along, also to other processes.
* Agents that differ only in the arguments of their constructors get their ids by their order. If a
  repetition asks them in another order, the step stops. If their factories differ but have the same
  digest, no repetition could notice that, so the step stops at the second of these agents.

Rejected: the constructor's arguments as a part of the id. A new API key, or a counter that the
agent changes, would then make a repeated subtask pay twice.

Rejected: an id for every message of a step. A persistent actor would then answer a repeated read
with its stored reply.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from functools import partial
from types import FunctionType
from typing import TYPE_CHECKING, cast

from effactor.actors._envelope import SendOptions
from effactor.actors._task import Task
from effactor.actors._virtual import ROOT
from effactor.programs._step_keys import (
    CheckpointId,
    SubtaskId,
    current_scope,
    retried_subtasks,
    unstored_work,
)
from effactor.topics._errors import Unencodable
from effactor_interpreters.runtime.handling.message_keys import (
    class_in_keys,
    new_unstored_work,
    receiver_in_keys,
)
from effactor_interpreters.runtime.state.envelope import MessageEnvelope

if TYPE_CHECKING:
    from contextvars import Context

    from effactor.actors._envelope import MessageKind
    from effactor.programs._step_keys import KeyScope, StepKey
    from effactor_interpreters.fibers.attempts import Attempts, SharedKey
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.runs import Sender


def is_subtask(message: object) -> bool:
    """Return whether *message* is a `Task` sent by code that has an idempotency key."""
    return type(message) is Task and current_scope.get() is not None


def needs_envelope(message: object) -> bool:
    """Return whether *message* needs an envelope: it is a subtask, or a durable step caused it."""
    return is_subtask(message) or _works_for_durable_step()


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
    """Create a message's envelope.

    If the message is a subtask, give it a stable id. If a durable step caused the message, record
    that in `step_cause`.
    """
    unstored = unstored_work.get()
    if current_scope.get() is None and unstored is None:
        return MessageEnvelope(cell, message, kind, sender, options, limit, key)
    options = with_subtask_id(options, cell, message, retry)
    envelope = MessageEnvelope(cell, message, kind, sender, options, limit, key)
    if _works_for_durable_step():
        has_stable_id = options is not None and bool(options.id)
        if isinstance(envelope.key, SubtaskId) and unstored is not None:
            has_stable_id = unstored.has_stable_id or envelope.key.sender.is_stored
        envelope.step_cause = "with id" if has_stable_id else "without id"
        envelope.is_simple = False
    return envelope


def with_subtask_id(
    options: SendOptions | None, receiver: Cell, message: object, retry: Attempts | None
) -> SendOptions | None:
    """Return *options* with a stable id added, if *message* is an agent's subtask."""
    scope = current_scope.get()
    if scope is None or type(message) is not Task or (options is not None and options.id):
        return options
    task = cast("Task[object]", message)
    try:
        subject = scope.work.digest([_stable_name(receiver), task.input])
    except Unencodable:
        # Do not send the subtask without an id, because a retry would then run it twice.
        raise
    except TypeError:
        # We could not hash the task's input to build an id. That can happen in a host process,
        # which lacks the system's codec. Send the task without an id. This causes an error only if
        # the receiving agent calls `step_key`.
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
    subtask_id.is_ambiguous = _is_ambiguous(subtask_id, receiver)
    subtask_id.order_check = _order_check(subtask_id, receiver)
    if shared is not None:
        shared.text = subtask_id
    return replace(options or SendOptions(), id=subtask_id)


def _is_ambiguous(subtask_id: SubtaskId, receiver: Cell) -> bool:
    """Record the receiver's factory, and return whether it passes for another, earlier factory.

    A digest has only the class of an ordinary object, and only the name of a function. So the
    factories `partial(Payer, adas_account)` and `partial(Payer, bobs_account)` have one digest.
    Within one attempt we still have both objects, and can see that they differ.
    """
    scope = subtask_id.sender
    extras = receiver.extras_if_made
    if not scope.is_stored or extras is None or extras.factory is None:
        return False
    if scope.factories is None:
        scope.factories = {}
    digest = scope.work.digest([subtask_id.subject, extras.factory])
    parts = _parts_of(extras.factory, was_just_called=extras.ephemeral)
    earlier_parts = scope.factories.get(digest, parts)
    scope.factories[digest] = parts
    # A `retry` sends an id again, perhaps with new objects. That is one subtask, and not a second.
    if scope.order_checks is not None and subtask_id in scope.order_checks:
        return False
    try:
        return bool(parts != earlier_parts)
    except Exception:  # from the `__eq__` of an argument, such as an array of NumPy
        return True


def _parts_of(factory: object, *, was_just_called: bool) -> list[object]:
    """Take *factory* apart, so that two partials or lambdas of the same objects compare equal.

    The lambdas of a loop share their variables, whose values may have changed since a lambda has
    created its agent. So unless the factory *was_just_called*, a function equals only itself.
    """
    parts_of = partial(_parts_of, was_just_called=was_just_called)
    if isinstance(factory, partial):
        bound = cast("partial[object]", factory)
        keywords = {name: parts_of(value) for name, value in bound.keywords.items()}
        return [parts_of(bound.func), [parts_of(value) for value in bound.args], keywords]
    if isinstance(factory, FunctionType) and was_just_called:
        parts: list[object] = [factory.__code__, factory.__defaults__, factory.__kwdefaults__]
        for variable in factory.__closure__ or ():
            with suppress(ValueError):  # the variable has no value yet
                parts.append(variable.cell_contents)
        return parts
    return [factory]


def _order_check(subtask_id: SubtaskId, receiver: Cell) -> CheckpointId | None:
    """Return the id of a checkpoint that detects subtasks sent in a different order.

    Suppose that a step sends the same task to two agents that differ only in their constructor
    arguments. The subtask ids then depend on which agent is asked first. The checkpoint records
    which subtask id went with which constructor arguments, so that a repeated step notices if the
    ids are swapped.
    """
    scope = subtask_id.sender
    extras = receiver.extras_if_made
    if not scope.is_stored or extras is None or extras.factory is None:
        return None
    if scope.order_checks is None:
        scope.order_checks = {}
    # Create only one checkpoint per subtask id, even if a `retry` sends that id again.
    if subtask_id not in scope.order_checks:
        path = scope.inner("constructor", subtask_id.subject, extras.factory).path
        name = f"subtask of {type(receiver.actor).__name__}"
        # Store this checkpoint apart from the step's other checkpoints. Its path depends on the
        # agent's constructor arguments. If those changed, the step would otherwise seem to have
        # skipped a checkpoint.
        scope.order_checks[str(subtask_id)] = CheckpointId(path, path, "", name)
    return scope.order_checks[subtask_id]


def mark_start(cell: Cell, variables: Context) -> None:
    """If a durable step is spawning this actor, treat its `on_started` as part of that step."""
    # The path check excludes virtual actors. They are shared, so repeating the step would not start
    # them again.
    if _works_for_durable_step() and not cell.ref.path.startswith(ROOT):
        variables.run(unstored_work.set, new_unstored_work(cell.system, has_stable_id=False))


def check_published(message: object) -> None:
    """Raise if a durable step publishes a `Task`, because topics cannot carry the subtask id."""
    if type(message) is Task and _works_for_durable_step():
        raise TypeError(
            "publish: a durable run cannot publish a Task, because a repetition would give the "
            "agent other idempotency keys; ask the agent, or publish a message of your own that "
            "contains step_key(), and let the subscriber start a durable run with that id"
        )


def is_one_step(retry: Attempts) -> bool:
    """Return whether the retried program has performed only one step per attempt.

    If retries are nested, this applies to the outermost `retry`.
    """
    outermost = retry
    while outermost.outer is not None:
        outermost = outermost.outer
    return outermost.is_one_step


def check_retried_stream(message: object, options: SendOptions | None) -> None:
    """Raise if a durable step streams a subtask inside a `retry`.

    A `retry` can reuse a subtask's id only if each attempt is a single step. Streaming takes
    several steps, because every read from the stream counts as one.
    """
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


def _works_for_durable_step() -> bool:
    """Return whether the running code would run again if a durable step were repeated."""
    scope = current_scope.get()
    if scope is not None and scope.work.records is not None:
        return not scope.work.records.has_ended
    return unstored_work.get() is not None


def _stable_name(receiver: Cell) -> object:
    """Return the actor's path if it is the same on every retry. Otherwise return its class."""
    actor_class = type(receiver.actor)
    path = receiver.ref.path
    # "#" marks a generated name, such as `Agent#3`, which might differ on a retry. An ancestor's
    # name could be generated too. We search the whole path for it, because a remote actor's proxy
    # has no parent objects to inspect.
    if "#" in path and not path.startswith(ROOT):
        return class_in_keys(actor_class)
    ancestor: Cell | None = receiver
    while ancestor is not None:
        extras = ancestor.extras_if_made
        # The path is also unstable if it includes an ephemeral actor, whose name can vary, such as
        # `run-7` from `AgentSystem.run`.
        if extras is not None and extras.ephemeral:
            return class_in_keys(actor_class)
        ancestor = ancestor.parent
    return receiver_in_keys(receiver, actor_class)
