"""`ChildProcess`: a forked copy of pytest's process that does work and reports over a pipe.

Resending a request changes more than rows: it also affects rate limiters, caches, counters, and the
calls that a mock records. In a child process, none of that reaches a later test or run. The child
also preserves the mocks and settings from the time of the fork, while it waits for the test to end.

Invariants:

* The child never returns into pytest, runs none of the parent's finalizers, and prints nothing.
* It cannot reach the parent's sockets, pipes or event loops, not even from C. It keeps no file lock
  alive.
* When `close` returns, the child has exited, so it cannot send any more statements.

Rejected: racing in pytest's own process, with a different client address for each request. That
only helps against one kind of rate limiter.
"""

import os
import pickle
import signal
import sys
import threading
import traceback
import warnings
from collections.abc import Callable, Generator, Iterator
from contextlib import suppress
from functools import partial
from itertools import count
from math import ceil
from multiprocessing import Pipe

# Bind this function now, because a test may have mocked it when we need to stop a child.
from time import sleep
from typing import TYPE_CHECKING, Any, Final, override
from weakref import WeakValueDictionary

from effactor._internal.context_managers import contextmanager
from effactor_interpreters.hosts.exit_status import describe_exit
from effactor_interpreters.simulation.internals.forking import ForkedChild, isolate_child
from effactor_interpreters.testing.races.comparing.blocked_sockets import real_sockets

if TYPE_CHECKING:
    from multiprocessing.connection import Connection


_GRACE_SHARE = 0.05
"""The time between sending SIGTERM to a child and killing it, as a fraction of its `timeout`.

A grandchild has a shorter timeout, and therefore a shorter grace period. So the child has time to
kill the grandchild before we kill the child.
"""

_NO_MORE_JOBS = b""
"""The message that ends an idle child.

SIGTERM is not enough for that. Python runs a handler some time after its signal, and a child that
begins to read its pipe in between would wait out its grace period. That happens often if a thread
other than the main thread has forked, as under Starlette's `TestClient`.
"""

_POLL_INTERVAL = 0.005
"""Seconds between checks of whether a child that has closed its pipe has exited."""

_TICK_INTERVAL = 1.0
"""The maximum number of seconds between two calls of the `tick` that `ChildProcess.run` takes."""

# These libraries detect a fork, and end the process on purpose. See the warning at
# https://docs.python.org/3/library/os.html#os.fork and, for the three variables,
# https://docs.python.org/3/library/urllib.request.html
# https://github.com/rails/rails/issues/38560
_MACOS_ADVICE = (
    "on macOS, a known cause is that system libraries crash in a forked process, for example when "
    "they look up proxies or Kerberos credentials; start pytest with no_proxy='*' "
    "PGGSSENCMODE=disable OBJC_DISABLE_INITIALIZE_FORK_SAFETY=YES, or in a Linux container"
)


class Inherited[Given]:
    """Lets us pass an unpicklable value, such as a web application, to a forked child.

    Only an id is pickled. The child uses the id to find the copy that it inherited, so it must have
    been forked after this object was created.
    """

    def __init__(self, value: Given) -> None:
        self.value: Given = value
        self._number = next(_numbers)
        _inherited[self._number] = self

    @override
    def __reduce__(self) -> tuple[Callable[[int], object], tuple[int]]:
        return _inherited_with, (self._number,)


_numbers: Final = count()
_inherited: Final[WeakValueDictionary[int, Inherited[Any]]] = WeakValueDictionary()


def _inherited_with(number: int) -> object:
    return _inherited[number]


class ChildFailed(Exception):
    """The child process raised an exception, died, or stopped responding."""


class _End:
    """The child's last message for a job. *problem* describes an error, or is "" on success."""

    def __init__(self, problem: str) -> None:
        self.problem = problem


class ChildProcess[Given, Message]:
    """A child process that is forked immediately, and then waits for calls to `run`.

    Args:
        work: The function that the child calls for each `run`. It receives the argument of `run`,
            and a function that sends a message to the parent.
        timeout: If the child sends no message for this many seconds, we assume that it hangs.
    """

    def __init__(
        self, work: Callable[[Given, Callable[[Message], None]], None], timeout: float
    ) -> None:
        self._timeout = timeout
        with real_sockets():
            self._pipe, theirs = Pipe()
        with theirs, uninterrupted():
            self._child = ForkedChild(partial(_serve, theirs, work))
        with suppress(EOFError, OSError):  # if the child has died, `run` will report it
            if self._pipe.poll(timeout):
                # This message means that the child has released its inherited sockets and file
                # locks.
                self._pipe.recv()

    def run(self, given: Given, tick: Callable[[], None] = lambda: None) -> Iterator[Message]:
        """Send *given* to the child's work function, and yield the messages that come back.

        *tick* is called every second while we wait, so that the caller can show its progress.

        Raises:
            ChildFailed: If the work raises, or the process dies or hangs.
        """
        try:
            # If `send` fails, its traceback keeps a buffer whose collection prints a `BufferError`.
            self._pipe.send_bytes(pickle.dumps(given))
            while self._wait_for_message(tick):
                message: Message | _End = self._pipe.recv()
                if not isinstance(message, _End):
                    yield message
                elif message.problem:
                    raise ChildFailed(message.problem)
                else:
                    return
        except EOFError, OSError:
            raise ChildFailed(self._describe_end()) from None
        seconds = f"{self._timeout:g} s"
        raise ChildFailed(
            f"a request that was sent again did not end within {seconds}; look for an endless "
            "loop, or for a wait in C code"
        )

    def _wait_for_message(self, tick: Callable[[], None]) -> bool:
        """Return whether a message has arrived before the timeout."""
        ticks = ceil(self._timeout / _TICK_INTERVAL)
        for _ in range(ticks):
            tick()
            if self._pipe.poll(self._timeout / ticks):
                return True
        return False

    def _describe_end(self) -> str:
        """Say how the child has ended, after its pipe has broken."""
        subject = "the process that sent requests again"
        status = self._wait_for_exit()
        if status is None:
            return f"{subject} no longer answers"
        text = f"{subject} has died: it {describe_exit(status)}"
        if status < 0 and sys.platform == "darwin":
            return f"{text}; {_MACOS_ADVICE}"
        return text

    def _wait_for_exit(self) -> int | None:
        """Return the child's exit status, or None if it still runs after the grace period."""
        for _ in range(ceil(self._timeout * _GRACE_SHARE / _POLL_INTERVAL)):
            if self._child.exit_status() is not None:
                break
            sleep(_POLL_INTERVAL)
        return self._child.exit_status()

    def close(self) -> None:
        """Terminate the child process, and wait until it has exited.

        The child gets a short grace period to stop its own child and close its connections.
        """
        self._child.send_signal(signal.SIGTERM)
        # Reading fails once the child has exited, which may happen in the middle of a message.
        with suppress(EOFError, OSError):
            self._pipe.send_bytes(_NO_MORE_JOBS)
            while self._pipe.poll(self._timeout * _GRACE_SHARE):
                self._pipe.recv_bytes()
        self._child.stop()
        self._pipe.close()


def _serve[Given, Message](
    pipe: Connection, work: Callable[[Given, Callable[[Message], None]], None]
) -> None:
    try:
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent decides when the child ends
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        isolate_child({pipe.fileno()}, may_change_files=True)
        pipe.send(None)
        warnings.simplefilter("ignore")
        while (job := pipe.recv_bytes()) != _NO_MORE_JOBS:
            given = pickle.loads(job)  # noqa: S301 - it comes from our own parent
            pipe.send(_end_of(partial(work, given, pipe.send)))
    finally:
        os._exit(0)


def _end_of(work: Callable[[], None]) -> _End:
    try:
        work()
    except Exception:
        return _End(f"effactor has failed:\n{traceback.format_exc()}")
    return _End("")


@contextmanager
def uninterrupted() -> Generator[None]:
    """Defer Ctrl-C until the end of the block."""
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
