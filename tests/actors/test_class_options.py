"""A class says how its actors run, whoever starts them."""

import asyncio
import threading
from functools import partial
from types import new_class
from typing import Any

import pytest
from worlds import World

from effactor import (
    Actor,
    ActorSystem,
    MemoryMailbox,
    Middleware,
    VirtualActorRegistry,
    free_ask,
    free_spawn,
    handler,
    pool,
)
from effactor.agents import AgentActor, Task
from effactor.errors import MailboxFull


class Notes(Middleware):
    """Says that it was there."""

    async def on_receive(self, ctx: Any, message: Any, next_fn: Any) -> Any:
        return [await next_fn(ctx, message), "noted"]


class Report(Actor[str], dispatcher="thread", middlewares=[Notes()]):
    """Blocks."""

    @handler
    def write(self, _: str) -> Any:
        return threading.get_ident()


class Summary(AgentActor[str, int], dispatcher="thread", middlewares=[Notes()]):
    """Blocks, too."""

    def execute(self, _: str) -> Any:
        return threading.get_ident()


class Retrying(Summary):
    """Blocks, and may try again."""

    retries = 1


class Editor(Actor[str]):
    """Starts children in every way."""

    @handler
    async def edit(self, _: str) -> Any:
        child = await self.spawn(Report)
        context: Any = self.context
        return [
            await child.ask("a child"),
            await self.ask(Report, "for one message"),
            *await context.sequence([(Report, "one of several")]),
        ]


def test_a_class_says_how_its_actors_run(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        virtual = VirtualActorRegistry(system)
        spawned = await system.run_free(free_spawn(Report))
        agents: list[Any] = [Summary, Retrying, pool(Summary, 2)]
        tasks: list[Any] = [await (await system.spawn(a)).ask(Task("agent")) for a in agents]
        return [
            await (await system.spawn(Report)).ask("root"),
            await (await system.spawn(partial(Report))).ask("function"),
            await (await system.spawn(pool(Report, 2))).ask("pool"),
            await system.run_free(free_ask(spawned, "program")),
            await virtual.ask(Report, "one", "virtual"),
            *await (await system.spawn(Editor)).ask("edit"),
            *([task.output, noted] for task, noted in tasks),
        ]

    ran: Any = world.run(body)
    assert [noted for _thread, noted in ran] == ["noted"] * 11
    assert all(thread != threading.get_ident() for thread, _noted in ran)


async def test_spawn_and_a_subclass_say_otherwise(system: ActorSystem) -> None:
    class Small(Actor[str], mailbox=MemoryMailbox(1, "reject"), reentrant=False):
        @handler
        async def wait(self, _: str) -> None:
            await asyncio.sleep(1)

    class Overlapping(Small, concurrency=9):
        """Has the mailbox of its base class."""

    for kind, options, taken in (
        (Small, {}, 2),
        (Overlapping, {}, 10),
        (Overlapping, {"concurrency": 1}, 2),
        (Overlapping, {"mailbox": MemoryMailbox(2, "reject")}, 11),
    ):
        how: Any = options
        ref = await system.spawn(kind, **how)
        asks: list[asyncio.Future[Any]] = []
        for _ in range(15):
            asks.append(asyncio.ensure_future(ref.ask("x")))
            await asyncio.sleep(0.01)
        outcomes = await asyncio.gather(*asks, return_exceptions=True)
        assert outcomes.count(None) == taken
        assert sum(isinstance(each, MailboxFull) for each in outcomes) == 15 - taken


class Quick(Report, dispatcher=None, middlewares=()):
    """Need not block."""


@pytest.mark.parametrize(
    ("actor", "options"),
    [
        (Quick, {}),
        (pool(Quick, 2), {}),
        (Report, {"dispatcher": None, "middlewares": []}),
        (pool(Report, 2), {"dispatcher": None, "middlewares": []}),
    ],
)
def test_they_can_say_that_there_is_none(world: World, actor: Any, options: Any) -> None:
    async def body(system: ActorSystem) -> Any:
        return await (await system.spawn(actor, **options)).ask("x")

    assert world.run(body) == threading.get_ident()


def test_wrong_options_are_refused_where_they_stand() -> None:
    wrong: Any = {"mailbox": 5}
    with pytest.raises(TypeError, match=r"Wrong: mailbox must be a Mailbox .* got 5"):
        new_class("Wrong", (Actor,), wrong)


async def test_a_pool_of_a_function_says_that_it_learns_the_options_too_late(
    system: ActorSystem,
) -> None:
    with pytest.raises(ValueError, match=r"write pool\(Report, ...\), or give the same"):
        await system.spawn(pool(partial(Report), 2))
