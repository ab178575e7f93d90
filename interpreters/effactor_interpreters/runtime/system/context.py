"""`CellContext`: the object that an actor sees as `self.context`, with `become` and timers."""

from __future__ import annotations

import types
from dataclasses import dataclass
from math import floor
from threading import get_ident
from typing import TYPE_CHECKING, Any, ClassVar, Final

from typing_extensions import override

from effactor._arguments import number
from effactor._quoting import quoted
from effactor.actors._actor import Actor
from effactor.actors._behavior_builder import becoming, check_become, names_of
from effactor.actors._ref import binding_of
from effactor.actors._spawn_options import props
from effactor.actors._supervision import StopMode
from effactor.errors import ActorStopped
from effactor.programs._operation import a_ref, check_options, check_spawn
from effactor.programs._stash_and_become import Become, Unbecome
from effactor.programs._timers import CancelTimer, ScheduleOnce, Timer
from effactor.schedules._kinds import SHORTEST
from effactor.traces._record import brief
from effactor_interpreters.runtime.actors.finding import binding_for, known_cell, tell_late
from effactor_interpreters.runtime.actors.spawning import spawn
from effactor_interpreters.runtime.actors.watching import unwatch, watch
from effactor_interpreters.runtime.handling.dispatchers import handled_in_thread
from effactor_interpreters.runtime.state.closed_mailbox import why_stopped
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, because_of, envelope_of
from effactor_interpreters.runtime.state.loop_checks import check_here
from effactor_interpreters.runtime.state.runs import acting, actor_of
from effactor_interpreters.runtime.state.stash import unstash_all
from effactor_interpreters.runtime.state.system_messages import SystemMessage
from effactor_interpreters.runtime.system.orchestration import Orchestrating, lives
from effactor_interpreters.runtime.system.run_free import run_free
from effactor_interpreters.runtime.turns.current_task import Steps, known_as
from effactor_interpreters.runtime.turns.turn import RUNNING, STOPPED

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from typing_extensions import Unpack

    from effactor.actors._envelope import Envelope, SendOptions
    from effactor.actors._ref import ActorRef, HowToStop
    from effactor.actors._spawn_options import SpawnOptions
    from effactor.programs._program import Program
    from effactor.programs._typevars import A, M
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.state.cell import Cell


def become(cell: Cell, handlers: tuple[Callable[[Any], Any], ...]) -> None:
    """Let *handlers*, which are checked, take the messages of an actor, from the next one on.

    Without any, those of its class take them again.

    Raises:
        RuntimeError: If one is a method of another actor.
    """
    for handler in handlers:
        other = handler.__self__ if isinstance(handler, types.MethodType) else None
        if isinstance(other, Actor) and other is not cell.actor:
            raise RuntimeError(
                f"become: {names_of((handler,))[0]} is not a method of {cell.full_path}; an actor "
                "can become only its own methods, as in become(self.method)"
            )
    own = type(cell.actor).__effactor_behavior__
    cell.behavior = becoming(own, cell.actor, handlers) if handlers else own


def check_inside(cell: Cell, what: str) -> None:
    """Refuse what only an actor's own handlers may do to it."""
    check_here(cell.system, f"context.{what}")
    current = cell.system.current_cell()
    if cell.state != RUNNING and (current is None or current.front is not cell):
        raise RuntimeError(
            f"context.{what}: no handler of {cell.full_path} is running, and only an actor's own "
            "handler can call this; send the actor a message whose handler calls "
            f"self.context.{what}"
        )


def _actor_of(fiber: Fiber, what: str) -> Cell:
    instead = f"has no handlers; return {what}(...) from a handler of the actor that must change"
    return actor_of(fiber, what, instead)


BECOMING: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {
    Become: lambda operation, fiber: become(_actor_of(fiber, "become"), operation.handlers),
    Unbecome: lambda _operation, fiber: become(_actor_of(fiber, "unbecome"), ()),
}
"""What the operations do."""


def check_temporary(actor: Actor[Any]) -> None:
    """Refuse a temporary actor that would never stop."""
    if actor.stop_policy() is StopMode.NEVER:
        kind = type(actor).__name__
        raise TypeError(
            f"tell: {kind} would never stop, because its stop policy is StopMode.NEVER; return "
            f"StopMode.ONE_TIME from {kind}.stop_policy(), or spawn the actor and pass its ref "
            "to tell"
        )


@known_as("ActorContext")
class CellContext(Orchestrating):
    """The implementation of `ActorContext`, which has the full documentation.

    It is created at each use of `self.context`, because few actors use it.
    """

    __slots__ = ()

    @property
    def self_ref(self) -> ActorRef[Any]:
        """The actor's own ref."""
        return self._cell.ref

    @property
    def parent(self) -> ActorRef[Any] | None:
        """The ref of the actor that spawned it; None for children of the system."""
        parent = self._cell.parent
        return None if parent is None else parent.ref

    @property
    def children(self) -> Mapping[str, ActorRef[Any]]:
        """Refs of the running children by name, in the order of their start."""
        if get_ident() == self._cell.system.thread:
            return self._cell.front.extras.children_snapshot()
        # A list first: the loop's thread may change the children meanwhile.
        return {name: cell.ref for name, cell in list(self._cell.children.items())}

    @property
    def message(self) -> Envelope:
        """The envelope of the message that is being handled."""
        in_thread = handled_in_thread.get()
        if in_thread is not None and in_thread.handled_by.front is self._cell:
            return in_thread
        cell = self._cell.system.current_cell()
        envelope = None if cell is None or cell.front is not self._cell else envelope_of(cell)
        if envelope is None:
            kind = type(self._cell.actor).__name__
            raise RuntimeError(
                f"context.message: {self._cell.full_path} is not handling a message here, or the "
                f"message has no envelope, because no method of {kind} reads self.context.message; "
                f"write `envelopes = True` in the class {kind}"
            )
        return envelope

    @property
    def system(self) -> Any:
        """The `ActorSystem` of the actor."""
        return self._cell.system.public

    async def spawn(
        self,
        actor: Callable[[], Actor[M]],
        name: str | None = None,
        **options: Unpack[SpawnOptions],
    ) -> ActorRef[M]:
        """Start a child actor."""
        how = props("spawn", options)
        return await spawn(self._cell.system, self._cell, actor, name, how)

    async def tell(
        self,
        target: Callable[[], Actor[M]] | ActorRef[M] | str,
        message: M,
        *,
        options: SendOptions | None = None,
    ) -> None:
        """Send a message to an actor, or to a new temporary child."""
        system = self._cell.system
        given: Any = target
        if lives("tell", given):
            system.bind()
            await binding_for(system, "tell", given).tell(message, options=options)
            return
        check_spawn("tell", given, None, "target")
        if options is not None:
            check_options("tell", options)
        child: ActorRef[Any] = await spawn(system, self._cell, given, None, check=check_temporary)
        await child.tell(message, options=options)

    async def stop_self(self, mode: HowToStop = "graceful") -> None:
        """Stop the actor itself."""
        await binding_of(self._cell.ref).stop(mode)

    def watch(self, ref: ActorRef[Any]) -> None:
        """Receive the message `Terminated` when another actor has stopped."""
        check_here(self._cell.system, "context.watch")
        a_ref("context.watch", ref)
        watch("context.watch", self._cell, ref)

    def unwatch(self, ref: ActorRef[Any]) -> None:
        """Stop watching another actor."""
        check_here(self._cell.system, "context.unwatch")
        a_ref("context.unwatch", ref)
        unwatch(self._cell, ref)

    async def run_free(self, program: Program[A, Any]) -> A:
        """Run a program as this actor."""
        result: A = await run_free(self._cell.system, program)
        return result

    def become(self, *handlers: Callable[[Any], Any]) -> None:
        """Change the handlers of the actor, from the next message on."""
        check_become(handlers)
        check_inside(self._cell, "become")
        become(self._cell, handlers)

    def unbecome(self) -> None:
        """Use the handlers of the class again."""
        check_inside(self._cell, "unbecome")
        become(self._cell, ())

    def unstash_all(self) -> int:
        """Put all stashed messages back into the mailbox, and return their number."""
        check_inside(self._cell, "unstash_all")
        return unstash_all(self._cell)

    def schedule_once(
        self, delay: float, message: Any, to: ActorRef[Any] | None = None
    ) -> Scheduled:
        """Send a message after a delay."""
        cell, ref = self._cell, _checked("schedule_once", self._cell, to)
        number("schedule_once", "delay", delay)
        timer = Scheduled(cell, message, ref, "once")
        envelope = envelope_of(cell.system.current_cell())
        _tell_once(ScheduleOnce(delay, ref, message), timer, cell, envelope)
        return timer

    def every(self, interval: float, message: Any, to: ActorRef[Any] | None = None) -> Recurring:
        """Send a message repeatedly, at each multiple of an interval from now."""
        ref = _checked("every", self._cell, to)
        number("every", "interval", interval, least=SHORTEST)
        return Recurring(self._cell, interval, message, ref)


def _checked(where: str, cell: Cell, to: ActorRef[Any] | None) -> ActorRef[Any]:
    check_here(cell.system, f"context.{where}")
    if to is not None:
        a_ref(where, to, "to")
    if cell.state == STOPPED:  # nothing would ever end the timer
        raise ActorStopped(cell.full_path, None, why_stopped(cell))
    return cell.ref if to is None else to


def _tell_once(
    operation: ScheduleOnce[Any], timer: object, sender: Any, envelope: MessageEnvelope | None
) -> None:
    """Tell a message later, because of the one in *envelope*, unless *timer* is removed."""
    system, ref, message = sender.system, operation.ref, operation.message

    def fire() -> None:
        system.timers.remove(timer)
        # The actor that scheduled the message is the sender, even if this actor has stopped.
        with acting(sender), because_of(sender, envelope):
            tell_late(system, ref, message)

    what = f"schedule_once of {type(message).__name__} to {ref.path}"
    handle = system.world.call_later(operation.delay, system.carrier.for_timer(fire), what)
    system.timers.add(timer, getattr(sender, "front", None), handle)  # a run has none


def _schedule_once(operation: ScheduleOnce[Any], fiber: Fiber) -> Timer:
    timer = Timer(operation.delay, operation.ref, operation.message)
    _tell_once(operation, timer, fiber.owner, envelope_of(fiber.owner))
    return timer


SCHEDULING: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {
    ScheduleOnce: _schedule_once,
    CancelTimer: lambda operation, fiber: fiber.owner.system.timers.remove(operation.timer),
}
"""What the operations of programs do."""


@dataclass(eq=False, repr=False, slots=True)
class Scheduled:
    """A timer of `self.context` that sends a message."""

    _owner: Cell
    _message: Any
    _ref: ActorRef[Any]
    _when: str

    def cancel(self) -> bool:
        """Cancel the timer. Return whether it was still active."""
        check_here(self._owner.system, "cancel")
        return self._owner.system.timers.remove(self)

    @override
    def __repr__(self) -> str:
        return f"<timer of {quoted(self._message)} to {self._ref.path}, {self._when}>"


class Recurring(Scheduled):
    """A timer that sends a message repeatedly."""

    recurs: ClassVar[bool] = True  # for the simulator: its timer never ends by itself

    def __init__(self, owner: Cell, interval: float, message: Any, ref: ActorRef[Any]) -> None:
        super().__init__(owner, message, ref, f"every {interval:g} s")
        self._interval = interval
        self._began: float = owner.clock()
        self._number: int = 0
        self._last: Tick | None = None
        self._wait()

    def _wait(self) -> None:
        """Wait for the next multiple: of the beginning, so that delays do not add up."""
        owner = self._owner
        now = owner.clock()
        # If the loop was busy for several intervals, there is only one message.
        # The clock may be a little before the multiple that has just come.
        self._number = max(self._number, floor((now - self._began) / self._interval)) + 1
        delay = max(0.0, self._began + self._number * self._interval - now)
        what = f"every of {type(self._message).__name__} to {self._ref.path}"
        handle = owner.system.world.call_later(delay, self._fire, what)
        owner.system.timers.add(self, owner, handle)

    def _fire(self) -> None:
        with acting(self._owner):
            if self._last is not None:
                self._owner.system.world.record_state_read(self._last.target)
            if (self._last is None or not self._last.is_waiting) and not self._told():
                self.cancel()
            else:
                self._wait()

    def _told(self) -> bool:
        """Tell the message; return whether there can be a next time."""
        ref = self._ref
        target = known_cell(self._owner.system, ref)
        if target is None or target.closed:
            tell_late(self._owner.system, ref, self._message)  # a dead letter
            return ref.incarnation is None  # otherwise, no new actor will have this ref
        self._last = Tick(target, self._message)
        target.system.world.deliver(target, self._last)
        return True


@dataclass(eq=False, repr=False, slots=True)
class Tick(SystemMessage):
    """A message of `every`, which knows whether it has been taken up."""

    carries_message = True

    target: Cell  # whose mailbox it is in
    message: Any
    taken: bool = False  # whether its handler has started

    @property
    def is_waiting(self) -> bool:
        """Whether it is still on its way, or in a mailbox."""
        return not self.taken and not self.target.closed

    @property
    @override
    def about(self) -> Any:
        return self.message

    @override
    def __repr__(self) -> str:
        return brief(self.message)


def take_tick(cell: Cell, tick: Tick) -> Steps[None]:
    """Let the message of a timer be handled like any other."""
    tick.taken = True
    cell.put_first(tick.message)
    yield from ()
