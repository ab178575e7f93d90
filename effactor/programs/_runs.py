"""Operations that start other runs and report progress, such as `free_run_child`."""

from typing import Any, Final, Never, final, overload, override

import effactor.programs._structure as structure
from effactor._internal.arguments import check_type
from effactor._internal.input_limits import USE_A_HASH, check_key, check_name
from effactor._internal.quoting import outlined, quoted, quoted_name
from effactor._internal.typevars import E_co
from effactor.programs._again import Again
from effactor.programs._operation import Operation, R_co
from effactor.programs._program import Block, Program
from effactor.programs._signals import check_signal_name
from effactor.programs._spelling import Spelling, spelled


@final
@structure.slotted
class RunChild(Operation[R_co, E_co]):
    """The operation of `free_run_child`.

    Attributes:
        call: The program of the child.
        id: The id of the child, or None.
    """

    call: Block[Any, Any, Any]
    id: str | None

    @override
    def describe(self) -> str:
        return f"run the child {text_of_call(self.call, self.id)}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(free_run_child, self.call, id=self.id)


@final
@structure.slotted
class StartIndependent(Operation[R_co]):
    """The operation of `free_start`.

    Attributes:
        call: The program of the new run.
        id: The id of the new run, or None.
    """

    call: Block[Any, Any, Any]
    id: str | None

    @override
    def describe(self) -> str:
        return f"start the run {text_of_call(self.call, self.id)}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(free_start, self.call, id=self.id)


@final
@structure.slotted
class ReportProgress(Operation[None]):
    """The operation of `free_progress`.

    Attributes:
        value: The value to append to the run's progress log.
    """

    value: object

    @override
    def describe(self) -> str:
        return f"progress {quoted(self.value)}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(free_progress, self.value)


# A program that returns `Again` continues as another program. If `Again` is its only result type,
# we cannot know the final result's type, so this overload uses `Any`.
@overload
def free_run_child[E, F](
    call: Program[Again, E, F], *, id: str | None = None
) -> Program[Any, E, F]: ...
@overload
def free_run_child[A, E, F](
    call: Program[A | Again, E, F], *, id: str | None = None
) -> Program[A, E, F]: ...
def free_run_child(
    call: Program[Any, Any, Any],
    *,
    id: str | None = None,  # noqa: A002
) -> Program[Any, Any, Any]:
    """Run a program as a child run, and wait for its end.

    In a durable run, the child has a journal and a status of its own, and any replica may run
    it. Its effects go to the `handlers` of `Durable`, and not to a `handle` of its parent. All
    other interpreters run it in place. Wherever the parent has an id, as in `system.runs`, the
    child gets none of the parent's signals, and can be reached by its own *id*.

    An interrupt cancels the child, and waits for its finalizers. So `gather`, `race`, `timeout` and
    `fork` work as with any program. If the child returns `Again`, the parent waits for its last
    call.

    A durable child is stuck at an exception that it does not catch, whatever its parent would
    catch. A child that a finalizer starts is stuck at any error, and cannot be cancelled.

    Args:
        call: A call of a function with `@program`. In a durable run, that is one of the `programs`.
        id: The id of the child. That of a durable child begins with the parent's by default.

    Returns:
        A program with the result, failure or defect of the child. It raises `RunCancelled` if
        somebody else cancels the child, and `ValueError` if another run has this id already.

    Raises:
        TypeError: If *call* is another kind of program.
        ValueError: If *id* is empty, not printable, or longer than 1,000 bytes.
    """
    return RunChild(_require_call("free_run_child", call), _optional_id("free_run_child", id))


def free_start[F](call: Program[Any, Any, F], *, id: str | None = None) -> Program[str, Never, F]:  # noqa: A002
    """Start an independent run without waiting for it, unless a run with this id exists.

    A durable run starts a durable run, which outlives it. In memory, the new run is one of
    `system.runs`: its failure is logged, and the shutdown interrupts it. A dry run only lists it.
    In the handler of a persistent actor, in a system with a `Durable`, it starts a durable run
    if and only if the handler's state is stored.

    Args:
        call: A call of a function with `@program`. In a durable run, that is one of the `programs`.
        id: The id of the new run; by default a new one.

    Returns:
        A program that returns the id. It raises `ValueError` if *id* belongs to another workflow,
        or to other arguments. In a persistent actor's outbox, such a start is set aside.
        Under `run_free` it raises `ActorStopped` once a shutdown has interrupted the programs.

    Raises:
        TypeError: If *call* is another kind of program.
        ValueError: If *id* is empty, not printable, or longer than 1,000 bytes.
    """
    return StartIndependent(_require_call("free_start", call), _optional_id("free_start", id))


def free_progress(value: object) -> Program[None]:
    """Report progress: append a value to the run's progress log.

    `Runs.read_progress` yields the value, and the run's status has the latest one. A durable run
    stores it exactly once, with its next step or wait. It is not a step itself, so a deployment may
    add or remove it. All other interpreters also write it to the log `effactor.program`, at the
    level "info"; a run without an id has only that log. Inside of a step, use `step_progress`.

    Args:
        value: Any value that a durable run can store, such as `{"sent": 12, "of": 40}`.

    Returns:
        A program that returns None. In a run with an id, it raises `Unencodable` if *value* cannot
        be stored.
    """
    return ReportProgress(value)


def other_call_error(run: str) -> ValueError:
    """Return the error of a `free_start` whose id belongs to another call."""
    return ValueError(
        f"free_start: the id {quoted(run)} belongs to another workflow, or to other arguments; use "
        "another id, or pass the same arguments each time"
    )


def other_start_error(where: str, run: str, owner: str, other: str, hint: str = "") -> ValueError:
    """Return the error of a `start` of the call *other*, whose id belongs to the call *owner*."""
    difference = " with other arguments" if owner == other else f", not to {other}"
    return ValueError(
        f"{where}: the id {quoted(run)} belongs to {owner}{difference}; use another id{hint}"
    )


FAILED_BEFORE: Final = "start: the run %s has failed before, and is not started again; use a new id"
"""The warning about a repeated `start`."""


def id_taken_error(child: str) -> ValueError:
    """Return the error that `free_run_child` raises if the id *child* is already taken."""
    return ValueError(
        f"free_run_child: a run with the id {quoted(child)} exists; leave out id=, choose a new "
        "one, or use free_start, which starts a run once for each id; in a workflow that has "
        "rounds or returns Again, make a new id each time, for example from free_uuid()"
    )


def run_ended_error(run: str) -> LookupError:
    """Return the error for sending a signal (without `start=`) to a run that has ended."""
    return LookupError(f"signal: {receives_no_signal_text(run)}")


def receives_no_signal_text(run: str) -> str:
    return f"the run {quoted(run)} has ended, and receives no signal"


def used_key_error(run: str, name: str, key: str) -> ValueError:
    return ValueError(
        f"signal: the run {quoted(run)} has had the key {quoted(key)} with a signal of another "
        f"name than {quoted(name)}; give each signal its own key, for example by adding its name"
    )


def text_of_call(call: Block[Any, Any, Any], run: str | None) -> str:
    """Format a call as `name(arguments)`, followed by `as 'id'` if the run id *run* is given."""
    arguments = [quoted(value) for value in call.args]
    arguments += [f"{name}={quoted(value)}" for name, value in call.kwargs.items()]
    text = f"{call.function.__qualname__.rpartition('.')[2]}({', '.join(arguments)})"
    return text if run is None else f"{text} as {quoted_name(run)}"


def _require_call(where: str, call: object) -> Block[Any, Any, Any]:
    program = structure.require_program(where, "call", call)
    if not isinstance(program, Block):
        raise TypeError(
            f"{where}: call must be a call of a function with @program, got {outlined(program)}; "
            f"move what surrounds the call into such a function, or around {where}(...)"
        )
    return program


def _optional_id(where: str, run: str | None) -> str | None:
    return None if run is None else check_run_id(where, run)


def check_run_id(where: str, run: str) -> str:
    """Check that every storage backend can store the run id *run*, and return it."""
    check_type(where, "id", run, str, "a string", "; write str(...)")
    if not run or not run.isprintable():
        way_out = f"; {USE_A_HASH}" if run else ""
        raise ValueError(f"{where}: id must be printable and not empty, got {quoted(run)}{way_out}")
    check_name(where, "id", run)
    return run


def check_signal_arguments(run: str, name: str, key: str | None) -> None:
    """Check the id, the name and the key that the user passes to `signal`."""
    check_run_id("signal", run)
    check_signal_name("signal", name)
    check_type("signal", "key", key, str | None, "a string", "; write str(...)")
    if key == "":
        raise ValueError("signal: key must not be empty; pass None if the signal has none")
    if key is not None:
        check_key("signal", "key", key)
