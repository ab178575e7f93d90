"""`MessageQueue`: the mailbox of an actor with settings.

A full mailbox rejects a message, drops a message, or makes the sender wait. Cancelled and expired
asks are removed from it.

The order of users' messages, and what happens on overflow, are up to an `Inbox`: see
`effactor/actors/_mailbox_order_and_overflow.py`. Users can write their own. The queue adds what
must hold for every inbox. It hands out its contents in this order:

1. `items`: system messages, and messages that were put back. Without an inbox, everything is here.
2. `inbox`: users' messages. When a message is taken, the first `blocked` sender gets the room.
3. `_graceful_stop`, when the inbox is empty. Later messages are refused, or kept in `_after_stop`
   for the next incarnation of a virtual actor.

A system message that must wait for the messages before it is in `_barriers` until they have left
the inbox. Then it moves to `items`.

Invariants:

* The inbox gets no system message. It could drop a stop, reorder it, or have no room for it.
* No new message overtakes one in `blocked`, unless it comes from another thread, which cannot wait.
* Cancelled and expired messages are swept out of a full inbox before a message is refused. A large
  inbox is swept only for some of the messages that find it full: see `_is_sweep_due`.
* If other threads may tell, `_lock` guards the inbox, which therefore needs no lock of its own.
  Replies are settled and listeners are called without the lock, on the event loop.
* During a `ThreadRun`, `items` changes only through that run, or after `close_run`.
* An inbox that raises does not end the actor, and an ask that it fails to take gets an error.
* `len` may be too high, because users can write an inbox. Then `popleft` returns `PROBE`.

Rejected: one class of mailbox for all actors. Drivers use the methods of a deque, so a plain actor
has a real deque, whose methods are written in C, and pays nothing for any of this.
"""

from asyncio import Future, isfuture
from collections import deque
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from functools import partial
from itertools import islice
from threading import Lock, RLock, get_ident
from typing import TYPE_CHECKING, Any, Final, cast, final

from effactor._internal.quoting import quoted
from effactor.actors._errors import MailboxFull, MessageDropped
from effactor.actors._mailbox_order_and_overflow import (
    FifoInbox,
    Full,
    Inbox,
    PriorityInbox,
    Queued,
)
from effactor_interpreters.runtime.state.barriers import Barriers
from effactor_interpreters.runtime.state.blocked_senders import BlockedSender, BlockedSenders
from effactor_interpreters.runtime.state.closed_mailbox import ClosedMailbox, stopped_error
from effactor_interpreters.runtime.state.dead_letters import (
    UNDELIVERED,
    Refusal,
    emit_dropped,
    refuse,
    report_remote_delivery,
)
from effactor_interpreters.runtime.state.envelope import (
    ACTS_FOR,
    MessageEnvelope,
    Question,
    envelope_of,
    in_envelope,
    item_of,
    unpack_item,
)
from effactor_interpreters.runtime.state.replies import (
    Callback,
    Reply,
    Waiting,
    settle,
    when_settled,
)
from effactor_interpreters.runtime.state.system_messages import (
    PROBE,
    BetweenMessages,
    StopRequest,
    SystemMessage,
)
from effactor_interpreters.runtime.turns.turn import IDLE

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.configuration import Configuration
    from effactor_interpreters.runtime.state.thread_run import ThreadRun


type CellMailbox = deque[object] | MessageQueue | ClosedMailbox
"""The mailbox of a plain actor, an actor with settings, or a stopping actor, respectively."""

type _PutResult = Queued | Full | Future[None] | None
"""The result of `Inbox.put`: a message that it dropped, `Full`, a future for the delivery to a
server, or None if it simply stored the message.
"""

_RETRY_DELAY: Final = 0.1
"""How many seconds to wait before calling `inbox.take` again after it raised."""

_CLOSE_ATTEMPTS: Final = 3
"""How many times we try `inbox.close()` if it keeps raising."""

_SWEEP_BUDGET: Final = 32
"""Limits the cost of scanning a full inbox for cancelled messages. On average, we examine this many
waiting messages for each new message that does not fit.
"""


@final
class MessageQueue:
    """The mailbox of an actor with settings: system messages, plus an inbox for user messages.

    It has the deque methods that the runtime uses.

    Attributes:
        items: Items that are handled before any message in the inbox.
        inbox: Where users' messages wait. None if they wait in `items`, and after `close`.
        blocked: The senders that wait for room in the inbox.
        on_their_way: One token for each message of a thread that the event loop has yet to put in.
            Only blocking inboxes and mailboxes with `has_own_thread` count them.
        has_own_thread: Whether the actor has a real thread that could take messages from `items`.
        run: Set while that thread does so.
        thread: The thread of the event loop, if other threads may tell; else None.
        is_fifo: Whether the inbox is a simple FIFO queue, whose messages need no envelopes.
        is_direct: Whether `try_put_directly` may bypass the methods of the inbox.
    """

    def __init__(self, cell: Cell, configuration: Configuration) -> None:
        inbox = configuration.inbox
        mailbox = configuration.props.mailbox
        if inbox is not None and not isinstance(inbox, Inbox):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                f"{type(mailbox).__name__}.open must return an Inbox or None, got {quoted(inbox)}"
            )
        is_threaded = mailbox is not None and mailbox.threaded
        # A dispatcher runs handlers in threads, and those may send messages to their own actor.
        has_threads = is_threaded or configuration.dispatcher is not None
        is_simple = not has_threads and configuration.time_to_live is None

        self.cell: Cell = cell
        self.configuration: Configuration = configuration
        self.items: deque[object] = deque()
        self.inbox: Inbox | None = inbox
        self.blocked: BlockedSenders = BlockedSenders()
        self.on_their_way: set[object] = set()
        self.has_own_thread: bool = False
        self.run: ThreadRun | None = None
        self.thread: int | None = get_ident() if is_threaded else None
        self.is_fifo: bool = is_simple and type(inbox) is FifoInbox
        self.is_direct: bool = self.is_fifo or (is_simple and inbox is None)
        # The same object as `inbox` if that is a simple FIFO. Fast paths use its deque directly.
        self._fifo: FifoInbox | None = cast("FifoInbox", inbox) if self.is_fifo else None
        # Only a threaded mailbox needs locking. For other mailboxes, the `RLock` is just a dummy
        # context manager that is faster than `nullcontext`.
        self._lock: AbstractContextManager[object] = Lock() if is_threaded else RLock()
        self._barriers = Barriers()
        self._graceful_stop: StopRequest | None = None
        self._after_stop: list[MessageEnvelope] = []
        self._sweep_debt = 0  # limits how often we scan a full inbox; see `_is_sweep_due`
        self._is_wake_scheduled = False  # whether another thread has already scheduled `_wake`
        # True after `inbox.take` has raised. We treat the inbox as empty until the retry.
        self._awaits_retry = False
        if inbox is not None:
            inbox.attach(self._wake_from_thread)
            inbox._set_owning_cell(cell)

    # ------------------------------------------------------------ inspecting the queue

    @property
    def waiting(self) -> int:
        """How many messages wait in the inbox."""
        if self._fifo is not None:
            return len(self._fifo.items)  # faster than calling `FifoInbox.__len__`
        if self.inbox is None or self._awaits_retry:
            return 0
        return len(self.inbox)

    @property
    def capacity(self) -> int | None:
        """The capacity of a bounded mailbox in memory; else None."""
        inbox = self.inbox
        mailbox = self.configuration.props.mailbox
        if inbox is None or inbox.is_elsewhere or mailbox is None:
            return None
        return mailbox.capacity

    @property
    def blocking_capacity(self) -> int | None:
        """The capacity of a mailbox in memory whose senders wait when it is full; else None."""
        overflow = getattr(self.configuration.props.mailbox, "overflow", "block")
        return self.capacity if overflow == "block" else None

    @property
    def is_clear(self) -> bool:
        """Whether a new message would be first in line."""
        if self.items or self._graceful_stop is not None or self._awaits_retry:
            return False
        inbox = self.inbox
        if inbox is None:
            return True
        return not inbox.is_elsewhere and len(inbox) == 0

    def first_items(self, limit: int) -> list[object]:
        """Peek at up to *limit* upcoming items. The inbox is included only if it is a FIFO."""
        if self.items or self._fifo is None:
            return list(islice(self.items, limit))
        return list(islice(self._fifo.items, limit))

    def has_item(self, matches: Callable[[object], bool]) -> bool:
        """Return whether a waiting item matches. One that the inbox does not show us counts too."""
        if any(map(matches, self.items.copy())):  # the actor's own thread may change the deque
            return True
        if self.inbox is None:
            return False
        others: list[Queued] = []

        def keep(item: Queued) -> bool:
            if not matches(item):
                others.append(item)
            return False

        with self._lock:
            self.inbox.sweep(keep)
            return len(self.inbox) > len(others)

    def __len__(self) -> int:
        length = len(self.items) + self.waiting
        run = self.run  # the exporter of metrics calls this from its own thread
        if run is not None:
            length += len(run.appended)
        if self._graceful_stop is not None and not self._awaits_retry:
            length += 1
        return length

    # ------------------------------------------------------------ putting in

    def takes_bare(self, *, is_ask: bool = False) -> bool:
        """Return whether a message can be sent to this actor without an envelope.

        A handler needs an envelope to send to an actor with concurrent handlers. Before such an
        actor restarts, it waits for its running handlers. To avoid a deadlock, it must meanwhile
        handle the messages that they caused, and only an envelope records a message's cause.

        A handler also needs an envelope for every ask, because the receiver might in turn send to
        such an actor.
        """
        cell = self.cell
        configuration = self.configuration
        system = cell.system
        if not configuration.is_bare or system.traced or cell.behavior.reads_envelopes:
            return False
        if configuration.router is None and not is_ask:
            return True
        if ACTS_FOR.get() is not None:
            return False
        sender = system.current_cell()
        return sender is None or envelope_of(sender) is None

    def try_put_directly(self, message: object, reply: Reply | None = None) -> bool:
        """Try the fast path of `put`, and return whether the message was accepted.

        This works only if there is room and no other sender is waiting. For an ask, the caller
        passes *reply* and has already wrapped the message in an envelope if necessary.
        """
        cell = self.cell
        system = cell.system
        if not (self.is_direct and system.world.direct) or get_ident() != system.thread:
            return False
        fifo = self._fifo
        items: deque[Any] = self.items  # `Any`, because messages without envelopes go here too
        if fifo is not None:
            if self.blocked or self._barriers or self._graceful_stop is not None:
                return False
            items = fifo.items
            if fifo.capacity is not None and len(items) >= fifo.capacity:
                return False
        if reply is not None:
            if not cell.is_alive:
                return False
            message = item_of(message, reply)
        # The messages `None` and `Full` always need an envelope, because the inbox's methods use
        # those values as special results.
        elif fifo is None or message is None or type(message) is Full or not self.takes_bare():
            message = MessageEnvelope(cell, message, "tell", system.actor_or_run(), None, None)
        items.append(message)
        if cell.state == IDLE:
            cell.enqueue()
        else:
            router = self.configuration.router
            # Wake the actor if its restart is waiting for the running handlers to finish. Those
            # handlers might be blocked until this message is handled.
            if router is not None and router.is_waiting_for_handlers:
                system.world.wake(cell)
        return True

    def append(self, item: object) -> None:
        if isinstance(item, MessageEnvelope | Question | SystemMessage):
            self.put(item)
        else:
            # A ref that was created while the actor had a plain deque as its mailbox still appends
            # messages directly. Send those messages through the normal path.
            self.cell.tell_nowait(item)

    def close_run(self) -> None:
        """Keep all threads away from `items`, before a change anywhere but at their end."""
        if self.run is not None:
            self.run.close()

    def appendleft(self, item: object) -> None:
        self.close_run()
        self.items.appendleft(item)

    def put(self, item: object) -> None:
        """Queue a delivered item, which may be a user message or a system message."""
        inbox = self.inbox
        if inbox is None:
            self.put_now(item)
        elif type(item) is MessageEnvelope:
            self._put_message(inbox, item)
        elif type(item) is StopRequest and item.mode == "graceful":
            if self._graceful_stop is None:
                self._graceful_stop = item
            self._wake()
        elif _waits_for_messages(item) and self.cell.is_alive:
            self._put_barrier(inbox, item)
        else:
            self.put_now(item)

    def put_now(self, item: object) -> None:
        """Queue an item ahead of all messages in the inbox, and wake the actor."""
        if self.run is None:
            self.items.append(item)
        else:
            self.run.put(item)
        self._wake()

    def _put_message(self, inbox: Inbox, envelope: MessageEnvelope) -> None:
        """Put a user's message into the inbox and wake the actor, or handle a refusal."""
        if not self.cell.is_alive:
            self.cell.refuse(envelope)
            return
        if self._graceful_stop is not None:
            if self.configuration.activation is None:
                self.cell.refuse(envelope)
            else:
                self._after_stop.append(envelope)
            return
        try:
            result = self._put_or_sweep(inbox, envelope)
        except Exception as error:
            self._report_failed_put(envelope, error)
            if envelope.reply is None:
                raise
            return
        if result is None:
            self._wake()
        elif type(result) is Full:
            self._on_inbox_full(envelope, result)
        elif isfuture(result):
            _watch_delivery(envelope, result)
        else:
            self._report_dropped(result)
            if result is not envelope:  # the inbox dropped an older message and kept the new one
                self._wake()
        if self._barriers:
            self._release_barriers()

    def _put_or_sweep(self, inbox: Inbox, envelope: MessageEnvelope) -> _PutResult:
        """Add a message. If the inbox is full, remove cancelled or expired messages and retry."""
        with self._lock:
            # A barrier is a system message that waits for all older messages to leave the inbox.
            # Tell the barriers that this message is new before we call `put`. If `put` drops it,
            # they would otherwise count it as an older message that has left.
            if self._barriers:
                self._barriers.on_message_added(envelope)
            result = Full.WAIT if self.blocked else self._put_locked(inbox, envelope)
        if type(result) is not Full:
            return result
        if self.is_fifo and self.blocked and envelope.reply is not None:
            # Do not look for cancelled messages to remove. Any freed space would go to the senders
            # that are already waiting, and not to this ask.
            return result
        if not self._is_sweep_due():
            return result
        self.forget_cancelled_asks()
        with self._lock:
            return Full.WAIT if self.blocked else self._put_locked(inbox, envelope)

    def _put_locked(self, inbox: Inbox, envelope: MessageEnvelope) -> _PutResult:
        """Call `inbox.put`. The caller holds the lock."""
        result = inbox.put(envelope)
        if result is not None and type(result) is not Full and not isfuture(result):
            self._barriers.on_message_removed(result)
        return result

    def _report_failed_put(self, envelope: MessageEnvelope, error: Exception) -> None:
        """Report that a message was dropped because `inbox.put` raised *error*.

        If the message is an ask, fail it. If it is a tell, the caller must re-raise *error*.
        """
        if envelope.reply is None:
            emit_dropped(envelope, error)
            return
        reason = f"its mailbox failed: {quoted(error)}"
        dropped = MessageDropped(self.cell.full_path, envelope.message, reason)
        dropped.__cause__ = error
        emit_dropped(envelope, dropped)
        envelope.reply.set_exception(dropped)

    def _wake(self) -> None:
        self._is_wake_scheduled = False
        self.cell.system.world.wake(self.cell)

    # ------------------------------------------------------------ when the inbox is full

    def _on_inbox_full(self, envelope: MessageEnvelope, full: Full) -> None:
        """Block or reject an ask that did not fit into the inbox.

        For a tell, only set `envelope.full`. The sender checks that field, and then waits or
        raises.
        """
        if full is Full.WAIT and envelope.reply is not None:
            self.block(envelope, None)
            return
        envelope.full = full
        if envelope.reply is not None:
            envelope.reply.set_exception(self.report_full(envelope))

    def report_full(self, envelope: MessageEnvelope) -> MailboxFull:
        """Emit a `Dropped` event for a rejected message, and return the error for its sender."""
        error = self.full_error(envelope)
        emit_dropped(envelope, error)
        return error

    def full_error(self, envelope: MessageEnvelope) -> MailboxFull:
        mailbox = self.configuration.props.mailbox
        capacity = None if mailbox is None else mailbox.capacity
        return MailboxFull(self.cell.full_path, envelope.message, capacity or 0)

    def _report_dropped(self, result: _PutResult) -> None:
        """Report a message that the full inbox dropped: fail an ask, or dead-letter a tell."""
        dropped = cast("Queued", result)  # the callers have checked that `result` is a message
        if self.is_fifo:
            dropped = self._enveloped(dropped)
        mailbox = self.configuration.props.mailbox
        reason = f"the mailbox was full ({mailbox!r})"
        error = MessageDropped(self.cell.full_path, dropped.message, reason)
        envelope = dropped if type(dropped) is MessageEnvelope else None
        reply = None if envelope is None else envelope.reply
        # With `drop_oldest`, the user wants only the latest messages, so no dead letter is kept.
        is_kept = getattr(mailbox, "overflow", None) != "drop_oldest"
        refuse(self.cell, dropped.message, reply, Refusal(error), envelope, is_kept=is_kept)

    def block(self, envelope: MessageEnvelope, room: Waiting | None) -> None:
        """Queue a sender until the inbox has room.

        *room* is completed once the message is in the inbox. It is None for an ask.
        """
        for sender in self.blocked.prune():
            self._barriers.on_message_removed(sender.envelope)
        self.blocked.append(BlockedSender(envelope, room))
        if room is None:
            # This is an ask, which already watches its cancellation token. Only a tell needs the
            # callback below.
            return
        token = envelope.cancellation
        if token is not None:
            remove_callback = token.on_cancel(partial(self._cancel_blocked_tell, envelope, room))
            when_settled(room, remove_callback)

    def block_without_sender(self, envelope: MessageEnvelope) -> None:
        """Let a tell wait for room although its sender has gone on. A failure is a dead letter."""
        cell = self.cell

        def not_delivered(error: BaseException) -> None:
            cell.system.dead_letter(envelope.message, cell.full_path, str(error), UNDELIVERED)

        room = Callback(lambda _: None, set_exception=not_delivered)
        self.blocked.append(BlockedSender(envelope, room))

    def _cancel_blocked_tell(self, envelope: MessageEnvelope, room: Reply) -> None:
        if not room.done():
            self._refuse_skipped(envelope)
            room.set_result(None)

    def _admit_blocked(self) -> None:
        """Move blocked senders' messages into the inbox, in order, while there is room.

        Then deliver any system messages that no longer have to wait for earlier messages.
        """
        while self.inbox is not None and self.blocked:
            sender = self.blocked[0]
            envelope = sender.envelope
            # Fast path: a simple message in a FIFO inbox cannot be cancelled or expire.
            may_be_skipped = not (self.is_fifo and envelope.is_simple)
            if sender.has_left():
                self._barriers.on_message_removed(envelope)
            elif may_be_skipped and envelope.reason_to_skip() is not None:
                self._barriers.on_message_removed(envelope)
                self._refuse_skipped(envelope)
                settle(sender.room)
            else:
                try:
                    with self._lock:
                        result = self._put_locked(self.inbox, envelope)
                except Exception as error:
                    self._fail_first_blocked(error)
                    continue
                if type(result) is Full:
                    break
                if isfuture(result):
                    envelope.tell_waiter = cast("Waiting | None", sender.room)
                    _watch_delivery(envelope, result)
                else:
                    if result is not None:
                        self._report_dropped(result)
                    self._wake()
                    settle(sender.room)
            self.blocked.popleft()
        if self._barriers:
            self._release_barriers()

    def _fail_first_blocked(self, error: Exception) -> None:
        sender = self.blocked.popleft()
        self._barriers.on_message_removed(sender.envelope)
        self._report_failed_put(sender.envelope, error)
        if sender.room is not None:
            sender.room.set_exception(error)

    # ------------------------------------------------------------ cancelled and expired messages

    def forget_cancelled_asks(self) -> None:
        """Remove cancelled and expired messages, and give their room to blocked senders."""
        if self.inbox is not None:
            with self._lock:
                skipped = self._sweep_locked(self.inbox)
            for envelope in skipped:
                self._refuse_skipped(envelope)
        self._admit_blocked()

    def _is_sweep_due(self) -> bool:
        """Return whether to scan the full inbox for cancelled and expired messages now.

        This is called for each message that does not fit. After scanning n messages, we skip the
        scan for about `n / _SWEEP_BUDGET` calls, so the average cost per call is constant.
        """
        self._sweep_debt -= _SWEEP_BUDGET
        if self._sweep_debt > 0:
            return False
        self._sweep_debt = self.waiting
        return True

    def _sweep_locked(self, inbox: Inbox) -> list[MessageEnvelope]:
        """Remove cancelled and expired messages. The caller holds the lock.

        Returns:
            The removed messages whose senders the caller must notify, after releasing the lock.
        """
        skipped: list[MessageEnvelope] = []

        def is_removed(item: Queued) -> bool:
            _message, reply = unpack_item(item)
            if reply is None or not reply.done():
                if type(item) is not MessageEnvelope or item.reason_to_skip() is None:
                    return False
                skipped.append(item)
            self._barriers.on_message_removed(item)
            return True

        inbox.sweep(is_removed)
        return skipped

    def _refuse_skipped(self, envelope: MessageEnvelope) -> None:
        error = envelope.reason_to_skip()
        if error is not None:
            refuse(self.cell, envelope.message, envelope.reply, Refusal(error), envelope)

    # ------------------------------------------------------------ barriers

    def _put_barrier(self, inbox: Inbox, item: object) -> None:
        """Queue a barrier: a system message that is delivered only after all earlier messages."""
        if self._graceful_stop is not None:
            self.cell.refuse(item)
            return
        with self._lock:
            self._barriers.add(item, earlier=len(inbox) + len(self.blocked))
        self._release_barriers()

    def _release_barriers(self) -> None:
        """Deliver the system messages that have no earlier message left to wait for."""
        while self._barriers:
            with self._lock:
                # A custom inbox may drop messages silently, which makes our counts wrong. So
                # release every barrier once the inbox is empty.
                is_empty = not self._has_messages()
                due = self._barriers.take_all() if is_empty else self._barriers.take_due()
            if not due:
                return
            for item in due:
                self.cell.system.world.deliver_after_inbox(self.cell, item)

    def _has_messages(self) -> bool:
        if self.inbox is None:
            return False
        return self._awaits_retry or len(self.inbox) > 0 or len(self.blocked) > 0

    # ------------------------------------------------------------ from other threads

    def tell_from_thread(self, envelope: MessageEnvelope) -> None:
        """Put a message into the inbox from another thread.

        Waking the actor and reporting lost messages are scheduled on the event loop.

        Raises:
            MailboxFull: If there is no room.
        """
        skipped: list[MessageEnvelope] = []
        with self._lock:
            inbox = self.inbox
            if inbox is None or self._graceful_stop is not None:
                is_open = False
                result = None
            else:
                is_open = True
                self._barriers.on_message_added(envelope)
                result = self._put_locked(inbox, envelope)
                if type(result) is Full and self._is_sweep_due():
                    skipped = self._sweep_locked(inbox)
                    result = self._put_locked(inbox, envelope)
            is_accepted = is_open and result is not envelope and type(result) is not Full
            must_wake = is_accepted and not self._is_wake_scheduled
            if must_wake:
                self._is_wake_scheduled = True
        for skipped_envelope in skipped:
            self._report_on_loop(self._refuse_skipped, skipped_envelope)
        if not is_open:
            self._report_on_loop(self.cell.refuse, envelope)
        elif type(result) is Full:
            error = self.full_error(envelope)
            self._call_on_loop(partial(emit_dropped, envelope, error))
            raise error
        elif isfuture(result):
            self._report_on_loop(partial(_watch_delivery, delivery=result), envelope)
        elif result is not None:
            self._report_on_loop(self._report_dropped, cast("Queued", result))
        if must_wake:
            self._wake_from_thread()
        if self._barriers:
            self._call_on_loop(self._release_barriers)

    def _wake_from_thread(self) -> None:
        self._call_on_loop(self._wake)

    def _call_on_loop(self, function: Callable[[], object]) -> None:
        with suppress(RuntimeError):  # the loop is closed, and the actor has stopped with it
            self.cell.system.loop.call_soon_threadsafe(function)

    def _report_on_loop[Q: Queued](self, report: Callable[[Q], object], lost: Q) -> None:
        """Let the event loop report a lost message. If the loop is closed, do it on this thread."""
        system = self.cell.system
        try:
            system.loop.call_soon_threadsafe(report, lost)
        except RuntimeError:
            system.dead_letter(lost.message, self.cell.full_path, "its event loop is closed")

    # ------------------------------------------------------------ taking out

    def popleft(self) -> object:
        """Return the next item, or the no-op message `PROBE` if the queue turns out to be empty."""
        if self.items:
            return self.items.popleft()
        fifo = self._fifo
        if fifo is not None and fifo.items and not self._barriers:
            # Pop the item directly. `_take_from_inbox` is slower, because it adds an envelope.
            item = fifo.items.popleft()
            if self.blocked:
                self._admit_blocked()
            return item
        envelope = self._take_from_inbox()
        if envelope is not None:
            self._admit_blocked()
            return envelope
        # Some system messages ("barriers") wait until earlier messages have left the inbox. The
        # inbox is now empty, so release the barriers. They must be handled before a graceful stop.
        if not self.items and not self._awaits_retry:
            self._release_barriers()
        if self.items:
            return self.items.popleft()
        stop = self._graceful_stop
        # Return the graceful stop request, unless `inbox.take` has raised and will be retried. In
        # that case the inbox might still hold messages.
        if stop is not None and not self._awaits_retry:
            self._graceful_stop = None
            return stop
        return PROBE

    def _take_from_inbox(self) -> MessageEnvelope | None:
        if self.inbox is None or self._awaits_retry:
            return None
        try:
            with self._lock:
                item = self.inbox.take()
                if self._barriers and item is not None:
                    self._barriers.on_message_removed(item)
        except Exception as error:  # an unreachable broker must not stop the actor
            self._retry_later(error)
            return None
        return None if item is None else self._enveloped(item)

    def _retry_later(self, error: Exception) -> None:
        cell = self.cell
        text = "the mailbox of %s failed; the next attempt follows soon"
        cell.system.log.error(text, cell.full_path, exc_info=error)
        self._awaits_retry = True
        cell.system.world.call_later(_RETRY_DELAY, self._retry, f"mailbox of {cell.ref.path}")

    def _retry(self) -> None:
        self._awaits_retry = False
        self._wake()

    def _enveloped(self, item: Queued) -> MessageEnvelope:
        """Put an item of the inbox into an envelope, if it has none."""
        if type(item) is MessageEnvelope:
            return item
        if self.is_fifo:  # only a FIFO inbox holds messages without envelopes
            message, reply = unpack_item(item)
            return in_envelope(self.cell, message, reply)
        # The inbox created this item itself, for example from a broker's message.
        return in_envelope(self.cell, item.message, None)

    def take_chosen(self, envelope: MessageEnvelope) -> MessageEnvelope:
        """Take out the message that the simulator has chosen from the inbox's `candidates`."""
        # The simulator chooses messages only from these two kinds of inbox.
        inbox = cast("FifoInbox | PriorityInbox", self.inbox)
        inbox.remove(envelope)
        self._barriers.on_message_removed(envelope)
        self._admit_blocked()
        return envelope

    def take_matching(
        self, matches: Callable[[object], bool], limit: int | None
    ) -> list[MessageEnvelope]:
        """Remove and return the matching user messages in order, including blocked senders'.

        It takes at most *limit* of them; None means any number.
        """
        self.close_run()
        taken: list[MessageEnvelope] = []

        def take(item: Queued) -> bool:
            has_enough = limit is not None and len(taken) >= limit
            if has_enough or not matches(item):
                return False
            taken.append(self._enveloped(item))
            self._barriers.on_message_removed(item)
            return True

        for item in list(self.items):
            if type(item) is MessageEnvelope and take(item):
                self.items.remove(item)
        if self.inbox is not None:
            with self._lock:
                self.inbox.sweep(take)
        for sender in list(self.blocked):
            if not sender.has_left() and take(sender.envelope):
                self.blocked.remove(sender)
                settle(sender.room)
        self._admit_blocked()
        return taken

    # ------------------------------------------------------------ closing

    def close(self) -> list[object]:
        """Remove and return all items, because the actor is stopping. The caller rejects them."""
        self.close_run()
        items = list(self.items)
        self.items.clear()
        self._graceful_stop = None
        inbox = self.inbox
        if inbox is not None:
            # Hold the lock, so that a concurrent tell from another thread cannot get lost.
            with self._lock:
                self.inbox = None
                self._fifo = None
                items += [self._enveloped(item) for item in self._close_inbox(inbox)]
                items += self._barriers.take_all()
        items += self._end_blocked()
        items += self._after_stop
        self._after_stop = []
        return items

    def _close_inbox(self, inbox: Inbox) -> list[Queued]:
        """Close the inbox and return its remaining messages. Retry a few times on errors."""
        remaining: list[Queued] = []
        for _ in range(_CLOSE_ATTEMPTS):
            try:
                for item in inbox.close():
                    remaining.append(item)  # noqa: PERF402 - what came before a failure is kept
            except Exception:
                path = self.cell.full_path
                self.cell.system.log.exception("the mailbox of %s failed to close", path)
            else:
                break
        return remaining

    def _end_blocked(self) -> list[MessageEnvelope]:
        """Wake the blocked tells, and return the messages that the caller must still reject."""
        envelopes: list[MessageEnvelope] = []
        for sender in self.blocked.take_all():
            envelope = sender.envelope
            if sender.room is None:
                envelopes.append(envelope)
            elif sender.room.done():
                continue
            elif self.configuration.activation is not None:
                # A virtual actor keeps the message for its next start, so the tell succeeds.
                envelopes.append(envelope)
                sender.room.set_result(None)
            else:
                error = stopped_error(self.cell, envelope.message)
                emit_dropped(envelope, error)
                sender.room.set_exception(error)
        return envelopes


def _watch_delivery(envelope: MessageEnvelope, delivery: Future[None]) -> None:
    """Notify the sender once the delivery to a mailbox on a server succeeds or fails."""
    envelope.remote_delivery = delivery
    delivery.add_done_callback(partial(report_remote_delivery, envelope))


def _waits_for_messages(item: object) -> bool:
    message, _reply = unpack_item(item)
    return isinstance(message, BetweenMessages)


def inbox_at_server(cell: Cell) -> Inbox | None:
    """Return the actor's inbox if it keeps its messages on a server, otherwise None."""
    inbox = None if cell.configuration is None else cell.configuration.inbox
    if inbox is not None and inbox.is_elsewhere:
        return inbox
    return None
