"""Restart an actor: end its instance, wait for the back-off, and start a new instance.

This code runs in the driver of the actor's cell. `supervision.py` decides whether to restart.

An actor whose restart has failed waits for its next message as an `Unstarted`, and then makes
another attempt. So a brief database outage fails the messages sent during the outage, but does not
stop the actor.

A persistent actor also needs a new instance after its state was deleted. That is no failure, so it
has no error: only `on_stopped` and `on_started` run, and nothing reports a restart.
"""

from asyncio import CancelledError
from functools import partial
from typing import Any, Final, cast, final, override

from effactor._internal.exception_parts import own_copy
from effactor._internal.quoting import quoted
from effactor.actors._actor import Actor
from effactor.actors._stash_and_become import stash
from effactor.events import Restarted
from effactor_interpreters.runtime.backlog.stash import take_user_messages, unstash_all
from effactor_interpreters.runtime.lifecycle import start_and_stop
from effactor_interpreters.runtime.lifecycle.start_and_stop import (
    begin_last_hooks,
    forget_watch,
    middlewares_of,
    new_instance,
    refuse_changes_of_hooks,
    restore,
    run_hook,
    run_last_hook,
    run_on_started,
    stop_children,
)
from effactor_interpreters.runtime.lifecycle.task_groups import enter_shield_for_good
from effactor_interpreters.runtime.state import replies
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.cell_extras import instance_of
from effactor_interpreters.runtime.state.dead_letters import UNSTARTED
from effactor_interpreters.runtime.state.envelope import (
    is_from_cancelled_timer,
    unpack_item,
    unwrap_message,
)
from effactor_interpreters.runtime.state.handler_outcomes import error_for_sender, is_fatal
from effactor_interpreters.runtime.state.system_messages import Restart
from effactor_interpreters.runtime.turns.current_task import Steps

_FIRST_RETRY_DELAY: Final = 0.1
_MAX_RETRY_DELAY: Final = 10.0
"""The longest delay before retrying a failed restart, in seconds.

The delay starts at `_FIRST_RETRY_DELAY`, and doubles with each failure.
"""


def restart(
    cell: Cell, error: BaseException | None, message: object, delay: float
) -> Steps[BaseException | None]:
    """Replace the actor's instance, keeping its ref, path and mailbox.

    The old instance ends immediately, and the new instance is created *delay* seconds later. If the
    actor is stopped in between, no new instance is created. A graceful stop only skips the delay,
    because the queued messages must still be handled. *error* is None if nothing has failed.

    Returns:
        The exception if the new instance failed to start, otherwise None.
    """
    yield from _end_instance(cell, error, message)
    if cell.is_alive and delay > 0:
        yield from _back_off(cell, delay)
    if not cell.is_alive:
        return None
    return (yield from _begin_instance(cell, error))


def _end_instance(cell: Cell, error: BaseException | None, message: object) -> Steps[None]:
    """Shut the old instance down: cancel its timers, stop its children and run its hooks."""
    extras = cell.extras
    if cell.own_router is not None:
        yield from cell.own_router.wait_for_handlers()
        cell.own_router.retire()
    cell.system.timers.end(cell)
    yield from begin_last_hooks(cell)
    if not extras.instance_over:
        unstash_all(cell)  # the new instance handles the stashed messages
        if error is not None:
            yield from run_last_hook(cell, "on_pre_restart", error, message)
    keeps_children = cell.actor.keep_children
    if not keeps_children:
        yield from stop_children(cell, "now")
    if not extras.instance_over:
        extras.instance_over = True
        if cell.behavior.has_stopped:
            yield from run_last_hook(cell, "on_stopped")
    enter_shield_for_good()
    if cell.children and not keeps_children:
        # Stop any new children that the `on_stopped` hook has spawned.
        yield from stop_children(cell, "now")
    cell.system.timers.end(cell)  # the hooks may have set new timers
    _forget_watches_of_instance(cell)
    extras.in_last_hooks = False


def _forget_watches_of_instance(cell: Cell) -> None:
    """Keep the next instance from hearing of the children that have ended with this instance."""
    for notice in list(cell.extras.watching.values()):
        if notice.ends_with_instance:
            forget_watch(notice)


def _back_off(cell: Cell, delay: float) -> Steps[None]:
    """Wait for *delay* seconds before a restart. Any stop request ends the wait early."""
    extras = cell.extras
    parent_stops = cell.parent is not None and not cell.parent.is_alive
    if extras.stops_gracefully or cell.system.closing or parent_stops:
        return
    wait = replies.Wait(None, f"the end of its back-off, {delay:g} s")
    wait.timer = cell.system.world.call_later(
        delay, partial(start_and_stop.end_back_off, cell), "back-off"
    )
    extras.backoff = wait
    try:
        yield from replies.wait_for(wait)
    except CancelledError:
        if cell.killed is None:
            raise
    finally:
        extras.backoff = None
        wait.timer.cancel()


def _begin_instance(cell: Cell, error: BaseException | None) -> Steps[BaseException | None]:
    """Create the new instance and run its hooks. Return the exception if that fails."""
    extras = cell.extras
    extras.instance += 1  # this also cancels the messages of the old instance's timers to itself
    extras.restarts_of_children = None  # the new instance counts its children's restarts from zero
    has_hook_returned = False
    try:
        if error is not None:
            for middleware in middlewares_of(cell):
                yield from cell.finish(middleware.on_restart(cell.ref, error))
        cell.adopt(new_instance(extras.factory or type(cell.actor)))
        yield from restore(cell)
        if cell.own_router is not None:
            yield from cell.own_router.begin()
        if error is not None:
            yield from run_hook(cell, "on_restart", error)
        yield from run_on_started(cell)
        has_hook_returned = cell.behavior.has_started
        yield from refuse_changes_of_hooks(cell)
    except BaseException as failure:
        if is_fatal(cell, failure):
            raise
        if has_hook_returned and cell.behavior.has_stopped:
            yield from run_last_hook(cell, "on_stopped")
        enter_shield_for_good()
        return error_for_sender(cell, replies.START_OF, failure)
    extras.instance_over = False
    extras.failed_starts = 0
    # If an earlier restart failed, a new message triggered this attempt and was stashed meanwhile.
    # Put that message back into the mailbox.
    unstash_all(cell)
    if error is not None:
        _report(cell, error)
    return None


def _report(cell: Cell, error: BaseException) -> None:
    cell.system.world.observer.on_restart(cell, error)
    if cell.system.observed:
        cell.system.events._emit(Restarted(cell.ref.path, cell.clock(), error))


@final
class Unstarted(Actor[Any]):
    """The placeholder of an actor whose latest instance failed to start."""

    def __init__(self, error: BaseException, retry_at: float) -> None:
        self._error = error
        self._retry_at = retry_at

    @override
    # This is `async` so that a dispatcher never runs it in a thread.
    async def on_receive(self, message: object) -> object:
        """Stash the message and retry the restart. The new instance handles this message first."""
        cell = cast("Cell", self._cell)
        delay = max(0.0, self._retry_at - cell.clock())
        cell.fail_soon(Restart(self._error, None, instance_of(cell), delay, "wait"))
        return stash()


def wait_unstarted(cell: Cell, error: BaseException) -> Steps[None]:
    """Leave an actor unstarted after its restart has failed, and fail its queued messages.

    A later message triggers another attempt to restart it.
    """
    keeps_children = cell.actor.keep_children
    if not keeps_children:
        yield from stop_children(cell, "now")
        if not cell.is_alive:
            return
    _forget_watches_of_instance(cell)
    extras = cell.extras
    if extras.factory is None:
        extras.factory = type(cell.actor)
    doublings = min(extras.failed_starts, 10)  # cap the exponent to avoid an overflow
    delay = min(_MAX_RETRY_DELAY, _FIRST_RETRY_DELAY * 2**doublings)
    extras.failed_starts += 1
    placeholder = Unstarted(error, cell.clock() + delay)
    # `keep_children` is normally a class attribute, but the placeholder must copy it from the actor
    # that it replaces.
    cast("Any", placeholder).keep_children = keeps_children
    cell.adopt(placeholder)
    for item in take_user_messages(cell):
        if is_from_cancelled_timer(item):
            continue
        content, reply = unpack_item(item)
        message = unwrap_message(content)
        if reply is None:
            reason = f"failed to start: {quoted(error)}"
            cell.system.dead_letter(message, cell.full_path, reason, UNSTARTED)
        else:
            replies.handler_failed(reply, error_for_sender(cell, message, own_copy(error)))
