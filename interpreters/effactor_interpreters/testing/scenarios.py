"""`scenario_of`: a test of pytest or unittest as a scenario, with its fixtures.

Fixtures of one test are made anew for each schedule, within the simulation and by pytest itself. So
they may use `sim`, and their coroutines run on the simulation's event loop. pytest has no public
way to set a test up again, which is why this module uses its private names. `pytest_internals`
checks them, and `run_test_case` those of unittest.
"""

from __future__ import annotations

import asyncio
import inspect
import shutil
import sys
from contextlib import contextmanager, nullcontext
from functools import partial
from inspect import isasyncgenfunction, iscoroutinefunction
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final, TypeAlias, cast
from unittest import IsolatedAsyncioTestCase

import pytest

from effactor._internal.private_names import PYTHON, PrivateNames, Used
from effactor_interpreters.simulation.events.events import SCENARIO
from effactor_interpreters.simulation.sandbox.loop import declare_test
from effactor_interpreters.simulation.scenario.simulation import call_in_thread
from effactor_interpreters.storage.django_databases import django_test_servers
from effactor_interpreters.testing.pytest_internals import (
    TestCaseFunction,
    resolve_fixture_function,
)
from effactor_interpreters.testing.server_options import ServerOptions

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine, Generator

    from effactor_interpreters.simulation.sandbox.loop import SimulatedLoop
    from effactor_interpreters.simulation.scenario.simulation import Simulation

_UNITTEST: Final = PrivateNames(
    "a test in the simulator",
    PYTHON,
    Used("unittest.async_case:IsolatedAsyncioTestCase", "_asyncioRunner"),
    Used("unittest.async_case:IsolatedAsyncioTestCase", "_setupAsyncioRunner"),
    Used("unittest.async_case:IsolatedAsyncioTestCase", "_tearDownAsyncioRunner"),
)


# ruff: noqa: SLF001


Internals: TypeAlias = Any
"""An object of pytest whose private attributes are used. Their types differ between versions."""

_Caller: TypeAlias = "Callable[[Callable[[], Any]], Any]"
"""Calls a function in some thread, and returns its result."""

SIM = pytest.StashKey["Simulation | None"]()
"""The simulation of the schedule that a test runs in."""


def made_anew(item: Internals) -> list[str]:
    """List the fixtures of a test that are made for each schedule."""
    known = item._fixtureinfo.name2fixturedefs
    find = item.session._fixturemanager.getfixturedefs  # finds no parameters of the test itself
    node = item if pytest.version_tuple >= (8, 1) else item.nodeid
    return [
        name
        for name in item.fixturenames
        if name not in known or (known[name][-1].scope == "function" and find(name, node))
    ]


def set_up_shared(item: Internals) -> None:
    """Create what all schedules share as pytest would, outside of the simulation."""
    plugins = item.config.pluginmanager
    if not plugins.has_plugin("effactor-async-fixtures"):
        plugins.register(AsyncFixtures(), "effactor-async-fixtures")
    item.__dict__.setdefault("_explicit_tearDown", None)  # pytest has it for tests of unittest
    if pytest.version_tuple < (8, 2) and hasattr(item, "_testcase"):
        # These releases call unittest's `setUpClass` through an instance, which `setup` would make.
        item._testcase = item.cls(item.name)
    # The temporary folder is emptied for each schedule instead, to have the same name always.
    anew = set(made_anew(item)) - {"tmp_path"}
    for name in [name for name in item.fixturenames if name not in anew]:
        item._request.getfixturevalue(name)
    # pytest-django asks for its test database only from within a fixture of one test.
    if item.get_closest_marker("django_db") and plugins.has_plugin("django"):
        item._request.getfixturevalue("django_db_setup")


def _is_flushed_by_django(item: Internals) -> bool:
    """Tell whether Django empties the tables after each run of a test, as a `reset` would."""
    testcases = sys.modules.get("django.test.testcases")
    if testcases is not None and issubclass(item.cls or object, testcases.TransactionTestCase):
        return True
    return bool(item.get_closest_marker("django_db")) or "django_db_setup" in item.fixturenames


def _reset_nothing() -> None:
    """Let the first run warm up, and each run begin at the real time."""


def _with_djangos_database(item: Internals, reset: Any) -> Any:
    """Let `reset` use the ORM. pytest-django refuses that before the fixtures of a run."""
    is_plain = callable(reset) and not inspect.isgeneratorfunction(reset)
    if not is_plain or not item.config.pluginmanager.has_plugin("django"):
        return reset  # `real_servers` says what is wrong with it
    blocker = item._request.getfixturevalue("django_db_blocker")

    async def awaited(result: Awaitable[object]) -> None:
        with blocker.unblock():
            await result

    def unblocked() -> object:
        with blocker.unblock():
            result = reset()
        return awaited(result) if inspect.isawaitable(result) else None

    return unblocked


def shared_async_fixtures(item: Internals) -> list[str]:
    """List the async fixtures of a test that have a wider scope, and so a real event loop."""
    return [
        name
        for name, definitions in item._fixtureinfo.name2fixturedefs.items()
        if any(
            each.scope != "function" and _is_async(inspect.unwrap(each.func))
            for each in definitions
        )
    ]


def server_options_of(item: Internals) -> ServerOptions:
    """Read the servers of a test and their `reset`: the nearest mark wins over the fixtures."""
    request = item._request
    created_before = set(request._fixture_defs)

    def option(name: str) -> Any:
        for mark in item.iter_markers("explore"):
            if name in mark.kwargs:
                return mark.kwargs[name]
        return request.getfixturevalue(f"effactor_{name}")

    reset = option("reset")
    servers = option("servers")
    if _is_flushed_by_django(item):
        servers = servers or django_test_servers()
        reset = _reset_nothing if reset is None else _with_djangos_database(item, reset)
    options = ServerOptions(servers, reset)
    allowed = {*created_before, "effactor_servers", "effactor_reset", "request"}
    for name in made_anew(item):
        if name in request._fixture_defs and name not in allowed:
            pytest.fail(
                f"effactor_servers and effactor_reset cannot use the fixture {name}, which is "
                "created again for each schedule; give it a wider scope",
                pytrace=False,
            )
    return options


def set_up_as_usual(item: Internals) -> None:
    """Create the other fixtures of a test as pytest does without this plugin."""
    __tracebackhide__ = True
    # pytest-asyncio adds its real loop to this list, which all parameters of the test share.
    item.fixturenames = list(item.fixturenames)
    item.__class__.setup(item)  # the plugin has replaced that of the instance


def is_for_trio(item: Internals) -> bool:
    """Tell whether a test needs trio's event loop, and so cannot run on the simulated one."""
    if "sim" in item.fixturenames:
        return False
    if item.get_closest_marker("trio"):
        return True
    if "anyio_backend" not in item.fixturenames:
        return False
    backend = item._request.getfixturevalue("anyio_backend")
    if not isinstance(backend, str):
        backend, _options = backend
    return bool(backend == "trio")


def _is_async(function: object) -> bool:
    return iscoroutinefunction(function) or isasyncgenfunction(function)


def _renew(item: Internals) -> None:
    """Forget the fixtures that a test had, and the instance of its class."""
    if item.cls is not None:
        if hasattr(item, "_getinstance"):  # before pytest 8.2, only `_obj` holds the instance
            item._instance = item._getinstance()
        item._obj = None
    tmp_path = item._request._fixture_defs.get("tmp_path")
    item._initrequest()
    if tmp_path is not None:
        # All schedules share it. If the new request looked it up, pytest 8.0 would end it early.
        item._request._fixture_defs["tmp_path"] = tmp_path


def _needs_thread(item: Internals) -> bool:
    """Tell whether a test and its fixtures are all plain functions that do not use the loop."""
    if "sim" in item.fixturenames or iscoroutinefunction(item.obj):
        return False
    if item.cls is not None and issubclass(item.cls, IsolatedAsyncioTestCase):
        return False
    known = item._fixtureinfo.name2fixturedefs
    definitions = [each for name in made_anew(item) for each in known.get(name, ())]
    return not any(_is_async(inspect.unwrap(each.func)) for each in definitions)


def _call_here(function: Callable[[], Any]) -> Any:
    return function()


@contextmanager
def fixtures(item: Internals, sim: Simulation, call: _Caller) -> Generator[None]:
    """Make the fixtures for one schedule, and end them; *call* chooses their thread."""
    state = item.session._setupstate
    # With an entry of its own, the teardown of a schedule ends only what that schedule has made.
    shared = state.stack.pop(item)
    state.stack[item] = ([], None)
    _renew(item)
    item.stash[SIM] = sim
    if "sim" not in item.fixturenames:
        # A test that knows nothing of the simulator may run the loop itself.
        cast("SimulatedLoop", asyncio.get_running_loop()).lend(sim.run_coroutine)
    failed: BaseException | None = None
    try:
        _empty_tmp_path(item)
        if isinstance(item, TestCaseFunction):
            call(partial(TestCaseFunction.setup, item))  # before pytest 8.2, it makes the instance
        else:
            call(partial(pytest.Function.setup, item))
        yield
    except BaseException as error:
        failed = error
    try:
        call(partial(state.teardown_exact, item.parent))
    except BaseException as error:
        failed = failed or error
    finally:
        state.stack[item] = shared
        item.stash[SIM] = None
    if failed is not None:
        raise failed


def _empty_tmp_path(item: Internals) -> None:
    if "tmp_path" not in item.fixturenames:
        return
    for path in item._request.getfixturevalue("tmp_path").iterdir():
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()


class AsyncFixtures:
    """A plugin that makes coroutines of fixtures run in the simulation, if there is one.

    It hides them from pytest-asyncio and anyio, which have event loops of their own.
    """

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_fixture_setup(
        self, fixturedef: Internals, request: Internals
    ) -> Generator[None, Any, Any]:
        """Make the fixture's function a synchronous one meanwhile."""
        function = fixturedef.func
        sim = request.node.stash.get(SIM, None)
        if sim is None or not _is_async(function):
            return (yield)
        fixturedef.func = _synchronous(resolve_fixture_function(fixturedef, request), sim)
        try:
            return (yield)
        finally:
            fixturedef.func = function


def _synchronous(function: Callable[..., Any], sim: Simulation) -> Callable[..., Any]:
    name = function.__name__
    if f"/{name}" == SCENARIO:
        name = f"fixture {name}"  # its task is not the test's

    def make_and_end(**arguments: Any) -> Generator[Any]:
        loop = asyncio.get_running_loop()
        made = loop.create_future()
        over = loop.create_future()
        tasks: list[Any] = []

        async def run() -> None:  # in one task, as the cancel scopes of anyio demand
            tasks.append(asyncio.current_task())
            async for value in function(**arguments):
                made.set_result(value)
                await over

        async def end() -> None:
            over.set_result(None)
            await tasks[0]

        yield sim.run_coroutine(run(), name, made)
        sim.run_coroutine(end(), f"end of {name}")

    def make(**arguments: Any) -> Any:
        return sim.run_coroutine(function(**arguments), name)

    return make_and_end if isasyncgenfunction(function) else make


def run_test_case(item: Internals, sim: Simulation) -> None:
    """Run a test with its `asyncSetUp`, `asyncTearDown` and the like."""
    _UNITTEST.check()
    case = item.instance

    def run(coroutine: Coroutine[Any, Any, Any], **_context: object) -> Any:
        return sim.run_coroutine(coroutine)

    runner = SimpleNamespace(get_loop=asyncio.get_running_loop, run=run)  # for an `asyncio.Runner`
    vars(case)["_setupAsyncioRunner"] = lambda: setattr(case, "_asyncioRunner", runner)
    vars(case)["_tearDownAsyncioRunner"] = lambda: None
    vars(case)["subTest"] = _no_subtest
    TestCaseFunction.runtest(item)
    # unittest raises nothing, but tells the item. pytest must not report that for each schedule.
    errors: list[pytest.ExceptionInfo[BaseException]] = item.__dict__.pop("_excinfo", None) or []
    if errors:
        raise errors[0].value


def _no_subtest(*_message: object, **_parameters: object) -> nullcontext[None]:
    """Let a subtest's error end the run. Otherwise pytest reports it, for each schedule."""
    return nullcontext()


def scenario_of(item: pytest.Function) -> WithFixtures | Plain:
    """Make the scenario of a test."""
    if isinstance(item, TestCaseFunction) or set(made_anew(item)) - {"sim"}:
        return WithFixtures(item)
    return Plain(item)


class WithFixtures:
    """A test with fixtures that pytest creates again for each schedule."""

    def __init__(self, item: pytest.Function) -> None:
        self.__name__: str = item.name
        self._item = item
        self._needs_thread = _needs_thread(item)

    def __call__(self, sim: Simulation) -> Any:
        """Run the test in this simulation."""
        item: Internals = self._item
        call = partial(call_in_thread, sim) if self._needs_thread else _call_here
        with fixtures(item, sim, call):
            declare_test(item.obj)
            if isinstance(item, TestCaseFunction):
                return call(partial(run_test_case, item, sim))
            for value in item.funcargs.values():
                if isinstance(value, pytest.LogCaptureFixture):
                    value.clear()  # what other schedules have logged is not this one's
                elif type(value).__name__.lower() == "subtests":  # of pytest or pytest-subtests
                    value.test = _no_subtest
            names = item._fixtureinfo.argnames
            value = call(partial(item.obj, **{name: item.funcargs[name] for name in names}))
            return sim.run_coroutine(value) if inspect.iscoroutine(value) else value


class Plain:
    """A test without such fixtures. It is quicker, because pytest has nothing to set up."""

    def __init__(self, item: pytest.Function) -> None:
        node: Internals = item
        names = node._fixtureinfo.argnames
        value_of = node._request.getfixturevalue
        self.__name__: str = item.name
        self._module: Any = node.module
        classes = [each.name for each in item.listchain() if isinstance(each, pytest.Class)]
        self._place = (*classes, node.originalname)
        self._arguments = {name: value_of(name) for name in names if name != "sim"}
        self._takes_sim = "sim" in names
        self._needs_thread = _needs_thread(item)

    def __call__(self, sim: Simulation) -> Any:
        """Run the test in this simulation; a method has a new instance each time."""
        found: Any = self._module
        for name in self._place:
            found = getattr(found, name)
            if inspect.isclass(found):
                found = found()
        declare_test(found)
        if self._needs_thread:
            return call_in_thread(sim, partial(found, **self._arguments))
        return found(**self._arguments, **({"sim": sim} if self._takes_sim else {}))
