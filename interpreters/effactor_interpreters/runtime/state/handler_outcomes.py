"""What a handler's result or exception means: a reply, work still to be done, a failure, a defect.

An exception means different things to the sender, to an asking program and to supervision.
"""

import types
from asyncio import CancelledError
from collections.abc import Awaitable
from inspect import isawaitable
from typing import TYPE_CHECKING, Any, Final

from effactor._internal.quoting import outlined
from effactor.actors._behavior import NoGuardHolds
from effactor.actors._errors import HandlerFailed, Unhandled, unhandled_by
from effactor.actors._message import PLAIN_REPLY_TYPES, is_declared
from effactor.programs._errors import Failed
from effactor.programs._names import brief_outline
from effactor.programs._program import Program
from effactor_interpreters.fibers.diagnosis.exception_notes import note_activity
from effactor_interpreters.fibers.outcomes import FATAL, Marker
from effactor_interpreters.runtime.turns.turn import RUNNING

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell


# Annotated as `Any`, because type checkers do not accept `yield from` on a coroutine.
COROUTINE: Final[Any] = types.CoroutineType
"""What an `async def` handler returns."""

GENERATOR: Final[Any] = types.AsyncGeneratorType
"""The type of async generators. We use it to detect a handler that mistakenly returns such a
generator instead of yielding items.
"""

_MAX_REPLY_TYPES: Final = 1000
"""Limits `PLAIN_REPLY_TYPES`, because some libraries create a class for each of their values."""


def is_work(answer: object) -> bool:
    """Return whether the result of a handler or hook must be run or awaited to get the reply.

    If not, add its class to `PLAIN_REPLY_TYPES`, so that the next such reply needs no call.
    """
    kind = type(answer)
    if issubclass(kind, (Program, GENERATOR, Awaitable)):
        return True
    if kind is types.GeneratorType:
        return isawaitable(answer)  # true for that of a function with `@types.coroutine`
    if len(PLAIN_REPLY_TYPES) >= _MAX_REPLY_TYPES:
        PLAIN_REPLY_TYPES.clear()
    PLAIN_REPLY_TYPES.add(kind)
    return False


def error_for_sender(target: Cell, message: object, error: BaseException) -> BaseException:
    """Return the exception to raise in the sender, after a handler has raised *error*.

    That is the error itself, except in four cases:

    * `CancelledError` would look as if the sender were cancelled.
    * `GeneratorExit` would look as if the sender were closed.
    * `StopIteration` cannot be raised in a coroutine.
    * `NoGuardHolds` means that the message is unhandled.
    """
    if isinstance(error, CancelledError):
        return HandlerFailed(target.full_path, message, error)
    if isinstance(error, NoGuardHolds):
        return unhandled_by(target.full_path, message, target.behavior.handled)
    if isinstance(error, StopIteration | GeneratorExit):
        name = type(error).__name__
        wrapper = RuntimeError(f"a handler of {target.full_path} raised {name}")
        wrapper.__cause__ = error
        return wrapper
    return error


def is_closed(cell: Cell, error: BaseException) -> bool:
    """Return whether *error* is the GeneratorExit raised when the runtime closes a handler."""
    # The runtime closes only suspended handlers, so check that the handler is not running. In a
    # running handler, a GeneratorExit must come from the user's own code.
    return isinstance(error, GeneratorExit) and cell.state != RUNNING


def is_fatal(cell: Cell, error: BaseException) -> bool:
    """Return whether *error* must propagate, because it ends the process or closes the handler."""
    if isinstance(error, GeneratorExit):
        return is_closed(cell, error)
    return isinstance(error, FATAL)


def is_unhandled(target: Cell, message: object, error: BaseException) -> bool:
    """Return whether *error* reports that *target* has no handler for *message*.

    Return False for an `Unhandled` that propagated from a nested ask.
    """
    return (
        type(error) is Unhandled and error.message is message and error.target == target.full_path
    )


def note_handling(cell: Cell, message: object, error: BaseException) -> None:
    """Add a note to *error* that names the actor and the message that it was handling."""
    note_activity(error, cell.full_path, f"handling {brief_outline(message)}", kind="handling")


def log_declared(cell: Cell, message: object, error: BaseException) -> None:
    """Log an expected error from handling a tell, since no sender is waiting to receive it."""
    failure = error.error if type(error) is Failed else error
    text = "%s has refused %s, which was sent with tell, so its sender gets no error: %s"
    cell.system.log.warning(text, cell.full_path, outlined(message), outlined(failure))


def as_failure(target: Cell, message: object, error: BaseException) -> object:
    """Convert a handler's exception into the error that the asking program fails with."""
    if is_declared(message, error):
        return error.error if type(error) is Failed else error
    if is_unhandled(target, message, error):
        return error  # no handler matched the message, so do not wrap the error
    if isinstance(error, HandlerFailed) and isinstance(error.cause, CancelledError):
        failure = error  # `error_for_sender` has wrapped it already
    else:
        failure = HandlerFailed(target.full_path, message, error)
    target.system.world.observer.on_handler_failed(target, failure)
    return failure


NO_MESSAGE: Final[Any] = Marker("NO_MESSAGE")
"""The value of `Cell.handling` when the actor is not running a program for a message."""


STASHED: Final[Any] = Marker("STASHED")
"""Marks a message as stashed. `stash` stores it in `Cell.handling`, and `Cell.finish` returns it.
"""
