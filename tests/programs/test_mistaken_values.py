"""Code that takes a program for its result, or a generator for a program, is told what to write."""

import operator
import re
from collections.abc import Callable
from datetime import timedelta
from traceback import format_exception
from typing import Any

import pytest
from every_interpreter import Interpreter, in_every_interpreter, simulation

from effactor import Do, free_now, program, pure, run_free

OPERATORS = [
    *(operator.add, operator.sub, operator.mul, operator.truediv),
    *(operator.lt, operator.le, operator.gt, operator.ge),
]


def undecorated() -> Do[None]:
    yield from pure(None)


@program
def calling(function: Callable[[], object]) -> Do[None]:
    function()
    yield from pure(None)


@program
def forgets_the_decorator() -> Do[None]:
    yield from undecorated().attempt()


@program
def forgets_yield_from() -> Do[int]:
    now = free_now()
    return (yield from pure(now.year))


def report_of(run: Callable[[Any], object], workflow: object) -> str:
    with pytest.raises(Exception, match="has no attribute") as raised:
        run(workflow)
    return "".join(format_exception(raised.value))


ADVICE = rf"undecorated at test_mistaken_values.py:{undecorated.__code__.co_firstlineno} .*@program"


@in_every_interpreter
def test_a_method_of_programs_on_a_generator_names_the_missing_decorator(
    interpreter: Interpreter,
) -> None:
    assert re.search(ADVICE, report_of(interpreter, forgets_the_decorator()))


def test_a_scenario_gets_that_advice_too() -> None:
    assert re.search(ADVICE, report_of(simulation, lambda sim: sim.run(undecorated().attempt())))


def test_another_attribute_of_a_generator_gets_no_advice() -> None:
    report = report_of(run_free, calling(lambda: undecorated().year))
    assert "@program" not in report


@in_every_interpreter
def test_an_attribute_of_the_result_on_a_program_names_yield_from(interpreter: Interpreter) -> None:
    assert 'write "(yield from program).year"' in report_of(interpreter, forgets_yield_from())


@pytest.mark.parametrize("operate", OPERATORS)
def test_an_operator_on_a_program_names_yield_from(operate: Callable[[Any, Any], object]) -> None:
    with pytest.raises(TypeError, match="result = yield from program"):
        operate(free_now(), timedelta(days=1))
    with pytest.raises(TypeError, match="result = yield from program"):
        operate(3, pure(4))


def test_a_plain_value_from_bind_names_pure_and_map() -> None:
    with pytest.raises(TypeError, match=r"pure\(value\) there, or map in place of bind"):
        run_free(pure(1).bind(str))
