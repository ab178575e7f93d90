"""Plant one mistake at a time in small applications, and see what pytest tells their author.

    python tests/mistakes/mistake_oracle.py [--kind TEXT] [--application TEXT] [--sample] [--output]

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
"""

from __future__ import annotations

import argparse
import gc
import json
import os
import re
import resource
import runpy
import signal
import sys
import tempfile
import traceback
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import chdir, contextmanager, redirect_stdout
from functools import cache, partial
from io import StringIO
from pathlib import Path
from typing import Final, Literal, NamedTuple, get_args

import pytest
from hypothesis import Phase, settings
from installed_wheels import install_wheel, source_lines_in
from mistake_kinds import KINDS, Mutant, in_tests, mutants_of
from mistaken_applications import APPLICATIONS, Application, Bug, Files

Outcome = Literal["explained", "harmless", "misleading", "silent"]

CPU_SECONDS: Final = 20
# This ends only a run that waits forever. Beside the other tests of the gate, a run may get a
# fifth of a core, and must still be able to use its `CPU_SECONDS`.
PYTEST_SECONDS: Final = 5 * CPU_SECONDS
LIVE_SECONDS: Final = 10
"""After these times a process counts as hanging. The originals need at most a tenth of them."""

OPTIONS: Final = (
    *("-q", "--exitfirst", "--tb=short", "-oeffactor_schedules=20"),
    *("-p", "effactor", "-p", "hypothesispytest", "-p", "no:cacheprovider"),
    "-Wignore::pytest.PytestAssertRewriteWarning",  # we have imported the plugins before
)
_ALL_FAILURES: Final = "--maxfail=0"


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
def _inside_folder_with(files: Files) -> Iterator[None]:
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        for name, text in {**files, "pytest.ini": "[pytest]\n"}.items():
            Path(name).write_text(text, encoding="utf-8")
        yield


def _in_fork(files: Files, function: Callable[[], int], seconds: int) -> Process:
    with _inside_folder_with(files), tempfile.TemporaryFile("w+", encoding="utf-8") as output:
        sys.stdout.flush()
        pid = os.fork()
        if pid == 0:
            status = 1
            try:
                os.dup2(output.fileno(), sys.stdout.fileno())
                os.dup2(output.fileno(), sys.stderr.fileno())
                resource.setrlimit(resource.RLIMIT_CPU, (CPU_SECONDS, CPU_SECONDS))
                signal.alarm(seconds)
                tempfile.tempdir = str(Path.cwd())  # for the web page of a failure
                status = function()
            except Exception:
                traceback.print_exc()
            finally:
                sys.stdout.flush()
                os._exit(status)
        _, wait_status = os.waitpid(pid, 0)
        output.seek(0)
        return Process(os.waitstatus_to_exitcode(wait_status), output.read())


def _test_files(files: Files) -> list[str]:
    return [name for name in files if name.startswith("test")]


def run_pytest(files: Files, *tests: str) -> Process:
    arguments = [*OPTIONS, *(tests or _test_files(files))]
    return _in_fork(files, partial(pytest.main, arguments), PYTEST_SECONDS)


def run_pytest_on_wheel(files: Files) -> Process:
    tests = {name: files[name] for name in _test_files(files)}

    def run() -> int:
        application = {name: text for name, text in files.items() if name not in tests}
        sys.path.append(str(install_wheel(application, Path.cwd())))
        return pytest.main([*OPTIONS, _ALL_FAILURES, *tests])

    return _in_fork(tests, run, PYTEST_SECONDS)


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
        runpy.run_path("live.py")
        return 0

    return _in_fork(files, run, LIVE_SECONDS)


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

        def trace(frame, event, argument):  # noqa: ANN001, ANN202
            if not frame.f_code.co_filename.startswith(folder):
                return None
            lines.add((frame.f_code.co_filename.removeprefix(folder), frame.f_lineno))
            return trace

        gc.unfreeze()  # Hypothesis warns if it finds the owner of a random generator frozen
        with _inside_folder_with(files), redirect_stdout(StringIO()) as output:
            folder = f"{Path.cwd()}{os.sep}"
            sys.settrace(trace)
            status = pytest.main([*OPTIONS, *_test_files(files)])
            sys.settrace(None)
        assert Process(status, output.getvalue()).is_green, output.getvalue()
        for name in files:
            sys.modules.pop(name.removesuffix(".py"), None)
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
        if session.status < 0:  # such as SIGXCPU or SIGALRM, at the limits of time
            print(f"{signal.Signals(-session.status).name} has ended pytest: {mutant.kind.name}")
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
    """Take the last mistake of each kind. Our own applications come last, and are the quickest."""
    last = {mutant.kind.name: mutant for mutant in mutants}
    return [mutant for mutant in mutants if last[mutant.kind.name] is mutant]


def results_of(mutants: list[Mutant]) -> Iterator[Result]:
    for application in APPLICATIONS:
        if own := [mutant for mutant in mutants if mutant.application is application]:
            yield from map(Oracle(application).result_of, own)


def compare_with_wheels(mutants: list[Mutant]) -> None:
    for application in APPLICATIONS:
        if own := [mutant.files for mutant in mutants if mutant.application is application]:
            Oracle(application)  # it imports all that the forks need
            for files in *own, application.bugs[0].seeded_in(application.files):
                require_same_verdict_from_wheel(files)


def print_table(results: list[Result]) -> None:
    outcomes = get_args(Outcome)
    print(" " * 32, *(f"{outcome:>10}" for outcome in outcomes))
    rows = {kind.name: [each for each in results if each.kind == kind.name] for kind in KINDS}
    for name, row in {**rows, f"all {len(results)}": results}.items():
        if counts := Counter(each.outcome for each in row):
            print(f"{name:32}", *(f"{counts[outcome] or '':>10}" for outcome in outcomes))


def main() -> None:
    parser = argparse.ArgumentParser(description="Plant mistakes, and see what pytest says.")
    parser.add_argument("--kind", default="", help="only kinds with this text in their name")
    parser.add_argument("--application", default="", help="the same for applications")
    parser.add_argument("--sample", action="store_true", help="only one mistake of each kind")
    parser.add_argument("--installed", action="store_true", help="compare with a wheel")
    parser.add_argument("--output", action="store_true", help="also print what pytest has said")
    parser.add_argument("--json", type=Path, help="write all results to this file")
    options = parser.parse_args()
    os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    # Hypothesis would take many seconds to shrink and to annotate a failure.
    settings.register_profile("mistakes", phases=[Phase.generate], derandomize=True, database=None)
    settings.load_profile("mistakes")

    applications = [each for each in APPLICATIONS if options.application in each.name]
    mutants = [mutant for each in applications for mutant in mutants_of(each)]
    mutants = [mutant for mutant in mutants if options.kind in mutant.kind.name]
    sources = {(each.application.name, each.source) for each in mutants}
    assert len(sources) == len(mutants), "a mistake would count twice"
    if options.installed:
        mutants = [mutant for mutant in mutants if not in_tests(mutant.place)]
        compare_with_wheels(sample_of(mutants) if options.sample else mutants)
        return
    results = []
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
