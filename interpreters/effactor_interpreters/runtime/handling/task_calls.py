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
from effactor_interpreters.runtime.state.owning_systems import call_within

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from effactor.programs._operation import Operation
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.fibers.timer_handle import TimerHandle

_LOG = logging.getLogger("effactor.program")


@final
@dataclass(eq=False, repr=False, slots=True)
class TaskCall:
    """What a fiber waits for while an awaitable runs in a task."""

    _fiber: Fiber
    _operation: Operation[Any, Any]
    task: asyncio.Future[Any]
    _is_canceled: bool = False
    _grace_timer: TimerHandle | None = None

    def cancel_wait(self) -> bool:
        """Cancel the task. The fiber resumes when the task has ended, or after the grace period."""
        if not self._is_canceled:
            self._is_canceled = True
            what = f"time limit of a cancelled {self.describe()}"
            owner = self._fiber.owner
            self._grace_timer = owner.call_later(GRACE_PERIOD, self._leave_task_behind, what)
            self.task.cancel()
        return False

    def ended(self, task: asyncio.Future[Any]) -> None:
        """Resume the fiber with the outcome of the task."""
        fiber = self._fiber
        if self._grace_timer is not None:
            self._grace_timer.cancel()
        if fiber.pending is not self:
            return  # it has continued without the task
        if task.cancelled():
            if self._is_canceled:
                fiber.resume_as(Interrupted())
            else:  # somebody else has canceled it
                fiber.resume_died(CancelledError())
            return
        error = task.exception()
        if isinstance(error, OperationFailed):
            fiber.resume_failed(error.error)
        elif error is not None:
            fiber.resume_died(error)
        else:
            fiber.resume(task.result())

    def _leave_task_behind(self) -> None:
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
        # `create_task` accepts only coroutines, so other awaitables are wrapped. A coroutine is
        # not: if the wrapper were canceled before its start, it would never be awaited.
        work = awaitable if iscoroutine(awaitable) else _await(awaitable)
        system = fiber.owner.system
        task = call_within(system, system.loop.create_task, work)
    call = TaskCall(fiber, operation, task)
    task.add_done_callback(call.ended)
    return fiber.wait(call)


async def _await(awaitable: Awaitable[object]) -> object:
    return await awaitable
