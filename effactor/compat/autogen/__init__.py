"""Agents with a type and a key that send and publish messages, as in AutoGen's core."""

# The modules:
#
# * `_engine`: `LocalAgentEngine`, which registers agents, delivers their messages and saves their
#   state
# * `_agents`: `RoutedAgent`, `ClosureAgent`, their decorators, and which handler gets a message
# * `_instances`: builds each agent once, from its builder, and keeps it when the engine stops
# * `_actors`: the actor behind each agent, and whether its handlers may overlap
# * `_ids`: ids and channels, and which names are valid; subscriptions, and who receives a message
# * `_contexts`: what handlers, builders and middleware are given; `CancellationToken`
# * `_observer`: log records and spans; the errors of handlers that no caller has seen

from effactor.actors._errors import MessageDropped as MessageDroppedException
from effactor.compat.autogen._agents import (
    Agent,
    ClosureAgent,
    RoutedAgent,
    default_subscription,
    event,
    message_handler,
    rpc,
    topic_subscription,
)
from effactor.compat.autogen._contexts import (
    AgentInstantiationContext,
    CancellationToken,
    Delivery,
    MessageContext,
    MessageHandlerContext,
)
from effactor.compat.autogen._engine import LocalAgentEngine
from effactor.compat.autogen._ids import (
    AgentId,
    AgentMetadata,
    AgentType,
    DefaultSubscription,
    DefaultTopicId,
    MessageChannel,
    Subscription,
    TopicId,
    TopicPrefixSubscription,
    TopicSubscription,
)
from effactor.compat.autogen._observer import (
    EVENT_LOGGER_NAME,
    AgentConstructionExceptionEvent,
    DeliveryStage,
    MessageEvent,
    MessageHandlerExceptionEvent,
    MessageKind,
    MessageSerializer,
    try_get_known_serializers_for_type,
)

# Aliases, mostly for compatibility with AutoGen.
AgentEngine = LocalAgentEngine
AgentRuntime = LocalAgentEngine
SingleThreadedAgentRuntime = LocalAgentEngine
BaseAgent = RoutedAgent
ClosureContext = ClosureAgent
TypeSubscription = TopicSubscription
TypePrefixSubscription = TopicPrefixSubscription
type_subscription = topic_subscription

__all__ = [
    "EVENT_LOGGER_NAME",
    "Agent",
    "AgentConstructionExceptionEvent",
    "AgentEngine",
    "AgentId",
    "AgentInstantiationContext",
    "AgentMetadata",
    "AgentRuntime",
    "AgentType",
    "BaseAgent",
    "CancellationToken",
    "ClosureAgent",
    "ClosureContext",
    "DefaultSubscription",
    "DefaultTopicId",
    "Delivery",
    "DeliveryStage",
    "LocalAgentEngine",
    "MessageChannel",
    "MessageContext",
    "MessageDroppedException",
    "MessageEvent",
    "MessageHandlerContext",
    "MessageHandlerExceptionEvent",
    "MessageKind",
    "MessageSerializer",
    "RoutedAgent",
    "SingleThreadedAgentRuntime",
    "Subscription",
    "TopicId",
    "TopicPrefixSubscription",
    "TopicSubscription",
    "TypePrefixSubscription",
    "TypeSubscription",
    "default_subscription",
    "event",
    "message_handler",
    "rpc",
    "topic_subscription",
    "try_get_known_serializers_for_type",
    "type_subscription",
]
