"""Timers of actors and programs: send a message later, or repeatedly."""

from __future__ import annotations

from math import floor
from typing import TYPE_CHECKING, Any, ClassVar, Final

from typing_extensions import override

from effactor._arguments import number
from effactor._quoting import quoted
from effactor.errors import ActorStopped
from effactor.programs._operation import a_ref
from effactor.programs._sending import CancelTimer, ScheduleOnce, Timer
from effactor.schedules._kinds import SHORTEST
from effactor.traces._record import brief
from effactor_interpreters.runtime.messages.addresses import known_cell, tell_late
from effactor_interpreters.runtime.messages.envelope import because_of, envelope_of
from effactor_interpreters.runtime.messages.system_messages import SystemMessage
from effactor_interpreters.runtime.scheduling.run import acting
from effactor_interpreters.runtime.scheduling.scheduler import check_here
from effactor_interpreters.runtime.scheduling.states import STOPPED, why_stopped

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from effactor.actors._ref import ActorRef
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.messages.envelope import MessageEnvelope


class ContextTimers:
    """The methods of `self.context` that set timers. `Scheduling` has the full documentation."""

    __slots__ = ()

    if TYPE_CHECKING:
        _cell: Cell

    def schedule_once(
        self, delay: float, message: Any, to: ActorRef[Any] | None = None
    ) -> Scheduled:
        """Send a message after a delay."""
        cell, ref = self._cell, _checked("schedule_once", self._cell, to)
        number("schedule_once", "delay", delay)
        timer = Scheduled(cell, message, ref, "once")
        envelope = envelope_of(cell.system.current_cell())
        _tell_once(ScheduleOnce(delay, ref, message), timer, cell, envelope)
        return timer

    def every(self, interval: float, message: Any, to: ActorRef[Any] | None = None) -> Recurring:
        """Send a message repeatedly, at each multiple of an interval from now."""
        ref = _checked("every", self._cell, to)
        number("every", "interval", interval, least=SHORTEST)
        return Recurring(self._cell, interval, message, ref)


def _checked(where: str, cell: Cell, to: ActorRef[Any] | None) -> ActorRef[Any]:
    check_here(cell.system, f"context.{where}")
    if to is not None:
        a_ref(where, to, "to")
    if cell.state == STOPPED:  # nothing would ever end the timer
        raise ActorStopped(cell.full_path, None, why_stopped(cell))
    return cell.ref if to is None else to


def _tell_once(
    operation: ScheduleOnce[Any], timer: object, sender: Any, envelope: MessageEnvelope | None
) -> None:
    """Tell a message later, because of the one in *envelope*, unless *timer* is removed."""
    system, ref, message = sender.system, operation.ref, operation.message

    def fire() -> None:
        system.timers.remove(timer)
        # The actor that scheduled the message is the sender, even if this actor has stopped.
        with acting(sender), because_of(sender, envelope):
            tell_late(system, ref, message)

    what = f"schedule_once of {type(message).__name__} to {ref.path}"
    handle = system.world.call_later(operation.delay, system.carrier.bound(fire), what)
    system.timers.add(timer, getattr(sender, "front", None), handle)  # a run has none


def _schedule_once(operation: ScheduleOnce[Any], fiber: Fiber) -> Timer:
    timer = Timer(operation.delay, operation.ref, operation.message)
    _tell_once(operation, timer, fiber.owner, envelope_of(fiber.owner))
    return timer


SCHEDULING: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {
    ScheduleOnce: _schedule_once,
    CancelTimer: lambda operation, fiber: fiber.owner.system.timers.remove(operation.timer),
}
"""What the operations of programs do."""


class Scheduled:
    """A timer of `self.context` that sends a message."""

    __slots__ = ("_message", "_owner", "_ref", "_when")

    def __init__(self, owner: Cell, message: Any, ref: ActorRef[Any], when: str) -> None:
        self._owner = owner
        self._message = message
        self._ref = ref
        self._when = when

    def cancel(self) -> bool:
        """Cancel the timer. Return whether it was still active."""
        check_here(self._owner.system, "cancel")
        return self._owner.system.timers.remove(self)

    @override
    def __repr__(self) -> str:
        return f"<timer of {quoted(self._message)} to {self._ref.path}, {self._when}>"


class Recurring(Scheduled):
    """A timer that sends a message repeatedly."""

    __slots__ = ("_began", "_interval", "_last", "_number")

    recurs: ClassVar[bool] = True  # for the simulator: its timer never ends by itself

    def __init__(self, owner: Cell, interval: float, message: Any, ref: ActorRef[Any]) -> None:
        super().__init__(owner, message, ref, f"every {interval:g} s")
        self._interval = interval
        self._began: float = owner.clock()
        self._number: int = 0
        self._last: Tick | None = None
        self._wait()

    def _wait(self) -> None:
        """Wait for the next multiple: of the beginning, so that delays do not add up."""
        owner = self._owner
        now = owner.clock()
        # If the loop was busy for several intervals, there is only one message.
        # The clock may be a little before the multiple that has just come.
        self._number = max(self._number, floor((now - self._began) / self._interval)) + 1
        delay = max(0.0, self._began + self._number * self._interval - now)
        what = f"every of {type(self._message).__name__} to {self._ref.path}"
        handle = owner.system.world.call_later(delay, self._fire, what)
        owner.system.timers.add(self, owner, handle)

    def _fire(self) -> None:
        with acting(self._owner):
            if self._last is not None:
                self._owner.system.world.looked_at(self._last.target)
            if (self._last is None or not self._last.is_waiting) and not self._told():
                self.cancel()
            else:
                self._wait()

    def _told(self) -> bool:
        """Tell the message; return whether there can be a next time."""
        ref = self._ref
        target = known_cell(self._owner.system, ref)
        if target is None or target.closed:
            tell_late(self._owner.system, ref, self._message)  # a dead letter
            return ref.incarnation is None  # otherwise, no new actor will have this ref
        self._last = Tick(target, self._message)
        target.system.world.deliver(target, self._last)
        return True


class Tick(SystemMessage):
    """A message of `every`, which knows whether it has been taken up."""

    __slots__ = ("message", "taken", "target")

    has_mail = True

    def __init__(self, target: Cell, message: Any) -> None:
        self.target: Cell = target  # whose mailbox it is in
        self.message: Any = message
        self.taken: bool = False  # whether its handler has started

    @property
    def is_waiting(self) -> bool:
        """Whether it is still on its way, or in a mailbox."""
        return not self.taken and not self.target.closed

    @property
    @override
    def about(self) -> Any:
        return self.message

    @override
    def __repr__(self) -> str:
        return brief(self.message)


def take_tick(cell: Cell, tick: Tick) -> Generator[Any, Any, None]:
    """Let the message of a timer be handled like any other."""
    tick.taken = True
    cell.put_first(tick.message)
    yield from ()
