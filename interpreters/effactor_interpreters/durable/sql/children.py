"""Runs that runs have started: the transactions that start and cancel them, and tell their parents.

A child is an ordinary run, and a row that names its parent. The row outlasts the parent's events,
which `Again` deletes.

Invariants:

* A child and its row are created together, so a repeated step finds both or neither.
* The transaction that ends a child sends its exit, and marks it as no longer awaited. So the exit
  reaches the parent once, also if the child is restarted and ends again.
* A parent that is restarted does not start anew a child that an operator has restarted meanwhile.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from effactor_interpreters.durable.events import BEGIN_ANEW, EXIT_SIGNAL
from effactor_interpreters.durable.run_steps import exit_signal
from effactor_interpreters.durable.sql import commands, inbox, statuses
from effactor_interpreters.storage.transactions import execute

if TYPE_CHECKING:
    from effactor_interpreters.durable.events import JournalEvent
    from effactor_interpreters.durable.restarts import RestartPlan
    from effactor_interpreters.durable.run_steps import RunToStart
    from effactor_interpreters.storage.transactions import Transaction

_INSERT_CHILD: Final = """
    INSERT INTO effactor_children (child, parent, step, is_awaited) VALUES ($1, $2, $3, $4)
"""
_STOP_AWAITING: Final = """
    UPDATE effactor_children SET is_awaited = false WHERE child = $1 AND is_awaited RETURNING parent
"""
_STOP_AWAITING_ALL: Final = """
    UPDATE effactor_children SET is_awaited = false WHERE parent = $1 AND is_awaited RETURNING child
"""
_LOCK_CHILD: Final = """
    SELECT state FROM effactor_runs
    WHERE id = $1 AND EXISTS (SELECT 1 FROM effactor_children WHERE child = $1 AND parent = $2)
    {FOR_UPDATE}
"""


class Arrival(NamedTuple):
    """A new item in the inbox of a run, of which its owner should learn after the commit."""

    run: str
    number: int


class Starter(NamedTuple):
    """The run that starts another, the key of that step, and whether it waits for the exit."""

    run: str
    step: str
    is_waiting: bool


def start(new: RunToStart, starter: Starter, now: float) -> Transaction[bool]:
    """Start a run; return False if its id belongs to one that this step has not started."""
    creation = yield from commands.create(new.id, new.call, now)
    if creation.start is not None:
        yield from execute(_INSERT_CHILD, new.id, *starter)
        return True
    sql = "SELECT 1 FROM effactor_children WHERE child = $1 AND step = $2"
    return bool((yield from execute(sql, new.id, starter.step)))


def is_awaited(child: str) -> Transaction[bool]:
    """Tell whether a run has a parent that has yet to get its exit."""
    sql = "SELECT 1 FROM effactor_children WHERE child = $1 AND is_awaited"
    return bool((yield from execute(sql, child)))


def tell_parent(child: str, exit_body: str, now: float) -> Transaction[Arrival | None]:
    """Send the exit of a run that has just ended to its parent, if it has one that waits."""
    for [parent] in (yield from execute(_STOP_AWAITING, child)):
        number = yield from inbox.send(parent, "signal", exit_signal(child), exit_body, now)
        if number is not None:
            return Arrival(parent, number)
    return None


def cancel_all(parent: str, now: float) -> Transaction[None]:
    """Cancel the unfinished children of a run that has ended without its finalizers."""
    rows = yield from execute(_STOP_AWAITING_ALL, parent)
    for child in sorted(child for [child] in rows):
        yield from inbox.send(child, "cancel", "", "", now)


def rejoin(parent: str, plan: RestartPlan) -> Transaction[RestartPlan]:
    """Change the plan of a restart, so that it waits again for children that were restarted."""
    added: list[JournalEvent] = []
    for event in plan.added:
        body: str | None = event.body
        if event.key.startswith(EXIT_SIGNAL) and body == BEGIN_ANEW:
            body = yield from _present_exit(parent, event.key.removeprefix(EXIT_SIGNAL))
        if body is not None:
            added.append(event._replace(number=plan.cut + len(added), body=body))
    return plan._replace(added=added)


def _present_exit(parent: str, child: str) -> Transaction[str | None]:
    """Return what the parent is to get for a child that had failed; None if that is yet to end."""
    states = [state for [state] in (yield from execute(_LOCK_CHILD, child, parent))]
    if states == ["succeeded"]:
        outcomes = yield from statuses.outcomes([child])
        return outcomes[child].exit_body
    if states in (["running"], ["stuck"]):
        yield from execute("UPDATE effactor_children SET is_awaited = true WHERE child = $1", child)
        return None
    return BEGIN_ANEW
