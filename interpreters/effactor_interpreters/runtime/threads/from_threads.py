"""`tell_threadsafe` and `ask_threadsafe`: send from other threads and other event loops.

Each message is a callback that the system's loop is asked to call. A loop that closes silently
drops its callbacks, so these objects notice in `__del__` that they were never finished.

A simple message to an actor whose thread is in a `ThreadRun` needs no callback: the sender appends
it to that run. It must not overtake one that is still on its way through the loop, so the mailbox
counts those.

If the sender is a handler in a thread, the message is sent in the name of its actor.

A tell to a mailbox that blocks its senders waits only if that mailbox seems to be full. A thread
must not need the event loop for each tell, because the loop may be waiting for that thread. If
another sender takes the room first, the message waits for room, and its thread does not.

A virtual actor may start or stop while a message is on its way, so only the callback looks up its
cell: see `VirtualReceiver`.
"""

import asyncio
import weakref
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from threading import get_ident
from typing import Any, Final, cast, final

from effactor._internal.arguments import Duration
from effactor._internal.quoting import error_text
from effactor._steps.scopes import get_current_scope
from effactor._steps.work import unstored_work
from effactor.actors._envelope import MessageKind, SendOptions
from effactor.actors._errors import ActorStopped, MailboxFull
from effactor_interpreters.runtime.asking.ask import ask_nowait
from effactor_interpreters.runtime.asking.asker import ask_seconds
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.closed_mailbox import why_stopped
from effactor_interpreters.runtime.state.dead_letters import NOBODY, UNDELIVERED
from effactor_interpreters.runtime.state.envelope import (
    ACTS_FOR,
    MessageEnvelope,
    attributed_to_message,
)
from effactor_interpreters.runtime.state.held_sends import HELD_SENDS, held_sends, try_hold
from effactor_interpreters.runtime.state.loop_checks import check_not_forked
from effactor_interpreters.runtime.state.mailbox import MessageQueue
from effactor_interpreters.runtime.state.replies import outcome
from effactor_interpreters.runtime.state.runs import acting_as
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.thread_run import could_be_in_run
from effactor_interpreters.runtime.state.thread_turn import ThreadTurn, turn_of_thread
from effactor_interpreters.runtime.threads.awaited_threads import (
    job_of_this_thread,
    watch_for_cycle,
)
from effactor_interpreters.runtime.threads.thread_futures import (
    DirectReply,
    FutureForThread,
    wait_for_reply,
)
from effactor_interpreters.runtime.turns.current_task import running_loop

_LOOP_CLOSED: Final = "cannot be reached: the event loop of its system is closed"

_LONG_WAIT: Final = 10.0  # after this many seconds, the log names a thread that waits for room


def tell_from_thread(cell: Cell, message: object, options: SendOptions | None = None) -> None:
    """Send a message from any thread, by scheduling the tell on the system's event loop.

    Raises:
        ActorStopped: If the system's event loop is closed, or the actor stops while we wait.
        MailboxFull: If we would have to wait for room on the thread of that event loop.
        Deadlock: If the receiver waits for the calling thread.
    """
    if options is None and _try_append(cell, message, "tell"):
        return
    system = cell.system
    check_not_forked(system, "tell_threadsafe")
    if try_hold(cell, message, options):
        return
    if system.is_closed and not system.loop.is_closed():
        # Record the dead letter here. If the process exits, the event loop may never run again.
        system.dead_letter(message, cell.full_path, why_stopped(cell), NOBODY)
        return
    queue = cell.queue
    capacity = None if queue is None else queue.blocking_capacity
    if queue is None or capacity is None or system.loop.is_closed():
        _call_on_actor_loop(
            cell, "tell_threadsafe", message, _TellFromThread(cell, message, options)
        )
    elif len(queue.on_their_way) + queue.waiting < capacity:
        _tell_to_blocking_mailbox(cell, queue.on_their_way, message, options, None)
    elif system.world.is_on_loop():
        raise _full_on_loop(cell, message, capacity)
    else:
        _wait_until_accepted(cell, queue.on_their_way, message, options)


@final
@dataclass(eq=False, repr=False, slots=True)
class VirtualReceiver:
    """Stands for a virtual actor in any thread, whether or not the actor is in memory.

    Attributes:
        running: Returns the cell that gets a message, and starts it if necessary. Only the event
            loop may call it.
        has_mailbox: Whether the class declares a mailbox, which may block its senders.
    """

    system: System
    path: str
    running: Callable[[object], Cell]
    has_mailbox: bool
    queue: None = None  # a virtual actor has no run to which a thread could append

    @property
    def full_path(self) -> str:
        return f"/{self.system.name}{self.path}"

    def send(self, message: object, options: SendOptions | None, fiber: None) -> Any:
        """Like `Cell.send`, and likewise only for the event loop."""
        return self.running(message).send(message, options, fiber)

    def tell_threadsafe(self, message: object, options: SendOptions | None = None) -> None:
        """Like `tell_from_thread`, but also wait if only the event loop knows whether we must."""
        system = self.system
        check_not_forked(system, "tell_threadsafe")
        if system.is_closed and not system.loop.is_closed():
            system.dead_letter(message, self.full_path, system.shutdown_phrase, NOBODY)
            return
        is_on_loop = system.world.is_on_loop()
        is_held = held_sends(system) is not None
        if is_held and is_on_loop:
            self.send(message, options, None)
            return
        cell = system.cells.get(self.path)
        queue = None if cell is None else cell.queue
        on_their_way = set[object]() if queue is None else queue.on_their_way
        if queue is None:
            must_wait = self.has_mailbox and not is_on_loop and not system.closing
        else:
            capacity = queue.blocking_capacity
            must_wait = capacity is not None and len(on_their_way) + queue.waiting >= capacity
            if capacity is not None and must_wait and is_on_loop and not system.loop.is_closed():
                raise _full_on_loop(queue.cell, message, capacity)
        # If a held message cannot be stored, its sender must get the error before it commits.
        if must_wait or is_held:
            _wait_until_accepted(self, on_their_way, message, options)
        else:
            _tell_to_blocking_mailbox(self, on_their_way, message, options, None)

    def ask_threadsafe(
        self, message: object, timeout: Duration | None, options: SendOptions | None = None
    ) -> Future[Any]:
        return ask_from_thread(self, message, timeout, options)


type _Receiver = Cell | VirtualReceiver


def try_ask_directly(cell: _Receiver, message: object) -> DirectReply | None:
    """Append an ask without a timeout to the actor's run. Return None if nothing was sent."""
    appended = _try_append(cell, message, "ask")
    return None if isinstance(appended, bool) else appended


def _try_append(cell: _Receiver, message: object, kind: MessageKind) -> DirectReply | bool:
    """Append a message to the actor's run. Return False if it needs the event loop.

    Otherwise return the future of an ask, or True for a tell.
    """
    queue = cell.queue
    if queue is None or (run := queue.run) is None or queue.on_their_way:
        return False
    cell = queue.cell
    system = cell.system
    if system.traced or system.closing or system.is_forked:
        return False
    if get_ident() == system.thread or system.loop.is_closed():
        return False
    # In these cases the sender's work may hold the message back, or give it an id or a cause. See
    # `try_hold` and `new_envelope`.
    if get_current_scope() is not None or unstored_work.get() is not None:
        return False
    if system.inheritable_state_count or ACTS_FOR.get() is not None or HELD_SENDS.get() is not None:
        return False
    envelope = MessageEnvelope(cell, message, kind, None, None, None)
    reply = envelope.reply = DirectReply(cell, message) if kind == "ask" else None
    turn = turn_of_thread()
    if turn is not None and turn.cell.system is system:
        envelope.attribute_to(turn.cell, turn.envelope)
    return envelope.is_simple and run.try_append(envelope) and (reply or True)


def _full_on_loop(cell: Cell, message: object, capacity: int) -> MailboxFull:
    error = MailboxFull(cell.full_path, message, capacity)
    error.add_note(
        "tell_threadsafe cannot wait for room on the thread of the actor's event loop; write "
        "await ref.tell(...)"
    )
    return error


def _wait_until_accepted(
    cell: _Receiver, on_their_way: set[object], message: object, options: SendOptions | None
) -> None:
    """Block the calling thread until the mailbox has taken the message."""
    turn = turn_of_thread()
    if turn is not None and turn.cell.system is cell.system:
        turn.wait_for(partial(_tell_as_actor, cell, message, options))
    else:
        accepted = Future[None]()
        _tell_to_blocking_mailbox(cell, on_their_way, message, options, accepted)
        accepted.result()


async def _tell_as_actor(cell: _Receiver, message: object, options: SendOptions | None) -> None:
    room = cell.send(message, options, None)
    if room is not None:
        await outcome(room)


def _tell_to_blocking_mailbox(
    cell: _Receiver,
    on_their_way: set[object],
    message: object,
    options: SendOptions | None,
    accepted: Future[None] | None,
) -> None:
    token = object()
    on_their_way.add(token)
    try:
        job = None if accepted is None else job_of_this_thread()
        telling = _BlockingTellFromThread(
            cell, message, options, on_their_way, token, accepted, job
        )
        _call_on_actor_loop(cell, "tell_threadsafe", message, telling)
    except BaseException:
        on_their_way.discard(token)
        raise


def _log_if_long(cell: Cell, room: asyncio.Future[None]) -> None:
    """Log a long wait for *room*. It may be a deadlock that `watch_for_cycle` cannot see."""
    system = cell.system
    if system.world.is_simulated:
        return  # a simulation reports by itself that nothing can run
    text = (
        "%s: tell_threadsafe has waited %g s for room in its mailbox; if its handler waits for "
        "that thread, neither can continue, so let the thread return its results instead"
    )
    timer = system.loop.call_later(_LONG_WAIT, system.log.warning, text, cell.full_path, _LONG_WAIT)
    room.add_done_callback(lambda _: timer.cancel())


def ask_from_thread(
    cell: _Receiver, message: object, timeout: Duration | None, options: SendOptions | None = None
) -> Future[Any]:
    """Send an ask from another thread. Cancelling the returned future cancels the ask.

    Raises:
        ActorStopped: If the system's event loop is closed.
    """
    check_not_forked(cell.system, "ask_threadsafe")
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
    seconds = ask_seconds(cell.system, timeout, "ask_threadsafe")
    if seconds is None and options is None:  # only the event loop has timers
        reply = try_ask_directly(cell, message)
        if reply is not None:
            return reply
    asking = _AskFromThread(cell, message, timeout, options)
    if seconds is None:
        asking.future_for_thread.wait_on_loop = partial(_wait_as, weakref.ref(asking))
    asking.future_for_thread.add_done_callback(
        partial(_forward_cancellation, cell, weakref.ref(asking))
    )
    _call_on_actor_loop(cell, "ask_threadsafe", message, asking)
    return asking.future_for_thread


async def _wait_as(asking: weakref.ref[_AskFromThread], asker: Cell) -> None:
    ask = asking()
    if ask is not None:
        await ask.wait_as(asker)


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


@dataclass(eq=False, repr=False, slots=True)
class _BlockingTellFromThread:
    """An event loop callback that sends a tell to a mailbox whose senders may wait for room.

    Only the loop, and later the future for the room, refer to this object.
    """

    _cell: _Receiver
    _message: object
    _options: SendOptions | None
    _on_their_way: set[object]  # that of the `MessageQueue`
    _token: object  # stands for this message in that set
    _accepted: Future[None] | None  # what the thread waits for, if it does
    _job: Future[Any] | None  # the executor's job that the waiting thread runs, if any
    _has_ended: bool = False

    def __call__(self) -> None:
        """Send the message. This runs on the event loop's thread."""
        cell = self._cell
        try:
            if type(cell) is VirtualReceiver:
                cell = cell.running(self._message)
            room = cell.send(self._message, self._options, None)
        except Exception as error:
            self._end(error)
            return
        finally:
            self._on_their_way.discard(self._token)
        if room is None:
            self._end(None)
        else:
            room.add_done_callback(self._on_room)
            if self._accepted is not None:
                _log_if_long(cell, room)
            if self._job is not None:
                watch_for_cycle(self._job, cell, room)

    def _on_room(self, room: asyncio.Future[None]) -> None:
        self._end(room.exception())

    def _end(self, error: BaseException | None) -> None:
        self._has_ended = True
        cell = self._cell
        if self._accepted is None:
            if error is not None:
                reason = error_text(error)
                cell.system.dead_letter(self._message, cell.full_path, reason, UNDELIVERED)
        elif error is None:
            self._accepted.set_result(None)
        else:
            self._accepted.set_exception(error)

    def __del__(self) -> None:
        """Wake the thread, or record a dead letter, if the loop closed before we were done."""
        if not self._has_ended:
            self._end(ActorStopped(self._cell.full_path, self._message, _LOOP_CLOSED))


@dataclass(eq=False, repr=False)
class _AskFromThread:
    """An event loop callback that sends an ask on behalf of another thread.

    Only the loop, and later the reply future, hold strong references to this object.
    """

    _cell: _Receiver  # once the ask has been sent, the cell that got it
    _message: object
    _timeout: Duration | None
    _options: SendOptions | None
    future_for_thread: FutureForThread = field(default_factory=FutureForThread)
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
        cell = self._cell
        try:
            if type(cell) is VirtualReceiver:
                cell = self._cell = cell.running(self._message)
            future = ask_nowait(cell, self._message, self._timeout, self._options)
        except Exception as error:
            # Pass the error to the calling thread, which would otherwise wait forever.
            self._fail(error)
            return
        self.reply = weakref.ref(future)
        future.add_done_callback(self._replied)
        if self.future_for_thread.cancelled():
            future.cancel()  # the other thread cancelled the ask while we were sending it

    async def wait_as(self, asker: Cell) -> None:
        """Wait for the outcome in a handler of *asker*. This runs on that actor's event loop."""
        reply = None if self.reply is None else self.reply()
        cell = self._cell
        if reply is not None and type(cell) is not VirtualReceiver:
            await wait_for_reply(cell, self._message, reply, asker)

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


def _unwrapped(callback: object) -> object:
    wrapper = cast("partial[None]", callback)
    is_wrapped = type(wrapper) is partial and wrapper.func is _call_as
    return wrapper.args[-1] if is_wrapped else callback


def is_message(callback: object) -> bool:
    """Return whether a callback of the event loop sends a thread's message."""
    kinds = _TellFromThread | _BlockingTellFromThread | _AskFromThread
    return isinstance(_unwrapped(callback), kinds)


def could_skip_loop(callback: object) -> bool:
    """Return whether a callback sends a message that its thread could have appended to a run."""
    send = _unwrapped(callback)
    if not isinstance(send, _TellFromThread | _AskFromThread) or send._options is not None:
        return False
    if isinstance(send, _AskFromThread) and send.future_for_thread.wait_on_loop is None:
        return False  # it has a timeout
    cell = send._cell
    return not isinstance(cell, VirtualReceiver) and could_be_in_run(cell, send._message)


def _forward_cancellation(
    cell: _Receiver, asking: weakref.ref[_AskFromThread], future_for_thread: Future[Any]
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
    # The actor's thread cannot see the cancellation yet, so it must not take the message.
    queue = cell.queue
    if queue is not None and (run := queue.run) is not None:
        run.end_soon()


def _call_on_actor_loop(
    cell: _Receiver, what: str, message: object, function: Callable[[], None]
) -> None:
    token = object()
    turn = turn_of_thread()
    if turn is not None and turn.cell.system is cell.system:
        turn.sends_on_their_way.add(token)
        function = partial(_call_as, turn, token, turn.envelope, function)
    queue = cell.queue
    if queue is not None and queue.has_own_thread:
        queue.on_their_way.add(token)
        function = partial(_arrive, queue, token, function)
    try:
        cell.system.world.from_thread(what, function)
    except RuntimeError as error:
        raise ActorStopped(cell.full_path, message, _LOOP_CLOSED) from error


def _arrive(queue: MessageQueue, token: object, send: Callable[[], None]) -> None:
    try:
        send()
    finally:
        queue.on_their_way.discard(token)


def _call_as(
    turn: ThreadTurn, token: object, cause: MessageEnvelope | None, function: Callable[[], None]
) -> None:
    """Send in the name of a handler. In a `ThreadRun`, its thread may be at a later message."""
    try:
        with acting_as(turn.cell), attributed_to_message(turn.cell, cause):
            function()
    finally:
        turn.sends_on_their_way.discard(token)
