"""The names of programs, and of the functions and values that they hold.

`import effactor` does not load this module, because `uuid` takes milliseconds to import.
"""

from __future__ import annotations

import functools
from datetime import datetime
from typing import Final
from uuid import UUID

from effactor._internal.quoting import error_text, one_line, quoted
from effactor.programs._operation import Operation
from effactor.programs._program import Block, Named
from effactor.programs._structure import in_words

# The search for a name is limited, because it runs often, and a program may be very deep.
_MAX_DEPTH: Final = 100


def name_of(program: object) -> str:
    """Return the name of a program: from `named` or its do-block, else its innermost operation."""
    for _ in range(_MAX_DEPTH):
        if isinstance(program, Named):
            return program.name.replace("/", "|")  # the name becomes a segment of a path
        if isinstance(program, Block):
            return program.function.__qualname__.rpartition(".")[2]
        source = getattr(program, "source", None)
        if source is None:
            break
        program = source
    return in_words(program.__class__).replace(" ", "_")


def shown(value: object, width: int = 120) -> str:
    """Return the text of a value: one line of at most *width*, without memory addresses."""
    if isinstance(value, BaseException):
        return error_text(value, width)
    if isinstance(value, datetime | UUID):
        return str(value)
    if isinstance(value, Operation):
        return one_line(value.describe(), width)
    if callable(value) and hasattr(value, "__qualname__"):
        return one_line(str(value.__qualname__).replace("<locals>.", ""), width)
    return quoted(value, width)


_REPR_WIDTH: Final = 60  # of a callable object's repr


def name_of_function(function: object) -> str:
    """Return the name of a function, with its class; `lambda`; or the repr of a callable object."""
    while isinstance(function, functools.partial):
        function = function.func
    name = getattr(function, "__qualname__", None)
    if not isinstance(name, str):
        return shown(function, _REPR_WIDTH)
    if name.endswith("<lambda>"):
        return "lambda"
    return name.rpartition("<locals>.")[2]
