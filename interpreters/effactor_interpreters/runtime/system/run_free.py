"""Run a program from a coroutine: as an actor, or as a run of its own."""

from collections.abc import Callable
from contextvars import Context, copy_context
from typing import Any

from returns.result import Success

from effactor._steps.running_calls import IN_HANDLER, current_call
from effactor.actors._errors import ActorStopped
from effactor.programs._again import Again, rounds_after
from effactor.programs._exits import FailedWith, Succeeded
from effactor.programs._program import Program
from effactor.programs._structure import require_program
from effactor_interpreters.fibers.diagnosis.discarded_programs import check_result
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.runtime.lifecycle.finishing_runs import FinishingRuns
from effactor_interpreters.runtime.lifecycle.join import call_when_stopped
from effactor_interpreters.runtime.lifecycle.shutdown import shutdown_of
from effactor_interpreters.runtime.lifecycle.shutdown_gate import check_accepts_outside_work
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.closed_mailbox import why_stopped
from effactor_interpreters.runtime.state.loop_checks import check_on_loop
from effactor_interpreters.runtime.state.runs import ProgramRun, end_of, result_for_caller
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.turns.turn import STOPPED


async def run_free(
    system: System,
    program: Program[Any, Any],
    *,
    is_new: bool = True,
    on_wait: Callable[[Fiber], None] | None = None,
    context: Context | None = None,
) -> Any:
    """Run a program and return its result, as `ActorSystem.run_free` describes.

    Args:
        is_new: False if the program only serves other work, as a signal or a further round does.
            A shutdown still accepts such a program while it lets programs finish.
        on_wait: Gets the fiber of a run of its own, when that first has to wait.
        context: The context of the run's earlier round. A new run gets a copy of the current one.
    """
    system.bind()
    program = require_program("run_free", "program", program)
    _note_run_in_step()
    cell = system.current_cell()
    if cell is not None:
        if context is None:
            context = copy_context()
        result = await cell.run_program(program, context)
    else:
        if system.closing:
            if shutdown_of(system).is_killed:  # by the simulator, which would never resume the run
                raise ActorStopped(f"/{system.name}", None, "was killed, and runs no more programs")
            check_accepts_outside_work(system, "cannot run programs any more")
        elif is_new and (finishing := system.parts.find(FinishingRuns)) is not None:
            finishing.check_accepts_run()
        run = ProgramRun(system, program)
        if context is None:
            context = run.fiber.context
        else:
            run.fiber.context = context
        system.runs[run] = None
        try:
            outcome = run.begin()
            if outcome is None:
                if on_wait is not None:
                    on_wait(run.fiber)
                outcome = await end_of(run.fiber)
        except KeyboardInterrupt, SystemExit:
            # If a branch has raised this on our stack, the rest of the program must clean up.
            run.fiber.interrupt()
            if run.fiber.outcome is None:
                await end_of(run.fiber)
            raise
        finally:
            run.release()
        try:
            result = result_for_caller(system, outcome)
        finally:
            del outcome  # see `answer_of`
    if type(result) is Again:
        # The program returned `Again`, which asks us to run another program. `rounds_after`
        # handles any further `Again` in a loop. The first program runs outside of that loop, so
        # that ordinary programs don't pay for it.
        return await run_free(system, rounds_after(program, result), is_new=False, context=context)
    value: object = result
    # For most results, this condition saves the calls of `check_result`.
    if type(value) is Success or type(value) is Succeeded or isinstance(value, Program):
        check_result(result, program)
    return result


def _note_run_in_step() -> None:
    call = current_call.get()
    if call is not None and call is not IN_HANDLER:
        call.has_run_program = True


async def run_as_actor(cell: Cell, program: Program[Any, Any]) -> Any:
    """Run a program on behalf of the actor *cell*.

    Call this from the actor's handler, or from a task that the handler has created. If the call is
    cancelled, it interrupts the program and waits for the program to end.

    Raises:
        RuntimeError: If called outside of the actor's thread or event loop.
    """
    check_on_loop(cell.system, "self.context")
    _note_run_in_step()
    if cell.system.current_cell() is cell:
        return await cell.run_program(program, copy_context())
    if cell.state == STOPPED:
        raise ActorStopped(cell.full_path, None, why_stopped(cell))
    # The caller is a separate task, so the actor can still handle messages while the program waits.
    # Run the program in a child fiber. Deadlock detection ignores child fibers, and so will not
    # mistake the actor for blocked.
    fiber = cell.system.new_fiber(cell.system.table, cell).child(program)

    def stopped(_result: object) -> None:
        fiber.abandon()  # a stopped actor cannot run programs
        if fiber.on_end is not None:
            fiber.on_end(FailedWith(ActorStopped(cell.full_path, None, why_stopped(cell))))

    stop_watching = call_when_stopped(cell, stopped, lambda: fiber.outcome is not None)
    fiber.begin()
    try:
        outcome = await end_of(fiber)
    finally:
        stop_watching()
    return result_for_caller(cell.system, outcome)
