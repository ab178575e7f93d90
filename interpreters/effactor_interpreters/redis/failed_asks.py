"""`FailedAsks`: an ask that fails is a dead letter, unless its sender gets the error.

The actor's process cannot know whether a sender still waits. So it always stores the dead letter
first, and names it in the reply. A sender that gets the error then deletes that dead letter. A
crash on either side can leave a dead letter too many, but never loses a message.

Rejected: storing the sender's deadline with the ask. That needs equal clocks, and misses a sender
that is cancelled or killed.
"""

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, final

from effactor._internal.shown_errors import get_logger

if TYPE_CHECKING:
    from effactor_interpreters.redis.server import Server

_log = get_logger("effactor.redis")

_TIME_TO_DROP: Final = 2.0
"""Seconds that a sender has to delete a dead letter, before the actor's system reports it."""


@final
class FailedAsks:
    """The dead letters of failed asks on one server, for senders and for actors."""

    def __init__(
        self,
        server: Server,
        start_task: Callable[[Coroutine[Any, Any, None], str], asyncio.Task[None]],
    ) -> None:
        self._server = server
        self._start_task = start_task
        self._dropping: dict[asyncio.Task[None], None] = {}
        self._watching: dict[asyncio.Task[None], None] = {}

    def drop(self, key: str, position: bytes) -> None:
        """Delete the dead letter of an ask, because its sender has got the error."""
        task = self._start_task(self._drop(key, position), f"sender to {key}")
        self._dropping[task] = None
        task.add_done_callback(self._dropping.pop)

    async def _drop(self, key: str, position: bytes) -> None:
        try:
            await self._server.drop_dead_letter(key, position)
        except OSError as error:
            text = "%s keeps a failed ask as a dead letter, although its sender got the error: %s"
            _log.warning(text, key, error)

    def watch(self, key: str, position: bytes, report: Callable[[], None]) -> None:
        """Call *report* if no sender deletes the dead letter soon."""
        task = self._start_task(self._watch(key, position, report), f"consumer of {key}")
        self._watching[task] = None
        task.add_done_callback(self._watching.pop)

    async def _watch(self, key: str, position: bytes, report: Callable[[], None]) -> None:
        await asyncio.sleep(_TIME_TO_DROP)
        with suppress(OSError):  # the failure is in the log, and the dead letter is in Redis
            if await self._server.has_dead_letter(key, position):
                report()

    async def finish(self) -> None:
        """Complete the deletions, and stop watching."""
        for task in self._watching:
            task.cancel()
        if self._dropping or self._watching:
            await asyncio.wait([*self._dropping, *self._watching])
