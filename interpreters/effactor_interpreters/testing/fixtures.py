"""Make the fixtures of a test: those of wider scope once, the others again for each schedule.

The latter are made within the simulation, by pytest itself; so they may use `sim`, and coroutines
run on the simulation's event loop. pytest has no public way to set a test up again.
"""

# ruff: noqa: SLF001

from __future__ import annotations

import asyncio
import shutil
from contextlib import contextmanager
from inspect import isasyncgenfunction, iscoroutinefunction
from typing import TYPE_CHECKING, Any

import pytest
from _pytest.fixtures import resolve_fixture_function

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Callable, Generator

    from effactor_interpreters.simulation.scenario.simulation import Simulation

SIM = pytest.StashKey["Simulation | None"]()
"""The simulation of the schedule that a test runs in."""


def made_anew(item: Any) -> list[str]:
    """List the fixtures of a test that are made for each schedule."""
    known = item._fixtureinfo.name2fixturedefs
    find = item.session._fixturemanager.getfixturedefs  # finds no parameters of the test itself
    return [
        name
        for name in item.fixturenames
        if name not in known or (known[name][-1].scope == "function" and find(name, item))
    ]


def make_shared(item: Any) -> None:
    """Make the fixtures that all schedules share, as pytest would, outside of the simulation."""
    anew = made_anew(item)
    for name in item.fixturenames:
        # This folder is emptied for each schedule instead, to have the same name always.
        if name not in anew or name == "tmp_path":
            item._request.getfixturevalue(name)


def renew(item: Any) -> None:
    """Forget the fixtures that a test had, and the instance of its class."""
    if item.cls is not None:
        item._instance = item._getinstance()
        item._obj = None
    item._initrequest()


@contextmanager
def fixtures(item: Any, sim: Simulation) -> Generator[None]:
    """Make the fixtures for one schedule, and end them."""
    state = item.session._setupstate
    shared = state.stack.pop(item)
    state.stack[item] = ([], None)
    renew(item)
    item.stash[SIM] = sim
    failed: BaseException | None = None
    try:
        if "tmp_path" in item.fixturenames:
            _empty(item._request.getfixturevalue("tmp_path"))
        pytest.Function.setup(item)
        yield
    except BaseException as error:
        failed = error
    try:
        state.teardown_exact(item.parent)
    except BaseException as error:
        failed = failed or error
    finally:
        state.stack[item] = shared
        item.stash[SIM] = None
    if failed is not None:
        raise failed


def _empty(folder: Any) -> None:
    for path in folder.iterdir():
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()


class AsyncFixtures:
    """A plugin that makes coroutines of fixtures run in the simulation, if there is one.

    It hides them from pytest-asyncio and anyio, which have event loops of their own.
    """

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_fixture_setup(self, fixturedef: Any, request: Any) -> Generator[None, Any, Any]:
        """Make the fixture's function a synchronous one meanwhile."""
        function = fixturedef.func
        sim = request.node.stash.get(SIM, None)
        if sim is None or not (iscoroutinefunction(function) or isasyncgenfunction(function)):
            return (yield)
        fixturedef.func = _synchronous(resolve_fixture_function(fixturedef, request), sim)
        try:
            return (yield)
        finally:
            fixturedef.func = function


def _synchronous(function: Callable[..., Any], sim: Simulation) -> Callable[..., Any]:
    name = function.__name__

    def make_and_end(**arguments: Any) -> Generator[Any]:
        generator = _Generator(function(**arguments))
        yield sim.run_coroutine(generator.run(), name, generator.made)
        sim.run_coroutine(generator.end(), f"end of {name}")

    def make(**arguments: Any) -> Any:
        return sim.run_coroutine(function(**arguments), name)

    return make_and_end if isasyncgenfunction(function) else make


class _Generator:
    """Runs the generator of a fixture in one task, as the cancel scopes of anyio demand.

    Attributes:
        made: Gets what the generator yields.
    """

    def __init__(self, generator: AsyncGenerator[Any]) -> None:
        loop = asyncio.get_running_loop()
        self.made: asyncio.Future[Any] = loop.create_future()
        self._over: asyncio.Future[None] = loop.create_future()
        self._generator = generator
        self._task: asyncio.Task[Any] | None = None

    async def run(self) -> None:
        self._task = asyncio.current_task()
        async for value in self._generator:
            self.made.set_result(value)
            await self._over

    async def end(self) -> None:
        self._over.set_result(None)
        assert self._task is not None
        await self._task
