"""Distinguish the test function's own sleeps (*pauses*) from sleeps in the code under test.

The test sleeps in order to wait for work, whereas other sleeps represent work.

Invariant: the result never depends on how the user has named a function. We recognize the test by
its code object. That comes from the coroutine of the test's task, or from a function that was
registered as the test, unwrapping any decorators.
"""

from contextlib import suppress
from functools import partial
from inspect import CO_VARARGS, CO_VARKEYWORDS
from types import CodeType, FrameType, FunctionType, MethodType
from typing import Final

_SLEEPING_PACKAGES: Final = frozenset(("asyncio", "anyio"))
"""The packages whose `sleep` frames we skip in order to find the code that is sleeping."""


def is_pause(frame: FrameType, coroutine: object, test_functions: list[object]) -> bool:
    """Return whether `sleep` was called directly by the test function.

    Args:
        frame: The frame of `asyncio.sleep`.
        coroutine: The coroutine of the test's task.
        test_functions: The functions that were registered as the test.
    """
    while frame.f_back is not None and _is_sleep(frame):
        frame = frame.f_back
    if frame is getattr(coroutine, "cr_frame", None):
        return True
    return any(_has_code(function, frame.f_code) for function in test_functions)


def _is_sleep(frame: FrameType) -> bool:
    package = str(frame.f_globals.get("__name__")).partition(".")[0]
    return package in _SLEEPING_PACKAGES and frame.f_code.co_name == "sleep"


def _has_code(function: object, code: CodeType) -> bool:
    """Return whether *code* belongs to *function* or to a function that it wraps."""
    seen: list[object] = []
    while function is not None and not any(function is each for each in seen):
        if isinstance(function, FunctionType) and function.__code__ is code:
            return True
        seen.append(function)
        function = _wrapped_by(function)
    return False


def _wrapped_by(function: object) -> object:
    """Return the function that a decorator, a method or a partial function calls; else None."""
    if isinstance(function, MethodType):
        return function.__func__
    wrapped: object = getattr(function, "__wrapped__", None)
    if wrapped is None and isinstance(function, partial):
        return function.func
    if wrapped is None and isinstance(function, FunctionType):
        return _only_function_in_closure(function)
    return wrapped


def _only_function_in_closure(wrapper: FunctionType) -> FunctionType | None:
    """Return the function that a decorator without `functools.wraps` has wrapped, or None.

    We recognize a wrapper by its `*args` or `**kwargs`, which a test function does not have.
    """
    if not wrapper.__code__.co_flags & (CO_VARARGS | CO_VARKEYWORDS):
        return None
    functions: list[FunctionType] = []
    for cell in wrapper.__closure__ or ():
        with suppress(ValueError):  # the variable has no value yet
            if isinstance(cell.cell_contents, FunctionType):
                functions.append(cell.cell_contents)
    return functions[0] if len(functions) == 1 else None
