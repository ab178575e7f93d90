"""SQL for the `format` column, which keeps older releases away from runs that they cannot read.

`durable/records/formats.py` has the rules. An earlier release never claims a run of a later format.
Each replica's row says which formats it reads, so that no run waits for a replica that will not try
it.
"""

from collections.abc import Iterable
from typing import Final

from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.formats import (
    FIRST_FORMAT,
    FORMAT,
    RunTooNew,
    format_of,
    format_of_value,
)
from effactor_interpreters.storage.transactions import Transaction, execute

# The largest plausible format version. A larger value means a damaged row, not a future release.
_LARGEST_FORMAT: Final = 9999


def is_readable_by(latest_format: str) -> str:
    """Return an SQL condition that is true if a release can read the run.

    *latest_format* is an SQL expression for the newest format that the release supports.
    """
    return f"format NOT BETWEEN {latest_format} + 1 AND {_LARGEST_FORMAT}"


IS_READABLE: Final = is_readable_by(str(FORMAT))
"""An SQL condition that is true if this release can read the run."""

LATER_FORMAT: Final = f"CASE WHEN {IS_READABLE} THEN NULL ELSE format END"
"""An SQL expression that is NULL if this release can read the run, and its format otherwise."""


def upgrade_format(run: str, events: Iterable[JournalEvent]) -> Transaction[None]:
    """Increase the run's format number if *events* need a newer format.

    Call this in the transaction that stores the events.
    """
    return _raise_format(run, format_of(events))


def upgrade_format_for_signal(run: str, body: str) -> Transaction[None]:
    """Keep the releases that cannot read the value of a signal away from its run.

    Call this in the transaction that puts the signal into the inbox.
    """
    return _raise_format(run, format_of_value(str(body)))  # a damaged row may hold no text


def _raise_format(run: str, needed: int) -> Transaction[None]:
    if needed > FIRST_FORMAT:
        sql = "UPDATE effactor_runs SET format = $2 WHERE id = $1 AND format < $2"
        yield from execute(sql, run, needed)


def require_readable(run: str) -> Transaction[None]:
    """Lock a run, and raise `RunTooNew` if this release cannot read it."""
    sql = f"SELECT {LATER_FORMAT} FROM effactor_runs WHERE id = $1 {{FOR_UPDATE}}"  # noqa: S608 - of constants
    for [later_format] in (yield from execute(sql, run)):
        if later_format is not None:
            raise RunTooNew(run, later_format)
