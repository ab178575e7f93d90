"""Handlers of the built-in operations."""

from typing import Any, Never, assert_type

from effactor import Effect, Program, handle, on, perform
from effactor.actors import Ask, Tell
from effactor.errors import Timeout
from effactor.programs import Operation, Sleep


class Sql(Effect[str]):
    pass


# Without `Any`: with it mypy cannot choose between overloads, and infers `Any` for the failures.
def limit(ask: Ask[object]) -> Program[object, Timeout]:
    return ask.timeout(2)


def same(operation: Operation) -> Program[Any]:
    return perform(operation)


def rewriting(plain: Program[int, KeyError], with_sql: Program[int, Never, Sql]) -> None:
    assert_type(handle(Ask)(limit)(plain), Program[int, KeyError | Timeout])
    assert_type(handle(Operation)(same)(plain), Program[int, KeyError])
    assert_type(handle(Sleep)(lambda sleep: sleep.then(sleep))(plain), Program[int, KeyError])
    assert_type(handle(Ask)(limit)(with_sql), Program[int, Timeout, Sql])
    level = handle(on(Tell)(lambda _: None), on(Sql)(lambda _: "row"))
    assert_type(level(with_sql), Program[int])
