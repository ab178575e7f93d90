"""The sets of an installed asyncio library have the same order in each run."""

import asyncio
import copy
import importlib
import operator
import py_compile
import sys
from collections.abc import Callable, Iterator
from itertools import count
from pathlib import Path
from typing import Any
from weakref import WeakSet

import pytest
from simulation.auditing import auditing

from effactor.interpreters import explore, simulate

SOURCE = """
import asyncio

def make(*items): return set(*items)
def recognises(value): return isinstance(value, set) and type(value) == set
def annotation(): return set[int]
"""


_numbers = count()


@pytest.fixture
def install(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[str], Any]]:
    """Return a function that installs and imports a library, which has only a `.pyc` file."""
    folder = tmp_path / "site-packages"
    folder.mkdir()
    monkeypatch.setattr(sys, "path", [str(folder), *sys.path])
    names: list[str] = []

    def install(source: str) -> Any:
        name = f"a_pool_{next(_numbers)}"
        file = folder / f"{name}.py"
        file.write_text(source)
        py_compile.compile(str(file), f"{file}c", doraise=True)
        file.unlink()
        importlib.invalidate_caches()
        names.append(name)
        return importlib.import_module(name)

    yield install
    for name in names:
        del sys.modules[name]


@pytest.fixture
def library(install: Callable[[str], Any]) -> Any:
    return install(SOURCE)


def test_objects_come_in_the_order_in_which_they_were_added(library: Any) -> None:
    async def scenario() -> None:
        things, pool = [object() for _ in range(50)][::-1], library.make()
        for thing in [*things, things[0]]:
            pool.add(thing)
        assert list(pool) == list(pool.copy()) == [pool.pop() for _ in things] == things
        with pytest.raises(KeyError):
            pool.pop()

    assert simulate(scenario).error is None
    assert "set" not in vars(library)


OPERATIONS = [
    *("update", "intersection_update", "difference_update", "symmetric_difference_update"),
    *("union", "intersection", "difference", "symmetric_difference"),
    *("__ior__", "__iand__", "__isub__", "__ixor__", "__or__", "__and__", "__sub__", "__xor__"),
]


@pytest.mark.parametrize("name", OPERATIONS)
@pytest.mark.parametrize("has_texts", [False, True])
def test_each_operation_gives_the_items_of_a_real_set_in_the_order_of_insertion(
    library: Any, name: str, *, has_texts: bool
) -> None:
    things = [str(number) if has_texts else object() for number in range(60)][::-1]

    def apply(left: Any, right: Any) -> list[object]:
        result = getattr(left, name)(right)
        return list(left if result is None else result)

    async def scenario() -> list[object]:
        return apply(library.make(things[:40]), library.make(things[20:]))

    real = apply(set(things[:40]), set(things[20:]))
    assert simulate(scenario).value == [thing for thing in things if thing in real]


def test_an_intersection_with_equal_items_keeps_the_order(library: Any) -> None:
    def addresses(ports: range) -> list[tuple[str, int]]:
        return [("host", port) for port in ports]

    async def scenario() -> list[object]:
        return list(library.make(addresses(range(60))) & set(addresses(range(30))))

    assert simulate(scenario).value == addresses(range(30))


def test_each_set_has_an_order_of_its_own(library: Any) -> None:
    async def scenario() -> None:
        things = [object() for _ in range(50)]
        forwards = library.make(things)
        backwards = library.make(reversed(things))
        assert list(forwards) == things
        assert list(backwards) == things[::-1]
        texts = [str(number) for number in range(50)]
        assert list(copy.deepcopy(library.make(texts))) == texts

    assert simulate(scenario).error is None


def test_an_operator_of_a_set_refuses_a_list(library: Any) -> None:
    async def scenario() -> None:
        operator.or_(library.make(), [1])

    assert isinstance(simulate(scenario).error, TypeError)


def test_all_else_is_as_with_a_real_set(library: Any) -> None:
    async def scenario() -> None:
        pool = library.make()
        for number in (3, 1, 2):
            pool.add(number)
        assert list(pool) == [1, 2, 3]
        assert library.recognises({1})
        assert library.recognises(pool)
        assert library.annotation().__origin__ is set
        with pytest.raises(RuntimeError, match="changed size"):
            _ = [pool.discard(number) for number in pool]

    assert simulate(scenario).error is None


@pytest.mark.search
def test_a_task_group_of_anyio_is_cancelled_alike_in_each_run() -> None:
    anyio = pytest.importorskip("anyio")

    async def child() -> None:
        with anyio.CancelScope():
            await anyio.sleep_forever()

    async def scenario() -> None:
        async with anyio.create_task_group() as group:
            for _ in range(6):
                group.start_soon(child)
            await asyncio.sleep(1)
            group.cancel_scope.cancel()

    with auditing(1):
        verdict = explore(scenario, schedules=3)
    assert verdict.ok, verdict


def test_a_weak_set_keeps_its_order_too() -> None:
    async def scenario() -> None:
        events = [asyncio.Event() for _ in range(50)][::-1]
        assert list(WeakSet(events)) == events

    assert simulate(scenario).error is None


@pytest.mark.search
def test_all_tasks_are_cancelled_alike_in_each_run() -> None:
    async def scenario() -> None:
        kept: list[asyncio.Task[None]] = []
        for _ in range(5):
            kept.append(asyncio.create_task(asyncio.sleep(9)))
            await asyncio.gather(*[asyncio.sleep(0) for _ in range(7)])  # so that hashes collide
        for task in asyncio.all_tasks() - {asyncio.current_task()}:
            task.cancel()
        await asyncio.wait(kept)

    with auditing(1):
        verdict = explore(scenario, schedules=20)
    assert verdict.ok, verdict


# ------------------------------------------------------------ which modules get the stable set


def assert_keeps_order(make: Callable[[], set[object]]) -> None:
    def scenario() -> None:
        things, pool = [object() for _ in range(50)][::-1], make()
        for thing in things:
            pool.add(thing)
        assert list(pool) == things

    assert simulate(scenario).error is None


@pytest.mark.parametrize(
    "imports",
    [
        "from anyio import sleep",
        "import asyncio as aio",
        "from asyncio import Queue",
        "from asyncio import Future",
        "from asyncio import get_running_loop",
        "from asyncio import locks",
        "from anyio.abc import TaskGroup",
    ],
)
def test_each_form_of_import_counts(install: Callable[[str], Any], imports: str) -> None:
    assert_keeps_order(install(f"{imports}\ndef make(): return set()").make)


@pytest.mark.parametrize(
    "check",
    [
        "type(value) == set",
        "type(value) in (list, set)",
        "{set: True}[type(value)]",
        "TABLE[type(value)]",
        "isinstance(value, set) and value is not ...",
        "asyncio.Event.set is not value",
    ],
)
def test_other_checks_of_the_type_work_on_stable_sets(
    install: Callable[[str], Any], check: str
) -> None:
    library = install(
        "import asyncio, collections\nTABLE = {set: True}\n"
        f"def make(): return collections.defaultdict(set)[0]\ndef check(value): return {check}"
    )
    assert simulate(lambda: [library.check({1}), library.check(library.make())]).value == [True] * 2
    assert_keeps_order(library.make)


@pytest.mark.parametrize(
    "source",
    [
        "def check(value): return type(value) is set",
        "def check(value): return set is value.__class__",
        "def check(value): return not (type(value)\n is not\n set)",
        "def check(value): return all(type(each) is set for each in [value])",
        "class A:\n @staticmethod\n def f(v): return type(v) is set\ndef check(v): return A.f(v)",
        "TABLE = {0: lambda v: type(v) is set}\ndef check(v): return TABLE[0](v)",
        "def wrap(f): return lambda v: f(v)\n@wrap\ndef check(v): return type(v) is set",
    ],
)
def test_a_module_that_compares_by_identity_keeps_the_real_class(
    install: Callable[[str], Any], source: str
) -> None:
    library = install(f"from asyncio import sleep\ndef make(): return set()\n{source}")
    assert simulate(lambda: [library.check({1}), library.check(library.make())]).value == [True] * 2


def test_pydantic_builds_a_model_of_such_a_module(install: Callable[[str], Any]) -> None:
    library = install(
        "from __future__ import annotations\nfrom asyncio import Queue\nimport pydantic\n"
        "def make():\n"
        " class Room(pydantic.BaseModel):\n"
        "  ids: set[int]\n"
        "  tags: set\n"
        "  seen: set[str] = pydantic.Field(default_factory=set)\n"
        " return Room(ids=['1'], tags=[2]).model_dump_json()"
    )
    assert simulate(library.make).value == '{"ids":[1],"tags":[2],"seen":[]}'


# ------------------------------------------------------------ the note of a report


def notes_of(scenario: Callable[[], object]) -> str:
    error = simulate(scenario).error
    assert error is not None
    return " ".join(getattr(error, "__notes__", ()))


def test_an_error_in_a_module_with_the_replaced_name_has_a_note(
    install: Callable[[str], Any],
) -> None:
    library = install("import asyncio\ndef check(v):\n kind = set\n assert type(v) is kind")

    async def in_a_task_group() -> None:
        async def check() -> None:
            library.check({1})

        async with asyncio.TaskGroup() as group:
            group.create_task(check())

    expected = f"the simulator has replaced `set` in {library.__name__}"
    assert expected in notes_of(in_a_task_group)
    assert expected in str(explore(lambda: library.check({1}), 2))


def test_an_error_in_a_library_that_has_got_a_stable_set_has_a_note(
    install: Callable[[str], Any], library: Any
) -> None:
    strict = install("def check(value): assert type(value) is set")
    assert "subclass of `set`" in notes_of(lambda: strict.check(library.make()))


def test_other_errors_have_no_note_on_sets(install: Callable[[str], Any], library: Any) -> None:
    plain = install("import asyncio\ndef fail(): asyncio.Event().set(); raise KeyError")
    assert notes_of(plain.fail) == ""
    assert notes_of(lambda: library.make().missing) == ""
