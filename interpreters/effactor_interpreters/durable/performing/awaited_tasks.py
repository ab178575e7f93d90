"""Find out what the other tasks of a step do, while one task begins a checkpoint.

Libraries such as LangGraph run each call in a new task, and await that task at once. Such calls
happen one after the other, as if they were made by the step itself.

This module reads asyncio's private `Task._fut_waiter` and `_GatheringFuture._children`. Without
them, every other task counts as working, so a repeated step becomes stuck later. That does not
justify an error, so we have no `PrivateNames` for them, only a test that runs on the newest Python.
They can go once asyncio shows what a task waits for. Its call graph shows only the opposite:
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/tasks.py
"""

import asyncio
from collections.abc import Container, Iterator
from enum import IntEnum
from typing import Any, Final

from effactor._steps.executions import ScopeExecution
from effactor._steps.scopes import KeyScope, current_scope
from effactor_interpreters.fibers.diagnosis.source_lines import frames_of

_LONGEST_CHAIN: Final = 100  # how many tasks we follow; tasks may await each other in a cycle
_MODULES_THAT_SYNCHRONIZE: Final = {"asyncio.locks", "asyncio.queues", "asyncio.taskgroups"}


class Activity(IntEnum):
    """Whether a task may still come to a checkpoint by itself. A higher value is more likely."""

    BLOCKED = 0  # it waits for a checkpoint, or for other tasks of its step
    SYNCHRONIZING = 1  # it waits for an event, a queue or a group, which depend on its step
    ACQUIRING = 2  # it waits for a lock or a semaphore, which the new call's task may hold
    WORKING = 3  # it waits for anything else, such as a timer, a socket or a thread


def activity_of(
    execution: ScopeExecution, performer: object, waiting: Container[object]
) -> Activity:
    """Return the highest activity among the tasks of *execution*. Call this rarely.

    *performer* is as in `has_concurrent_tasks`. The *waiting* tasks wait to begin a checkpoint.
    """
    if execution.task is None:
        return Activity.WORKING
    tasks = {execution.task, *_tasks_of(execution)} - {performer}
    others = (task for task in tasks if task not in waiting)
    return max((_activity_of_task(task, tasks) for task in others), default=Activity.BLOCKED)


def _activity_of_task(task: Any, tasks: set[object]) -> Activity:
    """Classify an asyncio task, or an actor, which imitates one."""
    waiter = getattr(task, "_fut_waiter", None)
    if waiter is None or waiter.done():
        return Activity.WORKING
    awaited = [each for each in getattr(waiter, "_children", [waiter]) if not each.done()]
    if awaited and tasks.issuperset(awaited):
        return Activity.BLOCKED
    driver = getattr(task, "driver", None)  # only an actor has one
    coroutine = task.get_coro() if driver is None else driver.steps
    frames = list(frames_of(coroutine))
    if any(frame.f_code.co_name == "acquire" for frame in frames):
        return Activity.ACQUIRING
    for frame in frames:
        module = frame.f_globals.get("__name__")
        is_wait = module == "asyncio.tasks" and frame.f_code.co_name == "wait"
        if is_wait or module in _MODULES_THAT_SYNCHRONIZE:
            return Activity.SYNCHRONIZING
    return Activity.WORKING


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
    return any(task not in waiting for task in _tasks_of(execution))


def _tasks_of(execution: ScopeExecution) -> Iterator[object]:
    """Yield the unfinished asyncio tasks that run in a scope of *execution*."""
    for task in asyncio.all_tasks():
        if _is_inside(task.get_context().get(current_scope), execution):
            yield task


def _chain_from(waiter: object) -> Iterator[object]:
    """Yield a task or an actor, then the one future that it waits for, and so on."""
    for _ in range(_LONGEST_CHAIN):
        if waiter is None:
            return
        yield waiter
        gathered: list[object] = getattr(waiter, "_children", [])
        waiter = gathered[0] if len(gathered) == 1 else getattr(waiter, "_fut_waiter", None)


def _is_inside(scope: KeyScope | None, execution: ScopeExecution) -> bool:
    while scope is not None and scope.execution is not execution:
        scope = scope.outer
    return scope is not None
