"""Handle a message that has an envelope: run its middleware and its handler.

`receive` does what every envelope needs. Two layers around it are entered only by the messages
that need them: the outer one sets the sender's context variables and makes a span, the inner one
handles cancellation tokens, the time to live, streamed replies and the stop policy.
"""

from asyncio import CancelledError
from typing import TYPE_CHECKING, Any

from effactor._steps.progress import current_writer
from effactor._steps.scopes import KeyScope
from effactor._steps.subtasks import SubtaskId
from effactor._steps.work import unstored_work
from effactor.actors._message import PLAIN_REPLY_TYPES, is_declared
from effactor.actors._task import Task
from effactor.events import Delivered, HandlerRaised, Replied
from effactor_interpreters.fibers.context.spans import CurrentSpan
from effactor_interpreters.fibers.context.topic_spans import process_span
from effactor_interpreters.fibers.context.variables import (
    Carried,
    PrivateContext,
    PrivateSteps,
    using_values,
)
from effactor_interpreters.fibers.outcomes import DEFECT, FAILURE, INTERRUPT, SUCCESS
from effactor_interpreters.runtime.handling.handler_calls import call_handler, finish_work
from effactor_interpreters.runtime.handling.message_keys import (
    check_order,
    new_scope,
    scope_of,
    unstored_work_of,
)
from effactor_interpreters.runtime.handling.middleware import (
    HANDLER_RUNS,
    MAY_BE_UNAWAITED,
    call_middleware,
    chain_middlewares,
    check_end,
    wait_for_handler,
)
from effactor_interpreters.runtime.state.dead_letters import Refusal
from effactor_interpreters.runtime.state.envelope import (
    ACTS_FOR,
    MessageEnvelope,
    is_from_cancelled_timer,
)
from effactor_interpreters.runtime.state.handler_outcomes import COROUTINE, STASHED, is_closed
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell

# Handlers return values of any type, and pyright cannot follow what a driver's coroutine returns.
# pyright: reportUnknownArgumentType=false
# pyright: reportUnknownVariableType=false


@coroutine
def receive(envelope: MessageEnvelope, cell: Cell, *, is_prepared: bool = False) -> Steps[Any]:
    """Run the middleware and the handler for a message, and emit the related events.

    *cell* is the receiver or one of its workers. *is_prepared* is true if the caller has already
    set up context variables, cancellation and the idempotency key. Return the reply, `STASHED`, or
    a `Refusal`.
    """
    configuration = envelope.cell.configuration
    has_limits = configuration is not None and configuration.has_limits
    scope = None
    outer_scope = None
    if not is_prepared:
        if has_limits or not envelope.is_simple:
            return (yield from _outermost_layer(envelope, cell))
        # The ask was sent inside a `retry`. Give the handler its idempotency key; it needs no other
        # setup.
        if envelope.key is not None:
            scope = new_scope(envelope, envelope.key, cell)
            if envelope.checkpoints is not None:
                return (yield from _receive_with_key(envelope, cell, scope))
            outer_scope = scope.enter()

    system = cell.system
    message = envelope.message
    router = None if configuration is None else configuration.router
    if router is not None:
        # Any task that the handler creates inherits this variable. When the task sends a message,
        # we can then see which handler caused it.
        ACTS_FOR.set(envelope)
    extras = cell.extras
    outer_envelope = extras.envelope
    extras.envelope = envelope
    envelope.stashed = False
    envelope.next_call = None
    envelope.handled_by = cell
    envelope.is_being_handled = True
    is_traced = system.traced
    if is_traced and Delivered in system.events._wanted:
        system.events._emit(Delivered(envelope, message, system.loop.time()))
    try:
        if configuration is None or not configuration.middlewares:
            answer = call_handler(cell, envelope, message)
            if type(answer) is COROUTINE:
                answer = yield from answer
            if type(answer) not in PLAIN_REPLY_TYPES:
                answer = yield from finish_work(cell, envelope, message, answer)
        else:
            if configuration.inner_chain is None:
                configuration.inner_chain = chain_middlewares(configuration.middlewares[1:])
            outermost = configuration.middlewares[0]
            answer = yield from call_middleware(
                outermost, configuration.inner_chain, envelope, message
            )
            if envelope.next_call is not None or type(answer) in MAY_BE_UNAWAITED:
                yield from check_end(envelope, answer)
            if envelope.stashed:
                # The handler stashed the message to handle it later, so the middleware's return
                # value is not the reply.
                answer = STASHED
    except BaseException as error:
        if is_closed(cell, error):
            raise  # the actor has crashed or its event loop has ended, so run no more code
        if envelope.next_call is HANDLER_RUNS:
            yield from wait_for_handler(envelope)
        if envelope.stashed and envelope.refused is not None:
            return STASHED  # see `Persistence._replace_instance_before`
        refusal = _refusal(cell, envelope, error)
        if refusal is not None:
            return refusal
        if not _has_lost_its_consumer(cell, envelope, error):
            if is_traced and HandlerRaised in system.events._wanted:
                declared = is_declared(message, error)
                now = system.loop.time()
                system.events._emit(HandlerRaised(envelope, message, now, error, declared=declared))
            raise
        answer = None
    finally:
        if scope is not None:
            scope.leave(outer_scope)
        envelope.end_handling()
        extras.envelope = outer_envelope
        if router is not None:
            ACTS_FOR.set(router)
    if is_traced and answer is not STASHED and Replied in system.events._wanted:
        reply = None if envelope.stream else answer
        system.events._emit(Replied(envelope, message, system.loop.time(), reply))
    return answer


def _refusal(cell: Cell, envelope: MessageEnvelope, error: BaseException) -> Refusal | None:
    """Return a `Refusal` if *error* means that the message was rejected or cancelled.

    Return None if the handler really failed.
    """
    if envelope.refused is not None and error is envelope.refused:
        return Refusal(envelope.refused)
    token = envelope.cancellation
    is_interrupted = isinstance(error, CancelledError) and cell.killed is None
    has_step_ended = envelope.checkpoints is not None and envelope.checkpoints.has_ended
    if is_interrupted and (has_step_ended or (token is not None and token.cancelled)):
        return Refusal(envelope.cancelled_error())
    return None


def _has_lost_its_consumer(cell: Cell, envelope: MessageEnvelope, error: BaseException) -> bool:
    """Return whether the handler was cancelled because the consumer closed its stream."""
    is_interrupted = isinstance(error, CancelledError) and cell.killed is None
    return is_interrupted and envelope.stream is not None and envelope.stream.closed


def _outermost_layer(envelope: MessageEnvelope, cell: Cell) -> Steps[Any]:
    if envelope.carried is None:
        return _receive_within_limits(envelope, cell)
    carrier = cell.system.carrier
    if not carrier.carries_all:
        return _receive_with_listed_values(envelope, cell, envelope.carried)
    layer = _receive_within_limits if carrier.tracer is None else _receive_in_span
    context = PrivateContext.with_values(envelope.carried)
    return iter(PrivateSteps(context, layer(envelope, cell)))


@coroutine
def _receive_with_listed_values(
    envelope: MessageEnvelope, cell: Cell, values: Carried
) -> Steps[Any]:
    """Handle a message with the sender's trace and the context variables in `propagate=[...]`."""
    carrier = cell.system.carrier
    # The handler must see only the sender's values of the propagated variables. If a hook or an
    # earlier handler has set one of them, switch to a context without those variables.
    if carrier.has_variables_missing_from({}):
        cell.variables = carrier.without(cell.variables)
        yield  # suspend once, so that we resume in the new context
    with using_values(values):
        try:
            return (yield from _receive_in_span(envelope, cell))
        finally:
            set_by_handler = (name for name in carrier.named if name not in values)
            if any(name in cell.variables for name in set_by_handler):
                cell.variables = carrier.without(cell.variables)


@coroutine
def _receive_in_span(envelope: MessageEnvelope, cell: Cell) -> Steps[Any]:
    span = _begin_span(envelope, cell)
    try:
        answer = yield from _receive_within_limits(envelope, cell)
    except BaseException as error:
        if span is not None:
            _end_span_with_error(span, envelope, cell, error)
        raise
    if span is not None:
        _end_span(span, answer)
    return answer


def report_failure(
    cell: Cell, item: object, message: object, failure: BaseException, *, restarts: bool = False
) -> None:
    """Report an exception that nobody is waiting for, using the sender's context variables."""
    carried = item.carried if type(item) is MessageEnvelope else None
    with using_values(carried or {}):
        cell.system.world.report_failure(cell, message, failure, restarts=restarts)


def _begin_span(envelope: MessageEnvelope, cell: Cell) -> CurrentSpan | None:
    tracer = cell.system.carrier.tracer
    if tracer is None or envelope.has_span:
        return None
    sender = envelope.sender
    attributes = {
        "actor": envelope.cell.ref.path,
        "actor.type": type(cell.actor).__name__,
        "sender": None if sender is None else sender.path,
    }
    waited = cell.system.time() - envelope.sent
    headers = envelope.headers
    if "topic" in headers and "key" in headers:  # every message from a topic has these headers
        contexts = [tracer.variable.get()]
        topic = str(headers["topic"])
        return process_span(tracer, topic, contexts, {}, seconds_waited=waited, **attributes)
    name = f"handle {type(envelope.message).__name__}"
    kind = "SERVER" if envelope.kind == "ask" else "CONSUMER"
    return CurrentSpan(tracer, name, kind, None, seconds_waited=waited, **attributes)


def _end_span(span: CurrentSpan, answer: object) -> None:
    if type(answer) is Refusal:
        span.end(FAILURE, answer.error)
    elif answer is STASHED:
        span.end(INTERRUPT, None, "stashed")
    else:
        span.end(SUCCESS)


def _end_span_with_error(
    span: CurrentSpan, envelope: MessageEnvelope, cell: Cell, error: BaseException
) -> None:
    if isinstance(error, CancelledError) or is_closed(cell, error):
        span.end(INTERRUPT)
    elif is_declared(envelope.message, error):
        span.end(FAILURE, error)
    else:
        span.end(DEFECT, error)


@coroutine
def _receive_within_limits(envelope: MessageEnvelope, cell: Cell) -> Steps[Any]:
    """Handle a message, applying its cancellation token, its time to live and the stop policy.

    Also let the handler's own asks inherit the token and any tracing state.
    """
    error = envelope.reason_to_skip()
    if error is not None:
        return Refusal(error)
    system = cell.system
    token = envelope.cancellation
    stream = envelope.stream
    unlink_token = None if token is None else token.on_cancel(cell.cancel)
    # The handler's own asks inherit this message's cancellation token and tracing state.
    write_progress = envelope.write_progress
    message: object = envelope.message
    passes_log_on = write_progress is not None and type(message) is Task
    is_followed = stream is not None or envelope.trail is not None or passes_log_on
    unstored = unstored_work_of(envelope)
    has_inheritable_state = token is not None or is_followed
    if has_inheritable_state:
        system.inheritable_state_count += 1
    acted_for = ACTS_FOR.get()
    if is_followed:
        ACTS_FOR.set(envelope)
    try:
        if unstored is not None:
            unstored_work.set(unstored)
        if write_progress is not None:
            current_writer.set(write_progress)
        scope = scope_of(envelope, cell)
        if scope is None:
            return (yield from receive(envelope, cell, is_prepared=True))
        return (yield from _receive_with_key(envelope, cell, scope))
    finally:
        if has_inheritable_state:
            system.inheritable_state_count -= 1
        # Clear the context variable only if it still has our value. If the handler is closed from
        # outside, this `finally` block may run in some other code's context.
        if unstored is not None and unstored_work.get() is unstored:
            unstored_work.set(None)
        if write_progress is not None and current_writer.get() is write_progress:
            current_writer.set(None)
        if is_followed:
            ACTS_FOR.set(acted_for)  # later messages must not appear to be caused by this one
        if unlink_token is not None:
            unlink_token()
        if (token is not None and token.cancelled) or (stream is not None and stream.closed):
            yield from _forget_late_cancellation(cell)
        configuration = envelope.cell.configuration
        policy = None if configuration is None else configuration.policy
        if policy is not None and not envelope.stashed and not is_from_cancelled_timer(envelope):
            policy.on_handled(envelope.cell, envelope.message)


@coroutine
def _receive_with_key(envelope: MessageEnvelope, cell: Cell, scope: KeyScope) -> Steps[Any]:
    """Handle a message that has an idempotency key, and so may have checkpoints."""
    if envelope.checkpoints is not None and isinstance(envelope.key, SubtaskId):
        yield from check_order(envelope.key, envelope.checkpoints).__await__()
    if envelope.checkpoints is not None:
        scope.begin_execution()
    try:
        # Avoid `with scope.entered()`, which would make an ask inside `retry` 10 % slower.
        outer = scope.enter()
        try:
            return (yield from receive(envelope, cell, is_prepared=True))
        finally:
            scope.leave(outer)
    except Exception as error:
        yield from scope.work.end_attempt(error).__await__()
        raise


def _forget_late_cancellation(cell: Cell) -> Steps[None]:
    """Discard a cancellation that arrived too late to interrupt the handler.

    Otherwise it would cancel the next message's handler.
    """
    if cell.killed is None and cell.driver is not None:
        yield from cell.driver.drop_pending_cancel()
