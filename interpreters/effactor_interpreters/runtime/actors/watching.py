"""Death watch: `watch`, `unwatch`, and the message `Terminated`.

Both actors record the watch: the watched actor knows whom to notify, and the watcher knows which
notices it still wants. A stopping actor sends a `DeathNotice`, which becomes `Terminated` only if
the watch still exists when it arrives.

A watch survives a restart of the watcher, unless it is of a descendant that the restart stops. The
new instance spawns its own children, and would replace them again if it heard of the old children.
So the restart removes those watches. A `Terminated` that was already made may wait in the stash or
in a mailbox, so it carries the flag by which a restart cancels the messages of the actor's timers.
"""

from collections.abc import Callable
from typing import Any, Final

from effactor.actors._message import Terminated
from effactor.actors._ref import ActorRef
from effactor.actors._spawn_join_watch import Unwatch, Watch
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.runtime.actors.finding import known_cell, no_actor_error
from effactor_interpreters.runtime.lifecycle.start_and_stop import forget_watch, send_notice
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.envelope import in_envelope
from effactor_interpreters.runtime.state.runs import Sender, actor_of
from effactor_interpreters.runtime.state.system_messages import DeathNotice
from effactor_interpreters.runtime.turns.current_task import Steps
from effactor_interpreters.runtime.turns.turn import STOPPED


def tell_watcher(cell: Cell, notice: DeathNotice) -> Steps[None]:
    """Deliver `Terminated` to a watcher, unless it has stopped watching in the meantime."""
    if notice.is_wanted:
        forget_watch(notice)
        # Put `Terminated` at the front of the mailbox, to be handled like an ordinary message.
        cell.put_first(_item_for(notice))
    yield from ()  # functions that handle system messages must be generators


def _item_for(notice: DeathNotice) -> object:
    """Return the `Terminated` of *notice* as an item for the watcher's mailbox."""
    if not notice.ends_with_instance:
        return notice.about
    watcher = notice.watcher
    flag = watcher.system.timers.new_message(notice, watcher)
    flag.drop_reason = "the watcher has restarted"
    envelope = in_envelope(watcher, notice.about, None)
    envelope.set_timer(flag)
    return envelope


def watch(where: str, cell: Cell, ref: ActorRef[Any]) -> None:
    """Make *cell* watch the actor *ref*. Watching the same actor twice has no effect."""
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
        return  # the watcher is stopping, so it could not receive `Terminated`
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
    """Stop watching *ref*, and discard any `Terminated` message that is already in transit."""
    watching = cell.extras.watching
    watched = known_cell(cell.system, ref)
    notice = watching.get(ref if watched is None else watched.ref)
    if notice is None:
        # If the watched actor has stopped, its path no longer leads to it. Look the watch up by the
        # ref that was passed to `watch`.
        notice = watching.get(ref)
        by_path = cell.extras.watched_as.get(ref)
        if notice is None and by_path:
            notice = by_path[0]
    if notice is not None:
        forget_watch(notice)


def _watch(operation: Watch, fiber: Fiber[Sender]) -> None:
    ref = operation.ref
    instead = (
        f"cannot receive Terminated; wait for the end of {ref.path} with free_join(ref), or watch "
        "it from a handler"
    )
    watch("free_watch", actor_of(fiber, "free_watch", instead), ref)


def _unwatch(operation: Unwatch, fiber: Fiber[Sender]) -> None:
    unwatch(actor_of(fiber, "free_unwatch", "cannot watch other actors"), operation.ref)


WATCHING: Final[dict[type[Any], Callable[[Any, Fiber[Sender]], object]]] = {
    Watch: _watch,
    Unwatch: _unwatch,
}
"""The implementations of `free_watch` and `free_unwatch`, by operation type."""
