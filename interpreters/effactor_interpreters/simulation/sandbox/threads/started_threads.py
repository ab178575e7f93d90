"""Simulate `threading.Thread` as a thread pool that runs a single call.

This sets private attributes of a thread, which `install` checks. We need them until `Thread` has a
public way to run on a thread that it has not started itself:
https://github.com/python/cpython/blob/v3.14.0/Lib/threading.py

Invariants:

* The new thread may run before `start` returns, and by default does. The real `start` waits until
  the thread has begun, which then has the GIL.
* An uncaught exception in a thread fails the run, like an exception in a task that nobody awaits.
* After the run, the real `join` and `is_alive` see the thread as finished. A library may keep the
  thread, and join it in a finalizer.
"""

import re
import sys
import threading
from contextvars import Context, copy_context
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from effactor._internal.private_names import PYTHON, Defined, PrivateNames, Used
from effactor_interpreters.simulation.sandbox.call_sites import is_called_by_library
from effactor_interpreters.simulation.sandbox.threads.calls import SimulatedPool, ThreadWait
from effactor_interpreters.simulation.sandbox.threads.handover import LockstepThread, RunEnded
from effactor_interpreters.simulation.sandbox.threads.scheduler import (
    SimulatedThreads,
    current_threads,
)

if TYPE_CHECKING:
    from effactor_interpreters.simulation.internals.patches import Patches

_THREADING: Final = PrivateNames(
    "the simulator",
    PYTHON,
    Defined("threading", "_active"),
    Used("threading:Thread", "_context"),
    Used("threading:Thread", "_ident"),
    Used("threading:Thread", "_native_id"),
    Used("threading:Thread", "_started"),
    Used("threading:Thread", "_target"),
    Used("threading:Thread", "_os_thread_handle"),
)


type AnyThread = Any
"""A `Thread`. Its private attributes have no types."""

_BY_IDENT: Final[dict[int, threading.Thread]] = vars(threading).get("_active", {})
"""The table of running threads that `threading.current_thread` uses."""

_DEFAULT_NAME: Final = re.compile(r"Thread-\d+( \(.*\))?")
"""The names that Python gives to threads without a name, such as `Thread-3 (work)`."""

_COUNTER: Final = re.compile(r"[-_ ]\d+$")


class _EndedHandle:
    """A fake `_ThreadHandle` that reports the thread as finished."""

    def is_done(self) -> bool:
        return True

    def join(self, _timeout: float | None = None) -> None:
        pass


def _mark_as_used(thread: AnyThread) -> None:
    """Make the unpatched `Thread` methods treat *thread* as started and finished."""
    thread._started.set()
    thread._os_thread_handle = _EndedHandle()


def start(threads: SimulatedThreads, thread: AnyThread) -> None:
    """Simulate `Thread.start`."""
    if thread._started.is_set():
        raise RuntimeError("threads can only be started once")
    _mark_as_used(thread)
    if threads.has_ended:
        return
    if thread._context is None:
        thread._context = copy_context() if sys.flags.thread_inherit_context else Context()
    real = LockstepThread(thread.name, threads.current_process())
    pool = threads.pools[thread] = SimulatedPool(thread.name, 1, threads=[real])
    thread._ident = real.ident
    # A `threading.Timer` stores its target in `function`.
    function = thread._target or getattr(thread, "function", None)
    job = partial(_run, threads, thread, pool)
    threads.submit(pool, job, function=function, thread_name=_given_name(thread), is_apart=True)
    if pool.calls:
        threads.let_new_thread_run(pool.calls[0])


def _given_name(thread: threading.Thread) -> str:
    """Return the name that the program has set for a thread that it starts now, or ""."""
    if _DEFAULT_NAME.fullmatch(thread.name):
        return ""
    if is_called_by_library():
        # A library such as Pykka counts its threads through all runs, as in `Stock-4711`. Reports
        # number the threads of one run instead, so that a replay shows the same `Stock#1`.
        return _COUNTER.sub("", thread.name)
    return thread.name


def _run(threads: SimulatedThreads, thread: AnyThread, pool: SimulatedPool) -> None:
    real = _BY_IDENT[thread.ident]
    _BY_IDENT[thread.ident] = thread
    thread._native_id = real.native_id
    try:
        thread._context.run(thread.run)
    except SystemExit, RunEnded:
        pass
    except BaseException as error:
        threads.record_uncaught_error(error)
    finally:
        _BY_IDENT[thread.ident] = real
    # End the real thread too, so that a thread-local connection is freed and releases its locks.
    threads.send(lambda: pool.threads.pop().close())


def install(patches: Patches) -> None:
    """Patch `Thread.join` and `Thread.is_alive` to work with simulated threads."""
    _THREADING.check()
    real_join = threading.Thread.join
    real_is_alive = threading.Thread.is_alive

    def join(
        threads: SimulatedThreads, thread: threading.Thread, timeout: float | None = None
    ) -> None:
        pool = threads.pools.get(thread)
        if pool is None or thread is threading.current_thread():
            real_join(thread, timeout)
        elif pool.calls:
            threads.wait(
                ThreadWait("Thread.join", lambda: not pool.calls, timeout, is_transport=True)
            )

    def is_alive(threads: SimulatedThreads, thread: threading.Thread) -> bool:
        pool = threads.pools.get(thread)
        if pool is None:
            return real_is_alive(thread)
        if pool.calls:
            threads.poll("Thread.is_alive")
        return bool(pool.calls)

    patches.put_inside(current_threads, threading.Thread, "join", join)
    patches.put_inside(current_threads, threading.Thread, "is_alive", is_alive)
