"""The page "Write an interpreter" lists exactly the operations that `step` can offer."""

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
PAGE: Final = (ROOT / "docs/workflows/write-an-interpreter.md").read_text("utf-8")


class Row(NamedTuple):
    """What the page says of an operation. Without a public class, it names no module."""

    name: str
    module: str | None
    attributes: list[str]


def names_in(cell: str) -> list[str]:
    return re.findall(r"`([\w.]+)`", cell)


def rows_of_the_guide() -> list[Row]:
    rows: list[Row] = []
    for introduction, table in re.findall(r"(.*)\n\n((?:\|.*\n)+)", PAGE):
        module = re.search(r"from `(effactor\.\w+)`", introduction)
        for line in table.splitlines()[2:]:
            cells = line.strip("|").split("|")
            for name in names_in(cells[0]):
                if module is None:
                    rows.append(Row(name, None, []))
                else:
                    rows.append(Row(name, module[1], names_in(cells[2])))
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


ROWS: Final = rows_of_the_guide()
OPERATIONS: Final = operations_of_programs()


class Unhandled(Effect[None]): ...


def test_it_lists_each_operation_that_the_engine_leaves_to_an_interpreter() -> None:
    left = [name for name, operation in OPERATIONS.items() if operation not in ENGINE]
    effect = first_request_of(perform(Unhandled()))
    advice = "change the tables of operations in docs/workflows/write-an-interpreter.md"
    assert sorted(row.name for row in ROWS) == sorted([*left, effect]), advice


@pytest.mark.parametrize("name", [row.name for row in ROWS if row.name in OPERATIONS])
def test_a_listed_operation_arrives_as_a_request(name: str) -> None:
    operation: Any = object.__new__(OPERATIONS[name])
    for slot in operation.__slots__:
        object.__setattr__(operation, slot, None if slot == "time_limit" else Mock())
    assert first_request_of(operation) == name


@pytest.mark.parametrize("row", [row for row in ROWS if row.module], ids=lambda row: row.name)
def test_a_public_operation_has_the_listed_module_and_attributes(row: Row) -> None:
    module = import_module(str(row.module))
    assert row.name in module.__all__
    assert set(row.attributes) <= set(getattr(module, row.name).__slots__)


def test_the_operations_of_the_last_table_have_no_public_class() -> None:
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
