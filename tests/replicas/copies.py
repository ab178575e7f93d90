"""What the directed tests of replicas share: an actor that does as it is told, and its systems."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from typing import Any, Final

import pytest
from lease_rows import query
from lives import simulated
from waiting import until

from effactor import Actor, ActorSystem, virtual
from effactor.interpreters import Simulation, simulate

SERVER: Final = "postgresql://db.example.com/shop"


class Diary(Actor[Any], persistent="diary"):
    """It saves each text that it gets, and calls any other message with itself."""

    def __init__(self) -> None:
        self.lines: list[str] = []

    def on_receive(self, message: str | Callable[[Diary], object]) -> Any:
        if not isinstance(message, str):
            return message(self)
        self.lines.append(message)
        return self.on_line(message)

    def on_line(self, line: str) -> object:
        """Return the reply. A test may replace this, because a timer cannot store a function."""
        return self.lines

    def save_state(self) -> list[str]:
        return self.lines

    def load_state(self, state: list[str]) -> None:
        self.lines = state


ADA: Final = virtual(Diary, "ada")
BOB: Final = virtual(Diary, "bob")


def read(diary: Diary) -> list[str]:
    return diary.lines


def once(delay: float, line: str, name: str | None = None) -> Callable[[Diary], None]:
    def schedule(diary: Diary) -> None:
        diary.context.schedule_once(delay, line, name=name)

    return schedule


def every(interval: float, line: str = "tick") -> Callable[[Diary], None]:
    def schedule(diary: Diary) -> None:
        diary.context.every(interval, line, name="job")

    return schedule


def cancel(name: str) -> Callable[[Diary], None]:
    return lambda diary: diary.context.cancel_timer(name)


class SlowHandler:
    """A handler that writes the line "slow", waits for `end`, and returns what *then* returns."""

    def __init__(self, then: Callable[[Diary], object] = read) -> None:
        self.runs = 0
        self._then = then
        self._may_end = asyncio.Event()

    async def begin(self, system: ActorSystem, ref: Any = ADA) -> None:
        async def handle(diary: Diary) -> object:
            self.runs += 1
            diary.lines.append("slow")
            await self._may_end.wait()
            return self._then(diary)

        self._reply = asyncio.ensure_future(system.ask(ref, handle))
        await until(lambda: self.runs or self._reply.done())
        assert self.runs, self._reply

    async def end(self) -> Any:
        self._may_end.set()
        return await self._reply


def clock() -> float:
    return asyncio.get_running_loop().time()


async def until_wanted(system: ActorSystem) -> None:
    """Wait until some process waits for a lease."""
    await until(partial(query, system, "SELECT 1 FROM effactor_actors WHERE wanted IS NOT NULL"))


async def until_delivered(system: ActorSystem) -> None:
    """Wait until the outbox has neither a message nor a timer."""

    async def is_empty() -> bool:
        rows = "SELECT 1 FROM effactor_outbox UNION ALL SELECT 1 FROM effactor_channels"
        return not await query(system, rows)

    await until(is_empty)


@asynccontextmanager
async def replicas(count: int = 2, store: str = SERVER) -> AsyncGenerator[list[ActorSystem]]:
    async with AsyncExitStack() as stack:
        systems = [ActorSystem("shop", store=store) for _ in range(count)]
        yield [await stack.enter_async_context(system) for system in systems]


def on_each_store(test: Callable[[ActorSystem, ActorSystem], Awaitable[None]]) -> Any:
    """Run a test with two systems: in the simulator, on a file, on Postgres and behind a pooler."""
    real = ["file", "postgres_url", "pgbouncer_url"]

    async def with_systems(store: str) -> None:
        async with replicas(2, store) as (first, second):
            await test(first, second)

    @pytest.mark.parametrize(
        "kind", ["simulated", *(pytest.param(each, marks=pytest.mark.process) for each in real)]
    )
    def run(kind: str, request: pytest.FixtureRequest) -> None:
        if kind == "simulated":
            simulated(with_systems)(SERVER)
        elif kind == "file":
            asyncio.run(with_systems(str(request.getfixturevalue("tmp_path") / "shop.db")))
        else:
            asyncio.run(with_systems(request.getfixturevalue(kind)))

    return run


def with_simulation(test: Callable[[Simulation, pytest.LogCaptureFixture], Awaitable[None]]) -> Any:
    """Like `simulated`, for a test that needs the `Simulation` and the log of each run."""

    def run(caplog: pytest.LogCaptureFixture) -> None:
        async def scenario(sim: Simulation) -> None:
            await test(sim, caplog)

        for seed in range(3):
            caplog.clear()
            error = simulate(scenario, seed, jitter=0).error
            if error is not None:
                raise error

    return run
