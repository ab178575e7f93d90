"""A search of the simulator in two processes, against one. It needs two idle cores."""

import gc
import time
from statistics import median

from benchmarks.measuring import TIME_MARGIN, Effort, Row, at_least
from benchmarks.simulated_workloads import asking
from effactor.interpreters import explore

TOPIC = "search-processes"


def _schedules_per_second(schedules: int, seed: int, processes: int) -> float:
    gc.collect()
    began = time.perf_counter()
    verdict = explore(asking(20, 20), schedules, seed, processes=processes)
    seconds = time.perf_counter() - began
    if not verdict.ok or verdict.runs != schedules:
        raise AssertionError(verdict)
    return schedules / seconds


async def rows(effort: Effort) -> list[Row]:
    schedules = effort.times(100)
    explore(asking(5, 1), 2)  # the first search also scans the imported modules
    alone: list[float] = []
    shared: list[float] = []
    for seed in range(3):
        alone.append(_schedules_per_second(schedules, seed, 1))
        shared.append(_schedules_per_second(schedules, seed, 2))
    what = "20 programs x 20 asks: two processes against one, in wall time"
    detail = f"{median(shared):.1f} against {median(alone):.1f} schedules a second"
    gain = median(shared) / median(alone)
    return [Row(TOPIC, what, gain, "times", detail, at_least(1.8, TIME_MARGIN))]
