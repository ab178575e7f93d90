"""Detect deadlocks: actors that wait in a circle for each other's replies.

An actor in the circle must wait for nothing but that reply: an ask with a timeout
ends by itself, and a handler that waits for a future may be woken by anyone.

Each waiting actor has a `Link` to the one that it waits for. An ask that is about to wait follows
these links from its receiver; if they lead back to its sender, it fails with `Deadlock`.

Tasks and runs receive no messages, so usually nobody waits for them. But the handler of a streamed
reply waits for its consumer to take items. For such a consumer, an `Outsider` is in the chain.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol, TypeAlias, cast
from weakref import WeakKeyDictionary, ref

from effactor_interpreters.fibers.endless_waits import AwaitedReply, EndlessWait, deadlock_of
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.replies import (
    ROOM_OF,
    TAKING,
    FiberWait,
    Wait,
    WaitReason,
    subject,
    when_settled,
)
from effactor_interpreters.runtime.state.runs import ProgramRun
from effactor_interpreters.runtime.turns.current_task import current_tasks

if TYPE_CHECKING:
    from effactor.actors._errors import Deadlock
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.replies import Link, Reply
    from effactor_interpreters.runtime.state.system import System


Party: TypeAlias = "Cell | Outsider"
"""Who can be in a circle of waits."""


def find_cycle(asker: Party, target: Party, message: object) -> Deadlock | None:
    """Return the error of an ask that is about to wait, if its reply depends on its own sender."""
    # Each link remembers where its chain ended, so that a long chain of asks is not followed anew
    # by every actor on it. That is valid until any ask is settled.
    settled = target.system.settled
    cell = target
    links: list[Link] = []
    while cell is not asker:
        link = cell.link()
        if link is None:
            for passed in links:
                passed.end = (cast("Cell", cell), settled)
            return None
        if len(links) > len(cell.system.cells):
            return None  # a circle that the sender is not on: it is reported to those who are
        links.append(link)
        cell = link.target
        if link.end is not None:
            end_of_chain, settled_then = link.end
            if settled_then == settled:
                cell = end_of_chain
    return _describe_cycle(asker, target, message)


def hangs_on_items(asker: Cell, target: Cell) -> bool:
    """Tell whether somebody in a circle waits for the items of a stream to be taken."""
    cell = target
    while cell is not asker:
        link = cell.link()
        if link is None:
            return False
        if link.message is TAKING:
            return True
        cell = link.target
    return False


def _describe_cycle(asker: Party, target: Party, message: object) -> Deadlock | None:
    """Follow the circle link by link, and describe it; None if it is none after all."""
    waiting = [wait_between(asker, target, message)]
    has_full_mailbox = message is ROOM_OF
    cell = target
    while cell is not asker:
        link = cell.link()
        if link is None or len(waiting) > len(cell.system.cells):
            return None
        waiting.append(wait_between(cell, link.target, link.message))
        if link.message is ROOM_OF:
            has_full_mailbox = True
        cell = link.target
    return deadlock_of(waiting, full=has_full_mailbox)


def wait_between(who: Party, whom: Party, about: object) -> EndlessWait:
    """Describe one wait of a circle."""
    what = f"{whom.full_path} ({subject(about)})"
    return EndlessWait(who.full_path, what, reply=awaited_reply(whom, about))


def awaited_reply(whom: Party, about: object) -> AwaitedReply | None:
    """Name the reply that a wait is for; None if it is for something else, such as a start."""
    return None if isinstance(about, WaitReason) else AwaitedReply(whom.full_path, subject(about))


class _TaskLike(Protocol):
    def done(self) -> bool: ...


class Outsider:
    """Represents a task or a run that takes the items of a stream, in a chain of waits."""

    def __init__(self, system: System, owner: ProgramRun | _TaskLike) -> None:
        self.system: System = system
        self.asked: Asked | None = None  # what it waits for
        # Weak, because a task keeps its exception, whose traceback would keep the stream open.
        self._owner = ref(owner)

    @property
    def full_path(self) -> str:
        """What it is called in errors: tasks have no names that are the same in each process."""
        owner = self._owner()
        return owner.full_path if isinstance(owner, ProgramRun) else "a task"

    @property
    def runs(self) -> bool:
        """Whether it has not ended."""
        owner = self._owner()
        if isinstance(owner, ProgramRun):
            return owner.fiber.outcome is None
        return owner is not None and not owner.done()

    def link(self) -> Asked | None:
        """Return the ask without whose reply it can never continue, if that is known."""
        return self.asked


@dataclass(eq=False, repr=False, slots=True)
class Asked:
    """A `Link` of its own: the ask of a task or a run, or the only handler left of an actor."""

    target: Cell
    message: object
    reply: Reply | None = None
    end: tuple[Cell, int] | None = None


class Outsiders(Part):
    """The tasks and runs that take the items of streamed replies in one system."""

    def __init__(self) -> None:
        self.by_owner: WeakKeyDictionary[object, Outsider] = WeakKeyDictionary()


def fail_with_deadlock(reply: Reply, deadlock: Deadlock) -> None:
    """End an ask whose reply will never come. For a program that is a defect."""
    if isinstance(reply, FiberWait) and reply.fiber is not None:
        fiber = reply.fiber
        reply.cancel_wait()
        fiber.resume_died(deadlock)
    elif not reply.done():
        reply.set_exception(deadlock)
        # Else the ask keeps its room in the mailbox, and a full one drops another message for it.
        if isinstance(reply, Wait) and reply.target is not None:
            reply.target.system.world.asker_left(reply.target)


def fail_soon(asker: Party, cell: Cell, reply: Reply, message: object) -> None:
    """Fail an ask soon, if its reply then still waits for its sender to take items of a stream.

    A task that was just made may take them in its place.
    """

    def check_again() -> None:
        if reply.done() or (not isinstance(asker, Outsider) and asker.guarded):
            return
        deadlock = find_cycle(asker, cell, message)
        if deadlock is not None:
            fail_with_deadlock(reply, deadlock)

    cell.system.loop.call_soon(check_again)


def outsider(system: System, run: ProgramRun | None = None) -> Outsider | None:
    """Return the `Outsider` of a run, or else of the current task, if there is one."""
    owner = current_tasks.get(system.loop) if run is None else run
    if owner is None:
        return None
    outsiders = system.parts.find(Outsiders) or system.parts.attach(Outsiders())
    consumer = outsiders.by_owner.get(owner)
    if consumer is None:
        consumer = Outsider(system, owner)
        outsiders.by_owner[owner] = consumer
    return consumer


def outsider_waits(cell: Cell, reply: Reply, message: object) -> None:
    """Check whether an ask by a task or a run can ever end; if not, let it fail soon.

    It cannot if the actor waits, perhaps through others, for the sender to take an item.
    """
    system = cell.system
    outsiders = system.parts.find(Outsiders)
    if outsiders is None or reply.done():
        return
    if isinstance(reply, FiberWait):
        fiber = reply.fiber
        # As for actors: what a branch waits for is no lasting deadlock.
        if fiber is None or fiber.parent is not None or fiber.deadline is not None:
            return
        owner = fiber.owner
    else:
        owner = current_tasks.get(system.loop)
    consumer = None if owner is None else outsiders.by_owner.get(owner)
    if consumer is None:
        return
    if find_cycle(consumer, cell, message) is not None:
        fail_soon(consumer, cell, reply, message)
    asked = Asked(cell, message, reply)
    consumer.asked = asked

    def forget_ask() -> None:
        system.settled += 1
        if consumer.asked is asked:
            consumer.asked = None

    when_settled(reply, forget_ask)
