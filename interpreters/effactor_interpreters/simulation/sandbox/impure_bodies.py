"""Fail a simulation if the body of a durable workflow uses the clock or a random value.

A replay would get another value. The run then gets stuck, or silently takes another decision.

The patched functions in `time_and_random` call `refuse_in_durable_body`. The crash sweep's trials
are simulations, so they have this check. Its audit also watches a replay with a profiler, which is
too slow for each simulation, and reports with `user_caller` and `ImpureCall.cause` what that finds.

`sys._getframe` is documented despite its underscore. We need it as long as we inspect the stack:
https://docs.python.org/3/library/sys.html#sys._getframe
"""

import sys
from types import FrameType
from typing import Final, NamedTuple

from effactor._steps.scopes import PROGRAM_BODY, current_scope
from effactor_interpreters.fibers.diagnosis.source_lines import line_of
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file
from effactor_interpreters.simulation.sandbox.body_frames import body_frame, module_of
from effactor_interpreters.simulation.sandbox.escapes import escape

# The modules whose frames lie between the user's call and the function that we watch.
_STANDARD_WRAPPERS: Final = frozenset({"random", "secrets", "uuid"})
_EFFACTOR_WRAPPERS: Final = (
    "effactor_interpreters.simulation.sandbox.",
    "effactor_interpreters.simulation.internals.",
)


class ImpureCall(NamedTuple):
    """A kind of call that the body of a durable workflow must not make, in words for a report."""

    name: str
    action: str
    harm: str
    way_out: str

    def cause(self, caller: FrameType) -> str:
        """Explain what is wrong with the call in *caller*, and what to write instead."""
        return f"a body {self.action} at {line_of(caller)}, {self.harm}; {self.way_out}"


CLOCK: Final = ImpureCall(
    name="the clock",
    action="reads the clock",
    harm="and a replay gets another time",
    way_out="write `now = yield from free_now()`",
)
RANDOM: Final = ImpureCall(
    name="randomness",
    action="draws a random value",
    harm="and a replay gets another value",
    way_out="write `yield from free_random()` or `yield from free_uuid()`, or draw it in a step",
)
SLEEP: Final = ImpureCall(
    name="time.sleep",
    action="sleeps",
    harm="which blocks all runs of its process, again in each replay",
    way_out="write `yield from free_sleep(seconds)`",
)


def refuse_in_durable_body(call: ImpureCall) -> None:
    """Raise `EscapedEffect` if the body of a durable workflow is making *call*.

    The call counts only if each frame between it and the body is the user's. So a logger's
    timestamp and the default of a model do not count: the body may never use those values.
    """
    if current_scope.get() is not PROGRAM_BODY:
        return
    innermost = sys._getframe(1)
    body = body_frame(innermost)
    if body is None:
        return
    # In `map(random.choice)`, the callback is the function of the standard library itself.
    caller = body if _is_wrapper(body) else user_caller(innermost)
    if caller is None:
        return
    frame = caller
    while frame is not body:
        if not _is_written_by_user(frame) or frame.f_back is None:
            return
        frame = frame.f_back
    if _is_wrapper(body) or _is_written_by_user(body):
        raise escape(f"{call.name} in the body of a durable workflow", call.cause(caller))


def user_caller(innermost: FrameType) -> FrameType | None:
    """Return the frame that called the clock or `random`, or None if a library did.

    The frame may be the generated `__init__` of a dataclass of the user.
    """
    frame = innermost
    while _is_wrapper(frame) and frame.f_back is not None:
        frame = frame.f_back
    return frame if is_user_file(frame.f_code.co_filename) else None


def is_generated_init(frame: FrameType) -> bool:
    """Return whether *frame* runs an `__init__` that `dataclasses` or attrs has generated."""
    code = frame.f_code
    return code.co_name == "__init__" and code.co_filename.startswith(("<string>", "<attrs"))


def _is_wrapper(frame: FrameType) -> bool:
    module = module_of(frame)
    return module in _STANDARD_WRAPPERS or module.startswith(_EFFACTOR_WRAPPERS)


def _is_written_by_user(frame: FrameType) -> bool:
    return is_user_file(frame.f_code.co_filename) and not is_generated_init(frame)
