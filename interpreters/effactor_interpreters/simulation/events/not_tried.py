"""The lines `not tried` of a search's result, which say what the simulator has left out.

This is their only home, and the manual does not list them. So if a user can do something about a
line, the line says that after a semicolon. A test checks this, and that no other module writes a
line of its own. A line with `{fields}` is completed with `str.format`.
"""

from typing import Final

from effactor_interpreters.runtime.turns.run_queue import TELL_THRESHOLD
from effactor_interpreters.simulation.events.timers import MAX_OFFERED

# Delays
_SLEEP_IN_A_FAKE: Final = "to test a certain delay, let a fake sleep for that long"
BETWEEN_TIMERS: Final = (
    f"delays that end between two timers, and so move one timer past another; {_SLEEP_IN_A_FAKE}"
)
SEEN_ON_THE_CLOCK: Final = (
    f"delays of every length, which matter to code that reads the clock; {_SLEEP_IN_A_FAKE}"
)
SETTLING: Final = (
    "delays while the run settles; call sim.advance first, if later ticks can race with a message"
)

# Orders of tasks, actors and packets
OVERTIME: Final = "orders other than production's after max_steps; if the test is long, raise it"
TOO_MANY_READY: Final = (
    f"orders in which a task or timer overtakes {MAX_OFFERED} others at once; use fewer tasks"
)
BUSY_WAITING: Final = (
    "orders within a loop around asyncio.sleep(0); wait for an asyncio.Event instead"
)
SHARED_COMMITS: Final = "one commit for several messages that wait for a persistent actor"
CANCELLED_CALL: Final = "that an idle actor replies before a cancellation reaches its asker"
LONG_SERIES: Final = (
    f"that other tasks run within a series of more than {TELL_THRESHOLD} tells or publishes; "
    "send fewer messages in the test"
)
SPLIT_PACKETS: Final = "other ways to split packets; test your parser with each split separately"
LATENCY: Final = "packets that take time between nodes; pass latency=(0.001, 0.02), in seconds"

# Threads
BETWEEN_WAITS: Final = "thread switches other than at sleeps, locks, sockets and SQL statements"
WHILE_LOOP_WAITS: Final = (
    "delays and faults while the event loop waits for a thread; "
    "move the blocking call into asyncio.to_thread"
)
FURTHER_SWITCHES: Final = "further thread switches at calls that need not wait; shorten the test"

# Databases
PARALLEL_STATEMENTS: Final = "two statements that Postgres executes at the same time"
WOKEN_STATEMENTS: Final = "other orders of statements that one commit wakes"
DEADLOCK_VICTIMS: Final = "other victims of a deadlock"
# We see only the calls in the text of a request, and miss those in triggers and functions.
RANDOM_NUMBERS: Final = "other random numbers of {database} ({call}); draw the number in Python"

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

NOT_ABOUT_ORDERS: Final = frozenset((LATENCY, UNFINISHED_HOOK, UNSAVED_MEMORY))
"""The lines that leave out no order, so that a search can still be exhaustive."""
