"""Watches the event loop of a replica from its `LeaseThread`, and reports when it is blocked.

The thread needs a connection. If its connection breaks during a block, and Postgres is too full for
a new one, the worker loses its runs after one lease.

If the loop is blocked again and again without a pause, the worker keeps its runs, but calls such as
`start` cannot succeed until the loop is quicker.

Invariants:

* Each line of a block is reported once, while it blocks. After `_LEASES_BEFORE_HANG` leases a block
  counts as a hang, and the lease ends. Otherwise one step that never returns would keep all runs of
  its worker.
* We measure a block by counting our own checks, so a pause of the whole process is no block.
"""

import asyncio
import logging
import sys
import threading
import time
from collections import deque
from collections.abc import Callable
from traceback import FrameSummary, format_list, walk_stack
from typing import Final, final, override

from effactor_interpreters.storage.django_databases import where_to_set_option
from effactor_interpreters.storage.lease_thread import LeaseThread

_Lines = tuple[tuple[str, int | None], ...]  # the file and the line number of each frame of a stack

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


async def watch_worker_loop(thread: LeaseThread, lease: float, on_hang: Callable[[], None]) -> None:
    """Send the worker's loop one callback at a time, and count the checks until it has run.

    This runs in *thread*, and returns when the worker's loop is closed. *lease* is in seconds.
    """
    pause = lease / _CHECKS_PER_LEASE
    hang_seconds = lease * _LEASES_BEFORE_HANG
    checks_before_hang = _CHECKS_PER_LEASE * _LEASES_BEFORE_HANG
    has_turned = threading.Event()
    thread.call_on_worker_loop(has_turned.set)
    block = _Block()
    while not thread.worker_loop.is_closed():
        await _sleep_and_report_standstill(thread, lease, pause)
        if has_turned.is_set():
            has_turned.clear()
            thread.call_on_worker_loop(has_turned.set)
            block = _Block()
            continue
        stack = _Stack(thread.worker_thread)
        needs_warning = block.add_check(stack.lines)
        if block.checks == checks_before_hang:
            thread.log(logging.ERROR, _HANGS, hang_seconds, stack)
            on_hang()
        elif needs_warning and block.checks < checks_before_hang:
            thread.log(logging.WARNING, _IS_BLOCKED, block.checks * pause, hang_seconds, stack)


async def _sleep_and_report_standstill(thread: LeaseThread, lease: float, pause: float) -> None:
    due = time.monotonic() + pause
    try:
        await asyncio.sleep(pause)
    finally:  # the worker may notice first that its lease has expired, and stop this thread
        delay = time.monotonic() - due
        if delay >= pause * _CHECKS_BEFORE_WARNING:
            thread.log(logging.WARNING, _STOOD_STILL, delay, lease, where_to_set_option())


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
