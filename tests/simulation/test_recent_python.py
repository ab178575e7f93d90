"""What recent versions of Python have added is simulated or refused, and outlives no simulation."""

import _thread
import asyncio
import os
import queue
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent import futures, interpreters
from contextlib import closing
from contextvars import Context, ContextVar
from decimal import Decimal
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest

from effactor._internal.lazy_imports import HAS_LAZY_IMPORTS
from effactor.errors import EscapedEffect
from effactor.interpreters import explore, simulate

MONTH = 30 * 86_400


@pytest.fixture
def write_module(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[str], int]]:
    monkeypatch.syspath_prepend(tmp_path)
    yield (tmp_path / "recent_module.py").write_text
    for name in ("recent_module", "recent_clocks"):
        sys.modules.pop(name, None)


def in_an_interpreter() -> None:
    with closing(interpreters.create()) as interpreter:
        interpreter.exec("pass")


REFUSED: dict[str, Callable[[], object]] = {
    "start_joinable_thread": lambda: _thread.start_joinable_thread(int).join(),
    "InterpreterPoolExecutor.submit": lambda: futures.InterpreterPoolExecutor(1).submit(int),
    "Interpreter.exec": in_an_interpreter,
}
if sys.platform == "linux":
    REFUSED["os.timerfd_create"] = lambda: os.close(os.timerfd_create(time.CLOCK_MONOTONIC))


@pytest.mark.parametrize("call", REFUSED)
def test_a_source_of_real_time_or_concurrency_is_refused(call: str) -> None:
    error = simulate(REFUSED[call]).error
    assert isinstance(error, EscapedEffect)
    assert error.call == call


def test_os_times_follows_virtual_time() -> None:
    def scenario() -> float:
        before = os.times().elapsed
        time.sleep(1000)
        return os.times().elapsed - before

    assert simulate(scenario).value == 1000


@pytest.mark.parametrize("has_context", [True, False])
def test_a_thread_runs_in_the_same_context_as_live(*, has_context: bool) -> None:
    tenant = ContextVar("tenant", default="nobody")

    def scenario() -> list[str]:
        seen: list[str] = []
        context = Context()
        context.run(tenant.set, "given")
        tenant.set("of the starter")
        given = context if has_context else None
        thread = threading.Thread(target=lambda: seen.append(tenant.get()), context=given)
        thread.start()
        thread.join()
        return seen

    assert simulate(scenario).value == Context().run(scenario)


def on_a_held_lock(seconds: Any) -> None:
    with (lock := threading.Lock()):
        lock.acquire(timeout=seconds)


@pytest.mark.parametrize(
    "wait",
    [
        lambda seconds: time.sleep(seconds),  # noqa: PLW0108 - look it up in the run
        lambda seconds: threading.Event().wait(seconds),
        lambda seconds: queue.SimpleQueue[int]().get(timeout=seconds),
        on_a_held_lock,
    ],
)
def test_a_wait_takes_a_decimal_if_it_does_so_live(wait: Callable[[Any], object]) -> None:
    def scenario() -> type[Exception] | None:
        try:
            wait(Decimal("0.001"))
        except (TypeError, queue.Empty) as error:
            return type(error)
        return None

    assert simulate(scenario).value is scenario()


def test_uuids_depend_only_on_the_seed(monkeypatch: pytest.MonkeyPatch) -> None:
    def scenario() -> list[uuid.UUID]:
        return [uuid.uuid6(), uuid.uuid7(), uuid.uuid7(), uuid.uuid8()]

    first = simulate(scenario).value
    monkeypatch.setattr(uuid, "_node", 12345)  # another machine
    assert simulate(scenario).value == first


def seconds_ahead() -> float:
    return uuid.uuid7().time / 1000 - time.time()


def test_the_time_of_uuid7_reaches_neither_reset_nor_the_code_after_a_search() -> None:
    async def scenario() -> None:
        await asyncio.sleep(MONTH)
        uuid.uuid7()

    ahead: list[float] = []
    assert explore(scenario, 2, reset=lambda: ahead.append(seconds_ahead())).ok
    assert max(*ahead, seconds_ahead()) < 1


def test_an_import_does_not_move_the_time_of_uuid7(write_module: Callable[[str], int]) -> None:
    def scenario() -> float:
        import_module("recent_module")
        return seconds_ahead()

    write_module("import uuid\nID = uuid.uuid7()")
    assert simulate(scenario).value == 0


def test_a_module_that_a_run_imports_keeps_no_patch(write_module: Callable[[str], int]) -> None:
    write_module("from time import time")
    assert simulate(lambda: import_module("recent_module").time()).value == 946_684_800
    assert import_module("recent_module").time is time.time


@pytest.mark.parametrize("is_first_used_inside", [True, False])
def test_a_lazily_imported_clock_is_virtual_only_in_a_run(
    write_module: Callable[[str], int], tmp_path: Path, *, is_first_used_inside: bool
) -> None:
    # An import from a module that is loaded already, such as `time`, is never lazy.
    (tmp_path / "recent_clocks.py").write_text("from time import time")
    lazy = "lazy " if HAS_LAZY_IMPORTS else ""
    write_module(f"{lazy}from recent_clocks import time\ndef now(): return time()")
    module = import_module("recent_module")
    assert simulate(module.now if is_first_used_inside else lambda: None).ok
    assert module.now() > 10**9
    assert module.time is time.time
    assert simulate(module.now).value == 946_684_800


STOCK = "levels = {'book': 1}"
RACE = """
import asyncio, queue, random, threading, time
from effactor.interpreters import explore
from stock import levels

def real_functions():
    return threading._time, queue.time, random._urandom

async def buy(pause):
    await asyncio.sleep(pause)
    if levels["book"]:
        await asyncio.to_thread(time.sleep, 0.001)
        levels["book"] -= 1

async def two_buyers():
    levels["book"] = 1
    await asyncio.gather(buy(0), buy(0.005))
    assert levels["book"] == 0

print(explore(two_buyers, 200).failure)
print(real_functions())
"""


@pytest.mark.process
def test_a_report_is_the_same_if_all_imports_are_lazy(tmp_path: Path) -> None:
    (tmp_path / "stock.py").write_text(STOCK)
    (tmp_path / "race.py").write_text(RACE)

    def report(*options: str) -> str:
        command = [sys.executable, *options, "race.py"]
        return subprocess.check_output(command, cwd=tmp_path, text=True)

    eager = report()
    assert "levels['book']" in eager
    assert report("-X", "lazy_imports=all") == eager
