"""`MessageQueue`: the mailbox of an actor with settings. A full one rejects, drops or lets wait.

The order of users' messages, and what happens to one too many, is up to an `Inbox`, which users can
write. The queue adds what must hold for every inbox. Things wait in these places:

* `items`: system messages, and messages that were put back. They are taken first. Without an inbox,
  everything waits here.
* `inbox`: users' messages.
* `blocked`: messages whose senders wait for room, in the order in which they came.
* `_behind`: system messages that wait for the messages before them, in whatever order those
  are taken.
* `_ending`: a graceful stop. It is taken when the inbox is empty. Later messages are refused, or
  kept in `_late` for the next incarnation of a virtual actor.

Invariants:

* The inbox gets no system message. It could drop a stop, reorder it, or have no room for it.
* No new message overtakes one in `blocked`, unless it comes from another thread, which cannot wait.
* A message is refused for lack of room only after the withdrawn ones have been removed.
* If other threads may tell, `_lock` guards the inbox, which so needs no lock of its own. Replies
  are settled and listeners are called without the lock, on the event loop.
* An inbox that raises does not end the actor, and an ask that it fails to take gets an error.
* `len` may promise too much, because an inbox is foreign code. Then `popleft` returns `PROBE`.

Rejected: one class of mailbox for all actors. Drivers use the methods of a deque, so a plain actor
has a real deque, whose methods are written in C, and pays nothing for any of this.
"""

from __future__ import annotations

from asyncio import isfuture
from collections import deque
from dataclasses import dataclass
from functools import partial
from itertools import takewhile
from threading import Lock, RLock, get_ident
from typing import TYPE_CHECKING, Any, Final, TypeAlias, final

from effactor._quoting import quoted
from effactor.actors._mailbox_order import FifoInbox, Full, Inbox
from effactor.errors import MailboxFull, MessageDropped
from effactor_interpreters.runtime.state.closed_mailbox import stopped_error
from effactor_interpreters.runtime.state.dead_letters import (
    Refusal,
    arrived,
    emit_dropped,
    refuse,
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
from effactor_interpreters.runtime.state.replies import settle, when_settled
from effactor_interpreters.runtime.state.system_messages import PROBE, StopRequest, SystemMessage
from effactor_interpreters.runtime.turns.turn import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable
    from contextlib import AbstractContextManager

    from effactor.actors._envelope import SendOptions
    from effactor.actors._mailbox_order import Queued
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.closed_mailbox import ClosedMailbox
    from effactor_interpreters.runtime.state.configuration import Configuration

_REST: Final = 0.1
"""Seconds until an inbox that raised is asked again."""


@final
@dataclass(eq=False, repr=False, slots=True)
class _Barrier:
    """A system message that is due when the messages before it have left the inbox."""

    item: Any
    left: int  # how many of those are still there
    # The messages that came after it, by identity: a user's need not be hashable.
    later: dict[int, Any]


@final
class MessageQueue:
    """The mailbox of a configured cell: system messages, and an inbox for users' messages.

    It has those methods of a deque that cells and drivers use.
    """

    def __init__(self, cell: Cell, configuration: Configuration) -> None:
        inbox = configuration.inbox
        mailbox = configuration.props.mailbox
        if inbox is not None and not isinstance(inbox, Inbox):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                f"{type(mailbox).__name__}.open must return an Inbox or None, got {quoted(inbox)}"
            )
        threaded = mailbox is not None and mailbox.threaded
        self.cell: Cell = cell
        self.configuration: Configuration = configuration
        self.inbox: Inbox | None = inbox  # where messages wait, if not in `items`
        # A handler in a thread may try to tell its own actor something.
        is_simple = (
            not (threaded or configuration.dispatcher) and configuration.time_to_live is None
        )
        # Whether its inbox only keeps messages in order: then they may wait there bare.
        self.is_fifo: bool = is_simple and type(inbox) is FifoInbox
        # Whether a sender may put what it sends where it waits, without `put`.
        self.is_direct: bool = self.is_fifo or (is_simple and inbox is None)
        self.items: deque[Any] = deque()  # what comes before the inbox
        # Envelopes whose senders wait for room, each with what its sender waits for: None for an
        # ask, which waits for its reply anyway.
        self.blocked: deque[tuple[MessageEnvelope, Any]] = deque()
        # The actor's own thread, if others may put into its inbox.
        self.thread: int | None = get_ident() if threaded else None
        # An inbox is used by one thread at a time, so that it needs no locks of its own.
        # Without threads a reentrant lock does nothing, in less time than a `nullcontext`.
        self._lock: AbstractContextManager[Any] = Lock() if threaded else RLock()
        self._many: int = _MANY
        self._unswept: int = 0  # of the last sweep's items, those that no refusal has paid for
        self._waking: bool = False
        self._ending: StopRequest | None = None
        self._behind: list[_Barrier] = []
        self._late: list[MessageEnvelope] = []
        self._resting: bool = False
        if inbox is not None:
            inbox.attach(partial(self._on_loop, self._wake))  # which any thread may call
            inbox.serve(cell)

    # ------------------------------------------------------------ in

    def takes_bare(self, *, is_ask: bool = False) -> bool:
        """Whether a message that is sent now needs no envelope, because no code would read it.

        During the restart of an actor whose handlers overlap, the messages that these wait for must
        be told from others: so what follows from a handler gets an envelope. An ask may lead back
        to such an actor through any other.
        """
        cell, configuration = self.cell, self.configuration
        system = cell.system
        if not configuration.is_bare or system.traced or cell.behavior.reads_envelopes:
            return False
        if configuration.router is None and not is_ask:
            return True
        if ACTS_FOR.get() is not None:
            return False
        sender = system.current_cell()
        return sender is None or envelope_of(sender) is None

    def put_at_once(self, message: Any, reply: Any = None) -> bool:
        """Accept a message if there is room and no sender waits.

        The message of an ask comes with its *reply*, and in an envelope if it needs one.
        """
        # Shortcut of `put`.
        cell, system, items = self.cell, self.cell.system, self.items
        if not (self.is_direct and system.world.direct) or get_ident() != system.thread:
            return False
        fifo: Any = self.inbox
        if fifo is not None:
            items, capacity = fifo.items, fifo.capacity
            if (
                self.blocked
                or self._behind
                or self._ending is not None
                or (capacity is not None and len(items) >= capacity)
            ):
                return False
        if reply is not None:
            if not cell.is_alive:
                return False
            message = item_of(message, reply)
        # An inbox says `None` and `Full`.
        elif fifo is None or message is None or type(message) is Full or not self.takes_bare():
            message = MessageEnvelope(cell, message, "tell", system.actor_or_run(), None, None)
        items.append(message)
        if cell.state == IDLE:
            cell.enqueue()
        elif (router := self.configuration.router) is not None and router.is_resting:
            system.world.wake(cell)
        return True

    def append(self, item: Any) -> None:
        """Take what a ref or the runtime appends."""
        if isinstance(item, MessageEnvelope | Question | SystemMessage):
            self.put(item)
        else:
            self.cell.tell_nowait(item)  # of a ref that was made before the cell was configured

    def appendleft(self, item: Any) -> None:
        """Take an item of the runtime's that comes before all others."""
        self.items.appendleft(item)

    def put(self, item: Any) -> None:
        """Take an item that the world delivers."""
        if self.inbox is not None:
            if type(item) is MessageEnvelope:
                self._offer(self.inbox, item)
                return
            if type(item) is StopRequest and item.mode == "graceful":
                if self._ending is None:
                    self._ending = item  # behind all that came before it
                self._wake()
                return
            message, _reply = unpack_item(item)
            if (
                isinstance(message, SystemMessage)
                and message.waits_for_messages
                and self.cell.is_alive
            ):
                self._put_behind(self.inbox, item)
                return
        self.put_now(item)

    def put_now(self, item: Any) -> None:
        """Take an item of the runtime's that waits for nothing."""
        self.items.append(item)
        self._wake()

    def _put_behind(self, inbox: Inbox, item: Any) -> None:
        """Take an item of the runtime's that waits for the messages before it."""
        if self._ending is not None:
            self.cell.refuse(item)
            return
        with self._lock:
            self._behind.append(_Barrier(item, len(inbox) + len(self.blocked), {}))
        self._release()

    def _release(self) -> None:
        """Deliver those items that no message is before any more."""
        while self._behind:
            with self._lock:
                inbox = self.inbox
                # An inbox may lose messages without saying so.
                empty = inbox is None or not (self._resting or len(inbox) or self.blocked)
                due = (
                    self._behind[:]
                    if empty
                    else [*takewhile(lambda it: it.left <= 0, self._behind)]
                )
                del self._behind[: len(due)]
            if not due:
                return
            for barrier in due:
                self.cell.system.world.deliver_after_inbox(self.cell, barrier.item)

    def _gone(self, envelope: Any) -> None:
        """Learn that a message waits no more."""
        for barrier in self._behind:
            if barrier.later.pop(id(envelope), None) is None:
                barrier.left -= 1

    def _offer(self, inbox: Inbox, envelope: MessageEnvelope) -> None:
        if self._ending is not None or not self.cell.is_alive:
            if self.cell.is_alive and self.configuration.activation is not None:
                self._late.append(envelope)  # for the next incarnation
            else:
                self.cell.refuse(envelope)
            return
        try:
            refused = self._try(inbox, envelope)
        except Exception as error:
            self._failed(envelope, error)
            if envelope.reply is None:
                raise
            return
        if refused is None:
            self._wake()
        elif type(refused) is not Full and isfuture(refused):
            envelope.remote_delivery = refused
            refused.add_done_callback(partial(arrived, envelope))
        elif type(refused) is not Full:
            self._drop(refused)
            if refused is not envelope:
                self._wake()
        elif refused is Full.WAIT and envelope.reply is not None:
            self.block(envelope, None)
        else:
            envelope.full = refused  # the code that sent the message reads it
            if envelope.reply is not None:
                envelope.reply.set_exception(self.report_full(envelope))
        if self._behind:
            self._release()

    def _failed(self, envelope: MessageEnvelope, error: Exception) -> None:
        """Learn that the inbox has failed to take an envelope."""
        if envelope.reply is None:
            emit_dropped(envelope, error)
            return
        # This is the only reply that the sender of an ask gets.
        reason = f"its mailbox failed: {quoted(error)}"
        failed = MessageDropped(self.cell.full_path, envelope.message, reason)
        failed.__cause__ = error
        emit_dropped(envelope, failed)
        envelope.reply.set_exception(failed)

    def _try(self, inbox: Inbox, envelope: MessageEnvelope) -> Any:
        """Put an envelope in; if it is full, make room first."""
        with self._lock:
            for barrier in self._behind:
                barrier.later[id(envelope)] = envelope
            # Those that wait for room come first.
            refused = Full.WAIT if self.blocked else self._put_in(inbox, envelope)
        is_ask = envelope.reply is not None
        # An ask behind other senders waits in any case; a sweep for each would be quadratic.
        if type(refused) is not Full or (self.is_fifo and self.blocked and is_ask):
            return refused
        if self._is_sweep_due():
            self.forget_canceled_asks()
            with self._lock:
                refused = Full.WAIT if self.blocked else self._put_in(inbox, envelope)
        return refused

    def _is_sweep_due(self) -> bool:
        """Count a message that found no room; tell whether enough of them came for a sweep."""
        self._unswept -= _SWEPT_FOR_EACH
        if self._unswept > 0:
            return False
        self._unswept = self.waiting
        return True

    def _put_in(self, inbox: Inbox, envelope: MessageEnvelope) -> Any:
        """Put an envelope in, and return the result of the inbox. The caller has the lock."""
        refused = inbox.put(envelope)
        if refused is not None and type(refused) is not Full and not isfuture(refused):
            self._gone(refused)
        return refused

    def _sweep(self, inbox: Inbox) -> list[MessageEnvelope]:
        """Remove withdrawn messages; return those to refuse, without the lock."""
        withdrawn: list[MessageEnvelope] = []

        def leaves(item: Queued) -> bool:
            reply = unpack_item(item)[1]
            if reply is None or not reply.done():
                if type(item) is not MessageEnvelope or item.reason_to_skip() is None:
                    return False
                withdrawn.append(item)
            self._gone(item)
            return True

        inbox.sweep(leaves)
        return withdrawn

    def forget_canceled_asks(self) -> None:
        """Remove withdrawn messages, and accept messages that wait for room."""
        if self.inbox is not None:
            with self._lock:
                withdrawn = self._sweep(self.inbox)
            for item in withdrawn:
                self._refuse(item)
        self._admit()

    def _refuse(self, item: MessageEnvelope) -> None:
        error = item.reason_to_skip()
        if error is not None:
            refuse(self.cell, item.message, item.reply, Refusal(error), item)

    def block(self, envelope: MessageEnvelope, waiting: Any) -> None:
        """Let the sender of an envelope wait for room; see `blocked`."""
        if len(self.blocked) >= self._many:
            # Senders that have given up must not pile up while nothing is taken.
            for each in self.blocked:
                if _has_given_up(*each):
                    self._gone(each[0])
            self.blocked = deque(each for each in self.blocked if not _has_given_up(*each))
            self._many = max(_MANY, 2 * len(self.blocked))
        self.blocked.append((envelope, waiting))
        token = envelope.cancellation
        if token is not None and waiting is not None:

            def withdraw() -> None:
                if not waiting.done():
                    self._refuse(envelope)
                    waiting.set_result(None)

            when_settled(waiting, token.on_cancel(withdraw))

    def report_full(self, envelope: MessageEnvelope) -> MailboxFull:
        """Make the same error as `full_error`, and emit an event."""
        error = self.full_error(envelope)
        emit_dropped(envelope, error)
        return error

    def full_error(self, envelope: MessageEnvelope) -> MailboxFull:
        """Make the error of a message that finds no room."""
        mailbox = self.configuration.props.mailbox
        capacity = None if mailbox is None else mailbox.capacity
        return MailboxFull(self.cell.full_path, envelope.message, capacity or 0)

    def _drop(self, dropped: Any) -> None:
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

    def _wake(self) -> None:
        self._waking = False
        self.cell.system.world.wake(self.cell)

    # ------------------------------------------------------------ in, from other threads

    def tell_from_thread(self, message: Any, options: SendOptions | None) -> None:
        """Take a message from another thread.

        Raises:
            MailboxFull: If there is no room.
        """
        cell, inbox = self.cell, self.inbox
        envelope = MessageEnvelope(cell, message, "tell", None, options, None)
        withdrawn: list[MessageEnvelope] = []
        refused: Any = envelope
        with self._lock:
            open_ = self.inbox is not None and self._ending is None
            if inbox is not None and open_:
                for barrier in self._behind:
                    barrier.later[id(envelope)] = envelope
                refused = self._put_in(inbox, envelope)
                if type(refused) is Full and self._is_sweep_due():
                    withdrawn = self._sweep(inbox)
                    refused = self._put_in(inbox, envelope)
            must_wake = refused is not envelope and type(refused) is not Full and not self._waking
            if must_wake:
                self._waking = True
        for item in withdrawn:
            self._on_loop(self._refuse, item)
        if not open_:
            self._on_loop(cell.refuse, envelope)
        elif type(refused) is Full:
            error = self.full_error(envelope)
            self._on_loop(lambda: emit_dropped(envelope, error))
            raise error
        elif refused is not None:
            self._on_loop(self._drop, refused)
        if must_wake:
            self._on_loop(self._wake)
        if self._behind:
            self._on_loop(self._release)

    def _on_loop(self, function: Callable[..., object], *args: Any) -> None:
        try:
            self.cell.system.loop.call_soon_threadsafe(function, *args)
        except RuntimeError:  # the loop is closed: only this thread is left
            for item in args:
                cell = self.cell
                cell.system.dead_letter(item.message, cell.full_path, "its event loop is closed")

    # ------------------------------------------------------------ out

    def popleft(self) -> Any:
        """Return the next item; if there is none after all, one that does nothing."""
        if self.items:
            return self.items.popleft()
        fifo: Any = self.inbox
        if self.is_fifo and not self._behind and fifo is not None and fifo.items:
            taken = fifo.items.popleft()
            if self.blocked:
                self._admit()
            return taken
        envelope = self._take()
        if envelope is not None:
            self._admit()
            return envelope
        if not self.items and not self._resting:
            self._release()
        if self.items:
            return self.items.popleft()
        if self._ending is not None and not self._resting:
            ending, self._ending = self._ending, None
            return ending
        return PROBE

    def take_chosen(self, envelope: MessageEnvelope) -> Any:
        """Take out the item that a scheduler chose from `candidates`."""
        inbox: Any = self.inbox
        inbox.remove(envelope)
        self._gone(envelope)
        self._admit()
        return envelope

    def _take(self) -> MessageEnvelope | None:
        if self.inbox is None or self._resting:
            return None
        try:
            with self._lock:
                taken = self.inbox.take()
                if self._behind and taken is not None:
                    self._gone(taken)
        except Exception:
            # A broker that is out of reach must not end the actor.
            cell = self.cell
            text = "the mailbox of %s failed; the next attempt follows soon"
            cell.system.log.exception(text, cell.full_path)
            self._resting = True
            cell.system.world.call_later(_REST, self._rested, f"mailbox of {cell.ref.path}")
            return None
        return None if taken is None else self._enveloped(taken)

    def _enveloped(self, item: Queued) -> MessageEnvelope:
        """Put an item into an envelope if it has none: it came from a broker, say."""
        if type(item) is MessageEnvelope:
            return item
        # Only in a FIFO do messages wait bare.
        message, reply = unpack_item(item) if self.is_fifo else (item.message, None)
        return in_envelope(self.cell, message, reply)

    def _rested(self) -> None:
        self._resting = False
        self._wake()

    def _admit(self) -> None:
        """Put in the messages that wait for room, in order; then deliver the items that are due."""
        while self.inbox is not None and self.blocked:
            envelope, waiting = self.blocked[0]
            if _has_given_up(envelope, waiting):
                self._gone(envelope)
            elif (
                not (self.is_fifo and envelope.is_simple) and envelope.reason_to_skip() is not None
            ):
                self._gone(envelope)
                self._refuse(envelope)
                settle(waiting)
            else:
                try:
                    with self._lock:
                        refused = self._put_in(self.inbox, envelope)
                except Exception as failed:
                    self.blocked.popleft()
                    self._gone(envelope)
                    self._failed(envelope, failed)
                    if waiting is not None:
                        waiting.set_exception(failed)
                    continue
                if type(refused) is Full:
                    break
                if refused is not None:
                    self._drop(refused)
                self._wake()
                settle(waiting)
            self.blocked.popleft()
        if self._behind:
            self._release()

    def take_matching(self, wanted: Callable[[Any], bool], room: int | None) -> list[Any]:
        """Take out those messages that are *wanted*, in order, also of senders that wait for room.

        There are at most *room* of them; None means any number.
        """
        taken: list[Any] = []

        def take(item: Any) -> bool:
            if (room is not None and len(taken) >= room) or not wanted(item):
                return False
            taken.append(self._enveloped(item))
            self._gone(item)
            return True

        for item in list(self.items):
            if type(item) is MessageEnvelope and take(item):
                self.items.remove(item)
        if self.inbox is not None:
            with self._lock:
                self.inbox.sweep(take)
        for entry in list(self.blocked):
            envelope, waiting = entry
            if not _has_given_up(envelope, waiting) and take(envelope):
                self.blocked.remove(entry)
                settle(waiting)
        self._admit()
        return taken

    # ------------------------------------------------------------ the rest

    @property
    def waiting(self) -> int:
        """How many messages wait in the inbox."""
        inbox: Any = self.inbox
        return 0 if inbox is None or self._resting else len(inbox.items if self.is_fifo else inbox)

    @property
    def is_clear(self) -> bool:
        """Whether nothing waits in front of a message that comes now."""
        if self.items or self._ending is not None or self._resting:
            return False
        return self.inbox is None or not (self.inbox.is_elsewhere or len(self.inbox))

    def __len__(self) -> int:
        ending = self._ending is not None and not self._resting
        return len(self.items) + self.waiting + ending

    def leftovers(self) -> list[Any]:
        """Take out everything, for good: the actor stops."""
        items = list(self.items)
        self.items.clear()
        self._ending = None  # the caller stops the actor
        inbox = self.inbox
        if inbox is not None:
            with self._lock:
                self.inbox = None
                items += [self._enveloped(each) for each in self._given_up(inbox)]
                items += [barrier.item for barrier in self._behind]
                self._behind.clear()
        blocked, self.blocked = self.blocked, deque()
        for envelope, waiting in blocked:
            if waiting is None:
                items.append(envelope)
            elif not waiting.done():
                if self.configuration.activation is not None:
                    items.append(envelope)  # the host keeps it for the next incarnation
                    waiting.set_result(None)
                    continue
                stopped = stopped_error(self.cell, envelope.message)
                emit_dropped(envelope, stopped)
                waiting.set_exception(stopped)
        late, self._late = self._late, []
        return items + late

    def _given_up(self, inbox: Inbox) -> list[Queued]:
        """Ask an inbox for what is left, a few times if it fails."""
        left: list[Queued] = []
        for _ in range(_ATTEMPTS):
            try:
                for item in inbox.close():
                    left.append(item)  # noqa: PERF402 - what came before it failed is kept
            except Exception:
                path = self.cell.full_path
                self.cell.system.log.exception("the mailbox of %s failed to close", path)
            else:
                break
        return left


CellMailbox: TypeAlias = "deque[object] | MessageQueue | ClosedMailbox"
"""The mailbox of a plain actor, of an actor with settings, or of one that stops."""

_MANY: Final = 64
"""Above this number of blocked senders, those are looked for that have given up."""

_SWEPT_FOR_EACH: Final = 32
"""Waiting messages that are looked at, on average, for each that finds no room."""

_ATTEMPTS: Final = 3
"""How often an inbox is asked for the messages left in it, if that fails."""


def inbox_at_server(cell: Cell) -> Inbox | None:
    """Return the inbox of an actor if its messages wait at a server; else None."""
    inbox = None if cell.configuration is None else cell.configuration.inbox
    return inbox if inbox is not None and inbox.is_elsewhere else None


def _has_given_up(envelope: MessageEnvelope, waiting: Any) -> bool:
    return bool(envelope.reply.done() if waiting is None else waiting.done())
