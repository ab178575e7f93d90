"""The parts of an actor's stop that never wait: the request, closing, and leaving the system.

`stop_cell` sends a `StopRequest`. When the actor takes it, `terminate` calls `close`, runs the
hooks, and calls `stopped`. `stop_idle` is the shortcut for an actor that has nothing to do.
"""

from __future__ import annotations

from asyncio import Task
from collections import deque
from threading import get_ident
from typing import TYPE_CHECKING

from effactor.events import Stopped
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.closed_mailbox import ClosedMailbox, asked_to_stop
from effactor_interpreters.runtime.state.mailbox import MessageQueue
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
    from collections.abc import Callable

    from effactor.actors._ref import HowToStop
    from effactor_interpreters.runtime.state.mailbox import CellMailbox
    from effactor_interpreters.runtime.state.runs import Sender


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


def stop_idle(cell: Cell, by: str | Sender | None = None) -> bool:
    """Stop an actor at once if it does nothing and nothing needs to be done for it.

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
        or (extras is not None and extras.needs_full_stop)
        or system.observed  # a listener expects the events of a full stop
        or (system.timers.owned and cell in system.timers.owned)
        or get_ident() != system.thread
    ):
        return False
    # This is all that `close` and `stopped` do if there are no messages, timers and joiners.
    cell.halt()
    if by is None:
        # The shortcut of `who_stops` for the usual caller: a task outside of actors and runs.
        is_task = system.native and type(current_tasks.get(system.loop)) is Task
        by = "" if is_task and system.running is None else who_stops(cell)
    why = asked_to_stop(by) if isinstance(by, str) else by
    cell.mailbox = ClosedMailbox(cell, why, world.clock())
    system.forget(cell)
    return True


def who_stops(cell: Cell) -> str:
    """Say who stops an actor now: a path, "itself", or "" for code outside of actors."""
    sender = cell.system.actor_or_run()
    if sender is None:
        return ""
    if isinstance(sender, Cell) and sender.front is cell:
        return "itself"
    return sender.full_path


def request_stop(cell: Cell, request: StopRequest) -> None:
    """Stop before all other messages: for the modes `current` and `now`."""
    mailbox = cell.mailbox
    if type(mailbox) is ClosedMailbox:
        if request.mode == "now" and cell.state != STOPPED:
            _interrupt_stop(cell, request)
        return
    extras = cell.extras
    extras.ended = request.reason
    stays_alive = type(request) is EndWork
    refused = take_user_messages(cell) if stays_alive else _take_everything(cell, mailbox)
    if mailbox is None:
        mailbox = deque[object]()
        cell.mailbox = mailbox
    # The request goes in before the others are refused, because that may lead to new messages.
    mailbox.appendleft(request)
    for item in refused:
        cell.refuse(item)
    if stays_alive:
        extras.ended = ""
    if cell.state == IDLE:
        cell.enqueue()
    elif extras.backoff is not None:
        end_back_off(cell)
    elif request.mode == "now" and _may_be_interrupted(cell):
        extras.killed = extras.killed or f"was stopped ({request.reason})"
        cell.cancel()


def _may_be_interrupted(cell: Cell) -> bool:
    """Only the deadline of a shutdown interrupts hooks such as `on_stopped`."""
    return cell.system.out_of_time or not cell.extras.in_last_hooks


def end_back_off(cell: Cell) -> None:
    """Let an actor that waits before a restart wait no longer."""
    if cell.extras_if_made is not None:
        settle(cell.extras_if_made.backoff)


def _interrupt_stop(cell: Cell, request: StopRequest) -> None:
    """Cancel what a stop under way waits for: the actor's handlers, and those of its children."""
    stop_on_host = _host_stop_of(cell)
    if stop_on_host is not None:
        stop_on_host("now", at_once=cell.extras.in_last_hooks and not cell.system.closing)
    for child in list(cell.children.values()):
        if child.state != IDLE or not cell.system.closing:  # a shutdown stops idle ones in order
            cell.system.world.deliver(child, request, urgent=True)
    if _may_be_interrupted(cell):
        cell.cancel()


def stop_children_on_host(cell: Cell, mode: HowToStop) -> None:
    """If the actor's object is on a host, tell the host to stop the children there."""
    stop_on_host = _host_stop_of(cell)
    if stop_on_host is not None:
        stop_on_host(mode)


def _host_stop_of(cell: Cell) -> Callable[..., object] | None:
    # Only the proxy of an actor on a host has this method.
    return getattr(cell.actor, "__effactor_stop_children__", None)


def close(cell: Cell, reason: str) -> None:
    """Refuse all messages, those that wait and those that come."""
    extras = cell.extras_if_made
    if extras is not None:
        extras.killed = None  # the handler has ended, and `on_stopped` must not be canceled too
    if cell.driver is not None:
        cell.driver.end_grace()
    mailbox = cell.mailbox
    cell.mailbox = ClosedMailbox(cell, reason, cell.system.world.clock())
    cell.system.timers.end(cell)
    configuration = cell.configuration
    if configuration is not None and configuration.policy is not None:
        configuration.policy.end()
    for item in _take_everything(cell, mailbox):
        cell.refuse(item)


def _take_everything(cell: Cell, mailbox: CellMailbox | None) -> list[object]:
    """Take out the stashed items, and all of a mailbox that accepts no more messages."""
    items = take_stashed(cell)
    if isinstance(mailbox, deque):
        items += mailbox
        mailbox.clear()
    elif type(mailbox) is MessageQueue:
        items += mailbox.close()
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
    joiners = extras.joiners
    extras.joiners = {}
    for joiner in joiners:
        settle(joiner)
    for notice in list(extras.watching.values()):
        forget_watch(notice)
    notices = extras.watchers
    extras.watchers = {}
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
        cell.extras.stops_gracefully = True
        end_back_off(cell)
    if not cell.closed or mode == "now":
        request = StopRequest(mode, who_stops(cell))
        cell.system.world.deliver(cell, request, urgent=mode != "graceful")
