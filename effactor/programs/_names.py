"""The names of programs, and of the functions and values that they hold.

`import effactor` does not load this module, because `uuid` takes milliseconds to import.
"""

import functools
from datetime import datetime
from typing import Final, cast
from uuid import UUID

from effactor._internal.fields import shown_fields
from effactor._internal.quoting import (
    error_text,
    hiding_text,
    is_hiding_text,
    one_line,
    outlined,
    printable,
    quoted,
    showing_text,
)
from effactor.programs._operation import Operation
from effactor.programs._program import Block, Named
from effactor.programs._signals import Signal, with_named_inboxes
from effactor.programs._structure import in_words

# How many nested nodes `name_of` inspects. It is called often, and programs can be very deep.
_MAX_DEPTH: Final = 100

_ROOM_FOR_INBOXES: Final = 400  # the characters that the addresses of inboxes in one value may take


def name_of(program: object) -> str:
    """Return a display name for a program.

    This is the name given to `.named()`, or the name of its `@program` function, or else the name
    of its innermost operation.
    """
    for _ in range(_MAX_DEPTH):
        if type(program) is Named:
            # The name becomes one segment of an actor path, so it must not contain a slash.
            return printable(program.name).replace("\n", " ").replace("/", "|")
        if type(program) is Block:
            return program.function.__qualname__.rpartition(".")[2]
        source = getattr(program, "source", None)
        if source is None:
            break
        program = source
    if program.__class__ is Signal and cast("Signal[object]", program).is_of_inbox:
        return "receive"
    return in_words(program.__class__, separator="_")


def format_value(value: object, width: int = 120) -> str:
    """Format a value as one line of at most *width* characters, without memory addresses.

    This is for traces and reports, so our errors show their values, too.
    """
    with showing_text():
        return _formatted(value, width)


def _formatted(value: object, width: int) -> str:
    if isinstance(value, BaseException):
        return error_text(value, width)
    if isinstance(value, datetime | UUID) and not is_hiding_text():
        return str(value)
    if isinstance(value, Operation):
        return one_line(value.describe(), width)
    if callable(value) and hasattr(value, "__qualname__"):
        return one_line(str(value.__qualname__).replace("<locals>.", ""), width)
    return quoted(value, width)


def brief(value: object, width: int = 60) -> str:
    """Format a message without its field names, in at most *width* characters.

    For example, return `Look('tea')` instead of `Look(sku='tea')`.
    """
    text = _without_field_names(value, width)
    if "inbox:" not in text or is_hiding_text():
        return text
    whole = _without_field_names(value, width + _ROOM_FOR_INBOXES)
    return one_line(with_named_inboxes(whole), width)


def _without_field_names(value: object, width: int) -> str:
    if isinstance(value, BaseException):
        return format_value(value, width)
    fields = shown_fields(value)
    if fields is None:
        return format_value(value, width)
    inside = ", ".join(format_value(content, width) for _, content in fields)
    return one_line(f"{type(value).__name__}({inside})", width)


def brief_outline(value: object) -> str:
    """Like `brief`, for live output: `Look(<str>)`. See `outlined`."""
    with hiding_text():
        return brief(value)


_REPR_WIDTH: Final = 60  # the maximum length of a callable object's repr in a name


def name_of_function(function: object) -> str:
    """Return a short name for a callable, such as `Shop.charge` or `lambda`.

    A callable object without a name is quoted, which shows its class and hides its fields.
    """
    while isinstance(function, functools.partial):
        function = function.func
    name = getattr(function, "__qualname__", None)
    if not isinstance(name, str):
        return outlined(function, _REPR_WIDTH)
    if "<" not in name:
        return name
    if name.endswith("<lambda>"):
        return "lambda"
    return name.rpartition("<locals>.")[2]
