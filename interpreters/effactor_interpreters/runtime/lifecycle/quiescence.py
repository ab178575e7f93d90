"""`QuiescenceCheck`: detects when all actors of a live system are idle.

Nothing is counted while messages flow. Instead each busy actor gets a probe, which it handles after
the messages before it. When all probes are back, the actors are checked again. Most systems need a
few such rounds. A chain of actors that each wait for I/O before messaging the next needs one more
round per actor.
"""

from collections.abc import Callable

from effactor_interpreters.runtime.lifecycle.join import when_stopped
from effactor_interpreters.runtime.lifecycle.shutdown_gate import ShutdownGate
from effactor_interpreters.runtime.state.cell import Cell, is_busy
from effactor_interpreters.runtime.state.envelope import Question
from effactor_interpreters.runtime.state.replies import Callback
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.system_messages import PROBE


class QuiescenceCheck:
    """Sends no-op messages to busy actors until all are idle, and then calls the callback once."""

    def __init__(self, system: System, callback: Callable[[], None]) -> None:
        self._system = system
        self._callback = callback
        self._probes_out = 0
        self._busy: list[Cell] = []  # the actors that were busy at the last check
        system.loop.call_soon(self._probe_busy)

    def _probe_busy(self) -> None:
        busy = self._find_busy()
        self._busy = busy
        self._probes_out = len(busy)
        probe_reply = Callback(self._probe_returned, set_exception=self._probe_returned)
        for cell in busy:
            router = cell.own_router
            if router is not None and router.busy:
                router.when_quiet(probe_reply)
            elif cell.closed:
                when_stopped(cell, probe_reply)
            else:
                cell.accept(Question((PROBE, probe_reply)))
        if not busy:
            self._callback()

    def _find_busy(self) -> list[Cell]:
        """Return some busy actors. Check recently active actors first, to avoid a full scan."""
        likely = dict.fromkeys(self._busy)
        gate: object = self._system.world
        has_drained = False
        if isinstance(gate, ShutdownGate):
            has_drained = gate.has_drained
            likely.update(gate.receivers)
            gate.receivers.clear()
        busy = [cell for cell in likely if is_busy(cell)]
        if busy or has_drained:
            return busy
        return [cell for cell in self._system.cells.values() if is_busy(cell)]

    def _probe_returned(self, _outcome: object) -> None:
        """Record that an actor has handled or rejected our no-op message, or has stopped."""
        self._probes_out -= 1
        if not self._probes_out:
            # Wait two loop iterations before looking for busy actors again. The actor that has just
            # handled our no-op message still counts as busy, for up to two iterations if it runs in
            # a real task. If we looked sooner, we would send it another no-op, and so on forever.
            loop = self._system.loop
            loop.call_soon(loop.call_soon, self._probe_busy)
