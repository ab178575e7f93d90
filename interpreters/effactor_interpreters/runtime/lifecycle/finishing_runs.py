"""`FinishingRuns`: a graceful shutdown first lets the programs of `run_free` finish.

We cannot know whether a program will end. So we look only at what each one waits for now:

* A program *works* while one of its branches or forks is ready, is in a step such as an ask or a
  call, or is in a sleep that ends within the first tenth of the shutdown's timeout.
* Once a program only sleeps beyond that, we no longer wait for it. This is how a loop with a pause
  ends the wait. It keeps running until the wait is over, because the others may need it.
* A wait for a signal, a queue, a stream's next item or an actor's end counts only while the outbox
  delivers, or, in the first tenth, while an actor is busy.

We poll, because a hook at each wait would cost every program, also while there is no shutdown.
Only a sleep tells us itself: we might never see a loop asleep whose pause is shorter than ours.

The steps of durable runs are programs too. We leave them out, because their `Durable` has its own
grace period, and the next process repeats them.

Rejected:

* A fixed grace period, which every background loop would use up.
* Interrupting waiting programs at once, which would cancel the whole line in front of a pool.
"""

import asyncio
import logging
import math
from collections import Counter
from collections.abc import Container
from contextvars import Context
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor._internal.quoting import quoted
from effactor._steps.running_calls import current_call
from effactor._steps.scopes import current_scope
from effactor.actors._errors import ActorStopped
from effactor.programs._names import name_of
from effactor.streams._sources import AwaitSource
from effactor_interpreters.fibers.coordination import WaitInLine
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.fork_and_join import ForksEnding, ForkWait
from effactor_interpreters.fibers.frames import branches_of
from effactor_interpreters.fibers.parallel import EndlessWait
from effactor_interpreters.fibers.timeouts import Sleeping
from effactor_interpreters.runtime.state.cell import is_busy
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.replies import END_OF, FiberWait, settle
from effactor_interpreters.runtime.state.runs import ProgramRun, Sender

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System

# The seconds between two looks at the programs double from the first value to the second.
_FIRST_PAUSE: Final = 0.002
_LONGEST_PAUSE: Final = 0.05


class _Idle(NamedTuple):
    """Why a program does not work.

    Attributes:
        sleepers: Its fibers that are in a long sleep.
        waits: Whether a fiber waits for something that may never come, such as a signal.
    """

    sleepers: list[Fiber]
    waits: bool


@final
class FinishingRuns(Part):
    """The wait of a graceful shutdown for running programs. It is attached when the wait begins."""

    def __init__(self, system: System, timeout: float, callers: Container[object]) -> None:
        """*callers* are the tasks that wait for the shutdown, so it must not wait for them."""
        now = system.loop.time()
        self._system = system
        self._callers = callers
        self._deadline = now + timeout / 2  # the other half is for cleanups and actors
        self._end_of_first_tenth = now + timeout / 10
        self._ignored: set[Fiber] = set()  # with their branches and forks
        self._fallen_asleep: dict[ProgramRun, None] = {}  # the runs that we are about to look at
        self._ended: asyncio.Future[None] = system.loop.create_future()
        for run in system.runs:
            self._look_at(run)

    def may_finish(self) -> bool:
        """Return whether it is worth waiting any longer."""
        system = self._system
        if self._ended.done() or system.loop.time() >= self._deadline:
            return False
        has_waiting_run = False
        for run in system.runs:
            idle = self._look_at(run)
            if idle is None:
                return True
            has_waiting_run = has_waiting_run or idle.waits
        if any(part.has_working_loops(self._callers) for part in system.parts):
            return True
        has_waiter = has_waiting_run or any(part.has_open_loops() for part in system.parts)
        return has_waiter and self._is_message_under_way()

    async def wait(self) -> None:
        """Return when the programs have ended, or those that remain are to be interrupted."""
        pause = _FIRST_PAUSE
        while True:
            seconds_left = self._deadline - self._system.loop.time()
            await asyncio.wait([self._ended], timeout=min(pause, seconds_left))
            if seconds_left <= pause or not self.may_finish():
                return
            pause = min(2 * pause, _LONGEST_PAUSE)

    def end(self) -> None:
        """Stop waiting."""
        settle(self._ended)

    def check_accepts_run(self) -> None:
        """Raise `ActorStopped`, unless the caller is a step or a task of a handler."""
        if current_call.get() is None and current_scope.get() is None:
            reason = f"{self._system.shutdown_phrase}; it cannot run programs any more"
            raise ActorStopped(f"/{self._system.name}", None, reason)

    def on_sleep(self, owner: Sender, sleeping: Sleeping) -> None:
        """Look at a run that begins a long sleep, as soon as its fiber is suspended."""
        # A real clock has moved since the shutdown began, so a sleep of exactly a tenth is long.
        sleeping.ends_at = math.nextafter(sleeping.ends_at, math.inf)
        is_long = sleeping.ends_at > self._end_of_first_tenth
        if is_long and isinstance(owner, ProgramRun) and not self._ended.done():
            if not self._fallen_asleep:
                self._system.loop.call_soon(self._look_at_fallen_asleep, context=Context())
            self._fallen_asleep[owner] = None

    def _look_at_fallen_asleep(self) -> None:
        runs = self._fallen_asleep
        self._fallen_asleep = {}
        for run in runs:
            self._look_at(run)

    def _look_at(self, run: ProgramRun) -> _Idle | None:
        """Return None if the run works. Otherwise ignore its sleeping fibers from now on."""
        if run.fiber.interrupted or _is_durable_step(run):
            return _Idle([], waits=False)
        idle = _why_idle(run.fiber, self._end_of_first_tenth, self._ignored, self._callers)
        if idle is not None and idle.sleepers:
            # A program that waits beside its sleep, as in a race, may still get work.
            self._ignored.update(idle.sleepers if idle.waits else [run.fiber])
        return idle

    def _is_message_under_way(self) -> bool:
        """Return whether the outbox or an actor may be about to wake a waiting program.

        An actor may be busy for ever, so it gets no more time than a sleep.
        """
        system = self._system
        if any(part.is_delivering() for part in system.parts):
            return True
        in_transit = system.world.count_in_transit
        is_early = system.loop.time() < self._end_of_first_tenth
        return is_early and any(is_busy(cell) or in_transit(cell) for cell in system.cells.values())


def _why_idle(
    root: Fiber, last_wake: float, ignored: Container[Fiber], callers: Container[object]
) -> _Idle | None:
    """Return None if the program of *root* works. A sleep that ends by *last_wake* is work."""
    if root.outcome is not None and root not in ignored:
        return None  # its caller has yet to wake, and may continue with `Again`
    sleepers: list[Fiber] = []
    waits = False
    # A stream lists its forks as its branches too, so we may meet a fiber twice.
    seen: set[Fiber] = set()
    fibers = [root]
    while fibers:
        fiber = fibers.pop()
        if fiber.outcome is not None or fiber in ignored or fiber in seen:
            continue
        seen.add(fiber)
        pending = fiber.pending
        branches = branches_of(pending)
        if isinstance(pending, Sleeping) and pending.ends_at > last_wake:
            sleepers.append(fiber)
        elif _is_open_ended(pending, callers):
            waits = True
        elif not branches and not isinstance(pending, ForkWait | ForksEnding):
            return None
        fibers += branches
        fibers += [fork.fiber for scope in fiber.scopes() for fork in scope.members]
    return _Idle(sleepers, waits)


def _is_open_ended(pending: object, callers: Container[object]) -> bool:
    """Return whether *pending* is a wait for something that nobody has been asked to do."""
    task: asyncio.Future[object] | None = getattr(pending, "task", None)  # that of a `TaskCall`
    if task is not None:
        is_for_item = isinstance(getattr(pending, "operation", None), AwaitSource)
        return task in callers or (is_for_item and not task.done())
    if isinstance(pending, FiberWait):
        return pending.message is END_OF  # `free_join`
    return isinstance(pending, WaitInLine | EndlessWait)


def _is_durable_step(run: ProgramRun) -> bool:
    scope = run.fiber.context.get(current_scope)
    return scope is not None and scope.is_stored


def log_unfinished_runs(system: System) -> None:
    """Name the programs that the shutdown is about to interrupt.

    A program that only waits, such as the reader of a stream, is no reason for a warning.
    """
    names = {logging.WARNING: Counter[str](), logging.INFO: Counter[str]()}
    ids: dict[int, list[str]] = {level: [] for level in names}
    for run in system.runs:
        if run.fiber.outcome is None and not run.fiber.interrupted and not _is_durable_step(run):
            idle = _why_idle(run.fiber, system.loop.time(), (), ())
            only_waits = idle is not None and not idle.sleepers
            level = logging.INFO if only_waits else logging.WARNING
            names[level][name_of(run.program)] += 1
            if run.id is not None:
                ids[level].append(run.id)
    for level, counts in names.items():
        if counts:
            text = "the shutdown of /%s interrupts these programs: %s%s"
            listed = [name if runs == 1 else f"{name} ({runs})" for name, runs in counts.items()]
            with_ids = f"; the ids of their runs are {quoted(ids[level])}" if ids[level] else ""
            system.log.log(level, text, system.name, ", ".join(listed), with_ids)
