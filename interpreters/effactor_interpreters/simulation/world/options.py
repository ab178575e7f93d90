"""What may happen next in the simulated world, which of it does, and when it has settled.

Time passes for free only while nothing is due. A timer that fires although a message, a packet or a
sleep is due makes these late, and the time that passes is taken from `max_delay`. A sleep that
something else was preferred to comes last from then on, so that one deviation is enough for a slow
call.

With `order="asyncio"` the loop has asyncio's turns: it runs what was ready when the turn began,
then looks for packets, then for timers that are due, and their callbacks join the end of the queue.
So these events are offered between two turns alone, and the next turn waits for those that cannot
be late.

Heartbeats, polling and endless retries keep a run going without any progress. So `Rounds` counts
time in rounds, as in the theory of self-stabilisation (Dolev, "Self-Stabilization",
2000): a round is over when each timer that was set at its beginning has fired or been
cancelled, and no message is under way. What liveness demands must have happened after some rounds.

With `cancel_anywhere`, to cancel a task is one more option of each step, until the task has ended.
It is offered only beside other options, and after them. So it is never the default, keeps no run
alive and ends no deadlock. Strategies that enumerate find it among the options.

A strategy that draws would take it within the first few steps. So it does not see it: each moment
gets the probability 1/n, where n is the number of moments in the first run. That spreads over a
task of any length, and leaves about a third of the runs without a cancellation.
"""

from __future__ import annotations

import asyncio
import sys
from collections import deque
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from typing_extensions import override

from effactor._quoting import quoted
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.simulation.events.events import SCENARIO, Arrival, Event, Firing, short
from effactor_interpreters.simulation.events.timers import SOON, Reach, VirtualTimer
from effactor_interpreters.simulation.events.wake_ups import LATE, WakeUp
from effactor_interpreters.simulation.sandbox.guard import waits_at
from effactor_interpreters.simulation.sandbox.patches import current_world

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.simulation.events.events import Key
    from effactor_interpreters.simulation.faults.events import FaultEvent
    from effactor_interpreters.simulation.world.world import SimulatedWorld


class RunQueue(deque[Any]):
    """Cells and fibers that are ready; tells the world of the fiber that it hands out."""

    def __init__(self, world: SimulatedWorld) -> None:
        super().__init__()
        self._world = world

    @override
    def append(self, item: Any, /) -> None:
        """Put in one that is ready; after the tasks that are, if it has run for too long."""
        world = self._world
        if world.is_out_of_fuel:
            world.is_out_of_fuel = False
            world.loop().call_soon(item.owner.system.make_ready, item)
        else:
            super().append(item)

    @override
    def popleft(self) -> Any:
        """Take the next one."""
        world = self._world
        item = super().popleft()
        world.fiber = item if isinstance(item, Fiber) else None
        if world.footprints is not None:
            world.footprints.ran(item)
        return item


class BusyMailbox(deque[Any]):
    """The mailbox of a busy actor: it holds only items of the runtime, and sends what is appended.

    Messages travel through the world, which decides when each arrives: one that went
    straight in here would overtake those that its sender has sent before.
    """

    def __init__(self, cell: Cell) -> None:
        super().__init__()
        self._cell = cell

    @override
    def append(self, item: Any, /) -> None:
        """Send *item*."""
        self._cell.system.world.deliver(self._cell, item)


class Departure(NamedTuple):
    """A choice that was not the default.

    Attributes:
        step: The number of its record.
        passed_over: The events that it has overtaken.
        position: Its number among the choices between events.
        option: The index that was taken.
        at: Events before it.
    """

    step: int
    event: Event
    default: Event
    passed_over: list[Event]
    position: int
    option: int
    at: int


class Options:
    """Lists the events that may be next, and chooses one as the tape says.

    Attributes:
        deviations: The choices that were not the default.
        delayed: How many nanoseconds of `max_delay` are used up.
        has_reordered: Whether something overtook a ready task or callback, as nothing does live.
        reach: Which `max_delay` the timers need.
        left_out: The rules of thumb by which orders or outcomes were not offered, in words.
        cancellable: The tasks of `cancel_anywhere`, by the event that cancels each.
        moments: How often such an event was offered.
        horizon: The same in the first run of the exploration; 0 if that is not known.
        until: Virtual time, in nanoseconds, after which no timer may fire.
    """

    def __init__(self, world: SimulatedWorld) -> None:
        self.deviations: list[Departure] = []
        self.delayed: int = 0
        self.has_reordered: bool = False
        self.reach: Reach = Reach(world.timers)
        self.left_out: dict[str, None] = {}
        self.until: int = sys.maxsize
        self.cancellable: dict[Event, Any] = {}
        self.moments: int = 0
        self.horizon: int = 0
        self._world = world
        self._late: dict[Key, int] = {}  # by how many nanoseconds
        self._has_late = False  # whether a sleep comes last
        self._exact = world.conditions.order == "asyncio"
        self._max_delay = round(min(world.conditions.max_delay * SECOND, sys.float_info.max))
        self._turn_ends = 0  # with the event of this number
        self._has_polled = False  # whether the next turn has looked for packets already

    def told(self) -> Iterator[tuple[int, Event, Event, float]]:
        """List the deviations for people; those that make one event late count as one."""
        told: set[Key] = set()
        for step, event, default, passed, *_ in self.deviations:
            delayed = [each for each in passed if Firing in {type(each), type(event)}]
            latest = max(delayed, key=lambda each: self._late.get(each.key, 0), default=default)
            late = self._late.get(latest.key, 0) if delayed else 0
            if not late and event.key not in told:
                yield step, event, default, 0.0
            elif late and latest.key not in told:
                told.add(latest.key)
                yield step, event, latest, late / SECOND

    def now(self, *, timers: bool = True) -> list[Event]:
        """List what may happen next, in the default order."""
        world = self._world
        is_fair = world.rounds.is_fair
        if is_fair and self._max_delay and len(world.pending()) > 1:
            reach = world.nanoseconds + self._max_delay - self.delayed
            if any(timer.when <= reach for timer in world.timers.pending()):
                self.left_out["delays while the run settles"] = None
        faults = None if world.injector is None else world.injector.state
        ready = world.under_way.ready(None if faults is None else faults.holds_envelopes)
        wake_ups = world.wake_ups
        if wake_ups.ready:
            ready = wake_ups.among(ready, world)
        late: list[Event] = []
        if faults is not None:
            ready, late = faults.sift(ready)
            timers = timers and not (is_fair and (ready or late))
        if not (self._exact or world.arrivals):  # the usual case
            if timers and world.timers.heap:
                ready += self._firings(busy=bool(ready), early=bool(ready or late))
            return ready + late
        first = next((event for event in ready if type(event) is WakeUp), None)
        between_turns = first is None or first.order[1] > self._turn_ends
        if self._exact and not between_turns:
            return ready + late
        return self._with_the_outside(ready, late, timers=timers, between_turns=between_turns)

    def _with_the_outside(
        self, ready: list[Event], late: list[Event], *, timers: bool, between_turns: bool
    ) -> list[Event]:
        """Add packets, threads and timers, where a live loop would notice them."""
        world, now = self._world, self._world.nanoseconds
        has_polled = self._has_polled and bool(ready)
        arrivals = [each for each in world.arrivals if not (has_polled and each.is_prompt)]
        first: list[Event] = [each for each in arrivals if each.is_prompt and between_turns]
        last: list[Event] = [each for each in arrivals if each not in first]
        if self._max_delay:
            late += [way for arrival in arrivals for way in arrival.ways[1:]]
        elif first and self._exact:
            return first + last
        if timers and world.timers.heap:
            busy = bool(ready or world.arrivals)
            for firing in self._firings(busy=busy, early=busy or bool(late)):
                timer = firing.timer
                is_due = self._exact and timer.when <= now and not self._comes_last(firing)
                (first if is_due else last).append(firing)
                may_be_late = timer.latest > timer.when or (timer.is_work and self._max_delay)
                if is_due and not may_be_late:
                    ready = [event for event in ready if type(event) is not WakeUp]
        return first + ready + last + late

    def _firings(self, *, busy: bool, early: bool) -> list[Firing]:
        """List the timers that may fire: none long before a task or handler that is ready.

        Args:
            busy: Whether something other than a timer is due now.
            early: The same, or something is due that a fault has made slow.
        """
        world, now = self._world, self._world.nanoseconds
        beats = self._max_delay > 0 and not world.rounds.is_fair
        until, left = self.until, self._max_delay - self.delayed if beats else 0
        if early and world.wake_ups.ready:
            until = min(until, max(now, world.wake_ups.ready[0].since + SOON))
        if busy:
            first = world.timers.heap[0]
            is_far = (first.when > until or first.when > now + left) and not first.cancelled
            if is_far or not (beats or self._exact):
                return []
        due = world.timers.due(() if world.injector is None else world.paused, beats=beats)
        if not due:
            return []
        start = now if busy else max(now, due[0].when)
        jitter = min(map(attrgetter("latest"), due)) if len(due) > 1 else due[0].latest
        found: list[Firing] = []
        for timer in due:
            limit = jitter if timer.latest > timer.when else due[0].when
            on_time = not busy and timer.when <= limit
            delay = 0 if on_time else max(0, timer.when - start)
            waits = timer.is_pause and busy and (delay or not self._exact)
            if timer.when > until or delay > left or waits:
                break
            found.append(Firing(timer, is_early=early or not on_time, delay=delay))
        return sorted(found, key=self._comes_last) if self._has_late else found

    def _comes_last(self, firing: Firing) -> bool:
        return firing.timer.late_until > self._world.steps

    def cancellations(self) -> list[Event]:
        """List the events of `cancel_anywhere` whose task has not ended."""
        return [event for event, task in self.cancellable.items() if not task.done()]

    def choose(self, options: list[Event]) -> Event | None:
        """Choose what happens next.

        Returns:
            The event; None if a fault has happened instead, as a step by itself.
        """
        world, tape = self._world, self._world.tape
        faults: list[FaultEvent] = []
        if world.injector is not None:
            if world.injector.due(options):
                return None
            faults = world.injector.offers(options)
        if self.cancellable:
            options += (cancellations := self.cancellations())
            self.moments += len(cancellations)
        index = tape.choose(options, faults) if len(options) > 1 or faults or tape.sees_all else 0
        if index >= len(options):
            world.injector_made.take(faults[index - len(options)])
            return None
        event = options[index]
        if index:
            passed = [] if event in self.cancellable else options[:index]
            place = tape.position - 1, index, world.steps
            self.deviations.append(
                Departure(len(world.records) + 1, event, options[0], passed, *place)
            )
            if type(event) is Arrival and event in self.cancellable:  # it overtakes nothing
                event.subject += f" {waits_at(self.cancellable.pop(event))}"
                world.arrivals.append(event)
                return event
            for passed_over in passed:
                if type(passed_over) is WakeUp:
                    passed_over.is_late = not self._exact
                elif type(passed_over) is Firing and self._max_delay:
                    timer = passed_over.timer
                    if timer.is_work and not timer.late_until:
                        timer.late_until, self._has_late = world.steps + LATE, True
                elif type(passed_over) is Arrival and type(event) is not Arrival:
                    passed_over.is_prompt = False
        if type(event) is WakeUp:
            self.has_reordered |= event is not world.wake_ups.ready[0]
            if event.order[1] > self._turn_ends:
                self._turn_ends, self._has_polled = world.events, False
        elif type(event) is Firing:
            self._fires(event, options)
        elif world.timers.recent:
            self.reach.note(world.nanoseconds - self.delayed)
        return event

    def _fires(self, firing: Firing, options: list[Event]) -> None:
        """Note what a timer that fires has made late."""
        world, timer = self._world, firing.timer
        self.has_reordered |= bool(world.wake_ups.ready)
        self._has_polled = self._exact
        self.delayed += firing.delay
        if timer.is_work:
            self.reach.note(max(timer.when, world.nanoseconds) - self.delayed)
        elif firing.is_early:
            self.reach.needed[timer] = 0
        else:
            self.reach.needed.pop(timer, None)  # it says nothing of others with its name
        for other in options if firing.delay else ():
            due = max(world.nanoseconds, other.timer.when if type(other) is Firing else 0)
            if due < timer.when:
                self._late[other.key] = self._late.get(other.key, 0) + timer.when - due


STEADY: Final = 5
"""A run has settled when for so many rounds only timers have fired that always come back."""

PATIENCE: Final = 100
"""After so many rounds nothing new is expected, whatever the timers are for."""

_EARLY: Final = 100
_BEATS: Final = 200


class Rounds:
    """Counts the rounds since something began.

    Args:
        ending: Whether all that is left is to settle. Then no message waits for ever: timers
            come before messages in the first rounds alone.

    Attributes:
        passed: How many rounds are over.
        steady: In how many of them, without a break up to now, only timers have fired that
            always come back.
        is_fair: Whether timers wait until no message is under way.
        is_cut: Whether a round was ended early, as others had fired often before one of its timers.
        rested: The step before which no message was under way the last time.
    """

    def __init__(self, world: SimulatedWorld, *, ending: bool = False) -> None:
        self.passed: int = 0
        self.steady: int = 0
        self.is_fair: bool = False
        self.is_cut: bool = False
        self.rested: int = world.steps
        self._world = world
        self._ending = ending
        self._left: list[VirtualTimer] = world.timers.pending()  # of those that it began with
        self._fired = 0
        self._others = False
        self._early = 0

    def fires(self, timer: VirtualTimer, *, early: bool) -> None:
        """Learn that a timer is about to fire."""
        if early:
            self._early += 1
            self.is_fair = self._ending and (self.is_fair or self._early >= _EARLY)
        else:
            self.rested = self._world.steps
            self._count()
        self._fired += 1
        self._others = self._others or not timer.recurs

    def _count(self) -> None:
        """Begin another round if this one is over."""
        left = self._left
        while left and (left[-1].cancelled or left[-1].source in self._world.paused):
            left.pop()
        if left and self._fired < _BEATS:
            return
        self.is_cut = bool(left)
        self.passed += 1
        self.steady = 0 if self._others else self.steady + 1
        self.is_fair = self._ending and (self.is_fair or self.steady > 0)
        self._fired, self._others = 0, False
        self._left = self._world.timers.pending()


def cancel_anywhere(task: asyncio.Task[Any]) -> None:
    """Let the simulator choose the `await` at which a task is cancelled, or none.

    The call returns at once. From then on, the simulator may call `task.cancel()` between any two
    steps: also before the task has begun, and when the result that it waits for is already there.
    In the default order the task is not cancelled, so the test must accept both outcomes.

    Args:
        task: The task. Each call cancels it at most once. Call the function twice to test a second
            cancellation during the cleanup.

    Raises:
        TypeError: If *task* is no `asyncio.Task`.
        RuntimeError: If the task does not run in a simulation.

    Example:
        >>> import asyncio
        >>> from effactor.interpreters import cancel_anywhere, explore
        >>> async def releases_the_lock() -> None:
        ...     lock = asyncio.Lock()
        ...
        ...     async def work() -> None:
        ...         await lock.acquire()
        ...         await asyncio.sleep(1)
        ...         lock.release()  # not in a `finally`
        ...
        ...     task = asyncio.create_task(work())
        ...     cancel_anywhere(task)
        ...     await asyncio.wait([task])
        ...     assert not lock.locked()
        >>> explore(releases_the_lock).ok
        False
    """
    if not isinstance(task, asyncio.Task):  # pyright: ignore[reportUnnecessaryIsInstance]
        raise TypeError(f"cancel_anywhere: task must come from create_task, got {quoted(task)}")
    world = current_world()
    if world is None or task.get_loop() is not world.loop():
        raise RuntimeError(
            "cancel_anywhere: the task does not run in a simulation; use explore or its marker"
        )
    path, owner = world.loop().path_of(task), getattr(task, "effactor_owner", SCENARIO)
    key = world.numbered((path, "cancel"))
    order, words = (-world.origin, world.number()), f"{short(path)} was cancelled"
    event = Arrival(order, key, path, owner, words, task.cancel, is_prompt=False, ways=[])
    event.ways.append(event)
    if not world.options.cancellable and hasattr(world.tape.chooser, "uniform"):
        world.tape.chooser = partial(_draw, world, world.tape.chooser)
    world.options.cancellable[event] = task


def _draw(world: SimulatedWorld, chooser: Any, position: int, options: Sequence[Event]) -> int:
    """Draw a cancellation, or else let *chooser* take one of the other options."""
    cancellable, moments = world.options.cancellable, world.options.moments
    # Beyond the first run's length, or without one, ever more rarely: any moment can be reached.
    odds = world.options.horizon if moments <= world.options.horizon else 3 * (moments + 1)
    for index, event in enumerate(options):
        if event in cancellable and chooser.uniform() * odds < 1:
            return index
    others = [event for event in options if event not in cancellable]
    return options.index(others[chooser(position, others)])
