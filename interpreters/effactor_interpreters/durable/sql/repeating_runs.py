"""Find the runs that may perform a step again, so that `prune` keeps the replies that they need.

The owner of a run stores the time of its oldest repeatable step in the column `waits`, in the same
commit as the events. So one statement reads a consistent answer, and we need no replay.
"""

import json
import math
from collections.abc import AsyncIterator
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple

from effactor_interpreters.durable.machine.repeatable_steps import SINCE_START
from effactor_interpreters.durable.pruning import RepeatingRun
from effactor_interpreters.durable.records.damage import is_time
from effactor_interpreters.durable.records.events import REPEATABLE, RunWait
from effactor_interpreters.durable.sql.run_formats import IS_READABLE
from effactor_interpreters.durable.sql.statuses import OF_LAST_EVENT
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.records import record_from
from effactor_interpreters.storage.transactions import execute

_PAGE_SIZE: Final = 1000

# We page through one index for all states, so that we cannot miss a run whose state changes between
# two pages. The runs of that age that had ended were pruned just before.
_READ_PAGE: Final = f"""
    SELECT started, id, state, {IS_READABLE},
        (SELECT at FROM effactor_events WHERE run = id AND n = 0),
        (SELECT n {OF_LAST_EVENT}), (SELECT is_settled {OF_LAST_EVENT}),
        (SELECT waits {OF_LAST_EVENT})
    FROM effactor_runs
    WHERE (started, id) > ($1, $2) AND started <= $3
        AND coalesce(state, '') NOT IN ('succeeded', 'failed', 'cancelled')
    ORDER BY started, id LIMIT $4
"""  # noqa: S608 - of constants


class _UnfinishedRun(NamedTuple):
    """A row of `_READ_PAGE`. The last three fields belong to the run's last event."""

    started: float
    id: str
    state: str | None
    is_readable: bool
    journal_began: float | None
    number: int | None
    is_settled: bool | None
    waits: str | None

    def repeatable_since(self) -> float | None:
        """Return when the oldest repeatable step began, or None if the run has no such step."""
        if not self.is_readable:
            return SINCE_START
        if self.number == 0 and not self.is_settled:  # the program has not begun a step yet
            return None
        # An event stays unsettled after `resume`, until a worker has replayed the run.
        if self.state != "running" or not self.is_settled:
            return SINCE_START
        with suppress(ValueError, TypeError, KeyError, RecursionError):
            waits = [record_from(RunWait, fields) for fields in json.loads(self.waits or "")]
            [since] = [wait.due for wait in waits if wait.kind == REPEATABLE]
            if since is None or is_time(since):
                return since
        return SINCE_START  # the column is damaged, or does not say


async def read(database: Database, started_by: float) -> AsyncIterator[RepeatingRun]:
    """Yield those of the runs that started by the time *started_by* that may repeat a step."""
    after = (-math.inf, "")
    while rows := await database.read(partial(execute, _READ_PAGE, *after, started_by, _PAGE_SIZE)):
        runs = [_UnfinishedRun(*row) for row in rows]
        for run in runs:
            step_began = run.repeatable_since()
            if step_began is not None:
                began = run.journal_began
                if began is None or not is_time(began):
                    began = run.started
                yield RepeatingRun(run.id, began, step_began, is_stuck=run.state != "running")
        after = (runs[-1].started, runs[-1].id)
