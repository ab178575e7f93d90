"""End a system whose event loop closes before the system was shut down, and warn of it."""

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
    """Shuts a system down when its event loop ends, if the user has not done so.

    This class implements `LoopEnd`. asyncio has no callback for the end of a loop, but
    `asyncio.run` closes all asynchronous generators just before it closes the loop. So we keep a
    suspended generator, whose `finally` shuts the system down while handlers can still clean up.
    The generator can be removed if asyncio ever gets such a callback. See `Runner.close` in:
    https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/runners.py

    If a loop is closed without `loop.shutdown_asyncgens()`, we only notice during garbage
    collection. The waiting handlers are then closed, and cannot await anything.
    """

    def __init__(self, system: System) -> None:
        """Start watching the system's event loop, which must be running."""
        self._system = system
        self._is_released = False
        self._generator = _until_closed(weakref.ref(self))
        # Advance the generator to its `yield`, which makes asyncio register it with the loop. The
        # generator awaits nothing before that point, so we can drive it by hand.
        with suppress(StopIteration):
            self._generator.__anext__().send(None)

    def release(self) -> None:
        """Stop watching: the system was shut down."""
        if not self._is_released:
            self._is_released = True
            with suppress(StopIteration):
                self._generator.aclose().send(None)

    async def on_loop_closing(self) -> None:
        """Shut the system down immediately, because its event loop is about to close."""
        if self._is_released:
            return
        self._is_released = True
        system = self._system
        warning = _warning(system)
        await public_of(system).shutdown(timeout=0.0)
        if warning:
            warnings.warn(warning, RuntimeWarning, stacklevel=2)

    def on_loop_closed(self) -> None:
        """End the system after its event loop has already closed."""
        if self._is_released:
            return
        self.release()
        system = self._system
        warning = _warning(system)
        system.refuse_new_actors()
        abandon(system)
        if warning:
            warnings.warn(warning, RuntimeWarning, stacklevel=2)

    def __del__(self) -> None:
        """End a system that is being garbage collected. Its objects are still intact here."""
        if not self._is_released and not sys.is_finalizing():
            self.on_loop_closed()


def _warning(system: System) -> str:
    """Return the warning that the system was not shut down.

    Returns "" for a private (implicitly created) system whose actors are all idle, because no work
    is lost.
    """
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
            await watcher.on_loop_closing()
