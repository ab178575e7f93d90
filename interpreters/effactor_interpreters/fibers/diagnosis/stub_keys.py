"""The checks of answers that `dry_run(answers=)` and `sim.answer` share.

Some keys can never match a call, but are callable. Without a check they would be mistaken for
functions passed to `free_call`, and silently ignored.
"""

import inspect
import typing
from collections.abc import Mapping, Sequence
from functools import lru_cache
from types import FunctionType, MethodType

from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import quoted
from effactor.actors._handler import handler_mark_of
from effactor.programs._structure import factory_name, function_name
from effactor_interpreters.current_test import UnusedFake
from effactor_interpreters.fibers.diagnosis.source_lines import line_of_operation


def name_of_key(key: object) -> str:
    """Format a stub's key for an error message."""
    if typing.get_origin(key) is None and (isinstance(key, type) or inspect.isroutine(key)):
        return function_name(key)
    return quoted(key)


def refuse_exception_class(subject: str, stub: object) -> None:
    """Raise `TypeError` for the class of an exception, which a call would return and not raise."""
    if isinstance(stub, type) and issubclass(stub, BaseException):
        name = stub.__qualname__
        raise TypeError(
            f"{subject} must be an instance or a function, got the class {name}; to raise it, "
            f"write {name}()"
        )


def unused_answer(where: str, key: object, advice: str) -> UnusedFake:
    """Return the warning about an answer for *key*, which was given at *where*."""
    # The fields of a callable object may be secrets, and may differ from run to run.
    name = factory_name(key) if callable(key) else quoted(key)
    text = (
        f"no run has used the answer for {name} of {where}; {advice}; if it only guards against a "
        "real call, answer with a Mock"
    )
    return UnusedFake.of(name, text)


def is_mock(stub: object) -> bool:
    """Return whether the test can ask *stub* about its calls, so that it needs no warning."""
    return inspect.getattr_static(stub, "assert_not_called", None) is not None


def warnings_about_arguments(
    function: object, args: Sequence[object], kwargs: Mapping[str, object]
) -> list[str]:
    """Return a warning if *function*, which a test does not really call, would refuse this call."""
    plain = function
    if isinstance(function, MethodType):
        plain = function.__func__
        args = (function.__self__, *args)
    # A decorator may supply arguments, or state a signature that is not its own.
    if not isinstance(plain, FunctionType) or vars(plain):
        return []
    problem = _problem_with_arguments(plain, len(args), tuple(kwargs))
    if not problem:
        return []
    warning = (
        f"the call of {function_name(plain)} at {line_of_operation()} would raise TypeError in "
        f"production: {problem}; pass the arguments that the function takes"
    )
    return [warning]


@lru_cache(maxsize=256)
def _problem_with_arguments(function: FunctionType, count: int, names: tuple[str, ...]) -> str:
    try:
        signature(function).bind(*[None] * count, **dict.fromkeys(names))
    except TypeError as error:
        return str(error)
    return ""


def why_never_called(key: object, *, for_messages: str, for_operations: str) -> str | None:
    """Explain why *key* can never match a `free_call`, or return None if it can.

    Args:
        for_messages: The advice to give if the user tried to stub a message handler.
        for_operations: The advice to give if the user tried to stub an operation such as
            `free_now`.
    """
    if typing.get_origin(key) is not None:
        return "is a union or has type arguments; give each class by itself, without arguments"
    if not inspect.isroutine(key):
        return None
    if hasattr(key, "__effactor_program__"):
        return "is a program, which runs as it is; give answers for the steps in it"
    name: str = getattr(key, "__name__", "")
    if handler_mark_of(key) is not None or name == "on_receive":
        return f"is a handler, which only its actor calls; {for_messages}"
    module: str = getattr(key, "__module__", None) or ""
    if module.startswith("effactor.") and name.startswith("free_"):
        return f"only builds an operation; {for_operations}"
    return None
