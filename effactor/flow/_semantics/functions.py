"""Call the functions in a flow: a `def`, an `async def`, or one that returns a program."""

from __future__ import annotations

import inspect
from typing import TYPE_CHECKING, Any

from effactor.errors import Failed
from effactor.programs._environment import Call
from effactor.programs._exits import Cancellation
from effactor.programs._program import Fail, FlatMap, Lash, Pure, Refine
from effactor.programs._structure import is_program

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.programs._program import Program


def call(function: Callable[..., Any], *given: Any) -> Program[Any, Exception]:
    """Call a function.

    Args:
        function: A `def` is called now, also in a dry run; an `async def` is called by the program.
    """
    if _is_async(function):
        return _declared(Call(function, given, {}))
    try:
        answer = function(*given)
    except Exception as error:
        return Fail(error)
    except BaseException as error:
        if isinstance(error, Cancellation):
            return _as_exception(error)
        raise
    if is_program(answer):
        return _declared(answer)
    if hasattr(answer, "__await__"):  # a lambda that calls an `async def`
        return _declared(Call(_itself, (answer,), {}))
    return Pure(answer)


def test(predicate: Callable[[Any], Any], value: Any) -> Program[bool, Exception]:
    """Call a predicate."""
    return FlatMap(call(predicate, value), lambda answer: call(bool, answer))


def _declared(program: Program[Any, Any]) -> Program[Any, Exception]:
    """Make every exception of a program a failure, so that none is a defect.

    A cancellation, too: it does not come from the flow, which is ended by an interrupt, but from
    something that the function waited for and somebody else cancelled.
    """
    return Lash(Refine(program, (Exception, Cancellation)), _as_exception)


def _as_exception(failure: Any) -> Program[Any, Exception]:
    return Fail(failure if isinstance(failure, Exception) else Failed(failure))


def _is_async(function: Any) -> bool:
    code = getattr(function, "__code__", None)
    if code is not None:  # the usual case, ten times as fast
        return bool(code.co_flags & inspect.CO_COROUTINE)
    return inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(
        getattr(function, "__call__", None)  # noqa: B004 - its code is wanted
    )


def _itself(answer: Any) -> Any:
    return answer
