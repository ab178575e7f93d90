"""All private names of asyncio that the simulator uses, and the check that this Python has them.

The simulator runs asyncio's own tasks, locks and transports on a loop of its own, and asyncio has
no public names for some of what that needs. Most of them would not raise an error if they were
renamed: a method that is overridden is just not called any more, and the search misses orders. So
`check_asyncio` runs before the first simulation.

Invariants:

* No other module of `simulation` or `testing` names a private name of asyncio. The record of the
  current task, which the live runtime needs too, is in `runtime.turns.current_task`.
* Each private name that this module uses is in `REQUIREMENTS`, unless it is optional.
* This module can be imported even if a private name is missing, so that the check can name it.

Rejected: falling back to something slower, as the live runtime does. Nothing public gives the same
runs.

Each name can go when asyncio offers a public equivalent. The names are defined in these files:
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/base_events.py
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/events.py
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/futures.py
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/locks.py
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/mixins.py
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/selector_events.py
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/sslproto.py
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/taskgroups.py
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/tasks.py
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/unix_events.py
"""

import asyncio
import sys
from asyncio import Future, Task
from asyncio.selector_events import BaseSelectorEventLoop
from collections.abc import Callable, Iterable
from contextvars import Context
from functools import cache, partial
from pkgutil import resolve_name
from types import CoroutineType, FrameType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast, override

from effactor._internal.private_names import PYTHON, Defined, PrivateNames, Used
from effactor_interpreters.fibers.diagnosis.source_lines import frames_of
from effactor_interpreters.runtime.turns.current_task import current_tasks, supported
from effactor_interpreters.simulation.internals.current import is_simulated, moved_to

if TYPE_CHECKING:
    from selectors import BaseSelector
    from socket import socket

    from effactor_interpreters.simulation.internals.patches import Patches


# ---------------------------------------------------------------- checking asyncio's private API


_LOOP: Final = "asyncio.base_events:BaseEventLoop"
_SELECTOR_LOOP: Final = "asyncio.selector_events:BaseSelectorEventLoop"
_TRANSPORT: Final = "asyncio.selector_events:_SelectorTransport"
_HANDLE: Final = "asyncio.events:Handle"
_TASK: Final = "_asyncio:Task"

_OF_UNIX_SERVERS: Final[list[Used]] = []
if sys.platform != "win32":
    _OF_UNIX_SERVERS.append(
        Used("asyncio.unix_events:_UnixSelectorEventLoop", "_unix_server_sockets")
    )

REQUIREMENTS: Final = PrivateNames(
    "the simulator",
    PYTHON,
    Defined("asyncio", "_get_running_loop", arguments=0),
    Defined("asyncio", "_set_running_loop", arguments=1),
    # Private names of asyncio's callback handles.
    Defined(_HANDLE, "_callback"),
    Defined(_HANDLE, "_args"),
    Defined(_HANDLE, "_context"),
    Defined(_HANDLE, "_loop"),
    Defined(_HANDLE, "_cancelled"),
    Defined(_HANDLE, "_run", arguments=1),
    Used("asyncio.events:TimerHandle", "_timer_handle_cancelled"),
    # Tasks and futures
    Defined(_TASK, "_loop"),
    Defined(_TASK, "_callbacks"),
    Defined(_TASK, "_exception"),
    Defined(_TASK, "_fut_waiter"),
    Defined(_TASK, "_must_cancel"),
    Defined(_TASK, "_log_traceback"),
    Defined(_TASK, "_log_destroy_pending"),
    Defined("asyncio.futures", "_set_result_unless_cancelled"),
    Used("asyncio.tasks:sleep", "_set_result_unless_cancelled"),
    Used("asyncio.tasks:_GatheringFuture", "_children"),
    Used("asyncio.taskgroups:TaskGroup", "_tasks"),
    # Locks and queues
    Used("asyncio.locks:Lock", "_locked"),
    Defined("asyncio.mixins:_LoopBoundMixin", "_get_loop", arguments=1),
    Defined("asyncio.mixins:_LoopBoundMixin", "_loop"),
    # Private names of the event loop.
    Used(_LOOP, "_closed"),
    Used(_LOOP, "_debug"),
    Used(_LOOP, "_task_factory"),
    Used(_LOOP, "_exception_handler"),
    Used(_LOOP, "_current_handle"),
    Used(_LOOP, "_default_executor"),
    Used(_LOOP, "_executor_shutdown_called"),
    Used(_LOOP, "_create_server_getaddrinfo"),
    Used(_LOOP, "_sock_sendfile_native"),
    Defined(_LOOP, "_sock_sendfile_fallback", arguments=5),
    Defined(_LOOP, "_timer_handle_cancelled", arguments=2),
    Defined(_LOOP, "_check_callback", arguments=3),
    Used(_SELECTOR_LOOP, "_selector"),
    Used(_SELECTOR_LOOP, "_transports"),
    Defined(_SELECTOR_LOOP, "_make_socket_transport"),
    Defined(_SELECTOR_LOOP, "_make_ssl_transport"),
    Defined(_SELECTOR_LOOP, "_make_datagram_transport"),
    Defined(_SELECTOR_LOOP, "_make_self_pipe", arguments=1),
    *_OF_UNIX_SERVERS,
    # Transports
    Used(_TRANSPORT, "_closing"),
    Used(_TRANSPORT, "_conn_lost"),
    Used(_TRANSPORT, "_sock"),
    Used("asyncio.sslproto:SSLProtocol", "_app_transport"),
    Used("asyncio.sslproto:_SSLProtocolTransport", "_closed"),
    way_out="Upgrade effactor, or run simulations on an earlier Python and report this message. "
    "Live systems are not affected",
)


@cache
def check_asyncio() -> None:
    """Check that asyncio has the private names that we need. Only a successful check is cached.

    Raises:
        RuntimeError: If any private names have changed. The message lists them.
    """
    # Check the names first, because running the trial task needs some of them.
    problems = REQUIREMENTS.problems() or _problems_of_a_task()
    if problems:
        raise RuntimeError(REQUIREMENTS.explain(problems))


class _TrialLoop:
    """A minimal event loop for checking how this Python's tasks behave.

    It collects the scheduled callbacks in `ready`, without running them.
    """

    def __init__(self) -> None:
        self.ready: list[partial[object]] = []

    def get_debug(self) -> bool:
        return False

    def call_soon(self, callback: Callable[..., object], *args: object, **_: object) -> None:
        self.ready.append(partial(callback, *args))


def _problems_of_a_task() -> list[str]:
    """Run a trial task, and report any ways in which it differs from what the simulator expects."""
    trial = _TrialLoop()
    loop = cast("asyncio.AbstractEventLoop", trial)
    problems: list[str] = []

    async def wait(future: Future[None]) -> None:
        await future

    outer = switch_loop(loop)
    try:
        if not supported(loop):
            problems.append("asyncio.tasks._current_tasks or _swap_current_task has no effect")
        future = Future[None](loop=loop)
        task = Task(wait(future), loop=loop, name="trial")
        while trial.ready:
            callback = trial.ready.pop()
            name = getattr(callback.func, "__name__", "")
            if (
                getattr(callback.func, "__self__", None) is not task
                or name not in RESUME_CALLBACK_NAMES
            ):
                problems.append(f"a task resumes by an unknown callback, {name or callback.func}")
            callback()
            if not future.done():
                future.set_result(None)
    finally:
        switch_loop(*outer)
    return problems


# ---------------------------------------------------------------- the running loop


class RunningLoop(NamedTuple):
    """The loop that runs in this thread, and its current task."""

    loop: asyncio.AbstractEventLoop | None
    task: object


LOOP_CREATOR: Final[object] = vars(asyncio.events).get("_BaseDefaultEventLoopPolicy", asyncio)
"""The owner of the `new_event_loop` that creates loops. Python 3.16 is to remove the policies."""


def switch_loop(loop: asyncio.AbstractEventLoop | None, task: object = None) -> RunningLoop:
    """Set this thread's running loop and current task, and return the previous pair."""
    outer = asyncio._get_running_loop()
    running = None if outer is None else current_tasks.get(outer)
    if running is not None:
        # Unset the outer loop's current task. No other loop in this thread can run a task while
        # it is set.
        del current_tasks[outer]
    asyncio._set_running_loop(loop)
    if task is not None:
        current_tasks[loop] = task
    return RunningLoop(outer, running)


# ---------------------------------------------------------------- callback handles


def _slot(name: str) -> Any:
    """Return the descriptor of the slot *name* in `asyncio.Handle`.

    A subclass can use the descriptor to give the slot a second name, at no runtime cost.
    """
    return vars(asyncio.Handle).get(name)


class OpenHandle(asyncio.Handle):
    """An `asyncio.Handle` with public aliases for its private fields."""

    function: Callable[..., object] = _slot("_callback")
    arguments: tuple[object, ...] = _slot("_args")
    context: Context = _slot("_context")
    loop: asyncio.AbstractEventLoop = _slot("_loop")
    is_cancelled: bool = _slot("_cancelled")


def run_handle(handle: asyncio.Handle) -> None:
    """Run a handle that asyncio has made, such as the reader of a socket."""
    handle._run()


# ---------------------------------------------------------------- tasks and futures
#
# Their private fields are unknown to type checkers, so these functions take `Any`.

RESUME_CALLBACK_NAMES: Final = ("", "task_wakeup", "__step", "__wakeup")
"""The `__name__` of each callback that resumes a task. One callback of the C task has no name."""

END_OF_SLEEP: Final[object] = vars(asyncio.futures).get("_set_result_unless_cancelled")
"""The callback that `asyncio.sleep` passes to `call_later`. We use it to recognize sleeps."""


_SLEEP: Final = asyncio.tasks.sleep.__code__


def frames_before_sleep(suspended: object) -> list[FrameType]:
    """Like `frames_of`, but omit the frames of a final `asyncio.sleep`.

    The simulator calls this in most steps, so a chain of plain coroutines takes a shorter way.
    """
    frames: list[FrameType] = []
    while type(suspended) is CoroutineType:
        if suspended.cr_code is _SLEEP or (frame := suspended.cr_frame) is None:
            return frames
        frames.append(frame)
        suspended = suspended.cr_await
    # The iterator of a future has no frames, but it takes long to find that out.
    if suspended is not None and type(suspended).__name__ != "FutureIter":
        frames += frames_of(suspended)
    return frames


def loop_of(future: Any) -> object:
    """Return a future's loop, or None if the future's `__init__` has not set it yet."""
    return future._loop


def unreceived_error(task: Any) -> BaseException | None:
    """Return a task's exception if it was never retrieved, without marking it as retrieved."""
    return task._exception if task._log_traceback else None


def allow_destruction(task: Any) -> None:
    """Keep asyncio from logging that a task was destroyed while it was pending."""
    task._log_destroy_pending = False


def awaited_by(task: Any) -> object:
    """Return the future for which a task waits; None if it is ready."""
    return task._fut_waiter


def is_cancel_pending(task: object) -> bool:
    """Return whether *task* will be cancelled at its next `await`. False if it is not a task."""
    return bool(getattr(task, "_must_cancel", False))


def gathered_by(future: object) -> Iterable[object]:
    """Return the children of a future from `asyncio.gather`, or `()` for any other future."""
    return getattr(future, "_children", ())


def tasks_of_group(group: object) -> object:
    """Return the tasks of a `TaskGroup`. For other objects, the result may be anything."""
    return getattr(group, "_tasks", ())


def callbacks_of(future: object) -> list[object]:
    """Return the callbacks that wait for a future. Other objects have none."""
    return [callback for callback, _ in getattr(future, "_callbacks", None) or ()]


def shielded_by(future: object) -> list[object]:
    """Return the objects in the closures of a future's callbacks.

    For a future from `asyncio.shield`, this is the only way to find the shielded future.
    """
    callbacks = callbacks_of(future)
    cells = [cell for each in callbacks for cell in getattr(each, "__closure__", None) or ()]
    return [cell.cell_contents for cell in cells]


# ---------------------------------------------------------------- locks and queues


class _Locked:
    """A descriptor that replaces `asyncio.Lock._locked`, to record who acquires the lock."""

    def __init__(self, note_holder: Callable[[asyncio.Lock], None]) -> None:
        self._note_holder = note_holder

    # Without `__get__`, Python reads the value directly from the lock's dict.
    def __set__(self, lock: Any, is_locked: bool) -> None:  # noqa: FBT001
        lock.__dict__["_locked"] = is_locked
        if is_locked:
            self._note_holder(lock)


def patch_locks(patches: Patches, note_holder: Callable[[asyncio.Lock], None]) -> None:
    """Patch asyncio's locks to record their holder, and to work with any simulated loop.

    Otherwise a global lock or queue would stay bound to the first loop that used it.
    """
    mixin = resolve_name("asyncio.mixins:_LoopBoundMixin")
    bind_to_loop = mixin._get_loop

    def get_loop(self: Any) -> object:
        if not is_simulated():
            return bind_to_loop(self)
        return asyncio.get_running_loop()

    patches.put(asyncio.Lock, "_locked", _Locked(note_holder))
    patches.put(mixin, "_get_loop", get_loop)


# ---------------------------------------------------------------- loops and transports


class OpenLoop(asyncio.SelectorEventLoop):
    """A base class that forwards the private hooks of asyncio's loop to public methods.

    Subclasses implement these methods. They skip asyncio's `__init__`, which would take as long as
    a simulation step.

    Attributes:
        is_shut: Whether the loop is closed.
    """

    is_shut: bool = False

    # The inherited methods read these attributes, which asyncio's `__init__` would normally set.
    slow_callback_duration: float = 0.1
    _closed = False
    _debug = False
    # Each handle and each future calls this, so we avoid a method in Python. `bool()` is False.
    get_debug: Any = staticmethod(bool)
    _task_factory = None
    _exception_handler = None
    _current_handle = None
    _default_executor = None
    _executor_shutdown_called = False
    _selector = property(lambda self: self.open_network())
    _transports = property(lambda self: self.open_network().transports)
    _unix_server_sockets = property(lambda self: self.open_network().unix_servers)
    # Always use the fallback, because `os.sendfile` needs a real socket.
    _sock_sendfile_native = vars(asyncio.BaseEventLoop).get("_sock_sendfile_fallback")

    def open_network(self) -> BaseSelector:
        """Return the simulated network, which acts as the loop's selector."""
        raise NotImplementedError

    def server_address(self, info: tuple[object, ...]) -> tuple[object, ...]:
        """Wrap a `getaddrinfo` result so that `create_server` uses addresses in a fixed order."""
        raise NotImplementedError

    def on_timer_cancelled(self, handle: Any) -> None:
        """Cancel the timer behind a cancelled `call_later` or `call_at` handle."""
        raise NotImplementedError

    def on_new_transport(self, sock: socket, waiter: object) -> None:
        """Record that a task awaits the future *waiter*, and then gets the transport of *sock*."""
        raise NotImplementedError

    def mark_shut(self) -> None:
        """Mark the loop as closed, both for our code and for the inherited methods."""
        self.is_shut = True
        self._closed = True

    def check_callback(self, callback: object, method: str) -> None:
        """Raise `TypeError` if *callback* is not valid, as asyncio does in debug mode."""
        cast("Any", self)._check_callback(callback, method)

    @override
    def set_debug(self, enabled: bool) -> None:
        self._debug = enabled
        self.get_debug = partial(bool, enabled)

    def _timer_handle_cancelled(self, handle: asyncio.TimerHandle) -> None:
        self.on_timer_cancelled(handle)

    async def _create_server_getaddrinfo(self, *args: object, **kwargs: object) -> list[object]:
        infos = await cast("Any", super())._create_server_getaddrinfo(*args, **kwargs)
        return [self.server_address(info) for info in infos]

    def _make_socket_transport(
        self, sock: socket, protocol: object, waiter: object = None, **kwargs: Any
    ) -> object:
        server = kwargs.get("server")
        _drop_if_server_closed(sock, server)
        if server is None:  # the transport of an accepted connection is returned to no user code
            self.on_new_transport(sock, waiter)
        return cast("Any", super())._make_socket_transport(sock, protocol, waiter, **kwargs)

    def _make_datagram_transport(
        self,
        sock: socket,
        protocol: object,
        address: object = None,
        waiter: object = None,
        extra: object = None,
    ) -> object:
        self.on_new_transport(sock, waiter)
        return cast("Any", super())._make_datagram_transport(sock, protocol, address, waiter, extra)

    def _make_ssl_transport(self, sock: socket, *args: object, **kwargs: Any) -> object:
        _drop_if_server_closed(sock, kwargs.get("server"))
        return cast("Any", super())._make_ssl_transport(sock, *args, **kwargs)


def _drop_if_server_closed(accepted: socket, server: asyncio.Server | None) -> None:
    """Close a connection whose server has closed since it accepted the connection.

    asyncio drops such a connection too, because an assertion in `Server._attach` fails. But it
    leaves half a transport to the garbage collector, which warns during a later run. This can go
    when asyncio closes the socket itself:
    https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/selector_events.py
    """
    if server is not None and not server.sockets:
        accepted.close()
        raise ConnectionAbortedError("the server has closed")


def patch_real_loops(patches: Patches) -> None:
    """Allow code to create a real event loop during a simulation.

    Running that loop is still an error. We postpone the error until then, because we can give
    better advice at that point.
    """
    make_self_pipe = cast("Any", BaseSelectorEventLoop)._make_self_pipe
    patches.put(BaseSelectorEventLoop, "_make_self_pipe", moved_to(None)(make_self_pipe))


def abandon_transport(transport: Any) -> None:
    """Mark a transport as closed without notifying its protocol, so `__del__` does nothing."""
    secure = getattr(transport.get_protocol(), "_app_transport", None)
    if secure is not None:
        secure._closed = True
    transport._closing = True
    transport._conn_lost = 1
    transport._sock = None
