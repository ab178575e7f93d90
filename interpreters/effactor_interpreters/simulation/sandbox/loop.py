"""`SimulatedLoop`: an asyncio event loop on virtual time, for `async def` handlers.

The loop never runs by itself. Tasks and futures are asyncio's own classes, and `_schedule` sorts
what they give to `call_soon` by whose code it is:

* A task or handler that goes on, and a callback of the user or of a library: an event of the world,
  so that the order is a choice.
* asyncio's callbacks by which one future settles another: at once, within this step (`ready`).
* effactor's own callbacks: no event, but they wait for the tasks that became ready before them, as
  on a live loop (`_in_turn`).

The last two are recognised by the file of their code, so no code of a user may lie in effactor's
folders.

Invariants:

* Nothing depends on addresses: futures and tasks hash by a number, because asyncio keeps them in
  sets. A task's path comes from its coroutine and its maker, and is the same in every schedule.
* Sockets, subprocesses, signals and executors raise `EscapedEffect`, and so does a nested run.
* After `shut`, nothing is scheduled any more.

Rejected:

* Shuffling all callbacks: asyncio promises their order, so correct programs would fail, and tokens
  would depend on how many callbacks a version of Python uses.
* Holding tasks strongly: asyncio does not, and reports an error that nobody awaited when the task
  is collected.
"""

from __future__ import annotations

import asyncio
import logging
import math
import sys
from collections import deque
from contextvars import Context, copy_context
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NoReturn, TypeVarTuple
from weakref import ref

from typing_extensions import TypeVar, override

from effactor._quoting import quoted
from effactor.errors import Livelock
from effactor_interpreters.fibers.signals import OWN_FOLDERS
from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.runtime.actors.cell import Cell
from effactor_interpreters.runtime.scheduling.current_task import current_tasks
from effactor_interpreters.simulation.events.events import SCENARIO
from effactor_interpreters.simulation.events.timers import SOON, TIMEOUT, VirtualTimer
from effactor_interpreters.simulation.sandbox.guard import AWAIT_IT, escape, is_users

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Callable, Coroutine, Generator

    from effactor_interpreters.simulation.world.world import SimulatedWorld

T = TypeVar("T")
Ts = TypeVarTuple("Ts")

_LOG = logging.getLogger("effactor.simulation")

_CALLBACKS_PER_STEP: Final = 100_000

_OF_ASYNCIO: Final = tuple(
    module.__file__ for module in (asyncio.tasks, asyncio.taskgroups, asyncio.futures)
)
"""Where asyncio has the callbacks by which one future settles another."""

_END_OF_SLEEP: Final[Any] = getattr(asyncio.futures, "_set_result_unless_cancelled")  # noqa: B009
"""What `asyncio.sleep` gives to `call_later`."""

_NESTED: Final = 3
"""So many names of tasks, each made by the one before, stand in a task's name."""


class Callback:
    """A ready callback, with the interface of asyncio.Handle."""

    __slots__ = ("_args", "_callback", "_cancelled", "_context")

    def __init__(self, callback: Any, args: tuple[Any, ...], context: Context | None) -> None:
        self._callback = callback
        self._args = args
        self._context = copy_context() if context is None else context
        self._cancelled = False

    def cancel(self) -> None:
        """Make sure that it never runs."""
        self._cancelled = True

    def cancelled(self) -> bool:
        """Tell whether it was cancelled."""
        return self._cancelled

    @property
    def function(self) -> Any:
        """What it calls."""
        return self._callback

    def get_context(self) -> Context:
        """Return the context it runs in."""
        return self._context

    def run(self) -> None:
        """Run it, unless it was cancelled."""
        if not self._cancelled:
            self._context.run(self._callback, *self._args)


class TimerCallback(Callback):
    """A callback that waits for its time, with the interface of asyncio.TimerHandle."""

    __slots__ = ("_when", "timer")

    def __init__(
        self, when: float, callback: Any, args: tuple[Any, ...], context: Context | None
    ) -> None:
        super().__init__(callback, args, context)
        self._when = when
        self.timer: VirtualTimer | None = None

    def when(self) -> float:
        """Return its time, in seconds of the loop's clock."""
        return self._when

    @override
    def cancel(self) -> None:
        super().cancel()
        if self.timer is not None:
            self.timer.cancel()


class SimulatedFuture(asyncio.Future[Any]):
    """A future whose place in a set does not depend on its address.

    asyncio keeps futures and tasks in sets (TaskGroup, `wait`), and wakes them in the
    order of the set.
    """

    @override
    def __hash__(self) -> int:
        return _number(self)


class SimulatedTask(asyncio.Task[T]):
    """A task whose place in a set does not depend on its address.

    Attributes:
        path: Its name, as the path of an actor.
        owner: Path of the actor or run that it works for, or that of the scenario.
        maker: Path of its creator, until its first step is scheduled. Then empty.
    """

    def __init__(self, work: Any, path: str, owner: str, maker: str, **options: Any) -> None:
        self.path: str = path  # first: asyncio schedules it before that has ended
        self.owner: str = owner
        self.maker: str = maker
        super().__init__(work, **options)

    @override
    def __hash__(self) -> int:
        return _number(self)


def _number(future: Any) -> int:
    # Not in `__init__`: asyncio registers a task, in a set, before that has ended.
    try:
        number: int = future.effactor_number
    except AttributeError:
        number = future.effactor_number = future.get_loop().next_number()
    return number


class SimulatedLoop(asyncio.AbstractEventLoop):
    """The event loop that handlers see in the simulator.

    Attributes:
        ready: Callbacks that run within this step, in order.
        future_type: What it makes futures of.
    """

    def __init__(self, world: SimulatedWorld) -> None:
        self._world = world
        self.ready: deque[Callback] = deque()
        self.future_type: type[asyncio.Future[Any]] = SimulatedFuture
        self._in_turn: list[tuple[int, Callback]] = []
        self._tasks: list[ref[SimulatedTask[Any]]] = []  # weak, as asyncio's own
        self._died: list[tuple[str, BaseException]] = []
        self._names: dict[str, int] = {}  # how many tasks have each
        self._closed = False
        self._numbers = 0

    # ------------------------------------------------------------ the world's side

    @property
    def effactor_world(self) -> SimulatedWorld:
        """The world, for systems that are made in a scenario."""
        return self._world

    @property
    def has_callbacks(self) -> bool:
        """Whether `run_ready` has left any."""
        return bool(self.ready or self._in_turn)

    def run_ready(self) -> None:
        """Run callbacks in order until only tasks and handlers are ready."""
        ready, in_turn = self.ready, self._in_turn
        footprints = self._world.footprints
        left = _CALLBACKS_PER_STEP
        while ready or in_turn:
            if not ready:
                number, callback = in_turn[0]
                if self._world.wake_ups.is_any_before(number, self._world.paused):
                    break
                del in_turn[0]
                ready.append(callback)
            left -= 1
            if left < 0:
                busiest = getattr(ready[0], "_callback", None)
                raise Livelock(_CALLBACKS_PER_STEP, (quoted(busiest),))
            callback = ready.popleft()
            if footprints is not None:
                footprints.called(callback)
            callback.run()

    def clean_up(self, generator: AsyncGenerator[Any, Any]) -> None:
        """Close an abandoned async generator soon, so that its `finally` runs, as asyncio does."""
        if not self._closed:
            self.call_soon(self.create_task, generator.aclose())

    def unfinished(self) -> list[SimulatedTask[Any]]:
        """List the tasks that have not ended, in the order in which they were made."""
        tasks = [found() for found in self._tasks]
        return [task for task in tasks if task is not None and not task.done()]

    def next_number(self) -> int:
        """Number the next future that is put into a set."""
        self._numbers += 1
        return self._numbers

    def died(self) -> list[tuple[str, BaseException]]:
        """List the tasks that failed without being awaited: their readable names and exceptions."""
        left: list[Any] = [found() for found in self._tasks]
        # Asyncio's own note of that: `exception()` would count as asking.
        left = [task for task in left if getattr(task, "_log_traceback", False)]
        name = self._world.clients.name
        return self._died + [(name(task.path), task._exception) for task in left]  # noqa: SLF001

    def shut(self) -> None:
        """End the tasks that are left, without running what they wait for."""
        self._died = self.died()  # a task that only these tasks hold ends with them
        self._closed = True
        self.ready.clear()
        self._in_turn.clear()
        left, self._tasks = self.unfinished(), []
        for task in left:
            task._log_destroy_pending = False  # type: ignore[attr-defined]  # noqa: SLF001  # pyright: ignore[reportAttributeAccessIssue]
            coroutine = task.get_coro()
            if coroutine is not None:  # pyright: ignore[reportUnnecessaryComparison]
                try:
                    coroutine.close()
                except Exception:  # noqa: S110 - a dying coroutine may say anything
                    pass
        self.ready.clear()

    # ------------------------------------------------------------ asyncio's side

    @override
    def time(self) -> float:
        return self._world.clocks.loop_seconds()

    @override
    def call_soon(
        self, callback: Callable[[*Ts], object], *args: *Ts, context: Context | None = None
    ) -> Any:
        handle = Callback(callback, args, context)
        if not self._closed:
            self._schedule(handle, args)
        return handle

    def _schedule(self, handle: Callback, args: tuple[Any, ...]) -> None:
        """Let a callback run: within this step, or as an event."""
        world, function = self._world, handle.function
        who: Any = getattr(function, "__self__", None)
        if issubclass(type(who), SimulatedTask):
            work: Any = None if args else who.get_coro()  # else it has waited for a future
            maker, who.maker = who.maker, ""
            world.goes_on_later(handle, who.path, who.owner, work, maker)
        elif isinstance(who, Cell):
            driver: Any = who.driver
            work = driver.send.__self__ if args == (None,) else None
            world.goes_on_later(handle, who.ref.path, who.front.ref.path, work)
        else:
            while isinstance(function, partial):
                function = function.func
            file = getattr(getattr(function, "__code__", None), "co_filename", "")
            if file in _OF_ASYNCIO:
                self.ready.append(handle)
            elif file.startswith(OWN_FOLDERS):
                self._in_turn.append((world.number(), handle))
            else:
                world.calls_back_later(handle, function, args, is_users=is_users(file))

    def call_within_step(
        self, callback: Callable[[], object], context: Context | None = None
    ) -> None:
        """Run a callback before the step is over."""
        self.ready.append(Callback(callback, (), context))

    @override
    def call_later(
        self,
        delay: float,
        callback: Callable[[*Ts], object],
        *args: *Ts,
        context: Context | None = None,
    ) -> Any:
        what, slack, jitter = TIMEOUT, 0, self._world.jitter
        if callback is _END_OF_SLEEP and delay < math.inf:
            what = f"sleep of {delay:g} s"
            slack = max(SOON, round(delay * jitter * SECOND)) if jitter else 0
        handle = TimerCallback(self.time() + delay, callback, args, context)
        return self._set(handle, what, slack)

    @override
    def call_at(
        self,
        when: float,
        callback: Callable[[*Ts], object],
        *args: *Ts,
        context: Context | None = None,
    ) -> Any:
        return self._set(TimerCallback(when, callback, args, context))

    def _set(self, handle: TimerCallback, what: str = TIMEOUT, slack: int = 0) -> TimerCallback:
        if handle.when() < math.inf:  # else it waits to be cancelled
            handle.timer = self._world.call_at(handle.when(), handle.run, what, slack)
        return handle

    @override
    def call_soon_threadsafe(
        self, callback: Callable[[*Ts], object], *args: *Ts, context: Context | None = None
    ) -> Any:
        return self.call_soon(callback, *args, context=context)

    @override
    def create_future(self) -> asyncio.Future[Any]:
        return self.future_type(loop=self)

    @override
    def create_task(
        self,
        coro: Coroutine[Any, Any, T] | Generator[Any, None, T],
        *,
        name: str | None = None,
        context: Context | None = None,
        **_: Any,
    ) -> asyncio.Task[T]:
        creator = current_tasks.get(self)
        if isinstance(creator, SimulatedTask):
            maker, owner = creator.path, creator.owner
        else:
            maker = owner = self._world.sender()
        caller = sys._getframe(1)  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
        file = caller.f_code.co_filename
        if name is None and file in _OF_ASYNCIO:
            name = caller.f_locals.get("name")  # Python before 3.13 tells it later
        # A name of the user's may hold an address, or a count: it is for people alone.
        is_given = name is not None and not file.startswith(OWN_FOLDERS)
        own = name
        if own is None or is_given:
            own = self._name(coro, "" if maker == SCENARIO else maker)
        task: SimulatedTask[T] = SimulatedTask(
            coro, f"/{own}", owner, maker, loop=self, name=str(name or own), context=context
        )
        self._tasks.append(ref(task))
        clients = self._world.clients
        if is_given:
            clients.call(task.path, str(name))
        elif not is_users(getattr(getattr(coro, "cr_code", None), "co_filename", "")):
            # A task that a library has made for itself: people see who called the library.
            clients.names[task.path] = clients.names.get(maker, maker)
        return task

    def _name(self, coro: Any, maker: str) -> str:
        """Name a task after its coroutine: the same in every schedule, as its maker counts."""
        name = getattr(coro, "__name__", type(coro).__name__).strip("<>")
        parts = [*maker.strip("/").split("/")[:_NESTED], name]
        name = "/".join(filter(None, parts))
        self._names[name] = number = self._names.get(name, 0) + 1
        return f"{name}#{number}"

    @override
    def get_debug(self) -> bool:
        return False

    @override
    def set_debug(self, enabled: bool) -> None:
        del enabled

    @override
    def is_running(self) -> bool:
        return not self._closed

    @override
    def is_closed(self) -> bool:
        return self._closed

    @override
    def call_exception_handler(self, context: dict[str, Any]) -> None:
        task = context.get("future")
        if isinstance(task, SimulatedTask) and not self._closed:  # it is forgotten now
            self._died.append((self._world.clients.name(task.path), context["exception"]))
        self.default_exception_handler(context)

    @override
    def default_exception_handler(self, context: dict[str, Any]) -> None:
        _LOG.debug(context.get("message", "asyncio"), exc_info=context.get("exception"))

    @override
    def get_exception_handler(self) -> None:
        return None

    @override
    def set_exception_handler(self, handler: object) -> None:
        del handler

    @override
    async def shutdown_asyncgens(self) -> None:
        pass

    @override
    async def shutdown_default_executor(self, timeout: float | None = None) -> None:
        pass

    @override
    def get_task_factory(self) -> None:
        return None

    @override
    def run_forever(self) -> NoReturn:
        raise escape("loop.run_forever", AWAIT_IT)

    @override
    def run_until_complete(self, future: Any) -> NoReturn:
        if asyncio.iscoroutine(future):
            future.close()  # otherwise, Python warns that it was never awaited
        raise escape("loop.run_until_complete", AWAIT_IT)


def _refusal(name: str) -> Any:
    def refuse(*_args: object, **_kwargs: object) -> NoReturn:
        raise escape(f"loop.{name}")

    return refuse


for _name in (  # noqa: SIM905 - as a list they would fill a page
    "run_in_executor add_reader remove_reader add_writer remove_writer add_signal_handler "
    "remove_signal_handler create_connection create_server create_datagram_endpoint "
    "create_unix_connection create_unix_server connect_accepted_socket connect_read_pipe "
    "connect_write_pipe subprocess_exec subprocess_shell getaddrinfo getnameinfo sock_recv "
    "sock_recv_into sock_recvfrom sock_recvfrom_into sock_sendall sock_sendto sock_connect "
    "sock_accept sock_sendfile sendfile start_tls "
    "set_default_executor set_task_factory stop close"
).split():
    setattr(SimulatedLoop, _name, _refusal(_name))
