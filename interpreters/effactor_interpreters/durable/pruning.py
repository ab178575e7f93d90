"""What `prune` has deleted, and which replies and signal keys it must keep for runs.

A step that is performed again sends its messages and signals again. Only the stored replies of
actors, and the keys of signals, keep them from counting twice. A step's code can choose any id or
key, so we cannot tell which are its own. We keep them by their time instead. What follows is said
of replies, and holds for signal keys too.

Invariants:

* A run without a repeatable step keeps nothing: see machine/repeatable_steps.py. A run that is
  stuck or cannot be read counts as if its first step were repeatable.
* A repetition finds each reply that the step's first attempt could count on. So the age of a reply
  is measured from that attempt, and not from now. That also allows for clocks that differ.
* A run keeps no reply from before its journal began, that is, its start or its last `Again`.
* We read the runs before we delete. A step that begins in between has only young replies.
"""

import math
from collections.abc import AsyncIterable
from typing import TYPE_CHECKING, NamedTuple

from effactor._internal.quoting import quoted
from effactor._internal.unix_time import utc_datetime

if TYPE_CHECKING:
    from effactor_interpreters.storage.store import Store


class RepeatingRun(NamedTuple):
    """An unfinished run that may perform a step again. The times are seconds since 1970.

    Attributes:
        journal_began: When the run started, or last returned `Again`.
        step_began: When its oldest repeatable step first began, or any earlier time.
    """

    id: str
    journal_began: float
    step_began: float
    is_stuck: bool


class HoldingRun(NamedTuple):
    """The run that needs the oldest replies and signal keys.

    Attributes:
        run: Its id.
        since: The time from which it needs them.
        is_lasting: Whether the run is stuck, or its step is older than the age of the pruning. A
            younger step of an old run keeps a few replies too, which needs nobody's attention.
    """

    run: str
    since: float
    is_stuck: bool
    is_lasting: bool

    def describe(self) -> str:
        """Say which run keeps what, and what to do about it."""
        why = "has an open step or a retry; wait for its end, or cancel the run"
        if self.is_stuck:
            why = "is stuck; repair it, or end it"
        return (
            f"the replies and signal keys since {utc_datetime(self.since):%Y-%m-%d %H:%M:%S} UTC "
            f"are kept, because the run {quoted(self.run)} {why}"
        )


class Cutoff(NamedTuple):
    """What is old enough to prune, and what is needed all the same.

    Attributes:
        before: What was stored by this time is old.
        holder: The run that needs the most of what is old, if any run does.
    """

    before: float
    holder: HoldingRun | None = None

    @property
    def until(self) -> float:
        """What was stored by this time is old, and no run needs it."""
        if self.holder is None:
            return self.before
        # Stop just short of the holder's time, because a reply may have the same timestamp.
        return math.nextafter(self.holder.since, -math.inf)


class Pruned(NamedTuple):
    """How many of each kind of thing one call of `prune` has deleted, and what it had to keep.

    Attributes:
        signal_keys: Those of the runs that stay. The others are deleted with their runs.
        actors: The rows of persistent actors that have no state.
        limits: The rate limits that were no longer in use.
        held: The run because of which old replies or signal keys were kept, if any were.
    """

    runs: int = 0
    signal_keys: int = 0
    replies: int = 0
    actors: int = 0
    limits: int = 0
    held: HoldingRun | None = None


async def find_cutoff(runs: AsyncIterable[RepeatingRun], now: float, age: float) -> Cutoff:
    """Work out how much of what is older than *age* seconds the *runs* still need."""
    cutoff = Cutoff(now - age)
    async for run in runs:
        since = max(run.journal_began, run.step_began - age)
        if since <= cutoff.until:
            is_lasting = run.is_stuck or run.step_began <= cutoff.before
            cutoff = Cutoff(cutoff.before, HoldingRun(run.id, since, run.is_stuck, is_lasting))
    return cutoff


async def prune_store(store: Store, cutoff: Cutoff) -> Pruned:
    """Delete the old replies that no run needs, and the rows of actors without a state."""
    deleted = await store.prune(cutoff.until)
    has_kept = await store.has_replies_between(cutoff.until, cutoff.before)
    held = cutoff.holder if has_kept else None
    return Pruned(replies=deleted.replies, actors=deleted.actors, held=held)
