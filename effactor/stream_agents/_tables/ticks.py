"""Ticks: internal messages that advance time in an agent's tables, so that entries expire.

A tick does not come from a topic, but it goes through the consumer like any event. So it is handled
between two events, and is retried with pauses when `on_window_close` fails. In a join, the expired
entries that are paired with None follow the tick in the same batch, each as a separate event.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple, cast, final, override

from effactor.stream_agents._loop.consumer import EventConsumer
from effactor.stream_agents._records.batches import TakenBatch
from effactor.stream_agents._records.decoding import SKIPPED
from effactor.stream_agents._tables.changes import Changes
from effactor.topics._broker import Batch, Output
from effactor.topics._topic import Key, Subscription
from effactor_interpreters.runtime.interface.consumer_groups import (
    ConsumerMember,
    FailedAttempts,
)
from effactor_interpreters.runtime.interface.losses import Loss
from effactor_interpreters.runtime.interface.services import Services


@final
class Tick:
    """An internal message that makes a partition's stores remove their expired entries."""

    @override
    def __repr__(self) -> str:
        return "the passing of time"


@final
class Ticks:
    """Handles `Tick` messages for a consumer. The agent's function never sees them."""

    def take(self, consumer: EventConsumer, reading: TakenBatch, index: int) -> object:
        """Handle a tick by removing expired table entries.

        Return `SKIPPED`, so that the agent never sees the tick.
        """
        unit = consumer.begin(Tick(), reading, index, was_sent=False)
        cast("Changes", unit).tick()
        return SKIPPED


class TickMessage(NamedTuple):
    """One message in a tick's batch. `timestamp` is in milliseconds since 1970."""

    message: object
    key: Key | None = None
    timestamp: int | None = None


@final
class TickMember:
    """Acts as the `ConsumerMember` for ticks, so that a consumer can treat them like events.

    Acknowledging a tick commits its outputs through the real member, without advancing any offset.
    """

    def __init__(self, system: Services, member: ConsumerMember) -> None:
        self._system = system
        self._member = member
        self._next_offset = 0

    def batch(self, topic: str, partition: int, epoch: int, more: Iterable[TickMessage]) -> Batch:
        """Create a batch that contains one tick, followed by the messages in *more*."""
        messages = [TickMessage(Tick()), *more]
        timestamps = [each.timestamp for each in messages]
        first = self._next_offset
        self._next_offset += len(messages)
        return Batch(
            topic=f"the passing of time in {topic}",
            partition=partition,
            first=first,
            messages=[(each.message, each.key) for each in messages],
            attempts=0,
            lease=epoch,
            epoch=epoch,
            read_timestamp=timestamps.__getitem__,
        )

    def take(self, *, ahead: bool = False, pauses: bool = False) -> Batch | None:
        """Return None. Ticks are never fetched; they are added to the consumer's queue."""
        del ahead, pauses
        return None

    def decoded(self, batch: Batch, number: int, /) -> tuple[object] | tuple[()]:
        return self._member.decoded(batch, number)

    def acknowledge(self, batch: Batch, handled: int, outputs: Sequence[Output] = (), /) -> bool:
        """Commit a tick's outputs.

        Return True if the batch has more messages and its partition has not been reassigned.
        """
        if outputs:
            self.commit(batch.partition, batch.epoch, outputs)
        epochs = self.assignment() or {}
        return handled < len(batch.messages) and epochs.get(batch.partition) == batch.epoch

    def count_attempt(self, batch: Batch, number: int, /) -> bool:
        """Return whether we still own the partition. The broker counts no attempts for ticks."""
        return self.acknowledge(batch, number)

    def dead_letter_if_exhausted(self, batch: Batch, message: object, /) -> bool:
        """Return False, because a tick is local and cannot have failed in another worker."""
        del batch, message
        return False

    def dead_letter(
        self,
        batch: Batch,
        number: int,
        message: object,
        target: str,
        reason: str,
        loss: Loss = Loss.FAILED,
        /,
    ) -> None:
        """Record a dead letter for a failed tick in the actor system, but not in the broker.

        If a particular table entry caused the failure, `Changes` stores a dead letter for that
        entry in the broker.
        """
        del batch, number
        self._system.dead_letter(message, target, reason, loss)

    # The following methods delegate to the real group member.

    @property
    def rules(self) -> Subscription[Any]:
        return self._member.rules

    @property
    def stores_dead_letters(self) -> bool:
        return self._member.stores_dead_letters

    def assignment(self) -> Mapping[int, int] | None:
        return self._member.assignment()

    def commit(self, partition: int, epoch: int, outputs: Sequence[Output], /) -> None:
        self._member.commit(partition, epoch, outputs)

    def attempts(self, before: int, /) -> FailedAttempts:
        return self._member.attempts(before)

    async def pause(self, seconds: float, renew: Callable[[], bool], /) -> bool:
        return await self._member.pause(seconds, renew)

    def end(self) -> None:
        """Do nothing. The consumer calls `end` on the real group member itself."""

    def leave(self, *, is_tried: bool = True) -> None:
        """Do nothing. The consumer calls `leave` on the real group member itself."""
