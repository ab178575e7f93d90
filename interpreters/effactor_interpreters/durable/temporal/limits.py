"""`Limit` on Temporal: permits are kept in the `store=` database, and granted with a signal.

Temporal has no semaphore, and no transaction can span the store and Temporal. So a step commits
first, and signals afterwards. In the background, each worker resends lost signals and revokes
leaked permits.

Invariants:

* A grant is signalled at least once. It is marked as sent only after its signal, and any worker
  resends unmarked grants. A failed signal does not fail the step, which belongs to another run.
* A ticket is valid while the workflow that requested it is open and has not returned it. An
  invalid ticket loses its permit once another run waits for it. Tickets become invalid when a run
  is terminated, or when a paused worker takes a ticket again after its return. The request is in
  the history before the ticket is in the store, so a valid ticket never looks invalid.
* Within one store, each namespace has its own limits, and so do the runs on SQL. Otherwise a worker
  would not find the other runs, and would revoke their permits.

Rejected: a workflow for each limit, whose history would bound the rate of all runs.
"""

import asyncio
import time
from collections.abc import Container, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Final, final

from effactor._internal.quoting import error_text, quoted
from effactor.coordination._limit import Limit
from effactor_interpreters.durable.machine.own_permits import (
    OwnWaits,
    QueuedTicket,
    own_waits,
    queued_tickets,
)
from effactor_interpreters.durable.performing import permits
from effactor_interpreters.durable.performing.performer import LOG, StepOutcome
from effactor_interpreters.durable.performing.run_steps import (
    PermitStep,
    ReturnPermit,
    permit_body,
    permit_signal,
    succeeded,
    taken,
)
from effactor_interpreters.durable.records.formats import RunTooNew
from effactor_interpreters.durable.records.step_errors import StepStuck
from effactor_interpreters.durable.temporal import memo
from effactor_interpreters.durable.temporal.connection import TemporalConnection
from effactor_interpreters.durable.temporal.history import WorkflowReader
from effactor_interpreters.durable.temporal.workflow_state import PERMIT, SignalItem
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.values import Values

# The initial and maximum number of seconds between checks on a run that holds a permit. The
# interval starts short and grows, because most runs return their permits soon.
_FIRST_INTERVAL: Final = 1.0
_MAX_INTERVAL: Final = 30.0


def run_of(key: str) -> str:
    """Extract the run id from a step key, which has the form "run/label/position"."""
    return key.rsplit("/", 2)[0]


def no_store_error(step: PermitStep) -> StepStuck:
    """Return the error for using a `Limit` on a worker without a `store=`."""
    return StepStuck(
        f"it uses {step.limit!r}, whose permits Temporal cannot keep; give the Durable of each "
        'worker the same store="postgresql://..."'
    )


@dataclass(slots=True)
class _WatchedHolder:
    """A worker's schedule for checking that a permit's holder is still alive.

    Attributes:
        due: The time of the next check, by the monotonic clock.
        interval: The seconds between the previous check and the next.
        execution: The holder's Temporal run id, once its history has confirmed the permit.
    """

    due: float
    interval: float
    execution: str | None = None


@final
class StoredLimits:
    """One worker's access to the limits of its namespace."""

    def __init__(self, database: Database, connection: TemporalConnection, values: Values) -> None:
        self._database = database
        self._connection = connection
        self._values = values
        # The tab is a safe separator, because limit names and run ids never contain one.
        self._scope = f"temporal://{connection.namespace}\t"
        # When to check that each permit's holder is still alive, by its ticket's row number.
        self._watched: dict[int, _WatchedHolder] = {}

    # ------------------------------------------------------------ taking and returning permits

    async def perform(self, step: PermitStep, key: str) -> StepOutcome:
        """Acquire or release a permit.

        If this raises `StoreFailed`, the caller should retry the step.
        """
        run = run_of(key)
        request = permits.PermitRequest(
            step.limit, self._scope + run, key, time.time(), self._scope
        )
        if isinstance(step, ReturnPermit):
            if run_of(step.ticket) != run:
                raise StepStuck(f"it returns the permit {quoted(step.ticket)} of another run")
            give_back = partial(permits.give_back, request, step.ticket, was_used=step.was_used)
            await self._announce(await self._database.write(give_back, is_repeatable=True))
            return succeeded(self._values, None)
        take = partial(permits.take, request)
        usable_at, grants = await self._database.write(take, is_repeatable=True)
        await self._announce(grants)
        # If the ticket already has a permit, this step's outcome tells the run. Mark the run as
        # notified, so that no worker sends it a signal as well.
        if usable_at:
            await self._mark_announced(key)
        outcome = taken(self._values, key, usable_at)
        if usable_at is not None or step.per:
            return outcome
        queued = QueuedTicket(request.run, self._scope + step.limit_name, key)
        waits = await self._own_waits(run, [queued])
        return outcome._replace(own_permit_reason=waits.behind_ancestors.get(queued, ""))

    async def own_permit_reason(self, run: str) -> str:
        """Return why *run* may be waiting for its own permit, or "" if it is not."""
        stored_run = self._scope + run
        queued = await self._database.read(partial(queued_tickets, [stored_run]))
        if not queued:
            return ""
        waits = await self._own_waits(run, queued)
        return waits.reasons_by_run().get(stored_run, "")

    async def _own_waits(self, run: str, queued: list[QueuedTicket]) -> OwnWaits:
        ancestors: list[str] = []
        # The chain ends early if Temporal has deleted an ancestor, which then awaits nothing.
        with suppress(LookupError):
            workflow = await self._connection.describe(run)
            while workflow.parent_id and memo.AWAITED in workflow.raw_info.memo.fields:
                workflow = await self._connection.describe(
                    workflow.parent_id, workflow.parent_run_id
                )
                if not workflow.is_open:
                    break
                ancestors.append(self._scope + workflow.id)
        by_run = {self._scope + run: sorted(ancestors)}
        return await self._database.read(partial(own_waits, queued, by_run, self._scope))

    async def resize(self, limit: Limit) -> None:
        """Store the size that the current code gives *limit*, on behalf of a waiting run."""
        resize = partial(permits.resize, limit, self._scope)
        await self._announce(await self._database.write(resize, is_repeatable=True))

    async def waits(self) -> permits.LimitWaits:
        """Return how many requests are waiting for a permit, and the longest wait."""
        return await self._database.read(partial(permits.waits, time.time(), self._scope))

    async def _announce(self, grants: Sequence[permits.Grant]) -> None:
        """Signal each run that has got a permit. `keep_repairing` deals with any failures."""
        for grant in grants:
            try:
                await self._signal(grant)
            except LookupError, StoreFailed:
                continue

    async def _signal(self, grant: permits.Grant) -> None:
        name = permit_signal(grant.limit_name.removeprefix(self._scope), grant.ticket)
        item = SignalItem(name, permit_body(self._values, grant.usable_at))
        async with self._connection.workflow(run_of(grant.ticket)) as handle:
            await handle.signal(PERMIT, item.payload())
        await self._mark_announced(grant.ticket)

    async def _mark_announced(self, ticket: str) -> None:
        mark = partial(permits.mark_announced, ticket)
        await self._database.write(mark, is_one_statement=True, is_repeatable=True)

    # ------------------------------------------------------------ recovering abandoned permits

    async def keep_repairing(self) -> None:
        """Periodically resend lost signals and revoke leaked permits, until cancelled."""
        has_failed = False
        while True:
            await asyncio.sleep(_FIRST_INTERVAL)
            try:
                await self._repair_all()
            except StoreFailed as error:
                if not has_failed:
                    LOG.warning("lost permits are not returned while the store fails: %s", error)
                has_failed = True
            else:
                has_failed = False

    async def prune(self, ended_runs: Container[str]) -> None:
        """Revoke any permits that *ended_runs* still hold, and delete unused rate limits."""
        for grant in await self._database.read(permits.holders):
            is_ours = grant.limit_name.startswith(self._scope)
            if is_ours and run_of(grant.ticket) in ended_runs:
                await self._revoke(grant)
        while await self._database.write(partial(permits.delete_idle, time.time())):
            pass

    async def _repair_all(self) -> None:
        holders = await self._database.read(partial(permits.holders_to_watch, self._scope))
        now = time.monotonic()
        self._watched = {
            holder.number: self._watched.get(holder.number)
            or _WatchedHolder(now + _FIRST_INTERVAL, _FIRST_INTERVAL)
            for holder in holders
        }
        for holder in holders:
            watched = self._watched[holder.number]
            if watched.due > now:
                continue
            watched.interval = min(2 * watched.interval, _MAX_INTERVAL)
            watched.due = now + watched.interval
            try:
                await self._repair(holder, watched)
            except RunTooNew:
                continue  # leave this permit to a worker with a newer effactor release
            except Exception as error:
                # A codec may raise anything, and we must still check the other holders.
                text = "the permit %s could not be checked, and will be checked again: %s"
                LOG.warning(text, quoted(holder.grant.ticket), error_text(error))

    async def _repair(self, holder: permits.PermitHolder, watched: _WatchedHolder) -> None:
        if not await self._is_valid(holder.grant.ticket, watched):
            await self._revoke(holder.grant)
        elif not holder.is_announced:
            await self._signal(holder.grant)

    async def _is_valid(self, ticket: str, watched: _WatchedHolder) -> bool:
        try:
            reader = await WorkflowReader.of(self._connection, run_of(ticket))
        except LookupError:
            return False
        if not reader.description.is_open:
            return False
        # Reading the history is expensive, so we verify each ticket row only once per workflow
        # execution. A ticket that is returned and taken again gets a new row, and so a new check.
        if watched.execution != reader.description.run_id:
            await reader.check_format()
            state = await reader.workflow_state()
            if ticket not in state.tickets:
                return False
            # Cache that the ticket is valid, unless a step is returning its permit right now. That
            # step may already have deleted the ticket's row, and a delayed worker may then have
            # inserted the row again. No step would delete the second row, so if we cached it as
            # valid, its permit would never be freed.
            if all(step.returned_ticket != ticket for step in state.in_flight.values()):
                watched.execution = reader.description.run_id
        return True

    async def _revoke(self, invalid: permits.Grant) -> None:
        """Revoke a permit, and grant it to the next waiting run that has not ended."""
        revoked = [invalid]
        while revoked:
            revoke = partial(permits.revoke, revoked.pop(), time.time())
            for grant in await self._database.write(revoke, is_repeatable=True):
                try:
                    await self._signal(grant)
                except LookupError:
                    revoked.append(grant)
