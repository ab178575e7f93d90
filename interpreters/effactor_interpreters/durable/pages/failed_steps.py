"""Find the step whose error has ended a run, and the step that a run is about to retry.

The list of runs and the page of one run both ask here, so they name the same step.

We find the step by comparing its error with the run's. If the error is a plain value or the reply
of an actor, we cannot tell it from an equal error that the workflow itself has made.
"""

import math
from collections.abc import Mapping
from string import digits
from typing import Final, NamedTuple

from effactor_interpreters.durable.machine.positions import PAUSE
from effactor_interpreters.durable.performing.run_steps import RETURN_PERMIT
from effactor_interpreters.durable.records.damage import readable, waits_in
from effactor_interpreters.durable.records.events import FAILED, RunWait
from effactor_interpreters.storage.transactions import Transaction, execute_many

SEARCHED_EVENTS: Final = 200
"""How many of a run's last events we search for its failed step, or for its cancellation."""

_ROUNDING: Final = 0.001  # seconds by which a computed time may be too early

# An encoded outcome is {"$failed":ERROR} or {"$died":ERROR}. On its way through the program, an
# error can change from one to the other, and can gain notes. So we compare an error only up to the
# end of the notes that it had in its step. They say where it was raised, which tells it from
# another error with the same class and text.
_NOTES: Final = """{POSITION}(outcome.body, '"!notes":[')"""
_UP_TO_END_OF_NOTES: Final = f"""CASE WHEN {_NOTES} = 0 THEN outcome.body ELSE substr(
    outcome.body, 1, {_NOTES} + {{POSITION}}(substr(outcome.body, {_NOTES}), '"]') - 1
) END"""
_IS_ERROR_OF_RUN: Final = f"""{{POSITION}}(
    substr(ending.body, {{POSITION}}(ending.body, ':')),
    substr({_UP_TO_END_OF_NOTES}, {{POSITION}}(outcome.body, ':'))
) = 1"""

# An SQL condition that is true if the event row `outcome` is the result of a step that releases a
# `Limit` permit. We recognize these steps by name, but only the event that started a step has its
# name. So we search the previous 50 events. That is far enough back, because these steps end
# quickly.
_RETURNS_PERMIT: Final = f"""EXISTS (
    SELECT 1 FROM effactor_events AS earlier
    WHERE earlier.run = outcome.run AND earlier.n BETWEEN outcome.n - 50 AND outcome.n
    AND {{POSITION}}(
        earlier.reaction, '"' || outcome.key || '","kind":"step","name":"{RETURN_PERMIT}'
    ) > 0
)"""  # noqa: S608 - of constants
# The number of the last event of the run $1 up to the time $4. The times have no index, but they
# grow with the numbers, so this is a binary search among the *width* events after *low*.
_LAST_EVENT_UNTIL: Final = """(
    WITH RECURSIVE search (low, width) AS (
        SELECT CASE WHEN at <= $4 THEN n ELSE 0 END, CASE WHEN at <= $4 THEN 0 ELSE n END
        FROM (SELECT n, at FROM effactor_events WHERE run = $1 ORDER BY n DESC LIMIT 1) AS latest
        UNION ALL
        SELECT coalesce((
            SELECT n FROM effactor_events WHERE run = $1 AND n = low + (width + 1) / 2 AND at <= $4
        ), low), width / 2
        FROM search WHERE width > 0
    ) SELECT max(low) FROM search
)"""
# The event that has ended the attempt before the pause $2, whose branch is $3. Mostly that event
# has begun the pause. But the attempt may first return a permit, or wait for its step to stop.
# Other branches may have had any number of events since the pause began, so we skip those.
_READ_END_OF_ATTEMPT: Final = f"""
    SELECT run, n, kind, what, substr(body, 1, 200), detail, CAST($3 AS text)
    FROM effactor_events AS outcome
    WHERE run = $1 AND n <= {_LAST_EVENT_UNTIL} AND kind <> 'stopped' AND CASE
        WHEN {{POSITION}}(reaction, '"position":"' || $2 || '"') > 0
            OR kind IN ('step', 'timeout') AND rtrim(key, '{digits}') = $3
        THEN CASE WHEN detail = '{FAILED}' THEN true ELSE NOT {_RETURNS_PERMIT} END
        ELSE false
    END
    ORDER BY n DESC LIMIT 1
"""  # noqa: S608 - of constants


class LastAttempt(NamedTuple):
    """The event that has ended the attempt after which a branch of a run pauses.

    Attributes:
        body_start: The start of the encoded outcome, which is enough to see the error's class.
        branch: The path of the branch.
    """

    run: str
    number: int
    kind: str
    what: str
    body_start: str
    detail: str
    branch: str

    @property
    def is_timeout(self) -> bool:
        return self.kind == "timeout"


def of_ending_error(column: str) -> str:
    """Return SQL for a *column* of the event whose error has ended a row of `effactor_runs`.

    The event is the outcome of a step or of a child run. The value is NULL if there is none.
    """
    return f"""CASE WHEN state = 'failed' THEN (
        SELECT (
            SELECT outcome.{column} FROM effactor_events AS outcome
            WHERE outcome.run = ending.run AND outcome.n > ending.n - {SEARCHED_EVENTS}
            AND CASE WHEN outcome.detail = '{FAILED}' THEN {_IS_ERROR_OF_RUN} ELSE false END
            ORDER BY outcome.n DESC LIMIT 1
        ) FROM effactor_events AS ending WHERE ending.run = id ORDER BY ending.n DESC LIMIT 1
    ) END"""  # noqa: S608 - of constants


def branch_of(position: str) -> str:
    """Return the path of the branch that has *position*: "2.1." for "2.1.0", and "" for "2"."""
    return position[: position.rfind(".") + 1]


def read_failed_attempts(waits: Mapping[str, str | None]) -> Transaction[dict[str, LastAttempt]]:
    """Find the runs in which a branch pauses after a failure or a timeout.

    *waits* has the column `waits` of each running run. A run with several such branches gets the
    first of them.
    """
    pauses = {run: _pauses_in(encoded) for run, encoded in waits.items()}
    failed: dict[str, LastAttempt] = {}
    while True:
        next_pauses = {run: own.pop(0) for run, own in pauses.items() if own and run not in failed}
        if not next_pauses:
            return failed
        values = [
            (run, pause.position, branch_of(pause.position), _start_of(pause) + _ROUNDING)
            for run, pause in next_pauses.items()
        ]
        for row in (yield from execute_many(_READ_END_OF_ATTEMPT, values)):
            attempt = readable(LastAttempt(*row))
            if attempt.is_timeout or attempt.detail == FAILED:
                failed[attempt.run] = attempt


def _pauses_in(encoded: str | None) -> list[RunWait]:
    if encoded is None or PAUSE not in encoded:
        return []
    waits = waits_in(encoded)
    return [wait for wait in waits if PAUSE in wait.position and wait.position.isprintable()]


def _start_of(pause: RunWait) -> float:
    """Return when *pause* began, or infinity if that is unknown. Only its text has its duration."""
    try:
        seconds = float(pause.text.removeprefix("timer ").removesuffix(" s"))
    except ValueError:
        return math.inf
    if pause.due is None or not math.isfinite(seconds):
        return math.inf
    return pause.due - seconds
