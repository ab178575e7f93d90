"""What durable programs use: signals, the key of a step, and a new start with an empty history."""

from __future__ import annotations

import os
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, final

from typing_extensions import override

from effactor._arguments import check_type
from effactor._quoting import quoted
from effactor.programs import _structure as structure
from effactor.programs._operation import Operation, R_co
from effactor.programs._program import FlatMap, Program, Pure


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


current_key: ContextVar[str | None] = ContextVar("effactor_step_key", default=None)
"""The key of the step or message; None if it has none; "" in the code of a durable program."""


def step_key() -> str:
    """Return the idempotency key of the current step: pass it to a service that must act once.

    Call it in a function of `free_call`, or in a handler. A step of a durable run that is performed
    again after a crash has the same key. In a handler, the key is the id of the message: that of
    the step which has sent it, or that of `SendOptions(id=...)`. Tasks and `asyncio.to_thread`
    inherit the key; actors do not.

    Returns:
        The key. Outside of a durable run, and for a message without an id, each call returns a new
        random key; so call it once, and keep the result. In a simulation it comes from the seed.

    Raises:
        RuntimeError: In the body of a durable program, which runs again at each replay.
    """
    key = current_key.get()
    if key == "":
        raise RuntimeError(
            "step_key: the body of a durable program is no step, and has no key; call it in a "
            "function of free_call, or write yield from free_call(step_key) or free_uuid()"
        )
    return key or os.urandom(16).hex()


@final
@dataclass(frozen=True, slots=True)
class Again:
    """The result of a run that goes on with another program, and an empty history.

    Return it from a program that would otherwise loop for ever, so that its journal stays short.
    The finalisers of the program run, and its forks end. Then the run goes on with *program*, under
    the same id. Signals that were not received still wait.

    `run_free`, the simulator and `dry_run` go on in the same way. Only the result of a whole run
    counts: to a program that calls this one, an `Again` is an ordinary value.

    Attributes:
        program: What runs next. In a durable run it is a call of one of the `programs`.
    """

    program: Program[Any, Any, Any]

    def __post_init__(self) -> None:
        _ = structure.a_program("Again", "program", self.program)


@structure.slotted
class Round(Program[Any, Any, Any]):
    """Run *source* as a whole run: its forks and resources end with it, but its actors do not."""

    source: Program[Any, Any, Any]


def in_rounds(program: Program[Any, Any, Any]) -> Program[Any, Any]:
    """Run a program, and then that of each `Again`, in constant memory."""
    return FlatMap(Round(program), lambda r: in_rounds(r.program) if type(r) is Again else Pure(r))
