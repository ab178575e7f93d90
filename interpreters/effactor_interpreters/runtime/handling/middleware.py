"""What happens to a message in an envelope: it passes middleware, and its handler runs.

Middleware must await each call of `next_fn`, one after the other, and that is checked. So an actor
with middleware, too, handles one message at a time.

Handlers that block the event loop are timed here. Only a system with a limit pays for that:
`ActorSystem(slow=0.1)`, or one in asyncio's debug mode.
"""

from __future__ import annotations

from asyncio import CancelledError
from contextlib import suppress
from dataclasses import dataclass
from inspect import CORO_CREATED, getcoroutinestate, isawaitable
from types import GeneratorType
from typing import TYPE_CHECKING, Any, Final, cast, final

from effactor._quoting import quoted
from effactor.actors._behavior import NoGuardHolds
from effactor.actors._message import PLAIN
from effactor.events import Delivered, HandlerRaised, Replied
from effactor.programs._call import current_key
from effactor_interpreters.fibers.context_propagation import using
from effactor_interpreters.fibers.outcomes import DEFECT, FAILURE, INTERRUPT
from effactor_interpreters.fibers.spans import CurrentSpan
from effactor_interpreters.runtime.state.dead_letters import Refusal
from effactor_interpreters.runtime.state.envelope import ACTS_FOR, MessageEnvelope, envelope_of
from effactor_interpreters.runtime.state.handler_outcomes import (
    COROUTINE,
    STASHED,
    WORK,
    is_closed,
    is_declared,
)
from effactor_interpreters.runtime.state.replies import Wait, settle, wait_for
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.actors._envelope import Middleware, Next
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.configuration import Configuration, Routing


def timed(cell: Cell, envelope: MessageEnvelope, message: Any) -> Any:
    """Do the same as `call_handler`, and warn of each step that takes too long."""
    kind: type[Any] = type(message)
    steps = _Steps(cell, kind)
    answer = steps.run(call_handler, cell, envelope, message)
    return steps.awaiting(answer) if type(answer) is COROUTINE else answer


def timed_program(cell: Cell, step: Callable[..., Any], *args: Any) -> Any:
    """Let a program that runs as an actor take a step, and warn if it takes too long."""
    envelope = envelope_of(cell)
    if envelope is None:  # a hook's
        return step(*args)
    kind: type[Any] = type(envelope.message)
    return _Steps(cell, kind).run(step, *args)


@final
@dataclass(eq=False, repr=False, slots=True)
class _Steps:
    """The steps of one handler: each lasts until it waits, or ends."""

    _cell: Cell
    _kind: type[Any]

    def run(self, step: Callable[..., Any], *args: Any) -> Any:
        """Take one step."""
        system = self._cell.system
        clock = system.world.clock
        began, outer = clock(), system.held
        system.held = 0.0
        try:
            return step(*args)
        finally:
            took = clock() - began
            # Other actors' handlers may have run on its stack: those are warned of themselves.
            own, system.held = took - system.held, outer + took
            if system.slow is not None and own >= system.slow:
                self._warn(own)

    def _warn(self, seconds: float) -> None:
        cell, kind = self._cell, self._kind
        handler = cell.behavior.every.get(kind)
        system = cell.system
        system.log.warning(
            "%s blocked the event loop for %.3g s in %s while handling %s; to run a `def` handler "
            'in a thread, write spawn(..., dispatcher="thread")',
            cell.full_path,
            seconds,
            getattr(handler, "__qualname__", "a handler"),
            kind.__name__,
        )

    async def awaiting(self, work: Any) -> Any:
        """Step a handler's coroutine, as `await` does."""
        return await self._steps(work)

    @coroutine
    def _steps(self, work: Any) -> Steps[Any]:
        step, value = work.send, None
        while True:
            try:
                waited = self.run(step, value)
            except StopIteration as end:
                return end.value
            try:
                value = yield waited
                step = work.send
            except GeneratorExit:
                work.close()
                raise
            except BaseException as error:
                step, value = work.throw, error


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
def check_end(envelope: MessageEnvelope, answer: Any) -> Steps[None]:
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
def outlive(envelope: MessageEnvelope) -> Steps[None]:
    """Wait for the rest that still runs, in a task of middleware that has ended.

    The actor takes no other message meanwhile.
    """
    wait = envelope.further = Wait(None, "the handler that its middleware did not await")
    yield from wait_for(wait)


# Handlers return values of any type, and pyright cannot follow what a coroutine of the driver's
# returns.
# pyright: reportUnknownArgumentType=false
# pyright: reportUnknownVariableType=false


@coroutine
def receive(envelope: MessageEnvelope, cell: Cell, *, is_within_limits: bool = False) -> Steps[Any]:
    """Handle a message, in the driver of *cell*: call middleware and handler, and tell listeners.

    The cell is the receiver, or one of its routees. *is_within_limits* says whether the message's
    token and the like have been seen to. The result is the reply, `STASHED`, or a `Refusal`.
    """
    system, message = cell.system, envelope.message
    settings = envelope.cell.extras_if_made
    configuration = None if settings is None else settings.configuration
    is_simple = envelope.is_simple and (configuration is None or not configuration.has_limits)
    if not is_simple and not is_within_limits:
        within = _receive_within_limits if envelope.carried is None else _receive_carried
        return (yield from within(envelope, cell, configuration))
    middlewares: tuple[Middleware, ...] = ()
    router: Routing | None = None
    if configuration is not None:
        middlewares = configuration.middlewares
        router = configuration.router
        if router is not None:
            ACTS_FOR.set(envelope)  # what its tasks send is told apart from what others send
    extras = cell.extras_if_made or cell.extras
    told = system.events if system.traced else None
    outer, extras.envelope = extras.envelope, envelope
    envelope.stashed = False
    envelope.handled_by = cell
    envelope.is_handled = True
    if told is not None and Delivered in told.wanted:
        told.emit(Delivered(envelope, message, system.loop.time()))
    cell.time_limit = envelope.limit  # what the handler asks others is limited, too
    try:
        if configuration is None or not middlewares:
            answer: Any = (call_handler if system.slow is None else timed)(cell, envelope, message)
            if type(answer) is COROUTINE:
                answer = yield from answer
            if type(answer) not in PLAIN and isinstance(answer, WORK):
                answer = yield from _finish(cell, envelope, message, answer)
        else:
            envelope.further = None
            if configuration.inner_chain is None:
                configuration.inner_chain = chained(middlewares[1:])
            outermost = middlewares[0]
            made: Any = outermost.on_receive(envelope, message, configuration.inner_chain)
            # It is stepped here, and not awaited.
            answer = (
                yield from made if type(made) is COROUTINE else awaited(outermost, made).__await__()
            )
            if envelope.further is not None or type(answer) in UNFINISHED:
                yield from check_end(envelope, answer)
            if envelope.stashed:
                answer = STASHED  # whatever middleware made of it: the message comes again
    except BaseException as raised:
        if is_closed(cell, raised):
            raise  # nothing runs any more: its actor has crashed, or its world has ended
        if middlewares and envelope.further is RUNNING:
            yield from outlive(envelope)
        refused = envelope.refused
        if refused is not None and raised is refused:
            return Refusal(refused)
        interrupted = isinstance(raised, CancelledError) and cell.killed is None
        token = envelope.cancellation
        if interrupted and token is not None and token.cancelled:
            return Refusal(envelope.cancelled_error())
        if not (interrupted and envelope.stream is not None and envelope.stream.closed):
            if told is not None and HandlerRaised in told.wanted:
                at, declared = system.loop.time(), is_declared(message, raised)
                told.emit(HandlerRaised(envelope, message, at, raised, declared=declared))
            raise
        answer = None  # it is not needed any more
    finally:
        cell.time_limit = None
        envelope.is_handled = False
        envelope.reply = None  # what follows from this message may keep the envelope
        if envelope.caused_by is not None:
            envelope.caused_by = None  # a chain of all causes would grow without end
        extras.envelope = outer
        if router is not None:
            ACTS_FOR.set(router)
    if told is not None and answer is not STASHED and Replied in told.wanted:
        reply = None if envelope.stream else answer
        told.emit(Replied(envelope, message, system.loop.time(), reply))
    return answer


@coroutine
def _receive_carried(
    envelope: MessageEnvelope, cell: Cell, configuration: Configuration | None
) -> Steps[Any]:
    """Do the same with the context variables of the sender, and in a span."""
    carrier, message, span = cell.system.carrier, envelope.message, None
    if carrier.has_other_than({}):  # a hook, or an earlier handler of this turn, has set one
        cell.variables = carrier.without(cell.variables)
        yield  # to go on in that context
    with using(values := envelope.carried or {}):
        if carrier.tracer is not None and not envelope.has_span:
            name, waited = f"handle {type(message).__name__}", cell.system.time() - envelope.sent
            kind = "SERVER" if envelope.kind == "ask" else "CONSUMER"
            path, by = envelope.cell.ref.path, envelope.sender and envelope.sender.path
            facts = {"actor": path, "actor.type": type(cell.actor).__name__, "sender": by}
            span = CurrentSpan(carrier.tracer, name, kind, None, seconds_waited=waited, **facts)
        ending: tuple[Any, ...] = ()
        try:
            answer = yield from _receive_within_limits(envelope, cell, configuration)
            if type(answer) is Refusal:
                ending = FAILURE, answer.error
            elif answer is STASHED:
                ending = INTERRUPT, None, "stashed"
        except BaseException as error:
            ending = FAILURE if is_declared(message, error) else DEFECT, error
            if isinstance(error, CancelledError) or is_closed(cell, error):
                ending = (INTERRUPT,)
            raise
        finally:
            if span is not None:
                span.end(*ending)
            if any(it in cell.variables and it not in values for it in carrier.named):
                cell.variables = carrier.without(cell.variables)
    return answer


@coroutine
def _receive_within_limits(
    envelope: MessageEnvelope, cell: Cell, configuration: Configuration | None
) -> Steps[Any]:
    """Do the same for a message that may be withdrawn, or passes something on."""
    error = envelope.reason_to_skip()
    if error is not None:
        return Refusal(error)
    system = cell.system
    token, stream = envelope.cancellation, envelope.stream
    unlink = None if token is None else token.on_cancel(cell.cancel)
    # What the handler asks others meanwhile is cancelled with it, or followed.
    followed = stream is not None or envelope.trail is not None
    passes_on = token is not None or followed
    if passes_on:
        system.limits += 1
    acted_for = ACTS_FOR.get() if followed else None
    if followed:
        ACTS_FOR.set(envelope)
    options = envelope.options
    key = envelope.id if options is not None and (options.id or envelope.is_from_server) else None
    if key is not None:
        current_key.set(key)
    try:
        return (yield from receive(envelope, cell, is_within_limits=True))
    finally:
        if key is not None and current_key.get() is key:  # a driver may be closed in any context
            current_key.set(None)
        if passes_on:
            system.limits -= 1
        if followed:
            ACTS_FOR.set(acted_for)  # the actor's next message does not follow from this one
        if unlink is not None:
            unlink()
        if (token is not None and token.cancelled) or (stream is not None and stream.closed):
            yield from _too_late(cell)
        if configuration is not None and configuration.policy is not None and not envelope.stashed:
            configuration.policy.handled(envelope.cell, envelope.message)


def call_handler(cell: Cell, envelope: MessageEnvelope, message: Any) -> Any:
    """Let its handler handle a message, or what middleware made of it.

    It may return its result, a coroutine, or other `WORK`.

    Raises:
        Unhandled: If no handler takes the message.
    """
    behavior, kind = cell.behavior, type(message)
    handler = behavior.every.get(kind)
    if handler is None:
        if not behavior.resolve(kind):
            raise envelope.unhandled(cell)
        handler = behavior.every[kind]
    if envelope.stream is not None and kind in behavior.generators:
        try:
            return envelope.stream.produce(behavior.generators[kind](cell.actor, message))
        except NoGuardHolds:
            pass  # the handler for it is no generator
    extras = envelope.cell.extras_if_made
    configuration = None if extras is None else extras.configuration
    if (
        configuration is not None
        and configuration.dispatcher is not None
        and kind in behavior.plain
    ):
        return configuration.dispatcher.run(cell, envelope, handler, message)
    try:
        return handler(cell.actor, message)
    except NoGuardHolds:
        raise envelope.unhandled(cell) from None


@coroutine
def _finish(cell: Cell, envelope: MessageEnvelope, message: Any, work: Any) -> Steps[Any]:
    """Finish a program, or the like, that a handler has returned."""
    answer = yield from cell.finish(work, message, envelope.limit)
    if answer is STASHED:
        envelope.stashed = True
    return answer


async def call_from_middleware(cell: Cell, envelope: MessageEnvelope, message: Any) -> Any:
    """Do the same as `call_handler`, as the last call of `next_fn`, up to the handler's result.

    A coroutine, because middleware may await it wrongly: then Python says so.
    """
    if envelope.further is RUNNING or not envelope.is_handled:
        check_call(envelope)
    envelope.further = RUNNING
    try:
        handler = cell.behavior.coroutine.get(type(message))
        if handler is not None and envelope.is_simple and cell.system.slow is None:
            answer = await handler(cell.actor, message)  # the most frequent case of what follows
        else:
            answer = (call_handler if cell.system.slow is None else timed)(cell, envelope, message)
            if type(answer) is COROUTINE:
                answer = await answer
        if type(answer) not in PLAIN and isinstance(answer, WORK):
            answer = await _finish(cell, envelope, message, answer)
        return answer
    finally:
        further, envelope.further = envelope.further, None
        if further is not RUNNING and type(further) is Wait:  # of `outlive`
            settle(further)


def _too_late(cell: Cell) -> Steps[None]:
    """Forget a cancellation that has not reached the handler: it has ended by itself.

    Else the next message's handler would be cancelled in its place.
    """
    if cell.killed is None and cell.driver is not None and not cell.driver.forget_cancel():
        with suppress(CancelledError):
            yield  # a real task forgets it only by raising it


_NOTHING: Final[Any] = object()


def chained(middlewares: tuple[Middleware, ...]) -> Next:
    """Return the `next_fn` that leads through these middlewares, in order, to the handler."""
    rest: Any = _innermost
    for middleware in reversed(middlewares):
        rest = _around(middleware, rest)
    return cast("Next", rest)


def _innermost(ctx: Any = _NOTHING, message: Any = _NOTHING, *more: Any) -> Any:
    if type(ctx) is not MessageEnvelope or message is _NOTHING or more:
        raise _wrong(ctx, more)
    if ctx.further is RUNNING:
        check_call(ctx)
    made = ctx.further = call_from_middleware(ctx.handled_by, ctx, message)
    return made


def _around(middleware: Middleware, rest: Next) -> Next:
    receive = middleware.on_receive

    def further(ctx: Any = _NOTHING, message: Any = _NOTHING, *more: Any) -> Any:
        if type(ctx) is not MessageEnvelope or message is _NOTHING or more:
            raise _wrong(ctx, more)
        if ctx.further is RUNNING:
            check_call(ctx)
        made: Any = receive(ctx, message, rest)
        if type(made) is not COROUTINE:
            made = awaited(middleware, made)
        ctx.further = made
        return made

    return further


def _wrong(ctx: Any, more: tuple[Any, ...]) -> TypeError:
    if more:
        got = f"{2 + len(more)} arguments"
    elif ctx is _NOTHING:
        got = "nothing"
    else:
        got = "no message" if type(ctx) is MessageEnvelope else quoted(ctx)
    return TypeError(
        "next_fn: the arguments must be the context that on_receive received and a message, got "
        f"{got}; write await next_fn(ctx, message)"
    )
