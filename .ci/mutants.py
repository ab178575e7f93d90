"""Plant faults in one module, and print those that some tests let pass: `make mutants`.

mutmut writes all mutants into a temporary copy of the project. The tests run once to show which of
them call which function. Then each mutant gets a forked process, which runs the tests of its
function until one fails.

Tests share fixtures and caches, so such a selection may pass or fail for the wrong reason. A kill
counts only if the same selection passes without the mutant. Else all tests decide, in their order.

Limits: only the bodies of functions are mutated, so no constant of a module, and no SQL in one. A
property that has a setter is left out. A call in a process that a test starts is not counted.

Rejected: `mutmut run`. It keeps results after an edit of a fixture or of another module. And it
starts pytest for each mutant, which takes much longer than most tests.
"""

import ast
import difflib
import math
import multiprocessing
import os
import shutil
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import chdir, redirect_stderr, redirect_stdout
from enum import Enum
from io import StringIO
from itertools import zip_longest
from pathlib import Path
from tempfile import TemporaryDirectory
from textwrap import dedent
from typing import TYPE_CHECKING, Final, NamedTuple

import libcst
import pytest
from mutmut.configuration import config
from mutmut.mutation.file_mutation import MutatedFile, mutate_file_contents
from mutmut.mutation.mutators import mutation_operators
from mutmut.mutation.trampoline import set_mutant_under_test
from mutmut.state import state
from mutmut.utils.format_utils import (
    mangled_name_from_mutant_name,
    orig_function_and_class_names_from_key,
)
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TimeRemainingColumn

if TYPE_CHECKING:
    from multiprocessing.connection import Connection


ROOT: Final = Path(__file__).resolve().parents[1]
PACKAGES: Final = (Path("effactor"), Path("interpreters/effactor_interpreters"))
USAGE: Final = 'make mutants MODULE=effactor/moa.py TESTS="tests/moa"'

COPY: Final = Path("mutants")  # where mutmut expects the copy
SETTINGS: Final = """
[mutmut]
source_paths = effactor
disable_mutation_types =
    string.lower
    string.upper
"""
PYTEST_OPTIONS: Final = ("-qq", "--exitfirst", "-p", "no:django", "-p", "no:cacheprovider")

# A test times out after SLOWDOWN times as long as without a mutant, and some extra seconds.
SLOWDOWN: Final = 5
EXTRA_SECONDS: Final = 3
EXTRA_SECONDS_FOR_SERVER: Final = 60


class Outcome(Enum):
    """What the tests have made of a mutant."""

    KILLED = "killed"
    SURVIVED = "survived"
    NOT_COVERED = "not covered by any test"
    TIMED_OUT = "timed out"


class Mutant(NamedTuple):
    """One planted fault.

    Attributes:
        key: mutmut's name for it, which begins with that of the module.
        line: Where it is in the module.
        function: The name of its function, with that of the class.
        diff: The lines that it removes and adds.
    """

    key: str
    line: int
    function: str
    diff: str


# ---------------------------------------------------------------- faults that mutmut lacks


def drop_call(node: libcst.Expr) -> Iterator[libcst.CSTNode]:
    """Forget a statement that is only a call, also one with `await` or `yield from`."""
    if isinstance(node.value, libcst.Call | libcst.Await | libcst.Yield):
        yield libcst.Pass()


def drop_operand(node: libcst.BooleanOperation) -> Iterator[libcst.CSTNode]:
    """Forget one side of `and` or `or`."""
    for side in (node.left, node.right):
        yield side.with_changes(lpar=[libcst.LeftParen()], rpar=[libcst.RightParen()])


def skip_branch(node: libcst.If) -> Iterator[libcst.CSTNode]:
    """Forget a special case."""
    yield node.with_changes(test=libcst.Name("False"))


def swap_function(node: libcst.Call) -> Iterator[libcst.CSTNode]:
    """Confuse `any` with `all`, and `min` with `max`."""
    opposites = {"any": "all", "all": "any", "min": "max", "max": "min"}
    if isinstance(node.func, libcst.Name) and node.func.value in opposites:
        yield node.with_changes(func=libcst.Name(opposites[node.func.value]))


ADDED_OPERATORS: Final = (
    (libcst.Expr, "statement", drop_call),
    (libcst.BooleanOperation, "operand", drop_operand),
    (libcst.If, "branch", skip_branch),
    (libcst.Call, "function", swap_function),
)


# ---------------------------------------------------------------- the mutants


def decorated_functions(
    scope: ast.Module | ast.ClassDef,
) -> Iterator[ast.FunctionDef | ast.AsyncFunctionDef]:
    """Find the functions and methods with decorators, except those that share their name."""
    functions = [
        node for node in scope.body if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
    ]
    definitions = Counter(function.name for function in functions)
    for function in functions:
        if function.decorator_list and definitions[function.name] == 1:
            yield function
    for node in scope.body:
        if isinstance(node, ast.ClassDef):
            yield from decorated_functions(node)


def without_decorators(source: str) -> str:
    """Write each `@decorator` as `f = decorator(f)`, because mutmut skips decorated functions.

    The assignment takes the empty line after the function, so that all lines keep their numbers.
    """
    lines = [*source.split("\n"), ""]
    for function in decorated_functions(ast.parse(source)):
        line_after = function.end_lineno
        if lines[line_after]:
            continue
        call = function.name
        for decorator in reversed(function.decorator_list):
            call = f"{ast.unparse(decorator)}({call})"
        for index in range(function.decorator_list[0].lineno - 1, function.lineno - 1):
            lines[index] = ""
        lines[line_after] = f"{' ' * function.col_offset}{function.name} = {call}"
    return "\n".join(lines)


def import_name(module: Path) -> str:
    """Return the name under which a file of the packages is imported."""
    dotted = ".".join(module.with_suffix("").parts)
    return dotted.removeprefix("interpreters.").removesuffix(".__init__")


def diff_of(name: str, mutated: MutatedFile) -> str:
    """Compare the function of a mutant with the original, which is in the same file."""
    lines = mutated.code.split("\n")
    function, _class = orig_function_and_class_names_from_key(name)

    def lines_of(generated_name: str) -> list[str]:
        span = mutated.line_span_by_function_name[generated_name]
        text = "\n".join(lines[span.start - 1 : span.end])
        return text.replace(generated_name, function).strip("\n").split("\n")

    original = lines_of(f"{mangled_name_from_mutant_name(name)}__mutmut_orig")
    _old_file, _new_file, *hunks = difflib.unified_diff(original, lines_of(name), n=0)
    changes = [line for line in hunks if not line.startswith("@@")]
    texts = dedent("\n".join(line[1:] for line in changes)).split("\n")
    return "\n".join(f"{line[0]} {text}" for line, text in zip(changes, texts, strict=True))


def plant_mutants(module: Path) -> list[Mutant]:
    """Replace a module of the copy by one that has all its mutants."""
    mutation_operators.extend(ADDED_OPERATORS)  # mutmut has no public way to add one
    source = without_decorators((COPY / module).read_text(encoding="utf-8"))
    mutated = mutate_file_contents(str(module), source)
    (COPY / module).write_text(mutated.code, encoding="utf-8")
    mutants: list[Mutant] = []
    for name in mutated.mutant_names:
        function, class_name = orig_function_and_class_names_from_key(name)
        mutant = Mutant(
            key=f"{import_name(module)}.{name}",
            line=mutated.source_span_by_mutant_name[name].start_line,
            function=f"{class_name}.{function}" if class_name else function,
            diff=diff_of(name, mutated),
        )
        mutants.append(mutant)
    if not mutants:
        sys.exit(f"MODULE={module} has no function to mutate; name a module that has one")
    return sorted(mutants, key=lambda mutant: mutant.line)


def copy_project() -> None:
    """Copy the project into the working directory, and let imports find the copy first."""
    generated = shutil.ignore_patterns(".*", "__pycache__", "build", "_build", "dist")
    shutil.copytree(ROOT, COPY, ignore=generated)
    (COPY / ".venv").symlink_to(ROOT / ".venv")  # it has the programs of some servers
    Path("setup.cfg").write_text(SETTINGS, encoding="utf-8")
    config()  # mutmut reads its settings once, from the working directory
    sys.path[:0] = [str((COPY / package).parent.resolve()) for package in PACKAGES]


# ---------------------------------------------------------------- the tests


class Baseline:
    """A plugin of pytest for the run without a mutant. It notes what each test calls and takes."""

    def __init__(self) -> None:
        self.functions_by_test: dict[str, set[str]] = defaultdict(set)
        self.seconds_by_test: dict[str, float] = defaultdict(float)

    def pytest_collection_finish(self) -> None:
        """Let mutmut note calls from now on. A mutant cannot change those of an import."""
        set_mutant_under_test("stats")
        del os.environ["MUTANT_UNDER_TEST"]  # a process that a test starts has nowhere to note them

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Add the set-up, the call or the teardown of a test."""
        self.seconds_by_test[report.nodeid] += report.duration
        calls = state()._stats  # noqa: SLF001 - mutmut has no other access
        self.functions_by_test[report.nodeid] |= calls
        calls.clear()

    def pytest_sessionfinish(self) -> None:
        """Stop noting calls."""
        set_mutant_under_test("")


class Trials:
    """A plugin of pytest that collects the tests once, and forks for each mutant."""

    def __init__(self, module: Path, mutants: list[Mutant], baseline: Baseline) -> None:
        self.counts: Counter[Outcome] = Counter()
        self._module = module
        self._mutants = mutants
        self._baseline = baseline
        self._last_killer: pytest.Item | None = None

    def pytest_sessionstart(self) -> None:
        """Do not shrink the example that has killed a mutant: that takes ten times as long."""
        from hypothesis import Phase, settings

        phases = [Phase.explicit, Phase.generate]
        settings.register_profile("mutants", settings(), phases=phases, database=None)
        settings.load_profile("mutants")

    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        """Print each mutant that no test kills, as soon as that is known."""
        # A test that fails when it is repeated would seem to kill each mutant.
        if self._run_forked("", session.items) is not Outcome.SURVIVED:
            test = self._last_killer.nodeid if self._last_killer else "a test"
            pytest.exit(f"{test} fails or hangs when it is repeated; fix it, or name other tests")
        with redirect_stdout(sys.__stdout__), progress_bar() as progress:
            for mutant in progress.track(self._mutants):
                outcome = self._outcome_of(mutant, session.items)
                self.counts[outcome] += 1
                if outcome is not Outcome.KILLED:
                    heading = f"{self._module}:{mutant.line}: {mutant.function}: {outcome.value}"
                    print(f"{heading}\n{mutant.diff}\n", flush=True)
        return True

    def _outcome_of(self, mutant: Mutant, all_tests: list[pytest.Item]) -> Outcome:
        likely = self._tests_of(mutant, all_tests)
        if not likely:
            return Outcome.NOT_COVERED
        if self._run_forked(mutant.key, likely) is Outcome.KILLED:
            until_killer = likely[: likely.index(self._last_killer) + 1]
            if self._run_forked("", until_killer) is Outcome.SURVIVED:
                return Outcome.KILLED
        return self._run_forked(mutant.key, all_tests)

    def _tests_of(self, mutant: Mutant, tests: list[pytest.Item]) -> list[pytest.Item]:
        """Select the tests that call the function, in the order that is likely to kill soonest."""

        def rank(test: pytest.Item) -> tuple[bool, bool, float]:
            seconds = self._baseline.seconds_by_test[test.nodeid]
            return may_start_server(test), test is not self._last_killer, seconds

        function = mangled_name_from_mutant_name(mutant.key)
        calls = self._baseline.functions_by_test
        return sorted((test for test in tests if function in calls[test.nodeid]), key=rank)

    def _timeout_of(self, test: pytest.Item) -> float:
        extra = EXTRA_SECONDS_FOR_SERVER if may_start_server(test) else EXTRA_SECONDS
        return SLOWDOWN * self._baseline.seconds_by_test[test.nodeid] + extra

    def _run_forked(self, key: str, tests: list[pytest.Item]) -> Outcome:
        """Run tests in a process of their own, with the mutant of this *key*."""
        results, sender = multiprocessing.Pipe(duplex=False)
        fork = multiprocessing.get_context("fork")
        child = fork.Process(target=run_with_mutant, args=(key, tests, sender))
        child.start()
        sender.close()
        try:
            for test in tests:
                if not results.poll(self._timeout_of(test)):
                    return Outcome.TIMED_OUT
                if not has_passed(results):
                    self._last_killer = test
                    return Outcome.KILLED
            return Outcome.SURVIVED
        finally:
            child.kill()
            child.join()
            results.close()


def may_start_server(test: pytest.Item) -> bool:
    """Tell whether a test may take seconds longer if it is the first of its process."""
    return test.get_closest_marker("process") is not None


def run_with_mutant(key: str, tests: list[pytest.Item], results: Connection) -> None:
    """Send whether each test has passed, until one fails. The last one stops all servers."""
    set_mutant_under_test(key)
    try:
        for test, following in zip_longest(tests, tests[1:]):
            test.ihook.pytest_runtest_protocol(item=test, nextitem=following)
            results.send(not test.session.testsfailed)
            if test.session.testsfailed:
                break
    finally:
        os._exit(0)  # without a traceback, and without waiting for threads


def has_passed(results: Connection) -> bool:
    """Receive the result of a test. One that has ended its process has failed."""
    try:
        return results.recv()
    except EOFError:
        return False


def progress_bar() -> Progress:
    """Make a bar with the time that is left. It shows only on a terminal."""
    console = Console(file=sys.__stderr__, soft_wrap=True)
    return Progress(
        BarColumn(),
        MofNCompleteColumn(),
        TimeRemainingColumn(),
        console=console,
        disable=not console.is_terminal,
        auto_refresh=False,  # its thread could hold a lock at a fork
        redirect_stdout=sys.stdout.isatty(),
        speed_estimate_period=math.inf,  # a survivor may take a hundred times as long as a kill
        transient=True,
    )


class PytestRun(NamedTuple):
    """How a session of pytest has ended, and what it has printed."""

    exit_code: int
    output: str


def run_pytest(arguments: list[str], plugin: object) -> PytestRun:
    """Run pytest on the copy, in this process."""
    options = [*PYTEST_OPTIONS, f"--basetemp={Path('tmp').resolve()}"]
    output = StringIO()
    with chdir(COPY), redirect_stdout(output), redirect_stderr(output):
        exit_code = pytest.main([*options, *arguments], plugins=[plugin])
    return PytestRun(exit_code, output.getvalue())


def run_baseline(tests: list[str]) -> tuple[PytestRun, Baseline]:
    """Run the tests without a mutant, in this process."""
    baseline = Baseline()
    return run_pytest(["--tb=short", *tests], baseline), baseline


def measure_baseline(module: Path, tests: list[str]) -> Baseline:
    """Run the tests without a mutant, and exit unless they pass and use the module."""
    # In a fork, or each mutant would find the results of the module's cached functions there.
    fork = multiprocessing.get_context("fork")
    with ProcessPoolExecutor(1, fork) as pool:
        run, baseline = pool.submit(run_baseline, tests).result()
    named = f'TESTS="{" ".join(tests)}"'
    if run.exit_code == pytest.ExitCode.NO_TESTS_COLLECTED:
        sys.exit(f"{named} selects no test; name files with tests that are not marked `campaign`")
    if run.exit_code == pytest.ExitCode.USAGE_ERROR:
        sys.exit(f"{run.output}pytest refuses {named}; correct what it reports above")
    if run.exit_code != pytest.ExitCode.OK:
        sys.exit(f"{run.output}{named} does not pass without a mutant; fix that, or name others")
    if not any(baseline.functions_by_test.values()):
        sys.exit(f"{named} calls no function of {module}; name tests that use this module")
    return baseline


def try_mutants(module: Path, mutants: list[Mutant], tests: list[str]) -> Counter[Outcome]:
    """Run the tests for each mutant, and count the outcomes."""
    trials = Trials(module, mutants, measure_baseline(module, tests))
    run = run_pytest(["--tb=no", *tests], trials)
    if run.exit_code != pytest.ExitCode.OK:
        sys.exit(f"{run.output.strip()}\nstopped after {trials.counts.total()} mutants")
    return trials.counts


# ---------------------------------------------------------------- the command


def checked_module(text: str) -> Path:
    """Return the path of the module from the root of the project."""
    if not text:
        sys.exit(f"MODULE is missing; call it as in: {USAGE}")
    path = Path(text).resolve()
    if not path.is_file():
        sys.exit(f"MODULE={text} is no file; give the path of one module, as in: {USAGE}")
    is_in_package = any(path.is_relative_to(ROOT / package) for package in PACKAGES)
    if path.suffix != ".py" or not is_in_package:
        folders = " or ".join(map(str, PACKAGES))
        sys.exit(f"MODULE={text} is no module of the library; name a .py file in {folders}")
    return path.relative_to(ROOT)


def checked_test(text: str) -> str:
    """Return a file, a folder or the id of a test, with its path from the root of the project."""
    file, separator, name = text.partition("::")
    path = Path(file).resolve()
    if not path.exists() or not path.is_relative_to(ROOT):
        sys.exit(f"TESTS names {file}, which is not in the project; give paths, as in: {USAGE}")
    return f"{path.relative_to(ROOT)}{separator}{name}"


def main(module_text: str = "", *test_texts: str) -> None:
    """Print the survivors and the counts. Only a wrong call is an error."""
    module = checked_module(module_text)
    tests = [checked_test(text) for text in test_texts]
    if not tests:
        sys.exit(f"TESTS is missing; name a few quick files that test the module, as in: {USAGE}")
    with TemporaryDirectory(prefix="mutants") as folder, chdir(folder):
        copy_project()
        mutants = plant_mutants(module)
        print(f"{len(mutants)} mutants; first the tests run twice without one", file=sys.stderr)
        counts = try_mutants(module, mutants, tests)
    survivors = counts[Outcome.SURVIVED] + counts[Outcome.NOT_COVERED]
    print(
        f"{len(mutants)} mutants: {counts[Outcome.KILLED]} killed, {survivors} survived "
        f"({counts[Outcome.NOT_COVERED]} of them not covered by any test), "
        f"{counts[Outcome.TIMED_OUT]} timed out"
    )


if __name__ == "__main__":
    main(*sys.argv[1:])
