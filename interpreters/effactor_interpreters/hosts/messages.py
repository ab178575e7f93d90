"""Sends actor messages between processes, with their envelopes, streamed replies and refs.

A home and its hosts share one tree of actor paths. A ref to an actor in another process is bound to
a `CellProxy`. A host sends all messages for such actors to its home, which forwards them.
"""

from asyncio import CancelledError, Future
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, cast, final, override

from effactor._steps.keys import StepKey
from effactor._steps.progress import ProgressAttempt, StepProgress, WriteProgress
from effactor._steps.subtasks import SubtaskId
from effactor.actors._envelope import CancellationToken, MessageKind, SendOptions
from effactor.actors._errors import AskLost
from effactor.actors._ref import ActorRef, HowToStop
from effactor_interpreters.fibers.context.spans import Tracer
from effactor_interpreters.hosts.calls import (
    Answer,
    CallCancellation,
    CallConnection,
    CallResult,
    ItemReceiver,
    OutletName,
    PendingCall,
)
from effactor_interpreters.hosts.checkpoints import ForwardedScope, RefusedCheckpoints, ScopeOfProxy
from effactor_interpreters.runtime.actors.finding import missing_actor_error
from effactor_interpreters.runtime.actors.remote_cell import RemoteCell
from effactor_interpreters.runtime.asking.streamed_reply import produce
from effactor_interpreters.runtime.backlog.stale_asks import start_expiry_timer
from effactor_interpreters.runtime.lifecycle import start_and_stop
from effactor_interpreters.runtime.lifecycle.join import when_stopped
from effactor_interpreters.runtime.lifecycle.shutdown_gate import context_inside
from effactor_interpreters.runtime.lifecycle.start_and_stop import stop_cell
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.state import replies
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.cell_extras import CellExtras
from effactor_interpreters.runtime.state.envelope import (
    ItemSink,
    MessageEnvelope,
    MessageTrail,
    Question,
    item_of,
    reply_or_delivery,
)
from effactor_interpreters.runtime.state.runs import acting_as
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.system_messages import StopRequest
from effactor_interpreters.runtime.system.scheduled_messages import Tick
from effactor_interpreters.runtime.turns.current_task import running_loop

if TYPE_CHECKING:
    from effactor_interpreters.hosts.watchdog import HostWork

# Remote calls take no keyword arguments, so booleans are positional.
# ruff: noqa: FBT001


class ForwardedEnvelope(NamedTuple):
    """The metadata that is sent along with a message to another process."""

    kind: MessageKind
    id: str
    chosen_id: str | None  # the id that the sender or a server assigned explicitly, if any
    correlation_id: str
    headers: dict[str, object]
    priority: int | None
    time_to_live: float | None
    sender: ActorRef[Any] | None
    cause: int  # the number of the remote call whose handler sent this message, or 0
    age: float  # seconds since the message was sent
    timeout: float | None  # in seconds, counted from when the message was sent
    has_token: bool
    stream_credits: int | None  # the stream's free buffer space; None if the reply is not streamed
    follows_events: bool
    make_trail: Callable[[RemoteOutlet], MessageTrail] | None
    has_span: bool  # Whether the sending process has already opened the handler's tracing span.
    is_traced: bool
    # The attempt number of the durable step that the handler's checkpoints would belong to, or 0 if
    # there is no such step.
    step_attempt: int
    has_progress_log: bool  # of a durable run
    has_log_in_memory: bool
    # The data from which the handler derives its idempotency keys, if the message has such a key.
    scope: ForwardedScope | None

    def options(self) -> SendOptions:
        """Rebuild the message's `SendOptions` in the receiving process."""
        return SendOptions(
            id=self.chosen_id,
            correlation_id=self.correlation_id,
            headers=self.headers,
            priority=self.priority,
            time_to_live=self.time_to_live,
            cancellation=CancellationToken() if self.has_token else None,
        )


def _forwarded(
    envelope: MessageEnvelope,
    make_trail: Callable[[RemoteOutlet], MessageTrail] | None,
    scope: ScopeOfProxy | None,
) -> ForwardedEnvelope:
    system = envelope.cell.system
    sender = envelope.sender_cell
    stream = envelope.stream
    options = envelope.options or SendOptions()
    records = None if isinstance(envelope.key, SubtaskId) else envelope.checkpoints
    return ForwardedEnvelope(
        kind=envelope.kind,
        chosen_id=None if envelope.key is None else str(envelope.key),
        correlation_id=envelope.correlation_id,
        id=envelope.id,
        headers=envelope.outgoing_headers(),
        priority=options.priority,
        time_to_live=envelope.time_to_live if envelope.cell.is_elsewhere else None,
        sender=sender.ref if isinstance(sender, Cell) and sender.system is system else None,
        cause=getattr(envelope.caused_by, "call", 0),
        age=system.time() - envelope.sent,
        timeout=None if envelope.limit is None else envelope.limit - envelope.sent,
        has_token=envelope.cancellation is not None,
        stream_credits=None if stream is None else stream.credits,
        follows_events=stream is not None and stream.follows,
        make_trail=make_trail,
        has_span=envelope.is_being_handled,
        is_traced=system.carrier.tracer is not None,
        step_attempt=0 if records is None else records.attempt,
        has_progress_log=envelope.progress is not None,
        has_log_in_memory=envelope.write_progress is not None,
        scope=None if scope is None else scope.forwarded,
    )


@final
class RemoteOutlet:
    """Forwards streamed reply items, or task events, to a consumer in the other process."""

    produce: Any = produce
    generates: bool = False
    closed: bool = False
    has_sent: bool = False

    def __init__(self, answer: Answer, name: OutletName, ahead: int, *, follows: bool) -> None:
        self._answer = answer
        self._name: OutletName = name
        self._produced = 0
        self.credits: int = ahead
        self.follows: bool = follows

    def done(self) -> bool:
        """Return whether the consumer has closed the stream, or the call has finished."""
        return self.closed or self._answer.done()

    def push(self, item: object) -> None:
        """Send an item, even if the consumer's buffer is full.

        An item that cannot be pickled fails the stream.
        """
        try:
            if not self.closed:
                self._answer.via.put_item(self._answer.number, self._name, item)
        except TypeError as error:
            # The item cannot be pickled. Normally we fail the remote call with this error. But if
            # the item is a task's event, or the call has already ended, raise the error in the code
            # that produced the item.
            if self._name == "events" or self._answer.done():
                raise
            self.closed = True
            self._answer.set_exception(error)
        self.credits -= 1
        self._produced += 1
        self.has_sent = True

    async def room(self) -> None:
        """Wait until the consumer has buffer space for more items."""
        if self.credits <= 0 and not self.closed:
            before = self._produced
            given = await self._answer.via.ask("room", self._answer.number, self._name)
            self.credits = given - (self._produced - before)


@final
class _StreamReceiver:
    """Feeds items from the other process into a local stream.

    Each item restarts the timeout of the remote handler that produces the items.
    """

    def __init__(self, stream: ItemSink, work: HostWork | None) -> None:
        self._stream = stream
        self._work = work
        if work is not None:
            work.waits_for_consumer = lambda: stream.credits <= 0 and not stream.closed

    @property
    def credits(self) -> int:
        return self._stream.credits

    def push(self, item: object) -> None:
        # Mark the reply as streamed, so that the handler's return value is not added as another
        # item.
        self._stream.generates = True
        self._stream.push(item)
        self._report_progress()

    async def room(self) -> None:
        await self._stream.room()
        self._report_progress()

    def _report_progress(self) -> None:
        if self._work is not None and not self._stream.closed:
            self._work.restart_timeout()


class MessageConnection(CallConnection):
    """A `CallConnection` that can also deliver actor messages."""

    def owner(self, ref: ActorRef[Any]) -> Cell | None:
        """Find the actor that should receive a message which the other process sent to *ref*."""
        raise NotImplementedError

    def forward(
        self,
        end: Callable[[CallResult], object],
        envelope: MessageEnvelope,
        name: str,
        *arguments: object,
        sends: ItemReceiver | None = None,
        work: HostWork | None = None,
        scope: ScopeOfProxy | None = None,
    ) -> int:
        """Call *name* remotely, with *envelope* as the last argument. Return the call's number."""
        outlets: dict[OutletName, ItemReceiver] = {}
        if envelope.stream is not None:
            outlets["stream"] = _StreamReceiver(envelope.stream, work)
        if sends is not None:
            outlets["sends"] = sends
        if scope is not None:
            outlets["counts"] = scope
        if envelope.progress is not None:
            outlets["progress"] = ProgressReceiver(self.system, envelope.progress)
        elif envelope.write_progress is not None:
            outlets["progress"] = ProgressReceiver(self.system, _OneStep(envelope.write_progress))
        make_trail = None
        relay = None if envelope.trail is None else envelope.trail.relay()
        if relay is not None:
            outlets["events"] = relay
            make_trail = relay.parent
        call = PendingCall(end, outlets, envelope)
        return self.call(call, name, *arguments, _forwarded(envelope, make_trail, scope))

    def cancel(self, number: int, *, interrupts_handler: bool) -> None:
        """Cancel a call that `forward` started, unless it has already finished."""
        call = self.calls.get(number)
        if call is None or call.envelope is None:
            return
        token = call.envelope.cancellation
        stream = call.envelope.stream
        cancellation = CallCancellation(
            reason=token.reason if token is not None and token.cancelled else None,
            interrupts_handler=interrupts_handler,
            leaves_stream=stream is not None and stream.done(),
        )
        self.post("cancel", number, cancellation)

    def _sender(self, ref: ActorRef[Any] | None, cause: int = 0) -> Cell | None:
        """Return the local cell (an actor's runtime state) that stands for the remote sender *ref*.

        If the sender was handling a remote call from this process, *cause* is that call's number.
        If *ref* is a pool, we return the cell of the worker that was handling the call.
        """
        binding = None if ref is None else ref._binding
        sender = binding if isinstance(binding, Cell) else None
        call = self.calls.get(cause)
        handled = None if call is None else call.envelope
        if handled is not None and handled.handled_by.front is sender:
            return handled.handled_by
        return sender

    def _match_sender_tracing(self, forwarded: ForwardedEnvelope) -> None:
        """On a host, switch tracing on or off to match the process that sent the message.

        The host uses its own global tracer provider.
        """
        is_traced = self.system.carrier.tracer is not None
        if self.is_on_host and forwarded.is_traced != is_traced:
            self.system.trace_with(Tracer(None) if forwarded.is_traced else None)

    def deliver(
        self, answer: Answer, cell: Cell, message: object, forwarded: ForwardedEnvelope
    ) -> Answer:
        """Deliver a message from the other process to an actor. Its outcome settles *answer*."""
        self._match_sender_tracing(forwarded)
        sender = self._sender(forwarded.sender, forwarded.cause)
        envelope = MessageEnvelope(cell, message, forwarded.kind, sender, forwarded.options(), None)
        envelope._id = forwarded.id
        envelope.sent -= forwarded.age
        envelope.call = answer.number
        envelope.has_span = forwarded.has_span
        if forwarded.timeout is not None:
            envelope.limit = envelope.sent + forwarded.timeout
        if forwarded.stream_credits is not None:
            envelope.stream = RemoteOutlet(
                answer, "stream", forwarded.stream_credits, follows=forwarded.follows_events
            )
        # `trail` ties a message to its parent task. Discard any trail that the new envelope has
        # picked up in this process, and use only the one that came with the message.
        envelope.trail = None
        if forwarded.make_trail is not None:
            envelope.trail = forwarded.make_trail(RemoteOutlet(answer, "events", 1, follows=True))
        envelope.checkpoints = None
        envelope.progress = RemoteProgress(answer) if forwarded.has_progress_log else None
        envelope.log_of_run = None
        envelope.write_progress = None
        if forwarded.has_log_in_memory:
            envelope.report_to(_RemoteLog(RemoteProgress(answer)), None)
        if forwarded.step_attempt:
            envelope.checkpoints = RefusedCheckpoints(answer, forwarded.step_attempt)
        if forwarded.scope is not None:
            envelope.scope = forwarded.scope.to_key_scope(envelope)
            answer.scope = envelope.scope
        answer.is_optional = forwarded.kind != "ask"
        answer.interrupt = partial(_interrupt, answer, envelope)
        # Make the message count as sent by an actor. During a shutdown, the system still accepts
        # messages from actors, but rejects all others.
        with acting_as(sender or cell):
            self.system.world.deliver(cell, item_of(envelope, answer))
        start_expiry_timer(envelope, answer)
        return answer

    def do_send(
        self,
        answer: Answer,
        ref: ActorRef[Any],
        message: object,
        may_wait: bool,
        forwarded: ForwardedEnvelope,
    ) -> Answer | None:
        """Deliver an ask or a tell. For a tell, the call returns once the message is queued."""
        if self.system.closing:  # a host belongs to the system, so it may start a virtual actor
            cell = context_inside(self.system).run(self.owner, ref)
        else:
            cell = self.owner(ref)
        if cell is None:
            raise missing_actor_error(self.system, ref.path, message, suggests=False)
        if forwarded.kind == "ask":
            return self.deliver(answer, cell, message, forwarded)
        self._match_sender_tracing(forwarded)
        with acting_as(self._sender(forwarded.sender, forwarded.cause) or cell):
            if not may_wait:
                cell.tell_nowait(message, forwarded.options())
                return None
            room = cell.send(message, forwarded.options(), None)
        # The cast is safe: we are not in a handler, so `send` returns either None or, if the
        # mailbox is full, a plain future.
        return None if room is None else settle_from_future(answer, cast("Future[None]", room))

    def do_room(self, answer: Answer, number: int, name: OutletName) -> Answer | int:
        """Wait until a stream has buffer space, and return how many more items fit."""
        if number not in self.calls:
            return 1
        # Only streams and event relays use flow control, so the outlet must be one of them.
        outlet = cast("ItemSink", self.outlet(number, name))

        async def wait_for_credits() -> int:
            await outlet.room()
            return max(1, int(outlet.credits))

        return settle_from_future(answer, self.system.loop.create_task(wait_for_credits()))

    def do_tick(self, answer: Answer, ref: ActorRef[Any], message: object) -> Answer:
        """Deliver a recurring timer's message. The call returns when the handler starts."""
        cell = self.owner(ref)
        if cell is None:
            raise missing_actor_error(self.system, ref.path, message, suggests=False)
        self.system.world.deliver(cell, Question((Tick(cell, message), answer)))
        return answer

    def do_stop(
        self, _answer: Answer, ref: ActorRef[Any], mode: HowToStop, by: ActorRef[Any] | None
    ) -> None:
        """Stop an actor, on behalf of the actor *by*."""
        cell = self.owner(ref)
        if cell is not None:
            with acting_as(self._sender(by) or cell):
                stop_cell(cell, mode)

    def do_join(self, answer: Answer, ref: ActorRef[Any]) -> Answer | str:
        """Wait until an actor has stopped, and return the reason."""
        cell = self.owner(ref)
        if cell is None:
            return "has stopped"
        ended = replies.Callback(lambda _: replies.settle(answer, cell.ended), answer.done)
        when_stopped(cell, ended)
        return answer


def settle_from_future(answer: Answer, future: Future[Any]) -> Answer:
    """Settle *answer* with the outcome of *future*. Cancelling the call cancels the future."""

    def ended(_future: object) -> None:
        error = CancelledError() if future.cancelled() else future.exception()
        if error is None:
            replies.settle(answer, future.result())
        else:
            replies.reject(answer, error)

    future.add_done_callback(ended)
    answer.interrupt = lambda _: future.cancel()
    return answer


def _interrupt(answer: Answer, envelope: MessageEnvelope, cancellation: CallCancellation) -> None:
    """Cancel a message on behalf of the other process.

    If this interrupts a running handler, the call is answered when that handler ends. Otherwise the
    call fails immediately.
    """
    interrupts_handler = cancellation.interrupts_handler
    if cancellation.leaves_stream and envelope.stream is not None:
        envelope.stream.closed = True
        interrupts_handler = True
    is_cancelled = envelope.is_being_handled and interrupts_handler
    if cancellation.reason is not None and envelope.cancellation is not None:
        envelope.cancellation.cancel(cancellation.reason)
    elif is_cancelled:
        envelope.handled_by.cancel()
    if not is_cancelled and not answer.done():
        answer.set_exception(envelope.cancelled_error())
        envelope.cell.system.world.on_ask_cancelled(envelope.cell)


@final
class CellProxy(RemoteCell):
    """Represents an actor that lives in another process, and forwards messages to it."""

    __slots__ = ("_connection", "_target")

    def __init__(self, connection: MessageConnection, target: ActorRef[Any]) -> None:
        super().__init__(
            self._forward, connection.system, f"/{connection.system.name}{target.path}"
        )
        self.ref: ActorRef[Any] = ActorRef(target.path, target.incarnation, self)
        self.mailbox: Any = deque()  # always empty: messages are forwarded immediately
        self._connection = connection
        self._target = target if target.incarnation is None else self.ref

    def _forward(self, envelope: MessageEnvelope) -> None:
        reply = reply_or_delivery(envelope)
        message = envelope.message
        connection = self._connection

        def end(result: CallResult) -> None:
            if result.outcome == "value":
                replies.settle(reply, result.value)
            elif result.outcome == "raised":
                replies.handler_failed(reply, result.value)
            elif result.outcome == "refused":
                replies.reject(reply, result.value)
            else:
                replies.reject(reply, AskLost(self.full_path, message, connection.loss_reason))

        number = connection.forward(end, envelope, "send", self._target, message, envelope.may_wait)
        if not reply.done():
            replies.when_settled(
                reply, partial(connection.cancel, number, interrupts_handler=False)
            )

    @override
    def accept(self, item: Any) -> None:
        if isinstance(item, StopRequest):
            sender = self.system.actor_or_run()
            by = sender.ref if isinstance(sender, Cell) else None
            self._connection.post("stop", self._target, item.mode, by)
        elif isinstance(item, Tick):
            call = PendingCall(partial(self._ticked, item))
            self._connection.call(call, "tick", self._target, item.message)
        else:
            super().accept(item)

    def _ticked(self, tick: Tick, result: CallResult) -> None:
        # A recurring timer sends its next message only after the actor has taken the previous one
        # from its mailbox. A successful call means that the remote actor has done so.
        tick.taken = result.outcome == "value"
        if result.outcome == "refused":
            self.system.dead_letter(tick.message, self.full_path, str(result.value))

    @property
    @override
    def extras(self) -> CellExtras:  # type: ignore[override]  # pyright: ignore[reportIncompatibleMethodOverride]
        """Holds the actor's watchers.

        The first access asks the other process to notify us when the actor stops.
        """
        if self.extras_if_made is None:
            self.extras_if_made: CellExtras | None = CellExtras()
            self.system.loop.call_soon(
                self._connection.call, PendingCall(self._ended), "join", self._target
            )
        return self.extras_if_made

    def _ended(self, result: CallResult) -> None:
        reason = result.value if result.outcome == "value" else "was lost with its host"
        start_and_stop.close(self, reason)
        self.halt()
        start_and_stop.notify_of_end(self)


# ------------------------------------------------------------ progress
#
# Forwards progress log entries from a handler in a host process to its durable step.
#
# Entries are sent as items of the call that delivered the message. They therefore stay in order,
# and arrive before the reply.


class _ForwardedEntry(NamedTuple):
    key: str
    is_first: bool  # whether this is the first entry that the current attempt writes under `key`
    encoded_value: str


@final
class RemoteProgress:
    """Sends a handler's progress entries to the process that sent its message."""

    def __init__(self, answer: Answer) -> None:
        self._answer = answer
        self._system = answer.via.system

    def add_progress(self, value: object, attempt: ProgressAttempt) -> None:
        """Send an entry from any thread, or raise `Unencodable` if the log could not store it."""
        try:
            values = encoding_of(self._system).values
        except TypeError:
            # The codec could not be transferred to this host. Drop the entry rather than fail the
            # agent.
            return
        encoded_value = values.dumps(value)
        if running_loop() is self._system.loop:
            self._send(encoded_value, attempt)
        else:
            self._system.loop.call_soon_threadsafe(self._send, encoded_value, attempt)

    def _send(self, encoded_value: str, attempt: ProgressAttempt) -> None:
        if self._answer.done():
            return
        entry = _ForwardedEntry(attempt.key, not attempt.has_written, encoded_value)
        attempt.has_written = True
        self._answer.via.put_item(self._answer.number, "progress", entry)


@final
class _RemoteLog:
    """The log of a run in memory in the sender's process. All entries belong to the one ask."""

    def __init__(self, remote: RemoteProgress) -> None:
        self._remote = remote

    def add(self, value: object) -> None:
        self._remote.add_progress(value, ProgressAttempt(""))

    def writer(self, key: StepKey | None, has_ended: Callable[[], bool]) -> WriteProgress:
        return self.add


@final
class _OneStep:
    """Hands the entries from a `_RemoteLog` to the writer of the ask."""

    def __init__(self, write: WriteProgress) -> None:
        self._write = write

    def add_progress(self, value: object, attempt: ProgressAttempt) -> None:
        self._write(value)


@final
class ProgressReceiver:
    """Receives entries from a `RemoteProgress`, and appends them to the step's progress log."""

    def __init__(self, system: System, step: StepProgress) -> None:
        self._system = system
        self._step = step
        self._attempts: dict[str, ProgressAttempt] = {}

    def push(self, entry: _ForwardedEntry) -> None:
        """Append an entry. Errors are logged, because raising would disconnect the whole host."""
        if entry.is_first or entry.key not in self._attempts:
            self._attempts[entry.key] = ProgressAttempt(entry.key)
        try:
            value = encoding_of(self._system).values.loads(entry.encoded_value)
            self._step.add_progress(value, self._attempts[entry.key])
        except Exception as error:
            self._system.log.warning("the progress log skips an entry from a host: %s", error)
