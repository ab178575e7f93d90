"""`free_call`, the operation that calls any function."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, final, overload

from typing_extensions import ParamSpec, override

import effactor.programs._structure as structure
from effactor._quoting import quoted
from effactor._typevars import A
from effactor.programs._operation import Operation, R_co
from effactor.programs._program import Program

P = ParamSpec("P")


@final
@structure.slotted
class Call(Operation[R_co]):
    """Call a function.

    `free_call` creates it.

    Attributes:
        function: The function.
        args: Its arguments.
        kwargs: Its keyword arguments.
    """

    function: Callable[..., Any]
    args: tuple[Any, ...]
    kwargs: dict[str, Any]

    @override
    def describe(self) -> str:
        arguments = [quoted(value) for value in self.args]
        arguments += [f"{key}={quoted(value)}" for key, value in self.kwargs.items()]
        return f"call {structure.function_name(self.function)}({', '.join(arguments)})"


def answer_keys(function: Any) -> list[object]:
    """List the keys under which a test may give an answer for a function, the most specific first.

    A `partial` also matches its function, a callable object the `__call__` of its class, and a
    bound method the method of its class and of each base class.
    """
    if function.__class__ is partial:
        return [function, *answer_keys(function.func)]
    if not hasattr(function, "__self__"):
        return [function, function.__class__.__call__]
    owner = function.__self__
    owner_class = owner if isinstance(owner, type) else owner.__class__
    name = getattr(function, "__name__", "")
    methods = [getattr(cls, name) for cls in owner_class.__mro__ if hasattr(cls, name)]
    unbound = getattr(function, "__func__", function)
    return [function, unbound, *methods]


@overload
def free_call(
    function: Callable[P, Awaitable[A]], *args: P.args, **kwargs: P.kwargs
) -> Program[A]: ...


@overload
def free_call(function: Callable[P, A], *args: P.args, **kwargs: P.kwargs) -> Program[A]: ...
def free_call(function: Callable[..., Any], *args: Any, **kwargs: Any) -> Program[Any]:
    """Call any function in a program, also one with side effects.

    Traces show the function's name. The simulator calls the real function, unless you define a
    result with `sim.answer(function, ...)`.

    A function with `@safe`, `@future_safe` or another decorator of `returns` gives its container:
    a `Failure` is a result here, and not yet a failure of the program. To make it one, add
    `.bind(from_result)`, or `.bind(from_io_result)` for `@future_safe` and `@impure_safe`.

    Args:
        function: Any function, also a coroutine function.
        args: Its arguments.
        kwargs: Its keyword arguments.

    Returns:
        A program that returns the result of the function. An exception is a defect;
        `.refine(OSError)` turns it into a failure.
    """
    if not callable(function):
        hint = " (give the function and its arguments, not the result of calling it)"
        raise TypeError(f"free_call: function must be callable, got {quoted(function)}{hint}")
    return Call(function, args, kwargs)
