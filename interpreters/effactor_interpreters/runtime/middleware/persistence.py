"""Persistent actors: state, reply and the message's id are stored in one transaction.

For each message: load the state and an earlier reply; handle; store if the version is unchanged,
else begin again. So any number of processes may have the same actor.

Invariants:

* Between two messages the object has a state that is stored, or the one that it began with.
* Each stored reply raises the version, also if the state is as before. So a charge that is still
  being handled loses against a refund that has found nothing to refund.
* No attempt begins after the sender has given up: it might land behind its own compensation.
* This middleware is the innermost: each call of a user's retry begins with the stored state.
* A failure of the store is not the actor's: the message is refused, and nothing is restarted.

Rejected:

* Keeping the state in memory between messages: it is stale after a commit that was cancelled, and
  after one of another process.
* Storing what `system.load_state` gives: an old snapshot would undo stored changes.
"""

from __future__ import annotations

from asyncio import CancelledError
from typing import TYPE_CHECKING, Any, Final, NoReturn, cast, final

from typing_extensions import override

from effactor._quoting import class_of, quoted
from effactor.actors._envelope import Middleware
from effactor.actors._virtual import ROOT
from effactor.errors import AskTimeout, Failed, HandlerFailed, StoreFailed
from effactor.programs._exits import Exit, FailedWith, Succeeded
from effactor_interpreters.fibers.synchronous import answer_of
from effactor_interpreters.runtime.messages.outcomes import is_declared

if TYPE_CHECKING:
    from effactor.actors._envelope import MiddlewareContext, Next
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.messages.envelope import MessageEnvelope
    from effactor_interpreters.runtime.system.system import System
    from effactor_interpreters.runtime.world import Store

ATTEMPTS: Final = 100
"""How often one message may lose against other writers."""


def check(system: System, kind: str, parent: Cell | None, path: str, *, alone: bool) -> None:
    """Refuse an actor of a persistent class that could not keep its state, or find it again."""
    # Only generated names have this mark, but the id of a virtual actor may have it too.
    is_stable = "#" not in path.rpartition("/")[2] or (parent is None and path.startswith(ROOT))
    while parent is not None and not parent.actor.__effactor_persistent__:
        is_stable &= "#" not in parent.ref.name and not parent.ref.path.startswith(ROOT)
        parent = parent.parent
    but = f"spawn: {kind} is persistent, but"
    if system.store is None:
        raise ValueError(f'{but} its system has no store; write ActorSystem(store="actors.db")')
    if not alone:
        raise ValueError(f"{but} runs concurrently; leave out pool, reentrant and concurrency")
    if not is_stable:
        way_out = f'name it and its parents, as in spawn({kind}, "a"), or use virtual({kind}, "a")'
        raise ValueError(f"{but} could not find its state by the generated path {path}; {way_out}")


@final
class Persistence(Middleware):
    """Loads and stores the state of one actor, around each of its handlers."""

    def __init__(self, cell: Cell) -> None:
        self._cell, self._values = cell, cell.system.values
        self._store = cast("Store", cell.system.store)
        kind, path = cell.actor.__effactor_persistent__, cell.ref.path
        self._name = f"{kind}{path.removeprefix(f'{ROOT}{kind}')}"
        self._state: str | None = None  # as last stored; before that, as at the first message

    async def restore(self, id_: str = "") -> tuple[int, str | None, str | None]:
        """Give the object its stored state, if there is one; return the rest of `load`."""
        version, state, message, reply = await self._store.load(self._name, id_)
        if not id_ or state is not None:  # without a message, the object may be a new one
            self._state = state
        await self._reset()
        return version, message, reply

    async def _reset(self) -> None:
        if self._state is not None:
            await self._cell.finish(self._cell.actor.load_state(self._values.loads(self._state)))

    async def _encoded_state(self) -> str:
        return self._values.dumps(await self._cell.finish(self._cell.actor.save_state()))

    @override
    async def on_receive(self, ctx: MiddlewareContext, message: Any, next_fn: Next) -> Any:
        envelope = cast("MessageEnvelope", ctx)
        if not self._cell.actor.__effactor_persistent__:  # it stands in after a failed restart
            return await next_fn(ctx, message)
        if envelope.stream is not None:
            _refuse(envelope, TypeError("a persistent actor cannot stream its reply; use ask"))
        try:
            for _ in range(ATTEMPTS):
                reply = await self._attempt(envelope, message, next_fn)
                if reply is not None or envelope.stashed:
                    return reply and answer_of(self._values.loads_exit(reply))
        except Exception as error:
            if (failure := _of_the_store(error)) is None:
                raise
        else:
            lost = f"others have changed {self._name} {ATTEMPTS} times in a row; try again later"
            failure = StoreFailed(self._store.path, lost)
        return _refuse(envelope, failure)

    async def _attempt(self, envelope: MessageEnvelope, message: Any, next_fn: Next) -> str | None:
        """Return the stored reply; None if another writer has won, or the message is stashed."""
        cell, values, sent = self._cell, self._values, envelope.message
        what = f"{values.name(class_of(sent))} {values.digest(sent)}"
        version, first, reply = await self.restore(envelope.id)
        if first is not None and first != what:
            _check_repeat(envelope, first, what)
        if reply is not None:
            return reply
        before = self._state = self._state or await self._encoded_state()
        _check_sender(envelope)
        try:
            outcome = await _outcome(envelope, message, next_fn)
            if not envelope.stashed:
                has_failed, reply = type(outcome) is FailedWith, values.dumps(outcome)
                state = before if has_failed else await self._encoded_state()
                row = envelope.id, cell.system.world.now().timestamp(), what, reply
                if await self._store.save(self._name, version, state, row):
                    self._state = state
                else:
                    reply = None
        except CancelledError:
            await self.restore(envelope.id)  # the transaction may have been committed
            raise
        except Exception:
            await self._reset()
            raise
        await self._reset()
        return reply


async def _outcome(envelope: MessageEnvelope, message: Any, next_fn: Next) -> Exit[Any, Any]:
    """Run the handler, and return its reply or its declared failure."""
    try:
        return Succeeded(await next_fn(envelope, message))
    except Exception as error:
        is_reply = error is not envelope.refused and is_declared(envelope.message, error)
        if not is_reply or _of_the_store(error):
            raise
        return FailedWith(error.error if type(error) is Failed else error)


def _check_sender(envelope: MessageEnvelope) -> None:
    """Refuse a message whose sender has given up."""
    cell, limit = envelope.cell, envelope.limit
    if limit is not None and limit < cell.system.time():  # its timer may have yet to fire
        waited = round(limit - envelope.sent, 3)
        envelope.refused = AskTimeout(cell.full_path, envelope.message, waited)
        raise envelope.refused
    # The reply of an ask that began on its sender's stack is with the driver.
    reply = envelope.reply or getattr(cell.driver, "reply", None)
    if reply is not None and reply.done():
        envelope.drop("its sender has given up")


def _check_repeat(envelope: MessageEnvelope, first: str, what: str) -> None:
    """Refuse an id that a message of another class has had, and warn of other fields."""
    kind, got = first.partition(" ")[0], f"{envelope.cell.full_path} got {quoted(envelope.message)}"
    text = f"{got} with the id {envelope.id!r} of a different {kind}; give each message its own id"
    if kind != what.partition(" ")[0]:
        _refuse(envelope, ValueError(text))
    envelope.cell.system.log.warning("%s; it is not handled, and gets the first reply", text)


def _of_the_store(error: BaseException) -> StoreFailed | None:
    """Find a failure of the store, also of one that another actor has passed on."""
    while isinstance(error, HandlerFailed):
        error = error.cause
    return error if isinstance(error, StoreFailed) else None


def _refuse(envelope: MessageEnvelope, error: Exception) -> NoReturn:
    """Give the sender an error as if the handler had raised it, without supervision."""
    envelope.refused = HandlerFailed(envelope.cell.full_path, envelope.message, error)
    raise envelope.refused
