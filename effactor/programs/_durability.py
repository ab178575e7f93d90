"""What durable programs use: signals, the key of a step, and a new start with an empty history."""

from __future__ import annotations

from contextvars import ContextVar
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, final
from uuid import uuid4

from typing_extensions import override

from effactor._arguments import check_type
from effactor._quoting import quoted
from effactor.programs import _structure as structure
from effactor.programs._operation import Operation, R_co

if TYPE_CHECKING:
    from effactor.programs._program import Program


@final
@structure.slotted
class Signal(Operation[R_co]):
    """The operation of `free_signal`.

    Attributes:
        name: The name of the signal.
    """

    name: str

    @override
    def describe(self) -> str:
        return f"signal {quoted(self.name)}"


def free_signal(name: str) -> Program[Any]:
    """Wait for the next signal of a name, such as the approval of a person.

    A signal that comes earlier waits. Each signal is received once, in the order of sending.

    Args:
        name: The name of the signal.

    Returns:
        A program that returns the value of the signal.
    """
    check_type("free_signal", "name", name, str, "a string")
    return Signal(name)


current_key: ContextVar[str | None] = ContextVar("effactor_step_key", default=None)


def step_key() -> str:
    """Return the idempotency key of the current step of a durable run."""
    return current_key.get() or uuid4().hex


@final
@dataclass(frozen=True, slots=True)
class Again:
    """The result of a run that goes on with another program, and an empty history.

    Attributes:
        program: What runs next. In a durable run it is a call of one of the `programs`.
    """

    program: Program[Any, Any, Any]

    def __post_init__(self) -> None:
        structure.a_program("Again", "program", self.program)
