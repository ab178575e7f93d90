"""What a system needs to shut down while its process exits: a hook, and a loop that still works.

Invariant: the hook runs after the application's threads have ended, unless they are daemons. So
those threads may use the system to their end.
"""

import asyncio
import atexit
import os
from collections.abc import Callable
from concurrent.futures import Executor
from typing import Final, final, override

from effactor_interpreters.runtime.threads.daemon_threads import DaemonThreads

_THREADS_AT_EXIT: Final = 8


@final
class ExitHook:
    """Calls *function* at each normal end of this process, but not of a process forked from it."""

    def __init__(self, function: Callable[[], object]) -> None:
        self._function: Callable[[], object] | None = function
        self._process = os.getpid()
        atexit.register(self._call)

    def cancel(self) -> None:
        """Unregister the function, so that what it refers to can be freed."""
        self._function = None
        atexit.unregister(self._call)

    def _call(self) -> None:
        if self._function is not None and self._process == os.getpid():
            self._function()


@final
class LoopForExit(asyncio.SelectorEventLoop):
    """An event loop whose name lookups and `asyncio.to_thread` still work while the process exits.

    A store needs such a lookup for each new connection. But by then Python has closed the loop's
    default executor, with all others: see `DaemonThreads`.
    """

    def __init__(self) -> None:
        super().__init__()
        self._threads_at_exit = DaemonThreads(_THREADS_AT_EXIT, "effactor-exit")

    @override
    def run_in_executor[*Arguments, A](
        self, executor: Executor | None, func: Callable[[*Arguments], A], *args: *Arguments
    ) -> asyncio.Future[A]:
        try:
            return super().run_in_executor(executor, func, *args)
        except RuntimeError as error:
            # Only the text tells this error from others, after which the job may still run.
            if executor is not None or "cannot schedule new futures" not in str(error):
                raise
        return super().run_in_executor(self._threads_at_exit, func, *args)

    @override
    def close(self) -> None:
        super().close()
        self._threads_at_exit.shutdown(wait=False)
