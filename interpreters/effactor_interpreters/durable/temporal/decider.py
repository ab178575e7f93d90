"""`Decider`: feeds a run's inbox to its state machine, and tells the workflow what to do next.

Invariants:

* Outcomes, signals and the cancellation are delivered before due timers.
* Under `run_free`, no timer can fire while a step blocks the loop. So here, a due timer waits for a
  step whose heartbeats show that it is queued or blocking. After a downtime, timers come first.
* The end of a cancelled step is delivered only when its activity has ended.
* A run is stuck as long as one of its steps cannot be performed. No timer fires meanwhile.
* An uncaught exception is stored with its event. Later items wait in the inbox.
* An effect whose outcome cannot be stored is repeated only by a worker that was started later.
"""

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor._internal.quoting import quoted
from effactor.programs._runs import other_call_error
from effactor.programs._signals import is_reserved
from effactor.topics._errors import Unencodable
from effactor_interpreters.durable.engine import (
    may_succeed_later,
    replay_cooperatively,
    report_repetition,
)
from effactor_interpreters.durable.machine.held_exceptions import CodeMismatch, RunRaised
from effactor_interpreters.durable.machine.state_machine import Machine
from effactor_interpreters.durable.performing.performer import LOG, StepOutcome
from effactor_interpreters.durable.performing.run_steps import (
    CancelRun,
    ReturnPermit,
    StartRun,
    TakePermit,
    compares_call,
    died,
    run_to_start,
    succeeded,
)
from effactor_interpreters.durable.records.events import JournalEvent, Reaction, is_success
from effactor_interpreters.durable.records.formats import format_of
from effactor_interpreters.durable.records.step_errors import StepStuck
from effactor_interpreters.durable.records.steps import DurableStep
from effactor_interpreters.durable.step_codec import StepCodec
from effactor_interpreters.durable.temporal import memo
from effactor_interpreters.durable.temporal.checkpoints import record_resume
from effactor_interpreters.durable.temporal.children import ChildOrder
from effactor_interpreters.durable.temporal.connection import TemporalConnection
from effactor_interpreters.durable.temporal.history import PendingStep, WorkflowReader
from effactor_interpreters.durable.temporal.limits import StoredLimits
from effactor_interpreters.durable.temporal.run_format import (
    check_format,
    format_of_call,
)
from effactor_interpreters.durable.temporal.task_size import with_progress_that_fits
from effactor_interpreters.durable.temporal.workflow_state import (
    IN_JOURNAL,
    START,
    CancelItem,
    DecidedEvent,
    RepairItem,
    SignalItem,
    StartItem,
    StepItem,
    StepOrder,
    WorkflowDecision,
    WorkflowItem,
    WorkflowState,
)
from effactor_interpreters.runtime.system.run_status import listed_unread
from effactor_interpreters.storage.database import Database

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.environment import Environment

# The number of worker deaths during one step at which we mark the run as stuck.
_MAX_LOSSES: Final = 5
# Limits the total size of a run's pending steps. Temporal allows 2,000 pending activities, and
# `task_size` explains its limits on bytes. We can raise this limit and the next if Temporal raises
# its defaults:
# https://docs.temporal.io/workflow-execution/limits
_MAX_BYTES_IN_FLIGHT: Final = 1_800_000
_MAX_CHILDREN: Final = 2_000  # Temporal's limit on a workflow's unfinished children
# The maximum number of decisions for which we postpone a due timer, so that the program's new steps
# can start first.
_MAX_TIMER_DELAYS: Final = 100
# The seconds that a step or its outcome may wait for a worker before we assume that the workers
# were down.
_DOWNTIME: Final = 10.0
# The shortest and longest time, in seconds, by which we postpone a due timer that must wait for a
# step. We avoid checking too often, because each check adds events to Temporal's history.
_SHORTEST_HOLD: Final = 0.1
_LONGEST_HOLD: Final = 30.0
_MAX_ERRORS: Final = 1000  # how many step exceptions we keep in memory for their tracebacks


class HeldRun(NamedTuple):
    """A run that is stuck at an exception.

    Attributes:
        permits: How many `Limit` permits it holds.
        decided_at: The time of the decision that left it stuck.
    """

    permits: int
    decided_at: float


@final
@dataclass(eq=False)
class WorkerState:
    """State that a worker's deciders and steps share. Use it only on the actor system's loop.

    Attributes:
        environment: The programs and settings.
        connection: The client for the worker's task queue.
        step_codec: Encodes and decodes steps.
        opened_at: When the worker was started.
        limits: The permits in the worker's `store=`; None without a store.
        database: The database of the worker's `store=`, or None.
        refused: The keys of the steps that this code cannot perform.
        errors: Recent exceptions by step key. We keep them because tracebacks cannot be stored.
        stuck: The runs that are known to be stuck at an exception, by id.
        replay_lock: A lock that lets only one replay advance in each iteration of the event loop.
    """

    environment: Environment
    connection: TemporalConnection
    step_codec: StepCodec
    opened_at: float
    limits: StoredLimits | None
    database: Database | None = None
    refused: set[str] = field(default_factory=set[str])
    errors: dict[str, BaseException] = field(default_factory=dict[str, BaseException])
    stuck: dict[str, HeldRun] = field(default_factory=dict[str, HeldRun])
    replay_lock: asyncio.Lock = field(default_factory=asyncio.Lock)

    def remember_error(self, key: str, error: BaseException) -> None:
        """Keep a step's exception, so that the program can later get it with its traceback.

        The cache is bounded, because another worker may process the outcome instead.
        """
        self.errors[key] = error
        if len(self.errors) > _MAX_ERRORS:
            del self.errors[next(iter(self.errors))]


@dataclass(slots=True)
class _Orders:
    """The steps and the children that one decision starts. *children* is keyed by run id."""

    steps: list[StepOrder] = field(default_factory=list[StepOrder])
    children: dict[str, ChildOrder] = field(default_factory=dict[str, ChildOrder])


@final
class Decider:
    """Makes the decisions for one workflow, and caches its state machine between decisions.

    Attributes:
        run: The run's id.
        machine: None before the first decision, and after an error.
        raised: Set if the last decision has made the run stuck at a new exception.
    """

    def __init__(self, run: str, worker: WorkerState, *, is_silent: bool = False) -> None:
        self.machine: Machine | None = None
        self.raised: RunRaised | None = None
        self.run: Final = run
        self._worker = worker
        self._is_silent = is_silent
        # The sequence number and the time of this decider's last decision. If they don't match the
        # workflow's latest decision, another decider has run since, and our state machine is out of
        # date.
        self._decisions = 0
        self._decided_at = 0.0
        self._steps: dict[str, DurableStep] = {}  # the unfinished steps, by position
        # The positions of the cancelled steps whose end we have not yet reported to the machine.
        self._stopping: list[str] = []
        # Maps the number of each new event to the id of the inbox item that caused it.
        self._sources: dict[int, str] = {}
        self._fed: list[str] = []  # the ids of the inbox items that this decision has processed
        # The ids of the children that this decision cancels.
        self._cancelled_children: list[str] = []

    def close(self) -> None:
        """Discard the state machine, without running any finalizer."""
        if self.machine is not None:
            self.machine.close()
        self.machine = None

    async def decide(
        self, state: WorkflowState, now: float, *, was_stuck: bool = False
    ) -> WorkflowDecision:
        """Process the whole inbox, and return what the workflow should do next.

        Raise `RunStuck` if this code cannot continue the run. *was_stuck* means that earlier code
        could not continue it, so its timeouts must restart.
        """
        self.raised = None
        self._cancelled_children = []
        try:
            await self._record_resume(state, now)
            machine = await self.feed(state, now)
            if was_stuck:
                machine.continue_after_stuck(now)
            is_held = await self._are_timers_held(machine, state, now)
            if not is_held:
                for timer in machine.timers.due_by(now):
                    machine.fire(timer, now)
            decision = self._conclude(machine, state, now, is_held=is_held)
            decision = with_progress_that_fits(decision)
        except RunRaised as raised:
            decision = self._hold(raised, state, now)
            self.close()
        except BaseException:
            self.close()
            raise
        if decision.held is None:
            self._worker.stuck.pop(self.run, None)
        else:
            self._worker.stuck[self.run] = HeldRun(len(decision.held.limits), now)
        self._decisions = state.decisions + 1
        self._decided_at = now
        return decision

    async def _record_resume(self, state: WorkflowState, now: float) -> None:
        """If an operator has resumed a step before a new checkpoint, let it pass that stop."""
        item = state.resumed_stop()
        worker = self._worker
        if item is not None and worker.database is not None:
            await record_resume(worker.connection, worker.database, self.run, item, now)

    # ------------------------------------------------------------ feeding events to the program

    async def feed(self, state: WorkflowState, now: float) -> Machine:
        """Bring the machine up to date with the journal and the inbox, or raise `RunStuck`."""
        check_format(self.run, state.format)
        machine = self.machine
        self._sources = {}
        self._fed = []
        if machine is None or not self._is_up_to_date(state):
            machine = await self._replay(state, now)
        refusals = await self._refused_starts(state)
        for item_id, item in state.inbox.items():
            number = machine.next_number
            self._sources[number] = item_id
            self._fed.append(item_id)
            if isinstance(item, SignalItem):
                machine.signal(item.name, item.body, now, item.link, is_foreign=item.is_foreign)
            elif isinstance(item, CancelItem):
                machine.cancel(now)
            elif item_id in refusals:
                self._sources[number] = ""  # the event has another body than the item
                machine.complete(item_id, refusals[item_id], now)
            elif isinstance(item, StepItem) and _is_outcome(state, item):
                self._complete(machine, item, now)
            # If the event number has not advanced, the state machine ignored this inbox item. So do
            # not record the item as the source of an event.
            if machine.next_number == number:
                del self._sources[number]
        self._update_steps(machine)
        for step in self._steps.values():
            if step.position in state.inbox:
                self._check_repetition(machine, step, state)
        return machine

    async def _refused_starts(self, state: WorkflowState) -> dict[str, StepOutcome]:
        """Return the outcome of each `free_start` whose id belongs to another call, by position."""
        refusals: dict[str, StepOutcome] = {}
        for item in list(state.inbox.values()):
            if not isinstance(item, StepItem) or item.unstarted is None:
                continue
            step = self._steps.get(item.position)
            if step is None or not compares_call(step) or not _is_outcome(state, item):
                continue
            with suppress(LookupError):  # the other run was deleted meanwhile
                other = await self._worker.connection.describe(item.unstarted.id)
                if item.unstarted.call.differs_from(await other.memo_value(memo.DIGEST, "")):
                    values = self._worker.environment.programs.values
                    refusals[item.position] = died(values, other_call_error(other.id))
        return refusals

    def _is_up_to_date(self, state: WorkflowState) -> bool:
        if state.last is None or START in state.inbox:
            return False
        return state.decisions == self._decisions and state.last.at == self._decided_at

    async def _replay(self, state: WorkflowState, now: float) -> Machine:
        self.close()
        self._steps = {}
        self._stopping = []
        journal = _journal_with_commands(state)
        start = state.inbox.get(START)
        if isinstance(start, StartItem):
            journal = [JournalEvent(0, now, "start", start.name, body=start.body)]
            self._sources[0] = START
            self._fed.append(START)
        environment = self._worker.environment
        # Assign the machine before the replay, because `_hold` needs it if the replay raises.
        self.machine = Machine(self.run, environment, journal, is_silent=self._is_silent)
        await replay_cooperatively(self.machine.replay(), self._worker.replay_lock)
        self._update_steps(self.machine)
        return self.machine

    def _complete(self, machine: Machine, item: StepItem, now: float) -> None:
        step = self._steps.get(item.position)
        error = None if step is None else self._worker.errors.pop(step.key, None)
        traceback = item.traceback if error is None else ""
        machine.complete(item.position, StepOutcome(item.body, error, traceback), now)

    def _update_steps(self, machine: Machine) -> None:
        self._stopping += machine.take_cancelled()
        self._steps = {
            position: step for position, step in self._steps.items() if machine.is_open(position)
        }
        self._steps |= {step.position: step for step in machine.take_steps()}

    def _check_repetition(self, machine: Machine, step: DurableStep, state: WorkflowState) -> None:
        """Raise `RunStuck` if *step* ended without an outcome, and must not be started again."""
        item = _item_of_open_step(state, step.position)
        if item is None:
            return
        performer = self._worker.environment.performer
        reason = performer.why_not_performable(step.operation)
        if reason:
            raise machine.stuck_at(step, reason, is_resumable=False)
        if item.fate == "unstorable" and self._worker.opened_at <= item.at:
            raise machine.stuck_at(step, item.body, is_resumable=False)
        if item.fate == "refused" and step.key in self._worker.refused and not _is_retried(state):
            raise machine.stuck_at(step, item.body, is_resumable=may_succeed_later(step, performer))
        if _losses(state, item) >= _MAX_LOSSES:
            raise machine.stuck_at(
                step,
                f"its worker was lost {_MAX_LOSSES} times during the step `{step.outline}`, which "
                "may be the cause; fix that before you resume the run",
                is_resumable=True,
            )

    # ------------------------------------------------------------ timers

    async def _are_timers_held(self, machine: Machine, state: WorkflowState, now: float) -> bool:
        due = machine.timers.next_due()
        if due is None or due > now:
            return False
        ended = [item for item in state.inbox.values() if isinstance(item, StepItem)]
        # A due timer normally waits until new steps have started. That imitates `run_free`, where
        # timers can fire only when a step yields to the event loop. `had_turn` means that the timer
        # need not wait: either a step that just ended has yielded, or the workers were down for a
        # while.
        had_turn = any(item.has_waited or item.at < now - _DOWNTIME for item in ended)
        waits_for_new_steps = not had_turn and _timer_delays(state) < _MAX_TIMER_DELAYS

        running = [
            position
            for position in self._steps
            if position in state.in_flight and position not in state.inbox
        ]
        has_timely_steps = not all(map(machine.is_late, self._steps.keys() - running))
        if has_timely_steps and waits_for_new_steps and (ended or due == now):
            return True
        if not running:
            return False
        # Ask the server whether the running steps have started, and whether they block their event
        # loop.
        reader = await WorkflowReader.of(self._worker.connection, self.run)
        pending = await reader.pending_steps()
        for position in running:
            step = pending.get(position)
            if step is None:
                # The step has ended on the server, but we do not have its outcome yet. Delay the
                # timer if the step started before the timer was due. A step that started later
                # delays it only if `waits_for_new_steps` is set. Otherwise a run that keeps
                # starting steps could delay the timer forever.
                if waits_for_new_steps or state.in_flight[position].started_at <= due:
                    return True
            elif _blocks(step, due) or (waits_for_new_steps and _is_about_to_begin(step, now)):
                return True
        return False

    # --------------------------------------------------------- deciding the workflow's next actions

    def _conclude(
        self, machine: Machine, state: WorkflowState, now: float, *, is_held: bool
    ) -> WorkflowDecision:
        # Loop, because some steps complete immediately, and the program may then start more steps.
        while True:
            self._update_steps(machine)
            number = machine.next_number
            self._end_cancelled(machine, state, now)
            self._cancel_children(machine, now)
            orders = self._orders(machine, state)
            if machine.next_number == number:
                break
        self._report_repetitions(orders.steps, state)
        cancelled = [
            position
            for position, step in state.in_flight.items()
            if position not in self._steps and position not in state.inbox
            if not step.is_cancelled
        ]
        has_ended = machine.outcome is not None
        alarm = None if has_ended else machine.timers.next_due()
        delays = 0
        if is_held and alarm is not None and alarm <= now:
            overdue = now - alarm
            # A timer is due, but is being held back for a step. Check again later, and back off:
            # the more overdue the timer is, the longer we wait.
            hold = min(max(overdue / 2, _SHORTEST_HOLD), _LONGEST_HOLD)
            alarm = now + hold
            delays = _timer_delays(state)
            if orders.steps or orders.children:
                delays += 1
        events = machine.take_events()
        needed_format = format_of(events)
        again = None if machine.again is None else machine.again.with_start_format()
        if again is not None:
            needed_format = max(needed_format, format_of_call(again))
        waits = machine.waits()
        return WorkflowDecision(
            at=now,
            taken=list(state.inbox),
            events=[self._decided_event(event, state) for event in events],
            cancelled=cancelled,
            started=orders.steps,
            children=list(orders.children.values()),
            cancelled_children=self._cancelled_children,
            alarm=alarm,
            timer_delays=delays,
            waits=[wait.describe() for wait in waits],
            unread_names=machine.unread_names(),
            progress=None if machine.progress == state.progress else machine.progress,
            ending=machine.ending,
            again=again,
            unread=[event.number for event in machine.unread()] if has_ended else [],
            waits_only_for_children=machine.waits_only_for_children,
            children_of_waits=[wait.child for wait in waits],
            format=needed_format,
            repeatable_since=machine.repeatable_since(),
        )

    def _hold(self, raised: RunRaised, state: WorkflowState, now: float) -> WorkflowDecision:
        """Return a decision that stores the uncaught exception and cancels the running steps."""
        machine = self.machine
        assert machine is not None
        live = raised.live
        assert live is not None
        if state.is_awaited:
            raised = raised.of_child_run()
        held = raised.held
        is_repaired = isinstance(state.first_command(), RepairItem)
        if state.held is not None and held.is_same_problem(state.held) and not is_repaired:
            held = state.held  # keep the stored exception, which has the step's original traceback
        else:
            self.raised = raised
        # Store the fully processed events, followed by the event that raised the exception. We take
        # the latter from `live`, where it is flagged as having made the run stuck.
        events = [event for event in machine.take_events() if event.is_settled]
        events.append(live.event)
        fed = set(self._fed)
        left = {
            item_id: item
            for item_id, item in state.inbox.items()
            if item_id not in fed and _outlasts_exception(state, item)
        }
        # Cancel the running steps, except for those that are starting a child workflow. Unlike
        # other steps, those could not be repeated when the run continues.
        starts = {child.position for child in state.starting.values()}
        cancelled = [
            position
            for position, step in state.in_flight.items()
            if position not in state.inbox and position not in starts and not step.is_cancelled
        ]
        is_cancelled = any(isinstance(item, CancelItem) for item in left.values())
        return WorkflowDecision(
            at=now,
            taken=[item_id for item_id in state.inbox if item_id not in left],
            events=[self._decided_event(event, state) for event in events],
            cancelled=cancelled,
            started=[],
            children=[],
            cancelled_children=self._cancelled_children,
            # If a cancellation is still in the inbox, ask the workflow to call us again right away.
            # On its own, it calls us only when a new item arrives.
            alarm=now if is_cancelled and held.is_interruptible else None,
            timer_delays=0,
            waits=[],
            unread_names=_unread_names(machine, left.values()),
            progress=None if machine.progress == state.progress else machine.progress,
            ending=None,
            again=None,
            unread=[],
            held=held,
            left=len(left),
            format=format_of(events),
        )

    def _report_repetitions(self, orders: list[StepOrder], state: WorkflowState) -> None:
        for order in orders:
            item = _item_of_open_step(state, order.position)
            if item is None:
                continue
            if item.fate == "lost":
                text = "takeover of a step of the run %s: its last worker is lost"
                LOG.info(text, quoted(self.run))
            report_repetition(self.run, order.text, order.key)

    def _end_cancelled(self, machine: Machine, state: WorkflowState, now: float) -> None:
        """Tell the machine about each cancelled step whose activity has ended."""
        stopping = self._stopping
        self._stopping = []
        for position in stopping:
            if position in state.in_flight and position not in state.inbox:
                self._stopping.append(position)
            else:
                machine.end_cancelled(position, now)

    def _cancel_children(self, machine: Machine, now: float) -> None:
        """Complete each `CancelRun` step right away, and add its child to this decision.

        That is safe because Temporal stores the cancel command together with the decision.
        """
        outcome = succeeded(self._worker.environment.programs.values, None)
        for step in self._steps.values():
            # Check `is_open` each time, because completing one step can make the program cancel
            # another.
            if isinstance(step.operation, CancelRun) and machine.is_open(step.position):
                self._cancelled_children.append(step.operation.child)
                machine.complete(step.position, outcome, now)

    def _orders(self, machine: Machine, state: WorkflowState) -> _Orders:
        """Choose the steps to start. Steps beyond the size limit wait for a later decision."""
        running = {
            position: step
            for position, step in state.in_flight.items()
            if position not in state.inbox
        }
        free_bytes = _MAX_BYTES_IN_FLIGHT - sum(step.size for step in running.values())
        orders = _Orders()
        for step in self._steps.values():
            if step.position in running or not machine.is_open(step.position):
                continue
            order: StepOrder | ChildOrder | None
            try:
                if isinstance(step.operation, StartRun):
                    order = self._child_order(step, state, orders)
                else:
                    order = self._order(step, state)
            except Unencodable as error:
                # The step was accepted when it began, so a deployment has changed the code since.
                reason = f"`{step.outline}` cannot be sent to a worker: {error.reason}"
                raise machine.stuck_at(step, reason, is_resumable=False) from None
            if order is None:
                continue
            free_bytes -= order.size
            if free_bytes < 0:
                break
            if isinstance(order, ChildOrder):
                orders.children[order.id] = order
            else:
                orders.steps.append(order)
        return orders

    def _child_order(
        self, step: DurableStep, state: WorkflowState, orders: _Orders
    ) -> ChildOrder | None:
        """Return the command that starts the child run of a `StartRun` step.

        Return None if we must first wait for another child to start or end.
        """
        # Temporal limits the number of unfinished children. At that limit, we normally wait for a
        # child to end. But children from `free_start` might never end, so if there are no others,
        # report the run as stuck.
        if len(state.children) >= _MAX_CHILDREN and not any(state.children.values()):
            raise CodeMismatch(
                self.run,
                f"{_MAX_CHILDREN} runs of its free_start have not ended, and Temporal allows no "
                "more; it continues when one ends; start fewer before each Again, or start them "
                "from several child runs",
            )
        if len(state.children) + len(state.starting) + len(orders.children) >= _MAX_CHILDREN:
            return None
        try:
            new = run_to_start(step, self._worker.environment.programs)
        except StepStuck as stuck:
            raise CodeMismatch(self.run, str(stuck)) from None
        # Wait if a child with the same id is already being started. Temporal's events identify a
        # start only by that id, so we could not tell the two starts apart.
        if new.id in state.starting or new.id in orders.children:
            return None
        assert isinstance(step.operation, StartRun)
        call = new.call.with_start_format()
        return ChildOrder(
            step.position, new.id, call, step.operation.is_awaited, format_of_call(call)
        )

    def _order(self, step: DurableStep, state: WorkflowState) -> StepOrder:
        operation = step.encoded or self._worker.step_codec.dumps(step.operation)
        lack = self._worker.environment.performer.why_not_performable(step.operation)
        order = StepOrder(
            step.position,
            step.key,
            step.outline,
            operation,
            step.trace,
            step.attempt,
            is_performable=lack is None,
            rejected_results=step.rejected_results,
            has_other_digest=step.has_other_digest,
        )
        if isinstance(step.operation, TakePermit):
            order = order._replace(ticket=step.key)
        elif isinstance(step.operation, ReturnPermit):
            order = order._replace(ticket=step.operation.ticket)
        item = _item_of_open_step(state, step.position)
        if item is None:
            return order
        unstorable_at = item.at if item.fate == "unstorable" else 0.0
        return order._replace(losses=_losses(state, item), unstorable_at=unstorable_at)

    def _decided_event(self, event: JournalEvent, state: WorkflowState) -> DecidedEvent:
        source = self._sources.get(event.number, "")
        if event.number < len(state.journal):
            source = IN_JOURNAL
        # Remove the steps' arguments from the reaction, to stay within Temporal's payload limit.
        # This copy is only for display, and the decision already contains two other copies.
        reaction = Reaction.loads(event.reaction)
        reaction.begun = {
            position: entry._replace(arguments=None) if entry.kind == "step" else entry
            for position, entry in reaction.begun.items()
        }
        # Omit the body if Temporal's history already has it, in an inbox item or an earlier
        # decision.
        body = "" if source else event.body
        return DecidedEvent(source, event._replace(body=body, reaction=reaction.dumps()))


def _journal_with_commands(state: WorkflowState) -> list[JournalEvent]:
    """Return the journal, with any pending `resume`, `fail` or `cancel` applied to it."""
    held = state.held
    answer = state.first_command()
    if held is None or answer is None:
        return state.journal
    journal = list(state.journal)
    verb = answer.repair if isinstance(answer, RepairItem) else "cancel"
    journal[held.event] = held.apply_command(journal[held.event], verb)
    return journal


def _outlasts_exception(state: WorkflowState, item: WorkflowItem) -> bool:
    """Return whether an inbox item should be kept when the run gets stuck at an exception.

    We drop the results of steps that did not succeed. Those steps then run again when the run
    continues, as they do with the SQL engine. We also drop pending `resume` and `fail` commands.
    """
    if isinstance(item, StepItem):
        return _is_outcome(state, item) and is_success(item.body)
    return not isinstance(item, RepairItem)


def _unread_names(machine: Machine, left: Iterable[WorkflowItem]) -> list[str]:
    waiting = [item.name for item in left if isinstance(item, SignalItem)]
    names = machine.unread_names() + [name for name in waiting if not is_reserved(name)]
    return listed_unread(names)


def _item_of_open_step(state: WorkflowState, position: str) -> StepItem | None:
    """Return the inbox item for the step at *position*, unless that step was cancelled.

    When a run restarts with `Again`, a new step may reuse the position of an old, cancelled step.
    """
    item = state.inbox.get(position)
    if isinstance(item, StepItem) and not state.in_flight[position].is_cancelled:
        return item
    return None


def _is_outcome(state: WorkflowState, item: StepItem) -> bool:
    return item.fate == "outcome" and _item_of_open_step(state, item.position) is not None


def _is_retried(state: WorkflowState) -> bool:
    """Return whether to retry the run, because an operator's command or a signal has arrived."""
    is_asked = any(isinstance(item, CancelItem | RepairItem) for item in state.inbox.values())
    return is_asked or bool(state.user_signals())


def _losses(state: WorkflowState, item: StepItem) -> int:
    # `losses` counts the worker crashes during this step. Start again from 0 if the step has made
    # progress by storing a checkpoint.
    losses = 0 if item.has_progress else state.in_flight[item.position].losses
    if item.fate == "lost":
        losses += 1
    if losses >= _MAX_LOSSES and _is_retried(state):
        return 0
    return losses


def _timer_delays(state: WorkflowState) -> int:
    return 0 if state.last is None else state.last.timer_delays


def _blocks(step: PendingStep, due: float) -> bool:
    """Return whether *step* has blocked its event loop ever since the time *due*."""
    if not step.has_worker or step.heartbeat is None:
        return False
    if step.heartbeat.phase == "first turn":
        return True
    blocked_for = step.heartbeat.blocked_for
    # `heartbeat_at - blocked_for` is the time at which the loop last responded.
    return blocked_for > 0 and step.heartbeat_at - blocked_for < due


def _is_about_to_begin(step: PendingStep, now: float) -> bool:
    if step.has_worker:
        return step.heartbeat is None or step.heartbeat.phase == "queued"
    return step.attempt == 1 and step.scheduled_at > now - _DOWNTIME
