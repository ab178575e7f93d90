"""Puts each shareable transaction on Postgres into a batch, as if the pool were always busy.

Batches form only under load, so most tests would never meet one. `make test-batches` and
`make campaign-sql` set the variable below. pytest and the launchers of worker processes obey it.
"""

from __future__ import annotations

import asyncio
import os
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from effactor_interpreters.storage.postgres_batches import Batch

VARIABLE: Final = "EFFACTOR_FORCE_BATCHES"
_TIME_TO_JOIN: Final = 0.002  # seconds; without it, most batches would have one member


def force_if_requested() -> None:
    if not os.environ.get(VARIABLE):
        return
    # Imported here, because some launchers also start programs that must not have loaded effactor.
    from effactor_interpreters.storage.postgres import PostgresDatabase
    from effactor_interpreters.storage.postgres_batches import Batcher

    attempt_batch = PostgresDatabase._attempt_batch

    async def attempt_after_a_moment(database: PostgresDatabase, batch: Batch) -> None:
        await asyncio.sleep(_TIME_TO_JOIN)
        await attempt_batch(database, batch)

    def always(_batcher: Batcher) -> bool:
        return True

    setattr(PostgresDatabase, "_attempt_batch", attempt_after_a_moment)  # noqa: B010 - for the type checkers
    setattr(Batcher, "_should_share", always)  # noqa: B010 - likewise
