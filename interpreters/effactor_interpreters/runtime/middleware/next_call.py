"""Check how middleware calls `next_fn`: it must await each call, and one after the other.

So an actor with middleware, too, handles one message at a time.
"""

from __future__ import annotations

from inspect import CORO_CREATED, getcoroutinestate, isawaitable
from types import GeneratorType
from typing import TYPE_CHECKING, Any, Final

from effactor._quoting import quoted
from effactor_interpreters.runtime.messages.outcomes import COROUTINE
from effactor_interpreters.runtime.messages.replies import Wait, wait_for
from effactor_interpreters.runtime.scheduling.coroutines import coroutine

if TYPE_CHECKING:
    from collections.abc import Awaitable, Generator

    from effactor.actors._middleware import Middleware
    from effactor_interpreters.runtime.messages.envelope import MessageEnvelope

RUNNING: Final[Any] = object()
"""Stands for a call of the rest that runs, in `MessageEnvelope.further`."""

UNFINISHED: Final = frozenset({COROUTINE, GeneratorType})
"""Types of results that may have yet to be awaited; but a reply may be a generator."""

_AWAIT: Final = "write return await next_fn(ctx, message)"


def check_call(envelope: MessageEnvelope) -> None:
    """Refuse a call of the rest while another runs, or after the end."""
    if envelope.further is RUNNING:
        raise RuntimeError(
            "next_fn: the handler of the previous call still runs, and an actor handles one "
            "message at a time; await each call before the next call"
        )
    if not envelope.is_handled:
        raise RuntimeError(f"next_fn: on_receive has already returned; {_AWAIT}")


def awaited(middleware: Middleware, made: Any) -> Awaitable[Any]:
    """Return what `on_receive` has returned, if it can be awaited, and refuse anything else."""
    if not isawaitable(made):
        raise TypeError(
            f"{type(middleware).__name__}.on_receive must be an `async def` method, but it "
            f"returned {quoted(made)}, which cannot be awaited"
        )
    return made


@coroutine
def check_end(envelope: MessageEnvelope, answer: Any) -> Generator[Any, Any, None]:
    """Refuse the *answer* of middleware that called the rest of the chain and did not await it."""
    further = envelope.further
    if further is RUNNING:
        yield from outlive(envelope)
        raise TypeError(f"Middleware.on_receive returned while the handler still ran; {_AWAIT}")
    envelope.further = None
    if type(further) is COROUTINE and getcoroutinestate(further) == CORO_CREATED:
        further.close()
        raise TypeError(
            f"Middleware.on_receive did not await next_fn, so the handler did not run; {_AWAIT}"
        )
    left: Any = answer  # what is known to be awaitable is not known to have a `close`
    if type(left) in UNFINISHED and isawaitable(answer):
        left.close()
        raise TypeError(
            "Middleware.on_receive returned a coroutine without awaiting it, so the handler did "
            f"not run; {_AWAIT}"
        )


@coroutine
def outlive(envelope: MessageEnvelope) -> Generator[Any, Any, None]:
    """Wait for the rest that still runs, in a task of middleware that has ended.

    The actor takes no other message meanwhile.
    """
    wait = envelope.further = Wait(None, "the handler that its middleware did not await")
    yield from wait_for(wait)


def ended(envelope: MessageEnvelope) -> None:
    """Learn that a call of the rest has ended."""
    further, envelope.further = envelope.further, None
    if type(further) is Wait and not further.done():
        further.set_result(None)
