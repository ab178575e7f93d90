"""Handle an ask on the sender's stack if the actor is idle; otherwise put it into the mailbox."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor.actors._message import PLAIN
from effactor_interpreters.runtime.dispatch.driver import DONE
from effactor_interpreters.runtime.dispatch.suspension import suspend
from effactor_interpreters.runtime.mailbox.open_mailbox import keep
from effactor_interpreters.runtime.messages.dead_letters import Refusal, refuse
from effactor_interpreters.runtime.messages.envelope import MessageEnvelope, Question, item_of
from effactor_interpreters.runtime.messages.outcomes import COROUTINE, WORK
from effactor_interpreters.runtime.messages.replies import new_reply
from effactor_interpreters.runtime.messages.system_messages import Continue
from effactor_interpreters.runtime.middleware.pipeline import receive
from effactor_interpreters.runtime.scheduling.current_task import current_tasks
from effactor_interpreters.runtime.scheduling.scheduler import BUDGET, RESERVE, RESERVE_OF_ENVELOPES
from effactor_interpreters.runtime.scheduling.states import IDLE, QUEUED, RUNNING, STASHED

if TYPE_CHECKING:
    from effactor.actors._envelope import SendOptions
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.dispatch.driver import Driver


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
