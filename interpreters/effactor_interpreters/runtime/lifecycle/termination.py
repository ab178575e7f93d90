"""The end of an actor: close its mailbox, take it out of the system, notify its waiters."""

from __future__ import annotations

from asyncio import Task
from collections import deque
from threading import get_ident
from typing import TYPE_CHECKING, Any, Final

from effactor.errors import Deadlock
from effactor.events import Stopped
from effactor_interpreters.runtime.lifecycle.death_watch import notify_watchers
from effactor_interpreters.runtime.mailbox.open_mailbox import take_messages
from effactor_interpreters.runtime.mailbox.stash import take
from effactor_interpreters.runtime.messages.replies import Callback
from effactor_interpreters.runtime.messages.system_messages import EndWork
from effactor_interpreters.runtime.scheduling.closed_mailbox import Closed, asked_to_stop
from effactor_interpreters.runtime.scheduling.current_task import current_tasks
from effactor_interpreters.runtime.scheduling.states import IDLE, STOPPED

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.messages.system_messages import StopRequest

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
    if recovery is not None and recovery.backoff is not None and not recovery.backoff.done():
        recovery.backoff.set_result(None)


def _hurry(cell: Cell, request: StopRequest) -> None:
    """Cut short what a stop waits for: its handlers, and those of the children."""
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
    cold_state = cell.cold_state_made
    if cold_state is not None:
        joiners, cold_state.joiners = cold_state.joiners, []
        for joiner in joiners:
            if not joiner.done():
                joiner.set_result(None)
        notify_watchers(cell)
    system = cell.system
    if system.observed:
        system.events.emit(Stopped(cell.ref.path, cell.clock(), cell.ended))
    if system.closing and not system.cells:
        system.ending.advance()


def when_stopped(cell: Cell, reply: Any) -> None:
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
    cell: Cell, function: Callable[[Any], object], done: Callable[[], bool]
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
