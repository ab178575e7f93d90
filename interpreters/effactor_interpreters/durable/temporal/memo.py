"""A workflow's memo: facts about a run that we can read without its history or a worker.

The memo goes through the client's codec. `Again` passes it on to the run's next workflow.
"""

from collections.abc import Collection
from datetime import datetime
from typing import Final

from temporalio.common import RawValue

from effactor_interpreters.durable.records.formats import FIRST_FORMAT
from effactor_interpreters.durable.records.programs import ProgramCall, is_call_of_cleanup
from effactor_interpreters.durable.temporal.executions import Execution
from effactor_interpreters.durable.temporal.payloads import text_in
from effactor_interpreters.durable.temporal.run_format import (
    BEFORE_FORMATS,
    formats_in_keys,
    memo_entry,
)

CALL: Final = "call"  # the program call that started the run, for display
DIGEST: Final = "digest"  # the hash of the program call that started the run
AWAITED: Final = "awaited"  # present if a parent is waiting for the run
# This memo key is present if the run was started by its parent's cleanup code.
CLEANUP: Final = "cleanup"
PROGRESS: Final = "progress"  # the encoded value of the latest `free_progress`
STARTED: Final = "started"  # the run's original start time; present only after an `Again`
UNREAD: Final = "unread"  # the names of the signals that were unread when the run ended


def first_memo(
    call: ProgramCall, run_format: int, *, is_awaited: bool = False
) -> dict[str, object]:
    """Make the memo of a new run."""
    memo: dict[str, object] = {CALL: call.text, DIGEST: call.digest}
    memo |= memo_entry(run_format)
    if is_awaited:
        memo[AWAITED] = True
    if is_call_of_cleanup(call.body):
        memo[CLEANUP] = True
    return memo


def format_in(keys: Collection[str]) -> int:
    """Return a run's format, given the keys of its memo.

    A run that was started with Temporal's own tools has no memo, and gets `FIRST_FORMAT`.
    """
    return max(formats_in_keys(keys), default=BEFORE_FORMATS if DIGEST in keys else FIRST_FORMAT)


def format_of_run(workflow: Execution) -> int:
    """Return the format version that a release must support to read the run."""
    return format_in(workflow.raw_info.memo.fields)


async def start_of_run(workflow: Execution) -> datetime:
    """Return the time at which the run first started.

    If the run has restarted with `Again`, this is earlier than the start of *workflow*.
    """
    started: str | None = await workflow.memo_value(STARTED, None)
    return workflow.start_time if started is None else datetime.fromisoformat(started)


async def progress_of(workflow: Execution) -> str | None:
    """Return the encoded progress of a run, or None."""
    value = await workflow.memo_value(PROGRESS, None, type_hint=RawValue)
    return None if value is None else text_in(value)


async def unread_at_end(workflow: Execution) -> tuple[str, ...]:
    """Return the names of the signals that were still unread when the run ended."""
    names: list[str] = await workflow.memo_value(UNREAD, [])
    return tuple(names)
