"""`QuiescenceCheck`: finds out when no actor of a live system has work any more.

Nothing is counted while messages flow. Instead each busy actor gets a probe, which it handles after
the messages before it. When all probes are back, the actors are checked again. Most systems need a
few such rounds. In a chain of actors that each wait for the outside world before they send on, each
link needs one more.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor_interpreters.runtime.lifecycle.join import when_stopped
from effactor_interpreters.runtime.lifecycle.shutdown_gate import ShutdownGate
from effactor_interpreters.runtime.state.cell import Cell, is_busy
from effactor_interpreters.runtime.state.envelope import Question
from effactor_interpreters.runtime.state.replies import Callback
from effactor_interpreters.runtime.state.system_messages import PROBE

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.runtime.state.system import System


class QuiescenceCheck:
    """Probes the busy actors until there are none, and then calls back once."""

    def __init__(self, system: System, callback: Callable[[], None]) -> None:
        self._system = system
        self._callback = callback
        self._probes_out = 0
        self._busy: list[Cell] = []  # in the latest round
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
        """List some busy actors. All actors are visited only if the likely ones are idle."""
        likely = dict.fromkeys(self._busy)
        gate: object = self._system.world
        if isinstance(gate, ShutdownGate):
            likely.update(gate.receivers)
            gate.receivers.clear()
        busy = [cell for cell in likely if is_busy(cell)]
        if busy:
            return busy
        return [cell for cell in self._system.cells.values() if is_busy(cell)]

    def _probe_returned(self, _outcome: object) -> None:
        """Count an actor that has handled its probe, has refused it, or has stopped."""
        self._probes_out -= 1
        if not self._probes_out:
            # The next round must wait, because the actor that handled the probe is still running.
            # If its turns are real tasks, it is idle only after two turns of the loop: probed any
            # earlier, it would be busy with probes for ever.
            loop = self._system.loop
            loop.call_soon(loop.call_soon, self._probe_busy)
