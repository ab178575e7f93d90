"""A stored value with a tag that this release does not know is reported as a later release's."""

import json
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, Final
from unittest.mock import patch

import pytest
from durable.every_engine import on_engines
from lives import Engine, as_main, ticking
from waiting import until

from effactor import Do, Program, free_call, free_wait_for_signal, program, pure
from effactor.errors import RunStuck, Undecodable
from effactor_interpreters.storage.values import Values, is_too_new
from effactor_interpreters.storage.values.forms import FORMS_BY_KEY

LATER: Final = "a later release of effactor has written it, with the tag"
on_each_engine = on_engines("simulated", "temporal")


@contextmanager
def without_ranges() -> Generator[None]:
    """Read values as a release would that has no tag for a `range` yet."""
    with patch.dict(FORMS_BY_KEY):
        del FORMS_BY_KEY["$range"]
        yield


@dataclass(frozen=True)
class Shelf:
    places: object = None
    secret: object = field(default=None, repr=False)


def error_of_reading(text: str) -> Undecodable:
    with pytest.raises(Undecodable) as raised:
        Values().loads(text)
    return raised.value


@pytest.mark.parametrize("tag", ["$matrix", "$slice", "$object", "$print", "$Ellipsis"])
@pytest.mark.parametrize("content", [[1, 2], {"rows": 2}, {}, "text", None])
def test_an_unknown_tag_is_reported_whatever_it_holds(tag: str, content: object) -> None:
    error = error_of_reading(json.dumps({tag: content}))
    assert error.reason.startswith(f"{LATER} {tag!r}")
    assert is_too_new(error)


def caused_by(cause: Exception) -> Exception:
    error = KeyError("outer")
    error.__cause__ = cause
    return error


@pytest.mark.parametrize(
    "value",
    [
        [1, {"a": (range(3),)}],
        {range(3): 1},
        frozenset({range(3)}),
        Shelf(places=[Shelf(range(3))]),
        Shelf(secret=range(3)),
        ValueError(range(3)),
        caused_by(ValueError(range(3))),
        ExceptionGroup("several", [ValueError(range(3))]),
    ],
    ids=repr,
)
def test_an_unknown_tag_is_reported_inside_another_value(value: object) -> None:
    text = Values().dumps(value)
    with without_ranges():
        error = error_of_reading(text)
    assert f"{LATER} '$range'" in error.reason
    assert is_too_new(error)


def test_the_error_can_be_stored_itself() -> None:
    error = error_of_reading('{"$matrix":[]}')
    assert str(Values().loads(Values().dumps(error))) == str(error)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ('{"$shop:Gone":{}}', "no class shop:Gone is loaded; import its module, or add"),
        ('{"$ErrorOfALaterPython":{"!args":[]}}', "no class ErrorOfALaterPython is loaded"),
        ('{"$GroupOfALaterPython":{"!exceptions":[]}}', "no class GroupOfALaterPython is loaded"),
        ('{"$ValueError":[]}', "expected dict, got list"),
        ('{"$tuple":5}', "expected list, got int"),
        ('{"$extension":["pay"]}', "only a step can refer to a function"),
    ],
)
def test_a_missing_class_or_damage_is_not_blamed_on_a_later_release(text: str, reason: str) -> None:
    error = error_of_reading(text)
    assert error.reason.startswith(reason)
    assert not is_too_new(error)


@pytest.mark.parametrize("name", ["effactor.schedules:Lunar", "effactor.calendars.lunar:Month"])
def test_a_missing_class_of_effactor_suggests_an_upgrade(name: str) -> None:
    error = error_of_reading(json.dumps({f"${name}": {}}))
    assert error.reason.endswith("upgrade if a later release of effactor has written it")


# ---------------------------------------------------------------- durable runs


def places() -> range:
    return range(3)


def refuse_places() -> None:
    raise ValueError(range(3))


@program
def with_argument(_places: object) -> Do[None]:
    yield from free_wait_for_signal("go")


@program
def with_result() -> Do[None]:
    yield from free_call(places)
    yield from free_wait_for_signal("go")


async def reason_of_check(engine: Engine, main: Any) -> str:
    with without_ranges():
        async with engine.outsider(main) as durable:
            await until(durable.check)  # Temporal lists a run a moment after its start
            return (await durable.check())[engine.id].reason


async def assert_is_stuck_without_ranges(engine: Engine, main: Any) -> None:
    assert LATER in await reason_of_check(engine, main)
    with without_ranges():
        async with engine.process(main) as durable:
            await durable.signal(engine.id, "wake up")
            with pytest.raises(RunStuck, match=LATER):
                await ticking(durable.result(engine.id))


@on_each_engine
async def test_a_run_waits_for_a_release_that_reads_its_argument(engine: Engine) -> None:
    await engine.suspend(with_argument, range(3))
    await assert_is_stuck_without_ranges(engine, with_argument)
    assert await engine.finish(with_argument, range(3), signals="go") is None


@on_each_engine
async def test_a_run_waits_for_a_release_that_reads_the_result_of_its_step(engine: Engine) -> None:
    await engine.suspend(with_result)
    await assert_is_stuck_without_ranges(engine, with_result)
    assert await engine.finish(with_result, signals="go") is None


async def send_and_finish(engine: Engine, main: Any) -> object:
    await engine.suspend(main)
    async with engine.outsider(main) as durable:
        await durable.signal(engine.id, "go", Shelf(range(3)))
    await assert_is_stuck_without_ranges(engine, main)
    return await engine.finish(main)


@on_each_engine
async def test_a_signal_is_kept_for_a_release_that_reads_it(engine: Engine) -> None:
    assert await send_and_finish(engine, as_main(free_wait_for_signal("go"))) == Shelf(range(3))


@on_each_engine
async def test_a_typed_signal_is_not_set_aside(engine: Engine) -> None:
    assert await send_and_finish(engine, as_main(free_wait_for_signal("go", Shelf))) == Shelf(
        range(3)
    )


async def fail_and_check(
    engine: Engine, failing: Program[Any, Any], fixed: Program[Any, Any]
) -> str:
    """Let a run fail after it was stuck at an exception, and check it during its cleanup."""
    main = as_main(failing.ensure(free_wait_for_signal("go")))
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck):
            await ticking(durable.run(main(), id=engine.id))
        await durable.fail(engine.id)
        await engine.waits(durable, "signal 'go'")
    return await reason_of_check(engine, as_main(fixed.ensure(free_wait_for_signal("go"))))


@on_engines("simulated")
async def test_the_exception_of_a_step_is_not_replaced(engine: Engine) -> None:
    step = free_call(refuse_places)
    assert LATER in await fail_and_check(engine, step, step)


@on_engines("simulated")
async def test_the_exception_of_a_bug_is_not_replaced(engine: Engine) -> None:
    failing = pure(1).map(lambda _: refuse_places())
    assert LATER in await fail_and_check(engine, failing, pure(1).map(str))
