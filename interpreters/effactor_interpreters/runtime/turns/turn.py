"""The state machine that runs, suspends and resumes an actor's handlers, like an asyncio task.

    IDLE ------enqueue-----> QUEUED ----take_turn----> RUNNING
    IDLE -----take_turn, on a sender's stack---------> RUNNING
    RUNNING ---end_turn----> IDLE, and QUEUED if messages wait
    RUNNING ---it waits----> SUSPENDED ---resume---> RESUMING ---> RUNNING
    any state ---halt------> STOPPED

Only this module changes a cell's state or asyncio's current task. A `TurnTaker` is to its driver
what an `asyncio.Task` is to its coroutine. It knows nothing of messages: a request is whatever the
driver understands.

Invariants:

* From `take_turn` to `end_turn` the cell has a driver. Each step of the driver has the cell as the
  current task, and the cell's context variables.
* Each way into or out of IDLE calls `system.on_turn_change`, if that is set.
* Each turn ends with `end_turn` or `halt`. Nothing leads out of STOPPED.
* A driver catches a handler's exceptions. An exception that escapes a driver ends the process.
* A driver that is on the stack is not in `system.pool`, so the pool's length is the remaining
  nesting depth. If a handler suspends, it keeps its driver, and the pool gets a replacement.
"""

import sys
from asyncio import AbstractEventLoop, CancelledError, Future
from collections.abc import Callable, Generator
from contextvars import Context
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final, Protocol

from effactor._internal.quoting import outlined
from effactor_interpreters.fibers.outcomes import Marker
from effactor_interpreters.runtime.turns.current_task import current_tasks
from effactor_interpreters.runtime.turns.timeout_blocks import any_is_open, with_block_of

if TYPE_CHECKING:
    from effactor_interpreters.fibers.timer_handle import TimerHandle
    from effactor_interpreters.runtime.turns.time_slice import TimeSlice


# An actor's scheduling states. They are plain integers for speed: every ask compares them, and
# looking up an enum member costs more than the comparison.
IDLE: Final = 0
QUEUED: Final = 1
RUNNING: Final = 2
SUSPENDED: Final = 3
RESUMING: Final = 4
STOPPED: Final = 5

DONE: Final = Marker("DONE")
"""A `Driver` yields this when it has finished its work. Any other yielded value is an object that
the handler is waiting on.
"""

WAITS: Final = Marker("WAITS")
"""Returned by `take_turn` if the handler has suspended instead of finishing."""

_STARTED_COROUTINE: Final = SimpleNamespace(
    cr_running=False, cr_suspended=True, cr_frame=SimpleNamespace(f_lasti=0)
)
"""A fake coroutine object that `inspect.getcoroutinestate` reports as started."""


def as_task[A, R](
    task: object, loop: AbstractEventLoop, function: Callable[[A], R], argument: A
) -> R:
    """Call `function(argument)` with *task* installed as asyncio's current task."""
    previous = current_tasks.swap(loop, task)
    try:
        return function(argument)
    finally:
        current_tasks.swap(loop, previous)


def cancelled_error(msg: object) -> CancelledError:
    """Return the error that `Task.cancel(msg)` raises."""
    return CancelledError() if msg is None else CancelledError(msg)


class Waiter(Protocol):
    """An object that waits for a `Pause`, usually an actor's cell."""

    def resume(self) -> None:
        """Schedule the waiting handler to continue."""


class Pause:
    """A lightweight alternative to a future.

    It resumes a handler without an event loop callback.
    """

    __slots__ = ("cell", "finished")

    cell: Waiter | None  # the actor to resume; None until its handler has suspended
    finished: bool

    def cancel(self, msg: object = None) -> bool:
        """Raise CancelledError in the handler; return whether it was still waiting."""
        raise NotImplementedError


class Driver:
    """A reusable generator that calls handlers, together with the state of the current call."""

    __slots__ = (
        "answer",
        "cancel_message",
        "cancellations",
        "grace",
        "is_wait_cancelled",
        "message",
        "must_cancel",
        "reply",
        "send",
        "since",
        "steps",
        "timeout_blocks",
        "waiting",
    )

    def __init__(self, make: Callable[[Driver], Generator[object, Any]]) -> None:
        self.steps: Generator[object, Any] = make(self)
        self.send: Callable[[object], object] = self.steps.send
        self.waiting: Pause | Future[object] | None = None
        self.since: float | None = None  # the time at which the handler began to wait
        self.must_cancel: bool = False  # whether to cancel the handler's next wait immediately
        # The argument of the latest cancellation. anyio recognizes its own `CancelledError` by it.
        self.cancel_message: object = None
        # Whether `waiting` was cancelled. A `Pause` raises that error inside of the handler, so
        # the step that resumes the handler cannot see it otherwise.
        self.is_wait_cancelled: bool = False
        self.cancellations: int = 0  # the value of `Task.cancelling()`, for `asyncio.timeout`
        # The blocks, such as `asyncio.timeout`, that the handler has entered. While one of them is
        # open, the handler's waits can time out, so they do not count as deadlocks.
        self.timeout_blocks: tuple[object, ...] = ()
        # Closes a cancelled handler that runs on for too long.
        self.grace: TimerHandle | None = None
        self.answer: object = None  # the result of a handler that finished without waiting
        # The message and reply object of an ask whose handler was called directly and then
        # suspended.
        self.message: object = None
        self.reply: Any = None

    def cancel(self, msg: object = None) -> None:
        """Cancel the handler's current wait, or its next wait if it is not waiting."""
        self.cancellations += 1
        self.interrupt(msg)

    def interrupt(self, msg: object = None) -> None:
        """Cancel the handler as `cancel` does, but do not increment `cancellations`."""
        self.cancel_message = msg
        if self.waiting is not None and self.waiting.cancel(msg=msg):
            self.is_wait_cancelled = True
        else:
            self.must_cancel = True

    def forget_cancel(self) -> None:
        """Forget a cancellation that has not reached the handler."""
        self.must_cancel = False
        self.cancel_message = None
        self.cancellations = 0

    def drop_pending_cancel(self) -> Generator[object, Any]:
        """Discard a pending cancellation.

        This is a generator because the subclass that uses a real asyncio task has to wait here.
        """
        self.forget_cancel()
        yield from ()

    def end_grace(self) -> None:
        """Cancel the grace period timer, because the cancelled handler has finished."""
        if self.grace is not None:
            self.grace.cancel()
            self.grace = None

    def reset(self) -> None:
        """Clear the cancellation state, so that the driver can be reused."""
        self.timeout_blocks = ()
        self.forget_cancel()
        self.end_grace()

    def close(self) -> None:
        """Close the suspended handler with GeneratorExit. Do nothing if it is currently running."""
        if not getattr(self.steps, "gi_running", False):
            self.steps.close()

    def close_handler(self) -> None:
        """Close the suspended handler.

        Here this is the same as `close`. `TaskDriver` overrides it, because its `close` normally
        just cancels the asyncio task that runs the handler.
        """
        self.close()


class TurnScheduler(Protocol):
    """The members of `System` that `TurnTaker` uses."""

    loop: AbstractEventLoop
    cells_are_tasks: bool  # whether asyncio accepts an actor's cell as the current task
    pool: list[Driver]
    time_slice: TimeSlice
    on_turn_change: Callable[[Any], object] | None

    def clock(self) -> float:
        """Return the time of a monotonic clock, in seconds."""
        ...

    def make_ready(self, item: TurnTaker[Any]) -> None:
        """Call the item's `run_turn` soon."""

    def new_driver(self) -> Driver:
        """Return an idle driver that is not in the pool."""
        ...

    def recycle(self, driver: Driver) -> None:
        """Keep an idle driver for later."""


class TurnTaker[S: TurnScheduler]:
    """An actor's scheduling state. It also acts as the asyncio task of the actor's handlers.

    `asyncio.timeout` and `TaskGroup` use only a task's public methods. anyio also reads the private
    attributes `_must_cancel` and `_fut_waiter`, and its cancel scopes would hang without
    them.

    Those attributes can be removed once anyio stops reading them:
    https://github.com/agronholm/anyio/blob/4.17.0/src/anyio/_backends/_asyncio.py
    """

    __slots__ = ("driver", "state", "variables")

    if not TYPE_CHECKING:
        # `asyncio.format_call_graph` refuses a current task that `isinstance` does not call a
        # future, and reads who awaits it. A real subclass would make each actor much larger.
        # These can go once it accepts any task:
        # https://github.com/python/cpython/blob/v3.14.0/Lib/asyncio/graph.py
        __class__ = Future
        _asyncio_awaited_by = None
        _asyncio_future_blocking = None  # so `asyncio.isfuture` is false

    def __init__(self, variables: Context, state: int = IDLE) -> None:
        self.state: int = state
        self.driver: Driver | None = None
        self.variables: Context = variables  # the context in which the handlers run

    # ------------------------------------------------------------ implemented by `Cell`

    system: S
    mailbox: Any  # the waiting messages, or None if there are none

    @property
    def killed(self) -> str | None:
        """The reason why a stop cancelled the running handler, or None if that has not happened."""
        raise NotImplementedError

    def get_name(self) -> str:
        """Return the task name, like `asyncio.Task.get_name`."""
        raise NotImplementedError

    def handle_mailbox(self) -> None:
        """Handle a batch of messages from the mailbox."""
        raise NotImplementedError

    def check_mailbox(self) -> None:
        """Schedule the actor again if messages are waiting."""
        raise NotImplementedError

    def on_wait_after_cancel(self) -> None:
        """Start the grace period for a handler that awaits something after being cancelled."""
        raise NotImplementedError

    def on_fatal_error(self, error: BaseException) -> None:
        """Stop the actor immediately after a fatal error, such as KeyboardInterrupt."""
        raise NotImplementedError

    # --------------------------------------------------------- beginning and ending an actor's turn

    def enqueue(self) -> None:
        """Put the actor into the run queue."""
        self.state = QUEUED
        system = self.system
        if system.on_turn_change is not None:
            system.on_turn_change(self)
        system.make_ready(self)

    def run_turn(self) -> None:
        """Handle waiting messages or resume the suspended handler. The run queue calls this."""
        # There may be nothing to do. Since it was queued, the actor may have stopped, or a sender
        # may have run it directly.
        if self.state == QUEUED:
            self.handle_mailbox()
        elif self.state == RESUMING:
            self.variables.run(self._step, None)

    def take_turn(self, request: object) -> object:
        """Run the handlers for *request*, which describes one message or a batch.

        Return the result, or `WAITS` if a handler suspends before finishing.
        """
        system = self.system
        pool = system.pool
        driver = pool.pop() if pool else system.new_driver()
        self.driver = driver
        self.state = RUNNING
        if system.on_turn_change is not None:  # not `_change_state`, because every ask comes here
            system.on_turn_change(self)
        try:
            # This is `as_task` written out, because its call would make each ask a tenth slower.
            previous = current_tasks.swap(system.loop, self)
            try:
                waited = self.variables.run(driver.send, request)
            finally:
                current_tasks.swap(system.loop, previous)
        except BaseException as error:
            # The exception has ended the driver's generator, so the driver cannot be reused. Put a
            # replacement into the pool.
            pool.append(system.new_driver())
            self._die(error)
            raise
        time_slice = system.time_slice
        # Cache the time, so that the next ask can check its time budget without reading the clock.
        time_slice.now = time_slice.clock()
        if waited is DONE:
            answer = driver.answer
            driver.answer = None
            # Reset the driver's cancellation state before the driver is reused. The handler never
            # waited, so there is nothing to reset unless one of these fields is set.
            if driver.timeout_blocks or driver.must_cancel:
                driver.reset()
            pool.append(driver)
            self.end_turn()
            return answer
        # The suspended handler keeps its driver, so put a replacement into the pool. The number of
        # pooled drivers limits how deeply asks may nest on the call stack. A suspended handler has
        # left the stack, so it must not count against that limit.
        pool.append(system.new_driver())
        if self.killed is not None and not driver.cancellations:
            # An urgent stop arrived before this handler began, and found nothing to cancel. So
            # cancel the handler at its first wait.
            driver.must_cancel = True
        self._suspend(driver, waited)
        return WAITS

    def begin_turn(self, driver: Driver | None = None) -> None:
        """Mark the actor as running, without calling any handler.

        This is for callers that run the handlers themselves instead of using `take_turn`.
        """
        if self.state != STOPPED:
            self._change_state(RUNNING)
        self.driver = driver

    def end_turn(self) -> None:
        """Become idle, and schedule the actor again if messages are waiting."""
        self.driver = None
        if self.state != STOPPED:
            self.state = IDLE
            if self.system.on_turn_change is not None:
                self.system.on_turn_change(self)
            if self.mailbox is not None:
                self.check_mailbox()

    def become_idle(self) -> None:
        """Become idle even if messages are waiting. The caller must arrange to wake the actor."""
        self._change_state(IDLE)

    def halt(self) -> None:
        """Mark the actor as stopped. Code that is running, such as `on_stopped`, still finishes."""
        self._change_state(STOPPED)

    def _change_state(self, state: int) -> None:
        self.state = state
        if self.system.on_turn_change is not None:
            self.system.on_turn_change(self)

    def cut_off(self) -> Driver | None:
        """Detach and return the driver, so that the handler never resumes. The caller closes it."""
        driver = self.driver
        self.driver = None
        if driver is not None:
            driver.end_grace()
        return driver

    def _die(self, error: BaseException) -> None:
        self.cut_off()
        self.on_fatal_error(error)

    # ------------------------------------------------------------ suspend and resume

    def pause(self) -> None:
        """Mark the actor as suspended, because its handler is waiting."""
        if self.state != STOPPED:
            self._change_state(SUSPENDED)

    def _suspend(self, driver: Driver, waited: Any) -> None:
        """Arrange to resume the handler when *waited* completes, as `asyncio.Task` would."""
        # The actor was stopped, or its handler was abandoned, while the handler was running.
        if self.driver is not driver or self.state == STOPPED:
            # Remember what the handler is waiting for, so that `close_handler` can cancel it later.
            driver.waiting = waited
            return
        self.state = SUSPENDED
        system = self.system
        driver.since = system.clock()
        if isinstance(waited, Pause):
            waited.cell = self
            # If the wait has already finished, resume the handler now, because nothing else will.
            if waited.finished:
                self.resume()
        elif getattr(waited, "_asyncio_future_blocking", None):
            # `Future.__await__` sets this flag, and the task that waits for the future must clear
            # it. We need this for as long as the flag is part of asyncio's future protocol:
            # https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/futures.py
            waited._asyncio_future_blocking = False
            waited.add_done_callback(self._wake_up, context=self.variables)
        else:
            # A coroutine yields None for `asyncio.sleep(0)`. Any other value is an error.
            error = None if waited is None else self._not_awaitable(waited)
            system.loop.call_soon(self._step, error, context=self.variables)
            return
        driver.waiting = waited
        # A cancellation that came while the handler ran applies to this wait.
        if driver.must_cancel and waited.cancel(driver.cancel_message):
            driver.must_cancel = False
            driver.is_wait_cancelled = True

    def _not_awaitable(self, waited: object) -> RuntimeError:
        if hasattr(waited, "_asyncio_future_blocking"):
            return RuntimeError(f"yield was used instead of yield from with {outlined(waited)}")
        return RuntimeError(
            f"a handler of {self.get_name()} awaited {outlined(waited)}, which is not a future"
        )

    def resume(self) -> None:
        """Continue the suspended handler soon: the `Pause` that it waited for is over."""
        if self.state == SUSPENDED:
            self.state = RESUMING
            self.system.make_ready(self)

    def _wake_up(self, future: Future[object]) -> None:
        try:
            future.result()
        except BaseException as error:  # raise the future's exception inside the handler
            self._step(error)
        else:
            self._step(None)

    def _step(self, error: BaseException | None) -> None:
        """Resume the suspended handler. The caller must have entered the actor's `Context`."""
        driver = self.driver
        system = self.system
        if driver is None or self.state == STOPPED:
            return  # the handler was abandoned while it was waiting
        # If the handler was cancelled after its awaited future had completed, it has not seen the
        # cancellation yet. Throw `CancelledError` into it now.
        if driver.must_cancel and not isinstance(error, CancelledError):
            error = cancelled_error(driver.cancel_message)
        was_wait_cancelled = driver.is_wait_cancelled
        driver.is_wait_cancelled = False
        driver.must_cancel = False
        driver.waiting = None
        self.state = RUNNING
        step: Callable[[Any], object] = driver.send if error is None else driver.steps.throw
        try:
            waited = as_task(self, system.loop, step, error)
        except BaseException as fatal:
            self._die(fatal)
            raise
        if waited is DONE:
            driver.reset()
            system.recycle(driver)
            self.end_turn()
            return
        self._suspend(driver, waited)
        if was_wait_cancelled or isinstance(error, CancelledError):
            self.on_wait_after_cancel()

    def run_outside_handler[A](
        self, context: Context, function: Callable[[A], object], argument: A
    ) -> None:
        """Call *function* in *context*, with this actor as the current task, outside of a handler.

        Do nothing if the actor has stopped or crashed.
        """
        if self.state == STOPPED:
            return
        # Mark an idle actor as running, so that none of its handlers starts during the call.
        is_turn = self.state in {IDLE, QUEUED}
        if is_turn:
            self._change_state(RUNNING)
        try:
            if self.system.cells_are_tasks:
                context.run(as_task, self, self.system.loop, function, argument)
            else:
                context.run(function, argument)
        finally:
            if is_turn:
                self.end_turn()

    # ------------------------------------------------------------ as an asyncio task

    def cancel(self, msg: object = None) -> bool:
        """Cancel what the handler waits for, as Task.cancel does."""
        if self.driver is None:
            return False
        self.driver.cancel(msg)
        return True

    def cancelling(self) -> int:
        """Return the number of pending cancellations, like `Task.cancelling`."""
        driver = self.driver
        if driver is None:
            return 0
        # A timeout block calls this method on entry, which is our only chance to learn of it.
        caller = sys._getframe(1)
        driver.timeout_blocks = with_block_of(caller, driver.timeout_blocks)
        return driver.cancellations

    def uncancel(self) -> int:
        """Take one cancellation back, and return how many are left."""
        driver = self.driver
        if driver is None:
            return 0
        if driver.cancellations <= 1:
            driver.forget_cancel()
        else:
            driver.cancellations -= 1
        return driver.cancellations

    @property
    def has_timeout(self) -> bool:
        """Whether the running handler is inside a timeout block, such as `asyncio.timeout`."""
        driver = self.driver
        if driver is None or not driver.timeout_blocks:
            return False
        return any_is_open(driver.timeout_blocks)

    def done(self) -> bool:
        """Return whether the actor has stopped. This emulates `Task.done`."""
        return self.state == STOPPED

    def cancelled(self) -> bool:
        return False  # a cancellation ends only a handler, and never the actor

    def set_name(self, _value: object) -> None:
        """Do nothing. The task name is always the actor's path."""

    def get_loop(self) -> AbstractEventLoop:
        return self.system.loop

    def get_context(self) -> Context:
        """Return the context variables of the handlers."""
        return self.variables

    def get_coro(self) -> object:
        """Return a fake coroutine that appears to have started."""
        # Before anyio cancels a task, it checks that the task's coroutine has started.
        return _STARTED_COROUTINE

    _loop = property(get_loop)

    @property
    def _must_cancel(self) -> bool:
        return self.driver is not None and self.driver.must_cancel

    @property
    def _fut_waiter(self) -> object:
        return None if self.driver is None else self.driver.waiting
