"""Puts each shareable transaction on Postgres into a batch, as if the pool were always busy.

Batches form only under load, so most tests would never meet one. `make test-batches` and
`make campaign-sql` set the variable below. pytest and the launchers of worker processes obey it.
"""

import asyncio
import os
from collections.abc import Callable, Coroutine
from typing import Any, Final

from effactor_interpreters.storage.postgres.batches import Batch

type Attempt = Callable[[Batch], Coroutine[Any, Any, None]]

VARIABLE: Final = "EFFACTOR_FORCE_BATCHES"
_SYNTAX_ERROR: Final = "42601"
_TIME_TO_JOIN: Final = 0.002  # seconds; without it, most batches would have one member


def force_if_requested() -> None:
    if not os.environ.get(VARIABLE):
        return
    # Imported here, because some launchers also start programs that must not have loaded effactor.
    from effactor_interpreters.storage.postgres import database as postgres
    from effactor_interpreters.storage.postgres import driver
    from effactor_interpreters.storage.postgres.batches import Batcher
    from effactor_interpreters.storage.postgres.sqlstates import sqlstate_of

    def forcing_batcher(_connections: int, attempt: Attempt) -> Batcher:
        async def attempt_after_a_moment(batch: Batch) -> None:
            await asyncio.sleep(_TIME_TO_JOIN)
            await attempt(batch)

        return Batcher(0, attempt_after_a_moment)

    fetch = driver._fetch

    async def checked_fetch(*arguments: Any) -> object:
        try:
            return await fetch(*arguments)
        except Exception as error:
            # The members would run alone, so no test would notice SQL that only works alone.
            if sqlstate_of(error) == _SYNTAX_ERROR:
                os.abort()
            raise

    vars(postgres).update(Batcher=forcing_batcher)
    vars(driver).update(_fetch=checked_fetch)
