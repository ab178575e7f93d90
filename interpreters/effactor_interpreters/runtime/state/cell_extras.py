"""`CellExtras`: the fields of a cell that most actors never need.

Most actors have no children, watchers or settings, and never fail. So these fields are allocated
on first use, which keeps their cells small.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Protocol, final, override
from weakref import ReferenceType, ref

from effactor._internal.anyio_shield import AnyioShield
from effactor.actors._ref import ActorRef

if TYPE_CHECKING:
    from effactor_interpreters.fibers.context.variables import ThreadVariables
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.configuration import ActorThread, Configuration
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.runtime.state.replies import Reply, Wait
    from effactor_interpreters.runtime.state.restart_limit import Restarts
    from effactor_interpreters.runtime.state.system_messages import DeathNotice
    from effactor_interpreters.runtime.state.thread_turn import ThreadTurn


# ------------------------------------------------------------ children


class Child(Protocol):
    """The part of a child actor's `Cell` that a snapshot needs."""

    ref: ActorRef[Any]


@final
class ChildrenSnapshot(Mapping[str, ActorRef[Any]]):
    """The refs of an actor's children by name, as they were when the snapshot was taken.

    Most snapshots are dropped after one lookup. So a snapshot reads the actor's own dict, and
    copies it only when a child is added or removed while the snapshot is still in use.
    """

    def __init__(self, children: Mapping[str, Child]) -> None:
        self._children = children

    def detach(self) -> None:
        """Switch to a private copy of the actor's dict of children, before the actor changes it."""
        self._children = dict(self._children)

    @override
    def __getitem__(self, name: str) -> ActorRef[Any]:
        return self._children[name].ref

    @override
    def __iter__(self) -> Iterator[str]:
        return iter(list(self._children))  # the actor's dict may change during the loop

    @override
    def __len__(self) -> int:
        return len(self._children)

    @override
    def __repr__(self) -> str:
        return repr(dict(self))

    @override
    def __reduce__(self) -> tuple[object, ...]:
        """Copy and pickle the snapshot as a plain dict."""
        return dict, (dict(self),)


# ------------------------------------------------------------ cell extras


# pyright cannot infer the type of `field(default_factory=dict)`. We can turn this check back on
# once it can:
# https://github.com/microsoft/pyright/issues/10283
# pyright: reportUnknownVariableType=false


@dataclass(eq=False, repr=False, slots=True)
class CellExtras:
    """The rarely needed part of a cell."""

    # Settings.
    configuration: Configuration | None = None  # non-default settings, such as middleware
    factory: Callable[[], object] | None = None  # creates instances; None means call the class
    own_thread: ActorThread | None = None  # if set, runs the `def` handlers and hooks
    ephemeral: bool = False  # true if the actor lives for only one ask; it is never restarted
    # True if this actor and all older actors already use message envelopes, as event listeners
    # require. When another listener is added, we need not visit these actors again.
    is_traceable: bool = False

    # Descriptions of the external sources that the actor reads: server mailboxes and consumer
    # groups.
    consumes: list[str] = field(default_factory=list)

    # Fields for the actor's children.
    children: dict[str, Cell] = field(default_factory=dict)  # running children, oldest first
    # The latest result of `context.children`. It reads our `children` dict without copying it, so
    # we must tell it to make a copy before we change the dict.
    snapshot: ReferenceType[ChildrenSnapshot] | None = None
    unnamed_children: int = 0  # how many children have been given a generated name

    # Messages.
    envelope: MessageEnvelope | None = None  # the envelope of the message being handled
    thread_variables: ThreadVariables | None = None  # set once a handler or hook ran in a thread
    thread_turn: ThreadTurn | None = None  # set while a handler or hook runs in a thread
    stashed: list[object] = field(default_factory=list)  # mailbox items, in order of arrival
    # How many asks were cancelled since we last purged the mailbox of cancelled asks.
    cancelled_asks: int = 0

    # Start and restarts.
    starting: bool = False  # whether `on_started` has yet to run
    is_in_start: bool = False  # whether the start has begun, and `on_started` has not yet returned
    started_middlewares: int = 0  # how many middlewares have started and not yet stopped
    instance: int = 0  # the number of the current actor instance; each restart adds one
    instance_over: bool = False  # true if `on_stopped` has already run or must be skipped
    backoff: Wait | None = None  # the delay before a restart, while the actor is waiting for it
    failed_starts: int = 0  # how many restarts in a row have failed
    restarts: Restarts | None = None  # this actor's recent restarts, for `max_restarts`
    # The children's recent restarts, if the strategy counts all children together.
    restarts_of_children: Restarts | None = None

    # Task groups that have cancelled the actor: see `lifecycle/task_groups.py`.
    has_notice_of_group: bool = False  # whether that failure waits in the mailbox
    shields: tuple[AnyioShield, ...] = ()  # those that the last hooks must leave, oldest first

    # Stop.
    # Why the actor was asked to stop. Once the mailbox is closed, `ClosedMailbox` holds the reason
    # instead.
    ended: str = ""
    killed: str | None = None  # the reason why a stop cancelled the running handler
    # True if a graceful stop was requested. Restarts then skip their backoff delay.
    stops_gracefully: bool = False
    # True while final hooks such as `on_stopped` are running. Only the shutdown deadline can
    # interrupt these hooks.
    in_last_hooks: bool = False

    # Joins and death watch.
    # The replies to complete when this actor has stopped.
    joiners: dict[Reply, None] = field(default_factory=dict)
    joiners_kept: int = 0  # the size of `joiners` after we last removed its cancelled entries
    watchers: dict[Cell, DeathNotice] = field(default_factory=dict)  # who watches this actor
    # The actors that this actor watches.
    watching: dict[ActorRef[Any], DeathNotice] = field(default_factory=dict)
    # A second index of `watching`, by the ref that the user passed to `watch`. It is needed when
    # that ref was made from a path, and so differs from the watched actor's own ref.
    watched_as: dict[ActorRef[Any], list[DeathNotice]] = field(default_factory=dict)

    def add_child(self, name: str, child: Cell) -> None:
        self._detach_snapshot()
        self.children[name] = child

    def remove_child(self, name: str) -> None:
        """Remove a child that has stopped, if it is still there."""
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
    def needs_full_stop(self) -> bool:
        """Whether stopping the idle actor takes more than removing it from the system."""
        return bool(
            self.children
            or self.joiners
            or self.stashed
            or self.starting
            or self.ended
            or self.watchers
            or self.watching
            or self.configuration is not None
            or self.own_thread is not None
            or self.stops_gracefully
        )


def instance_of(cell: Cell) -> int:
    """Return the number of the actor's current instance: 0 at first, plus one for each restart."""
    return 0 if cell.extras_if_made is None else cell.extras_if_made.instance
