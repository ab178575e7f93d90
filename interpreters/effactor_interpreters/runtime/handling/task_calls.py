"""Let a program wait for an awaitable, as in `free_call`. The awaitable runs in an asyncio task.

We wait for a cancelled task without a time limit, as trio waits for a thread. So no cleanup begins,
and no permit is returned, before its step has ended.

The task of a `free_call` starts *eagerly*, on the program's stack, if nothing in its run could
otherwise come before it or cancel it, and the run queue is empty. A call that does not wait then
needs no iteration of the event loop. The simulator starts no task eagerly, but tries the equivalent
order.

Rejected:

* Continuing after a few seconds. A cleanup that refunds a payment could then run before the charge
  completes.
* An eager start beside other branches. The call would begin although it has lost a race, or before
  the calls of earlier branches.
* An eager start while actors are ready. The call would overtake an earlier `free_tell`.
* An eager start with a task factory, which need not accept the argument.
"""

import asyncio
from asyncio import CancelledError, iscoroutine, isfuture
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass
from types import CoroutineType
from typing import TYPE_CHECKING, Any, Final, Never, final

from effactor._internal.shown_errors import get_logger
from effactor._steps.running_calls import RunningCall
from effactor._steps.scopes import get_current_scope
from effactor.programs._call import Call, error_of_unrun_step
from effactor.programs._exits import Interrupted
from effactor.programs._names import name_of_function
from effactor.programs._operation import Operation
from effactor_interpreters.fibers.attempts import keep_key
from effactor_interpreters.fibers.fiber import Fiber, describe_without_text
from effactor_interpreters.fibers.outcomes import OperationFailed
from effactor_interpreters.fibers.parallel import BranchGroup
from effactor_interpreters.fibers.timeouts import TimeoutWait
from effactor_interpreters.fibers.timer_handle import TimerHandle
from effactor_interpreters.fibers.timer_labels import TimeoutLabel
from effactor_interpreters.runtime.handling.task_outcomes import ReturnedError, returning_errors
from effactor_interpreters.runtime.state.owning_systems import call_within
from effactor_interpreters.runtime.state.replies import WaitEdge
from effactor_interpreters.runtime.state.runs import ProgramRun, Sender

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System

_LOG = get_logger("effactor.program")
_LONG_WAIT: Final = 10.0  # log an error if a cancelled task runs for this many more seconds
_MAX_ANCESTORS: Final = 8  # a fiber with more of them starts no task eagerly, to limit the search


@final
@dataclass(eq=False, repr=False, slots=True)
class TaskCall:
    """Connects a waiting program (a fiber) to the task that runs its awaitable."""

    _fiber: Fiber[Sender]
    operation: Operation[Any, Any]
    task: asyncio.Future[Any]
    _call: RunningCall | None
    is_ending: bool = False  # whether we have cancelled the task
    _log_timer: TimerHandle | None = None
    edge: Callable[[], WaitEdge | None] | None = None  # set if the task only waits for a run

    def _cancel_wait(self) -> bool:
        """Cancel the task. The fiber resumes when the task has ended."""
        if not self.is_ending:
            self.is_ending = True
            if self._call is not None:
                self._call.is_cancelled = True
            what = TimeoutLabel(f"time limit of a cancelled {self.describe()}")
            self._log_timer = self._fiber.owner.call_later(_LONG_WAIT, self._log_long_wait, what)
            self.task.cancel()
        return False

    @property
    def has_result(self) -> bool:
        """Whether the task, or the thread that it waits for, has ended. See `EndingWait`."""
        return self.task.done() or (self._call is not None and self._call.has_thread_ended)

    @property
    def coroutine(self) -> object:
        """What the task runs, for the traceback of a timeout. None for a plain future."""
        return self.task.get_coro() if isinstance(self.task, asyncio.Task) else None

    def after_end(self, callback: Callable[[], object]) -> None:
        self.task.add_done_callback(lambda _: callback())

    def ended(self, task: asyncio.Future[Any]) -> None:
        """Resume the fiber with the outcome of the task."""
        fiber = self._fiber
        if self._call is not None:
            self._call.has_ended = True
        if self._log_timer is not None:
            self._log_timer.cancel()
        if fiber.pending is not self:
            return  # the program was abandoned and no longer waits for this task
        if task.cancelled():
            keep_key(fiber)
            if self.is_ending:
                fiber.resume_as(Interrupted())
            else:  # the task was cancelled from outside the program
                fiber.resume_died(CancelledError())
            return
        error = task.exception()
        result = task.result() if error is None else None
        if type(result) is ReturnedError:  # `error_of_task` written out, to save each call its cost
            error = result.future.exception()
        if error is not None:
            keep_key(fiber)
        elif self._call is not None and self._call.unrun_step:
            error = error_of_unrun_step(self._call, result)
        if error is None:
            fiber.resume(result)
        elif isinstance(error, OperationFailed):
            fiber.resume_failed(error.error)
        else:
            fiber.resume_died(error)

    def _log_long_wait(self) -> None:
        if self._fiber.pending is self:
            _LOG.error(
                "%s of %s still runs %g s after it was cancelled, and its program waits for it; "
                "give the client a timeout of its own, or let the function ask step_cancelled()",
                describe_without_text(self),
                self._fiber.owner.full_path,
                _LONG_WAIT,
            )

    def describe(self) -> str:
        return self.operation.describe()


def await_in_task(
    fiber: Fiber[Sender],
    awaitable: Awaitable[Any],
    operation: Operation[Any, Any],
    call: RunningCall | None = None,
    *,
    may_be_eager: bool = False,
) -> Any:
    """Run *awaitable* in a task, and suspend *fiber* until the task has finished.

    *operation* describes the wait in reports. If the fiber is interrupted, `call.is_cancelled` is
    set. *may_be_eager* allows the task to start on this stack.
    """
    is_eager = False
    scope = get_current_scope()
    kind = type(awaitable)
    is_native = kind is CoroutineType  # quicker than `isfuture` and `iscoroutine`
    if not is_native and isfuture(awaitable):  # a future needs no task
        task: asyncio.Future[Any] = awaitable
    else:
        # `create_task` accepts only coroutines, so wrap other awaitables. Do not wrap a coroutine:
        # if the wrapper were cancelled before starting, Python would warn that the inner coroutine
        # was never awaited.
        work: Any = awaitable if is_native or iscoroutine(awaitable) else as_coroutine(awaitable)
        owner = fiber.owner
        system = owner.system
        name = None
        if type(operation) is Call:
            # A coroutine has the name of its function, which is cheaper to read there.
            has_name = is_native and not operation.in_thread
            function = work.__qualname__ if has_name else name_of_function(operation.function)
            run = scope.key if scope is not None and scope.is_stored else owner.full_path
            name = f"{function} in {run}"
        may_be_eager = may_be_eager and type(owner) is ProgramRun and _is_alone(fiber)
        is_eager = may_be_eager and _has_room_for_task(system)
        if not is_eager and type(owner) is ProgramRun:
            owner.stop_serving()  # its ready fibers, and the actors that they tell, come first
        task = call_within(system, _start_now if is_eager else _start_soon, system, work, name)
        if may_be_eager and not is_eager:
            system.world.observer.on_task_could_be_eager(task)
    if scope is not None and scope.execution is not None:
        scope.execution.on_call_started(task)
    waiting = TaskCall(fiber, operation, task, call)
    suspended = fiber.wait(waiting)
    if is_eager and task.done():
        waiting.ended(task)
    else:
        task.add_done_callback(waiting.ended)
    return suspended


def _is_alone(fiber: Fiber) -> bool:
    """Return whether all other fibers of the run only wait for *fiber*, and let it wait."""
    for _ in range(_MAX_ANCESTORS):
        if fiber.is_fork or (fiber.interrupted and not fiber.masked):
            return False
        scope = fiber.scope
        while scope is not None:
            if scope.members:
                return False
            scope = scope.outer
        if fiber.parent is None:
            return True
        fiber = fiber.parent
        wait = fiber.pending
        if isinstance(wait, BranchGroup):
            if len(wait.running) + len(wait.leaving) > 1:
                return False
        elif type(wait) is not TimeoutWait or not wait.is_before_deadline:
            return False
    return False


def _has_room_for_task(system: System) -> bool:
    """Return whether the run queue, the time slice and the event loop let a task start now."""
    return (
        not system.ready and system.time_slice.has_time() and system.loop.get_task_factory() is None
    )


def _start_soon(
    system: System, work: Coroutine[Any, Any, Any], name: str | None
) -> asyncio.Task[Any]:
    task: asyncio.Task[Any] = system.loop.create_task(returning_errors(system.loop, work))
    if name is not None:
        task.set_name(name)  # a user's task factory need not accept a name
    return task


def _start_now(
    system: System, work: Coroutine[Any, Any, Any], name: str | None
) -> asyncio.Task[Any]:
    run = system.running
    system.running = None  # the task is the sender of its messages, also before it first waits
    try:
        return asyncio.Task(work, loop=system.loop, name=name, eager_start=True)
    except (KeyboardInterrupt, SystemExit) as error:
        # Let the event loop raise it, as for any other task, so that the program can clean up.
        return _start_soon(system, _raise(error), name)
    finally:
        system.running = run


async def _raise(error: BaseException) -> Never:
    raise error


async def as_coroutine(awaitable: Awaitable[object]) -> object:
    """Wrap any awaitable, for code that accepts only a coroutine."""
    return await awaitable
