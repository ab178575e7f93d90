"""`Timers`: the timers that actors and programs have set to send messages."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.world import Timer


class Timers:
    """The timers of a system that have neither fired nor been cancelled.

    Each belongs to the actor whose program set it, or to the system if that was a run.
    """

    def __init__(self) -> None:
        self._handles: dict[object, tuple[Cell | None, Timer]] = {}
        self.owned: dict[Cell | None, dict[object, None]] = {}  # by owner

    def __len__(self) -> int:
        return len(self._handles)

    def add(self, timer: object, owner: Cell | None, handle: Timer) -> None:
        """Keep a timer that its user can cancel; *handle* is the world's timer behind it."""
        self._handles[timer] = (owner, handle)
        self.owned.setdefault(owner, {})[timer] = None

    def remove(self, timer: object) -> bool:
        """Forget a timer, which never fires from now on; return whether it was kept here."""
        kept = self._handles.pop(timer, None)
        if kept is None:
            return False
        owner, handle = kept
        handle.cancel()
        timers = self.owned[owner]
        del timers[timer]
        if not timers:
            del self.owned[owner]
        return True

    def end(self, owner: Cell | None) -> None:
        """Forget all timers of *owner*; None means the system."""
        timers = self.owned.get(owner)
        for timer in () if timers is None else tuple(timers):
            self.remove(timer)
