"""`PairRacer`: races pairs, in the copy of pytest's process that was made when a request ended.

Each pair has a further copy of that process, and so begins with the same memory. But its runs may
change that memory: a rate limiter counts them, or a cache keeps what the database has lost. Then a
serial run differs from an earlier one, and the pair is raced anew, with a copy for each run.

Invariants:

* A pair counts as raced only if each request, sent alone, has given the response and made the
  changes that it did in its test. Otherwise an `ok` could be about another operation.
* The search goes on after a finding, and tries the same orders whatever is known or accepted. So
  the lines that accept the findings of one session make the next session pass.
* A finding is reported only if it stands after further serial runs. Two runs can agree by chance,
  as when a database's clock counts seconds. The last run of a pair is a serial one, too.

Rejected: a copy for each run of each pair. With Prefect's server, that takes three times as long.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from mmap import mmap
from pathlib import Path
from tempfile import TemporaryDirectory, mkdtemp
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeAlias, TypeVar

from typing_extensions import override

from effactor._internal.quoting import error_text, text_of
from effactor.actors._errors import Deadlock
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.script import Chooser, default
from effactor_interpreters.simulation.choices.servers import RealServers, ServerUrl
from effactor_interpreters.simulation.drivers.installation import patch_drivers
from effactor_interpreters.simulation.errors import EscapedEffect, NotComparable
from effactor_interpreters.simulation.exploration.trials import without_gc
from effactor_interpreters.simulation.reports.statement_order import statement_cause
from effactor_interpreters.simulation.sandbox.escapes import LOOP_IN_THREAD, escape
from effactor_interpreters.simulation.sandbox.guard import current_campaign, guarded
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, Setup
from effactor_interpreters.simulation.scenario.server_setup import claim
from effactor_interpreters.simulation.servers.interleaving import NEVER_INTERLEAVED
from effactor_interpreters.simulation.servers.requests import DatabaseRequest
from effactor_interpreters.simulation.stepping.simulated_world import current_world
from effactor_interpreters.testing.races.child_process import ChildFailed, ChildProcess
from effactor_interpreters.testing.races.databases import (
    Database,
    Location,
    ServerDatabase,
    name_of,
    server_database_at,
)
from effactor_interpreters.testing.races.errors import RaceFound
from effactor_interpreters.testing.races.findings import Finding, Known
from effactor_interpreters.testing.races.named_databases import NOT_NAMED
from effactor_interpreters.testing.races.operations import changes_between
from effactor_interpreters.testing.races.outcomes import Outcome
from effactor_interpreters.testing.races.own_connections import (
    forget_twins,
    separate_requests,
    with_own_connections,
)
from effactor_interpreters.testing.races.pairs import Pair, PairName, Start
from effactor_interpreters.testing.races.private_names import missing_private_name
from effactor_interpreters.testing.races.recording import RecordedRequest, State
from effactor_interpreters.testing.races.report import (
    FoundRun,
    ReportOptions,
    finding_in_words,
    frames_from_user,
    is_own_file,
)
from effactor_interpreters.testing.races.scenario import Databases, RaceScenario
from effactor_interpreters.testing.races.search import CONFIRMATIONS, Order
from effactor_interpreters.testing.races.serial_outcomes import SerialOutcomes
from effactor_interpreters.testing.races.sqlite_copies import CONNECTOR
from effactor_interpreters.testing.races.statement_orders import (
    FollowingSchedule,
    Schedule,
    StatementOrders,
    Turn,
)
from effactor_interpreters.testing.server_options import without_passwords

if TYPE_CHECKING:
    from effactor.traces._record import TraceRecord
    from effactor_interpreters.simulation.scenario.simulation import Simulation

T = TypeVar("T")

RUN_SECONDS: Final = 60.0
"""After so much real time, a run is taken to hang."""

_TWO_SUCCESSES: Final = "both are accepted; in turn, only one"
_OWN_LOOP: Final = "call asyncio.run in its place, or replace that call in the test"


@dataclass(frozen=True, slots=True)
class PairResult:
    """What became of a pair.

    Attributes:
        problem: Why it was not raced; empty if it was.
        has_no_start: Whether that is because one request needs or undoes the work of the other.
        orders: The number of orders of statements that were tried.
        is_complete: Whether no order with another conflict is left.
        tables: Those that the statements of the requests have named.
    """

    name: PairName
    problem: str = ""
    has_no_start: bool = False
    findings: Sequence[Finding] = ()
    orders: int = 0
    is_complete: bool = True
    tables: frozenset[str] = frozenset()


class Assignment(NamedTuple):
    """Asks the child to race one of its pairs, and to write reports on what is not *known*."""

    pair: int
    known: Known


RaceMessage: TypeAlias = PairResult | None
"""None says that one more run has ended."""


class RaceSettings(NamedTuple):
    """How pairs are raced. *folder* is for the copies of SQLite."""

    schedules: int
    seed: int
    folder: Path
    report: ReportOptions


class RewrittenDatabases:
    """Notes the databases that a run is about to write, in memory that all copies share."""

    def __init__(self, pairs: Iterable[Pair]) -> None:
        states = (start.state for pair in pairs for start in pair.starts)
        self.urls: list[ServerUrl] = list({url: None for each in states for url in each.servers})
        # One byte more, because a map cannot be empty.
        self._flags = mmap(-1, len(self.urls) + 1)

    def add(self, url: ServerUrl) -> None:
        """Note one."""
        self._flags[self.urls.index(url)] = True

    def __contains__(self, url: ServerUrl) -> bool:
        """Tell whether one was noted."""
        return url in self.urls and bool(self._flags[self.urls.index(url)])


class PairRacer:
    """The work of one child.

    Args:
        prepare: Stops the recording, and lists the open connections of SQLAlchemy.
    """

    def __init__(
        self, pairs: Sequence[Pair], settings: RaceSettings, prepare: Callable[[], list[Any]]
    ) -> None:
        self.pairs: Sequence[Pair] = pairs
        self.rewritten: RewrittenDatabases = RewrittenDatabases(pairs)
        self._settings = settings
        self._prepare = prepare
        self._campaign: ExitStack | None = None  # it lasts as long as the process

    def race(self, assignment: Assignment, send: Callable[[RaceMessage], None]) -> None:
        """Race a pair. Only the child may call this."""
        pair = self.pairs[assignment.pair]
        if missing := missing_private_name():
            send(PairResult(pair.name, missing))
            return
        self._begin()
        # A request that is sent twice cannot lack the work of another, so its problem is real.
        has_no_start = len(pair.name.operations) > 1
        problem = ""
        for start in pair.starts:
            try:
                send(self._race_from(pair.name, start, assignment.known, partial(send, None)))
                return
            except _OtherBehavior as other:
                problem = other.difference
                # If the accepted request fails from its own state, bad input is not the reason.
                has_no_start &= not (pair.name.refusal and other.is_of_own)
            except (_NotRaced, ChildFailed, ConnectionError) as error:
                send(PairResult(pair.name, without_passwords(str(error))))
                return
        send(PairResult(pair.name, without_passwords(problem), has_no_start))

    def _race_from(
        self, name: PairName, start: Start, known: Known, tick: Callable[[], None]
    ) -> PairResult:
        runs = _Runs(start, self._settings, self.rewritten, tick)
        search = _PairSearch(name, start, runs, known)
        result = runs.in_a_copy(search.result_unless_memory_matters)
        return search.result() if result is None else result

    def _begin(self) -> None:
        if self._campaign is not None:
            return
        connections = self._prepare()
        self._campaign = ExitStack()
        self._campaign.enter_context(guarded())
        patches = current_campaign().patches
        patch_drivers(patches)
        CONNECTOR.protect_inherited(patches)
        separate_requests(patches, connections)
        patches.put(logging.Logger, "handle", _note_logged_error)


class _NotRaced(Exception):
    """The text says why."""


class _OtherBehavior(Exception):
    """A request that runs alone does not do what it did in its test.

    Attributes:
        is_of_own: Whether it is the request that has had this state there.
    """

    def __init__(self, difference: str, is_of_own: bool) -> None:  # noqa: FBT001 - for pickle
        super().__init__(difference, is_of_own)
        self.difference = difference
        self.is_of_own = is_of_own


class _RunsDiffer(_NotRaced):
    """Two runs of one serial order have ended differently."""


class _Raised(NamedTuple):
    """A message of a copy: its function has raised."""

    error: _NotRaced | _OtherBehavior | ConnectionError


class _Returned(NamedTuple):
    """A message of a copy: its function has returned."""

    value: Any


# ---------------------------------------------------------------- one run

_logged_errors: Final[list[BaseException]] = []
"""Those of this run. A framework that answers 500 only logs its exception."""


def _note_logged_error(_logger: logging.Logger, record: logging.LogRecord) -> None:
    if record.exc_info and record.exc_info[1] is not None:
        _logged_errors.append(record.exc_info[1])


@dataclass(frozen=True, slots=True)
class _RunReport:
    """What a run tells its parent. It is also a `StatementRun`.

    Attributes:
        value: What its scenario has returned.
        error: A `RaceFound`, a `Deadlock`, or why the run is of no use.
        records: Only the statements.
        trouble: Its first exception or failed connection, in words.
    """

    value: Any
    error: BaseException | None
    records: Sequence[TraceRecord]
    clients: Mapping[str, str]
    token: str
    turns: Sequence[Turn]
    trouble: str
    allowed: Mapping[str, int] = field(default_factory=dict[str, int])


class _RestoringDatabases(Databases):
    """Puts a database of a server into a state, when a run begins to use it."""

    def __init__(self, state: State, rewritten: RewrittenDatabases) -> None:
        super().__init__()
        self._state = state
        self._rewritten = rewritten
        self._servers: dict[ServerUrl, ServerDatabase] = {}

    def read_schemas(self) -> None:
        """Do that once, so that no run has to."""
        for url in self._state.servers:
            with closing(server_database_at(url)) as database:
                self._servers[url] = database
                database.read()

    @override
    def begin_use(self, location: Location) -> Database:
        if isinstance(location, Path):
            if not CONNECTOR.is_copy(location):
                raise escape(name_of(location), "a database that is attached cannot be raced")
            return super().begin_use(location)
        for url, database in self._servers.items():
            if url.endpoint == location.endpoint and url.database == location.database:
                self._rewritten.add(url)
                database.restore(self._state.servers[url])
                return database
        raise escape(name_of(location), NOT_NAMED)


class _Runs:
    """Runs scenarios from the state of one start."""

    def __init__(
        self,
        start: Start,
        settings: RaceSettings,
        rewritten: RewrittenDatabases,
        tick: Callable[[], None],
    ) -> None:
        self.settings = settings
        self._state = start.state
        self._tick = tick
        self._folder = settings.folder
        self._is_in_copy = False
        # With a `reset`, a run begins at the real time, so that the test's tokens are still valid.
        self.servers = RealServers(_one_for_each_server(self._state.servers), self._reset)
        databases = _RestoringDatabases(self._state, rewritten)
        databases.read_schemas()
        own, other = (_sender(each) for each in start)
        # The scenario takes two operations as alike only if they are one object.
        operations = [own, own if start.own is start.other else other]
        self.scenario = RaceScenario(operations, databases, setup=_use_real_runs)

    def _reset(self) -> None:
        CONNECTOR.redirect(self._state.images, Path(mkdtemp(dir=self._folder)))
        forget_twins()
        _logged_errors.clear()

    def run(
        self, scenario: Callable[[Simulation], object], chooser: Chooser, seed: int
    ) -> _RunReport:
        """Run a scenario once."""
        conditions = Conditions(max_delay=0, servers=self.servers)
        setup = Setup(scenario, self.settings.seed + seed, MAX_STEPS, conditions)
        return self.in_a_copy(partial(_report_of, setup, chooser))

    def in_a_copy(self, function: Callable[[], T]) -> T:
        """Call a function in a copy of the child. If this process is one already, call it here."""
        if self._is_in_copy:
            self._tick()
            return function()
        with (
            TemporaryDirectory(dir=self.settings.folder) as folder,
            closing(ChildProcess(partial(self._work, function), RUN_SECONDS)) as child,
        ):
            for message in child.run(Path(folder)):
                self._tick()
                if isinstance(message, _Raised):
                    raise message.error
                if message is not None:
                    value: T = message.value
                    return value
        raise AssertionError

    def _work(
        self,
        function: Callable[[], object],
        folder: Path,
        send: Callable[[_Raised | _Returned | None], None],
    ) -> None:
        self._is_in_copy = True
        self._folder = folder
        self._tick = partial(send, None)
        try:
            with ExitStack() as claims:
                claim(self.servers, claims)
                value = function()
        except (_NotRaced, _OtherBehavior) as error:
            send(_Raised(error))
        except ConnectionError as error:
            send(_Raised(ConnectionError(str(error))))
        else:
            send(_Returned(value))


def _use_real_runs(_sim: Simulation) -> None:
    """A request that has started or signalled a durable run in Postgres does so again."""
    world = current_world.get()
    assert world is not None
    world.reaches_servers = True


def _sender(request: RecordedRequest) -> Callable[[], object]:
    return partial(with_own_connections, partial(request.sent.client, request.sent.content))


def _one_for_each_server(urls: Iterable[ServerUrl]) -> tuple[ServerUrl, ...]:
    """Keep the first URL of each. A search claims these, and others may be another session's."""
    first: dict[object, ServerUrl] = {}
    for url in urls:
        first.setdefault(url.endpoint, url)
    return tuple(first.values())


def _report_of(setup: Setup, chooser: Chooser) -> _RunReport:
    with without_gc():
        run = setup.run(chooser)
    troubles = [f"it could not connect to {address}" for address in run.refused]
    troubles += [f"it raised {_class_and_place(error)}" for error in _logged_errors]
    return _RunReport(
        run.value,
        run.error if isinstance(run.error, RaceFound | Deadlock | None) else _reason(run.error),
        [record for record in run.trace if isinstance(record.subject, DatabaseRequest)],
        run.clients,
        run.token,
        chooser.turns if isinstance(chooser, FollowingSchedule) else (),
        next(iter(troubles), ""),
    )


def _reason(error: BaseException) -> _NotRaced:
    if not isinstance(error, EscapedEffect):
        return _NotRaced(error_text(error))
    if error.advice == LOOP_IN_THREAD:
        return _NotRaced(f"it runs an event loop of its own at {error.site}; {_OWN_LOOP}")
    advice = error.advice or "replace that call in the test"
    return _NotRaced(f"it uses {error.call} at {error.site}; {advice}")


def _class_and_place(error: BaseException) -> str:
    """Without its text, which may quote a secret."""
    frames = frames_from_user(error)
    if not frames or not is_own_file(frames[0].filename):
        return type(error).__name__
    return f"{type(error).__name__} at {Path(frames[0].filename).name}:{frames[0].lineno}"


def _origin(error: BaseException) -> str:
    """Write what two exceptions with one cause share, whichever endpoints have called that code."""
    lines = [f"{each.filename}:{each.lineno}" for each in frames_from_user(error)]
    # A database names its constraint in the first line, and the values in later ones.
    message = re.sub(r"0x[0-9a-f]+|\d+", "", text_of(error).partition("\n")[0])
    return " ".join([type(error).__name__, message, *lines])


def _without_exceptions(outcome: Outcome) -> Outcome:
    """Only note them: an exception may not be able to travel to another process."""
    _logged_errors[:0] = [each.raised for each in outcome.results.values() if each.raised]
    results = {index: replace(each, raised=None) for index, each in outcome.results.items()}
    return Outcome(results, outcome.before, outcome.after)


# ---------------------------------------------------------------- one pair


class _Candidate(NamedTuple):
    """A finding, and the first schedule that has shown it."""

    finding: Finding
    schedule: Schedule


class _PairSearch:
    """Races the two requests of one start."""

    def __init__(self, name: PairName, start: Start, runs: _Runs, known: Known) -> None:
        self._name = name
        self._start = start
        self._runs = runs
        self._known = known
        self._are_alike = runs.scenario.are_alike
        # The order that is in doubt comes first.
        orders: list[Order] = [(0, 1)] if self._are_alike else [(1, 0), (0, 1)]
        self._serial_runs: dict[Order, list[_RunReport]] = {order: [] for order in orders}

    def result_unless_memory_matters(self) -> PairResult | None:
        """Race them in one process. None says that its runs may have changed its memory."""
        try:
            result = self.result()
            # A last serial run shows whether the runs at once have left something in memory.
            self._learn(1, list(self._serial_runs)[:1])
        except (_OtherBehavior, _RunsDiffer):
            if not any(self._serial_runs.values()):
                raise  # in the very first run
            return None
        return result

    def result(self) -> PairResult:
        """Race them.

        Raises:
            _OtherBehavior: If they do not work from this state.
            _NotRaced: If they cannot be raced for another reason.
        """
        # Twice, because what differs between two runs of one order counts as generated.
        self._learn(2, self._serial_runs)
        for order, runs in self._serial_runs.items():
            self._check_effects(order[0], runs)
        last = [runs[-1] for runs in self._serial_runs.values()]
        tables = {name for run in last for outcome in run.value for name in outcome.after}
        plan = StatementOrders([run.records for run in last], tables, are_alike=self._are_alike)
        candidates: dict[object, _Candidate] = {}
        orders = 0
        while orders < self._runs.settings.schedules and not plan.done:
            schedule = plan.next_schedule()
            run = self._at_once(FollowingSchedule(schedule))
            plan.learn(run.turns)
            orders += 1
            if (finding := _finding_in(run)) is not None:
                identity = finding.kind, finding.columns, finding.has_two_successes
                candidates.setdefault(identity, _Candidate(finding, schedule))
        findings = self._confirmed(candidates.values())
        if not findings and not plan.has_overlapped:
            raise _NotRaced(NEVER_INTERLEAVED)
        named = frozenset(plan.named_tables)
        return PairResult(
            self._name, findings=findings, orders=orders, is_complete=plan.done, tables=named
        )

    # ------------------------------------------------------------ one after the other

    def _learn(self, times: int, orders: Collection[Order]) -> None:
        for _ in range(times):
            for order in orders:
                runs = self._serial_runs[order]
                variant = len(runs)
                run = self._runs.run(partial(self._in_order, order, variant), default, variant)
                if run.error is not None:
                    raise _NotRaced(str(run.error))
                self._check_status(order[0], run)
                runs.append(run)
        variants = [
            beginning
            for runs in self._serial_runs.values()
            for beginning in zip(*(run.value for run in runs), strict=True)
        ]
        try:
            self._serial = SerialOutcomes(variants, are_alike=self._are_alike)
        except NotComparable as error:
            raise _RunsDiffer(error.reason) from None

    def _in_order(self, order: Order, variant: int, sim: Simulation) -> list[Outcome]:
        outcomes = self._runs.scenario.run(sim, [[index] for index in order], variant)
        return [_without_exceptions(each) for each in outcomes]

    def _models_for(self, index: int) -> list[RecordedRequest]:
        """List the requests like which one may behave alone.

        In its test, the earlier request of its route may have taken what it asks for.
        """
        request = self._start[index]
        own = [] if request.refused_after else [request]
        is_on_same_route = request.sent.route == self._start.own.sent.route
        return [*own, self._start.own] if is_on_same_route else own

    def _check_status(self, index: int, run: _RunReport) -> None:
        # An outcome precedes the first request, so this is the one after that request alone.
        result = run.value[1].results[index]
        statuses = [each.sent.response.status_code for each in self._models_for(index)]
        if result.error or result.status not in statuses:
            raise self._other_response(index, run)

    def _other_response(self, index: int, run: _RunReport) -> _OtherBehavior:
        request = self._start[index]
        again = run.value[1].results[index].text
        text = f"it gave {request.sent.response} in its test, and {again} when it was sent again"
        return _OtherBehavior("; ".join(filter(None, [text, run.trouble])), index == 0)

    def _check_effects(self, index: int, runs: Sequence[_RunReport]) -> None:
        """Look at all runs: a `Location` may be random, and a time the same as in the test."""
        alone: list[Outcome] = [run.value[1] for run in runs]
        responses = {each.results[index].text for each in alone}
        models = self._models_for(index)
        if len(responses) == 1:
            models = [each for each in models if str(each.sent.response) in responses]
        if not models:
            raise self._other_response(index, runs[0])
        made = {change for each in alone for change in changes_between(each.before, each.after)}
        missing = [
            [each.text for each in model.operation.changes if each not in made] for model in models
        ]
        if all(missing):
            text = f"it changed {', '.join(missing[0])} in its test, and not when it was sent again"
            problem = "; ".join(filter(None, [text, runs[0].trouble]))
            raise _OtherBehavior(problem, index == 0)

    # ------------------------------------------------------------ at once

    def _at_once(self, chooser: Chooser, wanted: Finding | None = None) -> _RunReport:
        run = self._runs.run(self._scenario(wanted), chooser, 0)
        if isinstance(run.error, _NotRaced):
            raise run.error
        return run

    def _scenario(self, wanted: Finding | None) -> Callable[[Simulation], Finding | None]:
        """Make one that returns its finding; or fails with it, if it has the cause of *wanted*."""

        def races(sim: Simulation) -> Finding | None:
            outcome = self._runs.scenario.run(sim, [(0, 1)], 0)[-1]
            race = self._serial.race_in(outcome)
            # A service may refuse one of two requests that meet, if that one changes nothing.
            if race is None or race.kind == "refusal":
                return None
            if race.kind == "error" and race.__cause__ is None and _logged_errors:
                race.__cause__ = _logged_errors[0]
            finding = self._finding(race, outcome)
            if wanted is not None and self._has_cause_of(wanted, finding):
                raise race
            return finding

        return races

    def _finding(self, race: RaceFound, outcome: Outcome) -> Finding:
        # It does no harm if two requests that delete one row both succeed.
        deletes = all(each.sent.content.method == "DELETE" for each in self._start)
        has_two_successes = not deletes and self._serial.has_two_successes(outcome)
        detail = ", ".join(race.columns) or f"{race.results}; in turn {race.serial_results}"
        if race.kind == "response" and has_two_successes:
            detail = _TWO_SUCCESSES
        error = race.__cause__
        if error is None:
            return Finding(race.kind, race.columns, has_two_successes, detail)
        detail = _class_and_place(error)
        return Finding("error", (), has_two_successes=False, detail=detail, raised=_origin(error))

    def _has_cause_of(self, wanted: Finding, finding: Finding) -> bool:
        if wanted.new_columns:
            return not set(wanted.new_columns).isdisjoint(finding.columns)
        return finding.kind_of_operation == wanted.kind and finding.is_harmful

    def _confirmed(self, candidates: Iterable[_Candidate]) -> list[Finding]:
        """Check and explain what is new. One cause alone comes before its mix with another."""
        ordered = sorted(candidates, key=lambda c: (not c.finding.columns, len(c.finding.columns)))
        if not any(self._is_new(each.finding) for each in ordered):
            return [each.finding for each in ordered]
        self._learn(CONFIRMATIONS, self._serial_runs)
        findings: list[Finding] = []
        for _, schedule in ordered:
            run = self._at_once(FollowingSchedule(schedule))
            finding = _finding_in(run)
            if finding is not None and self._is_new(finding):
                new_columns = tuple(self._known.new_columns(finding.columns))
                finding = finding._replace(new_columns=new_columns)
                if finding.columns and not new_columns:
                    # All its columns are known, so it is new only by its two successes.
                    finding = finding._replace(kind="response", detail=_TWO_SUCCESSES)
                finding = finding._replace(report=self._report(finding, schedule))
                self._known = self._known.with_finding(finding)
            if finding is not None:
                findings.append(finding)
        return findings

    def _is_new(self, finding: Finding) -> bool:
        return finding.is_harmful and not self._known.covers(finding)

    def _report(self, finding: Finding, schedule: Schedule) -> str:
        failing = self._at_once(FollowingSchedule(schedule), finding)
        cause = None
        # If a further run is of no use, the finding is still reported, without its cause.
        with suppress(_NotRaced):
            cause = statement_cause(failing, partial(self._at_once, wanted=finding))
        found = FoundRun(self._scenario(finding), self._runs.servers, failing.token, cause)
        options = self._runs.settings.report
        explain = partial(finding_in_words, finding, self._name, self._start, found, options)
        return self._runs.in_a_copy(explain)


def _finding_in(run: _RunReport) -> Finding | None:
    if isinstance(run.error, Deadlock):
        return Finding("error", (), has_two_successes=False, detail="the requests wait for ever")
    finding: Finding | None = run.value
    return finding
