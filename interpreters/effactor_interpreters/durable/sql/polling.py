"""`Poller`: waits between two polls of a database, but not after a hint."""

from __future__ import annotations

import asyncio
import math
from typing import TYPE_CHECKING, Self, final

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.world import World
    from effactor_interpreters.storage.database import Database


@final
class Poller:
    """It hears the hints of some topics inside of its `with` block."""

    def __init__(self, database: Database, topics: list[str], world: World) -> None:
        self._database = database
        self._topics = topics
        self._world = world
        self._is_due = asyncio.Event()

    def __enter__(self) -> Self:
        for topic in self._topics:
            self._database.hints.listen(topic, self.poll_now)
        return self

    def __exit__(self, *_error: object) -> None:
        for topic in self._topics:
            self._database.hints.stop_listening(topic, self.poll_now)

    def poll_now(self) -> None:
        """End the present wait, or else the next one."""
        self._is_due.set()

    async def wait(self, seconds: float = math.inf) -> None:
        """Wait until the next poll is due, and at most for *seconds*."""
        seconds = min(seconds, self._database.poll_interval)
        await wait_for_event(self._is_due, seconds, self._world, "next poll of durable runs")
        self._is_due.clear()


async def wait_for_event(event: asyncio.Event, seconds: float, world: World, what: str) -> None:
    """Wait until an event is set, and set it after *seconds*. Simulations call the timer *what*."""
    if seconds == math.inf or event.is_set():
        await event.wait()
        return
    # The time of day has whole microseconds. With the error of a float, a simulation that begins at
    # the real time would wake just before its date in some runs, and so not be repeatable.
    alarm = world.call_later(round(max(seconds, 0), 6), event.set, what)
    try:
        await event.wait()
    finally:
        alarm.cancel()
