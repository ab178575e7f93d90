"""Send an ask or a tell: with its sender, timeout and options, and in an envelope if need be.

An ask is handled on the sender's stack if the actor is idle; otherwise it goes into the mailbox.
"""

from __future__ import annotations

import math
from asyncio import Future
from typing import TYPE_CHECKING, Any, cast, final

from effactor._arguments import waiting_time
from effactor.actors._message import PLAIN
from effactor.errors import AskTimeout
from effactor.programs._operation import check_options
from effactor_interpreters.runtime.asking import deadlocks
from effactor_interpreters.runtime.dispatch.driver import DONE, Driver
from effactor_interpreters.runtime.dispatch.suspension import suspend
from effactor_interpreters.runtime.lifecycle.termination import joins_itself, when_stopped
from effactor_interpreters.runtime.mailbox.message_queue import MessageQueue
from effactor_interpreters.runtime.mailbox.open_mailbox import keep, limit_wait
from effactor_interpreters.runtime.messages.dead_letters import Refusal, refuse
from effactor_interpreters.runtime.messages.envelope import (
    MessageEnvelope,
    Question,
    current_envelope,
    item_of,
)
from effactor_interpreters.runtime.messages.outcomes import COROUTINE, WORK
from effactor_interpreters.runtime.messages.replies import END_OF, new_reply, outcome, when_settled
from effactor_interpreters.runtime.messages.system_messages import Continue
from effactor_interpreters.runtime.middleware.pipeline import receive
from effactor_interpreters.runtime.scheduling.current_task import TaskProtocol, current_tasks
from effactor_interpreters.runtime.scheduling.scheduler import BUDGET, RESERVE, RESERVE_OF_ENVELOPES
from effactor_interpreters.runtime.scheduling.states import IDLE, QUEUED, RUNNING, STASHED, STOPPED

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
    is_bare = cell.is_plain if queue is None else queue.takes_bare(is_ask=True)
    is_bare = is_bare and options is None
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


def enter(cell: Cell, message: object, fiber: Fiber | None, limit: float | None = None) -> Any:
    """Handle an ask on the sender's stack if possible, else queue it.

    *fiber* is the program that asks; None for a coroutine. *limit* is when the sender stops
    waiting, on the loop's clock; None if never.

    Returns:
        None if the reply is `system.output` already, else the reply to wait
        for. What the handler raises on this stack is raised.
    """
    system = cell.system
    if cell.state == IDLE and system.pool and (system.budget or system.renew()):
        kind = type(message)
        system.budget = system.budget - 1 if system.budget else BUDGET
        handler = cell.plain.get(kind)
        if handler is None:
            handler = cell.behavior.coroutine.get(kind)
            if handler is None and kind not in cell.behavior.every:
                # Met for the first time.
                cell.behavior.resolve(kind)
                return (
                    enter(cell, message, fiber, limit)
                    if kind in cell.behavior.every
                    else queue(cell, message, fiber, limit)
                )
            if handler is not None and system.native:
                cell.state = RUNNING
                return begin(cell, handler(cell.actor, message), message, fiber, limit)
        else:
            cell.state = RUNNING
            try:
                answer = cell.variables.run(handler, cell.actor, message)
            except BaseException as error:
                raised = cell.handler_raised(message, error)
                if raised is error:
                    raise
                raise raised from None
            if type(answer) not in PLAIN and isinstance(answer, WORK):
                return begin(cell, answer, message, fiber, limit)
            system.output = answer
            if cell.mailbox is None:
                cell.state = IDLE
            else:
                cell.after_turn()
            return None
    return queue(cell, message, fiber, limit)


def queue(cell: Cell, message: object, fiber: Fiber | None, limit: float | None) -> Any:
    """Put an ask into the mailbox, and return the reply to wait for."""
    system = cell.system
    reply = new_reply(cell, message, fiber)
    if limit is None:
        item: Any = Question((message, reply))
    else:  # its handler must know
        item = item_of(enveloped(cell, message, fiber, None, limit), reply)
    system.world.deliver(cell, item)
    run_inline(cell)
    return reply


def enveloped(
    cell: Cell, message: Any, fiber: Fiber | None, options: SendOptions | None, limit: float | None
) -> MessageEnvelope:
    """Put an ask of a program, or else of the running coroutine, into an envelope."""
    sender = cell.system.actor_or_run() if fiber is None else fiber.owner
    return MessageEnvelope(cell, message, "ask", sender, options, limit)


def run_inline(cell: Cell) -> None:
    """Handle a cell's messages on the sender's stack, in order, if there is room and time."""
    system = cell.system
    if cell.state == QUEUED and system.pool and (system.budget or system.renew()):
        mail: Any = cell.mailbox  # not None, or it would be idle
        system.budget = max(0, system.budget - len(mail))
        cell.run_turn()


def begin(
    cell: Cell, work: Any, message: Any, fiber: Fiber | None, limit: float | None = None
) -> Any:
    """Run a handler's coroutine or program, or an envelope, on the sender's stack until it waits.

    Returns the same as `enter`.
    """
    system = cell.system
    kind: type[Any] = type(work)  # pyright: ignore[reportUnknownVariableType]
    if fiber is not None and limit is None:
        limit = fiber.time_limit
    if kind is MessageEnvelope:
        reserve = RESERVE_OF_ENVELOPES
    else:
        reserve = 0 if kind is COROUTINE and fiber is None else RESERVE
    if len(system.pool) <= reserve or not system.native:
        # Too deep on the stack: it goes on from the run queue.
        reply = new_reply(cell, message, fiber)
        rest = work if kind is MessageEnvelope else Continue(work, message, limit)
        cell.put_first(item_of(rest, reply))
        cell.after_turn()
        return reply
    if kind is COROUTINE:
        steps = work
    elif kind is MessageEnvelope:
        steps = receive(work, cell)
    else:
        steps = cell.finish(work, message, limit)
    loop = system.loop
    previous = current_tasks.get(loop)
    current_tasks[loop] = cell
    driver = system.pool.pop()
    limited = system.limited
    if limit is not None:
        system.limit((cell, limit))
    try:
        waited = cell.variables.run(driver.send, (cell, None, steps))
    except BaseException as error:
        system.pool.append(system.new_driver())
        raised = cell.handler_raised(message, error)
        if raised is error:
            raise
        raise raised from None
    finally:
        if previous is None:
            del current_tasks[loop]
        else:
            current_tasks[loop] = previous
        if system.limited is not limited:
            driver.limited = system.limited
            system.limit(limited)
    if waited is not DONE:
        return waiting(cell, driver, work, message, fiber, waited)
    driver.limited = None
    system.pool.append(driver)
    answer = system.output
    if type(answer) not in PLAIN:
        if kind is COROUTINE and isinstance(answer, WORK):
            # An `async def` handler that returned a program.
            return begin(cell, answer, message, fiber, limit)
        if answer is STASHED or type(answer) is Refusal:
            reply = new_reply(cell, message, fiber)
            if answer is STASHED:
                keep(cell, work if kind is MessageEnvelope else message, reply)
            else:
                refuse(cell, message, reply, answer, work)
            cell.after_turn()
            return reply
    if cell.mailbox is None:
        cell.state = IDLE
    else:
        cell.after_turn()
    return None


def waiting(
    cell: Cell, driver: Driver, work: Any, message: Any, fiber: Fiber | None, waited: Any
) -> Any:
    """Let a handler that began on the sender's stack wait; return the reply of its end."""
    system = cell.system
    system.pool.append(system.new_driver())
    reply = new_reply(cell, message, fiber)
    driver.message = work if type(work) is MessageEnvelope else message
    driver.unwraps = type(work) is COROUTINE
    suspend(cell, driver, reply, waited)
    return reply
