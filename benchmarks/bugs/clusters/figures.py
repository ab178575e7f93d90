"""Search the models with the default strategy, and make the rows of the table."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from benchmarks.bugs.actorbugs import Bug
from benchmarks.bugs.clusters.catalogue import MODELS
from benchmarks.bugs.heartbeats.figures import (
    ORDERS,
    SEEDS,
    Outcome,
    found_row,
    search_each,
    twin_of,
)
from benchmarks.measuring import Effort, Row, at_least, at_most

TOPIC: Final = "clusters"


async def rows(effort: Effort) -> list[Row]:
    def searched(bugs: Sequence[Bug]) -> list[Outcome]:
        orders = effort.size(ORDERS, tiny=1)
        return search_each(effort.size(bugs, tiny=bugs[:1]), orders, SEEDS)

    found = found_row(f"models: bugs found in {ORDERS} orders", searched(MODELS), at_least(75))
    twins = searched([twin_of(bug) for bug in MODELS])
    failed = sum(each.is_found for each in twins)
    return [
        replace(found, topic=TOPIC),
        Row(TOPIC, "fixed twins that fail", failed, "", f"of {len(twins)} searches", at_most(0)),
    ]
