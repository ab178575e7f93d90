"""End a handler that ignores its cancellation.

A handler may clean up when it is cancelled, and wait while it does. A handler that swallows its
CancelledError looks the same from outside, so both get a grace period. After that the coroutine is
closed where it waits, and cannot await again.
"""

from contextlib import suppress
from typing import Final

from effactor_interpreters.fibers.timer_labels import TimeoutLabel
from effactor_interpreters.runtime.lifecycle.start_and_stop import close, mark_stopped
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.envelope import envelope_of
from effactor_interpreters.runtime.state.replies import (
    ProgramWait,
    Wait,
    handler_ended,
)
from effactor_interpreters.runtime.turns.turn import Driver

GRACE_PERIOD: Final = 10.0
"""How many seconds a cancelled handler may keep running before we close it."""

_LEFT_BEHIND: Final = "did not stop within the time limit of the shutdown"


def start_grace_period(cell: Cell) -> None:
    """Set a time limit for a handler that awaits something after being cancelled."""
    driver = cell.driver
    if driver is None or driver.grace is not None:
        return
    if _cancellation_reason(cell) is None:
        # The time limit applies only if the runtime cancelled the handler. Here something else did,
        # such as the handler's own `asyncio.timeout`.
        return
    what = TimeoutLabel(f"time limit of a cancelled handler of {cell.ref.path}")
    world = cell.system.world
    driver.grace = world.call_later(GRACE_PERIOD, lambda: _end_grace_period(cell, driver), what)


def _cancellation_reason(cell: Cell) -> str | None:
    """Return why the runtime cancelled the running handler, or None if it did not."""
    if cell.killed is not None:
        return cell.killed
    envelope = envelope_of(cell)
    if envelope is None:
        return None
    token = envelope.cancellation
    if token is not None and token.cancelled:
        return "had an ask whose cancellation token was cancelled"
    if envelope.stream is not None and envelope.stream.closed:
        return "had an ask for a stream that the asker has closed"
    return None


def _end_grace_period(cell: Cell, driver: Driver) -> None:
    extras = cell.extras
    driver.grace = None
    why = _cancellation_reason(cell)
    if why is None or cell.driver is not driver:
        return
    text = "a handler of %s still runs%s %g s after it was cancelled (the actor %s); %s"
    if extras.thread_turn is not None and not extras.thread_turn.future.done():
        consequence = "a thread cannot be cancelled, so the actor waits for it"
        cell.system.log.error(text, cell.full_path, " in a thread", GRACE_PERIOD, why, consequence)
        return
    consequence = "the handler is closed"
    if isinstance(driver.waiting, ProgramWait):
        consequence += ", and its program runs no further cleanup"
    cell.system.log.error(text, cell.full_path, "", GRACE_PERIOD, why, consequence)
    close_handler(cell, driver, why)
    extras.envelope = None
    # Mark the actor as idle. If a real asyncio task runs the handler (`TaskDriver`), that task does
    # so itself.
    if type(driver) is Driver:
        cell.end_turn()


def force_stop(cell: Cell) -> None:
    """Forcibly remove an actor that missed the shutdown deadline, and fail its current ask.

    Its handler is closed, so `finally` blocks run but cannot await.
    """
    killed = cell.killed or _LEFT_BEHIND
    driver = cell.cut_off()
    router = cell.own_router
    handlers = () if router is None else router.cut_off()
    close(cell, _LEFT_BEHIND)
    # `close` has cleared this field. Restore it, so that the current ask fails with `ActorStopped`.
    cell.extras.killed = killed
    mark_stopped(cell)
    if driver is not None:
        close_handler(cell, driver, killed)
    for routee, routee_driver in handlers:
        routee.extras.killed = killed
        close_handler(routee, routee_driver, killed)


def close_handler(cell: Cell, driver: Driver, why: str) -> None:
    """Close a suspended handler, and fail its ask with `ActorStopped` and the reason *why*."""
    waiting = driver.waiting
    if isinstance(waiting, ProgramWait):
        waiting.fiber.abandon()
    with suppress(Exception):  # the handler may raise or await again while we close it
        driver.close_handler()
    if type(waiting) is Wait:
        waiting.cancel()  # cancel the ask that the handler was waiting for, and its timer
    handler_ended(cell, driver.message, driver.reply, why)
