"""Suspend and resume a handler as `asyncio.Task` does, and end one that ignores cancellation.

A handler may clean up when it is cancelled, and wait while it does. One that swallows
its CancelledError looks the same from outside, so it gets some time; after that its
coroutine is closed where it waits, and may wait no more.

A program waits for an awaitable in a task, which gets the same time after it was cancelled.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio import CancelledError, iscoroutine, isfuture
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, final

from effactor._quoting import quoted
from effactor.actors._message import PLAIN
from effactor.programs._exits import Interrupted
from effactor_interpreters.fibers.signals import FATAL, OperationFailed
from effactor_interpreters.runtime.dispatch.driver import DONE, Driver
from effactor_interpreters.runtime.dispatch.task_fallback import TaskDriver
from effactor_interpreters.runtime.lifecycle.termination import close, stopped
from effactor_interpreters.runtime.mailbox.open_mailbox import keep
from effactor_interpreters.runtime.messages.dead_letters import Refusal, refuse
from effactor_interpreters.runtime.messages.envelope import MessageEnvelope, envelope_of, item_of
from effactor_interpreters.runtime.messages.outcomes import WORK, is_declared
from effactor_interpreters.runtime.messages.replies import (
    ProgramWait,
    Wait,
    handler_ended,
    handler_failed,
    reject,
    time_limit_of,
)
from effactor_interpreters.runtime.messages.system_messages import Continue
from effactor_interpreters.runtime.scheduling.current_task import current_tasks
from effactor_interpreters.runtime.scheduling.states import RUNNING, STASHED, STOPPED, SUSPENDED

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from effactor.programs._operation import Operation
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.messages.replies import Reply
    from effactor_interpreters.runtime.world import Timer


PATIENCE: Final = 10.0
"""Seconds that a handler may go on after it was cancelled for good."""


def goes_on(cell: Cell, driver: Driver | TaskDriver) -> None:
    """Learn that a handler waits although it has just been cancelled."""
    why = _why(cell)
    if why is None:
        return  # by something of its own, such as `asyncio.timeout`
    cold_state = cell.cold_state
    if cold_state.grace_timer is not None:
        return
    what = f"time limit of a cancelled handler of {cell.ref.path}"
    cold_state.grace_timer = cell.system.world.call_later(
        PATIENCE, lambda: _end(cell, driver), what
    )


def _why(cell: Cell) -> str | None:
    """Say why the handler that runs must end, or None."""
    if cell.killed is not None:
        return cell.killed
    envelope = envelope_of(cell)
    if envelope is None:
        return None
    token = envelope.cancellation
    if token is not None and token.cancelled:
        return "had an ask whose cancellation token was cancelled"
    if envelope.stream is not None and envelope.stream.closed:
        return "had an ask for a stream that the asker has closed"
    return None


def _end(cell: Cell, driver: Driver | TaskDriver) -> None:
    cold_state = cell.cold_state
    cold_state.grace_timer = None
    why = _why(cell)
    if why is None or cell.driver is not driver:
        return
    text = "a handler of %s still runs%s %g s after it was cancelled (the actor %s); %s"
    if cold_state.thread is not None and not cold_state.thread.done():
        waits = "a thread cannot be cancelled, so the actor waits for it"
        cell.system.log.error(text, cell.full_path, " in a thread", PATIENCE, why, waits)
        return
    cell.system.log.error(text, cell.full_path, "", PATIENCE, why, "the handler is closed")
    close_handler(cell, driver, why)
    cold_state.envelope = None
    if type(driver) is TaskDriver:
        return  # its task ends the turn
    cell.driver = None
    cell.state = RUNNING
    cell.after_turn()


_REASON = "did not stop within the time limit of the shutdown"


def leave_behind(cell: Cell) -> None:
    """Take an actor out of its system, and fail the ask that it handles.

    Its handler is closed where it waits: its `finally` runs, and may wait no more.
    """
    killed = cell.killed or _REASON
    driver, cell.driver = cell.driver, None
    router = cell.leads
    handlers = [] if router is None else router.cut_off()
    close(cell, _REASON)
    cell.cold_state.killed = killed  # so that the ask gets an ActorStopped
    stopped(cell)
    if driver is not None:
        close_handler(cell, driver, killed)
    for routee, its in handlers:
        routee.cold_state.killed = killed
        close_handler(routee, its, killed)


def close_handler(cell: Cell, driver: Driver | TaskDriver, why: str) -> None:
    """Close a handler where it waits, and fail the ask that it handles; *why* is for the sender."""
    waiting = driver.waiting
    if isinstance(waiting, ProgramWait):
        waiting.fiber.abandon()
    with suppress(Exception):  # it may raise anything, or insist on waiting
        driver.close_handler()
    if type(waiting) is Wait:
        waiting.cancel()  # its ask is withdrawn, and the ask's timer is gone
    message = driver.message
    about = message.message if type(message) is MessageEnvelope else message
    handler_ended(cell, about, driver.reply, why)


def suspend(cell: Cell, driver: Driver, reply: Any, waited: Any) -> None:
    """Let the handler that *driver* runs wait for what it yielded.

    *reply* is where the reply of a handler that began on a sender's stack goes.
    """
    driver.reply = reply
    cell.driver = driver
    if cell.state == STOPPED:
        # The actor crashed during this step. The code that crashed it keeps the driver.
        driver.waiting = waited
        return
    cell.state = SUSPENDED
    driver.must_cancel, driver.guarded = cell.killed is not None, False
    if cell.cold_state_made is not None:
        cell.cold_state_made.hand_over(driver)
    wait_on(cell, driver, waited)


def wait_on(cell: Cell, driver: Driver, waited: Any) -> None:
    """Do with what the handler yields what asyncio's Task does."""
    driver.since = cell.system.world.clock()
    if waited is None:  # asyncio.sleep(0)
        cell.system.loop.call_soon(cell.step, None, context=cell.variables)
        return
    if isinstance(waited, Wait):
        driver.waiting = waited
        waited.cell = cell
        if waited.finished:
            cell.resume()
        elif driver.must_cancel and waited.cancel():
            driver.must_cancel = False
        return
    blocking = getattr(waited, "_asyncio_future_blocking", None)
    if blocking and waited is not cell:
        waited._asyncio_future_blocking = False  # noqa: SLF001
        waited.add_done_callback(cell.wakeup, context=cell.variables)
        driver.waiting = waited
        if driver.must_cancel and waited.cancel():
            driver.must_cancel = False
        return
    if blocking is None:
        error = RuntimeError(
            f"a handler of {cell.full_path} awaited {quoted(waited)}, which is not a future"
        )
    else:
        error = RuntimeError(f"yield was used instead of yield from with {quoted(waited)}")
    cell.system.loop.call_soon(cell.step, error, context=cell.variables)


def step(cell: Cell, error: BaseException | None) -> None:
    """Go on with the suspended handler; called in the cell's context variables."""
    driver = cell.driver
    if not isinstance(driver, Driver):
        return  # the cell has crashed meanwhile
    system = cell.system
    driver.waiting = None
    if driver.must_cancel:
        if not isinstance(error, CancelledError):
            error = CancelledError()
        driver.must_cancel = False
    cell.state = RUNNING
    reply = driver.reply
    loop = system.loop
    previous = current_tasks.get(loop)
    current_tasks[loop] = cell
    limited = system.limited
    if driver.limited is not limited:
        system.limit(driver.limited)
    try:
        waited = driver.send(None) if error is None else driver.throw(error)
    except BaseException as raised:
        cell.driver = None
        if reply is None:  # a batch, which deals with all but the end of the process
            cell.crashed(raised)
            raise
        _handler_raised(cell, driver.message, reply, raised)
        return
    finally:
        if previous is None:
            del current_tasks[loop]
        else:
            current_tasks[loop] = previous
        driver.limited = system.limited  # of the message that it handles now
        if system.limited is not limited:
            system.limit(limited)
    if waited is not DONE:
        if cell.driver is None:
            driver.waiting = waited  # it has crashed in the midst of this step
            return
        cell.state = SUSPENDED
        wait_on(cell, driver, waited)
        if error is not None and isinstance(error, CancelledError):
            goes_on(cell, driver)
        return
    cell.driver = None
    message, driver.message, driver.reply = driver.message, None, None
    driver.cancellations = 0
    driver.guarded = False
    limited, driver.limited = driver.limited, None
    system.recycle(driver)
    if reply is not None:
        output, system.output = system.output, None
        if driver.unwraps and type(output) not in PLAIN and isinstance(output, WORK):
            limit = time_limit_of(reply) if limited is None else limited[1]
            cell.put_first(item_of(Continue(output, message, limit), reply))
        elif output is STASHED:
            keep(cell, message, reply)
        elif type(output) is Refusal:
            refuse(cell, message.message, reply, output, message)
        elif not reply.done():
            reply.set_result(output)
    cell.after_turn()


def _handler_raised(cell: Cell, message: Any, reply: Reply, error: BaseException) -> None:
    """End a turn whose handler started on a sender's stack, and raised later."""
    if type(message) is MessageEnvelope:
        message = message.message
    if isinstance(error, FATAL) and not isinstance(error, GeneratorExit):
        reject(reply, RuntimeError(f"{cell.full_path} stopped because of {quoted(error)}"))
        cell.crashed(error)
        raise error
    if cell.killed is not None and isinstance(error, CancelledError):
        handler_ended(cell, message, reply, cell.killed)
        cell.after_turn()
        return
    heard = not reply.done()
    raised = cell.handler_raised(message, error)
    if heard:
        handler_failed(reply, raised)
    elif not is_declared(message, raised):
        cell.system.world.failed(cell, message, raised)


_LOG = logging.getLogger("effactor.program")


@final
@dataclass(eq=False, repr=False, slots=True)
class Calling:
    """What a fiber waits for while an awaitable runs in a task."""

    _fiber: Fiber
    _operation: Operation[Any, Any]
    task: asyncio.Future[Any]
    withdrawn: bool = False
    _patience: Timer | None = None

    def withdraw(self) -> bool:
        """Cancel the task; the fiber goes on when it has ended, or shows that it will not."""
        if not self.withdrawn:
            self.withdrawn = True
            what = f"time limit of a cancelled {self.describe()}"
            self._patience = self._fiber.owner.call_later(PATIENCE, self._give_up, what)
            self.task.cancel()
        return False

    def ended(self, task: asyncio.Future[Any]) -> None:
        """Let the fiber go on as the task has ended."""
        fiber = self._fiber
        if self._patience is not None:
            self._patience.cancel()
        if fiber.pending is not self:
            return
        if task.cancelled() and self.withdrawn:
            fiber.resume_as(Interrupted())
        elif task.cancelled():
            fiber.resume_died(CancelledError())
        elif isinstance(error := task.exception(), OperationFailed):
            fiber.resume_failed(error.error)
        elif error is not None:
            fiber.resume_died(error)
        else:
            fiber.resume(task.result())

    def _give_up(self) -> None:
        text = "%s of %s still runs %g s after it was cancelled; the program continues without it"
        _LOG.error(text, self.describe(), self._fiber.owner.full_path, PATIENCE)
        self.task.cancel()
        self._fiber.resume_as(Interrupted())

    def describe(self) -> str:
        """Say what is waited for."""
        return self._operation.describe()


def await_in_task(fiber: Fiber, awaitable: Awaitable[Any], operation: Operation[Any, Any]) -> Any:
    """Resume a fiber with the result of an awaitable; the *operation* waits for it."""
    if isfuture(awaitable):  # which needs no task
        task: asyncio.Future[Any] = awaitable
    else:
        # `create_task` wants a coroutine; any awaitable will do for us. A coroutine itself
        # would be left unawaited by one that is cancelled before it begins.
        work = awaitable if iscoroutine(awaitable) else _await(awaitable)
        task = fiber.owner.system.loop.create_task(work)
    calling = Calling(fiber, operation, task)
    task.add_done_callback(calling.ended)
    return fiber.wait(calling)


async def _await(awaitable: Awaitable[Any]) -> Any:
    return await awaitable
