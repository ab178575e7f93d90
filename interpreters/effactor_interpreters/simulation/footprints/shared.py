"""What actors share after all: asyncio's locks and the like, which are tracked, and the rest."""

from __future__ import annotations

import asyncio
import sys
from collections import deque
from typing import TYPE_CHECKING, Any, Final, cast

from effactor_interpreters.simulation.footprints.footprint import SHARED
from effactor_interpreters.simulation.sandbox.active_world import current_world
from effactor_interpreters.simulation.sandbox.guard import is_machinery
from effactor_interpreters.simulation.sandbox.loop import SimulatedFuture

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from effactor_interpreters.simulation.sandbox.patches import Patches
    from effactor_interpreters.simulation.world.world import SimulatedWorld

_TRACKED: Final[tuple[Any, ...]] = (
    *(asyncio.Lock, asyncio.Event, asyncio.Condition, asyncio.Semaphore, asyncio.Queue),
    asyncio.Barrier,
)
_CONTAINERS: Final = (list, dict, set, bytearray, deque)


def track(world: SimulatedWorld, patches: Patches) -> None:
    """Note each use of asyncio's futures, locks, events, conditions, semaphores and queues."""
    world.loop().future_type = _Future
    for kind in _TRACKED:
        patches.put(kind, "__init__", _naming(kind.__init__))
        patches.put(kind, "__getattribute__", _use)


def _naming(real: Callable[..., None]) -> Callable[..., None]:
    """Name a new object after its creator: the same name in every schedule."""

    def init(self: Any, *args: Any, **options: Any) -> None:
        world = current_world()
        if world is not None:
            self.effactor_name = world.numbered((world.sender(), "made"))
        real(self, *args, **options)

    return init


def _use(self: Any, name: str) -> Any:
    world = current_world()
    if world is not None and world.footprints is not None and name != "effactor_name":
        world.footprints.write((SHARED, *getattr(self, "effactor_name", ())))
    return object.__getattribute__(self, name)


class _Future(SimulatedFuture):
    __init__ = _naming(SimulatedFuture.__init__)
    __getattribute__ = _use


def untracked(actor: Any) -> Iterator[Any]:
    """Find the objects that an actor has, can change, and might share."""
    for value in cast("dict[str, Any]", vars(actor)).values():
        kind: Any = value.__class__
        if kind in _CONTAINERS or (
            hasattr(value, "__dict__")
            and not isinstance(value, (type, SimulatedFuture, *_TRACKED))
            and not callable(value)
            and not getattr(getattr(kind, "__dataclass_params__", None), "frozen", False)
            and not is_machinery(_file_of(kind))
        ):
            yield value


def _file_of(kind: type[Any]) -> str:
    return getattr(sys.modules.get(kind.__module__), "__file__", None) or ""
