"""Make `asyncio.current_task()` return the actor's cell while one of its handlers runs.

That way we need no asyncio task per actor or per message. This is the one module that knows where
asyncio keeps its private record of the current task. asyncio documents this use of
`_enter_task`/`_leave_task` for third-party tasks, but swapping one current task for another has a
public name only in C. `supported` says whether this Python lets us. Where it does not, each turn of
a cell runs in a real task instead.

`coroutine` lets `await` take a generator function, which is cheaper to step than an `async def`.

`running_loop` is a private function of asyncio too. The runtime cannot do without it, so the import
of this module checks it.

These private names can go once asyncio has public ways to swap the current task, and to look up the
running loop without raising. See `_swap_current_task` and `_get_running_loop` in:
https://github.com/python/cpython/blob/v3.14.0/Lib/asyncio/tasks.py
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/events.py
"""

import asyncio
import asyncio.tasks
import types
from collections.abc import Awaitable, Callable, Generator
from functools import partial
from inspect import iscoroutinefunction
from typing import TYPE_CHECKING, Any, Final, TypeVar

from effactor._internal.private_names import PYTHON, Defined, PrivateNames

_ASYNCIO: Final = PrivateNames("effactor", PYTHON, Defined("asyncio", "_get_running_loop"))
_ASYNCIO.check()

running_loop: Final[Callable[[], asyncio.AbstractEventLoop | None]] = vars(asyncio)[
    "_get_running_loop"
]
"""Like `asyncio.get_running_loop`, but returns None instead of raising, which is faster."""


type Steps[T] = Generator[Any, Any, T]
"""A generator-based coroutine: it yields the objects that it waits on, and returns a `T`.

The runtime uses these instead of `async def`, because they are cheaper to resume.
"""

if TYPE_CHECKING:
    Y_co = TypeVar("Y_co", covariant=True)
    R_co = TypeVar("R_co", covariant=True)

    class GeneratorCoroutine(Generator[Y_co, Any, R_co], Awaitable[R_co]):
        """The result of a `@coroutine` function. It supports both `yield from` and `await`."""

    def coroutine[**P, Y, R](
        function: Callable[P, Generator[Y, Any, R]],
    ) -> Callable[P, GeneratorCoroutine[Y, R]]:
        """A type stub for `types.coroutine`, whose results also type-check as generators."""
        ...

else:
    coroutine = types.coroutine


def with_public_class_name[C](name: str) -> Callable[[type[C]], type[C]]:
    """Return a class decorator that renames the class's async methods to `<name>.<method>`.

    Python's "never awaited" warning then shows the public class name instead of an internal name.
    """

    def rename(cls: type[C]) -> type[C]:
        for function in vars(cls).values():
            if iscoroutinefunction(function):
                function.__qualname__ = f"{name}.{function.__name__}"
        return cls

    return rename


def _refuse(_loop: object, task: object) -> None:
    raise NotImplementedError(task)  # `supported` catches this and returns False


class _Swapping:
    """Reads and sets the current task of this thread's loop, with the syntax of a dict."""

    # Use asyncio's C function directly. Wrapping it in Python methods would double the cost.
    _swap: Any = getattr(asyncio.tasks, "_swap_current_task", _refuse)
    __setitem__: Any = staticmethod(_swap)
    __delitem__: Any = staticmethod(partial(_swap, task=None))

    def __init__(self) -> None:
        self.get: Any = asyncio.current_task
        self.swap: Any = _Swapping._swap  # sets the current task, and returns the one before


current_tasks: Any = _Swapping()


class _FakeTask:
    """A dummy object for testing whether asyncio accepts a current task that is not a `Task`."""


# The event loop classes for which `supported` has already returned True.
_supported_loop_classes: set[type[asyncio.AbstractEventLoop]] = set()


def supported(loop: asyncio.AbstractEventLoop) -> bool:
    """Test whether the running *loop* accepts an arbitrary object as its current task."""
    if type(loop) in _supported_loop_classes:
        return True
    fake_task = _FakeTask()
    try:
        before = current_tasks.get(loop)
        current_tasks[loop] = fake_task
        try:
            # Type checkers consider this comparison always false, because our object is not a
            # `Task`.
            accepted = asyncio.current_task(loop) is fake_task  # type: ignore[comparison-overlap]  # pyright: ignore[reportUnnecessaryComparison]
        finally:
            if before is None:
                del current_tasks[loop]
            else:
                current_tasks[loop] = before
        accepted = accepted and asyncio.current_task(loop) is before
    except Exception:  # any error means that this Python does not support it
        return False
    if accepted:
        _supported_loop_classes.add(type(loop))
    return accepted
