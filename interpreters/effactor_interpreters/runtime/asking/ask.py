"""Asks and tells that may need an envelope: with a timeout, options or a cancellation token."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor.programs._arguments import check_options
from effactor_interpreters.runtime.asking.asker import Asker
from effactor_interpreters.runtime.asking.deadlines import expire, patience
from effactor_interpreters.runtime.asking.deadlocks import (
    fail_soon,
    find_cycle,
    hangs_on_items,
    outsider_waits,
)
from effactor_interpreters.runtime.asking.inline import begin, enter, run_inline
from effactor_interpreters.runtime.mailbox.time_to_live import limit_wait
from effactor_interpreters.runtime.messages.envelope import (
    MessageEnvelope,
    current_envelope,
    item_of,
)
from effactor_interpreters.runtime.messages.replies import Wait, new_reply, wait_for, when_settled
from effactor_interpreters.runtime.scheduling.states import RUNNING

if TYPE_CHECKING:
    from asyncio import Future

    from effactor.actors._envelope import SendOptions
    from effactor_interpreters.runtime.actors.cell import Cell


def enter_in_envelope(
    cell: Cell,
    message: object,
    asker: Asker,
    timeout: float | None,
    options: SendOptions | None,
) -> Any:
    """Do the same as `enter`, with an envelope if there is more to carry than a time limit.

    The sender waits *timeout* seconds; None is for ever.
    """
    system, fiber, sender = cell.system, asker.fiber, asker.sender
    limit = None if timeout is None else system.time() + timeout
    if fiber is not None:
        # Its deadline, too, which need not be that of the ask itself.
        outer = fiber.time_limit
        if outer is not None and (limit is None or outer < limit):
            limit = outer
    if options is None and cell.is_plain:
        passed_on = current_envelope(sender)
        if passed_on is None or not passed_on.passes_on:
            return enter(cell, message, fiber, limit)
    envelope = MessageEnvelope(cell, message, "ask", sender, options, limit)
    token = envelope.cancellation
    if token is not None and token.cancelled:
        reply = new_reply(cell, message, fiber)
        reply.set_exception(envelope.cancelled_error())
    elif system.native and system.spend() and (idle := cell.idle_cell()) is not None:
        idle.state = RUNNING
        reply = begin(idle, envelope, message, fiber)
        if idle is not cell and cell.leads is not None:
            cell.leads.entered(idle, reply)
    else:
        reply = new_reply(cell, message, fiber)
        system.world.deliver(cell, item_of(envelope, reply))
        run_inline(cell)
        limit_wait(envelope, reply)
    if reply is not None and token is not None:
        _under_token(envelope, reply)
    return reply


async def ask_in_envelope(
    cell: Cell, message: object, timeout: float | None, options: SendOptions | None
) -> Any:
    """Do the same as `Cell.ask` with a message that travels in an envelope."""
    system = cell.system
    if options is not None:
        check_options("ask", options)
    asker = Asker(system)
    timeout = asker.within(patience(system, timeout, "ask"))
    reply = enter_in_envelope(cell, message, asker, timeout, options)
    if reply is None:
        return system.output
    awaiting(cell, reply, message, timeout, asker.cell)
    return await (wait_for(reply) if type(reply) is Wait else reply)


def ask_in_envelope_nowait(
    cell: Cell, message: object, timeout: float | None, options: SendOptions | None
) -> Future[Any]:
    """Do the same as `Cell.ask_nowait` with a message that travels in an envelope."""
    system = cell.system
    if options is not None:
        check_options("ask_nowait", options)
    asker = Asker(system)
    timeout = asker.within(patience(system, timeout, "ask_nowait"))
    limit = None if timeout is None else system.time() + timeout
    envelope = MessageEnvelope(cell, message, "ask", asker.sender, options, limit)
    reply: Future[Any] = system.world.promise(cell)
    _under_token(envelope, reply)
    if not reply.done():
        system.world.deliver(cell, item_of(envelope, reply))
        limit_wait(envelope, reply)
        if timeout is not None:
            awaiting(cell, reply, message, timeout, None)
    return reply


def tell_in_envelope(
    cell: Cell, message: object, options: SendOptions | None, where: str = "tell_nowait"
) -> MessageEnvelope:
    """Tell a message in an envelope; return that, which says whether it found room.

    *where* is the function that received the options, for errors.
    """
    if options is not None:
        check_options(where, options)
    envelope = MessageEnvelope(cell, message, "tell", cell.system.actor_or_run(), options, None)
    cell.system.world.deliver(cell, envelope)
    return envelope


def _under_token(envelope: MessageEnvelope, reply: Any) -> None:
    """Let a reply fail when the token of its ask is cancelled."""
    token = envelope.cancellation
    if token is None or reply.done():
        return

    def cancelled() -> None:
        if not reply.done():
            reply.set_exception(envelope.cancelled_error())
            envelope.cell.system.world.asker_left(envelope.cell)

    take_out = token.on_cancel(cancelled)
    if not reply.done():
        when_settled(reply, take_out)


def awaiting(
    cell: Cell, reply: Any, message: Any, timeout: float | None, asker: Cell | None
) -> None:
    """Set the timer of an ask that waits, or see whether it can ever end.

    *asker* is the actor that asks, if it waits for nothing but this.

    Raises:
        Deadlock: If this actor waits, perhaps through others, for the sender.
    """
    if timeout is not None:
        if reply.done():
            return
        what = f"timeout of {type(message).__name__} to {cell.ref.path}"
        expired = expire(reply, cell, message, timeout)
        timer = cell.system.world.call_later(timeout, expired, what)
        when_settled(reply, timer.cancel)
    elif asker is not None and not asker.guarded and not reply.done():
        deadlock = find_cycle(asker, cell, message)
        if deadlock is not None:
            if hangs_on_items(asker, cell):
                fail_soon(asker, cell, reply, message)
                return
            reply.cancel()
            raise deadlock
    elif asker is None and cell.system.outsiders is not None and not reply.done():
        # A task or a run that takes the items of a stream.
        outsider_waits(cell, reply, message)
