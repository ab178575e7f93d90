"""Make the cell of an actor what `asyncio.current_task()` returns in its handlers.

So there is no asyncio task per actor or per message. This is the one module that touches
asyncio's private record of the current task. asyncio documents this use of
`_enter_task`/`_leave_task` for third-party tasks, but swapping one current task for another has a
public name only in C.

`supported` says whether this Python lets us. Where it does not, each turn of a
cell with `async def` handlers runs in a real task instead.
"""

from __future__ import annotations

import asyncio
import asyncio.tasks
import sys
from typing import Any


class _Swapping:
    """The mapping of loops to current tasks, for Pythons without a dict of them (3.14)."""

    def __init__(self) -> None:
        self._swap: Any = getattr(asyncio.tasks, "_swap_current_task", None)

    def get(self, loop: asyncio.AbstractEventLoop) -> Any:
        return asyncio.current_task(loop)

    def __setitem__(self, loop: asyncio.AbstractEventLoop, task: Any) -> None:
        self._swap(loop, task)

    def __delitem__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._swap(loop, None)


# A plain dict up to 3.13; later Pythons still have one, and do not look at it. A mapping and
# not two functions, because reading and writing a dict in place costs half of a call.
current_tasks: Any = getattr(asyncio.tasks, "_current_tasks", None)
if sys.version_info >= (3, 14) or type(current_tasks) is not dict:
    current_tasks = _Swapping()


class _Stranger:
    """Not a task of asyncio's."""


# The classes of loops that accept one.
_supporting: set[type[asyncio.AbstractEventLoop]] = set()


def supported(loop: asyncio.AbstractEventLoop) -> bool:
    """Try whether a foreign object is accepted as the current task of the loop that runs here."""
    if type(loop) in _supporting:
        return True
    stranger = _Stranger()
    try:
        before = current_tasks.get(loop)
        current_tasks[loop] = stranger
        try:
            # To type checkers this is always false, because a stranger is no Task. We try it.
            accepted = asyncio.current_task(loop) is stranger  # type: ignore[comparison-overlap]  # pyright: ignore[reportUnnecessaryComparison]
        finally:
            if before is None:
                del current_tasks[loop]
            else:
                current_tasks[loop] = before
        accepted = accepted and asyncio.current_task(loop) is before
    except Exception:  # whatever it is, cells cannot be tasks here
        return False
    if accepted:
        _supporting.add(type(loop))
    return accepted
