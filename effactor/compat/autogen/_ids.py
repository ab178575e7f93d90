"""Ids of agents and channels, which can be converted to text and back."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Any, Final, NamedTuple, Self, TypedDict

from typing_extensions import override

from effactor._quoting import quoted
from effactor.compat.autogen._contexts import MessageHandlerContext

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
