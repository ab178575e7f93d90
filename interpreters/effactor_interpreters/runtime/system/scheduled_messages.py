"""Timers that send messages: `schedule_once` of handlers and programs, and `every`.

A recurring timer sends its next message only when the actor has taken the previous one. So its
messages do not pile up in the mailbox of a slow actor.
"""

from __future__ import annotations

from dataclasses import dataclass
from math import floor
from typing import TYPE_CHECKING, Any, ClassVar, Final

from typing_extensions import override

from effactor._internal.fields import brief
from effactor._internal.quoting import quoted
from effactor.actors._timers import CancelTimer, ScheduleOnce, Timer
from effactor_interpreters.runtime.actors.finding import known_cell, tell_from_timer
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, because_of, envelope_of
from effactor_interpreters.runtime.state.loop_checks import check_here
from effactor_interpreters.runtime.state.runs import acting
from effactor_interpreters.runtime.state.system_messages import SystemMessage

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.actors._ref import ActorRef
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.state.runs import Sender
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.turns.current_task import Steps


def tell_after_delay(
    operation: ScheduleOnce[Any],
    timer: object,
    sender: Sender,
    envelope: MessageEnvelope | None,
) -> None:
    """Tell a message later, because of the one in *envelope*, unless *timer* is removed."""
    system = sender.system
    ref = operation.ref
    message = operation.message

    def fire() -> None:
        system.timers.remove(timer)
        # The actor that scheduled the message is the sender, even if this actor has stopped.
        with acting(sender), because_of(sender, envelope):
            tell_from_timer(system, ref, message)

    what = f"schedule_once of {type(message).__name__} to {ref.path}"
    handle = system.world.call_later(operation.delay, system.carrier.for_timer(fire), what)
    owner = sender.front if isinstance(sender, Cell) else None
    system.timers.add(timer, owner, handle)


def _schedule_once(operation: ScheduleOnce[Any], fiber: Fiber) -> Timer:
    timer = Timer(operation.delay, operation.ref, operation.message)
    tell_after_delay(operation, timer, fiber.owner, envelope_of(fiber.owner))
    return timer


def _cancel_timer(operation: CancelTimer[Any], fiber: Fiber) -> bool:
    system: System = fiber.owner.system
    return system.timers.remove(operation.timer)


SCHEDULING: Final[dict[type[Any], Callable[[Any, Fiber], object]]] = {
    ScheduleOnce: _schedule_once,
    CancelTimer: _cancel_timer,
}
"""What the operations of programs do."""


@dataclass(eq=False, repr=False, slots=True)
class Scheduled:
    """A timer of `self.context` that sends a message."""

    _owner: Cell
    _message: object
    _ref: ActorRef[Any]
    _when: str  # in words, for `repr`

    def cancel(self) -> bool:
        """Cancel the timer. Return whether it was still active."""
        check_here(self._owner.system, "cancel")
        return self._owner.system.timers.remove(self)

    @override
    def __repr__(self) -> str:
        return f"<timer of {quoted(self._message)} to {self._ref.path}, {self._when}>"


class Recurring(Scheduled):
    """A timer that sends a message repeatedly."""

    recurs: ClassVar[bool] = True  # for the simulator: its timer never ends by itself

    def __init__(self, owner: Cell, interval: float, message: object, ref: ActorRef[Any]) -> None:
        super().__init__(owner, message, ref, f"every {interval:g} s")
        self._interval = interval
        self._began: float = owner.clock()
        self._number: int = 0  # of the multiple of the interval that it waits for
        self._last_tick: Tick | None = None
        # A timer keeps its context, and so would keep the request that is being handled.
        owner.system.new_context().run(self._schedule_next)

    def _schedule_next(self) -> None:
        """Set the timer. Times count from the beginning, so that delays do not add up."""
        owner = self._owner
        now = owner.clock()
        # If the loop was busy for several intervals, those are skipped.
        intervals_passed = floor((now - self._began) / self._interval)
        # A timer may fire a little early, and must not be set for the same multiple again.
        self._number = max(self._number, intervals_passed) + 1
        delay = max(0.0, self._began + self._number * self._interval - now)
        what = f"every of {type(self._message).__name__} to {self._ref.path}"
        handle = owner.system.world.call_later(delay, self._fire, what)
        owner.system.timers.add(self, owner, handle)

    def _fire(self) -> None:
        with acting(self._owner):
            if self._last_tick is not None and self._last_tick.is_waiting:
                self._schedule_next()
                return
            can_recur = self._send_tick()
            if can_recur:
                self._schedule_next()
            else:
                self.cancel()

    def _send_tick(self) -> bool:
        """Tell the message; return whether there can be a next time."""
        ref = self._ref
        target = known_cell(self._owner.system, ref)
        if target is None or target.closed:
            tell_from_timer(self._owner.system, ref, self._message)  # a dead letter
            return ref.incarnation is None  # otherwise, no new actor will have this ref
        self._last_tick = Tick(target, self._message)
        target.system.world.deliver(target, self._last_tick)
        return True


@dataclass(eq=False, repr=False, slots=True)
class Tick(SystemMessage):
    """A message of `every`, which knows whether it still waits."""

    carries_message = True

    target: Cell  # whose mailbox it is in
    message: object
    taken: bool = False  # whether its handler has started

    @property
    def is_waiting(self) -> bool:
        """Whether it is still on its way, or in a mailbox."""
        return not self.taken and not self.target.closed

    @property
    @override
    def about(self) -> object:
        return self.message

    @override
    def __repr__(self) -> str:
        return brief(self.message)


def take_tick(cell: Cell, tick: Tick) -> Steps[None]:
    """Let the message of a timer be handled like any other."""
    tick.taken = True
    cell.put_first(tick.message)
    yield from ()  # the reaction to a system message is a generator
