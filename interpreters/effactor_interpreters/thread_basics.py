"""What the threads of brokers, of the runtime and of durable runs have in common."""

import asyncio
import threading
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from concurrent.futures import Future


def start_thread_with_loop(
    name: str,
    main: Callable[[], Coroutine[Any, Any, None]],
    new_loop: Callable[[], asyncio.AbstractEventLoop],
) -> None:
    """Start a daemon thread that gets a loop from *new_loop*, runs *main* on it, and closes it.

    *main* must end its own tasks. A loop that runs the code of others needs `asyncio.Runner`
    instead. But that starts one more thread to close, which fails if the process is exiting:
    https://github.com/python/cpython/issues/113964

    Raises:
        RuntimeError: If the operating system or Python refuses another thread.
    """

    def run() -> None:
        loop = new_loop()
        try:
            loop.run_until_complete(main())
            loop.run_until_complete(asyncio.sleep(0))  # lets a closed transport close its socket
        finally:
            loop.close()

    threading.Thread(target=run, name=name, daemon=True).start()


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
