"""`schedule_once` and `Timer`: send a message after a delay."""

from __future__ import annotations

from typing import Any, Never, final

from typing_extensions import override

import effactor.programs._structure as structure
from effactor._internal.arguments import Duration, checked_delay
from effactor._internal.quoting import quoted
from effactor._internal.typevars import A_co, M
from effactor.actors._checks import require_ref
from effactor.actors._ref import ActorRef
from effactor.programs._operation import Operation
from effactor.programs._program import Program


class _WeaklyReferenced:
    """Lets an interpreter keep a timer's state for just as long as the timer can be cancelled."""

    __slots__ = ("__weakref__",)


@final
@structure.slotted
class Timer(_WeaklyReferenced):
    """A timer of `schedule_once`, which can be cancelled. Timers are compared by identity.

    Attributes:
        delay: The delay, in seconds.
        ref: The receiver.
        message: The message.
    """

    # This is only a handle. The interpreter tracks the timer's remaining time and its owner.

    delay: float
    ref: ActorRef[Any]
    message: Any

    @classmethod
    def __effactor_compared__(cls) -> tuple[str, ...]:
        """Name the fields by which traces and digests compare instances."""
        return ("message", "ref", "delay")

    def cancel(self) -> Program[bool]:
        """Cancel the timer, so that the message is not handled.

        This also cancels a message that is already in a mailbox or a stash of this process.

        Returns:
            A program that returns True if it was in time, and False if the receiver has already
            taken the message or the timer has ended.
        """
        return CancelTimer(self)

    @override
    def __repr__(self) -> str:
        return f"<Timer of {quoted(self.message)} to {self.ref.path} after {self.delay:g} s>"

    @override
    def __reduce__(self) -> Never:
        raise TypeError(
            f"{self!r} cannot be pickled, because it runs in this process; let an actor keep it"
        )


@structure.slotted
class ScheduleOnce(Operation[A_co]):
    """Send a message to an actor after a delay, and return the `Timer`."""

    delay: float
    ref: ActorRef[Any]
    message: Any

    @override
    def describe(self) -> str:
        return f"schedule {quoted(self.message)} to {self.ref.path} after {self.delay:g} s"


@structure.slotted
class CancelTimer(Operation[A_co]):
    """Cancel a timer, and return whether it was active."""

    timer: Timer

    @override
    def describe(self) -> str:
        return f"cancel {quoted(self.timer.message)} to {self.timer.ref.path}"


def schedule_once(delay: Duration, message: M, to: ActorRef[M]) -> Program[Timer]:
    """Send a message to an actor after a delay. The program continues immediately.

    The timer belongs to the actor that runs the program. It continues after the end of the handler,
    and is cancelled when the actor restarts, stops or crashes. Outside of an actor, the timer
    belongs to the system and is cancelled at shutdown.

    Args:
        delay: Seconds, or a `timedelta`. A negative one counts as 0.
        message: The message. Its sender is the actor or run that called `schedule_once`.
        to: The receiver. If it has stopped by then, the message is a dead letter.

    Returns:
        A program that returns the timer.

    Raises:
        ValueError: If *delay* is not finite.
    """
    delay = checked_delay("schedule_once", "delay", delay)
    require_receiver("schedule_once", message, to)
    return ScheduleOnce(delay, to, message)


def require_receiver(where: str, message: object, to: object) -> None:
    """Check that the receiver of a timer is a ref, and has not changed places with the message."""
    if isinstance(to, ActorRef):
        return
    if isinstance(message, ActorRef):
        raise TypeError(
            f"{where}: to must be an ActorRef, got {quoted(to)}; the message comes before the "
            f"receiver, so write {where}(seconds, message, to)"
        )
    require_ref(where, to, "to")
