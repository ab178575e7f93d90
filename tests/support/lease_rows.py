"""Read and change the leases of persistent actors directly in their store."""

import time
from functools import partial
from typing import Any

from effactor import ActorSystem
from effactor_interpreters.runtime.persistence.persistent_classes import require_store
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.actor_leases import LEASE, LeaseTerms
from effactor_interpreters.storage.store import LeasedActor, Store, StoredName
from effactor_interpreters.storage.transactions import execute


def store_of(system: ActorSystem) -> Store:
    return require_store("test", system_of(system))


async def query(system: ActorSystem, sql: str, *values: object) -> list[tuple[Any, ...]]:
    """Run a statement in the store of a system, and return its rows."""
    rows = await store_of(system).database.write(partial(execute, sql, *values))
    return [tuple(row) for row in rows]


async def end_leases(system: ActorSystem) -> None:
    """End the lease of each actor, as a waiter does when it has expired."""
    await query(system, "UPDATE effactor_actors SET holder = '', expires = 0")


async def take(store: Store, name: StoredName, holder: str = "test") -> LeasedActor:
    """Take the lease of an actor, which must be free."""
    actor = await store.take(name, LeaseTerms(name.key, holder, LEASE, time.time))
    assert actor is not None
    return actor
