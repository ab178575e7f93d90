"""Persistent actors: each message commits its id, reply, new state and outgoing messages.

For each message: load the state and an earlier reply; handle; store if the version is unchanged,
else begin again. So any number of processes may have the same actor. Messages that wait at the same
time share the load and the commit: see `shared_commit.py`.

Invariants:

* Between turns, the instance has either a stored state or its initial state.
* Each commit increments the version, even if the state is unchanged. So if a refund finds nothing
  to refund, a charge that is still being handled gets a write conflict.
* No attempt begins after the sender has stopped waiting: it might be stored after its own
  compensation.
* What a handler tells, publishes or starts is sent only after the handler's success is stored.
* This middleware is the innermost: each call of a user's retry begins with the stored state.
* A failure of the store is not the actor's: the message is refused, and nothing is restarted.

Rejected:

* Trusting the state in memory without loading: it is stale after a commit that was cancelled, and
  after another process's commit.
* Storing what `system.load_state` gives: an old snapshot would undo stored changes.
"""

from __future__ import annotations

from asyncio import CancelledError
from typing import TYPE_CHECKING, Any, Final, NoReturn, cast, final

from typing_extensions import override

from effactor._internal.quoting import class_of, quoted
from effactor.actors._envelope import Middleware
from effactor.actors._errors import AskTimeout, HandlerFailed
from effactor.actors._message import is_declared
from effactor.actors._virtual import ROOT, VirtualId
from effactor.programs._errors import Failed
from effactor.programs._exits import Exit, FailedWith, Succeeded
from effactor.programs._step_keys import current_scope
from effactor_interpreters.fibers.synchronous import answer_of
from effactor_interpreters.runtime.persistence.actor_record import ActorRecord, Handled
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.persistence.object_state import ObjectState
from effactor_interpreters.runtime.persistence.shared_commit import SharedCommit
from effactor_interpreters.runtime.state.held_sends import holding_sends
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.store import StoredName, StoredReply

if TYPE_CHECKING:
    from effactor.actors._envelope import MiddlewareContext, Next
    from effactor_interpreters.runtime.persistence.actor_record import Deliverer
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.storage.store import Store
    from effactor_interpreters.storage.values import Values

ATTEMPTS: Final = 100
"""How many times we try to handle a message if its commit keeps conflicting with other writers."""


def _stored_name(cell: Cell) -> StoredName:
    kind = cell.actor.__effactor_persistent__
    assert kind
    # Strip the class from a virtual actor's path, because the stored name already includes it.
    path = cell.ref.path.removeprefix(f"{ROOT}{kind}")
    is_virtual = cell.parent is None and cell.ref.path.startswith(ROOT)
    actor_id = VirtualId.at(cell.ref.path).id if is_virtual else path.removeprefix("/")
    return StoredName(kind, actor_id, f"{kind}{path}")


@final
class Persistence(Middleware):
    """Loads and stores the state of one actor, around each of its handlers.

    Attributes:
        shared: The commit for the current batch of messages, or None outside of a batch.
    """

    def __init__(self, cell: Cell, store: Store, deliverer: Deliverer) -> None:
        self.shared: SharedCommit | None = None
        self._cell = cell
        self._values = encoding_of(cell.system).values_of_actors
        self._deliverer = deliverer
        self._record = ActorRecord(_stored_name(cell), store, deliverer)
        self._object = ObjectState(cell, self._values)

    async def restore(self) -> None:
        """Load the stored state, if any, into the actor's current instance."""
        stored = await self._record.load(())
        self._object.text = stored.state
        await self._object.reset()

    async def begin_sharing(self, envelopes: list[MessageEnvelope]) -> SharedCommit:
        """Load the actor's state, and begin one commit for all messages in *envelopes*.

        Call `end_sharing` afterwards.
        """
        stored = await self._record.load([envelope.id for envelope in envelopes])
        await self._object.become(stored.state)
        assert self._object.text is not None
        self.shared = SharedCommit(self._cell, self._record, stored, self._object.text)
        return self.shared

    async def end_sharing(self, shared: SharedCommit) -> None:
        """Wait for the shared commit. If it failed, roll the actor back to its stored state."""
        self.shared = None
        await shared.wait()
        if shared.has_failed:
            self._object.text = shared.stored_state
            await self._object.reset()

    @override
    async def on_receive(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> object:
        envelope = cast("MessageEnvelope", ctx)  # the runtime always passes an envelope
        # After a failed restart, the instance is a placeholder that has no state to store.
        if not self._cell.actor.__effactor_persistent__:
            return await next_fn(ctx, message)
        if envelope.stream is not None:
            _refuse(envelope, TypeError("a persistent actor cannot stream its reply; use ask"))
        try:
            if self.shared is not None:
                return await self._handle_in_shared_commit(self.shared, envelope, message, next_fn)
            return await self._handle(envelope, message, next_fn)
        except Exception as error:
            failure = _store_failure_in(error)
            if failure is None:
                raise
        return _refuse(envelope, failure)

    async def _handle(self, envelope: MessageEnvelope, message: object, next_fn: Next) -> object:
        """Handle a message and commit the result, retrying on write conflicts. Return the reply."""
        scope = current_scope.get()
        counts = {} if scope is None else dict(scope.counts)
        for _ in range(ATTEMPTS):
            reply = await self._attempt(envelope, message, next_fn)
            if reply is not None:
                return answer_of(self._values.loads_exit(reply.body))
            if envelope.stashed:
                return None
            if scope is not None:
                # The commit conflicted with another writer, so the handler will run again. Reset
                # the counters behind its idempotency keys, so that it gets the same keys again.
                scope.counts.clear()
                scope.counts.update(counts)
                scope.work.forget_unstored_errors()
                scope.restart_progress()
        raise StoreFailed(
            self._record.store.path,
            f"others have changed {self._record.name.text} {ATTEMPTS} times in a row; "
            "try again later",
        )

    async def _attempt(
        self, envelope: MessageEnvelope, message: object, next_fn: Next
    ) -> StoredReply | None:
        """Try once to handle and commit a message, and return the stored reply.

        Return None on a write conflict or if the message was stashed.
        """
        fingerprint = self._fingerprint(envelope)
        stored = await self._record.load([envelope.id])
        await self._object.become(stored.state)
        earlier = stored.replies.get(envelope.id)
        if earlier is not None:
            _check_repeat(envelope, earlier.message, fingerprint, self._values)
            return earlier
        before = self._object.text
        try:
            handled = await self._run(envelope, message, next_fn, fingerprint)
            if handled is not None and await self._record.save(stored, [handled]):
                return handled.reply
        except CancelledError:
            await self._undo(before)
            # Reload, since the commit may have succeeded anyway.
            stored = await self._record.load(())
            await self._object.become(stored.state)
            raise
        except Exception:
            await self._undo(before)
            raise
        await self._undo(before)
        return None

    async def _handle_in_shared_commit(
        self, shared: SharedCommit, envelope: MessageEnvelope, message: object, next_fn: Next
    ) -> object:
        """Handle a message as part of *shared*, a single commit that covers several messages.

        The sender gets its reply only after that commit.
        """
        before = self._object.text
        try:
            reply = await self._add_to(shared, envelope, message, next_fn)
        except (Exception, CancelledError) as error:
            await self._undo(before)
            # The handler raised, but it ran on state changes from earlier messages that are not
            # committed yet. So wait for their commit. If the commit fails, the handler must run
            # again. If it succeeds, we raise, and any resulting restart loads the committed state.
            await shared.wait()
            if not shared.has_failed or isinstance(error, CancelledError):
                raise
            shared.add(envelope, None)
            return None
        if reply is None:
            await self._undo(before)
            return None
        return answer_of(self._values.loads_exit(reply.body))

    async def _add_to(
        self, shared: SharedCommit, envelope: MessageEnvelope, message: object, next_fn: Next
    ) -> StoredReply | None:
        """Handle a message and add it to *shared*. Return its reply, or None if it was stashed."""
        fingerprint = self._fingerprint(envelope)
        earlier = shared.replies.get(envelope.id)
        if earlier is not None:
            _check_repeat(envelope, earlier.message, fingerprint, self._values)
            shared.add(envelope, None)
            return earlier
        handled = await self._run(envelope, message, next_fn, fingerprint)
        if handled is not None:
            shared.add(envelope, handled)
            return handled.reply
        await shared.wait()
        # If the commit of the earlier messages has failed, arrange to handle this message again.
        # The handler chose to stash it based on a state that has now been discarded.
        if shared.has_failed:
            envelope.stashed = False
            shared.add(envelope, None)
        return None

    def _fingerprint(self, envelope: MessageEnvelope) -> str:
        sent = envelope.message  # the message as it was sent, before any middleware replaced it
        return f"{self._values.name(class_of(sent))} {self._values.loose_digest(sent)}"

    async def _run(
        self, envelope: MessageEnvelope, message: object, next_fn: Next, fingerprint: str
    ) -> Handled | None:
        """Run the handler, and return the results to store, or None if it stashed the message."""
        _check_sender(envelope)
        sends = self._deliverer.collect(self._cell)
        with holding_sends(sends):
            outcome = await _outcome(envelope, message, next_fn)
        if envelope.checkpoints is not None:
            # Write the handler's progress reports before we commit. After the commit the handler
            # never runs again for this message, so reports that a crash lost would stay lost.
            await envelope.checkpoints.flush_progress()
        if envelope.stashed:
            sends.discard_for_stash()
            return None
        now = self._cell.system.world.now().timestamp()
        reply = StoredReply(envelope.id, now, fingerprint, self._values.dumps(outcome))
        if type(outcome) is FailedWith:
            sends.discard()
            await self._object.reset()
        else:
            await self._object.accept_changes()
        assert self._object.text is not None
        return Handled(reply, self._object.text, sends)

    async def _undo(self, state: str | None) -> None:
        self._object.text = state
        await self._object.reset()


async def _outcome(envelope: MessageEnvelope, message: object, next_fn: Next) -> Exit[Any, Any]:
    """Run the handler, and return its reply or its declared failure."""
    try:
        return Succeeded(await next_fn(envelope, message))
    except Exception as error:
        is_reply = error is not envelope.refused and is_declared(envelope.message, error)
        if not is_reply or _store_failure_in(error):
            raise
        return FailedWith(error.error if type(error) is Failed else error)


def _check_sender(envelope: MessageEnvelope) -> None:
    """Refuse a message whose sender has stopped waiting."""
    cell = envelope.cell
    limit = envelope.limit
    # Compare the sender's deadline with the clock, because the deadline may have passed before its
    # timer has had a chance to fire.
    if limit is not None and limit < cell.system.time():
        waited = round(limit - envelope.sent, 3)
        envelope.refused = AskTimeout(cell.full_path, envelope.message, waited)
        raise envelope.refused
    # Find the object that the sender is waiting on. It is in the envelope if the ask was queued,
    # and in `cell.driver` if the sender called the handler directly.
    reply = envelope.reply or getattr(cell.driver, "reply", None)
    if reply is not None and reply.done():
        envelope.drop("its sender has given up")


def _check_repeat(envelope: MessageEnvelope, first: str, repeated: str, values: Values) -> None:
    """Check that a message with a repeated id matches the first message with that id.

    *first* and *repeated* are their fingerprints. Reject the message if its class differs. Warn if
    only its content differs.
    """
    if first == repeated:
        reason = values.why_not_comparable(envelope.message)
        if reason:
            text = "%s got the id %r again, and gives the first reply without a full comparison: %s"
            envelope.cell.system.log.warning(text, envelope.cell.full_path, envelope.id, reason)
        return
    first_class = first.partition(" ")[0]
    text = (
        f"{envelope.cell.full_path} got {quoted(envelope.message)} with the id {envelope.id!r} of "
        f"a different {first_class}; give each message its own id"
    )
    if first_class != repeated.partition(" ")[0]:
        _refuse(envelope, ValueError(text))
    envelope.cell.system.log.warning(
        "%s; it is not handled, and gets the first reply%s", text, values.hint_about_codec()
    )


def _store_failure_in(error: BaseException) -> StoreFailed | None:
    """Return the `StoreFailed` that caused *error*, even through nested asks, or None."""
    while isinstance(error, HandlerFailed):
        error = error.cause
    return error if isinstance(error, StoreFailed) else None


def _refuse(envelope: MessageEnvelope, error: Exception) -> NoReturn:
    """Fail the ask with *error* as if the handler had raised it, but skip supervision."""
    envelope.refused = HandlerFailed(envelope.cell.full_path, envelope.message, error)
    raise envelope.refused
