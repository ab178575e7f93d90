"""Let a program wait for an awaitable, as in `free_call`. The awaitable runs in an asyncio task.

A task that is canceled gets the same grace period as a handler. Then the program continues
without it.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio import CancelledError, iscoroutine, isfuture
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, final

from effactor.programs._exits import Interrupted
from effactor_interpreters.fibers.outcomes import OperationFailed
from effactor_interpreters.runtime.lifecycle.canceled_handlers import GRACE_PERIOD

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from effactor.programs._operation import Operation
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.state.world import Timer

_LOG = logging.getLogger("effactor.program")


@final
@dataclass(eq=False, repr=False, slots=True)
class TaskCall:
    """What a fiber waits for while an awaitable runs in a task."""

    _fiber: Fiber
    _operation: Operation[Any, Any]
    task: asyncio.Future[Any]
    withdrawn: bool = False
    _patience: Timer | None = None

    def cancel_wait(self) -> bool:
        """Cancel the task; the fiber goes on when it has ended, or shows that it will not."""
        if not self.withdrawn:
            self.withdrawn = True
            what = f"time limit of a cancelled {self.describe()}"
            self._patience = self._fiber.owner.call_later(GRACE_PERIOD, self._give_up, what)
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
        _LOG.error(text, self.describe(), self._fiber.owner.full_path, GRACE_PERIOD)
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
    calling = TaskCall(fiber, operation, task)
    task.add_done_callback(calling.ended)
    return fiber.wait(calling)


async def _await(awaitable: Awaitable[Any]) -> Any:
    return await awaitable
