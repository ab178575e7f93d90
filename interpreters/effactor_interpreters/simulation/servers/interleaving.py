"""`Interleaving`: whether the statements of two tasks have overlapped at a database.

If something in the process lets one request end before the next begins, no schedule can show a race
between them. That may be a lock, a single thread, or a blocking call in an `async def`. Two
processes would not share it.
"""

from __future__ import annotations

from enum import IntEnum
from itertools import groupby
from typing import TYPE_CHECKING, Final

from effactor_interpreters.simulation.events.events import SCENARIO
from effactor_interpreters.simulation.servers.requests import DatabaseRequest

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from effactor_interpreters.simulation.world.record import RecordEntry

NEVER_INTERLEAVED: Final = (
    "the statements of two requests never interleaved, as with a lock, a single thread or a "
    "blocking call in an async def; two workers may still race"
)

_CLEAN_UP: Final = frozenset(("ROLLBACK", "(CLOSE THE CONNECTION)"))
"""These read and change nothing. A framework sends them after the view, and outside of its lock."""


class Interleaving(IntEnum):
    """What a run has shown; of several runs, the largest counts."""

    IMPOSSIBLE = 0
    """There were no two tasks, or each sent only one statement."""

    NEVER = 1
    """Each task sent all its statements without one of another task between them."""

    SEEN = 2


def interleaving_of(entries: Iterable[RecordEntry], names: Mapping[str, str]) -> Interleaving:
    """Judge the record of a run.

    Args:
        names: By path. A task of a library has the name of the task that has called it.
    """
    requests = [each.subject for each in entries if isinstance(each.subject, DatabaseRequest)]
    senders = [
        names.get(each.sender, each.sender)
        for each in requests
        if each.role.is_essential and each.text.upper() not in _CLEAN_UP
    ]
    # That the test prepares its data before the others, and checks it after them, is no overlap.
    turns = [sender for sender, _ in groupby(senders) if sender != SCENARIO]
    tasks = len(set(turns))
    if len(turns) > tasks:
        return Interleaving.SEEN
    statements = len(senders) - senders.count(SCENARIO)
    return Interleaving.NEVER if 1 < tasks < statements else Interleaving.IMPOSSIBLE
