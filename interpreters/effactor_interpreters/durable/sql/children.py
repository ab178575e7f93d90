"""Transactions that start and cancel child runs, and send their outcomes to their parents.

A child is an ordinary run, plus a row that names its parent. The row outlasts the parent's events,
which `Again` deletes.

Invariants:

* A child and its row are created together, so a repeated step finds both or neither.
* The transaction that ends a child sends its exit, and marks it as no longer awaited. So the exit
  reaches the parent once.
* A cancelled child that no worker has ever claimed ends immediately. It has nothing to clean up,
  and its parent must not wait for a worker that is missing or has a long backlog.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor_interpreters.durable.performing.run_steps import RunToStart, exit_signal
from effactor_interpreters.durable.records.inbox_messages import StoredMessage, is_for_inbox
from effactor_interpreters.durable.sql import commands, inbox, inbox_messages, journal
from effactor_interpreters.durable.sql.inbox import NewItem, StoredItem
from effactor_interpreters.durable.sql.run_ownership import HAS_NEVER_BEGUN
from effactor_interpreters.storage.transactions import Transaction, execute, execute_many

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.state_machine import Ending

_INSERT_CHILD: Final = """
    INSERT INTO effactor_children (child, parent, step, is_awaited) VALUES ($1, $2, $3, $4)
"""
_READ_NEVER_BEGUN: Final = f"""
    SELECT id, inbox_count > 1 FROM effactor_runs WHERE id = $1 AND {HAS_NEVER_BEGUN}
"""  # noqa: S608 - of constants
_STOP_AWAITING: Final = """
    UPDATE effactor_children SET is_awaited = false WHERE child = $1 AND is_awaited
    RETURNING parent, child
"""
_STOP_AWAITING_ALL: Final = """
    UPDATE effactor_children SET is_awaited = false WHERE parent = $1 AND is_awaited = true
    RETURNING child
"""
_READ_ANCESTORS: Final = """
    WITH RECURSIVE awaiting (run, ancestor) AS (
        SELECT child, parent FROM effactor_children WHERE child {IN $1} AND is_awaited
        UNION
        SELECT run, parent FROM awaiting JOIN effactor_children ON child = ancestor AND is_awaited
    )
    SELECT run, ancestor FROM awaiting ORDER BY ancestor
"""


class ChildStart(NamedTuple):
    """A request from *parent* to start the run *new*. *step* is the requesting step's key.

    With *compares_call*, an id that belongs to another call is an error.
    """

    new: RunToStart
    parent: str
    step: str
    is_awaited: bool
    compares_call: bool = False


def start_all(starts: Sequence[ChildStart], now: float) -> Transaction[set[str]]:
    """Start the runs, and return the keys of the steps that succeeded.

    A step succeeds if it creates its run now, or has created it in an earlier attempt.
    """
    # If several starts use the same id, iterating in reverse makes the first start win.
    first_by_id = {start.new.id: start for start in reversed(starts)}
    new_runs = [commands.NewRun(run, start.new.call, now) for run, start in first_by_id.items()]
    started = [first_by_id[run] for run in (yield from commands.create_all(new_runs))]
    rows = [(start.new.id, start.parent, start.step, start.is_awaited) for start in started]
    yield from execute_many(_INSERT_CHILD, rows)
    steps = {start.step for start in started}
    # The remaining ids already exist. Check whether an earlier attempt of the same step created
    # them.
    others = [(start.new.id,) for start in starts if start.step not in steps]
    earlier = yield from execute_many("SELECT step FROM effactor_children WHERE child = $1", others)
    return steps | {step for [step] in earlier}


def has_other_call(new: RunToStart) -> Transaction[bool]:
    """Return whether the id of *new* belongs to another workflow, or to other arguments."""
    rows = yield from execute("SELECT digest FROM effactor_runs WHERE id = $1", new.id)
    return any(new.call.differs_from(digest) for [digest] in rows)


def cancel(runs: Sequence[str], ending: Ending, now: float) -> Transaction[list[StoredItem]]:
    """Cancel the given child runs, except for those that have already ended.

    A child that no worker has ever claimed ends immediately, with *ending*.
    """
    sql = "SELECT child FROM effactor_children WHERE child = $1 AND is_awaited"
    awaited = yield from execute_many(sql, [(run,) for run in runs])
    return (yield from _cancel([child for [child] in awaited], ending, now))


def cancel_all(parent: str, ending: Ending, now: float) -> Transaction[None]:
    """Cancel the unfinished children of a run that has ended without its finalizers."""
    awaited = yield from execute(_STOP_AWAITING_ALL, parent)
    yield from _cancel([child for [child] in awaited], ending, now)


def _cancel(runs: list[str], ending: Ending, now: float) -> Transaction[list[StoredItem]]:
    # `send_all` also locks the children's rows, so no worker can claim a child while we check
    # whether it has started. To avoid deadlocks, we lock children before their parents, as the
    # transaction that ends a child does.
    arrivals = yield from inbox.send_all([NewItem(child, "cancel") for child in runs], now)
    never_begun = yield from execute_many(_READ_NEVER_BEGUN, [(run,) for run in runs])
    for child, has_signals in never_begun:
        if has_signals:  # `terminate` moves the unread signals to the journal, for operators to see
            yield from commands.terminate(child, ending, now)
    others = [child for child, has_signals in never_begun if not has_signals]
    yield from journal.finish_before_beginning(others, ending, now)
    exits = yield from notify_parents([child for child, _ in never_begun], ending.body, now)
    return arrivals + exits


def is_awaited(child: str) -> Transaction[bool]:
    """Return whether a parent run is waiting for *child*."""
    sql = "SELECT 1 FROM effactor_children WHERE child = $1 AND is_awaited"
    return bool((yield from execute(sql, child)))


def awaiting_ancestors(runs: list[str]) -> Transaction[dict[str, list[str]]]:
    """Map each of *runs* that is awaited to its parent, and to the runs that await that in turn."""
    ancestors: dict[str, list[str]] = {}
    if runs:
        for run, ancestor in (yield from execute(_READ_ANCESTORS, runs)):
            ancestors.setdefault(run, []).append(ancestor)
    return ancestors


class EndedRun(NamedTuple):
    """The result of `end_run`.

    Attributes:
        unread_signals: The names of all signals that the run has not read.
        at_parent: The exit in the inbox of the run's parent, if a parent was waiting for it.
        late_messages: The messages for `free_inbox` that were stored just before the end.
    """

    unread_signals: list[str]
    at_parent: list[StoredItem]
    late_messages: list[StoredMessage]


def end_run(
    update: journal.RunUpdate, ending: Ending, number: int, unread_signals: list[str], now: float
) -> Transaction[EndedRun]:
    """Store a run's end as `journal.end` does, and send its exit to the parent that awaits it."""
    all_unread = yield from journal.end(update, ending, number, unread_signals, now)
    run = update.ownership.run
    late: list[StoredMessage] = []
    if any(map(is_for_inbox, all_unread)):
        late += map(StoredMessage.of_event, (yield from inbox_messages.read_from(run, number)))
    at_parent = yield from notify_parents([run], ending.body, now)
    return EndedRun(all_unread, at_parent, late)


def notify_parents(runs: list[str], exit_body: str, now: float) -> Transaction[list[StoredItem]]:
    """Send *exit_body* to each parent that is waiting for one of the ended *runs*."""
    rows = yield from execute_many(_STOP_AWAITING, [(run,) for run in runs])
    items = [NewItem(parent, "signal", exit_signal(child), exit_body) for parent, child in rows]
    return (yield from inbox.send_all(items, now))
