"""The lines `not tried` of a search's result, which say what the simulator has left out.

This is their only home. A test checks that the reference explains each line, and that no other
module writes a line of its own. A line with `{fields}` is completed with `str.format`.
"""

from __future__ import annotations

from typing import Final

from effactor_interpreters.runtime.turns.run_queue import TELL_THRESHOLD
from effactor_interpreters.simulation.events.timers import MAX_OFFERED

# Delays
BETWEEN_TIMERS: Final = "delays that end between two timers, and so move one timer past another"
SEEN_ON_THE_CLOCK: Final = "delays of every length, which matter to code that reads the clock"
SETTLING: Final = "delays while the run settles"

# Orders of tasks, actors and packets
OVERTIME: Final = "orders other than production's after max_steps; if the test is long, raise it"
TOO_MANY_READY: Final = f"orders in which a task or timer overtakes {MAX_OFFERED} others at once"
BUSY_WAITING: Final = "orders within a loop around asyncio.sleep(0)"
SHARED_COMMITS: Final = "one commit for several messages that wait for a persistent actor"
CANCELLED_CALL: Final = "that an idle actor replies before a cancellation reaches its asker"
LONG_SERIES: Final = (
    f"that other tasks run within a series of more than {TELL_THRESHOLD} tells or publishes"
)
SPLIT_PACKETS: Final = "other ways to split packets"

# Threads
BETWEEN_WAITS: Final = "thread switches other than at sleeps, locks, sockets and SQL statements"
WHILE_LOOP_WAITS: Final = "delays and faults while the event loop waits for a thread"
FURTHER_SWITCHES: Final = "further thread switches at calls that need not wait"

# Databases
PARALLEL_STATEMENTS: Final = "two statements that Postgres executes at the same time"
WOKEN_STATEMENTS: Final = "other orders of statements that one commit wakes"
DEADLOCK_VICTIMS: Final = "other victims of a deadlock"
RANDOM_NUMBERS: Final = "other random numbers of {database} ({call})"

# The end of a run
UNFINISHED_HANDLER: Final = (
    "the rest of a handler of {actor}, which was still running long after the test had ended; "
    "wait for it, or let time pass with sim.advance"
)
UNFINISHED_SLEEP: Final = (
    "the rest of a {kind} that was still sleeping at {line} when the test ended; "
    "wait for it, or let time pass with sim.advance"
)
UNFINISHED_HOOK: Final = (
    "the rest of on_stopped, which could not finish after the test had ended; stop the actors in "
    "the test to see why"
)
UNSAVED_MEMORY: Final = (
    "that a persistent actor's unsaved attributes are lost, or differ between replicas; "
    "pass faults=Faults(restart=1)"
)

# `explore_races`
NO_STATE: Final = "any state, because the operations changed no row or key (see observe=)"
GENERATED_VALUES: Final = "the exact values of what is generated ({names})"

NOT_ABOUT_ORDERS: Final = frozenset((UNFINISHED_HOOK, UNSAVED_MEMORY))
"""The lines that leave out no order, so that a search can still be exhaustive."""
