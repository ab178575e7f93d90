"""When an actor stops by itself, and the modes in which a system shuts down."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from enum import Enum
from typing import Any, Final, Literal, final

from effactor._arguments import check_choice, check_type, number
from effactor._quoting import quoted


class StopMode(Enum):
    """The stop policies without parameters."""

    NEVER = "never"
    """The actor never stops by itself."""

    ONE_TIME = "one_time"
    """Stop after the first message."""


@dataclass(frozen=True, slots=True)
class AfterMessage:
    """Stop the actor after it has handled a message equal to this one.

    Attributes:
        message: The message.
    """

    message: Any


@dataclass(frozen=True, slots=True)
class AfterIdle:
    """Stop the actor after it has received no message for some time.

    Attributes:
        seconds: The time without a message, greater than 0.
    """

    seconds: float

    def __post_init__(self) -> None:
        """Check the field.

        Raises:
            ValueError: If `seconds` is not greater than 0, or not finite.
        """
        number("AfterIdle", "seconds", self.seconds, above=True)


StopPolicy = StopMode | AfterMessage | AfterIdle

ShutdownManner = Literal["now", "after_current", "drain"]

_MANNERS: Final = ("now", "after_current", "drain")


@final
@dataclass(frozen=True, slots=True)
class When:
    """A shutdown mode that waits until a condition is true: `system.shutdown(When(...))`.

    Attributes:
        condition: A function without arguments, `def` or `async def`. It is called at once and then
            repeatedly. If it raises, `shutdown` raises the exception and the system continues.
        then: The shutdown mode to use when the condition is true.
        poll: Seconds between two calls of *condition*, greater than 0.
    """

    condition: Callable[[], bool | Awaitable[bool]]
    then: ShutdownManner = "drain"
    poll: float = 0.05

    def __post_init__(self) -> None:
        """Check the fields.

        Raises:
            ValueError: If *then* is not a shutdown mode, or *poll* is not greater than 0.
        """
        expected, hint = "a function without arguments", "; write When(lambda: ...)"
        check_type("When", "condition", self.condition, Callable, expected, hint)
        check_choice("When", "then", self.then, _MANNERS)
        number("When", "poll", self.poll, above=True)


ShutdownMode = ShutdownManner | When
"""How a system shuts down; `system.shutdown` explains each."""


def check_shutdown_mode(mode: object) -> None:
    """Check a shutdown mode."""
    if mode not in _MANNERS and not isinstance(mode, When):
        hint = "; write When(condition)" if callable(mode) else ""
        raise ValueError(
            'shutdown: mode must be "drain", "after_current", "now" or a When(condition), '
            f"got {quoted(mode)}{hint}"
        )
