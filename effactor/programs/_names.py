"""The name of a program in paths, traces and errors."""

from __future__ import annotations

import re
from functools import cache
from typing import Any, Final

from effactor.programs._program import Block, Named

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
