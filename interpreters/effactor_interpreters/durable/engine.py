"""`Engine`: stores and performs the runs of a `Durable`, either on SQL or on Temporal."""

import asyncio
import logging
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from effactor._internal.quoting import failure_text, quoted
from effactor._internal.shown_errors import without_secrets
from effactor.actors._errors import AskFailed
from effactor.programs._signals import is_reserved
from effactor.topics._errors import Undecodable
from effactor_interpreters.durable.performing.performer import LOG, Performer
from effactor_interpreters.durable.performing.run_steps import EngineStep
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.steps import DurableStep, JournalName
from effactor_interpreters.fibers.context.variables import using_values
from effactor_interpreters.fibers.synchronous import error_of
from effactor_interpreters.runtime.system.run_status import LISTED_WAITS, RunStatus, State
from effactor_interpreters.storage.values import Values, shown

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.held_exceptions import (
        HeldException,
        Repair,
    )
    from effactor_interpreters.durable.machine.state_machine import Machine
    from effactor_interpreters.durable.performing.permits import LimitWaits
    from effactor_interpreters.durable.pruning import Pruned
    from effactor_interpreters.durable.records.inbox_messages import StoredMessage
    from effactor_interpreters.durable.records.programs import ProgramCall
    from effactor_interpreters.storage.store import Store
    from effactor_interpreters.storage.user_connections import UserConnection


# Decoding these types can take quadratic time, because it may divide huge numbers or insert many
# keys that have the same hash.
_COSTLY_TO_DECODE: Final = re.compile(
    r'"\$(?:Fraction|range|set|frozenset|dict|frozendict|OrderedDict|Counter|defaultdict)"'
)
# The maximum length, in characters, of a progress value that we decode even though it matches
# `_COSTLY_TO_DECODE`.
_LONGEST_COSTLY_PROGRESS: Final = 64 << 10


def with_exception(status: RunStatus, held: HeldException) -> RunStatus:
    """Return a copy of *status* that shows the run as stuck at the exception *held*."""
    return replace(
        status,
        state="stuck",
        reason=held.reason,
        traceback=held.traceback,
        step=held.step,
        step_key=held.key,
        limits=tuple(held.limits),
        children=tuple(held.children),
    )


class RunFilter(NamedTuple):
    """The filter arguments of `Durable.runs`. See that method for their meaning."""

    state: State | None = None
    program: str | None = None
    prefix: str = ""
    since: datetime | None = None
    after: RunStatus | None = None
    limit: int | None = None


class StartedRun(NamedTuple):
    """The result of `Engine.start`: the new run, or the run that already had the id.

    Attributes:
        text: The run's program call, formatted for display.
        digest: The hash of that call.
        has_failed: Whether the run has already ended as failed.
    """

    text: str
    digest: str
    has_failed: bool = False


class PendingSignal(NamedTuple):
    """A signal that has not reached its run's journal yet. It was stored at the time *at*."""

    name: str
    body: str
    at: float


class StoredTimers(NamedTuple):
    """When a run's timers are due, according to the code that has last continued the run.

    Attributes:
        due_times: In seconds since 1970, the earliest first.
        is_complete: If False, the run may have further timers, which are due no earlier. A run of
            format 6 may also have earlier ones.
        wake: A time before which no timer is due, or None.
    """

    due_times: Sequence[float]
    is_complete: bool
    wake: float | None

    @classmethod
    def of_waits(cls, listed: Sequence[float | None], wake: float | None) -> StoredTimers:
        """*listed* has the due time of each wait that the run's status lists, or None."""
        due_times = sorted(due for due in listed if due is not None)
        return cls(due_times, len(listed) < LISTED_WAITS, wake)


class RunSnapshot(NamedTuple):
    """The stored data of an unfinished run, which `Durable.check` replays.

    Attributes:
        journal: The run's events.
        timers: None if the run is stuck, because its timeouts restart when it continues.
        signals: The signals that have not reached the journal yet, the oldest first.
        checkpoint_prefix: What precedes the run's id in the table of checkpoints.
        checkpoints_since: The checkpoints from before this time belong to an earlier journal.
    """

    journal: Sequence[JournalEvent]
    timers: StoredTimers | None
    signals: Sequence[PendingSignal] = ()
    checkpoint_prefix: str = ""
    checkpoints_since: float = 0.0


class PendingRound(NamedTuple):
    """The stored values that the next round of a run will need, for `Durable.check`.

    A round is a run that `signal(..., start=)` starts under a reused id.

    Attributes:
        call: The latest `start=` argument. It is None if no round is running, because the next
            signal then supplies its own `start=`.
        signals: The encoded values of the signals that are waiting while no round is running.
    """

    run: str
    call: ProgramCall | None
    signals: Sequence[str]


class Engine(Protocol):
    """Stores runs, and performs them while it is open.

    A method that takes a run id raises `LookupError` if the run does not exist. Each method raises
    `StoreFailed` if the file or server cannot be used.

    Attributes:
        suspensions: How often `suspend_callers` was called. A caller notes this number when it
            begins, so that it also notices a suspension that comes before it waits.
    """

    suspensions: int

    @property
    def default_store(self) -> Store | None:
        """The store for persistent actors, unless the `Durable` or its system specifies one."""
        ...

    async def open(self, actors: Store | None) -> None:
        """Start performing runs. *actors* is the store that holds the persistent actors."""

    async def suspend(self, grace_period: float) -> None:
        """Stop starting steps, give running steps *grace_period* seconds, and cancel the rest."""

    def interrupt(self) -> None:
        """Stop starting steps, and cancel the running steps immediately."""

    async def close(self, *, is_orderly: bool) -> None:
        """Give up this process's runs, so that other processes can take them over.

        The caller must call `suspend` before this method. If *is_orderly* is false, the shutdown
        counts as a crash.
        """

    def suspend_callers(self) -> None:
        """Raise `RunSuspended` in the calls that have begun, instead of letting them wait."""

    def machines(self) -> list[Machine]:
        """List the state machines of the runs that are in memory. This method is thread-safe."""
        ...

    async def journal_name(self) -> JournalName:
        """Return a name that distinguishes this engine's runs from the runs of other services."""
        ...

    async def start(
        self, run: str, call: ProgramCall, connection: UserConnection | None = None
    ) -> StartedRun:
        """Start a run, unless a run with this id exists.

        If *connection* is given, the run is stored in the caller's open transaction.
        """
        ...

    async def result(self, run: str, since: int) -> str:
        """Wait for the run to end, and return its encoded outcome.

        Raise `RunStuck` if the run is stuck, or `RunSuspended` if the engine is suspended first.
        *since* is the value of `suspensions` when the user's call began.
        """
        ...

    async def repair(self, run: str, repair: Repair) -> None:
        """Resume or fail a stuck run. Raise `ValueError` if the run's state does not allow that."""

    async def signal(
        self,
        run: str,
        name: str,
        body: str,
        key: str | None = None,
        link: str = "",
        connection: UserConnection | None = None,
    ) -> bool:
        """Store a signal for a run. Return False if the run ended before the signal was stored.

        A second signal with the same *key* is ignored. *link* identifies the sender's tracing span,
        and is stored in the event's `detail`. *connection* works as in `start`.
        """
        ...

    async def put_in_inbox(self, run: str, message: StoredMessage) -> bool:
        """Store a message for an inbox of `free_inbox`. The run drops it if it is a repetition.

        Return False if the run has ended or does not exist, or we know that the inbox is closed.
        """
        ...

    async def first_message(self, run: str, link: str) -> StoredMessage | None:
        """Find the first message with this *link*, since the run's start or its last `Again`."""
        ...

    async def cancel(self, run: str) -> bool:
        """Store a request to cancel the run.

        Return False if the run has already ended. See `StoredState` for the errors that this
        raises.
        """
        ...

    async def terminate(self, run: str) -> bool:
        """End a run as cancelled, without running its finalizers.

        Return False if the run had already ended.
        """
        ...

    async def status(self, run: str) -> RunStatus: ...

    async def statuses(self, selection: RunFilter) -> list[RunStatus]:
        """Return the status of each selected run, in the order of their start."""
        ...

    async def counts(self) -> dict[str, int]:
        """Count the runs that are running, and those that are stuck."""
        ...

    async def due_ages(self) -> dict[str, float]:
        """For each workflow, return how many seconds its oldest due run has waited for a worker.

        An engine that cannot distinguish workflows returns a single entry, with an empty name.
        """
        ...

    async def runs_without_worker(self) -> dict[str, int]:
        """For each workflow that has no live worker, count the runs in the state "running".

        An engine that cannot know this returns an empty dict.
        """
        ...

    async def signals_without_round(self) -> dict[str, int]:
        """For each workflow, count the signals that wait although their id has no round."""
        ...

    async def pending_rounds(self) -> list[PendingRound]:
        """List the runs created by `signal(..., start=)` that might start again under their id."""
        ...

    async def limit_waits(self) -> LimitWaits:
        """Return how many requests are waiting for a `Limit` permit, and the longest wait."""
        ...

    async def stuck_permits(self) -> int:
        """Count the permits that stuck runs hold."""
        ...

    async def unfinished_ids(self) -> list[str]:
        """List the runs that are running or stuck; the oldest first."""
        ...

    async def snapshot(self, run: str) -> RunSnapshot | None:
        """Read the run's journal and pending signals, or return None if the run has ended.

        Raise `RunStuck` if the stored data cannot be read.
        """
        ...

    async def ended_journal(self, run: str) -> Sequence[JournalEvent] | None:
        """Read the journal of a run, with its "end" event, or return None if the run is unfinished.

        Raise `RunStuck` if the stored data cannot be read.
        """
        ...

    async def prune(self, seconds: float, store: Store | None) -> Pruned:
        """Delete the runs that ended more than *seconds* ago.

        Also delete the old replies of the persistent actors in *store*.
        """
        ...


async def replay_cooperatively(slices: Iterator[None], turn: asyncio.Lock) -> None:
    """Run a replay to its end, and yield to the event loop after each slice of work.

    Replays that share the lock *turn* alternate, so that only one slice runs per loop iteration.
    """
    while True:
        async with turn:
            try:
                next(slices)
            except StopIteration:
                is_finished = True
            else:
                is_finished = False
            # Sleep while we hold the lock. Otherwise every concurrent replay would run a slice in
            # the same iteration of the event loop.
            await asyncio.sleep(0)
        if is_finished:
            return


def check_open_steps(machine: Machine, performer: Performer) -> None:
    """Raise `RunStuck` if the current code cannot perform one of the run's unfinished steps.

    For example, a deployment may have removed the actor class that the step needs.
    """
    for step in machine.open_steps():
        reason = performer.why_not_performable(step.operation)
        if reason is not None:
            raise machine.stuck_at(step, reason, is_resumable=False)


def may_succeed_later(step: DurableStep, performer: Performer) -> bool:
    """Return whether *step*, which has raised `StepStuck`, is worth repeating with the same code.

    It is if the cause may lie in stored data, such as an actor's state.
    """
    if isinstance(step.operation, EngineStep):
        return False
    return performer.why_not_performable(step.operation) is None


def decode_progress(body: str | None, values: Values) -> object:
    """Return the value for `RunStatus.progress`."""
    if body is None:
        return None
    if len(body) > _LONGEST_COSTLY_PROGRESS and _COSTLY_TO_DECODE.search(body):
        return shown(body)
    try:
        return values.loads(body)
    except Undecodable:
        return shown(body)


def not_open_error(where: str) -> RuntimeError:
    """Make the error for a call that needs an open `Durable`."""
    return RuntimeError(
        f'{where}: this Durable is not open; call it inside of "async with ActorSystem() as '
        'system, Durable(system, ...) as durable"'
    )


def report_failure(machine: Machine, *, is_awaited: bool) -> None:
    """Log the error with its traceback, if the run has failed.

    We skip the log if a caller is waiting for the result (*is_awaited*) and the program has named
    this error, because the caller will handle it. `refine(Exception)` names no error.
    """
    if machine.ending is None or machine.ending.state != "failed":
        return
    assert machine.outcome is not None
    error = error_of(machine.outcome)
    with machine.values.naming_shared():
        traceback = without_secrets(error) if isinstance(error, BaseException) else None
        reason = failure_text(error)  # unlike the stored reason, it has no text of a plain value
    is_unexpected = machine.has_failed_unexpectedly
    if is_awaited and not is_unexpected:
        return
    level = logging.ERROR if is_unexpected or isinstance(error, AskFailed) else logging.WARNING
    text = "the run %s has failed: %s"
    trace_id = "" if machine.trace is None else machine.trace.trace_id()
    if trace_id:
        text += f" (trace_id={trace_id})"
    # Log inside the run's trace, because log handlers and filters may read the current span.
    with using_values({} if machine.trace is None else machine.trace.values()):
        LOG.log(level, text, quoted(machine.run), reason, exc_info=traceback)


def report_repetition(run: str, step_text: str, key: str) -> None:
    """Log that a step runs again, because its earlier attempt stored no outcome."""
    text = "the run %s repeats the step `%s` with the same key, %s; it may have had its effect"
    LOG.info(text, quoted(run), step_text, key)


def report_unread(run: str, signals: Sequence[str]) -> None:
    """Warn that a run has ended with unread signals. *signals* holds their names."""
    texts = [f"signal {quoted(name)}" for name in signals if not is_reserved(name)]
    if texts:
        LOG.warning("the run %s has ended without receiving %s", quoted(run), quoted(texts))
