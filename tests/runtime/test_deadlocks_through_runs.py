"""A handler that waits for a run in memory is part of each cycle that the run's asks close."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

import pytest
from effort import SEED, scaled
from worlds import World

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    Program,
    Runs,
    actormethod,
    free_ask,
    free_call,
    free_join,
    free_run_child,
    free_sleep,
    free_wait_for_signal,
    handler,
    program,
    pure,
    race,
)
from effactor.errors import AskTimeout, Deadlock, RunCancelled, Timeout
from effactor.interpreters import explore
from effactor.programs import Again

DESK: ActorRef[Any] = ActorRef.at("/desk")


@dataclass(frozen=True)
class Book(Message[Any, Deadlock]):
    wait: Callable[[Runs], Awaitable[Any]]


@dataclass(frozen=True)
class BookInProgram(Message[Any, Deadlock]):
    booking: Program[Any, Any]


class Desk(Actor):
    @actormethod
    def price(self) -> int:
        return 3

    @handler
    async def book(self, message: Book) -> Any:
        return await message.wait(self.context.system.runs)

    @handler
    def book_in_program(self, message: BookInProgram) -> Program[Any, Any]:
        return free_call(self.context.system.runs.run, message.booking, id="b")


class Clerk(Actor):
    @actormethod
    async def price(self) -> int:
        try:
            return await (await self.context.system.get_actor("/desk")).ask(Desk.price())
        except Deadlock:
            return -1


@program
def doing(body: Program[Any, Any]) -> Do[Any, Any]:
    result: object = yield from body
    return result


def running(booking: Program[Any, Any], run: str = "b") -> Book:
    return Book(lambda runs: runs.run(booking, id=run))


PRICE = free_ask(DESK, Desk.price())
CYCLES: dict[str, Program[Any, Any]] = {
    "an ask": PRICE,
    "a later ask": free_sleep(1).then(PRICE),
    "a child": free_run_child(doing(free_run_child(doing(PRICE)))),
    "a later round": pure(Again(PRICE)),
    "a join": free_join(DESK),
}


@pytest.mark.parametrize("cycle", CYCLES)
async def test_a_run_that_waits_for_the_waiting_actor_gets_deadlock(
    system: ActorSystem, cycle: str
) -> None:
    desk = await system.spawn(Desk, "desk")
    for run in "bc":
        with pytest.raises(Deadlock, match=rf"/desk \(through the run '{run}'\) waits for .*/desk"):
            await desk.ask(running(CYCLES[cycle], run), timeout=60)
    assert await desk.ask(Desk.price()) == 3


async def test_a_program_that_calls_run_gets_deadlock(system: ActorSystem) -> None:
    desk = await system.spawn(Desk, "desk")
    with pytest.raises(Deadlock, match="through the run 'b'"):
        await desk.ask(BookInProgram(PRICE), timeout=60)


@pytest.mark.parametrize("awaited", ["parent", "child"])
async def test_a_handler_that_waits_last_gets_deadlock_and_the_run_continues(
    system: ActorSystem, awaited: str
) -> None:
    async def wait_later(runs: Runs) -> Any:
        await runs.start(free_run_child(doing(PRICE), id="child"), id="parent")
        await asyncio.sleep(1)
        return await runs.result(awaited)

    desk = await system.spawn(Desk, "desk")
    with pytest.raises(Deadlock, match=f"through the run '{awaited}'"):
        await desk.ask(Book(wait_later), timeout=60)
    assert await system.runs.result("parent") == 3


async def test_a_cycle_through_a_run_and_another_actor_is_broken(system: ActorSystem) -> None:
    desk = await system.spawn(Desk, "desk")
    clerk = await system.spawn(Clerk, "clerk")
    try:
        price = await desk.ask(running(free_ask(clerk, Clerk.price())), timeout=60)
    except Deadlock:
        price = -1
    assert price == -1


async def test_concurrent_handlers_are_deadlocked_only_if_all_wait(system: ActorSystem) -> None:
    desk = await system.spawn(Desk, "desk", concurrency=2)
    assert await desk.ask(running(PRICE, "alone"), timeout=60) == 3
    asks = [desk.ask(running(CYCLES["a later ask"], run), timeout=60) for run in "bc"]
    answers = await asyncio.gather(*asks, return_exceptions=True)
    assert {type(answer) for answer in answers} == {Deadlock, int}


async def with_timeout(runs: Runs) -> Any:
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(1):
            await runs.run(PRICE, id="b")


async def for_child_with_timeout(runs: Runs) -> Any:
    await runs.start(free_run_child(doing(PRICE), id="child").timeout(2).attempt(), id="b")
    await asyncio.sleep(1)
    with pytest.raises(RunCancelled):
        await runs.result("child")


async def test_a_wait_that_can_end_otherwise_is_no_deadlock(system: ActorSystem) -> None:
    desk = await system.spawn(Desk, "desk")
    with_limit = free_ask(DESK, Desk.price(), timeout=1)
    for run, body, error in ("a", with_limit, AskTimeout), ("b", PRICE.timeout(1), Timeout):
        failure = await desk.ask(running(body.attempt(), run))
        assert type(failure.failure()) is error
    assert await desk.ask(running(race(PRICE, free_sleep(1)), "race")) is None


@pytest.mark.parametrize("wait", [with_timeout, for_child_with_timeout])
def test_a_timeout_around_the_wait_ends_it(
    world: World, wait: Any, request: pytest.FixtureRequest
) -> None:
    if world.name == "tasks" and wait is with_timeout:
        reason = "a real task does not tell whether a timeout watches over it"
        request.applymarker(pytest.mark.xfail(reason=reason, strict=True))

    async def body(system: ActorSystem) -> object:
        desk = await system.spawn(Desk, "desk")
        answer = await desk.ask(Book(wait))
        await system.runs.result("b")
        return answer

    assert world.run(body) is None


class BlockingDesk(Actor, dispatcher="thread"):
    @actormethod
    def price(self) -> int:
        return 3

    @handler
    def book(self, message: Book) -> Any:
        system = self.context.system
        return system.block_on(message.wait(system.runs))


def test_a_handler_in_a_thread_gets_deadlock() -> None:
    async def main() -> None:
        async with ActorSystem() as system:
            desk = await system.spawn(BlockingDesk, "desk")
            with pytest.raises(Deadlock, match="through the run 'b'"):
                await desk.ask(running(free_ask(DESK, BlockingDesk.price())), timeout=20)

    asyncio.run(main())


@pytest.mark.search
def test_a_cycle_through_a_run_is_broken_in_each_order() -> None:
    async def wait_soon(runs: Runs) -> Any:
        await runs.start(free_ask(ActorRef.at("/clerk"), Clerk.price()), id="b")
        await asyncio.sleep(0)
        return await runs.result("b")

    async def scenario() -> None:
        async with ActorSystem() as system:
            desk = await system.spawn(Desk, "desk")
            await system.spawn(Clerk, "clerk")
            (answer,) = await asyncio.gather(desk.ask(Book(wait_soon)), return_exceptions=True)
            assert answer == -1 or isinstance(answer, Deadlock)
            await asyncio.gather(system.runs.result("b"), return_exceptions=True)

    verdict = explore(scenario, scaled(40), seed=SEED)
    assert verdict.ok, verdict


async def test_a_run_may_ask_an_actor_that_has_stopped_waiting(system: ActorSystem) -> None:
    async def give_up(runs: Runs) -> None:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(runs.run(free_wait_for_signal("go").then(PRICE), id="b"), 1)
        await runs.signal("b", "go")
        await asyncio.sleep(1)

    desk = await system.spawn(Desk, "desk")
    await desk.ask(Book(give_up))
    assert await system.runs.result("b") == 3


async def test_a_forked_child_does_not_wait_for_the_ask_of_its_parent(system: ActorSystem) -> None:
    @program
    def booking() -> Do[int, Any]:
        child = yield from free_run_child(doing(free_sleep(2)), id="child").fork()
        price: int = yield from PRICE
        yield from child.join()
        return price

    async def wait_for_child(runs: Runs) -> Any:
        await runs.start(booking(), id="parent")
        await asyncio.sleep(1)
        return await runs.result("child")

    desk = await system.spawn(Desk, "desk")
    assert await desk.ask(Book(wait_for_child), timeout=60) is None
    assert await system.runs.result("parent") == 3
