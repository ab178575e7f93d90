"""Search the planted tests and the shop, and check each report against the known culprits."""

from __future__ import annotations

import re
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import product
from statistics import median
from typing import Final, NamedTuple

from benchmarks.large_tests.planted import RACES, PlantedTest, plant
from benchmarks.large_tests.shop import CULPRITS, shop
from benchmarks.large_tests.styles import STYLES
from benchmarks.measuring import Effort, Row
from effactor.interpreters import Failure, explore

TOPIC: Final = "large tests"

ORDERS: Final = 500
_ORDERS_OF_TWIN: Final = 30

_STYLES_WITH_TARGETS: Final = ("programs", "tasks")
_TARGETS: Final = {2: 95, 3: 50}
"""The percentage of the races to find, by the number of their parties."""


class Outcome(NamedTuple):
    """The search of one planted test.

    Attributes:
        orders: How many orders it took to find the race; None if it was missed.
        is_report_right: Whether the report has a cause, and names no workflow but the culprits.
    """

    parties: int
    orders: int | None
    is_report_right: bool
    has_twin_failed: bool


def named_in(text: str) -> set[int]:
    """Return the indices of the workflows that a text names."""
    return {int(index) for index in re.findall(r"order_(\d+)", text)}


def names_only_culprits(test: PlantedTest, failure: Failure) -> bool:
    """Tell whether the cause names two culprits, and the whole report names no bystander."""
    return len(named_in(failure.race)) > 1 and named_in(failure.explain(200)) <= test.culprits


def search(test: PlantedTest, style: str, seed: int) -> Outcome:
    """Search one test and its fixed twin."""
    write = STYLES[style]
    verdict = explore(write(test), ORDERS, seed)
    twin = explore(write(replace(test, is_fixed=True)), _ORDERS_OF_TWIN, seed)
    failure = verdict.failure
    if failure is not None and str(failure.error) != test.race.name:
        raise AssertionError(f"this is not the planted race:\n{failure}")
    return Outcome(
        parties=len(test.culprits),
        orders=None if failure is None else verdict.runs,
        is_report_right=failure is not None and names_only_culprits(test, failure),
        has_twin_failed=not twin.ok,
    )


def style_rows(style: str, seeds: Sequence[int]) -> Iterator[Row]:
    """Search each kind of race with each seed. That takes minutes, so it prints its progress."""
    outcomes: list[Outcome] = []
    for seed, race in product(seeds, RACES):
        # A step of the other styles is up to ten times as slow, so they get the smallest tests.
        test = plant(race, seed) if style in _STYLES_WITH_TARGETS else plant(race, seed, 10, 15)
        outcomes.append(search(test, style, seed))
        print(f"{style}, {race.name}, seed {seed}: {outcomes[-1]}", file=sys.stderr)
    for parties, target in _TARGETS.items():
        searched = [each for each in outcomes if each.parties == parties]
        orders = [each.orders for each in searched if each.orders is not None]
        detail = f"{len(orders)} of {len(searched)}"
        if orders:
            detail += f", after {median(orders):.0f} orders in the median"
        what = f"{style}: races of {parties} found in {ORDERS} orders"
        aim = target if style in _STYLES_WITH_TARGETS else None
        yield Row(TOPIC, what, 100 * len(orders) / len(searched), "%", detail, aim)
    found = sum(each.orders is not None for each in outcomes)
    right = sum(each.is_report_right for each in outcomes)
    what = f"{style}: reports that name only culprits"
    yield Row(TOPIC, what, 100 * right / max(1, found), "%", f"{right} of {found}", 95)
    failed = sum(each.has_twin_failed for each in outcomes)
    detail = f"of {len(outcomes)}, in {_ORDERS_OF_TWIN} orders each"
    yield Row(TOPIC, f"{style}: fixed twins that fail", failed, "", detail, 0, at_least=False)


def shop_row(seeds: Sequence[int]) -> Row:
    """Measure the CPU time from the first order to the finished report."""
    seconds: list[float] = []
    found = 0
    for seed, race in product(seeds, CULPRITS):
        begin = time.process_time()
        verdict = explore(shop(race), 1000, seed)
        str(verdict)
        seconds.append(time.process_time() - begin)
        found += not verdict.ok
    what = "the shop: find, shrink and explain a race"
    detail = f"{found} of {len(seconds)} found; at most {max(seconds):.1f} s"
    return Row(TOPIC, what, median(seconds), "s", detail, 10, at_least=False)


async def rows(effort: Effort) -> list[Row]:
    """Measure all styles; a quick run has only those with targets."""
    found = [shop_row(range(effort.times(5)))]
    for style in STYLES:
        if style in _STYLES_WITH_TARGETS:
            found += style_rows(style, range(effort.times(5)))
        elif effort.scale >= 1:
            found += style_rows(style, range(1))
    return found
