"""Forwards a persistent actor's messages and timers from its host process to its outbox.

The outbox is in the home process, so the host sends nothing itself. It reports each send to the
actor's proxy, as an item of the handler's call. The proxy performs all the sends after the handler
has returned, and before the state is committed.
"""

from collections.abc import Callable
from functools import partial
from operator import methodcaller
from typing import TYPE_CHECKING, Any, cast, final, override

from effactor.actors._ask_tell_stop import free_tell
from effactor.actors._envelope import Middleware, MiddlewareContext, Next, SendOptions
from effactor.programs._program import AnyProgram
from effactor.programs._runs import free_start
from effactor.topics._operations import free_publish
from effactor.topics._topic import Key, Topic
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.state.ask_ids import numbering_asks
from effactor_interpreters.runtime.state.envelope import MessageEnvelope
from effactor_interpreters.runtime.state.held_sends import (
    HELD_SENDS,
    SendCollector,
    TimerRequest,
    holding_sends,
    refuse_in_checkpoint,
)

if TYPE_CHECKING:
    from effactor_interpreters.hosts.calls import CallConnection
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System

type Send = Callable[[], AnyProgram | None]
"""A deferred send: it changes a timer, deletes the state, or returns the program that sends."""


@final
class SendsFromHost:
    """Collects the sends that one handler reports from its host process."""

    def __init__(self) -> None:
        self.sends: list[Send] = []

    def push(self, send: Send) -> None:
        self.sends.append(send)


@final
class PassSendsHome(Middleware):
    """Middleware on a host that forwards a persistent actor's sends to the parent process."""

    def __init__(self, connection: CallConnection) -> None:
        self._connection = connection

    @override
    async def on_receive(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> object:
        envelope = cast("MessageEnvelope", ctx)  # the runtime always passes a `MessageEnvelope`
        # If the message bypassed the actor's proxy in the parent process, no commit follows its
        # handler. So we need not hold back the messages that the handler sends.
        if not envelope.call:
            return await next_fn(ctx, message)
        digest = encoding_of(envelope.cell.system).values.loose_digest(envelope.message)
        with (
            holding_sends(_SendsOfCall(self._connection, envelope)),
            numbering_asks(envelope, digest),
        ):
            return await next_fn(ctx, message)


@final
class _SendsOfCall:
    """A `SendCollector` that forwards each send. Unpicklable sends raise `TypeError`."""

    def __init__(self, connection: CallConnection, envelope: MessageEnvelope) -> None:
        self.sender: Cell = envelope.cell
        self.is_open: bool = True
        self._connection = connection
        self._call = envelope.call

    def tell(self, receiver: Cell, message: object, options: SendOptions | None) -> None:
        refuse_in_checkpoint("tell")
        self._pass_home(partial(free_tell, receiver.ref, message, options=options))

    def publish(self, system: System, topic: Topic[Any], message: object, key: Key | None) -> None:
        refuse_in_checkpoint("publish")
        self._pass_home(partial(free_publish, topic, message, key=key))

    def new_run_id(self, program: str) -> str:
        # The secret of the message stays at home, so after a restore such a run has another id.
        return self.sender.system.world.identity()

    def start(self, run: str, call: AnyProgram) -> None:
        refuse_in_checkpoint("free_start")
        self._pass_home(partial(free_start, call, id=run))

    def set_timer(self, timer: TimerRequest) -> None:
        self._pass_home(partial(_collect_at_home, methodcaller("set_timer", timer)))

    def cancel_timer(self, name: str) -> None:
        self._pass_home(partial(_collect_at_home, methodcaller("cancel_timer", name)))

    def delete_state(self) -> None:
        self._pass_home(partial(_collect_at_home, methodcaller("delete_state")))

    def _pass_home(self, send: Send) -> None:
        self._connection.put_item(self._call, "sends", send)


def _collect_at_home(change: Callable[[SendCollector], None]) -> None:
    collector = HELD_SENDS.get()
    assert collector is not None  # the proxy's handler calls this
    change(collector)
