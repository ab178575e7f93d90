"""`ProductionOrder`: the fair order of events, which we try before reporting a `Livelock`.

The default order follows one causal chain to its end, and its steps take no time. So a loop that
polls an actor can keep the work that it waits for from ever running. Production is fair: events
happen first in, first out, and time passes while code runs. The simulator uses that order twice:

* After `max_steps`, it is the only order, for as many steps again: see `Counters.begin_overtime`.
* If the default order has starved an event for a long time, the fair order becomes the default for
  a while. This only saves steps. All other options remain, and no time passes.

Invariants:

* Before `max_steps`, no option is removed and none is added.
* The order depends only on the run so far, so a token needs to say nothing about it.
* An idle actor answers immediately, until the asker has used up its time slice. Otherwise two
  workflows that retry with nothing but asks would be in a lockstep that production does not have.

Rejected:

* A random order. It would break up tasks that stay in lockstep forever in production.
* Forcing an event that has waited for a long time. A search must be able to pause a workflow while
  all others run, which takes thousands of steps in a large test.
"""

from typing import TYPE_CHECKING, Final

from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.simulation.events.events import (
    Firing,
    MessageArrival,
    Return,
    SimulatedEvent,
)
from effactor_interpreters.simulation.events.timers import SimulatedTimers, is_timeout

if TYPE_CHECKING:
    from effactor_interpreters.simulation.events.wake_ups import WakeUps
    from effactor_interpreters.simulation.world.clock import VirtualClock
    from effactor_interpreters.simulation.world.counters import Counters

_OLD_AGE: Final = 100
"""When we look for starved events, an event counts as old once this many newer events have been
created.
"""

_STARVATION_STEPS: Final = 400
"""The number of steps after which old events count as starved, if none of them was chosen.

We then use production's fair order as the default for the same number of steps. The limit is high
enough that a workflow with 100 asks does not trigger this switch.
"""

_SLICE_STEPS: Final = 40
"""The length of an asker's time slice, in steps.

Until that slice ends, an idle actor answers the asker immediately, ahead of all queued events, as
it would in production.
"""

_ROUNDS_WITHOUT_SLICE: Final = 200
"""For how many rounds an asker loses its priority after it has used up its time slice.

In a round, every ready event happens once. Asks to idle actors normally skip the queue, so without
this penalty a loop that polls an actor would take nearly all the steps.
"""

_ROUNDS_PER_TICK: Final = 20
"""How many rounds of events may pass at the same virtual time before we advance the clock. This
applies only once a run has exceeded `max_steps`.
"""


class ProductionOrder:
    """Finds the event that the real runtime would run next.

    Events are counted in rounds. A round is over when all events that were ready at its start have
    happened.

    Attributes:
        next_check: Before the step with this number, `prevent_starvation` has nothing to do.
        passed_deadline: The last `sim.advance` deadline that was reached while code was still busy,
            in nanoseconds. None if that has not happened.
    """

    def __init__(
        self, clock: VirtualClock, counters: Counters, timers: SimulatedTimers, wake_ups: WakeUps
    ) -> None:
        self.next_check: int = _STARVATION_STEPS
        self.passed_deadline: int | None = None
        self._clock = clock
        self._counters = counters
        self._timers = timers
        self._wake_ups = wake_ups
        # Used to detect that old events are starving. Since the step with this number, the default
        # order has chosen only recently created events.
        self._starving_since = 0
        # The step number until which events are chosen in production's order by default.
        self._default_until = 0
        self._rounds = 0
        self._last_event_of_round = 0
        self._events_before_step = 0
        # How many steps in a row have skipped the queue, to imitate asks that production answers by
        # calling the handler directly.
        self._direct_steps = 0
        # A sender's asks skip the queue until it has used up its time slice. This maps each sender
        # that has done so to the scheduling round in which it gets a new slice.
        self._next_slices: dict[str, int] = {}
        # For each actor with a user-defined inbox, by path: the sequence number that we assign to
        # its next message. Events are ordered by such numbers, but these messages have none of
        # their own.
        self._inbox_positions: dict[str, int] = {}
        self._time_of_tick: int = 0
        self._round_of_tick = 0
        self._events_before_tick = 0

    # ------------------------------------------------------------ before `max_steps`

    def prevent_starvation(self, options: list[SimulatedEvent]) -> None:
        """If an event has been starved, make production's fair order the default for a while.

        We do that by moving the event that production would run next to the front of *options*.
        """
        steps = self._counters.steps
        if steps - self._starving_since >= _STARVATION_STEPS:
            self._starving_since = steps
            if any(map(self._is_old, self._due(options))):
                self._default_until = steps + _STARVATION_STEPS
        if steps < self._default_until:
            event = self.next_event(options)
            options.remove(event)
            options.insert(0, event)
        else:
            self.next_check = self._starving_since + _STARVATION_STEPS

    def on_chosen(self, event: SimulatedEvent, *, is_default: bool) -> None:
        """Record the event that is about to happen."""
        events = self._events_before_step = self._counters.events
        number = event.order[1]
        if not is_default or events - (number or self._position(event)) >= _OLD_AGE:
            self._starving_since = self._counters.steps
        if not number:
            self._inbox_positions[event.target] = events + 1

    def _is_old(self, event: SimulatedEvent) -> bool:
        return self._counters.events - self._position(event) >= _OLD_AGE

    # ------------------------------------------------------------ choosing the next event

    def next_event(self, options: list[SimulatedEvent]) -> SimulatedEvent:
        """Choose the event that production would run next, normally the one that is oldest.

        An ask to an idle actor can go first, because in production the sender calls that actor's
        handler directly, ahead of all queued events.
        """
        due = self._due(options)
        if not due:
            return min(_firings(options), key=lambda firing: firing.timer)
        new = [event for event in due if event.order[1] > self._events_before_step]
        direct = next(filter(self._is_direct, new), None)
        if direct is not None:
            if self._direct_steps < _SLICE_STEPS or not isinstance(direct, MessageArrival):
                self._direct_steps += 1
                return direct
            self._next_slices[direct.source] = self._rounds + _ROUNDS_WITHOUT_SLICE
        self._direct_steps = 0
        positions = [event.order[1] or self._position(event) for event in due]
        oldest = due[positions.index(min(positions))]
        if self._position(oldest) > self._last_event_of_round:
            self._rounds += 1
            self._last_event_of_round = self._counters.events
        return oldest

    def _due(self, options: list[SimulatedEvent]) -> list[SimulatedEvent]:
        """Return the options that are due now. They include at most one timer, the earliest."""
        due = [event for event in options if type(event) is not Firing]
        earliest = min(_firings(options), key=lambda firing: firing.timer, default=None)
        if earliest is not None and earliest.timer.when <= self._clock.nanoseconds:
            due.append(earliest)
        return due

    def _position(self, event: SimulatedEvent) -> int:
        """Return an event's position in the first-in, first-out queue.

        The next message in a user-defined inbox has no sequence number. It joins the queue when its
        actor takes the previous message.
        """
        return event.order[1] or self._inbox_positions.get(event.target, 0)

    def _is_direct(self, event: SimulatedEvent) -> bool:
        """Return whether, in production, the previous step would run this new event directly.

        That means as a plain function call, without waiting in a queue.
        """
        if isinstance(event, MessageArrival):
            has_slice = self._next_slices.get(event.source, 0) <= self._rounds
            return event.kind == "ask" and has_slice
        # If an ask was handled immediately, its reply skips the queue too, even after the asker's
        # time slice has ended. Allow that for at most two time slices, in case the actor streams
        # replies forever.
        is_in_call = 0 < self._direct_steps < 2 * _SLICE_STEPS
        return is_in_call and (type(event) is Return or event is self._wake_ups.direct)

    # ------------------------------------------------------------ time, after `max_steps`

    def on_refuel(self) -> None:
        """Make the next clock tick come sooner.

        This is called each time a program has run many operations without waiting.
        """
        self._round_of_tick -= _ROUNDS_PER_TICK // 4

    def let_time_pass(self, until: int) -> None:
        """Advance the clock if busy code has kept it frozen for many scheduling rounds.

        The clock is not advanced past *until*.
        """
        if self._clock.nanoseconds == self._time_of_tick:
            if self._rounds - self._round_of_tick < _ROUNDS_PER_TICK:
                return
            next_time = self._next_time()
            if self._clock.nanoseconds >= until and next_time > until:
                self.passed_deadline = until
            self._clock.advance_to(min(until, next_time))
        self._time_of_tick = self._clock.nanoseconds
        self._round_of_tick = self._rounds
        self._events_before_tick = self._counters.events

    def _next_time(self) -> int:
        now = self._clock.nanoseconds
        timers = [timer for timer in self._timers.pending() if timer.when > now]
        # Keep the clock still at first, so that long but finite work can end before its timeouts
        # expire.
        has_only_timeouts = all(is_timeout(timer.what) for timer in timers)
        if has_only_timeouts and not self._counters.is_overtime_half_over:
            return now
        times: list[int] = []
        for timer in timers:
            # Suppose that a loop polls an actor, with a new timeout on each ask. Jumping to that
            # deadline would make a healthy ask time out. So for a recently set timeout, advance the
            # clock only halfway.
            is_new_timeout = is_timeout(timer.what) and timer.seq > self._events_before_tick
            times.append((now + timer.when) // 2 if is_new_timeout else timer.when)
        # If there is no timer, advance the clock by one second anyway, because the user's code may
        # be polling the clock.
        return min(times, default=now + SECOND)


def _firings(options: list[SimulatedEvent]) -> list[Firing]:
    return [event for event in options if type(event) is Firing]
