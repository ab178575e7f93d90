"""`tell_threadsafe` and `ask_threadsafe`: send from other threads and other event loops.

Each message is a callback that the system's loop is asked to call. A loop that closes silently
drops its callbacks, so these objects notice in `__del__` that they were never finished.
"""

from __future__ import annotations

import asyncio
import weakref
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from effactor._internal.arguments import Duration
from effactor.actors._errors import ActorStopped
from effactor_interpreters.runtime.asking.ask import ask_nowait
from effactor_interpreters.runtime.asking.asker import ask_seconds
from effactor_interpreters.runtime.state.held_sends import try_hold
from effactor_interpreters.runtime.turns.current_task import running_loop

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.actors._envelope import SendOptions
    from effactor_interpreters.runtime.state.cell import Cell

_LOOP_CLOSED: Final = "cannot be reached: the event loop of its system is closed"


def tell_from_thread(cell: Cell, message: object, options: SendOptions | None = None) -> None:
    """Send a message from any thread, by scheduling the tell on the system's event loop.

    Raises:
        ActorStopped: If the system's event loop is closed.
    """
    if try_hold(cell, message, options):
        return
    _call_on_actor_loop(cell, "tell_threadsafe", message, _TellFromThread(cell, message, options))


def ask_from_thread(
    cell: Cell, message: object, timeout: Duration | None, options: SendOptions | None = None
) -> Future[Any]:
    """Send an ask from another thread. Cancelling the returned future cancels the ask.

    Raises:
        ActorStopped: If the system's event loop is closed.
    """
    if running_loop() is cell.system.loop:
        # The caller is on the actor's own event loop, which is a mistake. A simulation reports this
        # with its own error when we schedule a call. Schedule a no-op to trigger that error,
        # because we prefer it to the error below.
        _call_on_actor_loop(cell, "ask_threadsafe", message, lambda: None)
        raise RuntimeError(
            f"ask_threadsafe: {cell.full_path} runs on this thread, so waiting for the future here "
            "would block its reply; write await ref.ask(...)"
        )
    # Validate the timeout now, so that any error is raised in the caller's thread.
    ask_seconds(cell.system, timeout, "ask_threadsafe")
    asking = _AskFromThread(cell, message, timeout, options)
    asking.future_for_thread.add_done_callback(
        partial(_forward_cancellation, cell, weakref.ref(asking))
    )
    _call_on_actor_loop(cell, "ask_threadsafe", message, asking)
    return asking.future_for_thread


@dataclass(eq=False, repr=False, slots=True)
class _TellFromThread:
    """An event loop callback that sends a tell on behalf of another thread."""

    _cell: Cell
    _message: object
    _options: SendOptions | None
    _begun: bool = False

    def __call__(self) -> None:
        """Send the message. This runs on the event loop's thread."""
        self._begun = True
        cell = self._cell
        try:
            cell.tell_nowait(self._message, self._options)
        except Exception as error:
            # `tell` has already returned, so only a dead letter can report the error.
            cell.system.dead_letter(self._message, cell.full_path, str(error))

    def __del__(self) -> None:
        """Record a dead letter if the loop closed without running this callback."""
        if not self._begun:
            cell = self._cell
            cell.system.dead_letter(self._message, cell.full_path, _LOOP_CLOSED, _LOOP_CLOSED)


@dataclass(eq=False, repr=False)
class _AskFromThread:
    """An event loop callback that sends an ask on behalf of another thread.

    Only the loop, and later the reply future, hold strong references to this object.
    """

    _cell: Cell
    _message: object
    _timeout: Duration | None
    _options: SendOptions | None
    future_for_thread: Future[Any] = field(default_factory=Future[Any])
    # A weak reference to the reply's future. If the loop closes early, this object must be freed,
    # because its `__del__` wakes the waiting thread. So nothing may keep it alive in that case.
    # `future_for_thread` refers to this object weakly for the same reason.
    reply: weakref.ref[asyncio.Future[object]] | None = None

    def __call__(self) -> None:
        """Send the ask. This runs on the event loop's thread."""
        if self.future_for_thread.cancelled():
            # Confirm the cancellation, which wakes any thread in `concurrent.futures.wait`.
            self.future_for_thread.set_running_or_notify_cancel()
            return
        try:
            future = ask_nowait(self._cell, self._message, self._timeout, self._options)
        except Exception as error:
            # Pass the error to the calling thread, which would otherwise wait forever.
            self._fail(error)
            return
        self.reply = weakref.ref(future)
        future.add_done_callback(self._replied)
        if self.future_for_thread.cancelled():
            future.cancel()  # the other thread cancelled the ask while we were sending it

    def _replied(self, reply: asyncio.Future[object]) -> None:
        if reply.cancelled():
            self._fail(self._loop_closed_error())
            return
        error = reply.exception()
        if error is not None:
            self._fail(error)
        elif self.future_for_thread.set_running_or_notify_cancel():
            self.future_for_thread.set_result(reply.result())

    def _fail(self, error: BaseException) -> None:
        if self.future_for_thread.set_running_or_notify_cancel():
            self.future_for_thread.set_exception(error)

    def _loop_closed_error(self) -> ActorStopped:
        delivered = self.reply is not None
        path = self._cell.full_path
        return ActorStopped(path, self._message, _LOOP_CLOSED, delivered=delivered)

    def __del__(self) -> None:
        """Fail the waiting thread's future if the loop closed before the reply arrived."""
        if not self.future_for_thread.done():
            self._fail(self._loop_closed_error())


def _forward_cancellation(
    cell: Cell, asking: weakref.ref[_AskFromThread], future_for_thread: Future[Any]
) -> None:
    """If the other thread has cancelled its future, cancel the ask on the event loop."""
    if not future_for_thread.cancelled():
        return

    def cancel() -> None:
        ask = asking()
        if ask is None or ask.reply is None:
            return  # The ask has either finished, or will see the cancellation when it starts.
        reply = ask.reply()
        if reply is not None:
            reply.cancel()

    with suppress(RuntimeError, ActorStopped):  # if the loop is closed, there is nothing to cancel
        cell.system.world.from_thread("ask_threadsafe", cancel)


def _call_on_actor_loop(
    cell: Cell, what: str, message: object, function: Callable[[], None]
) -> None:
    try:
        cell.system.world.from_thread(what, function)
    except RuntimeError as error:
        raise ActorStopped(cell.full_path, message, _LOOP_CLOSED) from error
