"""Tell a sleep of the test function, which waits for work, from a sleep that stands for work.

Invariant: no name of the user's plays a part. The test function is known by its code: that of the
coroutine which the test's task runs, or that of a function which was given as the test, also below
its decorators.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from inspect import CO_VARARGS, CO_VARKEYWORDS
from types import CodeType, FrameType, FunctionType, MethodType
from typing import Final

_SLEEPING_PACKAGES: Final = frozenset(("asyncio", "anyio"))
"""Their function `sleep` does nothing else, so its caller is the one who sleeps."""


def is_pause(frame: FrameType, coroutine: object, test_functions: list[object]) -> bool:
    """Tell whether the test function itself sleeps.

    Args:
        frame: The frame of `asyncio.sleep`.
        coroutine: What the test's task runs.
        test_functions: What was declared as the test.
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
    """Tell whether a function, or one that it wraps, has this code."""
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
    """Look into a decorator without `functools.wraps`. Unlike a test, it takes any arguments."""
    if not wrapper.__code__.co_flags & (CO_VARARGS | CO_VARKEYWORDS):
        return None
    functions: list[FunctionType] = []
    for cell in wrapper.__closure__ or ():
        with suppress(ValueError):  # the variable has no value yet
            if isinstance(cell.cell_contents, FunctionType):
                functions.append(cell.cell_contents)
    return functions[0] if len(functions) == 1 else None
