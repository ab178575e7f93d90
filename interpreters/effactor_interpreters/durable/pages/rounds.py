"""What the views show of ids with rounds. A later round replaces the run, but not these counts."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from effactor_interpreters.durable.damage import readable
from effactor_interpreters.durable.pages.queries import select
from effactor_interpreters.durable.sql.statuses import READ_ROUNDS, RoundsOfId

if TYPE_CHECKING:
    from effactor_interpreters.storage.database import Database

# In this form, no filter makes the planner leave the index of the failures.
_READ_FAILED: Final = f"""
    {READ_ROUNDS} WHERE failed_at IS NOT NULL AND $1 IN ('', effactor_runs.program)
        AND substr(run, 1, length($2)) = $2
    ORDER BY failed_at DESC LIMIT $3
"""


async def read_rounds(database: Database, run: str) -> RoundsOfId | None:
    """Read the rounds of an id; None if the id runs only once."""
    rows = await select(database, f"{READ_ROUNDS} WHERE id = $1", run)
    return readable(RoundsOfId(*rows[0])) if rows else None


async def read_failed_rounds(
    database: Database, program: str, prefix: str, most: int
) -> list[RoundsOfId]:
    """List the ids of which a round has failed, the latest failure first. A filter may be empty."""
    rows = await select(database, _READ_FAILED, program, prefix, most)
    return [readable(RoundsOfId(*row)) for row in rows]
