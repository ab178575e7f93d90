"""`reduce_failure`: simplify the failure that a search has found, before it is reported.

A reported failure should rest on as few assumptions as possible. So after shrinking, short searches
try to reproduce it under stricter conditions: in asyncio's own order, and without delays. A failure
that they find replaces the original, and its token records the stricter conditions.

Invariants:

* A failure in an order that asyncio does not produce is reported only if a search in asyncio's
  order has found no failure, or could not be completed. Only the former is called `weak`.
* Only the reported run is analyzed for its cause, because that can take several hundred runs.
* All reruns spend one budget, of which simplifying leaves a part for finding the cause.
"""

from contextlib import suppress
from dataclasses import replace
from typing import Any, Final, NamedTuple

from effactor.programs._errors import Livelock
from effactor_interpreters.simulation.exploration.audit import contradiction
from effactor_interpreters.simulation.exploration.interruption import SearchInterrupted
from effactor_interpreters.simulation.exploration.search_loop import SearchOutcome, search
from effactor_interpreters.simulation.exploration.trials import (
    MIN_RERUNS_FOR_CAUSE,
    ReducedRun,
    Trials,
)
from effactor_interpreters.simulation.scenario.run import SimulatedRun
from effactor_interpreters.simulation.shrinking.budget import BudgetSpent
from effactor_interpreters.simulation.shrinking.causes import NO_CONTRAST
from effactor_interpreters.simulation.shrinking.shrink import same_finding

_RETRY_SCHEDULES: Final = 200
"""How many schedules we try in order to reproduce a failure under stricter conditions, such as
`max_delay=0`.
"""

# The fractions of the remaining budget that a stage may spend. Simplifying includes the other two.
_SHARE_OF_SIMPLIFYING: Final = 0.6
_SHARE_OF_SHRINKING: Final = 0.75
_SHARE_OF_RETRY: Final = 0.5


class _Candidate(NamedTuple):
    """A shrunk failing run, with everything that is needed to run it again."""

    trials: Trials
    draw: int
    reduced: ReducedRun


def reduce_failure(trials: Trials, found: SearchOutcome, failing: SimulatedRun[Any]) -> ReducedRun:
    """Shrink and explain the failure of a search, within the budget of *trials*."""
    may_find_cause = trials.budget.can_pay(MIN_RERUNS_FOR_CAUSE * failing.steps)
    with trials.budget.share(_SHARE_OF_SIMPLIFYING if may_find_cause else 1):
        best = _shrink(trials, failing, found.draw)
        # If this failing schedule passed earlier in the search, report the scenario as
        # nondeterministic. Skip the check if the search injects faults: it records them as choices,
        # but a rerun does not, so the two lists of choices can't be compared.
        has_passed = not trials.conditions.may_fail and found.has_passed(best.reduced.run, failing)
        if not has_passed:
            best = _without_delay(best)
            if trials.conditions.order == "any" and best.reduced.run.recorded.has_reordered:
                best = _in_asyncio_order(best, trials, max(_RETRY_SCHEDULES, found.runs))
    try:
        explained = best.trials.analyze(best.reduced, best.draw, trials)
    except SearchInterrupted:
        return replace(best.reduced, is_cut_short=True)
    if has_passed:
        explained.run.error = contradiction(explained.run)
        explained = replace(explained, passing=NO_CONTRAST, cause=None, racers=None)
    return replace(explained, is_cut_short=trials.budget.has_refused)


def _shrink(trials: Trials, failing: SimulatedRun[Any], draw: int) -> _Candidate:
    with trials.budget.share(_SHARE_OF_SHRINKING):
        return _Candidate(trials, draw, trials.shrink_failure(failing, draw))


def _without_delay(best: _Candidate) -> _Candidate:
    """Try to reproduce the failure with `max_delay=0`. Return *best* if that does not work."""
    if not best.reduced.run.recorded.has_delayed:
        return best
    on_time = best.trials.with_conditions(max_delay=0)
    found = _search_again(best, on_time, _RETRY_SCHEDULES)
    if found.failing is None or not same_finding(found.failing.error, best.reduced.run.error):
        return best
    return _shrink_replacement(best, on_time, found)


def _in_asyncio_order(best: _Candidate, trials: Trials, schedules: int) -> _Candidate:
    """Search again for a failure, with tasks running in the order that asyncio uses.

    If we find none, return the best failure so far (*best*). It gets the number of runs that we
    tried only if the search was complete, because a few passing runs show nothing.
    """
    exact = trials.with_conditions(order="asyncio")
    found = _search_again(best, exact, schedules)
    error = None if found.failing is None else found.failing.error
    # Runs in asyncio's order take more steps, so a run may hit the step limit although it would
    # have ended. Don't report that as a livelock.
    is_too_long = isinstance(error, Livelock) and not isinstance(best.reduced.run.error, Livelock)
    if error is None or is_too_long:
        is_complete = error is None and (found.exhausted or found.runs >= schedules)
        if not is_complete:
            return best
        return best._replace(reduced=replace(best.reduced, runs_in_asyncio_order=found.runs))
    return _without_delay(_shrink_replacement(best, exact, found))


def _search_again(best: _Candidate, trials: Trials, schedules: int) -> SearchOutcome:
    """Try to reproduce a known failure under the stricter conditions of *trials*.

    We first follow the failing run's order of events, and fall back to a new search.
    """
    known = best.reduced.run
    with trials.budget.share(_SHARE_OF_RETRY), suppress(BudgetSpent):
        trials.budget.check(known.steps)  # the first rerun only prepares the second
        run = best.trials.in_order_of(known, best.draw, trials)
        if run is not None and same_finding(run.error, known.error):
            return SearchOutcome(runs=1, failing=run, draw=best.draw)
        return search(trials.plan("portfolio"), replace(trials, share=0), schedules)
    return SearchOutcome()


def _shrink_replacement(earlier: _Candidate, trials: Trials, found: SearchOutcome) -> _Candidate:
    """Shrink the failing run in *found*, and return it as the replacement for *earlier*.

    The result's count of reruns includes the reruns that were spent on *earlier*.
    """
    assert found.failing is not None
    smallest = _shrink(trials, found.failing, found.draw).reduced
    reruns = earlier.reduced.reruns + smallest.reruns
    return _Candidate(trials, found.draw, replace(smallest, reruns=reruns))
