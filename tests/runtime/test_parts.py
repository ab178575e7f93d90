"""A system calls the methods of its parts when `Part` says so, and knows no feature by name."""

import asyncio
import io
import math
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from typing import Any, override

import pytest
from persistent_counter import Counter
from worlds import World

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    MemoryMailbox,
    free_ask,
    free_sleep,
    pool,
    program,
    virtual,
)
from effactor.durable import Durable
from effactor.errors import ActorStopped, AskTimeout, HandlerFailed
from effactor.interpreters import trace_messages
from effactor.topics import topic
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.parts import Instruments, Part, Parts, Reading
from effactor_interpreters.runtime.system.actor_system import system_of


class Echo(Actor[int]):
    """Has no hooks and never waits, so the runtime may take each shortcut."""

    def on_receive(self, message: int) -> int:
        return message


class Logged(Actor[float]):
    """Logs its hooks, and sleeps for as many seconds as a message says."""

    def __init__(self, log: list[str]) -> None:
        self.log = log

    def on_started(self) -> None:
        self.log.append("on_started")

    async def on_receive(self, message: float) -> None:
        await asyncio.sleep(message)

    def on_stopped(self) -> None:
        self.log.append("on_stopped")


class Recorder(Part):
    """Logs the calls of its methods, after the name of its class."""

    def __init__(self, log: list[str]) -> None:
        self.log = log

    def record(self, call: str) -> None:
        self.log.append(f"{type(self).__name__}.{call}")

    @override
    def on_bound(self) -> None:
        self.record("bound")

    @override
    async def start(self) -> None:
        self.record("start")

    @override
    def configure(self, cell: Cell) -> None:
        self.record("configure")

    @override
    def suspend(self, seconds: float) -> None:
        self.record("suspend")

    @override
    def on_closing(self) -> None:
        self.record("closing")

    @override
    def on_closed(self) -> None:
        self.record("closed")

    @override
    async def finish(self) -> None:
        self.record("finish")

    @override
    def on_ask_timeout(self, cell: Cell, message: object, seconds: float) -> None:
        self.record(f"on_ask_timeout({cell.ref.path}, {message}, {seconds})")


# A part is known by the class that names `Part` as a base. So these two are different parts.
class First(Recorder, Part):
    """The part that is attached first."""


class Second(Recorder, Part):
    """The part that is attached second."""


def attach_recorders(system: ActorSystem) -> list[str]:
    """Attach `First` and `Second`, and return their common log."""
    log: list[str] = []
    system_of(system).parts.attach(First(log))
    system_of(system).parts.attach(Second(log))
    return log


# ---------------------------------------------------------------- the start


async def test_async_with_starts_the_parts_in_order(world: World) -> None:
    system = ActorSystem("other")
    log = attach_recorders(system)
    async with system:
        assert log == ["First.start", "Second.start"]


async def test_without_async_with_the_parts_learn_of_the_loop_once(world: World) -> None:
    system = ActorSystem("other")
    log = attach_recorders(system)
    await system.spawn(Echo)
    await system.spawn(Echo)
    assert log == ["First.bound", "Second.bound", *["First.configure", "Second.configure"] * 2]
    await system.shutdown()


async def test_a_part_that_fails_to_start_shuts_the_system_down(world: World) -> None:
    class Unreachable(Part):
        @override
        async def start(self) -> None:
            raise ConnectionError

    system = ActorSystem("other")
    log = attach_recorders(system)
    system_of(system).parts.attach(Unreachable())
    with pytest.raises(ConnectionError):
        async with system:
            pass
    assert log[-2:] == ["Second.finish", "First.finish"]


# ---------------------------------------------------------------- new actors


class Configurer(Part):
    """Notes the path of each new actor, and raises `error` if that is set."""

    def __init__(self) -> None:
        self.paths: list[str] = []
        self.error: Exception | None = None

    @override
    def configure(self, cell: Cell) -> None:
        self.paths.append(cell.ref.path)
        if self.error is not None:
            raise self.error


async def plain_actor(system: ActorSystem) -> None:
    await system.spawn(Echo, "a")


async def configured_actor(system: ActorSystem) -> None:
    await system.spawn(Echo, "a", mailbox=MemoryMailbox(1), reentrant=True)


async def pool_of_two(system: ActorSystem) -> None:
    await system.spawn(pool(Echo, 2), "a")


async def ephemeral_actor(system: ActorSystem) -> None:
    await system.run_free(free_ask(Echo, 1))


async def virtual_actor(system: ActorSystem) -> None:
    await system.ask(virtual(Echo, "a"), 1)


@pytest.mark.parametrize(
    ("start", "actors"),
    [
        (plain_actor, 1),
        (configured_actor, 1),
        (pool_of_two, 3),  # the pool itself is an actor, too
        (ephemeral_actor, 1),
        (virtual_actor, 1),
    ],
)
async def test_each_kind_of_actor_is_configured_once(
    system: ActorSystem, start: Callable[[ActorSystem], Awaitable[None]], actors: int
) -> None:
    part = system_of(system).parts.attach(Configurer())
    await start(system)
    assert len(part.paths) == actors
    assert len(set(part.paths)) == actors


async def test_an_ephemeral_child_that_replies_at_once_is_configured(system: ActorSystem) -> None:
    class Parent(Actor[int]):
        def on_receive(self, message: int) -> object:
            return free_ask(Echo, message)

    parent = await system.spawn(Parent, "parent")
    part = system_of(system).parts.attach(Configurer())
    assert await parent.ask(1) == 1
    assert await parent.ask(2) == 2
    assert part.paths == ["/parent/Echo#1", "/parent/Echo#2"]


async def test_the_parts_configure_an_actor_in_order_before_it_starts(system: ActorSystem) -> None:
    log = attach_recorders(system)
    await system.spawn(lambda: Logged(log))
    assert log == ["First.configure", "Second.configure", "on_started"]


@pytest.mark.parametrize(
    "start", [plain_actor, configured_actor, pool_of_two, ephemeral_actor, virtual_actor]
)
async def test_an_error_in_configure_fails_the_spawn_and_frees_the_name(
    system: ActorSystem, start: Callable[[ActorSystem], Awaitable[None]]
) -> None:
    part = system_of(system).parts.attach(Configurer())
    part.error = LookupError("not configured")
    with pytest.raises((LookupError, HandlerFailed), match="not configured"):
        await start(system)
    assert system_of(system).cells == {}
    part.error = None
    await start(system)


async def test_an_error_in_configure_leaves_no_child_and_runs_no_hook(system: ActorSystem) -> None:
    log: list[str] = []

    class Parent(Actor[str]):
        async def on_receive(self, message: str) -> int:
            with pytest.raises(LookupError):
                await self.context.spawn(lambda: Logged(log), message)
            return len(self.context.children)

    parent = await system.spawn(Parent)
    system_of(system).parts.attach(Configurer()).error = LookupError()
    assert await parent.ask("child") == 0
    assert log == []


# ---------------------------------------------------------------- while the system runs


class Resolver(Part):
    """Resolves each ref to the same cell, or to none."""

    def __init__(self, cell: Cell | None) -> None:
        self.cell = cell

    @override
    def resolve(self, ref: ActorRef[Any]) -> Cell | None:
        return self.cell


async def test_the_first_part_that_knows_a_ref_resolves_it(system: ActorSystem) -> None:
    class Ignorant(Resolver, Part): ...

    class Earlier(Resolver, Part): ...

    class Later(Resolver, Part): ...

    await system.spawn(Echo, "a")
    await system.spawn(Echo, "b")
    cells = system_of(system).cells
    parts = Parts()
    parts.attach(Ignorant(None))
    assert parts.resolve(ActorRef.at("/anything")) is None
    parts.attach(Earlier(cells["/a"]))
    parts.attach(Later(cells["/b"]))
    assert parts.resolve(ActorRef.at("/anything")) is cells["/a"]


async def test_the_parts_learn_of_an_ask_that_times_out(system: ActorSystem) -> None:
    ref = await system.spawn(lambda: Logged([]), "slow")
    log = attach_recorders(system)
    await ref.ask(1.0, timeout=2)
    with pytest.raises(AskTimeout):
        await ref.ask(3.0, timeout=2)
    assert log == ["First.on_ask_timeout(/slow, 3.0, 2)", "Second.on_ask_timeout(/slow, 3.0, 2)"]


async def test_a_dump_shows_the_programs_of_a_part(system: ActorSystem) -> None:
    class WithProgram(Part):
        @override
        def programs(self) -> Mapping[str, Fiber]:
            [run] = system_of(system).runs
            return {"the part's program": run.fiber}

    system_of(system).parts.attach(WithProgram())
    sleeping = asyncio.ensure_future(system.run_free(free_sleep(2)))
    await asyncio.sleep(1)
    dump = io.StringIO()
    system.dump(dump)
    assert "the part's program" in dump.getvalue()
    await sleeping


async def test_a_gauge_has_the_readings_of_all_parts() -> None:
    pytest.importorskip("opentelemetry")
    from effactor_interpreters.runtime.system.metrics import Metrics

    class Gauge(Part):
        @override
        async def gauge(self, name: str) -> list[Reading]:
            if name != "effactor.group.lag":
                return []
            was_read.set()
            return [Reading(1, {"part": type(self).__name__})]

    class Earlier(Gauge, Part): ...

    class Later(Gauge, Part): ...

    was_read = asyncio.Event()
    async with ActorSystem() as system:
        parts = system_of(system).parts
        parts.attach(Earlier())
        parts.attach(Later())
        with trace_messages(system):
            metrics = parts.get(Instruments)
            assert isinstance(metrics, Metrics)
            metrics.observe("effactor.group.lag")  # the first observation starts the polling
            await asyncio.wait_for(was_read.wait(), 10)
            observations = metrics.observe("effactor.group.lag")
    assert [(point.attributes or {})["part"] for point in observations] == ["Earlier", "Later"]


# ---------------------------------------------------------------- the shutdown


async def test_a_shutdown_calls_the_parts_in_order_and_finishes_them_in_reverse(
    system: ActorSystem,
) -> None:
    log = attach_recorders(system)
    await system.spawn(lambda: Logged(log))
    log.clear()
    await system.shutdown()
    assert log == [
        "First.suspend",
        "Second.suspend",
        "First.closing",
        "Second.closing",
        "on_stopped",
        "First.closed",
        "Second.closed",
        "Second.finish",
        "First.finish",
    ]


async def test_a_second_shutdown_only_finishes_the_parts_again(system: ActorSystem) -> None:
    log = attach_recorders(system)
    await system.shutdown()
    log.clear()
    await system.shutdown()
    assert log == ["Second.finish", "First.finish"]


async def test_the_mode_now_suspends_no_part(system: ActorSystem) -> None:
    log = attach_recorders(system)
    await system.shutdown("now")
    assert log[0] == "First.closing"


@pytest.mark.parametrize(("limit", "offered"), [(10, 5), (None, math.inf)])
async def test_the_system_works_as_before_until_the_parts_are_suspended(
    system: ActorSystem, limit: float | None, offered: float
) -> None:
    class Suspending(Part):
        @override
        async def suspend(self, seconds: float) -> None:
            await asyncio.sleep(1)
            late = await system.spawn(Echo)
            log.append((seconds, await late.ask(7)))

        @override
        def on_closing(self) -> None:
            log.append("closing")

    log: list[object] = []
    system_of(system).parts.attach(Suspending())
    await system.shutdown(timeout=limit)
    assert log == [(offered, 7), "closing"]


async def test_when_the_parts_learn_of_the_closing_no_message_comes_in(system: ActorSystem) -> None:
    class Telling(Part):
        @override
        def on_closing(self) -> None:
            asks.append(ref.ask_nowait(1))

    asks: list[Awaitable[object]] = []
    ref = await system.spawn(Echo)
    system_of(system).parts.attach(Telling())
    await system.shutdown()
    with pytest.raises(ActorStopped):
        await asks[0]


# ---------------------------------------------------------------- attach


async def test_a_part_replaces_the_earlier_one_of_its_class(system: ActorSystem) -> None:
    class Special(Configurer): ...

    parts = system_of(system).parts
    assert parts.find(Configurer) is None
    earlier = parts.attach(Configurer())
    later = parts.attach(Special())
    assert parts.get(Configurer) is later
    assert earlier not in parts
    await system.spawn(Echo, "a")
    assert earlier.paths == []
    assert later.paths == ["/a"]


def test_a_part_may_be_attached_while_the_parts_are_called() -> None:
    parts = Parts()
    first = parts.attach(First([]))
    for _ in parts:
        parts.attach(Second([]))
    assert list(parts) == [first, parts.get(Second)]


# ---------------------------------------------------------------- no attribute for a feature


@program
def count_once() -> Do[Any, Any]:
    return (yield from free_ask(virtual(Counter, "a"), 1))


@pytest.mark.thorough
async def test_no_feature_gives_the_system_an_attribute(tmp_path: Path) -> None:
    pytest.importorskip("opentelemetry")
    system = ActorSystem(store=tmp_path / "actors.db", dispatchers={"io": 1})

    async with system, Durable(system, tmp_path / "runs.db", [count_once]) as durable:
        with trace_messages(system):
            in_thread = await system.spawn(Echo, dispatcher="io")
            assert await in_thread.ask(1) == 1
            await system.publish(topic("numbers", int), 1)
            assert await durable.run(count_once(), id="run") == 1

    state = system_of(system)
    assert vars(state) == {}  # the system's own attributes are slots
    attributes = {name: getattr(state, name) for name in state.__slots__}
    assert [name for name, value in attributes.items() if isinstance(value, Part)] == []
