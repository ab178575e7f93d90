"""Simulate `fcntl` and its relatives in `os` for the file descriptor of a simulated socket.

Libraries use these calls to set the two flags that `socket` also has methods for: whether a child
process inherits the socket, and whether it blocks. We refuse all other commands.
"""

import errno
import os
import sys
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NoReturn

from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.network import sockets
from effactor_interpreters.simulation.sandbox.network.selector import FIRST_FD

if TYPE_CHECKING:
    from effactor_interpreters.simulation.internals.patches import Patches

_ONLY_FLAGS: Final = (
    "such a socket has no real file descriptor, and only the flags FD_CLOEXEC and O_NONBLOCK are "
    "simulated; use the methods of the socket, or a fake in the test"
)


def _set_blocking(end: sockets.SimulatedSocket, is_blocking: object, /) -> None:
    # Python waits by itself for a socket that has a timeout, so the flag changes nothing there.
    if not end.gettimeout():
        end.setblocking(bool(is_blocking))


def _is_blocking(end: sockets.SimulatedSocket, /) -> bool:
    return end.gettimeout() is None


def _replace(patches: Patches, module: object, name: str, simulated: Callable[..., object]) -> None:
    """Patch a function whose first argument is a file, so that *simulated* serves our sockets."""
    real: Any = getattr(module, name, None)

    def call(
        open_network: Callable[[], sockets.SocketNetwork], /, *args: Any, **kwargs: Any
    ) -> object:
        file = args[0] if args else None
        fd = file.fileno() if isinstance(file, sockets.SimulatedSocket) else file
        if not isinstance(fd, int) or fd < FIRST_FD:
            return real(*args, **kwargs)
        end = open_network().open_socket(fd)
        if end is None:
            raise sockets.failure(errno.EBADF)
        return simulated(end, *args[1:])

    patches.put_inside(sockets.network_opener, module, name, call)


if sys.platform != "win32":
    import fcntl

    def _fcntl(end: sockets.SimulatedSocket, command: int, flags: Any = 0, /) -> int:
        if command == fcntl.F_GETFD:
            return 0 if end.get_inheritable() else fcntl.FD_CLOEXEC
        if command == fcntl.F_GETFL:
            return os.O_RDWR if _is_blocking(end) else os.O_RDWR | os.O_NONBLOCK
        if command == fcntl.F_SETFD:
            end.set_inheritable(not flags & fcntl.FD_CLOEXEC)
        elif command == fcntl.F_SETFL and not flags & os.O_ASYNC:
            _set_blocking(end, not flags & os.O_NONBLOCK)
        else:
            raise escape(f"fcntl with the command {command} on a simulated socket", _ONLY_FLAGS)
        return 0

    def _refuse(name: str, /, *_args: object) -> NoReturn:
        raise escape(f"{name} on a simulated socket", _ONLY_FLAGS)


def install(patches: Patches) -> None:
    """Patch `fcntl` and `os`. Their functions stay as they are for real files."""
    _replace(patches, os, "get_inheritable", sockets.SimulatedSocket.get_inheritable)
    _replace(patches, os, "set_inheritable", sockets.SimulatedSocket.set_inheritable)
    _replace(patches, os, "get_blocking", _is_blocking)
    _replace(patches, os, "set_blocking", _set_blocking)
    if sys.platform != "win32":
        _replace(patches, fcntl, "fcntl", _fcntl)
        for name in ("ioctl", "flock", "lockf"):
            _replace(patches, fcntl, name, partial(_refuse, name))
