"""`TemporalWorker`: runs a Temporal worker in a separate thread, with its own event loop.

Programs and steps run on the actor system's event loop, which a step may block. If the worker
shared that loop, it could not send heartbeats meanwhile, and Temporal would repeat the step
forever.

The SDK ends its worker for good if the server refuses its polls, as when a permission is missing.
We then cancel the steps in flight, because their cancellations may not reach us any more. After a
pause we start another worker, whether or not those steps have ended. It counts as healthy only once
it has had a task, or the server lists a new poll of it: the SDK hides refused polls for a minute.
"""

import asyncio
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from contextlib import suppress
from contextvars import copy_context
from copy import copy
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from itertools import count
from typing import Any, Final, NamedTuple, final, override

from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.common import RawValue
from temporalio.exceptions import ApplicationError, ApplicationErrorCategory
from temporalio.plugin import SimplePlugin
from temporalio.worker import Worker, WorkerConfig

from effactor._internal.quoting import error_text
from effactor.programs._errors import RunStuck
from effactor_interpreters.durable.engine import report_failure
from effactor_interpreters.durable.machine.held_exceptions import CodeMismatch
from effactor_interpreters.durable.machine.state_machine import DAMAGED, Machine
from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.records.formats import RunTooNew
from effactor_interpreters.durable.records.inbox_messages import StoredMessage
from effactor_interpreters.durable.temporal.decider import Decider, WorkerState
from effactor_interpreters.durable.temporal.executions import Execution
from effactor_interpreters.durable.temporal.heartbeats import FIRST_HEARTBEAT, HEARTBEAT_INTERVAL
from effactor_interpreters.durable.temporal.history import STUCK, Refusal, WorkflowReader
from effactor_interpreters.durable.temporal.payloads import (
    LARGEST_PAYLOAD,
    label_of,
    packed,
    unpacked,
)
from effactor_interpreters.durable.temporal.run_format import (
    format_in_label,
    is_too_new,
)
from effactor_interpreters.durable.temporal.sdk_worker import OnFatalError, SdkWorker, reason_of
from effactor_interpreters.durable.temporal.step_activity import (
    StepActivity,
    later_release_error,
    retry_later,
)
from effactor_interpreters.durable.temporal.system_loop import LoopCall, SystemLoop
from effactor_interpreters.durable.temporal.task_size import fits_in_task
from effactor_interpreters.durable.temporal.workflow import RunWorkflow
from effactor_interpreters.durable.temporal.workflow_state import (
    DECIDE,
    STEP,
    WorkflowState,
)
from effactor_interpreters.storage.errors import StoreFailed

# How many seconds we wait for the worker to shut down. Its shutdown hangs if the server is
# unreachable.
SHUTDOWN_TIMEOUT: Final = 15.0
# During a shutdown, we stop polling once we have made no decision for this many seconds.
_QUIET_PERIOD: Final = 0.15
_QUIET_ATTEMPTS: Final = 6
# Cached workflows per concurrent workflow task. Temporal's defaults have the same ratio.
_CACHED_FOR_EACH_TASK: Final = 10
_MAX_ACTIVITIES: Final = 1000  # how many activities one worker runs concurrently
# How long Temporal reserves a task for the worker that has the workflow in its cache. Afterwards
# any worker can take the task, in case that worker has died.
_STICKY_TIMEOUT: Final = timedelta(seconds=2)
# Seconds between checks of whether the actor system's loop is closed.
_CLOSED_LOOP_INTERVAL: Final = 1.0
_FIRST_RESTART_DELAY: Final = 1.0  # in seconds; it doubles with each failure of the SDK's worker
_MAX_RESTART_DELAY: Final = 30.0
_RECOVERY_INTERVAL: Final = 1.0  # seconds between checks of whether a restarted worker is polling
# The restart delay is reset if a worker has lasted this many seconds. The SDK tolerates refused
# polls for half as long.
_STABLE_AFTER: Final = 120.0
_MAX_STUCK_RUNS: Final = 100_000  # how many stuck runs we remember
_MAX_COUNTED_STUCK_RUNS: Final = 100  # how many stuck runs we count; each costs a request


@final
@dataclass(slots=True)
class _CachedRun:
    """A workflow in this worker's cache, and the state on which it needs its next decision."""

    decider: Decider
    workflow_state: WorkflowState | None = None


class _StuckRun(NamedTuple):
    """A cached reason why our code cannot continue a run. It is valid until the history grows."""

    history_length: int
    error: RunStuck


@final
class _FewTasksForASmallCache(SimplePlugin):
    """Limits concurrent workflow tasks if a client plugin has made the workflow cache small.

    To make room, Temporal evicts the least recently used workflow, even during its local activity.
    That workflow's task is then dropped, and retried only after 10 seconds. With far fewer tasks
    than cache entries, only idle workflows get evicted.

    We can remove this class once the SDK stops evicting busy workflows. The options are documented
    in:
    https://github.com/temporalio/sdk-python/blob/1.38.0/temporalio/worker/_worker.py
    """

    @override
    def configure_worker(self, config: WorkerConfig) -> WorkerConfig:
        options: dict[str, Any] = dict(config)
        if options["tuner"] is None and options["max_concurrent_workflow_tasks"] is None:
            tasks: int = options["max_cached_workflows"] // _CACHED_FOR_EACH_TASK
            config["max_concurrent_workflow_tasks"] = max(tasks, 1)
            # The SDK requires at least two concurrent workflow tasks, unless its workflow cache is
            # turned off.
            if tasks <= 1:
                config["max_cached_workflows"] = 0
        return config


@final
class TemporalWorker:
    """Performs the runs of a task queue, from its construction until `leave`.

    Attributes:
        has_codec: Whether the client has a payload codec.
        workflow: The workflow class that this worker registers.
        ended: A future that is done when the worker has ended.
        failure: Why the SDK has ended its worker, or "" once another one works.
    """

    def __init__(
        self, client: Client, name: str, state: WorkerState, awaited: Counter[str]
    ) -> None:
        self.has_codec: Final = client.data_converter.payload_codec is not None
        # Temporal instantiates the workflows itself, so we pass this worker to them as a class
        # attribute.
        attributes = {"host": self, "__module__": RunWorkflow.__module__}
        subclass = type(RunWorkflow.__name__, (RunWorkflow,), attributes)
        self.workflow: Final[type] = workflow.defn(dynamic=True, sandboxed=False)(subclass)
        self.failure: str = ""
        self._client = client
        self._name = name
        self._metrics = state.environment.metrics
        self._state = state
        self._awaited = awaited  # how many local callers are waiting for each run
        self._context = state.environment.system.context_with_current_values()
        self._step_loop = SystemLoop()
        self._decision_loop = SystemLoop()
        self._steps = StepActivity(state, self._step_loop)
        self._sdk_workers: list[SdkWorker] = []  # the latest, after those that still shut down
        self._was_busy = False
        self._handles = count()
        self._cached: dict[int, _CachedRun] = {}
        self._stuck_runs: dict[str, _StuckRun] = {}  # by Temporal's run id

        self._created: Future[None] = Future()
        self._leaving: Future[None] = Future()
        self._ended: Future[None] = Future()
        self.ended: Final = asyncio.wrap_future(self._ended)
        work = partial(copy_context().run, self._run_thread)
        threading.Thread(target=work, name="effactor-temporal", daemon=True).start()

    # ------------------------------------------------------------ called by the engine

    async def started(self) -> None:
        """Wait until the thread has created the SDK's worker, or raise its error."""
        await asyncio.shield(asyncio.wrap_future(self._created))

    def leave(self) -> None:
        """Take no more work. The steps in flight continue."""
        self._steps.is_leaving = True
        if not self._leaving.done():
            self._leaving.set_result(None)

    def step_tasks(self) -> list[asyncio.Task[Any]]:
        """List the steps in flight."""
        return list(self._step_loop.tasks)

    def machines(self) -> list[Machine]:
        """List the runs that are in memory."""
        machines = [cached.decider.machine for cached in list(self._cached.values())]
        return [machine for machine in machines if machine is not None]

    def cached_error_of(self, workflow: Execution) -> RunStuck | None:
        """Return the cached error that says why this worker could not continue *workflow*.

        Return None if there is no such error, or if the workflow's history has grown since.
        """
        stuck_run = self._stuck_runs.get(workflow.run_id)
        if stuck_run is None or stuck_run.history_length != workflow.history_length:
            return None
        # Return a copy, because each `raise` extends an exception's traceback.
        return copy(stuck_run.error)

    async def count_stuck(self) -> int:
        """Count the runs that this worker could not continue, and that are still stuck."""
        stuck = 0
        for execution, stuck_run in list(self._stuck_runs.items())[:_MAX_COUNTED_STUCK_RUNS]:
            is_stuck = False
            has_changed = True
            with suppress(LookupError):  # the run was deleted
                reader = await WorkflowReader.of(
                    self._state.connection, stuck_run.error.id, execution
                )
                is_stuck = reader.description.is_open and bool(await reader.stuck_reason())
                has_changed = self.cached_error_of(reader.description) is None
            if is_stuck:
                stuck += 1
            elif has_changed:
                self._stuck_runs.pop(execution, None)
        return stuck

    async def close(self) -> None:
        """Wait for the worker to shut down. Call this after `leave`, once the steps have ended."""
        await asyncio.wait([self.ended], timeout=SHUTDOWN_TIMEOUT)
        if not self.ended.done():
            path = self._state.connection.path
            LOG.error("the worker of %s does not end; other workers continue its runs", path)
        for task in self._decision_loop.tasks:
            task.cancel()
        for handle in list(self._cached):
            self._forget(handle)

    # ------------------------------------------------------------ the worker's thread

    def _run_thread(self) -> None:
        try:
            asyncio.run(self._work())
        except Exception as error:
            if self._created.done():
                path = self._state.connection.path
                LOG.error("the worker of %s has failed: %r; other workers continue", path, error)
            else:
                self._created.set_exception(error)
        finally:
            self._ended.set_result(None)

    async def _work(self) -> None:
        """Keep a worker of the SDK running until we leave.

        We do not wait for the failed workers, whose shutdown can hang. `asyncio.run` cancels them.
        """
        leaving = asyncio.wrap_future(self._leaving)
        path = self._state.connection.path
        delay = _FIRST_RESTART_DELAY
        recovery: asyncio.Task[None] | None = None  # `asyncio.run` cancels it at the end
        while not self._must_end():
            began = time.monotonic()
            failure = await self._poll(leaving)
            if failure and self._must_end():
                LOG.error("the worker of %s has failed while it was leaving: %s", path, failure)
            elif failure:
                self.failure = failure
                if recovery is not None:
                    recovery.cancel()
                recovery = asyncio.create_task(self._watch_for_polls())
                if time.monotonic() - began > _STABLE_AFTER:
                    delay = _FIRST_RESTART_DELAY
                text = "the worker of %s has failed, and starts again in %g s: %s"
                LOG.error(text, path, delay, failure)
                await asyncio.wait([leaving], timeout=delay)
                delay = min(2 * delay, _MAX_RESTART_DELAY)
                self._steps.on_restart()

    def _must_end(self) -> bool:
        # Also end if the user's event loop is closed without exiting the `Durable` block.
        return self._leaving.done() or self._step_loop.is_closed

    async def _poll(self, leaving: asyncio.Future[None]) -> str:
        """Run one worker of the SDK. Return why it has failed, or "" if we have shut it down."""
        try:
            worker = SdkWorker(self._create_worker)
        except Exception as error:
            if not self._created.done():
                raise
            return reason_of(error)
        self._sdk_workers = [each for each in self._sdk_workers if not each.ended.done()] + [worker]
        if not self._created.done():
            self._created.set_result(None)
        endings: list[asyncio.Future[Any]] = [worker.failure, leaving]
        while not (worker.failure.done() or self._must_end()):
            await asyncio.wait(
                endings,
                timeout=_CLOSED_LOOP_INTERVAL,
                return_when=asyncio.FIRST_COMPLETED,
            )
        if not worker.failure.done():
            await self._wait_until_quiet()
            await worker.shutdown()
            return worker.failure.result() if worker.failure.done() else ""
        self._step_loop.call_soon(self._step_loop.cancel_tasks)
        worker.ended.add_done_callback(partial(self._release_all, list(self._cached)))
        return worker.failure.result()

    def _release_all(self, handles: list[int], _ended: object) -> None:
        """Unregister the workflows of a failed worker, which the SDK does not evict."""
        for handle in handles:
            self.release(handle)

    async def _watch_for_polls(self) -> None:
        """Clear `failure` once the server has accepted a poll of a restarted worker."""
        earlier: int | None = None
        while self.failure:
            with suppress(StoreFailed):
                latest = (await self._state.connection.latest_polls()).get(self._name, 0)
                if earlier is not None and latest > earlier:
                    self._mark_healthy()
                earlier = latest
            await asyncio.sleep(_RECOVERY_INTERVAL)

    def _mark_healthy(self) -> None:
        if not self._sdk_workers[-1].failure.done():
            self.failure = ""

    def _create_worker(self, on_fatal_error: OnFatalError) -> Worker:
        @activity.defn(name=STEP)
        async def step(key: str, operation: RawValue) -> RawValue:
            self._mark_healthy()
            return await self._steps.perform(key, operation)

        @activity.defn(name=DECIDE)
        async def decide(request: RawValue) -> RawValue:
            self._mark_healthy()
            if activity.info().is_local:
                return await self._decide_locally(*unpacked(request))
            run_format = format_in_label(label_of(request))
            if is_too_new(run_format):
                raise later_release_error(run_format)
            return await self._answer(self._decide_from_history)

        breakpoint_hook = sys.breakpointhook
        worker = Worker(
            self._client,
            task_queue=self._state.connection.queue,
            identity=self._name,
            workflows=[self.workflow],
            activities=[step, decide],
            plugins=[_FewTasksForASmallCache("effactor")],
            on_fatal_error=on_fatal_error,
            max_concurrent_activities=_MAX_ACTIVITIES,
            max_heartbeat_throttle_interval=timedelta(seconds=FIRST_HEARTBEAT),
            sticky_queue_schedule_to_start_timeout=_STICKY_TIMEOUT,
            # Keep the SDK from cancelling steps during a shutdown. `TemporalEngine` cancels them
            # itself, after the grace period.
            graceful_shutdown_timeout=timedelta(days=1),
            # Debug mode runs workflows in this thread, which is cheaper. It also disables the SDK's
            # 2-second deadlock check, which a step that holds the GIL could trigger. We need debug
            # mode until the SDK has an option for each of these effects.
            # https://github.com/temporalio/sdk-python/blob/1.38.0/temporalio/worker/_workflow.py
            debug_mode=True,
        )
        # In debug mode, newer SDK releases replace `sys.breakpointhook`, so we restore it. Remove
        # this line when we stop using `debug_mode`.
        # https://github.com/temporalio/sdk-python/blob/1.38.0/temporalio/worker/_debugger.py
        sys.breakpointhook = breakpoint_hook
        return worker

    async def _wait_until_quiet(self) -> None:
        """Wait for a pause in the workflow tasks before we shut down.

        Temporal drops a task that arrives during a shutdown, and retries it only after 10 seconds.
        This method can be removed once all supported servers stop giving tasks to a worker that is
        shutting down:
        https://github.com/temporalio/temporal/pull/9545
        """
        for _ in range(_QUIET_ATTEMPTS):
            self._was_busy = False
            await asyncio.sleep(_QUIET_PERIOD)
            if not self._was_busy:
                return

    # ------------------------------------------------------------ the `WorkflowHost` protocol

    def admit(self, run: str) -> int:
        """Register a workflow that has entered the cache, and return a handle for it."""
        handle = next(self._handles)
        self._cached[handle] = _CachedRun(Decider(run, self._state))
        return handle

    def offer(self, handle: int, workflow_state: WorkflowState) -> None:
        """Store the state that the workflow's next local `DECIDE` activity will read."""
        self._was_busy = True
        self._cached[handle].workflow_state = workflow_state

    def release(self, handle: int) -> None:
        """Unregister a workflow that has ended or has left the cache."""
        self._decision_loop.call_soon(partial(self._forget, handle))

    def count_start(self, program: str) -> None:
        """Count the start of a run in the metrics."""
        self._decision_loop.call_soon(partial(self._metrics.run_started, program))

    def count_end(self, program: str, state: str) -> None:
        """Count the end of a run in the metrics."""
        self._decision_loop.call_soon(partial(self._metrics.run_ended, program, state))

    def count_loss(self) -> None:
        """Count in the metrics that a worker has died during a step."""
        self._decision_loop.call_soon(self._metrics.count_takeover)

    def report_undelivered(self, program: str, run: str, messages: list[StoredMessage]) -> None:
        """Make dead letters of the messages that have come after the run's last decision."""
        report = self._state.environment.report_undelivered
        self._decision_loop.call_soon(partial(report, program, run, messages))

    def _forget(self, handle: int) -> None:
        if (cached := self._cached.pop(handle, None)) is not None:
            cached.decider.close()

    # ------------------------------------------------------------ activities, in the worker thread

    async def _in_system[A](self, work: Callable[[], Coroutine[Any, Any, A]]) -> A:
        """Run *work* on the actor system's loop, without the activity's context variables."""
        loop_call = self._context.copy().run(lambda: LoopCall(self._decision_loop, work))
        try:
            while True:
                done, _ = await asyncio.wait([loop_call.result], timeout=HEARTBEAT_INTERVAL)
                if done:
                    break
                if loop_call.cancel_if_overdue():
                    raise retry_later("the event loop of this worker is blocked")
                if not activity.info().is_local:
                    activity.heartbeat()
        except asyncio.CancelledError:
            loop_call.cancel()
            raise
        self._was_busy = True
        if loop_call.result.cancelled():
            raise retry_later("this worker is leaving")
        return loop_call.result.result()

    async def _decide_locally(self, handle: int, now: float) -> RawValue:
        cached = self._cached.get(handle)
        if cached is not None and cached.workflow_state is not None:
            # Ignore errors, and return None below. The workflow then requests the decision again
            # through a regular (non-local) activity, and that activity reports the error.
            with suppress(Exception):
                deciding = partial(
                    self._decide, cached.decider, cached.workflow_state, now, is_local=True
                )
                return await self._in_system(deciding)
        return packed(None)

    async def _answer(
        self, work: Callable[[activity.Info], Coroutine[Any, Any, RawValue]]
    ) -> RawValue:
        """Run *work* for an activity, and convert its errors to Temporal failures.

        If there is a codec, user data goes only into the failure's details, because the message
        bypasses the codec.
        """
        info = activity.info()
        try:
            return await self._in_system(partial(work, info))
        except ApplicationError:
            raise
        except RunTooNew as error:
            raise later_release_error(error.format) from None
        except StoreFailed:
            raise retry_later("this worker cannot read the history") from None
        except CodeMismatch as error:
            refusal = Refusal(error.reason, is_misfit=True, verbs=error.verbs)
        except RunStuck as error:
            refusal = Refusal(error.reason)
        except Exception as error:
            refusal = Refusal(f"it causes {error_text(error)}; {DAMAGED}")
        message = "the run is stuck; see the details" if self.has_codec else refusal.reason
        category = ApplicationErrorCategory.BENIGN
        raise ApplicationError(message, *refusal, type=STUCK, category=category)

    # ------------------------------------------------------------ on the actor system's loop

    async def _decide(
        self,
        decider: Decider,
        workflow_state: WorkflowState,
        now: float,
        *,
        was_stuck: bool = False,
        is_local: bool = False,
    ) -> RawValue:
        decision = await decider.decide(workflow_state, now, was_stuck=was_stuck)
        result = packed(decision)
        size = result.payload.ByteSize()
        if is_local and not fits_in_task(decision, size):
            decider.close()
            return packed(None)  # the workflow then asks for it through a regular activity
        if size > LARGEST_PAYLOAD:
            decider.close()
            reason = "it starts more steps together than Temporal can store; limit its concurrency"
            raise CodeMismatch(decider.run, reason)
        if decider.raised is not None:
            decider.raised.report(self._metrics)
        if decider.machine is not None:
            is_awaited = workflow_state.is_awaited or self._awaited[decider.run] > 0
            report_failure(decider.machine, is_awaited=is_awaited)
            if decider.machine.outcome is not None:
                decider.machine.inboxes.close()
        return result

    async def _reader_for(self, info: activity.Info) -> WorkflowReader:
        run = str(info.workflow_id)
        return await WorkflowReader.of(self._state.connection, run, info.workflow_run_id)

    async def _decide_from_history(self, info: activity.Info) -> RawValue:
        reader = await self._reader_for(info)
        await reader.check_format()
        description = reader.description
        if (unchanged := self.cached_error_of(description)) is not None:
            raise unchanged
        earlier = self._stuck_runs.get(description.run_id)
        decider = Decider(description.id, self._state)
        try:
            workflow_state = await reader.workflow_state()
            now = info.started_time.timestamp()
            was_stuck = bool(await reader.stuck_reason())
            decision = await self._decide(decider, workflow_state, now, was_stuck=was_stuck)
        except RunStuck as error:
            if earlier is None or earlier.error.reason != error.reason:
                LOG.error("%s", error)
            self._stuck_runs[description.run_id] = _StuckRun(
                description.history_length, copy(error)
            )
            if len(self._stuck_runs) > _MAX_STUCK_RUNS:
                del self._stuck_runs[next(iter(self._stuck_runs))]
            raise
        finally:
            decider.close()
        self._stuck_runs.pop(description.run_id, None)
        return decision
