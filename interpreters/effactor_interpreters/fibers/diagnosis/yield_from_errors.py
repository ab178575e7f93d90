"""Helpful errors for a `yield from` whose operand is not a program.

The engine never sees the operand of a `yield from`, only what Python makes of it:

* A coroutine, or an object that is not iterable, makes Python raise a `TypeError` in the block.
* `Failure` and `Nothing` of `returns` are iterable, and raise `UnwrapFailedError` in the block.
* `Success`, `Some`, a future and a list are iterable, and yield something to the engine.

`explain` replaces the first two errors when they leave the block. `check_yielded` finds the third
case, even if the yielded value happens to be a program, as in `Success(program)`.

Rejected: making `yield from Success(1)` work. Its iterator ignores the value that the engine sends
back, so the expression is always None, unless `returns` is monkey-patched.

The checks for `returns` are needed as long as its containers define `__iter__`:
https://github.com/dry-python/returns/blob/0.30.0/returns/result.py
"""

import re
from inspect import isawaitable
from os.path import basename
from types import FrameType, GeneratorType, TracebackType
from typing import Any, Final

from returns.primitives.exceptions import UnwrapFailedError

from effactor._internal.quoting import class_of, outlined
from effactor._internal.reader.bytecode import instructions_of
from effactor.actors._method_mistakes import advice_on_forgotten_decorator
from effactor.programs._program import Program
from effactor.programs._structure import (
    AWAITABLE_ADVICE,
    CONTAINER_ADVICE,
    advice_for,
    is_program,
)
from effactor_interpreters.fibers.diagnosis.exception_notes import note

PROGRAM_ITERATOR: Final[str] = vars(Program)["__iter__"].__qualname__
"""The name of the generator to which `yield from program` delegates."""

_COROUTINE_TEXT: Final = "cannot 'yield from' a coroutine object"
_NOT_ITERABLE_TEXT: Final = re.compile(r"'(.+)' object is not iterable")

_CALL_ADVICE: Final = 'call it, as in "yield from checkout()"; or write free_call(function)'
_ADVICE_BY_CLASS_NAME: Final = {
    "Again": 'write "return Again(program)"',
    "function": _CALL_ADVICE,
    "method": _CALL_ADVICE,
}
_OTHER_ADVICE: Final = (
    'send a message with free_ask(ref, message); leave out "yield from" for a plain value; '
    f"if it is awaitable, {AWAITABLE_ADVICE}"
)


def not_a_program(value: object) -> TypeError:
    """Build the error for a fiber that was asked to run *value*, which is not a `Program`."""
    advice = advice_for(value) or (
        'in a function with @program, write "yield from program"; functions given to bind, '
        "recover_with, catch, traverse, bracket and similar functions must return a Program, so "
        "write pure(value) there, or map in place of bind"
    )
    return TypeError(f"expected a Program, got {outlined(value)}; {advice}")


def check_yielded(block: GeneratorType[Any, Any, Any], yielded: object) -> None:
    """Raise `TypeError` if a do-block used `yield from` on a `Result`, a future or a list.

    A plain `yield program` is allowed, and so is `yield from` on an undecorated generator.
    """
    innermost: Any = block  # a generator, or any other iterator
    while class_of(innermost) is GeneratorType and innermost.gi_yieldfrom is not None:
        innermost = innermost.gi_yieldfrom
    if class_of(innermost) is GeneratorType:
        if _is_container_iterator(innermost.gi_frame):
            container = innermost.gi_frame.f_locals["self"]
            raise _wrong_operand(outlined(container), CONTAINER_ADVICE)
    elif isawaitable(yielded) and not is_program(yielded):
        raise _wrong_operand("a future", AWAITABLE_ADVICE)
    elif class_of(innermost).__name__ == "coroutine_wrapper":
        # `coroutine_wrapper` is the type of the iterator that `coroutine.__await__()` returns.
        raise _wrong_operand("a coroutine", AWAITABLE_ADVICE)
    elif not hasattr(innermost, "send"):
        advice = "to run several programs, write gather(programs) or a for loop"
        raise _wrong_operand(f"a collection that holds {outlined(yielded)}", advice)


def explain(error: BaseException) -> BaseException:
    """Return a clearer error if an invalid `yield from` caused *error*, or else *error* itself.

    The traceback of *error* must begin at the interpreter frame that resumed the user's generator.
    """
    add_advice(error)
    replacement = _replacement_for(error)
    if replacement is None:
        return error
    replacement.__cause__ = error
    return replacement.with_traceback(error.__traceback__)


def add_advice(error: BaseException) -> None:
    """Add a note to an error of Python that a forgotten decorator or `yield from` has caused."""
    _explain_missing_attribute(error)
    advice = advice_on_forgotten_decorator(error)
    if advice is not None:
        note(error, advice)


def _explain_missing_attribute(error: BaseException) -> None:
    """Add advice if code has taken a generator for a program, or a program for its result."""
    if type(error) is not AttributeError or error.name is None:
        return
    owner = error.obj
    if is_program(owner):
        advice = f'for an attribute of its result, write "(yield from program).{error.name}"'
        note(error, f"this object is a Program, which has not run yet; {advice}")
    elif isinstance(owner, GeneratorType) and hasattr(Program, error.name):
        code = owner.gi_code
        place = f"{basename(code.co_filename)}:{code.co_firstlineno}"  # noqa: PTH119 - pathlib loads slowly
        note(error, f"{code.co_name} at {place} returns a generator; put @program above it")


def _replacement_for(error: BaseException) -> TypeError | None:
    if type(error) is UnwrapFailedError:
        return _replace_unwrap_error(error)
    if type(error) is not TypeError or not error.args or not isinstance(error.args[0], str):
        return None
    text = error.args[0]
    if text.startswith(_COROUTINE_TEXT):
        replacement = _wrong_operand("a coroutine", AWAITABLE_ADVICE)
    elif match := _NOT_ITERABLE_TEXT.fullmatch(text):
        class_name = match[1]
        advice = _ADVICE_BY_CLASS_NAME.get(class_name, _OTHER_ADVICE)
        replacement = _wrong_operand(f"an object of class {class_name}", advice)
    else:
        return None
    entries = _entries_after_engine(error)
    # Check that the error came from a `yield from`. A `for` loop or unpacking raises the same text.
    if entries and all(_is_at_yield_from(entry) for entry in entries):
        return replacement
    return None


def _replace_unwrap_error(error: UnwrapFailedError) -> TypeError | None:
    """Return a clearer error if *error* came from `yield from Failure(...)`.

    Return None if it came from something else, such as `unwrap()` or a `for` loop.
    """
    for depth, entry in enumerate(_entries_after_engine(error)):
        if depth > 0 and _is_container_iterator(entry.tb_frame):
            container = entry.tb_frame.f_locals["self"]
            return _wrong_operand(outlined(container), CONTAINER_ADVICE)
        if not _is_at_yield_from(entry):
            break
    return None


def _wrong_operand(operand: str, advice: str) -> TypeError:
    return TypeError(f"yield from: expected a Program, got {operand}; {advice}")


def _is_container_iterator(frame: FrameType) -> bool:
    module: str = frame.f_globals.get("__name__", "")
    return module.startswith("returns.") and frame.f_code.co_name == "__iter__"


def _entries_after_engine(error: BaseException) -> list[TracebackType]:
    entries: list[TracebackType] = []
    entry = error.__traceback__
    while entry is not None:
        entries.append(entry)
        entry = entry.tb_next
    return entries[1:]


def _is_at_yield_from(entry: TracebackType) -> bool:
    """Return whether the error was raised by a `yield from` itself, and not by its operand.

    The bytecode for `yield from` differs between Python versions. But it always includes a `SEND`,
    and all its instructions have the source position of the whole expression.
    """
    instructions = instructions_of(entry.tb_frame.f_code)
    started = [step for step in instructions if step.offset <= entry.tb_lasti]
    if not started:
        return False
    position = started[-1].positions
    return any(step.opname == "SEND" and step.positions == position for step in instructions)
