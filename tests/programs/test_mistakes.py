"""Common mistakes in do-blocks get an error that names the cure, in every interpreter."""

import asyncio
from collections.abc import Callable, Generator, Iterator
from functools import partial
from traceback import extract_tb
from typing import Any, Final, cast

import pytest
from every_interpreter import Interpreter, in_every_interpreter
from lives import process, simulated
from returns.io import IO, IOFailure, IOSuccess
from returns.maybe import Nothing, Some
from returns.primitives.exceptions import UnwrapFailedError
from returns.result import Failure, Success

from effactor import Do, Program, fail, free_call, gather, program, pure, run_free
from effactor.errors import Failed
from effactor.programs import Again
from effactor_interpreters.fibers import fiber


@program
def yielding_from(operand: object) -> Do[object]:
    result = yield from cast("Do[object]", operand)
    return result


@program
def after_a_failure(operand: object) -> Do[object, str]:
    try:
        yield from fail("no")
    except Failed:
        result = yield from cast("Do[object]", operand)
        return result
    return None


def undecorated(operand: object) -> Do[object]:
    result = yield from cast("Do[object]", operand)
    return result


@program
def in_an_undecorated_generator(operand: object) -> Do[object]:
    return (yield from undecorated(operand))


@program
def before_a_finalizer(operand: object) -> Do[object]:
    try:
        return (yield from undecorated(operand))
    finally:
        yield from pure(None)


class Ticket:
    """An awaitable that is neither a coroutine nor a future."""

    def __await__(self) -> Generator[None]:
        yield


@pytest.fixture
def operands() -> Iterator[dict[str, object]]:
    loop = asyncio.new_event_loop()
    sleeping = asyncio.sleep(1)
    yielding = asyncio.sleep(0)
    yield {
        "Success": Success(1),
        "Success of a program": Success(pure(1)),
        "Failure": Failure("no"),
        "Some": Some(1),
        "Nothing": Nothing,
        "IO": IO(1),
        "IOSuccess": IOSuccess(1),
        "IOFailure": IOFailure("no"),
        "coroutine": sleeping,
        "iterator of a coroutine": yielding.__await__(),
        "future": loop.create_future(),
        "awaitable": Ticket(),
        "Again": Again(pure(1)),
        "function": yielding_from,
        "list": [pure(None)],
        "None": None,
    }
    sleeping.close()
    yielding.close()
    loop.close()


CURES: Final = {
    "Success": "got <Success>; convert it with from_result",
    "Success of a program": "from_result",
    "Failure": "got <Failure>; convert it with from_result",
    "Some": "from_maybe",
    "Nothing": "got <_Nothing>; convert it with from_result",
    "IO": "from_result",
    "IOSuccess": "from_io_result",
    "IOFailure": "from_io_result",
    "coroutine": "got a coroutine; write free_call.*free_sleep",
    "iterator of a coroutine": "got a coroutine; write free_call",
    "future": "got a future; write free_call",
    "awaitable": "class Ticket; .*if it is awaitable, write free_call",
    "Again": r"return Again\(program\)",
    "function": "call it",
    "list": r"gather\(programs\)",
    "None": 'leave out "yield from"',
}


@in_every_interpreter
@pytest.mark.parametrize("name", CURES)
def test_yield_from_something_else_than_a_program_names_the_cure(
    interpreter: Interpreter, name: str, operands: dict[str, object]
) -> None:
    with pytest.raises(TypeError, match=f"yield from: expected a Program, .*{CURES[name]}"):
        interpreter(yielding_from(operands[name]))


@pytest.mark.parametrize(
    "block", [after_a_failure, in_an_undecorated_generator, before_a_finalizer]
)
@pytest.mark.parametrize("name", CURES)
def test_the_error_comes_from_any_position_in_a_block_and_has_its_line(
    block: Callable[[object], Program[object, str]], name: str, operands: dict[str, object]
) -> None:
    with pytest.raises(TypeError, match=CURES[name]) as raised:
        run_free(block(operands[name]))
    lines = [frame.line for frame in extract_tb(raised.value.__traceback__)]
    assert 'result = yield from cast("Do[object]", operand)' in lines


@pytest.mark.parametrize(
    ("name", "cure"), [("Failure", "from_result"), ("future", "free_call"), ("Again", "return")]
)
def test_combinators_name_the_same_cures(name: str, cure: str, operands: dict[str, Any]) -> None:
    with pytest.raises(TypeError, match=f"expected a Program, got .*; .*{cure}"):
        run_free(pure(1).bind(lambda _: operands[name]))
    with pytest.raises(TypeError, match=f"must be a Program, got .*; .*{cure}"):
        _ = gather([operands[name]])


def test_the_call_of_an_undecorated_generator_function_names_the_decorator() -> None:
    with pytest.raises(TypeError, match="decorate its function with @program"):
        run_free(cast("Program[object]", undecorated(pure(1))))


def test_other_errors_of_a_block_stay_as_they_are() -> None:
    number: Any = 3

    @program
    def unwrapping() -> Do[object]:
        return (yield from pure(Failure("no").unwrap()))

    @program
    def looping(items: Any) -> Do[None]:
        for item in items:
            yield from pure(item)

    with pytest.raises(UnwrapFailedError):
        run_free(unwrapping())
    with pytest.raises(UnwrapFailedError):
        run_free(looping(Failure("no")))
    with pytest.raises(TypeError, match=r"^'int' object is not iterable$"):
        run_free(looping(3))
    with pytest.raises(TypeError, match=r"^'int' object is not iterable$"):
        run_free(yielding_from(pure(3).map(lambda _: list(undecorated(number)))))


def test_a_right_yield_from_does_not_pay_for_the_check(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(fiber, "check_yield")
    assert run_free(yielding_from(pure(1))) == 1


def test_program_do_says_what_to_write() -> None:
    untyped: Any = Program
    with pytest.raises(TypeError, match=r'@program, and in it "x = yield from p"'):
        untyped.do(x for x in pure(1))


def refuse() -> None:
    raise ConnectionError("refused")


def retry_notes(error: BaseException) -> list[str]:
    notes: list[str] = getattr(error, "__notes__", [])
    return [note for note in notes if "retry" in note]


@in_every_interpreter
def test_a_defect_that_retry_does_not_repeat_has_a_note_that_names_on(
    interpreter: Interpreter,
) -> None:
    with pytest.raises(ConnectionError) as raised:
        interpreter(free_call(refuse).retry(2).retry(2), answers={refuse: refuse})
    (note,) = retry_notes(raised.value)
    assert note == (
        "retry repeats only failures, and this ConnectionError is a defect; to retry it, write "
        ".retry(..., on=ConnectionError)"
    )


@in_every_interpreter
def test_a_refine_after_the_retry_keeps_the_note(interpreter: Interpreter) -> None:
    with pytest.raises(ConnectionError) as raised:
        interpreter(free_call(refuse).retry(2).refine(ConnectionError), answers={refuse: refuse})
    assert retry_notes(raised.value)


@in_every_interpreter
def test_a_failure_that_was_retried_has_no_such_note(interpreter: Interpreter) -> None:
    with pytest.raises(ConnectionError) as raised:
        interpreter(free_call(refuse).refine(ConnectionError).retry(2), answers={refuse: refuse})
    assert not retry_notes(raised.value)


async def asynchronous() -> None:
    pass


@pytest.mark.parametrize(
    ("entry", "cure"),
    [
        (asynchronous, "the async function asynchronous; decorate it with @program, replace"),
        (undecorated, "the generator function undecorated; decorate it with @program"),
        (refuse, "the plain function refuse; decorate it with @program"),
        (partial(yielding_from, 1), "a partial; list its function"),
        (yielding_from(1), "list its function, without calling it"),
    ],
)
@simulated
async def test_a_wrong_entry_among_the_programs_of_durable_names_the_cure(
    entry: object, cure: str
) -> None:
    with pytest.raises(TypeError, match=f"programs must be functions with @program, got .*{cure}"):
        async with process(entry):
            pass
