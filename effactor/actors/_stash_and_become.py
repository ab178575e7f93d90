"""Operations of a handler: stash a message, and replace the actor's handlers.

The names `stash` and `become` come from Akka.
"""

from collections.abc import Callable
from typing import Any, final, override

import effactor.programs._structure as structure
from effactor._internal.typevars import A_co
from effactor.actors._behavior_builder import check_become, names_of
from effactor.programs._operation import Operation
from effactor.programs._program import Program
from effactor.programs._spelling import Spelling, spelled


@final
class Stash(Operation[None]):
    """Stash the current message."""

    __slots__ = ()

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(stash)


@final
class UnstashAll(Operation[A_co]):
    """Return the stashed messages to the mailbox."""

    __slots__ = ()

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(unstash_all)


@structure.slotted
class Become(Operation[A_co]):
    """Replace the actor's handlers."""

    handlers: tuple[Callable[[Any], Any], ...]

    @override
    def describe(self) -> str:
        return f"become {', '.join(names_of(self.handlers))}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(become, *self.handlers)


@final
class Unbecome(Operation[A_co]):
    """Restore the handlers of the actor's class."""

    __slots__ = ()

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(unbecome)


def stash() -> Program[Any]:
    """Stash the current message: it is handled again after `unstash_all`.

    Use it in a handler that returns a program: `return stash()`, or `yield from stash()` in a
    `@program` function. The rest of the program still runs, but its result is not sent as a reply.
    An ask continues to wait, and its timeout still applies. After `unstash_all`, the message is
    handled from the beginning. A second `stash()` for the same message has no effect.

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
        TypeError: If no handler is given, a handler cannot be called with a message, two handlers
            take the same type, or a handler's return type does not match its message's declaration.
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
