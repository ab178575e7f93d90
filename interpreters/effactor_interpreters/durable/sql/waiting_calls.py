"""Refuses a `start=` that would replace a call of the same workflow which waits for its round.

An id stores only its latest `start=`. If we replaced a waiting call, its job would be skipped, and
the later job would run twice.

A call *waits* during a round, while a signal that came with it is unread and has not begun that
round. Other arguments are accepted once that signal is read, or the id has no round: `cancel` and
`terminate` must be a way out. Another workflow is always accepted, because a deployment must be
able to replace the workflow of an id.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from effactor_interpreters.durable.records.damage import numbers_in
from effactor_interpreters.durable.records.programs import ProgramCall
from effactor_interpreters.durable.records.signal_errors import waiting_call_error
from effactor_interpreters.durable.records.signal_marks import start_in
from effactor_interpreters.durable.sql.inbox import IS_USER_SIGNAL
from effactor_interpreters.storage.transactions import Transaction, execute

_READ_LATEST_CALL: Final = "SELECT program, call, digest, body FROM effactor_rounds WHERE run = $1"
# Selects the fields of `_Signal`. It is one statement, because a user's transaction holds no lock,
# while signals move from the inbox to the journal.
_READ_SIGNALS: Final = f"""
    SELECT signal.*, generation > first_generation, unread
    FROM (
        SELECT false AS is_in_inbox, n, detail FROM effactor_events
        WHERE run = $1 AND {IS_USER_SIGNAL}
        UNION ALL
        SELECT true, n,
            coalesce((SELECT body FROM effactor_inbox WHERE run = $1 AND n = -item.n), '')
        FROM effactor_inbox AS item WHERE run = $1 AND {IS_USER_SIGNAL}
    ) AS signal, effactor_runs JOIN effactor_rounds ON id = run
    WHERE id = $1 AND state IN ('running', 'stuck') ORDER BY is_in_inbox, n
"""  # noqa: S608 - of constants
_IS_UNFINISHED: Final = """
    SELECT 1 FROM effactor_runs WHERE id = $1 AND state IN ('running', 'stuck')
"""


class _Signal(NamedTuple):
    """A signal in the journal or in the inbox, followed by the columns of the current round."""

    is_in_inbox: bool
    number: int
    link: str
    has_continued: bool  # whether the round has returned `Again`, and so has lost its first events
    unread_events: str


def check(run: str, start: ProgramCall, requested: Sequence[ProgramCall] = ()) -> Transaction[None]:
    """Raise `ValueError` if *start* would replace a waiting call.

    *requested* has the `start=` of the earlier signals that have not reached the run, oldest first.
    """
    if requested:
        # The first of them begins a round if there is none, and so does not wait.
        is_refused = _conflicts(requested[-1], start) and (
            len(requested) > 1 or bool((yield from execute(_IS_UNFINISHED, run)))
        )
    else:
        is_refused = yield from _replaces_stored_call(run, start)
    if is_refused:
        raise waiting_call_error(run, start.name)


def _conflicts(earlier: ProgramCall, later: ProgramCall) -> bool:
    is_comparable = earlier.name == later.name and earlier.is_comparable
    return is_comparable and later.differs_from(earlier.digest)


def _replaces_stored_call(run: str, start: ProgramCall) -> Transaction[bool]:
    rows = yield from execute(_READ_LATEST_CALL, run)
    if not rows:
        return False
    latest = ProgramCall(*rows[0])
    if not _conflicts(latest, start):
        return False
    signals = [_Signal(*row) for row in (yield from execute(_READ_SIGNALS, run))]
    if not signals:
        return False
    unread_events = set(numbers_in(str(signals[0].unread_events)))
    unread = [each for each in signals if each.is_in_inbox or each.number in unread_events]
    if len(unread) == len(signals) and not signals[0].has_continued:
        del unread[0]  # the round has read nothing, so the oldest signal has begun it
    return any(start_in(signal.link) == latest.digest for signal in unread)
