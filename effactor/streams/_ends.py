"""Ends of streams: programs that consume all items, and the sinks of `Stream.to`."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial, reduce
from typing import TYPE_CHECKING, Any, TypeAlias, final

from typing_extensions import TypeVar, override

from effactor._quoting import quoted
from effactor.actors._ref import ActorRef
from effactor.coordination._queue import Queue
from effactor.programs._do import Do, program
from effactor.programs._environment import free_call
from effactor.programs._program import Composite
from effactor.programs._sending import free_tell
from effactor.programs._structure import is_program, slotted
from effactor.streams._stream import A_co, E_co, F_co
from effactor.topics._operations import free_publish
from effactor.topics._topic import Topic

if TYPE_CHECKING:
    from effactor.programs._program import Program
    from effactor.streams._stream import Running, Stream

A = TypeVar("A")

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
    if callable(sink):
        return partial(free_call, sink)
    raise TypeError(
        f"to: sink must be a Topic, an ActorRef, a Queue or a function, got {quoted(sink)}"
    )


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
