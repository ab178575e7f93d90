"""`ServerClock`: the time on a Postgres server, without a statement for each look at it.

The times in the outbox are on the server's clock, so that one replica with a wrong clock decides
nothing for the others. We count on from the server's latest reading with the monotonic clock.

The result lags by the time that the quickest answer has taken. So it is good for leases, for ages,
and for when to poll. The statements that set and claim a timer read the server's clock themselves,
because a timer must never ring early.
"""

import time
from typing import final


@final
class ServerClock:
    """Follows the clock of a server, from readings that arrive now and then."""

    def __init__(self) -> None:
        self._offset: float | None = None  # the server's time minus our monotonic time

    def now(self) -> float | None:
        """Return the server's Unix time, or None before the first reading."""
        return None if self._offset is None else time.monotonic() + self._offset

    def on_reading(self, server_time: float, asked_at: float) -> None:
        """Follow an answer that has just arrived. *asked_at* is the monotonic time of its query."""
        least = server_time - time.monotonic()
        most = server_time - asked_at
        # An answer that is late, perhaps because our event loop was blocked, allows a wide range.
        # It must not replace a better reading that lies in this range.
        if self._offset is None or not least <= self._offset <= most:
            self._offset = least
