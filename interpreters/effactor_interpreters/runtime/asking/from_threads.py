"""`tell_threadsafe` and `ask_threadsafe`: send from other threads and other event loops."""

from __future__ import annotations

import asyncio
import weakref
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from effactor.errors import ActorStopped
from effactor_interpreters.runtime.asking.ask import ask_nowait
from effactor_interpreters.runtime.asking.asker import ask_seconds

if TYPE_CHECKING:
    from effactor.actors._envelope import SendOptions
    from effactor_interpreters.runtime.state.cell import Cell

_LOOP_CLOSED: Final = "cannot be reached: the event loop of its system is closed"


def tell_from_thread(cell: Cell, message: Any, options: SendOptions | None = None) -> None:
    """Tell a message on any thread; it is on its way when the loop has its next turn.

    Raises:
        ActorStopped: If the system's event loop is closed.
    """
    _on_its_loop(cell, "tell_threadsafe", message, _Telling(cell, message, options))


def ask_from_thread(
    cell: Cell, message: Any, timeout: float | None, options: SendOptions | None = None
) -> Future[Any]:
    """Ask on another thread; the future is one for threads, whose `cancel` gives up.

    Raises:
        ActorStopped: If the system's event loop is closed.
    """
    if asyncio._get_running_loop() is cell.system.loop:  # noqa: SLF001 - None is no error here
        _on_its_loop(cell, "ask_threadsafe", message, lambda: None)  # a simulation may refuse
        raise RuntimeError(
            f"ask_threadsafe: {cell.full_path} runs on this thread, so waiting for the future here "
            "would block its reply; write await ref.ask(...)"
        )
    ask_seconds(cell.system, timeout, "ask_threadsafe")  # what makes no sense is refused here
    asking = _Asking(cell, message, timeout, options)
    asking.promised.add_done_callback(partial(_withdraw, cell, weakref.ref(asking)))
    _on_its_loop(cell, "ask_threadsafe", message, asking)
    return asking.promised


@dataclass(eq=False, repr=False, slots=True)
class _Telling:
    """A tell on its way to the loop's thread."""

    _cell: Cell
    _message: Any
    _options: SendOptions | None
    _begun: bool = False

    def __call__(self) -> None:
        """Tell, on the loop's thread."""
        self._begun = True
        cell = self._cell
        try:
            cell.tell_nowait(self._message, self._options)
        except Exception as error:
            # `tell` has already returned, so only a dead letter can report the error.
            cell.system.dead_letter(self._message, cell.full_path, str(error))

    def __del__(self) -> None:
        """Notice that the loop has closed without calling this."""
        if not self._begun:
            cell = self._cell
            cell.system.dead_letter(self._message, cell.full_path, _LOOP_CLOSED, _LOOP_CLOSED)


@dataclass(
    eq=False,
    repr=False,
)
class _Asking:
    """An ask of another thread; the loop, and then the reply, keep it alive."""

    _cell: Cell
    _message: Any
    _timeout: float | None
    _options: SendOptions | None
    promised: Future[Any] = field(default_factory=Future[Any])
    # Weak, as what `promised` has of this: a thread that waits must keep neither alive.
    reply: weakref.ref[Any] | None = None

    def __call__(self) -> None:
        """Ask, on the loop's thread."""
        if self.promised.cancelled():
            self.promised.set_running_or_notify_cancel()  # for those who wait for several
            return
        try:
            future = ask_nowait(self._cell, self._message, self._timeout, self._options)
        except Exception as error:
            # Otherwise, the caller on the other thread would wait for ever.
            self._fail(error)
            return
        self.reply = weakref.ref(future)
        future.add_done_callback(self._replied)
        if self.promised.cancelled():
            future.cancel()  # meanwhile

    def _replied(self, reply: Any) -> None:
        if reply.cancelled():
            self._fail(self._over())
        elif (error := reply.exception()) is not None:
            self._fail(error)
        elif self.promised.set_running_or_notify_cancel():
            self.promised.set_result(reply.result())

    def _fail(self, error: BaseException) -> None:
        if self.promised.set_running_or_notify_cancel():
            self.promised.set_exception(error)

    def _over(self) -> ActorStopped:
        delivered = self.reply is not None
        path = self._cell.full_path
        return ActorStopped(path, self._message, _LOOP_CLOSED, delivered=delivered)

    def __del__(self) -> None:
        """Notice that the loop has closed, and there will be no reply."""
        if not self.promised.done():
            self._fail(self._over())


def _withdraw(cell: Cell, asking: weakref.ref[_Asking], promised: Future[Any]) -> None:
    """Cancel an ask when the sender has cancelled its future, on any thread."""
    if not promised.cancelled():
        return

    def cancel() -> None:
        if (alive := asking()) and alive.reply and (future := alive.reply()):
            future.cancel()

    with suppress(RuntimeError, ActorStopped):  # without a loop there is nothing to give up
        cell.system.world.from_thread("ask_threadsafe", cancel)


def _on_its_loop(cell: Cell, what: str, message: Any, function: Any) -> None:
    try:
        cell.system.world.from_thread(what, function)
    except RuntimeError as error:
        raise ActorStopped(cell.full_path, message, _LOOP_CLOSED) from error
