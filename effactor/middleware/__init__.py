"""Middleware: code that runs around the handlers of an actor.

Give middleware to `spawn`::

    from effactor import Actor, ActorSystem, recurs
    from effactor.middleware import LoggingMiddleware, RetryMiddleware

    async def main() -> None:
        async with ActorSystem("shop") as system:
            middlewares = (LoggingMiddleware(), RetryMiddleware(recurs(3)))
            await system.spawn(Actor, middlewares=middlewares)

* `LoggingMiddleware`: logs each message and its outcome
* `RateLimitMiddleware`: limits the number of messages per second
* `RetryMiddleware`: calls a handler again after an exception
* `SkipRepeats`: skips a message that was handled before
* `TimingMiddleware`: measures how long handlers run, as `Timing` values

To write your own, use `Middleware`, `MiddlewareContext` and `Next` of `effactor.actors`.
"""

from effactor.middleware._admission import RateLimitMiddleware, RetryMiddleware, SkipRepeats
from effactor.middleware._observing import LoggingMiddleware, Timing, TimingMiddleware

__all__ = [
    "LoggingMiddleware",
    "RateLimitMiddleware",
    "RetryMiddleware",
    "SkipRepeats",
    "Timing",
    "TimingMiddleware",
]
