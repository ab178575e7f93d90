"""`AwaitWatcher`: notices the awaits of the user's coroutines.

A real call to a service suspends its caller, but its fake is often an `async def` that never waits.
The event loop cannot see such an await, so this is a hook of `sys.setprofile`. It reports three
things: that a coroutine is entered, that it is suspended, and that it has returned to its caller.

Invariant: the reports do not depend on when the hook was installed. A trial that crashes installs
it later than the trial that has listed the crash points, and must number them in the same way.
"""

from __future__ import annotations

from dis import opmap
from inspect import CO_COROUTINE
from typing import TYPE_CHECKING, Final, final

from effactor_interpreters.fibers.diagnosis.source_lines import line_of
from effactor_interpreters.fibers.diagnosis.user_code import EFFACTOR_FOLDERS, is_user_file
from effactor_interpreters.simulation.internals.handles import SimulatedHandle

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType

# The profile hook gets the same "return" event when a coroutine is suspended as when it returns. We
# recognize a suspension by the frame's current opcode, which we observed to be `YIELD_VALUE`, or
# `RESUME` since Python 3.13. This check can be removed once we require Python 3.12 and use
# `sys.monitoring`, which has a separate event for suspensions. `setup_profile` merges the two
# events for profile hooks:
# https://github.com/python/cpython/blob/051bfbbdc036546725909c18c04db0468347d522/Python/legacy_tracing.c
_SUSPENDED: Final = frozenset({opmap["YIELD_VALUE"], opmap["RESUME"]})
_RETURNED: Final = frozenset(opmap[name] for name in opmap if name.startswith("RETURN_"))
# The lowest two bits of the argument of `RESUME` are zero at the start of a function:
# https://docs.python.org/3/library/dis.html#opcode-RESUME
_RESUME_LOCATION: Final = 0b11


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

    def on_profile_event(self, frame: FrameType, event: str, _argument: object) -> None:
        """Handle a call or return event. This is the hook for `sys.setprofile`."""
        code = frame.f_code
        if not code.co_flags & CO_COROUTINE or not is_user_file(code.co_filename):
            return
        if event == "call" and _is_at_start(frame):
            self._entered(frame)
        elif event == "return":
            instruction = code.co_code[frame.f_lasti]
            if instruction in _SUSPENDED:
                waits = f"while {code.co_name} waited at {line_of(frame)}"
                self._suspension = self._suspension or waits
            elif instruction in _RETURNED:
                self._on_return(frame)

    def _entered(self, frame: FrameType) -> None:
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


def _is_at_start(frame: FrameType) -> bool:
    """Return whether a "call" event is the start of a coroutine, and not the end of a wait."""
    instruction, argument = frame.f_code.co_code[frame.f_lasti : frame.f_lasti + 2]
    return instruction == opmap["RESUME"] and not argument & _RESUME_LOCATION
