"""Say why a `retry` has let a defect pass.

Classes have their modules here: `requests` has a `ConnectionError` that is not the builtin one.
"""

from __future__ import annotations

from typing import Final

from effactor._internal.module_names import module_of
from effactor_interpreters.fibers.exception_notes import note

_MISMATCH: Final = "it was not retried, because on="


def note_not_retried(defect: BaseException, on: tuple[type[BaseException], ...]) -> None:
    """Add a note to a defect that a `retry` with these classes does not take."""
    if not isinstance(defect, Exception):
        return
    name = _qualified(type(defect))
    if on:
        names = ", ".join(map(_qualified, on))
        named = names if len(on) == 1 else f"({names})"
        note(defect, f"{_MISMATCH}{named} does not match its class, {name}")
    else:
        note(
            defect,
            f"retry repeats only failures, and this {type(defect).__name__} is a defect; to retry "
            f"it, write .retry(..., on={name})",
        )


def noted_mismatch(defect: BaseException) -> str:
    """Return the note that an `on=` has not matched a defect; empty if it has none."""
    notes: list[object] = getattr(defect, "__notes__", [])
    return next((text for text in map(str, notes) if text.startswith(_MISMATCH)), "")


def _qualified(cls: type[BaseException]) -> str:
    if cls.__module__ in {"builtins", "__main__"} or "<locals>" in cls.__qualname__:
        return cls.__name__
    return f"{module_of(cls)}.{cls.__qualname__}"
