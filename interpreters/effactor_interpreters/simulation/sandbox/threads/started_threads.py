"""`threading.Thread` in a simulation: a pool with one call.

This sets private attributes of a thread, which `install` checks.

Invariants:

* An exception that ends a thread is a finding, like that of a task which nobody awaits.
* After its run, a thread is one that has ended, also for the real `join` and `is_alive`. A library
  may keep it, and join it in a finalizer.
"""

# ruff: noqa: SLF001 - a thread has no public way to be run by somebody else

from __future__ import annotations

import sys
import threading
from functools import partial
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from effactor._internal.private_names import PYTHON, Defined, PrivateNames, Used
from effactor_interpreters.simulation.sandbox.threads.calls import SimulatedPool, ThreadWait
from effactor_interpreters.simulation.sandbox.threads.handover import LockstepThread, RunEnded
from effactor_interpreters.simulation.sandbox.threads.scheduler import current_threads

if TYPE_CHECKING:
    from effactor_interpreters.simulation.internals.patches import Patches
    from effactor_interpreters.simulation.sandbox.threads.scheduler import SimulatedThreads

# By this a thread knows that it has ended.
if sys.version_info >= (3, 14):
    _END = "_os_thread_handle"
elif sys.version_info >= (3, 13):
    _END = "_handle"
else:
    _END = "_is_stopped"
_THREADING: Final = PrivateNames(
    "the simulator",
    PYTHON,
    Defined("threading", "_active"),
    Used("threading:Thread", "_ident"),
    Used("threading:Thread", "_native_id"),
    Used("threading:Thread", "_started"),
    Used("threading:Thread", "_target"),
    Used("threading:Thread", _END),
)


AnyThread: TypeAlias = Any
"""A `Thread`. Its private attributes have no types, and depend on the version of Python."""

_BY_IDENT: Final[dict[int, threading.Thread]] = vars(threading).get("_active", {})
"""The table in which `current_thread` looks."""


class _EndedHandle:
    """Stands for the handle of a thread that has ended, from Python 3.13 on."""

    def is_done(self) -> bool:
        return True

    def join(self, _timeout: float | None = None) -> None:
        pass


def _mark_as_used(thread: AnyThread) -> None:
    """Let the real methods take a thread for one that has started and ended."""
    thread._started.set()
    thread._is_stopped = True
    for name in ("_handle", "_os_thread_handle"):
        handle: object = getattr(thread, name, None)
        if type(handle).__name__ == "_ThreadHandle":
            setattr(thread, name, _EndedHandle())


def start(threads: SimulatedThreads, thread: AnyThread) -> None:
    """Do what `Thread.start` does."""
    if thread._started.is_set():
        raise RuntimeError("threads can only be started once")
    _mark_as_used(thread)
    if threads.has_ended:
        return
    real = LockstepThread(thread.name, threads.current_process())
    pool = threads.pools[thread] = SimulatedPool(thread.name, 1, threads=[real])
    thread._ident = real.ident
    function = thread._target or getattr(thread, "function", None)  # the latter of a `Timer`
    threads.submit(pool, partial(_run, threads, thread, pool), function=function, is_apart=True)


def _run(threads: SimulatedThreads, thread: AnyThread, pool: SimulatedPool) -> None:
    real = _BY_IDENT[thread.ident]
    _BY_IDENT[thread.ident] = thread
    thread._native_id = real.native_id
    try:
        thread.run()
    except (SystemExit, RunEnded):
        pass
    except BaseException as error:
        threads.record_death(error)
    finally:
        _BY_IDENT[thread.ident] = real
    # Its thread-local values end with it, and a connection among them frees its locks.
    threads.send(lambda: pool.threads.pop().close())


def install(patches: Patches) -> None:
    """Let the simulation answer for the threads that were started in it."""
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
            threads.wait(ThreadWait("Thread.join", lambda: not pool.calls, timeout))

    def is_alive(threads: SimulatedThreads, thread: threading.Thread) -> bool:
        pool = threads.pools.get(thread)
        if pool is None:
            return real_is_alive(thread)
        if pool.calls:
            threads.poll("Thread.is_alive")
        return bool(pool.calls)

    patches.put_inside(current_threads, threading.Thread, "join", join)
    patches.put_inside(current_threads, threading.Thread, "is_alive", is_alive)
