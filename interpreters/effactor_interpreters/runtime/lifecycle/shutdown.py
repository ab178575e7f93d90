"""The phases of a system's shutdown, as one state machine.

    RUNNING -> SUSPENDING -> CLOSING -> DRAINING -> STOPPING -> KILLING -> CLOSED

The phases follow each other in this order; some are left out. These events begin the next one: a
call of `shutdown`, the end of the last run, quiescence, the end of the last actor, the deadline.

`_awaits` reads two private fields of asyncio. We do not check here that they exist, because a
shutdown must work even if they are gone. Without them, we merely fail to detect a handler that
awaits the shutdown through `gather` or a real task. The simulator checks both.

Invariants:

* The callers of `shutdown` only wait, so cancelling a call changes nothing. A further call can only
  make it quicker: the most urgent mode and the earliest deadline count.
* Durable runs are suspended first, while the system still works as before: their steps in flight
  need the actors to finish. The mode "now", or an earlier deadline, ends that wait.
* In the same phase, a graceful shutdown waits for the other programs: see `FinishingRuns`. Half of
  the timeout remains after that wait, even if a busy event loop has ended it late.
* From CLOSING on, nothing comes in from outside: see `ShutdownGate`. Runs are interrupted first, so
  that their finalizers can still use the actors.
* While the actors drain, their timers pause unless work waits for them: see `TimerPause`.
* In each mode, actors stop in turn, the latest first, so that `on_stopped` can use earlier ones. An
  urgent mode first ends their work (`EndWork`). Virtual actors stop at the same time; the others
  only with `together`, or after the deadline.
* A graceful shutdown starts a virtual actor for each message from inside, also from `on_stopped`.
  Those that start while others stop are drained and stopped before the next older actor stops.
* Only the deadline interrupts `on_stopped`. `GRACE` seconds later, whatever still runs is logged
  and abandoned. So a shutdown with a timeout ends, unless a handler blocks the event loop.

Rejected:

* Doing the work in the coroutine of `shutdown`. It can be cancelled, and there may be several
  callers, or only a signal.
* Sending each actor a graceful stop immediately. A stopped actor would refuse the messages that
  others still send while they empty their mailboxes; hence DRAINING.
* Counting the messages under way, to know when the system is quiescent. Each message would pay for
  it, also while there is no shutdown.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable, Generator, Iterator
from contextlib import suppress
from contextvars import Context
from enum import Enum
from functools import partial
from inspect import isawaitable
from itertools import islice
from sys import maxsize
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from effactor._internal.arguments import to_seconds
from effactor._internal.context_managers import contextmanager
from effactor.actors._ref import HowToStop
from effactor.actors._supervision import ShutdownMode, When, check_shutdown_mode
from effactor.topics._consumer_group import backlog_fits
from effactor_interpreters.fibers.frames import innermost_waits
from effactor_interpreters.fibers.timer_handle import TimerHandle
from effactor_interpreters.runtime.backlog.stash import take_stashed
from effactor_interpreters.runtime.backlog.timer_pause import TimerPause
from effactor_interpreters.runtime.lifecycle.cancelled_handlers import force_stop
from effactor_interpreters.runtime.lifecycle.finishing_runs import (
    FinishingRuns,
    log_unfinished_runs,
)
from effactor_interpreters.runtime.lifecycle.shutdown_gate import ShutdownGate
from effactor_interpreters.runtime.lifecycle.start_and_stop import (
    activation_of,
    end_back_off,
    stop_idle,
)
from effactor_interpreters.runtime.state.cell import Cell, is_busy
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.replies import Callback, ProgramWait
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.system_messages import EndWork, StopRequest
from effactor_interpreters.runtime.turns.current_task import current_tasks
from effactor_interpreters.runtime.turns.turn import STOPPED, Driver

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.world import World

DEFAULT_TIMEOUT: Final = 10.0
"""How many seconds a shutdown waits for handlers and hooks, unless it gets another timeout."""

GRACE: Final = 1.0
"""How many seconds we wait for cancelled handlers after the deadline, before abandoning them."""

_PAUSE_AFTER_DRAIN: Final = 0.5
"""For how many seconds the timers stay paused while the actors stop. Most systems have stopped by
then, without the overdue ticks. Later, an `on_stopped` may be waiting for another actor's timer.
"""

_MAX_ROUNDS: Final = 10
"""How many times in a row we stop the virtual actors that an `on_stopped` has started. The hooks of
the last round start no actors, so hooks that wake each other do not delay the shutdown for ever.
"""

_STOPS_PER_TURN: Final = 1000
"""The most stop requests that we send in one iteration of the event loop."""

_BY_URGENCY: Final = ("graceful", "after_current", "now")


class ShutdownPhase(Enum):
    """How far the shutdown of a system has got."""

    RUNNING = "running"
    """The shutdown was not requested."""

    SUSPENDING = "suspending"
    """Durable runs finish their current steps, but start no new steps. Other programs go on."""

    CLOSING = "closing"
    """Outside messages are rejected. Programs are interrupted, but their cleanup can use actors."""

    DRAINING = "draining"
    """All programs have ended. The actors keep working until no messages remain."""

    STOPPING = "stopping"
    """The actors are told to stop."""

    KILLING = "killing"
    """The deadline has passed, so everything that is still running is cancelled."""

    CLOSED = "closed"
    """The shutdown is complete. Anything that ignored its cancellation has been abandoned."""


class _ShutdownCall(NamedTuple):
    """One request to shut down, from a call of `shutdown` or from a signal."""

    mode: ShutdownMode
    deadline: float  # in event loop time; infinity if there is no timeout
    reserve: float  # the seconds that remain after the SUSPENDING phase, however late that ends


class _Backlog(NamedTuple):
    """How many messages the consumer groups had to handle at a time of the event loop."""

    messages: int
    time: float


class _StopGroup(NamedTuple):
    """Actors that stop at the same time."""

    cells: list[Cell]
    request: StopRequest


type _StopPlan = Iterator[_StopGroup | None]
"""The groups of actors to stop, in order. None means a wait until the actors are idle."""


def shutdown_of(system: System) -> Shutdown:
    """Return the system's `Shutdown` object, creating it on first use."""
    return system.parts.find(Shutdown) or system.parts.attach(Shutdown(system))


def is_shutting_down(system: System) -> bool:
    """Return whether the system's shutdown has begun. Any thread may call this."""
    shutdown = system.parts.find(Shutdown)
    return shutdown is not None and shutdown.phase is not ShutdownPhase.RUNNING


def has_deadline_ahead(system: System) -> bool:
    """Return whether a shutdown runs whose timeout has not passed. Any thread may call this."""
    shutdown = system.parts.find(Shutdown)
    return shutdown is not None and system.loop.time() < shutdown.deadline < math.inf


class Shutdown(Part):
    """Carries out the shutdown of one system."""

    _gate: ShutdownGate  # exists from the phase CLOSING on

    def __init__(self, system: System) -> None:
        self.phase: ShutdownPhase = ShutdownPhase.RUNNING
        self.is_killed: bool = False  # true if the simulator has killed the system's process
        self._system = system
        self._mode: ShutdownMode = "graceful"
        self._deadline: float | None = None
        self._timer: TimerHandle | None = None
        self._by = f"the shutdown of /{system.name}"
        self._groups: _StopPlan = iter(())  # the groups of actors still to be stopped
        self._ended = asyncio.Event()
        self._begun = asyncio.Event()
        self._suspending: asyncio.Task[None] | None = None
        self._draining: asyncio.Task[None] | None = None
        self._callers: list[object] = []  # the tasks that wait for the end of the shutdown
        self._first_backlog: _Backlog | None = None  # None if the groups may use all of the time
        # Shutdown requests that are deferred until the SUSPENDING phase ends.
        self._waiting_calls: list[_ShutdownCall] = []
        # The error of a message consumer that has died, if any. `serve` raises it after the
        # shutdown.
        self._lost_consumer: Exception | None = None
        # While `serve` is running, this is a function that ends it by starting the shutdown.
        self._end_serving: Callable[[], None] | None = None

    @property
    def deadline(self) -> float:
        """The earliest deadline of all calls, in event loop time; infinity if there is none."""
        of_calls = [call.deadline for call in self._waiting_calls]
        return min([math.inf if self._deadline is None else self._deadline, *of_calls])

    # ------------------------------------------------------------ requesting a shutdown

    async def run(
        self, mode: ShutdownMode | When, timeout: float | None, *, together: bool
    ) -> None:
        """Shut the system down, and wait until that is complete. See `ActorSystem.shutdown`."""
        check_shutdown_mode(mode)
        system = self._system
        if system.loop is None:  # the system never started, so there is nothing to stop
            system.refuse_new_actors()
            self._finish_closing()
        if self.phase is ShutdownPhase.CLOSED:
            return
        system.bind()
        waiting_actor = _actor_that_waits_for_caller(system)
        if waiting_actor is not None:
            raise RuntimeError(
                f"shutdown waits for all handlers, so the handler of {waiting_actor.full_path} "
                "cannot wait for shutdown; call shutdown outside of actors, stop actors one by "
                "one, or do not await it here"
            )
        if isinstance(mode, When):
            timeout = await self._wait_for_condition(mode, timeout)
            mode = mode.then
        system.stops_together = system.stops_together or together
        was_under_way = self.phase is not ShutdownPhase.RUNNING
        with self._as_caller():
            self.begin(mode, timeout)
            if was_under_way and self._ended.is_set():
                # Let the earlier callers return first, as they do if an actor was still busy.
                await asyncio.sleep(0)
            await self._ended.wait()

    @contextmanager
    def _as_caller(self) -> Generator[None]:
        task = current_tasks.get(self._system.loop)
        self._callers.append(task)
        try:
            yield
        finally:
            self._callers.remove(task)

    async def serve(self, timeout: float | None) -> None:
        """Wait until the system has shut down.

        The first signal starts a graceful shutdown, limited by *timeout*. A second signal stops the
        system immediately.
        """
        system = self._system
        system.bind()
        if _actor_that_waits_for_caller(system) is not None:
            raise RuntimeError(
                "serve waits until all actors have stopped, so a handler cannot wait for serve; "
                "call it outside of actors"
            )

        def on_signal(name: str) -> None:
            urgent = self.phase is not ShutdownPhase.RUNNING
            how = "stops now" if urgent else "shuts down; a second signal stops it immediately"
            system.log.info("%s: the system %r %s", name, system.name, how)
            self.begin("now" if urgent else "graceful", timeout)

        self._end_serving = partial(self.begin, "graceful", timeout)
        if self._lost_consumer is not None:
            self._end_serving()
        try:
            with system.world.signals(system, on_signal), self._as_caller():
                await self._ended.wait()
        finally:
            self._end_serving = None
        if self._lost_consumer is not None:
            raise self._lost_consumer

    def on_consumer_lost(self, error: Exception) -> None:
        """Make `serve` shut down and raise *error*, because a message consumer has died.

        Otherwise the process would look healthy while doing no work.
        """
        if self.phase is not ShutdownPhase.RUNNING or self._lost_consumer is not None:
            return
        self._lost_consumer = error
        if self._end_serving is not None:
            # Start the shutdown from a callback, so that it does not run as part of the failed
            # actor.
            self._system.loop.call_soon(self._end_serving, context=Context())

    def kill(self) -> None:
        """Mark the system as shut down, because the simulator has killed its process."""
        self.is_killed = True
        self._finish_closing()

    async def _wait_for_condition(self, when: When, timeout: float | None) -> float | None:
        """Wait until `when.condition()` is true, and return the remaining seconds of *timeout*.

        Stop waiting if the timeout expires, or if another call starts the shutdown.
        """
        loop = self._system.loop
        deadline = None if timeout is None else loop.time() + timeout
        while self.phase is ShutdownPhase.RUNNING:
            holds: object = when.condition()
            if isawaitable(holds):
                holds = await holds
            left = None if deadline is None else max(0.0, deadline - loop.time())
            if holds or left == 0:
                return left
            with suppress(TimeoutError):
                poll = to_seconds(when.poll)
                pause = poll if left is None else min(poll, left)
                await asyncio.wait_for(self._begun.wait(), pause)
        return None if deadline is None else max(0.0, deadline - loop.time())

    # ------------------------------------------------------------ the phases of the shutdown

    def begin(self, mode: ShutdownMode, timeout: float | None) -> None:
        """Start the shutdown, or make a running shutdown more urgent.

        The earliest deadline wins.
        """
        reserve = 0.0
        if self.phase is ShutdownPhase.RUNNING and mode != "now":
            finishing = self._let_runs_finish(timeout) if mode == "graceful" else None
            self._suspend_parts(timeout, finishing)
            if finishing is not None and timeout is not None:
                reserve = timeout / 2
        if self.phase is not ShutdownPhase.SUSPENDING:
            self._shut_down(mode, timeout)
            return
        deadline = math.inf if timeout is None else self._system.loop.time() + timeout
        self._waiting_calls.append(_ShutdownCall(mode, deadline, reserve))
        # We are still waiting for programs, or for the steps of durable runs, with the time limit
        # of the first `shutdown` call. Stop waiting if this call is more urgent.
        if mode != "graceful":
            self._stop_waiting_for_runs()
        if mode == "now" or deadline < self._waiting_calls[0].deadline:
            self._end_suspending()

    def _let_runs_finish(self, timeout: float | None) -> FinishingRuns | None:
        """Refuse new programs if a running one may finish. Otherwise return None."""
        seconds = DEFAULT_TIMEOUT if timeout is None else timeout
        finishing = FinishingRuns(self._system, seconds, self._callers)
        return self._system.parts.attach(finishing) if finishing.may_finish() else None

    def _stop_waiting_for_runs(self) -> None:
        finishing = self._system.parts.find(FinishingRuns)
        if finishing is not None:
            finishing.end()

    def _suspend_parts(self, timeout: float | None, finishing: FinishingRuns | None) -> None:
        """Ask the system's parts, such as durable runs, to suspend their work.

        If we must wait for any of them, or for *finishing*, enter the SUSPENDING phase.
        """
        # This phase gets only half of the timeout, so that time remains to stop the actors.
        limit = math.inf if timeout is None else timeout / 2
        offered = [part.suspend(limit) for part in self._system.parts]
        work = [awaitable for awaitable in offered if awaitable is not None]
        if finishing is not None:
            work.append(finishing.wait())
        if not work:
            return
        self.phase = ShutdownPhase.SUSPENDING
        loop: asyncio.AbstractEventLoop = self._system.loop
        task = loop.create_task(_await_all(work), context=Context())
        # Keep the task alive, because the event loop holds only a weak reference to it.
        self._suspending = task
        task.add_done_callback(self._end_suspending)

    def _end_suspending(self, _task: object = None) -> None:
        calls = self._waiting_calls
        self._waiting_calls = []
        for call in calls:
            left = max(call.deadline - self._system.loop.time(), call.reserve)
            self._shut_down(call.mode, None if left == math.inf else left)

    def _shut_down(self, mode: ShutdownMode, timeout: float | None) -> None:
        if self.phase is ShutdownPhase.CLOSED:
            return
        begins = self.phase in {ShutdownPhase.RUNNING, ShutdownPhase.SUSPENDING}
        if begins:
            # The final stop of a simulated run has the mode "now", and the run has its own report.
            if mode != "now" or not self._system.world.is_simulated:
                log_unfinished_runs(self._system)
            self._close(mode)
        if timeout is not None:
            self._set_deadline(timeout)
        if _BY_URGENCY.index(mode) > _BY_URGENCY.index(self._mode):
            self._mode = mode
            if self.phase is not ShutdownPhase.KILLING:
                self._stop(mode)
        elif begins:
            self.advance()

    def _close(self, mode: ShutdownMode) -> None:
        """Start rejecting messages from outside, and interrupt all running programs."""
        self.phase = ShutdownPhase.CLOSING
        self._stop_waiting_for_runs()
        system = self._system
        system.refuse_new_actors()
        system.on_emptied = self.advance
        self._gate = ShutdownGate(system)
        self._gate.starts_virtual_actors = mode == "graceful"
        # `ShutdownGate` implements `World` through `__getattr__`, which type checkers cannot see.
        system.world = cast("World", self._gate)
        # Stop calling handlers directly, so that every ask has to pass the `ShutdownGate`.
        system.time_slice.disable()
        for cell in list(system.cells.values()):
            # Cut any restart delay short, because an actor does not read its mailbox during that
            # delay.
            end_back_off(cell)
        for run in list(system.runs):
            run.fiber.interrupt()
        for part in system.parts:
            part.on_closing()
        self._begun.set()

    def _set_deadline(self, timeout: float) -> None:
        """Kill the actors after *timeout* seconds, unless an earlier deadline is set."""
        deadline = self._system.loop.time() + timeout
        has_earlier = self._deadline is not None and self._deadline <= deadline
        if self.phase is ShutdownPhase.KILLING or has_earlier:
            return
        self._deadline = deadline
        self._set_timer(timeout, self._kill, "deadline of shutdown")
        self._resume_timers_within(timeout / 2)

    def _pause_timers(self) -> None:
        """Pause the timers for half of the time that is left."""
        system = self._system
        seconds = None if self._deadline is None else (self._deadline - system.loop.time()) / 2
        system.parts.attach(TimerPause(system, seconds))

    def _backlog(self) -> _Backlog:
        system = self._system
        return _Backlog(sum(part.messages_to_lose() for part in system.parts), system.loop.time())

    def _reserve_time_for_hooks(self) -> None:
        if any(cell.behavior.has_stopped for cell in self._system.cells.values()):
            self._first_backlog = self._backlog()

    def drains_groups_at(self, time: float) -> bool:
        """Return whether consumer groups may begin a message at *time*, by the loop's clock.

        A backlog that would not be finished anyway leaves half of the time to `on_stopped`.
        """
        deadline = math.inf if self._deadline is None else self._deadline
        if self.phase not in {ShutdownPhase.CLOSING, ShutdownPhase.DRAINING} or time >= deadline:
            return False
        first = self._first_backlog
        if first is None or time < (first.time + deadline) / 2:
            return True
        return backlog_fits(
            at_first=first.messages,
            now=self._backlog().messages,
            seconds_gone=self._system.loop.time() - first.time,
            seconds_left=deadline - time,
        )

    def _resume_timers_within(self, seconds: float) -> None:
        pause = self._system.parts.find(TimerPause)
        if pause is not None:
            pause.end_within(seconds)

    def _set_timer(self, delay: float, callback: Callable[[], None], what: str) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._system.world.call_later(delay, callback, what)

    def advance(self) -> None:
        """Enter the next phase if the runs or actors that this phase waits for have all ended."""
        system = self._system
        if self.phase is ShutdownPhase.CLOSING and not system.runs:
            self.phase = ShutdownPhase.DRAINING
            system.timers.end(None)  # cancel the timers that belong to no actor
            self._pause_timers()
            self._reserve_time_for_hooks()
            system.world.when_quiet(system, self._on_quiescence)
        stops = self.phase in {ShutdownPhase.STOPPING, ShutdownPhase.KILLING}
        if stops and not system.runs and not system.cells:
            self._finish_closing()

    def _on_quiescence(self) -> None:
        if self.phase is not ShutdownPhase.DRAINING:
            return
        offered = [part.drain() for part in self._system.parts]
        work = [awaitable for awaitable in offered if awaitable is not None]
        if not work:
            self._gate.has_drained = True
            self._stop("graceful")
            return
        loop: asyncio.AbstractEventLoop = self._system.loop
        self._draining = loop.create_task(self._drain_parts(work), context=Context())

    async def _drain_parts(self, work: list[Awaitable[object]]) -> None:
        await _await_all(work)
        if self.phase is ShutdownPhase.DRAINING:
            # The work that we awaited may have sent messages, so wait until the actors are idle
            # again.
            self._system.world.when_quiet(self._system, self._on_quiescence)

    def _stop(self, stop_mode: HowToStop, phase: ShutdownPhase = ShutdownPhase.STOPPING) -> None:
        """Stop the actors group by group, in the order given by `_groups_in_order`."""
        self.phase = phase
        self._gate.starts_virtual_actors = stop_mode == "graceful"
        self._gate.started.clear()  # the new plan includes them
        self._system.timers.end(None)
        self._resume_timers_within(_PAUSE_AFTER_DRAIN)
        at_once = phase is ShutdownPhase.KILLING or self._system.stops_together
        if stop_mode != "graceful" and not at_once:
            under_way = self._system.world.count_in_transit
            cells = self._system.cells.values()
            busy = [cell for cell in cells if is_busy(cell) or under_way(cell)]
            self._send_stops(iter(busy), EndWork(stop_mode, self._by))
            # `EndWork` ends the actors' handlers and empties their mailboxes, so even a graceful
            # stop is now quick.
            stop_mode = "graceful"
        self._groups = self._groups_in_order(stop_mode)
        self._stop_next()
        self.advance()

    def _groups_in_order(self, stop_mode: HowToStop) -> _StopPlan:
        """Yield the groups of actors to stop, in order. The actors in a group stop concurrently.

        Virtual actors stop first. The other top-level actors follow one by one, newest first, so
        that `on_stopped` can still use older actors. Each parent stops its own children.
        """
        request = StopRequest(stop_mode, self._by)
        cells = list(self._system.cells.values())
        if stop_mode != "graceful":
            yield _StopGroup(cells, request)
            return
        roots = [cell for cell in cells if cell.parent is None]
        together = self._system.stops_together
        first = [cell for cell in roots if together or activation_of(cell) is not None]
        _refuse_stashed(first)
        yield _StopGroup(first, request)
        yield from self._groups_of_started_actors(request)
        # Stop the remaining top-level actors. `roots` also includes the actors in `first`, but the
        # caller skips actors that have already stopped.
        while roots:
            yield _StopGroup([roots.pop()], request)
            if self._gate.started:
                yield from self._groups_of_started_actors(request)
        self._gate.starts_virtual_actors = False

    def _groups_of_started_actors(self, request: StopRequest) -> _StopPlan:
        """Drain and stop the virtual actors that have started while the last group stopped."""
        gate = self._gate
        if not gate.started:
            return
        rounds = 0
        while gate.started:
            rounds += 1
            self._pause_timers()  # a heartbeat could otherwise start an actor again in each round
            yield None
            cells = gate.started
            gate.started = []
            gate.starts_virtual_actors = rounds < _MAX_ROUNDS
            _refuse_stashed(cells)
            yield _StopGroup(cells, request)
        gate.starts_virtual_actors = True
        self._resume_timers_within(_PAUSE_AFTER_DRAIN)

    def _stop_next(self) -> None:
        """Stop the next group of actors, and arrange to continue once they have all stopped."""
        groups = self._groups
        for group in groups:
            if group is None:
                self._system.world.when_quiet(self._system, partial(self._continue_plan, groups))
                return
            remaining: list[Cell] = []
            for cell in group.cells:
                # Most actors are idle and need no cleanup, so we can stop them without a message.
                has_stopped = cell.state == STOPPED or stop_idle(cell, self._by)
                if not has_stopped:
                    remaining.append(cell)
            if remaining:
                self._stop_next_after(remaining, groups)
                self._send_stops(iter(remaining), group.request)
                return

    def _continue_plan(self, groups: _StopPlan) -> None:
        if groups is self._groups:
            self._stop_next()
            self.advance()

    def _stop_next_after(self, cells: list[Cell], groups: _StopPlan) -> None:
        """Stop the next group once all *cells* have stopped.

        Do nothing if a more urgent shutdown request has replaced *groups* by then.
        """
        left = len(cells)

        def one_ended(_result: object) -> None:
            nonlocal left
            left -= 1
            if not left and groups is self._groups:
                self._stop_next()

        ended = Callback(one_ended)
        for cell in cells:
            cell.extras.joiners[ended] = None

    def _send_stops(self, cells: Iterator[Cell], request: StopRequest) -> None:
        """Send *request* to the actors, one batch per iteration of the event loop.

        Each request allocates a mailbox, so sending a million together would take more memory than
        the actors themselves.
        """
        system = self._system
        batch = list(islice(cells, _STOPS_PER_TURN))
        for cell in batch:
            end_back_off(cell)
            system.world.deliver(cell, request, urgent=request.mode != "graceful")
        if len(batch) == _STOPS_PER_TURN:
            system.loop.call_soon(self._send_stops, cells, request)

    def _kill(self) -> None:
        """Cancel everything that is still running, because the deadline has passed."""
        self._system.out_of_time = True
        self._set_timer(GRACE, self._force_stop_all, "grace of shutdown")
        self._stop("now", ShutdownPhase.KILLING)

    def _force_stop_all(self) -> None:
        system = self._system
        text = (
            "%s does not %s within the time limit; the shutdown continues without it, and without "
            "the rest of its cleanup"
        )
        for run in list(system.runs):
            system.log.error(text, run.full_path, "end")
            run.force_stop()
        for cell in list(system.cells.values()):
            system.log.error(text, cell.full_path, "stop")
            force_stop(cell)
        self._finish_closing()

    def _finish_closing(self) -> None:
        if self.phase is ShutdownPhase.CLOSED:
            return  # forcing the last actor to stop has already brought us here
        self.phase = ShutdownPhase.CLOSED
        self._system.is_closed = True
        for part in self._system.parts:
            part.on_closed()
        self._system.events._end()
        self._system.lost_messages.log_totals(self._system.log)
        if self._timer is not None:
            self._timer.cancel()
        self._ended.set()


def _refuse_stashed(cells: list[Cell]) -> None:
    """Empty the stashes of the virtual actors, whose messages would start them again."""
    for cell in cells:
        if cell.extras_if_made and cell.extras.stashed and activation_of(cell) is not None:
            for item in take_stashed(cell):
                Cell.refuse(cell, item)  # `cell.refuse` would keep the item for the next start


def _actor_that_waits_for_caller(system: System) -> Cell | None:
    """Return an actor whose handler is waiting for the calling code, or None.

    Either the caller is the handler itself, or the handler awaits the current task: directly,
    through `gather`, or through `free_call`. We do not detect longer chains.
    """
    cell = system.current_cell()
    if cell is not None:
        return cell if cell.system is system else None
    task = current_tasks.get(system.loop)
    if task is None:
        return None
    for cell in system.cells.values():
        if any(_awaits(driver, task) for driver in cell.drivers()):
            return cell
    return None


def _awaits(driver: Driver, task: object) -> bool:
    """Return whether the suspended handler in *driver* is waiting for *task*.

    This reads the private `Task._fut_waiter` and `_GatheringFuture._children`. We can stop using
    them once asyncio shows what a task waits for. Its call graph shows only who waits for a task.
    https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/tasks.py
    """
    waiting: object = driver.waiting
    if waiting is None:
        # The handler may be running in a real asyncio task. If so, get the awaited future from that
        # task.
        handler_task = getattr(driver, "task", None)
        waiting = getattr(handler_task, "_fut_waiter", None)
    if isinstance(waiting, ProgramWait):
        waits = innermost_waits([waiting.fiber], maxsize)
        # A `free_call` waits with a `TaskCall`, which has a `task` attribute.
        return any(getattr(wait, "task", None) is task for wait in waits)
    gathered = getattr(waiting, "_children", ())  # the tasks of an `asyncio.gather`
    return waiting is task or task in gathered


async def _await_all(work: list[Awaitable[object]]) -> None:
    await asyncio.gather(*work)
