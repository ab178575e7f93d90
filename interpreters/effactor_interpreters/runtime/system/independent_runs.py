"""`free_start` in an actor system: a run in the background, which ends with the system."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, final

from effactor._internal.quoting import quoted
from effactor.programs._again import in_rounds
from effactor.programs._exits import Died, FailedWith, Succeeded
from effactor.programs._names import name_of
from effactor.programs._structure import is_program
from effactor_interpreters.fibers.discarded_programs import unrun_result
from effactor_interpreters.fibers.exception_notes import LOG, log_lost_error
from effactor_interpreters.fibers.scopes import AmongHandlers
from effactor_interpreters.runtime.state.held_sends import held_sends
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.runs import ProgramRun

if TYPE_CHECKING:
    from effactor.programs._exits import Exit
    from effactor.programs._program import AnyProgram
    from effactor.programs._runs import StartIndependent
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.state.runs import Sender
    from effactor_interpreters.runtime.state.system import System


@final
class ChosenRunIds(Part):
    """The ids that have been passed to `free_start`. They are kept for the system's lifetime."""

    def __init__(self) -> None:
        self.ids: set[str] = set()


def start_independent(operation: StartIndependent[str], fiber: Fiber[Sender]) -> str:
    """Start a background run and return its id. Start nothing if the id was used before."""
    system = fiber.owner.system
    held = held_sends(system)
    run_id = operation.id
    if not run_id:
        name = name_of(operation.call)
        unique = system.world.identity() if held is None else held.new_run_id(name)
        run_id = f"{name}/{unique}"
    if held is not None:
        held.start(run_id, operation.call)
        return run_id
    # Like a fork, the new run inherits the effect handlers of the program that starts it.
    program = AmongHandlers(in_rounds(operation.call), fiber.effects, fiber.table)
    if operation.id is None:
        _begin(system, run_id, program)
    else:
        _begin_once(system, run_id, program)
    return run_id


def _begin_once(system: System, run_id: str, program: AnyProgram) -> None:
    chosen = system.parts.find(ChosenRunIds) or system.parts.attach(ChosenRunIds())
    if run_id not in chosen.ids:
        chosen.ids.add(run_id)
        _begin(system, run_id, program)


def _begin(system: System, run_id: str, program: AnyProgram) -> None:
    # Do not start a run during shutdown. The shutdown has already interrupted all runs, so it would
    # not interrupt the new run, and would have to wait for it.
    if system.closing:
        LOG.warning("the run %s is not started, because its system shuts down", quoted(run_id))
        return
    run = ProgramRun(system, program)
    system.runs[run] = None
    run.fiber.on_end = partial(_ended, run, run_id)
    run.fiber.begin_with(program)


def _ended(run: ProgramRun, run_id: str, outcome: Exit[Any, Any]) -> None:
    if isinstance(outcome, FailedWith):
        log_lost_error(run.fiber, f"the run {quoted(run_id)} has failed", outcome.error)
    elif isinstance(outcome, Died):
        log_lost_error(run.fiber, f"the run {quoted(run_id)} has failed", outcome.defect)
    elif isinstance(outcome, Succeeded) and is_program(outcome.value):
        error = unrun_result(outcome.value)
        log_lost_error(run.fiber, f"the run {quoted(run_id)} has failed", error)
    if run in run.system.runs:
        run.system.forget_run(run)
