"""What the views show of ids with rounds. A later round replaces the run, but not these counts."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from effactor_interpreters.durable.damage import readable, unread_count_in
from effactor_interpreters.durable.pages.queries import select
from effactor_interpreters.durable.sql.inbox import IS_USER_SIGNAL

if TYPE_CHECKING:
    from effactor_interpreters.storage.database import Database

_READ_ROUNDS: Final = f"""
    SELECT id, ended, state IN ('running', 'stuck'), failed, failed_at, failure,
        (SELECT count(*) FROM effactor_inbox WHERE run = id AND {IS_USER_SIGNAL}),
        (SELECT waits FROM effactor_events WHERE run = id ORDER BY n DESC LIMIT 1)
    FROM effactor_rounds JOIN effactor_runs ON id = run
"""  # noqa: S608 - of constants
# In this form, no filter makes the planner leave the index of the failures.
_READ_FAILED: Final = f"""
    {_READ_ROUNDS} WHERE failed_at IS NOT NULL AND $1 IN ('', effactor_runs.program)
        AND substr(run, 1, length($2)) = $2
    ORDER BY failed_at DESC LIMIT $3
"""


class RoundsOfId(NamedTuple):
    """The rounds of one id. schema.sql explains the columns."""

    id: str
    ended: int
    is_unfinished: bool
    failed: int
    failed_at: float | None
    failure: str
    signals_in_inbox: int
    waits: str | None

    @property
    def begun(self) -> int:
        """How many rounds have begun, which is the number of the latest round."""
        return self.ended + self.is_unfinished

    @property
    def waiting_signals(self) -> int:
        """How many signals no round has read yet."""
        return self.signals_in_inbox + unread_count_in(self.waits)


async def read_rounds(database: Database, run: str) -> RoundsOfId | None:
    """Read the rounds of an id; None if the id runs only once."""
    rows = await select(database, f"{_READ_ROUNDS} WHERE id = $1", run)
    return readable(RoundsOfId(*rows[0])) if rows else None


async def read_failed_rounds(
    database: Database, program: str, prefix: str, most: int
) -> list[RoundsOfId]:
    """List the ids of which a round has failed, the latest failure first. A filter may be empty."""
    rows = await select(database, _READ_FAILED, program, prefix, most)
    return [readable(RoundsOfId(*row)) for row in rows]
