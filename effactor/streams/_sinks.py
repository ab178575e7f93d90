"""The sinks of `Stream.to`."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, Any, TypeAlias

from typing_extensions import TypeVar

from effactor._quoting import quoted
from effactor.actors._ref import ActorRef
from effactor.coordination._queue import Queue
from effactor.programs._environment import free_call
from effactor.programs._sending import free_tell
from effactor.topics._operations import free_publish
from effactor.topics._topic import Topic

if TYPE_CHECKING:
    from effactor.programs._program import Program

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
