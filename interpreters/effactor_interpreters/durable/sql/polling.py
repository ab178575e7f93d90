"""`Poller`: sleeps between two polls of a database, and wakes early on a notification."""

import asyncio
import math
from typing import TYPE_CHECKING, Self, final

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.world import World
    from effactor_interpreters.storage.database import Database


@final
class Poller:
    """Paces a polling loop. Inside its `with` block, a notification on *topics* ends the wait."""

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
        """Make the current `wait` return immediately, or the next one if nobody is waiting."""
        self._is_due.set()

    async def wait(self, seconds: float = math.inf) -> None:
        """Wait until the next poll is due, but no longer than *seconds*."""
        seconds = min(seconds, self._database.poll_interval)
        await wait_for_event(self._is_due, seconds, self._world, "next poll of durable runs")
        self._is_due.clear()


async def wait_for_event(event: asyncio.Event, seconds: float, world: World, what: str) -> None:
    """Wait for *event*, and set it ourselves after *seconds*.

    *what* is the timer's label in a simulation.
    """
    if seconds == math.inf or event.is_set():
        await event.wait()
        return
    # Round to microseconds, like the wall clock. Otherwise, in a simulation that starts at the real
    # time, float errors would sometimes wake us slightly too early. The simulation would then not
    # be repeatable.
    alarm = world.call_later(round(max(seconds, 0), 6), event.set, what)
    try:
        await event.wait()
    finally:
        alarm.cancel()
