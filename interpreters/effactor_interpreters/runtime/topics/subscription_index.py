"""`SubscriptionIndex`: finds the subscriptions of a topic without visiting those of others."""

from __future__ import annotations

from collections import Counter, OrderedDict
from itertools import count
from typing import TYPE_CHECKING, Any, Generic, TypeVar, final

from effactor.topics._topic import Prefix, Topic

if TYPE_CHECKING:
    from effactor.topics._topic import Subscription

S = TypeVar("S")


@final
class SubscriptionIndex(Generic[S]):
    """Pairs of a subscription and its subscriber, which is of the type `S`."""

    def __init__(self) -> None:
        # Each pair has a number, which tells the order in which the pairs were added.
        self._numbers = count()
        # Taking the first entry of a plain dict is slow after many entries have been removed.
        self._by_name: dict[str, OrderedDict[tuple[Subscription[Any], S], int]] = {}
        self._by_prefix: dict[str, OrderedDict[tuple[Subscription[Any], S], int]] = {}
        self._with_function: dict[tuple[Subscription[Any], S], int] = {}
        self.subscribers: Counter[S] = Counter()  # how many subscriptions each one has

    def add(self, subscription: Subscription[Any], subscriber: S) -> None:
        """Add a pair that is not here yet."""
        topics = subscription.topics
        pairs: dict[tuple[Subscription[Any], S], int]
        if isinstance(topics, Topic):
            pairs = self._by_name.setdefault(topics.name, OrderedDict())
        elif isinstance(topics, Prefix):
            pairs = self._by_prefix.setdefault(topics.text, OrderedDict())
        else:
            pairs = self._with_function
        pairs[subscription, subscriber] = next(self._numbers)
        self.subscribers[subscriber] += 1

    def remove(self, subscription: Subscription[Any], subscriber: S) -> None:
        """Remove a pair that is here."""
        topics = subscription.topics
        if isinstance(topics, Topic):
            del self._by_name[topics.name][subscription, subscriber]
            if not self._by_name[topics.name]:
                del self._by_name[topics.name]
        elif isinstance(topics, Prefix):
            del self._by_prefix[topics.text][subscription, subscriber]
            if not self._by_prefix[topics.text]:
                del self._by_prefix[topics.text]
        else:
            del self._with_function[subscription, subscriber]
        self.subscribers[subscriber] -= 1
        if not self.subscribers[subscriber]:
            del self.subscribers[subscriber]

    @property
    def topic_count(self) -> int:
        """How many topics are subscribed to by their names."""
        return len(self._by_name)

    def with_functions(self) -> list[tuple[Subscription[Any], S]]:
        """List the pairs whose subscription chooses topics with a function of the user."""
        return list(self._with_function)

    def candidates(self, name: str) -> list[tuple[Subscription[Any], S]]:
        """List the pairs that may match the topic of this name, oldest first.

        All pairs with a function are among them, because only a call tells whether it matches.
        """
        numbers = dict(self._with_function)
        if name in self._by_name:
            numbers.update(self._by_name[name])
        if self._by_prefix:
            for length in range(len(name) + 1):
                numbers.update(self._by_prefix.get(name[:length], {}))
        return sorted(numbers, key=numbers.__getitem__)

    def topic(self, name: str) -> Topic[Any] | None:
        """Return the topic of this name as its oldest subscription declares it, or None."""
        for subscription, _ in self._by_name.get(name, ()):
            if isinstance(subscription.topics, Topic):
                return subscription.topics
        return None
