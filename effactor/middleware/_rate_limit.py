"""`RateLimitMiddleware`: limit how many messages per second are handled, by a token bucket.

The algorithm is the generic cell rate algorithm (ITU-T I.371). It stores the time from which on the
bucket is full again.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Literal, final, get_args

from typing_extensions import override

from effactor._arguments import check_choice, count, number
from effactor.actors._middleware import Middleware

if TYPE_CHECKING:
    from effactor.actors._middleware import MiddlewareContext, Next
    from effactor.actors._ref import ActorRef

Excess = Literal["wait", "drop"]

_INSTANT = 1e-9
"""Seconds that the clock may be off by, because it counts in floats."""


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
        self._words: str = f"{rate:g} messages a second, bursts of {burst}"
        self._on_excess: Excess = on_excess
        self._shared: bool = shared
        # When the next message would pass if there were no bursts, by actor.
        self._due: dict[ActorRef[Any] | None, float] = {}

    @override
    async def on_receive(self, ctx: MiddlewareContext, message: Any, next_fn: Next) -> Any:
        """Handle the message as soon as the limit allows it."""
        now = asyncio.get_running_loop().time()
        bucket = None if self._shared else ctx.actor_ref
        due = max(self._due.get(bucket, now), now)
        wait = due - self._slack - now
        if wait > _INSTANT:
            await self._wait(ctx, bucket, due, wait)
        else:
            self._due[bucket] = due + self._interval
        return await next_fn(ctx, message)

    async def _wait(self, ctx: Any, bucket: Any, due: float, wait: float) -> None:
        if self._on_excess == "drop":
            ctx.drop(f"the rate limit is exceeded: {self._words}")
        if ctx.limit is not None and asyncio.get_running_loop().time() + wait >= ctx.limit:
            ctx.drop(f"the rate limit would delay it beyond its deadline: {self._words}")
        self._due[bucket] = due + self._interval
        try:
            await asyncio.sleep(wait)
        except BaseException:
            # Another message may have its turn, if none has a later one already.
            if self._due.get(bucket) == due + self._interval:
                self._due[bucket] = due
            raise

    @override
    async def on_stopped(self, ref: ActorRef[Any]) -> None:
        """Forget the actor's bucket."""
        self._due.pop(ref, None)
