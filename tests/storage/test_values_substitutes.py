"""An exception whose module is not loaded is read as a substitute, which acts as its original."""

import json
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from email.message import Message
from importlib import import_module
from pathlib import Path
from typing import Any
from urllib.error import HTTPError

import pydantic
import pytest

from effactor._internal.quoting import error_text, quoted
from effactor.errors import NotStored, Undecodable, Unencodable
from effactor_interpreters.storage.values import Values, shown

BASES = """
class CourierError(OSError): ...
class Temporary: ...
"""
COURIER = """
from dataclasses import dataclass, field
from enum import IntEnum
from courier_bases import CourierError, Temporary

class Late(CourierError): ...
class Lost(Late, Temporary, KeyError): ...
class Several(ExceptionGroup): ...

class Full(Late):
    def __init__(self, *, free):
        super().__init__()
        self.free = free

    def __str__(self):
        return f"only {self.free} left"

@dataclass
class Refused(Exception):
    user: str
    token: str = field(repr=False)
    attempts: int = 1
    trace: str = field(default="", compare=False)

class Code(IntEnum):
    CLOSED = 4

class Coded(Late):
    def __init__(self):
        self.code = Code.CLOSED

@dataclass
class Route:
    city: str

class Blocked(Late):
    def __init__(self):
        self.route = Route("Oslo")

Aliased = type("Generated", (Late,), {"__module__": __name__})

def local():
    class Unnamed(Late): ...
    return Unnamed("no")

def caused():
    error = ValueError(Late("inner"))
    error.__cause__ = Full(free=1)
    return error
"""
ERRORS = [
    "Late(11, 'later')",
    "Lost('parcel')",
    "Full(free=2)",
    "Refused('ada', 'hunter2', trace='t')",
    "Aliased('x')",
    "Coded()",
    "Several('two', [Late(1), Full(free=0)])",
    "local()",
    "caused()",
]


@dataclass
class Library:
    folder: Path

    def error(self, source: str) -> Any:
        return eval(source, vars(import_module("courier")))  # noqa: S307 - of this file

    def unload(self) -> None:
        sys.modules.pop("courier", None)
        sys.modules.pop("courier_bases", None)


@pytest.fixture
def library(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Library]:
    (tmp_path / "courier_bases.py").write_text(BASES)
    (tmp_path / "courier.py").write_text(COURIER)
    monkeypatch.setattr(sys, "path", [str(tmp_path), *sys.path])
    library = Library(tmp_path)
    yield library
    library.unload()


def stored(library: Library, source: str) -> str:
    # A local class stays in memory, so give it a name that no class has.
    return Values().dumps(library.error(source)).replace("Unnamed", "Missing")


def builtin_bases(error: object) -> list[type[Any]]:
    return [base for base in type(error).__mro__ if base.__module__ == "builtins"]


@pytest.mark.parametrize("source", [source for source in ERRORS if source != "local()"])
def test_a_substitute_has_the_bases_texts_and_digest_of_its_original(
    library: Library, source: str
) -> None:
    error = library.error(source)
    text = Values().dumps(error)
    library.unload()
    substitute = Values().loads(text)
    assert "courier" not in sys.modules
    assert builtin_bases(substitute) == builtin_bases(error)
    assert str(substitute) == str(error)
    assert repr(substitute) == repr(error)
    assert error_text(substitute.__cause__) == error_text(error.__cause__)
    assert Values().strict_digest(substitute) == Values().strict_digest(error)


WITH_OBJECTS = ["Blocked()", "Late(Route('Oslo'))"]


@pytest.mark.parametrize("source", WITH_OBJECTS)
def test_a_substitute_with_an_unloaded_object_has_its_texts_but_no_digest(
    library: Library, source: str
) -> None:
    error = library.error(source)
    text = Values().dumps(error)
    library.unload()
    substitute = Values().loads(text)
    assert (str(substitute), repr(substitute)) == (str(error), repr(error))
    with pytest.raises(Unencodable, match="without courier:Route, which is not loaded; import"):
        Values().strict_digest(substitute)


def test_a_loaded_module_that_lacks_the_class_of_a_part_is_refused(library: Library) -> None:
    text = stored(library, "Blocked()").replace("courier:Route", "json:Route")
    library.unload()
    with pytest.raises(Undecodable, match="no class json:Route is loaded"):
        Values().loads(text)


@pytest.mark.parametrize("source", ERRORS + WITH_OBJECTS)
def test_a_substitute_is_stored_as_its_original(library: Library, source: str) -> None:
    text = stored(library, source)
    library.unload()
    assert Values().dumps(Values().loads(text)) == text


def test_the_real_class_is_used_as_soon_as_its_module_is_loaded(library: Library) -> None:
    text = stored(library, "Full(free=2)")
    library.unload()
    values = Values()
    substitute = values.loads(text)
    full = import_module("courier").Full
    assert type(values.loads(text)) is full
    assert type(values.loads(values.dumps(substitute))) is full


@pytest.mark.parametrize("source", ["Full(free=2)", "local()"])
def test_a_substitute_has_a_distant_base_that_is_loaded(library: Library, source: str) -> None:
    text = stored(library, source)
    del sys.modules["courier"]
    assert isinstance(Values().loads(text), import_module("courier_bases").CourierError)


@pytest.mark.parametrize("module", ["courier", "courier_bases"])
def test_a_loaded_module_that_lacks_the_class_or_a_base_is_refused(
    library: Library, module: str
) -> None:
    text = stored(library, "Late()")
    library.unload()
    vars(import_module(module)).clear()
    with pytest.raises(Undecodable, match=rf"no class {module}:\w+ is loaded"):
        Values().loads(text)


def test_a_loaded_mixin_is_not_left_out(library: Library) -> None:
    text = stored(library, "Lost()")
    del sys.modules["courier"]
    with pytest.raises(Undecodable, match="its base Temporary, which is no exception; import its"):
        Values().loads(text)


def test_a_renamed_class_is_preferred_to_a_substitute(library: Library) -> None:
    text = stored(library, "Late()")
    library.unload()
    assert type(Values({"courier.Late": TimeoutError}).loads(text)) is TimeoutError


def test_a_module_that_is_half_imported_counts_as_not_loaded(library: Library) -> None:
    text = stored(library, "Late(1)")
    library.unload()
    reads = f"from {Values.__module__} import Values\nearly = Values().loads({text!r})\n"
    (library.folder / "courier.py").write_text(reads + COURIER)
    assert repr(import_module("courier").early) == "Late(1)"


def test_a_substitute_keeps_a_hidden_field_and_does_not_show_it(library: Library) -> None:
    text = stored(library, "Refused('ada', 'hunter2')")
    library.unload()
    error = Values().loads(text)
    assert error.token == "hunter2"  # noqa: S105 - of a test
    texts = [repr(error), quoted(error), error_text(error), shown(Values().dumps(error))]
    assert "hunter2" not in str(texts)


def test_a_member_of_an_enum_that_is_not_loaded_cannot_be_used(library: Library) -> None:
    text = stored(library, "Coded()")
    library.unload()
    with pytest.raises(NotStored, match=r"Coded\.code, a Code"):
        int(Values().loads(text).code)


hooks: list[str] = []


class Registering(type):
    def __new__(cls, name: str, bases: tuple[type, ...], body: dict[str, Any]) -> Registering:
        hooks.append("metaclass")
        return super().__new__(cls, name, bases, body)


class Registered(Exception, metaclass=Registering):
    def __init_subclass__(cls) -> None:
        hooks.append("subclass")


def test_stored_bases_run_no_hook() -> None:
    hooks.clear()
    description = {"bases": ["KeyError", f"{__name__}:Registered"], "str": "text"}
    error = Values().loads(json.dumps({"$absent:Error": {"!args": [], "!class": description}}))
    assert isinstance(error, Registered)
    assert hooks == []


WORKER = """
import asyncio, sys
from effactor import ActorSystem, free_call, free_wait_for_signal, program
from effactor.durable import Durable

def send():
    import courier
    raise courier.Full(free=2)

def report(error):
    return str(error)

@program
def parcel():
    try:
        yield from free_call(send).refine(OSError)
    except OSError as error:
        yield from free_call(report, error)
        yield from free_wait_for_signal("go")
        return repr(error), str(error), error.free

async def main():
    async with ActorSystem() as system, Durable(system, "runs.db", [parcel]) as durable:
        if sys.argv[1] == "first":
            await durable.start(parcel(), id="p")
            while "only 2 left'" not in str(await durable.history("p")):
                await asyncio.sleep(0.02)
        else:
            print(dict(await durable.check()))
            await durable.signal("p", "go", None)
            print(await durable.run(parcel(), id="p"), "courier" in sys.modules)

asyncio.run(main())
"""


@pytest.mark.process
def test_a_new_process_continues_a_run_without_importing_the_library(library: Library) -> None:
    (library.folder / "worker.py").write_text(WORKER)

    def run_worker(life: str) -> str:
        command = [sys.executable, "worker.py", life]
        return subprocess.check_output(command, cwd=library.folder, text=True, timeout=120)

    run_worker("first")
    assert run_worker("second").splitlines() == ["{}", "('Full()', 'only 2 left', 2) False"]


def errors_of_libraries() -> list[Exception]:
    psycopg = import_module("psycopg")  # the unmarked tests run without it
    with pytest.raises(psycopg.OperationalError) as refused:
        psycopg.connect("host=/nowhere")
    with pytest.raises(pydantic.ValidationError) as invalid:
        pydantic.TypeAdapter(int).validate_python("many")
    busy = HTTPError("http://shop", 503, "busy", Message(), None)
    busy.close()
    return [refused.value, invalid.value, busy]


READER = """
import json, sys, tempfile
from effactor_interpreters.storage.values import Values

errors = Values().loads(sys.stdin.read())
assert not {"psycopg", "pydantic_core", "urllib.error"} & sys.modules.keys()
print(json.dumps([list(map(str, errors)), Values().dumps(errors)]))
"""


@pytest.mark.process
def test_a_new_process_reads_and_stores_the_exceptions_of_real_libraries() -> None:
    errors = errors_of_libraries()
    text = Values().dumps(errors)
    command = [sys.executable, "-c", READER]
    output = subprocess.check_output(command, input=text, text=True, timeout=120)
    messages, stored_again = json.loads(output)
    assert messages == list(map(str, errors))
    assert json.loads(stored_again) == json.loads(text)
