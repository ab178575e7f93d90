"""`is_true`: read the value of a test's condition, and refuse a value that cannot be false."""

from collections.abc import AsyncIterator, Coroutine, Iterator
from functools import partial
from inspect import isawaitable, isroutine
from typing import Final

from effactor._internal.quoting import class_of

RETURNED_NONE: Final = 'the condition was None, which is false; is a "return" missing?'


def is_true(where: str, value: object) -> bool:
    """Return the truth of *value*, which the check *where* has got as its condition.

    Raises:
        TypeError: If a value of this kind is always true.
    """
    if value is True or value is False:
        return value
    mistake = _why_always_true(value)
    if mistake is None:
        return bool(value)
    if isinstance(value, Coroutine):
        value.close()  # otherwise Python would also warn that it was never awaited
    raise TypeError(f"{where}: the condition is {mistake}")


def _why_always_true(value: object) -> str | None:
    cls = class_of(value)
    if cls is tuple:
        match value:
            case (bool(), str()):
                return "a pair of a bool and a str, which is always true; leave out the text"
            case _:
                return None
    if hasattr(cls, "__bool__") or hasattr(cls, "__len__"):
        return None
    if isawaitable(value):
        kind = "a coroutine" if isinstance(value, Coroutine) else "an awaitable"
        return (
            f"{kind}, which is always true; await it, or in a function that cannot await, "
            "read the state directly, as in sim.actor(ref).count"
        )
    if isinstance(value, Iterator | AsyncIterator):
        return "an iterator, which is always true; write all(...) or any(...) around it"
    if isroutine(value) or cls is partial:
        return "a function, which is always true; call it, as in is_done(), and write no lambda"
    return None
