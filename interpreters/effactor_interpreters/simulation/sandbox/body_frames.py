"""Tell whether some I/O comes from the body of a program, which a replay would repeat.

The stack says who is to blame: the engine must have called that code as a part of a program. So
nothing marks the start and the end of a body, and a program without I/O pays nothing. Only the
simulator looks for I/O: production replaces no function of Python or of a library.

Invariant: an import, a handler of `logging` and a finalizer are never blamed, nor is code that the
engine calls for another reason, such as a step, a codec or an exporter of spans.
"""

from __future__ import annotations

from inspect import CO_GENERATOR
from itertools import takewhile
from typing import TYPE_CHECKING, Final

from effactor.programs._step_keys import PROGRAM_BODY, current_scope

if TYPE_CHECKING:
    from types import FrameType

OPENS_CONNECTION: Final = "opens a connection"
USES_CONNECTION: Final = "uses a connection"

_INTERPRETERS: Final = "effactor_interpreters."
_CALLERS_OF_BODIES: Final = frozenset(
    f"{_INTERPRETERS}fibers.{name}" for name in ("fiber", "frames", "catching", "effects")
)
# These stand in for sockets, files and drivers, so they are a part of the I/O.
_WRAPPERS_OF_IO: Final = tuple(
    _INTERPRETERS + name
    for name in (
        "simulation.sandbox",
        "simulation.drivers",
        "simulation.internals.patches",
    )
)
_NEVER_BLAMED: Final = frozenset(
    {"importlib._bootstrap", "_frozen_importlib", "logging", "weakref"}
)


def body_frame(innermost: FrameType) -> FrameType | None:
    """Return the frame of the program's body for which some code runs; None if it runs for none.

    In a durable run, the functions of `map`, `bind` and `handle` are replayed, and so count too.
    """
    foreign: list[FrameType] = []  # the outermost last
    frame: FrameType | None = innermost
    while frame is not None:
        module = module_of(frame)
        if module in _NEVER_BLAMED or frame.f_code.co_name == "__del__":
            return None
        if module.startswith(_INTERPRETERS):
            if not module.startswith(_WRAPPERS_OF_IO):
                return _called_body(frame, foreign) if module in _CALLERS_OF_BODIES else None
        elif not module.startswith("effactor."):
            foreign.append(frame)
        frame = frame.f_back
    return None


def _called_body(engine: FrameType, foreign: list[FrameType]) -> FrameType | None:
    if not foreign:
        return None
    outermost = foreign[-1]
    # Only a do-block is resumed by the engine itself; the generator of a stream's source is not.
    if outermost.f_back is engine and _is_generator(outermost):
        # It may delegate to generators without `@program`. The innermost has the line.
        *_, innermost = takewhile(_is_generator, reversed(foreign))
        return innermost
    return outermost if current_scope.get() is PROGRAM_BODY else None


def _is_generator(frame: FrameType) -> bool:
    return bool(frame.f_code.co_flags & CO_GENERATOR)


def module_of(frame: FrameType) -> str:
    """Return the name of the module whose code a frame runs."""
    return str(frame.f_globals.get("__name__", ""))
