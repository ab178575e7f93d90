"""`AgentRun`: one run of an agent, with its result and the events of all its subtasks."""

import sys
import warnings
from asyncio import CancelledError
from collections import deque
from collections.abc import Callable, Generator
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Generic, override

from effactor._internal.anyio_shield import AnyioShield
from effactor.actors._actor import Actor
from effactor.actors._errors import ActorStopped, AskTimeout
from effactor.actors._ref import HowToStop
from effactor.actors._task import Task, TaskResult, TaskStatus, require_task_result
from effactor.actors._task_events import Out_co, StreamEvent, StreamResult, TaskEvent
from effactor.streams._iterated import ForLoop, Iterated
from effactor_interpreters.runtime.interface.ephemeral_actor import EphemeralActor
from effactor_interpreters.runtime.interface.services import ScheduledCall, Services

_END: Any = object()


@dataclass(eq=False, repr=False)
class AgentRun(Iterated[TaskEvent], Generic[Out_co]):  # noqa: UP046
    """A run of an agent. It starts when it is iterated or awaited.

    `async for event in run` yields the events of the agent and of all agents that work for it. At
    the end, it raises the exception of the agent, if there is one. `await run` returns only the
    result, and creates no events. Leaving the loop, or cancelling its task, stops the run
    immediately.

    Attributes:
        run_id: Name of the run. It is in every event, and in the path of the agent.
    """

    _services: Services
    _agent: Callable[[], Actor[Any]]
    _task: Task[Any]  # the task's id is also the run's id
    _timeout: float | None
    _ahead: int  # how many unread events may be buffered
    _ended: Callable[[AgentRun[Any]], object]  # called when the run ends, possibly more than once

    def __post_init__(self) -> None:
        """Set up the state. The run does not start until it is iterated or awaited."""
        super().__init__()
        self.run_id: str = self._task.id or ""
        self._actor = EphemeralActor(self._services.actor_system, self.run_id)
        self._timer: ScheduledCall | None = None
        self._result: TaskResult[Out_co] | None = None
        self._aborted = False
        self._has_timed_out = False
        # Events that arrived after the top-level task ended, and have not been yielded yet.
        self._remaining_events: deque[TaskEvent] = deque()
        self._error: Exception | None = None  # raised once, after the last event has been yielded
        self._over = False
        # The run's exception. Unlike `_error`, it is set immediately and never cleared, so everyone
        # who awaits the run gets it.
        self._failure: Exception | None = None
        self._is_followed = True
        self._is_abandoned = False  # whether the reader abandoned the run, for example with `break`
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
        # Check before creating the iterator, because discarding an iterator stops the run.
        self._require_events()
        return super().__aiter__()

    @override
    async def __anext__(self) -> TaskEvent:
        """Wait for the next event.

        Raises:
            StopAsyncIteration: After the last event.
            RuntimeError: If the run is already awaited, because then it creates no events.
            AskTimeout: If the time limit has passed.
            Exception: Whatever the agent raised, once all events have been read.
        """
        self._require_events()
        return await self._next()

    def _require_events(self) -> None:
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
                # With `await run`, there is no event stream: the agent sends a bare `TaskResult`.
                if type(item) is not StreamResult:
                    self._result = require_task_result(item)
                    break
                self._result = item.result
        except Exception as error:
            await self._fail(error)
        except BaseException:  # a cancellation
            await self._end("now")
            raise
        else:
            if not self._over:
                # If the run finished after its timeout, replace its result with a timeout error.
                if self._has_timed_out:
                    self._result, self._failure = None, self._too_late()
                await self._end("graceful")
                self._error = self._failure
        if self._remaining_events:
            return self._remaining_events.popleft()
        last, self._error = self._error, None
        raise StopAsyncIteration if last is None else last

    async def _fail(self, error: Exception) -> None:
        """Stop the run after an error. The error is raised once all remaining events are read."""
        # If the agent raised the error, it may already be stopping. Stop it gracefully in that
        # case, so that its `on_stopped` is not interrupted.
        is_closed = self._actor.answer is not None and self._actor.answer.is_closed
        mode: HowToStop = "now" if is_closed else "graceful"
        if isinstance(error, ActorStopped) and self._aborted:
            self._result = self._cancelled
        elif self._has_timed_out:
            self._failure = self._too_late()
        elif isinstance(error, StopAsyncIteration):
            # Wrap this exception, or `async for` would mistake it for the normal end of the events.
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

    # ------------------------------------------------------------ starting and stopping

    async def _start(self) -> None:
        """Start the agent and send it the task. Concurrent callers wait for the same start."""
        self._has_begun = True
        self._services.bind()
        if self._actor.is_starting:
            await self._actor.wait_for_start()
            return
        if self._timeout is not None:
            what = f"timeout of run {self.run_id}"
            self._timer = self._services.set_timeout(self._timeout, self._time_out, what)
        # If an abandoned run with the same id is still stopping, this call waits for its agent to
        # end.
        await self._actor.start(
            self._agent, self._task, ahead=self._ahead, with_events=self._is_followed
        )

    def _time_out(self) -> None:
        """Interrupt the run. The reader still gets the final events, and then `AskTimeout`."""
        # A run that already has its result has not timed out, even if some events are unread.
        items = self._actor.answer
        has_result = items is not None and items.is_ended
        self._has_timed_out = not (self._over or self._aborted or has_result)
        self._actor.interrupt()

    async def _end(self, mode: HowToStop) -> None:
        """Stop the agent, wait until it has ended, and collect the remaining events."""
        self._over = True
        items = self._actor.answer
        if items is not None and mode == "now":
            items.close()
        elif items is not None:
            items.remove_buffer_limit()
        try:
            if not self._is_abandoned:
                self._actor.stop(mode)
            await self._wait_until_stopped()
            if items is not None and self._is_followed:
                with suppress(Exception):  # the run's outcome has already been recorded
                    async for item in items:
                        if type(item) is StreamEvent:
                            self._remaining_events.append(item.event)
        finally:
            if items is not None:
                items.close()
            if self._timer is not None:
                self._timer.cancel()
            self._ended(self)

    async def _wait_until_stopped(self) -> None:
        try:
            with AnyioShield():
                await self._actor.join()
        except CancelledError:
            # We were cancelled while waiting for the agent to stop. If the agent's children are
            # still running, perhaps in another process, nobody else would stop them. So we force
            # the stop, and wait for it before we re-raise.
            if self._actor.has_work_elsewhere:
                self._actor.stop("now")
                with AnyioShield():
                    await self._actor.join()
            raise

    def __await__(self) -> Generator[Any, Any, TaskResult[Out_co]]:
        """Run to the end, and return the result. An exception of the agent is raised."""
        return self._run_to_end().__await__()

    async def _run_to_end(self) -> TaskResult[Out_co]:
        if self._actor.answer is None and not self._actor.is_starting:
            self._is_followed = False
        try:
            while True:
                await self._next()
        except StopAsyncIteration:
            pass
        # Raise outside of the `except` block, so that the agent's exception is not chained to
        # `StopAsyncIteration`.
        if self._result is None and self._failure is not None:
            # The run has failed, but `_next` has already raised the error to another caller.
            raise self._failure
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
        """Stop the run immediately, and wait until it has ended."""
        if not self._over:
            await self._end("now")

    @override
    def __del__(self) -> None:
        """Stop the run if it is not used any more. Warn if it was never iterated or awaited."""
        self._on_abandoned()
        if not (self._has_begun or self._aborted or sys.is_finalizing()):
            hint = "write await system.run(...), or iterate over the run"
            text = f"run {self.run_id!r} was never started; {hint}"
            warnings.warn(text, RuntimeWarning, stacklevel=2)

    @override
    def _on_abandoned(self) -> None:
        """Stop the run if it is still running. May be called from any thread."""
        if self._over or self._is_abandoned or not self._actor.exists:
            return
        self._is_abandoned = (
            True  # stop only once: a second stop would interrupt the agent's cleanup
        )
        self._actor.stop_threadsafe()

    @override
    def __repr__(self) -> str:
        state = "ended" if self._over else "running" if self._actor.exists else "not started"
        return f"<AgentRun {self.run_id!r}, {state}>"
