"""A search fails if the test reads the real clock through a saved function, and says where."""

import asyncio
import subprocess
import sys
import time
import timeit
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any

import pydantic
import pytest
import sqlalchemy
from django.db import models

from effactor import Actor
from effactor.errors import EscapedEffect
from effactor.interpreters import Simulation, explore, replay, simulate

NOTE = "the test has read the real clock"


@dataclass
class Saved:
    made: datetime = field(default_factory=datetime.now)


@dataclass
class Partial:
    made: datetime = field(default_factory=partial(datetime.now, UTC))


class Model(pydantic.BaseModel):
    made: datetime = pydantic.Field(default_factory=datetime.now)


@dataclass
class Seconds:
    made: float = field(default_factory=time.time)


class Nanoseconds(pydantic.BaseModel):
    made: int = pydantic.Field(default_factory=time.time_ns)


@dataclass
class Calendar:
    made: time.struct_time = field(default_factory=time.gmtime)


@dataclass
class LookedUp:
    made: datetime = field(default_factory=lambda: datetime.now(UTC))


def notes_of(error: BaseException | None) -> str:
    assert error is not None
    return "\n".join(getattr(error, "__notes__", ()))


@pytest.mark.parametrize("kind", [Saved, Partial, Model, Seconds, Nanoseconds, Calendar, LookedUp])
@pytest.mark.parametrize("holder", ["variable", "actor"])
def test_a_single_run_finds_a_real_time_in_its_data(kind: Callable[[], Any], holder: str) -> None:
    class Holder(Actor[Any]):
        def __init__(self) -> None:
            self.tokens = [kind()]

    def scenario(sim: Simulation) -> None:
        held = kind() if holder == "variable" else sim.spawn(Holder)
        raise LookupError(type(held).__name__)

    assert (NOTE in notes_of(simulate(scenario).error)) == (kind is not LookedUp)


def deadline(clock: Callable[[], float] = time.monotonic) -> int:
    return round(clock()) + 3600


async def in_a_task() -> None:
    expires = deadline()
    await asyncio.sleep(1)
    raise LookupError(bool(expires))


def in_a_thread() -> None:
    raise LookupError(bool(deadline()))


@pytest.mark.parametrize("scenario", [in_a_task, in_a_thread])
def test_a_search_names_the_call_of_a_real_clock(scenario: Callable[[], Any]) -> None:
    line = deadline.__code__.co_firstlineno + 1
    assert f"{NOTE}, with time.monotonic at test_real_clock.py:{line}" in str(explore(scenario))


def error_of(scenario: Callable[..., Any], **options: Any) -> BaseException | None:
    failure = explore(scenario, 3, **options).failure
    return None if failure is None else failure.error


@pytest.mark.parametrize(
    ("kind", "clock"),
    [
        (Saved, "datetime.now"),
        (Partial, "datetime.now"),
        (Seconds, "time.time"),
        (Calendar, "time.gmtime"),
    ],
)
def test_a_saved_clock_fails_a_search_that_would_pass(kind: Callable[[], Any], clock: str) -> None:
    def scenario() -> None:
        kind()

    error = error_of(scenario)
    assert isinstance(error, EscapedEffect)
    assert error.site == f"test_real_clock.py:{scenario.__code__.co_firstlineno + 1}"
    assert f"lambda: {clock}()" in str(error)
    assert "sim.allow(EscapedEffect)" in str(error)


def test_the_token_of_a_saved_clock_replays_its_failure() -> None:
    async def scenario() -> None:
        await asyncio.to_thread(deadline)

    failure = explore(scenario, 3).failure
    assert failure is not None
    assert str(replay(scenario, failure.token).error) == str(failure.error)


def test_a_saved_today_is_virtual_or_fails_the_search() -> None:
    def scenario(sim: Simulation, today: Callable[[], date] = date.today) -> None:
        years.add(today().year)

    years: set[int] = set()
    assert (error_of(scenario) is None) == (max(years) <= 2000)


def test_the_default_of_a_column_counts_as_the_users_code() -> None:
    column = sqlalchemy.Column("made", sqlalchemy.Float, default=time.time)
    table = sqlalchemy.Table("holds", sqlalchemy.MetaData(), column)

    def scenario() -> None:
        engine = sqlalchemy.create_engine("sqlite://")
        with engine.begin() as connection:
            table.create(connection)
            connection.execute(table.insert())
        engine.dispose()

    assert "the real clock of time.time" in str(error_of(scenario))


def test_the_default_of_a_django_field_counts_as_the_users_code() -> None:
    made: Any = models.FloatField(default=time.time)
    assert "the real clock of time.time" in str(error_of(made.get_default))


def test_an_import_may_read_a_saved_clock(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def scenario() -> None:
        del sys.modules[import_module("stamped").__name__]

    (tmp_path / "stamped.py").write_text(f"from {__name__} import Saved\nLOADED = Saved()")
    monkeypatch.syspath_prepend(tmp_path)
    assert error_of(scenario) is None


def test_a_librarys_own_saved_clock_fails_no_search() -> None:
    library: dict[str, Any] = {"clock": [time.time]}
    exec(compile("def log(): clock[0]()", "/site-packages/logs.py", "exec"), library)  # noqa: S102
    assert error_of(library["log"]) is None


def test_a_saved_function_that_is_given_its_time_fails_no_search() -> None:
    def scenario(sim: Simulation, convert: Callable[[float], object] = time.gmtime) -> None:
        convert(time.time())
        LookedUp()

    assert error_of(scenario) is None


def test_a_search_that_begins_at_the_real_time_may_read_the_real_clock() -> None:
    def in_a_dataclass() -> None:
        Saved()

    assert error_of(in_a_dataclass, reset=lambda: None) is None


def test_a_test_can_allow_the_real_clock_but_no_other_escape() -> None:
    def reads(sim: Simulation) -> None:
        sim.allow(EscapedEffect)
        Saved()

    def starts_a_process(sim: Simulation) -> None:
        reads(sim)
        subprocess.run([sys.executable, "-V"], check=False)

    assert error_of(reads) is None
    assert "subprocess.Popen" in str(error_of(starts_a_process))


def test_a_failure_that_holds_a_real_time_gets_one_note_with_the_line() -> None:
    def scenario() -> None:
        hold = Saved()
        assert hold.made.year == 2000

    notes = notes_of(error_of(scenario))
    assert notes.count(NOTE) == 1
    assert "with datetime.now at test_real_clock.py:" in notes


def test_a_failure_on_virtual_time_gets_no_such_note() -> None:
    async def scenario() -> None:
        times = [deadline(time.monotonic), time.time(), time.localtime(), LookedUp()]
        await asyncio.wait_for(asyncio.sleep(1), 5)
        raise LookupError(len(times))

    assert "clock" not in str(explore(scenario)).replace("test_real_clock", "")


def test_the_timer_of_timeit_is_virtual() -> None:
    def scenario() -> None:
        began = timeit.default_timer()
        time.sleep(60)
        assert timeit.default_timer() - began == 60

    assert error_of(scenario) is None
