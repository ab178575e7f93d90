"""Finds the deadlock of a thread that waits for room in a mailbox, while an actor awaits it.

A handler that awaits `asyncio.to_thread` waits for a plain future, so it has no `WaitEdge`. We
follow that future to the executor's job, and compare it with the job that the waiting thread runs.
Nothing tells us when such a cycle closes later, so we look again at intervals.

This reads the private `_WorkItem.run`, `_done_callbacks`, `_fut_waiter` and `_children`, until
Python shows which job a future awaits. Without them, we find no cycle.

Rejected: asking which actor's context the thread has. A handler may start a thread that it never
awaits, and that thread must wait for room.
"""

import asyncio
import sys
from collections.abc import Iterator
from concurrent.futures import Future, thread
from traceback import walk_stack
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast, final

from effactor.programs._call import Call
from effactor_interpreters.fibers.diagnosis.endless_waits import EndlessWait, deadlock_of
from effactor_interpreters.runtime.asking.deadlocks import fail_with_deadlock, wait_between
from effactor_interpreters.runtime.handling.task_calls import TaskCall
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.replies import ROOM_OF, ProgramWait
from effactor_interpreters.runtime.threads.daemon_threads import run_jobs

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell

_INTERVAL: Final = 0.5  # seconds between two searches for a cycle

_RUN_OF_PYTHON: Final = getattr(getattr(thread, "_WorkItem", None), "run", run_jobs).__code__


def job_of_this_thread() -> Future[Any] | None:
    """Return the future of the executor's job that the calling thread runs, if it runs one."""
    for frame, _line in walk_stack(sys._getframe()):
        if frame.f_code is run_jobs.__code__:
            return getattr(frame.f_locals.get("job"), "future", None)
        if frame.f_code is _RUN_OF_PYTHON:
            return getattr(frame.f_locals.get("self"), "future", None)
    return None


class _Blocked(NamedTuple):
    """A job whose thread waits for *room* in the mailbox of *target*."""

    job: Future[Any]
    target: Cell
    room: asyncio.Future[None]


@final
class _BlockedThreads(Part):
    """The waiting threads of one system, by the future that stands for their job on the loop."""

    def __init__(self) -> None:
        self.by_future: dict[object, _Blocked] = {}


def watch_for_cycle(job: Future[Any], target: Cell, room: asyncio.Future[None]) -> None:
    """Fail *room* with `Deadlock` as soon as *target* waits, perhaps indirectly, for *job*."""
    awaited = _asyncio_future_of(job)
    if awaited is None:
        return
    system = target.system
    threads = system.parts.find(_BlockedThreads) or system.parts.attach(_BlockedThreads())
    blocked = _Blocked(job, target, room)
    threads.by_future[awaited] = blocked
    timer: asyncio.TimerHandle | None = None

    def search() -> None:
        nonlocal timer
        waits = None if room.done() else _waits_until(job, target, threads, set())
        if waits is not None:
            fail_with_deadlock(room, deadlock_of(waits, full=True))
        elif not system.world.is_simulated:  # a simulation reports by itself that nothing can run
            timer = system.loop.call_later(_INTERVAL, search)

    def forget(_room: object) -> None:
        if threads.by_future.get(awaited) is blocked:
            del threads.by_future[awaited]
        if timer is not None:
            timer.cancel()

    room.add_done_callback(forget)
    search()


def _waits_until(
    job: Future[Any], cell: Cell, threads: _BlockedThreads, passed: set[Cell]
) -> list[EndlessWait] | None:
    """Return the waits that lead from *cell* to the thread of *job*, or None if none do."""
    waits: list[EndlessWait] = []
    while cell not in passed and (edge := cell.edge()) is not None:
        passed.add(cell)
        waits.append(wait_between(cell, edge.target, edge.message))
        cell = edge.worker or edge.target
    if cell in passed or cell.driver is None or cell.has_timeout:
        return None
    passed.add(cell)
    for future in _needed_futures(cell.driver.waiting):
        blocked = threads.by_future.get(future)
        if blocked is None or blocked.room.done():
            continue
        rest = [] if blocked.job is job else _waits_until(job, blocked.target, threads, passed)
        if rest is not None:
            wait = wait_between(cell, blocked.target, ROOM_OF)
            return [*waits, wait._replace(branch="its thread"), *rest]
    return None


def _needed_futures(waiting: object) -> Iterator[object]:
    """Yield the futures without which a handler's wait cannot succeed.

    We look into a task only if it does nothing but await a thread. Others may have a timeout.
    """
    if isinstance(waiting, ProgramWait):
        call = waiting.fiber.pending
        if not isinstance(call, TaskCall) or not isinstance(call.operation, Call):
            return
        if call.operation.in_thread or call.operation.function is asyncio.to_thread:
            yield getattr(call.task, "_fut_waiter", None)
    elif isinstance(waiting, asyncio.Task):
        task = cast("asyncio.Task[object]", waiting)
        if getattr(task.get_coro(), "cr_code", None) is asyncio.to_thread.__code__:
            yield getattr(task, "_fut_waiter", None)
    elif isinstance(waiting, asyncio.Future):
        yield waiting
        for child in getattr(cast("object", waiting), "_children", ()):
            yield from _needed_futures(child)


def _asyncio_future_of(job: Future[Any]) -> object:
    """Return the future that `asyncio.wrap_future` has made for *job*, or None."""
    for callback in list(getattr(job, "_done_callbacks", ())):
        if getattr(callback, "__module__", None) == "asyncio.futures":
            for variable in getattr(callback, "__closure__", None) or ():
                if asyncio.isfuture(variable.cell_contents):
                    return variable.cell_contents
    return None
