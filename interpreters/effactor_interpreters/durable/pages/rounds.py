"""Read statistics about rounds: the successive runs of one id, from `signal(..., start=)`.

A later round replaces the run, but these counts remain.
"""

from functools import partial
from typing import Final

from effactor_interpreters.durable.pages.queries import select
from effactor_interpreters.durable.records.damage import readable
from effactor_interpreters.durable.sql import id_search
from effactor_interpreters.durable.sql.statuses import READ_ROUNDS, RoundsOfId
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.transactions import Transaction, execute, execute_many

# We want the query planner to use the index of failed rounds. So we write the program filter in a
# form that cannot use any other index. An index hint can replace this trick if SQLite and Postgres
# get a common syntax for hints.
# https://www.sqlite.org/optoverview.html
_OF_PROGRAM: Final = "failed_at IS NOT NULL AND $1 IN ('', effactor_runs.program)"
_READ_FAILED: Final = f"{READ_ROUNDS} WHERE {_OF_PROGRAM} ORDER BY failed_at DESC LIMIT $2"
_READ_FAILED_OF_ID: Final = f"{READ_ROUNDS} WHERE {_OF_PROGRAM} AND id = $2"
_READ_LATEST_FAILED: Final = """
    SELECT run, $1 IN ('', (SELECT program FROM effactor_runs WHERE id = run)) FROM effactor_rounds
    WHERE failed_at IS NOT NULL ORDER BY failed_at DESC LIMIT $2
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
    if prefix:
        return await database.read(partial(_search_failed, program, prefix, most))
    rows = await select(database, _READ_FAILED, program, most)
    return [readable(RoundsOfId(*row)) for row in rows]


def _search_failed(program: str, prefix: str, most: int) -> Transaction[list[RoundsOfId]]:
    def read_latest(limit: int) -> Transaction[list[id_search.Candidate]]:
        rows = yield from execute(_READ_LATEST_FAILED, program, limit)
        return [
            id_search.Candidate(run, bool(is_of_program) and str(run).startswith(prefix))
            for run, is_of_program in rows
        ]

    by_prefix = partial(id_search.ids_with_prefix, prefix)
    by_program = partial(id_search.ids_of, "", program)
    ids = yield from id_search.narrow(read_latest, [by_prefix, by_program], most)
    wanted = [(program, run) for run in ids if run.startswith(prefix)]
    rows = yield from execute_many(_READ_FAILED_OF_ID, wanted)
    found = [readable(RoundsOfId(*row)) for row in rows]
    return sorted(found, key=lambda rounds: rounds.failed_at or 0.0, reverse=True)[:most]
