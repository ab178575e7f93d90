"""The virtual actors in memory: found by class and id, and restarted while messages wait.

Each start of the actor is a new incarnation, with a cell of its own. An incarnation that stops
refuses the messages left in its mailbox, and those that come too late. They wait here until it
has ended, and then go, in order, to the next incarnation. So there is never more than one at a
time, and no message is lost between two.
"""

from __future__ import annotations

from asyncio import CancelledError
from contextvars import Context
from dataclasses import dataclass, field, replace
from inspect import signature
from typing import TYPE_CHECKING, Any, Final, TypeAlias, final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.actors._mailbox_order import FifoInbox, Full
from effactor.actors._ref import ActorRef, binding_of
from effactor.actors._spawn_options import props
from effactor.actors._virtual import ROOT, Address, VirtualId, kind_of, name_of
from effactor.errors import ActiveElsewhere, ActorStopped
from effactor_interpreters.fibers.outcomes import FATAL
from effactor_interpreters.runtime.actors.configured import ConfiguredCell
from effactor_interpreters.runtime.actors.router import HANDLERS_TIMEOUT
from effactor_interpreters.runtime.actors.spawning import create
from effactor_interpreters.runtime.lifecycle.shutdown_gate import check_outside
from effactor_interpreters.runtime.lifecycle.stop_policy import policy_of
from effactor_interpreters.runtime.lifecycle.stopping import close, stopped
from effactor_interpreters.runtime.state.blocked_senders import BlockedSender
from effactor_interpreters.runtime.state.dead_letters import UNDELIVERED, Refusal, refuse
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, in_envelope, unpack_item
from effactor_interpreters.runtime.state.handler_outcomes import as_raised
from effactor_interpreters.runtime.state.loop_checks import check_here
from effactor_interpreters.runtime.state.mailbox import inbox_at_server
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.replies import (
    Callback,
    handler_failed,
    redirect,
    settle,
)
from effactor_interpreters.runtime.state.system_messages import START, SystemMessage
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine
from effactor_interpreters.runtime.turns.turn import STOPPED

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.actors._actor import Actor
    from effactor.actors._spawn_options import Props, SpawnOptions
    from effactor.actors._supervision import AfterIdle
    from effactor.actors._virtual import RegistryStore
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.state.world import TimerHandle

Kind: TypeAlias = "type[Actor[Any]]"

_IN_VAIN: Final = 100
"""Incarnations in a row that may stop before they handle the same message."""


_TOLD: Final = Callback(lambda _: None)
"""Takes the place of a sender that waits for room: its `tell` has already returned."""


@final
@dataclass(eq=False, repr=False, slots=True)
class Activation:
    """One virtual actor in memory; `running` starts it."""

    _activations: Activations
    name: VirtualId  # its class and id
    kind: Kind
    how: Props  # how its next incarnation is run
    cell: ConfiguredCell = field(init=False)  # the latest incarnation
    _pending: list[MessageEnvelope] = field(default_factory=list[MessageEnvelope])  # for the next
    _first: Any = None  # the first message that waited for this incarnation
    _in_vain: int = 0  # incarnations in a row that have not handled it
    _failure: BaseException | None = None  # why it did not start
    _lost: int = 0  # messages of `tell` that were lost because of that
    _left: bool = False  # whether it has stopped in order
    _look: TimerHandle | None = None  # until the next `_serve_all`

    # ------------------------------------------------------------ incarnations

    def running(self) -> ConfiguredCell:
        """Return the present incarnation; if there was none yet, make the first.

        It may be stopping: then it passes on what it is sent. What the constructor raises is
        raised. If the actor may run in another process, the result is what stands in for it.
        """
        active, stand_in = self._activations.active, self._activations.stand_in
        if self.name not in active and stand_in is not None:
            check_outside(self._activations.system, "cannot start new actors")
            self.cell = stand_in(self)
        elif self.name not in active:
            self.begin()
            active[self.name] = self
        return self.cell

    def begin(self) -> None:
        """Make an incarnation, and give it the messages that wait."""
        cell = self._activations.incarnate(self)
        self.cell = cell
        self._left = False
        # This callback must be the first: other joiners may then send to the next incarnation.
        cell.extras.joiners[Callback(self._ended)] = None
        cell.settings.activation = self
        cell.settings.settle()
        if cell.starting:
            cell.system.world.deliver(cell, START)
        pending, self._pending = self._pending, []
        self._first = pending[0] if pending else None
        for item in pending:
            forward(cell, item)

    def _ended(self, _result: object) -> None:
        """Learn that the incarnation has ended; make the next one if messages wait for it."""
        activations, cell = self._activations, self.cell
        if self._look is not None:
            self._look.cancel()
            self._look = None
        activations.ended(self)
        pending = self._pending
        if not pending or not self._left or (cell.system.closing and not activations.stand_in):
            # One that has not stopped in order has crashed: then its messages are lost, too.
            self._forget(cell.refuse)
            return
        self._in_vain = self._in_vain + 1 if pending[0] is self._first else 0
        if self._in_vain >= _IN_VAIN:
            self._forget(self._refuse_in_vain)
        elif (stand_in := activations.stand_in) is not None:
            self._forget(lambda item: forward(stand_in(self), item))
        else:
            self.start([])

    def start(self, messages: list[MessageEnvelope]) -> None:
        """Make an incarnation for the messages that wait and for these, or let them fail."""
        self._activations.active[self.name] = self
        self._pending += messages
        try:
            self.begin()
        except FATAL:
            raise
        except BaseException as error:  # its constructor is the user's code
            self._failure = error
            self._forget(self._fail)
            self._report()

    def _forget(self, refuse_item: Callable[[Any], object]) -> None:
        self._activations.active.pop(self.name, None)
        pending, self._pending = self._pending, []
        for item in pending:
            refuse_item(item)

    def _refuse_in_vain(self, item: Any) -> None:
        message, reply, path = item.message, item.reply, self.cell.full_path
        reason = f"stopped {_IN_VAIN} times in a row before it handled a message"
        refuse(self.cell, message, reply, Refusal(ActorStopped(path, message, reason)))

    # ------------------------------------------------------------ what its incarnations tell it

    def takes(self, cell: Cell, item: Any) -> bool:
        """Take an item that an incarnation refuses, for the next one; return whether it did.

        What is sent to an incarnation after its end is refused as anywhere else: a ref names one
        incarnation.
        """
        message, reply = unpack_item(item)
        if message is START:
            return True  # it stops before it began
        is_last = cell.system.closing and not self._activations.stand_in  # in any process
        if isinstance(message, SystemMessage) or cell.state == STOPPED or is_last:
            return False  # there will be no next one
        if reply is not None and reply.done():
            return True
        if type(message) is not MessageEnvelope:
            item = in_envelope(cell, message, reply)
        if self._failure is not None:
            self._fail(item)
        else:
            self._pending.append(item)
            if reply is not None and cell.own_router is not None and cell.own_router.busy:
                cell.system.loop.call_soon(self._serve)
        return True

    def _serve(self, *, patient: bool = True) -> None:
        """Let an incarnation that stops handle the asks that its own handlers may wait for.

        The next one would do so too late: it begins when they have ended. Not all such asks can be
        recognised, so after `HANDLERS_TIMEOUT` those of all actors are handled.
        """
        cell, router = self.cell, self.cell.own_router
        if router is None or not router.busy:
            return
        for item in self._pending[:]:
            if item.reply is None or item.reply.done() or not router.free:
                continue
            if router.needs(item) or (item.sender_cell is not None and not patient):
                self._pending.remove(item)
                router.hand(item)
        if self._pending and self._look is None:
            what = f"time limit of the handlers of {cell.full_path}"
            self._look = cell.system.world.call_later(HANDLERS_TIMEOUT, self._serve_all, what)

    def _serve_all(self) -> None:
        self._look = None
        self._serve(patient=False)

    @property
    def pending_count(self) -> int:
        """How many messages wait for the next incarnation."""
        return len(self._pending)

    def forget_canceled_asks(self) -> None:
        """Forget the asks for the next incarnation whose senders have left."""
        pending = [each for each in self._pending if each.reply is None or not each.reply.done()]
        self._pending = pending

    def is_owner(self) -> bool:
        """Tell whether no other process may have started the actor meanwhile."""
        return self._activations.store is None or self._activations.store.holds(self.name.key)

    @coroutine
    def arriving(self) -> Steps[None]:
        """Put its name into the store, before `on_started`."""
        store = self._activations.store
        if store is not None:
            try:
                yield from self.cell.finish(store.put(self.name.key))
            except (*FATAL, ActiveElsewhere):
                raise
            except BaseException as error:
                is_killed = isinstance(error, CancelledError) and self.cell.killed is not None
                if is_killed or store.is_exclusive:
                    raise
                self._log("put", "the actor starts anyway, and no other process can find it", error)

    def failed(self, error: BaseException) -> None:
        """Keep the exception of its `on_started`, for the callers that wait for the actor."""
        if self.cell.killed is None:
            self._failure = error

    @coroutine
    def leaving(self) -> Steps[None]:
        """Take its name out of the store, after `on_stopped`."""
        self._report()
        self._left = True
        store = self._activations.store
        # If another process got the actor now, later messages would overtake those that wait here.
        stays = self._pending and self._activations.stand_in and not self.cell.system.closing
        if store is not None and not stays:
            try:
                yield from self.cell.finish(store.delete(self.name.key))
            except FATAL:
                raise
            except BaseException as error:
                self._log("delete", "known_ids() returns it until it stops again", error)

    def _log(self, action: str, consequence: str, error: BaseException) -> None:
        text = "the registry store failed to %s the id of %s; %s"
        self.cell.system.log.error(text, action, self.cell.full_path, consequence, exc_info=error)

    # ------------------------------------------------------------ failures

    def _fail(self, item: Any) -> None:
        message, reply = item.message, item.reply
        error = self._failure
        assert error is not None
        if isinstance(error, ActiveElsewhere):
            try:
                forward(self._activations.proxy_for(error.address), item)
            except Exception as refused:  # its broker does not reach that process, say
                if reply is None:
                    self.cell.system.dead_letter(message, error.address, str(refused), UNDELIVERED)
                else:
                    handler_failed(reply, refused)
            return
        if reply is not None:
            handler_failed(reply, as_raised(self.cell, message, error))
            return
        settle(item.remote_delivery)
        self._lost += 1
        reason = f"failed to start: {quoted(error)}"
        self.cell.system.dead_letter(message, self.cell.full_path, reason)

    def _report(self) -> None:
        """Log a failure that made messages sent with `tell` dead letters."""
        error, self._failure = self._failure, None
        lost, self._lost = self._lost, 0
        if lost:
            text = "%s failed to start; unhandled messages: %d"
            self.cell.system.log.error(text, self.cell.full_path, lost, exc_info=error)


def forward(cell: Any, envelope: MessageEnvelope) -> None:
    """Give an incarnation, or what stands for one elsewhere, what another one has refused."""
    reply = envelope.remote_delivery if envelope.reply is None else envelope.reply
    envelope.cell, envelope.handled_by, envelope.full = cell, cell, None
    if reply is not None:
        if reply.done():
            return
        redirect(reply, cell)
    cell.accept(envelope)  # and not through the world: it is there already
    if envelope.reply is not None or cell.is_elsewhere:
        return
    envelope.remote_delivery, queue = None, cell.queue
    if envelope.full is None or queue is None:
        settle(reply)
    elif envelope.full is Full.WAIT:
        queue.blocked.append(BlockedSender(envelope, reply or _TOLD))
    elif reply is not None:
        reply.set_exception(queue.full_error(envelope))
    else:
        cell.system.dead_letter(envelope.message, cell.full_path, str(queue.full_error(envelope)))


def activations_of(system: System) -> Activations:
    """Return the virtual actors of a system."""
    return system.parts.get(Activations)


class Activations(Part):
    """The active virtual actors of one system. Its registry, if it has one, gives the settings."""

    def __init__(self, system: System, proxy_for: Callable[[str], Cell]) -> None:
        """Begin; *proxy_for* returns a cell that sends to an address in another process."""
        self.system: System = system
        self.proxy_for: Callable[[str], Cell] = proxy_for
        self.registry: object = None  # the `VirtualActorRegistry`, if the user has made one
        self.store: RegistryStore | None = None
        self.idle: AfterIdle | None = None  # the stop policy of classes that have none
        # In which actors are made: they must not get the variables of their first sender.
        self.context: Context = Context()
        self.active: dict[VirtualId, Activation] = {}
        self.callbacks: dict[object, Callable[[VirtualId], object]] = {}  # of `on_deactivate`
        self.kinds: dict[str, Kind] = {}  # by what paths call them
        self.factories: dict[Kind, Callable[[], Actor[Any]]] = {}
        # If other processes have the same actors: makes the cell for one that is not active here.
        self.stand_in: Callable[[Activation], Any] | None = None

    def learn(self, where: str, cls: Kind, factory: Callable[[], Actor[Any]]) -> Kind:
        """Return the class to use for *cls*: itself, or a subclass in `actors=` with its name."""
        kind, name = kind_of(cls), cls.__name__
        known = self.kinds.get(kind)
        if known is not None:
            stands_in = known in self.factories and issubclass(known, cls)
            if factory is cls and (known is cls or stands_in):
                return known
            if known.__qualname__ != cls.__qualname__:  # else it was defined anew, as in a notebook
                both = f"{known.__name__} and {name} have the same persistent name {kind!r}"
                raise TypeError(f"{where}: {both}, and would share their states; change one")
        try:
            signature(factory).bind()
        except TypeError as error:
            way_out = f"write actors=[partial({name}, ...)] in VirtualActorRegistry or Durable"
            raise TypeError(f"{where}: cannot create {name}: {error}; {way_out}") from None
        self.kinds[kind] = cls
        return cls

    def look(self, where: str, cls: Kind, id_: str, how: SpawnOptions) -> Activation:
        """Return the activation of a class and an id, which is running if there was one.

        *how* are keywords of `spawn`, for its next incarnation.
        """
        name = name_of(where, cls, id_)
        activation = self.active.get(name)
        if activation is None:
            self.system.bind()
            check_here(self.system, where)
            return Activation(self, name, self.learn(where, cls, cls), props(where, how))
        if activation.kind is not cls and activation.kind is not self.learn(where, cls, cls):
            raise TypeError(
                f"{where}: {name} is already active with another class of the same name; "
                f"deactivate the actor first, or rename the class {cls.__name__}"
            )
        if how:
            activation.how = props(where, how)
        return activation

    @override
    def resolve(self, ref: ActorRef[Any]) -> Cell | None:
        if not ref.path.startswith(ROOT):
            return None
        return self.at(ref.path, binding_of(ref))

    def at(self, path: str, bound: object = None) -> Cell | None:
        """Return the actor of a path, started if need be; None if its class is not known.

        *bound* is the binding of the ref that has the path.
        """
        if type(bound) is Address:
            return self.look("virtual", bound.cls, VirtualId.at(path).id, {}).running()
        try:
            name = VirtualId.at(path)
            kind = self.kinds[name.kind]
        except (ValueError, KeyError):
            return self.system.cells.get(path)  # a child of a virtual actor, perhaps
        return self.look("ask", kind, name.id, {}).running()

    # ------------------------------------------------------------ what activations ask and tell

    def incarnate(self, activation: Activation) -> ConfiguredCell:
        """Make a cell for an activation; `on_started` has yet to run.

        What the constructor raises is raised.
        """
        # A copy of its own: the props with which cells are plain are recognised by identity.
        how = replace(activation.how)
        name = activation.name.path.removeprefix("/")
        factory = self.factories.get(activation.kind, activation.kind)
        cell: Any = self.context.copy().run(create, self.system, None, factory, name, how)
        assert isinstance(cell, ConfiguredCell)
        configuration = cell.settings
        if inbox_at_server(cell) is not None:
            close(cell, "cannot use its mailbox")
            stopped(cell)
            raise ValueError(
                f"{activation.name} cannot have the mailbox {configuration.props.mailbox!r}, "
                "because all ids would share its messages; use a MemoryMailbox"
            )
        if configuration.inbox is None:
            # Messages must be in one place, even in a world where they would be under way.
            configuration.inbox = FifoInbox(None, "block")
            cell.configure(configuration)
        if self.idle is not None and configuration.policy is None:
            configuration.policy = policy_of(cell, self.idle)
            if not cell.starting:
                cell.mark_started()
        if self.store is not None:
            cell.extras.starting = True
        return cell

    def ended(self, activation: Activation) -> None:
        """Call the callbacks, because an incarnation has ended."""
        for callback in list(self.callbacks.values()):
            try:
                callback(activation.name)
            except Exception:
                self.system.log.exception("a callback of on_deactivate failed")
