"""`EventConsumer`: reads events from the broker for an agent's loop, and acknowledges them.

A consumer is a member of a consumer group in each of its topics. It numbers the events from 1 as it
takes them from their batches. Two counters track its progress: `handled <= taken`. The events
between them are its current `unit` of work, or the list that is being collected. `AgentLoop`
decides when a unit commits.

Invariants:

- Events are acknowledged in order, and only up to `handled`. So after a crash, or when a lease
  ends, all later events are redelivered: delivery is at least once.
- An event's effects are buffered in its attempt. Its table changes are applied when it commits.
  Their changelog entries and the event's outputs go to the broker atomically with its
  acknowledgement. After a failure, all of this is discarded.
- An ask gets one reply: a value, an error, or the reason why there is no value (`OpenAsks`). A
  reply is sent immediately, not with the acknowledgement, so a redelivered event may be answered
  again.
- After a failure, `taken` is reset to `handled`, and the function is restarted (`Attempts`). Events
  whose senders all received the error are not redelivered.
- The pause before the next attempt holds up only the event's own partition. The member keeps its
  lease, and takes no further batches from that partition.
- A list from `stream.batch` is handled like one event. A broker acknowledges atomically only within
  a partition, so all events in a list come from one partition. While the list is collected, batches
  from other partitions wait. Their events count towards the size at which the list is delivered,
  and their own lists follow without delay.
- In a join, an event yields one item per pair, and is not handled until its last pair is.
- Handled events are acknowledged before the next batch is opened. So all events that await
  acknowledgement belong to one lease.
- When a lease has ended, its batches are dropped, and the broker rejects their events' outputs.

Rejected designs:

- Acknowledging each event separately: with a server, that costs one call per event. We acknowledge
  at the end of a batch, when the loop waits, or with the first event that is handled after
  `_ACKNOWLEDGE_INTERVAL` seconds.
- Publishing a yielded value immediately: a redelivered event would publish it twice.
- Lists that mix partitions: we cannot know which change belongs to which event, so a crash between
  two acknowledgements would lose changes, or repeat them.
- Building on the runtime's `GroupSource`, which also counts the messages of batches. It reads one
  topic, never rewinds, and acknowledges immediately and without outputs. Nearly all of its methods
  would need a hook that only this class uses.
"""

from asyncio import AbstractEventLoop, Future, TimerHandle
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, Final, final

from effactor.stream_agents._loop.routes import Route, RouteStep, path_of
from effactor.stream_agents._loop.waiting import WaitingBatches
from effactor.stream_agents._records.batches import MemberPartition, Position, TakenBatch
from effactor.stream_agents._records.decoding import SKIPPED
from effactor.stream_agents._records.handling import EventAttempt
from effactor.stream_agents._records.outgoing import OutgoingEvent
from effactor.stream_agents._records.replies import OpenAsks
from effactor.stream_agents._records.topics import AppTopic
from effactor.topics._broker import Batch, Output, Resent
from effactor.topics._consumer_group import MAX_BATCH_SIZE
from effactor.topics._topic import Subscription
from effactor_interpreters.fibers.context.spans import CurrentSpan, Tracer
from effactor_interpreters.fibers.context.topic_spans import (
    MAX_LINKS,
    batch_attributes,
    delivery_attributes,
    process_span,
)
from effactor_interpreters.fibers.context.variables import enter_values
from effactor_interpreters.fibers.outcomes import DEFECT, INTERRUPT
from effactor_interpreters.runtime.interface.consumer_groups import (
    ConsumerMember,
    FailedAttempts,
)
from effactor_interpreters.runtime.interface.services import Services

if TYPE_CHECKING:
    from effactor.stream_agents._loop.extensions import AgentTables, DefaultKind, EventKind


NOTHING: Final = object()
"""Returned by `EventConsumer.take` when no event is available right now."""

_ACKNOWLEDGE_INTERVAL: Final = 0.1
"""Seconds between acknowledgements while the consumer is in the middle of a batch."""


@final
class EventConsumer:
    """Reads the events of an `AppTopic` as a member of a consumer group.

    Args:
        group: Name of the group.
        rules: The options `max_attempts` and `pause` of a `Subscription`.
    """

    def __init__(
        self,
        topic: AppTopic[Any],
        group: str,
        concurrency: int = 1,
        *,
        rules: Mapping[str, Any] = {},
    ) -> None:
        """Join the consumer group."""
        self.topic: Final = topic
        self.group: Final = group
        self.concurrency: Final = concurrency
        self.rules: Final = rules
        self.app_system: Final = topic.app._connected()
        self.system: Final[Services] = self.app_system.system
        self.tables: AgentTables | None = None  # shared by all consumers of the same agent
        self.default_kind: DefaultKind = _PlainEvents()
        # The handlers for messages that are not ordinary events, such as resent dead letters. The
        # key is the message's class.
        self.other_kinds: Final[dict[type[Any], EventKind]] = {}
        self._clock = self.system.clock
        self._lease = topic.app.lease

        # `group_by`, `through` and joins forward events to another topic, so an agent can have a
        # chain of consumers, called stages. This is the next consumer in that chain, if any.
        self.next: EventConsumer | None = None
        # The consumers that forward their events to our topic.
        self.previous: Final[list[EventConsumer]] = []

        # State for reading events.
        self.taken: int = 0  # how many events we have read from batches so far
        # The event, or list of events, that the agent is handling right now.
        self.unit: EventAttempt | None = None
        # In a join, one event can yield several pairs. This holds the functions that will create
        # the current event's remaining pairs.
        self.later_items: Final[deque[Callable[[], Any]]] = deque()
        self.asks: Final[OpenAsks] = OpenAsks(topic._send_reply)
        self.decoder: Final = topic._decoder(self.system, self.asks)
        self.listed: Final = EventList(self.system.loop, self.wake)
        self._carrier = self.system.carrier
        self._observer = self.system.stream_observer
        self._waiting = WaitingBatches()
        # The batches that we have started to read, and have not fully acknowledged.
        self._open: deque[TakenBatch] = deque()
        self._reading: TakenBatch | None = None
        # The tables that the events in the current batch may change.
        self._reading_tables: AgentTables | None = None
        self._waiter: Future[None] | None = None
        self.retry_times: Final[list[float]] = []  # by the event loop's clock

        # State for acknowledging events.
        self.handled: int = 0  # how many events have been handled
        self._outputs: list[Output] = []  # messages to publish with the next acknowledgement
        self._acknowledge_at = 0.0  # the clock time at which the next acknowledgement is due

        # State for failures and shutdown.
        #
        # When the agent fails on a list from `stream.batch`, the list's events are retried one by
        # one. This is the sequence number of the last event to retry in that way.
        self.one_by_one_until: int = 0
        self.broker_error: Exception | None = None  # the last error that the broker raised
        self.is_over: bool = False

        wanted = [Subscription(it, group, lease=self._lease, **rules) for it in topic.parts]
        self.system.groups.add_reader(self)
        # The agent runs `concurrency` copies of its function. If the topic has fewer partitions
        # than that, the copies must share partitions, or some would be idle.
        shared = concurrency > topic.parts[0].partitions
        self._members = [self.system.groups.join(each, self.wake, shared=shared) for each in wanted]
        # Our group membership for the first topic.
        self.member: Final[ConsumerMember] = self._members[0]
        # If the app is stopping, it may already have called `end` on all its consumers. It would
        # miss this new consumer, so call `end` ourselves.
        if self.app_system.is_stopping:
            self.end()

    def forward_to(self, following: EventConsumer) -> None:
        """Record that our events are forwarded to the consumer *following*.

        That consumer takes over the agent's tables and its handlers for special messages.
        """
        self.next = following
        following.previous.append(self)
        following.other_kinds.update(self.other_kinds)
        if self.tables is not None:
            following.tables = self.tables
            self.tables.move_to(following)

    def stages(self) -> list[EventConsumer]:
        """Return the chain of consumers that forward events to us, ending with `self`."""
        return [*(stage for before in self.previous for stage in before.stages()), self]

    def topics_so_far(self) -> list[str]:
        """Return the topics that events pass through to reach this consumer, including its own."""
        return [name for stage in self.stages() for name in stage.topic.topics]

    def last_stage(self) -> EventConsumer:
        """Follow the chain of consumers to which we forward events, and return the last one."""
        return self if self.next is None else self.next.last_stage()

    @property
    def own_tables(self) -> AgentTables | None:
        """The agent's tables if this consumer's events may change them, otherwise None.

        After a `group_by`, for example, only the consumer of the regrouped events may change
        tables.
        """
        tables = self.tables
        return tables if tables is not None and tables.belong_to(self) else None

    # ------------------------------------------------------------ taking batches

    def wait(self) -> Future[None]:
        """Return a future that completes when another event may be available."""
        self._waiter = self.system.loop.create_future()
        self.app_system.on_consumer_idle()
        return self._waiter

    @property
    def is_waiting(self) -> bool:
        """Whether the agent's loop waits for events, and nothing has woken it."""
        return self._waiter is not None

    def wake(self) -> None:
        """Wake up the agent's loop if it is waiting for events."""
        waiter = self._waiter
        self._waiter = None
        if waiter is not None and not waiter.done():
            waiter.set_result(None)

    def _next_batch(self) -> TakenBatch | None:
        """Acknowledge the handled events, and start reading the next batch, if there is one."""
        self._send()
        reading = self._reading = None if self.is_over else self._open_next()
        self._reading_tables = self.own_tables
        return reading

    def _open_next(self) -> TakenBatch | None:
        """Find the next batch that is ready to be read, and give its events sequence numbers."""
        tables = self.own_tables
        while tables is None or tables.are_ready():
            for taken in self._waiting.first_batches().values():
                if self._can_read(taken):
                    self._waiting.remove(taken)
                    taken.open(self.taken)
                    self._open.append(taken)
                    if taken.failed_before:
                        self.one_by_one_until = taken.start + taken.failed_before
                    return taken
            if self.is_list_due() or not self._take():
                break
        return None

    def _can_read(self, taken: TakenBatch) -> bool:
        """Return whether *taken*, the first waiting batch of its partition, can be read now.

        If the agent's tables are not loaded yet for that partition, the batch must wait. We then
        renew our lease on the partition, or drop the batch if we have lost the lease.
        """
        if self._waiting.is_paused(taken):
            return False
        if not self.has_tables_for(taken.batch):
            # `renew` works by sending an acknowledgement, which also covers all earlier batches of
            # the partition. So call it only if no earlier batch is still unacknowledged.
            is_first = not any(other.partition == taken.partition for other in self._open)
            if is_first and not taken.renew():
                self._drop(taken)
            return False
        return not self.listed.items or taken.shares_lease(self._open[-1])

    def has_tables_for(self, batch: Batch) -> bool:
        """Return whether the agent's tables, if any, are ready for the events in *batch*."""
        tables = self.own_tables
        return tables is None or tables.are_valid_for(batch)

    def _take(self) -> bool:
        """Fetch a batch from the broker and queue it. Return False if no batch was available."""
        ahead = not self._waiting.has_pauses
        for turn, member in enumerate(self._members, 1):
            try:
                batch = member.take(ahead=ahead)
            except Exception as error:
                self.broker_error = error
                raise
            if batch is not None:
                self._members = self._members[turn:] + self._members[:turn]
                self._add(TakenBatch(member, batch))
                return True
        return False

    def _add(self, taken: TakenBatch) -> None:
        for other in (*self._open, *self._waiting.first_batches().values()):
            if other.partition == taken.partition and not other.shares_lease(taken):
                # *taken* has a newer lease on the same partition, so the lease of `other` has
                # ended.
                self._drop(other)
        self._waiting.add(taken)

    def has_batch_of(self, partition: MemberPartition) -> bool:
        """Return whether a batch from *partition* is being read or is waiting to be read."""
        is_open = any(taken.partition == partition for taken in self._open)
        return is_open or partition in self._waiting.first_batches()

    def add_own_batch(self, batch: TakenBatch) -> None:
        """Queue a batch that was created locally instead of being delivered by the broker."""
        self._waiting.add(batch)
        self.wake()

    def _drop(self, lost: TakenBatch) -> None:
        """Discard the batch *lost*, whose lease has ended, and all batches with the same lease.

        The broker will deliver their events again.
        """
        self._waiting.remove_lease(lost)
        dropped = [taken for taken in self._open if taken.shares_lease(lost)]
        if self.tables is not None:
            self.tables.on_redelivery()
        if self.listed.items and self._open[-1] in dropped:
            self._drop_list()
        for taken in dropped:
            self._open.remove(taken)
            if taken is self._reading:
                self._reading = None

    def _drop_list(self) -> None:
        self.listed.end(is_due=bool(self._waiting.count_events()))
        self.asks.waiting.clear()
        self.handled = self.taken

    # ------------------------------------------------------------ taking events

    def take(self) -> Any:
        """Return the next item for the agent's loop.

        Return `SKIPPED` for a message that the agent must not see, and `NOTHING` if no message is
        available.

        This also sets `self.unit` to a new `EventAttempt` for the event, unless `stream.batch` is
        collecting a list. Even a skipped internal message can get an `EventAttempt`.
        """
        if self.later_items:
            make_item = self.later_items.popleft()
            return make_item()
        reading = self._reading
        if reading is None or self.taken >= reading.end or self.is_over:
            reading = self._next_batch()
            if reading is None:
                return NOTHING
        index = reading.skipped + self.taken - reading.start
        self.taken += 1
        message: object = reading.batch.messages[index][0]
        return self.other_kinds.get(type(message), self.default_kind).take(self, reading, index)

    def should_handle(self, value: Any, reading: TakenBatch, index: int) -> bool:
        """Return whether the agent should handle the event just read. If not, skip the event."""
        tables = self._reading_tables
        if value is SKIPPED or (tables is not None and tables.is_replayed(reading, index)):
            self.skip()
            return False
        if self._observer is not None:
            self._observer.on_received(reading.batch.topic, value)
        return not (index == 0 and reading.batch.attempts and self._is_dead_lettered(value))

    def end_list_first(self) -> object:
        """Finish the list that `stream.batch` is collecting, without the message just read.

        Call this for a message that cannot be part of a list. The message will be read again
        afterwards.
        """
        self.taken -= 1
        self.listed.is_due = True
        return NOTHING

    @property
    def position(self) -> Position:
        """The position of the most recently read event."""
        assert self._reading is not None
        return self._reading.position(self.taken)

    def route(self) -> Route:
        """Return the current event's partition and offset in each topic that it went through."""
        _, batch, index = position = self.position
        step = Route(path_of(batch), (batch.offset_of(index),))
        if not self.previous:
            return step
        before = Route.in_headers(batch.headers_of(index), self.group)
        if before is None:
            return step
        # A dead letter that an operator has resent still carries the offsets from its first
        # delivery. Tables treat an event with old offsets as a duplicate, so drop those offsets.
        if type(position.message) is Resent:
            before = Route(before.path, ())
        return before.then(step)

    def origin(self) -> RouteStep:
        """Return where the current event was before any `group_by` forwarded it."""
        _, batch, index = self.position
        stage = self
        hops = 0
        while stage.previous and stage.topic.parts[0].source:
            stage = stage.previous[0]
            hops += 1
        before = Route.in_headers(batch.headers_of(index), self.group) if hops else None
        if before is None:
            return RouteStep(batch.topic, batch.partition, batch.offset_of(index))
        return before.step_from_end(hops)

    def for_next_stage(self, event: OutgoingEvent) -> OutgoingEvent:
        """Prepare *event*, the forwarded copy of the current event, for the next topic.

        Add the current event's reply address, and its route. Tables use the route to detect
        duplicates, and `Event` to name the topic before a `group_by`.
        """
        if event.topic.source or self.last_stage().own_tables is not None:
            headers = [*event.metadata.headers, self.route().header(self.group)]
            event = event._replace(metadata=event.metadata._replace(headers=headers))
        ask = self.asks.waiting.get(self.taken)
        if ask is None:
            return event
        return event.in_envelope(ask.correlation_id, ask.reply_to, ask.asked_group)

    def _is_dead_lettered(self, value: Any) -> bool:
        """Dead-letter a batch's first event if too many workers have failed to handle it."""
        member, batch, _ = self.position
        if not member.dead_letter_if_exhausted(batch, value):
            return False
        reason = f"{batch.attempts} workers received the event, and none of them handled it"
        self.asks.refuse(self.taken, reason)
        self.skip()
        # Acknowledge the dead-lettered event now, instead of together with the next event. If that
        # next event took so long that our lease expired, the broker would deliver both events
        # again.
        self._send()
        return True

    def begin(
        self,
        value: Any,
        taken: TakenBatch,
        index: int,
        listed: Sequence[Position] = (),
        *,
        was_sent: bool = True,
    ) -> EventAttempt:
        """Begin an attempt to handle the latest event read, or the events in *listed*.

        *was_sent* is False for internal messages, which get neither a tracing span nor a sender's
        context variables.
        """
        if self.tables is None:
            unit = EventAttempt(self.system, self.group, self.taken)
        else:
            unit = self.tables.new_unit(self, value, Position(taken.member, taken.batch, index))
        self.unit = unit
        if listed:
            unit.listed = listed
        if self._carrier.carries_all:
            has_one_sender = was_sent and not listed
            enter_values(taken.position(self.taken).carried if has_one_sender else {})
        tracer = self._carrier.tracer
        if tracer is not None and was_sent:
            unit.span = self._span(tracer, listed or [taken.position(self.taken)])
        return unit

    def begin_again(self, value: Any, listed: Sequence[Position] = ()) -> EventAttempt:
        """Start another attempt at handling the most recently read event.

        We first look up the event's batch, because we might have moved on to another batch.
        """
        taken = next(each for each in self._open if each.start < self.taken <= each.end)
        return self.begin(value, taken, taken.position(self.taken).in_batch, listed)

    def _span(self, tracer: Tracer, positions: Sequence[Position]) -> CurrentSpan:
        contexts: list[object] = []
        for _, batch, index in positions[-MAX_LINKS:]:
            carried = getattr(batch.messages[index], "carried", None)
            values = self.system.carrier.with_trace_from(batch.headers_of(index), carried)
            contexts.append(values[tracer.variable])
        _, batch, index = positions[-1]
        if len(positions) == 1:
            attributes = delivery_attributes(self.group, batch, index)
        else:
            attributes = batch_attributes(self.group, len(positions))
        return process_span(tracer, batch.topic, contexts, attributes)

    def skip(self) -> None:
        """Skip the current event. A sender that awaits a reply is told that it was filtered out."""
        self.asks.refuse(self.taken, "the agent filtered out the event")
        if self.unit is not None:
            self.unit.is_filtered = True
        elif not self.listed.items:
            # No earlier event is still pending, so mark the skipped event as handled right away.
            # (While `stream.batch` is collecting a list, that has to wait until the list is
            # handled.)
            self.commit()

    # --------------------------------------------------------- collecting events for `stream.batch`

    def collect_lists(self, size: int, within: float) -> None:
        """Deliver events in lists of up to *size* from now on, or singly if *size* is 0."""
        # Limit the list size to the broker's capacity. A longer list could never fill up, and the
        # senders would be blocked while we wait for it.
        self.listed.size = min(size, self.system.groups.broker.capacity)
        # Spend at most half of the lease period collecting a list. If our lease on the events
        # expired, the broker would give them to other workers.
        self.listed.within = min(within, self._lease / 2)

    def is_list_due(self) -> bool:
        """Return whether `stream.batch` should deliver its list now, although it is not full."""
        listed = self.listed
        if not listed.items:
            return False
        if listed.is_due or self.is_over:
            return True
        # Wait for at most `MAX_BATCH_SIZE` events while a partition is paused for a retry. During
        # the pause we fetch only one batch at a time from each partition, so a longer list could
        # not fill up.
        size = min(listed.size, MAX_BATCH_SIZE) if self._waiting.has_pauses else listed.size
        return len(listed.items) + self._waiting.count_events() >= size

    def flush_list(self) -> None:
        """Deliver the incomplete list of `stream.batch`, if the agent waits for more events."""
        if self.listed.items and self._waiter is not None and not self.listed.is_due:
            self.listed.is_due = True
            self.wake()

    def begin_list(self) -> list[Any]:
        """Begin an attempt to handle the events that `stream.batch` collected. Return them."""
        self.begin_again(self.listed.last, self.unhandled())
        return self.listed.end(is_due=bool(self._waiting.count_events()))

    # ------------------------------------------------------------ committing and acknowledging

    def commit(self) -> bool:
        """Apply the current event's effects, and mark all events read so far as handled.

        Senders that still await a reply are told that there will be none.

        Returns:
            False if nothing was committed, because the caller must await `finish()` first.
        """
        unit = self.unit
        if unit is not None:
            unit.commit()
            if not unit.is_over:
                return False
            self.unit = None
            self._outputs += unit.outputs
            for trace in unit.traced_sends:
                trace()
            if unit.span is not None:
                unit.span.end()
        if self.asks.waiting:
            for number in list(self.asks.waiting):
                self.asks.refuse(number, f"the agent sent no reply{self.asks.hint}")
        self.handled = self.taken
        if self._clock() >= self._acknowledge_at:
            self._send()
        return True

    def _send(self) -> None:
        """Acknowledge the handled events to the broker, together with their outputs."""
        self._acknowledge_at = self._clock() + _ACKNOWLEDGE_INTERVAL
        together = [taken for taken in self._open if taken.start < self.handled]
        if not together:
            return
        *earlier, current = together
        tables = self.own_tables
        outputs = self._outputs if tables is None else self._outputs + tables.outputs(together)
        self._outputs = []
        # Acknowledge the newest batch first. That one call covers the earlier batches too, and
        # atomically publishes the messages that all their events have sent. In the opposite order,
        # a crash could leave events acknowledged whose messages were never published.
        may_continue = current.acknowledge(self.handled, outputs)
        for taken in earlier:
            taken.acknowledge(taken.end)
            self._open.popleft()
        if may_continue:
            return
        # If part of the batch is still unhandled, we have lost the partition. Another group member
        # gets the rest of this batch, and all later batches.
        if self.handled < current.end:
            self._drop(current)
        else:
            self._open.popleft()

    # ------------------------------------------------------------ handling failed events

    def raise_failure(self) -> None:
        """Raise the fatal error of the agent's tables, if there is one."""
        if self.tables is not None:
            self.tables.raise_failure()

    def fail(self, error: Exception) -> bool:
        """Discard the effects of the unhandled events, and send *error* to their waiting senders.

        Return True if every one of these events had a sender that awaited a reply.
        """
        self._roll_back(error)
        everybody = len(self.asks.waiting) == self.taken - self.handled
        for number in list(self.asks.waiting):
            self.asks.refuse(number, error=error)
        return everybody

    def dead_letter(self, target: str, reason: Callable[[str], str]) -> None:
        """Dead-letter all unhandled events. *reason* turns an event's id into the explanation."""
        for position in self.unhandled():
            self.default_kind.dead_letter(position, target, reason)
        self.commit()
        self._send()

    def _roll_back(self, error: Exception | None = None) -> None:
        self.listed.end(is_due=bool(self._waiting.count_events()))
        self.later_items.clear()
        unit = self.unit
        self.unit = None
        if unit is not None:
            unit.roll_back()
            if unit.span is not None:
                unit.span.end(INTERRUPT if error is None else DEFECT, error)

    def rewind(self) -> bool:
        """Put the unhandled events back to be read again, unless we have lost their lease.

        Returns:
            False if the consumer has been told to stop.
        """
        self._roll_back()
        self.asks.waiting.clear()
        self._send()
        for taken in self._open:
            taken.set_aside(self.handled, self.one_by_one_until)
        self._waiting.put_back(self._open)
        self._open.clear()
        self._reading = None
        self.taken = self.one_by_one_until = self.handled
        if self.own_tables is not None:
            self.own_tables.on_redelivery(self.handled)
        for taken in self._waiting.first_batches().values():
            if not taken.renew():
                self._drop(taken)
        return not self.is_over

    def retry_after(self, seconds: float) -> None:
        """Put the unhandled events back, and pause the failed event's partition for *seconds*."""
        self.one_by_one_until = max(self.one_by_one_until, self.handled + 1)
        failed = next(taken for taken in self._open if taken.end > self.handled)
        self.rewind()
        if self._waiting.first_batches().get(failed.partition) is failed:
            self._waiting.pause(failed)
            here = self.topic.app._connected()
            here.run(f"pause of {self.group}", partial(self._pause, failed, seconds))

    async def _pause(self, failed: TakenBatch, seconds: float) -> None:
        def renew() -> bool:
            return self._waiting.is_paused_at(failed) and failed.renew()

        time = self.system.loop.time() + seconds
        self.retry_times.append(time)
        try:
            has_lease = await failed.member.pause(seconds, renew)
        finally:
            self.retry_times.remove(time)
        if not self._waiting.is_paused_at(failed):
            return
        if has_lease and failed.member.count_attempt(failed.batch, failed.skipped):
            self._waiting.resume(failed)
        else:
            self._drop(failed)
        self.wake()

    def unhandled(self) -> list[Position]:
        """Return the positions of the events that were read but are not yet handled."""
        return [
            taken.position(number)
            for taken in self._open
            for number in range(max(self.handled, taken.start) + 1, min(self.taken, taken.end) + 1)
        ]

    def attempts(self) -> FailedAttempts:
        """Return a new counter of failed attempts for the first unhandled event."""
        for position in self.unhandled()[:1]:
            return self.member.attempts(position.batch.attempts if position.in_batch == 0 else 0)
        return self.member.attempts(0)

    # ------------------------------------------------------------ shutdown

    def end(self) -> None:
        """Make the agent's loop end once it has finished its current event."""
        self.is_over = True
        for member in self._members:
            member.end()
        self.wake()

    def leave(self) -> None:
        """Leave the group. Other members get the events that were not handled."""
        if self not in self.system.groups.readers:
            return
        self.end()
        self.app_system.on_consumer_idle()
        is_tried = self._has_made_an_attempt()
        self._roll_back()
        self._send()
        self.system.groups.remove_reader(self)
        for member in self._members:
            member.leave(is_tried=is_tried)
        if self.own_tables is not None:
            self.own_tables.close()
        for other in (*self.previous, self.next):
            if other is not None:
                other.leave()

    def _has_made_an_attempt(self) -> bool:
        """Return whether leaving the group now should count as a failed attempt for an event.

        It counts if the agent is in the middle of an event, or is waiting to retry a failed event.
        That event may be the reason why the agent is leaving.
        """
        if self.next is not None or (self.tables is not None and self.tables.failure is not None):
            return False
        return self.unit is not None or self._waiting.has_pauses


@final
class _PlainEvents:
    """The default message handler, which turns each event into one item of the agent's loop."""

    def take(self, consumer: EventConsumer, reading: TakenBatch, index: int) -> Any:
        value = consumer.decoder.decode(reading.member, reading.batch, index, consumer.taken)
        if not consumer.should_handle(value, reading, index):
            return SKIPPED
        if consumer.listed.size:
            consumer.listed.last = value
        else:
            consumer.begin(value, reading, index)
        return value

    def dead_letter(self, position: Position, target: str, reason: Callable[[str], str]) -> None:
        position.dead_letter(position.message, target, reason(position.id))


# ------------------------------------------------------------ lists


@final
@dataclass(eq=False, repr=False)
class EventList:
    """The list that `stream.batch` is currently collecting.

    Attributes:
        wake: Called when the list's time is up.
        size: The length of a full list, or 0 if the agent does not use `stream.batch`.
        within: How many seconds after its first item an incomplete list is delivered.
        last: The value of the most recent event, before steps such as `map` were applied.
        is_due: Whether the list should be delivered even if it is not full.
    """

    loop: AbstractEventLoop
    wake: Callable[[], None]
    items: list[Any] = field(default_factory=list[Any])
    size: int = 0
    within: float = 0
    last: Any = None
    is_due: bool = False
    _timer: TimerHandle | None = None

    def add(self, item: Any) -> bool:
        """Add an item; return whether the list is full."""
        if not self.items:
            self._timer = self.loop.call_later(self.within, self._flush)
        self.items.append(item)
        return len(self.items) == self.size

    def _flush(self) -> None:
        self.is_due = True
        self.wake()

    def end(self, *, is_due: bool) -> list[Any]:
        """Return the collected items, and start a new, empty list."""
        if self._timer is not None:
            self._timer.cancel()
        items = self.items
        self.items = []
        self.is_due = is_due
        return items
