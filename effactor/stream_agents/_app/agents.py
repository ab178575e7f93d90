"""`StreamAgent`: an async function that handles a stream of events, and the code to run it."""

import asyncio
import inspect
from collections.abc import (
    AsyncGenerator,
    AsyncIterable,
    AsyncIterator,
    Callable,
    Coroutine,
    Iterable,
)
from contextlib import aclosing
from dataclasses import replace
from functools import cached_property, partial
from types import SimpleNamespace
from typing import (
    Any,
    Final,
    Generic,
    TypeAlias,
    final,
    get_args,
    get_origin,
    get_type_hints,
    override,
)

from effactor._internal.arguments import Duration, check_data, check_type, checked_timeout
from effactor._internal.context_managers import asynccontextmanager
from effactor._internal.lazy_annotations import annotations_of, signature
from effactor._internal.quoting import quoted
from effactor._internal.type_aliases import unaliased
from effactor._internal.typevars import R, V
from effactor.actors._errors import ActorStopped, AskFailed, HandlerFailed, MessageDropped
from effactor.programs._call import free_call
from effactor.programs._program import Program
from effactor.stream_agents._app.streams import StreamT
from effactor.stream_agents._loop.agent_loop import AgentLoop
from effactor.stream_agents._loop.attempts import Attempts
from effactor.stream_agents._loop.consumer import EventConsumer
from effactor.stream_agents._records.handling import active_attempt, send
from effactor.stream_agents._records.topics import AppTopic
from effactor.stream_agents._tables.assignment import AssignedTables
from effactor.stream_agents._tables.stores import TableDefinition
from effactor.stream_agents._windows.resent import ResentWindows
from effactor.stream_agents._windows.watermarks import advance_watermarks
from effactor.streams._sources import stream_of
from effactor.streams._stream import Stream
from effactor.topics._broker import Resent
from effactor.topics._codecs import TopicEnvelope
from effactor.topics._metadata import (
    NO_METADATA,
    Headers,
    MessageMetadata,
    Timestamp,
    checked_metadata,
)
from effactor.topics._topic import Topic
from effactor.topics._topic import topic as named_topic

Many: TypeAlias = Iterable[V] | AsyncIterable[V]  # noqa: UP040
"""The values for `map` and `join`: an iterable or an async iterable."""

_MAX_CONCURRENT_ASKS: Final = 100
"""The maximum number of requests that `map` and `join` have in flight concurrently."""


@final
class StreamAgent[V, R]:
    """The agent that `@app.agent(...)` makes from a function.

    Events have the type `V`, replies the type `R`.

    Attributes:
        name: Name of the agent.
        group: Its consumer group: the id of the app and the name of the agent.
        topic: The topic that it reads.
        concurrency: Number of events that it handles at the same time in each process.
    """

    def __init__(
        self,
        function: Callable[[StreamT[V]], Any],
        name: str,
        topic: AppTopic[V],
        concurrency: int,
        sinks: tuple[Any, ...],
        rules: dict[str, Any],
    ) -> None:
        """Define the agent."""
        try:
            signature(function).bind(None)
        except TypeError as error:
            what = "the function must have one parameter, the stream"
            raise TypeError(f"agent {name}: {what} ({error})") from None
        self._function: Final = function
        self.name: Final = name
        self.group: Final = f"{topic.app.id}-{name}"
        self.topic: Final = topic
        self.concurrency: Final = concurrency
        # The retry options (`max_attempts` and `pause`) for the agent's subscriptions.
        self._rules: Final = rules
        self._listed_tables: list[TableDefinition] = []
        self._skip_replayed: bool = False
        self._sinks: Final = [self._sink(sink) for sink in sinks]
        if not is_generator_agent(f"agent {name}", function) and sinks:
            what = "the function never yields, so its sinks would receive nothing"
            raise TypeError(f"agent {name}: {what}; write `yield value`")
        topic._check_readable()
        topic.serve(*types_of(function).values())

    def _sink(self, sink: Any) -> Callable[[Any], Any]:
        """Return a function that passes a value yielded by the agent to *sink*."""
        # Use an untyped alias, because `isinstance` narrows `sink` to generic types with unknown
        # parameters, which the type checker reports.
        to: Any = sink
        if isinstance(sink, StreamAgent):
            return to.cast  # type: ignore[no-any-return]
        if isinstance(sink, AppTopic):
            return lambda value: to.send(value=value)
        if isinstance(sink, Topic):
            return lambda value: send(self.topic.app._connected().system, to, value, None)
        what = "a function, a topic or an agent"
        check_type(f"agent {self.name}", "a sink", sink, Callable, what)
        return to  # type: ignore[no-any-return]

    # ------------------------------------------------------------ sending one event to the agent

    def cast(
        self,
        value: V,
        *,
        key: object = None,
        partition: int | None = None,
        timestamp: Timestamp | None = None,
        headers: Headers | None = None,
    ) -> Coroutine[Any, Any, None]:
        """Send an event to the agent, without waiting for a reply.

        The call returns when the broker has stored the event, which waits there until a worker runs
        the agent. Inside an agent, the call returns immediately, and the event is sent only when
        that agent has successfully handled its current event.

        Args:
            value: The event.
            key: Key of the event. Events with the same key stay in order.
            partition: Number of the partition; None lets the key choose it.
            timestamp: The time of the event, as in `AppTopic.send`.
            headers: Its headers, as in `AppTopic.send`.

        Raises:
            ActorStopped: If the app has not started, and has no broker.
            Unencodable: If the event cannot be encoded.
            TypeError: If the event has the wrong type, or the key is not a string, integer, tuple
                or model.
            ValueError: If there is no such partition, or the timestamp or a header is refused.
        """
        return self.topic.send(
            value=value, key=key, partition=partition, timestamp=timestamp, headers=headers
        )

    async def ask(
        self,
        value: V,
        *,
        key: object = None,
        partition: int | None = None,
        timestamp: Timestamp | None = None,
        headers: Headers | None = None,
        reply_to: StreamAgent[Any, Any] | AppTopic[Any] | str | None = None,
        correlation_id: str | None = None,
        timeout: Duration | None = None,
    ) -> R:
        """Send an event to the agent, and wait for the reply.

        The reply is the first value that the agent yields for the event. Other agents of the same
        topic receive the event too, as if it came from `cast`, and do not reply.

        Args:
            value: The event.
            key: See `cast`.
            partition: See `cast`.
            timestamp: See `cast`.
            headers: See `cast`.
            reply_to: Topic for the reply, which others can then read too; None for a topic of this
                process. The agent's app must allow it: see `reply_topics` of `App`.
            correlation_id: Id of the event and its reply; None for a new id.
            timeout: Seconds to wait for the reply; None for the app's `ask_timeout`.

        Returns:
            The reply.

        Raises:
            Exception: What the agent raises, if its class is one of Python's own; else a
                `RuntimeError` with the name of the class. Only the text is kept. If the agent runs
                in this process, its exception is the `__cause__`.
            ActorStopped: If the app stops, or a broker in memory has no worker for the agent.
            AskTimeout: If there is no reply within the timeout.
            MessageDropped: If the agent sends no reply, for example because it filters out the
                event.
            ValueError: If the app runs here, and does not allow *reply_to*.
        """
        request = TopicEnvelope(value, correlation_id or "", self._reply_topic(reply_to))
        metadata = checked_metadata("ask", timestamp, headers)
        try:
            return await self._ask(request, key, partition, timeout, metadata)
        except HandlerFailed as failed:
            raise failed.cause from failed.cause.__cause__

    async def send(
        self,
        key: object = None,
        value: Any = None,
        partition: int | None = None,
        reply_to: StreamAgent[Any, Any] | AppTopic[Any] | str | None = None,
        correlation_id: str | None = None,
        *,
        timestamp: Timestamp | None = None,
        headers: Headers | None = None,
    ) -> None:
        """Send an event to the agent, and send the reply to another agent or topic.

        The arguments are those of `ask`. The other agent receives the reply as an event.
        """
        metadata = checked_metadata("send", timestamp, headers)
        event = self.topic._outgoing(value, key, partition, metadata)
        if reply_to is not None:
            event = event.in_envelope(correlation_id or "", self._reply_topic(reply_to), self.group)
        await event.send(self.topic.app._connected().system)

    def _reply_topic(self, reply_to: StreamAgent[Any, Any] | AppTopic[Any] | str | None) -> str:
        """Check *reply_to* and return the name of its topic, or "" if *reply_to* is None."""
        name = _name_of(reply_to)
        app = self.topic.app
        # Reject a forbidden reply topic early, but only if the app was started in this process. If
        # this process is only a client, the agent may run in another program that allows other
        # reply topics.
        if name and app._connected().is_worker and (why := app._reply_rules.why_refused(name)):
            raise ValueError(f"agent {self.name} cannot reply there: {why}")
        return name

    def _runs_nowhere(self) -> bool:
        """Return True if we know for certain that no worker runs this agent.

        A broker on a server cannot answer this immediately, so False may also mean "unknown".
        """
        broker = self.topic.app._connected().system.groups.broker
        return broker.members(self.topic.name, self.group) == 0

    async def _ask(
        self,
        request: TopicEnvelope,
        key: object,
        partition: int | None,
        timeout: Duration | None,
        metadata: MessageMetadata = NO_METADATA,
    ) -> R:
        """Send *request* and return the reply. An error in the agent raises `HandlerFailed`."""
        timeout = checked_timeout("ask", timeout)
        topic = self.topic
        value = request.value
        here = topic.app._connected()
        if self._runs_nowhere():
            why = "does not run in any worker; write await app.start(), or see why it has ended"
            raise ActorStopped(self.name, value, why)
        event = topic._outgoing(value, key, partition, metadata)
        seconds = topic.app.ask_timeout if timeout is None else timeout
        addressed = replace(request, asked_group=self.group)
        reply = await here.replies.ask(self.name, addressed, event, seconds)
        if reply.dropped:
            raise MessageDropped(self.name, value, reply.dropped)
        if reply.error is not None:
            raise HandlerFailed(self.name, value, reply.error)
        return here.system.groups.decode(topic.codec, reply.value)  # type: ignore[no-any-return]

    # ------------------------------------------------------------ many events

    def map(self, values: Many[V]) -> AsyncIterator[R]:
        """Ask for each value, and yield the replies in the order of their arrival.

        Write `async for reply in agent.map(values)`, with an iterable or an async iterable. The
        number of values is unlimited; at most 100 asks wait at the same time.
        """
        return aiter(self.topic.app._connected().actor_system.items(self.free_map(values)))

    def kvmap(self, items: Many[tuple[Any, V]]) -> AsyncIterator[R]:
        """Ask like `map`, with pairs of a key and a value."""
        replies = stream_of(items).traverse(self._ask_pair, _MAX_CONCURRENT_ASKS, ordered=False)
        return aiter(self.topic.app._connected().actor_system.items(replies))

    async def join(self, values: Many[V]) -> list[R]:
        """Ask for each value, and return all replies in the order of the values."""
        return await self.topic.app._connected().actor_system.run_free(self.free_join(values))

    async def kvjoin(self, items: Many[tuple[Any, V]]) -> list[R]:
        """Ask like `join`, with pairs of a key and a value."""
        replies = stream_of(items).traverse(self._ask_pair, _MAX_CONCURRENT_ASKS)
        return await self.topic.app._connected().actor_system.run_free(replies.to_list())

    # ------------------------------------------------------------ as programs

    def free_cast(self, value: V, *, key: object = None) -> Program[None, AskFailed]:
        """Return a program that sends an event, like `cast`."""
        return free_call(self.cast, value, key=key).refine(AskFailed)

    def free_ask(
        self, value: V, *, key: object = None, timeout: Duration | None = None
    ) -> Program[R, AskFailed]:
        """Return a program that asks, like `ask`. Exceptions of the agent are `HandlerFailed`.

        To replace the reply in a dry run or a simulation, give an answer for `agent.ask`.
        """
        options = {"key": key, "timeout": timeout}
        given = {name: option for name, option in options.items() if option is not None}
        return free_call(self._ask_of_programs, value, **given).refine(AskFailed)

    @cached_property
    def _ask_of_programs(self) -> Callable[..., Coroutine[Any, Any, R]]:
        """The function that `free_ask` calls, with the agent's name and the type of its replies."""

        async def ask(value: V, *, key: object = None, timeout: Duration | None = None) -> R:
            return await self._ask(TopicEnvelope(value), key, None, timeout)

        ask.__name__ = f"{self.name}.ask"  # by this name, a durable run tells two agents apart
        ask.__qualname__ = ask.__name__
        ask.__annotations__ = {"return": types_of(self._function).get("replies", Any)}
        vars(ask)["__effactor_stands_for__"] = self.ask
        return ask

    def free_map(self, values: Many[V]) -> Stream[R, AskFailed]:
        """Return the replies of `map` as a stream for programs."""
        return stream_of(values).traverse(self.free_ask, _MAX_CONCURRENT_ASKS, ordered=False)

    def free_join(self, values: Many[V]) -> Program[list[R], AskFailed]:
        """Return a program that asks, like `join`."""
        return stream_of(values).traverse(self.free_ask, _MAX_CONCURRENT_ASKS).to_list()

    def _ask_pair(self, item: tuple[Any, V]) -> Program[R, AskFailed]:
        hint = "; for a dict, write .items()"
        check_data(self.name, "each of items", item, tuple | list, "a key and a value", hint)
        key, value = item
        return self.free_ask(value, key=key)

    @asynccontextmanager
    async def test_context(self) -> AsyncGenerator[TestedAgent[V, R]]:
        """Run the app's agents in a test, with a broker in memory, without tasks and timers.

        `async with adding.test_context() as agent: assert await agent.put(Add(2, 2)) == 4`
        """
        async with self.topic.app.test_context():
            yield TestedAgent(self)

    @override
    def __repr__(self) -> str:
        return f"<agent {self.name}>"


def _name_of(target: StreamAgent[Any, Any] | AppTopic[Any] | str | None) -> str:
    """Return the topic name for a `reply_to` argument, or "" if *target* is None."""
    kinds: Any = StreamAgent, AppTopic, Topic, str, type(None)
    check_type("ask", "reply_to", target, kinds, "an agent, a topic or its name")
    if isinstance(target, str):
        return named_topic(target, object).name  # raises if the name is not a valid topic name
    return "" if target is None else getattr(target, "topic", target).name


_STREAMS: Final[dict[str, Any]] = {
    each.__name__: each for each in (AsyncIterable, AsyncIterator, AsyncGenerator, StreamT)
}


def is_generator_agent(where: str, function: Any) -> bool:
    """Return True for an async generator function, and False for a coroutine function."""
    called: Any = function
    if not inspect.isroutine(function) and not isinstance(function, partial):
        called = type(function).__call__
    called = inspect.unwrap(called)
    if not inspect.isasyncgenfunction(called) and not inspect.iscoroutinefunction(called):
        raise TypeError(f"{where}: the function must be `async def`, got {quoted(function)}")
    return inspect.isasyncgenfunction(called)


def types_of(function: Any) -> dict[str, Any]:
    """Read the event type and the reply type from the annotations of an agent's function.

    The result has the keys "events" and "replies". A key is missing if that type is not annotated.
    """
    found: dict[str, Any] = {}
    for name, annotation in annotations_of(function).items():
        # Evaluate each annotation separately, because some may fail: they may use names that are
        # imported only under `TYPE_CHECKING`.
        alone: Any = SimpleNamespace(__annotations__={"it": annotation})
        try:
            hint = unaliased(get_type_hints(alone, function.__globals__, _STREAMS)["it"])
            if get_origin(hint) in _STREAMS.values():
                found["replies" if name == "return" else "events"] = unaliased(get_args(hint)[0])
        except AttributeError, NameError, TypeError:
            continue
    return found


@final
class Instance:
    """One running copy of an agent's function. An agent with `concurrency=n` has n copies."""

    def __init__(self, agent: StreamAgent[Any, Any]) -> None:
        """Join the agent's consumer group."""
        self.agent = agent
        self._first = EventConsumer(agent.topic, agent.group, agent.concurrency, rules=agent._rules)
        # Handle windows that an operator resends from the dead letters. (A window ends up there if
        # its table's `on_window_close` keeps failing.) Do this even if the agent has no windowed
        # table, because an earlier version of the agent might have had one.
        self._first.other_kinds[Resent] = ResentWindows()
        tables = agent.topic.app._tables
        if tables.are_used_by(agent):
            self._first.tables = AssignedTables(tables, agent, self._first, advance_watermarks)

    async def run(self) -> None:
        """Run the agent's function until it returns, restarting it after each failure."""
        attempts = Attempts(self.agent.name, self.read, self._call, is_agent=True)
        try:
            await attempts.run()
        finally:
            self.leave()
            if attempts.why and self.agent._runs_nowhere():
                self.agent.topic.app._connected().replies.end(self.agent.name, attempts.why)

    def leave(self) -> None:
        """Acknowledge the events that are fully handled, and leave the consumer group."""
        self._first.leave()

    async def _call(self, loop: AgentLoop) -> None:
        """Call the agent's function once, and pass on each value that it yields."""
        made = self.agent._function(StreamT(loop, self._first))
        if inspect.isawaitable(made):
            await made
            return
        async with aclosing(made):
            async for value in made:
                try:
                    await self._on_yield(value)
                except BaseException as error:
                    # Mark the current event as failed before we close the agent's generator. The
                    # generator might swallow `GeneratorExit` with a bare `except`, and ask for the
                    # next event. That request commits the current event unless it is marked as
                    # failed.
                    loop.fail(error)
                    raise

    def read(self) -> EventConsumer:
        """Return the consumer that the agent's loop reads from.

        After `group_by` or `through`, this is the consumer of the topic that the events are
        forwarded to.
        """
        return self._first.last_stage()

    async def _on_yield(self, value: Any) -> None:
        event = active_attempt()
        consumer = self.read()
        if event is not None and event.number in consumer.asks.waiting:
            # A reply cannot be taken back. So before we reply, raise any error that would make the
            # event fail later, such as a table value that cannot be stored.
            event.check()
        for sink in self.agent._sinks:
            made = sink(value)
            if inspect.isawaitable(made):
                await made
        # Reply only if the agent is handling a single event. For a list of events, we cannot know
        # which sender the value is meant for.
        if event is not None and not event.is_list:
            await consumer.asks.reply(event.number, value)
        else:
            consumer.asks.hint = (
                "; to reply to one of several events, write await event.reply(value)"
            )


@final
class TestedAgent(Generic[V, R]):  # noqa: UP046
    """The handle that `test_context` returns, for sending events to an agent in a test."""

    __test__ = False  # keeps pytest from collecting this class because of its name

    def __init__(self, agent: StreamAgent[V, R]) -> None:
        self._agent = agent

    async def put(self, value: V, *, key: object = None) -> R | None:
        """Send an event, and wait until it is handled.

        Returns:
            What the agent yields first for it, after the sinks; None if it yields nothing, or
            filters the event out.

        Raises:
            AskTimeout: If the agent takes longer than the app's `ask_timeout`.
            TimeoutError: If the code after the agent's `yield` takes longer than `ask_timeout`.
            Exception: What the agent raises before it yields.
        """
        try:
            reply = await self._agent.ask(value, key=key)
        except MessageDropped:
            return None
        except RuntimeError as error:
            cause = error if error.__cause__ is None else error.__cause__
            raise cause from cause.__cause__
        app = self._agent.topic.app
        events = [it.read().unit for it in app._connected().instances if it.agent is self._agent]
        async with asyncio.timeout(app.ask_timeout):
            while any(it and not it.is_over for it in events):  # noqa: ASYNC110 - only in tests
                await asyncio.sleep(0.001)
        return reply
