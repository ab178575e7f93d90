"""`EventConsumer`: receives the events of topics for one loop, and tracks which are handled.

A consumer is a member of a consumer group in each of its topics. It numbers the events from 1 as it
takes them from their batches. Two counters say where it is: `handled <= taken`. The events between
them are with the agent's function: one in a plain loop, several after a step such as a window.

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
- When a lease has ended, its batches are dropped. Those of their events that the function already
  has take no effect.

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
from typing import TYPE_CHECKING, Any, Final, cast, final
from uuid import uuid4

from effactor.stream_agents._batches import MemberPartition, Position, TakenBatch
from effactor.stream_agents._changes import ChangelogWrite, Changes
from effactor.stream_agents._decoding import SKIPPED, EventDecoder
from effactor.stream_agents._handling import EventAttempt, agents_event
from effactor.stream_agents._lists import EventList
from effactor.stream_agents._loops import Loop
from effactor.stream_agents._replies import OpenAsks
from effactor.stream_agents._routes import Route, path_of
from effactor.stream_agents._ticks import TICK, TickMember
from effactor.stream_agents._waiting import WaitingBatches
from effactor.stream_agents._window_dead_letters import ClosedWindow
from effactor.topics._consumer_group import MAX_BATCH_SIZE
from effactor.topics._topic import Subscription
from effactor_interpreters.fibers.context_variables import enter_values
from effactor_interpreters.fibers.outcomes import DEFECT, INTERRUPT
from effactor_interpreters.fibers.topic_spans import MAX_LINKS, of_batch, of_delivery, process_span

if TYPE_CHECKING:
    from asyncio import Future
    from collections.abc import Awaitable, Callable, Iterator, Mapping

    from effactor.stream_agents._assignment import AssignedTables
    from effactor.stream_agents._joins import DurableJoin, MakePair
    from effactor.stream_agents._topics import AppTopic
    from effactor.topics._broker import Batch, Output
    from effactor_interpreters.fibers.spans import CurrentSpan, Tracer
    from effactor_interpreters.runtime.interface.consumer_groups import (
        ConsumerMember,
        FailedAttempts,
    )


_QUICK: Final = 0.1
"""Seconds after which what has been handled is acknowledged, before the end of a batch."""


@final
class EventConsumer:
    """The events of an `AppTopic`, taken as a member of a consumer group.

    Args:
        group: Name of the group; None for one of its own, which ends with it.
        kept: Whether it outlives the loops over it, because their code may fail and continue.
        rules: The options `max_attempts` and `pause` of a `Subscription`.
    """

    def __init__(
        self,
        topic: AppTopic[Any],
        group: str | None,
        concurrency: int = 1,
        *,
        kept: bool = False,
        rules: Mapping[str, Any] = {},
    ) -> None:
        """Join the group."""
        self.topic: Final = topic
        self.group: Final = group or f"{topic.app.id}-{uuid4().hex}"
        self.shared: Final = group  # None if the group is temporary
        self.concurrency: Final = concurrency
        self.rules: Final = rules
        self.is_kept: bool = kept
        self.system: Final = topic.app.connected().system
        self.tables: AssignedTables | None = None  # of its agent, which all its consumers share
        self._clock = self.system.clock
        self._lease = topic.app.lease

        # The stages of `group_by` and `through`, and the topics that an agent merges with `&`.
        self.next: EventConsumer | None = None  # which takes what is sent on from here
        self.previous: Final[list[EventConsumer]] = []  # which send events on to this one
        self.merged: Final[dict[object, EventConsumer]] = {}
        self.join: DurableJoin | None = None  # whose repartition topic it reads

        # Taking events.
        self.taken: int = 0  # how many events have been taken
        self.pairs_taken: int = 0  # how many items a join has made of them
        self.event: EventAttempt | None = None  # the one that was taken last
        self.decoder: Final = EventDecoder(self)
        self.loop: Loop = Loop()  # the present one; the steps of earlier ones take nothing more
        self.listed: Final = EventList(self.system.loop, self.wake)
        self._pairs: deque[MakePair] = deque()  # those of that event which the loop has not got
        self._waiting = WaitingBatches()
        self._open: deque[TakenBatch] = deque()  # those with numbers, until they are acknowledged
        self._reading: TakenBatch | None = None
        self._path = ""  # that of the last event, if it may change tables
        self._waiter: Future[Iterator[Any] | None] | None = None

        # Handling and acknowledging them.
        self.handled: int = 0  # how many events have been handled
        self.asks: Final[OpenAsks] = OpenAsks(topic)
        self.unfinished: Final[deque[EventAttempt]] = deque()  # those that are not handled
        self._unsent: deque[EventAttempt] = deque()  # handled ones with something to publish
        self._finishing = 0  # how many events are handled once the first of them is finished
        self._due = 0.0  # when to acknowledge what has been handled
        self._since = 0.0  # when the event began that is handled

        # Failures, and the end.
        self.singly: int = 0  # up to this number, events have failed together, and now come alone
        self.broken: Exception | None = None  # the last error of the broker
        self.is_over: bool = False
        self._is_ending = False

        wanted = [Subscription(it, self.group, lease=self._lease, **rules) for it in topic.parts]
        self.system.groups.add_reader(self)
        shared = concurrency > topic.parts[0].partitions  # else each gets partitions of its own
        self._members = [
            self.system.groups.join(each, self.wake, temporary=group is None, shared=shared)
            for each in wanted
        ]
        self.member: Final[ConsumerMember] = self._members[0]  # that of its first topic
        if kept and topic.app.connected().is_stopping:  # the app may have ended the others already
            self.end()

    def send_on_to(self, following: EventConsumer) -> None:
        """Make another consumer the next stage, which gets the tables of the agent."""
        self.next = following
        self.is_kept = True
        following.previous.append(self)
        if self.tables is not None:
            following.tables = self.tables
            self.tables.move_to(following)

    def stages(self) -> list[EventConsumer]:
        """List the consumers through which events come to this one, in order; it is the last."""
        return [*(stage for before in self.previous for stage in before.stages()), self]

    def with_merged(self) -> list[EventConsumer]:
        """List it and the consumers of the topics that its agent merges with it."""
        return [self, *self.merged.values()]

    def last_stage(self) -> EventConsumer:
        """Return the consumer at which the events of this one arrive in the end."""
        return self if self.next is None else self.next.last_stage()

    @property
    def own_tables(self) -> AssignedTables | None:
        """The tables that are partitioned like its topic, or None."""
        tables = self.tables
        if tables is None or tables.consumer is not self or not tables.definitions:
            return None
        return tables

    # ------------------------------------------------------------ taking batches

    def pull(self) -> Iterator[Any] | Awaitable[Iterator[Any] | None] | None:
        """Return an iterator of the events that are there, or wait for some; None at the end."""
        if self._finishing:
            return self.finish()
        if self._has_more() or self._is_list_due():
            return self._events_there()
        if self._is_ending:
            return None
        if self._waiter is not None and not self._waiter.done():
            what = f"a stream of {self.topic.name!r} must have only one consumer"
            raise RuntimeError(f"{what}, but another task already waits for its events")
        self._waiter = self.system.loop.create_future()
        return self._waiter

    def wake(self) -> None:
        """Let the loop that waits for events look again."""
        waiter = self._waiter
        self._waiter = None
        if waiter is not None and not waiter.done():
            waiter.set_result(self._events_there())  # which may be empty: then it pulls again

    def _has_more(self) -> bool:
        if self._pairs:
            return True
        if self._reading is None or self.taken >= self._reading.end:
            self.acknowledge(self.handled, at_once=True)
            self._reading = None if self.is_over else self._open_next()
        return self._reading is not None and not self.is_over

    def _open_next(self) -> TakenBatch | None:
        """Give numbers to the events of the next batch, if there is one that can be read."""
        tables = self.own_tables
        while tables is None or tables.are_ready():
            if self.join is not None:
                self.join.add_ticks()
            for taken in self._waiting.firsts().values():
                if self._can_read(taken):
                    self._waiting.remove(taken)
                    taken.open(self.taken)
                    self._open.append(taken)
                    # Behind an event that is no suspect, steps would read past these ones.
                    if taken.suspects and (self.handled == self.taken or self.taken <= self.singly):
                        self.singly = taken.start + taken.suspects
                    self._since = self._clock()
                    return taken
            if self._is_list_due() or not self._take():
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
        pauses = bool(self.shared) and not self.is_kept
        for turn, member in enumerate(self._members, 1):
            try:
                batch = member.take(ahead=ahead, pauses=pauses)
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

    def add_tick(self, tick: TakenBatch) -> None:
        """Let a tick wait for its turn."""
        self._waiting.add(tick)
        self.wake()

    def _drop(self, lost: TakenBatch) -> None:
        """Forget the batches of a lease that has ended. The broker hands their events out again."""
        self._waiting.remove_lease(lost)
        dropped = [taken for taken in self._open if taken.shares_lease(lost)]
        if self.tables is not None:
            self.tables.offsets.forget()
        if self.listed.items and self._open[-1] in dropped:
            self._drop_list()
        for taken in dropped:
            self._open.remove(taken)
            if taken is self._reading:
                self._reading = None
                self._pairs.clear()
            for event in self.unfinished:
                event.is_void |= taken.start < event.number <= taken.end

    def _drop_list(self) -> None:
        """Forget the list. Its numbers stay used: a later step may acknowledge earlier lists."""
        self.listed.end(is_due=bool(self._waiting.count_events()))
        for number in range(self.before_list() + 1, self.taken + 1):
            self.asks.waiting.pop(number, None)
        if not self.unfinished:
            self.handled = self.taken
        self.wake()

    # ------------------------------------------------------------ taking events

    def _events_there(self) -> Iterator[Any]:
        if self._finishing or not self._has_more():
            return
        reading = self._reading
        assert reading is not None
        yield from self._pairs_there()
        tables = self.own_tables
        if isinstance(reading.member, TickMember):
            tables = None  # its events have no offsets that could come again
        while self.taken < reading.end and self._reading is reading:
            if self._finishing or self.is_over:
                return
            self.taken += 1
            index = reading.skipped + self.taken - reading.start - 1
            value = self.decoder.decode(reading, index)
            if value is TICK:
                self._begin_tick()
                self.skip()
            elif value is SKIPPED or (tables and self._is_replayed(tables, reading, index)):
                self.skip()
            elif index == 0 and reading.batch.attempts and self._is_dead_lettered(value):
                pass
            elif type(value) is ClosedWindow:
                self._report_again(value)
            elif self.join is not None:
                self._begin_pairs(self.join, value)
                yield from self._pairs_there()
            elif self.listed.size:
                self.listed.last = value
                yield value
            else:
                self._begin(value)
                yield value

    def _begin_pairs(self, join: DurableJoin, value: Any) -> None:
        self._begin(value)
        self._pairs.extend(join.pairs_of(cast("Changes", self.event)))
        if not self._pairs:
            self.asks.refuse(self.taken, "the event has no partner so far")
            self.acknowledge(self.taken)

    def _pairs_there(self) -> Iterator[Any]:
        while self._pairs:
            cast("EventAttempt", self.event).enter()  # another task may have got the pair before
            make_pair = self._pairs[0]  # which stays if it raises
            pair = make_pair()
            self._pairs.popleft()
            self.pairs_taken += 1
            yield pair

    @property
    def carries_variables(self) -> bool:
        """Whether its loop gets the context variables of each event's sender.

        Only that of an agent does. Other code must still have its own values after a `break`.
        """
        return self.is_kept and self.system.carrier.carries_all

    @property
    def read(self) -> int:
        """How many events the loop has got with all their items."""
        return self.taken - 1 if self._pairs else self.taken

    @property
    def position(self) -> Position:
        """Where the event is that was taken last."""
        assert self._reading is not None
        return self._reading.position(self.taken)

    def untake(self) -> None:
        """Take the last event back before the function gets it, so that nothing acknowledges it."""
        self.asks.waiting.pop(self.taken, None)
        self.taken -= 1

    def _is_replayed(self, tables: AssignedTables, reading: TakenBatch, index: int) -> bool:
        """Tell whether the tables have counted the last event. If they have, it may raise."""
        if not self.previous and reading.first_new is not None and index >= reading.first_new:
            return False  # there is only one path, and on it the offsets grow
        route = self.decoder.route()
        self._path = route.path
        try:
            is_new = tables.is_new(self.taken, route.known_part(), reading.batch)
        except RuntimeError:
            self.untake()
            raise
        if is_new:
            reading.first_new = index
        return not is_new

    def _is_dead_lettered(self, value: Any) -> bool:
        """Make a dead letter of the first event of a batch if too many members have left it."""
        member, batch, _ = self.position
        if not member.is_dead_lettered(batch, value):
            return False
        reason = f"{batch.attempts} workers received the event, and none of them handled it"
        self.asks.refuse(self.taken, reason)
        self.skip()
        # The next event may take longer than the lease, and this one come again.
        self.acknowledge(self.handled, at_once=True)
        return True

    def _begin(self, value: Any, listed: list[Position] | None = None) -> None:
        """Let this task handle the event that was taken last, or a list of events."""
        outer = None if self.is_kept else agents_event()
        event = EventAttempt() if self.tables is None else self._changes(self.tables, value, listed)
        event.consumer = self
        event.number = self.taken
        event.outer = outer
        if listed:
            event.is_list = len(listed) > 1
        if self.carries_variables:
            # A list has events of several senders, and a tick has no sender.
            event.carried = {} if listed or value is TICK else self.position.carried
            enter_values(event.carried)
        tracer = self.system.carrier.tracer
        if tracer is not None and value is not TICK:
            event.span = self._span(tracer, listed or [self.position])
        self.event = event
        self.unfinished.append(event)

    def _span(self, tracer: Tracer, positions: list[Position]) -> CurrentSpan:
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

    def _changes(
        self, tables: AssignedTables, value: Any, listed: list[Position] | None
    ) -> Changes:
        changes = Changes(tables, value, listed or (self.position,))
        changes.source = self._path
        return changes

    def _begin_tick(self) -> None:
        # While the function has events, the tick is left out. Another one follows.
        if self.handled == self.taken - 1:
            self._begin(TICK)
            cast("Changes", self.event).tick()

    def _report_again(self, window: ClosedWindow) -> None:
        """Handle the dead letter of a window, which was sent again."""
        tables = self.own_tables
        if tables is None or tables.reporting_table(window.table) is None:
            reason = f"the events of this topic close no windows of table {window.table!r}"
            self.position.dead_letter(window, self.group, reason)
        elif self.handled < self.taken - 1:
            reason = "a window is reported only between events, and a step had some; send it again"
            self.position.dead_letter(window, self.group, reason)
        else:
            self._begin(window)
            cast("Changes", self.event).resent_window = window
        self.skip()

    # ------------------------------------------------------------ lists

    def lists(self, items: Iterator[Any], *, size: int, within: float) -> Iterator[Any]:
        """Add the items that are there to the list, and yield it whenever it is due."""
        size = min(size, self.system.groups.broker.capacity)  # or senders would wait for room
        within = min(within, self._lease / 2)  # or other workers would get the events
        while True:
            self.listed.size = size
            for item in items:
                if self.listed.add(item, within) or self.taken <= self.singly:
                    break
            else:
                if self._has_more() or not self._is_list_due():
                    return
            self._begin(self.listed.last, self.positions(self.before_list(), self.taken))
            yield self.listed.end(is_due=bool(self._waiting.count_events()))

    def before_list(self) -> int:
        """Count the events before those of the list. A later step may still have earlier lists."""
        return self.unfinished[-1].number if self.unfinished else self.handled

    def _is_list_due(self) -> bool:
        listed = self.listed
        if not listed.items:
            return False
        if listed.is_due or self._is_ending:
            return True
        # During a pause, no partition gets a second batch before its first one is acknowledged.
        size = min(listed.size, MAX_BATCH_SIZE) if self._waiting.has_pauses else listed.size
        return len(listed.items) + self._waiting.count_events() >= size

    # ------------------------------------------------------------ what has been handled

    def acknowledge(self, handled: int, *, at_once: bool = False) -> None:
        """Learn that the first events, so many of those that were taken, have been handled.

        Senders without a reply get none.
        """
        handled = self._count(handled)
        if self.asks.waiting:
            for number in range(self.handled + 1, handled + 1):
                self.asks.refuse(number, f"the agent sent no reply{self.asks.hint}")
        now = self._clock()
        if handled > self.handled:
            if now > self._since + self._lease:
                text = "%s: an event took %.0f s, but other workers receive it again after %g s; %s"
                advice = "increase App(lease=...)"
                self.system.log.warning(text, self.group, now - self._since, self._lease, advice)
            self.handled = handled
            self._since = now
        # While somebody waits for the next event, nothing else would send it.
        if at_once or self._waiter is not None or now >= self._due:
            self._due = now + _QUICK
            self._send()

    def _count(self, handled: int) -> int:
        """Let the events up to a number take effect; return up to which number they have."""
        counted = self.handled
        while self.unfinished and self.unfinished[0].number <= handled:
            event = self.unfinished[0]
            try:
                if event.is_void:
                    event.forget()
                else:
                    event.count()
            except BaseException:  # those before it are in the stores, and must not come again
                self.acknowledge(counted)
                raise
            if not event.is_over:  # this code cannot wait, so the next `pull` does
                self._finishing = max(self._finishing, handled)
                self.wake()
                return counted
            counted = self.unfinished.popleft().number
            if event.span is not None:
                event.span.end()
            if (event.outputs or event.writes) and not event.is_void:
                self._unsent.append(event)
        return handled

    async def finish(self) -> Iterator[Any]:
        """Finish the events that `acknowledge` had to leave, and return no new ones."""
        while self._finishing:
            await self.unfinished[0].finish()
            handled = self._finishing
            self._finishing = 0
            self.acknowledge(handled)
        return iter(())

    def _send(self) -> None:
        """Let the broker know what has been handled, and have what came of it."""
        while self._open and self._open[0].start < self.handled:
            *earlier, current = together = self._first_of_one_lease()
            last = min(self.handled, current.end)
            outputs = self._take_outputs(together, last)
            # The last one first: those before it must not be acknowledged without the outputs.
            may_continue = current.acknowledge(last, outputs)
            for taken in earlier:
                taken.acknowledge(taken.end)
                self._open.popleft()
            if may_continue:
                return
            if last < current.end:  # another member gets the others, and all that follow them
                self._drop(current)
            else:
                self._open.popleft()

    def _first_of_one_lease(self) -> list[TakenBatch]:
        """List the first open batches with handled events, as far as they have one lease."""
        together: list[TakenBatch] = []
        for taken in self._open:
            if taken.start >= self.handled or not taken.shares_lease(self._open[0]):
                break
            together.append(taken)
        return together

    def _take_outputs(self, together: list[TakenBatch], end: int) -> list[Output]:
        """Return what the events of some batches of one lease publish, up to the number *end*."""
        outputs: list[Output] = []
        writes: list[ChangelogWrite] = []
        while self._unsent and self._unsent[0].number <= end:
            event = self._unsent.popleft()
            outputs += event.outputs
            writes += event.writes
        tables = self.own_tables
        if tables is None:
            return outputs
        *earlier, taken = together
        _, batch, index = taken.position(end)
        routes = tables.offsets.acknowledged(together[0].start, end)
        is_new = taken.first_new is not None and index >= taken.first_new
        if not self.previous and (is_new or any(each.first_new is not None for each in earlier)):
            routes = [Route(path_of(batch), (batch.offset_of(index),))]
        return outputs + tables.outputs(writes, batch, routes)

    def skip(self) -> None:
        """Skip the last event. Its sender gets no reply."""
        if self._pairs:
            return
        self.asks.refuse(self.taken, "the agent filtered out the event")
        if self.handled == self.taken - 1:
            self.acknowledge(self.taken)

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
            if self.join is not None and self.join.is_unpaired(position):
                (event,) = cast(
                    "tuple[object]", position.member.decoded(position.batch, position.in_batch)
                )
                self._begin(event)
                changes = cast("Changes", self.event)
                self.join.dead_letter_unpaired(changes, reason("an event without a partner"))
            else:
                position.dead_letter(position.message, target, reason(position.id))
        self.acknowledge(self.taken, at_once=True)

    def abandon_after(self, number: int) -> None:
        """Learn that the steps which had the events after a number have failed."""
        in_list = self.positions(self.before_list(), self.taken)
        if self.listed.size and in_list and self.taken > number:
            self._begin(self.listed.last, in_list)
            self.listed.end(is_due=False)
        for event in self.unfinished:
            event.is_abandoned |= event.number > number

    def _forget(self, error: Exception | None = None) -> None:
        self.listed.end(is_due=bool(self._waiting.count_events()))
        self._finishing = 0
        self._pairs.clear()
        while self.unfinished:
            event = self.unfinished.popleft()
            event.forget()
            if event.span is not None:
                event.span.end(INTERRUPT if error is None else DEFECT, error)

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
            self.own_tables.offsets.forget(self.handled)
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
        return self.positions(self.handled, self.taken)

    def positions(self, after: int, last: int) -> list[Position]:
        """List where the events are that have the numbers after one, and up to another."""
        return [
            taken.position(number)
            for taken in self._open
            for number in range(max(after, taken.start) + 1, min(last, taken.end) + 1)
        ]

    def attempts(self) -> FailedAttempts:
        """Begin to count the attempts of the first event that is not handled."""
        for position in self.unhandled()[:1]:
            return self.member.attempts(position.batch.attempts if position.in_batch == 0 else 0)
        return self.member.attempts(0)

    # ------------------------------------------------------------ the end

    def end(self) -> None:
        """Let the loop over the events end. Events of this worker alone come first."""
        self._is_ending = True
        if self.shared is None:
            self._waiting.resume_all()
        else:
            self.is_over = True
        for member in self._members:
            member.end()
        self.wake()

    def leave(self) -> None:
        """Leave the group. Other members get the events that were not handled."""
        if self not in self.system.groups.readers:
            return
        self.end()
        self.is_over = True
        self.acknowledge(self.handled, at_once=True)
        is_tried = self._has_made_an_attempt()
        self._forget()
        self.system.groups.remove_reader(self)
        for member in self._members:
            member.leave(is_tried=is_tried)
        if self.own_tables is not None:
            self.own_tables.close()
        for other in (*self.previous, self.next, *self.merged.values()):
            if other is not None:
                other.leave()

    def _has_made_an_attempt(self) -> bool:
        """Tell whether an event that the next member gets may be the reason why this one leaves."""
        if self.next is not None or (self.tables is not None and self.tables.failure is not None):
            return False
        has_event = self.event is not None and self.event.number > self.handled
        return has_event or self._waiting.has_pauses
