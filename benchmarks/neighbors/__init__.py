"""That no operation costs more because it has many neighbors: each one with 50 and with 5,000."""

from benchmarks.measuring import MICRO, Effort, Row, at_most
from benchmarks.neighbors import actors, mailboxes, programs, topics
from benchmarks.neighbors.scenes import LIMIT, Cost, measure

TOPIC = "neighbors"
TABLES = (actors.table, mailboxes.table, topics.table, programs.table)


async def rows(effort: Effort) -> list[Row]:
    """Measure all operations."""
    return [_row(await measure(each, effort)) for table in TABLES for each in table.operations]


def _row(cost: Cost) -> Row:
    operation = cost.operation
    what = f"{operation.name}; many {operation.neighbors}".replace("`", "")
    detail = f"{cost.with_many * MICRO:.3g} us against {cost.with_few * MICRO:.3g} us"
    if operation.reason:
        return Row(TOPIC, what, cost.ratio, "x as long", f"{detail}; {operation.reason}")
    return Row(TOPIC, what, cost.ratio, "x as long", detail, at_most(LIMIT))
