"""Notes, contexts and groups of exceptions, and the log of errors that reach no caller.

Only defects get notes. Failures are the user's values, and may be raised many times. A defect may
be raised many times too, if it is a constant of a module. Then its notes, and its traceback in the
log, are those of the last time.
"""

from __future__ import annotations

import logging
import re
from traceback import extract_tb
from typing import TYPE_CHECKING, Final

from typing_extensions import override

from effactor.programs._errors import Failed
from effactor_interpreters.fibers.source_lines import OWN_FOLDERS

if TYPE_CHECKING:
    from collections.abc import Sequence
    from types import TracebackType

    from effactor_interpreters.fibers.fiber import Fiber


LOG: Final = logging.getLogger("effactor.program")


def lost(fiber: Fiber, what: str, error: object) -> None:
    """Log a failure or defect that cannot reach the caller of the program; *what* says why."""
    exception = error if isinstance(error, BaseException) else Failed(error)
    LOG.error("%s: %s", fiber.owner_name(), what, exc_info=exception)


def together(message: str, defects: Sequence[BaseException]) -> BaseException:
    """Make one exception of several: the only one, or a group of them."""
    return defects[0] if len(defects) == 1 else BaseExceptionGroup(message, defects)


_MAX_NOTES: Final = 20
_ACTOR_AND_VERB: Final = re.compile(r"in \S+: \w+ ")
_REPORTED: Final = "__effactor_reported__"
"""An attribute of an exception. `reported` sets it, and `_forget_reported` reads it."""


def note(defect: BaseException, text: str) -> None:
    """Add a note to an exception, unless it is there already or cannot be.

    A note that says what an actor did, such as `in /till: handling Price(1)`, replaces an earlier
    one with the same actor and verb. Otherwise an exception that is raised often would collect
    notes without end.
    """
    _forget_reported(defect)
    notes: list[str] = getattr(defect, "__notes__", [])
    if text in notes:
        return
    match = _ACTOR_AND_VERB.match(text)
    if match is not None:
        others = [earlier for earlier in notes if not earlier.startswith(match[0])]
        # In place, because this list is the exception's own. Room is left for the new note.
        notes[:] = others[-(_MAX_NOTES - 1) :]
    try:
        defect.add_note(text)
    except Exception:  # noqa: S110 - a frozen exception refuses notes
        pass


class _Reported:
    """The traceback with which an exception was reported. It is left out of pickles."""

    def __init__(self, traceback: TracebackType | None = None) -> None:
        self.traceback = traceback

    @override
    def __reduce__(self) -> tuple[object, ...]:
        return _Reported, ()


def reported(defect: BaseException) -> None:
    """Note that an exception was reported, so it needs no second report."""
    defect.__dict__[_REPORTED] = _Reported(defect.__traceback__)


def _forget_reported(defect: BaseException) -> None:
    """Cut the part that was reported before out of a traceback. Python extends it at each raise."""
    report: _Reported | None = defect.__dict__.get(_REPORTED)
    link = defect.__traceback__
    while report is not None and link is not None:
        if link.tb_next is report.traceback:
            link.tb_next = None
        link = link.tb_next


def set_context(error: object, before: BaseException) -> None:
    """Say which exception came before another, as Python does for `finally`.

    It goes to the end of the chain of contexts of *error*, if that is an exception.
    """
    visited: set[int] = set()
    # What is in the chain of *before* must not get it as a context: that would be a cycle.
    link: BaseException | None = before
    while link is not None and id(link) not in visited:
        visited.add(id(link))
        link = link.__context__
    last = error if isinstance(error, BaseException) else None
    while last is not None and id(last) not in visited:
        visited.add(id(last))
        if last.__context__ is None:
            # Not by assignment: an exception may be frozen.
            object.__setattr__(last, "__context__", before)
        last = last.__context__


def note_path(defect: BaseException, failure: BaseException) -> None:
    """Note on a handler's exception which blocks had asked for it.

    The traceback of the exception ends in the handler; that of the failure which has carried it
    continues through the asking program.
    """
    frames = extract_tb(failure.__traceback__)
    path = [
        f'  File "{frame.filename}", line {frame.lineno}, in {frame.name}'
        for frame in frames
        if not frame.filename.startswith(OWN_FOLDERS)
    ]
    if path:
        note(defect, "\n".join(["the ask was sent in", *path]))
