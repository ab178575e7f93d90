"""`Continue` and `Done`: what the body of a flow's loop returns."""

from dataclasses import dataclass
from typing import Generic, TypeVar, final

A_co = TypeVar("A_co", covariant=True)


@final
@dataclass(frozen=True)
class Continue(Generic[A_co]):  # noqa: UP046
    """The result of a loop's body that starts the next round.

    Attributes:
        value: The input of the next round.
    """

    value: A_co


@final
@dataclass(frozen=True)
class Done(Generic[A_co]):  # noqa: UP046
    """The result of a loop's body that ends the loop.

    Attributes:
        value: The loop's output.
    """

    value: A_co
