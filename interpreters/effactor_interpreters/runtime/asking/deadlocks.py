"""Detect deadlocks: actors that wait in a circle for each other's replies.

An actor in the circle must wait for nothing but that reply: an ask with a timeout
ends by itself, and a handler that waits for a future may be woken by anyone.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary, ref

from effactor.errors import Deadlock
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.replies import (
    ROOM_OF,
    TAKING,
    FiberWait,
    subject,
    when_settled,
)
from effactor_interpreters.runtime.state.runs import ProgramRun
from effactor_interpreters.runtime.turns.current_task import current_tasks

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.replies import Link
    from effactor_interpreters.runtime.state.system import System


def find_cycle(asker: Cell, target: Cell, message: Any) -> Deadlock | None:
    """Return the error of an ask that is about to wait, if its reply hangs on the sender itself."""
    # Each link remembers where its chain ended, so that a long chain of asks is not
    # followed anew by every actor on it. It knows as long as no ask was settled since.
    now = target.system.settled
    cell = target
    links: list[Link] = []
    while cell is not asker:
        link = cell.link()
        if link is None:
            for passed in links:
                passed.end = (cell, now)
            return None
        if len(links) > len(cell.system.cells):
            return None  # a circle that the sender is not on: it is reported to those who are
        links.append(link)
        known = link.end
        cell = link.target if known is None or known[1] != now else known[0]
    return _cycle(asker, target, message)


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


def _cycle(asker: Cell, target: Cell, message: Any) -> Deadlock | None:
    waiting = [_sentence(asker, target, message)]
    full = message is ROOM_OF
    cell = target
    while cell is not asker:
        link = cell.link()
        if link is None or len(waiting) > len(cell.system.cells):
            return None
        if not isinstance(cell, Outsider):  # which handles no messages
            cell.system.world.record_state_read(cell)
        waiting.append(_sentence(cell, link.target, link.message))
        full = full or link.message is ROOM_OF
        cell = link.target
    return Deadlock(tuple(waiting), full=full)


def _sentence(who: Cell, whom: Cell, about: Any) -> str:
    return f"{who.full_path} waits for {whom.full_path} ({subject(about)})"


class Outsider:
    """Stands for a task or a run that takes the items of a stream, as an actor does."""

    def __init__(self, system: System, who: Any) -> None:
        """Begin; *who* is the task or run."""
        self.system: System = system
        self.asked: Asked | None = None  # what it waits for
        # It must not be kept: it has what it raised, and so the stream.
        self._who = ref(who)

    @property
    def full_path(self) -> str:
        """What it is called in errors: tasks have no names that are the same in each process."""
        who = self._who()
        return who.full_path if isinstance(who, ProgramRun) else "a task"

    @property
    def runs(self) -> bool:
        """Whether it has not ended."""
        who = self._who()
        if isinstance(who, ProgramRun):
            return who.fiber.outcome is None
        return who is not None and not who.done()

    def link(self) -> Asked | None:
        """Return the ask without whose reply it can never go on, if that is known."""
        return self.asked


@dataclass(eq=False, repr=False, slots=True)
class Asked:
    """A `Link` of its own: the ask of a task or a run, or the only handler left of an actor."""

    target: Cell
    message: Any
    reply: Any = None
    end: tuple[Any, int] | None = None


class Outsiders(Part):
    """The tasks and runs that take the items of streamed replies in one system."""

    def __init__(self) -> None:
        self.by_owner: WeakKeyDictionary[Any, Outsider] = WeakKeyDictionary()


def fail(reply: Any, deadlock: Deadlock) -> None:
    """Let an ask end whose reply will never come."""
    fiber = reply.fiber if isinstance(reply, FiberWait) else None
    if fiber is not None:
        reply.cancel_wait()
        fiber.resume_died(deadlock)
    elif not reply.done():
        reply.set_exception(deadlock)


def fail_soon(who: Any, cell: Cell, reply: Any, message: Any) -> None:
    """Fail an ask soon, if its reply then still waits for its sender to take items of a stream.

    A task that was just made may take them in its place. The sender is an actor or an `Outsider`.
    """

    def look_again() -> None:
        if reply.done() or getattr(who, "guarded", False):
            return
        deadlock = find_cycle(who, cell, message)
        if deadlock is not None:
            fail(reply, deadlock)

    cell.system.loop.call_soon(look_again)


def outsider(system: System, who: Any = None) -> Outsider | None:
    """Return what stands for a task or a run, or for the task that runs, if there is one."""
    if who is None:
        who = current_tasks.get(system.loop)
        if who is None:
            return None
    outsiders = system.parts.find(Outsiders) or system.parts.attach(Outsiders())
    found = outsiders.by_owner.get(who)
    if found is None:
        found = Outsider(system, who)
        outsiders.by_owner[who] = found
    return found


def outsider_waits(cell: Cell, reply: Any, message: Any) -> None:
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
        who = fiber.owner
    else:
        who = current_tasks.get(system.loop)
    taker: Any = None if who is None else outsiders.by_owner.get(who)
    if taker is None:
        return
    if find_cycle(taker, cell, message) is not None:
        fail_soon(taker, cell, reply, message)
    asked = taker.asked = Asked(cell, message, reply)

    def settled(_reply: object = None) -> None:
        system.settled += 1
        if taker.asked is asked:
            taker.asked = None

    when_settled(reply, settled)
