"""Find out whether the task that begins a checkpoint has concurrent tasks in its step.

Libraries such as LangGraph run each call in a new task, and await that task at once. Such calls
happen one after the other, as if they were made by the step itself.

This module reads asyncio's private `Task._fut_waiter` and `_GatheringFuture._children`. Without
them, every other task counts as concurrent, so a repeated step gets a warning instead of becoming
stuck. That does not justify an error, so we have no `PrivateNames` for them, only a test that runs
on the newest Python. They can go once every supported Python has a public way to see what a task is
waiting for:
https://github.com/python/cpython/blob/v3.11.17/Lib/asyncio/tasks.py
"""

from __future__ import annotations

import asyncio
import gc
from contextvars import Context
from typing import TYPE_CHECKING, Any, Final

from effactor.programs._step_keys import current_scope

if TYPE_CHECKING:
    from collections.abc import Iterator

    from effactor.programs._step_keys import KeyScope, ScopeExecution

_LONGEST_CHAIN: Final = 100  # how many tasks we follow; tasks may await each other in a cycle


def waits_only_for(waiter: object, task: object) -> bool:
    """Return whether *waiter* is *task*, or awaits it directly or through a chain of tasks.

    Return False if we cannot tell, as for `asyncio.wait`, a task group, or a queue.
    """
    return any(each is task for each in _chain_from(waiter))


def has_concurrent_tasks(execution: ScopeExecution, performer: object) -> bool:
    """Return whether the code of *execution* has unfinished tasks that it is not waiting for.

    *performer* is the engine's task that waits for the step, and does not count.

    This looks at each task of the event loop, so call it rarely.
    """
    waiting = {performer, *_chain_from(execution.task)}
    return any(
        _is_inside(context.get(current_scope), execution)
        for task in asyncio.all_tasks() - waiting
        for context in _contexts_of(task)
    )


def _chain_from(waiter: object) -> Iterator[object]:
    """Yield a task or an actor, then the one future that it waits for, and so on."""
    for _ in range(_LONGEST_CHAIN):
        if waiter is None:
            return
        yield waiter
        gathered: list[object] = getattr(waiter, "_children", [])
        waiter = gathered[0] if len(gathered) == 1 else getattr(waiter, "_fut_waiter", None)


def _contexts_of(task: asyncio.Task[Any]) -> list[Context]:
    """Return the context in which *task* runs, perhaps with those of its callbacks."""
    get_context = getattr(task, "get_context", None)
    if get_context is not None:
        return [get_context()]
    # Python 3.11 has no `get_context`, and shows the context only to the garbage collector.
    return [each for each in gc.get_referents(task) if isinstance(each, Context)]


def _is_inside(scope: KeyScope | None, execution: ScopeExecution) -> bool:
    while scope is not None and scope.execution is not execution:
        scope = scope.outer
    return scope is not None
