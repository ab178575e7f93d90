"""Find the two SQL statements whose order causes a failure, and choose the statements to show.

The failing run has an order of statements. The statements of one task are moved towards the end,
and `deciding_swap` finds the swap that turns the failure into a pass.

Invariant: we report a pair only if a run failed with the pair in one order, and an otherwise
identically planned run passed with the pair in the other order.
"""

import re
from collections import Counter
from collections.abc import Callable, Container, Hashable, Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Any, Final, NamedTuple, Protocol

from effactor.traces._record import TraceRecord
from effactor_interpreters.fibers.diagnosis.phrases import phrase
from effactor_interpreters.simulation.choices.script import Chooser
from effactor_interpreters.simulation.events.events import (
    SCENARIO,
    Firing,
    SimulatedEvent,
    is_cancellation,
    mention,
)
from effactor_interpreters.simulation.reports.facts import RacingStatement
from effactor_interpreters.simulation.sandbox.threads.calls import HandoverEvent, TransportEvent
from effactor_interpreters.simulation.scenario.run import EndedRun, SimulatedRun, has_passed
from effactor_interpreters.simulation.servers.requests import (
    DATABASES,
    DatabaseRequest,
    RequestOutcome,
    RequestRole,
)
from effactor_interpreters.simulation.workflows.swaps import Swap, deciding_swap

_MAX_SENDERS: Final = 6
"""How many tasks we examine at most when searching for the two racing statements.

For each task, we try running its statements after those of all other tasks.
"""

WRITING_STATEMENTS: Final = ("INSERT", "UPDATE", "DELETE", "MERGE")

OTHER_ORDER_PASSES: Final = "; in the other order, nothing goes wrong"
"""The end of the report's sentence about two racing statements."""


_WRITTEN_TABLE: Final = re.compile(r"(?i)(?:insert\b.*?\binto|update|delete from|merge into) (\S+)")
_WORD: Final = re.compile(r"\w+")


class StatementRun(EndedRun, Protocol):
    """The parts of a `SimulatedRun` that `statement_cause` needs.

    This is a protocol because `pytest --races` gets its runs from another process.
    """

    @property
    def records(self) -> Iterable[TraceRecord]:
        """The run's trace records. They include at least all database requests."""
        ...

    @property
    def _clients(self) -> Mapping[str, str]:
        """Readable names of tasks, by path."""
        ...

    @property
    def token(self) -> str:
        """The token that replays the run."""
        ...


class _StatementId(NamedTuple):
    """Identifies a SQL statement across runs.

    `shape` is the statement without its values, and `number` counts how often the task has sent
    that shape before.
    """

    task: str
    shape: str
    number: int


class _Ids:
    """Assigns ids to a run's statements, in the order in which they are sent."""

    def __init__(self) -> None:
        self._counts: Counter[Hashable] = Counter()

    def peek(self, request: DatabaseRequest) -> _StatementId:
        number = self._counts[request.sender, request.shape]
        return _StatementId(request.sender, request.shape, number)

    def take(self, request: DatabaseRequest) -> _StatementId:
        statement = self.peek(request)
        self._counts[request.sender, request.shape] += 1
        return statement


class StatementCause(NamedTuple):
    """The two SQL statements whose order causes a failure.

    Attributes:
        statements: The two statements, in the order that fails.
        steps: Their record numbers in the failing run.
        passing_token: The token of a run that passes with the opposite order, or "" if unknown.
    """

    statements: tuple[RacingStatement, ...]
    steps: tuple[int, ...]
    passing_token: str

    def sentence(self) -> str:
        earlier, later = (
            phrase(each.sender, f" {each.verb} `{each.text}`") for each in self.statements
        )
        return phrase(earlier, " before ", later, OTHER_ORDER_PASSES if self.passing_token else "")


def _is_ordered(subject: object) -> bool:
    """Return whether *subject* is a database request other than a driver's routine traffic."""
    return isinstance(subject, DatabaseRequest) and subject.role is not RequestRole.ROUTINE


def _statements(run: StatementRun) -> dict[_StatementId, TraceRecord]:
    """Return a run's statements by id, in the order in which they ran."""
    ids = _Ids()
    return {ids.take(each.subject): each for each in run.records if _is_ordered(each.subject)}


class _InOrder:
    """A chooser that runs SQL statements in a given order, as far as possible.

    Other events go first, so that each task can reach its next statement.
    """

    sees_all = True

    def __init__(self, order: Sequence[_StatementId]) -> None:
        self._ranks = {statement: rank for rank, statement in enumerate(order)}
        self._ids = _Ids()

    def __call__(self, _position: int, options: Sequence[SimulatedEvent]) -> int:
        index = self._choose(options)
        if _is_ordered(options[index].subject):
            self._ranks.pop(self._ids.take(options[index].subject), None)
        return index

    def _choose(self, options: Sequence[SimulatedEvent]) -> int:
        ranks: dict[int, int] = {}
        sleep: int | None = None
        for index, event in enumerate(options):
            if isinstance(event, Firing):
                sleep = index if sleep is None and event.timer.is_work else sleep
            elif _is_ordered(event.subject):
                # A statement that is not in the planned order runs first.
                ranks[index] = self._ranks.get(self._ids.peek(event.subject), -1)
            elif not (event.is_variant or event.is_fault or is_cancellation(event)):
                return index
        if not ranks:
            return 0
        first = min(ranks, key=ranks.__getitem__)
        is_next = ranks[first] <= min(self._ranks.values(), default=0)
        # If the next planned statement is not among the options, the task that sends it may be
        # sleeping. In that case, choose an event that ends a sleep, if there is one.
        return first if is_next or sleep is None else sleep


def statement_cause(
    failing: StatementRun,
    rerun: Callable[[Chooser], StatementRun],
    suspects: Container[int] | None = None,
    is_informative: Callable[[StatementCause], bool] = bool,
) -> StatementCause | None:
    """Find the two statements whose order causes a failure, or return None.

    Args:
        suspects: The record numbers that belong to the racing workflows, if those are known.
        is_informative: Returns whether a pair explains the failure well. If not, we look for a
            better pair.
    """
    statements = _statements(failing)
    order = list(statements)
    # Identify each statement's sender by the task's display name. A library may send statements
    # from helper tasks, and these have the same display name as the task that called the library.
    names = failing._clients
    senders = [names.get(each.task, each.task) for each in order]
    # Start with the task that finished last, since its statements need to move the least. Try the
    # test function last, because it usually only sets up data.
    movable = sorted(dict.fromkeys(reversed(senders)), key=lambda each: each == SCENARIO)
    if suspects is not None:
        racing = [each.task for each in order if statements[each].step in suspects]
        movable = [
            each for each in movable if any(names.get(task, task) == each for task in racing)
        ]
    if len(movable) <= 1:
        return None
    again = rerun(_InOrder(order))
    if type(again.error) is not type(failing.error):
        return None
    causes: list[StatementCause] = []
    for sender in movable[:_MAX_SENDERS]:
        own = {each for each, name in zip(order, senders, strict=True) if name == sender}
        swap = deciding_swap(order, own, again, lambda each: rerun(_InOrder(each)), has_passed)
        if swap is not None and _ran_as_planned(swap):
            pair = (swap.earlier, swap.later)
            described = (_as_racing(swap.failing, *pair), _as_racing(swap.failing, *reversed(pair)))
            steps = tuple(statements[each].step for each in pair)
            causes.append(StatementCause(described, steps, swap.passing.token))
            if is_informative(causes[-1]):
                return causes[-1]
    return next(iter(causes), None)


def _ran_as_planned(swap: Swap[_StatementId, StatementRun]) -> bool:
    """Return whether the two statements ran in the planned, opposite orders in the two runs.

    *swap* has a failing and a passing run. A database lock can keep either from following its plan.
    """
    fails_in_order = _precedes(swap.earlier, swap.later, swap.failing)
    return fails_in_order and _precedes(swap.later, swap.earlier, swap.passing)


def _precedes(one: _StatementId, other: _StatementId, run: StatementRun) -> bool:
    statements = _statements(run)
    return {one, other} <= statements.keys() and statements[one].step < statements[other].step


def _as_racing(run: StatementRun, statement: _StatementId, other: _StatementId) -> RacingStatement:
    """Describe one of two racing statements for the report.

    "COMMIT" alone is not informative, so for a commit we show the committed write that conflicts
    with *other*.
    """
    statements = _statements(run)
    record = statements[statement]
    sender = mention(statement.task)
    if record.subject.role is RequestRole.IMPLICIT_COMMIT:
        return RacingStatement(sender, record.subject.text, is_commit=True)
    writes = _committed_by(record, statements.values())
    if not writes:
        is_action = record.subject.action is not None
        return RacingStatement(
            sender, record.subject.text, is_commit=False, is_protocol_action=is_action
        )
    opposed = _committed_by(statements[other], statements.values()) or [statements[other].subject]
    words = {word for each in opposed for word in _WORD.findall((each.sql or each.text).lower())}
    conflicting = [each for each in writes if written_table(each.text) in words]
    return RacingStatement(sender, (conflicting or writes)[-1].text, is_commit=True)


def _committed_by(commit: TraceRecord, records: Iterable[TraceRecord]) -> list[DatabaseRequest]:
    """Return the writes that *commit* commits, or an empty list if it is not a COMMIT."""
    writes: list[DatabaseRequest] = []
    if commit.subject.text.upper() != "COMMIT":
        return writes
    for record in records:
        text: str = record.subject.text.upper()
        if record.source != commit.source or record.step >= commit.step:
            continue
        if text.startswith(WRITING_STATEMENTS):
            writes.append(record.subject)
        elif text.startswith(("BEGIN", "COMMIT", "ROLLBACK")) and " TO " not in text:
            writes.clear()
    return writes


def written_table(statement: str) -> str:
    """Return the lowercase name of the table that a statement writes, or "" if it writes none."""
    found = _WRITTEN_TABLE.match(statement)
    name = "" if found is None else found[1].partition("(")[0]
    return name.rpartition(".")[2].strip('"').lower()


def with_statements(run: SimulatedRun[Any], relevant: tuple[int, ...]) -> tuple[int, ...]:
    """Return the numbers of the records to show for a run that used a database.

    All statements are shown, because any of them may have changed what a later statement read. We
    hide the replies and wake-ups between statements, and the drivers' routine requests.
    """
    ordered = _statements(run).values()
    statements = [each for each in ordered if each.subject.role is RequestRole.STATEMENT]
    if not statements:
        return relevant
    shown = {each.step for each in statements} - _empty_transactions(statements)
    # An implicit commit matters only if another task's statement ran between the write and its
    # commit.
    for before, record in pairwise(ordered):
        if record.subject.role is RequestRole.IMPLICIT_COMMIT and before.source != record.source:
            shown.add(record.step)
    shown |= {*run.recorded.deviating_steps, *run.recorded.fault_steps}
    is_relevant = frozenset(relevant)
    for record in run.recorded.trace:
        is_detail = (
            record.kind == "wake"
            or record.target in DATABASES
            or isinstance(record.subject, TransportEvent)
        )
        if isinstance(record.subject, RequestOutcome) or (
            record.step in is_relevant and not is_detail
        ):
            shown.add(record.step)
    return tuple(sorted(shown))


def without_details(run: SimulatedRun[Any]) -> tuple[int, ...]:
    """Return the numbers of the records to show for a run that was not analyzed.

    This only hides low-level database traffic. An empty tuple means "show all records".
    """
    if not _statements(run):
        return ()
    return with_statements(run, tuple(record.step for record in run.recorded.trace))


def noise_in(run: SimulatedRun[Any]) -> set[int]:
    """Return the record numbers of empty transactions, which say nothing about a failure."""
    ordered = _statements(run).values()
    return _empty_transactions([r for r in ordered if r.subject.role is RequestRole.STATEMENT])


def handovers_in(run: SimulatedRun[Any]) -> frozenset[int]:
    """Return the record numbers of the run's `HandoverEvent`s."""
    trace = run.recorded.trace
    return frozenset(record.step for record in trace if type(record.subject) is HandoverEvent)


def is_noise(record: TraceRecord) -> bool:
    """Return whether an I/O record is only low-level traffic between a driver and its database."""
    if isinstance(record.subject, DatabaseRequest):
        return not record.subject.role.is_essential
    if isinstance(record.subject, RequestOutcome | HandoverEvent):
        return False
    return (
        record.source in DATABASES
        or record.target in DATABASES
        or isinstance(record.subject, TransportEvent)
    )


def _empty_transactions(statements: Sequence[TraceRecord]) -> set[int]:
    """Return the record numbers of each ROLLBACK that undoes nothing, and of its BEGIN.

    Connection pools send these routinely.
    """
    latest: dict[str, TraceRecord] = {}
    empty: set[int] = set()
    for record in statements:
        before = latest.get(record.source)
        text = "" if before is None else before.subject.text.upper()
        if record.subject.text.upper() == "ROLLBACK" and text in {"", "COMMIT", "ROLLBACK"}:
            empty.add(record.step)
        elif record.subject.text.upper() == "ROLLBACK" and before and text.startswith("BEGIN"):
            empty |= {before.step, record.step}
        latest[record.source] = record
    return empty
