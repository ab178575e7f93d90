"""`Iterated`: the base of async iterators that notice when their `async for` is left early."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from typing import Any, Generic, Self

from typing_extensions import TypeVar

T = TypeVar("T")


class Iterated(Generic[T]):
    """Items for one `async for`. To leave the loop early stops whatever makes them.

    It is an async context manager, too, for code that keeps it in a variable.
    """

    def __init__(self) -> None:
        self._loops: int = 0

    def __aiter__(self) -> ForLoop[T]:
        """Iterate over the items, once."""
        self._loops += 1
        return ForLoop(self.__anext__, self._loop_ended)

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


@dataclass(eq=False, repr=False, slots=True)
class ForLoop(Generic[T]):
    """One `async for`. Only the loop itself refers to it, so `break` is its end.

    The items cannot tell by their own end: they may be kept in a variable.
    """

    _next: Callable[[], Coroutine[Any, Any, T]]
    _ended: Callable[[], None]
    _has_begun: bool = False

    def __aiter__(self) -> Self:
        """Return the loop."""
        return self

    def __anext__(self) -> Coroutine[Any, Any, T]:
        """Wait for the next item."""
        return self._next() if self._has_begun else self._first()

    async def _first(self) -> T:
        """Keep the loop until its first item: in `anext(aiter(items))`, nothing else does."""
        self._has_begun = True
        try:
            return await self._next()
        finally:
            del self  # or the traceback of an error would keep it

    def __del__(self) -> None:
        """Learn that the loop is over."""
        self._ended()
