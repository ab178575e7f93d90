"""Creates a received exception. This module does not need msgspec."""

from __future__ import annotations

from typing import Any


def new_error(cls: type[Exception], args: list[Any], attributes: dict[str, Any]) -> Exception:
    """Create an error without the user's `__init__`, whose parameters may differ from *args*."""
    error = cls.__new__(cls, *args)
    built_in = next(base for base in cls.__mro__ if base.__module__ == "builtins")
    built_in.__init__(error, *args)  # type: ignore[misc] # of a class, not an instance
    if cls is not built_in:
        # Some built-in classes, such as `OSError`, keep only a part of their arguments.
        object.__setattr__(error, "args", tuple(args))
    vars(error).update(attributes)
    return error
