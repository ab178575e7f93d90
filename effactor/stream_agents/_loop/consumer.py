"""`EventConsumer`: receives the events of topics for one loop, and tracks which are handled.

A consumer is a member of a consumer group in each of its topics. It numbers the events from 1 as it
takes them from their batches. Two counters say where it is: `handled <= taken`. The events between
them are its one `unit`, or the list that is being collected. `AgentLoop` says when a unit counts.

What holds at all times:

- Events are acknowledged in order, and only up to `handled`. So after a crash, or when a lease
  ends, every other event comes again: delivery is at least once.
- What comes of an event is kept with its attempt. Its changes of tables count when it is handled.
  Their changelog entries, and what it publishes, go to the broker in the same call as its
  acknowledgement: both, or neither. After a failure, all of this is forgotten.
- An ask gets one reply: a value, an error, or the reason why there is none (`OpenAsks`). A reply is
  sent at once, not with the acknowledgement, so an event that comes again may be replied to again.
- After a failure `taken` goes back to `handled`, and the function is called anew (`Attempts`).
  Events whose senders all got the error do not come again.
- The pause before the next attempt holds up only the event's own partition. The member keeps its
  lease, and takes no further batches of it.
- A list of `stream.batch` is handled like one event. A broker acknowledges atomically only within a
  partition, so a list has events of one partition. While it is collected, batches of others wait.
  They count towards its size, and their own lists follow without a wait.
- An event of a join has an item for each of its pairs. It is not handled before the last one.
- What is handled is acknowledged before the next batch is opened. So all that waits for an
  acknowledgement is of one lease.
- When a lease has ended, its batches are dropped, and the broker refuses what their events made.

What was rejected:

- An acknowledgement for each event: with a server it costs a call each. They are sent at the end of
  a batch, when the loop waits, or with the first event that is handled after `_QUICK` seconds.
- Publishing at once what an event yields: an event that comes again would publish it twice.
- Lists that mix partitions: nothing tells which change belongs to which event, so a crash between
  two acknowledgements would lose changes, or repeat them.
- Building on the runtime's `GroupSource`, which also counts the messages of batches. It reads one
  topic, never goes back, and acknowledges at once and without outputs. Nearly each of its methods
  would need a hook that only this class uses.
"""

from __future__ import annotations

from collections import deque
from functools import partial
from typing import TYPE_CHECKING, Any, Final, final

from effactor.stream_agents._loop.lists import EventList
from effactor.stream_agents._loop.routes import Route, path_of
from effactor.stream_agents._loop.waiting import WaitingBatches
from effactor.stream_agents._records.batches import MemberPartition, Position, TakenBatch
from effactor.stream_agents._records.decoding import SKIPPED
from effactor.stream_agents._records.handling import EventAttempt
from effactor.stream_agents._records.replies import OpenAsks
from effactor.topics._broker import Resent
from effactor.topics._consumer_group import MAX_BATCH_SIZE
from effactor.topics._topic import Subscription
from effactor_interpreters.fibers.context_variables import enter_values
from effactor_interpreters.fibers.outcomes import DEFECT, INTERRUPT
from effactor_interpreters.fibers.topic_spans import MAX_LINKS, of_batch, of_delivery, process_span

if TYPE_CHECKING:
    from asyncio import Future
    from collections.abc import Callable, Mapping, Sequence

    from effactor.stream_agents._loop.extensions import AgentTables, EventKind, UsualKind
    from effactor.stream_agents._records.outgoing import OutgoingEvent
    from effactor.stream_agents._records.topics import AppTopic
    from effactor.topics._broker import Batch, Output
    from effactor_interpreters.fibers.spans import CurrentSpan, Tracer
    from effactor_interpreters.runtime.interface.consumer_groups import (
        ConsumerMember,
        FailedAttempts,
    )
    from effactor_interpreters.runtime.interface.services import Services


NOTHING: Final = object()
"""What `take` returns if no event can be taken now."""

_QUICK: Final = 0.1
"""Seconds after which what has been handled is acknowledged, before the end of a batch."""


@final
class EventConsumer:
    """The events of an `AppTopic`, taken as a member of a consumer group.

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
        """Join the group."""
        self.topic: Final = topic
        self.group: Final = group
        self.concurrency: Final = concurrency
        self.rules: Final = rules
        self.system: Final[Services] = topic.app.connected().system
        self.tables: AgentTables | None = None  # of its agent, which all its consumers share
        self.usual_kind: UsualKind = _PlainEvents()
        self.other_kinds: Final[dict[type[Any], EventKind]] = {}  # by the class of the message
        self._clock = self.system.clock
        self._lease = topic.app.lease

        # The stages of `group_by` and `through`, and of a join.
        self.next: EventConsumer | None = None  # which takes what is sent on from here
        self.previous: Final[list[EventConsumer]] = []  # which send events on to this one

        # Taking events.
        self.taken: int = 0  # how many events have been taken
        self.unit: EventAttempt | None = None  # what the function has, until it counts or fails
        self.later_items: Final[deque[Callable[[], Any]]] = deque()  # of the unit, as its pairs
        self.asks: Final[OpenAsks] = OpenAsks(topic.send_reply)
        self.decoder: Final = topic.decoder(self.system, self.asks)
        self.listed: Final = EventList(self.system.loop, self.wake)
        self._carrier = self.system.carrier
        self._waiting = WaitingBatches()
        self._open: deque[TakenBatch] = deque()  # those with numbers, until they are acknowledged
        self._reading: TakenBatch | None = None
        self._reading_tables: AgentTables | None = None  # which count the events of that batch
        self._waiter: Future[None] | None = None

        # Handling and acknowledging them.
        self.handled: int = 0  # how many events have been handled
        self._outputs: list[Output] = []  # what they publish with the next acknowledgement
        self._due = 0.0  # when to acknowledge what has been handled
        self._since = 0.0  # when the event began that is handled

        # Failures, and the end.
        self.singly: int = 0  # up to this number, events have failed together, and now come alone
        self.broken: Exception | None = None  # the last error of the broker
        self.is_over: bool = False

        wanted = [Subscription(it, group, lease=self._lease, **rules) for it in topic.parts]
        self.system.groups.add_reader(self)
        shared = concurrency > topic.parts[0].partitions  # else each gets partitions of its own
        self._members = [self.system.groups.join(each, self.wake, shared=shared) for each in wanted]
        self.member: Final[ConsumerMember] = self._members[0]  # that of its first topic
        if topic.app.connected().is_stopping:  # the app may have ended the others already
            self.end()

    def send_on_to(self, following: EventConsumer) -> None:
        """Make another consumer the next stage, which gets the kinds and tables of the agent."""
        self.next = following
        following.previous.append(self)
        following.other_kinds.update(self.other_kinds)
        if self.tables is not None:
            following.tables = self.tables
            self.tables.move_to(following)

    def stages(self) -> list[EventConsumer]:
        """List the consumers through which events come to this one, in order; it is the last."""
        return [*(stage for before in self.previous for stage in before.stages()), self]

    def last_stage(self) -> EventConsumer:
        """Return the consumer at which the events of this one arrive in the end."""
        return self if self.next is None else self.next.last_stage()

    @property
    def own_tables(self) -> AgentTables | None:
        """The tables that are partitioned like its topic, or None."""
        tables = self.tables
        return tables if tables is not None and tables.are_of(self) else None

    # ------------------------------------------------------------ taking batches

    def wait(self) -> Future[None]:
        """Return what is done when `take` may find something."""
        self._waiter = self.system.loop.create_future()
        return self._waiter

    def wake(self) -> None:
        """Let the loop that waits for events look again."""
        waiter = self._waiter
        self._waiter = None
        if waiter is not None and not waiter.done():
            waiter.set_result(None)

    def _next_batch(self) -> TakenBatch | None:
        """Acknowledge what has been handled, and begin to read the next batch, if there is one."""
        self._send()
        reading = self._reading = None if self.is_over else self._open_next()
        self._reading_tables = self.own_tables
        return reading

    def _open_next(self) -> TakenBatch | None:
        """Give numbers to the events of the next batch, if there is one that can be read."""
        tables = self.own_tables
        while tables is None or tables.are_ready():
            for taken in self._waiting.firsts().values():
                if self._can_read(taken):
                    self._waiting.remove(taken)
                    taken.open(self.taken)
                    self._open.append(taken)
                    if taken.suspects:
                        self.singly = taken.start + taken.suspects
                    self._since = self._clock()
                    return taken
            if self.is_list_due() or not self._take():
                break
        return None

    def _can_read(self, taken: TakenBatch) -> bool:
        """Tell whether the first waiting batch of a partition can be read. It may be dropped."""
        if self._waiting.is_paused(taken):
            return False
        if not self.has_tables_for(taken.batch):
            # To renew a later batch would acknowledge those before it.
            is_first = not any(other.partition == taken.partition for other in self._open)
            if is_first and not taken.renew():
                self._drop(taken)
            return False
        return not self.listed.items or taken.shares_lease(self._open[-1])

    def has_tables_for(self, batch: Batch) -> bool:
        """Tell whether its tables, if it has any, are valid for the events of a batch."""
        tables = self.own_tables
        return tables is None or tables.serve(batch)

    def _take(self) -> bool:
        """Get a batch from the broker, and let it wait; return whether there was one."""
        ahead = not self._waiting.has_pauses
        for turn, member in enumerate(self._members, 1):
            try:
                batch = member.take(ahead=ahead)
            except Exception as error:
                self.broken = error
                raise
            if batch is not None:
                self._members = self._members[turn:] + self._members[:turn]
                self._add(TakenBatch(member, batch))
                return True
        return False

    def _add(self, taken: TakenBatch) -> None:
        for other in (*self._open, *self._waiting.firsts().values()):
            if other.partition == taken.partition and not other.shares_lease(taken):
                self._drop(other)  # a new lease shows that the former one has ended
        self._waiting.add(taken)

    def has_batch_of(self, partition: MemberPartition) -> bool:
        """Tell whether a batch of a partition is open, or waits."""
        is_open = any(taken.partition == partition for taken in self._open)
        return is_open or partition in self._waiting.firsts()

    def add_own_batch(self, batch: TakenBatch) -> None:
        """Let a batch that no broker has made wait for its turn."""
        self._waiting.add(batch)
        self.wake()

    def _drop(self, lost: TakenBatch) -> None:
        """Forget the batches of a lease that has ended. The broker hands their events out again."""
        self._waiting.remove_lease(lost)
        dropped = [taken for taken in self._open if taken.shares_lease(lost)]
        if self.tables is not None:
            self.tables.forget()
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
        """Return the next item; `SKIPPED` if the function is not to get it; or `NOTHING`.

        Unless a list is collected, the event is the `unit` now. That may also be so if it is
        skipped, as a tick is.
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
        return self.other_kinds.get(type(message), self.usual_kind).take(self, reading, index)

    def admits(self, value: Any, reading: TakenBatch, index: int) -> bool:
        """Tell whether the event that was taken last is to be handled. If not, it is left out."""
        tables = self._reading_tables
        if value is SKIPPED or (tables is not None and tables.is_replayed(reading, index)):
            self.skip()
            return False
        return not (index == 0 and reading.batch.attempts and self._is_dead_lettered(value))

    def end_list_first(self) -> object:
        """Take the last event again after the list, because it is a unit of its own."""
        self.taken -= 1
        self.listed.is_due = True
        return NOTHING

    @property
    def position(self) -> Position:
        """Where the event is that was taken last."""
        assert self._reading is not None
        return self._reading.position(self.taken)

    def route(self) -> Route:
        """Return the way of the event that was taken last."""
        _, batch, index = position = self.position
        step = Route(path_of(batch), (batch.offset_of(index),))
        if not self.previous:
            return step
        before = Route.in_headers(batch.headers_of(index), self.group)
        if before is None:
            return step
        if type(position.message) is Resent:  # its old offsets are no sign of a replay
            before = Route(before.path, ())
        return before.then(step)

    def sent_on(self, event: OutgoingEvent) -> OutgoingEvent:
        """Return an event as the next stage needs it, in place of the one that was taken last.

        It has that one's ask, and its route if tables are to notice a replay.
        """
        if self.last_stage().own_tables is not None:
            headers = [*event.metadata.headers, self.route().header(self.group)]
            event = event._replace(metadata=event.metadata._replace(headers=headers))
        ask = self.asks.waiting.get(self.taken)
        return event if ask is None else event.in_envelope(ask.correlation_id, ask.reply_to)

    def _is_dead_lettered(self, value: Any) -> bool:
        """Make a dead letter of the first event of a batch if too many members have left it."""
        member, batch, _ = self.position
        if not member.is_dead_lettered(batch, value):
            return False
        reason = f"{batch.attempts} workers received the event, and none of them handled it"
        self.asks.refuse(self.taken, reason)
        self.skip()
        # The next event may take longer than the lease, and this one come again.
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
        """Make the unit of the event that was taken last, or of a list that ends with it.

        An event that was not sent, such as a tick, has no span and no context variables.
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
        """Do so some time after the event was taken, when its batch may no longer be read."""
        taken = next(each for each in self._open if each.start < self.taken <= each.end)
        return self.begin(value, taken, taken.position(self.taken).in_batch, listed)

    def _span(self, tracer: Tracer, positions: Sequence[Position]) -> CurrentSpan:
        contexts: list[object] = []
        for _, batch, index in positions[-MAX_LINKS:]:
            carried = getattr(batch.messages[index], "carried", None)
            values = self.system.carrier.continued(batch.headers_of(index), carried)
            contexts.append(values[tracer.variable])
        _, batch, index = positions[-1]
        if len(positions) == 1:
            attributes = of_delivery(self.group, batch, index)
        else:
            attributes = of_batch(self.group, len(positions))
        return process_span(tracer, batch.topic, contexts, attributes)

    def skip(self) -> None:
        """Leave out the last event. Its sender gets no reply."""
        self.asks.refuse(self.taken, "the agent filtered out the event")
        if self.unit is not None:
            self.unit.is_filtered = True
        elif not self.listed.items:  # or else it counts with that
            self.count()

    # ------------------------------------------------------------ lists

    def collect_lists(self, size: int, within: float) -> None:
        """Let its units be lists of this *size*; for 0, single events."""
        self.listed.size = min(size, self.system.groups.broker.capacity)  # or senders would wait
        self.listed.within = min(within, self._lease / 2)  # or other workers would get the events

    def is_list_due(self) -> bool:
        """Tell whether the list is to be handled although it is not full."""
        listed = self.listed
        if not listed.items:
            return False
        if listed.is_due or self.is_over:
            return True
        # During a pause, no partition gets a second batch before its first one is acknowledged.
        size = min(listed.size, MAX_BATCH_SIZE) if self._waiting.has_pauses else listed.size
        return len(listed.items) + self._waiting.count_events() >= size

    def begin_list(self) -> list[Any]:
        """Make the unit of the list, and return its items."""
        self.begin_again(self.listed.last, self.unhandled())
        return self.listed.end(is_due=bool(self._waiting.count_events()))

    # ------------------------------------------------------------ what has been handled

    def count(self) -> bool:
        """Let all that was taken be handled, and its unit take effect.

        Senders without a reply get none.

        Returns:
            False if the unit must be finished first. Nothing has counted then.
        """
        unit = self.unit
        if unit is not None:
            unit.count()
            if not unit.is_over:
                return False
            self.unit = None
            self._outputs += unit.outputs
            if unit.span is not None:
                unit.span.end()
        if self.asks.waiting:
            for number in list(self.asks.waiting):
                self.asks.refuse(number, f"the agent sent no reply{self.asks.hint}")
        self.handled = self.taken
        now = self._clock()
        if now > self._since + self._lease:
            text = "%s: an event took %.0f s, but other workers receive it again after %g s; %s"
            advice = "increase App(lease=...)"
            self.system.log.warning(text, self.group, now - self._since, self._lease, advice)
        self._since = now
        if now >= self._due:
            self._send()
        return True

    def _send(self) -> None:
        """Let the broker know what has been handled, and have what came of it."""
        self._due = self._clock() + _QUICK
        together = [taken for taken in self._open if taken.start < self.handled]
        if not together:
            return
        *earlier, current = together
        tables = self.own_tables
        outputs = self._outputs if tables is None else self._outputs + tables.outputs(together)
        self._outputs = []
        # The last one first: those before it must not be acknowledged without the outputs.
        may_continue = current.acknowledge(self.handled, outputs)
        for taken in earlier:
            taken.acknowledge(taken.end)
            self._open.popleft()
        if may_continue:
            return
        if self.handled < current.end:  # another member gets the others, and all that follow them
            self._drop(current)
        else:
            self._open.popleft()

    # ------------------------------------------------------------ failures

    def raise_failure(self) -> None:
        """Raise the error with which the agent must end because of its tables, if there is one."""
        if self.tables is not None:
            self.tables.raise_failure()

    def fail(self, error: Exception) -> bool:
        """Forget and fail the events that are not handled; return whether all were asks."""
        self._forget(error)
        everybody = len(self.asks.waiting) == self.taken - self.handled
        for number in list(self.asks.waiting):
            self.asks.refuse(number, error=error)
        return everybody

    def dead_letter(self, target: str, reason: Callable[[str], str]) -> None:
        """Make dead letters of the events that have failed; *reason* gets the id of each."""
        for position in self.unhandled():
            self.usual_kind.dead_letter(position, target, reason)
        self.count()
        self._send()

    def _forget(self, error: Exception | None = None) -> None:
        self.listed.end(is_due=bool(self._waiting.count_events()))
        self.later_items.clear()
        unit = self.unit
        self.unit = None
        if unit is not None:
            unit.forget()
            if unit.span is not None:
                unit.span.end(INTERRUPT if error is None else DEFECT, error)

    def go_back(self) -> bool:
        """Take the events again that have not been handled, unless another member has them now.

        Returns:
            Whether the consumer continues.
        """
        self._forget()
        self.asks.waiting.clear()
        self._send()
        for taken in self._open:
            taken.set_aside(self.handled, self.singly)
        self._waiting.put_back(self._open)
        self._open.clear()
        self._reading = None
        self.taken = self.singly = self.handled
        if self.own_tables is not None:
            self.own_tables.forget(self.handled)
        for taken in self._waiting.firsts().values():
            if not taken.renew():
                self._drop(taken)
        return not self.is_over

    def retry_after(self, seconds: float) -> None:
        """Go back, and pause the partition of the first event that is not handled."""
        self.singly = max(self.singly, self.handled + 1)
        failed = next(taken for taken in self._open if taken.end > self.handled)
        self.go_back()
        if self._waiting.firsts().get(failed.partition) is failed:
            self._waiting.pause(failed)
            here = self.topic.app.connected()
            here.run(f"pause of {self.group}", partial(self._pause, failed, seconds))

    async def _pause(self, failed: TakenBatch, seconds: float) -> None:
        def renew() -> bool:
            return self._waiting.is_paused_at(failed) and failed.renew()

        has_lease = await failed.member.pause(seconds, renew)
        if not self._waiting.is_paused_at(failed):
            return
        if has_lease and failed.member.count_attempt(failed.batch, failed.skipped):
            self._waiting.resume(failed)
        else:
            self._drop(failed)
        self.wake()

    def unhandled(self) -> list[Position]:
        """List the events that were taken and not handled."""
        return [
            taken.position(number)
            for taken in self._open
            for number in range(max(self.handled, taken.start) + 1, min(self.taken, taken.end) + 1)
        ]

    def attempts(self) -> FailedAttempts:
        """Begin to count the attempts of the first event that is not handled."""
        for position in self.unhandled()[:1]:
            return self.member.attempts(position.batch.attempts if position.in_batch == 0 else 0)
        return self.member.attempts(0)

    # ------------------------------------------------------------ the end

    def end(self) -> None:
        """Let the loop over the events end, after its unit."""
        self.is_over = True
        for member in self._members:
            member.end()
        self.wake()

    def leave(self) -> None:
        """Leave the group. Other members get the events that were not handled."""
        if self not in self.system.groups.readers:
            return
        self.end()
        is_tried = self._has_made_an_attempt()
        self._forget()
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
        """Tell whether an event that the next member gets may be the reason why this one leaves."""
        if self.next is not None or (self.tables is not None and self.tables.failure is not None):
            return False
        return self.unit is not None or self._waiting.has_pauses


@final
class _PlainEvents:
    """The `UsualKind` of most consumers: each event is one item."""

    def take(self, consumer: EventConsumer, reading: TakenBatch, index: int) -> Any:
        value = consumer.decoder.decode(reading.member, reading.batch, index, consumer.taken)
        if not consumer.admits(value, reading, index):
            return SKIPPED
        if consumer.listed.size:
            consumer.listed.last = value
        else:
            consumer.begin(value, reading, index)
        return value

    def dead_letter(self, position: Position, target: str, reason: Callable[[str], str]) -> None:
        position.dead_letter(position.message, target, reason(position.id))
