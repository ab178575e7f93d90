"""Failures that nobody has declared. A durable run holds them back, as it does a defect.

They are a `HandlerFailed`, and the exception that a flow has taken out of one.
"""

from __future__ import annotations

from typing import Final

from effactor.errors import HandlerFailed

_MARK: Final = "__effactor_undeclared__"


def mark_as_undeclared(error: BaseException) -> None:
    """Note that the library has made a failure of this exception, and not the program."""
    vars(error)[_MARK] = True


def is_undeclared_failure(error: object) -> bool:
    """Tell whether the error of a failure is one that no program has declared."""
    if isinstance(error, HandlerFailed):
        return True
    return isinstance(error, BaseException) and _MARK in vars(error)
