"""`Heartbeats`: decides when a step sends a heartbeat.

A step learns of its cancellation only from the response to a heartbeat. But Temporal counts each
heartbeat towards the rate limit of the namespace, and Temporal Cloud bills it. So a step sends
frequent heartbeats only while it is short.

Invariants:

* A long step sends one heartbeat in 4 seconds while it has no news. Its phase and its first
  checkpoint are news, which can happen only three times.
* The server learns within `HEARTBEAT_INTERVAL` that the event loop is blocked, because other
  workers must hold back the run's timers. The end of a block can wait, so a loop that blocks again
  and again at most doubles the heartbeats of a long step.

Rejected: the SDK's throttle, which would delay news and the cancellation of short steps too.
"""

import math
import time
from datetime import timedelta
from typing import Final, final

from temporalio import activity

from effactor_interpreters.durable.temporal.workflow_state import Heartbeat

# Seconds until a step's first heartbeat. We keep this short, because a run delays its due timers
# until a heartbeat shows that the step has started.
FIRST_HEARTBEAT: Final = 0.1
HEARTBEAT_INTERVAL: Final = 0.5  # seconds between the heartbeats of a short step
_SHORT_STEP: Final = 3.0  # for how many seconds a step counts as short
# The time between the heartbeats of a long step, as a share of the heartbeat timeout. So one
# heartbeat can be lost.
_SHARE_OF_TIMEOUT: Final = 0.4
# How many seconds the event loop has to respond, before a short step reports it as blocked.
_SHORT_PING_TIMEOUT: Final = 0.05


@final
class Heartbeats:
    """The heartbeats of the current activity.

    Attributes:
        pause: How many seconds to wait before the next look at the step.
        ping_timeout: How many seconds the event loop then has to respond.
    """

    def __init__(self) -> None:
        self.pause: float = FIRST_HEARTBEAT
        self.ping_timeout: float = _SHORT_PING_TIMEOUT
        timeout = activity.info().heartbeat_timeout or timedelta()
        self._long_interval = timeout.total_seconds() * _SHARE_OF_TIMEOUT
        self._short_until = time.monotonic() + _SHORT_STEP
        self._last: Heartbeat | None = None
        self._sent_at = -math.inf
        self._responsive_at = -math.inf  # when the long step last reported a responsive loop

    def send_if_due(self, heartbeat: Heartbeat, confirmed_at: float = -math.inf) -> None:
        """Send *heartbeat* if the server needs it now.

        *confirmed_at* is when a checkpoint last sent a heartbeat, which reports a responsive loop.
        """
        now = time.monotonic()
        is_short = self._sent_at < self._short_until
        if not is_short and not self._is_due(heartbeat, now, confirmed_at):
            return
        activity.heartbeat(*heartbeat)
        self._last = heartbeat
        self._sent_at = now
        if not is_short and not heartbeat.blocked_for:
            self._responsive_at = now
        if now < self._short_until:
            self.pause = HEARTBEAT_INTERVAL
        else:
            # Look more often but wait longer for the loop. We still notice a block within one
            # interval, and a loop that is merely busy causes no heartbeats.
            self.pause = HEARTBEAT_INTERVAL / 2
            self.ping_timeout = HEARTBEAT_INTERVAL / 2

    def _is_due(self, heartbeat: Heartbeat, now: float, confirmed_at: float) -> bool:
        last = self._last
        if last is None or now - self._sent_at >= self._long_interval:
            return True
        if heartbeat.phase != last.phase or heartbeat.has_progress != last.has_progress:
            return True
        has_reported_block = last.blocked_for > 0 and confirmed_at < self._sent_at
        if heartbeat.blocked_for:
            return not has_reported_block
        return has_reported_block and now - self._responsive_at >= self._long_interval
