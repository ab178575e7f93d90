"""The chain of middleware around the handlers of an actor.

Middleware must await each call of `next_fn`, one after the other, and that is checked. So an actor
with middleware, too, handles one message at a time.

For the checks, `MessageEnvelope.next_call` tracks the latest call of `next_fn`. It is a coroutine
that has not reached the handler; `HANDLER_RUNS`; a `Wait` for the end of a handler that outlives
its middleware; or None.
"""

from collections.abc import Callable
from functools import partial
from inspect import CORO_CREATED, getcoroutinestate, isawaitable, iscoroutine
from types import GeneratorType
from typing import Any, Final, cast

from effactor._internal.quoting import outlined
from effactor._steps.scopes import new_attempt
from effactor.actors._envelope import Middleware, Next
from effactor.actors._message import PLAIN_REPLY_TYPES
from effactor_interpreters.fibers.outcomes import Marker
from effactor_interpreters.runtime.handling.handler_calls import call_handler, finish_work
from effactor_interpreters.runtime.handling.task_calls import as_coroutine
from effactor_interpreters.runtime.state.envelope import MessageEnvelope
from effactor_interpreters.runtime.state.handler_outcomes import COROUTINE
from effactor_interpreters.runtime.state.replies import Wait, settle, wait_for
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine

HANDLER_RUNS: Final = Marker("HANDLER_RUNS")

MAY_BE_UNAWAITED: Final = frozenset({COROUTINE, GeneratorType})
"""The result types that suggest that a middleware has forgotten an `await`.

The type alone does not prove this, because an ordinary generator is a valid reply.
"""

_MISSING: Final = Marker("MISSING")
_AWAIT: Final = "write return await next_fn(ctx, message)"


def chain_middlewares(middlewares: tuple[Middleware, ...]) -> Next:
    """Return the `next_fn` that leads through these middlewares, in order, to the handler."""
    call: Callable[[MessageEnvelope, object], object] = _innermost
    for middleware in reversed(middlewares):
        call = partial(call_middleware, middleware, _with_argument_checks(call))
    return _with_argument_checks(call)


def call_middleware(
    middleware: Middleware, next_fn: Next, envelope: MessageEnvelope, message: object
) -> Any:
    """Call `on_receive` of a middleware, and return its coroutine."""
    result: object = middleware.on_receive(envelope, message, next_fn)
    if type(result) is COROUTINE:
        return result
    if not isawaitable(result):
        raise TypeError(
            f"{type(middleware).__name__}.on_receive must be an `async def` method, but it "
            f"returned {outlined(result)}, which cannot be awaited"
        )
    return as_coroutine(result)


def _with_argument_checks(call: Callable[[MessageEnvelope, object], object]) -> Next:
    """Wrap *call* in a `next_fn` that validates the arguments that middleware passes."""

    def next_fn(ctx: object = _MISSING, message: object = _MISSING, *more: object) -> Any:
        if type(ctx) is not MessageEnvelope or message is _MISSING or more:
            raise _wrong_arguments(ctx, more)
        if ctx.next_call is HANDLER_RUNS:
            raise _overlapping_call()
        next_call = call(ctx, message)
        ctx.next_call = next_call
        return next_call

    return next_fn


def _innermost(envelope: MessageEnvelope, message: object) -> object:
    # A message without an id has no checkpoints, so call its handler directly. Other messages go
    # through `_attempt`, so that finished checkpoints are skipped if middleware retries the
    # handler.
    if envelope.options is None and envelope.key is None:
        return _call_handler(envelope, message)
    return _attempt(envelope, message)


async def _attempt(envelope: MessageEnvelope, message: object) -> Any:
    """Run the handler as a new attempt.

    If a middleware retries the handler, the checkpoints that earlier attempts finished are skipped.
    """
    async with new_attempt(has_same_input=message is envelope.message):
        return await _call_handler(envelope, message)


async def _call_handler(envelope: MessageEnvelope, message: object) -> Any:
    """Run the handler and return its reply.

    This is a native coroutine so that Python warns if middleware forgets to await it.
    """
    if envelope.next_call is HANDLER_RUNS:
        raise _overlapping_call()
    if not envelope.is_being_handled:
        raise RuntimeError(f"next_fn: on_receive has already returned; {_AWAIT}")
    cell = envelope.handled_by
    envelope.next_call = HANDLER_RUNS
    envelope.has_passed_middlewares = True
    try:
        answer = call_handler(cell, envelope, message)
        if type(answer) is COROUTINE:
            answer = await answer
        if type(answer) not in PLAIN_REPLY_TYPES:
            answer = await finish_work(cell, envelope, message, answer)
        return answer
    finally:
        next_call: object = envelope.next_call
        envelope.next_call = None
        # If `wait_for_handler` has stored a `Wait` here, wake it, because the handler has finished.
        if type(next_call) is Wait:
            settle(next_call)


@coroutine
def check_end(envelope: MessageEnvelope, answer: object) -> Steps[None]:
    """Raise TypeError if middleware returned without awaiting its call to `next_fn`."""
    next_call = envelope.next_call
    if next_call is HANDLER_RUNS:
        yield from wait_for_handler(envelope)
        raise TypeError(f"Middleware.on_receive returned while the handler still ran; {_AWAIT}")
    envelope.next_call = None
    if iscoroutine(next_call) and getcoroutinestate(next_call) == CORO_CREATED:
        next_call.close()
        raise TypeError(
            f"Middleware.on_receive did not await next_fn, so the handler did not run; {_AWAIT}"
        )
    if type(answer) in MAY_BE_UNAWAITED and isawaitable(answer):
        cast("Steps[object]", answer).close()
        raise TypeError(
            "Middleware.on_receive returned a coroutine without awaiting it, so the handler did "
            f"not run; {_AWAIT}"
        )


@coroutine
def wait_for_handler(envelope: MessageEnvelope) -> Steps[None]:
    """Wait for a handler that middleware started in a task and did not wait for.

    The actor takes no other message meanwhile.
    """
    wait = Wait(None, "the handler that its middleware did not await")
    envelope.next_call = wait
    yield from wait_for(wait)


def _overlapping_call() -> RuntimeError:
    return RuntimeError(
        "next_fn: the handler of the previous call still runs, and an actor handles one "
        "message at a time; await each call before the next call"
    )


def _wrong_arguments(ctx: object, more: tuple[object, ...]) -> TypeError:
    if more:
        got = f"{2 + len(more)} arguments"
    elif ctx is _MISSING:
        got = "nothing"
    elif type(ctx) is MessageEnvelope:
        got = "no message"
    else:
        got = outlined(ctx)
    return TypeError(
        "next_fn: the arguments must be the context that on_receive received and a message, got "
        f"{got}; write await next_fn(ctx, message)"
    )
