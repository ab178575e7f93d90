"""`ThreadRun`: an actor's own thread handles one message after another, without the event loop.

A trip from the event loop to a thread and back costs many times as much as a small handler. So an
actor that is in demand gives its thread a *run*: one `ThreadTurn` that lasts for many messages.

The thread finishes only the messages about which the runtime has nothing to decide: a `def` handler
gets a simple envelope, and returns a value. It gives that value straight to a waiting thread. At
any other message the run ends. If the handler has already been called, the run *hands back* the
message with its outcome, and both take the way of every other message. So failures, programs, the
stash and stops know nothing of runs. A handler's calls of `self.context` and `block_on` go to the
suspended turn, as always, and the run continues.

At an empty mailbox the thread waits for a moment. Throughout the run, other threads append their
messages themselves, so a busy actor needs no event loop at all.

A message still goes through the event loop if it has options, or if a thread asks with a timeout.
So does each message of an actor that is persistent, virtual or a pool, or that has middleware, a
stop policy or a mailbox with limits. So does each message of a system with tracing, metrics,
listeners for messages, `propagate=` or `slow=`.

Invariants:

* During a run the actor is suspended, so the event loop takes no message.
* While a run is open, the mailbox grows only at its end. Whoever does more calls `close` first.
  Each urgent stop does, so the handler that it meets is handed back. After `close`, no thread
  touches the mailbox.
* A message that has left the mailbox is finished by the thread or handed back, and never both.
* The thread does not take a message in the step of the event loop that has sent it. That step may
  still cancel the message or stop the actor, and in a simulation it always could.
* No thread appends while a thread's earlier message to this actor is on its way through the event
  loop. `from_threads.py` sees to that, and ends the run if a cancellation is on that way.
* If a handler's reply or one of its messages is on its way through the event loop, the thread waits
  for that before it takes the next message or answers a thread. So it passes a handler's callback
  only if that handler has left nothing else to the event loop.
* A sending thread takes no lock. A signal handler could interrupt it, and wait for a shutdown.
* A simulation has no runs. It chooses when each message begins, so it also tries "at once".
  Its `ThreadCallbacks` tries the orders in which a run passes a callback of the event loop.

Rejected:

* Runs in shared threads. One actor could keep the others waiting.
* Runs with middleware, listeners, tracing, limits or an inbox. Each needs the event loop for each
  message, or would have to be written a second time for threads.
* Letting a handler wait for another actor's thread without the event loop. That wait would need a
  second detection of deadlocks, and a stop could not end it at once.
"""

from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from queue import Empty, SimpleQueue
from threading import RLock
from typing import TYPE_CHECKING, Any, Final, final, override

from effactor.actors._message import PLAIN_REPLY_TYPES
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, attributed_to_message
from effactor_interpreters.runtime.state.handler_outcomes import is_work
from effactor_interpreters.runtime.state.replies import Reply, settle
from effactor_interpreters.runtime.state.thread_turn import ThreadRequest, ThreadTurn

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell

LINGER: Final = 0.01
"""For how many seconds a thread waits at an empty mailbox, before it ends its run.

An actor is in demand for as long after its last handler. Rarer messages get no run, because its
end would cost them one more trip to the event loop.
"""


def may_have_run(cell: Cell) -> bool:
    """Return whether the actor has a thread of its own, and nothing needs the event loop."""
    queue = cell.queue
    if queue is None or queue.inbox is not None or cell.extras.own_thread is None:
        return False
    settings = queue.configuration
    system = cell.system
    return not (
        settings.has_limits
        or settings.middlewares
        or settings.persistence is not None
        or settings.activation is not None
        or system.traced
        or system.closing
        # Nobody shuts a private system down, and at its end a waiting thread would count as work.
        or system.is_private
    )


def could_be_in_run(cell: Cell, message: object) -> bool:
    """Return whether a run could handle *message*. The simulator asks this."""
    kind = type(message)
    return may_have_run(cell) and cell.behavior.resolve(kind) and kind in cell.behavior.plain


def handler_in_run(cell: Cell, item: object) -> Callable[..., Any] | None:
    """Return the handler that a run may call for *item*, or None if the event loop must decide."""
    if type(item) is not MessageEnvelope or not item.is_simple or item.key is not None:
        return None
    if item.reply is not None and item.reply.done():
        return None
    if item.limit is not None and item.limit <= cell.system.time():
        return None  # the timer of this ask is due
    message: object = item.message
    kind = type(message)
    behavior = cell.behavior
    return behavior.every.get(kind) if kind in behavior.plain else None


@final
class ThreadRun(ThreadTurn):
    """One run of an actor's thread over the mailbox *items*.

    Attributes:
        envelope: The message that the thread has taken and not finished. After the run, the
            message that it hands back.
        since: When the thread took that message, from `World.clock`.
        appended: The messages of other threads. They follow those in *items*.
    """

    def __init__(self, cell: Cell, items: deque[Any]) -> None:
        super().__init__(cell, None)
        self.since: float = 0.0
        self.appended: deque[MessageEnvelope] = deque()
        self._items = items
        self._world = cell.system.world
        # Guards `_items` and `envelope`. A `__del__` may send a message while its thread has it.
        self._lock = RLock()
        self._is_open = True
        self._has_collected_all = False
        self._held_back: object = None  # the first item from the event loop's current step
        self._to_finish: MessageEnvelope | None = None  # what the event loop has yet to finish
        self._is_asleep = False
        self._wake_ups: SimpleQueue[None] = SimpleQueue()
        if len(items) > 1:
            self._hold_back(items[1])  # an ask may begin the run on its sender's stack

    # ------------------------------------------------------------ in a sender's thread

    def try_append(self, envelope: MessageEnvelope) -> bool:
        """Add a message to the mailbox. Return False if the caller must use the event loop."""
        if not self._is_open:
            return False
        self.appended.append(envelope)
        if self._is_open:  # so `close` has yet to collect the message
            if self._is_asleep:
                self._wake_thread()
            return True
        try:
            self.appended.remove(envelope)
        except ValueError:
            return True  # `close` has collected it
        return False

    def end_soon(self) -> None:
        """End the run, so that the event loop has its turn before the next message begins."""
        self._is_open = False  # the actor's thread or its turn will call `close`
        self._wake_thread()

    def _wake_thread(self) -> None:
        if self._is_asleep:
            self._is_asleep = False
            self._wake_ups.put(None)

    # ------------------------------------------------------------ on the event loop

    def put(self, item: object) -> None:
        """Add an item to the mailbox, behind all that other threads have appended."""
        with self._lock:
            self._collect_appended()
            self._items.append(item)
            if self._held_back is None and self._is_open:
                self._hold_back(item)

    def _hold_back(self, item: object) -> None:
        self._held_back = item
        self.cell.system.loop.call_soon(self._release)

    def _release(self) -> None:
        self._held_back = None
        self._wake_thread()

    def _finish_on_loop(self, envelope: MessageEnvelope, answer: object) -> None:
        _finish(envelope, answer)
        self._to_finish = None
        self._wake_thread()

    @override
    def has_returned_for(self, reply: Reply) -> bool:
        envelope = self._to_finish
        return (envelope is not None and envelope.reply is reply) or super().has_returned_for(reply)

    @override
    def after_end(self, callback: Callable[[], object]) -> None:
        with self._lock:  # the thread has then passed `_finish_on_loop` to the event loop
            if self._to_finish is None:
                super().after_end(callback)
            else:
                self.cell.system.loop.call_soon(callback)

    def close(self) -> None:
        """Let the thread take and finish no further message, and other threads append none."""
        with self._lock:
            self._is_open = False
            self._collect_appended()
            self._has_collected_all = True
        self._wake_thread()

    def _collect_appended(self) -> None:
        if self._has_collected_all:
            return  # the event loop has the mailbox again, and a late sender takes its message back
        while self.appended:
            try:
                self._items.append(self.appended.popleft())
            except IndexError:
                return  # its sender has found the run closed, and has taken the message back

    @override
    def _on_cancelled(self) -> None:
        self.close()

    @override
    async def _do(self, request: ThreadRequest) -> object:
        try:
            with attributed_to_message(self.cell, self.envelope):
                return await super()._do(request)
        finally:
            if self._has_changed_turn():
                self.close()

    def _has_changed_turn(self) -> bool:
        """Return whether work on the event loop has left something that the next handler needs.

        That handler must see a context variable that was set, and must not get a cancellation.
        """
        driver = self.cell.driver
        if driver is None or driver.must_cancel or driver.cancellations or driver.timeout_blocks:
            return True
        return bool(self._changes_in(copy_context()))

    # ------------------------------------------------------------ in the actor's thread

    def work(self) -> object:
        """Handle messages. The result or exception is that of the message that is handed back."""
        cell = self.cell
        system = cell.system
        items = self._items
        while True:
            handler = None
            with self._lock:
                if not self._is_open or system.closing or system.traced:
                    break
                if not items:
                    self._collect_appended()
                if self._may_take_first():
                    handler = handler_in_run(cell, items[0])
                    if handler is None:
                        break
                    items[0].is_being_handled = True
                    self.envelope = items.popleft()
                    self.since = self._world.clock()
            envelope = self.envelope
            if handler is None or envelope is None:
                self._sleep()
                continue
            answer = self.run(handler, cell.actor, envelope.message)
            is_value = type(answer) in PLAIN_REPLY_TYPES or not is_work(answer)
            if not (is_value and self._try_finish(envelope, answer)):
                return answer
            del envelope, answer  # a waiting thread must not keep them alive
        self.close()
        return None

    def _sleep(self) -> None:
        """Wait until there may be a message to take. End the run if none comes."""
        # Senders add their item and then read this flag. With the opposite order here, we see the
        # item or they see the flag.
        self._is_asleep = True
        if self._is_open and not self._has_item():
            try:
                self._wake_ups.get(timeout=LINGER)
            except Empty:
                self.close()
        self._is_asleep = False

    def _has_item(self) -> bool:
        with self._lock:
            self._collect_appended()
            return self._may_take_first()

    def _may_take_first(self) -> bool:
        items = self._items
        return bool(items) and items[0] is not self._held_back and self._to_finish is None

    def _try_finish(self, envelope: MessageEnvelope, answer: object) -> bool:
        """Finish the current message. Return False if it must be handed back."""
        with self._lock:
            has_sent = bool(self.sends_on_their_way)
            is_for_thread = isinstance(envelope.reply, Future)
            if not self._is_open or (is_for_thread and has_sent):
                return False
            self.envelope = None
            if is_for_thread or (envelope.reply is None and not has_sent):
                _finish(envelope, answer)
            else:
                # The event loop finishes the message before it sees the run end.
                self._to_finish = envelope
                finish = partial(self._finish_on_loop, envelope, answer)
                with suppress(RuntimeError):  # the loop is closed, so nobody waits any more
                    self._world.from_thread("a reply", finish)
        return True


def _finish(envelope: MessageEnvelope, answer: object) -> None:
    reply = envelope.reply
    envelope.end_handling()
    if reply is not None:
        settle(reply, answer)
