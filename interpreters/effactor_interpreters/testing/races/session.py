"""`RaceSession`: the hooks of `pytest --races`. Only that option loads this module.

After a test has passed, a child process races its requests. Then this process puts back the rows
that it had read before.

Invariants:

* The databases end as the test left them, also after Ctrl-C, and if the child dies.
* A test has another result only if its requests have a finding.
* A session that has raced nothing fails.
"""

from __future__ import annotations

import os
import re
import shlex
from collections import Counter
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from tempfile import mkdtemp
from typing import Final, NoReturn
from zlib import crc32

import pytest

from effactor_interpreters.simulation.choices.conditions import plural
from effactor_interpreters.testing.options import TIMEOUT_SETTINGS, configured
from effactor_interpreters.testing.races.child_process import (
    ChildFailed,
    ChildProcess,
    uninterrupted,
)
from effactor_interpreters.testing.races.databases import (
    DatabaseTrouble,
    Location,
    Snapshot,
    database_at,
)
from effactor_interpreters.testing.races.named_databases import NamedDatabases
from effactor_interpreters.testing.races.outcomes import changed_tables
from effactor_interpreters.testing.races.pairs import (
    FAILING_KINDS,
    KINDS,
    NOT_RACED,
    AcceptedRace,
    Ledger,
    Pair,
    PairResult,
    RaceMessage,
    RaceSettings,
    Rewriting,
    Routes,
    Trying,
    all_pairs,
    race_pairs,
    routes_in_words,
)
from effactor_interpreters.testing.races.recording import (
    RecordedRequest,
    Recorder,
    django_transactions,
)
from effactor_interpreters.testing.races.report import test_for

SCHEDULES: Final = 20
"""So many orders of statements are tried for a pair, unless `--effactor-schedules` is given."""

_BAR: Final = 20  # characters
_NO_REQUEST: Final = (
    "no test that passed has sent a request that changes a row, other than by GET, to an "
    "application of FastAPI, Starlette, Django or Flask in this process"
)


@dataclass(slots=True)
class _Job:
    """The requests of one test, and the process that is going to race them.

    Attributes:
        marked: The routes of the mark `effactor_races`; empty without it.
    """

    item: pytest.Item
    requests: Sequence[RecordedRequest]
    marked: Routes
    child: ChildProcess[Ledger, RaceMessage]


class RaceSession:
    """The plugin of one session.

    Raises:
        pytest.UsageError: If an option or a setting is wrong.
    """

    def __init__(self, config: pytest.Config) -> None:
        if config.getoption("tx", default=None) or hasattr(config, "workerinput"):
            raise pytest.UsageError(
                "--races does not work with pytest-xdist: it rewrites rows that other workers may "
                "be using, and races each pair of routes once; add -n 0"
            )
        if not hasattr(os, "fork"):
            raise pytest.UsageError(
                "--races sends requests again in a copy of this process, which needs os.fork; on "
                "Windows, run pytest in WSL or in a Linux container"
            )
        self._config = config
        self._accepted = _accepted_races(config)
        self._ledger = Ledger()
        self._skipped: dict[str, str] = {}  # by route: why its requests were not kept
        self._waiting: list[_Job] = []  # for the rollback of their test's transaction
        self._late_reports: list[str] = []
        self._failures: dict[str, str] = {}  # by the id of a test
        self._has_begun = False
        try:
            self._named = NamedDatabases(
                config.getoption("races") or [],
                config.invocation_params.dir,
                lambda: getattr(config, "_tmp_path_factory").getbasetemp(),  # noqa: B009
            )
        except ValueError as error:
            raise pytest.UsageError(f"--races: {error}") from None

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self) -> None:
        """Check the databases before the first test."""
        try:
            if not self._config.option.collectonly:
                self._named.check()
        except (DatabaseTrouble, ImportError) as error:
            raise pytest.UsageError(f"--races: {error}") from None
        self._has_begun = not self._config.option.collectonly

    # ------------------------------------------------------------ one test

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, object, object]:
        """Record the requests of a test, and race them if it passes."""
        recorder = Recorder(self._named)
        with recorder.recording():
            result = yield
        if item.nodeid in self._failures:  # a plugin repeats it, and its pairs count as tried
            pytest.fail(self._failures[item.nodeid], pytrace=False)
        # A test of unittest keeps its failure for later; and `xfail` would hide a new finding.
        hides = item.get_closest_marker("xfail") and not item.get_closest_marker("effactor_races")
        if getattr(item, "_excinfo", None) or hides:
            return result
        self._skipped = recorder.skipped | self._skipped
        job = self._job_for(item, recorder)
        if job is not None and django_transactions():
            self._waiting.append(job)
        elif job is not None and (reports := self._run(job, item)):
            self._fail(item, reports)
        return result

    def _fail(self, item: pytest.Item, reports: Sequence[str]) -> NoReturn:
        self._failures[item.nodeid] = "\n\n".join(reports)
        pytest.fail(self._failures[item.nodeid], pytrace=False)

    def _job_for(self, item: pytest.Item, recorder: Recorder) -> _Job | None:
        requests = recorder.requests
        mark = item.get_closest_marker("effactor_races")
        marked: Routes = () if mark is None else tuple(sorted(mark.args))

        def pairs(ledger: Ledger) -> Iterator[Pair]:
            if not marked:
                return ledger.untried(requests)
            wanted = (pair for pair in all_pairs(requests) if pair.routes == marked)
            return (pair for pair in wanted if not ledger.is_raced(marked))

        planned = {pair.routes for pair in pairs(Ledger() if marked else self._ledger)}
        if marked and not planned:
            reasons = [recorder.skipped[route] for route in marked if route in recorder.skipped]
            sent = ", ".join(dict.fromkeys(each.label for each in requests)) or "none"
            kept = f"the test must send one request for each route, and has sent: {sent}"
            reason = reasons[0] if reasons else kept
            message = f"{routes_in_words(marked)} was not raced: {reason}"
            if hasattr(item, "callspec") and not reasons:
                pytest.skip(message)  # another case of its parameters sends these requests
            pytest.fail(message, pytrace=False)
        for job in () if marked else self._waiting:
            # The refusal of a waiting test may turn out to be bad input, and not be raced.
            certain = [pair for pair in all_pairs(job.requests) if pair.later.refused_after is None]
            planned -= {pair.routes for pair in certain}
        if not planned:
            return None
        settings = self._settings_for(item, is_marked=bool(marked))

        def work(ledger: Ledger, send: Callable[[RaceMessage], None]) -> None:
            race_pairs(partial(pairs, ledger), ledger, settings, send)

        return _Job(item, requests, marked, ChildProcess(work))

    def _settings_for(self, item: pytest.Item, *, is_marked: bool) -> RaceSettings:
        config = self._config
        seed = config.getoption("effactor_seed")
        file = os.path.relpath(item.path, config.invocation_params.dir)
        test = f"{file}::{item.nodeid.partition('::')[2]}"
        return RaceSettings(
            config.getoption("effactor_schedules") or SCHEDULES,
            configured(config).get("seed", 0) if seed is None else seed,
            () if is_marked else self._accepted,
            self._page_of,
            f"pytest {shlex.quote(test)} --races=...",
        )

    def _page_of(self, routes: Routes) -> Path:
        cache: pytest.Cache | None = getattr(self._config, "cache", None)
        folder = Path(mkdtemp(prefix="effactor-")) if cache is None else cache.mkdir("effactor")
        words = routes_in_words(routes)
        name = re.sub(r"\W+", "_", words, flags=re.ASCII)[:60].strip("_")
        return folder / f"{name}-{crc32(words.encode(errors='replace')):08x}.html"

    def _run(self, job: _Job, current: pytest.Item | None) -> list[str]:
        """Let the child of a job race, and restore the databases. Return what fails the test."""
        results: list[PairResult] = []
        bar = _ProgressBar(self._config)
        try:
            with _without_timeout(current), closing(bar), _restoring(job) as rewritten:
                for message in job.child.run(Ledger() if job.marked else self._ledger):
                    if isinstance(message, Rewriting):
                        rewritten.append(message.location)
                    elif isinstance(message, Trying):
                        bar.show(len(results), message)
                    else:
                        results.append(message)
                        self._ledger.add(message)
        except (ChildFailed, DatabaseTrouble) as trouble:
            left = [pair.routes for pair in self._ledger.untried(job.requests)]
            for routes in [job.marked] if job.marked else dict.fromkeys(left):
                results.append(PairResult(routes, NOT_RACED, str(trouble)))
                self._ledger.add(results[-1])
        reports = [_report(job.item, each) for each in results if each.kind in FAILING_KINDS]
        if job.marked and results[-1].kind == NOT_RACED:
            reports.append(f"{routes_in_words(job.marked)} was not raced: {results[-1].detail}")
        return reports

    # ------------------------------------------------------------ tests in a transaction

    def pytest_fixture_post_finalizer(self, request: pytest.FixtureRequest) -> None:
        """Race the requests of the tests whose transaction a fixture has just rolled back."""
        while self._waiting and not django_transactions():
            job = self._waiting.pop(0)
            self._late_reports += self._run(job, getattr(request, "_pyfuncitem", None))

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_teardown(self, item: pytest.Item) -> Generator[None, object, object]:
        """Report what these races have found."""
        result = yield
        reports = self._late_reports
        self._late_reports = []
        if reports:
            self._fail(item, reports)
        return result

    # ------------------------------------------------------------ the end

    def pytest_keyboard_interrupt(self) -> None:
        """Race nothing more."""
        self._has_begun = False
        self._close_waiting()

    def _close_waiting(self) -> None:
        while self._waiting:
            self._waiting.pop().child.close()

    def _is_idle(self) -> bool:
        return self._has_begun and not any(map(self._ledger.is_raced, self._ledger.results))

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Fail a session that has raced nothing."""
        self._close_waiting()
        if not self._is_idle() or session.exitstatus != pytest.ExitCode.OK:
            return
        session.exitstatus = pytest.ExitCode.TESTS_FAILED
        reporter = self._config.pluginmanager.get_plugin("terminalreporter")
        reason = next((each.detail for each in self._rows()), _NO_REQUEST)
        report = pytest.TestReport(
            nodeid="--races",
            location=("", None, "the session: nothing was raced"),
            keywords={},
            outcome="failed",
            longrepr=f"nothing was raced: {reason}",
            when="teardown",
        )
        if reporter is not None:
            reporter.stats.setdefault("error", []).append(report)

    def _rows(self) -> list[PairResult]:
        tried = {route for routes in self._ledger.results for route in routes}
        skipped = {route: reason for route, reason in self._skipped.items() if route not in tried}
        rows = [PairResult((route,), NOT_RACED, reason) for route, reason in skipped.items()]
        shown = [result for result in self._ledger.results.values() if result.is_shown]
        return sorted([*shown, *rows], key=lambda r: KINDS.index(r.kind))

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """Print the table of routes."""
        rows = self._rows()
        if not rows and not self._has_begun:
            return
        terminalreporter.section("races")
        write = terminalreporter.write_line
        raced = [row for row in rows if row.kind != NOT_RACED]
        width = max((len(routes_in_words(row.routes)) for row in raced), default=0)
        for row in raced:
            orders = plural(row.orders, "order") + ("" if row.is_complete else ", not all")
            line = f"{row.kind:9} {routes_in_words(row.routes):{width}}  {orders:10}  {row.detail}"
            write(line.rstrip(), red=row.kind in FAILING_KINDS)
        by_reason: dict[str, list[PairResult]] = {}
        for row in rows[len(raced) :]:
            by_reason.setdefault(row.detail, []).append(row)
        for reason, alike in by_reason.items():
            write(f"{NOT_RACED}: {reason}", yellow=True)
            for row in alike:
                write(f"          {routes_in_words(row.routes)}")
        if not all(row.is_complete for row in raced):
            write("not all: more orders are left; --effactor-schedules sets how many are tried")
        counts = Counter(row.kind for row in rows)
        totals = ", ".join(f"{count} {kind}" for kind, count in counts.items())
        write(f"{plural(len(raced), 'pair')} raced: {totals or _NO_REQUEST}", bold=True)


def _accepted_races(config: pytest.Config) -> list[AcceptedRace]:
    accepted: list[AcceptedRace] = []
    for line in config.getini("effactor_accepted_races"):
        found = re.fullmatch(r"([A-Z]+)\s+(/\S*)\s+(\S+)", line)
        if found is None:
            raise pytest.UsageError(
                "effactor_accepted_races in the configuration of pytest: each line must have a "
                f"method, a route and a column, as in POST /votes poll.count, got {line!r}"
            )
        accepted.append(AcceptedRace(f"{found[1]} {found[2]}", found[3]))
    return accepted


def _report(item: pytest.Item, result: PairResult) -> str:
    lines = [f"race ({result.kind}): {routes_in_words(result.routes)}", "", result.report]
    lines.append(f"  test:    {item.nodeid}")  # in a TestCase, the error lands on another test
    test = "" if item.get_closest_marker("effactor_races") else test_for(item, result.routes)
    if test:
        lines += ["", f"  With --races, this test beside {item.name} repeats it:", "", test]
    return "\n".join(lines)


@contextmanager
def _restoring(job: _Job) -> Generator[list[Location]]:
    """Yield a list for the databases that the child rewrites. End the child, and restore these."""
    left: dict[Location, Snapshot] = {}
    rewritten: list[Location] = []
    # The request before a refusal is raced even if its route had too many for it to be kept.
    before_refusals = [each.refused_after for each in job.requests if each.refused_after]
    requests = [*job.requests, *before_refusals]
    try:
        for location in dict.fromkeys(each for request in requests for each in request.before):
            with closing(database_at(location)) as database:
                left[location] = database.read()
        yield rewritten
    finally:
        with uninterrupted():
            rewritten += [
                each.location for each in job.child.close() if isinstance(each, Rewriting)
            ]
            with ExitStack() as each_of_them:  # also after one has failed
                for location in dict.fromkeys(rewritten):
                    each_of_them.callback(_restore, location, left[location], requests)


def _restore(location: Location, snapshot: Snapshot, requests: Sequence[RecordedRequest]) -> None:
    tables: list[str] = []
    for request in requests:
        if location in request.before:
            tables += request.written.get(location, ())
            tables += changed_tables(request.before[location].tables, snapshot.tables)
    with closing(database_at(location)) as database:
        try:
            database.restore_for_good(snapshot, sorted(set(tables)))
        except DatabaseTrouble as trouble:
            pytest.exit(f"--races could not put the rows back, so no further test runs: {trouble}")


@contextmanager
def _without_timeout(item: pytest.Item | None) -> Generator[None]:
    """Stop the timer of pytest-timeout, which was meant for the test itself."""
    settings = None if item is None else item.stash.get(TIMEOUT_SETTINGS, None)
    if item is None or settings is None or getattr(settings, "func_only", False):
        yield
        return
    item.config.hook.pytest_timeout_cancel_timer(item=item)
    try:
        yield
    finally:
        item.config.hook.pytest_timeout_set_timer(item=item, settings=settings)


class _ProgressBar:
    """Stands at the end of pytest's line on a terminal, and leaves the cursor where it is."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        reporter = config.pluginmanager.get_plugin("terminalreporter")
        self._is_live = bool(getattr(reporter, "isatty", False)) and config.get_verbosity() >= 0

    def show(self, done: int, trying: Trying) -> None:
        total = done + 1 + trying.pairs_left
        bar = ("#" * (_BAR * done // total)).ljust(_BAR, "-")
        self._write(f" races [{bar}] {done}/{total} {routes_in_words(trying.routes)}")

    def close(self) -> None:
        self._write("")

    def _write(self, text: str) -> None:
        if not self._is_live:
            return
        writer = self._config.get_terminal_writer()
        room = max(0, writer.fullwidth - writer.width_of_current_line - 1)
        capturing = self._config.pluginmanager.get_plugin("capturemanager")
        with capturing.global_and_fixture_disabled() if capturing else nullcontext():
            # Past the writer, which would count these characters: save, write, erase, restore.
            os.write(1, f"\x1b7{text[:room]}\x1b[K\x1b8".encode(errors="replace"))
