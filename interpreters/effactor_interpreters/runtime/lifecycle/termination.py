"""The end of an actor: close its mailbox, remove it, and tell those who wait or watch.

When one actor watches another, both keep the watch: the watched one knows whom to tell, the watcher
what it still wants to hear. What is sent is a system message, which becomes `Terminated` only if
the watch still exists when it arrives.
"""

from __future__ import annotations

from asyncio import Task
from collections import deque
from threading import get_ident
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.actors._message import Terminated
from effactor.errors import Deadlock
from effactor.events import Stopped
from effactor.programs._lifecycle import Unwatch, Watch
from effactor_interpreters.runtime.mailbox.open_mailbox import take, take_messages
from effactor_interpreters.runtime.messages.addresses import known_cell
from effactor_interpreters.runtime.messages.replies import Callback, settle
from effactor_interpreters.runtime.messages.system_messages import EndWork, SystemMessage
from effactor_interpreters.runtime.scheduling.current_task import current_tasks
from effactor_interpreters.runtime.scheduling.run import actor_of
from effactor_interpreters.runtime.scheduling.states import IDLE, STOPPED, Closed, asked_to_stop

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from effactor.actors._ref import ActorRef
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.messages.replies import Reply
    from effactor_interpreters.runtime.messages.system_messages import StopRequest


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

_MANY: Final = 8
"""Joiners from which on it pays to look for those that have given up."""


def stop_idle(cell: Cell, by: str | None = None) -> bool:
    """Stop an actor on the spot if it does nothing and nothing needs to be done for it.

    *by* is the path of the requesting actor, "" for code outside of actors, None for the current
    actor.

    Returns:
        Whether it has stopped; if not, a `StopRequest` must be delivered to it.
    """
    system = cell.system
    world = system.world
    cold_state = cell.cold_state_made
    if (
        cell.state != IDLE
        or cell.behavior.has_stopped
        or not world.instant
        or (cold_state is not None and cold_state.end_matters)
        or system.observed  # by somebody who is to hear of it
        or (system.timers.owned and cell in system.timers.owned)
        or get_ident() != system.thread
    ):
        return False
    # As `close` and `stopped` do, but there are no messages, timers and joiners here.
    cell.state = STOPPED
    is_outside = system.native and system.running is None
    if by is None and not (is_outside and type(current_tasks.get(system.loop)) is Task):
        by = stopper(cell)
    cell.mailbox = Closed(cell, asked_to_stop(by) if by else "asked to stop", world.clock())
    system.forget(cell)
    return True


def stopper(cell: Cell) -> str:
    """Say who stops an actor now: a path, "itself", or "" for code outside of actors."""
    system = cell.system
    sender: Any = system.actor_or_run()
    if sender is None:
        return ""
    return "itself" if getattr(sender, "front", sender) is cell else sender.full_path


def request_stop(cell: Cell, request: StopRequest) -> None:
    """Stop before all other messages: for the modes `current` and `now`."""
    mailbox = cell.mailbox
    if type(mailbox) is Closed:
        if request.mode == "now" and cell.state != STOPPED:
            _hurry(cell, request)
        return
    cold_state = cell.cold_state
    recovery = cold_state.recovery_made
    cold_state.ended = request.reason
    goes_on = type(request) is EndWork
    leftovers = take_messages(cell) if goes_on else take(cell) + _emptied(mailbox)
    if mailbox is None:
        mailbox = cell.mailbox = deque()
    # First in the mailbox while the others are refused: that may lead to new messages.
    mailbox.appendleft(request)
    for item in leftovers:
        cell.refuse(item)
    if goes_on:
        cold_state.ended = ""
    if cell.state == IDLE:
        cell.enqueue()
    elif recovery is not None and recovery.backoff is not None:
        end_back_off(cell)
    elif request.mode == "now" and (cell.system.out_of_time or not cold_state.in_last_hooks):
        cold_state.killed = cold_state.killed or f"was stopped ({request.reason})"
        cell.cancel()


def end_back_off(cell: Cell) -> None:
    """Let an actor that waits before a restart wait no longer."""
    recovery = None if cell.cold_state_made is None else cell.cold_state_made.recovery_made
    if recovery is not None:
        settle(recovery.backoff)


def _hurry(cell: Cell, request: StopRequest) -> None:
    """Cut short what a stop waits for: its handlers, and those of the children."""
    if (on_a_host := getattr(cell.actor, "__effactor_stop_children__", None)) is not None:
        on_a_host("now", hurries=cell.cold_state.in_last_hooks and not cell.system.closing)
    for child in list(cell.children.values()):
        if child.state != IDLE or not cell.system.closing:  # else it stops when it is its turn
            cell.system.world.deliver(child, request, urgent=True)
    if cell.system.out_of_time or not cell.cold_state.in_last_hooks:
        cell.cancel()


def close(cell: Cell, reason: str) -> None:
    """Refuse all messages, those that wait and those that come."""
    cold_state = cell.cold_state_made
    if cold_state is not None:
        cold_state.killed = None  # done: on_stopped must not be cancelled too
        cold_state.end_grace()
    mailbox = cell.mailbox
    cell.mailbox = Closed(cell, reason, cell.system.world.clock())
    cell.system.timers.end(cell)
    if cold_state is not None and cold_state.configuration is not None:
        cold_state.configuration.end()
    for item in take(cell) + _emptied(mailbox):
        cell.refuse(item)


def _emptied(mailbox: Any) -> list[Any]:
    """Take everything out of a mailbox that takes in no more."""
    if mailbox is None or type(mailbox) is Closed:
        return []
    if not isinstance(mailbox, deque):
        left: list[Any] = mailbox.leftovers()
        return left
    items: list[Any] = list(mailbox)  # pyright: ignore[reportUnknownArgumentType]
    mailbox.clear()
    return items


def stopped(cell: Cell) -> None:
    """Leave the system, and notify the code that waits for this."""
    cell.state = STOPPED
    cell.system.timers.end(cell)  # those that on_stopped set
    cell.system.forget(cell)
    if cell.cold_state_made is not None:
        tell_of_end(cell)
    system = cell.system
    if system.observed:
        system.events.emit(Stopped(cell.ref.path, cell.clock(), cell.ended))
    if system.closing and not system.cells:
        system.ending.advance()


def tell_of_end(cell: Cell) -> None:
    """Notify those who wait for the end of an actor, or watch it."""
    cold_state = cell.cold_state
    joiners, cold_state.joiners = cold_state.joiners, []
    for joiner in joiners:
        settle(joiner)
    notify_watchers(cell)


def when_stopped(cell: Cell, reply: Reply) -> None:
    """Settle *reply* when the actor has stopped, or at once if it has."""
    if cell.state == STOPPED:
        cell.system.world.found_closed(cell)
        reply.set_result(None)
    else:
        joiners = cell.cold_state.joiners
        if len(joiners) >= _MANY and len(joiners) & (len(joiners) - 1) == 0:
            # Those who gave up, as `wait_for` does, must not pile up.
            joiners[:] = [joiner for joiner in joiners if not joiner.done()]
        joiners.append(cell.system.world.returning(reply, cell, "end"))


def call_when_stopped(
    cell: Cell, function: Callable[[Any], object], done: Callable[[], bool] = lambda: False
) -> Callable[[], None]:
    """Call *function* when a living actor has stopped, unless *done* says that it need not be."""
    joiner = Callback(function, done)
    cell.cold_state.joiners.append(joiner)

    def take_back() -> None:
        joiners = cell.cold_state.joiners
        if joiner in joiners:  # not those of an actor that has just ended
            joiners.remove(joiner)

    return take_back


def joins_itself(cell: Cell) -> Deadlock:
    """Make the error of a handler that waits for the end of its own actor."""
    path = cell.full_path
    return Deadlock((f"{path} waits for the end of {path}, itself",), cycle=False)
