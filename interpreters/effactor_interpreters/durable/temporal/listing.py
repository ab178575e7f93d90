"""Lists of workflows, from Temporal's visibility store.

That store cannot sort on all databases, and knows only the start of a run's latest workflow. So we
query a superset of the matching runs, and filter and sort them here.
"""

from __future__ import annotations

import json
import re
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor_interpreters.durable.temporal.memo import start_of_run

if TYPE_CHECKING:
    from temporalio.client import WorkflowExecution

    from effactor_interpreters.durable.engine import RunFilter
    from effactor_interpreters.durable.records.events import State
    from effactor_interpreters.durable.temporal.connection import TemporalConnection

RUNNING: Final = "ExecutionStatus = 'Running'"
ALL: Final = "ExecutionStatus != 'ContinuedAsNew'"
_IN_STATE: Final[dict[State | None, str]] = {
    None: ALL,
    "running": RUNNING,
    "stuck": RUNNING,
    "succeeded": "ExecutionStatus = 'Completed'",
    "failed": "ExecutionStatus IN ('Failed', 'TimedOut')",
    "cancelled": "ExecutionStatus IN ('Canceled', 'Terminated')",
}
# Matches text that is safe without escaping in the queries of every visibility store.
_PLAIN: Final = re.compile(r"[\w./:-]*", re.ASCII)
# How far we extend a query's time range, because visibility stores differ in how they round times.
_ROUNDING: Final = timedelta(seconds=1)
# We clamp query times to this range, because Temporal rejects extreme dates.
_FIRST_TIME: Final = datetime(1971, 1, 1, tzinfo=UTC)
_LAST_TIME: Final = datetime(2200, 1, 1, tzinfo=UTC)


class ListedRun(NamedTuple):
    """A run's sort key in a listing."""

    started: datetime
    id: str


def query_of(connection: TemporalConnection, condition: str) -> str:
    """Return a query for the workflows in our task queue that match *condition*."""
    return f"TaskQueue = {json.dumps(connection.queue)} AND {condition}"


async def list_workflows(connection: TemporalConnection, condition: str) -> list[WorkflowExecution]:
    """List workflow executions, oldest first. A run gets a new execution with each `Again`."""
    async with connection.client(None) as client:
        listed = client.list_workflows(query_of(connection, condition))
        workflows = [workflow async for workflow in listed]
    return sorted(workflows, key=lambda workflow: workflow.start_time)


async def list_runs(connection: TemporalConnection, selection: RunFilter) -> list[ListedRun]:
    """List the runs that may match *selection*.

    The caller must still check their state and program, and apply the limit.
    """
    workflows = await list_workflows(connection, " AND ".join(_conditions(selection)))
    latest = {workflow.id: workflow for workflow in workflows}
    runs = [
        ListedRun(await start_of_run(workflow), run)
        for run, workflow in latest.items()
        if run.startswith(selection.prefix)
    ]
    if selection.since is not None:
        runs = [run for run in runs if run.started >= selection.since]
    if selection.after is not None:
        last = ListedRun(selection.after.started, selection.after.id)
        runs = [run for run in runs if run > last]
    return sorted(runs)


def _conditions(selection: RunFilter) -> list[str]:
    conditions = [_IN_STATE[selection.state]]
    if selection.program and _PLAIN.fullmatch(selection.program):
        conditions.append(f"WorkflowType = '{selection.program}'")
    # Query only the part of the prefix before the first character that would need escaping.
    plain_prefix = _PLAIN.findall(selection.prefix)[0]
    if plain_prefix:
        conditions.append(f"WorkflowId STARTS_WITH '{plain_prefix}'")
    previous = None if selection.after is None else selection.after.started
    for earliest in selection.since, previous:
        if earliest is not None and earliest > _FIRST_TIME:
            bound = min(earliest, _LAST_TIME).astimezone(UTC) - _ROUNDING
            conditions.append(f"StartTime >= '{bound:%Y-%m-%dT%H:%M:%SZ}'")
    return conditions
