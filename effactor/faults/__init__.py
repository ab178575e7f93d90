"""Faults for simulated runs, such as crashes, partitions and lost messages.

Pass `Faults` to `explore` or `simulate`. Each function plans a single fault: `Faults(0,
plan=(faults.crash("/payment", before_event=3),))`.
"""

# The modules. The simulator carries faults out, in `simulation/faults/`.
#
# * `_fault`: one planned fault: `crash`, `partition` and the like; when it happens; the defaults
#   for how long it lasts, and for the skew and drift of clocks
# * `_budget`: `Faults`: which kinds a search may choose, how many, and when they heal; the
#   predicates for `recoverable`, such as `minority_of`

from effactor.faults._budget import (
    Faults,
    Situation,
    at_least_one_copy,
    eventually_heals,
    minority_of,
)
from effactor.faults._fault import (
    Fault,
    buggify,
    clock,
    crash,
    delay,
    drop,
    duplicate,
    external,
    mailbox_full,
    partition,
    pause,
    reorder,
    restart,
    slow,
)

__all__ = [
    "Fault",
    "Faults",
    "Situation",
    "at_least_one_copy",
    "buggify",
    "clock",
    "crash",
    "delay",
    "drop",
    "duplicate",
    "eventually_heals",
    "external",
    "mailbox_full",
    "minority_of",
    "partition",
    "pause",
    "reorder",
    "restart",
    "slow",
]
