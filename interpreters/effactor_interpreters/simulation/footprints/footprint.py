"""`RunStep` and `Footprint`: a step of a run, what it touched, and when two steps conflict."""

from __future__ import annotations

import sys
from asyncio import Barrier, Condition, Event, Future, Lock, Queue, Semaphore
from collections import deque
from contextvars import ContextVar
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, TypeAlias, cast

from effactor_interpreters.fibers.source_lines import is_machinery
from effactor_interpreters.simulation.events.events import SCENARIO, Key

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from effactor_interpreters.runtime.state.cell import Cell

Object: TypeAlias = tuple[Any, ...]
"""Something that steps share, such as `("process", "/account")`."""

CLOCK: Final[Object] = ("clock",)
RANDOM: Final[Object] = ("random",)
EVENTS: Final[Object] = ("events",)
SYSTEM: Final[Object] = ("system",)
OUTSIDE: Final[Object] = ("outside",)
"""What functions of `free_call` may share, such as a database: two calls keep their order."""
DEAD_LETTERS: Final[Object] = ("dead letters",)
ACTORS: Final[Object] = ("actors",)
TOPICS: Final[Object] = ("topics",)
"""Who has subscribed, and what was published: all that concerns topics keeps its order."""
SPINNING: Final[Object] = ("spinning",)
"""What all steps write during which somebody busy-waits, so that they keep their order."""
QUIET: Final[Object] = ("quiet",)
"""What timers wait for, but within `max_delay`: that nothing else is under way."""
SHARED: Final = "shared"
"""Begins what is said of an object of two actors: its type, and their paths."""
LOOK: Final[Object] = ("look",)
"""A look at dead letters or at the list of all actors: what is still under way may change them."""

on_behalf_of: ContextVar[str] = ContextVar("effactor_on_behalf_of", default=SCENARIO)
"""Path of the actor or program that a callback or task runs for.

It is set in the context of each cell that a system adds. The recorder of footprints reads it.
"""


def process(path: str) -> Object:
    """Name what an actor, a run or the scenario is, for footprints."""
    return ("process", path)


def inbox_of(cell: Cell) -> Object:
    """Name the messages that wait for an actor, or are under way to it."""
    return ("inbox", cell.front.ref.path)


def has_room(cell: Cell) -> bool:
    """Tell whether an inbox takes in every message, and hands them out in any order."""
    configuration = cell.configuration
    return configuration is not None and configuration.props.mailbox is None


class Footprint:
    """What one step touched.

    Attributes:
        reads: What it depends on.
        writes: What it may have changed.
        ends: The programs of the scenario that ended in it.
        sets_clock: Whether it sets the clock, as a timer that fires does: to its deadline,
            whatever the time was. Two of these do not depend on each other for that, but
            a step that reads the clock depends on them.
    """

    __slots__ = ("ends", "reads", "sets_clock", "writes")

    def __init__(self, writes: Iterable[Object] = ()) -> None:
        self.reads: set[Object] = set()
        self.writes: set[Object] = set(writes)
        self.ends: set[Object] = set()
        self.sets_clock: bool = False

    def takes(self, cell: Cell) -> None:
        """Add that a message leaves an inbox, which may make room for another."""
        (self.reads if has_room(cell) else self.writes).add(inbox_of(cell))

    def conflicts(self, other: Footprint) -> bool:
        """Tell whether the order of two steps may matter."""
        writes = other.writes
        return not (
            self.writes.isdisjoint(writes)
            and self.writes.isdisjoint(other.reads)
            and self.reads.isdisjoint(writes)
            and not (self.sets_clock and CLOCK in other.reads)
            and not (other.sets_clock and CLOCK in self.reads)
        )

    def joined(self, other: Footprint) -> Footprint:
        """Return what two steps touched together."""
        both = Footprint(self.writes | other.writes)
        both.reads = self.reads | other.reads
        both.ends = self.ends | other.ends
        both.sets_clock = self.sets_clock or other.sets_clock
        return both

    def without(self, objects: Iterable[Object]) -> Footprint:
        """Return the same without having read these."""
        rest = Footprint(self.writes)
        rest.reads = self.reads.difference(objects)
        rest.sets_clock = self.sets_clock
        return rest


@dataclass(slots=True, eq=False)
class RunStep:
    """One event that happened, or that never did although it could have.

    Attributes:
        key: The event's identity.
        cause: Index of the step that brought it about; -1 if the scenario did before all steps.
        footprint: What it touched.
        enabled: Identities of all that could have happened instead, itself included.
        target: Path of the participant to which it happened.
        needs_idle: Whether it can happen only while its target does nothing.
        was_idle: Whether its target did nothing when it happened.
        obstacles: What may have stood in its way: its target, if that was busy; timers with
            earlier deadlines; or the programs that the scenario waits for.
        line: What it has waited in, behind the earlier steps of that line; empty for nothing.
            Its footprint writes that line.
        is_timer: Whether it is a timer that fires.
        passes_time: Whether it is one whose deadline is still to come.
        is_turn: Whether it is a turn of the run queue, before which no time passes.
        is_another_worker: Whether a pool's message goes to another worker than by default.
        ready_tasks: The wake-ups and turns among `enabled`, which hold timers back.
        ahead: How many timers had to fire before it although something else could happen: each
            set because of the one before.
        segment: How often the scenario had waited for all to be quiet before.
        since: The same when it came about.
        is_chosen: Whether it is an event; else it is what the scenario does when it continues.
    """

    key: Key
    target: str
    footprint: Footprint
    cause: int
    segment: int
    obstacles: tuple[Object, ...]
    enabled: tuple[Key, ...] = ()
    since: int = 0
    needs_idle: bool = False
    was_idle: bool = False
    is_chosen: bool = True
    line: Object = ()
    is_timer: bool = False
    passes_time: bool = False
    is_turn: bool = False
    is_another_worker: bool = False
    ready_tasks: tuple[Object, ...] = ()
    ahead: int = 0


TRACKED: Final[tuple[Any, ...]] = (Lock, Event, Condition, Semaphore, Queue, Barrier)
"""The classes of asyncio whose instances record each use; see `sandbox.tracked_objects`."""
_CONTAINERS: Final = (list, dict, set, bytearray, deque)


def untracked(actor: Any) -> Iterator[Any]:
    """Find the objects that an actor has, can change, and might share."""
    for value in cast("dict[str, Any]", vars(actor)).values():
        kind: Any = value.__class__
        if kind in _CONTAINERS or (
            hasattr(value, "__dict__")
            and not isinstance(value, (type, Future, *TRACKED))
            and not callable(value)
            and not getattr(getattr(kind, "__dataclass_params__", None), "frozen", False)
            and not is_machinery(_file_of(kind))
        ):
            yield value


def _file_of(kind: type[Any]) -> str:
    return getattr(sys.modules.get(kind.__module__), "__file__", None) or ""
