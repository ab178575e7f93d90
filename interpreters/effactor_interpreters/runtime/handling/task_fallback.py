"""Run handlers in real asyncio tasks, on Pythons on which a cell cannot be the current task.

It is much slower, and is the insurance against a Python that changes asyncio's private hooks.

It sets a private flag of a task, which is not checked: without it, asyncio logs one more line.
"""

from __future__ import annotations

from asyncio import CancelledError
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, final
from weakref import WeakKeyDictionary

from typing_extensions import override

from effactor_interpreters.runtime.handling.driver import batch
from effactor_interpreters.runtime.state.replies import Wait, settle
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine
from effactor_interpreters.runtime.turns.turn import Driver

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

    from effactor_interpreters.runtime.state.cell import Cell


class TaskDriver(Driver):
    """The driver of one turn, which a real task runs. The task counts its own cancellations."""

    __slots__ = ("begun", "task")

    def __init__(self, cell: Cell, inbox: Any) -> None:
        super().__init__(lambda _: batch(cell, inbox))
        self.task: asyncio.Task[None] | None = None
        self.begun: bool = False

    @override
    def cancel(self, msg: object = None) -> None:
        """Cancel the operation that the handler waits for; the task counts that."""
        self.interrupt(msg)

    @override
    def interrupt(self, msg: object = None) -> None:
        """Cancel the task, if the turn has started."""
        # A task that is cancelled before its start never starts. Then the messages in the
        # mailbox would never be handled.
        if self.task is not None and self.begun:
            self.task.cancel(msg)

    @override
    def drop_pending_cancel(self) -> Steps[None]:
        """Let the task raise its cancellation, which is the only way in which it forgets one."""
        if self.task is not None and self.task.cancelling():
            with suppress(CancelledError):
                yield

    @override
    def close(self) -> None:
        """End the task."""
        task: Any = self.task  # with asyncio's private attributes
        if task is None:
            return
        if not task.get_loop().is_closed():
            task.cancel()
        elif not task.done():
            # It can never be cancelled: its loop is gone. asyncio would say so once more.
            task._log_destroy_pending = False  # noqa: SLF001
            task.get_coro().close()

    @override
    def close_handler(self) -> None:
        """End the handler where it waits; the task ends the turn."""
        try:
            self.steps.close()
        finally:
            self.close()


@final
@dataclass(eq=False, repr=False, slots=True)
class _FutureWaiter:
    """Takes the place of the cell in a `Wait`: a real task can only wait for a future."""

    future: asyncio.Future[None]

    def resume(self) -> None:
        settle(self.future)


@coroutine
def _with_futures(cell: Cell, driver: TaskDriver) -> Steps[None]:
    """Run a turn, and translate its waits to those that a real task understands."""
    error: BaseException | None = None
    while cell.driver is driver:  # else it was left behind, just when it was to continue
        cell.begin_turn(driver)
        step: Callable[[Any], object] = driver.send if error is None else driver.steps.throw
        try:
            # Not in the task's own context: the cell may get another one between two messages.
            waited = cell.variables.run(step, error)
        except StopIteration:
            return
        if isinstance(error, CancelledError):
            cell.outlives_cancel()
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
        except BaseException as raised:  # it is thrown into the turn
            if isinstance(waited, Wait) and not waited.finished:
                waited.cancel()
                if not waited.finished:
                    continue  # it waits for a program, whose finalizers must run first
            error = raised
        finally:
            driver.waiting = None


def process_in_task(cell: Cell, inbox: Any) -> None:
    """Handle a batch of *inbox* in a task of its own."""
    driver = TaskDriver(cell, inbox)

    async def turn() -> None:
        driver.begun = True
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
