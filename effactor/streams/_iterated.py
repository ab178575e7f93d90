"""`Iterated`: the base of async iterators that notice when their `async for` is left early."""

from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from typing import Any, Generic, Self, TypeVar

T = TypeVar("T")


class Iterated(Generic[T]):  # noqa: UP046
    """An async iterator that stops its producer when the `async for` loop is left early.

    It is also an async context manager, for code that stores it in a variable.
    """

    def __init__(self) -> None:
        self._loops: int = 0

    def __aiter__(self) -> ForLoop[T]:
        """Iterate over the items, once."""
        self._loops += 1
        return ForLoop(self.__anext__, self._loop_ended)

    def _loop_ended(self) -> None:
        """Close this iterator if no other `async for` loop is still using it."""
        self._loops -= 1
        if not self._loops:
            self._on_abandoned()

    async def __anext__(self) -> T:
        """Wait for the next item."""
        raise NotImplementedError

    async def aclose(self) -> None:
        """Close the iterator, and stop its producer."""
        raise NotImplementedError

    async def __aenter__(self) -> Self:
        """Return this iterator."""
        return self

    async def __aexit__(self, *_error: object) -> None:
        """Close the iterator."""
        await self.aclose()

    def __del__(self) -> None:
        """Close the iterator when it is garbage collected."""
        self._on_abandoned()

    def _on_abandoned(self) -> None:
        """Close the iterator, because nobody will read from it again.

        This may be called from any thread, more than once, and after the iterator has ended.
        """
        raise NotImplementedError


@dataclass(eq=False, repr=False, slots=True)
class ForLoop(Generic[T]):  # noqa: UP046
    """The iterator object of a single `async for` loop, used to detect when the loop exits.

    Only the loop refers to this object, so its `__del__` runs right after a `break`. `Iterated`
    cannot rely on its own `__del__` for this, because the user may store it in a variable.
    """

    _next: Callable[[], Coroutine[Any, Any, T]]
    _ended: Callable[[], None]
    _has_begun: bool = False

    def __aiter__(self) -> Self:
        return self

    def __anext__(self) -> Coroutine[Any, Any, T]:
        return self._next() if self._has_begun else self._first()

    async def _first(self) -> T:
        """Wait for the first item, keeping `self` alive meanwhile.

        In `anext(aiter(items))`, nothing else refers to `self`, so `__del__` would close the
        iterator too early.
        """
        self._has_begun = True
        try:
            return await self._next()
        finally:
            del self  # otherwise an exception's traceback would keep `self` alive

    def __del__(self) -> None:
        """Report that the `async for` loop has exited."""
        self._ended()
