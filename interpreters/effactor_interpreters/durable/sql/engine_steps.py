"""`EngineSteps`: performs the four steps of `run_steps` on SQL, for all runs of one replica.

The steps of one limit, and those by which one parent starts and cancels runs, wait in one line. The
first in line performs several in one transaction. So thousands of them use one connection and few
commits, and do not keep other runs from the database while they wait for one row.

Invariants:

* Each step first checks that its replica owns its run, and the run gets no other owner before the
  commit. Without that, a paused replica would take a permit that nobody returns.
* That check does not keep others from sending to the run. So a step that waits for a limit never
  blocks the holder of the limit, who may be serving another ticket of the same run.
* A transaction sends its signals last, in the order of the runs' ids, so that two do not wait for
  each other. A deadlock that remains, as with a forced end, is ended by Postgres, and the
  transaction is repeated.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, final

from effactor.coordination._limit import two_sizes
from effactor_interpreters.durable import permits
from effactor_interpreters.durable.run_steps import (
    CancelRun,
    PermitStep,
    ReturnPermit,
    StartRun,
    died,
    id_exists,
    permit_body,
    permit_signal,
    run_to_start,
    succeeded,
    taken,
)
from effactor_interpreters.durable.sql import children, commands, inbox
from effactor_interpreters.durable.sql.children import Arrival, Starter
from effactor_interpreters.durable.sql.ownership import DUE, LostRun
from effactor_interpreters.storage.transactions import execute

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from effactor_interpreters.durable.performer import StepOutcome
    from effactor_interpreters.durable.programs import Programs
    from effactor_interpreters.durable.run_steps import RunToStart
    from effactor_interpreters.durable.sql.inbox import InboxKind
    from effactor_interpreters.durable.sql.ownership import Ownership
    from effactor_interpreters.durable.state_machine import Ending
    from effactor_interpreters.durable.steps import DurableStep
    from effactor_interpreters.storage.database import Database
    from effactor_interpreters.storage.transactions import Transaction
    from effactor_interpreters.storage.values import Values

_STEPS_PER_COMMIT: Final = 50
# Claims, takeovers and forced ends lock the row for an update, and so they skip it or wait.
_CHECK_OWNER: Final = """
    SELECT 1 FROM effactor_runs WHERE id = $1 AND owner = $2 AND epoch = $3 {FOR_KEY_SHARE}
"""


class StepHost(Protocol):
    """The replica, as these steps see it."""

    @property
    def database(self) -> Database:
        """Where runs are stored."""
        ...

    def now(self) -> float:
        """Return the seconds since 1970."""
        ...

    def item_arrived(self, run: str, number: int) -> bool:
        """Learn of an item in the inbox of a run; return whether that run is in memory here."""
        ...


class _ItemToSend(NamedTuple):
    run: str
    kind: InboxKind
    key: str = ""
    body: str = ""


class _StepResult(NamedTuple):
    outcome: StepOutcome
    items: Sequence[_ItemToSend] = ()


@dataclass(slots=True, eq=False)
class _QueuedStep:
    ownership: Ownership
    perform: Callable[[], Transaction[_StepResult]]
    starts_run: bool
    is_done: bool = False
    outcome: StepOutcome | None = None  # stays None if the replica has lost the run


@dataclass(slots=True)
class _StepLine:
    turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    steps: dict[_QueuedStep, None] = field(default_factory=dict[_QueuedStep, None])  # not done
    users: int = 0


class _CommittedSteps(NamedTuple):
    outcomes: dict[_QueuedStep, StepOutcome]
    arrivals: list[Arrival]


@final
class EngineSteps:
    """The lines of one replica."""

    def __init__(self, host: StepHost, programs: Programs) -> None:
        self._host = host
        self._programs = programs
        self._values = programs.values
        self._lines: dict[str, _StepLine] = {}

    async def perform(self, step: DurableStep, ownership: Ownership) -> StepOutcome:
        """Perform a step whose operation is an `EngineStep`.

        Raises:
            LostRun: If the run has another owner. The step has had no effect.
            StepStuck: If it starts a program that this code cannot start.
            StoreFailed: If it is to be performed again.
        """
        operation = step.operation
        name = f"run {ownership.run}"
        perform: Callable[[], Transaction[_StepResult]]
        if isinstance(operation, StartRun):
            starter = Starter(ownership.run, step.key, operation.is_awaited)
            perform = partial(self._start, run_to_start(step, self._programs), starter)
        elif isinstance(operation, CancelRun):
            perform = partial(self._cancel, operation.child)
        else:
            assert isinstance(operation, PermitStep)
            name = f"limit {operation.limit_name}"
            perform = partial(self._take_or_return, operation, step.key, ownership)
        queued = _QueuedStep(ownership, perform, starts_run=isinstance(operation, StartRun))
        await self._wait_in_line(name, queued)
        if queued.outcome is None:
            raise LostRun(ownership.run)
        return queued.outcome

    def announce(self, arrivals: Iterable[Arrival]) -> None:
        """Tell the owners of runs, or those who may claim them, of items that were committed."""
        elsewhere = [arrival for arrival in arrivals if not self._host.item_arrived(*arrival)]
        if elsewhere:
            self._host.database.hints.send(DUE)

    # ------------------------------------------------------------ the lines

    async def _wait_in_line(self, name: str, queued: _QueuedStep) -> None:
        line = self._lines.setdefault(name, _StepLine())
        line.steps[queued] = None
        line.users += 1
        try:
            async with line.turn:
                while not queued.is_done:
                    await self._commit_first_steps(line)
        finally:
            line.steps.pop(queued, None)
            line.users -= 1
            if not line.users:
                del self._lines[name]

    async def _commit_first_steps(self, line: _StepLine) -> None:
        steps = list(islice(line.steps, _STEPS_PER_COMMIT))
        database = self._host.database
        try:
            committed = await database.write(partial(self._perform_all, steps), is_repeatable=True)
        except BaseException:
            database.hints.send(DUE)  # it may be stored, and its repetition would announce nothing
            raise
        for step in steps:
            line.steps.pop(step, None)
            step.is_done = True
            step.outcome = committed.outcomes.get(step)
        self.announce(committed.arrivals)
        if any(step.starts_run for step in steps):
            database.hints.send(DUE)

    # ------------------------------------------------------------ the transactions

    def _perform_all(self, steps: list[_QueuedStep]) -> Transaction[_CommittedSteps]:
        is_owned: dict[Ownership, bool] = {}
        for ownership in dict.fromkeys(step.ownership for step in steps):
            is_owned[ownership] = bool((yield from execute(_CHECK_OWNER, *ownership)))
        outcomes: dict[_QueuedStep, StepOutcome] = {}
        items: list[_ItemToSend] = []
        for step in steps:
            if is_owned[step.ownership]:
                result = yield from step.perform()
                outcomes[step] = result.outcome
                items += result.items
        arrivals = yield from _send_all(items, self._host.now())
        return _CommittedSteps(outcomes, arrivals)

    def _start(self, new: RunToStart, starter: Starter) -> Transaction[_StepResult]:
        is_of_this_step = yield from children.start(new, starter, self._host.now())
        if starter.is_waiting and not is_of_this_step:
            return _StepResult(died(self._values, id_exists(new.id)))
        return _StepResult(succeeded(self._values, new.id))

    def _cancel(self, child: str) -> Transaction[_StepResult]:
        # After its exit was sent, the id may be that of a run which an operator has restarted.
        is_awaited = yield from children.is_awaited(child)
        items = [_ItemToSend(child, "cancel")] if is_awaited else []
        return _StepResult(succeeded(self._values, None), items)

    def _take_or_return(
        self, operation: PermitStep, key: str, ownership: Ownership
    ) -> Transaction[_StepResult]:
        values = self._values
        limit = operation.limit
        now = self._host.now()
        request = permits.PermitRequest(limit, ownership.run, key, ownership.owner, now)
        if isinstance(operation, ReturnPermit):
            was_used = operation.was_used
            grants = yield from permits.give_back(request, operation.ticket, was_used=was_used)
            return _StepResult(succeeded(values, None), _signals_of(grants, values))
        try:
            usable_at, grants = yield from permits.take(request)
        except permits.SizeConflict as conflict:
            return _StepResult(died(values, two_sizes(limit, conflict.in_use)))
        return _StepResult(taken(values, key, usable_at), _signals_of(grants, values))


def end_by_force(run: str, ending: Ending, values: Values, now: float) -> Transaction[bool]:
    """End a run if it is stuck, and do what its finalizers would; return whether it was stuck."""
    if not (yield from commands.abandon(run, ending, now)):
        return False
    yield from return_permits(run, values, now)
    yield from children.cancel_all(run, now)
    yield from children.tell_parent(run, ending.body, now)
    return True


def return_permits(run: str, values: Values, now: float) -> Transaction[None]:
    """Remove all tickets of a run that will not return them, and signal those who are served."""
    grants = yield from permits.give_back_all(run, now)
    yield from _send_all(_signals_of(grants, values), now)


def _signals_of(grants: list[permits.Grant], values: Values) -> list[_ItemToSend]:
    return [
        _ItemToSend(run, "signal", permit_signal(name, ticket), permit_body(values, usable_at))
        for run, name, ticket, usable_at in grants
    ]


def _send_all(items: list[_ItemToSend], now: float) -> Transaction[list[Arrival]]:
    arrivals: list[Arrival] = []
    for item in sorted(items, key=lambda item: item.run):
        number = yield from inbox.send(*item, now)
        if number is not None:
            arrivals.append(Arrival(item.run, number))
    return arrivals
