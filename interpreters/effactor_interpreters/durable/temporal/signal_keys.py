"""`SignalSender`: sends signals, and applies the rules for their keys on the sender's side.

A workflow drops each signal whose key it has seen, and cannot answer its sender. So the sender
reads the history:

* If the first signal with the key has another name, it raises. It looks again after it has sent its
  signal, because Temporal has no locks.
* If that signal was set aside, it sends its own with a successor of the key.

Rejected: letting the workflow forget the key of a signal that it has set aside. A workflow and a
reader of its history may see a decision and a signal in different orders, and would then disagree
on which signals the run has.
"""

import asyncio
from contextlib import suppress
from typing import Final, final

from effactor.programs._runs import used_key_error
from effactor_interpreters.durable.records.formats import RunTooNew
from effactor_interpreters.durable.temporal.connection import TemporalConnection
from effactor_interpreters.durable.temporal.history import SeenKeys, WorkflowReader
from effactor_interpreters.durable.temporal.workflow_state import (
    SET_ASIDE,
    SignalItem,
    digest_of_key,
    digest_of_name,
)

_REMEMBERED_WORKFLOWS: Final = 50
_POLL_INTERVAL: Final = 0.02  # in seconds, while a workflow task keeps a signal out of the history


@final
class SignalSender:
    """Sends the signals of one `Durable`."""

    def __init__(self, connection: TemporalConnection) -> None:
        self._connection = connection
        # By workflow execution, so that each further signal reads only the new events.
        self._seen: dict[str, SeenKeys] = {}

    async def send(self, run: str, signal: SignalItem, key: str | None) -> bool:
        """Store a signal unless it is a repetition. Return False if the run has ended first."""
        # This raises for an unknown id. So any later `LookupError` means that the run has ended.
        reader = await WorkflowReader.of(self._connection, run)
        if key is None:
            return await self._send(reader, signal, None)
        keys = await self._keys(reader)
        sent_key = key
        if digest_of_key(key) in keys:
            with suppress(RunTooNew):  # only the decisions tell which signals were set aside
                keys = keys | (await reader.workflow_state()).signal_keys
            while keys.get(digest_of_key(sent_key)) == SET_ASIDE:
                sent_key += "\0again"
        digest = digest_of_key(sent_key)
        if digest not in keys:
            is_sent = await self._send(reader, signal, sent_key)
            keys = await self._keys_after_sending(run, digest)
            if digest not in keys:
                return is_sent
        if keys[digest] not in {digest_of_name(signal.name), SET_ASIDE, None}:
            raise used_key_error(run, signal.name, key)
        return True

    async def _send(self, reader: WorkflowReader, signal: SignalItem, key: str | None) -> bool:
        if reader.description.is_open:
            with suppress(LookupError):
                async with self._connection.workflow(reader.description.id) as handle:
                    await handle.signal(signal.name_on_temporal, signal.payload(key))
                return True
        return False

    async def _keys_after_sending(self, run: str, digest: str) -> dict[str, str | None]:
        while True:
            reader = await WorkflowReader.of(self._connection, run)
            keys = await self._keys(reader)
            if digest in keys or not reader.has_started_task:
                return keys
            await asyncio.sleep(_POLL_INTERVAL)

    async def _keys(self, reader: WorkflowReader) -> dict[str, str | None]:
        execution = reader.description.run_id
        earlier = self._seen.get(execution) or SeenKeys({}, 0)
        later = await reader.keys_after(earlier.last_event)
        keys = later.keys | earlier.keys
        self._seen.pop(execution, None)
        self._seen[execution] = SeenKeys(keys, later.last_event)
        if len(self._seen) > _REMEMBERED_WORKFLOWS:
            del self._seen[next(iter(self._seen))]
        return keys
