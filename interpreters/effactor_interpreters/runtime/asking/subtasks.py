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
* Inputs that differ only in a part that keys leave out, such as the entries of a `frozendict`, also
  get their ids by their order. If a repetition gives an id to another input, the step stops.

Rejected: the constructor's arguments as a part of the id. A new API key, or a counter that the
agent changes, would then make a repeated subtask pay twice.

Rejected: an id for every message of a step. A persistent actor would then answer a repeated read
with its stored reply.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from contextvars import Context
from dataclasses import dataclass, is_dataclass, replace
from functools import partial
from types import FunctionType
from typing import TYPE_CHECKING, cast, final

from effactor._internal.attributes import variables_of
from effactor._steps.checkpoints import CheckpointId, CoarseDigest
from effactor._steps.keys import StepKey
from effactor._steps.scopes import KeyScope, current_scope
from effactor._steps.subtasks import SubtaskId, retried_subtasks
from effactor._steps.work import unstored_work
from effactor.actors._envelope import MessageKind, SendOptions
from effactor.actors._task import Task
from effactor.actors._virtual import ROOT
from effactor.topics._errors import Unencodable
from effactor_interpreters.runtime.handling.message_keys import (
    new_unstored_work,
    receiver_in_keys,
)
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.persistence.persistent_classes import class_in_keys
from effactor_interpreters.runtime.state.ask_ids import current_ask_ids
from effactor_interpreters.runtime.state.envelope import MessageEnvelope

if TYPE_CHECKING:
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

    If the message is a subtask, or the ask of a persistent actor's handler, give it a stable id. If
    a durable step caused the message, record that in `step_cause`.
    """
    may_have_ids = kind == "ask" and cell.system.inheritable_state_count
    if may_have_ids and (ask_ids := current_ask_ids(cell.system)) is not None:
        ask_ids.has_asked = True
        if not is_subtask(message) and (options is None or not options.id):
            class_name = encoding_of(cell.system).values.name(type(message))
            key = ask_ids.id_for(cell.ref.path, class_name, key)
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
        digest = scope.work.key_digest([_stable_name(receiver), task.input])
    except Unencodable:
        # Do not send the subtask without an id, because a retry would then run it twice.
        raise
    except TypeError:
        # We could not hash the task's input to build an id. That can happen in a host process,
        # which lacks the system's codec. Send the task without an id. This causes an error only if
        # the receiving agent calls `step_key`.
        return options
    subject = digest.text if isinstance(digest, CoarseDigest) else digest
    shared = _shared_key(retry)
    retried = retried_subtasks()
    if shared is not None and isinstance(shared.text, SubtaskId):
        text = str(shared.text)
    elif retried is not None:
        text = retried.next_key(scope, subject)
    else:
        text = scope.next_subtask_key(subject)
    subtask_id = SubtaskId.of(text, subject, scope)
    if isinstance(digest, CoarseDigest) and scope.is_stored:
        subtask_id.exact_subject = digest.exact()
    _check_factory(subtask_id, receiver)
    subtask_id.order_check = _order_check(subtask_id, receiver)
    if shared is not None:
        shared.text = subtask_id
    return replace(options or SendOptions(), id=subtask_id)


def _check_factory(subtask_id: SubtaskId, receiver: Cell) -> None:
    """Stop a durable step if the receiver's factory passes for another, earlier factory.

    The sender makes this check, because the receiver of a `tell` cannot reach the step.
    """
    scope = subtask_id.sender
    records = scope.work.records
    if records is None or records.has_ended:
        return
    actor_class = class_in_keys(type(receiver.actor))
    extras = receiver.extras_if_made
    # A class is a factory too, and a function that defines a class gives each the same name.
    factory = actor_class if extras is None or extras.factory is None else extras.factory
    snapshot = snapshot_of(factory, was_just_called=extras is not None and extras.ephemeral)
    digest = scope.work.digest([subtask_id.subject, factory])
    if scope.factories is None:
        scope.factories = {}
    earlier = cast("Snapshot", scope.factories.get(digest, snapshot))
    scope.factories[digest] = snapshot
    # A `retry` sends an id again, perhaps with new objects. That is one subtask, and not a second.
    is_sent_again = scope.order_checks is not None and subtask_id in scope.order_checks
    if not is_sent_again and not snapshot.matches(earlier):
        records.refuse_step(
            f"it has sent a second subtask of {type(receiver.actor).__name__} with an equal input, "
            "through another factory that effactor cannot tell from the first, so a repetition "
            "could swap their keys and results; put what differs into the input, give each agent "
            "a class with a name of its own, or use one factory if nothing differs"
        )


def _order_check(subtask_id: SubtaskId, receiver: Cell) -> CheckpointId | None:
    """Return the id of a checkpoint that detects subtasks sent in a different order.

    Suppose that a step sends the same task to two agents that differ only in their constructor
    arguments. The subtask ids then depend on which agent is asked first. The checkpoint records
    which subtask id went with which constructor arguments, so that a repeated step notices if the
    ids are swapped.
    """
    scope = subtask_id.sender
    if not scope.is_stored:
        return None
    if scope.order_checks is None:
        scope.order_checks = {}
    extras = receiver.extras_if_made
    if extras is None or extras.factory is None:
        # It needs no checkpoint. But note its id, so that `_check_factory` recognizes a `retry`.
        return scope.order_checks.setdefault(str(subtask_id), None)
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


# ------------------------------------------------------------ factory snapshots
#
# Tell whether two factories of agents are interchangeable, although their digests cannot.
#
# A digest has only the class of an ordinary object, and only the name of a function or class. So
# `partial(Payer, adas_account)` and `partial(Payer, bobs_account)` have one digest. Within one
# attempt we still have both objects, and can see that they differ.
#
# Rejected: `==` on the arguments. It skips a dataclass's fields with `compare=False`. And an agent
# may have changed its arguments by the time that the next agent gets a fresh, equal copy.


@final
@dataclass(frozen=True, slots=True, eq=False)
class Snapshot:
    """An object, and the objects that it held when a subtask was sent.

    Attributes:
        parts: The snapshots of its arguments, fields or items. None if we do not look inside.
    """

    value: object
    parts: Mapping[object, Snapshot] | None

    def matches(self, other: Snapshot) -> bool:
        """Return whether both are of the same object, or of objects that hold the same."""
        # A function's variables may get other values between two calls.
        if self.value is other.value and not isinstance(self.value, FunctionType):
            return True
        if type(self.value) is not type(other.value):
            return False
        if self.parts is None or other.parts is None:
            return _are_equal(self.value, other.value)
        if self.parts.keys() != other.parts.keys():
            return False
        return all(part.matches(other.parts[name]) for name, part in self.parts.items())


def snapshot_of(factory: object, *, was_just_called: bool) -> Snapshot:
    """Record what *factory* holds now.

    The lambdas of a loop share their variables, whose values may have changed since a lambda has
    created its agent. So unless the factory *was_just_called*, a function matches only itself.
    """
    taken: dict[int, Snapshot] = {}

    def take(value: object) -> Snapshot:
        if id(value) not in taken:
            taken[id(value)] = Snapshot(value, None)  # for a value that contains itself
            is_stale = isinstance(value, FunctionType) and not was_just_called
            parts = None if is_stale else _parts_of(value)
            if parts is not None:
                taken[id(value)] = Snapshot(value, {name: take(parts[name]) for name in parts})
        return taken[id(value)]

    return take(factory)


def _parts_of(value: object) -> Mapping[object, object] | None:
    if isinstance(value, partial):
        bound = cast("partial[object]", value)
        return {"function": bound.func, "arguments": bound.args, "keywords": bound.keywords}
    if isinstance(value, FunctionType):
        parts: dict[object, object] = {
            "code": value.__code__,
            "defaults": value.__defaults__,
            "keywords": value.__kwdefaults__,
        }
        for index, variable in enumerate(value.__closure__ or ()):
            with suppress(ValueError):  # the variable has no value yet
                parts[index] = variable.cell_contents
        return parts
    if isinstance(value, dict):
        return cast("Mapping[object, object]", value)
    if isinstance(value, list | tuple):
        return dict(enumerate(cast("Iterable[object]", value)))
    if is_dataclass(type(value)) or hasattr(type(value), "__pydantic_fields__"):
        return {"attributes": object.__getstate__(value)}  # those in slots too
    return None


def _are_equal(first: object, second: object) -> bool:
    try:
        # An `__eq__` may compare only some attributes, such as a name but not the credentials.
        return bool(first == second) and variables_of(first) == variables_of(second)
    except Exception:  # from an `__eq__`, such as that of an array of NumPy
        return False
