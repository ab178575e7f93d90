"""`guarded()`: patch the standard library, so that simulated code cannot leave the simulation.

Clocks and entropy of the standard library are virtual while a simulation runs, and so is TCP;
real sockets, processes and threads outside of pools raise `EscapedEffect` at the call site.
Everything is patched once for a campaign, that is for all runs of an `explore` or the like, and put
back afterwards. Other threads, and code outside of a running simulation, get the originals. A name
that a module has imported by itself, as in `from time import time`, is replaced too (`patches`).
"""

from __future__ import annotations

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
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, NoReturn

from effactor.errors import EscapedEffect
from effactor_interpreters.fibers.source_lines import (
    OWN_FOLDERS,
    frames_of,
    is_machinery,
    is_users,
    line_of,
)
from effactor_interpreters.simulation.sandbox import time_and_random
from effactor_interpreters.simulation.sandbox.asyncio_internals import (
    check_asyncio,
    patch_locks,
    switch_loop,
)
from effactor_interpreters.simulation.sandbox.patches import (
    Patches,
    StableSet,
    current_world,
    enter,
    latest_world,
    leave,
    moved_to,
)

if TYPE_CHECKING:
    from collections.abc import Generator
    from types import FrameType

    from effactor_interpreters.simulation.world.world import SimulatedWorld


_SOCKET_METHODS: Final = (
    *("connect", "connect_ex", "bind", "listen", "accept"),
    *("send", "sendall", "sendto", "sendmsg", "recv", "recvfrom", "recvmsg"),
    *("recv_into", "recvfrom_into", "recvmsg_into", "sendfile", "dup", "detach", "get_inheritable"),
)
_PROCESSES: Final = (
    *("system", "fork", "forkpty", "posix_spawn", "posix_spawnp"),
    *("execv", "execve", "_exit", "kill", "killpg"),
)
AWAIT_IT: Final = "the event loop already runs; make the scenario `async def` and await main()"
"""What to do instead of running a loop."""

_LOOP_IN_THREAD: Final = "a second event loop cannot be simulated; use a fake in the test"
"""What to say instead if that happens in a thread."""

_HYPOTHESIS: Final = os.path.join("site-packages", "hypothesis", "")  # noqa: PTH118 - of a text


def _keeps_its_names(file: str) -> bool:
    """Tell whether a module keeps the real clocks: the standard library, effactor, Hypothesis.

    Hypothesis reads one whenever the garbage collector runs, and that differs from run to run.
    """
    return is_machinery(file) or _HYPOTHESIS in file


def call_site() -> str:
    """Find the innermost line of the user's code that is being executed.

    Returns:
        File and line, such as `shop.py:41`; of an installed library if it runs by itself.
    """
    frame = sys._getframe(1)  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
    library: FrameType | None = None
    while frame.f_back is not None:
        file = frame.f_code.co_filename
        if is_users(file):
            return line_of(frame)
        if library is None:
            library = None if is_machinery(file) else frame
        elif file.startswith(OWN_FOLDERS):
            break  # the frames before only started the simulation
        frame = frame.f_back
    return line_of(library or frame)


def waits_at(task: asyncio.Task[Any]) -> str:
    """Say where a task waits: the innermost line of the user's code, or else the outermost."""
    frames = list(frames_of(task.get_coro()))
    own = [frame for frame in frames if is_users(frame.f_code.co_filename)] or frames[:1]
    is_new = not own or own[-1].f_lineno == own[-1].f_code.co_firstlineno
    return "at its start" if is_new else f"at {line_of(own[-1])}"


def escape(call: str, advice: str = "") -> EscapedEffect:
    """Make the error for a call that leaves the simulation, and note it in the world.

    The note makes the run fail even if the handler swallows the exception.

    Args:
        advice: What to do instead; empty for the usual.
    """
    world = latest_world()
    if not advice and world is not None and not world.is_in_program:
        advice = "use a fake in the test instead"
    if advice is AWAIT_IT and world is not None and world.threads.running is not None:
        advice = _LOOP_IN_THREAD
    error = EscapedEffect(call, call_site(), advice)
    if world is not None:
        world.escaped = world.escaped or error
    return error


class Inside:
    """Makes a world the one that patched functions ask, and its loop the running one.

    The numbers of the module `random` come from the run's seed. What they were before is put
    back here for a run around this one, and for everybody else at the end of the campaign:
    that takes longer than several steps.

    A class, because each of thousands of runs enters one: `contextmanager` takes longer.
    """

    def __init__(self, world: SimulatedWorld) -> None:
        self._world = world

    def __enter__(self) -> None:
        """Begin the run."""
        world = self._world
        self._around = None if latest_world() is None else random.getstate()
        self._owner = enter(world)
        time_and_random.begin_run(world.seed)
        # Another loop may run already: then a task of it simulates.
        self._outer = switch_loop(world.loop())
        self._hooks = sys.get_asyncgen_hooks()
        sys.set_asyncgen_hooks(None, world.loop().clean_up)

    def __exit__(self, *_error: object) -> None:
        """Put back what was there before."""
        sys.set_asyncgen_hooks(*self._hooks)
        switch_loop(*self._outer)
        world = self._world
        world.chance.drawn_from_module = time_and_random.module_was_drawn(world.seed)
        if self._around is not None:
            random.setstate(self._around)
        leave(self._owner)


def _refuse(call: str, advice: str, /, *args: Any, **_kwargs: Any) -> NoReturn:
    for given in args:
        if inspect.iscoroutine(given):
            given.close()  # otherwise, Python warns that it was never awaited
    raise escape(call, advice)


class Campaign(NamedTuple):
    """What lasts for all runs of an `explore` or the like.

    Attributes:
        closing: Is closed at its end, before the patches are undone.
        warned_lines: The files and lines whose discarded programs were reported.
    """

    patches: Patches
    closing: ExitStack
    warned_lines: set[tuple[str, int]]


_installed: list[Campaign] = []


def current_campaign() -> Campaign:
    """Return the campaign, within `guarded()`."""
    return _installed[0]


# One campaign at a time: they patch, and seed, what is the process's.
_campaigns = threading.RLock()


@contextmanager
def guarded() -> Generator[None]:
    """Patch the standard library for a campaign; nested campaigns share the patches.

    A campaign in another thread waits for this one to end.

    Raises:
        RuntimeError: If asyncio has changed a private name that the simulator needs.
    """
    with _campaigns, ExitStack() as undo:
        if not _installed:
            check_asyncio()
            patches = Patches()
            undo.callback(patches.undo)
            _install(patches)
            _installed.append(Campaign(patches, undo, set()))
            undo.callback(_installed.pop)
            undo.callback(random.setstate, random.getstate())
        yield


def _install(patches: Patches) -> None:
    from effactor_interpreters.simulation.sandbox import network
    from effactor_interpreters.simulation.sandbox.loop import install_proxies, lend_to_tests
    from effactor_interpreters.simulation.sandbox.threads import locks, pools

    install_proxies(patches)
    time_and_random.install(patches)
    patch_locks(patches)
    patches.put(sys.modules["_weakrefset"], "set", StableSet)
    network.install(patches)

    def refuse(owner: Any, name: str, call: str = "", advice: str = "") -> None:
        call = call or f"{owner.__name__}.{name}"
        patches.put_inside(owner, name, partial(_refuse, call, advice))

    for name in _SOCKET_METHODS:
        refuse(socket.socket, name)
    refuse(socket, "fromfd")
    for name in _PROCESSES:
        refuse(os, name)
    refuse(vars(selectors)["_PollLikeSelector"], "register", "selector.register")
    refuse(signal, "raise_signal")
    refuse(multiprocessing.process.BaseProcess, "start", "Process.start")
    refuse(subprocess.Popen, "__init__", "subprocess.Popen")
    refuse(_thread, "start_new_thread", "start_new_thread")
    refuse(threading.Thread, "start")
    refuse(concurrent.futures.ProcessPoolExecutor, "submit")
    refuse(asyncio, "run", advice=AWAIT_IT)
    refuse(asyncio.Runner, "run", advice=AWAIT_IT)
    refuse(asyncio.BaseEventLoop, "run_until_complete", advice=AWAIT_IT)
    lend_to_tests(patches)
    locks.install(patches)
    pools.install(patches)
    # What `import` and `import_module` call for a module that is not loaded yet, and only then.
    loads = sys.modules["_frozen_importlib"], "_find_and_load_unlocked"
    # The name of the processor: `platform` starts a process for it, the first time alone.
    for owner, name in (loads, (vars(platform)["_Processor"], "get")):
        patches.put(owner, name, staticmethod(partial(_outside, patches, getattr(owner, name))))
    patches.put_names(_keeps_its_names)


def _outside(patches: Patches, real: Any, *args: Any, **kwargs: Any) -> Any:
    """Call outside of the simulation what only the first run calls, such as a module's code."""
    if current_world() is None:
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
        patches.put_names(_keeps_its_names)
    return result


@contextmanager
def outside_simulation() -> Generator[None]:
    """Let the block have real clocks and sockets, and no running loop."""
    outer = switch_loop(None)
    try:
        with moved_to(None):
            yield
    finally:
        switch_loop(*outer)
