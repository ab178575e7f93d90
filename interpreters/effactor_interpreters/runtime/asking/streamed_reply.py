"""`StreamedReply`: the buffer between a handler that yields items and their consumer.

The handler spends one credit per item. When it has no credits left, it waits until an item is
taken. So nothing is buffered without a bound. A stream is also the reply object of its ask: it is
settled when the handler returns or raises, but the consumer sees that only after all items.
"""

import asyncio
from asyncio import CancelledError
from collections import deque
from collections.abc import AsyncGenerator, Callable, Coroutine
from functools import partial
from sys import maxsize
from typing import Any, Final, cast, override
from weakref import ref

from effactor.actors._errors import AskCancelled, AskTimeout, Deadlock
from effactor.actors._message import is_declared
from effactor_interpreters.fibers.outcomes import Marker
from effactor_interpreters.runtime.asking.ask import run_inline
from effactor_interpreters.runtime.asking.deadlocks import (
    ExternalConsumer,
    Party,
    fail_with_deadlock,
    find_cycle,
)
from effactor_interpreters.runtime.backlog.stale_asks import start_expiry_timer
from effactor_interpreters.runtime.lifecycle.join import call_when_stopped
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.envelope import ItemSink, MessageEnvelope, item_of
from effactor_interpreters.runtime.state.replies import (
    TAKING,
    Callback,
    Reply,
    Wait,
    WaitEdge,
    outcome,
)
from effactor_interpreters.runtime.turns.turn import IDLE, QUEUED, STOPPED

END: Final = Marker("END")
"""The reply value that marks the end of a generator handler's items."""


async def produce(stream: ItemSink, generator: AsyncGenerator[object]) -> object:
    """Send the items of a handler that is an async generator; return `END`.

    Raises:
        Deadlock: See `StreamedReply.room`.
    """
    stream.generates = True
    try:
        async for item in generator:
            if stream.closed:
                # The consumer has closed the stream. End with a cancellation, which does not count
                # as a failure of the actor.
                raise CancelledError
            stream.push(item)
            if stream.credits <= 0:
                await stream.room()
        return END
    finally:
        # Close the generator now, so that its `finally` blocks run while this message is being
        # handled.
        await generator.aclose()


class _RoomForItemWait(Wait):
    """Lets a handler whose buffer is full wait until the consumer takes an item."""

    def __init__(self, stream: StreamedReply, sender: Cell) -> None:
        consumer = stream.consumer
        if consumer is None:
            super().__init__(None, f"the consumer of the items of {stream.cell.full_path}")
        else:
            # The consumer may not be a `Cell`, but it has every member that `Wait` uses.
            super().__init__(cast("Cell", consumer), TAKING)
        self._stream = stream
        self._sender = sender

    @override
    def edge(self) -> WaitEdge | None:
        """Return this wait's edge in the chain of waits that deadlock detection follows.

        Return None if the stream is closed or has other readers.
        """
        stream = self._stream
        if stream.closed or stream.has_other_consumers(self.target):
            return None
        return super().edge()

    @override
    def cancel(self, msg: object = None) -> bool:
        """Raise `CancelledError` in the waiting handler.

        This wait is not an ask, so there is no message to remove from a mailbox.
        """
        if self.finished:
            return False
        self.set_exception(CancelledError() if msg is None else CancelledError(msg))
        return True

    def deadlock(self) -> Deadlock | None:
        """Return a `Deadlock` error if the consumer is in turn waiting for this handler."""
        consumer = self._stream.consumer
        # A handler that runs under a timeout, such as `asyncio.timeout`, cannot deadlock.
        if self.finished or self.edge() is None or self._sender.has_timeout or consumer is None:
            return None
        return find_cycle(self._sender, consumer, TAKING)

    def fail_if_deadlocked(self) -> None:
        """If the deadlock still exists, break it by failing the handler or its consumer."""
        deadlock = self.deadlock()
        if deadlock is None:
            return
        consumer = self._stream.consumer
        if not isinstance(consumer, ExternalConsumer):
            self.set_exception(deadlock)
        elif consumer.asked is not None and consumer.asked.reply is not None:
            # Fail the consumer's ask rather than the handler, because that ask caused the deadlock.
            fail_with_deadlock(consumer.asked.reply, deadlock)


_FEW_CONSUMERS: Final = 16
"""The largest number of consumers for which looping over all of them is cheap.

Up to this number, a stream wakes every consumer for each item, and removes finished consumers
whenever a new consumer arrives.
"""


def _no_task() -> None:
    """Return None, like a dead weak reference. Used when the consumer's task is unknown."""


class StreamedReply:
    """The state that a streaming handler and its consumer share. Call `send` to start the ask."""

    def __init__(self, envelope: MessageEnvelope, timeout: float | None, ahead: int) -> None:
        self.cell: Cell = envelope.cell
        self.envelope: MessageEnvelope = envelope
        self.timeout: float | None = timeout  # seconds to wait for each item; None for no limit
        self.follows: bool = True  # whether an agent should stream its task's events too
        self.closed: bool = False  # whether the consumer has stopped reading
        # True if the handler streams items. Otherwise its return value is the only item.
        self.generates: bool = False
        self.error: BaseException | None = None  # the error that ended the stream, if any
        self.handler_raised: bool = False  # whether `error` came from the handler
        self.consumer: Party | None = None  # the consumer that most recently asked for an item
        # A weak reference to the latest consumer's task.
        self.latest_task: Callable[[], object] = _no_task
        self._consumers: dict[Party, None] = {}  # all consumers that have taken an item
        # The size of `_consumers` after we last removed finished consumers.
        self._consumers_kept = 0
        self.at_end: list[Callable[[], object]] = []  # callbacks to run once when the stream ends
        self.credits: int = ahead  # how many more items the handler may send before it must wait
        self.items: deque[object] = deque()  # received items that have not been read yet
        self._early: dict[int, object] = {}  # items that arrived out of order, by sequence number
        self._arrived = 0  # how many items have arrived in order
        self.produced: int = 0  # how many items the handler has sent
        self.producers: deque[Wait | asyncio.Future[None]] = deque()  # waiting for buffer space
        self._ended = False  # whether the handler has finished
        self._waiting: deque[Reply] = deque()  # consumers that are waiting for an item
        self._waiting_kept = 0  # the size of `_waiting` after we last removed cancelled waits
        envelope.stream = self
        envelope.is_simple = False

    def send(self) -> None:
        """Send the ask."""
        envelope = self.envelope
        token = envelope.cancellation
        if token is not None:
            self.at_end.append(token.on_cancel(self._token_cancelled))
            # If the token was already cancelled, `on_cancel` has just closed the stream.
            if self.closed:
                return
        sender = envelope.sender_cell
        if isinstance(sender, Cell):
            # Close the stream when the consuming actor stops. The actor cannot always close the
            # stream itself, because a crash skips its `finally` blocks.
            self.at_end.append(call_when_stopped(sender.front, lambda _: self.close(), self.done))
        self.cell.system.world.deliver(self.cell, item_of(envelope, self))
        start_expiry_timer(envelope, self)
        run_inline(self.cell)  # so that the handler's first items are available immediately

    # ------------------------------------------------------------ the future-like interface

    @property
    def has_sent(self) -> bool:
        """Whether the handler has yielded any items."""
        return self.produced > 0

    def done(self) -> bool:
        """Return whether the handler has finished or the consumer has closed the stream."""
        return self._ended or self.closed

    def add_done_callback(self, function: Callable[[Any], object]) -> None:
        """Call *function* when the consumer has closed the stream or read all items."""
        self.at_end.append(partial(function, self))

    def set_result(self, value: object) -> None:
        """End the stream. If the handler does not stream, its return value is the only item."""
        if value is not END and not self.generates:
            self.items.append(value)
        self._settle(None)

    def set_exception(self, error: BaseException) -> None:
        """End the stream with *error*."""
        self._settle(error)

    def handler_failed(self, error: BaseException) -> None:
        """End the stream with the exception that the handler raised."""
        self.handler_raised = True
        if not is_declared(self.envelope.message, error):
            self.at_end.append(partial(self._report_unseen_failure, error))
        self._settle(error)

    def _report_unseen_failure(self, error: BaseException) -> None:
        # If the consumer closed the stream early, it never saw the handler's error, so report the
        # error here. A `Deadlock` has already been raised in the consumer.
        if self.closed and not isinstance(error, Deadlock):
            self.cell.system.world.report_failure(self.cell, self.envelope.message, error)

    def cancel(self, msg: object = None) -> bool:
        return self.close()

    def _settle(self, error: BaseException | None) -> None:
        if self.done():
            return
        self._ended = True
        self.error = error
        # Changing this counter invalidates the deadlock detector's cache.
        self.cell.system.settled_ask_count += 1
        self._wake_consumers()

    def push(self, item: object) -> None:
        """Send an item, even if the buffer is full. Do nothing if the stream is closed."""
        if self.closed:
            return
        number = self.produced
        self.produced = number + 1
        self.credits -= 1
        system = self.cell.system
        if system.world.instant:  # outside of simulations, items cannot be delayed or lost
            self.arrive(number, item)
            return
        source = system.current_cell() or self.cell
        reply_route = system.world.route_reply(
            Callback(partial(self.arrive, number), lambda: self.closed, self.close),
            source,
            "item",
            self.envelope,
        )
        reply_route.set_result(item)

    def produce(self, generator: AsyncGenerator[object]) -> Coroutine[Any, Any, object]:
        """Send the items of a handler that is an async generator; the result is `END`."""
        return produce(self, generator)

    async def room(self) -> None:
        """Wait until another item may be sent, or the stream is closed.

        Raises:
            Deadlock: If the consumer of the items waits for the actor that sends them.
        """
        system = self.cell.system
        while self.credits <= 0 and not self.closed:
            wait = self._new_wait_for_room()
            self.producers.append(wait)
            try:
                await outcome(wait)
            finally:
                # We may have been woken for free buffer space that we will not use, so give the
                # next waiting producer a chance too. Skip that if the event loop is closed, which
                # happens if the system was never shut down.
                if self.producers and not system.loop.is_closed():
                    system.loop.call_soon(self.offer_room)

    def _new_wait_for_room(self) -> Wait | asyncio.Future[None]:
        system = self.cell.system
        sender = system.current_cell()
        # No actor is running, so the item comes from a task that the handler created.
        if sender is None:
            future: asyncio.Future[None] = system.loop.create_future()
            return future
        wait = _RoomForItemWait(self, sender)
        if wait.deadlock() is not None:
            # This looks like a deadlock, but a newly created task may be about to read the next
            # item. Let such tasks run, and then check again.
            system.loop.call_soon(wait.fail_if_deadlocked)
        return wait

    def arrive(self, number: int, item: object) -> None:
        """Buffer an item. Consumers receive the items in the order of their sequence *number*."""
        # The item has arrived in order. Outside of a simulation, this is always the case.
        if number == self._arrived:
            self.items.append(item)
            self._arrived += 1
        else:
            self._early[number] = item
        while self._early and self._arrived in self._early:
            self.items.append(self._early.pop(self._arrived))
            self._arrived += 1
        if self._waiting:
            self._wake_consumers()

    def _wake_consumers(self) -> None:
        """Wake one waiting consumer per buffered item, plus `_FEW_CONSUMERS` more.

        If the stream has ended, wake all consumers.
        """
        wake_ups = len(self._waiting)
        if not self.is_over:
            wake_ups = min(wake_ups, len(self.items) + _FEW_CONSUMERS)
        # The buffer can become empty during this loop. A consumer that is a program takes its item
        # inside `set_result`, whereas an asyncio task takes its item later.
        while wake_ups and self._waiting and (self.items or self.is_over):
            reply = self._waiting.popleft()
            if not reply.done():
                wake_ups -= 1
                reply.set_result(self)

    # ------------------------------------------------------------ called by the consumer

    @property
    def is_over(self) -> bool:
        """Whether no more items will arrive."""
        return self.closed or (self._ended and self._arrived >= self.produced)

    @property
    def has_pending_item(self) -> bool:
        """Whether an item is buffered or in transit, so that waiting for it cannot deadlock."""
        return bool(self.items) or self._arrived < self.produced

    def take(self) -> object:
        """Remove and return the first buffered item, and let the handler send another."""
        item = self.items.popleft()
        self.credits += 1
        if self.producers:
            self.offer_room()
        return item

    def offer_room(self) -> None:
        """Wake the next waiting producer, if the buffer has room."""
        if self.credits > 0:
            self._resume_producer()

    def _resume_producer(self) -> None:
        """Wake the first producer that is waiting for space in the buffer."""
        while self.producers:
            producer = self.producers.popleft()
            if not producer.done():
                producer.set_result(None)
                return

    def remove_buffer_limit(self) -> None:
        """Remove the buffer limit, because the consumer will read only after the handler ends."""
        self.credits = maxsize
        while self.producers:
            self._resume_producer()

    def record_consumer(self, consumer: Party | None, task: object = None) -> None:
        """Record which consumer is about to take an item, for deadlock detection.

        *consumer* is None if it is unknown. *task* is its asyncio task, or None for a program.
        """
        # Use a weak reference. A failed task keeps its traceback, which would keep the stream open.
        self.latest_task = _no_task if task is None else ref(task)
        if consumer is self.consumer:
            return
        self.consumer = consumer
        if consumer is None or consumer in self._consumers:
            return
        # A different task may read each item, so remove finished consumers to keep the dict small.
        if _is_pruning_due(len(self._consumers), self._consumers_kept):
            self._consumers = {other: None for other in self._consumers if _may_still_read(other)}
            self._consumers_kept = len(self._consumers)
        self._consumers[consumer] = None

    def has_other_consumers(self, consumer: Party | None) -> bool:
        """Return whether any consumer other than *consumer* is still running."""
        # Check the newest consumers first, because they are the most likely to be running.
        return any(
            other is not consumer and _may_still_read(other) for other in reversed(self._consumers)
        )

    def interrupted(self, consumer: Party | None) -> None:
        """Handle the cancellation of a waiting consumer.

        Close the stream if no other consumer is left.
        """
        if self.has_other_consumers(consumer):
            # The cancelled consumer may have been woken for an item, so wake another consumer
            # instead.
            self._wake_consumers()
        else:
            reason = "the consumer of the items was cancelled"
            self.close(AskCancelled(self.cell.full_path, self.envelope.message, reason))

    def when_ready(self, reply: Reply) -> None:
        """Complete *reply* when an item arrives or the stream ends."""
        # Remove cancelled waits, which would otherwise pile up while no items arrive.
        if _is_pruning_due(len(self._waiting), self._waiting_kept):
            self._waiting = deque(wait for wait in self._waiting if not wait.done())
            self._waiting_kept = len(self._waiting)
        self._waiting.append(reply)

    def timed_out(self, seconds: float) -> None:
        """Close the stream with `AskTimeout`, because no item arrived within *seconds*."""
        self.close(AskTimeout(self.cell.full_path, self.envelope.message, seconds))

    def _token_cancelled(self) -> None:
        # We need not cancel the handler here. A running handler has its own callback on the token.
        self._leave(self.envelope.cancelled_error())
        self._wake_consumers()

    def close(self, error: BaseException | None = None) -> bool:
        """Close the stream and cancel its handler. Return whether the stream was still open.

        Later reads raise *error* if it is given, and otherwise see the end of the stream.
        """
        if not self._leave(error):
            return False
        if not self._ended and self.envelope.is_being_handled:
            self.envelope.handled_by.cancel()
        self._wake_consumers()  # Wake the consumers only after the handler has been cancelled.
        return True

    def _leave(self, error: BaseException | None) -> bool:
        if self.closed:
            return False
        self.closed = True
        self.error = error
        self.handler_raised = False
        self.items.clear()
        self._early.clear()
        while self.producers:  # unblock any tasks that are waiting to send
            self._resume_producer()
        self.cell.system.settled_ask_count += 1
        # If the handler has not started, the ask is still in a mailbox and should be removed.
        if not self._ended and not self.envelope.is_being_handled:
            self.cell.system.world.on_ask_cancelled(self.cell)
        self.end()
        return True

    def end(self) -> None:
        """Run the `at_end` callbacks, once the stream has been closed or fully read."""
        functions = self.at_end
        self.at_end = []
        for function in functions:
            function()


def _is_pruning_due(consumers: int, kept: int) -> bool:
    """Return whether to scan for finished consumers now.

    *kept* is how many consumers remained after the last scan. With many consumers, we scan only
    once that number has doubled. With few consumers, we always scan.
    """
    return consumers <= _FEW_CONSUMERS or consumers >= 2 * kept


def _may_still_read(consumer: Party) -> bool:
    """Return whether a consumer may still read items. An idle or stopped actor cannot."""
    if isinstance(consumer, ExternalConsumer):
        return consumer.runs
    return consumer.state not in {IDLE, QUEUED, STOPPED}
