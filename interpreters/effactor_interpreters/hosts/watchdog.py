"""`Watchdog`: kills a host process if a handler, hook or constructor on it hangs.

The watchdog runs in the home process, because the hanging code may hold the host's GIL.

Invariants:

* A host is killed when work exceeds `handler_timeout`, or `grace_period` after `stop("now")`.
  No other cancellation kills a host: a `def` handler cannot be interrupted, and may still finish.
* If a hook is queued behind another actor's work, its grace period starts only when the host picks
  it up. So stopping an idle actor does not kill a host that is running another actor's handler.
* A period in which the home's event loop is blocked uses up at most a tenth of a time limit.
* A streaming handler's timeout restarts whenever it sends an item, or waits for its consumer.

Limitation: the home does not see the work of child actors. And on Ray, a hook that blocks its host
can keep the host from reporting that it has picked up the hook. If such work is queued behind
another actor's work, only `handler_timeout` ends it.

Rejected: heartbeats. A CPU-bound handler would stop them, but such a handler is not a fault unless
the user has set a time limit.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Final, final

if TYPE_CHECKING:
    from effactor_interpreters.fibers.timer_handle import TimerHandle
    from effactor_interpreters.runtime.state.hosts import Hosts
    from effactor_interpreters.runtime.state.system import System

_TICKS: Final = 10
"""The number of consecutive timers into which we split a time limit. If our own event loop is
blocked for a long time, the host then loses only one timer's share of its limit.
"""

_LATE_TIMER_MARGIN: Final = 0.1
"""If a time limit's timer fires more than this many seconds late, our own event loop was blocked,
and the host's reply may be waiting unread. So we wait this long once more before killing the host.
"""


@final
class Watchdog:
    """Enforces the time limits of the calls that run on one host."""

    def __init__(self, system: System, hosts: Hosts, kill: Callable[[str], None]) -> None:
        self.system: System = system
        self.hosts: Hosts = hosts
        self.kill: Callable[[str], None] = kill
        self.work: dict[str, list[HostWork]] = {}  # the running calls, keyed by actor path
        # The number of calls that were told to stop, and must now end within `grace_period`.
        self.in_grace_period: int = 0

    def watch(self, path: str, what: str, *, is_taken: bool) -> HostWork:
        """Start timing a call for the actor at *path*.

        Args:
            what: Describes the call in error messages, such as "a handler".
            is_taken: Whether the host is known to have picked up the call.
        """
        work = HostWork(self, path, what, is_taken=is_taken)
        self.work.setdefault(path, []).append(work)
        work.restart_timeout()
        return work

    def has_work_of_others(self, path: str) -> bool:
        """Return whether any other actor has a call running, which might block the host."""
        return any(other != path for other in self.work)

    def stop_now(self, path: str) -> None:
        """Handle `stop("now")`: the actor's running calls must end within `grace_period`."""
        for work in self.work.get(path, ()):
            work.stop_now()


@final
class HostWork:
    """Tracks the time limits of one handler, hook or constructor call on a host."""

    def __init__(self, watchdog: Watchdog, path: str, what: str, *, is_taken: bool) -> None:
        # For a streamed reply: returns whether the handler is blocked by a slow consumer.
        self.waits_for_consumer: Callable[[], bool] | None = None
        self._watchdog = watchdog
        self._path = path
        self._what = what
        self._is_taken = is_taken
        self._is_stopped = False
        self._has_ended = False
        self._timeout: _Deadline | None = None
        self._grace: _Deadline | None = None

    def restart_timeout(self) -> None:
        """Start the `handler_timeout` countdown afresh."""
        seconds = self._watchdog.hosts.handler_timeout
        if seconds is None or self._has_ended:
            return
        if self._timeout is not None:
            self._timeout.cancel()
        name = f"handler_timeout of {self._path}"
        self._timeout = _Deadline(self._watchdog.system, seconds, self._time_out, name)

    def _time_out(self) -> None:
        if self.waits_for_consumer is not None and self.waits_for_consumer():
            self.restart_timeout()
        else:
            self._kill(f"took more than handler_timeout={self._watchdog.hosts.handler_timeout:g} s")

    def on_taken(self) -> None:
        """Record that the host has picked up the call.

        If the actor is being stopped, the call's `grace_period` counts only from this moment.
        """
        self._is_taken = True
        self._start_grace_period()

    def stop_now(self) -> None:
        """Handle `stop("now")`: kill the host unless this call ends within `grace_period`.

        The grace period does not start until the host has received the call.
        """
        self._is_stopped = True
        self._start_grace_period()

    def _start_grace_period(self) -> None:
        is_due = self._is_taken and self._is_stopped and not self._has_ended
        if not is_due or self._grace is not None:
            return
        seconds = self._watchdog.hosts.grace_period
        why = f'did not end within grace_period={seconds:g} s after stop("now")'
        name = f"grace_period of {self._path}"
        self._grace = _Deadline(self._watchdog.system, seconds, lambda: self._kill(why), name)
        self._watchdog.in_grace_period += 1

    def _kill(self, why: str) -> None:
        self._watchdog.kill(f"was killed, because {self._what} of {self._path} {why}")

    def end(self) -> None:
        """Cancel the timers, because the call has finished."""
        self._has_ended = True
        self.waits_for_consumer = None
        if self._timeout is not None:
            self._timeout.cancel()
        if self._grace is not None:
            self._grace.cancel()
            self._watchdog.in_grace_period -= 1
        work_of_actor = self._watchdog.work[self._path]
        work_of_actor.remove(self)
        if not work_of_actor:
            del self._watchdog.work[self._path]


@final
class _Deadline:
    """A timer that is extended if our own event loop gets blocked.

    It counts down in several ticks, so even a long block uses up only one tick.
    """

    def __init__(
        self, system: System, seconds: float, expire: Callable[[], None], name: str
    ) -> None:
        self._system = system
        self._expire = expire
        self._name = name
        self._tick = seconds / _TICKS
        self._ticks_left = _TICKS
        self._timer: TimerHandle = self._next_timer()

    def _next_timer(self) -> TimerHandle:
        self._ticks_left -= 1
        self._due = self._system.time() + self._tick
        return self._system.world.call_later(self._tick, self._fire, self._name)

    def _fire(self) -> None:
        if self._ticks_left:
            self._timer = self._next_timer()
        elif self._system.time() - self._due > _LATE_TIMER_MARGIN:
            self._timer = self._system.world.call_later(
                _LATE_TIMER_MARGIN, self._expire, self._name
            )
        else:
            self._expire()

    def cancel(self) -> None:
        self._timer.cancel()
