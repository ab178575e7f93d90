"""Simulate blocking on `Lock`, `RLock`, `Condition` and `SimpleQueue`.

`Event`, `Queue`, `Semaphore`, `Barrier` and `Future` wait on a `Condition`. The locks stay the real
ones. The methods of their classes are replaced, so a lock that was made before the simulation, by a
module or by a pool of connections, works like any other.

Threads that were started before the simulation run freely, and may release a lock or notify a
condition. If that is possible, we first wait in real time, and only then on virtual time.

This module and `lock_holders` use private names of `threading`, which `install` checks. We need
them until `Condition` has a public hook for how it blocks:
https://github.com/python/cpython/blob/v3.14.8/Lib/threading.py

Invariants:

* A thread of the simulation never blocks in C on a lock that a suspended thread holds.
* On the loop's thread, `with` takes a free lock and releases any lock by the real methods. In our
  Python replacements, an exception from a signal handler could leave the lock locked.

Rejected:

* Replacing the name `threading.Lock` by a class of ours: that misses the locks that exist already,
  and the usual fix of a race is a lock at the top of a module.
* Using a real timeout to detect that a thread has blocked: runs would be slow, and would not
  replay.

`sys._getframe` is documented despite its underscore. We need it as long as we inspect the stack:
https://docs.python.org/3/library/sys.html#sys._getframe
"""

# ruff: noqa: FBT001, FBT002, FBT003 - these are methods of `threading`

import queue
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from types import FrameType, MethodType
from typing import Any, Final, cast
from weakref import ref

from effactor._internal.private_names import PYTHON, Defined, PrivateNames, Used
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file
from effactor_interpreters.runtime.threads.loop_thread import JobsOfCaller
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.sandbox.threads.calls import ThreadWait
from effactor_interpreters.simulation.sandbox.threads.lock_holders import (
    LOCK,
    RLOCK,
    AnyLock,
    LockHolders,
    kind_of,
)
from effactor_interpreters.simulation.sandbox.threads.scheduler import (
    SimulatedThreads,
    current_threads,
)

_THREADING: Final = PrivateNames(
    "the simulator",
    PYTHON,
    Used("threading:Condition", "_lock"),
    Used("threading:Condition", "_waiters"),
    Used("threading:Condition", "_is_owned"),
    Used("threading:Condition", "_release_save"),
    Used("threading:Condition", "_acquire_restore"),
    Used("threading:Condition", "_time"),
    Defined("_thread:RLock", "_is_owned"),
    Defined("_thread:RLock", "_release_save"),
)


type AnyCondition = Any
"""A `Condition`. We use `Any` because its private methods have no type stubs."""

_REAL_ACQUIRE: Final[dict[type, Callable[..., bool]]] = {
    kind: vars(kind)["acquire"] for kind in (LOCK, RLOCK)
}
_REAL_GET: Final[Callable[..., object]] = vars(queue.SimpleQueue)["get"]

_BUILT_ON_CONDITION: Final = frozenset({"threading", "queue", "concurrent.futures._base"})

_LOCK_WRAPPER_MODULES: Final = frozenset({"threading", "queue", "contextlib"})
"""The modules that acquire locks on behalf of their caller, as in `with semaphore`."""


# ---------------------------------------------------------------- Lock and RLock


def _is_free(lock: AnyLock) -> bool:
    return not lock.locked()


def _is_owned_outside(lock: AnyLock, holders: LockHolders) -> bool:
    """Return whether *lock* is an `RLock` that a thread outside of the simulation holds.

    We read the owner from the `repr`, because `Condition.wait` reacquires the lock in C, bypassing
    our patches.
    """
    if not isinstance(lock, RLOCK):
        return False
    owner = vars(RLOCK)["__repr__"](lock).partition("owner=")[2].split()[0]
    return int(owner) not in holders.own_threads


def _offer_switch(
    threads: SimulatedThreads, lock: AnyLock, caller: FrameType, *, blocking: bool
) -> None:
    """Allow a thread switch before user code acquires a lock, directly or through a wrapper."""
    # For a blocking call, skip standard library wrappers to find the real caller. We don't do this
    # for non-blocking calls, because `Condition` makes such calls only to check that its lock is
    # held.
    while blocking and caller.f_back and caller.f_globals.get("__name__") in _LOCK_WRAPPER_MODULES:
        caller = caller.f_back
    # Do not switch at the locks of libraries. They are too frequent, and rarely the code under
    # test.
    if not is_user_file(caller.f_code.co_filename):
        return
    if blocking or _is_free(lock):
        threads.let_others_run(_in_words(lock))
    else:
        threads.poll(f"an attempt to take {_in_words(lock)}")


def _note_use_outside(lock: AnyLock) -> None:
    threads = current_threads.latest()
    if threads is not None and threading.get_ident() not in threads.locks.own_threads:
        threads.locks.used_outside.add(lock)


def _acquire(lock: AnyLock, blocking: bool = True, timeout: float = -1) -> bool:
    """Simulate `Lock.acquire` and `RLock.acquire`."""
    real_acquire = _REAL_ACQUIRE[kind_of(lock)]
    threads = current_threads.get()
    if threads is None:
        _note_use_outside(lock)
        return real_acquire(lock, blocking, timeout)
    if threads.running is not None:
        _offer_switch(threads, lock, sys._getframe(1), blocking=blocking)
    # Use the real method if the call cannot block. That includes a negative timeout, which raises
    # an error, except that -1 means "no limit".
    if not blocking or timeout == 0 or (timeout < 0 and timeout != -1):
        # With these arguments the real method cannot block, so it is safe to call.
        is_taken = real_acquire(lock, blocking, timeout)
    else:
        is_taken = _take(threads, lock, None if timeout == -1 else timeout)
    if is_taken:
        threads.record_lock_holder(lock)
    return is_taken


def _take(threads: SimulatedThreads, lock: AnyLock, timeout: float | None) -> bool:
    real_acquire = partial(_REAL_ACQUIRE[kind_of(lock)], lock)
    holders = threads.locks
    while not real_acquire(False):
        if _is_owned_outside(lock, holders):
            holders.used_outside.add(lock)
        may_be_held_outside = holders.holder_of(lock) is None or lock in holders.used_outside
        real_wait = partial(real_acquire, True)
        if may_be_held_outside and holders.wait_for_outside(lock, real_wait, timeout):
            return True
        wait = ThreadWait(_in_words(lock), partial(_is_free, lock), timeout, lock=lock)
        if not threads.wait(wait):
            return False
    return True


def _in_words(lock: AnyLock) -> str:
    return "a threading.Lock" if isinstance(lock, LOCK) else "a threading.RLock"


class _Enter:
    """A descriptor that replaces a lock's `__enter__`.

    It returns the real `acquire` outside of a simulation, or if the loop's thread finds the lock
    free. Otherwise it returns the simulated `_acquire`.
    """

    def __get__(self, lock: AnyLock, _kind: type | None = None) -> Callable[..., bool]:
        if lock is None:
            return _acquire  # `ExitStack` looks `__enter__` up on the class
        threads = current_threads.get()
        if threads is None:
            _note_use_outside(lock)
        elif threads.running is None and _is_free(lock):
            threads.record_lock_holder(lock)
        else:
            return MethodType(_acquire, lock)
        return MethodType(_REAL_ACQUIRE[kind_of(lock)], lock)


_ENTER: Final = _Enter()


# ---------------------------------------------------------------- Condition


class _ConditionAcquire:
    """Makes `Condition.acquire` use our patched method.

    A condition caches its lock's `acquire` when it is created, which may be before we patch it.
    """

    def __get__(self, condition: AnyCondition, _kind: type | None = None) -> object:
        return self if condition is None else condition._lock.acquire

    def __set__(self, condition: AnyCondition, method: object) -> None:
        condition.__dict__["acquire"] = method


class _Notification:
    """A fake waiter lock for `Condition._waiters`, which records that `notify` released it."""

    has_come = False

    def release(self) -> None:
        self.has_come = True


def _wait_for_notification(
    threads: SimulatedThreads, condition: AnyCondition, timeout: float | None
) -> bool:
    notification = _Notification()
    wait = ThreadWait(_awaited_class(), lambda: notification.has_come, timeout)
    condition._waiters.append(notification)
    saved = condition._release_save()
    try:
        return threads.wait(wait)
    finally:
        with suppress(ValueError):  # `notify` may have removed the waiter already
            condition._waiters.remove(notification)
        # Wait with our patched `acquire` first, because `RLock._acquire_restore` would block in C.
        condition._lock.acquire()
        if saved is not None:
            condition._lock.release()
            condition._acquire_restore(saved)


def _awaited_class() -> str:
    """Describe the object that is calling `Condition.wait`, for example as "a queue.Queue"."""
    name = "threading.Condition"
    # Skip three frames: this function, `_wait_for_notification` and our patched `wait`.
    frame: FrameType | None = sys._getframe(3)
    while frame is not None and frame.f_globals.get("__name__") in _BUILT_ON_CONDITION:
        module = frame.f_globals["__name__"].removesuffix("._base")
        name = f"{module}.{frame.f_code.co_qualname.partition('.')[0]}"
        frame = frame.f_back
    return f"a {name}"


def _may_be_notified_outside(threads: SimulatedThreads, condition: AnyCondition) -> bool:
    # If there are simulated threads, expect `notify` from outside the simulation only if an outside
    # thread has used the condition's lock. Otherwise a simulated thread will most likely call
    # `notify`, and it could not run while we waited in real time.
    if threads.calls:
        return condition._lock in threads.locks.used_outside
    made_in = getattr(condition, "effactor_threads", None)
    if made_in is not None and made_in() is threads:
        return False
    return _has_threads_outside(threads)


def _has_threads_outside(threads: SimulatedThreads) -> bool:
    own = sum(len(pool.threads) for pool in threads.pools.values())
    # The simulation uses `own` pool threads, plus one thread for the event loop.
    return threading.active_count() > own + 1


def _install_conditions(patches: Patches) -> None:
    real_init = threading.Condition.__init__
    real_wait = threading.Condition.wait

    def init(condition: AnyCondition, lock: AnyLock = None) -> None:
        real_init(condition, lock)
        threads = current_threads.get()
        if threads is not None:
            condition.effactor_threads = ref(threads)

    def wait(condition: AnyCondition, timeout: float | None = None) -> bool:
        threads = current_threads.get()
        if threads is None or not condition._is_owned():
            return real_wait(condition, timeout)
        # In a notebook, flushing stdout waits for ipykernel's output thread. Skip the wait, since
        # that thread sends the output anyway. This workaround can be removed when `flush` no longer
        # waits:
        # https://github.com/ipython/ipykernel/blob/v7.4.0/ipykernel/iostream.py
        if sys._getframe(2).f_globals.get("__name__") == "ipykernel.iostream":
            return True
        if _may_be_notified_outside(threads, condition) and threads.locks.wait_for_outside(
            condition, partial(real_wait, condition), timeout
        ):
            return True
        return _wait_for_notification(threads, condition, timeout)

    patches.put(threading.Condition, "__init__", init)
    patches.put(threading.Condition, "wait", wait)
    patches.put(threading.Condition, "acquire", _ConditionAcquire())
    # These modules import `time.monotonic` under other names, to compute remaining timeouts.
    for module, name in ((threading, "_time"), (queue, "time")):
        if hasattr(module, name):
            patches.put(module, name, time.monotonic)


# ---------------------------------------------------------------- SimpleQueue


def _get(
    items: queue.SimpleQueue[object], block: bool = True, timeout: float | None = None
) -> object:
    """Simulate `SimpleQueue.get`."""
    threads = current_threads.get()
    is_invalid = timeout is not None and timeout < 0
    if threads is None or not block or is_invalid:
        return _REAL_GET(items, block, timeout)
    if not threads.calls and _has_threads_outside(threads):
        return _REAL_GET(items, block, timeout)
    if items.empty():
        is_own = isinstance(cast("object", items), JobsOfCaller)
        what = "effactor's event loop" if is_own else "a queue.SimpleQueue"
        threads.wait(ThreadWait(what, lambda: not items.empty(), timeout, is_handover=is_own))
    return items.get_nowait()


def install(patches: Patches) -> None:
    """Patch `threading` and `queue` so that the simulator controls their blocking calls.

    The clocks in `time` must already be patched.
    """
    _THREADING.check()
    for kind in _REAL_ACQUIRE:
        patches.put_in_c_class(kind, "acquire", _acquire)
        patches.put_in_c_class(kind, "__enter__", _ENTER)
    patches.put_in_c_class(queue.SimpleQueue, "get", _get)
    _install_conditions(patches)
