"""`SubscriptionIndex`: finds a topic's subscriptions without scanning all subscriptions."""

from collections import Counter, OrderedDict
from itertools import count
from typing import Any, final

from effactor.topics._topic import Prefix, Subscription, Topic


@final
class SubscriptionIndex[S]:
    """An index of `(subscription, subscriber)` pairs. `S` is the subscriber's type."""

    def __init__(self) -> None:
        # Each subscription gets a sequence number, so that we can return them in the order they
        # were added.
        self._numbers = count()
        # We use `OrderedDict` because finding a plain dict's first entry is slow after many
        # removals.
        self._by_name: dict[str, OrderedDict[tuple[Subscription[Any], S], int]] = {}
        self._by_prefix: dict[str, OrderedDict[tuple[Subscription[Any], S], int]] = {}
        self._with_function: dict[tuple[Subscription[Any], S], int] = {}
        self.subscribers: Counter[S] = Counter()  # the number of subscriptions per subscriber

    def add(self, subscription: Subscription[Any], subscriber: S) -> None:
        """Add a subscription. It must not be in the index yet."""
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
        """Remove a subscription. It must be in the index."""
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
        """How many topics have a subscription by exact name."""
        return len(self._by_name)

    def with_functions(self) -> list[tuple[Subscription[Any], S]]:
        """List the subscriptions that select their topics with a filter function."""
        return list(self._with_function)

    def candidates(self, name: str) -> list[tuple[Subscription[Any], S]]:
        """List the subscriptions that may match the topic *name*, oldest first.

        This includes every subscription with a filter function, which the caller must still
        evaluate.
        """
        numbers = dict(self._with_function)
        if name in self._by_name:
            numbers.update(self._by_name[name])
        if self._by_prefix:
            for length in range(len(name) + 1):
                numbers.update(self._by_prefix.get(name[:length], {}))
        return sorted(numbers, key=numbers.__getitem__)

    def topic(self, name: str) -> Topic[Any] | None:
        """Return the `Topic` object from the oldest subscription to *name*, or None."""
        for subscription, _ in self._by_name.get(name, ()):
            if isinstance(subscription.topics, Topic):
                return subscription.topics
        return None
