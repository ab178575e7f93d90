"""Notes on an exception that explain why a `retry` did not retry it.

The notes qualify class names with their module, because `requests`, for example, has a
`ConnectionError` that is not the builtin one.
"""

from traceback import extract_tb
from typing import Final

from effactor._internal.module_names import module_of
from effactor._internal.shown_errors import notes_of
from effactor.programs._errors import has_failed_cleanup
from effactor_interpreters.fibers.diagnosis.exception_notes import note
from effactor_interpreters.fibers.diagnosis.user_code import EFFACTOR_FOLDERS

_NOT_RETRIED: Final = "it was not retried, because "


def note_not_retried(defect: BaseException, on: tuple[type[BaseException], ...]) -> None:
    """Add a note to *defect* that says that it does not match the `on=` classes of a `retry`."""
    if not isinstance(defect, Exception) or has_failed_cleanup(defect):
        return
    name = _qualified(type(defect))
    if on:
        names = ", ".join(map(_qualified, on))
        named = names if len(on) == 1 else f"({names})"
        note(defect, f"{_NOT_RETRIED}on={named} does not match its class, {name}")
    else:
        note(
            defect,
            f"retry repeats only failures, and this {type(defect).__name__} is a defect; to retry "
            f"it, write .retry(..., on={name})",
        )


def note_bug_after_step(defect: BaseException) -> None:
    """Add a note that *defect* was not retried because the step itself had already succeeded."""
    traceback = extract_tb(defect.__traceback__)
    lines = [frame for frame in traceback if not frame.filename.startswith(EFFACTOR_FOLDERS)]
    place = f"line {lines[-1].lineno} of {lines[-1].filename}" if lines else "the workflow"
    note(
        defect,
        f"{_NOT_RETRIED}{place} has raised it after the step had succeeded; if it is not a bug, "
        f"write .retry(..., on={_qualified(type(defect))})",
    )


def why_not_retried(defect: BaseException) -> str:
    """Return the note that explains why `retry(on=...)` skipped *defect*, or an empty string."""
    # We must read the notes' text. If the `retry` ran inside a step, *defect* was decoded from the
    # journal, which has the reason in no other form.
    return next((text for text in notes_of(defect) if text.startswith(_NOT_RETRIED)), "")


def _qualified(cls: type[BaseException]) -> str:
    if cls.__module__ in {"builtins", "__main__"} or "<locals>" in cls.__qualname__:
        return cls.__name__
    return f"{module_of(cls)}.{cls.__qualname__}"
