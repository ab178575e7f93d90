"""Sending and publishing: order, replies, errors, overlapping handlers, ids."""

import asyncio
from typing import Any, cast

import pytest
from compat.autogen.agents import ONE, Fail, Note, Quick, Recorder, Wait, engine_with, run
from worlds import World, in_one_of_each

from effactor.compat.autogen import (
    AgentId,
    DefaultTopicId,
    LocalAgentEngine,
    MessageChannel,
    MessageContext,
    MessageHandlerContext,
    RoutedAgent,
    TopicSubscription,
    default_subscription,
    message_handler,
    topic_subscription,
)
from effactor.errors import Unhandled

pytestmark = in_one_of_each


@pytest.mark.parametrize("kind", [Recorder, Quick])
async def test_a_sent_message_gets_the_reply_of_its_handler(
    world: World, kind: type[Quick]
) -> None:
    seen: list[Any] = []
    engine = LocalAgentEngine()
    await kind.register(engine, "one", lambda: kind(seen))
    engine.start()
    assert await engine.send_message(Note("a"), AgentId("one", "x")) == "A"
    assert await engine.send_message(Note("b"), AgentId("one", "y")) == "B"
    assert seen == [("one", "x", "a"), ("one", "y", "b")]
    with pytest.raises(ValueError, match="one/x"):
        await engine.send_message(Fail(), AgentId("one", "x"))
    with pytest.raises(Unhandled, match="has no handler for int"):
        await engine.send_message(1, ONE)
    await engine.stop()


@pytest.mark.parametrize("kind", [Recorder, Quick])
async def test_an_agent_outlives_what_its_handlers_raise(world: World, kind: type[Quick]) -> None:
    built: list[Any] = []

    def build() -> Quick:
        built.append(kind([]))
        return built[-1]  # type: ignore[no-any-return]

    engine = LocalAgentEngine()
    await kind.register(engine, "one", build)
    engine.start()
    await engine.publish_message(Fail(), MessageChannel("one:", "default"))
    with pytest.raises(KeyError):
        await engine.send_message(Fail(KeyError), ONE)
    assert await engine.send_message(Note("lives"), ONE) == "LIVES"
    assert len(built) == 1
    await engine.stop()


@pytest.mark.search
async def test_whoever_publishes_much_lets_others_run(world: World) -> None:
    engine = await engine_with([], "one")
    engine.start()
    other = asyncio.create_task(asyncio.sleep(0))
    for _ in range(1000):
        await engine.publish_message(Note(), MessageChannel("one:", "default"))
    assert other.done() or world.name != "live"  # in a simulation, who goes next is drawn
    await engine.stop()


async def test_handlers_of_one_agent_overlap_and_begin_in_order(world: World) -> None:
    seen: list[Any] = []
    engine = await engine_with(seen, "one")
    engine.start()
    await engine.get(ONE, lazy=False)
    async with asyncio.TaskGroup() as tasks:
        for seconds in (3, 1, 2):
            tasks.create_task(engine.send_message(Wait(seconds), ONE))
            await asyncio.sleep(0.1)
    assert seen == ["begin 3", "begin 1", "begin 2", "end 1", "end 2", "end 3"]
    await engine.stop()


async def test_an_agent_can_send_to_itself(world: World) -> None:
    class Countdown(RoutedAgent):
        @message_handler
        async def count(self, message: int, ctx: MessageContext) -> int:
            assert ctx.sender == (None if message == 5 else self.id)
            if not message:
                return 0
            below: int = await self.send_message(message - 1, self.id)
            return 1 + below

    engine = LocalAgentEngine()
    await Countdown.register(engine, "one", lambda: Countdown("counts"))
    engine.start()
    assert await engine.send_message(5, ONE) == 5
    await engine.stop()


async def test_messages_wait_for_the_start(world: World) -> None:
    seen: list[Any] = []
    engine = await engine_with(seen, "one")
    sent = asyncio.create_task(engine.send_message(Note("sent"), ONE))
    await asyncio.sleep(1)
    await engine.publish_message(Note("published"), MessageChannel("one:", "default"))
    assert seen == []
    assert engine.unprocessed_messages_count == 2
    engine.start()
    assert await sent == "SENT"
    await engine.stop_when_idle()
    assert sorted(text for *_, text in seen) == ["published", "sent"]
    assert engine.unprocessed_messages_count == 0


async def test_what_is_published_reaches_all_but_the_sender(world: World) -> None:
    @default_subscription
    @topic_subscription("more")
    class Shouting(RoutedAgent):
        """Repeats what outsiders say."""

        @message_handler
        async def hear(self, message: str, ctx: MessageContext) -> None:
            heard.append((self.id.type, message, ctx.is_rpc, ctx.message_channel))
            if ctx.sender is None:
                # Its channel has the key of the agent that publishes.
                await self.publish_message(f"{self.id.type} heard {message}", DefaultTopicId())

    heard: list[Any] = []

    engine = LocalAgentEngine()
    for name in ("a", "b"):
        await Shouting.register(engine, name, lambda: Shouting("shouts"))
    engine.start()
    channel = MessageChannel("default", "room")
    await engine.publish_message("hey", channel)
    await engine.stop_when_idle()
    assert len(heard) == 4
    engine.start()
    more = MessageChannel("more", "room")
    await engine.publish_message("more", more, sender=AgentId("a", "room"))
    await engine.stop_when_idle()
    assert heard.pop() == ("b", "more", False, more)
    assert sorted(heard) == [
        ("a", "b heard hey", False, channel),
        ("a", "hey", False, channel),
        ("b", "a heard hey", False, channel),
        ("b", "hey", False, channel),
    ]


async def test_a_direct_topic_reaches_the_agents_of_its_type(world: World) -> None:
    seen: list[Any] = []
    engine = await engine_with(seen, "one", "two")
    engine.start()
    await engine.publish_message(Note("a"), MessageChannel("one:anything", "k"))
    await engine.publish_message(Note("b"), MessageChannel("nobody", "k"))
    await engine.stop_when_idle()
    assert seen == [("one", "k", "a")]


async def test_a_handler_knows_its_agent_and_others_do_not(world: World) -> None:
    class Knowing(RoutedAgent):
        @message_handler
        async def tell(self, message: str, ctx: MessageContext) -> tuple[AgentId, str]:
            await asyncio.sleep(0)
            return MessageHandlerContext.agent_id(), ctx.message_id

    class Plain(RoutedAgent):
        @message_handler
        async def tell(self, message: str, ctx: MessageContext) -> tuple[AgentId, str]:
            return MessageHandlerContext.agent_id(), ctx.message_id

    engine = LocalAgentEngine()
    await Knowing.register(engine, "one", lambda: Knowing("knows"))
    await Plain.register(engine, "two", lambda: Plain("knows"))
    engine.start()
    for agent in (ONE, AgentId("two", "k")):
        assert await engine.send_message("who?", agent, message_id="m") == (agent, "m")
        ids = {(await engine.send_message("who?", agent))[1] for _ in range(3)}
        assert len(ids) == 3
    with pytest.raises(RuntimeError, match="no handler of an agent is running"):
        MessageHandlerContext.agent_id()
    await engine.stop()


async def test_subscriptions_come_and_go(world: World) -> None:
    seen: list[Any] = []
    engine = await engine_with(seen, "one")
    engine.start()
    news = TopicSubscription("news", "one")
    channel = MessageChannel("news", "k")
    await engine.subscribe(news)
    await engine.publish_message(Note("a"), channel)
    with pytest.raises(ValueError, match="the subscription 'news->one' already exists"):
        await engine.subscribe(TopicSubscription("news", "one"))
    await engine.unsubscribe(news.id)
    await engine.publish_message(Note("b"), channel)
    with pytest.raises(LookupError, match="there is no subscription 'news->one'"):
        await engine.unsubscribe(news.id)
    await engine.stop_when_idle()
    assert seen == [("one", "k", "a")]


def test_a_subscription_that_leads_to_nobody_is_left_out_and_logged_once(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    class Third:
        """Fails where the source is short."""

        id = "third"

        def is_match(self, message_channel: MessageChannel) -> bool:
            return message_channel.source[2] != ""

        def map_to_agent(self, message_channel: MessageChannel) -> AgentId:
            return AgentId("one", "third")

    async def body() -> None:
        seen: list[Any] = []
        engine = await engine_with(seen, "one")
        engine.start()
        await engine.subscribe(Third())
        await engine.subscribe(TopicSubscription("news", "won"))
        await engine.subscribe(TopicSubscription("news", "one"))
        for source in ("a", "b", "long"):
            await engine.publish_message(Note(), MessageChannel("news", source))
        await engine.stop_when_idle()
        assert sorted(key for _, key, _ in seen) == ["a", "b", "long", "third"]
        # An agent may come after its subscription.
        await engine.register_agent_builder("won", lambda: Recorder(seen))
        engine.start()
        await engine.publish_message(Note("late"), MessageChannel("news", "a"))
        await engine.stop_when_idle()
        assert ("won", "a", "late") in seen

    run(world, body)
    first, second, *others = sorted(record.getMessage() for record in caplog.records)
    assert "'news->won' is ignored: LookupError" in first
    assert "no agents of type 'won' are registered; did you mean 'one'?" in first
    assert second == "the subscription 'third' is ignored: IndexError: string index out of range"
    assert all("'third'" in line for line in others)  # once more after the change


async def test_what_cannot_exist_is_refused_where_it_is_used(world: World) -> None:
    engine = await engine_with([], "writer")
    anything: Any = "writer"
    with pytest.raises(LookupError, match=r"no agents of type 'writr' .* mean 'writer'\?"):
        await engine.send_message(Note(), AgentId("writr", "k"))
    with pytest.raises(TypeError, match="recipient must be an AgentId, got <str>"):
        await engine.send_message(Note(), anything)
    with pytest.raises(TypeError, match="message_channel must be a MessageChannel"):
        await engine.publish_message(Note(), anything)
    for other in (Recorder, "writer"):
        with pytest.raises(TypeError, match=r"must be one such as TopicSubscription\(.*, got"):
            await engine.subscribe(cast("Any", other))
    with pytest.raises(LookupError, match="get: no agents of type 'reader'"):
        await engine.get("reader")
    with pytest.raises(LookupError, match="load_state: no agents of type 'reader'"):
        await engine.load_state({"reader/k": {}})
