"""Let asyncio's futures, locks and queues record each use in the footprints."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor_interpreters.simulation.footprints.footprint import SHARED, TRACKED
from effactor_interpreters.simulation.sandbox.loop import SimulatedFuture, current_loop

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.simulation.internals.patches import Patches
    from effactor_interpreters.simulation.sandbox.loop import SimulatedLoop


def track(loop: SimulatedLoop, patches: Patches) -> None:
    """Note each use of asyncio's futures, locks, events, conditions, semaphores and queues."""
    loop.future_type = _Future
    for kind in TRACKED:
        patches.put(kind, "__init__", _naming(kind.__init__))
        patches.put(kind, "__getattribute__", _use)


def _naming(real: Callable[..., None]) -> Callable[..., None]:
    """Name a new object after its creator: the same name in every schedule."""

    def init(self: Any, *args: Any, **options: Any) -> None:
        loop = current_loop.get()
        if loop is not None:
            self.effactor_name = loop.name_for_object()
        real(self, *args, **options)

    return init


def _use(self: Any, name: str) -> Any:
    loop = current_loop.get()
    if loop is not None and loop.footprints is not None and name != "effactor_name":
        loop.footprints.write((SHARED, *getattr(self, "effactor_name", ())))
    return object.__getattribute__(self, name)


class _Future(SimulatedFuture[Any]):
    __init__ = _naming(SimulatedFuture[Any].__init__)
    __getattribute__ = _use
