"""The Python frames in which a suspended program waits, for tracebacks and the dump."""

from types import FrameType, TracebackType
from typing import TYPE_CHECKING

from effactor_interpreters.fibers import ancestry
from effactor_interpreters.fibers.diagnosis.source_lines import frames_of
from effactor_interpreters.fibers.diagnosis.user_code import EFFACTOR_FOLDERS
from effactor_interpreters.fibers.fork_and_join import awaited_fibers
from effactor_interpreters.fibers.frames import BLOCK

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber


def do_block_frames(fiber: Fiber) -> list[FrameType]:
    """Return the frames of the `@program` generators that a fiber is inside, outermost first."""
    blocks = [payload for kind, payload in ancestry.frames_of(fiber) if kind == BLOCK]
    return [frame for block in reversed(blocks) for frame in frames_of(block)]


def traceback_of_wait(fiber: Fiber) -> TracebackType | None:
    """Return a traceback that leads from *fiber* to the line at which it waits.

    It follows the first unfinished branch of each group, and ends inside an awaited function.
    """
    chain = {fiber: None}
    while (inner := awaited_fibers(fiber)) and inner[0] not in chain:  # forks may form a cycle
        fiber = inner[0]
        chain[fiber] = None
    frames = [frame for each in chain for frame in do_block_frames(each)]
    frames += frames_of(getattr(fiber.pending, "coroutine", None))
    traceback = None
    for frame in reversed(frames):
        if not frame.f_code.co_filename.startswith(EFFACTOR_FOLDERS):
            traceback = TracebackType(traceback, frame, frame.f_lasti, frame.f_lineno)
    return traceback
