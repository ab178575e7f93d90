"""`TimerPause`: holds back the timers of `every` and `schedule_once` during a graceful shutdown.

A graceful shutdown waits until all actors are idle at once, which heartbeats could prevent for
ever. But some work waits for a tick, as the writes of a batcher do. So a timer that becomes due is
held back, unless its receiver has stashed messages or running concurrent handlers.

A handler may also wait for a tick in ways that we cannot see, such as an `asyncio.Event` of another
actor. So the pause ends after half of the shutdown's time. A shutdown without a timeout has no
half. There the timers pause and run in turns, for ever longer times, so that both the waiting work
and the work of the heartbeats get to their end.

Invariants:

* A held timer is still set, for the end of the pause. So it is cancelled as any other timer is.
* A held timer fires as soon as its receiver needs it. We do not poll for that: the stash and the
  router call `on_work_waiting`.

Rejected:

* Ending the timers. A batcher would then use up the timeout.
* Letting the timers run, and not counting their ticks as work. A tick's messages keep other actors
  busy.
"""

from collections.abc import Callable
from contextvars import Context, copy_context
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor_interpreters.runtime.state.envelope import envelope_of
from effactor_interpreters.runtime.state.parts import Part

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System

_FIRST_TURN: Final = 5.0
"""For how many seconds the timers first pause, and then run, if the shutdown has no timeout."""

_TOLERANCE: Final = 0.001
"""How many seconds too early the event loop may call a timer that is set for the pause's end."""


class _HeldTimer(NamedTuple):
    set_again: Callable[[float], None]  # sets the timer for so many seconds from now
    context: Context  # the timer's own, so that it does not inherit the receiver's variables


@final
class TimerPause(Part):
    """The pause of one system's timers. The shutdown attaches it when it begins to drain."""

    def __init__(self, system: System, seconds: float | None) -> None:
        """*seconds* is the length of the pause, or None if the shutdown has no timeout."""
        self._system = system
        self._began: float = system.loop.time()
        self._length = seconds
        self._held: dict[Cell, dict[object, _HeldTimer]] = {}  # by receiver, and then by timer

    def hold(self, timer: object, target: Cell, set_again: Callable[[float], None]) -> bool:
        """Put off a due *timer* unless *target* may need it now. Return whether it was put off."""
        seconds_left = self._seconds_left()
        if seconds_left < _TOLERANCE or _may_wait_for(target, timer):
            self._held.get(target, {}).pop(timer, None)
            return False
        self._held.setdefault(target, {})[timer] = _HeldTimer(set_again, copy_context())
        set_again(seconds_left)
        return True

    def end_within(self, seconds: float) -> None:
        """End the pause for good after *seconds*, or earlier if it would have ended by then."""
        seconds_left = max(0.0, min(seconds, self._seconds_left()))
        self._length = self._system.loop.time() - self._began + seconds_left
        for timers in self._held.values():
            self._set_again(timers, seconds_left)

    def release(self, target: Cell) -> None:
        """Make the held timers of the receiver *target* due again."""
        self._set_again(self._held.pop(target, {}), 0.0)

    def _set_again(self, timers: dict[object, _HeldTimer], seconds: float) -> None:
        for timer, held in timers.items():
            if self._system.timers.remove(timer):  # else it was cancelled in the meantime
                held.context.run(held.set_again, seconds)

    def _seconds_left(self) -> float:
        """Return how long the timers will still pause. While they run, the result is negative."""
        elapsed: float = self._system.loop.time() - self._began
        if self._length is not None:
            return self._length - elapsed
        turn = _FIRST_TURN
        while elapsed >= 2 * turn:
            elapsed -= 2 * turn
            turn *= 2
        return turn - elapsed


def _may_wait_for(target: Cell, timer: object) -> bool:
    """Return whether *target* has begun work that may need the message of *timer*."""
    if target.extras_if_made is not None and target.extras_if_made.stashed:
        return True
    handlers = () if target.own_router is None else target.own_router.busy
    # The timer's earlier ticks do not count. Otherwise a heartbeat whose handler takes longer than
    # its interval would never pause.
    return not all(_handles_tick_of(handler, timer) for handler in handlers)


def _handles_tick_of(handler: Cell, timer: object) -> bool:
    envelope = envelope_of(handler)
    return envelope is not None and envelope.timer is not None and envelope.timer.is_from(timer)


def on_work_waiting(cell: Cell) -> None:
    """Release the held timers of an actor that has stashed a message, or has a handler waiting."""
    pause = cell.system.parts.find(TimerPause)
    if pause is not None:
        pause.release(cell)
