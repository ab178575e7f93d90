"""`PersistentActors`: the part that finds the persistent actors of a system, and checks them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, final

from typing_extensions import override

from effactor._internal.arguments import check_type, count
from effactor._internal.quoting import quoted
from effactor.actors._virtual import ROOT, is_actor_class
from effactor_interpreters.runtime.persistence.stores import stores_of
from effactor_interpreters.runtime.state.parts import Part

if TYPE_CHECKING:
    from effactor.actors._actor import Actor
    from effactor_interpreters.runtime.persistence.actor_record import Outboxes
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System


_GENERATED: Final = "#"
"""The mark in the name of an actor that was spawned without one."""


@final
class PersistentActors(Part):
    """Gives each actor of a persistent class its `Persistence`."""

    def __init__(self, outboxes: Outboxes) -> None:
        self._outboxes = outboxes

    @override
    def configure(self, cell: Cell) -> None:
        if not cell.actor.__effactor_persistent__:
            return
        kind = type(cell.actor).__name__
        store = stores_of(cell.system).current
        if store is None:
            raise ValueError(
                f"spawn: {kind} is persistent, but its system has no store; write "
                'ActorSystem(store="actors.db")'
            )
        configuration = cell.configuration  # the worker of a pool has none
        if configuration is None or configuration.router is not None:
            raise ValueError(
                f"spawn: {kind} is persistent, but runs concurrently; leave out pool, reentrant "
                "and concurrency"
            )
        _check_path(kind, cell.ref.path, cell.parent)
        from effactor_interpreters.runtime.persistence.persistent_actors import Persistence

        persistence = Persistence(cell, store, self._outboxes.courier_of(store))
        configuration.persistence = persistence
        configuration.add_middleware(persistence)


async def stored_ids(
    system: System, cls: type[Actor[Any]], after: str | None, limit: int
) -> list[str]:
    """List the ids of a persistent class, as `ActorSystem.persistent_ids` describes."""
    if not is_actor_class(cls) or not cls.__effactor_persistent__:
        raise TypeError(
            f'persistent_ids: cls must be an actor class with persistent="...", got {quoted(cls)}'
        )
    check_type("persistent_ids", "after", after, str | None, "the last id of a page")
    count("persistent_ids", "limit", limit, 1)
    store = stores_of(system).current
    if store is None:
        raise ValueError(
            'persistent_ids: the system has no store; write ActorSystem(store="actors.db"), or '
            "enter a Durable first"
        )
    return await store.ids(cls.__effactor_persistent__, after or "", limit)


def _check_path(kind: str, path: str, parent: Cell | None) -> None:
    """Refuse an actor that could not find its state again."""
    if not is_stable(path, parent):
        raise ValueError(
            f"spawn: {kind} is persistent, but could not find its state by the generated path "
            f'{path}; name it and its parents, as in spawn({kind}, "a"), or use '
            f'virtual({kind}, "a")'
        )


def is_stable(path: str, parent: Cell | None) -> bool:
    """Tell whether the next process gives an actor the same path."""
    if parent is None and path.startswith(ROOT):
        return True  # the id of a virtual actor is the user's, and may have any character
    if _GENERATED in path.rpartition("/")[2]:
        return False
    # The path of a persistent ancestor has been checked already.
    while parent is not None and not parent.actor.__effactor_persistent__:
        # A root on a host has its ancestors at home.
        name = parent.ref.path if parent.parent is None else parent.ref.name
        if _GENERATED in name or parent.ref.path.startswith(ROOT):
            return False
        parent = parent.parent
    return True
