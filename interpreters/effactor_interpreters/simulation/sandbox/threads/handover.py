"""`LockstepThread`: a real thread that runs only while the simulator's thread waits for it.

A worker function needs a real thread, because that provides a stack that can be suspended, its own
thread id and thread-local values, and no running event loop.

Invariants:

* At most one of the two threads runs, and only that thread counts as being in the simulation.
* If a turn does not end, because the thread blocks in C or spins, we raise an error instead of
  hanging. The thread is then *lost*: it continues outside of the simulation. There is no time limit
  at pdb's prompt, or if no other thread is waiting, so a synchronous test may hash passwords.

Rejected:

* Greenlets on the simulation's thread: `RLock` and `threading.local` would not distinguish them.

`sys._current_frames` is documented despite its underscore. We need it as long as we report where
another thread is blocked:
https://docs.python.org/3/library/sys.html#sys._current_frames
"""

import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass
from queue import Empty, SimpleQueue
from types import CodeType
from typing import Final, override

from effactor_interpreters.fibers.diagnosis.source_lines import line_of
from effactor_interpreters.simulation.errors import EscapedEffect
from effactor_interpreters.simulation.internals.current import is_suspended, moved_to

type Job = Callable[[], object]

THREAD_TIMEOUT: Final = 5.0
"""The maximum real time, in seconds, that we wait for a thread to yield or to release a lock."""

CHECK_INTERVAL: Final = 0.25
"""The interval, in real seconds, at which we check on a thread that has not yielded yet."""

_SIGNAL_GRACE_PERIOD: Final = 1.0
"""After Ctrl-C or another signal, we wait this many real seconds for the running thread to yield.
"""

_NEVER_SUSPENDED: Final = (
    "a long computation, or a wait inside of C code, cannot be simulated; use a fake in the test"
)

# Save the real method before the `locks` module patches it.
_get: Final = SimpleQueue[Job | None].get

_blocked_at: Final = set[tuple[CodeType, int]]()
"""The source lines at which a thread has blocked for longer than `THREAD_TIMEOUT`. If a rerun
blocks at one of these lines, we fail without waiting for the full timeout again.
"""


class RunEnded(BaseException):
    """Raised in a thread that is still suspended when the run ends, to unwind its stack."""


@dataclass(frozen=True, slots=True)
class _Interposed:
    """An extra function that a suspended thread runs while its current job stays suspended."""

    function: Job

    def __call__(self) -> None:
        self.function()


class LockstepThread:
    """A real thread that runs only when it is given a turn.

    Attributes:
        has_job: Whether a job has started and not yet returned.
        is_closed: Whether the real thread has been told to end.
        is_lost: Whether the thread has failed to hand control back.
        process: The replica that the thread belongs to, or None for the test's process.
    """

    def __init__(self, name: str, process: object) -> None:
        self.process: object = process
        self.has_job: bool = False
        self.is_closed: bool = False
        self.is_lost: bool = False
        self._turns = SimpleQueue[Job | None]()
        self._ends_of_turns = SimpleQueue[Job | None]()
        with moved_to(None):
            try:
                self._thread = self._start(name)
            except BaseException:
                # Ctrl-C may interrupt us after the thread has started. Tell the thread to exit,
                # because the caller gets no object on which to call `close`.
                self._turns.put(None)
                raise

    def _start(self, name: str) -> threading.Thread:
        thread = threading.Thread(target=self._work, name=name, daemon=True)
        thread.start()
        return thread

    def _join(self) -> None:
        self._thread.join()

    @property
    def ident(self) -> int | None:
        return self._thread.ident

    def give_turn(self, job: Job, may_take_long: Callable[[], bool] = lambda: False) -> None:
        """Begin *job*, or resume it, and wait until it returns or suspends.

        Raises:
            EscapedEffect: If the job does neither within `THREAD_TIMEOUT`.
        """
        self.has_job = True
        self.is_lost = True
        with moved_to(self._thread.ident):
            try:
                self._turns.put(job)
                self._wait_for_end_of_turn(may_take_long)
            except EscapedEffect:
                raise
            except BaseException:
                # A signal handler raised an exception, as on Ctrl-C. Wait briefly for the thread to
                # yield, so that it does not keep running outside of the simulation.
                with suppress(Empty):
                    _get(self._ends_of_turns, timeout=_SIGNAL_GRACE_PERIOD)
                    self.is_lost = False
                raise
        self.is_lost = False

    def interpose(self, function: Job) -> None:
        """Run *function* in this thread, without resuming the thread's suspended job.

        The function must not wait or raise an exception.
        """
        if threading.get_ident() == self._thread.ident:
            function()
        elif not self.is_lost:
            self.give_turn(_Interposed(function))

    def _wait_for_end_of_turn(self, may_take_long: Callable[[], bool]) -> None:
        seconds_left = THREAD_TIMEOUT
        while True:
            with suppress(Empty):
                _get(self._ends_of_turns, timeout=CHECK_INTERVAL)
                return
            # Don't count this interval towards the timeout if the thread is importing a module
            # (which suspends the simulation), or if it is allowed to take long.
            if is_suspended() or may_take_long():
                continue
            seconds_left -= CHECK_INTERVAL
            frame = sys._current_frames()[self._thread.ident or 0]
            line = (frame.f_code, frame.f_lineno)
            if seconds_left < 0 or line in _blocked_at:
                _blocked_at.add(line)
                call = f"a function that blocks its thread for {THREAD_TIMEOUT:g} s"
                raise EscapedEffect(call, line_of(frame), _NEVER_SUSPENDED)

    def suspend(self) -> None:
        """Hand control back to the simulator, and block until this thread's next turn.

        Only the thread itself may call this method.
        """
        self._ends_of_turns.put(None)
        while isinstance(turn := _get(self._turns), _Interposed):
            turn()
            self._ends_of_turns.put(None)
        if turn is None:
            self._turns.put(None)  # put the stop sentinel back, so that `_work` exits too
            raise RunEnded

    def close(self) -> None:
        """Stop the real thread. If its job could not be unwound, it stays suspended forever."""
        if self.is_lost:
            self._turns.put(None)
        elif not self.has_job:
            self.is_closed = True
            self._turns.put(None)
            with moved_to(None):
                self._join()

    def _work(self) -> None:
        while (job := _get(self._turns)) is not None:
            try:
                job()
            finally:
                # Drop the job now, so that any `__del__` methods run before we hand control back.
                del job
                self.has_job = False
                self._ends_of_turns.put(None)


class BorrowedThread(LockstepThread):
    """Takes control of an existing worker thread from outside of the simulation, until `close`.

    Args:
        submit: Queues a function to run on the existing thread.
    """

    def __init__(self, submit: Callable[[Job], object]) -> None:
        self._submit = submit
        super().__init__("", None)

    @override
    def _start(self, name: str) -> threading.Thread:
        worker = Future[threading.Thread]()

        def work() -> None:
            worker.set_result(threading.current_thread())
            self._work()

        self._submit(work)
        return worker.result(THREAD_TIMEOUT)

    @override
    def _join(self) -> None:
        """Do not join the thread, because it goes back to serving its own queue."""
