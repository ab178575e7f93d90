"""Synchronous steps of streams, such as `map` and `filter`."""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, Any, final

from typing_extensions import override

from effactor.programs._do import Do, program
from effactor.programs._names import name_of_function
from effactor.programs._program import Program, Pure
from effactor.programs._structure import slotted
from effactor.programs._typevars import A_co, E_co, F_co
from effactor.streams._stream import Running, Stream, a_stream, unacknowledged

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator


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
