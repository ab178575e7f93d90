"""`TaskProtocol`: the part of `asyncio.Task` that a cell needs to stand as the current task.

`asyncio.timeout` and `TaskGroup` use the public half; anyio reads the private
attributes, and its cancel scopes would hang without them. Its callbacks at the end are in `Cell`.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any

from effactor_interpreters.runtime.scheduling.states import RUNNING, STOPPED

if TYPE_CHECKING:
    import asyncio
    from contextvars import Context

    from effactor.actors._ref import ActorRef
    from effactor_interpreters.runtime.dispatch.driver import Driver
    from effactor_interpreters.runtime.dispatch.task_fallback import TaskDriver
    from effactor_interpreters.runtime.scheduling.cold_state import ColdState
    from effactor_interpreters.runtime.system.system import System


class _BegunCoroutine:
    """An object that `inspect.getcoroutinestate` accepts as a started coroutine."""

    cr_running = False
    cr_suspended = True
    cr_frame = type("Frame", (), {"f_lasti": 0})()


_BEGUN = _BegunCoroutine()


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

    @property
    def _loop(self) -> asyncio.AbstractEventLoop:
        return self.get_loop()

    @property
    def _must_cancel(self) -> bool:
        return self.driver is not None and self.driver.must_cancel

    @property
    def _fut_waiter(self) -> Any:
        return None if self.driver is None else self.driver.waiting
