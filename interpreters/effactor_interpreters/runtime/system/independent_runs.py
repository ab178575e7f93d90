"""`free_start` in an actor system: a run in the background, which ends with the system."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, cast, final

from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import quoted
from effactor._steps.scopes import current_scope
from effactor.actors._errors import ActorStopped
from effactor.programs._again import in_rounds
from effactor.programs._exits import Died, FailedWith, Succeeded
from effactor.programs._names import name_of
from effactor.programs._runs import other_call_error
from effactor.programs._structure import is_program
from effactor.topics._errors import Unencodable, unencodable_as
from effactor_interpreters.fibers.diagnosis.discarded_programs import unrun_result
from effactor_interpreters.fibers.diagnosis.exception_notes import log_lost_error
from effactor_interpreters.fibers.scopes import AmongHandlers
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.state.chosen_ids import InternalId
from effactor_interpreters.runtime.state.held_sends import held_sends
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.runs import ProgramRun

if TYPE_CHECKING:
    from effactor.programs._exits import Exit
    from effactor.programs._program import AnyProgram, Block
    from effactor.programs._runs import StartIndependent
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.state.runs import Sender
    from effactor_interpreters.runtime.state.system import System


@final
class ChosenRunIds(Part):
    """The ids that have been passed to `free_start`. They are kept for the system's lifetime.

    Attributes:
        digests: The digest of the call that has each id.
    """

    def __init__(self) -> None:
        self.digests: dict[str, str] = {}


def start_independent(operation: StartIndependent[str], fiber: Fiber[Sender]) -> str:
    """Start a background run and return its id. Start nothing if the same call has the id."""
    system = fiber.owner.system
    held = held_sends(system)
    run_id = operation.id
    if not run_id:
        name = name_of(operation.call)
        unique = system.world.identity() if held is None else held.new_run_id(name)
        run_id = f"{name}/{unique}"
    if held is not None:
        held.start(operation.id or InternalId(run_id), operation.call)
        return run_id
    if system.closing:
        # The shutdown has already interrupted all runs, so it would not interrupt the new run, and
        # would have to wait for it.
        reason = (
            f"shuts down, so free_start cannot start the run {quoted(run_id)}; run that program "
            "with `yield from`, or start it as a durable run"
        )
        raise ActorStopped(f"/{system.name}", None, reason)
    # Like a fork, the new run inherits the effect handlers of the program that starts it.
    program = AmongHandlers(in_rounds(operation.call), fiber.effects, fiber.table)
    if operation.id is None or _take_id(system, run_id, operation.call):
        _begin(system, run_id, program)
    return run_id


def _take_id(system: System, run_id: str, call: Block[Any, Any, Any]) -> bool:
    """Return whether the id is new. Raise `ValueError` if it belongs to another call."""
    chosen = system.parts.find(ChosenRunIds) or system.parts.attach(ChosenRunIds())
    digest = _digest_of(system, call)
    if run_id not in chosen.digests:
        chosen.digests[run_id] = digest
        return True
    if chosen.digests[run_id] != digest:
        raise other_call_error(run_id)
    return False


def _digest_of(system: System, call: Block[Any, Any, Any]) -> str:
    arguments: object = [call.args, call.kwargs]
    with suppress(TypeError):  # if the arguments do not fit, the run itself reports that
        bound = signature(cast("Any", call.function).function).bind(*call.args, **call.kwargs)
        bound.apply_defaults()
        arguments = dict(bound.arguments)
    scope = current_scope.get()
    is_of_format_6 = scope is not None and scope.work.is_of_format_6
    name = name_of(call)
    try:
        return encoding_of(system).values.loose_digest(
            [name, arguments], with_owners=True, refuses_too_large=not is_of_format_6
        )
    except Unencodable as error:
        subject = f"free_start: the call of {name}"
        raise unencodable_as(subject, subject, error.reason) from None


def _begin(system: System, run_id: str, program: AnyProgram) -> None:
    run = ProgramRun(system, program)
    run.id = run_id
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
