"""All programs of the benchmark.

Their `depth` is only a lower bound. Each tick that overtakes a slow message is a deviation, so
these runs have too many orders to prove a least number.
"""

from typing import Final

from benchmarks.bugs.heartbeats import bystanders, held_out, with_programs, with_tasks, with_timers

FOR_TUNING: Final = (*with_timers.BUGS, *with_programs.BUGS, *with_tasks.BUGS)
HELD_OUT: Final = held_out.BUGS
MODELS: Final = (*FOR_TUNING, *HELD_OUT)
BESIDE_HEARTBEATS: Final = bystanders.BUGS
