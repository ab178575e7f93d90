"""Search the planted tests, and check each report against the known culprits."""

import re
import sys
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import product
from statistics import median
from typing import Final, NamedTuple

from benchmarks.bugs.large_tests.planted import RACES, PlantedTest, plant
from benchmarks.bugs.large_tests.styles import STYLES, Scenario
from benchmarks.bugs.large_tests.timed import TIMED_RACES, TIMED_STYLES, TimedRace
from benchmarks.measuring import Effort, Row, at_least, at_most
from effactor.interpreters import SimulationFailure, explore

TOPIC: Final = "large tests"

ORDERS: Final = 500
TIMED_ORDERS: Final = 300
_ORDERS_OF_TWIN: Final = 30

_STYLES_WITH_TARGETS: Final = ("programs", "tasks")
_TARGETS: Final = {2: 95, 3: 50}
"""The percentage of the races to find, by the number of their parties."""


class Outcome(NamedTuple):
    """The search of one planted test.

    Attributes:
        orders: How many orders it took to find the race; None if it was missed.
        is_report_right: Whether the report names no workflow but the culprits. Unless a timer
            races, it must also have a cause that names two of them.
        is_report_complete: Whether the cause names every culprit.
    """

    parties: int
    orders: int | None
    is_report_right: bool
    is_report_complete: bool
    has_twin_failed: bool


def named_in(text: str) -> set[int]:
    """Return the indices of the workflows that a text names."""
    return {int(index) for index in re.findall(r"order_(\d+)", text)}


def race_of(failure: SimulationFailure) -> str:
    """Return the sentence of the report that names the race."""
    return failure._details.race  # noqa: SLF001 - the report has it only in wrapped lines


def names_no_bystander(test: PlantedTest, failure: SimulationFailure) -> bool:
    """Tell whether the whole report names no workflow but the culprits."""
    return named_in(failure.explain(200)) <= test.culprits


def names_only_culprits(test: PlantedTest, failure: SimulationFailure) -> bool:
    """Tell whether the cause names two culprits, and the whole report names no bystander."""
    return len(named_in(race_of(failure))) > 1 and names_no_bystander(test, failure)


def names_every_culprit(test: PlantedTest, failure: SimulationFailure) -> bool:
    """Tell whether the cause names each racing workflow, and the timer or task that races too."""
    if isinstance(test.race, TimedRace) and not test.race.is_other_culprit_in(race_of(failure)):
        return False
    return named_in(race_of(failure)) >= test.culprits


def search(
    test: PlantedTest, write: Callable[[PlantedTest], Scenario], orders: int, seed: int
) -> Outcome:
    """Search one test and its fixed twin."""
    verdict = explore(write(test), orders, seed)
    twin = explore(write(replace(test, is_fixed=True)), min(orders, _ORDERS_OF_TWIN), seed)
    failure = verdict.failure
    if failure is not None and str(failure.error) != test.race.name:
        raise AssertionError(f"this is not the planted race:\n{failure}")
    # A race with a timer can have a single workflow as its culprit.
    is_right = names_no_bystander if isinstance(test.race, TimedRace) else names_only_culprits
    return Outcome(
        parties=len(test.culprits),
        orders=None if failure is None else verdict.runs,
        is_report_right=failure is not None and is_right(test, failure),
        is_report_complete=failure is not None and names_every_culprit(test, failure),
        has_twin_failed=not twin.ok,
    )


def _found_row(what: str, outcomes: Sequence[Outcome], aim: int | None) -> Row:
    orders = [each.orders for each in outcomes if each.orders is not None]
    detail = f"{len(orders)} of {len(outcomes)}"
    if orders:
        detail += f", after {median(orders):.0f} orders in the median"
    target = None if aim is None else at_least(aim)
    return Row(TOPIC, what, 100 * len(orders) / max(1, len(outcomes)), "%", detail, target)


def _reports_row(what: str, good: int, outcomes: Sequence[Outcome], aim: int) -> Row:
    found = sum(each.orders is not None for each in outcomes)
    return Row(TOPIC, what, 100 * good / max(1, found), "%", f"{good} of {found}", at_least(aim))


def _rows_of_truth(label: str, outcomes: Sequence[Outcome]) -> Iterator[Row]:
    """Check that no bystander is blamed, and that no correct test fails."""
    right = sum(each.is_report_right for each in outcomes)
    yield _reports_row(f"{label}: reports that name only culprits", right, outcomes, 95)
    failed = sum(each.has_twin_failed for each in outcomes)
    detail = f"of {len(outcomes)}, in {_ORDERS_OF_TWIN} orders each"
    yield Row(TOPIC, f"{label}: fixed twins that fail", failed, "", detail, at_most(0))


def style_rows(effort: Effort, style: str, seeds: Sequence[int]) -> Iterator[Row]:
    """Search each kind of race with each seed. That takes minutes, so it prints its progress."""
    outcomes: list[Outcome] = []
    for seed, race in product(seeds, effort.size(RACES, tiny=RACES[:1])):
        # A step of the other styles is up to ten times as slow, so they get the smallest tests.
        test = plant(race, seed) if style in _STYLES_WITH_TARGETS else plant(race, seed, 10, 15)
        outcomes.append(search(test, STYLES[style], effort.size(ORDERS, tiny=1), seed))
        print(f"{style}, {race.name}, seed {seed}: {outcomes[-1]}", file=sys.stderr)
    for parties, target in _TARGETS.items():
        searched = [each for each in outcomes if each.parties == parties]
        aim = target if style in _STYLES_WITH_TARGETS else None
        yield _found_row(f"{style}: races of {parties} found in {ORDERS} orders", searched, aim)
    yield from _rows_of_truth(style, outcomes)


def timed_rows(effort: Effort, seeds: Sequence[int]) -> Iterator[Row]:
    """Search each race that needs time, in each style and with each seed."""
    outcomes: list[Outcome] = []
    races = effort.size(TIMED_RACES, tiny=TIMED_RACES[:1])
    orders = effort.size(TIMED_ORDERS, tiny=1)
    for seed, race, style in product(seeds, races, TIMED_STYLES):
        outcomes.append(search(plant(race, seed), TIMED_STYLES[style], orders, seed))
        print(f"{style}, {race.name}, seed {seed}: {outcomes[-1]}", file=sys.stderr)
    yield _found_row(f"timed: races found in {TIMED_ORDERS} orders", outcomes, 90)
    complete = sum(each.is_report_complete for each in outcomes)
    yield _reports_row("timed: reports that name every culprit", complete, outcomes, 85)
    yield from _rows_of_truth("timed", outcomes)
