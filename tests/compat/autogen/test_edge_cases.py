"""Edge cases of the engine: stops, cancellations, failing builders and simultaneous messages."""

import asyncio
import logging
from dataclasses import replace
from typing import Any

import pytest
from compat.autogen.agents import ONE, Fail, Note, Quick, Recorder, Wait, engine_with, run
from worlds import World, in_one_of_each

from effactor import Middleware
from effactor.actors import MiddlewareContext, Next
from effactor.compat.autogen import (
    AgentId,
    CancellationToken,
    Delivery,
    LocalAgentEngine,
    MessageChannel,
    MessageContext,
    RoutedAgent,
    TopicPrefixSubscription,
    TopicSubscription,
    message_handler,
)
from effactor.errors import ActorStopped
from effactor.errors import MessageDropped as MessageDroppedException

pytestmark = in_one_of_each

NEWS = MessageChannel("news", "k")


async def test_stop_when_idle_ends_though_a_recipient_is_unknown(world: World) -> None:
    engine = await engine_with([], "one")
    engine.start()
    with pytest.raises(LookupError):
        await engine.send_message(Note(), AgentId("unknown", "k"))
    await engine.subscribe(TopicSubscription("news", "unknown"))
    await engine.publish_message(Note(), NEWS)
    await engine.stop_when_idle()


async def test_a_stop_answers_all_who_wait_for_a_reply(world: World) -> None:

    class Asking(RoutedAgent):
        @message_handler
        async def ask(self, message: float, ctx: MessageContext) -> Any:
            await asyncio.sleep(message)
            return await self.send_message(Note("late"), AgentId("new", "k"))

    engine = await engine_with([], "one", "new")
    await Asking.register(engine, "asking", lambda: Asking("asks"))
    engine.start()
    asks = [
        asyncio.create_task(engine.send_message(message, recipient))
        for message, recipient in ((Wait(5), ONE), (5.0, AgentId("asking", "k")))
    ]
    await asyncio.sleep(1)
    await engine.stop()
    done, refused = await asyncio.gather(*asks, return_exceptions=True)
    assert done is None
    assert isinstance(refused, ActorStopped)


async def test_a_handler_may_publish_during_a_stop(world: World) -> None:

    class Publishing(RoutedAgent):
        @message_handler
        async def publish(self, message: str, ctx: MessageContext) -> str:
            await asyncio.sleep(5)
            await self.publish_message(Note(message), NEWS)
            return "published"

    seen: list[Any] = []
    engine = await engine_with(seen, "one")
    await Publishing.register(engine, "two", lambda: Publishing("publishes"))
    await engine.subscribe(TopicSubscription("news", "one"))
    engine.start()
    sent = asyncio.create_task(engine.send_message("late", AgentId("two", "k")))
    await asyncio.sleep(1)
    await engine.stop()
    assert await sent == "published"
    assert seen == []


async def test_a_stop_within_a_handler_is_refused(world: World) -> None:

    class Stopping(RoutedAgent):
        @message_handler
        async def stop(self, message: str, ctx: MessageContext) -> None:
            await getattr(self.engine, message)()

    engine = LocalAgentEngine()
    await Stopping.register(engine, "one", lambda: Stopping("stops"))
    engine.start()
    for method in ("close", "stop", "stop_when_idle"):
        with pytest.raises(RuntimeError, match="cannot wait for"):
            await engine.send_message(method, AgentId("one", method))
    await engine.stop()


@pytest.mark.parametrize("kind", [Recorder, Quick])
async def test_stop_when_idle_waits_for_the_others_if_a_handler_fails(
    world: World, kind: type[Quick]
) -> None:
    seen: list[Any] = []
    engine = await engine_with(seen, "one")
    await kind.register(engine, "failing", lambda: kind([]))
    for type_ in ("failing", "one"):
        await engine.subscribe(TopicSubscription("news", type_))
    engine.start()
    await engine.publish_message(Wait(5), NEWS)
    await engine.publish_message(Fail(), NEWS)
    await engine.stop_when_idle()
    assert seen == ["begin 5", "end 5"]


@pytest.mark.parametrize("awaits", [False, True])
def test_an_agent_that_cannot_be_built_keeps_no_message_from_others(
    world: World, awaits: bool
) -> None:
    attempts = 0

    async def slowly() -> Recorder:
        await asyncio.sleep(1)
        return at_once()

    def at_once() -> Recorder:
        nonlocal attempts
        attempts += 1
        if attempts > 1:
            return Recorder([])
        msg = "no connection"
        raise OSError(msg)

    async def body() -> None:
        nonlocal attempts
        attempts = 0
        seen: list[Any] = []
        engine = await engine_with(seen, "one")
        await Recorder.register(engine, "failing", slowly if awaits else at_once)
        for type_ in ("failing", "one"):
            await engine.subscribe(TopicSubscription("news", type_))
        engine.start()
        await engine.publish_message(Note("a"), NEWS)
        await asyncio.sleep(2)
        assert seen == [("one", "k", "a")]
        # The next message tries again.
        assert await engine.send_message(Note("b"), AgentId("failing", "k")) == "B"
        attempts = 0
        with pytest.raises(OSError, match="no connection"):
            await engine.send_message(Note("b"), AgentId("failing", "other"))
        await engine.stop()

    run(world, body)


def test_concurrent_first_messages_build_one_agent(world: World) -> None:
    built = 0

    async def build() -> Recorder:
        nonlocal built
        built += 1
        await asyncio.sleep(1)
        return Recorder([])

    async def body() -> None:
        nonlocal built
        built = 0
        engine = LocalAgentEngine()
        await Recorder.register(engine, "one", build)
        engine.start()
        await asyncio.gather(
            *(engine.send_message(Note(), ONE) for _ in range(3)),
            engine.get(ONE, lazy=False),
            engine.agent_save_state(ONE),
        )
        assert built == 1
        await engine.stop()

    run(world, body)


async def test_overlapping_subscriptions_deliver_once(world: World) -> None:
    seen: list[Any] = []
    engine = await engine_with(seen, "one")
    await engine.subscribe(TopicSubscription("news", "one"))
    await engine.subscribe(TopicPrefixSubscription("ne", "one"))
    engine.start()
    await engine.publish_message(Note("a"), NEWS)
    await engine.stop_when_idle()
    assert seen == [("one", "k", "a")]


class Adding(Middleware):
    """Adds a suffix to each note, or drops it."""

    def __init__(self, suffix: str) -> None:
        self.suffix = suffix

    async def on_receive(self, ctx: MiddlewareContext, message: Any, next_fn: Next) -> Any:
        if not isinstance(message, Delivery):
            return await next_fn(ctx, message)
        text = message.message.text
        if text.startswith("drop"):
            ctx.drop("unwanted")
        return await next_fn(ctx, replace(message, message=Note(text + self.suffix)))


@pytest.mark.parametrize("kind", [Recorder, Quick])
async def test_each_middleware_gets_what_the_one_before_made_or_drops_it(
    world: World, kind: type[Quick]
) -> None:
    engine = LocalAgentEngine(middlewares=[Adding("b"), Adding("c")])
    await kind.register(engine, "one", lambda: kind([]))
    engine.start()
    assert await engine.send_message(Note("a"), ONE) == "ABC"
    with pytest.raises(MessageDroppedException, match="unwanted"):
        await engine.send_message(Note("drop"), ONE)
    await engine.publish_message(Note("drop"), MessageChannel("one:", "k"))
    await engine.stop_when_idle()


async def test_a_message_cancelled_before_its_turn_is_not_handled(world: World) -> None:
    seen: list[Any] = []
    engine = await engine_with(seen, "one")
    token = CancellationToken()
    sent = asyncio.create_task(engine.send_message(Note("a"), ONE, cancellation_token=token))
    left = asyncio.create_task(engine.send_message(Note("b"), ONE))
    await asyncio.sleep(1)
    channel = MessageChannel("one:", "k")
    await engine.publish_message(Note("c"), channel, cancellation_token=token)
    assert engine.unprocessed_messages_count == 3
    token.cancel()
    left.cancel()
    for task in (sent, left):
        with pytest.raises(asyncio.CancelledError):
            await task
    assert engine.unprocessed_messages_count == 1
    engine.start()
    await engine.stop_when_idle()
    assert seen == []


async def test_a_handler_may_raise_another_error_when_it_is_cancelled(world: World) -> None:

    class Turning(RoutedAgent):
        @message_handler
        async def wait(self, message: Wait, ctx: MessageContext) -> None:
            timer = ctx.cancellation_token.link_future(
                asyncio.ensure_future(asyncio.sleep(message.seconds))
            )
            try:
                await timer
            except asyncio.CancelledError:
                msg = "interrupted"
                raise OSError(msg) from None

    engine = LocalAgentEngine()
    await Turning.register(engine, "one", lambda: Turning("waits"))
    engine.start()
    token = CancellationToken()
    sent = asyncio.create_task(engine.send_message(Wait(9), ONE, cancellation_token=token))
    await asyncio.sleep(1)
    token.cancel()
    with pytest.raises(asyncio.CancelledError):
        await sent
    await engine.stop_when_idle()


async def test_a_callback_may_use_its_token(world: World) -> None:
    token = CancellationToken()
    called = list[bool]()
    token.add_callback(lambda: called.append(token.is_cancelled()))
    token.add_callback(lambda: token.add_callback(token.cancel))
    done = token.link_future(asyncio.get_running_loop().create_future())
    token.cancel()
    assert called == [True]
    assert done.cancelled()


async def test_unused_channels_and_idle_agents_are_forgotten(world: World) -> None:
    closed: list[AgentId] = []

    class Closing(Quick):
        async def close(self) -> None:
            closed.append(self.id)

    engine = LocalAgentEngine(idle_seconds=60)
    await Closing.register(engine, "one", lambda: Closing([]))
    engine.start()
    for number in range(2000):
        await engine.publish_message(Note(), MessageChannel("nobody", str(number)))
    assert engine._recipients.cache_info().currsize < 2000
    await engine.send_message(Note(), ONE)
    assert list(await engine.save_state()) == ["one/default"]
    await asyncio.sleep(100)
    assert closed == [ONE]
    assert await engine.save_state() == {}
    assert await engine.send_message(Note("back"), ONE) == "BACK"
    await engine.stop()
    assert closed == [ONE]


def test_an_error_of_a_published_message_is_logged(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:

    async def body() -> None:
        engine = await engine_with([], "one")
        engine.start()
        await engine.publish_message(Fail(), MessageChannel("one:", "k"))
        await engine.stop_when_idle()

    run(world, body)
    if world.name == "live":  # in a simulation it is a finding
        (record,) = (record for record in caplog.records if record.levelno == logging.ERROR)
        assert "/virtual/one/k failed while handling Delivery(message=Fail" in record.getMessage()


async def test_a_builder_may_return_an_object_of_a_subclass(world: World) -> None:

    class Special(Recorder):
        pass

    engine = LocalAgentEngine()
    await Recorder.register(engine, "one", lambda: Special([]))
    assert await engine.get("one", lazy=False) == ONE
    await engine.close()
