"""The virtual actors in memory: found by class and id, and restarted while messages wait.

Each start of the actor is a new incarnation, with a cell of its own. An incarnation that stops
refuses the messages left in its mailbox, and those that come too late. They wait here until it
has ended, and then go, in order, to the next incarnation. So only one incarnation runs at a time,
and no message is lost in between.

A graceful shutdown still starts incarnations, for the messages that its `ShutdownGate` admits.

`Activation` is one virtual actor, through all its incarnations. `Activations` is the part of a
system that holds all activations.
"""

from asyncio import CancelledError
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any, Final, cast, final, override

from effactor._internal.exception_parts import own_copy
from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import quoted
from effactor.actors._actor import Actor
from effactor.actors._errors import ActorStopped
from effactor.actors._mailbox_order_and_overflow import FifoInbox, Full
from effactor.actors._ref import ActorRef
from effactor.actors._spawn_options import Props, SpawnOptions, props
from effactor.actors._supervision import AfterIdle
from effactor.actors._virtual import (
    ROOT,
    Address,
    RegistryStore,
    VirtualId,
    checked_virtual_id,
    kind_of,
)
from effactor_interpreters.fibers.outcomes import FATAL
from effactor_interpreters.fibers.timer_handle import TimerHandle
from effactor_interpreters.fibers.timer_labels import TimeoutLabel
from effactor_interpreters.runtime.actors.configured import ConfiguredCell
from effactor_interpreters.runtime.actors.router import HANDLERS_TIMEOUT
from effactor_interpreters.runtime.actors.spawning import create
from effactor_interpreters.runtime.lifecycle.idle_and_self_stop import policy_of
from effactor_interpreters.runtime.lifecycle.shutdown_gate import (
    check_accepts_outside_work,
    gate_for_virtual_actors,
)
from effactor_interpreters.runtime.lifecycle.start_and_stop import close, mark_stopped
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.dead_letters import (
    Refusal,
    refuse,
)
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, in_envelope, unpack_item
from effactor_interpreters.runtime.state.handler_outcomes import error_for_sender
from effactor_interpreters.runtime.state.loop_checks import check_on_loop
from effactor_interpreters.runtime.state.mailbox import inbox_at_server
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.replies import (
    Callback,
    handler_failed,
    redirect,
)
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.system_messages import START, SystemMessage
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine
from effactor_interpreters.runtime.turns.turn import STOPPED

type Kind = type[Actor[Any]]

_MAX_FUTILE_STARTS: Final = 100
"""How many times in a row a virtual actor may start and stop without handling its oldest message.
After that, its waiting messages fail.
"""


@final
@dataclass(eq=False, repr=False, slots=True)
class Activation:
    """One virtual actor in memory, across its stops and starts. Call `running()` to start it."""

    _activations: Activations
    name: VirtualId  # the actor's class and id
    kind: Kind
    props: Props  # the spawn options for the actor's next start
    cell: ConfiguredCell = field(init=False)  # the most recently started instance of the actor
    # Messages that a stopping actor did not handle. They are delivered after its next start.
    _pending: list[MessageEnvelope] = field(default_factory=list[MessageEnvelope])
    # The oldest message that was waiting when the actor last started.
    _first_pending: MessageEnvelope | None = None
    _futile_starts: int = 0  # consecutive starts in which the oldest message was not handled
    _failure: BaseException | None = None  # the exception that made the start fail
    _lost_tells: int = 0  # How many tells became dead letters because the actor failed to start.
    _stopped_cleanly: bool = False  # true once `on_stopped` has finished; false after a crash
    _handlers_timer: TimerHandle | None = None

    # ------------------------------------------------------------ starting and restarting the actor

    def running(self) -> ConfiguredCell:
        """Return the actor's current cell, and start the actor if it is not active.

        The cell may be stopping, in which case it keeps new messages for the next start. Exceptions
        from the constructor propagate.
        """
        activations = self._activations
        if self.name not in activations.active:
            if activations.system.closing:
                check_accepts_outside_work(activations.system, "cannot start new actors")
            self.begin()
            # Register the actor only after `begin`, which raises if the actor's constructor does.
            activations.active[self.name] = self
        return self.cell

    def begin(self) -> None:
        """Start a new instance of the actor, and deliver the waiting messages to it."""
        cell = self._activations.create_incarnation(self)
        self.cell = cell
        self._stopped_cleanly = False
        # Make `_ended` the first callback to run when this instance stops. `_ended` may start the
        # next instance, which then already exists when other waiters wake up and send messages.
        cell.extras.joiners[Callback(self._ended)] = None
        cell.settings.activation = self
        cell.settings.update_flags()
        if cell.starting:
            cell.system.world.deliver(cell, START)
        pending = self._take_pending()
        self._first_pending = pending[0] if pending else None
        for envelope in pending:
            _forward(cell, envelope)

    def _take_pending(self) -> list[MessageEnvelope]:
        pending = self._pending
        self._pending = []
        return pending

    def _ended(self, _result: object) -> None:
        """Clean up after the actor has stopped, and start it again if messages are waiting."""
        activations = self._activations
        cell = self.cell
        if self._handlers_timer is not None:
            self._handlers_timer.cancel()
            self._handlers_timer = None
        activations.on_actor_stopped(self)
        pending = self._pending
        if not pending or not self._stopped_cleanly or _is_too_late(activations.system):
            # After a crash, the pending messages are lost, just like those in the mailbox.
            self._deactivate(cell.refuse)
            return
        if pending[0] is self._first_pending:
            self._futile_starts += 1
        else:
            self._futile_starts = 0
        if self._futile_starts >= _MAX_FUTILE_STARTS:
            self._deactivate(self._refuse_after_futile_starts)
        else:
            self._start_again()

    def _start_again(self) -> None:
        """Start the actor again. If its constructor raises, fail the waiting messages."""
        try:
            self.begin()
        except FATAL:
            raise
        except BaseException as error:  # the user's constructor can raise anything
            self._failure = error
            self._deactivate(self._fail)
            self._log_lost_tells()

    def _deactivate(self, dispose_of: Callable[[MessageEnvelope], object]) -> None:
        """Remove the actor from memory, and call *dispose_of* with each waiting message."""
        self._activations.active.pop(self.name, None)
        for envelope in self._take_pending():
            dispose_of(envelope)

    def _refuse_after_futile_starts(self, envelope: MessageEnvelope) -> None:
        reason = f"stopped {_MAX_FUTILE_STARTS} times in a row before it handled a message"
        error = ActorStopped(self.cell.full_path, envelope.message, reason)
        refuse(self.cell, envelope.message, envelope.reply, Refusal(error))

    # ------------------------------------------------------------ called by the actor's cell

    def keep_for_next_start(self, cell: Cell, item: object) -> bool:
        """Keep a message that the stopping actor cannot handle, to deliver after its next start.

        Return False if the caller must reject the message instead. That includes messages to a cell
        that has fully stopped, because a ref belongs to one instance only.
        """
        message, reply = unpack_item(item)
        if message is START:
            return True  # the actor was stopped before it started, so drop the start message
        if isinstance(message, SystemMessage) or cell.state == STOPPED:
            return False
        if _is_too_late(cell.system):
            return False
        if reply is not None and reply.done():
            return True  # drop the ask, because its sender is no longer waiting
        if type(message) is MessageEnvelope:
            envelope = cast("MessageEnvelope", item)
        else:
            envelope = in_envelope(cell, message, reply)
        if self._failure is not None:
            self._fail(envelope)
            return True
        is_stashed = getattr(envelope, "stashed", False)  # it is not set until handling begins
        if is_stashed and cell.actor.__effactor_persistent__:
            # It has found the state deleted. The stop may already have moved later messages here.
            self._pending.insert(0, envelope)
        else:
            self._pending.append(envelope)
        if reply is not None and cell.own_router is not None and cell.own_router.busy:
            cell.system.loop.call_soon(self._serve_awaited_asks)
        return True

    def _serve_awaited_asks(self, *, timed_out: bool = False) -> None:
        """Let a stopping actor handle the asks that its own running handlers may be waiting for.

        Leaving these asks to the next instance would deadlock, because that instance starts only
        after the handlers finish. We cannot always recognize these asks, so after
        `HANDLERS_TIMEOUT` we handle every ask that an actor has sent.
        """
        cell = self.cell
        router = cell.own_router
        if router is None or not router.busy:
            return
        for envelope in list(self._pending):
            if envelope.reply is None or envelope.reply.done() or not router.free:
                continue
            if router.needs(envelope) or (timed_out and envelope.sender_cell is not None):
                self._pending.remove(envelope)
                router.dispatch(envelope)
        if self._pending and self._handlers_timer is None:
            what = TimeoutLabel(f"time limit of the handlers of {cell.full_path}")
            self._handlers_timer = cell.system.world.call_later(
                HANDLERS_TIMEOUT, self._handlers_timed_out, what
            )

    def _handlers_timed_out(self) -> None:
        self._handlers_timer = None
        self._serve_awaited_asks(timed_out=True)

    @property
    def pending_count(self) -> int:
        """How many messages are waiting for the actor to start again."""
        return len(self._pending)

    def forget_cancelled_asks(self) -> None:
        """Drop the pending asks whose senders are no longer waiting."""
        self._pending = [
            envelope
            for envelope in self._pending
            if envelope.reply is None or not envelope.reply.done()
        ]

    @coroutine
    def before_start(self) -> Steps[None]:
        """Add the actor's id to the registry store. This runs before `on_started`."""
        store = self._activations.store
        if store is not None:
            try:
                yield from self.cell.finish(store.put(self.name.key))
            except FATAL:
                raise
            except BaseException as error:
                is_killed = isinstance(error, CancelledError) and self.cell.killed is not None
                if is_killed:
                    raise
                self._log("put", "the actor starts anyway, and the store does not list it", error)

    def on_start_failed(self, error: BaseException) -> None:
        """Remember the exception from `on_started`, so that the waiting asks can fail with it."""
        # Ignore the error if a stop request cancelled the start. The messages then wait for the
        # next start.
        if self.cell.killed is None:
            self._failure = error

    @coroutine
    def after_stop(self) -> Steps[None]:
        """Remove the actor's id from the registry store. This runs after `on_stopped`."""
        self._log_lost_tells()
        self._stopped_cleanly = True
        store = self._activations.store
        if store is not None:
            try:
                yield from self.cell.finish(store.delete(self.name.key))
            except FATAL:
                raise
            except BaseException as error:
                self._log("delete", "known_ids() returns it until it stops again", error)

    def _log(self, action: str, consequence: str, error: BaseException) -> None:
        text = "the registry store failed to %s the id of %s; %s"
        self.cell.system.log.error(text, action, self.cell.full_path, consequence, exc_info=error)

    # ------------------------------------------------------------ failures and undelivered messages

    def _fail(self, envelope: MessageEnvelope) -> None:
        """Fail a message because the actor did not start."""
        message = envelope.message
        reply = envelope.reply
        error = self._failure
        assert error is not None
        if reply is not None:
            handler_failed(reply, error_for_sender(self.cell, message, own_copy(error)))
            return
        self._lost_tells += 1
        reason = f"failed to start: {quoted(error)}"
        self.cell.system.dead_letter(message, self.cell.full_path, reason)

    def _log_lost_tells(self) -> None:
        """Log the failed start if it caused tells to be lost, and then forget the failure."""
        error = self._failure
        lost = self._lost_tells
        self._failure = None
        self._lost_tells = 0
        if lost and error is not None:
            text = "%s failed to start; unhandled messages: %d"
            self.cell.system.log.error(text, self.cell.full_path, lost, exc_info=error)
            self.cell.system.world.observer.on_hook_failed(self.cell, "on_started", error)


def _is_too_late(system: System) -> bool:
    """Return whether a shutdown has begun that starts no more virtual actors."""
    return system.closing and gate_for_virtual_actors(system) is None


def _forward(cell: Cell, envelope: MessageEnvelope) -> None:
    """Deliver a message that the actor's previous instance left unhandled."""
    reply = envelope.reply
    envelope.cell = cell
    envelope.handled_by = cell
    envelope.full = None
    if reply is not None:
        if reply.done():
            return
        redirect(reply, cell)
    cell.accept(envelope)  # bypass `World.deliver`, because the message was delivered once already
    queue = cell.queue
    if reply is not None or envelope.full is None or queue is None:
        return
    # If we get here, the message is a tell and the mailbox is full.
    if envelope.full is Full.WAIT:
        queue.block_without_sender(envelope)
    else:
        cell.system.dead_letter(envelope.message, cell.full_path, str(queue.full_error(envelope)))


def activations_of(system: System) -> Activations:
    """Return the virtual actors of a system."""
    return system.parts.get(Activations)


class Activations(Part):
    """The active virtual actors of one system. A `VirtualActorRegistry` can change the settings."""

    def __init__(self, system: System) -> None:
        self.system: System = system
        self.registry: object = None  # the `VirtualActorRegistry`, if the user has made one
        self.store: RegistryStore | None = None
        self.idle: AfterIdle | None = None  # the default stop policy
        self.active: dict[VirtualId, Activation] = {}
        # The callbacks that were registered with `on_deactivate`.
        self.callbacks: dict[object, Callable[[VirtualId], object]] = {}
        self.kinds: dict[str, Kind] = {}  # actor classes, by the name that appears in their paths
        self.factories: dict[Kind, Callable[[], Actor[Any]]] = {}

    def register_class(self, where: str, cls: Kind, factory: Callable[[], Actor[Any]]) -> Kind:
        """Register *cls*, and return the class to instantiate for it.

        That is *cls* itself, unless the user listed a subclass with the same name in `actors=`.
        """
        kind = kind_of(cls)
        name = cls.__name__
        registered = self.kinds.get(kind)
        if registered is not None:
            is_substitute = registered in self.factories and issubclass(registered, cls)
            if factory is cls and (registered is cls or is_substitute):
                return registered
            # Reject a different class with the same persistent name. A class with the same
            # `__qualname__` counts as a redefinition, as in a notebook, and replaces the old class.
            if registered.__qualname__ != cls.__qualname__:
                both = f"{registered.__name__} and {name} have the same persistent name {kind!r}"
                raise TypeError(f"{where}: {both}, and would share their states; change one")
        try:
            signature(factory).bind()
        except TypeError as error:
            way_out = f"write actors=[partial({name}, ...)] in VirtualActorRegistry or Durable"
            raise TypeError(f"{where}: cannot create {name}: {error}; {way_out}") from None
        except ValueError as error:
            # This error of `inspect` quotes a `partial` with its arguments, but its cause does not.
            reason = error.__cause__ or "its signature cannot be read"
            way_out = "check the arguments of its partial"
            raise TypeError(f"{where}: cannot create {name}: {reason}; {way_out}") from None
        self.kinds[kind] = cls
        return cls

    def activation_for(self, where: str, cls: Kind, id_: str, how: SpawnOptions) -> Activation:
        """Return the existing activation for a class and id, or a new one that has not started.

        *how* holds the spawn options for the actor's next start.
        """
        name = checked_virtual_id(where, cls, id_)
        activation = self.active.get(name)
        if activation is None:
            self.system.bind()
            check_on_loop(self.system, where)
            return Activation(self, name, self.register_class(where, cls, cls), props(where, how))
        if activation.kind is not cls and activation.kind is not self.register_class(
            where, cls, cls
        ):
            raise TypeError(
                f"{where}: {name} is already active with another class of the same name; "
                f"deactivate the actor first, or rename the class {cls.__name__}"
            )
        if how:
            activation.props = props(where, how)
        return activation

    @override
    def resolve(self, ref: ActorRef[Any]) -> Cell | None:
        """Return the ref's virtual actor, starting it if needed, or None for an unknown class."""
        if not ref.path.startswith(ROOT):
            return None
        path = ref.path
        bound = ref._binding
        if type(bound) is Address:
            return self.activation_for("virtual", bound.cls, VirtualId.at(path).id, {}).running()
        try:
            name = VirtualId.at(path)
            kind = self.kinds[name.kind]
        except ValueError, KeyError:
            # The path is not that of a known virtual actor, but it might belong to the child of
            # one.
            return self.system.cells.get(path)
        return self.activation_for("ask", kind, name.id, {}).running()

    # ------------------------------------------------------------ called by `Activation`

    def create_incarnation(self, activation: Activation) -> ConfiguredCell:
        """Create a new instance of a virtual actor, without running `on_started`.

        Exceptions from the constructor propagate.
        """
        # Copy the options. We need a `ConfiguredCell`, and `create` would build a `PlainCell` if it
        # got the `DEFAULT` object itself.
        how = replace(activation.props)
        name = activation.name.path.removeprefix("/")
        factory = self.factories.get(activation.kind, activation.kind)
        gate = gate_for_virtual_actors(self.system) if self.system.closing else None
        cell = create(self.system, None, factory, name, how, despite_shutdown=gate is not None)
        assert isinstance(cell, ConfiguredCell)
        configuration = cell.settings
        if inbox_at_server(cell) is not None:
            close(cell, "cannot use its mailbox")
            mark_stopped(cell)
            raise ValueError(
                f"{activation.name} cannot have the mailbox {configuration.props.mailbox!r}, "
                "because all ids would share its messages; use a MemoryMailbox"
            )
        if configuration.inbox is None:
            # Always give a virtual actor an inbox, so that all its waiting messages are in one
            # place. For an actor without an inbox, the simulator keeps waiting messages in its own
            # queues.
            configuration.inbox = FifoInbox(None, "block")
            cell.configure(configuration)
        if self.idle is not None and configuration.policy is None:
            configuration.policy = policy_of(cell, self.idle)
            if configuration.policy is not None and not cell.starting:
                # A stop policy is normally activated when the actor starts. This actor has already
                # started, so activate the policy here.
                configuration.policy.begin(cell)
        if self.store is not None:
            # The actor's id is added to the registry store during startup. So force a full startup,
            # even if the actor has no `on_started`.
            cell.extras.starting = True
        if gate is not None:
            gate.on_virtual_actor_started(cell)
        return cell

    def on_actor_stopped(self, activation: Activation) -> None:
        """Call the `on_deactivate` callbacks for an actor that has stopped."""
        for callback in list(self.callbacks.values()):  # a callback may remove itself
            try:
                callback(activation.name)
            except Exception as error:
                self.system.log.exception("a callback of on_deactivate failed")
                self.system.world.observer.on_hook_failed(activation.cell, "on_deactivate", error)
