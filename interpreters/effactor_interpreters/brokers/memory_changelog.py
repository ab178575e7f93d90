"""`MemoryChangelog`: the changelog of a table in a `MemoryBroker`."""

import asyncio
from typing import Final, final

from effactor.topics._changelog import ChangelogPage, ReceivePage


@final
class MemoryChangelog:
    """The last value of each key, by partition."""

    def __init__(self, partitions: int) -> None:
        self.partitions: Final = partitions
        self._entries: list[dict[str, bytes]] = [{} for _ in range(partitions)]
        self._followers: list[ReceivePage] = []

    def put(self, partition: int, key: str, data: bytes | None) -> None:
        """Store an entry. None removes the key."""
        if data is None:
            self._entries[partition].pop(key, None)
        else:
            self._entries[partition][key] = data
        for receive in self._followers:
            receive(ChangelogPage(partition, {key: data}))

    def page(self, partition: int) -> ChangelogPage:
        """Return all entries of a partition."""
        entries = dict(self._entries[partition])
        return ChangelogPage(partition, entries, is_first=True, is_last=True)

    async def follow(self, receive: ReceivePage) -> None:
        """Pass all existing entries to *receive*, and then each new entry, until cancelled."""
        for partition in range(self.partitions):
            receive(self.page(partition))
        self._followers.append(receive)
        try:
            await asyncio.Event().wait()
        finally:
            self._followers.remove(receive)
