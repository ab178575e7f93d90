"""`Quarantine`: messages that may have killed earlier processes are handled one at a time.

When a message kills its process, every other message that the process was handling loses an attempt
too. They would be redelivered together, so eventually all would become dead letters. If they take
turns, only the message that causes the crashes uses up its attempts.

Each turn has a time limit, because a handler may ask an actor whose own message is still waiting
for its turn.
"""

import asyncio
from collections.abc import Generator
from typing import TYPE_CHECKING, Final, final

from effactor._internal.context_managers import contextmanager

if TYPE_CHECKING:
    from effactor_interpreters.redis.server import Entry

# The first delivery attempt at which we suspect a message of crashing its process. We require two
# earlier crashes, because one may be a coincidence.
_FIRST_SUSPECT_ATTEMPT: Final = 3
# How many seconds a suspect message may take before the next suspect gets its turn.
_LONGEST_TURN: Final = 10.0


def is_suspect(entry: Entry, max_attempts: int) -> bool:
    """Return whether an entry may have caused crashes, and so must go through the quarantine."""
    return entry.is_taken_over and entry.attempt >= min(_FIRST_SUSPECT_ATTEMPT, max_attempts)


@final
class Quarantine:
    """A queue in which suspect messages take turns. All mailboxes of a system share it."""

    def __init__(self) -> None:
        self._turns: list[asyncio.Future[None]] = []
        self._end_of_turn: asyncio.TimerHandle | None = None

    @contextmanager
    def place(self) -> Generator[asyncio.Future[None]]:
        """Join the queue for the block's duration. The yielded future resolves on our turn."""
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
