"""Detect a worker on the same task queue that uses a different `store=`.

Any worker can get any step. With two stores, an actor would have two states, and a limit two sets
of permits. So a worker's name ends with a hash of its store's identity. For a few minutes, a new
worker watches the names of the workers that poll its queue.

Invariant: a worker counts only if we see it poll again. Temporal still lists a worker for minutes
after it has ended, and that must not block a switch to a new store.

Rejected: checking before the worker starts. An idle worker polls only once a minute, so each start
after a change of store would have to wait that long.
"""

import asyncio
from contextlib import suppress
from hashlib import blake2b
from typing import Final

from effactor_interpreters.durable.temporal.connection import TemporalConnection
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.errors import StoreFailed

# The text between a worker's name and the hash that identifies its store. Do not change it, because
# workers of other effactor releases search for it.
_MARK: Final = " with the store "
_INTERVAL: Final = 2.0  # seconds between two checks
# How many times we check for other workers. The checks span three minutes, in which even an idle
# worker polls the task queue at least twice.
_MAX_CHECKS: Final = 90
_MARK_BYTES: Final = 8


async def mark_of(database: Database) -> str:
    """Return the suffix for a worker's name that identifies its store *database*."""
    identity = await database.identity()
    return _MARK + blake2b(identity.encode(), digest_size=_MARK_BYTES).hexdigest()


async def worker_with_another_store(connection: TemporalConnection, mark: str) -> str | None:
    """Return the name of a live worker on our task queue that uses another store, or None.

    Each worker's name ends with a hash of its store. *mark* is that suffix for our own store.
    """
    first_polls: dict[str, int] = {}
    for _ in range(_MAX_CHECKS):
        await asyncio.sleep(_INTERVAL)
        # Ignore server outages, because our Temporal worker already reports them.
        with suppress(StoreFailed):
            for name, polled_at in (await connection.latest_polls()).items():
                is_other = _MARK in name and not name.endswith(mark)
                if is_other and polled_at > first_polls.setdefault(name, polled_at):
                    return name.rpartition(_MARK)[0]
    return None
