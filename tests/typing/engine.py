"""What type checkers know of the engine's agents, and of agents that respond to messages."""

from typing import Any, assert_type

from effactor.compat.autogen import (
    Agent,
    AgentEngine,
    AgentId,
    AgentType,
    DefaultTopicId,
    LocalAgentEngine,
    MessageChannel,
    MessageContext,
    RoutedAgent,
    Subscription,
    TopicPrefixSubscription,
    default_subscription,
    event,
    message_handler,
    rpc,
)
from effactor.compat.messaging import (
    AgentMessage,
    AgentResponse,
    AsyncAgentProtocol,
    AsyncMessageQueue,
    BaseAsyncAgent,
    EventBus,
    QueuedOrchestrator,
    process_batch,
)


# Decorators keep the type of what they decorate.
@default_subscription
class Clerk(RoutedAgent):
    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.taken = 0

    @message_handler
    async def take(self, message: int, ctx: MessageContext) -> int:
        return message

    @rpc(match=lambda message, ctx: ctx.is_rpc and message)
    async def answer(self, message: str, ctx: MessageContext) -> bytes:
        return message.encode()

    @event  # type: ignore[type-var]  # pyright: ignore[reportArgumentType, reportUntypedFunctionDecorator]
    def plain(self, message: str, ctx: MessageContext) -> None: ...


class Other(RoutedAgent):
    pass


assert_type(Clerk("ada").taken, int)
agent: Agent = Clerk("ada")
subscription: Subscription = TopicPrefixSubscription("news.", "clerk")
engine: AgentEngine = LocalAgentEngine()


async def build() -> Clerk:
    return Clerk("ada")


async def with_the_engine(clerk: Clerk, ctx: MessageContext) -> None:
    assert_type(await clerk.take(1, ctx), int)
    assert_type(await clerk.answer("", ctx), bytes)
    assert_type(await Clerk.register(engine, "clerk", build), AgentType)
    await Clerk.register(engine, AgentType("clerk"), lambda: Clerk("ada"))
    await Clerk.register(engine, "clerk", lambda: Other("ada"))  # type: ignore[arg-type, return-value]  # pyright: ignore[reportArgumentType]
    await engine.subscribe(subscription)
    await engine.subscribe(Clerk)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    assert_type(DefaultTopicId(), MessageChannel)
    await engine.publish_message(1, DefaultTopicId())
    # An id does not say what its agent replies.
    assert_type(await engine.send_message(1, AgentId("clerk", "ada")), Any)
    await engine.send_message(1, "clerk/ada")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


async def hear(message: AgentMessage) -> None: ...


async def with_messages(worker: BaseAsyncAgent, message: AgentMessage) -> None:
    orchestrator = QueuedOrchestrator()
    orchestrator.register(worker)
    orchestrator.register("worker")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    as_agent: AsyncAgentProtocol = orchestrator
    assert_type(await as_agent.handle_message(message), AgentResponse)
    assert_type(await orchestrator.send(message), AgentResponse)
    assert_type(await process_batch(orchestrator, [message]), list[AgentResponse])
    AgentMessage("add", priority=5)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    bus = EventBus()
    bus.subscribe("created", hear)
    assert_type(await bus.publish_and_wait("created", message), list[AgentResponse])
    queue = AsyncMessageQueue[int]()
    await queue.put(1, priority=2)
    assert_type(await queue.get(), int)
    await queue.put("1")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
