"""The name of a function that a flow or a stream holds."""

from __future__ import annotations

import functools
from typing import Any, Final

from effactor.traces._wording import shown

_WIDTH: Final = 60  # of a callable object's repr


def name_of_function(function: Any) -> str:
    """Name a function.

    Args:
        function: Any callable; of a `partial` its function counts.

    Returns:
        Its name, with its class if it is a method; `lambda`; or the repr of a callable
        object.
    """
    while isinstance(function, functools.partial):
        function = function.func
    name = getattr(function, "__qualname__", None)
    if not isinstance(name, str):
        return shown(function, _WIDTH)
    name = name.rpartition("<locals>.")[2]
    return "lambda" if name.endswith("<lambda>") else name
