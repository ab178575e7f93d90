"""Persistent actors: state, reply and the message's id are stored in one transaction.

For each message: load the state and an earlier reply; handle; store if the version is unchanged,
else begin again. So any number of processes may have the same actor.

Invariants:

* Between two messages the object has a state that is stored, or the one that it began with.
* Each stored reply raises the version, also if the state is as before. So a charge that is still
  being handled loses against a refund that has found nothing to refund.
* No attempt begins after the sender has left: it might be stored after its own compensation.
* This middleware is the innermost: each call of a user's retry begins with the stored state.
* A failure of the store is not the actor's: the message is refused, and nothing is restarted.

Rejected:

* Keeping the state in memory between messages: it is stale after a commit that was canceled, and
  after one of another process.
* Storing what `system.load_state` gives: an old snapshot would undo stored changes.
"""

from __future__ import annotations

from asyncio import CancelledError
from typing import TYPE_CHECKING, Any, Final, NoReturn, cast, final

from typing_extensions import override

from effactor._quoting import class_of, quoted
from effactor.actors._envelope import Middleware
from effactor.actors._message import is_declared
from effactor.actors._virtual import ROOT
from effactor.errors import AskTimeout, Failed, HandlerFailed, StoreFailed
from effactor.programs._exits import Exit, FailedWith, Succeeded
from effactor_interpreters.fibers.synchronous import answer_of
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.persistence.stores import stores_of
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.storage.store import StoredReply

if TYPE_CHECKING:
    from effactor.actors._envelope import MiddlewareContext, Next
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.storage.store import Store, StoredActor

ATTEMPTS: Final = 100
"""How often one message may lose against other writers."""

_GENERATED: Final = "#"
"""The mark in the name of an actor that was spawned without one."""


@final
class PersistentActors(Part):
    """Gives each actor of a persistent class its `Persistence`."""

    @override
    def configure(self, cell: Cell) -> None:
        if not cell.actor.__effactor_persistent__:
            return
        kind = type(cell.actor).__name__
        store = stores_of(cell.system).current
        if store is None:
            raise ValueError(
                f"spawn: {kind} is persistent, but its system has no store; write "
                'ActorSystem(store="actors.db")'
            )
        configuration = cell.configuration  # the worker of a pool has none
        if configuration is None or configuration.router is not None:
            raise ValueError(
                f"spawn: {kind} is persistent, but runs concurrently; leave out pool, reentrant "
                "and concurrency"
            )
        _check_path(kind, cell.ref.path, cell.parent)
        persistence = Persistence(cell, store)
        configuration.persistence = persistence
        configuration.add_middleware(persistence)


def _check_path(kind: str, path: str, parent: Cell | None) -> None:
    """Refuse an actor that could not find its state again."""
    if not _is_stable(path, parent):
        raise ValueError(
            f"spawn: {kind} is persistent, but could not find its state by the generated path "
            f'{path}; name it and its parents, as in spawn({kind}, "a"), or use '
            f'virtual({kind}, "a")'
        )


def _is_stable(path: str, parent: Cell | None) -> bool:
    """Tell whether the next process gives an actor the same path."""
    if parent is None and path.startswith(ROOT):
        return True  # the id of a virtual actor is the user's, and may have any character
    if _GENERATED in path.rpartition("/")[2]:
        return False
    # The path of a persistent ancestor has been checked already.
    while parent is not None and not parent.actor.__effactor_persistent__:
        if _GENERATED in parent.ref.name or parent.ref.path.startswith(ROOT):
            return False
        parent = parent.parent
    return True


@final
class Persistence(Middleware):
    """Loads and stores the state of one actor, around each of its handlers."""

    def __init__(self, cell: Cell, store: Store) -> None:
        self._cell = cell
        self._values = encoding_of(cell.system).values
        self._store = store
        kind = cell.actor.__effactor_persistent__
        # The path of a virtual actor begins with its class, which the name need not repeat.
        path = cell.ref.path.removeprefix(f"{ROOT}{kind}")
        self._name = f"{kind}{path}"
        self._state: str | None = None  # as last stored; before that, as at the first message

    async def restore(self, message_id: str = "") -> StoredActor:
        """Give the object its stored state, if there is one; return what the store has."""
        stored = await self._store.load(self._name, message_id)
        # Without a message the object may be a new one, to which an earlier state does not apply.
        if not message_id or stored.state is not None:
            self._state = stored.state
        await self._reset()
        return stored

    async def _reset(self) -> None:
        """Undo all changes of the object that are not stored."""
        if self._state is not None:
            state = self._values.loads(self._state)
            await self._cell.finish(self._cell.actor.load_state(state))

    async def _encoded_state(self) -> str:
        state = await self._cell.finish(self._cell.actor.save_state())
        return self._values.dumps(state)

    @override
    async def on_receive(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> object:
        envelope = cast("MessageEnvelope", ctx)  # the runtime passes nothing else
        if not self._cell.actor.__effactor_persistent__:  # a placeholder after a failed restart
            return await next_fn(ctx, message)
        if envelope.stream is not None:
            _refuse(envelope, TypeError("a persistent actor cannot stream its reply; use ask"))
        try:
            return await self._handle(envelope, message, next_fn)
        except Exception as error:
            failure = _store_failure_in(error)
            if failure is None:
                raise
        return _refuse(envelope, failure)

    async def _handle(self, envelope: MessageEnvelope, message: object, next_fn: Next) -> object:
        """Handle a message until its reply is stored, and return that reply."""
        for _ in range(ATTEMPTS):
            reply = await self._attempt(envelope, message, next_fn)
            if reply is not None:
                return answer_of(self._values.loads_exit(reply.body))
            if envelope.stashed:
                return None
        raise StoreFailed(
            self._store.path,
            f"others have changed {self._name} {ATTEMPTS} times in a row; try again later",
        )

    async def _attempt(
        self, envelope: MessageEnvelope, message: object, next_fn: Next
    ) -> StoredReply | None:
        """Return the stored reply; None if another writer has won, or the message is stashed."""
        sent = envelope.message  # an outer middleware may have replaced `message`
        fingerprint = f"{self._values.name(class_of(sent))} {self._values.digest(sent)}"
        stored = await self.restore(envelope.id)
        if stored.reply is not None:
            _check_repeat(envelope, stored.reply.message, fingerprint)
            return stored.reply
        if self._state is None:
            self._state = await self._encoded_state()
        _check_sender(envelope)
        reply = None
        try:
            outcome = await _outcome(envelope, message, next_fn)
            if not envelope.stashed:
                reply = await self._save(stored, envelope.id, fingerprint, outcome)
        except CancelledError:
            await self.restore(envelope.id)  # the transaction may have been committed
            raise
        except Exception:
            await self._reset()
            raise
        await self._reset()
        return reply

    async def _save(
        self, loaded: StoredActor, message_id: str, fingerprint: str, outcome: Exit[Any, Any]
    ) -> StoredReply | None:
        """Store an outcome with the state; return None if another writer has won."""
        body = self._values.dumps(outcome)
        state = self._state  # a failure does not change it
        if state is None or type(outcome) is not FailedWith:
            state = await self._encoded_state()
        now = self._cell.system.world.now().timestamp()
        reply = StoredReply(message_id, now, fingerprint, body)
        if not await self._store.save(self._name, loaded, state, reply):
            return None
        self._state = state
        return reply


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
    if limit is not None and limit < cell.system.time():  # its timer may have yet to fire
        waited = round(limit - envelope.sent, 3)
        envelope.refused = AskTimeout(cell.full_path, envelope.message, waited)
        raise envelope.refused
    # The reply of an ask that began on its sender's stack is with the driver.
    reply = envelope.reply or getattr(cell.driver, "reply", None)
    if reply is not None and reply.done():
        envelope.drop("its sender has given up")


def _check_repeat(envelope: MessageEnvelope, first: str, repeated: str) -> None:
    """Compare the fingerprints of two messages with one id: refuse another class, or warn."""
    if first == repeated:
        return
    first_class = first.partition(" ")[0]
    text = (
        f"{envelope.cell.full_path} got {quoted(envelope.message)} with the id {envelope.id!r} of "
        f"a different {first_class}; give each message its own id"
    )
    if first_class != repeated.partition(" ")[0]:
        _refuse(envelope, ValueError(text))
    envelope.cell.system.log.warning("%s; it is not handled, and gets the first reply", text)


def _store_failure_in(error: BaseException) -> StoreFailed | None:
    """Find a failure of the store, also of one that another actor has passed on."""
    while isinstance(error, HandlerFailed):
        error = error.cause
    return error if isinstance(error, StoreFailed) else None


def _refuse(envelope: MessageEnvelope, error: Exception) -> NoReturn:
    """Give the sender an error as if the handler had raised it, without supervision."""
    envelope.refused = HandlerFailed(envelope.cell.full_path, envelope.message, error)
    raise envelope.refused
