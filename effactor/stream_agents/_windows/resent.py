"""`ResentWindows`: retries `on_window_close` when an operator resends a window's dead letter."""

from functools import partial
from typing import Any, cast, final

from effactor.stream_agents._loop.consumer import EventConsumer
from effactor.stream_agents._records.batches import TakenBatch
from effactor.stream_agents._records.decoding import SKIPPED
from effactor.stream_agents._tables.assignment import AssignedTables
from effactor.stream_agents._tables.changes import Changes
from effactor.stream_agents._tables.stores import TableDefinition
from effactor.stream_agents._windows.dead_letters import ClosedWindow
from effactor.stream_agents._windows.store import Windowed


@final
class ResentWindows:
    """Handles the dead letters that are resent to an agent."""

    def take(self, consumer: EventConsumer, reading: TakenBatch, index: int) -> Any:
        """Arrange to call `on_window_close` if the message is a window's dead letter.

        Any other resent message is handled like an ordinary event.
        """
        resent = consumer.position.message
        window = ClosedWindow.read(resent.message) if resent.group == consumer.group else None
        if window is None:
            return consumer.default_kind.take(consumer, reading, index)
        if consumer.listed.items:
            return consumer.end_list_first()
        if consumer.should_handle(window, reading, index):
            self._report(consumer, window, reading, index)
        return SKIPPED

    def _report(
        self, consumer: EventConsumer, window: ClosedWindow, reading: TakenBatch, index: int
    ) -> None:
        tables = cast("AssignedTables | None", consumer.own_tables)
        table = None if tables is None else tables.table_with_callback(window.table)
        if table is None:
            reason = f"the events of this topic close no windows of table {window.table!r}"
            consumer.position.dead_letter(window, consumer.group, reason)
            consumer.skip()
            return
        changes = cast("Changes", consumer.begin(window, reading, index))
        changes.close_resent_window = partial(_call_on_close, changes, table, window)


async def _call_on_close(changes: Changes, table: TableDefinition, window: ClosedWindow) -> None:
    await cast("Windowed", changes.draft(table).store).call_on_close(changes, window)
