"""`Presence`: how long other processes take this one for alive.

This is a lease (Gray and Cheriton, 1989). It is counted from the time when the request to renew it
was sent, so it never ends later here than at the server.
"""

from __future__ import annotations

import asyncio
from math import inf
from typing import TYPE_CHECKING, Final, final

if TYPE_CHECKING:
    from collections.abc import Callable

BEATS: Final = 3
"""How often a process reports to the server within its patience."""


@final
class Presence:
    """The lease of a process.

    Attributes:
        expirations: Called when the lease ends, and at each beat until there is a new one.
    """

    def __init__(self, patience: float) -> None:
        """Begin without a lease; each one lasts *patience* seconds."""
        self.expirations: Final[list[Callable[[], None]]] = []
        self._patience = patience
        self._until = -inf
        self._timer: asyncio.TimerHandle | None = None

    @property
    def is_valid(self) -> bool:
        """Whether no other process can take this one for dead now."""
        return asyncio.get_running_loop().time() < self._until

    def extend(self, since: float) -> None:
        """Learn that the server has heard of this process, at this time of the loop or later."""
        loop, until = asyncio.get_running_loop(), since + self._patience
        if until > max(loop.time(), self._until):
            self.end()
            self._until, self._timer = until, loop.call_at(until, self._expire)

    def end(self) -> None:
        """Give up the lease, without calling the expirations."""
        self._until = -inf
        if self._timer is not None:
            self._timer.cancel()

    def _expire(self) -> None:
        self._until = -inf
        self._timer = asyncio.get_running_loop().call_later(self._patience / BEATS, self._expire)
        for expired in self.expirations:
            expired()
