"""Run one test in the simulator: replay its kept tokens, explore schedules, report a failure."""

from __future__ import annotations

import logging
import os
import pickle
import re
import shlex
import sys
from contextlib import contextmanager, nullcontext, redirect_stdout
from dataclasses import replace
from io import StringIO
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final

import pytest
from typing_extensions import override

from effactor.errors import BadToken, EffactorError, EscapedEffect, NonDeterminism, Violation
from effactor_interpreters.simulation.choices.conditions import CALM, conditions_of
from effactor_interpreters.simulation.choices.token import Recording, decode
from effactor_interpreters.simulation.exploration.explore import Failure, explore, failure_of
from effactor_interpreters.simulation.exploration.replay import replay
from effactor_interpreters.simulation.sandbox.guard import is_machinery
from effactor_interpreters.simulation.scenario.arguments import scenario_name
from effactor_interpreters.simulation.scenario.run import MAX_STEPS
from effactor_interpreters.simulation.shrinking.shrink import same_finding
from effactor_interpreters.simulation.strategies import strategy_of
from effactor_interpreters.testing.options import settings_of
from effactor_interpreters.testing.regressions import Entry, kept
from effactor_interpreters.testing.scenarios import AsyncFixtures, make_shared, renew, scenario_of
from effactor_interpreters.testing.session_summary import Finding, Progress

if TYPE_CHECKING:
    from collections.abc import Generator

    from effactor_interpreters.testing.scenarios import TestScenario

_SUITE_WIDE: Final = frozenset({"sometimes", "reachable"})
"""Properties that one test of the suite is to fulfil, and not each."""


def set_up(item: pytest.Function) -> None:
    """Set a test up that is to run in many schedules."""
    plugins = item.config.pluginmanager
    if not plugins.has_plugin("effactor-async-fixtures"):
        plugins.register(AsyncFixtures(), "effactor-async-fixtures")
    vars(item).setdefault("_explicit_tearDown", None)  # pytest has it for tests of unittest
    make_shared(item)


def run_test(item: pytest.Function, finding: Finding, *, asked: bool) -> None:
    """Run a test in many schedules. If one fails, raise what the test raised in it.

    Args:
        asked: Whether the test itself asks for it. Else one that the simulator cannot run is
            run as if there were no simulator.
    """
    __tracebackhide__ = True  # a deadlock has no lines of the user's
    callspec = getattr(item, "callspec", None)
    if not asked and callspec is not None and callspec.params.get("anyio_backend") == "trio":
        _run_live(item)
        return
    settings, jobs_asked = settings_of(item)
    scenario = scenario_of(item)
    token = item.config.getoption("effactor_replay")
    if token is not None:
        _replay(item, scenario, str(token), settings, finding)
        return
    test = name_of(item)
    with _quiet(item):
        for entry in _kept(item, test, finding):
            failure = _again(scenario, entry, settings, finding, f"{item.path.name}::{test}")
            if failure is not None:
                break
        else:
            failure = _explore(item, scenario, settings, finding, jobs_asked=jobs_asked)
    if failure is None:
        return
    is_finding = _is_finding(failure.error)
    why = "" if asked or not is_finding else _not_simulated(failure)
    if why:
        finding.notes.append(
            f"{item.nodeid}: not explored, but run outside of the simulator: {why}"
        )
        _run_live(item)
        return
    if is_finding and not item.get_closest_marker("xfail"):
        finding.failed.append(Entry(failure.token, test, _said(failure.error)))
    _fail(item, scenario, failure, settings, finding)


def _not_simulated(failure: Failure) -> str:
    """Say why a failure is none of an order of events, and perhaps one of the simulator alone.

    Returns:
        The reason; empty if the failure is to be told.
    """
    error: BaseException | None = failure.error
    while error is not None:
        if isinstance(error, EscapedEffect):
            return f"{error.call} at {error.site}"
        # asyncio says so of what a fixture of wider scope has made in a live loop.
        if "different event loop" in str(error) or "different loop" in str(error):
            return _said(error)
        error = error.__cause__ or error.__context__
    if failure.deviations or failure.faults or isinstance(failure.error, EffactorError):
        return ""
    return f"it also fails in the default order of asyncio: {_said(failure.error)}"


def _run_live(item: pytest.Function) -> None:
    """Run a test as pytest does without this plugin."""
    vars(item).pop("setup")
    vars(item).pop("runtest")
    renew(item)
    item.setup()
    item.runtest()


def _kept(item: pytest.Function, test: str, finding: Finding) -> list[Entry]:
    try:
        return kept(item.path, test)
    except OSError as error:
        finding.notes.append(
            f"{item.path.name}: the saved tokens cannot be read and were not replayed: {error}; "
            "restore or delete the file"
        )
        return []


def _said(error: BaseException) -> str:
    """Say in one line what went wrong, in the same words each time."""
    first = next(iter(str(error).splitlines()), "")
    return re.sub(r"\b0x[0-9a-f]+", "0x...", f"{type(error).__name__}: {first}")


def name_of(item: pytest.Item) -> str:
    """Name a test within its file."""
    return item.nodeid.partition("::")[2] or item.name


def _explore(
    item: pytest.Function,
    scenario: TestScenario,
    settings: dict[str, Any],
    finding: Finding,
    *,
    jobs_asked: bool,
) -> Failure | None:
    if settings.get("jobs", 1) != 1 and not jobs_asked:
        why = _alone(scenario, settings)
        if why:
            finding.notes.append(f"{item.nodeid}: explored in one process: {why}")
            settings = {**settings, "jobs": 1}
    progress = _progress(item, settings)
    why = ""
    try:
        verdict = explore(scenario, progress=progress, **settings)
    except (TypeError, ValueError) as error:
        # About the arguments: what the test itself raises is in the verdict.
        why = f"pytest.mark.explore: {error}"
        verdict = None
    finally:
        if progress is not None:
            progress.end()
    if verdict is None:
        pytest.fail(why, pytrace=False)
    finding.notes += [
        f"{item.nodeid}: {name!r} is undecided in {count:,} of {verdict.runs:,} schedules"
        for name, count in verdict.unknown.items()
    ]
    never = [kind for kind, count in verdict.injected.items() if not count]
    if verdict.ok and never:
        finding.notes.append(
            f"{item.nodeid}: these faults never happened in {verdict.runs:,} schedules, so they "
            f"are not tested: {', '.join(never)}"
        )
    failure = verdict.failure
    if failure is not None:
        missed = failure.error
        if not isinstance(missed, Violation) or missed.kind not in _SUITE_WIDE:
            return failure
    finding.hits = dict(verdict.hits)
    return None


def _alone(scenario: TestScenario, settings: dict[str, Any]) -> str:
    """Say why several processes cannot explore this test; empty if they can."""
    strategy = settings.get("strategy", "portfolio")
    if not hasattr(strategy_of("explore", strategy, 0), "independent"):
        return f"the strategy {strategy!r} derives each schedule from the previous one"
    try:
        pickle.dumps(scenario)
    except Exception as error:  # pickle raises errors of many classes
        return f"{type(error).__name__}: {error}"
    return ""


def _progress(item: pytest.Function, settings: dict[str, Any]) -> Progress | None:
    reporter = item.config.pluginmanager.get_plugin("terminalreporter")
    if reporter is None or item.config.get_verbosity() < 0:
        return None

    capturing = item.config.pluginmanager.get_plugin("capturemanager")

    def write(text: str) -> None:
        output = sys.stdout
        with capturing.global_and_fixture_disabled() if capturing else nullcontext():
            reporter.write(text, flush=True)
        sys.stdout = output  # it may be redirected, which the line above undoes

    live = bool(getattr(reporter, "isatty", False))
    return Progress(write, item.name, settings["schedules"], live=live)


def _replay(
    item: pytest.Function,
    scenario: TestScenario,
    token: str,
    settings: dict[str, Any],
    finding: Finding,
) -> None:
    try:
        run = replay(scenario, token, max_steps=settings.get("max_steps", MAX_STEPS))
    except BadToken as error:
        why = f"--effactor-replay: {error}"
    else:
        if run.error is None:
            finding.notes.append(f"{item.nodeid}: no failure in the schedule of {token}")
        else:
            _raise(item, replace(failure_of(run, scenario), token=token), run.error, finding)
        return
    pytest.fail(why, pytrace=False)


def _again(
    scenario: TestScenario, entry: Entry, settings: dict[str, Any], finding: Finding, test: str
) -> Failure | None:
    """Run a kept token; return its failure, or note what is to be said of it."""
    where = f"{test}: the saved token {entry.shown}"
    try:
        recording = decode(entry.token, scenario_name(scenario))
        steps = settings.get("max_steps", MAX_STEPS)
        run = replay(scenario, entry.token, mode="guided", max_steps=steps)
    except BadToken as error:
        finding.notes.append(f"{where} cannot be replayed: {error.reason}")
        finding.fixed.append(entry)
        return None
    if outdated := _outdated(recording, settings):
        finding.notes.append(f"{where} {outdated}")
        finding.fixed.append(entry)
        return None
    if run.error is not None and not isinstance(run.error, NonDeterminism):
        return failure_of(run, scenario)
    finding.fixed.append(entry)
    if lost := run.misaligned:
        count = len(recording.script.deviations) + len(recording.script.faults)
        finding.notes.append(
            f"{where} DOES NOT MATCH THE CHANGED CODE: {lost} of its {count} deviations and faults "
            "could not be replayed. The rest passes, but the failure may still exist"
        )
    else:
        finding.notes.append(f"{where} no longer causes a failure")
    return None


def _outdated(recording: Recording, settings: dict[str, Any]) -> str:
    """Say what a token has that the test's present conditions exclude."""
    for name in ("order", "max_delay", "delivery"):
        had, asked = getattr(recording.conditions, name), settings.get(name, getattr(CALM, name))
        # A failure is told with a smaller delay than the search had, if it needs none.
        if had > asked if name == "max_delay" else had != asked:
            return f"was recorded with {name}={had!r}, but the test now uses {asked!r}"
    conditions = conditions_of(
        "explore",
        settings.get("faults"),
        "fifo",
        lossy=settings.get("lossy", False),
        duplicating=settings.get("duplicating", False),
    )
    for fault in recording.script.faults:
        if fault.kind != "heal" and fault.kind not in conditions.kinds:
            return f"contains the fault {fault.kind}, which the test does not allow any more"
    return ""


def _is_finding(error: BaseException) -> bool:
    """Tell a failure from `pytest.skip` and `pytest.xfail`."""
    return not isinstance(error, pytest.skip.Exception | pytest.xfail.Exception)


def _fail(
    item: pytest.Function,
    scenario: TestScenario,
    failure: Failure,
    settings: dict[str, Any],
    finding: Finding,
) -> None:
    """Run the failing schedule once more, this time with its output, and raise its error."""
    __tracebackhide__ = True
    error = failure.error
    if _is_finding(error):
        again = replay(scenario, failure.token, max_steps=settings.get("max_steps", MAX_STEPS))
        if same_finding(again.error, error):
            assert again.error is not None
            error = again.error
        else:
            ended = "passed" if again.error is None else f"raised {again.error!r}"
            finding.notes.append(
                f"{item.nodeid}: the failing schedule {ended} when it was replayed, so the test is "
                "not deterministic; it may share state between schedules"
            )
    _raise(item, failure, error, finding)


def _raise(item: pytest.Function, failure: Failure, error: BaseException, finding: Finding) -> None:
    __tracebackhide__ = True
    if _is_finding(error):
        finding.story = _story(item, failure)
    raise error.with_traceback(_of_users(error.__traceback__))


def _story(item: pytest.Function, failure: Failure) -> str:
    """Tell the failure, with the command that replays it in place of the call."""
    path = os.path.relpath(item.path, item.config.invocation_params.dir)
    test = shlex.quote(f"{path}::{name_of(item)}")
    command = f"  replay:  pytest {test} --effactor-replay={failure.token}"
    writer = item.config.get_terminal_writer()
    told = failure.explain(writer.fullwidth if writer.hasmarkup else None)
    text, count = re.subn(r"^  replay:.*$", lambda _: command, told, count=1, flags=re.MULTILINE)
    found, gap, story = (text if count else f"{text}\n{command}").partition("\n\n")
    return writer.markup(found, red=True) + gap + story


def _of_users(traceback: TracebackType | None) -> TracebackType | None:
    """Leave the frames of the machinery out, but for those before the test."""
    frames: list[TracebackType] = []
    while traceback is not None:
        if not is_machinery(traceback.tb_frame.f_code.co_filename):
            frames.append(traceback)
        traceback = traceback.tb_next
    kept: TracebackType | None = None
    for one in reversed(frames):
        kept = TracebackType(kept, one.tb_frame, one.tb_lasti, one.tb_lineno)
    return kept


@contextmanager
def _quiet(item: pytest.Function) -> Generator[None]:
    """Keep what thousands of schedules print and log out of the report.

    A test that looks at its own log gets it, of one schedule at a time.
    """
    level = logging.root.manager.disable
    if "caplog" not in item.fixturenames:
        logging.disable(sys.maxsize)
    try:
        with redirect_stdout(_Nowhere()):
            yield
    finally:
        logging.disable(level)
        reported = item.config.pluginmanager.get_plugin("logging-plugin")
        if reported is not None:
            reported.report_handler.reset()


class _Nowhere(StringIO):
    """Keeps nothing of what is written."""

    @override
    def write(self, text: str, /) -> int:
        return len(text)
