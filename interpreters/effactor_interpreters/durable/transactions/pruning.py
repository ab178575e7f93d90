"""`prune_records`: delete the transaction records that no step will look for again.

Invariant: we read the records first, and their runs afterwards. So if a run is unknown, has ended
or has another secret, it is done with these records. It cannot be a run that has yet to start.
"""

import time
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Protocol

from effactor_interpreters.durable.records.formats import RunTooNew
from effactor_interpreters.durable.transactions.records import RecordKey, Records
from effactor_interpreters.storage.values import from_json

if TYPE_CHECKING:
    from effactor_interpreters.durable.engine import Engine
    from effactor_interpreters.durable.records.steps import JournalName


class RecordDatabase(Protocol):
    """Access to the user's database through SQLAlchemy or Django."""

    async def __call__[A](self, journal: JournalName, action: Callable[[Records], A], /) -> A:
        """Call *action* with the records of *journal* in a short transaction, and commit."""
        ...


async def prune_records(engine: Engine, commit: RecordDatabase, seconds: float) -> int:
    """Delete the unused records that are older than *seconds*, and return how many."""
    before = time.time() - seconds
    journal = await engine.journal_name()
    count = 0
    after = ""
    while page := await commit(journal, partial(Records.read_old, before=before, after=after)):
        if unused := await unused_keys(engine, page):
            count += await commit(journal, partial(Records.delete, keys=unused))
        after = page[-1].key
    return count


async def unused_keys(engine: Engine, records: list[RecordKey]) -> list[str]:
    """Return the keys of those *records* whose runs will never repeat their steps."""
    runs = dict.fromkeys(record.run for record in records)
    secrets = {run: await _secret_of(engine, run) for run in runs}
    return [record.key for record in records if _is_unused(record.seed, secrets[record.run])]


def _is_unused(label: str, secret_of_run: str | None) -> bool:
    return secret_of_run is not None and not secret_of_run.startswith(label)


async def _secret_of(engine: Engine, run: str) -> str | None:
    """Return the run's current secret.

    Return "" if the run has ended or does not exist, and None if only a later release can read it.
    """
    try:
        is_unfinished = (await engine.status(run)).state in {"running", "stuck"}
        snapshot = await engine.snapshot(run) if is_unfinished else None
    except RunTooNew:
        return None
    except LookupError:
        return ""
    if snapshot is None:
        return ""
    secret, *_arguments = from_json(snapshot.journal[0].body)
    return str(secret)
