"""Log the I/O of a durable workflow's body. It is not refused: runs that wait would be stuck.

The first durable run outside of a simulation wraps the few functions that open a connection or
start a process. A wrapper reads one context variable, and calls the function. It stays in place,
because another library may have wrapped it in turn.

A library that connects in C, or keeps its connections open, needs an entry of its own.

Rejected:

* An audit hook (PEP 578). Python calls it for each `id()` in the process, and cannot remove it.
  `copy.deepcopy` then took twice as long.
* Wrapping `socket.send`. Each write of the event loop would pay, and so would its wake-ups.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from contextvars import ContextVar
from functools import reduce, wraps
from types import ModuleType
from typing import TYPE_CHECKING, Final, final

from effactor_interpreters.durable.performer import LOG
from effactor_interpreters.fibers.body_io import OPENS_CONNECTION, USES_CONNECTION, body_frame
from effactor_interpreters.runtime.state.parts import Part

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType

    from effactor_interpreters.runtime.state.system import System

_STARTS_PROCESS: Final = "starts a process"
_WATCHED: Final = {
    "socket:socket.connect": OPENS_CONNECTION,
    "socket:socket.connect_ex": OPENS_CONNECTION,
    "sqlite3:connect": OPENS_CONNECTION,
    "sqlite3.dbapi2:connect": OPENS_CONNECTION,
    # What their `connect` calls: a user may have imported that by its name.
    "psycopg.connection:conninfo_attempts": OPENS_CONNECTION,
    "psycopg2:_connect": OPENS_CONNECTION,
    "http.client:HTTPConnection.send": USES_CONNECTION,
    "httpx:Client.send": USES_CONNECTION,
    "sqlalchemy:Engine.raw_connection": USES_CONNECTION,
    "subprocess:Popen.__init__": _STARTS_PROCESS,
    "multiprocessing.process:BaseProcess.start": _STARTS_PROCESS,
    "os:fork": _STARTS_PROCESS,
    "os:posix_spawn": _STARTS_PROCESS,
    "os:posix_spawnp": _STARTS_PROCESS,
    "os:system": _STARTS_PROCESS,
}
_WATCHED_MARK: Final = "__effactor_watched__"


@final
class BodyIoLog(Part):
    """Logs each line once for a system."""

    def __init__(self) -> None:
        self._lines: set[str] = set()

    def report(self, action: str, caller: FrameType) -> None:
        """Log what some code does, if that is a body whose line was not logged before."""
        body = body_frame(caller)
        if body is None:
            return
        line = f"line {body.f_lineno} of {body.f_code.co_filename}"
        if line not in self._lines:
            self._lines.add(line)
            LOG.error(
                "%s %s in the body of a durable workflow (%s); each replay does that again, as "
                "after a wait, so move it into a step: yield from free_thread(function, ...)",
                body.f_code.co_name,
                action,
                line,
            )


current_io_log: Final[ContextVar[BodyIoLog | None]] = ContextVar("effactor_io_log", default=None)
"""Is set while a durable workflow reacts to an event."""


def io_log_of(system: System) -> BodyIoLog | None:
    """Return the part of a system, attached on first use; None in a simulation, which refuses."""
    if not system.world.reaches_servers:
        return None
    log = system.parts.find(BodyIoLog)
    if log is None:
        _watch_all()
        log = system.parts.attach(BodyIoLog())
    return log


def _watch_all() -> None:
    for name, action in _WATCHED.items():
        module, _, path = name.partition(":")
        *classes, function = path.split(".")
        with suppress(KeyError, AttributeError):  # it is not imported, or of another release
            _watch(reduce(getattr, classes, sys.modules[module]), function, action)


def _watch(owner: object, name: str, action: str) -> None:
    function: Callable[..., object] = getattr(owner, name)
    if hasattr(function, _WATCHED_MARK):
        return

    @wraps(function)
    def watched(*args: object, **kwargs: object) -> object:
        log = current_io_log.get()
        if log is not None:
            log.report(action, sys._getframe())  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
        return function(*args, **kwargs)

    if isinstance(owner, ModuleType):
        watched.__module__ = owner.__name__  # where pickle looks for it
    setattr(watched, _WATCHED_MARK, True)
    setattr(owner, name, watched)
