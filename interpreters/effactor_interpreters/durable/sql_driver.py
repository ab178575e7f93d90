"""`SqlDriver`: one run on SQL. It feeds the machine, stores its events, then performs its steps.

Invariants:

* No step starts before the commit that has its entry.
* An outcome is fed as soon as its step ends. So it wins against a timer that is due, and the losers
  of a race are cancelled at once, as under `run_free`.
* Under `run_free`, a step that never waits gives no timer a turn. So here, a due timer waits until
  each step has had its first turn. Only after a resume, timers come first.
* A step at which the run was stuck is repeated with its key. The time of the repair does not count
  against its timeout, or a retry would have its effect under a new key.
* A step starts only when the cancelled steps have ended: a finalizer must not overtake the step
  that it undoes.
* While the store fails, the driver keeps its outcomes and retries, so a full disk repeats no step.
"""

from __future__ import annotations

import asyncio
import math
from collections import deque
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar, final

from effactor._quoting import quoted
from effactor.errors import RunStuck, RunSuspended, StoreFailed
from effactor_interpreters.durable.engine import (
    check_open_steps,
    report_failure,
    report_unread,
    take_turns,
)
from effactor_interpreters.durable.journal import LostRun, RunProgress
from effactor_interpreters.durable.performer import LOG, StepStuck
from effactor_interpreters.durable.state_machine import Machine

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor_interpreters.durable.engine import Environment
    from effactor_interpreters.durable.events import JournalEvent
    from effactor_interpreters.durable.journal import Journal
    from effactor_interpreters.durable.steps import DurableStep
    from effactor_interpreters.durable.timers import RunTimer

A = TypeVar("A")

RETRY_PAUSE: Final = 1.0  # seconds between attempts to use a store that has failed
_MAX_RESUMES: Final = 10
_KILLS_ITS_PROCESS: Final = (
    f"its process has ended {_MAX_RESUMES} times without progress of this run, which may be the "
    "cause; mend that, then send the run any signal to try again, or cancel it"
)
_MAX_TIMER_DELAYS: Final = 100  # commits of steps that never wait, for which a due timer waits
_CLOCK_ERROR: Final = 1e-5  # the clock has whole microseconds, and sums of floats are not exact


class ResumeLimits(NamedTuple):
    """Keeps the event loop responsive while many runs resume.

    Attributes:
        loading: Limits the runs that are read at once.
        replaying: Is held for one slice of a replay, so the loop has a turn between any two.
    """

    loading: asyncio.Semaphore
    replaying: asyncio.Lock


@final
class SqlDriver:
    """One run in this process.

    Attributes:
        machine: None until the replay has ended.
        on_harmless: Is called when the run has made progress or only waits, which shows that it is
            not what has crashed earlier processes.
        was_woken: Whether the inbox has got an item since the driver last read it.
    """

    def __init__(
        self, run: str, environment: Environment, journal: Journal, limits: ResumeLimits
    ) -> None:
        self.machine: Machine | None = None
        self.on_harmless: Callable[[], None] = _nothing
        self.was_woken: bool = False
        self._run = run
        self._environment = environment
        self._journal = journal
        self._limits = limits
        self._waiters: list[asyncio.Future[str]] = []
        self._changed = asyncio.Event()
        self._is_leaving = False

        self._has_inbox = False
        self._inbox_read = 0  # the last item that was fed, until its commit
        self._timer_delays = 0
        self._repeated_step = ""  # the position at which the run was stuck; timers wait for it
        self._repeated_until = 0.0  # but not longer than this
        self._tasks: dict[str, asyncio.Task[None]] = {}  # of the open steps, by position
        self._unstarted: set[str] = set()  # the positions of steps before their first turn
        self._cancelled: dict[asyncio.Task[None], None] = {}  # that have not ended yet
        self._error: BaseException | None = None  # that a step's task has met

    # ------------------------------------------------------------ for the engine

    def wake(self) -> None:
        """Learn of a new item in the inbox."""
        self.was_woken = True
        self._has_inbox = True
        self._changed.set()

    def leave(self) -> None:
        """Start no more steps, and suspend the run when those in flight have ended."""
        self._is_leaving = True
        self._changed.set()

    async def result(self) -> str:
        """Wait for the encoded exit. It raises `StoreFailed` each time that the store fails."""
        waiter: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        self._waiters.append(waiter)
        try:
            return await waiter
        finally:
            self._waiters.remove(waiter)

    def finished(self, task: asyncio.Task[str]) -> None:
        """Hand the result of the task that ran `start` or `resume` to those who wait."""
        self.on_harmless()
        error = RunSuspended(self._run) if task.cancelled() else task.exception()
        if error is None:
            for waiter in self._waiters:
                if not waiter.done():
                    waiter.set_result(task.result())
            return
        is_ending = task.cancelled() or self._is_leaving or self._environment.system.closing
        is_expected = is_ending and isinstance(error, RunSuspended)
        if isinstance(error, RunStuck):
            LOG.error("%s", error)
        elif not is_expected and not self._waiters:
            LOG.error("the run %s is suspended", quoted(self._run), exc_info=error)
        self._fail_waiters(error)

    def _fail_waiters(self, error: BaseException) -> None:
        for waiter in self._waiters:
            if not waiter.done():
                waiter.set_exception(error)

    async def start(self, start: JournalEvent) -> str:
        """Drive a run that was just created; return its encoded exit."""
        return await self._drive([start], is_resumed=False)

    async def resume(self) -> str:
        """Replay a stored run, and drive it; return its encoded exit."""
        async with self._limits.loading:
            stored = await self._retrying(partial(self._journal.resume, self._run))
            if stored.exit_body is not None:
                return stored.exit_body
            page = stored.first_page
            if not page.is_last:
                async with self._limits.replaying:
                    page = await self._retrying(partial(self._journal.events, self._run, page))
        if stored.has_inbox:
            self._has_inbox = True
        self._repeated_step = stored.stuck_step
        if stored.resumes >= _MAX_RESUMES:
            error = RunStuck(self._run, _KILLS_ITS_PROCESS)
            await self._mark_stuck(error, is_suspect=True)
            raise error
        return await self._drive(page.events, is_resumed=True)

    # ------------------------------------------------------------ from the start to the end

    async def _drive(self, events: list[JournalEvent], *, is_resumed: bool) -> str:
        try:
            while True:
                machine = await self._replayed(events, is_resumed=is_resumed)
                await self._run_to_end(machine, is_resumed=is_resumed)
                if machine.again is None:
                    return await self._end(machine)
                unread = machine.unread()
                inbox_read = self._take_progress().inbox_read
                write = self._journal.continue_as_new
                events = await self._retrying(
                    partial(write, self._run, machine.again, unread, inbox_read)
                )
                is_resumed = False
                self._repeated_step = ""
        except LostRun as lost:
            raise lost.as_stuck() from None
        except RunStuck as error:
            await self._mark_stuck(error, is_suspect=False)
            raise

    async def _replayed(self, events: list[JournalEvent], *, is_resumed: bool) -> Machine:
        self.machine = None
        machine = Machine(self._run, self._environment, events)
        slices = machine.replay()
        try:
            if is_resumed:
                await take_turns(slices, self._limits.replaying)
            for _ in slices:
                await asyncio.sleep(0)
        except BaseException:
            machine.close()
            raise
        events.clear()  # a run that waits for weeks must not keep its history in memory
        self.machine = machine
        return machine

    async def _run_to_end(self, machine: Machine, *, is_resumed: bool) -> None:
        try:
            self._hold_timers_for_repeated_step(machine)
            if is_resumed:  # start no step that a timeout or a cancellation is about to cancel
                await self._feed_inbox_and_timers(machine, may_fire=True)
                check_open_steps(machine, self._environment.performer)
            must_commit = True  # the state and the waits may be those of other code
            while machine.outcome is None or self._cancelled:
                if must_commit or machine.has_news or self._inbox_read:
                    await self._commit(machine)
                    must_commit = False
                await self._wait(machine)
                if not self._is_leaving:
                    await self._feed_inbox_and_timers(machine, may_fire=self._may_fire(machine))
                self._raise_if_stopped()
        finally:
            await self._stop(machine)

    async def _end(self, machine: Machine) -> str:
        ending = machine.ending
        assert ending is not None
        write = partial(self._journal.end, self._run, self._take_progress(), ending)
        left_in_inbox = await self._retrying(write)
        report_failure(machine, is_awaited=bool(self._waiters))
        unread = [event.key for event in machine.unread() if event.kind == "signal"]
        report_unread(self._run, unread + left_in_inbox)
        return ending.body

    async def _mark_stuck(self, error: RunStuck, *, is_suspect: bool) -> None:
        progress = self._take_progress()
        try:
            await self._retrying(
                partial(self._journal.mark_stuck, error, progress, is_suspect=is_suspect)
            )
        except LostRun as lost:
            raise lost.as_stuck() from None

    def _raise_if_stopped(self) -> None:
        if self._error is not None:
            raise self._error

    # ------------------------------------------------------------ commits

    def _take_progress(self) -> RunProgress:
        events = [] if self.machine is None else self.machine.take_events()
        progress = RunProgress(events, self._inbox_read)
        self._inbox_read = 0
        return progress

    async def _commit(self, machine: Machine) -> None:
        """Store the new events, and then start the steps that they have begun."""
        progress = self._take_progress()
        steps = machine.take_steps()
        is_idle = not steps and not self._tasks
        write = partial(self._journal.append, self._run, progress, machine.waits(), is_idle=is_idle)
        inbox_has_more = await self._retrying(write)
        if inbox_has_more:
            self._has_inbox = True
        if progress.events or is_idle:
            self.on_harmless()
        if self._has_inbox and not self._is_leaving:  # a cancellation comes before the new steps
            await self._feed_inbox_and_timers(machine, may_fire=False)
        self._raise_if_stopped()
        if not self._is_leaving:
            self._start_steps(machine, [step for step in steps if machine.is_open(step.position)])

    async def _retrying(self, action: Callable[[], Awaitable[A]]) -> A:
        """Retry until the store works. Callers that wait for the run get each error."""
        is_first = True
        while True:
            try:
                return await action()
            except StoreFailed as error:
                if is_first:
                    LOG.error("the run %s tries again each second: %s", quoted(self._run), error)
                is_first = False
                self._fail_waiters(error)
            await asyncio.sleep(RETRY_PAUSE)

    # ------------------------------------------------------------ the inbox and the timers

    async def _wait(self, machine: Machine) -> None:
        """Wait for a step, a timer or the inbox, unless there is something to do."""
        self._changed.clear()
        if machine.has_news or self._inbox_read or self._error is not None:
            return
        if machine.outcome is not None:
            if self._cancelled:
                await self._changed.wait()
        elif self._is_leaving:
            if not self._tasks:
                raise RunSuspended(self._run)
            await self._changed.wait()
        elif not self._has_inbox:
            await self._wait_for_change(self._seconds_to_timer(machine))

    async def _wait_for_change(self, seconds: float) -> None:
        if seconds == math.inf or (seconds <= 0 and self._unstarted):
            await self._changed.wait()
            return
        world = self._environment.system.world
        what = f"timer of the run {self._run}"
        alarm = world.call_later(max(seconds, 0), self._changed.set, what)
        try:
            await self._changed.wait()
        finally:
            alarm.cancel()

    def _hold_timers_for_repeated_step(self, machine: Machine) -> None:
        """Give the step at which the run was stuck the length of its timeout once more."""
        lengths = [timer.seconds for timer in machine.timers if timer.is_timeout]
        if lengths and machine.is_open(self._repeated_step):
            self._repeated_until = self._journal.now() + min(lengths)
        else:
            self._repeated_step = ""

    def _seconds_to_timer(self, machine: Machine) -> float:
        due = machine.timers.next_due()
        if due is None:
            return math.inf
        if machine.is_open(self._repeated_step):
            due = max(due, self._repeated_until)
        return due - self._journal.now()

    def _may_fire(self, machine: Machine) -> bool:
        """Tell whether due timers fire now, or wait for steps that have not had their turn."""
        if self._seconds_to_timer(machine) > _CLOCK_ERROR:
            self._timer_delays = 0
            return False
        if not self._unstarted and not machine.has_new_steps:
            return True
        if machine.has_new_steps:
            self._timer_delays += 1
        return self._timer_delays > _MAX_TIMER_DELAYS

    async def _feed_inbox_and_timers(self, machine: Machine, *, may_fire: bool) -> None:
        """Feed the items of the inbox, each after the timers that were due before it."""
        looked_at = self._journal.now()
        has_due_timer = may_fire and self._seconds_to_timer(machine) <= _CLOCK_ERROR
        if machine.outcome is not None or not (self._has_inbox or has_due_timer):
            return
        self._has_inbox = False
        self.was_woken = False
        # Also for a timer alone: another process may have stored a signal in time.
        items = await self._retrying(partial(self._journal.inbox, self._run))
        self._raise_if_stopped()
        due: deque[RunTimer] = deque()
        if self._seconds_to_timer(machine) <= _CLOCK_ERROR:
            due += machine.timers.due_by(looked_at + _CLOCK_ERROR)
        for item in items:
            if item.number <= self._inbox_read:
                continue  # it is fed, and the next commit deletes it
            while due and due[0].due < item.at:
                self._fire(machine, due.popleft())
            self._inbox_read = item.number
            if item.kind == "signal":
                machine.signal(item.key, item.body, self._journal.now())
            elif item.kind == "cancel":
                machine.cancel(self._journal.now())
        while due and may_fire:
            self._fire(machine, due.popleft())
        self._cancel_steps(machine.take_cancelled())

    def _fire(self, machine: Machine, timer: RunTimer) -> None:
        # The event's time is now: a timeout that follows from it must not begin in the past.
        machine.fire(timer, max(self._journal.now(), timer.due))

    # ------------------------------------------------------------ steps

    def _start_steps(self, machine: Machine, steps: list[DurableStep]) -> None:
        # All steps wait for one future. If each waited for each cancelled step, cancelling a wide
        # run would take minutes.
        cancelled_steps: asyncio.Future[Any] | None = None
        if steps and self._cancelled:
            cancelled_steps = asyncio.gather(*self._cancelled, return_exceptions=True)
        for step in steps:
            work = self._perform(machine, step, cancelled_steps)
            self._tasks[step.position] = asyncio.create_task(work, context=machine.context.copy())
            self._unstarted.add(step.position)

    async def _perform(
        self, machine: Machine, step: DurableStep, cancelled_steps: asyncio.Future[Any] | None
    ) -> None:
        self._unstarted.discard(step.position)
        if not self._unstarted and self._seconds_to_timer(machine) <= _CLOCK_ERROR:
            self._changed.set()  # the driver continues when this step has ended, or waits
        try:
            if cancelled_steps is not None:
                await asyncio.wait([cancelled_steps])
            if not self._is_leaving:
                for observer in self._environment.observers:
                    observer.performs(step)
                outcome = await self._retrying(partial(self._environment.performer.perform, step))
                if self._tasks.pop(step.position, None) is not None:
                    machine.complete(step.position, outcome, self._journal.now())
                    self._cancel_steps(machine.take_cancelled())
        except StepStuck as stuck:
            if step.position in self._tasks:
                self._stop_with(RunStuck(self._run, str(stuck), step.position))
        except asyncio.CancelledError:
            if step.position in self._tasks and not self._is_leaving:  # the system or loop closes
                self._stop_with(RunSuspended(self._run))
            raise
        except GeneratorExit:
            task = self._tasks.get(step.position)
            if task is None or task is not asyncio.current_task(task.get_loop()):
                raise  # Python closes this coroutine
            reason = f"the step `{step.text}` has raised GeneratorExit; raise another exception"
            self._stop_with(RunStuck(self._run, reason))
        except Exception as error:
            self._stop_with(error)
        finally:
            self._tasks.pop(step.position, None)
            self._changed.set()

    def _stop_with(self, error: BaseException) -> None:
        """Cancel all steps at once, and let the driver raise."""
        if self._error is None:
            self._error = error
        self._cancel_steps(list(self._tasks))

    def _cancel_steps(self, positions: list[str]) -> None:
        for position in positions:
            self._unstarted.discard(position)
            task = self._tasks.pop(position, None)
            if task is not None and task is not asyncio.current_task():
                task.cancel()
                self._cancelled[task] = None
                task.add_done_callback(self._cancelled_step_ended)

    def _cancelled_step_ended(self, task: asyncio.Task[None]) -> None:
        del self._cancelled[task]
        self._changed.set()

    async def _stop(self, machine: Machine) -> None:
        self._cancel_steps(list(self._tasks))
        machine.close()
        if self._cancelled:
            await asyncio.wait(list(self._cancelled))


def _nothing() -> None:
    pass
