"""The orders and the CPU time until each bug of the Raft is found, in all three simulators."""

import asyncio
import gc
from collections import defaultdict
from collections.abc import Sequence
from itertools import product
from statistics import mean, median
from typing import Final

from benchmarks.bugs.raft.server import Bug
from benchmarks.bugs.raft.simulators import SIMULATORS, search
from benchmarks.measuring import RATIO_MARGIN, Effort, Row, Target, at_least, at_most
from benchmarks.searches import Search

TOPIC: Final = "raft"

ORDERS: Final = 100
SEEDS: Final = 15

type Searches = dict[str, list[Search]]


async def rows(effort: Effort) -> list[Row]:
    return await asyncio.to_thread(_rows, effort)


def _rows(effort: Effort) -> list[Row]:
    orders = effort.size(ORDERS, tiny=1)
    seeds = range(effort.times(SEEDS))
    # The twin comes first, so that no later search pays for imports.
    twin = _search_in_turns(None, orders, seeds=[0])
    by_bug = {bug: _search_in_turns(bug, orders, seeds) for bug in Bug}
    of_all = {name: [each for bug in Bug for each in by_bug[bug][name]] for name in SIMULATORS}
    ours = of_all["effactor"]
    failed = [name for name in SIMULATORS if twin[name][0].has_failed]
    return [
        *(_orders_row(bug, searches) for bug, searches in by_bug.items()),
        _orders_row("all bugs", of_all, at_most(_median_orders(of_all["simloop"]))),
        Row(
            TOPIC,
            f"searches that find their bug in {orders} orders",
            sum(each.has_failed for each in ours),
            "",
            f"of {len(ours)}",
            at_least(len(ours)),
        ),
        _time_row(of_all, "simloop", baseline=15),
        _time_row(of_all, "detangle", baseline=20),
        Row(
            TOPIC,
            "simulators in which the twin fails",
            len(failed),
            "",
            " ".join(failed),
            at_most(0),
        ),
    ]


def _search_in_turns(bug: Bug | None, orders: int, seeds: Sequence[int]) -> Searches:
    searches: Searches = defaultdict(list)
    for seed, name in product(seeds, SIMULATORS):
        gc.collect()
        searches[name].append(search(name, bug, orders, seed))
    return searches


def _median_orders(searches: Sequence[Search]) -> float:
    return median(each.orders for each in searches)


def _mean_seconds(searches: Sequence[Search]) -> float:
    return mean(each.seconds for each in searches)


def _orders_row(what: str, searches: Searches, target: Target | None = None) -> Row:
    detail = "; ".join(
        f"{name} {_median_orders(found):g} in {_mean_seconds(found):.2f} s"
        for name, found in searches.items()
    )
    orders = _median_orders(searches["effactor"])
    return Row(TOPIC, f"{what}: median until the failure", orders, "orders", detail, target)


def _time_row(searches: Searches, peer: str, baseline: float) -> Row:
    ratio = _mean_seconds(searches["effactor"]) / _mean_seconds(searches[peer])
    what = f"CPU time until a bug is found, against {peer}"
    return Row(TOPIC, what, ratio, "x as long", "", at_most(baseline, RATIO_MARGIN))
