"""`LoggingMiddleware` and `TimingMiddleware`: log and measure what an actor handles.

`TimingMiddleware` counts durations in buckets whose bounds grow by a constant factor, as in
HdrHistogram (Tene). So percentiles are exact to 5 %, and the memory is limited.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections import Counter, OrderedDict, defaultdict
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple, final

from typing_extensions import override

from effactor._arguments import check_type, count
from effactor._quoting import quoted
from effactor.actors._envelope import Middleware, MiddlewareContext, Next
from effactor.actors._message import is_declared
from effactor.actors._ref import ActorRef
from effactor.errors import AskFailed, MessageDropped, Unhandled
from effactor.traces._record import brief


class _LogEntry(NamedTuple):
    """How a message has ended, for the log."""

    level: int
    outcome: str
    text: str


@final
class LoggingMiddleware(Middleware):
    """Logs each message when it arrives, and again with its outcome and duration.

    The log level depends on the outcome: *level* for replies and declared failures, WARNING for
    dropped, unhandled and cancelled messages, ERROR for exceptions of a handler. The attribute
    `effactor` of each log record is a dict with `actor`, `kind`, `sender`, `id` and
    `correlation_id`. The second record also has `outcome` and `seconds`.

    Args:
        logger: A logger or its name.
        level: The log level of replies, such as `logging.DEBUG` or `"DEBUG"`.

    Raises:
        ValueError: If *level* is unknown.
    """

    def __init__(
        self, logger: logging.Logger | str = "effactor.actor", *, level: int | str = logging.INFO
    ) -> None:
        """Check the arguments."""
        expected = "a logging.Logger or its name"
        check_type("LoggingMiddleware", "logger", logger, logging.Logger | str, expected)
        self._logger = logging.getLogger(logger) if isinstance(logger, str) else logger
        self._level: int = _level(level)

    @override
    async def on_receive(self, ctx: MiddlewareContext, message: Any, next_fn: Next) -> Any:
        """Log the message and its outcome."""
        path = ctx.actor_ref.path
        sender = None if ctx.sender is None else ctx.sender.path
        facts: dict[str, object] = {
            "actor": path,
            "kind": ctx.kind,
            "sender": sender,
            "id": ctx.id,
            "correlation_id": ctx.correlation_id,
        }
        if self._logger.isEnabledFor(self._level):
            by = "" if sender is None else f" from {sender}"
            extra = {"effactor": facts}
            text = "%s <- %s %s%s"
            self._logger.log(self._level, text, path, ctx.kind, brief(message), by, extra=extra)
        clock = asyncio.get_running_loop().time
        begun = clock()
        try:
            reply = await next_fn(ctx, message)
        except BaseException as error:
            self._log(self._entry_for_error(message, error), path, facts, clock() - begun)
            raise
        if ctx.stashed:
            entry = _LogEntry(self._level, "stashed", "stashed")
        else:
            entry = _LogEntry(self._level, "replied", brief(reply))
        self._log(entry, path, facts, clock() - begun)
        return reply

    def _entry_for_error(self, message: object, error: BaseException) -> _LogEntry:
        if isinstance(error, asyncio.CancelledError):
            return _LogEntry(logging.WARNING, "cancelled", "cancelled")
        if isinstance(error, MessageDropped | Unhandled) and error.message is message:
            outcome = "dropped" if isinstance(error, MessageDropped) else "unhandled"
            return _LogEntry(logging.WARNING, outcome, str(error))
        if is_declared(message, error):
            return _LogEntry(self._level, "failed", f"failed with {quoted(error)}")
        if isinstance(error, AskFailed):
            return _LogEntry(logging.ERROR, "raised", f"raised {type(error).__name__}: {error}")
        return _LogEntry(logging.ERROR, "raised", f"raised {quoted(error)}")

    def _log(self, entry: _LogEntry, path: str, facts: dict[str, object], seconds: float) -> None:
        if self._logger.isEnabledFor(entry.level):
            extra = {"effactor": {**facts, "outcome": entry.outcome, "seconds": seconds}}
            template = "%s -> %s in %.6f s"
            self._logger.log(entry.level, template, path, entry.text, seconds, extra=extra)

    @override
    async def on_started(self, ref: ActorRef[Any]) -> None:
        """Log that the actor starts."""
        self._logger.log(self._level, "%s starts", ref.path)

    @override
    async def on_stopped(self, ref: ActorRef[Any]) -> None:
        """Log that the actor stops."""
        self._logger.log(self._level, "%s stops", ref.path)

    @override
    async def on_restart(self, ref: ActorRef[Any], error: BaseException) -> None:
        """Log that the actor restarts."""
        self._logger.warning("%s restarts after %s", ref.path, quoted(error))


def _level(given: int | str) -> int:
    levels = logging.getLevelNamesMapping()
    level = levels.get(given.upper()) if isinstance(given, str) else given
    # This also refuses a boolean, and None for an unknown name.
    if type(level) is not int:
        names = ", ".join(levels)
        raise ValueError(
            f"LoggingMiddleware: level must be a level of logging ({names}), got {quoted(given)}"
        )
    return level


_LOG_GROWTH: Final = math.log(1.05)  # each bound is 5 % above the one before it
_LEAST: Final = 1e-9
"""Durations below this many seconds are counted as 0."""


@final
@dataclass(frozen=True, slots=True, kw_only=True)
class Timing:
    """Durations of one message type in one actor.

    Attributes:
        count: Number of handled messages, failed ones included.
        failed: Number of messages whose handler raised an exception, declared or not.
        total: Sum of the durations, in seconds.
        longest: The longest duration, in seconds.
        buckets: Number of messages by duration. The key is the upper bound of a bucket, in seconds.
    """

    count: int
    failed: int
    total: float
    longest: float
    buckets: tuple[tuple[float, int], ...]

    @property
    def mean(self) -> float:
        """Average duration, in seconds."""
        return self.total / self.count

    @property
    def median(self) -> float:
        """Median duration, in seconds, exact to 5 %."""
        return self.percentile(50)

    def percentile(self, percent: float) -> float:
        """Return a percentile of the durations.

        Args:
            percent: The percentile, from 0 to 100.

        Returns:
            The duration in seconds, exact to 5 %, and never more than `longest`.

        Raises:
            ValueError: If *percent* is out of range.
        """
        if not 0 <= percent <= 100:  # noqa: PLR2004 - per cent
            raise ValueError(f"percentile: percent must be from 0 to 100, got {quoted(percent)}")
        wanted = percent / 100 * self.count
        seen = 0
        for bound, messages in self.buckets:
            seen += messages
            if seen >= wanted:
                return min(bound, self.longest)
        return self.longest


@dataclass(slots=True)
class _Counts:
    failed: int = 0
    total: float = 0.0
    longest: float = 0.0
    buckets: Counter[float] = field(default_factory=Counter[float])  # by their upper bounds

    def add(self, seconds: float, *, failed: bool) -> None:
        if failed:
            self.failed += 1
        self.total += seconds
        self.longest = max(self.longest, seconds)
        bound = 0.0  # in virtual time, most handlers take no time
        if seconds > _LEAST:
            bucket = math.ceil(math.log(seconds / _LEAST) / _LOG_GROWTH)
            bound = _LEAST * math.exp(_LOG_GROWTH * bucket)
        self.buckets[bound] += 1

    def value(self) -> Timing:
        count = self.buckets.total()
        buckets = tuple(sorted(self.buckets.items()))
        return Timing(
            count=count, failed=self.failed, total=self.total, longest=self.longest, buckets=buckets
        )


@final
class TimingMiddleware(Middleware):
    """Measures how long messages take, by actor and message type; see `snapshot`.

    A duration includes the handler, everything for which it waits, and the middleware after this
    one. The time in the mailbox is not included.

    Args:
        keep: Number of actors whose durations are kept, also after they have stopped. The actors
            whose last message is the oldest are removed first.

    Raises:
        TypeError: If *keep* is not an integer.
        ValueError: If *keep* is less than 1.
    """

    def __init__(self, keep: int = 1000) -> None:
        self._keep: int = count("TimingMiddleware", "keep", keep)
        self._actors: OrderedDict[str, dict[type[Any], _Counts]] = OrderedDict()

    @override
    async def on_receive(self, ctx: MiddlewareContext, message: Any, next_fn: Next) -> Any:
        """Measure the duration of the message."""
        clock = asyncio.get_running_loop().time
        begun = clock()
        failed = True
        try:
            reply = await next_fn(ctx, message)
            failed = False
            return reply
        finally:
            if not ctx.stashed:
                self._add(ctx.actor_ref.path, message, clock() - begun, failed=failed)

    def _add(self, path: str, message: object, seconds: float, *, failed: bool) -> None:
        if path not in self._actors:
            self._actors[path] = defaultdict(_Counts)
            if len(self._actors) > self._keep:
                self._actors.popitem(last=False)
        self._actors.move_to_end(path)
        self._actors[path][type(message)].add(seconds, failed=failed)

    def snapshot(self) -> dict[str, dict[type[Any], Timing]]:
        """Return the current data.

        Returns:
            A `Timing` by path of the actor and type of the message. Later messages do not change
            it.
        """
        return {
            path: {kind: counts.value() for kind, counts in kinds.items()}
            for path, kinds in self._actors.items()
        }

    def reset(self) -> None:
        """Delete all data."""
        self._actors.clear()
