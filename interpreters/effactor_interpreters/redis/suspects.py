"""`SuspectLine`: messages that may have killed earlier processes are handled one at a time.

A message that kills its process costs each other message of that process an attempt. They come
again together, so all would become dead letters. In the line, only the guilty one is counted.

A turn has a time limit, because its handler may ask an actor whose own message is in line.
"""

from __future__ import annotations

import asyncio
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final, final

if TYPE_CHECKING:
    from collections.abc import Generator

    from effactor_interpreters.redis.server import Entry

_FIRST_SUSPECT_ATTEMPT: Final = 3  # one crash says nothing about a message
_LONGEST_TURN: Final = 10.0  # seconds


def is_suspect(entry: Entry, max_attempts: int) -> bool:
    """Tell whether the next attempt of an entry must wait for its turn."""
    return entry.is_taken_over and entry.attempt >= min(_FIRST_SUSPECT_ATTEMPT, max_attempts)


@final
class SuspectLine:
    """One line for the suspects of all mailboxes of a system."""

    def __init__(self) -> None:
        self._turns: list[asyncio.Future[None]] = []
        self._end_of_turn: asyncio.TimerHandle | None = None

    @contextmanager
    def place(self) -> Generator[asyncio.Future[None]]:
        """Stand in line during the block, and get a future that is done when it is one's turn."""
        turn: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._turns.append(turn)
        self._give_turn()
        try:
            yield turn
        finally:
            self._leave(turn)

    def _leave(self, turn: asyncio.Future[None]) -> None:
        if turn not in self._turns:
            return
        if turn.done() and self._end_of_turn is not None:
            self._end_of_turn.cancel()
        self._turns.remove(turn)
        self._give_turn()

    def _give_turn(self) -> None:
        if not self._turns or self._turns[0].done():
            return
        turn = self._turns[0]
        turn.set_result(None)
        self._end_of_turn = turn.get_loop().call_later(_LONGEST_TURN, self._leave, turn)
