"""Stop policies: an actor that stops by itself, after a message or after an idle time."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, final

from effactor._quoting import quoted
from effactor.actors._supervision import AfterIdle, AfterMessage, StopMode
from effactor_interpreters.runtime.lifecycle.stopping import request_stop
from effactor_interpreters.runtime.state.cell import is_busy
from effactor_interpreters.runtime.state.runs import acting
from effactor_interpreters.runtime.state.system_messages import StopRequest
from effactor_interpreters.runtime.turns.turn import STOPPED

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.world import Timer

_INSTANT = 1e-9


def stop_by_policy(cell: Cell, why: str) -> None:
    """Stop an actor, because its own policy says so."""
    front = cell.front
    if front.is_alive:
        request_stop(front, StopRequest("current", "", f"its stop policy: {why}"))


@final
@dataclass(eq=False, repr=False, slots=True)
class Policy:
    """Decides after every message whether the actor goes on.

    For `AfterIdle`, one timer serves many messages: if it fires too early, it is set for the rest.
    """

    _declared: Any  # what `stop_policy()` has returned
    _cell: Any = None
    _since: float = 0.0  # the end of the latest message
    _timer: Timer | None = None

    recurs: ClassVar[bool] = True  # for the simulator: its timer never ends by itself

    def begin(self, cell: Cell) -> None:
        """Learn that the actor may receive messages from now on."""
        if isinstance(self._declared, AfterIdle):
            with acting(cell):
                self._cell, self._since = cell, cell.clock()
                if self._timer is None:
                    self._set(self._declared.seconds)

    def ends_with(self, message: Any) -> bool:
        """Tell whether the actor stops when it has handled this message."""
        with suppress(Exception):  # of the comparison: `handled` tells
            if isinstance(self._declared, AfterMessage):
                return bool(message == self._declared.message)
        return self._declared is StopMode.ONE_TIME

    def handled(self, cell: Cell, message: Any) -> None:
        """Learn that *cell*, the actor's own, has handled a message, well or not."""
        if isinstance(self._declared, AfterIdle):
            self._since = cell.clock()
        elif self._declared is StopMode.ONE_TIME:
            stop_by_policy(cell, "one message")
        else:
            last = self._declared.message
            try:
                if message == last:
                    stop_by_policy(cell, f"after {quoted(message)}")
            except Exception:  # a comparison is the user's code, and no handler
                text = "%s: cannot compare %s with the message of its stop policy, %s"
                cell.system.log.exception(text, cell.full_path, quoted(message), quoted(last))

    def _set(self, seconds: float) -> None:
        what = f"idle time of {self._cell.ref.path}"
        self._timer = self._cell.system.world.call_later(seconds, self._fired, what)

    def _fired(self) -> None:
        cell, seconds, self._timer = self._cell, self._declared.seconds, None
        if cell.state == STOPPED or not cell.is_alive:
            return
        with acting(cell):
            idle = 0.0 if is_busy(cell) else cell.clock() - self._since
            # Clocks count in floats: what is left of a second may be a few ulps.
            if seconds - idle > _INSTANT:
                self._set(seconds - idle)
            else:
                stop_by_policy(cell, f"idle for {seconds:g} s")

    def end(self) -> None:
        """Learn that the actor stops."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None


def policy_of(cell: Cell, declared: Any) -> Policy | None:
    """Return what a class's `stop_policy()` means, if it returned *declared*; None for `NEVER`."""
    if declared is StopMode.NEVER:
        return None
    if declared is StopMode.ONE_TIME or isinstance(declared, AfterMessage | AfterIdle):
        return Policy(declared)
    raise TypeError(
        f"{type(cell.actor).__name__}.stop_policy must return StopMode.NEVER, StopMode.ONE_TIME, "
        f"AfterMessage(message) or AfterIdle(seconds), got {quoted(declared)}"
    )
