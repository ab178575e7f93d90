"""Recognizes a handler that is a generator function, also below its decorators.

A decorator may return the generator, as one that logs does. It may also consume the generator, and
return a list. Only a call shows which, so the adapters here look at each result. The source of a
decorator only serves to refuse a class earlier.
"""

import inspect
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing
from functools import wraps
from types import GeneratorType
from typing import Any, TypeGuard

from effactor._internal.reader.decorators import returns_result_unchanged
from effactor.programs._structure import function_name

type _Handler = Callable[[Any, Any], Any]


def streams(function: Any) -> bool:
    """Return whether *function* is an async generator function, or a decorator around one."""
    return inspect.isasyncgenfunction(inspect.unwrap(function, stop=inspect.isasyncgenfunction))


def as_stream(handler: _Handler) -> _Handler:
    """Return an async generator function with the items of a *handler* that `streams`."""
    if inspect.isasyncgenfunction(handler):
        return handler

    @wraps(handler)
    async def stream(actor: object, message: object) -> AsyncGenerator[object]:
        result = handler(actor, message)
        if inspect.iscoroutine(result):
            result = await result
        if not _is_stream(result):
            yield result  # as for any handler that does not stream
            return
        async with aclosing(result):
            async for item in result:
                yield item

    return stream


def as_list(handler: _Handler) -> _Handler:
    """Return a coroutine function that collects the items of a *handler* that `streams`."""

    @wraps(handler)
    async def collected(actor: object, message: object) -> object:
        result = handler(actor, message)
        if inspect.iscoroutine(result):
            result = await result
        if not _is_stream(result):
            return result
        # We need not call `aclose`. Any exception or cancellation is raised inside the generator,
        # so the generator always finishes.
        return [item async for item in result]

    return collected


def _is_stream(result: object) -> TypeGuard[AsyncGenerator[object]]:
    return isinstance(result, AsyncGenerator)


def refusing_generators(handler: _Handler, definition: Any) -> _Handler:
    """If a generator function is below the decorators of *definition*, check each reply.

    The sender would otherwise get the generator, and run its body outside of the actor.
    """
    is_program = hasattr(definition, "__effactor_program__")
    if is_program or not inspect.isgeneratorfunction(inspect.unwrap(definition)):
        return handler

    def checked(reply: object) -> object:
        if isinstance(reply, GeneratorType):
            raise TypeError(
                f"{function_name(definition)} is a generator function, so its code would run in "
                "the sender; put @program directly above it, or return a list"
            )
        return reply

    def call(actor: object, message: object) -> object:
        return checked(handler(actor, message))

    async def call_and_await(actor: object, message: object) -> object:
        return checked(await handler(actor, message))

    return wraps(handler)(call_and_await if inspect.iscoroutinefunction(handler) else call)


def returns_generator(function: Any) -> bool:
    """Return whether *function* is a generator function, or surely returns the generator of one."""
    if not inspect.isgeneratorfunction(inspect.unwrap(function, stop=inspect.isgeneratorfunction)):
        return False
    while not inspect.isgeneratorfunction(function):
        if not returns_result_unchanged(function):
            return False
        function = function.__wrapped__
    return True
