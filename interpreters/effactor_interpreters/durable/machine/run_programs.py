"""Implements `free_run_child`, `free_start` and `Limit` for durable runs, on top of `run_steps`.

The steps and waits that these programs start, and their order, are a file format.

Invariants:

* A parent continues only after its child has ended, even if the parent is interrupted.
* A call that the engine would refuse never enters the journal. A start cannot be interrupted, and
  fixed code must repeat it, so nothing but `terminate` could end such a run.
* A ticket that was taken is returned, even if the run is interrupted while it waits in the queue.
* Only a used permit starts a cooldown. Otherwise a run that waits with a timeout and retries would
  extend the cooldown forever.
* The wait for a permit and its cooldown do not change the keys of later steps.
"""

from collections.abc import Callable
from datetime import datetime
from functools import partial
from typing import TYPE_CHECKING, Any, Final, cast, final

from effactor.coordination._limit import Limit, WithinLimit
from effactor.programs._exits import Died, FailedWith, Succeeded
from effactor.programs._program import AnyProgram, Fail, Pure
from effactor.programs._resources import Bracket
from effactor.programs._runs import RunChild, StartIndependent
from effactor.programs._time_random_log import Sleep, free_now
from effactor_interpreters.durable.performing.run_steps import (
    CancelRun,
    ReservedSignal,
    ReturnPermit,
    StartRun,
    TakePermit,
    Ticket,
    exit_signal,
    permit_signal,
)
from effactor_interpreters.fibers.attempts import CHILD_RUN, note_more_than_a_step
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.in_place import in_place
from effactor_interpreters.storage.records import record_from

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.key_numbers import KeyCounter
    from effactor_interpreters.durable.machine.positions import NumberedBranch


@final
class _StartedChild:
    """The parent's handle for a child run that it has started."""

    def __init__(self, run: str) -> None:
        self._run = run
        self._has_ended = False

    def result(self) -> AnyProgram:
        """Wait for the child to end, and return its result or raise its error."""
        return ReservedSignal(exit_signal(self._run)).bind(self._end_as)

    def _end_as(self, outcome: Succeeded[Any] | FailedWith[Any] | Died) -> AnyProgram:
        self._has_ended = True
        if isinstance(outcome, Succeeded):
            return Pure(outcome.value)
        if isinstance(outcome, FailedWith):
            return Fail(outcome.error)
        raise outcome.defect

    def finish(self) -> AnyProgram:
        """Cancel the child and wait for it to end, unless it has already ended."""
        if self._has_ended:
            return Pure(None)
        return CancelRun(self._run).then(ReservedSignal(exit_signal(self._run)))


@final
class _TakenTicket:
    """A run's handle for its place in the queue of a `Limit`, and later for its permit."""

    def __init__(
        self, limit: Limit, program: AnyProgram, keys: KeyCounter, stored: list[Any]
    ) -> None:
        self._limit = limit
        self._program = program
        self._keys = keys
        self._key_number = keys.number
        self._ticket = record_from(Ticket, list(stored))
        self._was_used = False

    def use(self) -> AnyProgram:
        """Wait until the permit is granted and usable, and then run the limited program."""
        if self._ticket.usable_at is not None:
            return self._use_from(self._ticket.usable_at)
        signal = ReservedSignal(permit_signal(self._limit.name, self._ticket.id), self._limit)
        return signal.bind(self._use_from)

    def _use_from(self, usable_at: float) -> AnyProgram:
        return free_now().bind(partial(_sleep_until, usable_at)).bind(self._begin_use)

    def _begin_use(self, _result: object) -> AnyProgram:
        self._was_used = True
        self._keys.go_back_to(self._key_number)
        return self._program

    def give_back(self) -> AnyProgram:
        """Release the permit, or leave the queue if no permit has been granted yet."""
        if not self._was_used:
            self._keys.go_back_to(self._key_number)
        limit = self._limit
        return ReturnPermit(limit.name, limit.size, limit.per, self._ticket.id, self._was_used)


def _sleep_until(due: float, now: datetime) -> AnyProgram:
    seconds = due - now.timestamp()
    return Sleep(seconds) if seconds > 0 else Pure(None)


def _holding(limit: Limit, program: AnyProgram, fiber: Fiber) -> AnyProgram:
    as_ticket = partial(_TakenTicket, limit, program, cast("NumberedBranch", fiber.branch).keys)
    take = TakePermit(limit.name, limit.size, limit.per).map(as_ticket)
    return Bracket(take, _TakenTicket.use, _TakenTicket.give_back, is_permit=True)


def _run_child(operation: RunChild[Any, Any], fiber: Fiber) -> Any:
    note_more_than_a_step(fiber, CHILD_RUN)
    is_cleanup = bool(fiber.cleanup)
    start = StartRun(operation.call, operation.id, is_awaited=True, is_cleanup=is_cleanup)
    cast("NumberedBranch", fiber.branch).check_start(start)
    child: AnyProgram = Bracket(
        start.map(_StartedChild), _StartedChild.result, _StartedChild.finish
    )
    return in_place(fiber, child)


def _start_independent(operation: StartIndependent[str], fiber: Fiber) -> Any:
    note_more_than_a_step(fiber, CHILD_RUN)
    start = StartRun(operation.call, operation.id, is_awaited=False)
    cast("NumberedBranch", fiber.branch).check_start(start)
    return in_place(fiber, start.uninterruptible())


def _within_limit(operation: WithinLimit[Any, Any], fiber: Fiber) -> Any:
    limit = operation.limit
    # This is a rate limit. It restricts only how often programs start, so release the permit before
    # running the program.
    if limit.per:
        return in_place(fiber, _holding(limit, Pure(None), fiber).then(operation.source))
    return in_place(fiber, _holding(limit, operation.source, fiber))


RUN_PROGRAMS: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {
    RunChild: _run_child,
    StartIndependent: _start_independent,
    WithinLimit: _within_limit,
}
"""Maps each operation class to the function that performs it in a durable run."""
