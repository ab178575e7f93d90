"""`LockstepThread`: a real thread that runs only while the thread that gave it its turn waits.

A function needs a real thread: it has a stack that can be suspended, and the identity and the
thread-local values of a worker, and no running loop.

Invariants:

* At most one of the two threads runs, and the simulation belongs to that one.
* A turn that does not end, because it waits in C or spins, is an error and no hang. The thread is
  then lost: it continues outside of the simulation. Only a turn that keeps no other thread waiting
  may take any time, as that of a plain test which hashes passwords or stops in a debugger.

Rejected:

* Greenlets on the simulation's thread: `RLock` and `threading.local` would not tell them apart.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass
from queue import Empty, SimpleQueue
from types import CodeType
from typing import Final, TypeAlias

from typing_extensions import override

from effactor_interpreters.fibers.source_lines import line_of
from effactor_interpreters.simulation.errors import EscapedEffect
from effactor_interpreters.simulation.internals.current import is_suspended, moved_to

Job: TypeAlias = Callable[[], object]

THREAD_TIMEOUT: Final = 5.0
"""Seconds of real time that a run waits at most for a turn, or for a thread outside of it."""

LOOK: Final = 0.25
"""Seconds of real time between two looks at a turn that has not ended."""

_AFTER_SIGNAL: Final = 1.0
"""Seconds of real time that a turn may still take after an interrupt, such as Ctrl-C."""

_NEVER_SUSPENDED: Final = (
    "a long computation, or a wait inside of C code, cannot be simulated; use a fake in the test"
)

_get: Final = SimpleQueue[Job | None].get  # the real method, which `locks` replaces

_blocked_at: Final = set[tuple[CodeType, int]]()
"""Lines at which a function has blocked. A failing run is repeated, and need not wait as long."""


class RunEnded(BaseException):
    """Unwinds a function that is still suspended when its run ends."""


@dataclass(frozen=True, slots=True)
class _Interposed:
    """A turn in which a thread runs something else than its job."""

    function: Job

    def __call__(self) -> None:
        self.function()


class LockstepThread:
    """A real thread that runs jobs in turns.

    Attributes:
        has_job: Whether a job has begun and has not returned.
        is_lost: Whether a turn has not ended.
        process: The replica whose calls it runs; None for the test.
    """

    def __init__(self, name: str, process: object) -> None:
        self.process: object = process
        self.has_job: bool = False
        self.is_lost: bool = False
        self._turns = SimpleQueue[Job | None]()
        self._ends_of_turns = SimpleQueue[Job | None]()
        with moved_to(None):
            try:
                self._thread = self._start(name)
            except BaseException:  # After Ctrl-C the thread may run, and nobody could close it.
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
        """The identity of the real thread."""
        return self._thread.ident

    def give_turn(self, job: Job, may_take_long: Callable[[], bool] = lambda: False) -> None:
        """Begin *job*, or resume it, and wait until it returns or suspends.

        Raises:
            EscapedEffect: If it does neither.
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
                # A signal handler has raised. That must not make the function leave the simulation.
                with suppress(Empty):
                    _get(self._ends_of_turns, timeout=_AFTER_SIGNAL)
                    self.is_lost = False
                raise
        self.is_lost = False

    def interpose(self, function: Job) -> None:
        """Call a function that neither waits nor raises in this thread. Its job does not resume."""
        if threading.get_ident() == self._thread.ident:
            function()
        elif not self.is_lost:
            self.give_turn(_Interposed(function))

    def _wait_for_end_of_turn(self, may_take_long: Callable[[], bool]) -> None:
        seconds_left = THREAD_TIMEOUT
        while True:
            with suppress(Empty):
                _get(self._ends_of_turns, timeout=LOOK)
                return
            if is_suspended() or may_take_long():  # The former during an import.
                continue
            seconds_left -= LOOK
            frame = sys._current_frames()[self._thread.ident or 0]  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
            line = (frame.f_code, frame.f_lineno)
            if seconds_left < 0 or line in _blocked_at:
                _blocked_at.add(line)
                call = f"a function that blocks its thread for {THREAD_TIMEOUT:g} s"
                raise EscapedEffect(call, line_of(frame), _NEVER_SUSPENDED)

    def suspend(self) -> None:
        """End the turn, and wait for the next one. Only the job calls this."""
        self._ends_of_turns.put(None)
        while isinstance(turn := _get(self._turns), _Interposed):
            turn()
            self._ends_of_turns.put(None)
        if turn is None:
            self._turns.put(None)  # The loop of `_work` needs to see it too.
            raise RunEnded

    def close(self) -> None:
        """End the real thread. One whose job cannot be unwound stays suspended for good."""
        if self.is_lost:
            self._turns.put(None)
        elif not self.has_job:
            self._turns.put(None)
            with moved_to(None):
                self._join()

    def _work(self) -> None:
        while (job := _get(self._turns)) is not None:
            try:
                job()
            finally:
                del job  # Finalizers of what it holds must run within the turn.
                self.has_job = False
                self._ends_of_turns.put(None)


class BorrowedThread(LockstepThread):
    """A worker from outside of the simulation, which takes turns until it is closed.

    Args:
        submit: Lets the worker call a function.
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
        """Do not wait: the worker goes back to its own queue."""
