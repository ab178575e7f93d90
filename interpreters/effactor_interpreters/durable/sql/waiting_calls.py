"""Refuses a `start=` that would replace a call of the same workflow which waits for its round.

An id stores only its latest `start=`. If we replaced a waiting call, its job would be skipped, and
the later job would run twice.

A call *waits* while a signal that came with it is unread, and has not begun the current round. So
once a round has read that signal, other arguments are accepted. Another workflow always is, because
a deployment must be able to replace the workflow of an id.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from effactor.programs._signals import is_reserved
from effactor_interpreters.durable.records.damage import numbers_in
from effactor_interpreters.durable.records.programs import ProgramCall
from effactor_interpreters.durable.records.signal_errors import waiting_call_error
from effactor_interpreters.durable.records.signal_marks import has_start
from effactor_interpreters.durable.sql import inbox
from effactor_interpreters.storage.transactions import execute

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor_interpreters.storage.transactions import Transaction

_READ_LATEST_CALL: Final = """
    SELECT later.program, later.call, later.digest, body, unread,
        state IN ('running', 'stuck'), effactor_runs.digest, generation > first_generation
    FROM effactor_rounds AS later JOIN effactor_runs ON id = run WHERE run = $1
"""
_READ_SIGNALS: Final = """
    SELECT n, key, detail FROM effactor_events WHERE run = $1 AND kind = 'signal'
"""
_IS_UNFINISHED: Final = """
    SELECT 1 FROM effactor_runs WHERE id = $1 AND state IN ('running', 'stuck')
"""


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
    [[*columns, unread, is_unfinished, digest_of_round, has_continued]] = rows
    latest = ProgramCall(*columns)
    if not _conflicts(latest, start):
        return False
    links = [item.link for item in (yield from inbox.read_items(run)) if item.is_user_signal]
    if not is_unfinished:
        # A call that has had its round is over, even if that round has left signals behind.
        return not latest.has_digest(digest_of_round) and any(map(has_start, links))
    signals = yield from execute(_READ_SIGNALS, run)
    in_journal = {number: link for number, name, link in signals if not is_reserved(name)}
    unread_links = [in_journal.pop(number, "") for number in numbers_in(str(unread))]
    links = unread_links + links
    has_read_signal = has_continued or bool(in_journal)
    if not has_read_signal:
        del links[:1]  # the oldest signal has begun this round
    return any(map(has_start, links))
