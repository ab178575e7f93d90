"""Find the run that keeps crashing its process, while delaying other runs only for seconds.

A run is a suspect if its owner has crashed `SUSPECT_CRASHES` times since the run last made
progress. Progress means that the steps that were unfinished at the resume have ended, or that one
of them has stored a checkpoint. Other activity, such as a ticker in another branch, does not count.

Suspects are resumed in a few groups, one group at a time. Before a group starts, we increment the
`strikes` column of its runs. If the process is still alive when the next group starts, we reset the
column. So `strikes` counts the crashes that are attributed to a run. After a crash, the runs with
the highest count go first, in smaller groups. Soon a single run has the highest count, and it
becomes stuck at `MAX_ATTRIBUTED_CRASHES`.

A `cancel` lets such a run continue, so that it can clean up. If the step that crashes is itself
part of a cleanup, nothing interrupts that step, and so `cancel` repeats it, as `resume` does.
"""

import asyncio
import math
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple, final

from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.sql import run_ownership
from effactor_interpreters.durable.sql.polling import wait_for_event
from effactor_interpreters.durable.sql.run_ownership import Claim
from effactor_interpreters.runtime.state.world import World
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.errors import StoreFailed

SUSPECT_CRASHES: Final = 3
MAX_ATTRIBUTED_CRASHES: Final = 7
KILLS_ITS_PROCESS: Final = (
    f"its process has ended {SUSPECT_CRASHES + MAX_ATTRIBUTED_CRASHES} times without progress "
    "of this run, which may be the cause; fix that, then resume the run, or cancel or terminate it"
)

# The runs that most likely caused the crashes are split into at most this many groups.
_GROUPS: Final = 4
# The minimum number of seconds that a group of suspect runs gets before we resume the next group.
_SHORTEST_TURN: Final = 1.0
_MOST_DOUBLINGS: Final = 4


class _Suspect(NamedTuple):
    claim: Claim
    has_turn: asyncio.Event


@final
class CrashIsolator:
    """Resumes a replica's suspect runs group by group, to find out which run crashes it."""

    def __init__(self, database: Database, replica: str, world: World) -> None:
        self._database = database
        self._replica = replica
        self._world = world
        self._waiting: list[_Suspect] = []
        self._has_waiting = asyncio.Event()
        # The most recently resumed group of runs, minus those that have since made progress. If the
        # process crashes now, we blame these runs.
        self._current_group: dict[str, None] = {}
        self._turn_is_empty = asyncio.Event()
        # The `world.clock()` time at which we may resume the next group of suspect runs.
        self._turn_ends = 0.0

    def admit(self, claim: Claim) -> asyncio.Event | None:
        """Queue a run if it is suspected of causing crashes, or else return None.

        The returned event is set when the run may resume.

        When admitting a batch of runs, do not `await` between the calls. Otherwise the first runs
        would be split into groups on their own, and the rest would have to wait for all those
        groups.
        """
        if claim.crashes < SUSPECT_CRASHES or claim.strikes >= MAX_ATTRIBUTED_CRASHES:
            return None
        suspect = _Suspect(claim, asyncio.Event())
        self._waiting.append(suspect)
        self._has_waiting.set()
        return suspect.has_turn

    def clear_suspicion(self, run: str) -> None:
        """Stop watching *run*, because it has made progress or has left memory."""
        self._current_group.pop(run, None)
        if not self._current_group:
            self._turn_is_empty.set()

    async def resume_suspects(self) -> None:
        """Resume the runs that are suspected of causing crashes, one group at a time.

        This method loops until it is cancelled.
        """
        while True:
            await self._has_waiting.wait()
            self._has_waiting.clear()
            suspects = self._waiting
            self._waiting = []
            text = "%d runs have seen several crashes without progress; they resume in groups"
            LOG.warning(text, len(suspects))
            for group in _groups(suspects):
                await self._end_turn()
                await self._begin_turn(group)

    async def _end_turn(self) -> None:
        if self._current_group:
            seconds = self._turn_ends - self._world.clock()
            await wait_for_event(self._turn_is_empty, seconds, self._world, "turn of suspects")
        if self._current_group:
            clear = partial(
                run_ownership.reset_attributed_crashes, self._replica, list(self._current_group)
            )
            # Ignore a failure to reset these runs' crash counts. The only harm is that we would
            # suspect these runs first after the next crash.
            with suppress(StoreFailed):
                await self._database.write(clear, is_one_statement=True, is_repeatable=True)

    async def _begin_turn(self, group: list[_Suspect]) -> None:
        runs = [suspect.claim.ownership.run for suspect in group]
        # Ignore a database outage here. The resumed runs report it when they next write.
        with suppress(StoreFailed):
            count = partial(run_ownership.attribute_crash, self._replica, runs)
            await self._database.write(count, is_one_statement=True)
        self._current_group = dict.fromkeys(runs)
        self._turn_is_empty.clear()
        crashes = max(suspect.claim.crashes for suspect in group)
        self._turn_ends = self._world.clock() + _length_of_turn(crashes)
        for suspect in group:
            suspect.has_turn.set()


def _groups(suspects: list[_Suspect]) -> Iterator[list[_Suspect]]:
    """Yield the suspected runs in groups, the likeliest culprits first.

    The runs that were involved in the most crashes are split into up to `_GROUPS` groups. All other
    runs form one last group.
    """
    most_strikes = max(suspect.claim.strikes for suspect in suspects)
    likeliest = [suspect for suspect in suspects if suspect.claim.strikes == most_strikes]
    size = math.ceil(len(likeliest) / _GROUPS)
    for first in range(0, len(likeliest), size):
        yield likeliest[first : first + size]
    others = [suspect for suspect in suspects if suspect.claim.strikes < most_strikes]
    if others:
        yield others


def _length_of_turn(crashes: int) -> float:
    """Return how many seconds one group of suspected runs gets before we resume another group.

    The time grows with the number of crashes, because the faulty run might need longer to kill its
    process.
    """
    doublings = crashes - (SUSPECT_CRASHES + MAX_ATTRIBUTED_CRASHES - 1)
    return _SHORTEST_TURN * 2.0 ** min(max(doublings, 0), _MOST_DOUBLINGS)
