"""Where the items of a stream go: the sinks of `to`, and the loop of `for_each`."""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, TypeAlias

from effactor._internal.arguments import check_type
from effactor._internal.quoting import outlined
from effactor._internal.typevars import A
from effactor.actors._ask_tell_stop import free_tell
from effactor.actors._ref import ActorRef
from effactor.coordination._queue import Queue
from effactor.programs._call import free_call
from effactor.programs._do import Do, program
from effactor.programs._program import Program
from effactor.programs._structure import is_program
from effactor.streams._running import Running
from effactor.topics._operations import free_publish
from effactor.topics._topic import Topic

Sink: TypeAlias = Topic[A] | ActorRef[A] | Queue[A] | Callable[[A], Awaitable[Any] | None]  # noqa: UP040
"""A destination for `Stream.to`: a topic, an actor, a queue, or a function."""


def sender_for[A](sink: Sink[A]) -> Callable[[A], Program[Any]]:
    """Return a function from an item to the program that sends it to *sink*."""
    if isinstance(sink, Topic):
        return partial(free_publish, sink)
    if isinstance(sink, ActorRef):
        return partial(free_tell, sink)
    if isinstance(sink, Queue):
        return sink.put
    check_type("to", "sink", sink, Callable, "a Topic, an ActorRef, a Queue or a function")
    return partial(free_call, sink)


@program
def run_each(function: Callable[[Any], Any], run: Running) -> Do[int, Any, Any]:
    """Run the program `function(item)` for each item, and return the number of items."""
    handled = 0
    while (items := (yield from run.pull)) is not None:
        for item in items:
            item_program = function(item)
            if not is_program(item_program):
                raise TypeError(
                    "for_each: the result of function must be a Program, got "
                    f"{outlined(item_program)}; for a plain function write to(function)"
                )
            yield from item_program
            run.acknowledge()
            handled += 1
        # A filter may have dropped the last items, which must be acknowledged too.
        run.acknowledge()
    return handled
