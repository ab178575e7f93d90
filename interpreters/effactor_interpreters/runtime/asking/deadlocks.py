"""Detect deadlocks: cycles of actors that wait for each other's replies.

An actor in the cycle must wait for nothing but that reply: an ask with a timeout ends by itself,
and a handler that waits for a future may be woken by anyone.

Each waiting actor has a `WaitEdge` to the actor that it waits for. An ask that is about to wait
follows these edges from its receiver; if they lead back to its sender, it fails with `Deadlock`.

Tasks and runs receive no messages, so usually nobody waits for them. But the handler of a streamed
reply waits for its consumer to take items. An `ExternalConsumer` represents that consumer in the
chain.

A handler that waits for a run in memory has the edge of that run's ask, as if the ask were its own.
So a run needs no place in the chain.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol, cast
from weakref import WeakKeyDictionary, ref

from effactor._internal.quoting import quoted
from effactor.actors._errors import Deadlock
from effactor_interpreters.fibers.diagnosis.endless_waits import (
    AwaitedReply,
    EndlessWait,
    deadlock_of,
    waits_of,
)
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.replies import (
    END_OF,
    ROOM_OF,
    TAKING,
    FiberWait,
    Reply,
    Wait,
    WaitEdge,
    WaitReason,
    subject,
    when_settled,
)
from effactor_interpreters.runtime.state.runs import ProgramRun, acting_as
from effactor_interpreters.runtime.turns.current_task import current_tasks

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System


type Party = Cell | ExternalConsumer
"""Anything that can be part of a deadlock: an actor, or a task or run that reads a stream."""


def find_cycle(asker: Party, target: Party, message: object) -> Deadlock | None:
    """Return a `Deadlock` error if *target* is waiting, perhaps indirectly, for *asker*."""
    # We follow a chain of actors that wait for each other. Each ask in the chain caches the chain's
    # end, so that later searches can skip ahead. `settled` counts completed asks, and the cache is
    # valid only while that count is unchanged.
    settled = target.system.settled_ask_count
    cell = target
    edges: list[WaitEdge] = []
    while cell is not asker:
        edge = cell.edge()
        if edge is None:
            for passed in edges:
                passed.end = (cast("Cell", cell), settled)
            return None
        # Only a long chain is searched for a repetition. It need not have one, because an actor
        # with concurrent handlers can occur in it many times.
        if len(edges) > len(cell.system.cells) and edge in edges:
            # We are going round a cycle that does not include *asker*. That deadlock is reported to
            # the actors that are in the cycle.
            return None
        edges.append(edge)
        cell = edge.worker or edge.target
        if edge.end is not None:
            end_of_chain, settled_then = edge.end
            if settled_then == settled:
                cell = end_of_chain
    return _describe_cycle(asker, target, message)


def cycle_includes_stream(asker: Cell, target: Cell) -> bool:
    """Return whether the cycle includes a streaming handler that is waiting for its consumer."""
    cell = target
    while cell is not asker:
        edge = cell.edge()
        if edge is None:
            return False
        if edge.message is TAKING:
            return True
        cell = edge.worker or edge.target
    return False


def is_stop_about_to_break_chain(asker: Cell, target: Cell) -> bool:
    """Return whether a stop's cancellation is on its way to a wait between *target* and *asker*."""
    passed: set[Party] = {asker}
    party: Party = target
    while party not in passed:
        edge = party.edge()
        if edge is None:
            return False
        if not isinstance(party, ExternalConsumer) and _awaits_cancellation(party):
            return True
        passed.add(party)
        party = edge.worker or edge.target
    return False


def break_cycle_through_child(parent: Cell, child: Cell) -> None:
    """If *child* waits for *parent*, which is about to wait for its end, fail another wait.

    The parent's own wait cannot fail, because a parent must outlive its children.
    """
    deadlock = find_cycle(parent, child, END_OF)
    if deadlock is None or is_stop_about_to_break_chain(parent, child):
        return
    if cycle_includes_stream(parent, child):
        return  # a new task may still read that stream
    cell = child
    while cell is not parent:
        edge = cell.edge()
        assert edge is not None  # `find_cycle` has just followed these edges
        is_for_child = edge.message is END_OF and edge.target in cell.children.values()
        if isinstance(edge, Wait | FiberWait) and not is_for_child:
            fail_with_deadlock(edge, deadlock)
            return
        cell = edge.worker or edge.target


def _awaits_cancellation(cell: Cell) -> bool:
    if cell.killed is None or cell.driver is None:
        return False
    # A handler that waits again after its cancellation has a grace period. A thread may outlast it.
    return cell.driver.grace is None and cell.extras.thread_turn is None


def _describe_cycle(asker: Party, target: Party, message: object) -> Deadlock | None:
    """Walk the cycle without the cache, and build its error. Return None if there is no cycle."""
    waiting = [wait_between(asker, target, message)]
    has_full_mailbox = message is ROOM_OF
    passed: set[Party] = set()
    cell = target
    while cell is not asker:
        edge = cell.edge()
        if edge is None or cell in passed:
            return None
        passed.add(cell)
        waiting.append(wait_between(cell, edge.target, edge.message))
        if edge.message is ROOM_OF:
            has_full_mailbox = True
        cell = edge.worker or edge.target
    return deadlock_of(waiting, full=has_full_mailbox)


def wait_between(who: Party, whom: Party, about: object) -> EndlessWait:
    """Describe one edge of a deadlock cycle: *who* is waiting for *whom*."""
    what = f"{whom.full_path} ({subject(about)})"
    return EndlessWait(who.full_path, what, reply=awaited_reply(whom, about))


def awaited_reply(whom: Party, about: object) -> AwaitedReply | None:
    """Describe the awaited reply. Return None for other waits, such as for an actor's start."""
    return None if isinstance(about, WaitReason) else AwaitedReply(whom.full_path, subject(about))


class _TaskLike(Protocol):
    def done(self) -> bool: ...


class ExternalConsumer:
    """Represents a stream consumer that is not an actor (a task or a run) in the wait-for graph."""

    def __init__(self, system: System, owner: ProgramRun | _TaskLike) -> None:
        self.system: System = system
        self.asked: Asked | None = None  # the ask that this consumer is waiting for
        # Use a weak reference. A failed task keeps its traceback, which would keep the stream open.
        self._owner = ref(owner)

    @property
    def full_path(self) -> str:
        """The consumer's name in errors. We avoid task names, which vary between processes."""
        owner = self._owner()
        return owner.full_path if isinstance(owner, ProgramRun) else "a task"

    @property
    def runs(self) -> bool:
        """Whether the task or run is still running."""
        owner = self._owner()
        if isinstance(owner, ProgramRun):
            return owner.fiber.outcome is None
        return owner is not None and not owner.done()

    def edge(self) -> Asked | None:
        """Return the ask that this consumer is blocked on, if known."""
        return self.asked


@dataclass(eq=False, repr=False, slots=True)
class Asked:
    """Records that someone is waiting for *target*, for deadlock detection.

    A handler's ask needs no separate record, because the object that it waits on has these fields.
    This class covers two other cases: an ask from outside of actors, and an actor that is waiting
    for one of its concurrent handlers to finish.
    """

    target: Cell
    message: object
    reply: Reply | None = None
    end: tuple[Cell, int] | None = None
    worker: Cell | None = None


class ExternalConsumers(Part):
    """The tasks and runs in one system that are reading streamed replies."""

    def __init__(self) -> None:
        self.by_owner: WeakKeyDictionary[object, ExternalConsumer] = WeakKeyDictionary()


def fail_with_deadlock(reply: Reply, deadlock: Deadlock) -> None:
    """Fail an ask with *deadlock*. A program gets it as a defect (an unexpected exception)."""
    if isinstance(reply, FiberWait) and reply.fiber is not None:
        fiber = reply.fiber
        reply._cancel_wait()
        fiber.resume_died(deadlock)
    elif not reply.done():
        reply.set_exception(deadlock)
        # Report the ask as cancelled, so that it is removed from the receiver's mailbox. Otherwise
        # it would take up space that another message may need.
        if isinstance(reply, Wait) and reply.target is not None:
            reply.target.system.world.on_ask_cancelled(reply.target)


def recheck_deadlock_soon(asker: Party, cell: Cell, reply: Reply, message: object) -> None:
    """Check for a deadlock again in the next loop iteration, and fail the ask if so.

    We use this when the cycle may be about to break. If it includes a handler that is waiting for
    its stream to be read, a newly created task may read that stream. And if a stop has cancelled
    the asker's handler while it was running, the cancellation ends the wait as soon as it begins.
    """

    def check_again() -> None:
        if reply.done() or (not isinstance(asker, ExternalConsumer) and asker.has_timeout):
            return
        deadlock = find_cycle(asker, cell, message)
        if deadlock is not None:
            fail_with_deadlock(reply, deadlock)

    cell.system.loop.call_soon(check_again)


def deadlock_through_run(asker: Cell, run_id: str, edge: WaitEdge | None) -> Deadlock | None:
    """Return a `Deadlock` error if *edge*, the wait of a run that *asker* needs, leads back."""
    if edge is None or asker.has_timeout or asker.system.world.is_reply_in_transit(edge):
        return None
    target = edge.worker or edge.target
    with acting_as(asker):  # a router must know which of its handlers closes the cycle
        deadlock = find_cycle(asker, target, edge.message)
    if deadlock is None or _awaits_cancellation(asker):
        return None
    if is_stop_about_to_break_chain(asker, target):
        return None
    if cycle_includes_stream(asker, target):
        recheck_deadlock_soon(asker, target, cast("Reply", edge), edge.message)
        return None
    first, *rest = waits_of(deadlock)
    first = first._replace(branch=f"through the run {quoted(run_id)}")
    return deadlock_of([first, *rest], full=deadlock.full)


def break_cycle_through_run(asker: Cell, run_id: str) -> None:
    """Fail the ask of the run that *asker* waits for, if that ask has closed a cycle."""
    edge = asker.edge()
    if not isinstance(edge, FiberWait):
        return
    deadlock = deadlock_through_run(asker, run_id, edge)
    if deadlock is None:
        return
    if not asker.system.world.breaks_deadlock_later(asker, edge.worker or edge.target, deadlock):
        fail_with_deadlock(edge, deadlock)


def external_consumer(system: System, run: ProgramRun | None = None) -> ExternalConsumer | None:
    """Return the `ExternalConsumer` for *run*, or by default for the current task, if any."""
    owner = current_tasks.get(system.loop) if run is None else run
    if owner is None:
        return None
    consumers = system.parts.find(ExternalConsumers) or system.parts.attach(ExternalConsumers())
    consumer = consumers.by_owner.get(owner)
    if consumer is None:
        consumer = ExternalConsumer(system, owner)
        consumers.by_owner[owner] = consumer
    return consumer


def on_external_ask(cell: Cell, reply: Reply, message: object) -> None:
    """Record an ask by a task or run, and fail the ask soon if it deadlocks.

    That happens if the receiver is waiting, perhaps indirectly, for the sender to read a streamed
    item.
    """
    system = cell.system
    consumers = system.parts.find(ExternalConsumers)
    if consumers is None or reply.done():
        return
    if isinstance(reply, FiberWait):
        fiber = reply.fiber
        # Skip the deadlock check if the sender is a concurrent branch, because an interrupt can
        # still end its wait.
        if fiber is None or fiber.parent is not None:
            return
        owner = fiber.owner
    else:
        owner = current_tasks.get(system.loop)
    consumer = None if owner is None else consumers.by_owner.get(owner)
    if consumer is None:
        return
    if find_cycle(consumer, cell, message) is not None:
        recheck_deadlock_soon(consumer, cell, reply, message)
    asked = Asked(cell, message, reply)
    consumer.asked = asked

    def forget_ask() -> None:
        system.settled_ask_count += 1
        if consumer.asked is asked:
            consumer.asked = None

    when_settled(reply, forget_ask)
