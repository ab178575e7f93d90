"""End a suspended coroutine at the end of a run, together with everything that it awaits.

`coroutine.close()` is not enough. If an inner coroutine awaits in its cleanup, as the exit of most
`async with` blocks does, Python raises `RuntimeError` in its caller and leaves it half run. The
garbage collector closes such leftovers later, without a loop or within another run, and prints
their errors.

So we end the innermost coroutine first, and its caller only after it has really ended. Each `await`
in a cleanup raises `GeneratorExit` again.
"""

import sys
import warnings
from collections.abc import Generator, Iterator
from gc import get_referents
from types import AsyncGeneratorType, CoroutineType, GeneratorType
from typing import Any, Final

from effactor._internal.context_managers import contextmanager

_AWAITS_IN_CLEANUP: Final = 1_000
"""How often a coroutine may await while it ends. It may catch `GeneratorExit` for ever."""

_AWAITED: Final[dict[type[Any], str]] = {
    CoroutineType: "cr_await",
    GeneratorType: "gi_yieldfrom",
    AsyncGeneratorType: "ag_await",
}
"""The attribute that says what a suspended object of each class awaits."""

_WRAPPERS: Final = frozenset(
    ("async_generator_asend", "async_generator_athrow", "anext_awaitable", "coroutine_wrapper")
)
"""The awaitables through which Python runs such objects. `types` does not name their classes."""


def unwind(coroutine: Any) -> None:
    """Run all cleanups of *coroutine* without waiting. Ignore their errors, as the run is over."""
    with dropping_quietly():
        for _ in range(_AWAITS_IN_CLEANUP):
            inner = list(_awaited_by(coroutine))
            if all(map(_interrupt, (*reversed(inner), coroutine))):
                return
        _interrupt(coroutine)  # give up on the innermost coroutine, but not on its callers


@contextmanager
def dropping_quietly() -> Generator[None]:
    """Hide the warnings and errors of the finalizers of objects that are freed in this block.

    A run that is cut short drops coroutines that were never awaited, and open resources.
    """
    hook = sys.unraisablehook
    sys.unraisablehook = lambda _unraisable: None
    try:
        with warnings.catch_warnings(action="ignore"):
            yield
    finally:
        sys.unraisablehook = hook


def _awaited_by(outer: object) -> Iterator[object]:
    """Yield the chain of what *outer* awaits, outermost first, without the future at its end."""
    while True:
        attribute = _AWAITED.get(type(outer))
        # A wrapper does not expose the object that it runs, so ask the garbage collector.
        inner = [getattr(outer, attribute)] if attribute else get_referents(outer)[:1]
        if not inner or not (type(inner[0]) in _AWAITED or type(inner[0]).__name__ in _WRAPPERS):
            return
        outer = inner[0]
        kind: type[Any] = type(outer)
        if kind is not AsyncGeneratorType:  # it can only be reached through its wrapper
            yield outer


def _interrupt(suspended: Any) -> bool:
    """Raise `GeneratorExit` where *suspended* waits. Return False if it waits again."""
    try:
        suspended.throw(GeneratorExit)
    except KeyboardInterrupt, SystemExit:
        raise  # these would end the process in production too
    except BaseException:  # even `pytest.fail` must not keep the other coroutines from ending
        return True
    return False
