"""`CallConnection`: remote procedure calls between two processes, in both directions over one pipe.

Invariants:

* A call ends exactly once, with an `Outcome`, even if it is cancelled or the pipe closes.
* Calls start in the order in which they were made, because the `do_*` methods are not coroutines.
* Each frame is pickled separately, so an unpicklable value fails only its own call.
* Everything sent during one event loop iteration goes out as one batch.
* When the connection ends, the calls that it is serving are interrupted.
* A finished call's data may be large, so it is freed without waiting for garbage collection.

Rejected: heartbeats, leases and reconnection. A broken connection never recovers, and it is the
engine (child processes or Ray) that detects the break.
"""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from itertools import count
from typing import (
    Any,
    ClassVar,
    Literal,
    NamedTuple,
    Protocol,
    final,
    override,
)

from effactor._steps.scopes import KeyScope
from effactor.actors._ref import ActorRef
from effactor_interpreters.hosts.packets import pack, unpack
from effactor_interpreters.hosts.pickling import Copier
from effactor_interpreters.runtime.state.envelope import MessageEnvelope
from effactor_interpreters.runtime.state.hosts import Buffer, HostPacket, Pipe
from effactor_interpreters.runtime.state.replies import Wait, settle
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.turns.turn import Waiter

type Outcome = Literal["value", "raised", "refused", "lost"]
"""How a call ended.

* "value": it returned a reply.
* "raised": the actor's handler raised an exception.
* "refused": it failed through no fault of the actor, such as a pickling error.
* "lost": the pipe closed.
"""

type OutletName = Literal["stream", "events", "sends", "counts", "progress"]
"""The side streams on which a running call can send items back to its caller.

* "stream": the items of a streamed reply
* "events": the events of subtasks
* "sends": a persistent actor's outgoing messages
* "counts": the handler's checkpoint counters
* "progress": entries for a run's progress log
"""

type _FrameKind = Literal["call", "item"] | Outcome
type _Frame = tuple[_FrameKind, int, bytes, list[Buffer]]
"""(kind, call number, pickle, out-of-band buffers). A plain tuple pickles faster than a named one.
"""


class CallResult(NamedTuple):
    outcome: Outcome
    value: Any = None  # the return value, or the exception


class CallCancellation(NamedTuple):
    """A request to cancel a call, with the details of what to stop."""

    reason: str | None = None  # set if the message's cancellation token was cancelled
    interrupts_handler: bool = False
    leaves_stream: bool = True


class ItemReceiver(Protocol):
    """Receives the items that a call sends back while it is still running."""

    def push(self, item: Any, /) -> None:
        """Receive one item."""


@dataclass(slots=True)
class PendingCall:
    """An outgoing call whose result has not arrived yet."""

    end: Callable[[CallResult], object]
    outlets: Mapping[OutletName, ItemReceiver] | None = None
    envelope: MessageEnvelope | None = None  # set if the call delivers an actor message


@final
class Answer(Wait):
    """The pending result of an incoming call. Settling it sends the result to the caller."""

    __slots__ = ("interrupt", "is_optional", "number", "outcome", "scope", "via")

    def __init__(self, via: CallConnection, number: int) -> None:
        super().__init__(None, "a call")
        self.cell: Waiter | None = self
        self.via: CallConnection = via
        self.number: int = number
        self.outcome: Outcome = "refused"  # the outcome to report if the call fails
        # If true, an unpicklable result is sent as None instead of failing the call.
        self.is_optional: bool = False
        self.interrupt: Callable[[CallCancellation], object] | None = None
        # The state from which the handler derives its idempotency keys, if the calling process has
        # sent that state with the message.
        self.scope: KeyScope | None = None

    @property
    def is_on_host(self) -> bool:
        """Whether this answer is sent by a host process. The simulator reads this."""
        return self.via.is_on_host

    def handler_failed(self, error: BaseException) -> None:
        """Fail the call with an exception that the actor's handler raised."""
        self.outcome = "raised"
        self.set_exception(error)

    def resume(self) -> None:
        """Send the result to the caller. This runs once the answer has been settled."""
        self.via.answers.pop(self.number, None)
        if self.scope is not None and self.scope.counts:
            self.via.put_item(self.number, "counts", self.scope.counts)
        try:
            if self.error is None:
                self.via.put("value", self.number, self.value)
            else:
                self.via.put(self.outcome, self.number, self.error)
        except TypeError as error:
            if self.is_optional:
                self.via.put("value", self.number, None)
            else:
                self.via.put("refused", self.number, error)
        # Drop these references now. This object is in a reference cycle, so the reply and the
        # message would otherwise stay in memory until the next garbage collection.
        self.value: object = None
        self.interrupt = None
        self.scope = None

    @override
    def edge(self) -> None:
        """Return None, because the caller that waits for this answer is in another process.

        Deadlock detection calls `edge` to find out who waits for whom, and does not look beyond
        this process.
        """


class CallConnection:
    """One end of a pipe. Calling *name* runs the method `do_<name>` at the other end."""

    is_on_host: ClassVar[bool]

    def __init__(self, system: System) -> None:
        self.system: System = system
        self.is_lost: bool = False
        self.loss_reason: str = "the connection between the host and its home has ended"
        self.calls: dict[int, PendingCall] = {}
        self.answers: dict[int, Answer] = {}
        self._pipe: Pipe | None = None  # None until the host has started
        self.copier: Copier = Copier(self)
        self._numbers = count(1)
        self._batch: list[_Frame] = []

    def bind(self, ref: ActorRef[Any]) -> ActorRef[Any]:
        """Turn a ref received from the other process into one that works in this process."""
        raise NotImplementedError

    def call(self, call: PendingCall, name: str, *arguments: object) -> int:
        """Start a call and return its number. `call.end` may run before this method returns."""
        number = next(self._numbers)
        if self.is_lost:
            call.end(CallResult("lost"))
            return number
        # `borrows` means that large buffers are sent without a copy. We normally copy them, in case
        # the sender modifies them after sending. But if the message has already waited in a local
        # mailbox, a copy would come too late to prevent that.
        borrows = call.envelope is not None and call.envelope.is_being_handled
        try:
            self.put("call", number, (name, arguments), borrows=borrows)
        except TypeError as error:
            call.end(CallResult("refused", error))
        else:
            self.calls[number] = call
        return number

    async def ask(self, name: str, *arguments: object) -> Any:
        """Make a call, and return its value or raise its error."""
        ended: asyncio.Future[CallResult] = self.system.loop.create_future()
        self.call(PendingCall(lambda result: settle(ended, result)), name, *arguments)
        return self.value_of(await ended)

    def value_of(self, result: CallResult) -> Any:
        """Return the value of a call, or raise its error."""
        if result.outcome == "lost":
            raise self.connection_error()
        if result.outcome != "value":
            raise result.value
        return result.value

    def post(self, name: str, *arguments: object) -> None:
        """Make a call without waiting for its result. If it fails, the error is logged."""

        def end(result: CallResult) -> None:
            if result.outcome in {"raised", "refused"}:
                self.system.log.error("%s failed in another process", name, exc_info=result.value)

        self.call(PendingCall(end), name, *arguments)

    def connection_error(self) -> ConnectionError:
        """Create the exception for an operation that failed because the connection is down."""
        return ConnectionError(self.loss_reason)

    def put(self, kind: _FrameKind, number: int, value: object, *, borrows: bool = False) -> None:
        """Queue a frame for sending. Raises `TypeError` if *value* cannot be pickled."""
        packet = self.copier.dump(value, borrows=borrows)
        if not self._batch:
            self.system.loop.call_soon(self._flush)
        self._batch.append((kind, number, packet.data, packet.buffers))

    def put_item(self, number: int, outlet: OutletName, item: object) -> None:
        """Send an intermediate item back to the caller of call *number*.

        Raises `TypeError` if the item cannot be pickled.
        """
        self.put("item", number, (outlet, item))

    def _flush(self) -> None:
        batch = self._batch
        self._batch = []
        if self._pipe is not None and not self.is_lost:
            self._pipe.send(pack(batch))

    async def read(self, pipe: Pipe) -> None:
        """Read and process frames until the pipe closes."""
        self._pipe = pipe
        # In a simulation, both ends of the pipe are in one process, and share one table of the
        # classes that they have exchanged. A real pipe has no such attribute.
        shared_classes = getattr(pipe, "classes", None)
        if shared_classes is not None:
            self.copier.classes = shared_classes
            self.copier.shares_classes = True
        while await self._read_batch(pipe):
            pass

    async def _read_batch(self, pipe: Pipe) -> bool:
        """Read and process one batch of frames. Return False if the pipe has closed.

        This is a separate method so that each batch is freed before we wait for the next one.
        """
        packet = await pipe.receive()
        if packet is None or self.is_lost:
            return False
        batch: list[_Frame] = unpack(packet)
        for kind, number, data, buffers in batch:
            if kind == "call":
                self._serve(number, HostPacket(data, buffers))
            elif number in self.calls:
                self._take_reply(kind, number, HostPacket(data, buffers))
        return True

    def end(self) -> None:
        """Mark the connection as lost, fail all outgoing calls, and interrupt incoming ones."""
        self.is_lost = True
        while self.calls:
            oldest = next(iter(self.calls))
            self.calls.pop(oldest).end(CallResult("lost"))
        for answer in list(self.answers.values()):
            if answer.interrupt is not None:
                answer.interrupt(CallCancellation())
            settle(answer)

    def _take_reply(self, kind: Literal["item"] | Outcome, number: int, packet: HostPacket) -> None:
        try:
            value = self.copier.load(packet)
        except TypeError as error:
            self.post("cancel", number, CallCancellation())
            self.calls.pop(number).end(CallResult("refused", error))
            return
        if kind == "item":
            outlet_name, item = value
            self.outlet(number, outlet_name).push(item)
        else:
            self.calls.pop(number).end(CallResult(kind, value))

    def outlet(self, number: int, name: OutletName) -> ItemReceiver:
        """Return the receiver for the items that call *number* sends on the stream *name*."""
        outlets = self.calls[number].outlets or {}
        return outlets[name]

    def _serve(self, number: int, packet: HostPacket) -> None:
        """Dispatch an incoming call to its `do_*` method.

        The method either returns the result, or returns the `Answer` that it was given to show that
        it will supply the result later.
        """
        answer = Answer(self, number)
        self.answers[number] = answer
        try:
            name, arguments = self.copier.load(packet)
            value = getattr(self, f"do_{name}")(answer, *arguments)
            if value is not answer:
                settle(answer, value)
        except Exception as error:
            answer.set_exception(error)

    def do_confirm(self, _answer: Answer, numbers: list[int]) -> None:
        """Record that the other process has these classes, so we need not pickle them again."""
        self.copier.confirm(numbers)

    def do_cancel(self, _answer: Answer, number: int, cancellation: CallCancellation) -> None:
        """Cancel the incoming call *number*, whether its message is queued or being handled."""
        answer = self.answers.get(number)
        if answer is not None and answer.interrupt is not None:
            answer.interrupt(cancellation)
