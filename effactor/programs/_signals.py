"""`free_signal`: wait for a value from outside, such as the approval of a person."""

from __future__ import annotations

from typing import Any, final

from typing_extensions import override

import effactor.programs._structure as structure
from effactor._arguments import check_type
from effactor._quoting import quoted
from effactor.programs._operation import Operation, R_co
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

    A signal that comes earlier waits. Each signal is received once, in the order of sending. If the
    wait is interrupted, for example by a timeout, the signal is left for the next `free_signal`.

    A durable run gets its signals from `Durable.signal`. Other programs get them from
    `ActorSystem.signal`, and in a simulation also from `sim.signal`. In `dry_run`, write
    `answers={name: value}`; without an answer the signal never comes.

    Args:
        name: The name of the signal.

    Returns:
        A program that returns the value of the signal.
    """
    check_type("free_signal", "name", name, str, "a string")
    return Signal(name)
