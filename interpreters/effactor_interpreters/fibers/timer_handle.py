"""`TimerHandle`: the handle with which a fiber or an actor can cancel a timer."""

from typing import Protocol


class TimerHandle(Protocol):
    """A timer that has been set."""

    def cancel(self) -> None:
        """Prevent the timer from firing. Cancelling twice is harmless."""
