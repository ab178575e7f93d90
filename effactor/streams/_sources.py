"""Where streams begin and end: their sources, and the programs that consume all their items."""

from __future__ import annotations

from collections.abc import AsyncIterable, Awaitable, Callable, Iterable, Iterator
from functools import partial, reduce
from sys import maxsize
from typing import TYPE_CHECKING, Any, Protocol, TypeAlias, final, overload

from returns.maybe import Maybe, Some
from typing_extensions import override

from effactor._arguments import check_type, count, number
from effactor._quoting import quoted
from effactor.actors._ref import ActorRef
from effactor.coordination._queue import Queue
from effactor.programs._do import Do, program
from effactor.programs._environment import free_call
from effactor.programs._names import shown
from effactor.programs._operation import InternalOperation
from effactor.programs._program import Composite, Program, Pure
from effactor.programs._replies import CREDITS, free_ask_stream
from effactor.programs._sending import free_tell
from effactor.programs._structure import is_program, slotted
from effactor.programs._typevars import A, A_co, E, E_co, F_co, M
from effactor.streams._concurrent import Throttle
from effactor.streams._stream import Running, Stream, unacknowledged
from effactor.topics._operations import free_publish
from effactor.topics._topic import Subscription, Topic, subscription_of

if TYPE_CHECKING:
    from effactor.actors._message import Query
    from effactor.errors import AskFailed
    from effactor.programs._program import Program
    from effactor.programs._replies import Replies as Handle


def stream_of(items: Iterable[A] | AsyncIterable[A], *, ahead: int = 0) -> Stream[A]:
    """Create a stream from an iterable or an async iterable.

    Args:
        items: The iterable, such as a list, a `Channel`, an async generator or the run of an agent.
            Each run of the stream iterates from the start, so an iterator can be used once. Closing
            the stream closes an async generator.
        ahead: The maximum number of items that are read in advance from an async iterable. A larger
            number can be faster.

    Raises:
        ValueError: If *ahead* is negative.
    """
    if isinstance(items, Stream):
        return items  # pyright: ignore[reportUnknownVariableType]
    expected = "an iterable or an async iterable"
    check_type("stream_of", "items", items, AsyncIterable | Iterable, expected)
    return Source(items, count("stream_of", "ahead", ahead, 0))


def received(topic: Topic[M] | Subscription[M]) -> Stream[M]:
    """Create a stream of the new messages of a topic.

    Args:
        topic: The topic, or a `Subscription`. With a group, a message is acknowledged after the
            last step of the stream.
    """
    return Source(subscription_of("received", topic))


@overload
def replies(
    ref: ActorRef[M],
    message: Query[M, list[A], E],
    *,
    timeout: float | None = None,
    ahead: int = CREDITS,
) -> Stream[A, AskFailed | E]: ...
@overload
def replies(
    ref: ActorRef[M], message: M, *, timeout: float | None = None, ahead: int = CREDITS
) -> Stream[Any, Any]: ...
def replies(
    ref: ActorRef[Any], message: Any, *, timeout: float | None = None, ahead: int = CREDITS
) -> Stream[Any, Any]:
    """Create a stream from the streamed reply of an actor.

    The arguments are those of `free_ask_stream`; *ahead* is its `credits`.
    """
    return Replies(free_ask_stream(ref, message, timeout=timeout, credits=ahead))


def every(seconds: float) -> Stream[int]:
    """Create a stream of the numbers 0, 1, 2 and so on, one every *seconds*.

    The first number arrives at once. If the consumer is slow, the numbers do not pile up.

    Raises:
        ValueError: If it is not above 0.
    """
    return Every(number("every", "seconds", seconds, above=True))


# ------------------------------------------------------------------ what interpreters open


class Opened(Protocol):
    """An opened `Source`, for one run. `Running` explains `pull` and `taken`."""

    def pull(self) -> Iterator[Any] | Awaitable[Iterator[Any] | None] | None: ...

    def leave(self) -> Awaitable[None] | None: ...

    def taken(self) -> Callable[[], object]: ...


@final
class Known:
    """An opened source whose items are known, for interpreters without I/O."""

    def __init__(self, items: Iterable[Any]) -> None:
        self._items: Iterator[Any] | None = iter(items)

    def pull(self) -> Iterator[Any] | None:
        """Return all items, then None."""
        items, self._items = self._items, None
        return items

    def leave(self) -> None:
        """Do nothing."""

    taken = staticmethod(unacknowledged)


@final
@slotted
class Source(Stream[A]):
    """The items of an iterable, or the messages of topics."""

    origin: Iterable[A] | AsyncIterable[A] | Subscription[A]
    ahead: int = 0

    @override
    def begin(self) -> Running:
        opened: Opened | None = None

        @program
        def pull() -> Do[Iterator[A] | None, Any, Any]:
            nonlocal opened
            if opened is None:
                opened = yield from Open(self)
            items: Iterator[A] | None = yield from Wait(self, opened.pull)
            return items

        def close(_: None) -> Program[None, Any, Any]:
            return Pure(None) if opened is None else Wait(self, opened.leave)

        def taken() -> Callable[[], object]:
            return unacknowledged() if opened is None else opened.taken()

        is_group = isinstance(self.origin, Subscription) and self.origin.group is not None
        return Running(pull(), Pure(None).bind(close), taken if is_group else unacknowledged)

    @override
    def describe(self) -> str:
        if isinstance(self.origin, Subscription):
            return f"messages of {self.origin.describe()}"
        return quoted(self.origin, 60)


@final
@slotted
class Open(InternalOperation[Opened]):
    """Begin to take the items of a source."""

    source: Source[Any]

    @override
    def describe(self) -> str:
        return f"read {self.source.describe()}"


@final
@slotted
class Wait(InternalOperation[Any]):
    """Call a function of what is opened, and wait for its result."""

    stream: Stream[Any, Any, Any]
    function: Callable[[], Any]

    @override
    def describe(self) -> str:
        return f"wait for {self.stream.describe()}"


# ------------------------------------------------------------------ what programs do alone


@final
@slotted
class Replies(Stream[A]):
    """The items that an actor's handler yields."""

    ask: Program[Handle[A, Any], Any]

    @override
    def begin(self) -> Running:
        opened: Handle[A, Any] | None = None

        @program
        def pull() -> Do[Iterator[A] | None, Any, Any]:
            nonlocal opened
            if opened is None:
                opened = yield from self.ask
            return (yield from opened.next().map(_one_item))

        def close(_: None) -> Program[None, Any, Any]:
            return Pure(None) if opened is None else opened.close()

        return Running(pull(), Pure(None).bind(close))

    @override
    def describe(self) -> str:
        return f"replies: {shown(self.ask, 60)}"


def _one_item(reply: Maybe[Any]) -> Iterator[Any] | None:
    return iter((reply.unwrap(),)) if isinstance(reply, Some) else None


@final
@slotted
class Every(Stream[int]):
    """Numbers at regular times."""

    seconds: float

    @override
    def begin(self) -> Running:
        return Throttle(Source(range(maxsize)), 1, self.seconds).begin()

    @override
    def describe(self) -> str:
        return f"every {self.seconds:g} s"


Sink: TypeAlias = Topic[A] | ActorRef[A] | Queue[A] | Callable[[A], Awaitable[Any] | None]
"""A topic, an actor, a queue, or a function."""


def sending(sink: Sink[A]) -> Callable[[A], Program[Any]]:
    """Return what makes the program that sends an item."""
    if isinstance(sink, Topic):
        return partial(free_publish, sink)
    if isinstance(sink, ActorRef):
        return partial(free_tell, sink)
    if isinstance(sink, Queue):
        return sink.put
    check_type("to", "sink", sink, Callable, "a Topic, an ActorRef, a Queue or a function")
    return partial(free_call, sink)


@slotted
class End(Composite[A_co, E_co, F_co]):
    """Consume all items of a stream, and always close its sources."""

    stream: Stream[Any, Any, Any]

    @override
    def expand(self) -> Program[A_co, E_co, F_co]:
        run = self.stream.begin()
        return self.taking(run).ensure(run.close)

    def taking(self, run: Running) -> Program[Any, Any, Any]:
        """Return the program that consumes the items."""
        raise NotImplementedError


@final
@slotted
class Fold(End[A_co, E_co, F_co]):
    """Combine all items into one result."""

    function: Callable[[Any, Any], Any]
    initial: Any

    @override
    @program
    def taking(self, run: Running) -> Do[Any, Any, Any]:
        result = self.initial
        while (items := (yield from run.pull)) is not None:
            result = reduce(self.function, items, result)
            run.taken()()
        return result


@final
class ToList(End[A_co, E_co, F_co]):
    """Return all items in a list."""

    __slots__ = ()

    @override
    @program
    def taking(self, run: Running) -> Do[list[Any], Any, Any]:
        found: list[Any] = []
        while (items := (yield from run.pull)) is not None:
            found += items
            run.taken()()
        return found


@final
@slotted
class ForEach(End[A_co, E_co, F_co]):
    """Run a program for each item."""

    function: Callable[[Any], Program[Any, Any, Any]]

    @override
    def taking(self, run: Running) -> Program[int, Any, Any]:
        return _run_each(self.function, run)


@final
@slotted
class SendTo(End[A_co, E_co, F_co]):
    """Send each item to a sink."""

    sink: Any

    @override
    def taking(self, run: Running) -> Program[int, Any, Any]:
        return _run_each(sending(self.sink), run)


@program
def _run_each(function: Callable[[Any], Any], run: Running) -> Do[int, Any, Any]:
    number = 0
    while (items := (yield from run.pull)) is not None:
        for item in items:
            made = function(item)
            if not is_program(made):
                raise TypeError(
                    f"for_each: the result of function must be a Program, got {quoted(made)}; "
                    "for a plain function write to(function)"
                )
            yield from made
            run.taken()()
            number += 1
        run.taken()()  # items at the end may have been left out
    return number
