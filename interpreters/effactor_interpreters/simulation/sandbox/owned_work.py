"""What the simulated loop needs to know to give tasks and callbacks an owner, and to end them.

`sys._getframe` is documented despite its underscore. We need it as long as we inspect the stack:
https://docs.python.org/3/library/sys.html#sys._getframe
"""

import asyncio
import sys
from asyncio import Future, Task
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from effactor_interpreters.fibers.diagnosis.source_lines import frames_of, line_of
from effactor_interpreters.fibers.diagnosis.user_code import EFFACTOR_FOLDERS, is_user_file
from effactor_interpreters.simulation.internals.asyncio_internals import awaited_by

if TYPE_CHECKING:
    from effactor_interpreters.simulation.internals.handles import SimulatedHandle
    from effactor_interpreters.simulation.internals.owner import Owner
    from effactor_interpreters.simulation.world.ownership import Ownership

_ON_BEHALF: Final = (str(Path(asyncio.__file__).parent), str(Path(__file__).parent.parent))
"""The folders whose code makes tasks and timers only on behalf of its caller."""

_QUEUE_FILES: Final = (asyncio.queues.__file__, asyncio.locks.__file__)


class _DoneCallback(NamedTuple):
    function: object
    owner: Owner | None


def record_done_callback(future: Any, function: object, owner: Owner | None) -> None:
    """Record who adds a callback to a future. Whoever completes the future will schedule it."""
    added: list[_DoneCallback] = getattr(future, "effactor_callbacks", [])
    future.effactor_callbacks = [*added, _DoneCallback(function, owner)]


def owner_of_callback(handle: SimulatedHandle, ownership: Ownership) -> Owner | None:
    """Return the owner of a callback that is being scheduled, by a future or by anyone else."""
    if len(handle.arguments) == 1 and issubclass(type(handle.arguments[0]), Future):
        added: list[_DoneCallback] = getattr(handle.arguments[0], "effactor_callbacks", [])
        for index, each in enumerate(added):
            if each.function is handle.function:
                return added.pop(index).owner
    return ownership.current()


def is_called_by_effactor() -> bool:
    """Return whether effactor is creating a task or timer, and not the user or a library."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and frame.f_code.co_filename.startswith(_ON_BEHALF):
        frame = frame.f_back
    return frame is not None and frame.f_code.co_filename.startswith(EFFACTOR_FOLDERS)


def describe_task(task: Task[Any]) -> str:
    """Name a task by its coroutine, and by the line at which it waits."""
    coroutine = task.get_coro()
    name = getattr(coroutine, "__qualname__", type(coroutine).__name__).rpartition("<locals>.")[2]
    frames = list(frames_of(coroutine))
    shown = [frame for frame in frames if is_user_file(frame.f_code.co_filename)] or frames[:1]
    return f"the task {name} at {line_of(shown[-1])}" if shown else f"the task {name}"


def leave_queue(task: Task[Any]) -> None:
    """Take a dead task out of the waiters of an asyncio queue, semaphore or condition.

    Otherwise a queue of the test would wake the dead task in place of a living one.
    """
    frames = list(frames_of(task.get_coro()))
    waiter = awaited_by(task)
    if frames and frames[-1].f_code.co_filename in _QUEUE_FILES and isinstance(waiter, Future):
        waiter.cancel()
