"""Notes, contexts and groups of exceptions, and the log of errors that reach no caller.

Only defects get notes. Failures are the user's values, and may be raised many times. A defect may
be raised many times too, if it is a constant of a module. Then its notes, and its traceback in the
log, are those of the last time.
"""

from __future__ import annotations

import logging
import re
from traceback import extract_tb
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor.errors import Failed
from effactor_interpreters.fibers.source_lines import OWN_FOLDERS

if TYPE_CHECKING:
    from collections.abc import Sequence
    from types import TracebackType

    from effactor_interpreters.fibers.fiber import Fiber


LOG: Final = logging.getLogger("effactor.program")


def lost(fiber: Fiber, what: str, error: Any) -> None:
    """Log a failure or defect that cannot reach the caller of the program; *what* says why."""
    exception = error if isinstance(error, BaseException) else Failed(error)
    who = getattr(fiber.owner, "full_path", fiber.owner.description)
    LOG.error("%s: %s", who, what, exc_info=exception)


def together(message: str, defects: Sequence[BaseException]) -> BaseException:
    """Make one exception of several: the only one, or a group of them."""
    return defects[0] if len(defects) == 1 else BaseExceptionGroup(message, defects)


_MOST: Final = 20
_PLACE: Final = re.compile(r"in \S+: \w+ ")
_REPORTED: Final = "__effactor_reported__"


def note(defect: BaseException, text: str) -> None:
    """Add a note to an exception, unless it is there already or cannot be.

    One that says what an actor did, such as `in /till: handling Price(1)`, takes the place of an
    earlier one.
    """
    _forget_reported(defect)
    notes: list[str] = getattr(defect, "__notes__", [])
    if text in notes:
        return
    place = _PLACE.match(text)
    if place is not None:
        notes[:] = [each for each in notes if not each.startswith(place[0])][1 - _MOST :]
    try:
        defect.add_note(text)
    except Exception:  # noqa: S110 - an exception may be frozen: it does without
        pass


class _Reported:
    """The traceback with which an exception was reported; a pickle does without."""

    def __init__(self, traceback: TracebackType | None = None) -> None:
        self.traceback = traceback

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return _Reported, ()


def reported(defect: BaseException) -> None:
    """Note that an exception was reported, so it needs no second report."""
    defect.__dict__[_REPORTED] = _Reported(defect.__traceback__)


def _forget_reported(defect: BaseException) -> None:
    """Take what was reported before out of a traceback, to which Python adds each time."""
    known: _Reported | None = defect.__dict__.get(_REPORTED)
    link = defect.__traceback__
    while known is not None and link is not None:
        if link.tb_next is known.traceback:
            link.tb_next = None
        link = link.tb_next


def set_context(error: object, before: BaseException) -> None:
    """Say which exception came before another, as Python does for `finally`.

    It goes to the end of the chain of contexts of *error*, if that is an exception.
    """
    known: set[int] = set()
    link: BaseException | None = before
    while link is not None and id(link) not in known:
        known.add(id(link))
        link = link.__context__
    last = error if isinstance(error, BaseException) else None
    while last is not None and id(last) not in known:
        known.add(id(last))
        if last.__context__ is None:
            # Not by assignment: an exception may be frozen.
            object.__setattr__(last, "__context__", before)
        last = last.__context__


def note_path(defect: BaseException, failure: BaseException) -> None:
    """Note on a handler's exception which blocks had asked for it.

    The traceback of the exception ends in the handler; that of the failure which has carried it
    goes on through the asking program.
    """
    frames = extract_tb(failure.__traceback__)
    path = [
        f'  File "{frame.filename}", line {frame.lineno}, in {frame.name}'
        for frame in frames
        if not frame.filename.startswith(OWN_FOLDERS)
    ]
    if path:
        note(defect, "\n".join(["the ask was sent in", *path]))
