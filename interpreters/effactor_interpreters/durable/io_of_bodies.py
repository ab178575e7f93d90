"""Log the I/O of a durable program's body. It is not refused: runs that wait would be stuck."""

from __future__ import annotations

from contextvars import ContextVar
from typing import TYPE_CHECKING, Final, final

from effactor_interpreters.durable.performer import LOG
from effactor_interpreters.fibers.body_io import OPENS_FILE, body_frame, listen_for_io
from effactor_interpreters.runtime.state.parts import Part

if TYPE_CHECKING:
    from types import FrameType

    from effactor_interpreters.runtime.state.system import System


@final
class BodyIoLog(Part):
    """Logs each line once for a system."""

    def __init__(self) -> None:
        self._lines: set[str] = set()
        listen_for_io(_notice)

    def report(self, action: str, body: FrameType) -> None:
        """Log what a body does, unless its line was logged before."""
        line = f"line {body.f_lineno} of {body.f_code.co_filename}"
        if line not in self._lines:
            self._lines.add(line)
            LOG.error(
                "%s %s in the body of a durable program (%s); each replay does that again, as "
                "after a wait, so move it into a step: yield from free_thread(function, ...)",
                body.f_code.co_name,
                action,
                line,
            )


current_io_log: Final[ContextVar[BodyIoLog | None]] = ContextVar("effactor_io_log", default=None)
"""Is set while a durable program reacts to an event."""


def io_log_of(system: System) -> BodyIoLog:
    """Return the part of a system. It is attached on first use."""
    return system.parts.find(BodyIoLog) or system.parts.attach(BodyIoLog())


def _notice(action: str, caller: FrameType) -> None:
    log = current_io_log.get()
    if log is not None and action != OPENS_FILE:
        body = body_frame(caller)
        if body is not None:
            log.report(action, body)
