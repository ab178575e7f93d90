"""`App(propagate=True)`: an agent has the context variables of each event's sender."""

import asyncio
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from typing import Any

import pytest
from worlds import World

from effactor import Actor, ActorSystem, SendOptions
from effactor.programs import step_key
from effactor.stream_agents import App, StreamT

USER: ContextVar[str] = ContextVar("user")  # without a default, so only a token can unset it
ITEM: ContextVar[int | None] = ContextVar("item", default=None)


def user() -> str:
    return USER.get("nobody")


async def request(name: str | None, work: Callable[[], Awaitable[Any]]) -> Any:
    async def serve() -> Any:
        if name is not None:
            USER.set(name)
        return await work()

    return await asyncio.create_task(serve())


async def send_three(send: Callable[[int], Awaitable[Any]]) -> None:
    await request("ada", lambda: send(1))
    await request(None, lambda: send(2))
    await request("bob", lambda: send(3))
    await asyncio.sleep(10)


STEPS: dict[str, Callable[[StreamT[int]], Any]] = {
    "plain": lambda stream: stream,
    "map": lambda stream: stream.map(abs),
    "group_by": lambda stream: stream.group_by(lambda _: "one", name="one"),
}


@pytest.mark.parametrize("step", STEPS)
@pytest.mark.parametrize("propagate", [False, True])
def test_an_agent_has_the_variables_of_the_sender_only_with_propagate(
    world: World, step: str, propagate: bool
) -> None:
    async def body(_: ActorSystem) -> list[str]:
        app = App("shop", propagate=propagate)
        users: list[str] = []

        @app.agent(name="witness")
        async def witness(stream: StreamT[int]) -> None:
            async for _value in STEPS[step](stream):
                await asyncio.sleep(0.1)
                users.append(user())

        async with app:
            await send_three(lambda value: witness.send(value=value))
        return users

    assert world.run(body) == (["ada", "nobody", "bob"] if propagate else ["nobody"] * 3)


@pytest.mark.parametrize("step", ["plain", "map"])
def test_the_values_of_an_event_end_with_it(world: World, step: str) -> None:
    async def body(_: ActorSystem) -> list[object]:
        app = App("shop", propagate=True)
        seen: list[object] = []

        @app.agent(name="witness")
        async def witness(stream: StreamT[int]) -> None:
            async for value in STEPS[step](stream):
                seen.append(ITEM.get())
                ITEM.set(value)
            seen.append(user())

        async with app:
            await send_three(lambda value: witness.send(value=value))
        return seen

    assert world.run(body) == [None, None, None, "nobody"]


def test_an_event_that_comes_again_has_its_values_again(world: World) -> None:
    async def body(_: ActorSystem) -> list[str]:
        app = App("shop", propagate=True)
        users: list[str] = []

        @app.agent(name="flaky")
        async def flaky(stream: StreamT[int]) -> None:
            users.append(user())
            async for _value in stream:
                users.append(user())
                if len(users) == 2:
                    raise ValueError("once")

        async with app:
            await request("ada", lambda: flaky.send(value=1))
            await asyncio.sleep(10)
        return users

    assert world.run(body) == ["nobody", "ada", "nobody", "ada"]


def test_a_list_has_the_values_of_no_sender(world: World) -> None:
    async def body(_: ActorSystem) -> set[str]:
        app = App("shop", propagate=True)
        users: set[str] = set()

        @app.agent(name="lists")
        async def lists(stream: StreamT[int]) -> None:
            async for _values in stream.batch(3, within=5):
                users.add(user())

        async with app:
            await send_three(lambda value: lists.send(value=value))
        return users

    assert world.run(body) == {"nobody"}


def test_a_loop_outside_of_agents_keeps_its_own_values(world: World) -> None:
    async def body(_: ActorSystem) -> str:
        app = App("shop", propagate=True)
        numbers = app.topic("numbers", value_type=int)

        async def read_one() -> str:
            async for _value in numbers.stream():
                break
            return user()

        async with app:
            reading = asyncio.create_task(request("bob", read_one))
            await asyncio.sleep(5)
            await request("ada", lambda: numbers.send(value=1))
            reader: str = await reading
            return reader

    assert world.run(body) == "bob"


def test_an_agent_does_not_get_the_key_of_the_work_that_sends_an_event(world: World) -> None:
    async def body(system: ActorSystem) -> list[str]:
        app = App("shop", propagate=True)
        keys: list[str] = []

        @app.agent(name="witness")
        async def witness(stream: StreamT[int]) -> None:
            async for _value in stream:
                key = step_key()
                keys.append(key)

        class Sender(Actor[int]):
            async def on_receive(self, message: int) -> None:
                keys.append(step_key())
                await witness.send(value=message)

        async with app:
            sender = await system.spawn(Sender)
            await sender.ask(1, options=SendOptions(id="m-1"))
            await asyncio.sleep(10)
        return keys

    of_sender, of_agent = world.run(body)
    assert of_sender == "m-1"
    assert not of_agent.startswith("m-1")
