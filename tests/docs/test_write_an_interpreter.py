"""The docstring of `step` lists exactly the operations that `step` can offer."""

import inspect
import re
from importlib import import_module
from pathlib import Path
from typing import Any, Final, NamedTuple
from unittest.mock import Mock

import pytest

import effactor
from effactor import Effect, free_sleep, perform, program
from effactor.interpreters import step
from effactor.programs import Do, Operation, Program, free_progress, free_run_child
from effactor.programs._operation import InternalOperation
from effactor_interpreters.fibers.synchronous import ENGINE

ROOT: Final = Path(__file__).parents[2]


class Row(NamedTuple):
    """What the docstring says of an operation. Without a public class, it names no module."""

    name: str
    module: str | None


def rows_of_the_docstring() -> list[Row]:
    rows: list[Row] = []
    docstring = inspect.getdoc(step) or ""
    for introduction, items in re.findall(r"(.*)\n\n((?:- .*\n)+)", docstring):
        module = re.search(r"in `(effactor\.\w+)`", introduction)
        for item in items.splitlines():
            names = re.findall(r"`(\w+)`", item.partition(":")[0])
            rows.extend(Row(name, module[1] if module else None) for name in names)
    return rows


def is_operation_class(value: object) -> bool:
    return isinstance(value, type) and Operation in value.__mro__[1:]


def operations_of_programs() -> dict[str, type[Any]]:
    """Find the operations among the values. Those of an interpreter arise only inside of it."""
    found: dict[str, type[Any]] = {}
    for file in sorted(Path(effactor.__file__).parent.rglob("*.py")):
        if not re.search(r"(?m)^class \w+\(.*Operation\b", file.read_text("utf-8")):
            continue
        module = import_module(".".join(file.relative_to(ROOT).with_suffix("").parts))
        found |= dict(inspect.getmembers(module, is_operation_class))
    del found[InternalOperation.__name__]
    return found


def first_request_of(workflow: Program[Any, Any, Any]) -> str:
    stepping = step(workflow)
    name = type(stepping.requests[0].operation).__name__
    stepping.close()
    return name


ROWS: Final = rows_of_the_docstring()
OPERATIONS: Final = operations_of_programs()


class Unhandled(Effect[None]): ...


def test_it_lists_each_operation_that_the_engine_leaves_to_an_interpreter() -> None:
    left = [name for name, operation in OPERATIONS.items() if operation not in ENGINE]
    effect = first_request_of(perform(Unhandled()))
    advice = "change the lists of operations in the docstring of step"
    assert sorted(row.name for row in ROWS) == sorted([*left, effect]), advice


@pytest.mark.parametrize("name", [row.name for row in ROWS if row.name in OPERATIONS])
def test_a_listed_operation_arrives_as_a_request(name: str) -> None:
    operation: Any = object.__new__(OPERATIONS[name])
    for slot in operation.__slots__:
        object.__setattr__(operation, slot, None if slot == "time_limit" else Mock())
    assert first_request_of(operation) == name


@pytest.mark.parametrize("row", [row for row in ROWS if row.module], ids=lambda row: row.name)
def test_a_public_operation_is_in_the_listed_module(row: Row) -> None:
    assert row.name in import_module(str(row.module)).__all__


def test_the_operations_of_the_last_list_have_no_public_class() -> None:
    packages = [
        import_module(f"effactor.{name}") for name in ("actors", "programs", "streams", "topics")
    ]
    public = {name for package in packages for name in package.__all__}
    assert [row.name for row in ROWS if row.module is None and row.name in public] == []


def test_progress_arrives_as_a_log() -> None:
    assert first_request_of(free_progress(1)) == "Log"


def test_a_child_run_arrives_as_its_operations() -> None:
    @program
    def child() -> Do[None]:
        yield from free_sleep(1)

    assert first_request_of(free_run_child(child())) == "Sleep"
