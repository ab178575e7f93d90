"""Run the code blocks of README.md and docs/ as tests.

A page is one script: its blocks share a namespace, run in order, and see
themselves as ``__main__``. Four fences are run:

* ``python`` is executed; lines that begin with ``>>>`` are doctests;
* ``pycon`` is a console session, each answer compared;
* ``output`` holds what the block before it printed; ``...`` stands for any text;
* ``console`` holds a call of pytest, effactor or manage.py after ``$``, and what it prints. It runs
  in a folder of the page, where each ``python`` or ``yaml`` block is a file whose first line is a
  comment with its name. A file of tests, or a file in a subfolder, is not executed otherwise: so
  Django, which a process can configure only once, stays out of this one. Calls of other
  programs are not run.

A page whose Python reads ``DATABASE_URL`` or ``REDIS_URL`` gets the URL of a private server.
Lines that are no script have the fence ``text``, and a test of their own: see ``fragments.py``.
"""

import gc
import linecache
import os
import re
import selectors
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import weakref
from collections.abc import Generator, Iterator
from contextlib import ExitStack, redirect_stdout
from doctest import ELLIPSIS, NORMALIZE_WHITESPACE, REPORT_NDIFF, OutputChecker
from doctest import Example as Expected
from functools import cached_property
from importlib import import_module
from io import StringIO
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, override

import forced_batches
import hanging
import pytest
from effort import SEED, scaled
from hypothesis import given, settings
from hypothesis import strategies as st
from postgres_node import new_postgres
from sessions import ENVIRONMENT, plugin_options
from sybil import Document, Example, Sybil
from sybil.evaluators.python import PythonEvaluator
from sybil.parsers.myst import CodeBlockParser, PythonCodeBlockParser

if TYPE_CHECKING:
    from sybil.typing import Evaluator


# Shared fixtures, and the kinds of tests. The pages and their examples use them, too.
pytest_plugins = [
    "worlds",
    "common",
    "redis_servers",
    "kafka_servers",
    "postgres_servers",
    "ray_servers",
    "temporal_servers",
    "plugin_sessions",
    "pytester",
    "kinds",
    "timing",
]

collect_ignore = [
    "docs/_build",  # the site has copies of the examples' tests
    "docs/examples/tour",  # tests/docs/test_tour.py runs it in its own folder
]
# These files test what Python 3.14 lacks, and a skipped test would fail the gate.
collect_ignore_glob = ["*_python_3_15.py"] if sys.version_info < (3, 15) else []

os.environ.pop("COLUMNS", None)  # it would change the width of the reports that tests compare

# By default the collector runs after each 700 new objects, which slows the simulator down.
gc.set_threshold(50_000)

# A deadline reads the wall clock: on a busy machine it fails a test that is right. Only a campaign
# draws new examples, so the gate has the same result each time.
settings.register_profile("effactor", deadline=None, max_examples=scaled(10), derandomize=not SEED)
settings.load_profile("effactor")


def pytest_report_header() -> list[str]:
    """Say how to repeat a campaign."""
    return [f"campaign: to repeat it, give make SEED={SEED}"] if SEED else []


def pytest_configure() -> None:
    """Force batches if that is requested, let each event loop notice a hang, and let Ctrl-C work.

    A process that a shell starts in the background ignores SIGINT, and its children inherit that.
    """
    forced_batches.force_if_requested()
    selectors.DefaultSelector = hanging.Selector  # type: ignore[misc]
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


@given(st.none())
def _first_property(_: None) -> None:
    pass


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Pause the garbage collector: collecting tests makes many objects, and little garbage."""
    # Hypothesis's first test asks the collector who holds its generator. That takes longer with
    # each object, and where the variable CI is set, it warns if the holder is frozen.
    _first_property()
    gc.disable()
    try:
        return (yield)
    finally:
        gc.enable()


def pytest_collection_finish(session: pytest.Session) -> None:
    """Freeze the collected tests and all modules, so that the garbage collector skips them."""
    if not session.config.getoption("collectonly"):
        _ = gc.collect()
    gc.freeze()


@pytest.fixture(autouse=True, scope="module")
def _garbage() -> Iterator[None]:
    """Collect a file's garbage with its last test, so that no test elsewhere fails for it."""
    yield
    gc.collect()
    gc.freeze()  # or each collection would take longer than the one before, up to seconds


class Page(Document):
    """A page that runs as the module ``__main__``.

    Dataclasses, type hints and pickle look a class's module up by name, so a
    bare namespace is not enough.
    """

    def __init__(self, text: str, path: str) -> None:
        super().__init__(text, path)
        self.module = ModuleType("__main__")
        self.namespace = self.module.__dict__
        self.printed = ""
        self.files: list[str] = []
        # Tools that read the source of a function need a Python file with the same line numbers.
        # So they get the page with empty lines instead of everything outside its Python blocks.
        outside_python = r"(?ms)(\A|^```$).*?(^```python$|\Z)"
        code = re.sub(outside_python, lambda match: "\n" * match[0].count("\n"), text)
        linecache.cache[path] = len(code), None, code.splitlines(keepends=True), path

    @cached_property
    def folder(self) -> Path:
        """Where its files are and its sessions run."""
        folder = Path(tempfile.mkdtemp(prefix="page"))
        weakref.finalize(self, shutil.rmtree, folder, ignore_errors=True)
        return folder

    @cached_property
    def database_url(self) -> str:
        """Start a Postgres, and return its URL for SQLAlchemy."""
        servers = ExitStack()
        weakref.finalize(self, servers.close)
        postgres = servers.enter_context(new_postgres())
        return postgres.url.replace("postgresql", "postgresql+asyncpg")

    @cached_property
    def redis_url(self) -> str:
        """Start a Redis, and return its URL."""
        # Imported here, because pytest must load a plugin before anybody else does.
        redis = import_module("redis_servers").RedisServer(self.folder)
        weakref.finalize(self, redis.stop)
        return str(redis.url)

    @override
    def evaluate(self, example: Example, evaluator: Evaluator) -> None:
        output = StringIO()
        header = re.match(r"# ([\w/]+)\.py\n", str(example.parsed))
        if header is not None:
            module_name = header[1]
            path = self.folder / f"{module_name}.py"
            path.parent.mkdir(parents=True, exist_ok=True)
            if "/" in module_name:  # or an example's module of the same name would be found first
                (self.folder / module_name.partition("/")[0] / "__init__.py").touch()
            path.write_text(str(example.parsed), encoding="utf-8")
            if module_name.startswith("test_") or "/" in module_name:
                return  # pytest runs it, in a console block
            self.files.append(module_name)
        # An example may have a module of the same name.
        hidden = {file: sys.modules.pop(file) for file in self.files if file in sys.modules}
        try:
            with pytest.MonkeyPatch.context() as patch, redirect_stdout(output):
                patch.setitem(sys.modules, "__main__", self.module)
                if 'os.environ["DATABASE_URL"]' in self.text:
                    patch.setenv("DATABASE_URL", self.database_url)
                if 'os.environ["REDIS_URL"]' in self.text:
                    patch.setenv("REDIS_URL", self.redis_url)
                if self.files:
                    patch.chdir(self.folder)
                    patch.syspath_prepend(self.folder)  # pyright: ignore[reportUnknownMemberType]
                super().evaluate(example, evaluator)
        finally:
            for file in self.files:
                sys.modules.pop(file, None)  # a later block may change it
            sys.modules.update(hidden)
            self.printed = output.getvalue()
            sys.stdout.write(self.printed)  # for pytest's report of a failure


def compare_output(example: Example) -> str | None:
    """Compare an ``output`` block with what the block before it printed."""
    page = example.document
    assert isinstance(page, Page)
    checker = OutputChecker()
    if checker.check_output(example.parsed, page.printed, ELLIPSIS):
        return None
    return checker.output_difference(Expected("", example.parsed), page.printed, REPORT_NDIFF)


def run_session(example: Example) -> str | None:
    """Call a program as a ``console`` block does, and compare what it prints."""
    page = example.document
    assert isinstance(page, Page)
    command, _, expected = str(example.parsed).partition("\n")
    prompt, program, *arguments = shlex.split(command)
    # A worker never ends; tests/durable/in_django runs that command.
    if arguments[:1] == ["manage.py"] and "worker" not in arguments:
        program = "django"
        arguments = [*arguments[1:], "--settings=settings"]
    if prompt != "$" or program not in {"pytest", "effactor", "django"}:
        return None  # of another program
    options = plugin_options() if program == "pytest" else ()
    if "--ds=" in command:
        options += ("-p", "django")
    result = subprocess.run(  # noqa: S603 - the arguments are ours
        [sys.executable, "-m", program, *options, *arguments],
        cwd=page.folder,
        env={
            **os.environ,
            **ENVIRONMENT,
            "PYTHONPATH": os.pathsep.join(sys.path),
            # What Hypothesis has learned of effactor's modules takes seconds to learn again.
            "HYPOTHESIS_STORAGE_DIRECTORY": str(Path(__file__).parent / ".hypothesis"),
        },
        capture_output=True,
        encoding="utf-8",
        check=False,
    )
    checker = OutputChecker()
    if checker.check_output(expected, result.stdout, ELLIPSIS | NORMALIZE_WHITESPACE):
        return None
    difference = checker.output_difference(Expected("", expected), result.stdout, REPORT_NDIFF)
    return difference + result.stderr


def write_file(example: Example) -> None:
    """Put a ``yaml`` block into the page's folder if its first line names a file."""
    page = example.document
    assert isinstance(page, Page)
    header = re.match(r"# (\w+\.yaml)\n", str(example.parsed))
    if header is not None:
        (page.folder / header[1]).write_text(str(example.parsed), encoding="utf-8")


def refuse_fence(example: Example) -> str:
    """Refuse a fence that reads as Python and would not be run."""
    del example
    return "name the fence python or pycon, so that it runs, or text, so that it does not"


console = PythonCodeBlockParser(doctest_optionflags=ELLIPSIS)
console.codeblock_parser = CodeBlockParser("pycon", PythonEvaluator())

pytest_collect_file = Sybil(
    parsers=[
        PythonCodeBlockParser(doctest_optionflags=ELLIPSIS),
        console,
        CodeBlockParser("output", compare_output),
        CodeBlockParser("console", run_session),
        CodeBlockParser("yaml", write_file),
        *(CodeBlockParser(name, refuse_fence) for name in ("py", "py3", "python3", "Python")),
    ],
    pattern="*.md",
    document_types={".md": Page},
).pytest()
