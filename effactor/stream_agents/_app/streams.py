"""`StreamT`: the events that an agent receives, and the few steps that may come before its loop.

`StreamT` is not a `Stream`, because the steps of a `Stream` read ahead, reorder and drop items (see
`AgentLoop`). Type checkers see only the supported methods. At run time, calling any other `Stream`
method raises an error that says what to write instead.
"""

from collections.abc import AsyncIterable, AsyncIterator, Callable
from dataclasses import dataclass
from functools import partial
from math import inf
from typing import (
    TYPE_CHECKING,
    Any,
    Final,
    Generic,
    Literal,
    NoReturn,
    TypeVar,
    Unpack,
    final,
    overload,
)

from effactor._internal.arguments import Duration, check_not_async, check_type, count, in_seconds
from effactor._internal.lazy import lazy_module
from effactor._internal.predicates import holds
from effactor.programs._structure import require_function
from effactor.stream_agents._joins.join import DurableJoin, JoinSource
from effactor.stream_agents._loop.agent_loop import INSTEAD_OF_WAITING, AgentLoop, Step, Units
from effactor.stream_agents._loop.attempts import Attempts, OutOfOrder
from effactor.stream_agents._loop.consumer import EventConsumer
from effactor.stream_agents._loop.events import Event
from effactor.stream_agents._records.decoding import SKIPPED
from effactor.stream_agents._records.outgoing import IncomingEvent, key_function, same_key
from effactor.stream_agents._records.topics import TopicStream
from effactor.streams._event_fields import Field
from effactor.streams._join import How
from effactor.streams._stream import B_co, Filter, JoinOptions, MapItems, Stream, join_rules
from effactor.topics._topic import Key

if TYPE_CHECKING:
    from effactor import stream_agents
else:
    stream_agents = lazy_module("effactor.stream_agents")

V_co = TypeVar("V_co", covariant=True)

_IN_THE_BODY: Final = "in the body of `async for event in stream`"
_TO_END: Final = (
    "write `continue` to skip an event, test_context() in a test, and app.stop() to end the agent"
)
_SEVERAL_TOPICS: Final = (
    'to read several topics, write @app.agent(app.topic("a", "b")); to pair their events, write '
    "(stream & topic.stream()).join(...)"
)
_INSTEAD: Final = {
    "flat_map": f"write `for item in ...` {_IN_THE_BODY}",
    "traverse": (
        f"write `await ...` {_IN_THE_BODY}; for concurrent events, write stream.batch(n) and "
        "asyncio.gather, or @app.agent(concurrency=n)"
    ),
    "throttle": f"write `await asyncio.sleep(...)` {_IN_THE_BODY}",
    "zip": f"keep the other items in a table {_IN_THE_BODY}, or write a join",
    "scan": f"keep the result in a table {_IN_THE_BODY}",
    "fold": f"keep the result in a table {_IN_THE_BODY}",
    "timeout": INSTEAD_OF_WAITING,
    "recover_with": f"write `try` {_IN_THE_BODY}",
    "refine": f"write `try` {_IN_THE_BODY}",
    "ensure": "write `try` and `finally` in the agent's function",
    "take_while": _TO_END,
    "to_list": "write stream.batch(n, within=seconds)",
    "for_each": f"write `await ...` {_IN_THE_BODY}",
    "to": f"write `await topic.send(...)` {_IN_THE_BODY}, or @app.agent(sink=[...])",
    "merge": _SEVERAL_TOPICS,
}
"""Maps each unsupported `Stream` method to the advice that its error message gives."""

_ELSEWHERE: Final = "do this in the body of the loop, or send the items to another agent"
_OWN_STEPS: Final = {"map", "filter", "events", "items", "group_by", "through", "batch", "take"}


@final
@dataclass(frozen=True, slots=True)
class _MapStep:
    function: Callable[[Any], object]

    def __call__(self, _consumer: EventConsumer, item: Any) -> Any:
        return self.function(item)


@final
@dataclass(frozen=True, slots=True)
class _FilterStep:
    """Implements `stream.filter`, the only step that never changes an event's value."""

    keeps: Callable[[Any], object]

    def __call__(self, consumer: EventConsumer, item: Any) -> Any:
        if holds("filter", self.keeps(item), "await it in the body of the loop"):
            return item
        consumer.skip()
        return SKIPPED


def _may_change_values(steps: tuple[Step, ...]) -> bool:
    """Return whether any of *steps* may change the value of an event."""
    return not all(isinstance(step, _FilterStep) for step in steps)


def _with_key(consumer: EventConsumer, item: object) -> tuple[Any, object]:
    return consumer.topic._key_from(consumer.position.key), item


class _Refusing:
    """Base class that raises a helpful error when an agent calls an unsupported stream method.

    The methods that raise are hidden from type checkers, so that a type checker still reports such
    a call as an error.
    """

    __slots__ = ("_loop",)

    def __init__(self, loop: AgentLoop) -> None:
        self._loop = loop

    def _refuse(self, step: str, *_arguments: object, **_options: object) -> NoReturn:
        if step in _INSTEAD:
            what = (
                "the stream of an agent lacks this step, because its loop has one event at a time"
            )
            self._loop.refuse(f"{step}: {what}; {_INSTEAD[step]}")
        self._loop.refuse(f"{step}: batch and join must be the last step; {_ELSEWHERE}")

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Callable[..., NoReturn]:
            if name in _INSTEAD or name in _OWN_STEPS:
                return partial(self._refuse, name)
            raise AttributeError(f"the stream of an agent has no attribute {name!r}")

        def __anext__(self) -> NoReturn:
            self._loop.refuse(f"anext: an agent's stream is not an iterator; {INSTEAD_OF_WAITING}")

        def __and__(self, _other: object) -> NoReturn:
            self._refuse("&")

        __rand__ = __and__


@final
class _LastStep(_Refusing):
    """The result of `batch` or `join`. It can be iterated, but no further step can follow it."""

    __slots__ = ("_units",)

    def __init__(self, loop: AgentLoop, units: Units) -> None:
        super().__init__(loop)
        self._units = units

    def __aiter__(self) -> AsyncIterator[Any]:
        return self._loop.begin(self._units)


@final
class StreamT(_Refusing, Generic[V_co]):  # noqa: UP046
    """The events of an agent, for its one loop: `async for value in stream`.

    An event takes effect when the loop asks for the next one. If the function leaves the loop
    before that, by an exception, `break` or `return`, the event has no effect, and comes again.

    This is not a `Stream`. It has only the steps below, and `batch` or a join must be the last one.
    Another step raises a `TypeError` that says what to write, and ends the agent.

    The agent also ends, with an error that says what to write, if it calls `anext(stream)`, reads
    the stream in another task, or loops again after it has caught `BaseException`. Its events then
    stay in their topic. It may keep `events = aiter(stream)`, and cancel a waiting `anext(events)`
    with `asyncio.timeout`: nothing is lost, and it can ask again. If it raises or begins a second
    loop while it has no event, effactor calls it again, with pauses of up to 10 seconds.

    A task that outlives its event cannot use tables. If the event has failed, the task's sends
    raise `RuntimeError`. If the event has taken effect, they are delivered at least once.

    Attributes:
        topic: The topic of the events.
    """

    __slots__ = ("_consumer", "_steps", "topic")

    def __init__(
        self, loop: AgentLoop, consumer: EventConsumer, steps: tuple[Step, ...] = ()
    ) -> None:
        """Describe the stream. No event is read until the agent's loop begins."""
        super().__init__(loop)
        self.topic: Final[stream_agents.AppTopic[Any]] = consumer.topic
        self._consumer = consumer
        self._steps = steps

    def __aiter__(self) -> AsyncIterator[V_co]:
        """Begin the loop of the agent."""
        return self._loop.begin(Units(self._consumer, self._steps))

    def map[B](self, function: Callable[[V_co], B]) -> StreamT[B]:
        """Apply a plain function to each event. If it raises, the event has failed."""
        _check_function("map", "function", function, "the new item")
        return self._then(_MapStep(function))

    def filter(self, keeps: Callable[[V_co], bool]) -> StreamT[V_co]:
        """Keep only the events for which a plain function returns true."""
        _check_function("filter", "keeps", keeps, "whether to keep an item")
        return self._then(_FilterStep(keeps))

    def events(self) -> StreamT[Event[V_co]]:
        """Return the same stream with `Event` objects, which have the key and the topic."""
        return self._then(Event)

    def items(self) -> StreamT[tuple[Any, V_co]]:
        """Return the same stream with pairs: `async for key, value in stream.items()`."""
        return self._then(_with_key)

    def _then(self, step: Step) -> StreamT[Any]:
        return StreamT(self._loop, self._consumer, (*self._steps, step))

    def batch(self, size: int, *, within: Duration | None = None) -> AsyncIterable[list[V_co]]:
        """Collect events into lists. A list takes effect as a whole, as one event does.

        A list has events of one partition. If the agent fails for it, its events are delivered
        again immediately, each in a list of its own. No step can follow this one.

        Args:
            size: The maximum length of a list. A list is shorter if the events waiting in all
                partitions already add up to *size*, or if a partition of the broker is full.
            within: Seconds after which an incomplete list is returned, counted from its first
                event. It is at most half of the app's `lease`, also if it is None.

        Raises:
            ValueError: If *size* is below 1, or *within* not above 0.
        """
        return self._lists("batch", count("batch", "size", size), within)

    @overload
    def take(self, number: int, within: Duration) -> AsyncIterable[list[V_co]]: ...
    @overload
    def take(self, number: int, within: None) -> AsyncIterable[list[V_co]]: ...
    def take(self, number: int, within: Any = ...) -> AsyncIterable[list[V_co]]:
        """Collect events into lists. This is Faust's name for `batch`, and requires *within*."""
        if within is ...:
            what = "without within=, it would end the loop of the agent"
            self._loop.refuse(f"take: {what}; for lists, write take(n, within=seconds); {_TO_END}")
        return self._lists("take", count("take", "number", number), within)

    def _lists(self, where: str, size: int, within: Duration | None) -> _LastStep:
        seconds = inf
        if within is not None:
            seconds = in_seconds(where, "within", within, above=True, others=" or None")
        return _LastStep(self._loop, Units(self._consumer, self._steps, size, seconds))

    # ------------------------------------------------------------ joining two streams

    def __and__[B](self, other: Stream[B]) -> JoinSides[V_co, B]:
        """Choose the sides of a join: `(stream & topic.stream()).join(...)`.

        *other* is the stream of a topic without a group. It may have `map` and `filter`.
        """
        return JoinSides(self._loop, self._side(), self._other_side(other))

    def __rand__[B](self, other: Stream[B]) -> JoinSides[B, V_co]:
        """Choose the sides of a join, with the agent's stream on the right."""
        return JoinSides(self._loop, self._other_side(other), self._side())

    def _side(self) -> JoinSource:
        self._check_before_loop("join")
        return JoinSource(self.topic, self._consumer, self._steps, _may_change_values(self._steps))

    def _other_side(self, stream: Any) -> JoinSource:
        steps: tuple[Step, ...] = ()
        while type(stream) in {MapItems, Filter}:
            kind = _MapStep if type(stream) is MapItems else _FilterStep
            steps = (kind(stream.function), *steps)
            stream = stream.source
        if stream.__class__ is not TopicStream or stream.group is not None:
            what = "the other side must be topic.stream() without group=, and only map or filter"
            self._loop.refuse(f"&: {what}; {_SEVERAL_TOPICS}")
        return JoinSource(stream.topic, None, steps, _may_change_values(steps))

    def _check_before_loop(self, where: str) -> None:
        if self._loop.has_begun and self._consumer.next is None:
            self._loop.refuse(f"{where}: the agent's loop has begun; call it before the loop")

    # ------------------------------------------------------------ forwarding events

    def group_by(
        self, key: Callable[[V_co], Any] | Key | None = None, *, name: str | None = None
    ) -> StreamT[V_co]:
        """Group the events by a key.

        One instance of the agent receives all events of a key, in order. The events are sent
        through an additional topic, which takes extra time. They keep their timestamps and headers.
        A tombstone has no fields, so it keeps its key if *key* is a field; a function gets None.
        If the key that it keeps was bytes, a tuple or a model, that key arrives as text.

        Args:
            key: A field of the model, as in `group_by(Transfer.account_id)`, its name, or a
                function that returns the key of an event: a string, an integer, a tuple or a model.
                None keeps the key, and sends each event to the partition of that key.
            name: Part of the name of the additional topic; None for the name of the field or
                function.

        Raises:
            RuntimeError: If the agent handles several events at the same time. It ends for good.
            ValueError: If *key* is a lambda and *name* is missing.
        """
        check_type("group_by", "name", name, str | None, "a string or None")
        function = same_key if key is None else key_function(key)
        called = name or ("key" if key is None else _name_of(key))
        if called == "<lambda>":
            hint = "write group_by(..., name=...)"
            raise ValueError(f"group_by: the topic needs a name, and a lambda has none; {hint}")
        consumer = self._consumer
        source = self.topic
        partitions = None if consumer.tables is None else consumer.tables.partitions
        if partitions is None:
            partitions = max(map(consumer.system.groups.broker.count_partitions, source.parts))
        target = source._repartitioned(
            f"{consumer.group}.by-{called}", partitions, is_mapped=_may_change_values(self._steps)
        )
        if key is None:
            target._key_type = source._key_type
        return self._through("group_by", target, function)

    def through(self, topic: stream_agents.AppTopic[V_co]) -> StreamT[V_co]:
        """Send the events to another topic, and continue with the events of that topic.

        Raises:
            RuntimeError: If the agent handles several events at the same time. It ends for good.
            ValueError: If the topic is of another app, or the events have come through it.
        """
        check_type(
            "through", "topic", topic, stream_agents.AppTopic, "the result of app.topic(...)"
        )
        topic._check_readable()
        if topic.app is not self.topic.app:
            what = f"topic must be one of this app, got {topic!r} of the app {topic.app.id!r}"
            raise ValueError(f"through: {what}; define it with this app's app.topic(...)")
        if not set(topic.topics).isdisjoint(self._consumer.topics_so_far()):
            what = f"topic must be one that the events have not come through, got {topic!r}"
            raise ValueError(f"through: {what}; they would go round for ever, so use another one")
        return self._through("through", topic, same_key)

    def _through(
        self, where: str, topic: stream_agents.AppTopic[Any], key: Callable[[Any], object]
    ) -> StreamT[Any]:
        consumer = self._consumer
        if consumer.concurrency > 1:
            raise OutOfOrder(
                f"{where}: {consumer.group} handles {consumer.concurrency} events concurrently, "
                "out of order; write concurrency=1, and start more workers"
            )
        following = consumer.next
        if following is None:
            self._check_before_loop(where)
            broker = consumer.system.groups.broker
            broker.register_forwarding(self.topic.app.id, consumer.group, topic.name)
            following = EventConsumer(topic, consumer.group, rules=consumer.rules)
            consumer.forward_to(following)
            forward = partial(_forward, Units(consumer, self._steps), topic, key)
            name = f"{where} of {consumer.group}"
            self.topic.app._connected().run(name, Attempts(name, lambda: consumer, forward).run)
        elif following.topic.name != topic.name:
            hint = "use the stream of that topic"
            raise RuntimeError(f"{where}: the events already go to {following.topic.name}; {hint}")
        return StreamT(self._loop, following)


def _name_of(key: object) -> str:
    return key if isinstance(key, str) else getattr(key, "__name__", "<lambda>")


async def _forward(
    units: Units,
    topic: stream_agents.AppTopic[Any],
    key_function: Callable[[Any], object],
    loop: AgentLoop,
) -> None:
    """Forward each event to *topic*, keeping its reply address if the sender awaits a reply."""
    consumer = units.consumer
    if (tables := consumer.last_stage().own_tables) is not None:
        # Forward nothing until the agent's tables have passed their startup checks. If a check
        # fails, the agent ends, and the forwarded events would be stranded in a topic that nobody
        # reads.
        await tables.is_verified.wait()
    async for value in loop.begin(units):
        position = consumer.position
        number = consumer.taken
        metadata = position.batch._metadata_of(position.in_batch)
        incoming = IncomingEvent(value, consumer.decoder.data, position.key, metadata)
        event = topic._forwarded(consumer.topic, incoming, key_function(value))
        await consumer.for_next_stage(event).send(consumer.system)
        # Do not reply to the sender here. The forwarded event carries the reply address, so the
        # worker that handles it will reply.
        consumer.asks.waiting.pop(number, None)


def _check_function(where: str, argument: str, value: object, result: str) -> None:
    require_function(where, argument, value, result)
    check_not_async(where, argument, value, "; await it in the body of the loop")


class DurableJoinOptions(JoinOptions, total=False):
    """The keyword arguments of `JoinSides.join`, shared by its overloads."""

    name: str | None


@final
class JoinSides(_Refusing, Generic[V_co, B_co]):  # noqa: UP046
    """The result of `stream & topic.stream()` in an agent. It can only be joined."""

    __slots__ = ("_sources",)

    def __init__(self, loop: AgentLoop, left: JoinSource, right: JoinSource) -> None:
        """Store the two sides of the join."""
        super().__init__(loop)
        self._sources = left, right

    if not TYPE_CHECKING:

        def _refuse(self, *_arguments: object, **_options: object) -> NoReturn:
            self._loop.refuse(f"&: in an agent, it must be followed by join; {_SEVERAL_TOPICS}")

        __aiter__ = _refuse

    @overload
    def join(
        self, on: Field, *, how: Literal["inner"] = "inner", **options: Unpack[DurableJoinOptions]
    ) -> AsyncIterable[tuple[V_co, B_co]]: ...
    @overload
    def join(
        self, on: Field, *, how: Literal["left"], **options: Unpack[DurableJoinOptions]
    ) -> AsyncIterable[tuple[V_co, B_co | None]]: ...
    @overload
    def join(
        self, on: Field, *, how: Literal["outer"], **options: Unpack[DurableJoinOptions]
    ) -> AsyncIterable[tuple[V_co | None, B_co | None]]: ...
    def join(
        self,
        on: Field,
        *,
        within: Duration,
        how: How = "inner",
        time: Field | None = None,
        late: Duration = 0,
        ahead: Duration | None = None,
        name: str | None = None,
    ) -> AsyncIterable[tuple[Any, Any]]:
        """Return pairs of events with the same key and similar times. No step can follow this one.

        The join is durable: the broker keeps its events, and all pairs of an event take effect
        together with that event, exactly once.

        Args:
            on: The key: the name of a field, or a function of the event. For different keys, a pair
                of them, for the left and the right side. An event with the key None has no partner.
            within: The maximum difference between the times of a pair, in seconds.
            how: `"left"` also returns events of the left side without a partner, as a pair with
                None. `"outer"` does this for both sides.
            time: The time of an event, as for `hopping`; None for the timestamp of its record.
            late: How many seconds an event may be behind the slowest partition of both sides. Later
                events are dead letters.
            ahead: Seconds by which the time of an event may be after the present; None for 900.
            name: Name of the join, which is part of the names of its topics; None for those of the
                two topics that it reads.

        Raises:
            ValueError: If a length is out of range, or the agent cannot have this join.
        """
        check_type("join", "name", name, str | None, "a string")
        rules = join_rules(on, within, how, time, late, ahead)
        return _LastStep(self._loop, Units(DurableJoin.of(self._sources, rules, name).consumer))
