"""Lists of workflows, from Temporal's visibility store.

That store cannot sort on all databases, and knows only the start of a run's latest workflow. So we
query a superset of the matching runs, and filter and sort them here.
"""

import re
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from typing import Final, NamedTuple

from temporalio.api.workflowservice.v1 import ListWorkflowExecutionsRequest

from effactor_interpreters.durable.engine import RunFilter
from effactor_interpreters.durable.temporal.connection import TemporalConnection
from effactor_interpreters.durable.temporal.executions import CLOSED, ClosedStatus, Execution
from effactor_interpreters.durable.temporal.memo import start_of_run
from effactor_interpreters.runtime.system.run_status import State


def _names(statuses: Iterable[ClosedStatus]) -> str:
    return ", ".join(f"'{status.name}'" for status in statuses)


# We name the closed statuses, because a server refuses the name of an open one that it lacks.
UNFINISHED: Final = f"ExecutionStatus NOT IN ({_names(CLOSED.values())})"
ALL: Final = "ExecutionStatus != 'ContinuedAsNew'"
# Matches a queue's name up to the first character that no query can express. The server escapes
# quotes, backslashes and control characters once more, and then finds nothing. Once it stops that,
# we can escape any name. See `escapeCharMap` and `ParseSqlValue` in:
# https://github.com/temporalio/temporal/tree/3d5633b060526deb3c357ed5158a7518b1004c45/common/persistence/visibility/store
_SEARCHABLE: Final = re.compile(r"""[^'"\\\x00-\x1f]*""")
# Matches text that is safe without escaping in the queries of every visibility store.
_PLAIN: Final = re.compile(r"[\w./:-]*", re.ASCII)
# How far we extend a query's time range, because visibility stores differ in how they round times.
_ROUNDING: Final = timedelta(seconds=1)
# We clamp query times to this range, because Temporal rejects extreme dates.
_FIRST_TIME: Final = datetime(1971, 1, 1, tzinfo=UTC)
_LAST_TIME: Final = datetime(2200, 1, 1, tzinfo=UTC)
_PAGE_SIZE: Final = 1000


class ListedRun(NamedTuple):
    """A run's sort key in a listing."""

    started: datetime
    id: str


def _searchable_part(queue: str) -> str:
    part: str = _SEARCHABLE.findall(queue)[0]
    return part


def _query_of(queue: str, condition: str) -> str:
    """Return a query for *condition* in *queue*. It may also find workflows of other queues."""
    part = _searchable_part(queue)
    if part == queue:
        return f"TaskQueue = '{queue}' AND {condition}"
    return f"TaskQueue STARTS_WITH '{part}' AND {condition}" if part else condition


async def list_workflows(connection: TemporalConnection, condition: str) -> list[Execution]:
    """List the workflow executions of our queue that match *condition*, oldest first."""
    request = ListWorkflowExecutionsRequest(
        namespace=connection.namespace,
        query=_query_of(connection.queue, condition),
        page_size=_PAGE_SIZE,
    )
    workflows: list[Execution] = []
    while True:
        async with connection.client(None) as client:
            page = await client.workflow_service.list_workflow_executions(request, retry=True)
        ours = [info for info in page.executions if info.task_queue == connection.queue]
        workflows += [Execution(client, info) for info in ours]
        if not page.next_page_token:
            return sorted(workflows, key=lambda workflow: workflow.start_time)
        request.next_page_token = page.next_page_token


async def count_unfinished(connection: TemporalConnection) -> int:
    """Count the runs of our queue that have not ended."""
    if _searchable_part(connection.queue) != connection.queue:
        return len(await list_workflows(connection, UNFINISHED))
    async with connection.client() as client:
        return (await client.count_workflows(_query_of(connection.queue, UNFINISHED))).count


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


def _in_state(state: State | None) -> str:
    if state is None:
        return ALL
    if state in {"running", "stuck"}:
        return UNFINISHED
    statuses = [status for status in CLOSED.values() if status.state == state]
    return f"ExecutionStatus IN ({_names(statuses)})"


def _conditions(selection: RunFilter) -> list[str]:
    conditions = [_in_state(selection.state)]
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
