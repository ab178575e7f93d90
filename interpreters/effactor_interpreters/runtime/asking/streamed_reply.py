"""`Stream`: the state of one streamed reply, and the handler's end of it.

The handler may be a limited number of items ahead, its credits; then it waits until one is taken.
So nothing is buffered without a bound. A stream is also the reply object of its ask: the handler's
end, or its error, settles it, and counts only when all items have arrived.
"""

from __future__ import annotations

from asyncio import CancelledError
from collections import deque
from functools import partial
from sys import maxsize
from typing import TYPE_CHECKING, Any, Final
from weakref import ref

from typing_extensions import override

from effactor.actors._message import is_declared
from effactor.errors import AskCancelled, AskTimeout, Deadlock
from effactor_interpreters.fibers.outcomes import Marker
from effactor_interpreters.runtime.asking.ask import run_inline
from effactor_interpreters.runtime.asking.deadlocks import Outsider, fail, find_cycle
from effactor_interpreters.runtime.lifecycle.join import call_when_stopped
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, item_of
from effactor_interpreters.runtime.state.replies import TAKING, Callback, Wait, outcome
from effactor_interpreters.runtime.state.system import MAX_DEPTH
from effactor_interpreters.runtime.state.time_to_live import start_expiry_timer
from effactor_interpreters.runtime.turns.turn import QUEUED, STOPPED

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.replies import Link


END: Final[Any] = Marker("END")
"""What a handler replies after the last of its items."""


async def produce(stream: Stream, generator: Any) -> Any:
    """Send the items of a handler that is an async generator; return `END`.

    Raises:
        Deadlock: See `room`.
    """
    stream.generates = True
    try:
        async for item in generator:
            if stream.closed:
                raise CancelledError
            stream.push(item)
            if stream.credits <= 0:
                await stream.room()
        return END
    finally:
        # Now, and not when the garbage is collected: its `finally` belongs to this message.
        await generator.aclose()


async def room(stream: Stream) -> None:
    """Wait until another item may be sent, or the stream has been left.

    Raises:
        Deadlock: If the consumer of the items waits for the actor that sends them.
    """
    system = stream.cell.system
    while stream.credits <= 0 and not stream.closed:
        sender = system.current_cell()
        turn: Any
        if sender is None:  # a task that the handler has made
            turn = system.loop.create_future()
        else:
            turn = _Taking(stream, sender)
            if turn.deadlock() is not None:
                # Perhaps a task was just made that takes the next one.
                system.loop.call_soon(turn.look_again)
        stream.producers.append(turn)
        try:
            await outcome(turn)
        finally:
            # It may have nothing more to send: then the next sender may use the room that is left.
            if stream.producers and not system.loop.is_closed():
                system.loop.call_soon(stream.offer_room)


class _Taking(Wait):
    """What a handler waits for until its items are taken."""

    def __init__(self, stream: Stream, sender: Cell) -> None:
        taker = stream.taker
        about = f"the consumer of the items of {stream.cell.full_path}" if taker is None else TAKING
        super().__init__(taker, about)
        self._stream = stream
        self._sender = sender

    @override
    def link(self) -> Link | None:
        """Return itself, if there is no other consumer, and the stream is not closed."""
        stream = self._stream
        if stream.closed or stream.has_other_takers(self.target):
            return None
        return super().link()

    @override
    def cancel(self, msg: Any = None) -> bool:
        """Settle by raising CancelledError; no message waits at the consumer."""
        if self.finished:
            return False
        self.set_exception(CancelledError() if msg is None else CancelledError(msg))
        return True

    def deadlock(self) -> Deadlock | None:
        """Find the circular wait of the consumer, if there is one."""
        if self.finished or self.link() is None:
            return None
        sender = self._sender
        return None if sender.guarded else find_cycle(sender, self._stream.taker, TAKING)

    def look_again(self) -> None:
        """Let somebody in the circle fail, if it is one still."""
        deadlock = self.deadlock()
        if deadlock is None:
            return
        taker: Any = self._stream.taker
        if not isinstance(taker, Outsider):
            self.set_exception(deadlock)
        elif taker.asked is not None:
            fail(taker.asked.reply, deadlock)  # this actor has done nothing wrong


_FEW_CONSUMERS: Final = 16
"""Up to this many consumers are all woken for an item, and all checked when another one comes."""

_SHALLOW: Final = MAX_DEPTH - 12
"""So many idle drivers are left where asks are not deeply nested."""


def _unknown() -> None:
    """Take the place of a weak reference to a task, where the task is not known."""


class Stream:
    """One stream of replies, for both of its ends. `send` sends its message."""

    def __init__(self, envelope: MessageEnvelope, timeout: float | None, ahead: int) -> None:
        self.cell: Cell = envelope.cell
        self.envelope: MessageEnvelope = envelope
        self.timeout: float | None = timeout  # seconds to wait for each item; None for ever
        self.follows: bool = True  # whether a task's events are wanted, and not its result alone
        self.closed: bool = False  # whether the consumer has left
        self.generates: bool = False  # the handler sends the items, and its reply is none
        self.error: BaseException | None = None  # why it ended, if it did not end well
        self.handler_raised: bool = False  # whether that is what the handler raised
        self.taker: Any = None  # the consumer that took, or waits for, the latest item; or None
        self.latest_task: Callable[[], Any] = _unknown  # returns the task of this consumer
        self._takers: dict[Any, None] = {}  # all consumers that have taken an item
        self._takers_kept = 0  # how many were left after the last search for those that ended
        self.at_end: list[Callable[[], object]] = []  # called once, when all is over
        self.credits: int = ahead  # how many more the handler may send before one is taken
        self.items: deque[Any] = deque()
        self._early: dict[int, Any] = {}  # that overtook another
        self._expected = 0
        self.produced: int = 0  # how many items it has sent
        self.producers: deque[Wait | asyncio.Future[None]] = deque()  # who waits until one is taken
        self._ended = False
        self._waiting: deque[Any] = deque()  # the replies of consumers that wait for an item
        self._waiting_kept = 0  # how many were left after the last search for canceled ones
        envelope.stream, envelope.is_simple = self, False

    def send(self) -> None:
        """Send the ask."""
        envelope = self.envelope
        token = envelope.cancellation
        if token is not None:
            self.at_end.append(token.on_cancel(self._cancelled))
            if self.closed:
                return
        asker: Any = getattr(envelope.sender_cell, "front", None)
        if asker is not None:
            # A consumer that crashes runs no `finally`, so it cannot close the stream.
            self.at_end.append(call_when_stopped(asker, lambda _: self.close(), self.done))
        self.cell.system.world.deliver(self.cell, item_of(envelope, self))
        start_expiry_timer(envelope, self)
        # Within the slice of time the first items are there without a turn of the loop. Streams
        # of streams take 15 levels of recursion each: only the outermost do it.
        if len(self.cell.system.pool) >= _SHALLOW:
            run_inline(self.cell)

    # ------------------------------------------------------------ the reply

    @property
    def has_sent(self) -> bool:
        """Whether its handler has yielded items."""
        return self.produced > 0

    def done(self) -> bool:
        """Tell whether it is settled, or no longer needed."""
        return self._ended or self.closed

    def add_done_callback(self, function: Callable[[Any], object]) -> None:
        """Call *function* when the consumer has left, or has taken all items."""
        self.at_end.append(partial(function, self))

    def set_result(self, value: Any) -> None:
        """Settle with the handler's end; the reply of one that is no generator is an item."""
        if value is not END and not self.generates:
            self.items.append(value)
        self._settle(None)

    def set_exception(self, error: BaseException) -> None:
        """Settle with the reason why nothing comes any more."""
        self._settle(error)

    def handler_failed(self, error: BaseException) -> None:
        """Settle with what the handler raised."""
        self.handler_raised = True
        if not is_declared(self.envelope.message, error):
            self.at_end.append(partial(self._failed_unheard, error))
        self._settle(error)

    def _failed_unheard(self, error: BaseException) -> None:
        # The consumer left before it took the last items, so it did not get the error that follows
        # them. A deadlock is different: the consumer already got this error.
        if self.closed and not isinstance(error, Deadlock):
            self.cell.system.world.report_failure(self.cell, self.envelope.message, error)

    def cancel(self, msg: Any = None) -> bool:
        """Leave the stream."""
        return self.close()

    def _settle(self, error: BaseException | None) -> None:
        if self.done():
            return
        self._ended, self.error = True, error
        self.cell.system.settled += 1
        self._ready()

    def push(self, item: Any) -> None:
        """Send an item, even if there is no room, unless the consumer has left."""
        if self.closed:
            return
        number = self.produced
        self.produced = number + 1
        self.credits -= 1
        system = self.cell.system
        if system.world.instant:  # nothing can happen to it on its way
            self.arrive(number, item)
            return
        source = system.current_cell() or self.cell
        way = system.world.route_reply(
            Callback(partial(self.arrive, number), lambda: self.closed, self.close),
            source,
            "item",
            self.envelope,
        )
        way.set_result(item)

    produce: Any = produce
    room: Any = room

    def arrive(self, number: int, item: Any) -> None:
        """Take an item in, in order."""
        if number == self._expected:  # always so in live runs
            self.items.append(item)
            self._expected += 1
        else:
            self._early[number] = item
        while self._early and self._expected in self._early:
            self.items.append(self._early.pop(self._expected))
            self._expected += 1
        if self._waiting:
            self._ready()

    def _ready(self) -> None:
        """Wake consumers: all if no item will come, else a few more than there are items."""
        wake_ups = len(self._waiting)
        if not self.is_over:
            wake_ups = min(wake_ups, len(self.items) + _FEW_CONSUMERS)
        # A program takes its item as it is woken, and a task only later.
        while wake_ups and self._waiting and (self.items or self.is_over):
            reply = self._waiting.popleft()
            if not reply.done():
                wake_ups -= 1
                reply.set_result(self)

    # ------------------------------------------------------------ the consumer's end

    @property
    def is_over(self) -> bool:
        """Whether no item will come any more."""
        return self.closed or (self._ended and self._expected >= self.produced)

    @property
    def is_coming(self) -> bool:
        """Whether an item is there or on its way: a wait for it ends."""
        return bool(self.items) or self._expected < self.produced

    def take(self) -> Any:
        """Take the item that is there, and let the handler go on."""
        item = self.items.popleft()
        self.credits += 1
        if self.producers:
            self.offer_room()
        return item

    def offer_room(self) -> None:
        """Let the next sender that waits for room go on, if there is room."""
        if self.credits > 0:
            self._let_on()

    def _let_on(self) -> None:
        """Let the first sender that waits for room go on."""
        while self.producers:
            producer = self.producers.popleft()
            if not producer.done():
                producer.set_result(None)
                return

    def unbound(self) -> None:
        """Let all send their items: no items are read until they have ended."""
        self.credits = maxsize
        while self.producers:
            self._let_on()

    def taken_by(self, taker: Any, task: Any = None) -> None:
        """Learn who is about to take an item.

        That is an actor's cell, a run, what stands for a task, or None if it is not known. *task*
        is the task that it runs as; None if it is no coroutine.
        """
        # It must not be kept: it has what it raised, and so the stream.
        self.latest_task = _unknown if task is None else ref(task)
        if taker is not self.taker:
            self.taker = taker
            if taker is not None and taker not in self._takers:
                # Each item may be taken by a task of its own.
                if _is_time_to_search(len(self._takers), self._takers_kept):
                    self._takers = {each: None for each in self._takers if _runs(each)}
                    self._takers_kept = len(self._takers)
                self._takers[taker] = None

    def has_other_takers(self, taker: Any) -> bool:
        """Return whether there is another consumer than *taker*."""
        # The newest are the most likely to run still.
        return any(each is not taker and _runs(each) for each in reversed(self._takers))

    def interrupted(self, taker: Any) -> None:
        """Close the stream if its only consumer, *taker*, was cancelled while it waited."""
        if self.has_other_takers(taker):
            self._ready()  # it may have been woken for an item, which another one must take now
        else:
            reason = "the consumer of the items was cancelled"
            self.close(AskCancelled(self.cell.full_path, self.envelope.message, reason))

    def when_ready(self, reply: Any) -> None:
        """Settle *reply* when there is an item, or none any more."""
        # Those who gave up must not pile up while nothing comes.
        if _is_time_to_search(len(self._waiting), self._waiting_kept):
            self._waiting = deque(each for each in self._waiting if not each.done())
            self._waiting_kept = len(self._waiting)
        self._waiting.append(reply)

    def timed_out(self, seconds: float) -> None:
        """Leave the stream because no item came in so many seconds."""
        self.close(AskTimeout(self.cell.full_path, self.envelope.message, seconds))

    def _cancelled(self) -> None:
        # If the handler has started, the envelope cancels it.
        self._leave(self.envelope.cancelled_error())
        self._ready()

    def close(self, error: BaseException | None = None) -> bool:
        """Leave the stream: its handler is cancelled at once.

        Later requests for an item get the error, or the end. Returns whether the stream was open.
        """
        if not self._leave(error):
            return False
        if not self._ended and self.envelope.is_handled:
            self.envelope.handled_by.cancel()
        self._ready()  # the handler is cancelled before the consumer continues
        return True

    def _leave(self, error: BaseException | None) -> bool:
        if self.closed:
            return False
        self.closed, self.error, self.handler_raised = True, error, False
        self.items.clear()
        self._early.clear()
        while self.producers:  # producers in other tasks continue without a consumer
            self._let_on()
        self.cell.system.settled += 1
        if not self._ended and not self.envelope.is_handled:
            self.cell.system.world.asker_left(self.cell)
        self.end()
        return True

    def end(self) -> None:
        """Call the functions for the end: all items are taken, or the consumer has left."""
        functions, self.at_end = self.at_end, []
        for function in functions:
            function()


def _is_time_to_search(consumers: int, kept: int) -> bool:
    """Tell whether to look for consumers that have left; among many, when their number doubled."""
    return consumers <= _FEW_CONSUMERS or consumers >= 2 * kept


def _runs(taker: Any) -> bool:
    if type(taker) is Outsider:
        return taker.runs
    state: int = taker.state
    return QUEUED < state < STOPPED
