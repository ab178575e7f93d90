"""How a run's format version is stored on Temporal, and how we treat runs of other releases.

The format is a key of the memo, such as "format 6", and the highest number counts. A decision, a
signal or a step's result can increase it. `Again` keeps it, because the call and the unread signals
carry over. A child starts with the format of its own call.

Temporal gives any task to any worker, and retries a failed workflow task ever more slowly. So our
workflow, which interprets no event, also serves runs of a later format: it collects their inbox
items, and carries out other workers' decisions. This release hands the decision and step activities
of those runs back to the server, and logs one warning. Temporal offers them again at least every 5
seconds, and its tools show these offers as attempts of an activity. A message for an inbox stays
with the workflow until a worker of the later release hands it to the run.

Invariant: all releases derive the same commands from a history. A later release that needs other
commands sets `WorkflowDecision.workflow_format`, and earlier releases then fail the workflow task.
"""

import re
from collections.abc import Iterable, Mapping
from typing import Final

from effactor.programs._errors import RunStuck
from effactor_interpreters.durable.records import formats
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.programs import ProgramCall, format_in_call

BEFORE_FORMATS: Final = 0
"""The format number for runs from before version 0.1 that have stored no format."""

_MEMO_KEY: Final = re.compile(r"format ([0-9]{1,9})")
_LARGEST_FORMAT: Final = 999_999_999


def memo_entry(run_format: int) -> dict[str, object]:
    """Return the memo entry that records *run_format*.

    The number is in the key, because keys can be read without the payload codec.
    """
    return {f"format {run_format}": True}


def formats_in_keys(memo_keys: Iterable[str]) -> list[int]:
    """Return the format numbers in a memo's keys. There is one for each format the run has had."""
    matches = (_MEMO_KEY.fullmatch(key) for key in memo_keys)
    return [int(match[1]) for match in matches if match is not None]


def format_in_label(label: Mapping[str, object]) -> int:
    """Return the format in a payload's metadata, or `FIRST_FORMAT` if there is none.

    Payloads from Temporal's own tools have none.
    """
    stored = label.get("format")
    if type(stored) is int and stored <= _LARGEST_FORMAT:
        return stored
    return formats.FIRST_FORMAT


def format_of_call(call: ProgramCall) -> int:
    """Return the format version that is needed to read a new run that starts with *call*."""
    start = JournalEvent(0, 0.0, "start", call.name, body=call.body)
    return max(format_in_call(call.body), formats.format_of([start]))


def is_too_new(run_format: int) -> bool:
    """Return whether *run_format* is too new for this release of effactor to read."""
    return run_format > formats.FORMAT


def is_readable(run_format: int) -> bool:
    return formats.FIRST_FORMAT <= run_format <= formats.FORMAT


def check_format(run: str, run_format: int) -> None:
    """Raise `RunTooNew` if the format is too new for us, and `RunStuck` if it is too old."""
    if is_too_new(run_format):
        raise formats.RunTooNew(run, run_format)
    if not is_readable(run_format):
        raise RunStuck(run, why_unreadable(run_format))


def why_unreadable(run_format: int) -> str:
    """Return the `RunStatus.reason` for a run whose format this release cannot read."""
    from importlib.metadata import version  # imported here because the import is slow

    if is_too_new(run_format):
        return f"it {formats.needs_later_release(run_format)}"
    return (
        "it was begun by code from before version 0.1, whose runs effactor "
        f"{version('effactor')} cannot read; finish the run with that code, or terminate it"
    )
