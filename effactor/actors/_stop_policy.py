"""Stop policies: the conditions under which an actor stops by itself."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import Any

from effactor._arguments import number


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
