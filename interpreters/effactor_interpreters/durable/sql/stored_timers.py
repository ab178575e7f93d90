"""Read when a run's timers were due under the code that has last continued it, for `check`."""

from typing import Final

from effactor_interpreters.durable.engine import StoredTimers
from effactor_interpreters.durable.records.damage import is_time, waits_in
from effactor_interpreters.durable.sql.journal import UNREAD
from effactor_interpreters.storage.transactions import Transaction, execute

_READ: Final = """
    SELECT wake, (SELECT waits FROM effactor_events WHERE run = $1 AND n = $2)
    FROM effactor_runs WHERE id = $1 AND state = 'running'
"""


def read(run: str, last_event: int) -> Transaction[StoredTimers | None]:
    """Return the timers that were open after *last_event*, or None if the run is not running."""
    rows = yield from execute(_READ, run, last_event)
    if not rows:
        return None
    wake, stored_waits = rows[0]
    listed = [wait.due for wait in waits_in(stored_waits) if wait.kind != UNREAD]
    return StoredTimers.of_waits(listed, wake if is_time(wake) else None)
