"""A step of a durable workflow on Temporal, against a plain activity of Temporal.

Both do nothing, and share a client and a development server. The processor time is that of this
process, which has the client and both workers. The start and the end of a run are included.
"""

import sys
from datetime import timedelta
from functools import partial
from importlib import import_module
from itertools import count
from pathlib import Path

from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.worker import Worker

from benchmarks.durable import MILLI, OURS, at_once, counting, timed
from benchmarks.measuring import RATIO_MARGIN, Effort, Row, at_most
from effactor.durable import Durable
from effactor.interpreters import ActorSystem

TOPIC = "temporal"


@activity.defn
async def nothing(number: int) -> int:
    return number


@workflow.defn(sandboxed=False)  # as ours; the sandbox would make it slower
class Counting:
    @workflow.run
    async def run(self, steps: int) -> int:
        for number in range(steps):
            await workflow.execute_activity(nothing, number, start_to_close_timeout=timedelta(1))
        return steps


async def rows(effort: Effort) -> list[Row]:
    sys.path.append(str(Path(__file__).parents[1] / "tests" / "support"))
    with import_module("temporal_node").new_temporal() as server:
        return await _rows(effort, await Client.connect(server.address))


async def _rows(effort: Effort, client: Client) -> list[Row]:
    ids = map(str, count())
    made: list[Row] = []
    async with (
        ActorSystem() as system,
        Durable(system, client, [counting], queue=OURS) as durable,
        Worker(client, task_queue="plain", workflows=[Counting], activities=[nothing]),
    ):

        async def ours(steps: int) -> int:
            return await durable.run(counting(steps), id=next(ids))

        async def plain(steps: int) -> int:
            return await client.execute_workflow(
                Counting.run, steps, id=next(ids), task_queue="plain"
            )

        loads = ("one run of 40 steps", 1, 40), ("10 runs of 4 steps", 10, 4)
        for what, runs, steps in effort.size(loads, tiny=[("two runs of 2 steps", 2, 2)]):
            sides = {OURS: ours, "plain": plain}
            ways = {name: partial(at_once, run, runs, steps) for name, run in sides.items()}
            clock, processor = await timed(effort.times(5), runs * steps, ways)
            used = {name: f"{s * MILLI:.2g} ms" for name, s in processor.medians().items()}
            detail = f"{used[OURS]} against {used['plain']}; {1 / clock.seconds(OURS):.0f} steps/s"
            ratio = processor.ratio(OURS, "plain")
            detail += processor.spread(OURS, "plain")
            target = at_most(1.9, RATIO_MARGIN)
            made.append(Row(TOPIC, f"CPU a step: {what}", ratio, "x", detail, target))
    return made
