"""`RedisRegistryStore`: the ids of active virtual actors, as a set at a Redis server."""

from typing import Any, final, override

from effactor._internal.arguments import check_type
from effactor.actors._virtual import RegistryStore
from effactor_interpreters.redis.connection import Command, Connection, settings_of


@final
class RedisRegistryStore(RegistryStore):
    """Stores the ids of active virtual actors in a set: `RedisRegistryStore("redis://localhost")`.

    After a crash, `known_ids` of the registry tells which actors were active. The store does not
    keep two processes from running the same actor; use a persistent actor for state that they
    share. In a simulation, use a `MemoryRegistryStore`.

    Args:
        redis: The URL of the server, a `redis.asyncio.Redis`, or its `ConnectionPool`.
        key: The key of the set.
    """

    def __init__(self, redis: object, key: str = "actors") -> None:
        check_type("RedisRegistryStore", "key", key, str, "a string")
        self._settings = settings_of("RedisRegistryStore", redis)
        self._key = key
        self._connection = Connection(self._settings)
        self._calls = 0

    async def _call(self, command: Command) -> Any:
        """Run a command and return its reply.

        A registry store has no `close` method, so we disconnect whenever no other call is in
        progress.
        """
        connection = self._connection
        self._calls += 1
        try:
            [reply] = await connection.call(command)
        finally:
            self._calls -= 1
            if not self._calls:
                # Use a fresh `Connection`, because the next call may come from another event loop.
                self._connection = Connection(self._settings)
                await connection.close()
        return reply

    @override
    async def put(self, key: str) -> None:
        """Add a key; raise `OSError` if the server cannot be used."""
        await self._call(("SADD", self._key, key))

    @override
    async def delete(self, key: str) -> None:
        """Delete a key; raise `OSError` if the server cannot be used."""
        await self._call(("SREM", self._key, key))

    @override
    async def list_all(self) -> list[str]:
        """List the keys, sorted; raise `OSError` if the server cannot be used."""
        members: list[bytes] = await self._call(("SMEMBERS", self._key))
        return sorted(member.decode(errors="replace") for member in members)

    @override
    def __repr__(self) -> str:
        return f"RedisRegistryStore({self._settings.url!r}, {self._key!r})"
