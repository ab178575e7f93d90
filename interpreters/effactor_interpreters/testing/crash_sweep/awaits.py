"""`AwaitWatcher`: notices the awaits of the user's coroutines.

A real call to a service suspends its caller, but its fake is often an `async def` that never waits.
The event loop cannot see such an await, so we use `sys.monitoring`. The watcher reports three
things: that a coroutine is entered, that it is suspended, and that it has returned to its caller.

Invariant: the reports do not depend on when the watching has begun. A trial that crashes begins
it later than the trial that has listed the crash points, and must number them in the same way.
"""

import sys
from collections.abc import Callable, Generator
from functools import partial
from inspect import CO_COROUTINE
from threading import get_ident
from types import CodeType, FrameType
from typing import Final, final

from effactor._internal.context_managers import contextmanager
from effactor_interpreters.fibers.diagnosis.source_lines import line_of
from effactor_interpreters.fibers.diagnosis.user_code import EFFACTOR_FOLDERS, is_user_file
from effactor_interpreters.simulation.internals.handles import SimulatedHandle

_TOOL_IDS: Final = (3, 4, 5)
"""The ids of `sys.monitoring` that no debugger, profiler or coverage tool has reserved."""


@final
class AwaitWatcher:
    """Watches the user's coroutines in one simulated process."""

    def __init__(self, on_point: Callable[[str], None]) -> None:
        """*on_point* is called with a description whenever a coroutine is entered or returns."""
        self._on_point = on_point
        self._suspension = ""

    def take_suspension(self) -> str:
        """Return where a coroutine was first suspended since the last call, or ""."""
        suspension = self._suspension
        self._suspension = ""
        return suspension

    @contextmanager
    def watching(self) -> Generator[None]:
        """Watch the coroutines of this thread."""
        monitoring = sys.monitoring
        tool = next((each for each in _TOOL_IDS if monitoring.get_tool(each) is None), None)
        if tool is None:
            raise RuntimeError(
                "crash_sweep needs a free id of sys.monitoring; switch off a tool that uses one"
            )
        handlers = {
            monitoring.events.PY_START: self._on_start,
            monitoring.events.PY_YIELD: self._on_suspension,
            monitoring.events.PY_RETURN: self._on_return,
        }
        monitoring.use_tool_id(tool, "effactor")
        try:
            for event, handler in handlers.items():
                monitoring.register_callback(tool, event, partial(_on_event, get_ident(), handler))
            monitoring.set_events(tool, sum(handlers))
            yield
        finally:
            monitoring.free_tool_id(tool)

    def _on_suspension(self, frame: FrameType) -> None:
        if not self._suspension:
            self._suspension = f"while {frame.f_code.co_name} waited at {line_of(frame)}"

    def _on_start(self, frame: FrameType) -> None:
        caller = frame.f_back
        if caller is not None and is_user_file(caller.f_code.co_filename):
            callee = frame.f_code.co_name
            self._on_point(f"when {caller.f_code.co_name} awaited {callee} at {line_of(caller)}")

    def _on_return(self, frame: FrameType) -> None:
        caller = frame.f_back
        callee = frame.f_code.co_name
        if caller is None or caller.f_code is SimulatedHandle.run.__code__:
            self._on_point(f"when the task {callee} had ended")
        # A return into effactor's own code needs no crash point. effactor performs a database
        # transaction next, and the sweep already tries a crash before each transaction.
        elif not caller.f_code.co_filename.startswith(EFFACTOR_FOLDERS):
            self._on_point(f"when {callee} had returned to {line_of(caller)}")


def _on_event(
    thread: int, handler: Callable[[FrameType], None], code: CodeType, *_: object
) -> object:
    if not code.co_flags & CO_COROUTINE:
        return sys.monitoring.DISABLE
    if get_ident() == thread and is_user_file(code.co_filename):
        handler(sys._getframe(1))
    return None
