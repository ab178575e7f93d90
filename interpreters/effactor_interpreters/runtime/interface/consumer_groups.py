"""`ConsumerGroups`: the topics of a system, for a library that reads them without actors."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Protocol, TypeAlias, final

from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.runtime.topics.message_loops import GroupSource, Messages
from effactor_interpreters.runtime.topics.system_topics import topics_of

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence

    from effactor.topics._broker import Batch, Broker, Output
    from effactor.topics._codecs import Codec, Encoded
    from effactor.topics._topic import Subscription, Topic
    from effactor_interpreters.runtime.interface.losses import Loss
    from effactor_interpreters.runtime.system.actor_system import ActorSystem


class Reader(Protocol):
    """A loop over the messages of topics, outside of actors."""

    def end(self) -> None:
        """Learn that no more messages come."""


class ConsumerMember(Protocol):
    """A member of a consumer group: the broker's `Member`, with attempts, pauses and dead letters.

    A message is named by its batch and its number there.
    """

    @property
    def rules(self) -> Subscription[Any]:
        """The subscription with which it has joined."""
        ...

    def take(self, *, ahead: bool = False, pauses: bool = False) -> Batch | None:
        """As `Member.take`. With *pauses*, a message that a member has left comes after a pause."""

    def decoded(self, batch: Batch, number: int, /) -> tuple[object] | tuple[()]:
        """Return a message in a tuple, which is empty if it is undecodable or for other groups."""
        ...

    def acknowledge(self, batch: Batch, handled: int, outputs: Sequence[Output] = (), /) -> bool:
        """As `Member.acknowledge`. The dead letters among these messages are stored with it."""
        ...

    def assignment(self) -> Mapping[int, int] | None:
        """As `Member.assignment`."""

    def commit(self, partition: int, epoch: int, outputs: Sequence[Output], /) -> None:
        """As `Member.commit`."""

    def attempts(self, before: int, /) -> FailedAttempts:
        """Begin to count the attempts of a message that so many members have had *before*."""
        ...

    async def pause(self, seconds: float, renew: Callable[[], bool], /) -> bool:
        """Wait, and *renew* the lease. Return False as soon as that fails or the member ends."""
        ...

    def count_attempt(self, batch: Batch, number: int, /) -> bool:
        """Let the broker count the next attempt of a message; the result is as in `acknowledge`."""
        ...

    def is_dead_lettered(self, batch: Batch, message: object, /) -> bool:
        """Dead-letter the first message of a batch if too many members have left it, and say so."""
        ...

    @property
    def stores_dead_letters(self) -> bool:
        """Whether its broker is to store dead letters, because somebody could read them."""
        ...

    def dead_letter(
        self,
        batch: Batch,
        number: int,
        message: object,
        target: str,
        reason: str,
        loss: Loss = ...,
        /,
    ) -> None:
        """Record a dead letter, which the broker stores when the message is acknowledged."""

    def end(self) -> None:
        """End all pauses, also those to come."""

    def leave(self, *, is_tried: bool = True) -> None:
        """As `Member.leave`."""


class FailedAttempts(Protocol):
    """Counts the failed attempts of one message, by the rules of a subscription."""

    @property
    def member(self) -> ConsumerMember:
        """The member that has the message."""
        ...

    def failed(self, who: str, what: str, error: Exception, /) -> float | None:
        """Log a failure. Return the seconds until the next attempt, or None if there is none."""

    def reason(self, name: str, /) -> str:
        """Say why the message of this id is a dead letter."""
        ...


OpenedMessages: TypeAlias = Messages
"""The source of a stream, which can also be iterated by itself."""


@final
class ConsumerGroups:
    """The broker of a system, and its consumer groups. It is made on the system's event loop.

    Attributes:
        broker: The broker of the system; one in memory if it was given none.
        codec: The types and the renamed classes that the system was given.
    """

    def __init__(self, actor_system: ActorSystem) -> None:
        system = system_of(actor_system)
        self._subscriptions = topics_of(system)
        self.broker: Final[Broker] = self._subscriptions.broker
        self.codec: Final[Codec] = encoding_of(system).codec

    def decode(self, codec: Codec | Topic[Any] | None, encoded: Encoded) -> Any:
        """Decode a value with a codec, or that of a topic, and with that of the system.

        Raises:
            Undecodable: If it is malformed, or of a type that they do not know.
        """
        return self._subscriptions.decode(codec, encoded)

    def join(
        self,
        subscription: Subscription[Any],
        wake: Callable[[], None],
        *,
        shared: bool,
    ) -> ConsumerMember:
        """Become a member of a consumer group.

        Args:
            subscription: The topic, the group and its rules.
            wake: Is called when there may be messages to take.
            shared: Whether it shares its partitions with other members in this system.
        """
        return self._subscriptions.join(subscription, wake, shared=shared)

    def messages(
        self,
        subscription: Subscription[Any],
        decode: Callable[[ConsumerMember, Batch, int], tuple[object] | tuple[()]],
        *,
        temporary: bool,
    ) -> OpenedMessages:
        """Open the messages of a consumer group for a stream, as `received` does.

        Args:
            subscription: The topic, the group and its rules.
            decode: What is called in place of `ConsumerMember.decoded`.
            temporary: Whether the group ends with this stream.
        """
        source = GroupSource(self._subscriptions, subscription, temporary=temporary, decode=decode)
        return Messages(source)

    @property
    def readers(self) -> Collection[Reader]:
        """Those of `add_reader`, and the loops over `ActorSystem.messages`; oldest first."""
        return self._subscriptions.loops.keys()

    def add_reader(self, reader: Reader) -> None:
        """Let the shutdown of the system end a reader."""
        self._subscriptions.loops[reader] = None

    def remove_reader(self, reader: Reader) -> None:
        """Forget a reader that has ended."""
        self._subscriptions.loops.pop(reader, None)
