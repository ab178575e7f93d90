"""The pytest plugin: the fixture `sim`, the mark `explore`, the options, and saved tokens.

pytest loads this module in each session if effactor is installed. So it imports the rest of
effactor only when a test needs it.
"""

from __future__ import annotations

import signal
import sys
from collections import Counter
from contextlib import contextmanager
from dataclasses import asdict
from importlib import import_module
from inspect import iscoroutinefunction
from threading import current_thread, main_thread
from typing import TYPE_CHECKING

import pytest

from effactor_interpreters.current_test import Remarks, collect_remarks, without_complaints
from effactor_interpreters.testing import session_summary
from effactor_interpreters.testing.options import TIMEOUT_SETTINGS, add_options, ini_settings
from effactor_interpreters.testing.regressions import change
from effactor_interpreters.testing.server_options import (
    SERVER_OPTIONS,
    add_server_options,
    configured_reset,
    configured_servers,
    without_passwords,
)
from effactor_interpreters.testing.session_summary import Finding, collect_hits, finding_of

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Sequence
    from types import FrameType

    from effactor_interpreters.simulation.scenario.simulation import Simulation
    from effactor_interpreters.testing.options import TimeoutSettings

_FINDING = pytest.StashKey[Finding]()
_REMARKS = pytest.StashKey[Remarks]()


def pytest_addoption(parser: pytest.Parser) -> None:
    add_options(parser)
    add_server_options(parser)
    parser.getgroup("effactor").addoption(
        "--races",
        action="append",
        nargs="?",
        const="",
        metavar="URL",
        help="send each test's requests again in concurrent pairs, and report outcomes that never "
        "occur sequentially; SQLite needs no URL; for Postgres or Redis, this rewrites the "
        "database at URL, and restores it; may be given more than once",
    )
    parser.addini(
        "effactor_accepted_races",
        "known findings of --races, such as POST /votes poll.count; --races prints these lines",
        type="linelist",
    )


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config, args: list[str]) -> None:
    """Prepare `--races` before a `conftest.py` connects to SQLite."""
    if getattr(early_config.known_args_namespace, "races", None):
        from effactor_interpreters.testing.races.start import before_conftests

        before_conftests(early_config, args)


@pytest.hookimpl(wrapper=True)
def pytest_cmdline_main(config: pytest.Config) -> Generator[None, object, object]:
    """Keep pytest-xdist from starting workers for `--races`."""
    if config.getoption("races"):
        from effactor_interpreters.testing.races.start import without_workers

        without_workers(config)
    return (yield)


def pytest_configure(config: pytest.Config) -> None:
    """Register the marks, the `--races` plugin, and the collector of test findings."""
    config.addinivalue_line(
        "markers",
        "explore(schedules=1000, seed=0, strategy='portfolio', max_delay=1.0, ...): run a "
        "test under many schedules; the arguments are those of "
        "effactor.interpreters.explore",
    )
    config.addinivalue_line(
        "markers",
        "effactor_races(route, other_route=None): with --races, race these requests of the test, "
        "even if another test sends them too; without --races, skip the test",
    )
    if config.getoption("races") and not config.option.help:
        from effactor_interpreters.testing.races.session import RaceSession

        config.pluginmanager.register(RaceSession(config), "effactor-races")
    ini_settings(config)  # report invalid settings before any test runs
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(FindingCollector(config), "effactor-findings")


@pytest.fixture
def sim(request: pytest.FixtureRequest) -> Simulation:
    """The simulation of the test, which runs under many schedules.

    A test with this fixture, `def` or `async def`, is a scenario. It runs again for each schedule,
    with new fixtures, and fails if one schedule fails.
    """
    from effactor_interpreters.testing.scenarios import SIM

    simulation: Simulation | None = request.node.stash.get(SIM, None)
    if simulation is None:
        pytest.fail(
            "the fixture sim is available only if the test or one of its fixtures has the "
            "parameter sim",
            pytrace=False,
        )
    return simulation


@pytest.fixture(scope="session")
def effactor_servers(pytestconfig: pytest.Config) -> Sequence[str]:
    """The URLs of the real servers that explored tests may reach, as in `explore(servers=)`.

    The default is the setting `effactor_servers` of pytest's configuration. Override the fixture
    for a URL that is known only at run time.
    """
    return configured_servers(pytestconfig)


@pytest.fixture(scope="session")
def effactor_reset(pytestconfig: pytest.Config) -> Callable[[], object] | None:
    """The function that resets the servers before each run, as in `explore(reset=)`.

    The default is the setting `effactor_reset` of pytest's configuration. Override the fixture
    for a function that needs other fixtures.
    """
    return configured_reset(pytestconfig)


def pytest_collection_finish(session: pytest.Session) -> None:
    """Import the simulator early if needed, so that the import does not use up a test's timeout."""
    if session.config.option.collectonly:
        return
    if any(
        item.get_closest_marker("explore") or "sim" in getattr(item, "fixturenames", ())
        for item in session.items
    ):
        import_module("effactor_interpreters.testing.explore_marker")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Collect the warnings of all runs, searches and sweeps of a test and of its fixtures."""
    with collect_remarks() as remarks:
        item.stash[_REMARKS] = remarks
        try:
            return (yield)
        finally:
            del item.stash[_REMARKS]  # pytest keeps the item, and remarks may hold whole runs


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef: pytest.FixtureDef[object]) -> Generator[None, object, object]:
    """Do not blame the first test of a shared fixture for a verdict that a later test reads."""
    __tracebackhide__ = True
    if fixturedef.scope == "function":
        return (yield)
    with without_complaints():
        return (yield)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Take over a test that asks for the simulator, so that pytest-asyncio does not run it."""
    if item.get_closest_marker("effactor_races") and not item.config.getoption("races"):
        pytest.skip("it repeats a race, which needs --races")
    if not isinstance(item, pytest.Function):
        return
    if not _asks_for_simulator(item):
        _note_ignored_mark(item)
        return
    from effactor_interpreters.testing.explore_marker import ExploredItem

    finding = Finding()
    explored = ExploredItem(item, finding)
    vars(item).update(setup=explored.set_up, runtest=explored.run)
    item.stash[_FINDING] = finding


def _note_ignored_mark(item: pytest.Function) -> None:
    """Say in the summary that a test is not simulated, if its module or class has the mark.

    Rejected: simulating such a test. Beside its async tests, a module often has plain tests that
    call `simulate`, `explore`, `crash_sweep`, `world.run` or `asyncio.run`, start a process, or use
    a global SQLite connection. We have tried it, and each of these fails.
    """
    for node, _mark in item.iter_markers_with_node("explore"):
        note = (
            f"{node.nodeid}: the plain def tests without sim were not simulated, because the "
            "mark explore of a module or class skips them; move @pytest.mark.explore to each test "
            "that you want to simulate"
        )
        item.stash[_FINDING] = Finding(notes=[note])


def _takes_our_sim(item: pytest.Function) -> bool:
    """Return whether the test uses effactor's `sim` fixture, not another fixture named `sim`."""
    if "sim" not in item.fixturenames:
        return False  # Return early, so that ordinary tests never depend on pytest's private names.
    from effactor_interpreters.testing.pytest_internals import module_of_fixture

    return module_of_fixture(item, "sim") == __name__


def _asks_for_simulator(item: pytest.Function) -> bool:
    """Return whether the test uses the `sim` fixture or the `explore` mark.

    Fail the test if it combines either of them with Hypothesis's `@given`.
    """
    takes_sim = _takes_our_sim(item)
    # A mark on the function always applies. A mark on its class or module applies only to async
    # tests.
    marked = any(mark.name == "explore" for mark in item.own_markers)
    is_async = iscoroutinefunction(item.obj)
    if getattr(item.obj, "is_hypothesis_test", False) and (takes_sim or marked):
        pytest.fail(
            "sim cannot be used together with @given; use world=worlds() from effactor.testing "
            "instead of sim",
            pytrace=False,
        )
    return takes_sim or marked or (is_async and item.get_closest_marker("explore") is not None)


@pytest.hookimpl(optionalhook=True, tryfirst=True)
def pytest_timeout_set_timer(item: pytest.Item, settings: TimeoutSettings) -> None:
    """Save the test's pytest-timeout settings, so that the plugin can manage the time limit."""
    item.stash[TIMEOUT_SETTINGS] = settings


# `trylast` makes this hook run after pytest-timeout has started its timer.
@pytest.hookimpl(wrapper=True, trylast=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, object, object]:
    """Wrap a test that may call the simulator itself, for example with `world.run`.

    Count how often each `sometimes` condition is true in its `world.run` calls. Also prevent the
    simulator from catching pytest-timeout's exception, and fail a test that has ignored a failed
    verdict or its world.
    """
    __tracebackhide__ = True
    remarks = item.stash.get(_REMARKS, Remarks())
    try:
        with collect_hits() as hits, _timeout_outside_of_runs(item):
            result = yield
        remarks.report_complaints()
    finally:
        remarks.complaints.clear()  # a plugin may run a failed test again
    if hits:
        item.stash.setdefault(_FINDING, Finding()).hits = dict(hits)
    return result


@contextmanager
def _timeout_outside_of_runs(item: pytest.Item) -> Generator[None]:
    """Make a timeout from pytest-timeout fail the whole test, even during a simulated run.

    If the test calls `explore` or `world.run`, the simulator would catch the timeout and blame the
    current schedule. So we raise `KeyboardInterrupt`, which the simulator never catches, and
    convert it back outside.
    """
    __tracebackhide__ = True
    settings = item.stash.get(TIMEOUT_SETTINGS, None)
    has_alarm = (
        settings is not None and settings.method == "signal" and current_thread() is main_thread()
    )
    time_out = signal.getsignal(signal.SIGALRM) if has_alarm else None
    if not callable(time_out):
        yield
        return

    timeouts: list[BaseException] = []

    def on_alarm(number: int, frame: FrameType | None) -> None:
        __tracebackhide__ = True
        try:
            time_out(number, frame)
        except pytest.fail.Exception as timeout:
            record = sys.modules.get("effactor_interpreters.simulation.world.record")
            if record is None or record.current_record.latest() is None:
                raise
            timeouts.append(timeout)
            raise KeyboardInterrupt from None

    signal.signal(signal.SIGALRM, on_alarm)
    try:
        yield
    except KeyboardInterrupt as interrupt:
        if timeouts:
            raise timeouts[0].with_traceback(interrupt.__traceback__) from None
        raise
    finally:
        if signal.getsignal(signal.SIGALRM) is on_alarm:
            signal.signal(signal.SIGALRM, time_out)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Attach the simulator's results to the test report, and hide the passwords in URLs."""
    report = yield
    is_outcome = call.when == "call" or (call.when == "setup" and not report.passed)
    remarks = item.stash.get(_REMARKS, None)
    if is_outcome and remarks is not None and any(remarks.warnings):
        notes = item.stash.setdefault(_FINDING, Finding()).notes
        notes += [f"{item.nodeid}: {warning}" for warning in remarks.warnings]
    finding = item.stash.get(_FINDING, None) if is_outcome else None
    if finding is not None and finding.story:
        report.sections.append(("effactor", finding.story))
    servers = item.stash.get(SERVER_OPTIONS, None)
    if servers is not None and servers.urls:
        report.longrepr = without_passwords(report.longrepr)
        report.sections = without_passwords(report.sections)
        finding = without_passwords(finding)
    if finding is not None:
        vars(report)["effactor_finding"] = asdict(finding)  # pytest-xdist sends only plain data
    return report


class FindingCollector:
    """Collects the simulator's findings from the test reports, and saves replay tokens.

    With pytest-xdist, the workers send their reports to the main process. Only that process has a
    collector, so only one process writes the token files.
    """

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._hits = Counter[str]()
        self._notes: list[str] = []
        # Keyed by test id, so that a test with several subtest reports is stored only once.
        self._findings: dict[str, Finding] = {}

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Record the finding attached to a test report, and update the saved replay tokens."""
        data = vars(report).get("effactor_finding")
        if data is None:
            return
        finding = finding_of(data)
        self._findings[report.nodeid] = finding
        self._notes += finding.notes
        if report.passed:
            self._hits.update(finding.hits)
        self._keep(report, finding)

    def _keep(self, report: pytest.TestReport, finding: Finding) -> None:
        if not finding.failed and not finding.fixed:
            return
        test_file = self._config.rootpath / report.nodeid.partition("::")[0]
        forget = self._config.getoption("effactor_forget_fixed")
        drop = finding.fixed if forget else []
        try:
            change(test_file, add=finding.failed, drop=drop)
        except OSError as error:
            self._notes.append(f"{report.nodeid}: its tokens cannot be saved: {error}")
            return
        self._notes += [f"{entry.test}: deleted the token {entry.shown}" for entry in drop]
        if finding.fixed and not forget:
            self._notes.append("to delete such tokens, run: pytest --effactor-forget-fixed")

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Fail the session if a `sometimes(...)` condition was never true in any test."""
        stopped = session.shouldstop or session.shouldfail
        never = [] if stopped else [name for name, count in self._hits.items() if not count]
        if never and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED
        reporter = self._config.pluginmanager.get_plugin("terminalreporter")
        if reporter is not None:
            for name in never:
                reporter.stats.setdefault("error", []).append(_never(name))

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """Print the tests' notes, and list the timers that were too long to fire in any run."""
        lines = [*dict.fromkeys(self._notes), *session_summary.out_of_reach(self._findings)]
        if lines:
            terminalreporter.section("effactor", yellow=True)
            for line in lines:
                terminalreporter.write_line(line, yellow=True)


def _never(name: str) -> pytest.TestReport:
    said = (
        f"{name!r} must happen sometimes, but it did not happen in any schedule of this session; "
        "the tests may miss this case, or need more schedules (None counts as false)"
    )
    return pytest.TestReport(
        nodeid=f"effactor: never {name!r}",
        location=("", None, f"the session: never {name!r}"),
        keywords={},
        outcome="failed",
        longrepr=said,
        when="teardown",
    )
