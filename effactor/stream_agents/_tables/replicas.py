"""`TableReplica`: all committed entries of a `GlobalTable`, in each worker.

A replica is complete when the app has started, and may lag from then on. If a partition has to be
restored again, readers use the old store until the new one is complete.
"""

import asyncio
from contextlib import suppress
from functools import partial
from typing import Final, final

from effactor._internal.quoting import quoted
from effactor.stream_agents._tables.restores import Restore
from effactor.stream_agents._tables.stores import TableDefinition, TableStore
from effactor.topics._changelog import Changelog, ChangelogPage
from effactor_interpreters.runtime.interface.services import Services

_RETRY_DELAY: Final = 1.0  # seconds between attempts to read the changelog


@final
class TableReplica:
    """Keeps a local copy of a global table up to date by following its changelog.

    Attributes:
        stores: The fully loaded stores, by partition.
        failure: A permanent error, or None. After such an error, the replica must not be read.
        created: Set when this worker creates the changelog. If another worker creates it, polling
            finds it within a second.
    """

    def __init__(self, system: Services, table: TableDefinition) -> None:
        self.stores: Final[dict[int, TableStore]] = {}
        self.failure: Exception | None = None
        self.created: Final = asyncio.Event()
        self._system = system
        self._table = table
        self._changelog = Changelog(table.changelog, 1)
        self._empty = table.store_type(table, self._changelog, 0, system.now)
        self._is_ready = asyncio.Event()

    def store_with(self, text: str) -> TableStore:
        """Return the store that contains the encoded key *text*, or else an empty store."""
        for store in self.stores.values():
            if store.has_key(text):
                return store
        return self._empty

    async def until_complete(self) -> None:
        """Wait until the initial load of the changelog is complete. Raise if it has failed."""
        await self._is_ready.wait()
        if self.failure is not None:
            raise self.failure

    async def follow(self) -> None:
        """Keep applying new changelog entries until the task is cancelled."""
        where = self._table.where
        while self.failure is None:
            try:
                await self._follow()
            except (ConnectionError, TimeoutError) as error:
                self._system.log.warning("%s: its replica lags: %s", where, quoted(error))
                await asyncio.sleep(_RETRY_DELAY)
            except Exception as error:
                what = f"its replica cannot be kept up to date: {error}"
                self.failure = RuntimeError(f"{where}: {what}; fix that, and restart the worker")
                self.failure.__cause__ = error
                self._system.log.error("%s", self.failure)  # noqa: TRY400 - readers get the cause
                self._is_ready.set()

    async def _follow(self) -> None:
        broker = self._system.groups.broker
        try:
            partitions = await broker.open_changelog(self._changelog, creates=False)
        except LookupError:
            if self.stores:
                raise
            self._is_ready.set()  # the changelog does not exist yet, so the table is empty
            with suppress(TimeoutError):
                async with asyncio.timeout(_RETRY_DELAY):
                    await self.created.wait()
            self.created.clear()
            return
        changelog = Changelog(self._table.changelog, partitions)
        restore = Restore(self._system, self._table, changelog)
        await broker.follow(changelog, partial(self._receive, restore, partitions, set()))

    def _receive(
        self, restore: Restore, partitions: int, complete: set[int], page: ChangelogPage
    ) -> bool:
        if page.is_first:
            complete.discard(page.partition)
        if page.partition in complete:
            self.stores[page.partition].load(page.entries)
            return True
        store = restore.receive(page)
        restore.show_progress()
        if store is not None:
            self.stores[page.partition] = store
            complete.add(page.partition)
        if len(complete) == partitions:
            restore.show_end(is_complete=not self._is_ready.is_set())
            self._is_ready.set()
        return True
