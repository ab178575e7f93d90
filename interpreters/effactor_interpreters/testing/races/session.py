"""`RaceSession`: the hooks of `pytest --races`, which resends requests in forked processes.

Only `--races` loads this module. When a request has ended, this process forks, so that the child
has the mocks and settings of that moment. The child waits until its test has passed, and races the
pairs that the request adds. Then this process puts the rows of Postgres and Redis back.

The request may have used something up, such as the one answer of a fake or a cassette. So this
process also forks just before each request. We use this earlier child only if the request crashes
in the later child. The later child is faster, because it has the request's imports and warm caches.

The test's tables and files must still exist during the race. So children also run just before a
`tearDown`, and before SQLAlchemy drops a table on a server. If the test's transaction has
uncommitted changes, they wait until it ends, because they would block on its locks.

`private_names` checks the private names of pytest and unittest that this module uses.

Invariants:

* The databases end as the test left them, also after Ctrl-C, and if a child dies.
* `--races` changes a test's result only if its requests have a finding. Only the requests of
  passing tests count.
* A session that has raced nothing fails, unless it is a selection of tests without a writing
  request.

Rejected: racing as soon as the request has ended. The test's own timeouts and tokens would expire.
"""

import os
import shlex
import threading
import unittest
from collections import Counter
from collections.abc import Callable, Generator, Sequence
from contextlib import ExitStack, closing, suppress
from contextvars import copy_context
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from shutil import rmtree
from tempfile import mkdtemp
from typing import Any, Final, NoReturn, TypeAlias

import pytest

from effactor._internal.context_managers import contextmanager
from effactor_interpreters.simulation.choices.servers import ServerUrl
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.testing.options import folder_of_pages, ini_settings, races_urls
from effactor_interpreters.testing.races.capture import django_support
from effactor_interpreters.testing.races.capture.child_process import (
    ChildFailed,
    ChildProcess,
    uninterrupted,
)
from effactor_interpreters.testing.races.capture.named_databases import NamedDatabases
from effactor_interpreters.testing.races.capture.operations import Operation
from effactor_interpreters.testing.races.capture.private_names import check_test_runners
from effactor_interpreters.testing.races.capture.recording import (
    OnRecorded,
    RecordedRequest,
    Recorder,
)
from effactor_interpreters.testing.races.capture.shared_connections import (
    OpenTransaction,
    SharedConnections,
)
from effactor_interpreters.testing.races.capture.sqlite_copies import CONNECTOR
from effactor_interpreters.testing.races.comparing.blocked_sockets import remember_real_sockets
from effactor_interpreters.testing.races.comparing.databases.locations import server_database_at
from effactor_interpreters.testing.races.comparing.databases.postgres import PostgresDatabase
from effactor_interpreters.testing.races.comparing.databases.snapshots import (
    DatabaseAccessError,
    Snapshot,
)
from effactor_interpreters.testing.races.comparing.outcomes import changed_tables
from effactor_interpreters.testing.races.ledger import Ledger
from effactor_interpreters.testing.races.progress import Progress
from effactor_interpreters.testing.races.racing.findings import KnownSymptoms, read_accepted
from effactor_interpreters.testing.races.racing.pair_race import Assignment, PairRacer, RaceMessage
from effactor_interpreters.testing.races.racing.pair_runs import (
    RUN_SECONDS,
    RaceSettings,
    RewrittenDatabases,
)
from effactor_interpreters.testing.races.racing.pairs import (
    Pair,
    PairResult,
    RequestHistory,
    pairs_across_tests,
    pairs_of_two_users,
    routes_in_words,
)
from effactor_interpreters.testing.races.racing.report import ReportOptions, test_for
from effactor_interpreters.testing.races.start import HAS_DROPPED_WORKERS
from effactor_interpreters.testing.races.summary import NO_REQUEST, Summary
from effactor_interpreters.testing.selection import is_selection
from effactor_interpreters.testing.server_options import lines_of_setting
from effactor_interpreters.testing.stash_keys import TIMEOUT_SETTINGS

SCHEDULES: Final = 20
"""How many statement orders we try for each pair, unless `--effactor-schedules` is given."""

_Child: TypeAlias = ChildProcess[Assignment, RaceMessage]  # noqa: UP040

_MAX_WAITING: Final = 200
"""The maximum number of recorded requests that may wait for their test's transaction to be rolled
back. Each keeps two forked processes alive.
"""

_TOO_MANY: Final = f"{_MAX_WAITING} requests are waiting for the end of the tests' transaction"
_NEVER_ENDED: Final = "the transaction of its test has never ended"
_ONE_PROCESS: Final = "--races runs the tests in one process, without pytest-xdist"


@dataclass(slots=True)
class _Test:
    """A test whose requests are recorded.

    Attributes:
        marked: The routes in the test's `effactor_races` mark, if it has one.
        results: The results of the pairs that have been raced so far.
        blockers: The open transactions that must end before the test's requests can be raced.
    """

    item: pytest.Item
    marked: tuple[str, ...]
    jobs: list[_Job] = field(default_factory=list["_Job"])
    results: list[PairResult] = field(default_factory=list[PairResult])
    history: RequestHistory = field(default_factory=RequestHistory)
    blockers: Sequence[OpenTransaction] = ()

    def close(self) -> None:
        while self.jobs:
            self.jobs.pop().children.close()


@dataclass(frozen=True, slots=True)
class _Job:
    """The pairs to race for one recorded request, and the forked processes that will race them."""

    pairs: Sequence[Pair]
    rewritten: RewrittenDatabases
    before_request: _Child
    after_request: _Child
    children: ExitStack


class RaceSession:
    """The pytest plugin that implements `--races`.

    Raises:
        pytest.UsageError: If an option or a setting is wrong.
    """

    def __init__(self, config: pytest.Config) -> None:
        if not hasattr(os, "fork"):
            raise pytest.UsageError(
                "--races sends requests again in a copy of this process, which needs os.fork; on "
                "Windows, run pytest in WSL or in a Linux container"
            )
        try:
            check_test_runners()
        except RuntimeError as error:
            raise pytest.UsageError(f"--races: {error}") from None
        try:
            accepted = list(map(read_accepted, lines_of_setting(config, "effactor_accepted_races")))
        except ValueError as error:
            raise pytest.UsageError(f"effactor_accepted_races: {error}") from None
        try:
            self._named = NamedDatabases(races_urls(config))
        except ValueError as error:
            raise pytest.UsageError(f"--races: {error}") from None
        self._config = config
        self._ledger = Ledger(accepted)
        self._shared = SharedConnections()
        self._running: _Test | None = None
        # Tests whose requests cannot be raced until their transaction is rolled back.
        self._waiting: list[_Test] = []
        self._late_reports: list[str] = []
        self._failures: dict[str, str] = {}  # the failure message for each test id
        self._has_begun = False
        self._is_selection = False
        self._progress = Progress(config)
        # The kinds of requests that use up in-memory state, such as a mock's only result. We can
        # resend them only in a process that was forked before the original request used up that
        # state.
        self._state_consuming_operations: set[Operation] = set()
        self._folder = Path(mkdtemp(prefix="effactor-"))
        self._shared.before_statement.append(self._before_statement)
        config.add_cleanup(partial(rmtree, self._folder, ignore_errors=True))
        config.add_cleanup(self._shared.close)
        # `start.before_conftests` has normally saved the socket functions and patched `sqlite3`
        # already. Do it here too, because that hook is skipped if a `conftest.py` loads the plugin.
        remember_real_sockets()
        CONNECTOR.install(config.add_cleanup)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> None:
        """Check the databases before the first test."""
        try:
            if not self._config.option.collectonly:
                self._named.check()
        except (DatabaseAccessError, ImportError) as error:
            raise pytest.UsageError(f"--races: {error}") from None
        self._has_begun = not self._config.option.collectonly
        self._is_selection = is_selection(session)
        self._shared.watch()
        if self._has_begun:
            _prepare_patches()

    # ------------------------------------------------------------ hooks around each test

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, object, object]:
        """Record the requests of a test, and race them if it passes."""
        mark = item.get_closest_marker("effactor_races")
        # Run the test without recording its requests in two cases:
        # * A plugin is rerunning a test in which we found a race. We race each pair only once, so
        #   the rerun would pass unless we repeat the earlier failure.
        # * The test is marked `xfail`, so a race that we found in it would go unnoticed.
        if item.nodeid in self._failures or (item.get_closest_marker("xfail") and not mark):
            result = yield
            if item.nodeid in self._failures:
                pytest.fail(self._failures[item.nodeid], pytrace=False)
            return result
        test = _Test(item, () if mark is None else tuple(sorted(mark.args)))
        # Start watching SQLAlchemy's statements, in case a fixture or an earlier test has imported
        # SQLAlchemy since we last checked.
        self._shared.watch()
        recorder: Recorder = Recorder(
            self._named, self._shared, lambda urls: self._around_request(test, recorder, urls)
        )
        with ExitStack() as unless_passed:
            # Some pairs may be raced before the test ends. Discard their results if the test then
            # fails.
            unless_passed.callback(setattr, self, "_ledger", self._ledger.copy())
            unless_passed.callback(test.close)
            with recorder.recording(), self._while_running(test):
                result = yield
            if _has_failed(item):
                return result
            self._ledger.add_requests(test.history.writers, recorder.skipped, item.nodeid)
            if test.marked and not (test.jobs or test.results):
                _fail_unsent(test, recorder)
            self._race_unless_blocked(test, is_inside=False)
            unless_passed.pop_all()
        if test.jobs:
            self._waiting.append(test)
        elif reports := _reports(test):
            self._fail(item, reports)
        return result

    def _fail(self, item: pytest.Item, reports: Sequence[str]) -> NoReturn:
        self._failures[item.nodeid] = "\n\n".join(reports)
        pytest.fail(self._failures[item.nodeid], pytrace=False)

    @contextmanager
    def _around_request(
        self, test: _Test, recorder: Recorder, urls: Sequence[ServerUrl]
    ) -> Generator[OnRecorded]:
        """Fork one child process before a request, and another after it.

        The children preserve the mocks and settings of those moments. They are kept only if the
        request gives us new pairs to race.
        """

        def prepare() -> list[Any]:
            recorder.stop()
            connections = self._shared.of_sqlalchemy()
            # Remove the listener that starts pending races before a DROP statement. Only the parent
            # process may start them.
            self._shared.before_statement.clear()
            return connections

        rewritten = RewrittenDatabases(urls)
        racer = PairRacer(rewritten, self._settings_for(test.item), prepare)
        context = copy_context()

        def race(assignment: Assignment, send: Callable[[RaceMessage], None]) -> None:
            context.run(racer.race, assignment, send)

        def fork() -> _Child:
            # Double the timeout. The child itself waits `RUN_SECONDS` for a hanging run, and then
            # needs time to report it.
            return children.enter_context(closing(_Child(race, 2 * RUN_SECONDS)))

        def on_recorded(request: RecordedRequest) -> None:
            pairs = self._wanted_pairs(test, replace(request, test=test.item.nodeid))
            if not pairs:
                return
            if sum(len(each.jobs) for each in self._waiting) >= _MAX_WAITING:
                raise DatabaseAccessError(_TOO_MANY)
            after = fork()
            test.jobs.append(_Job(pairs, rewritten, before, after, children.pop_all()))

        with ExitStack() as children:
            before = fork()
            yield on_recorded

    def _wanted_pairs(self, test: _Test, request: RecordedRequest) -> list[Pair]:
        ledger = self._ledger
        pairs = test.history.add(request)
        if test.marked:
            narrowed = [each.narrowed_to(test.marked) for each in pairs]
            return [each for each in narrowed if each.starts]
        if request in test.history.writers:
            pairs += pairs_of_two_users(request, ledger.users.get(request.operation, ()))
            if request.target is not None and request.operation not in ledger.targets:
                pairs += pairs_across_tests(request, list(ledger.targets.values()))
        jobs = [job for each in [*self._waiting, test] for job in each.jobs]
        planned = Counter(pair.name for job in jobs for pair in job.pairs)
        return [each for each in pairs if self._should_race(each, test, planned[each.name])]

    def _should_race(self, pair: Pair, test: _Test, planned: int = 0) -> bool:
        """Return whether the pair should be raced. If not, record it as skipped."""
        should_race = self._ledger.should_race(pair, planned)
        if not should_race:
            self._ledger.on_skipped(pair, test.item.nodeid)
        return should_race

    def _settings_for(self, item: pytest.Item) -> RaceSettings:
        config = self._config
        seed = config.getoption("effactor_seed")
        root = config.invocation_params.dir
        test = f"{os.path.relpath(item.path, root)}::{item.nodeid.partition('::')[2]}"
        return RaceSettings(
            config.getoption("effactor_schedules") or SCHEDULES,
            ini_settings(config).get("seed", 0) if seed is None else seed,
            self._folder,
            ReportOptions(
                root, partial(folder_of_pages, self._config), f"pytest {shlex.quote(test)} --races"
            ),
        )

    # ------------------------------------------------------------ deciding when to race

    @contextmanager
    def _while_running(self, test: _Test) -> Generator[None]:
        case = getattr(test.item, "instance", None)
        with ExitStack() as undo:
            self._running = test
            undo.callback(setattr, self, "_running", None)
            if isinstance(case, unittest.TestCase):
                tear_down = getattr(case, "_callTearDown")  # noqa: B009 - it has no stub

                def race_first() -> None:
                    self._race_inside(test)
                    tear_down()

                vars(case)["_callTearDown"] = race_first
                undo.callback(vars(case).pop, "_callTearDown", None)
            yield

    def _before_statement(self, _connection: object, statement: str) -> None:
        if statement.lstrip()[:4].upper() == "DROP":
            self._before_drop()

    def _before_drop(self) -> None:
        if threading.current_thread() is not threading.main_thread():
            # Racing must pause pytest-timeout's timer, and only the main thread can do that.
            return
        test = self._running
        if test is None:
            self._race_waiting(None)
        elif any(job.rewritten.urls for job in test.jobs):
            self._race_inside(test)

    def _race_inside(self, test: _Test) -> None:
        if not _has_failed(test.item):
            self._race_unless_blocked(test, is_inside=True)

    def _race_unless_blocked(self, test: _Test, *, is_inside: bool) -> None:
        urls = {url for job in test.jobs for url in job.rewritten.urls}
        transactions = [
            *django_support.open_transactions(),
            *self._shared.sqlalchemy_transactions(),
        ]
        is_blocked = bool(transactions) and any(map(_has_uncommitted_rows, urls))
        test.blockers = transactions if is_blocked else ()
        if test.jobs and not is_blocked:
            with _without_timeout(test.item, is_inside=is_inside):
                self._race(test)

    def pytest_fixture_post_finalizer(self, request: pytest.FixtureRequest) -> None:
        """After a fixture's teardown, race the requests that were waiting for its rollback.

        A test's requests cannot be raced while a fixture keeps the test's transaction open.
        """
        # Get the current test from `_pyfuncitem`. For a fixture with a wider scope, `request.node`
        # is not a test.
        self._race_waiting(getattr(request, "_pyfuncitem", None))

    def _race_waiting(self, current: pytest.Item | None) -> None:
        while self._waiting and not any(each.is_open() for each in self._waiting[0].blockers):
            with closing(self._waiting.pop(0)) as test, _without_timeout(current, is_inside=False):
                self._race(test)
            self._late_reports += _reports(test)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_teardown(self, item: pytest.Item) -> Generator[None, object, object]:
        """Fail the teardown if races were found during it.

        Some requests can be raced only at teardown, once the test's transaction has been rolled
        back.
        """
        result = yield
        reports = self._late_reports
        self._late_reports = []
        if reports:
            self._fail(item, reports)
        return result

    def pytest_runtest_logfinish(self) -> None:
        """Keep printing the progress while the tests bring no new pair."""
        self._progress.tick()

    # ------------------------------------------------------------ racing pairs of requests

    def _race(self, test: _Test) -> None:
        """Race a test's pending pairs in its child processes, and then restore the databases."""
        try:
            with _restoring(test):
                for job in test.jobs:
                    self._race_pairs(test, job)
        except DatabaseAccessError as trouble:
            self._skip_pairs(test, str(trouble))
        finally:
            test.close()
            self._progress.on_test_raced()

    def _race_pairs(self, test: _Test, job: _Job) -> None:
        counts = [len(each.pairs) for each in test.jobs]
        earlier = sum(counts[: test.jobs.index(job)])
        failure = ""
        for position, pair in enumerate(job.pairs, earlier):
            self._progress.on_pair(pair.name.text, position, sum(counts))
            is_done = any(each.name == pair.name and not each.problem for each in test.results)
            if is_done if test.marked else not self._should_race(pair, test):
                continue
            known = KnownSymptoms() if test.marked else self._ledger.known_for(pair.name)
            # Once a child process has failed, report the same error for its remaining pairs.
            result = PairResult(pair.name, failure)
            try:
                if not failure:
                    result = self._race_pair(job, Assignment(pair, known))
            except ChildFailed as error:
                failure = str(error)
                result = PairResult(pair.name, failure)
            self._add(test, pair, result)
            self._progress.on_result()

    def _race_pair(self, job: _Job, assignment: Assignment) -> PairResult:
        result = self._result_from(job.after_request, assignment)
        operations = assignment.pair.name.operations
        is_suspect = len(operations) == 1 or not self._state_consuming_operations.isdisjoint(
            operations
        )
        if not (result.crash and is_suspect):
            return result
        again = self._result_from(job.before_request, assignment._replace(used_up=result.crash))
        if len(operations) == 1 and not again.problem:
            self._state_consuming_operations.update(operations)
        return again

    def _result_from(self, child: _Child, assignment: Assignment) -> PairResult:
        (result,) = filter(None, child.run(assignment, self._progress.tick))
        return result

    def _add(self, test: _Test, pair: Pair, result: PairResult) -> None:
        test.results.append(result)
        self._ledger.add(pair, result, test.item.nodeid)

    def _skip_pairs(self, test: _Test, reason: str) -> None:
        for pair in (pair for job in test.jobs for pair in job.pairs):
            if test.marked or self._should_race(pair, test):
                self._add(test, pair, PairResult(pair.name, reason))

    # ------------------------------------------------------------ end of the session

    def pytest_keyboard_interrupt(self) -> None:
        """Cancel all pending races after Ctrl-C."""
        self._has_begun = False
        self._close_waiting("the session was interrupted")

    def _close_waiting(self, reason: str) -> None:
        while self._waiting:
            with closing(self._waiting.pop()) as test:
                self._skip_pairs(test, reason)

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Fail the session if nothing was raced, or if races were found after the last test."""
        self._close_waiting(_NEVER_ENDED)
        reporter = self._config.pluginmanager.get_plugin("terminalreporter")
        title = "races that were found at the end"
        text = "\n\n".join(self._late_reports)
        is_idle = self._has_begun and not any(map(self._ledger.is_raced, self._ledger.entries))
        must_race = not self._is_selection or self._ledger.has_writing_request()
        if is_idle and must_race and session.exitstatus == pytest.ExitCode.OK:
            reason = next((each.result.problem for each in self._ledger.not_raced()), NO_REQUEST)
            title = "the session: nothing was raced"
            text = f"nothing was raced: {reason}"
        if not text:
            return
        session.exitstatus = session.exitstatus or pytest.ExitCode.TESTS_FAILED
        report = pytest.TestReport("--races", ("", None, title), {}, "failed", text, "teardown")
        if reporter is not None:
            # All tests have finished, so add the error directly to the terminal reporter, which
            # prints and counts it.
            reporter.stats.setdefault("error", []).append(report)

    # pluggy evaluates the annotations of a hook, and pytest has this name only from 8.4 on.
    def pytest_terminal_summary(self, terminalreporter: "pytest.TerminalReporter") -> None:  # noqa: UP037
        """Print the summary table of all raced and skipped pairs."""
        if not self._ledger.entries and not self._has_begun:
            return
        terminalreporter.section("races")
        if self._config.stash.get(HAS_DROPPED_WORKERS, False):
            terminalreporter.write_line(_ONE_PROCESS)
        # pytest subtracts each `-q` from the verbosity, and many projects have one in `addopts`.
        # The option `quiet` counts them; see `MoreQuietAction` in
        # https://github.com/pytest-dev/pytest/blob/main/src/_pytest/terminal.py
        quiet: int = getattr(self._config.option, "quiet", 0)
        summary = Summary(
            self._ledger,
            is_toml=str(self._config.inipath).endswith(".toml"),
            is_verbose=self._config.get_verbosity() + quiet > 0,
            is_selection=self._is_selection,
        )
        for text, markup in summary.lines():
            terminalreporter.write_line(text, **({markup: True} if markup else {}))


def _prepare_patches() -> None:
    """Let the simulator search all modules for the functions that it replaces.

    The child processes inherit the result. Otherwise each of them would repeat that search.
    """
    with suppress(RuntimeError), guarded():  # a child gets the same error, and reports it
        pass


def _has_failed(item: pytest.Item) -> bool:
    """Return whether a unittest test has failed. pytest stores its exception instead of raising."""
    return bool(getattr(item, "_excinfo", None))


def _has_uncommitted_rows(url: ServerUrl) -> bool:
    if url.kind != "Postgres":
        return False
    try:
        with closing(PostgresDatabase(url)) as database:
            return database.has_uncommitted_rows()
    except DatabaseAccessError:
        return False  # the error will occur again during the race, and is reported then


def _fail_unsent(test: _Test, recorder: Recorder) -> NoReturn:
    reasons = [recorder.skipped[route].text for route in test.marked if route in recorder.skipped]
    sent = ", ".join(dict.fromkeys(test.history.routes)) or "none"
    kept = f"the test must send one request for each route, and has sent: {sent}"
    message = f"{routes_in_words(test.marked)} was not raced: {reasons[0] if reasons else kept}"
    if hasattr(test.item, "callspec") and not reasons:
        pytest.skip(message)  # another case of this parametrized test may send the requests
    pytest.fail(message, pytrace=False)


def _reports(test: _Test) -> list[str]:
    """Return the failure messages for a test, with the most serious race first."""
    item = test.item
    found = [(each, result) for result in test.results for each in result.findings if each.report]
    reports: list[str] = []
    for finding, result in sorted(found, key=lambda each: each[0].rank):
        name = result.name
        lines = [f"race ({finding.kind}): {name.text}", "", finding.report]
        # Name the test explicitly. In a `TestCase` class, the race may be reported during the
        # teardown of a different test.
        lines.append(f"  test:    {item.nodeid}")
        other_tests = sorted(result.tests - {item.nodeid})
        lines += [f"  with:    {each}" for each in other_tests]
        is_of_test = not other_tests and not test.marked
        if is_of_test and (repetition := test_for(item, name.routes)):
            lines += [
                "",
                f"  With --races, this test beside {item.name} repeats it:",
                "",
                repetition,
            ]
        reports.append("\n".join(lines))
    reasons = [each.problem or each.doubt for each in test.results]
    if test.marked and all(reasons):
        reports.append(f"{routes_in_words(test.marked)} was not raced: {reasons[-1]}")
    return reports


@contextmanager
def _restoring(test: _Test) -> Generator[None]:
    """After the block, stop the test's child processes and restore the databases they changed."""
    jobs = list(test.jobs)
    left: dict[ServerUrl, Snapshot] = {}
    for url in dict.fromkeys(url for job in jobs for url in job.rewritten.urls):
        with closing(server_database_at(url)) as database:
            left[url] = database.read()
    try:
        yield
    finally:
        # The `ExitStack` restores the remaining databases even if one restore fails.
        with uninterrupted(), ExitStack() as each_of_them:
            # Stop the child processes before restoring, because they could still send statements.
            test.close()
            for url, snapshot in left.items():
                pairs = [pair for job in jobs if url in job.rewritten for pair in job.pairs]
                if pairs:
                    each_of_them.callback(_restore, url, snapshot, pairs)


def _restore(url: ServerUrl, snapshot: Snapshot, pairs: Sequence[Pair]) -> None:
    tables: set[str] = set()
    for request in (each for pair in pairs for start in pair.starts for each in start):
        tables |= request.operation.tables
        if url in request.before.servers:
            tables.update(changed_tables(request.before.servers[url].tables, snapshot.tables))
    with closing(server_database_at(url)) as database:
        try:
            database.final_restore(snapshot, sorted(tables))
        except DatabaseAccessError as trouble:
            pytest.exit(f"--races could not put the rows back, so no further test runs: {trouble}")


@contextmanager
def _without_timeout(item: pytest.Item | None, *, is_inside: bool) -> Generator[None]:
    """Stop pytest-timeout's timer during the block, and restart it afterwards.

    *is_inside* says whether the test function is still running. This matters with pytest-timeout's
    `func_only` option, which times only that function.
    """
    settings = None if item is None else item.stash.get(TIMEOUT_SETTINGS, None)
    if (
        item is None
        or settings is None
        or (getattr(settings, "func_only", False) and not is_inside)
    ):
        yield
        return
    item.config.hook.pytest_timeout_cancel_timer(item=item)
    try:
        yield
    finally:
        item.config.hook.pytest_timeout_set_timer(item=item, settings=settings)
