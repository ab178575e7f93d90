"""Death watch: `watch`, `unwatch`, and the message `Terminated`.

Both actors keep the watch: the watched one knows whom to tell, the watcher what it still wants to
hear. What is sent is a `DeathNotice`, which becomes `Terminated` only if the watch still exists
when it arrives.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from effactor.actors._message import Terminated
from effactor.actors._spawn_stop_join import Unwatch, Watch
from effactor_interpreters.runtime.actors.finding import known_cell, no_actor_error
from effactor_interpreters.runtime.lifecycle.start_and_stop import forget_watch, send_notice
from effactor_interpreters.runtime.state.runs import actor_of
from effactor_interpreters.runtime.state.system_messages import DeathNotice
from effactor_interpreters.runtime.turns.turn import STOPPED

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.actors._ref import ActorRef
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.turns.current_task import Steps


def tell_watcher(cell: Cell, notice: DeathNotice) -> Steps[None]:
    """Tell a watcher that an actor has stopped, if it still wants to know."""
    if notice.is_wanted:
        forget_watch(notice)
        cell.put_first(notice.about)  # a message like any other from here on
    yield from ()  # the reaction to a system message is a generator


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
    if notice.key in cell.extras.watching:
        return
    cell.extras.watching[notice.key] = notice
    if ref != notice.key:
        cell.extras.watched_as.setdefault(ref, []).append(notice)
    if watched is None:
        notice.reason = no_actor_error(cell.system, ref, None).reason
        cell.system.world.deliver(cell, notice)
    elif watched.state == STOPPED:
        send_notice(notice, watched)
    else:
        watched.extras.watchers[cell] = notice


def unwatch(cell: Cell, ref: ActorRef[Any]) -> None:
    """Let an actor watch another no more, and drop a `Terminated` that is under way."""
    watching = cell.extras.watching
    watched = known_cell(cell.system, ref)
    notice = watching.get(ref if watched is None else watched.ref)
    if notice is None:
        # A ref made from a path names another actor, or none, once this one has stopped.
        notice = watching.get(ref)
        by_path = cell.extras.watched_as.get(ref)
        if notice is None and by_path:
            notice = by_path[0]
    if notice is not None:
        forget_watch(notice)


def _watch(operation: Watch, fiber: Fiber) -> None:
    ref = operation.ref
    instead = (
        f"cannot receive Terminated; wait for the end of {ref.path} with free_join(ref), or watch "
        "it from a handler"
    )
    watch("free_watch", actor_of(fiber, "free_watch", instead), ref)


def _unwatch(operation: Unwatch, fiber: Fiber) -> None:
    unwatch(actor_of(fiber, "free_unwatch", "cannot watch other actors"), operation.ref)


WATCHING: Final[dict[type[Any], Callable[[Any, Fiber], object]]] = {
    Watch: _watch,
    Unwatch: _unwatch,
}
"""What the operations do."""
