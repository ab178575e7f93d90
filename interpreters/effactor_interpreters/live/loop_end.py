"""End a system whose event loop closes before the system was shut down, and warn of it."""

from __future__ import annotations

import sys
import warnings
import weakref
from collections.abc import AsyncGenerator
from contextlib import suppress

from effactor_interpreters.runtime.lifecycle.abandon import abandon
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.system.actor_system import public_of
from effactor_interpreters.runtime.turns.turn import IDLE


class LoopEndWatcher:
    """Ends a system with its loop, unless it was shut down before. It is a `LoopEnd`.

    `asyncio.run` closes the asynchronous generators of its loop before the loop itself. One of
    them belongs to this object, and shuts the system down while handlers can still clean up. If a
    loop is closed without `loop.shutdown_asyncgens()`, only garbage collection notices. Then the
    waiting handlers are closed, and cannot await anything.
    """

    def __init__(self, system: System) -> None:
        """Begin to watch; the loop of the system must be running."""
        self._system = system
        self._is_released = False
        self._generator = _until_closed(weakref.ref(self))
        # Its first step registers it with the loop. That step does not wait.
        with suppress(StopIteration):
            self._generator.__anext__().send(None)

    def release(self) -> None:
        """Stop watching: the system was shut down."""
        if not self._is_released:
            self._is_released = True
            with suppress(StopIteration):
                self._generator.aclose().send(None)

    async def loop_closes(self) -> None:
        """End the system while its loop still runs."""
        if self._is_released:
            return
        self._is_released = True
        system = self._system
        warning = _warning(system)
        await public_of(system).shutdown(timeout=0.0)
        if warning:
            warnings.warn(warning, RuntimeWarning, stacklevel=2)

    def loop_is_closed(self) -> None:
        """End the system although its loop is closed already."""
        if self._is_released:
            return
        self.release()
        system = self._system
        warning = _warning(system)
        system.start_nothing_more()
        abandon(system)
        if warning:
            warnings.warn(warning, RuntimeWarning, stacklevel=2)

    def __del__(self) -> None:
        """End a system that has become garbage. Its objects are still intact at this point."""
        if not self._is_released and not sys.is_finalizing():
            self.loop_is_closed()


def _warning(system: System) -> str:
    """Return the text of the warning; "" for an idle private system, which loses nothing."""
    if not system.is_private:
        return (
            f"the actor system {system.name!r} was not shut down before its event loop closed or "
            'the system was deleted; write "async with ActorSystem(...) as system", or "await '
            'system.shutdown()"; for an App, also one that only sends or asks, "await app.stop()"'
        )
    busy = [cell.full_path for cell in system.cells.values() if cell.state != IDLE]
    if not busy:
        return ""
    way_out = 'write "await ref.stop()" and "await ref.join()"'
    return f"{busy[0]} was still running when its event loop closed; {way_out}"


async def _until_closed(weak_watcher: weakref.ref[LoopEndWatcher]) -> AsyncGenerator[None]:
    try:
        yield
    finally:
        watcher = weak_watcher()
        if watcher is not None:
            await watcher.loop_closes()
