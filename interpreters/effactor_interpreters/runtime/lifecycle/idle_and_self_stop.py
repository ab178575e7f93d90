"""Stop policies: an actor that stops by itself, after a message or after an idle time."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar, Final, final

from effactor._internal.arguments import to_seconds
from effactor._internal.quoting import quoted
from effactor.actors._supervision import AfterIdle, AfterMessage, StopMode
from effactor_interpreters.runtime.lifecycle.start_and_stop import request_stop
from effactor_interpreters.runtime.state.cell import is_busy
from effactor_interpreters.runtime.state.runs import acting
from effactor_interpreters.runtime.state.system_messages import StopRequest
from effactor_interpreters.runtime.turns.turn import STOPPED

if TYPE_CHECKING:
    from effactor_interpreters.fibers.timer_handle import TimerHandle
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.configuration import StopRule

_ROUNDING_ERROR: Final = 1e-9
"""Clocks count in floats, so a timer may seem to fire early by up to this many seconds."""


def stop_by_policy(cell: Cell, why: str) -> None:
    """Stop an actor, because its own policy says so."""
    front = cell.front
    if front.is_alive:
        request_stop(front, StopRequest("current", "", f"its stop policy: {why}"))


@final
class OneMessageRule:
    """`StopMode.ONE_TIME`: the actor stops after its first message. It is a `StopRule`."""

    __slots__ = ()

    def begin(self, cell: Cell) -> None:
        """Do nothing."""

    def ends_with(self, message: object) -> bool:
        """Tell that the actor stops after any message."""
        return True

    def handled(self, cell: Cell, message: object) -> None:
        """Stop the actor."""
        stop_by_policy(cell, "one message")

    def end(self) -> None:
        """Do nothing."""


@final
@dataclass(eq=False, repr=False, slots=True)
class LastMessageRule:
    """`AfterMessage`: the actor stops after a message that equals one. It is a `StopRule`."""

    _last: object

    def begin(self, cell: Cell) -> None:
        """Do nothing."""

    def ends_with(self, message: object) -> bool:
        """Tell whether this is the last message."""
        try:
            return bool(message == self._last)
        except Exception:  # `handled` logs it
            return False

    def handled(self, cell: Cell, message: object) -> None:
        """Stop the actor if this was the last message, whether its handler has failed or not."""
        try:
            if message == self._last:
                stop_by_policy(cell, f"after {quoted(message)}")
        except Exception:  # the comparison is the user's code, but no handler: nobody supervises it
            text = "%s: cannot compare %s with the message of its stop policy, %s"
            cell.system.log.exception(text, cell.full_path, quoted(message), quoted(self._last))

    def end(self) -> None:
        """Do nothing."""


@final
@dataclass(eq=False, repr=False, slots=True)
class IdleRule:
    """`AfterIdle`: the actor stops when it has been idle for some time. It is a `StopRule`.

    One timer serves many messages: if it fires too early, it is set again for the remaining time.
    """

    _seconds: float
    _cell: Cell | None = None  # from `begin` on
    _idle_since: float = 0.0
    _timer: TimerHandle | None = None

    recurs: ClassVar[bool] = True  # for the simulator: its timer never ends by itself

    def begin(self, cell: Cell) -> None:
        """Start the timer, unless it runs."""
        with acting(cell):
            self._cell = cell
            self._idle_since = cell.clock()
            if self._timer is None:
                # A timer keeps its context, and so would keep the request that spawns the actor.
                cell.system.new_context().run(self._set_timer, cell, self._seconds)

    def ends_with(self, message: object) -> bool:
        """Tell that no message stops the actor."""
        return False

    def handled(self, cell: Cell, message: object) -> None:
        """Begin the idle time anew."""
        self._idle_since = cell.clock()

    def end(self) -> None:
        """Cancel the timer."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _set_timer(self, cell: Cell, seconds: float) -> None:
        what = f"idle time of {cell.ref.path}"
        # The callback is a bound method, because the simulator finds `recurs` through it.
        self._timer = cell.system.world.call_later(seconds, self._timer_fired, what)

    def _timer_fired(self) -> None:
        self._timer = None
        cell = self._cell
        if cell is None or cell.state == STOPPED or not cell.is_alive:
            return
        with acting(cell):
            idle = 0.0 if is_busy(cell) else cell.clock() - self._idle_since
            remaining = self._seconds - idle
            if remaining > _ROUNDING_ERROR:
                self._set_timer(cell, remaining)
            else:
                stop_by_policy(cell, f"idle for {self._seconds:g} s")


def policy_of(cell: Cell, declared: object) -> StopRule | None:
    """Return the rule for what a class's `stop_policy()` has returned; None for `NEVER`."""
    if declared is StopMode.NEVER:
        return None
    if declared is StopMode.ONE_TIME:
        return OneMessageRule()
    if isinstance(declared, AfterMessage):
        return LastMessageRule(declared.message)
    if isinstance(declared, AfterIdle):
        return IdleRule(to_seconds(declared.seconds))
    raise TypeError(
        f"{type(cell.actor).__name__}.stop_policy must return StopMode.NEVER, StopMode.ONE_TIME, "
        f"AfterMessage(message) or AfterIdle(seconds), got {quoted(declared)}"
    )
