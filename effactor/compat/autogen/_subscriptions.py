"""Subscriptions: the agents that receive published messages, as a pure function of the channel."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from typing_extensions import TypeVar, override

from effactor.compat.autogen._ids import AgentId

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from effactor.compat.autogen._agents import RoutedAgent
    from effactor.compat.autogen._ids import MessageChannel

A = TypeVar("A", bound="type[RoutedAgent]")


class Subscription(Protocol):
    """The protocol of subscriptions: matches channels, and maps them to agents.

    Its methods must be pure, because an engine calls them once for each channel and caches the
    results.
    """

    @property
    def id(self) -> str:
        """The id, for `unsubscribe`."""
        ...

    def is_match(self, message_channel: MessageChannel) -> bool:
        """Return whether the subscription matches a channel."""
        ...

    def map_to_agent(self, message_channel: MessageChannel) -> AgentId:
        """Return the agent that receives the messages of a matching channel."""
        ...


@dataclass(frozen=True, slots=True)
class TopicSubscription:
    """Subscribes agents of a type to a topic. The source of a message is the agent's key."""

    topic: str
    agent_type: str

    @property
    def id(self) -> str:
        """The same for equal subscriptions."""
        return f"{self.topic}->{self.agent_type}"

    def is_match(self, message_channel: MessageChannel) -> bool:
        """Compare the topic."""
        return message_channel.topic == self.topic

    def map_to_agent(self, message_channel: MessageChannel) -> AgentId:
        """Take the source as the key."""
        return AgentId(self.agent_type, message_channel.source)


class TopicPrefixSubscription(TopicSubscription):
    """Subscribes agents of a type to all topics with a prefix."""

    __slots__ = ()

    @property
    @override
    def id(self) -> str:
        return f"{self.topic}*->{self.agent_type}"

    @override
    def is_match(self, message_channel: MessageChannel) -> bool:
        return message_channel.topic.startswith(self.topic)


def recipients(
    subscriptions: Iterable[Subscription],
    message_channel: MessageChannel,
    check: Callable[[str], object],
) -> tuple[tuple[AgentId, ...], dict[str, Exception]]:
    """List who receives what is published on a channel.

    Returns:
        Each agent once, in the order of its first subscription; and the exceptions of
        subscriptions, by their ids.
    """
    found: dict[AgentId, None] = {}
    failed: dict[str, Exception] = {}
    for each in subscriptions:
        try:
            if each.is_match(message_channel):
                agent = each.map_to_agent(message_channel)
                check(agent.type)
                found[agent] = None
        except Exception as error:
            failed[each.id] = error
    return tuple(found), failed


def topic_subscription(topic: str) -> Callable[[A], A]:
    """Subscribe the agents of a class to a topic when the class is registered.

    Args:
        topic: The topic.

    Returns:
        A decorator of classes.
    """

    def subscribed(cls: A) -> A:
        cls.topics = (*cls.topics, topic)
        return cls

    return subscribed


def default_subscription(cls: A) -> A:
    """Subscribe the agents of a class to the topic `default` of `DefaultTopicId()`."""
    return topic_subscription("default")(cls)
