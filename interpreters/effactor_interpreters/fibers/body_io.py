"""Notice I/O in the body of a program, which a replay would repeat.

An audit hook (PEP 578) learns of the I/O, and the stack says who is to blame: the engine must have
called that code as a part of a program. So nothing marks the start and the end of a body, and a
program without I/O pays nothing.

Invariants:

* An import, a handler of `logging` and a finalizer are never blamed, nor is code that the engine
  calls for another reason, such as a step, a codec or an exporter of spans.
* The hook is installed by the first durable run or simulation. Python cannot remove it. For any
  other event it only looks up a name.

Python has no event for a write to an open socket, or for what a library does in C. Of the clients
with open connections, those on `http.client` and `smtplib` are noticed. The simulator has its own
sockets, and so notices more.

Rejected: replacing `socket.connect` during each reaction. Other threads would see that, too.
"""

from __future__ import annotations

import sys
from inspect import CO_GENERATOR
from itertools import takewhile
from typing import TYPE_CHECKING, Any, Final

from effactor.programs._step_keys import PROGRAM_BODY, current_scope

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType

OPENS_CONNECTION: Final = "opens a connection"
USES_CONNECTION: Final = "uses a connection"
OPENS_FILE: Final = "opens a file"
_STARTS_PROCESS: Final = "starts a process"

_ACTIONS: Final = {
    "socket.connect": OPENS_CONNECTION,
    "socket.getaddrinfo": OPENS_CONNECTION,  # all that is seen of psycopg, which connects in C
    "sqlite3.connect": OPENS_CONNECTION,
    "http.client.send": USES_CONNECTION,
    "smtplib.send": USES_CONNECTION,
    "subprocess.Popen": _STARTS_PROCESS,
    "os.system": _STARTS_PROCESS,
    "os.fork": _STARTS_PROCESS,
    "os.posix_spawn": _STARTS_PROCESS,
    "os.spawn": _STARTS_PROCESS,
    "open": OPENS_FILE,
}
"""What the code does, by the name of the audit event."""

_INTERPRETERS: Final = "effactor_interpreters."
_CALLERS_OF_BODIES: Final = frozenset(
    f"{_INTERPRETERS}fibers.{name}" for name in ("fiber", "frames", "catching", "effects")
)
# These stand in for sockets and drivers, so they are a part of the I/O.
_SIMULATED_IO: Final = (f"{_INTERPRETERS}simulation.sandbox", f"{_INTERPRETERS}simulation.drivers")
_NEVER_BLAMED: Final = frozenset(
    {"importlib._bootstrap", "_frozen_importlib", "logging", "weakref"}
)

_listeners: Final[list[Callable[[str, FrameType], None]]] = []


def listen_for_io(listener: Callable[[str, FrameType], None]) -> None:
    """From now on, call a function before each I/O of the process, with its words and its frame."""
    if listener not in _listeners:
        _listeners.append(listener)
        if _listeners[0] is listener:
            sys.addaudithook(_audit)


def _audit(event: str, _arguments: tuple[Any, ...]) -> None:
    if event in _ACTIONS:
        caller = sys._getframe().f_back  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
        if caller is not None:
            for listener in _listeners:
                listener(_ACTIONS[event], caller)


def body_frame(innermost: FrameType) -> FrameType | None:
    """Return the frame of the program's body for which some code runs; None if it runs for none.

    In a durable run, the functions of `map`, `bind` and `handle` are replayed, and so count too.
    """
    foreign: list[FrameType] = []  # the outermost last
    frame: FrameType | None = innermost
    while frame is not None:
        module = module_of(frame)
        if module in _NEVER_BLAMED or frame.f_code.co_name == "__del__":
            return None
        if module.startswith(_INTERPRETERS):
            if not module.startswith(_SIMULATED_IO):
                return _called_body(frame, foreign) if module in _CALLERS_OF_BODIES else None
        elif not module.startswith("effactor."):
            foreign.append(frame)
        frame = frame.f_back
    return None


def _called_body(engine: FrameType, foreign: list[FrameType]) -> FrameType | None:
    if not foreign:
        return None
    outermost = foreign[-1]
    # Only a do-block is resumed by the engine itself; the generator of a stream's source is not.
    if outermost.f_back is engine and _is_generator(outermost):
        # It may delegate to generators without `@program`. The innermost has the line.
        *_, innermost = takewhile(_is_generator, reversed(foreign))
        return innermost
    return outermost if current_scope.get() is PROGRAM_BODY else None


def _is_generator(frame: FrameType) -> bool:
    return bool(frame.f_code.co_flags & CO_GENERATOR)


def module_of(frame: FrameType) -> str:
    """Return the name of the module whose code a frame runs."""
    return str(frame.f_globals.get("__name__", ""))
