"""`PerRun`: give each simulated run its own copy of a database driver's connection pool.

An engine that is made at import, or by a shared fixture, outlives the runs. Its connections belong
to the loop in which they were made: an earlier run's, or a real one. So each run gets a new, empty
pool in place of the real one, and so does each call of an `async def` reset. So does each replica,
whose connections end when it is killed.

Invariants:

* A run finds no connection of an earlier one. So a token replays in another process.
* After a run, the object has its previous pool again. An object that was created during the run is
  left with an empty pool.

Rejected: finding the pools with the garbage collector before each run takes longer than the run.
"""

import logging
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from dataclasses import dataclass
from types import MemberDescriptorType
from typing import TYPE_CHECKING, Any, Final
from weakref import ref

from effactor_interpreters.simulation.servers.connections import (
    OpenConnections,
    current_connections,
)

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.internals.patches import Patches

type Foreign = Any
"""An object from a database driver. It is untyped, because effactor does not depend on the drivers,
and uses their private attributes.
"""


@dataclass(slots=True)
class _OwnValue:
    """The value that a `PerRun` attribute has on one object during one run.

    Attributes:
        is_first: Whether the object was created in this run, and so has no original value.
        is_shared: Whether the run uses the original value, which it must not close.
    """

    attribute: PerRun
    owner: Foreign
    value: Foreign
    is_first: bool = False
    is_shared: bool = False


class OwnPools:
    """The values of all `PerRun` attributes during one run, or during one call of `reset`.

    Attributes:
        of_replicas: The separate values of each replica (a simulated process that can be killed).
    """

    def __init__(self, _connections: object = None, *, is_of_replica: bool = False) -> None:
        self.is_of_replica: bool = is_of_replica
        self.values: dict[tuple[int, str], _OwnValue] = {}
        self.of_replicas: dict[System, OwnPools] = {}

    def end(self) -> None:
        """Drop this run's connection pools.

        If a pool's owner, such as a database client, was created during the run, give it a new
        empty pool, because it may outlive the run.
        """
        for pools in self.of_replicas.values():
            for own in pools.values.values():
                if own.attribute.discard is not None:
                    own.attribute.discard(own.value)
            pools.end()
        for own in [each for each in self.values.values() if each.is_first]:
            own.attribute.store(own.owner, own.attribute.renew(own.owner, own.value))
        self.values.clear()


_reset_pools: Final[ContextVar[OwnPools | None]] = ContextVar("pools of reset", default=None)
"""The temporary pools of the user's async `reset` function, while that function is running."""


def is_in_reset() -> bool:
    """Return whether the caller is running inside the user's async `reset` function."""
    return _reset_pools.get() is not None


async def with_own_pools(call: Awaitable[object]) -> None:
    """Await *call* with temporary connection pools, and close their connections afterwards."""
    pools = OwnPools()
    _reset_pools.set(pools)
    try:
        await call
    finally:
        for own in list(pools.values.values()):
            if own.attribute.close is not None and not own.is_shared:
                await own.attribute.close(own.value)
        pools.end()


class _OpenedConnections:
    """Tracks the connections that drivers open in a run, to mark them as closed at its end."""

    def __init__(self, connections: OpenConnections) -> None:
        self.made: list[tuple[ref[Foreign], Callable[[Foreign], object]]] = []
        # At the end of a run, we close its unfinished tasks. That frees their connections, which
        # warn if they are still open. So mark the connections as closed before that happens.
        connections.before_end.append(self.end)

    def end(self) -> None:
        for reference, mark_closed in self.made:
            if (connection := reference()) is not None:
                mark_closed(connection)
        self.made.clear()


def close_after_run(
    patches: Patches, cls: Foreign, mark_closed: Callable[[Foreign], object]
) -> None:
    """Patch the connection class *cls*, so that its instances are marked as closed after a run.

    This prevents "unclosed connection" warnings. Pooled connections are normally still open when
    the run ends and we discard their pool.
    """
    initialize = cls.__init__

    def init(
        connections: OpenConnections, connection: Foreign, *args: object, **kwargs: object
    ) -> None:
        initialize(connection, *args, **kwargs)
        connections.state(_OpenedConnections).made.append((ref(connection), mark_closed))

    patches.put_inside(current_connections, cls, "__init__", init)


def silence_after_run(patches: Patches, name: str) -> None:
    """Silence the logger *name* once a run has ended.

    Ending the run can interrupt a driver's cleanup, which the driver would report in its log.
    """
    logger = logging.getLogger(name)
    patches.put(logger, "filters", [*logger.filters, _is_before_end])


def _is_before_end(_record: logging.LogRecord) -> bool:
    connections = current_connections.get()
    return connections is None or not connections.record.has_ended


@dataclass(frozen=True, slots=True)
class PerRun:
    """A descriptor that gives an attribute of a driver's class a separate value in each run.

    Attributes:
        renew: Creates a fresh value, given the object and an existing value.
        close: Closes a value's real connections after `reset`. None if it holds no connections.
        is_shared: Given the object and its original value, returns whether runs must use that
            value.
        is_indivisible: Given the object, returns whether all replicas in a run must share one
            value.
        discard: Closes anything in a replica's value that would otherwise stay open after the run.
    """

    cls: type[Foreign]
    name: str
    renew: Callable[[Foreign, Foreign], Foreign]
    close: Callable[[Foreign], Awaitable[object]] | None = None
    is_shared: Callable[[Foreign, Foreign], bool] | None = None
    is_indivisible: Callable[[Foreign], bool] | None = None
    discard: Callable[[Foreign], object] | None = None
    _slot: MemberDescriptorType | None = None

    def install(self, patches: Patches) -> None:
        """Add this descriptor to the driver's class, until *patches* is undone."""
        slot = vars(self.cls).get(self.name)
        if isinstance(slot, MemberDescriptorType):
            object.__setattr__(self, "_slot", slot)
        patches.put(self.cls, self.name, self)

    def _pools_for(self, owner: Foreign) -> OwnPools | None:
        connections = current_connections.get()
        if connections is None:
            return _reset_pools.get()
        pools = connections.state(OwnPools)
        process = connections.participants.current_process()
        if process is None or (self.is_indivisible is not None and self.is_indivisible(owner)):
            return pools
        if process not in pools.of_replicas:
            pools.of_replicas[process] = OwnPools(is_of_replica=True)
        return pools.of_replicas[process]

    def __get__(self, owner: Foreign, _cls: object = None) -> Foreign:
        """Return the current run's value, or the original value if no run is active."""
        if owner is None:
            return self
        pools = self._pools_for(owner)
        if pools is None:
            return self._stored(owner)
        key = id(owner), self.name
        if key not in pools.values:
            value = self._stored(owner)
            tells_if_shared = None if pools.is_of_replica else self.is_shared
            is_shared = tells_if_shared is not None and tells_if_shared(owner, value)
            if not is_shared:
                value = self.renew(owner, value)
            pools.values[key] = _OwnValue(self, owner, value, is_shared=is_shared)
        return pools.values[key].value

    def __set__(self, owner: Foreign, value: Foreign) -> None:
        """Set the current run's value, or the original value if no run is active."""
        pools = self._pools_for(owner)
        if pools is None:
            self.store(owner, value)
            return
        key = id(owner), self.name
        is_first = pools.values[key].is_first if key in pools.values else not self._exists(owner)
        pools.values[key] = _OwnValue(self, owner, value, is_first)
        if is_first:
            self.store(owner, value)

    def store(self, owner: Foreign, value: Foreign) -> None:
        """Set the underlying attribute, which code outside of simulated runs sees."""
        if self._slot is None:
            owner.__dict__[self.name] = value
        else:
            self._slot.__set__(owner, value)

    def _stored(self, owner: Foreign) -> Foreign:
        if self._slot is not None:
            value: object = self._slot.__get__(owner, self.cls)
            return value
        attributes: dict[str, Foreign] = owner.__dict__
        if self.name not in attributes:
            raise AttributeError(self.name)
        return attributes[self.name]

    def _exists(self, owner: Foreign) -> bool:
        try:
            self._stored(owner)
        except AttributeError:
            return False
        return True
