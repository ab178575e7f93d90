"""The private names of asyncio are in one module, behind a check that names what has changed."""

import ast
import asyncio
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from effactor import pure
from effactor.interpreters import simulate
from effactor_interpreters.simulation.internals import asyncio_internals
from effactor_interpreters.simulation.internals.asyncio_internals import REQUIREMENTS, check_asyncio

ASYNCIO = Path(asyncio.__file__).parent
INTERNALS = Path(asyncio_internals.__file__)
INTERPRETERS = INTERNALS.parents[2]
PRIVATE = re.compile(r"_[A-Za-z]\w*[^\W_]")

NOT_OF_ASYNCIO = {"_getframe", "_exit"}
"""Names of `sys` and `os` that asyncio's source has too."""

OF_OTHER_OBJECTS = {
    "library_sets.py": {"_asyncio"},  # the name of a module, which it only compares
    "locks.py": {"_lock", "_waiters"},  # of `threading.Condition`
    "started_threads.py": {"_context"},  # of `threading.Thread`
    # Of `SimulatedRun`.
    **{
        name: {"_clients"}
        for name in ("causes.py", "observed_steps.py", "pair_runs.py", "racers.py")
    },
    # Of the pools of asyncpg and redis-py.
    "shared_clients.py": {"_close", "_closed", "_closing", "_lock", "_loop", "_queue"},
}
"""Names that asyncio has too, by the file that uses them on objects that are not asyncio's."""


@pytest.fixture
def unchecked() -> Iterator[None]:
    check_asyncio.cache_clear()
    yield
    check_asyncio.cache_clear()


@pytest.mark.usefixtures("unchecked")
def test_a_name_that_is_gone_stops_each_simulation(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(asyncio.BaseEventLoop, "_check_callback")
    for _ in range(2):
        with pytest.raises(
            RuntimeError, match=r"BaseEventLoop._check_callback is missing. Upgrade"
        ):
            simulate(pure(1))


@pytest.mark.usefixtures("unchecked")
def test_the_policies_of_event_loops_are_optional(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(asyncio.events, "_BaseDefaultEventLoopPolicy")
    assert REQUIREMENTS.problems() == []


def test_a_function_with_other_parameters_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    def run(handle: object, loop: object) -> None: ...

    monkeypatch.setattr(asyncio.Handle, "_run", run)
    with pytest.raises(RuntimeError, match=r": asyncio.events.Handle._run has other parameters\. "):
        simulate(pure(1))


@pytest.mark.usefixtures("unchecked")
def test_an_unknown_way_to_resume_a_task_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(asyncio_internals, "RESUME_CALLBACK_NAMES", ("",))
    with pytest.raises(RuntimeError, match="a task resumes by an unknown callback, task_wakeup"):
        simulate(pure(1))


@pytest.mark.usefixtures("unchecked")
def test_a_mock_of_a_public_method_is_no_change(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(asyncio.BaseEventLoop, "create_server", None)
    assert simulate(pure(1)).value == 1


@pytest.mark.process
def test_a_python_with_renamed_names_gets_each_of_them_named(tmp_path: Path) -> None:
    copy = shutil.copytree(ASYNCIO, tmp_path / "asyncio", ignore=shutil.ignore_patterns("*.pyc"))
    renamed = r"\b(_locked|_args|_sock_sendfile_fallback|_set_result_unless_cancelled)\b"
    for file in copy.glob("*.py"):
        file.write_text(re.sub(renamed, r"\1_new", file.read_text()))
    script = "import effactor, effactor.interpreters as i; i.simulate(effactor.pure(1))"
    ended = subprocess.run(
        [sys.executable, "-c", script], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    message = ended.stderr.splitlines()[-1]
    assert re.split(r"\d: |\. Upgrade", message)[1].split("; ") == [
        "asyncio.events.Handle._args is missing",
        "asyncio.futures._set_result_unless_cancelled is missing",
        "asyncio.tasks.sleep does not use _set_result_unless_cancelled",
        "asyncio.locks.Lock does not use _locked",
        "asyncio.base_events.BaseEventLoop._sock_sendfile_fallback is missing",
    ]


@pytest.fixture(scope="module")
def names_of_asyncio() -> set[str]:
    source = "".join(file.read_text() for file in ASYNCIO.glob("*.py"))
    return set(re.findall(rf"\b{PRIVATE.pattern}\b", source)) - NOT_OF_ASYNCIO


def foreign_names(tree: ast.Module) -> set[str]:
    """List the private names that a module uses on other objects than its own."""
    used: set[str] = set()
    own: set[str] = set()
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(value=ast.Name(id="self"), attr=name) | ast.FunctionDef(name=name):
                own.add(name)
            case ast.Attribute(attr=name) | ast.Constant(value=str(name)):
                used.add(name)
            case ast.ImportFrom(module=str(module), names=names) if module.startswith("asyncio"):
                used.update(each.name for each in names)
            case _:
                pass
    return used - own


def names_of_subclasses(tree: ast.Module) -> set[str]:
    """List the names that subclasses of asyncio's classes override or inherit."""
    inherited = set(vars(asyncio.BaseEventLoop)) | set(
        asyncio.BaseEventLoop.__init__.__code__.co_names
    )
    for kind in (*asyncio.SelectorEventLoop.__mro__, asyncio.TimerHandle, asyncio.Task):
        inherited.update(dir(kind))
    names: set[str] = set()
    for node in ast.walk(tree):
        bases = map(ast.unparse, node.bases) if isinstance(node, ast.ClassDef) else ()
        if any(re.search(r"asyncio\.|(Loop|Handle|Task|Future)\b", base) for base in bases):
            names.update(re.findall(r"\w+", ast.unparse(node)))
    return names & inherited


@pytest.mark.search
def test_no_other_module_uses_a_private_name_of_asyncio(names_of_asyncio: set[str]) -> None:
    found: dict[str, set[str]] = {}
    for file in (*INTERPRETERS.glob("simulation/**/*.py"), *INTERPRETERS.glob("testing/**/*.py")):
        tree = ast.parse(file.read_text())
        names = (foreign_names(tree) | names_of_subclasses(tree)) & names_of_asyncio
        names -= OF_OTHER_OBJECTS.get(file.name, set())
        if names and file != INTERNALS:
            found[file.name] = names
    assert not found, f"move them to {INTERNALS.name} and its REQUIREMENTS, or OF_OTHER_OBJECTS"


def test_each_private_name_that_is_used_is_checked(names_of_asyncio: set[str]) -> None:
    tree = ast.parse(INTERNALS.read_text())
    used = (foreign_names(tree) | names_of_subclasses(tree)) & names_of_asyncio
    checked = {
        name for each in REQUIREMENTS.names for name in (each.name, each.owner.split(":")[-1])
    }
    assert used - checked == {"_BaseDefaultEventLoopPolicy"}  # Python 3.16 is to remove it
