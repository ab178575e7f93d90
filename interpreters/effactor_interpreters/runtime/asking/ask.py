"""Asks and tells that may need an envelope: their sender, timeout and options."""

from __future__ import annotations

import math
from asyncio import Future
from typing import TYPE_CHECKING, Any, cast, final

from effactor._arguments import waiting_time
from effactor.errors import AskTimeout
from effactor.programs._operation import check_options
from effactor_interpreters.runtime.asking import deadlocks
from effactor_interpreters.runtime.asking.inline import begin, enter, enveloped, run_inline
from effactor_interpreters.runtime.lifecycle.termination import joins_itself, when_stopped
from effactor_interpreters.runtime.mailbox.message_queue import MessageQueue
from effactor_interpreters.runtime.mailbox.open_mailbox import limit_wait
from effactor_interpreters.runtime.messages.envelope import (
    MessageEnvelope,
    current_envelope,
    item_of,
)
from effactor_interpreters.runtime.messages.replies import (
    END_OF,
    new_reply,
    outcome,
    when_settled,
)
from effactor_interpreters.runtime.scheduling.current_task import TaskProtocol
from effactor_interpreters.runtime.scheduling.states import IDLE, RUNNING, STOPPED

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.actors._envelope import SendOptions
    from effactor.errors import Deadlock
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.messages.replies import Reply
    from effactor_interpreters.runtime.scheduling.scheduler import Scheduler
    from effactor_interpreters.runtime.world import Timer


def patience(system: Any, timeout: float | None, where: str) -> float | None:
    """Return for how many seconds an ask waits; None for ever. *where* is for the error."""
    if (type(timeout) is int or type(timeout) is float) and 0 <= timeout < math.inf:
        return timeout  # the most frequent case
    if timeout is None:
        default: float | None = system.ask_timeout
        return default
    return None if timeout == math.inf else waiting_time(where, timeout)


def limit_of(asker: Any) -> float | None:
    """Return when the reply of an actor's running handler is wanted no more, or None for never.

    That is a time on the loop's clock. For an *asker* that is no actor it is None.
    """
    limited = None if asker is None else asker.system.limited
    return limited[1] if limited is not None and limited[0] is asker else None


def expire(reply: Reply, target: Cell, message: Any, timeout: float) -> Callable[[], None]:
    """Return the callback of an ask's timer, which settles the reply with `AskTimeout`."""

    def expired() -> None:
        if not reply.done():
            reply.set_exception(AskTimeout(target.full_path, message, timeout))
            if target.system.metrics is not None:
                target.system.metrics.timed_out(target, message, timeout)
            target.system.world.asker_left(target)

    return expired


@final
class Asker:
    """Knows how long somebody can wait, and whether the wait could never end.

    So each wait is written once, for handlers, programs and tasks.
    """

    __slots__ = ("cell", "fiber", "sender")

    def __init__(self, system: Scheduler, fiber: Fiber | None = None) -> None:
        """Find out who waits for an actor of *system*: a program, or else the running coroutine."""
        self.fiber: Fiber | None = fiber
        owner: Any = system.current_cell() if fiber is None else fiber.owner
        # The actor whose handler or program it is.
        self.cell: Cell | None = cast("Cell", owner) if isinstance(owner, TaskProtocol) else None
        self.sender: Any = owner or system.running  # the same, or the run of the program

    @property
    def blocked(self) -> Cell | None:
        """The actor, if it does nothing else until it has the reply.

        Only then a circle of those who wait is a deadlock. A branch of a program may be interrupted
        by the others, and what has a deadline ends by itself.
        """
        cell, fiber = self.cell, self.fiber
        if fiber is not None and (fiber.parent is not None or fiber.deadline is not None):
            return None
        return None if cell is None or cell.guarded else cell

    def within(self, timeout: float | None) -> float | None:
        """Limit a timeout in seconds to the time in which the sender's own reply is wanted."""
        ends: list[float] = []
        fiber = self.fiber
        deadline = None if fiber is None else fiber.deadline
        # The deadline of a program counts here if it cannot interrupt the ask.
        if fiber is not None and deadline is not None and not (deadline.reaches or fiber.masked):
            ends.append(deadline.at - fiber.owner.clock())
        limit = limit_of(self.sender)
        if limit is not None:
            ends.append(limit - self.sender.system.loop.time())
        if not ends:
            return timeout
        left = max(0.0, min(ends))
        return left if timeout is None else min(timeout, left)

    def deadlock(self, cell: Cell, about: Any) -> Deadlock | None:
        """Return why a reply about a message or a `Phase` would never come, if that is certain."""
        waiting = self.blocked
        return None if waiting is None else deadlocks.find_cycle(waiting, cell, about)

    def end_of(self, cell: Cell) -> Any:
        """Return a reply that is settled when an actor has stopped; None if it has.

        Raises:
            Deadlock: If it is the sender's own actor.
        """
        if cell.state == STOPPED:
            cell.system.world.found_closed(cell)
            return None
        if self.cell is not None and self.cell.front is cell:
            raise joins_itself(cell)
        reply = new_reply(cell, END_OF, self.fiber)
        when_stopped(cell, reply)
        return reply


async def join(cell: Cell) -> None:
    """Wait until an actor has stopped."""
    reply = Asker(cell.system).end_of(cell)
    if reply is not None:
        await outcome(reply)


def send_ask(
    cell: Cell, message: Any, fiber: Fiber | None, waits: float | None, options: SendOptions | None
) -> Any:
    """Do the same as `enter` for any cell, with an envelope if some code will read it.

    *waits* is for how many seconds the sender waits; None is for ever.
    """
    system = cell.system
    limit = None if waits is None else system.time() + waits
    mailbox: Any = cell.mailbox
    queue = mailbox if type(mailbox) is MessageQueue else None
    is_bare = options is None and (cell.is_plain if queue is None else queue.takes_bare())
    if fiber is not None:
        # Its deadline, too, which need not be that of the ask itself.
        outer = fiber.time_limit
        if outer is not None and (limit is None or outer < limit):
            limit = outer
    if is_bare and (fiber is not None or system.limits):
        passed_on = current_envelope(system.actor_or_run() if fiber is None else fiber.owner)
        is_bare = passed_on is None or not passed_on.passes_on
    if is_bare and queue is None:
        return enter(cell, message, fiber, limit)
    envelope = None if is_bare else enveloped(cell, message, fiber, options, limit)
    token = None if envelope is None or envelope.is_simple else envelope.cancellation
    if envelope is not None and token is not None and token.cancelled:
        reply = new_reply(cell, message, fiber)
        reply.set_exception(envelope.cancelled_error())
    elif cell.state == IDLE and system.native and system.spend() and (idle := cell.idle_cell()):
        if envelope is None:
            reply = enter(idle, message, fiber, limit)
        else:
            idle.state = RUNNING
            reply = begin(idle, envelope, message, fiber)
        if idle is not cell and (router := cell.leads) is not None:
            router.entered(idle, reply)
    else:
        reply = new_reply(cell, message, fiber)
        is_simple = limit is None if envelope is None else envelope.is_simple
        if is_simple and queue is not None and queue.put_at_once(envelope or message, reply):
            run_inline(cell)
        else:
            envelope = envelope or enveloped(cell, message, fiber, None, limit)
            system.world.deliver(cell, item_of(envelope, reply))
            run_inline(cell)
            limit_wait(envelope, reply)
    if reply is not None and envelope is not None and token is not None:
        _under_token(envelope, reply)
    return reply


def ask_in_envelope_nowait(
    cell: Cell, message: object, timeout: float | None, options: SendOptions | None
) -> Future[Any]:
    """Do the same as `Cell.ask_nowait` with a message that travels in an envelope."""
    system = cell.system
    if options is not None:
        check_options("ask_nowait", options)
    timeout = Asker(system).within(patience(system, timeout, "ask_nowait"))
    limit = None if timeout is None else system.time() + timeout
    envelope = enveloped(cell, message, None, options, limit)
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


def _under_token(envelope: MessageEnvelope, reply: Reply) -> None:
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
) -> Timer | None:
    """Set the timer of an ask that waits, or see whether it can ever end.

    *asker* is the actor that asks, if it waits for nothing but this.

    Returns:
        The timer, if the caller must cancel it: a task does so when it wakes up, which saves a
        callback of the event loop.

    Raises:
        Deadlock: If this actor waits, perhaps through others, for the sender.
    """
    if timeout is not None:
        if reply.done():
            return None
        what = f"timeout of {type(message).__name__} to {cell.ref.path}"
        expired = expire(reply, cell, message, timeout)
        timer = cell.system.world.call_later(timeout, expired, what)
        if type(reply) is Future:
            return timer
        when_settled(reply, timer.cancel)
    elif asker is not None and not asker.guarded and not reply.done():
        deadlock = deadlocks.find_cycle(asker, cell, message)
        if deadlock is not None:
            if deadlocks.hangs_on_items(asker, cell):
                deadlocks.fail_soon(asker, cell, reply, message)
                return None
            reply.cancel()
            raise deadlock
    elif asker is None and cell.system.outsiders is not None and not reply.done():
        # A task or a run that takes the items of a stream.
        deadlocks.outsider_waits(cell, reply, message)
    return None
