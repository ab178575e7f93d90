"""The collections of a system that record each read and change in the footprints."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any

from typing_extensions import override

from effactor_interpreters.simulation.footprints.footprint import (
    ACTORS,
    DEAD_LETTERS,
    TOPICS,
    on_behalf_of,
)

if TYPE_CHECKING:
    from _collections_abc import dict_items

    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.simulation.footprints.recorder import Footprints


class TrackedCells(dict[str, Any]):
    """The actors of a system by path; tells who looks for a name, takes one or frees it."""

    def __init__(self, footprints: Footprints) -> None:
        super().__init__()
        self._footprints = footprints

    def _renames(self, path: str) -> None:
        self._footprints.changed(ACTORS)
        self._footprints.write(("name", path))

    @override
    def __setitem__(self, path: str, cell: Cell) -> None:
        name, numbered, _ = path.partition("#")
        if numbered:
            self._footprints.write(("number", name))
        self._renames(path)
        cell.variables.run(on_behalf_of.set, cell.front.ref.path)
        super().__setitem__(path, cell)

    @override
    def __delitem__(self, path: str) -> None:
        self._renames(path)
        super().__delitem__(path)

    @override
    def pop(self, path: str, default: Any = None) -> Any:
        """Free a name."""
        self._renames(path)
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
    def append(self, dead_letter: Any, /) -> None:
        """Add one."""
        self._footprints.changed(DEAD_LETTERS)
        super().append(dead_letter)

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
