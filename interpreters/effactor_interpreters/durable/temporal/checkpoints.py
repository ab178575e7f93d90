"""The checkpoints of runs on Temporal. They are in the `store=` database, not in the history.

Invariants:

* Right before each checkpoint runs, the server confirms that this worker still has the activity. So
  a worker that was paused or disconnected cannot continue a step that another worker has taken.
* `prune_checkpoints` keeps the checkpoints of every run that the server has, in any task queue.
"""

import math
import time
from collections.abc import Container
from functools import cache, partial
from typing import final

from temporalio.client import AsyncActivityCancelledError
from temporalio.service import RPCError

from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.records.formats import rules_of
from effactor_interpreters.durable.records.step_errors import StepStuck
from effactor_interpreters.durable.temporal.connection import TemporalConnection, is_not_found
from effactor_interpreters.durable.temporal.workflow_state import Heartbeat, StepItem
from effactor_interpreters.storage import checkpoints
from effactor_interpreters.storage.checkpoints import CheckpointRow, ListedCheckpoint
from effactor_interpreters.storage.database import Database


class ActivityEnded(Exception):
    """The server has given the step to another worker, or has cancelled it."""


def checkpoint_prefix(connection: TemporalConnection) -> str:
    """Return the prefix for our run ids in the checkpoint table.

    It contains a tab, so it cannot collide with the id of a run on the SQL engine.
    """
    return f"{connection.namespace}\t"


@final
class TemporalCheckpoints:
    """A `CheckpointTable` for one activity. Without a database, the run is stuck.

    A run of format 6 instead stores nothing, and gets a warning.

    Attributes:
        has_progress: Whether this activity has stored a checkpoint.
        confirmed_at: When `check_owner` last sent a heartbeat, by the monotonic clock.
    """

    def __init__(
        self,
        connection: TemporalConnection,
        database: Database | None,
        run: str,
        token: bytes,
        run_format: int,
    ) -> None:
        self.worker: str = ""
        self.has_progress: bool = False
        self.confirmed_at: float = -math.inf
        self._connection = connection
        self._database = database
        self._run = checkpoint_prefix(connection) + run
        self._token = token
        self._rules = rules_of(run_format)

    async def list_checkpoints(self, work: str) -> list[ListedCheckpoint]:
        if self._database is None and self._rules.requires_checkpoint_store:
            raise StepStuck(
                "a step makes a checkpoint or runs an agent, which needs a database on Temporal; "
                'give each worker the same Durable(..., store="postgresql://...")'
            )
        if self._database is None:
            _warn_once(self._connection.path)
            return []
        return await self._database.read(partial(checkpoints.list_of_work, self._run, work))

    async def read(self, work: str, path: str) -> str | None:
        if self._database is None:
            return None
        return await self._database.read(partial(checkpoints.read_body, self._run, work, path))

    async def write(self, row: CheckpointRow) -> str:
        """Store a checkpoint unless it is already stored, and return the stored outcome."""
        if self._database is None:
            return row.body
        insert = partial(checkpoints.insert, self._run, row)
        body = await self._database.write(insert, is_one_statement=True, is_repeatable=True)
        self.has_progress = True
        return body

    async def delete(self, work: str, path: str) -> None:
        if self._database is not None:
            delete = partial(checkpoints.delete, self._run, work, path)
            await self._database.write(delete, is_one_statement=True, is_repeatable=True)

    async def check_owner(self) -> None:
        """Raise `ActivityEnded` unless the server confirms that we still have this activity.

        We send the heartbeat through the client, because `activity.heartbeat` does not wait for the
        response.
        """
        async with self._connection.client() as client:
            handle = client.get_async_activity_handle(task_token=self._token)
            self.confirmed_at = time.monotonic()
            try:
                await handle.heartbeat(*Heartbeat("waiting", 0.0, self.has_progress))
            except AsyncActivityCancelledError:
                raise ActivityEnded from None
            except RPCError as error:
                if is_not_found(error):
                    raise ActivityEnded from None
                raise


@cache
def _warn_once(path: str) -> None:
    LOG.warning(
        "the runs of %s store no checkpoints, so a repeated step makes all its calls again, also "
        'those of agents; write Durable(..., store="postgresql://...")',
        path,
    )


async def record_resume(
    connection: TemporalConnection, database: Database, run: str, step: StepItem, now: float
) -> None:
    """Let *step* pass the stop at which an operator has resumed its run."""
    name = checkpoint_prefix(connection) + run
    record = partial(checkpoints.record_resume, name, step.position, step.stop, now)
    await database.write(record, is_one_statement=True, is_repeatable=True)


async def prune_checkpoints(
    connection: TemporalConnection, database: Database, before: float, deleted: Container[str]
) -> None:
    """Delete the old checkpoints of the runs in *deleted*, and of runs that no longer exist."""
    prefix = checkpoint_prefix(connection)
    for name in await database.read(partial(checkpoints.idle_runs, prefix, before)):
        run = name.removeprefix(prefix)
        if run in deleted or not await _exists(connection, run):
            delete = partial(checkpoints.delete_of_runs, [name])
            await database.write(delete, is_one_statement=True, is_repeatable=True)


async def _exists(connection: TemporalConnection, run: str) -> bool:
    try:
        await connection.describe(run)
    except LookupError:
        return False
    return True
