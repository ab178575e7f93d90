"""`Lanes`: several consumers in one process share one member of a group, and so its partitions.

Each consumer has a `Lane`: a `Member` whose batches have one message.

- The messages of a partition are handed out in order. The next one waits while another lane has a
  message of its key. So the messages of a key stay in order.
- The broker hears of a message, and gets its outputs, when all before it are handled, too.
- When the broker ends a lease, all that it has not heard of is dropped here, and comes again.

Rejected: handing out later messages while one waits for its key. A process that stops would leave
gaps, and the messages behind them would be handled twice.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Final, final

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor.topics._broker import Batch, Broker, Member, Output
    from effactor.topics._topic import Key, Subscription

_MOST: Final = 1000
"""How many messages may wait for a lane, or for an earlier message, before no more are read."""


@dataclass(eq=False, slots=True)
class _Message:
    batch: Batch  # as the broker has given it
    number: int
    outputs: Sequence[Output] | None = None  # None until it is handled


class _Lease:
    """The messages of a partition that the broker has not heard of."""

    def __init__(self) -> None:
        self.open: Final[deque[_Message]] = deque()
        self.waiting: Final[deque[_Message]] = deque()  # for a lane
        self.keys: Final[dict[Key | None, tuple[Lane, _Message]]] = {}  # who has the last of each


@final
class Lanes:
    """The member that lanes share, and its messages."""

    def __init__(self, broker: Broker, subscription: Subscription[Any]) -> None:
        self.lanes: Final[list[Lane]] = []
        self.leases: Final[dict[tuple[int, int], _Lease]] = {}  # by partition and number
        self._join = partial(broker.join, subscription, self.wake)

    def join(self, wake: Callable[[], None]) -> Member:
        """Add a lane. The first one joins the group."""
        if not self.lanes:
            self.member: Member = self._join()
        self.lanes.append(Lane(self, wake))
        return self.lanes[-1]

    def wake(self) -> None:
        """Let all lanes look for messages."""
        for lane in self.lanes:
            lane.wake()

    def read(self, lane: Lane) -> bool:
        """Take a batch from the broker, for a lane that has found nothing."""
        leases = self.leases.values()
        if sum(len(it.open) for it in leases) - sum(len(it.held) for it in self.lanes) >= _MOST:
            return False
        # What another member has left comes alone, so that it uses up no attempts of its
        # neighbours.
        is_alone = not lane.held and any(it.open[0].batch.attempts for it in leases)
        batch = self.member.take(ahead=not is_alone)
        if batch is not None:
            lease = self.leases.setdefault((batch.partition, batch.lease), _Lease())
            messages = [_Message(batch, number) for number in range(len(batch.messages))]
            lease.open.extend(messages)
            lease.waiting.extend(messages)
        return batch is not None

    def report(self, place: tuple[int, int], outputs: list[Output]) -> None:
        """Acknowledge the first messages of a lease as far as they are handled, or renew it."""
        messages = self.leases[place].open
        while messages:
            batch, handled = messages[0].batch, messages[0].number
            while messages and messages[0].batch is batch and messages[0].outputs is not None:
                outputs += messages.popleft().outputs or ()
                handled += 1
            if self.member.acknowledge(batch, handled, outputs):
                return
            if handled < len(batch.messages):
                break
            outputs = []
        self.drop(place)

    def drop(self, place: tuple[int, int]) -> None:
        """Forget a lease."""
        for message in self.leases.pop(place).open:
            for output in message.outputs or ():
                output.done(False)  # noqa: FBT003 - it is not stored


@final
class Lane:
    """One of the consumers that share a member. Its methods are those of `Member`."""

    def __init__(self, shared: Lanes, wake: Callable[[], None]) -> None:
        self.wake: Final = wake
        self.held: Final[dict[tuple[int, int, int], _Message]] = {}  # by `_name`
        self._shared = shared

    def take(self, *, ahead: bool = False) -> Batch | None:
        """Return the next message whose key no other lane has."""
        leases = self._shared.leases
        for place, lease in leases.items():
            if lease.waiting:
                batch, number = lease.waiting[0].batch, lease.waiting[0].number
                key = batch.messages[number][1]
                if key is None or key not in lease.keys or lease.keys[key][0] is self:
                    message = self.held[*place, batch.offset_of(number)] = lease.waiting.popleft()
                    lease.keys[key] = self, message
                    leases[place] = leases.pop(place)  # the others come first next time
                    self._shared.wake()
                    attempts, ids = 0 if number else batch.attempts, [batch.offset_of(number)]
                    return batch._replace(
                        messages=[batch.messages[number]], attempts=attempts, ids=ids
                    )
        return self.take(ahead=ahead) if self._shared.read(self) else None

    def acknowledge(self, batch: Batch, handled: int, outputs: Sequence[Output] = ()) -> bool:
        """Note that the message is handled; with 0, renew the lease."""
        shared, name = self._shared, _name(batch)
        message, lease = self.held[name], shared.leases.get(name[:2])
        # Without *handled* it is the count of a try, which brokers keep only of the first message.
        if lease is None or not (handled or lease.open[0] is message):
            for output in outputs:
                output.done(False)  # noqa: FBT003 - it is not stored
            outputs = ()
        if lease is not None:
            if handled:
                message.outputs, outputs = outputs, ()
                if lease.keys.get(batch.messages[0][1]) == (self, message):
                    del lease.keys[batch.messages[0][1]]
            shared.report(name[:2], list(outputs))
        if handled or name[:2] not in shared.leases:
            del self.held[name]
            shared.wake()
        return name in self.held

    def dead_letter(self, batch: Batch, number: int, reason: str) -> Output:
        """Return the output that stores the message as a dead letter."""
        message = self.held[_name(batch)]
        return self._shared.member.dead_letter(message.batch, message.number + number, reason)

    def count_attempt(self, batch: Batch, number: int) -> Output:
        """Return the output that counts another try of the message."""
        message = self.held[_name(batch)]
        return self._shared.member.count_attempt(message.batch, message.number + number)

    def leave(self, *, is_tried: bool = True) -> None:
        """Leave the messages to the other lanes. The last one leaves the group."""
        shared = self._shared
        shared.lanes.remove(self)
        for name, message in reversed(self.held.items()):
            if (lease := shared.leases.get(name[:2])) is not None:
                lease.waiting.appendleft(message)
                lease.keys.pop(message.batch.messages[message.number][1], None)
        shared.wake()
        if not shared.lanes:
            for place in list(shared.leases):
                shared.drop(place)
            shared.member.leave(is_tried=is_tried)


def _name(batch: Batch) -> tuple[int, int, int]:
    return batch.partition, batch.lease, batch.ids[0]
