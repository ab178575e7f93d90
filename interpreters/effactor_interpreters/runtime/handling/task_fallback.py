"""Run handlers in real asyncio tasks, if this Python does not let an actor pose as a task.

This is much slower. It is our fallback in case a Python release changes asyncio's private hooks.

The module sets one private flag on a task. We do not check that the flag exists, because without it
asyncio merely logs an extra line.
"""

import asyncio
from asyncio import CancelledError
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, final, override
from weakref import WeakKeyDictionary

from effactor_interpreters.runtime.handling.driver import batch
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.replies import Wait, settle
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine
from effactor_interpreters.runtime.turns.turn import Driver


class TaskDriver(Driver):
    """Runs one batch of an actor's handlers in a real `asyncio.Task`."""

    __slots__ = ("has_started", "task")

    def __init__(self, cell: Cell, inbox: Any) -> None:
        super().__init__(lambda _: batch(cell, inbox))
        self.task: asyncio.Task[None] | None = None
        self.has_started: bool = False

    @override
    def cancel(self, msg: object = None) -> None:
        """Cancel the handler. We keep no count, because the real task counts cancellations."""
        self.interrupt(msg)

    @override
    def interrupt(self, msg: object = None) -> None:
        """Cancel the task, but only if it has started running."""
        # Do not cancel a task that has not started yet. It would never run, so the messages in the
        # mailbox would never be handled.
        if self.task is not None and self.has_started:
            self.task.cancel(msg)

    @override
    def drop_pending_cancel(self) -> Steps[None]:
        """Discard the task's pending cancellation, by yielding and catching `CancelledError`.

        A real asyncio task offers no other way to do this.
        """
        if self.task is not None and self.task.cancelling():
            with suppress(CancelledError):
                yield

    @override
    def close(self) -> None:
        task: Any = self.task  # `Any`, because we set a private attribute
        if task is None:
            return
        if not task.get_loop().is_closed():
            task.cancel()
        elif not task.done():
            # The loop is closed, so we cannot cancel the task. Silence the "Task was destroyed but
            # it is pending" message. Use a public switch if `Task.__del__` ever gets one:
            # https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/tasks.py
            task._log_destroy_pending = False
            task.get_coro().close()

    @override
    def close_handler(self) -> None:
        """Close the suspended handler, then cancel the task so that it cleans up."""
        try:
            self.steps.close()
        finally:
            self.close()


@final
@dataclass(eq=False, repr=False, slots=True)
class _FutureWaiter:
    """Adapts a `Wait` to an asyncio future, because a real task can wait only for futures."""

    future: asyncio.Future[None]

    def resume(self) -> None:
        settle(self.future)


@coroutine
def _with_futures(cell: Cell, driver: TaskDriver) -> Steps[None]:
    """Run a batch of handlers, converting each `Wait` that they yield into an asyncio future."""
    error: BaseException | None = None
    cancelled_program: Wait | None = None
    # A crash or a forced stop detaches the driver. The handler must then never resume.
    while cell.driver is driver:
        cell.begin_turn(driver)
        step: Callable[[Any], object] = driver.send if error is None else driver.steps.throw
        try:
            # Run each step in `cell.variables` rather than in the task's fixed context, because the
            # actor's context may be replaced between messages.
            waited = cell.variables.run(step, error)
        except StopIteration:
            return
        has_program_ended = cancelled_program is not None and cancelled_program.finished
        if has_program_ended or isinstance(error, CancelledError):
            cancelled_program = None
            cell.on_wait_after_cancel()
        error = None
        cell.pause()
        try:
            if isinstance(waited, Wait):
                driver.waiting = waited
                waiter = _FutureWaiter(cell.system.loop.create_future())
                waited.cell = waiter
                if not waited.finished:
                    yield from waiter.future
            else:
                yield waited
        except BaseException as raised:  # we throw this into the handler on the next iteration
            if isinstance(waited, Wait) and not waited.finished:
                waited.cancel()
                if not waited.finished:
                    # The handler is waiting for a program. Keep waiting until the cancelled program
                    # has run its cleanup.
                    cancelled_program = waited
                    continue
            error = raised
        finally:
            driver.waiting = None


def process_in_task(cell: Cell, inbox: Any) -> None:
    """Start an asyncio task that handles a batch of the messages in *inbox*."""
    driver = TaskDriver(cell, inbox)

    async def turn() -> None:
        driver.has_started = True
        try:
            await _with_futures(cell, driver)
        finally:
            if cell.driver is driver:
                driver.end_grace()
                cell.end_turn()

    cell.begin_turn(driver)
    loop = cell.system.loop
    driver.task = loop.create_task(turn(), name=cell.ref.path, context=cell.variables.copy())
    if cell.system.turns is None:
        cell.system.turns = WeakKeyDictionary()
    cell.system.turns[driver.task] = cell
