"""`ConnectionTasks`: the tasks and threads of a connection, and the calls between them.

- Work that must precede a publish is queued with `enqueue`: creating a topic, and recording where a
  subscriber begins. So a process receives what it publishes after it has subscribed.
- Threads are daemons, and a thread that waits for the event loop exits when the loop is closed.
"""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import Future
from contextlib import suppress
from contextvars import Context
from functools import partial
from threading import Thread
from time import monotonic
from typing import Any, Final, final

from effactor_interpreters.brokers.kafka.clients import POLL_TIMEOUT
from effactor_interpreters.brokers.kafka.errors import ErrorTranslator, log
from effactor_interpreters.thread_basics import run_and_settle, wait_for_loop


def _warn(error: Exception) -> None:
    log.warning("%s; trying again", error)


@final
class ConnectionTasks:
    """Manages the background tasks and threads of one connection.

    Attributes:
        running: All tasks. They are cancelled when the connection closes.
        queued: The tasks queued with `enqueue`. New publishes must wait for them.
    """

    def __init__(self, errors: ErrorTranslator, session_timeout: float) -> None:
        self.running: Final[set[asyncio.Task[Any]]] = set()
        self.queued: Final[set[asyncio.Task[Any]]] = set()
        self._loop = asyncio.get_running_loop()
        self._errors = errors
        self._session_timeout = session_timeout
        self._queue_lock = asyncio.Lock()

    def spawn[T](self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Start a task that is cancelled when the connection closes."""
        task = self._loop.create_task(work, name=self._errors.server, context=Context())
        self.running.add(task)
        task.add_done_callback(self.running.discard)
        return task

    def enqueue[*Arguments, T](
        self, function: Callable[[*Arguments], Awaitable[T]], *arguments: *Arguments
    ) -> asyncio.Task[T]:
        """Queue *function* to run after all earlier queued calls, and before any later publish."""
        deadline = self._loop.time() + 3 * self._session_timeout

        async def run() -> T:
            async with self._queue_lock:
                if self._loop.time() > deadline:
                    raise self._errors.error("earlier requests have taken too long")
                return await function(*arguments)

        task = self.spawn(run())
        self.queued.add(task)
        task.add_done_callback(self.queued.discard)
        return task

    async def retry(
        self, attempt: Callable[[], Awaitable[object]], report: Callable[[Exception], None] = _warn
    ) -> None:
        """Call *attempt* every second until it succeeds. Report a repeated error once a minute."""
        reported = ""
        reports_again_at = 0.0
        while True:
            try:
                with self._errors.translating("a client has failed"):
                    await attempt()
                return
            except Exception as error:
                if str(error) != reported or monotonic() > reports_again_at:
                    reported = str(error)
                    reports_again_at = monotonic() + 60
                    report(error)
            await asyncio.sleep(1)

    # ----------------------------------------------------------- calls between threads and the loop

    async def in_thread[T](self, function: Callable[[], T]) -> T:
        """Run *function* in a new thread. Cancelling the caller does not stop that thread."""
        thread, result = self._start_thread(function)
        try:
            return await asyncio.wrap_future(result)
        finally:
            if result.done():
                thread.join()

    def within_session_timeout(self, what: str, function: Callable[[], object]) -> None:
        """Run a blocking call that may hang, and raise if it exceeds the session timeout.

        The call runs in a helper thread, which is abandoned on timeout. This method blocks too, so
        do not call it on the event loop.
        """
        thread, result = self._start_thread(function)
        thread.join(self._session_timeout + 1)
        if not result.done():
            raise self._errors.error(what)
        result.result()

    def on_loop[T](
        self, work: Coroutine[Any, Any, T], *, while_waiting: Callable[[], None] = lambda: None
    ) -> T:
        """From another thread, run *work* on the event loop, and block until it is done.

        *while_waiting* is called periodically during the wait.
        """
        while_waiting()
        result: Future[T] = Future()
        with suppress(RuntimeError):  # raised if the event loop is closed
            result = asyncio.run_coroutine_threadsafe(work, self._loop)
        is_open = not self._loop.is_closed()
        if is_open and wait_for_loop(result, self._loop, POLL_TIMEOUT, while_waiting):
            return result.result()
        work.close()
        raise RuntimeError("the event loop is closed")

    def _start_thread[T](self, function: Callable[[], T]) -> tuple[Thread, Future[T]]:
        result: Future[T] = Future()
        result.set_running_or_notify_cancel()
        run = partial(run_and_settle, result, function)
        thread = Thread(target=run, name=f"effactor: {self._errors.server}", daemon=True)
        thread.start()
        return thread, result
