"""`Stream`: a description of a source of items and the steps that process them.

A stream does nothing by itself. `fold`, `to_list`, `for_each` and `to` return programs, which run
the stream and always close its sources.

Synchronous steps work on iterators, so one step of the program processes many items. The idea comes
from the chunks of FS2 (Chiusano and Pilquist, functional streams for Scala).
"""

from __future__ import annotations

from contextvars import ContextVar
from itertools import islice
from typing import TYPE_CHECKING, Any, Final, Generic, NamedTuple, final

from typing_extensions import override

from effactor._arguments import check_plain, check_type, count, number
from effactor.programs._do import Do, program
from effactor.programs._names import name_of_function
from effactor.programs._program import Program, Pure
from effactor.programs._structure import FunctionValue, a_function, slotted
from effactor.programs._typevars import E2, F2, A, A_co, B, E_co, F_co

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterator

    from effactor.programs._program import Program
    from effactor.streams._sources import Sink


AT_ONCE: Final = 1000
"""The maximum number of items that a source returns before other programs run."""


def _nothing() -> None:
    """Acknowledge nothing."""


def unacknowledged() -> Callable[[], object]:
    """Take the place of `Running.taken` where no source wants to know what has been handled."""
    return _nothing


def no_event() -> object:
    """Take the place of `Running.event` where no item is made of an agent's event."""
    return 0


class Running(NamedTuple):
    """One run of a stream.

    Attributes:
        pull: Returns an iterator of the next items; None at the end, as often as it is run then.
            The iterator may be empty. It takes items from the sources when it is asked for them,
            and must be exhausted before the next pull.
        close: Leaves the sources, at whatever point. A second time it does nothing.
        taken: Returns a function, to be called once all items that have been taken so far are
            handled. It acknowledges the messages of consumer groups.
        event: Returns the agent's event of which the last item was made, for `HANDLED`; 0 if that
            is none, or several together; None if its app stops.
    """

    pull: Program[Iterator[Any] | None, Any, Any]
    close: Program[None, Any, Any]
    taken: Callable[[], Callable[[], object]] = unacknowledged
    event: Callable[[], object] = no_event

    def of(self, *runs: Running) -> Running:
        """Return this run, which combines others, without what none of these has."""
        taken = self.taken if any(r.taken is not unacknowledged for r in runs) else unacknowledged
        event = self.event if any(r.event is not no_event for r in runs) else no_event
        return self._replace(taken=taken, event=event)


HANDLED: Final[ContextVar[Any]] = ContextVar("HANDLED", default=None)
"""The latest event of a stream agent that this task has got: a `Handling`, or None."""


class Stream(FunctionValue, Generic[A_co, E_co, F_co]):
    """A stream of items of type `A`, which may fail with an `E` and needs the effects `F`.

    A stream can run many times, and each run starts from the beginning. Messages of consumer groups
    are acknowledged after the last step.
    """

    __slots__ = ()

    def begin(self) -> Running:
        """Start a run. Nothing happens before its first pull."""
        raise NotImplementedError

    # ------------------------------------------------------------ steps

    def map(self, function: Callable[[A_co], B]) -> Stream[B, E_co, F_co]:
        """Apply a function to each item."""
        a_plain_function("map", "function", function, "the new item")
        return Map(self, function)

    def filter(self, keeps: Callable[[A_co], bool]) -> Stream[A_co, E_co, F_co]:
        """Keep only the items for which a function returns true."""
        a_plain_function("filter", "keeps", keeps, "whether to keep an item")
        return Filter(self, keeps)

    def scan(self, function: Callable[[B, A_co], B], initial: B) -> Stream[B, E_co, F_co]:
        """Like `fold`, but return each intermediate result."""
        a_plain_function("scan", "function", function, "the next result")
        return Scan(self, function, initial)

    def take(self, number: int) -> Stream[A_co, E_co, F_co]:
        """Return only the first *number* items, then close the sources."""
        return Take(self, count("take", "number", number, 0))

    def batch(self, size: int, *, within: float | None = None) -> Stream[list[A_co], E_co, F_co]:
        """Collect items into lists.

        Args:
            size: The number of items in a list. The last list may be shorter.
            within: Seconds after which an incomplete list is returned, counted from its first item;
                None for no limit.

        Raises:
            ValueError: If *size* is below 1, or *within* not above 0.
        """
        if within is not None:
            number("batch", "within", within, above=True, others=" or None")
        return Batches(self, count("batch", "size", size), within)

    def flat_map(
        self, function: Callable[[A_co], Stream[B, E2, F2]]
    ) -> Stream[B, E_co | E2, F_co | F2]:
        """Replace each item by the items of the stream that a function returns for it."""
        a_function("flat_map", "function", function, "a Stream")
        return FlatMap(self, function)

    def traverse(
        self,
        function: Callable[[A_co], Program[B, E2, F2]],
        concurrency: int = 1,
        *,
        ordered: bool = True,
    ) -> Stream[B, E_co | E2, F_co | F2]:
        """Run a program for each item, and return the results.

        Args:
            function: Called with an item; returns the program.
            concurrency: The maximum number of programs that run at the same time. With *ordered*, a
                result that waits for an earlier result counts as running.
            ordered: Whether the results have the order of the items, or the order of completion.

        Raises:
            ValueError: If *concurrency* is below 1.
        """
        a_function("traverse", "function", function, "a program")
        return Traverse(self, function, count("traverse", "concurrency", concurrency), ordered)

    def throttle(self, items: int, per: float) -> Stream[A_co, E_co, F_co]:
        """Limit the rate to *items* per *per* seconds. The sources wait.

        Raises:
            ValueError: If *items* is below 1, or *per* not above 0.
        """
        per = number("throttle", "per", per, above=True)
        return Throttle(self, count("throttle", "items", items), per)

    def merge(self, *others: Stream[B, E2, F2]) -> Stream[A_co | B, E_co | E2, F_co | F2]:
        """Return the items of several streams in order of arrival.

        It ends when all streams have ended. A stream is read again only when its last items have
        been handled.
        """
        for other in others:
            a_stream("merge", "others", other)
        return Merge((self, *others))

    def __and__(self, other: Stream[B, E2, F2]) -> Both[A_co, B, E_co | E2, F_co | F2]:
        """Merge two streams. The result also has the method `join`."""
        return Both(self, other) if isinstance(other, Stream) else NotImplemented  # pyright: ignore[reportUnnecessaryIsInstance]

    # ------------------------------------------------------------ ends

    def fold(self, function: Callable[[B, A_co], B], initial: B) -> Program[B, E_co, F_co]:
        """Combine all items into one result, from the left.

        Args:
            function: Called with the current result and an item; returns the next result.
            initial: The initial result.

        Returns:
            A program that returns the last result.
        """
        a_plain_function("fold", "function", function, "the next result")
        return Fold(self, function, initial)

    def to_list(self) -> Program[list[A_co], E_co, F_co]:
        """Return a program that returns all items in a list."""
        return ToList(self)

    def for_each(
        self, function: Callable[[A_co], Program[Any, E2, F2]]
    ) -> Program[int, E_co | E2, F_co | F2]:
        """Run a program for each item, one after another.

        Args:
            function: Called with an item; returns the program.

        Returns:
            A program that returns the number of items.
        """
        a_function("for_each", "function", function, "a program")
        return ForEach(self, function)

    def to(self, sink: Sink[A_co]) -> Program[int, E_co, F_co]:
        """Send each item to a sink, one after another.

        Args:
            sink: A `Topic`, an actor's ref, a `Queue`, or a function, `def` or `async def`.

        Returns:
            A program that returns the number of items.
        """
        sending(sink)
        return SendTo(self, sink)

    def __aiter__(self: Stream[A, E2]) -> AsyncIterator[A]:
        """Iterate over the items in the current actor system: `async for item in stream`.

        In a handler, this is the actor's system; elsewhere, the innermost `async with
        ActorSystem()`. To choose a system, use `system.items(stream)`.

        Raises:
            RuntimeError: If there is no actor system.
        """
        from effactor_interpreters.runtime.system.actor_system import ActorSystem

        return aiter(ActorSystem._here("async for").items(self))  # noqa: SLF001 # pyright: ignore[reportPrivateUsage]

    @override
    def __repr__(self) -> str:
        return f"<Stream: {self.describe()}>"

    def describe(self) -> str:
        """Describe the source and the steps in a few words."""
        raise NotImplementedError


def a_plain_function(where: str, argument: str, value: Any, result: str) -> None:
    """Check that *value* is a plain function, not a coroutine function."""
    a_function(where, argument, value, result)
    check_plain(where, argument, value, "; write traverse(lambda item: free_call(function, item))")


def a_stream(where: str, argument: str, given: object) -> None:
    """Check that a value is a stream."""
    check_type(where, argument, given, Stream, "a Stream", "; write stream_of(...)")


@slotted
class After(Stream[A_co, E_co, F_co]):
    """A stream that processes the items of another stream."""

    source: Stream[Any, Any, Any]

    @override
    def describe(self) -> str:
        return f"{self.source.describe()}, {self.step()}"

    def step(self) -> str:
        """Describe the step in a few words."""
        raise NotImplementedError


@slotted
class Applying(After[A_co, E_co, F_co]):
    """A step that calls a function with each item."""

    function: Callable[..., Any]

    @override
    def step(self) -> str:
        name = type(self).__name__.lower().replace("flatmap", "flat_map")
        return f"{name} {name_of_function(self.function)}"


@final
class Map(Applying[A_co, E_co, F_co]):
    """Apply a function to each item."""

    __slots__ = ()

    @override
    def begin(self) -> Running:
        function = self.function
        # No `map`: that would take a StopIteration of the function for the end.
        return _changing(self.source.begin(), lambda items: (function(item) for item in items))


@final
class Filter(Applying[A_co, E_co, F_co]):
    """Keep only some items."""

    __slots__ = ()

    @override
    def begin(self) -> Running:
        keeps = self.function
        return _changing(self.source.begin(), lambda items: (i for i in items if keeps(i)))


@final
@slotted
class Scan(Applying[A_co, E_co, F_co]):
    """Return each result of a fold."""

    initial: Any

    @override
    def begin(self) -> Running:
        last = self.initial

        def scanned(items: Iterator[Any]) -> Iterator[Any]:
            nonlocal last
            for item in items:
                last = self.function(last, item)
                yield last

        return _changing(self.source.begin(), scanned)


@final
@slotted
class Take(After[A_co, E_co, F_co]):
    """Return the first items only."""

    number: int

    @override
    def step(self) -> str:
        return f"take {self.number}"

    @override
    def begin(self) -> Running:
        run, left = self.source.begin(), self.number

        def taken(items: Iterator[Any]) -> Iterator[Any]:
            nonlocal left
            for item in islice(items, left):
                left -= 1
                yield item

        first = _changing(run, taken).pull
        # What is still to be acknowledged keeps a source open until the end of the stream.
        last = run.close if run.taken is unacknowledged else Pure(None)
        return run._replace(pull=Pure(None).bind(lambda _: first if left else last))


def _changing(run: Running, change: Callable[[Iterator[Any]], Iterator[Any]]) -> Running:
    """Change the iterators of a run."""
    return run._replace(pull=run.pull.map(lambda items: None if items is None else change(items)))


def one_by_one(run: Running) -> Program[tuple[Any, ...] | None, Any, Any]:
    """Make a program that takes the next item of a run, each time that it is run.

    It returns the item in a tuple, None at the end, and an empty tuple if a pull has brought none:
    then all before it can be acknowledged before a longer wait.
    """
    items: Iterator[Any] = iter(())

    @program
    def take() -> Do[tuple[Any, ...] | None, Any, Any]:
        nonlocal items
        for item in items:
            return (item,)
        more = yield from run.pull
        if more is None:
            return None
        items = more
        return tuple(islice(items, 1))

    return take()


@final
class FlatMap(Applying[A_co, E_co, F_co]):
    """Return the items of a stream for each item."""

    __slots__ = ()

    @override
    def begin(self) -> Running:
        run = self.source.begin()
        take = one_by_one(run)
        inner: Running | None = None  # the run of the stream of the last item
        before = run.taken()  # acknowledges the items before that one

        @program
        def pull() -> Do[Iterator[Any] | None, Any, Any]:
            nonlocal before, inner
            current = inner
            if current is None:
                before = run.taken()
                found = yield from take
                if not found:
                    return None if found is None else iter(())
                made: Stream[Any, Any, Any] = self.function(*found)
                a_stream("flat_map", "the result of function", made)
                current = inner = made.begin()
            items: Iterator[Any] | None = yield from current.pull
            if items is not None:
                return items
            yield from current.close
            inner = None
            return iter(())

        @program
        def close() -> Do[None, Any, Any]:
            closing: Program[Any, Any, Any] = Pure(None) if inner is None else inner.close
            yield from closing.ensure(run.close)

        def taken() -> Callable[[], object]:
            if inner is None:
                return run.taken()
            outer, own = before, inner.taken()
            return lambda: (outer(), own())

        return Running(pull(), close(), taken, run.event)


# At the end, because these modules need `Stream`.
from effactor.streams._concurrent import Batches, Merge, Throttle, Traverse  # noqa: E402
from effactor.streams._event_time import Both  # noqa: E402
from effactor.streams._sources import Fold, ForEach, SendTo, ToList, sending  # noqa: E402
