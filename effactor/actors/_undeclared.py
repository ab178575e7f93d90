"""Failures that nobody has declared. A durable run holds them back, as it does a defect.

They are a `HandlerFailed`, and the exception that a flow has taken out of one. So is the
`BranchesFailed` of a flow that such an exception has decided.
"""

from __future__ import annotations

from typing import Final

from effactor.actors._errors import HandlerFailed

_MARK: Final = "__effactor_undeclared__"
"""An attribute of an exception. `undeclared` sets it, and `is_undeclared_failure` reads it."""


def undeclared(error: Exception) -> Exception:
    """Mark an exception as a failure that no program has declared, and return it."""
    vars(error)[_MARK] = True
    return error


def unwrapped(error: Exception) -> Exception:
    """Return the exception in a `HandlerFailed`, which stays undeclared; or any other as it is."""
    if isinstance(error, HandlerFailed) and isinstance(error.cause, Exception):
        return undeclared(error.cause)
    return error


def is_undeclared_failure(error: object) -> bool:
    """Tell whether the error of a failure is one that no program has declared."""
    if isinstance(error, HandlerFailed):
        return True
    return isinstance(error, BaseException) and _MARK in vars(error)
