"""Find the line of the user's code at which something is called, waits or has failed.

`sys._getframe` is documented despite its underscore. We need it as long as we inspect the stack:
https://docs.python.org/3/library/sys.html#sys._getframe
"""

import sys
import traceback
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING, Any

from effactor.traces._steps import SourceLine
from effactor_interpreters.fibers.diagnosis.source_lines import frames_of, line_of
from effactor_interpreters.fibers.diagnosis.user_code import (
    EFFACTOR_FOLDERS,
    is_stdlib_or_effactor,
    is_user_file,
)

if TYPE_CHECKING:
    import asyncio


def call_site() -> str:
    """Find the innermost line of the user's code that is being executed.

    Returns:
        File and line, such as `shop.py:41`. If no user code is involved, the line is from an
        installed library.
    """
    return line_of(calling_frame())


def calling_frame() -> FrameType:
    """Return the frame whose line `call_site` reports."""
    frame = sys._getframe(1)
    library: FrameType | None = None
    while frame.f_back is not None:
        file = frame.f_code.co_filename
        if is_user_file(file):
            return frame
        if library is None:
            library = None if is_stdlib_or_effactor(file) else frame
        elif file.startswith(EFFACTOR_FOLDERS):
            break  # the frames further out only started the simulation
        frame = frame.f_back
    return library or frame


def is_called_by_library() -> bool:
    """Return whether an installed library, and not the user's code, has called the simulator."""
    files = (frame.f_code.co_filename for frame, _ in traceback.walk_stack(sys._getframe()))
    caller = next((file for file in files if not is_stdlib_or_effactor(file)), None)
    return caller is not None and not is_user_file(caller)


def waits_at(task: asyncio.Task[Any]) -> str:
    """Describe where *task* is waiting, preferring the innermost line of the user's code."""
    frames = list(frames_of(task.get_coro()))
    of_user = [frame for frame in frames if is_user_file(frame.f_code.co_filename)] or frames[:1]
    is_new = not of_user or of_user[-1].f_lineno == of_user[-1].f_code.co_firstlineno
    return "at its start" if is_new else f"at {line_of(of_user[-1])}"


def raising_line(error: BaseException) -> SourceLine | None:
    """Return the innermost line of user code in the traceback of *error*.

    Fall back to a line of an installed library, and then to None.
    """
    frames = traceback.extract_tb(error.__traceback__)[::-1]
    others = [frame for frame in frames if not is_stdlib_or_effactor(frame.filename)]
    of_user = [frame for frame in others if is_user_file(frame.filename)]
    for frame in of_user or others:
        return SourceLine(frame.filename, frame.lineno, frame.line or "")
    return None


def place_in_library(error: BaseException) -> str:
    """Return "package/file:line: source" if a library's line has raised *error*, or else "".

    An error that effactor has raised for another one, such as `HandlerFailed`, stands for that one.
    """
    if error.__cause__ is not None and type(error).__module__.startswith("effactor"):
        error = error.__cause__
    frames = traceback.extract_tb(error.__traceback__)
    others = [frame for frame in frames if not is_stdlib_or_effactor(frame.filename)]
    if not others or is_user_file(others[-1].filename):
        return ""
    innermost = others[-1]
    file = Path(innermost.filename)
    return f"{file.parent.name}/{file.name}:{innermost.lineno}: {innermost.line or ''}"


def place(error: BaseException) -> str:
    """Return "file:line: source" for the line that raised *error*, or "" if it is unknown."""
    line = raising_line(error)
    return "" if line is None else f"{line.place}: {line.text}"
