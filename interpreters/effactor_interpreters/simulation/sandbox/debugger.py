"""Let `q` in the debugger end all runs of a search, wherever the breakpoint is.

A debugger quits by raising an exception in the code that it has stopped: `BdbQuit`, pytest's
`Exit`, or `SystemExit`. A supervisor or the test might catch that exception, and
a search would take it for a failure, whose reruns lead back to the breakpoint. So we intercept it
where it leaves the debugger, in the dispatch methods of the base class of pdb and its relatives:
https://docs.python.org/3/library/bdb.html#bdb.Bdb.dispatch_line

Invariants:

* After `q`, no prompt appears and no run begins, even if user code catches every exception.
* The caller of the simulator gets the debugger's own exception, as without the simulator.

Rejected: recognizing the exception at the end of the run. It may never get there, and a
`SystemExit` of the user's code is an ordinary failure.
"""

from bdb import Bdb
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

from effactor_interpreters.simulation.world.record import RunRecord, current_record

if TYPE_CHECKING:
    from effactor_interpreters.simulation.internals.patches import Patches

_EVENTS: Final = ("line", "call", "return", "exception", "opcode")


class DebuggerQuit(KeyboardInterrupt):
    """Carries the debugger's exception to the outermost `guarded()`, which raises it again.

    As a `KeyboardInterrupt`, it passes through supervisors, tasks and the stages of a search.
    """

    def __init__(self, original: BaseException) -> None:
        super().__init__("the debugger was quit")
        self.original: BaseException = original


def install(patches: Patches) -> None:
    for event in _EVENTS:
        name = f"dispatch_{event}"
        if hasattr(Bdb, name):
            patches.put_inside(current_record, Bdb, name, partial(_dispatch, getattr(Bdb, name)))


def _dispatch(
    real: Callable[..., object], record: RunRecord, debugger: Bdb, /, *event: object
) -> object:
    """Pass an event to the debugger, which may show its prompt."""
    if record.debugger_quit is not None:
        debugger.set_quit()  # the run has reached another breakpoint on its way out
        return None
    if record.is_in_debugger:
        return real(debugger, *event)  # after pdb's command `debug`, `q` ends only the inner prompt
    record.is_in_debugger = True
    try:
        return real(debugger, *event)
    except (Exception, SystemExit) as error:
        record.debugger_quit = DebuggerQuit(error)
        if record.has_ended:
            debugger.set_quit()
            return None  # an exception would keep the run from closing its other tasks
        record.escaped = record.debugger_quit  # ends the run after this step
        raise record.debugger_quit from None
    finally:
        record.is_in_debugger = False
