"""The keys of stubs that can match nothing, in `dry_run(answers=)` and in `sim.answer` alike.

Each of them is callable, so it would pass for a function of `free_call`, and be ignored.
"""

from __future__ import annotations

import inspect
import typing

from effactor._internal.quoting import quoted
from effactor.actors._handler import marked
from effactor.programs._structure import function_name


def name_of_key(key: object) -> str:
    """Name a key in an error."""
    if typing.get_origin(key) is None and (isinstance(key, type) or inspect.isroutine(key)):
        return function_name(key)
    return quoted(key)


def why_never_called(key: object, *, for_messages: str, for_operations: str) -> str | None:
    """Say why no `free_call` has this key as its function, and the way out; else return None.

    Args:
        for_messages: What to do in order to answer a message.
        for_operations: What to do in order to answer an operation, such as `free_now()`.
    """
    if typing.get_origin(key) is not None:
        return "is a union or has type arguments; give each class by itself, without arguments"
    if not inspect.isroutine(key):
        return None
    if hasattr(key, "__effactor_program__"):
        return "is a program, which runs as it is; give answers for the steps in it"
    name: str = getattr(key, "__name__", "")
    if marked(key) is not None or name == "on_receive":
        return f"is a handler, which only its actor calls; {for_messages}"
    module: str = getattr(key, "__module__", None) or ""
    if module.startswith("effactor.") and name.startswith("free_"):
        return f"only builds an operation; {for_operations}"
    return None
