"""The entry point of a child process that hosts actors for its parent.

* A host exits normally when its pipe closes: its threads are joined, and its exit hooks run. The
  parent kills it if that takes too long.
* It ignores SIGINT and SIGTERM. systemd sends SIGTERM to all processes of a service, but the parent
  needs its hosts to finish the queued messages. Processes that a handler starts react as usual.
* If the parent dies, the host is killed. Otherwise nobody could stop a handler or hook that hangs.
"""

import asyncio
import ctypes
import json
import os
import signal
import socket
import sys
import threading
from multiprocessing import spawn
from typing import Final

from effactor_interpreters.hosts.socket_pipe import SocketEnds, SocketPipe
from effactor_interpreters.runtime.state.hosts import HostPacket

IGNORED_SIGNALS: Final = (signal.SIGINT, signal.SIGTERM)
"""The signals that a host process ignores.

The parent blocks them when it starts the host, so that they cannot kill the host before `main`
runs.
"""

IMPORTING_MAIN: Final = threading.Event()
"""Set while the host is importing its parent's main module."""

_SET_PARENT_DEATH_SIGNAL: Final = 1  # Linux's `PR_SET_PDEATHSIG`; see prctl(2)


def main(pickles_fd: str, buffers_fd: str) -> None:
    """Run the host. The first packet it receives is JSON for `multiprocessing.spawn.prepare`."""
    ignore_signals()
    _die_with_parent()
    sockets = SocketEnds(_inherited_socket(pickles_fd), _inherited_socket(buffers_fd))
    # Close the sockets in forked children. Otherwise they would keep the pipe open, and the parent
    # would not notice when this host dies.
    os.register_at_fork(after_in_child=sockets.close)
    try:
        main_module = sockets.receive_first()
    except EOFError, OSError:  # the parent has already closed the pipe
        return
    IMPORTING_MAIN.set()
    # `spawn.prepare` is undocumented. We need it until Python has a public way to import the
    # parent's main module:
    # https://github.com/python/cpython/blob/v3.14.8/Lib/multiprocessing/spawn.py
    spawn.prepare(json.loads(main_module))
    IMPORTING_MAIN.clear()
    with asyncio.Runner() as runner:
        pipe = runner.run(SocketPipe.open(sockets))
        try:
            runner.run(_serve(pipe))
        finally:
            # Close the pipe before the runner cancels the remaining tasks, so that no replies are
            # sent after a handler has called `sys.exit`.
            pipe.close()


def _inherited_socket(fd: str) -> socket.socket:
    inherited = socket.socket(fileno=int(fd))
    inherited.set_inheritable(False)
    # Make the socket blocking. It arrives in non-blocking mode if the parent has called
    # `socket.setdefaulttimeout`.
    inherited.settimeout(None)
    return inherited


def ignore_signals() -> None:
    """Ignore `IGNORED_SIGNALS` in this process, but not in its children."""

    def block() -> None:
        signal.pthread_sigmask(signal.SIG_BLOCK, IGNORED_SIGNALS)

    def unblock() -> None:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, IGNORED_SIGNALS)

    def restore_defaults() -> None:
        signal.signal(signal.SIGINT, signal.default_int_handler)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        unblock()

    for number in IGNORED_SIGNALS:
        # Use an empty handler rather than SIG_IGN, which our subprocesses would inherit.
        signal.signal(number, lambda _number, _frame: None)
        signal.siginterrupt(number, False)  # noqa: FBT003 - it takes no keyword
    unblock()
    # Block the signals during a fork. Otherwise the child would ignore a `terminate()` that arrives
    # before it has restored the default handlers.
    os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=restore_defaults)


def _die_with_parent() -> None:
    """Arrange for this process to be killed when its parent dies.

    Our stdin is a pipe from the parent, so end-of-file on it means that the parent is gone.
    """
    lifeline = os.dup(0)
    with open(os.devnull, "rb") as nothing:  # noqa: PTH123 - a device, not a regular file
        os.dup2(nothing.fileno(), 0)  # otherwise user code that reads stdin would block forever

    def wait_and_kill() -> None:
        os.read(lifeline, 1)  # the parent never writes, so this returns only when it exits
        os.killpg(0, signal.SIGKILL)

    threading.Thread(target=wait_and_kill, name="effactor-lifeline", daemon=True).start()
    # Also ask the kernel to kill us, because the watcher thread cannot run while a handler holds
    # the GIL.
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_SET_PARENT_DEATH_SIGNAL, signal.SIGKILL)


async def _serve(pipe: SocketPipe) -> None:
    # Imported here, because it needs the optional dependency cloudpickle.
    from effactor_interpreters.hosts.host import run_host

    pipe.send(HostPacket(b"", []))  # an empty packet tells the parent that we have started
    await run_host(pipe)
