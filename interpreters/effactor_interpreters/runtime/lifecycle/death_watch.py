"""Death watch: an actor gets the message `Terminated` when an actor that it watches has stopped.

Both actors keep the watch: the watched one knows whom to tell, the watcher what it still wants to
hear. What is sent is a system message, which becomes `Terminated` only if the watch still exists
when it arrives.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.actors._terminated import Terminated
from effactor.programs._lifecycle import Unwatch, Watch
from effactor_interpreters.runtime.messages.addresses import known_cell
from effactor_interpreters.runtime.messages.system_messages import SystemMessage
from effactor_interpreters.runtime.scheduling.run import actor_of
from effactor_interpreters.runtime.scheduling.states import STOPPED

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from effactor.actors._ref import ActorRef
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.actors.cell import Cell


class Watches:
    """The part of a cell that is about death watch; made for the first watch."""

    __slots__ = ("by", "of")

    def __init__(self) -> None:
        # Who watches the actor, and the notice to send when it stops.
        self.by: dict[Cell, DeathNotice] = {}
        # What the actor itself watches, and the notice that is to come.
        self.of: dict[ActorRef[Any], DeathNotice] = {}


class DeathNotice(SystemMessage):
    """Tells a watcher that an actor has stopped, unless it has taken its watch back."""

    __slots__ = ("key", "reason", "ref", "watched", "watcher")

    def __init__(self, watcher: Cell, ref: ActorRef[Any], watched: Cell | None) -> None:
        self.watcher: Cell = watcher
        self.ref: ActorRef[Any] = ref  # as it was given to watch
        self.watched: Cell | None = watched
        self.key: ActorRef[Any] = ref if watched is None else watched.ref
        self.reason: str = ""  # why the actor stopped, in words

    @property
    def source(self) -> str:
        """Path of the actor that has stopped: it is the sender."""
        return self.key.path

    @property
    @override
    def about(self) -> Any:
        return Terminated(self.ref, self.reason)

    @property
    def is_wanted(self) -> bool:
        """Whether the watcher still runs and watches."""
        watches = _made(self.watcher)
        return watches is not None and watches.of.get(self.key) is self

    @override
    def __repr__(self) -> str:
        return quoted(self.about)


def tell_watcher(cell: Cell, notice: DeathNotice) -> Generator[Any, Any, None]:
    """Tell a watcher that an actor has stopped, if it still wants to know."""
    if notice.is_wanted:
        del watches_of(cell).of[notice.key]
        cell.put_first(notice.about)  # a message like any other from here on
    yield from ()


def _made(cell: Cell) -> Watches | None:
    cold_state = cell.cold_state_made
    return None if cold_state is None else cold_state.watches


def watches_of(cell: Cell) -> Watches:
    """Return the watches of a cell; made when first asked for."""
    cold_state = cell.cold_state
    if cold_state.watches is None:
        cold_state.watches = Watches()
    return cold_state.watches


def watch(where: str, cell: Cell, ref: ActorRef[Any]) -> None:
    """Let an actor watch another; a second time changes nothing."""
    watched = known_cell(cell.system, ref)
    if watched is cell:
        raise ValueError(
            f"{where}: {cell.full_path} cannot watch itself, because a stopped actor receives no "
            "message; use the method on_stopped"
        )
    if Terminated not in cell.behavior.every and not cell.behavior.resolve(Terminated):
        kind = type(cell.actor).__name__
        raise TypeError(
            f"{where}: {cell.full_path} watches {ref.path}, but {kind} has no handler for the "
            "message Terminated; add one, such as @handler def stopped(self, message: Terminated)"
        )
    if not cell.is_alive:
        return  # nothing reaches it any more
    notice = DeathNotice(cell, ref, watched)
    own = watches_of(cell)
    if notice.key in own.of:
        return
    own.of[notice.key] = notice
    if watched is None:
        notice.reason = cell.system.nobody(ref, None).reason
        cell.system.world.deliver(cell, notice)
    elif watched.state == STOPPED:
        cell.system.world.found_closed(watched)
        _send(notice, watched)
    else:
        watches_of(watched).by[cell] = notice


def unwatch(cell: Cell, ref: ActorRef[Any]) -> None:
    """Let an actor watch another no more, and drop a `Terminated` that is under way."""
    watches = _made(cell)
    if watches is None:
        return
    watched = known_cell(cell.system, ref)
    notice = watches.of.get(ref if watched is None else watched.ref)
    if notice is None:
        # A ref made from a path names another actor, or none, once this one has stopped.
        notice = next((n for n in watches.of.values() if ref in {n.key, n.ref}), None)
    if notice is not None:
        _forget(notice)


def _forget(notice: DeathNotice) -> None:
    del watches_of(notice.watcher).of[notice.key]
    if notice.watched is not None:
        watches_of(notice.watched).by.pop(notice.watcher, None)


def notify_watchers(cell: Cell) -> None:
    """Notify the watchers of an actor that has stopped, and end its own watches."""
    watches = _made(cell)
    if watches is None:
        return
    for notice in list(watches.of.values()):
        _forget(notice)
    notices, watches.by = watches.by, {}
    for notice in notices.values():
        _send(notice, cell)


def _send(notice: DeathNotice, watched: Cell) -> None:
    notice.reason = watched.ended
    notice.watcher.system.world.deliver(notice.watcher, notice)


def _watch(operation: Watch, fiber: Fiber) -> None:
    ref = operation.ref
    instead = (
        f"cannot receive Terminated; wait for the end of {ref.path} with free_join(ref), or watch "
        "it from a handler"
    )
    watch("free_watch", actor_of(fiber, "free_watch", instead), ref)


def _unwatch(operation: Unwatch, fiber: Fiber) -> None:
    unwatch(actor_of(fiber, "free_unwatch", "cannot watch other actors"), operation.ref)


WATCHING: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {Watch: _watch, Unwatch: _unwatch}
"""What the operations do."""
