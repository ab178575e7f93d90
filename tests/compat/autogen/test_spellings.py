"""Programs for AutoGen run with other imports, and `process_next` steps through an engine."""

import asyncio
from dataclasses import dataclass, replace
from typing import Any, assert_type, override

import pytest
from effort import SEED, scaled

from effactor import Unhandled
from effactor.compat.autogen import (
    AgentId,
    AgentInstantiationContext,
    AgentRuntime,
    AgentType,
    BaseAgent,
    CancellationToken,
    ClosureAgent,
    ClosureContext,
    DefaultSubscription,
    DefaultTopicId,
    MessageContext,
    RoutedAgent,
    SingleThreadedAgentRuntime,
    TopicId,
    TypePrefixSubscription,
    TypeSubscription,
    default_subscription,
    event,
    message_handler,
    rpc,
    try_get_known_serializers_for_type,
    type_subscription,
)
from effactor.interpreters import explore


@dataclass
class Parcel:
    weight: int


@default_subscription()
@type_subscription(topic_type="inbound")
class Scale(RoutedAgent):
    def __init__(self) -> None:
        super().__init__(description="weighs")
        assert self.runtime is AgentInstantiationContext.current_runtime()
        assert self.engine is self.runtime
        self.topics_seen: list[str] = []

    @message_handler(strict=False)
    async def weigh(self, message: Parcel, ctx: MessageContext) -> None:
        assert ctx.topic_id is not None
        self.topics_seen.append(ctx.topic_id.type)
        await self.publish_message(f"{self.type}: {message.weight}", topic_id=DefaultTopicId())


async def test_a_program_with_the_names_and_keywords_of_autogen_runs() -> None:
    runtime: AgentRuntime = SingleThreadedAgentRuntime()
    labels: list[tuple[str, str]] = []

    async def collect(agent: ClosureContext, message: str, ctx: MessageContext) -> None:
        labels.append((agent.id.key, message))

    scale = await Scale.register(runtime=runtime, type="scale", factory=Scale)
    await ClosureAgent.register_closure(
        runtime, "printer", collect, subscriptions=lambda: [DefaultSubscription()]
    )
    runtime.add_message_serializer(try_get_known_serializers_for_type(Parcel))
    await runtime.add_subscription(TypeSubscription(topic_type="old", agent_type=scale, id="1"))
    await runtime.add_subscription(DefaultSubscription(topic_type="new", agent_type=scale))
    await runtime.add_subscription(
        TypePrefixSubscription(topic_type_prefix="air.", agent_type=scale)
    )
    await runtime.remove_subscription(id="1")
    runtime.start()
    topics = ["default", "inbound", "new", "air.cargo"]
    for weight, name in enumerate([*topics, "old"]):
        await runtime.publish_message(Parcel(weight), topic_id=TopicId(type=name, source="oslo"))
    await runtime.stop_when_idle()
    assert labels == [("oslo", f"scale: {weight}") for weight in range(4)]
    oslo = AgentId(type="scale", key="oslo")
    agent = assert_type(await runtime.try_get_underlying_agent_instance(oslo, type=Scale), Scale)
    assert agent.topics_seen == topics
    with pytest.raises(TypeError, match="scale/oslo must be a ClosureAgent, got"):
        await runtime.try_get_underlying_agent_instance(oslo, ClosureAgent)
    await runtime.close()


async def test_a_base_agent_handles_all_messages_in_one_method_that_may_overlap() -> None:
    class Countdown(BaseAgent):
        @override
        async def on_message_impl(self, message: Any, ctx: MessageContext) -> Any:
            return await self.send_message(message - 1, recipient=self.id) if message else "go"

    runtime = SingleThreadedAgentRuntime()
    await runtime.register_factory(type=AgentType("c"), agent_factory=lambda: Countdown("counts"))
    runtime.start()
    assert await runtime.send_message(2, AgentId.from_str(agent_id="c/1")) == "go"
    await runtime.close()


async def test_the_other_keywords_for_a_topic_mean_the_same() -> None:
    channel = TopicId("a", "default")
    calls: list[tuple[Any, dict[str, Any], object]] = [
        (TopicId, {"topic": "a", "source": "default"}, channel),
        (DefaultTopicId, {"topic": "a"}, DefaultTopicId(type="a")),
        (TypeSubscription, {"topic": "a", "agent_type": "b"}, TypeSubscription("a", "b")),
        (
            TypePrefixSubscription,
            {"topic": "a", "agent_type": "b"},
            TypePrefixSubscription("a", "b"),
        ),
    ]
    for make, keywords, expected in calls:
        assert make(**keywords) == expected
    with pytest.raises(TypeError, match="multiple values for keyword argument 'type'"):
        calls[0][0](topic="a", type="b", source="c")
    context: Any = MessageContext(None, None, False, CancellationToken(), "1")
    rest = {name: getattr(context, name) for name in ("sender", "is_rpc", "cancellation_token")}
    respelled = type(context)(message_channel=channel, message_id="1", **rest)
    assert respelled == replace(context, topic_id=channel)
    assert respelled.message_channel.topic == "a"

    engine: Any = SingleThreadedAgentRuntime()
    scale: Any = Scale
    await scale.register(engine=engine, type="scale", factory=Scale)
    await engine.register_agent_builder(type="other", agent_builder=Scale)
    await engine.publish_message(Parcel(1), message_channel=DefaultTopicId())
    assert engine.unprocessed_messages_count == 1
    with pytest.raises(TypeError, match="either topic_id or message_channel"):
        await engine.publish_message(Parcel(1), channel, message_channel=channel)
    engine.start()
    await engine.stop_when_idle()


def test_a_default_subscription_needs_a_type_of_agents() -> None:
    with pytest.raises(ValueError, match="with agent_type="):
        DefaultSubscription()


async def test_unhandled_says_which_messages_a_handler_of_that_class_takes() -> None:
    class Choosy(RoutedAgent):
        @event
        async def hear(self, message: Parcel, ctx: MessageContext) -> None: ...

        @rpc(match=lambda message, _: message > 0)
        async def count(self, message: int, ctx: MessageContext) -> None: ...

    runtime = SingleThreadedAgentRuntime()
    await Choosy.register(runtime, "choosy", lambda: Choosy("chooses"))
    runtime.start()
    with pytest.raises(Unhandled) as raised:
        await runtime.send_message(Parcel(1), AgentId("choosy", "1"))
    assert str(raised.value).endswith(
        "it handles int only if match= accepts it, Parcel only if it is published (@event)"
    )
    await runtime.close()


@pytest.mark.search
@pytest.mark.parametrize("builder", ["quick", "slow", "failing"])
@pytest.mark.parametrize("is_sent", [True, False])
def test_process_next_returns_when_the_handlers_have_begun(builder: str, is_sent: bool) -> None:
    async def scenario() -> None:
        begun: list[str] = []
        may_end = asyncio.Event()

        @default_subscription
        class Quick(RoutedAgent):
            @message_handler
            async def take(self, message: str, ctx: MessageContext) -> None:
                begun.append(self.type)

        class Waiting(Quick):
            @message_handler
            @override
            async def take(self, message: str, ctx: MessageContext) -> None:
                begun.append(self.type)
                await may_end.wait()

        async def slowly() -> Waiting:
            await asyncio.sleep(0.003)
            if builder == "failing":
                raise OSError
            return Waiting("waits")

        runtime = SingleThreadedAgentRuntime()
        await Quick.register(runtime, "quick", lambda: Quick("does not wait"))
        await Waiting.register(
            runtime, "w", (lambda: Waiting("")) if builder == "quick" else slowly
        )
        sending = asyncio.ensure_future(
            runtime.send_message("a", AgentId("w", "default"))
            if is_sent
            else runtime.publish_message("a", DefaultTopicId())
        )
        await runtime.process_next()
        expected: list[str] = []
        if not is_sent:
            expected.append("quick")
        if builder != "failing":
            expected.append("w")
        assert sorted(begun) == expected
        may_end.set()
        runtime.start()
        await asyncio.gather(sending, return_exceptions=True)
        await runtime.stop_when_idle()

    if builder != "failing":
        verdict = explore(scenario, scaled(10), seed=SEED)
        assert verdict, str(verdict)
    asyncio.run(scenario())


async def test_process_next_returns_if_a_builder_waits_for_a_message() -> None:
    runtime = SingleThreadedAgentRuntime()
    built: list[str] = []

    async def ping(agent: ClosureContext, message: str, ctx: MessageContext) -> str:
        return "pong"

    async def build() -> Scale:
        built.append(await runtime.send_message("ping", AgentId("ping", "1")))
        return Scale()

    await ClosureAgent.register_closure(runtime, "ping", ping)
    await Scale.register(runtime, "scale", build)
    await runtime.publish_message(Parcel(1), DefaultTopicId())
    for _ in ("the parcel", "ping", "pong"):
        await runtime.process_next()
    assert built == ["pong"]
    runtime.start()
    await runtime.stop_when_idle()
