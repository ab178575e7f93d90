"""Reply objects: future-like objects that are settled with an ask's reply or error.

`Reply` declares the methods of `asyncio.Future` that the runtime uses. So a future is a reply
object too, and tasks outside of actors wait on a future. A handler instead yields a `Wait` to its
own cell, which saves an iteration of the event loop. A program waits with a `FiberWait`.
"""

from asyncio import Future
from collections.abc import Callable, Generator
from contextvars import Context
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Protocol, cast, final, override

from effactor._internal.anyio_shield import AnyioShield
from effactor.actors._errors import ActorStopped
from effactor.programs._exits import Interrupted
from effactor.programs._names import brief_outline
from effactor_interpreters.runtime.state.handler_outcomes import as_failure
from effactor_interpreters.runtime.turns.current_task import coroutine
from effactor_interpreters.runtime.turns.turn import Pause, Waiter, cancelled_error

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.fibers.timer_handle import TimerHandle
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.runs import Sender
    from effactor_interpreters.runtime.state.thread_turn import ThreadTurn


class WaitReason(str):
    """Describes what a caller is waiting for, if that is not a reply: for example, "its start".

    The reply object stores it in the field that normally holds the ask's message.
    """

    __slots__ = ()


START_OF: Final = WaitReason("its start")
END_OF: Final = WaitReason("its end")
TAKING: Final = WaitReason("the request for the next item")
ROOM_OF: Final = WaitReason("room in its mailbox")


class Reply(Protocol):
    """Where the reply of an ask goes: a future, a `Wait`, a `FiberWait`, a stream, and so on."""

    def done(self) -> bool:
        """Return whether the reply is settled or the sender has stopped waiting."""
        ...

    def set_result(self, value: Any, /) -> object:
        """Settle with a reply."""

    def set_exception(self, error: BaseException, /) -> object:
        """Settle with an error."""


class WaitEdge(Protocol):
    """A pending ask, seen as an edge in the wait-for graph that deadlock detection searches."""

    target: Cell
    message: object
    # The worker of *target* that is handling the ask, if that actor is a pool or has concurrent
    # handlers. The ask then waits for this worker alone, whether or not the others are free.
    worker: Cell | None
    # A cache for deadlock detection: the actor at the end of this chain of asks, and the counter
    # `system.settled_ask_count` when we found that actor. The cache is valid only while the counter
    # is unchanged.
    end: tuple[Cell, int] | None


class Wait(Pause):
    """A lightweight future that only actor handlers can wait on.

    It also records which actor the handler is waiting for, as the `WaitEdge` protocol requires.
    """

    __slots__ = ("end", "error", "message", "on_done", "target", "timer", "value", "worker")

    def __init__(self, target: Cell | None, message: object) -> None:
        self.cell: Waiter | None = None
        self.target: Cell | None = target
        self.worker: Cell | None = None
        self.message: object = message
        self.timer: TimerHandle | None = None
        self.end: tuple[Cell, int] | None = None
        self.on_done: Callable[[object], object] | None = None  # set by the simulator
        self.value: object = None
        self.error: BaseException | None = None
        self.finished: bool = False

    def done(self) -> bool:
        return self.finished

    def set_result(self, value: object) -> None:
        self.value = value
        self._finish()

    def set_exception(self, error: BaseException) -> None:
        self.error = error
        self._finish()

    def _finish(self) -> None:
        self.finished = True
        if self.on_done is not None:
            self.on_done(self)
        if self.target is not None:
            self.target.system.settled_ask_count += 1
        if self.timer is not None:
            self.timer.cancel()
        if self.cell is not None:
            self.cell.resume()

    @override
    def cancel(self, msg: object = None) -> bool:
        """Settle by raising CancelledError in the waiting handler."""
        if self.finished:
            return False
        self.set_exception(cancelled_error(msg))
        if self.target is not None:
            self.target.system.world.on_ask_cancelled(self.target)
        return True

    def edge(self) -> WaitEdge | None:
        """Return `self` if this is a pending ask without a timeout, for deadlock detection."""
        if self.target is None or self.timer is not None or self.finished:
            return None
        return cast("WaitEdge", self)

    def describe(self) -> str:
        """Describe what the handler is waiting for."""
        if self.target is None:
            return str(self.message)
        return f"{self.target.full_path} ({subject(self.message)})"


class ProgramWait(Wait):
    """Lets a handler wait for a program to finish."""

    __slots__ = ("cancel_message", "fiber")

    def __init__(self, fiber: Fiber[Sender]) -> None:
        super().__init__(None, "a program")
        self.cancel_message: object = None
        self.fiber: Fiber[Sender] = fiber
        fiber.on_end = self.set_result

    @override
    def cancel(self, msg: object = None) -> bool:
        """Interrupt the program; the wait ends when its finalizers have run."""
        if self.finished:
            return False
        self.cancel_message = msg
        self.fiber.interrupt()
        return True

    @override
    def edge(self) -> WaitEdge | None:
        """Return the ask that the program waits for."""
        # Only waits for an actor have an `edge` method, and the fiber may be waiting for something
        # else.
        get_edge: Callable[[], WaitEdge | None] | None = getattr(self.fiber.pending, "edge", None)
        return None if get_edge is None else get_edge()

    @override
    def describe(self) -> str:
        """Describe what the program is waiting for."""
        pending = self.fiber.pending
        return "a program that is ready to continue" if pending is None else pending.describe()


@coroutine
def wait_for(wait: Wait) -> Generator[Wait, None, Any]:
    """Wait in a handler's coroutine until *wait* is settled: return its value, or raise."""
    while not wait.finished:
        yield wait
    if wait.error is not None:
        try:
            raise wait.error
        finally:
            wait.error = None  # breaks the cycle of exception, traceback and frame
    return wait.value


@coroutine
def wait_for_program(wait: ProgramWait) -> Generator[Wait, None, Any]:
    """Wait in a handler's coroutine until a program has ended, and return its outcome."""
    if not wait.finished:
        yield wait
    while not wait.finished:  # `ActorCell.cancel` has resumed us, so that we enter the shield
        with AnyioShield():
            yield wait
    if wait.cancel_message is not None and type(wait.value) is Interrupted:
        raise cancelled_error(wait.cancel_message)
    return wait.value


async def outcome(reply: Reply) -> Any:
    """Await a reply object that was created by `new_reply`."""
    if isinstance(reply, Wait):
        return await wait_for(reply)
    # For a coroutine, `new_reply` returns either a `Wait` or a future, so the cast is safe.
    return await cast("Future[object]", reply)


class FiberWait:
    """The reply object for an ask made by a program. Settling it resumes the program's fiber."""

    __slots__ = ("end", "fiber", "message", "on_done", "target", "timer", "worker")

    def __init__(self, fiber: Fiber[Sender], target: Cell, message: object) -> None:
        self.fiber: Fiber[Sender] | None = fiber
        self.target: Cell = target
        self.worker: Cell | None = None
        self.message: object = message
        self.timer: TimerHandle | None = None
        self.end: tuple[Cell, int] | None = None
        self.on_done: Callable[[object], object] | None = None  # set by the simulator

    def done(self) -> bool:
        """Return whether the reply is settled or the sender has stopped waiting."""
        return self.fiber is None

    def _take(self) -> Fiber[Sender] | None:
        """End the wait and return the waiting fiber, or None if the wait had already ended."""
        fiber = self.fiber
        self.fiber = None
        if self.on_done is not None:
            self.on_done(self)
        self.target.system.settled_ask_count += 1
        if self.timer is not None:
            self.timer.cancel()
        return fiber

    def set_result(self, value: object) -> None:
        fiber = self._take()
        if fiber is not None:
            fiber.resume(value)

    def set_exception(self, error: BaseException) -> None:
        fiber = self._take()
        if fiber is not None:
            fiber.resume_failed(error)

    def handler_failed(self, error: BaseException) -> None:
        """Fail the asking program with the exception that the handler raised."""
        fiber = self._take()
        if fiber is not None:
            fiber.resume_failed(as_failure(self.target, self.message, error))

    def cancel(self, msg: object = None) -> bool:
        """Stop waiting, as `Future.cancel` does; return whether it was still waiting."""
        if self.fiber is None:
            return False
        return self._cancel_wait()

    def _cancel_wait(self) -> bool:
        """Cancel the ask, because the asking program no longer wants the reply."""
        self._take()
        self.target.system.world.on_ask_cancelled(self.target)
        return True

    @property
    def has_result(self) -> bool:
        """Whether the handler has ended in a thread. See `EndingWait`."""
        return returned_thread(self, self.target) is not None

    def after_end(self, callback: Callable[[], object]) -> None:
        turn = returned_thread(self, self.target)
        if turn is None:
            when_settled(self, callback)
        else:
            turn.after_end(callback)

    def edge(self) -> WaitEdge | None:
        """Return `self` if this is a pending ask without a timeout, for deadlock detection."""
        if self.timer is not None or self.fiber is None:
            return None
        return self

    def describe(self) -> str:
        """Describe what the program is waiting for."""
        return f"{self.target.full_path} ({subject(self.message)})"


class RoomWait(FiberWait):
    """Lets a program wait for room in a full mailbox.

    If the receiver stops first, the program gets the error as a defect (an unexpected exception).
    """

    @override
    def set_exception(self, error: BaseException) -> None:
        fiber = self._take()
        if fiber is not None:
            fiber.resume_died(error)


class LifecycleWait(FiberWait):
    """Lets a program wait for an actor to start or stop.

    If a hook raises, the program gets the error as a defect (an unexpected exception).
    """

    @override
    def handler_failed(self, error: BaseException) -> None:
        fiber = self._take()
        if fiber is not None:
            fiber.resume_died(error)


type Waiting = Wait | FiberWait | Future[Any]
"""The reply object of a handler, of a program, or of a task outside of actors."""


def subject(about: object) -> str:
    """Return a short label for what is being waited for.

    *about* is a `WaitReason`, which is already a label, or a message, whose class name we use.
    """
    return about if isinstance(about, WaitReason) else type(about).__name__


def redirect(reply: Reply, target: Cell) -> None:
    """Record that an ask was passed on to the actor *target*, which will now settle *reply*."""
    if isinstance(reply, Wait | FiberWait):
        reply.target = target
        reply.end = None
        return
    # A plain future has no `redirect` method, because it does not record which actor will reply.
    redirect_itself = getattr(reply, "redirect", None)
    if redirect_itself is not None:
        redirect_itself(target)


def note_worker(reply: Reply, worker: Cell, *, is_handling: bool = True) -> None:
    """Record for deadlock detection that *worker* has taken an ask, or has put it aside."""
    asked: Any = getattr(reply, "asked", reply)  # the simulator wraps the sender's reply object
    # A thread may wait for a future, so a future gets the attribute too.
    if isinstance(asked, (Wait, FiberWait, Future)):
        cast("WaitEdge", asked).worker = worker if is_handling else None
        worker.system.settled_ask_count += 1  # the cached ends of chains are out of date


def returned_thread(reply: Reply, target: Cell) -> ThreadTurn | None:
    """Return the turn in whose thread the handler of an ask has ended, unless the loop knows it."""
    cell: Cell = getattr(reply, "worker", None) or target
    extras = cell.extras_if_made
    turn = None if extras is None else extras.thread_turn
    return turn if turn is not None and turn.has_returned_for(reply) else None


def settle(reply: Reply | None, value: object = None) -> None:
    """Settle *reply* with a value, if somebody still waits for it."""
    if reply is not None and not reply.done():
        reply.set_result(value)


def reject(reply: Reply | None, error: BaseException) -> None:
    """Settle *reply* with *error*, if somebody is still waiting for it."""
    if reply is not None and not reply.done():
        reply.set_exception(error)


def handler_failed(reply: Reply, error: BaseException) -> None:
    """Settle *reply* with a handler's exception, if somebody is still waiting for it."""
    if not reply.done():
        # Some reply objects treat a handler's exception specially. A future has only
        # `set_exception`.
        fail = getattr(reply, "handler_failed", reply.set_exception)
        fail(error)


def handler_ended(cell: Cell, message: object, reply: Reply | None, why: str) -> None:
    """Fail a pending *reply* with `ActorStopped`, because its handler was stopped midway.

    A tell has no sender who would notice that, so we log the tells that a shutdown cuts off.
    """
    system = cell.system
    if reply is not None and not reply.done():
        reply.set_exception(ActorStopped(cell.full_path, message, why, delivered=True))
    # A simulated run that has ended names its waiting handlers in its own report.
    is_logged = system.closing and (system.out_of_time or not system.world.is_simulated)
    if reply is None and is_logged and cell.killed is not None:
        text = "%s: the shutdown has cancelled the handler of %s"
        system.log.warning(text, cell.full_path, brief_outline(message))


def _never() -> bool:
    return False


def _ignore(_error: BaseException) -> None:
    """Do nothing: no sender waits for the reply."""


@final
@dataclass(eq=False, repr=False, slots=True)
class Callback:
    """A reply object that calls a function when it is settled, instead of waking a sender."""

    set_result: Callable[[Any], object]
    done: Callable[[], bool] = _never  # returns True once the result is no longer wanted
    set_exception: Callable[[BaseException], object] = _ignore


@final
@dataclass(eq=False, repr=False, slots=True)
class EndCallback:
    """Calls a function when an actor stops, to emulate `asyncio.Task.add_done_callback`."""

    cell: Cell
    function: Callable[[Any], object]
    context: Context | None

    def done(self) -> bool:
        return False

    def set_result(self, _result: object) -> None:
        """Schedule the callback with `call_soon`, as an asyncio task does."""
        self.cell.system.loop.call_soon(self.function, self.cell, context=self.context)

    def set_exception(self, _error: BaseException) -> None:
        """Schedule the callback despite the error, as a failed asyncio task would."""
        self.set_result(None)


@dataclass(eq=False, repr=False, slots=True)
class _Cleanup:
    """Adds a done callback to a `Wait` or `FiberWait`, which have no list of callbacks.

    Those classes call `self.timer.cancel()` when they complete. So we install this object as the
    timer. Its `cancel` calls the callback, and then cancels the real timer, if any. As a side
    effect, deadlock detection ignores the wait, because it appears to have a timeout.
    """

    _function: Callable[[], object]
    _timer: TimerHandle | None

    def cancel(self) -> None:
        self._function()
        if self._timer is not None:
            self._timer.cancel()


def when_settled(reply: Reply, function: Callable[[], object]) -> None:
    """Call *function* when *reply* is settled."""
    if isinstance(reply, Wait | FiberWait):
        reply.timer = _Cleanup(function, reply.timer)
    else:
        # Every other kind of reply object that gets here has `add_done_callback`, like a future.
        cast("Future[object]", reply).add_done_callback(lambda _: function())


def new_reply(
    cell: Cell,
    message: object,
    fiber: Fiber[Sender] | None,
    for_program: Callable[[Fiber[Sender], Cell, object], FiberWait] = FiberWait,
    for_handler: Callable[[Cell, object], Wait] = Wait,
) -> Waiting:
    """Create the right kind of reply object for the caller.

    If *fiber* is given, call *for_program* and make the fiber wait. Inside a handler, call
    *for_handler*. In any other task, create a future. *message* may be a `WaitReason`.
    """
    if fiber is not None:
        reply = for_program(fiber, cell, message)
        # Start waiting before the message is sent, because a rejection settles the reply
        # immediately.
        fiber.wait(reply)
        return reply
    system = cell.system
    if system.current_cell() is not None:
        return for_handler(cell, message)
    if system.world.inline or type(message) is WaitReason:
        future: Future[Any] = system.loop.create_future()
        return future
    # This future notifies `system.world` when it is cancelled. The simulator can then try both
    # orders: the cancellation first, or the reply first.
    return system.world.new_reply_future(cell)
