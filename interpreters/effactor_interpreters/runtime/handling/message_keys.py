"""Derive a handler's idempotency key from the id of its message."""

import weakref
from functools import partial
from typing import TYPE_CHECKING

from effactor._steps.checkpoints import CheckpointId, CheckpointRecords, KeyDigest
from effactor._steps.scopes import KeyScope
from effactor._steps.subtasks import SubtaskId
from effactor._steps.work import KeyedWork, UnstoredWork
from effactor.actors._task import Task
from effactor.programs._exits import Succeeded
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.persistence.persistent_classes import class_in_keys, is_stable

if TYPE_CHECKING:
    from effactor._steps.keys import StepKey
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.runtime.state.system import System


def scope_of(envelope: MessageEnvelope, cell: Cell) -> KeyScope | None:
    """Return the `KeyScope` for the message's handler, or None if the message has no stable id."""
    if envelope.scope is not None:
        return envelope.scope
    if envelope.key is None:
        return None
    return new_scope(envelope, envelope.key, cell)


def new_scope(envelope: MessageEnvelope, key: StepKey, cell: Cell) -> KeyScope:
    """Create the `KeyScope` that gives the message's handler the idempotency key *key*."""
    records = envelope.checkpoints
    if isinstance(key, SubtaskId):
        sender = key.sender.work
        # Convert *key* to a string instead of storing it. A `SubtaskId` refers to its sender, so an
        # endless chain of tells would otherwise keep every sender in memory.
        work = KeyedWork(str(key), sender.key_digest, records, partial(str, key.subject))
    else:
        digest = partial(digest_for, cell) if records is None else records.key_digest
        subject = partial(_receiver_and_message, envelope.cell, type(cell.actor), envelope.message)
        work = KeyedWork(key, digest, records, subject)
    work.step = envelope.progress
    work.secret = envelope.secret
    work.has_chosen_key = envelope.is_id_chosen
    work.is_for_durable_step = envelope.step_cause is not None
    return KeyScope(work, outer=envelope.sender_scope)


def new_unstored_work(system: System, *, has_stable_id: bool) -> UnstoredWork:
    """Create a marker for code that works on behalf of a durable step, but saves no checkpoints.

    Each message that this code sends must record that a durable step caused it. The fast paths for
    sending do not record this, so we disable them until the marker is garbage collected.
    """
    work = UnstoredWork(has_stable_id)
    system.inheritable_state_count += 1
    # The finalizer must hold the system weakly. The system may refer to `work` through a task, so a
    # strong reference would keep both alive forever.
    weakref.finalize(work, _on_work_freed, weakref.ref(system))
    return work


def _on_work_freed(reference: weakref.ref[System]) -> None:
    system = reference()
    if system is not None:
        system.inheritable_state_count -= 1


def unstored_work_of(envelope: MessageEnvelope) -> UnstoredWork | None:
    """Return an `UnstoredWork` marker for the message's handler, if it needs one.

    It needs one if a durable step caused the message, but the handler has nowhere to save
    checkpoints.
    """
    if envelope.step_cause is None or envelope.checkpoints is not None:
        return None
    work = new_unstored_work(envelope.cell.system, has_stable_id=envelope.step_cause == "with id")
    if not work.has_stable_id and type(envelope.message) is Task:
        work.refusal = (
            "a durable step has reached this agent through a message without an id, or through a "
            "model whose responses are not stored, so a repetition would get another key; ask "
            "inside of a checkpoint, with options=SendOptions(id=step_key())"
        )
    return work


async def check_order(subtask_id: SubtaskId, records: CheckpointRecords) -> None:
    """Check that a repeated durable step sends its subtasks in the same order as before.

    Stop the step if an earlier attempt has given *subtask_id* to another input, or has given its
    receiver another id.
    """
    if subtask_id.exact_subject:
        path = subtask_id.sender.work.digest([str(subtask_id), "input"])
        of_input = CheckpointId(path, path, "", "input of a subtask")
        if not await _is_as_before(records, of_input, subtask_id.exact_subject):
            records.refuse_step(
                "it sends another subtask with the key of an earlier one, and would get its "
                "results, because their inputs differ only in a frozendict, a sentinel or a member "
                "from _missing_; send the same subtasks in the same order in this run, or cancel "
                "it, and for new runs put what differs into a dict or another plain value"
            )
    checkpoint = subtask_id.order_check
    if checkpoint is not None and not await _is_as_before(records, checkpoint, str(subtask_id)):
        records.refuse_step(
            f"it has sent a {checkpoint.name} in another order than before. Its agents get equal "
            "inputs and differ only in their constructors' arguments, so they would swap their "
            "keys and results; restore the order for this run, and for new runs put what differs "
            "into the input"
        )


async def _is_as_before(records: CheckpointRecords, checkpoint: CheckpointId, text: str) -> bool:
    """Store *text* in *checkpoint*, and return False if an earlier attempt has stored another."""
    expected = Succeeded(text)
    stored = await records.load(checkpoint)
    if stored is None:
        stored = await records.store(checkpoint, expected)
    return stored == expected


def digest_for(cell: Cell, value: object) -> KeyDigest:
    """Hash *value*, using the codec of the actor's system."""
    return encoding_of(cell.system).values.key_digest(value)


def receiver_in_keys(receiver: Cell, actor_class: type) -> object:
    """Return the value that identifies *receiver* in idempotency keys.

    This is the actor's path if the path is the same in every process, and otherwise its class.
    """
    path = receiver.ref.path
    if is_stable(path, receiver.parent):
        return path
    return class_in_keys(actor_class)


def _receiver_and_message(receiver: Cell, actor_class: type, message: object) -> object:
    """Return the data that distinguishes messages with the same id: receiver and content."""
    return [receiver_in_keys(receiver, actor_class), message]
