"""`Sender`: sends the signals of a trial, as a client in another process would."""

from __future__ import annotations

from typing import TYPE_CHECKING, final

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor_interpreters.testing.crash_sweep.subject import GivenSignal
    from effactor_interpreters.testing.crash_sweep.trials import LateSignal


@final
class Sender:
    """It outlives the crash, so it sends each signal once.

    Attributes:
        withheld: The late signal, and the later ones of its name, until they are sent.
        came_late: When the run has got them, for readers; empty if it has not.
    """

    def __init__(
        self,
        signals: Sequence[GivenSignal],
        late: LateSignal | None,
        send: Callable[[GivenSignal], bool],
    ) -> None:
        """*send* stores a signal, and returns False if the run has ended."""
        self.withheld: list[GivenSignal] = []
        self.came_late: str = ""
        self._early: list[GivenSignal] = []
        self._send = send
        for number, signal in enumerate(signals):
            if late and number >= late.number and signal.name == signals[late.number].name:
                self.withheld.append(signal)
            else:
                self._early.append(signal)

    def send_early(self) -> None:
        """Send the signals that are not withheld, unless that is done."""
        while self._early:
            self._send(self._early.pop(0))

    def send_withheld(self, when: str) -> None:
        """Send all that are left."""
        self.send_early()
        while self.withheld:
            if self._send(self.withheld.pop(0)):
                self.came_late = when
