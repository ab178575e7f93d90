"""`Again`: continue-as-new, and the loop that runs the next program after each `Again`."""

from dataclasses import dataclass
from functools import partial
from typing import Any, final

import effactor.programs._structure as structure
from effactor.programs._effects import Handling, Table
from effactor.programs._program import AnyProgram, FlatMap, Handle, Program, Pure


@final
@dataclass(frozen=True, slots=True)
class Again:
    """Continue-as-new: the result of a run that continues with another program and no history.

    Return it from a program that would otherwise loop forever, so that its journal stays short.
    The finalizers of the program run, and its forks end. Then the run continues with *program*,
    under the same id. Signals that were not received still wait. The `handle(...)` around the
    whole run also wraps *program*, unless that is wrapped in one of its own.

    `run_free`, the simulator and `dry_run` continue in the same way. Only the result of a whole run
    counts: to a program that calls this one, an `Again` is an ordinary value.

    Attributes:
        program: What runs next. In a durable run it is a call of one of the `programs`.
    """

    program: Program[Any, Any, Any]

    def __post_init__(self) -> None:
        _ = structure.require_program("Again", "program", self.program)


@structure.slotted
class Round(Program[Any, Any, Any]):
    """Run the program *source* as one iteration of the continue-as-new loop.

    When it ends, its forks and resources are cleaned up, but the actors that it spawned keep
    running.
    """

    source: AnyProgram


def in_rounds(program: AnyProgram) -> Program[Any, Any]:
    """Run *program*, and keep running the next program as long as the result is an `Again`.

    This loop uses constant memory.
    """
    return FlatMap(Round(program), partial(rounds_after, program))


def rounds_after(ended: AnyProgram, result: object) -> Program[Any, Any]:
    """Return the rest of the run whose program *ended* has returned *result*."""
    if type(result) is not Again:
        return Pure(result)
    program = result.program
    if not _handlers_around(program):
        for table in reversed(_handlers_around(ended)):
            program = Handling[Any, Any, Any](table)(program)
    return in_rounds(program)


def _handlers_around(program: AnyProgram) -> list[Table]:
    """List the tables of the `handle` calls that wrap the whole of *program*, outermost first."""
    tables: list[Table] = []
    while isinstance(program, Handle):
        tables.append(program.table)
        program = program.source
    return tables
