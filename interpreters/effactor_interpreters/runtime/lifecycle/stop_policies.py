"""Stop policies: an actor stops by itself after one message, after a certain one, or when idle."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar, final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.actors._supervision import AfterIdle, AfterMessage, StopMode
from effactor_interpreters.runtime.lifecycle.termination import request_stop
from effactor_interpreters.runtime.messages.system_messages import StopRequest
from effactor_interpreters.runtime.scheduling.run import acting
from effactor_interpreters.runtime.scheduling.states import STOPPED, is_busy

if TYPE_CHECKING:
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.world import Timer


def stop_by_policy(cell: Cell, why: str) -> None:
    """Stop an actor, because its own policy says so."""
    front = cell.front
    if front.is_alive:
        request_stop(front, StopRequest("current", "", f"its stop policy: {why}"))


class Policy:
    """Decides after every message whether the actor goes on."""

    __slots__ = ()

    def begin(self, cell: Cell) -> None:
        """Learn that the actor may receive messages from now on."""

    def ends_with(self, message: Any) -> bool:
        """Tell whether the actor stops when it has handled this message."""
        return False

    def handled(self, cell: Cell, message: Any) -> None:
        """Learn that *cell*, the actor's own, has handled a message, well or not."""
        raise NotImplementedError

    def end(self) -> None:
        """Learn that the actor stops."""


def policy_of(cell: Cell, declared: Any) -> Policy | None:
    """Return what a class's `stop_policy()` means, if it returned *declared*; None for `NEVER`."""
    if declared is StopMode.NEVER:
        return None
    if declared is StopMode.ONE_TIME:
        return _OneTime()
    if isinstance(declared, AfterMessage):
        return _AfterMessage(declared.message)
    if isinstance(declared, AfterIdle):
        return _AfterIdle(declared.seconds)
    raise TypeError(
        f"{type(cell.actor).__name__}.stop_policy must return StopMode.NEVER, StopMode.ONE_TIME, "
        f"AfterMessage(message) or AfterIdle(seconds), got {quoted(declared)}"
    )


@final
class _OneTime(Policy):
    __slots__ = ()

    @override
    def ends_with(self, message: Any) -> bool:
        return True

    @override
    def handled(self, cell: Cell, message: Any) -> None:
        stop_by_policy(cell, "one message")


@final
class _AfterMessage(Policy):
    __slots__ = ("_last",)

    def __init__(self, last: Any) -> None:
        self._last = last

    @override
    def ends_with(self, message: Any) -> bool:
        try:
            return bool(message == self._last)
        except Exception:  # of the comparison: `handled` tells
            return False

    @override
    def handled(self, cell: Cell, message: Any) -> None:
        try:
            last = bool(message == self._last)
        except Exception:  # a comparison is the user's code, and no handler
            text = "%s: cannot compare %s with the message of its stop policy, %s"
            cell.system.log.exception(text, cell.full_path, quoted(message), quoted(self._last))
            return
        if last:
            stop_by_policy(cell, f"after {quoted(message)}")


@final
class _AfterIdle(Policy):
    """Stops when nothing has been received for a while.

    One timer serves many messages: when it fires too early, it is set again for the rest.
    """

    __slots__ = ("_cell", "_seconds", "_since", "_timer")

    recurs: ClassVar[bool] = True  # for the simulator: its timer never ends by itself

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._since = 0.0
        self._timer: Timer | None = None
        self._cell: Any = None

    @override
    def begin(self, cell: Cell) -> None:
        self._cell = cell
        with acting(cell):
            self._since = cell.clock()
            if self._timer is None:
                self._set(self._seconds)

    @override
    def handled(self, cell: Cell, message: Any) -> None:
        self._since = cell.clock()

    def _set(self, seconds: float) -> None:
        cell = self._cell
        what = f"idle time of {cell.ref.path}"
        self._timer = cell.system.world.call_later(seconds, self._fired, what)

    def _fired(self) -> None:
        cell = self._cell
        self._timer = None
        if cell.state == STOPPED or not cell.is_alive:
            return
        with acting(cell):
            idle = 0.0 if is_busy(cell) else cell.clock() - self._since
            # Clocks count in floats: what is left of a second may be a few ulps.
            if self._seconds - idle > _INSTANT:
                self._set(self._seconds - idle)
            else:
                stop_by_policy(cell, f"idle for {self._seconds:g} s")

    @override
    def end(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None


_INSTANT = 1e-9
