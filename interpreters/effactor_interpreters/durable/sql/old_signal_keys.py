"""Prune the idempotency keys of signals under an id that stays: one with rounds, or with `Again`.

Invariant: a key stays while its signal is in the inbox or in the current journal. The journal of a
round that has ended does not count, because the id goes on without it. A key also stays while a
step may send its signal again: see durable/pruning.py.
"""

from typing import TYPE_CHECKING, Final, NamedTuple

from effactor_interpreters.durable.sql.run_formats import IS_READABLE
from effactor_interpreters.storage.transactions import Transaction, execute

if TYPE_CHECKING:
    from effactor_interpreters.durable.pruning import Cutoff

_BATCH_SIZE: Final = 5000  # how many keys one transaction deletes

# A run that has never replaced its journal still has all its signals.
_FIND_RUN: Final = f"""
    SELECT run FROM effactor_signal_keys WHERE run > $1 AND at <= $2 AND EXISTS (
        SELECT 1 FROM effactor_runs
        WHERE id = run AND (generation > 0 OR next_round IS NOT NULL) AND {IS_READABLE}
        {{FOR_EACH_ROW}}
    )
    ORDER BY run LIMIT 1
"""  # noqa: S608 - of constants
# Signals with the same name are read in order. So if k signals of a name are in the inbox and the
# journal, we keep that name's newest k keys. If some of the k signals have no key, we keep a few
# keys too many, which is harmless. We count both places in one statement, because signals move
# between them.
_READ_OLD_KEYS: Final = """
    WITH in_use AS (
        SELECT key AS name, count(*) AS signals FROM (
            SELECT key FROM effactor_inbox WHERE run = $1 AND kind = 'signal'
            UNION ALL
            SELECT key FROM effactor_events JOIN effactor_runs ON id = run
            WHERE run = $1 AND kind = 'signal'
                AND (state IN ('running', 'stuck') OR next_round IS NULL)
        ) AS signal GROUP BY key
    ), ranked AS (
        SELECT *, row_number() OVER (PARTITION BY name ORDER BY n DESC) AS from_newest
        FROM effactor_signal_keys WHERE run = $1
    )
    SELECT key FROM ranked LEFT JOIN in_use USING (name)
    WHERE at <= $2 AND from_newest > coalesce(signals, 0)
    ORDER BY at LIMIT $3
"""
_DELETE_KEYS: Final = """
    DELETE FROM effactor_signal_keys WHERE run = $1 AND key {IN $2} AND at <= $3 RETURNING 1
"""


class Batch(NamedTuple):
    """What one call of `prune` has done.

    Attributes:
        deleted: How many keys it has deleted.
        has_kept: Whether it has kept an old key only because a step may need it.
        after: The *after* for the next call.
    """

    deleted: int
    has_kept: bool
    after: str


def prune(cutoff: Cutoff, after: str) -> Transaction[Batch | None]:
    """Delete a batch of old keys, of the first id greater than *after*.

    Return None if no id is left.
    """
    for [run] in (yield from execute(_FIND_RUN, after, cutoff.before)):
        rows = yield from execute(_READ_OLD_KEYS, run, cutoff.before, _BATCH_SIZE)
        keys = [key for [key] in rows]
        deleted = len((yield from execute(_DELETE_KEYS, run, keys, cutoff.until)))
        return Batch(deleted, deleted < len(keys), after if deleted == _BATCH_SIZE else str(run))
    return None
