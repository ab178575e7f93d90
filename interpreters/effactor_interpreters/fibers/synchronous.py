"""`run_free` without an actor system: run a program at once, with a function per operation."""

from __future__ import annotations

from asyncio import CancelledError
from typing import TYPE_CHECKING, Any, overload

from typing_extensions import TypeVar

from effactor._quoting import quoted
from effactor.errors import Failed, HandlerFailed
from effactor.programs._effect import Effect
from effactor.programs._exits import Died, FailedWith, Succeeded
from effactor.programs._operation import Operation
from effactor.programs._program import Handle, Program
from effactor.programs._structure import a_program
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.notes import note_path
from effactor_interpreters.fibers.operation_table import ENGINE
from effactor_interpreters.fibers.virtual_clock import VirtualOwner

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from effactor.programs._exits import Exit

A = TypeVar("A")


def without_fibers(
    table: Mapping[type[Any], Callable[[Any], Any]],
) -> dict[type[Any], Callable[[Any, Fiber], Any]]:
    """Make an engine's table of functions that take nothing but the operation."""

    def adapted(answer: Callable[[Any], Any]) -> Callable[[Any, Fiber], Any]:
        return lambda operation, _fiber: answer(operation)

    return {**ENGINE, **{cls: adapted(answer) for cls, answer in table.items()}}


def answer_of(outcome: Exit[A, Any]) -> A:
    """Return a program's result, or raise its failure or defect.

    A failure that is no exception, and a CancelledError, are raised as `Failed`.
    """
    if isinstance(outcome, Succeeded):
        return outcome.value
    if isinstance(outcome, FailedWith):
        raise as_exception(outcome.error)
    if isinstance(outcome, Died):
        raise _heard(outcome.defect)
    raise RuntimeError("the program was interrupted")


def as_exception(failure: object) -> BaseException:
    """Return what `run_free` raises for a failure.

    That is what the handler raised, if that is what failed; the failure itself if it is an
    exception; else `Failed`.
    """
    if isinstance(failure, HandlerFailed) and not isinstance(failure.cause, CancelledError):
        note_path(failure.cause, failure)
        return failure.cause
    return _heard(failure) if isinstance(failure, BaseException) else Failed(failure)


def _heard(error: BaseException) -> BaseException:
    """Return `Failed` for a CancelledError, which would look as if the caller were cancelled.

    A task group, for one, would take no notice of it.
    """
    if not isinstance(error, CancelledError):
        return error
    failed = Failed(error)
    failed.__cause__ = error
    return failed


@overload
def run_free(
    program: Program[A, Any],
    handlers: Mapping[type[Any], Callable[[Any], Any]] | None = None,
) -> A: ...
@overload
def run_free(
    program: Program[A, Any, Any], handlers: Mapping[type[Any], Callable[[Any], Any]]
) -> A: ...
def run_free(
    program: Program[A, Any, Any],
    handlers: Mapping[type[Any], Callable[[Any], Any]] | None = None,
) -> A:
    """Run a program synchronously, without an actor system or event loop.

    Args:
        program: The program.
        handlers: A function for each effect or operation of the program, by class. It gets the
            effect and returns the result, or a program that computes the result.

    Returns:
        The program's result.

    Raises:
        Failed: If the program failed with a value that is not an exception. Failures that are
            exceptions, and defects, are raised directly.
        NoInterpreter: If the program performs an operation without a function.
        UnhandledEffect: If the program performs an effect without a function.
    """
    program = a_program("run_free", "program", program)
    effects: dict[type[Any], Callable[[Any], Any]] = {}
    operations: dict[type[Any], Callable[[Any], Any]] = {}
    for cls, function in (handlers or {}).items():
        is_class = isinstance(cls, type)  # pyright: ignore[reportUnnecessaryIsInstance]
        if is_class and issubclass(cls, Operation):
            operations[cls] = function
        elif is_class and issubclass(cls, Effect):
            effects[cls] = function
        else:
            raise TypeError(
                "run_free: handlers maps classes of effects to functions, got the key "
                f"{quoted(cls)}"
            )
    handled: Program[A, Any, Any] = Handle(program, tuple(effects.items())) if effects else program
    owner = VirtualOwner()
    outcome: Exit[A, Any] = owner.run(Fiber(without_fibers(operations), owner), handled)
    return answer_of(outcome)
