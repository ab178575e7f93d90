"""`DaemonThreads`: an executor that still works while the process exits, and never delays the exit.

`ThreadPoolExecutor` does neither. Before Python calls the functions of `atexit`, it waits for all
threads of these executors, and makes them refuse further work. So a graceful shutdown at exit could
run no handler, and a handler that hangs would keep the process alive. See `_python_exit` in:
https://github.com/python/cpython/blob/v3.14.8/Lib/concurrent/futures/thread.py

Invariant: a thread ends only with its executor, and not while it is idle. Otherwise an object that
belongs to one thread, such as a `sqlite3` connection, would break at a random moment.
"""

import weakref
from collections.abc import Callable
from concurrent.futures import Executor, Future
from contextvars import Context
from functools import partial
from queue import SimpleQueue
from threading import Thread
from typing import Any, Final, NamedTuple, final, override

from effactor._internal.shown_errors import get_logger
from effactor_interpreters.thread_basics import run_and_settle

_LOG: Final = get_logger("effactor.actor")


class _Job(NamedTuple):
    future: Future[Any]
    function: Callable[[], object]


@final
class DaemonThreads(Executor):
    """Up to *size* threads that are called *name*. Only one thread may submit jobs to them."""

    def __init__(self, size: int, name: str) -> None:
        self._size = size
        self._name = name
        self._threads: list[Thread] = []
        self._has_warned = False
        self._jobs: SimpleQueue[_Job | None] = SimpleQueue()  # None ends the threads
        self._unfinished: set[Future[Any]] = set()
        # The threads do not refer to this object. So they also end if its system is abandoned.
        self._end_threads = weakref.finalize(self, self._jobs.put, None)
        self._end_threads.atexit = False

    def start_thread(self) -> None:
        """Start one more thread.

        Raises:
            RuntimeError: If the operating system or Python refuses.
        """
        # Use an empty context, because the thread could inherit the caller's variables.
        work = partial(Context().run, run_jobs, self._jobs, self._unfinished)
        thread = Thread(target=work, name=self._name, daemon=True)
        thread.start()
        self._threads.append(thread)

    @override
    def submit[**P, A](self, fn: Callable[P, A], /, *args: P.args, **kwargs: P.kwargs) -> Future[A]:
        are_all_busy = len(self._unfinished) >= len(self._threads)
        if are_all_busy and len(self._threads) < self._size:
            self._grow()
        future: Future[A] = Future()
        self._unfinished.add(future)
        self._jobs.put(_Job(future, partial(fn, *args, **kwargs)))
        return future

    def _grow(self) -> None:
        try:
            self.start_thread()
        except RuntimeError as error:
            if not self._threads:
                raise
            if not self._has_warned:
                self._has_warned = True
                text = "%s cannot start another thread (%s), so calls wait for the %d that it has"
                _LOG.warning(text, self._name, error, len(self._threads))

    @override
    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """End the threads after their jobs."""
        if cancel_futures:
            for future in self._unfinished.copy():
                future.cancel()
        self._end_threads()
        if wait:
            for thread in self._threads:
                thread.join()


def run_jobs(jobs: SimpleQueue[_Job | None], unfinished: set[Future[Any]]) -> None:
    """Run jobs until the end. `awaited_threads.py` reads the variable `job` of this frame."""
    while (job := jobs.get()) is not None:
        if job.future.set_running_or_notify_cancel():
            # Count as free before anybody learns the outcome, or the next job would get a new
            # thread.
            run_and_settle(job.future, job.function, before_settling=unfinished.remove)
        else:
            unfinished.remove(job.future)
        del job  # an idle thread must not keep the last message and its reply alive
    jobs.put(None)  # for the next thread
