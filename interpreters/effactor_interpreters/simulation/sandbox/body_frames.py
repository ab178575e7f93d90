"""Detect whether I/O comes directly from a program's body, where a replay would repeat it.

We inspect the stack to see whether the engine called the code as part of a program. So nothing has
to mark the start and end of a body, and a program without I/O pays nothing. Only the simulator
looks for I/O. In production we do not patch Python or any library.

Invariant: we never report I/O from an import, a `logging` handler or an object's finalizer. Nor do
we report code that the engine calls for another reason, such as a step, a codec or a span exporter.
"""

from inspect import CO_GENERATOR
from itertools import takewhile
from types import FrameType
from typing import Final

from effactor._steps.scopes import PROGRAM_BODY, current_scope

OPENS_CONNECTION: Final = "opens a connection"
USES_CONNECTION: Final = "uses a connection"

_INTERPRETERS: Final = "effactor_interpreters."
_CALLERS_OF_BODIES: Final = frozenset(
    {
        "effactor_interpreters.fibers.fiber",
        "effactor_interpreters.fibers.frames",
        "effactor_interpreters.fibers.catching",
        "effactor_interpreters.fibers.effects",
    }
)
# These modules simulate sockets, files and drivers, so we skip their frames to find the caller.
_WRAPPERS_OF_IO: Final = (
    "effactor_interpreters.simulation.sandbox",
    "effactor_interpreters.simulation.drivers",
    "effactor_interpreters.simulation.internals.patches",
)
_NEVER_BLAMED: Final = frozenset(
    {"importlib._bootstrap", "_frozen_importlib", "logging", "weakref"}
)


def body_frame(innermost: FrameType) -> FrameType | None:
    """Return the frame of the program body that led to the call in *innermost*, or None.

    In a durable run, functions passed to `map`, `bind` and `handle` count as bodies too, because
    they are replayed.
    """
    foreign: list[FrameType] = []  # the frames of code outside of effactor, innermost first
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
    # A generator that effactor's engine resumes directly must be a program's body. A stream's
    # source can be a generator too, but the engine only resumes sources indirectly.
    if outermost.f_back is engine and _is_generator(outermost):
        # The do-block may delegate to plain generators. Report the innermost, which does the I/O.
        *_, innermost = takewhile(_is_generator, reversed(foreign))
        return innermost
    return outermost if current_scope.get() is PROGRAM_BODY else None


def _is_generator(frame: FrameType) -> bool:
    return bool(frame.f_code.co_flags & CO_GENERATOR)


def module_of(frame: FrameType) -> str:
    """Return the name of the module whose code a frame runs."""
    return str(frame.f_globals.get("__name__", ""))
