"""`TickMember`: makes the ticks of an agent, events that let time pass and that no topic has.

A tick goes through the consumer like any event. So it is handled between two events, and has its
attempts and pauses when `on_window_close` fails. The entries that a join pairs with None follow it
in its batch, each as an event.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple, cast, final

from typing_extensions import override

from effactor.stream_agents._records.decoding import SKIPPED
from effactor.topics._broker import Batch
from effactor_interpreters.runtime.interface.losses import Loss

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from effactor.stream_agents._loop.consumer import EventConsumer
    from effactor.stream_agents._records.batches import TakenBatch
    from effactor.stream_agents._tables.changes import Changes
    from effactor.topics._broker import Output
    from effactor.topics._topic import Key, Subscription
    from effactor_interpreters.runtime.interface.consumer_groups import (
        ConsumerMember,
        FailedAttempts,
    )
    from effactor_interpreters.runtime.interface.services import Services


@final
class Tick:
    """The message of a tick."""

    @override
    def __repr__(self) -> str:
        return "the passing of time"


@final
class Ticks:
    """The `EventKind` of ticks. The agent's function does not get them."""

    def take(self, consumer: EventConsumer, reading: TakenBatch, index: int) -> object:
        """Make a unit that only lets time pass."""
        unit = consumer.begin(Tick(), reading, index, was_sent=False)
        cast("Changes", unit).tick()
        return SKIPPED


class TickMessage(NamedTuple):
    """A message in the batch of a tick. Its timestamp is in milliseconds since 1970."""

    message: object
    key: Key | None = None
    timestamp: int | None = None


@final
class TickMember:
    """A `ConsumerMember` whose acknowledgements are commits of another member, without an event."""

    def __init__(self, system: Services, member: ConsumerMember) -> None:
        self._system = system
        self._member = member
        self._next_offset = 0

    def batch(self, topic: str, partition: int, epoch: int, more: Iterable[TickMessage]) -> Batch:
        """Return the batch of one tick, and of *more* messages."""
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
        """Return None: `keep_time` decides when there is a tick."""
        del ahead, pauses
        return None

    def decoded(self, batch: Batch, number: int, /) -> tuple[object] | tuple[()]:
        """As `ConsumerMember.decoded`."""
        return self._member.decoded(batch, number)

    def acknowledge(self, batch: Batch, handled: int, outputs: Sequence[Output] = (), /) -> bool:
        """Commit the outputs of a tick; return whether some of it is left, and its epoch lasts."""
        if outputs:
            self.commit(batch.partition, batch.epoch, outputs)
        epochs = self.assignment() or {}
        return handled < len(batch.messages) and epochs.get(batch.partition) == batch.epoch

    def count_attempt(self, batch: Batch, number: int, /) -> bool:
        """Return whether the epoch lasts. The broker does not know a tick, so it counts nothing."""
        return self.acknowledge(batch, number)

    def is_dead_lettered(self, batch: Batch, message: object, /) -> bool:
        """Return False: no other member has had a tick."""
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
        """Log a tick that has failed. That of an entry is stored by `Changes`."""
        del batch, number
        self._system.dead_letter(message, target, reason, loss)

    # The rest is as for the other member.

    @property
    def rules(self) -> Subscription[Any]:
        """As `ConsumerMember.rules`."""
        return self._member.rules

    @property
    def stores_dead_letters(self) -> bool:
        """As `ConsumerMember.stores_dead_letters`."""
        return self._member.stores_dead_letters

    def assignment(self) -> Mapping[int, int] | None:
        """As `Member.assignment`."""
        return self._member.assignment()

    def commit(self, partition: int, epoch: int, outputs: Sequence[Output], /) -> None:
        """As `Member.commit`."""
        self._member.commit(partition, epoch, outputs)

    def attempts(self, before: int, /) -> FailedAttempts:
        """As `ConsumerMember.attempts`."""
        return self._member.attempts(before)

    async def pause(self, seconds: float, renew: Callable[[], bool], /) -> bool:
        """As `ConsumerMember.pause`."""
        return await self._member.pause(seconds, renew)

    def end(self) -> None:
        """Do nothing: the consumer ends the other member."""

    def leave(self, *, is_tried: bool = True) -> None:
        """Do nothing, as `end`."""
