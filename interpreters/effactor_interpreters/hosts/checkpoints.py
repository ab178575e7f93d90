"""Idempotency keys for handlers that run in a host process, where checkpoints cannot be stored.

Invariants:

* A handler gets the same keys as it would in the home process, on any host and in any pool worker.
* In a durable step, a checkpoint on a host raises before it calls its function. So does a
  checkpoint in an actor that a host asks with an id. No checkpoint runs without being stored.
* A subtask that runs on a host, or is sent from one, gets its keys but stores nothing. This lets
  any agent run on a host.

Rejected: storing checkpoints remotely, over the connection. Each outcome would have to be both
pickled and encoded, and either could fail after the call has had its effect.
"""

from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, NamedTuple, NoReturn, final, override

from effactor._internal.quoting import quoted
from effactor._steps.checkpoints import CheckpointId, KeyDigest
from effactor._steps.progress import ProgressAttempt
from effactor._steps.scopes import KeyScope, current_scope
from effactor._steps.subtasks import SubtaskId
from effactor._steps.work import KeyedWork
from effactor.programs._exits import Exit
from effactor_interpreters.runtime.handling.message_keys import digest_for, receiver_in_keys
from effactor_interpreters.runtime.persistence.encoding import Encoding, encoding_of
from effactor_interpreters.storage.values import Values

if TYPE_CHECKING:
    from effactor_interpreters.hosts.calls import Answer, CallConnection
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.runtime.state.hosts import HostPacket


# ---------------------------------------------------------------- idempotency keys


class ForwardedScope(NamedTuple):
    """The data that a host needs to derive the same idempotency keys as the sending process."""

    receiver: object
    path: str
    within: str
    counts: dict[str, int]
    subtask: str  # `SubtaskId.subject` if the message is a subtask, or else empty
    is_for_durable_step: bool

    def to_key_scope(self, envelope: MessageEnvelope) -> KeyScope:
        """Rebuild the handler's `KeyScope` (its source of idempotency keys) in the host process."""
        subject = self.subtask or [self.receiver, envelope.message]
        digest = partial(digest_for, envelope.cell)
        work = KeyedWork(envelope.id, digest, envelope.checkpoints, lambda: subject)
        work.step = envelope.progress
        work.is_for_durable_step = self.is_for_durable_step
        return KeyScope(work, self.path, self.within, counts=self.counts)


@final
class ScopeOfProxy:
    """Shares a handler's idempotency key state (`KeyScope`) with the host that runs the handler.

    The actor's local proxy sends the state with the message, and gets the updated counters back
    afterwards.
    """

    def __init__(self, scope: KeyScope, envelope: MessageEnvelope) -> None:
        self._scope = scope
        self.forwarded: ForwardedScope = ForwardedScope(
            receiver=receiver_in_keys(envelope.cell, type(envelope.handled_by.actor)),
            path=scope.path,
            within=scope.within,
            counts=scope.counts,
            subtask=envelope.key.subject if isinstance(envelope.key, SubtaskId) else "",
            is_for_durable_step=scope.work.is_for_durable_step,
        )

    @classmethod
    def of(cls, envelope: MessageEnvelope) -> ScopeOfProxy | None:
        """Capture the current handler's `KeyScope`, or return None if the handler has none."""
        scope = current_scope.get()
        return None if scope is None else cls(scope, envelope)

    def push(self, counts: dict[str, int]) -> None:
        """Update the local counters with the *counts* from the remote handler.

        Idempotency keys are derived from these counters. If middleware runs the remote handler
        again, the handler therefore gets the same keys as a local handler would.
        """
        self._scope.counts.update(counts)


def packed_encoding(connection: CallConnection) -> HostPacket | str:
    """Pickle the system's codec and renames, which a host needs to compute the same keys.

    If they cannot be pickled, return the error message instead.
    """
    encoding = encoding_of(connection.system)
    try:
        return connection.copier.dump((encoding.renames, dict(encoding.codec._conversions)))
    except TypeError as error:
        return str(error)


@final
class HomeEncoding(Encoding):
    """Makes a host hash values exactly as the process that started it does.

    The parent process's codec and renames are unpickled on first use. If they could not be
    transferred, only checkpoints fail, because nothing else needs the hashes.
    """

    def __init__(self, connection: CallConnection, packed: HostPacket | str) -> None:
        super().__init__(None, None)
        self._connection = connection
        self._packed = packed

    @cached_property
    @override
    def values(self) -> Values:
        try:
            if isinstance(self._packed, str):
                raise TypeError(self._packed)
            renames, conversions = self._connection.copier.load(self._packed)
        except TypeError as error:
            raise TypeError(
                f"checkpoint: on a host it needs a copy of the system's codec and renames: {error}"
            ) from None
        return Values(renames, conversions=conversions)


# ---------------------------------------------------------------- refusing to store checkpoints


@final
class RefusedCheckpoints:
    """A stand-in for a checkpoint store, which raises if a handler tries to use a checkpoint.

    It is used when a message comes from a durable step in another process, where the real store is.
    """

    def __init__(self, answer: Answer, attempt: int) -> None:
        self.attempt: int = attempt
        self._answer = answer

    @property
    def has_ended(self) -> bool:
        """Whether the message has been answered, or the connection to its sender has closed."""
        return self._answer.done()

    def key_digest(self, value: object) -> KeyDigest:
        """Return a hash of *value* that is the same in every process."""
        return encoding_of(self._answer.via.system).values.key_digest(value)

    def record_name(self, name: str) -> str:
        """Return the name unchanged, as nothing is stored."""
        return name

    def for_subtask(self) -> None:
        """Return None, so that subtasks get no checkpoint store.

        In a subtask, `checkpoint` then calls its function instead of raising an error. The call
        gets an idempotency key, but its result is not saved.
        """

    async def unreached(self, work: str) -> list[CheckpointId]:
        """Return an empty list, because no checkpoints are stored."""
        return []

    def check_for(self, scope: KeyScope) -> None:
        """Return None, because no checkpoint begins here."""

    def current_task(self) -> None:
        """Return None, because the order of checkpoints matters only if they are stored."""

    def add_progress(self, value: object, attempt: ProgressAttempt) -> None:
        """Do nothing. Progress entries are sent through the envelope's `RemoteProgress` instead."""

    async def flush_progress(self) -> None:
        """Do nothing, because this object buffers no progress entries."""

    def refuse_step(self, reason: str) -> NoReturn:
        """Raise `RuntimeError`.

        A real checkpoint store would also mark the durable run as stuck, but that run is in another
        process.
        """
        raise RuntimeError(reason)

    async def number_of(self, call: CheckpointId, group: str) -> NoReturn:
        """Reject the checkpoint, like `load`."""
        await self.load(call)

    async def load(self, checkpoint: CheckpointId) -> NoReturn:
        """Reject the checkpoint.

        Every checkpoint calls `load` first, so it never reaches `confirm`, `store` or `delete`.
        """
        raise RuntimeError(
            f"checkpoint: {quoted(checkpoint.name)} cannot be stored, because the durable step has "
            "reached this handler on a host, or through one; run these actors without a host, or "
            "make each call a step of its own, in which step_key() is its key"
        )

    async def confirm(self) -> NoReturn:
        """Never called, because `load` always raises first."""
        raise NotImplementedError

    async def store(self, checkpoint: CheckpointId, outcome: Exit[Any, Any]) -> NoReturn:
        """Never called, because `load` always raises first."""
        raise NotImplementedError

    async def delete(self, checkpoint: CheckpointId) -> NoReturn:
        """Never called, because `load` always raises first."""
        raise NotImplementedError
