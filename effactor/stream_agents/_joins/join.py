"""`DurableJoin`: joins an agent's stream with a topic; each pair takes effect exactly once.

Both sides are forwarded to one repartition topic, keyed by the join key, so the two source topics
may have different numbers of partitions. The events of the repartition topic are kept in a
`JoinStore`, which works like an additional table of the agent. For each event, the agent's loop
receives one item per pair.

Invariants:

- An event, its entry in the store and the effects of all its pairs commit together, or not at all.
- We search for an event's partners only after the previous event has committed.
- Nothing is sent to the repartition topic before the tables are verified.
- The changelog is named after the topics, not after the agent, so that we notice a renamed agent.

Rejected: letting an event also yield the unmatched entries that expire because of its time. If the
agent failed on one of those entries, a good event would fail too. And after a backlog, a single
event could yield an unlimited number of entries.
"""

from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from functools import partial
from typing import Any, Final, NamedTuple, NoReturn, cast, final

from effactor._internal.quoting import quoted
from effactor.stream_agents._joins.store import SERDE, JoinEvent, JoinStore, KeptEvent
from effactor.stream_agents._loop.agent_loop import AgentLoop, Step, Units
from effactor.stream_agents._loop.attempts import Attempts, JoinRefused, OutOfOrder
from effactor.stream_agents._loop.consumer import EventConsumer
from effactor.stream_agents._loop.failures import WrongTime
from effactor.stream_agents._records.batches import Position, TakenBatch
from effactor.stream_agents._records.decoding import SKIPPED
from effactor.stream_agents._records.keys import key_text
from effactor.stream_agents._records.outgoing import OutgoingEvent
from effactor.stream_agents._records.topics import AppTopic
from effactor.stream_agents._tables.assignment import AssignedTables
from effactor.stream_agents._tables.changes import Changes, FailedEntry
from effactor.stream_agents._tables.stores import TableDefinition
from effactor.stream_agents._tables.ticks import TickMember, TickMessage
from effactor.stream_agents._tables.values import ValueCodec
from effactor.stream_agents._windows.watermarks import advance_watermarks
from effactor.streams._event_fields import as_datetime
from effactor.streams._join import JoinRules, Pair
from effactor.topics._codecs import Encoded, encoded_from
from effactor.topics._errors import Undecodable
from effactor.topics._topic import topic as named_topic
from effactor_interpreters.runtime.interface.losses import Loss

type MakePair = Callable[[], Pair]
"""A function that decodes one joined pair into new objects, which the agent may safely modify."""

_ELSEWHERE: Final = "send the pairs to a topic, and do this in an agent of that topic"
_UNENCODABLE: Final = "a join stores its events, so declare their types with App(codec=Codec(...))"


class JoinSource(NamedTuple):
    """One side of a join, as written in the agent's code.

    Attributes:
        topic: The topic that this side reads.
        consumer: The agent's consumer if this side is the agent's own stream, otherwise None.
        steps: The steps, such as `map` and `filter`, that are applied before the join.
        is_mapped: Whether any of those steps may change an event's value.
    """

    topic: AppTopic[Any]
    consumer: EventConsumer | None
    steps: tuple[Step, ...]
    is_mapped: bool

    @property
    def name(self) -> str:
        """The name of the topic that this side of the join starts from.

        That is the topic before any `group_by` or `through`.
        """
        return (self if self.consumer is None else self.consumer.stages()[0]).topic.name


@final
class _Side:
    """Forwards one side of a join to the repartition topic, and decodes its events later.

    Attributes:
        name: The name of this side's original topic.
    """

    def __init__(
        self, stream: JoinSource, consumer: EventConsumer, key_of: Callable[[Any], object]
    ) -> None:
        self.name: Final = stream.name
        self.consumer: Final = consumer
        self._stream = stream
        self._key_of = key_of
        self._keeps_bytes = stream.topic._has_serde and not stream.is_mapped
        codec = stream.topic.codec._including(consumer.system.groups.codec)
        self._codec = codec._with_hint(_UNENCODABLE)

    async def forward(self, join: DurableJoin, loop: AgentLoop) -> None:
        """Forward each event of this side to the join's repartition topic.

        The event keeps its timestamp, headers and reply address, and carries its source offsets.
        """
        consumer = self.consumer
        await join.tables.is_verified.wait()
        steps = self._stream.steps
        if self._stream.consumer is None:
            steps = (_without_ask, *steps)
        async for value in loop.begin(Units(consumer, steps)):
            # Skip tombstones (events whose value is None), because None in a pair means "no
            # partner".
            if value is None:
                consumer.asks.refuse(consumer.taken, "a join leaves out tombstones")
                continue
            number = consumer.taken
            _, batch, index = consumer.position
            event = self._encode(value, self._time_of(value, join.rules))
            key = self._key_of(value)
            if key is not None:
                key = key_text("join", key)
            target = join.consumer.topic.parts[0]
            outgoing = OutgoingEvent(target, event, key, None, batch._metadata_of(index))
            await consumer.for_next_stage(outgoing).send(consumer.system)
            # Do not reply to the sender here. The forwarded event carries the reply address, so the
            # worker that handles it will reply.
            consumer.asks.waiting.pop(number, None)

    def _time_of(self, value: object, rules: JoinRules) -> datetime:
        if rules.time is None:
            _, batch, index = self.consumer.position
            return batch.timestamp_of(index) or self.consumer.system.now()
        given_time = rules.time(value)
        try:
            return as_datetime("join", given_time).astimezone(UTC)
        except (OverflowError, ValueError) as error:
            raise WrongTime(*error.args) from None

    def _encode(self, value: object, time: datetime) -> JoinEvent:
        consumer = self.consumer
        if self._keeps_bytes:
            # Keep the original bytes. Serializing the value again would register a schema, and
            # would drop any fields that our serializer does not know.
            assert consumer.decoder.data is not None
            type_name = SERDE + consumer.position.batch.topic
            return JoinEvent(self.name, time, type_name, consumer.decoder.data.decode("latin-1"))
        encoded = self._codec.encode(value)
        details = encoded._details.decode()
        return JoinEvent(self.name, time, encoded.type_name, encoded.data.decode(), details=details)

    def decode(self, kept: KeptEvent) -> object:
        """Decode the value of a stored event. Each call returns a new object.

        Raises:
            Undecodable: If the stored data does not fit this side's type.
            RegistryUnavailable: If the schema registry fails.
        """
        event = kept.event
        topic = self._stream.topic
        if topic._has_serde and event.type.startswith(SERDE):
            data = event.value.encode("latin-1")
            return topic._deserialized(data, event.type.removeprefix(SERDE), kept.metadata)
        encoded = encoded_from(event.type, event.value.encode(), event.details.encode())
        return self._codec.decode(encoded)


def _without_ask(consumer: EventConsumer, item: object) -> object:
    """Discard the current event's reply address, and return *item* unchanged.

    This step is applied to the topic that the agent joins with. Requests on that topic are answered
    by the topic's own agents, not by the joining agent.
    """
    consumer.asks.waiting.pop(consumer.taken, None)
    return item


@final
class DurableJoin:
    """Runs an agent's join in one worker, and survives restarts of the agent's function.

    The events of both sides are forwarded to one internal topic, the repartition topic. That
    topic's consumer passes each event to `take`, which turns it into pairs.

    Attributes:
        rules: The arguments of `join`.
        consumer: The consumer of the repartition topic.
        tables: The agent's tables, which include the join's store.
    """

    @staticmethod
    def of(
        streams: tuple[JoinSource, JoinSource], rules: JoinRules, name: str | None
    ) -> DurableJoin:
        """Start a join, or return the existing join if the agent's function was restarted.

        Raises:
            JoinRefused: If these streams cannot be joined.
            OutOfOrder: If the agent has concurrency.
        """
        own = _check_streams(streams)
        name = name or "-".join(sorted(stream.name for stream in streams))
        if own.next is None:
            return DurableJoin(name, own, streams, rules)
        begun = own.next.default_kind
        if not isinstance(begun, DurableJoin) or begun.definition.name != name:
            hint = "use the stream of that topic"
            raise JoinRefused(f"join: the events already go to {own.next.topic.name}; {hint}")
        return begun

    def __init__(
        self,
        name: str,
        own: EventConsumer,
        streams: tuple[JoinSource, JoinSource],
        rules: JoinRules,
    ) -> None:
        app = own.topic.app
        agent = next(agent for agent in app.agents.values() if agent.group == own.group)
        left, right = streams
        self.rules: Final = rules
        self.definition: Final = TableDefinition(
            kind="join",
            name=name,
            changelog=named_topic(f"{app.id}-{name}.join-changelog", bytes).name,
            default=None,
            key_type=None,
            values=ValueCodec(name, bytes),
            partitions=None,
            is_global=False,
            store_type=partial(JoinStore, rules=rules, topics=(left.name, right.name)),
        )
        tables = cast("AssignedTables | None", own.tables)
        self.tables: Final = tables or AssignedTables(app._tables, agent, own, advance_watermarks)
        _check_agent(own, self.tables)
        app._tables.add_join(self.definition, agent)

        count_partitions = own.system.groups.broker.count_partitions
        most = max(map(count_partitions, (*left.topic.parts, *right.topic.parts)))
        target = app.topic(
            f"{own.group}.join-{name}",
            value_type=JoinEvent,
            partitions=self.tables.partitions or most,
        )
        # Add the types of the agent's original topic to the codec of the join's internal topic. The
        # agent will now read the internal topic, so its replies are encoded with that codec.
        target.serve(own.topic.codec)
        target._derive_from(agent.topic.name)
        target._is_undivided &= left.topic._is_undivided and right.topic._is_undivided
        self.consumer: Final = EventConsumer(target, own.group, rules=own.rules)
        self.consumer.default_kind = self
        self.consumer.tables = self.tables
        self.tables.definitions.append(self.definition)
        self.tables.unpaired = self._unpaired

        # The join's two inputs, by topic name. The left input comes first.
        self._sides: dict[str, _Side] = {}
        for stream, key_of in zip(streams, rules.on, strict=True):
            source = stream.consumer
            if source is None:
                source = EventConsumer(stream.topic, own.group, rules=own.rules)
                # Give the new consumer the agent's tables, so that `map` and `filter` functions on
                # the other topic can read global tables.
                source.tables = own.tables
            source.forward_to(self.consumer)
            side = _Side(stream, source, key_of)
            self._sides[side.name] = side
        self.tables.move_to(self.consumer)
        for side in self._sides.values():
            self._start(side)

    def _start(self, side: _Side) -> None:
        name = f"join of {side.consumer.group}"
        attempts = Attempts(name, lambda: side.consumer, partial(side.forward, self))
        self.consumer.topic.app._connected().run(name, attempts.run)

    # ------------------------------------------------------------ handling events

    def take(self, consumer: EventConsumer, reading: TakenBatch, index: int) -> object:
        """Start handling an event, and queue its pairs as the next items of the agent's loop."""
        event = consumer.decoder.decode(reading.member, reading.batch, index, consumer.taken)
        if consumer.should_handle(event, reading, index):
            pairs = self._pairs_of(cast("Changes", consumer.begin(event, reading, index)))
            consumer.later_items.extend(pairs)
            if not pairs:
                consumer.asks.refuse(consumer.taken, "the event has no partner so far")
        return SKIPPED

    def _pairs_of(self, changes: Changes) -> list[MakePair]:
        """Add the event to the store's pending *changes*, and return the event's pairs.

        Raises:
            WrongTime: If the event's time is too far in the future.
        """
        event: JoinEvent | None = changes.value
        position = changes.position
        if event is None or event.topic not in self._sides:
            reason = f"it is not an event of {' or '.join(self._sides)}"
            position.dead_letter(event, self.definition.where, reason, Loss.UNDECODABLE)
            return []
        new = KeptEvent(event, position.key, position.batch._metadata_of(position.in_batch))
        if event.entry:
            # This stored event has expired without a partner, so pair it with None. If it comes
            # from the store's periodic cleanup, also remove it from the store. If it is a dead
            # letter that an operator has resent, it has already been removed.
            is_due = not _is_unpaired(position) or self._remove_unpaired(changes)
            return [partial(self._pair, new, None)] if is_due else []
        store = self._store(changes)
        if store.is_late(event.time):
            reason = f"it is late: partners for its time, {event.time}, may have been removed"
            position.dead_letter(event, self.definition.where, reason, Loss.LATE)
            self.consumer.asks.refuse(changes.number, reason)
            return []
        return [partial(self._pair_with, new, store, key) for key in store.keep(changes, new)]

    def dead_letter(self, position: Position, target: str, reason: Callable[[str], str]) -> None:
        """Dead-letter an event. If it expired without a partner, also remove it from the store."""
        if not _is_unpaired(position):
            position.dead_letter(position.message, target, reason(position.id))
            return
        [event] = cast("tuple[object]", position.member.decoded(position.batch, position.in_batch))
        changes = cast("Changes", self.consumer.begin_again(event))
        if self._remove_unpaired(changes):
            text = reason("an event without a partner")
            changes.dead_letter_entry(
                FailedEntry(position.message, position.key, changes.timestamp, text)
            )

    def _remove_unpaired(self, changes: Changes) -> bool:
        """Mark an unmatched event for removal from the store. Return False if it is not there."""
        return self._store(changes).remove_unpaired(changes, changes.value.entry)

    def _store(self, changes: Changes) -> JoinStore:
        return cast("JoinStore", changes.draft(self.definition).store)

    def _pair_with(self, new: KeptEvent, store: JoinStore, key: str) -> Pair:
        try:
            partner = store.read(key)
        except Undecodable as error:
            self._end_agent(error)
        return self._pair(new, partner)

    def _pair(self, new: KeptEvent, partner: KeptEvent | None) -> Pair:
        values: dict[str, Any] = dict.fromkeys(self._sides)
        try:
            for each in filter(None, (new, partner)):
                topic = each.event.topic
                values[topic] = self._sides[topic].decode(each)
        except Undecodable as error:
            self._end_agent(error)
        left, right = values.values()
        return left, right

    def _end_agent(self, cause: Undecodable) -> NoReturn:
        reason = (
            f"{self.definition.where}: {cause.reason}; run the version of the code that has stored "
            "the event, let its class accept it, or give the join a new name"
        )
        error = Undecodable(cause.type_name, cause.data, reason)
        self.tables.fail(error)
        raise error from None

    # ------------------------------------------------------------ expired events

    def _unpaired(self, store: object) -> Iterator[TickMessage]:
        """Yield a message for each event in *store* that has expired without a partner.

        The agent will receive these events with None in place of the partner.
        """
        if not isinstance(store, JoinStore):
            return
        try:
            kept_events = store.unpaired()
        except Undecodable as error:
            self.tables.fail(error)
            return
        for event, key, metadata in kept_events:
            encoded = self.consumer.topic.parts[0]._encode(event)
            yield TickMessage(encoded._with_headers(metadata.headers), key, metadata.timestamp)


def _is_unpaired(position: Position) -> bool:
    """Return whether the message at *position* is a stored event that expired unmatched."""
    return isinstance(position.member, TickMember) and type(position.message) is Encoded


def _check_streams(streams: tuple[JoinSource, JoinSource]) -> EventConsumer:
    """Check that the two streams can be joined, and return the agent's own consumer."""
    agents_stream, other = sorted(streams, key=lambda stream: stream.consumer is None)
    own = agents_stream.consumer
    assert own is not None
    if own.concurrency > 1:
        raise OutOfOrder(
            f"join: {own.group} handles {own.concurrency} events concurrently, out of order; "
            "write concurrency=1, and start more workers"
        )
    for stage in own.stages():
        for name in other.topic.topics:
            if name in stage.topic.topics:
                hint = "send its events to a second topic, and join with that"
                raise JoinRefused(f"join: the topic {quoted(name)} is on both sides; {hint}")
    return own


def _check_agent(own: EventConsumer, tables: AssignedTables) -> None:
    for table in tables.definitions:
        if table.has_windows:
            what = f"{table.where} has windows, but pairs do not come in the order of their times"
            raise JoinRefused(f"join: {what}; {_ELSEWHERE}")
    if any(stage.taken for stage in own.stages() if stage is not own):
        what = "group_by has already forwarded events without the offsets that a join needs"
        raise JoinRefused(f"join: {what}; call group_by and join with no await between them")
