"""Rounds: the successive runs that `signal(..., start=call)` starts under one id.

A round is an ordinary run that replaces the journal of the round before it. Three things outlast a
round: its unread signals, the keys of all signals, and the row in `effactor_rounds`, which has the
latest `start=` and counts the failures.

When a round ends while signals are unread, the column `next_round` of the run decides whether the
next round begins in the same commit. It is NULL for an id that runs only once.

* `if_read`, when a round begins: only if this round has read a signal. Otherwise a round that fails
  before it reads would be repeated without end.
* `yes`, once a further signal has arrived.
* `no`, once a cancellation has arrived. Only a later signal with `start=` changes that.

If the next round begins immediately, its owner keeps the run, as after an `Again`. If not, the
unread signals go back into the inbox, and wait there for the next signal with `start=`.
`waiting_signals` makes them known.

`start=` is refused for an id whose run was started without it. Otherwise a mistaken id could run a
finished order again.

Invariants:

* Senders and the owner decide under the lock of the run's row, so one round runs at a time.
* Each signal is read once, or is still waiting. Signals of one name keep their order.
* Neither a cancellation nor a message for an inbox of `free_inbox` reaches a later round.
* Each round has its own secret, and so its own step keys. It comes from the first signal that
  waits: see `round_secrets`.
* `prune` keeps a waiting signal, its id and its key.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor._internal.quoting import quoted
from effactor_interpreters.durable.engine import PendingRound
from effactor_interpreters.durable.records import formats
from effactor_interpreters.durable.records.damage import incremented, numbers_in, readable
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.inbox_messages import StoredMessage
from effactor_interpreters.durable.records.programs import ProgramCall, outline_of_call
from effactor_interpreters.durable.records.signal_marks import with_start
from effactor_interpreters.durable.sql import commands, inbox, journal, signal_keys, waiting_calls
from effactor_interpreters.durable.sql.inbox import DeliveryOutcome, InboxItem, NewItem
from effactor_interpreters.durable.sql.round_secrets import PreviousRound, first_item, take_secret
from effactor_interpreters.durable.sql.run_formats import (
    IS_READABLE,
)
from effactor_interpreters.durable.sql.run_ownership import AS_NEW_RUN, HAS_NEVER_BEGUN
from effactor_interpreters.storage.transactions import Transaction, as_text, execute

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.state_machine import Ending

_LOCK_RUN: Final = """
    SELECT call, state IN ('running', 'stuck'), next_round, inbox_count FROM effactor_runs
    WHERE id = $1 {FOR_UPDATE}
"""
_SET_NEXT_ROUND: Final = "UPDATE effactor_runs SET next_round = $2 WHERE id = $1"
_ROUND_BEGINS: Final = """
    program = $2, call = $3, digest = $4, started = $5, state_changed = $5, next_round = 'if_read'
"""
_BEGIN_FIRST_ROUND: Final = """
    UPDATE effactor_runs SET next_round = 'if_read', inbox_count = 1 WHERE id = $1
"""
_BEGIN_AFTER_PAUSE: Final = f"""
    UPDATE effactor_runs SET {_ROUND_BEGINS}, {AS_NEW_RUN}, wake = {{AT_MOST_NOW $5}},
        state = 'running', reason = '', inbox_count = $6, format = $7,
        generation = generation + 1, first_generation = generation + 1
    WHERE id = $1
"""  # noqa: S608 - of constants
_BEGIN_AT_ONCE: Final = f"""
    UPDATE effactor_runs SET {_ROUND_BEGINS}, first_generation = generation WHERE id = $1
"""  # noqa: S608 - of constants
_READ_NEXT_START: Final = """
    SELECT later.program, later.call, later.digest, body
    FROM effactor_rounds AS later JOIN effactor_runs ON id = run
    WHERE run = $1 AND state <> 'cancelled' AND next_round <> 'no'
"""
_STORE_START: Final = """
    INSERT INTO effactor_rounds (run, program, call, digest, body) VALUES ($1, $2, $3, $4, $5)
    ON CONFLICT (run) DO UPDATE SET program = $2, call = $3, digest = $4, body = $5
"""
_COUNT_ROUND: Final = f"""
    UPDATE effactor_rounds SET ended = {incremented("ended")}, unread = '', left_waiting = 0
    WHERE run = $1 RETURNING program, call, digest, body
"""  # noqa: S608 - of constants
_COUNT_FAILURE: Final = f"""
    UPDATE effactor_rounds SET failed = {incremented("failed")}, failed_at = $2, failure = $3,
        failure_traceback = $4
    WHERE run = $1
"""  # noqa: S608 - of constants
_READ_PENDING: Final = f"""
    SELECT run, state IN ('running', 'stuck'), later.program, later.call, later.digest, body
    FROM effactor_rounds AS later JOIN effactor_runs ON id = run
    WHERE {IS_READABLE} AND (
        state IN ('running', 'stuck')
        OR EXISTS (SELECT 1 FROM effactor_inbox AS item WHERE item.run = id)
    )
    ORDER BY run
"""  # noqa: S608 - of constants


class LockedRun(NamedTuple):
    """The columns of a run that decide where a signal goes."""

    call: str
    is_unfinished: bool
    next_round: str | None
    inbox_count: int


def lock(run: str) -> Transaction[LockedRun | None]:
    """Lock the run's row until the commit. Return None if the run does not exist."""
    rows = yield from execute(_LOCK_RUN, run)
    return readable(LockedRun(*rows[0])) if rows else None


def no_rounds_error(run: str, call_text: str) -> ValueError:
    """Return the error for using `start=` on a run that was created without it."""
    return ValueError(
        f"signal: the id {quoted(run)} belongs to {outline_of_call(call_text)}, which was started "
        "without start= and runs only once; leave out start=, or use another id"
    )


# ---------------------------------------------------------------- delivering signals


def deliver(
    item: NewItem, key: str | None, start: ProgramCall, now: float
) -> Transaction[DeliveryOutcome]:
    """Store a signal. If no round is active under the id, start one with *start*."""
    run = item.run
    found = yield from _lock_or_create(run, start.with_secret(item.secret), now)
    if found is not None and found.next_round is None:
        raise no_rounds_error(run, found.call)
    number = 1 if found is None else found.inbox_count + 1
    if found is not None:
        if (yield from signal_keys.is_repetition(run, item.key, key)):
            return DeliveryOutcome(is_stored=True)
        yield from waiting_calls.check(run, start)
    yield from signal_keys.add(run, item.key, key, number, now)
    item = item._replace(idempotency_key=key)
    text = as_text(start.text)
    yield from execute(_STORE_START, run, start.name, text, start.digest, start.body)
    if found is not None and found.is_unfinished:
        item = item._replace(link=with_start(item.link, start.digest))
        if found.next_round == "no":
            yield from execute(_SET_NEXT_ROUND, run, "yes")
        return DeliveryOutcome(is_stored=True, number=(yield from inbox.send(item, now)))
    if found is None:
        yield from inbox.insert(run, [first_item(item, now)])
        yield from execute(_BEGIN_FIRST_ROUND, run)
    else:
        yield from inbox.insert(run, [item.numbered(number, now, has_rounds=True)])
        next_round = yield from take_secret(run, PreviousRound(), item.secret)
        assert next_round is not None
        call = start.with_secret(next_round.secret)
        run_format = max(formats.START_FORMAT, formats.format_of_value(item.body))
        columns = (call.name, text, call.digest, now, number, run_format)
        yield from execute(_BEGIN_AFTER_PAUSE, run, *columns)
        yield from journal.delete([run])
        yield from journal.write_one_for_each({run: journal.start_event(call, now)})
    return DeliveryOutcome(is_stored=True, number=number, has_begun_round=True)


def deliver_after_end(
    item: NewItem, key: str | None, ended: LockedRun, now: float
) -> Transaction[None]:
    """Store a signal without `start=`, whose round has ended between the call and its commit.

    Like a signal that came just before the end, it begins the next round. If the round was
    cancelled or terminated, it waits for a signal with `start=`. The id must not have had *key*.
    """
    for start in (yield from execute(_READ_NEXT_START, item.run)):
        yield from deliver(item, key, readable(ProgramCall(*start)), now)
        return
    number = ended.inbox_count + 1
    yield from signal_keys.add(item.run, item.key, key, number, now)
    item = item._replace(idempotency_key=key)
    yield from execute("UPDATE effactor_runs SET inbox_count = $2 WHERE id = $1", item.run, number)
    yield from inbox.insert(item.run, [item.numbered(number, now, has_rounds=True)])


def _lock_or_create(run: str, call: ProgramCall, now: float) -> Transaction[LockedRun | None]:
    """Lock and return the run's row. If the run does not exist, create it and return None."""
    # The loop repeats if another sender creates the run between the two statements.
    while (found := (yield from lock(run))) is None:
        if (yield from commands.create_all([commands.NewRun(run, call, now)])):
            return None
    return found


# ---------------------------------------------------------------- the end of a round


class RoundEnd(NamedTuple):
    """A round whose program has ended.

    Attributes:
        number: The next free event number.
        signals: What the program has done with its signals.
        spare_secret: A new secret for the next round, in case that of its first signal is damaged.
    """

    ending: Ending
    number: int
    signals: PreviousRound
    spare_secret: str


class AfterRound(NamedTuple):
    """What the owner of a run must know after the end of a round.

    Attributes:
        events: The next round's journal. It is empty if no new round starts now.
        changed_item: An item of the inbox of which the owner may have an outdated copy.
        late_messages: The messages for `free_inbox` that were stored just before the end.
    """

    events: list[JournalEvent]
    changed_item: InboxItem | None = None
    late_messages: Sequence[StoredMessage] = ()


def end(update: journal.RunUpdate, ended: RoundEnd, now: float) -> Transaction[AfterRound]:
    """Store the end of a round, and begin the next one if it is due."""
    run = update.ownership.run
    # We need not check here that we still own the run. The `journal` functions below check it, and
    # roll back the whole transaction if we do not.
    found = yield from lock(run)
    start, messages = yield from _close_round(run, ended.ending, now)
    late = [item.as_message() for item in messages if item.number not in update.inbox_fed]
    yield from inbox.delete(run, update.inbox_fed)
    update = update._replace(inbox_fed=[])
    unread = ended.signals.unread
    accepted = {"yes"} if ended.signals.last_read is None else {"yes", "if_read"}
    is_wanted = found is not None and found.next_round in accepted
    if is_wanted and start is not None:
        next_round = yield from take_secret(run, ended.signals, ended.spare_secret)
        if next_round is not None:
            call = start.with_secret(next_round.secret)
            events = yield from journal.continue_as_new(update, call, next_round.unread, now)
            yield from execute(_BEGIN_AT_ONCE, run, call.name, call.text, call.digest, now)
            return AfterRound(events, next_round.changed_item, late)
    yield from inbox.put_back(run, unread)
    yield from journal.end(update, ended.ending, ended.number, [], now, keeps_inbox=True)
    return AfterRound([], late_messages=late)


class _ClosedRound(NamedTuple):
    """The call most recently passed as `start=`, and the deleted messages for `free_inbox`."""

    start: ProgramCall | None
    messages: list[InboxItem]


def _close_round(run: str, ending: Ending, now: float) -> Transaction[_ClosedRound]:
    """End the current round.

    Also delete the round's cancellations and internal signals, so that they do not reach the next
    round.
    """
    messages = yield from inbox.delete_internal_items(run)
    if ending.state == "failed":
        yield from execute(_COUNT_FAILURE, run, now, as_text(ending.reason), ending.traceback)
    rows = yield from execute(_COUNT_ROUND, run)
    return _ClosedRound(readable(ProgramCall(*rows[0])) if rows else None, messages)


def remember_read(run: str) -> Transaction[None]:
    """Record in the run's row that the current round has read a signal.

    The journal shows this too, but its events are deleted when the program restarts with `Again`.
    """
    yield from execute(f"{_SET_NEXT_ROUND} AND next_round = 'if_read'", run, "yes")


def prepare_termination(run: str, ending: Ending, now: float) -> Transaction[bool]:
    """Before a round is terminated, move its unread signals back to the inbox.

    Return False, and do nothing, if *run* is not an unfinished round.
    """
    found = yield from lock(run)
    if found is None or found.next_round is None or not found.is_unfinished:
        return False
    unread: list[JournalEvent] = []
    for [text] in (yield from execute("SELECT unread FROM effactor_rounds WHERE run = $1", run)):
        for number in numbers_in(str(text)):
            page = yield from journal.read_page(run, after=number - 1, limit=1)
            unread += map(readable, page.events)
    yield from _close_round(run, ending, now)
    yield from inbox.put_back(run, unread)
    return True


def end_if_never_begun(run: str, ending: Ending, now: float) -> Transaction[None]:
    """End a cancelled round immediately if no worker has claimed it. Its row must be locked.

    Otherwise a worker would deliver the waiting signals, and then cancel the round before it could
    act on them. Those signals would be lost.
    """
    sql = f"SELECT 1 FROM effactor_runs WHERE id = $1 AND next_round = 'no' AND {HAS_NEVER_BEGUN}"  # noqa: S608 - of constants
    if (yield from execute(sql, run)):
        yield from _close_round(run, ending, now)
        yield from commands.terminate(run, ending, now, keeps_inbox=True)


# ---------------------------------------------------------------- check


def pending() -> Transaction[list[PendingRound]]:
    """Read the stored calls and signals that future rounds will need, for `Durable.check`.

    The signals of unfinished runs are left out.
    """
    found: list[PendingRound] = []
    for run, is_unfinished, *start in (yield from execute(_READ_PENDING)):
        if is_unfinished:
            found.append(PendingRound(run, readable(ProgramCall(*start)), []))
        else:  # the run has ended; skip its stored call, as the next signal has its own `start=`
            items = yield from inbox.read_items(run)
            found.append(PendingRound(run, None, [readable(item).body for item in items]))
    return found
