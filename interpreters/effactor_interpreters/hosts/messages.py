"""Messages over a link: their envelopes, streamed replies, and the refs of the other end.

A home and its hosts have one tree of paths. A ref to an actor of another process is bound to a
`CellProxy`. A host sends all such messages to its home, and the home passes them on.
"""

from __future__ import annotations

from asyncio import CancelledError
from collections import deque
from functools import partial
from typing import TYPE_CHECKING, Any, final

from typing_extensions import override

from effactor.actors._envelope import CancellationToken, SendOptions
from effactor.actors._ref import ActorRef, binding_of
from effactor.errors import AskLost
from effactor_interpreters.fibers.spans import Tracer
from effactor_interpreters.hosts.calls import Answer, CallLink, Outcome, PendingCall
from effactor_interpreters.remote.cells import RemoteCell
from effactor_interpreters.runtime.actors.finding import missing
from effactor_interpreters.runtime.asking.streamed_reply import produce
from effactor_interpreters.runtime.lifecycle import stop_requests
from effactor_interpreters.runtime.lifecycle.join import when_stopped
from effactor_interpreters.runtime.lifecycle.stop_requests import stop_cell
from effactor_interpreters.runtime.state import replies
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.cell_extras import CellExtras
from effactor_interpreters.runtime.state.envelope import (
    MessageEnvelope,
    Question,
    item_of,
    reply_or_delivery,
)
from effactor_interpreters.runtime.state.runs import acting
from effactor_interpreters.runtime.state.system_messages import StopRequest
from effactor_interpreters.runtime.state.time_to_live import start_expiry_timer
from effactor_interpreters.runtime.system.scheduled_messages import Tick

if TYPE_CHECKING:
    from asyncio import Future
    from collections.abc import Callable

    from effactor.actors._ref import HowToStop
    from effactor_interpreters.hosts.persistent_sends import SendsFromHost

# An envelope is rebuilt from the fields of the original.
# pyright: reportPrivateUsage=false
# Calls have no keywords.
# ruff: noqa: SLF001, FBT001


@final
class RemoteOutlet:
    """Takes the place of a stream, or of the followers of a task, that the other end has."""

    produce: Any = produce
    generates: bool = False
    closed: bool = False
    has_sent: bool = False

    def __init__(self, answer: Answer, index: int, ahead: int, *, follows: bool = True) -> None:
        self._answer, self._index = answer, index
        self._produced = 0
        self.credits: int = ahead
        self.follows: bool = follows

    def done(self) -> bool:
        """Tell whether the other end has left the stream, or has its answer."""
        return self.closed or self._answer.done()

    def push(self, item: Any) -> None:
        """Send an item, whether there is room or not. One that cannot travel ends its stream."""
        try:
            if not self.closed:
                self._answer.via.put("item", self._answer.number, (self._index, item))
        except TypeError as error:
            if self._index or self._answer.done():  # an event fails the task that emits it
                raise
            self.closed = True
            self._answer.set_exception(error)
        self.credits, self._produced, self.has_sent = self.credits - 1, self._produced + 1, True

    async def room(self) -> None:
        """Wait until the other end has given more credits."""
        if self.credits <= 0 and not self.closed:
            before = self._produced
            given = await self._answer.via.ask("room", self._answer.number, self._index)
            self.credits = given - (self._produced - before)


class MessageLink(CallLink):
    """A link that carries messages."""

    def owner(self, ref: ActorRef[Any]) -> Cell | None:
        """Find the actor to which the other end has sent something."""
        raise NotImplementedError

    def forward(
        self,
        end: Callable[[Outcome, Any], object],
        envelope: MessageEnvelope,
        *what: Any,
        sends: SendsFromHost | None = None,
    ) -> Callable[..., None]:
        """Make a call with a message and its envelope. The result cancels it."""
        system, stream, trail = self.system, envelope.stream, envelope.trail
        sender, options, token = envelope.sender_cell, envelope.options, envelope.cancellation
        relay = None if trail is None else trail.relay()
        wishes = {
            "id": envelope.id if envelope.is_from_server else options and options.id,
            "correlation_id": envelope.correlation_id,
            "headers": envelope.outgoing_headers(),
            "priority": options and options.priority,
            "time_to_live": envelope.time_to_live if envelope.cell.is_elsewhere else None,
        }
        about = {
            "kind": envelope.kind,
            "id": envelope.id,
            "options": wishes,
            "sender": sender.ref if isinstance(sender, Cell) and sender.system is system else None,
            "cause": getattr(envelope.caused_by, "call", 0),
            "age": system.time() - envelope.sent,
            "timeout": None if envelope.limit is None else envelope.limit - envelope.sent,
            "has_token": token is not None,
            "stream": stream and (stream.credits, stream.follows),
            "trail": relay and relay.parent,
            "has_span": envelope.is_handled,  # by a proxy
            "is_traced": system.carrier.tracer is not None,
        }
        number = self.call(PendingCall(end, (stream, relay, sends), envelope), *what, about)

        def cancel(*, interrupts: bool) -> None:
            if number in self.calls:
                reason = token.reason if token is not None and token.cancelled else None
                self.post("cancel", number, reason, interrupts, bool(stream and stream.done()))

        return cancel

    def _sender(self, about: dict[str, Any]) -> Cell | None:
        """Find the sender: the very handler that waits for the other end, if there is one."""
        bound = about["sender"] and binding_of(about["sender"])
        cause = self.calls.get(about["cause"])
        if cause is not None and cause.envelope.handled_by.front is bound:
            bound = cause.envelope.handled_by
        return bound if isinstance(bound, Cell) else None

    def _follow(self, about: dict[str, Any]) -> None:
        """Trace on a host while its home does, with the global provider of the host's process."""
        if self.sign < 0 and about["is_traced"] == (self.system.carrier.tracer is None):
            self.system.trace_with(Tracer(None) if about["is_traced"] else None)

    def deliver(self, answer: Answer, cell: Cell, message: Any, about: dict[str, Any]) -> Answer:
        """Give an actor a message that was forwarded, as an ask."""
        self._follow(about)
        sender = self._sender(about)
        envelope = MessageEnvelope(cell, message, about["kind"], sender, _options(about), None)
        envelope._id, envelope.sent = about["id"], envelope.sent - about["age"]
        envelope.call, envelope.has_span = answer.number, about["has_span"]
        if about["timeout"] is not None:
            envelope.limit = envelope.sent + about["timeout"]
        if about["stream"] is not None:
            envelope.stream = RemoteOutlet(
                answer, 0, about["stream"][0], follows=about["stream"][1]
            )
        envelope.trail = about["trail"] and about["trail"](RemoteOutlet(answer, 1, 1))
        answer.is_optional = about["kind"] != "ask"
        answer.interrupt = partial(_interrupt, answer, envelope)
        with acting(sender or cell):  # so a system that shuts down lets it in
            self.system.world.deliver(cell, item_of(envelope, answer))
        start_expiry_timer(envelope, answer)
        return answer

    def do_send(
        self, answer: Answer, ref: ActorRef[Any], message: Any, waits: bool, about: Any
    ) -> Any:
        """Ask an actor, or tell it something; a tell ends when the mailbox has it."""
        cell = self.owner(ref)
        if cell is None:
            raise missing(self.system, ref.path, message, suggests=False)
        if about["kind"] == "ask":
            return self.deliver(answer, cell, message, about)
        self._follow(about)
        with acting(self._sender(about) or cell):
            if not waits:
                return cell.tell_nowait(message, _options(about))
            room = cell.send(message, _options(about), None)
        return room and follow(answer, room)

    def do_room(self, answer: Answer, number: int, index: int) -> Any:
        """Return the credits of a stream as soon as it has some."""

        async def credits_of(outlet: Any) -> int:
            await outlet.room()
            return max(1, int(outlet.credits))

        if number not in self.calls:
            return 1
        outlet = self.calls[number].outlets[index]
        return follow(answer, self.system.loop.create_task(credits_of(outlet)))

    def do_tick(self, answer: Answer, ref: ActorRef[Any], message: Any) -> Any:
        """Deliver the message of a recurring timer; the call ends when its handler begins."""
        if (cell := self.owner(ref)) is None:
            raise missing(self.system, ref.path, message, suggests=False)
        self.system.world.deliver(cell, Question((Tick(cell, message), answer)))
        return answer

    def do_stop(self, _answer: Answer, ref: ActorRef[Any], mode: HowToStop, by: Any) -> None:
        """Stop an actor, on behalf of the actor *by*."""
        if (cell := self.owner(ref)) is not None:
            with acting(self._sender({"sender": by, "cause": 0}) or cell):
                stop_cell(cell, mode)

    def do_join(self, answer: Answer, ref: ActorRef[Any]) -> Any:
        """Return why an actor has stopped, when it has."""
        if (cell := self.owner(ref)) is None:
            return "has stopped"
        ended = replies.Callback(lambda _: replies.settle(answer, cell.ended), answer.done)
        when_stopped(cell, ended)
        return answer


def follow(answer: Answer, future: Future[Any]) -> Answer:
    """Settle an answer with the outcome of a future, which a cancellation of the call cancels."""

    def ended(_future: object) -> None:
        error = CancelledError() if future.cancelled() else future.exception()
        if error is None:
            replies.settle(answer, future.result())
        elif not answer.done():
            answer.set_exception(error)

    future.add_done_callback(ended)
    answer.interrupt = lambda *_: future.cancel()
    return answer


def _options(about: dict[str, Any]) -> SendOptions:
    token = CancellationToken() if about["has_token"] else None
    return SendOptions(**about["options"], cancellation=token)


def _interrupt(
    answer: Answer, envelope: MessageEnvelope, reason: str | None, interrupts: bool, is_left: bool
) -> None:
    """Cancel the handler of a message, whose end is the answer; or else cancel the message."""
    if is_left and envelope.stream is not None:
        envelope.stream.closed = interrupts = True
    is_cancelled = envelope.is_handled and interrupts
    if reason is not None and envelope.cancellation is not None:
        envelope.cancellation.cancel(reason)
    elif is_cancelled:
        envelope.handled_by.cancel()
    if not is_cancelled and not answer.done():
        answer.set_exception(envelope.cancelled_error())
        envelope.cell.system.world.asker_left(envelope.cell)


@final
class CellProxy(RemoteCell):
    """An actor at the other end of a link."""

    __slots__ = ("_link", "_target")

    def __init__(self, link: MessageLink, target: ActorRef[Any]) -> None:
        super().__init__(self._forward, link.system, f"/{link.system.name}{target.path}")
        self.ref: ActorRef[Any] = ActorRef(target.path, target.incarnation, self)
        self.mailbox: Any = deque()  # nothing waits here
        self._link = link
        self._target = target if target.incarnation is None else self.ref

    def _forward(self, envelope: MessageEnvelope) -> None:
        reply = reply_or_delivery(envelope)
        message = envelope.message

        def end(outcome: Outcome, value: Any) -> None:
            if reply.done():
                return
            if outcome == "value":
                reply.set_result(value)
            elif outcome == "raised":
                replies.handler_failed(reply, value)
            else:
                reply.set_exception(value or AskLost(self.full_path, message))

        cancel = self._link.forward(end, envelope, "send", self._target, message, envelope.may_wait)
        if not reply.done():
            replies.when_settled(reply, partial(cancel, interrupts=False))

    @override
    def accept(self, item: Any) -> None:
        if isinstance(item, StopRequest):
            by = self.system.actor_or_run()
            self._link.post(
                "stop", self._target, item.mode, by.ref if isinstance(by, Cell) else None
            )
        elif isinstance(item, Tick):
            self._link.call(
                PendingCall(partial(self._ticked, item)), "tick", self._target, item.message
            )
        else:
            super().accept(item)

    def _ticked(self, tick: Tick, outcome: Outcome, error: Any) -> None:
        tick.taken = outcome == "value"  # else the timer sends no more
        if outcome == "refused":
            self.system.dead_letter(tick.message, self.full_path, str(error))

    @property
    @override
    def extras(self) -> CellExtras:  # type: ignore[override]  # pyright: ignore[reportIncompatibleMethodOverride]
        """Who waits for the actor's end; from its first use on, the other end reports that."""
        if self.extras_if_made is None:
            self.extras_if_made: CellExtras | None = CellExtras()
            self.system.loop.call_soon(
                self._link.call, PendingCall(self._ended), "join", self._target
            )
        return self.extras_if_made

    def _ended(self, outcome: Outcome, reason: Any) -> None:
        stop_requests.close(self, reason if outcome == "value" else "was lost with its host")
        self.halt()
        stop_requests.notify_of_end(self)
