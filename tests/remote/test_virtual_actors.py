"""Virtual actors of several processes: each lives in one of them at a time."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from contextlib import AsyncExitStack
from typing import TYPE_CHECKING, Any

import pytest

from effactor import Actor, ActorSystem, VirtualActorRegistry
from effactor.interpreters import RedisBroker, RedisModel, RedisRegistryStore

if TYPE_CHECKING:
    from pathlib import Path

    from worlds import World


class Cart(Actor[str]):
    made = 0

    def __init__(self) -> None:
        self.items: list[str] = []

    async def on_started(self) -> None:
        Cart.made += 1

    async def on_receive(self, message: str) -> list[str]:
        if message == "slow":
            await asyncio.sleep(1)
        self.items.append(message)
        return list(self.items)


def test_an_actor_lives_in_the_process_that_needs_it_first(world: World) -> None:
    async def scenario(_: ActorSystem) -> Any:
        server = RedisModel()
        async with AsyncExitStack() as stack:
            registries = [await _process(stack, server) for _ in range(3)]
            told = [
                await each.ask(Cart, "ada", name)
                for each, name in zip(registries, "abc", strict=True)
            ]
            await registries[1].tell(Cart, "ada", "slow")
            later = await asyncio.gather(*(each.ask(Cart, "ada", "d") for each in registries))
            where = [each.is_active(Cart, "ada") for each in registries]
            return told, max(map(len, later)), where

    told, most, where = world.run(scenario)
    assert told == [["a"], ["a", "b"], ["a", "b", "c"]]
    assert most == 7
    assert where == [True, False, False]


def test_when_its_process_has_ended_it_starts_in_another(world: World) -> None:
    async def scenario(_: ActorSystem) -> Any:
        server = RedisModel()
        async with AsyncExitStack() as stack, AsyncExitStack() as first:
            one, other = await _process(first, server), await _process(stack, server)
            before = await one.ask(Cart, "ada", "a"), await other.ask(Cart, "ada", "b")
            await first.aclose()
            return before, await other.ask(Cart, "ada", "c"), other.is_active(Cart, "ada")

    assert world.run(scenario) == ((["a"], ["a", "b"]), ["c"], True)


def test_a_tell_that_cannot_travel_holds_up_no_other_message(world: World) -> None:
    async def scenario(_: ActorSystem) -> Any:
        server = RedisModel()
        async with AsyncExitStack() as stack:
            one, other = await _process(stack, server), await _process(stack, server)
            await one.ask(Cart, "ada", "a")
            unencodable: Any = print
            await other.tell(Cart, "ada", unencodable)
            await other.tell(Cart, "ada", "b")
            return await other.ask(Cart, "ada", "c")

    assert world.run(scenario) == ["a", "b", "c"]


async def _process(stack: AsyncExitStack, server: RedisModel) -> VirtualActorRegistry:
    """Return the registry of a system that stands for a process."""
    broker = RedisBroker(server)
    system = await stack.enter_async_context(ActorSystem("shop", broker=broker))
    return VirtualActorRegistry(system, RedisRegistryStore())


def test_it_needs_a_broker_that_reaches_other_processes(world: World) -> None:
    async def scenario(system: ActorSystem) -> None:
        VirtualActorRegistry(system, RedisRegistryStore())

    with pytest.raises(TypeError, match=r"write ActorSystem\(..., broker=RedisBroker"):
        world.run(scenario)


def test_a_script_names_its_actors_as_those_who_import_it_do(tmp_path: Path) -> None:
    (tmp_path / "carts.py").write_text("""
from effactor import Actor
from effactor.actors._virtual import name_of

class Cart(Actor[int]):
    def on_receive(self, message):
        return message

print(name_of("ask", Cart, "ada").kind)
""")
    for command in (["carts.py"], ["-m", "carts"], ["-c", "import carts"]):
        printed = subprocess.check_output(
            [sys.executable, *command], cwd=tmp_path, encoding="utf-8"
        )
        assert printed == "carts.Cart\n"
