"""Refuse a program in a string or in a comparison, where its result is meant.

After `voucher = free_uuid()`, which lacks its `yield from`, an f-string would mail "Uuid()" to the
customer. The rules are the same in every interpreter:

* A workflow's body refuses `str` and `format`. A body is the code that the program engine calls: a
  do-block, a function in `map`, `bind` or `handle`, and their helpers.
* A step and an actor's handler refuse `format`.
* A handler of operations may print the operation that it gets. Scripts, tests and effactor itself
  may print any program.
* A function that the engine calls may compare a program only with a program, with None, or with a
  matcher such as `mock.ANY`. The source cannot tell what `left == wanted` compares.
"""

from types import FrameType
from typing import Final

from effactor._steps.running_calls import current_call

_INTERPRETERS: Final = "effactor_interpreters."
_EFFACTOR_PACKAGES: Final = ("effactor.", _INTERPRETERS)

_REFUSAL: Final = (
    'this is a program, not its result, so it cannot be part of a string; write "yield from" '
    "before the call that builds it, or use repr() or !r to show the program"
)


def refuse_as_text(program: object, caller: FrameType, *, is_format: bool) -> None:
    """Raise `TypeError` unless the code in *caller* may convert *program* to a string."""
    if _module_of(caller).startswith(_EFFACTOR_PACKAGES):
        return
    frame: FrameType | None = caller
    while frame is not None and not _module_of(frame).startswith(_INTERPRETERS):
        frame = frame.f_back
    if frame is not None and _module_of(frame).startswith(f"{_INTERPRETERS}fibers."):
        if not _may_be_handled_operation(program, frame):
            raise TypeError(_REFUSAL)
    elif is_format and (call := current_call.get()) is not None:
        raise TypeError(call.unrun_step or _REFUSAL)


def refuse_comparison(program: object, value: object, caller: FrameType) -> None:
    """Raise `TypeError` if *caller* is a workflow, whose *value* can never equal a program."""
    if value is None or caller.f_back is None or _module_of(caller).startswith(_EFFACTOR_PACKAGES):
        return
    is_workflow = _module_of(caller.f_back).startswith(f"{_INTERPRETERS}fibers.")
    if is_workflow and type(value).__eq__(value, program) is NotImplemented:
        raise TypeError(
            f"this is a program, not its result, so it never equals this {type(value).__name__}; "
            'write "yield from" before the call that builds it, or first test '
            "isinstance(..., Program)"
        )


def _may_be_handled_operation(program: object, engine: FrameType) -> bool:
    """Return whether the frame *engine* may have passed *program* to a handler of operations."""
    variables = engine.f_locals
    # The engine's own loop calls no handler. It holds a program only as an earlier step's result.
    is_engine_loop = engine.f_code.co_qualname == "Fiber.start"
    if not is_engine_loop and any(each is program for each in variables.values()):
        return True
    # A handler with `@program` runs later, and then looks like any other do-block of its fiber.
    return bool(getattr(variables.get("self"), "has_operation_handlers", False))


def _module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__", ""))
