"""`SimulatedHandle`: a callback of the simulated event loop."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from effactor_interpreters.fibers.source_lines import OWN_FOLDERS
from effactor_interpreters.simulation.internals.asyncio_internals import OpenHandle

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System


class SimulatedHandle(OpenHandle):
    """A ready callback.

    Attributes:
        system: In whose process it runs; see `Replicas`.
        woken_by_socket: For a callback of a socket, see `WakeUps.holds_up_socket`. Else None.
        passes_on: Whether it is a callback of asyncio by which one future settles another.
    """

    system: System | None = None
    woken_by_socket: range | None = None
    passes_on: bool = False

    def run(self) -> None:
        """Run it, unless it was cancelled. An error of effactor's own callbacks ends the step."""
        if self.is_cancelled:
            return
        function = self.function
        try:
            self.context.run(function, *self.arguments)
        except (Exception, asyncio.CancelledError) as error:
            inner = error.__traceback__ and error.__traceback__.tb_next
            if inner and inner.tb_frame.f_code.co_filename.startswith(OWN_FOLDERS):
                raise
            message = f"Exception in callback {getattr(function, '__qualname__', function)}()"
            context = {"message": message, "exception": error, "handle": self}
            self.loop.call_exception_handler(context)


SimulatedHandle.__name__ = "Handle"  # its `repr` begins with it
