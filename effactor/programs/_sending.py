"""Operations on messages: ask, tell, send later, stash, and change the handlers.

The names `stash` and `become` come from Akka.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Never, final, overload

from typing_extensions import Unpack, override

import effactor.programs._structure as structure
from effactor._arguments import number, waiting_time
from effactor._lazy import lazy_module
from effactor._quoting import quoted
from effactor.actors._behavior_builder import check_become, names_of
from effactor.actors._envelope import Asking, SendOptions
from effactor.actors._message import Query
from effactor.actors._ref import ActorRef
from effactor.errors import AskFailed
from effactor.programs._operation import Operation, R_co, a_ref, check_options, is_callable
from effactor.programs._program import Program
from effactor.programs._typevars import A_co, E, E_co, In, M, Out, R

if TYPE_CHECKING:
    from effactor import actors
    from effactor.actors._actor import Target
    from effactor.actors._context import AnAgent
    from effactor.agents._task import Task, TaskResult
else:
    actors = lazy_module("effactor.actors")


@final
@structure.slotted
class Ask(Operation[R_co, E_co]):
    """Send a message to an actor and return its reply.

    `free_ask` creates it for a ref.

    Attributes:
        ref: The actor.
        message: The message.
        time_limit: Seconds to wait for the reply. None uses the system's default timeout.
        options: Headers, priority and the like, or None.
    """

    # Not "timeout", which is a method of every program.
    ref: ActorRef[Any]
    message: Any
    time_limit: float | None
    options: SendOptions | None = None

    @override
    def describe(self) -> str:
        return f"ask {self.ref.path} {quoted(self.message)}"


@final
@structure.slotted
class AskEphemeral(Operation[R_co, E_co]):
    """Start an actor for one message, return its reply, and end when the actor has stopped.

    `free_ask` creates it for an actor class. It is not an `Ask`, because it has no ref.

    Attributes:
        actor: The actor class or factory.
        message: The message.
        time_limit: Seconds to wait for the start and the reply. None uses the default timeout.
        options: Headers, priority and the like, or None.
        name: The actor's name, or None for a generated name.
    """

    actor: Callable[[], actors.Actor[Any]]
    message: Any
    time_limit: float | None
    options: SendOptions | None = None
    name: str | None = None

    @override
    def describe(self) -> str:
        return f"ask a new {structure.function_name(self.actor)} {quoted(self.message)}"


@final
@structure.slotted
class Tell(Operation[None]):
    """Send a message to an actor.

    `free_tell` creates it.

    Attributes:
        ref: The actor.
        message: The message.
        options: Headers, priority and the like, or None.
    """

    ref: ActorRef[Any]
    message: Any
    options: SendOptions | None = None

    @override
    def describe(self) -> str:
        return f"tell {self.ref.path} {quoted(self.message)}"


# A message may declare a reply or not: the overloads overlap, and the first wins.
@overload
def free_ask(  # type: ignore[overload-overlap]
    target: Target[M], message: Query[M, R, E], **how: Unpack[Asking]
) -> Program[R, AskFailed | E]: ...


@overload
def free_ask(
    target: AnAgent[In, Out], message: Task[In], **how: Unpack[Asking]
) -> Program[TaskResult[Out], AskFailed]: ...


@overload
def free_ask(target: Target[M], message: M, **how: Unpack[Asking]) -> Program[Any, AskFailed]: ...


def free_ask(
    target: Any, message: Any, *, timeout: float | None = None, options: SendOptions | None = None
) -> Program[Any, Any]:
    """Send a message to an actor and return its reply.

    If *target* is an actor class or factory, a new *ephemeral* actor handles this one message. It
    stops before the program continues. It is a child of the actor that runs the program, or else of
    the system. If it fails, it is not restarted.

    Args:
        target: The actor's ref, or an actor class or factory.
        message: The message. A `Message[R, E]` types the reply and the failures;
            for any other object the reply is `Any`.
        timeout: Seconds to wait for the reply, including the `on_started` of an ephemeral actor.
            None uses the system's default timeout. `math.inf` waits without a limit.
        options: Headers, priority and the like, or None.

    Returns:
        A program that returns the reply. It fails with a failure that the message declares, or with
        an `AskFailed`: for example `AskTimeout`, `ActorStopped`, `Unhandled`, or `HandlerFailed` if
        the handler raised another exception.

    Raises:
        ValueError: If *timeout* is negative or NaN.
    """
    lives = not is_callable(target)
    if lives:
        a_ref("free_ask", target, "target", wanted="an ActorRef or an actor class")
    if timeout is not None:
        waiting_time("free_ask", timeout)
    if options is not None:
        check_options("free_ask", options)
    if lives:
        return Ask(target, message, timeout, options)
    return AskEphemeral(target, message, timeout, options)


def free_tell(ref: ActorRef[M], message: M, *, options: SendOptions | None = None) -> Program[None]:
    """Send a message to an actor without waiting for a reply.

    Args:
        ref: The actor. If it has stopped, the message is a dead letter.
        message: The message.
        options: Headers, priority and the like, or None.

    Returns:
        A program that returns None when the message is in the mailbox. If the mailbox is full, the
        program waits or raises `MailboxFull`, depending on the mailbox. `.refine(MailboxFull)`
        turns this defect into a failure.
    """
    a_ref("free_tell", ref)
    if options is not None:
        check_options("free_tell", options)
    return Tell(ref, message, options)


@final
@structure.slotted
class Timer:
    """A timer of `schedule_once`, which can be cancelled. Timers are compared by identity.

    Attributes:
        delay: The delay, in seconds.
        ref: The receiver.
        message: The message.
    """

    # What is left of it, and to whom it belongs, only the interpreter knows.

    delay: float
    ref: ActorRef[Any]
    message: Any

    def cancel(self) -> Program[bool]:
        """Cancel the timer, so that the message is not sent.

        Returns:
            A program that returns True if the timer was active, else False.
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


def schedule_once(delay: float, ref: ActorRef[M], message: M) -> Program[Timer]:
    """Send a message to an actor after a delay. The program continues at once.

    The timer belongs to the actor that runs the program. It continues after the end of the handler,
    and is cancelled when the actor restarts, stops or crashes. Outside of an actor, the timer
    belongs to the system and is cancelled at shutdown.

    Args:
        delay: Seconds, at least 0.
        ref: The receiver. If it has stopped by then, the message is a dead letter.
        message: The message. Its sender is the actor or run that called `schedule_once`.

    Returns:
        A program that returns the timer.

    Raises:
        ValueError: If *delay* is negative or not finite.
    """
    number("schedule_once", "delay", delay)
    a_ref("schedule_once", ref)
    return ScheduleOnce(delay, ref, message)


@final
class Stash(Operation[None]):
    """Stash the current message."""

    __slots__ = ()


@final
class UnstashAll(Operation[A_co]):
    """Return the stashed messages to the mailbox."""

    __slots__ = ()


@structure.slotted
class Become(Operation[A_co]):
    """Replace the actor's handlers."""

    handlers: tuple[Callable[[Any], Any], ...]

    @override
    def describe(self) -> str:
        return f"become {', '.join(names_of(self.handlers))}"


@final
class Unbecome(Operation[A_co]):
    """Restore the handlers of the actor's class."""

    __slots__ = ()


def stash() -> Program[Any]:
    """Stash the current message: it is handled again after `unstash_all`.

    Use it in a handler that returns a program: `return stash()`, or `yield from stash()` in a
    do-block. The rest of the program still runs, but its result is not sent as a reply. An ask
    continues to wait, and its timeout still applies. After `unstash_all`, the message is handled
    from the beginning. A second `stash()` for the same message has no effect.

    If the program fails or raises after `stash()`, the ask gets this error and the message is not
    stashed. A restart returns stashed messages to the front of the mailbox. When the actor stops,
    their asks fail with `ActorStopped` and messages sent with `tell` become dead letters. The
    number of stashed messages is not limited.

    Returns:
        A program that returns None. Its type is Any, so that every handler can return it. It raises
        `RuntimeError` if no program is handling a message: in a run, in `on_started` and the like,
        and in `self.context.run_free`. An `async def` handler must return the program instead.
    """
    return Stash()


def unstash_all() -> Program[int]:
    """Return all stashed messages to the front of the mailbox, in their original order.

    A message that the current handler stashes is not included, because it is stashed when the
    handler's program has ended.

    Returns:
        A program that returns the number of these messages. Asks that have timed out are removed
        and not counted. It raises `RuntimeError` outside of an actor.
    """
    return UnstashAll()


def become(*handlers: Callable[[Any], Any]) -> Program[None]:
    """Replace the actor's handlers by *handlers*, from the next message on.

    They replace all handlers, including `on_receive` and those of an earlier `become`. `unbecome`
    restores the handlers of the class. Messages without a handler among *handlers* are unhandled.
    The new handlers also get messages that are already in the mailbox. A restart restores the
    handlers of the class.

    Args:
        handlers: Functions of one message, usually bound methods such as `self.locked`. They may be
            `def`, `async def`, programs or async generators. The annotation of the message defines
            the message type, as for `@handler`. A function without an annotation, or with `object`
            or `Any`, handles all other messages.

    Returns:
        A program that returns None. It also works in `on_started`. It raises `RuntimeError` outside
        of an actor, or if a handler is a method of another actor.

    Raises:
        TypeError: If no handler is given, one is not a function of one message, two handle the same
            type, or one returns another type than its message declares.
    """
    check_become(handlers)
    return Become(handlers)


def unbecome() -> Program[None]:
    """Restore the handlers of the actor's class, from the next message on.

    Returns:
        A program that returns None. Without an earlier `become` it has no effect. It raises
        `RuntimeError` outside of an actor.
    """
    return Unbecome()
