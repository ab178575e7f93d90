"""The main function of a host that is a child process.

* A host ends when its pipe ends, as any Python process does: its threads are joined, and its exit
  hooks run. The home kills it if that takes too long.
* It ignores SIGINT and SIGTERM. systemd sends SIGTERM to all processes of a service, and the home
  needs its hosts to finish the messages that wait. Processes that a handler starts have the usual
  reactions.
* If the home dies, the host is killed. Nobody would be left to end a handler or a hook that hangs.
"""

from __future__ import annotations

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
from effactor_interpreters.runtime.state.hosts import LinkPacket

IGNORED_SIGNALS: Final = (signal.SIGINT, signal.SIGTERM)
"""The home starts a host with these blocked, so that they cannot end it before `main` runs."""

IMPORTING_MAIN: Final = threading.Event()
"""Set while a host imports the main module of its home."""

_SET_PARENT_DEATH_SIGNAL: Final = 1  # see prctl(2)


def main(pickles_fd: str, buffers_fd: str) -> None:
    """Be a host. The first packet is JSON for `multiprocessing.spawn.prepare`."""
    _ignore_signals()
    _die_with_home()
    sockets = SocketEnds(_inherited_socket(pickles_fd), _inherited_socket(buffers_fd))
    os.register_at_fork(after_in_child=sockets.close)  # else a fork would hide the end of its host
    try:
        main_module = sockets.receive_first()
    except (EOFError, OSError):  # the home has ended
        return
    IMPORTING_MAIN.set()
    spawn.prepare(json.loads(main_module))
    IMPORTING_MAIN.clear()
    with asyncio.Runner() as runner:
        pipe = runner.run(SocketPipe.open(sockets))
        try:
            runner.run(_serve(pipe))
        finally:
            # Before the runner cancels the tasks: after a `sys.exit`, no more replies may leave.
            pipe.close()


def _inherited_socket(fd: str) -> socket.socket:
    inherited = socket.socket(fileno=int(fd))
    inherited.set_inheritable(False)
    inherited.settimeout(None)  # a `setdefaulttimeout` of the home has made it non-blocking
    return inherited


def _ignore_signals() -> None:
    def block() -> None:
        signal.pthread_sigmask(signal.SIG_BLOCK, IGNORED_SIGNALS)

    def unblock() -> None:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, IGNORED_SIGNALS)

    def restore_defaults() -> None:
        signal.signal(signal.SIGINT, signal.default_int_handler)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        unblock()

    for number in IGNORED_SIGNALS:
        # Not SIG_IGN, which programs that a handler starts would inherit.
        signal.signal(number, lambda _number, _frame: None)
        signal.siginterrupt(number, False)  # noqa: FBT003 - it takes no keyword
    unblock()
    # They are blocked during a fork, or else a `terminate` right after it would be ignored.
    os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=restore_defaults)


def _die_with_home() -> None:
    """Let the host die with its home, which holds the other end of the standard input."""
    lifeline = os.dup(0)
    with open(os.devnull, "rb") as nothing:  # noqa: PTH123 - it is no path of a file
        os.dup2(nothing.fileno(), 0)  # else what reads its input would wait for ever

    def wait_and_kill() -> None:
        os.read(lifeline, 1)  # the home writes nothing: this returns when it has ended
        os.killpg(0, signal.SIGKILL)

    threading.Thread(target=wait_and_kill, name="effactor-lifeline", daemon=True).start()
    if sys.platform == "linux":  # the thread cannot run while a handler holds the GIL
        ctypes.CDLL(None).prctl(_SET_PARENT_DEATH_SIGNAL, signal.SIGKILL)


async def _serve(pipe: SocketPipe) -> None:
    from effactor_interpreters.hosts.host import run_host  # it needs the extra

    pipe.send(LinkPacket(b"", []))  # the host has started
    await run_host(pipe)
