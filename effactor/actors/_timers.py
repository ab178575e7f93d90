"""`schedule_once`, `cancel_timer` and `Timer`: send a message after a delay."""

from typing import Any, Never, final, override

import effactor.programs._structure as structure
from effactor._internal.arguments import Duration, check_type, checked_delay
from effactor._internal.input_limits import check_key
from effactor._internal.quoting import outlined, quoted, quoted_name
from effactor._internal.typevars import A_co
from effactor.actors._checks import require_ref
from effactor.actors._ref import ActorRef
from effactor.programs._operation import Operation
from effactor.programs._program import Program
from effactor.programs._spelling import Spelling, spelled, spelled_method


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

        This also cancels a message that is already in a mailbox or a stash of this process. A
        persistent actor must use `cancel_timer` instead.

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
            f"{outlined(self)} cannot be pickled, because it runs in this process; let an actor "
            "keep it"
        )


@structure.slotted
class ScheduleOnce(Operation[A_co]):
    """Send a message to an actor after a delay, and return the `Timer`."""

    delay: float
    ref: ActorRef[Any]
    message: Any
    name: str | None

    @override
    def describe(self) -> str:
        text = f"schedule {quoted(self.message)} to {self.ref.path} after {self.delay:g} s"
        return text if self.name is None else f"{text} as {quoted_name(self.name)}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(schedule_once, self.delay, self.message, self.ref, name=self.name)


@structure.slotted
class CancelTimer(Operation[A_co]):
    """Cancel a timer, and return whether it was active."""

    timer: Timer

    @override
    def describe(self) -> str:
        return f"cancel {quoted(self.timer.message)} to {self.timer.ref.path}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Timer, "cancel", self.timer)


@structure.slotted
class CancelNamedTimer(Operation[A_co]):
    """Cancel the timer that has a name, if there is one."""

    name: str

    @override
    def describe(self) -> str:
        return f"cancel the timer {quoted_name(self.name)}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(cancel_timer, self.name)


def schedule_once[M](
    delay: Duration, message: M, to: ActorRef[M], *, name: str | None = None
) -> Program[Timer]:
    """Send a message to an actor after a delay. The program continues immediately.

    The timer belongs to the actor that runs the program. It continues after the end of the handler,
    and is cancelled when the actor restarts, stops or crashes. Outside of an actor, the timer
    belongs to the system and is cancelled at shutdown. The timer of a persistent actor is stored
    instead, and must go to that actor: see `ActorContext.schedule_once`.

    Args:
        delay: Seconds, or a `timedelta`. A negative one counts as 0.
        message: The message. Its sender is the actor or run that called `schedule_once`.
        to: The receiver. If it has stopped by then, the message is a dead letter.
        name: A name for `cancel_timer`. The timer replaces its owner's timer with the same name.

    Returns:
        A program that returns the timer.

    Raises:
        ValueError: If *delay* is not finite, or *name* is empty.
    """
    delay = checked_delay("schedule_once", "delay", delay)
    require_receiver("schedule_once", message, to)
    if name is not None:
        check_timer_name("schedule_once", name)
    return ScheduleOnce(delay, to, message, name)


def cancel_timer(name: str) -> Program[None]:
    """Cancel a timer by its name, so that its message is not handled even if it is already due.

    The timer is one of the actor that runs the program, or outside of an actor one of the system.
    Nothing happens if no timer has the name.

    Args:
        name: The name that `schedule_once` or `ActorContext.every` was given.

    Raises:
        ValueError: If *name* is empty.
    """
    check_timer_name("cancel_timer", name)
    return CancelNamedTimer(name)


def check_timer_name(where: str, name: str) -> None:
    check_type(where, "name", name, str, 'a string such as "timeout"')
    if not name:
        raise ValueError(f'{where}: name must not be empty; write one such as "timeout"')
    check_key(where, "name", name)


def require_receiver(where: str, message: object, to: object) -> None:
    """Check that the receiver of a timer is a ref, and has not changed places with the message."""
    if isinstance(to, ActorRef):
        return
    if isinstance(message, ActorRef):
        raise TypeError(
            f"{where}: to must be an ActorRef, got {outlined(to)}; the message comes before the "
            f"receiver, so write {where}(seconds, message, to)"
        )
    require_ref(where, to, "to")
