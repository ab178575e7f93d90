"""Let a cell stand as the task that `asyncio.current_task()` returns in its handlers.

So there is no asyncio task per actor or per message. This is the one module that knows where
asyncio keeps its private record of the current task. asyncio documents this use of
`_enter_task`/`_leave_task` for third-party tasks, but swapping one current task for another has a
public name only in C. `supported` says whether this Python lets us. Where it does not, each turn of
a cell runs in a real task instead.

`TaskProtocol` has the methods of a task. `asyncio.timeout` and `TaskGroup` use the public half;
anyio reads the private attributes, and its cancel scopes would hang without them. The callbacks for
the end of a task are in `Cell`.

`coroutine` lets `await` take a generator function, which is cheaper to step than an `async def`.
"""

from __future__ import annotations

import asyncio
import asyncio.tasks
import sys
import types
from collections import deque
from functools import partial
from inspect import iscoroutinefunction
from typing import TYPE_CHECKING, Any, ParamSpec

from typing_extensions import TypeVar

from effactor_interpreters.runtime.scheduling.states import RUNNING, STOPPED

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Generator
    from contextvars import Context

    from effactor.actors._ref import ActorRef
    from effactor_interpreters.runtime.dispatch.driver import Driver
    from effactor_interpreters.runtime.dispatch.task_fallback import TaskDriver
    from effactor_interpreters.runtime.scheduling.states import ColdState
    from effactor_interpreters.runtime.system.system import System

C = TypeVar("C")

if TYPE_CHECKING:
    Y_co = TypeVar("Y_co", covariant=True)
    R_co = TypeVar("R_co", covariant=True)
    P = ParamSpec("P")

    class GeneratorCoroutine(Generator[Y_co, Any, R_co], Awaitable[R_co]):
        """What a decorated function returns: for `yield from` and for `await`."""

    def coroutine(
        function: Callable[P, Generator[Y_co, Any, R_co]],
    ) -> Callable[P, GeneratorCoroutine[Y_co, R_co]]:
        """Do what `types.coroutine` does; its own annotation forgets the generator."""
        ...

else:
    coroutine = types.coroutine


def known_as(name: str) -> Callable[[type[C]], type[C]]:
    """Name the coroutines of a class after the class that users know.

    Python's warning about a missing `await` names them.
    """

    def rename(cls: type[C]) -> type[C]:
        for function in vars(cls).values():
            if iscoroutinefunction(function):
                function.__qualname__ = f"{name}.{function.__name__}"
        return cls

    return rename


def _refuse(_loop: object, task: object) -> None:
    raise NotImplementedError(task)  # which `supported` notices


class _Swapping:
    """The mapping of loops to current tasks, for Pythons without a dict of them (3.14)."""

    # asyncio's own functions: with methods written in Python, a swap takes twice as long.
    _swap: Any = getattr(asyncio.tasks, "_swap_current_task", _refuse)
    __setitem__: Any = staticmethod(_swap)
    __delitem__: Any = staticmethod(partial(_swap, task=None))

    def __init__(self) -> None:
        self.get: Any = asyncio.current_task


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


_BEGUN = types.SimpleNamespace(
    cr_running=False, cr_suspended=True, cr_frame=types.SimpleNamespace(f_lasti=0)
)
"""What `inspect.getcoroutinestate` accepts as a started coroutine."""


# Shortcut of `process_in_task`. With a real task for each turn, an ask takes 23 times as long, and
# twice as long as with plain asyncio.
class TaskProtocol:
    """Lets a cell stand as the current task of its handlers."""

    __slots__ = ()

    if TYPE_CHECKING:
        driver: Driver | TaskDriver | None
        mailbox: Any
        state: int

        @property
        def cold_state(self) -> ColdState:
            """The rarely needed part of the cell."""
            ...

        ref: ActorRef[Any]
        system: System
        variables: Context

    def cancel(self, msg: Any = None) -> bool:
        """Cancel what the handler waits for, as Task.cancel does."""
        driver = self.driver
        if driver is None:
            if self.state != RUNNING:
                return False
            # In its first step the handler waits for nothing yet; it is cancelled when
            # it does.
            self.cold_state.cancelled += 1
            self._notice_end_of_turn()
            return True
        driver.cancel(msg)
        return True

    def _notice_end_of_turn(self) -> None:
        # A turn on a sender's stack ends without a look at the cold_state if there is no
        # mailbox. Where no such turn exists there must be none: tells would go into it
        # past the world.
        if self.mailbox is None and self.system.world.inline:
            self.mailbox = deque()

    def cancelling(self) -> int:
        """Count the cancellations of the running handler."""
        driver = self.driver
        if driver is None:
            self.cold_state.guarded = True
            self._notice_end_of_turn()
            return self.cold_state.cancelled
        return driver.cancelling()

    def uncancel(self) -> int:
        """Take one cancellation back."""
        driver = self.driver
        if driver is None:
            self.cold_state.cancelled = max(0, self.cold_state.cancelled - 1)
            return self.cold_state.cancelled
        return driver.uncancel()

    def done(self) -> bool:
        """Tell whether the task has ended: when the actor has."""
        return self.state == STOPPED

    def cancelled(self) -> bool:
        """Tell whether the task was cancelled."""
        return False

    def get_name(self) -> str:
        """Return the actor's path."""
        return self.ref.path

    def set_name(self, _value: object) -> None:
        """Keep the actor's path: it is the name."""

    def get_loop(self) -> asyncio.AbstractEventLoop:
        """Return the loop."""
        loop: asyncio.AbstractEventLoop = self.system.loop
        return loop

    def get_context(self) -> Context:
        """Return the context variables of the handlers."""
        return self.variables

    def get_coro(self) -> Any:
        """Return a started coroutine."""
        return _BEGUN

    _loop = property(get_loop)

    @property
    def _must_cancel(self) -> bool:
        return self.driver is not None and self.driver.must_cancel

    @property
    def _fut_waiter(self) -> Any:
        return None if self.driver is None else self.driver.waiting
