"""Group the runs that are stuck, retrying or failed by the cause of their problem.

Runs that have an error are grouped by their workflow, the step and the error's class. The error's
message plays no part, because it often has data of the run, as in "no such customer: 7".

Invariants:

* A run's text is shown as it was stored. Only the key of its group leaves data out.
* The key does not depend on the run's id.
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property, partial
from hashlib import blake2b
from typing import Final, NamedTuple

from effactor._internal.quoting import JOINERS, one_line
from effactor_interpreters.durable.machine.held_exceptions import HeldException
from effactor_interpreters.durable.machine.journal_comparison import entry_in_phrase
from effactor_interpreters.durable.machine.positions import PAUSE
from effactor_interpreters.durable.pages.failed_steps import (
    SEARCHED_EVENTS,
    LastAttempt,
    of_ending_error,
    read_failed_attempts,
)
from effactor_interpreters.durable.pages.queries import select
from effactor_interpreters.durable.records.damage import difference_in, readable
from effactor_interpreters.durable.records.events import function_in_description
from effactor_interpreters.durable.records.formats import (
    needs_later_release,
)
from effactor_interpreters.durable.sql.inbox import INDEXED_RUN, IS_INTERNAL_ITEM
from effactor_interpreters.durable.sql.run_formats import (
    LATER_FORMAT,
)
from effactor_interpreters.durable.sql.run_ownership import REPAIRED
from effactor_interpreters.durable.sql.statuses import OF_LAST_EVENT
from effactor_interpreters.runtime.system.run_status import State
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.transactions import Transaction, execute

GROUPED_RUNS: Final = 1_000
"""How many runs of each state we group by cause. We take the newest runs."""

_LONGEST_CAUSE: Final = 600  # in characters; it has room for all that a run stores of a message
_LONGEST_TITLE: Final = 200  # the same for the text of a group
_ALL_RUNS: Final = 2**31 - 1
# What differs from run to run in a text that has no error class: strings, paths and UUIDs.
_DATA: Final = re.compile(
    r"""(?<!\w)(?:'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")|(?<!\S)/\S+"""
    r"|\b[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}\b"
)
_ERROR_CLASS: Final = re.compile(r'\{"\$(?:failed|died)":\{"\$(?:[^"]*[:.])?(?P<name>\w+)"')
# These match the text of a stuck or a failed run up to the end of the error's class. We read that
# text because no other column has the class: a stored exception may be a wrapper, or be missing.
# `stuck_reasons` writes the first, and `error_text` the second.
_UP_TO_CLASS_OF_STUCK: Final = re.compile(r".*?(?:has raised|ended with|failed with|is over:) \w+")
_UP_TO_CLASS_OF_FAILED: Final = re.compile(r"\w+(?=: |\(|$)")
_ORDER: Final = ("stuck", "failed", "running")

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
HAS_TAKEN_CANCELLATION: Final = f"""CASE
    WHEN state IN ('running', 'stuck') AND inbox_count > 0 THEN (
        SELECT count(*) FROM effactor_events WHERE run = id AND kind = 'cancel'
        AND n > (SELECT n {OF_LAST_EVENT}) - {SEARCHED_EVENTS}
    ) > 0
    ELSE false
END"""  # noqa: S608 - of constants
"""An SQL column of `effactor_runs`: whether the run has got its cancellation, but has not ended."""
# The SQL columns that show why a run is stuck or has failed. We read only the start of the last
# event's `body`, which is enough to see the kind of outcome.
_SHARED_COLUMNS: Final = f"""
    id, program, state, started, state_changed, reason, difference, exception,
    CASE WHEN state = 'failed' THEN (SELECT substr(body, 1, 8) {OF_LAST_EVENT}) END,
    {LATER_FORMAT}, {STORED_REQUEST}, {of_ending_error("what")}
"""
_CAUSE_COLUMNS: Final = f"""{_SHARED_COLUMNS}, CASE WHEN state = 'running' THEN (
    SELECT CASE WHEN waits LIKE '%{PAUSE}%' THEN waits END {OF_LAST_EVENT}
) END"""
LIST_COLUMNS: Final = f"""
    {_SHARED_COLUMNS}, (SELECT waits {OF_LAST_EVENT}), (SELECT at {OF_LAST_EVENT}),
    {HAS_TAKEN_CANCELLATION}
"""
"""The SELECT list for `read_runs`."""


class RunInList(NamedTuple):
    """One row of a list of runs.

    Attributes:
        exception: The encoded `HeldException` at which the run is stuck, or empty.
        exit_start: The first characters of a failed run's encoded outcome.
        later_format: The run's format, if this release cannot read it.
        request: See `STORED_REQUEST`.
        failed_step: The description of the step whose error has failed the run, if there is one.
        waits: The column `waits`. `read_causes` reads it only if the run pauses, and reads neither
            *changed* nor *is_cancelling*.
        changed: The time of the run's last event.
        is_cancelling: See `HAS_TAKEN_CANCELLATION`.
        attempt: The failed attempt, if the run is waiting to retry.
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
    later_format: int | None = None
    request: str = ""
    failed_step: str | None = None
    waits: str | None = None
    changed: float | None = None
    is_cancelling: bool = False
    attempt: LastAttempt | None = None

    @property
    def is_declared(self) -> bool:
        """Whether the run has ended with a failure that its program declares."""
        return self.state == "failed" and self.exit_start != '{"$died"'

    @property
    def cause(self) -> str:
        """Why the run is stuck, is retrying or has failed; otherwise empty."""
        text = self._step_prefix(_step_name) + self._problem(_step_name)
        return one_line(text, _LONGEST_CAUSE, keep=JOINERS)

    @property
    def shared_cause(self) -> str:
        """The `cause` without the message of its error, and without data. It is never shown."""
        problem = self._problem(_step_name_without_data)
        pattern = _UP_TO_CLASS_OF_FAILED if self.state == "failed" else _UP_TO_CLASS_OF_STUCK
        match = pattern.match(problem) if self.state == "failed" or self.exception else None
        shared = _DATA.sub("", problem[:_LONGEST_CAUSE]) if match is None else match[0]
        return self._step_prefix(_step_name_without_data) + shared

    def _step_prefix(self, name_of: Callable[[str], str]) -> str:
        if self.failed_step is None or self.later_format is not None:
            return ""
        return f"{name_of(self.failed_step)} has failed with "

    def _problem(self, name_of: Callable[[str], str]) -> str:
        if self.later_format is not None:
            return f"It {needs_later_release(self.later_format)}"
        if self.state == "running":
            return "" if self.attempt is None else _cause_of_retry(self.attempt, name_of)
        difference = difference_in(self.difference)
        if difference is not None and (entry := entry_in_phrase(difference.stored)):
            return f"The code has changed at {name_of(entry)}"
        held = HeldException.loads(self.exception) if self.state == "stuck" else None
        return self.reason if held is None else held.cause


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
        return one_line(self.runs[0].cause, _LONGEST_TITLE, keep=JOINERS) + remark

    @property
    def key(self) -> str:
        """A hash that identifies the group in URLs, which must not contain error texts."""
        text = repr((self.state, self.program, self.shared_cause, self.is_declared))
        return blake2b(text.encode(), digest_size=8).hexdigest()


def _cause_of_retry(attempt: LastAttempt, name_of: Callable[[str], str]) -> str:
    if attempt.is_timeout:
        return f"A {attempt.what} has passed"
    failed = f"{name_of(attempt.what)} has failed"
    error = _ERROR_CLASS.match(attempt.body_start)
    return failed if error is None else f"{failed} with {error['name']}"


def _step_name(text: str) -> str:
    return function_in_description(one_line(text, _LONGEST_CAUSE))


def _step_name_without_data(text: str) -> str:
    return function_in_description(_DATA.sub("", text[:_LONGEST_CAUSE]))


def read_runs(sql: str, *values: object) -> Transaction[list[RunInList]]:
    """Run a query for `LIST_COLUMNS`, and add the failed attempt to each run that is retrying."""
    runs = [readable(RunInList(*row)) for row in (yield from execute(sql, *values))]
    waits = {run.id: run.waits for run in runs if run.state == "running"}
    attempts = yield from read_failed_attempts(waits)
    return [run._replace(attempt=attempts[run.id]) if run.id in attempts else run for run in runs]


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
        for run in await database.read(partial(read_runs, sql, state, most, program)):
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
