"""Log and count the signals that wait under an id whose latest round has ended.

Only a further signal with `start=` begins a round for them, and that signal may never come. So each
transaction that may leave signals behind calls `record`, and its caller passes the result to
`report` after the commit.

`record` stores the number of the signals, so that the gauge reads neither all ids nor all inboxes.
"""

from typing import Final, NamedTuple

from effactor._internal.quoting import quoted
from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.performing.run_steps import signal_text
from effactor_interpreters.durable.records.damage import LARGEST_COUNT
from effactor_interpreters.durable.sql.inbox import IS_USER_SIGNAL
from effactor_interpreters.runtime.system.run_status import LISTED_UNREAD
from effactor_interpreters.storage.transactions import Transaction, execute

_HAS_ENDED: Final = "state IN ('succeeded', 'failed', 'cancelled')"
_FIND_ENDED_ROUND: Final = f"""
    SELECT 1 FROM effactor_runs WHERE id = $1 AND next_round IS NOT NULL AND {_HAS_ENDED}
"""  # noqa: S608 - of constants
# The range of `n` has the same purpose as in `statuses.READ_ROUNDS`.
_COUNT_BY_NAME: Final = f"""
    SELECT key, count(*) FROM effactor_inbox
    WHERE run = $1 AND {IS_USER_SIGNAL} AND n BETWEEN 1 AND $2
    GROUP BY key ORDER BY min(n)
"""  # noqa: S608 - of constants
_STORE_COUNT: Final = "UPDATE effactor_rounds SET left_waiting = $2 WHERE run = $1"
# With a join, the database may scan all ended runs instead of the few ids that have signals.
_READ_COUNTS: Final = f"""
    SELECT (SELECT program FROM effactor_runs WHERE id = run AND {_HAS_ENDED}), left_waiting
    FROM effactor_rounds WHERE left_waiting > 0
"""  # noqa: S608 - of constants


class WaitingSignals(NamedTuple):
    """The signals that wait under one id: their distinct names, and how many signals there are."""

    run: str
    names: list[str]
    total: int


def record(run: str) -> Transaction[WaitingSignals | None]:
    """Count the signals that the ended round *run* has left, and store their number.

    Return None if there are none, or if *run* is no ended round. The run's row must be locked.
    """
    if not (yield from execute(_FIND_ENDED_ROUND, run)):
        return None
    rows = yield from execute(_COUNT_BY_NAME, run, LARGEST_COUNT)
    if not rows:
        return None
    total = sum(int(count) for _, count in rows)
    yield from execute(_STORE_COUNT, run, total)
    return WaitingSignals(run, [str(name) for name, _ in rows], total)


def report(waiting: WaitingSignals | None) -> None:
    """Log the result of `record`, once its transaction is committed."""
    if waiting is not None:
        LOG.warning(
            "a round of %s has ended without reading %s; waiting signals: %d, until a signal with "
            "start= begins the next round; send such a signal, and check that the workflow begins "
            "with free_wait_for_signal for these names",
            quoted(waiting.run),
            quoted([signal_text(name) for name in waiting.names[:LISTED_UNREAD]]),
            waiting.total,
        )


def count_by_program() -> Transaction[dict[str, int]]:
    """Count the waiting signals by the workflow of the ended round. Omit counts of zero."""
    counts: dict[str, int] = {}
    for program, signals in (yield from execute(_READ_COUNTS)):
        # The program is NULL if the next round has begun, and a damaged row can have any type.
        if isinstance(program, str) and isinstance(signals, int):
            counts[program] = counts.get(program, 0) + signals
    return counts
