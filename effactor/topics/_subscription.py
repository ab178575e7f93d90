"""`Subscription`: the topics and options of a subscriber."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Generic, Literal, final, get_args

from typing_extensions import TypeVar

from effactor._arguments import check_type, count, number
from effactor._quoting import quoted
from effactor.topics._topic import Topic

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable

M = TypeVar("M", default=Any)
R = TypeVar("R", bound="Hashable")

Undecodable = Literal["dead_letter", "skip", "stop"]


@final
@dataclass(frozen=True, slots=True)
class Prefix:
    """All topics whose names start with a text: `Prefix("orders.")`.

    Attributes:
        text: The text. An empty text matches all topics.
    """

    text: str

    def __post_init__(self) -> None:
        """Refuse what is not a string."""
        check_type("Prefix", "text", self.text, str, "a string")

    def __call__(self, name: str) -> bool:
        """Return whether the topic's name starts with the text."""
        return name.startswith(self.text)


@final
@dataclass(frozen=True, slots=True)
class Subscription(Generic[M]):
    """A subscription to topics: `Subscription(orders, group="billing")`.

    Without a group, each subscriber receives every new message, at most once. With a group, each
    message is delivered to one member of the group, and again until it has been handled.

    Attributes:
        topics: A `Topic`, a `Prefix`, or a function that returns whether a topic name matches.
        group: Name of the consumer group, or None. A group requires a `Topic`.
        own: Whether the subscriber also receives its own messages.
        tries: The maximum number of deliveries in a group. After that, the message is a dead
            letter. A delivery fails if the handler raises, takes longer than the lease, or stops.
        lease: Seconds that a member of a group may take for one message. After that, another member
            gets the message, too.
        undecodable: What to do with a message that cannot be decoded: make it a `"dead_letter"`,
            ignore it (`"skip"`), or end the subscription (`"stop"`).
    """

    topics: Topic[M] | Prefix | Callable[[str], bool]
    group: str | None = None
    own: bool = False
    tries: int = 5
    lease: float = 60.0
    undecodable: Undecodable = "dead_letter"

    def __post_init__(self) -> None:
        """Check the fields."""
        where = "Subscription"
        if isinstance(self.topics, str):
            raise TypeError(
                f"{where}: topics must be a Topic, a Prefix or a function of a name, got "
                f"{quoted(self.topics)}; write topic({quoted(self.topics)}, ...) or "
                f"Prefix({quoted(self.topics)})"
            )
        is_function = callable(self.topics) and not isinstance(self.topics, type)
        if not (is_function or hasattr(self.topics, "partitions")):
            raise TypeError(
                f"{where}: topics must be a Topic, a Prefix or a function of a name, got "
                f"{quoted(self.topics)}"
            )
        if self.group is not None:
            if not isinstance(self.group, str) or not self.group:  # pyright: ignore[reportUnnecessaryIsInstance]
                raise ValueError(
                    f"{where}: group must be a non-empty string, got {quoted(self.group)}"
                )
            if not isinstance(self.topics, Topic):
                raise TypeError(
                    f"{where}: group {self.group!r} requires a single Topic, got "
                    f"{quoted(self.topics)}"
                )
            if self.own:
                raise ValueError(
                    f"{where}: own=True cannot be used with a group; leave one of them out"
                )
        count(where, "tries", self.tries)
        number(where, "lease", self.lease, above=True)
        if self.undecodable not in _RULES:
            rules = " or ".join(map(repr, _RULES))
            raise ValueError(
                f"{where}: undecodable must be {rules}, got {quoted(self.undecodable)}"
            )

    def matches(self, name: str) -> bool:
        """Return whether the subscription includes the topic with this name."""
        topics = self.topics
        return topics.name == name if isinstance(topics, Topic) else bool(topics(name))

    def describe(self) -> str:
        """Describe the topics and the group, for texts."""
        topics = self.topics
        named = topics.name if isinstance(topics, Topic) else quoted(topics)
        return named if self.group is None else f"{named} as {self.group}"


_RULES: Final[tuple[str, ...]] = get_args(Undecodable)


def subscription_of(where: str, wanted: Topic[M] | Subscription[M]) -> Subscription[M]:
    """Return a subscription, from a subscription or a topic."""
    if isinstance(wanted, Subscription):
        return wanted
    if isinstance(wanted, Topic):  # pyright: ignore[reportUnnecessaryIsInstance]
        return Subscription(wanted)
    hint = "; write Subscription(...)" if callable(wanted) else ""
    raise TypeError(f"{where}: expected a Topic or a Subscription, got {quoted(wanted)}{hint}")


def route(
    subscriptions: Iterable[tuple[Subscription[Any], R]], name: str, sender: R | None = None
) -> tuple[R, ...]:
    """Return the receivers of a message.

    Args:
        subscriptions: All subscriptions without a group, each with its subscriber.
        name: Name of the topic that the message is published to.
        sender: The publisher, if it is a subscriber, or None.

    Returns:
        The subscribers, each once, in the order of their first matching subscription. The sender is
        included only if its subscription has `own=True`.
    """
    found = (
        subscriber
        for subscription, subscriber in subscriptions
        if (subscription.own or subscriber != sender) and subscription.matches(name)
    )
    return tuple(dict.fromkeys(found))
