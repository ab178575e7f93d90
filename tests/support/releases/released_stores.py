"""Saves the stores of `released_features` as text, and reads such texts."""

import base64
import json
import re
import socket
import sys
import time
import warnings
from collections.abc import AsyncIterator
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final
from unittest.mock import MagicMock, Mock

from releases.released_runs import JOURNALS
from temporal_servers import connected

if TYPE_CHECKING:
    from temporalio.api.history.v1 import HistoryEvent
    from temporalio.client import WorkflowHistory

    from effactor_interpreters.durable.temporal.workflow_state import WorkflowState

RELEASES: Final = sorted(path for path in JOURNALS.iterdir() if path.is_dir())
_DAY: Final = 86_400
_CALENDAR_CYCLE: Final = 10_227 * _DAY  # 28 years


def without_this_machine(text: str) -> str:
    """Remove the folders of tracebacks, and the host in the names of workers."""
    folders = {sys.prefix, sys.base_prefix, str(JOURNALS.parents[2])}
    for folder in sorted(folders, key=len, reverse=True):
        text = text.replace(f"{folder}/", "")
    return re.sub(rf"\b{re.escape(socket.gethostname())}\b", "host", text)


def in_the_past(sql: str) -> str:
    """Move the times of a dump back, so that a test does the same on every day."""

    def earlier(match: re.Match[str]) -> str:
        seconds = int(match[0])
        is_time = abs(seconds - time.time()) < 400 * _DAY
        return str(seconds - _CALENDAR_CYCLE) if is_time else match[0]

    # Some versions of SQLite dump a time with an exponent.
    plain = re.sub(r"\b\d\.\d+e\+09\b", lambda match: repr(float(match[0])), sql)
    return re.sub(r"(?<![\w.])\d{10}\b", earlier, plain)


async def dump_histories(url: str, runs: list[str]) -> str:
    """Return a line for each workflow of these runs: its id, and Temporal's JSON of its history."""
    client = await connected(url)
    lines: list[str] = []
    for run in runs:
        execution = None
        while execution != "":
            history = await client.get_workflow_handle(run, run_id=execution).fetch_history()
            events = json.loads(history.to_json(), object_hook=_clean_payload)
            lines.append(json.dumps([run, events], separators=(",", ":")) + "\n")
            started = history.events[0].workflow_execution_started_event_attributes
            execution = started.continued_execution_run_id
    return "".join(lines)


def _clean_payload(fields: dict[str, Any]) -> dict[str, Any]:
    for name in "data", "effactor":
        if isinstance(fields.get(name), str):
            text = without_this_machine(base64.b64decode(fields[name]).decode("latin-1"))
            fields[name] = base64.b64encode(text.encode("latin-1")).decode()
    return fields


def histories_of(release: Path) -> list[WorkflowHistory]:
    from temporalio.client import WorkflowHistory

    lines = (release / "temporal.jsonl").read_text(encoding="utf-8").splitlines()
    # protobuf reads standard Base64 with the URL-safe decoder, of which Python 3.15 warns.
    with warnings.catch_warnings(action="ignore", category=FutureWarning):
        return [WorkflowHistory.from_json(*json.loads(line)) for line in lines]


def states_of(history: WorkflowHistory) -> AsyncIterator[WorkflowState]:
    """Read a history as effactor reads it from a server. No server can import one."""
    from temporalio.converter import DataConverter

    from effactor_interpreters.durable.temporal.history import WorkflowReader

    async def events() -> AsyncIterator[HistoryEvent]:
        for event in history.events:
            yield event

    connection = MagicMock()
    connection.workflow.return_value.__aenter__.return_value.fetch_history_events = events
    description = Mock(id=history.workflow_id)
    return WorkflowReader(connection, DataConverter.default, description).workflow_states()
