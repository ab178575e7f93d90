"""Runs in memory that have an id: `system.runs`, `free_start`, and the children of such runs.

Invariants:

* An id stands for one call, until the table forgets it. The table has all unfinished runs, and the
  latest `REMEMBERED_RUNS` ended ones with a chosen id. Apart from those it has as many with a
  generated id, so that a fan-out cannot make it forget an order.
* A signal that `signal` has accepted is received by the run that it names, or is a dead letter, or
  has the wrong type. Then it is logged, and its key is free again.
* If a handler waits for a run that asks the handler's actor, the later of the two waits fails with
  `Deadlock`.
* A failure reaches somebody who waits for it, or the log.
* A run inherits the application's context variables, and none of effactor's. So it is no part of
  the step or the handler that has started it.

A child run is a fiber of its parent's `ProgramRun`, so that interrupts, reports and the shutdown
treat it like any other branch. Under plain `run_free`, a child has no id of its own.
"""

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Callable, Generator, Sequence
from datetime import timedelta
from functools import partial
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, cast, final, override

from effactor._internal.context_managers import contextmanager
from effactor._internal.quoting import JOINERS, error_text, quoted
from effactor._steps.running_calls import current_call
from effactor.actors._errors import ActorStopped, MailboxFull
from effactor.programs._again import Again, in_rounds
from effactor.programs._errors import RunCancelled
from effactor.programs._exits import Died, Exit, Interrupted, Succeeded
from effactor.programs._names import name_of
from effactor.programs._program import AnyProgram, Block, Handle, Program
from effactor.programs._runs import (
    FAILED_BEFORE,
    RunChild,
    StartIndependent,
    check_run_id,
    check_signal_arguments,
    id_taken_error,
    run_ended_error,
    text_of_call,
    used_key_error,
)
from effactor.programs._structure import require_program
from effactor_interpreters.fibers.context.variables import using_values
from effactor_interpreters.fibers.coordination import RunSignals
from effactor_interpreters.fibers.diagnosis.discarded_programs import check_result
from effactor_interpreters.fibers.diagnosis.exception_notes import LOG, log_lost_error
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.frames import innermost_waits
from effactor_interpreters.fibers.in_place import in_place
from effactor_interpreters.fibers.scopes import AmongHandlers
from effactor_interpreters.fibers.synchronous import error_of
from effactor_interpreters.runtime.asking.deadlocks import (
    break_cycle_through_run,
    deadlock_through_run,
)
from effactor_interpreters.runtime.handling.task_calls import TaskCall
from effactor_interpreters.runtime.lifecycle.finishing_runs import FinishingRuns
from effactor_interpreters.runtime.state import replies
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.chosen_ids import InternalId
from effactor_interpreters.runtime.state.dead_letters import UNREAD
from effactor_interpreters.runtime.state.held_sends import held_sends
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.replies import Reply, Wait, WaitEdge
from effactor_interpreters.runtime.state.runs import (
    ProgramRun,
    Sender,
    path_of_run,
    result_for_caller,
)
from effactor_interpreters.runtime.system.progress_in_memory import EndedLogs, ProgressLog
from effactor_interpreters.runtime.system.run_contents import RunContent
from effactor_interpreters.runtime.system.run_status import (
    LISTED_UNREAD,
    ProgressEntry,
    RunStatus,
    State,
    check_progress_position,
)
from effactor_interpreters.runtime.system.waits_in_memory import forks_of, listed_waits
from effactor_interpreters.runtime.turns.run_queue import TELL_THRESHOLD

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System

REMEMBERED_RUNS: Final = 10_000  # with chosen ids, and as many with generated ids
REMEMBERED_KEYS: Final = 10_000  # for each run
MAX_UNREAD_SIGNALS: Final = 10_000  # for each run
_ENTRIES_PER_TURN: Final = 500  # a reader of progress lets others run after so many entries

type _GetEdge = Callable[[], WaitEdge | None]


@final
class _Run:
    """One row of the table.

    Attributes:
        fiber: None once the run has ended, so that an ended run keeps only its outcome alive.
        signals: They outlast the run, because it must still recognize their keys.
        waiters: The calls of `result` that wait.
        changed: The time of the latest event that we have noted, by the world's clock.
    """

    __slots__ = (
        "_call_text",
        "_clock_at_start",
        "_started",
        "_system",
        "_traceback",
        "_traceback_at_end",
        "_traceback_in_status",
        "_unread_at_end",
        "changed",
        "content",
        "fiber",
        "id",
        "outcome",
        "progress",
        "signals",
        "waiters",
    )

    def __init__(self, system: System, run_id: str, content: RunContent, call: AnyProgram) -> None:
        self.id: Final = run_id
        self.content: Final = content
        self.fiber: Fiber[Sender] | None = None
        self.outcome: Exit[Any, Any] | None = None
        self.signals: Final = RunSignals(run_id)
        self.progress: Final = ProgressLog(system, run_id)
        self.waiters: dict[Reply, None] = {}
        self._system = system
        self._traceback: TracebackType | None = None
        self._traceback_at_end: TracebackType | None = None
        self._traceback_in_status = ""  # made at the first request, because that is slow
        self._unread_at_end: tuple[str, ...] = ()
        # We keep a text, because an ended run must not keep its arguments alive.
        self._call_text = _text_of(call)
        self._started = system.world.now()
        self._clock_at_start = system.world.clock()
        self.changed: float = self._clock_at_start

    def on_end(self, outcome: Exit[Any, Any]) -> None:
        self.fiber = None
        self.outcome = outcome
        self.changed = self._system.world.clock()
        self._unread_at_end = self.signals.unread_names(LISTED_UNREAD)
        self.progress.close()
        if not isinstance(outcome, Succeeded | Interrupted):
            self._traceback_at_end = getattr(error_of(outcome), "__traceback__", None)

    def status(self) -> RunStatus:
        waits = [] if self.fiber is None else listed_waits(self.fiber)
        began = (wait.since for wait in waits if wait.since is not None)
        self.changed = max(self.changed, self.progress.last_step_at, *began)
        clock_offset = self._started.timestamp() - self._clock_at_start
        state = _state_of(self.outcome)
        error = error_of(self.outcome) if self.outcome is not None and state == "failed" else None
        if isinstance(error, BaseException) and not self._traceback_in_status:
            self._traceback_in_status = self._traceback_text(error)
        return RunStatus(
            self.id,
            self._call_text,
            state,
            self._started,
            self._started + timedelta(seconds=self.changed - self._clock_at_start),
            waits=tuple(wait.describe(clock_offset) for wait in waits),
            reason=error_text(error, keep=JOINERS) if state == "failed" else "",
            progress=self.progress.latest_value(),
            unread_signals=self._unread_at_end or self.signals.unread_names(LISTED_UNREAD),
            traceback=self._traceback_in_status,
        )

    def _traceback_text(self, error: BaseException) -> str:
        """Format the run's error without the frames that callers of `result` have added to it."""
        # That module is slow to import, so only a system that shows a failure pays for it.
        from effactor_interpreters.storage.logged_errors import traceback_of

        with_callers = error.__traceback__
        try:
            return traceback_of(BaseException.with_traceback(error, self._traceback_at_end))
        finally:
            BaseException.with_traceback(error, with_callers)

    async def wait_for_entry(self, after: int) -> None:
        cell = self._system.current_cell()
        edge = self._edge_of_reader
        reader = self._system.loop.create_future() if cell is None else _WaitForRun(self.id, edge)
        self.progress.readers[reader] = None
        try:
            # A thread that has written since our last look may not have seen the reader.
            if self.progress.last_number == after:
                with self._detecting_deadlocks(cell, edge):
                    await replies.outcome(reader)
        finally:
            del self.progress.readers[reader]

    def _edge_of_reader(self) -> WaitEdge | None:
        """Like `edge`, but None if a fork might still write the entry that a reader waits for."""
        has_forks = self.fiber is not None and next(forks_of(self.fiber), None) is not None
        return None if has_forks else self.edge()

    async def result(self, system: System) -> Any:
        if self.outcome is None:
            await self._wait(system)
        assert self.outcome is not None
        if isinstance(self.outcome, Interrupted):
            raise RunCancelled(self.id)
        try:
            return result_for_caller(system, self.outcome)
        except BaseException as error:
            # Each reader raises the same exception, whose traceback would grow with each of them.
            self._traceback = self._traceback or error.__traceback__
            BaseException.with_traceback(error, self._traceback)  # *error* may be frozen
            raise

    async def _wait(self, system: System) -> None:
        cell = system.current_cell()
        waiter = system.loop.create_future() if cell is None else _WaitForRun(self.id, self.edge)
        self.waiters[waiter] = None
        try:
            with self._detecting_deadlocks(cell or self._actor_behind_call(), self.edge):
                await replies.outcome(waiter)
        finally:
            del self.waiters[waiter]

    def _actor_behind_call(self) -> Cell | None:
        """Return the actor whose program waits in `free_call(runs.result, ...)`, or in `run`."""
        call = current_call.get()
        fiber = cast("Fiber[Sender] | None", None if call is None else call.caller)
        if fiber is None or not isinstance(fiber.owner, Cell) or fiber.parent is not None:
            return None
        pending = fiber.pending
        if not isinstance(pending, TaskCall) or pending._call is not call:
            return None
        pending.edge = self.edge
        return fiber.owner

    @contextmanager
    def _detecting_deadlocks(self, asker: Cell | None, edge: _GetEdge) -> Generator[None]:
        """Look for a cycle through the waiting actor now, and after each turn of the run."""
        owner = None if self.fiber is None else self.fiber.owner
        if asker is None or not isinstance(owner, ProgramRun):
            yield
            return
        check = partial(break_cycle_through_run, asker, self.id)
        owner.after_turn += (check,)
        try:
            deadlock = deadlock_through_run(asker, self.id, edge())
            if deadlock is not None:
                raise deadlock
            yield
        finally:
            owner.after_turn = tuple(each for each in owner.after_turn if each is not check)
            asker.system.settled_ask_count += 1  # the cached ends of chains are out of date

    def edge(self) -> WaitEdge | None:
        """Return the ask without whose reply the run cannot end, if there is one."""
        fiber = self.fiber
        if fiber is None:
            return None
        # A timeout or a race in a parent could end a child run.
        while fiber.parent is not None:
            wait = fiber.parent.pending
            if not isinstance(wait, _ChildWait) or wait.child is not fiber:
                return None
            fiber = fiber.parent
        pending = fiber.pending
        while isinstance(pending, _ChildWait):
            pending = pending.child.pending
        get_edge: _GetEdge | None = getattr(pending, "edge", None)
        return None if get_edge is None else get_edge()


def _text_of(call: AnyProgram) -> str:
    while isinstance(call, Handle):
        call = call.source
    return text_of_call(call, None) if isinstance(call, Block) else name_of(call)


def _state_of(outcome: Exit[Any, Any] | None) -> State:
    if outcome is None:
        return "running"
    if isinstance(outcome, Succeeded):
        return "succeeded"
    return "cancelled" if isinstance(outcome, Interrupted) else "failed"


@final
class _WaitForRun(Wait):
    """A handler's wait for the end of a run, or for its next entry of progress."""

    __slots__ = ("_get_edge",)

    def __init__(self, run_id: str, get_edge: _GetEdge) -> None:
        super().__init__(None, f"the run {quoted(run_id)}")
        self._get_edge = get_edge

    @override
    def edge(self) -> WaitEdge | None:
        return None if self.finished else self._get_edge()


def table_of_runs(system: System) -> RunTable:
    """Return the system's `RunTable`, creating it on first use."""
    return system.parts.find(RunTable) or system.parts.attach(RunTable(system))


@final
class RunTable(Part):
    """The runs of one system, by their ids.

    Attributes:
        public: What users get as `system.runs`.
    """

    def __init__(self, system: System) -> None:
        self.public: Final = RunsInMemory(system, self)
        self.by_id: dict[str, _Run] = {}
        self._system = system
        # The ids of the ended runs, oldest first.
        self._ended_chosen: deque[str] = deque()
        self._ended_generated: deque[str] = deque()
        self._ended_logs = EndedLogs()

    def begin(
        self, run_id: str, content: RunContent, call: AnyProgram, starter: Fiber | None = None
    ) -> _Run:
        """Add a run under a new id, and schedule its first turn.

        Like a fork, the run inherits the effect handlers of its *starter*.
        """
        system = self._system
        run = _Run(system, run_id, content, call)
        program: AnyProgram = in_rounds(call)
        if starter is not None:
            program = AmongHandlers(program, starter.effects, starter.table)
        context = system.context_with_current_values()
        listed = system.carrier.capture_listed()

        def create() -> ProgramRun:
            with using_values(listed):  # the new fiber takes these over
                return ProgramRun(system, program)

        owner = context.run(create)
        self.add(run, owner.fiber)
        owner.fiber.on_end = partial(self._on_root_ended, run, owner)
        owner.begin_in_background(run_id)
        return run

    def add(self, run: _Run, fiber: Fiber[Sender]) -> None:
        """Add a run with a new id, whose fiber has not begun."""
        run.fiber = fiber
        fiber.signals = run.signals
        fiber.progress = run.progress
        self.by_id[run.id] = run

    def _on_root_ended(self, run: _Run, owner: ProgramRun, outcome: Exit[Any, Any]) -> None:
        if run.outcome is not None:
            return  # the simulator has killed the system, and has already reported an end
        if isinstance(outcome, Succeeded):
            try:
                check_result(outcome.value, owner.program)
            except TypeError as error:
                outcome = Died(error)
        is_awaited = any(not waiter.done() for waiter in run.waiters)
        is_killed = owner.fiber.outcome is None  # by the simulator, which never resumes the run
        if not (is_awaited or is_killed or isinstance(outcome, Succeeded | Interrupted)):
            log_lost_error(owner.fiber, f"the run {quoted(run.id)} has failed", error_of(outcome))
        self.end(run, outcome)
        if is_killed:
            for child in list(self.by_id.values()):
                if child.fiber is not None and child.fiber.owner is owner:
                    self.end(child, outcome)
        else:
            owner.release()

    def end(self, run: _Run, outcome: Exit[Any, Any]) -> None:
        """Keep the outcome, wake those who wait for it, and forget the oldest ended run."""
        system = self._system
        if run.fiber is None:
            return
        run.on_end(outcome)
        self._ended_logs.add(run.progress)
        for name, value in run.signals.take_unread():
            reason = f"the run has ended without receiving the signal {quoted(name)}"
            system.dead_letter(value, _full_path(system, run.id), reason, UNREAD)
        for waiter in run.waiters:
            if not waiter.done():
                waiter.set_result(None)
        ended = self._ended_chosen if run.content.is_id_chosen else self._ended_generated
        ended.append(run.id)
        if len(ended) > REMEMBERED_RUNS:
            self._ended_logs.drop(self.by_id.pop(ended.popleft()).progress)

    @override
    def on_closed(self) -> None:
        for run in list(self.by_id.values()):
            self.end(run, Interrupted())  # a child of a run that the shutdown has abandoned


@final
class RunsInMemory:
    """`system.runs`. The protocol `Runs` describes its methods."""

    def __init__(self, system: System, table: RunTable) -> None:
        self._system = system
        self._table = table

    async def start(self, program: Program[Any, Any], *, id: str) -> None:  # noqa: A002
        run = self._start("start", program, id)
        if run.outcome is not None and not isinstance(run.outcome, Succeeded | Interrupted):
            LOG.warning(FAILED_BEFORE, quoted(id))
        await self._yield_now_and_then()

    async def run[A](self, program: Program[A | Again, Any], *, id: str) -> A:  # noqa: A002
        result: A = await self._start("run", program, id).result(self._system)
        return result

    def _start(self, where: str, program: AnyProgram, run_id: str) -> _Run:
        system = self._system
        system.bind()
        check_run_id(where, run_id)
        program = require_program(where, "program", program)
        if system.closing:
            reason = f"{system.shutdown_phrase}; it cannot start the run {quoted(run_id)}"
            raise ActorStopped(f"/{system.name}", None, reason)
        if (finishing := system.parts.find(FinishingRuns)) is not None:
            finishing.check_accepts_run()
        run = self._table.by_id.get(run_id)
        if run is None:
            content = RunContent(where, system, program, is_compared=True)
            return self._table.begin(run_id, content, program)
        run.content.check_repetition(where, system, run_id, program)
        return run

    async def signal(
        self,
        id: str,  # noqa: A002
        name: str,
        value: object = None,
        *,
        key: str | None = None,
    ) -> None:
        check_signal_arguments(id, name, key)
        system = self._system
        run = self._find("signal", id)
        signals = run.signals
        if key is not None and key in signals.by_key:
            if signals.by_key[key].name != name:
                raise used_key_error(id, name, key)
            return
        if run.fiber is None:
            raise run_ended_error(id)
        if not signals.has_room(MAX_UNREAD_SIGNALS):
            raise MailboxFull(_full_path(system, id), value, MAX_UNREAD_SIGNALS)
        system.world.observer.on_signal_sent(system, id, name)
        run.changed = system.world.clock()
        signals.send(name, value, key)
        if len(signals.by_key) > REMEMBERED_KEYS:
            signals.by_key.popitem(last=False)
        await self._yield_now_and_then()

    async def cancel(self, id: str) -> bool:  # noqa: A002
        run = self._find("cancel", id)
        if run.fiber is None:
            return False
        if not run.fiber.interrupted:
            run.changed = self._system.world.clock()
        run.fiber.interrupt()
        return True

    async def result(self, id: str) -> Any:  # noqa: A002
        return await self._find("result", id).result(self._system)

    async def status(self, id: str) -> RunStatus:  # noqa: A002
        return self._find("status", id).status()

    def read_progress(self, id: str, *, after: int = 0) -> AsyncGenerator[ProgressEntry]:  # noqa: A002
        check_progress_position(id, after)
        return self._follow_progress(id, after)

    async def _follow_progress(self, run_id: str, after: int) -> AsyncGenerator[ProgressEntry]:
        run = self._find("read_progress", run_id)
        yielded = 0
        while True:
            entry = run.progress.entry_after(after)
            if entry is not None:
                after = entry.number
                yield entry
                yielded += 1
                if yielded % _ENTRIES_PER_TURN == 0:
                    await asyncio.sleep(0)
            elif run.outcome is None:
                await run.wait_for_entry(after)
            else:
                await run.result(self._system)  # which raises unless the run has succeeded
                return

    def _find(self, where: str, run_id: str) -> _Run:
        self._system.bind()
        run = self._table.by_id.get(check_run_id(where, run_id))
        if run is None:
            raise LookupError(
                f"the system has no run with the id {quoted(run_id)}; start it first; of the runs "
                f"that have ended, it remembers only the latest {REMEMBERED_RUNS:,}"
            )
        return run

    async def _yield_now_and_then(self) -> None:
        """Let the runs work while a loop starts or signals many of them, as a tell does."""
        system = self._system
        system.tell_count += 1
        if system.tell_count > TELL_THRESHOLD and system.must_wait_at_threshold(system):
            await system.let_others_run()


def _full_path(system: System, run_id: str) -> str:
    return f"/{system.name}{path_of_run(run_id)}"


# ------------------------------------------------------------ the operations of programs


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
    table = table_of_runs(system)
    call = operation.call
    if run_id in table.by_id:
        table.by_id[run_id].content.check_repetition("free_start", system, run_id, call)
        return run_id
    is_chosen = bool(operation.id)
    content = RunContent("free_start", system, call, is_compared=is_chosen, is_id_chosen=is_chosen)
    table.begin(run_id, content, call, fiber)
    return run_id


def run_child(operation: RunChild[Any, Any], fiber: Fiber[Sender]) -> object:
    """Perform `free_run_child`. In a run with an id, the child has signals of its own."""
    program = in_rounds(operation.call)
    if fiber.signals is None:
        return in_place(fiber, program)
    system = fiber.owner.system
    table = table_of_runs(system)
    child = fiber.child(program)
    run = None
    if operation.id is None:
        child.signals = RunSignals(fiber.signals.run)  # nobody can send to these
        child.progress = None  # and nobody could read a log
    elif operation.id in table.by_id:
        raise id_taken_error(operation.id)
    else:
        content = RunContent("free_run_child", system, operation.call, is_compared=False)
        run = _Run(system, operation.id, content, operation.call)
        table.add(run, child)
    wait = _ChildWait(fiber, child, run)
    child.begin()
    return fiber.wait(wait)


@final
class _ChildWait:
    """A fiber's wait for its child run. *run* is None if the child has no id."""

    __slots__ = ("_fiber", "_run", "child")

    def __init__(self, fiber: Fiber[Sender], child: Fiber[Sender], run: _Run | None) -> None:
        self._fiber = fiber
        self.child = child
        self._run = run
        child.on_end = self._on_child_ended

    def _on_child_ended(self, outcome: Exit[Any, Any]) -> None:
        fiber = self._fiber
        if self._run is not None:
            table_of_runs(fiber.owner.system).end(self._run, outcome)
            is_by_parent = fiber.interrupted and not fiber.masked
            if isinstance(outcome, Interrupted) and not is_by_parent:
                outcome = Died(RunCancelled(self._run.id))
        fiber.resume_as(outcome)

    def _cancel_wait(self) -> bool:
        return False  # the fiber must wait for the child's cleanup

    def branches(self) -> Sequence[Fiber]:
        return (self.child,)

    def describe(self) -> str:
        waits = innermost_waits(self.branches(), 1)
        return waits[0].describe() if waits else "a child run"
