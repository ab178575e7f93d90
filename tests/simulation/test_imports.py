"""The code of a module that is first imported in a simulation runs outside of it."""

import asyncio
import importlib
import os
import platform
import random
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from effactor.errors import EscapedEffect
from effactor.interpreters import simulate

LAZY = """
import asyncio, os, random, threading, time
from datetime import datetime
from time import monotonic

imported_at, drawn = time.time(), (random.random(), os.urandom(4))
time.sleep(0.001)
thread = threading.Thread(target=int)
thread.start()
thread.join()
asyncio.run(asyncio.sleep(0))

class Clock:
    read = monotonic

def clocks():
    return monotonic(), Clock().read(), datetime.now().year
"""


@pytest.fixture(autouse=True)
def modules(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    (tmp_path / "lazy_module.py").write_text(LAZY)
    monkeypatch.setattr(sys, "path", [str(tmp_path), *sys.path])
    yield
    sys.modules.pop("lazy_module", None)


@pytest.mark.search
@pytest.mark.parametrize("load", [__import__, importlib.import_module])
@pytest.mark.parametrize("in_thread", [False, True])
def test_the_run_that_imports_is_equal_to_the_next(
    load: Callable[[str], Any], *, in_thread: bool
) -> None:
    async def scenario() -> tuple[Any, ...]:
        await asyncio.sleep(86_400)
        lazy = await asyncio.to_thread(load, "lazy_module") if in_thread else load("lazy_module")
        await asyncio.sleep(0)
        return lazy.clocks(), random.random(), os.urandom(4)

    before = time.time()
    first, second = simulate(scenario).value, simulate(scenario).value
    assert first is not None
    assert first == second
    assert first[0] == (86_400, 86_400, 2000)
    lazy = sys.modules["lazy_module"]
    assert lazy.imported_at >= before
    assert lazy.drawn[0] != first[1]
    assert lazy.clocks()[:2] == pytest.approx((time.monotonic(),) * 2, abs=5)


def test_the_simulation_continues_after_an_import_that_fails() -> None:
    async def scenario() -> None:
        with pytest.raises(ImportError):
            importlib.import_module("lazy_module.missing")
        await asyncio.create_subprocess_exec("true")

    assert isinstance(simulate(scenario).error, EscapedEffect)


@pytest.mark.process
def test_the_first_question_for_the_platform_is_no_escape(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario() -> str:
        return platform.processor()

    expected = platform.processor()
    monkeypatch.setattr(platform, "_uname_cache", None)
    run = simulate(scenario)
    assert (run.value, run.error) == (expected, None)
