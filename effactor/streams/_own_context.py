"""Gives the iterator of a stream's source one context, from its first item to its end.

Several forks of a stream may advance one generator. Its variables must reach none of them, and its
tokens must stay valid.

A stream does not close a generator that it leaves early, because the generator's owner may want to
continue it. Python closes it when the last reference goes. If that reference is ours, we drop it in
the generator's context, so that a `with` block in the generator ends where it has begun.
"""

from collections.abc import Callable, Iterable, Iterator
from contextvars import copy_context
from itertools import repeat
from operator import attrgetter
from typing import Any, cast, final

from effactor.streams._sources import IteratorSource, Source


@final
class _MadeIterator:
    """Holds an iterator that the stream has made itself, as an `IteratorSource` holds a user's."""

    def __init__(self, items: Iterable[object]) -> None:
        self.context = copy_context()
        self.origin: object = self.context.run(iter, items)

    def __del__(self) -> None:
        self.context.run(setattr, self, "origin", None)


def iterate(source: Source[Any]) -> Iterator[Any]:
    """Return an iterator over a synchronous source, whose code runs in a copy of this context."""
    items = cast("Iterable[object]", source.origin)
    if type(items) in {list, tuple, range}:  # they run no code of the user
        return iter(items)
    made = _MadeIterator(items)
    holder: IteratorSource[Any] | _MadeIterator = made
    context = made.context
    if isinstance(source, IteratorSource) and made.origin is items:
        holder = source
        context = source.own_context()
    # The result reaches the iterator through the holder, and thus keeps the holder alive.
    iterators = map(attrgetter("origin"), repeat(holder))
    run: Callable[..., object] = context.run
    return map(run, repeat(next), iterators)
