"""Format the traceback that a run stores and shows: short, and without secrets."""

from traceback import TracebackException
from typing import Final

from effactor._internal.quoting import (
    without_credentials,
)
from effactor._internal.shown_errors import without_secrets
from effactor_interpreters.fibers.diagnosis.user_code import EFFACTOR_FOLDERS
from effactor_interpreters.storage.values.exceptions import repeats_frames

_MAX_DEPTH: Final = 10
# The maximum length of a traceback, in characters. We cut the middle out of a longer one.
_LONGEST_TRACEBACK: Final = 10_000


def traceback_of(error: BaseException) -> str:
    """Format the traceback of *error* without secrets. Cut out the middle if it is very long."""
    traceback = TracebackException.from_exception(without_secrets(error), compact=True)
    _drop_effactor_frames(traceback)
    _drop_repeated_frames(traceback, _MAX_DEPTH)
    text = without_credentials("".join(traceback.format()).rstrip())
    if len(text) <= _LONGEST_TRACEBACK:
        return text
    half = _LONGEST_TRACEBACK // 2
    return f"{text[:half]}\n...\n{text[-half:]}"


def _drop_effactor_frames(traceback: TracebackException) -> None:
    """Remove effactor's frames, except for those that follow the user's last frame.

    We keep those because they may show the cause.
    """
    stack = traceback.stack
    is_internal = [frame.filename.startswith(EFFACTOR_FOLDERS) for frame in stack]
    last = max((index for index, own in enumerate(is_internal) if not own), default=0)
    stack[:] = [
        frame for index, frame in enumerate(stack) if index >= last or not is_internal[index]
    ]


def _drop_repeated_frames(traceback: TracebackException, depth: int) -> None:
    """Keep a traceback from showing the same frames twice.

    A stored exception carries its original frames as text, in `__notes__`. We remove that note if
    the real traceback has those frames too. After a replay it does not, so the note stays.
    """
    notes = traceback.__notes__
    if isinstance(notes, list):
        # Build a new list, because the old list is shared with the exception itself.
        traceback.__notes__ = [note for note in notes if not repeats_frames(note, traceback.stack)]
    for inner in (traceback.__cause__, traceback.__context__, *(traceback.exceptions or ())):
        if inner is not None and depth > 0:
            _drop_repeated_frames(inner, depth - 1)
