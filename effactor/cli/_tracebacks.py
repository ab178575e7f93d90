"""Show where the user's code has raised an exception, without the frames of libraries."""

import asyncio
import contextlib
import os
from collections.abc import Iterator
from pathlib import Path
from traceback import TracebackException, extract_tb
from typing import Final

import click

from effactor._internal.shown_errors import without_secrets
from effactor.errors import EffactorError
from effactor_interpreters.fibers.diagnosis.user_code import EFFACTOR_FOLDERS, is_user_file

_LIBRARY_PATHS: Final = (
    *EFFACTOR_FOLDERS,
    str(Path(asyncio.__file__).parent) + os.sep,
    str(Path(click.__file__).parent) + os.sep,
    contextlib.__file__,
    "<frozen",
)


def users_traceback(error: BaseException) -> str:
    """Format a traceback that shows only the frames of the user's code.

    If there are no user frames, the exception is probably a bug in effactor, so we keep all frames.
    That does not apply to an `EffactorError`, which is raised on purpose.
    """
    traceback = TracebackException.from_exception(without_secrets(error))
    stacks = [exception.stack for exception in _with_inner_exceptions(traceback)]
    has_users_frame = any(not _is_library(frame.filename) for stack in stacks for frame in stack)
    if has_users_frame or isinstance(error, EffactorError):
        for stack in stacks:
            stack[:] = [frame for frame in stack if not _is_library(frame.filename)]
    return "".join(traceback.format()).rstrip()


def users_line(error: BaseException) -> str:
    """Return where the user's code raised *error*, as " (shop.py, line 41)", or "" if unknown."""
    if isinstance(error, SyntaxError):
        lines = [(error.filename or "?", error.lineno)]
    else:
        frames = extract_tb(error.__traceback__)
        lines = [(frame.filename, frame.lineno) for frame in frames if is_user_file(frame.filename)]
    for file, number in reversed(lines):
        if not _is_library(file):
            relative_file = file.removeprefix(f"{Path.cwd()}{os.sep}")
            return f" ({relative_file}, line {number})"
    return ""


def _is_library(file: str) -> bool:
    return file.startswith(_LIBRARY_PATHS)


def _with_inner_exceptions(exception: TracebackException) -> Iterator[TracebackException]:
    yield exception
    for inner in (exception.__cause__, exception.__context__, *(exception.exceptions or ())):
        if inner is not None:
            yield from _with_inner_exceptions(inner)
