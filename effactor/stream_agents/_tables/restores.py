"""`Restore`: loads partitions of a changelog into in-memory stores, and reports its progress."""

from typing import Final, final

from effactor.stream_agents._tables.stores import TableDefinition, TableStore
from effactor.topics._changelog import Changelog, ChangelogPage
from effactor_interpreters.runtime.interface.services import Services

_REMAINING: Final = "effactor.table.restore.remaining"
_LOG_INTERVAL: Final = 5.0  # seconds between progress messages


@final
class Restore:
    """One pass over a changelog, which builds a store for each partition.

    Attributes:
        incomplete: The stores that are still loading, by partition. A caller may add an existing
            store, so that loading continues where that store left off.
    """

    def __init__(self, system: Services, table: TableDefinition, changelog: Changelog) -> None:
        self.incomplete: Final[dict[int, TableStore]] = {}
        self._system = system
        self._table = table
        self._changelog = changelog
        self._remaining: dict[int, int] = {}  # how many entries are left to read, by partition
        self._read = 0
        self._began = system.clock()
        # Wait a second before we first log the progress. By then we should know the size of every
        # partition.
        self._next_log = self._began + 1

    def receive(self, page: ChangelogPage) -> TableStore | None:
        """Load a page of entries. Return the partition's store if this was its last page."""
        if page.is_first or page.partition not in self.incomplete:
            table = self._table
            empty = table.store_type(table, self._changelog, page.partition, self._system.now)
            self.incomplete[page.partition] = empty
        store = self.incomplete[page.partition]
        store.load(page.entries)
        self._read += len(page.entries)
        self._remaining[page.partition] = 0 if page.is_last else page.remaining
        if not page.is_last:
            return None
        store.check_restored()
        store.on_restored()
        return self.incomplete.pop(page.partition)

    def abandon(self, partition: int) -> None:
        """Stop restoring *partition*, and discard what was loaded."""
        self.incomplete.pop(partition, None)
        self._remaining.pop(partition, None)

    def show_progress(self) -> None:
        """Update the metric of remaining entries, and log the progress every few seconds."""
        remaining = sum(self._remaining.values())
        self._set_metric(remaining)
        now = self._system.clock()
        if remaining and now >= self._next_log:
            self._next_log = now + _LOG_INTERVAL
            text = "%s: restoring, %d entries read and about %d to come"
            self._system.log.info(text, self._table.where, self._read, remaining)

    def show_end(self, *, is_complete: bool) -> None:
        """Reset the progress metric, and log a summary if the restore was completed."""
        self._set_metric(0)
        if is_complete and self._read:
            seconds = self._system.clock() - self._began
            text = "%s: restored %d entries of the partitions %s in %.1f s"
            partitions = ", ".join(map(str, sorted(self._remaining)))
            self._system.log.info(text, self._table.where, self._read, partitions, seconds)

    def _set_metric(self, remaining: int) -> None:
        self._system.set_gauge(_REMAINING, remaining, {"effactor.table": self._table.name})
