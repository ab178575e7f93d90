"""Fork a child, cut it off from the sockets, files and objects of its parent, and end it."""

import gc
import os
import signal
import stat
import sys
import warnings
from collections.abc import Callable, Iterator
from contextlib import suppress

# Bind these functions now, because a test may have mocked them when we need to end a process.
from os import _exit, kill, waitpid
from typing import Final

_FILES: Final = frozenset((stat.S_IFREG, stat.S_IFDIR, stat.S_IFCHR))


class ForkedChild:
    """A copy of this process that calls *serve*, and never returns into its parent's code."""

    def __init__(self, serve: Callable[[], None]) -> None:
        self._status: int | None = None
        with warnings.catch_warnings():
            # Python warns about forking a process with threads, which each worker of pytest-xdist
            # has. The child does not need those threads, because each simulation starts its own.
            warnings.simplefilter("ignore", DeprecationWarning)
            self._pid = os.fork()
        if not self._pid:
            try:
                serve()
            finally:
                _exit(0)

    def exit_status(self, *, waits: bool = False) -> int | None:
        """Return the child's exit status, or None while it runs."""
        if self._status is None:
            try:
                pid, status = waitpid(self._pid, 0 if waits else os.WNOHANG)
            except ChildProcessError:  # SIGCHLD is ignored, so the system has discarded the status
                self._status = 0
            else:
                self._status = os.waitstatus_to_exitcode(status) if pid else None
        return self._status

    def send_signal(self, number: int) -> None:
        if self._status is None:  # otherwise another process may have its id by now
            with suppress(ProcessLookupError):
                kill(self._pid, number)

    def stop(self) -> None:
        """Kill the child, and wait until it has exited."""
        self.send_signal(signal.SIGKILL)
        self.exit_status(waits=True)


def isolate_child(kept: set[int], *, may_change_files: bool) -> None:
    """Make this child harmless to its parent, and silent. Call this right after the fork.

    Args:
        kept: The file descriptors that the child needs to talk to its parent.
        may_change_files: If false, the files that the parent has open become read-only, except
            for logs and temporary files without a name.
    """
    # Never collect objects inherited from the parent: their finalizers might delete its files.
    gc.freeze()
    signal.set_wakeup_fd(-1)
    nowhere = os.open(os.devnull, os.O_RDWR)
    kinds = dict(_open_descriptors())
    for descriptor in kinds.keys() - kept:
        # Point the standard streams, and inherited sockets and pipes to /dev/null. Otherwise a
        # database driver could send a disconnect message, which would close the parent's
        # connection too.
        if descriptor in {0, 1, 2} or kinds[descriptor] not in _FILES:
            os.dup2(nowhere, descriptor)
        elif kinds[descriptor] == stat.S_IFREG:
            _reopen(descriptor, may_change=may_change_files)
    _replaced_streams.extend((sys.stdout, sys.stderr))
    sys.stdout = sys.stderr = os.fdopen(nowhere, "w", encoding="utf-8", errors="replace")


_replaced_streams: Final[list[object]] = []
"""Keeps the parent's streams alive, because their finalizers would flush the parent's output."""


def _open_descriptors() -> Iterator[tuple[int, int]]:
    """Yield each open file descriptor with its file type, such as `stat.S_IFREG`."""
    for descriptor in map(int, os.listdir("/dev/fd")):  # noqa: PTH208 - only the names count
        with suppress(OSError):  # the descriptor that `listdir` itself used is already closed
            yield descriptor, stat.S_IFMT(os.fstat(descriptor).st_mode)


def _reopen(descriptor: int, *, may_change: bool) -> None:
    """Reopen an inherited file under the same descriptor number.

    Otherwise the child would share the parent's file position, and keep the parent's file lock
    alive.
    """
    import fcntl  # Windows has no `fcntl`, and this module must be importable there

    with suppress(OSError):  # reopening fails if the file's permissions have changed
        flags = fcntl.fcntl(descriptor, fcntl.F_GETFL)
        is_writable = may_change or flags & os.O_APPEND or not os.fstat(descriptor).st_nlink
        access = flags & os.O_ACCMODE if is_writable else os.O_RDONLY
        own = os.open(f"/dev/fd/{descriptor}", access | os.O_APPEND)
        os.lseek(own, os.lseek(descriptor, 0, os.SEEK_CUR), os.SEEK_SET)
        os.dup2(own, descriptor)
        os.close(own)
