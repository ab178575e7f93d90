"""The replicas: the processes that perform the runs of a database."""

import math
from typing import Final, NamedTuple

from effactor_interpreters.durable.pages.queries import select
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.transactions import Row

_READ_REPLICAS: Final = """
    SELECT name, expires - {NOW}, (SELECT count(*) FROM effactor_runs WHERE owner = name),
        programs, only_programs
    FROM effactor_replicas ORDER BY name
"""
_HAS_LEASE: Final = "SELECT expires > {NOW} FROM effactor_replicas WHERE name = $1"
# A client can start runs before the first worker has stored the name of the service.
_READ_SERVICE_AND_FIRST_RUN: Final = """
    SELECT (SELECT min(name) FROM effactor_service), (SELECT min(id) FROM effactor_runs),
        (SELECT min(kind) FROM effactor_actors)
"""


class ListedReplica(NamedTuple):
    """A replica, as the page shows it.

    Attributes:
        lease_left: Seconds until its lease expires, negative if it has expired; None on SQLite.
        runs: How many runs it has in memory.
        workflows: The names of the workflows that it runs.
        has_only: Whether it was restricted to these workflows with `only=`.
    """

    name: str
    is_living: bool
    lease_left: float | None
    runs: int
    workflows: list[str]
    has_only: bool


async def read_replicas(database: Database) -> list[ListedReplica]:
    """List the replicas, including dead replicas whose runs nobody has taken over yet."""
    replicas = [_replica_of(row) for row in await select(database, _READ_REPLICAS)]
    is_living = _is_file_owned(database)
    if is_living is None:
        return replicas
    return [each._replace(is_living=is_living, lease_left=None) for each in replicas]


async def is_alive(database: Database, replica: str) -> bool:
    """Return whether `read_replicas` would list *replica* as living."""
    rows = await select(database, _HAS_LEASE, replica)
    is_owned = _is_file_owned(database)
    return any(has_lease if is_owned is None else is_owned for [has_lease] in rows)


def _is_file_owned(database: Database) -> bool | None:
    """Return whether a worker holds the lock of an SQLite file; None if replicas have leases."""
    if isinstance(database, SqliteDatabase) and not database.is_server:
        return database.has_owner()
    return None


async def has_workflows(database: Database) -> bool:
    """Return whether the database needs a worker. It does not if its service has only actors."""
    [[service, first_run, first_kind]] = await select(database, _READ_SERVICE_AND_FIRST_RUN)
    # The name of a service is empty if its `Durable` has no workflows. But a service that has only
    # actors may have a name too.
    return first_run is not None or (bool(service) and first_kind is None)


def _replica_of(row: Row) -> ListedReplica:
    name, left, runs, known, only = row
    names = known if only is None else only
    return ListedReplica(
        name,
        is_living=left > 0,
        lease_left=left if math.isfinite(left) else None,
        runs=runs,
        workflows=names.split() if isinstance(names, str) else [],
        has_only=only is not None,
    )
