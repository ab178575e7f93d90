"""Run the jobs of `ThreadPoolExecutor` and of anyio's workers in simulated threads.

This reads private attributes of executors and futures, which `install` checks. We need them until
an executor exposes its settings, and a future its callbacks:
https://github.com/python/cpython/blob/v3.14.8/Lib/concurrent/futures/thread.py
https://github.com/python/cpython/blob/v3.14.8/Lib/concurrent/futures/_base.py

`drivers.anyio` checks the private method of anyio's workers, and links to its source.

Rejected:

* Replacing anyio's `run_sync`, which differs between releases. The workers are similar in all
  releases, so we run their own code on one item at a time.
"""

import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from socket import getaddrinfo, getnameinfo
from typing import Any, Final, NoReturn

from effactor._internal.private_names import PYTHON, PrivateNames, Used
from effactor_interpreters.runtime.state import thread_turn
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.sandbox.threads import started_threads
from effactor_interpreters.simulation.sandbox.threads.calls import SimulatedPool, ThreadWait
from effactor_interpreters.simulation.sandbox.threads.handover import Job
from effactor_interpreters.simulation.sandbox.threads.scheduler import (
    SimulatedThreads,
    current_threads,
)

_EXECUTOR: Final = "concurrent.futures.thread:ThreadPoolExecutor"
_FUTURES: Final = PrivateNames(
    "the simulator",
    PYTHON,
    Used("concurrent.futures._base:Future", "_done_callbacks"),
    Used(_EXECUTOR, "_max_workers"),
    Used(_EXECUTOR, "_shutdown"),
    Used(_EXECUTOR, "_thread_name_prefix"),
    Used(_EXECUTOR, "_create_worker_context"),
)


_WAKING_MODULES: Final = frozenset(("asyncio.futures", thread_turn.__name__))
"""The modules whose done callbacks do nothing but wake the event loop."""

_DEFAULT_WORKERS: Final = 32
"""A fixed size for asyncio's default executor, whose real size depends on the machine.

This is the largest real size. Rejected: the smallest, which is 5. All nodes and replicas of a test
share this executor, whereas each real process has its own, so correct programs would deadlock. And
a race among more than five calls, which a larger machine has, could not be found.
"""


def _pool_of(threads: SimulatedThreads, executor: ThreadPoolExecutor) -> SimulatedPool:
    if executor not in threads.pools:
        name = executor._thread_name_prefix or ""
        size = _DEFAULT_WORKERS if name == "asyncio" else executor._max_workers
        threads.pools[executor] = SimulatedPool(name, size)
    return threads.pools[executor]


def _submit(
    threads: SimulatedThreads,
    executor: ThreadPoolExecutor,
    function: partial[object],
    *,
    is_lookup: bool,
) -> Future[object]:
    """Simulate `ThreadPoolExecutor.submit`."""
    future = Future[object]()
    pool = _pool_of(threads, executor)

    def job() -> None:
        if not future.set_running_or_notify_cancel():
            return
        try:
            if threading.get_ident() not in pool.initialized:
                pool.initialized.add(threading.get_ident())
                _initialize(executor)
            if threads.on_begin is not None and not is_lookup:
                threads.on_begin()
            set_outcome = partial(future.set_result, function())
        except BaseException as error:
            set_outcome = partial(future.set_exception, error)
        _complete(threads, future, set_outcome)

    threads.submit(pool, job, future, function=function, is_lookup=is_lookup)
    return future


def _complete(threads: SimulatedThreads, future: Future[object], set_outcome: Job) -> None:
    """Complete an executor's future, normally in a later event on the loop's thread.

    If the user has added done callbacks, complete it now. They must run in the worker thread,
    because they may wait for a lock or for the event loop.
    """
    call = threads.running
    callbacks: list[object] = vars(future)["_done_callbacks"]
    # Unwrap any `partial` objects.
    functions = [getattr(callback, "func", callback) for callback in callbacks]
    modules = {getattr(function, "__module__", None) for function in functions}
    if modules <= _WAKING_MODULES or call is None or call.is_unwinding:
        threads.send(set_outcome)
        return
    try:
        set_outcome()
    except BaseException as error:
        # The future catches and logs any `Exception` from its callbacks, so we only see errors such
        # as `SystemExit`.
        threads.send(partial(reraise, error))
    else:
        # Queue a no-op as the thread's last action. The scheduler assumes that the last action
        # delivers the thread's result, and postpones it to a later event. Without the no-op, it
        # could postpone an action from one of the future's done callbacks.
        threads.send(lambda: None)


def reraise(error: BaseException) -> NoReturn:
    """Raise *error*. A thread sends this action to let an error escape from the loop."""
    raise error


# *executor* is `Any`, because only a private attribute has its initializer:
# https://github.com/python/cpython/blob/v3.14.0/Lib/concurrent/futures/thread.py
def _initialize(executor: Any) -> None:
    executor._create_worker_context().initialize()


def _shut_down(threads: SimulatedThreads, pool: SimulatedPool, *, wait: bool, cancel: bool) -> None:
    """Simulate `Executor.shutdown`: optionally cancel queued calls, and wait for the rest."""
    if cancel:
        for call in pool.calls:
            if call.future is not None:
                call.future.cancel()
    if wait and pool.calls:
        threads.wait(
            ThreadWait("ThreadPoolExecutor.shutdown", lambda: not pool.calls, is_transport=True)
        )


class _WorkerQueue:
    """Replaces an anyio worker's queue, and runs each queued item in a simulated thread."""

    def __init__(self, threads: SimulatedThreads, worker: threading.Thread) -> None:
        self._threads = threads
        self._worker = worker
        self._item: object = None
        threads.pools[worker] = SimulatedPool(worker.name, 1)

    def put_nowait(self, item: object) -> None:
        pool = self._threads.pools.get(self._worker)
        if item is not None and pool is not None:  # None is anyio's stop sentinel
            self._threads.submit(pool, partial(self._run, item))

    def _run(self, item: object) -> None:
        # Prefer `_run_job`. Since anyio 4.17, `run` removes the worker from its pool when it
        # returns.
        run_job = getattr(self._worker, "_run_job", None)
        if run_job is not None:
            run_job(item)
            return
        self._item = item
        self._worker.run()

    def get(self) -> object:
        """Return the item once, and then None, which ends the loop of the worker."""
        item = self._item
        self._item = None
        return item

    def task_done(self) -> None:
        pass


def install(patches: Patches) -> None:
    """Patch `ThreadPoolExecutor` and `Thread.start` to use simulated threads in a simulation."""
    _FUTURES.check()
    real_submit = ThreadPoolExecutor.submit
    real_shutdown = ThreadPoolExecutor.shutdown
    real_start = threading.Thread.start

    def submit(
        threads: SimulatedThreads,
        executor: ThreadPoolExecutor,
        function: Callable[..., object],
        /,
        *args: object,
        **kwargs: object,
    ) -> Future[object]:
        if executor._shutdown:
            # The executor is shut down, so let the real `submit` raise its usual error.
            return real_submit(executor, function, *args, **kwargs)
        call = partial(function, *args, **kwargs)
        is_lookup = call.func in (getaddrinfo, getnameinfo)
        return _submit(threads, executor, call, is_lookup=is_lookup)

    def shutdown(
        executor: ThreadPoolExecutor,
        wait: bool = True,  # noqa: FBT001, FBT002
        *,
        cancel_futures: bool = False,
    ) -> None:
        real_shutdown(executor, wait, cancel_futures=cancel_futures)
        threads = current_threads.get()
        if threads is not None and executor in threads.pools:
            pool = threads.pools[executor]
            _shut_down(threads, pool, wait=wait, cancel=cancel_futures)

    def start(thread: threading.Thread) -> None:
        threads = current_threads.get()
        if threads is None:
            real_start(thread)
        elif type(thread).__module__.startswith("anyio._backends."):
            vars(thread)["queue"] = _WorkerQueue(threads, thread)
        else:
            started_threads.start(threads, thread)

    patches.put_inside(current_threads, ThreadPoolExecutor, "submit", submit)
    patches.put(ThreadPoolExecutor, "shutdown", shutdown)
    patches.put(threading.Thread, "start", start)
