"""Find the lines of the user's code that have sent a statement to a database.

This module recognizes some private functions of web frameworks by name. We don't check that they
exist: if one is renamed, reports only lose the endpoint's line.
"""

import linecache
import os
from collections.abc import Sequence
from inspect import CO_VARARGS, CO_VARKEYWORDS
from itertools import takewhile
from types import CodeType, FrameType
from typing import Final

from effactor._internal.quoting import one_line
from effactor.traces._steps import SourceLine
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file

_MAX_LINE_LENGTH: Final = 200  # source lines with more characters than this are truncated

_EXECUTING: Final = tuple(
    os.sep.join(("", *folders, ""))  # noqa: PTH118 - a part of a text
    for folders in (("django", "db", "backends"), ("sqlalchemy", "engine"))
)
"""The folders of the ORM code that executes a statement.

Any user code that is called from there is a wrapper or hook, and not the statement's origin.
"""

_CALLING_ENDPOINTS: Final = frozenset(
    ("_get_response", "_get_response_async", "dispatch_request", "run_endpoint_function")
)
"""The functions of Django, Flask and FastAPI that call an endpoint, after all middleware.

A name can be removed if its framework gets a public way to find the endpoint's frame. See:
https://github.com/django/django/blob/5.2.20/django/core/handlers/base.py
https://github.com/pallets/flask/blob/3.1.3/src/flask/app.py
https://github.com/fastapi/fastapi/blob/0.168.5/fastapi/routing.py
"""


def is_written_by_user(code: CodeType) -> bool:
    """Return whether *code* is user code, and not generated like a dataclass's `__init__`."""
    file = code.co_filename
    is_generated = file == "<string>" or (file.startswith("<") and " generated " in file)
    return is_user_file(file) and not is_generated


def source_line(frame: FrameType) -> SourceLine:
    file = frame.f_code.co_filename
    text = linecache.getline(file, frame.f_lineno or 0).strip()
    return SourceLine(file, frame.f_lineno, one_line(text, _MAX_LINE_LENGTH))


def statement_line(stack: Sequence[FrameType]) -> SourceLine | None:
    """Return the innermost line of user code in *stack*, which is ordered outermost first."""
    frames = list(takewhile(lambda frame: not _executes(frame.f_code), stack))
    of_user = [frame for frame in frames or stack if is_written_by_user(frame.f_code)]
    if not of_user:
        return None
    line = source_line(of_user[-1])
    endpoint = _endpoint_in(frames)
    if endpoint is None or endpoint is of_user[-1]:
        return line
    return line._replace(endpoint=source_line(endpoint))


def _executes(code: CodeType) -> bool:
    return any(folder in code.co_filename for folder in _EXECUTING)


def _endpoint_in(frames: Sequence[FrameType]) -> FrameType | None:
    calls = [n for n, frame in enumerate(frames) if frame.f_code.co_name in _CALLING_ENDPOINTS]
    # Skip the frames up to the web framework's call to the endpoint. If there is no such call,
    # search all frames. That happens when FastAPI runs a blocking endpoint in a thread.
    inner = frames[calls[-1] + 1 :] if calls else frames
    of_user = (frame for frame in inner if is_written_by_user(frame.f_code))
    return next((frame for frame in of_user if not is_decorator(frame.f_code)), None)


def is_decorator(code: CodeType) -> bool:
    """Return whether a function looks like the wrapper that a decorator returns."""
    takes_anything = code.co_flags & CO_VARARGS and code.co_flags & CO_VARKEYWORDS
    return bool(takes_anything and set(code.co_freevars) - {"__class__"})
