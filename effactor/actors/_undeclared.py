"""Recognize failures that no program has declared in its type.

A durable run treats them like defects: it gets stuck instead of failing. There are three kinds:

* a `HandlerFailed`,
* the original exception, after a flow has unwrapped it from a `HandlerFailed`,
* a flow's `BranchesFailed`, if it was caused by one of those exceptions.
"""

from typing import Final

from effactor.actors._errors import HandlerFailed

_MARK: Final = "__effactor_undeclared__"
"""The name of the attribute that marks an exception as an undeclared failure. `mark_undeclared`
sets it, and `is_undeclared_failure` reads it.
"""


def mark_undeclared(error: Exception) -> Exception:
    """Mark an exception as a failure that no program has declared, and return it."""
    vars(error)[_MARK] = True
    return error


def unwrapped(error: Exception) -> Exception:
    """Return the cause of a `HandlerFailed`, marked as an undeclared failure.

    Any other error is returned unchanged.
    """
    if isinstance(error, HandlerFailed) and isinstance(error.cause, Exception):
        return mark_undeclared(error.cause)
    return error


def is_undeclared_failure(error: object) -> bool:
    """Return whether *error* is a `HandlerFailed`, or was marked by `mark_undeclared`."""
    if isinstance(error, HandlerFailed):
        return True
    return isinstance(error, BaseException) and _MARK in vars(error)
