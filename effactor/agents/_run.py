"""`AgentRun`: one run of an agent, with its result and the events of all tasks that it leads to."""

from __future__ import annotations

import sys
import warnings
from asyncio import CancelledError
from collections import deque
from collections.abc import Callable, Generator
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Generic

from typing_extensions import override

from effactor.actors._actor import Actor
from effactor.actors._errors import ActorStopped, AskTimeout
from effactor.actors._ref import HowToStop
from effactor.actors._task import Task, TaskResult, TaskStatus, a_result
from effactor.actors._task_events import Out_co, StreamEvent, StreamResult, TaskEvent
from effactor.streams._iterated import ForLoop, Iterated
from effactor_interpreters.runtime.interface.ephemeral_actor import EphemeralActor
from effactor_interpreters.runtime.interface.services import ScheduledCall, Services

_END: Any = object()


@dataclass(eq=False, repr=False)
class AgentRun(Iterated[TaskEvent], Generic[Out_co]):
    """A run of an agent. It starts when it is iterated or awaited.

    `async for event in run` yields the events of the agent and of all agents that work for it. At
    the end, it raises the exception of the agent, if there is one. `await run` returns only the
    result, and creates no events. Leaving the loop, or cancelling its task, stops the run at once.

    Attributes:
        run_id: Name of the run. It is in every event, and in the path of the agent.
    """

    _services: Services
    _agent: Callable[[], Actor[Any]]
    _task: Task[Any]  # its id is the run's
    _timeout: float | None
    _ahead: int  # how many events it may be ahead of its reader
    _ended: Callable[[AgentRun[Any]], object]  # called when it has ended, perhaps more than once

    def __post_init__(self) -> None:
        """Begin nothing yet."""
        super().__init__()
        self.run_id: str = self._task.id or ""
        self._actor = EphemeralActor(self._services.actor_system, self.run_id)
        self._timer: ScheduledCall | None = None
        self._result: TaskResult[Out_co] | None = None
        self._aborted = False
        self._late = False
        self._rest: deque[TaskEvent] = deque()  # told after the end of the run's own task
        self._error: Exception | None = None  # to be raised after them
        self._over = False
        self._failure: Exception | None = None  # the same, as soon as it is known, for all
        self._is_followed = True
        self._left = False  # by a loop
        self._has_begun = False

    @property
    def result(self) -> TaskResult[Out_co]:
        """The result of the run.

        Raises:
            RuntimeError: If the run has not ended, or ended with an exception.
        """
        if self._result is None:
            why = " yet; iterate over all its events, or await it"
            if self._over:
                why = ", because it failed or its loop ended early"
            raise RuntimeError(f"run {self.run_id!r} has no result{why}") from self._failure
        return self._result

    @override
    def __aiter__(self) -> ForLoop[TaskEvent]:
        """Iterate over the events, once.

        Raises:
            RuntimeError: If the run is already awaited, because then it creates no events.
        """
        self._check_followed()  # before there is a loop, whose end would stop the run
        return super().__aiter__()

    @override
    async def __anext__(self) -> TaskEvent:
        """Wait for the next event.

        Raises:
            StopAsyncIteration: After the last event.
            RuntimeError: If the run is already awaited, because then it creates no events.
            AskTimeout: If the time limit is over.
            Exception: The exception of the agent, after its events.
        """
        self._check_followed()
        return await self._next()

    def _check_followed(self) -> None:
        if not self._is_followed and not self._over:
            raise RuntimeError(
                f"run {self.run_id!r} is already awaited, so it creates no events; iterate over "
                "the run without awaiting it, and read run.result at the end"
            )

    async def _next(self) -> TaskEvent:
        try:
            while not self._over:
                items = self._actor.answer
                if items is None and self._aborted and not self._actor.exists:
                    self._over, self._result = True, self._cancelled
                    break
                if items is None:
                    await self._start()
                    continue
                item = await anext(items, _END)
                if type(item) is StreamEvent:
                    return item.event
                if item is _END:
                    break
                if type(item) is not StreamResult:  # the reply to an ask without events
                    self._result = a_result(item)
                    break
                self._result = item.result
        except Exception as error:
            await self._fail(error)
        except BaseException:  # a cancellation
            await self._end("now")
            raise
        else:
            if not self._over:
                if self._late:  # a result that came after the timeout
                    self._result, self._failure = None, self._too_late()
                await self._end("graceful")
                self._error = self._failure
        if self._rest:
            return self._rest.popleft()
        last, self._error = self._error, None
        raise StopAsyncIteration if last is None else last

    async def _fail(self, error: Exception) -> None:
        """Stop what still runs after an error, which is raised after the events that are left."""
        # After what it has raised the agent may be ending by itself: its on_stopped must not
        # be cut short.
        is_left = self._actor.answer is not None and self._actor.answer.is_left
        mode: HowToStop = "now" if is_left else "graceful"
        if isinstance(error, ActorStopped) and self._aborted:
            self._result = self._cancelled
        elif self._late:
            self._failure = self._too_late()
        elif isinstance(error, StopAsyncIteration):  # would be taken for a good end
            self._failure = RuntimeError(f"{self._path} raised StopAsyncIteration")
            self._failure.__cause__ = error
        else:
            self._failure = error
        await self._end(mode)
        self._error = self._failure

    def _too_late(self) -> AskTimeout:
        assert self._timeout is not None
        return AskTimeout(self._path, self._task, self._timeout)

    @property
    def _cancelled(self) -> TaskResult[Any]:
        return TaskResult(self.run_id, status=TaskStatus.CANCELLED)

    @property
    def _path(self) -> str:
        return f"/{self._services.actor_system.name}/{self.run_id}"

    # ------------------------------------------------------------ its beginning

    async def _start(self) -> None:
        """Start the agent, and ask it. Further callers wait for this."""
        self._has_begun = True
        self._services.bind()
        if self._actor.is_starting:
            await self._actor.wait_for_start()
            return
        if self._timeout is not None:
            what = f"timeout of run {self.run_id}"
            self._timer = self._services.call_later(self._timeout, self._time_out, what)
        # This waits for the agent of an earlier run with this id, whose reader has left its loop.
        await self._actor.start(
            self._agent, self._task, ahead=self._ahead, with_events=self._is_followed
        )

    def _time_out(self) -> None:
        """Interrupt all that runs. The events of its end still come, and then `AskTimeout`."""
        # A run that has its result is in time, even if its events are still being read.
        items = self._actor.answer
        has_result = items is not None and items.is_ended
        self._late = not (self._over or self._aborted or has_result)
        self._actor.interrupt()

    async def _end(self, mode: HowToStop) -> None:
        """Stop what still runs, and wait for its end."""
        self._over = True
        items = self._actor.answer
        if items is not None and mode == "now":
            items.close()
        elif items is not None:
            items.unbound()
        try:
            if not self._left:
                self._actor.stop(mode)
            await self._joined()
            if items is not None and self._is_followed:
                with suppress(Exception):  # it is known already
                    async for item in items:
                        if type(item) is StreamEvent:
                            self._rest.append(item.event)
        finally:
            if items is not None:
                items.close()
            if self._timer is not None:
                self._timer.cancel()
            self._ended(self)

    async def _joined(self) -> None:
        try:
            await self._actor.join()
        except CancelledError:
            # Its children still run, perhaps on a host, and no other code could stop them.
            if self._actor.has_work_elsewhere:
                self._actor.stop("now")
                await self._actor.join()
            raise

    def __await__(self) -> Generator[Any, Any, TaskResult[Out_co]]:
        """Run to the end, and return the result. An exception of the agent is raised."""
        return self._finished().__await__()

    async def _finished(self) -> TaskResult[Out_co]:
        if self._actor.answer is None and not self._actor.is_starting:
            self._is_followed = False
        try:
            while True:
                await self._next()
        except StopAsyncIteration:
            pass
        # Not above, where it would get another cause than the agent gave it.
        if self._result is None and self._failure is not None:
            raise self._failure  # another has heard of it before
        return self.result

    async def abort(self) -> None:
        """Interrupt the run and all agents that work for it, and wait until they have ended.

        The iteration continues with their last events. It ends with a result whose status is
        `CANCELLED`. A run that has not started never starts. A run that already has its result
        keeps it.
        """
        self._aborted = self._aborted or not self._over
        self._actor.interrupt()
        await self._actor.join()
        self._ended(self)

    @override
    async def aclose(self) -> None:
        """Stop the run at once, and wait until it has ended."""
        if not self._over:
            await self._end("now")

    @override
    def __del__(self) -> None:
        """Stop the run if it is not used any more. Warn if it was never iterated or awaited."""
        self._forgotten()
        if not (self._has_begun or self._aborted or sys.is_finalizing()):
            hint = "write await system.run(...), or iterate over the run"
            text = f"run {self.run_id!r} was never started; {hint}"
            warnings.warn(text, RuntimeWarning, stacklevel=2)

    @override
    def _forgotten(self) -> None:
        """Stop the run if it has started and not ended, from any thread."""
        if self._over or self._left or not self._actor.exists:
            return
        self._left = True  # a second time it would cut short how the agent ends
        self._actor.stop_threadsafe()

    @override
    def __repr__(self) -> str:
        state = "ended" if self._over else "running" if self._actor.exists else "not started"
        return f"<AgentRun {self.run_id!r}, {state}>"
