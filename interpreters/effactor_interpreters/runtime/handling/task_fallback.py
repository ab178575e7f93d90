"""Run handlers in real asyncio tasks, on Pythons on which a cell cannot be the current task.

It is much slower, and is the insurance against a Python that changes asyncio's private hooks.
"""

from __future__ import annotations

from asyncio import CancelledError
from functools import partial
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, cast
from weakref import WeakKeyDictionary

from typing_extensions import override

from effactor_interpreters.runtime.handling.driver import batch
from effactor_interpreters.runtime.state.replies import Wait, settle
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine
from effactor_interpreters.runtime.turns.turn import Driver

if TYPE_CHECKING:
    import asyncio

    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.turns.turn import Waiter


class TaskDriver(Driver):
    """The driver of one turn, which a real task runs. The task counts its own cancellations."""

    __slots__ = ("begun", "task")

    def __init__(self, cell: Cell, inbox: Any) -> None:
        super().__init__(lambda _: batch(cell, inbox))
        self.task: asyncio.Task[None] | None = None
        self.begun: bool = False

    @override
    def cancel(self, msg: Any = None) -> None:
        """Cancel the operation that the handler waits for, if the turn has started."""
        # A task that is cancelled before its start never starts. Then the messages in the
        # mailbox would never be handled.
        if self.task is not None and self.begun:
            self.task.cancel(msg)

    @override
    def forget_cancel(self) -> bool:
        """Return False: a task forgets a cancellation only by raising it."""
        return False

    @override
    def close(self) -> None:
        """End the task."""
        task: Any = self.task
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


@coroutine
def _with_futures(cell: Cell, driver: TaskDriver) -> Steps[None]:
    """Run a turn whose waits a real task understands."""
    turn: Any = driver.steps
    error: BaseException | None = None
    while True:
        if cell.driver is not driver:
            return  # left behind, just when it was to go on
        cell.begin_turn(driver)
        try:
            # Not in the task's own context: the cell may get another between two messages.
            waited = cell.variables.run(turn.send if error is None else turn.throw, error)
        except StopIteration:
            return
        if isinstance(error, CancelledError):
            cell.outlives_cancel()
        error = None
        cell.pause()
        try:
            if isinstance(waited, Wait):
                driver.waiting = waited
                future: asyncio.Future[None] = cell.system.loop.create_future()
                waited.cell = cast("Waiter", SimpleNamespace(resume=partial(settle, future)))
                if not waited.finished:
                    yield from future
            else:
                yield waited
        except BaseException as raised:  # the turn gets it
            if isinstance(waited, Wait) and not waited.finished:
                waited.cancel()  # a program that it waits for must end first
                if not waited.finished:
                    continue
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
