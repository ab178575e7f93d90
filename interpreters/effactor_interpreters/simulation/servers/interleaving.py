"""`Interleaving`: whether the statements of two tasks have overlapped at a database.

If something in the process forces one request to end before the next begins, no schedule can show a
race between them. That may be a lock, a single thread, or a blocking call in an `async def`. Two
processes would not share it.
"""

from collections.abc import Iterable, Mapping
from enum import IntEnum
from itertools import groupby
from typing import TYPE_CHECKING, Final

from effactor_interpreters.simulation.events.events import SCENARIO
from effactor_interpreters.simulation.servers.requests import DatabaseRequest

if TYPE_CHECKING:
    from effactor_interpreters.simulation.world.record import RecordEntry

NEVER_INTERLEAVED: Final = (
    "the statements of two requests never interleaved, as with a lock, a single thread or a "
    "blocking call in an async def; two workers may still race"
)

_CLEAN_UP: Final = frozenset(("ROLLBACK", "(CLOSE THE CONNECTION)"))
"""Requests to ignore when we check for interleaving. They neither read nor change data, and a web
framework sends them after the view has released its lock.
"""


class Interleaving(IntEnum):
    """Whether a run interleaved statements. To combine several runs, take the maximum."""

    IMPOSSIBLE = 0
    """Fewer than two tasks used the database, or each task sent only one statement."""

    NEVER = 1
    """Each task sent all its statements consecutively, with no other task's statement in between.
    """

    SEEN = 2


def interleaving_of(entries: Iterable[RecordEntry], names: Mapping[str, str]) -> Interleaving:
    """Determine from a run's trace whether the statements of different tasks interleaved.

    Args:
        names: Maps paths to display names. A library's internal task has its caller's name.
    """
    requests = [each.subject for each in entries if isinstance(each.subject, DatabaseRequest)]
    senders = [
        names.get(each.sender, each.sender)
        for each in requests
        if each.role.is_essential and each.text.upper() not in _CLEAN_UP
    ]
    # Ignore the test's own statements, because setup and final checks do not count as interleaving.
    turns = [sender for sender, _ in groupby(senders) if sender != SCENARIO]
    tasks = len(set(turns))
    if len(turns) > tasks:
        return Interleaving.SEEN
    statements = len(senders) - senders.count(SCENARIO)
    return Interleaving.NEVER if 1 < tasks < statements else Interleaving.IMPOSSIBLE
