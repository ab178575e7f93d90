"""`scenario_of`: turn a pytest or unittest test into a function that the simulator can rerun.

pytest itself recreates the function-scoped fixtures for each schedule, inside the simulation. So
these fixtures may use `sim`, and their coroutines run on the simulation's event loop. pytest has no
public way to set up a test again, so this module uses its private names. `pytest_internals` checks
them.

`run_test_case` checks unittest's private names. They can go when `IsolatedAsyncioTestCase` has a
public way to replace its `asyncio.Runner`:
https://github.com/python/cpython/blob/v3.14.8/Lib/unittest/async_case.py
"""

import asyncio
import inspect
import os
import shutil
import sys
from collections.abc import Awaitable, Callable, Coroutine, Generator
from contextlib import nullcontext
from functools import partial
from inspect import isasyncgenfunction, iscoroutinefunction
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final, cast
from unittest import IsolatedAsyncioTestCase

import pytest

from effactor._internal.context_managers import contextmanager
from effactor._internal.private_names import PYTHON, PrivateNames, Used
from effactor.programs._call import is_async_def
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.simulation.events.events import SCENARIO
from effactor_interpreters.simulation.sandbox.loop import SimulatedLoop, declare_test
from effactor_interpreters.storage.django_databases import django_test_servers
from effactor_interpreters.testing.pytest_internals import (
    TestCaseFunction,
    resolve_fixture_function,
)
from effactor_interpreters.testing.server_options import ServerOptions
from effactor_interpreters.testing.sim_fixture import our_marks

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.simulation import Simulation

_UNITTEST: Final = PrivateNames(
    "a test in the simulator",
    PYTHON,
    Used("unittest.async_case:IsolatedAsyncioTestCase", "_asyncioRunner"),
    Used("unittest.async_case:IsolatedAsyncioTestCase", "_setupAsyncioRunner"),
    Used("unittest.async_case:IsolatedAsyncioTestCase", "_tearDownAsyncioRunner"),
)


_PYTEST_VERSION: Final = cast("tuple[int, int]", pytest.version_tuple[:2])

type Internals = Any
"""A pytest object whose private attributes we use. Their types differ between pytest versions."""

type _Caller = Callable[[Callable[[], Any]], Any]
"""A helper that calls a given function, possibly in another thread, and returns its result."""

SIM = pytest.StashKey["Simulation | None"]()
"""The stash key for the simulation in which the test is currently running."""


def per_run_fixtures(item: Internals) -> list[str]:
    """Return the names of the test's fixtures that must be recreated for each simulated run."""
    known = item._fixtureinfo.name2fixturedefs
    # This lookup finds only real fixtures, and not the arguments that `parametrize` supplies.
    find = item.session._fixturemanager.getfixturedefs
    node = item if _PYTEST_VERSION >= (8, 1) else item.nodeid
    return [
        name
        for name in item.fixturenames
        if name not in known or (known[name][-1].scope == "function" and find(name, node))
    ]


def set_up_shared(item: Internals) -> None:
    """Create the fixtures that all runs of the test share. This happens outside the simulation."""
    plugins = item.config.pluginmanager
    if not plugins.has_plugin("effactor-async-fixtures"):
        plugins.register(AsyncFixtures(), "effactor-async-fixtures")
    # pytest's teardown of a unittest test reads this attribute. It is normally set in `setup`,
    # which the plugin has replaced.
    item.__dict__.setdefault("_explicit_tearDown", None)
    if _PYTEST_VERSION < (8, 2) and hasattr(item, "_testcase"):
        # Before version 8.2, pytest needs a `TestCase` instance to call `setUpClass`. It normally
        # creates the instance in `setup`, which the plugin has replaced.
        item._testcase = item.cls(item.name)
    # `tmp_path` is not recreated for each run, only emptied, so that its path stays the same.
    anew = set(per_run_fixtures(item)) - {"tmp_path"}
    for name in [name for name in item.fixturenames if name not in anew]:
        item._request.getfixturevalue(name)
    # Create Django's test database now. Otherwise pytest-django would create it from a
    # function-scoped fixture, which runs inside the simulation. This is needed as long as
    # `_django_db_helper` requests it that way:
    # https://github.com/pytest-dev/pytest-django/blob/v4.14.0/pytest_django/fixtures.py
    if item.get_closest_marker("django_db") and plugins.has_plugin("django"):
        item._request.getfixturevalue("django_db_setup")


def _is_flushed_by_django(item: Internals) -> bool:
    """Return whether Django itself cleans up the database after each run of the test."""
    testcases = sys.modules.get("django.test.testcases")
    if testcases is not None and issubclass(item.cls or object, testcases.TransactionTestCase):
        return True
    return bool(item.get_closest_marker("django_db")) or "django_db_setup" in item.fixturenames


def _reset_nothing() -> None:
    """Do nothing. We pass this as `reset` if Django cleans up the test's database itself.

    Passing a `reset` function has two side effects that we need: the simulator does a warm-up run,
    and it starts each run's clock at the real time.
    """


def _with_djangos_database(item: Internals, reset: Any) -> Any:
    """Wrap *reset* so that it may use Django's ORM.

    `reset` runs before the test's fixtures, when pytest-django still blocks database access.
    """
    is_plain = callable(reset) and not inspect.isgeneratorfunction(reset)
    if not is_plain or not item.config.pluginmanager.has_plugin("django"):
        return reset  # an invalid `reset` is rejected later, by `real_servers`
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
    """Return the test's async fixtures whose scope is wider than "function".

    These fixtures run on a real event loop, outside the simulation.
    """
    return [
        name
        for name, definitions in item._fixtureinfo.name2fixturedefs.items()
        if any(
            each.scope != "function" and is_async_def(inspect.unwrap(each.func))
            for each in definitions
        )
    ]


def server_options_of(item: Internals) -> ServerOptions:
    """Return the test's `servers` and `reset` options.

    They come from the closest `explore` mark that sets them, or else from the fixtures
    `effactor_servers` and `effactor_reset`.
    """
    request = item._request
    created_before = set(request._fixture_defs)

    def option(name: str) -> Any:
        for mark in our_marks(item):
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
    for name in per_run_fixtures(item):
        if name in request._fixture_defs and name not in allowed:
            pytest.fail(
                f"effactor_servers and effactor_reset cannot use the fixture {name}, which is "
                "created again for each schedule; give it a wider scope",
                pytrace=False,
            )
    return options


def set_up_as_usual(item: Internals) -> None:
    """Run pytest's normal setup, for a test that will not be simulated."""
    __tracebackhide__ = True
    # Copy the list. All cases of a parametrized test share it, and pytest-asyncio is about to add
    # its real event loop fixture to it.
    item.fixturenames = list(item.fixturenames)
    item.__class__.setup(item)  # go through the class, because the plugin has replaced `item.setup`


def is_for_trio(item: Internals) -> bool:
    """Return whether the test needs trio, and therefore cannot run on the simulated event loop."""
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


def _renew(item: Internals) -> None:
    """Discard the previous run's fixture values and test class instance."""
    if item.cls is not None:
        # `_getinstance` was added in pytest 8.2. In older versions, clearing `_obj` is enough to
        # get a new instance of the test class.
        if hasattr(item, "_getinstance"):
            item._instance = item._getinstance()
        item._obj = None
    tmp_path = item._request._fixture_defs.get("tmp_path")
    item._initrequest()
    if tmp_path is not None:
        # Copy the `tmp_path` fixture to pytest's new `FixtureRequest`, because all runs share it.
        # If pytest 8.0 had to look the fixture up again, it would tear the fixture down too early.
        item._request._fixture_defs["tmp_path"] = tmp_path


def _needs_thread(item: Internals) -> bool:
    """Return whether the test should run in a thread, where it is allowed to block.

    That is the case if the test and its function-scoped fixtures are all synchronous and do not use
    `sim`.
    """
    if "sim" in item.fixturenames or iscoroutinefunction(item.obj):
        return False
    if item.cls is not None and issubclass(item.cls, IsolatedAsyncioTestCase):
        return False
    known = item._fixtureinfo.name2fixturedefs
    definitions = [each for name in per_run_fixtures(item) for each in known.get(name, ())]
    return not any(is_async_def(inspect.unwrap(each.func)) for each in definitions)


def _call_here(function: Callable[[], Any]) -> Any:
    return function()


@contextmanager
def fixtures(item: Internals, sim: Simulation, call: _Caller) -> Generator[None]:
    """Set up the test's fixtures for one simulated run, and tear them down afterwards.

    Setup and teardown go through *call*, which may run them in another thread.
    """
    state = item.session._setupstate
    # Give this run an empty list of finalizers, so that its teardown leaves the shared fixtures
    # alone.
    shared = state.stack.pop(item)
    state.stack[item] = ([], None)
    _renew(item)
    item.stash[SIM] = sim
    if "sim" not in item.fixturenames:
        # A test without `sim` may try to run the event loop itself, as with `run_until_complete`.
        # Forward these calls to the simulation.
        cast("SimulatedLoop", asyncio.get_running_loop()).allow_test_to_run(sim._run_coroutine)
    failed: BaseException | None = None
    try:
        _empty_tmp_path(item)
        if isinstance(item, TestCaseFunction):
            # Before pytest 8.2, this call also creates the `TestCase` instance.
            call(partial(TestCaseFunction.setup, item))
        else:
            call(partial(pytest.Function.setup, item))
        of_fixtures = sim._world.participants.systems[1:]  # the first is `sim.system`
        yield
        _end_sim_fixture(item, sim, of_fixtures)
    except BaseException as error:
        failed = error
    _share_tmp_path(item, state.stack[item][0], shared[0])
    try:
        call(partial(state.teardown_exact, item.parent))
    except BaseException as error:
        failed = failed or error
    finally:
        state.stack[item] = shared
        item.stash[SIM] = None
    if failed is not None:
        raise failed


def _end_sim_fixture(item: Internals, sim: Simulation, of_fixtures: list[System]) -> None:
    """Tear down the fixtures that use `sim`, and then end the actors.

    The teardown of these fixtures may still need the actors. The actors, in turn, may need the
    other fixtures, such as a connection that `on_stopped` writes to. The systems *of_fixtures*
    keep running, because the fixtures that have created them may use them in their teardown.
    """
    definition = item._request._fixture_defs.get("sim")
    systems: list[System] = []
    if definition is not None:
        definition.finish(item._request)
        systems = [each for each in sim._world.participants.systems if each not in of_fixtures]
    sim._end_before_teardown(systems)


def _share_tmp_path(item: Internals, of_run: list[Internals], shared: list[Internals]) -> None:
    """Keep a `tmp_path` that this run has looked up by name, for the later runs of the test.

    pytest has added its teardown to the finalizers *of_run*. We move it to the *shared* ones.
    """
    definition = item._request._fixture_defs.get("tmp_path")
    if definition is None:
        return
    for finalizer in list(of_run):
        if getattr(finalizer, "func", None) == definition.finish:
            of_run.remove(finalizer)
            shared.append(finalizer)


def _empty_tmp_path(item: Internals) -> None:
    if "tmp_path" not in item._request._fixture_defs:
        return
    for path in item._request.getfixturevalue("tmp_path").iterdir():
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()


def _use_own_tmp_path(item: Internals) -> None:
    """Give a forked process of the search its own `tmp_path`, next to that of the test."""
    definition = item._request._fixture_defs.get("tmp_path")
    if definition is not None:
        shared, *rest = definition.cached_result
        own = shared.with_name(f"{shared.name}-{os.getpid()}")
        own.mkdir(mode=0o700, exist_ok=True)
        definition.cached_result = own, *rest


class AsyncFixtures:
    """A pytest plugin that runs the async fixtures of a simulated test inside the simulation.

    It hides these fixtures from pytest-asyncio and anyio, which would run them on their own event
    loops.
    """

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_fixture_setup(
        self, fixturedef: Internals, request: Internals
    ) -> Generator[None, Any, Any]:
        """Replace an async fixture with a synchronous wrapper while pytest sets it up."""
        function = fixturedef.func
        sim = request.node.stash.get(SIM, None)
        if sim is None or not is_async_def(function):
            return (yield)
        fixturedef.func = _synchronous(resolve_fixture_function(fixturedef, request), sim)
        try:
            return (yield)
        finally:
            fixturedef.func = function


def _synchronous(function: Callable[..., Any], sim: Simulation) -> Callable[..., Any]:
    name = function.__name__
    if f"/{name}" == SCENARIO:
        name = f"fixture {name}"  # avoid a clash with the name of the test's own task

    def make_and_end(**arguments: Any) -> Generator[Any]:
        loop = asyncio.get_running_loop()
        made = loop.create_future()
        over = loop.create_future()
        tasks: list[Any] = []

        # Run the fixture's setup and teardown in the same task, as anyio's cancel scopes require.
        async def run() -> None:
            tasks.append(asyncio.current_task())
            async for value in function(**arguments):
                made.set_result(value)
                await over

        async def end() -> None:
            over.set_result(None)
            await tasks[0]

        yield sim._run_coroutine(run(), name, made)
        sim._run_coroutine(end(), f"end of {name}")

    def make(**arguments: Any) -> Any:
        return sim._run_coroutine(function(**arguments), name)

    return make_and_end if isasyncgenfunction(function) else make


def run_test_case(item: Internals, sim: Simulation) -> None:
    """Run a unittest test in the simulation, including `asyncSetUp` and `asyncTearDown`."""
    _UNITTEST.check()
    case = item.instance

    def run(coroutine: Coroutine[Any, Any, Any], **_context: object) -> Any:
        return sim._run_coroutine(coroutine)

    # This object replaces the `asyncio.Runner` that `IsolatedAsyncioTestCase` would create.
    runner = SimpleNamespace(get_loop=asyncio.get_running_loop, run=run)
    vars(case)["_setupAsyncioRunner"] = lambda: setattr(case, "_asyncioRunner", runner)
    vars(case)["_tearDownAsyncioRunner"] = lambda: None
    vars(case)["subTest"] = _no_subtest
    TestCaseFunction.runtest(item)
    # A failing unittest test does not raise. Its exceptions are stored in `item._excinfo`. Remove
    # them, so that pytest does not report them for every schedule.
    errors: list[pytest.ExceptionInfo[BaseException]] = item.__dict__.pop("_excinfo", None) or []
    if errors:
        raise errors[0].value


def _no_subtest(*_message: object, **_parameters: object) -> nullcontext[None]:
    """Replace `subTest` with a no-op, so that an error in a subtest ends the run.

    Otherwise pytest would report the subtest separately for every schedule.
    """
    return nullcontext()


def scenario_of(item: pytest.Function) -> WithFixtures | Plain:
    """Wrap a test in a callable that runs it once in a given simulation."""
    if isinstance(item, TestCaseFunction) or set(per_run_fixtures(item)) - {"sim"}:
        return WithFixtures(item)
    return Plain(item)


class WithFixtures:
    """A test with fixtures that pytest creates again for each schedule."""

    def __init__(self, item: pytest.Function) -> None:
        self.__name__: str = item.name
        self._item = item
        self._needs_thread = _needs_thread(item)
        self._pid = os.getpid()

    def __call__(self, sim: Simulation) -> Any:
        item: Internals = self._item
        if self._pid != os.getpid():
            self._pid = os.getpid()
            _use_own_tmp_path(item)
        call = sim._call_in_thread if self._needs_thread else _call_here
        with fixtures(item, sim, call):
            declare_test(item.obj)
            if isinstance(item, TestCaseFunction):
                return call(partial(run_test_case, item, sim))
            for value in item.funcargs.values():
                if isinstance(value, pytest.LogCaptureFixture):
                    value.clear()  # drop the log records of earlier runs
                elif type(value).__name__.lower() == "subtests":
                    # Disable the `subtests` fixture. We recognize its class by name, because the
                    # class can come from pytest or from pytest-subtests.
                    value.test = _no_subtest
            names = item._fixtureinfo.argnames
            value = call(partial(item.obj, **{name: item.funcargs[name] for name in names}))
            return sim._run_coroutine(value) if inspect.iscoroutine(value) else value


class Plain:
    """A test without function-scoped fixtures, which we call directly to skip pytest's setup."""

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
        """Run the test in *sim*. A test method gets a new instance of its class for each run."""
        found: Any = self._module
        for name in self._place:
            found = getattr(found, name)
            if inspect.isclass(found):
                found = found()
        declare_test(found)
        if self._needs_thread:
            return sim._call_in_thread(partial(found, **self._arguments))
        return found(**self._arguments, **({"sim": sim} if self._takes_sim else {}))
