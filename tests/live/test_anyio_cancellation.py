"""anyio repeats a cancellation at each `await`. It must end things as `task.cancel()` does."""

import asyncio
import threading
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

import anyio
import anyio.lowlevel
import pytest
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    Directive,
    Do,
    Durable,
    OneForOneStrategy,
    Program,
    actormethod,
    free_call,
    free_sleep,
    program,
)
from effactor.interpreters import simulate
from effactor.streams import stream_of

type Work = Callable[[], Awaitable[object]]


async def comes_to_rest() -> bool:
    """Return whether the event loop runs out of callbacks within many iterations."""
    loop: Any = asyncio.get_running_loop()
    for _ in range(1000):
        await asyncio.sleep(0)
        if not loop._ready:
            return True
    return False


class Gate:
    """A piece of work that lasts until the test lets it end."""

    def __init__(self) -> None:
        self.has_begun = asyncio.Event()
        self.may_end = asyncio.Event()
        self.has_ended = False

    async def work(self) -> None:
        self.has_begun.set()
        await self.may_end.wait()
        self.has_ended = True


def with_cleanup(gate: Gate) -> Program[None]:
    return free_sleep(3600).ensure(free_call(gate.work))


class Runs(Actor):
    async def on_receive(self, message: Work) -> object:
        return await message()


async def assert_waits_at_rest(gate: Gate, task: asyncio.Future[Any]) -> None:
    await until(gate.has_begun.is_set, seconds=10)
    try:
        assert await comes_to_rest()
        assert not task.done()
    finally:
        gate.may_end.set()
    await task
    assert gate.has_ended


async def in_scope(scope: anyio.CancelScope, work: Work) -> bool:
    with scope:
        await work()
    return scope.cancelled_caught


async def cancelled_by_anyio(work: Work) -> asyncio.Task[bool]:
    scope = anyio.CancelScope()
    task = asyncio.create_task(in_scope(scope, work))
    await comes_to_rest()
    scope.cancel()
    return task


# ---------------------------------------------------------------- systems and programs


@pytest.mark.parametrize("is_block", [True, False])
async def test_a_system_runs_on_stopped_to_its_end(is_block: bool) -> None:
    gate = Gate()

    class Buffer(Actor):
        async def on_stopped(self) -> None:
            await gate.work()

    async def service() -> None:
        async with AsyncExitStack() as stack:
            system = ActorSystem()
            if is_block:
                await stack.enter_async_context(system)
            else:
                stack.push_async_callback(system.shutdown)
            await system.spawn(Buffer)
            await anyio.sleep_forever()

    await assert_waits_at_rest(gate, await cancelled_by_anyio(service))


async def test_the_first_cancellation_ends_the_wait_for_a_shutdown() -> None:
    gate = Gate()

    class Buffer(Actor):
        async def on_stopped(self) -> None:
            await gate.work()

    async with ActorSystem() as system:
        await system.spawn(Buffer)
        assert await (await cancelled_by_anyio(system.shutdown))
        assert not gate.has_ended
        gate.may_end.set()


@pytest.mark.thorough
async def test_a_durable_gives_its_step_the_grace_period(tmp_path: Path) -> None:
    gate = Gate()

    async def charge() -> None:
        await gate.work()

    @program
    def pay() -> Do[None]:
        yield from free_call(charge)

    async def service() -> None:
        async with ActorSystem() as system, Durable(system, tmp_path / "runs.db", [pay]) as durable:
            await durable.start(pay(), id="order")
            await gate.has_begun.wait()
            cancelled.set()
            scope.cancel()
            await anyio.sleep_forever()

    cancelled = asyncio.Event()
    scope = anyio.CancelScope()
    task = asyncio.create_task(in_scope(scope, service))
    await cancelled.wait()
    await assert_waits_at_rest(gate, task)


@pytest.mark.thorough
async def test_a_durable_that_is_cancelled_in_its_grace_period_waits_for_its_step_to_end(
    tmp_path: Path,
) -> None:
    gate = Gate()
    is_charging = asyncio.Event()
    is_leaving = asyncio.Event()

    async def charge() -> None:
        is_charging.set()
        try:
            await anyio.sleep_forever()
        finally:
            await gate.work()

    @program
    def pay() -> Do[None]:
        yield from free_call(charge)

    async def service() -> None:
        async with Durable(system, tmp_path / "runs.db", [pay]) as durable:
            await durable.start(pay(), id="order")
            await is_charging.wait()
            is_leaving.set()

    async with ActorSystem() as system:
        scope = anyio.CancelScope()
        task = asyncio.create_task(in_scope(scope, service))
        await is_leaving.wait()
        scope.cancel()
        await assert_waits_at_rest(gate, task)


async def test_run_free_waits_for_its_cleanup_at_rest() -> None:
    gate = Gate()
    async with ActorSystem() as system:
        task = await cancelled_by_anyio(lambda: system.run_free(with_cleanup(gate)))
        await assert_waits_at_rest(gate, task)
        assert task.result()


async def test_run_free_in_a_handler_waits_at_rest_and_the_scope_takes_its_cancellation() -> None:
    async with ActorSystem() as system:
        ref = await system.spawn(Runs)
        for _ in range(2):
            gate = Gate()
            scope = anyio.CancelScope()
            work = lambda gate=gate: system.run_free(with_cleanup(gate))  # noqa: E731
            reply = ref.ask_nowait(lambda scope=scope, work=work: in_scope(scope, work))
            await comes_to_rest()
            scope.cancel()
            await assert_waits_at_rest(gate, reply)
            assert reply.result() is True


@pytest.mark.parametrize("waits_for_ask", [False, True])
async def test_the_scope_of_a_handler_recognizes_its_cancellation(
    system: ActorSystem, waits_for_ask: bool
) -> None:
    async def work() -> None:
        scope.cancel()
        while True:
            await (other.ask(anyio.sleep_forever) if waits_for_ask else anyio.lowlevel.checkpoint())

    scope = anyio.CancelScope()
    ref = await system.spawn(Runs)
    other = await system.spawn(Runs)
    assert await ref.ask(lambda: in_scope(scope, work))
    await other.stop("now")


async def test_a_loop_over_a_stream_waits_for_its_cleanup() -> None:
    gate = Gate()

    async def source() -> AsyncGenerator[int]:
        try:
            yield 1
            await anyio.sleep_forever()
        finally:
            await gate.work()

    async def read() -> None:
        async for _ in system.items(stream_of(source())):
            pass

    async with ActorSystem() as system:
        await assert_waits_at_rest(gate, await cancelled_by_anyio(read))


async def test_a_spawn_waits_for_the_end_of_its_actor() -> None:
    gate = Gate()

    class Slow(Actor):
        async def on_started(self) -> None:
            try:
                await anyio.sleep_forever()
            finally:
                await gate.work()

    async with ActorSystem() as system:
        await assert_waits_at_rest(gate, await cancelled_by_anyio(lambda: system.spawn(Slow)))


# ---------------------------------------------------------------- the task groups of actors


class Server:
    """What the instances of one `Gateway` connect to, and what their supervisor has learned."""

    def __init__(self, open_group: Callable[[], Any] = anyio.create_task_group) -> None:
        self.open_group = open_group
        self.connections: list[asyncio.Event] = []
        self.errors: list[BaseException] = []

    def disconnect(self) -> None:
        self.connections[-1].set()

    def system(self, directive: Directive = Directive.RESTART) -> ActorSystem:
        def decide(error: BaseException) -> Directive:
            self.errors.append(error)
            return directive

        return ActorSystem(strategy=OneForOneStrategy(decider=decide))


class Gateway(Actor):
    def __init__(self, server: Server, *, closes: bool = True) -> None:
        self.server = server
        self.closes = closes
        self.resources = AsyncExitStack()

    async def on_started(self) -> None:
        is_lost = asyncio.Event()
        self.server.connections.append(is_lost)

        async def read() -> None:
            await is_lost.wait()
            raise ConnectionError("the server has gone")

        group = await self.resources.enter_async_context(self.server.open_group())
        if isinstance(group, asyncio.TaskGroup):
            self.resources.callback(group.create_task(read()).cancel)
        else:
            group.start_soon(read)
            self.resources.callback(group.cancel_scope.cancel)

    async def on_stopped(self) -> None:
        if self.closes:
            await self.resources.aclose()

    @actormethod
    async def run(self, work: Any) -> object:
        return await work(self)


async def answer(_gateway: Gateway) -> str:
    await asyncio.sleep(0)
    await anyio.lowlevel.checkpoint()
    return "ok"


@pytest.mark.parametrize(
    ("open_group", "closes"),
    [(anyio.create_task_group, True), (asyncio.TaskGroup, True), (anyio.create_task_group, False)],
)
async def test_a_group_that_cancels_an_idle_actor_restarts_it_each_time(
    open_group: Any, closes: bool, caplog: pytest.LogCaptureFixture
) -> None:
    server = Server(open_group)
    async with server.system() as system:
        ref = await system.spawn(lambda: Gateway(server, closes=closes))
        for losses in (1, 2):
            server.disconnect()
            assert await comes_to_rest()
            assert len(server.errors) == losses
            assert len(server.connections) == losses + 1
            assert await ref.ask(Gateway.run(answer)) == "ok"
    assert "a task group" in str(server.errors[0])
    assert ("the server has gone" in caplog.text) == closes


async def test_an_actor_that_resumes_works_and_can_still_close_its_group(
    caplog: pytest.LogCaptureFixture,
) -> None:
    server = Server()
    async with server.system(Directive.RESUME) as system:
        ref = await system.spawn(lambda: Gateway(server))
        server.disconnect()
        assert await comes_to_rest()
        assert await ref.ask(Gateway.run(answer)) == "ok"
    assert len(server.errors) == 1
    assert "the server has gone" in caplog.text
    assert "cancel scope" not in caplog.text


async def test_a_supervisor_hears_once_of_a_group_that_cancels_a_handler() -> None:
    server = Server()
    async with server.system(Directive.RESUME) as system:
        ref = await system.spawn(lambda: Gateway(server))
        await ref.tell(Gateway.run(lambda _: anyio.sleep_forever()))
        await comes_to_rest()
        server.disconnect()
        assert await comes_to_rest()
        assert len(server.errors) == 1


@pytest.mark.parametrize("directive", [Directive.RESTART, Directive.STOP])
async def test_a_cancelled_actor_waits_for_its_child_at_rest(directive: Directive) -> None:
    gate = Gate()
    server = Server()

    class Child(Actor):
        async def on_stopped(self) -> None:
            await gate.work()

    async with server.system(directive) as system:
        ref = await system.spawn(lambda: Gateway(server))
        child = await ref.ask(Gateway.run(lambda gateway: gateway.context.spawn(Child)))
        server.disconnect()
        await assert_waits_at_rest(gate, asyncio.create_task(child.join()))


async def test_a_cancelled_actor_waits_for_its_thread_at_rest() -> None:
    has_begun = threading.Event()
    may_end = threading.Event()
    server = Server()

    class Blocking(Gateway):
        @actormethod
        def block(self) -> None:
            has_begun.set()
            may_end.wait()

    async with server.system() as system:
        ref = await system.spawn(lambda: Blocking(server), dispatcher="thread")
        await ref.tell(Blocking.block())
        await until(has_begun.is_set)
        server.disconnect()
        try:
            assert await comes_to_rest()
        finally:
            may_end.set()
        await until(lambda: len(server.connections) == 2)


def test_the_supervisor_learns_of_a_group_in_a_simulation_too() -> None:
    async def main() -> int:
        server = Server()
        async with server.system() as system:
            ref = await system.spawn(lambda: Gateway(server, closes=False))
            server.disconnect()
            await asyncio.sleep(10)
            await ref.ask(Gateway.run(lambda gateway: gateway.resources.aclose()))
        return len(server.errors)

    run = simulate(main)
    assert run.value == 1


async def test_other_code_that_cancels_the_task_of_an_ended_handler_changes_nothing() -> None:
    async def own_task(_gateway: Gateway) -> list[Any]:
        return [asyncio.current_task()]

    server = Server()
    async with server.system() as system:
        ref = await system.spawn(lambda: Gateway(server))
        (task,) = await ref.ask(Gateway.run(own_task))
        assert not task.cancel()
        await comes_to_rest()
    assert server.errors == []
