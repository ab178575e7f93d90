"""The closed mailbox of a cell, and the data that only few cells need.

An open mailbox is a plain deque (None while it is empty) or a `MessageQueue`. `CellExtras` is made
when it is first needed, so that the cells of most actors stay small.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any
from weakref import ReferenceType, ref

from effactor_interpreters.runtime.state.children import ChildrenSnapshot

if TYPE_CHECKING:
    from collections.abc import Callable
    from concurrent.futures import Future

    from effactor.actors._ref import ActorRef
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.configuration import Configuration
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.runtime.state.replies import Wait
    from effactor_interpreters.runtime.state.restarts import Restarts
    from effactor_interpreters.runtime.state.system_messages import DeathNotice


# To pyright, `field(default_factory=dict)` is of an unknown type.
# pyright: reportUnknownVariableType=false


@dataclass(eq=False, repr=False, slots=True)
class CellExtras:
    """The rarely needed part of a cell."""

    children: dict[str, Cell] = field(default_factory=dict)  # living ones, in order of start
    snapshot: ReferenceType[ChildrenSnapshot] | None = None  # the one that reads `children`
    joiners: dict[Any, None] = field(default_factory=dict)  # replies to settle when it has stopped
    joiners_kept: int = 0  # how many were left after the last search for canceled ones
    factory: Callable[[], Any] | None = None  # makes instances, if not the actor's class
    starting: bool = False  # whether `on_started` has yet to run
    unnamed_children: int = 0  # how many children without a name there have been
    ended: str = ""  # why it stops, from the request until its mailbox is closed
    ephemeral: bool = False  # whether it is an ephemeral child, which is never restarted
    killed: str | None = None  # why the running handler was cancelled for good
    # Whether the last hooks of an instance run, such as `on_stopped`: only the deadline of a
    # shutdown interrupts these.
    in_last_hooks: bool = False
    stashed: list[Any] = field(default_factory=list)  # mailbox items, in the order they came
    envelope: MessageEnvelope | None = None  # the one whose message is being handled
    thread: Future[Any] | None = None  # the work in a thread that its handler waits for
    configuration: Configuration | None = None  # what the actor has beyond the default
    begun: int = 0  # how many of its middlewares have started, and not stopped
    instance: int = 0  # how many instances the actor has had before the present one
    instance_over: bool = False  # whether the present instance has run `on_stopped`, or must not
    backoff: Wait | None = None  # what the actor waits with before its restart
    failed_starts: int = 0  # how many restarts in a row have failed
    leaving: bool = False  # whether a graceful stop is under way: then no restart is delayed
    restarts: Restarts | None = None  # those that count for this actor alone
    restarts_of_children: Restarts | None = None  # those that count together
    # Who watches the actor, and what it watches itself: each with the notice of that end.
    watchers: dict[Cell, DeathNotice] = field(default_factory=dict)
    watching: dict[ActorRef[Any], DeathNotice] = field(default_factory=dict)
    # The notices of `watching` whose ref, as given to `watch`, is not their key: by that ref.
    watched_as: dict[ActorRef[Any], list[DeathNotice]] = field(default_factory=dict)
    # Whether this actor and all older ones get their messages in envelopes.
    is_traceable: bool = False
    # In a simulation, the event since which it takes messages again, because a shutdown has ended
    # its work; else 0.
    refuses_before_event: int = 0
    withdrawn: int = 0  # how many asks may wait in vain: their senders have left

    def add_child(self, name: str, child: Cell) -> None:
        """Learn that a child has been spawned."""
        self._detach_snapshot()
        self.children[name] = child

    def remove_child(self, name: str) -> None:
        """Learn that a child has stopped, if it is still known."""
        self._detach_snapshot()
        self.children.pop(name, None)

    def children_snapshot(self) -> ChildrenSnapshot:
        """Return the refs of the present children, without copying them."""
        snapshot = None if self.snapshot is None else self.snapshot()
        if snapshot is None:
            snapshot = ChildrenSnapshot(self.children)
            self.snapshot = ref(snapshot)
        return snapshot

    def _detach_snapshot(self) -> None:
        if self.snapshot is not None:
            snapshot = self.snapshot()
            self.snapshot = None
            if snapshot is not None:
                snapshot.detach()

    @property
    def end_matters(self) -> bool:
        """Whether the end of an idle actor takes more than leaving the system."""
        return bool(
            self.children
            or self.joiners
            or self.stashed
            or self.starting
            or self.ended
            or self.watchers
            or self.watching
            or self.configuration is not None
            or self.leaving
        )


def instance_of(cell: Cell) -> int:
    """Return how many instances an actor has had before the present one."""
    return 0 if cell.extras_if_made is None else cell.extras_if_made.instance
