"""`SimulatedBroadcast`: stands in for the notifications of Postgres, for `broker=` with a URL.

Each system reads its texts in a task of its own process. So the search chooses when each system
gets a text, a paused system gets its texts when it resumes, and a killed system gets none. The
connection is never lost.

The systems that have the same URL are connected in memory, so we cannot tell that a URL leads to a
pooler. If a test loops over a topic of a system, that loop ends when the system is killed.
"""

import asyncio
from typing import TYPE_CHECKING, final

if TYPE_CHECKING:
    from effactor_interpreters.simulation.sandbox.loop import SimulatedLoop
    from effactor_interpreters.storage.broadcast import BroadcastOwner


@final
class SimulatedBroadcast:
    """A `Broadcast` in memory. All systems of one database and schema share the list *inboxes*."""

    def __init__(
        self, loop: SimulatedLoop, inboxes: list[asyncio.Queue[str]], owner: BroadcastOwner
    ) -> None:
        self._loop = loop
        self._inboxes = inboxes
        self._owner = owner
        self._inbox: asyncio.Queue[str] = asyncio.Queue()

    async def connect(self) -> None:
        self.keep_listening()

    def keep_listening(self) -> None:
        if self._inbox not in self._inboxes:
            self._inboxes.append(self._inbox)
            self._owner.spawn(self._read())

    async def send(self, text: str) -> None:
        await self._loop.wait_for_server()
        for inbox in self._inboxes:
            inbox.put_nowait(text)
        await self._inbox.join()

    def close(self) -> None:
        if self._inbox in self._inboxes:
            self._inboxes.remove(self._inbox)

    async def _read(self) -> None:
        while True:
            text = await self._inbox.get()
            await self._loop.wait_for_server()
            self._owner.on_text(text)
            self._inbox.task_done()
