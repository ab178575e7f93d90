"""The sets of an installed asyncio library have the same order in each run."""

from __future__ import annotations

import asyncio
import importlib
import sys
from typing import TYPE_CHECKING, Any
from weakref import WeakSet

import pytest
from simulation.auditing import auditing

from effactor.interpreters import explore, simulate

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

SOURCE = """
import asyncio

def make(): return set()
def recognises(value): return isinstance(value, set) and type(value) == set
def annotation(): return set[int]
"""


@pytest.fixture
def library(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    (tmp_path / "a_pool-1.0.dist-info").mkdir()
    (tmp_path / "a_pool-1.0.dist-info/RECORD").write_text("a_pool.py,,")
    (tmp_path / "a_pool.py").write_text(SOURCE)
    monkeypatch.setattr(sys, "path", [str(tmp_path), *sys.path])
    yield importlib.import_module("a_pool")
    del sys.modules["a_pool"]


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
