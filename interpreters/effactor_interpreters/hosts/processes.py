"""`ProcessHosts`: hosts in child processes.

A host is a new interpreter, because a process with an event loop must not be forked. It is not a
`multiprocessing.Process`, which would start a further process that outlives the system.
"""

from __future__ import annotations

import asyncio
import ctypes
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import traceback
from contextlib import suppress
from multiprocessing import spawn
from pathlib import Path
from typing import Final, final

from typing_extensions import override

from effactor_interpreters.hosts.engine_interface import Hosts, Pipe

_MAIN: Final = f"import sys; sys.path[:] = sys.argv[3:]; from {__name__} import main; main()"
_FLAGS: Final[list[str]] = vars(subprocess)["_args_from_interpreter_flags"]()  # such as -O and -W
_OPTIONS: Final = (*_FLAGS, "-u", "-X", "faulthandler", "-c", _MAIN)
_SET_PARENT_DEATH_SIGNAL: Final = 1
_IMPORTING: Final = threading.Event()
"""Set while a host imports the main module of its home."""


@final
class ProcessHosts(Hosts):
    """Child processes for actors: `ActorSystem(dispatchers={"images": ProcessHosts(4)})`.

    Every system has the dispatcher `"process"`, which is a `ProcessHosts()`. A process starts when
    an actor needs it, and ends with its system. It imports the main script, so the script needs
    `if __name__ == "__main__":`. This needs Linux or macOS, and the extra `processes`.

    Args:
        size: The largest number of processes; None for one for each core, and 2 in a simulation.

    Raises:
        ValueError: If *size* is below 1.
    """

    @override
    async def start(self) -> Pipe:
        """Start one process. The system calls this."""
        if _IMPORTING.is_set():
            os._exit(1)  # each host would start hosts; its home explains the exit
        here, there = socket.socketpair()
        with there:
            pipe = _Socket(*await asyncio.open_connection(sock=here))
            command = [sys.executable, *_OPTIONS, str(there.fileno()), _script(), *sys.path]
            try:
                # In a session of its own, it does not get the Ctrl-C of the terminal.
                pipe.process = subprocess.Popen(  # noqa: ASYNC220, S603 - it does not wait
                    command, stdin=-1, pass_fds=[there.fileno()], start_new_session=True
                )
                there.close()
                if await pipe.receive() is None:
                    raise RuntimeError(
                        "ProcessHosts: a host ended while it imported the main script; unless it "
                        'printed an error, start the system below `if __name__ == "__main__":`'
                    )
            except BaseException:
                pipe.kill()
                raise
        return pipe


def _script() -> str:
    """Describe the main module as `multiprocessing` does. A notebook has none."""
    module, found = sys.modules["__main__"], dict[str, object](sys_argv=sys.argv)
    if module.__spec__ is not None:
        found["init_main_from_name"] = module.__spec__.name
    elif Path(path := getattr(module, "__file__", "")).is_file():
        found["init_main_from_path"] = path
    return json.dumps(found)


class _Socket:
    """One end of a pair of sockets."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer
        self.process: subprocess.Popen[bytes] | None = None

    def send(self, data: bytes) -> None:
        if not self._writer.is_closing():
            self._writer.write(len(data).to_bytes(8) + data)

    async def receive(self) -> bytes | None:
        try:
            return await self._reader.readexactly(int.from_bytes(await self._reader.readexactly(8)))
        except (EOFError, OSError):
            return None

    def kill(self) -> None:
        self._writer.transport.abort()
        process, self.process = self.process, None
        if process is not None:
            with process, suppress(OSError):  # it may have ended
                os.killpg(process.pid, signal.SIGKILL)


def main() -> None:
    """Be a host, in a child process."""
    signal.signal(signal.SIGINT, lambda _number, _frame: None)
    if sys.platform == "linux":  # the thread below cannot run while a handler holds the GIL
        ctypes.CDLL(None).prctl(_SET_PARENT_DEATH_SIGNAL, signal.SIGKILL)
    threading.Thread(target=_end_with_home, args=[os.dup(0)], daemon=True).start()
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)  # else what reads its input would wait for ever
    end = socket.socket(fileno=int(sys.argv[1]))
    end.set_inheritable(False)
    os.register_at_fork(after_in_child=end.close)  # else a fork would hide the end of its host
    _IMPORTING.set()
    spawn.prepare(json.loads(sys.argv[2]))
    _IMPORTING.clear()
    try:  # not `asyncio.run`, which would keep taking messages after a `sys.exit`
        asyncio.new_event_loop().run_until_complete(_serve(end))
    except BaseException:
        traceback.print_exc()
    finally:
        os.killpg(0, signal.SIGKILL)


def _end_with_home(home: int) -> None:
    os.read(home, 1)  # the home writes nothing: this returns when it has ended
    os.killpg(0, signal.SIGKILL)


async def _serve(end: socket.socket) -> None:
    from effactor_interpreters.hosts.host import run_host

    pipe = _Socket(*await asyncio.open_connection(sock=end))
    pipe.send(b"")
    await run_host(pipe)
