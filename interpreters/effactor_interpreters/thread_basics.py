"""What the threads of brokers and of the runtime have in common."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from concurrent.futures import Future


def is_dropped(future: Future[Any], loop: asyncio.AbstractEventLoop) -> bool:
    """Return whether *loop* has closed without settling *future*, which it does in silence."""
    return loop.is_closed() and not future.done()


def wait_for_loop(
    future: Future[Any],
    loop: asyncio.AbstractEventLoop,
    interval: float,
    while_waiting: Callable[[], None],
) -> bool:
    """Block until the *loop* of another thread has settled *future*. Return False if it never will.

    Every *interval* seconds, look whether the loop is still open, and call *while_waiting*.
    """
    while True:
        with suppress(TimeoutError):
            future.exception(interval)
            return True
        if is_dropped(future, loop):
            return False
        while_waiting()


def run_and_settle[A](
    future: Future[A],
    function: Callable[[], A],
    *,
    catching: type[BaseException] = BaseException,
    before_settling: Callable[[Future[A]], None] | None = None,
) -> None:
    """Call *function*, and give its result or exception to *future*, which is marked as running.

    An exception that is no instance of *catching* is raised, and leaves the future unsettled.
    """
    try:
        try:
            result = function()
        finally:
            if before_settling is not None:
                before_settling(future)
    except catching as error:
        future.set_exception(error)
    else:
        future.set_result(result)
