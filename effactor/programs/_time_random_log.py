"""Operations for time, random numbers, UUIDs and logs."""

from datetime import datetime
from typing import TYPE_CHECKING, Any, Literal, final, get_args, override

import effactor.programs._structure as structure
from effactor._internal.arguments import Duration, check_choice, check_type, checked_delay
from effactor._internal.lazy import lazy_module
from effactor._internal.quoting import quoted
from effactor.programs._operation import Operation, R_co
from effactor.programs._program import Program
from effactor.programs._spelling import Spelling, spelled

if TYPE_CHECKING:
    import uuid
else:
    uuid = lazy_module("uuid")

LogLevel = Literal["debug", "info", "warning", "error", "critical"]


@final
@structure.slotted
class Sleep(Operation[None]):
    """Wait for some time.

    `free_sleep` creates it.

    Attributes:
        seconds: The duration.
        is_pause: Whether this is a schedule's delay, such as the backoff of a `retry`.
        cron: The expression and zone of the `free_cron` that has asked for it, if any.
    """

    seconds: float
    is_pause: bool = False
    cron: str = ""
    _due: int = 0  # the time that `free_cron` will return, in seconds since 1970

    @override
    def describe(self) -> str:
        return f"sleep {self.seconds:g} s"

    @override
    def __effactor_spelling__(self) -> Spelling:
        if self.is_pause or self.cron:  # only a handler or an interpreter sees such a sleep
            return spelled(Sleep, self.seconds, is_pause=self.is_pause, cron=self.cron)
        return spelled(free_sleep, self.seconds)

    @override
    def _checked(self, original: Any) -> Program[Any, Any, Any]:
        check_type("replace", "is_pause", self.is_pause, bool, "True or False")
        check_type("replace", "cron", self.cron, str, "a string")
        seconds = checked_delay("free_sleep", "duration", self.seconds)
        return Sleep(seconds, self.is_pause, self.cron, self._due)


@final
class Now(Operation[R_co]):
    """Return the current time.

    `free_now` creates it.
    """

    __slots__ = ()

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(free_now)


@final
class Random(Operation[R_co]):
    """Return a random number.

    `free_random` creates it.
    """

    __slots__ = ()

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(free_random)


@final
class Uuid(Operation[R_co]):
    """Return a random UUID.

    `free_uuid` creates it.
    """

    __slots__ = ()

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(free_uuid)


@final
@structure.slotted
class Log(Operation[None]):
    """Write to the log.

    `free_log` creates it.

    Attributes:
        level: The level, such as `"info"`.
        text: The message.
        fields: Additional data, by name.
    """

    level: LogLevel
    text: str
    fields: dict[str, object]

    @override
    def describe(self) -> str:
        fields = "".join(f" {key}={quoted(value)}" for key, value in self.fields.items())
        return f"log {self.level} {quoted(self.text)}{fields}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return Spelling(free_log, (self.level, self.text), self.fields)


def free_sleep(duration: Duration) -> Program[None]:
    """Wait for some time. The simulator advances its clock instead of waiting.

    Args:
        duration: Seconds, or a `timedelta`. A negative one counts as 0, so `free_sleep(due - now)`
            ends immediately if that time has passed.

    Returns:
        A program that returns None after this time.

    Raises:
        ValueError: If it is not finite.
    """
    return Sleep(checked_delay("free_sleep", "duration", duration))


def free_now() -> Program[datetime]:
    """Return the current time.

    Returns:
        A program that returns a `datetime` in UTC. In the simulator it is virtual and starts at
        2000-01-01; with `servers` or `reset`, at the real time.
    """
    return Now()


def free_random() -> Program[float]:
    """Return a random number.

    It is no source of secrets: it has only 53 bits, and outside of a durable run, its results
    reveal its later results. Use `free_uuid` for a value that nobody may guess.

    Returns:
        A program that returns a float of at least 0 and below 1. In the simulator it depends on the
        seed.
    """
    return Random()


def free_uuid() -> Program[uuid.UUID]:
    """Return a random UUID (version 4).

    Outside of a simulation and a dry run, it cannot be predicted. In a durable run it follows from
    a secret of that run, which only those can read who can read the store.

    The UUID itself is displayed like any other value: the status of a run shows it if it is the
    name of a signal. So an endpoint that takes an approval must still check its caller.

    Returns:
        A program that returns it. In the simulator it depends on the seed.
    """
    return Uuid()


def free_log(level: LogLevel, text: str, **fields: object) -> Program[None]:
    """Write to the log `effactor.program`.

    Args:
        level: `"debug"`, `"info"`, `"warning"`, `"error"` or `"critical"`.
        text: The message.
        fields: Additional data, by name.

    Returns:
        A program that returns None.

    Raises:
        ValueError: If *level* is none of these.
    """
    check_choice("free_log", "level", level, get_args(LogLevel))
    return Log(level, text, fields)
