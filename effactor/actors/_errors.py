"""The errors of asks, of names and refs of actors, and of channels."""

from typing import Any, override

from effactor._internal.errors import EffactorError, join_truncated
from effactor._internal.quoting import error_text, outlined, quoted
from effactor.actors._message import Message
from effactor.actors._methods import is_method_message, name_of_message


class AskFailed(EffactorError):
    """An ask ended without a reply. Every `free_ask` may fail with it."""

    _user_values = ("message",)


class AskTimeout(AskFailed, TimeoutError):
    """No reply came within the timeout of the ask.

    `except TimeoutError` catches it. `refine(OSError)`, `catch(OSError)` and the like do not catch
    it, although Python's `TimeoutError` is an `OSError`.

    The handler may still be running. If it has not started, it never starts: the message is removed
    from the mailbox.

    Attributes:
        target: Path of the actor that was asked.
        message: The message.
        timeout: The timeout, in seconds.
        reason: Why effactor has limited an ask that had no timeout. Otherwise it is empty.
    """

    reason: str = ""  # a default of the class, so that an ordinary timeout does not store it

    def __init__(self, target: str, message: object, timeout: float, reason: str = "") -> None:
        # Set `args` directly. `OSError.__init__` would interpret three arguments as an errno, a
        # message and a file name.
        self.args: tuple[Any, ...] = (target, message, timeout)
        self.target = target
        self.message = message
        self.timeout = timeout
        if reason:
            self.reason = reason
            self.args += (reason,)

    @override
    def __str__(self) -> str:
        text = f"{self.target} did not reply to {outlined(self.message)} within {self.timeout:g} s"
        return f"{text}: {self.reason}" if self.reason else text


class ActorStopped(AskFailed):
    """The actor stopped before it replied.

    Attributes:
        target: Path of the actor.
        message: The message that got no reply, or None.
        reason: Why and when the actor stopped, as text.
        delivered: Whether the handler had already started.
    """

    def __init__(
        self, target: str, message: object = None, reason: str = "", *, delivered: bool = False
    ) -> None:
        super().__init__(target, message, reason)
        self.target = target
        self.message = message
        self.reason = reason
        self.delivered = delivered

    @override
    def __str__(self) -> str:
        why = f" {self.reason}" if self.reason else " has stopped"
        if self.message is None:
            return f"{self.target}{why}"
        fate = "was being handled" if self.delivered else "was not delivered"
        return f"{self.target}{why}; the message {outlined(self.message)} {fate}"


class HandlerFailed(AskFailed):
    """The handler raised an exception that its message does not declare.

    The actor's supervisor decides whether the actor restarts. `cause` is the exception.

    Attributes:
        target: Path of the actor.
        message: The message that the actor was handling.
        cause: The exception.
    """

    def __init__(self, target: str, message: object, cause: BaseException) -> None:
        super().__init__(target, message, cause)
        self.target = target
        self.message = message
        self.cause = cause
        self.__cause__: BaseException | None = cause

    @override
    def __str__(self) -> str:
        handling = f"while handling {outlined(self.message)}"
        return f"{self.target} raised {error_text(self.cause)} {handling}"


class Unhandled(AskFailed):
    """The actor has no handler for the message.

    Attributes:
        target: Path of the actor.
        message: The message.
        handled: Names of the message types that the actor handles.
    """

    _has_namesake = False
    _actor_method = ""  # one of the actor's `@actormethod`s, if it may have been called by mistake

    def __init__(self, target: str, message: object, handled: tuple[str, ...] = ()) -> None:
        super().__init__(target, message, handled)
        self.target = target
        self.message = message
        self.handled = handled

    @override
    def __str__(self) -> str:
        if self.handled:
            hint = f"it handles {', '.join(self.handled)}"
        else:
            hint = (
                "it has no handlers; mark a method with @actormethod or @handler, or define "
                "on_receive"
            )
        if isinstance(self.message, type):
            hint += (
                f" (the message is a class: send an instance, {name_of_message(self.message)}(...))"
            )
        elif self._actor_method:
            method = self._actor_method.rpartition(".")[2]
            hint += (
                f" (a call such as self.{method}(...) runs the method and gives its result; to "
                f"build the message, write {self._actor_method}(...); if you have called another "
                "method on the class, put @actormethod above that method)"
            )
        name = name_of_message(type(self.message))
        if self._has_namesake:
            hint = (
                f"it handles another class with that name; if {name} was defined again, as by a "
                "notebook's cell, define the actor's class again too, and create a new actor and a "
                "new message"
            )
        return f"{self.target} has no handler for {name}; {hint}"


def unhandled_by(target: str, message: object, handled: tuple[type[Any], ...]) -> Unhandled:
    """Return the error for a message that an actor with handlers for these classes has refused."""
    error = Unhandled(target, message, tuple(map(name_of_message, handled)))
    methods = [each for each in handled if is_method_message(each)]
    if methods and Message not in type(message).__mro__:
        error._actor_method = name_of_message(methods[0])
    # If the class itself is among them, then a guard has refused the message.
    if name_of_message(type(message)) in error.handled and type(message) not in handled:
        error._has_namesake = True
    return error


class MailboxFull(AskFailed):
    """The mailbox was full and rejected the message.

    Attributes:
        target: Path of the actor.
        message: The message.
        capacity: The mailbox's capacity, in messages.
    """

    def __init__(self, target: str, message: object, capacity: int) -> None:
        super().__init__(target, message, capacity)
        self.target = target
        self.message = message
        self.capacity = capacity

    @override
    def __str__(self) -> str:
        size = "1 message" if self.capacity == 1 else f"{self.capacity} messages"
        return (
            f"the mailbox of {self.target} is full ({size}); {outlined(self.message)} was rejected"
        )


class MessageDropped(AskFailed):
    """A mailbox policy or a middleware dropped the message.

    Attributes:
        target: Path of the actor.
        message: The message, or None if a broker has lost it.
        reason: Which policy or middleware dropped it, as text.
    """

    def __init__(self, target: str, message: object, reason: str = "") -> None:
        super().__init__(target, message, reason)
        self.target = target
        self.message = message
        self.reason = reason

    @override
    def __str__(self) -> str:
        why = f": {self.reason}" if self.reason else ""
        what = "a message" if self.message is None else f"the message {outlined(self.message)}"
        return f"{what} to {self.target} was dropped{why}"


class AskCancelled(AskFailed):
    """The ask was cancelled.

    Either its cancellation token or the task that was reading its streamed reply was cancelled.

    Attributes:
        target: Path of the actor.
        message: The message. Its handler did not start, or was cancelled.
        reason: The reason that was given when the token was cancelled.
    """

    def __init__(self, target: str, message: object, reason: str = "") -> None:
        super().__init__(target, message, reason)
        self.target = target
        self.message = message
        self.reason = reason

    @override
    def __str__(self) -> str:
        why = f": {self.reason}" if self.reason else ""
        return f"asking {self.target} {outlined(self.message)} was cancelled{why}"


class AskLost(AskFailed):
    """The reply was lost with the connection to the actor; the request may have been processed.

    An ask to a `RedisMailbox` also fails with this error when it times out. The message stays
    stored, and may be handled later.

    Attributes:
        target: Path of the actor.
        message: The message.
        reason: Why it was lost, such as "the host exited with status 3"; empty if that is unknown.
    """

    def __init__(self, target: str, message: object, reason: str = "") -> None:
        super().__init__(target, message, reason)
        self.target = target
        self.message = message
        self.reason = reason

    @override
    def __str__(self) -> str:
        to = "" if self.message is None else f" to {outlined(self.message)}"
        text = f"no reply came from {self.target}{to}; the request may have been processed"
        return f"{text}; {self.reason}" if self.reason else text


class ActorNotFound(EffactorError, LookupError):
    """No actor has this path.

    Attributes:
        path: The path that was looked up.
        nearest: Similar paths that exist, best first.
        has_stopped: Whether an actor with this path is known to have stopped. A system remembers
            the last 1,000 stopped actors.
    """

    has_stopped: bool

    def __init__(
        self, path: str, nearest: tuple[str, ...] = (), *, has_stopped: bool = False
    ) -> None:
        super().__init__(path, nearest)
        self.path = path
        self.nearest = nearest
        self.has_stopped = has_stopped

    @override
    def __str__(self) -> str:
        if self.has_stopped:
            return f"no actor at {quoted(self.path)}: it has stopped"
        hint = f"; did you mean {' or '.join(self.nearest)}?" if self.nearest else ""
        return f"no actor at {quoted(self.path)}{hint}"


class NameTaken(EffactorError, ValueError):
    """An actor with this name already exists.

    Attributes:
        path: The path in use.
    """

    def __init__(self, path: str) -> None:
        super().__init__(path)
        self.path = path

    @override
    def __str__(self) -> str:
        return f"{self.path} already exists: stop and join it first, or spawn under another name"


class UnboundRef(EffactorError):
    """The ref is only an address and is not bound to a system.

    Attributes:
        path: The ref's path.
        reason: For the ref of a virtual actor or an address, why no system could be chosen for it.
    """

    def __init__(self, path: str, reason: str = "") -> None:
        super().__init__(path, reason)
        self.path = path
        self.reason = reason

    @override
    def __str__(self) -> str:
        path = quoted(self.path)
        if self.reason:
            return (
                f"the ref {path} is not bound to a system, and {self.reason}; write "
                '"await system.ask(ref, message)" or "await system.tell(ref, message)", or in a '
                "program free_ask or free_tell; in a thread, write system.block_on for await"
            )
        return (
            f"ActorRef.at({path}) is not bound to a system: use it in a program "
            f'(free_ask(ref, ...)), or get a bound ref with "await system.get_actor({path})"'
        )


class Deadlock(EffactorError):
    """Some actors or programs wait for each other, or for an event that can never happen.

    Attributes:
        waiting: One sentence for each participant, such as `/a waits for /b (Ping)`.
        cycle: Whether some participants wait for each other. They come first in `waiting`.
        holding: Whether a participant holds something that another one needs, such as a permit.
        full: Whether a participant waits for a full mailbox.
        awaiting: Whether the participants are asyncio tasks that await each other.
    """

    def __init__(
        self,
        waiting: tuple[str, ...],
        *,
        cycle: bool = True,
        holding: bool = False,
        full: bool = False,
        awaiting: bool = False,
    ) -> None:
        super().__init__(waiting)
        self.waiting = waiting
        self.cycle = cycle
        self.holding = holding
        self.full = full
        self.awaiting = awaiting

    @override
    def __str__(self) -> str:
        if not self.cycle:
            advice = "no pending event can end the wait"
        elif self.holding:
            advice = (
                "circular wait: acquire in the same order everywhere, or release before "
                "waiting for others"
            )
        elif self.full:
            advice = (
                "circular wait: increase the capacity of the full mailboxes, or use "
                'overflow="reject", so that no tell waits'
            )
        elif self.awaiting:
            advice = "circular wait: remove one of these awaits"
        else:
            advice = "circular wait: replace one ask by a tell, or declare reentrant=True"
        return f"{join_truncated(self.waiting, ', ')}; {advice}"


class ChannelFull(EffactorError):
    """The `Channel` is full and rejected an item.

    Attributes:
        item: The item.
        capacity: The maximum number of waiting items.
    """

    _user_values = ("item",)

    def __init__(self, item: object, capacity: int) -> None:
        super().__init__(item, capacity)
        self.item = item
        self.capacity = capacity

    @override
    def __str__(self) -> str:
        return f"the channel is full ({self.capacity} items); {outlined(self.item)} was rejected"


class ChannelClosed(EffactorError):
    """The `Channel` is closed, or its consumer has ended. It rejected an item.

    Attributes:
        item: The item.
    """

    _user_values = ("item",)

    def __init__(self, item: object) -> None:
        super().__init__(item)
        self.item = item

    @override
    def __str__(self) -> str:
        return f"the channel is closed; {outlined(self.item)} was rejected"
