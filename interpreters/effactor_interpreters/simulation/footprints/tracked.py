"""What actors share, tracked by each read and change: collections, and asyncio's locks."""

from __future__ import annotations

import asyncio
import sys
from collections import deque
from typing import TYPE_CHECKING, Any, Final, cast

from typing_extensions import override

from effactor_interpreters.fibers.places import is_machinery
from effactor_interpreters.simulation.footprints.footprint import (
    ACTORS,
    DEAD_LETTERS,
    SHARED,
    TOPICS,
    on_behalf_of,
)
from effactor_interpreters.simulation.sandbox.loop import SimulatedFuture
from effactor_interpreters.simulation.sandbox.patches import Patches, current_world

if TYPE_CHECKING:
    from _collections_abc import dict_items
    from collections.abc import Callable, Iterator

    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.simulation.footprints.recorder import Footprints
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


class _Future(SimulatedFuture[Any]):
    __init__ = _naming(SimulatedFuture[Any].__init__)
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


class TrackedCells(dict[str, Any]):
    """The actors of a system by path; tells who looks for a name, takes one or frees it."""

    def __init__(self, footprints: Footprints) -> None:
        super().__init__()
        self._footprints = footprints

    @override
    def __setitem__(self, path: str, cell: Cell) -> None:
        name, numbered, _ = path.partition("#")
        if numbered:
            self._footprints.write(("number", name))
        self._footprints.changed(ACTORS)
        self._footprints.write(("name", path))
        cell.variables.run(on_behalf_of.set, cell.front.ref.path)
        super().__setitem__(path, cell)

    @override
    def __delitem__(self, path: str) -> None:
        self._footprints.changed(ACTORS)
        self._footprints.write(("name", path))
        super().__delitem__(path)

    @override
    def pop(self, path: str, default: Any = None) -> Any:
        """Free a name."""
        self._footprints.changed(ACTORS)
        self._footprints.write(("name", path))
        return super().pop(path, default)

    @override
    def get(self, path: str, default: Any = None) -> Any:
        """Look for a name."""
        self._footprints.read(("name", path))
        return super().get(path, default)

    @override
    def __contains__(self, path: object) -> bool:
        self._footprints.read(("name", path))
        return super().__contains__(path)

    @override
    def items(self) -> dict_items[str, Any]:
        """List them all."""
        self._footprints.look(ACTORS)
        return super().items()


class TrackedRoutes(dict[Any, Any]):
    """Who receives what is published to a topic; tells who publishes, and who subscribes."""

    def __init__(self, footprints: Footprints) -> None:
        super().__init__()
        self._footprints = footprints

    @override
    def get(self, topic: Any, default: Any = None) -> Any:
        """Return the subscribers. A publisher calls this."""
        self._footprints.write(TOPICS)
        return super().get(topic, default)

    @override
    def clear(self) -> None:
        """Remove all entries. A new or removed subscriber causes this call."""
        self._footprints.write(TOPICS)
        super().clear()


class TrackedDeadLetters(deque[Any]):
    """The dead letters of a system; tells who adds one, and who looks at them."""

    def __init__(self, footprints: Footprints, earlier: deque[Any]) -> None:
        super().__init__(earlier, earlier.maxlen)
        self._footprints = footprints

    @override
    def append(self, letter: Any, /) -> None:
        """Add one."""
        self._footprints.changed(DEAD_LETTERS)
        super().append(letter)

    @override
    def copy(self) -> Any:
        """Copy what there is; the copy tells nothing more."""
        return deque(self, self.maxlen)

    __copy__ = copy


def _looking(name: str) -> Any:
    real = getattr(deque, name)

    def look(self: TrackedDeadLetters, *args: Any) -> Any:
        self._footprints.look(DEAD_LETTERS)  # pyright: ignore[reportPrivateUsage]
        return real(self, *args)

    return look


for _name in (
    *("__len__", "__iter__", "__reversed__", "__getitem__", "__contains__", "count", "index"),
    *("clear", "pop", "popleft"),  # what they take away depends on what there was
):
    setattr(TrackedDeadLetters, _name, _looking(_name))
