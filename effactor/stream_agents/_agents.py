"""`StreamAgent`: an async function that handles a stream of events, and can reply to them."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from contextlib import asynccontextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Generic, TypeAlias, final

from typing_extensions import override

import effactor.stream_agents._instances as instances
from effactor._arguments import check_type, waiting_time
from effactor._quoting import quoted
from effactor.errors import ActorStopped, AskFailed, HandlerFailed, MessageDropped
from effactor.programs._environment import free_call
from effactor.programs._typevars import R, V
from effactor.stream_agents._handling import send
from effactor.stream_agents._topics import AppTopic
from effactor.streams._sources import stream_of
from effactor.topics._codecs import Envelope
from effactor.topics._topic import Topic
from effactor.topics._topic import topic as named_topic

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator, Iterable

    from effactor.programs._program import Program
    from effactor.stream_agents._streams import StreamT
    from effactor.streams._stream import Stream


Many: TypeAlias = "Iterable[V] | AsyncIterable[V]"
"""The values for `map` and `join`: an iterable or an async iterable."""

_AT_ONCE: Final = 100
"""How many asks of `map` and `join` wait for replies at the same time."""


@final
class StreamAgent(Generic[V, R]):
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
        instances.check_parameter(f"agent {name}", function)
        self.function: Final = function
        self.name: Final = name
        self.group: Final = f"{topic.app.id}-{name}"
        self.topic: Final = topic
        self.concurrency: Final = concurrency
        self.rules: Final = rules  # for its subscriptions
        self.sinks: Final = [self._sink(sink) for sink in sinks]
        if not instances.yields(f"agent {name}", function) and sinks:
            what = "the function never yields, so its sinks would receive nothing"
            raise TypeError(f"agent {name}: {what}; write `yield value`")
        if concurrency > 1 and (step := instances.needs_order(function)):
            hint = "write concurrency=1, and start more workers"
            raise ValueError(f"agent {name}: {step} needs events in order; {hint}")
        topic.serve(*instances.types_of(function).values())

    def _sink(self, sink: Any) -> Callable[[Any], Any]:
        """Return the function that gives a sink what the agent yields."""
        to: Any = sink  # which `isinstance` does not narrow to unknown types
        if isinstance(sink, StreamAgent):
            return to.cast  # type: ignore[no-any-return]
        if isinstance(sink, AppTopic):
            return lambda value: to.send(value=value)
        if isinstance(sink, Topic):
            return lambda value: send(self.topic.app.connected().system, to, value, None)
        what = "a function, a topic or an agent"
        check_type(f"agent {self.name}", "a sink", sink, Callable, what)
        return to  # type: ignore[no-any-return]

    # ------------------------------------------------------------ one event

    def cast(
        self, value: V, *, key: object = None, partition: int | None = None
    ) -> Coroutine[Any, Any, None]:
        """Send an event to the agent, without waiting for a reply.

        The call returns when the broker has stored the event, which waits there until a worker runs
        the agent. Inside an agent, it returns at once:
        the event is sent when the agent's own event has been handled, and not if that fails.

        Args:
            value: The event.
            key: Key of the event. Events with the same key stay in order.
            partition: Number of the partition; None lets the key choose it.

        Raises:
            ActorStopped: If the app has not started, and has no broker.
            Unencodable: If the event cannot be encoded.
            TypeError: If the event has the wrong type, or the key is no string, integer, tuple or
                model.
            ValueError: If there is no such partition.
        """
        return self.topic.send(value=value, key=key, partition=partition)

    async def ask(
        self,
        value: V,
        *,
        key: object = None,
        partition: int | None = None,
        reply_to: StreamAgent[Any, Any] | AppTopic[Any] | str | None = None,
        correlation_id: str | None = None,
        timeout: float | None = None,
    ) -> R:
        """Send an event to the agent, and wait for the reply.

        The reply is the first value that the agent yields for the event.

        Args:
            value: The event.
            key: See `cast`.
            partition: See `cast`.
            reply_to: Topic for the reply, which others can then read too; None for a topic of this
                process.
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
        """
        request = Envelope(value, correlation_id or "", _name_of(reply_to))
        try:
            return await self._ask(request, key, partition, timeout)
        except HandlerFailed as failed:
            raise failed.cause from failed.cause.__cause__

    async def send(
        self,
        key: object = None,
        value: Any = None,
        partition: int | None = None,
        reply_to: StreamAgent[Any, Any] | AppTopic[Any] | str | None = None,
        correlation_id: str | None = None,
    ) -> None:
        """Send an event to the agent, and send the reply to another agent or topic.

        The arguments are those of `ask`. The other agent receives the reply as an event.
        """
        if reply_to is not None:
            value = Envelope(value, correlation_id or "", _name_of(reply_to))
        await self.cast(value, key=key, partition=partition)

    def runs_nowhere(self) -> bool:
        """Tell whether this is certain; a broker on a server does not know it at once.

        :meta private:
        """
        broker = self.topic.app.connected().system.topics.broker
        return broker.members(self.topic.name, self.group) == 0

    async def _ask(
        self, request: Envelope, key: object, partition: int | None, timeout: float | None
    ) -> R:
        """Do what `ask` does, but raise `HandlerFailed` if the agent has failed."""
        waiting_time("ask", timeout)
        topic, value, here = self.topic, request.value, self.topic.app.connected()
        if self.runs_nowhere():
            why = "does not run in any worker; write await app.start()"
            raise ActorStopped(self.name, value, why)
        place = topic.parts[0], topic.key_of(value, key, partition), partition
        seconds = topic.app.ask_timeout if timeout is None else timeout
        reply = await here.replies.ask(self.name, request, place, seconds)
        if reply.dropped:
            raise MessageDropped(self.name, value, reply.dropped)
        if reply.error is not None:
            raise HandlerFailed(self.name, value, reply.error)
        return here.system.topics.decode(topic.codec, reply.value)  # type: ignore[no-any-return]

    # ------------------------------------------------------------ many events

    def map(self, values: Many[V]) -> AsyncIterator[R]:
        """Ask for each value, and yield the replies in the order of their arrival.

        Write `async for reply in agent.map(values)`, with an iterable or an async iterable. The
        number of values is unlimited; at most 100 asks wait at the same time.
        """
        return aiter(self.topic.app.connected().system.public.items(self.free_map(values)))

    def kvmap(self, items: Many[tuple[Any, V]]) -> AsyncIterator[R]:
        """Ask like `map`, with pairs of a key and a value."""
        return aiter(self.topic.app.connected().system.public.items(self.free_kvmap(items)))

    async def join(self, values: Many[V]) -> list[R]:
        """Ask for each value, and return all replies in the order of the values."""
        return await self.topic.app.connected().system.public.run_free(self.free_join(values))

    async def kvjoin(self, items: Many[tuple[Any, V]]) -> list[R]:
        """Ask like `join`, with pairs of a key and a value."""
        return await self.topic.app.connected().system.public.run_free(self.free_kvjoin(items))

    # ------------------------------------------------------------ as programs

    def free_cast(self, value: V, *, key: object = None) -> Program[None, AskFailed]:
        """Return a program that sends an event, like `cast`."""
        return free_call(partial(self.cast, value, key=key)).refine(AskFailed)

    def free_ask(
        self, value: V, *, key: object = None, timeout: float | None = None
    ) -> Program[R, AskFailed]:
        """Return a program that asks, like `ask`. Exceptions of the agent are `HandlerFailed`."""
        return free_call(self._ask, Envelope(value), key, None, timeout).refine(AskFailed)

    def free_map(self, values: Many[V]) -> Stream[R, AskFailed]:
        """Return the replies of `map` as a stream for programs."""
        return stream_of(values).traverse(self.free_ask, _AT_ONCE, ordered=False)

    def free_kvmap(self, items: Many[tuple[Any, V]]) -> Stream[R, AskFailed]:
        """Return the replies of `kvmap` as a stream for programs."""
        return stream_of(items).traverse(self._ask_pair, _AT_ONCE, ordered=False)

    def free_join(self, values: Many[V]) -> Program[list[R], AskFailed]:
        """Return a program that asks, like `join`."""
        return stream_of(values).traverse(self.free_ask, _AT_ONCE).to_list()

    def free_kvjoin(self, items: Many[tuple[Any, V]]) -> Program[list[R], AskFailed]:
        """Return a program that asks, like `kvjoin`."""
        return stream_of(items).traverse(self._ask_pair, _AT_ONCE).to_list()

    def _ask_pair(self, item: tuple[Any, V]) -> Program[R, AskFailed]:
        return self.free_ask(item[1], key=item[0])

    @asynccontextmanager
    async def test_context(self) -> AsyncGenerator[instances.TestedAgent[V, R]]:
        """Run the app's agents in a test, with a broker in memory, without tasks and timers.

        `async with adding.test_context() as agent: assert await agent.put(Add(2, 2)) == 4`
        """
        async with self.topic.app.test_context():
            yield instances.TestedAgent(self)

    @override
    def __repr__(self) -> str:
        return f"<agent {self.name}>"


def _name_of(target: StreamAgent[Any, Any] | AppTopic[Any] | str | None) -> str:
    """Return the name of the topic that replies go to; "" for None."""
    if target is None:
        return ""
    if isinstance(target, StreamAgent):
        return target.topic.name
    if isinstance(target, AppTopic | Topic):
        return target.name
    if isinstance(target, str):  # pyright: ignore[reportUnnecessaryIsInstance]
        return named_topic(target, object).name  # which refuses what no broker can keep
    raise TypeError(f"reply_to must be an agent, a topic or its name, got {quoted(target)}")
