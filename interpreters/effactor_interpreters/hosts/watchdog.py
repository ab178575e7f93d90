"""`Watchdog`: kills a host whose work does not end. It runs at home, since a host may hold its GIL.

Invariants:

* Work is killed after `handler_timeout`, and `grace_period` after its actor was stopped with "now".
  No other cancellation kills a host: a `def` handler cannot be interrupted, and may still finish.
* A hook behind the work of another actor has no grace period until the host has taken it. So
  stopping an idle actor does not kill a host that is busy with the long handler of another.
* The time in which the home is blocked counts as at most a tenth of a limit.
* A stream counts as work that has ended whenever it sends an item, or waits for its consumer.

Limit: the home does not see the work of children, and on Ray a hook that blocks its host can keep
the host from saying that it has taken it. Behind another actor's work, only `handler_timeout` ends
these.

Rejected: heartbeats. A handler that computes stops them, and is no fault without a limit.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, final

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.fibers.timer_handle import TimerHandle
    from effactor_interpreters.runtime.state.hosts import Hosts
    from effactor_interpreters.runtime.state.system import System

_TICKS: Final = 10
"""A limit is counted in so many timers, one after another. A blocked home delays only one."""

_LATE: Final = 0.1
"""Seconds. If the last timer is this late, the home gets this long to read its pipes."""


@final
class Watchdog:
    """Watches the work of one host."""

    def __init__(self, system: System, hosts: Hosts, kill: Callable[[str], None]) -> None:
        self.system: System = system
        self.hosts: Hosts = hosts
        self.kill: Callable[[str], None] = kill
        self.work: dict[str, list[HostWork]] = {}  # by the paths of the actors
        self.in_grace_period: int = 0  # how much of it

    def watch(self, path: str, what: str, *, is_taken: bool) -> HostWork:
        """Begin to watch a call for the actor of a path. *what* is a text such as "a handler"."""
        work = HostWork(self, path, what, is_taken=is_taken)
        self.work.setdefault(path, []).append(work)
        work.restart_timeout()
        return work

    def has_work_of_others(self, path: str) -> bool:
        """Tell whether another actor has work, which may block the host."""
        return any(other != path for other in self.work)

    def stop_now(self, path: str) -> None:
        """Learn that the present work of an actor must end."""
        for work in self.work.get(path, ()):
            work.stop_now()


@final
class HostWork:
    """A handler, a hook or a constructor on a host, until the home has its outcome."""

    def __init__(self, watchdog: Watchdog, path: str, what: str, *, is_taken: bool) -> None:
        self.waits_for_consumer: Callable[[], bool] | None = None  # if it streams its reply
        self._watchdog = watchdog
        self._path = path
        self._what = what
        self._is_taken = is_taken
        self._is_stopped = False
        self._has_ended = False
        self._timeout: _Deadline | None = None
        self._grace: _Deadline | None = None

    def restart_timeout(self) -> None:
        """Count `handler_timeout` from now on."""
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

    def taken(self) -> None:
        """Learn that the host has taken the call."""
        self._is_taken = True
        self._start_grace_period()

    def stop_now(self) -> None:
        """Learn that its actor was stopped with "now"."""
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
        """Stop watching."""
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
    """A timer that does not blame a host for the time in which its home was blocked."""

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
        elif self._system.time() - self._due > _LATE:
            self._timer = self._system.world.call_later(_LATE, self._expire, self._name)
        else:
            self._expire()

    def cancel(self) -> None:
        self._timer.cancel()
