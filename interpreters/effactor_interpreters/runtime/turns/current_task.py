"""Let a cell stand as the task that `asyncio.current_task()` returns in its handlers.

So there is no asyncio task per actor or per message. This is the one module that knows where
asyncio keeps its private record of the current task. asyncio documents this use of
`_enter_task`/`_leave_task` for third-party tasks, but swapping one current task for another has a
public name only in C. `supported` says whether this Python lets us. Where it does not, each turn of
a cell runs in a real task instead.

`coroutine` lets `await` take a generator function, which is cheaper to step than an `async def`.

`running_loop` is a private function of asyncio too. The runtime cannot do without it, so the import
of this module checks it.
"""

from __future__ import annotations

import asyncio
import asyncio.tasks
import sys
import types
from collections.abc import Generator
from functools import partial
from inspect import iscoroutinefunction
from typing import TYPE_CHECKING, Any, Final, ParamSpec, TypeAlias

from typing_extensions import TypeVar

from effactor._internal.private_names import PYTHON, Defined, PrivateNames

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

_ASYNCIO: Final = PrivateNames("effactor", PYTHON, Defined("asyncio", "_get_running_loop"))
_ASYNCIO.check()

running_loop: Final[Callable[[], asyncio.AbstractEventLoop | None]] = vars(asyncio)[
    "_get_running_loop"
]
"""As `asyncio.get_running_loop`, but None where that raises, which would be slow."""


C = TypeVar("C")
T = TypeVar("T")

Steps: TypeAlias = Generator[Any, Any, T]
"""Code that runs in a driver: it yields what it waits for, and returns a `T`."""

if TYPE_CHECKING:
    Y_co = TypeVar("Y_co", covariant=True)
    R_co = TypeVar("R_co", covariant=True)
    P = ParamSpec("P")

    class GeneratorCoroutine(Generator[Y_co, Any, R_co], Awaitable[R_co]):
        """What a decorated function returns: for `yield from` and for `await`."""

    def coroutine(
        function: Callable[P, Generator[Y_co, Any, R_co]],
    ) -> Callable[P, GeneratorCoroutine[Y_co, R_co]]:
        """Do what `types.coroutine` does; its own annotation forgets the generator."""
        ...

else:
    coroutine = types.coroutine


def known_as(name: str) -> Callable[[type[C]], type[C]]:
    """Name the coroutines of a class after the class that users know.

    Python's warning about a missing `await` names them.
    """

    def rename(cls: type[C]) -> type[C]:
        for function in vars(cls).values():
            if iscoroutinefunction(function):
                function.__qualname__ = f"{name}.{function.__name__}"
        return cls

    return rename


def _refuse(_loop: object, task: object) -> None:
    raise NotImplementedError(task)  # which `supported` notices


class _Swapping:
    """The mapping of loops to current tasks, for Pythons without a dict of them (3.14)."""

    # asyncio's own functions: with methods written in Python, a swap takes twice as long.
    _swap: Any = getattr(asyncio.tasks, "_swap_current_task", _refuse)
    __setitem__: Any = staticmethod(_swap)
    __delitem__: Any = staticmethod(partial(_swap, task=None))

    def __init__(self) -> None:
        self.get: Any = asyncio.current_task


# A plain dict up to 3.13; later Pythons still have one, and do not look at it. A mapping and
# not two functions, because reading and writing a dict in place costs half of a call.
current_tasks: Any = getattr(asyncio.tasks, "_current_tasks", None)
if sys.version_info >= (3, 14) or type(current_tasks) is not dict:
    current_tasks = _Swapping()


class _Stranger:
    """Not a task of asyncio's."""


# The classes of loops that accept one.
_supporting: set[type[asyncio.AbstractEventLoop]] = set()


def supported(loop: asyncio.AbstractEventLoop) -> bool:
    """Try whether a foreign object is accepted as the current task of the loop that runs here."""
    if type(loop) in _supporting:
        return True
    stranger = _Stranger()
    try:
        before = current_tasks.get(loop)
        current_tasks[loop] = stranger
        try:
            # To type checkers this is always false, because a stranger is no Task. We try it.
            accepted = asyncio.current_task(loop) is stranger  # type: ignore[comparison-overlap]  # pyright: ignore[reportUnnecessaryComparison]
        finally:
            if before is None:
                del current_tasks[loop]
            else:
                current_tasks[loop] = before
        accepted = accepted and asyncio.current_task(loop) is before
    except Exception:  # whatever it is, cells cannot be tasks here
        return False
    if accepted:
        _supporting.add(type(loop))
    return accepted
