"""What any process may do to runs, besides sending to them: create, restart, abandon and prune."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor_interpreters.durable.damage import LARGEST_COUNT
from effactor_interpreters.durable.engine import StartedRun, not_failed
from effactor_interpreters.durable.sql.inbox import lock_run
from effactor_interpreters.durable.sql.journal import (
    RunEnd,
    finish,
    start_event,
    write_events,
    write_starts,
)
from effactor_interpreters.durable.sql.run_ownership import wake_up
from effactor_interpreters.storage import checkpoints
from effactor_interpreters.storage.transactions import as_text, execute, execute_many

if TYPE_CHECKING:
    from collections.abc import Mapping

    from effactor_interpreters.durable.events import JournalEvent
    from effactor_interpreters.durable.programs import ProgramCall
    from effactor_interpreters.durable.restarts import RestartPlan
    from effactor_interpreters.durable.state_machine import Ending
    from effactor_interpreters.storage.transactions import Transaction

_PRUNED_AT_ONCE: Final = 200  # runs of each state

_INSERT_RUN: Final = """
    INSERT INTO effactor_runs
        (id, program, call, digest, state, started, state_changed, wake, owner)
    VALUES ($1, $2, $3, $4, 'running', $5, $5, {AT_MOST_NOW $5}, $6)
    ON CONFLICT (id) DO NOTHING
    RETURNING id
"""
_REOPEN_RUN: Final = """
    UPDATE effactor_runs SET state = 'running', reason = '', generation = generation + 1,
        state_changed = $3, wake = {AT_MOST_NOW $3}
    WHERE id = $1 AND state = 'failed' AND generation = $2
    RETURNING 1
"""
# A parent that may repeat the step that has started a run must find that run, or it starts twice.
# One state and the order of the starts fit an index, so that young runs are not read.
_DELETE_OLD_RUNS: Final = """
    WITH old AS MATERIALIZED (
        SELECT id FROM effactor_runs AS ended
        WHERE state = $3 AND started <= $1 AND state_changed <= $1
            AND NOT EXISTS (
                SELECT 1 FROM effactor_children
                JOIN effactor_runs AS starter ON starter.id = parent
                JOIN effactor_events ON run = parent AND n = 0
                WHERE child = ended.id AND starter.state IN ('running', 'stuck')
                    AND at <= ended.started
            )
        ORDER BY started LIMIT $2 {SKIP_LOCKED}
    )
    DELETE FROM effactor_runs WHERE id IN (SELECT id FROM old) RETURNING id
"""
_OLDEST_START: Final = """
    SELECT min(at) FROM effactor_runs JOIN effactor_events ON run = id AND n = 0
    WHERE state IN ('running', 'stuck', 'failed')
"""


class Creation(NamedTuple):
    """What has come of `create`.

    Attributes:
        run: The new run, or the one that had the id before.
        start: The first event of a new run; None for an old one.
    """

    run: StartedRun
    start: JournalEvent | None


def create(
    run: str, call: ProgramCall, now: float, owner: str | None = None
) -> Transaction[Creation]:
    """Create a run unless its id has one. With an *owner*, it needs no claim; its epoch is 0."""
    text = as_text(call.text)
    while not (yield from execute(_INSERT_RUN, run, call.name, text, call.digest, now, owner)):
        sql = "SELECT call, digest, state FROM effactor_runs WHERE id = $1"
        for old_text, digest, state in (yield from execute(sql, run)):  # none if it was just pruned
            return Creation(StartedRun(old_text, digest, has_failed=state == "failed"), None)
    start = start_event(call, now)
    yield from write_events(run, [start])
    return Creation(StartedRun(call.text, call.digest), start)


def create_all(calls: Mapping[str, ProgramCall], now: float) -> Transaction[list[str]]:
    """Create a run for each id that has none; return those ids."""
    rows = [
        (run, call.name, as_text(call.text), call.digest, now, None)
        for run, call in sorted(calls.items())  # so two transactions do not wait for each other
    ]
    created = [run for [run] in (yield from execute_many(_INSERT_RUN, rows))]
    yield from write_starts({run: calls[run] for run in created}, now)
    return created


def create_or_wake(
    run: str, call: ProgramCall, now: float, owner: str | None
) -> Transaction[Creation]:
    """Do what `Durable.start` does: create a run, or else have the old one replayed."""
    creation = yield from create(run, call, now, owner)
    if creation.start is None:
        yield from wake_up(run, now)
    return creation


def abandon(run: str, ending: Ending, now: float) -> Transaction[bool]:
    """End a run if it is stuck; return whether it was."""
    if (yield from lock_run(run)) != "stuck":
        return False
    sql = "SELECT coalesce(max(n) + 1, 0) FROM effactor_events WHERE run = $1 AND n <= $2"
    [[number]] = yield from execute(sql, run, LARGEST_COUNT)
    yield from finish(RunEnd(run, ending, number, [], progress=None, may_have_inbox=True), now)
    return True


def restart(run: str, plan: RestartPlan, generation: int, now: float) -> Transaction[None]:
    """Cut the journal of a failed run, which was read in this *generation*, and wake the run."""
    if not (yield from execute(_REOPEN_RUN, run, generation, now)):  # another operator was quicker
        raise not_failed(run, "running")
    reopened = [event.number for event in plan.reopened]
    sql = "DELETE FROM effactor_events WHERE run = $1 AND (n >= $2 OR n {IN $3})"
    yield from execute(sql, run, plan.cut, reopened)
    yield from write_events(run, plan.reopened + plan.added)


def prune_some(before: float) -> Transaction[int]:
    """Delete some of the runs that had ended at this time; return their number."""
    limits = [(before, _PRUNED_AT_ONCE, state) for state in ("succeeded", "failed", "cancelled")]
    runs = [run for [run] in (yield from execute_many(_DELETE_OLD_RUNS, limits))]
    if runs:
        yield from execute("DELETE FROM effactor_events WHERE run {IN $1}", runs)
        yield from checkpoints.delete_of_runs(runs)
        yield from execute("DELETE FROM effactor_signal_keys WHERE run {IN $1}", runs)
        yield from execute("DELETE FROM effactor_children WHERE child {IN $1}", runs)
        yield from execute("DELETE FROM effactor_children WHERE parent {IN $1}", runs)
    return len(runs)


def replies_needed_after(before: float) -> Transaction[float]:
    """Return the time up to which the replies of actors may be pruned, at the latest *before*.

    A run that is unfinished, or that can be restarted, may repeat any message that it has sent.
    """
    [[oldest]] = yield from execute(_OLDEST_START)
    if oldest is None:
        return before
    # Just before the start, because a reply may have the very same time.
    return min(before, math.nextafter(oldest, -math.inf))
