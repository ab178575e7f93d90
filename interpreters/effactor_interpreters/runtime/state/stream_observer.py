"""`StreamObserver`: what stream agents tell the simulator, and what they ask it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol


class StreamObserver(Protocol):
    """Follows the events of all apps in a simulation. Each method is called by the acting task."""

    def prepare_send(self, topic: str, value: object) -> Callable[[], None]:
        """Return a function that records the send of *value*, as that value is now."""
        ...

    def on_received(self, topic: str, value: object) -> None:
        """Record that an agent has taken an event from a topic."""

    def on_error(self, agent: str, error: BaseException, *, is_dead_letter: bool) -> None:
        """Record an exception of an agent that no sender receives."""

    def loses_commit(self, agent: str) -> bool:
        """Return whether a fault undoes the event that *agent* is about to commit."""
        ...
