"""Run one test in the simulator: replay its saved tokens, explore schedules, report a failure."""

import logging
import math
import os
import re
import shlex
import sys
from collections.abc import Generator, Iterator
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import replace
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Literal, NoReturn
from zlib import crc32

import pytest

from effactor._internal.arguments import to_seconds
from effactor._internal.context_managers import contextmanager
from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import text_for_report
from effactor._internal.shown_errors import cause_or_context, notes_of
from effactor_interpreters.fibers.diagnosis.user_code import is_stdlib_or_effactor
from effactor_interpreters.simulation.choices.conditions import (
    DEFAULT_CONDITIONS,
    Conditions,
    checked_latency,
)
from effactor_interpreters.simulation.choices.servers import real_servers
from effactor_interpreters.simulation.choices.token import Recording, decode, is_of_later_release
from effactor_interpreters.simulation.errors import BadToken, NonDeterminism, Violation
from effactor_interpreters.simulation.exploration.announcing import shown_analysis
from effactor_interpreters.simulation.exploration.explore import (
    SearchRequest,
    SimulationFailure,
    Verdict,
    checked_request,
    explore,
    failure_of,
    failure_with_racers,
    run_search,
)
from effactor_interpreters.simulation.exploration.processes import why_one_process
from effactor_interpreters.simulation.exploration.replay import replay_checked
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.reports.explain import text_report
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import (
    as_test,
    check_count,
    scenario_name,
)
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, SimulatedRun
from effactor_interpreters.simulation.shrinking.shrink import same_finding
from effactor_interpreters.testing.options import folder_of_pages, settings_of
from effactor_interpreters.testing.regressions import SavedToken, saved_tokens
from effactor_interpreters.testing.scenarios import scenario_of
from effactor_interpreters.testing.server_options import ServerOptions, without_passwords
from effactor_interpreters.testing.session_summary import Finding, ProgressLine
from effactor_interpreters.testing.stash_keys import SILENCED_STDOUT
from effactor_interpreters.testing.terminal import uncaptured
from effactor_interpreters.testing.time_limit import TimeLimit

if TYPE_CHECKING:
    from effactor_interpreters.testing.shared_loops import SharedLoopWatch


_NULL_STREAM: Final = os.fdopen(
    os.open(os.devnull, os.O_WRONLY), "w", encoding="utf-8", closefd=False
)
"""A stream that discards output. It is never closed, because a logging handler may keep a reference
to it.
"""

_WRONG_LOOP_MESSAGE: Final = re.compile("different loop|await wasn't used with future")
"""Matches the errors that asyncio raises when tasks await a future from a different event loop."""


class ItemSearch:
    """Searches for a schedule under which one test fails, and reports the result to pytest."""

    def __init__(
        self,
        item: pytest.Function,
        finding: Finding,
        servers: ServerOptions,
        watch: SharedLoopWatch,
    ) -> None:
        self._item = item
        self._finding = finding
        self._servers = servers
        self._watch = watch
        self._settings = settings_of(item)
        self._steps: int = self._settings.get("max_steps", MAX_STEPS)
        self._scenario = scenario_of(item)
        self._limit = TimeLimit(item)
        # The first failure that the search has found. We keep it in an attribute, so that we can
        # still report it if the time limit interrupts the search afterwards.
        self._failure: SimulationFailure | None = None
        self._page: Path | None = None
        # Whether the test has already run once. If so, a replay skips its warm-up run, which would
        # print the test's output twice.
        self._is_warm = False

    def run(self) -> None:
        """Run the test under many schedules. If a run fails, raise that run's exception."""
        # Hide this frame. A deadlock's traceback has no user code, so pytest would otherwise show
        # this method as the location of the error.
        __tracebackhide__ = True
        item = self._item
        replayed_error = None
        with self._limit.enforced(), self._watch.watching():
            with _quiet(item):
                self._search()
                self._write_page()
            if self._failure is not None and not self._limit.has_expired:
                replayed_error = self._fail_again(self._failure)
        failure = self._failure
        if failure is None:
            if self._limit.has_expired:
                self._report_expiry()
            return
        if _is_finding(failure.error) and not item.get_closest_marker("xfail"):
            self._finding.failed.append(
                SavedToken(failure.token, name_of(item), _error_summary(failure.error))
            )
        self._raise(failure, failure.error if replayed_error is None else replayed_error)

    def replay_token(self, token: str) -> None:
        """Run the test under the schedule that *token* encodes, and raise any exception from it."""
        __tracebackhide__ = True
        with self._limit.enforced(), self._watch.watching():
            try:
                run = self._replay(token)
            except BadToken as error:
                raise pytest.fail.Exception(f"--effactor-replay: {error}", pytrace=False) from None
            if run.error is not None:
                self._failure = replace(failure_of(run, self._scenario), token=token)
        if self._failure is not None:
            self._raise(self._failure, self._failure.error)
        if self._limit.has_expired:
            self._time_out()
        self._finding.notes.append(f"{self._item.nodeid}: no failure in the schedule of {token}")

    def _search(self) -> None:
        """Replay the saved tokens, then try new schedules.

        Store the first failure in `_failure`.
        """
        __tracebackhide__ = True
        failure = next(filter(None, map(self._replay_saved, self._kept())), None) or self._explore()
        if failure is not None:
            self._refuse_shared_loop(failure)
            self._failure = failure

    def _use_of_shared_loop(self, failure: SimulationFailure) -> str:
        """Describe how the test used a shared fixture's real event loop; "" if it did not."""
        if self._watch.use or not self._watch.fixtures:
            return self._watch.use
        errors = (error for error in _chain(failure.error) if isinstance(error, RuntimeError))
        if any(_WRONG_LOOP_MESSAGE.search(str(error)) for error in errors):
            return "it waits for a task or a future"
        return ""

    def _refuse_shared_loop(self, failure: SimulationFailure) -> None:
        """Fail with an explanation if the test used the real event loop of a shared fixture.

        In that case the schedule is not at fault, so no replay token is reported.
        """
        if use := self._use_of_shared_loop(failure):
            pytest.fail(
                "the test uses a task or a connection of a shared async fixture "
                f"({', '.join(self._watch.fixtures)}), whose event loop does not run in a "
                f"simulation: {use}; give that fixture the scope 'function', or name its server in "
                "servers=",
                pytrace=False,
            )

    def _report_expiry(self) -> None:
        """Handle a search that hit the time limit without finding a failure.

        Fail the test if no run completed, or if the interrupted run seems to hang. Otherwise, only
        add a note to the summary.
        """
        __tracebackhide__ = True
        limit = self._limit
        if limit.is_stuck or not limit.runs:
            self._time_out()
        self._note_limit(limit.runs)

    def _time_out(self) -> NoReturn:
        __tracebackhide__ = True
        pytest.fail(
            f"Timeout (>{self._limit.seconds:g}s) from pytest-timeout: the test was interrupted in "
            f"the simulator after {self._limit.runs:,} complete runs; raise the limit, or look for "
            "code that loops or blocks without an await",
            pytrace=False,
        )

    def _note_limit(self, runs: int) -> None:
        self._finding.notes.append(
            f"{self._item.nodeid}: the limit of pytest-timeout ended the search after {runs:,} of "
            f"{self._settings['schedules']:,} schedules"
        )

    def _replay(
        self, token: str, mode: Literal["strict", "guided"] = "strict"
    ) -> SimulatedRun[Any]:
        scenario = as_test("replay", self._scenario)
        check_count("replay", "max_steps", self._steps)
        servers = real_servers("replay", self._servers.urls, self._servers.reset)
        run = replay_checked(scenario, token, mode, self._steps, servers, is_warm=self._is_warm)
        self._is_warm = True
        self._limit.check()
        return run

    def _allowed_trials(self, run: SimulatedRun[Any]) -> Trials:
        """Return a `Trials` object for repeating *run* with the test's `order` and `max_delay`.

        *run* itself used the `order` and `max_delay` of a saved replay token. Those settings might
        allow fewer schedules than the test's settings do.
        """
        order = self._settings.get("order", DEFAULT_CONDITIONS.order)
        max_delay = to_seconds(self._settings.get("max_delay", DEFAULT_CONDITIONS.max_delay))
        conditions = replace(run.recorded.conditions, order=order, max_delay=max_delay)
        return Trials(as_test("replay", self._scenario), run.seed, self._steps, conditions)

    def _kept(self) -> list[SavedToken]:
        try:
            return saved_tokens(self._item.path, name_of(self._item))
        except OSError as error:
            self._finding.notes.append(
                f"{self._item.path.name}: the saved tokens cannot be read and were not replayed: "
                f"{error}; restore or delete the file"
            )
            return []

    def _explore(self) -> SimulationFailure | None:
        __tracebackhide__ = True
        arguments = dict(self._settings)
        is_limited = _exceeds(arguments.get("time_limit"), self._limit.search_seconds)
        if is_limited:
            arguments["time_limit"] = self._limit.search_seconds
        line = _progress(self._item, arguments)

        def progress(runs: int, steps: int) -> None:
            self._limit.count_runs(runs)
            if line is not None:
                line(runs, steps)

        try:
            verdict = run_search(self._request(arguments), progress)
        except ChildProcessError as error:
            raise pytest.fail.Exception(str(error), pytrace=False) from None
        except (TypeError, ValueError) as error:
            # `_request` raises these errors for invalid arguments, which we report as a mistake in
            # the test's mark. But the arguments were fine if a run has already finished. And an
            # error with a note comes from the user's `reset` function. Re-raise in both cases.
            if self._limit.runs or notes_of(error):
                raise
            raise pytest.fail.Exception(f"pytest.mark.explore: {error}", pytrace=False) from None
        finally:
            if line is not None:
                line.end()
        self._is_warm = True
        is_cut_short = verdict.runs < arguments["schedules"] and not verdict.exhausted
        if is_limited and verdict.ok and is_cut_short and self._limit.is_search_time_spent:
            self._note_limit(verdict.runs)
        return self._failure_in(verdict)

    def _request(self, arguments: dict[str, Any]) -> SearchRequest:
        """Check the test's *arguments* for `explore`, and add the defaults of that function."""
        parameters = signature(explore).parameters
        given = {name: parameter.default for name, parameter in parameters.items()} | arguments
        conditions = Conditions(
            given["delivery"],
            given["faults"],
            given["jitter"],
            given["order"],
            to_seconds(given["max_delay"]),
            real_servers("explore", self._servers.urls, self._servers.reset),
            checked_latency("explore", given["latency"]),
        )
        request = checked_request(
            "explore",
            self._scenario,
            conditions,
            schedules=given["schedules"],
            seed=given["seed"],
            strategy=given["strategy"],
            max_steps=given["max_steps"],
            time_limit=given["time_limit"],
            processes=self._processes(given["processes"], conditions),
        )
        # A limit that comes from pytest-timeout is no wish for a longer analysis.
        return replace(request, keeps_step_budget=self._settings.get("time_limit") is None)

    def _processes(self, wanted: int, conditions: Conditions) -> int:
        """Return *wanted*, or 1 if this test needs that: one setting serves all tests."""
        check_count("explore", "processes", wanted)
        if wanted > 1 and (reason := why_one_process(conditions)):
            self._finding.notes.append(f"some tests were explored in one process, because {reason}")
            return 1
        return wanted

    def _failure_in(self, verdict: Verdict) -> SimulationFailure | None:
        """Return the verdict's failure, if any. Note untested faults for the session summary."""
        __tracebackhide__ = True
        item = self._item
        finding = self._finding
        never = [kind for kind, count in verdict.injected.items() if not count]
        if verdict.ok and never:
            finding.notes.append(
                f"{item.nodeid}: these faults never happened in {verdict.runs:,} schedules, so "
                f"they are not tested: {', '.join(never)}"
            )
        failure = verdict.failure
        missed = None if failure is None else failure.error
        if isinstance(missed, Violation) and missed.kind == "faults":
            pytest.fail(str(missed), pytrace=False)  # no schedule is at fault, so there is no token
        # A `sometimes(...)` condition that was never true does not fail this test, because another
        # test in the session may still satisfy it.
        if failure is not None and not (
            isinstance(missed, Violation) and missed.kind == "sometimes"
        ):
            return failure
        finding.schedules = verdict.distinct
        finding.is_exhausted = verdict.exhausted
        finding.hits = dict(verdict.hits)
        finding.out_of_reach = dict(verdict.out_of_reach)
        return None

    def _replay_saved(self, entry: SavedToken) -> SimulationFailure | None:
        """Replay a saved token, and return the failure if the test still fails.

        Otherwise, add a note to the summary that says whether the token now passes or is outdated.
        """
        finding = self._finding
        where = f"{self._item.path.name}::{name_of(self._item)}: the saved token {entry.shown}"
        try:
            recording = decode(entry.token, scenario_name(self._scenario))
            run = self._replay(entry.token, "guided")
        except BadToken as error:
            finding.notes.append(f"{where} cannot be replayed: {error.reason}")
            if not is_of_later_release(entry.token):
                finding.fixed.append(entry)
            return None
        if outdated := _why_outdated(recording, self._settings):
            finding.notes.append(f"{where} {outdated}")
            finding.fixed.append(entry)
            return None
        # `NonDeterminism` means that the token could not be replayed. It is not a test failure.
        if run.error is not None and not isinstance(run.error, NonDeterminism):
            allowed = self._allowed_trials(run).with_step_budget(run)
            with shown_analysis(allowed, run, "the saved schedule"):
                return failure_with_racers(run, allowed)
        finding.fixed.append(entry)
        if lost := run.misaligned:
            count = len(recording.script.deviations) + len(recording.script.faults)
            finding.notes.append(
                f"{where} DOES NOT MATCH THE CHANGED CODE: {lost} of its {count} deviations and "
                "faults could not be replayed. The rest passes, but the failure may still exist"
            )
        else:
            finding.notes.append(f"{where} no longer causes a failure")
        return None

    def _write_page(self) -> None:
        """If the test failed, write the HTML page that explains the failure."""
        failure = self._failure
        if failure is None or self._limit.has_expired or not _is_finding(failure.error):
            return
        failure = failure._with_details(command=_command(self._item, failure))
        # Within this block, quitting the debugger raises no `Exception`, so it is not caught below.
        with guarded():
            self._try_to_write_page(failure)

    def _try_to_write_page(self, failure: SimulationFailure) -> None:
        try:
            path = folder_of_pages(self._item.config) / _name_of_page(self._item)
            failure.html(path, redact=without_passwords)
        except Exception as error:
            # Only note this error, so that it does not hide the test's failure. It might come from
            # the disk, or, since writing the page reruns the test, from a server or the user's
            # `reset` function.
            self._finding.notes.append(f"{self._item.nodeid}: its page was not written: {error}")
        else:
            self._page = path

    def _fail_again(self, failure: SimulationFailure) -> BaseException | None:
        """Rerun the failing schedule without suppressing output, so that pytest can show it.

        Return the new run's exception, or None if the run did not fail in the same way.
        """
        if not _is_finding(failure.error):
            return None
        _forget_output(self._item)
        error = self._replay(failure.token).error
        if same_finding(error, failure.error):
            return error
        ended = "passed" if error is None else f"raised {error!r}"
        self._finding.notes.append(
            f"{self._item.nodeid}: the failing schedule {ended} when it was replayed, so "
            "the test is not deterministic; it may share state between schedules"
        )
        return None

    def _raise(self, failure: SimulationFailure, error: BaseException) -> NoReturn:
        __tracebackhide__ = True
        if _is_finding(error):
            self._finding.story = _failure_report(self._item, failure, self._page)
        raise error.with_traceback(_without_internal_frames(error.__traceback__))


def _exceeds(time_limit: object, longest: float) -> bool:
    """Return whether *time_limit* is longer than *longest*. None means unlimited.

    A limit of the wrong type returns False, so that `explore` gets to reject it.
    """
    if time_limit is None:
        return longest < math.inf
    return isinstance(time_limit, int | float) and time_limit > longest


def _chain(error: BaseException) -> Iterator[BaseException]:
    """Yield an exception and then its chain of causes."""
    seen: list[BaseException] = []
    link: BaseException | None = error
    while link is not None and not any(link is each for each in seen):
        seen.append(link)
        yield link
        link = cause_or_context(link)


def _error_summary(error: BaseException) -> str:
    """Summarize an exception in one line, without memory addresses, which vary between runs."""
    first = next(iter(text_for_report(error).splitlines()), "")
    return re.sub(r"\b0x[0-9a-f]+", "0x...", f"{type(error).__name__}: {first}")


def name_of(item: pytest.Item) -> str:
    """Return the test's id without the file path, such as `TestShop::test_sells`."""
    return item.nodeid.partition("::")[2] or item.name


def _progress(item: pytest.Function, settings: dict[str, Any]) -> ProgressLine | None:
    reporter = item.config.pluginmanager.get_plugin("terminalreporter")
    if reporter is None or item.config.get_verbosity() < 0:
        return None

    def write(text: str) -> None:
        with uncaptured(item.config):
            reporter.write(text, flush=True)

    live = bool(getattr(reporter, "isatty", False))
    return ProgressLine(write, item.name, settings["schedules"], live=live)


def _why_outdated(recording: Recording, settings: dict[str, Any]) -> str:
    """Return why a saved token conflicts with the test's current settings, or "" if it doesn't."""
    given = {name: settings[name] for name in ("delivery", "faults") if name in settings}
    conditions = replace(DEFAULT_CONDITIONS, **given).checked("explore")
    for fault in recording.script.faults:
        if fault.kind != "heal" and fault.kind not in conditions.kinds:
            return f"contains the fault {fault.kind}, which the test does not allow any more"
    # The configured faults can change the delivery mode. Compare the token with the mode that the
    # test would really use.
    latency = checked_latency("explore", settings.get("latency"))
    settings = settings | {"delivery": conditions.delivery, "latency": latency}
    for name in ("order", "max_delay", "jitter", "delivery", "latency"):
        had = getattr(recording.conditions, name)
        asked = settings.get(name, getattr(DEFAULT_CONDITIONS, name))
        # Accept a token that allows fewer reorderings or shorter delays than the test does. Such
        # tokens are normal, because minimizing a failure also tries `order="asyncio"` and smaller
        # delays.
        if name == "order" and had == "asyncio":
            continue
        if had > asked if name in {"max_delay", "jitter"} else had != asked:
            return f"was recorded with {name}={had!r}, but the test now uses {asked!r}"
    return ""


def _is_finding(error: BaseException) -> bool:
    """Return whether the exception is a real failure, and not `pytest.skip` or `pytest.xfail`."""
    return not isinstance(error, pytest.skip.Exception | pytest.xfail.Exception)


def _name_of_page(item: pytest.Function) -> str:
    """Return the file name for a test's HTML page.

    The test's name is truncated, so a checksum of the full test id keeps the file name unique.
    """
    name = re.sub(r"[^\w-]+", "_", item.name, flags=re.ASCII)[:60].strip("_")
    return f"{name}-{crc32(item.nodeid.encode(errors='replace')):08x}.html"


def _command(item: pytest.Function, failure: SimulationFailure) -> str:
    path = os.path.relpath(item.path, item.config.invocation_params.dir)
    test = shlex.quote(f"{path}::{name_of(item)}")
    return f"pytest {test} --effactor-replay={failure.token}"


def _failure_report(item: pytest.Function, failure: SimulationFailure, page: Path | None) -> str:
    """Format the failure report, ending with the pytest command that replays the failure."""
    command = f"  replay:  {_command(item, failure)}"
    if page is not None:
        folder = item.config.invocation_params.dir
        shown = page.relative_to(folder) if page.is_relative_to(folder) else page
        command = f"  page:    {shown}\n{command}"
    writer = item.config.get_terminal_writer()
    report = text_report(failure, writer.fullwidth if writer.hasmarkup else None)
    return f"{writer.markup(report.error, red=True)}\n\n{report.story}\n{command}"


def _without_internal_frames(traceback: TracebackType | None) -> TracebackType | None:
    """Return a copy of the traceback without the frames of library internals."""
    frames: list[TracebackType] = []
    while traceback is not None:
        if not is_stdlib_or_effactor(traceback.tb_frame.f_code.co_filename):
            frames.append(traceback)
        traceback = traceback.tb_next
    kept: TracebackType | None = None
    for one in reversed(frames):
        kept = TracebackType(kept, one.tb_frame, one.tb_lasti, one.tb_lineno)
    return kept


@contextmanager
def _quiet(item: pytest.Function) -> Generator[None]:
    """Suppress printed and logged output while the test runs under thousands of schedules.

    The `caplog` fixture keeps working, and holds only the records of the current run.
    """
    reported = item.config.pluginmanager.get_plugin("logging-plugin")
    caplog = reported.caplog_handler if reported and "caplog" in item.fixturenames else None
    root = logging.root
    # Stream handlers must be removed. They hold their own reference to a stream, so redirecting
    # stdout and stderr does not silence them.
    writers = [h for h in root.handlers if hasattr(h, "stream") and h is not caplog]
    nowhere = logging.NullHandler()  # without any handler, logging writes to stderr
    root.handlers = [nowhere, *(each for each in root.handlers if each not in writers)]
    item.config.stash[SILENCED_STDOUT] = sys.stdout
    try:
        with redirect_stdout(_NULL_STREAM), redirect_stderr(_NULL_STREAM):
            yield
    finally:
        del item.config.stash[SILENCED_STDOUT]
        root.handlers = [*writers, *(each for each in root.handlers if each is not nowhere)]
        if reported is not None:
            reported.caplog_handler.clear()


def _forget_output(item: pytest.Function) -> None:
    """Discard the output that pytest has captured, so that the report shows only the next run.

    `sys.stdout` is silenced during the search, but output that bypasses it is still captured.
    """
    capturing = item.config.pluginmanager.get_plugin("capturemanager")
    if capturing is not None:
        capturing.read_global_capture()
