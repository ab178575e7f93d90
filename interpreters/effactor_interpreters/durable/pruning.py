"""What `prune` has deleted, and which replies of persistent actors it must keep for runs.

A step that is performed again sends its messages again, and only the stored replies keep the actors
from handling them twice. A step's code can give a message any id, so we cannot tell which replies
are its own. We keep them by their time instead.

Invariants:

* A run without a repeatable step keeps nothing: see machine/repeatable_steps.py. A run that is
  stuck or cannot be read counts as if its first step were repeatable.
* A repetition finds each reply that the step's first attempt could count on. So the age of a reply
  is measured from that attempt, and not from now. That also allows for clocks that differ.
* A run keeps no reply from before its journal began, that is, its start or its last `Again`.
* We read the runs before we delete. A step that begins in between has only young replies.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, NamedTuple

from effactor._internal.quoting import quoted
from effactor._internal.unix_time import utc_datetime

if TYPE_CHECKING:
    from collections.abc import AsyncIterable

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


class HeldReplies(NamedTuple):
    """The old replies that `prune` has kept for a run.

    Attributes:
        run: The id of the run that needs the oldest of them.
        since: The time from which the replies were kept.
        is_lasting: Whether the run is stuck, or its step is older than the age of the pruning. A
            younger step of an old run keeps a few replies too, which needs nobody's attention.
    """

    run: str
    since: float
    is_stuck: bool
    is_lasting: bool

    def describe(self) -> str:
        """Say which run keeps which replies, and what to do about it."""
        why = "has an open step or a retry; wait for its end, or cancel the run"
        if self.is_stuck:
            why = "is stuck; repair it, or end it"
        return (
            f"the replies of actors since {utc_datetime(self.since):%Y-%m-%d %H:%M:%S} UTC are "
            f"kept, because the run {quoted(self.run)} {why}"
        )


class Pruned(NamedTuple):
    """How many of each kind of thing one call of `prune` has deleted, and what it had to keep.

    Attributes:
        signal_keys: Those of the runs that stay. The others are deleted with their runs.
        actors: The rows of persistent actors that have no state.
        limits: The rate limits that were no longer in use.
    """

    runs: int = 0
    signal_keys: int = 0
    replies: int = 0
    actors: int = 0
    limits: int = 0
    held: HeldReplies | None = None


async def prune_store(
    store: Store, runs: AsyncIterable[RepeatingRun], now: float, age: float
) -> Pruned:
    """Delete the replies that are older than *age* seconds, unless one of the *runs* needs them."""
    before = now - age
    until = before
    held: HeldReplies | None = None
    async for run in runs:
        since = max(run.journal_began, run.step_began - age)
        if since <= until:
            # Stop just short of that time, because a reply may have the same timestamp.
            until = math.nextafter(since, -math.inf)
            is_lasting = run.is_stuck or run.step_began <= before
            held = HeldReplies(run.id, since, run.is_stuck, is_lasting)
    deleted = await store.prune(until)
    if held is not None and not await store.has_replies_between(until, before):
        held = None
    return Pruned(replies=deleted.replies, actors=deleted.actors, held=held)
