"""Faults for simulated runs, such as crashes, partitions and lost messages.

Pass `Faults` to `explore` or `simulate`. Each function plans a single fault: `Faults(0,
plan=(faults.crash("/payment", before_event=3),))`.
"""

# These modules only describe faults. The code that injects them is in `simulation/faults/`.
#
# * `_fault`: functions that plan a single fault, such as `crash` and `partition`, and the defaults
#   for a fault's duration and for clock skew and drift
# * `_budget`: `Faults`, which sets the kinds and number of faults that a search may inject, and
#   when they heal; also `minority_of`, a predicate for `recoverable`

from effactor.faults._budget import (
    Faults,
    Situation,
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
    "buggify",
    "clock",
    "crash",
    "delay",
    "drop",
    "duplicate",
    "external",
    "mailbox_full",
    "minority_of",
    "partition",
    "pause",
    "reorder",
    "restart",
    "slow",
]
