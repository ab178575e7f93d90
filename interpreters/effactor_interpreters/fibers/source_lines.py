"""Find the line at which code waits, and tell the user's files from those of libraries."""

from __future__ import annotations

import os
import sysconfig
from functools import cache
from gc import get_referents
from pathlib import Path
from types import AsyncGeneratorType, CoroutineType, FrameType, GeneratorType
from typing import TYPE_CHECKING, Any, Final

import effactor
import effactor_interpreters

if TYPE_CHECKING:
    from collections.abc import Iterator


OWN_FOLDERS: Final = tuple(
    str(Path(file).parent) + os.sep for file in (effactor.__file__, effactor_interpreters.__file__)
)
"""Where the files of effactor's own code are: people want to see theirs."""


_STDLIB: Final = sysconfig.get_paths()["stdlib"]
_FRAMES: Final[dict[type[Any], tuple[str, str]]] = {
    CoroutineType: ("cr_frame", "cr_await"),
    GeneratorType: ("gi_frame", "gi_yieldfrom"),
    AsyncGeneratorType: ("ag_frame", "ag_await"),
}


def frames_of(suspended: Any) -> Iterator[FrameType]:
    """List the frames of a coroutine or generator that has yielded, the innermost last."""
    while suspended is not None:
        frame_of, awaited_by = _FRAMES.get(suspended.__class__, _FRAMES[CoroutineType])
        frame, inner = getattr(suspended, frame_of, None), getattr(suspended, awaited_by, None)
        if frame is not None:
            yield frame
        else:  # `async for` and `__await__` wrap what has one
            inner = next((each for each in get_referents(suspended) if type(each) in _FRAMES), None)
        suspended = inner


def is_machinery(file: str) -> bool:
    """Tell whether a source file is the standard library's or effactor's own."""
    if file.startswith(OWN_FOLDERS):
        return True
    return file.startswith((_STDLIB, "<frozen")) and "site-packages" not in file


@cache
def is_users(file: str) -> bool:
    """Tell whether a source file is the user's own: neither machinery nor an installed library."""
    return "site-packages" not in file and not is_machinery(file)


def line_of(frame: FrameType) -> str:
    """Name the line that a frame is in."""
    return f"{os.path.basename(frame.f_code.co_filename)}:{frame.f_lineno}"  # noqa: PTH119
