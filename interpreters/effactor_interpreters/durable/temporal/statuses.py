"""`StatusReader`: builds the `RunStatus` of a run from its description, memo and history."""

from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from typing import Final, final

from temporalio.client import WorkflowFailureError
from temporalio.exceptions import ApplicationError, TerminatedError

from effactor_interpreters.durable.engine import (
    RunFilter,
    decode_progress,
    with_exception,
)
from effactor_interpreters.durable.records.formats import RunTooNew
from effactor_interpreters.durable.temporal import listing, memo
from effactor_interpreters.durable.temporal.connection import TemporalConnection
from effactor_interpreters.durable.temporal.executions import Execution
from effactor_interpreters.durable.temporal.history import WorkflowReader
from effactor_interpreters.durable.temporal.limits import StoredLimits
from effactor_interpreters.durable.temporal.run_format import (
    is_readable,
    is_too_new,
    why_unreadable,
)
from effactor_interpreters.durable.temporal.workflow_state import WorkflowDecision
from effactor_interpreters.runtime.system.run_status import RunStatus
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.values import Values

_PAUSED: Final = "it is paused in Temporal, and continues after `temporal workflow unpause`"


@final
class StatusReader:
    """Reads the statuses of one task queue's runs. It needs no worker."""

    def __init__(
        self, connection: TemporalConnection, values: Values, limits: StoredLimits | None
    ) -> None:
        self._connection = connection
        self._values = values
        self._limits = limits

    async def status(self, run: str) -> RunStatus:
        reader = await WorkflowReader.of(self._connection, run)
        await refuse_later_format(reader)
        return await self._status_of(reader)

    async def _status_of(self, reader: WorkflowReader) -> RunStatus:
        description = reader.description
        run_format = await reader.run_format()
        if not is_readable(run_format):
            return await _status_of_unreadable(description, run_format)
        status = replace(
            await _basic_status(description),
            progress=decode_progress(await memo.progress_of(description), self._values),
            unread_signals=await memo.unread_at_end(description),
        )
        if status.state == "running":
            status = await _with_latest_decision(status, reader, self._connection)
            if description.is_paused and status.state == "running":
                return replace(status, reason=_PAUSED)
            return await self._with_own_permit_reason(status)
        if description.is_terminated:
            status = replace(status, unread_signals=await _unread_when_terminated(reader))
        if status.state == "failed" or description.is_terminated:
            return await self._with_reason_of_end(status, description.run_id)
        return status

    async def _with_own_permit_reason(self, status: RunStatus) -> RunStatus:
        if self._limits is not None and status.state == "running" and status.waits:
            # All else in a status comes from Temporal, and stays readable while the store fails.
            with suppress(StoreFailed):
                return replace(status, reason=await self._limits.own_permit_reason(status.id))
        return status

    async def _with_reason_of_end(self, status: RunStatus, execution: str) -> RunStatus:
        try:
            async with self._connection.workflow(status.id, execution) as handle:
                await handle.result(follow_runs=False)
        except WorkflowFailureError as error:
            cause = error.cause
            if isinstance(cause, ApplicationError) and len(cause.details) > 1:
                # Read the reason from the error's details. If the client has a payload codec, the
                # error's message omits the reason, because messages are not encrypted.
                _, reason, *later = cause.details
                traceback = later[0] if later else ""
                return replace(status, reason=str(reason), traceback=str(traceback))
            reason = cause.message if isinstance(cause, TerminatedError) else str(cause)
            return replace(status, reason=reason)
        return status

    async def statuses(self, selection: RunFilter) -> list[RunStatus]:
        """Return the status of each selected run, in the order of their start."""
        statuses: list[RunStatus] = []
        for listed in await listing.list_runs(self._connection, selection):
            if len(statuses) == selection.limit:
                break
            with suppress(LookupError):  # the run was deleted meanwhile
                reader = await WorkflowReader.of(self._connection, listed.id)
                if selection.program in {None, reader.description.workflow_type}:
                    try:
                        status = await self._status_of(reader)
                    except RunTooNew as error:  # a later release has just written to the run
                        status = await _status_of_unreadable(reader.description, error.format)
                    if selection.state in {None, status.state}:
                        # Use the listing's start time, which may be rounded, because pagination
                        # compares against that value.
                        statuses.append(replace(status, started=listed.started))
        return statuses


async def refuse_later_format(reader: WorkflowReader) -> None:
    run_format = await reader.run_format()
    if is_too_new(run_format):
        raise RunTooNew(reader.description.id, run_format)


async def _basic_status(workflow: Execution) -> RunStatus:
    """Return a status with only the fields that are readable in every format version."""
    return RunStatus(
        workflow.id,
        str(await workflow.memo_value(memo.CALL, workflow.workflow_type)),
        workflow.state,
        started=await memo.start_of_run(workflow),
        changed=workflow.close_time or workflow.start_time,
        waits=(),
        reason="",
    )


async def _status_of_unreadable(workflow: Execution, run_format: int) -> RunStatus:
    status = replace(await _basic_status(workflow), reason=why_unreadable(run_format))
    if status.state == "running" and not is_too_new(run_format):
        return replace(status, state="stuck")
    return status


async def _unread_when_terminated(reader: WorkflowReader) -> tuple[str, ...]:
    """Read the unread signals from the history, because the workflow could not write its memo."""
    try:
        latest = await reader.latest_decision()
    except StoreFailed:
        raise
    except Exception:
        # The run may have been terminated because a codec fails on its history, with any error.
        return ()
    return latest.unread_signals


async def _is_stuck(reader: WorkflowReader) -> bool:
    if reader.description.state != "running":
        return False
    await refuse_later_format(reader)
    return bool(await reader.stuck_reason()) or (await reader.latest_decision()).held is not None


async def _waits_of(decision: WorkflowDecision, connection: TemporalConnection) -> tuple[str, ...]:
    """Describe what the run is waiting for, and add a remark to each child that is stuck."""
    waits = list(decision.waits)
    for index, child in enumerate(decision.children_of_waits):
        with suppress(LookupError, RunTooNew):  # the child is deleted or unreadable
            if child and await _is_stuck(await WorkflowReader.of(connection, child)):
                waits[index] += ", which is stuck"
    return tuple(waits)


async def _with_latest_decision(
    status: RunStatus, reader: WorkflowReader, connection: TemporalConnection
) -> RunStatus:
    """Add an unfinished run's waits, unread signals and stuck reason to *status*."""
    reason = await reader.stuck_reason()
    if reason:
        status = replace(status, state="stuck", reason=reason)
        if reader.has_failing_task:
            # Return without the latest decision. It is in the history, and we might be unable to
            # decode the history.
            return status
    latest = await reader.latest_decision()
    decision = latest.decision
    if latest.held is not None and not reason:
        status = with_exception(status, latest.held)
    if decision is not None:
        status = replace(status, changed=datetime.fromtimestamp(decision.at, UTC))
        if not reason:
            status = replace(status, waits=await _waits_of(decision, connection))
    return replace(status, unread_signals=latest.unread_signals)
