"""Ids of agents and channels, and the subscriptions that connect them."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol, Self, TypedDict

from typing_extensions import TypeVar, override

from effactor._quoting import quoted
from effactor.compat.autogen._contexts import MessageHandlerContext

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from effactor.compat.autogen._agents import RoutedAgent

A = TypeVar("A", bound="type[RoutedAgent]")

_TYPE: Final = re.compile(r"[\w\-.]+")
_TOPIC: Final = re.compile(r"[\w\-.:=]+")


@dataclass(frozen=True, slots=True)
class AgentType:
    """The name under which agents are registered: letters, digits, `_`, `-` and `.`.

    Raises:
        ValueError: If it has other characters, or none.
    """

    type: str

    def __post_init__(self) -> None:
        """Check the name."""
        _check("AgentType: type", self.type, _TYPE)

    @override
    def __str__(self) -> str:
        return self.type


class _TypeAndKey(NamedTuple):
    type: str
    key: str


class AgentId(_TypeAndKey):
    """The id of an agent: its type, a string or `AgentType`, and its key, any string.

    Raises:
        ValueError: If the type is not a valid name.
    """

    __slots__ = ()

    def __new__(cls, type: str | AgentType, key: str) -> Self:  # noqa: A002 - the field's name
        """Check both."""
        name = type.type if isinstance(type, AgentType) else type
        _check("AgentId: type", name, _TYPE)
        _check("AgentId: key", key, None)
        return super().__new__(cls, name, key)

    @classmethod
    def from_str(cls, text: str) -> Self:
        """Read what `str` writes: `type/key`.

        Raises:
            ValueError: If there is no slash, or no type before it.
        """
        return cls(*_parts("AgentId", text))

    @override
    def __str__(self) -> str:
        return f"{self.type}/{self.key}"


class AgentMetadata(TypedDict):
    """The metadata of an agent."""

    type: str
    key: str
    description: str


@dataclass(frozen=True, slots=True)
class MessageChannel:
    """A channel for published messages: a topic and a source.

    Subscriptions match the topic. The source becomes the key of the receiving agents, so each
    source has its own agents.

    Raises:
        ValueError: If the topic has other characters than letters, digits and `_-.:=`, or none.
    """

    topic: str
    source: str

    def __post_init__(self) -> None:
        """Check both."""
        _check("MessageChannel: topic", self.topic, _TOPIC)
        _check("MessageChannel: source", self.source, None)

    @classmethod
    def from_str(cls, text: str) -> Self:
        """Read what `str` writes: `topic/source`.

        Raises:
            ValueError: If there is no slash, or no topic before it.
        """
        return cls(*_parts("MessageChannel", text))

    @override
    def __str__(self) -> str:
        return f"{self.topic}/{self.source}"


TopicId = MessageChannel
"""The name that AutoGen has for a `MessageChannel`."""


def DefaultTopicId(topic: str = "default", source: str | None = None) -> MessageChannel:  # noqa: N802 - code for AutoGen calls it so
    """Return the channel of a topic with the publisher's key as the source.

    Args:
        topic: The topic.
        source: The source; None for the key of the agent whose handler is running, or `"default"`
            outside of handlers.

    Returns:
        The channel.
    """
    if source is None:
        agent = MessageHandlerContext.current()
        source = "default" if agent is None else agent.key
    return MessageChannel(topic, source)


def _check(what: str, given: Any, allowed: re.Pattern[str] | None) -> None:
    if not isinstance(given, str):
        raise TypeError(f"{what} must be a string, got {quoted(given)}")
    if allowed is not None and not allowed.fullmatch(given):
        others = "'_', '-', '.', ':' and '='" if allowed is _TOPIC else "'_', '-' and '.'"
        raise ValueError(f"{what} must consist of letters, digits, {others}, got {quoted(given)}")


def _parts(what: str, text: str) -> tuple[str, str]:
    name, slash, rest = text.partition("/")
    if not slash:
        raise ValueError(
            f"{what}.from_str: expected a text with a slash, as str() writes it, got {quoted(text)}"
        )
    return name, rest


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
