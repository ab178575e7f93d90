"""`ConsumerGroups`: the topics of a system, for a library that reads them without actors."""

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, Protocol, final

from effactor.topics._broker import Batch, BrokerBackend, Output
from effactor.topics._codecs import Codec, Encoded
from effactor.topics._topic import Subscription, Topic
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of
from effactor_interpreters.runtime.topics.message_loops import GroupSource, Messages
from effactor_interpreters.runtime.topics.system_topics import topics_of

if TYPE_CHECKING:
    from effactor_interpreters.runtime.interface.losses import Loss
    from effactor_interpreters.runtime.topics.subscriptions import MessageLoop


class ConsumerMember(Protocol):
    """A consumer group member. It adds retries, backoff and dead letters to the broker's `Member`.

    Its methods identify a message by its batch and its index in that batch.
    """

    @property
    def rules(self) -> Subscription[Any]:
        """The subscription that this member joined the group with."""
        ...

    def take(self, *, ahead: bool = False, pauses: bool = False) -> Batch | None:
        """Take the next batch, like `Member.take`.

        If *pauses* is true, a redelivered message is returned only after its backoff delay.
        """

    def decoded(self, batch: Batch, number: int, /) -> tuple[object] | tuple[()]:
        """Return `(message,)`, or `()` if it is undecodable or addressed to another group."""
        ...

    def acknowledge(self, batch: Batch, handled: int, outputs: Sequence[Output] = (), /) -> bool:
        """Acknowledge messages like `Member.acknowledge`, and store their dead letters, if any."""
        ...

    def assignment(self) -> Mapping[int, int] | None:
        """See `Member.assignment`."""

    def commit(self, partition: int, epoch: int, outputs: Sequence[Output], /) -> None:
        """See `Member.commit`."""

    def attempts(self, before: int, /) -> FailedAttempts:
        """Return a retry counter for a message that was already delivered *before* times."""
        ...

    async def pause(self, seconds: float, renew: Callable[[], bool], /) -> bool:
        """Sleep for *seconds*, calling *renew* regularly to keep the message's lease.

        Return False as soon as a renewal fails or this member ends.
        """
        ...

    def count_attempt(self, batch: Batch, number: int, /) -> bool:
        """Increase a message's attempt count in the broker. Return whether we still hold it."""
        ...

    def dead_letter_if_exhausted(self, batch: Batch, message: object, /) -> bool:
        """Dead-letter the batch's first message if it was delivered too often.

        Return True if so.
        """
        ...

    @property
    def stores_dead_letters(self) -> bool:
        """Whether dead letters are stored at the broker.

        They are not stored if users would have no way to read them there.
        """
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
        """Mark a message as a dead letter.

        The broker stores the dead letter when the message is acknowledged.
        """

    def end(self) -> None:
        """Interrupt the current `pause`, and make later pauses return immediately."""

    def leave(self, *, is_tried: bool = True) -> None:
        """See `Member.leave`."""


class FailedAttempts(Protocol):
    """Counts one message's failed attempts, and applies the subscription's retry rules."""

    def failed(self, who: str, what: str, error: Exception, /) -> float | None:
        """Log a failed attempt.

        Return the seconds until the retry, or None if there will be no retry.
        """

    def reason(self, name: str, /) -> str:
        """Return the dead-letter reason for the message with the id *name*."""
        ...


type OpenedMessages = Messages
"""A topic's messages, usable as a stream's source or directly in `async for`."""


@final
class ConsumerGroups:
    """Access to a system's broker and consumer groups. Create it on the system's event loop.

    Attributes:
        broker: The system's broker, which is a `MemoryBroker` by default.
        codec: The types and the renamed classes that the system was given.
    """

    def __init__(self, actor_system: ActorSystem) -> None:
        system = system_of(actor_system)
        self._subscriptions = topics_of(system)
        self.broker: Final[BrokerBackend] = self._subscriptions.broker
        self.codec: Final[Codec] = encoding_of(system).codec

    def decode(self, codec: Codec | Topic[Any] | None, encoded: Encoded) -> Any:
        """Decode a value with the given codec (or topic's codec) plus the system's codec.

        Raises:
            Undecodable: If the value is malformed, or neither codec knows its type.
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
            wake: Called when there may be messages to take.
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
        """Return a stream source that reads a consumer group's messages, as `received` does.

        Args:
            subscription: The topic, the group and its rules.
            decode: A replacement for `ConsumerMember.decoded`.
            temporary: Whether the group ends with this stream.
        """
        source = GroupSource(self._subscriptions, subscription, temporary=temporary, decode=decode)
        return Messages(source)

    def announce_shutdown(self) -> None:
        """Tell the other systems on a broker in memory that we will not take over their work."""
        self._subscriptions.will_shut_down = True

    def messages_to_lose(self) -> int:
        """Return how many messages wait for the groups' members, and would end with this system."""
        return self._subscriptions.messages_to_lose()

    @property
    def readers(self) -> Collection[MessageLoop]:
        """The readers registered by `add_reader` or `ActorSystem.messages`, oldest first."""
        return self._subscriptions.loops.keys()

    def add_reader(self, reader: MessageLoop) -> None:
        """Register *reader*, so that the system's shutdown ends it."""
        self._subscriptions.loops[reader] = None

    def remove_reader(self, reader: MessageLoop) -> None:
        """Forget a reader that has ended."""
        self._subscriptions.loops.pop(reader, None)
