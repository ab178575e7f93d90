"""Find the source line at which the user's code is waiting."""

import os
import sys
from collections.abc import Iterator
from gc import get_referents
from types import AsyncGeneratorType, CoroutineType, FrameType, GeneratorType
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from effactor_interpreters.fibers.diagnosis.fiber_watcher import running_fibers
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file

if TYPE_CHECKING:
    from effactor_interpreters.fibers.frames import Frame


class _FrameAttributes(NamedTuple):
    """The attribute names under which a coroutine or generator exposes its frame and awaitable."""

    frame: str
    awaited: str


_FRAME_ATTRIBUTES: Final[dict[type[Any], _FrameAttributes]] = {
    CoroutineType: _FrameAttributes("cr_frame", "cr_await"),
    GeneratorType: _FrameAttributes("gi_frame", "gi_yieldfrom"),
    AsyncGeneratorType: _FrameAttributes("ag_frame", "ag_await"),
}


def frames_of(suspended: object) -> Iterator[FrameType]:
    """Yield the stack frames of a suspended coroutine or generator, outermost first."""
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
    """Return the coroutine or generator inside a wrapper from `async for` or `__await__`.

    These wrappers do not expose the wrapped object, so we ask the garbage collector.
    """
    for referent in get_referents(wrapper):
        if type(referent) in _FRAME_ATTRIBUTES:
            return referent
    return None


def line_of(frame: FrameType) -> str:
    """Return the frame's current location, such as `bank.py:12`."""
    return f"{os.path.basename(frame.f_code.co_filename)}:{frame.f_lineno}"  # noqa: PTH119


def line_in_blocks(frames: Frame) -> str:
    """Return the innermost line of the user in the do-blocks among a fiber's *frames*, or ""."""
    while frames is not None:
        _, payload, frames = frames
        if payload.__class__ is GeneratorType:
            of_user = [each for each in frames_of(payload) if is_user_file(each.f_code.co_filename)]
            if of_user:
                return line_of(of_user[-1])
    return ""


def line_of_operation() -> str:
    """Return the user's line that has caused the current operation or call, or "".

    A do-block is suspended while its operation runs, so it is not on Python's stack. We get it from
    the `FiberWatcher`.
    """
    running = list(running_fibers().items())
    # `sys._getframe` is documented: https://docs.python.org/3/library/sys.html#sys._getframe
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and not is_user_file(frame.f_code.co_filename):
        if frame.f_code.co_qualname == "Fiber._start_watched" and running:
            fiber, frames = running.pop()
            line = line_in_blocks(frames)
            while not line and fiber.parent is not None:
                fiber = fiber.parent
                line = line_in_blocks(fiber.frames)
            if line:
                return line
        frame = frame.f_back
    return "" if frame is None else line_of(frame)
