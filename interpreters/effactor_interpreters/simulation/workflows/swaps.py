"""`deciding_swap`: find two adjacent steps whose swap turns a failing run into a passing run.

If a run passes once all steps of one party come last, the two orders are connected by swaps of
neighbors, and one of these swaps ends the failure. A binary search finds it, as in delta debugging
of schedules (Choi and Zeller, "Isolating Failure-Inducing Thread Schedules", ISSTA 2002). The steps
are yield points, or statements to a database.
"""

from collections.abc import Callable, Container, Sequence
from dataclasses import dataclass
from itertools import chain, islice


@dataclass(frozen=True, slots=True)
class Swap[Step, Outcome]:
    """Two steps, in the order that fails, and two runs that differ only in those steps' order."""

    earlier: Step
    later: Step
    failing: Outcome
    passing: Outcome


def deciding_swap[Step, Outcome](
    order: Sequence[Step],
    moved: Container[Step],
    failing: Outcome,
    run_in_order: Callable[[Sequence[Step]], Outcome],
    has_passed: Callable[[Outcome], bool],
) -> Swap[Step, Outcome] | None:
    """Move some steps towards the end, and find the swap after which the run passes.

    Args:
        order: The steps of a run that fails.
        moved: The steps to move. They keep their order among themselves.
        failing: The outcome of a run in *order*.

    Returns:
        None if the run still fails when these steps come last.
    """
    swaps = _swaps_to_end(order, moved)
    passes_after = sum(map(len, swaps))
    if not passes_after:
        return None
    passing = run_in_order(_swapped(order, swaps, passes_after))
    if not has_passed(passing):
        return None
    fails_after = 0
    while passes_after - fails_after > 1:
        middle = (fails_after + passes_after) // 2
        outcome = run_in_order(_swapped(order, swaps, middle))
        if has_passed(outcome):
            passes_after = middle
            passing = outcome
        else:
            fails_after = middle
            failing = outcome
    index = next(islice(chain.from_iterable(swaps), fails_after, None))
    earlier, later = _swapped(order, swaps, fails_after)[index : index + 2]
    return Swap(earlier, later, failing, passing)


def _swaps_to_end[Step](order: Sequence[Step], moved: Container[Step]) -> list[range]:
    """Return the swaps of adjacent steps that bring the steps in *moved* to the end.

    Each swap is an index i, which means swapping the steps at i and i + 1. A long run has millions
    of swaps, so the swaps that move one step are one range.
    """
    swaps: list[range] = []
    end = len(order) - 1
    for start in reversed(range(len(order))):
        if order[start] in moved:
            swaps.append(range(start, end))
            end -= 1
    return swaps


def _swapped[Step](order: Sequence[Step], swaps: Sequence[range], count: int) -> list[Step]:
    """Return *order* after the first *count* swaps."""
    steps = list(order)
    for move in swaps:
        distance = min(count, len(move))
        steps.insert(move.start + distance, steps.pop(move.start))
        count -= distance
    return steps
