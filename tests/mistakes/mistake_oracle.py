"""Plant one mistake at a time in small applications, and see what pytest tells their author.

    python tests/mistakes/mistake_oracle.py [--kind TEXT ...] [--application TEXT ...] [--sample]

prints a table by kind, and each mistake that is silent or misleading. The outcomes are:

* silent: pytest is green without a warning. Yet a live run prints other effects than that of the
  original, or the changed test passes with a seeded bug that the original test finds.
* harmless: pytest is green without a warning, and neither is the case.
* misleading: pytest fails, warns or hangs, but its output names neither the mistake nor its line.
* explained: its output names one of them.

With `--installed`, each mistake and a seeded bug of an application is also tested after the
application was installed from a wheel. The verdict and the source lines must be the same.

Each session of pytest and each live run is a fork of this process, which has imported all that they
need. So run this module as a script, and not inside another session.

No outcome depends on the speed of the machine:

* A fork hangs if it needs more than `MAX_STEPS` steps, which `step_counter` counts.
* A live run has the clocks of `virtual_time`. It also hangs if it lasts over `LIVE_SECONDS` there.
* The sessions run without pytest-timeout and `time_limit`, so effactor limits its searches and
  analyses only by steps. Hypothesis has no deadline, and does not check its own speed.
* The simulator waits for its threads without its usual limit. A live run may start no thread.
* A fork that is still there after `GUARD_SECONDS` is an error of the oracle, and has no outcome.
"""

import argparse
import gc
import inspect
import json
import os
import re
import runpy
import signal
import sys
import tempfile
import threading
import traceback
from collections import Counter
from collections.abc import Callable, Generator, Iterator
from contextlib import chdir, contextmanager, redirect_stdout
from functools import cache, partial
from importlib import import_module
from io import StringIO
from pathlib import Path
from types import FrameType
from typing import Any, Final, Literal, NamedTuple, NoReturn, get_args
from unittest.mock import patch

import pytest
from hypothesis import HealthCheck, Phase, settings
from installed_wheels import install_wheel, source_lines_in
from mistake_kinds import KINDS, Mutant, in_tests, mutants_of
from mistaken_applications import APPLICATIONS, Application, Bug, Files
from step_counter import call_after, count_steps_of_effactor, counting_loops_in
from virtual_time import use_virtual_time

Outcome = Literal["explained", "harmless", "misleading", "silent"]

MAX_STEPS: Final = 12_000_000
"""The steps after which a fork counts as hanging. They take 13 to 23 s on one of CI's cores."""

LIVE_SECONDS: Final = 10
"""The virtual time after which a live run counts as hanging."""

GUARD_SECONDS: Final = 600
"""The real time after which we give up on a fork that blocks, or spins where no step is counted."""

HANGS: Final = 100
"""The exit status of a fork that has passed `MAX_STEPS` or `LIVE_SECONDS`."""
_STARTS_A_THREAD: Final = 101

# The `partial` keeps the real `os._exit`, which the simulator replaces during a run.
_end_as_hanging: Final = partial(os._exit, HANGS)

# By their modules, because `-p` would read the entry points of all packages in each fork.
PLUGINS: Final = ("effactor_interpreters.testing.plugin", "_hypothesis_pytestplugin")
OPTIONS: Final = (
    *("-q", "--exitfirst", "--tb=short", "-oeffactor_schedules=20", "-p", "no:cacheprovider"),
    "-Wignore::pytest.PytestAssertRewriteWarning",  # we have imported the plugins before
)
_ALL_FAILURES: Final = "--maxfail=0"
_WAITS_FOR_THREADS: Final = "effactor_interpreters.simulation.sandbox.threads.handover"


class NoOutcome(Exception):
    """A fork has ended in a way that says nothing about its mistake."""


class Result(NamedTuple):
    """What became of one mistake.

    Attributes:
        place: The application, the file and the line.
        is_tested: Whether a test of the original runs that line.
        evidence: The output of pytest, or the harm that a silent mistake does.
    """

    kind: str
    place: str
    code: str
    outcome: Outcome
    is_tested: bool
    evidence: str


class Process(NamedTuple):
    status: int
    output: str

    @property
    def is_green(self) -> bool:
        """Tell whether pytest has passed without a warning, its own or effactor's."""
        _, _, notes = self.output.partition("= effactor =")
        # The first line is the rest of the heading, and the last has the number of tests.
        # Correct tests also get the line about timers.
        warnings = [line for line in notes.splitlines()[1:-1] if "timers out of reach" not in line]
        return self.status == 0 and not warnings and "warnings summary" not in self.output


@contextmanager
def _inside_folder_with(files: Files) -> Generator[None]:
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        for name, text in {**files, "pytest.ini": "[pytest]\n"}.items():
            Path(name).write_text(text, encoding="utf-8")
        with counting_loops_in(Path.cwd()):
            yield


def _refuse_thread(_thread: threading.Thread) -> NoReturn:
    os._exit(_STARTS_A_THREAD)


def _in_fork(files: Files, function: Callable[[], int]) -> Process:
    with _inside_folder_with(files), tempfile.TemporaryFile("w+", encoding="utf-8") as output:
        sys.stdout.flush()
        pid = os.fork()
        if pid == 0:
            status = 1
            try:
                os.dup2(output.fileno(), sys.stdout.fileno())
                os.dup2(output.fileno(), sys.stderr.fileno())
                call_after(MAX_STEPS, _end_as_hanging)
                signal.alarm(GUARD_SECONDS)
                tempfile.tempdir = str(Path.cwd())  # for the web page of a failure
                status = function()
            except Exception:
                traceback.print_exc()
            finally:
                sys.stdout.flush()
                os._exit(status)
        _, wait_status = os.waitpid(pid, 0)
        output.seek(0)
        process = Process(os.waitstatus_to_exitcode(wait_status), output.read())
    if process.status < 0:
        name = signal.Signals(-process.status).name
        raise NoOutcome(f"{name} has ended a fork after this output:\n{process.output}")
    if process.status == _STARTS_A_THREAD:
        raise NoOutcome(f"a live run has started a thread after this output:\n{process.output}")
    return process


def _test_files(files: Files) -> list[str]:
    return [name for name in files if name.startswith("test")]


def _session(*arguments: str) -> int:
    plugins = [import_module(name) for name in PLUGINS]
    never = 2 * GUARD_SECONDS
    with patch.multiple(_WAITS_FOR_THREADS, THREAD_TIMEOUT=never, CHECK_INTERVAL=never):
        return pytest.main([*OPTIONS, *arguments], plugins=plugins)


def run_pytest(files: Files, *tests: str) -> Process:
    return _in_fork(files, partial(_session, *(tests or _test_files(files))))


def run_pytest_on_wheel(files: Files) -> Process:
    tests = {name: files[name] for name in _test_files(files)}

    def run() -> int:
        application = {name: text for name, text in files.items() if name not in tests}
        sys.path.append(str(install_wheel(application, Path.cwd())))
        return _session(_ALL_FAILURES, *tests)

    return _in_fork(tests, run)


def require_same_verdict_from_wheel(files: Files) -> None:
    source = run_pytest(files, _ALL_FAILURES, *_test_files(files))
    wheel = run_pytest_on_wheel(files)
    both = f"{source.output}\nand from a wheel\n{wheel.output}"
    assert wheel.status == source.status, both
    assert wheel.is_green == source.is_green, both
    assert source_lines_in(wheel.output, files) == source_lines_in(source.output, files), both


def run_live(files: Files) -> Process:
    def run() -> int:
        sys.path.insert(0, str(Path.cwd()))
        sys.stderr = StringIO()  # a line in the log is no effect
        use_virtual_time(LIVE_SECONDS, _end_as_hanging)
        with patch.object(threading.Thread, "start", _refuse_thread):
            runpy.run_path("live.py")
        return 0

    return _in_fork(files, run)


class Oracle:
    """Compares the mutants of one application with the original."""

    def __init__(self, application: Application) -> None:
        self._application = application
        self._tested_lines = self._run_original_here()
        self._effects = cache(self._effects_of_original)
        self._finds = cache(self._original_finds)

    def _run_original_here(self) -> set[tuple[str, int]]:
        """Run the tests in this process, so that no fork has to import a library again.

        Returns:
            The file and the number of each line that the tests have run.
        """
        files = self._application.files
        lines: set[tuple[str, int]] = set()

        def trace(frame: FrameType, _event: str, _argument: object) -> Callable[..., Any] | None:
            if not frame.f_code.co_filename.startswith(folder):
                return None
            lines.add((frame.f_code.co_filename.removeprefix(folder), frame.f_lineno))
            return trace

        gc.unfreeze()  # Hypothesis warns if it finds the owner of a random generator frozen
        with _inside_folder_with(files), redirect_stdout(StringIO()) as output:
            folder = f"{Path.cwd()}{os.sep}"
            sys.settrace(trace)
            status = _session(*_test_files(files))
            sys.settrace(None)
        assert Process(status, output.getvalue()).is_green, output.getvalue()
        for name in files:
            sys.modules.pop(name.removesuffix(".py"), None)
        # This fills a cache of all modules, which pytest needs for the traceback of a failure.
        inspect.getmodule(trace.__code__, "no such file")
        gc.collect()
        gc.freeze()  # or each fork would copy all memory when it collects garbage
        return lines

    def _effects_of_original(self) -> Process:
        live = run_live(self._application.files)
        assert live.status == 0, live
        return live

    def _original_finds(self, bug: Bug, test: str) -> bool:
        return not run_pytest(bug.seeded_in(self._application.files), test).is_green

    def _harm_of(self, mutant: Mutant) -> str | None:
        if not in_tests(mutant.place):
            live = run_live(mutant.files)
            if live == self._effects():
                return None
            return f"{live}\nin place of\n{self._effects()}"
        test = mutant.place.file
        functions = mutant.place.functions
        if functions and functions[0].name.startswith("test"):
            test += f"::{functions[0].name}"
        for bug in self._application.bugs:
            if self._finds(bug, test) and run_pytest(bug.seeded_in(mutant.files), test).is_green:
                return f"{test} no longer finds {bug}"
        return None

    def result_of(self, mutant: Mutant) -> Result:
        session = run_pytest(mutant.files)
        if session.status == HANGS:
            print(f"pytest has needed over {MAX_STEPS:,} steps: {mutant.kind.name}")
        assert "NameError" not in session.output, "the mistake needs an import"
        outcome: Outcome
        if not session.is_green:
            outcome = "explained" if is_explained(mutant, session.output) else "misleading"
            evidence = session.output
        elif harm := self._harm_of(mutant):
            outcome = "silent"
            evidence = harm
        else:
            outcome = "harmless"
            evidence = ""
        file = mutant.place.file
        line = mutant.lines.start
        return Result(
            kind=mutant.kind.name,
            place=f"{self._application.name}/{file}:{line}",
            code=mutant.source.splitlines()[line - 1].strip(),
            outcome=outcome,
            is_tested=(file, line) in self._tested_lines,
            evidence=evidence,
        )


def is_explained(mutant: Mutant, output: str) -> bool:
    numbers = "|".join(map(str, mutant.lines))
    if re.search(rf'\b{re.escape(mutant.place.file)}(:|", line )({numbers})\b', output):
        return True
    quoted = {line.strip() for text in mutant.files.values() for line in text.splitlines()}
    frames = r'(?m)^\S+:\d+: in .*\n(    .*\n)*|File ".*", line \d+, in .*\n.*'
    lines = re.sub(frames, "", output).splitlines()
    said = [line for line in lines if line.lstrip("E> ") not in quoted]
    return any(re.search(mutant.kind.named_by, line) for line in said)


def sample_of(mutants: list[Mutant]) -> list[Mutant]:
    """Take the last mistake of each kind."""
    last = {mutant.kind.name: mutant for mutant in mutants}
    return [mutant for mutant in mutants if last[mutant.kind.name] is mutant]


def results_of(mutants: list[Mutant]) -> Iterator[Result]:
    for application in APPLICATIONS:
        if own := [mutant for mutant in mutants if mutant.application is application]:
            yield from map(Oracle(application).result_of, own)


def compare_with_wheels(mutants: list[Mutant], *, seeds_bugs: bool) -> None:
    for application in APPLICATIONS:
        if own := [mutant.files for mutant in mutants if mutant.application is application]:
            Oracle(application)  # it imports all that the forks need
            if seeds_bugs:
                own.append(application.bugs[0].seeded_in(application.files))
            for files in own:
                require_same_verdict_from_wheel(files)


def print_table(results: list[Result]) -> None:
    outcomes = get_args(Outcome)
    print(" " * 32, *(f"{outcome:>10}" for outcome in outcomes))
    rows = {kind.name: [each for each in results if each.kind == kind.name] for kind in KINDS}
    for name, row in {**rows, f"all {len(results)}": results}.items():
        if counts := Counter(each.outcome for each in row):
            print(f"{name:32}", *(f"{counts[outcome] or '':>10}" for outcome in outcomes))


def prepare_process() -> None:
    """Configure effactor, pytest and Hypothesis for all sessions. Call this once, and first."""
    count_steps_of_effactor()
    os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    # What Hypothesis has learned of effactor's modules takes seconds to learn again.
    os.environ["HYPOTHESIS_STORAGE_DIRECTORY"] = str(Path(__file__).parents[2] / ".hypothesis")
    # For a failure, Hypothesis imports libcst to write a patch, which takes half a second.
    # An ImportError turns that off, as for a user without libcst. It has no option for this. See
    # `pytest_runtest_makereport` in its module `_hypothesis_pytestplugin`.
    sys.modules["hypothesis.extra._patching"] = None  # type: ignore[assignment]  # pyright: ignore[reportArgumentType]
    settings.register_profile(
        "mistakes",
        phases=[Phase.generate],  # it would take many seconds to shrink and to annotate a failure
        derandomize=True,
        database=None,
        deadline=None,
        suppress_health_check=[HealthCheck.too_slow],
    )
    settings.load_profile("mistakes")


def main() -> None:
    parser = argparse.ArgumentParser(description="Plant mistakes, and see what pytest says.")
    parser.add_argument("--kind", nargs="+", default=[""], help="only kinds with such a name")
    parser.add_argument("--without", nargs="+", default=[], help="leave out these kinds")
    parser.add_argument("--application", nargs="+", default=[""], help="the same for applications")
    parser.add_argument(
        "--sample", action="store_true", help="one mistake of each kind, in the last application"
    )
    parser.add_argument("--installed", action="store_true", help="compare with a wheel")
    parser.add_argument("--no-bugs", action="store_true", help="seed no bugs for that comparison")
    parser.add_argument("--output", action="store_true", help="also print what pytest has said")
    parser.add_argument("--json", type=Path, help="write all results to this file")
    options = parser.parse_args()
    prepare_process()

    applications = [
        each for text in options.application for each in APPLICATIONS if text in each.name
    ]
    kinds = [kind for kind in KINDS if any(text in kind.name for text in options.kind)]
    kinds = [kind for kind in kinds if kind.name not in options.without]
    mutants = [mutant for each in applications for mutant in mutants_of(each, kinds)]
    sources = {(each.application.name, each.source) for each in mutants}
    assert len(sources) == len(mutants), "a mistake would count twice"
    if options.installed:
        mutants = [mutant for mutant in mutants if not in_tests(mutant.place)]
        mutants = sample_of(mutants) if options.sample else mutants
        assert mutants, "no mistake was selected"
        compare_with_wheels(mutants, seeds_bugs=not options.no_bugs)
        return
    results: list[Result] = []
    for result in results_of(sample_of(mutants) if options.sample else mutants):
        results.append(result)
        if result.outcome in {"silent", "misleading"}:
            untested = "" if result.is_tested else " (no test runs this line)"
            print(f"{result.outcome}: {result.kind}: {result.place}: {result.code}{untested}")
            if options.output:
                print(result.evidence, end="\n\n")
    print_table(results)
    if options.json:
        options.json.write_text(json.dumps([each._asdict() for each in results]), encoding="utf-8")


if __name__ == "__main__":
    main()
