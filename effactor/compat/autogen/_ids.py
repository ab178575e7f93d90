"""Ids of agents and channels, and the subscriptions that connect them."""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final, NamedTuple, Protocol, Self, TypedDict, override

from effactor._internal.quoting import quoted
from effactor.compat.autogen._contexts import (
    CURRENT_AGENT_ID,
    AgentInstantiationContext,
    keyword_aliases,
)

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
        """Validate the type and the key."""
        name = type.type if isinstance(type, AgentType) else type
        _check("AgentId: type", name, _TYPE)
        _check("AgentId: key", key, None)
        return super().__new__(cls, name, key)

    @classmethod
    def from_str(cls, agent_id: str) -> Self:
        """Parse an id of the form `type/key`, as `str` returns it.

        Raises:
            ValueError: If there is no slash, or no type before it.
        """
        return cls(*_parts("AgentId", agent_id))

    @override
    def __str__(self) -> str:
        return f"{self.type}/{self.key}"


class AgentMetadata(TypedDict):
    """The metadata of an agent."""

    type: str
    key: str
    description: str


@keyword_aliases(topic="type")
@dataclass(frozen=True, slots=True)
class MessageChannel:
    """A channel for published messages: a topic, which AutoGen calls its type, and a source.

    Subscriptions match the topic. The source becomes the key of the receiving agents, so each
    source has its own agents.

    Raises:
        ValueError: If the topic has other characters than letters, digits and `_-.:=`, or none.
    """

    type: str
    source: str

    def __post_init__(self) -> None:
        _check("MessageChannel: topic", self.type, _TOPIC)
        _check("MessageChannel: source", self.source, None)

    @property
    def topic(self) -> str:
        """An alias of `type`."""
        return self.type

    @classmethod
    def from_str(cls, topic_id: str) -> Self:
        """Parse a channel of the form `topic/source`, as `str` returns it.

        Raises:
            ValueError: If there is no slash, or no topic before it.
        """
        return cls(*_parts("MessageChannel", topic_id))

    @override
    def __str__(self) -> str:
        return f"{self.type}/{self.source}"


TopicId = MessageChannel
"""AutoGen's name for `MessageChannel`."""


@keyword_aliases(topic="type")
def DefaultTopicId(type: str = "default", source: str | None = None) -> MessageChannel:  # noqa: A002, N802 - AutoGen's names
    """Return the channel of a topic with the publisher's key as the source.

    Args:
        type: The topic.
        source: The source; None for the key of the agent whose handler is running, or `"default"`
            outside of handlers.

    Returns:
        The channel.
    """
    if source is None:
        agent = CURRENT_AGENT_ID.get()
        source = "default" if agent is None else agent.key
    return MessageChannel(type, source)


def _check(what: str, given: object, allowed: re.Pattern[str] | None) -> None:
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

    def is_match(self, topic_id: MessageChannel, /) -> bool:
        """Return whether the subscription matches a channel."""
        ...

    def map_to_agent(self, topic_id: MessageChannel, /) -> AgentId:
        """Return the agent that receives the messages of a matching channel."""
        ...


@keyword_aliases(topic="topic_type")
@dataclass(unsafe_hash=True)
class TopicSubscription:
    """Subscribes agents of a type to a topic. The source of a message is the agent's key.

    Args:
        topic_type: The topic.
        agent_type: The type of the agents.
        id: The id, for `unsubscribe`; None derives it from the topic and the agent type.
    """

    topic_type: str
    agent_type: str
    id: str

    def __init__(self, topic_type: str, agent_type: str | AgentType, id: str | None = None) -> None:  # noqa: A002
        self.topic_type = topic_type
        self.agent_type = str(agent_type)
        self.id = id or f"{topic_type}->{agent_type}"

    def is_match(self, topic_id: MessageChannel) -> bool:
        """Return whether the channel has this subscription's topic."""
        return topic_id.type == self.topic_type

    def map_to_agent(self, topic_id: MessageChannel) -> AgentId:
        """Return the id of the agent whose key is the channel's source."""
        return AgentId(self.agent_type, topic_id.source)


@keyword_aliases(topic="topic_type_prefix")
class TopicPrefixSubscription(TopicSubscription):
    """Subscribes agents of a type to all topics with a prefix."""

    def __init__(
        self,
        topic_type_prefix: str,
        agent_type: str | AgentType,
        id: str | None = None,  # noqa: A002
    ) -> None:
        super().__init__(f"{topic_type_prefix}*", agent_type, id)
        self.topic_type_prefix: str = topic_type_prefix

    @override
    def is_match(self, topic_id: MessageChannel) -> bool:
        return topic_id.type.startswith(self.topic_type_prefix)


class DefaultSubscription(TopicSubscription):
    """Subscribes agents of a type to the topic of `DefaultTopicId()`, or to another one.

    Raises:
        ValueError: If *agent_type* is left out, except in the `subscriptions` of a `ClosureAgent`.
    """

    def __init__(
        self, topic_type: str = "default", agent_type: str | AgentType | None = None
    ) -> None:
        try:
            agent_type = agent_type or AgentInstantiationContext.current_agent_id().type
        except RuntimeError:
            raise ValueError("DefaultSubscription: name the agents, with agent_type=") from None
        super().__init__(topic_type, agent_type)


class Recipients(NamedTuple):
    """The agents that receive the messages published on a channel.

    Attributes:
        agents: The agents, without duplicates, in the order in which they subscribed.
        errors: Maps the id of each subscription that raised an exception to that exception.
    """

    agents: tuple[AgentId, ...]
    errors: dict[str, Exception]


def recipients(
    subscriptions: Iterable[Subscription],
    message_channel: MessageChannel,
    check: Callable[[str], object],
) -> Recipients:
    """Find the agents that subscribe to a channel.

    *check* is called with each agent's type, and raises if the type is not registered.
    """
    agents: dict[AgentId, None] = {}
    errors: dict[str, Exception] = {}
    for subscription in subscriptions:
        try:
            if subscription.is_match(message_channel):
                agent = subscription.map_to_agent(message_channel)
                check(agent.type)
                agents[agent] = None
        except Exception as error:
            errors[subscription.id] = error
    return Recipients(tuple(agents), errors)
