"""`contextmanager` and `asynccontextmanager` that let any exception pass through a `with` block.

The decorators of `contextlib` assign to the exception's `__traceback__`. An exception that is a
frozen dataclass refuses that, and the caller gets a `FrozenInstanceError` in its place. A user's
exception can pass through most of our blocks, so the library uses only the decorators below. They
can go when `contextlib` stops that assignment:
https://github.com/python/cpython/blob/v3.14.0/Lib/contextlib.py
"""

from collections.abc import AsyncGenerator, Callable, Generator
from contextlib import AbstractAsyncContextManager
from functools import partial, wraps
from types import TracebackType
from typing import final


def contextmanager[**P, T](
    function: Callable[P, Generator[T]],
) -> Callable[P, _Block[T]]:
    """Turn a generator function that yields once into a function for `with`, and a decorator."""

    @wraps(function)
    def block(*args: P.args, **kwargs: P.kwargs) -> _Block[T]:
        return _Block(partial(function, *args, **kwargs))

    return block


def asynccontextmanager[**P, T](
    function: Callable[P, AsyncGenerator[T]],
) -> Callable[P, AbstractAsyncContextManager[T]]:
    """Turn an async generator function that yields once into a function for `async with`."""

    @wraps(function)
    def block(*args: P.args, **kwargs: P.kwargs) -> AbstractAsyncContextManager[T]:
        return _AsyncBlock(function(*args, **kwargs))

    return block


@final
class _Block[T]:
    _generator: Generator[T]

    def __init__(self, begin: Callable[[], Generator[T]]) -> None:
        self._begin = begin

    def __call__[**P, R](self, function: Callable[P, R]) -> Callable[P, R]:
        """Run each call of *function* in a new block, as in `@worker()` above a test."""

        @wraps(function)
        def in_block(*args: P.args, **kwargs: P.kwargs) -> R:
            with _Block(self._begin):
                return function(*args, **kwargs)

        return in_block

    def __enter__(self) -> T:
        self._generator = self._begin()
        return next(self._generator)

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> bool | None:
        try:
            if error is None:
                next(self._generator)
            else:
                self._generator.throw(error)
        except StopIteration as end:
            return end is not error  # the generator has ended, so it has caught any *error*
        except BaseException as raised:
            if not _restore_if_passed(error, traceback, raised):
                raise
            return False
        raise RuntimeError("the generator of a context manager has yielded twice")


@final
class _AsyncBlock[T]:
    def __init__(self, generator: AsyncGenerator[T]) -> None:
        self._generator = generator

    async def __aenter__(self) -> T:
        return await anext(self._generator)

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> bool | None:
        try:
            if error is None:
                await anext(self._generator)
            else:
                await self._generator.athrow(error)
        except StopAsyncIteration as end:
            return end is not error
        except BaseException as raised:
            if not _restore_if_passed(error, traceback, raised):
                raise
            return False
        raise RuntimeError("the generator of a context manager has yielded twice")


def _restore_if_passed(
    error: BaseException | None, traceback: TracebackType | None, raised: BaseException
) -> bool:
    """If the generator has only let the block's *error* pass, give that its *traceback* again.

    *raised* is what has left the generator. Return False if it is an exception of its own.
    """
    # Python replaces these two classes with a `RuntimeError` when they leave a generator.
    is_replaced = (
        isinstance(error, StopIteration | StopAsyncIteration)
        and type(raised) is RuntimeError
        and raised.__cause__ is error
    )
    if error is None or not (raised is error or is_replaced):
        return False
    BaseException.with_traceback(error, traceback)
    return True
