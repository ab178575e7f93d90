"""`ProgressBuffer`: buffers the progress entries of a run's steps until its driver stores them.

`step_progress` never waits, and may be called in any thread. So it only appends to a queue, and
everything else happens on the event loop. After a quiet period, the driver writes the first entry
immediately. It then writes every 50 ms, and with each commit of events.

Invariants:

* A step's entries come before any entries that the workflow's body writes after the step's outcome.
* `flush` returns only when all earlier entries are stored. We flush before anything that lets a
  repeated step skip code: a checkpoint, a persistent actor's reply, and the commit of a
  `@transaction`. Otherwise a crash could lose the end of a text that is never written again.
* Once a new attempt has written under a key, the entries of earlier attempts are ignored.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from typing import Final, NamedTuple, final
from weakref import WeakValueDictionary

from effactor._internal.quoting import quoted
from effactor._steps.progress import ProgressAttempt
from effactor_interpreters.durable.sql.progress_log import Batch, line_of
from effactor_interpreters.durable.sql.run_ownership import LostRun
from effactor_interpreters.fibers.timer_labels import run_timer_label
from effactor_interpreters.runtime.state.world import World

_MOST_WAITING_BYTES: Final = 16 << 20
_BATCH_BYTES: Final = 64 << 10
_WRITE_INTERVAL: Final = 0.05  # the seconds between two writes of buffered entries


class _WaitingEntry(NamedTuple):
    body: str
    attempt: ProgressAttempt


@final
class ProgressBuffer:
    """The unstored entries of one run. Only `add` may be called in other threads.

    Attributes:
        is_due: Whether the driver should write now.
        batch_count: How many batches the driver has taken.
    """

    def __init__(self, run: str, world: World, wake_driver: Callable[[], None]) -> None:
        self.is_due: bool = False
        self.batch_count: int = 0
        self._run = run
        self._world = world
        self._wake_driver = wake_driver
        self._entries: deque[_WaitingEntry] = deque()
        # Threads update this counter without a lock. At worst it is a little too low, and the
        # buffer grows slightly beyond its size limit.
        self._queued_bytes = 0
        self._writing_bytes = 0
        self._taken = 0  # how many entries the driver has taken from the queue so far
        self._stored = 0
        self._is_scheduled = False
        self._cancel_timer: Callable[[], object] | None = None
        self._next_write = 0.0  # the earliest time of the next write, by `world.clock()`
        self._is_closed = False
        self._write_ended = asyncio.Event()

    @cached_property
    def _latest_attempts(self) -> WeakValueDictionary[str, ProgressAttempt]:
        return WeakValueDictionary()

    # ------------------------------------------------------------ called by steps

    def add(self, body: str, attempt: ProgressAttempt) -> None:
        """Queue an encoded value. Raise `RuntimeError` if the buffer is full."""
        if self._queued_bytes + self._writing_bytes >= _MOST_WAITING_BYTES:
            raise RuntimeError(
                f"step_progress: {_MOST_WAITING_BYTES >> 20} MiB of entries of the run "
                f"{quoted(self._run)} wait for the database; write less, or less often, and in an "
                "async step await between the entries"
            )
        self._queued_bytes += len(body) + len(attempt.key)
        self._entries.append(_WaitingEntry(body, attempt))
        if self._is_scheduled:
            return
        self._is_scheduled = True
        if self._world.is_on_loop():
            self._schedule_write()
        else:
            self._world.from_thread("step_progress", self._schedule_write)

    def _schedule_write(self) -> None:
        # Round to microseconds, so that a simulation is repeatable. See `wait_for_event`.
        seconds = round(self._next_write - self._world.clock(), 6)
        if seconds <= 0:
            self._write_now()
        elif self._cancel_timer is None and not self._is_closed:
            timer = self._world.call_later(seconds, self._write_now, run_timer_label(self._run))
            self._cancel_timer = timer.cancel

    def _write_now(self) -> None:
        self.is_due = True
        self._wake_driver()

    async def flush(self) -> None:
        """Wait until all entries so far are stored; raise `LostRun` if the driver has stopped."""
        wanted = self._taken + len(self._entries)
        if self._entries:
            self._write_now()
        while self._stored < wanted:
            if self._is_closed:
                raise LostRun(self._run)
            self._write_ended.clear()
            await self._write_ended.wait()

    # ------------------------------------------------------------ called by the driver

    def take(self, of_body: Sequence[str] = ()) -> list[Batch]:
        """Empty the queue, and return its entries in batches.

        Call `on_stored` after the write. *of_body* holds the workflow's own `free_progress` values,
        which go after the queued entries.
        """
        if not (self._entries or of_body or self.is_due):
            return []
        self._stop_timer()
        self.is_due = False
        # Clear the flag before we empty the queue. Then an entry that another thread adds too late
        # for this write schedules the next write.
        self._is_scheduled = False
        self._writing_bytes = self._queued_bytes
        self._queued_bytes = 0
        lines = list(self._take_lines())
        if lines:
            self._next_write = self._world.clock() + _WRITE_INTERVAL
        lines += [line_of(body, "", is_first=False) for body in of_body]
        return self._in_batches(lines)

    def _take_lines(self) -> Iterator[str]:
        for _ in range(len(self._entries)):
            body, attempt = self._entries.popleft()
            self._taken += 1
            is_first = not attempt.has_written
            if is_first:
                attempt.has_written = True
                self._latest_attempts[attempt.key] = attempt
            if self._latest_attempts.get(attempt.key) is attempt:
                yield line_of(body, attempt.key, is_first=is_first)

    def _in_batches(self, lines: list[str]) -> list[Batch]:
        batches: list[Batch] = []
        room = 0
        for line in lines:
            if room <= 0:
                self.batch_count += 1
                batches.append(Batch(self.batch_count, []))
                room = _BATCH_BYTES
            batches[-1].lines.append(line)
            room -= len(line)
        return batches

    def on_stored(self) -> None:
        """Wake the callers of `flush`, because the batches from `take` are now stored."""
        self._stored = self._taken
        self._writing_bytes = 0
        self._write_ended.set()

    def close(self) -> None:
        """Record that the driver has stopped, so that `flush` raises instead of waiting."""
        self._is_closed = True
        self._stop_timer()
        self._write_ended.set()

    def _stop_timer(self) -> None:
        if self._cancel_timer is not None:
            self._cancel_timer()
            self._cancel_timer = None
