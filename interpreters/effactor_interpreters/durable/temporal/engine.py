"""`TemporalEngine`: implements the methods of `Durable` for one Temporal task queue.

Any number of processes may perform the queue's runs.
"""

import asyncio
import math
import time
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import suppress
from itertools import islice
from typing import TYPE_CHECKING, Any, Final, final
from uuid import uuid4

from temporalio.api.enums.v1 import ParentClosePolicy, TaskQueueType
from temporalio.api.taskqueue.v1 import TaskQueue
from temporalio.api.workflowservice import v1 as service
from temporalio.client import Client, WorkflowContinuedAsNewError, WorkflowFailureError
from temporalio.common import RawValue, WorkflowIDReusePolicy
from temporalio.exceptions import WorkflowAlreadyStartedError
from temporalio.service import RPCError

from effactor._internal.quoting import error_text, quoted
from effactor.programs._errors import RunStuck, RunSuspended
from effactor_interpreters.durable.engine import (
    PendingRound,
    RunFilter,
    RunSnapshot,
    StartedRun,
    StoredTimers,
)
from effactor_interpreters.durable.machine.held_exceptions import (
    CodeMismatch,
    Repair,
    RunRaised,
    StoredState,
    stuck_descendants_error,
)
from effactor_interpreters.durable.machine.repeatable_steps import SINCE_START
from effactor_interpreters.durable.machine.state_machine import DAMAGED, TERMINATED, Ending, Machine
from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.performing.permits import LimitWaits
from effactor_interpreters.durable.performing.run_steps import awaited_limits
from effactor_interpreters.durable.performing.undelivered import ReportedMessages
from effactor_interpreters.durable.pruning import Pruned, RepeatingRun, find_cutoff, prune_store
from effactor_interpreters.durable.records.events import JournalEvent, due_time_in
from effactor_interpreters.durable.records.formats import RunTooNew
from effactor_interpreters.durable.records.inbox_messages import (
    StoredMessage,
    link_of_key,
    unread_messages,
)
from effactor_interpreters.durable.records.programs import ProgramCall
from effactor_interpreters.durable.records.steps import JournalName
from effactor_interpreters.durable.step_codec import StepCodec
from effactor_interpreters.durable.temporal import listing, memo, same_store
from effactor_interpreters.durable.temporal.checkpoints import (
    checkpoint_prefix,
    prune_checkpoints,
)
from effactor_interpreters.durable.temporal.children import exit_after, interrupted_exit
from effactor_interpreters.durable.temporal.connection import (
    CONNECT_TIMEOUT,
    TemporalConnection,
    is_not_found,
)
from effactor_interpreters.durable.temporal.decider import Decider, HeldRun, WorkerState
from effactor_interpreters.durable.temporal.executions import Execution
from effactor_interpreters.durable.temporal.history import WorkflowReader
from effactor_interpreters.durable.temporal.limits import StoredLimits
from effactor_interpreters.durable.temporal.payloads import label_of, payload_of, text_in
from effactor_interpreters.durable.temporal.run_format import (
    BEFORE_FORMATS,
    check_format,
    format_of_call,
    is_readable,
    is_too_new,
)
from effactor_interpreters.durable.temporal.signal_keys import SignalSender
from effactor_interpreters.durable.temporal.statuses import StatusReader, refuse_later_format
from effactor_interpreters.durable.temporal.worker import TemporalWorker
from effactor_interpreters.durable.temporal.workflow_state import (
    REPAIR,
    CancelItem,
    RepairItem,
    SignalItem,
    StartItem,
    WorkflowState,
)
from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.runtime.system.run_status import RunStatus
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.postgres.schema import DEFAULT_SCHEMA

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.environment import Environment
    from effactor_interpreters.storage.store import Store
    from effactor_interpreters.storage.user_connections import UserConnection

# While a caller waits for a result, we poll at these intervals (in seconds) to see whether the run
# is stuck.
_FIRST_POLL_INTERVAL: Final = 1.0
_MAX_POLL_INTERVAL: Final = 30.0
_POLL_BACKOFF: Final = 1.5
# Seconds between polls while we wait for a worker to react to the repair of a stuck run.
_REPAIR_POLL_INTERVAL: Final = 0.1
# How many times we poll for a worker's response after we wake a stuck run. The polls span 15 s,
# because Temporal may wait 10 s for a dead worker before it tries another worker.
_POLLS_FOR_A_DECISION: Final = 150
_LISTING_DELAY: Final = 2.0  # how many seconds a new run may need to appear in Temporal's lists
# How many stuck runs we recheck each time the metrics are read. Each run costs two requests.
_MAX_RECHECKED_STUCK_RUNS: Final = 100
_CHILDREN_AT_ONCE: Final = 20  # how many children `cancel` reads concurrently


@final
class TemporalEngine:
    """The `Engine` on Temporal."""

    @property
    def default_store(self) -> None:
        """None, because Temporal cannot store persistent actors."""

    def __init__(self, environment: Environment, where: str | Client, queue: str | None) -> None:
        self._environment = environment
        self._connection = TemporalConnection(where, queue)
        self._worker: TemporalWorker | None = None
        self._state: WorkerState | None = None  # the state of the most recently started worker
        self._limits: StoredLimits | None = None  # None unless the worker has a `store=`
        self._background: list[asyncio.Task[None]] = []
        self._has_other_store = False  # whether that has stopped the worker
        self._awaited = Counter[str]()
        self.suspensions: int = 0
        self._callers: dict[asyncio.Future[None], None] = {}  # one for each call of `result`
        self._signals = SignalSender(self._connection)

    # ------------------------------------------------------------ starting and stopping the worker

    async def open(self, actors: Store | None) -> None:
        """Check that the namespace exists, and start a worker."""
        async with self._connection.client(CONNECT_TIMEOUT) as client:
            request = service.DescribeNamespaceRequest(namespace=self._connection.namespace)
            await client.workflow_service.describe_namespace(request)
        self._environment.performer.journal = await self.journal_name()
        programs = self._environment.programs
        limits = None
        mark = ""
        if actors is not None:
            mark = await same_store.mark_of(actors.database)
            limits = StoredLimits(actors.database, self._connection, programs.values)
        step_codec = StepCodec(programs)
        database = None if actors is None else actors.database
        environment = self._environment._replace(
            encode_step=step_codec.dumps, reported_messages=ReportedMessages()
        )
        state = WorkerState(
            environment, self._connection, step_codec, time.time(), limits, database
        )
        worker = TemporalWorker(client, client.identity + mark, state, self._awaited)
        try:
            await worker.started()
        except BaseException:
            worker.leave()
            raise
        self._worker = worker
        self._has_other_store = False
        self._state = state
        self._limits = limits
        self._background = [asyncio.create_task(self._review_runs(state))]
        if limits is not None:
            self._background.append(asyncio.create_task(limits.keep_repairing()))
        if actors is not None:
            self._background.append(asyncio.create_task(self._stop_if_stores_differ(actors, mark)))

    async def _stop_if_stores_differ(self, store: Store, mark: str) -> None:
        other = await same_store.worker_with_another_store(self._connection, mark)
        if other is not None:
            text = (
                "this worker of %s stops, because the worker %s has another store than %s, so that "
                "actors would have two states, and limits would not hold; give all workers of a "
                'queue the same store="postgresql://...", and start this one again'
            )
            LOG.error(text, self._connection.path, quoted(other), store.path)
            self._has_other_store = True
            self.interrupt()

    async def suspend(self, grace_period: float) -> None:
        """Stop starting steps, give running steps *grace_period* seconds, and cancel the rest."""
        if self._worker is None:
            return
        self._worker.leave()
        try:
            steps = self._worker.step_tasks()
            if grace_period > 0 and steps:
                await asyncio.wait(steps, timeout=grace_period)
        finally:
            self.interrupt()

    def interrupt(self) -> None:
        """Stop starting steps, and cancel the running steps immediately."""
        if self._worker is None:
            return
        self._worker.leave()
        for task in *self._background, *self._worker.step_tasks():
            if not task.cancelling():
                task.cancel()

    async def close(self, *, is_orderly: bool) -> None:
        """Wait until the worker has reported its last outcomes, and has ended."""
        if self._worker is None:
            return
        self.interrupt()
        try:
            await asyncio.wait([*self._background, *self._worker.step_tasks()])
            await self._worker.close()
        finally:
            self._worker = None

    def suspend_callers(self) -> None:
        """Raise `RunSuspended` in the calls that have begun, instead of letting them wait."""
        self.suspensions += 1
        for suspended in self._callers:
            if not suspended.done():
                suspended.set_result(None)

    def machines(self) -> list[Machine]:
        """List the runs that are in memory."""
        worker = self._worker
        return [] if worker is None else worker.machines()

    async def _review_runs(self, state: WorkerState) -> None:
        """Replay the existing runs with this worker's code, and wake those that it affects.

        New code can make a run stuck, fix it, or change its timers and limit sizes.
        """
        reviewed: set[str] = set()
        # List the runs twice, because a run that has just started takes a moment to appear in
        # Temporal's listing.
        for pause in 0, _LISTING_DELAY:
            await asyncio.sleep(pause)
            try:
                for workflow in await self._list(listing.UNFINISHED):
                    if (
                        workflow.id not in reviewed
                        and workflow.start_time.timestamp() < state.opened_at
                    ):
                        reviewed.add(workflow.id)
                        await self._wake_if_changed(workflow.id, state)
            except StoreFailed as error:
                LOG.warning("changed timers will apply only after a run's next event: %s", error)

    async def _wake_if_changed(self, run: str, state: WorkerState) -> None:
        with suppress(LookupError, RunStuck, RunTooNew):  # the run has ended or is unreadable
            reader = await WorkflowReader.of(self._connection, run)
            workflow_state = await _checked_state(reader)
            if workflow_state.last is None or workflow_state.has_new_items:
                return  # a worker is about to process the run anyway
            if await _would_decide_otherwise(run, workflow_state, state):
                await self._wake(run)
            elif workflow_state.held is not None:
                state.stuck[run] = HeldRun(len(workflow_state.held.limits), workflow_state.last.at)

    async def _wake(self, run: str) -> None:
        async with self._connection.workflow(run) as handle:
            await handle.signal("effactor: new code", payload_of("null", only_wakes=True))

    # ----------------------------------------------------------- starting runs and awaiting results

    async def journal_name(self) -> JournalName:
        """Identify our runs by namespace and task queue.

        We leave out the host, because one server may have several addresses.
        """
        return JournalName(f"{self._connection.namespace}/{self._connection.queue}", DEFAULT_SCHEMA)

    async def start(
        self, run: str, call: ProgramCall, connection: UserConnection | None = None
    ) -> StartedRun:
        """Start a run, unless a run with this id exists."""
        if await self._start_workflow(run, call):
            return StartedRun(call.text, call.digest)
        description = await self._connection.describe(run)
        if description.task_queue != self._connection.queue:
            # The id belongs to a run of another task queue. Return an empty digest, which matches
            # no call, so that `Durable` reports that the id is taken.
            return StartedRun(f"a run of the task queue {quoted(description.task_queue)}", "")
        text = await description.memo_value(memo.CALL, "a workflow that Durable has not started")
        digest = await description.memo_value(memo.DIGEST, None)
        return StartedRun(str(text), str(digest), description.state == "failed")

    async def _start_workflow(self, run: str, call: ProgramCall) -> bool:
        call = call.with_start_format()
        try:
            async with self._connection.client() as client:
                await client.start_workflow(
                    call.name,
                    payload_of(call.body),
                    id=run,
                    task_queue=self._connection.queue,
                    id_reuse_policy=WorkflowIDReusePolicy.REJECT_DUPLICATE,
                    memo=memo.first_memo(call, format_of_call(call)),
                )
        except WorkflowAlreadyStartedError:
            return False
        return True

    async def result(self, run: str, since: int) -> str:
        """Wait for the run to end, and return its encoded outcome."""
        if since != self.suspensions:
            if (await self._connection.describe(run)).state == "running":
                raise RunSuspended(run)
            return await self._exit_body(run)
        worker = self._worker
        ended = asyncio.create_task(self._exit_body(run))
        suspended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._callers[suspended] = None
        awaited: list[asyncio.Future[Any]] = [ended, suspended]
        if worker is not None:
            awaited.append(worker.ended)
        pause = _FIRST_POLL_INTERVAL
        self._awaited[run] += 1
        try:
            while True:
                await asyncio.wait(awaited, timeout=pause, return_when=asyncio.FIRST_COMPLETED)
                if ended.done():
                    return ended.result()
                if suspended.done() or (worker is not None and worker.ended.done()):
                    raise RunSuspended(run)
                errors = await self._stuck_runs_under(run)
                if errors:
                    raise errors[0] if errors[0].id == run else stuck_descendants_error(run, errors)
                pause = min(pause * _POLL_BACKOFF, _MAX_POLL_INTERVAL)
        finally:
            del self._callers[suspended]
            self._awaited[run] -= 1
            if not self._awaited[run]:
                del self._awaited[run]
            if not ended.cancel():
                ended.exception()  # otherwise asyncio logs that the exception was never retrieved

    async def _exit_body(self, run: str) -> str:
        try:
            result = await self._result_of_last_workflow(run)
        except WorkflowFailureError as error:
            await self._checked_reader(run)
            return exit_after(run, error.cause)
        # Check that this release can read the run's format. Look in the result's metadata first,
        # because that usually saves a request to the server.
        if not is_readable(label_of(result).get("format", BEFORE_FORMATS)):
            await self._checked_reader(run)
        return text_in(result)

    async def _result_of_last_workflow(self, run: str) -> RawValue:
        has_ended = False
        while True:
            try:
                async with self._connection.workflow(run, seconds=None) as handle:
                    result: RawValue = await handle.result(follow_runs=False)
                    return result
            except WorkflowContinuedAsNewError:
                continue
            except RuntimeError:
                # The server does not wait for the end of a paused workflow. The SDK then raises
                # this error, or asks again without a pause if it has followed an `Again`. We can
                # leave both to the SDK once `isWorkflowRunning` includes paused workflows:
                # https://github.com/temporalio/temporal/blob/3d5633b060526deb3c357ed5158a7518b1004c45/service/history/api/getworkflowexecutionhistory/api.go
                if has_ended:
                    raise
            await asyncio.sleep(_FIRST_POLL_INTERVAL)
            has_ended = (await self._connection.describe(run)).state != "running"

    async def _checked_reader(self, run: str) -> WorkflowReader:
        """Return a reader for the run's latest workflow. Raise if we cannot read its format."""
        reader = await WorkflowReader.of(self._connection, run)
        await reader.check_format()
        return reader

    async def _stuck_runs_under(self, run: str) -> list[RunStuck]:
        """Return the errors that keep *run* from continuing, or [] if it can still make progress.

        If the run itself is stuck, return its own error. If it is waiting only for stuck
        descendants, return their errors.
        """
        reader = await self._checked_reader(run)
        error = await reader.stuck_error()
        if error is not None:
            if self._worker is not None and not reader.has_failing_task:
                # The error on the server may come from an old worker whose code we have replaced.
                # So report the run as stuck only if our own worker cannot continue it either.
                error = self._worker.cached_error_of(reader.description)
            return [] if error is None else [error]
        # While a workflow task is running, the history may not show a new `resume` yet. So we do
        # not report the run as stuck.
        if reader.description.state != "running" or reader.has_started_task:
            return []
        latest = await reader.latest_decision()
        if latest.held is not None:
            return [RunRaised(run, latest.held)] if await self._stays_stuck(reader) else []
        return await self._stuck_descendants(reader) if latest.waits_only_for_children else []

    async def _stays_stuck(self, reader: WorkflowReader) -> bool:
        """Return whether a stuck run would still be stuck if our worker replayed it.

        If our worker's code would behave differently, wake the run and return False.
        """
        run = reader.description.id
        if self._worker is None or self._state is None:
            return True
        workflow_state = await _checked_state(reader)
        if workflow_state.first_command() is not None:
            # A worker is about to obey the command. Our replay would call a resumed handler too.
            return False
        if not await _would_decide_otherwise(run, workflow_state, self._state):
            return True
        with suppress(LookupError):  # the run has ended meanwhile
            await self._wake(run)
        return False

    async def _stuck_descendants(self, parent: WorkflowReader) -> list[RunStuck]:
        errors: list[RunStuck] = []
        for child in _awaited_children(parent):
            try:
                of_child = await self._stuck_runs_under(child)
            except LookupError:  # the child has not started yet, or was deleted
                return []
            except RunTooNew:  # a worker with a later release will continue the child
                return []
            if not of_child:
                return []
            errors += of_child
        # Temporal cannot read several workflows atomically, so check that the parent has not
        # changed meanwhile.
        later = await self._connection.describe(parent.description.id)
        return errors if later.history_length == parent.description.history_length else []

    # ------------------------------------------------------------ signals and cancellations

    async def signal(
        self,
        run: str,
        name: str,
        body: str,
        key: str | None = None,
        link: str = "",
        connection: UserConnection | None = None,
    ) -> bool:
        """Store a signal.

        Return False if the run ended before the signal was stored. A second signal with the same
        *key* is ignored.
        """
        return await self._signals.send(run, SignalItem(name, body, link=link), key)

    async def put_in_inbox(self, run: str, message: StoredMessage) -> bool:
        """Store a message for an inbox. Return False if the run has ended or does not exist."""
        link = message.link or link_of_key(uuid4().hex)  # `ReportedMessages` needs one
        signal = SignalItem(message.name, message.body, link=link)
        try:
            return await self._signals.send(run, signal, None)
        except LookupError:
            return False

    async def first_message(self, run: str, link: str) -> StoredMessage | None:
        with suppress(LookupError, RunStuck, RunTooNew):  # the run is gone, or is unreadable
            while True:
                reader = await WorkflowReader.of(self._connection, run)
                state = await _checked_state(reader)
                for message in *state.journaled_messages(), *state.pending_messages():
                    if message.link == link:
                        return message
                # Temporal keeps new signals out of the history while a workflow task is running.
                if not reader.has_started_task:
                    break
                await asyncio.sleep(_REPAIR_POLL_INTERVAL)
        return None

    async def cancel(self, run: str) -> bool:
        """Store a cancellation; return False if the run has ended."""
        reader = await WorkflowReader.of(self._connection, run)
        stored = _state_without_history(reader)
        with suppress(RunTooNew):  # cancel anyway; a worker with a later release will act on it
            await reader.check_format()
            stored = await _stored_state(reader)
            if stored.state == "running":
                stored = stored._replace(stuck_descendants=await self._all_stuck_below(reader))
        if stored.state not in {"running", "stuck"}:
            return False
        stored.check_can_be_cancelled()
        try:
            async with self._connection.workflow(run) as handle:
                await handle.cancel()
        except LookupError:  # the run has ended meanwhile
            return False
        stored.check_cancellation_not_blocked()
        return True

    async def _all_stuck_below(self, parent: WorkflowReader) -> list[RunStuck]:
        """List the stuck runs that *parent* awaits, also while it reacts to an earlier `cancel`."""
        errors: list[RunStuck] = []
        children = _awaited_children(parent)
        for first in range(0, len(children), _CHILDREN_AT_ONCE):
            batch = children[first : first + _CHILDREN_AT_ONCE]
            for of_child in await asyncio.gather(*map(self._all_stuck_from, batch)):
                errors += of_child
        return errors

    async def _all_stuck_from(self, run: str) -> list[RunStuck]:
        with suppress(LookupError, RunTooNew):  # the run has not started yet, or is unreadable
            reader = await self._checked_reader(run)
            stored = await _stored_state(reader)
            if stored.held is not None:
                return [RunRaised(run, stored.held)]
            if stored.misfit:
                return [CodeMismatch(run, stored.misfit).allowing(stored.verbs)]
            return await self._all_stuck_below(reader)
        return []

    async def _state_with_descendants(self, reader: WorkflowReader) -> StoredState:
        stored = await _stored_state(reader)
        if stored.state != "running" or not _awaited_children(reader):
            return stored
        return stored._replace(stuck_descendants=await self._stuck_runs_under(stored.run))

    async def repair(self, run: str, repair: Repair) -> None:
        """Resume or fail a stuck run."""
        reader = await self._checked_reader(run)
        stored = await self._state_with_descendants(reader)
        held = stored.held
        needs_fix = held is not None and not held.is_resumable and not stored.misfit
        if repair == "resume" and needs_fix and await self._continues_when_woken(reader):
            return
        stored.check_repair(repair)
        item = RepairItem(repair, None if held is None else held.event, uuid4().hex)
        counts = False
        with suppress(LookupError):  # the run has ended meanwhile
            async with self._connection.workflow(run, reader.description.run_id) as handle:
                await handle.signal(REPAIR, item.payload())
            # Check that our command took effect. If the run is stuck at an exception, it obeys only
            # the first command that it receives.
            counts = held is None or await self._came_first(reader, item)
        if not counts:
            raise ValueError(
                f"{repair}: the run {quoted(run)} was stuck, but another operator or fixed code "
                "has continued it first, so this call has changed nothing; look at its status"
            )

    async def _continues_when_woken(self, reader: WorkflowReader) -> bool:
        """Wake a run that is stuck at a bug, and return whether a worker gets past the bug.

        A new worker wakes stuck runs only once. During a deployment an old worker may receive that
        wake-up, so we try again here.
        """
        run = reader.description.id
        before = (await reader.latest_decision()).decision
        assert before is not None
        assert before.held is not None
        with suppress(LookupError):  # the run has ended meanwhile
            await self._wake(run)
        for _ in range(_POLLS_FOR_A_DECISION):
            reader = await WorkflowReader.of(self._connection, run, reader.description.run_id)
            if not reader.description.is_open:
                return True
            decision = (await reader.latest_decision()).decision
            if decision is not None and decision.at != before.at:
                return not before.held.is_same_problem(decision.held)
            await asyncio.sleep(_REPAIR_POLL_INTERVAL)
        return False  # No new decision arrived in time, so assume that no worker is running.

    async def _came_first(self, reader: WorkflowReader, repair: RepairItem) -> bool:
        """Return whether our *repair* reached the run before any competing command.

        Temporal has no locks, so we find out from the history afterwards.
        """
        # Poll, because Temporal keeps new signals out of the history while a workflow task is
        # running.
        while (counts := await reader.takes_effect(repair)) is None:
            if not reader.description.is_open:
                return False
            await asyncio.sleep(_REPAIR_POLL_INTERVAL)
            description = reader.description
            reader = await WorkflowReader.of(self._connection, description.id, description.run_id)
        return counts

    async def terminate(self, run: str) -> bool:
        """End a run as cancelled, without its finalizers; return False if it has ended."""
        reader = await WorkflowReader.of(self._connection, run)
        await refuse_later_format(reader)
        if reader.description.state == "running":
            with suppress(LookupError):
                async with self._connection.workflow(run) as handle:
                    await handle.terminate(reason=TERMINATED)
                await self._report_unread_messages(run)
                return True
        return False

    async def _report_unread_messages(self, run: str) -> None:
        # The run may have been terminated because its history cannot be read.
        with suppress(LookupError, RunStuck, RunTooNew, StoreFailed):
            reader = await WorkflowReader.of(self._connection, run)
            state = await _checked_state(reader)
            messages = unread_messages(state.journal, state.pending_messages())
            self._environment.report_undelivered(reader.description.workflow_type, run, messages)

    # ------------------------------------------------------------ inspecting runs

    async def _list(self, condition: str) -> list[Execution]:
        return await listing.list_workflows(self._connection, condition)

    @property
    def _statuses(self) -> StatusReader:
        return StatusReader(self._connection, self._environment.programs.values, self._limits)

    async def status(self, run: str) -> RunStatus:
        return await self._statuses.status(run)

    async def statuses(self, selection: RunFilter) -> list[RunStatus]:
        """Return the status of each selected run, in the order of their start.

        The manual's health check calls this, so it fails while our worker cannot work.
        """
        self._check_worker()
        return await self._statuses.statuses(selection)

    def _check_worker(self) -> None:
        if self._worker is None:
            return
        if self._has_other_store:
            reason = "this worker has stopped, because another one has another store; see the log"
            raise StoreFailed(self._connection.path, reason)
        if failure := self._worker.failure:
            reason = f"this worker has failed, and starts again after a pause: {failure}"
            raise StoreFailed(self._connection.path, reason)

    async def counts(self) -> dict[str, int]:
        """Count the running runs, and the stuck runs that this worker knows of."""
        unfinished = await listing.count_unfinished(self._connection)
        stuck = 0 if self._worker is None else await self._worker.count_stuck()
        stuck += len(await self._stuck_at_exceptions())
        # Clamp at 0, because Temporal's count may lag behind our own count of stuck runs.
        return {"running": max(unfinished - stuck, 0), "stuck": stuck}

    async def stuck_permits(self) -> int:
        """Count the `Limit` permits of runs that are stuck at an exception.

        This covers only the stuck runs that this worker has seen.
        """
        held_runs = await self._stuck_at_exceptions()
        return sum(held.permits for held in held_runs.values())

    async def _stuck_at_exceptions(self) -> dict[str, HeldRun]:
        """Return the runs that this worker found stuck at an exception, by id.

        The result is the cache `WorkerState.stuck`. Each call rechecks some of its runs, because
        other workers might have continued them.
        """
        if self._state is None:
            return {}
        stuck = self._state.stuck
        for run, known in list(islice(stuck.items(), _MAX_RECHECKED_STUCK_RUNS)):
            current = None
            # These errors mean that the run was deleted or damaged, or that a newer release of
            # effactor has continued it.
            with suppress(LookupError, RunStuck, RunTooNew):
                current = await self._recheck(run, known)
            if stuck.get(run) is not known:  # this worker has made a newer decision meanwhile
                continue
            del stuck[run]
            if current is not None:
                # Reinsert the run at the end of the dict, so that the next call rechecks other runs
                # first.
                stuck[run] = current
        return stuck

    async def _recheck(self, run: str, known: HeldRun) -> HeldRun | None:
        """Return what a run holds now, or None if it is no longer stuck at an exception."""
        status = await self.status(run)
        # A stuck run has a traceback only if it is stuck at an exception.
        if status.state == "stuck" and status.traceback:
            return HeldRun(len(status.limits), known.decided_at)
        if status.state != "running":
            return None
        # We know of a decision before Temporal has stored it. Until then, the run looks running.
        state = await _checked_state(await WorkflowReader.of(self._connection, run))
        is_stored = state.last is not None and state.last.at >= known.decided_at
        return None if is_stored and state.held is None else known

    async def due_ages(self) -> dict[str, float]:
        """Return the age in seconds of the oldest waiting task in the queue, under the key "".

        The result is empty if the server does not report this age.
        """
        ages: list[float] = []
        for kind in TaskQueueType.TASK_QUEUE_TYPE_WORKFLOW, TaskQueueType.TASK_QUEUE_TYPE_ACTIVITY:
            request = service.DescribeTaskQueueRequest(
                namespace=self._connection.namespace,
                task_queue=TaskQueue(name=self._connection.queue),
                task_queue_type=kind,
                report_stats=True,
            )
            async with self._connection.client() as client:
                description = await client.workflow_service.describe_task_queue(request)
            if description.HasField("stats"):
                ages.append(description.stats.approximate_backlog_age.ToNanoseconds() / SECOND)
        return {"": max(ages)} if ages else {}

    async def runs_without_worker(self) -> dict[str, int]:
        """Return an empty dict, because every worker of a task queue runs all workflows."""
        return {}

    async def signals_without_round(self) -> dict[str, int]:
        """Return an empty dict, because `signal(..., start=)` is not supported on Temporal."""
        return {}

    async def pending_rounds(self) -> list[PendingRound]:
        """Return an empty list, because `signal(..., start=)` is not supported on Temporal."""
        return []

    async def limit_waits(self) -> LimitWaits:
        """Return how many requests are waiting for a `Limit` permit, and the longest wait."""
        return LimitWaits() if self._limits is None else await self._limits.waits()

    async def unfinished_ids(self) -> list[str]:
        """List the runs that are running or stuck; the oldest first."""
        return [workflow.id for workflow in await self._list(listing.UNFINISHED)]

    async def snapshot(self, run: str) -> RunSnapshot | None:
        """Read the run's journal, or return None if the run has ended.

        Raise `RunStuck` if the history cannot be read.
        """
        reader = await WorkflowReader.of(self._connection, run)
        if reader.description.state != "running":
            return None
        workflow_state = await _checked_state(reader)
        journal = _journal_with_inbox(workflow_state, time.time())
        snapshot = RunSnapshot(
            journal,
            None,
            checkpoint_prefix=checkpoint_prefix(self._connection),
            checkpoints_since=journal[0].at if journal else 0.0,
        )
        last = workflow_state.last
        if last is None or last.held is not None or await reader.stuck_reason():
            return snapshot
        # The texts have only whole seconds, but the alarm is exact.
        listed = [due_time_in(wait) for wait in last.waits]
        if last.alarm is not None and last.alarm // 1 in listed:
            listed[listed.index(last.alarm // 1)] = last.alarm
        return snapshot._replace(timers=StoredTimers.of_waits(listed, last.alarm))

    async def ended_journal(self, run: str) -> list[JournalEvent] | None:
        """Read the journal of a run, with an "end" event, or return None if it is unfinished.

        Raise `RunStuck` if the history cannot be read.
        """
        reader = await WorkflowReader.of(self._connection, run)
        if reader.description.state == "running":
            return None
        state = await _checked_state(reader)
        ending = None if state.last is None else state.last.ending
        if ending is None:  # the workflow was terminated, or Temporal has ended it
            ending = Ending("cancelled", TERMINATED, interrupted_exit())
        return [*state.journal, ending.as_event(len(state.journal), _closed_at(reader.description))]

    async def prune(self, seconds: float, store: Store | None) -> Pruned:
        """Delete the runs that ended more than *seconds* ago.

        Also delete their permits and checkpoints, and old actor replies, from *store*.
        """
        now = time.time()
        before = now - seconds
        listed = await self._list(listing.ALL)
        latest = {workflow.id: workflow for workflow in listed}
        old = {run for run, workflow in latest.items() if _closed_at(workflow) <= before}
        old = {run for run in old if not is_too_new(memo.format_of_run(latest[run]))}
        if store is not None:
            values = self._environment.programs.values
            await StoredLimits(store.database, self._connection, values).prune(old)
        for workflow in listed:
            if workflow.id in old:
                await self._delete(workflow)
        if store is None:
            return Pruned(runs=len(old))
        await prune_checkpoints(self._connection, store.database, before, old)
        running = [each for each in latest.values() if each.state == "running"]
        cutoff = await find_cutoff(self._repeating_runs(running, before), now, seconds)
        pruned = await prune_store(store, cutoff)
        return pruned._replace(runs=len(old))

    async def _repeating_runs(
        self, running: list[Execution], started_by: float
    ) -> AsyncIterator[RepeatingRun]:
        """Yield the *running* runs that may repeat a step, if they began by *started_by*."""
        for workflow in running:
            if workflow.start_time.timestamp() > started_by:
                continue
            try:
                reader = await WorkflowReader.of(self._connection, workflow.id)
            except LookupError:  # the run was deleted meanwhile
                continue
            if (run := await _as_repeating_run(reader)) is not None:
                yield run

    async def _delete(self, workflow: Execution) -> None:
        request = service.DeleteWorkflowExecutionRequest(
            namespace=self._connection.namespace, workflow_execution=workflow.raw_info.execution
        )
        async with self._connection.client() as client:
            try:
                await client.workflow_service.delete_workflow_execution(request, retry=True)
            except RPCError as error:
                if not is_not_found(error):  # otherwise it is already deleted
                    raise


def _closed_at(workflow: Execution) -> float:
    return math.inf if workflow.close_time is None else workflow.close_time.timestamp()


async def _as_repeating_run(reader: WorkflowReader) -> RepeatingRun | None:
    """Return what `prune` must know about a run, or None if the run can repeat no step."""
    description = reader.description
    if description.state != "running":
        return None
    began = description.start_time.timestamp()
    stuck = RepeatingRun(description.id, began, SINCE_START, is_stuck=True)
    try:
        await reader.check_format()
        decision = (await reader.latest_decision()).decision
    except StoreFailed:
        raise
    except Exception:
        # A later release has written the history, or a codec fails on it, with any error.
        return stuck
    if decision is not None and decision.held is not None:
        return stuck
    if decision is None or decision.repeatable_since is None:
        return None
    is_stuck = bool(await reader.stuck_reason())
    return RepeatingRun(description.id, began, decision.repeatable_since, is_stuck)


def _state_without_history(reader: WorkflowReader) -> StoredState:
    description = reader.description
    stored = StoredState(description.id, description.state)
    if stored.state != "running":
        return stored
    return stored._replace(is_cleanup=memo.CLEANUP in description.raw_info.memo.fields)


async def _stored_state(reader: WorkflowReader) -> StoredState:
    """Read the facts that decide whether an operator can resume, fail or cancel a run."""
    stored = _state_without_history(reader)
    if stored.state != "running":
        return stored
    error = await reader.stuck_error()
    if reader.has_failing_task:  # do not read the history, which may be undecodable
        return stored._replace(state="stuck")
    latest = await reader.latest_decision()
    if isinstance(error, CodeMismatch):
        return stored._replace(
            state="stuck", held=latest.held, misfit=error.reason, verbs=error.verbs
        )
    if not latest.is_repaired and (latest.held is not None or error is not None):
        return stored._replace(state="stuck", held=latest.held)
    return stored


def _awaited_children(reader: WorkflowReader) -> list[str]:
    """List the ids of the unfinished awaited children. Runs from `free_start` are left out."""
    children = reader.description.raw_description.pending_children
    abandon = ParentClosePolicy.PARENT_CLOSE_POLICY_ABANDON
    return sorted(child.workflow_id for child in children if child.parent_close_policy != abandon)


async def _would_decide_otherwise(run: str, workflow: WorkflowState, worker: WorkerState) -> bool:
    """Return whether replaying the run with this worker's code would change the run.

    That is the case if its next timer would move, or if it would become stuck or stop being stuck.
    As a side effect, update each `Limit` that the run is waiting for to the size that this code
    declares.
    """
    decider = Decider(run, worker, is_silent=True)
    try:
        machine = await decider.feed(workflow, time.time())
    except RunRaised as raised:
        return not raised.held.is_same_problem(workflow.held)
    except RunStuck:
        return True
    else:
        if worker.limits is not None:
            for limit in awaited_limits(machine.open_operations()):
                await worker.limits.resize(limit)
        alarm = None if workflow.last is None else workflow.last.alarm
        return workflow.held is not None or machine.timers.next_due() != alarm
    finally:
        decider.close()


async def _checked_state(reader: WorkflowReader) -> WorkflowState:
    """Read a workflow's state. Raise `RunStuck` if its history is damaged or not effactor's."""
    await reader.check_format()
    try:
        workflow_state = await reader.workflow_state()
    except StoreFailed, RunTooNew:
        # An unreachable server or a newer format does not mean that the history is damaged.
        raise
    except Exception as error:  # a codec may raise anything
        # A plain `LookupError` means that the run was deleted. A subclass such as `KeyError` means
        # a damaged history.
        if type(error) is LookupError:
            raise
        reason = f"it causes {error_text(error)}; {DAMAGED}"
        raise RunStuck(reader.description.id, reason) from None
    check_format(reader.description.id, workflow_state.format)
    return workflow_state


def _journal_with_inbox(workflow_state: WorkflowState, now: float) -> list[JournalEvent]:
    """Return the journal, with the pending inbox items appended as new events.

    We skip signals that effactor did not send, because they cannot make a run stuck.
    """
    journal = list(workflow_state.journal)
    for item in workflow_state.inbox.values():
        number = len(journal)
        if isinstance(item, StartItem):
            journal.append(JournalEvent(number, now, "start", item.name, body=item.body))
        elif isinstance(item, CancelItem):
            journal.append(JournalEvent(number, now, "cancel"))
        elif isinstance(item, SignalItem):
            if not item.is_foreign:
                journal.append(JournalEvent(number, now, "signal", item.name, body=item.body))
        elif isinstance(item, RepairItem):
            continue
        elif item.fate == "outcome" and not workflow_state.in_flight[item.position].is_cancelled:
            journal.append(JournalEvent(number, now, "step", item.position, body=item.body))
    return journal
