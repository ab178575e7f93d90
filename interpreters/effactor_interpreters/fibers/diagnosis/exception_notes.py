"""Notes, contexts and groups of exceptions, and the log of errors that reach no caller.

Only defects get notes. Failures are the user's values, and may be raised many times. A defect may
be raised many times too, if it is a constant of a module. Then its notes, and its traceback in the
log, describe only the most recent time.
"""

from collections.abc import Sequence
from traceback import extract_tb
from types import TracebackType
from typing import TYPE_CHECKING, Final, override

from effactor._internal.shown_errors import get_logger, notes_of
from effactor.programs._errors import Failed
from effactor_interpreters.fibers.diagnosis.user_code import EFFACTOR_FOLDERS

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber


LOG: Final = get_logger("effactor.program")


def log_lost_error(fiber: Fiber, what: str, error: object) -> None:
    """Log a failure or defect that cannot reach the caller of the program; *what* says why."""
    exception = error if isinstance(error, BaseException) else Failed(error)
    error_guard = None if fiber.branch is None else fiber.branch.error_guard
    logged = exception if error_guard is None else error_guard.error_to_log(exception)
    if logged is not None:
        LOG.error("%s: %s", fiber.owner.full_path, what, exc_info=logged)


def group_exceptions(message: str, defects: Sequence[BaseException]) -> BaseException:
    """Return an exception group of *defects*, or the exception itself if there is only one."""
    return defects[0] if len(defects) == 1 else BaseExceptionGroup(message, defects)


_MAX_NOTES: Final = 20
_ACTIVITIES: Final = "__effactor_activities__"
"""The name of an exception's attribute that maps each note of `note_activity` to its actor and
kind. Only that function sets and reads it, and it is not stored.
"""
_REPORTED: Final = "__effactor_reported__"
"""The name of the attribute in which an exception remembers the traceback that was already
reported.
"""


def note(defect: BaseException, text: str) -> None:
    """Add a note to an exception that is on its way, and may have been raised before."""
    _forget_reported(defect)
    add_note(defect, text)


def add_note(error: BaseException, text: str) -> None:
    """Add a note to an exception, unless it already has that note or is frozen."""
    if text in notes_of(error):
        return
    try:
        error.add_note(text)
    except Exception:  # noqa: S110 - a frozen exception refuses notes
        pass


def note_activity(defect: BaseException, actor: str, doing: str, *, kind: str) -> None:
    """Add a note that says what an actor did, such as `in /till: handling Price(1)`.

    It replaces an earlier note with the same *actor* and *kind* of activity. Otherwise an exception
    that is raised often would collect notes without end.
    """
    text = f"in {actor}: {doing}"
    notes: list[str] = vars(defect).get("__notes__", [])
    activities: dict[str, tuple[str, str]] = vars(defect).get(_ACTIVITIES, {})
    if text not in notes:
        others = [earlier for earlier in notes if activities.get(earlier) != (actor, kind)]
        # Modify the exception's `__notes__` in place, leaving room for the new note.
        notes[:] = others[-(_MAX_NOTES - 1) :]
    note(defect, text)
    if "__notes__" in vars(defect):  # false for a frozen exception, which refuses notes
        kept = {earlier: activities[earlier] for earlier in notes if earlier in activities}
        vars(defect)[_ACTIVITIES] = {**kept, text: (actor, kind)}


class _Reported:
    """Holds the traceback that an exception had when it was reported.

    Pickling drops the traceback.
    """

    def __init__(self, traceback: TracebackType | None = None) -> None:
        self.traceback = traceback

    @override
    def __reduce__(self) -> tuple[object, ...]:
        return _Reported, ()


def mark_reported(defect: BaseException) -> None:
    """Mark an exception's current traceback as reported, so that later reports leave it out."""
    defect.__dict__[_REPORTED] = _Reported(defect.__traceback__)


def is_reported(defect: BaseException) -> bool:
    """Return whether an exception was reported since it was last raised."""
    report: _Reported | None = defect.__dict__.get(_REPORTED)
    return report is not None and report.traceback is defect.__traceback__


def _forget_reported(defect: BaseException) -> None:
    """Remove the already reported part from an exception's traceback.

    Python extends the traceback each time the same exception object is raised.
    """
    report: _Reported | None = defect.__dict__.get(_REPORTED)
    entry = defect.__traceback__
    while report is not None and entry is not None:
        if entry.tb_next is report.traceback:
            entry.tb_next = None
        entry = entry.tb_next


def set_context(error: object, before: BaseException) -> None:
    """Append *before* to the `__context__` chain of *error*, as Python does in a `finally`.

    Do nothing if *error* is not an exception.
    """
    visited: set[int] = set()
    # Collect the exceptions in the `__context__` chain of *before*. We must not make *before* the
    # context of any of them, because that would create a cycle.
    earlier: BaseException | None = before
    while earlier is not None and id(earlier) not in visited:
        visited.add(id(earlier))
        earlier = earlier.__context__
    last = error if isinstance(error, BaseException) else None
    while last is not None and id(last) not in visited:
        visited.add(id(last))
        if last.__context__ is None:
            # Plain assignment would fail if the exception is a frozen dataclass.
            object.__setattr__(last, "__context__", before)
        last = last.__context__


def note_ask_location(defect: BaseException, failure: BaseException) -> None:
    """Add a note to an actor's exception that shows where the ask was sent.

    The traceback of *defect* covers only the actor's handler. The asking program's frames are in
    the traceback of *failure*, which wraps *defect*.
    """
    frames = extract_tb(failure.__traceback__)
    path = [
        f'  File "{frame.filename}", line {frame.lineno}, in {frame.name}'
        for frame in frames
        if not frame.filename.startswith(EFFACTOR_FOLDERS)
    ]
    if path:
        note(defect, "\n".join(["the ask was sent in", *path]))
