"""Keep effactor's context variables out of new threads, also if threads inherit their context.

With `-X thread_inherit_context`, the default of free-threaded Python, a thread starts with a copy
of its starter's context. A pool's thread would then act for the step that has started it, with that
step's key, checkpoints and progress log, while it works for later steps. So an audit hook removes
our variables from that copy, and all builds of Python behave alike. It is installed only with that
flag. The variables of the application stay.

Rejected: letting `step_key` and the other readers recognize an inherited context. They cannot tell
its copies, as `asyncio.run` makes one, from the copy that `asyncio.to_thread` passes on purpose.

This module uses the private attribute `Thread._context`, which `Thread.start` sets just before it
starts the thread. It can go when Python has context variables that threads do not inherit:
https://github.com/python/cpython/blob/v3.14.0/Lib/threading.py
"""

import sys
from contextvars import Context
from functools import cache
from threading import Thread
from typing import Final

from effactor._internal.private_names import PYTHON, PrivateNames, Used
from effactor_interpreters.fibers.context.variables import INTERNAL_PREFIX, context_with

_THREADING: Final = PrivateNames(
    "a thread that inherits its context",
    PYTHON,
    Used("threading:Thread", "_context"),
    Used("threading:Thread", "_start_joinable_thread"),
    way_out="Start Python with -X thread_inherit_context=0",
)


@cache
def keep_variables_from_new_threads() -> None:
    """Install the audit hook if threads inherit their context. Later calls do nothing."""
    if sys.flags.thread_inherit_context:
        _THREADING.check()
        sys.addaudithook(_on_audit_event)


def _on_audit_event(event: str, arguments: tuple[object, ...]) -> None:
    if event != "_thread.start_joinable_thread":
        return
    thread = getattr(arguments[0], "__self__", None)
    if not isinstance(thread, Thread):
        return
    context: Context = vars(thread)["_context"]
    kept = {
        variable: value
        for variable, value in context.items()
        if not variable.name.startswith(INTERNAL_PREFIX)
    }
    if len(kept) < len(context):
        vars(thread)["_context"] = context_with(kept)
