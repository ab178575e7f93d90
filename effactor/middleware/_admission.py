"""Middleware that decides whether and when a handler runs: retries, repeats and rate limits.

`RateLimitMiddleware` implements a token bucket with the generic cell rate algorithm (ITU-T I.371).
It stores the time at which the bucket will be full again.
"""

import asyncio
import random
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass
from inspect import isawaitable
from typing import Any, Final, Literal, NamedTuple, Protocol, cast, final, get_args, override

from effactor._internal.arguments import check_callable, check_choice, check_type, count, number
from effactor._internal.quoting import outlined, quoted
from effactor._internal.type_aliases import unaliased
from effactor.actors._envelope import Middleware, MiddlewareContext, Next
from effactor.actors._errors import MessageDropped, Unhandled
from effactor.actors._ref import ActorRef
from effactor.middleware._repeats import Request, drop_for_good, needs_reply
from effactor.programs._errors import has_failed_cleanup, is_one_of
from effactor.programs._structure import require_function
from effactor.schedules._schedule import Schedule

IDEMPOTENCY_KEY: Final = "idempotency-key"
"""The name of the message header that holds an idempotency key, as in HTTP APIs."""


class _Success(NamedTuple):
    """A message that was handled under an idempotency key, and its reply."""

    request: Request
    reply: object


@dataclass(slots=True)
class _IdempotencyKeys:
    """The idempotency keys that one actor has seen.

    Attributes:
        replies: The replies to the latest successful messages, the least recently used first.
        running: For each key whose handler is running, a future that is done when it ends.
    """

    replies: OrderedDict[object, _Success]
    running: dict[object, asyncio.Future[None]]


@final
class RetryMiddleware(Middleware):
    """Retries a handler that raises an exception, according to a schedule.

    The actor does not restart, and it handles no other messages during the retries. When the
    schedule ends, or would go beyond the sender's deadline, the last exception is raised.

    Messages can have an idempotency key. After a message with a key has succeeded, its copies with
    this key are not handled: they get the same reply. So a sender can safely send a message again
    if the reply is lost. The key is the header `idempotency-key`, or the result of *key*. Each
    message class has its own keys. A message with a used key and other content is dropped.

    A handler that has already yielded items to an `ask_stream` is not retried, because it would
    repeat them. Its items are not stored.

    Args:
        schedule: The number of retries and their delays, such as `spaced(0.1) & recurs(3)`. The
            schedule receives the exceptions.
        on: The types of exceptions to retry.
        key: A function of the context and the message that returns the key, or None for no key.
        remember: Number of replies to keep for each actor. They are kept when the actor restarts,
            but not when it stops. Raise it if more messages can come before a retry does.

    Raises:
        ValueError: If *remember* is below 0.
    """

    def __init__(
        self,
        schedule: Schedule[Any],
        on: type[Exception] | tuple[type[Exception], ...] = (OSError,),
        *,
        key: Callable[[MiddlewareContext, Any], object] | None = None,
        remember: int = 1024,
    ) -> None:
        """Check the arguments."""
        where = "RetryMiddleware"
        expected = "a Schedule such as spaced(0.1) & recurs(3)"
        check_type(where, "schedule", schedule, Schedule, expected)
        expected = "a function of the context and the message, such as lambda ctx, m: m.id"
        check_callable(where, "key", key, expected, optional=True)
        self._schedule: Schedule[Any] = schedule
        self._on: tuple[type[Exception], ...] = _errors(on)
        self._key: Callable[[MiddlewareContext, Any], object] = (
            _key_in_header if key is None else key
        )
        self._remember: int = count(where, "remember", remember, 0)
        self._keys_by_actor: dict[ActorRef[Any], _IdempotencyKeys] = {}

    @override
    async def on_receive(self, ctx: MiddlewareContext, message: Any, next_fn: Next) -> Any:
        """Handle the message, with retries, or return the stored reply."""
        key = self._key(ctx, message)
        if key is None or not self._remember or _is_stream(ctx):
            return await self._attempts(ctx, message, next_fn)
        try:
            hash(key)
        except TypeError:
            # An unhashable key is the sender's mistake, so we drop the message. Raising the
            # `TypeError` would restart the receiving actor.
            drop_for_good(
                ctx, "bad_key", f"its idempotency key must be hashable, got {outlined(key)}"
            )
        # The payment and the refund of one order are two requests.
        key = (type(cast("object", message)), key)
        request = Request(message)
        keys = self._keys_by_actor.setdefault(ctx.actor_ref, _IdempotencyKeys(OrderedDict(), {}))
        # Handlers may run concurrently, so wait for any running handler with the same key.
        while (running := keys.running.get(key)) is not None:
            await asyncio.shield(running)
        if key in keys.replies:
            keys.replies.move_to_end(key)
            first = keys.replies[key]
            if not first.request.is_copied_by(request):
                reason = (
                    "a message with other content has used its idempotency key; give each request "
                    "its own key, or declare a field that may differ with field(compare=False)"
                )
                drop_for_good(ctx, "bad_key", reason)
            return first.reply
        done = asyncio.get_running_loop().create_future()
        keys.running[key] = done
        try:
            reply = await self._attempts(ctx, message, next_fn)
            # An inner middleware may skip a tell. Its None is no reply for a later ask.
            is_missing = reply is None and needs_reply(ctx, message)
            if not ctx.stashed and not is_missing:
                keys.replies[key] = _Success(request, reply)
                if len(keys.replies) > self._remember:
                    keys.replies.popitem(last=False)
            return reply
        finally:
            del keys.running[key]
            done.set_result(None)

    async def _attempts(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> object:
        clock = asyncio.get_running_loop().time
        # A reading of the clock costs a simulated test its claim to have tried all schedules.
        begun = clock() if self._schedule._needs_time else 0.0
        state = self._schedule._begin()
        while True:
            try:
                return await next_fn(ctx, message)
            except self._on as error:
                if not is_one_of(error, self._on) or has_failed_cleanup(error):
                    raise
                if isinstance(error, MessageDropped | Unhandled) and error.message is message:
                    # The message was dropped or has no handler, and a retry would not change that.
                    raise
                if ctx.streamed:
                    raise  # a retry would stream the same items to the sender again
                # `random.random` is looked up at each call, because a simulation replaces it.
                chance = random.random() if self._schedule._needs_chance else 0.0
                decision = self._schedule._decide(state, error, clock() - begun, chance)
                if decision is None or _is_past_deadline(ctx, clock() + decision.delay):
                    raise
            state = decision.state
            await asyncio.sleep(decision.delay)

    @override
    async def on_stopped(self, ref: ActorRef[Any]) -> None:
        """Delete the stored replies of the actor."""
        self._keys_by_actor.pop(ref, None)


def _key_in_header(ctx: MiddlewareContext, _message: object) -> object:
    return ctx.headers.get(IDEMPOTENCY_KEY)


class _RuntimeContext(Protocol):
    """The private attributes of the runtime's `MiddlewareContext` that this module reads."""

    stream: object | None  # set if the message was sent with `ask_stream`
    limit: float | None  # the sender's deadline, on the clock of the event loop


def _is_stream(ctx: MiddlewareContext) -> bool:
    """Return whether the message was sent with `ask_stream`. Streamed replies are not cached."""
    return cast("_RuntimeContext", ctx).stream is not None


def _is_past_deadline(ctx: MiddlewareContext, at: float) -> bool:
    """Return whether the sender's ask will have timed out at the event loop time *at*."""
    deadline = cast("_RuntimeContext", ctx).limit
    return deadline is not None and at >= deadline


def _errors(given: Any) -> tuple[type[Exception], ...]:
    listed: list[Any] = [*given] if isinstance(given, tuple) else [given]
    errors = tuple(map(unaliased, listed))
    for error in errors:
        # Reject other `BaseException` classes, so that a cancellation is never retried.
        if not (isinstance(error, type) and issubclass(error, Exception)):
            raise TypeError(f"RetryMiddleware: on must be types of Exception, got {quoted(error)}")
    return errors


@final
class SkipRepeats(Middleware):
    """Skips messages that were already handled before a crash, and are delivered again.

    The handler stores the id, `self.context.message.id`, in the same database transaction as its
    changes. So each message changes the data only once.

    No replies are stored. So a skipped ask gets the reply None, or fails with `MessageDropped` if
    its message, or else its handler's annotation, declares a reply type that does not allow None.

    Args:
        was_handled: A function of the message id, `def` or `async def`. It returns whether the
            database contains the id.
    """

    def __init__(self, was_handled: Callable[[str], Any]) -> None:
        require_function("SkipRepeats", "was_handled", was_handled, "whether a message was handled")
        self._was_handled = was_handled

    @override
    async def on_receive(self, ctx: MiddlewareContext, message: Any, next_fn: Next) -> Any:
        """Handle the message if it is new."""
        is_repeat = self._was_handled(ctx.id)
        if isawaitable(is_repeat):
            is_repeat = await is_repeat
        if not is_repeat:
            return await next_fn(ctx, message)
        if ctx.kind == "ask" and needs_reply(ctx, message):
            reason = (
                "it was already handled, and SkipRepeats has no reply of the declared type; allow "
                "None in that type, or let the handler look up the id and return its first reply"
            )
            drop_for_good(ctx, "was_handled", reason)
        return None


Excess = Literal["wait", "drop"]

_CLOCK_TOLERANCE = 1e-9
"""Waits shorter than this many seconds are treated as floating-point rounding errors."""


@final
class RateLimitMiddleware(Middleware):
    """Limits the number of messages per second, with a token bucket.

    Args:
        rate: Messages per second, greater than 0.
        burst: Number of messages that may pass at the same time after a pause, at least 1.
        on_excess: The rule for a message above the limit. `"wait"`: the message and the actor wait.
            `"drop"`: the message is dropped, and its sender gets `MessageDropped`. In both cases, a
            message is dropped if it would wait beyond its deadline.
        shared: Whether all actors with this middleware share the limit, for example the limit of an
            external API. Otherwise each actor has its own limit.

    Raises:
        ValueError: If *rate* or *burst* is too small, or *on_excess* is unknown.
    """

    def __init__(
        self, rate: float, burst: int = 1, on_excess: Excess = "wait", *, shared: bool = False
    ) -> None:
        where = "RateLimitMiddleware"
        number(where, "rate", rate, kind="number of messages a second", above=True)
        count(where, "burst", burst)
        check_choice(where, "on_excess", on_excess, get_args(Excess))

        self._interval: float = 1 / rate
        self._slack: float = (burst - 1) / rate
        self._description: str = f"{rate:g} messages a second, bursts of {burst}"
        self._on_excess: Excess = on_excess
        self._shared: bool = shared
        # For each actor, the earliest time at which its next message could pass, ignoring the burst
        # allowance. A shared limit has the key None.
        self._due: dict[ActorRef[Any] | None, float] = {}

    @override
    async def on_receive(self, ctx: MiddlewareContext, message: Any, next_fn: Next) -> Any:
        """Handle the message as soon as the limit allows it."""
        now = asyncio.get_running_loop().time()
        bucket = None if self._shared else ctx.actor_ref
        due = max(self._due.get(bucket, now), now)
        wait = due - self._slack - now
        if wait > _CLOCK_TOLERANCE:
            await self._wait(ctx, bucket, due, wait)
        else:
            self._due[bucket] = due + self._interval
        return await next_fn(ctx, message)

    async def _wait(
        self, ctx: MiddlewareContext, bucket: ActorRef[Any] | None, due: float, wait: float
    ) -> None:
        if self._on_excess == "drop":
            ctx.drop(f"the rate limit is exceeded: {self._description}")
        if _is_past_deadline(ctx, asyncio.get_running_loop().time() + wait):
            ctx.drop(f"the rate limit would delay it beyond its deadline: {self._description}")
        self._due[bucket] = due + self._interval
        try:
            await asyncio.sleep(wait)
        except BaseException:
            # The wait was cancelled, so free this message's time slot, unless a later message has
            # already reserved the next slot.
            if self._due.get(bucket) == due + self._interval:
                self._due[bucket] = due
            raise

    @override
    async def on_stopped(self, ref: ActorRef[Any]) -> None:
        """Forget the actor's bucket."""
        self._due.pop(ref, None)
