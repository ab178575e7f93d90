"""`Sender`: sends the signals of a trial, as a client in another process would."""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, final

if TYPE_CHECKING:
    from effactor_interpreters.testing.crash_sweep.subject import GivenSignal
    from effactor_interpreters.testing.crash_sweep.trials import LateSignal


@final
class Sender:
    """Sends each of a trial's signals exactly once, regardless of crashes.

    Attributes:
        withheld: The unsent signal that the trial delays, and later signals of the same name.
        came_late: A description of when the run got the withheld signals, or "" if it has not.
    """

    def __init__(
        self,
        signals: Sequence[GivenSignal],
        late: LateSignal | None,
        send: Callable[[GivenSignal], bool],
    ) -> None:
        """Split *signals* into those to send early and those to withhold.

        *send* is the function that stores a signal. It returns False if the run has ended.
        """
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
        """Send the signals that are not withheld, if they have not been sent yet."""
        while self._early:
            self._send(self._early.pop(0))

    def send_withheld(self, when: str) -> None:
        """Send all remaining signals. *when* describes this moment for the report."""
        self.send_early()
        while self.withheld:
            if self._send(self.withheld.pop(0)):
                self.came_late = when
