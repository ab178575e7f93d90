"""Run handlers in real asyncio tasks, on Pythons on which a cell cannot be the current task.

It is much slower, and is the insurance against a Python that changes asyncio's private hooks.
"""

from __future__ import annotations

from asyncio import CancelledError
from dataclasses import dataclass
from functools import partial
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, ClassVar, cast

from effactor_interpreters.runtime.dispatch.driver import batch
from effactor_interpreters.runtime.messages.replies import Wait, settle
from effactor_interpreters.runtime.scheduling.current_task import coroutine
from effactor_interpreters.runtime.scheduling.states import RUNNING, SUSPENDED

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Generator

    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.messages.replies import Waiter


@dataclass(eq=False, repr=False, slots=True)
class TaskDriver:
    """Stands in for the driver of a cell while a real task runs its turn.

    The task counts its own cancellations, so the cell need not.
    """

    guarded: ClassVar[bool] = False
    must_cancel: ClassVar[bool] = False
    reply: ClassVar[None] = None
    message: ClassVar[None] = None

    turn: Any
    task: asyncio.Task[None] | None = None
    waiting: Any = None  # what the handler waits for, if it is a `Wait`
    begun: bool = False
    limited: Any = None  # as that of a `Driver`

    def cancel(self, msg: Any = None) -> None:
        """Cancel the operation that the handler waits for, if the turn has started."""
        # A task that is cancelled before its start never starts. Then the messages in the
        # mailbox would never be handled.
        if self.task is not None and self.begun:
            self.task.cancel(msg)

    def cancelling(self) -> int:
        """Return 0."""
        return 0

    uncancel = cancelling

    def forget_cancel(self) -> bool:
        """Return False: a task forgets a cancellation only by raising it."""
        return False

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

    def close_handler(self) -> None:
        """End the handler where it waits; the task ends the turn."""
        try:
            self.turn.close()
        finally:
            self.close()


@coroutine
def _with_futures(cell: Cell, driver: TaskDriver, turn: Any) -> Generator[Any, Any, None]:
    """Run a turn whose waits a real task understands."""
    error: BaseException | None = None
    while True:
        if cell.driver is not driver:
            return  # left behind, just when it was to go on
        cell.state = RUNNING
        system, limited = cell.system, cell.system.limited
        system.limit(driver.limited)
        try:
            # Not in the task's own context: the cell may get another between two messages.
            waited = cell.variables.run(turn.send if error is None else turn.throw, error)
        except StopIteration:
            return
        finally:
            driver.limited = system.limited
            system.limit(limited)
        if isinstance(error, CancelledError):
            from effactor_interpreters.runtime.dispatch.suspension import goes_on

            goes_on(cell, driver)
        error = None
        cell.state = SUSPENDED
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
    items = batch(cell, inbox)
    driver = TaskDriver(items)

    async def turn() -> None:
        driver.begun = True
        try:
            await _with_futures(cell, driver, items)
        finally:
            if cell.driver is driver:
                cell.driver = None
                cell.after_turn()

    cell.driver = driver
    loop = cell.system.loop
    driver.task = loop.create_task(turn(), name=cell.ref.path, context=cell.variables.copy())
    cell.system.has_turn(driver.task, cell)
