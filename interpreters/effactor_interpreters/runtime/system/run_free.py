"""`run_free`: run a program, as the current actor or as a run of its own."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor.programs._again import Again, in_rounds
from effactor.programs._structure import a_program
from effactor_interpreters.fibers.synchronous import answer_of
from effactor_interpreters.runtime.lifecycle.shutdown_gate import check_outside
from effactor_interpreters.runtime.state.runs import ProgramRun

if TYPE_CHECKING:
    from effactor.programs._program import Program
    from effactor_interpreters.runtime.state.system import System


async def run_free(system: System, program: Program[Any, Any]) -> Any:
    """Run a program and return its result, as `ActorSystem.run_free` describes."""
    system.bind()
    program = a_program("run_free", "program", program)
    cell = system.current_cell()
    if cell is not None:
        result = await cell.run_program(program)
    else:
        if system.closing:
            check_outside(system, "cannot run programs any more")
        run = ProgramRun(system, program)
        outcome = run.begin()
        if outcome is None:
            outcome = await run.end()
        result = answer_of(outcome)
    if type(result) is Again:
        # Only now, so that other programs do not pay for the loop of rounds.
        return await run_free(system, in_rounds(result.program))
    return result
