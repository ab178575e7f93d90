"""`guarded()`: patch the standard library, so that simulated code cannot leave the simulation.

Clocks and entropy of the standard library are virtual while a simulation runs, and so are TCP and
UDP; real sockets and processes raise `EscapedEffect` at the call site.
Everything is patched once for a campaign, that is for all runs of an `explore` or the like, and put
back afterwards. Other threads, and code outside of a running simulation, get the originals. A name
that a module has imported by itself, as in `from time import time`, is replaced too (`Patches`).

Some of the patched objects have private names, which we check first. Each can go when Python offers
a public hook for the same purpose:
https://github.com/python/cpython/blob/v3.14.8/Lib/importlib/_bootstrap.py
https://github.com/python/cpython/blob/v3.14.8/Lib/_weakrefset.py
https://github.com/python/cpython/blob/v3.14.8/Lib/platform.py
https://github.com/python/cpython/blob/v3.14.8/Lib/selectors.py
"""

import _thread
import asyncio
import concurrent.futures
import inspect
import multiprocessing.process
import os
import platform
import random
import selectors
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Generator
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, NoReturn

from effactor._internal.context_managers import contextmanager
from effactor._internal.lazy_imports import import_eagerly
from effactor._internal.private_names import PYTHON, Defined, PrivateNames
from effactor_interpreters.fibers.diagnosis.user_code import is_stdlib_or_effactor
from effactor_interpreters.runtime.threads import loop_thread
from effactor_interpreters.simulation.internals.asyncio_internals import (
    check_asyncio,
    patch_locks,
    switch_loop,
)
from effactor_interpreters.simulation.internals.current import is_simulated, moved_to
from effactor_interpreters.simulation.internals.library_sets import StableSet
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.sandbox import debugger, io_of_bodies, time_and_random
from effactor_interpreters.simulation.sandbox.escapes import AWAIT_IT, escape
from effactor_interpreters.simulation.sandbox.loop import current_loop, share_loop_with_tests
from effactor_interpreters.simulation.sandbox.network import patches as network
from effactor_interpreters.simulation.sandbox.tasks import install_proxies
from effactor_interpreters.simulation.sandbox.threads import locks, pools, started_threads
from effactor_interpreters.simulation.world.participants import current_participants
from effactor_interpreters.simulation.world.record import current_record

_STANDARD_LIBRARY: Final = PrivateNames(
    "the simulator",
    PYTHON,
    Defined("_frozen_importlib", "_find_and_load_unlocked"),
    Defined("_weakrefset", "WeakSet"),
    Defined("platform:_Processor", "get"),
    Defined("selectors:_PollLikeSelector", "register"),
)


_SOCKET_METHODS: Final = (
    *("connect", "connect_ex", "bind", "listen", "accept"),
    *("send", "sendall", "sendto", "sendmsg", "recv", "recvfrom", "recvmsg"),
    *("recv_into", "recvfrom_into", "recvmsg_into", "sendfile", "dup", "detach", "get_inheritable"),
)
_PROCESSES: Final = (
    *("system", "fork", "forkpty", "posix_spawn", "posix_spawnp"),
    *("execv", "execve", "_exit", "kill", "killpg"),
)
_TIMERS: Final = ("create", "settime", "settime_ns", "gettime", "gettime_ns")
_WITH_REAL_FUNCTIONS: Final = ("effactor", "effactor_interpreters", "queue", "random", "threading")
"""The packages that save real functions when they are imported, which must precede the patches."""

_HYPOTHESIS: Final = os.path.join("site-packages", "hypothesis", "")  # noqa: PTH118 - of a text


def _keeps_real_clocks(file: str) -> bool:
    """Return whether a module should keep its imported references to the real clocks.

    This applies to the standard library, effactor and Hypothesis. Its release 6.179 reads a clock
    at each garbage collection, whose timing differs between runs. It must be exempt as long as we
    support such a release:
    https://github.com/HypothesisWorks/hypothesis/blob/81792e4951100d3dc4fd3b4bffb1ca3d39ac8c25/hypothesis/src/hypothesis/internal/conjecture/junkdrawer.py
    """
    return is_stdlib_or_effactor(file) or _HYPOTHESIS in file


def _note_holder(lock: asyncio.Lock) -> None:
    """Record who has acquired *lock*, so that a deadlock report can name the holder."""
    participants = current_participants.get()
    if participants is not None:
        vars(lock)["effactor_holder"] = participants.sender()


def _refuse(call: str, advice: str, /, *args: Any, **_kwargs: Any) -> NoReturn:
    for given in args:
        if inspect.iscoroutine(given):
            given.close()  # otherwise, Python warns that it was never awaited
    raise escape(call, advice)


def _set_handler(real: Any, _record: object, /, signalnum: int, handler: object) -> object:
    """Replace `signal.signal`, ignoring new handlers for SIGINT and SIGTERM.

    Otherwise a simulated web server would catch the Ctrl-C that is meant to stop the tests.
    """
    is_in_main_thread = threading.current_thread() is threading.main_thread()
    if signalnum in {signal.SIGINT, signal.SIGTERM} and is_in_main_thread:
        return signal.getsignal(signalnum)
    return real(signalnum, handler)


def _ignore_wakeup_fd(_record: object, /, _fd: int, **_options: object) -> int:
    """Replace `signal.set_wakeup_fd`, which rejects a simulated socket.

    On Windows, the constructor of an event loop calls it:
    https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/proactor_events.py
    """
    return -1


@dataclass(slots=True)
class Campaign:
    """The state that a series of runs shares, for example all runs of one `explore` call.

    Attributes:
        closing: Cleanups that run after the last run, before the patches are undone.
        thread: The id of the thread that has begun the runs.
        begins_at: The date that a library has set around the runs, as from `time.time_ns`.
    """

    patches: Patches
    closing: ExitStack
    thread: int
    begins_at: int | None = None


_installed: list[Campaign] = []


def current_campaign() -> Campaign:
    """Return the state of the current series of runs. Call this only inside `guarded()`."""
    return _installed[0]


# Only one thread may simulate at a time, because the patches and the random seed are process-wide.
_campaigns = threading.RLock()


@contextmanager
def guarded() -> Generator[None]:
    """Patch the standard library for a series of simulated runs. Nested calls share the patches.

    A call from another thread waits until this block has ended.

    Raises:
        RuntimeError: If Python has changed a private name that the simulator needs, or if the
            caller is a simulated thread, which would wait for ever.
    """
    if is_simulated() and _installed and current_campaign().thread != threading.get_ident():
        raise RuntimeError(
            "a thread of a simulation cannot start another simulation; remove "
            "@pytest.mark.explore from a test that calls simulate, explore, crash_sweep or "
            "world.run itself"
        )
    with _campaigns, ExitStack() as undo:
        is_outermost = not _installed
        if is_outermost:
            import_eagerly(_WITH_REAL_FUNCTIONS)
            check_asyncio()
            patches = Patches()
            undo.callback(patches.undo)
            _install(patches)
            _installed.append(Campaign(patches, undo, threading.get_ident()))
            undo.callback(_installed.pop)
            undo.callback(random.setstate, random.getstate())
            undo.enter_context(time_and_random.separate_uuid_timestamps())
        try:
            yield
        except debugger.DebuggerQuit as interrupt:
            if is_outermost:
                raise interrupt.original from None
            raise


def _install(patches: Patches) -> None:
    _STANDARD_LIBRARY.check()
    install_proxies(patches)
    time_and_random.install(patches)
    patch_locks(patches, _note_holder)
    patches.put(sys.modules["_weakrefset"], "set", StableSet)
    network.install(patches)
    debugger.install(patches)

    def refuse(owner: Any, name: str, call: str = "", advice: str = "") -> None:
        call = call or f"{owner.__name__}.{name}"
        patches.put_inside(current_record, owner, name, partial(_refuse, call, advice))

    for name in _SOCKET_METHODS:
        refuse(socket.socket, name)
    refuse(socket, "fromfd")
    for name in _PROCESSES:
        refuse(os, name)
    poll_like = vars(selectors)["_PollLikeSelector"]
    patches.put(poll_like, "__new__", staticmethod(network.new_selector))
    refuse(poll_like, "register", "selector.register")  # of a selector from before the run
    refuse(signal, "raise_signal")
    patches.put_inside(current_record, signal, "signal", partial(_set_handler, signal.signal))
    if sys.platform == "win32":
        patches.put_inside(current_record, signal, "set_wakeup_fd", _ignore_wakeup_fd)
    refuse(multiprocessing.process.BaseProcess, "start", "Process.start")
    refuse(subprocess.Popen, "__init__", "subprocess.Popen")
    for name in ("start_new", "start_new_thread", "start_joinable_thread"):
        refuse(_thread, name, name)
    for name in _TIMERS:
        refuse(os, f"timerfd_{name}")
    refuse(concurrent.futures.ProcessPoolExecutor, "submit")
    refuse(asyncio, "run", advice=AWAIT_IT)
    refuse(asyncio.Runner, "run", advice=AWAIT_IT)
    refuse(asyncio.BaseEventLoop, "run_until_complete", advice=AWAIT_IT)
    share_loop_with_tests(patches)
    locks.install(patches)
    pools.install(patches)
    started_threads.install(patches)
    # Make effactor's blocking clients use the simulated loop instead of starting their own.
    patches.put(loop_thread, "simulated_loop", current_loop.get)
    io_of_bodies.install(patches)
    # Python calls this function whenever it imports a module that is not loaded yet.
    loads = sys.modules["_frozen_importlib"], "_find_and_load_unlocked"
    # Run imports and `platform.processor()` outside of the simulation. The latter starts a
    # subprocess on its first call.
    for owner, name in (loads, (vars(platform)["_Processor"], "get")):
        patches.put(
            owner,
            name,
            staticmethod(partial(_call_outside_simulation, patches, getattr(owner, name))),
        )
    patches.put_names(_keeps_real_clocks)


def _call_outside_simulation(patches: Patches, real: Any, *args: Any, **kwargs: Any) -> Any:
    """Call *real*, which does one-time work such as an import, outside of the simulation.

    Only the first run does this work. If it were simulated, that run would differ from all later
    runs.
    """
    if not is_simulated():
        return real(*args, **kwargs)
    state = random.getstate()
    with outside_simulation():
        random.seed()
        try:
            result = real(*args, **kwargs)
        finally:
            random.setstate(state)
        if patches.after_import is not None:
            patches.after_import()
        patches.put_names(_keeps_real_clocks)
    return result


@contextmanager
def outside_simulation() -> Generator[None]:
    """Run the block with real clocks and sockets, and without a running event loop."""
    outer = switch_loop(None)
    try:
        with moved_to(None), time_and_random.separate_uuid_timestamps():
            yield
    finally:
        switch_loop(*outer)
