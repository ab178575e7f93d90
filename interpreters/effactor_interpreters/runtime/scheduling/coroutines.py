"""`coroutine`, a decorator: it lets `await` take a generator function, as `types.coroutine` does.

Such coroutines are cheaper to step than those of `async def`; `known_as` names these for users.
"""

from __future__ import annotations

import types
from inspect import iscoroutinefunction
from typing import TYPE_CHECKING, Any

from typing_extensions import TypeVar

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Generator

    from typing_extensions import ParamSpec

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

C = TypeVar("C")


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
