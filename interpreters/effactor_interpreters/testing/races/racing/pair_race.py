"""`PairRacer`: run two recorded requests sequentially and concurrently, in a forked process.

The process is forked from pytest just before or after a request. It forks again for each pair, so
that every pair begins with the same memory. But a pair's runs may change that memory: a rate
limiter counts them, or a cache keeps rows that the database no longer has. If a serial run differs
from an earlier one, the pair is therefore raced again, with a new fork for each run.

Invariants:

* A pair counts as raced only if each request, sent alone, gives the same response and makes the
  same changes as in its test. Otherwise an `ok` could be about a different operation.
* A pair is `ok` only if we tried to interrupt the requests before each write, and no mock ran out
  of results for the second request.
* The search continues after a finding, and tries the same orders regardless of which findings are
  known or accepted. So accepting all findings of one session makes the next session pass.
* A finding is reported only if more serial runs confirm it. Two runs can agree by chance, for
  example if a database's clock has a resolution of one second. A pair's last run is also a serial
  run.
* If a task sends a statement with a blocking driver, the pair is searched with two workers.

Rejected: always forking for each run. With a large application, that took three times as long.
"""

import sqlite3
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from functools import partial
from http import HTTPStatus
from typing import Any, Final, NamedTuple

from effactor._internal.applications import add_application
from effactor.actors._errors import Deadlock
from effactor_interpreters.simulation.choices.script import Chooser, default
from effactor_interpreters.simulation.drivers.installation import patch_drivers
from effactor_interpreters.simulation.errors import NotComparable
from effactor_interpreters.simulation.reports.statement_order import statement_cause
from effactor_interpreters.simulation.sandbox.guard import current_campaign, guarded
from effactor_interpreters.simulation.scenario.simulation import Simulation
from effactor_interpreters.testing.races.capture.child_process import ChildFailed
from effactor_interpreters.testing.races.capture.operations import Change, changes_between
from effactor_interpreters.testing.races.capture.own_connections import (
    separate_requests,
)
from effactor_interpreters.testing.races.capture.private_names import missing_private_name
from effactor_interpreters.testing.races.capture.recording import RecordedRequest
from effactor_interpreters.testing.races.capture.sqlite_copies import CONNECTOR
from effactor_interpreters.testing.races.comparing.blocked_sockets import real_sockets
from effactor_interpreters.testing.races.comparing.outcomes import (
    OperationResult,
    Outcome,
    SerialRun,
)
from effactor_interpreters.testing.races.comparing.search import CONFIRMATIONS, Order
from effactor_interpreters.testing.races.comparing.statement_orders import (
    FollowingSchedule,
    Schedule,
    StatementOrders,
    Turn,
)
from effactor_interpreters.testing.races.comparing.statements import bare_name
from effactor_interpreters.testing.races.racing.classifier import (
    ONLY_BODIES_DIFFER,
    OutcomeClassifier,
)
from effactor_interpreters.testing.races.racing.findings import (
    ERROR,
    Finding,
    KnownSymptoms,
    Symptom,
    owners_of,
)
from effactor_interpreters.testing.races.racing.fixes import Evidence
from effactor_interpreters.testing.races.racing.later_rows import LaterRows, not_combined
from effactor_interpreters.testing.races.racing.pair_runs import (
    RUN_STATE,
    BehaviorMismatch,
    Deployment,
    NotCombined,
    NotRaced,
    PairRuns,
    RaceSettings,
    RewrittenDatabases,
    RunReport,
)
from effactor_interpreters.testing.races.racing.pairs import (
    ALWAYS_REFUSED,
    ONLY_MIDDLEWARE,
    Pair,
    PairName,
    PairResult,
    Start,
)
from effactor_interpreters.testing.races.racing.report import (
    FoundRun,
    finding_in_words,
)
from effactor_interpreters.testing.races.racing.run_state import LoggedError
from effactor_interpreters.testing.races.racing.stale_reads import (
    cause_to_show,
    is_read_and_write,
    stale_read_in,
)
from effactor_interpreters.testing.server_options import without_passwords

_UNTRIED_WRITES: Final = "not every switch before a write was tried; raise --effactor-schedules"
_ONLY_ONCE: Final = "if a mock or a cache in memory answers only once, let it answer twice"
_NEVER_INTERLEAVED: Final = (
    "the statements of two requests never interleaved, as with a lock or a single thread; two "
    "workers may still race, so lock in the database"
)
_WAITS_FOR_LOCK: Final = (
    "one request waits for a lock in memory, which two workers would not share; they may still "
    "race, so lock in the database"
)
_SHARES_MEMORY: Final = (
    "the requests affect each other through variables in memory, which two workers would not "
    "share; keep a request's data in local variables"
)
_AFFECTS_FIRST: Final = "the first request would change them, or get another response"
_NEVER_A_LIMIT: Final = (HTTPStatus.UNAUTHORIZED, HTTPStatus.NOT_FOUND)


class Assignment(NamedTuple):
    """A message that asks a child process to race a pair of requests.

    Attributes:
        known: The symptoms that need no report, because they are accepted or already reported.
        used_up: How the request crashed in an earlier attempt, presumably because a mock had run
            out of results. Empty if there was no crash.
    """

    pair: Pair
    known: KnownSymptoms
    used_up: str = ""


type RaceMessage = PairResult | None
"""A message from the child process: the final result, or None as a heartbeat for each run."""


class PairRacer:
    """Races pairs of requests inside a forked child process.

    Args:
        prepare: Called once in the child. It stops the recording of requests, and returns the open
            SQLAlchemy connections.
    """

    def __init__(
        self,
        rewritten: RewrittenDatabases,
        settings: RaceSettings,
        prepare: Callable[[], list[Any]],
    ) -> None:
        self._rewritten = rewritten
        self._settings = settings
        self._prepare = prepare
        # Holds the simulator's patches. It is never closed, so they last until the process exits.
        self._campaign: ExitStack | None = None

    def race(self, assignment: Assignment, send: Callable[[RaceMessage], None]) -> None:
        """Race a pair of requests, and send the result. Call this only in the child process."""
        if missing := missing_private_name():
            send(PairResult(assignment.pair.name, missing))
            return
        for start in assignment.pair.starts:
            for request in start:
                add_application(request.sent.module)
        self._begin()
        result = self._race_from_first_start(assignment, partial(send, None))
        send(replace(result, problem=without_passwords(result.problem)))

    def _race_from_first_start(
        self, assignment: Assignment, tick: Callable[[], None]
    ) -> PairResult:
        pair = assignment.pair
        result = PairResult(pair.name)
        uncombined: PairResult | None = None
        for start in pair.starts:
            result = self._race_from(start, assignment, tick)
            if pair.name.refusal and not (result.repeats_refusal or result.findings):
                try:
                    result = self._race_with_later_rows(start, assignment, tick, result)
                except NotCombined as obstacle:
                    if result.has_no_start or result.crash:
                        reason = not_combined(str(obstacle))
                        uncombined = uncombined or PairResult(result.name, reason)
                        continue
            if not result.has_no_start:
                return result
        return uncombined or result

    def _race_with_later_rows(
        self, start: Start, assignment: Assignment, tick: Callable[[], None], without: PairResult
    ) -> PairResult:
        """Race a refused request again, with the rows that were added after its partner.

        *without* is the result without those rows. It stands unless we get a better result.

        Raises:
            NotCombined: If the request may need later rows that we cannot add.
        """
        writers = assignment.pair.writers
        later = LaterRows(start, writers[writers.index(start.own) + 1 :])
        result = without
        if later.may_matter:
            try:
                combined = later.start()
            except sqlite3.Error as error:
                raise NotCombined(f"SQLite refuses them: {error}") from None
            result = self._race_from(combined, assignment, tick, later)
        if later.obstacle and (result.has_no_start or result.crash):
            raise NotCombined(later.obstacle)
        return without if result.problem and not without.problem else result

    def _race_from(
        self,
        start: Start,
        assignment: Assignment,
        tick: Callable[[], None],
        later: LaterRows | None = None,
    ) -> PairResult:
        pair = assignment.pair
        name = pair.name_from(start)
        try:
            runs = PairRuns(start, self._settings, self._rewritten, tick)
            if later is not None:
                runs.call_in_fork(runs.check_combined_rows)
            try:
                return _PairSearch(name, start, runs, assignment, later).result()
            except _BlocksLoop:
                runs.deployment = Deployment.TWO_WORKERS
                return _PairSearch(name, start, runs, assignment, later).result()
        except NotCombined:
            raise
        except BehaviorMismatch as other:
            # A resent request behaved differently than in its test. It might only lack a row
            # that the other request creates, so we normally try the next initial state. We
            # report the mismatch as real in two cases. Either both requests are the same, or
            # one of them was rejected in its test and different rows cannot explain the
            # mismatch (`is_broken`).
            is_real = len(name.operations) == 1 or bool(name.refusal and other.is_broken)
            return PairResult(name, other.difference, not is_real, crash=other.crash)
        except (NotRaced, ChildFailed, ConnectionError) as error:
            # Do not report the error if the initial state came from an earlier test. That
            # test's application and tables may no longer exist.
            is_stale = name.has_two_users and start.own is not pair.starts[0].own
            return PairResult(name, str(error), has_no_start=is_stale)

    def _begin(self) -> None:
        if self._campaign is not None:
            return
        connections = self._prepare()
        self._campaign = ExitStack()
        if self._rewritten.urls:
            # Undo the test's socket blocking, so that we can reach the databases. The simulator
            # still blocks all other network access.
            self._campaign.enter_context(real_sockets())
        self._campaign.enter_context(guarded())
        patches = current_campaign().patches
        patch_drivers(patches)
        CONNECTOR.protect_inherited(patches)
        separate_requests(patches, connections)
        RUN_STATE.install(patches)


class _RunsDiffer(NotRaced):
    """Two runs of one serial order have ended differently."""


class _BlocksLoop(NotRaced):
    """A request blocks the event loop with a statement, so the pair needs two workers."""


def _without_exceptions(outcome: Outcome) -> Outcome:
    """Return a copy of *outcome* without exception objects, which might not be picklable.

    The exceptions are added to the run's list of logged errors instead.
    """
    raised = [LoggedError(n, each.raised) for n, each in outcome.results.items() if each.raised]
    RUN_STATE.errors[:0] = raised
    results = {index: replace(each, raised=None) for index, each in outcome.results.items()}
    return Outcome(results, outcome.before, outcome.after)


def _record_turn(turn: Turn) -> None:
    RUN_STATE.owners.on_turn(turn)
    if RUN_STATE.workers is not None:
        RUN_STATE.workers.on_statement(turn.request.sender)


def _head_of(result: OperationResult) -> str:
    """Format a result without its body, for comparison with the response recorded in the test."""
    return result.text if result.response is None else str(result.response.head)


def _ending(result: OperationResult, run: RunReport) -> str:
    return "; ".join([result.text, *run.troubles[:1]])


# --------------------------------------------------------------- searching a request pair for races


class _Verdict(NamedTuple):
    """The result of classifying a concurrent run. *outcome* is set only if a race was found."""

    finding: Finding | None = None
    outcome: Outcome | None = None
    tables_of_middleware: frozenset[str] = frozenset()
    doubt: str = ""


_NOTHING: Final = _Verdict()


class _Candidate(NamedTuple):
    """An unconfirmed finding, and the first order of statements that produced it."""

    finding: Finding
    schedule: Schedule


class _StateLeaked(NamedTuple):
    """Signals that in-memory state leaked between runs, so that each run needs its own fork.

    If a request crashed because of the leak, *used_up* describes the crash.
    """

    used_up: str


class _PairSearch:
    """Searches for races between two requests, from one initial database state.

    Args:
        later: The rows that the test has added later, if the initial state includes them.
    """

    def __init__(
        self,
        name: PairName,
        start: Start,
        runs: PairRuns,
        assignment: Assignment,
        later: LaterRows | None,
    ) -> None:
        self._later = later
        self._name = name
        self._start = start
        self._runs = runs
        self._known = assignment.known
        self._used_up = assignment.used_up
        self._are_alike = runs.scenario.are_alike
        # Try the order (1, 0) first, because it is more likely to fail. We recorded the database
        # state just before request 0, so only request 0 is known to work from that state.
        orders: list[Order] = [(0, 1)] if self._are_alike else [(1, 0), (0, 1)]
        self._serial_runs: dict[Order, list[RunReport]] = {order: [] for order in orders}

    def result(self) -> PairResult:
        """Race the requests in one forked process, or in a fork per run if runs affect each other.

        Raises:
            BehaviorMismatch: If a request does not work from this initial state.
            NotRaced: If the requests cannot be raced for another reason.
        """
        result = self._runs.call_in_fork(self._search_in_one_process)
        if isinstance(result, PairResult):
            return result
        self._used_up = self._used_up or result.used_up
        return self._search()

    def _search_in_one_process(self) -> PairResult | _StateLeaked:
        try:
            result = self._search()
            # If we tried any concurrent orders, repeat one sequential run. If it now behaves
            # differently, the concurrent runs have left state in memory.
            if result.orders:
                self._run_serial_orders(1, list(self._serial_runs)[:1])
        except BehaviorMismatch as other:
            if not any(self._serial_runs.values()):
                raise  # this was the first run, so no earlier run can have caused the problem
            return _StateLeaked(other.crash)
        except _RunsDiffer:
            return _StateLeaked("")
        return result

    def _search(self) -> PairResult:
        # Run each serial order twice, to detect the values that vary, such as ids and timestamps.
        self._run_serial_orders(2, self._serial_runs)
        for order, runs in self._serial_runs.items():
            self._check_effects(order[0], runs)
        last = [runs[-1] for runs in self._serial_runs.values()]
        self._check_second_answer(last)
        if self._later is not None and not self._repeats_refusal():
            return PairResult(self._name, ALWAYS_REFUSED, has_no_start=True)
        if reason := self._why_no_operation():
            return PairResult(self._name, reason, is_of_middleware=True)
        if self._name.has_two_users and self._classifier.have_equal_effects():
            return PairResult(self._name, "both users leave the same rows", has_no_start=True)
        tables = {name for run in last for outcome in run.value for name in outcome.after}
        plan = StatementOrders([run.records for run in last], tables, are_alike=self._are_alike)
        candidates: dict[object, _Candidate] = {}
        orders = 0
        doubt = ""
        while orders < self._runs.settings.schedules and not plan.done:
            schedule = plan.next_schedule()
            run = self._following(schedule)
            plan.add_run(run.turns)
            orders += 1
            verdict = self._verdict_of(run)
            doubt = doubt or verdict.doubt
            if verdict.finding is not None:
                candidate = _Candidate(verdict.finding, schedule)
                candidates.setdefault(verdict.finding.symptoms, candidate)
        real = [each for each in candidates.values() if self._is_real(each)]
        if len(real) < len(candidates):
            doubt = _SHARES_MEMORY
        findings = self._confirm_findings(real)
        if any(each.symptoms for each in findings):
            doubt = ""
        elif not findings and not plan.has_overlapped:
            raise NotRaced(_NEVER_INTERLEAVED)
        return PairResult(
            self._name,
            findings=findings,
            orders=orders,
            is_complete=plan.done,
            tables=frozenset(plan.named_tables),
            doubt=_UNTRIED_WRITES if plan.untried_before_writes else doubt,
            tests=frozenset(each.test for each in self._start),
            repeats_refusal=self._repeats_refusal(),
        )

    def _repeats_refusal(self) -> bool:
        """Return whether the refused request gets its test's response if it runs second."""
        if self._name.refusal is None:
            return False
        serial: SerialRun = self._serial_runs[0, 1][-1].value
        return _head_of(serial.after_both.results[1]) == self._name.refusal.response

    def _why_no_operation(self) -> str:
        """Return why we leave out a refused request in which only middleware writes, or "".

        A form may refuse with a redirect, so those count too.
        """
        request = self._start.own
        if not self._are_alike or request.sent.response.status_code < HTTPStatus.MULTIPLE_CHOICES:
            return ""

        def alone(sim: Simulation) -> str:
            self._runs.scenario.run(sim, [[0]], 0)
            owners = RUN_STATE.owners
            if not owners.has_only_middleware_written(request.operation.changes):
                return ""
            is_ordinary = request.sent.response.status_code in _NEVER_A_LIMIT
            may_be_limit = owners.has_endpoint_used_data() and not is_ordinary
            return ONLY_MIDDLEWARE if may_be_limit else ALWAYS_REFUSED

        run = self._runs.run(alone, FollowingSchedule((), _record_turn), 0)
        reason: str = run.value or ""
        return reason

    # ------------------------------------------------------------ sequential runs

    def _run_serial_orders(self, times: int, orders: Collection[Order]) -> None:
        for _ in range(times):
            for order in orders:
                runs = self._serial_runs[order]
                variant = len(runs)
                run = self._runs.run(partial(self._in_order, order, variant), default, variant)
                if run.has_blocked_loop:
                    raise _BlocksLoop
                if run.error is not None:
                    raise NotRaced(str(run.error))
                self._check_first_request(order[0], run)
                runs.append(run)
        by_order = [[run.value for run in runs] for runs in self._serial_runs.values()]
        logged = {
            each for runs in self._serial_runs.values() for run in runs for each in run.logged
        }
        try:
            self._classifier = OutcomeClassifier(self._start, by_order, logged)
        except NotComparable as error:
            raise _RunsDiffer(error.reason) from None

    def _in_order(self, order: Order, variant: int, sim: Simulation) -> SerialRun:
        outcomes = self._runs.scenario.run(sim, [[index] for index in order], variant)
        return SerialRun(*map(_without_exceptions, outcomes))

    def _was_refused(self, index: int) -> bool:
        return self._name.refusal is not None and index == 1

    def _models_for(self, index: int) -> list[RecordedRequest]:
        """Return the recorded requests that show how request *index* can behave if it runs first.

        The list has the request's own recording. If both requests use the same route, it also has
        the other request's recording. For example, suppose that both ask for the last seat, and the
        other request got it in the test. If this request runs first, it should get the seat
        instead.
        """
        request = self._start[index]
        is_on_same_route = request.sent.route == self._start.own.sent.route
        return [request, self._start.own] if is_on_same_route else [request]

    def _check_first_request(self, index: int, run: RunReport) -> None:
        alone: Outcome = run.value.after_first
        result = alone.results[index]
        if self._later is not None and index == 0:
            has_same_status = result.status == self._start.own.sent.response.status_code
            if not (has_same_status and self._later.are_unchanged_in(alone.after)):
                raise NotCombined(_AFFECTS_FIRST)
        if self._was_refused(index):
            # The service rejected this request in the original test. This time we sent it before
            # the other request of the pair, so we expect the service to accept it. As evidence, we
            # require a database change that the rejected request did not make.
            made = set(changes_between(alone.before, alone.after))
            does_more = not made <= set(self._start.other.operation.changes)
            # Also count the request as accepted if it gets the same status as the other request of
            # the pair, even an error status. For example, if login attempts are limited, an attempt
            # within the limit still gets 401 for a wrong password.
            is_like_partner = result.status == self._start.own.sent.response.status_code
            works = does_more and (result.is_success or is_like_partner)
        else:
            statuses = [each.sent.response.status_code for each in self._models_for(index)]
            works = not result.error and result.status in statuses
        if self._name.has_two_users and not alone.changed_rows:
            works = False
        if not works:
            raise self._mismatch(index, run)

    def _mismatch(self, index: int, run: RunReport, difference: str = "") -> BehaviorMismatch:
        result: OperationResult = run.value.after_first.results[index]
        in_test = self._start[index].sent.response
        text = (
            difference or f"it gave {in_test} in its test, and {result.text} when it was sent again"
        )
        # The resent request may have been throttled, because an in-memory rate limiter still
        # remembers the test's original requests.
        is_throttled = result.status == HTTPStatus.TOO_MANY_REQUESTS
        has_crashed = result.is_failure or bool(run.logged)
        return BehaviorMismatch(
            "; ".join([text, *run.troubles[:1]]),
            _ending(result, run) if has_crashed else "",
            is_broken=index == 0 or result.is_failure or is_throttled,
        )

    def _check_effects(self, index: int, runs: Sequence[RunReport]) -> None:
        """Check that the request, when resent alone, responds and writes as it did in its test.

        Raise an error otherwise. We need several *runs* to decide, because a redirect target may be
        random, and an updated timestamp may happen to equal its old value.
        """
        if self._was_refused(index):
            return
        alone: list[Outcome] = [run.value.after_first for run in runs]
        responses = {_head_of(each.results[index]) for each in alone}
        models = self._models_for(index)
        # Compare the response with the recorded responses, unless it varies between runs or the
        # race involves two users. A different user might be redirected to a different page.
        if len(responses) == 1 and not self._name.has_two_users:
            models = [each for each in models if str(each.sent.response) in responses]
        if not models:
            raise self._mismatch(index, runs[0])
        made = {change for each in alone for change in changes_between(each.before, each.after)}
        missing = [_user_changes_beyond(model, made) for model in models]
        if all(missing):
            text = f"it changed {', '.join(missing[0])} in its test, and not when it was sent again"
            raise self._mismatch(index, runs[0], text)

    def _check_second_answer(self, runs: Iterable[RunReport]) -> None:
        """Raise if the second sequential request failed because a mock ran out of results."""
        for run in runs:
            serial: SerialRun = run.value
            ending = _ending(serial.after_both.results[serial.second], run)
            if ending == self._used_up:
                text = f"the second of two requests gave {ending}; {_ONLY_ONCE}"
                raise BehaviorMismatch(text, ending, is_broken=True)

    # ------------------------------------------------------------ concurrent runs

    def _following(self, schedule: Schedule, wanted: _Verdict = _NOTHING) -> RunReport:
        return self._concurrently(FollowingSchedule(schedule, _record_turn), wanted)

    def _concurrently(self, chooser: Chooser, wanted: _Verdict) -> RunReport:
        run = self._runs.run(self._scenario(wanted), chooser, 0)
        if isinstance(run.error, NotRaced):
            raise run.error
        return run

    def _scenario(self, wanted: _Verdict) -> Callable[[Simulation], _Verdict]:
        """Return a function that runs both requests concurrently, and classifies the outcome.

        To reproduce an earlier finding, pass it in *wanted*. The function then raises `RaceFound`
        if it sees one of that finding's symptoms.
        """
        # To recognize the wanted finding, compare only what went wrong, such as the column. We
        # cannot compare the responsible endpoint or middleware, because the reruns for the report
        # do not track who sent each statement.
        failing = (
            set[str]()
            if wanted.finding is None
            else {each.what for each in wanted.finding.reported}
        )

        def races(sim: Simulation) -> _Verdict:
            outcome = self._runs.scenario.run(sim, [(0, 1)], 0)[-1]
            of_middleware = wanted.tables_of_middleware or RUN_STATE.owners.tables_of_middleware(
                outcome.after
            )
            found = self._classifier.classify(outcome, RUN_STATE, of_middleware)
            if found is None:
                is_in_doubt = self._classifier.may_hide_two_successes(outcome)
                return _Verdict(doubt=ONLY_BODIES_DIFFER if is_in_doubt else "")
            if any(each.what in failing for each in found.finding.symptoms):
                raise found.race
            return _Verdict(found.finding, _without_exceptions(outcome), of_middleware)

        return races

    def _verdict_of(self, run: RunReport) -> _Verdict:
        if run.has_waited_for_lock and (run.error is not None or run.failed):
            # That lock may be the only reason why a request waited until it hung or timed out.
            return _Verdict(doubt=_WAITS_FOR_LOCK)
        if isinstance(run.error, Deadlock):
            symptoms = {Symptom(each.sent.route, f"{ERROR}(Deadlock)") for each in self._start}
            return _Verdict(Finding("error", frozenset(symptoms), "the requests wait for ever"))
        verdict: _Verdict = run.value
        return verdict._replace(doubt=_WAITS_FOR_LOCK) if run.has_waited_for_lock else verdict

    def _is_real(self, candidate: _Candidate) -> bool:
        """Return False for a finding that neither two processes nor one event loop can have."""
        if self._runs.deployment is Deployment.ONE_LOOP:
            return True
        if self._shows_in(Deployment.SEPARATE_MEMORY, candidate):
            return True
        return self._shows_in_one_loop(candidate)

    def _shows_in_one_loop(self, candidate: _Candidate) -> bool:
        with suppress(NotRaced):  # the simulator cannot run everything while its loop is blocked
            return self._shows_in(Deployment.ONE_LOOP, candidate)
        return False

    def _shows_in(self, deployment: Deployment, candidate: _Candidate) -> bool:
        with self._runs.using(deployment):
            again = self._verdict_of(self._following(candidate.schedule)).finding
        symptoms = candidate.finding.symptoms
        return again is not None and (not symptoms or not symptoms.isdisjoint(again.symptoms))

    def _confirm_findings(self, candidates: Iterable[_Candidate]) -> list[Finding]:
        """Confirm new findings with more runs, and write one report per endpoint or middleware."""

        def precedence(candidate: _Candidate) -> tuple[int, int]:
            # Prefer findings with a single culprit. They are easier to understand than a run that
            # shows both an endpoint's bug and a middleware's bug.
            return len(owners_of(candidate.finding.symptoms)), candidate.finding.rank

        ordered = sorted(candidates, key=precedence)
        known = self._known
        if all(known.unaccepted(each.finding) <= known.reported for each in ordered):
            return [each.finding for each in ordered]
        self._run_serial_orders(CONFIRMATIONS, self._serial_runs)
        findings: list[Finding] = []
        for _, schedule in ordered:
            verdict = self._verdict_of(self._following(schedule))
            finding = verdict.finding
            if finding is None:
                continue
            if new := known.to_report(finding):
                finding = finding.reporting_only(new)
                finding = finding._replace(report=self._report(finding, schedule, verdict))
                known = known.with_report(finding)
            findings.append(finding)
        return findings

    def _report(self, finding: Finding, schedule: Schedule, verdict: _Verdict) -> str:
        wanted = verdict._replace(finding=finding)
        failing = self._following(schedule, wanted)
        cause = None
        # Finding the cause takes more runs. If one of them is unusable, report the race without a
        # cause.
        with suppress(NotRaced):
            rerun = partial(self._concurrently, wanted=wanted)
            cause = statement_cause(failing, rerun, is_informative=is_read_and_write)
        stale = stale_read_in(failing.records, cause)
        cause = cause_to_show(cause, stale, failing.failed)
        serial_runs = [runs[-1].value for runs in self._serial_runs.values()]
        is_on_sqlite = any(each.target == "/sqlite" for each in failing.records)
        evidence = Evidence(
            finding, stale, serial_runs, verdict.outcome, failing.failed, is_on_sqlite
        )
        # One event loop cannot produce some orders, but may still go wrong in the same way.
        candidate = _Candidate(finding, schedule)
        needs_two_processes = failing.needs_two_processes and not self._shows_in_one_loop(candidate)
        found = FoundRun(
            self._scenario(wanted),
            self._runs.servers,
            failing.token,
            cause,
            evidence,
            needs_two_processes,
        )
        options = self._runs.settings.report
        explain = partial(finding_in_words, finding, self._name, self._start, found, options)
        return self._runs.call_in_fork(explain)


def _user_changes_beyond(model: RecordedRequest, made: Collection[Change]) -> list[str]:
    """Describe the changes of the service's own tables that *model* has, and *made* lacks."""
    changes = [each for each in model.operation.changes if not each.is_of_durable_runs]
    # No eager worker performs steps for a request that is sent again. But if that request does
    # nothing else that we can see, its race would prove nothing.
    if made:
        changes = [each for each in changes if bare_name(each.table) not in model.tables_of_steps]
    return [each.text for each in changes if each not in made]
