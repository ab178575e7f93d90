"""The plugin's hooks: they run tests in the simulator, report the findings, and save tokens.

pytest calls them for each test, also in projects that do not use effactor. So they import the rest
of effactor only when a test needs it: see the invariants in `plugin`.
"""

import signal
import sys
from collections import Counter
from collections.abc import Generator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import asdict
from importlib import import_module
from threading import current_thread, main_thread
from types import FrameType, ModuleType
from typing import TYPE_CHECKING, Final

import pytest

from effactor_interpreters.current_test import Remarks, collect_remarks, without_complaints
from effactor_interpreters.testing import session_summary
from effactor_interpreters.testing.options import (
    TimeoutSettings,
    add_races_option,
    has_unknown_races,
    ini_settings,
    races_urls,
)
from effactor_interpreters.testing.regressions import change
from effactor_interpreters.testing.selection import is_selection
from effactor_interpreters.testing.server_options import without_passwords
from effactor_interpreters.testing.session_summary import Finding, collect_counts, finding_of
from effactor_interpreters.testing.sim_fixture import (
    asks_for_simulator,
    has_own_mark,
    is_our_mark,
    our_marks,
    takes_our_sim,
)
from effactor_interpreters.testing.stash_keys import (
    SERVER_OPTIONS,
    SILENCED_STDOUT,
    TIMEOUT_SETTINGS,
)
from effactor_interpreters.testing.terminal import terminal_of

if TYPE_CHECKING:
    from importlib.machinery import ModuleSpec
    from pdb import Pdb


_FINDING = pytest.StashKey[Finding]()
_REMARKS = pytest.StashKey[Remarks]()


@pytest.hookimpl(wrapper=True)
def pytest_load_initial_conftests(
    early_config: pytest.Config, parser: pytest.Parser, args: list[str]
) -> Generator[None, object, object]:
    """Prepare `--races` before a `conftest.py` connects to SQLite, and then register the option."""
    PlainImports.install(early_config)  # before a `conftest.py` imports effactor
    if not has_unknown_races(parser, args):
        result = yield
        add_races_option(parser, args)  # for `--help`
        return result
    from effactor_interpreters.testing.races.start import before_conftests, detach_paths

    preparations = ExitStack()
    early_config.add_cleanup(preparations.close)
    before_conftests(early_config, args, preparations)
    result = yield
    if add_races_option(parser, args):
        detach_paths(args)
    else:
        preparations.close()  # the option belongs to a `conftest.py`
    return result


@pytest.hookimpl(wrapper=True)
def pytest_cmdline_main(config: pytest.Config) -> Generator[None, object, object]:
    """Keep pytest-xdist from starting workers for `--races`."""
    if races_urls(config):
        from effactor_interpreters.testing.races.start import without_workers

        without_workers(config)
    return (yield)


def pytest_configure(config: pytest.Config) -> None:
    """Register the `--races` plugin, and the collector of test findings."""
    if races_urls(config) and not config.option.help:
        from effactor_interpreters.testing.races.session import RaceSession

        config.pluginmanager.register(RaceSession(config), "effactor-races")
    ini_settings(config)  # report invalid settings before any test runs
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(FindingCollector(config), "effactor-findings")


def pytest_collection_finish(session: pytest.Session) -> None:
    """Import the simulator early if needed, so that the import does not use up a test's timeout."""
    if session.config.option.collectonly:
        return
    if any(our_marks(item) or takes_our_sim(item) for item in session.items):
        import_module("effactor_interpreters.testing.explore_marker")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Collect the warnings of all runs, searches and sweeps of a test and of its fixtures."""
    with collect_remarks() as remarks:
        remarks.terminal = terminal_of(item, is_explored=False)
        item.stash[_REMARKS] = remarks
        try:
            return (yield)
        finally:
            # pytest keeps the item, and remarks may hold whole runs. They are gone already if
            # another plugin has called this hook again from within, to repeat the test.
            if _REMARKS in item.stash:
                del item.stash[_REMARKS]


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef: pytest.FixtureDef[object]) -> Generator[None, object, object]:
    """Do not blame the first test of a shared fixture for a verdict that a later test reads."""
    __tracebackhide__ = True
    if fixturedef.scope == "function":
        return (yield)
    # `closing` keeps the fixture's exception away from `contextmanager`, which would assign to its
    # `__traceback__`, and thereby replace an exception that is a frozen dataclass with another:
    # https://github.com/python/cpython/blob/v3.14.8/Lib/contextlib.py
    with closing(ExitStack()) as stack:
        stack.enter_context(without_complaints())
        return (yield)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Take over a test that asks for the simulator, so that pytest-asyncio does not run it."""
    if not isinstance(item, pytest.Function):
        return
    if not asks_for_simulator(item):
        _note_ignored_mark(item)
        return
    _refuse_hypothesis(item)
    from effactor_interpreters.testing.explore_marker import ExploredItem

    finding = Finding()
    explored = ExploredItem(item, finding)
    vars(item).update(setup=explored.set_up, runtest=explored.run)
    item.stash[_FINDING] = finding
    item.stash.get(_REMARKS, Remarks()).terminal = terminal_of(item, is_explored=True)


def _note_ignored_mark(item: pytest.Function) -> None:
    """Say in the summary that a test is not simulated, if its module or class has the mark.

    Rejected: simulating such a test. Beside its async tests, a module often has plain tests that
    call `simulate`, `explore`, `crash_sweep`, `world.run` or `asyncio.run`, start a process, or use
    a global SQLite connection. We have tried it, and each of these fails.
    """
    for node, mark in item.iter_markers_with_node("explore"):
        if not is_our_mark(mark, item.config):
            continue
        note = (
            f"{node.nodeid}: the plain def tests without sim were not simulated, because the "
            "mark explore of a module or class skips them; move @pytest.mark.explore to each test "
            "that you want to simulate"
        )
        item.stash[_FINDING] = Finding(notes=[note])


def _refuse_hypothesis(item: pytest.Function) -> None:
    """Fail a test that combines Hypothesis's `@given` with the fixture `sim` or its own mark."""
    is_given = getattr(item.obj, "is_hypothesis_test", False)
    if is_given and (takes_our_sim(item) or has_own_mark(item)):
        pytest.fail(
            "sim cannot be used together with @given; use world=worlds() from effactor.testing "
            "instead of sim",
            pytrace=False,
        )


@pytest.hookimpl(optionalhook=True, tryfirst=True)
def pytest_timeout_set_timer(item: pytest.Item, settings: TimeoutSettings) -> None:
    """Save the test's pytest-timeout settings, so that the plugin can manage the time limit."""
    item.stash[TIMEOUT_SETTINGS] = settings


# `trylast` makes this hook run after pytest-timeout has started its timer.
@pytest.hookimpl(wrapper=True, trylast=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, object, object]:
    """Wrap a test that may call the simulator itself, for example with `world.run`.

    Count the schedules of its `world.run` calls, and how often each `sometimes` condition is true
    in them. Also prevent the simulator from catching pytest-timeout's exception, and fail a test
    that has ignored a failed verdict or its world.
    """
    __tracebackhide__ = True
    remarks = item.stash.get(_REMARKS, Remarks())
    try:
        with collect_counts() as counts, _timeout_outside_of_runs(item):
            result = yield
        remarks.report_complaints()
    finally:
        remarks.complaints.clear()  # a plugin may run a failed test again
    if counts.hits:
        item.stash.setdefault(_FINDING, Finding()).hits = dict(counts.hits)
    if counts.schedules:
        item.stash.setdefault(_FINDING, Finding()).schedules = counts.schedules
    return result


def pytest_enter_pdb(config: pytest.Config, pdb: "Pdb") -> None:  # noqa: UP037 - pluggy reads it
    """Make the prompt visible during a search. pytest does that only if it captures output."""
    stdout = config.stash.get(SILENCED_STDOUT, None)
    if stdout is not None and config.getoption("capture", "no") == "no":
        sys.stdout = stdout
        pdb.stdout = stdout


@contextmanager
def _timeout_outside_of_runs(item: pytest.Item) -> Generator[None]:
    """Make a timeout from pytest-timeout fail the whole test, even during a simulated run.

    If the test calls `explore` or `world.run`, the simulator would catch the timeout and blame the
    current schedule. So we raise `KeyboardInterrupt`, which the simulator never catches, and
    convert it back outside.

    A session that has not imported effactor keeps its signal handler, because a test may check the
    handler, or count the calls of `signal.signal`.
    """
    __tracebackhide__ = True
    settings = item.stash.get(TIMEOUT_SETTINGS, None)
    has_alarm = (
        "effactor" in sys.modules
        and settings is not None
        and settings.method == "signal"
        and current_thread() is main_thread()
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
    if is_outcome and remarks is not None and (any(remarks.warnings) or remarks.warnings.refuted):
        item.stash.setdefault(_FINDING, Finding()).add_warnings(item.nodeid, remarks.warnings)
    finding = item.stash.get(_FINDING, None) if is_outcome else None
    if finding is not None and finding.story:
        report.sections.append(("effactor", finding.story))
    if finding is not None and finding.unused_fakes and report.failed:
        # That may be why the test has failed, even if other tests use the same fakes.
        text = "\n".join(finding.unused_fakes.values())
        report.sections.append(("effactor: fakes that this test has not reached", text))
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
        self._has_skipped = False
        # Keyed by test id, so that a test with several subtest reports is stored only once.
        self._findings: dict[str, Finding] = {}
        self._passed_searches: dict[str, Finding] = {}

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        self._has_skipped |= report.skipped

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Record the finding attached to a test report, and update the saved replay tokens."""
        self._has_skipped |= report.skipped
        data = vars(report).get("effactor_finding")
        if data is None:
            return
        finding = finding_of(data)
        self._findings[report.nodeid] = finding
        self._notes += finding.notes
        if report.passed:
            self._hits.update(finding.hits)
        if report.passed and finding.schedules:
            self._passed_searches[report.nodeid] = finding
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
        """Name the fakes that no test has used, and fail if a `sometimes` was never true."""
        unused = session_summary.unused_fakes(self._findings)
        # A test that has failed, was skipped or was not selected might have used them.
        have_all_passed = session.exitstatus == pytest.ExitCode.OK and not self._has_skipped
        if unused and have_all_passed and not is_selection(session):
            self._notes += unused
        stopped = session.shouldstop or session.shouldfail
        never = [] if stopped else [name for name, count in self._hits.items() if not count]
        if never and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED
        reporter = self._config.pluginmanager.get_plugin("terminalreporter")
        if reporter is not None:
            for name in never:
                reporter.stats.setdefault("error", []).append(_never(name))

    # pluggy evaluates the annotations of a hook, and pytest has this name only from 8.4 on.
    def pytest_terminal_summary(self, terminalreporter: "pytest.TerminalReporter") -> None:  # noqa: UP037
        """Print the number of schedules, the tests' notes, and the timers that never fired."""
        self._show_schedules(terminalreporter)
        lines = [*dict.fromkeys(self._notes), *session_summary.out_of_reach(self._findings)]
        if lines:
            terminalreporter.section("effactor", yellow=True)
            for line in lines:
                terminalreporter.write_line(line, yellow=True)

    def _show_schedules(self, reporter: pytest.TerminalReporter) -> None:
        """Print one line for all simulated tests that have passed, and with `-v` one for each."""
        searches = self._passed_searches
        verbosity = self._config.get_verbosity()
        if not searches or verbosity < -1:  # with `-qq`, pytest prints no count of tests either
            return
        tests = "1 simulated test" if len(searches) == 1 else f"{len(searches):,} simulated tests"
        schedules = session_summary.describe_schedules(searches.values())
        reporter.write_sep("-", f"effactor: {tests} passed in {schedules}")
        if verbosity > 0:
            for test in sorted(searches):  # with pytest-xdist, the tests end in any order
                schedules = session_summary.describe_schedules([searches[test]])
                reporter.write_line(f"{test}: {schedules}")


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


# ------------------------------------------------------------ plain imports
#
# `PlainImports`: keeps pytest from rewriting the `assert` statements of effactor itself.
#
# pytest rewrites each module of a package that has a plugin. It then ignores the bytecode that the
# installer has compiled, so the first simulated test in a new environment waits for seconds while
# pytest parses 400 modules. Its own cache is also slower to read than Python's.
#
# pytest's way out is a word in the docstring of each module, which it finds only after it has
# parsed that module. So we need this finder until a plugin can exempt a whole package:
# https://docs.pytest.org/en/stable/how-to/writing_plugins.html#assertion-rewriting

_OUR_MODULES: Final = ("effactor.", "effactor_interpreters.")


class PlainImports:
    """A finder for `sys.meta_path` that passes our modules to all finders but pytest's."""

    @classmethod
    def install(cls, config: pytest.Config) -> None:
        finder = cls()
        sys.meta_path.insert(0, finder)
        config.add_cleanup(finder._uninstall)

    def _uninstall(self) -> None:
        with suppress(ValueError):  # a test may have replaced the list
            sys.meta_path.remove(self)

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None, /
    ) -> ModuleSpec | None:
        if not name.startswith(_OUR_MODULES):
            return None
        # Those before us have had their turn.
        for finder in sys.meta_path[sys.meta_path.index(self) + 1 :]:
            is_of_pytest = type(finder).__module__.startswith("_pytest.")
            if not is_of_pytest and (spec := finder.find_spec(name, path, target)) is not None:
                return spec
        return None
