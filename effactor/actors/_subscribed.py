"""Protocols that let actors refer to topics without importing `effactor.topics`."""

from collections.abc import Callable
from typing import Any, Protocol


class TopicLike[M](Protocol):
    """The part of `effactor.topics.Topic` that actors need."""

    @property
    def name(self) -> str:
        """The name of the topic."""
        ...

    @property
    def _classes(self) -> tuple[type[Any], ...]:
        """The classes of the topic's messages."""
        ...

    @property
    def key(self) -> Callable[[M], object] | None:
        """The function that returns the key of a message, or None."""
        ...


class SubscriptionLike(Protocol):
    """The part of `effactor.topics.Subscription` that actors need."""

    def _matches(self, name: str) -> bool:
        """Return whether the subscription includes the topic with this name."""
        ...
