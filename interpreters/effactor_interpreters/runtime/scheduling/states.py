"""The states of a cell: idle, queued, running, suspended, resuming, stopped."""

# IDLE --ask-------------------------> RUNNING --done--> IDLE, or QUEUED if messages wait
# IDLE --tell, or an ask that queues-> QUEUED --turn--> RUNNING
# RUNNING --the handler waits--------> SUSPENDED --woken--> RESUMING --turn--> RUNNING

from __future__ import annotations

from typing import Any, Final

from effactor_interpreters.fibers.signals import Mark

# Plain integers, not an enum: every ask compares them, and an enum's attribute
# access costs more than the comparison.
IDLE: Final = 0
QUEUED: Final = 1
RUNNING: Final = 2
SUSPENDED: Final = 3
RESUMING: Final = 4
STOPPED: Final = 5


NO_MESSAGE: Final[Any] = Mark("NO_MESSAGE")
"""What a cell handles while no program of a message handler runs."""

STASHED: Final[Any] = Mark("STASHED")
"""What a cell handles after `stash`, and what `Cell.finish` then returns."""
