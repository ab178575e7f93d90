"""`RegistryStore`: keeps the keys of active virtual actors, in memory or outside the process."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import Any, final

from typing_extensions import override


class RegistryStore(ABC):
    """Stores the keys of active virtual actors, for a `VirtualActorRegistry`.

    You can implement your own store. The registry adds a key before its actor starts, and deletes
    it after the actor has stopped. So a persistent store knows which actors were active when the
    process crashed. The registry may call the store for several keys at the same time, but never
    for the same key.
    """

    is_exclusive: bool = False
    """Whether an actor must not start if `put` fails, because another process may have it."""

    def serve(self, system: Any) -> None:  # noqa: B027 - few need it
        """Store the system of the actors."""

    @abstractmethod
    async def put(self, key: str) -> None:
        """Add a key. If the key exists, nothing changes.

        Args:
            key: The key.

        Raises:
            ActiveElsewhere: If the actor is active in another process.
        """

    @abstractmethod
    async def delete(self, key: str) -> None:
        """Delete a key. If the key does not exist, nothing changes.

        Args:
            key: The key.
        """

    @abstractmethod
    async def list_all(self) -> list[str]:
        """List the keys, in any order.

        Returns:
            The keys.
        """


@final
class MemoryRegistryStore(RegistryStore):
    """A store in memory, for registries in one process or simulation."""

    def __init__(self) -> None:
        self._keys: dict[str, None] = {}

    @override
    async def put(self, key: str) -> None:
        """Add a key."""
        self._keys[key] = None

    @override
    async def delete(self, key: str) -> None:
        """Delete a key."""
        self._keys.pop(key, None)

    @override
    async def list_all(self) -> list[str]:
        """List the keys, the oldest first."""
        return list(self._keys)
