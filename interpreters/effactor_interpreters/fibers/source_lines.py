"""Find the line at which code waits, and tell the user's files from those of libraries."""

from __future__ import annotations

import os
import sysconfig
from functools import cache
from gc import get_referents
from types import AsyncGeneratorType, CoroutineType, FrameType, GeneratorType
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import effactor._internal as a_package_of_effactor
import effactor_interpreters

if TYPE_CHECKING:
    from collections.abc import Iterator


# `effactor` itself is a face, which interpreters must not import.
_OWN_ENTRIES: Final = (a_package_of_effactor.__path__[0], effactor_interpreters.__file__)

OWN_FOLDERS: Final = tuple(os.path.dirname(path) + os.sep for path in _OWN_ENTRIES)  # noqa: PTH120 - pathlib loads slowly
"""The folders of effactor's own code. Reports leave their frames out, and show the user's."""


_STDLIB: Final = sysconfig.get_paths()["stdlib"]


class _FrameAttributes(NamedTuple):
    """The names of two attributes of a coroutine or generator."""

    frame: str
    awaited: str


_FRAME_ATTRIBUTES: Final[dict[type[Any], _FrameAttributes]] = {
    CoroutineType: _FrameAttributes("cr_frame", "cr_await"),
    GeneratorType: _FrameAttributes("gi_frame", "gi_yieldfrom"),
    AsyncGeneratorType: _FrameAttributes("ag_frame", "ag_await"),
}


def frames_of(suspended: object) -> Iterator[FrameType]:
    """List the frames of a coroutine or generator that has yielded, the innermost last."""
    while suspended is not None:
        attributes = _FRAME_ATTRIBUTES.get(suspended.__class__, _FRAME_ATTRIBUTES[CoroutineType])
        frame: FrameType | None = getattr(suspended, attributes.frame, None)
        if frame is None:
            suspended = _wrapped_by(suspended)
        else:
            awaited = getattr(suspended, attributes.awaited, None)
            yield frame
            suspended = awaited


def _wrapped_by(wrapper: object) -> object:
    """Find the coroutine or generator inside of what `async for` or `__await__` has made.

    These wrappers have no attribute for it, so only the garbage collector knows it.
    """
    for referent in get_referents(wrapper):
        if type(referent) in _FRAME_ATTRIBUTES:
            return referent
    return None


@cache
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
