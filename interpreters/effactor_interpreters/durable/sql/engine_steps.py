"""`EngineSteps`: performs the steps for child runs and limits on SQL, in batches.

All steps for the same limit share a queue, and so do the steps with which one parent starts and
cancels runs. The task at the head of a queue performs several steps in one transaction. So
thousands of steps need one connection and few commits. While they wait for a row lock, they do not
keep other runs from the database.

Invariants:

* Each step first checks that this replica owns its run, and the owner cannot change before the
  commit. Otherwise a paused replica could take a permit that nobody returns.
* That check does not block signals to the run. So a step that waits for a limit's lock never blocks
  the lock's holder, which may be granting a permit to another ticket of the same run.
* A transaction locks its limit first, and sends its signals last, to avoid deadlocks. Postgres
  breaks any remaining deadlock, for example with `terminate`, and the transaction is retried.
"""

import asyncio
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor.coordination._limit import Limit
from effactor.programs._exits import Interrupted
from effactor.programs._runs import id_taken_error, other_call_error
from effactor_interpreters.durable.machine.own_permits import QueuedTicket, own_waits
from effactor_interpreters.durable.machine.state_machine import TERMINATED, Ending
from effactor_interpreters.durable.performing import permits
from effactor_interpreters.durable.performing.performer import StepOutcome
from effactor_interpreters.durable.performing.run_steps import (
    CancelRun,
    PermitStep,
    ReturnPermit,
    StartRun,
    compares_call,
    died,
    permit_body,
    permit_signal,
    run_to_start,
    succeeded,
    taken,
)
from effactor_interpreters.durable.records.programs import Programs
from effactor_interpreters.durable.records.steps import DurableStep
from effactor_interpreters.durable.sql import children, commands, inbox, rounds
from effactor_interpreters.durable.sql.children import ChildStart
from effactor_interpreters.durable.sql.inbox import NewItem, StoredItem
from effactor_interpreters.durable.sql.run_formats import (
    require_readable,
)
from effactor_interpreters.durable.sql.run_ownership import DUE, ENDED, LostRun, Ownership
from effactor_interpreters.storage.transactions import Transaction, execute, execute_many
from effactor_interpreters.storage.values import Values

if TYPE_CHECKING:
    from effactor_interpreters.durable.sql.replica import Replica

_STEPS_PER_COMMIT: Final = 50
# Reads a run's owner, and locks the row so that the owner cannot change. Claims, takeovers and
# `terminate` need an update lock, so they skip the row or wait.
_CHECK_OWNER: Final = """
    SELECT id, owner, epoch FROM effactor_runs WHERE id = $1 {FOR_KEY_SHARE}
"""


@dataclass(slots=True, eq=False)
class _QueuedStep:
    step: DurableStep
    ownership: Ownership
    start: ChildStart | None  # None unless the step is a `StartRun`
    is_done: bool = False
    # The outcome stays None if this replica no longer owns the run.
    outcome: StepOutcome | None = None


@dataclass(slots=True)
class _StepQueue:
    turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    # The steps that are not done yet, oldest first.
    steps: dict[_QueuedStep, None] = field(default_factory=dict[_QueuedStep, None])
    users: int = 0


class _CommittedSteps(NamedTuple):
    outcomes: dict[str, StepOutcome]  # by step key
    arrivals: list[StoredItem]
    owners: frozenset[Ownership] = frozenset()  # the current owners of the runs in the batch


@final
class EngineSteps:
    """Queues and batches the child run and permit steps of one replica."""

    def __init__(self, host: Replica, programs: Programs) -> None:
        self._host = host
        self._programs = programs
        self._values = programs.values
        self._queues: dict[str, _StepQueue] = {}

    async def perform(self, step: DurableStep, ownership: Ownership) -> StepOutcome:
        """Perform a step whose operation is an `EngineStep`.

        Raises:
            LostRun: If the run has another owner. The step has had no effect.
            StepStuck: If the step starts a program that this code cannot start.
            StoreFailed: If the database has failed. Perform the step again.
        """
        operation = step.operation
        start = None
        if isinstance(operation, StartRun):
            new = run_to_start(step, self._programs)
            start = ChildStart(
                new, ownership.run, step.key, operation.is_awaited, compares_call(step)
            )
        name = f"run {ownership.run}"
        if isinstance(operation, PermitStep):
            name = f"limit {operation.limit_name}"
        queued = _QueuedStep(step, ownership, start)
        await self._wait_in_queue(name, queued)
        if queued.outcome is None:
            raise LostRun(ownership.run)
        return queued.outcome

    async def resize(self, limit: Limit, ownership: Ownership) -> None:
        """Store the size that the current code gives *limit*, on behalf of a waiting run."""
        resize = partial(self._resize, limit, ownership)
        self.announce(await self._host.database.write(resize, is_repeatable=True))

    def announce(self, arrivals: Iterable[StoredItem]) -> None:
        """Notify each run that has received a new inbox item.

        If any of those runs is not in this process, also notify all other replicas.
        """
        elsewhere = [arrival for arrival in arrivals if not self._host.on_inbox_item(*arrival)]
        if elsewhere:
            self._host.database.hints.send(DUE)

    # ------------------------------------------------------------ queuing steps for a transaction

    async def _wait_in_queue(self, name: str, queued: _QueuedStep) -> None:
        queue = self._queues.setdefault(name, _StepQueue())
        queue.steps[queued] = None
        queue.users += 1
        try:
            async with queue.turn:
                # An earlier holder of the lock may already have committed this step in its batch.
                while not queued.is_done:
                    await self._commit_first_steps(queue)
        finally:
            queue.steps.pop(queued, None)
            queue.users -= 1
            if not queue.users:
                del self._queues[name]

    async def _commit_first_steps(self, queue: _StepQueue) -> None:
        steps = list(islice(queue.steps, _STEPS_PER_COMMIT))
        database = self._host.database
        # If a user has committed a start of the same id, that start goes first.
        await self._host.admitter.admit(*_chosen_ids(steps))
        try:
            committed = await database.write(partial(self._perform_all, steps), is_repeatable=True)
        except BaseException:
            # The transaction may have committed despite the error, so tell the workers to look for
            # work. We cannot leave that to the retry, which would find the steps already done and
            # notify nobody.
            database.hints.send(DUE)
            raise
        for queued in steps:
            queue.steps.pop(queued, None)
            queued.is_done = True
            if queued.ownership in committed.owners:
                queued.outcome = committed.outcomes[queued.step.key]
        self.announce(committed.arrivals)
        if any(queued.start is not None for queued in steps):
            database.hints.send(DUE)
        if any(isinstance(queued.step.operation, CancelRun) for queued in steps):
            # Cancelling a child that never started ends it immediately, so announce that a run
            # might have ended.
            database.hints.send(ENDED)

    # ------------------------------------------------------------ performing steps in the database

    def _resize(self, limit: Limit, ownership: Ownership) -> Transaction[list[StoredItem]]:
        rows = yield from execute(_CHECK_OWNER, ownership.run)
        if [Ownership(*row) for row in rows] != [ownership]:
            raise LostRun(ownership.run)
        grants = yield from permits.resize(limit)
        return (yield from _send_permits(grants, self._values, self._host.now()))

    def _perform_all(self, steps: list[_QueuedStep]) -> Transaction[_CommittedSteps]:
        runs = dict.fromkeys((queued.ownership.run,) for queued in steps)
        rows = yield from execute_many(_CHECK_OWNER, list(runs))
        owners = frozenset(Ownership(*row) for row in rows)
        owned = [queued for queued in steps if queued.ownership in owners]
        # A batch never mixes permit steps with child run steps, so checking the first step is
        # enough.
        if owned and isinstance(owned[0].step.operation, PermitStep):
            committed = yield from self._take_and_return(owned)
        else:
            committed = yield from self._start_and_cancel(owned)
        return committed._replace(owners=owners)

    def _start_and_cancel(self, steps: list[_QueuedStep]) -> Transaction[_CommittedSteps]:
        now = self._host.now()
        outcomes: dict[str, StepOutcome] = {}
        starts = [queued.start for queued in steps if queued.start is not None]
        have_started = yield from children.start_all(starts, now)
        for start in starts:
            is_taken = start.step not in have_started
            if is_taken and start.is_awaited:
                outcomes[start.step] = died(self._values, id_taken_error(start.new.id))
            elif (
                is_taken and start.compares_call and (yield from children.has_other_call(start.new))
            ):
                outcomes[start.step] = died(self._values, other_call_error(start.new.id))
            else:
                outcomes[start.step] = succeeded(self._values, start.new.id)
        to_cancel: list[str] = []
        for queued in steps:
            if isinstance(queued.step.operation, CancelRun):
                to_cancel.append(queued.step.operation.child)
                outcomes[queued.step.key] = succeeded(self._values, None)
        arrivals = yield from children.cancel(to_cancel, _cancelled(self._values), now)
        return _CommittedSteps(outcomes, arrivals)

    def _take_and_return(self, steps: list[_QueuedStep]) -> Transaction[_CommittedSteps]:
        now = self._host.now()
        values = self._values
        takes: list[permits.PermitRequest] = []
        returns: list[permits.PermitReturn] = []
        for queued in steps:
            operation = queued.step.operation
            assert isinstance(operation, PermitStep)
            run = queued.ownership.run
            request = permits.PermitRequest(operation.limit, run, queued.step.key, now)
            if isinstance(operation, ReturnPermit):
                returns.append(permits.PermitReturn(request, operation.ticket, operation.was_used))
            else:
                takes.append(request)
        changes = yield from permits.change(takes, returns)
        outcomes = {returned.request.key: succeeded(values, None) for returned in returns}
        reasons = yield from _own_permit_reasons(takes, changes)
        for request in takes:
            outcome = taken(values, request.key, changes.usable_at[request.key])
            outcomes[request.key] = outcome._replace(own_permit_reason=reasons.get(request.key, ""))
        arrivals = yield from _send_permits(changes.grants, values, now)
        return _CommittedSteps(outcomes, arrivals)


def _chosen_ids(steps: list[_QueuedStep]) -> list[str]:
    """List the ids that workflows have passed as `id=`. Nobody else knows a generated id yet."""
    operations = [queued.step.operation for queued in steps]
    return [each.id for each in operations if isinstance(each, StartRun) and each.id is not None]


def _own_permit_reasons(
    takes: list[permits.PermitRequest], changes: permits.LimitChanges
) -> Transaction[dict[str, str]]:
    """Map each new ticket that is queued behind its run's ancestors to the reason for a warning."""
    queued = [
        QueuedTicket(request.run, request.limit.name, request.key)
        for request in takes
        if changes.usable_at[request.key] is None and not request.limit.per
    ]
    ancestors = yield from children.awaiting_ancestors([each.run for each in queued])
    of_children = [each for each in queued if each.run in ancestors]
    waits = yield from own_waits(of_children, ancestors)
    return {each.ticket: reason for each, reason in waits.behind_ancestors.items()}


def _cancelled(values: Values) -> Ending:
    return Ending("cancelled", "", values.dumps_exit(Interrupted()))


def cancel(run: str, values: Values, now: float) -> Transaction[list[StoredItem]]:
    """Store an operator's cancellation. Return the new inbox items, or [] if the run has ended."""
    arrivals = yield from children.cancel([run], _cancelled(values), now)
    if not arrivals:
        arrivals = yield from inbox.send_all([NewItem(run, "cancel")], now)
        yield from rounds.end_if_never_begun(run, _cancelled(values), now)
    return arrivals


def terminate(run: str, values: Values, now: float) -> Transaction[bool]:
    """End a run by force, free its permits, cancel its children and notify its parent.

    Return False if the run had already ended.
    """
    yield from require_readable(run)
    ending = _cancelled(values)._replace(reason=TERMINATED)
    is_round = yield from rounds.prepare_termination(run, ending, now)
    if not (yield from commands.terminate(run, ending, now, keeps_inbox=is_round)):
        return False
    grants = yield from permits.give_back_all(run, now)
    yield from _send_permits(grants, values, now)
    yield from children.cancel_all(run, _cancelled(values), now)
    yield from children.notify_parents([run], ending.body, now)
    return True


def _send_permits(
    grants: list[permits.Grant], values: Values, now: float
) -> Transaction[list[StoredItem]]:
    items = [
        NewItem(run, "signal", permit_signal(name, ticket), permit_body(values, usable_at))
        for run, name, ticket, usable_at in grants
    ]
    return (yield from inbox.send_all(items, now))
