"""`RedisRegistryStore`: each virtual actor is active in only one process at a time."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING, final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.actors._virtual import RegistryStore, VirtualId
from effactor.errors import ActiveElsewhere
from effactor_interpreters.brokers.redis.broker import RedisBroker
from effactor_interpreters.brokers.redis.client import pairs
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of

if TYPE_CHECKING:
    from effactor_interpreters.runtime.system.system import System


@final
class RedisRegistryStore(RegistryStore):
    """Stores in Redis which virtual actors are active, and in which process.

    The processes need systems of the same name, each with a `RedisBroker` of the same server, and
    `VirtualActorRegistry(system, store=RedisRegistryStore())`. An actor starts in the process that
    needs it first, and the other processes send its messages there. If this process is dead, the
    next message starts the actor in another process. A process counts as dead if it had no contact
    with the server for the broker's `patience`. If it is still running, it stops its virtual
    actors at that time.
    """

    is_exclusive = True

    _system: System
    _broker: RedisBroker

    @override
    def serve(self, system: ActorSystem) -> None:
        broker = system_of(system).topics.broker
        if not isinstance(broker, RedisBroker):
            raise TypeError(
                f"RedisRegistryStore: the broker of {quoted(system)} does not connect other "
                "processes; write ActorSystem(..., broker=RedisBroker(...))"
            )
        self._system, self._broker = system_of(system), broker
        # The keys of the actors that are active here, and not in the parent of a fork.
        self._held: dict[str, None] = {}
        broker.session.presence.expirations.append(self._stop_all)
        broker.session.renewals.append(self._stop_all)

    @property
    def _name(self) -> str:
        return f"{self._broker.session.prefix}virtual:{self._system.name}"

    @property
    def _server(self) -> str:
        return self._broker.session.address.partition("/")[0] or "localhost"  # at a socket

    @property
    def _here(self) -> str:
        return f"{self._system.name}@{self._broker.session.process}"

    @override
    async def put(self, key: str) -> None:
        """Keep a key for this process.

        Raises:
            ActiveElsewhere: If another process has the actor.
            ConnectionError: If the server cannot be reached for the broker's `patience`.
        """
        session = self._broker.session

        def read(results: list[bytes]) -> str:
            place = results[0].decode()
            if place == self._here and session.presence.is_valid:
                self._held[key] = None  # at once, so that `_stop_all` cannot miss it
            return place

        try:
            async with asyncio.timeout(session.patience):
                while key not in self._held:
                    place = await session.call(("claim", self._name, key, self._here), read=read)
                    if place != self._here:
                        raise ActiveElsewhere(f"redis://{self._server}/{place}{_path(key)}")
                    if key not in self._held:  # until the server has heard of this process again
                        await asyncio.sleep(session.patience / 10)
        except TimeoutError:
            raise ConnectionError(
                f"cannot reach Redis at {session.address}, so {_path(key)} cannot start"
            ) from None

    @override
    async def delete(self, key: str) -> None:
        """Forget a key, unless another process has the actor by now."""
        self._held.pop(key, None)
        session, name = self._broker.session, self._name
        session.send(("when", name, key, self._here), ("HDEL", name, key))
        if session.presence.is_valid:  # else the server cannot be reached now
            with suppress(TimeoutError):
                async with asyncio.timeout(session.patience):
                    await session.call()  # and so the call before

    @override
    async def list_all(self) -> list[str]:
        """List the keys of all processes."""
        (found,) = await self._broker.session.call(("HGETALL", self._name))
        return [key.decode() for key, _ in pairs(found)]

    def _stop_all(self) -> None:
        """Stop the actors of this process, which others may take for dead."""
        held, self._held = self._held, {}
        if held:
            text = (
                "this process has lost contact with Redis at %s, so other processes may start its "
                "virtual actors; they stop here (%d)"
            )
            self._system.log.warning(text, self._broker.session.address, len(held))
        for key in held:
            if (cell := self._system.cells.get(_path(key))) is not None:
                self._system.stop_cell(cell, "now")


def _path(key: str) -> str:
    return VirtualId(*key.split("/", 1)).path
