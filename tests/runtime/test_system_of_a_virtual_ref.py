"""The methods of a virtual ref use the one system that can be meant, and never guess."""

import asyncio
import pickle
from collections.abc import Coroutine
from contextvars import Context
from typing import Any

import pytest
from lives import as_main, life, simulated

from effactor import Actor, ActorStopped, ActorSystem, free_call, free_now, virtual
from effactor.durable import Durable
from effactor.errors import RunStuck, UnboundRef


class Witness(Actor[str]):
    """Replies with the name of its system, and its number of messages."""

    count = 0

    async def on_receive(self, message: str) -> Any:
        self.count += 1
        if message == "relay":
            return await ADA.ask("name")
        if message == "relay in a task":
            return await asyncio.create_task(ADA.ask("name"))
        return self.context.system.name if message == "name" else self.count


ADA = virtual(Witness, "ada")


async def as_web_request(work: Coroutine[Any, Any, Any]) -> Any:
    """Await something in a task that inherits nothing."""
    return await asyncio.create_task(work, context=Context())


async def test_all_ways_to_send_reach_the_actor_of_the_system(system: ActorSystem) -> None:
    await ADA.tell("count")
    ADA.tell_nowait("count")
    assert await ADA.ask("count") == 3
    assert await ADA.ask_nowait("count") == 4
    assert [item async for item in ADA.ask_stream("count")] == [5]
    assert await pickle.loads(pickle.dumps(ADA)).ask("count") == 6
    assert await system.ask(ADA, "count") == 7
    await ADA.stop()
    assert await ADA.ask("count") == 1


@pytest.mark.parametrize("message", ["relay", "relay in a task"])
@pytest.mark.parametrize("is_virtual", [False, True])
async def test_a_handler_uses_its_own_system(message: str, is_virtual: bool) -> None:
    own = ActorSystem("own")
    async with ActorSystem("other"):
        relay = virtual(Witness, "relay") if is_virtual else await own.spawn(Witness)
        assert await own.ask(relay, message) == "own"
    await own.shutdown()


async def ask_name() -> Any:
    return await ADA.ask("name")


def tell_at_once() -> None:
    ADA.tell_nowait("count")


@simulated
async def test_a_step_uses_the_system_of_its_run() -> None:
    main = as_main(free_call(tell_at_once).then(free_call(ask_name)))
    own = ActorSystem("own")
    async with ActorSystem("other"), Durable(own, "runs.db", [main]) as durable:
        assert await durable.run(main(), id="r") == "own"
        assert await own.ask(ADA, "count") == 3
    await own.shutdown()


@simulated
async def test_the_body_of_a_durable_program_cannot_send() -> None:
    with pytest.raises(RunStuck, match=r"UnboundRef.*would send") as raised:
        await life(free_now().map(lambda _: tell_at_once()))
    assert "again in each replay" in str(raised.value.__cause__)


async def test_two_tasks_each_use_the_system_that_they_have_entered() -> None:
    both = asyncio.Barrier(2)

    async def replica(name: str) -> Any:
        async with ActorSystem(name):
            await both.wait()
            return await ADA.ask("name")

    assert list(await asyncio.gather(replica("a"), replica("b"))) == ["a", "b"]


async def test_inside_two_systems_the_advice_of_the_error_works() -> None:
    async with ActorSystem("a"):
        async with ActorSystem("b") as system:
            with pytest.raises(UnboundRef, match=r"'a' or 'b'.*await system.ask\(ref, message\)"):
                await ADA.ask("name")
            assert await system.ask(ADA, "name") == "b"
        assert await ADA.ask("name") == "a"


async def only_one_is_open() -> None:
    async with ActorSystem("shop"):
        assert await as_web_request(ADA.ask("name")) == "shop"
        async with ActorSystem("other"):
            with pytest.raises(UnboundRef, match="'other' or 'shop'"):
                await as_web_request(ADA.ask("name"))


async def test_a_task_that_inherits_no_system_uses_the_only_open_one() -> None:
    await only_one_is_open()


@simulated
async def test_the_unused_system_of_a_simulation_does_not_count() -> None:
    await only_one_is_open()


async def test_a_system_that_nobody_has_entered_is_not_used() -> None:
    internal = ActorSystem("library")
    await internal.spawn(Witness)
    with pytest.raises(UnboundRef, match="does not run inside"):
        await ADA.ask("name")
    await internal.shutdown()


async def test_a_task_that_outlives_its_system_does_not_move_to_the_next() -> None:
    may_ask = asyncio.Event()

    async def late() -> Any:
        await may_ask.wait()
        return await ADA.ask("name")

    async with ActorSystem("old"):
        task = asyncio.create_task(late())
    async with ActorSystem("new"):
        may_ask.set()
        with pytest.raises(ActorStopped):
            await task
