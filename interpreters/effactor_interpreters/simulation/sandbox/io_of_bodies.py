"""Fail a simulation in which the body of a program does I/O. Processes are refused anywhere."""

from __future__ import annotations

import builtins
import io
import sys
from typing import TYPE_CHECKING, Any

from effactor_interpreters.fibers.body_io import body_frame, module_of
from effactor_interpreters.fibers.source_lines import is_users
from effactor_interpreters.simulation.internals.current import is_simulated
from effactor_interpreters.simulation.sandbox.escapes import escape

if TYPE_CHECKING:
    from types import FrameType

    from effactor_interpreters.simulation.internals.patches import Patches


def refuse_in_body(action: str) -> None:
    """Raise `EscapedEffect` if a simulated program's body does this, such as "opens a file"."""
    if not is_simulated():
        return
    body = body_frame(sys._getframe())  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
    if body is not None:
        raise escape(
            "I/O in the body of a program",
            f"{body.f_code.co_name} {action}, which each replay would do again; move that into "
            "a step: yield from free_thread(function, ...), or free_call for an async def",
        )


def _is_opened_by_user(caller: FrameType) -> bool:
    """Libraries load their own files on first use, such as time zones. That has no effect."""
    if "open" not in caller.f_code.co_names and is_users(caller.f_code.co_filename):
        return False  # it has called a library that is written in C, which has no frames
    while module_of(caller).partition(".")[0] == "pathlib" and caller.f_back is not None:
        caller = caller.f_back
    return is_users(caller.f_code.co_filename)


def install(patches: Patches) -> None:
    """Let `open` refuse a body. Sockets and `sqlite3` do that by themselves."""
    real_open = io.open

    def checked_open(*args: Any, **kwargs: Any) -> Any:  # as many types as `open` has overloads
        if is_simulated() and _is_opened_by_user(sys._getframe(1)):  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
            refuse_in_body("opens a file")
        return real_open(*args, **kwargs)  # pyright: ignore[reportUnknownVariableType]

    patches.put(builtins, "open", checked_open)
    patches.put(io, "open", checked_open)  # the name that pathlib uses
