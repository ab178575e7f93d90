"""`reduce_failure`: simplify the failure that a search has found, before it is reported.

A reported failure should rest on as few assumptions as possible. So after shrinking, short searches
try to reproduce it under stricter conditions: in asyncio's own order, and without delays. A failure
that they find replaces the original, and its token records the stricter conditions.

Invariants:

* A failure in an order that asyncio does not produce is reported only if a search in asyncio's
  order has found no failure. The report then says so.
* Only the reported run is analyzed for its cause, because that can take several hundred runs.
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
    from effactor_interpreters.simulation.scenario.run import SimulatedRun

_RETRY_SCHEDULES: Final = 200
"""How many schedules we try in order to reproduce a failure under stricter conditions, such as
`max_delay=0`.
"""


class _Candidate(NamedTuple):
    """A shrunk failing run, with everything that is needed to run it again."""

    trials: Trials
    draw: int
    reduced: ReducedRun


def reduce_failure(
    trials: Trials, found: SearchOutcome, failing: SimulatedRun[Any], deadline: float | None
) -> ReducedRun:
    """Shrink and explain the failure of a search."""
    best = _Candidate(trials, found.draw, trials.shrink_failure(failing, found.draw, deadline))
    # If this failing schedule passed earlier in the search, report the scenario as
    # nondeterministic. Skip the check if the search injects faults: it records them as choices, but
    # a rerun does not, so the two lists of choices can't be compared.
    if not trials.conditions.may_fail and found.has_passed(best.reduced.run, failing):
        explained = trials.analyze(best.reduced, best.draw, deadline, trials)
        explained.run.error = contradiction(explained.run)
        return replace(explained, passing=NO_CONTRAST, cause=None, racers=None)
    best = _without_delay(best, deadline)
    if trials.conditions.order == "any" and best.reduced.run.recorded.has_reordered:
        best = _in_asyncio_order(best, trials, max(_RETRY_SCHEDULES, found.runs), deadline)
    try:
        return best.trials.analyze(best.reduced, best.draw, deadline, trials)
    except SearchInterrupted:
        return best.reduced


def _without_delay(best: _Candidate, deadline: float | None) -> _Candidate:
    """Try to reproduce the failure with `max_delay=0`. Return *best* if that does not work."""
    if not best.reduced.run.recorded.has_delayed:
        return best
    on_time = best.trials.with_conditions(max_delay=0)
    found = _search_again(best, on_time, _RETRY_SCHEDULES, deadline)
    if found.failing is None or not same_finding(found.failing.error, best.reduced.run.error):
        return best
    return _shrink_replacement(best, on_time, found, deadline)


def _in_asyncio_order(
    best: _Candidate, trials: Trials, schedules: int, deadline: float | None
) -> _Candidate:
    """Search again for a failure, with tasks running in the order that asyncio uses.

    If we find none, return the best failure so far (*best*), with the number of runs that we tried.
    """
    exact = trials.with_conditions(order="asyncio")
    found = _search_again(best, exact, schedules, deadline)
    error = None if found.failing is None else found.failing.error
    # Runs in asyncio's order take more steps, so a run may hit the step limit although it would
    # have ended. Don't report that as a livelock.
    is_too_long = isinstance(error, Livelock) and not isinstance(best.reduced.run.error, Livelock)
    if error is None or is_too_long:
        return best._replace(reduced=replace(best.reduced, runs_in_asyncio_order=found.runs))
    return _without_delay(_shrink_replacement(best, exact, found, deadline), deadline)


def _search_again(
    best: _Candidate, trials: Trials, schedules: int, deadline: float | None
) -> SearchOutcome:
    """Try to reproduce a known failure under the stricter conditions of *trials*.

    We first follow the failing run's order of events, and fall back to a new search.
    """
    known = best.reduced.run
    run = best.trials.in_order_of(known, best.draw, trials)
    if run is not None and same_finding(run.error, known.error):
        return SearchOutcome(runs=1, failing=run, draw=best.draw)
    return search(trials.plan("portfolio"), replace(trials, share=0), schedules, deadline)


def _shrink_replacement(
    earlier: _Candidate, trials: Trials, found: SearchOutcome, deadline: float | None
) -> _Candidate:
    """Shrink the failing run in *found*, and return it as the replacement for *earlier*.

    The result's count of reruns includes the reruns that were spent on *earlier*.
    """
    assert found.failing is not None
    smallest = trials.shrink_failure(found.failing, found.draw, deadline)
    reruns = earlier.reduced.reruns + smallest.reruns
    return _Candidate(trials, found.draw, replace(smallest, reruns=reruns))
