"""The names of programs and of the functions that they hold, for paths, traces and errors."""

from __future__ import annotations

import functools
import re
from functools import cache
from typing import Any, Final

from effactor.programs._program import Block, Named
from effactor.traces._record import shown

_DEPTH: Final = 100  # names are made often, and a program may be thousands of nodes deep

_WORDS: Final = re.compile(r"(?<=[a-z])(?=[A-Z])")


def name_of(program: Any) -> str:
    """Return the name of a program: from `named` or its do-block, else its innermost operation."""
    for _ in range(_DEPTH):
        if isinstance(program, Named):
            return program.name.replace("/", "|")
        if isinstance(program, Block):
            return program.function.__qualname__.rpartition(".")[2]
        source = getattr(program, "source", None)
        if source is None:
            break
        program = source
    return _in_words(type(program).__name__)


@cache
def _in_words(operation: str) -> str:
    return _WORDS.sub("_", operation).lower()


_WIDTH: Final = 60  # of a callable object's repr


def name_of_function(function: Any) -> str:
    """Name a function.

    Args:
        function: Any callable; of a `partial` its function counts.

    Returns:
        Its name, with its class if it is a method; `lambda`; or the repr of a callable
        object.
    """
    while isinstance(function, functools.partial):
        function = function.func
    name = getattr(function, "__qualname__", None)
    if not isinstance(name, str):
        return shown(function, _WIDTH)
    name = name.rpartition("<locals>.")[2]
    return "lambda" if name.endswith("<lambda>") else name
