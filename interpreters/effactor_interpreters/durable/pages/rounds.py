"""Read statistics about rounds: the successive runs of one id, from `signal(..., start=)`.

A later round replaces the run, but these counts remain.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from effactor_interpreters.durable.pages.queries import select
from effactor_interpreters.durable.records.damage import readable
from effactor_interpreters.durable.sql.statuses import READ_ROUNDS, RoundsOfId

if TYPE_CHECKING:
    from effactor_interpreters.storage.database import Database

# We want the query planner to use the index of failed rounds. So we write the program and prefix
# filters in forms that cannot use any other index. An index hint can replace this trick if SQLite
# and Postgres get a common syntax for hints.
# https://www.sqlite.org/optoverview.html
_READ_FAILED: Final = f"""
    {READ_ROUNDS} WHERE failed_at IS NOT NULL AND $1 IN ('', effactor_runs.program)
        AND substr(run, 1, length($2)) = $2
    ORDER BY failed_at DESC LIMIT $3
"""


async def read_rounds(database: Database, run: str) -> RoundsOfId | None:
    """Read the round statistics for the id *run*, or None if it has no rounds."""
    rows = await select(database, f"{READ_ROUNDS} WHERE id = $1", run)
    return readable(RoundsOfId(*rows[0])) if rows else None


async def read_failed_rounds(
    database: Database, program: str, prefix: str, most: int
) -> list[RoundsOfId]:
    """List the ids that have had a failed round, latest failure first.

    An empty *program* or *prefix* matches everything.
    """
    rows = await select(database, _READ_FAILED, program, prefix, most)
    return [readable(RoundsOfId(*row)) for row in rows]
