"""Fail a simulation if a program does I/O directly in its body instead of in a step.

Starting a process needs no check here, because it is refused everywhere.

`sys._getframe` is documented despite its underscore. We need it as long as we inspect the stack:
https://docs.python.org/3/library/sys.html#sys._getframe
"""

import builtins
import io
import os
import sys
from collections.abc import Callable
from types import FrameType
from typing import TYPE_CHECKING, Final

from effactor_interpreters.fibers.diagnosis.user_code import is_user_file
from effactor_interpreters.simulation.internals.current import is_simulated
from effactor_interpreters.simulation.sandbox.body_frames import body_frame, module_of
from effactor_interpreters.simulation.sandbox.escapes import escape

if TYPE_CHECKING:
    from effactor_interpreters.simulation.internals.patches import Patches

_CHANGES_FILE: Final = "changes a file"


def refuse_in_body(action: str) -> None:
    """Raise `EscapedEffect` if we were called from the body of a simulated program.

    *action* describes the I/O for the error message, for example "opens a file".
    """
    if not is_simulated():
        return
    body = body_frame(sys._getframe())
    if body is not None:
        raise escape(
            "I/O in the body of a program",
            f"{body.f_code.co_name} {action} in line {body.f_lineno}, which each replay would do "
            "again; move that into a step: yield from free_thread(function, ...), or free_call for "
            "an async def",
        )


def _is_opened_by_user(caller: FrameType) -> bool:
    """Return whether the user's own code, and not a library, is opening the file.

    Libraries load data such as time zones on first use, which is harmless.
    """
    if "open" not in caller.f_code.co_names and is_user_file(caller.f_code.co_filename):
        # The nearest Python frame is user code that never uses the name `open`. So the real caller
        # must be a C library, whose functions have no frames.
        return False
    while module_of(caller).partition(".")[0] == "pathlib" and caller.f_back is not None:
        caller = caller.f_back
    return is_user_file(caller.f_code.co_filename)


def _check_open(_file: object = None, mode: object = "r", *_: object, **_more: object) -> None:
    if set(str(mode)) & set("wax+"):
        refuse_in_body(_CHANGES_FILE)
    elif _is_opened_by_user(sys._getframe(2)):
        refuse_in_body("opens a file")


def _check_os_open(_path: object = None, flags: int = 0, *_: object, **_more: object) -> None:
    if flags & (os.O_WRONLY | os.O_RDWR):
        refuse_in_body(_CHANGES_FILE)


def _check_change(*_: object, **_more: object) -> None:
    refuse_in_body(_CHANGES_FILE)


def _checked(real: Callable[..., object], check: Callable[..., None]) -> Callable[..., object]:
    def call(*args: object, **kwargs: object) -> object:
        if is_simulated():
            check(*args, **kwargs)
        return real(*args, **kwargs)

    return call


def install(patches: Patches) -> None:
    """Patch the file functions to raise an error when a program's body calls them.

    The simulated sockets and `sqlite3` make the same check themselves.
    """
    checked_open = _checked(io.open, _check_open)
    patches.put(builtins, "open", checked_open)
    patches.put(io, "open", checked_open)  # pathlib calls `io.open`
    patches.put(os, "open", _checked(os.open, _check_os_open))
    for name in ("mkdir", "remove", "rename", "replace", "rmdir", "unlink"):
        patches.put(os, name, _checked(getattr(os, name), _check_change))
