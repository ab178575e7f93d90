"""`reduced`: turn the failure that a search has found into the one to report.

A finding is told with no more assumptions than it needs. So after it has been shrunk, short
searches look for it under stricter conditions: in asyncio's own order, and without delays. What
they find replaces it, and its token has these conditions.

Invariants:

* A failure in an order that asyncio does not produce is reported only if a search in asyncio's
  order has found none, and then the report says so.
* Only the run that is reported is explained, because that takes up to some hundred runs.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from effactor.programs._errors import Livelock
from effactor_interpreters.simulation.exploration.audit import contradiction
from effactor_interpreters.simulation.exploration.interruption import SearchInterrupted
from effactor_interpreters.simulation.exploration.search_loop import SearchOutcome, search
from effactor_interpreters.simulation.shrinking.causes import NO_CONTRAST
from effactor_interpreters.simulation.shrinking.shrink import same_finding

if TYPE_CHECKING:
    from effactor_interpreters.simulation.exploration.trials import ReducedRun, Trials
    from effactor_interpreters.simulation.scenario.run import Run

_BRIEFLY: Final = 200
"""Schedules of a search under stricter conditions."""


class _Candidate(NamedTuple):
    """A failing run that was shrunk, with all that is needed to run it again."""

    trials: Trials
    draw: int
    reduced: ReducedRun


def reduced(
    trials: Trials, found: SearchOutcome, failing: Run[Any], deadline: float | None
) -> ReducedRun:
    """Shrink and explain the failure of a search."""
    best = _Candidate(trials, found.draw, trials.smallest(failing, found.draw, deadline))
    # Where faults were among the options, a repeated run numbers its choices otherwise.
    if not trials.conditions.may_fail and found.has_passed(best.reduced.run, failing):
        explained = trials.explained(best.reduced, best.draw, deadline, trials)
        explained.run.error = contradiction(explained.run)
        return replace(explained, passing=NO_CONTRAST, cause=None, culprits=None)
    best = _without_delay(best, deadline)
    if trials.conditions.order == "any" and best.reduced.run.recorded.has_reordered:
        best = _in_asyncio_order(best, trials, max(_BRIEFLY, found.runs), deadline)
    try:
        return best.trials.explained(best.reduced, best.draw, deadline, trials)
    except SearchInterrupted:
        return best.reduced


def _without_delay(best: _Candidate, deadline: float | None) -> _Candidate:
    """Replace a failure in which something is late by the same one in which nothing is."""
    if not best.reduced.run.recorded.has_delayed:
        return best
    on_time = best.trials.under(max_delay=0)
    found = _search_again(best, on_time, _BRIEFLY, deadline)
    if found.failing is None or not same_finding(found.failing.error, best.reduced.run.error):
        return best
    return _replaced(best, on_time, found, deadline)


def _in_asyncio_order(
    best: _Candidate, trials: Trials, schedules: int, deadline: float | None
) -> _Candidate:
    """Replace a failure by one in asyncio's own order; or note that none was found."""
    exact = trials.under(order="asyncio")
    found = _search_again(best, exact, schedules, deadline)
    error = None if found.failing is None else found.failing.error
    # Runs in this order have more steps, so they may reach the limit although they would end.
    is_too_long = isinstance(error, Livelock) and not isinstance(best.reduced.run.error, Livelock)
    if error is None or is_too_long:
        return best._replace(reduced=replace(best.reduced, runs_in_asyncio_order=found.runs))
    return _without_delay(_replaced(best, exact, found, deadline), deadline)


def _search_again(
    best: _Candidate, trials: Trials, schedules: int, deadline: float | None
) -> SearchOutcome:
    """Look for a known failure under stricter conditions: in its own order, then by a search."""
    known = best.reduced.run
    run = best.trials.in_order_of(known, best.draw, trials)
    if run is not None and same_finding(run.error, known.error):
        return SearchOutcome(runs=1, failing=run, draw=best.draw)
    return search(trials.plan("portfolio"), replace(trials, share=0), schedules, deadline)


def _replaced(
    earlier: _Candidate, trials: Trials, found: SearchOutcome, deadline: float | None
) -> _Candidate:
    """Shrink what a later search has found; the reruns of the earlier failure still count."""
    assert found.failing is not None
    smallest = trials.smallest(found.failing, found.draw, deadline)
    reruns = earlier.reduced.reruns + smallest.reruns
    return _Candidate(trials, found.draw, replace(smallest, reruns=reruns))
