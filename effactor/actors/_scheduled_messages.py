"""Timers of `self.context` that send a message later: `schedule_once` and `every`.

Programs use the timers in `effactor.programs._scheduled_messages`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from typing_extensions import TypeVar

if TYPE_CHECKING:
    from effactor.actors._ref import ActorRef

M = TypeVar("M")


class Cancellable(Protocol):
    """A timer of `self.context`, which can be cancelled."""

    def cancel(self) -> bool:
        """Cancel the timer. It sends no more messages.

        Returns:
            True if the timer was active; else False. A message that is already in the mailbox stays
            there.
        """
        ...


class Scheduling(Protocol):
    """Timers of an actor. They are cancelled when the actor restarts, stops or crashes."""

    def schedule_once(self, delay: float, message: M, to: ActorRef[M] | None = None) -> Cancellable:
        """Send a message after a delay.

        Args:
            delay: Seconds, at least 0. The simulator moves its clock instead of waiting.
            message: The message. Its sender is this actor.
            to: The receiver; None means this actor. If the receiver has stopped, the message is a
                dead letter.

        Returns:
            The timer.

        Raises:
            ValueError: If *delay* is negative or not finite.
            ActorStopped: If this actor has stopped.
        """
        ...

    def every(self, interval: float, message: M, to: ActorRef[M] | None = None) -> Cancellable:
        """Send a message periodically, first after one interval.

        The rate is fixed: a late message does not delay the next ones. At most one message of the
        timer waits in the mailbox. While it waits, further messages are skipped, so they do not
        pile up in a slow actor's mailbox.

        Args:
            interval: Seconds, at least a microsecond.
            message: The message. Its sender is this actor.
            to: The receiver; None means this actor. If the receiver has stopped, the message is a
                dead letter and the timer ends. For a ref that is only a path, the timer continues.

        Returns:
            The timer.

        Raises:
            ValueError: If *interval* is too short or not finite.
            ActorStopped: If this actor has stopped.
        """
        ...
