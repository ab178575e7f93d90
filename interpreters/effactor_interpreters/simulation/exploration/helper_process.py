"""`HelperProcess`: a forked copy of this process, which sends us the items of an iterator.

We fork, because a scenario may be a closure, and may rely on mocks and on pytest's fixtures. So
the start method of `multiprocessing` does not matter.

Invariants:

* A helper never returns into its parent's code, runs none of its finalizers, and prints nothing.
* A helper ends with its parent, even if the parent is killed while a run of the helper hangs.
* A helper never ends by itself. So if it has ended, something is wrong, and we raise.

Rejected: `multiprocessing.Process`. Its children outlive a killed parent, and the workers of a
pool cannot start any.
"""

import _thread
import os
import pickle
import signal
import sys
import traceback
from collections.abc import Iterator
from contextlib import ExitStack

# Bind these functions now, because a test may have mocked them when we need to end a process.
from os import _exit, read
from typing import BinaryIO, NamedTuple, NoReturn

from effactor_interpreters.hosts.exit_status import describe_exit
from effactor_interpreters.simulation.internals.forking import ForkedChild, isolate_child


class _Crash(NamedTuple):
    """A helper's last message, if its iterator has raised an exception."""

    traceback: str


class HelperProcess[Item]:
    """A child process that works through *items*, as far ahead of us as its pipe allows.

    Args:
        items: A generator that has not begun. Only the child runs it.
        ending: Gets the callbacks that kill the child and wait for it.

    Raises:
        ChildProcessError: If the system refuses another process.
    """

    def __init__(self, items: Iterator[Item], ending: ExitStack) -> None:
        # Defer signals, so that none arrives between the fork and the registration of `stop`, or
        # in a child that still has the handlers of its parent.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
        try:
            with ExitStack() as childs_ends:
                self._results, sender = _pipe(ending, childs_ends)
                # Nobody writes to this pipe. The child reads from it to learn of our end.
                lifeline, _ = _pipe(childs_ends, ending)
                self._child = ForkedChild(lambda: _serve(items, sender, lifeline.fileno(), mask))
                ending.callback(self._child.stop)
        except OSError as error:
            raise ChildProcessError(
                f"cannot start a process for the search: {error.strerror}; use fewer processes"
            ) from None
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def receive(self) -> Item:
        """Wait for the next item. Raise `ChildProcessError` if the child has died or crashed."""
        try:
            item: Item | _Crash = pickle.load(self._results)  # noqa: S301 - from our own child
        except EOFError, pickle.UnpicklingError:
            self._child.stop()
            raise self._loss() from None
        if isinstance(item, _Crash):
            raise ChildProcessError(
                f"a process of the search has failed; try with one process\n{item.traceback}"
            )
        return item

    def check_alive(self) -> None:
        """Raise `ChildProcessError` if the child has died."""
        if self._child.exit_status() is not None:
            raise self._loss()

    def _loss(self) -> ChildProcessError:
        end = describe_exit(self._child.exit_status() or 0)
        return ChildProcessError(
            f"a process of the search {end}, so the search has no result; start it again, or use "
            "one process"
        )


def _pipe(closes_reader: ExitStack, closes_writer: ExitStack) -> tuple[BinaryIO, BinaryIO]:
    reader, writer = os.pipe()
    return (
        closes_reader.enter_context(os.fdopen(reader, "rb")),
        closes_writer.enter_context(os.fdopen(writer, "wb")),
    )


def _serve(
    items: Iterator[object], sender: BinaryIO, lifeline: int, mask: set[int | signal.Signals]
) -> NoReturn:
    """Send the *items* to the parent, and then wait to be killed."""

    def send(item: object) -> None:
        sender.write(pickle.dumps(item))
        sender.flush()

    try:
        isolate_child({sender.fileno(), lifeline}, may_change_files=False)
        # Unlike a `Thread`, this one is not in `threading.enumerate`, where a run could see it.
        _thread.start_new_thread(_exit_with_parent, (lifeline,))
        for number in signal.valid_signals():
            if callable(signal.getsignal(number)):
                signal.signal(number, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        sys.breakpointhook = lambda *_args, **_kwargs: None  # nobody would see the prompt
        for item in items:
            send(item)
        _exit_with_parent(lifeline)
    except BaseException:
        send(_Crash(traceback.format_exc()))
    finally:
        _exit(1)


def _exit_with_parent(lifeline: int) -> NoReturn:
    try:
        read(lifeline, 1)
    finally:
        _exit(1)
