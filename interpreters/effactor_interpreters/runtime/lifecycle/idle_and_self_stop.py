"""Stop policies: an actor that stops by itself, after a message or after an idle time."""

from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar, Final, final

from effactor._internal.arguments import to_seconds
from effactor._internal.quoting import outlined, quoted
from effactor.actors._supervision import AfterIdle, AfterMessage, StopMode
from effactor_interpreters.fibers.timer_handle import TimerHandle
from effactor_interpreters.runtime.backlog.stash import is_still_wanted
from effactor_interpreters.runtime.lifecycle.start_and_stop import request_stop
from effactor_interpreters.runtime.state.cell import Cell, is_busy
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, unpack_item
from effactor_interpreters.runtime.state.runs import acting_as
from effactor_interpreters.runtime.state.system_messages import StopRequest, SystemMessage
from effactor_interpreters.runtime.turns.turn import STOPPED

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.configuration import StopRule

_ROUNDING_ERROR: Final = 1e-9
"""Clocks count in floats, so a timer may seem to fire early by up to this many seconds."""


def stop_by_policy(cell: Cell, why: str) -> None:
    """Stop an actor, because its own policy says so."""
    front = cell.front
    if front.is_alive:
        request_stop(front, StopRequest("after_current", "", f"its stop policy: {why}"))


@final
class OneMessageRule:
    """The `StopRule` for `StopMode.ONE_TIME`: stop the actor after its first message."""

    __slots__ = ()

    def begin(self, cell: Cell) -> None:
        """Do nothing."""

    def ends_with(self, message: object) -> bool:
        return True

    def on_handled(self, cell: Cell, message: object) -> None:
        """Stop the actor."""
        stop_by_policy(cell, "one message")

    def end(self) -> None:
        """Do nothing."""


@final
@dataclass(eq=False, repr=False, slots=True)
class LastMessageRule:
    """The `StopRule` for `AfterMessage`: stop the actor after it handles the given message."""

    _last: object

    def begin(self, cell: Cell) -> None:
        """Do nothing."""

    def ends_with(self, message: object) -> bool:
        try:
            return bool(message == self._last)
        except Exception:
            # The user's `__eq__` raised. Ignore that here: `on_handled` compares again and logs the
            # error.
            return False

    def on_handled(self, cell: Cell, message: object) -> None:
        """Stop the actor if this was the last message, whether its handler has failed or not."""
        try:
            if message == self._last:
                stop_by_policy(cell, f"after {outlined(message)}")
        except Exception:
            # The user's `__eq__` raised. We are outside of the handler, so supervision does not
            # apply.
            text = "%s: cannot compare %s with the message of its stop policy, %s"
            cell.system.log.exception(text, cell.full_path, outlined(message), outlined(self._last))

    def end(self) -> None:
        """Do nothing."""


@final
@dataclass(eq=False, repr=False, slots=True)
class IdleRule:
    """The `StopRule` for `AfterIdle`: stop the actor once it has been idle for long enough.

    We do not reset the timer for each message. When it fires, we set it again if any time remains.
    """

    _seconds: float
    _cell: Cell | None = None  # set by `begin`
    _idle_since: float = 0.0
    _timer: TimerHandle | None = None

    recurs: ClassVar[bool] = True  # tells the simulator that this timer may repeat forever
    is_postponable: ClassVar[bool] = True  # tells the simulator that messages move its deadline

    def begin(self, cell: Cell) -> None:
        """Start the idle timer, unless it is already running."""
        with acting_as(cell):
            self._cell = cell
            self._idle_since = cell.clock()
            if self._timer is None:
                # Use a fresh context. Otherwise the timer would keep the spawning request's context
                # variables alive.
                cell.system.new_context().run(self._set_timer, cell, self._seconds)

    def ends_with(self, message: object) -> bool:
        return False

    def on_handled(self, cell: Cell, message: object) -> None:
        """Reset the idle time."""
        self._idle_since = cell.clock()

    def end(self) -> None:
        """Cancel the timer."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _set_timer(self, cell: Cell, seconds: float) -> None:
        what = f"idle time of {cell.ref.path}"
        # The callback must be a bound method, because the simulator reads `recurs` from its
        # `__self__`.
        self._timer = cell.system.world.call_later(seconds, self._timer_fired, what)

    def _timer_fired(self) -> None:
        self._timer = None
        cell = self._cell
        if cell is None or cell.state == STOPPED or not cell.is_alive:
            return
        with acting_as(cell):
            idle = 0.0 if _has_work(cell) else cell.clock() - self._idle_since
            remaining = self._seconds - idle
            if remaining > _ROUNDING_ERROR:
                self._set_timer(cell, remaining)
            else:
                stop_by_policy(cell, f"idle for {self._seconds:g} s")


def _has_work(cell: Cell) -> bool:
    """Return whether the actor is busy, or a stop would drop messages of it or of a descendant."""
    if is_busy(cell) or any(map(is_still_wanted, _stash_of(cell))):
        return True
    descendants = list(cell.children.values())
    while descendants:
        descendant = descendants.pop()
        if _has_backlog(descendant):
            return True
        descendants += descendant.children.values()
    return False


def _stash_of(cell: Cell) -> list[object]:
    return [] if cell.extras_if_made is None else cell.extras_if_made.stashed


def _has_backlog(cell: Cell) -> bool:
    items = [*_stash_of(cell), *cell.system.world.items_in_transit(cell)]
    if any(map(_is_backlog, items)):
        return True
    if cell.queue is not None:
        return cell.queue.has_item(_is_backlog)
    return isinstance(cell.mailbox, deque) and any(map(_is_backlog, cell.mailbox))


def _is_backlog(item: object) -> bool:
    """Return whether an item that waits for a descendant keeps the ancestors from being idle.

    A timer's message does not, because one always waits if a heartbeat's handler is slow.
    """
    message, _reply = unpack_item(item)
    is_from_timer = type(item) is MessageEnvelope and item.timer is not None
    return not is_from_timer and not isinstance(message, SystemMessage) and is_still_wanted(item)


def policy_of(cell: Cell, declared: object) -> StopRule | None:
    """Convert the result of an actor's `stop_policy()` to a `StopRule`, or None for `NEVER`."""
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
