"""How a fiber ends: kinds of outcomes, interrupts, notes on exceptions, and where code waits.

Only defects get notes. Failures are the user's values, perhaps raised many times. A defect may be
too, such as a constant of a module: then its notes, and in the log its traceback, are of the last
time.
"""

from __future__ import annotations

import logging
import os
import re
import sysconfig
from functools import cache
from gc import get_referents
from pathlib import Path
from traceback import extract_tb
from types import AsyncGeneratorType, CoroutineType, FrameType, GeneratorType
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

import effactor
import effactor_interpreters
from effactor.errors import Failed

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from types import TracebackType

    from effactor_interpreters.fibers.fiber import Fiber


# Kinds of outcomes while they travel down the frames.
SUCCESS: Final = 0
FAILURE: Final = 1
DEFECT: Final = 2
INTERRUPT: Final = 3
EVALUATE: Final = 4  # none yet: there is a program to evaluate first
GIVEN: Final = 5  # an outcome that is taken back if an interrupt comes first
FORKED: Final = 6  # as `EVALUATE`, before the first turn of a fork

FUEL: Final = 4096
"""Nodes that a fiber evaluates before its interpreter is asked whether to go on."""


NAMES: Final = 32
"""Names that a fiber keeps: a program that calls itself may be inside thousands."""


class Mark:
    """A marker, which is equal to no message and no reply."""

    __slots__ = ("_name",)

    def __init__(self, name: str) -> None:
        self._name = name

    @override
    def __repr__(self) -> str:
        return self._name


SUSPENDED: Final[Any] = Mark("SUSPENDED")
"""What an operation's function returns if it resumes the fiber later."""

LATER: Final[Any] = Mark("LATER")
"""What the function for `AtOnce` returns if others must have their turn first."""


class AtOnce:
    """In an interpreter's table: runs a branch that is an `AskEphemeral`, without a fiber.

    Such branches are many and short, and a fiber would cost more than what it runs. The
    function takes the node, the owner, the fiber that waits for the branch, and that fiber again
    as the branch's parent. It returns a tuple of the result alone; a fiber that goes on with the
    branch; `LATER`; or None if the branch needs a fiber from the start.
    """


class OperationFailed(Exception):  # a signal to the engine, not an error
    """Raised by an operation's function to make the operation fail with *error*."""

    def __init__(self, error: Any) -> None:
        super().__init__(error)
        self.error = error


class Abandoned(BaseException):
    """Carries an error past the program, which must not catch it, to the caller."""

    def __init__(self, error: Exception) -> None:
        super().__init__(error)
        self.error = error


FATAL: Final = (KeyboardInterrupt, SystemExit, GeneratorExit, Abandoned)
"""Exceptions that end the process, or the frame, and not only what raised them."""


class Interruption(BaseException):
    """What an interrupted do-block sees raised at its `yield from`.

    Like asyncio's CancelledError it is no Exception, so that `except Exception`
    does not swallow it; a block that does swallow it ends all the same.
    """


LOG: Final = logging.getLogger("effactor.program")


def lost(fiber: Fiber, what: str, error: Any) -> None:
    """Log a failure or defect that cannot reach the caller of the program; *what* says why."""
    exception = error if isinstance(error, BaseException) else Failed(error)
    who = getattr(fiber.owner, "full_path", fiber.owner.description)
    LOG.error("%s: %s", who, what, exc_info=exception)


def together(message: str, defects: Sequence[BaseException]) -> BaseException:
    """Make one exception of several: the only one, or a group of them."""
    return defects[0] if len(defects) == 1 else BaseExceptionGroup(message, defects)


OWN_FOLDERS: Final = tuple(
    str(Path(file).parent) + os.sep for file in (effactor.__file__, effactor_interpreters.__file__)
)
"""Where the files of effactor's own code are: people want to see theirs."""


_MOST: Final = 20
_PLACE: Final = re.compile(r"in \S+: \w+ ")
_REPORTED: Final = "__effactor_reported__"


def note(defect: BaseException, text: str) -> None:
    """Add a note to an exception, unless it is there already or cannot be.

    One that says what an actor did, such as `in /till: handling Price(1)`, takes the place of an
    earlier one.
    """
    _forget_reported(defect)
    notes: list[str] = getattr(defect, "__notes__", [])
    if text in notes:
        return
    place = _PLACE.match(text)
    if place is not None:
        notes[:] = [each for each in notes if not each.startswith(place[0])][1 - _MOST :]
    try:
        defect.add_note(text)
    except Exception:  # noqa: S110 - an exception may be frozen: it does without
        pass


class _Reported:
    """The traceback with which an exception was reported; a pickle does without."""

    def __init__(self, traceback: TracebackType | None = None) -> None:
        self.traceback = traceback

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return _Reported, ()


def reported(defect: BaseException) -> None:
    """Note that an exception was reported, so it needs no second report."""
    defect.__dict__[_REPORTED] = _Reported(defect.__traceback__)


def _forget_reported(defect: BaseException) -> None:
    """Take what was reported before out of a traceback, to which Python adds each time."""
    known: _Reported | None = defect.__dict__.get(_REPORTED)
    link = defect.__traceback__
    while known is not None and link is not None:
        if link.tb_next is known.traceback:
            link.tb_next = None
        link = link.tb_next


def set_context(error: object, before: BaseException) -> None:
    """Say which exception came before another, as Python does for `finally`.

    It goes to the end of the chain of contexts of *error*, if that is an exception.
    """
    known: set[int] = set()
    link: BaseException | None = before
    while link is not None and id(link) not in known:
        known.add(id(link))
        link = link.__context__
    last = error if isinstance(error, BaseException) else None
    while last is not None and id(last) not in known:
        known.add(id(last))
        if last.__context__ is None:
            # Not by assignment: an exception may be frozen.
            object.__setattr__(last, "__context__", before)
        last = last.__context__


def note_path(defect: BaseException, failure: BaseException) -> None:
    """Note on a handler's exception which blocks had asked for it.

    The traceback of the exception ends in the handler; that of the failure which has carried it
    goes on through the asking program.
    """
    frames = extract_tb(failure.__traceback__)
    path = [
        f'  File "{frame.filename}", line {frame.lineno}, in {frame.name}'
        for frame in frames
        if not frame.filename.startswith(OWN_FOLDERS)
    ]
    if path:
        note(defect, "\n".join(["the ask was sent in", *path]))


_STDLIB: Final = sysconfig.get_paths()["stdlib"]
_FRAMES: Final[dict[type[Any], tuple[str, str]]] = {
    CoroutineType: ("cr_frame", "cr_await"),
    GeneratorType: ("gi_frame", "gi_yieldfrom"),
    AsyncGeneratorType: ("ag_frame", "ag_await"),
}


def frames_of(suspended: Any) -> Iterator[FrameType]:
    """List the frames of a coroutine or generator that has yielded, the innermost last."""
    while suspended is not None:
        frame_of, awaited_by = _FRAMES.get(suspended.__class__, _FRAMES[CoroutineType])
        frame, inner = getattr(suspended, frame_of, None), getattr(suspended, awaited_by, None)
        if frame is not None:
            yield frame
        else:  # `async for` and `__await__` wrap what has one
            inner = next((each for each in get_referents(suspended) if type(each) in _FRAMES), None)
        suspended = inner


def is_machinery(file: str) -> bool:
    """Tell whether a source file is the standard library's or effactor's own."""
    if file.startswith(OWN_FOLDERS):
        return True
    return file.startswith((_STDLIB, "<frozen")) and "site-packages" not in file


@cache
def is_users(file: str) -> bool:
    """Tell whether a source file is the user's own: neither machinery nor an installed library."""
    return "site-packages" not in file and not is_machinery(file)


def line_of(frame: FrameType) -> str:
    """Name the line that a frame is in."""
    return f"{os.path.basename(frame.f_code.co_filename)}:{frame.f_lineno}"  # noqa: PTH119
