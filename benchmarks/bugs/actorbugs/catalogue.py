"""All programs of the benchmark."""

from benchmarks.bugs.actorbugs import (
    asyncio_cancels,
    asyncio_state,
    asyncio_waits,
    atomicity,
    commits,
    consensus,
    crashes,
    deadlocks,
    delivery,
    ordering,
    processes,
    raft,
    sctbench,
    streams,
    timeouts,
    topics,
)
from benchmarks.bugs.actorbugs.bug import Bug

BUGS: tuple[Bug, ...] = (
    *atomicity.BUGS,
    *sctbench.BUGS,
    *ordering.BUGS,
    *deadlocks.BUGS,
    *timeouts.BUGS,
    *delivery.BUGS,
    *topics.BUGS,
    *streams.BUGS,
    *processes.BUGS,
    *crashes.BUGS,
    *commits.BUGS,
    *raft.BUGS,
    *consensus.BUGS,
    *asyncio_state.BUGS,
    *asyncio_waits.BUGS,
    *asyncio_cancels.BUGS,
)
"""Every program, by theme."""
