"""A run that has read a substitute decides as with the real class, or is stuck until `resume`."""

import asyncio
import sys
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import make_dataclass
from types import ModuleType
from typing import Any

import pytest
from lives import DAY, SUSPENDED, as_main, life, outsider, process, simulated

from effactor import Do, Program, free_call, free_run_child, free_sleep, program
from effactor.errors import RunStuck
from effactor.programs import Again, free_patched
from effactor.schedules import spaced

attempts: list[int] = []
noted: list[object] = []


@pytest.fixture(autouse=True)
def clean_up() -> Iterator[None]:
    yield
    sys.modules.pop("freight", None)


async def run_until_restart(body: Program[Any, Any, Any]) -> None:
    """Run *body* for five seconds, and forget the library as a new process would."""
    attempts.clear()
    noted.clear()
    assert await life(body, 5) is SUSPENDED
    del sys.modules["freight"]


def import_busy() -> Any:
    """Act like `from freight import Busy`."""
    if "freight" not in sys.modules:
        module = ModuleType("freight")
        vars(module)["Busy"] = type("Busy", (OSError,), {"__module__": "freight"})
        vars(module)["Dock"] = make_dataclass("Dock", ["number"])
        vars(module)["Dock"].__module__ = "freight"
        sys.modules["freight"] = module
    return sys.modules["freight"].Busy


def ship() -> str:
    busy = import_busy()
    attempts.append(1)
    if len(attempts) < 3:
        raise busy("later")
    return "shipped"


def note(value: object) -> None:
    noted.append(value)


@program
def retrying() -> Do[Any, Any]:
    result = yield from free_call(ship).retry(spaced(DAY), on=OSError)
    yield from free_call(note, "first")
    is_patched = yield from free_patched("later")
    yield from free_call(note, is_patched)
    return result


@simulated
async def test_a_retry_continues_when_its_next_attempt_imports_the_library() -> None:
    await run_until_restart(retrying())
    assert await life(retrying(), 3 * DAY) == "shipped"
    assert noted == ["first", True]


@program
def importing_late(use: str) -> Do[Any, Any]:
    error = None
    try:
        yield from free_call(ship).refine(OSError)
    except OSError as caught:
        error = caught
    yield from free_sleep(20)
    is_busy = isinstance(error, import_busy())
    if use == "in a later step":
        yield from free_call(abs, 1)
    if use != "in the result":
        yield from free_call(note, is_busy)
    return is_busy


@pytest.mark.parametrize("use", ["in a step", "in a later step", "in the result"])
@simulated
async def test_a_test_for_a_class_that_is_imported_late_is_never_wrong(use: str) -> None:
    await run_until_restart(importing_late(use))
    async with process(as_main(importing_late(use))) as durable:
        with pytest.raises(RunStuck, match=r"before freight was imported.*resume the run"):
            await durable.result("r")
        assert noted == []
        await durable.resume("r")
        await asyncio.sleep(DAY)
        assert await durable.result("r") is True
    assert False not in noted


def unload() -> None:
    error = import_busy()("later")
    error.dock = sys.modules["freight"].Dock(4)
    raise error


@program
def unloading() -> Do[Any, Any]:
    yield from free_call(unload).refine(OSError)


@program
def reporting(error: OSError) -> Do[Any, Any]:
    yield from free_sleep(20)
    yield from free_call(note, str(error))
    return error


@program
def passing_on(way: str) -> Do[Any, Any]:
    error: Any = None
    try:
        yield from free_run_child(unloading(), id="child")
    except OSError as caught:
        error = caught
    yield from free_sleep(20)
    if way == "again":
        return Again(reporting(error))
    if way == "step":
        with suppress(Exception):
            yield from free_call(note, error)
    if way == "after an import":
        yield from free_call(ship).refine(OSError).attempt()
    return error


async def restart_with_the_error_of_a_child(way: str) -> None:
    async with process(passing_on, unloading, reporting) as durable:
        await durable.start(passing_on(way), id="r")
        await asyncio.sleep(5)
    del sys.modules["freight"]


@pytest.mark.parametrize("way", ["result", "again", "after an import"])
@simulated
async def test_the_error_of_a_child_reaches_a_client_through_substitutes(way: str) -> None:
    await restart_with_the_error_of_a_child(way)
    async with process(passing_on, unloading, reporting) as durable:
        await durable.result("r")
    sys.modules.pop("freight", None)
    async with outsider() as client:
        with pytest.raises(OSError, match="later"):
            await client.result("child")
        assert repr(await client.result("r")) == "Busy('later')"
        busy = import_busy()
        error = await client.result("r")
    assert type(error) is busy
    assert error.dock.number == 4


@simulated
async def test_a_step_gets_an_error_with_an_unloaded_part_only_after_an_import() -> None:
    await restart_with_the_error_of_a_child("step")
    async with process(passing_on, unloading, reporting) as durable:
        with pytest.raises(RunStuck, match="without freight:Dock, which is not loaded; import"):
            await durable.result("r")
    import_busy()
    async with process(passing_on, unloading, reporting) as durable:
        await asyncio.sleep(DAY)
        assert (await durable.result("r")).dock.number == 4
