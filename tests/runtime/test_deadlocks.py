"""Circles of asks are found however they come about, and only when they are there."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

import anyio
import pytest
from effort import scaled
from hypothesis import given, settings
from hypothesis import strategies as st
from worlds import World, in_one_of_each, in_one_world

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    free_ask,
    free_join,
    gather,
    handler,
    program,
)
from effactor.errors import AskTimeout, Deadlock
from effactor.interpreters import Simulation, explore, simulate
from effactor_interpreters.runtime.turns import timeout_blocks


@dataclass(frozen=True)
class Visit(Message[str]):
    """Asks to be passed along a path of names, one actor after another."""

    path: tuple[str, ...]


class ToldOfCircle(Exception):
    """Replaces a `Deadlock`, which would fail the run if the asker had left by then."""


class Stop(Actor[Visit]):
    """Asks the next on the path, then the one after, as long as there is one."""

    @handler
    async def visit(self, message: Visit) -> str:
        if message.path:
            first, *rest = message.path
            ref = await self.context.system.get_actor(f"/{first}")
            try:
                await ref.ask(Visit(tuple(rest)))
            except Deadlock as error:
                raise ToldOfCircle(str(error)) from None
        return "home"


class FreeStop(Actor[Visit]):
    """The same as a program."""

    @handler
    @program
    def visit(self, message: Visit) -> Do[str, Any]:
        if message.path:
            first, *rest = message.path
            ref: ActorRef[Visit] = ActorRef.at(f"/{first}")
            try:
                yield from free_ask(ref, Visit(tuple(rest)))
            except Deadlock as error:
                raise ToldOfCircle(str(error)) from None
        return "home"


NAMES = "abcd"
paths = st.lists(st.text(NAMES, min_size=1, max_size=5).map(tuple), min_size=1, max_size=4)


@pytest.mark.search
@given(paths, st.booleans())
@settings(max_examples=scaled(6))
def test_every_run_ends_in_every_order(trips: list[tuple[str, ...]], free: bool) -> None:
    """Either a trip comes home, or it is told of the circle it is on; nobody hangs."""

    def scenario(sim: Simulation) -> None:
        sim.allow(ToldOfCircle)
        for name in NAMES:
            sim.spawn(FreeStop if free else Stop, name)
        outcomes = sim.run_all(
            [free_ask(ActorRef.at(f"/{t[0]}"), Visit(t[1:])).exit() for t in trips]
        )
        for trip, outcome in zip(trips, outcomes, strict=True):
            if len(trips) == 1:
                # Alone, a trip deadlocks exactly if it comes back to where it is.
                circular = any(name in trip[:n] for n, name in enumerate(trip))
                assert (getattr(outcome, "value", None) == "home") != circular
            if not hasattr(outcome, "value"):
                assert "waits for" in repr(outcome) or "Deadlock" in repr(outcome)

    verdict = explore(scenario, 30, strategy="random", max_delay=0)
    assert verdict.ok, verdict


async def test_a_chain_that_was_followed_before_is_followed_anew_after_a_reply(
    system: ActorSystem,
) -> None:
    class Middle(Actor[str]):
        """Asks the last actor, and then the actor that is already waiting for this one."""

        async def on_receive(self, message: str) -> str:
            system: ActorSystem = self.context.system
            await (await system.get_actor("/end")).ask("slowly")
            try:
                await (await system.get_actor("/start")).ask("anything")
            except Deadlock:
                return "told"
            return "not told"

    class Start(Actor[str]):
        async def on_receive(self, message: str) -> str:
            middle = await self.context.system.get_actor("/middle")
            return str(await middle.ask("go"))

    class End(Actor[str]):
        async def on_receive(self, message: str) -> str:
            await asyncio.sleep(1)
            return "end"

    class Visitor(Actor[str]):
        """Its ask follows the whole chain, while that still leads to the last actor."""

        async def on_receive(self, message: str) -> str:
            await asyncio.sleep(0.5)
            return str(await start.ask("go"))

    start = await system.spawn(Start, "start")
    await system.spawn(Middle, "middle")
    await system.spawn(End, "end")
    visitor = await system.spawn(Visitor, "visitor")
    assert await asyncio.gather(start.ask("go"), visitor.ask("go")) == ["told", "told"]


def test_an_ask_under_a_timeout_of_asyncio_is_no_deadlock(
    world: World, request: pytest.FixtureRequest
) -> None:
    if world.name == "tasks":
        reason = "a real task does not tell whether a timeout watches over it"
        request.applymarker(pytest.mark.xfail(reason=reason, strict=True))

    class Patient(Actor[str]):
        async def on_receive(self, message: str) -> str:
            other = await self.context.system.get_actor("/impatient")
            return str(await other.ask("back"))

    class Impatient(Actor[str]):
        async def on_receive(self, message: str) -> str:
            if message == "back":
                return "answered"
            patient = await self.context.system.get_actor("/patient")
            try:
                async with asyncio.timeout(5):
                    await patient.ask("go")
            except TimeoutError:
                return "gave up"
            return "waited"

    async def body(system: ActorSystem) -> Any:
        await system.spawn(Patient, "patient")
        impatient = await system.spawn(Impatient, "impatient")
        return await impatient.ask("go")

    assert world.run(body) == "gave up"


class Selfish(Actor[Any]):
    """Runs a coroutine function, and gives it a function that asks this actor."""

    async def on_receive(self, message: Any) -> str:
        if message is None:
            return "answered"
        try:
            await message(lambda: self.context.self_ref.ask(None))
        except (Deadlock, TimeoutError) as error:
            return type(error).__name__
        return "no error"


class UnknownBlock:
    """Is entered as the timeout of a library that effactor does not know."""

    def __enter__(self) -> None:
        task = asyncio.current_task()
        assert task is not None
        task.cancelling()

    def __exit__(self, *_details: object) -> None:
        pass


async def after_a_block(ask: Any) -> None:
    async with asyncio.timeout(9):
        await asyncio.sleep(0)
    await ask()


async def after_a_block_that_expired(ask: Any) -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(1):
            await asyncio.sleep(9)
    await ask()


async def in_the_cleanup_of_a_block_that_expired(ask: Any) -> None:
    async with asyncio.timeout(1):
        try:
            await asyncio.sleep(9)
        finally:
            await ask()


async def after_wait_for(ask: Any) -> None:
    await asyncio.wait_for(asyncio.sleep(1), 9)
    await ask()


async def after_nested_scopes(ask: Any) -> None:
    with anyio.fail_after(9), anyio.move_on_after(1):
        await asyncio.sleep(2)
    await ask()


async def after_a_look_at_the_cancellations(ask: Any) -> None:
    task = asyncio.current_task()
    assert task is not None
    assert not task.cancelling()
    await ask()


async def in_a_block_after_inner_blocks(ask: Any) -> None:
    async with asyncio.timeout(5):
        await after_a_block(partial(after_nested_scopes, ask))


async def in_a_scope_after_an_inner_block(ask: Any) -> None:
    with anyio.fail_after(5):
        await after_a_block(ask)


async def in_a_second_block(ask: Any) -> None:
    await after_a_block(partial(in_a_scope_after_an_inner_block, ask))


async def in_an_unknown_block(ask: Any) -> None:
    task = asyncio.current_task()
    assert task is not None
    asyncio.get_running_loop().call_later(1, task.cancel)
    with UnknownBlock():
        try:
            await after_a_block(ask)
        except asyncio.CancelledError:
            task.uncancel()
            raise TimeoutError from None


@pytest.mark.parametrize(
    "way",
    [
        after_a_block,
        after_nested_scopes,
        after_a_block_that_expired,
        in_the_cleanup_of_a_block_that_expired,
        after_wait_for,
        after_a_look_at_the_cancellations,
    ],
)
async def test_a_timeout_block_that_has_ended_hides_no_deadlock(
    system: ActorSystem, way: Any
) -> None:
    selfish = await system.spawn(Selfish)
    assert await selfish.ask(way, timeout=60) == "Deadlock"


@in_one_of_each
@pytest.mark.parametrize(
    "way",
    [
        in_a_block_after_inner_blocks,
        in_a_scope_after_an_inner_block,
        in_a_second_block,
        in_an_unknown_block,
    ],
)
async def test_an_open_timeout_block_ends_a_self_ask(system: ActorSystem, way: Any) -> None:
    selfish = await system.spawn(Selfish)
    assert await selfish.ask(way, timeout=60) == "TimeoutError"


async def test_a_cycle_through_an_actor_whose_timeout_block_has_ended_is_found(
    system: ActorSystem,
) -> None:
    class Other(Actor[Any]):
        async def on_receive(self, message: Any) -> None:
            await asyncio.sleep(1)
            with suppress(Deadlock):
                await message.ask(None)

    selfish = await system.spawn(Selfish)
    other = await system.spawn(Other)

    async def ask_the_other(_ask: Any) -> None:
        await after_a_block(lambda: other.ask(selfish))

    answer = await selfish.ask(ask_the_other, timeout=60)
    assert answer in {"no error", "Deadlock"}  # the simulator chooses who gets the error


@in_one_world
async def test_a_block_that_lacks_its_private_attribute_counts_as_open(
    system: ActorSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(timeout_blocks._OPEN_ATTRIBUTES, timeout_blocks._CANCEL_SCOPE.owner, "gone")
    selfish = await system.spawn(Selfish)
    assert await selfish.ask(in_a_scope_after_an_inner_block, timeout=60) == "TimeoutError"


@in_one_world
async def test_a_handler_that_enters_many_blocks_keeps_few(system: ActorSystem) -> None:
    async def enter_many(_ask: Any) -> None:
        for _ in range(10):
            with UnknownBlock():
                await after_a_block(partial(asyncio.sleep, 0))
        cell: Any = asyncio.current_task()
        assert len(cell.driver.timeout_blocks) == 2

    selfish = await system.spawn(Selfish)
    assert await selfish.ask(enter_many) == "no error"


class Parent(Actor[str]):
    """Has one `CrashingChild`, and fails on the message "crash"."""

    def __init__(self, errors: list[type[BaseException]]) -> None:
        self.errors = errors

    async def on_receive(self, message: str) -> None:
        if message == "crash":
            raise RuntimeError(message)
        if message == "begin":
            child = await self.context.spawn(lambda: CrashingChild(self.errors))
            await child.tell(self.context.self_ref)


class CrashingChild(Actor[ActorRef[str]]):
    """Makes its parent restart, which stops this child, and then asks the parent twice."""

    def __init__(self, errors: list[type[BaseException]]) -> None:
        self.errors = errors

    async def on_receive(self, message: ActorRef[str]) -> None:
        await message.tell("crash")
        for _ in range(2):
            try:
                await message.ask("ping")
            except (asyncio.CancelledError, Deadlock) as error:
                self.errors.append(type(error))


async def test_a_wait_that_a_stop_cancels_is_no_deadlock_but_the_next_wait_is(
    system: ActorSystem,
) -> None:
    errors: list[type[BaseException]] = []
    parent = await system.spawn(lambda: Parent(errors))

    await parent.ask("begin")
    await asyncio.sleep(1)  # far less than a cancelled handler may run on

    assert errors == [asyncio.CancelledError, Deadlock]


async def _in_a_task(actor: Any, me: ActorRef[Any], timeout: float | None) -> Any:
    return (await asyncio.gather(me.ask("ping", timeout=timeout)))[0]


async def _in_a_task_of_its_own(actor: Any, me: ActorRef[Any], timeout: float | None) -> Any:
    return await asyncio.create_task(me.ask("ping", timeout=timeout))


async def _as_a_future(actor: Any, me: ActorRef[Any], timeout: float | None) -> Any:
    return await me.ask_nowait("ping", timeout=timeout)


async def _in_a_branch(actor: Any, me: ActorRef[Any], timeout: float | None) -> Any:
    ask: Any = free_ask(me, "ping", timeout=timeout)
    return (await actor.context.run_free(gather([ask])))[0]


async def _in_a_sequence(actor: Any, me: ActorRef[Any], timeout: float | None) -> Any:
    return (await actor.context.sequence([(me, "ping")], timeout=timeout))[0]


ASIDE = [_in_a_task, _in_a_task_of_its_own, _as_a_future, _in_a_branch, _in_a_sequence]


class Asks(Actor[Any]):
    """Asks itself beside its handler: see "common mistakes"."""

    def __init__(self, way: Any, timeout: float | None) -> None:
        self.way = way
        self.timeout = timeout

    async def on_receive(self, message: str) -> str:
        if message == "go":
            return str(await self.way(self, self.context.self_ref, self.timeout))
        return message


@pytest.mark.parametrize("way", ASIDE, ids=lambda way: way.__name__)
async def test_a_self_ask_beside_the_handler_ends_with_its_timeout_and_the_actor_continues(
    system: ActorSystem, way: Any
) -> None:
    ref = await system.spawn(lambda: Asks(way, 5))
    with pytest.raises(AskTimeout):
        await ref.ask("go")
    assert await ref.ask("on") == "on"
    overlapping = await system.spawn(lambda: Asks(way, None), reentrant=True)
    assert await overlapping.ask("go") == "ping"


@pytest.mark.parametrize("way", ASIDE, ids=lambda way: way.__name__)
def test_the_simulator_reports_a_self_ask_beside_the_handler(way: Any) -> None:
    def scenario(sim: Simulation) -> None:
        sim.run(free_ask(sim.spawn(lambda: Asks(way, None), "asks"), "go"))

    error = simulate(scenario).error
    assert isinstance(error, Deadlock)
    # The sender of an ask in a branch of a program is known.
    assert error.cycle == (way in {_in_a_branch, _in_a_sequence})
    assert "/sim/asks" in str(error)
    assert "waits for" in str(error)


class SigningOff(Actor[str]):
    """Asks its manager when it stops, after *delay* seconds."""

    def __init__(self, manager: ActorRef[Any], delay: float, errors: list[Deadlock]) -> None:
        self.manager = manager
        self.delay = delay
        self.errors = errors

    def on_receive(self, message: str) -> None:
        pass

    async def on_stopped(self) -> None:
        await asyncio.sleep(self.delay)
        try:
            await self.manager.ask("sign off")
        except Deadlock as error:
            self.errors.append(error)


class Manager(Actor[Any]):
    """Stops the worker that it is sent, and joins it after five seconds."""

    def __init__(self, mode: Any, errors: list[Deadlock], *, is_program: bool) -> None:
        self.mode = mode
        self.errors = errors
        self.is_program = is_program

    async def on_receive(self, message: Any) -> None:
        if message == "sign off":
            return
        await message.stop(self.mode)
        await asyncio.sleep(5)
        try:
            await (self.context.run_free(free_join(message)) if self.is_program else message.join())
        except Deadlock as error:
            self.errors.append(error)


@in_one_of_each  # a cycle across processes is not detected
@pytest.mark.parametrize("delay", [0, 20], ids=["the join is last", "the ask is last"])
@pytest.mark.parametrize("mode", ["graceful", "now"])
@pytest.mark.parametrize("is_program", [False, True])
async def test_a_join_and_an_ask_of_on_stopped_are_a_deadlock_in_either_order(
    system: ActorSystem, delay: float, mode: str, *, is_program: bool
) -> None:
    errors: list[Deadlock] = []
    manager = await system.spawn(lambda: Manager(mode, errors, is_program=is_program))
    worker = await system.spawn(lambda: SigningOff(manager, delay, errors))

    await manager.ask(worker, timeout=60)
    await worker.join()

    assert len(errors) == 1


async def test_a_join_is_no_deadlock_if_its_stop_cancels_the_other_wait(
    system: ActorSystem,
) -> None:
    class Asking(Actor[ActorRef[Any]]):
        async def on_receive(self, message: ActorRef[Any]) -> None:
            await message.ask("ping")

    class Stopping(Actor[Any]):
        async def on_receive(self, message: Any) -> None:
            if message != "ping":
                await message.tell(self.context.self_ref)
                await asyncio.sleep(5)
                await message.stop("now")
                await message.join()

    stopping = await system.spawn(Stopping)
    await stopping.ask(await system.spawn(Asking))


@in_one_of_each  # a cycle across processes is not detected
async def test_a_cycle_that_closes_when_a_parent_waits_for_its_child_is_a_deadlock(
    system: ActorSystem,
) -> None:
    errors: list[Deadlock] = []

    class Child(Actor[ActorRef[Any]]):
        async def on_receive(self, message: ActorRef[Any]) -> None:
            try:
                await message.ask("ping")
            except Deadlock as error:
                errors.append(error)

    class Worker(Actor[ActorRef[Any]]):
        async def on_receive(self, message: ActorRef[Any]) -> None:
            await (await self.context.spawn(Child)).tell(message)
            await asyncio.sleep(10)

    class Boss(Actor[Any]):
        async def on_receive(self, message: Any) -> None:
            if message != "ping":
                await message.tell(self.context.self_ref)
                await asyncio.sleep(5)
                await message.stop()
                await message.join()

    boss = await system.spawn(Boss)
    await boss.ask(await system.spawn(Worker), timeout=60)

    assert len(errors) == 1
