"""Find the timeout that new code would fire as soon as it continues a run, for `check`.

An open timer has the length that the current code gives it, counted from its original start: see
`machine.timers`. So a deploy can put a waiting run past its deadline. The run fits the new code,
and still loses the signal that would have been in time.

We report a timer only if the deploy is the cause. A timer that the old code has let become overdue
too, as during a downtime, must not block the deploy that brings the workers back.
"""

import math
from contextlib import suppress
from itertools import chain, repeat
from typing import TYPE_CHECKING, Final

from effactor.programs._errors import RunStuck
from effactor_interpreters.durable.records.events import Reaction

if TYPE_CHECKING:
    from effactor_interpreters.durable.engine import RunSnapshot, StoredTimers
    from effactor_interpreters.durable.machine.state_machine import Machine
    from effactor_interpreters.durable.machine.timers import RunTimer

_ROUNDING: Final = 0.001  # seconds by which two due times may differ, and still count as the same


def shortened_timeout(machine: Machine, snapshot: RunSnapshot, now: float) -> RunTimer | None:
    """Return a timeout that is overdue only because of the new code, or None.

    A sleep counts as a timeout if its end cancels a step or a wait, as in a `race`.

    *machine* has replayed *snapshot*. We feed it further events, so it must be discarded.
    """
    # The clock of a run that no worker has begun starts later.
    if snapshot.timers is None or not snapshot.journal[0].is_settled:
        return None
    # The new code may get stuck after an event that we feed. `check` does not cover that code.
    with suppress(RunStuck):
        for timer in _newly_overdue(machine, snapshot.timers, now):
            # A signal wins against a timeout if it was stored before the timeout was due.
            for signal in snapshot.signals:
                if signal.at <= timer.due and machine.is_awaited(signal.name):
                    machine.signal(signal.name, signal.body, now, "")
            if not machine.timers.is_open(timer):
                continue
            if timer.is_timeout or _cancels_a_wait(machine, timer, now):
                return timer
    return None


def _newly_overdue(machine: Machine, stored: StoredTimers, now: float) -> list[RunTimer]:
    """Return the overdue timers for which the old code had no timer that was due as early."""
    # We know nothing about the timers that are missing from an incomplete list. So we assume the
    # earliest possible time for them, which reports a run only if it has certainly changed.
    known = stored.due_times
    if not stored.is_complete and not machine.rules.stores_due_times:
        known = [] if stored.wake is None else [stored.wake]
    latest = math.inf if stored.is_complete else max(known, default=math.inf)
    old_due_times = chain(known, repeat(latest))
    old_due = next(old_due_times)
    timers: list[RunTimer] = []
    for timer in machine.timers.due_by(now):
        if old_due <= timer.due + _ROUNDING:
            old_due = next(old_due_times)
        elif not timer.is_outdated:
            timers.append(timer)
    return timers


def _cancels_a_wait(machine: Machine, sleep: RunTimer, now: float) -> bool:
    machine.fire(sleep, now)
    return bool(Reaction.loads(machine.take_events()[-1].reaction).cancelled)
