"""What mypy says to users: exact types with the plugin of `returns`, and errors as documented."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.campaign

DOCS = Path(__file__).parents[2] / "docs"

CONFIG = """
[mypy]
strict = True
plugins = returns.contrib.mypy.returns_plugin
enable_error_code = unused-awaitable
disable_error_code = empty-body

# Neither file has to do with them, and they bring 1,700 modules to read.
[mypy-langchain_core.*,pydantic_ai.*]
follow_imports = skip

[mypy-exact]
disable_error_code = empty-body, unused-awaitable
"""

EXACT = """
from collections.abc import Callable
from typing import Any, Never, assert_type

from returns.converters import flatten
from returns.iterables import Fold
from returns.pipeline import flow, pipe
from returns.pointfree import alt, apply, bind, bind_result, lash, map_
from returns.result import Result

from effactor import Effect
from effactor import Program, pure


class Sql(Effect[str]): ...
class Bad(Exception): ...
class Worse(Exception): ...


def get(key: str) -> Program[int, Bad, Sql]: ...
def put(value: int) -> Program[bytes, Bad, Sql]: ...
def half(value: int) -> Result[float, Bad]: ...
def worse(error: Bad) -> Worse: ...
def recover(error: Bad) -> Program[bytes, Worse, Sql]: ...
def function() -> Program[Callable[[int], float], Bad, Sql]: ...
def inside() -> Program[Program[int, Bad, Sql], Bad, Sql]: ...


assert_type(flow("a", get), Program[int, Bad, Sql])
assert_type(flow("a", get, bind(put), map_(len)), Program[int, Bad, Sql])
assert_type(flow("a", get, bind_result(half), alt(worse)), Program[float, Worse, Sql])
assert_type(flow("a", get, bind(put), lash(recover)), Program[bytes, Worse, Sql])
assert_type(flow("a", get, apply(function())), Program[float, Bad, Sql])
assert_type(pipe(get, bind(put))("a"), Program[bytes, Bad, Sql])
assert_type(flatten(inside()), Program[int, Bad, Sql])
assert_type(
    Fold.collect([get("a"), get("b")], Program.from_value(())),
    Program[tuple[int, ...], Bad | Any, Sql | Any],
)

# Methods unite failures; `bind` of `returns.pointfree` wants them equal.
assert_type(get("a").bind(lambda n: recover(Bad())), Program[bytes, Bad | Worse, Sql])
flow("a", get, bind(lambda n: recover(Bad())))  # type: ignore[arg-type]
"""

WRONG = """
from dataclasses import dataclass

from effactor import Message
from effactor import ActorRef
from effactor.errors import AskFailed
from effactor import Do
from effactor import Effect
from effactor import program
from effactor import perform
from effactor import free_sleep
from effactor import fail
from effactor import free_ask, free_tell
from effactor import run_free


class Get(Message[int]): ...


counter: ActorRef[Get] = ActorRef.at("/counter")


@program
def yields() -> Do[int, AskFailed]:
    n: int = yield free_ask(counter, Get())
    return n


@program
def drops() -> Do[None]:
    free_tell(counter, Get())
    yield from free_sleep(1)


@program
def answers_a_program(n: int) -> Do[int, str]:
    yield from free_sleep(1)
    return fail("negative")


@dataclass(frozen=True)
class Price(Effect[int]):
    product: str


@dataclass(frozen=True)
class Pay(Effect[None]):
    cents: int


@program
def spend(budget: int) -> Do[int, str, Price | Pay]:
    price = yield from perform(Price("tea"))
    yield from perform(Pay(price))
    return budget - price


run_free(spend(10))
"""


@pytest.fixture(scope="module")
def said(tmp_path_factory: pytest.TempPathFactory) -> list[str]:
    """What mypy says of both files, a line an error.

    mypy runs in another process, because it keeps millions of objects and changes the recursion
    limit. It checks both files in one call, because each call reads effactor again.
    """
    folder = tmp_path_factory.mktemp("mypy")
    for name, text in {"mypy.ini": CONFIG, "exact.py": EXACT, "wrong.py": WRONG}.items():
        (folder / name).write_text(text, encoding="utf-8")
    session = subprocess.run(
        [sys.executable, "-m", "mypy", "exact.py", "wrong.py"],
        cwd=folder,
        capture_output=True,
        encoding="utf-8",
        check=False,
        timeout=300,
    )
    assert session.stderr == ""
    *lines, end = session.stdout.splitlines()
    assert end.endswith("(checked 2 source files)")
    return lines


def test_functions_of_returns_have_exact_types_with_its_plugin(said: list[str]) -> None:
    assert [line for line in said if line.startswith("exact.py")] == []


def test_the_docs_quote_what_is_said(said: list[str]) -> None:
    errors = re.findall(r": error: (.*)  \[", "\n".join(said))
    assert len(errors) == 4
    quoted = "\n".join(page.read_text(encoding="utf-8") for page in sorted(DOCS.rglob("*.md")))
    assert [message for message in errors if message not in quoted] == []


def test_mypy_analyses_no_library_of_an_extra_for_import_effactor(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text("import effactor\n", encoding="utf-8")
    root = DOCS.parent
    config = f"[mypy]\nmypy_path = {root}, {root / 'interpreters'}\nfollow_imports = silent\n"
    (tmp_path / "mypy.ini").write_text(config, encoding="utf-8")
    command = [sys.executable, "-m", "mypy", "--verbose", "shop.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    modules = re.findall(r"Metadata not found for (\S+)", done.stderr)
    packages = {module.partition(".")[0] for module in modules} - sys.stdlib_module_names
    required = {"effactor", "effactor_interpreters", "returns", "typing_extensions"}
    assert packages - {"shop", "_typeshed"} == required
    assert len(modules) < 1300  # about 1,100, of effactor and the standard library
