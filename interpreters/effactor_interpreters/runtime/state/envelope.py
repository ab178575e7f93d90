"""`MessageEnvelope`: a message with its sender, deadline, headers and the like.

Most messages travel bare. One is put into an envelope if its sender adds something (headers, a
priority, a cancellation token; a deadline, if the message has to wait), or if its receiver needs
more than the message: it has middleware, its handlers read `self.context.message`, its mailbox has
priorities, or somebody listens to events. So does what follows from an overlapping handler, if the
receiver's handlers overlap: see `Router.rest`.
"""

from __future__ import annotations

from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import replace
from datetime import timedelta
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Final, NoReturn, final

from typing_extensions import override

from effactor.actors._envelope import SendOptions
from effactor.errors import AskCancelled, AskFailed, MessageDropped, Unhandled
from effactor.events import Sent
from effactor.traces._record import brief

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Mapping
    from datetime import datetime

    from effactor.actors._envelope import CancellationToken, MessageKind
    from effactor.actors._mailbox_order import Full
    from effactor.actors._ref import ActorRef
    from effactor_interpreters.fibers.context_propagation import Carried
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.configuration import Routing
    from effactor_interpreters.runtime.state.runs import Run

_NO_HEADERS: Final[Mapping[str, Any]] = MappingProxyType({})

ACTS_FOR: Final[ContextVar[MessageEnvelope | Routing | None]] = ContextVar(
    "effactor_acts_for", default=None
)
"""In the tasks that a handler makes, if it is followed or may overlap others: its envelope, or
without one the router for which it handles messages."""


@final
class MessageEnvelope:
    """A message with its envelope. Handlers and middleware get this object, as `Envelope`."""

    # What every envelope sets has a slot; the rest is rare, and the class's until it is set:
    # an ask in an envelope is a fifth quicker so.
    __slots__ = (
        "__dict__",
        "caused_by",
        "cell",
        "further",  # set only behind middleware
        "handled_by",
        "is_handled",
        "is_simple",
        "kind",
        "limit",
        "message",
        "options",
        "reply",
        "sender_cell",
        "sent",
        "stashed",  # set by the pipeline only
    )

    full: Full | None = None  # why the inbox did not take it
    source: str = ""  # path of its sender, where a simulated world keeps them apart
    stream: Any = None  # of replies, if its sender wants one
    remote_delivery: Any = (
        None  # a future that is done when a mailbox outside of this process has it
    )
    is_from_server: bool = False  # whether it comes from a mailbox at a server
    may_wait: bool = True  # whether it may wait for room in another process
    call: int = 0  # the number of the call that has brought it over a link
    tell_waiter: Any = None  # the future of a `tell` that waits for room in the mailbox
    event_position: Any = (
        None  # in a simulation, when it was sent, and which effect of its sender it is
    )
    trail: Any = None  # what an earlier message passes on to all that follow from it
    span: int = 0  # its number in the events; 0 if there was no listener when it was sent
    parent_span: int | None = None  # of the message that its sender was handling
    carried: Carried | None = None  # its sender's context variables, if the system carries some
    has_span: bool = False  # whether another process has made the span of its handling
    delivered: float | None = None  # when its handler began, if there are metrics
    _sent_at: datetime | None = None
    inherited_token: CancellationToken | None = None  # of the message that its sender was handling
    _id: str | None = None
    _within: MessageEnvelope | None = None
    refused: AskFailed | None = None  # why middleware or its handler has refused it
    is_limited: bool = False  # whether a timer ends its wait when its time to live is over

    def __init__(
        self,
        cell: Cell,
        message: Any,
        kind: MessageKind,
        sender: Cell | Run | None,
        options: SendOptions | None,
        limit: float | None,
    ) -> None:
        # Behind middleware, the call of the rest: a coroutine, `RUNNING`, the waiter for its end,
        # or None.
        self.further: Any
        self.stashed: bool  # whether its handler has set it aside: it comes again
        # The envelope that its sender was handling, if that is known, or for a task the router
        # whose handler made it; None once it has been handled.
        self.caused_by: MessageEnvelope | Routing | None = None
        system = cell.system
        self.cell: Cell = cell
        self.message: Any = message
        self.reply: Any = None  # where its reply goes; None also while no sender has to wait for it
        self.kind: MessageKind = kind
        self.sender_cell: Cell | Run | None = sender
        self.options: SendOptions | None = options
        self.limit: float | None = limit  # when its sender stops waiting, on the loop's clock
        # Whether it has no options, token, stream or trail.
        self.is_simple: bool = options is None
        self.sent: float = system.time()
        self.handled_by: Cell = cell  # the cell whose driver handles it
        self.is_handled: bool = False  # whether that is happening now
        # As `current_envelope`, without its calls.
        if sender is None:
            envelope: Any = ACTS_FOR.get()
            if envelope is not None and type(envelope) is not MessageEnvelope:
                self.caused_by, envelope = envelope, None
        else:
            extras = sender.extras_if_made
            envelope = None if extras is None else extras.envelope
        if envelope is not None:
            self.caused_by = envelope
            if envelope.trail is not None:
                self.trail, self.is_simple = envelope.trail, False
            if kind == "ask" and envelope.cancellation is not None:
                # The token that cancels the sender's own message cancels this ask, too.
                self.inherited_token, self.is_simple = envelope.cancellation, False
            if options is None or options.correlation_id is None:
                # Only the first, which names the conversation: a chain of all would never end.
                self._within = envelope._within or envelope  # noqa: SLF001 - of its own class
        if system.traced:
            if carrier := system.carrier:
                self.carried, self.is_simple = carrier.capture(), False
                if options is not None and options.headers:
                    self.carried = carrier.continued(options.headers, self.carried)
            self.span = system.events.next_span()
            if envelope is not None:
                self.parent_span = envelope.span or None
            if Sent in system.events.wanted:
                system.events.emit(Sent(self, message, self.sent))

    # ------------------------------------------------------------ envelope

    @property
    def actor_ref(self) -> ActorRef[Any]:
        """The actor that receives the message."""
        return self.cell.ref

    @property
    def id(self) -> str:
        """What names this sending; drawn when it is first asked for."""
        if self._id is None:
            chosen = None if self.options is None else self.options.id
            self._id = chosen or self.cell.system.world.identity()
        return self._id

    def mark_from_server(self, stored_id: str, lease: int) -> None:
        """Take the id and the number of the lease with which it came back from a server."""
        options, self.is_from_server = self.options, True
        if options is None:
            self.options = SendOptions(headers={"lease": lease})
        else:
            self.options = replace(options, headers={**options.headers, "lease": lease})
        self._id = self.options.id or stored_id

    @property
    def correlation_id(self) -> str:
        """What names the conversation."""
        chosen = None if self.options is None else self.options.correlation_id
        if chosen is not None:
            return chosen
        # The conversation goes on, whatever becomes of the sender's own message.
        return self.id if self._within is None else self._within.correlation_id

    @property
    def sender(self) -> ActorRef[Any] | None:
        """Who sent it."""
        return None if self.sender_cell is None else self.sender_cell.ref

    @property
    def sent_at(self) -> datetime:
        """When it was sent, in UTC."""
        if self._sent_at is None:
            # Once: the machine's time of day and the loop's clock drift apart.
            system = self.cell.system
            self._sent_at = system.world.now() + timedelta(seconds=self.sent - system.time())
        return self._sent_at

    @property
    def deadline(self) -> datetime | None:
        """When its sender stops waiting, in UTC."""
        limit = self.limit
        return None if limit is None else self.sent_at + timedelta(seconds=limit - self.sent)

    @property
    def headers(self) -> Mapping[str, Any]:
        """What its sender wrote on it."""
        return _NO_HEADERS if self.options is None else MappingProxyType(self.options.headers)

    def outgoing_headers(self) -> dict[str, Any]:
        """Return its headers for another process, with those of its trace."""
        carried = None if self.is_handled else self.carried  # a stand-in has begun its span
        return {**self.headers, **self.cell.system.carrier.headers(carried)}

    @property
    def cancellation(self) -> CancellationToken | None:
        """The token that takes it back."""
        chosen = None if self.options is None else self.options.cancellation
        return self.inherited_token if chosen is None else chosen

    @property
    def priority(self) -> int:
        """How urgent it is: what its sender said, or the receiver's handler."""
        chosen = None if self.options is None else self.options.priority
        return self.cell.priority_of(self.message) if chosen is None else chosen

    @property
    def passes_on(self) -> bool:
        """Whether it has something to pass on to what its handler sends."""
        return self.trail is not None or self.cancellation is not None

    @property
    def streamed(self) -> bool:
        """Whether items of a streamed reply are on their way."""
        return self.stream is not None and self.stream.has_sent

    @property
    def time_of_day(self) -> Callable[[], datetime]:
        """What returns the time of day, in UTC."""
        return self.cell.system.world.now

    def drop(self, reason: str = "") -> NoReturn:
        """Refuse the message, from a middleware.

        Raises:
            MessageDropped: Always; it completes an ask, and a tell becomes a dead letter.
        """
        self.refused = MessageDropped(self.cell.full_path, self.message, reason)
        raise self.refused

    @override
    def __repr__(self) -> str:
        return f"<{self.kind} {brief(self.message)} to {self.cell.ref.path}>"

    # ------------------------------------------------------------ its end

    def reason_to_skip(self) -> AskFailed | None:
        """Say why the message is not to be handled any more; None if it is."""
        token = self.cancellation
        if token is not None and token.cancelled:
            return self.cancelled_error()
        lives = self.time_to_live
        if lives is not None and self.cell.system.time() - self.sent > lives:
            return self.expired_error()
        return None

    @property
    def time_to_live(self) -> float | None:
        """For how many seconds it may wait; None for ever."""
        chosen = None if self.options is None else self.options.time_to_live
        if chosen is None:
            configuration = self.cell.configuration
            chosen = None if configuration is None else configuration.time_to_live
        return chosen

    def expired_error(self) -> MessageDropped:
        """Make the error of a message that has waited for too long."""
        reason = f"the message waited longer than its time to live, {self.time_to_live:g} s"
        return MessageDropped(self.cell.full_path, self.message, reason)

    def cancelled_error(self) -> AskCancelled:
        """Make the error of an ask whose token was cancelled."""
        token = self.cancellation
        reason = "" if token is None else token.reason
        return AskCancelled(self.cell.full_path, self.message, reason)

    def unhandled(self, cell: Cell) -> Unhandled:
        """Make the error of a message that no handler takes."""
        self.refused = error = Unhandled(cell.full_path, self.message, cell.behavior.names)
        return error


class Question(tuple[Any, Any]):
    """A mailbox item that wants a reply: the message, and where its reply goes.

    It is a class of its own, so that messages may be tuples. An envelope carries its reply itself.
    """

    __slots__ = ()


def item_of(message: Any, reply: Any) -> Any:
    """Return the mailbox item for a message, an envelope or a system message."""
    if type(message) is MessageEnvelope:
        message.reply = reply
        return message
    return message if reply is None else Question((message, reply))


def unpack_item(item: Any) -> tuple[Any, Any]:
    """Return what a mailbox item holds, as `item_of` takes it: a message, and its reply or None."""
    if type(item) is Question:
        return item
    return item, item.reply if type(item) is MessageEnvelope else None


def in_envelope(cell: Cell, message: Any, reply: Any) -> MessageEnvelope:
    """Put a message that has travelled bare into an envelope; its sender is not known."""
    envelope = MessageEnvelope(cell, message, "tell" if reply is None else "ask", None, None, None)
    envelope.reply = reply
    return envelope


def current_envelope(sender: Any) -> MessageEnvelope | None:
    """Return the envelope that a sender is handling, or for which a task acts."""
    if sender is not None:
        return envelope_of(sender)
    found = ACTS_FOR.get()
    return found if type(found) is MessageEnvelope else None


def envelope_of(sender: Any) -> MessageEnvelope | None:
    """Return the envelope that a sender is handling, if it is an actor that handles one."""
    extras = getattr(sender, "extras_if_made", None)
    found: MessageEnvelope | None = None if extras is None else extras.envelope
    return found


@contextmanager
def because_of(sender: Any, envelope: MessageEnvelope | None) -> Generator[None, None, None]:
    """Let what a timer of *sender* sends be caused by the message that set the timer.

    The sender may be handling another message meanwhile.
    """
    extras = getattr(sender, "extras_if_made", None)
    if extras is None:
        yield
        return
    outer, extras.envelope = extras.envelope, envelope
    try:
        yield
    finally:
        extras.envelope = outer
