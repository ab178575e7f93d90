"""Lets `block_on(ref.ask(message))` append its message to a `ThreadRun`, without a task.

`block_on` gets only a coroutine. If that is one of `ActorRef.ask`, we run it with `instead_of_ask`
set, so that it returns its arguments and does nothing else. If the ask needs the event loop after
all, we make an equal coroutine.

A simulation has no runs. It keeps the task, unless the ask could get ahead of a waiting callback.
It marks that task, so that the reply may still get ahead of a later callback.

Rejected:

* Reading the arguments from the frame of the coroutine. A renamed parameter would break that.
* Letting `ref.ask` return an object of our own. `asyncio.create_task` needs a real coroutine.
"""

from asyncio import current_task
from collections.abc import Awaitable
from concurrent.futures import Future
from contextvars import Context
from functools import partial
from inspect import CORO_CREATED, getcoroutinestate
from types import CoroutineType
from typing import Any, Final, NamedTuple, cast

from effactor._internal.arguments import Duration
from effactor.actors._envelope import SendOptions
from effactor.actors._ref import ActorRef, instead_of_ask
from effactor_interpreters.runtime.lifecycle.shutdown import has_deadline_ahead
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.thread_run import could_be_in_run
from effactor_interpreters.runtime.threads.from_threads import ask_from_thread, try_ask_directly
from effactor_interpreters.runtime.threads.interruptions import InterruptionCheck
from effactor_interpreters.runtime.threads.loop_thread import block_until_done
from effactor_interpreters.runtime.turns.current_task import running_loop

_REPLACES_RUN_MARK: Final = "__effactor_replaces_run__"


class AskCall(NamedTuple):
    """A call of `ActorRef.ask` that has sent nothing."""

    ref: ActorRef[Any]
    message: object
    timeout: Duration | None
    options: SendOptions | None

    def coroutine(self, system: System) -> Awaitable[Any]:
        """Return a coroutine that makes this call on the event loop of *system*."""
        cell = self._direct_receiver(system) if system.world.is_simulated else None
        if cell is not None and could_be_in_run(cell, self.message):
            return self._ask_in_marked_task()
        return self.ref.ask(self.message, timeout=self.timeout, options=self.options)

    async def _ask_in_marked_task(self) -> Any:
        setattr(current_task(), _REPLACES_RUN_MARK, True)
        return await self.ref.ask(self.message)

    def try_send(self, system: System) -> Future[Any] | None:
        """Append the ask to the run of an actor of *system*. Return None if nothing was sent."""
        cell = self._direct_receiver(system)
        if cell is None:
            return None
        if system.world.simulates_callback_of_thread() and could_be_in_run(cell, self.message):
            return ask_from_thread(cell, self.message, None)
        return try_ask_directly(cell, self.message)

    def _direct_receiver(self, system: System) -> Cell | None:
        """Return the receiver, unless the ask needs the event loop for its address or options."""
        cell = self.ref._binding
        if not isinstance(cell, Cell) or cell.system is not system:
            return None
        if self.timeout is not None or system.ask_timeout is not None or self.options is not None:
            return None
        return cell


def replaces_run(task: object) -> bool:
    """Return whether *task* makes an ask that a live `block_on` could have appended to a run."""
    return hasattr(task, _REPLACES_RUN_MARK)


def take_ask_call(work: object) -> AskCall | None:
    """If *work* is a new coroutine of `ActorRef.ask`, use it up, and return its arguments."""
    if type(work) is not CoroutineType:
        return None
    coroutine = cast("CoroutineType[Any, None, Any]", work)
    if coroutine.cr_code is not ActorRef.ask.__code__:
        return None
    if getcoroutinestate(coroutine) != CORO_CREATED:
        return None
    context = Context()
    context.run(instead_of_ask.set, _describe)
    try:
        context.run(coroutine.send, None)
    except StopIteration as end:
        return cast("AskCall", end.value)
    raise AssertionError("ActorRef.ask has waited although instead_of_ask was set")


async def _describe(
    ref: ActorRef[Any], message: object, timeout: Duration | None, options: SendOptions | None
) -> object:
    if running_loop() is None:
        return AskCall(ref, message, timeout, options)
    # A signal handler has interrupted `take_ask_call`, and its own work has inherited our context.
    return await ref._binding.ask(message, timeout, options)


def block_for_reply(system: System, reply: Future[Any]) -> Any:
    """Return the result of *reply*. If the wait is interrupted, cancel the ask."""
    try:
        if not system.world.is_simulated:
            check = InterruptionCheck(system.loop, partial(has_deadline_ahead, system))
            block_until_done(reply, system.loop, check)
        return reply.result()
    except BaseException:
        reply.cancel()
        raise
    finally:
        del reply  # it refers to the handler's exception, whose traceback refers to this frame
