"""The worlds in which every test of semantics runs: live, without real waiting, and simulated.

The fixture `world` is one of them; the root conftest.py loads it. An `async def` test with the
parameter `system` or `world` runs inside each world. To assert something after the system has shut
down, write a plain test that calls `world.run`.
"""

import asyncio
import heapq
import inspect
import sys
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from dataclasses import replace
from functools import cache, partial, wraps
from pathlib import Path
from types import FunctionType, MethodType, ModuleType
from typing import TYPE_CHECKING, Any, Final, Protocol, cast
from unittest import mock

import hanging
import pytest
from lives import FIRST_ORDER, FURTHER_ORDERS

from effactor import ActorRef, ActorSystem
from effactor._internal.lazy_annotations import signature
from effactor.actors._spawn_options import DEFAULT, Props
from effactor.interpreters import Simulation, simulate
from effactor_interpreters.runtime.actors import spawning
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.system.actor_system import system_of

if TYPE_CHECKING:
    from _pytest.mark import ParameterSet


_LOOK: Final = 1e-6
"""Seconds by which the fake clock advances each time that it is read."""


class _FakeClockSelector(hanging.Selector):
    """Never waits for a timer, only for files and threads."""

    def select(self, timeout: float | None = None) -> Any:
        return super().select(None if timeout is None else 0)


class FakeClockLoop(asyncio.SelectorEventLoop):
    """asyncio's own loop, but a timer that is next fires at once: its clock jumps.

    It is a fake clock, so a busy machine makes nothing late: each look at it takes a microsecond.
    """

    def __init__(self) -> None:
        super().__init__(_FakeClockSelector())
        self._now = 0.0
        loop: Any = self
        loop._clock_resolution = _LOOK / 2  # what rounding may take from a large number

    def time(self) -> float:
        self._now += _LOOK
        return self._now

    async def shutdown_default_executor(self, timeout: float | None = None) -> None:
        # By this clock, threads take for ever.
        await super().shutdown_default_executor()

    def _run_once(self) -> None:
        loop: Any = self  # what follows is private to asyncio
        base: Any = super()
        scheduled = loop._scheduled
        while scheduled and scheduled[0].cancelled():
            heapq.heappop(scheduled)._scheduled = False
            loop._timer_cancelled_count -= 1
        if not loop._ready and scheduled:
            # asyncio reads the clock twice before it fires timers. So only this timer is due then.
            self._now = max(self._now, scheduled[0].when() - 2 * _LOOK)
        base._run_once()


class World(Protocol):
    """Where a test of semantics runs."""

    name: str

    def run[A](self, body: Callable[[ActorSystem], Awaitable[A]]) -> A:
        """Await `body(system)`."""
        ...


class Live:
    """Actors on asyncio."""

    name = "live"

    def run[A](self, body: Callable[[ActorSystem], Awaitable[A]]) -> A:
        async def main() -> A:
            async with ActorSystem("sim") as system:
                return await body(system)

        with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
            return runner.run(main())


class LiveQueued(Live):
    """Actors on asyncio, with no ask handled on the asker's stack."""

    name = "queued"

    def run[A](self, body: Callable[[ActorSystem], Awaitable[A]]) -> A:
        async def queued(system: ActorSystem) -> A:
            system_of(system).time_slice.disable()
            return await body(system)

        return super().run(queued)


class LiveInTasks(Live):
    """Actors on asyncio, on a Python whose current task cannot be a cell."""

    name = "tasks"

    def run[A](self, body: Callable[[ActorSystem], Awaitable[A]]) -> A:
        async def in_tasks(system: ActorSystem) -> A:
            system_of(system).cells_are_tasks = False
            system_of(system).time_slice.disable()
            return await body(system)

        return super().run(in_tasks)


class Simulated:
    """Actors in the simulator, in an order drawn from a seed."""

    def __init__(self, seed: int) -> None:
        self.name = f"simulated-{seed}"
        self._seed = seed

    def run[A](self, body: Callable[[ActorSystem], Awaitable[A]]) -> A:
        async def scenario(sim: Simulation) -> A:
            sim.allow(BaseException)  # live, what actors raise on a tell fails no test either
            return await body(sim.system)

        return simulate(scenario, seed=self._seed, jitter=0).value


@cache
def _modules_with(create: object, _number_of_modules: int) -> list[ModuleType]:
    """Find who has imported `create`. The answer holds until a further module is imported."""
    return [
        module
        for name, module in list(sys.modules.items())
        if name.startswith("effactor") and vars(module).get("create") is create
    ]


class Placed(Simulated):
    """Actors in the simulator, with the object of each on a host.

    Messages, replies and errors are copied. Functions, and so factories, are not: tests look at
    what their closures have.
    """

    def __init__(self) -> None:
        super().__init__(0)
        self.name = "simulated-placed"

    def run[A](self, body: Callable[[ActorSystem], Awaitable[A]]) -> A:
        from effactor_interpreters.hosts import pickling

        create = spawning.create
        systems: list[System] = []

        def on_a_host(
            system: System, parent: Any, factory: Any, name: Any, how: Props = DEFAULT, **more: Any
        ) -> Any:
            declared = getattr(factory, "__effactor_props__", DEFAULT)
            # Only `system.spawn` passes `check` for an actor without a parent. Its simple actors
            # stay at home, so that the others have somebody there to talk to.
            stays_at_home = (
                parent is None
                and "check" in more
                and how is DEFAULT
                and type(factory) is type
                and getattr(getattr(factory, "__effactor_behavior__", None), "is_simple", False)
                and not (system.observed or system.traced)
            )
            if (
                system in systems
                and not stays_at_home
                and how.with_defaults(declared).dispatcher is None
            ):
                how = replace(how, dispatcher="process")
            return create(system, parent, factory, name, how, **more)

        async def placed(public: ActorSystem) -> A:
            systems.append(system_of(public))
            return await body(public)

        def is_shared(value: object) -> bool:
            if not isinstance(value, type | FunctionType | MethodType | partial):
                return False
            of_library = (*vars(pickling).values(), ActorRef)
            return not any(value is member for member in of_library)

        with ExitStack() as patches:
            patches.enter_context(mock.patch.object(pickling, "is_unimportable_class", is_shared))
            for module in _modules_with(create, len(sys.modules)):
                patches.enter_context(mock.patch.object(module, "create", on_a_host))
            return super().run(placed)


WORLDS: list[World] = [
    Live(),
    LiveQueued(),
    LiveInTasks(),
    Simulated(0),
    Simulated(1),
]

ONE_OF_EACH: Final = [WORLDS[0], WORLDS[3]]
"""A live world and a simulated one."""


def marks_of(world: World) -> list[pytest.MarkDecorator]:
    """Return the marks of a test in a world: `make test` leaves the further worlds to the gate.

    The second seed of the simulator only repeats the first, so it belongs to the campaign.
    """
    if world.name == "simulated-1":
        return [pytest.mark.campaign]
    return [] if world in ONE_OF_EACH else [pytest.mark.search]


def _in(worlds: list[World]) -> list[ParameterSet]:
    return [pytest.param(world, id=world.name, marks=marks_of(world)) for world in worlds]


_ALL: Final = [*WORLDS, Placed()]  # `pytest_collection_modifyitems` limits the last one

in_all = pytest.mark.parametrize("world", _in(_ALL))
# For what takes long, or hardly depends on the world.
in_one_of_each = pytest.mark.parametrize("world", _in(ONE_OF_EACH))
# For what is refused before anything happens in a world.
in_one_world = pytest.mark.parametrize("world", _in([WORLDS[0]]))


@pytest.fixture(params=_in(_ALL))
def world(request: pytest.FixtureRequest) -> World:
    """One of the worlds."""
    selected: World = request.param
    return selected


@pytest.fixture(
    params=[
        pytest.param(FIRST_ORDER, id="first-order"),
        pytest.param(FURTHER_ORDERS, id="further-orders", marks=pytest.mark.campaign),
    ]
)
def order_seeds(request: pytest.FixtureRequest) -> tuple[int, ...]:
    """The orders of a test with `lives.simulated`. The gate runs only the first."""
    seeds: tuple[int, ...] = request.param
    return seeds


def _in_a_world(test: Callable[..., Awaitable[None]]) -> Callable[..., None]:
    """Make a plain test with the fixture `world` of an async one."""
    wanted = signature(test).parameters

    @wraps(test)
    def run(world: World, **fixtures: object) -> None:
        async def body(system: ActorSystem) -> bool:
            given = {"world": world, "system": system, **fixtures}
            await test(**{name: given[name] for name in wanted})
            return True

        assert world.run(body), "the world ended before the test"

    names = dict.fromkeys("world" if name == "system" else name for name in wanted)
    vars(run)["__signature__"] = inspect.Signature(
        [inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY) for name in names]
    )
    return run


@pytest.hookimpl(tryfirst=True)
def pytest_pycollect_makeitem(collector: pytest.Module, name: str, obj: object) -> object:
    """Run async tests that take `system` or `world` in the worlds, and not by pytest-asyncio."""
    if not (
        name.startswith("test_")
        and inspect.iscoroutinefunction(obj)
        and {"system", "world"} & set(signature(obj).parameters)
        and collector.path.is_relative_to(Path(__file__).parents[1])
    ):
        return None
    test = _in_a_world(obj)
    setattr(cast("Any", collector).obj, name, test)  # pytest looks each case up by its name
    return collector.ihook.pytest_pycollect_makeitem(collector=collector, name=name, obj=test)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run on hosts the tests of actors, agents and flows, except those of `not_placed.txt`."""
    left_out = set(Path(__file__).with_name("not_placed.txt").read_text("utf-8").splitlines())

    def applies(item: pytest.Item) -> bool:
        is_semantics = item.path.parent.name in {"runtime", "agents", "flow"}
        return is_semantics and item.name.partition("[")[0] not in left_out

    items[:] = [item for item in items if "simulated-placed" not in item.name or applies(item)]
