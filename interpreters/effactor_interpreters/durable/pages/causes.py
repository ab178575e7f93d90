"""Group the runs that are stuck, retrying or failed by the cause of their problem.

Runs that have an error are grouped by their workflow, the step and the error's class. The error's
message plays no part, because it often has data of the run, as in "no such customer: 7".
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from functools import cached_property
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor._internal.quoting import one_line, redacted
from effactor_interpreters.durable.machine.held_exceptions import HeldException
from effactor_interpreters.durable.machine.journal_comparison import entry_in_phrase
from effactor_interpreters.durable.machine.positions import PAUSE
from effactor_interpreters.durable.pages.queries import select
from effactor_interpreters.durable.performing.run_steps import RETURN_PERMIT
from effactor_interpreters.durable.records.damage import difference_in, readable
from effactor_interpreters.durable.records.events import FAILED, State, function_in_description
from effactor_interpreters.durable.records.formats import (
    needs_later_release,
)
from effactor_interpreters.durable.sql.inbox import INDEXED_RUN, IS_INTERNAL_ITEM
from effactor_interpreters.durable.sql.run_formats import (
    LATER_FORMAT,
)
from effactor_interpreters.durable.sql.run_ownership import REPAIRED

if TYPE_CHECKING:
    from collections.abc import Mapping

    from effactor_interpreters.storage.database import Database

GROUPED_RUNS: Final = 1_000
"""How many runs of each state we group by cause. We take the newest runs."""

_LONGEST_CAUSE: Final = 200  # the maximum length of a cause's text, in characters
_ALL_RUNS: Final = 2**31 - 1
_LONGEST_REASON: Final = 4_000  # we cut a reason to this length before we replace ids in it
_RANDOM_ID: Final = re.compile(r"\b[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}\b")
_ERROR_CLASS: Final = re.compile(r'\{"\$(?:failed|died)":\{"\$(?:[^"]*[:.])?(?P<name>\w+)"')
# These match the text of a stuck or a failed run up to the end of the error's class. We read that
# text because no other column has the class: a stored exception may be a wrapper, or be missing.
# `stuck_reasons` writes the first, and `error_text` the second.
_UP_TO_CLASS_OF_STUCK: Final = re.compile(r".*?(?:has raised|ended with|failed with|is over:) \w+")
_UP_TO_CLASS_OF_FAILED: Final = re.compile(r"\w+(?=: |\(|$)")
_BEFORE_TAG: Final = '{"$failed":{"'
_ORDER: Final = ("stuck", "failed", "running")

# Put `SELECT column` before this text to get a subquery that reads a run's last event. Unlike a
# join, the subquery forces the query planner to use the primary key. If Postgres gains index hints,
# a join will do.
# https://www.postgresql.org/docs/11/indexes-ordering.html
_OF_LAST_EVENT: Final = "FROM effactor_events WHERE run = id ORDER BY n DESC LIMIT 1"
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


def _error_tag_of(body: str) -> str:
    """Return the SQL for `error_tag` of a column, with NULL in place of an empty tag."""
    start = f"""replace(substr({body}, 1, 200), '{{"$died"', '{{"$failed"')"""
    start = f"""replace({start}, '$registered":["', '')"""
    rest = f"substr({start}, {len(_BEFORE_TAG) + 1})"
    tag = f"""substr({rest}, 1, {{POSITION}}({rest}, '"'))"""
    return f"CASE WHEN substr({start}, 1, {len(_BEFORE_TAG)}) = '{_BEFORE_TAG}' THEN {tag} END"


# The description of the step whose error has failed a run. The last step that has failed may belong
# to a cleanup, so the class of its error must be that of the run's. Like the page of the run, we
# search only the last 200 events.
_FAILED_STEP: Final = f"""(
    SELECT (
        SELECT what FROM effactor_events AS outcome
        WHERE outcome.run = ending.run AND outcome.n > ending.n - 200
        AND outcome.kind = 'step' AND outcome.detail = '{FAILED}'
        AND {_error_tag_of("outcome.body")} = {_error_tag_of("ending.body")}
        ORDER BY outcome.n DESC LIMIT 1
    ) FROM effactor_events AS ending WHERE ending.run = id ORDER BY ending.n DESC LIMIT 1
)"""  # noqa: S608 - of constants
STORED_REQUEST: Final = f"""CASE
    WHEN state NOT IN ('running', 'stuck') THEN ''
    WHEN inbox_count > 0 AND (
        SELECT count(*) FROM effactor_inbox
        WHERE {INDEXED_RUN} = effactor_runs.id AND {IS_INTERNAL_ITEM} AND kind = 'cancel'
    ) > 0 THEN 'cancellation'
    WHEN state = 'running' AND reason = '{REPAIRED}' THEN 'repair'
    ELSE ''
END"""  # noqa: S608 - of constants
"""An SQL column of `effactor_runs`: the operator's request that no worker has carried out yet.

It is "cancellation", "repair" after a `resume` or `fail`, or empty.
"""
# The SQL columns that show why a run is stuck, retrying or failed. A run counts as retrying while
# it waits for its next attempt after a step has failed or timed out. We read only the start of an
# event's `body`, which is enough to see the kind of outcome and the error's class.
_CAUSE_COLUMNS: Final = f"""
    id, program, state, started, state_changed, reason, difference, exception,
    CASE WHEN state = 'failed' THEN (SELECT substr(body, 1, 8) {_OF_LAST_EVENT}) END,
    CASE WHEN state = 'running' AND (SELECT waits {_OF_LAST_EVENT}) LIKE '%{PAUSE}%' THEN (
        SELECT substr(body, 1, 200) || '\n' || what FROM effactor_events AS outcome
        WHERE run = id AND kind IN ('step', 'timeout') AND NOT {_RETURNS_PERMIT}
        ORDER BY n DESC LIMIT 1
    ) END, {LATER_FORMAT}, {STORED_REQUEST},
    CASE WHEN state = 'failed' THEN {_FAILED_STEP} END
"""  # noqa: S608 - of constants
LIST_COLUMNS: Final = (
    f"{_CAUSE_COLUMNS}, (SELECT at {_OF_LAST_EVENT}), (SELECT waits {_OF_LAST_EVENT})"
)
"""The SELECT list that reads a `RunInList` from `effactor_runs`."""


class RunInList(NamedTuple):
    """One row of a list of runs.

    Attributes:
        exception: The encoded `HeldException` at which the run is stuck, or empty.
        exit_start: The first characters of a failed run's encoded outcome.
        attempt: The last step or timeout, if the run is waiting to retry. The first line is the
            start of its encoded outcome, and the second line is its description.
        later_format: The run's format, if this release cannot read it.
        request: See `STORED_REQUEST`.
        failed_step: The description of the step whose error has failed the run, if there is one.
        changed: The time of the run's last event. `read_causes` leaves this and *waits* as None.
    """

    id: str
    program: str
    state: State
    started: float
    state_changed: float
    reason: str
    difference: str
    exception: str
    exit_start: str | None
    attempt: str | None
    later_format: int | None = None
    request: str = ""
    failed_step: str | None = None
    changed: float | None = None
    waits: str | None = None

    @property
    def is_declared(self) -> bool:
        """Whether the run has ended with a failure that its program declares."""
        return self.state == "failed" and self.exit_start != '{"$died"'

    @property
    def cause(self) -> str:
        """Why the run is stuck, is retrying or has failed; otherwise empty."""
        return self._step_prefix + self._problem

    @property
    def _step_prefix(self) -> str:
        if self.failed_step is None or self.later_format is not None:
            return ""
        return f"{_step_name(self.failed_step)} has failed with "

    @property
    def _problem(self) -> str:
        if self.later_format is not None:
            return f"It {needs_later_release(self.later_format)}"
        if self.state == "running":
            return "" if self.attempt is None else _cause_of_retry(self.attempt)
        difference = difference_in(self.difference)
        if difference is not None and (entry := entry_in_phrase(difference.stored)):
            return f"The code has changed at {_step_name(entry)}"
        held = HeldException.loads(self.exception) if self.state == "stuck" else None
        reason = self.reason if held is None else held.cause
        # Redact before we replace ids. The user's pattern might no longer match a secret once part
        # of it is replaced.
        reason = redacted(reason)[:_LONGEST_REASON]
        reason = _RANDOM_ID.sub("<uuid>", _without_id(reason, self.id))
        return one_line(reason, _LONGEST_CAUSE)

    @property
    def shared_cause(self) -> str:
        """The `cause` without the message of its error. Runs are grouped by this text."""
        problem = self._problem
        pattern = _UP_TO_CLASS_OF_FAILED if self.state == "failed" else _UP_TO_CLASS_OF_STUCK
        match = pattern.match(problem) if self.state == "failed" or self.exception else None
        return self._step_prefix + (problem if match is None else match[0])


@dataclass
class CauseGroup:
    """Runs that have the same program, state and `RunInList.shared_cause`, newest first."""

    state: State
    program: str
    shared_cause: str
    is_declared: bool
    runs: list[RunInList] = field(default_factory=list[RunInList])

    @cached_property
    def other_messages(self) -> int:
        """How many error messages the runs have besides that of the newest run."""
        return len({run.cause for run in self.runs}) - 1

    @property
    def cause(self) -> str:
        """The cause of the newest run, with a remark if other runs have other messages."""
        others = self.other_messages
        remark = f" (and {others:,} other message{'s' if others > 1 else ''})" if others else ""
        return self.runs[0].cause + remark

    @property
    def key(self) -> str:
        """A hash that identifies the group in URLs, which must not contain error texts."""
        text = repr((self.state, self.program, self.shared_cause, self.is_declared))
        return blake2b(text.encode(), digest_size=8).hexdigest()


def _cause_of_retry(attempt: str) -> str:
    body, _, text = attempt.partition("\n")
    if not body:
        return f"A {text} has passed"
    if not body.startswith(('{"$failed"', '{"$died"')):
        return ""
    failed = f"{_step_name(text)} has failed"
    error = _ERROR_CLASS.match(body)
    return failed if error is None else f"{failed} with {error['name']}"


def _step_name(text: str) -> str:
    return function_in_description(one_line(text, _LONGEST_CAUSE))


def _without_id(reason: str, run: str) -> str:
    """Replace the run's id in *reason* with "<id>", unless it is part of a longer word."""
    if not run:  # only a damaged row has an empty id
        return reason
    text, *rest = reason.split(run)
    for following in rest:
        is_whole = not text[-1:].isalnum() and not following[:1].isalnum()
        text += ("<id>" if is_whole else run) + following
    return text


async def read_causes(
    database: Database, program: str, states: tuple[str, ...] = _ORDER, most: int = GROUPED_RUNS
) -> list[CauseGroup]:
    """Group the newest runs by cause.

    An empty *program* means all programs. Groups of stuck runs come first, and groups with a
    declared failure come last.
    """
    of_program = "program = $3" if program else "$3 = ''"
    sql = f"""
        SELECT {_CAUSE_COLUMNS} FROM effactor_runs WHERE state = $1 AND {of_program}
        ORDER BY started DESC, id DESC LIMIT $2
    """  # noqa: S608 - the values are parameters
    groups: dict[object, CauseGroup] = {}
    for state in states:
        for row in await select(database, sql, state, most, program):
            run = readable(RunInList(*row))
            if cause := run.shared_cause:
                key = (run.state, run.program, cause, run.is_declared)
                if key not in groups:
                    groups[key] = CauseGroup(*key)
                groups[key].runs.append(run)
    return sorted(
        groups.values(),
        key=lambda group: (group.is_declared, _ORDER.index(group.state), -len(group.runs)),
    )


async def read_group(database: Database, address: Mapping[str, str]) -> CauseGroup | None:
    """Return the group that the parameters of a link name, or None if it has no runs any more."""
    state = address.get("state", "")
    if state not in _ORDER:
        return None
    groups = await read_causes(database, address.get("program", ""), (state,))
    return next((group for group in groups if group.key == address.get("key")), None)


async def read_cause_of(database: Database, run: str) -> CauseGroup | None:
    """Return the group of all runs with the same state, program and cause as *run*.

    Return None if *run* is not stuck, retrying or failed.
    """
    sql = "SELECT program, state FROM effactor_runs WHERE id = $1"
    for program, state in await select(database, sql, run):
        if state in _ORDER:
            for group in await read_causes(database, program, (state,), _ALL_RUNS):
                if any(each.id == run for each in group.runs):
                    return group
    return None
