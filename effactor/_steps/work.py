"""What all code of one step or message shares: its key, its store and its checkpoints' errors.

Invariants:

* A checkpoint's exception is stored only when the attempt begins another call, which shows that the
  exception was caught. A repeated step then gets the same exception, and takes the same path.
* The exception that ends an attempt does not stay stored, so the next attempt makes that call
  again. An exception that is raised after its attempt has ended is not stored either, because it
  would take precedence over the next attempt's outcome.
"""

from collections import deque
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass
from functools import cached_property
from typing import (
    TYPE_CHECKING,
    Final,
    NamedTuple,
    cast,
    final,
)

from effactor._internal.errors import EffactorError
from effactor._steps.checkpoints import CheckpointId, CheckpointRecords, CoarseDigest, KeyDigest
from effactor._steps.progress import ProgressAttempt, StepProgress
from effactor.programs._errors import Failed
from effactor.programs._exits import Died

if TYPE_CHECKING:
    from effactor._steps.keys import StepKey


# How many caught checkpoint errors a step keeps in memory. A step may run for days, so we cannot
# keep them all.
_REMEMBERED_ERRORS: Final = 100


class _Raised(NamedTuple):
    checkpoint: CheckpointId
    error: BaseException


@final
class KeyedWork:
    """The state that all checkpoints share within one step, or one message that has an id.

    Attributes:
        key_digest: A hash function whose results are the same in every process.
        records: The checkpoint store, or None outside of a durable run.
        step: The progress log that `step_progress` writes to. An agent task that was sent with
            `tell` can report progress, but has no checkpoint store, because it may outlive the
            step.
        progress_attempts: The current attempt for each key in the progress log.
        secret: The secret that this work has again after a restore of its database, or "".
        has_chosen_key: Whether this is the work on a message whose id the user has chosen.
        is_for_durable_step: Whether this is the work on a message that a durable step has caused.
        refuses_used_ids: Whether a message's chosen id is refused if it has had another content.
        refuses_too_large_calls: Whether a child that is too large to compare is refused.
    """

    has_chosen_key: bool = False
    is_for_durable_step: bool = False
    refuses_used_ids: bool = True
    refuses_too_large_calls: bool = True

    def __init__(
        self,
        key: StepKey,
        key_digest: Callable[[object], KeyDigest],
        records: CheckpointRecords | None,
        subject: Callable[[], object] = tuple,
    ) -> None:
        """Create the state for the step or message with the idempotency key *key*.

        *subject* returns extra data, such as the receiver, to distinguish messages with equal keys.
        """
        self._key = key
        self.key_digest: Final = key_digest
        self.records: Final = records
        self.step: StepProgress | None = records
        self.progress_attempts: Final[dict[str, ProgressAttempt]] = {}
        self.secret: str = ""
        self._subject = subject
        self._unstored: list[_Raised] = []

    @property
    def key(self) -> str:
        """The key of the step, or the id of the message."""
        return str(self._key)

    def digest(self, value: object) -> str:
        """Return the hash that stands for *value* in keys."""
        digest = self.key_digest(value)
        return digest.text if isinstance(digest, CoarseDigest) else digest

    def exact_digest(self, value: object) -> str:
        """Like `digest`, but include the parts that keys leave out."""
        digest = self.key_digest(value)
        return digest.exact() if isinstance(digest, CoarseDigest) else digest

    @cached_property
    def id(self) -> str:
        """A hash that identifies this step or message. It is lazy, because few steps need it."""
        return self.digest([self.key, self._subject()])

    @cached_property
    def _stored(self) -> deque[_Raised]:
        return deque(maxlen=_REMEMBERED_ERRORS)

    def secret_for(self, message_id: str) -> str:
        """Return the secret for a message that this work sends with an id, or "" if it has none.

        The id must contain our key. Long work could use any other id again for a new message, once
        the receiver has forgotten it.
        """
        return self.secret if self.secret and self.key in message_id else ""

    def records_for(self, message_id: str) -> CheckpointRecords | None:
        """Return the checkpoint store for the handler of a message that this step sends, if any."""
        if self.records is None or message_id.startswith(self.key):
            return self.records
        # Suppose that the step started a background task, which asks an actor after the step has
        # ended. A finished step's store raises `CancelledError` when it is used, so a checkpoint
        # would cancel that actor's handler. We give the handler no store instead.
        return None if self.records.has_ended else self.records

    def record_error(self, checkpoint: CheckpointId, error: BaseException, *, is_new: bool) -> None:
        """Remember an exception that a checkpoint raised.

        *is_new* is False if the exception was replayed from the database.
        """
        raised = _Raised(checkpoint, error)
        if is_new:
            self._unstored.append(raised)
        else:
            self._stored.append(raised)

    async def store_caught_errors(self) -> None:
        """Save the exceptions that this step's earlier checkpoints have raised.

        Call this before the step begins another checkpoint or tool call. If the step got that far,
        it must have caught those exceptions, and a replay must raise them again.
        """
        while self._unstored and self.records is not None:
            raised = self._unstored[0]
            # Keep the error in `_unstored` until the write has finished. A checkpoint that starts
            # in the meantime then finds the error there, and also waits until it is saved.
            await self.records.store(raised.checkpoint, Died(raised.error))
            if self._unstored and self._unstored[0] is raised:
                del self._unstored[0]
                self._stored.append(raised)

    def source_of(self, error: BaseException, within: str) -> str:
        """Return the path of the checkpoint in *within* that has caused *error*, or ""."""
        causes = _ids_of_causes(error)
        for raised in (*self._unstored, *self._stored):
            if id(raised.error) in causes and raised.checkpoint.within == within:
                return raised.checkpoint.path
        return ""

    def forget_unstored_errors(self) -> None:
        """Discard the checkpoint errors that are not stored yet, after a cancelled attempt."""
        self._unstored.clear()

    async def end_attempt(self, error: object) -> None:
        """Delete the stored checkpoint errors that caused an attempt to fail with *error*.

        The next attempt then runs the failed checkpoints again, instead of replaying their errors.
        """
        if self.records is None:
            return
        # Collect the errors that may be in the database. That includes the first entry of
        # `_unstored`, because another task may be writing it right now.
        suspects = [*self._stored, *self._unstored[:1]]
        self._unstored.clear()
        causes = _ids_of_causes(error)
        for raised in suspects:
            if id(raised.error) in causes:
                await self.records.delete(raised.checkpoint)


def _ids_of_causes(error: object) -> set[int]:
    """Return the `id` of *error* and of all its direct and indirect causes.

    We do not follow `__context__`, because that exception was caught and handled.
    """
    found: set[int] = set()
    unvisited = [error]
    while unvisited:
        cause = unvisited.pop()
        if id(cause) in found:
            continue
        found.add(id(cause))
        if isinstance(cause, BaseException) and cause.__cause__ is not None:
            unvisited.append(cause.__cause__)
        if isinstance(cause, Failed):
            unvisited.append(cause.error)
        elif isinstance(cause, EffactorError) and "cause" in vars(cause):  # a `HandlerFailed`
            unvisited.append(vars(cause)["cause"])
        elif isinstance(cause, BaseExceptionGroup):
            unvisited += cast("BaseExceptionGroup[BaseException]", cause).exceptions
    return found


@final
@dataclass
class UnstoredWork:
    """Marks actor code that runs on behalf of a durable step, but cannot store checkpoints.

    The code is a handler or an `on_started`. Any asyncio tasks that it starts inherit the marker,
    even if they outlive it.

    Attributes:
        has_stable_id: Whether the message gets the same id when the step is repeated.
        refusal: The error text that `step_key` raises in this code, or "" if the call is allowed.
    """

    has_stable_id: bool
    refusal: str = ""


unstored_work: Final[ContextVar[UnstoredWork | None]] = ContextVar(
    "effactor_unstored_work", default=None
)
"""Holds an `UnstoredWork` while a handler works for a durable step but cannot store checkpoints.
The runtime sets this variable. `step_key` reads it, and so does the code that sends messages.
"""
