"""`Lanes`: several consumers (lanes) in one process share one consumer group membership.

Each consumer has a `Lane`: a `Member` whose batches have one message.

Invariants:

* The messages of a partition are handed out in order. The next one waits while another lane has a
  message of its key. So the messages of a key stay in order.
* A message is acknowledged at the broker, with its outputs, when all before it are handled, too.
* When the broker ends a lease, all unacknowledged messages are dropped here, and come again.

Rejected: handing out later messages while one waits for its key. A process that stops would leave
gaps, and the messages after them would be handled twice.
"""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, final

from effactor.topics._broker import Batch, BrokerBackend, Member, Output, discard_outputs
from effactor.topics._topic import Key, Subscription

_MAX_WAITING: Final = 1000
"""The number of unhandled or unacknowledged messages at which we stop reading from the broker."""

type _LeaseId = tuple[int, int]
"""A pair of a partition number and a lease number."""


def _lease_id(batch: Batch) -> _LeaseId:
    return batch.partition, batch.lease


@dataclass(eq=False, slots=True)
class _LaneMessage:
    """A message that was read from the broker, for one of the lanes to handle."""

    batch: Batch  # the broker's original batch
    number: int  # the message's index in `batch`
    key: Key | None
    lane: Lane | None = None  # the consumer that most recently took this message
    outputs: Sequence[Output] | None = None  # None until the message has been handled

    def as_batch(self) -> Batch:
        """Return a batch that contains only this message."""
        batch = self.batch
        return batch._replace(
            messages=[batch.messages[self.number]],
            attempts=batch.attempts if self.number == 0 else 0,
            ids=[batch.offset_of(self.number)],
        )


class _LeasedMessages:
    """The messages that we have received under one lease on a partition."""

    def __init__(self) -> None:
        self.unacknowledged: Final[deque[_LaneMessage]] = deque()
        self.waiting: Final[deque[_LaneMessage]] = deque()  # not yet taken by any consumer
        # For each key that is being handled, the latest message that a consumer has taken.
        self.in_progress: Final[dict[Key | None, _LaneMessage]] = {}

    def has_next_for(self, lane: Lane) -> bool:
        """Return whether there is a next message, and no other lane is handling the same key."""
        if not self.waiting:
            return False
        key = self.waiting[0].key
        if key is None or key not in self.in_progress:
            return True
        return self.in_progress[key].lane is lane


@final
class Lanes:
    """The group membership that several consumers share, and the messages that it has received."""

    member: Member  # valid only while at least one lane exists

    def __init__(self, broker: BrokerBackend, subscription: Subscription[Any]) -> None:
        self.lanes: Final[list[Lane]] = []
        self.leases: Final[dict[_LeaseId, _LeasedMessages]] = {}
        self._join_group = partial(broker.join, subscription, self.wake)

    def join(self, wake: Callable[[], None]) -> Member:
        """Add a lane. The first one joins the group."""
        if not self.lanes:
            self.member = self._join_group()
        lane = Lane(self, wake)
        self.lanes.append(lane)
        return lane

    def wake(self) -> None:
        """Let all lanes look for messages."""
        for lane in self.lanes:
            lane.wake()

    def read(self, reader: Lane) -> bool:
        """Fetch a batch from the broker for the idle *reader*. Return whether we got one."""
        leases = self.leases.values()
        unacknowledged = sum(len(lease.unacknowledged) for lease in leases)
        held = sum(len(lane.held) for lane in self.lanes)
        if unacknowledged - held >= _MAX_WAITING:
            return False
        # Do not fetch ahead while a message is being retried. If the retry failed, the broker would
        # also redeliver the messages that we had fetched ahead, and each would lose one of its
        # limited attempts.
        is_retrying = not reader.held and any(
            lease.unacknowledged[0].batch.attempts for lease in leases
        )
        batch = self.member.take(ahead=not is_retrying)
        if batch is None:
            return False
        lease = self.leases.setdefault(_lease_id(batch), _LeasedMessages())
        messages = [
            _LaneMessage(batch, number, key) for number, (_, key) in enumerate(batch.messages)
        ]
        lease.unacknowledged.extend(messages)
        lease.waiting.extend(messages)
        return True

    def acknowledge_handled(self, lease_id: _LeaseId, outputs: list[Output]) -> None:
        """Acknowledge messages up to the first unfinished one. This also renews the lease."""
        messages = self.leases[lease_id].unacknowledged
        while messages:
            batch = messages[0].batch
            handled = messages[0].number
            while messages and messages[0].batch is batch and messages[0].outputs is not None:
                outputs.extend(messages[0].outputs)
                messages.popleft()
                handled += 1
            may_continue = self.member.acknowledge(batch, handled, outputs)
            if may_continue:
                return
            if handled < len(batch.messages):
                # The broker does not let us continue although the batch is unfinished. That means
                # that we have lost the lease.
                break
            outputs = []
        self.drop(lease_id)

    def drop(self, lease_id: _LeaseId) -> None:
        """Forget a lease, and discard its unacknowledged messages."""
        for message in self.leases.pop(lease_id).unacknowledged:
            discard_outputs(message.outputs or ())


@final
class Lane:
    """One consumer's view of the shared membership. It implements `Member`."""

    def __init__(self, shared: Lanes, wake: Callable[[], None]) -> None:
        self.wake: Final = wake
        # The messages that this lane has taken and not yet finished, by lease and offset.
        self.held: Final[dict[tuple[_LeaseId, int], _LaneMessage]] = {}
        self._shared = shared

    def take(self, *, ahead: bool = False) -> Batch | None:
        """Return the next message whose key is not being handled by another lane."""
        leases = self._shared.leases
        for lease_id, lease in leases.items():
            if lease.has_next_for(self):
                message = lease.waiting.popleft()
                message.lane = self
                self.held[lease_id, message.batch.offset_of(message.number)] = message
                lease.in_progress[message.key] = message
                # Move this partition to the end, so that the other partitions come first next time.
                leases[lease_id] = leases.pop(lease_id)
                self._shared.wake()
                return message.as_batch()
        if self._shared.read(self):
            return self.take(ahead=ahead)
        return None

    def acknowledge(self, batch: Batch, handled: int, outputs: Sequence[Output] = ()) -> bool:
        """Mark the batch's single message as handled. If *handled* is 0, only renew the lease."""
        shared = self._shared
        lease_id = _lease_id(batch)
        position = (lease_id, batch.offset_of(0))
        message = self.held[position]
        lease = shared.leases.get(lease_id)
        if lease is None:
            discard_outputs(outputs)
        elif handled:
            message.outputs = outputs
            if lease.in_progress.get(message.key) is message:
                del lease.in_progress[message.key]
            shared.acknowledge_handled(lease_id, [])
        elif lease.unacknowledged[0] is message:
            shared.acknowledge_handled(lease_id, list(outputs))
        else:
            # The message has not been handled yet, so *outputs* can only be an update of its
            # attempt counter. Discard that update: brokers count attempts only for the oldest
            # unacknowledged message, and this message is not the oldest.
            discard_outputs(outputs)
            shared.acknowledge_handled(lease_id, [])
        if handled or lease_id not in shared.leases:
            del self.held[position]
            shared.wake()
        return position in self.held

    def renew(self, batch: Batch) -> bool:
        """Extend the lease of a batch. Return whether any lane has messages under that lease."""
        lease = self._shared.leases.get(_lease_id(batch))
        return lease is not None and self._shared.member.renew(lease.unacknowledged[0].batch)

    def assignment(self) -> Mapping[int, int] | None:
        """Return the partitions that the lanes share."""
        return self._shared.member.assignment()

    def commit(self, partition: int, epoch: int, outputs: Sequence[Output]) -> None:
        self._shared.member.commit(partition, epoch, outputs)

    def _message_of(self, batch: Batch) -> _LaneMessage:
        return self.held[_lease_id(batch), batch.offset_of(0)]

    def dead_letter(self, batch: Batch, number: int, reason: str) -> Output:
        """Return a write that, when passed to `acknowledge`, stores the dead letter."""
        message = self._message_of(batch)
        return self._shared.member.dead_letter(message.batch, message.number + number, reason)

    def count_attempt(self, batch: Batch, number: int) -> Output:
        """Return an `Output` that counts one more attempt. Pass it to `acknowledge` to store it."""
        message = self._message_of(batch)
        return self._shared.member.count_attempt(message.batch, message.number + number)

    def leave(self, *, is_tried: bool = True) -> None:
        """Give this lane's messages back to the other lanes. The last lane leaves the group."""
        shared = self._shared
        shared.lanes.remove(self)
        for message in reversed(self.held.values()):
            lease = shared.leases.get(_lease_id(message.batch))
            if lease is not None:
                lease.waiting.appendleft(message)
                lease.in_progress.pop(message.key, None)
        shared.wake()
        if not shared.lanes:
            for lease_id in list(shared.leases):
                shared.drop(lease_id)
            shared.member.leave(is_tried=is_tried)
