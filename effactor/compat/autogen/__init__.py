"""Agents with a type and a key that send and publish messages, as in AutoGen's core."""

from effactor.compat.autogen._agents import Agent, RoutedAgent, event, message_handler, rpc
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
    DefaultTopicId,
    MessageChannel,
    Subscription,
    TopicId,
    TopicPrefixSubscription,
    TopicSubscription,
    default_subscription,
    topic_subscription,
)
from effactor.compat.autogen._observer import (
    EVENT_LOGGER_NAME,
    AgentConstructionExceptionEvent,
    DeliveryStage,
    MessageEvent,
    MessageHandlerExceptionEvent,
    MessageKind,
    MessageSerializer,
)
from effactor.errors import MessageDropped as MessageDroppedException

AgentEngine = LocalAgentEngine  # there is one kind

__all__ = [
    "EVENT_LOGGER_NAME",
    "Agent",
    "AgentConstructionExceptionEvent",
    "AgentEngine",
    "AgentId",
    "AgentInstantiationContext",
    "AgentMetadata",
    "AgentType",
    "CancellationToken",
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
    "Subscription",
    "TopicId",
    "TopicPrefixSubscription",
    "TopicSubscription",
    "default_subscription",
    "event",
    "message_handler",
    "rpc",
    "topic_subscription",
]
