"""Agents that the user has built, and the subscriptions that a registration leaves out."""

import asyncio
from typing import Any

import pytest
from compat.autogen.agents import Note, Quick, Recorder, engine_with, run
from worlds import World

from effactor.compat.autogen import AgentId, LocalAgentEngine, TopicId, type_subscription


@type_subscription("news")
class Reader(Quick):
    pass


@pytest.mark.parametrize("cls", [Quick, Recorder])
@pytest.mark.parametrize("idle_seconds", [None, 0.01])
def test_each_instance_gets_the_messages_of_its_key(
    world: World, cls: type[Quick], idle_seconds: float | None
) -> None:
    async def body() -> None:
        engine = LocalAgentEngine(idle_seconds=idle_seconds)
        agents = {key: cls([]) for key in "ab"}
        for key, agent in agents.items():
            assert await agent.register_instance(engine, AgentId("one", key)) == agent.id
        engine.start()
        for key in "aba":
            await engine.send_message(Note(key), AgentId("one", key))
            await asyncio.sleep(0.05)
        with pytest.raises(LookupError, match="no agent one/c, and its type has no builder"):
            await engine.send_message(Note(), AgentId("one", "c"))
        assert [len(agent.seen) for agent in agents.values()] == [2, 1]
        await engine.close()

    run(world, body)


async def test_an_instance_that_does_not_fit_is_refused() -> None:
    engine = await engine_with([], "built")
    first = Quick([])
    await first.register_instance(engine, AgentId("one", "a"))
    for agent, agent_id, words in (
        (Recorder([]), AgentId("built", "a"), "has a builder"),
        (Recorder([]), AgentId("one", "b"), "have the class Quick"),
        (Quick([]), AgentId("one", "a"), "already registered"),
    ):
        with pytest.raises(ValueError, match=words):
            await agent.register_instance(engine, agent_id)
    with pytest.raises(RuntimeError, match="is one/a already"):
        await first.register_instance(engine, AgentId("one", "b"))
    with pytest.raises(ValueError, match="already registered"):
        await Quick.register(engine, "one", lambda: Quick([]))


@pytest.mark.parametrize(
    ("is_instance", "options", "topics"),
    [
        (False, {}, ["news", "one:x"]),
        (False, {"skip_class_subscriptions": True}, ["one:x"]),
        (False, {"skip_direct_message_subscription": True}, ["news"]),
        (True, {}, ["one:x"]),
        (True, {"skip_class_subscriptions": False}, ["news", "one:x"]),
        (True, {"skip_direct_message_subscription": True}, []),
    ],
)
async def test_the_options_leave_subscriptions_out(
    options: dict[str, bool], topics: list[str], *, is_instance: bool
) -> None:
    engine = LocalAgentEngine()
    seen: list[Any] = []
    if is_instance:
        for key in "ba":
            await Reader(seen).register_instance(engine, AgentId("one", key), **options)
    else:
        await Reader.register(engine, "one", lambda: Reader(seen), **options)
    engine.start()
    for topic in "news", "one:x":
        await engine.publish_message(Note(topic), TopicId(topic, "a"))
    await engine.stop_when_idle()
    assert seen == [("one", "a", topic) for topic in topics]
