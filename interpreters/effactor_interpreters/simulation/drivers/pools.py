"""`PerRun`: an attribute of a driver's object that has a value of its own in each run.

An engine that is made at import, or by a shared fixture, outlives the runs. Its connections belong
to the loop in which they were made: an earlier run's, or a real one. So each run gets a new, empty
pool in place of the real one, and so does each call of an `async def` reset. So does each replica,
whose connections end when it is killed.

Invariants:

* A run finds no connection of an earlier one. So a token replays in another process.
* After a run the object has the pool that it had before; an empty one, if the run has made it.

Rejected: finding the pools with the garbage collector before each run takes longer than the run.
"""

from __future__ import annotations

import logging
from contextvars import ContextVar
from dataclasses import dataclass
from types import MemberDescriptorType
from typing import TYPE_CHECKING, Any, Final, TypeAlias
from weakref import ref

from effactor_interpreters.simulation.servers.connections import current_connections

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.internals.patches import Patches
    from effactor_interpreters.simulation.servers.connections import OpenConnections

Foreign: TypeAlias = Any
"""An object of a driver. The library depends on none of them, and uses their private parts."""


@dataclass(slots=True)
class _OwnValue:
    """The value of an attribute within one run.

    Attributes:
        is_first: Whether the owner was made in this run, so that there is no value outside of it.
        is_shared: Whether it is the value from outside, which the run must not close.
    """

    attribute: PerRun
    owner: Foreign
    value: Foreign
    is_first: bool = False
    is_shared: bool = False


class OwnPools:
    """The values of all such attributes within one run, or one call of `reset`.

    Attributes:
        of_replicas: Those of each process that can be killed.
    """

    def __init__(self, _connections: object = None, *, is_of_replica: bool = False) -> None:
        self.is_of_replica: bool = is_of_replica
        self.values: dict[tuple[int, str], _OwnValue] = {}
        self.of_replicas: dict[System, OwnPools] = {}

    def end(self) -> None:
        """Leave no connection of this run in an object that it has made, which may outlive it."""
        for pools in self.of_replicas.values():
            for own in pools.values.values():
                if own.attribute.discard is not None:
                    own.attribute.discard(own.value)
            pools.end()
        for own in [each for each in self.values.values() if each.is_first]:
            own.attribute.store(own.owner, own.attribute.renew(own.owner, own.value))
        self.values.clear()


_of_reset: Final[ContextVar[OwnPools | None]] = ContextVar("pools of reset", default=None)
"""The pools of the `async def` reset that runs. `with_own_pools` sets it. `PerRun` and
`is_in_reset` read it."""


def is_in_reset() -> bool:
    """Tell whether the caller is part of an `async def` reset."""
    return _of_reset.get() is not None


async def with_own_pools(call: Awaitable[object]) -> None:
    """Await something with pools of its own, and close their connections after it."""
    pools = OwnPools()
    _of_reset.set(pools)
    try:
        await call
    finally:
        for own in list(pools.values.values()):
            if own.attribute.close is not None and not own.is_shared:
                await own.attribute.close(own.value)
        pools.end()


class _MadeConnections:
    """The connections that drivers have made in one run, each with what marks it as closed."""

    def __init__(self, connections: OpenConnections) -> None:
        self.made: list[tuple[ref[Foreign], Callable[[Foreign], object]]] = []
        # The connections of an unfinished task are collected, and warn, as soon as it is ended.
        connections.before_end.append(self.end)

    def end(self) -> None:
        for reference, mark_closed in self.made:
            if (connection := reference()) is not None:
                mark_closed(connection)
        self.made.clear()


def close_after_run(
    patches: Patches, cls: Foreign, mark_closed: Callable[[Foreign], object]
) -> None:
    """Keep the connections of a class from warning that nobody has closed them.

    Those in a shared pool are rightly open when a run ends, and then the pool is dropped.
    """
    initialize = cls.__init__

    def init(
        connections: OpenConnections, connection: Foreign, *args: object, **kwargs: object
    ) -> None:
        initialize(connection, *args, **kwargs)
        connections.state(_MadeConnections).made.append((ref(connection), mark_closed))

    patches.put_inside(current_connections, cls, "__init__", init)


def silence_after_run(patches: Patches, name: str) -> None:
    """Keep a driver's logger from reporting that the end of a run has interrupted its clean-up."""
    logger = logging.getLogger(name)
    patches.put(logger, "filters", [*logger.filters, _is_before_end])


def _is_before_end(_record: logging.LogRecord) -> bool:
    connections = current_connections.get()
    return connections is None or not connections.record.has_ended


@dataclass(frozen=True, slots=True)
class PerRun:
    """The descriptor of such an attribute.

    Attributes:
        renew: Makes the value for a run, from the owner and a value that has been used.
        close: Closes the real connections in a value, after `reset`; None if it holds none.
        is_shared: Tells from the owner and its value whether runs have to use that very value.
        is_indivisible: Tells from the owner whether all processes of a run have to use one value.
        discard: Closes what the end of a run would leave open in the value of a replica.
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
        """Put it into its class, for the campaign."""
        slot = vars(self.cls).get(self.name)
        if isinstance(slot, MemberDescriptorType):
            object.__setattr__(self, "_slot", slot)
        patches.put(self.cls, self.name, self)

    def _pools_for(self, owner: Foreign) -> OwnPools | None:
        connections = current_connections.get()
        if connections is None:
            return _of_reset.get()
        pools = connections.state(OwnPools)
        process = connections.participants.current_process()
        if process is None or (self.is_indivisible is not None and self.is_indivisible(owner)):
            return pools
        if process not in pools.of_replicas:
            pools.of_replicas[process] = OwnPools(is_of_replica=True)
        return pools.of_replicas[process]

    def __get__(self, owner: Foreign, _cls: object = None) -> Foreign:
        """Return the value of the current run, or else the one outside."""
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
        """Set the value of the current run, or else the one outside."""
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
        """Set the value outside of the runs."""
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
