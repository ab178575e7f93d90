"""The tasks and futures of a simulation, and `TaskLoop`, which creates, names and lists them.

They are subclasses of asyncio's own classes. `SimulatedLoop` in loop.py decides when they run.

Invariants:

* Nothing depends on memory addresses. Futures and tasks hash by a serial number, because asyncio
  keeps them in sets. A task's path is derived from its coroutine and its creator, and is the same
  in every schedule.
* While the patches are installed, `asyncio.Task` and `asyncio.Future` refer to our subclasses
  (`install_proxies`), so directly constructed tasks and futures hash that way too. On any other
  loop, the subclasses behave like the originals.

Rejected:

* Keeping strong references to tasks: asyncio does not, and reports an error that nobody awaited
  when the task is collected.

`sys._getframe` is documented despite its underscore. We need it as long as we inspect the stack:
https://docs.python.org/3/library/sys.html#sys._getframe
"""

import asyncio
import sys
from abc import ABCMeta
from asyncio import Future, Task
from collections.abc import Callable, Coroutine, Iterator
from contextvars import Context
from functools import partial
from itertools import count
from typing import Any, Final, override
from weakref import ref

from effactor_interpreters.fibers.diagnosis.source_lines import frames_of
from effactor_interpreters.fibers.diagnosis.user_code import EFFACTOR_FOLDERS, is_user_file
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.turns.current_task import current_tasks
from effactor_interpreters.simulation.events.events import OUTBOX, SCENARIO
from effactor_interpreters.simulation.internals.asyncio_internals import loop_of
from effactor_interpreters.simulation.internals.owner import Owner
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.sandbox.network.patches import NetworkLoop
from effactor_interpreters.simulation.sandbox.network.sockets import SimulatedSocket
from effactor_interpreters.simulation.sandbox.owned_work import (
    is_called_by_effactor,
    record_done_callback,
)
from effactor_interpreters.simulation.world.ownership import Ownership, has_crashed
from effactor_interpreters.simulation.world.participants import Participants

FUTURES_FILE: Final = asyncio.futures.__file__

ASYNCIO_FILES: Final = (asyncio.tasks.__file__, asyncio.taskgroups.__file__, FUTURES_FILE)
"""The asyncio source files whose callbacks only pass one future's result on to another."""

UNOWNED_FILES: Final = (*EFFACTOR_FOLDERS, *ASYNCIO_FILES)
"""The folders and files whose callbacks no actor owns."""

_ADD_DONE_CALLBACK: Final = Future[Any].add_done_callback

_MAX_PATH_ANCESTORS: Final = 3
"""The maximum number of ancestor tasks that appear as a prefix in a task's path."""

_TASK_CREATING_FUNCTIONS: Final = ("adopt", "init", "create_task", "ensure_future", "gather")
"""The functions to skip on the stack when we look for the code that created a task."""


def _serial_hash(self: Any) -> int:
    """Hash a future or task by a serial number.

    This makes sets of futures or tasks iterate in the same order in every run.
    """
    # Assign the number lazily, because asyncio adds a task to a set during its `__init__`.
    try:
        number: int = self.effactor_number
    except AttributeError:
        loop = loop_of(self)
        # Futures of real event loops keep their normal hash.
        if not isinstance(loop, TaskLoop):
            return object.__hash__(self)
        number = self.effactor_number = next(loop.numbers)
    return number


def _add_done_callback(self: Any, callback: Any, /, *, context: Context | None = None) -> None:
    """Add a callback to a future or task, and remember which actor has added it."""
    # A task that awaits the future passes its context. Its wake-up has the owner of the task.
    if context is None or not isinstance(getattr(callback, "__self__", None), (Task, Cell)):
        loop = self.get_loop()
        if isinstance(loop, TaskLoop) and not file_of(callback).startswith(UNOWNED_FILES):
            record_done_callback(self, callback, loop.ownership.current())
    if context is None:
        _ADD_DONE_CALLBACK(self, callback)  # the function in C would take None for a context
    else:
        _ADD_DONE_CALLBACK(self, callback, context=context)


class SimulatedFuture[T](Future[T], metaclass=ABCMeta):
    """A future whose position in a set does not depend on its memory address.

    asyncio keeps futures and tasks in sets (TaskGroup, `wait`), and wakes them in the
    order of the set.

    Attributes:
        effactor_socket: The socket whose new transport completes this future, if any.
    """

    effactor_socket: SimulatedSocket | None = None

    __hash__ = _serial_hash
    add_done_callback: Any = _add_done_callback

    @classmethod
    @override
    def __subclasshook__(cls, other: type) -> bool:
        # This class replaces `asyncio.Future`, so `isinstance` must accept real futures too.
        return (Future if cls is SimulatedFuture else cls) in other.__mro__


class SimulatedTask[T](Task[T], metaclass=ABCMeta):
    """A task whose position in a set does not depend on its memory address.

    `isinstance` accepts any task. `TaskLoop.adopt` sets the attributes below on every task.

    Attributes:
        effactor_path: The task's name, in the format of an actor's path.
        effactor_owner: The path of the actor, run or scenario that the task works for.
        effactor_actor: The actor that owns the task, if any; see `Ownership`.
        effactor_maker: The path of the task's creator. It is cleared once the task is scheduled.
        effactor_run: The id of the durable run that the task drives, if it drives one.
        effactor_system: The actor system whose simulated process runs the task; see `Replicas`.
    """

    effactor_path: str
    effactor_owner: str
    effactor_actor: Owner | None = None
    effactor_maker: str
    effactor_run: str | None = None
    effactor_system: System | None

    def __init__(self, coro: Any, *, loop: Any = None, name: Any = None, **options: Any) -> None:
        loop = asyncio.get_event_loop() if loop is None else loop
        if isinstance(loop, TaskLoop) and asyncio.iscoroutine(coro):
            # Register the task first, because `Task.__init__` already schedules or even runs it.
            default = loop.adopt(self, coro, options.pop("path", ""))
            name = default if name is None else name
            if options.get("eager_start"):
                # Clear `effactor_maker` to mark the task as started, because an eager task starts
                # inside its constructor. Otherwise we would mistake its first resumption for its
                # start.
                self.effactor_maker = ""
        super().__init__(coro, loop=loop, name=name, **options)

    __hash__ = _serial_hash
    add_done_callback: Any = _add_done_callback

    @classmethod
    @override
    def __subclasshook__(cls, other: type) -> bool:
        return (Task if cls is SimulatedTask else cls) in other.__mro__


# Use asyncio's class names, so that `repr` looks the same as on a real loop.
SimulatedFuture.__name__ = "Future"
SimulatedTask.__name__ = "Task"


def _is_pending(task: Task[Any]) -> bool:
    # We register tasks before `Task.__init__` runs. If that failed, the task has no loop.
    return loop_of(task) is not None and not task.done()


def _user_makes_task() -> bool:
    """Return whether `create_task`, `gather` or the like was called from the user's code."""
    frame = sys._getframe(1)
    # Skip the frames of the functions that create tasks (`_TASK_CREATING_FUNCTIONS`). We strip
    # underscores so that `__init__` and `_ensure_future` match too.
    while frame.f_back and frame.f_code.co_name.strip("_") in _TASK_CREATING_FUNCTIONS:
        if is_user_file(frame.f_code.co_filename):
            break
        frame = frame.f_back
    return is_user_file(frame.f_code.co_filename)


def file_of(function: object) -> str:
    while isinstance(function, partial):
        function = function.func
    return str(getattr(getattr(function, "__code__", None), "co_filename", ""))


def install_proxies(patches: Patches) -> None:
    """Make all tasks and futures, including subclasses, hash by a serial number.

    We need this as long as asyncio iterates over sets of tasks, as `TaskGroup` does:
    https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/taskgroups.py
    """
    kinds: list[Any] = [*Future.__subclasses__(), *Task.__subclasses__()]
    for kind in kinds:
        # Skip `Task` itself, because it is written in C and cannot be patched.
        if kind is not Task and kind.__hash__ is object.__hash__:
            patches.put(kind, "__hash__", _serial_hash)
            if kind.add_done_callback is _ADD_DONE_CALLBACK:
                patches.put(kind, "add_done_callback", _add_done_callback)
    patches.put(asyncio, "Future", SimulatedFuture)
    patches.put(asyncio, "Task", SimulatedTask)
    patches.put(asyncio, "eager_task_factory", _EAGERLY)


# `Any`, because the tasks have all types of results, and type checkers cannot infer one here.
_TASK_CLASS: Final[Any] = SimulatedTask
_EAGERLY: Final[Callable[..., Task[Any]]] = asyncio.create_eager_task_factory(_TASK_CLASS)


class TaskLoop(NetworkLoop):
    """The part of the simulated loop that gives each task a path, an owner and a name in reports.

    Attributes:
        numbers: Provides the serial numbers by which futures and tasks are hashed.
    """

    def __init__(self, participants: Participants, ownership: Ownership) -> None:
        self._participants = participants
        self.ownership: Ownership = ownership
        self._tasks: list[ref[SimulatedTask[Any]]] = []  # weak references, as in asyncio
        self._names: dict[str, int] = {}  # how many tasks have used each name
        # Maps the path of each library task to the name of the user function that the task runs,
        # such as an HTTP endpoint. The name is "" until we have seen such a function.
        self._library_task_functions: dict[str, str] = {}
        self.calling_thread: str | None = None  # the path of the thread whose callback is running
        self.numbers: Iterator[int] = count(1)

    def is_dead(self, task: SimulatedTask[Any]) -> bool:
        """Return whether a task has ended with its actor or its replica."""
        return has_crashed(task.effactor_actor) or self._participants.is_killed(
            task.effactor_system
        )

    def unfinished_tasks(self) -> list[SimulatedTask[Any]]:
        """List the tasks that have not ended, in the order in which they were made."""
        return [task for task in self._living_tasks() if _is_pending(task)]

    def _living_tasks(self) -> list[SimulatedTask[Any]]:
        tasks = [found() for found in self._tasks]
        return [task for task in tasks if task is not None]

    def path_of(self, task: Any) -> str:
        """Return a task's path, registering the task first if we have not seen it before."""
        if not hasattr(task, "effactor_path"):
            name = self.adopt(task, task.get_coro())
            # Replace asyncio's default name, whose counter is not reset between runs.
            if task.get_name().removeprefix("Task-").isdigit():
                task.set_name(name)
        path: str = task.effactor_path
        return path

    def adopt(self, task: Any, coro: Any, path: str = "") -> str:
        """Register a new task and set its `effactor_*` attributes. Return its default name."""
        # Set provisional values first. An eagerly started task is already the current task, so the
        # calls below may read these attributes.
        task.effactor_path = task.effactor_owner = SCENARIO
        task.effactor_actor = None
        task.effactor_system = self._participants.current_system()
        file = getattr(getattr(coro, "cr_code", None), "co_filename", "")
        actor = self.ownership.current()
        # effactor's own tasks serve the whole system, whoever has needed them first.
        is_plumbing = actor is not None and file.startswith(UNOWNED_FILES)
        if is_plumbing and is_called_by_effactor():
            actor = None
        creator = current_tasks.get(self)
        if isinstance(creator, SimulatedTask):
            maker = self.path_of(creator)
            owner = creator.effactor_owner
        else:
            maker = owner = self._participants.sender()
        if actor is not None:
            owner = actor.path
            maker = owner if maker == SCENARIO else maker
        is_own = bool(path)
        path = path or f"/{self._name(coro, '' if maker == SCENARIO else maker)}"
        task.effactor_path = path
        task.effactor_owner = owner
        task.effactor_maker = maker
        if actor is not None:
            task.effactor_actor = self.ownership.of_path[path] = actor
        self._tasks.append(ref(task))
        if not is_user_file(file) and path != OUTBOX:
            if file.startswith(EFFACTOR_FOLDERS) or not _user_makes_task():
                # Reports show a library's internal task under the name of the task that created it,
                # or of the thread that has asked for it, as `block_on` does.
                names = self._participants.clients.names
                client = self.calling_thread or maker
                names[path] = names.get(client, client)
            if not is_own:
                self._library_task_functions[path] = ""
        return f"Task-{len(self._tasks)}"

    def _record_user_function(self, task: Any) -> None:
        """Record which user function a library's task is running, such as an HTTP endpoint.

        Reports name the task after that function.
        """
        if self._library_task_functions.get(task.effactor_path) == "":
            codes = (frame.f_code for frame in frames_of(task.get_coro()))
            names = (code.co_name for code in codes if is_user_file(code.co_filename))
            self._library_task_functions[task.effactor_path] = next(names, "")

    def _name_library_tasks(self) -> None:
        """Give the tasks of libraries their final names in reports, at the end of the run."""
        for task in self.unfinished_tasks():
            self._record_user_function(task)
        clients = self._participants.clients
        for path, function in self._library_task_functions.items():
            # Name each library task after the user function that it ran. We wait until the end of
            # the run, so that the names (`pay#1`, `pay#2`) are numbered in order of creation.
            if function and clients.names.get(path) not in clients.requests:
                clients.call(path, function)
            elif clients.names.get(path) in clients.names:
                # This task ran no user code, so it takes the name of the task that created it. Look
                # that name up again, because an earlier iteration may have renamed the creator.
                clients.names[path] = clients.names[clients.names[path]]

    @override
    def create_future(self) -> asyncio.Future[Any]:
        return SimulatedFuture(loop=self)

    @override
    def create_task[T](
        self,
        coro: Coroutine[Any, Any, T],
        *,
        name: Any = None,
        **options: Any,
    ) -> asyncio.Task[T]:
        file = sys._getframe(1).f_code.co_filename
        # If effactor itself creates a named task, use the name as the task's path (its id in
        # traces). These names are the same in every run.
        if name is not None and file.startswith(EFFACTOR_FOLDERS):
            return SimulatedTask(coro, loop=self, name=name, path=f"/{name}", **options)
        task: asyncio.Task[T]
        if self.get_task_factory() is None:
            task = SimulatedTask(coro, loop=self, name=name, **options)
        else:
            task = super().create_task(coro, **options, **({} if name is None else {"name": name}))
        # Show a custom task name in reports, but keep it out of the task's path, because the name
        # may contain a memory address or a counter. Ignore names like `library.function`, which
        # anyio generates for a library's tasks.
        module = sys.modules.get(str(name).partition(".")[0]) if "." in str(name) else None
        if name is not None and is_user_file(getattr(module, "__file__", None) or ""):
            self._library_task_functions.pop(self.path_of(task), None)
            self._participants.clients.call(self.path_of(task), str(name))
        return task

    def _name(self, coro: Any, maker: str) -> str:
        """Return a name such as `main#1/pay#2`, from a task's creator and coroutine.

        Tasks are numbered per creator, so the name is the same in every schedule.
        """
        name = getattr(coro, "__name__", type(coro).__name__).strip("<>")
        parts = [*maker.strip("/").split("/")[:_MAX_PATH_ANCESTORS], name]
        name = "/".join(filter(None, parts))
        self._names[name] = number = self._names.get(name, 0) + 1
        return f"{name}#{number}"
