"""The phases of a system's shutdown, as one state machine.

    RUNNING -> SUSPENDING -> CLOSING -> DRAINING -> STOPPING -> KILLING -> CLOSED

The phases follow each other in this order; some are left out. These events begin the next one: a
call of `shutdown`, the end of the last run, quiescence, the end of the last actor, the deadline.

Invariants:

* The callers of `shutdown` only wait, so cancelling a call changes nothing. A further call can only
  hurry: the most urgent mode and the earliest deadline count.
* Durable runs are suspended first, while the system still works as before: their steps in flight
  need the actors to finish. The mode "now", or an earlier deadline, ends that wait.
* From CLOSING on, nothing comes in from outside: see `gate.py`. Runs are interrupted first, so that
  their finalisers can still use the actors.
* In each mode, actors stop in turn, the latest first, so that `on_stopped` can use earlier ones. An
  urgent mode first ends their work (`EndWork`). Virtual actors stop at the same time; the others
  only with `together`, or after the deadline.
* Only the deadline interrupts `on_stopped`. `GRACE` seconds later, what is left is logged and left
  behind. So a shutdown with a timeout ends, unless a handler blocks the event loop.

Rejected:

* Doing the work in the coroutine of `shutdown`. It can be cancelled, and there may be several
  callers, or only a signal.
* Sending each actor a graceful stop at once. One that has stopped would refuse the messages that
  others still send while they empty their mailboxes; hence DRAINING.
* Counting the messages under way, to know when the system is at rest. Each message would pay for
  it, also while there is no shutdown.
"""

from __future__ import annotations

import asyncio
import math
from contextlib import suppress
from contextvars import Context
from enum import Enum
from inspect import isawaitable
from itertools import islice
from sys import maxsize
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast

from effactor._arguments import seconds
from effactor.actors._supervision import When, check_shutdown_mode
from effactor_interpreters.fibers.frames import innermost_waits
from effactor_interpreters.runtime.lifecycle.canceled_handlers import leave_behind
from effactor_interpreters.runtime.lifecycle.instance import activation_of
from effactor_interpreters.runtime.lifecycle.shutdown_gate import ShutdownGate
from effactor_interpreters.runtime.lifecycle.stopping import end_back_off, stop_idle
from effactor_interpreters.runtime.state.cell import is_busy
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.replies import Callback, ProgramWait
from effactor_interpreters.runtime.state.system_messages import EndWork, StopRequest
from effactor_interpreters.runtime.turns.current_task import current_tasks
from effactor_interpreters.runtime.turns.turn import STOPPED

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterator

    from effactor.actors._ref import HowToStop
    from effactor.actors._supervision import ShutdownMode
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.state.world import Timer, World

GRACE: Final = 1.0
"""Seconds that what is killed has to end."""

_LOT: Final = 1000

_BY_URGENCY: Final = ("drain", "after_current", "now")
_MANNERS: Final[dict[ShutdownMode, HowToStop]] = {
    "drain": "graceful",
    "after_current": "current",
    "now": "now",
}


class ShutdownPhase(Enum):
    """How far the shutdown of a system has got."""

    RUNNING = "running"
    """The shutdown was not requested."""

    SUSPENDING = "suspending"
    """Durable runs start no more steps, and those in flight finish."""

    CLOSING = "closing"
    """Nothing comes in from outside; the runs are interrupted, and use the actors once more."""

    DRAINING = "draining"
    """No run is left; the actors work until no message is under way."""

    STOPPING = "stopping"
    """The actors are told to stop."""

    KILLING = "killing"
    """The deadline is over: all that still runs is cancelled."""

    CLOSED = "closed"
    """Nothing is left; what did not even end then is left behind."""


class _Request(NamedTuple):
    """A call of `shutdown`, or a signal."""

    mode: ShutdownMode
    deadline: float  # on the loop's clock; infinite for none


def shutdown_of(system: System) -> Shutdown:
    """Return the shutdown of a system. It is attached on first use: many systems never have one."""
    return system.parts.find(Shutdown) or system.parts.attach(Shutdown(system))


class Shutdown(Part):
    """The end of one system."""

    def __init__(self, system: System) -> None:
        self.phase: ShutdownPhase = ShutdownPhase.RUNNING
        self._system = system
        self._mode: ShutdownMode = "drain"
        self._deadline: float | None = None
        self._timer: Timer | None = None
        self._by = f"the shutdown of /{system.name}"
        self._groups: Iterator[tuple[list[Cell], StopRequest]] = iter(())
        self._ended = asyncio.Event()
        self._begun = asyncio.Event()
        self._suspending: asyncio.Task[None] | None = None
        self._requests: list[_Request] = []  # that wait for the end of SUSPENDING

    # ------------------------------------------------------------ those who call

    async def run(
        self, mode: ShutdownMode | When, timeout: float | None, *, together: bool
    ) -> None:
        """Shut down and wait for the end; `ActorSystem.shutdown` explains it."""
        check_shutdown_mode(mode)
        seconds("shutdown", "timeout", timeout)
        system = self._system
        if system.loop is None:
            system.start_nothing_more()
            self._over()
        if self.phase is ShutdownPhase.CLOSED:
            return
        system.bind()
        waiting = waits_inside(system)
        if waiting is not None:
            raise RuntimeError(
                f"shutdown waits for all handlers, so the handler of {waiting.full_path} cannot "
                "wait for shutdown; call shutdown outside of actors, stop actors one by one, or "
                "do not await it here"
            )
        if isinstance(mode, When):
            timeout = await self._until(mode, timeout)
            mode = mode.then
        system.stops_together = system.stops_together or together
        self._begin(mode, timeout)
        await self._ended.wait()

    async def serve(self, timeout: float | None) -> None:
        """Wait for the end; a signal begins it, and each further one hurries.

        *timeout* counts from the first signal on.
        """
        seconds("serve", "timeout", timeout)
        system = self._system
        system.bind()
        if waits_inside(system) is not None:
            raise RuntimeError(
                "serve waits until all actors have stopped, so a handler cannot wait for serve; "
                "call it outside of actors"
            )

        def signalled(name: str) -> None:
            urgent = self.phase is not ShutdownPhase.RUNNING
            how = "stops at once" if urgent else "shuts down; a second signal stops it at once"
            system.log.info("%s: the system %r %s", name, system.name, how)
            self._begin("now" if urgent else "drain", timeout)

        with system.world.signals(system, signalled):
            await self._ended.wait()

    async def _until(self, when: When, timeout: float | None) -> float | None:
        """Wait until a condition holds, the time is over, or another call has started the shutdown.

        Returns the seconds that are left.
        """
        loop = self._system.loop
        deadline = None if timeout is None else loop.time() + timeout
        while self.phase is ShutdownPhase.RUNNING:
            holds: Any = when.condition()
            if isawaitable(holds):
                holds = await holds
            left = None if deadline is None else max(0.0, deadline - loop.time())
            if holds or left == 0:
                return left
            with suppress(TimeoutError):
                patience = when.poll if left is None else min(when.poll, left)
                await asyncio.wait_for(self._begun.wait(), patience)
        return None if deadline is None else max(0.0, deadline - loop.time())

    # ------------------------------------------------------------ the machine

    def _begin(self, mode: ShutdownMode, timeout: float | None) -> None:
        """Begin, or go on more urgently than so far; the earliest deadline counts."""
        if self.phase is ShutdownPhase.RUNNING and mode != "now":
            self._suspend_parts(timeout)
        if self.phase is not ShutdownPhase.SUSPENDING:
            self._shut_down(mode, timeout)
            return
        deadline = math.inf if timeout is None else self._system.loop.time() + timeout
        self._requests.append(_Request(mode, deadline))
        if mode == "now" or deadline < self._requests[0].deadline:
            self._end_suspending()

    def _suspend_parts(self, timeout: float | None) -> None:
        """Enter SUSPENDING if a part has work that must end first."""
        limit = math.inf if timeout is None else timeout / 2  # the actors need time, too
        offered = [part.suspend(limit) for part in self._system.parts]
        work = [each for each in offered if each is not None]
        if not work:
            return
        self.phase = ShutdownPhase.SUSPENDING
        loop: asyncio.AbstractEventLoop = self._system.loop
        task = loop.create_task(_await_all(work), context=Context())
        self._suspending = task  # the loop keeps only a weak reference
        task.add_done_callback(self._end_suspending)

    def _end_suspending(self, _task: object = None) -> None:
        requests, self._requests = self._requests, []
        for mode, deadline in requests:
            left = max(deadline - self._system.loop.time(), 0)
            self._shut_down(mode, None if left == math.inf else left)

    def _shut_down(self, mode: ShutdownMode, timeout: float | None) -> None:
        if self.phase is ShutdownPhase.CLOSED:
            return
        begins = self.phase in {ShutdownPhase.RUNNING, ShutdownPhase.SUSPENDING}
        if begins:
            self._close()
        if timeout is not None:
            self._limit(timeout)
        if _BY_URGENCY.index(mode) > _BY_URGENCY.index(self._mode):
            self._mode = mode
            if self.phase is not ShutdownPhase.KILLING:
                self._stop(_MANNERS[mode])
        elif begins:
            self.advance()

    def _close(self) -> None:
        """Let nothing in any more, and interrupt the runs."""
        self.phase = ShutdownPhase.CLOSING
        system = self._system
        system.start_nothing_more()
        system.on_emptied = self.advance
        system.world = cast(
            "World", ShutdownGate(system)
        )  # which does by name what it does not define
        system.time_slice.disable()  # no ask is handled without passing the gate
        for cell in list(system.cells.values()):
            end_back_off(cell)
        for run in list(system.runs):
            run.fiber.interrupt()
        for part in system.parts:
            part.closing()
        self._begun.set()

    def _limit(self, timeout: float) -> None:
        at = self._system.loop.time() + timeout
        if self.phase is ShutdownPhase.KILLING or (
            self._deadline is not None and self._deadline <= at
        ):
            return
        self._deadline = at
        self._set_timer(timeout, self._kill, "deadline of shutdown")

    def _set_timer(self, patience: float, callback: Any, what: str) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._system.world.call_later(patience, callback, what)

    def advance(self) -> None:
        """Go on as far as is possible: no run is left, or no actor."""
        system = self._system
        if self.phase is ShutdownPhase.CLOSING and not system.runs:
            self.phase = ShutdownPhase.DRAINING
            system.timers.end(None)
            system.world.when_quiet(system, self._at_rest)
        stops = self.phase in {ShutdownPhase.STOPPING, ShutdownPhase.KILLING}
        if stops and not system.runs and not system.cells:
            self._over()

    def _at_rest(self) -> None:
        if self.phase is ShutdownPhase.DRAINING:
            self._stop("graceful")

    def _stop(self, manner: HowToStop, phase: ShutdownPhase = ShutdownPhase.STOPPING) -> None:
        """Tell the actors to stop, one group after the other."""
        self.phase = phase
        self._system.timers.end(None)
        at_once = phase is ShutdownPhase.KILLING or self._system.stops_together
        if manner != "graceful" and not at_once:
            busy = [cell for cell in self._system.cells.values() if is_busy(cell)]
            self._request(iter(busy), EndWork(manner, self._by))
            manner = "graceful"
        self._groups = self._in_turn(manner)
        self._stop_next()
        self.advance()

    def _in_turn(self, manner: HowToStop) -> Iterator[tuple[list[Cell], StopRequest]]:
        """List who stops at the same time, and how.

        Virtual actors first, and then one after the other, the one that started last first: so
        `on_stopped` can use what was there before its actor. Children stop with their parents:
        these may need them until then.
        """
        request, cells = StopRequest(manner, self._by), list(self._system.cells.values())
        if manner != "graceful":
            yield cells, request
            return
        roots = [cell for cell in cells if cell.parent is None]
        together = self._system.stops_together
        yield [cell for cell in roots if together or activation_of(cell) is not None], request
        while roots:
            yield [roots.pop()], request

    def _stop_next(self) -> None:
        """Stop the next group, and when it has ended the one after it."""
        groups = self._groups
        for cells, request in groups:
            # Most have nothing to do for their end, and stop on the spot.
            left = [c for c in cells if c.state != STOPPED and not stop_idle(c, self._by)]
            if left:
                self._after(left, groups)
                self._request(iter(left), request)
                return

    def _after(self, cells: list[Cell], groups: Iterator[Any]) -> None:
        """Go on with the groups, if these still count, when all these have ended."""
        left = len(cells)

        def one_ended(_result: object) -> None:
            nonlocal left
            left -= 1
            if not left and groups is self._groups:
                self._stop_next()

        ended = Callback(one_ended)
        for cell in cells:
            cell.extras.joiners[ended] = None

    def _request(self, cells: Iterator[Cell], request: StopRequest) -> None:
        """Tell some to stop, and the others when these have had their turn.

        Each request takes a mailbox, so a million at once would need more memory than
        the actors.
        """
        system = self._system
        lot = list(islice(cells, _LOT))
        for cell in lot:
            end_back_off(cell)
            system.world.deliver(cell, request, urgent=request.mode != "graceful")
        if len(lot) == _LOT:
            system.loop.call_soon(self._request, cells, request)

    def _kill(self) -> None:
        """Cancel all that still runs: the deadline is over."""
        self._system.out_of_time = True
        self._set_timer(GRACE, self._give_up, "grace of shutdown")
        self._stop("now", ShutdownPhase.KILLING)

    def _give_up(self) -> None:
        system = self._system
        text = "%s does not %s within the time limit; the shutdown continues without it"
        for run in system.runs:
            system.log.error(text, run.full_path, "end")
        for cell in list(system.cells.values()):
            system.log.error(text, cell.full_path, "stop")
            leave_behind(cell)
        self._over()

    def _over(self) -> None:
        self.phase = ShutdownPhase.CLOSED
        self._system.is_closed = True
        for part in self._system.parts:
            part.closed()
        self._system.events.end()
        self._system.lost_messages.log_totals(self._system.log)
        if self._timer is not None:
            self._timer.cancel()
        self._ended.set()


def waits_inside(system: System) -> Cell | None:
    """Find the actor of a system that cannot go on before the code that runs now.

    Its handler runs now, or awaits the task that runs now: itself, in a `gather`, or as a
    `free_call` of its program. None if there is none, or if the way from the handler to the task is
    longer.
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


def _awaits(driver: Any, task: Any) -> bool:
    waiting = driver.waiting
    if waiting is None:  # a real task runs the handler, and knows what it waits for
        waiting = getattr(getattr(driver, "task", None), "_fut_waiter", None)
    if isinstance(waiting, ProgramWait):
        return any(
            getattr(it, "task", None) is task for it in innermost_waits([waiting.fiber], maxsize)
        )
    return waiting is task or task in getattr(waiting, "_children", ())


async def _await_all(work: list[Awaitable[object]]) -> None:
    await asyncio.gather(*work)
