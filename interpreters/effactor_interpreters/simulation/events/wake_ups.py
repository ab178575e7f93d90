"""`WakeUp`: a task or handler that has waited resumes, in a step of its own.

A step lasts from one wait to the next. Which of the tasks and handlers that are ready resumes
next, and whether a message comes between, is a choice; the default is asyncio's order, first in,
first out. One that something else was preferred to comes after all the rest from then on, as work
does that takes longer: so one deviation is enough for others to overtake it.

Callbacks of `call_soon` stay in order: what became ready later comes after them. Code that
makes, wakes or cancels tasks and then awaits `asyncio.sleep(0)` continues after these tasks.

With `order="asyncio"` only the first of them may resume. Otherwise one of the first `MOST_OFFERED`
may, so that a step does not get dearer with their number.

A task that waits for a simulated database server is ready at once, because the server takes no
time. In production it is not in the loop's queue yet, so everything may overtake it, with either
`order`. That is how concurrent transactions commit, and return, in any order.

An ask may not have waited: live, an idle actor answers on the asker's stack. So a task that gets a
reply while no other task has run may continue before all that are ready, with either `order`.

Code that calls `asyncio.sleep(0)` until something has happened is always ready. Once it comes
back to the same place with the same variables, although nothing else has happened, it waits, as
in one turn of a live loop after the other, until all that was under way has happened. That is a
rule of thumb, so the verdict then does not claim all schedules. A loop that counts is work, with
all its orders, for its first 100 turns; in the test's own task it is there to let others run, and
from its third turn on it overtakes nothing. Its turns take time, so that it can count until a timer
fires, but does not reach a distant timeout.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import takewhile
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from typing_extensions import override

from effactor.programs._errors import Livelock
from effactor_interpreters.fibers.source_lines import frames_of
from effactor_interpreters.simulation.events.events import SCENARIO, Firing, SimulatedEvent, short
from effactor_interpreters.simulation.events.timers import MOST_OFFERED

if TYPE_CHECKING:
    from collections.abc import Callable, Container, Iterator, Sequence

    from effactor_interpreters.simulation.internals.handles import SimulatedHandle

_BEFORE_TIMERS: Final = 100
"""Turns without any other event before a timer fires: live, they take less time than any timer."""

_IN_VAIN: Final = 2000
"""Turns after which nothing is expected of them, where there is no timer either."""

_TURN: Final = 100_000
"""Nanoseconds that a turn of a loop that counts is taken to last."""

_SPARE: Final = 10_000
"""Such turns in one run; then they count as those of any other busy-waiting."""

LATE: Final = 100
"""So many steps overtake one that is late: more would starve it, as no live loop does."""

CROWDED: Final = f"orders in which a task or timer overtakes {MOST_OFFERED} others at once"
"""What a verdict says if not all that was ready was among the options."""


@dataclass(slots=True, eq=False, repr=False)
class WakeUp(SimulatedEvent):
    """A task, handler or callback that is ready resumes.

    Its source is itself; its target is whose memory it uses: an actor, a run or the scenario.

    Attributes:
        callback: Lets it resume.
        begins: Whether it is the first step of a task.
        waker: Path of the task or handler that has made or woken it; empty if that was none.
        is_callback: Whether what became ready later must come after it.
        is_early: Whether live it becomes ready some turns later, as after `asyncio.gather`.
        awaits_server: Whether live it becomes ready only when a server has answered.
        can_wait: Whether others can continue while it is held back.
        late_until: The step up to which it comes last, because it was overtaken.
        since: When it became ready, in nanoseconds.
        place: For one that has only let others run, where it is: see `place_of`. Else None.
    """

    _kind = "wake"
    callback: SimulatedHandle
    place: Any
    waker: str = ""
    begins: bool = False
    is_callback: bool = False
    is_early: bool = False
    awaits_server: bool = False
    can_wait: bool = False
    late_until: int = 0
    since: int = 0

    @override
    def happen(self) -> None:
        self.callback.run()

    @override
    def describe(self) -> str:
        return f"{short(self.source)} {'began' if self.begins else 'continued'}"


def place_of(suspended: Any) -> list[Any]:
    """Say where a coroutine waits, and with which variables.

    Returns:
        For each frame, the innermost last: its code, the instruction as a float (unlike a counter)
        and the values of its variables.
    """
    frames = frames_of(suspended)
    return [part for f in frames for part in (f.f_code, float(f.f_lasti), *f.f_locals.values())]


class _Turn(NamedTuple):
    """The latest time that a task has let others run.

    Attributes:
        place: Where it was; see `place_of`.
        moves: `WakeUps.moves` at that time.
        turns: How often it had done so before, without waiting for anything in between.
    """

    place: list[Any]
    moves: int
    turns: int


class WakeUps:
    """The tasks and handlers that are ready.

    Args:
        paused: Paths of the actors that do nothing at the moment.
        left_out: Gets the rules of thumb by which orders are not offered, in words.

    Attributes:
        ready: Those that may resume, in the order in which they became ready.
        waiting: Those that busy-wait.
        direct: The one of `ready` that may not have waited at all, live; or None.
        has_late: Whether one of them was ever overtaken.
        is_passing_on: Whether a callback runs that live would have a turn of its own.
        next_awaits_server: Whether the next wake-up that is added waits for a server.
        moves: How many steps have changed something, as far as that is known.
    """

    def __init__(self, paused: Container[str], left_out: dict[str, None], *, exact: bool) -> None:
        self.ready: list[WakeUp] = []
        self.waiting: list[WakeUp] = []
        self.direct: WakeUp | None = None
        self.has_late: bool = False
        self.is_passing_on: bool = False
        self.next_awaits_server: bool = False
        self.moves: int = 0
        self._paused = paused
        self._left_out = left_out
        self._exact = exact
        # The path that resumed last, unless a timer or packet came since; see `outcome_arrives`.
        self._running: set[str] = set()
        self._has_reply = False  # whether a reply has arrived since
        self._last_turns: dict[str, _Turn] = {}  # by path
        self._since = 0  # the last event that was under way when somebody began to busy-wait
        self._step = 0
        self._idle = 0  # turns of those that busy-wait since that step
        self._spare = _SPARE
        self._counts = False  # whether one of them has counted in its latest turn

    def add(self, event: WakeUp, now: int) -> None:
        """Learn that somebody is ready."""
        event.since = now
        event.is_early = self.is_passing_on
        event.awaits_server = self.next_awaits_server
        self.next_awaits_server = False
        event.can_wait = event.awaits_server or not (self._exact or event.is_callback)
        place = event.place
        last = self._last_turns.pop(event.source, None)
        queue = self.ready
        if place is not None:
            turns = 0
            if last is not None:
                same = _is_same(last.place, place)
                # All callbacks of one name share a path, so a different one begins a new count.
                turns = last.turns + 1 if same or not event.is_callback else 0
                # In the test's own task, a loop that only counts is busy-waiting too.
                spins = same or (event.source == SCENARIO and _is_same(last.place, place, _is_like))
                if turns > _BEFORE_TIMERS or (spins and not self._exact):
                    self.moves -= 1  # its own step has changed nothing
                    # It busy-waits if nobody else has moved since its last turn, or if it is the
                    # test's counting loop.
                    if last.moves == self.moves or (spins and not same and turns > 1):
                        queue = self.waiting
                        self._since = event.order[1]
                        self._counts |= not same
            self._last_turns[event.source] = _Turn(place, self.moves, turns)
        elif self._has_reply and event.source in self._running:
            self.direct = event
        queue.append(event)

    def add_first(self, event: WakeUp, now: int) -> None:
        """Learn of a callback that has been ready for longer than all others."""
        event.since = now
        self.ready.insert(0, event)

    def loop_runs(self, path: str = "") -> None:
        """Learn that a task or callback of a path resumes; without a path, a timer or a packet."""
        self._running = {path}
        self._has_reply = False
        self.direct = None

    def reply_arrives(self) -> None:
        """Learn of a reply, which live may have come within the call."""
        self._has_reply = True

    def outcome_arrives(self, waiter: str, number: int) -> None:
        """Learn of a reply or notice, which was sent with the event of this number.

        Live, that has woken its waiter at once, before all that have become ready since.
        """
        if not self.is_any_before(number):
            self._running.add(waiter)
            self._has_reply = True

    def queued(self) -> Iterator[WakeUp]:
        """List the wake-ups that would surely be in the queue of a live loop, in its order."""
        return (event for event in self.ready if not event.awaits_server)

    def is_any_before(self, number: int) -> bool:
        """Tell whether anybody is ready since before the event of that number, and not paused."""
        first = next((event for event in self.queued() if event.target not in self._paused), None)
        return first is not None and first.order[1] < number

    def are_all_early_before(self, number: int) -> bool:
        """Tell whether live, none of those before the event of that number need be ready yet."""
        before = takewhile(lambda event: event.order[1] < number, self.queued())
        return all(event.is_early or event.target in self._paused for event in before)

    def are_all_overtaken_before(self, number: int) -> bool:
        """Tell whether all before the event of that number are held back by a deviation."""
        before = takewhile(lambda event: event.order[1] < number, self.queued())
        return all(event.can_wait and event.late_until for event in before)

    def holds_up_socket(self, number: int, woken: range, steps: int) -> bool:
        """Tell whether the callback of a socket has to wait for one that is ready.

        It does not wait for a task that is late: else one slow task would stop the whole network.
        But it waits for those that the socket has woken, which may have to remove its reader.

        Args:
            number: The number of the callback.
            woken: The numbers of the events that the socket's previous callback has caused.
        """
        for event in self.ready:
            if event.order[1] > number:
                break
            is_late = event.can_wait and event.late_until > steps
            if event.target not in self._paused and (not is_late or event.order[1] in woken):
                return True
        return False

    def among(self, others: list[SimulatedEvent], steps: int) -> list[SimulatedEvent]:
        """Add those that may resume to what else may happen.

        Returns:
            All of them, in the default order: who has let others run comes after what was
            under way then.
        """
        ready = self.ready
        # Only those that could be offered, so that a step does not get dearer with their number.
        while cancelled := [e for e in ready[: MOST_OFFERED + 1] if e.callback.is_cancelled]:
            for event in cancelled:
                ready.remove(event)
        if not ready or (len(ready) == 1 and not others):
            return [*others, *ready]
        able: list[WakeUp] = []
        late: list[WakeUp] = []
        wakers: set[str] = set()
        paused = self._paused
        room = MOST_OFFERED
        for event in ready:
            if not room:
                self._left_out[CROWDED] = None
                break
            # After `sleep(0)`, a task comes behind those that it has woken.
            if event.place is None or event.source not in wakers:
                (late if event.late_until > steps else able).append(event)
            is_paused = event.target in paused
            # Nothing overtakes a callback, nor, in asyncio's order, a task that can run.
            if event.is_callback or not (event.can_wait or is_paused):
                break
            room -= not is_paused
            wakers.add(event.waker)
        first = able[0] if able else late[0]
        direct = self.direct
        if direct is not None and direct not in able and direct not in late:
            late.insert(0, direct)
        if first.place is not None and any(each.order[1] < first.order[1] for each in others):
            return [*others, *able, *late]
        return [*able, *others, *late]

    def take_turn(
        self, options: Sequence[SimulatedEvent], steps: int, now: int, *, timers: bool
    ) -> list[WakeUp]:
        """Take out those that busy-wait, if it is their turn.

        Returns:
            Those that are to resume now; none if something else has to happen first.
        """
        others = [event for event in options if type(event) is not Firing]
        if options:
            self._left_out["orders within a loop around asyncio.sleep(0)"] = None
        # What was under way when the waiting began comes first.
        if any(event.order[1] <= self._since for event in others):
            return []
        able = [each for each in self.waiting if each.target not in self._paused]
        if self._step != steps:
            self._step = steps
            self._idle = 0
        if not others:
            self._idle += 1
            # A loop that counts continues until its turns would have taken as long as the next
            # timer.
            passed = now + self._idle * _TURN
            is_due = any(type(each) is Firing and each.timer.when <= passed for each in options)
            if self._counts and self._spare and not is_due:
                self._spare -= 1
            elif self._idle > (_BEFORE_TIMERS if options or not timers else _IN_VAIN):
                return []
        if able:
            self._counts = False
            self.waiting = [each for each in self.waiting if each.target in self._paused]
        return able

    def check(self, steps: int) -> None:
        """Find out whether somebody waits in vain."""
        if self.waiting:
            advice = (
                "waits in a loop with asyncio.sleep(0), so virtual time never advances; write "
                "await asyncio.sleep(0.01)"
            )
            paths = dict.fromkeys(each.source for each in self.waiting)
            raise Livelock(steps + _IN_VAIN, tuple(f"{path} ({advice})" for path in paths))


def _is(one: Any, other: Any) -> bool:
    return one is other or (type(one) is type(other) in {int, float} and one == other)


def _is_like(one: Any, other: Any) -> bool:
    """Take any two integers as equal: they may be the counter of a loop."""
    return (type(one) is int and type(other) is int) or _is(one, other)


def _is_same(one: list[Any], other: list[Any], same: Callable[[Any, Any], bool] = _is) -> bool:
    return len(one) == len(other) and all(map(same, one, other))
