"""The workflows and actors of the topic. The commands import this module, so it stays light.

A workflow uses its feature *size* times. Its twin does the same with asyncio alone, and gets the
function that it calls for each step: a plain one, a mock, or a step of DBOS. asyncio has no
asks, inboxes or child runs, so their twins run one step in a task.
"""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Any, Final, override

from effactor import (
    Actor,
    ActorRef,
    Do,
    Program,
    actormethod,
    bracket,
    fail,
    free_ask,
    free_call,
    free_inbox,
    free_sleep,
    gather,
    program,
    race,
    recurs,
    traverse,
)
from effactor.programs import free_run_child, free_thread

type Step = Callable[[int], Awaitable[int]]

LONG: Final = 60.0
"""Seconds that never pass in a benchmark."""

WIDTH: Final = 10
DESK: Final = ActorRef[Any].at("/desk")


async def step(number: int) -> int:
    return number


def blocking_step(number: int) -> int:
    return number


class Desk(Actor):
    @actormethod
    def echo(self, number: int) -> int:
        return number

    @actormethod
    def grant(self, waiter: ActorRef[int]) -> None:
        waiter.tell_nowait(1)


@dataclass
class Line:
    product: str
    count: int


class Cart(Actor, persistent="cart"):
    def __init__(self) -> None:
        self.lines: list[Line] = []

    @actormethod
    def fill(self, size: int) -> None:
        self.lines = [Line(f"product {number}", 0) for number in range(size)]

    @actormethod
    def add(self) -> None:
        self.lines[0].count += 1

    @actormethod
    def size(self) -> int:
        return len(self.lines)

    @override
    def save_state(self) -> list[Line]:
        return self.lines

    @override
    def load_state(self, state: list[Line]) -> None:
        self.lines = state


RENAMES: Final = {f"{__name__}.Line.article": "product"}


def call(number: int) -> Program[int]:
    return free_call(step, number)


@program
def child(number: int) -> Do[int]:
    return (yield from call(number))


@program
def wait_at_inbox(_number: int) -> Do[int, Any]:
    inbox = yield from free_inbox(int)
    yield from free_ask(DESK, Desk.grant(inbox.ref))
    return (yield from inbox.receive())


@program
def fork_and_join(number: int) -> Do[int, Any]:
    fiber = yield from call(number).fork()
    return (yield from fiber.join())


async def _with_timeout(step: Step, number: int) -> None:
    async with asyncio.timeout(LONG):
        await step(number)


async def _with_retry(step: Step, number: int) -> None:
    for _ in range(3):
        with suppress(ConnectionError):
            await step(number)
            return


async def _with_except(step: Step, number: int) -> None:
    try:
        raise ConnectionError
    except ConnectionError:
        await step(number)


async def _with_finally(step: Step, number: int) -> None:
    try:
        await step(number)
    finally:
        await step(number)


@asynccontextmanager
async def _resource(step: Step, number: int) -> AsyncGenerator[int]:
    resource = await step(number)
    try:
        yield resource
    finally:
        await step(resource)


async def _with_resource(step: Step, number: int) -> None:
    async with _resource(step, number) as resource:
        await step(resource)


async def _with_race(step: Step, number: int) -> None:
    tasks = [asyncio.ensure_future(step(number)), asyncio.ensure_future(asyncio.sleep(LONG))]
    await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    tasks[1].cancel()
    await asyncio.wait(tasks)


async def _in_task(step: Step, number: int) -> None:
    await asyncio.ensure_future(step(number))


async def _in_thread(step: Step, number: int) -> None:
    await step(await asyncio.to_thread(blocking_step, number))


async def _gathered(step: Step, size: int) -> None:
    await asyncio.gather(*map(step, range(size)))


async def _limited(step: Step, size: int) -> None:
    permits = asyncio.Semaphore(WIDTH)

    async def with_permit(number: int) -> int:
        async with permits:
            return await step(number)

    await _gathered(with_permit, size)


@dataclass(frozen=True)
class Feature:
    """A workflow and its twin. Both take a size."""

    workflow: Callable[[int], Program[Any, Any]]
    twin: Callable[[Step, int], Awaitable[object]]


def _in_a_row(
    part: Callable[[int], Program[Any, Any]], twin: Callable[[Step, int], Awaitable[object]]
) -> Feature:
    async def twins(step: Step, size: int) -> None:
        for number in range(size):
            await twin(step, number)

    return Feature(lambda size: _parts(part, size), twins)


@program
def _parts(part: Callable[[int], Program[Any, Any]], size: int) -> Do[None, Any]:
    for number in range(size):
        yield from part(number)


FEATURES: Final = {
    "free_call": _in_a_row(call, lambda step, n: step(n)),
    "free_thread": _in_a_row(lambda n: free_thread(blocking_step, n), _in_thread),
    "free_ask": _in_a_row(lambda n: free_ask(DESK, Desk.echo(n)), _in_task),
    "an inbox": _in_a_row(wait_at_inbox, _in_task),
    "timeout": _in_a_row(lambda n: call(n).timeout(LONG), _with_timeout),
    "retry": _in_a_row(lambda n: call(n).retry(recurs(2)), _with_retry),
    "lash": _in_a_row(lambda n: fail(ConnectionError()).lash(lambda _: call(n)), _with_except),
    "ensure": _in_a_row(lambda n: call(n).ensure(call(n)), _with_finally),
    "bracket": _in_a_row(lambda n: bracket(call(n), call, call), _with_resource),
    "race": _in_a_row(lambda n: race(call(n), free_sleep(LONG)), _with_race),
    "fork": _in_a_row(fork_and_join, _in_task),
    "a child run": _in_a_row(lambda n: free_run_child(child(n)), _in_task),
    "gather": Feature(lambda size: gather([call(n) for n in range(size)]), _gathered),
    "traverse": Feature(lambda size: traverse(range(size), call, concurrency=WIDTH), _limited),
}


@program
def workflow(feature: str, size: int) -> Do[None, Any]:
    yield from FEATURES[feature].workflow(size)


async def make_lines(size: int) -> list[Line]:
    return [Line(f"product {number}", 0) for number in range(size)]


@program
def storing(size: int) -> Do[int, Any]:
    return len((yield from free_call(make_lines, size)))


@program
def waiting(size: int) -> Do[None, Any]:
    """Take some steps, and then stay unfinished, so that the check has something to replay."""
    yield from workflow("free_call", size)
    yield from free_sleep(LONG * LONG)


def example() -> Program[None, Any]:
    return workflow("bracket", 2)


def scenario(sim: Any) -> None:
    sim.run(example())
