"""`RunStatus` and `ProgressEntry`: what `Runs` tells about a run, in memory or durable."""

from collections.abc import Iterable
from dataclasses import dataclass, fields
from datetime import UTC, datetime
from typing import Any, Final, Literal, NamedTuple, final, override

from effactor._internal.arguments import check_type, count
from effactor._internal.quoting import quoted, without_shared
from effactor._internal.unix_time import utc_datetime
from effactor.programs._runs import check_run_id
from effactor_interpreters.storage.plain_json import StoredValue

State = Literal["running", "stuck", "succeeded", "failed", "cancelled"]

KEPT_BYTES: Final = 16 << 20  # how much of its progress log a run keeps
_LAST_SECOND: Final = datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC).timestamp()
LISTED_UNREAD: Final = 20  # how many names of unread signals a status lists at most
LISTED_WAITS: Final = 20  # how many steps, signal waits and timers a status lists at most


@final
@dataclass(frozen=True, slots=True)
class RunStatus:
    """The status of a run. A FastAPI endpoint can return it.

    A run in memory is never stuck and has no rounds, so `step` and all fields after it are empty.

    Attributes:
        id: The id of the run.
        program: The call that started it, or its latest round, as text.
        state: "running", even while no worker is running; "stuck"; or how it has ended:
            "succeeded", "failed" or "cancelled" (also by `terminate`).
        started: The time of its start, or of the start of its latest round.
        changed: The time of its last event.
        waits: What it waits for, as texts; at most 20.
        reason: Why it is stuck, has failed or was terminated. For a running run, it says if no
            worker for its workflow is alive, or if it may be waiting for its own permit of a
            `Limit`. Otherwise it is empty.
        progress: The last value of its progress log, or None. If this process lacks a class
            of that value, it is a text. So is a value of over 64 KiB that has a part which can be
            slow to decode: a set, a fraction, a range, or a mapping that is not a plain JSON
            object.
        unread_signals: The names of the signals that it has received but not read; at most 20. A
            name that stays here is often misspelled.
        traceback: The traceback of the exception at which it is stuck, or with which it has failed.
            For an id with rounds that is not stuck, it is the traceback of `last_failure`.
        step: The step that has raised the exception; empty if the program's own code has. This
            field and the next three are empty unless the run is stuck at an exception.
        step_key: The idempotency key of that step, with which `resume` performs it again.
        limits: The name of the `Limit` of each permit that it holds, or is in line for.
        children: The ids of the child runs for which it waits; at most 20.
        rounds: How many rounds have begun, if `signal(..., start=)` has made the id. Otherwise this
            field and the following ones are 0 or empty.
        waiting_signals: How many signals no round has read yet. If the latest round has ended,
            they wait until a signal with `start=` begins the next round.
        failed_rounds: How many rounds have failed.
        last_failure: The error of the last round that has failed.
        last_failure_at: The time of that failure.
    """

    id: str
    program: str
    state: State
    started: datetime
    changed: datetime
    waits: tuple[str, ...]
    reason: str
    progress: StoredValue = None
    unread_signals: tuple[str, ...] = ()
    traceback: str = ""
    step: str = ""
    step_key: str = ""
    limits: tuple[str, ...] = ()
    children: tuple[str, ...] = ()
    rounds: int = 0
    waiting_signals: int = 0
    failed_rounds: int = 0
    last_failure: str = ""
    last_failure_at: datetime | None = None

    @override
    def __repr__(self) -> str:
        # The progress may hold a shared object, whose own repr would show its secrets.
        parts = [f"{field.name}={getattr(self, field.name)!r}" for field in fields(self)]
        return without_shared(f"RunStatus({', '.join(parts)})")


@final
class ProgressEntry(NamedTuple):
    """An entry of a run's progress log, as `Runs.read_progress` yields it.

    Attributes:
        number: It counts from 1, without gaps. Pass it as `after=` to continue reading.
        value: What was written. As in `RunStatus.progress`, it is a text if it cannot be decoded.
        key: Names the code that is repeated as a whole after a crash or a failure: the innermost
            checkpoint, or else the step or the agent's task. In memory a checkpoint is repeated
            with its step, and has the step's key. It is empty for `free_progress`.
        is_first: Whether an attempt of that code begins with this entry. Discard the earlier
            entries with this key then. It is False for `free_progress`, which is never repeated.
    """

    number: int
    value: Any
    key: str
    is_first: bool


def check_progress_position(run: str, after: int) -> None:
    """Check the arguments of `read_progress`."""
    check_run_id("read_progress", run)
    check_type("read_progress", "after", after, int, "an entry's number", "; write int(... or 0)")
    count("read_progress", "after", after, 0)


def no_such_entry_error(run: str, after: int, last_number: int) -> LookupError:
    return LookupError(
        f"read_progress: after is {after}, but the log of the run {quoted(run)} ends at "
        f"{last_number}; pass after=0 to read it from its beginning"
    )


def deleted_entries_error(
    run: str, after: int, oldest: int, further_bound: str = ""
) -> LookupError:
    return LookupError(
        f"read_progress: the entries {after + 1} to {oldest - 1} of the run {quoted(run)} were "
        f"deleted, because a run keeps only its latest {KEPT_BYTES >> 20} MiB{further_bound}; pass "
        "after=0 to begin at the oldest entry that is kept"
    )


def with_due_time(text: str, due: float | None) -> str:
    """Append the time *due*, in seconds since 1970, to the description of a timer."""
    if due is None:
        return text
    return f"{text}, due {utc_datetime(min(due, _LAST_SECOND)):%Y-%m-%d %H:%M:%S} UTC"


def listed_unread(names: Iterable[str]) -> list[str]:
    """Return the names of unread signals as a status lists them: each once, up to the limit."""
    return list(dict.fromkeys(names))[:LISTED_UNREAD]
