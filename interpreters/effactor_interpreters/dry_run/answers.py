"""The stubs that the user gives in `answers`, and what they return."""

from __future__ import annotations

import inspect
from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from effactor._internal.quoting import class_of, quoted
from effactor.actors._actor import Actor
from effactor.actors._ref import ActorRef, Ask
from effactor.actors._streamed_replies import AskStream
from effactor.programs._call import Call, answer_keys
from effactor.programs._program import Fail, Program, Pure
from effactor.programs._signals import Signal
from effactor.programs._structure import is_program
from effactor_interpreters.fibers.outcomes import Abandoned, OperationFailed
from effactor_interpreters.fibers.stub_keys import name_of_key, why_never_called

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator


NO_STUB: Final[Any] = object()
"""Stands for a missing stub. None cannot, because it is a valid answer."""


class Answers:
    """The stubs that the user gave in `answers`."""

    def __init__(self, answers: object) -> None:
        if not isinstance(answers, Mapping | None):
            raise TypeError(
                "dry_run: answers must be a mapping from messages, message types or functions to "
                f"replies, such as {{Look: 3}}, got {quoted(answers)}"
            )
        self._stubs: dict[Any, Any] = dict(answers or {})  # pyright: ignore[reportUnknownArgumentType]
        for key, stub in self._stubs.items():
            name = key.__qualname__ if isinstance(key, type) else quoted(key)
            if isinstance(stub, type):
                raise TypeError(
                    f"dry_run: the answer for {name} must be an instance or a function, got the "
                    f"class {stub.__qualname__}; to use the class itself, write "
                    f"pure({stub.__qualname__})"
                )
            if inspect.iscoroutine(stub):
                stub.close()
                raise _asynchronous(name)

    def check_keys(self, operations: Collection[type[Any]]) -> None:
        """Refuse the keys that can match nothing; *operations* are the classes that take stubs."""
        for key in self._stubs:
            why = _why_never_found(key, operations)
            if why is not None:
                raise TypeError(f"dry_run: the key {name_of_key(key)} in answers {why}")

    def find(self, operation: Any, subject: Any = NO_STUB) -> Any:
        """Find the stub for an operation.

        Returns:
            The stub by the operation's value, else by the subject's value, else by
            the subject's class or the nearest base, else by the operation's class;
            `NO_STUB` if there is none.
        """
        for key in _keys(operation, subject):
            with suppress(KeyError, TypeError):  # a message that holds a list has no hash
                return self._stubs[key]
        return NO_STUB

    def of_actor(self, actor: object) -> Any:
        """Find the stub for the output of an agent.

        Returns:
            The stub by the function, or by the class or the nearest base; `NO_STUB` if there is
            none.
        """
        keys: tuple[object, ...] = actor.__mro__ if isinstance(actor, type) else (actor,)
        for key in keys:
            if key in self._stubs:
                return self._stubs[key]
        return NO_STUB


def _why_never_found(key: object, operations: Collection[type[Any]]) -> str | None:
    """Say why no operation is looked up under a key, and the way out; else return None."""
    for_messages = "use a message, its class, or free_ask(ref, message) as the key"
    cls: type[Any] = key if isinstance(key, type) else class_of(key)
    is_agent_class = cls is key and hasattr(cls, "describe")
    if issubclass(cls, Program) and cls not in operations:
        return (
            "is not an operation that takes an answer; use a single step as the key, such as "
            "free_ask(ref, message), or replace the operation with handle"
        )
    if issubclass(cls, Actor | ActorRef) and not is_agent_class:
        return f"is an actor, which may get many messages; {for_messages}"
    for_operations = "call it, as in free_now(), or use the class of the operation, such as Now"
    return why_never_called(key, for_messages=for_messages, for_operations=for_operations)


def _keys(operation: Any, subject: object) -> Iterator[object]:
    """Yield the keys under which an operation may have a stub, the most specific first."""
    yield operation
    is_stream = class_of(operation) is AskStream  # it also takes the answers of an ask
    if is_stream:
        yield Ask(operation.ref, operation.message, operation.time_limit)
    if class_of(operation) is Call:  # a function's class says nothing about it
        yield from answer_keys(subject)
    elif class_of(operation) is Signal:
        yield operation.name
    elif subject is not NO_STUB:
        yield subject
        yield from class_of(subject).__mro__
    yield class_of(operation)
    if is_stream:
        yield Ask


def resolve(stub: Any, /, *args: object, **kwargs: object) -> Any:
    """Return the answer that a stub gives.

    Returns:
        The answer; `pure(...)` and other programs as they are.

    Raises:
        BaseException: The exception that the stub is, returns or raises.
    """
    answer: Any = stub  # the user's value, or what the user's function returns
    if callable(stub) and not isinstance(stub, BaseException):
        answer = stub(*args, **kwargs)
    if isinstance(answer, BaseException):
        raise answer
    if class_of(answer) is Fail:
        raise OperationFailed(answer.error)
    if inspect.iscoroutine(answer):
        answer.close()
        raise Abandoned(_asynchronous(getattr(stub, "__qualname__", None) or quoted(stub)))
    return answer


def value_of(answer: Any) -> Any:
    """Return the value of an answer where it must not be a program.

    Returns:
        The value of `pure(value)`; else the answer itself.
    """
    if class_of(answer) is Pure:
        return answer.value
    if is_program(answer):
        msg = (
            "dry_run: the answer for a message or a call must be a value, got the program "
            f"{quoted(answer)}; use pure(value) or fail(error), or pure(program) if the program "
            "itself is the reply"
        )
        raise Abandoned(TypeError(msg))
    return answer


def _asynchronous(name: str) -> TypeError:
    return TypeError(
        f"dry_run: the answer for {name} must not be asynchronous, because a dry run never waits; "
        "use a value or a plain function"
    )
