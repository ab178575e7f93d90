"""The end of an actor: stop requests, closing its mailbox, and leaving the system."""

from __future__ import annotations

from asyncio import Task
from collections import deque
from threading import get_ident
from typing import TYPE_CHECKING, Any

from effactor.events import Stopped
from effactor_interpreters.runtime.state.closed_mailbox import ClosedMailbox, asked_to_stop
from effactor_interpreters.runtime.state.replies import settle
from effactor_interpreters.runtime.state.stash import take_stashed, take_user_messages
from effactor_interpreters.runtime.state.system_messages import (
    DeathNotice,
    EndWork,
    StopRequest,
)
from effactor_interpreters.runtime.turns.current_task import current_tasks
from effactor_interpreters.runtime.turns.turn import IDLE, STOPPED

if TYPE_CHECKING:
    from effactor.actors._ref import HowToStop
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.runs import Run


def forget_watch(notice: DeathNotice) -> None:
    """Take a watch out of both actors."""
    extras = notice.watcher.extras
    del extras.watching[notice.key]
    if notice.ref != notice.key:
        extras.watched_as[notice.ref].remove(notice)
        if not extras.watched_as[notice.ref]:
            del extras.watched_as[notice.ref]
    if notice.watched is not None:
        notice.watched.extras.watchers.pop(notice.watcher, None)


def send_notice(notice: DeathNotice, watched: Cell) -> None:
    """Tell a watcher that the actor has stopped."""
    notice.reason = watched.ended
    notice.watcher.system.world.deliver(notice.watcher, notice)


def stop_idle(cell: Cell, by: str | Cell | Run | None = None) -> bool:
    """Stop an actor on the spot if it does nothing and nothing needs to be done for it.

    *by* is the requesting actor or run, or its path; "" for code outside of actors, and None for
    the current actor.

    Returns:
        Whether it has stopped; if not, a `StopRequest` must be delivered to it.
    """
    system = cell.system
    world = system.world
    extras = cell.extras_if_made
    if (
        cell.state != IDLE
        or cell.behavior.has_stopped
        or not world.instant
        or (extras is not None and extras.end_matters)
        or system.observed  # by somebody who is to hear of it
        or (system.timers.owned and cell in system.timers.owned)
        or get_ident() != system.thread
    ):
        return False
    # As `close` and `stopped` do, but there are no messages, timers and joiners here.
    cell.halt()
    is_outside = system.native and system.running is None
    if by is None and not (is_outside and type(current_tasks.get(system.loop)) is Task):
        by = stopper(cell)
    why = asked_to_stop(by or "") if by is None or isinstance(by, str) else by
    cell.mailbox = ClosedMailbox(cell, why, world.clock())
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
    if type(mailbox) is ClosedMailbox:
        if request.mode == "now" and cell.state != STOPPED:
            _hurry(cell, request)
        return
    extras = cell.extras
    extras.ended = request.reason
    goes_on = type(request) is EndWork
    leftovers = take_user_messages(cell) if goes_on else take_stashed(cell) + _emptied(mailbox)
    if mailbox is None:
        mailbox = cell.mailbox = deque()
    # First in the mailbox while the others are refused: that may lead to new messages.
    mailbox.appendleft(request)
    for item in leftovers:
        cell.refuse(item)
    if goes_on:
        extras.ended = ""
    if cell.state == IDLE:
        cell.enqueue()
    elif extras.backoff is not None:
        end_back_off(cell)
    elif request.mode == "now" and (cell.system.out_of_time or not extras.in_last_hooks):
        extras.killed = extras.killed or f"was stopped ({request.reason})"
        cell.cancel()


def end_back_off(cell: Cell) -> None:
    """Let an actor that waits before a restart wait no longer."""
    if cell.extras_if_made is not None:
        settle(cell.extras_if_made.backoff)


def _hurry(cell: Cell, request: StopRequest) -> None:
    """Cut short what a stop waits for: its handlers, and those of the children."""
    if (on_a_host := getattr(cell.actor, "__effactor_stop_children__", None)) is not None:
        on_a_host("now", at_once=cell.extras.in_last_hooks and not cell.system.closing)
    for child in list(cell.children.values()):
        if child.state != IDLE or not cell.system.closing:  # else it stops when it is its turn
            cell.system.world.deliver(child, request, urgent=True)
    if cell.system.out_of_time or not cell.extras.in_last_hooks:
        cell.cancel()


def close(cell: Cell, reason: str) -> None:
    """Refuse all messages, those that wait and those that come."""
    extras = cell.extras_if_made
    if extras is not None:
        extras.killed = None  # done: on_stopped must not be cancelled too
    if cell.driver is not None:
        cell.driver.end_grace()
    mailbox = cell.mailbox
    cell.mailbox = ClosedMailbox(cell, reason, cell.system.world.clock())
    cell.system.timers.end(cell)
    if (configuration := cell.configuration) is not None and configuration.policy is not None:
        configuration.policy.end()
    for item in take_stashed(cell) + _emptied(mailbox):
        cell.refuse(item)


def _emptied(mailbox: Any) -> list[Any]:
    """Take everything out of a mailbox that takes in no more."""
    if mailbox is None or type(mailbox) is ClosedMailbox:
        return []
    if not isinstance(mailbox, deque):
        left: list[Any] = mailbox.leftovers()
        return left
    items: list[Any] = list(mailbox)  # pyright: ignore[reportUnknownArgumentType]
    mailbox.clear()
    return items


def stopped(cell: Cell) -> None:
    """Leave the system, and notify the code that waits for this."""
    cell.halt()
    cell.system.timers.end(cell)  # those that on_stopped set
    cell.system.forget(cell)
    if cell.extras_if_made is not None:
        notify_of_end(cell)
    system = cell.system
    if system.observed:
        system.events.emit(Stopped(cell.ref.path, cell.clock(), cell.ended))
    if system.closing and not system.cells:
        system.on_emptied()


def notify_of_end(cell: Cell) -> None:
    """Notify those who wait for the end of an actor, or watch it; end its own watches."""
    extras = cell.extras
    joiners, extras.joiners = extras.joiners, {}
    for joiner in joiners:
        settle(joiner)
    for notice in list(extras.watching.values()):
        forget_watch(notice)
    notices, extras.watchers = extras.watchers, {}
    for notice in notices.values():
        send_notice(notice, cell)


def stop_cell(cell: Cell, mode: HowToStop) -> None:
    """Ask a cell to stop, on behalf of the current actor or task."""
    if cell.state == STOPPED or stop_idle(cell):
        return
    if cell.is_elsewhere:
        cell.accept(StopRequest(mode, ""))
        return
    if mode == "graceful":
        # An actor in a back-off does not read its mailbox, and no later restart is delayed.
        cell.extras.leaving = True
        end_back_off(cell)
    if not cell.closed or mode == "now":
        cell.system.world.deliver(cell, StopRequest(mode, stopper(cell)), urgent=mode != "graceful")
