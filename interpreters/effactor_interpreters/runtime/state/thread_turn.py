"""`ThreadTurn`: one call of a handler or hook in a thread, and its way back to the event loop.

While the thread runs, the actor's turn on the event loop is suspended. So the thread can hand work
to that turn, which does it as an `async def` handler would: with the same sender, the same
envelope, and the same check for deadlocks. The thread blocks until the work is done.

Python cannot cancel a thread. So a cancellation of the handler reaches the thread only while the
thread waits for the turn, or when it next does so. If it never does, the turn raises the
cancellation after the thread's function has returned.

Invariants:

* Work that the thread hands over is done after the messages that it has already sent, because both
  reach the event loop through `World.from_thread`.
* Once the turn is over, the thread no longer waits for it, even if the event loop has closed.

Rejected: a lock around the actor's timers, watches and stash. Each ordinary actor would pay for it.
"""

from asyncio import CancelledError
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import nullcontext, suppress
from contextvars import Context, ContextVar, copy_context
from dataclasses import dataclass
from functools import partial, wraps
from inspect import iscoroutinefunction
from threading import get_ident
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from effactor._internal.anyio_shield import AnyioShield
from effactor._internal.quoting import text_of
from effactor.actors._actor import Actor
from effactor.actors._errors import ActorStopped
from effactor_interpreters.fibers.context.variables import (
    UNSET,
    Carried,
    ThreadVariables,
    using_values,
)
from effactor_interpreters.fibers.diagnosis.exception_notes import note
from effactor_interpreters.runtime.state.replies import Reply, settle
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope


_CURRENT_CALL: Final[ContextVar[ThreadCall | None]] = ContextVar(
    "effactor_thread_turn", default=None
)
"""The call for which the running code works. Only the context of its thread has it."""

SQLITE_IN_WRONG_THREAD: Final = "objects created in a thread"
"""Part of the message of `sqlite3` for a connection that another thread has opened.

We must match the message until this error gets an exception class of its own. It comes from:
https://github.com/python/cpython/blob/v3.14.8/Modules/_sqlite/connection.c
"""

OPEN_IN_ON_STARTED: Final = (
    "This actor has a thread of its own, but its __init__ runs in another thread. Open the "
    "connection in `def on_started`, which runs in the same thread as the handlers."
)


@dataclass(eq=False, repr=False, slots=True)
class ThreadCall:
    """One call of a handler or hook in a thread. The turn of a `ThreadRun` has many."""

    turn: ThreadTurn
    envelope: MessageEnvelope | None


class ThreadRequest(NamedTuple):
    """Work that a thread has handed to its turn."""

    function: Callable[[], Any]
    is_awaited: bool  # whether the result of the function must be awaited
    values: Carried  # the context variables that the thread has set
    answer: Future[Any]


class ThreadTurn:
    """Connects the thread that runs a handler or hook with the actor that waits for it.

    Attributes:
        cell: The actor, or the worker of a pool, or the cell of one overlapping handler.
        envelope: The message that is being handled. None in a hook.
        thread: The id of the thread, while it runs the function. Otherwise None.
        sends_on_their_way: A token for each message of the thread that has yet to reach the loop.
        future: The executor's future. The dispatcher sets it, and `end` removes it.
    """

    future: Future[Any]

    def __init__(self, cell: Cell, envelope: MessageEnvelope | None) -> None:
        self.cell: Cell = cell
        self.envelope: MessageEnvelope | None = envelope
        self.thread: int | None = None
        self.sends_on_their_way: set[object] = set()
        self._initial_variables = copy_context()
        self._of_actor = cell.extras.thread_variables or ThreadVariables()
        cell.extras.thread_variables = self._of_actor
        self._variables = self._of_actor.take()
        self._request: ThreadRequest | None = None  # has reached the loop, and has not begun
        self._answer: Future[Any] | None = None  # what the thread is blocked on
        self._wake_up: Reply | None = None
        self._has_returned = False
        self._is_over = False
        self._after_end: list[Callable[[], object]] = []

    # ------------------------------------------------------------ in the thread

    def run[A](self, function: Callable[..., A], *args: object) -> A:
        """Call the handler or hook."""
        self.thread = get_ident()
        try:
            return self._variables.run(self._run_as_current, function, args)
        except Exception as error:
            if self.cell.extras.own_thread is not None:
                _advise_on_connection(error)
            raise
        finally:
            self.thread = None
            # A web framework cleans up, as after `free_thread`. Otherwise each idle actor would
            # hold a database connection.
            self.cell.system.world.step_hooks().after_thread_call()

    def _run_as_current[A](self, function: Callable[..., A], args: tuple[object, ...]) -> A:
        token = _CURRENT_CALL.set(ThreadCall(self, self.envelope))
        try:
            return function(*args)
        finally:
            _CURRENT_CALL.reset(token)

    def call[A](self, function: Callable[[], A]) -> A:
        """Let the actor call *function* on the event loop, and block until it has."""
        result: A = self._hand_over(function, is_awaited=False)
        return result

    def wait_for[A](self, function: Callable[[], Awaitable[A]]) -> A:
        """Let the actor await the result of *function*, and block until it has.

        Raises:
            CancelledError: If the handler is cancelled, or was cancelled since its last wait.
        """
        result: A = self._hand_over(function, is_awaited=True)
        return result

    def _hand_over(self, function: Callable[[], Any], *, is_awaited: bool) -> Any:
        answer = Future[Any]()
        # `end` sets `_is_over` and then reads `_answer`. With the opposite order here, at least one
        # of the two threads sees what the other has done.
        self._answer = answer
        if self._is_over:
            raise self._too_late()
        request = ThreadRequest(function, is_awaited, self._changes_in(copy_context()), answer)
        self.cell.system.world.from_thread("block_on", partial(self._on_request, request))
        return answer.result()

    def _changes_in(self, variables: Context) -> Carried:
        return {
            variable: value
            for variable, value in variables.items()
            if variable is not _CURRENT_CALL
            and self._initial_variables.get(variable, UNSET) is not value
        }

    def _on_future_done(self, _future: Future[Any]) -> None:
        with suppress(RuntimeError):  # the loop is closed, so no actor waits any more
            self.cell.system.loop.call_soon_threadsafe(self._on_return)

    # ------------------------------------------------------------ on the event loop

    def _on_request(self, request: ThreadRequest) -> None:
        self._request = request
        settle(self._wake_up)

    def _on_return(self) -> None:
        self._has_returned = True
        settle(self._wake_up)

    @coroutine
    def serve(self) -> Steps[None]:
        """Do the work that the thread hands over, until its function has returned.

        This suspends at least once, also if the thread is quick. That matches the simulator.

        Raises:
            CancelledError: If a cancellation has not reached the thread. We raise it before the
                function has returned only if the function has not begun, or if the deadline of
                the shutdown has passed.
        """
        system = self.cell.system
        cancellation: CancelledError | None = None
        self.future.add_done_callback(self._on_future_done)
        while not self._has_returned:
            request = self._request
            self._request = None
            if request is None:
                wake_up = system.loop.create_future()
                self._wake_up = wake_up
                try:
                    with nullcontext() if cancellation is None else AnyioShield():
                        yield from wake_up
                except CancelledError as error:
                    self._on_cancelled()
                    if self.future.cancel() or system.out_of_time:
                        raise
                    cancellation = error
            elif request.is_awaited and cancellation is not None:
                request.answer.set_exception(cancellation)
                cancellation = None
            else:
                yield from self._perform(request).__await__()
        if cancellation is not None:
            raise cancellation

    def _on_cancelled(self) -> None:
        """React to a cancellation that has yet to reach the thread."""

    async def _perform(self, request: ThreadRequest) -> None:
        """Do the work of *request*. Its result or its exception goes to the thread."""
        try:
            result = await self._do(request)
        except GeneratorExit:
            raise  # the runtime is closing the handler, and `end` will wake the thread
        except BaseException as error:
            request.answer.set_exception(error)
        else:
            request.answer.set_result(result)

    async def _do(self, request: ThreadRequest) -> object:
        with using_values(request.values):
            result = request.function()
            return await result if request.is_awaited else result

    def keep_variables(self) -> None:
        """Give the actor the context variables that the finished thread has set."""
        self._of_actor.give_back(self._variables, self._initial_variables)

    def has_returned_for(self, reply: Reply) -> bool:
        """Return whether the handler that will settle *reply* has ended in its thread."""
        driver = self.cell.driver
        is_in_envelope = self.envelope is not None and self.envelope.reply is reply
        is_handled = is_in_envelope or (driver is not None and driver.reply is reply)
        return is_handled and self.future.done()

    def after_end(self, callback: Callable[[], object]) -> None:
        """Call *callback* after the step in which the actor gets the handler's outcome."""
        self._after_end.append(callback)

    def end(self) -> None:
        """Refuse further work, and wake the thread if it still waits."""
        self._is_over = True
        del self.future  # its callback refers to us, and that cycle would keep the message alive
        answer = self._answer
        if answer is not None and not answer.done():
            answer.set_exception(self._too_late())
        for callback in self._after_end:
            self.cell.system.loop.call_soon(callback)

    def _too_late(self) -> ActorStopped:
        reason = "has stopped without waiting for this thread, which can no longer act for it"
        return ActorStopped(self.cell.full_path, None, reason)


def _advise_on_connection(error: Exception) -> None:
    if SQLITE_IN_WRONG_THREAD in text_of(error):
        note(error, OPEN_IN_ON_STARTED)


def inherited_call() -> ThreadCall | None:
    """Return the call of this thread, or of the thread whose context variables it has copied."""
    return _CURRENT_CALL.get()


def inherited_turn() -> ThreadTurn | None:
    """Return the turn of `inherited_call`."""
    call = _CURRENT_CALL.get()
    return None if call is None else call.turn


def turn_of_thread() -> ThreadTurn | None:
    """Return the turn whose handler or hook this very thread is running, or None."""
    call = _CURRENT_CALL.get()
    if call is None or (turn := call.turn).thread != get_ident():
        return None
    # A user's executor may run its functions immediately, on the event loop.
    return None if turn.cell.system.world.is_on_loop() else turn


def context_outside_of_turn() -> Context | None:
    """Return the context for a callback that a handler's thread passes to the event loop.

    Return None if the current context will do, because it belongs to no turn.
    """
    if _CURRENT_CALL.get() is None:
        return None
    context = copy_context()
    context.run(_CURRENT_CALL.set, None)
    return context


def also_in_threads[**P, A](function: Callable[P, A]) -> Callable[P, A]:
    """Let a handler or hook in a thread call a *function* that must run on the event loop."""

    @wraps(function)
    def from_anywhere(*args: P.args, **kwargs: P.kwargs) -> A:
        turn = turn_of_thread()
        if turn is None:
            return function(*args, **kwargs)
        return turn.call(partial(function, *args, **kwargs))

    return from_anywhere


def is_def_hook(hook: object, name: str) -> bool:
    """Return whether an actor has written its hook called *name* as a `def`, which may block."""
    is_default = getattr(hook, "__func__", None) is getattr(Actor, name)
    return not is_default and not iscoroutinefunction(hook)
