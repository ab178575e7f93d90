"""`LeaseThread`: the thread that renews a lease on Postgres, and watches the worker's event loop.

Invariants:

* The thread has an event loop and a connection of its own, so a blocked worker loop does not delay
  it. Only if the server refuses that connection, it borrows from the worker's pool and loop.
* It runs no code of the user's. A log handler may be what blocks, so a short-lived thread logs.
* Each line of a block is reported once, while it blocks. After `_LEASES_BEFORE_HANG` leases a block
  counts as a hang, and the lease ends. Otherwise one step that never returns would keep all runs of
  its worker.
* We measure a block by counting our own checks, so a pause of the whole process is no block.
* The thread ends after `stop`, or when the worker's loop is closed. It delays no exit.

No thread can help while C code holds the GIL. That counts as a pause of the process.

Rejected:

* A process for renewals. It would survive the GIL, but would also renew for a paused worker.
* All database work in this thread. Transactions are generators that use the objects of the loop.
"""

import asyncio
import logging
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import partial
from traceback import FrameSummary, format_list, walk_stack
from typing import Any, Final, final, override

from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.storage.django_databases import where_to_set_option
from effactor_interpreters.storage.postgres.database import PostgresDatabase, ServerIsFull
from effactor_interpreters.storage.transactions import Transaction, execute
from effactor_interpreters.thread_basics import start_thread_with_loop

_Lines = tuple[tuple[str, int | None], ...]  # the file and the line number of each frame of a stack

THREAD_NAME: Final = "effactor-lease"

_CHECKS_PER_LEASE: Final = 10
_CHECKS_BEFORE_WARNING: Final = 3
_LEASES_BEFORE_HANG: Final = 30

_ADVICE: Final = (
    "run blocking code with free_thread in a workflow, and with asyncio.to_thread elsewhere; put "
    "a slow log handler behind a logging.handlers.QueueHandler; the loop is at:\n%s"
)
_IS_BLOCKED: Final = (
    "the event loop of this replica has been blocked for %g s, so all its runs wait; it keeps "
    "them for up to %g s; " + _ADVICE
)
_HANGS: Final = (
    "the event loop of this replica has been blocked for %g s, so it leaves its runs to other "
    "replicas; restart this process; " + _ADVICE
)
_STOOD_STILL: Final = (
    "this whole process has stood still for %.1f s, and could not renew its lease of %g s "
    "meanwhile: it was paused or short of processor time, or C code held the GIL; run such code "
    "in another process, or raise lease=%s"
)


@final
class LeaseThread:
    """A thread for one lease of *seconds*, from `start` until `stop`."""

    _worker_loop: asyncio.AbstractEventLoop
    _worker_thread: int

    def __init__(self, database: PostgresDatabase, seconds: float) -> None:
        self._database = database
        self._seconds = seconds
        self._pool = database.new_reserved_pool()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._is_stopped = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []  # a loop holds its tasks only weakly

    # ------------------------------------------------------------ called on the worker's loop

    async def start(self, on_hang: Callable[[], None]) -> None:
        """Start the thread, and open its connection. The thread calls *on_hang*.

        Raises:
            StoreFailed: If the server has no room for that connection and one of the pool's.
        """
        self._worker_loop = asyncio.get_running_loop()
        self._worker_thread = threading.get_ident()
        loop = self._loop = asyncio.new_event_loop()
        start_thread_with_loop(THREAD_NAME, partial(self._serve, on_hang), lambda: loop)
        ping = partial(execute, "SELECT 1")
        connect = partial(self._database.write_on, self._pool, ping, is_one_statement=True)
        try:
            await self.run(connect(waits_for_room=False))
        except ServerIsFull:
            pass
        else:
            return
        # Our own pool may have filled the server, and would keep its connections for minutes.
        self._database.replace_connections()
        await self.run(connect(waits_for_room=True))
        await self._database.read(ping)

    async def run[A](self, work: Coroutine[Any, Any, A]) -> A:
        """Await *work* in the thread."""
        assert self._loop is not None
        return await _await_on(self._loop, work)

    def stop(self) -> None:
        """Let the thread cancel its tasks, close its connection, and end. This does not wait."""
        if self._loop is not None:
            _call_soon_on(self._loop, self._is_stopped.set)

    # ------------------------------------------------------------ called in the thread

    def spawn(self, work: Coroutine[Any, Any, None]) -> None:
        """Run *work* in the background until `stop`."""
        task = asyncio.create_task(work)
        task.add_done_callback(_report_defect)
        self._tasks.append(task)

    async def write[A](
        self, make: Callable[[], Transaction[A]], *, is_one_statement: bool = False
    ) -> A:
        """Run a transaction that is safe to repeat."""
        with suppress(ServerIsFull):
            return await self._database.write_on(
                self._pool, make, is_one_statement=is_one_statement, waits_for_room=False
            )
        borrow = self._database.write(make, is_one_statement=is_one_statement, is_repeatable=True)
        return await _await_on(self._worker_loop, borrow)

    def call_on_worker_loop(self, callback: Callable[[], None]) -> None:
        """Schedule *callback*, unless the worker's loop is closed. Any thread may call this."""
        if self._loop is not None:
            _call_soon_on(self._worker_loop, callback)

    async def _serve(self, on_hang: Callable[[], None]) -> None:
        self.spawn(self._watch(on_hang))
        await self._is_stopped.wait()
        self._pool.close()
        while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)

    async def _watch(self, on_hang: Callable[[], None]) -> None:
        """Send the worker's loop one callback at a time, and count the checks until it has run."""
        pause = self._seconds / _CHECKS_PER_LEASE
        hang_seconds = self._seconds * _LEASES_BEFORE_HANG
        checks_before_hang = _CHECKS_PER_LEASE * _LEASES_BEFORE_HANG
        has_turned = threading.Event()
        self.call_on_worker_loop(has_turned.set)
        block = _Block()
        while not self._worker_loop.is_closed():
            await self._sleep_and_report_standstill(pause)
            if has_turned.is_set():
                has_turned.clear()
                self.call_on_worker_loop(has_turned.set)
                block = _Block()
                continue
            stack = _Stack(self._worker_thread)
            needs_warning = block.add_check(stack.lines)
            if block.checks == checks_before_hang:
                _log(logging.ERROR, _HANGS, hang_seconds, stack)
                on_hang()
            elif needs_warning and block.checks < checks_before_hang:
                _log(logging.WARNING, _IS_BLOCKED, block.checks * pause, hang_seconds, stack)
        self._is_stopped.set()

    async def _sleep_and_report_standstill(self, pause: float) -> None:
        due = time.monotonic() + pause
        try:
            await asyncio.sleep(pause)
        finally:  # the worker may notice first that its lease has expired, and stop this thread
            delay = time.monotonic() - due
            if delay >= pause * _CHECKS_BEFORE_WARNING:
                _log(logging.WARNING, _STOOD_STILL, delay, self._seconds, where_to_set_option())


@final
class _Block:
    """The checks since the last turn of the worker's loop."""

    def __init__(self) -> None:
        self.checks = 0
        self._latest: deque[_Lines] = deque(maxlen=_CHECKS_BEFORE_WARNING)
        self._reported: set[_Lines] = set()

    def add_check(self, lines: _Lines) -> bool:
        """Count a check that found the loop at *lines*, and return whether to warn of them.

        The first warning names whatever runs. A further one needs a new place at which the loop
        stays just as long, so code that computes for minutes does not flood the log.
        """
        self.checks += 1
        self._latest.append(lines)
        has_stayed = self._latest.count(lines) == _CHECKS_BEFORE_WARNING
        if self.checks == _CHECKS_BEFORE_WARNING or (has_stayed and lines not in self._reported):
            self._reported.add(lines)
            return True
        return False


@final
class _Stack:
    """The stack that a thread has now. Its source lines are read only when it is printed."""

    def __init__(self, thread: int) -> None:
        # This function is documented despite its underscore:
        # https://docs.python.org/3/library/sys.html#sys._current_frames
        innermost = sys._current_frames().get(thread)
        frames = [] if innermost is None else list(walk_stack(innermost))
        self._frames = [
            FrameSummary(frame.f_code.co_filename, line, frame.f_code.co_name, lookup_line=False)
            for frame, line in reversed(frames)
        ]
        self.lines: Final[_Lines] = tuple((each.filename, each.lineno) for each in self._frames)

    @override
    def __str__(self) -> str:
        return "".join(format_list(self._frames)).rstrip() or "no line: its thread has ended"


async def _await_on[A](loop: asyncio.AbstractEventLoop, work: Coroutine[Any, Any, A]) -> A:
    return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(work, loop))


def _call_soon_on(loop: asyncio.AbstractEventLoop, callback: Callable[[], None]) -> None:
    with suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(callback)


def _report_defect(task: asyncio.Task[None]) -> None:
    if not task.cancelled() and (error := task.exception()) is not None:
        _log(logging.ERROR, "the thread that renews this replica's lease has failed", error=error)


def _log(level: int, text: str, *values: object, error: BaseException | None = None) -> None:
    def log() -> None:
        LOG.log(level, text, *values, exc_info=error)

    with suppress(RuntimeError):  # the process is exiting, or can have no more threads
        threading.Thread(target=log, name=f"{THREAD_NAME}-log", daemon=True).start()
