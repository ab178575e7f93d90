"""`ChildProcess`: a copy of this process, which does some work and reports by a pipe.

Requests that are sent again change more than rows: rate limiters, caches, counters, and the calls
that a mock has recorded. In a copy of the process, none of that reaches a later test. The copy also
keeps the fixtures of a test alive while it waits for the rollback of that test's transaction.

Invariants:

* The child never returns into pytest, runs no finalizer of the parent, and prints nothing.
* It cannot reach a socket, a pipe or an event loop of the parent, not even from C.
* When `close` returns, the child has ended, and so has sent its last statement.

Rejected: racing in pytest's own process, with another client address for each request. That only
helps against one kind of rate limiter.
"""

from __future__ import annotations

import gc
import logging
import os
import signal
import stat
import threading
import traceback
import warnings
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout, suppress
from multiprocessing import Pipe
from typing import TYPE_CHECKING, Generic, TypeVar

if TYPE_CHECKING:
    from multiprocessing.connection import Connection

Given = TypeVar("Given")
Message = TypeVar("Message")

_SILENCE = 120.0
"""Seconds without a message after which the child is taken to hang."""

_GRACE_PERIOD = 10.0
"""Seconds in which it may close its connections, before it is killed."""

_FILES = frozenset((stat.S_IFREG, stat.S_IFDIR, stat.S_IFCHR))


class ChildFailed(Exception):
    """The child has ended early, or hangs."""


class _End:
    """The last message. *problem* is empty if the work is done."""

    def __init__(self, problem: str) -> None:
        self.problem = problem


class ChildProcess(Generic[Given, Message]):
    """Forks at once. *work* begins with `run`; it gets what that is given, and sends messages."""

    def __init__(self, work: Callable[[Given, Callable[[Message], None]], None]) -> None:
        self._pipe, theirs = Pipe()
        with theirs, uninterrupted(), warnings.catch_warnings():
            # The child has none of the other threads, and the simulator gives it new ones.
            warnings.simplefilter("ignore", DeprecationWarning)
            self._pid = os.fork()
            if not self._pid:
                try:
                    _serve(theirs, work)
                finally:
                    os._exit(0)  # if the one SIGTERM has come just before the exit in `_serve`

    def run(self, given: Given) -> Iterator[Message]:
        """Begin the work, and yield its messages.

        Raises:
            ChildFailed: If the work raises, or the process dies or hangs.
        """
        try:
            self._pipe.send(given)
            while self._pipe.poll(_SILENCE):
                message: Message | _End = self._pipe.recv()
                if not isinstance(message, _End):
                    yield message
                elif message.problem:
                    raise ChildFailed(message.problem)
                else:
                    return
        except (EOFError, OSError):
            raise ChildFailed("the process that sent requests again has died") from None
        raise ChildFailed(f"a request that was sent again did not end within {_SILENCE:g} s")

    def close(self) -> list[object]:
        """End it, and wait for that. Return the messages that nobody has read."""
        unread: list[object] = []
        os.kill(self._pid, signal.SIGTERM)
        with suppress(Exception):  # the end of the pipe, also in the middle of a message
            while self._pipe.poll(_GRACE_PERIOD):
                unread.append(self._pipe.recv())
        os.kill(self._pid, signal.SIGKILL)
        os.waitpid(self._pid, 0)
        self._pipe.close()
        return unread


def _serve(pipe: Connection, work: Callable[[Given, Callable[[Message], None]], None]) -> None:
    try:
        gc.freeze()  # a finalizer of the parent's garbage might delete a file
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent decides when the child ends
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        signal.set_wakeup_fd(-1)
        nowhere = os.open(os.devnull, os.O_RDWR)
        for descriptor in {1, 2, *_shared_channels()} - {pipe.fileno()}:
            os.dup2(nowhere, descriptor)
        logging.disable()
        warnings.simplefilter("ignore")
        with redirect_stdout(os.fdopen(nowhere, "w")) as text, redirect_stderr(text):
            work(pipe.recv(), pipe.send)
        pipe.send(_End(""))
    except Exception:
        pipe.send(_End(f"effactor has failed:\n{traceback.format_exc()}"))
    finally:
        os._exit(0)


def _shared_channels() -> Iterator[int]:
    """List the open sockets, pipes and selectors.

    A driver that closes such a connection says goodbye to the server, which ends it for the parent.
    """
    for descriptor in map(int, os.listdir("/dev/fd")):  # noqa: PTH208 - only the names count
        with suppress(OSError):  # that of the listing itself
            if stat.S_IFMT(os.fstat(descriptor).st_mode) not in _FILES:
                yield descriptor


@contextmanager
def uninterrupted() -> Generator[None]:
    """Let Ctrl-C wait until the end of the block."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    received: list[int] = []
    before = signal.signal(signal.SIGINT, lambda number, _: received.append(number))
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)
    if received:
        raise KeyboardInterrupt
