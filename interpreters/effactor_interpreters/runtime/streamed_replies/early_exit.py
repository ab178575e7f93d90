"""End a streamed reply when the last `async for` over it is left early, as by `break`."""

from __future__ import annotations

from asyncio import Future
from threading import get_ident
from typing import TYPE_CHECKING, Any, Generic, Self

from typing_extensions import TypeVar, override

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterator

    from effactor_interpreters.runtime.scheduling.scheduler import Scheduler

T = TypeVar("T")


class Iterated(Generic[T]):
    """Items for one `async for`. To leave the loop early stops whatever makes them.

    It is an async context manager, too, for code that keeps it in a variable.
    """

    __slots__ = ("_loops",)

    def __init__(self) -> None:
        self._loops: int = 0

    def __aiter__(self) -> Loop[T]:
        """Iterate over the items, once."""
        self._loops += 1
        return Loop(self.__anext__, self._loop_ended)

    def _loop_ended(self) -> None:
        """Leave it, unless others iterate over it."""
        self._loops -= 1
        if not self._loops:
            self._forgotten()

    async def __anext__(self) -> T:
        """Wait for the next item."""
        raise NotImplementedError

    async def aclose(self) -> None:
        """Leave it."""
        raise NotImplementedError

    async def __aenter__(self) -> Self:
        """Return itself."""
        return self

    async def __aexit__(self, *_error: object) -> None:
        """Leave it."""
        await self.aclose()

    def __del__(self) -> None:
        """Close it, because no other code can do this."""
        self._forgotten()

    def _forgotten(self) -> None:
        """Leave it if it has not ended. Called on any thread, perhaps more than once."""
        raise NotImplementedError


class Pulled(Iterated[T]):
    """Items that a stream takes many at a time, and a loop one by one."""

    __slots__ = ()

    def pull(self) -> Iterator[T] | Future[Iterator[T]] | None:
        """Return the items that are there, or wait for some; None at the end."""
        raise NotImplementedError

    def taken(self) -> Callable[[], object]:
        """Return what acknowledges all items that have been taken so far."""
        raise NotImplementedError

    @override
    async def __anext__(self) -> T:
        """Acknowledge the items before, and wait for the next one."""
        self.taken()()
        while True:
            found = self.pull()
            if isinstance(found, Future):
                found = await found
            if found is None:
                raise StopAsyncIteration
            for item in found:
                return item


class Loop(Generic[T]):
    """One `async for`. Only the loop itself refers to it, so `break` is its end.

    The items cannot tell by their own end: they may be kept in a variable.
    """

    __slots__ = ("_ended", "_next")

    def __init__(
        self, next_: Callable[[], Coroutine[Any, Any, T]], ended: Callable[[], None]
    ) -> None:
        self._next = next_
        self._ended = ended

    def __aiter__(self) -> Self:
        """Return the loop."""
        return self

    def __anext__(self) -> Coroutine[Any, Any, T]:
        """Wait for the next item."""
        return self._next()

    def __del__(self) -> None:
        """Learn that the loop is over."""
        self._ended()


def on_its_thread(system: Scheduler, function: Callable[..., object], *args: Any) -> None:
    """Call a function on the system's thread, now or soon: garbage is collected on any thread."""
    if get_ident() == system.thread:
        function(*args)
    else:
        system.loop.call_soon_threadsafe(function, *args)
