"""Refuse a call of a `@transaction` or `@atomic` function that nothing is going to run.

Such a call only builds a step. A caller that takes it for a plain function would continue as if its
rows were written. Building the step outside a workflow is not wrong in itself, because `run_free`
may run it. So we raise in these cases:

* The caller drops the step, as the bytecode of its frame shows.
* The step is returned to a library that only calls functions, such as a pool of threads.
* A Django view builds it, and no function in between mentions a way to run a program, or names a
  helper that does.
* A function of `free_call` or `free_thread` builds it, and ends without having run any program.
  That error is raised when the function returns: see `error_of_unrun_step`.

The body of a workflow is left to `DiscardWatcher`, and a run of format 6 is not checked.

`sys._getframe` is documented despite its underscore. We need it as long as we inspect the stack:
https://docs.python.org/3/library/sys.html#sys._getframe
"""

import sys
from collections.abc import Iterator
from inspect import CO_GENERATOR, getattr_static
from types import FrameType, FunctionType
from typing import Final

from effactor._internal.lazy_imports import resolving
from effactor._internal.module_names import is_effactor_module
from effactor._internal.reader.bytecode import instructions_of
from effactor._internal.reader.usages import never_reads_result, returns_result
from effactor._steps.running_calls import IN_HANDLER, current_call
from effactor._steps.scopes import PROGRAM_BODY, current_scope
from effactor_interpreters.durable.performing.checkpoints import StepCheckpoints
from effactor_interpreters.durable.records.formats import CURRENT_RULES

# The packages that call a function for their caller, as in `sync_to_async(mark_paid)(order)`.
_CALLERS_OF_FUNCTIONS: Final = frozenset({"anyio", "asgiref", "asyncio", "concurrent", "threading"})
# An async view under WSGI, and a plain one under ASGI, are called by asgiref, in another thread.
_CALLERS_OF_VIEWS: Final = ("django.core.handlers.", "asgiref.sync")
_WAYS_TO_RUN: Final = frozenset({"run_free", "simulate", "dry_run", "explore"})
# A statement such as `steps.extend(map(book, orders))` keeps the steps, although it drops a result.
_KEEPING_METHODS: Final = frozenset({"extend", "extendleft", "update"})


def refuse_plain_call(name: str, decorator: str) -> None:
    """Raise `TypeError` if nothing will run the step that the function *name* is now building."""
    scope = current_scope.get()
    records = None if scope is None else scope.work.records
    rules = records.step.rules if isinstance(records, StepCheckpoints) else CURRENT_RULES
    if scope is PROGRAM_BODY or not rules.refuses_unrun_transactions:
        return
    caller = sys._getframe(3)  # above `TransactionStep._check_caller` and `builder_of_calls`
    text = (
        f"{name}: a call of this {decorator} only builds a step, and writes nothing; run it with "
        f'"yield from {name}(...)" in a workflow; for a view or another step, move its code into a '
        "plain function, and call that from both"
    )
    if _is_dropped_by(caller):
        raise TypeError(text)
    if _is_in_view(caller):
        raise TypeError(f"{text}; if the view does run the step, call run_free in the view itself")
    call = current_call.get()
    if call is not None and call is not IN_HANDLER:
        call.unrun_step = text


def _is_dropped_by(caller: FrameType) -> bool:
    for frame in _users_frames(caller):
        if _module_of(frame).partition(".")[0] in _CALLERS_OF_FUNCTIONS:
            return True
        if never_reads_result(frame):
            return not _is_in_do_block(frame) and not _is_calling_keeping_method(frame)
        if not returns_result(frame):
            return False
    return False


def _is_in_view(caller: FrameType) -> bool:
    in_between: list[FrameType] = []
    for frame in _users_frames(caller):
        if _module_of(frame).startswith(_CALLERS_OF_VIEWS):
            return not any(map(_may_run_programs, in_between))
        in_between.append(frame)
    return False


def _may_run_programs(frame: FrameType) -> bool:
    """Return whether *frame* mentions a way to run, or a function or a method that does."""
    names = frame.f_code.co_names
    variables = [*frame.f_locals.values(), *map(resolving(frame.f_globals).get, names)]
    members = [getattr_static(each, name, None) for each in variables for name in names]
    helpers = [each.__code__ for each in variables + members if type(each) is FunctionType]
    return any(_WAYS_TO_RUN.intersection(code.co_names) for code in [frame.f_code, *helpers])


def _users_frames(innermost: FrameType) -> Iterator[FrameType]:
    """Yield *innermost* and its callers, up to the first that belongs to effactor."""
    frame: FrameType | None = innermost
    while frame is not None and not _is_ours(frame):
        yield frame
        frame = frame.f_back


def _is_in_do_block(frame: FrameType) -> bool:
    """Return whether *frame* is a generator that effactor drives, perhaps through others."""
    return all(each.f_code.co_flags & CO_GENERATOR for each in _users_frames(frame))


def _is_calling_keeping_method(frame: FrameType) -> bool:
    return any(
        each.positions is not None
        and each.positions.lineno == frame.f_lineno
        and each.opname == "LOAD_ATTR"
        and each.argval in _KEEPING_METHODS
        for each in instructions_of(frame.f_code)
    )


def _module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__", ""))


def _is_ours(frame: FrameType) -> bool:
    return is_effactor_module(_module_of(frame))
